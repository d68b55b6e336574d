/* Reads the list of one term: the documents that have it, and its positions in each. README.md has the bytes.
 *
 * A short list stands in the dictionary, and is read as a list of one block. Functions that return false or NULL leave an error in the source. */
#ifndef CNK_INDEX_POSTINGS_H
#define CNK_INDEX_POSTINGS_H

#include "search/index/dictionary.h"
#include "search/index/sequence.h"

enum {
    SHORT_LIST_MAX = 16, /* occurrences */
    SKIP_BYTES = 16,
    IMPACT_LEVELS = 3,
    BLOCK_POSITIONS = 1 << 12, /* a block ends with the document that reaches so many */
    DOCUMENT_POSITIONS_MAX = 1 << 18,
    BLOCK_POSITIONS_MAX = BLOCK_POSITIONS + DOCUMENT_POSITIONS_MAX
};

typedef struct occurrence {
    uint32_t document, position;
} occurrence;

/* Bounds the scores in a block. No document has the term more than `times` times; 255: any number. Those that have it times - i times have the
 * length class shortest[i] or more. The last level also stands for fewer times. */
typedef struct block_impact {
    uint8_t times, shortest[IMPACT_LEVELS];
} block_impact;

typedef struct postings_skip { /* a row of the skip table */
    uint32_t from, to;         /* the documents behind the block before, up to its own last one */
    block_impact impact;
    cnk_split_piece block, positions; /* in their sections */
} postings_skip;

typedef struct postings { /* zeroed, but for the source */
    split_source *source;
    uint32_t documents, blocks;
    bool apart;
    split_window skip_window, block_window, position_window;
    /* the block at hand */
    uint32_t block;
    postings_skip skip;
    bool open, has_numbers, has_starts;
    uint32_t finds; /* of documents in it */
    const uint8_t *bytes, *positions;
    sequence packed_documents, packed_ends;
    uint32_t count, position_width;
    uint32_t numbers[SEQUENCE_MAX];    /* its documents */
    uint32_t starts[SEQUENCE_MAX + 1]; /* of each document's positions, and their end */
    uint8_t short_positions[SHORT_LIST_MAX * 3 + 1];
} postings;

/* A list that stands in the dictionary. Returns the number of its occurrences; 0: an error. */
uint32_t cnk_postings_short(split_source *s, const dictionary_entry *entry, occurrence ret[SHORT_LIST_MAX]);

bool cnk_postings_open(postings *p, const dictionary_entry *entry,
                       window_ahead ahead); /* reads nothing; may be repeated */
void cnk_postings_close(postings *p);

bool cnk_postings_choose(postings *p, uint32_t block);  /* reads its row */
bool cnk_postings_seek(postings *p, uint32_t document); /* chooses the first block that reaches it, or the last block */
bool cnk_postings_open_block(postings *p);
bool cnk_postings_unpack(postings *p); /* an open block */

/* Of an open block, packed. */
static inline const uint8_t *cnk_postings_positions(postings *p) {
    if (!p->positions)
        p->positions = cnk_window_view(p->source, &p->position_window, p->skip.positions.pos, p->skip.positions.len);
    return p->positions;
}

/* Chooses the block before, if that has documents from `first` on. False also if it has none. */
static inline bool cnk_postings_back(postings *p, uint32_t first) {
    return p->skip.from > first && cnk_postings_choose(p, p->block - 1);
}

/* Sets bit i of `bitmap` if document first + i is in the list, for i below `count`. It may skip bits that `asked` lacks; NULL: it skips none. */
void cnk_postings_mark(postings *p, uint32_t first, uint32_t count, const uint64_t *asked, uint64_t *bitmap);
/* How often the document has the term. If it has it, *ret_start is the first of its positions in the block at hand. */
uint32_t cnk_postings_find(postings *p, uint32_t document, uint32_t *ret_start);

#endif
