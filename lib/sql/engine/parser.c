/* Names, keywords and syntax errors. Only words that a SELECT cannot do without are reserved, since any word may be a field. */
#include "sql/engine/parser.h"

#include "sql/engine/session.h"

static const char reserved[] =
    "ALL AND AS BETWEEN CASE COLLATE DISTINCT ELSE ESCAPE EXCEPT EXISTS FROM GROUP HAVING IN "
    "INTERSECT INTO IS ISNULL JOIN LIMIT NOT NOTNULL NULL ON OR ORDER SELECT THEN UNION USING "
    "VALUES WHEN WHERE";
static const char joining[] = "CROSS FULL INNER LEFT NATURAL OUTER RIGHT";
/* These begin a clause, unless they are the last word of their item. Then they are its alias. */
static const char beginning[] = "EMIT FETCH FOR OFFSET OVERLAPS QUALIFY TABLESAMPLE WINDOW WITH";
static const char ending[] = ", ) ; EXCEPT FROM GROUP HAVING INTERSECT JOIN LIMIT ON ORDER UNION USING WHERE";

static const struct {
    const char *words, *remedy;
} foreign[] = {
    {"EMIT", "A query ends at the newest record. For a running one, write CREATE MATERIALIZED VIEW over tumble()"},
    {"TUMBLING", "Write FROM tumble(topic, _timestamp, '1h') GROUP BY window_start"},
    {"HOPPING", "Write FROM hop(topic, _timestamp, '10s', '1m') GROUP BY window_start"},
    {"SESSION (", "Write FROM session(topic, _timestamp, '5m', key) GROUP BY key, window_start"},
    {"TABLESAMPLE", "For 1 % of the rows, write WHERE random() < 0.01"},
    {"FOR", "A query locks nothing, and reads no past state. Leave this out"},
    {"INTO", "To keep the rows, write CREATE MATERIALIZED VIEW name AS SELECT"},
    {"WITH ORDINALITY", "Write json_each(list), and key + 1 for the number"},
    {"OVERLAPS", "If each end is at or after its start, write (start1 = start2 OR start1 < end2 AND start2 < end1)"},
    {">", "If this is =>, write all arguments in their order, as in make_interval(0, 0, 0, 3) for 3 days"},
    {"|", "For ?|, write x ? 'a' OR x ? 'b'"},
    {"&", "For ?&, write x ? 'a' AND x ? 'b'. For && of texts, write OR in place of AND"},
    {"* )", "Write a column in place of *, such as _offset"},
    {"-", "Write a name with - in quotes, or with _"},
};

bool cnk_sql_sees_one_of(const sql_parser *p, const char *words) {
    return (p->l.kind == SQL_WORD || p->l.kind == SQL_SIGN) && cnk_sql_is_among(p->l.text, words);
}

bool cnk_sql_sees_name(const sql_parser *p) {
    if (p->l.kind != SQL_WORD) return p->l.kind == SQL_QUOTED;
    return !strchr("$0123456789", *p->l.begin) && !cnk_sql_is_among(p->l.text, reserved);
}

bool cnk_sql_sees_query(const sql_parser *p) {
    sql_parser ahead = *p;
    if (!cnk_sql_take(&ahead, "WITH")) return cnk_sql_sees_one_of(p, "SELECT VALUES");
    return cnk_sql_sees_name(&ahead) || ahead.l.kind == SQL_STRING;
}

bool cnk_sql_parser_goes_on(sql_parser *p) {
    if (cnk_sql_tree_goes_on(p->tree)) return true;
    cnk_sql_lex_move(&p->l, p->l.end);
    return false;
}

/* Returns whether a comment ends here or further on, though none is open. */
static bool has_stray_comment_end(const sql_parser *p) {
    sql_lexer l = p->l;
    if (*l.begin == '/' && l.begin != p->tree->text.p && l.begin[-1] == '*') return true;
    for (; l.kind != SQL_END; cnk_sql_lex_next(&l))
        if (cnk_sql_lex_sign(&l, "*/")) return true;
    return false;
}

static const char *remedy_here(const sql_parser *p) {
    if (p->l.kind == SQL_SIGN && strchr("'\"`", *p->l.begin)) return "Close this quote";
    if (cnk_sql_sees(p, "#")) return "For an exclusive or, write (a | b) - (a & b)";
    if (p->l.kind != SQL_END && has_stray_comment_end(p)) return "Comments do not nest. Write -- before each line";
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        if (cnk_sql_sees(p, foreign[i].words)) return foreign[i].remedy;
    return cnk_sql_sees_one_of(p, reserved) ? "If this word is a name, write it in double quotes" : NULL;
}

static void fail(sql_parser *p, const char *remedy, const char *expected) {
    const sql_lexer *l = &p->l;
    const size_t len = (size_t)(l->next - l->begin);
    const sql_session *session = p->tree->request->session;
    if (session && session->has_syntax_error && cnk_sql_ok(p->tree->budget)) *session->has_syntax_error = true;
    if (!remedy) remedy = remedy_here(p);
    if (!remedy && expected) remedy = cnk_sql_tree_print(p->tree, "%s is missing", expected);
    if (l->kind == SQL_END)
        cnk_sql_refuse(p->tree, l->begin, "syntax error: the query ends too early" SQL_PLACE "%s%s", remedy ? ". " : "",
                       remedy ? remedy : "");
    else
        cnk_sql_refuse(p->tree, l->begin, "near \"%.*s\": syntax error" SQL_PLACE "%s%s", (int)(len < 40 ? len : 40),
                       l->begin, remedy ? ". " : "", remedy ? remedy : "");
    cnk_sql_lex_move(&p->l, l->end);
}

void cnk_sql_syntax_error(sql_parser *p, const char *remedy) { fail(p, remedy, NULL); }

void cnk_sql_expect(sql_parser *p, const char *words) {
    if (!cnk_sql_take(p, words)) fail(p, NULL, words);
}

const char *cnk_sql_parse_token(sql_parser *p) {
    const cnk_text text = p->l.text;
    const bool doubles = (p->l.kind == SQL_STRING || p->l.kind == SQL_QUOTED) && *p->l.begin != '[';
    char *plain = cnk_sql_pool_take(p->tree->budget, &p->tree->pool, text.len + 1);
    for (size_t i = 0, len = 0; plain && i < text.len; i += doubles && text.p[i] == *p->l.begin ? 2 : 1)
        plain[len++] = text.p[i];
    cnk_sql_lex_next(&p->l);
    return plain ? plain : "";
}

const char *cnk_sql_parse_name(sql_parser *p) {
    if (!cnk_sql_sees_name(p) && p->l.kind != SQL_STRING) fail(p, NULL, "A name");
    return cnk_sql_parse_token(p);
}

const char *cnk_sql_parse_alias(sql_parser *p) {
    if (cnk_sql_take(p, "AS")) {
        const bool is_keyword = cnk_sql_sees_one_of(p, reserved) && !cnk_sql_sees(p, "FROM");
        return is_keyword ? cnk_sql_parse_token(p) : cnk_sql_parse_name(p);
    }
    if ((!cnk_sql_sees_name(p) && p->l.kind != SQL_STRING) || cnk_sql_sees_one_of(p, joining)) return NULL;
    sql_parser ahead = *p;
    cnk_sql_lex_next(&ahead.l);
    const bool is_last =
        ahead.l.kind == SQL_END || cnk_sql_sees_one_of(&ahead, ending) || cnk_sql_sees_one_of(&ahead, joining);
    return is_last || !cnk_sql_sees_one_of(p, beginning) ? cnk_sql_parse_token(p) : NULL;
}

void cnk_sql_parse_names(sql_parser *p, sql_exprs *to) {
    cnk_sql_expect(p, "(");
    do {
        const char *at = p->l.begin;
        sql_expr *name = cnk_sql_expr(p->tree, EXPR_NAME, at, cnk_sql_parse_name(p));
        cnk_sql_exprs_add(p->tree, to, name);
    } while (cnk_sql_take(p, ","));
    cnk_sql_expect(p, ")");
}
