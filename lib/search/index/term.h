/* A term of the index: a word and its field. Terms are sorted by word first, so all fields of a word lie side by side.
 *
 * A word of up to WORD_BYTES is kept whole. A longer one is cut to WORD_HEAD_BYTES, the byte 0xff and a hash, so long words may share a term. */
#ifndef CNK_INDEX_TERM_H
#define CNK_INDEX_TERM_H

#include "platform/base/crc32c.h"
#include "search/match/query.h"

enum { WORD_BYTES = 24, WORD_HEAD_BYTES = 8 };

typedef struct index_word {
    uint8_t bytes[WORD_BYTES]; /* filled up with zeros */
} index_word;

typedef struct index_term {
    index_word word;
    uint32_t field;
} index_term;

#define FIELD_NONE 0u
#define FIELD_TOTAL UINT32_MAX /* counts the records that have a word in any of its fields */

/* Words of one byte that no text has. The first two have a field. */
typedef enum index_mark {
    MARK_VALUE = 1, /* the record has a value in the field */
    MARK_EMPTY,     /* it has null, [] or {} there */
    MARK_UNKNOWN,   /* every query scans it, and the offsets up to the next record */
    MARK_PIECES,    /* it has texts within binary data: terms can rule it out, but cannot confirm it */
    MARK_UNREADABLE,
    MARK_TOMBSTONE,
    MARK_JOINED /* begins the words of cnk_joined_word, which have a field */
} index_mark;

static inline index_word cnk_mark_word(index_mark mark) { return (index_word){{(uint8_t)mark}}; }

/* Returns the word that a run has once if a word is part of a dotted word or a compound there. Both are 8 bytes, little-endian.
 * All words that begin with a digit share one, since fractions and addresses have many. */
static inline uint64_t cnk_joined_word(uint64_t head) { return ((uint8_t)head <= '9' ? '0' : head) << 8 | MARK_JOINED; }

static inline uint32_t cnk_field_id(search_part part, cnk_text path) {
    return (cnk_crc32c((uint32_t)part, path.p, path.len) & INT32_MAX) + 1;
}

static inline index_word cnk_index_word(cnk_text text) {
    index_word word = {{0}};
    memcpy(word.bytes, text.p, text.len <= WORD_BYTES ? text.len : WORD_HEAD_BYTES);
    if (text.len <= WORD_BYTES) return word;
    word.bytes[WORD_HEAD_BYTES] = 0xff;
    cnk_store_le32(word.bytes + WORD_HEAD_BYTES + 1, cnk_crc32c(0, text.p, text.len));
    return word;
}

static inline int cnk_words_compare(const index_word *a, const index_word *b) {
    for (size_t i = 0; i < WORD_BYTES; i += 8) {
        const uint64_t x = cnk_load_be64(a->bytes + i), y = cnk_load_be64(b->bytes + i);
        if (x != y) return x < y ? -1 : 1;
    }
    return 0;
}

/* The length of their common beginning. */
static inline size_t cnk_words_shared(const index_word *a, const index_word *b) {
    for (size_t i = 0; i < WORD_BYTES; i += 8) {
        const uint64_t difference = cnk_load_le64(a->bytes + i) ^ cnk_load_le64(b->bytes + i);
        if (difference) return i + (size_t)__builtin_ctzll(difference) / 8;
    }
    return WORD_BYTES;
}

static inline int cnk_term_compare(const index_term *a, const index_term *b) {
    const int order = cnk_words_compare(&a->word, &b->word);
    return order ? order : (a->field > b->field) - (a->field < b->field);
}

#endif
