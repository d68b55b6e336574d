/* Operators and operands, by precedence climbing. */
#include "sql/engine/parser.h"
#include "sql/engine/pg_forms.h"

typedef enum level {
    OR = 1,
    AND,
    NOT,
    IS,
    EQUAL,
    LESS,
    RANGE,
    BITS,
    SUM,
    PRODUCT,
    POWER,
    ZONE,
    CONCAT,
    COLLATE,
    SIGN,
    ARROW,
    CAST
} level;

typedef struct infix {
    const char *written, *name;
    level typed, untyped; /* PostgreSQL's level, but for ARROW; and SQLite's */
    sql_expr *(*parse)(sql_parser *p, const struct infix *op, sql_expr *left);
} infix;

static sql_expr *parse_from_level(sql_parser *p, level least);

static level level_of(const sql_parser *p, const infix *op) {
    return p->tree->dialect == CNK_SQL_UNTYPED ? op->untyped : op->typed;
}

static sql_expr *parse_right(sql_parser *p, const infix *op) { return parse_from_level(p, level_of(p, op) + 1); }
static sql_expr *negated(sql_tree *t, sql_expr *e) { return cnk_sql_expr_of(t, EXPR_PREFIX, "NOT", e, NULL); }

/* ---- operands ------------------------------------------------------------------------------------------------------- */

/* As in SQLite, ? and a new name take the number behind the greatest so far. */
static size_t number_of(const sql_parser *p, const char *name) {
    const sql_exprs *all = &p->tree->parameters;
    int64_t number = 0;
    if (name[0] == '?' && name[1]) return cnk_sql_integer_read(cnk_text_of(name + 1), &number) ? (size_t)number : 0;
    for (size_t i = 0; name[1] && i < all->count; i++)
        if (strcmp(all->at[i]->name, name) == 0) return all->at[i]->number;
    return p->parameter_count + 1;
}

static sql_expr *parse_parameter(sql_parser *p) {
    sql_tree *t = p->tree;
    const char *at = p->l.begin, *end = p->l.next;
    cnk_sql_lex_next(&p->l);
    if (*at != '$' && p->l.kind == SQL_WORD && p->l.begin == end && (*at != '?' || strchr("0123456789", *end))) {
        end = p->l.next;
        cnk_sql_lex_next(&p->l);
    }
    sql_expr *e = cnk_sql_expr(t, EXPR_PARAMETER, at, cnk_sql_tree_text(t, (cnk_text){at, (size_t)(end - at)}));
    if (*at != '?' && end == at + 1) {
        cnk_sql_lex_move(&p->l, at);
        cnk_sql_syntax_error(p, NULL);
    }
    if (!cnk_sql_work(t->budget, 5 * t->parameters.count) || !cnk_sql_ok(t->budget)) return e;
    e->number = number_of(p, e->name);
    if (e->number < 1 || e->number > SQL_PARAMETERS_MAX)
        cnk_sql_refuse(t, at, "a parameter is not among the first %d" SQL_PLACE, SQL_PARAMETERS_MAX);
    if (e->number > p->parameter_count) p->parameter_count = e->number;
    cnk_sql_exprs_add(t, &t->parameters, e);
    return e;
}

/* x'ff', or PostgreSQL's E'\n'. */
static sql_expr *parse_marked_string(sql_parser *p) {
    const char *at = p->l.begin;
    cnk_sql_lex_next(&p->l);
    sql_expr *e = cnk_sql_expr(p->tree, (*at | 32) == 'x' ? EXPR_BYTES : EXPR_STRING, at, cnk_sql_parse_token(p));
    const size_t len = strlen(e->name);
    if (e->kind == EXPR_BYTES && (len % 2 || strspn(e->name, "0123456789abcdefABCDEF") != len))
        cnk_sql_refuse(p->tree, at, "these are no bytes" SQL_PLACE ". Write pairs of hex digits: x'00ff'");
    if (e->kind == EXPR_STRING && strchr(e->name, '\\'))
        cnk_sql_refuse(p->tree, at, "a text has no escapes" SQL_PLACE ". Write 'a' || char(10) || 'b'");
    return e;
}

static sql_expr *parse_case(sql_parser *p, const char *at) {
    sql_tree *t = p->tree;
    sql_expr *e = cnk_sql_expr(t, EXPR_CASE, at, "");
    if (!cnk_sql_sees(p, "WHEN")) cnk_sql_expr_add(t, e, cnk_sql_parse_expr(p));
    do {
        cnk_sql_expect(p, "WHEN");
        cnk_sql_expr_add(t, e, cnk_sql_parse_expr(p));
        cnk_sql_expect(p, "THEN");
        cnk_sql_expr_add(t, e, cnk_sql_parse_expr(p));
    } while (cnk_sql_sees(p, "WHEN"));
    cnk_sql_expr_add(t, e, cnk_sql_take(p, "ELSE") ? cnk_sql_parse_expr(p) : cnk_sql_expr(t, EXPR_NULL, at, ""));
    cnk_sql_expect(p, "END");
    return e;
}

/* Behind its (. */
static sql_expr *parse_subquery(sql_parser *p, sql_expr *e) {
    e->query = cnk_sql_parse_query(p);
    cnk_sql_expect(p, ")");
    return e;
}

static sql_expr *parse_list(sql_parser *p, sql_expr *e, const char *closing) {
    if (cnk_sql_take(p, closing)) return e;
    do cnk_sql_expr_add(p->tree, e, cnk_sql_parse_expr(p));
    while (cnk_sql_take(p, ","));
    cnk_sql_expect(p, closing);
    return e;
}

static sql_expr *parse_parenthesized(sql_parser *p, const char *at) {
    if (cnk_sql_sees_query(p)) return parse_subquery(p, cnk_sql_expr(p->tree, EXPR_SUBQUERY, at, ""));
    sql_expr *e = cnk_sql_parse_expr(p);
    if (cnk_sql_take(p, ",") && !cnk_sql_sees(p, ")"))
        return parse_list(p, cnk_sql_expr_of(p->tree, EXPR_ROW, "", e, NULL), ")");
    cnk_sql_expect(p, ")");
    e->is_bare_arrow = false;
    return e;
}

/* To the lexer, [1, 2] is a name in quotes. */
static bool take_array(sql_parser *p) {
    sql_lexer ahead = p->l;
    if (p->tree->dialect == CNK_SQL_UNTYPED || !cnk_sql_lex_take(&ahead, "ARRAY") || ahead.kind == SQL_END ||
        *ahead.begin != '[')
        return false;
    cnk_sql_lex_move(&p->l, ahead.begin + 1);
    return true;
}

static sql_expr *parse_name_or_call(sql_parser *p) {
    sql_tree *t = p->tree;
    const char *at = p->l.begin;
    (void)cnk_sql_take(p, "pg_catalog .");
    sql_expr *e = cnk_sql_expr(t, EXPR_NAME, at, cnk_sql_parse_token(p));
    if (cnk_sql_take(p, "(")) return cnk_sql_parse_call(p, at, cnk_sql_lowered(t, e->name));
    if (cnk_sql_sees(p, ".")) e->number = strlen(e->name);
    while (strlen(e->name) <= 2 * (size_t)SQL_NAME_BYTES_MAX && cnk_sql_take(p, ".")) {
        const char *part = p->l.kind == SQL_WORD ? cnk_sql_parse_token(p) : cnk_sql_parse_name(p);
        e->name = cnk_sql_tree_print(t, "%s.%s", e->name, part);
    }
    cnk_sql_exprs_add(t, &t->names, e);
    return e;
}

static sql_expr *parse_word(sql_parser *p) {
    sql_tree *t = p->tree;
    const char *at = p->l.begin;
    if (cnk_sql_take(p, "NULL")) return cnk_sql_expr(t, EXPR_NULL, at, "");
    if (cnk_sql_take(p, "TRUE")) return cnk_sql_expr(t, EXPR_BOOLEAN, at, "TRUE");
    if (cnk_sql_take(p, "FALSE")) return cnk_sql_expr(t, EXPR_BOOLEAN, at, "FALSE");
    if (cnk_sql_take(p, "NOT")) return negated(t, parse_from_level(p, NOT));
    if (cnk_sql_take(p, "CASE")) return parse_case(p, at);
    if (cnk_sql_take(p, "EXISTS (")) return parse_subquery(p, cnk_sql_expr(t, EXPR_EXISTS, at, ""));
    if (take_array(p)) return parse_list(p, cnk_sql_expr(t, EXPR_CALL, at, "json_array"), "]");
    if (cnk_sql_sees_one_of(p, "current_date current_time current_timestamp") ||
        (t->dialect != CNK_SQL_UNTYPED && cnk_sql_sees(p, "localtimestamp"))) {
        sql_expr *e = cnk_sql_expr(t, EXPR_CALL, at, cnk_sql_lowered(t, cnk_sql_parse_token(p)));
        (void)cnk_sql_take(p, "( )");
        return e;
    }
    if (cnk_sql_sees_one_of(p, t->dialect == CNK_SQL_UNTYPED ? "x" : "x e") && p->l.next < p->l.end &&
        *p->l.next == '\'')
        return parse_marked_string(p);
    if (t->dialect == CNK_SQL_POSTGRES && cnk_sql_sees(p, "b") && p->l.next < p->l.end && *p->l.next == '\'')
        cnk_sql_syntax_error(p, "There are no strings of bits. Write an integer, or bytes: x'05'");
    if (t->dialect == CNK_SQL_POSTGRES && cnk_sql_sees(p, "u") && p->l.end - p->l.next > 1 &&
        memcmp(p->l.next, "&'", 2) == 0)
        cnk_sql_syntax_error(p, "Write the characters themselves, or chr(n)");
    if (*at == '$') return parse_parameter(p);
    sql_expr *literal = cnk_sql_parse_typed_literal(p);
    if (literal) return literal;
    if (!cnk_sql_sees_name(p)) cnk_sql_syntax_error(p, NULL);
    return parse_name_or_call(p);
}

static sql_expr *parse_signed(sql_parser *p) {
    sql_tree *t = p->tree;
    const char *at = p->l.begin, *sign = cnk_sql_parse_token(p);
    cnk_text number;
    if (*at == '-' && cnk_sql_lex_number(&p->l, &number))
        return cnk_sql_expr(t, EXPR_NUMBER, at, cnk_sql_tree_print(t, "-%.*s", (int)number.len, number.p));
    sql_expr *e = cnk_sql_expr_of(t, EXPR_PREFIX, sign, parse_from_level(p, SIGN), NULL);
    e->at = at;
    return e;
}

static sql_expr *parse_operand(sql_parser *p) {
    sql_tree *t = p->tree;
    const char *at = p->l.begin;
    cnk_text number;
    if (cnk_sql_lex_number(&p->l, &number)) return cnk_sql_expr(t, EXPR_NUMBER, at, cnk_sql_tree_text(t, number));
    if (p->l.kind == SQL_WORD) return parse_word(p);
    if (p->l.kind == SQL_QUOTED) return parse_name_or_call(p);
    if (p->l.kind == SQL_STRING) return cnk_sql_expr(t, EXPR_STRING, at, cnk_sql_parse_token(p));
    if (cnk_sql_take(p, "(")) return parse_parenthesized(p, at);
    if (cnk_sql_sees_one_of(p, "- + ~")) return parse_signed(p);
    if (cnk_sql_sees_one_of(p, "? : @")) return parse_parameter(p);
    cnk_sql_syntax_error(p, NULL);
    return cnk_sql_expr(t, EXPR_NULL, at, "");
}

/* ---- operators ------------------------------------------------------------------------------------------------------ */

static sql_expr *parse_plain(sql_parser *p, const infix *op, sql_expr *left) {
    return cnk_sql_expr_of(p->tree, EXPR_INFIX, op->name, left, parse_right(p, op));
}

/* To PostgreSQL, x -> 0 + 1 is x -> (0 + 1). It refuses x -> 'a' + 1. */
static sql_expr *parse_arrow(sql_parser *p, const infix *op, sql_expr *left) {
    const bool takes_name = p->l.kind == SQL_STRING;
    sql_expr *e = parse_plain(p, op, left);
    sql_lexer ahead = p->l;

    e->is_bare_arrow = true;
    if (!takes_name && cnk_sql_sees_one_of(p, "+ - * / %") && !cnk_sql_lex_sign(&ahead, "->"))
        cnk_sql_refuse_difference(p->tree, e->at, SQL_DIFFERS_ARROW_BINDING);
    return e;
}

static sql_expr *parse_in(sql_parser *p, const infix *op, sql_expr *left) {
    sql_expr *e = cnk_sql_expr_of(p->tree, EXPR_IN, "", left, NULL);
    (void)op;
    if (cnk_sql_take(p, "(")) return cnk_sql_sees_query(p) ? parse_subquery(p, e) : parse_list(p, e, ")");
    e->query = cnk_sql_query_over(p->tree, cnk_sql_parse_table(p));
    return e;
}

/* = ANY (…) is IN, and <> ALL (…) is NOT IN. */
static sql_expr *parse_comparison(sql_parser *p, const infix *op, sql_expr *left) {
    const bool is_all = cnk_sql_sees(p, "ALL (");
    if (!is_all && !cnk_sql_sees(p, "ANY (") && !cnk_sql_sees(p, "SOME (")) return parse_plain(p, op, left);
    if (strcmp(op->name, is_all ? "<>" : "=") != 0)
        cnk_sql_syntax_error(p, cnk_sql_tree_print(p->tree, "Write %s IN (SELECT x %s y FROM u)",
                                                   is_all ? "false NOT" : "true", op->name));
    cnk_sql_lex_next(&p->l);
    cnk_sql_expect(p, "(");
    sql_expr *e = cnk_sql_expr_of(p->tree, EXPR_IN, "", left, NULL);
    if (cnk_sql_sees_query(p))
        e->query = cnk_sql_parse_query(p);
    else if (p->tree->dialect != CNK_SQL_UNTYPED)
        cnk_sql_pg_any(p, e);
    else
        cnk_sql_syntax_error(
            p, cnk_sql_tree_print(p->tree,
                                  "Write CASE WHEN list IS NOT NULL THEN x %s (SELECT value FROM json_each(list)) END",
                                  is_all ? "NOT IN" : "IN"));
    cnk_sql_expect(p, ")");
    return is_all ? negated(p->tree, e) : e;
}

static sql_expr *parse_null_test(sql_parser *p, const infix *op, sql_expr *left) {
    return cnk_sql_expr_of(p->tree, EXPR_INFIX, op->name, left, cnk_sql_expr(p->tree, EXPR_NULL, left->at, ""));
}

static sql_expr *parse_is(sql_parser *p, const infix *op, sql_expr *left) {
    const bool is_typed = p->tree->dialect != CNK_SQL_UNTYPED;
    if (is_typed && cnk_sql_take(p, "UNKNOWN")) return parse_null_test(p, op, left);
    if (!is_typed || !cnk_sql_sees_one_of(p, "NULL TRUE FALSE")) return parse_plain(p, op, left);
    const bool asks_truth = !cnk_sql_sees(p, "NULL");
    sql_expr *e = cnk_sql_expr_of(p->tree, EXPR_INFIX, op->name, left, parse_operand(p));
    e->asks_truth = asks_truth;
    return e;
}

static sql_expr *parse_between(sql_parser *p, const infix *op, sql_expr *left) {
    if (cnk_sql_sees(p, "SYMMETRIC") && p->tree->dialect != CNK_SQL_UNTYPED)
        cnk_sql_syntax_error(p, "Write (x BETWEEN a AND b OR x BETWEEN b AND a)");
    sql_expr *e = cnk_sql_expr_of(p->tree, EXPR_BETWEEN, "", left, parse_from_level(p, IS));
    cnk_sql_expect(p, "AND");
    cnk_sql_expr_add(p->tree, e, parse_right(p, op));
    return e;
}

static sql_expr *parse_like(sql_parser *p, const infix *op, sql_expr *left) {
    sql_expr *e = parse_plain(p, op, left);
    if (cnk_sql_take(p, "ESCAPE")) cnk_sql_expr_add(p->tree, e, parse_right(p, op));
    return e;
}

static sql_expr *parse_unlike(sql_parser *p, const infix *op, sql_expr *left) {
    return negated(p->tree, parse_plain(p, op, left));
}

static sql_expr *parse_collate(sql_parser *p, const infix *op, sql_expr *left) {
    (void)cnk_sql_take(p, "pg_catalog .");
    const char *at = p->l.begin, *name = cnk_sql_lowered(p->tree, cnk_sql_parse_name(p));
    (void)op;
    if (strcmp(name, "default") == 0) return left;
    if (cnk_sql_is_among(cnk_text_of(name), "c posix")) name = "binary";
    if (!cnk_sql_is_among(cnk_text_of(name), "binary nocase rtrim"))
        cnk_sql_refuse(p->tree, at,
                       "no such collation: %.60s" SQL_PLACE ". Texts sort by bytes. To ignore case, write lower(x)",
                       name);
    p->tree->has_collations = true;
    return cnk_sql_expr_of(p->tree, EXPR_COLLATE, name, left, NULL);
}

static sql_expr *parse_zone(sql_parser *p, const infix *op, sql_expr *left) {
    return cnk_sql_expr_of(p->tree, EXPR_CALL, op->name, parse_right(p, op), left);
}

static sql_expr *parse_cast(sql_parser *p, const infix *op, sql_expr *left) {
    (void)op;
    return cnk_sql_parse_type(p, left);
}

/* Of two that begin alike, the longer comes first. */
static const infix operators[] = {
    {"OR", "OR", OR, OR, parse_plain},
    {"AND", "AND", AND, AND, parse_plain},
    {"IS NOT DISTINCT FROM", "IS", IS, EQUAL, parse_plain},
    {"IS DISTINCT FROM", "IS NOT", IS, EQUAL, parse_plain},
    {"IS NOT", "IS NOT", IS, EQUAL, parse_is},
    {"IS", "IS", IS, EQUAL, parse_is},
    {"ISNULL", "IS", IS, EQUAL, parse_null_test},
    {"NOTNULL", "IS NOT", IS, EQUAL, parse_null_test},
    {"NOT NULL", "IS NOT", IS, EQUAL, parse_null_test},
    {"BETWEEN", "", RANGE, EQUAL, parse_between},
    {"IN", "", RANGE, EQUAL, parse_in},
    {"LIKE", "LIKE", RANGE, EQUAL, parse_like},
    {"ILIKE", "ILIKE", RANGE, EQUAL, parse_like},
    {"SIMILAR TO", "SIMILAR TO", RANGE, EQUAL, parse_like},
    {"GLOB", "GLOB", RANGE, EQUAL, parse_plain},
    {"MATCH", "MATCH", RANGE, EQUAL, parse_plain},
    {"REGEXP", "~", RANGE, EQUAL, parse_plain},
    {"AT TIME ZONE", "timezone", ZONE, ZONE, parse_zone},
    {"COLLATE", "", COLLATE, COLLATE, parse_collate},
    {"::", "", CAST, CAST, parse_cast},
    {"->>", "->>", ARROW, CONCAT, parse_arrow},
    {"->", "->", ARROW, CONCAT, parse_arrow},
    {"#>>", "#>>", ARROW, CONCAT, parse_arrow},
    {"#>", "#>", ARROW, CONCAT, parse_arrow},
    {"@>", "@>", BITS, BITS, parse_plain},
    {"<@ ", "<@", BITS, BITS, parse_plain}, /* without the blank, @ begins a parameter */
    {"?", "?", BITS, BITS, parse_plain},
    {"||", "||", BITS, CONCAT, parse_plain},
    {"<<", "<<", BITS, BITS, parse_plain},
    {">>", ">>", BITS, BITS, parse_plain},
    {"&", "&", BITS, BITS, parse_plain},
    {"|", "|", BITS, BITS, parse_plain},
    {"!~~*", "ILIKE", BITS, BITS, parse_unlike},
    {"!~~", "LIKE", BITS, BITS, parse_unlike},
    {"~~*", "ILIKE", BITS, BITS, parse_plain},
    {"~~", "LIKE", BITS, BITS, parse_plain},
    {"!~*", "~*", BITS, BITS, parse_unlike},
    {"!~", "~", BITS, BITS, parse_unlike},
    {"~*", "~*", BITS, BITS, parse_plain},
    {"~", "~", BITS, BITS, parse_plain},
    {"==", "=", EQUAL, EQUAL, parse_comparison},
    {"=", "=", EQUAL, EQUAL, parse_comparison},
    {"<>", "<>", EQUAL, EQUAL, parse_comparison},
    {"!=", "<>", EQUAL, EQUAL, parse_comparison},
    {"<=", "<=", LESS, LESS, parse_comparison},
    {">=", ">=", LESS, LESS, parse_comparison},
    {"<", "<", LESS, LESS, parse_comparison},
    {">", ">", LESS, LESS, parse_comparison},
    {"+", "+", SUM, SUM, parse_plain},
    {"-", "-", SUM, SUM, parse_plain},
    {"*", "*", PRODUCT, PRODUCT, parse_plain},
    {"/", "/", PRODUCT, PRODUCT, parse_plain},
    {"%", "%", PRODUCT, PRODUCT, parse_plain},
    {"^", "^", POWER, POWER, parse_plain},
};

/* Takes an operator of this level or a higher one, and a NOT before it. NULL: none follows. */
static const infix *take_operator(sql_parser *p, level least, bool *ret_is_negated) {
    sql_parser ahead = *p;
    *ret_is_negated = !cnk_sql_sees(p, "NOT NULL") && cnk_sql_take(&ahead, "NOT");
    const bool is_wrapped = cnk_sql_take(&ahead, "OPERATOR ( pg_catalog .");
    if (ahead.l.kind != SQL_WORD && ahead.l.kind != SQL_SIGN) return NULL;
    for (const infix *op = operators; op < operators + sizeof operators / sizeof *operators; op++) {
        if (cnk_sql_lower(op->written[0]) != cnk_sql_lower(*ahead.l.begin)) continue;
        if (ahead.l.kind == SQL_WORD ? !cnk_sql_take(&ahead, op->written) : !cnk_sql_lex_sign(&ahead.l, op->written))
            continue;
        const bool is_alias =
            cnk_sql_sees(p, "ILIKE") && (ahead.l.kind == SQL_END || cnk_sql_sees_one_of(&ahead, ", ) FROM"));
        if (is_alias || level_of(p, op) < least || (*ret_is_negated && op->typed != RANGE)) return NULL;
        p->l = ahead.l;
        if (is_wrapped) cnk_sql_expect(p, ")");
        return op;
    }
    return NULL;
}

/* To the lexer, the [1] of list[1] is a name in quotes. With a blank before it, it is an alias. */
static sql_expr *parse_subscripts(sql_parser *p, sql_expr *e) {
    while (p->tree->dialect != CNK_SQL_UNTYPED && p->l.kind != SQL_END && *p->l.begin == '[' &&
           (uint8_t)p->l.begin[-1] > ' ' && cnk_sql_parser_goes_on(p)) {
        cnk_sql_lex_move(&p->l, p->l.begin + 1);
        e = cnk_sql_expr_of(p->tree, EXPR_INFIX, "[]", e, cnk_sql_parse_expr(p));
        if (cnk_sql_sees(p, ":"))
            cnk_sql_syntax_error(p, "A list has no slices. Write json_each(list), and a condition on key + 1");
        cnk_sql_expect(p, "]");
    }
    return e;
}

static sql_expr *parse_from_level(sql_parser *p, level least) {
    (void)cnk_sql_parser_goes_on(p);
    sql_expr *e = cnk_sql_pg_operand(p);
    e = parse_subscripts(p, cnk_sql_pg_expand(p, e ? e : parse_operand(p)));
    const infix *op;
    for (bool is_negated; cnk_sql_parser_goes_on(p) && (op = take_operator(p, least, &is_negated)) != NULL;) {
        e = cnk_sql_pg_expand(p, op->parse(p, op, e));
        if (is_negated) e = negated(p->tree, e);
    }
    return e;
}

sql_expr *cnk_sql_parse_expr(sql_parser *p) { return parse_from_level(p, OR); }
sql_expr *cnk_sql_parse_term(sql_parser *p) { return parse_from_level(p, BITS); }

void cnk_sql_parse_exprs(sql_parser *p, sql_exprs *to) {
    do cnk_sql_exprs_add(p->tree, to, cnk_sql_parse_expr(p));
    while (cnk_sql_take(p, ","));
}
