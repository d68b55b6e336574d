/* Finds the groups, transactional ids, topics and partitions that a request of any API names. Pure. */
#ifndef CNK_CONTROLS_NAMES_H
#define CNK_CONTROLS_NAMES_H

#include "broker/kafka/faults.h"

typedef enum testkit_kind {
    TESTKIT_TOPIC,
    TESTKIT_GROUP,
    TESTKIT_TRANSACTIONAL_ID,
    TESTKIT_PARTITION, /* follows its topic, and has that name */
} testkit_kind;

typedef struct testkit_name {
    testkit_kind kind;
    cnk_text text; /* of a topic that comes by id: the metadata's, or empty if there is none */
    int32_t partition;
    int64_t committed_offset; /* -1 unless the request is a commit */
} testkit_name;

/* Calls `each` for all names of the request. A name lives until the shard's next event. */
void cnk_testkit_names_visit(const cnk_kafka_intercepted *request, void (*each)(void *arg, const testkit_name *name),
                             void *arg);
/* Returns a bit for each kind of name that some version of the API has. */
unsigned cnk_testkit_names_of_api(const cnk_kafka_message *api);

/* Returns the first field that this version has and whose name is among `names`, or NULL. Version -1 has all fields. */
const cnk_kafka_field *cnk_testkit_field(const cnk_kafka_struct *s, const char *names, int version);
/* Returns a string of the request's top level, or a null text if this version lacks it. */
cnk_text cnk_testkit_string(const cnk_kafka_intercepted *request, const char *name);

/* The values of a field: an array's items, or the only one. */
typedef struct testkit_items {
    const uint8_t *first;
    int32_t count; /* -1: null */
} testkit_items;

/* Returns the values of a field of the structure at `owner`. Without an owner, there is one value, which is NULL. */
testkit_items cnk_testkit_items(const cnk_kafka_field *field, const void *owner);
/* Returns the address of one of them. */
static inline const void *cnk_testkit_item(const cnk_kafka_field *field, testkit_items items, int32_t i) {
    return items.first ? items.first + (size_t)i * cnk_kafka_element_size(field) : NULL;
}

#endif
