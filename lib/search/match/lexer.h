/* Cuts typed or pasted text into its parts, for plain.c. Any text can be cut, also JSON that lacks its beginning or its end. */
#ifndef CNK_SEARCH_LEXER_H
#define CNK_SEARCH_LEXER_H

#include "platform/base/bytes.h"

typedef enum lexeme_kind {
    LEXEME_END,
    LEXEME_OR,
    LEXEME_NOT,
    LEXEME_OPEN, /* ( or name:( */
    LEXEME_CLOSE,
    LEXEME_VALUE /* with a name or without */
} lexeme_kind;

typedef struct lexeme { /* borrows the text */
    lexeme_kind kind;
    cnk_text all;
    cnk_text name, value; /* without their quotes, with their escapes. name.p NULL: it has none */
    cnk_text sign;        /* between them: != < <= > >=, or empty for : and = */
    bool quoted_name, quoted;
    bool apart; /* as text, the name and the value need not stand together */
} lexeme;

typedef struct cnk_lexer {
    const char *begin, *p, *end;
    lexeme_kind last;
    unsigned depth; /* of parentheses */
    bool json;      /* commas and brackets end a value */
    cnk_text list;  /* the name of the JSON list that is open */
} cnk_lexer;

cnk_lexer cnk_lexer_of(cnk_text text);
lexeme cnk_lexer_next(cnk_lexer *lexer);

#endif
