/* Topics and groups over HTTP: the calls of chronik/node.h. Their events come to a queue of this file's, which shard 0's loop watches.
 *
 *     GET    /admin/topics            {"topics":[{"topic":"orders","partitions":6,"messages":48121}]}
 *     POST   /admin/topics            makes one: {"topic":"orders","partitions":6,"replication_factor":3,"config":{"retention.ms":"86400000"}}
 *     GET    /admin/topics/{topic}    its partitions, and its options as they are in force
 *     PATCH  /admin/topics/{topic}    {"partitions":12,"config":{"retention.ms":null}}: null goes back to the default
 *     DELETE /admin/topics/{topic}
 *     GET    /admin/groups            {"groups":[{"group":"billing","state":"Stable"}]}
 *     GET    /admin/groups/{group}    how far it is
 *
 * Answers leave out the topics, groups and options that a user may not describe.
 *
 * Owner: shard 0's thread. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/json.h"
#include "node/internal.h"

enum { SETTINGS_MAX = 64, PATIENCE_MS = 30000 };

typedef struct topic_call topic_call;
typedef void put_answer(cnk_writer *body, chronik_event *event, const topic_call *call);

struct topic_call {
    cnk_list link;
    struct http_conn *waiter; /* NULL: gone */
    int status;               /* of success */
    put_answer *put;
    node_caller caller;
    bool shows_config; /* of the topic that the path names */
};

struct node_topic_calls {
    chronik_queue *queue;
    chronik_watch *watch;
    const chronik_loop *loop;
    cnk_list open;
};

/* ---- answers ---------------------------------------------------------------------------------------------------------- */

static int status_of(int error) {
    switch (error) {
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EGROUPNOTFOUND: return 404;
    case CHRONIK_ETOPICEXISTS: return 409;
    case CHRONIK_ENOMEM:
    case CHRONIK_ENOSPC:
    case CHRONIK_EAGAIN:
    case CHRONIK_EBUSY:
    case CHRONIK_EFENCED:
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_ESHUTDOWN:
    case CHRONIK_ENOTLEADER:
    case CHRONIK_ENOTCONTROLLER:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORLOADING: return 503;
    default: return 400;
    }
}

static void put_error(cnk_writer *body, int error, const char *text) {
    const char *why = text && text[0] ? text : chronik_strerror(error);
    cnk_put(body, "{\"error\":");
    cnk_json_write(body, why, strlen(why));
    cnk_put(body, "}\n");
}

static void put_text(cnk_writer *body, const char *text) { cnk_json_write(body, text, strlen(text)); }

static bool sees(const topic_call *call, cnk_resource resource, const char *name) {
    return cnk_node_caller_sees(&call->caller, resource, (cnk_text){name, strlen(name)});
}

static void put_topics(cnk_writer *body, chronik_event *e, const topic_call *call) {
    char last[CNK_TOPIC_NAME_MAX + 1] = "";
    int64_t partitions = 0, messages = 0;
    bool more = chronik_event_next_partition(e) == 1;
    cnk_put(body, "{\"topics\":[");
    for (size_t shown = 0; more;) {
        snprintf(last, sizeof last, "%s", chronik_event_topic(e));
        for (partitions = messages = 0; more && strcmp(last, chronik_event_topic(e)) == 0; partitions++) {
            messages += chronik_event_end_offset(e) - chronik_event_start_offset(e);
            more = chronik_event_next_partition(e) == 1;
        }
        if (!sees(call, CNK_RESOURCE_TOPIC, last)) continue;
        cnk_node_putf(body, "%s\n{\"topic\":\"%s\",\"partitions\":%" PRId64 ",\"messages\":%" PRId64 "}",
                      shown++ ? "," : "", last, partitions, messages);
    }
    cnk_put(body, "]}\n");
}

static void put_topic(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name, *value;
    cnk_node_putf(body, "{\"partitions\":[");
    for (bool first = true; chronik_event_next_partition(e) == 1; first = false)
        cnk_node_putf(body, "%s\n{\"partition\":%" PRId32 ",\"start\":%" PRId64 ",\"end\":%" PRId64 "}",
                      first ? "" : ",", chronik_event_partition(e), chronik_event_start_offset(e),
                      chronik_event_end_offset(e));
    cnk_put(body, "],\n\"config\":{");
    for (bool first = true; call->shows_config && chronik_event_next_value(e, &name, &value) == 1; first = false) {
        cnk_node_putf(body, "%s\n\"%s\":", first ? "" : ",", name);
        put_text(body, value);
    }
    cnk_put(body, "}}\n");
}

static void put_done(cnk_writer *body, chronik_event *e, const topic_call *call) {
    (void)call;
    cnk_node_putf(body, "{\"partitions\":%" PRId64 "}\n", chronik_event_a(e));
}

static void put_gone(cnk_writer *body, chronik_event *e, const topic_call *call) {
    (void)e, (void)call;
    cnk_put(body, "{}\n");
}

static void put_groups(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name, *value;
    cnk_put(body, "{\"groups\":[");
    for (size_t shown = 0; chronik_event_next_value(e, &name, &value) == 1;) {
        if (!sees(call, CNK_RESOURCE_GROUP, name)) continue;
        cnk_put(body, shown++ == 0 ? "\n{\"group\":" : ",\n{\"group\":");
        put_text(body, name);
        cnk_put(body, ",\"state\":");
        put_text(body, value);
        cnk_put(body, "}");
    }
    cnk_put(body, "]}\n");
}

static void put_group(cnk_writer *body, chronik_event *e, const topic_call *call) {
    const char *name = "", *value = "";
    int64_t all = 0;
    (void)chronik_event_next_value(e, &name, &value);
    cnk_put(body, "{\"group\":");
    put_text(body, name);
    cnk_put(body, ",\"state\":");
    put_text(body, value);
    cnk_put(body, ",\"partitions\":[");
    for (size_t shown = 0; chronik_event_next_partition(e) == 1;) {
        if (!sees(call, CNK_RESOURCE_TOPIC, chronik_event_topic(e))) continue;
        const int64_t start = chronik_event_start_offset(e), end = chronik_event_end_offset(e);
        const int64_t next = chronik_event_offset(e) < start ? start : chronik_event_offset(e);
        const int64_t lag = end > next ? end - next : 0;
        cnk_node_putf(body,
                      "%s\n{\"topic\":\"%s\",\"partition\":%" PRId32 ",\"offset\":%" PRId64 ",\"end\":%" PRId64
                      ",\"lag\":%" PRId64 "}",
                      shown++ ? "," : "", chronik_event_topic(e), chronik_event_partition(e), chronik_event_offset(e),
                      end, lag);
        all += lag;
    }
    cnk_node_putf(body, "],\"lag\":%" PRId64 "}\n", all);
}

/* ---- calls ------------------------------------------------------------------------------------------------------------ */

static void answer(topic_call *call, chronik_event *event) {
    const int error = chronik_event_error(event);
    cnk_writer body;
    cnk_writer_growing(&body, 0);
    if (error)
        put_error(&body, error, chronik_event_text(event));
    else
        call->put(&body, event, call);
    if (call->waiter)
        cnk_node_http_answer_with(call->waiter, error ? status_of(error) : call->status, "application/json", &body);
    cnk_writer_free(&body);
    cnk_list_remove(&call->link);
    cnk_free(call);
}

static void on_events(void *arg, unsigned events) {
    const struct node_topic_calls *t = arg;
    chronik_event *event = NULL;
    (void)events;
    while (chronik_queue_poll(t->queue, 0, &event) == 1 && event) {
        answer(chronik_event_opaque(event), event);
        chronik_event_free(event);
    }
}

static struct node_topic_calls *calls_of(chronik_node *node) {
    if (node->topic_calls) return node->topic_calls;
    struct node_topic_calls *t = cnk_calloc(1, sizeof *t);
    if (!t) return NULL;
    t->loop = node->shards[0].loop;
    cnk_list_init(&t->open);
    int rc = chronik_queue_new(NULL, &t->queue);
    if (!rc) rc = t->loop->ops->watch_new(t->loop->self, chronik_queue_fd(t->queue), on_events, t, &t->watch);
    if (rc) {
        chronik_queue_free(t->queue);
        cnk_free(t);
        return NULL;
    }
    t->loop->ops->watch_set(t->loop->self, t->watch, CHRONIK_WATCH_READ);
    return node->topic_calls = t;
}

void cnk_node_topic_calls_free(chronik_node *node) {
    struct node_topic_calls *t = node->topic_calls;
    if (!t) return;
    t->loop->ops->watch_free(t->loop->self, t->watch);
    for (cnk_list *l; (l = cnk_list_pop_front(&t->open)) != NULL;) cnk_free(CNK_CONTAINER(l, topic_call, link));
    chronik_queue_free(t->queue);
    cnk_free(t);
    node->topic_calls = NULL;
}

void cnk_node_topic_calls_gone(const chronik_node *node, const struct http_conn *waiter) {
    if (!node->topic_calls) return;
    CNK_LIST_EACH (l, &node->topic_calls->open) {
        topic_call *call = CNK_CONTAINER(l, topic_call, link);
        if (call->waiter == waiter) call->waiter = NULL;
    }
}

static topic_call *call_new(const node_http_request *r, int status, put_answer *put) {
    struct node_topic_calls *t = calls_of(r->node);
    topic_call *call = t ? cnk_calloc(1, sizeof *call) : NULL;
    if (!call) return NULL;
    *call = (topic_call){.waiter = r->waiter, .status = status, .put = put};
    cnk_node_caller_init(&call->caller, r);
    call->shows_config = cnk_may_use(&call->caller.context, CNK_RIGHT_DESCRIBE_CONFIGS, CNK_RESOURCE_TOPIC,
                                     (cnk_text){r->name, strlen(r->name)});
    cnk_list_push_back(&t->open, &call->link);
    return call;
}

/* What the call has said at once. */
static int begun(const node_http_request *r, topic_call *call, int rc) {
    if (rc == 0) {
        cnk_node_http_wait(r->waiter, PATIENCE_MS);
        return NODE_HTTP_LATER;
    }
    cnk_list_remove(&call->link);
    cnk_free(call);
    put_error(r->body, rc, NULL);
    return status_of(rc);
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
    if (!ok) snprintf(w->why, sizeof w->why, "%.40s is a whole number from 1 to %ld", v->name.p, max);
    *ret = n;
    return ok;
}

static bool take_config(wish *w, const cnk_json_value *config, bool changes) {
    size_t n = 0;
    if (config->type != CNK_JSON_OBJECT || config->count > SETTINGS_MAX) {
        snprintf(w->why, sizeof w->why, "config is an object with up to %d options", SETTINGS_MAX);
        return false;
    }
    for (const cnk_json_value *v = config->first; v; v = v->next) {
        const bool plain =
            v->type != CNK_JSON_OBJECT && v->type != CNK_JSON_ARRAY && (changes || v->type != CNK_JSON_NULL);
        if (!plain) snprintf(w->why, sizeof w->why, "the option %.80s needs a text or a number", v->name.p);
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
    snprintf(w->why, sizeof w->why, "it takes %spartitions%s and config, not %.60s", changes ? "" : "topic, ",
             changes ? "" : ", replication_factor", v->name.p);
    return false;
}

/* False: w->why says what is wrong. */
static bool read_wish(const node_http_request *r, bool changes, wish *w) {
    const cnk_json_value *body = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    *w = (wish){.options = CHRONIK_TOPIC_OPTIONS_INIT};
    cnk_arena_init(&w->arena, 4096, 0);
    if (cnk_json_tree(r->content.p, r->content.len, &w->arena, &err, &body) || body->type != CNK_JSON_OBJECT) {
        snprintf(w->why, sizeof w->why, "the request needs a JSON object%s%.150s", err.text[0] ? ": " : "", err.text);
        return false;
    }
    for (const cnk_json_value *v = body->first; v; v = v->next)
        if (!take_member(w, v, changes)) return false;
    if (!changes && !w->topic) snprintf(w->why, sizeof w->why, "the topic's name is missing: \"topic\"");
    return changes || w->topic;
}

/* The rights of CreateTopics, CreatePartitions and IncrementalAlterConfigs. A change of nothing counts as one of options. */
static bool may_wish(const node_http_request *r, const topic_call *call, const wish *w) {
    const cnk_text cluster = {CNK_CLUSTER_NAME, sizeof CNK_CLUSTER_NAME - 1};
    const bool grows = w->options.partitions > 0;
    if (w->topic)
        return cnk_may_use(&call->caller.context, CNK_RIGHT_CREATE, CNK_RESOURCE_CLUSTER, cluster) ||
               cnk_node_may(r, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, w->topic);
    if (grows && !cnk_node_may(r, CNK_RIGHT_ALTER, CNK_RESOURCE_TOPIC, r->name)) return false;
    return (grows && !w->options.settings) || cnk_node_may(r, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_TOPIC, r->name);
}

static int with_wish(node_http_request *r, bool changes) {
    wish *w = cnk_malloc(sizeof *w);
    topic_call *call = w ? call_new(r, changes ? 200 : 201, put_done) : NULL;
    if (!call) {
        cnk_free(w);
        return cnk_node_http_refuse(r, 503, "out of memory");
    }
    int status;
    const bool valid = read_wish(r, changes, w);
    if (valid && may_wish(r, call, w)) {
        chronik_queue *queue = r->node->topic_calls->queue;
        const cnk_context *user = &call->caller.context;
        status = begun(r, call,
                       changes ? cnk_topic_alter_for(r->node, user, r->name, &w->options, queue, call)
                               : cnk_topic_create_for(r->node, user, w->topic, &w->options, queue, call));
    } else {
        cnk_list_remove(&call->link);
        cnk_free(call);
        status = valid ? 403 : cnk_node_http_refuse(r, 400, w->why);
    }
    cnk_arena_free(&w->arena);
    cnk_free(w);
    return status;
}

int cnk_node_topic_post(node_http_request *r) { return with_wish(r, false); }
int cnk_node_topic_patch(node_http_request *r) { return with_wish(r, true); }

/* ---- the others --------------------------------------------------------------------------------------------------------- */

static int without_body(node_http_request *r, put_answer *put,
                        int (*ask)(chronik_node *node, const char *name, chronik_queue *queue, void *opaque)) {
    topic_call *call = call_new(r, 200, put);
    if (!call) return cnk_node_http_refuse(r, 503, "out of memory");
    return begun(r, call, ask(r->node, r->name[0] ? r->name : NULL, r->node->topic_calls->queue, call));
}

static int delete_topic(chronik_node *node, const char *name, chronik_queue *queue, void *call) {
    return cnk_topic_delete_for(node, &((topic_call *)call)->caller.context, name, queue, call);
}

int cnk_node_topics_get(node_http_request *r) { return without_body(r, put_topics, chronik_topic_describe); }
int cnk_node_topic_get(node_http_request *r) { return without_body(r, put_topic, chronik_topic_describe); }
int cnk_node_topic_delete(node_http_request *r) { return without_body(r, put_gone, delete_topic); }
int cnk_node_groups_get(node_http_request *r) { return without_body(r, put_groups, chronik_group_describe); }
int cnk_node_group_get(node_http_request *r) { return without_body(r, put_group, chronik_group_describe); }
