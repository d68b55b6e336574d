/* For the handlers of consumer and share groups: subscriptions and assignments between requests and calls. */
#ifndef CNK_KAFKA_ASSIGNMENTS_H
#define CNK_KAFKA_ASSIGNMENTS_H

#include "kafka/internal.h"

/* Begins a MEMBER_HEARTBEAT with the client's id and host, and its topics (count -1: unchanged). Without the right to the
 * group or to a topic, it sets the call's error. 0 or ENOMEM. */
int cnk_kafka_heartbeat_begin(cnk_kafka_request *r, cnk_group_type type, cnk_kafka_string group,
                              const cnk_kafka_string *topics, int32_t count, cnk_group_request *call);

/* The numbers of the partitions of the topic at *at, which moves on to the next topic. NULL: no memory. */
int32_t *cnk_kafka_assignment_next(cnk_kafka_request *r, cnk_assignment set, size_t *at, int32_t *ret_count);
cnk_kafka_string *cnk_kafka_names(cnk_kafka_request *r, cnk_names names); /* NULL: no memory */

/* Starts a MEMBER_DESCRIBE for each id. Returns as a handler does. */
int cnk_kafka_groups_describe(cnk_kafka_request *r, cnk_kafka_groups *groups, cnk_group_type type,
                              const cnk_kafka_string *ids, size_t count, int (*answer)(cnk_kafka_request *r));
/* Sets the error of a MEMBER_DESCRIBE whose members have a topic that the client may not describe. */
void cnk_kafka_description_check(cnk_kafka_request *r, cnk_group_request *call);

#endif
