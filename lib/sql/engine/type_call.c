/* Functions, operators, aggregates and windows. This types their arguments and clauses. */
#include <math.h>

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/calls.h"
#include "sql/engine/decimal.h"
#include "sql/engine/declared.h"
#include "sql/engine/digits.h"
#include "sql/engine/interval.h"
#include "sql/engine/plan.h"
#include "sql/engine/reading.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/typer.h"

/* ---- windows ---------------------------------------------------------------------------------------------------------- */

static sql_expr *type_distance(const sql_typing *in, const sql_expr *e, bool is_range, sql_type *ret_key_type) {
    sql_tree *t = in->tree;
    sql_expr *distance = cnk_sql_type_expr(in, e);
    if (!is_range) return cnk_sql_read_as(in, distance, SQL_TYPE_INTEGER);
    if (distance->type == SQL_TYPE_LITERAL) distance = cnk_sql_read_as(in, distance, SQL_TYPE_INTERVAL);
    *ret_key_type = distance->type == SQL_TYPE_INTERVAL ? SQL_TYPE_TIMESTAMPTZ : SQL_TYPE_NUMBER;
    if (distance->type != SQL_TYPE_INTERVAL) return cnk_sql_read_as(in, distance, SQL_TYPE_NUMBER);
    const sql_interval length = cnk_sql_interval_of(&distance->value);
    if (distance->kind != EXPR_VALUE || length.months)
        return cnk_sql_refuse_typed(t, e->at,
                                    "RANGE takes a fixed length. For months, write a subquery with WHERE b.at BETWEEN "
                                    "a.at - INTERVAL '1 month' AND a.at OR coalesce(a.at, b.at) IS NULL");
    return cnk_sql_constant(t, e->at, SQL_TYPE_INTEGER, cnk_sql_integer(cnk_sql_interval_length(length)));
}

/* A distance in RANGE says whether the rows are ordered by a number or by a time. */
static sql_expr *type_frame(const sql_typing *in, const sql_expr *frame, sql_type *ret_key_type) {
    sql_expr *typed = cnk_sql_expr(in->tree, EXPR_WORDS, frame->at, frame->name);
    for (size_t i = 0; i < frame->args.count; i++) {
        sql_expr *part = frame->args.at[i];
        if (part->kind != EXPR_WORDS) part = type_distance(in, part, strcmp(frame->name, "RANGE") == 0, ret_key_type);
        cnk_sql_expr_add(in->tree, typed, part);
    }
    return typed;
}

/* SQLite computes the bounds of RANGE in doubles, where 1.1 - 0.2 is not 0.9. In millionths they are whole numbers. */
static void count_in_millionths(const sql_typing *in, sql_expr *w) {
    enum { MILLION = 1000000 };
    sql_tree *t = in->tree;
    sql_expr **key = &w->order.at[0]->args.at[0];
    const sql_exprs *parts = &w->filter->args;
    bool has_fractions = (*key)->type == SQL_TYPE_DECIMAL || cnk_sql_has_fractions(t, *key);
    for (size_t i = 0; i < parts->count; i++) {
        if (parts->at[i]->kind == EXPR_WORDS) continue;
        if (parts->at[i]->kind != EXPR_VALUE || parts->at[i]->value.type == CNK_SQL_NULL) return;
        has_fractions |= parts->at[i]->value.type == CNK_SQL_REAL;
    }
    if (!has_fractions) return;
    sql_expr *product = cnk_sql_call(in, w->at, "*", cnk_sql_read_as(in, *key, SQL_TYPE_DECIMAL),
                                     cnk_sql_constant(t, w->at, SQL_TYPE_INTEGER, cnk_sql_integer(MILLION)));
    /* The sum makes a double of the digits of an integer beyond 64 bits. */
    *key = cnk_sql_typed(t, SQL_TYPE_FLOAT, EXPR_TEMPLATE, "($1 + 0)", product, NULL);
    for (size_t i = 0; i < parts->count; i++) {
        if (parts->at[i]->kind == EXPR_WORDS) continue;
        const double distance = cnk_sql_real_of(&parts->at[i]->value) * (double)MILLION, whole = round(distance);
        const bool is_whole = fabs(whole) < 0x1p62 && fabs(distance - whole) <= fabs(whole) * 1e-15;
        parts->at[i] = cnk_sql_constant(t, w->at, SQL_TYPE_NUMBER,
                                        is_whole ? cnk_sql_integer((int64_t)whole) : cnk_sql_real(distance));
    }
}

static sql_expr *type_window(const sql_typing *in, const sql_expr *w) {
    sql_tree *t = in->tree;
    sql_expr *typed = cnk_sql_expr(t, EXPR_WINDOW, w->at, NULL);
    sql_type key_type = SQL_TYPE_NULL;
    if (w->filter) typed->filter = type_frame(in, w->filter, &key_type);
    for (size_t i = 0; i < w->args.count; i++)
        cnk_sql_exprs_add(t, &typed->args, cnk_sql_key(in, cnk_sql_type_expr(in, w->args.at[i]), SQL_USE_EQUAL));
    for (size_t i = 0; i < w->order.count; i++) {
        sql_expr *value = cnk_sql_type_expr(in, w->order.at[i]->args.at[0]);
        const bool is_clock = value->type == SQL_TYPE_TIME && key_type == SQL_TYPE_TIMESTAMPTZ;
        sql_expr *key = is_clock   ? value
                        : key_type ? cnk_sql_read_as(in, value, key_type)
                                   : cnk_sql_key(in, value, SQL_USE_ORDER);
        cnk_sql_exprs_add(t, &typed->order, cnk_sql_order_by(in, w->order.at[i], key));
    }
    if (key_type == SQL_TYPE_NUMBER && typed->order.count == 1 && cnk_sql_ok(t->budget)) count_in_millionths(in, typed);
    return typed;
}

/* ---- aggregates ------------------------------------------------------------------------------------------------------- */

/* Adds the arguments by which a collecting aggregate learns its DISTINCT and ORDER BY. */
static void add_order(const sql_typing *in, sql_expr *call, const sql_expr *e) {
    sql_tree *t = in->tree;
    const size_t count = e->is_within_group ? 0 : e->order.count, first = call->args.count + 1;
    char *letters = cnk_sql_pool_take(t->budget, &t->pool, count + 2);
    if (!letters) return;
    letters[0] = e->is_distinct ? 'u' : '-';
    if (!strstr(call->name, "+)"))
        call->name = cnk_sql_tree_print(t, "%.*s, $%zu+)", (int)strlen(call->name) - 1, call->name, first);
    cnk_sql_expr_add(t, call, cnk_sql_constant(t, e->at, SQL_TYPE_TEXT, cnk_sql_text(letters, count + 1)));
    for (size_t i = 0; i < count; i++) {
        sql_expr *key = cnk_sql_key(in, cnk_sql_type_expr(in, e->order.at[i]->args.at[0]), SQL_USE_ORDER);
        const sql_expr *term = cnk_sql_order_by(in, e->order.at[i], key);
        const bool nulls_first = term->nulls ? term->nulls == SQL_NULLS_FIRST : !term->is_descending;
        letters[i + 1] = (nulls_first ? "AD" : "ad")[term->is_descending];
        cnk_sql_expr_add(t, call, key);
    }
}

static const char *remedy_for_descending(const char *name) {
    if (strcmp(name, "percentile_cont") == 0) return "Sort ascending, and write 1 - p";
    if (strcmp(name, "percentile") == 0) return "Sort ascending, and write 100 - p";
    if (strcmp(name, "percentile_disc") == 0)
        return "Write (array_agg(x ORDER BY x DESC NULLS LAST))[greatest(ceil(p * count(x))::int, 1)]";
    if (strcmp(name, "mode") == 0) return "Write (SELECT x FROM t GROUP BY x ORDER BY count(x) DESC, x DESC LIMIT 1)";
    return "Write ORDER BY behind its arguments";
}

static bool check_clauses(const sql_typing *in, const sql_expr *e, unsigned flags) {
    const bool aggregates = flags & (SQL_AGGREGATE | SQL_COLLECTS);
    const char *why = NULL;
    if (!aggregates && (e->is_distinct || e->order.count || e->filter || (e->over && !(flags & SQL_WINDOW))))
        why = "is no aggregate. Leave out its DISTINCT, ORDER BY, FILTER or OVER";
    else if (!aggregates && flags & SQL_WINDOW && !e->over)
        why = "is a window function. Write OVER (ORDER BY x) behind it";
    else if (e->over && in->stage != SQL_STAGE_RESULTS)
        why = "cannot have OVER here. Compute it in a subquery, or write its condition in QUALIFY";
    else if (aggregates && !e->over && in->stage < SQL_STAGE_GROUPS)
        why = "is an aggregate, which cannot stand here. Compute it in a subquery, or write its condition in HAVING";
    else if (e->is_distinct && !(flags & SQL_COLLECTS) && (e->over || e->args.count != 1))
        why = "takes DISTINCT only with one argument and without OVER. Select the distinct rows in a subquery";
    else if (e->is_within_group && e->order.count > 1)
        why = "takes one term in WITHIN GROUP";
    else if (e->is_within_group && e->order.at[0]->is_descending)
        why = cnk_sql_tree_print(in->tree, "takes no DESC in WITHIN GROUP. %s", remedy_for_descending(e->name));
    return !why || !cnk_sql_refuse_typed(in->tree, e->at, cnk_sql_tree_print(in->tree, "%.60s() %s", e->name, why));
}

static void add_clauses(const sql_typing *inside, sql_expr *call, const sql_expr *e) {
    call->filter = cnk_sql_type_condition(inside, e->filter);
    const bool chooses = e->over && call->function->run && call->function->text;
    const char *collation = chooses ? cnk_sql_collation_of(inside->tree, call->args.at[0]) : NULL;
    if (collation)
        cnk_sql_expr_add(
            inside->tree, call,
            cnk_sql_constant(inside->tree, e->at, SQL_TYPE_TEXT, cnk_sql_text(collation, strlen(collation))));

    if (e->over) call->over = type_window(inside, e->over);
    if (call->function->flags & SQL_COLLECTS)
        add_order(inside, call, e);
    else
        call->is_distinct = e->is_distinct;
}

/* ---- calls ------------------------------------------------------------------------------------------------------------ */

static const char *name_in_table(const sql_tree *t, const sql_expr *e) {
    if (!t->budget->is_checked && cnk_sql_is_among(cnk_text_of(e->name), "->> #>>")) /* they keep the type of JSON */
        return e->name[0] == '-' ? " value_arrow" : " value_path";

    static const char *const forms[][2] = {
        {"LIKE", " like"}, {"ILIKE", " ilike"}, {"SIMILAR TO", " similar"}, {"GLOB", " glob"}, {"[]", " subscript"}};
    for (size_t i = 0; e->kind == EXPR_INFIX && i < sizeof forms / sizeof *forms; i++)
        if (strcmp(e->name, forms[i][0]) == 0) return forms[i][1];
    return e->is_new_form && cnk_sql_is_among(cnk_text_of(e->name), "substring") ? " substring" : e->name;
}

/* postgres_fdw computes by the catalog's types, and sends some of its divisions here. Both places must agree. */
static bool is_whole_to_the_client(sql_tree *t, const sql_exprs *args) {
    const sql_session *s = t->request->session;
    bool is_foreign = false;

    for (size_t i = 0; s && i < s->setting_count; i++)
        is_foreign |=
            strcmp(s->settings[i].name, "application_name") == 0 && strcmp(s->settings[i].value, "postgres_fdw") == 0;
    return is_foreign && cnk_sql_shown_type(t, args->at[0]) == SQL_TYPE_INTEGER &&
           cnk_sql_shown_type(t, args->at[1]) == SQL_TYPE_INTEGER;
}

/* A field is a decimal unless it is declared an integer, so that 7 / 2 does not depend on how 7 is spelled. */
static void keep_remainders(const sql_typing *in, const sql_exprs *args) {
    for (size_t i = 0; i < args->count; i++)
        if (args->at[i]->type == SQL_TYPE_DECIMAL || args->at[i]->type == SQL_TYPE_FLOAT) return;
    for (size_t i = 0; i < args->count; i++)
        if (!cnk_sql_divides_whole(in->tree, args->at[i]) ||
            (cnk_sql_has_column_types(in->tree) && args->at[i]->type == SQL_TYPE_TEXT)) {
            if (is_whole_to_the_client(in->tree, args))
                (void)cnk_sql_refuse_typed(in->tree, args->at[i]->at,
                                           "a field is a bigint only by its newest records, and would divide as a "
                                           "decimal. Declare it in the topic's option sql.columns");

            i += args->at[i]->type == SQL_TYPE_AMOUNT && i == 0; /* which may be an interval */
            args->at[i] = cnk_sql_read_as(in, args->at[i], SQL_TYPE_DECIMAL);
            return;
        }
}

/* An integer moves a field of dates by days. */
static void find_dates(const sql_typing *in, const sql_exprs *args) {
    for (size_t i = 0; i < 2; i++)
        if (args->at[!i]->type == SQL_TYPE_INTEGER && cnk_sql_has_dates(in->tree, args->at[i]))
            args->at[i] = cnk_sql_read_as(in, args->at[i], SQL_TYPE_DATE);
}

/* A session sees milliseconds as a timestamptz, so the difference of two is an interval. */
static void subtract_as_times(const sql_typing *in, const sql_exprs *args) {
    if (!cnk_sql_has_column_types(in->tree) || args->at[0]->type != SQL_TYPE_MILLIS ||
        args->at[1]->type != SQL_TYPE_MILLIS)
        return;
    for (size_t i = 0; i < 2; i++) args->at[i] = cnk_sql_read_as(in, args->at[i], SQL_TYPE_TIMESTAMPTZ);
}

/* A field's string has the type string, even if it spells an object. */
static void keep_strings(const sql_typing *in, const sql_exprs *args) {
    sql_expr *field = cnk_sql_unguessed(in->tree, args->at[0]);
    if (in->tree->budget->is_checked && field->type == SQL_TYPE_ANY)
        args->at[0] = cnk_sql_call(in, field->at, "to_json", field, NULL);
}

/* Returns the name to call. On a document, a subscript is an arrow. */
static const char *choose_subscript(const sql_typing *in, const sql_exprs *args, bool is_indexed) {
    sql_expr *list = args->at[0];
    if (cnk_sql_is_document(list)) return "->";
    /* The port describes a field with lists as json, so its clients expect to count from 0. */
    if (in->tree->request->session && list->kind == EXPR_COLUMN && list->type == SQL_TYPE_ANY &&
        cnk_sql_counts(args->at[1]->type))
        args->at[1] = cnk_sql_with_warning(in, args->at[1], SQL_SUBSCRIPT_WARNING);
    if (is_indexed) return " inner_subscript";
    return list->type == SQL_TYPE_JSON ? " subscript" : " field_subscript";
}

/* An array that the statement builds of integers gives integers. */
static sql_expr *as_element(sql_tree *t, sql_expr *subscript, const sql_expr *array) {
    if (!t->budget->is_checked || !cnk_sql_is_surely_whole(t, subscript)) return subscript;

    sql_expr *element = cnk_sql_retyped(t, subscript, SQL_TYPE_INTEGER);
    element->is_bigint = array->is_bigint;
    return element;
}

static sql_sense sense_of(const sql_expr *e, const sql_expr *call, const sql_exprs *args) {
    const cnk_text name = cnk_text_of(e->name), result = cnk_text_of(strrchr(call->function->types, ' ') + 1);
    if (cnk_sql_is_among(name, "array_agg string_to_array regexp_match") ||
        (cnk_text_is(name, "json_array") && cnk_sql_lower(*e->at) == 'a'))
        return SQL_SENSE_ARRAY;
    const bool passes_on =
        cnk_sql_is_among(result, "same all plain") || (call->type == SQL_TYPE_JSON && cnk_text_is(name, "||"));
    return passes_on ? cnk_sql_sense_among(args, call->type) : SQL_SENSE_PLAIN;
}

/* A field is read as an instant. If it has no offset, AT TIME ZONE may be meant the other way. */
static sql_expr *doubt_zone(const sql_typing *in, sql_expr *call, sql_expr *time) {
    const bool has_offsets = time->type != SQL_TYPE_ANY ||
                             cnk_sql_assume_without(in->tree, time, SQL_SEEN_NO_SECONDS) ||
                             cnk_sql_assume_without(in->tree, time, SQL_SEEN_NO_MILLIS);
    return has_offsets ? call : cnk_sql_call(in, call->at, " zoned", call, time);
}

static sql_typing inside_of(const sql_typing *in, const sql_expr *e, unsigned flags) {
    sql_typing inside = *in;
    if (e->over) {
        inside.stage = SQL_STAGE_GROUPS;
    } else if (flags & (SQL_AGGREGATE | SQL_COLLECTS)) {
        inside.stage = SQL_STAGE_ARGUMENT;
        inside.is_grouped = inside.is_guarded = false;
    }
    inside.is_guarded |= e->filter || cnk_sql_is_among(cnk_text_of(e->name), "coalesce ifnull iif");
    if (cnk_sql_expr_is(e, EXPR_INFIX, "[]")) inside.indexed = e->args.at[0];
    return inside;
}

/* The rows for plain values are faster, and serve for a field that is its own key. */
static sql_expr *plain_extreme(const sql_typing *in, const sql_expr *e, sql_expr *field) {
    sql_expr *stand_in = cnk_sql_constant(in->tree, e->at, SQL_TYPE_FLOAT, cnk_sql_integer(0));
    sql_expr *call = cnk_sql_call_of(in, e->at, e->name, &(sql_exprs){&stand_in, 1}, e->over != NULL);
    if (!cnk_sql_ok(in->tree->budget)) return call;
    call->args.at[0] = field;
    call->type = field->type;
    return call;
}

/* SQLite would sort the values into a B-tree. The hash knows no collation. */
static void count_by_hash(const sql_typing *in, sql_expr *call) {
    if (in->tree->has_collations || !cnk_sql_ok(in->tree->budget)) return;

    call->name = cnk_sql_call(in, call->at, " count_distinct", call->args.at[0], NULL)->name;
    call->is_distinct = false;
}

sql_expr *cnk_sql_type_call(const sql_typing *in, const sql_expr *e) {
    sql_tree *t = in->tree;
    const char *name = name_in_table(t, e);
    const int flags = cnk_sql_function_flags(cnk_text_of(name), e->args.count + e->is_within_group);
    const bool is_named = flags >= 0;
    const sql_typing inside = inside_of(in, e, is_named ? (unsigned)flags : 0);
    sql_exprs args = {0};
    const bool is_users = (uintptr_t)e->at - (uintptr_t)t->text.p < t->text.len;
    if (e->kind == EXPR_CALL && e->name[0] == ' ' && is_users)
        return cnk_sql_refuse_typed(t, e->at, "no such function");
    if (is_named && !check_clauses(in, e, (unsigned)flags)) return cnk_sql_expr(t, EXPR_NULL, e->at, "");
    if (e->is_within_group) cnk_sql_exprs_add(t, &args, cnk_sql_type_expr(&inside, e->order.at[0]->args.at[0]));
    for (size_t i = 0; i < e->args.count; i++) cnk_sql_exprs_add(t, &args, cnk_sql_type_expr(&inside, e->args.at[i]));

    cnk_sql_watch_arguments(&inside, e, &args);
    sql_expr *of_arrays = cnk_sql_array_call(&inside, name, &args);
    if (of_arrays) return of_arrays;

    if (strcmp(name, "round") == 0 && args.count == 1 && args.at[0]->is_double)
        args.at[0] = cnk_sql_read_as(&inside, args.at[0], SQL_TYPE_FLOAT);
    for (size_t i = 0; i < args.count && cnk_sql_is_among(cnk_text_of(name), "min max least greatest"); i++)
        cnk_sql_check_order(t, args.at[i]);
    if (strcmp(name, "/") == 0 && args.count == 2) keep_remainders(&inside, &args);
    if (cnk_sql_is_among(cnk_text_of(name), "+ -") && args.count == 2) find_dates(&inside, &args);
    if (strcmp(name, "-") == 0 && args.count == 2) subtract_as_times(&inside, &args);
    if (strcmp(name, " subscript") == 0 && args.count == 2) name = choose_subscript(&inside, &args, in->indexed == e);
    if (cnk_sql_is_among(cnk_text_of(name), "json_typeof jsonb_typeof") && args.count == 1)
        keep_strings(&inside, &args);
    if (e->is_distinct && args.count == 1 && strcmp(name, "count") == 0)
        args.at[0] = cnk_sql_key(&inside, args.at[0], SQL_USE_EQUAL);
    t->has_patterns |= in->stage == SQL_STAGE_FILTER && cnk_sql_is_among(cnk_text_of(e->name), "like ilike glob");
    sql_expr *call = cnk_sql_call_of(&inside, e->at, name, &args, e->over != NULL);
    if (cnk_sql_ok(t->budget) && args.count == 1 && cnk_sql_is_among(cnk_text_of(name), "min max") &&
        cnk_sql_is_key(t, args.at[0], SQL_USE_ORDER))
        call = plain_extreme(&inside, e, args.at[0]);
    if (!cnk_sql_ok(t->budget)) return call;
    call->sense = sense_of(e, call, &args);
    if (!e->is_distinct) cnk_sql_digits_for_call(&inside, call);
    if (call->function->flags & SQL_COLLECTS && (e->is_distinct || e->is_within_group))
        call->args.at[0] = cnk_sql_compared(t, call->args.at[0]);
    add_clauses(&inside, call, e);
    if (e->is_distinct && strcmp(name, "count") == 0) count_by_hash(&inside, call);
    if (strcmp(name, " subscript") == 0) return as_element(t, call, args.at[0]);
    return strcmp(name, "timezone") == 0 ? doubt_zone(&inside, call, args.at[1]) : call;
}
