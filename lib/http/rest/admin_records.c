/* POST /admin/topics/{topic}/records appends, and POST /admin/topics/{topic}/trim deletes the records before some offsets.
 *
 * Each partition succeeds or fails by itself, so an error's answer lists the partitions too.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include "node/dispatch/append.h"
#include "node/dispatch/record_json.h"
#include "node/dispatch/types.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "storage/backup/read_only.h"

static void put_outcome(cnk_writer *w, int32_t partition, int64_t offset, bool is_duplicate, const char *why) {
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", partition);
    cnk_json_int_or_null(w, "offset", !why, offset);
    if (is_duplicate) cnk_json_bool(w, "duplicate", true);
    if (why) cnk_json_string(w, "error", why);
    cnk_json_object_end(w);
}

static int put_end(cnk_writer *w, int error, const char *why) {
    if (error) cnk_json_string(w, "error", why);
    cnk_json_finish(w);
    return error ? cnk_api_admin_status_of(error) : 200;
}

/* ---- appending ------------------------------------------------------------------------------------------------------ */

typedef struct appending {
    cnk_api_call call;
    cnk_api_append append;
} appending;

/* A partition is listed with its first batch, and once more if a later one has failed. */
static void appended(cnk_service_task *task) {
    appending *a = cnk_api_call_of(task);
    const cnk_api_outcome *worst = a->append.worst;
    cnk_writer *w = &a->call.body;

    cnk_json_object(w, NULL);
    cnk_json_array(w, "partitions");
    for (const cnk_api_outcome *o = a->append.outcomes, *last = NULL; o; last = o, o = o->next) {
        const bool goes_on = last && last->partition == o->partition && !last->error == !o->error;
        if (o->partition >= 0 && !goes_on) put_outcome(w, o->partition, o->offset, o->duplicate, o->why);
    }
    cnk_json_array_end(w);

    if (a->append.warning) cnk_json_string(w, "warning", a->append.warning);
    cnk_api_answer(&a->call, worst ? put_end(w, worst->error, worst->why) : put_end(w, 0, NULL));
}

static int read_records(cnk_api_call *call, int32_t partition, chronik_error *err, cnk_api_append *to) {
    const cnk_json_value *list = cnk_json_member(call->asked, "records");
    chronik_record *given;
    int rc = cnk_api_records_read(list, &call->arena, err, &given);
    if (rc) return rc;

    to->count = list->count;
    to->records = cnk_api_array(call, to->count, sizeof *to->records);
    if (!to->records) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < to->count && !rc; i++) {
        const chronik_record *from = &given[i];
        to->records[i].partition = partition;
        to->records[i].spec = (cnk_record_spec){.timestamp = from->timestamp_ms,
                                                .key = from->key,
                                                .key_len = from->key_len,
                                                .value = from->value,
                                                .value_len = from->value_len};
        rc = cnk_api_headers_add(&to->records[i].spec, from, &call->arena);
    }
    return rc;
}

static int append_run(cnk_api_call *call, cnk_http_request *r) {
    cnk_api_append *append = &((appending *)call)->append;
    const int32_t partition = (int32_t)cnk_api_number(call->asked, "partition");
    chronik_error err = CHRONIK_ERROR_INIT;

    *append = (cnk_api_append){.topic = r->name, .idempotency_key = cnk_api_header(r, "Idempotency-Key")};
    if (append->idempotency_key.p && append->idempotency_key.len == 0)
        return cnk_http_refuse(r, 400, CNK_API_EMPTY_KEY);

    const int rc = read_records(call, partition, &err, append);
    if (rc) return cnk_http_refuse(r, cnk_api_admin_status_of(rc), err.code ? err.text : chronik_strerror(rc));

    const cnk_meta_topic *topic = cnk_api_topic(call, r->name);
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic; create it first");
    if (topic->internal) return cnk_http_refuse(r, 400, "only the broker writes to this topic");
    if (partition >= topic->partition_count) return cnk_http_refuse(r, 400, "the topic has no such partition");

    (void)cnk_api_charge(call, CNK_QUOTA_PRODUCE, r->content.len);
    cnk_api_append_run(call, append, appended);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_records_post = {
    .size = sizeof(appending), .run = append_run, .cancel = cnk_api_append_cancel};

/* ---- deleting ------------------------------------------------------------------------------------------------------- */

typedef struct trim {
    cnk_api_call call;
    cnk_delete_records op;
} trim;

static const char *why_kept(const cnk_api_call *call, const cnk_delete_records_part *p,
                            char ret_why[CNK_FORWARD_WHY_BYTES]) {
    if (!p || !p->error) return NULL;
    if (cnk_backup_is_read_only(call->rt->store.ops)) return CNK_READ_ONLY_REFUSAL;

    const cnk_meta_topic *topic = cnk_api_topic(call, call->name);
    if (p->error == CHRONIK_EPOLICY && topic && topic->settings.schedules)
        return "only the scheduler trims this topic; cancel its records, then POST to its path /schedule/trim";
    if (p->error == CHRONIK_EPOLICY) return "the topic is only compacted; add delete to its cleanup.policy";
    if (p->error == CHRONIK_EOFFSETRANGE) return "the offset lies behind the partition's end";
    return cnk_api_why(call, p->error, p->route.leader.id, ret_why);
}

static void trimmed(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    const cnk_delete_records *op = &((trim *)call)->op;
    if (task->refused) {
        cnk_api_end(call, task->error, -1);
        return;
    }
    cnk_broker_delete_records_audit(task->shard, op->context, cnk_text_of(call->name), op->parts, op->part_count);

    const cnk_delete_records_part *failed = NULL;
    char why[CNK_FORWARD_WHY_BYTES];
    cnk_json_object(&call->body, NULL);
    cnk_json_array(&call->body, "partitions");
    for (const cnk_delete_records_part *p = op->parts; p < op->parts + op->part_count; p++) {
        put_outcome(&call->body, p->route.partition, p->low_watermark, false, why_kept(call, p, why));
        if (p->error) failed = p;
    }
    cnk_json_array_end(&call->body);
    cnk_api_answer(call, put_end(&call->body, failed ? failed->error : 0, why_kept(call, failed, why)));
}

static int trim_begin(cnk_api_call *call, cnk_http_request *r) {
    cnk_delete_records *op = &((trim *)call)->op;
    const cnk_json_value *list = cnk_json_member(call->asked, "offsets");
    const cnk_meta_topic *topic = cnk_api_topic(call, call->name);
    cnk_delete_records_part *parts = cnk_api_array(call, list->count, sizeof *parts);
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");
    const int status = cnk_rest_topic_check_id(r, topic);
    if (status != 200) return status;
    if (!parts) return cnk_http_refuse(r, 503, "out of memory");
    *op = (cnk_delete_records){.context = cnk_api_context(call, CNK_API_CHANGE_MS), .parts = parts};
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        const cnk_route route = {.topic_id = topic->id, .partition = (int32_t)cnk_api_number(v, "partition")};
        if (route.partition >= topic->partition_count)
            return cnk_http_refuse(r, 400, "the topic has no such partition");
        parts[op->part_count++] = (cnk_delete_records_part){.route = route, .offset = cnk_api_number(v, "offset")};
    }
    cnk_service_delete_records(&call->task, op, trimmed);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_trim_post = {.size = sizeof(trim), .run = trim_begin};
