/* Cuts a statement into tokens. It knows SQLite's quotes and comments, and no grammar. */
#ifndef CNK_SQL_LEXER_H
#define CNK_SQL_LEXER_H

#include "platform/base/bytes.h"

typedef enum sql_token_kind { SQL_END, SQL_WORD, SQL_QUOTED, SQL_STRING, SQL_SIGN } sql_token_kind;

typedef struct sql_lexer { /* stands on a token; a copy looks ahead */
    sql_token_kind kind;
    cnk_text text;            /* without its outer quotes */
    const char *begin, *next; /* with them */
    const char *end;
} sql_lexer;

/* Returns a lexer that borrows the statement, and stands on its first token. */
sql_lexer cnk_sql_lex(cnk_text statement);
/* Moves to the next token, or to SQL_END. */
void cnk_sql_lex_next(sql_lexer *l);
/* Moves behind these words or signs, such as "GROUP BY", if they follow in any case. Returns whether they do. */
bool cnk_sql_lex_take(sql_lexer *l, const char *words);
/* Returns whether these words or signs follow, and does not move. */
static inline bool cnk_sql_lex_sees(sql_lexer l, const char *words) { return cnk_sql_lex_take(&l, words); }
/* Takes a word, a quoted name or a string. Returns false at any other token. */
bool cnk_sql_lex_name(sql_lexer *l, cnk_text *ret_name);
/* Takes a topic's name like cnk_sql_lex_name, but a word may contain '-' and '.'. */
bool cnk_sql_lex_topic(sql_lexer *l, cnk_text *ret_name);
/* Takes signs that stand side by side, such as "->>". Returns false if they do not follow. */
bool cnk_sql_lex_sign(sql_lexer *l, const char *sign);
/* Takes a number such as 1, 1.5, .5e-3 or 0xff. Returns false if none follows. */
bool cnk_sql_lex_number(sql_lexer *l, cnk_text *ret_number);
/* Goes on with the first token at or behind this byte. */
void cnk_sql_lex_move(sql_lexer *l, const char *to);
/* Returns whether two names are equal. The case of ASCII letters does not matter. */
bool cnk_sql_same_name(cnk_text a, cnk_text b);
/* Returns whether the word is one of the list's, which have a blank between them. Case is ignored. */
bool cnk_sql_is_among(cnk_text word, const char *list);
/* Converts A to Z to lower case, and returns any other value unchanged. */
static inline int cnk_sql_lower(int c) { return c >= 'A' && c <= 'Z' ? c + 32 : c; }

#endif
