/* A disk that seems lost may only be unmounted. Once its node is replaced or removed, the disk is refused for ever. So it is not
 * given up while a partition could still need it, unless an operator accepts the loss.
 *
 * A partition is safe if a majority of the nodes that have its records can read them, and one of its members leads. Each test alone could
 * mislead: the metadata does not know the voters during a move, and news of a leader may be old.
 *
 * A node that doubts its own replicas (doubts.c) is no proof of a copy. */
#include "broker/controller/node_loss.h"

static const char only_replica[] = "has its only replica on";
/* An earlier target of its move may have made the lost node the only voter. The operator knows, and the metadata does not. */
static const char moving_pair[] = "is moving from two replicas, one of them on";
static const char coming_pair[] = "has no leader, and is moving to two replicas, one of them on";
/* The metadata hears late that a move is done, and news of a leader may be old. So its source is no proof of a copy. */
static const char moving_single[] = "is moving, and may have its only replica on";
static const char only_whole[] = "may have its only whole copy on";

/* A full disk takes no records, but it keeps those that it has, and its node votes. */
static bool keeps_records(const cnk_nodes *n, int32_t node) {
    return cnk_shard_peers_well(n, node) || cnk_cluster_full(n->cluster, node);
}

/* Returns a holder whose doubts leave no proof of a copy, or -1. An unsure node may have forgotten what it has acknowledged, so the sure ones
 * must be enough. A damaged one still votes rightly, so one sound holder that is in sync will do. */
static int32_t doubted_holder(const cnk_nodes *n, const cnk_meta_partition *p, const cnk_meta_list *holders,
                              unsigned needed) {
    int32_t unsure = -1, damaged = -1;
    unsigned sure = 0;
    bool has_copy = false;
    for (const int32_t *node = holders->node; node < holders->node + holders->count; node++) {
        if (!keeps_records(n, *node)) continue;
        const uint8_t doubts = cnk_cluster_condition(n->cluster, *node).doubts;
        if (doubts & CNK_DOUBT_UNSURE) {
            unsure = *node;
            continue;
        }
        sure++;
        if (doubts & CNK_DOUBT_DAMAGED)
            damaged = *node;
        else
            has_copy |= cnk_broker_in_sync(n->broker, p, *node);
    }
    return sure < needed ? unsure : has_copy ? -1 : damaged;
}

/* NULL: the partition is safe without the node. */
static const char *risk(const cnk_nodes *n, const cnk_meta_topic *topic, int32_t number, int32_t lost,
                        int32_t *ret_doubted) {
    const cnk_meta_partition *p = &topic->partitions[number];
    const cnk_meta_move move = cnk_meta_move_begin(topic, number);
    const cnk_meta_list wanted = cnk_meta_replicas_of(p);
    const cnk_meta_list *holders = move.previous.count > 0 ? &move.previous : &wanted;
    unsigned well = 0;
    if (p->state != CNK_PARTITION_ONLINE || !(cnk_meta_list_has(holders, lost) || cnk_meta_list_has(&wanted, lost)))
        return NULL;
    if ((holders->count == 1 && holders->node[0] == lost) || (wanted.count == 1 && wanted.node[0] == lost))
        return move.previous.count > 0 && (move.back || !cnk_meta_list_has(holders, lost) || holders->count > 1)
                   ? moving_single
                   : only_replica;
    for (unsigned i = 0; i < holders->count; i++) well += keeps_records(n, holders->node[i]);
    /* Each of two voters has all that is committed. They get a leader only after the replacement: forced_reconfig.c. */
    const bool pair = wanted.count == 2 && move.previous.count <= 1 && cnk_meta_list_has(&wanted, holders->node[0]);
    if (move.previous.count == 2 && well == 1 && cnk_meta_list_has(holders, lost)) return moving_pair;
    if (pair ? well != 1 : well * 2 <= holders->count) return "has no majority without";
    if (!pair && !cnk_broker_node_up(n->broker, cnk_leader_of(p->leader).id))
        return wanted.count == 2 && cnk_meta_list_has(&wanted, lost) ? coming_pair : "has no leader yet without";
    *ret_doubted = doubted_holder(n, p, holders, pair ? 1 : holders->count / 2U + 1);
    return *ret_doubted >= 0 ? only_whole : NULL;
}

/* The partition goes on once the disk is given up, and needs no recovery. */
static bool is_mild(const char *why) {
    return why == only_replica || why == moving_single || why == moving_pair || why == coming_pair || why == only_whole;
}

/* A doubt is no evidence of a loss: each node has one while it starts. */
bool cnk_controller_loss_risks_topic(const cnk_nodes *n, const cnk_meta_topic *topic, int32_t lost) {
    for (int32_t i = 0; i < topic->partition_total; i++) {
        const char *why = risk(n, topic, i, lost, &(int32_t){-1});
        if (is_mild(why) && why != only_whole) return true;
    }
    return false;
}

bool cnk_controller_loss_doubts_deleted(const cnk_nodes *n, const cnk_meta_image *image, const cnk_meta_node *lost,
                                        cnk_loss *ret_loss) {
    for (size_t t = 0; t < image->deleted_count && !cnk_meta_is_dismissed(image, &lost->who); t++) {
        const cnk_meta_topic *topic = image->by_deletion[t];
        if (cnk_controller_loss_risks_topic(n, topic, lost->who.node)) continue;

        for (int32_t i = 0; i < topic->partition_total; i++) {
            int32_t doubted = -1;
            if (risk(n, topic, i, lost->who.node, &doubted) != only_whole) continue;

            *ret_loss = (cnk_loss){topic, i, only_whole, true, doubted};
            return true;
        }
    }
    return false;
}

/* A partition that needs a recovery is named first, since the other advice would not bring it back. */
bool cnk_controller_loss_risks_data(const cnk_nodes *n, const cnk_meta_image *image, const cnk_meta_node *lost,
                                    cnk_loss *ret_loss) {
    bool found = false;
    if (cnk_meta_is_dismissed(image, &lost->who)) return false; /* an operator has given the disk up */
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_name[t]->partition_total; i++) {
            int32_t doubted = -1;
            const char *why = risk(n, image->by_name[t], i, lost->who.node, &doubted);
            const bool mild = is_mild(why);
            if (why == NULL || (found && mild)) continue;
            *ret_loss = (cnk_loss){image->by_name[t], i, why, mild, doubted};
            if (!mild) return true;
            found = true;
        }
    return found;
}

/* The balancer never gives a partition fewer replicas. So only a move by hand can have made the lost node the only voter. */
bool cnk_controller_loss_risks_pair(const cnk_nodes *n, const cnk_meta_image *image, const cnk_meta_node *lost,
                                    cnk_loss *ret_loss) {
    for (size_t t = 0; t < image->held_count && !cnk_meta_is_dismissed(image, &lost->who); t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &image->by_id[t]->partitions[i];
            const cnk_meta_move move = cnk_meta_move_begin(image->by_id[t], i);
            int32_t doubted = -1;
            if ((move.previous.count > 0 ? move.previous.count : p->replica_count) != 2) continue;
            const char *why = risk(n, image->by_id[t], i, lost->who.node, &doubted);
            if (why == moving_pair && !move.pinned && !move.back) {
                doubted = doubted_holder(n, p, &move.previous, 1);
                why = doubted >= 0 ? only_whole : NULL;
            }
            if (why == NULL) continue;
            *ret_loss = (cnk_loss){image->by_id[t], i, why, true, doubted};
            return true;
        }
    return false;
}
