/* Can the cluster do without the disk of a node that is down? For shard 0's thread. */
#ifndef CNK_CONTROLLER_NODE_LOSS_H
#define CNK_CONTROLLER_NODE_LOSS_H

#include "broker/shard/peers.h"

typedef struct cnk_loss {
    const cnk_meta_topic *topic; /* borrowed from the image */
    int32_t partition;
    const char *why;          /* words that stand between the partition and the disk in a sentence */
    bool replacement_ends_it; /* false: only a recovery gives the partition a leader again */
    int32_t doubted;          /* the node that is up, but counts as no copy; -1: that is not the reason */
} cnk_loss;

/* True: the disk may have acknowledged records that no running node has. `ret_loss` names one such partition.
 * Deleted topics do not count. */
bool cnk_controller_loss_risks_data(const cnk_nodes *nodes, const cnk_meta_image *image, const cnk_meta_node *lost,
                                    cnk_loss *ret_loss);
/* Asks the same for the partitions with two replicas, whose other replica would go on alone. */
bool cnk_controller_loss_risks_pair(const cnk_nodes *nodes, const cnk_meta_image *image, const cnk_meta_node *lost,
                                    cnk_loss *ret_loss);
/* Returns true if the node's disk may have the only replica of one of the topic's partitions. */
bool cnk_controller_loss_risks_topic(const cnk_nodes *nodes, const cnk_meta_topic *topic, int32_t lost);
/* Returns true if a deleted topic has other replicas, but their nodes doubt them. `ret_loss` names one such partition. */
bool cnk_controller_loss_doubts_deleted(const cnk_nodes *nodes, const cnk_meta_image *image, const cnk_meta_node *lost,
                                        cnk_loss *ret_loss);

#endif
