/* POST /_test/reset: empties the topics under running clients. Clients cache ids, epochs and sequences, so nothing is deleted and
 * created again. The thread of the only shard.
 *
 *     forget the faults ─► cancel ─► ends ─► transactions ─► groups ─► ends ─► trim to these ends ─► move or delete each group
 *                            ▲                                           │
 *                            └────────── not quiet, for a second ◄───────┘
 *
 * The ends are read twice, since a consumer may write to a topic whose group was surveyed before its own.
 * Each phase can be repeated, and is after an error such as a change of leader. */
#include "broker/schedule/op_schedule.h"
#include "broker/service/metadata.h"
#include "platform/base/json_writer.h"
#include "schemas/registry/image.h"
#include "links/link/receipt.h"
#include "testkit/controls/changes.h"
#include "testkit/controls/survey.h"

enum { QUIET_MS = 1000, ARENA_CHUNK_BYTES = 16 << 10 };

typedef struct reset_call {
    testkit_survey survey;
    cnk_service_step *phase; /* where it goes on after an error */
    uint64_t metadata_asked;
    size_t topic; /* in the order of names: the next one whose scheduled records are cancelled */
    cnk_schedule_call schedule;
    cnk_arena arena;           /* of `bounds` and `ends` */
    cnk_service_bounds bounds; /* of all partitions to empty */
    int64_t *ends;             /* for each of these */
    cnk_txn_call txn;
    cnk_writer open_txn; /* the id of an open transaction */
    cnk_group_call deletion;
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
    else if (cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS))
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

/* A group moves to the new start, so it still gets a record that was written during the reset. Returns false if it is there. */
static bool move(reset_call *r, const testkit_group *g) {
    cnk_writer *w = question_begin(r);
    bool any = false;

    cnk_json_text(w, "group", g->id);
    cnk_json_array(w, "offsets");
    for (size_t i = 0; i < g->partition_count; i++) {
        const testkit_partition *p = &g->partitions[i];
        if (p->start == 0 || p->committed >= p->start || (!p->is_read && p->committed < 0)) continue;

        cnk_testkit_offset_put(w, p->topic, p->number, p->start);
        any = true;
    }
    cnk_json_array_end(w);

    if (any) question_send(r, &cnk_testkit_group_job, on_moved);
    return any;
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
        if (move(r, g)) return;
    }
    cnk_api_answer(call, 200);
}

static void on_groups_to_change(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    r->group = 0;
    if (!has_stumbled(r, task->error)) change_next_group(r);
}

static void change_groups(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);

    r->phase = change_groups;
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

static bool is_lagging(const testkit_group *g) { return g->member_count > 0 && cnk_testkit_group_lagging(g); }

static void on_ends_again(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    cnk_api_call *call = &control_of(r)->call;
    if (has_stumbled(r, bounds_error(r))) return;

    const bool has_new_records = take_ends(r);
    bool is_quiet = r->open_txn.len == 0;
    for (size_t i = 0; i < r->survey.count; i++)
        if (r->survey.groups[i].member_count > 0) is_quiet &= !has_new_records && !is_lagging(&r->survey.groups[i]);

    if (!is_quiet && cnk_testkit_control_has_time(control_of(r), QUIET_MS)) {
        cnk_service_sleep(task, TESTKIT_POLL_MS, look);
        return;
    }
    if (r->open_txn.len > 0) {
        cnk_api_refuse(call, 409, "the transaction '%.*s' is open, so no record was deleted. Commit or abort it first",
                       (int)r->open_txn.len, (const char *)r->open_txn.data);
        return;
    }

    cnk_json_object(&call->body, NULL);
    cnk_json_array(&call->body, "lagging");
    for (size_t i = 0; i < r->survey.count; i++)
        if (is_lagging(&r->survey.groups[i])) cnk_json_text(&call->body, NULL, r->survey.groups[i].id);
    cnk_json_array_end(&call->body);
    cnk_json_finish(&call->body);
    trim(task);
}

static void on_surveyed(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (!has_stumbled(r, task->error)) find_bounds(r, on_ends_again);
}

static void list_transactions(reset_call *r, int32_t partition);

static void on_transactions(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    const cnk_txn_request *call = &r->txn.call;

    for (size_t i = 0; !task->error && r->open_txn.len == 0 && i < call->ret_listed_count; i++) {
        const cnk_txn_listed *txn = &call->ret_listed[i];
        if (txn->state >= CNK_TXN_ONGOING && txn->state <= CNK_TXN_PREPARE_ABORT)
            cnk_write_bytes(&r->open_txn, txn->id.p, txn->id.len);
    }
    cnk_broker_txn_end(&r->txn);

    if (!has_stumbled(r, task->error ? task->error : r->open_txn.error)) list_transactions(r, r->txn.partition + 1);
}

static void on_txn_call(cnk_txn_call *op) { cnk_service_task_end(op->arg, op->call.head.error, NULL); }

static void cancel_txn_call(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    cnk_broker_txn_cancel(&r->txn);
}

static void list_transactions(reset_call *r, int32_t partition) {
    cnk_api_call *call = &control_of(r)->call;
    if (partition >= cnk_broker_txn_partitions(call->task.shard)) {
        cnk_testkit_survey(&r->survey, (cnk_text){0}, true, on_surveyed);
        return;
    }

    r->txn = (cnk_txn_call){.context = cnk_api_context(call, TESTKIT_OPERATION_MS),
                            .partition = partition,
                            .done = on_txn_call,
                            .arg = &call->task,
                            .call.head = {.kind = CNK_TXN_LIST, .key = {"", 0}}};
    cnk_service_task_limit(&call->task, TESTKIT_OPERATION_MS);
    cnk_service_task_begin(&call->task, cancel_txn_call, on_transactions);

    const int rc = cnk_broker_txn(call->task.shard, &r->txn);
    if (rc != CNK_PENDING) cnk_service_task_end(&call->task, rc < 0 ? rc : r->txn.call.head.error, NULL);
}

static void on_ends(cnk_service_task *task) {
    reset_call *r = cnk_api_call_of(task);
    if (has_stumbled(r, bounds_error(r))) return;

    (void)take_ends(r);
    r->open_txn.len = 0;
    list_transactions(r, 0);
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
    const bool is_current = cnk_service_metadata_is_current(task->shard, &r->metadata_asked);

    r->topic = 0;
    if (!has_stumbled(r, is_current ? 0 : CHRONIK_ENOTCONTROLLER)) cancel_next(r);
}

static void forget(testkit_job *job) {
    cnk_testkit_reset_node(job->kit);
    cnk_testkit_job_end(job, 0);
}

const testkit_job_kind cnk_testkit_forget_job = {sizeof(testkit_job), forget};

static void on_forgotten(cnk_service_task *task) {
    if (!cnk_testkit_control_has_failed(cnk_api_call_of(task))) look(task);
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

    (void)cnk_service_metadata_is_current(task->shard, &r->metadata_asked); /* its question travels meanwhile */
    cnk_testkit_control_relay(c, &cnk_testkit_forget_job, cnk_text_of("{}"), on_forgotten);
}

static int run(cnk_api_call *call, cnk_http_request *request) {
    reset_call *r = (reset_call *)call;

    r->phase = look;
    cnk_arena_init(&r->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    cnk_writer_growing(&r->open_txn, 0);
    cnk_writer_growing(&r->question, 0);
    return cnk_testkit_control_begin(call, request, begin);
}

static void release(cnk_api_call *call) {
    reset_call *r = (reset_call *)call;

    cnk_arena_free(&r->arena);
    cnk_writer_free(&r->open_txn);
    cnk_writer_free(&r->question);
    cnk_testkit_survey_free(call);
}

const cnk_api_handler cnk_testkit_reset_handler = {
    .size = sizeof(reset_call), .run = run, .cancel = cnk_testkit_control_cancel, .free = release};
