/* A shrink keeps no state: each step follows from the metadata, so any node's caller can take the next one.
 * The highest id goes first, and one node at a time. */
#include "controller/shrink.h"

#include <stdarg.h>
#include <stdio.h>

#include "controller/node_loss.h"
#include "meta/roles.h"

enum { NODES_MIN = 3 };

static int say(char *text, int code, const char *format, ...) CHRONIK_PRINTF(3, 4);
static int say(char *text, int code, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(text, CNK_NODE_REASON_BYTES, format, args);
    va_end(args);
    return code;
}

/* With a pattern, the caller goes on to stop all hosts above `size`, also if a lower id is missing. */
static bool stays(const cnk_nodes *n, const cnk_meta_nodes *all, int32_t size, int32_t node) {
    int32_t lower = 0;
    for (size_t i = 0; i < all->count; i++) lower += all->at[i].who.node < node;
    return n->broker->options.ids_by_pattern ? node <= size : lower < size;
}

static int check_size(const cnk_meta_image *image, size_t left, char *text) {
    if (left < NODES_MIN)
        return say(text, CHRONIK_EINVAL, "a cluster needs %d nodes, and %zu would be left", NODES_MIN, left);
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++)
            if (image->by_id[t]->partitions[i].replica_count > left)
                return say(text, CHRONIK_EINVAL,
                           "topic %.200s has %d replicas, and %zu nodes would be left; give it fewer first",
                           image->by_id[t]->name, image->by_id[t]->partitions[i].replica_count, left);
    return 0;
}

/* A node that is admitted just after the end would be stopped as a member. */
static int finish(const cnk_nodes *n, const cnk_meta_nodes *all, int32_t size, char *text) {
    cnk_stranger s;
    for (size_t i = 0; n->broker->options.admits && i < CNK_CLUSTER_NODES_MAX; i++)
        if (cnk_cluster_stranger_at(n->cluster, i, &s) && s.proven && !stays(n, all, size, s.who.node))
            return say(text, CHRONIK_EBUSY, "node %d is about to join, and is removed after that", (int)s.who.node);
    return say(text, 0, "the cluster has %zu nodes; removed nodes hold nothing, and can be stopped", all->count);
}

int cnk_controller_shrink_step(const cnk_nodes *n, int32_t size, int32_t *ret_remove,
                               char text[CNK_NODE_REASON_BYTES]) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    const cnk_meta_nodes *all = image->nodes;
    const cnk_meta_node *last = NULL, *unwell = NULL;
    size_t left = 0;
    *ret_remove = -1;
    if (all == NULL || image->version < cnk_nodes_head(n)->version)
        return say(text, CHRONIK_EBUSY, "a change of the metadata is being committed");
    for (const cnk_meta_node *node = all->at; node < all->at + all->count; node++) {
        if (node->flags & CNK_NODE_LEAVES)
            return say(text, CHRONIK_EBUSY, "node %d is being removed", (int)node->who.node);
        if (stays(n, all, size, node->who.node)) {
            left += cnk_meta_node_stores(image, node);
            if (!cnk_shard_peers_well(n, node->who.node) && !cnk_meta_node_queries(node)) unwell = node;
        } else if (last == NULL || node->who.node > last->who.node) {
            last = node;
        }
    }
    if (last == NULL) return finish(n, all, size, text);
    if (check_size(image, left, text) != 0) return CHRONIK_EINVAL;
    if (unwell)
        return say(text, CHRONIK_EBUSY, "waiting for node %d, which is %s", (int)unwell->who.node,
                   cnk_broker_node_state(n->broker, unwell->who.node));
    if (!cnk_broker_node_up(n->broker, last->who.node) && cnk_controller_loss_risks_data(n, last, text))
        return CHRONIK_EBUSY;
    *ret_remove = last->who.node;
    return say(text, CHRONIK_EBUSY, "node %d is being removed", (int)last->who.node);
}
