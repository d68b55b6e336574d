/* The tokens and constants of .proto text. After an error, the lexer stays at the end. */
#ifndef CNK_SCHEMA_PROTO_TEXT_H
#define CNK_SCHEMA_PROTO_TEXT_H

#include "schemas/schema/proto_node.h"

typedef struct cnk_proto_lexer {
    cnk_schema_walk *w;
    const char *p, *end;
    cnk_text token; /* a word, a number, a string with its quotes, or one sign. Empty: the end */
    unsigned line;
} cnk_proto_lexer;

cnk_proto_lexer cnk_proto_lexer_of(cnk_schema_walk *w, cnk_text text);
bool cnk_proto_at(const cnk_proto_lexer *l, const char *token);
bool cnk_proto_at_string(const cnk_proto_lexer *l);
bool cnk_proto_at_word(const cnk_proto_lexer *l);
bool cnk_proto_accept(cnk_proto_lexer *l, const char *token);
void cnk_proto_expect(cnk_proto_lexer *l, const char *token);
void cnk_proto_unexpected(cnk_proto_lexer *l, const char *wanted);
/* Returns whether a block goes on. Skips empty statements, and the closing token. */
bool cnk_proto_before(cnk_proto_lexer *l, const char *closing);

/* The results live in the arena, and are empty on failure. */
const char *cnk_proto_take_word(cnk_proto_lexer *l);
const char *cnk_proto_take_name(cnk_proto_lexer *l); /* words with dots */
cnk_text cnk_proto_take_string(cnk_proto_lexer *l);
int32_t cnk_proto_take_integer(cnk_proto_lexer *l);
void cnk_proto_take_constant(cnk_proto_lexer *l, cnk_proto_option *option);
void cnk_proto_take_option(cnk_proto_lexer *l, cnk_proto_options *options); /* name = value */

bool cnk_proto_is_word(const char *text);
/* Checks a constant against its type, which is no enum. Sets its value, and gives its text the canonical spelling. */
void cnk_proto_read_constant(cnk_schema_walk *w, cnk_proto_option *option, int type);
cnk_text cnk_proto_spell_number(cnk_schema_walk *w, int type, uint64_t value);
/* Escapes as protoc does. With `utf8`, whole characters and apostrophes stay as they are. */
const char *cnk_proto_escape(cnk_schema_walk *w, cnk_text text, bool utf8);

#endif
