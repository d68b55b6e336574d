/* Carries out the steps of follow_step.c, and keeps a follower's state (L3, L5).
 *
 * Invariants
 *  - The log's end is the position. States and batches are appended in order, so nothing waits for a commit.
 *  - A copy has caught up with a time only when the source's end of that time is committed here.
 *
 * Owner: the partition's shard. */
#include "links/link/follow_copy.h"

#include <inttypes.h>
#include <stdio.h>

#include "links/link/bugs.h"

enum { DAMAGES_MAX = 3 };
enum { STORES_PER_RETENTION = 8, STORE_PAUSE_MIN_MS = 10000 }; /* of the time at which the copy has caught up */

void cnk_follow_copy_load(follower *f) {
    const cnk_log_link *stored = cnk_log_link_newest(cnk_follow_log(f));
    const bool has_state = stored && stored->len > 0;
    f->state = (follow_state){.diverged_at = -1, .epoch = -1, .previous_epoch = -1, .leader_epoch = -1};
    f->unreadable = has_state && !cnk_follow_state_read(stored->bytes, stored->len, &f->state);
    f->begun = has_state || cnk_log_end(cnk_follow_log(f)) > 0;
    f->leader_epoch = f->state.leader_epoch;
    f->stored_ms = f->state.caught_up_ms;
    f->trim_to = f->state.first;
    f->skip_to = f->goal = -1;
}

static int store(follower *f, follow_state state) {
    uint8_t bytes[FOLLOW_STATE_BYTES];
    cnk_follow_state_write(&state, bytes);
    const int rc = cnk_link_partition_store(f->worker->partition, 0, bytes, sizeof bytes, &(uint64_t){0});
    if (rc != 0) return rc;
    f->state = state;
    f->stored_ms = state.caught_up_ms;
    f->begun = true;
    return 0;
}

static int64_t open_transactions(const follower *f) {
    return (int64_t)cnk_log_open_transactions(cnk_follow_log(f), &(cnk_marker){0});
}

/* ---- catching up ---------------------------------------------------------------------------------------------------- */

static void reach_goal(follower *f) {
    if (f->goal < 0 || (cnk_log_high_watermark(cnk_follow_log(f)) < f->goal && !LINK_BUG(IDLE_BEHIND))) return;
    f->goal = -1;
    f->worker->partition->link.caught_up_ns = f->goal_time.ns;
    f->state.caught_up_ms = f->goal_time.wall_ms;
    const int64_t since_ms = f->state.caught_up_ms - f->stored_ms;
    if (f->begun && since_ms > STORE_PAUSE_MIN_MS &&
        since_ms > cnk_follow_topic(f)->settings.delete_retention_ms / STORES_PER_RETENTION)
        (void)store(f, f->state); /* an older time errs on the safe side */
}

/* A new leader's high watermark may be behind the copy, and then it says nothing about the source's end. */
void cnk_follow_copy_unchanged(follower *f) {
    const int64_t source_end = f->worker->partition->link.source_end;
    if (source_end < cnk_log_high_watermark(cnk_follow_log(f))) return;
    if (f->goal < 0 || f->goal >= source_end) {
        f->goal = source_end;
        f->goal_time = f->fetcher->sent;
    }
    reach_goal(f);
}

static bool is_stale(const follower *f, const cnk_meta_topic *topic) {
    const int64_t behind_ms = cnk_shard_wall_ms(f->source->link->shard) - f->state.caught_up_ms;
    if (behind_ms <= topic->settings.delete_retention_ms || LINK_BUG(MISSES_TOMBSTONE)) return false;
    return !f->forgives && (topic->settings.compact || open_transactions(f) > 0);
}

/* ---- stopping and skipping ------------------------------------------------------------------------------------------ */

static int leave_out(follower *f, int64_t to) {
    const int64_t from = cnk_follow_next_offset(f);
    follow_state state = f->state;
    state.from = to;
    state.skips = !LINK_BUG(SKIP_LEAVES_OPEN);
    state.caught_up_ms = cnk_shard_wall_ms(f->source->link->shard);
    const int rc = store(f, state);
    if (rc != 0 || to == from) return rc;
    cnk_link_worker_count(f->worker, CNK_LINK_LOST, (uint64_t)(to - from));
    cnk_link_log(f->source->link, true, "partition %d of topic %s leaves out the offsets %" PRId64 " to %" PRId64,
                 (int)f->name.partition, f->name.topic, from, to - 1);
    return 0;
}

int cnk_follow_copy_skip(follower *f, char text[CNK_LINK_REASON_BYTES]) {
    const int64_t from = cnk_follow_next_offset(f), to = f->skip_to;
    if (f->state.diverged_at >= 0 || f->worker->state == CNK_LINK_GONE) {
        snprintf(text, CNK_LINK_REASON_BYTES, "The source does not continue this copy. " FOLLOW_COPY_AGAIN);
        return CHRONIK_EINVAL;
    }
    if (to < from || f->worker->state < CNK_LINK_OVERTAKEN) {
        snprintf(text, CNK_LINK_REASON_BYTES, "There is nothing to skip");
        return CHRONIK_ENOTFOUND;
    }
    const int rc = leave_out(f, to);
    if (rc != 0) {
        snprintf(text, CNK_LINK_REASON_BYTES, "The skip cannot be stored (%s). Try again", chronik_strerror(rc));
        return rc;
    }
    if (to == from)
        snprintf(text, CNK_LINK_REASON_BYTES, "Goes on at offset %" PRId64 ", and may keep deleted keys", to);
    else
        snprintf(text, CNK_LINK_REASON_BYTES,
                 "Leaves out the offsets %" PRId64 " to %" PRId64 ". Open transactions to abort: %" PRId64, from,
                 to - 1, open_transactions(f));
    f->forgives |= f->worker->state == CNK_LINK_DIVERGED;
    f->skip_to = f->goal = -1;
    return 0;
}

/* The source may later grow past the copy, or forget the epoch. So the verdict is stored, now or after `moved`. */
static void store_verdict(follower *f) {
    const cnk_log_link *newest = cnk_log_link_newest(cnk_follow_log(f));
    follow_state stored;
    if (!newest || !cnk_follow_state_read(newest->bytes, newest->len, &stored) || stored.diverged_at < 0)
        (void)store(f, f->state);
}

void cnk_follow_copy_diverged(follower *f, int64_t offset) {
    f->state.diverged_at = offset;
    f->goal = -1;
    store_verdict(f);
    cnk_link_worker_say(f->worker, CNK_LINK_DIVERGED,
                        "The source has lost records that the copy has, from offset %" PRId64
                        " or before, and gives their offsets to others. " FOLLOW_COPY_AGAIN,
                        offset);
    cnk_follow_halt(f);
}

static void halt_at_batch(follower *f, int64_t skip_to, const char *cause) {
    const int64_t from = cnk_follow_next_offset(f);
    f->skip_to = skip_to;
    cnk_link_worker_say(f->worker, CNK_LINK_DAMAGED,
                        "The source's batch at offset %" PRId64 " %s. Or leave out the offsets %" PRId64 " to %" PRId64
                        " with 'chronik-ctl link skip'",
                        from, cause, from, skip_to - 1);
    cnk_follow_halt(f);
}

void cnk_follow_copy_damaged(follower *f, int64_t skip_to) {
    if (LINK_BUG(SKIPS_DAMAGED)) f->state.from = skip_to;
    if (++f->damages < DAMAGES_MAX)
        cnk_follow_rest(f);
    else
        halt_at_batch(f, skip_to, "is damaged. Let another replica lead there, then pause and resume the link");
}

static void halt_at_cleaned(follower *f, const cnk_batch *b) {
    const int64_t from = cnk_follow_next_offset(f);
    const int64_t cleaned_end = b->base_offset > from ? b->base_offset : b->base_offset + b->last_offset_delta + 1;
    f->skip_to = open_transactions(f) > 0 ? cleaned_end : from;
    cnk_link_worker_say(f->worker, CNK_LINK_DIVERGED,
                        "The copy was behind for longer than delete.retention.ms, and the source has compacted from "
                        "offset %" PRId64 " on. So it may miss a tombstone or a transaction's end. Accept that with "
                        "'chronik-ctl link skip', or " FOLLOW_DELETE,
                        from);
    cnk_follow_halt(f);
}

/* ---- appending ------------------------------------------------------------------------------------------------------ */

static int store_epoch(follower *f, int64_t end, int32_t epoch) {
    follow_state state = f->state;
    state.previous_epoch = cnk_follow_state_epoch(&f->state, end);
    state.epoch_since = end;
    state.epoch = epoch;
    return store(f, state);
}

/* Returns 0 if another step follows, 1 after the last one, or the log's error. */
static int take_step(follower *f, const follow_copy *copy, const follow_step *step) {
    cnk_partition *p = f->worker->partition;
    switch (step->action) {
    case FOLLOW_APPEND: return cnk_link_partition_copy(p, &step->batch);
    case FOLLOW_FILL: return cnk_link_partition_fill(p, step->offset);
    case FOLLOW_EPOCH: return store_epoch(f, copy->end, step->epoch);
    case FOLLOW_ABORT: return cnk_link_partition_abort(p);
    case FOLLOW_LEAVE_OUT: return leave_out(f, step->offset);
    case FOLLOW_REPEAT: return 0;
    case FOLLOW_DAMAGED: cnk_follow_copy_damaged(f, step->offset); break;
    case FOLLOW_STRADDLES: cnk_follow_copy_diverged(f, step->offset); break;
    case FOLLOW_CLEANED: halt_at_cleaned(f, &step->batch); break;
    case FOLLOW_OLD_FORMAT:
        if (f->damages + 1 < DAMAGES_MAX)
            cnk_follow_copy_damaged(f, step->offset);
        else
            halt_at_batch(f, step->offset,
                          "has message format 0 or 1, which links cannot copy. Follow the topic from a later `start`");
        break;
    case FOLLOW_DONE:
        f->failures = 0;
        f->skip_to = -1;
        f->forgives &= copy->end < f->fetched.high_watermark;
        cnk_link_worker_set(f->worker, CNK_LINK_FOLLOWING);
        cnk_follow_move(f, FOLLOW_IN_FETCH);
        break;
    }
    return 1;
}

static void refused_here(follower *f, const follow_copy *copy, follow_step *step, int rc) {
    cnk_follow_step_damaged(copy, &f->fetched, step);
    if (rc == CHRONIK_EAGAIN) {
        cnk_follow_move(f, FOLLOW_IN_HELD);
    } else if (rc == CHRONIK_ECORRUPTMESSAGE || rc == CHRONIK_EINVALIDRECORD) {
        cnk_follow_copy_damaged(f, step->offset);
    } else if (rc == CHRONIK_ETOOLARGE) {
        halt_at_batch(f, step->offset, "is larger than a batch can be here. Promote the copy as it is");
    } else {
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING, "The copy cannot be written: %s",
                            rc == CHRONIK_ENOSPC ? "this node's disk is full. Make room" : chronik_strerror(rc));
        cnk_follow_rest(f);
    }
}

static void append_fetched(follower *f) {
    follow_copy copy = {.state = &f->state, .is_stale = f->is_stale};
    follow_step step = {0};
    uint64_t records = 0, bytes = 0;
    int rc = f->begun ? 0 : store(f, f->state);
    while (rc == 0) {
        copy.end = cnk_log_end(cnk_follow_log(f));
        copy.open_transactions = copy.end < f->state.from ? open_transactions(f) : 0;
        cnk_follow_step_next(&copy, &f->fetched, &step);
        rc = take_step(f, &copy, &step);
        if (rc != 0) break;
        cnk_follow_step_taken(&f->fetched, &step);
        if (step.action == FOLLOW_APPEND || step.action == FOLLOW_FILL) f->damages = 0;
        if (step.action == FOLLOW_APPEND && !cnk_batch_control(&step.batch)) records += (uint64_t)step.batch.count;
        if (step.action == FOLLOW_APPEND) {
            f->tail.batch = step.batch;
            f->tail.end = cnk_log_end(cnk_follow_log(f));
        }
        bytes += step.used_bytes;
    }
    cnk_link_worker_count(f->worker, CNK_LINK_RECORDS, records);
    cnk_link_worker_count(f->worker, CNK_LINK_BYTES, bytes);
    if (rc < 0) refused_here(f, &copy, &step, rc);
}

/* A refused trim brings another `moved`. */
static void trim(const follower *f) { (void)cnk_link_partition_trim(f->worker->partition, f->trim_to); }

void cnk_follow_copy_begin(follower *f, int64_t source_start) {
    const cnk_meta_topic *topic = cnk_follow_topic(f);
    const bool is_empty = cnk_log_end(cnk_follow_log(f)) <= f->state.first;
    if (is_empty) f->state.caught_up_ms = f->fetcher->sent.wall_ms;
    if (is_empty) f->trim_to = f->state.first;
    if (source_start > f->trim_to && source_start <= cnk_follow_next_offset(f) &&
        !cnk_follow_mark_is_archive(topic, &f->source->link->settings))
        f->trim_to = source_start;
    f->is_stale = !is_empty && is_stale(f, topic);
    f->state.leader_epoch = f->leader_epoch;
    f->worker->partition->link.source_end = f->fetched.high_watermark;
    cnk_follow_copy_unchanged(f);
    append_fetched(f);
    trim(f);
}

void cnk_follow_copy_moved(follower *f) {
    if (f->state.diverged_at >= 0) store_verdict(f);
    reach_goal(f);
    trim(f);
    if (f->phase != FOLLOW_IN_HELD) return;
    append_fetched(f);
    if (f->phase == FOLLOW_IN_FETCH) cnk_follow_wake(f->fetcher, cnk_follow_now_ns(f->source));
}
