/* Hands a request to es_write.c or es_search.c, and answers the two by which clients test a connection:
 *
 *     GET /                  the node, and the version of Elasticsearch whose API is followed
 *     GET /_cluster/health   green; yellow if a replica is out of sync; red if a partition has no leader. Only topics that the caller may read count.
 *                            It is never green while /ready fails
 *
 * Below /_documents it also answers GET /{index}/_settings, with the numbers of shards and replicas.
 *
 * Each path also exists below /_documents, where hits are documents instead of records. It is a prefix since every client can be given one.
 * It becomes a parameter here, and reaches other nodes as that.
 *
 * Owner: shard 0's thread. */
#include "search/elastic/info.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <chronik/node.h>

#include "http/rest/routes.h"
#include "node/api/access.h"
#include "node/api/api.h"
#include "node/runtime/disk_status.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "replication/meta/roles.h"
#include "search/elastic/search.h"
#include "search/elastic/shape.h"
#include "search/elastic/write.h"
#include "search/query/hits.h"
#include "search/query/names.h"
#include "search/query/no_effect.h"

#define DOCUMENTS_PREFIX "/_documents"
#define API_VERSION "7.17.0"

enum { GREEN, YELLOW, RED, COLOURS };
static const char *const colours[COLOURS] = {"green", "yellow", "red"};

typedef struct health {
    size_t partitions, led, replicas, in_sync, moving;
} health;

static bool is_below_documents(const cnk_http_request *r) {
    return cnk_http_query_has(r->query, SEARCH_DOCUMENTS_PARAMETER);
}

static int refuse(const cnk_http_request *r, int status, const char *why) {
    cnk_query_error_put(r->body, status, why);
    return status;
}

/* Elasticsearch's Java client reads these before its first request, and fails without one of them. */
static void put_build(cnk_writer *w) {
    cnk_json_string(w, "build_hash", "unknown");
    cnk_json_string(w, "build_date", "unknown");
    cnk_json_bool(w, "build_snapshot", false);
    cnk_json_string(w, "lucene_version", "0.0.0");
    cnk_json_string(w, "minimum_wire_compatibility_version", API_VERSION);
    cnk_json_string(w, "minimum_index_compatibility_version", API_VERSION);
}

static int put_info(cnk_http_request *r) {
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    char cluster[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&rt->identity.cluster_id, cluster);
    cnk_json_object(r->body, NULL);
    cnk_json_stringf(r->body, "name", "node-%" PRId32, rt->identity.node_id);
    cnk_json_string(r->body, "cluster_name", "chronik");
    cnk_json_string(r->body, "cluster_uuid", cluster);
    cnk_json_object(r->body, "version");
    cnk_json_string(r->body, "distribution", "chronik");
    cnk_json_string(r->body, "number", API_VERSION);
    cnk_json_string(r->body, "chronik", chronik_version());
    if (is_below_documents(r)) put_build(r->body);
    cnk_json_object_end(r->body);
    cnk_json_string(r->body, "tagline", "Try /_search, /health, /metrics, /openapi.json, or / in a browser");
    cnk_json_finish(r->body);
    return 200;
}

static void count_partition(health *h, const cnk_broker *broker, const cnk_meta_partition *p) {
    const int32_t leader = cnk_leader_of(p->leader).id;
    const bool led = leader >= 0 && cnk_broker_node_up(broker, leader);
    h->partitions++;
    h->led += led;
    h->replicas += p->replica_count;
    for (size_t i = 0; led && i < p->replica_count; i++) h->in_sync += cnk_broker_in_sync(broker, p, p->replicas[i]);
}

static health health_of(const cnk_http_request *r) {
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    cnk_runtime_caller caller;
    health h = {0};
    size_t it = 0;
    cnk_api_caller_init(&caller, r);
    const cnk_view view = cnk_shard_view_of(rt->shards[0].broker, &caller.context);
    for (const cnk_meta_topic *t; (t = cnk_shard_view_next(&view, &it));) {
        if (t->internal ||
            !cnk_shard_may_use(&caller.context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, cnk_text_of(t->name)))
            continue;
        for (int32_t i = 0; i < t->partition_count; i++) {
            count_partition(&h, rt->broker, &t->partitions[i]);
            h.moving += cnk_meta_move_of(t, i) != NULL;
        }
    }
    return h;
}

/* The worst colour that the client accepts. COLOURS: the request is refused. */
static int colour_wanted(const cnk_http_request *r) {
    char query[CNK_HTTP_TARGET_MAX], why[120], *save = NULL;
    int wanted = RED;
    snprintf(query, sizeof query, "%s", r->query);
    for (char *word = strtok_r(query, "&", &save); word; word = strtok_r(NULL, "&", &save)) {
        char *value = word + strcspn(word, "=");
        if (*value) *value++ = '\0';
        if (cnk_query_parameter_has_no_effect(word, value) || strcmp(word, "timeout") == 0 ||
            strcmp(word, SEARCH_DOCUMENTS_PARAMETER) == 0)
            continue;
        wanted = strcmp(word, "wait_for_status") == 0 ? GREEN : COLOURS;
        while (wanted < COLOURS && strcmp(value, colours[wanted]) != 0) wanted++;
        if (wanted < COLOURS) continue;
        snprintf(why, sizeof why, "the parameter '%.40s%s%.40s' is not offered", word, *value ? "=" : "", value);
        cnk_query_error_put(r->body, 400, why);
        break;
    }
    return wanted;
}

/* Other nodes take the records of a node whose disk is full or hangs. */
static int colour_of(const cnk_runtime *rt, const health *h, const char *unready) {
    if (h->led < h->partitions || cnk_broker_controller(rt->broker) < 0) return RED;
    const bool is_disk = unready && (strcmp(unready, "full") == 0 || strcmp(unready, "hung") == 0);
    if (unready) return rt->peer_count > 1 && is_disk ? YELLOW : RED;
    return h->in_sync < h->replicas ? YELLOW : GREEN;
}

static size_t count_nodes_up(const cnk_runtime *rt, bool with_data) {
    const cnk_meta_image *image = cnk_shard_image(rt->shards[0].broker);
    size_t up = 0;
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++) {
        const cnk_meta_node *node = &image->nodes->at[i];
        up += cnk_broker_node_up(rt->broker, node->who.node) && (!with_data || cnk_meta_node_stores(image, node));
    }
    return image->nodes ? up : 1;
}

/* Elasticsearch's Java client fails without one of these. */
static void put_health_details(cnk_writer *w, const cnk_runtime *rt, const health *h) {
    cnk_json_uint(w, "number_of_nodes", count_nodes_up(rt, false));
    cnk_json_uint(w, "number_of_data_nodes", count_nodes_up(rt, true));
    cnk_json_uint(w, "relocating_shards", h->moving);
    cnk_json_uint(w, "initializing_shards", 0);
    cnk_json_uint(w, "delayed_unassigned_shards", 0);
    cnk_json_uint(w, "number_of_pending_tasks", 0);
    cnk_json_uint(w, "number_of_in_flight_fetch", 0);
    cnk_json_uint(w, "task_max_waiting_in_queue_millis", 0);
    cnk_json_uint(w, "active_shards_percent_as_number", h->replicas ? h->in_sync * 100 / h->replicas : 100);
}

static int put_health(const cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    const int wanted = colour_wanted(r);
    if (wanted == COLOURS) return 400;
    const health h = health_of(r);
    const char *unready = cnk_runtime_why_unready(rt);
    const int colour = colour_of(rt, &h, unready);
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "cluster_name", "chronik");
    cnk_json_string(r->body, "status", colours[colour]);
    if (unready) cnk_json_string(r->body, "node_status", unready);
    cnk_json_bool(r->body, "timed_out", colour > wanted);
    cnk_json_uint(r->body, "active_primary_shards", h.led);
    cnk_json_uint(r->body, "active_shards", h.in_sync);
    cnk_json_uint(r->body, "unassigned_shards", h.replicas - h.in_sync);
    if (is_below_documents(r)) put_health_details(r->body, rt, &h);
    cnk_json_finish(r->body);
    return colour > wanted ? 408 : 200;
}

static int put_settings(const cnk_http_request *r, cnk_text name) {
    char index[CNK_TOPIC_NAME_MAX + 2], why[CNK_RUNTIME_WHY_BYTES];
    cnk_runtime_caller caller;
    const char *rest;
    snprintf(index, sizeof index, "%.*s", (int)name.len, name.p);
    if (strpbrk(index, "*,%") || strcmp(index, "_all") == 0)
        return refuse(r, 400, "_settings of several indices is not offered; name one");
    cnk_api_caller_init(&caller, r);
    if (!cnk_runtime_caller_may(&caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, index, why)) return refuse(r, 403, why);
    const cnk_view view = cnk_shard_view_of(cnk_api_of(r)->rt->shards[0].broker, &caller.context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, name, NULL);
    if (!topic) return refuse(r, 404, "there is no such topic; create it with PUT");
    const int32_t shards = cnk_query_mapped_shards(cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS), &rest);
    cnk_json_object(r->body, NULL);
    cnk_json_object(r->body, index);
    cnk_json_object(r->body, "settings");
    cnk_json_object(r->body, "index");
    cnk_json_stringf(r->body, "number_of_shards", "%" PRId32, shards ? shards : topic->partition_count);
    cnk_json_stringf(r->body, "number_of_replicas", "%d", (int)topic->partitions[0].replica_count - 1);
    cnk_json_string(r->body, "provided_name", index);
    for (int i = 0; i < 3; i++) cnk_json_object_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}

/* Behind /_doc/, clients that still name a type put the name of a request. Returns whether a part of `rest` is one. */
static bool names_a_request(const char *rest) {
    static const char *const names[] = {
        "_count",    "_create",      "_delete_by_query", "_explain",         "_mapping",
        "_mappings", "_mget",        "_msearch",         "_mtermvectors",    "_search",
        "_source",   "_termvectors", "_update",          "_update_by_query", "_validate"};
    for (const char *p = rest; (p = strstr(p, "/_")) != NULL; p++)
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
            if (cnk_text_is((cnk_text){p + 1, strcspn(p + 1, "/")}, names[i])) return true;
    return false;
}

/* Returns whether the text behind /_doc is an id. Keys with a slash are released outside /_documents. */
static bool is_id(const cnk_http_request *r, const char *rest, bool reads) {
    const char *slash = strchr(rest + 1, '/');
    if (names_a_request(rest)) return false;
    if (!slash || !is_below_documents(r)) return true;
    return reads && rest + 1 + strspn(rest + 1, "0123456789-") == slash && strcmp(slash, "/value") == 0;
}

/* `rest` follows /{index}/_doc, and is no id. A search is served as without the type. */
static int route_typed(cnk_http_request *r, const char *rest) {
    char text[CNK_HTTP_TARGET_MAX];
    const char *sent = r->path;
    if (strcmp(rest, "/_search") != 0 && strcmp(rest, "/_count") != 0 && strcmp(rest, "/_msearch") != 0) {
        snprintf(text, sizeof text,
                 "'%s _doc%.60s' is not offered; in an id, write a slash as %%2F and a first underscore as %%5F",
                 r->method, rest);
        return refuse(r, 400, text);
    }
    snprintf(text, sizeof text, "%.*s%s", (int)(rest - strlen("/_doc") - sent), sent, rest);
    r->path = text;
    const int status = cnk_elastic_search(r);
    r->path = sent;
    return status;
}

static int route(cnk_http_request *r) {
    const bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0,
               root = strcmp(r->path, "/") == 0;
    const char *why, *rest = r->path[0] == '/' ? r->path + 1 + strcspn(r->path + 1, "/") : "";
    const bool settings = is_below_documents(r) && strcmp(rest, "/_settings") == 0;
    if (strncmp(rest, "/_doc/", 6) == 0 && !is_id(r, rest + 5, reads)) return route_typed(r, rest + 5);
    if (!reads || (!root && !settings && strcmp(r->path, "/_cluster/health") != 0)) {
        const int status = cnk_elastic_write(r);
        return status == CNK_HTTP_ELSEWHERE ? cnk_elastic_search(r) : status;
    }
    const int status = cnk_api_admit(r, API_AREA_MESSAGES, &why);
    if (status != 200) return refuse(r, status, why);
    if (settings) return put_settings(r, (cnk_text){r->path + 1, (size_t)(rest - r->path - 1)});
    return root ? put_info(r) : put_health(r);
}

/* An answer that is ready at once is small. Later ones are shaped where they are sent. */
static int route_and_shape(cnk_http_request *r) {
    const int status = route(r);
    if (status != CNK_HTTP_LATER && status != CNK_HTTP_ELSEWHERE) cnk_elastic_shape(r->query, status, r->body);
    return status;
}

bool cnk_elastic_has(const cnk_http_request *r) {
    if (r->path[0] != '/' || cnk_rest_path_is_fixed(r->path)) return false;
    const cnk_text first = {r->path + 1, strcspn(r->path + 1, "/")};
    if (cnk_text_is(first, "admin") || cnk_text_is(first, "_page") || cnk_text_is(first, "_sql")) return false;
    return strstr(r->path, "/_") || (!first.p[first.len] && strcmp(r->method, "POST") != 0);
}

/* Elasticsearch's own clients refuse a server whose answers lack the header. */
void cnk_elastic_style(cnk_http_request *r) {
    r->style = (cnk_http_style){.put_error = cnk_query_error_put, .headers = "X-Elastic-Product: Elasticsearch\r\n"};
}

int cnk_rest_es(cnk_http_request *r) {
    _Static_assert(sizeof SEARCH_DOCUMENTS_PARAMETER < sizeof DOCUMENTS_PREFIX, "the address does not grow");
    const char *path = r->path, *sent = r->query;
    const size_t len = strlen(DOCUMENTS_PREFIX);
    char query[CNK_HTTP_TARGET_MAX], below[CNK_HTTP_TARGET_MAX];
    if (strncmp(path, DOCUMENTS_PREFIX, len) != 0 || (path[len] && path[len] != '/')) return route_and_shape(r);
    snprintf(query, sizeof query, SEARCH_DOCUMENTS_PARAMETER "&%s", sent);
    const size_t end = strlen(path); /* a last slash means nothing */
    snprintf(below, sizeof below, "%.*s", (int)(end - len - (path[end - 1] == '/')), path + len);
    r->path = below[0] ? below : "/";
    r->query = query;
    const int status = route_and_shape(r);
    r->path = path;
    r->query = sent;
    return status;
}
