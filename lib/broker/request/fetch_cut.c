/* Cuts an answer to its size (KIP-74), before any cold data is read. */
#include "broker/request/fetch.h"
#include "broker/request/op_fetch.h"
#include "broker/request/read_stride.h"
#include "platform/base/assert.h"

/* Keeps whole batches up to the limit; their lengths stand in their headers. */
static uint32_t trim_hot(cnk_subfetch *g, cnk_fetch_want *w, uint32_t limit) {
    uint32_t kept = 0;
    if (w->hot_bytes <= limit) return w->hot_bytes;
    w->boundary = 0;
    for (size_t i = 0; i < w->slice_count; i++) {
        struct iovec *slice = &g->slices[w->slice_first + i];
        size_t at = 0;
        while (at < slice->iov_len) {
            uint32_t bytes = 12u + cnk_load_be32((const uint8_t *)slice->iov_base + at + 8);
            CNK_ASSERT(bytes <= slice->iov_len - at); /* fetch_owner.c has checked that */
            if (kept + bytes > limit) {
                slice->iov_len = at;
                w->slice_count = i + (at > 0);
                w->hot_bytes = kept;
                return kept;
            }
            kept += bytes;
            at += bytes;
        }
    }
    return kept;
}

/* Returns the cold bytes that one read brings, up to the limit. */
static uint32_t cold_part(const cnk_subfetch *g, const cnk_fetch_want *w, uint32_t limit) {
    if (w->cold_bytes < limit) limit = w->cold_bytes;
    return w->read.piece_count > 0 ? cnk_stride_limit(&g->pieces[w->piece_first], w->read.piece_count, limit) : limit;
}

static uint64_t cut_part(cnk_fetch_state *state, cnk_fetch_part *part, uint64_t left, bool must) {
    cnk_subfetch *g = &state->subs[part->sub];
    cnk_fetch_want *w = &g->wants[part->slot];
    uint32_t limit = w->bytes_max < left ? w->bytes_max : (uint32_t)left;
    if (w->hot_bytes > 0) {
        if (w->first_bytes > limit) limit = must ? w->first_bytes : 0;
        return trim_hot(g, w, limit);
    }
    if (!w->from_tier && w->first_bytes > limit) limit = must ? w->first_bytes : 0;
    if (limit == 0 && must) limit = 1;
    w->read.one_always = must;
    w->read.allotted = cold_part(g, w, limit);
    return w->read.allotted;
}

/* In the order of the request, from `first` on; the first partition that has data is served whatever its size; for old clients,
 * whose limits are exact, fetch_convert.c cuts its batch. Cold data in one answer is capped, so that read buffers are reused; but
 * old clients could be left without a batch for ever. True: some of it is cold. */
bool cnk_request_fetch_cut(cnk_fetch_state *state) {
    cnk_fetch *op = state->op;
    uint64_t left = op->bytes_max;
    uint32_t cold_left = op->exact_max ? UINT32_MAX : state->home->broker->options.fetch_cold_answer_max;
    bool must = state->round == 0, cold = false, skipped = false;
    op->next = op->first + 1;
    state->skipped_bytes = 0;
    for (size_t n = 0; n < op->part_count; n++) {
        cnk_fetch_part *part = &op->parts[(op->first + n) % op->part_count];
        if (part->sub == NO_SUBFETCH) continue;
        cnk_fetch_want *w = &state->subs[part->sub].wants[part->slot];
        w->read.allotted = 0;
        if (w->error != 0 || w->hot_bytes + w->cold_bytes == 0) continue;
        bool hot = w->hot_bytes > 0;
        if (!hot || w->is_hot_sparse || w->may_hot_need_rewrite || w->boundary > 0) state->may_need_steps = true;
        uint32_t wanted = hot ? 0 : cold_part(&state->subs[part->sub], w, w->bytes_max);
        bool waits = !hot && cold && wanted > cold_left;
        uint64_t room = hot || left < cold_left ? left : cold_left;
        uint64_t used = waits ? 0 : cut_part(state, part, room, must && (!op->exact_max || part->bytes_max > 0));
        must = must && used == 0;
        left -= used < left ? used : left;
        if (!hot) cold_left -= used < cold_left ? (uint32_t)used : cold_left;
        cold |= w->read.allotted > 0;
        if (used == 0 && !hot) state->skipped_bytes += wanted;
        if (used == 0 && n > 0 && !skipped) {
            op->next = op->first + n;
            skipped = true;
        }
    }
    return cold;
}
