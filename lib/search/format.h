/* The format of a split, for those who write one (run.c, merge.c) and read one (find.c, judge.c, merge.c). README.md has the bytes. */
#ifndef CNK_SEARCH_FORMAT_H
#define CNK_SEARCH_FORMAT_H

#include "search/term.h"

enum { SPLIT_ROW_BYTES = 24, SPLIT_HEAD_BYTES = 80, SPLIT_VERSION = 3, RUN_DOCUMENTS_MAX = 16384 };

/* Some records of a document: bit n is the offset n behind its first. */
typedef uint16_t split_records;
enum { DOCUMENT_OFFSETS = 16, RECORDS_ALL = 0xffff, RECORDS_LONG = 0x01 };

/* A document's mark: the records that it has, and these. */
enum {
    DOCUMENT_UNKNOWN = 1 << 16, /* every query scans it, up to the next one */
    DOCUMENT_UNSURE = 1 << 17,  /* its records may lack terms that they have here, and columns say nothing of them */
    DOCUMENT_SPARSE = 1 << 18   /* in the directory alone: its records follow */
};

static inline uint32_t cnk_records_count(uint32_t mark) {
    uint32_t v = (mark & 0x5555) + (mark >> 1 & 0x5555);
    v = (v & 0x3333) + (v >> 2 & 0x3333);
    v = (v + (v >> 4)) & 0x0f0f;
    return (v + (v >> 8)) & 0x1f;
}

/* All records of so many offsets. */
static inline split_records cnk_records_first(int64_t offsets) {
    return offsets <= 0 ? 0 : offsets >= DOCUMENT_OFFSETS ? RECORDS_ALL : (split_records)((1u << offsets) - 1);
}

/* Most numbers have one byte. */
static inline uint64_t cnk_split_read_number(cnk_reader *r) {
    return r->p < r->end && *r->p < 0x80 ? *r->p++ : cnk_read_uvarint(r);
}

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

typedef struct split_postings {
    const uint32_t *documents;
    const split_records *records;
    const uint8_t *impacts;
    uint32_t count;
} split_postings;

/* The caller has made both writers. */
void cnk_split_write_begin(split_writer *w, uint32_t documents, size_t block_bytes);
/* Terms ascend, and so do the documents of each. */
void cnk_split_write_term(split_writer *w, search_term term, const split_postings *postings);
/* A column's block, after all terms. The caller writes its bytes to w->blocks. */
void cnk_split_write_block(split_writer *w, search_term term);
void cnk_split_write_block_end(split_writer *w);
void cnk_split_write_number(cnk_writer *to, uint64_t number);
void cnk_split_write_end(split_writer *w, const cnk_split_place *place, const int64_t *starts, const uint32_t *marks);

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
cnk_split_piece cnk_split_block(const cnk_split *split, uint32_t block);    /* unchecked */
search_term cnk_split_block_term(const cnk_split *split, uint32_t block);   /* its first */
uint32_t cnk_split_blocks_before(const cnk_split *split, search_term term); /* how many begin before it */
void cnk_cursor_read(split_cursor *c, uint32_t block);                      /* into c->rest */
void cnk_cursor_seek(split_cursor *c, search_term low, search_term high);
bool cnk_cursor_next(split_cursor *c); /* false: the end, or c->error. cnk_cursor_list has to follow */
/* The term's postings: how many. `documents` and `records` have room for all of the split's; NULL: they are passed over. */
uint32_t cnk_cursor_list(split_cursor *c, uint32_t *documents, split_records *records, const uint8_t **ret_impacts);
/* Where each document begins, and its mark. ECORRUPT. */
int cnk_split_documents(const cnk_split *split, int64_t *ret_starts, uint32_t *ret_marks);

#endif
