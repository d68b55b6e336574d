/* text ─► parser ─► binder ─► typer ─► writer ─► SQLite */
#include "sql/engine/program.h"

#include <sqlite3.h>
#include <stdlib.h>

#include "platform/base/put.h"
#include "sql/engine/binder.h"
#include "sql/engine/calls.h"
#include "sql/engine/convert.h"
#include "sql/engine/decimal.h"
#include "sql/engine/declared.h"
#include "sql/engine/encoded.h"
#include "sql/engine/for_view.h"
#include "sql/engine/hashed.h"
#include "sql/engine/memo.h"
#include "sql/engine/once.h"
#include "sql/engine/own_fields.h"
#include "sql/engine/parser.h"
#include "sql/engine/plan.h"
#include "sql/engine/reading.h"
#include "sql/engine/reruns.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/sample.h"
#include "sql/engine/sandbox.h"
#include "sql/engine/typer.h"
#include "sql/engine/system.h"

enum { PLAN_DEPTH_MAX = 32, PLAN_CHECKS_MAX = 8 };

/* Takes SQLite's code. An error that the budget already has is the cause, and stays. */
static bool succeeds(sql_program *p, int rc) {
    sql_budget *b = p->tree.budget;
    if (rc == SQLITE_OK || rc == SQLITE_ROW || rc == SQLITE_DONE || !cnk_sql_ok(b)) return cnk_sql_ok(b);
    if (rc == SQLITE_NOMEM) return cnk_sql_accept(b, CHRONIK_ENOMEM, NULL);
    if (rc == SQLITE_TOOBIG)
        return cnk_sql_fail(b, CHRONIK_EINVAL, "a value or a row is larger than %d MiB", CNK_SQL_VALUE_MAX >> 20);
    const char *message = sqlite3_errmsg(p->db), *quote = strchr(message, '\'');
    if (p->statement && quote && cnk_sql_system_hides_values())
        return cnk_sql_fail(b, CHRONIK_EINVAL, "%.*s<text>", (int)(quote - message), message);
    const char *at = p->statement ? NULL : cnk_sql_written_place(&p->written, sqlite3_error_offset(p->db));
    return cnk_sql_refuse(&p->tree, at, "%s%s", message, at ? SQL_PLACE : "");
}

static bool translate(sql_program *p, const cnk_sql_request *r) {
    sql_tree *t = &p->tree;
    if (r->off & CNK_SQL_NO_PARSER) return cnk_sql_buffer_add(t->budget, &p->written.text, r->text.p, r->text.len + 1);
    if (!cnk_sql_parse(t)) return false;

    t->catalog->skips_samples = cnk_sql_sample_is_needless(t);
    return cnk_sql_view_begin(t) && cnk_sql_bind(t) && cnk_sql_encoded_rewrite(t) && cnk_sql_view_end(t) &&
           cnk_sql_own_fields_add(t) && cnk_sql_volatile_share(t) && cnk_sql_rewrite_rollups(t) &&
           cnk_sql_rewrite_qualify(t) &&
           (t->dialect == CNK_SQL_UNTYPED || (cnk_sql_type_tree(t) && cnk_sql_rewrite_joins(t)));
}

static bool add_runtime(sql_program *p, const char *text) {
    const size_t memos = p->written.memo_count;
    if (p->tree.dialect == CNK_SQL_UNTYPED) return true;
    p->runtime = cnk_sql_runtime_new(p->tree.budget, p->tree.dialect == CNK_SQL_RELEASED);
    if (p->runtime) cnk_sql_runtime_watch(p->runtime, p->tree.catalog);
    return succeeds(p, p->runtime ? cnk_sql_runtime_attach(p->runtime, p->db, text) : SQLITE_NOMEM) &&
           succeeds(p, cnk_sql_hashed_declare(&p->tree, p->db)) &&
           (!memos || succeeds(p, cnk_sql_memo_declare(p->tree.budget, memos, p->db))) &&
           (!p->tree.has_volatile || succeeds(p, cnk_sql_once_declare(p->tree.catalog, p->db)));
}

static void close_database(sql_program *p) {
    const bool may_keep = !p->tree.hashed && !p->written.memo_count;
    sqlite3_finalize(p->statement);
    if (p->db) cnk_sql_sandbox_close(p->tree.catalog, p->tree.request->off, may_keep, p->db);
    cnk_sql_runtime_free(p->runtime);
    cnk_sql_vtabs_free(&p->vtabs);
    p->statement = NULL;
    p->db = NULL;
    p->runtime = NULL;
    p->vtabs = (sql_vtabs){0};
}

static bool compile(sql_program *p, sql_catalog *c, unsigned off) {
    close_database(p);
    if (p->tree.query && !cnk_sql_write(&p->tree, &p->written)) return false;

    const char *text = (const char *)p->written.text.p, *rest;
    const bool is_guarded = !(off & CNK_SQL_NO_READONLY);
    cnk_sql_vtabs_init(&p->vtabs, c, &p->written, off);
    return (!is_guarded || cnk_sql_sandbox_admits_text(c->budget, cnk_text_of(text))) &&
           succeeds(p, cnk_sql_sandbox_open(c, text, off, &p->db)) &&
           succeeds(p, cnk_sql_vtabs_declare(&p->vtabs, p->db)) && add_runtime(p, text) &&
           succeeds(p, sqlite3_prepare_v2(p->db, text, -1, &p->statement, &rest)) &&
           (!is_guarded || cnk_sql_sandbox_admits(c->budget, p->statement, rest));
}

static bool compile_behind(sql_program *p, const char *prefix, sqlite3_stmt **ret) {
    char *text = sqlite3_mprintf("%s %s", prefix, (const char *)p->written.text.p);
    const int rc = text ? sqlite3_prepare_v2(p->db, text, -1, ret, NULL) : SQLITE_NOMEM;
    sqlite3_free(text);
    return succeeds(p, rc);
}

static bool weigh(sql_program *p) {
    sqlite3_stmt *steps = NULL;
    const bool ok = compile_behind(p, "EXPLAIN", &steps) &&
                    succeeds(p, cnk_sql_sandbox_weigh(p->tree.budget, steps, p->tree.text.len));
    sqlite3_finalize(steps);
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

static bool bind_parameters(sql_program *p) {
    const cnk_sql_value *values = (const cnk_sql_value *)p->written.values.p;
    for (size_t i = 0; i < p->written.values.len / sizeof *values; i++)
        if (!succeeds(p, bind_value(p->statement, (int)i + 1, &values[i]))) return false;
    return true;
}

/* ---- the plan ------------------------------------------------------------------------------------------------------- */

/* A row of the plan has its id, its parent's id, and its text in the fourth column. A loop is "SCAN t3 …" or "SEARCH t3 …". */
static void read_line(sql_tree *t, sqlite3_stmt *plan, sql_plan_line *last, sql_plan_line *line) {
    const char *text = cnk_sql_tree_text(t, cnk_sql_bytes_from(sqlite3_column_value(plan, 3)));
    *line = (sql_plan_line){.text = text, .id = sqlite3_column_int(plan, 0), .parent = last};
    while (line->parent && line->parent->id != sqlite3_column_int(plan, 1)) {
        line->before = line->parent;
        line->parent = line->parent->parent;
    }
    line->depth = line->parent ? line->parent->depth + 1 : 0;

    const bool is_loop = strstr(text, "SCAN t") == text || strstr(text, "SEARCH t") == text;
    const size_t number = is_loop ? strtoul(strchr(text, 't') + 1, NULL, 10) : 0;
    if (number <= t->numbered) line->item = (unsigned)number;
}

static bool read_plan(sql_program *p, sql_plan_line **ret_first) {
    sql_tree *t = &p->tree;
    sqlite3_stmt *plan = NULL;
    sql_plan_line *first = NULL, *last = NULL;
    if (!compile_behind(p, "EXPLAIN QUERY PLAN", &plan)) goto out;

    for (int rc; succeeds(p, rc = sqlite3_step(plan)) && rc == SQLITE_ROW;) {
        sql_plan_line *line = cnk_sql_pool_take(t->budget, &t->pool, sizeof *line);
        if (!line) break;

        read_line(t, plan, last, line);
        *(last ? &last->next : &first) = line;
        last = line;
    }
    *ret_first = first;
out:
    sqlite3_finalize(plan);
    return cnk_sql_ok(t->budget);
}

/* The pass for the unmatched rows of a RIGHT JOIN is no loop. */
static bool change_loops(sql_program *p, const sql_plan_line *plan,
                         bool (*change)(sql_tree *t, const sql_planned *loops)) {
    sql_tree *t = &p->tree;
    sql_planned *loops = cnk_sql_pool_take(t->budget, &t->pool, (t->numbered + 1) * sizeof *loops);
    const sql_plan_line *unmatched = NULL;
    unsigned position = 1;
    for (const sql_plan_line *line = plan; line && loops; line = line->next, position++) {
        if (unmatched && line->depth > unmatched->depth) continue;

        unmatched = strstr(line->text, "RIGHT-JOIN") == line->text ? line : NULL;
        if (line->item) loops[line->item] = (sql_planned){position, cnk_sql_vtabs_lookup(&p->vtabs, t, line->text)};
    }
    return cnk_sql_ok(t->budget) && change(t, loops);
}

/* A change may alter the plan of other items, so each new plan is checked too. Only the changes for speed are optional. */
static bool replan(sql_program *p, sql_catalog *c, unsigned off, bool may_improve) {
    sql_tree *t = &p->tree;
    if (t->dialect == CNK_SQL_UNTYPED) return true;

    p->is_replanned = may_improve && p->written.has_row_in && cnk_sql_rewrite_row_in(t);
    if (p->is_replanned && !compile(p, c, off)) return false;

    const bool doubts_joins = may_improve && cnk_sql_plan_is_in_doubt(t, p->vtabs.joins);
    const bool may_hint = p->written.may_shortcut && cnk_sql_plan_may_take_hints(t);
    if (!doubts_joins && !may_hint && !cnk_sql_reruns_are_possible(t)) return cnk_sql_ok(t->budget);

    sql_plan_line *plan = NULL;
    for (int checks = 0; read_plan(p, &plan); checks++) {
        const bool is_improved =
            may_improve && checks < PLAN_CHECKS_MAX &&
            ((doubts_joins && change_loops(p, plan, cnk_sql_plan_improve)) || cnk_sql_reruns_avoid(t, plan));
        p->is_replanned |= is_improved;
        if ((!is_improved && !cnk_sql_reruns_forbid(t, plan)) || !compile(p, c, off)) break;
    }
    if (!may_hint || !cnk_sql_ok(t->budget) || !change_loops(p, plan, cnk_sql_plan_add_hints))
        return cnk_sql_ok(t->budget);

    /* A loop computes a hint's value even if another condition would have spared it. */
    p->written.has_hints = p->written.may_fail_late = true;
    return compile(p, c, off);
}

/* ---- columns -------------------------------------------------------------------------------------------------------- */

static bool is_taken(const sql_program *p, const char *name) {
    for (size_t i = 0; i < p->column_count; i++)
        if (strcmp(p->headings[i].name, name) == 0) return true;
    return false;
}

static const char *sampled_type(const sql_expr *e) {
    while (e->kind == EXPR_RESULT || e->kind == EXPR_ALIAS || cnk_sql_is_only(e) ||
           (e->kind == EXPR_COLUMN && e->from->query))
        e = e->kind == EXPR_COLUMN ? e->from->query->first->results.at[e->number] : e->args.at[0];
    const sql_table *table = e->kind == EXPR_COLUMN ? e->from->table : NULL;
    const sql_column *column = table ? &table->columns[e->number] : NULL;
    if (!column || (column->source && (!column->path || column->how.use != SQL_USE_VALUE))) return "any";
    return cnk_sql_table_type(table, e->number);
}

static const char *exact_type(sql_tree *t, const sql_expr *result) {
    if (!t->budget->is_checked) return NULL;
    if (cnk_sql_is_document(result)) return cnk_sql_type_name(SQL_TYPE_JSON);

    if (!t->request->defines_view || t->query->first->next) return NULL;
    if (result->sense == SQL_SENSE_UUID) return "uuid";
    if (result->type == SQL_TYPE_INTEGER && !result->is_bigint) return "int4";

    const bool is_open = result->type == SQL_TYPE_ANY || result->type == SQL_TYPE_NUMBER;
    return is_open && cnk_sql_is_surely_whole(t, result) ? cnk_sql_type_name(SQL_TYPE_INTEGER) : NULL;
}

static bool name_columns(sql_program *p) {
    sql_tree *t = &p->tree;
    const size_t count = t->query ? t->query->first->results.count : 0;
    p->headings = cnk_sql_pool_take(t->budget, &t->pool, count * sizeof *p->headings);
    p->row = cnk_sql_pool_take(t->budget, &t->pool, count * sizeof *p->row);
    for (size_t i = 0; i < count && cnk_sql_ok(t->budget); i++) {
        const char *label = cnk_sql_query_label(t->query, i), *name = label;
        for (int n = 1; is_taken(p, name) && cnk_sql_work(t->budget, 5 * i); n++)
            name = cnk_sql_tree_print(t, "%s:%d", label, n);
        sql_expr *result = t->query->first->results.at[i];
        const sql_function *f = cnk_sql_expr_value(result)->function;
        const bool shows_real = f && f->flags & SQL_SHOWS_REAL && t->dialect != CNK_SQL_POSTGRES;
        p->headings[p->column_count++] =
            (sql_heading){name, sampled_type(result), result->type, {0}, shows_real, exact_type(t, result)};
    }
    return cnk_sql_ok(t->budget);
}

static bool describe_results(sql_program *p) {
    sql_tree *t = &p->tree;
    if (!t->request->session) return true;
    p->results = cnk_sql_pool_take(t->budget, &t->pool, p->column_count * sizeof *p->results);
    for (size_t i = 0; i < p->column_count && cnk_sql_ok(t->budget); i++) p->results[i] = cnk_sql_shown_result(t, i);
    return cnk_sql_ok(t->budget);
}

bool cnk_sql_program_make(sql_program *p, sql_catalog *c, const cnk_sql_request *r, sql_liberty liberty) {
    p->tree = (sql_tree){.budget = c->budget, .catalog = c, .text = r->text, .dialect = r->dialect, .request = r};
    /* A view counts the values that it cannot read, each time that it meets them. */
    p->written.may_shortcut = liberty == SQL_TAKES_SHORTCUTS && r->dialect != CNK_SQL_UNTYPED && !r->for_view &&
                              !(r->off & CNK_SQL_NO_GROUPING);
    return translate(p, r) && name_columns(p) && describe_results(p) && cnk_sql_volatile_draw_once(&p->tree) &&
           compile(p, c, r->off) && replan(p, c, r->off, liberty != SQL_KEEPS_PLAN) &&
           (sqlite3_stmt_isexplain(p->statement) || weigh(p)) && bind_parameters(p);
}

static void show(const sql_program *p, sql_heading *column, cnk_sql_value *v) {
    sql_shape shape = cnk_sql_show(p->tree.budget, column->type, v, &column->room);
    if (column->type == SQL_TYPE_BOOLEAN && p->tree.request->is_strict) shape = SQL_SHAPE_BOOLEAN;
    if (column->shows_real) *v = cnk_sql_prefer_real(*v);
    if (shape != SQL_SHAPE_PLAIN && (p->tree.request->for_view || p->tree.dialect == CNK_SQL_POSTGRES))
        v->form = shape == SQL_SHAPE_BOOLEAN ? CNK_SQL_AS_BOOLEAN : CNK_SQL_AS_JSON;
    if (shape == SQL_SHAPE_DIGITS && memchr(v->text.p, '.', v->text.len)) v->form = CNK_SQL_AS_DIGITS;
}

bool cnk_sql_program_step(sql_program *p) {
    const int rc = sqlite3_step(p->statement);
    if (!succeeds(p, rc) || rc != SQLITE_ROW) return false;
    for (size_t i = 0; i < p->column_count; i++) {
        p->row[i] = cnk_sql_value_from(sqlite3_column_value(p->statement, (int)i));
        if (p->runtime && !p->results) show(p, &p->headings[i], &p->row[i]);
    }
    if (p->tree.own_fields && cnk_sql_ok(p->tree.budget)) cnk_sql_own_fields_mark(&p->tree, p->row);
    return cnk_sql_ok(p->tree.budget);
}

void cnk_sql_program_explain(sql_program *p, cnk_writer *to) {
    sql_plan_line *plan = NULL;
    if (!read_plan(p, &plan)) return;

    for (const sql_plan_line *line = plan; line; line = line->next) {
        cnk_putf(to, "%*s", 2 * (int)(line->depth < PLAN_DEPTH_MAX ? line->depth : PLAN_DEPTH_MAX), "");
        cnk_sql_vtabs_explain(&p->vtabs, line->text, to);
        cnk_put(to, "\n");
    }
    cnk_sql_accept(p->tree.budget, to->error, NULL);
}

void cnk_sql_program_free(sql_program *p) {
    close_database(p);
    for (size_t i = 0; i < p->column_count; i++) cnk_sql_buffer_free(p->tree.budget, &p->headings[i].room);
    cnk_sql_written_free(p->tree.budget, &p->written);
    cnk_sql_pool_free(p->tree.budget, &p->tree.pool);
    *p = (sql_program){0};
}
