/* POST /_queues/G/take (N18).
 *
 *     take ─► print ─► check the login ─► settle the offsets that the client does not get ─► answer
 *       ▲                                     │        ▲                                       │ a large one is watched
 *       └──────────── no job is left ─────────┘        └────────── the client has gone ────────┘ until it is sent
 *
 * Between the take and the answer the node holds the locks, and every way out of there passes `settle`. */
#include "broker/core/broker.h"
#include "broker/service/metadata.h"
#include "http/gateway/handlers.h"
#include "http/gateway/jobs_print.h"
#include "http/gateway/readmit.h"
#include "node/client/take.h"
#include "platform/base/json_writer.h"
#include "replication/meta/group_settings.h"

enum {
    WAIT_MAX_MS = 300000,
    METADATA_PAUSE_MS = 20,
    FETCH_BYTES = 1 << 20,
    ANSWER_BYTES_MAX = 128 << 20,
    WORK_MS = CNK_CLIENT_TAKE_PATIENCE_MS + 2 * CNK_SHARE_COMMIT_MS /* beyond the wait */
};

typedef struct take_call {
    cnk_api_call call;
    cnk_gateway_owner owner;
    cnk_client_take take;
    cnk_gateway_jobs jobs;
    cnk_share_op settling;
    cnk_share_part settled;
    int error; /* that has stopped the printing */
    const char *why;
    uint64_t metadata_asked, metadata_until_ns;
    cnk_gateway_readmission readmission;
    int refusal; /* the status, if the login has ended during the wait */
    char refusal_why[CNK_RUNTIME_WHY_BYTES];
    bool had_other_letters; /* when the take began */
} take_call;

static void taken(cnk_service_task *task);
static void settle(take_call *t);

static void take(take_call *t) {
    cnk_api_call *call = &t->call;
    cnk_runtime_shard *shard = call->rt->shards;
    while (shard->broker != call->task.shard) shard++;
    call->rt->io->entropy(call->rt->io->entropy_self, &t->jobs.receipt.take, sizeof t->jobs.receipt.take);
    t->take.holder = cnk_gateway_holder(&t->owner, t->jobs.receipt.take);
    cnk_client_take_jobs(&call->task, shard, &t->take, taken);
}

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static void sent(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    if (!t->call.waiter) {
        settle(t);
        return;
    }
    cnk_http_stream_end(t->call.waiter, true);
    cnk_api_close(&t->call);
}

static void on_drained(void *task) { cnk_service_task_cancel(task); }

/* Returns whether the group has named a dead-letter topic, or has letters in the default one. */
static bool has_letter_topic(const take_call *t, const cnk_group_settings *s) {
    return s->dead_letter_topic_set ? s->dead_letter_topic[0] != 0
                                    : cnk_api_topic(&t->call, s->dead_letter_topic) != NULL;
}

static cnk_group_settings settings_of(const take_call *t) {
    return cnk_meta_group_settings(cnk_shard_image(t->call.task.shard), t->owner.group);
}

/* A shared worker stores its options once, so a later change of the group wins over its takes. */
static void warn_of_letters(take_call *t) {
    const cnk_group_settings s = settings_of(t);
    if (strcmp(s.dead_letter_topic, t->take.letters) != 0)
        cnk_json_string(&t->call.body, "warning",
                        "dead.letters is not in force, since another client has changed the group's dead-letter topic");
    else if (t->had_other_letters)
        cnk_json_string(&t->call.body, "warning",
                        "dead.letters has replaced the dead-letter topic of all workers of the group. Earlier dead "
                        "letters stay in the former topic, where no retry finds them");
}

/* A client cannot use a part of an answer. So a large answer is a stream, which tells if the client goes meanwhile. */
static void answer(take_call *t) {
    cnk_api_call *call = &t->call;
    cnk_json_array_end(&call->body);
    if (t->jobs.printed > 0) cnk_json_int(&call->body, "lock_ms", t->take.op.lock_ms);
    if (t->take.letters) warn_of_letters(t);
    cnk_json_finish(&call->body);
    if (call->body.error) {
        settle(t);
        return;
    }
    (void)cnk_api_charge(call, CNK_QUOTA_FETCH, call->body.len);
    if (call->body.len < CNK_HTTP_STREAM_FULL || cnk_http_local_of(call->waiter)) {
        cnk_api_answer(call, 200);
        return;
    }
    cnk_http_stream_begin(call->waiter, 200, "application/json", NULL, on_drained, &call->task);
    const bool has_room = cnk_http_stream_write(call->waiter, call->body.data, call->body.len);
    cnk_writer_free(&call->body);
    cnk_service_sleep(&call->task, has_room ? 0 : -1, sent);
}

/* ---- settling --------------------------------------------------------------------------------------------------- */

static void settled(cnk_service_task *task) { settle(cnk_api_call_of(task)); }

/* After a failure the leader has changed, and its locks have ended with it; or else they expire. */
static void on_settled(cnk_share_op *op) {
    cnk_broker_share_end(op);
    cnk_service_task_end(op->arg, 0, NULL);
}

/* It uses no rights of the user, who may have lost them meanwhile, and it is never cancelled. */
static void acknowledge(take_call *t, size_t count) {
    static const cnk_context broker = {.anywhere = CNK_ANYWHERE_BROKER};
    const cnk_gateway_receipt *of = &t->jobs.receipt;
    t->settled = (cnk_share_part){
        .route = {.topic_id = of->topic_id, .partition = of->partition}, .acks = t->jobs.acks, .ack_count = count};
    t->settling = (cnk_share_op){.context = &broker,
                                 .group = t->owner.group,
                                 .holder = t->take.holder,
                                 .parts = &t->settled,
                                 .part_count = 1,
                                 .done = on_settled,
                                 .arg = &t->call.task};
    cnk_service_task_begin(&t->call.task, NULL, settled);
    if (cnk_broker_share(t->call.task.shard, &t->settling) != CNK_PENDING) on_settled(&t->settling);
}

static void settle(take_call *t) {
    const size_t count = cnk_gateway_jobs_settle(&t->jobs, !t->call.waiter || t->call.body.error || t->refusal);
    if (count > 0)
        acknowledge(t, count);
    else if (!t->call.waiter)
        cnk_api_close(&t->call);
    else if (t->refusal)
        cnk_api_refuse(&t->call, t->refusal, "%s", t->refusal_why);
    else if (t->call.body.error)
        cnk_api_answer(&t->call, 503);
    else if (t->jobs.printed > 0)
        answer(t);
    else if (t->error)
        cnk_api_refuse(&t->call, 503, "%s; the jobs stay in the queue", t->why);
    else
        take(t);
}

/* ---- printing --------------------------------------------------------------------------------------------------- */

static void readmitted(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    if (t->call.waiter) t->refusal = cnk_gateway_readmit_status(&t->readmission, t->refusal_why);
    settle(t);
}

static void end_printing(take_call *t, int error) {
    const char *why = error == CHRONIK_ELEADERUNAVAILABLE ? cnk_gateway_printer_why(&t->jobs.printer) : NULL;
    t->error = error;
    t->why = why ? cnk_copier_text(&(cnk_copier){&t->call.arena, 0}, (cnk_text){why, strlen(why) + 1}).p : NULL;
    if (!t->why) t->why = chronik_strerror(error);
    cnk_gateway_jobs_end_reading(&t->jobs);
    cnk_client_take_end(&t->take);
    if (t->call.waiter && t->jobs.printed > 0)
        cnk_gateway_readmit(&t->readmission, readmitted);
    else
        settle(t);
}

static int print_jobs(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    return cnk_gateway_jobs_print(&t->jobs, &t->call.body);
}

static void printed(cnk_service_task *task);

static void print(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    if (t->call.waiter)
        cnk_service_compute(task, t->call.rt->io, print_jobs, printed);
    else
        end_printing(t, 0);
}

static void printed(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    if (task->error == CHRONIK_EAGAIN)
        cnk_gateway_printer_wait(task, &t->jobs.printer, print);
    else
        end_printing(t, task->error);
}

/* ---- taking ----------------------------------------------------------------------------------------------------- */

static void print_taken(take_call *t) {
    cnk_api_call *call = &t->call;
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(call->task.shard), &t->take.part.route.topic_id);
    const bool raw = cnk_http_arg_number(&call->arguments, "raw", 0);
    cnk_gateway_jobs_set(&t->jobs, &t->take.part);
    const int rc = topic ? cnk_gateway_printer_begin(&t->jobs.printer, call->rt, &call->caller, topic, raw) : 0;
    if (topic && rc == 0)
        print(&call->task);
    else
        end_printing(t, rc);
}

static void take_again(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    if (t->call.waiter)
        take(t);
    else
        cnk_api_close(&t->call);
}

/* Another node may just have made the topic. So it counts as missing only if this node's metadata is current. */
static void lack_topic(take_call *t) {
    cnk_service_task *task = &t->call.task;
    const chronik_loop *loop = cnk_shard_loop(task->shard);
    if (!cnk_uuid_is_zero(&t->take.topic_id))
        cnk_api_refuse(&t->call, 410, "%s", task->text);
    else if (cnk_service_metadata_is_current(task->shard, &t->metadata_asked))
        cnk_api_refuse(&t->call, 404, "%s", task->text);
    else if (loop->ops->now_ns(loop->self) < t->metadata_until_ns)
        cnk_service_sleep(task, METADATA_PAUSE_MS, take_again);
    else
        cnk_api_refuse(&t->call, 503, "this node does not know the topic, and cannot reach the leader of the metadata");
}

static void taken(cnk_service_task *task) {
    take_call *t = cnk_api_call_of(task);
    const int error = task->error;
    if (t->take.part.acquired_count > 0)
        print_taken(t);
    else if (!t->call.waiter)
        cnk_api_close(&t->call);
    else if (error == 0)
        answer(t);
    else if (error == CHRONIK_EUNKNOWNTOPIC)
        lack_topic(t);
    else if (error == CHRONIK_EBUSY)
        cnk_api_refuse(&t->call, 429, "%s", task->text);
    else /* the group is not found if it is no share group */
        cnk_api_refuse(&t->call, error == CHRONIK_EGROUPNOTFOUND ? 409 : cnk_api_status_of(error), "%s", task->text);
}

static bool is_topic_name(cnk_text name) { return cnk_topic_name_check(name.p, name.len, NULL) == 0; }

/* Returns NULL if the parameters are right. */
static const char *fault_of(const cnk_api_call *call, cnk_text topic, cnk_text letters, cnk_text from) {
    if (call->content.len > 0) return "a take has no body; put its parameters into the address, as in ?topic=NAME";
    if (!topic.p) return "name the topic that has the jobs, as in ?topic=NAME";
    if (!is_topic_name(topic) || (letters.p && !is_topic_name(letters)))
        return "a topic's name has 1 to 249 letters, digits, dots, hyphens and underscores";
    if (from.p && !cnk_text_is(from, "start") && !cnk_text_is(from, "end"))
        return "the parameter 'from' must be start or end";
    return NULL;
}

static void begin(cnk_api_call *call, const cnk_http_request *request) {
    take_call *t = cnk_api_call_of(&call->task);
    const cnk_http_arguments *asked = &call->arguments;
    const cnk_text topic = cnk_http_arg_text(asked, "topic"), letters = cnk_http_arg_text(asked, "dead.letters");
    const cnk_text from = cnk_http_arg_text(asked, "from");
    const int64_t wait_ms = cnk_http_arg_number(asked, "wait", 0), limit = cnk_http_arg_number(asked, "limit", 1);
    const chronik_loop *loop = cnk_shard_loop(call->task.shard);
    const char *fault = fault_of(call, topic, letters, from);
    t->readmission = (cnk_gateway_readmission){.call = call, .request = request};
    if (fault) {
        cnk_api_refuse(call, 400, "%s", fault);
        return;
    }
    cnk_api_sign(call); /* a take may create topics, and change the group's options */
    t->owner = (cnk_gateway_owner){cnk_text_of(call->name), cnk_text_of(call->author)};
    t->jobs.owner = &t->owner;
    t->metadata_until_ns = loop->ops->now_ns(loop->self) + CNK_CLIENT_TAKE_PATIENCE_MS * UINT64_C(1000000);
    t->take = (cnk_client_take){.caller = &call->caller,
                                .group = call->name,
                                .topic = topic.p,
                                .letters = letters.p,
                                .from_start = !from.p || cnk_text_is(from, "start"),
                                .records_max = (int32_t)limit,
                                .bytes_max = FETCH_BYTES,
                                .until_ns = loop->ops->now_ns(loop->self) + (uint64_t)wait_ms * 1000000};
    const cnk_group_settings before = settings_of(t);
    t->had_other_letters = letters.p && has_letter_topic(t, &before) && !cnk_text_is(letters, before.dead_letter_topic);
    cnk_writer_growing(&call->body, ANSWER_BYTES_MAX);
    cnk_json_object(&call->body, NULL);
    cnk_json_array(&call->body, "jobs");
    if (call->body.error || cnk_gateway_jobs_init(&t->jobs, (size_t)limit) != 0) {
        cnk_api_refuse(call, 503, "the node is out of memory; try again");
        return;
    }
    cnk_http_poll(call->waiter, wait_ms + WORK_MS + 3 * (int64_t)cnk_shard_slowness_ms(call->task.shard));
    take(t);
}

static void cancel(cnk_api_call *call) { cnk_service_task_cancel(&call->task); }

static void free_call(cnk_api_call *call) {
    take_call *t = cnk_api_call_of(&call->task);
    cnk_gateway_jobs_free(&t->jobs);
}

const cnk_http_param cnk_gateway_take_parameters[] = {
    {"topic", CNK_HTTP_TEXT, .description = "The topic that has the jobs. It is required."},
    {"limit", CNK_HTTP_NUMBER, 1, CNK_GATEWAY_JOBS_MAX,
     .description = "The most jobs; 1 by default. Their locks begin together."},
    {"wait", CNK_HTTP_DURATION, 0, WAIT_MAX_MS, .description = "How long to wait for a job; 0 by default."},
    {"from", CNK_HTTP_TEXT, .description = "Where a new group begins: start, which is the default, or end."},
    {"dead.letters", CNK_HTTP_TEXT, .description = "The topic that keeps the jobs which the group gives up."},
    {"raw", CNK_HTTP_FLAG, .words = CNK_HTTP_EMPTY_WORD,
     .description = "Do not decode keys and values by their schemas."},
    {0}};

const cnk_api_handler cnk_gateway_take_handler = {
    .size = sizeof(take_call), .begin = begin, .cancel = cancel, .free = free_call};
