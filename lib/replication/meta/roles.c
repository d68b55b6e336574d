/* See roles.h. */
#include "replication/meta/roles.h"

#include "platform/base/map.h"

const char *cnk_meta_role_name(uint8_t role) {
    static const char *const names[] = {"all", "controller", "ingest", "query"};
    return names[role];
}

bool cnk_meta_lacks_storing_nodes(const cnk_meta_image *image) {
    size_t count = 0;
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++)
        count += cnk_meta_role_stores(image->nodes->at[i].role) && !(image->nodes->at[i].flags & CNK_NODE_LEAVES);
    return count < CNK_META_JOB_NODES_MIN;
}

bool cnk_meta_node_stores(const cnk_meta_image *image, const cnk_meta_node *node) {
    return cnk_meta_role_stores(node->role) || (!node->drained && cnk_meta_lacks_storing_nodes(image));
}

bool cnk_meta_node_is_used(const cnk_meta_image *image, int32_t node) {
    for (size_t t = 0; t < image->held_count; t++) {
        const cnk_meta_topic *topic = image->by_id[t];
        for (size_t m = 0; m < topic->move_count; m++)
            if (cnk_meta_list_has(&topic->moves[m].previous, node)) return true;
        for (int32_t i = 0; i < topic->partition_total; i++)
            for (unsigned r = 0; r < topic->partitions[i].replica_count; r++)
                if (topic->partitions[i].replicas[r] == node) return true;
    }
    return false;
}

/* Rendezvous hashing: when a query node comes or goes, the other partitions keep theirs. All releases must agree on it. */
const cnk_voter *cnk_meta_query_node(const cnk_meta_image *image, const cnk_meta_topic *topic, int32_t partition) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    const cnk_voter *best = NULL;
    uint64_t highest = 0;
    if (!topic->settings.searchable || topic->internal || !image->nodes || p->state != CNK_PARTITION_ONLINE)
        return NULL;
    for (const cnk_meta_node *node = image->nodes->at; node < image->nodes->at + image->nodes->count; node++) {
        if (!cnk_meta_node_queries(node) || (node->flags & CNK_NODE_LEAVES)) continue;
        const uint64_t score = cnk_hash_u64(cnk_hash_u64(p->stream) + (uint32_t)node->who.node);
        if (score < highest) continue;
        best = &node->who;
        highest = score;
    }
    return best;
}
