/* Gives consumers stored batches in the portable form of their codec (K18). No stored byte changes.
 *
 * Earlier releases and links have stored batches in forms that some consumers cannot decompress. Their framing shows
 * them: to the reading job, or to the owner if they are in memory. Only a response with such a batch comes here. A job
 * then rewrites it as a produce would (record/rewrite.h). The other batches stay where they are.
 *
 *  - Batches may grow, so the response is cut to its limits again. Its first batch is served whatever its size.
 *  - The new batches take at most CNK_FETCH_CONVERTED_BYTES, but for the first. A part ends before one without room.
 *  - A batch with a wrong CRC, or that cannot be rewritten, is sent as it is. Its reader reports it.
 *
 * Owner: the caller's shard; between begin and done, the job. The last section runs on the partition's shard. */
#include "broker/request/state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/link.h"
#include "storage/record/rewrite.h"

typedef struct rewritten_part {
    cnk_fetch_want *want;
    cnk_fetch_data data;
    cnk_rope rope; /* only its slices, which point into the want's data and into `batches` */
    int error;
} rewritten_part;

typedef struct cnk_fetch_rewriting {
    cnk_turn turn;
    cnk_fetch_state *state;
    bool has_room, lacks_room;
    void **batches; /* the new ones */
    size_t batch_count, batch_capacity;
    uint64_t batch_bytes;
    uint64_t response_bytes; /* of the parts that are done */
    size_t count;
    rewritten_part parts[]; /* those with data, in the order in which they are served */
} cnk_fetch_rewriting;

static int64_t step(chronik_job *job);
static void done(chronik_job *job);
static int rewrite_part(cnk_fetch_rewriting *r, rewritten_part *to);
static int rewrite_batch(cnk_fetch_rewriting *r, cnk_slices from, cnk_writer *out);
static int add_new(cnk_fetch_rewriting *r, rewritten_part *to, const cnk_writer *batch);
static int add_stored(rewritten_part *to, cnk_slices batch);

/* Moves on over the next batch, and returns it. The owner or the reading job has checked the lengths. */
static cnk_slices take_batch(cnk_slices *at, bool *ret_may_need_rewrite) {
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    cnk_slices batch = *at;
    cnk_slices_copy(at, header, sizeof header);
    *ret_may_need_rewrite = cnk_batch_may_need_rewrite(header, at);

    batch.left = 12 + (size_t)cnk_load_be32(header + 8);
    cnk_slices_copy(at, NULL, batch.left - sizeof header);
    return batch;
}

/* ---- the caller's shard ------------------------------------------------------------------------------------------- */

bool cnk_fetch_rewrite_is_due(const cnk_fetch_state *state) {
    if (!state->op->portable || state->round > 0) return false;

    for (const cnk_subfetch *g = state->subs; g < state->subs + state->sub_count; g++)
        for (size_t i = 0; i < g->want_count; i++) {
            const cnk_fetch_want *w = &g->wants[i];
            if (!w->made && !w->may_hot_need_rewrite && !w->read.may_need_rewrite) continue;

            const cnk_fetch_data data = cnk_fetch_data_of(w);
            if (data.may_need_rewrite && data.bytes > 0) return true;
        }
    return false;
}

static cnk_fetch_want *nth_want_with_data(const cnk_fetch_state *state, size_t n) {
    const cnk_fetch *op = state->op;
    const cnk_fetch_part *part = &op->parts[(op->first + n) % op->part_count];
    if (part->sub == NO_SUBFETCH) return NULL;

    cnk_fetch_want *w = &state->subs[part->sub].wants[part->slot];
    return cnk_fetch_data_of(w).bytes > 0 ? w : NULL;
}

bool cnk_fetch_rewrite_begin(cnk_fetch_state *state) {
    const cnk_fetch *op = state->op;
    CNK_ASSERT(op->format == CNK_FETCH_AS_STORED && state->rewriting == NULL);

    size_t count = 0;
    for (size_t n = 0; n < op->part_count; n++) count += nth_want_with_data(state, n) != NULL;

    cnk_fetch_rewriting *r = cnk_calloc(1, sizeof *r + count * sizeof *r->parts);
    for (size_t n = 0; n < op->part_count; n++) {
        cnk_fetch_want *w = nth_want_with_data(state, n);
        if (w && r) r->parts[r->count++].want = w;
        if (w && !r && cnk_fetch_data_of(w).may_need_rewrite) w->error = CHRONIK_ENOMEM;
    }
    if (r == NULL) return false;

    r->state = state;
    r->has_room = state->reserved > 0;
    r->turn.job = (chronik_job){.loop = state->home->loop, .step = step, .done = done};
    state->rewriting = r;
    state->jobs++;
    cnk_shard_hold(state->home);
    cnk_turn_take(state->home, &r->turn);
    return true;
}

static void done(chronik_job *job) {
    cnk_fetch_rewriting *r = CNK_CONTAINER(job, cnk_fetch_rewriting, turn.job);
    cnk_shard *home = r->state->home;

    for (rewritten_part *part = r->parts; part < r->parts + r->count; part++) {
        part->want->made = &part->data;
        part->want->error = part->error;
    }

    cnk_turn_end(home);
    cnk_fetch_rewrite_done(r->state, r->batch_bytes, r->lacks_room);
    cnk_shard_release(home);
}

void cnk_fetch_rewrite_free(cnk_fetch_state *state) {
    cnk_fetch_rewriting *r = state->rewriting;
    for (size_t i = 0; i < r->count; i++) cnk_rope_release(&r->parts[i].rope);
    for (size_t i = 0; i < r->batch_count; i++) cnk_free(r->batches[i]);

    cnk_free(r->batches);
    cnk_free(r);
    state->rewriting = NULL;
}

/* ---- the job ------------------------------------------------------------------------------------------------------ */

static int64_t step(chronik_job *job) {
    cnk_fetch_rewriting *r = CNK_CONTAINER(job, cnk_fetch_rewriting, turn.job);

    for (rewritten_part *part = r->parts; part < r->parts + r->count; part++) {
        part->error = rewrite_part(r, part);
        if (part->error != 0) continue;

        part->data = (cnk_fetch_data){.slices = part->rope.slices,
                                      .slice_count = part->rope.slice_count,
                                      .bytes = (uint32_t)part->rope.len,
                                      .is_sparse = cnk_fetch_data_of(part->want).is_sparse};
        r->response_bytes += part->data.bytes;
    }
    return CHRONIK_JOB_DONE;
}

/* `new_bytes` is 0 for a batch that stays as it is. */
static bool fits(const cnk_fetch_rewriting *r, const rewritten_part *to, size_t stored_bytes, size_t new_bytes) {
    if (r->response_bytes + to->rope.len == 0) return true;

    const uint64_t bytes = to->rope.len + (new_bytes > 0 ? new_bytes : stored_bytes);
    if (bytes > to->want->bytes_max || r->response_bytes + bytes > r->state->op->bytes_max) return false;
    return new_bytes == 0 || r->batch_bytes + new_bytes <= CNK_FETCH_CONVERTED_BYTES;
}

static int rewrite_part(cnk_fetch_rewriting *r, rewritten_part *to) {
    const cnk_fetch_data data = cnk_fetch_data_of(to->want);
    int rc = 0;

    for (cnk_slices at = {data.slices, 0, data.bytes}; rc == 0 && at.left > 0;) {
        bool may_need_rewrite;
        const cnk_slices batch = take_batch(&at, &may_need_rewrite);
        cnk_writer out;
        cnk_writer_growing(&out, 0);

        if (may_need_rewrite) rc = fits(r, to, 0, batch.left) ? rewrite_batch(r, batch, &out) : CHRONIK_EAGAIN;
        if (rc == 0 && !fits(r, to, batch.left, out.len)) rc = CHRONIK_EAGAIN;
        if (rc == 0) rc = out.len > 0 ? add_new(r, to, &out) : add_stored(to, batch);
        cnk_writer_free(&out);
    }
    return rc == CHRONIK_EAGAIN || to->rope.len > 0 ? 0 : rc;
}

/* Leaves `out` empty if the batch stays as it is. EAGAIN: the fetch has no room for a new one. */
static int rewrite_batch(cnk_fetch_rewriting *r, cnk_slices from, cnk_writer *out) {
    const size_t len = from.left;
    uint8_t *copy = NULL;
    const uint8_t *data = cnk_slices_take(&from, len);
    if (data == NULL) {
        data = copy = cnk_malloc(len);
        if (copy == NULL) return CHRONIK_ENOMEM;
        cnk_slices_copy(&from, copy, len);
    }

    cnk_batch batch;
    const bool is_sound = cnk_batch_parse(data, len, &batch) == 0 && cnk_batch_crc_valid(&batch);
    int rc = is_sound ? cnk_batch_check_form(&batch, NULL, CNK_BATCH_OPENED_MAX) : 0;
    if (rc == CHRONIK_EUNSUPPORTEDFORMAT) rc = r->has_room ? cnk_batch_rewrite(&batch, out) : CHRONIK_EAGAIN;
    cnk_free(copy);

    r->lacks_room |= rc == CHRONIK_EAGAIN;
    if (rc != 0) out->len = 0;
    return rc == CHRONIK_ENOMEM || rc == CHRONIK_EAGAIN ? rc : 0;
}

/* The writer's memory may be several times the batch, so the response keeps a copy. */
static int add_new(cnk_fetch_rewriting *r, rewritten_part *to, const cnk_writer *batch) {
    if (cnk_array_reserve((void **)&r->batches, &r->batch_capacity, r->batch_count + 1, sizeof *r->batches) != 0)
        return CHRONIK_ENOMEM;

    uint8_t *bytes = cnk_memdup(batch->data, batch->len);
    if (bytes == NULL) return CHRONIK_ENOMEM;

    r->batches[r->batch_count++] = bytes;
    r->batch_bytes += batch->len;
    return cnk_rope_add(&to->rope, bytes, batch->len);
}

static int add_stored(rewritten_part *to, cnk_slices batch) {
    const size_t before = to->rope.len;
    int rc = 0;
    while (rc == 0 && batch.left > 0) {
        const struct iovec run = cnk_slices_next(&batch, batch.left);
        rc = cnk_rope_add(&to->rope, run.iov_base, run.iov_len);
    }

    if (rc != 0) cnk_rope_cut(&to->rope, before);
    return rc;
}

/* ---- the partition's shard ---------------------------------------------------------------------------------------- */

static __attribute__((noinline)) bool any_may_need_rewrite(const struct iovec *slices, uint32_t bytes) {
    bool may = false;
    for (cnk_slices at = {slices, 0, bytes}; at.left > 0 && !may;) (void)take_batch(&at, &may);
    return may;
}

/* Without a link, the batches of this node's own leadership have passed its produce. Epochs never descend in a log. */
void cnk_fetch_rewrite_check_hot(const cnk_partition *p, const cnk_log *log, cnk_fetch_want *w) {
    const struct iovec *slices = &w->sub->slices[w->slice_first];
    const uint32_t epoch = cnk_load_be32((const uint8_t *)slices->iov_base + 12);
    const bool leads = !w->from_follower && !w->sub->any_replica;
    if (leads && epoch == cnk_replica_term(p->replica) && cnk_log_link_newest(log) == NULL) return;

    w->may_hot_need_rewrite = any_may_need_rewrite(slices, w->hot_bytes);
}
