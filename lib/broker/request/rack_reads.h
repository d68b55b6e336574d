/* Readers use the replica in their own rack (KIP-392). For the thread of the partition's shard. */
#ifndef CNK_REQUEST_RACK_READS_H
#define CNK_REQUEST_RACK_READS_H

#include "broker/request/op_fetch.h"
#include "broker/shard/shard.h"

/* Returns, on the leader, the node from which a reader in this rack should read. -1: this one. */
int32_t cnk_request_rack_choose(cnk_partition *partition, const char *rack, cnk_text listener, int64_t offset);
/* Returns, on the leader, whether readers were sent to a node that is down. franz-go leaves it only when the leader
 * epoch changes. */
bool cnk_request_rack_strands(const cnk_partition *partition, const cnk_meta_partition *replicas);

/* Returns 0 if this follower serves this reader. Else ENOTLEADER, EFENCEDEPOCH or EUNKNOWNEPOCH. An epoch of -1 fits
 * any. */
int cnk_request_rack_admit(cnk_partition *partition, const char *rack, int32_t leader_epoch, int64_t offset);
/* Names the leader as the replica to read from, if a follower has refused the part. The caller's shard. */
void cnk_request_rack_send_back(const cnk_shard *home, cnk_fetch_part *part);
/* Returns true if readers wait at a follower that must serve them no more: the caller wakes them. Call it once a
 * round. */
bool cnk_request_rack_expire(cnk_partition *partition);

/* Notes a read at a follower. The leader tells of commits at once only while a follower has readers, of whatever
 * kind. */
void cnk_request_follower_read(cnk_partition *partition);
/* Returns whether readers wait at the partition, or have read it lately. */
bool cnk_request_follower_has_readers(void *partition);

#endif
