/* Topics and groups over HTTP: the calls of chronik/node.h.
 *
 *     GET    /admin/topics            {"topics":[{"topic":"orders","partitions":6,"messages":48121}]}
 *     POST   /admin/topics            makes one: {"topic":"orders","partitions":6,"replication_factor":3,"config":{"retention.ms":"86400000"}}
 *     GET    /admin/topics/{topic}    its partitions, and its options as they are in force
 *     PATCH  /admin/topics/{topic}    {"partitions":12,"config":{"retention.ms":null}}: null goes back to the default
 *     DELETE /admin/topics/{topic}    {"id":"…","restorable_until_ms":1798192800000}; ?purge=true makes it final
 *     GET    /admin/groups            {"groups":[{"group":"billing","state":"Stable","type":"classic"}]}
 *     GET    /admin/groups/{group}    how far it is
 *
 * Answers leave out the topics, groups and options that a user may not describe. missing.h has the form of incomplete ones.
 *
 * Owner: shard 0's thread. */
#include "http/rest/admin_topics.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/api/access.h"
#include "node/api/api.h"
#include "node/api/events.h"
#include "node/api/missing.h"
#include "node/client/call_groups.h"
#include "node/client/call_topics.h"
#include "node/client/description.h"
#include "node/manage/tally.h"
#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

enum { SETTINGS_MAX = 64 };

typedef struct topic_call topic_call;
/* Leaves the object open, for put_end. */
typedef void put_answer(cnk_writer *body, chronik_event *event, const topic_call *call);

struct topic_call {
    rest_call http;
    int status; /* of success */
    put_answer *put;
    bool partial;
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
        cnk_json_string(body, "final", topic->final ? topic->final : cnk_meta_final_text(CNK_FINAL_OLD_NODES));
}

static void put_type(cnk_writer *body, const chronik_event *e, size_t group) {
    cnk_json_string(body, "type", cnk_group_type_names[cnk_client_group_details(cnk_call_of(e))->types[group]]);
}

static void put_counts(cnk_writer *body, bool known, const cnk_share_counts *counts) {
    for (size_t i = 0; i < CNK_QUEUE_FIGURES; i++)
        cnk_json_int_or_null(body, cnk_client_queue_figure_names[i], known, cnk_client_queue_figure(counts, i));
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

static void put_group(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name = "", *value = "";
    const cnk_queue_survey *queue = cnk_client_group_details(cnk_call_of(e))->queue;
    int64_t all = 0;
    (void)call;
    (void)chronik_event_next_value(e, &name, &value);
    cnk_json_object(body, NULL);
    cnk_json_string(body, "group", name);
    cnk_json_string(body, "state", value);
    put_type(body, e, 0);
    while (chronik_event_next_value(e, &name, &value) == 1)
        if (strcmp(name, "type") != 0 && strcmp(name, "trouble") != 0)
            cnk_json_raw(body, name, value); /* the others are numbers */
    for (size_t i = 0; i < CNK_QUEUE_FIGURES && queue && chronik_event_missing(e) > 0; i++)
        cnk_json_int_or_null(body, cnk_client_queue_figure_names[i], false, 0);
    cnk_json_array(body, "partitions");
    for (size_t shown = 0; chronik_event_next_partition(e) == 1; shown++) {
        const int64_t start = chronik_event_start_offset(e), end = chronik_event_end_offset(e);
        const int64_t next = chronik_event_offset(e) < start ? start : chronik_event_offset(e);
        const cnk_share_counts *counts = queue ? &queue->rows[shown].counts : NULL;
        const int64_t lag = counts ? counts->lag : end > next ? end - next : 0;
        cnk_json_line(body);
        cnk_json_object(body, NULL);
        cnk_json_string(body, "topic", chronik_event_topic(e));
        cnk_json_int(body, "partition", chronik_event_partition(e));
        cnk_json_int(body, "offset", chronik_event_offset(e));
        cnk_json_int_or_null(body, "end", is_known(e), end);
        cnk_json_int_or_null(body, "lag", is_known(e), lag);
        if (counts) put_counts(body, is_known(e), counts);
        cnk_json_object_end(body);
        all += lag;
    }
    cnk_json_array_end(body);
    cnk_json_int_or_null(body, "lag", chronik_event_missing(e) == 0, all);
}

static int put_end(cnk_writer *body, const chronik_event *e, const topic_call *call) {
    const client_call *from = cnk_call_of(e);
    api_missing missing;
    cnk_api_missing_init(&missing, call->partial);
    for (size_t i = 0; from && i < from->row_count; i++) {
        const client_row *row = &from->rows[i];
        if (cnk_client_is_missing(row->error))
            cnk_api_missing_add(&missing, row->topic, row->partition, row->node,
                                row->text ? row->text : chronik_strerror(row->error));
    }
    const int status = cnk_api_missing_close(&missing, "missing", call->status, body);
    cnk_api_missing_free(&missing);
    return status;
}

/* ---- calls ------------------------------------------------------------------------------------------------------------ */

static int answer(const rest_call *http, chronik_event *event, int error, const char *why, cnk_writer *body) {
    const topic_call *call = (const topic_call *)http;
    if (!error) {
        call->put(body, event, call);
        return put_end(body, event, call);
    }
    cnk_json_message(body, "error", why);
    return cnk_rest_status_of(error);
}

static topic_call *call_new(const cnk_http_request *r, int status, put_answer *put) {
    topic_call *call = cnk_rest_call_new(r, sizeof *call, answer);
    if (!call) return NULL;
    call->status = status;
    call->put = put;
    call->partial = cnk_api_takes_partial(r);
    call->shows_config = cnk_shard_may_use(&call->http.caller.context, CNK_RIGHT_DESCRIBE_CONFIGS, CNK_RESOURCE_TOPIC,
                                           (cnk_text){r->name, strlen(r->name)});
    return call;
}

/* ---- requests with a body ---------------------------------------------------------------------------------------------- */

typedef struct wish {
    cnk_arena arena;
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
static bool read_wish(const cnk_http_request *r, bool changes, wish *w) {
    const cnk_json_value *body = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    *w = (wish){.options = CHRONIK_TOPIC_OPTIONS_INIT};
    cnk_arena_init(&w->arena, 4096, 0);
    if (cnk_json_tree_unique(r->content.p, r->content.len, &w->arena, &err, &body) || body->type != CNK_JSON_OBJECT) {
        snprintf(w->why, sizeof w->why, "the request needs a JSON object%s%.150s", err.text[0] ? ": " : "", err.text);
        return false;
    }
    for (const cnk_json_value *v = body->first; v; v = v->next)
        if (!take_member(w, v, changes)) return false;
    if (!changes && !w->topic) snprintf(w->why, sizeof w->why, "the topic's name is missing: \"topic\"");
    return changes || w->topic;
}

/* The rights of CreateTopics, CreatePartitions and IncrementalAlterConfigs. A change of nothing counts as one of options. */
static bool authorize_wish(const cnk_http_request *r, const topic_call *call, const wish *w) {
    const cnk_text cluster = {CNK_CLUSTER_NAME, sizeof CNK_CLUSTER_NAME - 1};
    const bool grows = w->options.partitions > 0;
    if (w->topic)
        return cnk_shard_may_use(&call->http.caller.context, CNK_RIGHT_CREATE, CNK_RESOURCE_CLUSTER, cluster) ||
               cnk_api_authorize(r, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, w->topic);
    if (grows && !cnk_api_authorize(r, CNK_RIGHT_ALTER, CNK_RESOURCE_TOPIC, r->name)) return false;
    return (grows && !w->options.settings) ||
           cnk_api_authorize(r, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_TOPIC, r->name);
}

static int with_wish(cnk_http_request *r, bool changes) {
    wish *w = cnk_malloc(sizeof *w);
    topic_call *call = w ? call_new(r, changes ? 200 : 201, put_done) : NULL;
    if (!call) {
        cnk_free(w);
        return cnk_http_refuse(r, 503, "out of memory");
    }
    int status;
    const bool valid = read_wish(r, changes, w);
    if (valid && authorize_wish(r, call, w)) {
        chronik_queue *queue = call->http.queue;
        const cnk_context *user = &call->http.caller.context;
        status = cnk_rest_call_begun(r, &call->http,
                                     changes ? cnk_client_topic_alter_for(cnk_runtime_node(cnk_api_of(r)->rt), user,
                                                                          r->name, &w->options, queue, call)
                                             : cnk_client_topic_create_for(cnk_runtime_node(cnk_api_of(r)->rt), user,
                                                                           w->topic, &w->options, queue, call));
    } else {
        cnk_rest_call_free(&call->http);
        status = valid ? 403 : cnk_http_refuse(r, 400, w->why);
    }
    cnk_arena_free(&w->arena);
    cnk_free(w);
    return status;
}

int cnk_rest_topic_post(cnk_http_request *r) { return with_wish(r, false); }
int cnk_rest_topic_patch(cnk_http_request *r) { return with_wish(r, true); }

/* ---- the others --------------------------------------------------------------------------------------------------------- */

static int without_body(cnk_http_request *r, put_answer *put,
                        int (*ask)(chronik_node *node, const char *name, chronik_queue *queue, void *opaque)) {
    topic_call *call = call_new(r, 200, put);
    if (!call) return cnk_http_refuse(r, 503, "out of memory");
    return cnk_rest_call_begun(
        r, &call->http, ask(cnk_runtime_node(cnk_api_of(r)->rt), r->name[0] ? r->name : NULL, call->http.queue, call));
}

int cnk_rest_topic_check_id(const cnk_http_request *r, const cnk_meta_topic *topic) {
    char text[CNK_HTTP_TARGET_MAX];
    cnk_uuid id;
    if (!cnk_http_parameter(r->query, "id", text) && !cnk_http_query_has(r->query, "id=") &&
        !cnk_http_query_has(r->query, "id"))
        return 200;
    if (cnk_uuid_parse(text, &id) != 0)
        return cnk_http_refuse(r, 400, "id must be a topic's id of 22 characters, so nothing was changed");
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic");
    if (cnk_uuid_equal(&id, &topic->id)) return 200;
    return cnk_http_refuse(r, 409, "another topic has this name now, so nothing was changed");
}

int cnk_rest_topic_delete(cnk_http_request *r) {
    char value[CNK_HTTP_TARGET_MAX];
    bool purge;
    if (cnk_http_flag(r->query, "purge", &purge) != 0) return cnk_http_refuse(r, 400, "purge must be true or false");

    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(cnk_shard_image(cnk_api_of(r)->rt->shards[0].broker), r->name, strlen(r->name));
    const int status = cnk_rest_topic_check_id(r, topic);
    if (status != 200) return status;
    const cnk_uuid *id = topic && cnk_http_parameter(r->query, "id", value) ? &topic->id : NULL;
    topic_call *call = call_new(r, 200, put_gone);
    if (!call) return cnk_http_refuse(r, 503, "out of memory");
    cnk_context deleter = call->http.caller.context;
    deleter.principal = cnk_text_of(cnk_api_author(r));
    return cnk_rest_call_begun(r, &call->http,
                               cnk_client_topic_delete_for(cnk_runtime_node(cnk_api_of(r)->rt), &deleter, r->name, id,
                                                           purge, call->http.queue, call));
}

static int describe_topic(chronik_node *node, const char *name, chronik_queue *queue, void *call) {
    return cnk_client_topic_describe_for(node, &((rest_call *)call)->caller.context, CNK_API_PATIENCE_MS, name, queue,
                                         call);
}

static int describe_group(chronik_node *node, const char *name, chronik_queue *queue, void *call) {
    return cnk_client_group_describe_for(node, &((rest_call *)call)->caller.context, CNK_API_PATIENCE_MS, name, queue,
                                         call);
}

int cnk_rest_topics_get(cnk_http_request *r) { return without_body(r, put_topics, describe_topic); }
int cnk_rest_topic_get(cnk_http_request *r) { return without_body(r, put_topic, describe_topic); }
int cnk_rest_groups_get(cnk_http_request *r) { return without_body(r, put_groups, describe_group); }
int cnk_rest_group_get(cnk_http_request *r) { return without_body(r, put_group, describe_group); }
