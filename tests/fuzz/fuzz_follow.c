/* The bytes that a followed source sends for a partition, and a follower's stored state.
 *
 * Eight bytes describe the copy and the response, and say whether CRCs are put right first; the rest is the record data.
 * Besides not crashing: the steps come to an end; a batch is appended only at its own offset, under its own epoch; no
 * filler or abort covers a batch that is taken later; and without a sound batch nothing beyond `from` is filled. */
#include <stdlib.h>
#include <string.h>

#include "links/link/follow_step.h"
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"

enum { FLAGS, END, FROM, HIGH_WATERMARK, OPEN, EPOCH, LEADER_EPOCH, HEAD_BYTES = 8 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void repair(uint8_t *data, size_t size) {
    for (cnk_batch b; cnk_batch_parse(data, size, &b) == 0; data += b.len, size -= b.len)
        cnk_store_be32(data + 17, cnk_crc32c(0, data + CNK_BATCH_CRC_FROM, b.len - CNK_BATCH_CRC_FROM));
}

static void check_state(const uint8_t *data, size_t size) {
    follow_state state;
    uint8_t again[FOLLOW_STATE_BYTES];
    if (!cnk_follow_state_read(data, size, &state)) return;
    cnk_follow_state_write(&state, again);
    CNK_ASSERT(memcmp(again + 2, data + 2, (size < sizeof again ? FOLLOW_STATE_BYTES_MIN : sizeof again) - 2) == 0);
}

static void check_filler(const follow_copy *copy, const follow_fetched *fetched, const follow_step *step) {
    const cnk_batch *b = &step->batch;
    CNK_ASSERT(step->offset > copy->end);
    if (b->data == NULL) {
        CNK_ASSERT(step->offset == copy->state->from && step->offset == fetched->high_watermark);
        return;
    }
    CNK_ASSERT(cnk_batch_crc_valid(b));
    CNK_ASSERT(b->base_offset < fetched->high_watermark);
    CNK_ASSERT(step->offset == b->base_offset);
}

/* A batch is like itself, and only a sound one can prove it rewritten. */
static void check_comparison(const cnk_batch *last, const follow_fetched *fetched) {
    const uint8_t *rest = fetched->data + last->len;
    const size_t len = fetched->len - last->len;
    cnk_batch other;
    CNK_ASSERT(cnk_follow_step_compare(last, fetched->data, fetched->len) == FOLLOW_ALIKE);
    if (cnk_follow_step_compare(last, rest, len) == FOLLOW_REWRITTEN)
        CNK_ASSERT(cnk_batch_parse(rest, len, &other) == 0 && cnk_batch_crc_valid(&other));
}

/* Returns false at the last step. */
static bool take(follow_copy *copy, follow_state *state, const follow_fetched *fetched, const follow_step *step) {
    switch (step->action) {
    case FOLLOW_APPEND:
        check_comparison(&step->batch, fetched);
        CNK_ASSERT(step->batch.base_offset == copy->end && step->epoch == state->epoch);
        copy->end += (int64_t)step->batch.last_offset_delta + 1;
        return true;
    case FOLLOW_FILL:
        check_filler(copy, fetched, step);
        copy->end = step->offset;
        return true;
    case FOLLOW_EPOCH:
        CNK_ASSERT(step->epoch != state->epoch && step->epoch <= fetched->leader_epoch);
        state->epoch = step->epoch;
        return true;
    case FOLLOW_ABORT:
        CNK_ASSERT(state->skips && copy->open_transactions > 0 && copy->end < state->from && copy->end < step->offset);
        copy->open_transactions--;
        copy->end++;
        return true;
    case FOLLOW_LEAVE_OUT:
        CNK_ASSERT(state->skips && step->offset > state->from);
        state->from = step->offset;
        return true;
    case FOLLOW_DAMAGED:
    case FOLLOW_OLD_FORMAT: CNK_ASSERT(step->offset > cnk_follow_position(state, copy->end)); return false;
    default: return step->action == FOLLOW_REPEAT;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    check_state(data, size);
    uint8_t *bytes = size >= HEAD_BYTES ? malloc(size) : NULL;
    if (bytes == NULL) return 0;
    memcpy(bytes, data, size);
    if (data[FLAGS] & 1) repair(bytes + HEAD_BYTES, size - HEAD_BYTES);
    follow_state state = {.from = data[FROM], .epoch = data[EPOCH] - 1, .skips = data[FLAGS] & 2};
    follow_copy copy = {&state, data[END], data[OPEN], data[FLAGS] & 4};
    follow_fetched fetched = {.data = bytes + HEAD_BYTES,
                              .len = size - HEAD_BYTES,
                              .high_watermark = data[FLAGS] & 8 ? INT64_MAX : data[HIGH_WATERMARK],
                              .leader_epoch = data[LEADER_EPOCH] - 1,
                              .owes_batch = data[FLAGS] & 16};
    for (size_t steps = 0;; steps++) {
        follow_step step;
        cnk_follow_step_next(&copy, &fetched, &step);
        CNK_ASSERT(steps < size + data[OPEN] && step.used_bytes <= fetched.len);
        if (!take(&copy, &state, &fetched, &step)) break;
        cnk_follow_step_taken(&fetched, &step);
    }
    free(bytes);
    return 0;
}
