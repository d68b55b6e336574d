/* Resumes the ListOffsets requests that wait for a confirmed leader. For the shard's thread. */
#ifndef CNK_REQUEST_LIST_OFFSETS_H
#define CNK_REQUEST_LIST_OFFSETS_H

#include "broker/shard/shard.h"

/* Runs the partition's waiting parts again. */
void cnk_list_offsets_retry(cnk_partition *p);

#endif
