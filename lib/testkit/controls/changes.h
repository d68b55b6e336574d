/* The two jobs that do what no client may: one trims any topic, and the other changes a group that has members. Each node tries the
 * change without forwarding, so only the leader or the coordinator makes it. The thread of the only shard.
 *
 *     cnk_testkit_trim_job    {"offsets": [{"topic", "partition", "offset"}]}   deletes the records before the offsets
 *     cnk_testkit_group_job   {"group", "offsets": [...]}                       commits the offsets
 *                             {"group"}                                         starts a classic rebalance
 *                             {"group", "type", "leaver"}                       removes a member */
#ifndef CNK_CONTROLS_CHANGES_H
#define CNK_CONTROLS_CHANGES_H

#include "broker/coord/streams_request.h"
#include "testkit/controls/relay.h"

/* The arguments of a call that removes a member. Only `member` is set at first. */
typedef struct testkit_leave {
    cnk_coord_member member; /* its error is answered */
    cnk_streams_heartbeat streams;
} testkit_leave;

/* Returns the call that removes a member from a group of any type. It borrows `leave`, and cannot be forwarded. */
cnk_group_call cnk_testkit_leave_call(const cnk_context *context, cnk_group_type type, cnk_text group,
                                      testkit_leave *leave);
/* Writes one element of "offsets". */
void cnk_testkit_offset_put(cnk_writer *to, cnk_text topic, int32_t partition, int64_t offset);
/* Returns the outcome of the group job that has just run: 0 if a node has made the change. */
int cnk_testkit_group_job_error(const testkit_relay *relay);

#endif
