/* DescribeQuorum (KIP-595, KIP-853): the group of the metadata. An index of the metadata
 * stands for the offset that Kafka's log of it would have. */
#include <string.h>

#include "broker/kafka/internal.h"
#include "replication/meta/roles.h"

#define METADATA_TOPIC "__cluster_metadata"

typedef cnk_describe_quorum_response_partition_data part_out;
typedef cnk_describe_quorum_response_topic_data topic_out;
typedef cnk_describe_quorum_response_replica_state replica_state;

/* Kafka answers for its one partition, asked for alone. */
static bool is_metadata(const cnk_describe_quorum_request *in) {
    const cnk_describe_quorum_request_topic_data *t = in->topics.items;
    return in->topics.count == 1 && t->topic_name.len == sizeof METADATA_TOPIC - 1 &&
           memcmp(t->topic_name.data, METADATA_TOPIC, sizeof METADATA_TOPIC - 1) == 0 && t->partitions.count == 1 &&
           t->partitions.items[0].partition_index == 0;
}

static int answer_unknown(cnk_kafka_request *r, const cnk_describe_quorum_request *in,
                          cnk_describe_quorum_response *out) {
    out->topics.items = cnk_kafka_request_alloc(r, (size_t)in->topics.count, sizeof(topic_out));
    if (!out->topics.items) return CHRONIK_ENOMEM;
    for (; out->topics.count < in->topics.count; out->topics.count++) {
        const cnk_describe_quorum_request_topic_data *from = &in->topics.items[out->topics.count];
        topic_out *to = &out->topics.items[out->topics.count];
        to->topic_name = from->topic_name;
        to->partitions.items = cnk_kafka_request_alloc(r, (size_t)from->partitions.count, sizeof(part_out));
        if (!to->partitions.items) return CHRONIK_ENOMEM;
        for (; to->partitions.count < from->partitions.count; to->partitions.count++)
            to->partitions.items[to->partitions.count] =
                (part_out){.partition_index = from->partitions.items[to->partitions.count].partition_index,
                           .error_code = CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                           .error_message = CNK_KAFKA_STRING_NULL};
    }
    return cnk_kafka_answer(r, out);
}

static replica_state state_of(const cnk_kafka_request *r, const cnk_voter *who, uint64_t index, int64_t now_ms) {
    return (replica_state){.replica_id = who->node,
                           .replica_directory_id = r->version >= 2 ? who->directory : (cnk_uuid){{0}},
                           .log_end_offset = (int64_t)index + 1,
                           .last_fetch_timestamp = now_ms,
                           .last_caught_up_timestamp = now_ms};
}

/* The brokers, and the controllers that are up. */
static size_t list_nodes(const cnk_kafka_request *r, cnk_kafka_broker *ret) {
    const cnk_meta_nodes *all = cnk_kafka_request_view(r).image->nodes;
    size_t count = cnk_kafka_brokers(r, CNK_KAFKA_NAMED_TOPICS, ret);
    for (size_t i = 0; all && i < all->count; i++)
        if (cnk_meta_node_is_hidden(&all->at[i])) count += cnk_kafka_broker_find(r, all->at[i].who.node, &ret[count]);
    return count;
}

int cnk_kafka_handle_describe_quorum(cnk_kafka_request *r) {
    cnk_describe_quorum_request in;
    cnk_describe_quorum_response out;
    cnk_quorum q;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    cnk_kafka_defaults(cnk_describe_quorum_response_message.root, &out);
    out.error_message = CNK_KAFKA_STRING_NULL;
    if (!is_metadata(&in)) {
        code = answer_unknown(r, &in, &out);
        return code ? code : CNK_DONE;
    }
    cnk_shard *shard = cnk_kafka_request_shard(r);
    const chronik_loop *loop = cnk_shard_loop(shard);
    const int64_t now = loop->ops->wall_ms(loop->self);
    cnk_broker_quorum(shard, &q);
    replica_state states[CNK_REPLICA_VOTERS_MAX], observers[CNK_META_NODES_MAX];
    for (size_t i = 0; i < q.voters.count; i++) states[i] = state_of(r, &q.voters.voter[i], q.index[i], now);
    for (size_t i = 0; i < q.observers.count; i++)
        observers[i] = state_of(r, &q.observers.voter[i], q.observer_index[i], now);
    part_out part = {.error_message = CNK_KAFKA_STRING_NULL,
                     .leader_id = q.leader,
                     .leader_epoch = q.epoch,
                     .high_watermark = (int64_t)q.commit_index + 1,
                     .current_voters = {states, q.voters.count},
                     .observers = {observers, q.observers.count}};
    topic_out topic = {.topic_name = CNK_KAFKA_STRING(METADATA_TOPIC), .partitions = {&part, 1}};
    out.topics.items = &topic;
    out.topics.count = 1;
    cnk_kafka_broker brokers[CNK_META_NODES_MAX];
    cnk_describe_quorum_response_listener listeners[CNK_META_NODES_MAX];
    cnk_describe_quorum_response_node nodes[CNK_META_NODES_MAX];
    const size_t count = r->version >= 2 ? list_nodes(r, brokers) : 0;
    for (size_t i = 0; i < count; i++) {
        listeners[i] = (cnk_describe_quorum_response_listener){cnk_kafka_string_from(r->context.listener),
                                                               brokers[i].host, (uint16_t)brokers[i].port};
        nodes[i] = (cnk_describe_quorum_response_node){.node_id = brokers[i].id, .listeners = {&listeners[i], 1}};
    }
    out.nodes.items = nodes;
    out.nodes.count = (int32_t)count;
    code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
