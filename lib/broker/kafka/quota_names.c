/* What Kafka calls quotas, and whom they are about. */
#include "broker/kafka/internal.h"

static const char *const keys[CNK_QUOTA_KINDS] = {[CNK_QUOTA_PRODUCE] = "producer_byte_rate",
                                                  [CNK_QUOTA_FETCH] = "consumer_byte_rate",
                                                  [CNK_QUOTA_TIME] = "request_percentage",
                                                  [CNK_QUOTA_MUTATIONS] = "controller_mutation_rate",
                                                  [CNK_QUOTA_CONNECTIONS] = "connection_creation_rate"};
static const char *const names[] = {"user", "client-id", "ip"}; /* by bit */

const char *cnk_kafka_quota_key(cnk_quota_kind kind) { return keys[kind]; }

int cnk_kafka_quota_find(cnk_kafka_string key) {
    for (int k = 0; k < CNK_QUOTA_KINDS; k++)
        if (strlen(keys[k]) == (size_t)key.len && memcmp(keys[k], key.data, (size_t)key.len) == 0) return k;
    return -1;
}

const char *cnk_kafka_quota_entity_name(unsigned part) { return names[__builtin_ctz(part)]; }

unsigned cnk_kafka_quota_entity(cnk_kafka_string type) {
    for (unsigned i = 0; i < 3; i++)
        if (strlen(names[i]) == (size_t)type.len && memcmp(type.data, names[i], (size_t)type.len) == 0) return 1u << i;
    return 0;
}
