/* A task searches some offsets of one partition, from the newest back. Shard 0's thread. */
#ifndef CNK_QUERY_TASK_H
#define CNK_QUERY_TASK_H

#include "search/indexer/lookup.h"
#include "search/query/collect.h"

typedef enum search_task_state {
    TASK_READY,    /* for its next step */
    TASK_BUSY,     /* a step is under way */
    TASK_LACKING,  /* it needs bytes of a split from the store */
    TASK_FETCHING, /* these */
    TASK_DONE,
    TASK_STATES
} search_task_state;

/*     from ──── to do ──── low ── collected ── at ── to do ── high ──── collected ──── to */
typedef struct search_task {
    cnk_list link; /* in a list of search_tasks */
    query_search *search;
    search_target *target;
    search_task_state state;
    int64_t from, low, at, high, to;
    bool slow;     /* one step was not enough for it, or for the task that it was cut from */
    bool counting; /* the collector also has matches below `low`, between ranges that are still to be scanned */
    bool matched;  /* the collector has any */
    size_t page_bytes, aggs_bytes; /* of the collector */
    index_remote_bytes store;      /* of the lookup */
    int error;                     /* the partition cannot be read */
    search_times times;
    cnk_list_offsets_part time;
    /* the job's, while there is one */
    search_job job;
    search_collector collector;
    index_lookup *lookup; /* NULL: it scans all */
    cnk_service_scan fetch;
    cnk_scan scan;
    bool scanning;
    uint64_t bytes;
} search_task;

/* A task that is zeroed or has ended. */
void cnk_query_task_begin(search_task *task, query_search *s, search_target *t, cnk_offsets offsets);
/* One that is READY or LACKING. cnk_query_go_on follows, perhaps from inside. */
void cnk_query_task_step(search_task *task);
/* Where a READY task gives its older offsets to another one; `from`: it keeps all. `idle`: a thread has no other work. */
int64_t cnk_query_task_cut_at(const search_task *task, bool idle);
void cnk_query_task_end(search_task *task); /* drops all that it has collected */

#endif
