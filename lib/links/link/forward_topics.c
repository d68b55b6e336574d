/* Finds the target topic and the receipts of a forwarded partition. It creates a missing one with the target's own
 * defaults for partitions and replicas. Owner: the partition's shard. */
#include <inttypes.h>
#include <stdio.h>

#include "links/link/forward.h"

enum { CREATE_TIMEOUT_MS = 20000, MESSAGE_BYTES_MAX = 200 };
enum { BATCH_BYTES = 1048588, ORIGIN_ROOM = 1024 }; /* Kafka's max.message.bytes; a record's growth on its way */
enum { INHERITED_MAX = 3, NUMBER_BYTES = 24 };

typedef struct topic_options {
    cnk_create_topics_request_creatable_topic_config items[CNK_LINK_TOPIC_OPTIONS_MAX + INHERITED_MAX];
    int32_t count;
    char retention_ms[NUMBER_BYTES], batch_bytes[NUMBER_BYTES];
} topic_options;

int32_t cnk_forward_need_leader(cnk_forward *f, const char *topic, int32_t partition) {
    const cnk_kclient_topic *t = cnk_kclient_topic_find(f->link->client, topic);
    if (t && partition < t->partition_count && t->partitions[partition].leader >= 0)
        return t->partitions[partition].leader;
    cnk_forward_fail(f, CNK_LINK_WAITING, "partition %d of the target's topic %s has no leader", (int)partition, topic);
    return -1;
}

static void created(cnk_kclient_call *call, const char *topic, const char *how) {
    cnk_forward *f = call->arg;
    const cnk_create_topics_response *response = cnk_forward_take_response(call);
    if (!response) return;
    cnk_create_topics_response_creatable_topic_result result = {.error_code = CNK_KAFKA_UNKNOWN_SERVER_ERROR};
    if (response->topics.count == 1) result = response->topics.items[0];
    const int len = result.error_message.len < MESSAGE_BYTES_MAX ? result.error_message.len : MESSAGE_BYTES_MAX;
    const int16_t code = result.error_code;
    if (code == 0) cnk_link_log(f->link, false, "the topic %s is created at the target", topic);
    if ((code == 0 || code == CNK_KAFKA_TOPIC_ALREADY_EXISTS) && cnk_forward_repeat(f)) return;
    if (code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED || code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        cnk_forward_fail(
            f, CNK_LINK_DENIED,
            "the link's user needs CREATE on the target's topic %s, which is missing. Or create it there%s", topic,
            how);
    else
        cnk_forward_fail(f, CNK_LINK_WAITING,
                         "the target does not create the topic %s. Create it there%s. It says %s %.*s", topic, how,
                         cnk_kafka_error_name(code), len > 0 ? len : 0, len > 0 ? result.error_message.data : "");
}

static void on_target_created(cnk_kclient_call *call) { created(call, ((cnk_forward *)call->arg)->to, ""); }
static void on_receipts_created(cnk_kclient_call *call) {
    created(call, CNK_LINK_RECEIPTS, ", with cleanup.policy=compact");
}

/* The first value of an option holds. */
static void set(topic_options *o, const char *name, const char *value) {
    for (int32_t i = 0; i < o->count; i++)
        if (cnk_text_is(cnk_kafka_text_of(o->items[i].name), name)) return;
    o->items[o->count].name = cnk_kafka_string_of(name);
    o->items[o->count++].value = cnk_kafka_string_of(value);
}

/* A short retention suits only the edge's small disk. Compaction would let topics and edges delete each other's records, so a
 * shared topic keeps all values instead. */
static void set_target_options(const cnk_forward *f, topic_options *o) {
    const cnk_link_settings *s = &f->link->settings;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_shard_image(f->link->shard), &f->worker->topic_id);
    for (size_t i = 0; i < s->topic_option_count; i++) set(o, s->topic_options[i].name, s->topic_options[i].value);
    if (!topic) return;
    const cnk_topic_settings *local = &topic->settings;
    const int64_t batch_bytes = (int64_t)local->max_message_bytes + ORIGIN_ROOM;
    snprintf(o->retention_ms, NUMBER_BYTES, "%" PRId64, local->retention_ms);
    snprintf(o->batch_bytes, NUMBER_BYTES, "%" PRId64, batch_bytes < INT32_MAX ? batch_bytes : INT32_MAX);
    if (local->compact && strstr(s->to, "{topic}") && cnk_forward_has_own_topic(f))
        set(o, "cleanup.policy", local->delete_ ? "compact,delete" : "compact");
    else if (local->compact && !local->delete_)
        set(o, "retention.ms", "-1");
    if (local->retention_asked && (local->retention_ms < 0 || local->retention_ms > CNK_FORWARD_RETENTION_MS))
        set(o, "retention.ms", o->retention_ms);
    if (local->max_message_bytes > BATCH_BYTES) set(o, "max.message.bytes", o->batch_bytes);
}

static void create(cnk_forward *f, const char *name) {
    const bool receipts = name != f->to;
    topic_options options = {0};
    if (receipts) {
        set(&options, "cleanup.policy", "compact");
        set(&options, "segment.bytes", "104857600");
    } else {
        set_target_options(f, &options);
    }
    cnk_create_topics_request_creatable_topic topic = {.name = cnk_kafka_string_of(name),
                                                       .num_partitions = -1,
                                                       .replication_factor = -1,
                                                       .configs = {options.items, options.count}};
    const cnk_create_topics_request request = {.topics = {&topic, 1}, .timeout_ms = CREATE_TIMEOUT_MS};
    cnk_kclient_call *call = cnk_forward_call(f, cnk_kclient_controller(f->link->client),
                                              receipts ? on_receipts_created : on_target_created);
    call->version_min = 4; /* KIP-464 */
    cnk_kclient_send(f->link->client, call, &cnk_create_topics_request_message, &request);
}

/* Returns the number of partitions. Otherwise it fails or begins to create the topic, and returns 0. */
static int32_t need_topic(cnk_forward *f, const char *name) {
    const cnk_kclient_topic *t = cnk_kclient_topic_find(f->link->client, name);
    if (!t || t->error == CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        create(f, name);
    else if (t->error)
        cnk_forward_fail_code(f, "Metadata", name, t->error);
    else if (t->partition_count < 1 || t->partition_count > CNK_FORWARD_TARGETS_MAX)
        cnk_forward_fail(f, CNK_LINK_REFUSED, "the target's topic %s has %d partitions. A link writes to 1 to %d", name,
                         (int)t->partition_count, CNK_FORWARD_TARGETS_MAX);
    else
        return t->partition_count;
    return 0;
}

/* Keys then belong to other partitions, and the sequences begin again in a new epoch. */
static void resize(cnk_forward *f, int32_t count) {
    cnk_forward_rewind(f);
    cnk_free(f->targets);
    cnk_free(f->acknowledged);
    cnk_free(f->target_ends);
    f->target_ends = cnk_calloc((size_t)count, sizeof *f->target_ends);
    f->targets = cnk_calloc((size_t)count, sizeof *f->targets);
    f->acknowledged = cnk_calloc((size_t)count, sizeof *f->acknowledged);
    f->target_count = f->targets && f->acknowledged && f->target_ends ? count : 0;
    f->producer.valid = false;
    if (f->target_count == 0) cnk_forward_fail_memory(f);
}

/* Users may give two clusters one id, so both sides must also agree about the target topic. */
static bool is_circle(const cnk_forward *f) {
    const cnk_meta_image *image = cnk_shard_image(f->link->shard);
    const cnk_meta_topic *here = cnk_meta_topic_by_name(image, f->to, strlen(f->to));
    const cnk_kclient_topic *there = cnk_kclient_topic_find(f->link->client, f->to);
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&image->cluster_id, id);
    if (strcmp(id, cnk_kclient_cluster_id(f->link->client)) != 0 || !cnk_link_matches(f->link->settings.forward, f->to))
        return false;
    return there && !there->error ? here && cnk_uuid_equal(&here->id, &there->id) : !here;
}

static void on_metadata(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    if (!cnk_forward_take_response(call)) return;
    if (is_circle(f)) {
        cnk_forward_fail(f, CNK_LINK_REFUSED,
                         "the target is this cluster, and the link forwards the topic %s too, so records would go in a "
                         "circle. Correct bootstrap.servers, `to` or the pattern",
                         f->to);
        return;
    }
    const int32_t count = need_topic(f, f->to);
    if (count == 0) return;
    if (cnk_forward_transacts(f)) {
        f->receipt_partitions = need_topic(f, CNK_LINK_RECEIPTS);
        if (f->receipt_partitions == 0) return;
    }
    if (count != f->target_count) resize(f, count);
    if (!f->failed) cnk_forward_tail_check_topic(f);
    f->repeats = 0;
    f->found_until_ns = cnk_forward_now_ns(f) + CNK_FORWARD_FOUND_NS;
}

void cnk_forward_find_topics(cnk_forward *f) {
    const char *const names[] = {f->to, CNK_LINK_RECEIPTS};
    f->found_until_ns = 0;
    cnk_kclient_refresh(f->link->client, cnk_forward_call(f, CNK_KCLIENT_ANY_NODE, on_metadata), names,
                        cnk_forward_transacts(f) ? 2 : 1);
}

/* One worker asks for all with that target topic. The others ask only if the response has another id. */
void cnk_forward_watch_topic(cnk_forward *f) {
    const uint32_t topic = f->state.annex.tail.topic;
    if (!topic || !f->found_until_ns || cnk_forward_now_ns(f) <= f->found_until_ns) return;
    if (topic == cnk_forward_topic_hash(f, f->to) &&
        !cnk_kclient_claim_refresh(f->link->client, f->to, CNK_FORWARD_FOUND_NS))
        return;

    f->found_until_ns = 0;
    cnk_forward_wake(f);
}
