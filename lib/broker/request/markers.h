/* Writes the markers that end a transaction.  A marker is tried again for as long as it takes. For the shard's
 * thread. */
#ifndef CNK_REQUEST_MARKERS_H
#define CNK_REQUEST_MARKERS_H

#include "broker/shard/shard.h"

/* Begins to write a marker to each partition, for cnk_coord_host.mark. After 0, `done` follows. */
int cnk_request_markers_send(cnk_shard *shard, const cnk_marker *marker, const cnk_txn_partition *partitions,
                             size_t count, void (*done)(void *arg, int code), void *arg, cnk_coord_marks **ret_marks);
/* Gives up the wait, so that `done` does not run. The markers are written all the same. */
void cnk_request_markers_forget(cnk_coord_marks *marks);
/* Tries each postponed marker once more. Returns true if some still have to wait. */
bool cnk_request_markers_retry(cnk_shard *shard);
/* Completes the partition's markers that are committed. */
void cnk_request_markers_committed(cnk_partition *p, uint64_t commit_index);
/* Postpones the markers that the log has lost, so that they are written again. */
void cnk_request_markers_truncated(cnk_partition *p, uint64_t last_index_kept);
/* Ends the partition's uncommitted markers with `code`. */
void cnk_request_markers_gone(cnk_partition *p, int code);
/* Ends the shard's postponed markers with ESHUTDOWN. */
void cnk_request_markers_stop(cnk_shard *shard);
/* Tries once to append a marker, and voids the producer's claims on the partition. */
int cnk_request_marker_propose(cnk_partition *p, const cnk_marker *marker, cnk_replica_place *place);

/* Writes a marker to a partition that this node leads. Returns 0, and `done` follows; or ENOTLEADER or ENOMEM. */
int cnk_request_marker_write_here(cnk_shard *shard, const cnk_marker *marker, uint64_t stream,
                                  void (*done)(void *arg, int code), void *arg);
/* Returns a deleted topic for which a marker has waited so long, or NULL. The wait counts from the first call that sees it, and
 * begins again when the topic is returned. */
const cnk_meta_topic *cnk_request_markers_blocker(cnk_shard *shard, uint64_t patience_ns);

#endif
