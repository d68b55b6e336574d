/* Asks the search index which offsets may match. The query thread. */
#ifndef CNK_EXECUTOR_RANGES_H
#define CNK_EXECUTOR_RANGES_H

#include "search/indexer/lookup.h"
#include "sql/executor/run.h"

enum { EXECUTOR_RANGES_SPAN = 4 << 20 }; /* offsets of one question; it bounds the list of ranges */

typedef struct executor_ranges {
    cnk_offsets *at; /* the newest first; the owner frees it */
    size_t count, capacity;
} executor_ranges;

/* Fills an empty list. All offsets without a usable split are in it. ENOMEM, ETIMEDOUT, ECANCELED. */
int cnk_executor_ranges_find(executor_run *run, index_key key, const cnk_terms *terms, cnk_decode_schemas *schemas,
                             cnk_offsets within, executor_ranges *ranges, chronik_error *err);

#endif
