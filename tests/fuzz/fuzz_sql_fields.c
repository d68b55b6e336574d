/* A record's value. SQL's reader of fields agrees with base/json.h on whether it is JSON, and on the fields a, b and a.b.
 * Packing them into a piece changes nothing. */
#include "platform/base/assert.h"
#include "sql/engine/fields.h"

static const cnk_json_value *find(const cnk_json_value *object, const char *path) {
    for (const cnk_json_value *v = object && object->type == CNK_JSON_OBJECT ? object->first : NULL; v; v = v->next) {
        if (cnk_text_is(v->name, path)) return v;
        if (path[1] == '.' && cnk_text_is(v->name, "a") && cnk_json_member(v, "b")) return cnk_json_member(v, "b");
    }
    return NULL;
}

static bool agrees(const cnk_sql_value *got, const cnk_json_value *v, cnk_arena *arena) {
    cnk_sql_value expected = {0};
    const cnk_json_value *again;
    switch (v ? v->type : CNK_JSON_NULL) {
    case CNK_JSON_NULL: break;
    case CNK_JSON_STRING: expected = cnk_sql_text(v->text.p, v->text.len); break;
    case CNK_JSON_NUMBER: expected = cnk_sql_value_of_number(v->text); break;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: expected = cnk_sql_integer(v->type == CNK_JSON_TRUE); break;
    default:
        return got->type == CNK_SQL_TEXT && cnk_json_tree(got->text.p, got->text.len, arena, NULL, &again) == 0 &&
               again->type == v->type && again->count == v->count;
    }
    return got->type == expected.type && cnk_sql_value_compare(got, &expected) == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const paths[] = {"a.b", "a", "b"};
    const sql_columns columns = {(const uint16_t[]){0, 1, 2}, 3};
    const cnk_text bytes = {(const char *)data, size}, json = cnk_sql_behind_schema(bytes);
    const cnk_json_value *tree = NULL;
    cnk_sql_value row[3], unpacked[3] = {0};
    sql_fields fields = {0};
    sql_buffer packed = {0};
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    for (size_t i = 0; i < columns.count; i++) CNK_ASSERT(cnk_sql_fields_want(&fields, cnk_text_of(paths[i]), &row[i]));
    /* Earlier values leave guesses at the names. */
    CNK_ASSERT(
        cnk_sql_fields_read(&fields, cnk_text_of("{\"a\":{\"b\":1},\"b\":2,\"a.b\":\"a text of some length\"}")) == 1);
    CNK_ASSERT(cnk_sql_fields_read(&fields, (cnk_text){bytes.p, size % 2 * size}) >= 0);
    CNK_ASSERT(cnk_sql_fields_read(&fields, bytes) == (cnk_json_tree(json.p, json.len, &arena, NULL, &tree) == 0));
    CNK_ASSERT(cnk_sql_pack(NULL, &packed, row, columns) &&
               cnk_sql_unpack(packed.p, unpacked, columns) == packed.p + packed.len);
    for (size_t i = 0; i < columns.count; i++) CNK_ASSERT(agrees(&unpacked[i], find(tree, paths[i]), &arena));
    cnk_arena_free(&arena);
    cnk_sql_buffer_free(NULL, &packed);
    cnk_sql_fields_free(&fields);
    return 0;
}
