/* Carries calls to coordinators, and manages the life of a partition's coordinator. Call and answer are always
 * messages, so no call ends inside its start. For the shard's thread. */
#ifndef CNK_REQUEST_COORDINATORS_H
#define CNK_REQUEST_COORDINATORS_H

#include "broker/request/op_coordinators.h"
#include "broker/shard/shard.h"

/* Makes the trip ready, to that partition of the topic, or with -1 to the one of the call's key. False: there is none; the call's
 * error is ENOTCOORDINATOR. */
bool cnk_request_coordinator_find(cnk_shard *home, const char *topic, int32_t partition, cnk_coordinator_trip *trip);
/* Sends a ready trip to the coordinator's shard. */
void cnk_request_coordinator_ask(cnk_coordinator_trip *trip);
/* Asks the coordinator's shard to cancel the call. It does nothing if the trip is back, or cancelled already. */
void cnk_request_coordinator_cancel(cnk_coordinator_trip *trip);
/* Starts the call at its coordinator after trip->first. A `code` other than 0 answers it instead. */
void cnk_request_coordinator_go_on(cnk_coordinator_trip *trip, int code);

/* Gives the partition a coordinator, if its topic has them. Returns 0 or ENOMEM. */
int cnk_request_coordinator_new(cnk_partition *p, const cnk_meta_topic *topic);
/* Starts the coordinator once the partition has a replica. Returns 0 or ENOMEM, and may be called again. */
int cnk_request_coordinator_begin(cnk_partition *p);
/* Frees the partition's coordinator, if it has one, and cancels its read. */
void cnk_request_coordinator_free(cnk_partition *p);
/* Returns the partition's coordinator, or NULL if it has none or that has not begun. */
const cnk_coord *cnk_request_coordinator_of(const cnk_partition *p);
/* Tells the coordinator, if there is one, that this node leads its partition. */
void cnk_request_coordinator_lead(cnk_partition *p);
/* Tells the coordinator, if there is one, that this node has lost the lead. */
void cnk_request_coordinator_resign(cnk_partition *p);
/* Tells the coordinator, if there is one, the new commit index. */
void cnk_request_coordinator_committed(cnk_partition *p, uint64_t commit_index);

/* Appends the coordinator's snapshot to the replica's checkpoint. */
int cnk_request_coordinator_snapshot(void *partition, cnk_writer *out);
/* Keeps a copy of such a snapshot until the coordinator begins. Returns 0 or ENOMEM. */
int cnk_request_coordinator_restore(void *partition, const uint8_t *state, size_t len, uint64_t applied_index);

/* Returns the offset from which tombstones may be needed when the partition is loaded again. */
int64_t cnk_request_coordinator_tombstones_end(const cnk_partition *p);
/* Makes all coordinators of the shard answer the calls that they hold, and serve no more. */
void cnk_request_coordinators_stop(cnk_shard *shard);
/* Tells all coordinators of the shard that the WAL may have room again. */
void cnk_request_coordinators_writable(cnk_shard *shard);
/* Tells all coordinators that the shard's image has the topic as deleted, or has it no more. */
void cnk_request_coordinators_topic_removed(cnk_shard *shard, const cnk_meta_topic *topic);

/* Proposes a marker through the partition's coordinator, which ends the transaction too. Returns EAGAIN if that has not
 * begun. */
int cnk_request_coordinator_marker(cnk_partition *p, const cnk_marker *marker, cnk_replica_place *ret_place);

#endif
