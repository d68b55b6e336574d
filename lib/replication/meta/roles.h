/* The roles of nodes. Each node registers its own in its NODE record, so every image has them all. Pure; any thread.
 *
 * A role never leaves a cluster with fewer than three nodes for a job: until there are three, the other nodes help. */
#ifndef CNK_META_ROLES_H
#define CNK_META_ROLES_H

#include "replication/meta/meta.h"

/* These numbers are stored, and are those of the option node.role. */
typedef enum cnk_node_role { CNK_NODE_ALL, CNK_NODE_CONTROLLER, CNK_NODE_INGEST, CNK_NODE_QUERY } cnk_node_role;

enum {
    CNK_META_JOB_NODES_MIN = 3,
    CNK_META_VOTERS_MAX = 5 /* of the metadata, from that level on */
};

/* Returns a valid role's name, as the option node.role spells it. */
const char *cnk_meta_role_name(uint8_t role);
/* Returns whether nodes of this role are meant to hold partitions. */
static inline bool cnk_meta_role_stores(uint8_t role) { return role == CNK_NODE_ALL || role == CNK_NODE_INGEST; }

/* Returns whether too few nodes have a role that stores, so the others take partitions too. */
bool cnk_meta_lacks_storing_nodes(const cnk_meta_image *image);
/* Returns whether the node may be given partitions: by its role, or because too few nodes have such a role. */
bool cnk_meta_node_stores(const cnk_meta_image *image, const cnk_meta_node *node);
/* Returns whether some partition is to be on the node, or still moves away from it. May walk all partitions. */
bool cnk_meta_node_is_used(const cnk_meta_image *image, int32_t node);

/* Returns whether the node takes query replicas (shard/query_replica.h), and has no others. */
static inline bool cnk_meta_node_queries(const cnk_meta_node *node) {
    return node->role == CNK_NODE_QUERY && node->drained;
}
/* Returns the node that is to have the partition's query replica. NULL: none is. */
const cnk_voter *cnk_meta_query_node(const cnk_meta_image *image, const cnk_meta_topic *topic, int32_t partition);

/* Returns whether the node is hidden from Kafka's clients: it is a controller without partitions. */
static inline bool cnk_meta_node_is_hidden(const cnk_meta_node *node) {
    return node->role == CNK_NODE_CONTROLLER && node->drained;
}

#endif
