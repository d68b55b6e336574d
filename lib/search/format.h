/* The format of a split, for those who write one (run.c, merge.c) and read one (find.c, merge.c). README.md has the bytes. */
#ifndef CNK_SEARCH_FORMAT_H
#define CNK_SEARCH_FORMAT_H

#include "search/term.h"

enum { SPLIT_ROW_BYTES = 24, SPLIT_HEAD_BYTES = 80, SPLIT_VERSION = 2 };

static inline size_t cnk_split_bitmap(uint32_t documents) { return ((size_t)documents + 7) / 8; }

/* ---- write.c ------------------------------------------------------------------------------------------------------ */

typedef struct split_writer {
    cnk_writer blocks;    /* the caller may empty it whenever `open` is false, and adds its length to `passed` */
    cnk_writer directory; /* whole after the end; errors stay in these two */
    uint64_t passed;
    size_t block_bytes, block; /* block: where the open one begins */
    bool open;
    uint32_t documents, block_count;
    search_term before;
} split_writer;

/* The caller has made both writers. */
void cnk_split_write_begin(split_writer *w, uint32_t documents, size_t block_bytes);
/* Terms ascend, and so do the documents of each. */
void cnk_split_write_term(split_writer *w, search_term term, const uint32_t *documents, const uint8_t *impacts,
                          uint32_t count);
void cnk_split_write_end(split_writer *w, const cnk_split_place *place, const int64_t *starts, const bool *unknown);

/* ---- split.c ------------------------------------------------------------------------------------------------------ */

typedef struct split_cursor { /* zeroed, but for the first three */
    const cnk_split *split;
    cnk_split_read *read;
    void *arg;
    uint32_t next, end; /* blocks that are left */
    uint8_t *block;     /* the caller frees it */
    size_t block_room;
    cnk_reader rest;
    uint8_t bytes[TERM_BYTES];
    search_term term;
    int error;
} split_cursor;

/* The blocks that may have terms from `low` to `high` are [*ret_first, *ret_end). */
void cnk_split_blocks(const cnk_split *split, search_term low, search_term high, uint32_t *ret_first,
                      uint32_t *ret_end);
cnk_split_piece cnk_split_block(const cnk_split *split, uint32_t block); /* unchecked */
void cnk_cursor_seek(split_cursor *c, search_term low, search_term high);
bool cnk_cursor_next(split_cursor *c); /* false: the end, or c->error. cnk_cursor_list has to follow */
/* The term's postings: how many. `documents` has room for all of the split's; NULL: they are passed over. */
uint32_t cnk_cursor_list(split_cursor *c, uint32_t *documents, const uint8_t **ret_impacts);
/* Where each document begins, and whether every query scans it. ECORRUPT. */
int cnk_split_documents(const cnk_split *split, int64_t *ret_starts, bool *ret_unknown);

#endif
