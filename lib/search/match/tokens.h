/* Turns a record into its values and their terms. The index keeps these, and match.c judges by the same rules.
 *
 * The terms of a value depend on its text alone:
 *
 *     a number by JSON's rules, quoted or not   one term: CNK_TERM_MARK and its shortest spelling (#5 for 5.0, #1000 for 1e3, #-0.5)
 *     null, [] and {}                           one term: #null, #[], #{}
 *     any other text                            its words in lower case (text.h)
 *
 * A term's position is its place among the terms of its value. A phrase stands within one value. Nothing is allocated; one thread at a time. */
#ifndef CNK_SEARCH_TOKENS_H
#define CNK_SEARCH_TOKENS_H

#include "search/match/values.h"

enum {
    CNK_TOKENS_RECORD_MAX = 1 << 20, /* bytes of key, headers and value */
    CNK_TOKENS_BINARY_MAX = 1 << 16, /* bytes of a value that is no text */
    CNK_TOKENS_VALUES_MAX = 1 << 16,
    CNK_TOKENS_TERMS_MAX = 1 << 18,
    CNK_TOKENS_BYTES = 4 << 20, /* of all paths, terms and unescaped texts */
    CNK_TOKENS_PADDING = 16     /* so many bytes behind a term may be read */
};

typedef enum token_kind {
    TOKEN_TEXT,
    TOKEN_NUMBER,
    TOKEN_EMPTY, /* null, [] or {}. It is no value for columns, and adds nothing to the length */
    TOKEN_PIECE  /* text within binary data: in no column or length, and with only its first and last term */
} token_kind;

typedef struct token_value {
    token_kind kind;
    search_part part;      /* KEY, HEADER or VALUE. With the path it is the field */
    cnk_text path, text;   /* the text is as it was written, without JSON's escapes */
    uint32_t first, count; /* of `terms` */
} token_value;

typedef struct cnk_tokens { /* large; needs no initialisation */
    uint32_t value_count, term_count;
    uint32_t length; /* for scores: the terms of texts and numbers */
    bool has_pieces; /* a match has the terms that it needs, but only the record can confirm it */
    bool is_broken;  /* the value begins as a JSON object and is none. Only a scan reports that */
    token_value values[CNK_TOKENS_VALUES_MAX];
    cnk_text terms[CNK_TOKENS_TERMS_MAX];
    /* private */
    cnk_matcher matcher;
    uint8_t unescaped[CNK_TOKENS_RECORD_MAX];
    uint8_t bytes[CNK_TOKENS_BYTES + CNK_TOKENS_PADDING];
} cnk_tokens;

/* Splits a record into values and terms. The result lives until the next call. False: the record exceeds a limit, so
 * every query has to scan it. */
bool cnk_tokens_read(cnk_tokens *tokens, const cnk_record *record);

#endif
