/* Metadata: brokers, topics, and who leads (K10). Topics that are asked for by name are created where the client and
 * the broker allow it; the answer then waits until every shard knows them.
 *
 * Kafka's first answer calls such a topic unknown, and programs check a deletion by that. So a connection that has deleted
 * topics gets Kafka's answer. Others see the topic at once, because librdkafka fails the waiting records of an unknown one. */
#include <string.h>

#include "broker/kafka/internal.h"
#include "platform/base/map.h"
#include "replication/meta/link_topic.h"

typedef cnk_metadata_response_metadata_response_topic topic_out;
typedef cnk_metadata_response_metadata_response_partition part_out;

#define CTL_CLIENT_ID "chronik-ctl"
#define JAVA_SOFTWARE "apache-kafka-java"
#define WITHHELD_NS UINT64_C(100000000) /* about as long as Kafka takes to create a topic */

/* One topic that was asked for: by name, or by id alone. */
typedef struct asked {
    cnk_text name; /* p NULL: by id */
    cnk_uuid id;
    int error;    /* of its creation, or that it may not be seen */
    bool missing; /* this request has tried to create it */
} asked;

typedef struct metadata_state {
    cnk_metadata_request in;
    bool all;
    asked *topics;
    size_t topic_count;
    cnk_create_topics create;
    asked **creating; /* of create.topics, in order */
} metadata_state;

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static bool is_link(const cnk_kafka_request *r) { return cnk_text_is(r->context.client_id, CNK_LINK_CLIENT_ID); }

/* A pattern must not match a scheduling topic (Y22), and clients match patterns against the list of all topics. Java's
 * client and chronik-ctl skip internal topics there, and need the full list as admin tools. Others ignore that flag. */
static bool is_listed(const cnk_kafka_request *r, const cnk_meta_topic *t) {
    return !t->settings.schedules || is_link(r) || cnk_text_is(r->context.client_id, CTL_CLIENT_ID) ||
           strcmp(r->conn->software, JAVA_SOFTWARE) == 0;
}

static int fill_partition(cnk_kafka_request *r, const cnk_meta_topic *t, int32_t index, part_out *out) {
    const cnk_leader leader = cnk_kafka_leader(r, &t->partitions[index]);
    cnk_kafka_replica_sets sets;
    out->partition_index = index;
    out->leader_id = leader.id;
    out->leader_epoch = leader.epoch;
    if (leader.id < 0) out->error_code = CNK_KAFKA_LEADER_NOT_AVAILABLE;
    if (cnk_kafka_lacks_listener(r, leader.id)) {
        out->leader_id = -1;
        out->error_code = r->version >= 6 ? CNK_KAFKA_LISTENER_NOT_FOUND : CNK_KAFKA_LEADER_NOT_AVAILABLE;
    }
    const int code = cnk_kafka_replicas(r, t, index, &sets);
    if (code) return code;
    out->replica_nodes.items = sets.all;
    out->replica_nodes.count = sets.count;
    out->isr_nodes.items = sets.in_sync;
    out->isr_nodes.count = sets.in_sync_count;
    return 0;
}

static int fill_topic(cnk_kafka_request *r, const metadata_state *s, const cnk_meta_topic *t, topic_out *out) {
    out->name = (cnk_kafka_string){t->name, t->name_len};
    out->topic_id = t->id;
    out->is_internal = t->internal || (t->settings.schedules && !is_link(r));
    if (s->in.include_topic_authorized_operations)
        out->topic_authorized_operations =
            cnk_kafka_operations(r, CNK_RESOURCE_TOPIC, out->name, CNK_KAFKA_TOPIC_OPERATIONS);
    out->partitions.items = cnk_kafka_request_alloc(r, (size_t)t->partition_count, sizeof(part_out));
    if (!out->partitions.items) return CHRONIK_ENOMEM;
    out->partitions.count = t->partition_count;
    for (int32_t i = 0; i < t->partition_count; i++) {
        const int code = fill_partition(r, t, i, &out->partitions.items[i]);
        if (code) return code;
    }
    return 0;
}

static void fill_unknown(const cnk_view *view, const asked *a, topic_out *out) {
    out->name = cnk_kafka_string_from(a->name);
    out->error_code = cnk_kafka_missing(view, a->name, &a->id);
    if (!a->name.p) out->topic_id = a->id;
    if (!a->name.p || out->error_code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED) return;
    if (cnk_topic_name_check(a->name.p, a->name.len, NULL))
        out->error_code = CNK_KAFKA_INVALID_TOPIC_EXCEPTION;
    else if (a->error && a->error != CHRONIK_ETIMEDOUT && a->error != CHRONIK_ENOTCONTROLLER &&
             a->error != CHRONIK_EBUSY)
        out->error_code = cnk_kafka_error(a->error);
    else
        out->error_code = CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Hides a topic that this connection has just created, and returns whether it did. That lasts a moment, because librdkafka
 * asks twice for one call. */
static bool withhold(cnk_kafka_request *r, const asked *a) {
    cnk_kafka_conn *conn = r->conn;
    if (!conn->deletes_topics || !a->name.p || a->error) return false;
    const uint64_t name = cnk_hash_bytes(a->name.p, a->name.len);
    const uint64_t now_ns = conn->kafka->loop->ops->now_ns(conn->kafka->loop->self);
    if (a->missing) {
        conn->withheld_name = name;
        conn->withheld_until_ns = now_ns + WITHHELD_NS;
    }
    return name == conn->withheld_name && now_ns < conn->withheld_until_ns;
}

static int fill_topics(cnk_kafka_request *r, const metadata_state *s, const cnk_view *view,
                       cnk_metadata_response *out) {
    const size_t max = s->all ? cnk_shard_view_count(view) : s->topic_count;
    size_t it = 0;
    out->topics.items = cnk_kafka_request_alloc(r, max, sizeof(topic_out));
    if (!out->topics.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < max; i++) {
        const cnk_meta_topic *t =
            s->all ? cnk_shard_view_next(view, &it) : cnk_shard_view_topic(view, s->topics[i].name, &s->topics[i].id);
        if (s->all && !t) break;
        if (s->all && !is_listed(r, t)) continue;
        topic_out *topic = &out->topics.items[out->topics.count++];
        topic->topic_authorized_operations = CNK_KAFKA_OPERATIONS_UNASKED;
        if (!t || (!s->all && withhold(r, &s->topics[i]))) {
            fill_unknown(view, &s->topics[i], topic);
            continue;
        }
        const int code = fill_topic(r, s, t, topic);
        if (code) return code;
    }
    return 0;
}

static bool names_a_leader(const cnk_metadata_response *out) {
    for (const topic_out *t = out->topics.items; t < out->topics.items + out->topics.count; t++)
        for (int32_t i = 0; i < t->partitions.count; i++)
            if (t->partitions.items[i].leader_id >= 0) return true;
    return false;
}

static int answer(cnk_kafka_request *r, const metadata_state *s) {
    const cnk_view view = cnk_kafka_request_view(r);
    char cluster[CNK_UUID_TEXT_SIZE];
    cnk_metadata_response out;
    cnk_kafka_broker brokers[CNK_META_NODES_MAX];
    cnk_metadata_response_metadata_response_broker rows[CNK_META_NODES_MAX];
    cnk_kafka_defaults(cnk_metadata_response_message.root, &out);
    cnk_uuid_format(&view.image->cluster_id, cluster);
    out.brokers.items = rows;
    const cnk_kafka_listing listing = s->all               ? CNK_KAFKA_ALL_TOPICS
                                      : s->topic_count > 0 ? CNK_KAFKA_NAMED_TOPICS
                                                           : CNK_KAFKA_NO_TOPICS;
    out.brokers.count = (int32_t)cnk_kafka_brokers(r, listing, brokers);
    for (int32_t i = 0; i < out.brokers.count; i++)
        rows[i] = (cnk_metadata_response_metadata_response_broker){
            .node_id = brokers[i].id, .host = brokers[i].host, .port = brokers[i].port, .rack = brokers[i].rack};
    out.cluster_id = cnk_kafka_string_of(cluster);
    out.controller_id = cnk_kafka_controller(r);
    if (s->in.include_cluster_authorized_operations)
        out.cluster_authorized_operations = cnk_kafka_cluster_operations(r);
    const int code = fill_topics(r, s, &view, &out);
    if (code == 0 && out.topics.count > 0 && !names_a_leader(&out)) cnk_kafka_send_on(r);
    return code ? code : cnk_kafka_answer(r, &out);
}

/* The request as a whole is refused: each topic, and from version 13 on the answer, says why. */
static int refuse(cnk_kafka_request *r, const metadata_state *s, int16_t error) {
    cnk_metadata_response out;
    cnk_kafka_defaults(cnk_metadata_response_message.root, &out);
    out.topics.count = s->in.topics.count < 0 ? 0 : s->in.topics.count;
    out.topics.items = cnk_kafka_request_alloc(r, (size_t)out.topics.count, sizeof(topic_out));
    if (!out.topics.items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < out.topics.count; i++) {
        const cnk_metadata_request_metadata_request_topic *t = &s->in.topics.items[i];
        out.topics.items[i].error_code = error;
        out.topics.items[i].name = t->name.len < 0 ? CNK_KAFKA_STRING("") : t->name;
        out.topics.items[i].topic_id = t->topic_id;
        out.topics.items[i].topic_authorized_operations = CNK_KAFKA_OPERATIONS_UNASKED;
    }
    out.error_code = error;
    const int code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}

/* ---- creation --------------------------------------------------------------------------------------------------- */

static void created(cnk_create_topics *op) {
    cnk_kafka_request *r = op->arg;
    metadata_state *s = r->op;
    for (size_t i = 0; i < op->topic_count; i++) s->creating[i]->error = op->topics[i].error;
    cnk_kafka_request_finish(r, answer(r, s));
}

static void cancel(cnk_kafka_request *r) {
    metadata_state *s = r->op;
    cnk_broker_create_topics_cancel(&s->create);
}

/* Topics by name that do not exist and may: CNK_PENDING where some are being created. */
static int create_missing(cnk_kafka_request *r, metadata_state *s) {
    cnk_shard *shard = cnk_kafka_request_shard(r);
    const cnk_view view = cnk_kafka_request_view(r);
    cnk_create_topics *op = &s->create;
    if (!s->in.allow_auto_topic_creation || !cnk_broker_settings(cnk_shard_broker(shard))->auto_create_topics)
        return CNK_DONE;
    for (size_t i = 0; i < s->topic_count; i++) {
        asked *a = &s->topics[i];
        if (!a->name.p || cnk_shard_view_topic(&view, a->name, &a->id) ||
            cnk_topic_name_check(a->name.p, a->name.len, NULL))
            continue;
        if (cnk_shard_view_missing(&view, a->name, &a->id) == CHRONIK_ETOPICAUTH) continue;
        if (!cnk_kafka_may_create(r, cnk_kafka_string_from(a->name))) {
            a->error = CHRONIK_ETOPICAUTH;
            continue;
        }
        if (!op->topics) {
            const size_t max = s->topic_count - i < CNK_CREATE_TOPICS_MAX ? s->topic_count - i : CNK_CREATE_TOPICS_MAX;
            op->topics = cnk_kafka_request_alloc(r, max, sizeof *op->topics);
            s->creating = cnk_kafka_request_alloc(r, max, sizeof(asked *));
            if (!op->topics || !s->creating) return CHRONIK_ENOMEM;
        }
        if (op->topic_count == CNK_CREATE_TOPICS_MAX) break; /* the rest is unknown; the client asks again */
        a->missing = true;
        s->creating[op->topic_count] = a;
        op->topics[op->topic_count++] = (cnk_create_topic){.name = a->name, .partitions = -1, .replication = -1};
    }
    if (op->topic_count == 0) return CNK_DONE;
    op->context = &r->context;
    op->timeout_ms = CNK_KAFKA_AUTO_CREATE_MS;
    op->automatic = true;
    op->done = created;
    op->arg = r;
    r->cancel = cancel;
    const int code = cnk_broker_create_topics(shard, op);
    if (code == CNK_PENDING) return code;
    for (size_t i = 0; i < op->topic_count; i++) s->creating[i]->error = code < 0 ? code : op->topics[i].error;
    return CNK_DONE;
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

/* Topic ids may be asked for from version 12 on; a name may be null only there. */
static bool is_legal(const cnk_kafka_request *r, const metadata_state *s) {
    if (r->version >= 12) return true;
    for (int32_t i = 0; i < s->in.topics.count; i++)
        if (s->in.topics.items[i].name.len < 0 || !cnk_uuid_is_zero(&s->in.topics.items[i].topic_id)) return false;
    return true;
}

static bool has_ids(const metadata_state *s) {
    for (int32_t i = 0; i < s->in.topics.count; i++)
        if (!cnk_uuid_is_zero(&s->in.topics.items[i].topic_id)) return true;
    return false;
}

static bool has_null_names(const metadata_state *s) {
    for (int32_t i = 0; i < s->in.topics.count; i++)
        if (s->in.topics.items[i].name.len < 0) return true;
    return false;
}

/* Each name or id once. Where there is an id, only ids count (KafkaApis.handleTopicMetadataRequest). */
static int collect(cnk_kafka_request *r, metadata_state *s) {
    const int32_t count = s->in.topics.count;
    cnk_map seen = {0};
    const bool by_id = has_ids(s);
    int code = 0;
    s->topics = cnk_kafka_request_alloc(r, (size_t)count, sizeof *s->topics);
    if (!s->topics) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < count && code == 0; i++) {
        const cnk_metadata_request_metadata_request_topic *t = &s->in.topics.items[i];
        asked *a = &s->topics[s->topic_count];
        const void *key = by_id ? (const void *)t->topic_id.bytes : (const void *)(t->name.data ? t->name.data : "");
        const size_t len = by_id ? sizeof t->topic_id : (size_t)t->name.len;
        if ((by_id && cnk_uuid_is_zero(&t->topic_id)) || cnk_map_get_bytes(&seen, key, len)) continue;
        *a = (asked){.name = by_id ? (cnk_text){NULL, 0} : cnk_kafka_text_of(t->name), .id = t->topic_id};
        code = cnk_map_put_bytes(&seen, key, len, a);
        s->topic_count++;
    }
    cnk_map_free(&seen);
    return code;
}

int cnk_kafka_handle_metadata(cnk_kafka_request *r) {
    metadata_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    r->op = s;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code) return code;
    if (s->in.topics.count > CNK_KAFKA_METADATA_TOPICS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_METADATA_TOPICS_MAX);
    if (!is_legal(r, s)) return refuse(r, s, CNK_KAFKA_INVALID_REQUEST);
    if (!has_ids(s) && has_null_names(s)) return refuse(r, s, CNK_KAFKA_UNKNOWN_SERVER_ERROR); /* as Kafka */
    s->all = s->in.topics.count < 0 || (r->version == 0 && s->in.topics.count == 0);
    if (!s->all) code = collect(r, s);
    if (code) return code;
    if (!s->all && (code = create_missing(r, s)) != CNK_DONE) return code;
    code = answer(r, s);
    return code ? code : CNK_DONE;
}
