/* Finds the type under which a result leaves the port. For the type any it follows the expression back to its fields, and
 * collects the kinds of their sampled values. Text holds every value, so it stands for all doubt. */
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/binder.h"
#include "sql/engine/calls.h"
#include "sql/engine/datum.h"
#include "sql/engine/declared.h"
#include "sql/engine/typer.h"

#define KIND(type) (1u << SQL_TYPE_##type)
#define NUMBERS (KIND(INTEGER) | KIND(DECIMAL))
#define TIMES (KIND(DATE) | KIND(TIMESTAMP) | KIND(TIMESTAMPTZ))

static unsigned kinds_of(sql_tree *t, const sql_expr *e);

static bool is_dynamic(sql_type type) { return type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT; }
static bool lies_in(unsigned kinds, unsigned all) { return kinds && !(kinds & ~all); }

static unsigned kinds_of_query(sql_tree *t, sql_query *q, size_t column) {
    unsigned kinds = 0;
    if (q->is_traced) return 0;
    q->is_traced = true;
    for (const sql_select *s = q->first; s; s = s->next) kinds |= kinds_of(t, s->results.at[column]);
    q->is_traced = false;
    return kinds;
}

static unsigned kinds_of_column(sql_tree *t, const sql_expr *e) {
    const sql_table *table = e->from->table;
    if (e->from->query) return kinds_of_query(t, e->from->query, e->number);
    const sql_declared_field *field = table ? cnk_sql_declared_field(table, table->columns[e->number].path) : NULL;
    if (t->ignores_sample && table && e->number >= SQL_FIRST_FIELD && !cnk_sql_known_type(field)) return KIND(ANY);
    if (field) return cnk_sql_declared_kinds(field);
    if (table && e->number >= SQL_FIRST_FIELD) return 0;
    return table && e->number >= SQL_PARTITION && e->number <= SQL_TIMESTAMP ? KIND(INTEGER) : KIND(TEXT);
}

static bool keeps_integers(const sql_expr *call) {
    const cnk_text name = cnk_text_of(call->function->name);
    return cnk_sql_is_among(name, "+ - * / % mod abs") || (cnk_text_is(name, "sum") && call->type == SQL_TYPE_NUMBER);
}

/* An amount is a number, a time or an interval, as its operands decide. */
static unsigned kinds_of_amount(sql_tree *t, const sql_expr *e) {
    unsigned kinds = 0;
    for (size_t i = 0; i < e->args.count; i++) kinds |= kinds_of(t, e->args.at[i]);
    if (kinds == KIND(INTEGER) && keeps_integers(e)) return kinds;
    if (lies_in(kinds, NUMBERS | KIND(FLOAT))) return KIND(DECIMAL);
    const bool subtracts = strcmp(e->function->name, "-") == 0 && e->args.count == 2;
    if (lies_in(kinds, KIND(INTERVAL)) || (subtracts && lies_in(kinds, KIND(TIMESTAMPTZ)))) return KIND(INTERVAL);
    return KIND(TEXT);
}

/* The elements of a list are known only where the statement builds it. */
static unsigned kinds_of_elements(sql_tree *t, const sql_expr *list) {
    while (list && list->kind == EXPR_COLUMN && list->from->query && !list->from->query->first->next)
        list = cnk_sql_expr_value(list->from->query->first->results.at[list->number]);

    const char *names = list && list->function ? list->function->name : "";
    const bool collects = t->budget->is_checked && cnk_sql_is_among(cnk_text_of("array_agg"), names);
    if (!collects && !cnk_sql_is_among(cnk_text_of("json_array"), names)) return KIND(TEXT);

    unsigned kinds = 0;
    for (size_t i = 0; i < (collects ? 1 : list->args.count); i++) kinds |= kinds_of(t, list->args.at[i]);
    return lies_in(kinds, NUMBERS | KIND(BOOLEAN)) ? kinds : KIND(TEXT);
}

static unsigned kinds_of_items(sql_tree *t, const sql_expr *item) {
    const sql_from *f = item->args.at[0]->from;
    const sql_expr *list = f && f->args.count == 1 && !cnk_sql_names_match(f->name, "json_tree") ? f->args.at[0] : NULL;
    return kinds_of_elements(t, list && list->args.count > 0 ? list->args.at[0]
                                                             : list); /* inside cnk_sql_watch_elements */
}

static unsigned kinds_of_call(sql_tree *t, const sql_expr *e) {
    const char *result = strrchr(e->function->types, ' ') + 1;
    unsigned kinds = 0;
    if (strcmp(e->function->name, " item") == 0) return kinds_of_items(t, e);
    if (strcmp(e->function->name, " subscript") == 0 && t->budget->is_checked)
        return kinds_of_elements(t, e->args.at[0]);
    if (keeps_integers(e)) return kinds_of_amount(t, e);
    if (t->ignores_sample && cnk_sql_is_among(cnk_text_of(e->function->name), "gcd lcm")) return KIND(INTEGER);
    if (cnk_sql_is_among(cnk_text_of(result), "integer number decimal float numeric fraction")) return KIND(DECIMAL);
    if (e->type == SQL_TYPE_AMOUNT) return kinds_of_amount(t, e);
    if (!cnk_sql_is_among(cnk_text_of(result), "same all plain sortable")) return KIND(TEXT);
    for (size_t i = 0; i < e->args.count; i++)
        if (is_dynamic(e->args.at[i]->type) || e->args.at[i]->type == SQL_TYPE_NUMBER)
            kinds |= kinds_of(t, e->args.at[i]);
    return kinds;
}

static unsigned kinds_of_case(sql_tree *t, const sql_expr *e) {
    unsigned kinds = kinds_of(t, e->args.at[e->args.count - 1]);
    for (size_t i = 2 - e->args.count % 2; i < e->args.count; i += 2) kinds |= kinds_of(t, e->args.at[i]);
    return kinds;
}

static unsigned kinds_of_type(sql_type type) {
    if (type == SQL_TYPE_NULL) return 0;
    if (type == SQL_TYPE_NUMBER) return KIND(DECIMAL);
    return type == SQL_TYPE_MILLIS ? KIND(INTEGER) : type == SQL_TYPE_LITERAL ? KIND(TEXT) : 1u << type;
}

static unsigned kinds_of_sources(sql_tree *t, const sql_expr *e) {
    if (e->function) return kinds_of_call(t, e);
    switch (e->kind) {
    case EXPR_VALUE: return kinds_of_type(cnk_sql_kind_of(e->value));
    case EXPR_COLUMN: return kinds_of_column(t, e);
    case EXPR_SUBQUERY: return kinds_of_query(t, e->query, 0);
    case EXPR_CASE: return kinds_of_case(t, e);
    case EXPR_ALIAS:
    case EXPR_RESULT:
    case EXPR_CALL:
    case EXPR_TEMPLATE: return e->args.count ? kinds_of(t, e->args.at[0]) : KIND(TEXT); /* these pass it on */
    default: return KIND(TEXT);
    }
}

static unsigned kinds_of(sql_tree *t, const sql_expr *e) {
    if (!cnk_sql_tree_goes_on(t)) return 0;
    if (!is_dynamic(e->type) && e->type != SQL_TYPE_NUMBER) return kinds_of_type(e->type);
    if (t->ignores_sample && e->was_decimal) return KIND(DECIMAL);
    if (t->ignores_sample && e->was_integer) return KIND(INTEGER);

    const unsigned kinds = kinds_of_sources(t, e);
    return e->type == SQL_TYPE_NUMBER && kinds & ~KIND(INTEGER) ? KIND(DECIMAL) : kinds;
}

sql_type cnk_sql_type_of_kinds(unsigned kinds) {
    if (kinds > KIND(ANY) && !(kinds & (kinds - 1))) return (sql_type)__builtin_ctz(kinds);
    if (lies_in(kinds, TIMES)) return kinds & KIND(TIMESTAMPTZ) ? SQL_TYPE_TIMESTAMPTZ : SQL_TYPE_TIMESTAMP;
    return lies_in(kinds, NUMBERS) ? SQL_TYPE_DECIMAL : SQL_TYPE_TEXT;
}

static sql_type type_of(const sql_expr *e, unsigned kinds) {
    if (e->type == SQL_TYPE_MILLIS || kinds == KIND(MILLIS)) return SQL_TYPE_TIMESTAMPTZ;
    return e->type == SQL_TYPE_NUMBER && !kinds ? SQL_TYPE_DECIMAL : cnk_sql_type_of_kinds(kinds);
}

sql_type cnk_sql_shown_type(sql_tree *t, const sql_expr *e) { return type_of(e, kinds_of(t, e)); }

bool cnk_sql_is_surely_whole(sql_tree *t, const sql_expr *e) {
    t->ignores_sample = true;
    const unsigned kinds = kinds_of(t, e);
    t->ignores_sample = false;
    return !(kinds & ~KIND(INTEGER));
}

/* Returns the oid of a type that is narrower than the engine's, or 0. Arithmetic has 64 bits here, so it gives none. */
static uint32_t narrow_oid(const sql_query *q, size_t column) {
    const sql_expr *e = cnk_sql_expr_value(q->first->results.at[column]);
    const sql_type type = e->type;
    if (type == SQL_TYPE_TEXT && q->first->results.at[column]->sense == SQL_SENSE_UUID) return SQL_OID_UUID;
    bool is_combined = q->first->next != NULL;
    while (!e->oid && !e->is_bigint && e->kind == EXPR_COLUMN && e->from->query) {
        is_combined |= e->from->query->first->next != NULL;
        e = cnk_sql_expr_value(e->from->query->first->results.at[e->number]);
    }
    if (type == SQL_TYPE_TEXT && e->oid == SQL_OID_CHAR) return e->oid;
    if (is_combined || type != SQL_TYPE_INTEGER || e->is_bigint) return 0;
    const sql_function *f = e->function;
    return f && (strstr(f->name, "length") || strcmp(f->types, "date, date -> integer") == 0) ? SQL_OID_INT4 : e->oid;
}

sql_result cnk_sql_shown_result(sql_tree *t, size_t column) {
    const sql_expr *e = t->query->first->results.at[column];
    uint32_t oid = narrow_oid(t->query, column);
    const unsigned kinds = kinds_of_query(t, t->query, column);
    if (!oid) oid = cnk_sql_pg_type_for(type_of(e, kinds))->oid;
    return (sql_result){cnk_sql_query_label(t->query, column), e->type, oid, e->has_scale ? e->scale : 0,
                        e->type == SQL_TYPE_AMOUNT ? type_of(e, kinds) == SQL_TYPE_TEXT
                                                   : e->type == SQL_TYPE_ANY && !kinds};
}

void cnk_sql_parameter_use(sql_tree *t, const sql_expr *e, sql_type use, const sql_expr *beside) {
    if (e->kind != EXPR_VALUE || !e->number || !cnk_sql_ok(t->budget)) return;
    uint32_t *oid = &t->request->session->parameter_oids[e->number - 1];
    sql_type type = use == SQL_TYPE_MILLIS ? SQL_TYPE_TIMESTAMPTZ : use;
    if (use <= SQL_TYPE_AMOUNT || use == SQL_TYPE_NUMBER) type = beside ? cnk_sql_shown_type(t, beside) : SQL_TYPE_NULL;
    if (use == SQL_TYPE_NUMBER && type != SQL_TYPE_INTEGER) type = SQL_TYPE_DECIMAL;

    /* A price may be whole by chance, and some drivers cut 15.5 to fit a bigint. */
    if (type == SQL_TYPE_INTEGER && use != SQL_TYPE_INTEGER && beside && !cnk_sql_is_surely_whole(t, beside))
        type = SQL_TYPE_DECIMAL;
    if (*oid || type == SQL_TYPE_NULL) return;
    const sql_pg_type *it =
        beside && beside->sense == SQL_SENSE_UUID ? cnk_sql_pg_type_of_oid(SQL_OID_UUID) : cnk_sql_pg_type_for(type);
    *oid = e->is_list ? it->array_oid : it->oid;
}

bool cnk_sql_value_fits(sql_reading how, const cnk_sql_value *value) {
    if (how.to == how.from || how.to == SQL_TYPE_TEXT) return true;
    const unsigned kind = 1u << (is_dynamic(how.from) ? cnk_sql_kind_of(*value) : how.from);
    switch (how.to) {
    case SQL_TYPE_INTEGER:
    case SQL_TYPE_DECIMAL:
    case SQL_TYPE_FLOAT: return kind & (NUMBERS | KIND(NUMBER) | KIND(FLOAT));
    case SQL_TYPE_JSON: return kind & (NUMBERS | KIND(JSON) | KIND(BOOLEAN));
    case SQL_TYPE_TIMESTAMP: return kind & (is_dynamic(how.from) ? TIMES ^ KIND(TIMESTAMPTZ) : TIMES | KIND(MILLIS));
    case SQL_TYPE_TIMESTAMPTZ: return kind & (TIMES | KIND(MILLIS));
    default: return kind & 1u << how.to;
    }
}
