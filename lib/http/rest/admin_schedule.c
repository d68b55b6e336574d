/* The routes below /admin/topics/{topic}/schedule: they list a scheduling topic's records, find or cancel one, and trim the topic.
 *
 *     (a key as text: the target's key schemas ─► the key's forms, in a job) ─► the scheduler ─► (a page's records) ─► the response
 *
 * Owner: shard 0's thread. */
#include <stdio.h>

#include "broker/schedule/format.h"
#include "broker/schedule/page.h"
#include "http/gateway/key_forms.h"
#include "http/rest/handlers.h"
#include "node/dispatch/types.h"
#include "node/admin_routes/tally.h"
#include "platform/base/base64.h"
#include "platform/base/json_writer.h"
#include "platform/base/utf8.h"
#include "platform/http/text.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/schedule_topic.h"

enum { LIMIT_USUAL = 20, TRIM_MS = 25000 };

typedef struct asking {
    cnk_api_call call;
    cnk_schedule_page page;
    cnk_schedule_key key;
    cnk_gateway_schemas schemas;
    char target[CNK_TOPIC_NAME_MAX + 1], subject[CNK_TOPIC_NAME_MAX + sizeof "-key"];
} asking;

/* A cancel's 404 would say that no such record waits, but a restore of the topic may bring it back. */
static bool cancels_in_restorable(const cnk_api_call *call) {
    const cnk_meta_image *image = cnk_shard_image(call->task.shard);
    if (call->match->route->variant != CNK_SCHEDULE_WITHDRAW) return false;

    for (size_t i = 0; i < image->deleted_count; i++)
        if (image->by_deletion[i]->settings.schedules && strcmp(image->by_deletion[i]->name, call->name) == 0)
            return true;
    return false;
}

static void refuse(asking *a, int error) {
    cnk_api_call *call = &a->call;
    const cnk_schedule_call *op = &a->page.op;
    const char *why = cnk_schedule_why(op, error);
    char denial[CNK_RUNTIME_WHY_BYTES];
    if (error == CHRONIK_ETOPICAUTH)
        why = cnk_runtime_caller_denial(&call->caller, cnk_schedule_right_for(op), CNK_RESOURCE_TOPIC, call->name,
                                        denial);
    if (error == CHRONIK_EPOLICY && op->kind == CNK_SCHEDULE_TRIM && cnk_conf_bool(call->rt->conf, CNK_CONF_LOOK))
        why = "no program has the directory open, so its scheduler rests; trim while one runs";

    if ((error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID) && cancels_in_restorable(call))
        cnk_api_refuse(call, 409, CNK_SCHEDULE_RESTORABLE_WHY);
    else if (why)
        cnk_api_refuse(call, error == CHRONIK_ENOTFOUND ? 404 : cnk_api_status_of(error), "%s", why);
    else
        cnk_api_end(call, error, op->route.leader.id);
}

/* ---- lists and lookups ---------------------------------------------------------------------------------------------- */

void cnk_rest_put_bytes(cnk_writer *w, const char *name, const char *coded_name, const uint8_t *bytes, int32_t len) {
    bool is_text = bytes != NULL;
    for (const uint8_t *p = bytes; is_text && p < bytes + len;) is_text = cnk_utf8_next(&p, bytes + len) >= 0;

    if (is_text)
        cnk_json_text(w, name, (cnk_text){(const char *)bytes, (size_t)len});
    else
        cnk_json_null(w, name);
    if (bytes && !is_text) cnk_json_base64(w, coded_name, bytes, (size_t)len);
}

static void put_record(cnk_writer *w, const cnk_schedule_page *page, size_t i) {
    const cnk_schedule_entry *e = &page->op.entries[i];
    const cnk_record *r = &page->records[i];
    const char *usual = e->is_claimed ? "copying" : "waiting";
    const cnk_text copy_key = cnk_schedule_copy_key(r);

    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "offset", e->number);
    cnk_json_int(w, "due_ms", e->due_ms);
    cnk_json_string(w, "state", e->is_refused ? "refused" : usual);
    cnk_json_int(w, "bytes", e->bytes);
    cnk_rest_put_bytes(w, "key", "key_base64", r->key, r->key_len);
    if (copy_key.p != (const char *)r->key) /* a header has it (Y23) */
        cnk_rest_put_bytes(w, "copy_key", "copy_key_base64", (const uint8_t *)copy_key.p, (int32_t)copy_key.len);
    if (page->has_values) cnk_rest_put_bytes(w, "value", "value_base64", r->value, r->value_len);
    cnk_json_object_end(w);
}

/* Counts the target's other scheduling topics, also hidden and restorable ones. A client that has asked fewer lacks an answer. */
static int64_t count_other_topics(const asking *a) {
    const cnk_meta_image *image = cnk_shard_image(a->call.task.shard);
    const cnk_text target = cnk_text_of(a->target);
    const cnk_meta_topic *topic;
    int64_t count = 0;

    for (size_t it = 0; (topic = cnk_meta_schedule_next(image, target, &it)) != NULL;)
        count += strcmp(topic->name, a->call.name) != 0;
    for (size_t i = 0; i < image->deleted_count; i++) {
        const cnk_text its_target = cnk_meta_schedule_target_name(image->by_deletion[i]);
        count += its_target.p && cnk_text_equal(its_target, target);
    }
    return count;
}

static bool has_ordered_target(const asking *a) {
    const cnk_meta_image *image = cnk_shard_image(a->call.task.shard);
    const cnk_meta_topic *target = cnk_meta_topic_by_name(image, a->target, strlen(a->target));
    return target && cnk_meta_topic_is_ordered_queue(image, target);
}

static void list(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    const cnk_schedule_call *op = &a->page.op;
    if (!a->call.waiter) task->error = CHRONIK_ECANCELED;

    const int rc = cnk_schedule_page_read(task, &a->page, list);
    if (rc < 0) refuse(a, rc);
    if (rc != CNK_DONE) return;

    cnk_writer *w = &a->call.body;
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", a->call.name);
    cnk_manage_put_id(w, "id", &op->route.topic_id);
    cnk_json_string(w, "target", a->target);
    if (has_ordered_target(a)) cnk_json_bool(w, "ordered", true);
    cnk_json_int(w, "waiting", op->waiting);
    cnk_json_int(w, "refused", op->refused);
    cnk_json_int(w, "late_ms", op->late_ms);
    cnk_json_string(w, "blocked", op->blocked[0] ? op->blocked : NULL);

    const int64_t others = count_other_topics(a);
    if (others > 0) cnk_json_int(w, "other_topics", others);
    cnk_json_string(w, "next", a->page.next[0] ? a->page.next : NULL);

    cnk_json_array(w, "records");
    for (size_t i = 0; i < a->page.count; i++) put_record(w, &a->page, i);
    cnk_json_array_end(w);
    cnk_json_finish(w);
    cnk_api_answer(&a->call, 200);
}

/* ---- changes -------------------------------------------------------------------------------------------------------- */

static void on_changed(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    cnk_api_call *call = &a->call;
    if (a->page.op.key_count == 0 || (task->error != 0 && task->error != CHRONIK_ENOTFOUND)) {
        refuse(a, task->error); /* without an error it sends {} */
        return;
    }

    const cnk_meta_image *image = cnk_shard_image(task->shard);
    if (task->error != 0 && cnk_meta_schedule_restorable(image, cnk_text_of(a->target), cnk_text_of(call->name))) {
        cnk_api_refuse(call, 409, CNK_SCHEDULE_RESTORABLE_WHY);
        return;
    }

    cnk_json_object(&call->body, NULL);
    cnk_json_bool(&call->body, "cancelled", task->error == 0);
    cnk_json_finish(&call->body);
    cnk_api_answer(call, 200);
}

static void ask(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    cnk_schedule_call *op = &a->page.op;
    op->context = cnk_api_context(&a->call, op->kind == CNK_SCHEDULE_TRIM ? TRIM_MS : CNK_API_CHANGE_MS);

    if (task->error != 0)
        cnk_api_refuse_for_memory(&a->call);
    else if (op->kind == CNK_SCHEDULE_LIST)
        list(task);
    else
        cnk_schedule_ask(task, op, on_changed);
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

static int find_forms(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    const cnk_gateway_schema *schema = &a->schemas.of[CNK_DECODE_KEY];
    cnk_schedule_call *op = &a->page.op;
    cnk_text *forms = cnk_api_array(&a->call, cnk_gateway_key_versions(schema) + 1, sizeof *forms);
    cnk_schedule_key *keys = cnk_api_array(&a->call, cnk_gateway_key_versions(schema) + 1, sizeof *keys);
    if (!forms || !keys || cnk_gateway_key_forms(schema, a->key.bytes, &a->call.arena, forms, &op->key_count))
        return CHRONIK_ENOMEM;

    for (size_t i = 0; i < op->key_count; i++) keys[i].bytes = forms[i];
    op->keys = keys;
    return 0;
}

static void on_schemas(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    if (task->error != 0) {
        cnk_api_refuse(&a->call, cnk_api_status_of(task->error),
                       "the schema of the target's keys is not known (%s). Try again, or give the stored key as "
                       "key_base64",
                       task->text);
        return;
    }

    if (a->call.waiter) cnk_http_wait(a->call.waiter, CNK_API_JOB_WAIT_MS);
    if (cnk_gateway_key_versions(&a->schemas.of[CNK_DECODE_KEY]) > 0)
        cnk_service_compute(task, a->call.rt->io, find_forms, ask);
    else
        ask(task);
}

/* Returns NULL, or why the key is refused. */
static const char *read_key(asking *a, cnk_text text, cnk_text coded) {
    if (!text.p && !coded.p) return NULL;
    if (text.p && coded.p) return "give key or key_base64, not both";

    char *bytes = coded.p ? cnk_api_array(&a->call, coded.len + 1, 1) : NULL;
    a->key.bytes = bytes ? (cnk_text){bytes, 0} : text;
    if (coded.p && (!bytes || !cnk_base64_decode(CNK_BASE64_STANDARD, coded, bytes, &a->key.bytes.len)))
        return "key_base64 is not base64. In a URL, write + as %2B";

    a->page.op.keys = &a->key;
    a->page.op.key_count = 1;
    return a->key.bytes.len == 0 ? "the key is empty, so it names no record" : NULL;
}

static const char *read_list(asking *a, cnk_text *ret_text_key) {
    const cnk_http_arguments *arguments = &a->call.arguments;
    const cnk_text after = cnk_http_arg_text(arguments, "after");
    cnk_schedule_call *op = &a->page.op;
    *ret_text_key = cnk_http_arg_text(arguments, "key");

    const char *why = read_key(a, *ret_text_key, cnk_http_arg_text(arguments, "key_base64"));
    op->limit = (uint32_t)cnk_http_arg_number(arguments, "limit", LIMIT_USUAL);
    a->page.has_values = cnk_http_arg_number(arguments, "values", op->key_count > 0);
    a->page.arena = &a->call.arena;

    if (after.p && !cnk_schedule_cursor_read(after.p, &op->from)) return "'after' must be the field next of a page";
    return op->key_count > 0 && op->limit == 0 ? "a lookup by key needs a limit above 0" : why;
}

static const char *read_cancel(asking *a, cnk_text *ret_text_key) {
    const cnk_json_value *asked = a->call.asked;
    const bool has_offset = cnk_json_member(asked, "offset") != NULL;
    *ret_text_key = cnk_api_text(asked, "key");

    const char *why = read_key(a, *ret_text_key, cnk_api_text(asked, "key_base64"));
    if (has_offset) a->page.op.number = cnk_api_number(asked, "offset");
    return !why && has_offset == (a->page.op.key_count > 0) ? "name the record by its key or by its offset" : why;
}

static int refuse_target(cnk_api_call *call, cnk_http_request *r) {
    const cnk_meta_image *image = cnk_shard_image(call->task.shard);
    const cnk_meta_topic *topic;
    for (size_t it = 0; (topic = cnk_meta_schedule_next(image, cnk_text_of(call->name), &it)) != NULL;) {
        if (!cnk_api_topic(call, topic->name)) continue;

        char why[CNK_SCHEDULE_WHY_BYTES];
        snprintf(why, sizeof why, "this is no scheduling topic. Its records wait in topic %s", topic->name);
        return cnk_http_refuse(r, 400, why);
    }
    return cnk_http_refuse(r, 400, cnk_schedule_why(NULL, CHRONIK_EINVALIDTOPIC));
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    asking *a = (asking *)call;
    cnk_schedule_call *op = &a->page.op;
    const cnk_meta_topic *topic = cnk_api_topic(call, call->name);
    if (!topic && cancels_in_restorable(call)) return cnk_http_refuse(r, 409, CNK_SCHEDULE_RESTORABLE_WHY);
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");

    const int status = cnk_rest_topic_check_id(r, topic);
    if (status != 200) return status;
    if (!topic->settings.schedules) return refuse_target(call, r);

    op->kind = (uint8_t)call->match->route->variant;
    op->route.topic_id = topic->id; /* so a later topic of this name gets no try */
    snprintf(a->target, sizeof a->target, "%s", cnk_meta_schedule_target_name(topic).p);

    cnk_text text_key = {0};
    const char *why = op->kind == CNK_SCHEDULE_LIST ? read_list(a, &text_key) : NULL;
    if (op->kind == CNK_SCHEDULE_WITHDRAW) why = read_cancel(a, &text_key);
    if (why) return cnk_http_refuse(r, 400, why);

    if (text_key.p && cnk_gateway_schemas_may_exist(call)) {
        snprintf(a->subject, sizeof a->subject, "%s-key", a->target);
        a->schemas.of[CNK_DECODE_KEY] = (cnk_gateway_schema){.subject = a->subject, .id = -1};
        a->schemas.of[CNK_DECODE_VALUE].id = -1;
        cnk_gateway_schemas_find(call, &a->schemas, on_schemas);
    } else {
        ask(&call->task);
    }
    return CNK_HTTP_LATER;
}

static void free_asking(cnk_api_call *call) { cnk_gateway_schemas_free(&((asking *)call)->schemas); }

const cnk_api_handler cnk_rest_schedule = {.size = sizeof(asking), .run = run, .free = free_asking};
