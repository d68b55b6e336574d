/* GET /admin/may-stop: do the metadata and all partitions keep a majority in sync without this node, and their min.insync.replicas?
 *
 *     {"node_id":1,"blocking":[{"topic":"orders","partition":0}],"blocking_count":1,"metadata_blocks":false,"may_stop":false,"reason":"…"}
 *
 * The status is 200 for yes and for no. The answer reserves nothing: two nodes may say yes at the same time.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include "node/dispatch/api.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "replication/cluster/cluster.h"

enum { LISTED_MAX = 1000, NAMED_MAX = 10 /* in the reason */ };

/* Writes the first partitions that block, as JSON or for people. Returns the number of all. */
static size_t put_blocking(cnk_writer *w, cnk_broker *broker, const cnk_map *blocking, bool json) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(broker, 0));
    size_t count = 0;
    for (size_t t = 0; t < image->topic_count; t++)
        for (int i = 0; i < image->by_name[t]->partition_count; i++) {
            const cnk_meta_topic *topic = image->by_name[t];
            if (!cnk_map_get(blocking, topic->partitions[i].stream)) continue;
            if (json && count < LISTED_MAX) {
                cnk_json_object(w, NULL);
                cnk_json_string(w, "topic", topic->name);
                cnk_json_int(w, "partition", i);
                cnk_json_object_end(w);
            }
            if (!json && count < NAMED_MAX) {
                const int replicas = topic->partitions[i].replica_count, minimum = topic->settings.min_insync_replicas;
                cnk_putf(w, "%s%s-%d%s", count ? ", " : "", topic->name, i,
                         replicas == 2 ? " (needs a third replica)" : "");
                if (minimum > replicas / 2 + 1 && minimum < replicas) cnk_putf(w, " (min.insync.replicas=%d)", minimum);
            }
            count++;
        }
    return count;
}

/* No waiting helps a partition that needs every replica, so it does not block. The answer names the first one. */
static void put_unavoidable(cnk_writer *w, cnk_broker *broker, int32_t node) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(broker, 0));
    for (size_t t = 0; t < image->topic_count; t++)
        for (int i = 0; i < image->by_name[t]->partition_count; i++) {
            const cnk_meta_topic *topic = image->by_name[t];
            const cnk_meta_partition *p = &topic->partitions[i];
            if (p->replica_count < 2 || topic->settings.min_insync_replicas != p->replica_count) continue;
            for (unsigned r = 0; r < p->replica_count; r++) {
                if (p->replicas[r] != node) continue;
                cnk_putf(w,
                         "; %s-%d takes no records with acks=all meanwhile, since its min.insync.replicas needs all "
                         "replicas",
                         topic->name, i);
                return;
            }
        }
}

/* While a partition moves, its records may still be on the node that it leaves. */
static bool has_only_replica(const cnk_meta_topic *topic, int partition, int32_t node) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    if (p->replica_count != 1) return false;

    const cnk_meta_move *move = cnk_meta_move_of(topic, partition);
    return p->replicas[0] == node || (move && move->previous.count == 1 && move->previous.node[0] == node);
}

/* No waiting helps an unreplicated partition either. */
static void put_unreplicated(cnk_writer *w, cnk_broker *broker, int32_t node) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(broker, 0));
    size_t count = 0;
    for (size_t t = 0; t < image->topic_count; t++)
        for (int i = 0; i < image->by_name[t]->partition_count; i++) {
            if (!has_only_replica(image->by_name[t], i, node) || ++count > NAMED_MAX) continue;
            cnk_put(w, count == 1 ? "; it has the only replica of " : ", ");
            cnk_putf(w, "%s-%d", image->by_name[t]->name, i);
        }

    if (count > NAMED_MAX) cnk_putf(w, " and %zu more", count - NAMED_MAX);
    if (count > 0) cnk_put(w, ", which will be offline meanwhile");
}

static void put_unwritable(cnk_writer *w, cnk_broker *broker) {
    const cnk_meta_nodes *nodes = cnk_shard_image(cnk_broker_shard(broker, 0))->nodes;
    const char *before = "; an election must write to most disks, so first free disk space on";
    for (size_t i = 0; nodes && i < nodes->count; i++) {
        if (!cnk_cluster_condition(cnk_broker_cluster(broker), nodes->at[i].who.node).unwritable) continue;

        cnk_putf(w, "%s node %d", before, (int)nodes->at[i].who.node);
        before = ",";
    }
}

static void put_answer(const cnk_runtime *rt, const cnk_map *blocking, cnk_writer *body) {
    const int id = rt->identity.node_id;
    cnk_writer reason;
    cnk_json_object(body, NULL);
    cnk_json_int(body, "node_id", id);
    cnk_json_array(body, "blocking");
    const size_t count = put_blocking(body, rt->broker, blocking, true);
    const bool metadata = cnk_broker_metadata_blocks_stop(rt->broker), may = count == 0 && !metadata;
    cnk_json_array_end(body);
    cnk_json_uint(body, "blocking_count", count);
    cnk_json_bool(body, "metadata_blocks", metadata);
    cnk_json_bool(body, "may_stop", may);
    cnk_writer_growing(&reason, 0);
    if (may) {
        cnk_putf(&reason, "node %d may stop", id);
        put_unavoidable(&reason, rt->broker, id);
        if (cnk_broker_cluster(rt->broker)) put_unreplicated(&reason, rt->broker, id);
    } else {
        cnk_putf(&reason, "without node %d, too few replicas are in sync for ", id);
        if (metadata) cnk_put(&reason, count ? "the metadata, " : "the metadata");
        (void)put_blocking(&reason, rt->broker, blocking, false);
        if (count > NAMED_MAX) cnk_putf(&reason, " and %zu more", count - NAMED_MAX);
        put_unwritable(&reason, rt->broker);
    }
    cnk_json_text(body, "reason", (cnk_text){(const char *)reason.data, reason.len});
    cnk_json_finish(body);
    if (reason.error) body->error = reason.error;
    cnk_writer_free(&reason);
}

static void on_checked(void *arg, const cnk_map *blocking) {
    cnk_api_call *call = arg;
    if (!blocking) {
        cnk_api_refuse_for_memory(call);
        return;
    }

    put_answer(call->rt, blocking, &call->body);
    cnk_api_answer(call, 200);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    const int rc = cnk_broker_partitions_block_stop(call->rt->broker, on_checked, call);
    return rc ? cnk_http_refuse(r, 503, chronik_strerror(rc)) : CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_admin_may_stop = {.size = sizeof(cnk_api_call), .run = run};
