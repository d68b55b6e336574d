/* In the schema, a struct has "fields". Each has its name in "field", and its logical type in "name". */
#include "sql/engine/envelope.h"

#define DECIMAL "org.apache.kafka.connect.data.Decimal"
#define VARIABLE_DECIMAL "io.debezium.data.VariableScaleDecimal" /* a struct, with the digits in "value" */

enum { ENVELOPE_BYTES_MAX = 256 << 10, ARENA_CHUNK_BYTES = 16 << 10 }; /* the budget does not count the tree */

struct sql_envelope_decimal {
    const char *path;
    struct sql_envelope_decimal *next;
};

static void add_decimal(sql_budget *b, sql_table *t, cnk_text path) {
    struct sql_envelope_decimal *it = cnk_sql_pool_take(b, &t->pool, sizeof *it);
    const char *copy = it ? cnk_sql_pool_text(b, &t->pool, path) : NULL;
    if (!copy) return;

    *it = (struct sql_envelope_decimal){copy, t->envelope_decimals};
    t->envelope_decimals = it;
}

/* The first `len` bytes of `path` name the value that has this type. */
static void list_decimals(sql_budget *b, sql_table *t, const cnk_json_value *type, char path[SQL_NAME_BYTES_MAX + 1],
                          size_t len) {
    const cnk_json_value *logical = cnk_json_member(type, "name");
    if (cnk_json_is(logical, DECIMAL)) add_decimal(b, t, (cnk_text){path, len});

    const cnk_json_value *fields = cnk_json_member(type, "fields");
    for (const cnk_json_value *it = fields ? fields->first : NULL; it; it = it->next) {
        const cnk_json_value *name = cnk_json_member(it, "field");
        if (!name || name->type != CNK_JSON_STRING || len + 1 + name->text.len > SQL_NAME_BYTES_MAX) continue;

        path[len] = '.';
        memcpy(path + len + 1, name->text.p, name->text.len);
        if (cnk_json_is(logical, VARIABLE_DECIMAL) && cnk_json_is(name, "value"))
            add_decimal(b, t, (cnk_text){path, len + 1 + name->text.len});
        list_decimals(b, t, it, path, len + 1 + name->text.len);
    }
}

bool cnk_sql_is_envelope(cnk_text json) {
    static const char begin[] = "{\"schema\":";
    return json.len > strlen(begin) && memcmp(json.p, begin, strlen(begin)) == 0;
}

void cnk_sql_envelope_sample(sql_budget *b, sql_table *t, cnk_text json) {
    if (!cnk_sql_is_envelope(json) || t->envelope_decimals || json.len > ENVELOPE_BYTES_MAX) return;
    if (!memmem(json.p, json.len, "Decimal", strlen("Decimal"))) return;

    char path[SQL_NAME_BYTES_MAX + 1] = "payload";
    const cnk_json_value *root = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);

    const int rc = cnk_json_tree(json.p, json.len, &arena, NULL, &root);
    if (rc == 0) list_decimals(b, t, cnk_json_member(root, "schema"), path, strlen(path));
    if (rc == CHRONIK_ENOMEM) (void)cnk_sql_accept(b, rc, NULL);
    cnk_arena_free(&arena);
}

bool cnk_sql_envelope_has_decimal(const sql_table *t, const char *path) {
    for (const struct sql_envelope_decimal *it = t->envelope_decimals; it; it = it->next)
        if (strcmp(it->path, path) == 0) return true;
    return false;
}
