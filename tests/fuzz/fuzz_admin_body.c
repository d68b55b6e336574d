/* A body below /admin, read as each type of request. Records are then decoded. */
#include "node/dispatch/record_json.h"
#include "node/dispatch/types.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void use(const cnk_json_value *body, size_t size, cnk_arena *arena) {
    const cnk_json_value *offsets = cnk_json_member(body, "offsets"), *list = cnk_json_member(body, "records");
    chronik_record *records;
    for (const cnk_json_value *v = offsets ? offsets->first : NULL; v; v = v->next)
        CNK_ASSERT(cnk_api_number(v, "offset") >= 0 && (uint64_t)cnk_api_number(v, "partition") <= INT32_MAX);
    if (!list || cnk_api_records_read(list, arena, NULL, &records)) return;
    for (size_t i = 0; i < list->count; i++) {
        CNK_ASSERT(records[i].key_len + records[i].value_len < size && records[i].timestamp_ms >= -1);
        for (size_t h = 0; h < records[i].header_count; h++) CNK_ASSERT(records[i].headers[h].name);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const types[] = {"Records", "Trim", "GroupOffsets", "AclChange", "QuotaChange", "Unencoded"};
    const cnk_json_value *body;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (cnk_api_type_read(types[i], (cnk_text){(const char *)data, size}, &arena, NULL, &body) == 0)
            use(body, size, &arena);
    cnk_arena_free(&arena);
    return 0;
}
