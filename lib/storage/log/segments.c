/* See segments.h. */
#include "storage/log/segments.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"

void cnk_log_segment_write(const cnk_log_segment *row, cnk_writer *out) {
    cnk_write_le64(out, (uint64_t)row->from);
    cnk_segment_write(&row->object, out);
}

size_t cnk_log_segments_before(const cnk_log_segments *list, int64_t offset) {
    size_t low = 0, high = list->count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (cnk_log_segment_end(&list->rows[mid]) <= offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

int cnk_log_segments_reserve(cnk_log_segments *list) {
    return cnk_array_reserve((void **)&list->rows, &list->capacity, list->count + 1, sizeof *list->rows);
}

void cnk_log_segments_add(cnk_log_segments *list, const cnk_log_segment *row) {
    list->count = cnk_log_segments_before(list, row->from);
    CNK_ASSERT(list->count < list->capacity);
    list->rows[list->count++] = *row;
}

void cnk_log_segments_drop_first(cnk_log_segments *list, size_t count) {
    CNK_ASSERT(count <= list->count);
    list->count -= count;
    if (count > 0) memmove(list->rows, list->rows + count, list->count * sizeof *list->rows);
}

void cnk_log_segments_write(const cnk_log_segments *list, cnk_writer *out) {
    cnk_write_le32(out, (uint32_t)list->count);
    for (size_t i = 0; i < list->count; i++) cnk_log_segment_write(&list->rows[i], out);
}

int cnk_log_segments_read(cnk_log_segments *list, cnk_reader *in, uint32_t count) {
    if (count > cnk_reader_left(in) / CNK_LOG_SEGMENT_ROW_BYTES) return CHRONIK_ECORRUPT;
    for (; count > 0; count--) {
        cnk_log_segment row = {.from = (int64_t)cnk_read_le64(in)};
        int rc = cnk_segment_read(in, &row.object);
        const int64_t first = row.object.section.first_offset;
        if (!rc && (row.from < 0 || row.from > first || first >= cnk_log_segment_end(&row))) rc = CHRONIK_ECORRUPT;
        if (!rc) rc = cnk_log_segments_reserve(list);
        if (rc) return rc;
        cnk_log_segments_add(list, &row);
    }
    return 0;
}
