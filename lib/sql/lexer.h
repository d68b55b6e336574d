/* Cuts a statement into tokens. It knows SQLite's quotes and comments, and no grammar. */
#ifndef CNK_SQL_LEXER_H
#define CNK_SQL_LEXER_H

#include "sql/datum.h"

typedef enum sql_token_kind { SQL_END, SQL_WORD, SQL_QUOTED, SQL_STRING, SQL_SIGN } sql_token_kind;

typedef struct sql_lexer { /* stands on a token; a copy looks ahead */
    sql_token_kind kind;
    cnk_text text;            /* without its outer quotes */
    const char *begin, *next; /* with them */
    const char *end;
} sql_lexer;

sql_lexer cnk_sql_lex(cnk_text statement);
void cnk_sql_lex_next(sql_lexer *l);
/* If these words or signs follow, in any case, moves behind them: "GROUP BY". */
bool cnk_sql_lex_take(sql_lexer *l, const char *words);
static inline bool cnk_sql_lex_sees(sql_lexer l, const char *words) { return cnk_sql_lex_take(&l, words); }
bool cnk_sql_lex_name(sql_lexer *l, cnk_text *ret_name);     /* takes a word, a quoted name or a string */
bool cnk_sql_lex_topic(sql_lexer *l, cnk_text *ret_name);    /* likewise; a word may contain - and . */
bool cnk_sql_lex_sign(sql_lexer *l, const char *sign);       /* takes signs that stand side by side: "->>" */
bool cnk_sql_lex_number(sql_lexer *l, cnk_text *ret_number); /* takes 1, 1.5, .5e-3 or 0xff */
void cnk_sql_lex_move(sql_lexer *l, const char *to);         /* goes on with the first token at or behind this byte */
bool cnk_sql_same_name(cnk_text a, cnk_text b);              /* the case of ASCII does not matter */
static inline int cnk_sql_lower(int c) { return c >= 'A' && c <= 'Z' ? c + 32 : c; }

#endif
