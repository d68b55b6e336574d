/* Answers the requests by which clients test a connection:
 *
 *     GET /                  the node, and the version of Elasticsearch whose API is followed
 *     GET /_cluster/health   green; yellow if a replica is out of sync; red if a partition has no leader. Only topics that the caller may read count.
 *                            It is never green while /ready fails
 *
 * Below /_documents it also answers GET /{index}/_settings, with the numbers of shards and replicas.
 *
 * Owner: shard 0's thread. */
#include "search/elastic/routes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <chronik/node.h>

#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/runtime/disk_status.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "replication/meta/index_topic.h"
#include "replication/meta/roles.h"

#define API_VERSION "7.17.0"

enum { GREEN, YELLOW, RED, COLOURS };
static const char *const colours[COLOURS] = {"green", "yellow", "red"};

typedef struct health {
    size_t partitions, led, replicas, in_sync, moving;
} health;

/* Elasticsearch's Java client reads these before its first request, and fails without one of them. */
static void put_build(cnk_writer *w) {
    cnk_json_string(w, "build_hash", "unknown");
    cnk_json_string(w, "build_date", "unknown");
    cnk_json_bool(w, "build_snapshot", false);
    cnk_json_string(w, "lucene_version", "0.0.0");
    cnk_json_string(w, "minimum_wire_compatibility_version", API_VERSION);
    cnk_json_string(w, "minimum_index_compatibility_version", API_VERSION);
}

int cnk_elastic_info(cnk_http_request *r) {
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
    if (cnk_elastic_is_of_documents(r)) put_build(r->body);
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
            h.moving += cnk_meta_move_begin(t, i).previous.count > 0;
        }
    }
    return h;
}

/* Returns the worst colour that the client accepts. */
static int colour_wanted(const cnk_http_request *r) {
    int wanted = GREEN;
    while (wanted < RED && strcmp(cnk_http_arg_string(r->arguments, "wait_for_status"), colours[wanted]) != 0) wanted++;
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

int cnk_elastic_health(cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    const int wanted = colour_wanted(r);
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
    if (cnk_elastic_is_of_documents(r)) put_health_details(r->body, rt, &h);
    cnk_json_finish(r->body);
    return colour > wanted ? 408 : 200;
}

int cnk_elastic_settings(cnk_http_request *r) {
    const cnk_text name = r->arguments->names[0];
    char index[CNK_TOPIC_NAME_MAX + 2], why[CNK_RUNTIME_WHY_BYTES];
    cnk_runtime_caller caller;
    const char *rest;
    snprintf(index, sizeof index, "%.*s", (int)name.len, name.p);
    if (strpbrk(index, "*,%") || strcmp(index, "_all") == 0)
        return cnk_http_refuse(r, 400, "_settings of several indices is not offered; name one");
    cnk_api_caller_init(&caller, r);
    if (!cnk_runtime_caller_may(&caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, index, why))
        return cnk_http_refuse(r, 403, why);
    const cnk_view view = cnk_shard_view_of(cnk_api_of(r)->rt->shards[0].broker, &caller.context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, name, NULL);
    if (!topic) return cnk_http_refuse(r, 404, "there is no such topic; create it with PUT");
    const int32_t shards = cnk_meta_mapped_shards(cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS), &rest);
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

int cnk_elastic_refresh(cnk_http_request *r) {
    cnk_json_object(r->body, NULL);
    cnk_json_raw(r->body, "_shards", "{\"total\":1,\"successful\":1,\"failed\":0}");
    cnk_json_finish(r->body);
    return 200;
}
