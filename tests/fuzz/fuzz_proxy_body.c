/* The body with which a client of Confluent's REST Proxy produces, in base64 and as JSON.
 *
 * Each key and value that is kept as text is the same JSON that the body has in that place. */
#include "http/gateway/proxy_body.h"
#include "platform/base/assert.h"
#include "platform/base/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_equal(const cnk_json_value *a, const cnk_json_value *b) {
    CNK_ASSERT(a->type == b->type && a->count == b->count && cnk_text_equal(a->text, b->text));
    const cnk_json_value *y = b->first;
    for (const cnk_json_value *x = a->first; x && y; x = x->next, y = y->next) {
        CNK_ASSERT(cnk_text_equal(x->name, y->name));
        check_equal(x, y);
    }
}

static void check_part(const cnk_json_value *given, const void *text, size_t len, cnk_arena *arena) {
    const cnk_json_value *kept = NULL;
    CNK_ASSERT((text != NULL) == (given && given->type != CNK_JSON_NULL));
    if (!given || !text) return;
    CNK_ASSERT(cnk_json_tree(text, len, arena, NULL, &kept) == 0);
    check_equal(given, kept);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_text content = {(const char *)data, size};
    cnk_gateway_proxy_body binary = {.binary = true, .partition = -1}, json = {.partition = 3};
    const cnk_json_value *root = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    if (cnk_gateway_proxy_body_read(&binary, content, &arena, NULL) == 0)
        for (size_t i = 0; i < binary.count; i++)
            CNK_ASSERT(binary.records[i].spec.key_len + binary.records[i].spec.value_len < size);
    if (cnk_gateway_proxy_body_read(&json, content, &arena, NULL) == 0) {
        const cnk_api_record *r = json.records;
        CNK_ASSERT(cnk_json_tree(data, size, &arena, NULL, &root) == 0);
        for (const cnk_json_value *v = cnk_json_member(root, "records")->first; v; v = v->next, r++) {
            CNK_ASSERT(r->partition >= 0);
            check_part(cnk_json_member(v, "key"), r->spec.key, r->spec.key_len, &arena);
            check_part(cnk_json_member(v, "value"), r->spec.value, r->spec.value_len, &arena);
        }
    }
    cnk_arena_free(&arena);
    return 0;
}
