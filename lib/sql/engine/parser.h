/* Reads a statement by recursive descent: all of SQLite's SELECT, and the usual forms of PostgreSQL's.
 * After an error the lexer stands at the end, so every loop ends. */
#ifndef CNK_SQL_PARSER_H
#define CNK_SQL_PARSER_H

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/tree.h"

/* The tree has its budget, text and dialect. */
bool cnk_sql_parse(sql_tree *t);

/* ---- shared by parser.c, parse_query.c, parse_table.c, parse_expr.c and parse_call.c ------------------------------------ */

typedef struct sql_parser {
    sql_tree *tree;
    sql_lexer l;
    size_t parameter_count;
    const sql_exprs *arguments; /* in a text of pg_forms.h; otherwise NULL */
} sql_parser;

static inline bool cnk_sql_take(sql_parser *p, const char *words) { return cnk_sql_lex_take(&p->l, words); }
static inline bool cnk_sql_sees(const sql_parser *p, const char *words) { return cnk_sql_lex_sees(p->l, words); }
bool cnk_sql_sees_one_of(const sql_parser *p, const char *words);
bool cnk_sql_sees_name(const sql_parser *p);
bool cnk_sql_sees_query(const sql_parser *p);
void cnk_sql_expect(sql_parser *p, const char *words);
bool cnk_sql_parser_goes_on(sql_parser *p);
void cnk_sql_syntax_error(sql_parser *p, const char *remedy); /* at the token. Without a remedy it looks for one */

const char *cnk_sql_parse_token(sql_parser *p);         /* takes any token, and returns it without quotes */
const char *cnk_sql_parse_name(sql_parser *p);          /* or a string */
const char *cnk_sql_parse_alias(sql_parser *p);         /* NULL: none */
void cnk_sql_parse_names(sql_parser *p, sql_exprs *to); /* with their parentheses */

sql_query *cnk_sql_parse_query(sql_parser *p);
void cnk_sql_parse_order(sql_parser *p, sql_exprs *to);     /* behind ORDER BY */
sql_query *cnk_sql_query_over(sql_tree *t, sql_from *from); /* SELECT * FROM it */
sql_from *cnk_sql_parse_table_call(sql_parser *p);          /* NULL: none follows */
sql_from *cnk_sql_parse_table(sql_parser *p);               /* a name or a call, without an alias */

sql_expr *cnk_sql_parse_expr(sql_parser *p);
sql_expr *cnk_sql_parse_term(sql_parser *p); /* an expression that ends before a comparison, IN or LIKE */
void cnk_sql_parse_exprs(sql_parser *p, sql_exprs *to);
sql_expr *cnk_sql_parse_call(sql_parser *p, const char *at, const char *name); /* behind its ( */
sql_expr *cnk_sql_parse_window(sql_parser *p);                                 /* with its parentheses */
sql_expr *cnk_sql_parse_type(sql_parser *p, sql_expr *value);                  /* behind ::. Returns the cast */
sql_expr *cnk_sql_parse_typed_literal(sql_parser *p);                          /* NULL: none follows */

#endif
