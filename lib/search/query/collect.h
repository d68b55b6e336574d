/* The matches of one task, until they are joined with those of its search. */
#ifndef CNK_QUERY_COLLECT_H
#define CNK_QUERY_COLLECT_H

#include "search/index/columns.h"
#include "search/query/query.h"

typedef struct search_counts { /* as in query_search */
    uint64_t found, judged, unread, unreadable;
    bool met_broken; /* a value began as a JSON object and was none */
    search_bars bars;
    int64_t oldest_ms; /* of the records that were seen */
} search_counts;

typedef struct search_collector {
    const query_search *search;
    const search_target *target;
    uint64_t found_before; /* by the search, when the job began */
    uint64_t until_ns;     /* of the index's step */
    search_counts counts;
    search_page page;
    cnk_aggs *aggs;
    cnk_scorer *scorer;
    cnk_matcher matcher;
    cnk_decoder decoder;
    column_collector columns; /* of the index's step */
    int error;                /* the search fails */
} search_collector;

/* Shard 0's thread. A collector is zeroed, and then cleared before its first use. */
void cnk_query_collector_clear(search_collector *c);
/* Before each job: gives it the search's last hit and count. ENOMEM. */
int cnk_query_collector_prepare(search_collector *c, const query_search *s, const search_target *t);
/* Moves all but the aggregations to the search. ENOMEM. */
int cnk_query_collector_join(search_collector *c, query_search *s);
void cnk_query_collector_free(search_collector *c);
/* The page is full, and as many have been counted as the client wants to know of. */
bool cnk_query_has_enough(const query_search *s);

/* The collector's owner: its job, or shard 0's thread between jobs. */
bool cnk_query_collector_has_enough(const search_collector *c);            /* together with the search */
cnk_bar cnk_query_collector_bar(const search_collector *c, int64_t below); /* for the records below the offset */
void cnk_query_collect(search_collector *c, const cnk_record *record);     /* which the scan has just found */
cnk_split_taker cnk_query_collector_taker(search_collector *c);            /* for one step, which begins here */

static inline bool cnk_query_is_by_score(const query_search *s) {
    return s->scorer && s->page.kind.by_score && s->page.kind.descending;
}
static inline bool cnk_query_is_newest_first(const query_search *s) {
    return s->page.kind.by_time && s->page.kind.descending;
}

#endif
