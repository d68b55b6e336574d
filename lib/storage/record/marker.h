/* Markers: control batches that end a transaction (KIP-98).
 *
 * One record. Its key: i16 version (0) · i16 type (0 abort, 1 commit); its value: i16 version (0) · i32 epoch of the coordinator. */
#ifndef CNK_RECORD_MARKER_H
#define CNK_RECORD_MARKER_H

#include "storage/record/batch.h"

#define CNK_MARKER_BYTES 78u

typedef struct cnk_marker {
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t coordinator_epoch; /* from 0 */
    bool commit;
    bool bumped; /* not stored: the epoch is newer than that of the transaction's records (transaction.version 2) */
} cnk_marker;

/* Writes a marker as a whole batch with its CRC. Its base offset is 0, and its leader epoch -1. */
void cnk_marker_write(const cnk_marker *marker, int64_t now_ms, uint8_t ret_batch[CNK_MARKER_BYTES]);
/* Reads the marker in a batch. Returns false if the batch is no marker. */
bool cnk_marker_read(const cnk_batch *batch, cnk_marker *ret_marker);

#endif
