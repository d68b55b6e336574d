/* For the handlers of consumer, share and streams groups: subscriptions and assignments between requests and calls. */
#ifndef CNK_KAFKA_ASSIGNMENTS_H
#define CNK_KAFKA_ASSIGNMENTS_H

#include "broker/kafka/internal.h"

/* Begins a MEMBER_HEARTBEAT with the client's id and host, and its topics (count -1: unchanged). Without the right to the
 * group or to a topic, it sets the call's error. 0 or ENOMEM. */
int cnk_kafka_heartbeat_begin(cnk_kafka_request *r, cnk_group_type type, cnk_kafka_string group,
                              const cnk_kafka_string *topics, int32_t count, cnk_group_request *call);

/* The numbers of the partitions of the topic at *at, which moves on to the next topic. NULL: no memory. */
int32_t *cnk_kafka_assignment_next(cnk_kafka_request *r, cnk_assignment set, size_t *at, int32_t *ret_count);
cnk_kafka_string *cnk_kafka_names(cnk_kafka_request *r, cnk_names names); /* NULL: no memory */
bool cnk_kafka_may_describe_all(cnk_kafka_request *r, cnk_names topics);

/* Gives an array of a response its zeroed items. After an error, which stays in the copier, the array is empty. */
void *cnk_kafka_items(cnk_copier *memory, size_t count, size_t size, int32_t *ret_count);
#define CNK_KAFKA_ITEMS(memory, array, n)                                                                              \
    ((array).items = cnk_kafka_items(memory, n, sizeof *(array).items, &(array).count))

/* Fills an array from a cnk_numbered_list. Each item has `partitions`, and its name in `field`. */
#define CNK_KAFKA_NUMBERED(memory, array, field, list)                                                                 \
    do {                                                                                                               \
        CNK_KAFKA_ITEMS(memory, array, (list).count);                                                                  \
        for (int32_t n_ = 0; n_ < (array).count; n_++) {                                                               \
            (array).items[n_].field = cnk_kafka_string_from((list).at[n_].name);                                       \
            (array).items[n_].partitions.items = (list).at[n_].numbers;                                                \
            (array).items[n_].partitions.count = (list).at[n_].count;                                                  \
        }                                                                                                              \
    } while (0)

/* Starts a MEMBER_DESCRIBE for each id. Returns as a handler does. */
int cnk_kafka_groups_describe(cnk_kafka_request *r, cnk_kafka_groups *groups, cnk_group_type type,
                              const cnk_kafka_string *ids, size_t count, int (*answer)(cnk_kafka_request *r));
/* Sets the error of a MEMBER_DESCRIBE whose members have a topic that the client may not describe. */
void cnk_kafka_description_check(cnk_kafka_request *r, cnk_group_request *call);

#endif
