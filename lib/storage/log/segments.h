/* The list of a chronik_log's segments in an object store.
 *
 * A row has 148 bytes: 0 i64 from, little-endian · 8 the segment (segment/pack.h). It stands for the offsets from `from` to the
 * segment's end. Those before the segment's first batch were trimmed, or given up by a repair.
 * The command SEGMENT has one row as its payload. The log's state has a u32 count, and the rows by ascending offset.
 *
 * Crash rule: a row is durable before its object is put, and the WAL is trimmed after the object was read back. So a row whose
 * offsets have left the WAL has its object, or lies before the log's start. Any other row is an unfinished upload.
 *
 * Owner: the thread of the WAL. */
#ifndef CNK_LOG_SEGMENTS_H
#define CNK_LOG_SEGMENTS_H

#include "storage/segment/pack.h"

#define CNK_LOG_SEGMENT_ROW_BYTES (8 + CNK_SEGMENT_BYTES)
#define CNK_LOG_SEGMENTS_MAX 262144u /* the log's state must fit into CNK_WAL_BLOB_MAX */

typedef struct cnk_log_segment {
    int64_t from;
    cnk_segment object;
} cnk_log_segment;

typedef struct cnk_log_segments {
    cnk_log_segment *rows; /* for cnk_free */
    size_t count, capacity;
} cnk_log_segments; /* zeroed: empty */

static inline int64_t cnk_log_segment_end(const cnk_log_segment *row) { return row->object.section.end_offset; }
void cnk_log_segment_write(const cnk_log_segment *row, cnk_writer *out);

/* The number of rows that end at or before the offset. */
size_t cnk_log_segments_before(const cnk_log_segments *list, int64_t offset);
/* Makes room for one row. ENOMEM. */
int cnk_log_segments_reserve(cnk_log_segments *list);
/* After _reserve. The row replaces the unfinished uploads of its offsets. */
void cnk_log_segments_add(cnk_log_segments *list, const cnk_log_segment *row);
void cnk_log_segments_drop_first(cnk_log_segments *list, size_t count);

void cnk_log_segments_write(const cnk_log_segments *list, cnk_writer *out);
/* Reads so many rows, and adds them. ECORRUPT, EUNSUPPORTED, ENOMEM. */
int cnk_log_segments_read(cnk_log_segments *list, cnk_reader *in, uint32_t count);

#endif
