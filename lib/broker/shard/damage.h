/* Reports damaged records, and notes their replicas for a repair. Each damaged place is logged once, however many
 * readers meet it. */
#ifndef CNK_SHARD_DAMAGE_H
#define CNK_SHARD_DAMAGE_H

#include "broker/shard/peers.h"

typedef struct cnk_damage { /* of a replica here, until it is replaced */
    cnk_list node;
    cnk_nodes *nodes;
    uint64_t stream;
    cnk_wal_stream *offline;   /* it could not be recovered; NULL: it is a replica, or gone */
    uint32_t round;            /* when it was found */
    uint32_t turn, turn_round; /* hand-overs, and when the last one was */
    cnk_cluster_call call;
} cnk_damage;

/* Reports stored records that cannot be read, once for each place. Returns the error for the reader: ECORRUPTMESSAGE,
 * ESTORAGE (the disk fails, or a newer version has written them) or ENOMEM. `shard` is the caller's, and `offset` the
 * reader's position. `why` has the code, and a text with the file and the affected offsets that is the same for all
 * readers. */
int cnk_shard_damaged(cnk_shard *shard, uint64_t stream, int64_t offset, const chronik_error *why);

/* Notes that a replica is to be replaced by a copy of another node's, if there is one. This and the functions below are
 * for the thread of the stream's shard. */
void cnk_shard_damage_found(cnk_broker *broker, uint64_t stream);
/* Logs that another node contradicts this replica's log. If it differs from the majority, a partition is copied anew
 * where possible, and the metadata stops the node. */
void cnk_shard_damage_diverged(cnk_shard *shard, const cnk_replica *replica, cnk_replica_difference what,
                               const chronik_raft_message *message);
/* Logs the loss of truncated entries. The arguments are those of cnk_replica_shard_options.gave_up. */
void cnk_shard_damage_truncated(cnk_shard *shard, const cnk_replica *replica, uint64_t committed, int64_t end_offset);
/* Notes for a repair a stream that could not be recovered. Call it after cnk_replica_leave. */
void cnk_shard_damage_offline(cnk_broker *broker, cnk_wal_stream *stream);
/* Marks the partition of such a stream as damaged. Only the confirmed metadata tells whether another can replace it. */
void cnk_shard_damage_confirm_offline(cnk_partition *p);

/* Judges a read from this entry on, which has failed with `code`. Returns true, and notes the replica, if the
 * cause is damage. */
bool cnk_shard_damage_of_entries(cnk_shard *shard, const cnk_replica *replica, uint64_t index, int code);
/* Forgets one damaged replica, and its call to the leader. */
void cnk_shard_damage_free(cnk_nodes *nodes, cnk_damage *damage);
/* Forgets all damaged replicas of the shard. */
void cnk_shard_damages_free(cnk_nodes *nodes);

/* Notes on the leader that a node has reported its replica as damaged. Readers and the lead stay away from it. */
void cnk_shard_damage_shun(cnk_partition *partition, int32_t node);
/* Returns true until a few seconds after the node's last report. */
bool cnk_shard_damage_is_shunned(const cnk_partition *partition, int32_t node);

/* Schedules the next step of the metadata's repair, unless one is scheduled. */
static inline void cnk_shard_meta_repair_after(cnk_nodes *n, uint32_t ticks) {
    if (n->renewal.due.slot == 0) cnk_shard_peers_after(n, &n->renewal.due, ticks);
}

#endif
