/* Applies a reading to a typed expression, at the earliest moment that is possible:
 *
 *     a constant       now
 *     a field          in the reader. The field gets a further column, so conditions on it can still be pushed down
 *     anything else    in SQLite, by a call */
#include "sql/engine/declared.h"
#include "sql/engine/digits.h"
#include "sql/engine/equalities.h"
#include "sql/engine/origins.h"
#include "sql/engine/reading.h"
#include "sql/engine/runtime.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/typer.h"
#include "sql/engine/ways.h"

/* ---- typed nodes ------------------------------------------------------------------------------------------------------ */

sql_expr *cnk_sql_constant(sql_tree *t, const char *at, sql_type type, cnk_sql_value value) {
    sql_expr *e = cnk_sql_expr(t, EXPR_VALUE, at, "");
    if (!cnk_sql_ok(t->budget)) return e; /* its text may be missing */
    e->type = type;
    e->value = value;
    e->has_scale = type == SQL_TYPE_INTEGER;
    e->is_bigint = type == SQL_TYPE_INTEGER && (value.integer > INT32_MAX || value.integer < INT32_MIN);
    return e;
}

sql_expr *cnk_sql_typed(sql_tree *t, sql_type type, sql_expr_kind kind, const char *name, sql_expr *first,
                        sql_expr *second) {
    sql_expr *e = cnk_sql_expr_of(t, kind, name, first, second);
    e->type = type;
    return e;
}

static sql_type type_of_part(size_t column) {
    if (column == SQL_PARTITION || column == SQL_OFFSET) return SQL_TYPE_INTEGER;
    if (column == SQL_TIMESTAMP || column == SQL_WINDOW_START || column == SQL_WINDOW_END) return SQL_TYPE_MILLIS;
    if (column == SQL_NULLS) return SQL_TYPE_BYTES;
    return column == SQL_HEADERS ? SQL_TYPE_JSON : column < SQL_FIRST_FIELD ? SQL_TYPE_TEXT : SQL_TYPE_ANY;
}

sql_expr *cnk_sql_typed_column(sql_tree *t, const char *at, sql_from *from, size_t number) {
    sql_expr *e = cnk_sql_expr_column(t, at, from, number);
    if (!cnk_sql_ok(t->budget)) return e;
    if (from->table) {
        e->type = type_of_part(number);
        e->is_bigint = number == SQL_OFFSET;
        e->name = from->table->columns[number].name;
        return e;
    }
    const sql_expr *source = (from->query ? from->query->first->results : from->column_names).at[number];
    e->type = source->type;
    e->name = source->name;
    e->sense = source->sense;
    e->is_bigint = source->is_bigint;
    e->is_double = source->is_double;
    e->has_scale = source->has_scale;
    e->scale = source->scale;
    return e;
}

sql_expr *cnk_sql_typed_result(sql_tree *t, const sql_expr *like, sql_expr *value) {
    sql_expr *result = cnk_sql_expr_result(t, value, like->name);
    result->label = like->label;
    return result;
}

sql_expr *cnk_sql_join_conditions(sql_tree *t, const char *op, sql_exprs all) {
    if (!cnk_sql_tree_goes_on(t)) return cnk_sql_expr(t, EXPR_NULL, NULL, "");
    if (all.count == 1) return all.at[0];
    const size_t first = all.count <= 8 ? all.count - 1 : all.count / 2;
    return cnk_sql_typed(t, SQL_TYPE_BOOLEAN, EXPR_INFIX, op,
                         cnk_sql_join_conditions(t, op, (sql_exprs){all.at, first}),
                         cnk_sql_join_conditions(t, op, (sql_exprs){all.at + first, all.count - first}));
}

sql_expr *cnk_sql_refuse_typed(sql_tree *t, const char *at, const char *text) {
    const char *point = strstr(text, ". ");
    const int first = (int)(point ? (size_t)(point - text) : strlen(text));
    cnk_sql_refuse(t, at, "%.*s" SQL_PLACE "%s", first, text, text + first);
    return cnk_sql_expr(t, EXPR_NULL, at, "");
}

const char *cnk_sql_describe(sql_tree *t, const sql_expr *e) {
    int line, column;
    if (e->kind == EXPR_COLUMN && e->name[0]) return cnk_sql_tree_print(t, "\"%.60s\"", e->name);
    cnk_sql_tree_place(t, e->at, &line, &column);
    return cnk_sql_tree_print(t, "the value at line %d, column %d", line, column);
}

/* ---- readings --------------------------------------------------------------------------------------------------------- */

/* Returns NULL if the reading has something to warn of, which it does when it runs. */
static sql_expr *read_constant(sql_tree *t, const sql_expr *e, sql_reading how) {
    char why[SQL_READING_TEXT_BYTES];
    sql_buffer room = {0};
    cnk_sql_value value = e->value;
    const sql_outcome outcome = cnk_sql_read(t->budget, how, &value, &room);
    if (outcome == SQL_READ && value.type >= CNK_SQL_TEXT) value.text.p = cnk_sql_tree_text(t, value.text);
    cnk_sql_buffer_free(t->budget, &room);

    const bool is_misspelled = outcome == SQL_UNEQUAL && e->type == SQL_TYPE_LITERAL && t->budget->is_checked;
    if (outcome != SQL_UNREADABLE && !is_misspelled)
        return outcome == SQL_READ ? cnk_sql_constant(t, e->at, how.to, value) : NULL;

    cnk_sql_reading_explain(how, &e->value, why);
    return cnk_sql_refuse_typed(t, e->at, why);
}

static bool passes_rows(const sql_query *q) {
    const sql_select *s = q->first;
    return q->is_typed && !s->next && !s->is_distinct && !s->is_grouped && s->results.count < SQL_RESULTS_MAX / 2;
}

static sql_expr *way_at(sql_tree *t, const sql_expr *plain, size_t column, sql_reading how) {
    sql_expr *way = cnk_sql_expr_column(t, plain->at, plain->from, column);
    way->type = how.to;
    way->name = plain->name;
    return way;
}

static const sql_reading as_recorded = {.from = SQL_TYPE_NULL, .to = SQL_TYPE_ANY};

static sql_expr *source_of_guess(sql_tree *t, const sql_expr *way) {
    const sql_column *column = &way->from->table->columns[way->number];
    return column->is_guess ? way_at(t, way, column->source, as_recorded) : NULL;
}

/* Returns the column in which the reader gives this reading of a column, or NULL. Subqueries pass it on. */
static sql_expr *way_of(sql_tree *t, const sql_expr *e, sql_reading how, bool defers) {
    const bool wants_source = how.from == as_recorded.from;
    if (wants_source && cnk_sql_expr_is(e, EXPR_CALL, SQL_CHECK_FUNCTION)) e = e->args.at[0];
    if (e->kind != EXPR_COLUMN || (e->type != how.from && !wants_source) || !cnk_sql_tree_goes_on(t)) return NULL;

    sql_from *f = e->from;
    if (f->table && wants_source) return source_of_guess(t, e);
    if (f->table) {
        const int column = cnk_sql_way_add(t->budget, f->table, e->number, how, defers);
        return column < 0 ? NULL : way_at(t, e, (size_t)column, how);
    }
    if (!f->query || !passes_rows(f->query)) return NULL;
    sql_exprs *results = &f->query->first->results;
    sql_expr *inner = way_of(t, cnk_sql_expr_value(results->at[e->number]), how, cnk_sql_reading_can_fail(how));
    size_t place = 0;
    if (!inner) return NULL;
    while (place < results->count && !cnk_sql_expr_equals(t, results->at[place], inner)) place++;
    if (place == results->count) {
        sql_expr *result = cnk_sql_expr_result(t, inner, "");
        result->is_hidden = true;
        cnk_sql_exprs_add(t, results, result);
    }
    return way_at(t, e, place, how);
}

sql_expr *cnk_sql_unguessed(sql_tree *t, sql_expr *e) {
    const bool may_be_guess = t->budget->is_checked && (e->type == SQL_TYPE_TEXT || cnk_sql_is_instant(e->type));
    sql_expr *source = may_be_guess ? way_of(t, e, as_recorded, false) : NULL;
    return source ? source : e;
}

/* An unreadable value fails when SQLite takes it from the table. But SQLite may take it early, to sort rows or to store a subquery.
 * So where a condition could spare the value, the column defers its error to a call. */
static sql_expr *read_column(const sql_typing *in, const sql_expr *e, sql_reading how) {
    const sql_from *item = in->select ? in->select->from : NULL;
    while (item && item != e->from) item = item->next;
    const bool can_fail = cnk_sql_reading_can_fail(how);
    const bool defers = can_fail && (!item || !item->table || (in->is_guarded && in->stage != SQL_STAGE_FILTER));
    const bool has_one_value = !in->is_grouped || (in->is_group_term && in->tree->budget->is_checked);
    sql_expr *way = has_one_value ? way_of(in->tree, e, how, defers) : NULL;
    if (!way) return NULL;
    return defers ? cnk_sql_typed(in->tree, how.to, EXPR_CALL, SQL_CHECK_FUNCTION, way, NULL) : way;
}

static sql_expr *read_in_sqlite(sql_tree *t, sql_expr *e, sql_reading how) {
    const cnk_sql_value code = cnk_sql_integer(cnk_sql_reading_code(how));
    const char *name = cnk_sql_describe(t, e);
    sql_expr *call =
        cnk_sql_typed(t, how.to, EXPR_CALL, SQL_READ_FUNCTION, e, cnk_sql_constant(t, e->at, SQL_TYPE_INTEGER, code));
    cnk_sql_expr_add(t, call, cnk_sql_constant(t, e->at, SQL_TYPE_TEXT, cnk_sql_text(name, strlen(name))));
    return call;
}

sql_expr *cnk_sql_retyped(sql_tree *t, const sql_expr *e, sql_type type) {
    sql_expr *copy = cnk_sql_expr(t, EXPR_NULL, e->at, "");
    if (cnk_sql_ok(t->budget)) *copy = *e;
    copy->was_decimal |= e->type == SQL_TYPE_DECIMAL && type == SQL_TYPE_ANY;
    copy->was_integer |= e->type == SQL_TYPE_INTEGER && type == SQL_TYPE_ANY;
    copy->sense = e->type == type ? e->sense : SQL_SENSE_PLAIN;
    copy->type = type;
    return copy;
}

/* A session sees milliseconds as a timestamptz, also inside a text or JSON. */
static bool spells_millis(const sql_tree *t, sql_reading how) {
    return cnk_sql_has_column_types(t) && how.from == SQL_TYPE_MILLIS && how.use < SQL_USE_EQUAL &&
           (how.to == SQL_TYPE_TEXT || how.to == SQL_TYPE_ANY);
}

sql_expr *cnk_sql_read_by(const sql_typing *in, sql_expr *e, sql_reading how) {
    sql_tree *t = in->tree;
    sql_expr *read = NULL;
    if (!cnk_sql_tree_goes_on(t)) return e;
    cnk_sql_parameter_use(t, e, how.to, NULL);
    if (how.to == SQL_TYPE_JSON && how.use == SQL_USE_VALUE) { /* a guessed text is a string, and no JSON */
        e = cnk_sql_unguessed(t, e);
        how.from = (uint8_t)e->type;
    }
    if (spells_millis(t, how)) {
        how.from = SQL_TYPE_TIMESTAMPTZ;
        e = cnk_sql_read_as(in, e, SQL_TYPE_TIMESTAMPTZ);
    }
    if (how.to == SQL_TYPE_TEXT && e->type == SQL_TYPE_DECIMAL && e->has_scale) {
        how.has_scale = true;
        how.scale = e->scale;
    }
    how.is_exact = t->budget->is_checked;
    how.cuts |= how.to == SQL_TYPE_TEXT && how.use == SQL_USE_VALUE && !how.is_brief && t->dialect == CNK_SQL_RELEASED;
    if (!cnk_sql_reading_changes(how)) return e->type == how.to ? e : cnk_sql_retyped(t, e, how.to);
    if (e->kind == EXPR_VALUE && (read = read_constant(t, e, how)) != NULL) return read;

    const bool spells =
        (how.to == SQL_TYPE_TEXT || how.to == SQL_TYPE_BYTES) && how.use < SQL_USE_EQUAL && !how.is_uuid;
    how.keeps_digits = (spells || (how.to == SQL_TYPE_JSON && how.use < SQL_USE_EQUAL)) && cnk_sql_keeps_digits(t);

    if (e->kind == EXPR_COLUMN) read = read_column(in, e, how);
    if (!read) read = read_in_sqlite(t, spells ? cnk_sql_digits_for_text(in, e) : e, how);
    read->can_fail |= cnk_sql_reading_can_fail(how);
    return read;
}

sql_expr *cnk_sql_read_as(const sql_typing *in, sql_expr *e, sql_type type) {
    if (e->type == type) return e;
    if (cnk_sql_type_distance(cnk_sql_operand(e), type) < 0 && type != SQL_TYPE_AMOUNT &&
        !(type == SQL_TYPE_MILLIS && cnk_sql_counts(e->type)))
        return cnk_sql_refuse_typed(in->tree, e->at,
                                    cnk_sql_tree_print(in->tree,
                                                       "a value of the type %s stands where %s is needed. Write a CAST",
                                                       cnk_sql_type_name(e->type), cnk_sql_type_name(type)));
    return cnk_sql_read_by(in, e, (sql_reading){.from = (uint8_t)e->type, .to = (uint8_t)type});
}

sql_expr *cnk_sql_read_uuid(const sql_typing *in, sql_expr *e, sql_use use) {
    const sql_reading how = {.from = (uint8_t)e->type, .to = SQL_TYPE_TEXT, .use = (uint8_t)use, .is_uuid = true};
    sql_expr *uuid = cnk_sql_retyped(in->tree, cnk_sql_read_by(in, e, how), SQL_TYPE_TEXT);
    uuid->sense = SQL_SENSE_UUID;
    return uuid;
}

sql_expr *cnk_sql_with_warning(const sql_typing *in, sql_expr *e, const char *text) {
    return cnk_sql_call(in, e->at, " warn", e,
                        cnk_sql_constant(in->tree, e->at, SQL_TYPE_TEXT, cnk_sql_text(text, strlen(text))));
}

static bool has_one_form(sql_tree *t, const sql_expr *e) {
    return cnk_sql_assume_without(t, e, SQL_SEEN_NO_BOOLEAN) || cnk_sql_assume_without(t, e, SQL_SEEN_NO_SECONDS) ||
           cnk_sql_assume_without(t, e, SQL_SEEN_NO_MILLIS);
}

/* Most fields have only numbers, only plain texts, or one form of booleans or times. */
bool cnk_sql_is_key(sql_tree *t, const sql_expr *e, sql_use use) {
    if (use == SQL_USE_EQUAL)
        return (cnk_sql_is_exact_type(e->type) && !t->budget->is_checked) || cnk_sql_assume_without(t, e, SQL_KEYED) ||
               has_one_form(t, e);
    return cnk_sql_assume_without(t, e, SQL_NOT_NUMBER) ||
           cnk_sql_assume_without(t, e, SQL_NOT_PLAIN_TEXT | SQL_SEEN_NUMERAL) || has_one_form(t, e);
}

static sql_expr *key_of(const sql_typing *in, sql_expr *e, sql_use use) {
    const sql_reading how = cnk_sql_key_of(e->type, use);
    if (e->kind == EXPR_VALUE || !cnk_sql_reading_changes(how) || cnk_sql_is_key(in->tree, e, use)) return e;
    if (use == SQL_USE_ORDER && cnk_sql_is_document(e)) return cnk_sql_call(in, e->at, " rank", e, NULL);
    if (use == SQL_USE_ORDER && cnk_sql_is_exact_type(e->type) && in->tree->budget->is_checked)
        return read_in_sqlite(in->tree, e, cnk_sql_key_of(SQL_TYPE_ANY, use)); /* see keys.c */

    /* Only the call sees all values that are sorted, and notices mixed types. */
    return use == SQL_USE_ORDER ? read_in_sqlite(in->tree, e, how) : cnk_sql_read_by(in, e, how);
}

static const sql_declared_field *stated_member(const sql_table *table, const char *path) {
    const size_t len = strlen(path);
    const sql_declared_field *first = NULL;

    for (const sql_declared_field *it = table->declared ? table->declared->fields : NULL; it; it = it->next)
        if (it->stated && strncmp(it->path, path, len) == 0 && it->path[len] == '.')
            first = it; /* the newest comes first */
    return first;
}

void cnk_sql_check_order(sql_tree *t, const sql_expr *e) {
    sql_exprs origins = {0};
    if (e->type != SQL_TYPE_ANY || !t->budget->is_checked) return;

    if (cnk_sql_has_shown(t, e, CNK_SQL_HAS_NUMBERS)) cnk_sql_doubt_lists(t, e, SQL_SEEN_NUMERAL, false);

    cnk_sql_origins_add(t, e, &origins);
    for (size_t i = 0; i < origins.count && cnk_sql_ok(t->budget); i++) {
        const sql_column *field = cnk_sql_origin_field(origins.at[i]);
        const sql_declared_field *member = field ? stated_member(origins.at[i]->from->table, field->path) : NULL;
        if (member)
            cnk_sql_refuse(t, e->at,
                           "%.60s is a record, which has no order" SQL_PLACE ". Name its fields, such as %.80s",
                           field->path, member->path);
    }
}

sql_expr *cnk_sql_key(const sql_typing *in, sql_expr *e, sql_use use) {
    if (use == SQL_USE_ORDER) cnk_sql_check_order(in->tree, e);

    sql_expr *key = key_of(in, e, use);
    if (use == SQL_USE_EQUAL) cnk_sql_equality_among(in->tree, key);
    return key;
}

sql_expr *cnk_sql_compared(sql_tree *t, sql_expr *e) {
    if (e->type != SQL_TYPE_ANY) return e;

    const bool is_field = e->kind == EXPR_COLUMN && e->from->table && !e->from->table->columns[e->number].source;
    if (!is_field) e = read_in_sqlite(t, e, cnk_sql_key_of(e->type, SQL_USE_VALUE));
    cnk_sql_equality_among(t, e);
    return e;
}

sql_expr *cnk_sql_order_by(const sql_typing *in, const sql_expr *term, sql_expr *key) {
    sql_expr *typed = cnk_sql_expr_of(in->tree, EXPR_ORDER, "", key, NULL);
    typed->is_descending = term->is_descending;
    typed->nulls = !term->nulls && in->tree->dialect == CNK_SQL_POSTGRES ? SQL_NULLS_LAST : term->nulls;
    if (!term->nulls && in->tree->request->is_strict)
        typed->nulls = term->is_descending ? SQL_NULLS_FIRST : SQL_NULLS_LAST;
    return typed;
}

sql_type cnk_sql_common_type(const sql_exprs *branches) {
    sql_type type = SQL_TYPE_NULL;
    for (int literals = 0; literals < 2; literals++)
        for (size_t i = 0; i < branches->count; i++)
            if ((branches->at[i]->type == SQL_TYPE_LITERAL) == literals)
                type = cnk_sql_type_common(type, cnk_sql_operand(branches->at[i]));
    return type;
}

sql_sense cnk_sql_sense_among(const sql_exprs *values, sql_type type) {
    for (size_t i = 0; i < values->count; i++)
        if (values->at[i]->type == type && values->at[i]->sense) return values->at[i]->sense;
    return SQL_SENSE_PLAIN;
}

bool cnk_sql_has_bigint(const sql_exprs *values) {
    for (size_t i = 0; i < values->count; i++)
        if (values->at[i]->type == SQL_TYPE_INTEGER ? values->at[i]->is_bigint : values->at[i]->type == SQL_TYPE_MILLIS)
            return true;
    return false;
}
