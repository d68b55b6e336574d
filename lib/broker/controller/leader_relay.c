/* If only two nodes cannot reach each other, both still lead partitions, and each misses the other's elections. So a shard asks the
 * other nodes in turn about a node that is down, and stays with one that hears it. So clients and operators are told the right
 * leaders, and a replaced leader that sleeps wakes up. Elections do not depend on this.
 *
 *   CNK_ASK_LEADERS   i32 node · u8 the asking shard · u8 shards
 *   the response      for each partition of that shard that the node leads: u64 stream · i32 epoch
 *                     ENOTFOUND if the node is not heard
 *
 * Owner: the shard's thread. */
#include "broker/controller/leader_relay.h"

#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"
#include "replication/cluster/witness.h"

enum { ROW_BYTES = 12 };

typedef struct relay_call {
    cnk_cluster_call call;
    cnk_nodes *nodes;
    int32_t node, witness;
} relay_call;

static void take_leaders(const cnk_nodes *n, int32_t node, cnk_reader rows) {
    while (cnk_reader_left(&rows) >= ROW_BYTES) {
        const uint64_t stream = cnk_read_le64(&rows);
        const cnk_leader leader = {node, (int32_t)cnk_read_le32(&rows)};

        int32_t number = 0;
        const cnk_meta_topic *topic = cnk_shard_peers_topic(n->shard->image, stream, &number);
        if (topic == NULL || !cnk_nodes_owns(n, stream)) continue;

        cnk_meta_leader *known = topic->partitions[number].leader;
        if (leader.epoch > cnk_leader_of(known).epoch) cnk_leader_set(known, leader);

        const cnk_partition *p = cnk_shard_partition(n->shard, stream);
        if (cnk_partition_has_replica(p)) cnk_replica_lead_confirm(p->replica);
    }
}

static void on_response(cnk_cluster_call *call, int code, cnk_reader rows) {
    relay_call *c = CNK_CONTAINER(call, relay_call, call);
    cnk_nodes *n = c->nodes;

    if (code == 0 && !cnk_cluster_up(n->cluster, c->node)) {
        cnk_cluster_witness_set(n->cluster, c->node, c->witness);
        take_leaders(n, c->node, rows);

        /* The rows do not name the metadata's leader. */
        if (cnk_nodes_is_first(n)) cnk_replica_lead_confirm(cnk_publisher_replica(n->broker->publisher));
    } else if (cnk_cluster_witness(n->cluster, c->node) == c->witness) {
        cnk_cluster_witness_set(n->cluster, c->node, -1);
    }
    cnk_free(c);
}

static void ask_witness(cnk_nodes *n, int32_t node, int32_t witness) {
    relay_call *c = cnk_malloc(sizeof *c);
    if (c == NULL) return;
    *c = (relay_call){.call.done = on_response, .nodes = n, .node = node, .witness = witness};

    uint8_t bytes[6];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le32(&w, (uint32_t)node);
    cnk_write_u8(&w, (uint8_t)n->shard->index);
    cnk_write_u8(&w, (uint8_t)n->broker->shard_count);

    if (cnk_cluster_ask(n->cluster, witness, CNK_ASK_LEADERS, &w, &c->call) != 0) cnk_free(c);
}

void cnk_controller_leader_relay_round(cnk_nodes *n) {
    int32_t up[CNK_CLUSTER_NODES_MAX];
    size_t up_count = 0;
    for (size_t i = 0; i < n->known_count; i++)
        if (cnk_cluster_up(n->cluster, n->known[i].id)) up[up_count++] = n->known[i].id;
    if (up_count == 0) return;

    for (size_t i = 0; i < n->known_count; i++) {
        const int32_t node = n->known[i].id, witness = cnk_cluster_witness(n->cluster, node);
        if (cnk_cluster_up(n->cluster, node))
            cnk_cluster_witness_set(n->cluster, node, -1);
        else
            ask_witness(n, node, witness >= 0 ? witness : up[n->round % up_count]);
    }
}

int cnk_controller_leader_relay_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const int32_t node = (int32_t)cnk_read_le32(&question);
    cnk_range range = {.shard = cnk_read_u8(&question)};
    range.shards = cnk_read_u8(&question);
    if (question.error != 0) return CHRONIK_EPROTO;
    if (!cnk_cluster_hears(n->cluster, node)) return CHRONIK_ENOTFOUND;

    const cnk_meta_image *image = n->shard->image;
    cnk_writer rows;
    cnk_writer_growing(&rows, 0);
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_name[t]->partition_count; i++) {
            const cnk_meta_partition *p = &image->by_name[t]->partitions[i];
            const cnk_leader leader = cnk_leader_of(p->leader);
            if (leader.id != node || !cnk_range_has(range, p->stream)) continue;

            cnk_write_le64(&rows, p->stream);
            cnk_write_le32(&rows, (uint32_t)leader.epoch);
        }

    cnk_cluster_answer(n->cluster, asked, 0, &rows);
    cnk_writer_free(&rows);
    return 0;
}
