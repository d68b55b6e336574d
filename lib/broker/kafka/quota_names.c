/* What Kafka calls quotas, and whom they are about. */
#include "broker/kafka/internal.h"

static const char *const names[] = {"user", "client-id", "ip"}; /* by bit */

int cnk_kafka_quota_find(cnk_kafka_string key) {
    for (cnk_quota_kind k = 0; k < CNK_QUOTA_KINDS; k++)
        if (cnk_text_is(cnk_kafka_text_of(key), cnk_meta_quota_key(k))) return (int)k;
    return -1;
}

const char *cnk_kafka_quota_entity_name(unsigned part) { return names[__builtin_ctz(part)]; }

unsigned cnk_kafka_quota_entity(cnk_kafka_string type) {
    for (unsigned i = 0; i < 3; i++)
        if (strlen(names[i]) == (size_t)type.len && memcmp(type.data, names[i], (size_t)type.len) == 0) return 1u << i;
    return 0;
}
