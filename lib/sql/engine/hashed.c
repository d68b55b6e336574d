/* The rows are entries of a spool, and a lookup gives them in their order. About 20 bytes a row stay in memory.
 * Equal hashes suffice, since SQLite checks each condition again. */
#include "sql/engine/hashed.h"

#include <sqlite3.h>

#include "platform/base/assert.h"
#include "sql/engine/convert.h"
#include "sql/engine/plan.h"
#include "sql/engine/spool.h"
#include "sql/engine/vtab.h"
#include "sql/engine/walk.h"

/* SQLite's idxNum has a bit for each key of the lookup. Above them it has one for each key whose NULL matches nothing. */
enum { KEY_BITS = (1 << SQL_HASH_KEYS_MAX) - 1, FILLED = 0, FIRST_KEY = 1 };

typedef struct row_link {
    uint32_t hash, next; /* rows count from 1 */
} row_link;

typedef struct hash_index {
    unsigned keys;
    uint32_t mask, *buckets;
    row_link *links;
    struct hash_index *next;
} hash_index;

typedef struct store {
    sql_tree *tree;
    const sql_hashed *about;
    size_t width;
    bool has_begun;
    sql_buffer row; /* packed, while it is appended */
    size_t row_values;
    sql_spool spool;
    sql_buffer ends; /* of each row in the spool */
    uint32_t count;
    sql_pool pool;
    hash_index *indexes;
} store;

typedef struct vtab {
    sqlite3_vtab base;
    store *store;
} vtab;

typedef struct cursor {
    sqlite3_vtab_cursor base;
    store *store;
    const hash_index *index;      /* NULL: it gives all rows */
    uint32_t hash, current, next; /* 0 is no row */
    sql_entries entries;
    cnk_sql_value row[];
} cursor;

/* ---- the tree ------------------------------------------------------------------------------------------------------- */

sql_hashed *cnk_sql_hashed_add(sql_tree *t, sql_from *item) {
    sql_hashed *h = cnk_sql_pool_take(t->budget, &t->pool, sizeof *h);
    if (!h) return NULL;

    *h = (sql_hashed){.number = ++t->numbered, .next = t->hashed};
    return t->hashed = item->hashed = h;
}

/* SQLite computes an OFFSET once for each run of its query, but 3.38 first stores the subqueries of FROM. So the call stands in
 * a query around the owner. A recursive one cannot be enclosed. */
void cnk_sql_hashed_store(sql_tree *t, sql_from *item, sql_query *owner) {
    sql_hashed *h = cnk_sql_hashed_add(t, item);
    if (!h) return;

    cnk_sql_exprs_add(t, &h->keys, cnk_sql_expr(t, EXPR_NULL, item->at, ""));
    if (item->query && !item->with) { /* inside the argument, it could be too deep for SQLite's parser */
        item->with = cnk_sql_with_add(t, owner, item->query);
        if (item->with) item->with->hint = "NOT MATERIALIZED ";
    }
    if (!cnk_sql_item_is_correlated(t, item)) return;

    h->emptier = ++t->numbered;
    sql_expr *call = cnk_sql_expr(t, EXPR_TEMPLATE, item->at, cnk_sql_tree_print(t, "h%u()", h->emptier));
    sql_expr **sum = owner->is_recursive ? &owner->offset : &owner->outer_offset;
    *sum = *sum ? cnk_sql_expr_of(t, EXPR_INFIX, "+", *sum, call) : call;
    cnk_sql_query_keep_apart(t, owner);
}

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

static void end_row(store *s) {
    sql_budget *b = s->tree->budget;
    CNK_ASSERT(!s->indexes);
    if (s->count == UINT32_MAX - 1) cnk_sql_fail(b, CHRONIK_ETOOLARGE, "one side of a join has too many rows");

    if (cnk_sql_ok(b) && cnk_sql_spool_append(&s->spool, &s->row))
        s->count += cnk_sql_buffer_add(b, &s->ends, &s->spool.len, sizeof s->spool.len);
    s->row.len = s->row_values = 0;
}

/* A wide row takes several calls. */
static void on_append(sqlite3_context *to, int argc, sqlite3_value **argv) {
    static const uint16_t only = 0;
    store *s = sqlite3_user_data(to);
    sql_budget *b = s->tree->budget;
    if (s->has_begun) sqlite3_result_int(to, 0);
    s->has_begun = true;

    for (int i = 0; i < argc; i++) {
        const cnk_sql_value v = cnk_sql_value_from(argv[i]);
        if (cnk_sql_pack(b, &s->row, &v, (sql_columns){&only, 1}) && ++s->row_values == s->width) end_row(s);
    }
    if (!cnk_sql_ok(b)) sqlite3_result_error_code(to, SQLITE_ERROR);
}

static void on_empty(sqlite3_context *to, int argc, sqlite3_value **argv) {
    (void)argc, (void)argv;
    store *s = sqlite3_user_data(to);
    CNK_ASSERT(!s->indexes);

    s->has_begun = false;
    s->spool.len = s->ends.len = s->count = 0;
    sqlite3_result_int(to, 0);
}

static bool read_row(cursor *c, size_t width) {
    const uint8_t *p = cnk_sql_entries_next(&c->entries, &c->store->spool);
    for (size_t i = 0; p && i < width; i++) p = cnk_sql_unpack_value(p, &c->row[i]);
    return p != NULL;
}

static uint32_t hash_of(const cursor *c, unsigned keys) {
    uint64_t hash = (uintptr_t)c->store;
    for (size_t i = 0; keys >> i; i++) {
        if (!(keys >> i & 1)) continue;

        const cnk_sql_value v = cnk_sql_value_canonical(c->row[i]);
        if (v.type == CNK_SQL_NULL)
            hash++;
        else if (cnk_sql_is_number(&v))
            hash = cnk_sql_hash(hash, &v.integer, sizeof v.integer);
        else
            hash = cnk_sql_hash(hash, v.text.p, v.text.len);
    }
    return (uint32_t)hash;
}

/* Returns the index on these keys, which it builds if need be. NULL: an error. */
static const hash_index *index_on(cursor *c, unsigned keys) {
    store *s = c->store;
    sql_budget *b = s->tree->budget;
    hash_index *x = s->indexes;
    while (x && x->keys != keys) x = x->next;
    if (x || (x = cnk_sql_pool_take(b, &s->pool, sizeof *x)) == NULL) return x;

    while (x->mask < s->count / 2) x->mask = 2 * x->mask + 1;
    x->buckets = cnk_sql_pool_take(b, &s->pool, ((size_t)x->mask + 1) * sizeof *x->buckets);
    x->links = cnk_sql_pool_take(b, &s->pool, ((size_t)s->count + 1) * sizeof *x->links);
    if (!x->buckets || !x->links) return NULL;

    cnk_sql_entries_seek(&c->entries, 0, s->spool.len);
    for (uint32_t row = 1; row <= s->count; row++) {
        if (!read_row(c, s->about->keys.count)) return NULL;
        x->links[row].hash = hash_of(c, keys);
    }
    for (uint32_t row = s->count; row > 0; row--) {
        uint32_t *bucket = &x->buckets[x->links[row].hash & x->mask];
        x->links[row].next = *bucket;
        *bucket = row;
    }

    x->keys = keys;
    x->next = s->indexes;
    return s->indexes = x;
}

static void on_free(void *arg) {
    store *s = arg;
    cnk_sql_spool_free(&s->spool);
    cnk_sql_buffer_free(s->tree->budget, &s->row);
    cnk_sql_buffer_free(s->tree->budget, &s->ends);
    cnk_sql_pool_free(s->tree->budget, &s->pool);
}

/* ---- planning ------------------------------------------------------------------------------------------------------- */

static int on_connect(sqlite3 *db, void *arg, int argc, const char *const *argv, sqlite3_vtab **ret, char **message) {
    (void)argc, (void)message;
    store *s = arg;
    sqlite3_str *text = sqlite3_str_new(db);
    sqlite3_str_appendf(text, "CREATE TABLE %s(filled HIDDEN", argv[0]);
    for (size_t i = 0; i < s->about->keys.count; i++) sqlite3_str_appendf(text, ",k%d", (int)i);
    for (size_t i = 0; i < s->about->columns.count; i++) {
        const char *collation = cnk_sql_collation_of(s->tree, s->about->columns.at[i]);
        sqlite3_str_appendf(text, ",c%d COLLATE %s", (int)i, collation ? collation : "binary");
    }
    sqlite3_str_appendall(text, ")");

    char *declaration = sqlite3_str_finish(text);
    const int rc = cnk_sql_vtab_connect(s->tree->catalog, db, declaration, sizeof(vtab), ret);
    sqlite3_free(declaration);
    if (rc == SQLITE_OK) ((vtab *)*ret)->store = s;
    return rc;
}

/* Only a lookup by all keys is cheap, so SQLite puts the table behind those that it was planned behind. */
static int on_best_index(sqlite3_vtab *base, sqlite3_index_info *info) {
    const int key_count = (int)((vtab *)base)->store->about->keys.count;
    int used = 0;
    for (int key = 0; key < key_count; key++)
        for (int i = 0; i < info->nConstraint; i++) {
            const struct sqlite3_index_constraint *c = &info->aConstraint[i];
            const bool is_strict = c->op == SQLITE_INDEX_CONSTRAINT_EQ;
            if (!c->usable || c->iColumn != FIRST_KEY + key || (!is_strict && c->op != SQLITE_INDEX_CONSTRAINT_IS))
                continue;

            info->aConstraintUsage[i].argvIndex = 1 + ++used;
            info->idxNum |= 1 << key | is_strict << (SQL_HASH_KEYS_MAX + key);
            break;
        }

    info->estimatedCost = used == key_count ? 100 : 1e30 / (1 + used);
    info->estimatedRows = 2;
    if (used) info->idxStr = "hash";
    return cnk_sql_vtab_take_argument(info, FILLED);
}

/* ---- cursors -------------------------------------------------------------------------------------------------------- */

static int on_open(sqlite3_vtab *v, sqlite3_vtab_cursor **ret) {
    store *s = ((vtab *)v)->store;
    cursor *c = cnk_sql_zeroed(s->tree->budget, sizeof *c + s->width * sizeof *c->row);
    if (!c) return SQLITE_NOMEM;

    c->store = s;
    *ret = &c->base;
    return SQLITE_OK;
}

static int on_close(sqlite3_vtab_cursor *base) {
    cursor *c = (cursor *)base;
    sql_budget *b = c->store->tree->budget;
    cnk_sql_buffer_free(b, &c->entries.buffer);
    cnk_sql_release(b, c);
    return SQLITE_OK;
}

static void seek_next_match(cursor *c) {
    const uint64_t *ends = (const uint64_t *)c->store->ends.p;
    const row_link *links = c->index->links;
    uint32_t row = c->next;
    while (row && links[row].hash != c->hash && cnk_sql_work(c->store->tree->budget, 20)) row = links[row].next;

    c->current = row;
    c->next = links[row].next;
    if (row) cnk_sql_entries_seek(&c->entries, row > 1 ? ends[row - 2] : 0, ends[row - 1]);
}

static int on_next(sqlite3_vtab_cursor *base) {
    cursor *c = (cursor *)base;
    if (c->index)
        seek_next_match(c);
    else
        c->current++;

    if (c->current && !read_row(c, c->store->width)) c->current = 0;
    c->store->tree->budget->rows.given += c->current != 0;
    return cnk_sql_ok(c->store->tree->budget) ? SQLITE_OK : SQLITE_ERROR;
}

static int on_filter(sqlite3_vtab_cursor *base, int number, const char *text, int argc, sqlite3_value **argv) {
    (void)text;
    cursor *c = (cursor *)base;
    const unsigned keys = (unsigned)number & KEY_BITS, strict = (unsigned)number >> SQL_HASH_KEYS_MAX;
    c->current = c->next = 0;
    c->index = NULL;
    c->store->tree->budget->rows.lookups++;
    if (!keys) {
        cnk_sql_entries_seek(&c->entries, 0, c->store->spool.len);
        return on_next(base);
    }

    c->index = index_on(c, keys);
    if (!c->index) return SQLITE_ERROR;
    for (int key = 0, given = 1; given < argc; key++) {
        if (keys >> key & 1) c->row[key] = cnk_sql_value_from(argv[given++]);
        if (strict >> key & 1 && c->row[key].type == CNK_SQL_NULL) return SQLITE_OK;
    }

    c->hash = hash_of(c, keys);
    c->next = c->index->buckets[c->hash & c->index->mask];

    const int rc = on_next(base);
    c->store->tree->budget->rows.given -= c->current != 0;
    return rc;
}

static int on_eof(sqlite3_vtab_cursor *base) { return !((cursor *)base)->current; }

static int on_column(sqlite3_vtab_cursor *base, sqlite3_context *to, int column) {
    const cursor *c = (cursor *)base;
    if (column == FILLED)
        sqlite3_result_int(to, 0);
    else if (c->current)
        cnk_sql_return(to, &c->row[column - FIRST_KEY]);
    return SQLITE_OK;
}

static int on_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *ret) {
    *ret = ((cursor *)base)->current;
    return SQLITE_OK;
}

int cnk_sql_hashed_declare(sql_tree *t, sqlite3 *db) {
    static const sqlite3_module module = {.xConnect = on_connect,
                                          .xBestIndex = on_best_index,
                                          .xDisconnect = cnk_sql_vtab_disconnect,
                                          .xOpen = on_open,
                                          .xClose = on_close,
                                          .xFilter = on_filter,
                                          .xNext = on_next,
                                          .xEof = on_eof,
                                          .xColumn = on_column,
                                          .xRowid = on_rowid};
    int rc = SQLITE_OK;
    for (const sql_hashed *h = t->hashed; h && rc == SQLITE_OK; h = h->next) {
        const char *name = cnk_sql_tree_print(t, "h%u", h->number), *emptier = cnk_sql_tree_print(t, "h%u", h->emptier);
        store *s = cnk_sql_pool_take(t->budget, &t->pool, sizeof *s);
        if (!s || !cnk_sql_ok(t->budget)) return SQLITE_NOMEM;

        CNK_ASSERT(h->keys.count > 0 && h->keys.count <= SQL_HASH_KEYS_MAX);
        *s = (store){.tree = t, .about = h, .width = h->keys.count + h->columns.count, .spool = {.budget = t->budget}};
        rc = sqlite3_create_module_v2(db, name, &module, s, on_free);
        if (rc == SQLITE_OK) rc = sqlite3_create_function(db, name, -1, SQLITE_UTF8, s, on_append, NULL, NULL);
        if (rc == SQLITE_OK && h->emptier)
            rc = sqlite3_create_function(db, emptier, 0, SQLITE_UTF8, s, on_empty, NULL, NULL);
    }
    return rc;
}

bool cnk_sql_hashed_is_name(const char *name) {
    return name[0] == 'h' && name[1] && strspn(name + 1, "0123456789") == strlen(name + 1);
}
