/* Aggregations: the JSON up to the first byte 1, then records' values, with a byte 1 between them.
 *
 * One that is refused has a sentence. What is answered is JSON, and has a member for each that was asked for. */
#include <string.h>

#include "platform/base/assert.h"
#include "search/match/search.h"

#define NOW INT64_C(1700000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void answer(const cnk_aggs *aggs, size_t asked) {
    const cnk_json_value *tree;
    cnk_writer w;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 1 << 28);
    cnk_writer_growing(&w, 0);
    cnk_aggs_put(aggs, &w);
    if (w.error != CHRONIK_ETOOLARGE) { /* a histogram with too many empty buckets */
        CNK_ASSERT(w.error == 0 && cnk_json_tree(w.data, w.len, &arena, NULL, &tree) == 0);
        CNK_ASSERT(tree->type == CNK_JSON_OBJECT && tree->count == asked);
    }
    cnk_writer_free(&w);
    cnk_arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *end = data + size, *next = size ? memchr(data, 1, size) : NULL;
    const cnk_search_place place = {{"topic", 5}, 3};
    const cnk_json_value *tree = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_aggs *aggs = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 1 << 24);
    int rc = cnk_json_tree(data, next ? (size_t)(next - data) : size, &arena, &err, &tree);
    if (rc == 0) rc = (size % 2 ? cnk_aggs_parse_for_documents : cnk_aggs_parse)(tree, NOW, &err, &aggs);
    CNK_ASSERT(rc == 0 || (err.text[0] && (rc == CHRONIK_EINVAL || rc == CHRONIK_ENOMEM)));
    for (int64_t offset = 0; rc == 0 && next && offset < 1000; offset++) {
        const uint8_t *value = next + 1;
        next = memchr(value, 1, (size_t)(end - value));
        const cnk_record record = {.offset = offset,
                                   .timestamp = NOW + offset,
                                   .value = value,
                                   .value_len = (int32_t)((next ? next : end) - value)};
        rc = cnk_aggs_add(aggs, &place, &record, NULL);
        CNK_ASSERT(rc == 0 || rc == CHRONIK_ETOOLARGE);
    }
    if (aggs) answer(aggs, tree->count);
    cnk_aggs_free(aggs);
    cnk_arena_free(&arena);
    return 0;
}
