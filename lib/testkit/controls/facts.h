/* A set of facts that a node has observed, and their form in JSON. The controls judge by facts alone. Pure. */
#ifndef CNK_CONTROLS_FACTS_H
#define CNK_CONTROLS_FACTS_H

#include "platform/base/json.h"
#include "platform/base/list.h"
#include "platform/base/map.h"

enum { TESTKIT_FACTS_MAX = 100000 }; /* in one set */

/* Each comment begins with the fields that identify such a fact. */
typedef enum testkit_fact_kind {
    /* Of clients; see clients.h. */
    TESTKIT_SEEKS,   /* group, client_id: it has looked for the group's coordinator */
    TESTKIT_CLIENT,  /* group, client_id: it has called as a member. `value` is 1 if its first call was a join */
    TESTKIT_MEMBER,  /* group, member, client_id, connection. Without a member, the client has only committed */
    TESTKIT_STREAMS, /* group: it is a streams group */
    TESTKIT_CHANGED, /* group: a member has given up partitions, so earlier fetches prove nothing */
    TESTKIT_READS,   /* group, topic: a member has subscribed to the topic, or has had a partition of it */
    TESTKIT_ASKED,   /* group, topic, partition, client_id: it has asked for the committed offset */
    TESTKIT_WANTS,   /* topic, client_id, connection, number: it has asked in vain, beside the topics of this hash */
    TESTKIT_FETCHES, /* topic, partition, client_id, connection, number: the partition's stream. `value` is the offset */
    TESTKIT_CUT,     /* connection: a fault closes it */
    TESTKIT_RETRIES, /* topic, partition, client_id: a fault has hit its batch. It may write until `due_ns` */
    /* Of faults; see evidence.h. A range of offsets is from `value` to `number`. */
    TESTKIT_FIRED,          /* number: the rule with this id has fired. With 0, chaos has injected a fault */
    TESTKIT_UNACKNOWLEDGED, /* client_id: it has produced with acks=0 */
    TESTKIT_BEFORE,         /* group, topic, partition: `value` was committed when chaos began */
    TESTKIT_WATCHED,        /* group, topic, partition, number: chaos is about to refuse the commit of this range */
    TESTKIT_REFUSED,        /* the same, and client_id: it has done so */
    TESTKIT_REFETCHED,      /* the same, and client_id: it has fetched from a watched range again */
    TESTKIT_TRANSACTS,      /* group: it has offered offsets in a transaction */
    TESTKIT_SPARED, /* group, topic, partition: a share group has finished `value` after the last refusal allowed */
    /* Of clients too. The file of evidence.h holds the numbers of the kinds, so add new ones at the end. */
    TESTKIT_DELIVERED, /* topic, number: under chaos, a fetch has moved on in this period of time */
    TESTKIT_WRITTEN,   /* topic, number: under chaos, a Produce has arrived in this period of time. As evidence: ever */
    TESTKIT_FACT_KINDS
} testkit_fact_kind;

/* No number is negative. */
typedef struct testkit_fact {
    testkit_fact_kind kind;
    cnk_text group, topic, member, client_id;
    int64_t partition, connection, number;
    /* These are no part of its identity. */
    int64_t value;
    int64_t first_ns, last_ns; /* of its observations */
    int64_t due_ns;            /* MEMBER: its connection has closed, and a live client has come back by then */
} testkit_fact;

typedef struct testkit_facts {
    cnk_list list; /* the oldest first */
    cnk_map by_identity;
} testkit_facts;

/* Makes an empty set. */
void cnk_testkit_facts_init(testkit_facts *set);
/* Frees all facts. The set stays usable. */
void cnk_testkit_facts_clear(testkit_facts *set);
/* Returns the set's fact with the same identity, or NULL. */
testkit_fact *cnk_testkit_facts_find(const testkit_facts *set, const testkit_fact *like);
/* Copies a fact into the set, unless that has it. Returns the set's fact, or NULL if there is no room. */
testkit_fact *cnk_testkit_facts_add(testkit_facts *set, const testkit_fact *fact);
/* Frees a fact of the set. */
void cnk_testkit_facts_remove(testkit_facts *set, testkit_fact *fact);
/* Returns the fact after this one, or the first after NULL. Returns NULL at the end. */
testkit_fact *cnk_testkit_facts_next(const testkit_facts *set, const testkit_fact *fact);
/* The body must not remove `it`. */
#define TESTKIT_FACTS_EACH(it, set)                                                                                    \
    for (testkit_fact *it = cnk_testkit_facts_next(set, NULL); it; it = cnk_testkit_facts_next(set, it))

/* Writes one element of the array `facts`. */
void cnk_testkit_fact_write(cnk_writer *to, const testkit_fact *fact);
/* Writes the array `facts`. */
void cnk_testkit_facts_write(cnk_writer *to, const testkit_facts *set);
/* Adds the array `facts` of an object, which may be NULL. A known fact gets the span of both. Returns 0 or ENOMEM. */
int cnk_testkit_facts_read(testkit_facts *set, const cnk_json_value *object);

#endif
