/* Follows a typed expression back to the fields that its values come from, and guesses by what their records have shown. */
#include "sql/engine/declared.h"
#include "sql/engine/guess.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/typer.h"

typedef struct trace {
    sql_tree *tree;
    unsigned traits;
    bool through_numbers; /* it also follows arithmetic, and ignores values that are no fields */
    bool watches;         /* it sets the guess, and does not test it */
    bool doubts;          /* it asks for the error about lists */
} trace;

static bool lacks_traits(const trace *it, const sql_expr *e);

static bool query_lacks_traits(const trace *it, sql_query *q, size_t column) {
    bool lacks = true;
    if (q->is_traced || !q->is_typed) return it->through_numbers;
    q->is_traced = true;
    for (const sql_select *s = q->first; s && lacks; s = s->next)
        lacks = lacks_traits(it, cnk_sql_expr_value(s->results.at[column]));
    q->is_traced = false;
    return lacks;
}

/* A rehearsal costs a pass, so only a nested field that may well be a list gets one. */
static void doubt_lists(const trace *it, sql_table *table, sql_column *column, const sql_fact *fact) {
    const cnk_sql_request *r = it->tree->request;
    const bool rehearses = r->rehearses && !fact && table->has_nested_lists;

    column->doubted |= (uint16_t)it->traits;
    if (!it->watches || (!r->may_restart && !rehearses)) return;

    column->refuting |= (uint16_t)it->traits;
    table->watches_traits = true;
}

static bool column_lacks_traits(const trace *it, const sql_expr *e) {
    sql_table *table = e->from->table;
    if (e->from->query) return query_lacks_traits(it, e->from->query, e->number);
    sql_column *column = table ? &table->columns[e->number] : NULL;
    if (!column || !column->path || (column->source && !it->through_numbers)) return it->through_numbers;
    if (column->source) column = &table->columns[column->source];
    const sql_fact *fact = cnk_sql_fact_of(table, cnk_text_of(column->path));
    if (it->doubts) {
        doubt_lists(it, table, column, fact);
        return true;
    }
    const sql_declared_field *field = it->traits & SQL_SEEN_LIST ? cnk_sql_declared_field(table, column->path) : NULL;
    if (field && field->is_array) return false;

    if (it->watches) column->refuting |= (uint16_t)it->traits;
    const cnk_sql_request *r = it->tree->request;
    column->stays_whole |= it->watches && it->through_numbers && r->for_view && !table->is_checked;
    table->watches_traits |= it->watches;
    return !fact || !(fact->traits & it->traits);
}

static bool comes_from_dates(sql_tree *t, const sql_expr *e) {
    _Static_assert((int)CNK_SQL_HAS_DATES == (int)SQL_SEEN_DATE, "the two name one bit");
    const bool is_stored = t->request->for_view && !t->request->defines_view;
    const unsigned dates = is_stored ? CNK_SQL_HAD_DATES : CNK_SQL_HAS_DATES;
    const unsigned numbers = is_stored ? CNK_SQL_HAD_NUMBERS : CNK_SQL_HAS_NUMBERS;
    return !lacks_traits(&(trace){.tree = t, .traits = dates, .through_numbers = true}, e) &&
           lacks_traits(&(trace){.tree = t, .traits = numbers, .through_numbers = true}, e);
}

/* To PostgreSQL a sum is a decimal, also where its type is amount. A sum of the days between dates is whole. */
static bool is_decimal_in_disguise(sql_tree *t, const sql_expr *e) {
    return e->was_decimal || (e->type == SQL_TYPE_AMOUNT && t->dialect == CNK_SQL_POSTGRES && e->function &&
                              strcmp(e->function->name, "sum") == 0 && !comes_from_dates(t, e->args.at[0]));
}

static bool lacks_traits(const trace *it, const sql_expr *e) {
    const bool is_open = e->type == SQL_TYPE_ANY || e->type == SQL_TYPE_AMOUNT || e->type == SQL_TYPE_NUMBER;
    if (it->traits & (SQL_SEEN_LIST | SQL_SEEN_OBJECT)) {
        if (e->sense == SQL_SENSE_ARRAY) return it->doubts || !(it->traits & SQL_SEEN_LIST);
        if (e->function && e->type == SQL_TYPE_ANY && strstr(e->function->types, "-> any"))
            return true; /* a new value */
    }
    if (!cnk_sql_tree_goes_on(it->tree) || (it->through_numbers && !is_open)) return true;
    if (it->traits == 1 << CNK_SQL_REAL && is_decimal_in_disguise(it->tree, e)) return false;
    if (e->kind == EXPR_COLUMN) return column_lacks_traits(it, e);
    if (e->kind == EXPR_SUBQUERY) return query_lacks_traits(it, e->query, 0);
    if (cnk_sql_is_only(e)) return lacks_traits(it, e->args.at[0]);
    for (size_t i = 0; it->through_numbers && i < e->args.count; i++)
        if (!lacks_traits(it, e->args.at[i])) return false;
    return it->through_numbers;
}

static bool assume(trace it, const sql_expr *e) {
    if (!lacks_traits(&it, e)) return false;
    it.watches = true;
    return lacks_traits(&it, e);
}

/* This guess only saves time. So it is made only if a refutation costs the caller nothing. */
bool cnk_sql_assume_without(sql_tree *t, const sql_expr *e, unsigned traits) {
    return t->request->may_restart && !(t->request->off & CNK_SQL_NO_GROUPING) && e->type == SQL_TYPE_ANY &&
           assume((trace){.tree = t, .traits = traits}, e);
}

/* No record refutes this guess: a value that is no date is then an error, as a date is without it. */
bool cnk_sql_has_dates(sql_tree *t, const sql_expr *e) { return e->type == SQL_TYPE_ANY && comes_from_dates(t, e); }

bool cnk_sql_has_times(sql_tree *t, const sql_expr *e) {
    return !lacks_traits(&(trace){.tree = t, .traits = SQL_SEEN_DATE | SQL_SEEN_TIME, .through_numbers = true}, e);
}

bool cnk_sql_has_shown(sql_tree *t, const sql_expr *e, unsigned traits) {
    return !lacks_traits(&(trace){.tree = t, .traits = traits, .through_numbers = true}, e);
}

void cnk_sql_doubt_lists(sql_tree *t, const sql_expr *e, unsigned traits, bool refutes) {
    (void)lacks_traits(
        &(trace){.tree = t, .traits = traits, .through_numbers = true, .watches = refutes, .doubts = true}, e);
}

bool cnk_sql_divides_whole(sql_tree *t, const sql_expr *e) {
    const bool is_open = e->type == SQL_TYPE_ANY || e->type == SQL_TYPE_AMOUNT || e->type == SQL_TYPE_NUMBER;
    return t->budget->is_checked ? !is_open || cnk_sql_is_surely_whole(t, e) : !cnk_sql_has_fractions(t, e);
}

bool cnk_sql_has_fractions(sql_tree *t, const sql_expr *e) {
    return !assume((trace){.tree = t, .traits = 1 << CNK_SQL_REAL, .through_numbers = true}, e);
}
