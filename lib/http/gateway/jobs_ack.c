/* POST /_queues/G/ack (N18).
 *
 * The receipts of one take go to its leader in one operation, and all operations run side by side, so they share syncs.
 * A leader applies all acknowledgements of an operation or none. So if it misses a lock, a second round sends those
 * receipts one by one, and a lost lock fails only its own job. */
#include <stdlib.h>

#include "broker/core/broker.h"
#include "http/gateway/handlers.h"
#include "http/gateway/jobs_print.h"
#include "platform/base/json_writer.h"
#include "replication/meta/group_settings.h"

enum { ROUNDS_MS = 3 * CNK_SHARE_COMMIT_MS, SHOWN_MAX = 60 };

typedef struct item {
    cnk_gateway_receipt receipt;
    cnk_text text;
    int error;
    bool due; /* in the next round */
} item;

typedef struct sending {
    cnk_share_op op;
    cnk_share_part part;
    item *items; /* one for each of the part's acknowledgements */
} sending;

typedef struct ack_call {
    cnk_api_call call;
    cnk_gateway_owner owner;
    cnk_share_ack outcome;
    item *items; /* sorted, and each receipt once */
    cnk_share_ack *acks;
    size_t count;
    size_t open; /* operations under way, and the loop that starts them */
} ack_call;

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static int status_of(int error) {
    switch (error) {
    case 0: return 200;
    case CHRONIK_EGROUPAUTH:
    case CHRONIK_ETOPICAUTH: return 403;
    case CHRONIK_ERECORDSTATE:
    case CHRONIK_EINVALIDREQUEST: /* the log has no such offset */
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EUNKNOWNTOPICID: return 409;
    default: return 504;
    }
}

static void put_why(cnk_writer *to, int error) {
    const int status = status_of(error);
    if (status == 403)
        cnk_json_string(to, "error",
                        "an acknowledgement needs the permission READ on the group and on the job's topic");
    else if (status == 409)
        cnk_json_string(to, "error",
                        "the job's lock is lost: it has expired, its leader has changed, or the job has been answered "
                        "already. An unfinished job comes again. Renew the locks of long jobs, or take fewer at once");
    else
        cnk_json_stringf(to, "error", "the acknowledgement may or may not have taken effect (%s); send it again",
                         chronik_strerror(error));
}

static void answer(ack_call *a) {
    cnk_writer *to = &a->call.body;
    int worst = 0;
    size_t done = 0;
    for (const item *i = a->items; i < a->items + a->count; i++) {
        done += i->error == 0;
        if (status_of(i->error) > status_of(worst)) worst = i->error;
    }
    cnk_json_object(to, NULL);
    cnk_json_uint(to, "acknowledged", done);
    if (worst) {
        put_why(to, worst);
        cnk_json_array(to, "failed");
        for (const item *i = a->items; i < a->items + a->count; i++) {
            if (i->error == 0) continue;
            cnk_json_object(to, NULL);
            cnk_json_text(to, "receipt", i->text);
            cnk_json_int(to, "status", status_of(i->error));
            cnk_json_object_end(to);
        }
        cnk_json_array_end(to);
    }
    cnk_json_finish(to);
    cnk_api_answer(&a->call, status_of(worst));
}

/* ---- rounds ----------------------------------------------------------------------------------------------------- */

static int compare_takes(const cnk_gateway_receipt *a, const cnk_gateway_receipt *b) {
    if (a->take != b->take) return a->take < b->take ? -1 : 1;
    if (a->partition != b->partition) return a->partition < b->partition ? -1 : 1;
    return memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
}

static int compare_items(const void *x, const void *y) {
    const cnk_gateway_receipt *a = &((const item *)x)->receipt, *b = &((const item *)y)->receipt;
    const int order = compare_takes(a, b);
    return order ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

static void leave_round(ack_call *a) {
    if (--a->open == 0) cnk_service_task_end(&a->call.task, 0, NULL);
}

static void on_sent(cnk_share_op *op) {
    const sending *s = CNK_CONTAINER(op, sending, op);
    const int error = s->part.ack_error;
    for (size_t i = 0; i < s->part.ack_count; i++) {
        s->items[i].error = error;
        s->items[i].due = error == CHRONIK_ERECORDSTATE && s->part.ack_count > 1;
    }
    cnk_broker_share_end(op);
    leave_round(op->arg);
}

/* The items are of one take. */
static void send_items(ack_call *a, size_t first, size_t count) {
    const cnk_gateway_receipt *of = &a->items[first].receipt;
    sending *s = cnk_api_array(&a->call, 1, sizeof *s);
    for (size_t i = first; i < first + count; i++) {
        a->acks[i] = a->outcome;
        a->acks[i].first = a->acks[i].last = a->items[i].receipt.offset;
        a->items[i].error = CHRONIK_ENOMEM;
        a->items[i].due = false;
    }
    if (!s) return;
    s->items = &a->items[first];
    s->part = (cnk_share_part){
        .route = {.topic_id = of->topic_id, .partition = of->partition}, .acks = &a->acks[first], .ack_count = count};
    s->op = (cnk_share_op){.context = &a->call.caller.context,
                           .group = a->owner.group,
                           .holder = cnk_gateway_holder(&a->owner, of->take),
                           .parts = &s->part,
                           .part_count = 1,
                           .done = on_sent,
                           .arg = a};
    a->open++;
    const int rc = cnk_broker_share(a->call.task.shard, &s->op);
    if (rc < 0) s->part.ack_error = rc;
    if (rc != CNK_PENDING) on_sent(&s->op);
}

static void sent_singly(cnk_service_task *task) { answer(cnk_api_call_of(task)); }

static void sent_by_take(cnk_service_task *task) {
    ack_call *a = cnk_api_call_of(task);
    cnk_service_task_begin(task, NULL, sent_singly);
    a->open = 1;
    for (size_t i = 0; i < a->count; i++)
        if (a->items[i].due) send_items(a, i, 1);
    leave_round(a);
}

static void send_by_take(ack_call *a) {
    cnk_service_task_begin(&a->call.task, NULL, sent_by_take);
    a->open = 1;
    for (size_t first = 0, end = 0; first < a->count; first = end) {
        while (end < a->count && compare_takes(&a->items[first].receipt, &a->items[end].receipt) == 0) end++;
        send_items(a, first, end - first);
    }
    leave_round(a);
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

/* Returns NULL if the parameters are right. */
static const char *read_outcome(ack_call *a) {
    static const char *const names[] = {[CNK_ACK_ACCEPT] = "accept",
                                        [CNK_ACK_RELEASE] = "release",
                                        [CNK_ACK_REJECT] = "reject",
                                        [CNK_ACK_RENEW] = "renew"};
    const cnk_text name = cnk_http_arg_text(&a->call.arguments, "outcome");
    const int64_t delay_ms = cnk_http_arg_number(&a->call.arguments, "delay", -1);
    const cnk_text reason = cnk_http_arg_text(&a->call.arguments, "reason");
    uint8_t type = CNK_ACK_ACCEPT;
    while (name.p && type <= CNK_ACK_RENEW && !cnk_text_is(name, names[type])) type++;
    if (type > CNK_ACK_RENEW) return "the parameter 'outcome' must be accept, release, reject or renew";
    if (delay_ms >= 0 && type != CNK_ACK_RELEASE) return "the parameter 'delay' needs outcome=release";
    if (reason.len > 0 && type != CNK_ACK_RELEASE && type != CNK_ACK_REJECT)
        return "the parameter 'reason' needs outcome=release or outcome=reject";
    if (type == CNK_ACK_RENEW && !cnk_meta_group_settings(cnk_shard_image(a->call.task.shard), a->owner.group).renew)
        return "the group forbids renewals; set its option share.renew.acknowledge.enable=true";
    a->outcome = (cnk_share_ack){
        .type = type, .own_delay = delay_ms >= 0, .delay_ms = (int32_t)delay_ms, .strict = true, .reason = reason};
    return NULL;
}

static void refuse_receipt(ack_call *a, cnk_text text, int error) {
    const int shown = text.len < SHOWN_MAX ? (int)text.len : SHOWN_MAX;
    if (error == CHRONIK_EGROUPAUTH)
        cnk_api_refuse(&a->call, 403,
                       "the receipt '%.*s' is another user's or another group's, or it was changed; nothing was "
                       "acknowledged",
                       shown, text.p);
    else
        cnk_api_refuse(&a->call, 400,
                       "'%.*s' is no receipt; nothing was acknowledged. The body has only receipts, one a line or "
                       "as a JSON array. The outcome belongs into the address, as in ?outcome=release",
                       shown, text.p);
}

/* Returns true, or has ended the call with a refusal. */
static bool read_receipts(ack_call *a) {
    size_t count = 0;
    cnk_text list = a->call.content, word;
    while (cnk_gateway_receipts_next(&list, &word)) count++;
    if (count == 0 || count > CNK_GATEWAY_JOBS_MAX) {
        cnk_api_refuse(&a->call, 400, "the body must have 1 to %d receipts, one a line or as a JSON array",
                       CNK_GATEWAY_JOBS_MAX);
        return false;
    }
    a->items = cnk_api_array(&a->call, count, sizeof *a->items);
    a->acks = cnk_api_array(&a->call, count, sizeof *a->acks);
    if (!a->items || !a->acks) {
        cnk_api_refuse(&a->call, 503, "the node is out of memory; try again");
        return false;
    }
    list = a->call.content;
    for (item *i = a->items; i < a->items + count && cnk_gateway_receipts_next(&list, &i->text); i++) {
        const int rc = cnk_gateway_receipt_parse(i->text, &a->owner, &i->receipt);
        if (rc == 0) continue;
        refuse_receipt(a, i->text, rc);
        return false;
    }
    qsort(a->items, count, sizeof *a->items, compare_items);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || compare_items(&a->items[a->count - 1], &a->items[i]) != 0) a->items[a->count++] = a->items[i];
    return true;
}

/* No quota refuses an acknowledgement, since the job would pay for it (J8). */
static void begin(cnk_api_call *call, const cnk_http_request *request) {
    ack_call *a = cnk_api_call_of(&call->task);
    (void)request;
    a->owner = (cnk_gateway_owner){cnk_text_of(call->name), cnk_text_of(call->author)};
    const char *fault = read_outcome(a);
    if (fault) {
        cnk_api_refuse(call, 400, "%s", fault);
        return;
    }
    if (!read_receipts(a)) return;
    cnk_http_wait(call->waiter, ROUNDS_MS + 3 * (int64_t)cnk_shard_slowness_ms(call->task.shard));
    send_by_take(a);
}

const cnk_http_param cnk_gateway_ack_parameters[] = {
    {"outcome", CNK_HTTP_TEXT, .description = "accept, which is the default; release, reject or renew."},
    {"delay", CNK_HTTP_DURATION, 0, CNK_SHARE_DELAY_MAX_MS,
     .description = "With release, the wait before the next attempt."},
    {"reason", CNK_HTTP_TEXT, .description = "With release or reject, the error that a dead letter gets."},
    {0}};

const cnk_api_handler cnk_gateway_ack_handler = {.size = sizeof(ack_call), .begin = begin};
