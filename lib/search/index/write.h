/* Writes the bytes of a split, in this order:
 *
 *     lengths and gaps (cnk_paged_write) → for each term: its occurrences or blocks, then the term → terms_end → chunks → end
 *
 * Runs and fields may be added at any time before the end. With fixed writers nothing is allocated. */
#ifndef CNK_INDEX_WRITE_H
#define CNK_INDEX_WRITE_H

#include "search/index/postings.h"
#include "search/index/split.h"

enum { DICTIONARY_BLOCK_BYTES_MAX = 16384 };

typedef enum writer_buffer {
    BUFFER_RUNS, /* the parts of the directory, in its order */
    BUFFER_FIELDS,
    BUFFER_NAMES,
    BUFFER_BLOCKS,
    BUFFER_KEYS,
    BUFFER_CHUNKS,
    BUFFER_LIST, /* the blocks of the list at hand */
    BUFFER_SKIPS,
    WRITER_BUFFERS
} writer_buffer;

typedef struct split_writer {
    /* The owner zeroes the writer, and sets these. */
    paged_writer pages;
    cnk_writer buffers[WRITER_BUFFERS];
    const uint8_t *lengths; /* by document */
    uint32_t *positions;    /* room for BLOCK_POSITIONS_MAX */
    size_t dictionary_block_bytes;
    bool has_unnamed;
    cnk_split_schemas schemas;
    /* the split */
    uint32_t documents, gap_bytes, columns_crc;
    uint64_t column_bytes;
    /* the list at hand, and its open block */
    uint64_t position_bytes;
    uint32_t list_documents, count, position_count;
    uint32_t numbers[SEQUENCE_MAX], starts[SEQUENCE_MAX + 1];
    /* the open block of the dictionary */
    index_word before;
    uint32_t fields[ENTRY_FIELDS_MAX], field_count;
    size_t entry_bytes;
    uint8_t entries[DICTIONARY_BLOCK_BYTES_MAX + ENTRY_BYTES_MAX];
} split_writer;

void cnk_split_write_run(split_writer *w, const split_run *run);
void cnk_split_write_field(split_writer *w, const split_field *field); /* by rising id */

/* By rising document, then by rising position. `shift` is added to the documents. */
void cnk_split_write_occurrences(split_writer *w, const occurrence *occurrences, size_t count, uint32_t shift);
/* Copies an open block, whose positions have been read. `shift` is added to its documents. */
void cnk_split_write_block(split_writer *w, const postings *from, uint32_t shift);
void cnk_split_write_term(split_writer *w, const index_term *term);
void cnk_split_write_total(split_writer *w, uint32_t documents); /* of the last word, if it has several fields */
void cnk_split_write_terms_end(split_writer *w);

void cnk_split_write_chunk_bytes(split_writer *w, const void *bytes, size_t len);
void cnk_split_write_chunk_end(split_writer *w, uint32_t name, uint32_t run);

void cnk_split_write_end(split_writer *w, const cnk_split_place *place);
int cnk_split_write_error(const split_writer *w); /* ENOMEM, ETOOLARGE */

#endif
