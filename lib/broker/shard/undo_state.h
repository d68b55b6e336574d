/* The node's counts of restores and purges, which the publisher keeps for the modules above. Any thread. */
#ifndef CNK_SHARD_UNDO_STATE_H
#define CNK_SHARD_UNDO_STATE_H

#include <stdatomic.h>
#include <stdint.h>

typedef enum cnk_purge_reason {
    CNK_PURGE_ASKED, /* by a user */
    CNK_PURGE_EXPIRED,
    CNK_PURGE_ROOM,
    CNK_PURGE_LIMIT,
    CNK_PURGE_TRANSACTION,
    CNK_PURGE_NODE, /* a node is removed, or its disk is given up */
    CNK_PURGE_REASONS
} cnk_purge_reason;

typedef struct cnk_undo_state {
    _Atomic uint64_t restores, purges[CNK_PURGE_REASONS]; /* those that this node has asked for */
    _Atomic uint64_t deleted_bytes;                       /* of deleted topics on this disk, at the last look */
    struct cnk_purger *purger;                            /* housekeeping/purger.c; for shard 0's thread */
} cnk_undo_state;

struct cnk_publisher;
/* Returns the node's counts, which live as long as the publisher. */
cnk_undo_state *cnk_publisher_undo_state(struct cnk_publisher *publisher);

#endif
