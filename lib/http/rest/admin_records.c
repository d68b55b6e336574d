/* POST /admin/topics/{topic}/records appends, and POST /admin/topics/{topic}/trim deletes the records before some offsets.
 *
 * Each partition succeeds or fails by itself, so an error's answer lists the partitions too.
 *
 * Owner: shard 0's thread. */
#include "http/rest/admin_records.h"

#include "http/rest/admin_topics.h"
#include "node/api/events.h"
#include "node/api/quota.h"
#include "node/api/record_json.h"
#include "node/api/task.h"
#include "node/api/types.h"
#include "node/client/call_keyed.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "search/elastic/write.h"
#include "storage/backup/read_only.h"

enum { RECORDS_MEMORY_MAX = 64 << 20 };

static void put_outcome(cnk_writer *w, int32_t partition, int64_t offset, const char *why) {
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", partition);
    cnk_json_int_or_null(w, "offset", !why, offset);
    if (why) cnk_json_string(w, "error", why);
    cnk_json_object_end(w);
}

static int put_end(cnk_writer *w, int error, const char *why) {
    cnk_json_array_end(w);
    if (error) cnk_json_string(w, "error", why);
    cnk_json_finish(w);
    return error ? cnk_rest_status_of(error) : 200;
}

/* ---- appending ------------------------------------------------------------------------------------------------------ */

typedef struct appending {
    rest_call call;
    const char *warning;
} appending;

static int put_appended(const rest_call *call, chronik_event *event, int error, const char *why, cnk_writer *body) {
    const client_call *from = event ? cnk_call_of(event) : NULL;
    cnk_json_object(body, NULL);
    const char *warning = ((const appending *)call)->warning;
    if (warning) cnk_json_string(body, "warning", warning);
    cnk_json_array(body, "partitions");
    for (size_t i = 0; from && i < from->row_count; i++) {
        const client_row *row = &from->rows[i];
        put_outcome(body, row->partition, row->offset, row->error ? chronik_strerror(row->error) : NULL);
    }
    return put_end(body, error, why);
}

static int append(cnk_http_request *r, int32_t partition, const chronik_record *records, size_t count) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(cnk_shard_image(rt->shards[0].broker), r->name, strlen(r->name));
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic; create it first");
    if (topic->internal) return cnk_http_refuse(r, 400, "only the broker writes to this topic");
    if (partition >= topic->partition_count) return cnk_http_refuse(r, 400, "the topic has no such partition");
    if (!cnk_api_quota_admit(r, CNK_QUOTA_PRODUCE)) return 429;
    appending *a = cnk_rest_call_new(r, sizeof *a, put_appended);
    client_call *call;
    if (!a) return cnk_http_refuse(r, 503, "out of memory");
    rest_call *http = &a->call;
    const chronik_loop *loop = cnk_shard_loop(rt->shards[0].broker);
    const int64_t now_ms = loop->ops->wall_ms(loop->self);
    const char *key;
    if (cnk_http_header(r->head, "Idempotency-Key", &key) != SIZE_MAX) a->warning = CNK_REST_KEY_IGNORED;
    for (size_t i = 0; i < count; i++)
        if (cnk_api_record_is_expired(&topic->settings, records[i].timestamp_ms, now_ms))
            a->warning = CNK_API_EXPIRED_WARNING;
    (void)cnk_api_quota_charge(&http->caller, CNK_QUOTA_PRODUCE, r->content.len);
    int rc = cnk_client_keyed_new(cnk_runtime_node(rt), r->name, partition, records, count, http->queue, http, &call);
    const int32_t key_partitions = cnk_elastic_key_partitions(topic);
    if (!rc && key_partitions < topic->partition_count) cnk_client_keyed_confine(call, (uint32_t)key_partitions);
    if (!rc && (rc = cnk_call_for_user(call, &http->caller.context)) != 0) cnk_call_free(call);
    return cnk_rest_call_begun(r, http, rc ? rc : cnk_client_keyed_send(call));
}

int cnk_rest_records_post(cnk_http_request *r) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_json_value *asked = NULL;
    chronik_record *records = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, RECORDS_MEMORY_MAX);
    int rc = cnk_api_type_read("Records", r->content, &arena, &err, &asked);
    const cnk_json_value *list = rc ? NULL : cnk_json_member(asked, "records");
    if (!rc) rc = cnk_api_records_read(list, &arena, &err, &records);
    const int status = rc ? cnk_http_refuse(r, cnk_rest_status_of(rc), err.code ? err.text : chronik_strerror(rc))
                          : append(r, (int32_t)cnk_api_number(asked, "partition"), records, list->count);
    cnk_arena_free(&arena);
    return status;
}

/* ---- deleting ------------------------------------------------------------------------------------------------------- */

typedef struct trim {
    rest_task task;
    cnk_delete_records op;
} trim;

static const char *why_kept(const rest_task *task, const cnk_delete_records_part *p,
                            char ret_why[CNK_FORWARD_WHY_BYTES]) {
    if (!p || !p->error) return NULL;
    if (cnk_backup_is_read_only(task->rest->rt->store.ops)) return CNK_READ_ONLY_REFUSAL;
    if (p->error == CHRONIK_EPOLICY) return "the topic is only compacted; add delete to its cleanup.policy";
    if (p->error == CHRONIK_EOFFSETRANGE) return "the offset lies behind the partition's end";
    return cnk_rest_task_why(task, p->error, p->route.leader.id, ret_why);
}

static void trimmed(cnk_service_task *core) {
    rest_task *task = cnk_rest_task_of(core);
    const cnk_delete_records *op = &((trim *)task)->op;
    if (core->refused) {
        cnk_rest_task_end(task, core->error, -1);
        return;
    }
    const cnk_delete_records_part *failed = NULL;
    char why[CNK_FORWARD_WHY_BYTES];
    cnk_json_object(&task->body, NULL);
    cnk_json_array(&task->body, "partitions");
    for (const cnk_delete_records_part *p = op->parts; p < op->parts + op->part_count; p++) {
        put_outcome(&task->body, p->route.partition, p->low_watermark, why_kept(task, p, why));
        if (p->error) failed = p;
    }
    cnk_rest_task_answer(task, put_end(&task->body, failed ? failed->error : 0, why_kept(task, failed, why)));
}

static int trim_begin(rest_task *task, cnk_http_request *r) {
    cnk_delete_records *op = &((trim *)task)->op;
    const cnk_json_value *list = cnk_json_member(task->asked, "offsets");
    const cnk_meta_topic *topic = cnk_rest_task_topic(task, cnk_text_of(task->name));
    cnk_delete_records_part *parts = cnk_rest_task_array(task, list->count, sizeof *parts);
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");
    const int status = cnk_rest_topic_check_id(r, topic);
    if (status != 200) return status;
    if (!parts) return cnk_http_refuse(r, 503, "out of memory");
    *op = (cnk_delete_records){.context = cnk_rest_task_step(task, CNK_REST_CHANGE_MS), .parts = parts};
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        const cnk_route route = {.topic_id = topic->id, .partition = (int32_t)cnk_api_number(v, "partition")};
        if (route.partition >= topic->partition_count)
            return cnk_http_refuse(r, 400, "the topic has no such partition");
        parts[op->part_count++] = (cnk_delete_records_part){.route = route, .offset = cnk_api_number(v, "offset")};
    }
    cnk_service_delete_records(&task->core, op, trimmed);
    return CNK_HTTP_LATER;
}

int cnk_rest_trim_post(cnk_http_request *r) { return cnk_rest_task_run(r, sizeof(trim), "Trim", trim_begin); }
