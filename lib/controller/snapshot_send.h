/* Sends a snapshot of a replica that this node leads. broker/remote.c passes the requests on.
 * For the shard's thread. */
#ifndef CNK_CONTROLLER_SNAPSHOT_SEND_H
#define CNK_CONTROLLER_SNAPSHOT_SEND_H

#include "shard/peers.h"

int cnk_controller_snapshot_send_state(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_controller_snapshot_origin_read(cnk_reader *answer, uint32_t *ret_term,
                                        cnk_wal_origin *ret_origin); /* the state follows */
int64_t cnk_controller_snapshot_throttle(const cnk_nodes *nodes);    /* bytes in a second; INT64_MAX: none is set */
int cnk_controller_snapshot_send_entries(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

/* Has all of this replica been read lately, without a fault? If not, that begins or goes on; ask again each round. */
bool cnk_controller_snapshot_check(cnk_nodes *nodes, const cnk_replica *led);

/* Compaction begins, and has not waited for the query replica. Its copy ends, since that could keep a key and miss the tombstone. */
void cnk_controller_snapshot_overtake(cnk_partition *partition);

#endif
