/* The conditions for one part of a typed query, and the words that say how it was read. */
#ifndef CNK_SEARCH_TYPED_H
#define CNK_SEARCH_TYPED_H

#include "search/match/lexer.h"
#include "search/match/query.h"

enum { CNK_TYPED_LEAVES_MAX = 16 }; /* for one part */

/* Appends to `reading`. NULL: the part has nothing to look for, or an error. */
search_node *cnk_typed_part(search_builder *b, const lexeme *part, cnk_writer *reading);
/* Records that have the text as it is written, with its case and its punctuation. NULL: it has no word, or an error. */
search_node *cnk_typed_literal(search_builder *b, cnk_text text);

#endif
