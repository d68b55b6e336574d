/* The rules for fetched bytes (L3), and the format of a follower's state.
 *
 * A filler cannot be taken back, and no CRC covers a batch's base offset. So a gap is filled only before a whole and sound
 * batch, whose offset agrees with the high watermark and with its neighbours.
 *
 * The state, big-endian:
 *   0 u8 version = 1   1 u8 skips   2 i64 first   10 i64 from   18 i64 epoch_since   26 i64 caught_up_ms
 *   34 i64 diverged_at   42 i32 epoch   46 i32 previous_epoch   50 i32 leader_epoch
 * A stored state may end here:
 *   54 i64 lost   62 i64 stop_skip_to   70 i64 unverified_end   78 i64 delete_retention_ms
 *   86 u8 stop   87 u8 was_compacted   88 u8 was_missing   89 u8 lacks_marker   90 u8 skips_old
 * A new epoch is stored before its first batch. A crash may keep the state and lose the batch, so the state has both epochs.
 *
 * Any thread. */
#include "links/link/follow_step.h"

enum { VERSION = 1 };
enum { DELETE_HORIZON = 64 };                           /* an attribute (KIP-534) */
enum { LENGTH_AT = 8, LENGTH_END = 12, MAGIC_AT = 16 }; /* in a batch of any format */

void cnk_follow_state_write(const follow_state *s, uint8_t ret[FOLLOW_STATE_BYTES]) {
    ret[0] = VERSION;
    ret[1] = s->skips;
    cnk_store_be64(ret + 2, (uint64_t)s->first);
    cnk_store_be64(ret + 10, (uint64_t)s->from);
    cnk_store_be64(ret + 18, (uint64_t)s->epoch_since);
    cnk_store_be64(ret + 26, (uint64_t)s->caught_up_ms);
    cnk_store_be64(ret + 34, (uint64_t)s->diverged_at);
    cnk_store_be32(ret + 42, (uint32_t)s->epoch);
    cnk_store_be32(ret + 46, (uint32_t)s->previous_epoch);
    cnk_store_be32(ret + 50, (uint32_t)s->leader_epoch);

    cnk_store_be64(ret + 54, (uint64_t)s->lost);
    cnk_store_be64(ret + 62, (uint64_t)s->stop_skip_to);
    cnk_store_be64(ret + 70, (uint64_t)s->unverified_end);
    cnk_store_be64(ret + 78, (uint64_t)s->delete_retention_ms);
    ret[86] = (uint8_t)s->stop;
    ret[87] = s->was_compacted;
    ret[88] = s->was_missing;
    ret[89] = s->lacks_marker;
    ret[90] = s->skips_old;
}

static bool read_verdicts(const uint8_t *bytes, follow_state *s) {
    if (bytes[86] >= FOLLOW_STOPS || (bytes[87] | bytes[88] | bytes[89] | bytes[90]) > 1) return false;

    s->lost = (int64_t)cnk_load_be64(bytes + 54);
    s->stop_skip_to = (int64_t)cnk_load_be64(bytes + 62);
    s->unverified_end = (int64_t)cnk_load_be64(bytes + 70);
    s->delete_retention_ms = (int64_t)cnk_load_be64(bytes + 78);
    s->stop = (follow_stop)bytes[86];
    s->was_compacted = bytes[87];
    s->was_missing = bytes[88];
    s->lacks_marker = bytes[89];
    s->skips_old = bytes[90];
    return s->lost >= 0 && s->lost <= s->from && s->unverified_end > INT64_MIN;
}

bool cnk_follow_state_read(const uint8_t *bytes, size_t len, follow_state *ret) {
    if (len < FOLLOW_STATE_BYTES_MIN || bytes[0] != VERSION) return false;
    follow_state s = {.skips = bytes[1] != 0,
                      .first = (int64_t)cnk_load_be64(bytes + 2),
                      .from = (int64_t)cnk_load_be64(bytes + 10),
                      .epoch_since = (int64_t)cnk_load_be64(bytes + 18),
                      .caught_up_ms = (int64_t)cnk_load_be64(bytes + 26),
                      .diverged_at = (int64_t)cnk_load_be64(bytes + 34),
                      .epoch = (int32_t)cnk_load_be32(bytes + 42),
                      .previous_epoch = (int32_t)cnk_load_be32(bytes + 46),
                      .leader_epoch = (int32_t)cnk_load_be32(bytes + 50),
                      .delete_retention_ms = INT64_MAX};
    if (s.first < 0 || s.from < s.first || s.caught_up_ms < 0) return false;
    if (len >= FOLLOW_STATE_BYTES && !read_verdicts(bytes, &s)) return false;

    *ret = s;
    return true;
}

int32_t cnk_follow_state_epoch(const follow_state *s, int64_t end) {
    return end > s->epoch_since ? s->epoch : s->previous_epoch;
}

/* ---- steps ---------------------------------------------------------------------------------------------------------- */

static bool has_offsets(const cnk_batch *b) {
    return b->base_offset >= 0 && b->base_offset < FOLLOW_OFFSET_MAX && b->last_offset_delta >= 0 && b->count >= 0 &&
           b->count - 1 <= b->last_offset_delta;
}

static int64_t end_of(const cnk_batch *b) { return b->base_offset + b->last_offset_delta + 1; }

static bool is_cut_off(const follow_fetched *f) {
    return f->len < LENGTH_END || cnk_load_be32(f->data + LENGTH_AT) > f->len - LENGTH_END;
}

static int64_t aborts_of(const follow_copy *c) {
    return c->state->skips && c->end < c->state->from ? c->open_transactions : 0;
}

static bool is_believable_gap(const follow_fetched *f, const cnk_batch *b) {
    const bool has_next = f->len - b->len >= LENGTH_AT;
    return !f->after_repeat && b->base_offset < f->high_watermark &&
           !(has_next && (int64_t)cnk_load_be64(f->data + b->len) < end_of(b));
}

/* The high watermark lies between two batches, so a filler may end there. */
static follow_action without_batch(const follow_copy *c, const follow_fetched *f, follow_step *step) {
    if (f->len > 0) return f->owes_batch ? FOLLOW_DAMAGED : FOLLOW_DONE;
    step->offset = f->high_watermark;
    step->epoch = -1;
    if (c->end >= c->state->from || f->high_watermark != c->state->from || c->end + aborts_of(c) > step->offset)
        return FOLLOW_DONE;
    return c->state->epoch != -1 ? FOLLOW_EPOCH : aborts_of(c) > 0 ? FOLLOW_ABORT : FOLLOW_FILL;
}

static follow_action with_batch(const follow_copy *c, const follow_fetched *f, follow_step *step) {
    const cnk_batch *b = &step->batch;
    const int64_t position = cnk_follow_position(c->state, c->end);
    const bool cleaned = b->base_offset > position || b->count <= b->last_offset_delta;
    step->epoch = b->leader_epoch >= 0 && b->leader_epoch <= f->leader_epoch ? b->leader_epoch : -1;
    step->offset = b->base_offset;
    if (b->base_offset == c->end && position == c->end && !c->is_stale && step->epoch == c->state->epoch)
        return FOLLOW_APPEND;
    if (!cnk_batch_crc_valid(b)) return FOLLOW_DAMAGED;
    if (end_of(b) <= position) return FOLLOW_REPEAT;
    if (b->base_offset < c->end) return FOLLOW_STRADDLES;
    if (b->base_offset > c->end && !is_believable_gap(f, b)) return FOLLOW_DAMAGED;
    if (cleaned && c->is_stale) return FOLLOW_CLEANED;
    /* A batch at the copy's end shows that the skip loses nothing, so no transaction is aborted. */
    const int64_t aborts = b->base_offset > c->end ? aborts_of(c) : 0;
    if (c->end + aborts > b->base_offset || c->end + aborts > position) {
        step->offset = c->end + aborts > b->base_offset ? end_of(b) : b->base_offset;
        return FOLLOW_LEAVE_OUT;
    }
    if (step->epoch != c->state->epoch) return FOLLOW_EPOCH;
    if (aborts > 0) return FOLLOW_ABORT;
    return step->offset > c->end ? FOLLOW_FILL : FOLLOW_APPEND;
}

/* A message of format 0 or 1 begins with its offset. A compressed one has that of its last record. */
static int64_t end_of_old_messages(follow_fetched rest, int64_t position) {
    int64_t end = position + 1;
    while (!is_cut_off(&rest) && rest.len > MAGIC_AT && rest.data[MAGIC_AT] < 2) {
        const int64_t offset = (int64_t)cnk_load_be64(rest.data);
        const size_t len = LENGTH_END + (size_t)cnk_load_be32(rest.data + LENGTH_AT);
        if (offset >= rest.high_watermark) break;

        if (offset >= end) end = offset + 1;
        rest.data += len;
        rest.len -= len;
    }
    return end;
}

void cnk_follow_step_next(const follow_copy *c, const follow_fetched *f, follow_step *step) {
    *step = (follow_step){0};
    if (is_cut_off(f)) {
        step->action = without_batch(c, f, step);
    } else if (cnk_batch_parse(f->data, f->len, &step->batch) != 0 || !has_offsets(&step->batch)) {
        step->batch = (cnk_batch){0};
        step->action = f->len > MAGIC_AT && f->data[MAGIC_AT] < 2 ? FOLLOW_OLD_FORMAT : FOLLOW_DAMAGED;
        step->offset = end_of_old_messages(*f, cnk_follow_position(c->state, c->end));
    } else {
        step->action = with_batch(c, f, step);
        if (step->action == FOLLOW_APPEND || step->action == FOLLOW_REPEAT || step->offset == end_of(&step->batch))
            step->used_bytes = step->batch.len;
    }
    if (step->action == FOLLOW_DAMAGED) cnk_follow_step_damaged(c, f, step);
}

void cnk_follow_step_damaged(const follow_copy *c, const follow_fetched *f, follow_step *step) {
    const int64_t position = cnk_follow_position(c->state, c->end), end = end_of(&step->batch);
    step->action = FOLLOW_DAMAGED;
    step->offset = end > position && end <= f->high_watermark ? end : position + 1;
}

void cnk_follow_step_taken(follow_fetched *f, const follow_step *step) {
    if (step->used_bytes == 0) return;
    f->data += step->used_bytes;
    f->len -= step->used_bytes;
    f->owes_batch = false;
    f->after_repeat = step->action == FOLLOW_REPEAT;
}

/* A cleaner, on either side, may remove a batch or some of its records, or change its attributes. It keeps the offsets and the producer. */
follow_likeness cnk_follow_step_compare(const cnk_batch *last, const uint8_t *data, size_t len) {
    cnk_batch b;
    if (cnk_batch_parse(data, len, &b) != 0 || !has_offsets(&b)) return FOLLOW_UNTOLD;
    if (b.crc == last->crc && b.base_offset == last->base_offset) return FOLLOW_ALIKE;
    if (!cnk_batch_crc_valid(&b) || end_of(&b) < end_of(last)) return FOLLOW_UNTOLD;

    if (b.count == 0 || last->count == 0 || b.base_offset >= end_of(last)) return FOLLOW_INCOMPARABLE;
    if (b.base_offset != last->base_offset || end_of(&b) != end_of(last) || b.producer_id != last->producer_id)
        return FOLLOW_REWRITTEN;
    if (b.count <= b.last_offset_delta || last->count <= last->last_offset_delta)
        return b.max_timestamp == last->max_timestamp ? FOLLOW_ALIKE : FOLLOW_INCOMPARABLE;

    const bool is_cleaned = b.attributes != last->attributes || b.attributes & DELETE_HORIZON;
    return is_cleaned && b.max_timestamp == last->max_timestamp ? FOLLOW_ALIKE : FOLLOW_REWRITTEN;
}
