/* Readers use the replica in their own rack (KIP-392). For the thread of the partition's shard. */
#ifndef CNK_REQUEST_RACK_READS_H
#define CNK_REQUEST_RACK_READS_H

#include "request/op_fetch.h"
#include "shard/shard.h"

/* On the leader: the node from which a reader in this rack should read. -1: this one. */
int32_t cnk_request_rack_choose(cnk_partition *partition, const char *rack, cnk_text listener, int64_t offset);
/* On the leader: readers were sent to a node that is down. franz-go leaves it only when the leader epoch changes. */
bool cnk_request_rack_strands(const cnk_partition *partition, const cnk_meta_partition *replicas);
/* On the leader: the node's replica is damaged, so it gets no readers for a while. */
void cnk_request_rack_shun(cnk_partition *partition, int32_t node);

/* On a follower: 0 if it serves this reader. Else ENOTLEADER, EFENCEDEPOCH or EUNKNOWNEPOCH. An epoch of -1 fits any. */
int cnk_request_rack_admit(cnk_partition *partition, const char *rack, int32_t leader_epoch, int64_t offset);
/* On the caller's shard: if a follower has refused the part, its answer also names the leader as the replica to read from. */
void cnk_request_rack_send_back(const cnk_shard *home, cnk_fetch_part *part);
/* Once a round. Returns true if readers wait at a follower that must serve them no more: the caller wakes them. */
bool cnk_request_rack_expire(cnk_partition *partition);

/* The leader tells of commits at once only while a follower has readers, of whatever kind. */
void cnk_request_follower_read(cnk_partition *partition);
bool cnk_request_follower_has_readers(void *partition);

#endif
