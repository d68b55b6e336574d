/* See runner.h.
 *
 *     begin_round ─► inspect, load ─► ask_bounds ─► proceed ─► commit ─► rest ─► begin_round
 *                    (only once)                     │  ▲
 *                                          fetch, probe; or run, produce
 *                                          or, for a shared pass: fetch, probe, seal
 *
 * A failure leads back to begin_round. If it may have touched the state, the runner forgets it and loads again (V6). */
#include "sql/view/runner.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/service/stale_copy.h"
#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/problem/list.h"
#include "sql/view/counts.h"
#include "sql/view/gaps.h"
#include "sql/view/pass.h"
#include "sql/view/round.h"
#include "sql/view/sources.h"
#include "sql/view/statement.h"
#include "storage/log/leap.h"

#define THROTTLED_TEXT "waits, because its owner has exceeded producer_byte_rate or consumer_byte_rate."

enum {
    ROUND_MIN_MS = 100,
    COMMIT_MS = 10000,
    NEWS_MS = 60000,             /* between two reports of losses in the log */
    CLOCK_CHECK_MS = 60000,      /* the wall clock may be set while a window waits for it */
    QUOTA_CHECK_MS = 1000,       /* a quota may be removed while the view waits for it */
    COPY_CHECK_MS = 250,         /* no event tells that a link has caught up */
    CATCH_UPS_PER_RETENTION = 8, /* so often an idle view stores that it has all tombstones, */
    CATCH_UP_MIN_MS = 60000,     /* but no more often than this */
    RETRY_MAX_MS = 2000,
    LIMIT_TRIES = 5, /* other queries may have taken the memory or the scratch space */
    QUIET_TRIES = 7,
    FIRST_SPAN = 4096
};

static void begin_round(view_task *t);
static void proceed(view_task *t);

static const cnk_meta_topic *topic_of(const view_runner *r) {
    return cnk_meta_topic_by_id(cnk_shard_image(r->task.shard), &r->id);
}

static bool is_paused(const cnk_meta_topic *topic) { return !topic || cnk_meta_topic_config(topic, CNK_VIEW_PAUSED); }
static bool is_altered(const view_runner *r, const cnk_meta_topic *topic) {
    return topic && cnk_view_number_of(topic) != r->number;
}

static void forget(view_runner *r) {
    cnk_view_moved_keys_clear(&r->moved_keys);
    r->absences.count = 0;
    for (size_t i = 0; i < CNK_SQL_TABLES_MAX; i++) {
        cnk_sql_probe_free(r->probes[i]);
        r->probes[i] = NULL;
    }
    cnk_view_task_release(&r->task);
    cnk_view_statement_decoding_end(r);
    cnk_view_state_free(&r->state);
    cnk_writer_free(&r->batch);
    cnk_reservation_end(&r->loan);
    cnk_arena_free(&r->definition.arena);
    cnk_view_definition_init(&r->definition);
    cnk_view_state_init(&r->state, &r->definition.rules);
    r->loaded = false;
}

/* ---- failures (V9) -------------------------------------------------------------------------------------------------- */

static bool is_lasting(const view_runner *r, int error) {
    switch (error) {
    case CHRONIK_EINVAL:
    case CHRONIK_EPOLICY: /* crash_note.h */
    case CHRONIK_EUNSUPPORTED: return true;
    case CHRONIK_ETIMEDOUT: return r->run[0] && r->failures > 1;
    case CHRONIK_ENOSPC: return r->run[0] && r->failures >= LIMIT_TRIES;
    case CHRONIK_ETOOLARGE:
    case CHRONIK_ETOPICAUTH:
    case CHRONIK_EMESSAGETOOLARGE:
    case CHRONIK_EINVALIDRECORD:
    case CHRONIK_EINVALIDTIMESTAMP: return r->failures >= LIMIT_TRIES;
    default: return false;
    }
}

static void back_off(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    r->changed = true; /* so news do not cut the sleep short */
    cnk_view_task_sleep(t, (int64_t)cnk_backoff(ROUND_MIN_MS / 2, r->failures, RETRY_MAX_MS), begin_round);
}

/* Without a window the run's name is a place in the view's one source. Returns that topic's name, or NULL. */
static const char *topic_of_run(const view_runner *r) {
    const view_definition *d = &r->definition;
    for (size_t i = 0; r->run[0] && d->rules.kind == VIEW_PLAIN && i < d->table_count; i++)
        if (d->tables[i].followed) return d->tables[i].topic;
    return NULL;
}

static void fail(view_runner *r) {
    view_task *t = &r->task;
    const cnk_meta_topic *topic = topic_of(r);
    const char *source = topic_of_run(r);
    char reason[sizeof r->run + sizeof " of : " + CNK_TOPIC_NAME_MAX + sizeof t->err.text];
    snprintf(reason, sizeof reason, "%s%s%s%s%s", r->run, source ? " of " : "", source ? source : "",
             r->run[0] ? ": " : "", t->err.text);
    r->failures++;
    cnk_view_round_interrupt(&r->state);
    if (topic && !is_altered(r, topic) && is_lasting(r, t->err.code)) {
        if (!r->told) cnk_runtime_log(t->rt, CHRONIK_LOG_ERROR, "view %s pauses: %s", r->name, reason);
        r->told = true;
        cnk_view_task_mark(t, topic, reason, r->run[0] ? r->run : NULL, NULL, back_off);
        return;
    }
    r->waiting = r->failures >= QUIET_TRIES;
    if (r->waiting) {
        snprintf(r->failure, sizeof r->failure, "%.*s", (int)sizeof r->failure - 1, reason);
        cnk_problem_raise(t->rt->problems, CNK_PROBLEM_VIEW_WAITING, r->name, "view %s waits: %s", r->name, reason);
    }
    back_off(t);
}

/* These two end the step if there is an error. The first keeps the state. */
static bool retry_on_error(view_runner *r, int error) {
    if (cnk_view_task_error(&r->task, error) != 0) fail(r);
    return error != 0;
}

static bool reload_on_error(view_runner *r, int error) {
    if (error != 0) forget(r);
    return retry_on_error(r, error);
}

static void forget_failures(view_runner *r) {
    r->waiting = r->told = false;
    r->failures = 0;
    r->failure[0] = 0;
}

static void succeed(view_runner *r) {
    cnk_problem_clear(r->task.rt->problems, CNK_PROBLEM_VIEW_WAITING, r->name);
    forget_failures(r);
}

/* ---- the owner (V22) ------------------------------------------------------------------------------------------------ */

static int check_owner(view_runner *r) {
    return cnk_view_owner_check(&r->owner.context, r->name, CHRONIK_EINVAL, &r->task.err);
}

/* Returns the greater of the owner's two debts. */
static int64_t charge_ms(const view_runner *r, size_t read_bytes, size_t written_bytes) {
    const uint64_t read_ns = cnk_runtime_caller_charge(&r->owner, CNK_QUOTA_FETCH, read_bytes);
    const uint64_t write_ns = cnk_runtime_caller_charge(&r->owner, CNK_QUOTA_PRODUCE, written_bytes);
    return cnk_view_max((int64_t)(read_ns / 1000000), (int64_t)(write_ns / 1000000));
}

static void charge(view_runner *r, size_t read_bytes, size_t written_bytes) {
    r->throttled_until_ms = cnk_view_task_now_ms(&r->task) + charge_ms(r, read_bytes, written_bytes);
}

/* Later debts do not prolong the wait, or the owner's busy clients would starve the view. */
static int64_t throttle_ms_of(const view_runner *r) {
    const int64_t left_ms = r->throttled_until_ms - cnk_view_task_now_ms(&r->task);
    return left_ms > 0 ? cnk_view_min(left_ms, charge_ms(r, 0, 0)) : 0;
}

static void await_quota(view_runner *r, int64_t ms) {
    const int64_t now_ms = cnk_view_task_now_ms(&r->task);
    if (now_ms >= r->throttle_told_ms + NEWS_MS) {
        cnk_runtime_log(r->task.rt, CHRONIK_LOG_WARN, "The view %s " THROTTLED_TEXT, r->name);
        r->throttle_told_ms = now_ms;
    }

    cnk_view_task_sleep(&r->task, cnk_view_min(ms, QUOTA_CHECK_MS), proceed);
}

/* ---- copies (V23) --------------------------------------------------------------------------------------------------- */

static void on_copies(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    view_copies *c = &r->copies;
    const cnk_service_bound *lagging = cnk_view_copies_lagging(c);
    c->are_current = lagging == NULL;
    c->awaited[0] = 0;
    if (lagging == NULL) {
        proceed(t);
        return;
    }

    const int rc = cnk_view_definition_check(&r->definition, cnk_shard_image(t->shard), &r->owner.context, &t->err);
    if (retry_on_error(r, rc < 0 ? rc : 0)) return;

    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(t->shard), &lagging->route.topic_id);
    if (topic && c->asked_ms - c->needed_ms >= CNK_SERVICE_STALE_MS) {
        r->waiting = true;
        snprintf(c->awaited, sizeof c->awaited, "%s", topic->name);
        cnk_problem_raise(t->rt->problems, CNK_PROBLEM_VIEW_WAITING, r->name, "The view %s " VIEW_AWAITS_COPY_FORMAT,
                          r->name, c->awaited);
    }
    cnk_view_task_sleep(t, COPY_CHECK_MS, proceed);
}

/* The round keeps its ends meanwhile, so a copy that always lags only delays the view. */
static void await_copies(view_runner *r) {
    view_task *t = &r->task;
    if (retry_on_error(r, cnk_view_copies_list(&r->copies, &r->definition, cnk_shard_image(t->shard)))) return;

    r->copies.asked_ms = cnk_view_task_now_ms(t);
    r->copies.bounds.context = &r->owner.context;
    if (r->copies.bounds.part_count > 0)
        cnk_view_task_bounds_of(t, &r->copies.bounds, on_copies);
    else
        cnk_view_task_continue(t, 0, on_copies);
}

/* ---- waits (V33) ---------------------------------------------------------------------------------------------------- */

void cnk_view_runner_note_wait(const view_runner *r, view_counts *counts) {
    cnk_view_gap_end(counts, VIEW_GAP_WAIT);
    if (r->copies.awaited[0]) cnk_view_gap_note(counts, VIEW_GAP_WAIT, VIEW_AWAITS_COPY_FORMAT, r->copies.awaited);
    if (r->failure[0]) cnk_view_gap_note(counts, VIEW_GAP_WAIT, "waits, and retries by itself: %s", r->failure);
    if (throttle_ms_of(r) > 0) cnk_view_gap_note(counts, VIEW_GAP_WAIT, THROTTLED_TEXT);
}

/* The rows do not depend on the group, so a failure here only means another try. */
static void take_commit(view_runner *r) {
    r->uncommitted = r->task.err.code != 0;
    r->commit_ms = cnk_view_task_now_ms(&r->task);

    /* A commit that has failed may still arrive. */
    r->has_stored_wait = r->state.counts.gaps[VIEW_GAP_WAIT][0] || (r->has_stored_wait && r->uncommitted);
    cnk_view_gap_end(&r->state.counts, VIEW_GAP_WAIT);
}

/* A round that waits does not reach its commit. Returns true if it has begun one, whose next step must call take_commit. */
static bool store_wait(view_runner *r, view_step *next) {
    if (cnk_view_task_now_ms(&r->task) < r->commit_ms + COMMIT_MS) return false;

    cnk_view_runner_note_wait(r, &r->state.counts);
    cnk_view_progress_commit(&r->progress, next);
    return true;
}

/* ---- the end of a round --------------------------------------------------------------------------------------------- */

/* V32. Otherwise a short pause after a long silence would seem to have outlasted the tombstones. */
static int64_t next_commit_ms(const view_runner *r) {
    if (r->uncommitted) return r->commit_ms + COMMIT_MS;
    if (!r->passes_deletions || r->state.tombstones_ms == VIEW_NEVER) return VIEW_NEVER;

    const int64_t retention_ms = cnk_view_min(r->state.tombstones_ms, VIEW_LENGTH_MAX_MS);
    return r->commit_ms + cnk_view_max(retention_ms / CATCH_UPS_PER_RETENTION, CATCH_UP_MIN_MS);
}

static void rest(view_runner *r) {
    view_task *t = &r->task;
    const int64_t now_ms = cnk_view_task_now_ms(t), wait_ms = cnk_view_round_wait_ms(&r->state);
    int64_t at_ms = wait_ms == VIEW_NEVER ? VIEW_NEVER : r->round_ms + cnk_view_min(wait_ms, CLOCK_CHECK_MS);
    at_ms = cnk_view_min(at_ms, next_commit_ms(r));
    if (r->has_news) at_ms = cnk_view_min(at_ms, r->news_ms + NEWS_MS);
    if (!cnk_view_watches_arm(&r->watches, &t->bounds) || r->changed) at_ms = 0;
    at_ms = cnk_view_max(at_ms, r->round_ms + ROUND_MIN_MS);
    succeed(r);
    cnk_view_task_sleep(t, at_ms == VIEW_NEVER ? -1 : cnk_view_max(at_ms - now_ms, 0), begin_round);
}

static void on_committed(view_task *t) {
    take_commit(cnk_view_runner_of(t));
    rest(cnk_view_runner_of(t));
}

static void end_round(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (cnk_view_pass_end(r, end_round)) return;

    cnk_view_round_catch_up(&r->state);
    r->uncommitted |= r->has_stored_wait;
    if (cnk_view_task_now_ms(t) >= next_commit_ms(r))
        cnk_view_progress_commit(&r->progress, on_committed);
    else
        rest(r);
}

/* ---- reading and running -------------------------------------------------------------------------------------------- */

static void on_written(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (t->err.code != 0) r->run[0] = 0;
    if (reload_on_error(r, t->err.code)) return;
    if (r->batch.len > 0) {
        r->rows += (uint64_t)(r->state.output_end - r->batch_offset);
        succeed(r);
    }
    charge(r, 0, r->batch.len);
    cnk_writer_free(&r->batch);
    cnk_reservation_end(&r->loan);
    if (r->is_slow && r->run_error.code == CHRONIK_ECANCELED) { /* it has yielded its slot */
        cnk_view_task_continue(t, 0, begin_round);
        return;
    }

    t->err = r->run_error;
    if (t->err.code == CHRONIK_ETIMEDOUT) r->span = 0;
    if (!retry_on_error(r, t->err.code)) proceed(t);
}

static void on_run(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    r->is_slow = t->execution.is_slow;

    /* A run finds its topics by name. They must still be those of the definition. */
    int rc = t->err.code
                 ? t->err.code
                 : cnk_view_definition_check(&r->definition, cnk_shard_image(t->shard), &r->owner.context, &t->err);
    if (rc >= 0) rc = check_owner(r);
    if (r->missed_source && cnk_view_definition_has_sources(&r->definition, cnk_shard_image(t->shard))) {
        t->err = (chronik_error)CHRONIK_ERROR_INIT;
        rc = cnk_error(&t->err, CHRONIK_EAGAIN, 0, "a source was deleted and restored during the run");
    }
    if (reload_on_error(r, rc < 0 ? rc : 0)) return;
    if (r->batch.len > 0)
        cnk_view_task_produce(t, &r->id, &r->batch, r->batch_offset, on_written);
    else
        on_written(t);
}

static void on_probed(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    cnk_view_task_release(t);
    if (reload_on_error(r, t->err.code)) return;
    if (t->decoder.schemas.unavailable)
        (void)retry_on_error(r, cnk_error(&t->err, CHRONIK_ELEADERUNAVAILABLE, 0, "%s", t->decoder.schemas.note));
    else if (r->needs_schema)
        cnk_view_task_schema(t, proceed);
    else
        proceed(t);
}

static void on_fetched(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    const int rc =
        t->err.code == 0 && t->fetch.deleted ? CHRONIK_EOFFSETRANGE : t->err.code; /* the next round counts the loss */
    if (rc == 0 && r->pass.filling) charge(r, t->fetch.batches.at.left, 0);        /* the runs then read the spool */
    if (rc != 0) cnk_view_task_release(t);
    if (!retry_on_error(r, rc)) cnk_view_statement_probe(r, on_probed);
}

static void fetch(view_runner *r, int64_t offset) {
    cnk_view_task_fetch(&r->task, &r->task.bounds.parts[r->reading - r->state.inputs], offset, on_fetched);
}

static void on_sealed(view_task *t) {
    if (!retry_on_error(cnk_view_runner_of(t), t->err.code)) proceed(t);
}

static void fill_spool(view_runner *r) {
    r->reading = cnk_view_pass_unread(r);
    if (r->reading && !cnk_view_spool_is_full(&r->pass.spool))
        fetch(r, r->reading->unspooled.from);
    else
        cnk_view_pass_seal(r, on_sealed);
}

static void count(view_runner *r, uint64_t *metric, uint64_t before, uint64_t now) {
    if (now <= before) return;
    *metric += now - before;
    r->has_news = true;
}

static void log_sentence(void *runner, const char *sentence) {
    cnk_runtime_log(((view_runner *)runner)->task.rt, CHRONIK_LOG_WARN, "%s", sentence);
}

static bool has_same_summary(const view_counts *a, const view_counts *b) {
    const char *of_a[VIEW_SUMMARY_MAX], *of_b[VIEW_SUMMARY_MAX];
    const size_t count = cnk_view_counts_summarize(a, of_a);
    bool same = count == cnk_view_counts_summarize(b, of_b);

    for (size_t i = 0; same && i < count; i++) same = of_a[i] == of_b[i];
    return same;
}

static void take_counts(view_runner *r) {
    const view_counts *now = &r->state.counts;
    if (!has_same_summary(now, &r->shown)) {
        r->uncommitted = r->has_news = true;
        r->commit_ms = -COMMIT_MS; /* so that other nodes warn at once */
    }

    count(r, &r->counts.late, r->shown.late, now->late);
    count(r, &r->counts.untimed, r->shown.untimed, now->untimed);
    count(r, &r->counts.unreadable, r->shown.unreadable, now->unreadable);
    count(r, &r->counts.left_out, r->shown.left_out, now->left_out);
    r->has_news |= now->unseen_len > r->shown.unseen_len || strcmp(now->warnings, r->shown.warnings) != 0;
    r->shown = *now;
    r->closed_ms = r->state.closed_ms;
    r->has_shown = true;
    if (!r->has_news || cnk_view_task_now_ms(&r->task) < r->news_ms + NEWS_MS) return;
    cnk_view_counts_tell(now, r->name, &r->state.rules, log_sentence, r);
    r->news_ms = cnk_view_task_now_ms(&r->task);
    r->has_news = false;
}

/* V32. A later option that keeps more does not bring tombstones back. */
static void take_retention(view_runner *r) {
    if (!r->loaded || !r->passes_deletions) return;

    const int64_t ms = cnk_view_definition_tombstones_ms(&r->definition, cnk_shard_image(r->task.shard));
    if (cnk_view_round_limit_tombstones(&r->state, ms)) r->uncommitted = true;
}

static void on_wait_stored(view_task *t) {
    take_commit(cnk_view_runner_of(t));
    proceed(t);
}

static void proceed(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    const cnk_meta_topic *topic = topic_of(r);
    const int64_t throttle_ms = throttle_ms_of(r);
    CNK_ASSERT(r->loaded);
    take_counts(r);
    take_retention(r);

    const bool waits = r->copies.awaited[0] || throttle_ms >= QUOTA_CHECK_MS;
    if ((waits || r->has_stored_wait) && store_wait(r, on_wait_stored)) return;

    if (is_paused(topic) || is_altered(r, topic)) {
        cnk_view_task_continue(t, 0, begin_round);
    } else if (throttle_ms > 0 && (r->pass.filling || cnk_view_round_is_due(&r->state))) {
        await_quota(r, throttle_ms);
    } else if (r->pass.filling) {
        fill_spool(r);
    } else if (!r->copies.are_current && cnk_view_round_is_due(&r->state)) {
        await_copies(r);
    } else if (cnk_view_round_is_due(&r->state)) {
        r->uncommitted = true;
        cnk_view_statement_run(r, on_run);
    } else if ((r->reading = cnk_view_round_unread(&r->state))) {
        r->uncommitted = true;
        fetch(r, r->reading->position);
    } else {
        end_round(t);
    }
}

/* ---- the start of a round ------------------------------------------------------------------------------------------- */

static int observe(view_runner *r, view_input *in, const cnk_service_bound *b) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(r->task.shard), &b->route.topic_id);
    if (!topic) return CHRONIK_EUNKNOWNTOPIC;
    const view_bounds bounds = {b->start, b->end, b->high_watermark,
                                cnk_leader_of(topic->partitions[in->partition].leader).epoch,
                                cnk_view_task_now_ms(&r->task)};
    in->behind_ms = b->behind_ms;
    in->has_leapt |= in->cut > b->start && b->end - cnk_view_max(in->end, in->cut) > CNK_OFFSET_GAP / 2;
    if (cnk_view_round_observe(&r->state, in, &bounds)) return 0;
    return cnk_error(&r->task.err, CHRONIK_EINVAL, 0,
                     "partition %d of '%s' has lost records that the view has read. ALTER the view with SET "
                     "(start='earliest') or 'latest', and RESUME",
                     (int)in->partition, topic->name);
}

static void check_leaps(view_runner *r);

static void on_leap_fetched(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    view_input *in = r->reading;
    const int64_t first = t->err.code || t->fetch.deleted ? -1 : cnk_log_leap_before(&t->fetch.batches);
    cnk_view_task_release(t);
    if (retry_on_error(r, t->err.code)) return;

    if (first >= 0) {
        cnk_view_gap_note(&r->state.counts, VIEW_GAP_RECOVERY,
                          "may have rows of lost records, from offset %" PRId64
                          " of partition %d of %s. To remove them, create the view anew.",
                          first, (int)in->partition, cnk_view_definition_table(&r->definition, in->table)->topic);
        r->uncommitted = true;
    }

    in->has_leapt = false;
    check_leaps(r);
}

/* V27 */
static void check_leaps(view_runner *r) {
    for (size_t i = 0; i < r->state.input_count; i++) {
        if (!r->state.inputs[i].has_leapt) continue;

        r->reading = &r->state.inputs[i];
        cnk_view_task_fetch(&r->task, &r->task.bounds.parts[i], r->reading->cut, on_leap_fetched);
        return;
    }
    proceed(&r->task);
}

static void on_bounds(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    int rc = cnk_view_sources_error(&r->definition, &r->state, &t->bounds, &t->err);
    for (size_t i = 0; i < r->state.input_count && rc == 0; i++)
        rc = observe(r, &r->state.inputs[i], &t->bounds.parts[i]);

    r->copies.needed_ms = cnk_view_task_now_ms(t);
    r->copies.are_current = false;
    if (!retry_on_error(r, rc)) check_leaps(r);
}

static void ask_bounds(view_task *t);

static void on_failure_stored(view_task *t) {
    take_commit(cnk_view_runner_of(t));
    ask_bounds(t);
}

static void ask_bounds(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    r->state.version = cnk_shard_image(t->shard)->features[CNK_FEATURE_VIEWS] >= 2 ? 2 : 1;
    if (r->failure[0] && store_wait(r, on_failure_stored)) return;

    r->state.now_ms = r->round_ms = cnk_view_task_now_ms(t);
    r->state.wall_ms = t->loop->ops->wall_ms(t->loop->self);
    t->bounds.context = &r->owner.context;
    if (retry_on_error(r, check_owner(r))) return;
    const int rc = cnk_view_sources_list(&r->definition, cnk_shard_image(t->shard), &r->state, &t->bounds, &t->err);
    if (!(rc == CHRONIK_EINVAL ? retry_on_error(r, rc) : reload_on_error(r, rc))) cnk_view_task_bounds(t, on_bounds);
}

/* A checkpoint of version 1 has no counts, so the runner goes on with its own. */
static void on_loaded(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (reload_on_error(r, t->err.code)) return;
    if (r->state.version == 1) r->state.counts = r->shown;
    r->has_stored_wait = r->state.counts.gaps[VIEW_GAP_WAIT][0] != 0;
    cnk_view_gap_end(&r->state.counts, VIEW_GAP_WAIT);
    r->shown = r->state.counts;
    const int rc = cnk_view_succeed(&r->state, &r->definition.lineage);
    if (rc == CHRONIK_EAGAIN) cnk_error(&t->err, rc, 0, "this node does not know its newest definition yet");
    if (reload_on_error(r, rc)) return;

    cnk_view_gaps_take_query(&r->state.counts, r->definition.query);
    r->loaded = true;
    charge(r, 0, 0);
    take_counts(r);
    ask_bounds(t);
}

static void on_inspected(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (reload_on_error(r, t->err.code)) return;
    CNK_ASSERT(!r->loaded && r->state.input_count == 0);
    cnk_view_state_init(&r->state, &r->definition.rules);
    r->uncommitted = true;
    if (!r->failure[0]) r->commit_ms = -COMMIT_MS;
    r->span = FIRST_SPAN;
    cnk_view_progress_load(&r->progress, on_loaded);
}

static void load(view_runner *r, const cnk_meta_topic *topic) {
    view_task *t = &r->task;
    if (is_altered(r, topic))
        cnk_view_owner_init(&r->owner, t->rt, cnk_meta_topic_config(topic, VIEW_OWNER),
                            cnk_meta_topic_config(topic, VIEW_OWNER_HOST));
    r->number = cnk_view_number_of(topic);
    int rc = cnk_view_definition_of_topic(&r->definition, topic, &t->err);
    if (rc == 0) rc = cnk_view_definition_check(&r->definition, cnk_shard_image(t->shard), &r->owner.context, &t->err);
    if (!reload_on_error(r, rc < 0 ? rc : 0)) cnk_view_statement_inspect(r, on_inspected);
}

static bool has_sources_again(const view_runner *r, const cnk_meta_topic *topic) {
    view_definition d;
    if (!cnk_view_awaits_restore(topic)) return false;
    cnk_view_definition_init(&d);
    const bool has = cnk_view_definition_of_topic(&d, topic, &(chronik_error)CHRONIK_ERROR_INIT) == 0 &&
                     cnk_view_definition_has_sources(&d, cnk_shard_image(r->task.shard));
    cnk_arena_free(&d.arena);
    return has;
}

static void on_resumed(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (t->err.code == 0) cnk_runtime_log(t->rt, CHRONIK_LOG_INFO, "view %s goes on: its source is restored", r->name);
    back_off(t);
}

static void go_on(view_runner *r) {
    const cnk_meta_topic *topic = topic_of(r);
    if (is_altered(r, topic)) {
        forget(r);
        r->commit_ms = -COMMIT_MS; /* a statement that has changed the view waits for this commit */
    }
    if (topic && has_sources_again(r, topic)) {
        cnk_view_task_mark(&r->task, topic, NULL, NULL, NULL, on_resumed);
        return;
    }
    if (is_paused(topic)) {
        forget_failures(r);
        cnk_view_round_interrupt(&r->state);
        cnk_view_task_sleep(&r->task, r->changed ? ROUND_MIN_MS : -1, begin_round);
        return;
    }
    const char *skip = cnk_meta_topic_config(topic, VIEW_SKIP);
    snprintf(r->skip, sizeof r->skip, "%s", skip ? skip : "");
    if (r->loaded)
        ask_bounds(&r->task);
    else
        load(r, topic);
}

static void on_saved(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    r->uncommitted = t->err.code != 0;
    r->has_stored_wait &= r->uncommitted;
    go_on(r);
}

/* Before a pause or a new definition the group gets the checkpoint, which SHOW VIEWS and the next load read. */
static void begin_round(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    const cnk_meta_topic *topic = topic_of(r);
    if (cnk_view_pass_end(r, begin_round)) return;
    cnk_view_statement_decoding_end(r);
    r->changed = r->missed_source = false;
    r->copies.awaited[0] = 0;
    r->run[0] = 0;
    take_retention(r);
    if (r->loaded && topic && (is_paused(topic) || is_altered(r, topic)) &&
        (r->uncommitted || r->has_stored_wait || cnk_view_progress_is_lost(&r->progress)))
        cnk_view_progress_commit(&r->progress, on_saved);
    else
        go_on(r);
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

void cnk_view_runner_wake(view_runner *r) {
    if (r->changed && !r->retired) return;
    r->changed = true;
    cnk_view_task_wake(&r->task, cnk_view_max(r->round_ms + ROUND_MIN_MS - cnk_view_task_now_ms(&r->task), 0));
}

void cnk_view_runner_metadata_changed(view_runner *r) {
    r->missed_source |= r->loaded && !cnk_view_definition_has_sources(&r->definition, cnk_shard_image(r->task.shard));
    cnk_view_runner_wake(r);
}

static void on_watch(view_watches *watches) { cnk_view_runner_wake(CNK_CONTAINER(watches, view_runner, watches)); }

const view_runner *cnk_view_runner_find(const cnk_views *v, const cnk_uuid *id) {
    CNK_LIST_EACH (link, &v->runners)
        if (cnk_uuid_equal(&CNK_CONTAINER(link, view_runner, link)->id, id))
            return CNK_CONTAINER(link, view_runner, link);
    return NULL;
}

int cnk_view_runner_start(cnk_views *views, const cnk_meta_topic *topic) {
    view_runner *r = cnk_calloc(1, sizeof *r);
    if (!r || cnk_view_task_open(&r->task, views->rt) != 0) {
        cnk_free(r);
        return CHRONIK_ENOMEM;
    }
    r->views = views;
    r->id = topic->id;
    r->number = -1;
    r->loan = (cnk_reservation){.pool = &views->rt->budget.requests, .holder = CNK_HOLDER_ANYBODY};
    r->news_ms = r->throttle_told_ms = -NEWS_MS;
    snprintf(r->name, sizeof r->name, "%s", topic->name);
    cnk_view_progress_init(&r->progress, &r->task, &r->id, &r->definition, &r->state);
    cnk_view_pass_init(r);
    cnk_view_definition_init(&r->definition);
    cnk_view_state_init(&r->state, &r->definition.rules);
    cnk_view_watches_init(&r->watches, r->task.shard, on_watch);
    cnk_list_push_back(&views->runners, &r->link);
    cnk_view_task_continue(&r->task, 0, begin_round);
    return 0;
}

static void destroy(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (!cnk_view_watches_close(&r->watches)) {
        cnk_view_task_sleep(t, -1, destroy);
        return;
    }
    forget(r);
    cnk_free(r->copies.bounds.parts);
    cnk_view_progress_free(&r->progress);
    cnk_view_task_close(t);
    cnk_free(r);
}

static void leave(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    if (cnk_view_pass_end(r, leave)) return;
    if (topic_of(r))
        destroy(t);
    else
        cnk_view_progress_delete(&r->progress, destroy);
}

void cnk_view_runner_retire(view_runner *r) {
    r->retired = true;
    cnk_list_remove(&r->link);
    cnk_view_task_divert(&r->task, leave);
}
