/* A broker's bytes, to lib/broker/kclient. The first byte chooses the login and the size of the pieces; frames follow. Each call ends exactly
 * once, with a response or a printable reason, the cache has only valid leaders, and no socket or timer is left.
 * A first byte from 0x80 on makes the rest the value of a property. */
#include <stdlib.h>

#include "../unit/kclient_world.h"

enum { CALLS = 3 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_done(cnk_kclient_call *call) {
    const cnk_kclient_topic *t = cnk_kclient_topic_find(world.client, "t");
    CNK_ASSERT(!call->arg && !call->status == !!call->response && !call->status == !call->why[0]);
    call->arg = call;
    for (const char *p = call->why; *p; p++) CNK_ASSERT((uint8_t)*p >= ' ');
    for (int32_t i = 0; t && i < t->partition_count; i++) CNK_ASSERT(t->partitions[i].leader >= -1);
}

static void converse(uint8_t choice, const uint8_t *data, size_t size) {
    static const char *const mechanisms[] = {"", "PLAIN", "SCRAM-SHA-256", "OAUTHBEARER"};
    const char *const properties[] = {"security.protocol",
                                      choice & 3 ? "SASL_PLAINTEXT" : "PLAINTEXT",
                                      "sasl.mechanism",
                                      mechanisms[choice & 3],
                                      "sasl.username",
                                      "u",
                                      "sasl.password",
                                      "p",
                                      NULL};
    cnk_kclient_call calls[CALLS];
    cnk_fetch_request fetch;
    if (world_open(properties, NULL)) abort();
    if (choice & 4) world.piece = 3;
    for (int i = 0; i < CALLS; i++) calls[i] = (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .done = on_done};
    cnk_kafka_defaults(cnk_fetch_request_message.root, &fetch);
    cnk_kclient_refresh(world.client, &calls[0], NULL, -1);
    cnk_kclient_find_coordinator(world.client, &calls[1], CNK_KCLIENT_GROUP, "g");
    cnk_kclient_send(world.client, &calls[2], &cnk_fetch_request_message, &fetch);
    for (size_t len; size > 0; data += len, size -= len) {
        len = size < 4 ? size : 4 + least(cnk_load_be32(data), size - 4);
        run(10);
        feed(world.socket_count - 1, data, len);
    }
    run(3600000);
    for (int i = 0; i < CALLS; i++) CNK_ASSERT(calls[i].arg);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    if (data[0] < 0x80) {
        converse(data[0], data + 1, size - 1);
    } else {
        char *value = strndup((const char *)data + 1, size - 1);
        const char *const properties[] = {"security.protocol", "SASL_PLAINTEXT",
                                          data[0] & 1 ? "sasl.jaas.config" : "bootstrap.servers", value, NULL};
        const int rc = world_open(properties, NULL);
        CNK_ASSERT(rc == 0 || rc == CHRONIK_EINVAL);
        free(value);
    }
    world_close();
    return 0;
}
