/* Notes the facts that a node observes of its clients: their groups, subscriptions, fetches and retries. They stay in this
 * node's memory, and a survey collects those of all nodes. The thread of the only shard.
 *
 *     cnk_testkit_clients_job   {}                        gives {"facts", "is_writing"}
 *     cnk_testkit_prune_job     {"before_ns", "facts"}    forgets the older facts of groups, and adds these. A group
 *                                                         that has one of them keeps the facts of its clients */
#ifndef CNK_CONTROLS_CLIENTS_H
#define CNK_CONTROLS_CLIENTS_H

#include "broker/kafka/faults.h"
#include "testkit/controls/facts.h"
#include "testkit/controls/testkit.h"

typedef struct testkit_clients {
    testkit_facts facts;
    cnk_list writes;        /* unfinished Produce requests that a fault has hit, or that follow one */
    int64_t retries_due_ns; /* the latest of all RETRIES */
} testkit_clients;

/* Notes a fetched partition, as the hook `fetching`. */
void cnk_testkit_clients_fetching(cnk_testkit *kit, const cnk_context *context, cnk_text topic, const cnk_uuid *id,
                                  int32_t partition, int64_t offset);
/* Notes a call to a coordinator, as the hook `group_called`. */
void cnk_testkit_clients_group_called(cnk_testkit *kit, const cnk_context *context, const cnk_group_request *call);
/* Notes the end of a connection, as the hook `disconnected`. */
void cnk_testkit_clients_disconnected(cnk_testkit *kit, uint64_t connection);

/* Returns whether cnk_testkit_clients_note needs the requests of this API. */
bool cnk_testkit_clients_watch(const cnk_testkit *kit, int key);
/* Notes a request whose fault, or lack of one, has been chosen. */
void cnk_testkit_clients_note(cnk_testkit *kit, cnk_kafka_intercepted *request);

/* Returns whether the fact is of a consumer outside any group: it looks for the coordinator of its group.id, never joins, and
 * has a client id that fetches. `facts` are those of all nodes. */
bool cnk_testkit_is_outsider(const testkit_facts *facts, const testkit_fact *fact);
/* Calls `each` for the topics of Kafka's ConsumerProtocolSubscription. Returns the hash that WANTS has for such a list. */
int64_t cnk_testkit_subscription_read(cnk_text bytes, void (*each)(void *arg, cnk_text topic), void *arg);

#endif
