/* Produces records whose keys choose the partitions. The records without a key go to one partition, another one with
 * each call. */
#ifndef CNK_CLIENT_CALL_KEYED_H
#define CNK_CLIENT_CALL_KEYED_H

#include "node/client/call.h"

/* Produces a copy of the records, each to the partition of its key. `user` is as for cnk_call_for_user; NULL: the host
 * program asks. */
int cnk_client_produce_keyed(chronik_node *node, const cnk_context *user, const char *topic,
                             const chronik_record *records, size_t record_count, chronik_queue *queue, void *opaque);

/* Makes such a call without sending it, and copies the records. A partition other than -1 gets all of them.
 * They count as CHRONIK_ROOM_RECORDS, so it may wait. */
int cnk_client_keyed_admit(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                           size_t record_count, chronik_queue *queue, void *opaque, client_call **ret_call);
/* Sends the call like cnk_call_send. Its shard then splits, produces and answers it. */
int cnk_client_keyed_send(client_call *call);
/* Encodes the records as the parts of u.keyed.op, for a topic of so many partitions. The shard's thread. */
int cnk_client_keyed_split(client_call *call, uint32_t partitions);
/* Returns whether a new topic with this node's defaults would refuse all records. Its creation is then only validated at
 * first, since the topic may exist already. The shard's thread. */
bool cnk_client_keyed_misfits(client_call *call);
/* Returns whether `op` has only validated a new topic, and that would refuse all records. The parts of u.keyed.op then
 * have their errors. The shard's thread. */
bool cnk_client_keyed_refuse(client_call *call, const cnk_ensure_topic *op);
/* Answers the call with the results of these parts. The first error becomes the event's. The shard's thread. */
void cnk_client_keyed_answer(client_call *call);

/* Returns a part's error as chronik/node.h has it: ECANCELED becomes ESHUTDOWN. */
int cnk_client_produce_error(const cnk_produce_part *part);
/* Returns the text of a part's error, which lives as long as the call, or NULL. It frees the part's `faults`. */
const char *cnk_client_produce_why(client_call *call, cnk_produce_part *part);

#endif
