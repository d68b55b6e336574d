/* Finds the row of calls.h for typed arguments, and builds its call. */
#include "platform/sql_syntax/lexer.h"
#include "sql/engine/declared.h"
#include "sql/engine/typer.h"

/* Not inlined, since its arrays would lie in each frame of the recursion. The match lives in the pool. */
__attribute__((noinline)) static sql_match *find(sql_tree *t, const char *at, const char *name, const sql_exprs *args) {
    sql_operand operands[SQL_ARGUMENTS_MAX];
    char why[2 * sizeof t->budget->error.text];
    if (args->count > SQL_ARGUMENTS_MAX)
        cnk_sql_refuse(t, at, "a call has more than %d arguments" SQL_PLACE, SQL_ARGUMENTS_MAX);
    if (!t->match) t->match = cnk_sql_pool_take(t->budget, &t->pool, sizeof *t->match);
    if (!cnk_sql_work(t->budget, 5000) || !cnk_sql_ok(t->budget)) return NULL;
    for (size_t i = 0; i < args->count; i++) operands[i] = cnk_sql_operand(args->at[i]);
    if (cnk_sql_function_find(cnk_text_of(name), operands, args->count, t->match) == SQL_FOUND) return t->match;
    cnk_sql_function_explain(cnk_text_of(name), operands, args->count, why, sizeof why);
    (void)cnk_sql_refuse_typed(t, at, why);
    return NULL;
}

/* (a + b) * c becomes one call, since SQLite can nest only few. */
static sql_expr *chained(sql_tree *t, sql_expr *call, unsigned link) {
    const sql_expr *first = call->args.count == 2 ? call->args.at[0] : NULL;
    call->links = link && first ? cnk_sql_tree_print(t, "%u", link) : NULL;
    if (!call->links || !first->links || first->args.count + 2 >= SQL_ARGUMENTS_MAX) return call;

    /* digits.c and shown_types.c must still find the elements of a list, and a decimal with its scale. */
    if (call->type == SQL_TYPE_JSON && first->type != SQL_TYPE_JSON && t->budget->is_checked) return call;
    if (first->sense == SQL_SENSE_ARRAY || (first->scale > 0 && call->type == SQL_TYPE_ANY)) return call;

    sql_expr *second = call->args.at[1];
    call->links = cnk_sql_tree_print(t, "%s,%s", first->links, call->links);
    call->name = cnk_sql_tree_print(t, "f('%s', $1+)", call->links);
    call->args = (sql_exprs){0};
    call->height = 1;
    for (size_t i = 0; i < first->args.count; i++) cnk_sql_expr_add(t, call, first->args.at[i]);
    cnk_sql_expr_add(t, call, second);
    return call;
}

/* The digits behind the point show when a decimal becomes text. */
static void note_scale(sql_expr *call, const char *name, const sql_exprs *args) {
    const sql_expr *a = args->count ? args->at[0] : NULL, *b = args->count > 1 ? args->at[1] : NULL;
    if (call->type != SQL_TYPE_DECIMAL || !a) return;
    if (cnk_sql_is_among(cnk_text_of(name), "round trunc") && b && b->kind == EXPR_VALUE &&
        b->type == SQL_TYPE_INTEGER) {
        call->has_scale = b->value.integer <= 38;
        call->scale = (int16_t)(call->has_scale && b->value.integer > 0 ? b->value.integer : 0);
    } else if (cnk_sql_is_among(cnk_text_of(name), "round trunc floor ceil ceiling") && !b) {
        call->has_scale = true;
    } else if (cnk_sql_is_among(cnk_text_of(name), "+ - * % mod abs sum min max")) {
        const int other = b ? b->scale : 0, scale = name[0] == '*'     ? a->scale + other
                                                    : a->scale > other ? a->scale
                                                                       : other;
        call->has_scale = (a->has_scale || a->type == SQL_TYPE_INTEGER) &&
                          (!b || b->has_scale || b->type == SQL_TYPE_INTEGER) && scale <= 38;
        call->scale = (int16_t)(call->has_scale ? scale : 0);
    }
}

/* PostgreSQL computes date_part() and the roots and powers of integers as floats. They stay decimals here, to show no .0 */
static void note_double(const sql_tree *t, sql_expr *call, const char *name, const sql_exprs *args) {
    bool are_whole = args->count > 0;
    if (!t->budget->is_checked || call->type != SQL_TYPE_DECIMAL) return;

    for (size_t i = 0; i < args->count; i++) {
        call->is_double |= args->at[i]->is_double;
        are_whole &= args->at[i]->type == SQL_TYPE_INTEGER;
    }
    const char *of_integers =
        args->count == 1 ? "sqrt exp ln log log10 round trunc floor ceil ceiling sign" : "^ power pow";
    call->is_double |=
        strcmp(name, "date_part") == 0 || (are_whole && cnk_sql_is_among(cnk_text_of(name), of_integers));
}

static bool is_open(sql_type type) {
    return type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT || type == SQL_TYPE_NUMBER;
}

/* As in PostgreSQL, only a sum of bigints is a decimal. So 100 * sum(CASE … THEN 1 END) / count(*) drops its remainder.
 * A field with whole numbers counts as a bigint, except in the released dialect. A shift and nullif() have the width
 * of their first argument. */
static void note_width(sql_tree *t, sql_expr *call, const char *name, const sql_exprs *args) {
    const cnk_text word = cnk_text_of(name);
    const bool takes_bits = cnk_sql_is_among(word, "& | ~ << >>");
    const bool inherits = takes_bits || name[0] == '-' || !strstr(call->function->types, "-> integer");
    const sql_exprs widening = {args->at, cnk_sql_is_among(word, "<< >> nullif") ? 1 : inherits ? args->count : 0};
    call->is_bigint =
        cnk_sql_has_bigint(&widening) || cnk_sql_is_among(word, "count row_number rank dense_rank unixepoch");
    for (size_t i = 0; takes_bits && i < widening.count; i++)
        call->is_bigint |= t->dialect == CNK_SQL_POSTGRES && is_open(args->at[i]->type);
    for (size_t i = 0; call->type == SQL_TYPE_JSON && i < args->count; i++) /* of an array's elements */
        call->is_bigint |= is_open(args->at[i]->type);
    if (cnk_text_is(word, "nullif") && args->at[0]->type == SQL_TYPE_INTEGER && is_open(call->type) &&
        cnk_sql_divides_whole(t, args->at[1]))
        call->type = SQL_TYPE_INTEGER;
    if (strcmp(name, "sum") != 0 || call->is_bigint) return;
    const sql_type type = call->args.at[0]->type;
    if (type == SQL_TYPE_INTEGER || (type == SQL_TYPE_NUMBER && t->dialect == CNK_SQL_RELEASED))
        call->type = SQL_TYPE_NUMBER;
}

/* PostgreSQL spells a time only to join texts. Other functions on texts, such as LIKE, see a guessed one as it is stored. */
static sql_expr *read_argument(const sql_typing *in, const char *name, sql_expr *e, sql_reading how) {
    if (how.to == SQL_TYPE_TEXT && cnk_sql_is_instant(e->type) &&
        !cnk_sql_is_among(cnk_text_of(name), "|| concat concat_ws")) {
        e = cnk_sql_unguessed(in->tree, e);
        how.from = (uint8_t)e->type;
    }
    return cnk_sql_read_by(in, e, how);
}

sql_expr *cnk_sql_call_of(const sql_typing *in, const char *at, const char *name, const sql_exprs *args,
                          bool has_over) {
    sql_tree *t = in->tree;
    sql_match *m = find(t, at, name, args);
    sql_expr *call = cnk_sql_expr(t, EXPR_TEMPLATE, at,
                                  m ? cnk_sql_tree_text(t, cnk_text_of(has_over ? m->window_text : m->text)) : "");
    if (!m) return call;

    const bool are_alike =
        args->count == 2 && cnk_sql_is_among(cnk_text_of(name), "+ - * / % mod coalesce nullif least greatest");
    for (size_t i = 0; are_alike && i < 2; i++) cnk_sql_parameter_use(t, args->at[i], m->arguments[i].to, args->at[!i]);

    t->match = NULL; /* reading an argument may need a call too */
    for (size_t i = 0; i < args->count; i++)
        cnk_sql_expr_add(t, call, read_argument(in, name, args->at[i], m->arguments[i]));
    t->match = m;

    if (!cnk_sql_ok(t->budget)) return call;
    call->type = m->result;
    call->function = m->function;
    call->can_fail |= (m->function->flags & SQL_CAN_FAIL) != 0;
    if (name[0] == ' ' && strstr(m->function->types, "-> all")) call->sense = args->at[0]->sense;
    note_width(t, call, name, args);
    note_scale(call, name, args);
    note_double(t, call, name, args);
    if (strcmp(call->name, "($1||$2)") == 0) { /* as an operator, a long row of them needs no parentheses */
        call->kind = EXPR_INFIX;
        call->name = "||";
    }
    return chained(t, call, m->link);
}

sql_expr *cnk_sql_call(const sql_typing *in, const char *at, const char *name, sql_expr *first, sql_expr *second) {
    sql_expr *both[] = {first, second};
    return cnk_sql_call_of(in, at, name, &(sql_exprs){both, second ? 2 : 1}, false);
}
