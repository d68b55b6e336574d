/* Adds, removes and replaces nodes, and hands leadership over before a stop. */
#ifndef CNK_CONTROLLER_OP_NODES_H
#define CNK_CONTROLLER_OP_NODES_H

#include "replication/cluster/found.h"
#include "broker/shard/context.h"

/* Gives the next node that waits to be let in, or returns false. Start with *it = 0. Shard 0's thread. */
bool cnk_broker_waits(const cnk_broker *broker, size_t *it, cnk_stranger *ret_waiting);

enum { CNK_NODE_REASON_BYTES = 640 };

/* Returns true, with the reason, if a rule keeps this waiting node out, as far as is known here. With
 * cluster.admit=auto its rules count, too. Shard 0's thread. */
bool cnk_broker_admission_refused(const cnk_broker *broker, int32_t node, char ret_reason[CNK_NODE_REASON_BYTES]);
/* Returns true if the node is being removed, and the sentence says how far that is, or why it waits. Shard 0's
 * thread. */
bool cnk_broker_removal_state(const cnk_broker *broker, int32_t node, char ret_text[CNK_NODE_REASON_BYTES]);

typedef enum cnk_node_change {
    CNK_NODE_ADD,       /* lets in the node that waits under the id */
    CNK_NODE_REMOVE,    /* other nodes get its replicas first */
    CNK_NODE_REPLACE,   /* an empty directory that waits at its address takes the place of its lost disk */
    CNK_NODE_REBALANCE, /* no node in particular: all get their share of the partitions */
    CNK_NODE_UPGRADE,   /* no node in particular: all run this release, so its features may be used */
    CNK_NODE_SHRINK,    /* one step towards a cluster of `node` nodes. `done` gets EBUSY while more steps are needed */
    CNK_NODE_CANCEL     /* the node is not removed after all; -1 means all nodes that are being removed */
} cnk_node_change;      /* nodes tell each other these numbers */

/* The words of a change, as bits. Nodes tell each other the first two. */
enum {
    CNK_CHANGE_FORCE = 1,       /* a removal begins though nodes or room are lacking; that loses no record */
    CNK_CHANGE_ACCEPT_LOSS = 2, /* a disk is given up though it may have the last copy of records */
    CNK_CHANGE_AUTOMATIC = 4    /* cluster.admit=auto asks, on the confirmed leader */
};

/* Asks the metadata's leader for a change of nodes. Shard 0's thread. 0: `done` comes, perhaps from inside, with a
 * sentence for people. EUNSUPPORTED: there is no cluster; ENOTCONTROLLER, ECLOSED: try again soon; ENOMEM. */
int cnk_broker_change_node(cnk_broker *broker, cnk_node_change what, int32_t node, unsigned words,
                           void (*done)(void *arg, int code, const char *text), void *arg);

enum { CNK_UPGRADE_OBSTACLE_BYTES = CNK_NODE_REASON_BYTES + 200 };

/* Returns whether this node waits for the raise of the cluster's level, or lacks a majority while it ignores a node for its
 * release. Then it gives the cause and the remedy. Shard 0's thread. */
bool cnk_broker_upgrade_obstacle(const cnk_broker *broker, char ret_why[CNK_UPGRADE_OBSTACLE_BYTES]);

/* Tells the other nodes that this one stops, and begins to hand all leadership to them. Returns false if there is nothing
 * to wait for. Shard 0's thread. */
bool cnk_broker_hand_over(cnk_broker *broker);
/* Returns whether this node still leads a stream that another node could lead, during that handover. */
bool cnk_broker_leads(const cnk_broker *broker);

#endif
