/* Installs a snapshot of the leader's replica.  Entries that the object store has are not copied. For the shard's
 * thread. */
#ifndef CNK_CONTROLLER_SNAPSHOT_RECEIVE_H
#define CNK_CONTROLLER_SNAPSHOT_RECEIVE_H

#include "broker/shard/peers.h"

#define CNK_SNAPSHOT_SMALL_BYTES (256u << 10) /* a leader tells a joining node the size of a larger partition */

/* Advances the copy with which a partition's replica has to begin. Returns 0 once the replica exists, and EAGAIN until
 * then. */
int cnk_controller_snapshot_install(cnk_partition *p);
/* Gives up the copy of a partition that is gone, and drops the stream that it was to replace. Returns 0, EFENCED or
 * ENOMEM. */
int cnk_controller_snapshot_forget(const cnk_partition *p);

/* Advances the copy that is to replace a running replica, while `p` is RENEWING. 0: the copy is whole, and the
 * replica must retire at once; EAGAIN: it goes on; ECANCELED: nothing has come of it. */
int cnk_controller_snapshot_renew(cnk_partition *p);
/* Returns whether a replica has retired for a copy, and its stream is not dropped yet. */
bool cnk_controller_snapshot_renews(const cnk_broker *broker, uint64_t stream);
/* Drops the retired stream that the partition's new replica replaces, if there is one. Returns 0, EAGAIN, EFENCED or
 * ENOMEM. */
int cnk_controller_snapshot_succeed(const cnk_partition *p);
/* Takes a leader's word that a replica here is too far behind, schedules its copy, and answers. Returns 0, or EPROTO
 * without an answer. */
int cnk_controller_snapshot_renew_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Ends all copies under way, and frees their state. */
void cnk_controller_snapshots_free(cnk_nodes *nodes);

#endif
