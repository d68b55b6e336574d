/* Where a log would begin that has only what retention keeps.
 *
 * Batches go from the front, one after the other, for as long as the next one is too old or the rest is still large enough
 * without it. One without a timestamp goes with those behind it: it is as old as they are, at least.
 *
 * Owner: the thread of the stream's shard; cnk_log_keeper is a value, for whoever walks. */
#include "platform/base/assert.h"
#include "storage/log/internal.h"

cnk_log_keeper cnk_log_keeper_of(const cnk_log_keep *keep, int64_t start, uint64_t bytes) {
    return (cnk_log_keeper){.keep = *keep, .left = bytes, .start = start, .reached = start, .oldest_ms = NO_TIMESTAMP};
}

bool cnk_log_keeper_pass(cnk_log_keeper *k, int64_t max_timestamp, uint64_t bytes, int64_t end_offset) {
    const bool small = k->left < bytes || k->left - bytes < k->keep.bytes;
    const bool old = max_timestamp >= 0 && max_timestamp < k->keep.since_ms;
    const bool kept = k->kept_end > 0 && end_offset >= k->kept_end;
    if (kept || (small && !old && (max_timestamp >= 0 || k->keep.since_ms == 0))) {
        k->oldest_ms = max_timestamp;
        return false;
    }
    k->left -= k->left < bytes ? k->left : bytes;
    k->passed += bytes;
    k->reached = end_offset;
    if (small && !old) return true;
    k->start = end_offset;
    k->freed += k->passed;
    k->passed = 0;
    return true;
}

uint64_t cnk_log_wal_bytes(const cnk_log *log, int64_t offset) {
    const uint64_t all = cnk_wal_stream_data_bytes(log->stream);
    uint64_t before = 0;
    cnk_wal_place place;
    for (uint64_t i = cnk_wal_stream_state(log->stream)->released_index + 1;
         cnk_wal_find_index(log->stream, i, &place) == 0 && place.entry.base_offset + place.entry.count <= offset; i++)
        if (place.entry.kind == CNK_ENTRY_DATA) before += place.entry.len;
    return before < all ? all - before : 0;
}

void cnk_log_find_kept(const cnk_log *log, int64_t end, cnk_log_keeper *k) {
    cnk_wal_place place;
    if (cnk_wal_find_offset(log->stream, k->reached, &place) != 0) return;
    for (uint32_t n = 0; n < CNK_LOG_KEEP_ROWS_MAX && place.entry.base_offset < end; n++) {
        const cnk_wal_entry *e = &place.entry;
        if (e->kind == CNK_ENTRY_DATA &&
            !cnk_log_keeper_pass(k, e->max_timestamp, e->len, e->base_offset + (int64_t)e->count))
            return;
        if (cnk_wal_find_index(log->stream, e->index + 1, &place) != 0) return;
    }
}
