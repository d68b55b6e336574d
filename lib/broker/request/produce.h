/* Passes the events of partitions and shards to the produce requests that wait for them. For the shard's thread. */
#ifndef CNK_REQUEST_PRODUCE_H
#define CNK_REQUEST_PRODUCE_H

#include "broker/request/op_produce.h"
#include "broker/shard/shard.h"

/* Answers the parts that are committed, or may be acknowledged early, once enough replicas have them. */
void cnk_produce_committed(cnk_partition *p, uint64_t commit_index);
/* Answers the parts that the log has lost with ENOTLEADER. Those of callers in this process wait until a commit decides
 * them. */
void cnk_produce_truncated(cnk_partition *p, uint64_t last_index_kept);
/* Appends the partition's waiting batches in their order, until one has to wait again. */
void cnk_produce_retry(cnk_partition *p);
/* Answers the appended batches with ESTORAGE, after which clients retry. Operations that are `certain` keep waiting. */
void cnk_produce_abandon(cnk_partition *p);
/* Answers the batches that are not appended yet with `code`. */
void cnk_produce_refuse_waiting(cnk_partition *p, int code);
/* Ends all parts of a partition that is gone, whether they are appended or not. */
void cnk_produce_gone(cnk_partition *p, int code);
/* Makes the producer's waiting batches ask their transaction's coordinator again, after a marker. */
void cnk_produce_unclaim(cnk_partition *p, int64_t producer_id);
/* Returns the rules for validating a batch, by the topic's settings, the request's version and the time. */
cnk_batch_rules cnk_produce_rules(const cnk_shard *shard, const cnk_topic_settings *settings, int16_t version);

/* Finds the leader, checks the rights, and validates the batch. This and the next three are for produce_queue.c, on the
 * caller's shard. */
int cnk_produce_check(cnk_produce_part *part);
/* Sends a checked part to this node's replica. */
void cnk_produce_append(cnk_produce_part *part);
/* Answers a part that is not with a replica. */
void cnk_produce_close(cnk_produce_part *part, int error);
/* Returns the code for a batch that may be in the log. */
int cnk_produce_open_outcome(const cnk_produce_part *part);

/* Takes the result of a batch's conversion, and resumes the partition's queue. An error refuses the part. */
void cnk_produce_converted(cnk_shard *owner, cnk_produce_part *part, int error);
/* Advances the queues, and calls `taken` and `done` where they are due. */
void cnk_produce_flush(cnk_shard *shard);
/* Answers the batches that are not appended yet with ESHUTDOWN, and stops the queues. */
void cnk_produce_stop(cnk_shard *shard);
/* Retries all partitions whose batches wait for room in the WAL. */
void cnk_produce_writable(cnk_shard *shard);

#endif
