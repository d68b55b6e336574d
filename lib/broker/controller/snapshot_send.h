/* Sends a snapshot of a replica that this node leads. broker/core/remote.c passes the requests on.
 * For the shard's thread. */
#ifndef CNK_CONTROLLER_SNAPSHOT_SEND_H
#define CNK_CONTROLLER_SNAPSHOT_SEND_H

#include "broker/shard/peers.h"

/* Answers with the origin and the state at which a copy begins. It returns ENOTLEADER, EAGAIN and other errors without
 * an answer. */
int cnk_controller_snapshot_send_state(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Reads the term and the origin from that answer, and leaves the reader at the state. Returns 0 or EPROTO. */
int cnk_controller_snapshot_origin_read(cnk_reader *answer, uint32_t *ret_term, cnk_wal_origin *ret_origin);
/* Returns leader.replication.throttled.rate in bytes per second, or INT64_MAX if it is not set. */
int64_t cnk_controller_snapshot_throttle(const cnk_nodes *nodes);
/* Begins to read the next entries of a copy, and answers with them. It returns errors without an answer, and EAGAIN
 * while copies are throttled. */
int cnk_controller_snapshot_send_entries(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

/* Returns whether all of this replica has been read lately without a fault. If not, it begins or continues to read; ask
 * again in each round. */
bool cnk_controller_snapshot_check(cnk_nodes *nodes, const cnk_replica *led);

/* Ends the query replica's copy, when compaction begins without waiting for it. That copy could keep a key and miss the
 * tombstone. */
void cnk_controller_snapshot_overtake(cnk_partition *partition);

#endif
