/* The index: which records of a partition match a query, or may. Records in doubt are judged by the scan
 * (search/match/search.h), so an answer is the same with an index and without.
 *
 *     records ─► cnk_run_add … ─► cnk_run_finish ─► a split: the immutable index of a range of offsets
 *     neighbouring splits ─► cnk_merge_next … ─► one split
 *     query ─► cnk_terms_of;  split ─► cnk_split_open ─► cnk_split_find ─► records that match, and ranges of offsets to scan
 *
 * It does no I/O: the caller writes a split's bytes, and supplies the function that reads them. README.md has the format. */
#ifndef CNK_INDEX_INDEX_H
#define CNK_INDEX_INDEX_H

#include "platform/base/uuid.h"
#include "search/match/search.h"

#define CNK_RUN_TEXT_MAX (8u << 20)    /* bytes of records in one run */
#define CNK_RUN_RECORD_MAX (1u << 20)  /* a larger record has no words in the index: every query scans it */
#define CNK_SPLIT_TAIL_MAX (64u << 20) /* of a split's directory, with the trailer */
#define CNK_SPLIT_VERSION 4u           /* is written; 3 is read, too */
#define CNK_SPLIT_TRAILER_BYTES 32u
#define CNK_SPLIT_DOCUMENTS_MAX (1u << 24) /* records */
#define CNK_MERGE_MAX 16                   /* splits at a time */
#define CNK_SPLIT_SCHEMA_BYTES 26
#define CNK_RUN_SCHEMAS_MAX 1024

typedef struct cnk_offsets { /* [from, to) */
    int64_t from, to;
} cnk_offsets;

typedef struct cnk_split_place { /* what a split is about */
    cnk_uuid topic;
    int32_t partition;
    uint32_t last_crc;   /* of the last batch in it, by which the log is recognized */
    int64_t last_offset; /* that batch's base offset */
    cnk_offsets offsets;
    int64_t newest_ms; /* the greatest timestamp */
    int64_t made_ms;   /* when its records were read; of a merged split, the earliest */
    uint64_t text;     /* bytes of its records */
} cnk_split_place;

/* The schemas that a split's records name. indexer/split_schemas.c has the meaning of a row. */
typedef struct cnk_split_schemas {
    const uint8_t *rows; /* of CNK_SPLIT_SCHEMA_BYTES */
    uint32_t count;
    uint64_t option; /* the fingerprint of value.schema, which is odd; 0: none; 2: the runs differ */
} cnk_split_schemas;

/* ---- writing ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_run cnk_run; /* one thread at a time */

/* Makes a run. It takes all of its memory here, and touches about half; the other functions allocate nothing. NULL: no
 * memory. */
cnk_run *cnk_run_new(void);
/* Returns a run without huge pages, or NULL. It is slower, and its resident memory follows its records. */
cnk_run *cnk_run_new_sparse(void);
/* Frees the run, and the bytes of its last split. NULL-safe. */
void cnk_run_free(cnk_run *run);
/* Empties the run, which then begins at this offset. */
void cnk_run_begin(cnk_run *run, int64_t offset);
/* Adds a record, in the order of the offsets. Returns false, and adds nothing, if the run is full. */
bool cnk_run_add(cnk_run *run, const cnk_record *record);
/* Makes every query scan the offsets from here to the next record. Returns false if the run is full. */
bool cnk_run_add_unknown(cnk_run *run, int64_t offset);
/* Returns the bytes of the records that were added, as they count against CNK_RUN_TEXT_MAX. */
uint64_t cnk_run_text(const cnk_run *run);
/* Says that its records name no other schemas. The rows are borrowed until it is finished. */
void cnk_run_schemas_set(cnk_run *run, cnk_split_schemas schemas);
/* Builds the split in steps of a few milliseconds. Returns true once *ret_bytes is the split, which lives until the
 * next begin. place->text and the first offset are the run's. */
bool cnk_run_finish(cnk_run *run, const cnk_split_place *place, cnk_text *ret_bytes);

/* ---- reading ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_terms
    cnk_terms; /* what an index is asked for a query; does not change, and any threads may use it */

typedef struct cnk_terms_use { /* zeroed: the index only names ranges */
    bool by_score;             /* questions have a scorer, and want the best hits */
    bool takes;                /* questions may have a taker */
    bool all;                  /* the search needs all matches, not only the newest */
    bool rows;                 /* and more than their number */
    const cnk_aggs *aggs;      /* with the values that these look at; NULL: none */
    const cnk_order *order;
} cnk_terms_use;

/* Prepares a query for the index, and borrows the query, `aggs` and `order`. *ret_terms NULL: no index can help.
 * ENOMEM. */
int cnk_terms_of(const cnk_query *query, const cnk_terms_use *use, cnk_terms **ret_terms);
/* Returns whether the index can be sure of matches, so that a taker may get records. */
bool cnk_terms_judge(const cnk_terms *terms);
/* Frees the terms, but not their query. NULL-safe. */
void cnk_terms_free(cnk_terms *terms);

typedef struct cnk_split_piece {
    uint64_t pos, len;
} cnk_split_piece;
/* Returns whether `part` lies within `all`. No sum overflows. */
static inline bool cnk_split_piece_has(cnk_split_piece all, cnk_split_piece part) {
    return part.pos >= all.pos && part.len <= all.len && part.pos - all.pos <= all.len - part.len;
}

typedef struct cnk_split_table {
    const uint8_t *rows, *texts;
    uint32_t count;
} cnk_split_table;

typedef struct cnk_split { /* borrows its directory; does not change, and any threads may use it */
    cnk_split_place place;
    uint64_t size;
    uint32_t version, documents; /* a document is a record */
    cnk_split_schemas schemas;
    bool has_unlisted, has_unlisted_binary; /* a run may name other schemas; such a run has binary data */
    bool has_read_envelopes,
        has_raw_envelopes; /* some run was made with the decoding of Kafka Connect's JSON; without */
    /* private */
    uint32_t unreadable, marks, rows_max; /* of all runs */
    cnk_query_times times;
    bool has_unnamed;  /* some field is missing in `fields` */
    bool has_unmarked; /* some run is not `for_documents` */
    uint64_t stream_bytes;
    cnk_split_piece columns;
    uint32_t columns_crc;
    cnk_split_table runs, fields, blocks, chunks;
} cnk_split;

/* Returns whether a split may have indexed broken JSON as plain text. Runs that decode Kafka Connect's JSON leave it to the scan. */
bool cnk_split_may_hide_broken(const cnk_split *split);

/* Returns the length of the tail that cnk_split_open needs, or 0 if the file is no split. `trailer` has the last bytes
 * of the file. */
uint32_t cnk_split_tail(const uint8_t trailer[CNK_SPLIT_TRAILER_BYTES], uint64_t size);
/* Opens a split from its tail: the directory and the trailer, which are borrowed. ECORRUPT; EUNSUPPORTED: from a later
 * release. */
int cnk_split_open(const uint8_t *tail, size_t len, uint64_t size, cnk_split *ret_split);

typedef int cnk_split_read(void *arg, uint64_t pos, void *to, size_t len); /* reads all bytes, or fails */

/* The least score that is of interest. Zeroed: any will do. */
typedef struct cnk_bar {
    float score;
    bool above;  /* the same score is not enough */
    bool counts; /* records below it have to be counted all the same */
} cnk_bar;
/* Returns whether the score is good enough for the bar. */
static inline bool cnk_bar_passes(cnk_bar bar, float score) {
    return bar.above ? score > bar.score : score >= bar.score;
}

/* Takes records that match for sure. The split must have exactly the records that the log has, except where it `doubts`. */
typedef struct cnk_split_taker {
    cnk_search_place place;
    const struct column_collector *collector;   /* aggregations, and hits in an order without scores; or NULL */
    void (*count)(void *arg, uint64_t records); /* all that it takes */
    bool (*goes_on)(void *arg);                 /* asked between two runs */
    /* With a scorer: the bar for offsets below this one, and each record that passes it. `scored` returns 0 or an error. */
    cnk_bar (*bar)(void *arg, int64_t below);
    int (*scored)(void *arg, int64_t offset, float score);
    /* Whether some of these records may be gone, so that the scan gets their matches. May be NULL. */
    bool (*doubts)(void *arg, cnk_offsets offsets);
    /* The greatest offset below this one whose record must not match, or -1. May be NULL. */
    int64_t (*replaced_before)(void *arg, int64_t offset);
    bool skips_tombstones;
    void *arg;
} cnk_split_taker;

typedef struct cnk_split_question {
    const cnk_terms *terms;
    cnk_offsets within;           /* of the split's, and not empty */
    const cnk_scorer *scorer;     /* settled; NULL: scores do not matter */
    cnk_bar bar;                  /* used unless a taker gets the records */
    const cnk_split_taker *taker; /* NULL: all that may match is in the ranges */
    bool is_tiered;               /* its records are slow to read */
} cnk_split_question;

typedef struct cnk_split_range {
    int64_t from, to;
    float best; /* no record in it scores more; infinite: not known */
} cnk_split_range;

typedef struct cnk_split_answer {
    cnk_split_range *ranges; /* the caller's, with room for `max` */
    size_t max, count;
    int64_t below;       /* older offsets have not been looked at; `within.from`: all have */
    bool counted;        /* the taker has got records from `below` on; none of them lies in a range */
    uint64_t unreadable; /* records from `below` on that lie in no range, and are neither JSON nor text */
    bool outdated;       /* the split cannot tell its tombstones, so the taker has got nothing */
} cnk_split_answer;

/* Finds the newest ranges in which records may match, the newest first. ECORRUPT, ENOMEM, or the reader's error or the
 * taker's. After an error the answer is void, and so is all that the taker has got. */
int cnk_split_find(const cnk_split *split, const cnk_split_question *question, cnk_split_read *read, void *arg,
                   cnk_split_answer *answer);

/* Names the bytes that cnk_split_find may read, in up to `max` pieces, so that they can be fetched at once. `read` gives EAGAIN for bytes that are
 * not fetched yet. Call it again until it names nothing new, which takes two fetches at most. ECORRUPT, ENOMEM, or the reader's other errors. */
int cnk_split_wants(const cnk_split *split, const cnk_split_question *question, cnk_split_read *read, void *arg,
                    cnk_split_piece *ret_pieces, size_t max, size_t *ret_count);
/* Reads all bytes before the directory in their order, and checks them. ECORRUPT, EUNSUPPORTED for version 3, ENOMEM, or the reader's error. */
int cnk_split_check(const cnk_split *split, cnk_split_read *read, void *arg);

/* ---- merging ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_merge cnk_merge; /* one thread at a time */
typedef struct cnk_merge_input {
    const cnk_split *split; /* borrowed */
    cnk_split_read *read;
    void *arg;
} cnk_merge_input;

/* Begins to merge splits of one partition, the oldest first. No record may lie between them. EINVAL, ETOOLARGE, ENOMEM;
 * EUNSUPPORTED for version 3. */
int cnk_merge_new(const cnk_merge_input *inputs, size_t count, cnk_merge **ret_merge);
/* Merges for a few milliseconds, and gives the next bytes of the new split, perhaps none, which live until the next
 * step. 1: more follow; 0: these are the last, and have the whole directory. ECORRUPT, ENOMEM, or a reader's error. */
int cnk_merge_next(cnk_merge *merge, cnk_text *ret_bytes);
/* Returns the index of the input that caused the merge's error, or `count` if none did. */
size_t cnk_merge_failed(const cnk_merge *merge);
/* Returns the description of the new split, borrowed from the merge. */
const cnk_split_place *cnk_merge_place(const cnk_merge *merge);
/* Frees a merge, finished or not. NULL-safe. */
void cnk_merge_free(cnk_merge *merge);

#endif
