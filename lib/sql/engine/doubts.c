/* See doubts.h. */
#include "sql/engine/doubts.h"

#include <stdio.h>

#include "sql/engine/call.h"
#include "sql/engine/calls.h"
#include "sql/engine/datum.h"
#include "sql/engine/decimal.h"
#include "sql/engine/declared.h"
#include "sql/engine/guess.h"
#include "sql/engine/interval.h"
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
    IF_OFFSET = 32,
    IF_REWRITTEN = 64,
    IF_EARLY = 128,
    IF_LATE = 256,
    IF_NUMERALS = 512,
    IF_RIVALS = 1024, /* the numerals of all such fields count together */
    IF_UNSAMPLED = 2048,
};

/* The shapes of values. From MET_DIGIT on, numerals have a bit for each count of digits before the point. */
enum {
    MET_LOCAL = 1,
    MET_ISO = 2,
    MET_OFFSET = 4,
    MET_REWRITTEN = 8, /* a time that is not spelled like 2026-12-24 18:30:00 */
    MET_EARLY = 16,    /* these two are numbers, as milliseconds */
    MET_LATE = 32,
    MET_SPAN = 64,
    MET_DIGIT = 128,
    WIDTHS_MAX = 24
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

static unsigned conditions_of(const sql_table *t, const sql_column *c) {
    const sql_doubt *it = c->uses & SQL_USED_IN_DOUBT ? doubt_of(t, c->path) : NULL;
    return it ? it->conditions : 0;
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

static bool is_field(const sql_expr *e) { return e->kind == EXPR_COLUMN && e->from->table; }

static void walk_sources(walk *w, const sql_expr *e, unsigned conditions) {
    if (is_field(e)) doubt_field(w->tree, e, conditions);
    if (e->kind == EXPR_COLUMN && e->from->query) walk_query(w, e->from->query, e->number, conditions);
    if (e->kind == EXPR_SUBQUERY) walk_query(w, e->query, 0, conditions);

    for (size_t i = 0; i < e->args.count; i++)
        if (e->kind != EXPR_CASE || cnk_sql_is_branch(e, i)) walk_expr(w, e->args.at[i], conditions);
}

static bool calls(const sql_expr *e, const char *names) {
    const char *name = e->function ? e->function->name : " ";
    return name[0] != ' ' && cnk_sql_is_among((cnk_text){name, strcspn(name, " ")}, names);
}

static bool passes_on(const sql_expr *e) { return !e->function || cnk_sql_passes_values(e->function); }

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

/* Finds the fields that give a result no type, since the sample has no value of theirs. */
static void visit_unsampled(walk *w, const sql_expr *e, unsigned conditions) {
    const sql_table *t = is_field(e) ? e->from->table : NULL;
    const sql_declared_field *field = t ? cnk_sql_declared_field(t, t->columns[e->number].path) : NULL;
    if (field && cnk_sql_declared_kinds(field)) return;

    if (e->type == SQL_TYPE_AMOUNT || e->type == SQL_TYPE_NUMBER || (e->type == SQL_TYPE_ANY && passes_on(e)))
        walk_sources(w, e, conditions);
}

/* A view stores its _timestamp as an instant in any case. */
void cnk_sql_doubt_results(sql_tree *t) {
    if (!cnk_sql_ok(t->budget)) return;

    for (const sql_select *s = t->query->first; s; s = s->next)
        for (size_t i = 0; i < t->view.shown_count && cnk_sql_ok(t->budget); i++) {
            if (t->request->session && cnk_sql_shown_type(t, s->results.at[i]) == SQL_TYPE_TEXT)
                walk_expr(&(walk){.tree = t, .visit = visit_unsampled}, s->results.at[i], IF_UNSAMPLED);
            if (!t->request->for_view || strcmp(cnk_sql_query_label(t->query, i), "_timestamp") != 0)
                cnk_sql_doubt_zone(t, cnk_sql_expr_value(s->results.at[i]));
        }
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

bool cnk_sql_is_spelled(const sql_table *t, const sql_column *c) { return conditions_of(t, c) & IF_ISO; }

static void visit_rewritten(walk *w, const sql_expr *e, unsigned conditions) {
    if (cnk_sql_is_instant(e->type)) doubt_origins(w->tree, e, conditions);
    if (e->type == SQL_TYPE_ANY && passes_on(e) && !is_field(e)) walk_sources(w, e, conditions);
}

void cnk_sql_doubt_rewriting(sql_tree *t, const sql_expr *e, bool uses_only_date) {
    if (cnk_sql_has_column_types(t))
        walk_expr(&(walk){.tree = t, .visit = visit_rewritten}, e, uses_only_date ? IF_OFFSET : IF_REWRITTEN);
}

/* A small number in a sum may be a duration. */
static void visit_millis(walk *w, const sql_expr *e, unsigned conditions) {
    if (e->type == SQL_TYPE_MILLIS || cnk_sql_is_instant(e->type)) return;
    if (passes_on(e)) walk_sources(w, e, conditions);
    if (calls(e, "+ -") && e->args.count == 2) walk_sources(w, e, IF_LATE);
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

/* ---- comparisons and calls ------------------------------------------------------------------------------------------ */

/* A reading of the type any checks its values itself. */
void cnk_sql_doubt_comparison(sql_tree *t, const sql_expr *e, bool orders_texts, const sql_expr *other) {
    if (other && other->type == SQL_TYPE_MILLIS && e->type != SQL_TYPE_ANY)
        walk_expr(&(walk){.tree = t, .visit = visit_millis}, e, IF_EARLY | IF_LATE);
    if (!orders_texts || e->type != SQL_TYPE_TEXT || !cnk_sql_has_column_types(t)) return;

    const cnk_sql_value *literal = other && other->kind == EXPR_VALUE ? &other->value : NULL;
    sql_exprs origins = {0};
    cnk_sql_origins_add(t, e, &origins);
    for (size_t i = 0; i < origins.count; i++) {
        sql_column *field = cnk_sql_origin_field(origins.at[i]);
        const bool has_rivals = origins.count > 1 || (other && !literal);
        doubt_field(t, origins.at[i], has_rivals ? IF_NUMERALS | IF_RIVALS : IF_NUMERALS);
        if (field && literal)
            field->shapes |= cnk_sql_shapes_of(literal, cnk_sql_traits_of(literal) & SQL_SEEN_NUMERAL);
    }
}

/* Returns whether the call looks only at the date of a time's text, as left(x, 7) and x LIKE '2026-12%' do. */
static bool uses_only_date(cnk_text name, const sql_exprs *args) {
    if (args->count == 2 && cnk_text_is(name, " like") && args->at[1]->type == SQL_TYPE_LITERAL) {
        const cnk_text pattern = args->at[1]->value.text;
        return pattern.len > 0 && pattern.len <= DATE_BYTES + 1 &&
               memchr(pattern.p, '%', pattern.len) == pattern.p + pattern.len - 1;
    }

    int64_t sum = 0;
    for (size_t i = 1; i < args->count; i++) {
        const sql_expr *n = args->at[i];
        if (n->kind != EXPR_VALUE || n->type != SQL_TYPE_INTEGER || (uint64_t)n->value.integer > DATE_BYTES)
            return false;
        sum += n->value.integer;
    }
    return cnk_text_is(name, "left") || (strstr(name.p, "substr") && args->count == 3 && sum <= DATE_BYTES + 1);
}

void cnk_sql_doubt_call(sql_tree *t, const char *name, const sql_exprs *args, const sql_reading *readings) {
    const cnk_text word = cnk_text_of(name);
    const bool orders = cnk_sql_is_among(word, "greatest least max min percentile_disc");
    const bool chooses = orders || cnk_sql_is_among(word, "coalesce ifnull"), adds = cnk_sql_is_among(word, "+ -");
    bool has_millis = false;
    for (size_t i = 0; i < args->count; i++) has_millis |= args->at[i]->type == SQL_TYPE_MILLIS;

    for (size_t i = 0; i < args->count; i++) {
        const sql_expr *e = args->at[i];
        if (orders && args->count > 1) cnk_sql_doubt_comparison(t, e, true, args->at[!i]);
        if (has_millis && (chooses || adds))
            walk_expr(&(walk){.tree = t, .visit = visit_millis}, e, adds ? IF_LATE : IF_EARLY | IF_LATE);
        if (readings[i].to == SQL_TYPE_TEXT && !cnk_sql_is_among(word, "|| concat concat_ws format"))
            cnk_sql_doubt_rewriting(t, e, uses_only_date(word, args));
    }
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

static uint32_t shapes_of_time(cnk_text time) {
    const char last = time.p[time.len - 1];
    uint32_t met = last >= '0' && last <= '9' ? MET_LOCAL : 0;

    for (size_t i = time.len - OFFSET_BYTES; met == MET_LOCAL && i < time.len; i++)
        if (i > DATE_BYTES && (time.p[i] == '+' || time.p[i] == '-'))
            met = memcmp(time.p + i, "+00:00", time.len - i) == 0 ? 0 : MET_OFFSET;
    if (met != MET_LOCAL || time.p[DATE_BYTES] != ' ' || time.len != strlen("2026-12-24 18:30:00"))
        met |= MET_REWRITTEN;
    if (time.p[DATE_BYTES] == 'T' && time.len < sizeof "2026-12-24T18:30:00.123456789+01:00") met |= MET_ISO;
    return met;
}

static uint32_t shapes_of_number(double ms) {
    return (ms < (double)SQL_EARLY_MS ? MET_EARLY : 0) | (ms >= (double)SQL_LATE_MS ? MET_LATE : 0);
}

/* Negative numerals never sort by their bytes, so they count as two widths. */
uint32_t cnk_sql_shapes_of(const cnk_sql_value *v, unsigned traits) {
    if (traits & SQL_SEEN_TIME) return shapes_of_time(v->text);
    if (traits & CNK_SQL_HAS_NUMBERS) return shapes_of_number(v->type == CNK_SQL_REAL ? v->real : (double)v->integer);
    if (!(traits & SQL_SEEN_NUMERAL)) return 0;

    const int digits = cnk_sql_whole_digits(v->text);
    if (digits == 0) return cnk_sql_span_read(v->text, &(int64_t){0}) ? MET_SPAN : 0;
    if (digits < 0) return 3 * MET_DIGIT;
    return (uint32_t)MET_DIGIT << (digits - 1) % WIDTHS_MAX |
           shapes_of_number((double)cnk_exact_powers[digits < 16 ? digits - 1 : 15]);
}

/* ---- warnings ------------------------------------------------------------------------------------------------------- */

static const char *confirmed(const sql_table *t, const sql_column *c, unsigned conditions) {
    const sql_type type = cnk_sql_known_type(cnk_sql_declared_field(t, c->path));
    const bool has_dates = (c->seen & (SQL_SEEN_DATE | SQL_SEEN_TIME)) == SQL_SEEN_DATE;
    const bool lacks_offset = (conditions & IF_LOCAL && c->shapes & MET_LOCAL) || (conditions & IF_DATES && has_dates);
    if (lacks_offset && type != SQL_TYPE_TIMESTAMPTZ)
        return "has dates or times without an offset, but was read as timestamptz in UTC, unlike in PostgreSQL. Cast "
               "the field to date, timestamp or timestamptz, or set strict=true.";

    const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(c->path));
    if (conditions & IF_ISO && c->shapes & MET_ISO && !type && !(fact && fact->has_no_time))
        return "has times that kept their T as text, where PostgreSQL writes a blank. Cast the field to timestamp or "
               "timestamptz first, set strict=true, or declare it as text in sql.columns.";

    if (conditions & IF_OLD_FRACTIONS && fact && fact->traits & CNK_SQL_HAS_FRACTIONS)
        return "is a bigint in the catalog, but was divided as numeric, since older records have fractions. Declare it "
               "as numeric in the topic's option sql.columns.";

    if (conditions & IF_FRACTIONS && c->seen & CNK_SQL_HAS_FRACTIONS && type != SQL_TYPE_FLOAT)
        return "has fractions. " SQL_SCALE_WARNING;

    if ((conditions & IF_EARLY && c->shapes & MET_EARLY) || (conditions & IF_LATE && c->shapes & MET_LATE))
        return SQL_ODD_TIMES_WARNING;

    return NULL;
}

static bool has_unequal_widths(const sql_catalog *catalog, const sql_column *c, bool has_rivals) {
    uint32_t widths = c->shapes / MET_DIGIT;
    for (size_t i = 0; has_rivals && i < catalog->count; i++) {
        const sql_table *t = catalog->tables[i];
        for (const sql_column *it = t->columns; it < t->columns + t->column_count; it++)
            if (conditions_of(t, it) & IF_RIVALS) widths |= it->shapes / MET_DIGIT;
    }
    return c->seen & SQL_SEEN_NUMERAL && widths & (widths - 1);
}

/* These doubts concern a type that the user has not declared. */
static const char *confirmed_of_type(const sql_catalog *catalog, const sql_table *t, const sql_column *c,
                                     unsigned conditions) {
    enum { NO_TEXT = CNK_SQL_HAS_NUMBERS | 1 << CNK_SQL_BLOB };
    const sql_type type = cnk_sql_suggested_type(t, (size_t)(c - t->columns));
    const bool orders_texts = type == SQL_TYPE_TEXT && conditions & IF_NUMERALS;

    if (orders_texts && (c->seen & NO_TEXT || has_unequal_widths(catalog, c, conditions & IF_RIVALS)))
        return "has the type text, so its numbers were ordered by their bytes, where '99' is greater than '100'. Write "
               "CAST(x AS decimal), or CAST(x AS text) if that is meant.";
    if (orders_texts && c->shapes & MET_SPAN) return "has the type text. " SQL_SPAN_WARNING;

    const bool is_rewritten =
        (conditions & IF_REWRITTEN && c->shapes & MET_REWRITTEN) || (conditions & IF_OFFSET && c->shapes & MET_OFFSET);
    if (cnk_sql_is_instant(type) && is_rewritten)
        return "is a time, so a text function saw it in UTC and with a blank for its T. Write TRY_CAST(x AS text) for "
               "the record's own text, or x::text if this is meant.";

    if (conditions & IF_UNSAMPLED && c->seen & (NO_TEXT | SQL_SEEN_TIME | SQL_SEEN_DATE))
        return "was sent as text, since the newest records do not show its type. Cast it, or declare it in the topic's "
               "option sql.columns.";

    return NULL;
}

bool cnk_sql_doubt_warning(const sql_catalog *catalog, const sql_table *t, const sql_column *c, char *ret_text,
                           size_t size) {
    const unsigned conditions = conditions_of(t, c);
    if (!conditions) return false;

    const char *what = confirmed_of_type(catalog, t, c, conditions);
    if (!what) what = confirmed(t, c, conditions);

    if (what) snprintf(ret_text, size, "The field \"%.60s\" of %.60s %s", c->path, t->about.topic, what);
    return what != NULL;
}
