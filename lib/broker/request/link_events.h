/* How the broker's events and operations meet linked partitions. The partition's shard. */
#ifndef CNK_REQUEST_LINK_EVENTS_H
#define CNK_REQUEST_LINK_EVENTS_H

#include "broker/request/link_partition.h"
#include "broker/request/op_offsets.h"
#include "broker/shard/shard.h"

/* Makes the shard's state. Returns 0 or ENOMEM. */
int cnk_request_link_open(cnk_shard *shard);
/* Frees it, after the partitions. It may be missing. */
void cnk_request_link_close(cnk_shard *shard);
/* Gives a new partition its topic's mark, if there is one. Returns 0 or ENOMEM. */
int cnk_request_link_new(cnk_partition *p, const cnk_meta_topic *topic);
/* Takes the mark, if there is one, from a partition without a worker. */
void cnk_request_link_free(cnk_partition *p);

/* Follows a change of the partition's role or topic. It may call `resign`, and appends nothing. */
void cnk_request_link_update(cnk_partition *p);
/* Follows a change of a topic. `old` is its version in the shard's previous image. */
void cnk_request_link_topic_changed(cnk_shard *shard, const cnk_meta_topic *old, const cnk_meta_topic *topic);
/* Gives a marked partition its turn: goes on with its promotion, or calls `lead` or `moved`. */
void cnk_request_link_moved(cnk_partition *p);
/* Gives a turn to each partition that waits for one. */
void cnk_request_link_retry(cnk_shard *shard);
/* Resigns all partitions of a shard that stops or is fenced. */
void cnk_request_link_stop(cnk_shard *shard);

/* Returns whether a recovery must not let the topic's offsets leap. A copy fetches the lost records again instead. */
bool cnk_request_link_refetches(const cnk_partition *p, const cnk_meta_topic *topic);
/* Returns whether only the link may append batches and markers. */
bool cnk_request_link_is_copy(const cnk_partition *p);
/* Judges a client's batch for a marked partition. Returns 0, EAGAIN during the promotion, or a refusal with a constant
 * text: EPOLICY for a copy, ESTORAGE at the limit of the backlog. ENOMEM: the backlog cannot be counted yet. */
int cnk_request_link_admit(cnk_partition *p, uint32_t bytes, const char **ret_why);
/* Returns the offset from which no record may be deleted (L13), or INT64_MAX. */
int64_t cnk_request_link_held(const cnk_partition *p);
/* Returns the limit of a full backlog whose oldest records must be dropped now, or UINT64_MAX. */
uint64_t cnk_request_link_drop_limit(const cnk_partition *p);
/* Fills `behind_ms` and `link_lag` for a marked partition. */
void cnk_request_link_describe(const cnk_partition *p, cnk_list_offsets_part *part);

#endif
