/* See doubts.h. */
#include "sql/engine/doubts.h"

#include <stdio.h>

#include "sql/engine/calls.h"
#include "sql/engine/datum.h"
#include "sql/engine/declared.h"
#include "sql/engine/guess.h"
#include "sql/engine/origins.h"
#include "sql/engine/reading.h"
#include "sql/engine/runtime.h"

enum { STEPS_MAX = 2000 }; /* as in origins.c */
enum { DATE_BYTES = 10, OFFSET_BYTES = 6 };

/* The values that would confirm a doubt. */
enum {
    IF_LOCAL = 1,
    IF_DATES = 2,
    IF_ISO = 4,
    IF_FRACTIONS = 8,
    IF_OLD_FRACTIONS = 16,
};

/* Only a way has these outcomes, so their bits are free in a field. */
enum {
    MET_LOCAL = 1 << SQL_UNREADABLE,
    MET_ISO = 1 << SQL_NO_MEMORY,
};

typedef struct sql_doubt {
    const char *path;
    unsigned conditions;
    struct sql_doubt *next;
} sql_doubt;

typedef struct walk {
    sql_tree *tree;
    void (*visit)(struct walk *w, const sql_expr *e, unsigned conditions);
    size_t steps;
} walk;

static sql_doubt *doubt_of(const sql_table *t, const char *path) {
    sql_doubt *it = t->declared->doubts;
    while (it && strcmp(it->path, path) != 0) it = it->next;
    return it;
}

static void doubt_field(sql_tree *t, const sql_expr *origin, unsigned conditions) {
    sql_column *field = cnk_sql_ok(t->budget) ? cnk_sql_origin_field(origin) : NULL;
    if (!field || !field->path || !conditions || !origin->from->table->declared) return;

    sql_table *table = origin->from->table;
    sql_doubt *it = doubt_of(table, field->path);
    if (!it) {
        const char *path = cnk_sql_pool_text(t->budget, &table->pool, cnk_text_of(field->path));
        it = path ? cnk_sql_pool_take(t->budget, &table->pool, sizeof *it) : NULL;
        if (!it) return;

        *it = (sql_doubt){.path = path, .next = table->declared->doubts};
        table->declared->doubts = it;
    }
    it->conditions |= conditions;
    field->uses |= SQL_USED_IN_DOUBT;
}

static void doubt_origins(sql_tree *t, const sql_expr *e, unsigned conditions) {
    sql_exprs origins = {0};
    cnk_sql_origins_add(t, e, &origins);
    for (size_t i = 0; i < origins.count; i++) doubt_field(t, origins.at[i], conditions);
}

static void walk_expr(walk *w, const sql_expr *e, unsigned conditions) {
    if (++w->steps <= STEPS_MAX && cnk_sql_tree_goes_on(w->tree))
        w->visit(w, cnk_sql_expr_value((sql_expr *)e), conditions);
}

static void walk_query(walk *w, sql_query *q, size_t column, unsigned conditions) {
    if (q->is_traced) return;

    q->is_traced = true;
    for (const sql_select *s = q->first; s && column < s->results.count; s = s->next)
        walk_expr(w, s->results.at[column], conditions);
    q->is_traced = false;
}

static void walk_sources(walk *w, const sql_expr *e, unsigned conditions) {
    if (e->kind == EXPR_COLUMN && e->from->table) doubt_field(w->tree, e, conditions);
    if (e->kind == EXPR_COLUMN && e->from->query) walk_query(w, e->from->query, e->number, conditions);
    if (e->kind == EXPR_SUBQUERY) walk_query(w, e->query, 0, conditions);

    for (size_t i = 0; i < e->args.count; i++)
        if (e->kind != EXPR_CASE || cnk_sql_is_branch(e, i)) walk_expr(w, e->args.at[i], conditions);
}

static bool calls(const sql_expr *e, const char *names) {
    const char *name = e->function ? e->function->name : " ";
    return name[0] != ' ' && cnk_sql_is_among((cnk_text){name, strcspn(name, " ")}, names);
}

/* ---- times ---------------------------------------------------------------------------------------------------------- */

/* Finds the fields that became a timestamptz without a cast. PostgreSQL's date_trunc() gives one too, of a date or in a zone. */
static void visit_instant(walk *w, const sql_expr *e, unsigned conditions) {
    const sql_reading implied = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TIMESTAMPTZ};
    if (e->type != SQL_TYPE_TIMESTAMPTZ) return;
    if (e->kind == EXPR_COLUMN && e->from->table && e->from->table->columns[e->number].how.use != SQL_USE_VALUE) return;
    if (calls(e, "date_trunc")) conditions &= e->args.count == 2 ? IF_LOCAL : 0;

    if (!cnk_sql_expr_is(e, EXPR_CALL, SQL_READ_FUNCTION))
        walk_sources(w, e, conditions);
    else if (e->args.at[1]->value.integer == cnk_sql_reading_code(implied))
        doubt_origins(w->tree, e->args.at[0], conditions);
}

void cnk_sql_doubt_zone(sql_tree *t, const sql_expr *e) {
    if (e->type == SQL_TYPE_TIMESTAMPTZ && !cnk_sql_has_column_types(t))
        walk_expr(&(walk){.tree = t, .visit = visit_instant}, e, IF_LOCAL | IF_DATES);
}

/* A view stores its _timestamp as an instant in any case. */
void cnk_sql_doubt_results(sql_tree *t) {
    if (!cnk_sql_ok(t->budget)) return;

    for (const sql_select *s = t->query->first; s; s = s->next)
        for (size_t i = 0; i < t->view.shown_count && cnk_sql_ok(t->budget); i++)
            if (!t->request->for_view || strcmp(cnk_sql_query_label(t->query, i), "_timestamp") != 0)
                cnk_sql_doubt_zone(t, cnk_sql_expr_value(s->results.at[i]));
}

/* PostgreSQL drops a literal's offset beside a timestamp, and its clock too beside a date. */
void cnk_sql_doubt_literal(sql_tree *t, const sql_expr *e, cnk_text literal) {
    sql_spelled_time time;
    if (cnk_sql_has_column_types(t) || !cnk_sql_time_read(literal, &time)) return;

    if (time.offset) cnk_sql_doubt_zone(t, e);
    if (e->type == SQL_TYPE_ANY && (time.offset || time.local != time.date))
        doubt_origins(t, e, time.offset ? IF_LOCAL | IF_DATES : IF_DATES);
}

void cnk_sql_doubt_spelling(sql_tree *t, const sql_expr *e) {
    if (e->type == SQL_TYPE_ANY && !cnk_sql_has_column_types(t)) doubt_origins(t, e, IF_ISO);
}

uint8_t cnk_sql_time_outcomes(cnk_text time) {
    const char last = time.p[time.len - 1];
    uint8_t met = last >= '0' && last <= '9' ? MET_LOCAL : 0;

    for (size_t i = time.len - OFFSET_BYTES; met && i < time.len; i++)
        if (i > DATE_BYTES && (time.p[i] == '+' || time.p[i] == '-')) met = 0;
    if (time.p[DATE_BYTES] == 'T' && time.len < sizeof "2026-12-24T18:30:00.123456789+01:00") met |= MET_ISO;
    return met;
}

/* ---- numbers -------------------------------------------------------------------------------------------------------- */

/* Below arithmetic, `conditions` is IF_FRACTIONS. A number that is only passed on is left to digits.c. */
static void visit_number(walk *w, const sql_expr *e, unsigned conditions) {
    const bool is_decimal = e->type == SQL_TYPE_DECIMAL;
    if (!is_decimal && e->type != SQL_TYPE_ANY && e->type != SQL_TYPE_AMOUNT && e->type != SQL_TYPE_NUMBER) return;

    const bool has_places = e->has_scale && e->scale > 0 && (conditions || e->kind != EXPR_VALUE);
    if (has_places || (is_decimal && calls(e, "/ avg stddev stddev_pop variance var_pop")))
        w->tree->catalog->differences |= 1u << SQL_DIFFERS_SCALE;
    if (e->has_scale || calls(e, "sign div extract")) return;

    if (calls(e, "+ - * / % ^ mod abs sum avg round trunc sqrt exp ln log")) conditions = IF_FRACTIONS;
    walk_sources(w, e, conditions);
}

void cnk_sql_doubt_scale(sql_tree *t, const sql_expr *e) {
    _Static_assert(SQL_DIFFERS_SCALE < 32, "the catalog has a bit for it");
    if (!e->has_scale) walk_expr(&(walk){.tree = t, .visit = visit_number}, e, 0);
}

void cnk_sql_doubt_division(sql_tree *t, const sql_exprs *operands) {
    sql_exprs origins = {0};
    if (!t->request->session) return;

    for (size_t i = 0; i < operands->count; i++) {
        if (cnk_sql_shown_type(t, operands->at[i]) != SQL_TYPE_INTEGER) return;
        cnk_sql_operands_add(t, operands->at[i], &origins);
    }
    for (size_t i = 0; i < origins.count; i++) doubt_field(t, origins.at[i], IF_OLD_FRACTIONS);
}

/* ---- warnings ------------------------------------------------------------------------------------------------------- */

static const char *confirmed(const sql_table *t, const sql_column *c, unsigned conditions) {
    const sql_type type = cnk_sql_known_type(cnk_sql_declared_field(t, c->path));
    const bool has_dates = (c->seen & (SQL_SEEN_DATE | SQL_SEEN_TIME)) == SQL_SEEN_DATE;
    const bool lacks_offset =
        (conditions & IF_LOCAL && c->outcomes & MET_LOCAL) || (conditions & IF_DATES && has_dates);
    if (lacks_offset && type != SQL_TYPE_TIMESTAMPTZ)
        return "has dates or times without an offset, but was read as timestamptz in UTC, unlike in PostgreSQL. Cast "
               "the field to date, timestamp or timestamptz, or set strict=true.";

    const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(c->path));
    if (conditions & IF_ISO && c->outcomes & MET_ISO && !type && !(fact && fact->has_no_time))
        return "has times that kept their T as text, where PostgreSQL writes a blank. Cast the field to timestamp or "
               "timestamptz first, set strict=true, or declare it as text in sql.columns.";

    if (conditions & IF_OLD_FRACTIONS && fact && fact->traits & CNK_SQL_HAS_FRACTIONS)
        return "is a bigint in the catalog, but was divided as numeric, since older records have fractions. Declare it "
               "as numeric in the topic's option sql.columns.";

    if (conditions & IF_FRACTIONS && c->seen & CNK_SQL_HAS_FRACTIONS && type != SQL_TYPE_FLOAT)
        return "has fractions. " SQL_SCALE_WARNING;

    return NULL;
}

bool cnk_sql_doubt_warning(const sql_table *t, const sql_column *c, char *ret_text, size_t size) {
    const sql_doubt *it = c->uses & SQL_USED_IN_DOUBT ? doubt_of(t, c->path) : NULL;
    const char *what = it ? confirmed(t, c, it->conditions) : NULL;

    if (what) snprintf(ret_text, size, "The field \"%.60s\" of %.60s %s", c->path, t->about.topic, what);
    return what != NULL;
}
