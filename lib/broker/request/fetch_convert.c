/* Fetch below version 4: answers with message sets of format 0 or 1.
 *
 * A job converts the batches of the answer part by part, in the order in which the parts are served
 * (record/message_set.h). It takes turns with the conversions of produce_convert.c.
 *
 * Size: an answer has at most CNK_FETCH_CONVERTED_BYTES of message sets. Its first batch is converted whatever its
 * size. The client asks again for the rest. The room counts as that of cold reads until the answer is given back.
 *
 * Versions below 3 have exact limits. If the answer's first batch exceeds its partition's limit, they get only the
 * beginning of it, as from Kafka 3.9. The client sees a truncated message, and asks with a larger limit.
 *
 * A batch that cannot be converted (zstd, records that do not decompress) ends its part's answer. If it is the first
 * batch of the part, the part gets an error.
 *
 * Owner: the caller's shard; between begin and done, the job. */
#include "broker/request/fetch.h"
#include "broker/request/op_fetch.h"
#include "broker/request/state.h"
#include "broker/shard/damage.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/record/message_set.h"

typedef struct piece { /* of the converted bytes, one part's */
    struct iovec slice;
    size_t from, len;
    int error;
    int cause; /* of ECORRUPTMESSAGE: what is wrong with the batch that begins at `at` and ends before `end` */
    int64_t at, end;
} piece;

typedef struct cnk_fetch_conversion {
    cnk_turn turn;
    cnk_fetch_state *state;
    cnk_writer out;
    cnk_writer scratch; /* a batch that does not lie in one slice */
    piece *pieces;      /* one for each part */
} cnk_fetch_conversion;

static int64_t step(chronik_job *job);
static void done(chronik_job *job);
static int tell(const cnk_fetch_state *state, const cnk_fetch_part *part, const piece *from);
static int convert_part(cnk_fetch_conversion *c, const cnk_fetch_part *part, piece *to);
static int next_batch(cnk_slices *at, cnk_writer *scratch, cnk_batch *ret_batch);
static void leave_out(cnk_fetch *op, int error);

bool cnk_fetch_convert_begin(cnk_fetch_state *state) {
    cnk_fetch *op = state->op;
    if (op->bytes == 0) return false;
    if (state->reserved == 0) { /* there was no room in time */
        leave_out(op, 0);
        return false;
    }
    cnk_fetch_conversion *c = cnk_calloc(1, sizeof *c);
    if (c) c->pieces = cnk_calloc(op->part_count, sizeof *c->pieces);
    if (c == NULL || c->pieces == NULL) {
        cnk_free(c);
        leave_out(op, CHRONIK_ENOMEM);
        return false;
    }
    c->state = state;
    cnk_writer_growing(&c->out, INT32_MAX);
    cnk_writer_growing(&c->scratch, INT32_MAX);
    state->conversion = c;
    state->jobs++;
    c->turn.job = (chronik_job){.loop = state->home->loop, .step = step, .done = done};
    cnk_turn_take(state->home, &c->turn);
    return true;
}

void cnk_fetch_convert_free(cnk_fetch_state *state) {
    cnk_fetch_conversion *c = state->conversion;
    if (c == NULL) return;
    cnk_writer_free(&c->out);
    cnk_writer_free(&c->scratch);
    cnk_free(c->pieces);
    cnk_free(c);
    state->conversion = NULL;
}

/* Nothing of the data is answered: it is asked for again. */
static void leave_out(cnk_fetch *op, int error) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_part *part = &op->parts[i];
        if (part->error == 0 && part->bytes > 0) part->error = error;
        part->slices = NULL;
        part->slice_count = part->bytes = 0;
    }
    op->bytes = 0;
}

static int64_t step(chronik_job *job) {
    cnk_fetch_conversion *c = CNK_CONTAINER(job, cnk_fetch_conversion, turn.job);
    const cnk_fetch *op = c->state->op;
    for (size_t n = 0; n < op->part_count && c->out.len < CNK_FETCH_CONVERTED_BYTES; n++) {
        const size_t i = (op->first + n) % op->part_count;
        piece *to = &c->pieces[i];
        if (op->parts[i].error != 0 || op->parts[i].bytes == 0) continue;
        to->from = c->out.len;
        to->error = convert_part(c, &op->parts[i], to);
        if (op->exact_max && op->parts[i].bytes > op->parts[i].bytes_max &&
            c->out.len > to->from + op->parts[i].bytes_max)
            c->out.len = to->from + op->parts[i].bytes_max;
        to->len = c->out.len - to->from;
    }
    return CHRONIK_JOB_DONE;
}

static void done(chronik_job *job) {
    cnk_fetch_conversion *c = CNK_CONTAINER(job, cnk_fetch_conversion, turn.job);
    cnk_fetch_state *state = c->state;
    cnk_fetch *op = state->op;
    cnk_turn_end(state->home);
    cnk_writer_free(&c->scratch);
    leave_out(op, 0);
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_part *part = &op->parts[i];
        piece *from = &c->pieces[i];
        if (from->error != 0) part->error = from->cause ? tell(state, part, from) : from->error;
        if (from->len == 0) continue;
        from->slice = (struct iovec){c->out.data + from->from, from->len};
        part->slices = &from->slice;
        part->slice_count = 1;
        part->bytes = (uint32_t)from->len;
        op->bytes += part->bytes;
    }
    cnk_fetch_converted(state);
}

static int tell(const cnk_fetch_state *state, const cnk_fetch_part *part, const piece *from) {
    chronik_error why;
    cnk_error(&why, CHRONIK_EUNSUPPORTEDFORMAT, 0,
              "offsets %lld to %lld: the batch cannot be converted for old consumers: %s", (long long)from->at,
              (long long)from->end - 1, chronik_strerror(from->cause));
    return cnk_shard_damaged(state->home, state->subs[part->sub].wants[part->slot].read.stream, part->offset, &why);
}

/* What of the part fits; an error only where there is nothing. */
static int convert_part(cnk_fetch_conversion *c, const cnk_fetch_part *part, piece *to) {
    const unsigned format = c->state->op->format == CNK_FETCH_FORMAT_0 ? 0 : 1;
    const size_t start = c->out.len;
    cnk_slices at = {part->slices, 0, part->bytes};
    while (at.left > 0 && c->out.len < CNK_FETCH_CONVERTED_BYTES) {
        const size_t before = c->out.len;
        cnk_batch batch = {.base_offset = part->offset};
        int rc = next_batch(&at, &c->scratch, &batch);
        if (rc == 0) rc = cnk_message_set_from_batch(&batch, format, part->offset, CNK_OLD_DECOMPRESSED_MAX, &c->out);
        if (rc != 0 && c->out.len > start) return 0;
        if (rc == CHRONIK_EBOMB || rc == CHRONIK_ECORRUPTMESSAGE) {
            to->cause = rc;
            to->at = batch.base_offset;
            to->end = batch.base_offset + batch.last_offset_delta + 1;
            return CHRONIK_ECORRUPTMESSAGE;
        }
        if (rc != 0) return rc;
        if (before > 0 && c->out.len > CNK_FETCH_CONVERTED_BYTES) {
            c->out.len = before;
            return 0;
        }
    }
    return 0;
}

static int next_batch(cnk_slices *at, cnk_writer *scratch, cnk_batch *ret_batch) {
    uint8_t head[12];
    cnk_slices look = *at;
    if (at->left < sizeof head) return CHRONIK_ECORRUPTMESSAGE;
    cnk_slices_copy(&look, head, sizeof head);
    const uint64_t len = sizeof head + (uint64_t)cnk_load_be32(head + 8);
    if (len > at->left) return CHRONIK_ECORRUPTMESSAGE;
    const uint8_t *data = cnk_slices_take(at, (size_t)len);
    if (data == NULL) {
        scratch->len = 0;
        const int rc = cnk_writer_reserve(scratch, (size_t)len);
        if (rc) return rc;
        cnk_slices_copy(at, scratch->data, (size_t)len);
        data = scratch->data;
    }
    return cnk_batch_parse(data, (size_t)len, ret_batch);
}
