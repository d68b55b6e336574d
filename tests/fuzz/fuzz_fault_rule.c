/* The controls for tests. JSON is read as a fault's rule, which must survive its way to another node. Any other input is a
 * request, behind the index of its message and its version. Its error response must be one that can be encoded. */
#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "node/dispatch/types.h"
#include "platform/base/assert.h"
#include "testkit/controls/refusal.h"
#include "testkit/controls/rule.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void use_rule(const cnk_json_value *body, cnk_arena *arena, cnk_writer *out) {
    testkit_rule rule, again;
    if (cnk_testkit_rule_read(body, NULL, &rule) != 0) return;
    CNK_ASSERT(rule.count > 0 && rule.skip >= 0 && !(rule.effect.drop && rule.effect.error));

    cnk_testkit_rule_write(out, &rule);
    CNK_ASSERT(cnk_json_tree(out->data, out->len, arena, NULL, &body) == 0);
    CNK_ASSERT(cnk_testkit_rule_read(body, NULL, &again) == 0);

    CNK_ASSERT(again.api == rule.api && again.partition == rule.partition && again.node == rule.node);
    CNK_ASSERT(again.skip == rule.skip && again.count == rule.count && !again.topic.p == !rule.topic.p);
    CNK_ASSERT(again.effect.error == rule.effect.error && again.effect.delay_ms == rule.effect.delay_ms);
    CNK_ASSERT(again.effect.drop == rule.effect.drop && again.effect.after == rule.effect.after);
}

static void use_request(cnk_reader in, cnk_arena *arena, cnk_writer *out) {
    const cnk_kafka_message *const *m = cnk_kafka_messages;
    for (unsigned skip = cnk_read_u8(&in); skip > 0 && m[1]; skip--) m++;

    const cnk_kafka_message *api = *m;
    const int version = cnk_read_u8(&in);
    if (in.error || api->api_key <= CNK_KAFKA_API_FETCH || !strstr(api->root->name, "Request")) return;

    void *message = cnk_arena_alloc(arena, api->root->size);
    if (!message || cnk_kafka_decode(api, version, &in, arena, message) != 0) return;

    const cnk_kafka_intercepted request = {.api = api, .version = version, .message = message, .arena = arena};
    const void *response = cnk_testkit_refusal(&request, CNK_KAFKA_REQUEST_TIMED_OUT);
    CNK_ASSERT(response && cnk_kafka_encode(cnk_kafka_response_to(api), version, response, out) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_json_value *body;
    cnk_arena arena;
    cnk_writer out;
    cnk_arena_init(&arena, 4096, 0);
    cnk_writer_growing(&out, 0);

    if (cnk_api_type_read("TestFault", (cnk_text){(const char *)data, size}, &arena, NULL, &body) == 0)
        use_rule(body, &arena, &out);
    else
        use_request(cnk_reader_of(data, size), &arena, &out);

    cnk_writer_free(&out);
    cnk_arena_free(&arena);
    return 0;
}
