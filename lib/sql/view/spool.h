/* The records of many windows, sorted by their panes, so that these windows share one pass (V19).
 * No I/O of its own; one thread at a time.
 *
 *     add … until it is full → seal → flush → add … → seal → read the windows, in ascending order
 */
#ifndef CNK_VIEW_SPOOL_H
#define CNK_VIEW_SPOOL_H

#include "sql/view/state.h"

typedef struct view_spool_file {
    int (*write)(void *arg, uint64_t at, const void *p, size_t len, chronik_error *err);
    int (*read)(void *arg, uint64_t at, void *p, size_t len, chronik_error *err);
    void *arg;
} view_spool_file;

typedef struct view_spool {
    view_spool_file file;
    size_t run_bytes; /* it is full from so many unsorted bytes on */
    cnk_writer unsorted;
    struct spool_entry *entries;
    size_t entry_count, entry_capacity;
    cnk_writer tail; /* the last run, unless it was flushed */
    uint64_t file_bytes;
    struct spool_run *runs;
    size_t run_count, run_capacity;
} view_spool;

void cnk_view_spool_init(view_spool *spool, view_spool_file file, size_t run_bytes);
void cnk_view_spool_free(view_spool *spool); /* leaves it as new */

/* Copies the record. Those of one table must come by partition and offset. ENOMEM. */
int cnk_view_spool_add(view_spool *spool, int64_t pane_ms, const view_input *input, const cnk_record *record);
bool cnk_view_spool_is_full(const view_spool *spool);
int cnk_view_spool_seal(view_spool *spool);                      /* sorts the added records into a run. ENOMEM */
int cnk_view_spool_flush(view_spool *spool, chronik_error *err); /* moves that run to the file */

typedef struct view_spool_reader { /* the caller sets the first four members, and zeroes the rest */
    view_spool *spool;
    uint32_t table;
    int64_t start_ms, end_ms; /* of the window */
    size_t run;
    cnk_writer bytes;
    struct spool_item *items;
    size_t item_count, item_capacity, next;
} view_spool_reader;

/* Gives the window's records by partition and offset. 1: a record, until the next call; 0: the end; ENOMEM; EIO. */
int cnk_view_spool_next(view_spool_reader *reader, chronik_error *err, int32_t *ret_partition, cnk_record *ret_record);
void cnk_view_spool_reader_free(view_spool_reader *reader);

#endif
