/* A shrink keeps no state: each step follows from the metadata, so any node's caller can take the next one.
 * The highest id goes first, and one node at a time. */
#include "broker/controller/shrink.h"

#include <stdarg.h>
#include <stdio.h>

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

/* A node that is admitted just after the end would be stopped as a member. */
static int finish(const cnk_nodes *n, const cnk_meta_nodes *all, int32_t size, char *text) {
    cnk_stranger s;
    for (size_t i = 0; n->broker->options.admits && i < CNK_CLUSTER_NODES_MAX; i++)
        if (cnk_cluster_stranger_at(n->cluster, i, &s) && s.proven && !stays(n, all, size, s.who.node))
            return say(text, CHRONIK_EBUSY, "node %d is about to join, and is removed after that", (int)s.who.node);
    return say(text, 0, "the cluster has %zu nodes; removed nodes hold nothing, and can be stopped", all->count);
}

int cnk_controller_shrink_step(const cnk_nodes *n, int32_t size, cnk_node_set *ret_goes,
                               char text[CNK_NODE_REASON_BYTES]) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    const cnk_meta_nodes *all = image->nodes;
    ret_goes->count = 0;
    if (all == NULL || image->version < cnk_nodes_head(n)->version)
        return say(text, CHRONIK_EBUSY, "a change of the metadata is being committed");
    for (size_t i = 0; i < all->count; i++)
        if (cnk_broker_removal_state(n->broker, all->at[i].who.node, text)) return CHRONIK_EBUSY;
    for (size_t i = 0; i < all->count; i++)
        if (!stays(n, all, size, all->at[i].who.node)) ret_goes->voter[ret_goes->count++] = all->at[i].who;
    return ret_goes->count == 0 ? finish(n, all, size, text) : 0;
}
