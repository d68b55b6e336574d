/* Lets one response go on where a read has stopped short (K17).
 *
 * A read takes a partition's batches from one place: packs and segments, WAL files, or memory. Only its result shows
 * whether it has reached that place's end with room to spare, because the tier's sizes are hints. So the rest is a
 * second fetch, a round, for just those partitions. Its slices are appended to theirs, and no batch is copied. A round
 * may have a next one.
 *
 *  - A round stays below the end that the caller's fetch has seen. So that fetch's watermarks and aborted transactions
 *    hold for all the data.
 *  - A round gets the room that is left, and no batch beyond it.
 *  - A round that fails adds nothing. The reader's next fetch begins there, and gets the error.
 *
 * Owner: the caller's shard. */
#include <string.h>

#include "broker/request/state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

struct cnk_fetch_continuation {
    cnk_fetch op;
    cnk_fetch_state *before;
    cnk_fetch_want **wants; /* of the fetch before, one for each part */
    cnk_fetch_data *joined; /* likewise */
    struct iovec *slices;   /* of all joined data */
};

typedef struct room {
    uint32_t bytes_max; /* that the response can still take */
    uint32_t min_bytes; /* that it lacks to be worth sending */
} room;

static bool has_candidate(const cnk_fetch_state *state);
static room measure_room(const cnk_fetch_state *state);
static size_t list_parts(const cnk_fetch_state *state, room left, cnk_fetch_continuation *to);
static void on_round(cnk_fetch *op);
static void join(cnk_fetch_continuation *c);

bool cnk_fetch_continue_begin(cnk_fetch_state *state) {
    CNK_ASSERT(state->continuation == NULL);
    if (!has_candidate(state)) return false;
    if (state->round == CNK_FETCH_ROUNDS_MAX || state->skipped_bytes > 0 || state->home->stopping) return false;

    const room left = measure_room(state);
    const size_t count = left.bytes_max >= CNK_BATCH_HEADER_BYTES ? list_parts(state, left, NULL) : 0;
    cnk_fetch_continuation *c = count > 0 ? cnk_calloc(1, sizeof *c) : NULL;
    if (c == NULL) return false;

    state->continuation = c;
    c->before = state;
    c->wants = cnk_calloc(count, sizeof(cnk_fetch_want *));
    c->joined = cnk_calloc(count, sizeof *c->joined);
    c->op = (cnk_fetch){.context = state->op->context,
                        .min_bytes = left.min_bytes,
                        .bytes_max = left.bytes_max,
                        .any_replica = state->op->any_replica,
                        .portable = state->op->portable,
                        .rack = state->op->rack,
                        .parts = cnk_calloc(count, sizeof *c->op.parts),
                        .done = on_round};
    if (c->wants == NULL || c->joined == NULL || c->op.parts == NULL) return false;
    c->op.part_count = list_parts(state, left, c);

    state->jobs++;
    const int rc = cnk_fetch_begin_round(state, &c->op, c->wants);
    if (rc == CNK_PENDING) return true;

    state->jobs--;
    if (rc == CNK_DONE) join(c);
    return false;
}

void cnk_fetch_continue_end(cnk_fetch_continuation *c) {
    cnk_broker_fetch_end(&c->op);
    cnk_free(c->op.parts);
    cnk_free(c->wants);
    cnk_free(c->joined);
    cnk_free(c->slices);
    cnk_free(c);
}

static void on_round(cnk_fetch *op) {
    cnk_fetch_continuation *c = CNK_CONTAINER(op, cnk_fetch_continuation, op);
    join(c);
    cnk_fetch_continue_done(c->before);
}

/* ---- choosing ----------------------------------------------------------------------------------------------------- */

/* Returns the offset at which the want goes on, or 0. A read may also end early within its place, at a stride that
 * keeps the readers of many partitions together. That pays only for a response of some size. */
static inline int64_t next_offset(const cnk_fetch_want *w, bool is_small) {
    if (w->hot_bytes > 0) return w->boundary;

    const int64_t next = w->read.next;
    if (w->read.len == 0 || next >= w->end) return 0;
    return (w->boundary > 0 && next >= w->boundary) || (is_small && !w->is_full) ? next : 0;
}

/* Most reads of a backlog fill their limit, and are spared the rest. */
static bool has_candidate(const cnk_fetch_state *state) {
    for (const cnk_subfetch *g = state->subs; g < state->subs + state->sub_count; g++)
        for (size_t i = 0; i < g->want_count; i++)
            if (next_offset(&g->wants[i], true) > 0) return true;
    return false;
}

static uint32_t left_of(uint32_t limit, uint64_t used) { return used < limit ? limit - (uint32_t)used : 0; }

/* The next round may be cold, so the cap on cold data holds for it too. */
static room measure_room(const cnk_fetch_state *state) {
    uint64_t bytes = 0, cold_bytes = 0;
    for (const cnk_subfetch *g = state->subs; g < state->subs + state->sub_count; g++)
        for (size_t i = 0; i < g->want_count; i++) {
            bytes += cnk_fetch_data_of(&g->wants[i]).bytes;
            cold_bytes += g->wants[i].read.len;
        }

    uint32_t min_bytes = state->op->min_bytes;
    if (state->round == 0 && min_bytes < CNK_FETCH_SMALL_BYTES) min_bytes = CNK_FETCH_SMALL_BYTES;

    const uint32_t left = left_of(state->op->bytes_max, bytes);
    const uint32_t cold_left = left_of(state->home->broker->options.fetch_cold_answer_max, cold_bytes);
    return (room){left < cold_left ? left : cold_left, left_of(min_bytes, bytes)};
}

/* Returns the number of parts that go on. Unless `to` is NULL, it gets them in the order in which they are served. */
static size_t list_parts(const cnk_fetch_state *state, room left, cnk_fetch_continuation *to) {
    const cnk_fetch *op = state->op;
    size_t count = 0;

    for (size_t n = 0; n < op->part_count; n++) {
        const cnk_fetch_part *part = &op->parts[(op->first + n) % op->part_count];
        if (part->sub == NO_SUBFETCH) continue;

        cnk_fetch_want *w = &state->subs[part->sub].wants[part->slot];
        const int64_t offset = next_offset(w, left.min_bytes > 0);
        const uint32_t bytes_max = left_of(w->bytes_max, cnk_fetch_data_of(w).bytes);
        if (offset == 0 || bytes_max < CNK_BATCH_HEADER_BYTES) continue;

        if (to) {
            to->wants[count] = w;
            to->op.parts[count] = (cnk_fetch_part){.route.stream = w->read.stream,
                                                   .leader_epoch = w->leader_epoch,
                                                   .offset = offset,
                                                   .bytes_max = bytes_max,
                                                   .sub = part->sub};
        }
        count++;
    }
    return count;
}

/* ---- joining ------------------------------------------------------------------------------------------------------ */

/* Compaction may have merged batches between the two reads. One that reaches back into the first data is not added. */
static cnk_fetch_data added_by(const cnk_fetch_continuation *c, size_t i) {
    const cnk_fetch_part *part = &c->op.parts[i];
    const cnk_fetch_data data = cnk_fetch_data_of(&c->op.state->subs[part->sub].wants[part->slot]);
    if (data.bytes == 0) return (cnk_fetch_data){0};

    uint8_t base_offset[8];
    cnk_slices_copy(&(cnk_slices){data.slices, 0, data.bytes}, base_offset, sizeof base_offset);
    return (int64_t)cnk_load_be64(base_offset) >= part->offset ? data : (cnk_fetch_data){0};
}

static void join(cnk_fetch_continuation *c) {
    size_t slice_count = 0;
    for (size_t i = 0; i < c->op.part_count; i++)
        slice_count += cnk_fetch_data_of(c->wants[i]).slice_count + added_by(c, i).slice_count;

    CNK_ASSERT(slice_count > 0);
    struct iovec *to = c->slices = cnk_calloc(slice_count, sizeof *to);
    if (to == NULL) return;

    for (size_t i = 0; i < c->op.part_count; i++) {
        const cnk_fetch_data first = cnk_fetch_data_of(c->wants[i]), added = added_by(c, i);
        if (added.bytes == 0) continue;

        memcpy(to, first.slices, first.slice_count * sizeof *to);
        memcpy(to + first.slice_count, added.slices, added.slice_count * sizeof *to);
        c->joined[i] = (cnk_fetch_data){.slices = to,
                                        .slice_count = first.slice_count + added.slice_count,
                                        .bytes = first.bytes + added.bytes,
                                        .is_sparse = first.is_sparse || added.is_sparse,
                                        .may_need_rewrite = first.may_need_rewrite || added.may_need_rewrite};
        c->wants[i]->made = &c->joined[i];
        to += c->joined[i].slice_count;
    }
}
