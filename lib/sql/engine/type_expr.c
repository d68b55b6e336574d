/* Literals, columns, conditions, CASE, casts and subqueries. */
#include <stdlib.h>

#include "platform/sql_syntax/lexer.h"
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/datum.h"
#include "sql/engine/decimal.h"
#include "sql/engine/declared.h"
#include "sql/engine/reading.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/typer.h"
#include "sql/engine/ways.h"

/* ---- literals --------------------------------------------------------------------------------------------------------- */

/* The digits behind the point show when the number becomes text. */
static sql_expr *with_scale(sql_expr *number, const char *written) {
    const char *point = strchr(written, '.'), *exponent = strpbrk(written, "eE");
    const long places = point ? (long)strcspn(point + 1, "eE") : 0,
               shift = exponent ? strtol(exponent + 1, NULL, 10) : 0;
    if (number->type != SQL_TYPE_DECIMAL || (!point && !exponent) || shift < places - SQL_DIGITS_MAX) return number;
    number->has_scale = true;
    number->scale = (int16_t)(shift < places ? places - shift : 0);
    return number;
}

static cnk_sql_value value_of_decimal(sql_tree *t, sql_decimal d) {
    char room[SQL_NUMBER_BYTES];
    cnk_sql_value v = cnk_sql_decimal_value(d, room);
    if (v.type == CNK_SQL_BLOB) v.text.p = cnk_sql_tree_text(t, v.text);
    return v;
}

static sql_expr *type_number(const sql_typing *in, const sql_expr *e) {
    sql_tree *t = in->tree;
    const cnk_text whole = cnk_text_of(e->name);
    const bool is_negative = e->name[0] == '-';
    cnk_sql_value v = cnk_sql_integer(0);
    if (cnk_sql_integer_read(whole, &v.integer)) return cnk_sql_constant(t, e->at, SQL_TYPE_INTEGER, v);
    const sql_type type = cnk_sql_number_literal(cnk_text_of(e->name + is_negative), &v);
    if (type == SQL_TYPE_NULL) return cnk_sql_refuse_typed(t, e->at, "a number is too large");
    if (is_negative && v.type == CNK_SQL_INTEGER) v.integer = (int64_t)(0 - (uint64_t)v.integer);
    if (is_negative && v.type == CNK_SQL_REAL) v.real = -v.real;
    if (is_negative && v.type == CNK_SQL_BLOB)
        v.text = cnk_text_of(cnk_sql_tree_print(t, "-%.*s", (int)v.text.len, v.text.p));

    sql_decimal d;
    if (t->budget->is_checked && v.type == CNK_SQL_REAL && cnk_sql_is_too_long(whole) && !in->wants_float) {
        if (!cnk_sql_decimal_read(whole, &d))
            return cnk_sql_refuse_typed(t, e->at, "a number has more than 38 digits. Cast it to float8 to round it");
        v = value_of_decimal(t, d);
    }
    return with_scale(cnk_sql_constant(t, e->at, type, v), e->name);
}

static sql_expr *type_bytes(sql_tree *t, const sql_expr *e) {
    const size_t len = strlen(e->name) / 2;
    uint8_t *bytes = cnk_sql_pool_take(t->budget, &t->pool, len + 1);
    for (size_t i = 0; bytes && i < 2 * len; i++)
        bytes[i / 2] =
            (uint8_t)(bytes[i / 2] << 4 | (e->name[i] <= '9' ? e->name[i] - '0' : (e->name[i] | 32) - 'a' + 10));
    return cnk_sql_constant(t, e->at, SQL_TYPE_BYTES,
                            (cnk_sql_value){.type = CNK_SQL_BLOB, .text = {(const char *)bytes, len}});
}

static sql_expr *parameter_of_session(sql_tree *t, const sql_expr *e, const cnk_sql_value *v) {
    const uint32_t *oids = t->request->session->parameter_oids;
    const size_t place = cnk_sql_parameter_place(t, v);
    sql_expr *value = cnk_sql_constant(t, e->at, cnk_sql_declared_parameter(t, v), *v);
    if (oids && oids[place] == SQL_OID_UUID) return cnk_sql_read_uuid(&(sql_typing){.tree = t}, value, SQL_USE_CAST);

    if (value->type != SQL_TYPE_NULL || !oids) return value;
    value->number = 1 + place;
    value->is_list = e->is_list;
    return value;
}

static sql_expr *type_parameter(sql_tree *t, const sql_expr *e) {
    static const sql_type types[] = {[CNK_SQL_NULL] = SQL_TYPE_NULL,
                                     [CNK_SQL_INTEGER] = SQL_TYPE_INTEGER,
                                     [CNK_SQL_REAL] = SQL_TYPE_DECIMAL,
                                     [CNK_SQL_TEXT] = SQL_TYPE_LITERAL,
                                     [CNK_SQL_BLOB] = SQL_TYPE_BYTES};
    const cnk_sql_value *v = cnk_sql_parameter_value(t, e);
    if (v && t->request->session) return parameter_of_session(t, e, v);

    sql_decimal d; /* a double that a program has written to a record must equal that record's digits */
    if (v && t->budget->is_checked && cnk_sql_is_inexact(v) && cnk_sql_decimal_of(v, &d))
        return cnk_sql_constant(t, e->at, SQL_TYPE_DECIMAL, value_of_decimal(t, d));
    return cnk_sql_constant(t, e->at, v ? types[v->type] : SQL_TYPE_NULL, v ? *v : (cnk_sql_value){0});
}

/* ---- columns ---------------------------------------------------------------------------------------------------------- */

static bool is_group_term(const sql_typing *in, const sql_expr *e) {
    for (size_t i = 0; i < in->select->groups.count; i++) {
        const sql_expr *term = in->select->groups.at[i];
        while (term->kind == EXPR_COLLATE && e->kind != EXPR_COLLATE) term = term->args.at[0];
        if (cnk_sql_expr_equals(in->tree, term, e)) return true;
    }
    return false;
}

/* Of a window with a fixed size, each end gives the other. */
static bool has_one_value(const sql_typing *owner, const sql_expr *e) {
    const sql_table *table = e->from->table;
    sql_expr other_end = *e;
    other_end.number = SQL_WINDOW_START + SQL_WINDOW_END - e->number;
    return is_group_term(owner, e) ||
           (table && table->about.kind != CNK_SQL_SESSION &&
            (e->number == SQL_WINDOW_START || e->number == SQL_WINDOW_END) && is_group_term(owner, &other_end));
}

/* Returns where the column's own SELECT stands, or NULL if an aggregate takes the column. */
static const sql_typing *owner_of(const sql_typing *in, const sql_from *from) {
    for (; in && in->stage != SQL_STAGE_ARGUMENT; in = in->outer)
        for (const sql_from *leaf = in->select ? in->select->leaves : NULL; leaf; leaf = leaf->next_leaf)
            if (leaf == from) return in;
    return NULL;
}

/* Beside SQLite's own min() or max(), a column has the value of the row that won. */
static sql_expr *pick_extreme(const sql_typing *owner) {
    const sql_expr *call = owner->extreme;
    const sql_typing inside = {.tree = owner->tree,
                               .outer = owner->outer,
                               .select = owner->select,
                               .stage = SQL_STAGE_ARGUMENT,
                               .is_guarded = true};
    sql_expr *key = cnk_sql_key(&inside, cnk_sql_type_expr(&inside, call->args.at[0]), SQL_USE_ORDER);
    sql_expr *pick = cnk_sql_typed(owner->tree, key->type, EXPR_CALL, call->name, key, NULL);
    pick->filter = cnk_sql_type_condition(&inside, call->filter);
    return pick;
}

static void mark_guess(sql_table *table, const sql_expr *read) {
    const sql_expr *way = cnk_sql_expr_is(read, EXPR_CALL, SQL_CHECK_FUNCTION) ? read->args.at[0] : read;
    if (way->kind != EXPR_COLUMN) return;

    sql_column *column = &table->columns[way->number];
    column->is_guess = column->source && !cnk_sql_known_type(cnk_sql_declared_field(table, column->path));
}

/* A schema states the type json only for a string that holds a document's text, as Debezium's does. */
static bool spells_json(const sql_table *table, size_t column) {
    const sql_declared_field *field = cnk_sql_declared_field(table, table->columns[column].path);
    return field && field->stated == 1u << SQL_TYPE_JSON && !table->declared->is_view;
}

/* A field has the type that the catalog tells. */
static sql_expr *read_declared(const sql_typing *in, sql_expr *column) {
    if (cnk_sql_ok(in->tree->budget) && cnk_sql_is_base64(column->from->table, column->number))
        return cnk_sql_call(
            in, column->at, "decode", column,
            cnk_sql_constant(in->tree, column->at, SQL_TYPE_TEXT, cnk_sql_string(cnk_text_of("base64"))));
    const sql_table *table = cnk_sql_ok(in->tree->budget) && !in->ignores_declared ? column->from->table : NULL;
    if (table && cnk_sql_is_declared_uuid(table, column->number)) return cnk_sql_read_uuid(in, column, SQL_USE_CAST);
    sql_type type = table ? cnk_sql_declared_type(table, column->number) : SQL_TYPE_NULL;
    const sql_declared_field *field = table ? cnk_sql_declared_field(table, table->columns[column->number].path) : NULL;
    const bool is_float =
        in->tree->budget->is_checked && cnk_sql_known_type(field) == SQL_TYPE_FLOAT; /* a cast rounds it to even */
    if (table && !type && (!in->ignores_sample || is_float)) type = cnk_sql_suggested_type(table, column->number);
    if (type == SQL_TYPE_NULL) return column;

    if (type == SQL_TYPE_JSON && in->tree->budget->is_checked && spells_json(table, column->number))
        return cnk_sql_read_by(in, column, (sql_reading){SQL_TYPE_ANY, SQL_TYPE_JSON, .use = SQL_USE_CAST});

    const bool is_local = in->tree->budget->is_checked && type == SQL_TYPE_TIMESTAMP && cnk_sql_known_type(field);
    sql_expr *read = is_local
                         ? cnk_sql_read_by(in, column, (sql_reading){SQL_TYPE_ANY, (uint8_t)type, .is_local = true})
                         : cnk_sql_read_as(in, column, type);
    if (!in->tree->budget->is_checked || !cnk_sql_ok(in->tree->budget)) return read;

    read->is_bigint = type == SQL_TYPE_INTEGER && !field->is_narrow;
    mark_guess(column->from->table, read);
    return read;
}

static sql_expr *value_of_column(const sql_typing *in, const sql_expr *e) {
    sql_tree *t = in->tree;
    sql_expr *column = cnk_sql_typed_column(t, e->at, e->from, e->number);
    if (e->from->table) return read_declared(in, column);
    if (e->from->kind != FROM_FUNCTION || column->type != SQL_TYPE_ANY || e->number == SQL_EACH_KEY) return column;
    column->type = SQL_TYPE_TEXT;

    sql_expr *kind = cnk_sql_typed_column(t, e->at, e->from, SQL_EACH_TYPE);
    sql_expr *item = cnk_sql_call(in, e->at, " item", column, kind);
    if (e->from->element_type == SQL_TYPE_JSON) return cnk_sql_call(in, e->at, " json_item", item, kind);
    return e->from->element_type ? cnk_sql_read_as(in, item, e->from->element_type) : item;
}

/* A column outside GROUP BY must have one value in its group. */
static sql_expr *type_column(const sql_typing *in, const sql_expr *e) {
    const sql_typing *owner = owner_of(in, e->from);
    sql_expr *column = value_of_column(in, e);
    if (!owner || !owner->is_grouped || owner->is_group_term || has_one_value(owner, e)) return column;
    if (owner->extreme) {
        if (owner->checks->count == 0) cnk_sql_exprs_add(in->tree, owner->checks, pick_extreme(owner));
        return column;
    }
    if (in->sorts_by_least && owner->select == in->select) return cnk_sql_call(in, e->at, "min", column, NULL);
    const char *name = cnk_sql_describe(in->tree, e);
    sql_expr *only = cnk_sql_call(in, e->at, " only", column,
                                  cnk_sql_constant(in->tree, e->at, SQL_TYPE_TEXT, cnk_sql_text(name, strlen(name))));
    if (owner->select == in->select) return only;
    cnk_sql_exprs_add(in->tree, owner->checks, only);
    return column;
}

/* ---- conditions ------------------------------------------------------------------------------------------------------- */

static void add_operands(const sql_typing *in, const sql_expr *e, const char *op, sql_exprs *to) {
    if (!cnk_sql_tree_goes_on(in->tree)) return;
    if (!cnk_sql_expr_is(e, EXPR_INFIX, op) || (in->is_grouped && is_group_term(in, e))) {
        sql_expr *operand = cnk_sql_type_condition(in, e);

        /* SQLite's parser drops x from `x AND 0`, and with it the aggregate that makes a query return one row. */
        if (in->is_grouped && operand && operand->kind == EXPR_VALUE)
            operand = cnk_sql_typed(in->tree, operand->type, EXPR_TEMPLATE, "+$1", operand, NULL);
        cnk_sql_exprs_add(in->tree, to, operand);
        return;
    }
    add_operands(in, e->args.at[0], op, to);
    add_operands(in, e->args.at[1], op, to);
}

/* Conditions that cannot fail come first, so they protect the others. */
static sql_expr *type_junction(const sql_typing *in, const sql_expr *e) {
    sql_typing inside = *in;
    sql_exprs all = {0}, sorted = {0};
    inside.is_guarded = true;
    add_operands(&inside, e->args.at[0], e->name, &all);
    add_operands(&inside, e->args.at[1], e->name, &all);
    for (int can_fail = 0; can_fail < 2; can_fail++)
        for (size_t i = 0; i < all.count; i++)
            if (all.at[i]->can_fail == can_fail) cnk_sql_exprs_add(in->tree, &sorted, all.at[i]);
    sql_expr *joined = cnk_sql_join_conditions(in->tree, e->name, sorted);
    if (in->stage == SQL_STAGE_FILTER || !joined->can_fail) return joined;
    /* As a value, SQLite computes both sides. */
    sql_expr *lazy = cnk_sql_typed(in->tree, SQL_TYPE_BOOLEAN, EXPR_TEMPLATE,
                                   "CASE WHEN $1 THEN 1 WHEN NOT $1 THEN 0 END", joined, NULL);
    return sorted.at[0]->can_fail ? joined : lazy;
}

sql_expr *cnk_sql_type_condition(const sql_typing *in, const sql_expr *e) {
    sql_expr *typed = e ? cnk_sql_type_expr(in, e) : NULL;
    return typed && typed->type != SQL_TYPE_INTEGER ? cnk_sql_read_as(in, typed, SQL_TYPE_BOOLEAN) : typed;
}

/* Beside a field that has numbers, the bound '100' is a number, also for the rows that have a text. */
static sql_expr *as_bound(const sql_typing *in, sql_expr *bound, const sql_expr *field) {
    const bool is_number = in->tree->budget->is_checked && cnk_sql_ok(in->tree->budget) &&
                           bound->type == SQL_TYPE_LITERAL && field->type == SQL_TYPE_ANY &&
                           cnk_sql_reads_as_number(bound->value.text) &&
                           cnk_sql_has_shown(in->tree, field, CNK_SQL_HAS_NUMBERS);
    return is_number ? cnk_sql_read_as(in, bound, SQL_TYPE_NUMBER) : bound;
}

static sql_expr *type_comparison(const sql_typing *in, const sql_expr *e) {
    sql_expr *left = cnk_sql_type_row(in, e->args.at[0]), *right = cnk_sql_type_row(in, e->args.at[1]);
    cnk_sql_prepare_operands(in, &left, &right);
    if (cnk_sql_is_among(cnk_text_of(e->name), "< <= > >=")) {
        right = as_bound(in, right, left);
        left = as_bound(in, left, right);
    }

    return cnk_sql_type_comparison(
        in, e->name, e->asks_truth && left->kind != EXPR_ROW ? cnk_sql_read_as(in, left, SQL_TYPE_BOOLEAN) : left,
        right);
}

static sql_expr *type_between_or_in(const sql_typing *in, const sql_expr *e) {
    sql_expr *left = cnk_sql_type_row(in, e->args.at[0]);
    sql_exprs others = {0};
    for (size_t i = 1; i < e->args.count; i++)
        cnk_sql_exprs_add(in->tree, &others, cnk_sql_type_row(in, e->args.at[i]));
    for (size_t i = 0; i < others.count; i++) cnk_sql_prepare_operands(in, &left, &others.at[i]);
    for (size_t i = 0; e->kind == EXPR_BETWEEN && i < others.count; i++)
        others.at[i] = as_bound(in, others.at[i], left);
    if (e->kind == EXPR_BETWEEN) return cnk_sql_type_between(in, left, &others);
    if (!e->query) return cnk_sql_type_in_list(in, left, &others);
    cnk_sql_type_query(in->tree, in, e->query);
    return cnk_sql_type_in_query(in, left, e->query);
}

static sql_expr *type_operator(const sql_typing *in, const sql_expr *e) {
    const cnk_text op = cnk_text_of(e->name);
    if (cnk_text_is(op, "NOT"))
        return cnk_sql_typed(in->tree, SQL_TYPE_BOOLEAN, EXPR_PREFIX, "NOT", cnk_sql_type_condition(in, e->args.at[0]),
                             NULL);
    if (cnk_sql_is_among(op, "and or")) return type_junction(in, e);
    if (cnk_sql_is_among(op, "= <> < <= > >= is") || cnk_text_is(op, "IS NOT")) return type_comparison(in, e);
    if (!cnk_text_is(op, "MATCH")) return cnk_sql_type_call(in, e);
    sql_expr *text =
        cnk_sql_read_as(in, cnk_sql_unguessed(in->tree, cnk_sql_type_expr(in, e->args.at[0])), SQL_TYPE_TEXT);
    return cnk_sql_typed(in->tree, SQL_TYPE_BOOLEAN, EXPR_INFIX, "MATCH", text,
                         cnk_sql_read_as(in, cnk_sql_type_expr(in, e->args.at[1]), SQL_TYPE_TEXT));
}

/* ---- CASE and casts --------------------------------------------------------------------------------------------------- */

/* `to` gets an operand if SQLite can compare it, and one condition for each WHEN. */
static void type_whens(const sql_typing *in, const sql_expr *e, sql_exprs *to) {
    const bool has_operand = e->args.count % 2 == 0;
    sql_expr *operand = has_operand ? cnk_sql_type_row(in, e->args.at[0]) : NULL;
    sql_exprs whens = {0};
    for (size_t i = has_operand; i + 1 < e->args.count; i += 2)
        cnk_sql_exprs_add(in->tree, operand ? &whens : to,
                          (operand ? cnk_sql_type_row : cnk_sql_type_condition)(in, e->args.at[i]));
    for (size_t i = 0; i < whens.count; i++) cnk_sql_prepare_operands(in, &operand, &whens.at[i]);
    if (!operand || cnk_sql_comparison_keys(in, SQL_USE_EQUAL, operand, &whens, to)) return;
    for (size_t i = 0; i < whens.count; i++)
        cnk_sql_exprs_add(in->tree, to, cnk_sql_type_comparison(in, "=", operand, whens.at[i]));
}

static sql_expr *type_case(const sql_typing *outside, const sql_expr *e) {
    sql_tree *t = outside->tree;
    sql_typing in = *outside;
    sql_exprs whens = {0}, branches = {0};
    in.is_guarded = true;
    type_whens(&in, e, &whens);
    for (size_t i = 2 - e->args.count % 2; i < e->args.count; i += 2)
        cnk_sql_exprs_add(t, &branches, cnk_sql_type_expr(&in, e->args.at[i]));
    cnk_sql_exprs_add(t, &branches, cnk_sql_type_expr(&in, e->args.at[e->args.count - 1]));
    cnk_sql_among_arrays(&in, &branches);
    sql_expr *typed = cnk_sql_expr(t, EXPR_CASE, e->at, "");
    const sql_type type = cnk_sql_common_type(&branches);
    size_t when = 0;
    if (whens.count == branches.count && cnk_sql_ok(t->budget)) cnk_sql_expr_add(t, typed, whens.at[when++]);
    for (size_t i = 0; i < branches.count && cnk_sql_ok(t->budget); i++) {
        if (when < whens.count) cnk_sql_expr_add(t, typed, whens.at[when++]);
        cnk_sql_expr_add(t, typed, cnk_sql_read_as(&in, branches.at[i], type));
    }
    typed->type = type;
    typed->sense = cnk_sql_sense_among(&branches, type);
    typed->is_bigint = cnk_sql_has_bigint(&branches);
    if (e->is_rolled_up && cnk_sql_ok(t->budget)) {
        typed->has_scale = branches.at[0]->has_scale;
        typed->scale = branches.at[0]->scale;
        typed->oid = branches.at[0]->oid;
    }
    return typed;
}

static bool casts_field_to_no_text(const sql_expr *e) {
    sql_reading how;
    return e->args.at[0]->kind == EXPR_COLUMN &&
           !cnk_sql_cast_find(SQL_TYPE_ANY, cnk_text_of(e->name), NULL, 0, &how) && how.to != SQL_TYPE_TEXT;
}

/* Some names of types mean more than their reading. */
static sql_expr *read_as_named(const sql_typing *in, sql_expr *value, sql_reading how, cnk_text name,
                               bool is_released) {
    if (cnk_text_is(name, "uuid")) return cnk_sql_read_uuid(in, value, how.use);
    if (!is_released && cnk_sql_is_among(name, "smallint int2")) how.length = 16;
    sql_expr *cast = cnk_sql_read_by(in, value, how);
    if (cnk_sql_is_among(name, "real float4")) return cnk_sql_call(in, value->at, " real", cast, NULL);
    if (cnk_text_is(name, "jsonb")) return cnk_sql_call(in, value->at, " jsonb", cast, NULL);
    if (!cast->sense) return cast;
    cast = cnk_sql_retyped(in->tree, cast, cast->type);
    cast->sense = SQL_SENSE_PLAIN;
    return cast;
}

static sql_expr *type_cast(const sql_typing *in, const sql_expr *e) {
    const cnk_text name = cnk_text_of(e->name);
    sql_typing inside = *in;
    sql_reading how;
    inside.ignores_declared = e->is_trying && e->args.at[0]->kind == EXPR_COLUMN;
    inside.ignores_sample = cnk_sql_has_column_types(in->tree) && casts_field_to_no_text(e);
    inside.wants_float = e->args.at[0]->kind == EXPR_NUMBER &&
                         !cnk_sql_cast_find(SQL_TYPE_DECIMAL, name, NULL, 0, &how) && how.to == SQL_TYPE_FLOAT;
    sql_expr *value = cnk_sql_type_expr(&inside, e->args.at[0]);
    int64_t numbers[3] = {-1000, -1000, -1000};
    size_t count = 0;
    for (; count < 3 && count + 1 < e->args.count; count++)
        (void)cnk_sql_integer_read(cnk_text_of(e->args.at[count + 1]->name), &numbers[count]);
    const bool is_released = in->tree->dialect == CNK_SQL_RELEASED && !e->is_new_form;
    const bool is_char = is_released && cnk_sql_is_among(cnk_text_of(e->name), "char character nchar");
    const char *why =
        cnk_sql_cast_find(value->type, cnk_text_of(is_char ? "text" : e->name), numbers, is_char ? 0 : count, &how);
    if (why) return cnk_sql_refuse_typed(in->tree, e->at, why);
    if (e->is_trying) how.use = SQL_USE_TRY;
    how.cuts = is_released && (how.to == SQL_TYPE_INTEGER || how.to == SQL_TYPE_TEXT);
    if (how.to == SQL_TYPE_TEXT) value = cnk_sql_watch_spelling(in, value);
    if (how.to == SQL_TYPE_INTEGER && value->is_double) {
        value = cnk_sql_read_as(in, value, SQL_TYPE_FLOAT);
        how.from = SQL_TYPE_FLOAT;
    }
    sql_expr *cast = read_as_named(in, value, how, name, is_released);
    if (how.to == SQL_TYPE_INTEGER) {
        cast = cnk_sql_retyped(in->tree, cast, SQL_TYPE_INTEGER);
        cast->is_bigint = cnk_sql_is_among(cnk_text_of(e->name), "bigint int8 int64 long");
    }
    if (cast->oid != e->oid || cast->is_double) {
        cast = cnk_sql_retyped(in->tree, cast, cast->type);
        cast->is_double = false;
        cast->oid = e->oid;
    }
    if (how.to == SQL_TYPE_DECIMAL && cast != value) {
        cast->has_scale = how.has_scale || value->has_scale || value->type == SQL_TYPE_INTEGER;
        cast->scale = (int16_t)(!how.has_scale ? value->scale : how.scale > 0 ? how.scale : 0);
    }
    return cast;
}

/* ---- subqueries and rows ---------------------------------------------------------------------------------------------- */

static bool has_one_row(const sql_query *q) {
    const sql_select *s = q->first;
    const cnk_sql_value *limit = q->limit && q->limit->kind == EXPR_VALUE ? &q->limit->value : NULL;
    return (limit && limit->type == CNK_SQL_INTEGER && (uint64_t)limit->integer <= 1) ||
           (!s->next && (!s->from || (s->is_grouped && s->groups.count == 0)));
}

/* A second row is an error. */
static sql_expr *column_of_subquery(const sql_typing *in, const sql_expr *e, size_t column) {
    sql_tree *t = in->tree;
    sql_expr *typed = cnk_sql_expr(t, EXPR_SUBQUERY, e->at, "");
    const bool is_single = has_one_row(e->query);
    typed->query = is_single && e->query->first->results.count == 1 ? e->query : cnk_sql_type_over(t, e->query);
    if (!cnk_sql_ok(t->budget)) return typed;
    sql_exprs *results = &typed->query->first->results;
    typed->type = results->at[column]->type;
    typed->sense = results->at[column]->sense;
    typed->is_bigint = results->at[column]->is_bigint;
    typed->can_fail = true;
    typed->number = column;
    if (typed->query == e->query) return typed;
    sql_expr *value = cnk_sql_expr_value(results->at[column]);
    results->at[0] = cnk_sql_expr_result(t, is_single ? value : cnk_sql_call(in, e->at, " single", value, NULL), "");
    results->count = 1;
    return typed;
}

static sql_expr *type_subquery(const sql_typing *in, const sql_expr *e) {
    sql_tree *t = in->tree;
    cnk_sql_type_query(t, in, e->query);
    sql_expr *typed = cnk_sql_expr(t, e->kind == EXPR_EXISTS ? EXPR_EXISTS : EXPR_ROW, e->at, "");
    if (!cnk_sql_ok(t->budget)) return typed;
    const size_t width = e->query->first->results.count;
    if (e->kind == EXPR_EXISTS) {
        typed->query = e->query;
        typed->type = SQL_TYPE_BOOLEAN;
        return typed;
    }
    if (width == 1) return column_of_subquery(in, e, 0);
    for (size_t i = 0; i < width && cnk_sql_tree_goes_on(t); i++)
        cnk_sql_expr_add(t, typed, column_of_subquery(in, e, i));
    return typed;
}

static sql_expr *type_elements(const sql_typing *in, const sql_expr *e) {
    sql_expr *row = cnk_sql_expr(in->tree, EXPR_ROW, e->at, "");
    for (size_t i = 0; i < e->args.count; i++) cnk_sql_expr_add(in->tree, row, cnk_sql_type_expr(in, e->args.at[i]));
    return row;
}

static sql_expr *type_by_kind(const sql_typing *in, const sql_expr *e) {
    sql_tree *t = in->tree;
    switch (e->kind) {
    case EXPR_BOOLEAN: return cnk_sql_constant(t, e->at, SQL_TYPE_BOOLEAN, cnk_sql_integer(e->name[0] == 'T'));
    case EXPR_NUMBER: return type_number(in, e);
    case EXPR_STRING: return cnk_sql_constant(t, e->at, SQL_TYPE_LITERAL, cnk_sql_text(e->name, strlen(e->name)));
    case EXPR_BYTES: return type_bytes(t, e);
    case EXPR_PARAMETER: return type_parameter(t, e);
    case EXPR_COLUMN: return type_column(in, e);
    case EXPR_PREFIX:
    case EXPR_INFIX: return type_operator(in, e);
    case EXPR_BETWEEN:
    case EXPR_IN: return type_between_or_in(in, e);
    case EXPR_CASE: return type_case(in, e);
    case EXPR_CAST: return type_cast(in, e);
    case EXPR_COLLATE:
        return cnk_sql_typed(t, SQL_TYPE_TEXT, EXPR_COLLATE, e->name,
                             cnk_sql_read_as(in, cnk_sql_type_expr(in, e->args.at[0]), SQL_TYPE_TEXT), NULL);
    case EXPR_CALL: return cnk_sql_type_call(in, e);
    case EXPR_ROW: return type_elements(in, e);
    case EXPR_EXISTS:
    case EXPR_SUBQUERY: return type_subquery(in, e);
    default: return cnk_sql_constant(t, e->at, SQL_TYPE_NULL, (cnk_sql_value){0});
    }
}

sql_expr *cnk_sql_type_row(const sql_typing *in, const sql_expr *e) {
    if (!cnk_sql_tree_goes_on(in->tree)) return cnk_sql_expr(in->tree, EXPR_NULL, e->at, "");
    while (e->kind == EXPR_ALIAS || e->kind == EXPR_RESULT) e = e->args.at[0];
    if (!in->is_grouped || in->is_group_term || !is_group_term(in, e)) return type_by_kind(in, e);
    sql_typing inside = *in;
    inside.is_group_term = true;
    return type_by_kind(&inside, e);
}

sql_expr *cnk_sql_type_expr(const sql_typing *in, const sql_expr *e) {
    sql_expr *typed = cnk_sql_type_row(in, e);
    if (typed->kind != EXPR_ROW) return typed;
    return cnk_sql_refuse_typed(in->tree, e->at,
                                "several columns stand where one value is needed. Name one, or write json_array(a, b)");
}
