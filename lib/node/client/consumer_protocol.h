/* Encodes and decodes the bytes that members of a group exchange: Kafka's ConsumerProtocolSubscription and
 * ConsumerProtocolAssignment. No state; any thread. */
#ifndef CNK_CLIENT_CONSUMER_PROTOCOL_H
#define CNK_CLIENT_CONSUMER_PROTOCOL_H

#include "node/client/consumer.h"

/* Appends a subscription of version 0 to these topics, without user data. */
void cnk_client_subscription_write(cnk_writer *to, const cnk_text *topics, size_t count);
/* Assigns, on the group's leader, each topic's partitions in ranges to the members that subscribe to it, as Kafka's
 * RangeAssignor does. `members` have their subscriptions as metadata and get their assignments; memory is the arena's.
 * 0, ENOMEM, or EGROUPPROTOCOL: bytes that are no subscription. */
int cnk_client_range_assign(cnk_arena *arena, cnk_coord_member *members, size_t count,
                            int32_t (*partitions_of)(void *arg, cnk_text topic), void *arg);
/* Calls back for each partition of an assignment; a non-zero return ends the walk and is returned. EGROUPPROTOCOL. */
int cnk_client_assignment_read(cnk_text bytes, int (*each)(void *arg, cnk_text topic, int32_t partition), void *arg);

#endif
