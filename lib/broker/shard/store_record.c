/* With tiering no record expires by default (meta/topic_config.c), and a later start without the store must know that.
 * So tiering is recorded without waiting for the store's response. The id follows from housekeeping/store_watch.c. */
#include "broker/shard/store_record.h"

#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "replication/cluster/cluster.h"
#include "replication/meta/roles.h"
#include "replication/meta/tiering.h"

bool cnk_shard_all_have_a_store(const cnk_shard *shard) {
    const cnk_meta_image *image = shard->image;
    const cnk_cluster *cluster = cnk_shard_cluster(shard);
    if (cluster == NULL || image->nodes == NULL) return true;

    for (const cnk_meta_node *at = image->nodes->at; at < image->nodes->at + image->nodes->count; at++)
        if (cnk_cluster_up(cluster, at->who.node) && cnk_meta_node_stores(image, at) &&
            !cnk_cluster_condition(cluster, at->who.node).has_store)
            return false;
    return true;
}

int cnk_shard_store_propose(const cnk_broker *broker, const cnk_uuid *id) {
    cnk_publisher *pub = broker->publisher;
    cnk_meta_command command;
    uint64_t index;

    cnk_meta_command_init(&command);
    cnk_meta_command_store(&command, id, !broker->options.backups_only);
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);
    return rc;
}

/* A cluster's first store is switched on node by node. Until all have it, it can be given up without a trace. */
static bool is_switched_on(const cnk_broker *broker, const cnk_meta_image *head) {
    if (broker->nodes == NULL || !cnk_uuid_is_zero(&head->store_id)) return true;
    return broker->shards->image->nodes && cnk_shard_all_have_a_store(broker->shards);
}

int cnk_shard_tiering_record(const cnk_broker *broker) {
    cnk_publisher *pub = broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    if (head->store_tiers || !cnk_meta_has_tiering(head, cnk_publisher_meta_options(pub))) return 0;
    if (cnk_uuid_is_zero(&head->cluster_id)) return CHRONIK_EAGAIN;

    return is_switched_on(broker, head) ? cnk_shard_store_propose(broker, &head->store_id) : 0;
}
