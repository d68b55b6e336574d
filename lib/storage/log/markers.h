/* Rebuilds the lost markers of transactions, for fsck. Without its marker, a transaction would take the outcome of its
 * producer's next one. No state; any thread. */
#ifndef CNK_LOG_MARKERS_H
#define CNK_LOG_MARKERS_H

#include "platform/base/map.h"
#include "storage/log/log.h"

/* What a checkpoint knows of a log's transactions. */
typedef struct cnk_log_outcomes {
    int64_t end_offset; /* up to which it knows them */
    cnk_log_span *aborted;
    size_t aborted_count;
    cnk_log_producer *producers;
    size_t producer_count;
} cnk_log_outcomes;

/* Reads them from the bytes of cnk_log_snapshot, and puts them into the map if a transaction is open or aborted.
 * ECORRUPT, ENOMEM. */
int cnk_log_outcomes_note(cnk_map *by_stream, uint64_t stream, const void *state, size_t len, uint64_t applied_index);
/* Frees all of a map, and leaves it empty. */
void cnk_log_outcomes_free(cnk_map *by_stream);

/* Returns the producer whose transaction the entry belongs to, or -1. */
int64_t cnk_log_row_transaction(const cnk_wal_entry *entry);
/* Reads a marker from its row. Returns false if the entry is no marker. */
bool cnk_log_row_marker(const cnk_wal_entry *entry, cnk_marker *ret_marker);
/* Returns the row of the marker that ended the span, without index, term, epochs, time and length. */
cnk_wal_entry cnk_log_abort_row(const cnk_log_span *span);
/* Writes a marker's payload from its row, and sets the row's length. Returns false if the entry is no marker. */
bool cnk_log_marker_rebuild(cnk_wal_entry *entry, uint8_t ret_payload[CNK_MARKER_BYTES]);

#endif
