/* Installs a snapshot of the leader's replica. For the shard's thread. */
#ifndef CNK_CONTROLLER_SNAPSHOT_RECEIVE_H
#define CNK_CONTROLLER_SNAPSHOT_RECEIVE_H

#include "shard/peers.h"

/* A partition whose replica has to begin as a copy. EAGAIN: it is on its way, or has to wait; the replica is there with one of the next
 * calls. */
int cnk_controller_snapshot_install(cnk_partition *p);
int cnk_controller_snapshot_forget(
    const cnk_partition *p); /* it is gone; so is a stream that it was to replace. EFENCED, ENOMEM */

/* While p->renew.so. 0: the copy is whole, and the replica must retire at once; EAGAIN: it goes on; ECANCELED: nothing has come of it. */
int cnk_controller_snapshot_renew(cnk_partition *p);
bool cnk_controller_snapshot_renews(const cnk_broker *broker,
                                    uint64_t stream); /* a replica has retired, and its stream is there */
int cnk_controller_snapshot_succeed(
    const cnk_partition *p); /* drops that stream, if there is one. EAGAIN, EFENCED, ENOMEM */
int cnk_controller_snapshot_renew_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
void cnk_controller_snapshots_free(cnk_nodes *nodes);

#endif
