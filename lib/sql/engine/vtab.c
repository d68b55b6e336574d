/* Each table is an eponymous module, so the database needs no schema. SQLite checks every condition again. */
#include "sql/engine/vtab.h"

#include <sqlite3.h>
#include <stdlib.h>

#include "platform/base/put.h"
#include "sql/engine/convert.h"
#include "sql/engine/loop.h"
#include "sql/engine/plan.h"
#include "sql/engine/ways.h"

enum { ASSUMED_ROWS = 1000000, LAST_BIT = 63 };
enum { AT_MOST = SQLITE_INDEX_CONSTRAINT_FUNCTION, AT_LEAST };

typedef struct vtab {
    sqlite3_vtab base;
    sql_vtabs *all;
    sql_table *table;
} vtab;

typedef struct cursor {
    sqlite3_vtab_cursor base;
    sql_loop *loop;
    bool has_row;
} cursor;

/* Without types, the numbers of a record's place and time have an affinity. */
static bool is_integer(size_t column) {
    return (column >= SQL_PARTITION && column <= SQL_TIMESTAMP) || column == SQL_WINDOW_START ||
           column == SQL_WINDOW_END;
}

static int on_connect(sqlite3 *db, void *arg, int argc, const char *const *argv, sqlite3_vtab **ret, char **message) {
    (void)argc;
    sql_vtabs *all = arg;
    sql_table *t = cnk_sql_catalog_find(all->catalog, argv[0]);
    sqlite3_str *text = sqlite3_str_new(db);
    sqlite3_str_appendf(text, "CREATE TABLE %s(", t->module);
    for (size_t i = 0; i < t->column_count; i++)
        sqlite3_str_appendf(text, "c%d %s,", (int)i, is_integer(i) && !t->is_typed ? "INTEGER" : "BLOB");
    sqlite3_str_appendf(text, "PRIMARY KEY(c%d,c%d", SQL_PARTITION, SQL_OFFSET);
    if (t->about.kind == CNK_SQL_HOP) sqlite3_str_appendf(text, ",c%d", SQL_WINDOW_START);
    sqlite3_str_appendall(text, ")) WITHOUT ROWID");
    char *declaration = sqlite3_str_finish(text);
    const int rc = cnk_sql_vtab_connect(all->catalog, db, declaration, sizeof(vtab), ret);
    sqlite3_free(declaration);
    if (rc == SQLITE_OK)
        *(vtab *)*ret = (vtab){.all = all, .table = t};
    else
        *message = sqlite3_mprintf("%s: %s", t->about.topic, sqlite3_errmsg(db));
    return rc;
}

int cnk_sql_vtab_connect(sql_catalog *c, sqlite3 *db, const char *declaration, size_t size, sqlite3_vtab **ret) {
    c->is_declaring = true;
    const int rc = declaration ? sqlite3_declare_vtab(db, declaration) : SQLITE_NOMEM;
    c->is_declaring = false;
    if (rc != SQLITE_OK) return rc;

    sqlite3_vtab *v = sqlite3_malloc64(size);
    if (!v) return SQLITE_NOMEM;
    *ret = memset(v, 0, size);
    return SQLITE_OK;
}

int cnk_sql_vtab_disconnect(sqlite3_vtab *v) {
    sqlite3_free(v);
    return SQLITE_OK;
}

int cnk_sql_vtab_take_argument(sqlite3_index_info *info, int column) {
    for (int i = 0; i < info->nConstraint; i++) {
        const struct sqlite3_index_constraint *c = &info->aConstraint[i];
        if (!c->usable || c->iColumn != column || c->op != SQLITE_INDEX_CONSTRAINT_EQ) continue;

        info->aConstraintUsage[i].argvIndex = 1;
        info->aConstraintUsage[i].omit = 1;
        return SQLITE_OK;
    }
    return SQLITE_CONSTRAINT;
}

/* ---- planning ------------------------------------------------------------------------------------------------------- */

void cnk_sql_vtabs_init(sql_vtabs *v, sql_catalog *c, const sql_written *written, unsigned off) {
    *v = (sql_vtabs){.catalog = c, .pushes = !(off & CNK_SQL_NO_PUSHDOWN)};
    /* For OR and these joins, SQLite reads the primary key without saying so. Groups do not keep it; no side of an OR has groups. */
    v->needs_primary_key = written->has_right_join || written->has_or;
    v->groups = !(off & CNK_SQL_NO_GROUPING) && !written->has_right_join && !written->has_patterns;
    /* SQLite offers the parts of a row's IN as if they were joins. If we take them, it checks them with the wrong affinity. */
    v->joins = !written->has_row_in;
    v->sorts_rows = written->sorts_rows;
    v->has_hints = written->has_hints;
}

static uint8_t accepted_by(int op, uint16_t column) {
    switch (op) {
    case SQLITE_INDEX_CONSTRAINT_EQ: return SQL_EQUAL;
    case SQLITE_INDEX_CONSTRAINT_LT: return SQL_LESS;
    case SQLITE_INDEX_CONSTRAINT_LE: return SQL_LESS | SQL_EQUAL;
    case SQLITE_INDEX_CONSTRAINT_GT: return SQL_GREATER;
    case SQLITE_INDEX_CONSTRAINT_GE: return SQL_GREATER | SQL_EQUAL;
    case SQLITE_INDEX_CONSTRAINT_MATCH: return column == SQL_SEARCHED || column == SQL_DECODED_VALUE ? SQL_MATCH : 0;
    default: return 0;
    }
}

/* Only a join makes a loop cheap. Were a literal to, SQLite would scan the topic once for each side of an OR. */
static void plan_conditions(const vtab *v, sqlite3_index_info *info, sql_loop *l) {
    double rows = ASSUMED_ROWS;
    bool joins = false;
    for (int i = 0; v->all->pushes && i < info->nConstraint && l->condition_count < SQL_CONDITIONS_MAX; i++) {
        const struct sqlite3_index_constraint *c = &info->aConstraint[i];
        sqlite3_value *literal;
        if (!c->usable || c->iColumn < 0) continue;
        sql_condition it = {.column = (uint16_t)c->iColumn, .accepts = accepted_by(c->op, (uint16_t)c->iColumn)};
        if (!it.accepts || sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") != 0) continue;
        rows /= it.accepts == SQL_EQUAL ? 10 : 2;
        if (sqlite3_vtab_in(info, i, -1)) continue; /* it would begin a pass for each value */
        it.is_literal = sqlite3_vtab_rhs_value(info, i, &literal) == SQLITE_OK;
        if (it.accepts == SQL_EQUAL && !it.is_literal && !v->all->joins) continue;
        joins |= it.accepts == SQL_EQUAL && !it.is_literal;
        l->conditions[l->condition_count++] = it;
        info->aConstraintUsage[i].argvIndex = (int)l->condition_count;
    }
    info->estimatedCost = (joins ? 100 : ASSUMED_ROWS) * (0.75 + 0.25 / (double)(1 + l->condition_count));
    info->estimatedRows = joins ? 1 : 1 + (sqlite3_int64)rows;
}

/* Hints change no cost, and a plan without them is rejected. So SQLite keeps the order of loops for which they were added. */
static bool plan_hints(const vtab *v, sqlite3_index_info *info, sql_loop *l) {
    for (int i = 0; v->all->pushes && i < info->nConstraint; i++) {
        const struct sqlite3_index_constraint *c = &info->aConstraint[i];
        const size_t place = l->condition_count + l->hint_count;
        if ((c->op != AT_MOST && c->op != AT_LEAST) || place == SQL_CONDITIONS_MAX) continue;
        if (!c->usable) return false;

        const uint8_t accepts = c->op == AT_MOST ? SQL_LESS | SQL_EQUAL : SQL_GREATER | SQL_EQUAL;
        l->conditions[place] = (sql_condition){(uint16_t)c->iColumn, .accepts = accepts};
        l->hint_count++;
        info->aConstraintUsage[i].argvIndex = (int)place + 1;
        info->aConstraintUsage[i].omit = 1;
    }
    return true;
}

static void on_hint(sqlite3_context *to, int count, sqlite3_value **args) {
    (void)count, (void)args;
    sqlite3_result_int(to, 1);
}

static int on_find_function(sqlite3_vtab *v, int count, const char *name,
                            void (**ret_function)(sqlite3_context *, int, sqlite3_value **), void **ret_arg) {
    (void)v, (void)count;
    *ret_function = on_hint;
    *ret_arg = NULL;
    return strcmp(name, SQL_AT_MOST_FUNCTION) == 0 ? AT_MOST : strcmp(name, SQL_AT_LEAST_FUNCTION) == 0 ? AT_LEAST : 0;
}

/* Groups are made before SQLite filters. So they would hold long texts that a pattern is about to drop. */
static bool should_group(const vtab *v, sqlite3_index_info *info) {
    /* To newer versions of SQLite, a GROUP BY with the same ORDER BY is only an order. */
    const int distinct = sqlite3_vtab_distinct(info);
    const bool is_group_by = distinct == 1 || (distinct == 0 && !v->all->sorts_rows);
    if (!v->all->groups || info->nOrderBy == 0 || info->nOrderBy > SQL_GROUP_KEYS_MAX || !is_group_by) return false;
    for (int i = 0; i < info->nConstraint; i++)
        if (info->aConstraint[i].op >= SQLITE_INDEX_CONSTRAINT_MATCH &&
            info->aConstraint[i].op <= SQLITE_INDEX_CONSTRAINT_GLOB)
            return false;
    for (size_t i = 0; i < v->table->column_count; i++) {
        const size_t source = v->table->columns[i].source ? v->table->columns[i].source : i;
        const bool is_long =
            source == SQL_VALUE || source == SQL_DECODED_VALUE || source == SQL_SEARCHED || source == SQL_HEADERS;
        if (is_long && info->colUsed >> (i < LAST_BIT ? i : LAST_BIT) & 1) return false;
    }
    return true;
}

static void plan_columns(const vtab *v, sqlite3_index_info *info, sql_loop *l, uint16_t *columns) {
    bool is_key[SQL_COLUMNS_MAX] = {0};
    size_t count = 0;
    /* The groups must come sorted, not only together: SQLite also drops an ORDER BY that equals the GROUP BY. */
    info->orderByConsumed = should_group(v, info);
    for (int i = 0; info->orderByConsumed && i < info->nOrderBy; i++) {
        const int column = info->aOrderBy[i].iColumn;
        if (is_key[column]) continue;
        is_key[column] = true;
        if (info->aOrderBy[i].desc) l->grouping.descending |= 1u << count;
        columns[count++] = (uint16_t)column;
    }
    const size_t keys = count;
    uint64_t used = info->colUsed;
    if (keys == 0 && v->all->needs_primary_key)
        used |=
            1u << SQL_PARTITION | 1u << SQL_OFFSET | (v->table->about.kind == CNK_SQL_HOP ? 1u << SQL_WINDOW_START : 0);
    for (uint16_t i = 0; i < v->table->column_count; i++)
        if (!is_key[i] && (v->table->columns[i].name || i == SQL_NULLS) && used >> (i < LAST_BIT ? i : LAST_BIT) & 1)
            columns[count++] = i;
    l->columns = (sql_columns){columns, count};
    l->grouping.keys = (sql_columns){columns, keys};
    l->grouping.others = (sql_columns){columns + keys, count - keys};
}

static size_t loop_count(const sql_vtabs *v) { return v->loops.len / sizeof(sql_loop *); }
static sql_loop *loop_at(const sql_vtabs *v, size_t i) { return ((sql_loop **)v->loops.p)[i]; }

static int on_best_index(sqlite3_vtab *base, sqlite3_index_info *info) {
    const vtab *v = (vtab *)base;
    sql_catalog *c = v->all->catalog;
    const size_t most = info->nConstraint < SQL_CONDITIONS_MAX ? (size_t)info->nConstraint : SQL_CONDITIONS_MAX;
    sql_loop *l = cnk_sql_pool_take(c->budget, &c->pool, sizeof *l);
    sql_condition *conditions = cnk_sql_pool_take(c->budget, &c->pool, most * sizeof *conditions);
    uint16_t *columns = cnk_sql_pool_take(c->budget, &c->pool, v->table->column_count * sizeof *columns);
    info->idxNum = (int)loop_count(v->all);
    info->idxStr = "topic"; /* tells our loops from those of json_each, in a plan */
    if (!l || !conditions || !columns || !cnk_sql_buffer_add(c->budget, &v->all->loops, &l, sizeof(sql_loop *)))
        return SQLITE_NOMEM;
    *l = (sql_loop){.budget = c->budget, .table = v->table, .conditions = conditions};
    plan_conditions(v, info, l);
    plan_columns(v, info, l, columns);
    return plan_hints(v, info, l) ? SQLITE_OK : SQLITE_CONSTRAINT;
}

/* ---- cursors -------------------------------------------------------------------------------------------------------- */

static int on_open(sqlite3_vtab *v, sqlite3_vtab_cursor **ret) {
    cursor *c = sqlite3_malloc(sizeof *c);
    if (!c) return SQLITE_NOMEM;
    *c = (cursor){.base = {v}};
    *ret = &c->base;
    return SQLITE_OK;
}

static int on_close(sqlite3_vtab_cursor *base) {
    cursor *c = (cursor *)base;
    if (c->loop) cnk_sql_loop_end(c->loop);
    sqlite3_free(c);
    return SQLITE_OK;
}

static int on_next(sqlite3_vtab_cursor *base) {
    cursor *c = (cursor *)base;
    c->has_row = c->has_row && cnk_sql_loop_next(c->loop);
    c->loop->budget->rows.given += c->has_row;
    if (c->has_row) return SQLITE_OK;
    cnk_sql_loop_end(c->loop);
    return cnk_sql_ok(c->loop->budget) ? SQLITE_OK : SQLITE_ERROR;
}

static int on_filter(sqlite3_vtab_cursor *base, int number, const char *text, int argc, sqlite3_value **argv) {
    (void)text;
    cursor *c = (cursor *)base;
    cnk_sql_value values[SQL_CONDITIONS_MAX];
    for (int i = 0; i < argc; i++) values[i] = cnk_sql_value_from(argv[i]);
    if (c->loop) cnk_sql_loop_end(c->loop);
    c->loop = loop_at(((vtab *)base->pVtab)->all, (size_t)number);
    c->loop->budget->rows.lookups++;
    c->has_row = cnk_sql_loop_begin(c->loop, argc ? values : NULL);

    const int rc = on_next(base);
    c->loop->budget->rows.given -= c->has_row;
    return rc;
}

static int on_eof(sqlite3_vtab_cursor *base) { return !((cursor *)base)->has_row; }

static int on_column(sqlite3_vtab_cursor *base, sqlite3_context *to, int column) {
    const cursor *c = (cursor *)base;
    if (!c->has_row) return SQLITE_OK;
    const cnk_sql_value *v = &c->loop->row[column];
    const sql_column *about = &c->loop->table->columns[column];
    if (v->type == CNK_SQL_BLOB && about->source && !about->defers && cnk_sql_is_mark(v)) {
        cnk_sql_mark_fail(((vtab *)base->pVtab)->all->catalog, v);
        return SQLITE_ERROR;
    }
    cnk_sql_return(to, v);
    return SQLITE_OK;
}

static void on_check(sqlite3_context *to, int count, sqlite3_value **args) {
    (void)count;
    const cnk_sql_value v =
        sqlite3_value_type(args[0]) == SQLITE_BLOB ? cnk_sql_value_from(args[0]) : (cnk_sql_value){0};
    if (cnk_sql_is_mark(&v)) {
        cnk_sql_mark_fail(sqlite3_user_data(to), &v);
        sqlite3_result_error_code(to, SQLITE_ERROR);
    } else {
        sqlite3_result_value(to, args[0]);
    }
}

static int on_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *ret) {
    (void)base;
    *ret = 0;
    return SQLITE_ERROR; /* the tables are WITHOUT ROWID */
}

int cnk_sql_vtabs_declare(sql_vtabs *v, sqlite3 *db) {
    static const sqlite3_module module = {.xConnect = on_connect,
                                          .xBestIndex = on_best_index,
                                          .xDisconnect = cnk_sql_vtab_disconnect,
                                          .xOpen = on_open,
                                          .xClose = on_close,
                                          .xFilter = on_filter,
                                          .xNext = on_next,
                                          .xEof = on_eof,
                                          .xColumn = on_column,
                                          .xRowid = on_rowid,
                                          .xFindFunction = on_find_function};
    int rc = sqlite3_create_function(db, SQL_CHECK_FUNCTION, 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, v->catalog,
                                     on_check, NULL, NULL);
    for (size_t i = 0; rc == SQLITE_OK && v->has_hints && i < 2; i++)
        rc = sqlite3_create_function(db, i ? SQL_AT_MOST_FUNCTION : SQL_AT_LEAST_FUNCTION, 2,
                                     SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL, on_hint, NULL, NULL);
    for (size_t i = 0; rc == SQLITE_OK && i < v->catalog->count; i++)
        rc = sqlite3_create_module(db, v->catalog->tables[i]->module, &module, v);
    return rc;
}

static const char index_mark[] = " VIRTUAL TABLE INDEX ";

/* Returns NULL unless the line of the plan reads a topic. */
static const sql_loop *loop_of(const sql_vtabs *v, const char *line) {
    const char *at = strstr(line, index_mark);
    char *rest = NULL;
    const size_t number = at ? strtoul(at + strlen(index_mark), &rest, 0) : SIZE_MAX;
    return number < loop_count(v) && strncmp(rest, ":topic", strlen(":topic")) == 0 ? loop_at(v, number) : NULL;
}

void cnk_sql_vtabs_explain(const sql_vtabs *v, const char *line, cnk_writer *to) {
    const sql_loop *l = loop_of(v, line);
    const char *at = strstr(line, index_mark);
    if (l)
        cnk_sql_loop_explain(l, to);
    else
        cnk_write_bytes(to, line, at ? (size_t)(at - line) : strlen(line));
    if (at && strstr(at, ":hash")) cnk_put(to, " by a hash join");
}

const char *cnk_sql_vtabs_lookup(const sql_vtabs *v, sql_tree *t, const char *line) {
    const sql_loop *l = loop_of(v, line);
    const char *text = l ? "" : line;
    for (size_t i = 0; l && i < l->condition_count; i++)
        if (l->conditions[i].accepts == SQL_EQUAL)
            text = cnk_sql_tree_print(t, "%s c%d=?", text, l->conditions[i].column);
    return text;
}

void cnk_sql_vtabs_free(sql_vtabs *v) {
    for (size_t i = 0; i < loop_count(v); i++) cnk_sql_loop_free(loop_at(v, i));
    if (v->catalog) cnk_sql_buffer_free(v->catalog->budget, &v->loops);
}
