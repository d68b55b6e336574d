/* The routes below /admin/topics/{topic}/schedule: they list a scheduling topic's next records, cancel one, and trim the topic.
 *
 * The scheduler keeps no keys, so a list reads them from the log, with the caller's rights.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include "broker/schedule/op_schedule.h"
#include "broker/schedule/opened.h"
#include "node/api/types.h"
#include "platform/base/json_writer.h"
#include "platform/base/utf8.h"
#include "platform/http/text.h"
#include "replication/meta/schedule_topic.h"

enum { LIMIT_USUAL = 20, TRIM_MS = 25000 };

typedef struct asking {
    cnk_api_call call;
    cnk_schedule_call op;
    cnk_schedule_opened read;
    size_t next; /* the entry to write */
} asking;

static void refuse(asking *a, int error) {
    cnk_api_call *call = &a->call;
    if (error == CHRONIK_EINVALIDTOPIC)
        cnk_api_refuse(call, 400, "this is no scheduling topic; such a topic is created with " CNK_SCHEDULE_TARGET);
    else if (error == CHRONIK_ENOTFOUND)
        cnk_api_refuse(call, 404, "no record with this offset waits; it may have been copied, replaced or cancelled");
    else if (error == CHRONIK_ECONFLICT)
        cnk_api_refuse(call, 409, "the record is being copied to its target");
    else if (error == CHRONIK_EPOLICY && a->op.kind == CNK_SCHEDULE_TRIM &&
             cnk_conf_bool(call->rt->conf, CNK_CONF_LOOK))
        cnk_api_refuse(call, 400, "no program has the directory open, so its scheduler rests; trim while one runs");
    else if (error == CHRONIK_EPOLICY)
        cnk_api_refuse(call, 400, "the topic is a mirror, or the node is read-only; change its source");
    else if (error == CHRONIK_EAGAIN)
        cnk_api_refuse(call, 503, "the scheduler waits for a transaction, its disk or its target; try again");
    else
        cnk_api_end(call, error, a->op.route.leader.id);
}

static void put_key(cnk_writer *w, const cnk_record *r) {
    const size_t len = r->key ? (size_t)r->key_len : 0;
    bool is_text = r->key != NULL;
    for (const uint8_t *p = r->key; is_text && p < r->key + len;) is_text = cnk_utf8_next(&p, r->key + len) >= 0;

    if (is_text)
        cnk_json_text(w, "key", (cnk_text){(const char *)r->key, len});
    else
        cnk_json_null(w, "key");
    if (r->key && !is_text) cnk_json_base64(w, "key_base64", r->key, len);
}

/* `record` is NULL if a pass has moved it meanwhile. */
static void put_entry(cnk_writer *w, const cnk_schedule_entry *e, const cnk_record *record) {
    const char *usual = e->is_claimed ? "copying" : "waiting";
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "offset", e->number);
    cnk_json_int(w, "due_ms", e->due_ms);
    cnk_json_string(w, "state", e->is_refused ? "refused" : usual);
    cnk_json_int(w, "bytes", e->bytes);
    if (record) put_key(w, record);
    cnk_json_object_end(w);
}

static const cnk_record *record_at(const cnk_schedule_opened *read, int64_t offset) {
    for (size_t i = 0; i < read->count; i++)
        if (read->items[i].record.offset == offset && read->items[i].kind != CNK_SCHEDULE_HOLE)
            return &read->items[i].record;
    return NULL;
}

static void put_entries(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    if (task->error != 0 || !a->call.waiter) {
        refuse(a, task->error != 0 ? task->error : CHRONIK_ECANCELED);
        return;
    }

    for (; a->next < a->op.entry_count; a->next++) {
        const cnk_schedule_entry *e = &a->op.entries[a->next];
        const cnk_record *record = record_at(&a->read, e->position);
        if (record || (a->read.whole && a->read.scan.offset == e->position)) {
            put_entry(&a->call.body, e, record);
            continue;
        }

        cnk_schedule_opened_free(&a->read);
        a->read.whole = true;
        a->read.scan = (cnk_service_scan){
            .context = *a->op.context, .route = {.topic = a->op.route.topic}, .offset = e->position, .bytes = 1};
        cnk_schedule_read(task, &a->read, put_entries);
        return;
    }

    cnk_json_array_end(&a->call.body);
    cnk_json_finish(&a->call.body);
    cnk_api_answer(&a->call, 200);
}

static void answered(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    if (task->error != 0 || a->op.kind != CNK_SCHEDULE_LIST) {
        refuse(a, task->error); /* without an error it sends {} */
        return;
    }

    const cnk_meta_topic *topic = cnk_api_topic(&a->call, a->call.name);
    cnk_writer *w = &a->call.body;
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", a->call.name);
    cnk_json_string(w, "target", topic ? cnk_meta_topic_config(topic, CNK_SCHEDULE_TARGET) : NULL);
    cnk_json_int(w, "waiting", a->op.waiting);
    cnk_json_int(w, "refused", a->op.refused);
    cnk_json_int(w, "late_ms", a->op.late_ms);
    cnk_json_string(w, "blocked", a->op.blocked[0] ? a->op.blocked : NULL);
    cnk_json_array(w, "records");
    put_entries(task);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    cnk_schedule_call *op = &((asking *)call)->op;
    if (!cnk_api_topic(call, call->name)) return cnk_http_refuse(r, 404, "there is no such topic");

    op->kind = (uint8_t)call->match->route->variant;
    op->context = cnk_api_context(call, op->kind == CNK_SCHEDULE_TRIM ? TRIM_MS : CNK_API_CHANGE_MS);
    op->route.topic = cnk_text_of(call->name);
    if (op->kind == CNK_SCHEDULE_LIST)
        op->limit = (uint32_t)cnk_http_arg_number(&call->arguments, "limit", LIMIT_USUAL);
    if (op->kind == CNK_SCHEDULE_WITHDRAW) op->number = cnk_api_number(call->asked, "offset");

    cnk_schedule_ask(&call->task, op, answered);
    return CNK_HTTP_LATER;
}

static void free_read(cnk_api_call *call) { cnk_schedule_opened_free(&((asking *)call)->read); }

const cnk_api_handler cnk_rest_schedule = {.size = sizeof(asking), .run = run, .free = free_read};
