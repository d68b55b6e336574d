/* Asks the index on behalf of a search. Shard 0's thread, unless a function says otherwise. */
#ifndef CNK_INDEXER_LOOKUP_H
#define CNK_INDEXER_LOOKUP_H

#include "decode/schemas.h"
#include "indexer/indexer.h"
#include "indexer/remote_read.h"

enum { INDEX_LOOKUP_SPLITS_MAX = 16 };

typedef struct index_look { /* a partition's splits, as one search sees them */
    cnk_indexer *index;
    index_key key;
    index_view *view;
    int64_t exact_from; /* splits that begin before it may have records that the log has not */
    bool damaged;       /* a split that it has */
    bool failed[];      /* for each split: this search scans its offsets */
} index_look;

/* NULL: there is no index of this partition. */
index_look *cnk_indexer_look_new(cnk_indexer *x, const cnk_uuid *topic, int32_t partition, int64_t exact_from);
void cnk_indexer_look_free(index_look *look); /* after its lookups; NULL-safe */

/* Offsets that are searched in one way: by a scan, in neighbouring splits on the disk, or in one split from the store. */
typedef struct index_stretch {
    cnk_offsets offsets;
    bool covered;      /* false: they are scanned */
    size_t first, end; /* of the view's splits */
} index_stretch;

index_stretch cnk_indexer_stretch(const index_look *look, cnk_offsets within); /* the newest; `look` may be NULL */

/* Goes back through a covered stretch. After a step the taker has all matches from `above` on. Between `below` and `above` it lacks those in the
 * ranges, which come newest first. */
typedef struct index_lookup {
    index_look *look;
    index_stretch stretch;
    index_remote *remote;        /* NULL: the splits are on the disk */
    uint64_t round_bytes;        /* for `remote`; the caller sets it before a step */
    cnk_decode_schemas *schemas; /* likewise: those of the scan. NULL: the question does not depend on them */
    bool waits;                  /* the step has ended early, for cnk_decode_schemas_wait */
    uint32_t checked;            /* schemas of the split at hand */
    int64_t below, above;
    bool counted;             /* the taker has got matches between `below` and `above` */
    uint64_t unreadable;      /* records that the last step has passed, and that are neither JSON nor text */
    int error;                /* the taker may have a part of the matches; the look scans the split from now on */
    size_t count, next, room; /* of the ranges; next: not taken yet */
    cnk_split_range *ranges;
    struct index_use *uses; /* one for each split */
    size_t left;            /* of them */
} index_lookup;

/* Reads of the store end early once `canceled` is set. NULL: no memory. */
index_lookup *cnk_indexer_lookup_new(index_look *look, index_stretch stretch, const atomic_bool *canceled);
void cnk_indexer_lookup_free(index_lookup *lookup); /* NULL-safe */
/* In a job. Goes from `below` towards question.within.from, until it has ranges, the taker has had enough, or `remote` lacks bytes. */
void cnk_indexer_lookup_step(index_lookup *lookup, cnk_split_question question);
bool cnk_indexer_lookup_skips(const void *lookup, int64_t offset); /* in a job: it lies in no range */

#endif
