/* The routes below /admin/groups/{group}/keys: they list the keys of an ordered share group, and retry or skip stopped ones.
 *
 *     the group and its topics ─► the chosen keys, from each leader ─► (the change) ─► the response
 *
 * A change lists its keys first. So a missing permission or a mistyped key changes nothing, and a skip reaches its leader with
 * the offset of one job.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/service/queue_survey.h"
#include "node/dispatch/types.h"
#include "platform/base/base64.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "replication/meta/group_config.h"

#define NEEDS_READ "you need READ on each topic of the group, or must name a topic that you may read"
#define NOT_STOPPED "the job is no longer stopped: another request has retried or skipped it"
enum { STEP_MS = 30000, UTF8_TAIL_BYTES_MAX = 3 };

static const char *const state_names[CNK_KEY_STATES] = {"waiting", "running", "delayed", "stopped", "skipping"};

typedef struct listed_key {
    const cnk_queue_row *row;
    const cnk_share_key *key;
} listed_key;

typedef struct asking {
    cnk_api_call call;
    cnk_share_keys chosen;
    cnk_text topic;    /* p NULL: each */
    int32_t partition; /* -1: each */
    cnk_context as_broker;
    cnk_queue_survey survey;
    listed_key *keys; /* by urgency */
    size_t key_count;
} asking;

/* ---- the surveys ---------------------------------------------------------------------------------------------------- */

/* Without an action, it only finds the group's partitions, also those that the user may not describe. */
static void survey(asking *a, cnk_share_keys_action action, cnk_service_step *then) {
    cnk_api_call *call = &a->call;
    a->as_broker = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER};
    a->survey = (cnk_queue_survey){.context = action ? &call->caller.context : &a->as_broker,
                                   .patience_ms = CNK_API_PATIENCE_MS,
                                   .arena = &call->arena,
                                   .group = cnk_text_of(call->name),
                                   .stored_only = !action,
                                   .keys = a->chosen,
                                   .keys_topic = a->topic,
                                   .keys_partition = a->partition};
    a->survey.keys.action = (uint8_t)action;

    if (call->waiter) cnk_http_wait(call->waiter, STEP_MS);
    cnk_service_queue_survey(&call->task, &a->survey, then);
}

static bool is_chosen(const asking *a, const cnk_queue_row *row) {
    return !a->topic.p ||
           (cnk_text_equal(a->topic, row->topic) && (a->partition < 0 || a->partition == row->partition));
}

static bool names_job(const asking *a) { return a->chosen.key.p || a->chosen.has_offset; }

static void refuse_group(asking *a, int error) {
    if (error == CHRONIK_EGROUPNOTFOUND)
        cnk_api_refuse(&a->call, 404, "there is no such share group");
    else
        cnk_api_end(&a->call, error, -1);
}

/* Notes the chosen partitions that have failed. Returns false if it has ended the call. */
static bool take_errors(asking *a) {
    cnk_api_call *call = &a->call;
    if (a->survey.error) {
        refuse_group(a, a->survey.error);
        return false;
    }

    cnk_api_missing_free(&call->missing);
    cnk_api_missing_init(&call->missing, call->missing.partial);
    for (const cnk_queue_row *row = a->survey.rows; row < a->survey.rows + a->survey.count; row++) {
        char why[CNK_FORWARD_WHY_BYTES];
        if (!row->error || !is_chosen(a, row)) continue;
        cnk_api_missing_add(&call->missing, row->topic.p, row->partition, row->node,
                            cnk_api_why(call, row->error, row->node, why));
    }
    return true;
}

static int64_t count_found(const asking *a) {
    int64_t count = 0;
    for (size_t i = 0; i < a->survey.count; i++) count += a->survey.rows[i].error ? 0 : a->survey.rows[i].keys_found;
    return count;
}

/* ---- the list ------------------------------------------------------------------------------------------------------- */

static bool has_failed(const cnk_share_key *key) {
    return key->state == CNK_KEY_STOPPED || key->state == CNK_KEY_LEAVING;
}

static const char *state_of(const cnk_share_key *key) {
    return key->state < CNK_KEY_STATES ? state_names[key->state] : "unknown";
}

static int by_urgency(const void *a, const void *b) {
    const listed_key *x = a, *y = b;
    if (has_failed(x->key) != has_failed(y->key)) return has_failed(x->key) ? -1 : 1;
    if (x->key->behind != y->key->behind) return x->key->behind > y->key->behind ? -1 : 1;
    if (x->row != y->row) return x->row < y->row ? -1 : 1;
    return (x->key->offset > y->key->offset) - (x->key->offset < y->key->offset);
}

static int merge_keys(asking *a) {
    size_t count = 0;
    for (size_t i = 0; i < a->survey.count; i++) count += a->survey.rows[i].key_count;
    a->keys = cnk_api_array(&a->call, count + 1, sizeof *a->keys);
    if (!a->keys) return CHRONIK_ENOMEM;

    for (const cnk_queue_row *row = a->survey.rows; row < a->survey.rows + a->survey.count; row++)
        for (size_t i = 0; i < row->key_count; i++) a->keys[a->key_count++] = (listed_key){row, &row->keys[i]};
    qsort(a->keys, a->key_count, sizeof *a->keys, by_urgency);
    return 0;
}

/* A long key loses its last character too, so that a cut within that leaves it a text. */
static int32_t shown_bytes(const cnk_share_key *key) {
    const uint8_t *p = (const uint8_t *)key->key.p;
    int32_t len = (int32_t)key->key.len;
    if (len == key->key_bytes) return len;

    for (int i = 0; i < UTF8_TAIL_BYTES_MAX && len > 0 && (p[len - 1] & 0xc0) == 0x80; i++) len--;
    return len > 0 && p[len - 1] >= 0xc0 ? len - 1 : len;
}

static void put_place(cnk_writer *w, cnk_text topic, int32_t partition, int64_t offset) {
    cnk_json_text(w, "topic", topic);
    cnk_json_int(w, "partition", partition);
    cnk_json_int(w, "offset", offset);
}

static void put_key(cnk_writer *w, const cnk_queue_row *row, const cnk_share_key *key) {
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    put_place(w, row->topic, row->partition, key->offset);
    cnk_rest_put_bytes(w, "key", "key_base64", (const uint8_t *)key->key.p, key->key.p ? shown_bytes(key) : 0);
    cnk_json_int_or_null(w, "key_bytes", key->key.p != NULL, key->key_bytes);
    cnk_json_string(w, "state", state_of(key));
    cnk_json_int(w, "attempts", key->deliveries);
    cnk_json_int(w, "behind", key->behind);
    cnk_json_int_or_null(w, "timestamp", key->timestamp_ms >= 0, key->timestamp_ms);
    if (key->reason.p)
        cnk_json_text(w, "reason", key->reason);
    else
        cnk_json_null(w, "reason");
    cnk_json_object_end(w);
}

static int64_t count_stopped(const asking *a) {
    int64_t count = 0;
    for (size_t i = 0; names_job(a) && i < a->key_count; i++) count += a->keys[i].key->state == CNK_KEY_STOPPED;
    for (size_t i = 0; !names_job(a) && i < a->survey.count; i++)
        if (is_chosen(a, &a->survey.rows[i])) count += a->survey.rows[i].counts.stopped;
    return count;
}

static void answer_list(asking *a) {
    cnk_api_call *call = &a->call;
    const cnk_group_settings settings = cnk_meta_group_settings(cnk_shard_image(call->task.shard), a->survey.group);
    cnk_writer *w = &call->body;

    cnk_json_object(w, NULL);
    cnk_json_string(w, "group", call->name);
    cnk_json_bool(w, "dead_letters", settings.dead_letter_topic[0] != 0);
    cnk_json_int_or_null(w, "count", call->missing.count == 0, count_found(a));
    cnk_json_int_or_null(w, "stopped", call->missing.count == 0, count_stopped(a));

    cnk_json_array(w, "keys");
    for (size_t i = 0; i < a->key_count && i < CNK_SHARE_KEYS_MAX; i++) put_key(w, a->keys[i].row, a->keys[i].key);
    cnk_json_array_end(w);
    cnk_api_answer(call, cnk_api_missing_close(&call->missing, "missing", 200, w));
}

/* ---- changes -------------------------------------------------------------------------------------------------------- */

/* The audit log gets this in the place of the request's body. A key is a part of a record, and an erasure cannot reach that log. */
static void audit_as(asking *a, const listed_key *job) {
    enum { TEXT_BYTES = CNK_TOPIC_NAME_MAX + 80 };
    char *text = cnk_api_array(&a->call, TEXT_BYTES, 1);
    if (!text) return;

    if (job)
        snprintf(text, TEXT_BYTES, "offset %" PRId64 " of %s/%" PRId32, job->key->offset, job->row->topic.p,
                 job->row->partition);
    else if (names_job(a))
        snprintf(text, TEXT_BYTES, "one key");
    else if (a->partition >= 0)
        snprintf(text, TEXT_BYTES, "all stopped keys of %s/%" PRId32, a->topic.p, a->partition);
    else
        snprintf(text, TEXT_BYTES, "all stopped keys%s%s", a->topic.p ? " of " : "", a->topic.p ? a->topic.p : "");
    a->call.content = cnk_text_of(text);
}

static void on_retried(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    cnk_api_call *call = &a->call;
    if (!take_errors(a)) return;

    if (names_job(a) && count_found(a) == 0 && call->missing.count == 0) {
        cnk_api_refuse(call, 409, NOT_STOPPED);
        return;
    }

    cnk_json_object(&call->body, NULL);
    cnk_json_int(&call->body, "retried", count_found(a));
    cnk_api_answer(call, cnk_api_missing_close(&call->missing, "missing", 200, &call->body));
}

static void on_skipped(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    cnk_api_call *call = &a->call;
    if (!take_errors(a)) return;

    const char *why = call->missing.first;
    for (const cnk_queue_row *row = a->survey.rows; row < a->survey.rows + a->survey.count; row++)
        if (is_chosen(a, row) && row->counts.letter_why.p) why = row->counts.letter_why.p;

    if (call->missing.count > 0) {
        cnk_api_refuse(call, 503, "the skip has not ended, and may still take effect: %s", why);
    } else if (count_found(a) == 0) {
        cnk_api_refuse(call, 409, NOT_STOPPED);
    } else {
        cnk_json_object(&call->body, NULL);
        put_place(&call->body, a->topic, a->partition, a->chosen.offset);
        cnk_json_finish(&call->body);
        cnk_api_answer(call, 200);
    }
}

static void refuse_unstopped(asking *a) {
    cnk_api_call *call = &a->call;
    const listed_key *first = a->keys;

    if (call->missing.count > 0)
        cnk_api_refuse(call, 503, "nothing was changed, because a partition that may have the job is missing: %s",
                       call->missing.first);
    else if (a->key_count > 0)
        cnk_api_refuse(call, 409, "the key is not stopped: its job at offset %" PRId64 " of %s/%" PRId32 " is %s",
                       first->key->offset, first->row->topic.p, first->row->partition, state_of(first->key));
    else if (a->chosen.has_offset)
        cnk_api_refuse(call, 404, "no key is stopped at this offset; the job may be finished or skipped already");
    else
        cnk_api_refuse(call, 404, "this key is not stopped, and the group knows no unfinished job of it");
}

static void change(asking *a, cnk_share_keys_action action) {
    size_t failed = 0;
    while (failed < a->key_count && has_failed(a->keys[failed].key)) failed++;

    if (names_job(a) && failed == 0) {
        refuse_unstopped(a);
        return;
    }
    if (action == CNK_KEYS_SKIP && failed > 1) {
        cnk_api_refuse(&a->call, 409, "the key is stopped in %zu partitions; name the topic and the partition", failed);
        return;
    }

    const listed_key *job = names_job(a) && failed == 1 ? a->keys : NULL;
    if (job) {
        a->topic = job->row->topic;
        a->partition = job->row->partition;
        a->chosen = (cnk_share_keys){.has_offset = true, .offset = job->key->offset};
    }
    audit_as(a, job);
    survey(a, action, action == CNK_KEYS_SKIP ? on_skipped : on_retried);
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

static void on_listed(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    const cnk_share_keys_action action = (cnk_share_keys_action)a->call.match->route->variant;
    if (!take_errors(a)) return;

    if (merge_keys(a) != 0)
        cnk_api_end(&a->call, CHRONIK_ENOMEM, -1);
    else if (action == CNK_KEYS_LIST)
        answer_list(a);
    else
        change(a, action);
}

/* A list without the topics that the user may not read would say that nothing is stopped there. */
static void on_partitions(cnk_service_task *task) {
    asking *a = cnk_api_call_of(task);
    cnk_api_call *call = &a->call;
    const cnk_queue_row *last = NULL;
    bool may_read = true;

    for (size_t i = 0; !task->error && may_read && i < a->survey.count; i++) {
        const cnk_queue_row *row = &a->survey.rows[i];
        if (!is_chosen(a, row) || (last && cnk_text_equal(last->topic, row->topic))) continue;
        may_read = cnk_api_authorize(call->request, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, row->topic.p);
        last = row;
    }

    if (task->error)
        refuse_group(a, task->error);
    else if (!a->survey.ordered)
        cnk_api_refuse(call, 409, "the group keeps no order, so it has no keys: its " CNK_GROUP_ORDER " is not key");
    else if (!may_read)
        cnk_api_refuse(call, 403, NEEDS_READ);
    else if (a->topic.p && !last)
        cnk_api_refuse(call, 404, "the group reads no such topic or partition");
    else
        survey(a, CNK_KEYS_LIST, on_listed);
}

static cnk_text text_of(const cnk_api_call *call, const char *name) {
    return call->asked ? cnk_api_text(call->asked, name) : cnk_http_arg_text(&call->arguments, name);
}

static int64_t number_of(const cnk_api_call *call, const char *name) {
    return call->asked ? cnk_api_number(call->asked, name) : cnk_http_arg_number(&call->arguments, name, -1);
}

/* Returns NULL, or why the choice is refused. */
static const char *read_choice(asking *a) {
    cnk_api_call *call = &a->call;
    const cnk_text text = text_of(call, "key"), coded = text_of(call, "key_base64");
    const int64_t offset = number_of(call, "offset");
    a->chosen = (cnk_share_keys){.key = text, .has_offset = offset >= 0, .offset = offset >= 0 ? offset : 0};
    a->topic = text_of(call, "topic");
    a->partition = (int32_t)number_of(call, "partition");

    if (text.p && coded.p) return "give key or key_base64, not both";
    char *bytes = coded.p ? cnk_api_array(call, coded.len + 1, 1) : NULL;
    if (coded.p && (!bytes || !cnk_base64_decode(CNK_BASE64_STANDARD, coded, bytes, &a->chosen.key.len)))
        return "key_base64 is not base64. In a URL, write + as %2B";
    if (bytes) a->chosen.key.p = bytes;

    if (a->topic.p && (a->topic.len > CNK_TOPIC_NAME_MAX || strlen(a->topic.p) != a->topic.len))
        return "no topic can have this name";
    if (a->partition >= 0 && !a->topic.p) return "a partition needs its topic";
    if (offset >= 0 && a->partition < 0) return "an offset needs its topic and its partition";
    if (call->match->route->variant == CNK_KEYS_SKIP && !names_job(a))
        return "name the job by its key, or by its topic, partition and offset";
    return NULL;
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    asking *a = (asking *)call;
    const char *why = read_choice(a);
    call->content = cnk_text_of(""); /* see audit_as */
    if (why) return cnk_http_refuse(r, 400, why);
    if (a->topic.p && !cnk_api_authorize(r, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, a->topic.p)) return 403;

    if (cnk_broker_group_partitions(call->task.shard) > 0)
        survey(a, CNK_KEYS_NONE, on_partitions);
    else
        refuse_group(a, CHRONIK_EGROUPNOTFOUND);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_keys = {.size = sizeof(asking), .run = run};
