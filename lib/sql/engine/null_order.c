/* A slot has the hash of a sort and of the keys before one term. Its two low bits tell whether the term has been NULL, and
 * whether it has had a value. */
#include "sql/engine/null_order.h"

#include <sqlite3.h>

#include "platform/base/assert.h"
#include "sql/engine/convert.h"

enum { HAD_NULL = 1, HAD_VALUE = 2, HAD_BOTH = 3, SLOTS_MIN = 64, ROWS_MAX = 500 };

static uint64_t *slot_of(const sql_ties *t, uint64_t tie) {
    size_t at = (size_t)(tie >> 32) & (t->size - 1);
    while (t->slots[at] && (t->slots[at] ^ tie) > HAD_BOTH) at = (at + 1) & (t->size - 1);
    return &t->slots[at];
}

static bool grow(sql_ties *t) {
    const sql_ties old = *t;
    const size_t size = old.size ? 2 * old.size : SLOTS_MIN;
    uint64_t *slots = cnk_sql_zeroed(t->shared->budget, size * sizeof *slots);
    if (!slots) return false;

    t->slots = slots;
    t->size = size;
    for (size_t i = 0; i < old.size; i++)
        if (old.slots[i]) *slot_of(t, old.slots[i]) = old.slots[i];
    cnk_sql_release(t->shared->budget, old.slots);
    return true;
}

/* Returns whether the tie has both NULL and a value. */
static bool note(sql_ties *t, uint64_t tie, bool is_null) {
    if (2 * t->count == t->size && !grow(t)) return false;

    uint64_t *slot = slot_of(t, tie);
    t->count += !*slot;
    t->has_null |= is_null;
    CNK_ASSERT(2 * t->count <= t->size);
    *slot |= (tie & ~(uint64_t)HAD_BOTH) | (is_null ? HAD_NULL : HAD_VALUE);
    return (*slot & HAD_BOTH) == HAD_BOTH;
}

static uint64_t extended(uint64_t tie, sqlite3_value *key) {
    const cnk_sql_value v = cnk_sql_value_canonical(cnk_sql_value_from(key));
    if (v.type >= CNK_SQL_TEXT) return cnk_sql_hash(tie + v.type, v.text.p, v.text.len);
    return cnk_sql_hash(tie + v.type, &v.integer, v.type == CNK_SQL_NULL ? 0 : sizeof v.integer);
}

static void warn(sql_ties *t) {
    t->rows = ROWS_MAX + 1;
    cnk_sql_catalog_note(t->catalog, SQL_DIFFERS_NULL_ORDER);
}

static void on_row(sqlite3_context *to, int argc, sqlite3_value **argv) {
    sql_ties *t = sqlite3_user_data(to);
    (void)argc, (void)argv;

    if (t->rows++ == ROWS_MAX && t->has_null) warn(t);
    if (t->rows <= ROWS_MAX) sqlite3_result_int(to, 1);
}

static void on_null(sqlite3_context *to, int argc, sqlite3_value **argv) {
    sql_ties *t = sqlite3_user_data(to);
    (void)argc;

    t->has_null = true;
    if (t->rows > ROWS_MAX || sqlite3_value_int(argv[0])) warn(t);
}

static void on_keys(sqlite3_context *to, int argc, sqlite3_value **argv) {
    sql_ties *t = sqlite3_user_data(to);
    const uint64_t code = (uint64_t)sqlite3_value_int64(argv[0]);
    uint64_t tie = code;

    for (int i = 1; i < argc && i <= SQL_SORT_KEYS_MAX; i++) {
        if (i > 1) tie = extended(tie, argv[i - 1]);
        if (code >> (i - 1) & 1 && note(t, tie, sqlite3_value_type(argv[i]) == SQLITE_NULL)) warn(t);
    }
    sqlite3_result_value(to, argv[argc - 1]);
}

int cnk_sql_ties_attach(sql_ties *ties, sqlite3 *db) {
    int rc = sqlite3_create_function(db, SQL_SORT_FUNCTION, 0, SQLITE_UTF8, ties, on_row, NULL, NULL);
    if (rc == SQLITE_OK) rc = sqlite3_create_function(db, SQL_SORT_FUNCTION, 1, SQLITE_UTF8, ties, on_null, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_create_function(db, SQL_SORT_FUNCTION, -1, SQLITE_UTF8, ties, on_keys, NULL, NULL);
    return rc;
}

void cnk_sql_ties_free(sql_ties *ties) { cnk_sql_release(ties->shared->budget, ties->slots); }
