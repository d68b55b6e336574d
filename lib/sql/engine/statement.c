/* A statement from its request to its last row. It makes a new program whenever records refute a guess of the last one. */
#include <sqlite3.h>

#include "platform/base/error.h"
#include "sql/engine/flaws.h"
#include "sql/engine/guess.h"
#include "sql/engine/hashed.h"
#include "sql/engine/program.h"
#include "sql/engine/sample.h"
#include "sql/engine/system.h"
#include "sql/engine/warnings.h"

enum { MEMORY_BYTES_DEFAULT = 128 << 20 };

struct cnk_sql {
    sql_budget budget;
    sql_catalog catalog;
    cnk_sql_request request;
    sql_program program;
    bool has_begun, has_rows, has_ended;
    uint64_t checked_rows; /* of those that were read */
    sql_liberty liberty;   /* it shrinks when our plan has failed */
    char warning[SQL_WARNING_BYTES];
};

bool cnk_sql_is_built(void) { return true; }

static int outcome(const cnk_sql *s, chronik_error *err) {
    if (s->budget.error.code == CHRONIK_ETIMEDOUT && cnk_sql_has_poor_join_order(&s->budget))
        return cnk_error(err, CHRONIK_ETIMEDOUT, 0, "%s. " SQL_JOIN_ORDER_WARNING, s->budget.error.text);
    return cnk_sql_ok(&s->budget) ? 0 : cnk_error_because(err, s->budget.error.code, &s->budget.error);
}

static bool copy_parameters(cnk_sql *s) {
    sql_budget *b = &s->budget;
    cnk_sql_request *r = &s->request;
    cnk_sql_param *params = cnk_sql_pool_take(b, &s->catalog.pool, r->param_count * sizeof *params);
    for (size_t i = 0; params && i < r->param_count; i++) {
        cnk_sql_param *it = &params[i];
        *it = r->params[i];
        if (it->name) it->name = cnk_sql_pool_text(b, &s->catalog.pool, cnk_text_of(it->name));
        if (it->value.type >= CNK_SQL_TEXT) it->value.text.p = cnk_sql_pool_text(b, &s->catalog.pool, it->value.text);
    }
    r->params = params;
    return cnk_sql_ok(b);
}

/* Our plan nests deeper than SQLite's, takes more memory, and may read values that a condition would have spared.
 * Returns whether that may have caused the error. The next run then has no shortcuts, or else SQLite's plan. */
static bool blames_plan(cnk_sql *s) {
    const int code = s->budget.error.code;
    const bool has_shortcuts = s->program.written.memo_count || s->program.written.has_hints;
    if ((!has_shortcuts && !s->program.is_replanned) || (code != CHRONIK_EINVAL && code != CHRONIK_ETOOLARGE))
        return false;

    s->liberty = has_shortcuts ? SQL_REPLANS : SQL_KEEPS_PLAN;
    return true;
}

static bool restart(cnk_sql *s);

static bool make_program(cnk_sql *s) {
    return cnk_sql_program_make(&s->program, &s->catalog, &s->request, s->liberty) || (blames_plan(s) && restart(s));
}

static bool prepare(cnk_sql *s) {
    sql_budget *b = &s->budget;
    cnk_text *text = &s->request.text;
    if (text->len > CNK_SQL_TEXT_MAX)
        return cnk_sql_fail(b, CHRONIK_EINVAL,
                            "the query has %zu bytes; the limit is %d. Pass long values as parameters", text->len,
                            CNK_SQL_TEXT_MAX);
    text->p = cnk_sql_pool_text(b, &s->catalog.pool, *text);
    if (!text->p) return false;
    if (strlen(text->p) != text->len) return cnk_sql_fail(b, CHRONIK_EINVAL, "the query contains a NUL byte");
    return copy_parameters(s) && make_program(s);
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
                             .is_checked = r->dialect == CNK_SQL_POSTGRES && !r->is_pinned,
                             .nulls_unreadable = r->nulls_unreadable,
                             .bytes_max = r->memory_bytes ? (int64_t)r->memory_bytes : MEMORY_BYTES_DEFAULT};
    s->budget.spill_bytes = r->spill_bytes ? (int64_t)r->spill_bytes : s->budget.bytes_max;
    s->catalog.budget = &s->budget;
    s->catalog.request = &s->request;
    s->catalog.is_typed = r->dialect != CNK_SQL_UNTYPED;
    s->catalog.has_session = r->session != NULL;
    s->catalog.window_end_min = clamp_end(r->cut ? r->window_end_min : INT64_MIN);
    s->catalog.window_end_max = clamp_end(r->cut ? r->window_end_max : INT64_MAX);
    s->catalog.is_per_partition = (r->for_view && !r->merges_partitions) || r->dialect == CNK_SQL_UNTYPED;
    s->request = *r;
    s->request.is_strict |= s->budget.is_checked;
    s->request.off &= CNK_SQL_NO_PUSHDOWN | CNK_SQL_NO_GROUPING;
#ifdef CNK_TEST_HOOKS
    s->request.off = r->off;
    if (s->request.off & CNK_SQL_NO_VFS) cnk_sql_system_allow_files(true);
#endif
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    const int rc = prepare(s) ? 0 : outcome(s, err);
    cnk_sql_system_leave(outer);
    if (rc < 0)
        cnk_sql_free(s);
    else
        *ret_sql = s;
    return rc;
}

/* ---- guesses -------------------------------------------------------------------------------------------------------- */

static bool is_refuted(const sql_table *t) { return t->is_refuted; }
static bool has_guesses(const sql_table *t) {
    return t->watch_count || (t->watches_star && !t->fixes_star) || t->watches_traits;
}

static sql_table *table_that(const cnk_sql *s, bool (*is_wanted)(const sql_table *t)) {
    for (size_t i = 0; i < s->catalog.count; i++)
        if (is_wanted(s->catalog.tables[i])) return s->catalog.tables[i];
    return NULL;
}

static bool restart(cnk_sql *s) {
    cnk_sql_program_free(&s->program);
    cnk_sql_catalog_restart(&s->catalog);
    s->budget.error = (chronik_error)CHRONIK_ERROR_INIT;
    s->budget.row_ns_per_kib = s->budget.unreadable = 0;
    memset(&s->budget.rows, 0, sizeof s->budget.rows);
    s->has_begun = s->has_rows = false;
    return make_program(s);
}

static bool may_fail_late(const cnk_sql *s) {
    const sql_hashed *h = s->program.tree.hashed;
    while (h && !h->may_fail_late) h = h->next;
    return h != NULL || s->program.written.may_fail_late;
}

/* Makes the passes that come before the first row. */
static bool begin(cnk_sql *s) {
    for (sql_table *t; (t = table_that(s, cnk_sql_needs_survey)) != NULL;)
        if (!cnk_sql_survey(&s->budget, t) || !restart(s)) return false;
    if (s->request.rehearses && (table_that(s, has_guesses) || may_fail_late(s))) {
        for (uint64_t rows = 1; cnk_sql_program_step(&s->program) && rows != s->request.rows_wanted;) rows++;
        s->request.rehearses = !cnk_sql_ok(&s->budget);
        if (s->request.rehearses || !restart(s)) return false;
    }
    return s->has_begun = true;
}

/* Fields are checked after the first step, which has usually met each of them already. A view's run may lack any field.
 * The caller may stop at any row, so the values are checked whenever more records have been read. */
static bool step_program(cnk_sql *s) {
    const bool has_row = cnk_sql_program_step(&s->program);
    if (!s->budget.is_checked || !cnk_sql_ok(&s->budget)) return has_row;
    if (has_row && s->has_rows && s->checked_rows == s->budget.rows.read) return true;

    s->checked_rows = s->budget.rows.read;
    return (s->has_rows || s->request.for_view || cnk_sql_fields_check(&s->catalog)) &&
           cnk_sql_values_check(&s->catalog) && has_row;
}

static int step(cnk_sql *s) {
    for (;;) {
        if ((s->has_begun || begin(s)) && step_program(s)) return s->has_rows = true;
        const bool had_rows = s->has_rows;
        if (!table_that(s, is_refuted) && !blames_plan(s)) return 0;
        if ((had_rows && !s->request.may_restart) || !restart(s)) return 0;
        if (had_rows) return CNK_SQL_AGAIN;
    }
}

/* A reader and an expression often meet the same value. */
static uint64_t count_unreadable(const cnk_sql *s) {
    uint64_t by_readers = 0;
    for (size_t i = 0; i < s->catalog.count; i++) by_readers += s->catalog.tables[i]->unreadable;
    return by_readers > s->budget.unreadable ? by_readers : s->budget.unreadable;
}

int cnk_sql_step(cnk_sql *s, chronik_error *err) {
    if (s->has_ended || !cnk_sql_ok(&s->budget)) return outcome(s, err);
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    const int rc = step(s);
    cnk_sql_system_leave(outer);
    s->has_ended = rc == 0;
    if (s->has_ended) s->program.tree.view.unreadable = count_unreadable(s);
    return rc ? rc : outcome(s, err);
}

int cnk_sql_check_fields(cnk_sql *s, chronik_error *err) {
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    while (!cnk_sql_fields_check(&s->catalog) && table_that(s, is_refuted) && restart(s)) continue;
    cnk_sql_system_leave(outer);
    return outcome(s, err);
}

void cnk_sql_free(cnk_sql *s) {
    if (!s) return;
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    cnk_sql_program_free(&s->program);
    cnk_sql_system_leave(outer);
#ifdef CNK_TEST_HOOKS
    if (s->request.off & CNK_SQL_NO_VFS) cnk_sql_system_allow_files(false);
#endif
    cnk_sql_catalog_free(&s->catalog);
    cnk_sql_budget_end(&s->budget);
    cnk_free(s);
}

int cnk_sql_explain(cnk_sql *s, cnk_writer *to, chronik_error *err) {
    sql_budget *outer = cnk_sql_system_enter(&s->budget);
    if (cnk_sql_ok(&s->budget)) cnk_sql_program_explain(&s->program, to);
    cnk_sql_system_leave(outer);
    return outcome(s, err);
}

size_t cnk_sql_column_count(const cnk_sql *s) {
    return s->program.tree.own_fields ? s->program.tree.view.shown_count : s->program.column_count;
}
const char *cnk_sql_column_name(const cnk_sql *s, size_t column) { return s->program.headings[column].name; }
const char *cnk_sql_column_type(const cnk_sql *s, size_t column) { return s->program.headings[column].sampled_type; }
sql_type cnk_sql_result_type(const cnk_sql *s, size_t column) { return s->program.headings[column].type; }
const char *cnk_sql_result_exact_type(const cnk_sql *s, size_t column) {
    return s->program.headings[column].exact_type;
}
sql_result cnk_sql_result_at(const cnk_sql *s, size_t column) { return s->program.results[column]; }
bool cnk_sql_has_limit(const cnk_sql *s) { return s->program.tree.says_limit; }
const cnk_sql_value *cnk_sql_row(const cnk_sql *s) { return s->program.row; }
const char *cnk_sql_warning(cnk_sql *s, size_t n) {
    const size_t count =
        cnk_sql_warning_at(&s->catalog, s->request.for_view && !s->request.defines_view, n, s->warning);
    return n < count ? s->warning : cnk_sql_runtime_warning(s->program.runtime, n - count);
}
const cnk_sql_table *cnk_sql_table_at(const cnk_sql *s, size_t n) {
    return n < s->catalog.count ? &s->catalog.tables[n]->about : NULL;
}
const cnk_sql_view *cnk_sql_view_of(const cnk_sql *s) { return &s->program.tree.view; }
const char *cnk_sql_spans_rows(const cnk_sql *s) { return s->program.tree.spanning; }
