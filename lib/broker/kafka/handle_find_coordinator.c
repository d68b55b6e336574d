/* FindCoordinator: which broker coordinates a group or a transaction (KIP-699: several at once): the leader of the partition to which its id
 * hashes. The topics that they live in are made with the first question. Only brokers ask for a share-partition's, and ours need not. librdkafka takes the presence of this API for the
 * sign that a broker knows lz4. */
#include <string.h>

#include "broker/kafka/internal.h"

enum { KEY_GROUP = 0, KEY_TRANSACTION = 1, KEY_SHARE = 2 };

typedef struct find_state {
    cnk_find_coordinator_request in;
    cnk_ensure_topic create;
} find_state;

static int16_t refusal(const find_state *s, cnk_kafka_string *ret_text) {
    *ret_text = CNK_KAFKA_STRING_NULL;
    switch (s->in.key_type) {
    case KEY_GROUP:
    case KEY_TRANSACTION: return s->create.topic.error ? CNK_KAFKA_COORDINATOR_NOT_AVAILABLE : CNK_KAFKA_NONE;
    case KEY_SHARE:
        *ret_text = CNK_KAFKA_STRING("Only brokers use share coordinators");
        return CNK_KAFKA_INVALID_REQUEST;
    default: return CNK_KAFKA_INVALID_REQUEST;
    }
}

static bool may(const cnk_kafka_request *r, const find_state *s, cnk_kafka_string key) {
    if (s->in.key_type != KEY_GROUP && s->in.key_type != KEY_TRANSACTION) return true;
    return cnk_kafka_may(r, CNK_RIGHT_DESCRIBE, s->in.key_type == KEY_GROUP ? CNK_RESOURCE_GROUP : CNK_RESOURCE_TXN_ID,
                         key);
}

/* Topics are made only for those who may use one of the keys. */
static bool may_any(const cnk_kafka_request *r, const find_state *s) {
    const cnk_resource resource = s->in.key_type == KEY_GROUP ? CNK_RESOURCE_GROUP : CNK_RESOURCE_TXN_ID;
    bool may = !r->context.asker || (r->version < 4 && cnk_kafka_may_see(r, CNK_RIGHT_DESCRIBE, resource, s->in.key));
    for (int32_t i = 0; i < s->in.coordinator_keys.count && !may; i++)
        may = cnk_kafka_may_see(r, CNK_RIGHT_DESCRIBE, resource, s->in.coordinator_keys.items[i]);
    return may;
}

/* Who leads the key's partition. False: nobody does now. */
static bool find(const cnk_kafka_request *r, const find_state *s, cnk_kafka_string key, cnk_kafka_broker *ret) {
    const cnk_view view = cnk_kafka_request_view(r);
    const char *name = s->in.key_type == KEY_GROUP ? CNK_COORD_GROUPS_TOPIC : CNK_COORD_TXN_TOPIC;
    if (view.image->nodes == NULL) return cnk_kafka_broker_find(r, cnk_kafka_node_id(r), ret);
    const cnk_meta_topic *t = cnk_shard_view_topic(&view, (cnk_text){name, strlen(name)}, NULL);
    if (t == NULL) return false;
    const int32_t partition = cnk_coord_partition_of(cnk_kafka_text_of(key), t->partition_count);
    return cnk_kafka_broker_find(r, cnk_kafka_leader(r, &t->partitions[partition]).id, ret);
}

static void fill(cnk_kafka_request *r, const find_state *s, cnk_kafka_string key,
                 cnk_find_coordinator_response_coordinator *out) {
    cnk_kafka_broker broker;
    *out = (cnk_find_coordinator_response_coordinator){
        .key = key, .node_id = -1, .host = CNK_KAFKA_STRING(""), .port = -1};
    out->error_code = refusal(s, &out->error_message);
    if (!may(r, s, key))
        out->error_code = s->in.key_type == KEY_GROUP ? CNK_KAFKA_GROUP_AUTHORIZATION_FAILED
                                                      : CNK_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (out->error_code != 0) return;
    if (!find(r, s, key, &broker)) {
        out->error_code = CNK_KAFKA_COORDINATOR_NOT_AVAILABLE;
        cnk_kafka_send_on(r);
        return;
    }
    out->node_id = broker.id;
    out->host = broker.host;
    out->port = broker.port;
    /* The oldest answer with a text has "NONE" in it where nothing is wrong. */
    out->error_message = r->version >= 1 && r->version < 4 ? CNK_KAFKA_STRING("NONE") : CNK_KAFKA_STRING("");
}

static int answer(cnk_kafka_request *r, const find_state *s) {
    cnk_find_coordinator_response out;
    cnk_kafka_defaults(cnk_find_coordinator_response_message.root, &out);
    if (r->version < 4) {
        cnk_find_coordinator_response_coordinator one;
        fill(r, s, s->in.key, &one);
        out.error_code = one.error_code;
        out.error_message = one.error_message;
        out.node_id = one.node_id;
        out.host = one.host;
        out.port = one.port;
    } else if (s->in.coordinator_keys.count > 0) {
        const size_t count = (size_t)s->in.coordinator_keys.count;
        out.coordinators.items = cnk_kafka_request_alloc(r, count, sizeof *out.coordinators.items);
        if (!out.coordinators.items) return CHRONIK_ENOMEM;
        out.coordinators.count = s->in.coordinator_keys.count;
        for (size_t i = 0; i < count; i++) fill(r, s, s->in.coordinator_keys.items[i], &out.coordinators.items[i]);
    }
    return cnk_kafka_answer(r, &out);
}

static void created(cnk_ensure_topic *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void cancel(cnk_kafka_request *r) { cnk_broker_ensure_topic_cancel(&((find_state *)r->op)->create); }

/* The topic that is missing; NULL: none is. */
static const char *missing(cnk_shard *shard, int key_type) {
    if (key_type == KEY_TRANSACTION) cnk_broker_txn_expected(shard);
    if (key_type == KEY_GROUP && cnk_broker_group_partitions(shard) == 0) return CNK_COORD_GROUPS_TOPIC;
    return key_type == KEY_TRANSACTION && cnk_broker_txn_partitions(shard) == 0 ? CNK_COORD_TXN_TOPIC : NULL;
}

int cnk_kafka_handle_find_coordinator(cnk_kafka_request *r) {
    cnk_shard *shard = cnk_kafka_request_shard(r);
    find_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    r->op = s;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code) return code;
    if (s->in.coordinator_keys.count > CNK_KAFKA_COORDINATOR_KEYS_MAX)
        return cnk_kafka_too_many(r, CNK_KAFKA_COORDINATOR_KEYS_MAX);
    const char *name = may_any(r, s) ? missing(shard, s->in.key_type) : NULL;
    if (name) {
        r->cancel = cancel;
        s->create = (cnk_ensure_topic){.context = &r->context,
                                       .purpose = CNK_FOR_INTERNAL,
                                       .topic.name = cnk_text_of(name),
                                       .timeout_ms = CNK_KAFKA_AUTO_CREATE_MS,
                                       .done = created,
                                       .arg = r};
        if (cnk_broker_ensure_topic(shard, &s->create) == CNK_PENDING) return CNK_PENDING;
    }
    code = answer(r, s);
    return code ? code : CNK_DONE;
}
