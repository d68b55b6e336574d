/* A log that copies another one (L3). Its batches are foreign bytes, and keep their offsets.
 *
 * Owner: the thread of the stream's shard. */
#include "platform/codec/codec.h"
#include "storage/log/internal.h"

static bool is_filler(const cnk_batch *b) {
    return b->count == 0 || (cnk_batch_control(b) && !cnk_batch_transactional(b));
}

/* The log's state must stay readable, whatever the source sends. */
static bool is_possible(const cnk_batch *b, cnk_marker *ret_marker) {
    if (b->last_offset_delta < 0 || b->last_offset_delta == INT32_MAX || b->count < 0 ||
        b->count - 1 > b->last_offset_delta || b->base_offset > INT64_MAX / 2)
        return false;
    if (is_filler(b)) return true;
    if (cnk_batch_transactional(b) && (b->producer_id < 0 || b->producer_epoch < 0)) return false;
    if (cnk_batch_control(b)) return b->last_offset_delta == 0 && cnk_marker_read(b, ret_marker);
    return cnk_batch_codec(b) <= CNK_CODEC_ZSTD;
}

int cnk_log_check_copy(cnk_log *log, const cnk_batch *batch, uint32_t term, int64_t now_ms,
                       cnk_log_append *ret_append) {
    cnk_batch b = *batch;
    cnk_marker marker = {0};
    if (b.base_offset != cnk_log_end(log)) return CHRONIK_EOFFSETRANGE;
    const bool possible = is_possible(&b, &marker);
    /* The WAL checks the CRC of all that it copies. */
    if ((!possible || is_filler(&b)) && !cnk_batch_crc_valid(&b)) return CHRONIK_ECORRUPTMESSAGE;
    if (!possible) return CHRONIK_EINVALIDRECORD;
    if (is_filler(&b))
        cnk_log_filler(b.base_offset, b.last_offset_delta + 1, ret_append->marker, &b);
    else if (b.latest < 0)
        b.latest = now_ms; /* it expires like others */
    if (b.producer_epoch < 0) b.producer_id = NO_PRODUCER;
    cnk_log_fill_verbatim(&b, term, ret_append);
    if (cnk_batch_control(&b)) cnk_log_marker_stamp(&marker, &ret_append->entry);
    return cnk_log_ready(log, &ret_append->entry);
}

size_t cnk_log_open_transactions(const cnk_log *log, cnk_marker *ret_abort) {
    const producer *p;
    int64_t oldest = INT64_MAX;
    size_t count = 0;
    for (size_t it = 0; (p = cnk_map_next(&log->producers, &it)) != NULL;) {
        const producer_window *w = cnk_log_producer_newest(log, p->id);
        count += w->open >= 0;
        if (w->open < 0 || w->open > oldest) continue;
        oldest = w->open;
        *ret_abort = (cnk_marker){.producer_id = p->id,
                                  .producer_epoch = w->epoch,
                                  .coordinator_epoch = w->coordinator_epoch < 0 ? 0 : w->coordinator_epoch};
    }
    return count;
}

bool cnk_log_has_pending_trim(const cnk_log *log) {
    for (size_t i = 0; i < log->pending_count; i++)
        if (pending_at(log, i)->command == LOG_COMMAND_TRIM) return true;
    return false;
}
