/* Topics and groups over HTTP: the calls of chronik/node.h.
 *
 *     GET    /admin/topics            {"topics":[{"topic":"orders","partitions":6,"messages":48121}]}
 *     POST   /admin/topics            makes one: {"topic":"orders","partitions":6,"replication_factor":3,"config":{"retention.ms":"86400000"}}
 *     GET    /admin/topics/{topic}    its partitions, its scheduling topics, and its options as they are in force
 *     PATCH  /admin/topics/{topic}    {"partitions":12,"config":{"retention.ms":null}}: null goes back to the default
 *     DELETE /admin/topics/{topic}    {"id":"…","restorable_until_ms":1798192800000}; ?purge=true makes it final
 *     GET    /admin/groups            {"groups":[{"group":"billing","state":"Stable","type":"classic"}]}
 *     GET    /admin/groups/{group}    how far it is
 *
 * Answers leave out the topics, groups and options that a user may not describe. dispatch/missing.h has the form of incomplete ones.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/dispatch/events.h"
#include "node/dispatch/missing.h"
#include "node/client/call_groups.h"
#include "node/client/call_topics.h"
#include "node/client/description.h"
#include "node/admin_routes/tally.h"
#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "replication/meta/schedule_topic.h"

enum { SETTINGS_MAX = 64 };

typedef struct topic_call topic_call;
/* Leaves the object open. */
typedef void put_answer(cnk_writer *body, chronik_event *event, const topic_call *call);

struct topic_call {
    cnk_api_call base;
    int status; /* of success */
    put_answer *put;
    bool shows_config; /* of the topic that the path names */
};

/* ---- answers ---------------------------------------------------------------------------------------------------------- */

static bool is_known(const chronik_event *e) { return !cnk_client_is_missing(chronik_event_error(e)); }

static void put_topics(cnk_writer *body, chronik_event *e, const topic_call *call) {
    bool more = chronik_event_next_partition(e) == 1;
    (void)call;
    cnk_json_object(body, NULL);
    cnk_json_array(body, "topics");
    while (more) {
        const char *topic = chronik_event_topic(e);
        int64_t partitions = 0, messages = 0;
        bool known = true;
        for (; more && strcmp(topic, chronik_event_topic(e)) == 0; partitions++) {
            known &= is_known(e);
            messages += chronik_event_end_offset(e) - chronik_event_start_offset(e);
            more = chronik_event_next_partition(e) == 1;
        }
        cnk_json_line(body);
        cnk_json_object(body, NULL);
        cnk_json_string(body, "topic", topic);
        cnk_json_int(body, "partitions", partitions);
        cnk_json_int_or_null(body, "messages", known, messages);
        cnk_json_object_end(body);
    }
    cnk_json_array_end(body);
}

static void put_scheduling_topics(cnk_writer *body, const topic_call *call) {
    const cnk_meta_image *image = cnk_shard_image(call->base.task.shard);
    const cnk_meta_topic *topic;

    cnk_json_array(body, "scheduling_topics");
    for (size_t it = 0; (topic = cnk_meta_schedule_next(image, cnk_text_of(call->base.name), &it)) != NULL;)
        if (cnk_api_topic(&call->base, topic->name)) cnk_json_string(body, NULL, topic->name);
    cnk_json_array_end(body);
}

static void put_topic(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name, *value;
    cnk_json_object(body, NULL);
    cnk_json_array(body, "partitions");
    while (chronik_event_next_partition(e) == 1) {
        cnk_json_line(body);
        cnk_json_object(body, NULL);
        cnk_json_int(body, "partition", chronik_event_partition(e));
        cnk_json_int_or_null(body, "start", is_known(e), chronik_event_start_offset(e));
        cnk_json_int_or_null(body, "end", is_known(e), chronik_event_end_offset(e));
        cnk_json_object_end(body);
    }
    cnk_json_array_end(body);
    put_scheduling_topics(body, call);
    cnk_json_line(body);
    cnk_json_object(body, "config");
    while (call->shows_config && chronik_event_next_value(e, &name, &value) == 1) {
        cnk_json_line(body);
        cnk_json_key_text(body, cnk_text_of(name));
        cnk_json_string(body, NULL, value);
    }
    cnk_json_object_end(body);
}

static void put_done(cnk_writer *body, chronik_event *e, const topic_call *call) {
    (void)call;
    cnk_json_object(body, NULL);
    cnk_json_int(body, "partitions", chronik_event_a(e));
}

static void put_gone(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const cnk_delete_topic *topic = &cnk_call_of(e)->u.delete_.topic;
    (void)call;
    cnk_json_object(body, NULL);
    cnk_manage_put_id(body, "id", &topic->topic_id);
    if (topic->restorable_until_ms > 0)
        cnk_json_int(body, "restorable_until_ms", topic->restorable_until_ms);
    else
        cnk_json_string(body, "final", topic->final);
}

static void put_type(cnk_writer *body, const chronik_event *e, size_t group) {
    cnk_json_string(body, "type", cnk_group_type_names[cnk_client_group_details(cnk_call_of(e))->types[group]]);
}

static void put_counts(cnk_writer *body, bool known, const cnk_queue_survey *queue, const cnk_share_counts *counts) {
    for (size_t i = 0; i < cnk_service_queue_figure_count(queue); i++)
        cnk_json_int_or_null(body, cnk_service_queue_figure_names[i], known, cnk_service_queue_figure(counts, i));
    if (counts->trouble.p) cnk_json_string(body, "trouble", counts->trouble.p);
    if (counts->letter_why.p) cnk_json_string(body, "dead_letter_error", counts->letter_why.p);
}

static void put_groups(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name, *value;
    (void)call;
    cnk_json_object(body, NULL);
    cnk_json_array(body, "groups");
    for (size_t i = 0; chronik_event_next_value(e, &name, &value) == 1; i++) {
        cnk_json_line(body);
        cnk_json_object(body, NULL);
        cnk_json_string(body, "group", name);
        cnk_json_string(body, "state", value);
        put_type(body, e, i);
        cnk_json_object_end(body);
    }
    cnk_json_array_end(body);
}

/* A group has no id, so its offsets stand for it. The sum of these does not depend on their order. */
static uint32_t digest_of_offset(const cnk_api_call *call, const chronik_event *e) {
    const cnk_meta_topic *topic = cnk_api_topic(call, chronik_event_topic(e));
    char text[CNK_UUID_TEXT_SIZE + 48] = "";
    if (topic) cnk_uuid_format(&topic->id, text);

    const size_t len = strlen(text);
    snprintf(text + len, sizeof text - len, "/%" PRId32 "/%" PRId64, chronik_event_partition(e),
             chronik_event_offset(e));
    return (uint32_t)cnk_hash_u64(cnk_crc32c(0, text, strlen(text)));
}

static void put_group(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name = "", *value = "";
    const cnk_group_details *details = cnk_client_group_details(cnk_call_of(e));
    const cnk_queue_survey *queue = details->types[0] == CNK_GROUP_SHARE ? &details->lag->queue : NULL;
    cnk_lag all = {0};
    uint32_t digest = 0;
    (void)chronik_event_next_value(e, &name, &value);
    cnk_json_object(body, NULL);
    cnk_json_string(body, "group", name);
    cnk_json_string(body, "state", value);
    put_type(body, e, 0);
    while (chronik_event_next_value(e, &name, &value) == 1)
        if (strcmp(name, "type") != 0 && strcmp(name, "trouble") != 0)
            cnk_json_raw(body, name, value); /* the others are numbers */
    for (size_t i = 0; queue && i < cnk_service_queue_figure_count(queue) && chronik_event_missing(e) > 0; i++)
        cnk_json_int_or_null(body, cnk_service_queue_figure_names[i], false, 0);
    cnk_json_array(body, "partitions");
    for (const cnk_group_lag *row = details->lag->rows; chronik_event_next_partition(e) == 1; row++) {
        cnk_json_line(body);
        cnk_json_object(body, NULL);
        cnk_json_string(body, "topic", chronik_event_topic(e));
        cnk_json_int(body, "partition", chronik_event_partition(e));
        cnk_json_int(body, "offset", chronik_event_offset(e));
        cnk_json_int_or_null(body, "end", is_known(e), row->end);
        cnk_service_lag_put(body, is_known(e), row->lag);
        if (queue) put_counts(body, is_known(e), queue, row->queue);
        cnk_json_object_end(body);
        all = cnk_lag_sum(all, row->lag);
        digest += digest_of_offset(&call->base, e);
    }
    cnk_json_array_end(body);
    cnk_service_lag_put(body, chronik_event_missing(e) == 0, all);
    if (cnk_http_arg_number(&call->base.arguments, "digest", 0))
        cnk_json_stringf(body, "digest", "%08x", (unsigned)digest);
}

static void answer(cnk_service_task *task) {
    topic_call *call = cnk_api_call_of(task);
    cnk_api_call *base = &call->base;
    if (task->error) {
        cnk_api_fail(base, task->error, task->text);
        return;
    }

    call->put(&base->body, base->event, call);

    const client_call *from = cnk_call_of(base->event);
    for (size_t i = 0; from && i < from->row_count; i++) {
        const client_row *row = &from->rows[i];
        if (cnk_client_is_missing(row->error))
            cnk_api_missing_add(&base->missing, row->topic, row->partition, row->node,
                                row->text ? row->text : chronik_strerror(row->error));
    }
    cnk_api_answer(base, cnk_api_missing_close(&base->missing, "missing", call->status, &base->body));
}

/* `rc` is the result of starting a call of lib/node/client. */
static int await(cnk_api_call *base, int rc, int status, put_answer *put) {
    topic_call *call = (topic_call *)base;
    call->status = status;
    call->put = put;
    return cnk_api_events_await(base, rc, answer);
}

/* ---- requests with a body ---------------------------------------------------------------------------------------------- */

typedef struct wish {
    const char *topic;
    chronik_topic_options options;
    const char *settings[2 * SETTINGS_MAX + 1];
    char why[200];
} wish;

static bool take_number(wish *w, const cnk_json_value *v, long max, long *ret) {
    char *end = NULL;
    const long n = v->type == CNK_JSON_NUMBER ? strtol(v->text.p, &end, 10) : 0;
    const bool ok = end && *end == '\0' && n >= 1 && n <= max;
    if (!ok) snprintf(w->why, sizeof w->why, "%.40s must be a whole number from 1 to %ld", v->name.p, max);
    *ret = n;
    return ok;
}

static bool take_config(wish *w, const cnk_json_value *config, bool changes) {
    size_t n = 0;
    if (config->type != CNK_JSON_OBJECT || config->count > SETTINGS_MAX) {
        snprintf(w->why, sizeof w->why, "config must be an object with up to %d options", SETTINGS_MAX);
        return false;
    }
    for (const cnk_json_value *v = config->first; v; v = v->next) {
        const bool plain =
            v->type != CNK_JSON_OBJECT && v->type != CNK_JSON_ARRAY && (changes || v->type != CNK_JSON_NULL);
        if (!plain) snprintf(w->why, sizeof w->why, "the option %.80s needs a string or a number", v->name.p);
        if (!plain) return false;
        w->settings[n++] = v->name.p;
        w->settings[n++] = v->type == CNK_JSON_NULL    ? "default"
                           : v->type == CNK_JSON_TRUE  ? "true"
                           : v->type == CNK_JSON_FALSE ? "false"
                                                       : v->text.p;
    }
    w->options.settings = w->settings;
    return true;
}

static bool take_member(wish *w, const cnk_json_value *v, bool changes) {
    long n = 0;
    if (!changes && strcmp(v->name.p, "topic") == 0 && v->type == CNK_JSON_STRING && strlen(v->text.p) == v->text.len) {
        w->topic = v->text.p;
        return true;
    }
    if (strcmp(v->name.p, "partitions") == 0) {
        if (!take_number(w, v, INT32_MAX, &n)) return false;
        w->options.partitions = (int32_t)n;
        return true;
    }
    if (!changes && strcmp(v->name.p, "replication_factor") == 0) {
        if (!take_number(w, v, INT16_MAX, &n)) return false;
        w->options.replication = (int16_t)n;
        return true;
    }
    if (strcmp(v->name.p, "config") == 0) return take_config(w, v, changes);
    snprintf(w->why, sizeof w->why, "the request takes %spartitions%s and config, not %.60s", changes ? "" : "topic, ",
             changes ? "" : ", replication_factor", v->name.p);
    return false;
}

/* False: w->why says what is wrong. */
static bool read_wish(const cnk_http_request *r, bool changes, cnk_arena *arena, wish *w) {
    const cnk_json_value *body = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    *w = (wish){.options = CHRONIK_TOPIC_OPTIONS_INIT};
    if (cnk_json_tree_unique(r->content.p, r->content.len, arena, &err, &body) || body->type != CNK_JSON_OBJECT) {
        snprintf(w->why, sizeof w->why, "the request needs a JSON object%s%.150s", err.text[0] ? ": " : "", err.text);
        return false;
    }
    for (const cnk_json_value *v = body->first; v; v = v->next)
        if (!take_member(w, v, changes)) return false;
    if (!changes && !w->topic) snprintf(w->why, sizeof w->why, "the topic's name is missing: \"topic\"");
    return changes || w->topic;
}

/* The rights of CreateTopics, CreatePartitions and IncrementalAlterConfigs. A change of nothing counts as one of options. */
static bool authorize_wish(const cnk_http_request *r, const cnk_context *user, const wish *w) {
    const bool grows = w->options.partitions > 0;
    if (w->topic)
        return cnk_shard_may_create_topic(user, cnk_text_of(w->topic)) ||
               cnk_api_authorize(r, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, w->topic);
    if (grows && !cnk_api_authorize(r, CNK_RIGHT_ALTER, CNK_RESOURCE_TOPIC, r->name)) return false;
    return (grows && !w->options.settings) ||
           cnk_api_authorize(r, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_TOPIC, r->name);
}

/* It changes the topic that the path names, or else makes one. */
static int change_run(cnk_api_call *call, cnk_http_request *r) {
    const bool changes = r->name[0];
    const cnk_context *user = &call->caller.context;
    chronik_node *node = cnk_runtime_node(call->rt);
    chronik_queue *queue = cnk_api_events_queue(call);
    wish w;

    if (!queue) return cnk_http_refuse(r, 503, "out of memory");
    if (!read_wish(r, changes, &call->arena, &w)) return cnk_http_refuse(r, 400, w.why);
    if (!authorize_wish(r, user, &w)) return 403;

    if (!changes)
        return await(call, cnk_client_topic_create_for(node, user, w.topic, &w.options, queue, call), 201, put_done);

    const cnk_meta_topic *topic = cnk_api_topic(call, r->name);
    const int status = cnk_rest_topic_check_id(r, topic);
    if (status != 200) return status;

    const cnk_uuid *id = topic && cnk_http_arg_text(r->arguments, "id").p ? &topic->id : NULL;
    return await(call, cnk_client_topic_alter_for(node, user, r->name, id, &w.options, queue, call), 200, put_done);
}

/* ---- the others --------------------------------------------------------------------------------------------------------- */

int cnk_rest_topic_check_id(const cnk_http_request *r, const cnk_meta_topic *topic) {
    const cnk_text text = cnk_http_arg_text(r->arguments, "id");
    cnk_uuid id;
    if (!text.p) return 200;

    if (cnk_uuid_parse(text.p, &id) != 0)
        return cnk_http_refuse(r, 400, "id must be a topic's id of 22 characters, so nothing was changed");
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");
    if (cnk_uuid_equal(&id, &topic->id)) return 200;
    return cnk_http_refuse(r, 409, "another topic has this name now, so nothing was changed");
}

static int delete_run(cnk_api_call *call, cnk_http_request *r) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(call->task.shard), r->name, strlen(r->name));
    const int status = cnk_rest_topic_check_id(r, topic);
    if (status != 200) return status;

    chronik_queue *queue = cnk_api_events_queue(call);
    if (!queue) return cnk_http_refuse(r, 503, "out of memory");

    const cnk_uuid *id = topic && cnk_http_arg_text(r->arguments, "id").p ? &topic->id : NULL;
    const bool purges = cnk_http_arg_number(r->arguments, "purge", 0);
    const int rc = cnk_client_topic_delete_for(cnk_runtime_node(call->rt), &call->caller.context, r->name, id, purges,
                                               queue, call);
    return await(call, rc, 200, put_gone);
}

static int topics_run(cnk_api_call *call, cnk_http_request *r) {
    const cnk_context *user = &call->caller.context;
    const char *name = r->name[0] ? r->name : NULL;
    chronik_queue *queue = cnk_api_events_queue(call);
    if (!queue) return cnk_http_refuse(r, 503, "out of memory");

    ((topic_call *)call)->shows_config =
        cnk_shard_may_use(user, CNK_RIGHT_DESCRIBE_CONFIGS, CNK_RESOURCE_TOPIC, cnk_text_of(r->name));
    const int rc =
        cnk_client_topic_describe_for(cnk_runtime_node(call->rt), user, CNK_API_PATIENCE_MS, name, queue, call);
    return await(call, rc, 200, name ? put_topic : put_topics);
}

static int groups_run(cnk_api_call *call, cnk_http_request *r) {
    const char *name = r->name[0] ? r->name : NULL;
    chronik_queue *queue = cnk_api_events_queue(call);
    if (!queue) return cnk_http_refuse(r, 503, "out of memory");

    const int rc = cnk_client_group_describe_for(cnk_runtime_node(call->rt), &call->caller.context, CNK_API_PATIENCE_MS,
                                                 name, queue, call);
    return await(call, rc, 200, name ? put_group : put_groups);
}

const cnk_api_handler cnk_rest_topic_change = {.size = sizeof(topic_call), .run = change_run};
const cnk_api_handler cnk_rest_topic_delete = {.size = sizeof(topic_call), .run = delete_run};
const cnk_api_handler cnk_rest_topics_get = {.size = sizeof(topic_call), .run = topics_run};
const cnk_api_handler cnk_rest_groups_get = {.size = sizeof(topic_call), .run = groups_run};
