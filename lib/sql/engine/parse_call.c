/* Calls, windows and casts. The standard's forms with keywords, such as EXTRACT(day FROM t), become plain calls. */
#include "sql/engine/parser.h"

/* ---- types ---------------------------------------------------------------------------------------------------------- */

static void parse_type_numbers(sql_parser *p, sql_expr *cast) {
    if (!cnk_sql_take(p, "(")) return;
    do {
        sql_expr *number = cnk_sql_parse_term(p);
        if (number->kind != EXPR_NUMBER) cnk_sql_refuse(p->tree, number->at, "a type takes only numbers" SQL_PLACE);
        cnk_sql_expr_add(p->tree, cast, number);
    } while (cnk_sql_take(p, ","));
    cnk_sql_expect(p, ")");
}

static void parse_type_suffix(sql_parser *p, sql_expr *cast) {
    static const struct {
        const char *heads, *suffix;
    } suffixes[] = {{"double", "precision"},
                    {"char character", "varying"},
                    {"time timestamp", "with time zone"},
                    {"time timestamp", "without time zone"}};
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        if (cnk_sql_is_among(cnk_text_of(cast->name), suffixes[i].heads) && cnk_sql_take(p, suffixes[i].suffix))
            cast->name = cnk_sql_tree_print(p->tree, "%s %s", cast->name, suffixes[i].suffix);
}

/* To the lexer, [] is an empty name. In a stored view it stays an alias where it can be one. */
static bool sees_brackets(const sql_parser *p) {
    const cnk_sql_request *r = p->tree->request;
    sql_lexer ahead = p->l;
    if (r->dialect == CNK_SQL_UNTYPED || p->l.kind != SQL_QUOTED || *p->l.begin != '[' || p->l.text.len) return false;

    cnk_sql_lex_next(&ahead);
    return !r->for_view || r->defines_view || cnk_sql_lex_sees(ahead, ")");
}

sql_expr *cnk_sql_parse_type(sql_parser *p, sql_expr *value) {
    (void)cnk_sql_take(p, "pg_catalog .");
    sql_expr *cast = cnk_sql_expr_of(p->tree, EXPR_CAST, cnk_sql_lowered(p->tree, cnk_sql_parse_name(p)), value, NULL);
    cast->is_new_form = true;
    parse_type_suffix(p, cast);
    parse_type_numbers(p, cast);
    parse_type_suffix(p, cast);
    if (sees_brackets(p)) cast->name = cnk_sql_tree_print(p->tree, "%s[%s]", cast->name, cnk_sql_parse_token(p));
    return cast;
}

/* In SQLite, a type is any words. */
static sql_expr *parse_cast(sql_parser *p, const char *at, bool is_trying) {
    sql_expr *value = cnk_sql_parse_expr(p);
    cnk_sql_expect(p, "AS");
    sql_expr *cast = cnk_sql_parse_type(p, value);
    while (cnk_sql_sees_name(p) && strlen(cast->name) < SQL_NAME_BYTES_MAX)
        cast->name = cnk_sql_tree_print(p->tree, "%s %s", cast->name, cnk_sql_lowered(p->tree, cnk_sql_parse_token(p)));
    parse_type_numbers(p, cast);
    cnk_sql_expect(p, ")");
    cast->at = at;
    cast->is_new_form = cast->is_trying = is_trying;
    return cast;
}

static bool has_digit(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (text.p[i] >= '0' && text.p[i] <= '9') return true;
    return false;
}

/* To SQLite, date 'Day' is a field with an alias. So the text of a time must have a digit, or be one of PostgreSQL's words. */
static bool sees_typed_literal(const sql_parser *p) {
    const char *words =
        p->tree->dialect == CNK_SQL_UNTYPED ? "" : "epoch now today tomorrow yesterday infinity -infinity";
    sql_parser ahead = *p;
    const bool is_time = cnk_sql_sees_one_of(p, "date time timestamp timestamptz interval");
    if (!is_time && !cnk_sql_sees_one_of(p, "json jsonb numeric decimal bool boolean bytea uuid")) return false;
    cnk_sql_lex_next(&ahead.l);
    if (cnk_sql_take(&ahead, "with time zone") || cnk_sql_take(&ahead, "without time zone")) return true;
    if (cnk_sql_sees(p, "interval") && cnk_sql_lex_number(&ahead.l, &(cnk_text){0})) return true;
    return ahead.l.kind == SQL_STRING && (is_time ? has_digit(ahead.l.text) || cnk_sql_is_among(ahead.l.text, words)
                                                  : p->tree->dialect != CNK_SQL_UNTYPED);
}

sql_expr *cnk_sql_parse_typed_literal(sql_parser *p) {
    static const char units[] = "year years month months week weeks day days hour hours minute minutes second seconds "
                                "millisecond milliseconds microsecond microseconds";
    cnk_text number;
    if (!sees_typed_literal(p)) return NULL;
    sql_expr *text = cnk_sql_expr(p->tree, EXPR_STRING, p->l.begin, ""), *cast = cnk_sql_parse_type(p, text);
    if (cnk_sql_lex_number(&p->l, &number))
        text->name = cnk_sql_tree_text(p->tree, number);
    else if (p->l.kind == SQL_STRING)
        text->name = cnk_sql_parse_token(p);
    else
        cnk_sql_syntax_error(p, "Write the value in single quotes");
    if (strcmp(cast->name, "interval") == 0 && cnk_sql_sees_one_of(p, units)) {
        if (strspn(text->name, "+-.0123456789 ") != strlen(text->name))
            cnk_sql_syntax_error(p, "Write all units inside the quotes: INTERVAL '1 day 2 hours'");
        text->name = cnk_sql_tree_print(p->tree, "%s %s", text->name, cnk_sql_lowered(p->tree, cnk_sql_parse_token(p)));
    }
    return cast;
}

/* ---- windows -------------------------------------------------------------------------------------------------------- */

static const char *take_first_of(sql_parser *p, const char *const *choices) {
    while (*choices && !cnk_sql_take(p, *choices)) choices++;
    return *choices;
}

static void add_words(sql_parser *p, sql_expr *frame, const char *words) {
    if (words) cnk_sql_expr_add(p->tree, frame, cnk_sql_expr(p->tree, EXPR_WORDS, p->l.begin, words));
}

static void parse_bound(sql_parser *p, sql_expr *frame) {
    static const char *const fixed[] = {"UNBOUNDED PRECEDING", "UNBOUNDED FOLLOWING", "CURRENT ROW", NULL};
    static const char *const sides[] = {"PRECEDING", "FOLLOWING", NULL};
    const char *words = take_first_of(p, fixed);
    if (!words) {
        cnk_sql_expr_add(p->tree, frame, cnk_sql_parse_term(p));
        words = take_first_of(p, sides);
    }
    if (!words) cnk_sql_expect(p, "PRECEDING");
    add_words(p, frame, words);
}

static sql_expr *parse_frame(sql_parser *p) {
    static const char *const units[] = {"ROWS", "RANGE", "GROUPS", NULL};
    static const char *const exclusions[] = {"EXCLUDE NO OTHERS", "EXCLUDE CURRENT ROW", "EXCLUDE GROUP",
                                             "EXCLUDE TIES", NULL};
    const char *at = p->l.begin, *unit = take_first_of(p, units);
    if (!unit) return NULL;
    sql_expr *frame = cnk_sql_expr(p->tree, EXPR_WORDS, at, unit);
    if (cnk_sql_take(p, "BETWEEN")) {
        add_words(p, frame, "BETWEEN");
        parse_bound(p, frame);
        cnk_sql_expect(p, "AND");
        add_words(p, frame, "AND");
    }
    parse_bound(p, frame);
    add_words(p, frame, take_first_of(p, exclusions));
    return frame;
}

sql_expr *cnk_sql_parse_window(sql_parser *p) {
    sql_expr *w = cnk_sql_expr(p->tree, EXPR_WINDOW, p->l.begin, NULL);
    cnk_sql_expect(p, "(");
    if (cnk_sql_sees_name(p) && !cnk_sql_sees_one_of(p, "PARTITION ROWS RANGE GROUPS")) w->name = cnk_sql_parse_name(p);
    if (cnk_sql_take(p, "PARTITION BY")) cnk_sql_parse_exprs(p, &w->args);
    if (cnk_sql_take(p, "ORDER BY")) cnk_sql_parse_order(p, &w->order);
    w->filter = parse_frame(p);
    cnk_sql_expect(p, ")");
    return w;
}

/* ---- calls ---------------------------------------------------------------------------------------------------------- */

static void parse_arguments(sql_parser *p, sql_expr *call) {
    do cnk_sql_expr_add(p->tree, call, cnk_sql_parse_expr(p));
    while (cnk_sql_take(p, ","));
}

static void parse_extract(sql_parser *p, sql_expr *call) {
    const char *at = p->l.begin, *part = cnk_sql_lowered(p->tree, cnk_sql_parse_name(p));
    cnk_sql_expr_add(p->tree, call, cnk_sql_expr(p->tree, EXPR_STRING, at, part));
    if (!cnk_sql_take(p, ",")) cnk_sql_expect(p, "FROM");
    cnk_sql_expr_add(p->tree, call, cnk_sql_parse_expr(p));
}

static void parse_position(sql_parser *p, sql_expr *call) {
    sql_expr *part = cnk_sql_parse_term(p);
    cnk_sql_expect(p, "IN");
    call->name = "strpos";
    cnk_sql_expr_add(p->tree, call, cnk_sql_parse_expr(p));
    cnk_sql_expr_add(p->tree, call, part);
}

static void parse_substring(sql_parser *p, sql_expr *call) {
    parse_arguments(p, call);
    call->is_new_form = cnk_sql_sees(p, "FROM") || cnk_sql_sees(p, "FOR");
    if (cnk_sql_take(p, "FROM"))
        cnk_sql_expr_add(p->tree, call, cnk_sql_parse_expr(p));
    else if (cnk_sql_sees(p, "FOR"))
        cnk_sql_expr_add(p->tree, call, cnk_sql_expr(p->tree, EXPR_NUMBER, p->l.begin, "1"));
    if (cnk_sql_take(p, "FOR")) cnk_sql_expr_add(p->tree, call, cnk_sql_parse_expr(p));
}

static void parse_overlay(sql_parser *p, sql_expr *call) {
    parse_arguments(p, call);
    if (cnk_sql_take(p, "PLACING")) parse_substring(p, call);
}

static void parse_trim(sql_parser *p, sql_expr *call) {
    sql_parser ahead = *p;
    cnk_sql_lex_next(&ahead.l);
    if (cnk_sql_sees_one_of(p, "BOTH LEADING TRAILING") && ahead.l.kind != SQL_SIGN) {
        if (!cnk_sql_sees(p, "BOTH")) call->name = cnk_sql_sees(p, "LEADING") ? "ltrim" : "rtrim";
        p->l = ahead.l;
    }
    sql_expr *first = cnk_sql_sees(p, "FROM") ? NULL : cnk_sql_parse_expr(p);
    if (cnk_sql_take(p, "FROM")) cnk_sql_expr_add(p->tree, call, cnk_sql_parse_expr(p));
    if (first) cnk_sql_expr_add(p->tree, call, first);
    if (cnk_sql_take(p, ",")) parse_arguments(p, call);
}

static void parse_inside(sql_parser *p, sql_expr *call) {
    static const struct {
        const char *name;
        void (*parse)(sql_parser *p, sql_expr *call);
    } forms[] = {{"extract", parse_extract},
                 {"overlay", parse_overlay},
                 {"position", parse_position},
                 {"substring", parse_substring},
                 {"trim", parse_trim}};
    size_t i = 0;
    call->is_distinct = !cnk_sql_take(p, "ALL") && cnk_sql_take(p, "DISTINCT");
    if (cnk_sql_take(p, "*") || cnk_sql_sees(p, ")")) return;
    while (i < sizeof forms / sizeof *forms && strcmp(call->name, forms[i].name) != 0) i++;
    (i < sizeof forms / sizeof *forms ? forms[i].parse : parse_arguments)(p, call);
    if (cnk_sql_take(p, "ORDER BY")) cnk_sql_parse_order(p, &call->order);
}

static void parse_clauses(sql_parser *p, sql_expr *call) {
    if (call->order.count == 0 && cnk_sql_take(p, "WITHIN GROUP ( ORDER BY")) {
        call->is_within_group = true;
        cnk_sql_parse_order(p, &call->order);
        cnk_sql_expect(p, ")");
    }
    if (cnk_sql_take(p, "FILTER ( WHERE")) {
        call->filter = cnk_sql_parse_expr(p);
        cnk_sql_expect(p, ")");
    }
    sql_parser ahead = *p;
    if (!cnk_sql_take(&ahead, "OVER") || (!cnk_sql_sees(&ahead, "(") && !cnk_sql_sees_name(&ahead))) return;
    p->l = ahead.l;
    call->over = cnk_sql_sees(p, "(") ? cnk_sql_parse_window(p)
                                      : cnk_sql_expr(p->tree, EXPR_WINDOW, ahead.l.begin, cnk_sql_parse_name(p));
}

sql_expr *cnk_sql_parse_call(sql_parser *p, const char *at, const char *name) {
    if (cnk_sql_is_among(cnk_text_of(name), "cast try_cast")) return parse_cast(p, at, name[0] == 't');
    if (cnk_sql_is_among(cnk_text_of(name), "topic latest tumble hop session"))
        cnk_sql_refuse(p->tree, at,
                       "topic(), latest(), tumble(), hop() and session() are tables. Write %s() behind FROM or JOIN, "
                       "not" SQL_PLACE,
                       name);
    sql_expr *call = cnk_sql_expr(p->tree, EXPR_CALL, at, name);
    parse_inside(p, call);
    cnk_sql_expect(p, ")");
    parse_clauses(p, call);
    return call;
}
