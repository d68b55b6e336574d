/* The cache of metadata. The last response wins: leader epochs may fall when a cluster is restored. Hosts and the cluster's id are
 * printable, and each partition of a topic has its index. The client's thread. */
#include "broker/kclient/metadata.h"

enum { NODES_MAX = 16384, CACHE_BYTES_MAX = 64 << 20 /* beyond it, the next response replaces the cache */ };

static bool is_printable(cnk_kafka_string s) {
    for (int32_t i = 0; i < s.len; i++)
        if ((uint8_t)s.data[i] < ' ' || s.data[i] == 0x7f) return false;
    return true;
}

static int copy_name(cnk_kafka_string s, char *to, size_t size) {
    const cnk_text text = cnk_kafka_text_of(s);
    if (text.len >= size || !is_printable(s)) return CHRONIK_EPROTO;
    if (text.len > 0) memcpy(to, text.p, text.len);
    to[text.len] = '\0';
    return 0;
}

/* ---- brokers ------------------------------------------------------------------------------------------------------ */

cnk_kclient_node *cnk_kclient_metadata_node(const cnk_kclient_metadata *m, int32_t id) {
    cnk_kclient_node *node = cnk_map_get(&m->nodes, (uint32_t)id);
    return node && node->address.host[0] ? node : NULL;
}

/* A broker without an address stays unknown. */
static int learn_node(cnk_kclient_metadata *m, int32_t id, cnk_kafka_string host, int32_t port, bool listed) {
    if (id < 0 || host.len <= 0 || port <= 0) return 0;
    cnk_kclient_node *node = cnk_map_get(&m->nodes, (uint32_t)id);
    if (port > UINT16_MAX || (!node && m->nodes.count == NODES_MAX)) return CHRONIK_EPROTO;
    if (!node) {
        node = cnk_calloc(1, sizeof *node);
        if (!node || cnk_map_put(&m->nodes, (uint32_t)id, node)) {
            cnk_free(node);
            return CHRONIK_ENOMEM;
        }
        node->id = id;
    }
    const int rc = copy_name(host, node->address.host, sizeof node->address.host);
    if (rc) return rc;
    node->address.port = (uint16_t)port;
    node->listed |= listed;
    return 0;
}

int cnk_kclient_metadata_coordinators(cnk_kclient_metadata *m, const cnk_find_coordinator_response *r, int version) {
    int rc = version < 4 && !r->error_code ? learn_node(m, r->node_id, r->host, r->port, false) : 0;
    for (int32_t i = 0; !rc && i < r->coordinators.count; i++) {
        const cnk_find_coordinator_response_coordinator *c = &r->coordinators.items[i];
        if (!c->error_code) rc = learn_node(m, c->node_id, c->host, c->port, false);
    }
    return rc;
}

/* ---- topics ------------------------------------------------------------------------------------------------------- */

static size_t topic_bytes(size_t name_len, int32_t partition_count) {
    return sizeof(cnk_kclient_topic) + (size_t)partition_count * sizeof(cnk_kclient_partition) + name_len + 1;
}

static void forget_topics(cnk_kclient_metadata *m) {
    size_t it = 0;
    for (void *topic; (topic = cnk_map_next(&m->topics, &it));) cnk_free(topic);
    cnk_map_free(&m->topics);
    m->topics = (cnk_map){0};
    m->topic_bytes = 0;
}

static int place_partitions(const cnk_metadata_response_metadata_response_topic *from, cnk_kclient_partition *to) {
    enum { UNSET = -2 };
    for (int32_t i = 0; i < from->partitions.count; i++) to[i].leader = UNSET;
    for (int32_t i = 0; i < from->partitions.count; i++) {
        const cnk_metadata_response_metadata_response_partition *p = &from->partitions.items[i];
        const int32_t index = p->partition_index;
        if (index < 0 || index >= from->partitions.count || to[index].leader != UNSET) return CHRONIK_EPROTO;
        to[index] = (cnk_kclient_partition){p->leader_id < 0 ? -1 : p->leader_id, p->leader_epoch, p->error_code};
    }
    return 0;
}

/* One allocation has the topic, its partitions and its name. */
static int learn_topic(cnk_kclient_metadata *m, const cnk_metadata_response_metadata_response_topic *from) {
    if (from->name.len <= 0 || !is_printable(from->name)) return 0; /* an unknown id, or the echo of an invalid name */
    const size_t len = (size_t)from->name.len;
    cnk_kclient_topic *old = cnk_map_remove_bytes(&m->topics, from->name.data, len);
    const uint64_t claimed_until_ns = old ? old->claimed_until_ns : 0;
    if (old) m->topic_bytes -= topic_bytes(len, old->partition_count);
    cnk_free(old);
    cnk_kclient_topic *topic = cnk_calloc(1, topic_bytes(len, from->partitions.count));
    if (!topic) return CHRONIK_ENOMEM;
    cnk_kclient_partition *partitions = (void *)(topic + 1);
    char *name = memcpy(partitions + from->partitions.count, from->name.data, len);
    *topic = (cnk_kclient_topic){.name = name,
                                 .id = from->topic_id,
                                 .error = from->error_code,
                                 .internal = from->is_internal,
                                 .partition_count = from->partitions.count,
                                 .partitions = partitions,
                                 .claimed_until_ns = claimed_until_ns};
    int rc = place_partitions(from, partitions);
    if (!rc) rc = cnk_map_put_bytes(&m->topics, name, len, topic);
    if (rc)
        cnk_free(topic);
    else
        m->topic_bytes += topic_bytes(len, topic->partition_count);
    return rc;
}

/* ---- the whole ---------------------------------------------------------------------------------------------------- */

int cnk_kclient_metadata_update(cnk_kclient_metadata *m, const cnk_metadata_response *r, bool complete) {
    int rc = r->cluster_id.len > 0 ? copy_name(r->cluster_id, m->cluster_id, sizeof m->cluster_id) : 0;
    size_t it = 0;
    for (cnk_kclient_node *node; (node = cnk_map_next(&m->nodes, &it));) node->listed = false;
    for (int32_t i = 0; !rc && i < r->brokers.count; i++)
        rc = learn_node(m, r->brokers.items[i].node_id, r->brokers.items[i].host, r->brokers.items[i].port, true);
    m->controller = r->controller_id;
    if (complete || (r->topics.count > 0 && m->topic_bytes > CACHE_BYTES_MAX)) forget_topics(m);
    for (int32_t i = 0; !rc && i < r->topics.count; i++) rc = learn_topic(m, &r->topics.items[i]);
    return rc;
}

void cnk_kclient_metadata_reset(cnk_kclient_metadata *m) {
    size_t it = 0;
    for (cnk_kclient_node *node; (node = cnk_map_next(&m->nodes, &it));) {
        node->address.host[0] = '\0';
        node->listed = false;
    }
    forget_topics(m);
}

void cnk_kclient_metadata_free(cnk_kclient_metadata *m) {
    size_t it = 0;
    for (void *node; (node = cnk_map_next(&m->nodes, &it));) cnk_free(node);
    cnk_map_free(&m->nodes);
    forget_topics(m);
}
