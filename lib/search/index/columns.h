/* Columns of version 4, as the rest of the index sees them. COLUMNS.md has their bytes.
 *
 * A row is a record of a run, counted from 0. A run's columns are chunks: named byte strings that a split stores, and a merge copies unchanged.
 *
 *     write:  cnk_chunks_begin → for each record: cnk_chunks_row, cnk_chunks_put … → cnk_chunks_next …
 *     read:   cnk_columns_new → for each run: cnk_columns_seek → cnk_columns_filter … → cnk_columns_prepare → cnk_columns_collect
 *
 * A set of rows is a bitmap of (rows + 63) / 64 words; row r is bit r % 64 of word r / 64, and the bits behind the last row are 0.
 * Writers and readers belong to one thread at a time. */
#ifndef CNK_INDEX_COLUMNS_H
#define CNK_INDEX_COLUMNS_H

#include "search/index/index.h"
#include "search/match/query.h"

enum {
    CHUNK_ROWS_MAX = 1 << 16,   /* of a run */
    CHUNKS_MAX = 2 * 130,       /* of a run */
    CHUNKS_BYTES_MAX = 16 << 20 /* of all chunks of a run */
};

/* ---- writing: chunk_write.c ------------------------------------------------------------------------------------------- */

typedef struct chunk_writer chunk_writer;

/* Makes a writer, and allocates all its memory here. Returns NULL if there is no memory. */
chunk_writer *cnk_chunks_new(void);
/* Turns huge pages off for the writer. */
void cnk_chunks_make_sparse(chunk_writer *writer);
/* Frees the writer. NULL-safe. */
void cnk_chunks_free(chunk_writer *w);
/* Empties the writer for a new run. */
void cnk_chunks_begin(chunk_writer *w);
/* Returns whether another row fits. */
bool cnk_chunks_have_room(const chunk_writer *w);
/* Begins the row of the next record. The writer must have room. */
void cnk_chunks_row(chunk_writer *w, int64_t offset, int64_t timestamp);
/* Adds a value to the last row. `opaque`: only the record can tell which conditions it meets. */
void cnk_chunks_put(chunk_writer *w, search_part part, cnk_text path, cnk_text value, bool opaque);
/* Notes that the last row's values are wrong or incomplete, so its record has to be read. */
void cnk_chunks_doubt(chunk_writer *w);
/* Gives the next chunk, by rising name; its bytes live until the next call. False: none is left. */
bool cnk_chunks_next(chunk_writer *w, uint32_t *ret_name, cnk_text *ret_bytes);

/* ---- reading: all errors are ECORRUPT, ENOMEM or the source's ---------------------------------------------------------- */

typedef struct column_source {
    cnk_search_place place;
    /* Where a run's chunk lies in the split. False: the run has none of this name. */
    bool (*locate)(void *arg, uint32_t run, uint32_t name, cnk_split_piece *ret_piece);
    cnk_split_read *read; /* any part of a chunk; chunks have their own CRCs */
    /* Judges the query of a `filter` aggregation on the current run, as cnk_columns_filter does. NULL: the scan does. */
    int (*match)(void *arg, const cnk_query *query, const uint64_t *asked, uint64_t *yes, uint64_t *may);
    void *arg;
} column_source;

typedef struct column_reader column_reader;

/* Makes a reader, and copies the source. Returns 0 or ENOMEM. */
int cnk_columns_new(const column_source *source, column_reader **ret_reader);
/* Frees the reader and its buffers. NULL-safe. */
void cnk_columns_free(column_reader *r);
/* Moves to a run of so many rows. It reads nothing yet. */
void cnk_columns_seek(column_reader *r, uint32_t run, uint32_t rows);

/* Returns false if cnk_columns_filter would leave all rows in doubt for this condition. */
bool cnk_columns_can_filter(const search_leaf *leaf);
/* Tests a condition on the rows `asked`. It overwrites `yes` with the rows that meet it, and `may` with these and the
 * rows in doubt. */
int cnk_columns_filter(column_reader *r, const search_leaf *leaf, const uint64_t *asked, uint64_t *yes, uint64_t *may);

/* Takes rows that match. All members may be NULL. */
typedef struct column_collector {
    cnk_aggs *aggs;
    /* Gets each row that may reach the page. `bare` has the offset and the timestamp, `known` the values for `order`. 0 or an error. */
    int (*hit)(void *arg, const cnk_record *bare, const cnk_values *known);
    const cnk_order *order; /* without _score. NULL: by timestamp */
    bool oldest_first;      /* without `order` */
    /* The last hit of the page: its rank, or without `order` its timestamp. False: the page has room. */
    bool (*last_hit)(void *arg, cnk_text *ret_rank, int64_t *ret_timestamp);
    /* Does a record at this offset, or an older one, come behind the last hit if their keys are equal? */
    bool (*loses_ties)(void *arg, int64_t offset);
    /* Counts `rows` rows with timestamps in [from_ms, to_ms]. False: it needs a narrower span. It takes any single millisecond. */
    bool (*times)(void *arg, int64_t from_ms, int64_t to_ms, uint64_t rows);
    void *arg;
} column_collector;

/* Moves the rows whose values the columns lack from `rows` into `to_scan`, which keeps its other bits. Counts nothing. */
int cnk_columns_prepare(column_reader *r, const column_collector *to, uint64_t *rows, uint64_t *to_scan);
/* Hands prepared rows over. After an error the collector has a part of them. Also ETOOLARGE: too many buckets. */
int cnk_columns_collect(column_reader *r, const column_collector *to, const uint64_t *rows);
/* Reads the timestamp of a row in the current run. */
int cnk_columns_timestamp(column_reader *r, uint32_t row, int64_t *ret_ms);

/* Names the chunks that may be read for a field: its head, which is small, and its body. NULL: the chunks that any use
 * of columns may read. */
void cnk_columns_names(const search_field *field, uint32_t ret_names[2]);

#endif
