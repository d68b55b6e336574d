/* The columns of the run that a reader is at. Bytes are read and checked when they are first needed.
 *
 * A function that returns false or NULL for an error leaves it in the reader. */
#ifndef CNK_INDEX_CHUNK_READ_H
#define CNK_INDEX_CHUNK_READ_H

#include "search/index/chunk.h"

typedef struct chunk_buffer {
    void *p;
    size_t room;
} chunk_buffer;

typedef struct run_column {
    column_reader *reader;
    uint64_t visit; /* the reader's, when the head was read */
    uint32_t name, text_count;
    column_block blocks[CHUNK_BLOCKS_MAX], dictionary;
    bool has_texts;
    bool eager;                /* the last run needed most blocks, so one read fetches all */
    uint32_t fetched, checked; /* a bit for each block */
    /* the block that was loaded last */
    uint32_t loaded; /* from 1 */
    bit_planes codes, trims;
    const row_mask *present; /* NULL: all rows */
    uint64_t unpacked;       /* a bit for each word of rows */
    cell_rows values;
    chunk_buffer body, planes, text_bytes, texts, cells, spans;
} run_column;

typedef struct run_field {
    search_part part;
    cnk_text path;
    bool dropped;
} run_field;

enum {
    SLOT_TIMESTAMP = CHUNK_FIELDS_MAX,
    SLOT_OFFSET,
    SLOT_PARTITION,
    SLOT_TOPIC,
    SLOT_ABSENT,
    SLOT_TIME, /* the timestamps as times, where they stand in for a field */
    COLUMN_SLOTS
};

struct column_reader {
    column_source source;
    int error;
    uint32_t run, rows, blocks;
    uint64_t visit; /* counts the runs */
    bool open;      /* the run's head is read */
    bool lacks_fields;
    const uint8_t *doubts; /* a bitmap; NULL: none */
    uint32_t field_count;
    run_field fields[CHUNK_FIELDS_MAX];
    run_column *columns[COLUMN_SLOTS]; /* the fields' come first */
    uint32_t block;                    /* at hand, in all columns */
    cnk_matcher matcher;
    chunk_buffer run_head, head;
    chunk_buffer matches;               /* for each filter of the aggregations, a row_mask for each block */
    chunk_buffer hit_values, hit_texts; /* of the hit at hand */
};

bool cnk_chunk_ok(column_reader *r, int error); /* is `error` 0? The reader keeps the first other one */
void *cnk_chunk_reserve(column_reader *r, chunk_buffer *buffer, size_t bytes); /* the content is lost */
bool cnk_chunk_open(column_reader *r); /* begins a call of columns.h: forgets the error, and reads the run's head */
/* The rows of `asked` whose records have to be read leave `sure`, and join `unsure`. */
void cnk_chunk_move_doubts(const column_reader *r, const uint64_t *asked, uint64_t *sure, uint64_t *unsure);
/* NULL also without an error: only the records have the values. */
run_column *cnk_chunk_column_at(column_reader *r, uint32_t slot);
run_column *cnk_chunk_column(column_reader *r, const search_field *field);

/* ---- the block at hand ------------------------------------------------------------------------------------------------ */

/* Goes to the block, and copies its part of a run's bitmap. False: that part is empty. */
bool cnk_chunk_enter(column_reader *r, uint32_t block, const uint64_t *bitmap, row_mask *ret_rows);
void cnk_chunk_mark(const column_reader *r, const row_mask *rows, uint64_t *bitmap); /* adds them to a run's bitmap */

static inline uint32_t cnk_chunk_rows(const column_reader *r) { return cnk_block_rows(r->rows, r->block); }
static inline const column_block *cnk_chunk_block(const run_column *c) { return &c->blocks[c->reader->block]; }

bool cnk_chunk_load(run_column *c);                         /* sets the planes and the texts */
bool cnk_chunk_unpack(run_column *c, const row_mask *rows); /* sets `values` for these rows */
bool cnk_chunk_unpack_row(run_column *c, uint32_t row);
value_cell cnk_chunk_cell(run_column *c, uint32_t row); /* the block has codes, and the row a value */

#endif
