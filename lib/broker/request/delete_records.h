/* Passes commits, syncs and failures to DeleteRecords, which succeeds only once the log's new start is durable. For the
 * shard's thread. */
#ifndef CNK_REQUEST_DELETE_RECORDS_H
#define CNK_REQUEST_DELETE_RECORDS_H

#include "broker/shard/shard.h"

/* Answers the parts whose new log start has become durable. */
void cnk_delete_records_durable(cnk_shard *shard);
/* Moves the log's start for the parts whose entries are committed. */
void cnk_delete_records_committed(cnk_partition *p, uint64_t commit_index);
/* Answers the partition's parts that wait for a commit with `code`. */
void cnk_delete_records_gone(cnk_partition *p, int code);
/* Answers the shard's parts that wait for a sync with `code`. */
void cnk_delete_records_fail(cnk_shard *shard, int code);

#endif
