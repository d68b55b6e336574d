/* See share_session.h. */
#include "broker/kafka/share_session.h"

typedef cnk_kafka_share_session session;

static session *session_new(cnk_kafka_conn *c, uint64_t holder) {
    if (!cnk_broker_share_tenant_begin(c->kafka->shard, c->tenant)) return NULL;
    session *s = cnk_malloc(sizeof *s);
    if (s == NULL || !cnk_broker_share_session_begin(c->kafka->shard)) {
        cnk_broker_share_tenant_end(c->kafka->shard, c->tenant);
        cnk_free(s);
        return NULL;
    }
    *s = (session){.next = c->share_sessions, .holder = holder, .tenant = c->tenant};
    c->share_sessions = s;
    return s;
}

int16_t cnk_kafka_share_session_use(cnk_kafka_conn *c, uint64_t holder, int32_t epoch, session **ret_session) {
    session *s = c->share_sessions;
    size_t others = 0;
    for (; s && s->holder != holder; s = s->next) others++;
    if (epoch == CNK_KAFKA_SHARE_EPOCH_INITIAL) {
        if (s == NULL && others < CNK_KAFKA_SHARE_SESSIONS_MAX) s = session_new(c, holder);
        if (s == NULL) return CNK_KAFKA_SHARE_SESSION_LIMIT_REACHED;
        s->count = 0;
    } else if (s == NULL) {
        return CNK_KAFKA_SHARE_SESSION_NOT_FOUND;
    } else if (epoch != CNK_KAFKA_SHARE_EPOCH_FINAL && epoch != s->epoch) {
        return CNK_KAFKA_INVALID_SHARE_SESSION_EPOCH;
    }
    s->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    *ret_session = s;
    return CNK_KAFKA_NONE;
}

void cnk_kafka_share_session_end(cnk_kafka_conn *c, session *s, cnk_share_ending how) {
    session **link = &c->share_sessions;
    while (*link != s) link = &(*link)->next;
    *link = s->next;
    cnk_broker_share_session_end(c->kafka->shard, s->holder, how);
    cnk_broker_share_tenant_end(c->kafka->shard, s->tenant);
    cnk_free(s->entries);
    cnk_free(s);
}

/* True: the partition is at *ret_index. False: it belongs there. */
static bool search(const session *s, const cnk_uuid *topic_id, int32_t partition, size_t *ret_index) {
    size_t low = 0, high = s->count;
    bool found = false;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order =
            cnk_kafka_share_order(&s->entries[middle].topic_id, s->entries[middle].partition, topic_id, partition);
        found |= order == 0;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_index = low;
    return found;
}

cnk_kafka_share_entry *cnk_kafka_share_session_entry(const session *s, const cnk_uuid *topic_id, int32_t partition) {
    size_t i;
    return search(s, topic_id, partition, &i) ? &s->entries[i] : NULL;
}

static int add(const cnk_kafka_conn *c, session *s, const cnk_uuid *topic_id, int32_t partition) {
    size_t i, used = s->count;
    if (search(s, topic_id, partition, &i)) return 0;
    for (const session *other = c->share_sessions; other; other = other->next) used += other == s ? 0 : other->capacity;
    if (used >= CNK_KAFKA_SHARE_PARTITIONS_MAX) return CHRONIK_ETOOLARGE;
    if (cnk_array_reserve((void **)&s->entries, &s->capacity, s->count + 1, sizeof *s->entries) != 0)
        return CHRONIK_ENOMEM;
    memmove(&s->entries[i + 1], &s->entries[i], (s->count++ - i) * sizeof *s->entries);
    s->entries[i] = (cnk_kafka_share_entry){.topic_id = *topic_id, .partition = partition};
    return 0;
}

static void forget(session *s, const cnk_share_fetch_request *in) {
    size_t kept = 0;
    for (int32_t t = 0; t < in->forgotten_topics_data.count; t++) {
        const cnk_share_fetch_request_forgotten_topic *topic = &in->forgotten_topics_data.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            cnk_kafka_share_entry *e = cnk_kafka_share_session_entry(s, &topic->topic_id, topic->partitions.items[i]);
            if (e) e->forgotten = true;
        }
    }
    for (size_t i = 0; i < s->count; i++)
        if (!s->entries[i].forgotten) s->entries[kept++] = s->entries[i];
    s->count = kept;
}

int cnk_kafka_share_session_update(const cnk_kafka_conn *c, session *s, const cnk_share_fetch_request *in) {
    for (int32_t t = 0; t < in->topics.count; t++) {
        const cnk_share_fetch_request_fetch_topic *topic = &in->topics.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const int rc = add(c, s, &topic->topic_id, topic->partitions.items[i].partition_index);
            if (rc != 0) return rc;
        }
    }
    if (in->forgotten_topics_data.count > 0) forget(s, in);
    return 0;
}
