/* The model of Kafka decodes a request, and encodes its response. The requests about the cluster and its topics are here too.
 * A request that is malformed, or has a version that was not offered, fails the run. */
#include "sim/link_kafka.h"

#define HOST "kafka"

/* ---- lists of a response ---- */

static const cnk_kafka_struct *shape_of(const cnk_kafka_struct *s, const char *name, size_t size) {
    const cnk_kafka_struct *found = NULL;
    for (const cnk_kafka_field *f = s->fields; found == NULL && f < s->fields + s->field_count; f++)
        if (f->sub) found = f->sub->size == size && strcmp(f->name, name) == 0 ? f->sub : shape_of(f->sub, name, size);
    return found;
}

void *kafka_items(kafka_call *call, void *items, int32_t count, const char *name, size_t size) {
    char *grown = count & (count - 1) ? items : cnk_arena_alloc(&call->arena, (2 * (size_t)count + 1) * size);
    if (count > 0) memmove(grown, items, (size_t)count * size);
    cnk_kafka_defaults(shape_of(call->shape, name, size), grown + (size_t)count * size);
    return grown;
}

/* ---- the cluster ---- */

int16_t kafka_route(const kafka_call *call, cnk_kafka_string name, const cnk_uuid *id, int32_t partition, int32_t epoch,
                    kafka_log **ret_log) {
    kafka_topic *topic = kafka_topic_find(name, id);
    if (topic == NULL && id && !cnk_uuid_is_zero(id)) return CNK_KAFKA_UNKNOWN_TOPIC_ID;
    if (topic == NULL || partition < 0 || partition >= topic->partitions) return CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    const kafka_log *log = *ret_log = &topic->logs[partition];
    if (epoch >= 0 && epoch != log->epoch)
        return epoch < log->epoch ? CNK_KAFKA_FENCED_LEADER_EPOCH : CNK_KAFKA_UNKNOWN_LEADER_EPOCH;
    return log->leader == call->broker ? 0 : CNK_KAFKA_NOT_LEADER_OR_FOLLOWER;
}

static void describe_topic(kafka_call *call, cnk_kafka_string name) {
    static int32_t replicas[KAFKA_BROKERS] = {1, 2, 3};
    const kafka_topic *topic = kafka_topic_find(name, NULL);
    cnk_metadata_response *r = call->response;
    __typeof__(r->topics.items) out = ADD(call, r->topics, "Topics");
    out->name = name;
    out->error_code = topic ? 0 : CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic == NULL) return;
    out->topic_id = topic->id;
    for (const kafka_log *log = topic->logs; log < topic->logs + topic->partitions; log++) {
        __typeof__(out->partitions.items) p = ADD(call, out->partitions, "Partitions");
        const bool stale = kafka.now_ms < log->unsettled_ms && call->broker != log->leader;
        p->partition_index = log->number;
        p->leader_id = !stale ? log->leader : kafka_fails(3) ? -1 : log->old_leader;
        p->leader_epoch = log->epoch - stale;
        p->error_code = p->leader_id < 0 ? CNK_KAFKA_LEADER_NOT_AVAILABLE : 0;
        p->replica_nodes.items = p->isr_nodes.items = replicas;
        p->replica_nodes.count = p->isr_nodes.count = KAFKA_BROKERS;
    }
}

static void kafka_metadata(kafka_call *call) {
    const cnk_metadata_request *q = call->request;
    cnk_metadata_response *r = call->response;
    kafka.writes += q->allow_auto_topic_creation && q->topics.count > 0;
    r->cluster_id = kafka_string(kafka.cluster_id);
    r->controller_id = 1;
    for (int32_t id = 1; id <= KAFKA_BROKERS; id++) {
        __typeof__(r->brokers.items) broker = ADD(call, r->brokers, "Brokers");
        broker->node_id = id;
        broker->host = kafka_string(HOST);
        broker->port = KAFKA_PORT + id;
    }
    FOR_EACH (asked, q->topics) describe_topic(call, asked->name);
    for (int32_t i = 0; q->topics.count < 0 && i < kafka.topic_count; i++)
        if (!kafka.topics[i].deleted) describe_topic(call, kafka_string(kafka.topics[i].name));
}

static void kafka_find_coordinator(kafka_call *call) {
    cnk_find_coordinator_response *r = call->response;
    r->error_code = kafka_fails(20) ? CNK_KAFKA_COORDINATOR_NOT_AVAILABLE : 0;
    r->node_id = r->port = -1;
    if (r->error_code != 0) return;
    r->node_id = kafka.coordinator;
    r->host = kafka_string(HOST);
    r->port = KAFKA_PORT + kafka.coordinator;
}

static void kafka_create_topics(kafka_call *call) {
    const cnk_create_topics_request *q = call->request;
    cnk_create_topics_response *r = call->response;
    FOR_EACH (asked, q->topics) {
        __typeof__(r->topics.items) out = ADD(call, r->topics, "Topics");
        const int32_t count = asked->num_partitions;
        bool compacted = false;
        FOR_EACH (option, asked->configs) compacted |= kafka_is(option->value, "compact");
        out->name = asked->name;
        if (kafka.old && call->broker != 1)
            out->error_code = CNK_KAFKA_NOT_CONTROLLER;
        else if (kafka_topic_find(asked->name, NULL))
            out->error_code = CNK_KAFKA_TOPIC_ALREADY_EXISTS;
        else
            (void)kafka_topic_new((cnk_text){asked->name.data, (size_t)asked->name.len},
                                  count > 0 && count <= KAFKA_PARTITIONS_MAX ? count : 2, compacted);
    }
}

static const char *decimal(kafka_call *call, int32_t number) {
    enum { BYTES = 12 };
    char *text = cnk_arena_alloc(&call->arena, BYTES);
    snprintf(text, BYTES, "%d", number);
    return text;
}

static void kafka_describe_configs(kafka_call *call) {
    const cnk_describe_configs_request *q = call->request;
    cnk_describe_configs_response *r = call->response;
    FOR_EACH (asked, q->resources) {
        const kafka_topic *topic = kafka_topic_find(asked->resource_name, NULL);
        __typeof__(r->results.items) out = ADD(call, r->results, "Results");
        out->resource_type = asked->resource_type;
        out->resource_name = asked->resource_name;
        out->error_code = topic ? 0 : CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (topic == NULL) continue;

        const bool is_target =
            cnk_text_is(cnk_kafka_text_of(asked->resource_name), "readings"); /* it keeps all records */
        const char *const options[][2] = {{"cleanup.policy", topic->compacted ? "compact" : "delete"},
                                          {"retention.ms", is_target ? "-1" : "604800000"},
                                          {"min.cleanable.dirty.ratio", "0.01"},
                                          {"delete.retention.ms", decimal(call, topic->delete_retention_ms)},
                                          {"max.message.bytes", decimal(call, topic->batch_bytes_max)}};
        for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
            __typeof__(out->configs.items) option = ADD(call, out->configs, "Configs");
            option->name = kafka_string(options[i][0]);
            option->value = kafka_string(options[i][1]);
        }
    }
}

/* The model has no share groups. Only a forged list of groups leads here. */
static void kafka_describe_share_group_offsets(kafka_call *call) { (void)call; }

/* ---- requests ---- */

static void kafka_api_versions(kafka_call *call);

#define API(name) #name, &cnk_##name##_request_message, &cnk_##name##_response_message, kafka_##name
static const struct api {
    const char *name;
    const cnk_kafka_message *request, *response;
    void (*serve)(kafka_call *call);
    int16_t newest[2]; /* the version, and that of an old Kafka */
    bool writes;
} apis[] = {{API(api_versions), {4, 3}, false},
            {API(metadata), {13, 11}, false},
            {API(find_coordinator), {3, 3}, false},
            {API(describe_configs), {4, 4}, false},
            {API(fetch), {17, 12}, false},
            {API(list_offsets), {10, 6}, false},
            {API(offset_for_leader_epoch), {4, 4}, false},
            {API(list_groups), {5, 4}, false},
            {API(offset_fetch), {7, 7}, false},
            {API(describe_acls), {3, 2}, false},
            {API(describe_share_group_offsets), {0, 0}, false},
            {API(create_topics), {7, 7}, true},
            {API(produce), {11, 9}, true},
            {API(init_producer_id), {5, 4}, true},
            {API(add_partitions_to_txn), {3, 3}, true},
            {API(end_txn), {4, 3}, true},
            {0}};

static void kafka_api_versions(kafka_call *call) {
    cnk_api_versions_response *r = call->response;
    if (call->version > apis[0].newest[kafka.old]) { /* KIP-511 */
        call->version = 0;
        r->error_code = CNK_KAFKA_UNSUPPORTED_VERSION;
    }
    for (const struct api *a = apis; a->name && (a == apis || r->error_code == 0); a++)
        *ADD(call, r->api_keys, "ApiKeys") =
            (cnk_api_versions_response_api_version){(int16_t)a->request->api_key, 0, a->newest[kafka.old]};
}

static void respond(const struct api *api, const kafka_call *call, int32_t correlation, cnk_writer *out) {
    const size_t at = out->len;
    cnk_write_be32(out, 0);
    cnk_write_be32(out, (uint32_t)correlation);
    if (api != apis && call->version >= api->response->flexible_min) cnk_write_uvarint(out, 0);
    const size_t body_at = out->len;
    if (cnk_kafka_encode(api->response, call->version, call->response, out) != 0)
        violation(the_sim, "the model cannot answer %s", api->name);
    if (kafka.forge) kafka.forge(api->request->api_key, out, body_at);
    cnk_store_be32(out->data + at, (uint32_t)(out->len - at - 4));
    trace(the_sim, "Kafka: broker %d answers %s with %zu bytes", call->broker, api->name, out->len - at);
}

bool kafka_serve(int32_t broker, const uint8_t *request, size_t len, int64_t waited_ms, cnk_writer *out) {
    const struct api *api = apis;
    kafka_call call = {.broker = broker, .version = cnk_load_be16(request + 2), .waited_ms = waited_ms};
    cnk_reader in = cnk_reader_of(request, len);
    cnk_request_header header;
    while (api->name && api->request->api_key != cnk_load_be16(request)) api++;
    if (api->name == NULL || (api != apis && call.version > api->newest[kafka.old])) {
        violation(the_sim, "version %d of API %d was not offered", call.version, cnk_load_be16(request));
        return true;
    }
    cnk_arena_init(&call.arena, 4096, 0);
    call.shape = api->response->root;
    call.request = cnk_arena_alloc(&call.arena, api->request->root->size);
    call.response = cnk_arena_alloc(&call.arena, call.shape->size);
    cnk_kafka_defaults(call.shape, call.response);
    if (cnk_kafka_decode(&cnk_request_header_message, 1 + (call.version >= api->request->flexible_min), &in,
                         &call.arena, &header) != 0 ||
        cnk_kafka_decode(api->request, call.version, &in, &call.arena, call.request) != 0 || cnk_reader_left(&in) > 0) {
        violation(the_sim, "a request %s is malformed", api->name);
    } else {
        kafka.writes += api->writes;
        api->serve(&call);
        if (!call.waits) respond(api, &call, header.correlation_id, out);
    }
    cnk_arena_free(&call.arena);
    return !call.waits;
}
