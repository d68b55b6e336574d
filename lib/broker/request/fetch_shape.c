/* Shows Kafka's consumers only the shapes of a log that Kafka shows daily (K16). No stored byte changes.
 *
 * Compaction, recoveries and links leave sparse batches: those with fewer records than offsets. Only a response that
 * has one comes here. A job then walks its headers, so a long run of them holds up no shard. For each partition:
 *
 *  - Empty batches are left out. The others stay where they are, and are sent without a copy.
 *  - If no record at or after the reader's offset remains, the fetch moves on and collects again.
 *  - At the end of the partition, the last batch may get another last offset: see `fit_last`.
 *  - A fetch that has moved to the end gets a made-up batch there, or waits: see cnk_fetch_shape_ending.
 *
 * Owner: the caller's shard; between begin and done, the job. The last section runs on the partition's shard. */
#include "broker/request/fetch_shape.h"

#include "broker/request/state.h"
#include "broker/shard/gap_at_end.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/link.h"
#include "storage/record/record.h"

#define MARKER_PRODUCER_ID (INT64_C(1) << 62) /* far above the allocated ids, and without the tag of forwarded ones */

typedef struct cnk_fetch_shaping {
    cnk_turn turn;
    cnk_fetch_state *state;
    size_t count;
    cnk_fetch_shaped parts[];
} cnk_fetch_shaping;

typedef struct found_batch {
    cnk_slices from;
    uint32_t len; /* 0: none */
    uint32_t count;
    int64_t base, end;
    bool is_control;
} found_batch;

static int64_t step(chronik_job *job);
static void done(chronik_job *job);
static int shape_part(cnk_fetch_shaped *to);
static int fit_last(cnk_fetch_shaped *to, const found_batch *last);
static int find_records_end(const found_batch *b, int64_t *ret_end);
static int add_batch(cnk_fetch_shaped *to, const found_batch *b, int64_t end);
static int add_bytes(cnk_fetch_shaped *to, cnk_slices *from, size_t len);

static int64_t visible_end_of(const cnk_fetch_want *w) {
    return w->sub->read_committed ? w->last_stable : w->high_watermark;
}

/* ---- the caller's shard ------------------------------------------------------------------------------------------- */

static cnk_fetch_want *sparse_want(const cnk_fetch_state *state, const cnk_fetch_part *part) {
    if (part->sub == NO_SUBFETCH) return NULL;

    cnk_fetch_want *w = &state->subs[part->sub].wants[part->slot];
    const cnk_fetch_data data = cnk_fetch_data_of(w);
    return data.bytes > 0 && data.is_sparse && w->error == 0 ? w : NULL;
}

bool cnk_fetch_shape_begin(cnk_fetch_state *state) {
    const cnk_fetch *op = state->op;
    CNK_ASSERT(op->shape != CNK_SHAPE_STORED && state->shaping == NULL);

    size_t count = 0;
    for (size_t i = 0; i < op->part_count; i++) count += sparse_want(state, &op->parts[i]) != NULL;
    if (count == 0) return false;

    cnk_fetch_shaping *s = cnk_calloc(1, sizeof *s + count * sizeof *s->parts);
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_want *w = sparse_want(state, &op->parts[i]);
        if (w && s) s->parts[s->count++].want = w;
        if (w && !s) w->error = CHRONIK_ENOMEM;
    }
    if (s == NULL) return false;

    s->state = state;
    s->turn.job = (chronik_job){.loop = state->home->loop, .step = step, .done = done};
    state->shaping = s;
    state->jobs++;
    cnk_shard_hold(state->home);
    cnk_turn_take(state->home, &s->turn);
    return true;
}

static void done(chronik_job *job) {
    cnk_fetch_shaping *s = CNK_CONTAINER(job, cnk_fetch_shaping, turn.job);
    cnk_shard *home = s->state->home;
    bool has_passed = false;

    for (cnk_fetch_shaped *part = s->parts; part < s->parts + s->count; part++) {
        cnk_fetch_want *w = part->want;
        w->shaped = part;
        w->error = part->error;
        if (part->error != 0 || part->bytes > 0 || part->end <= w->read.offset) continue;

        w->read.offset = part->end;
        has_passed = true;
    }

    cnk_turn_end(home);
    cnk_fetch_shape_done(s->state, has_passed);
    cnk_shard_release(home);
}

void cnk_fetch_shape_free(cnk_fetch_state *state) {
    cnk_fetch_shaping *s = state->shaping;
    for (size_t i = 0; i < s->count; i++) {
        s->parts[i].want->shaped = NULL;
        cnk_free(s->parts[i].slices);
    }

    cnk_free(s);
    state->shaping = NULL;
}

/* ---- the job ------------------------------------------------------------------------------------------------------ */

static int64_t step(chronik_job *job) {
    cnk_fetch_shaping *s = CNK_CONTAINER(job, cnk_fetch_shaping, turn.job);
    for (size_t i = 0; i < s->count; i++) s->parts[i].error = shape_part(&s->parts[i]);
    return CHRONIK_JOB_DONE;
}

/* The owner or the reading job has checked the lengths. */
static found_batch take_batch(cnk_slices *at) {
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    found_batch b = {.from = *at};
    cnk_slices_copy(at, header, sizeof header);

    b.len = 12 + cnk_load_be32(header + 8);
    b.count = cnk_load_be32(header + 57);
    b.base = (int64_t)cnk_load_be64(header);
    b.end = (int64_t)(cnk_load_be64(header) + cnk_load_be32(header + 23) + 1);
    b.is_control = (cnk_load_be16(header + 21) & CNK_BATCH_CONTROL) != 0;

    cnk_slices_copy(at, NULL, b.len - sizeof header);
    return b;
}

static int shape_part(cnk_fetch_shaped *to) {
    const cnk_fetch_data data = cnk_fetch_data_of(to->want);
    cnk_slices at = {data.slices, 0, data.bytes};

    found_batch last = {.len = 0};
    while (at.left > 0) {
        const found_batch b = take_batch(&at);
        to->end = b.end;
        if (b.count == 0) continue;

        const int rc = add_bytes(to, &last.from, last.len);
        if (rc != 0) return rc;
        last = b;
    }

    return last.len > 0 ? fit_last(to, &last) : 0;
}

/* Adds the last batch with records, unless the reader is past all of them. At the partition's end, it stops at its last
 * record if a marker is to follow. Otherwise it takes the offsets of the empty batches behind it. */
static int fit_last(cnk_fetch_shaped *to, const found_batch *last) {
    const cnk_fetch_want *w = to->want;
    const int64_t visible_end = visible_end_of(w);
    const bool gets_marker = w->sub->shape == CNK_SHAPE_END_MARKER;
    const bool needs_room = gets_marker && last->end == visible_end;

    int64_t records_end = last->end;
    if (last->count < last->end - last->base && (needs_room || last->base < w->read.offset)) {
        const int rc = find_records_end(last, &records_end);
        if (rc != 0) return rc;
    }
    if (records_end <= w->read.offset) return 0;

    if (needs_room) return add_batch(to, last, records_end);
    const bool stretches =
        !gets_marker && !last->is_control && to->end == visible_end && to->end - INT32_MAX <= last->base;
    return add_batch(to, last, stretches ? to->end : last->end);
}

/* An unreadable batch leaves *ret_end alone. So it is sent as it is, and its reader reports it. */
static int find_records_end(const found_batch *b, int64_t *ret_end) {
    cnk_slices at = b->from;
    uint8_t *copy = NULL;
    const uint8_t *data = cnk_slices_take(&at, b->len);
    if (data == NULL) {
        data = copy = cnk_malloc(b->len);
        if (copy == NULL) return CHRONIK_ENOMEM;
        cnk_slices_copy(&at, copy, b->len);
    }

    cnk_batch batch;
    int64_t offset = -1;
    int rc = cnk_batch_parse(data, b->len, &batch);
    if (rc == 0) rc = cnk_batch_find_last_offset(&batch, CNK_BATCH_OPENED_MAX, &offset);
    cnk_free(copy);

    if (rc == 0 && offset >= b->base && offset < b->end) *ret_end = offset + 1;
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

static int add_batch(cnk_fetch_shaped *to, const found_batch *b, int64_t end) {
    cnk_slices at = b->from;
    if (end == b->end) return add_bytes(to, &at, b->len);

    cnk_slices_copy(&at, to->header, sizeof to->header);
    cnk_batch_set_last_offset_delta(to->header, (int32_t)(end - 1 - b->base));

    const struct iovec header = {to->header, sizeof to->header};
    const int rc = add_bytes(to, &(cnk_slices){&header, 0, sizeof to->header}, sizeof to->header);
    return rc ? rc : add_bytes(to, &at, b->len - sizeof to->header);
}

/* Bytes that follow the last slice in memory join it. */
static int add_bytes(cnk_fetch_shaped *to, cnk_slices *from, size_t len) {
    while (len > 0) {
        const struct iovec run = cnk_slices_next(from, len);
        len -= run.iov_len;
        to->bytes += (uint32_t)run.iov_len;

        struct iovec *last = to->slice_count > 0 ? &to->slices[to->slice_count - 1] : NULL;
        if (last && (uint8_t *)last->iov_base + last->iov_len == run.iov_base) {
            last->iov_len += run.iov_len;
            continue;
        }

        if (cnk_array_reserve((void **)&to->slices, &to->slice_capacity, to->slice_count + 1, sizeof run) != 0)
            return CHRONIK_ENOMEM;
        to->slices[to->slice_count++] = run;
    }
    return 0;
}

/* ---- the partition's shard ---------------------------------------------------------------------------------------- */

/* A consumer that waits in a gap asks from the same offset each time, also while its other partitions are busy. The
 * gap holds for one leadership, since a follower's log may be replaced. */
void cnk_fetch_shape_skip_gap(cnk_partition *p, cnk_fetch_want *w) {
    if (w->sub->shape == CNK_SHAPE_STORED || w->from_follower) return;

    cnk_known_gap *gap = &p->request->gap;
    const int32_t epoch = cnk_shard_route_leader(p).epoch;
    if (gap->leader_epoch != epoch) *gap = (cnk_known_gap){.leader_epoch = epoch};

    if (w->read.offset >= gap->first && w->read.offset < gap->end) w->read.offset = gap->end;

    const bool has_moved = w->asked_offset < w->read.offset;
    if (has_moved && (w->read.offset > gap->end || (w->read.offset == gap->end && w->asked_offset < gap->first)))
        *gap = (cnk_known_gap){w->asked_offset, w->read.offset, epoch};
}

uint32_t cnk_fetch_shape_ending(cnk_fetch_want *w, const cnk_log *log, uint8_t ret_batch[CNK_MARKER_BYTES]) {
    const cnk_subfetch *g = w->sub;
    const int64_t offset = w->read.end - 1;
    CNK_ASSERT(w->asked_offset <= offset);

    /* Many aborted transactions end a read early. A consumer passes that batch like a stored one. */
    cnk_log_filler(offset, 1, ret_batch, &(cnk_batch){0});
    w->is_hot_sparse = w->read.end < visible_end_of(w);
    if (g->shape == CNK_SHAPE_STORED || w->is_hot_sparse) return CNK_BATCH_HEADER_BYTES;

    cnk_partition *p = cnk_shard_partition(g->owner, w->read.stream);
    if (p && w->read.end == w->high_watermark) cnk_shard_gap_at_end_found(p);
    if (g->shape == CNK_SHAPE_END_WAIT) return 0;

    uint32_t len = CNK_BATCH_HEADER_BYTES;
    if (g->shape == CNK_SHAPE_END_MARKER) {
        const cnk_marker marker = {.producer_id = MARKER_PRODUCER_ID, .commit = true};
        cnk_marker_write(&marker, cnk_shard_wall_ms(g->owner), ret_batch);
        len = CNK_MARKER_BYTES;
    }

    cnk_batch_place(ret_batch, offset, cnk_log_epoch_at(log, offset));
    return len;
}
