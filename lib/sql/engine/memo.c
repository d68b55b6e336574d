/* Each subquery has a hash table of groups.h, which forgets its rows when memory runs short. */
#include "sql/engine/memo.h"

#include <sqlite3.h>

#include "sql/engine/calls.h"
#include "sql/engine/convert.h"
#include "sql/engine/groups.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/walk.h"

enum { RESULT = SQL_GROUP_KEYS_MAX };

typedef struct memos {
    sql_budget *budget;
    uint16_t places[RESULT + 1];
    cnk_sql_value row[RESULT + 1]; /* the outer values, and the last result */
    size_t count;
    sql_groups *tables[];
} memos;

typedef struct search {
    sql_exprs keys;
    bool is_in_aggregate, is_unfit;
} search;

/* ---- the tree ------------------------------------------------------------------------------------------------------- */

/* An aggregate of outer columns may belong to the outer query. It then depends on more than one row. */
static bool list_keys(sql_walk *w, sql_expr **slot) {
    search *s = w->arg;
    sql_expr *e = *slot;
    s->is_unfit |= cnk_sql_is_volatile_call(e);

    if (!s->is_in_aggregate && e->function && e->function->flags & SQL_AGGREGATE) {
        s->is_in_aggregate = true;
        cnk_sql_walk_expr(w, slot);
        return s->is_in_aggregate = false;
    }
    if (s->is_unfit || !cnk_sql_walk_is_free(w, e)) return !s->is_unfit;

    for (size_t i = 0; i < s->keys.count && !s->is_in_aggregate; i++)
        if (s->keys.at[i]->from == e->from && s->keys.at[i]->number == e->number) return false;
    s->is_unfit = s->is_in_aggregate || e->kind != EXPR_COLUMN || s->keys.count == SQL_GROUP_KEYS_MAX;
    cnk_sql_exprs_add(w->tree, &s->keys, e);
    return false;
}

/* SQLite may merge a subquery of FROM into its reader, and then computes a column only where it is read. */
static bool find_failure(sql_walk *w, sql_expr **slot) {
    const sql_expr *e = *slot;
    const sql_query *q = e->kind == EXPR_COLUMN ? e->from->query : NULL;
    bool *may_fail = w->arg;
    *may_fail |= e->can_fail || e->query;

    for (const sql_select *s = q && !q->is_recursive ? q->first : NULL; s && !*may_fail; s = s->next)
        cnk_sql_walk_expr(w, &s->results.at[e->number]->args.at[0]);
    return !*may_fail;
}

sql_exprs cnk_sql_memo_keys(sql_tree *t, sql_query *q, bool *may_fail) {
    search s = {0};
    cnk_sql_walk_query(&(sql_walk){t, list_keys, &s, .enters_queries = true}, q);
    if (s.is_unfit) return (sql_exprs){0};

    for (size_t i = 0; i < s.keys.count; i++)
        cnk_sql_walk_expr(&(sql_walk){t, find_failure, .arg = may_fail}, &s.keys.at[i]);
    return s.keys;
}

/* ---- the functions -------------------------------------------------------------------------------------------------- */

/* Takes the subquery's number and its outer values. Returns its table, or NULL after an error. */
static sql_groups *take_keys(memos *m, sqlite3_value **argv, int key_count) {
    const uint64_t number = (uint64_t)sqlite3_value_int64(argv[0]);
    if (number >= m->count || key_count < 1 || key_count > SQL_GROUP_KEYS_MAX) return NULL;

    for (int i = 0; i < key_count; i++) m->row[i] = cnk_sql_value_from(argv[1 + i]);
    const sql_grouping how = {{m->places, (size_t)key_count}, {m->places + RESULT, 1}, .is_cache = true};
    if (!m->tables[number]) m->tables[number] = cnk_sql_groups_new(m->budget, &how);
    return m->tables[number];
}

static void on_recall(sqlite3_context *to, int argc, sqlite3_value **argv) {
    memos *m = sqlite3_user_data(to);
    if (argc == 0) {
        cnk_sql_return(to, &m->row[RESULT]);
        return;
    }

    sql_groups *table = take_keys(m, argv, argc - 1);
    sqlite3_result_int(to, table && cnk_sql_groups_find(table, m->row));
    if (!table || !cnk_sql_ok(m->budget)) sqlite3_result_error_code(to, SQLITE_ERROR);
}

static void on_remember(sqlite3_context *to, int argc, sqlite3_value **argv) {
    memos *m = sqlite3_user_data(to);
    sql_groups *table = take_keys(m, argv, argc - 2);
    m->row[RESULT] = cnk_sql_value_from(argv[argc - 1]);

    if (table && cnk_sql_groups_add(table, m->row))
        cnk_sql_return(to, &m->row[RESULT]);
    else
        sqlite3_result_error_code(to, SQLITE_ERROR);
}

static void on_free(void *arg) {
    memos *m = arg;
    for (size_t i = 0; i < m->count; i++) cnk_sql_groups_free(m->tables[i]);
    cnk_sql_release(m->budget, m);
}

int cnk_sql_memo_declare(sql_budget *b, size_t count, sqlite3 *db) {
    memos *m = cnk_sql_zeroed(b, sizeof *m + count * sizeof(sql_groups *));
    if (!m) return SQLITE_NOMEM;

    m->budget = b;
    m->count = count;
    for (size_t i = 0; i <= RESULT; i++) m->places[i] = (uint16_t)i;

    const int rc =
        sqlite3_create_function_v2(db, SQL_RECALL_FUNCTION, -1, SQLITE_UTF8, m, on_recall, NULL, NULL, on_free);
    if (rc != SQLITE_OK) return rc;
    return sqlite3_create_function(db, SQL_REMEMBER_FUNCTION, -1, SQLITE_UTF8, m, on_remember, NULL, NULL);
}
