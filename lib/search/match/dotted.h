/* Dotted words: words that Unicode's UAX 29, and so Elasticsearch, keeps together, such as mail.example.com, 192.0.2.7 and can't.
 * The index has only their parts, so records decide about them. Any thread. */
#ifndef CNK_SEARCH_DOTTED_H
#define CNK_SEARCH_DOTTED_H

#include "search/match/text.h"

/* Works like cnk_compound_next, but a point or an apostrophe joins two letters or two digits, a colon joins letters, and a comma or
 * a semicolon joins digits. */
bool cnk_dotted_next(const uint8_t **p, const uint8_t *end, cnk_text *ret_word);
/* Returns whether punctuation joins a word and the next one of its text. */
bool cnk_dotted_joins(cnk_text word, cnk_text next);
/* Returns the number of words that cnk_dotted_next would find. */
size_t cnk_dotted_count(cnk_text text);
/* Returns false if the text has no character that could join words. */
bool cnk_dotted_may_be_in(cnk_text text);

#endif
