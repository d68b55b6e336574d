/* How text becomes words, and how numbers are compared. The same code reads records and queries.
 *
 * A word is a run of letters, marks, digits and '_', in lower case. Characters of scripts that are written without blanks (Han, kana, Hangul,
 * Thai, Lao, Khmer, Burmese) are words of their own, and so are pictures (emoji). Bytes that are not UTF-8, invisible characters and a
 * terminal's colours separate words. The tables come from Unicode's data (tools/unicode). */
#ifndef CNK_SEARCH_TEXT_H
#define CNK_SEARCH_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "platform/base/bytes.h"
#include "platform/base/utf8.h"

#define CNK_FORMS_MAX 4
/* Gives the characters that are the same letter as `c` in any case. Returns their number, or 0 if `c` is no part of a
 * word. */
size_t cnk_letter_forms(int32_t c, int32_t ret_forms[CNK_FORMS_MAX]);
/* Returns whether `c` is white space by JSON's rules. */
static inline bool cnk_is_blank(int c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }
/* Returns whether the text is UTF-8 without control characters but blanks and ESC. */
bool cnk_text_is_plain(cnk_text text);

/* Gives the next word from *p on, as it is written, and moves *p behind it. Returns false if there is none. */
bool cnk_word_next(const uint8_t **p, const uint8_t *end, cnk_text *ret_word);
/* Works like cnk_word_next, but the characters of Korean, of katakana, or of Thai and its neighbours stay together, as
 * in Unicode's UAX 29. */
bool cnk_compound_next(const uint8_t **p, const uint8_t *end, cnk_text *ret_compound);
/* Returns the number of words that cnk_word_next would find. */
size_t cnk_words_count(cnk_text text);
/* Writes the text in lower case, and returns the new length, which is never greater. */
size_t cnk_text_fold(cnk_text text, uint8_t *to);
/* Returns whether the word in lower case equals `folded`, or with `prefix` begins with it. */
bool cnk_word_is(cnk_text word, cnk_text folded, bool prefix);

/* A number as it is written, of any size and precision. */
typedef struct cnk_decimal {
    const char *digits, *end; /* from the first that is not 0; there may be a point in between */
    int64_t exponent;         /* 0.DIGITS times ten to this */
    bool negative, scaled;    /* scaled: written with an exponent */
} cnk_decimal;
/* Reads a number, which then points into the text. Returns false if it is none by JSON's rules. */
bool cnk_decimal_read(cnk_text text, cnk_decimal *ret);
/* Compares two numbers exactly. The result is negative if a < b, 0 if they are equal, and positive otherwise. */
int cnk_decimal_compare(const cnk_decimal *a, const cnk_decimal *b);
/* Reads a number as a double. Returns false if it is none, or too large. */
bool cnk_number_read(cnk_text text, double *ret);

#define CNK_TERM_MARK '#' /* begins each term that is no word */
#define CNK_NUMBER_TERM_MAX 96
/* Writes the term that all spellings of a number share, and returns its length. 0: the text is no number, has more than
 * 64 bytes, or its exponent is beyond 400, as that of a hexadecimal id may be. */
size_t cnk_number_term(cnk_text text, char room[CNK_NUMBER_TERM_MAX]);

#define CNK_DIGITS_MAX 24
/* Writes a number at the end of `room`, and returns the text. `places` of its digits stand behind a point. */
cnk_text cnk_digits_of(uint64_t digits, uint64_t places, bool minus, char room[CNK_DIGITS_MAX]);
/* Writes an integer at the end of `room`, and returns the text. */
static inline cnk_text cnk_digits(int64_t number, char room[CNK_DIGITS_MAX]) {
    return cnk_digits_of(number < 0 ? 0 - (uint64_t)number : (uint64_t)number, 0, number < 0, room);
}

#endif
