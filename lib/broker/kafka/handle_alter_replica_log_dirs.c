/* AlterReplicaLogDirs. A node has one directory, so a replica is there already, or the directory is unknown. handle_denied.c sends requests
 * here too, since each partition has its own error code. */
#include "broker/kafka/internal.h"

typedef cnk_alter_replica_log_dirs_request_alter_replica_log_dir_topic topic_in;
typedef cnk_alter_replica_log_dirs_response_alter_replica_log_dir_topic_result topic_out;

static int16_t check_directory(const cnk_kafka_request *r, cnk_kafka_string path) {
    const char *own = cnk_broker_settings(cnk_shard_broker(cnk_kafka_request_shard(r)))->data_dir;
    if (!cnk_kafka_may_see(r, CNK_RIGHT_ALTER, CNK_RESOURCE_CLUSTER, CNK_KAFKA_STRING(CNK_CLUSTER_NAME)))
        return CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    return own && cnk_text_is(cnk_kafka_text_of(path), own) ? CNK_KAFKA_NONE : CNK_KAFKA_LOG_DIR_NOT_FOUND;
}

/* Kafka's tool asks again after REPLICA_NOT_AVAILABLE, until the reassignment has arrived. */
static int16_t check_replica(const cnk_kafka_request *r, const cnk_meta_topic *topic, int32_t partition) {
    if (!topic || partition < 0 || partition >= topic->partition_count) return CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    const cnk_meta_partition *p = &topic->partitions[partition];
    for (size_t i = 0; i < p->replica_count; i++)
        if (p->replicas[i] == cnk_kafka_node_id(r)) return CNK_KAFKA_NONE;
    return CNK_KAFKA_REPLICA_NOT_AVAILABLE;
}

static int fill_topic(cnk_kafka_request *r, const topic_in *in, int16_t error, topic_out *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, cnk_kafka_text_of(in->name), NULL);
    out->topic_name = in->name;
    out->partitions.items = cnk_kafka_request_alloc(r, (size_t)in->partitions.count, sizeof *out->partitions.items);
    if (!out->partitions.items) return CHRONIK_ENOMEM;
    out->partitions.count = in->partitions.count;
    for (int32_t i = 0; i < in->partitions.count; i++) {
        out->partitions.items[i].partition_index = in->partitions.items[i];
        out->partitions.items[i].error_code =
            (int16_t)(error ? error : check_replica(r, topic, in->partitions.items[i]));
    }
    return 0;
}

int cnk_kafka_handle_alter_replica_log_dirs(cnk_kafka_request *r) {
    cnk_alter_replica_log_dirs_request in;
    cnk_alter_replica_log_dirs_response out = {0};
    size_t topics = 0;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    for (int32_t d = 0; d < in.dirs.count; d++) topics += (size_t)in.dirs.items[d].topics.count;
    out.results.items = cnk_kafka_request_alloc(r, topics, sizeof(topic_out));
    if (!out.results.items) return CHRONIK_ENOMEM;
    for (int32_t d = 0; d < in.dirs.count; d++) {
        const int16_t error = check_directory(r, in.dirs.items[d].path);
        for (int32_t t = 0; code == 0 && t < in.dirs.items[d].topics.count; t++)
            code = fill_topic(r, &in.dirs.items[d].topics.items[t], error, &out.results.items[out.results.count++]);
    }
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
