/* Reports damaged records, and notes their replicas for a repair. */
#ifndef CNK_SHARD_DAMAGE_H
#define CNK_SHARD_DAMAGE_H

#include "shard/peers.h"

typedef struct cnk_damage { /* of a replica here, until it is replaced */
    cnk_list node;
    cnk_nodes *nodes;
    uint64_t stream;
    cnk_wal_stream *offline;   /* it could not be recovered; NULL: it is a replica, or gone */
    uint32_t round;            /* when it was found */
    uint32_t turn, turn_round; /* hand-overs, and when the last one was */
    cnk_cluster_call call;
} cnk_damage;

/* Records that are stored and cannot be read. Tells of the place, once, and gives the error for whoever wanted them:
 * ECORRUPTMESSAGE, ESTORAGE (the disk fails, or a newer version has written them), ENOMEM. `shard`: the caller's. `offset`:
 * where he stands. `why`: code, and a text that names the file and the offsets that are hit, the same for all who come there. */
int cnk_shard_damaged(cnk_shard *shard, uint64_t stream, int64_t offset, const chronik_error *why);

/* The replica is to be replaced by a copy of another node's, if there is one. From here on: the thread of the stream's shard */
void cnk_shard_damage_found(cnk_broker *broker, uint64_t stream);
void cnk_shard_damage_diverged(cnk_shard *shard, const cnk_replica *replica, cnk_replica_difference what,
                               const chronik_raft_message *message);
void cnk_shard_damage_offline(cnk_broker *broker, cnk_wal_stream *stream); /* after cnk_replica_leave */

/* A leader's read from the entry on has failed with the code. True: that is damage of its replica, which is noted */
bool cnk_shard_damage_of_entries(cnk_nodes *nodes, const cnk_replica *replica, uint64_t index, int code);
void cnk_shard_damage_free(cnk_nodes *nodes, cnk_damage *damage);
void cnk_shard_damages_free(cnk_nodes *nodes);

static inline void cnk_shard_meta_repair_after(cnk_nodes *n, uint32_t ticks) {
    if (n->renewal.due.slot == 0) cnk_shard_peers_after(n, &n->renewal.due, ticks);
}

#endif
