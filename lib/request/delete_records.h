/* The events that DeleteRecords waits for. For the shard's thread. */
#ifndef CNK_REQUEST_DELETE_RECORDS_H
#define CNK_REQUEST_DELETE_RECORDS_H

#include "shard/shard.h"

void cnk_delete_records_durable(cnk_shard *shard); /* rows may have become durable */
void cnk_delete_records_committed(cnk_partition *p, uint64_t commit_index);
void cnk_delete_records_gone(cnk_partition *p, int code); /* nothing that waits for a commit will get it */
void cnk_delete_records_fail(cnk_shard *shard, int code);

#endif
