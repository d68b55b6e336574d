/* A statement from its text to its last row. Each has a database of its own. */
#include <sqlite3.h>
#include <stdio.h>

#include "base/error.h"
#include "base/put.h"
#include "sql/command.h"
#include "sql/convert.h"
#include "sql/resolve.h"
#include "sql/sandbox.h"
#include "sql/system.h"
#include "sql/vtab.h"
#include "sql/warnings.h"

enum { MEMORY_BYTES_DEFAULT = 128 << 20, PLAN_DEPTH_MAX = 32 };

typedef struct heading {
    const char *name, *type;
} heading;

struct cnk_sql {
    sql_budget budget;
    sql_catalog catalog;
    sql_vtabs vtabs;
    unsigned off;
    sqlite3 *db;
    sqlite3_stmt *statement;
    size_t column_count;
    heading *headings;
    cnk_sql_value *row;
    bool has_ended;
    char warning[SQL_WARNING_BYTES];
};

bool cnk_sql_is_built(void) { return true; }

/* Takes SQLite's code. An error that the budget already has is the cause, and stays. */
static bool succeeds(cnk_sql *s, int rc) {
    sql_budget *b = &s->budget;
    if (rc == SQLITE_OK || rc == SQLITE_ROW || rc == SQLITE_DONE || !cnk_sql_ok(b)) return cnk_sql_ok(b);
    if (rc == SQLITE_NOMEM) return cnk_sql_accept(b, CHRONIK_ENOMEM, NULL);
    if (rc == SQLITE_TOOBIG)
        return cnk_sql_fail(b, CHRONIK_EINVAL, "a value or a row is larger than %d MiB", CNK_SQL_VALUE_MAX >> 20);
    return cnk_sql_fail(b, CHRONIK_EINVAL, "%s", sqlite3_errmsg(s->db));
}

static int outcome(const cnk_sql *s, chronik_error *err) {
    return cnk_sql_ok(&s->budget) ? 0 : cnk_error_because(err, s->budget.error.code, &s->budget.error);
}

/* Only the keywords that are common as names. */
static bool is_near_keyword(const char *message) {
    static const char *const words[] = {"order", "group", "from", "to", "index", "table", "limit", "transaction"};
    sql_lexer l = cnk_sql_lex(cnk_text_of(message));
    if (!cnk_sql_lex_take(&l, "near")) return false;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (cnk_sql_same_name(l.text, cnk_text_of(words[i]))) return true;
    return false;
}

static const char *hint_for(const char *message) {
    if (strstr(message, "no such column") && strchr(message, '.'))
        return ". Write a nested field in quotes: \"user.id\"";
    if (strstr(message, "ambiguous column")) return ". Write its table before it";
    if (strstr(message, "near \"-\"")) return ". Write a name with - in quotes, or with _";
    if (is_near_keyword(message)) return ". If this word is a name, write it in double quotes";
    return strstr(message, "function: ") ? ". chronik-sql(7) lists the functions" : "";
}

static bool refuse_text(cnk_sql *s, cnk_text text) {
    const char *message = sqlite3_errmsg(s->db);
    const int at = sqlite3_error_offset(s->db);
    int line = 1, column = 1;
    if (at < 0 || (size_t)at > text.len)
        return cnk_sql_fail(&s->budget, CHRONIK_EINVAL, "%s%s", message, hint_for(message));
    for (int i = 0; i < at; i++) {
        line += text.p[i] == '\n';
        column = text.p[i] == '\n' ? 1 : column + (((uint8_t)text.p[i] & 0xc0) != 0x80);
    }
    return cnk_sql_fail(&s->budget, CHRONIK_EINVAL, "%s at line %d, column %d%s", message, line, column,
                        hint_for(message));
}

/* Each round adds a table or a column, and these have limits. */
static bool compile(cnk_sql *s, cnk_text original) {
    const char *rest;
    while (succeeds(s, cnk_sql_vtabs_declare(&s->vtabs, s->db))) {
        if (sqlite3_prepare_v2(s->db, s->catalog.text.p, -1, &s->statement, &rest) == SQLITE_OK)
            return s->off & CNK_SQL_NO_READONLY || cnk_sql_sandbox_admits(&s->budget, s->statement, rest);
        if (!cnk_sql_ok(&s->budget) || !cnk_sql_resolve_missing(&s->catalog, sqlite3_errmsg(s->db)))
            return refuse_text(s, original);
    }
    return false;
}

static bool compile_behind(cnk_sql *s, const char *prefix, sqlite3_stmt **ret) {
    char *text = sqlite3_mprintf("%s %s", prefix, s->catalog.text.p);
    const int rc = text ? sqlite3_prepare_v2(s->db, text, -1, ret, NULL) : SQLITE_NOMEM;
    sqlite3_free(text);
    return succeeds(s, rc);
}

static bool weigh(cnk_sql *s) {
    sqlite3_stmt *program = NULL;
    const bool ok = compile_behind(s, "EXPLAIN", &program) &&
                    succeeds(s, cnk_sql_sandbox_weigh(&s->budget, program, s->catalog.text.len));
    sqlite3_finalize(program);
    return ok;
}

static int bind_value(sqlite3_stmt *to, int place, const cnk_sql_value *v) {
    if (v->type == CNK_SQL_NULL) return SQLITE_OK;
    if (v->type == CNK_SQL_INTEGER) return sqlite3_bind_int64(to, place, v->integer);
    if (v->type == CNK_SQL_REAL) return sqlite3_bind_double(to, place, v->real);
    const char *p = v->text.p ? v->text.p : "";
    if (v->type == CNK_SQL_BLOB) return sqlite3_bind_blob64(to, place, p, v->text.len, SQLITE_TRANSIENT);
    return sqlite3_bind_text64(to, place, p, v->text.len, SQLITE_TRANSIENT, SQLITE_UTF8);
}

/* To SQLite $2 is a name. Here it is the second parameter, as in PostgreSQL. */
static const cnk_sql_param *param_for(const cnk_sql_request *r, const char *name, int64_t place) {
    for (size_t i = 0; name && i < r->param_count; i++)
        if (r->params[i].name && strcmp(r->params[i].name, name + 1) == 0) return &r->params[i];
    if (name) (void)cnk_sql_integer_read(cnk_text_of(name + 1), &place);
    return place > 0 && (size_t)place <= r->param_count && !r->params[place - 1].name ? &r->params[place - 1] : NULL;
}

static bool bind_params(cnk_sql *s, const cnk_sql_request *r) {
    for (int i = 1; i <= sqlite3_bind_parameter_count(s->statement); i++) {
        const char *name = sqlite3_bind_parameter_name(s->statement, i);
        const cnk_sql_param *param = param_for(r, name, i);
        if (!param)
            return cnk_sql_fail(&s->budget, CHRONIK_EINVAL, "parameter %d (%s) has no value", i, name ? name : "?");
        if (!succeeds(s, bind_value(s->statement, i, &param->value))) return false;
    }
    return true;
}

static bool is_taken(const cnk_sql *s, const char *name) {
    for (size_t i = 0; i < s->column_count; i++)
        if (strcmp(s->headings[i].name, name) == 0) return true;
    return false;
}

static bool name_columns(cnk_sql *s) {
    sql_budget *b = &s->budget;
    const int count = sqlite3_column_count(s->statement);
    s->headings = cnk_sql_pool_take(b, &s->catalog.pool, (size_t)count * sizeof *s->headings);
    s->row = cnk_sql_pool_take(b, &s->catalog.pool, (size_t)count * sizeof *s->row);
    for (int i = 0; i < count && cnk_sql_ok(b); i++) {
        const cnk_text given = cnk_text_of(sqlite3_column_name(s->statement, i));
        char *name = given.p ? cnk_sql_pool_take(b, &s->catalog.pool, given.len + 16) : NULL;
        if (!name) return cnk_sql_accept(b, CHRONIK_ENOMEM, NULL);
        memcpy(name, given.p, given.len);
        for (int n = 1; is_taken(s, name) && cnk_sql_work(b, 5 * s->column_count); n++)
            snprintf(name + given.len, 16, ":%d", n);
        s->headings[s->column_count++] = (heading){name, cnk_sql_vtabs_type(sqlite3_column_decltype(s->statement, i))};
    }
    return cnk_sql_ok(b);
}

static bool prepare(cnk_sql *s, const cnk_sql_request *r) {
    sql_budget *b = &s->budget;
    if (r->text.len > CNK_SQL_TEXT_MAX)
        return cnk_sql_fail(b, CHRONIK_EINVAL,
                            "the query has %zu bytes; the limit is %d. Pass long values as parameters", r->text.len,
                            CNK_SQL_TEXT_MAX);
    char *text = cnk_sql_pool_text(b, &s->catalog.pool, r->text);
    if (!text) return false;
    s->catalog.text = cnk_text_of(text);
    if (s->catalog.text.len != r->text.len) return cnk_sql_fail(b, CHRONIK_EINVAL, "the query contains a NUL byte");
    cnk_sql_vtabs_init(&s->vtabs, &s->catalog, s->off);
    return (s->off & CNK_SQL_NO_READONLY || cnk_sql_sandbox_admits_text(b, r->text)) &&
           cnk_sql_resolve_calls(&s->catalog, text) && succeeds(s, cnk_sql_sandbox_open(&s->catalog, s->off, &s->db)) &&
           compile(s, r->text) && (sqlite3_stmt_isexplain(s->statement) || weigh(s)) && bind_params(s, r) &&
           name_columns(s);
}

/* Beyond the end of any window, yet safe to compute with. */
static int64_t clamp_end(int64_t ms) {
    return ms < -4 * SQL_TIME_MAX ? -4 * SQL_TIME_MAX : ms > 4 * SQL_TIME_MAX ? 4 * SQL_TIME_MAX : ms;
}

int cnk_sql_prepare(const cnk_sql_request *r, chronik_error *err, cnk_sql **ret_sql) {
    cnk_sql *s = cnk_sql_system_start() == 0 ? cnk_calloc(1, sizeof *s) : NULL;
    if (!s) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    s->budget = (sql_budget){.host = r->host,
                             .arg = r->arg,
                             .now_ms = r->now_ms,
                             .bytes_max = r->memory_bytes ? (int64_t)r->memory_bytes : MEMORY_BYTES_DEFAULT};
    s->catalog.budget = &s->budget;
    s->catalog.window_end_min = clamp_end(r->cut ? r->window_end_min : INT64_MIN);
    s->catalog.window_end_max = clamp_end(r->cut ? r->window_end_max : INT64_MAX);
    s->off = r->off & (CNK_SQL_NO_PUSHDOWN | CNK_SQL_NO_GROUPING);
#ifdef CNK_TEST_HOOKS
    s->off = r->off;
    if (s->off & CNK_SQL_NO_VFS) cnk_sql_system_allow_files(true);
#endif
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    const int rc = prepare(s, r) ? 0 : outcome(s, err);
    cnk_sql_system_leave(outer);
    if (rc < 0)
        cnk_sql_free(s);
    else
        *ret_sql = s;
    return rc;
}

int cnk_sql_step(cnk_sql *s, chronik_error *err) {
    if (s->has_ended || !cnk_sql_ok(&s->budget)) return outcome(s, err);
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    const int rc = sqlite3_step(s->statement);
    s->has_ended = !succeeds(s, rc) || rc != SQLITE_ROW;
    for (size_t i = 0; !s->has_ended && i < s->column_count; i++)
        s->row[i] = cnk_sql_value_from(sqlite3_column_value(s->statement, (int)i));
    cnk_sql_system_leave(outer);
    return cnk_sql_ok(&s->budget) ? !s->has_ended : outcome(s, err);
}

void cnk_sql_free(cnk_sql *s) {
    if (!s) return;
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    sqlite3_finalize(s->statement);
    sqlite3_close(s->db);
    cnk_sql_system_leave(outer);
#ifdef CNK_TEST_HOOKS
    if (s->off & CNK_SQL_NO_VFS) cnk_sql_system_allow_files(false);
#endif
    cnk_sql_vtabs_free(&s->vtabs);
    cnk_sql_catalog_free(&s->catalog);
    cnk_sql_budget_end(&s->budget);
    cnk_free(s);
}

/* A row of the plan has its id, its parent's id, and its text in the fourth column. */
static int put_plan(cnk_sql *s, sqlite3_stmt *plan, cnk_writer *to) {
    int parents[PLAN_DEPTH_MAX], depth = 0, rc;
    while ((rc = sqlite3_step(plan)) == SQLITE_ROW) {
        while (depth > 0 && parents[depth - 1] != sqlite3_column_int(plan, 1)) depth--;
        cnk_putf(to, "%*s", 2 * depth, "");
        cnk_sql_vtabs_explain(&s->vtabs, cnk_sql_bytes_from(sqlite3_column_value(plan, 3)).p, to);
        cnk_put(to, "\n");
        if (depth < PLAN_DEPTH_MAX) parents[depth++] = sqlite3_column_int(plan, 0);
    }
    return rc;
}

int cnk_sql_explain(cnk_sql *s, cnk_writer *to, chronik_error *err) {
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    sqlite3_stmt *plan = NULL;
    if (compile_behind(s, "EXPLAIN QUERY PLAN", &plan) && succeeds(s, put_plan(s, plan, to)))
        cnk_sql_accept(&s->budget, to->error, NULL);
    sqlite3_finalize(plan);
    cnk_sql_system_leave(outer);
    return outcome(s, err);
}

size_t cnk_sql_column_count(const cnk_sql *s) { return s->column_count; }
const char *cnk_sql_column_name(const cnk_sql *s, size_t column) { return s->headings[column].name; }
const char *cnk_sql_column_type(const cnk_sql *s, size_t column) { return s->headings[column].type; }
const cnk_sql_value *cnk_sql_row(const cnk_sql *s) { return s->row; }
const char *cnk_sql_warning(cnk_sql *s, size_t n) {
    return cnk_sql_warning_at(&s->catalog, n, s->warning) ? s->warning : NULL;
}
const cnk_sql_table *cnk_sql_table_at(const cnk_sql *s, size_t n) {
    return n < s->catalog.count ? &s->catalog.tables[n]->about : NULL;
}
const char *cnk_sql_spans_rows(const cnk_sql *s) { return cnk_sql_part_spanning_rows(s->catalog.text); }
