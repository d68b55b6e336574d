/* The broker's calls to lib/testkit. cnk_shard_test_hooks returns NULL unless the controls for tests are on, so production
 * pays one check. A broker with hooks has one shard, whose thread makes all calls. No hook is NULL. */
#ifndef CNK_TESTING_HOOKS_H
#define CNK_TESTING_HOOKS_H

#include "platform/base/bytes.h"
#include "platform/base/uuid.h"

struct cnk_asked;
struct cnk_context;
struct cnk_group_request;
struct cnk_kafka_intercepted;
struct cnk_testkit;

typedef struct cnk_test_hooks {
    struct cnk_testkit *kit;
    /* A Fetch covers this partition, by its request or its session. With a zero id, the topic goes by its name. */
    void (*fetching)(struct cnk_testkit *kit, const struct cnk_context *context, cnk_text topic, const cnk_uuid *id,
                     int32_t partition, int64_t offset);
    void (*disconnected)(struct cnk_testkit *kit, uint64_t connection);
    void (*group_called)(struct cnk_testkit *kit, const struct cnk_context *context,
                         const struct cnk_group_request *call);
    /* Answers another node's CNK_ASK_TEST, now or later, or returns an error. */
    int (*serve)(struct cnk_testkit *kit, const struct cnk_asked *asked, cnk_reader question);
    /* Returns whether the requests of this API of Kafka's are to be shown to `decide`. */
    bool (*intercepts)(const struct cnk_testkit *kit, int key);
    /* Chooses a request's fault (kafka/faults.h). Returns CNK_DONE, an error that closes the connection, or CNK_PENDING,
     * after which cnk_kafka_decided follows. */
    int (*decide)(struct cnk_testkit *kit, struct cnk_kafka_intercepted *request);
} cnk_test_hooks;

#endif
