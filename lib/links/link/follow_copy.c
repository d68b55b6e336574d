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

#include "platform/base/assert.h"

enum { DAMAGES_MAX = 3 };
enum { STORES_PER_RETENTION = 8, STORE_PAUSE_MIN_MS = 10000 }; /* of the time at which the copy has caught up */

/* An option that keeps more does not bring back the tombstones that the cleaner has removed. */
static void note_cleanup(follow_state *state, const cnk_meta_topic *topic) {
    state->was_compacted |= topic->settings.compact;
    if (topic->settings.delete_retention_ms < state->delete_retention_ms)
        state->delete_retention_ms = topic->settings.delete_retention_ms;
}

void cnk_follow_copy_load(follower *f) {
    const cnk_log_link *stored = cnk_log_link_newest(cnk_follow_log(f));
    const bool has_state = stored && stored->len > 0;
    f->state = (follow_state){
        .diverged_at = -1, .epoch = -1, .previous_epoch = -1, .leader_epoch = -1, .delete_retention_ms = INT64_MAX};
    f->unreadable = has_state && !cnk_follow_state_read(stored->bytes, stored->len, &f->state);
    f->begun = has_state || cnk_log_end(cnk_follow_log(f)) > 0;
    f->leader_epoch = f->state.leader_epoch;
    f->stored_ms = f->state.caught_up_ms;
    f->trim_to = f->state.first;
    f->skip_to = f->goal = f->source_stable = -1;
    note_cleanup(&f->state, cnk_follow_topic(f));
}

static int store(follower *f, follow_state state) {
    uint8_t bytes[FOLLOW_STATE_BYTES];
    cnk_follow_state_write(&state, bytes);
    const int rc = cnk_link_partition_store(f->worker->partition, 0, bytes, sizeof bytes, &(uint64_t){0});
    if (rc != 0) return rc;
    f->state = state;
    f->stored_ms = state.caught_up_ms;
    f->begun = true;
    f->unstored = false;
    return 0;
}

void cnk_follow_copy_save(follower *f) { f->unstored = store(f, f->state) != 0; }

static int64_t open_transactions(const follower *f) {
    return (int64_t)cnk_log_open_transactions(cnk_follow_log(f), &(cnk_marker){0});
}

/* ---- catching up ---------------------------------------------------------------------------------------------------- */

/* The copy has all that the source has sent, so each transaction that had ended there must have ended here. */
static void check_markers(follower *f) {
    const cnk_log *log = cnk_follow_log(f);
    const int64_t stable = cnk_log_last_stable(log);
    const bool lacks_marker = stable < f->goal_stable && stable < cnk_log_high_watermark(log);
    if (f->goal_stable < 0 || lacks_marker == f->state.lacks_marker) return;

    if (lacks_marker) {
        cnk_follow_copy_stop(f, FOLLOW_STOP_NO_MARKER, cnk_follow_next_offset(f));
    } else {
        f->state.lacks_marker = false;
        cnk_follow_copy_save(f);
    }
}

static void note_caught_up(follower *f, int64_t wall_ms) {
    const cnk_topic_settings *settings = &cnk_follow_topic(f)->settings;
    const int64_t since_ms = wall_ms - f->stored_ms;
    const bool is_old =
        since_ms > STORE_PAUSE_MIN_MS && since_ms > settings->delete_retention_ms / STORES_PER_RETENTION;
    const bool has_changed =
        f->state.delete_retention_ms != settings->delete_retention_ms || f->state.was_compacted != settings->compact;

    f->state.caught_up_ms = wall_ms;
    f->state.delete_retention_ms = settings->delete_retention_ms;
    f->state.was_compacted = settings->compact;
    if (f->begun && (is_old || has_changed)) cnk_follow_copy_save(f);
}

static void reach_goal(follower *f) {
    if (f->goal < 0 || cnk_log_high_watermark(cnk_follow_log(f)) < f->goal) return;

    f->goal = -1;
    f->worker->progress.caught_up_ns = f->goal_time.ns;
    note_caught_up(f, f->goal_time.wall_ms);
    check_markers(f);
}

/* A new leader's high watermark may be behind the copy, and then it says nothing about the source's end. */
void cnk_follow_copy_unchanged(follower *f) {
    const int64_t source_end = f->worker->progress.source_end;
    if (source_end < cnk_log_high_watermark(cnk_follow_log(f))) return;
    if (f->goal < 0 || f->goal >= source_end) {
        f->goal = source_end;
        f->goal_time = f->fetcher->sent;
        f->goal_stable = f->source_stable;
    }
    reach_goal(f);
}

static bool is_stale(const follower *f) {
    const int64_t behind_ms = cnk_shard_wall_ms(f->source->link->shard) - f->state.caught_up_ms;
    if (behind_ms <= f->state.delete_retention_ms) return false;
    return !f->forgives && (f->state.was_compacted || open_transactions(f) > 0);
}

/* ---- stopping and skipping ------------------------------------------------------------------------------------------ */

static int leave_out(follower *f, int64_t to) {
    const int64_t from = cnk_follow_next_offset(f);
    follow_state state = f->state;
    state.from = to;
    state.lost += to - from;
    state.stop = FOLLOW_STOP_NONE;
    state.was_missing = false;
    state.skips_old |= f->at_old_format;
    if (state.unverified_end == from) state.unverified_end = -from;
    state.skips = true;
    state.caught_up_ms = cnk_shard_wall_ms(f->source->link->shard);
    const int rc = store(f, state);
    if (rc != 0 || to == from) return rc;
    cnk_link_worker_count(f->worker, CNK_LINK_LOST, (uint64_t)(to - from));
    cnk_link_log(f->source->link, true, "partition %d of topic %s leaves out the offsets %" PRId64 " to %" PRId64,
                 (int)f->name.partition, f->name.topic, from, to - 1);
    return 0;
}

/* A pass has appended the waiting records again, so nothing is lost. Each open transaction needs an offset for its abort. */
bool cnk_follow_copy_joins_pass(follower *f, int64_t source_start) {
    if (!cnk_follow_topic(f)->settings.schedules) return false;
    if (source_start - cnk_follow_next_offset(f) < open_transactions(f)) return false;

    follow_state state = f->state;
    state.from = source_start;
    state.skips = true;
    f->goal = -1;
    return store(f, state) == 0;
}

/* Accepts a doubt that involves no offsets. `unverified_end` turns negative, so the same batch raises it only once. */
static int accept_doubt(follower *f, char text[CNK_LINK_REASON_BYTES]) {
    follow_state state = f->state;
    if (state.stop == FOLLOW_STOP_NO_MARKER) {
        state.lacks_marker = true;
        snprintf(text, CNK_LINK_REASON_BYTES, "Goes on, and the transaction stays open");
    } else {
        state.was_missing = false;
        state.unverified_end = -state.unverified_end;
        snprintf(text, CNK_LINK_REASON_BYTES, "Takes the source's records for the continuation of the copy");
    }

    state.stop = FOLLOW_STOP_NONE;
    return store(f, state);
}

static int skip_offsets(follower *f, char text[CNK_LINK_REASON_BYTES]) {
    const int64_t from = cnk_follow_next_offset(f), to = f->skip_to;
    const int rc = leave_out(f, to);
    if (rc != 0) return rc;

    if (to == from)
        snprintf(text, CNK_LINK_REASON_BYTES, "Goes on at offset %" PRId64 ", and may keep deleted keys", to);
    else
        snprintf(text, CNK_LINK_REASON_BYTES,
                 "Leaves out the offsets %" PRId64 " to %" PRId64 "%s. Open transactions to abort: %" PRId64, from,
                 to - 1, f->at_old_format ? ", and the old messages that follow them" : "", open_transactions(f));
    f->forgives |= f->worker->state == CNK_LINK_DIVERGED;
    return 0;
}

int cnk_follow_copy_skip(follower *f, char text[CNK_LINK_REASON_BYTES]) {
    if (f->state.diverged_at >= 0 || f->worker->state == CNK_LINK_GONE) {
        snprintf(text, CNK_LINK_REASON_BYTES, "The source does not continue this copy. " FOLLOW_COPY_AGAIN);
        return CHRONIK_EINVAL;
    }

    const bool has_doubt = f->state.stop == FOLLOW_STOP_RECREATED || f->state.stop == FOLLOW_STOP_NO_MARKER ||
                           (f->worker->state == CNK_LINK_FOLLOWING && cnk_follow_is_unverified(f));
    if (!has_doubt && (f->skip_to < cnk_follow_next_offset(f) || f->worker->state < CNK_LINK_OVERTAKEN)) {
        snprintf(text, CNK_LINK_REASON_BYTES, "There is nothing to skip");
        return CHRONIK_ENOTFOUND;
    }

    const int rc = has_doubt ? accept_doubt(f, text) : skip_offsets(f, text);
    if (rc != 0)
        snprintf(text, CNK_LINK_REASON_BYTES, "The skip cannot be stored (%s). Try again", chronik_strerror(rc));
    else
        f->skip_to = f->goal = -1;
    return rc;
}

static void explain_stop(const follower *f) {
    if (f->state.stop == FOLLOW_STOP_CLEANED)
        cnk_link_worker_say(
            f->worker, CNK_LINK_DIVERGED,
            "The copy was behind for longer than delete.retention.ms, and the source has compacted from "
            "offset %" PRId64 " on. So it may miss a tombstone or a transaction's end. Accept that with "
            "'chronik-ctl link skip', or " FOLLOW_DELETE,
            cnk_follow_next_offset(f));
    else if (f->state.stop == FOLLOW_STOP_RECREATED)
        cnk_link_worker_say(
            f->worker, CNK_LINK_DIVERGED,
            "The topic was missing at the source, and neither an id nor a record shows that the present "
            "one is the same. If it is, run 'chronik-ctl link skip'. " FOLLOW_COPY_AGAIN);
    else
        cnk_link_worker_say(f->worker, CNK_LINK_DAMAGED,
                            "The source has ended the transaction at offset %" PRId64
                            ", but has sent no marker. Consumers "
                            "with read_committed stall there, and a forced promotion aborts it. Copy this topic with "
                            "MirrorMaker, or accept that with 'chronik-ctl link skip'",
                            cnk_log_last_stable(cnk_follow_log(f)));
}

void cnk_follow_copy_stop(follower *f, follow_stop stop, int64_t skip_to) {
    CNK_ASSERT(stop != FOLLOW_STOP_NONE);
    const bool is_new = f->state.stop != stop;
    f->state.stop = stop;
    f->state.stop_skip_to = f->skip_to = skip_to;
    f->goal = -1;
    if (is_new) cnk_follow_copy_save(f);

    explain_stop(f);
    cnk_follow_halt(f);
}

/* The source may later grow past the copy, or forget the epoch. So the verdict is stored. */
void cnk_follow_copy_diverged(follower *f, int64_t offset) {
    const bool is_new = f->state.diverged_at < 0;
    f->state.diverged_at = offset;
    f->goal = -1;
    if (is_new) cnk_follow_copy_save(f);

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
    if (++f->damages < DAMAGES_MAX)
        cnk_follow_rest(f);
    else
        halt_at_batch(f, skip_to, "is damaged. Let another replica lead there, then pause and resume the link");
}

static void halt_at_cleaned(follower *f, const cnk_batch *b) {
    const int64_t from = cnk_follow_next_offset(f);
    const int64_t cleaned_end = b->base_offset > from ? b->base_offset : b->base_offset + b->last_offset_delta + 1;
    cnk_follow_copy_stop(f, FOLLOW_STOP_CLEANED, open_transactions(f) > 0 ? cleaned_end : from);
}

/* One skip covers the whole stretch, which may take many fetches. Returns 1, or the log's error. */
static int take_old_format(follower *f, int64_t end) {
    if (f->state.skips_old) {
        const int rc = leave_out(f, end);
        if (rc != 0) return rc;
        cnk_follow_move(f, FOLLOW_IN_FETCH);
    } else if (f->damages + 1 < DAMAGES_MAX) {
        cnk_follow_copy_damaged(f, end);
    } else {
        halt_at_batch(f, end, "has message format 0 or 1, which links cannot copy. Copy this topic with MirrorMaker");
        f->at_old_format = true;
    }
    return 1;
}

/* ---- appending ------------------------------------------------------------------------------------------------------ */

static int store_epoch(follower *f, int64_t end, int32_t epoch) {
    follow_state state = f->state;
    state.previous_epoch = cnk_follow_state_epoch(&f->state, end);
    state.epoch_since = end;
    state.epoch = epoch;
    return store(f, state);
}

/* Passes the keys of earlier batches. */
static cnk_log_key key_of(follow_fetched *fetched, const cnk_batch *batch) {
    for (; fetched->key_count > 0; fetched->keys++, fetched->key_count--) {
        cnk_log_key key;
        const int64_t offset =
            cnk_log_key_of_row((cnk_log_aborted){fetched->keys->producer_id, fetched->keys->first_offset}, &key);
        if (offset == batch->base_offset) return key;
        if (offset > batch->base_offset) break;
    }
    return (cnk_log_key){0};
}

/* Returns 0 if another step follows, 1 after the last one, or the log's error. */
static int take_step(follower *f, const follow_copy *copy, const follow_step *step) {
    cnk_partition *p = f->worker->partition;
    switch (step->action) {
    case FOLLOW_APPEND: return cnk_link_partition_copy_keyed(p, &step->batch, key_of(&f->fetched, &step->batch));
    case FOLLOW_FILL: return cnk_link_partition_fill(p, step->offset);
    case FOLLOW_EPOCH: return store_epoch(f, copy->end, step->epoch);
    case FOLLOW_ABORT: return cnk_link_partition_abort(p);
    case FOLLOW_LEAVE_OUT: return leave_out(f, step->offset);
    case FOLLOW_REPEAT: return 0;
    case FOLLOW_DAMAGED: cnk_follow_copy_damaged(f, step->offset); break;
    case FOLLOW_STRADDLES: cnk_follow_copy_diverged(f, step->offset); break;
    case FOLLOW_CLEANED: halt_at_cleaned(f, &step->batch); break;
    case FOLLOW_OLD_FORMAT: return take_old_format(f, step->offset);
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
    int rc = f->begun && !f->unstored ? 0 : store(f, f->state);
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
        if (step.action == FOLLOW_APPEND && f->state.skips_old) {
            f->state.skips_old = false;
            cnk_follow_copy_save(f);
        }
        bytes += step.used_bytes;
    }
    cnk_link_worker_count(f->worker, CNK_LINK_RECORDS, records);
    cnk_link_worker_count(f->worker, CNK_LINK_BYTES, bytes);
    if (rc < 0) refused_here(f, &copy, &step, rc);
}

/* A refused trim brings another `moved`. */
static void trim(const follower *f) { (void)cnk_link_partition_trim(f->worker->partition, f->trim_to); }

/* A last stable offset at the source's start may hide an open transaction that began before it. */
static void note_source(follower *f, int64_t start, int64_t stable) {
    f->source_start = start;
    f->source_stable = stable > start ? stable : -1;

    if (f->fetched.len > 0 || f->fetched.high_watermark <= cnk_follow_next_offset(f))
        f->empty_since_ns = 0;
    else if (f->empty_since_ns == 0)
        f->empty_since_ns = f->fetcher->answered_ns;
}

void cnk_follow_copy_begin(follower *f, int64_t source_start, int64_t source_stable) {
    cnk_partition *p = f->worker->partition;
    const cnk_meta_topic *topic = cnk_follow_topic(f);
    const bool is_empty = cnk_log_end(cnk_follow_log(f)) <= f->state.first;
    if (is_empty) f->state.caught_up_ms = f->fetcher->sent.wall_ms;
    if (is_empty) f->trim_to = f->state.first;
    if (source_start > f->trim_to && source_start <= cnk_follow_next_offset(f) && !topic->settings.schedules &&
        !cnk_follow_mark_trims_after_commits(topic, &f->source->link->settings) &&
        !cnk_follow_mark_is_archive(topic, &f->source->link->settings))
        f->trim_to = source_start;

    note_cleanup(&f->state, topic);
    f->is_stale = !is_empty && is_stale(f);
    f->state.leader_epoch = f->leader_epoch;
    f->worker->progress.source_end = f->fetched.high_watermark;
    if (cnk_link_partition_hear(p, f->fetched.high_watermark)) cnk_follow_copy_save(f);
    cnk_follow_copy_unchanged(f);
    if (f->phase == FOLLOW_HALTED) return;

    note_source(f, source_start, source_stable);
    append_fetched(f);
    trim(f);
}

void cnk_follow_copy_moved(follower *f) {
    if (f->unstored) cnk_follow_copy_save(f);
    reach_goal(f);
    trim(f);
    if (f->phase != FOLLOW_IN_HELD) return;
    append_fetched(f);
    if (f->phase == FOLLOW_IN_FETCH) cnk_follow_wake(f->fetcher, cnk_follow_now_ns(f->source));
}
