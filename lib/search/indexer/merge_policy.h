/* Chooses the splits to merge. */
#ifndef CNK_INDEXER_MERGE_POLICY_H
#define CNK_INDEXER_MERGE_POLICY_H

#include "search/indexer/indexer.h"

typedef struct merge_limits {
    uint64_t bytes_max;   /* of the parts together */
    int64_t retention_ms; /* negative: for ever */
    int64_t now_ms;
    bool quiet; /* the partition gets no records, and all are indexed */
} merge_limits;

typedef struct merge_choice {
    size_t count;
    uint64_t bytes;
    index_split *parts[CNK_MERGE_MAX]; /* the oldest first */
} merge_choice;

/* False: no merge is due. */
bool cnk_indexer_merge_choose(const index_part *part, const merge_limits *limits, merge_choice *ret_choice);
/* No merge will replace it soon: it is old, or half full. */
bool cnk_indexer_is_settled(const cnk_split_place *place, int64_t now_ms);

#endif
