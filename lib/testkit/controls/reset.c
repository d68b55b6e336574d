/* POST /_test/reset: empties the topics under running clients. Clients cache ids, epochs and sequences, so nothing is deleted and
 * created again. The thread of the only shard.
 *
 *     forget the faults ─► settings ─► cancel ─► ends ─► transactions ─► groups ─► ends ─► trim to these ends
 *                                        ▲                                           │             │
 *                                        └────── not quiet, but making progress ◄────┘             ▼
 *                                                or a dead member is removed         move or delete each group ─► prune facts
 *
 * The ends are read twice, since a consumer may write to a topic whose group was surveyed before its own.
 * Each phase can be repeated, and is after an error such as a change of leader. */
#include "broker/schedule/op_schedule.h"
#include "broker/service/metadata.h"
#include "broker/service/queue_survey.h"
#include "links/link/receipt.h"
#include "platform/base/json_writer.h"
#include "schemas/registry/image.h"
#include "testkit/controls/changes.h"
#include "testkit/controls/evidence.h"
#include "testkit/controls/fault_controls.h"
#include "testkit/controls/settings.h"
#include "testkit/controls/survey.h"

enum { STALL_MS = 2000, WAIT_MAX_MS = 30000, TXN_TIMEOUT_MS = 1000, ARENA_CHUNK_BYTES = 16 << 10 };

#define LAGGING_WARNING                                                                                                \
    "these groups had not committed all records before the reset, so their consumers may carry records of an "         \
    "earlier test into this one. End each test by waiting until they are drained:"

typedef struct reset_call {
    testkit_survey survey;
    cnk_service_step *phase; /* where it goes on after an error */
    bool is_between_tests;
    int64_t wait_ms;       /* from the call's beginning; progress extends it */
    int64_t lag, ends_sum; /* at the last look */
    cnk_writer unfired;    /* the error that names the rules that never fired */
    uint64_t surveyed_ns;
    size_t topic; /* in the order of names: the next one whose scheduled records are cancelled */
    cnk_schedule_call schedule;
    cnk_arena arena;           /* of `bounds` and `ends` */
    cnk_service_bounds bounds; /* of all partitions to empty */
    int64_t *ends;             /* for each of these */
    testkit_restore restore;
    cnk_group_call deletion;
    cnk_queue_survey keys;
    size_t group; /* the next to move or delete */
    cnk_writer question;
} reset_call;

static testkit_control *control_of(reset_call *r) { return &r->survey.control; }

/* Repeats the phase after an error, or ends the call. Returns whether it did either. */
static bool has_stumbled(reset_call *r, int error) {
    testkit_control *c = control_of(r);

    if (!c->call.waiter)
        cnk_api_close(&c->call);
    else if (!error)
        return false;
    else if (cnk_testkit_control_has_time(c, r->wait_ms + TESTKIT_PATIENCE_MS))
        cnk_service_sleep(&c->call.task, TESTKIT_POLL_MS, r->phase);
    else
        cnk_api_refuse(&c->call, 503, "the reset is incomplete: %s. Start the nodes that are down, and repeat it",
                       chronik_strerror(error));
    return true;
}

static cnk_writer *question_begin(reset_call *r) {
    r->question.len = 0;
    r->question.error = 0;
    cnk_json_object(&r->question, NULL);
    return &r->question;
}

static void question_send(reset_call *r, const testkit_job_kind *kind, cnk_service_step *next) {
    cnk_json_finish(&r->question);
    if (!has_stumbled(r, r->question.error))
        cnk_testkit_control_relay(control_of(r), kind, (cnk_text){(const char *)r->question.data, r->question.len},
                                  next);
}

/* ---- the groups ----------------------------------------------------------------------------------------------------- */

static void change_next_group(reset_call *r);

static void on_deleted(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    cnk_broker_group_end(&r->deletion);
    if (!has_stumbled(r, task->error == CHRONIK_EGROUPNOTFOUND ? 0 : task->error)) change_next_group(r);
}

static void on_moved(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (!has_stumbled(r, cnk_testkit_group_job_error(&control_of(r)->relay))) change_next_group(r);
}

/* A group moves to the new start, so it still gets a record that was written during the reset. It loses the offsets of topics
 * that it no longer reads, which would keep a later test from draining. Returns false if there is nothing to do. */
static bool move(reset_call *r, const testkit_group *g) {
    cnk_writer *w = question_begin(r);
    bool any = false;

    cnk_json_text(w, "group", g->id);
    cnk_json_array(w, "offsets");
    for (size_t i = 0; i < g->partition_count; i++) {
        const testkit_partition *p = &g->partitions[i];
        const bool is_dropped = !p->is_read && p->committed >= 0 && g->state == CNK_COORD_STABLE;
        if (!is_dropped && (p->start == 0 || p->committed >= p->start || (!p->is_read && p->committed < 0))) continue;

        cnk_testkit_offset_put(w, p->topic, p->number, is_dropped ? -1 : p->start);
        any = true;
    }
    cnk_json_array_end(w);

    if (any) question_send(r, &cnk_testkit_group_job, on_moved);
    return any;
}

static void on_keys_freed(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    int error = task->error;

    for (size_t i = 0; !error && i < r->keys.count; i++) error = r->keys.rows[i].error;
    if (!has_stumbled(r, error == CHRONIK_EGROUPNOTFOUND ? 0 : error)) change_next_group(r);
}

/* A stopped job outlasts its record, and would stop its key in the next test. After a retry, the queue passes it as deleted.
 * Returns false if the group has no order. */
static bool free_keys(reset_call *r, const testkit_group *g) {
    cnk_api_call *call = &control_of(r)->call;
    cnk_shard *shard = call->task.shard;
    if (!cnk_meta_group_settings(cnk_shard_image(shard), g->id).ordered) return false;

    r->keys = (cnk_queue_survey){.context = &call->caller.context,
                                 .patience_ms = TESTKIT_OPERATION_MS,
                                 .arena = &r->arena,
                                 .group = g->id,
                                 .keys.action = CNK_KEYS_RETRY};
    cnk_service_queue_survey(&call->task, &r->keys, on_keys_freed);
    return true;
}

static void on_pruned(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (!has_stumbled(r, task->error)) cnk_api_answer(&control_of(r)->call, r->unfired.len > 0 ? 409 : 200);
}

/* The next test knows only the topics that the remaining members read, and the other consumers that may still run. */
static void prune(reset_call *r) {
    cnk_writer *w = question_begin(r);

    cnk_json_uint(w, "before_ns", r->surveyed_ns);
    cnk_json_array(w, "facts");
    TESTKIT_FACTS_EACH (f, &r->survey.facts)
        if (cnk_testkit_is_outsider(&r->survey.facts, f)) cnk_testkit_fact_write(w, f);

    for (size_t n = 0; n < r->survey.count; n++) {
        const testkit_group *g = &r->survey.groups[n];
        if (g->member_count == 0) continue;

        cnk_testkit_fact_write(w, &(testkit_fact){.kind = TESTKIT_CHANGED, .group = g->id}); /* it may have no topic */
        for (size_t i = 0; i < g->partition_count; i++) {
            const testkit_partition *p = &g->partitions[i];
            if (p->is_read && (i == 0 || !p[-1].is_read || p->number == 0))
                cnk_testkit_fact_write(w, &(testkit_fact){.kind = TESTKIT_READS, .group = g->id, .topic = p->topic});
        }
    }
    cnk_json_array_end(w);
    question_send(r, &cnk_testkit_prune_job, on_pruned);
}

static void change_next_group(reset_call *r) {
    cnk_api_call *call = &control_of(r)->call;

    while (r->group < r->survey.count) {
        const testkit_group *g = &r->survey.groups[r->group++];
        if (g->state == CNK_COORD_EMPTY) {
            r->deletion = cnk_testkit_group_call(cnk_api_context(call, TESTKIT_OPERATION_MS), CNK_GROUP_DELETE, g->id);
            cnk_testkit_group_ask(&call->task, &r->deletion, on_deleted);
            return;
        }
        /* A share group follows the start by itself. */
        if (g->type == CNK_GROUP_SHARE ? free_keys(r, g) : move(r, g)) return;
    }
    prune(r);
}

static void on_groups_to_change(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    r->group = 0;
    if (!has_stumbled(r, task->error)) change_next_group(r);
}

static void change_groups(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    r->phase = change_groups;
    r->surveyed_ns = cnk_testkit_now_ns(control_of(r)->kit);
    cnk_testkit_survey(&r->survey, (cnk_text){0}, true, on_groups_to_change);
}

/* ---- the topics ----------------------------------------------------------------------------------------------------- */

/* The others hold the state of the broker, of a view, of a scheduler or of a link. */
static bool is_emptied(const cnk_meta_topic *t) {
    const bool is_linked = t->settings.link == CNK_TOPIC_FOLLOWING || t->settings.link == CNK_TOPIC_FORWARDED;
    const bool is_derived = t->settings.view || t->settings.schedules;
    return t->online && !t->internal && !is_derived && !is_linked && strcmp(t->name, CNK_REGISTRY_TOPIC) != 0 &&
           strcmp(t->name, CNK_LINK_RECEIPTS) != 0;
}

static int list_partitions(reset_call *r) {
    const cnk_meta_image *image = cnk_shard_image(control_of(r)->kit->shard);
    size_t count = 0;
    for (size_t t = 0; t < image->topic_count; t++) count += (size_t)image->by_name[t]->partition_count;

    cnk_arena_reset(&r->arena);
    cnk_copier memory = {&r->arena, 0};
    r->bounds = (cnk_service_bounds){.parts = cnk_copier_array(&memory, count, sizeof *r->bounds.parts)};
    r->ends = cnk_copier_array(&memory, count, sizeof *r->ends);

    for (size_t t = 0; t < image->topic_count; t++) {
        const cnk_meta_topic *topic = image->by_name[t];
        const cnk_text name = cnk_copier_text(&memory, (cnk_text){topic->name, topic->name_len});
        for (int32_t i = 0; !memory.error && is_emptied(topic) && i < topic->partition_count; i++)
            r->bounds.parts[r->bounds.part_count++].route = (cnk_route){.topic = name, .partition = i};
    }
    return memory.error;
}

static void find_bounds(reset_call *r, cnk_service_step *next) {
    cnk_api_call *call = &control_of(r)->call;
    cnk_service_bound *parts = r->bounds.parts;
    const size_t count = r->bounds.part_count;

    for (size_t i = 0; i < count; i++)
        parts[i] = (cnk_service_bound){.route = {.topic = parts[i].route.topic, .partition = parts[i].route.partition}};
    r->bounds = (cnk_service_bounds){
        .context = cnk_api_context(call, TESTKIT_OPERATION_MS), .parts = parts, .part_count = count};
    cnk_service_find_bounds(&call->task, &r->bounds, next);
}

/* A topic that has been deleted meanwhile is as good as empty. */
static int bounds_error(const reset_call *r) {
    for (size_t i = 0; i < r->bounds.part_count; i++) {
        const int error = r->bounds.parts[i].error ? r->bounds.parts[i].error : r->bounds.parts[i].unconfirmed;
        if (error && error != CHRONIK_EUNKNOWNTOPIC) return error;
    }
    return 0;
}

/* Notes the ends, and returns whether one has changed. */
static bool take_ends(reset_call *r) {
    bool has_changed = false;

    for (size_t i = 0; i < r->bounds.part_count; i++) {
        has_changed |= r->ends[i] != r->bounds.parts[i].high_watermark;
        r->ends[i] = r->bounds.parts[i].high_watermark;
    }
    return has_changed;
}

static bool has_records(const reset_call *r, size_t i) {
    return !r->bounds.parts[i].error && r->bounds.parts[i].start < r->ends[i];
}

static void on_starts(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    int error = bounds_error(r);

    for (size_t i = 0; !error && i < r->bounds.part_count; i++)
        if (has_records(r, i)) error = CHRONIK_ELEADERUNAVAILABLE;
    if (!has_stumbled(r, error)) change_groups(task);
}

static void on_trimmed(cnk_service_task *task) { find_bounds(cnk_api_call_of(task), on_starts); }

static void trim(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    cnk_writer *w = question_begin(r);

    r->phase = trim;
    cnk_json_array(w, "offsets");
    for (size_t i = 0; i < r->bounds.part_count; i++) {
        const cnk_route *route = &r->bounds.parts[i].route;
        if (has_records(r, i)) cnk_testkit_offset_put(w, route->topic, route->partition, r->ends[i]);
    }
    cnk_json_array_end(w);
    question_send(r, &cnk_testkit_trim_job, on_trimmed);
}

/* ---- waiting for quiet ---------------------------------------------------------------------------------------------- */

static void look(cnk_service_task *task);

static bool is_lagging(const testkit_group *g) { return cnk_testkit_group_lagging(g, true) != NULL; }

static uint64_t key_of(const testkit_group *g) { return cnk_hash_bytes(g->id.p, g->id.len); }

/* An earlier reset has waited for it in vain, and it has committed nothing since. It may be paused, or never commit. */
static bool is_idle(const cnk_testkit *kit, const testkit_group *g) {
    for (size_t i = 0; i < g->partition_count; i++)
        if (g->partitions[i].committed > g->partitions[i].start) return false;
    return cnk_map_get(&kit->left_behind, key_of(g)) != NULL;
}

static void note_left_behind(reset_call *r) {
    cnk_testkit *kit = control_of(r)->kit;
    cnk_map groups = {0};

    /* Without memory, the next reset only waits again. */
    for (const testkit_group *g = r->survey.groups; g < r->survey.groups + r->survey.count; g++)
        if (is_lagging(g) || is_idle(kit, g)) (void)cnk_map_put(&groups, key_of(g), kit);

    cnk_map_free(&kit->left_behind);
    kit->left_behind = groups;
}

/* A listener may commit only after a whole batch, so its output is progress too. New input is none: it raises the lag. */
static void note_progress(reset_call *r) {
    const testkit_control *c = control_of(r);
    int64_t lag = 0, ends_sum = 0;

    for (size_t i = 0; i < r->bounds.part_count; i++) ends_sum += r->ends[i];
    for (const testkit_group *g = r->survey.groups; g < r->survey.groups + r->survey.count; g++)
        for (size_t i = 0; i < g->partition_count; i++) lag += g->partitions[i].is_read ? g->partitions[i].lag : 0;

    if (lag < r->lag || (lag > 0 && lag == r->lag && ends_sum != r->ends_sum)) {
        const int64_t until_ms = (int64_t)((cnk_testkit_now_ns(c->kit) - c->begun_ns) / TESTKIT_MS_NS) + STALL_MS;
        r->wait_ms = until_ms < WAIT_MAX_MS ? until_ms : WAIT_MAX_MS;
    }
    r->lag = lag;
    r->ends_sum = ends_sum;
}

static void write_warning(reset_call *r, cnk_writer *to) {
    cnk_writer text;
    cnk_writer_growing(&text, 0);

    for (const testkit_group *g = r->survey.groups; g < r->survey.groups + r->survey.count; g++) {
        if (!is_lagging(g)) continue;

        if (text.len == 0) cnk_write_bytes(&text, LAGGING_WARNING, strlen(LAGGING_WARNING));
        cnk_write_bytes(&text, " ", 1);
        cnk_write_bytes(&text, g->id.p, g->id.len);
    }

    if (text.len > 0) cnk_json_text(to, "warning", (cnk_text){(const char *)text.data, text.len});
    if (text.error) to->error = text.error;
    cnk_writer_free(&text);
}

static void write_response(reset_call *r, cnk_writer *to) {
    cnk_json_object(to, NULL);
    if (r->unfired.len > 0) cnk_json_text(to, "error", (cnk_text){(const char *)r->unfired.data, r->unfired.len});
    if (r->is_between_tests) write_warning(r, to);

    cnk_json_array(to, "lagging");
    for (size_t i = 0; i < r->survey.count; i++)
        if (is_lagging(&r->survey.groups[i])) cnk_json_text(to, NULL, r->survey.groups[i].id);
    cnk_json_array_end(to);
    cnk_json_finish(to);
}

/* ---- members without a connection ----------------------------------------------------------------------------------- */

static void on_removed(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (!has_stumbled(r, cnk_testkit_group_job_error(&control_of(r)->relay))) look(task);
}

/* Removes a dead member, or waits for one that may come back. Returns false if all have a connection. */
static bool settle_members(reset_call *r) {
    testkit_control *c = control_of(r);
    bool is_waiting = false;

    for (size_t n = 0; n < r->survey.count; n++) {
        const testkit_group *g = &r->survey.groups[n];
        for (size_t i = 0; i < g->member_count; i++) {
            const int64_t due_ns = cnk_testkit_dead_from_ns(&r->survey, g, &g->members[i]);
            is_waiting |= due_ns != 0;
            if (!due_ns || (uint64_t)due_ns > r->surveyed_ns) continue;

            cnk_writer *w = question_begin(r);
            cnk_json_text(w, "group", g->id);
            cnk_json_int(w, "type", g->type);
            cnk_json_text(w, "leaver", g->members[i].id);
            question_send(r, &cnk_testkit_group_job, on_removed);
            return true;
        }
    }

    if (is_waiting) cnk_service_sleep(&c->call.task, TESTKIT_POLL_MS, look);
    return is_waiting;
}

/* ---- the verdict on quiet ------------------------------------------------------------------------------------------- */

static void abort_transaction(reset_call *r);

static bool has_open_txn(const reset_call *r) { return r->survey.open_txns.len > 0; }

static const char *open_txn_of(const reset_call *r) { return (const char *)r->survey.open_txns.data; }

static void on_ends_again(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    cnk_api_call *call = &control_of(r)->call;
    if (has_stumbled(r, bounds_error(r))) return;

    if (cnk_testkit_control_has_time(control_of(r), TESTKIT_PATIENCE_MS) && settle_members(r)) return;

    const bool has_new_records = take_ends(r);
    bool is_quiet = !has_open_txn(r);
    for (size_t i = 0; i < r->survey.count; i++)
        if (r->survey.groups[i].has_reader && !is_idle(control_of(r)->kit, &r->survey.groups[i]))
            is_quiet &= !has_new_records && !is_lagging(&r->survey.groups[i]);

    if (!has_new_records) note_progress(r); /* otherwise the lag and the ends are of different moments */

    const bool is_writing = r->survey.is_writing && cnk_testkit_control_has_time(control_of(r), TESTKIT_WRITES_MS);
    if (is_writing || (!is_quiet && cnk_testkit_control_has_time(control_of(r), r->wait_ms))) {
        cnk_service_sleep(task, TESTKIT_POLL_MS, look);
        return;
    }
    if (has_open_txn(r) && r->is_between_tests &&
        cnk_testkit_control_has_time(control_of(r), r->wait_ms + TESTKIT_PATIENCE_MS / 2)) {
        abort_transaction(r);
        return;
    }
    if (has_open_txn(r)) {
        cnk_api_refuse(call, 409, "the transaction '%s' is open, so no record was deleted. Commit or abort it first",
                       open_txn_of(r));
        return;
    }

    note_left_behind(r);
    write_response(r, &call->body);
    trim(task);
}

static void on_surveyed(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (!has_stumbled(r, task->error)) find_bounds(r, on_ends_again);
}

static void on_transactions(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    r->surveyed_ns = cnk_testkit_now_ns(control_of(r)->kit);
    if (!has_stumbled(r, task->error)) cnk_testkit_survey(&r->survey, (cnk_text){0}, true, on_surveyed);
}

/* The next look shows whether the transaction has ended. */
static void on_aborted(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    cnk_broker_txn_end(&r->survey.txn);
    if (!has_stumbled(r, 0)) cnk_service_sleep(task, TESTKIT_POLL_MS, look);
}

/* Acts as a new producer with the same id. That fences the old one, which thus cannot commit the rest of its transaction. */
static void abort_transaction(reset_call *r) {
    const cnk_txn_request init = {.head = {.kind = CNK_TXN_INIT, .key = cnk_text_of(open_txn_of(r))},
                                  .producer_id = -1,
                                  .producer_epoch = -1,
                                  .spare_id = -1,
                                  .timeout_ms = TXN_TIMEOUT_MS};
    cnk_testkit_survey_ask_txn(&r->survey, -1, &init, on_aborted);
}

static void on_ends(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (has_stumbled(r, bounds_error(r))) return;

    (void)take_ends(r);
    cnk_testkit_survey_txns(&r->survey, on_transactions);
}

/* ---- scheduled records, which would reach the next test ------------------------------------------------------------- */

static void cancel_next(reset_call *r);

static void ask_scheduler(reset_call *r, cnk_uuid topic_id, cnk_schedule_question kind, int64_t number,
                          cnk_service_step *next) {
    cnk_api_call *call = &control_of(r)->call;
    r->schedule = (cnk_schedule_call){.context = cnk_api_context(call, TESTKIT_OPERATION_MS),
                                      .route = {.topic_id = topic_id},
                                      .kind = (uint8_t)kind,
                                      .limit = 1,
                                      .number = number};
    cnk_schedule_ask(&call->task, &r->schedule, next);
}

static void on_cancelled(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (!has_stumbled(r, task->error == CHRONIK_ENOTFOUND ? 0 : task->error)) cancel_next(r);
}

static void on_scheduled(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (has_stumbled(r, task->error)) return;

    if (r->schedule.entry_count > 0) {
        ask_scheduler(r, r->schedule.route.topic_id, CNK_SCHEDULE_WITHDRAW, r->schedule.entries[0].number,
                      on_cancelled);
        return;
    }
    r->topic++;
    cancel_next(r);
}

static void cancel_next(reset_call *r) {
    const cnk_meta_image *image = cnk_shard_image(control_of(r)->kit->shard);

    for (; r->topic < image->topic_count; r->topic++) {
        const cnk_meta_topic *t = image->by_name[r->topic];
        if (!t->online || !t->settings.schedules || t->settings.link == CNK_TOPIC_FOLLOWING) continue;

        ask_scheduler(r, t->id, CNK_SCHEDULE_LIST, 0, on_scheduled);
        return;
    }
    if (!has_stumbled(r, list_partitions(r))) find_bounds(r, on_ends);
}

/* ---- the beginning -------------------------------------------------------------------------------------------------- */

/* The test may have created a topic through another node. */
static void look(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    const bool is_current = cnk_service_metadata_is_current(task->shard, &control_of(r)->metadata_asked);

    r->topic = 0;
    if (!has_stumbled(r, is_current ? 0 : CHRONIK_ENOTCONTROLLER)) cancel_next(r);
}

/* The question has the settings, if they are to be the first ones. */
static void forget(testkit_job *job) {
    const testkit_faults *faults = &job->kit->faults;
    const bool is_change = faults->chaos || faults->own_count > 0 || cnk_json_member(job->asked, "settings");
    const int rc = cnk_testkit_settings_take(job->kit, job->asked);

    cnk_testkit_faults_clear(job->kit);
    if (is_change) cnk_testkit_state_changed(job->kit);
    cnk_testkit_job_end(job, rc);
}

const testkit_job_kind cnk_testkit_forget_job = {sizeof(testkit_job), forget};

static void restore(cnk_service_task *task);

static void on_restored(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    testkit_control *c = control_of(r);

    if (!c->call.waiter)
        cnk_api_close(&c->call);
    else if (!cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS))
        cnk_api_refuse(&c->call, 409, "an earlier test has changed %s, and the reset could not restore it (%s)",
                       r->restore.why, task->text && task->text[0] ? task->text : chronik_strerror(task->error));
    else
        cnk_service_sleep(task, task->error ? TESTKIT_POLL_MS : 0, restore);
}

static void restore(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    testkit_control *c = control_of(r);
    if (has_stumbled(r, 0)) return;

    const int rc = r->is_between_tests ? cnk_testkit_settings_restore(c, &r->restore, on_restored) : CNK_DONE;
    if (rc == CNK_DONE) {
        r->phase = look;
        look(task);
    } else if (rc == CHRONIK_EUNSUPPORTED) {
        cnk_api_refuse(
            &c->call, 409,
            "an earlier test has changed %s, which a reset cannot restore. Give that test a broker of its own",
            r->restore.why);
    } else if (rc < 0) {
        cnk_api_refuse_for_memory(&c->call);
    }
}

static void on_forgotten(cnk_service_task *task) {
    if (!cnk_testkit_control_has_failed(cnk_api_call_of(task))) restore(task);
}

/* The test may have changed a setting through another node. */
static void forget_all(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    const cnk_testkit *kit = control_of(r)->kit;
    const bool is_current =
        !r->is_between_tests || cnk_service_metadata_is_current(task->shard, &control_of(r)->metadata_asked);
    if (has_stumbled(r, is_current ? 0 : CHRONIK_ENOTCONTROLLER)) return;

    cnk_writer *w = question_begin(r);
    if (r->is_between_tests && kit->first_settings.len == 0) cnk_testkit_settings_write_current(kit, w);
    question_send(r, &cnk_testkit_forget_job, on_forgotten);
}

/* Removing a rule that never fired would hide it from verify. Between tests, the fixture has verified already. */
static void on_rules(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    testkit_control *c = control_of(r);
    testkit_list list;
    if (!cnk_testkit_list_merge(c, &list)) return;

    if (!r->is_between_tests) cnk_testkit_list_write_unfired(c, &list, &r->unfired);
    if (r->unfired.error)
        cnk_api_refuse_for_memory(&c->call);
    else
        forget_all(task);
}

/* A node that is down may be one without the controls. So only a majority proves that the cluster is a test's. */
static void begin(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    testkit_control *c = control_of(r);
    size_t present = 0;

    for (size_t i = 0; i < c->relay.count; i++) present += c->relay.replies[i].error == 0;
    if (2 * present <= c->relay.count) {
        cnk_api_refuse(&c->call, 503, "a reset needs a majority of the nodes, but %zu of %zu are up. Start the others",
                       present, c->relay.count);
        return;
    }

    (void)cnk_service_metadata_is_current(task->shard,
                                          &control_of(r)->metadata_asked); /* its question travels meanwhile */
    cnk_testkit_list_ask(c, on_rules);
}

static int run(cnk_api_call *call, cnk_http_request *request) {
    reset_call *r = (reset_call *)call;
    const cnk_json_value *between_tests = cnk_json_member(call->asked, "between_tests");

    r->is_between_tests = between_tests && between_tests->type == CNK_JSON_TRUE;
    r->wait_ms = STALL_MS;
    cnk_http_poll(call->waiter, WAIT_MAX_MS + 2 * TESTKIT_PATIENCE_MS);

    r->phase = forget_all;
    cnk_writer_growing(&r->unfired, 0);
    cnk_arena_init(&r->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    cnk_writer_growing(&r->question, 0);
    return cnk_testkit_control_begin(call, request, begin);
}

static void release(cnk_api_call *call) {
    reset_call *r = (reset_call *)call;

    cnk_arena_free(&r->arena);
    cnk_writer_free(&r->unfired);
    cnk_testkit_restore_free(&r->restore);
    cnk_writer_free(&r->question);
    cnk_testkit_survey_free(call);
}

const cnk_api_handler cnk_testkit_reset_handler = {
    .size = sizeof(reset_call), .run = run, .cancel = cnk_testkit_control_cancel, .free = release};
