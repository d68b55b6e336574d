/* What a word is in the index: twelve bytes. Up to twelve of the word in lower case; of a longer one eight, and a hash of all, so that some long words
 * share a term. The order is that of the words' beginnings. */
#ifndef CNK_SEARCH_TERM_H
#define CNK_SEARCH_TERM_H

#include <string.h>

#include "base/crc32c.h"
#include "search/index.h"
#include "search/query.h"

enum { TERM_BYTES = 12, TERM_HEAD_BYTES = 8 };

typedef struct search_term {
    uint64_t head; /* the first byte is the highest */
    uint32_t tail;
} search_term;

static inline search_term cnk_term_load(const uint8_t p[TERM_BYTES]) {
    return (search_term){cnk_load_be64(p), cnk_load_be32(p + TERM_HEAD_BYTES)};
}

static inline void cnk_term_store(uint8_t p[TERM_BYTES], search_term t) {
    cnk_store_be64(p, t.head);
    cnk_store_be32(p + TERM_HEAD_BYTES, t.tail);
}

static inline int cnk_term_compare(search_term a, search_term b) {
    if (a.head != b.head) return a.head < b.head ? -1 : 1;
    return (a.tail > b.tail) - (a.tail < b.tail);
}

/* `word` is in lower case. */
static inline search_term cnk_term_of(const uint8_t *word, size_t len) {
    uint8_t bytes[TERM_BYTES] = {0};
    if (len <= TERM_BYTES) {
        memcpy(bytes, word, len);
    } else {
        memcpy(bytes, word, TERM_HEAD_BYTES);
        cnk_store_be32(bytes + TERM_HEAD_BYTES, cnk_crc32c(0, word, len) | 0xff); /* no word has that byte */
    }
    return cnk_term_load(bytes);
}

/* ---- impacts ------------------------------------------------------------------------------------------------------- */

/* An impact bounds what a term can score in a document. Its two high bits say how often one record has the term at most: 1, 2, 4, or more. The
 * six low bits are 63 less the length class of the shortest record with the term. In both, more is better; 0 is no impact. */
enum { IMPACT_TIMES = 0xc0, IMPACT_LENGTH = 0x3f, IMPACT_ANY = 0xff };

/* Scores take a record's length in words by its four highest bits. */
static inline uint32_t cnk_length_class(uint32_t words) {
    if (words < 16) return words;
    const uint32_t shift = 28 - (uint32_t)__builtin_clz(words);
    return shift * 8 + (words >> shift);
}

static inline uint32_t cnk_length_of(uint32_t length_class) {
    return length_class < 16 ? length_class : (8 + length_class % 8) << (length_class / 8 - 1);
}

static inline uint8_t cnk_impact_of(uint32_t times, uint32_t length_class) {
    const uint32_t high = times <= 2 ? times - 1 : times <= 4 ? 2 : 3;
    return (uint8_t)(high << 6 | (length_class < IMPACT_LENGTH ? IMPACT_LENGTH - length_class : 1));
}

static inline double cnk_impact_times(uint8_t impact) { return impact >= IMPACT_TIMES ? 1e10 : 1 << (impact >> 6); }
static inline uint32_t cnk_impact_length_class(uint8_t impact) { return IMPACT_LENGTH - (impact & IMPACT_LENGTH); }

static inline uint8_t cnk_impact_max(uint8_t a, uint8_t b) {
    const uint8_t a_length = a & IMPACT_LENGTH, b_length = b & IMPACT_LENGTH;
    return (uint8_t)(((a > b ? a : b) & IMPACT_TIMES) | (a_length > b_length ? a_length : b_length));
}

static inline uint8_t cnk_impact_min(uint8_t a, uint8_t b) {
    const uint8_t a_length = a & IMPACT_LENGTH, b_length = b & IMPACT_LENGTH;
    return (uint8_t)(((a < b ? a : b) & IMPACT_TIMES) | (a_length < b_length ? a_length : b_length));
}

enum { CNK_SCORING_MAX = 32 }; /* with more leaves that score, no document is passed over for its score */

/* score.c: no record of a document scores more. impacts[i * stride] is that of the query's scoring leaf i. */
float cnk_scorer_best(cnk_scorer *scorer, const uint8_t *impacts, size_t stride);

/* ---- terms.c: what a query needs ----------------------------------------------------------------------------------- */

typedef enum terms_type {
    TERMS_ANY,    /* any document may do */
    TERMS_WORD,   /* one with a term from `low` to `high` */
    TERMS_IDS,    /* one that has an offset of `leaf` */
    TERMS_ALL_OF, /* the rarest first, as far as is known */
    TERMS_ONE_OF  /* without children: none will do */
} terms_type;

typedef struct terms_node {
    terms_type type;
    search_term low, high;
    const search_leaf *leaf;
    size_t worth; /* the more, the fewer documents */
    struct terms_node *first, *next;
} terms_node;

enum {
    CNK_JUDGED_MAX = 32,    /* with more leaves the index only names records */
    CNK_COLUMNS_MAX = 16,   /* likewise, with more fields */
    CNK_ROW_VALUES_MAX = 64 /* a record with more in one field is read */
};

typedef struct terms_leaf {
    const terms_node *words;
    enum { BY_SCAN, BY_WORDS, BY_COLUMN, BY_TIMES } by; /* what can tell that a record meets it */
    size_t field;
} terms_leaf;

struct cnk_terms {
    cnk_arena arena;
    const terms_node *root;
    bool bounds; /* `scoring` has each leaf that scores */
    const terms_node *scoring[CNK_SCORING_MAX];
    size_t scoring_count;
    /* judge.c's */
    const cnk_query *query; /* NULL: the index only names records */
    terms_leaf leaves[CNK_JUDGED_MAX];
    search_field fields[CNK_COLUMNS_MAX];
    size_t field_count;
    uint32_t given; /* a bit for each field whose values the taker gets */
    bool rows;      /* the taker gets each record, and not their number alone */
    bool columns;   /* any is read */
    int error;
};

#endif
