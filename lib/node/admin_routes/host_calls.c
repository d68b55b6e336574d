/* chronik_request, and the calls of chronik/admin.h that spell a request: so they share the routes' checks, limits,
 * metrics and audit log. On the host's thread. */
#include <inttypes.h>

#include <chronik/admin.h>

#include "node/dispatch/host_request.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "node/admin_routes/handlers.h"
#include "platform/base/json_writer.h"
#include "platform/base/parts.h"
#include "platform/base/put.h"
#include "platform/base/utf8.h"

static int refuse(api_host_request *q, const char *why) { return cnk_call_refuse(q->call, CHRONIK_EINVAL, why); }

/* Appends one part of a path. Its first byte is always escaped, so that a topic "admin" names no other route. */
static void put_part(cnk_writer *to, const char *name) {
    for (const char *p = name; *p; p++)
        if (p == name || (uint8_t)*p <= ' ' || strchr("%/?+&=", *p))
            cnk_putf(to, "%%%02X", (unsigned)(uint8_t)*p);
        else
            cnk_write_u8(to, (uint8_t)*p);
}

/* ---- any route ------------------------------------------------------------------------------------------------------ */

static bool is_principal(const char *text) {
    return strncmp(text, "User:", 5) == 0 && text[5] && strlen(text + 5) <= CNK_USER_BYTES_MAX;
}

static bool is_method(const char *text) {
    const size_t len = text ? strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") : 0;
    return len > 0 && len < CNK_HTTP_METHOD_MAX && !text[len];
}

static void answer_as_it_is(api_host_request *q, int status) {
    chronik_event *event = &q->call->event;
    event->a = status;
    event->b = (int64_t)q->response.len - 1;
    event->text = (const char *)q->response.data;
    cnk_call_answer(q->call, 0, NULL);
}

int chronik_request(chronik_node *node, const char *principal, const char *method, const char *path, const char *body,
                    chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, REQUEST, {principal}, {method}, {path}, {body});
    api_host_request *q;
    const int rc = cnk_api_host_new(node, CHRONIK_EVENT_DONE, CHRONIK_ROOM_ANSWERS, NULL, queue, opaque, &q);
    if (rc) return rc;
    const bool of_links = !principal && path && strncmp(path, "/admin/links", strlen("/admin/links")) == 0;
    if (cnk_part_is_left_out(CNK_PART_HTTP) && !of_links)
        return cnk_call_refuse(q->call, CHRONIK_EUNSUPPORTED, cnk_part_refusal(CNK_PART_HTTP));
    if (principal && !is_principal(principal))
        return refuse(q, "a principal is User: and a name of up to 255 bytes, such as User:alice");
    if (!is_method(method)) return refuse(q, "the method must be a word in capitals, such as GET");
    if (!path || path[0] != '/' || strpbrk(path, " \r\n"))
        return refuse(q, "the path must begin with /, and have its blanks and line breaks percent-encoded");
    q->http.method = cnk_call_text(q->call, method, strlen(method));
    if (principal) q->http.principal = cnk_call_text(q->call, principal, strlen(principal));
    if (!q->http.method || (principal && !q->http.principal)) return cnk_call_refuse(q->call, CHRONIK_ENOMEM, NULL);
    q->answer = answer_as_it_is;
    q->call->early = true;
    cnk_put(&q->target, path);
    if (body) cnk_put(&q->content, body);
    return cnk_api_host_send(q);
}

int chronik_request_sync(chronik_node *node, const char *principal, const char *method, const char *path,
                         const char *body, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    return cnk_client_await(queue, chronik_request(node, principal, method, path, body, queue, NULL), err, ret_event);
}

/* ---- search --------------------------------------------------------------------------------------------------------- */

static void put_query(cnk_writer *to, const char *query) {
    if (query[strspn(query, " \t\r\n")] == '{') {
        cnk_put(to, query);
        return;
    }
    cnk_json_object(to, NULL);
    cnk_json_int(to, "track_total_hits", 10000);
    cnk_json_object(to, "query");
    cnk_json_string(to, "plain", query);
    cnk_json_object_end(to);
    cnk_json_object_end(to);
}

int chronik_search(chronik_node *node, const char *topics, const char *query, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, SEARCH, {topics}, {query});
    api_host_request *q;
    const int rc = cnk_api_host_new(node, CHRONIK_EVENT_FOUND, CHRONIK_ROOM_ANSWERS, "POST", queue, opaque, &q);
    if (rc) return rc;
    if (topics && !topics[0]) return refuse(q, "the list of topics is empty; * means all topics");
    q->has_report = true;
    cnk_put(&q->target, "/");
    put_part(&q->target, topics ? topics : "*");
    cnk_put(&q->target, "/_search");
    put_query(&q->content, query ? query : "");
    return cnk_api_host_send(q);
}

int chronik_search_sync(chronik_node *node, const char *topics, const char *query, chronik_error *err,
                        chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_search(node, topics, query, queue, NULL), err, ret_event);
}

/* ---- deleted topics ------------------------------------------------------------------------------------------------- */

/* Begins a call whose event has the route's answer as its text. */
static int report_new(chronik_node *node, const char *method, chronik_queue *queue, void *opaque,
                      api_host_request **ret_request) {
    const int rc = cnk_api_host_new(node, CHRONIK_EVENT_DONE, CHRONIK_ROOM_CALLS, method, queue, opaque, ret_request);
    if (!rc) (*ret_request)->has_report = true;
    return rc;
}

/* Returns NULL, or what is wrong. */
static const char *fault_of(const char *topic, const char *const *settings) {
    size_t count = 0;
    while (settings && settings[count]) count++;
    if (!topic || !topic[0] || strlen(topic) > CNK_TOPIC_NAME_MAX) return "a topic's name has 1 to 249 characters";
    return count % 2 ? "the last option has no value" : NULL;
}

int chronik_topic_preview(chronik_node *node, const char *topic, const char *const *settings, chronik_queue *queue,
                          void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_PREVIEW, {topic}, {settings});
    api_host_request *q;
    const int rc = report_new(node, "GET", queue, opaque, &q);
    if (rc) return rc;
    if (fault_of(topic, settings)) return refuse(q, fault_of(topic, settings));
    cnk_put(&q->target, "/admin/topics/");
    put_part(&q->target, topic);
    cnk_put(&q->target, settings ? "/expiry?partial=true" : "/deletion?partial=true");
    for (const char *const *s = settings; s && *s; s += 2) {
        if (!s[0][0] || strpbrk(s[0], "&= \r\n")) return refuse(q, "an option's name is malformed");
        cnk_putf(&q->target, "&%s=", s[0]);
        put_part(&q->target, s[1]);
    }
    return cnk_api_host_send(q);
}

int chronik_topic_preview_sync(chronik_node *node, const char *topic, const char *const *settings, chronik_error *err,
                               chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_preview(node, topic, settings, queue, NULL), err, ret_event);
}

int chronik_topic_list_deleted(chronik_node *node, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_LIST_DELETED, {0});
    api_host_request *q;
    const int rc = report_new(node, "GET", queue, opaque, &q);
    if (rc) return rc;
    cnk_put(&q->target, "/admin/deleted-topics?partial=true");
    return cnk_api_host_send(q);
}

int chronik_topic_list_deleted_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_list_deleted(node, queue, NULL), err, ret_event);
}

static void put_restore(cnk_writer *to, const char *id, const char *const *settings, unsigned flags) {
    cnk_json_object(to, NULL);
    if (id) cnk_json_string(to, "id", id);
    cnk_json_bool(to, "replace", flags & CHRONIK_RESTORE_REPLACE);
    cnk_json_bool(to, "dry_run", flags & CHRONIK_RESTORE_DRY_RUN);
    cnk_json_bool(to, "accept_skips", flags & CHRONIK_RESTORE_ACCEPT_SKIPS);
    cnk_json_object(to, "config");
    for (const char *const *s = settings; s && *s; s += 2) {
        cnk_json_key_text(to, cnk_text_of(s[0]));
        cnk_json_string(to, NULL, s[1]);
    }
    cnk_json_object_end(to);
    cnk_json_object_end(to);
}

int chronik_topic_restore(chronik_node *node, const char *topic, const char *id, const char *const *settings,
                          unsigned flags, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_RESTORE, {topic}, {id}, {settings}, {.n = flags});
    const unsigned known = CHRONIK_RESTORE_REPLACE | CHRONIK_RESTORE_DRY_RUN | CHRONIK_RESTORE_ACCEPT_SKIPS;
    api_host_request *q;
    const int rc = report_new(node, "POST", queue, opaque, &q);
    if (rc) return rc;
    if (fault_of(topic, settings)) return refuse(q, fault_of(topic, settings));
    if (flags & ~known) return refuse(q, "the flags are CHRONIK_RESTORE_REPLACE, _DRY_RUN and _ACCEPT_SKIPS");
    cnk_put(&q->target, "/admin/deleted-topics/");
    put_part(&q->target, topic);
    cnk_put(&q->target, "/restore");
    put_restore(&q->content, id, settings, flags);
    return cnk_api_host_send(q);
}

int chronik_topic_restore_sync(chronik_node *node, const char *topic, const char *id, const char *const *settings,
                               unsigned flags, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    return cnk_client_await(queue, chronik_topic_restore(node, topic, id, settings, flags, queue, NULL), err,
                            ret_event);
}

int chronik_topic_purge(chronik_node *node, const char *topic, const char *id, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, TOPIC_PURGE, {topic}, {id});
    api_host_request *q;
    const int rc = report_new(node, "DELETE", queue, opaque, &q);
    if (rc) return rc;
    if (fault_of(topic, NULL)) return refuse(q, fault_of(topic, NULL));
    cnk_put(&q->target, "/admin/deleted-topics/");
    put_part(&q->target, topic);
    if (id) cnk_put(&q->target, "?id=");
    if (id) put_part(&q->target, id);
    return cnk_api_host_send(q);
}

int chronik_topic_purge_sync(chronik_node *node, const char *topic, const char *id, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_purge(node, topic, id, queue, NULL), err, NULL);
}

/* ---- nodes ---------------------------------------------------------------------------------------------------------- */

int chronik_cluster_change(chronik_node *node, int change, int32_t node_id, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, CLUSTER_CHANGE, {.n = change}, {.n = node_id});
    static const char *const names[] = {[CHRONIK_CLUSTER_ADD] = "add",
                                        [CHRONIK_CLUSTER_REMOVE] = "remove",
                                        [CHRONIK_CLUSTER_REPLACE] = "replace",
                                        [CHRONIK_CLUSTER_CANCEL] = "cancel"};
    const int what = change & ~(CHRONIK_CLUSTER_FORCE | CHRONIK_CLUSTER_ACCEPT_LOSS);
    api_host_request *q;
    const int rc = cnk_api_host_new(node, CHRONIK_EVENT_DONE, CHRONIK_ROOM_CALLS, "POST", queue, opaque, &q);
    if (rc) return rc;
    if (what < CHRONIK_CLUSTER_ADD || what > CHRONIK_CLUSTER_CANCEL || node_id < 0)
        return refuse(q, "give CHRONIK_CLUSTER_ADD, _REMOVE, _REPLACE or _CANCEL, and the id of a node");
    cnk_putf(&q->target, "/admin/nodes?%s=%" PRId32 "%s%s", names[what], node_id,
             change & CHRONIK_CLUSTER_FORCE ? "&force" : "",
             change & CHRONIK_CLUSTER_ACCEPT_LOSS ? "&accept-loss" : "");
    return cnk_api_host_send(q);
}

int chronik_cluster_change_sync(chronik_node *node, int change, int32_t node_id, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_cluster_change(node, change, node_id, queue, NULL), err, NULL);
}

int chronik_cluster_recover(chronik_node *node, const int32_t *lost, size_t lost_count, unsigned flags,
                            chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, CLUSTER_RECOVER, {lost}, {.n = (int64_t)(lost_count * sizeof(*lost))}, {.n = flags});
    const unsigned known = CHRONIK_RECOVER_CARRY_OUT | CHRONIK_RECOVER_EMPTY | CHRONIK_RECOVER_ACCEPT_LOSS;
    api_host_request *q;
    const int rc = cnk_api_host_new(node, CHRONIK_EVENT_DONE, CHRONIK_ROOM_CALLS, "POST", queue, opaque, &q);
    if (rc) return rc;
    q->call->early = q->has_report = true;
    if (flags & ~known) return refuse(q, "the flags are CHRONIK_RECOVER_CARRY_OUT, _EMPTY and _ACCEPT_LOSS");
    if (lost_count > CNK_META_NODES_MAX || (lost_count > 0 && !lost))
        return refuse(q, "give an array with the ids of up to 128 lost nodes");
    cnk_put(&q->target, "/admin/recover?lost=");
    for (size_t i = 0; i < lost_count; i++) cnk_putf(&q->target, "%" PRId32 ",", lost[i]);
    cnk_putf(&q->target, "%s%s%s", flags & CHRONIK_RECOVER_CARRY_OUT ? "&yes" : "",
             flags & CHRONIK_RECOVER_EMPTY ? "&empty" : "", flags & CHRONIK_RECOVER_ACCEPT_LOSS ? "&accept-loss" : "");
    return cnk_api_host_send(q);
}

int chronik_cluster_recover_sync(chronik_node *node, const int32_t *lost, size_t lost_count, unsigned flags,
                                 chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    return cnk_client_await(queue, chronik_cluster_recover(node, lost, lost_count, flags, queue, NULL), err, ret_event);
}

/* ---- users ---------------------------------------------------------------------------------------------------------- */

/* JSON would replace bytes that are not UTF-8, and so change a password. */
static bool is_text(const char *text, size_t len_max) {
    const size_t len = text ? strlen(text) : 0;
    if (len == 0 || len > len_max) return false;
    for (const uint8_t *p = (const uint8_t *)text, *end = p + len; p < end;)
        if (cnk_utf8_next(&p, end) < 0) return false;
    return true;
}

static void put_user(cnk_writer *to, const char *user, const char *password) {
    enum { ESCAPED = 6, FRAME = 32 }; /* bytes of JSON for one byte; around both texts */
    /* A buffer that grows would leave copies of the password behind. */
    (void)cnk_writer_reserve(to, ESCAPED * (strlen(user) + strlen(password)) + FRAME);
    cnk_json_object(to, NULL);
    cnk_json_string(to, "user", user);
    cnk_json_string(to, "password", password);
    cnk_json_object_end(to);
}

int chronik_user_set(chronik_node *node, const char *user, const char *password, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, USER_SET, {user}, {password});
    api_host_request *q;
    const int rc =
        cnk_api_host_new(node, CHRONIK_EVENT_DONE, CHRONIK_ROOM_CALLS, password ? "POST" : "DELETE", queue, opaque, &q);
    if (rc) return rc;
    if (!is_text(user, CNK_USER_BYTES_MAX)) return refuse(q, "a user's name must have 1 to 255 bytes of UTF-8");
    if (password && !is_text(password, CNK_MANAGE_PASSWORD_MAX))
        return refuse(q, "a password must have 1 to 1000 bytes of UTF-8");
    cnk_put(&q->target, password ? "/admin/users" : "/admin/users/");
    if (password)
        put_user(&q->content, user, password);
    else
        put_part(&q->target, user);
    return cnk_api_host_send(q);
}

int chronik_user_set_sync(chronik_node *node, const char *user, const char *password, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_user_set(node, user, password, queue, NULL), err, NULL);
}
