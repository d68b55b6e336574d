/* The layout of chunks, for their writer and their reader. COLUMNS.md has the bytes. */
#ifndef CNK_INDEX_CHUNK_H
#define CNK_INDEX_CHUNK_H

#include "platform/base/crc32c.h"
#include "search/index/columns.h"
#include "search/index/planes.h"
#include "search/match/cell.h"

enum {
    CHUNK_FIELDS_MAX = 128,  /* of a run */
    CHUNK_PATH_MAX = 256,    /* bytes of a field's name */
    CHUNK_TEXT_MAX = 128,    /* bytes of a value; a longer one is opaque */
    CHUNK_TEXTS_MAX = 4096,  /* distinct texts of a field in a run; with more the field has no chunks */
    CHUNK_RECORD_MAX = 1024, /* values of a record; with more its row is in doubt */
    CHUNK_CELLS_MAX = 1 << 19,
    CHUNK_BLOCKS_MAX = CHUNK_ROWS_MAX / PLANE_ROWS,
    CHUNK_HEAD_MAX = 64 << 10,
    CHUNK_TRIM_WIDTH_MAX = 5,
    CHUNK_PLANES_MAX = 64 + CHUNK_TRIM_WIDTH_MAX + 1
};

enum { CHUNK_OF_RUN = 0, CHUNK_BODY = 1 }; /* names: the run's own head; a head's name plus this is its body's */
enum { CHUNK_LACKS_FIELDS = 1, CHUNK_HAS_DOUBTS = 2 };

static inline uint32_t cnk_chunk_name(search_part part, cnk_text path) {
    return cnk_crc32c((uint32_t)part, path.p, path.len) << 2 | 2;
}

typedef enum block_layout {
    LAYOUT_EMPTY,
    LAYOUT_PLANES,   /* one form, and one value for a row at most. A code is the value less `min` */
    LAYOUT_SEQUENCE, /* likewise, but each row's code is its number, and no planes are stored */
    LAYOUT_LIST      /* any cells. The block's form is FORM_OPAQUE if one of them has it */
} block_layout;

typedef struct column_block {
    uint8_t layout, form, places;
    uint8_t trim_width; /* planes that tell how many of `places` a value was written without */
    uint32_t count;     /* of values */
    int64_t min, max;
    exact_uint sum;        /* of the codes */
    uint32_t at, len, crc; /* in the body */
} column_block;

static inline uint32_t cnk_block_count(uint32_t rows) { return (rows + PLANE_ROWS - 1) / PLANE_ROWS; }
static inline uint32_t cnk_block_rows(uint32_t rows, uint32_t block) {
    return rows - block * PLANE_ROWS < PLANE_ROWS ? rows - block * PLANE_ROWS : PLANE_ROWS;
}
static inline uint64_t cnk_block_code_max(const column_block *b) { return (uint64_t)b->max - (uint64_t)b->min; }
static inline unsigned cnk_block_width(const column_block *b) { return cnk_planes_width(cnk_block_code_max(b)); }
/* Codes, trims, and the rows that have a value unless all do. */
static inline unsigned cnk_block_planes(const column_block *b, uint32_t rows) {
    return cnk_block_width(b) + b->trim_width + (b->count < rows);
}
static inline bool cnk_block_has_codes(const column_block *b) {
    return b->layout == LAYOUT_PLANES || b->layout == LAYOUT_SEQUENCE;
}
/* Only a forged block has a code beyond the greatest. */
static inline value_cell cnk_block_cell(const column_block *b, uint64_t code) {
    return (value_cell){code < cnk_block_code_max(b) ? (int64_t)((uint64_t)b->min + code) : b->max, b->form, b->places};
}
static inline value_cell cnk_block_least(const column_block *b) { return cnk_block_cell(b, 0); }
static inline value_cell cnk_block_greatest(const column_block *b) { return cnk_block_cell(b, UINT64_MAX); }

static inline uint8_t cnk_chunk_tag(unsigned form, unsigned places) { return (uint8_t)(places * FORMS + form); }

#endif
