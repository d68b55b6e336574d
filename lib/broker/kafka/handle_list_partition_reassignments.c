/* ListPartitionReassignments (KIP-455): the partitions that are on their way to other nodes; all, or those that are asked for. A partition whose replicas
 * have only changed places is none of them: to Kafka this is done at once. */
#include "broker/kafka/internal.h"

typedef cnk_list_partition_reassignments_request_list_partition_reassignments_topics topic_in;
typedef cnk_list_partition_reassignments_response_ongoing_topic_reassignment topic_out;
typedef cnk_list_partition_reassignments_response_ongoing_partition_reassignment part_out;

/* Nodes of `from` that are not in `other`. */
static int32_t without(const int32_t *from, size_t count, const cnk_meta_list *other, int32_t *ret) {
    int32_t n = 0;
    for (size_t i = 0; i < count; i++)
        if (!cnk_meta_list_has(other, from[i])) ret[n++] = from[i];
    return n;
}

static int add(cnk_kafka_request *r, const cnk_meta_topic *t, const cnk_meta_move *move, topic_out *out) {
    const cnk_meta_partition *p = &t->partitions[move->partition];
    cnk_meta_list to = {.count = p->replica_count};
    int32_t adding[CNK_META_REPLICAS_MAX], removing[CNK_META_REPLICAS_MAX];
    cnk_kafka_replica_sets sets;
    if (move->previous.count == 0 || move->partition >= t->partition_count) return 0;
    memcpy(to.node, p->replicas, sizeof to.node);
    const int32_t added = without(to.node, to.count, &move->previous, adding);
    const int32_t removed = without(move->previous.node, move->previous.count, &to, removing);
    if (added + removed == 0) return 0;
    int32_t *nodes = cnk_kafka_request_alloc(r, (size_t)(added + removed), sizeof *nodes);
    const int code = cnk_kafka_replicas(r, t, move->partition, &sets);
    if (!nodes || code) return CHRONIK_ENOMEM;
    memcpy(nodes, adding, (size_t)added * sizeof *nodes);
    memcpy(nodes + added, removing, (size_t)removed * sizeof *nodes);
    out->partitions.items[out->partitions.count++] = (part_out){.partition_index = move->partition,
                                                                .replicas = {sets.all, sets.count},
                                                                .adding_replicas = {nodes, added},
                                                                .removing_replicas = {nodes + added, removed}};
    return 0;
}

/* in NULL: all of its partitions. */
static int add_topic(cnk_kafka_request *r, const cnk_meta_topic *t, const topic_in *in,
                     cnk_list_partition_reassignments_response *out) {
    topic_out *topic = &out->topics.items[out->topics.count];
    const size_t max = in ? (size_t)in->partition_indexes.count : t->move_count;
    int code = 0;
    if (t == NULL || t->move_count == 0) return 0;
    *topic = (topic_out){.name = {t->name, t->name_len}};
    topic->partitions.items = cnk_kafka_request_alloc(r, max, sizeof(part_out));
    if (!topic->partitions.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < max && code == 0; i++) {
        const cnk_meta_move *move = in ? cnk_meta_move_of(t, in->partition_indexes.items[i]) : &t->moves[i];
        if (move) code = add(r, t, move, topic);
    }
    out->topics.count += topic->partitions.count > 0;
    return code;
}

static int fill(cnk_kafka_request *r, const cnk_list_partition_reassignments_request *in,
                cnk_list_partition_reassignments_response *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    const bool all = in->topics.count < 0;
    const cnk_meta_topic *t;
    int code = 0;
    out->topics.items =
        cnk_kafka_request_alloc(r, all ? cnk_shard_view_count(&view) : (size_t)in->topics.count, sizeof(topic_out));
    if (!out->topics.items) return CHRONIK_ENOMEM;
    for (size_t it = 0; all && code == 0 && (t = cnk_shard_view_next(&view, &it));) code = add_topic(r, t, NULL, out);
    for (int32_t i = 0; i < in->topics.count && code == 0; i++) {
        const topic_in *asked = &in->topics.items[i];
        code = add_topic(r, cnk_shard_view_topic(&view, cnk_kafka_text_of(asked->name), NULL), asked, out);
    }
    return code;
}

static bool is_too_large(const cnk_list_partition_reassignments_request *in) {
    size_t parts = 0;
    for (int32_t i = 0; i < in->topics.count; i++) parts += (size_t)in->topics.items[i].partition_indexes.count;
    return parts > CNK_KAFKA_LIST_PARTS_MAX;
}

int cnk_kafka_handle_list_partition_reassignments(cnk_kafka_request *r) {
    cnk_list_partition_reassignments_request in;
    cnk_list_partition_reassignments_response out;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    if (is_too_large(&in)) return cnk_kafka_too_many(r, CNK_KAFKA_LIST_PARTS_MAX);
    cnk_kafka_defaults(cnk_list_partition_reassignments_response_message.root, &out);
    out.error_message = CNK_KAFKA_STRING_NULL;
    code = fill(r, &in, &out);
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
