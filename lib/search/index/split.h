/* The tables in a split's directory. cnk_split_open has checked them, so their rows can be trusted. README.md has the bytes. */
#ifndef CNK_INDEX_SPLIT_H
#define CNK_INDEX_SPLIT_H

#include "search/index/index.h"
#include "search/index/term.h"

enum {
    SPLIT_PLACE_BYTES = 72,
    SPLIT_RUN_BYTES = 40,
    SPLIT_FIELD_BYTES = 8,
    SPLIT_BLOCK_BYTES = 12,
    SPLIT_CHUNK_BYTES = 12,
    SPLIT_RUNS_MAX = 1 << 16,
    SPLIT_FIELDS_MAX = 1024,    /* that have a name */
    SPLIT_NAME_BYTES_MAX = 256, /* the part, and the path */
    SPLIT_HAS_SCHEMAS = 1,      /* a bit that readers must understand */
    SPLIT_OPTIONS_DIFFER = 2,
    RUN_LISTED = 1 << 16, /* beside its marks */
    RUN_FOR_DOCUMENTS = 1 << 17,
    RUN_READS_ENVELOPES = 1 << 18,
    RUN_ROWS_MAX = 1 << 16
};

typedef struct split_run {
    uint32_t first, rows;  /* its documents */
    cnk_offsets offsets;   /* from its first record to that of the next run */
    cnk_split_piece gaps;  /* in the stream; empty: its offsets are consecutive */
    cnk_query_times times; /* the least and the greatest timestamp */
    uint32_t unreadable;
    uint32_t marks;       /* a bit for each index_mark without a field that one of its records has */
    bool listed;          /* the split lists all schemas that its records name */
    bool for_documents;   /* it marks tombstones and joined words; those that 0.1.4 stored do not */
    bool reads_envelopes; /* Kafka Connect's JSON was decoded; in those that 0.1.6 stored, it was not */
} split_run;

typedef struct split_field {
    uint32_t id;
    search_part part;
    cnk_text path;
} split_field;

typedef struct split_chunk {
    uint32_t name, run;
    cnk_split_piece at; /* in the split */
} split_chunk;

split_run cnk_split_run(const cnk_split *s, uint32_t run);
uint32_t cnk_split_runs_before(const cnk_split *s, int64_t offset); /* how many runs begin before it */

split_field cnk_split_field(const cnk_split *s, uint32_t i);                        /* by rising id */
bool cnk_split_field_find(const cnk_split *s, uint32_t id, split_field *ret_field); /* false: the id has no name */

cnk_split_piece cnk_split_block(const cnk_split *s, uint32_t block); /* of the dictionary, in the stream */
/* The blocks that may have words from `low` to `high` are [*ret_first, *ret_end). */
void cnk_split_blocks(const cnk_split *s, const index_word *low, const index_word *high, uint32_t *ret_first,
                      uint32_t *ret_end);

split_chunk cnk_split_chunk(const cnk_split *s, uint32_t i); /* by name, then by run */
bool cnk_split_chunk_find(const cnk_split *s, uint32_t run, uint32_t name, cnk_split_piece *ret_piece);

#endif
