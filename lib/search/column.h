/* Columns: the values of one field in the records of one run. column_write.c gathers them, column_read.c reads them. README.md has the bytes. */
#ifndef CNK_SEARCH_COLUMN_H
#define CNK_SEARCH_COLUMN_H

#include "search/format.h"

enum {
    COLUMN_FIELDS_MAX = 128,  /* of a run */
    COLUMN_PATH_MAX = 256,    /* bytes of a field's name */
    COLUMN_TEXT_MAX = 128,    /* bytes of a value */
    COLUMN_TEXTS_MAX = 4096,  /* different ones in a column; with more it has no values */
    COLUMN_RECORD_MAX = 1024, /* values of a record */
    COLUMN_CELLS_MAX = 1 << 19,
    COLUMN_ALL_TEXTS_MAX = 1 << 16,
    COLUMN_TEXT_BYTES = 2 << 20,
    COLUMN_ROWS_MAX = RUN_DOCUMENTS_MAX * DOCUMENT_OFFSETS,
    COLUMN_BYTES_MAX = COLUMN_ROWS_MAX * 10 + COLUMN_CELLS_MAX * 12 + COLUMN_TEXT_BYTES + COLUMN_ALL_TEXTS_MAX * 2 +
                       (COLUMN_FIELDS_MAX + 1) * (COLUMN_PATH_MAX + 32)
};

/* A cell is one number: its kind in the two low bits, and what it says above them. */
enum { CELL_SKIP, CELL_TEXT, CELL_WHOLE, CELL_DECIMAL, CELL_KIND = 3, CELL_SHIFT = 2 };
enum { CELL_UNKNOWN = CELL_DECIMAL };                                /* the record has to be read for this value */
enum { DECIMAL_PLACES = 15, DECIMAL_MINUS = 16, DECIMAL_SHIFT = 5 }; /* the digits stand above these */

#define COLUMN_TIMES 0u /* the name of the timestamps' column */
static inline uint32_t cnk_column_name(search_part part, cnk_text path) {
    return cnk_crc32c((uint32_t)part, path.p, path.len) | 1;
}

/* Its block stands under this term, behind all words. */
static inline search_term cnk_column_term(uint32_t name, uint32_t first_document) {
    return (search_term){UINT64_C(0xffffffff00000000) | name, first_document};
}

/* ---- column_write.c: allocates nothing ------------------------------------------------------------------------------ */

typedef struct column_field {
    uint32_t name;
    search_part part;
    bool dropped;
    uint32_t first_cell, last_cell, first_text, last_text; /* from 1; 0: none */
    uint32_t texts;
    uint32_t follower; /* the field that came after it last time, from 1 */
    size_t path_len;
    char path[COLUMN_PATH_MAX];
} column_field;

typedef struct column_writer { /* zeroed at first */
    uint32_t rows, field_count, cell_count, text_count, text_bytes, record_cells;
    uint32_t before;             /* the field of the last value, from 1 */
    uint32_t written, last_name; /* blocks */
    bool lacks;                  /* a field has no block */
    column_field fields[COLUMN_FIELDS_MAX];
    uint8_t field_slots[COLUMN_FIELDS_MAX * 4];
    int64_t times[COLUMN_ROWS_MAX];
    struct column_cell {
        uint64_t value;
        uint32_t row, next;
    } cells[COLUMN_CELLS_MAX];
    struct column_text {
        uint32_t at, next, slot;
        uint16_t number;
        uint8_t len, field;
    } texts[COLUMN_ALL_TEXTS_MAX];
    uint32_t text_slots[COLUMN_ALL_TEXTS_MAX * 2];
    char bytes[COLUMN_TEXT_BYTES];
} column_writer;

void cnk_columns_begin(column_writer *c);
static inline bool cnk_columns_have_room(const column_writer *c) {
    return c->cell_count + COLUMN_RECORD_MAX <= COLUMN_CELLS_MAX;
}
void cnk_columns_row(column_writer *c, int64_t timestamp); /* the next record */
/* `opaque`: searches may look into it in more than one way. False: the record has too many values. */
bool cnk_columns_put(column_writer *c, search_part part, cnk_text path, cnk_text value, bool opaque);
bool cnk_columns_write_next(column_writer *c, split_writer *w); /* one block; false: none was left */

/* ---- column_read.c ---------------------------------------------------------------------------------------------------- */

typedef struct column { /* zeroed at first */
    bool known;         /* else records have to be read */
    uint32_t *first;    /* of each row its first cell; and the end */
    uint64_t *cells;
    cnk_text *texts;
    size_t text_count;
    uint8_t *block;
    size_t first_room, cell_room, text_room, block_room;
} column;

typedef struct column_run { /* the documents that were one run */
    split_cursor *cursor;   /* has the error */
    uint32_t first_document, rows;
    bool has_times, lacks;
    int64_t *times;
    size_t time_room;
} column_run;

/* The blocks of all runs for this name are [*ret_first, *ret_end). */
void cnk_column_blocks(const cnk_split *split, uint32_t name, uint32_t *ret_first, uint32_t *ret_end);
bool cnk_column_read_times(column_run *run); /* unless they are read. False: an error, as below */
bool cnk_column_read(column_run *run, const search_field *field, column *to);
/* The value as it was written; `room` takes a number. */
cnk_text cnk_column_value(const column *c, uint64_t cell, char room[CNK_DIGITS_MAX]);
void cnk_column_free(column *c);

#endif
