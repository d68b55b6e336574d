/* Asks the index on behalf of a search. Shard 0's thread, unless a function says otherwise. */
#ifndef CNK_INDEXER_LOOKUP_H
#define CNK_INDEXER_LOOKUP_H

#include "schemas/decode/schemas.h"
#include "search/indexer/indexer.h"
#include "search/indexer/remote_read.h"

enum { INDEX_LOOKUP_SPLITS_MAX = 16 };

typedef struct index_look { /* a partition's splits, as one search sees them */
    cnk_indexer *index;
    index_key key;
    index_view *view;
    int64_t exact_from; /* splits that begin before it may have records that the log has not */
    int64_t stored_end; /* of the last split that the store has */
    bool damaged;       /* one of its splits is damaged */
    bool failed[];      /* for each split: this search scans its offsets */
} index_look;

/* Holds a partition's current splits for one search. Returns NULL if it has none, or there is no memory. */
index_look *cnk_indexer_look_new(cnk_indexer *x, const cnk_uuid *topic, int32_t partition, int64_t exact_from);
/* Releases the splits, and reports damaged ones to the indexer. Call it after its lookups are freed. NULL-safe. */
void cnk_indexer_look_free(index_look *look);

/* Offsets that are searched in one way: by a scan, in neighbouring splits on the disk, or in one split from the store. */
typedef struct index_stretch {
    cnk_offsets offsets;
    bool covered;      /* false: they are scanned */
    size_t first, end; /* of the view's splits */
} index_stretch;

/* Returns the newest stretch of `within`. If `look` is NULL, that is all of it, to be scanned. */
index_stretch cnk_indexer_stretch(const index_look *look, cnk_offsets within);

/* Goes back through a covered stretch. After a step the taker has all matches from `above` on. Between `below` and `above` it lacks those in the
 * ranges, which come newest first. */
typedef struct index_lookup {
    index_look *look;
    index_stretch stretch;
    index_remote *remote;        /* NULL: the splits are on the disk */
    uint64_t round_bytes;        /* for `remote`; the caller sets it before a step */
    cnk_decode_schemas *schemas; /* the scan's, set by the caller. NULL: the question does not depend on them */
    bool waits;                  /* the step has ended early, for cnk_decode_schemas_wait */
    uint32_t checked;            /* schemas of the split at hand */
    int64_t below, above;
    bool counted;             /* the taker has got matches between `below` and `above` */
    uint64_t unreadable;      /* records that the last step has passed, and that are neither JSON nor text */
    int error;                /* the taker may have a part of the matches; the look scans the split from now on */
    size_t count, next, room; /* of the ranges; next: not taken yet */
    cnk_split_range *ranges;
    struct index_use *uses; /* one for each split */
    size_t left;            /* the splits that are still to be asked */
} index_lookup;

/* Begins a lookup in a covered stretch. Reads of the store end early once `canceled` is set. NULL: no memory. */
index_lookup *cnk_indexer_lookup_new(index_look *look, index_stretch stretch, const atomic_bool *canceled);
/* Frees the lookup. After an error, the search scans the failed split's offsets from then on. NULL-safe. */
void cnk_indexer_lookup_free(index_lookup *lookup);
/* Searches, in a job, from `below` towards question.within.from, until it has ranges, the taker has had enough, or
 * `remote` lacks bytes. */
void cnk_indexer_lookup_step(index_lookup *lookup, cnk_split_question question);
/* Returns whether the offset lies in none of the lookup's ranges. A job's scan calls it as `skips`. */
bool cnk_indexer_lookup_skips(const void *lookup, int64_t offset);

/* ---- the schemas that a split was made with (U3); the thread of the cnk_decode_schemas ------------------------------ */

/* Lists the first CNK_DECODE_KEPT_MAX schemas. `rows` has room for CNK_RUN_SCHEMAS_MAX. */
cnk_split_schemas cnk_decode_split_list(const cnk_decode_schemas *schemas, uint8_t *rows);

/* Compares a split's schemas with the current ones. 0: a scan would see the records as the split has them. ECONFLICT: a
 * schema differs. ETIMEDOUT: the registry cannot tell, or the split has another style than the view that asks. EAGAIN
 * and ENOMEM: as cnk_decode_schemas_get. *row is 0 at first, and keeps the progress. */
int cnk_decode_split_check(cnk_decode_schemas *schemas, const cnk_split *split, uint32_t *row);

#endif
