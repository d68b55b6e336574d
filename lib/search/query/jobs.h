/* A search's steps, jobs and reads. Shard 0's thread, unless a function says otherwise. */
#ifndef CNK_QUERY_JOBS_H
#define CNK_QUERY_JOBS_H

#include "search/query/query.h"

void cnk_query_go_on(query_search *s);          /* calls s->step; from inside of that, once it has returned */
bool cnk_query_check_given_up(query_search *s); /* it has failed, or nobody waits for it */
/* Runs on the lane COMPUTE, once one of the searches' threads is free. */
void cnk_query_job_submit(query_search *s, search_job *job, int64_t (*step)(chronik_job *job),
                          void (*done)(search_job *job));
/* In its step, which then ends. After the decoder's EAGAIN, the job runs again. `error` may be 0. */
void cnk_query_job_fail(search_job *job, int error, cnk_decoder *decoder);
uint64_t cnk_query_now_ns(const query_search *s); /* any thread */
/* Begins a fetch of about these offsets, whose `arg` is the search. `fetch` is zeroed, or has ended. */
void cnk_query_fetch_range(query_search *s, cnk_service_scan *fetch, const search_target *t, cnk_offsets offsets,
                           void (*done)(cnk_service_scan *fetch));
/* Asks for the first offset of each part's time. `done` follows, perhaps from inside. `here`: of this node's replicas. */
void cnk_query_times_ask(query_search *s, search_times *times, cnk_list_offsets_part *parts, size_t count, bool here,
                         void (*done)(cnk_list_offsets *op));
void cnk_query_floor_raise(search_target *t,
                           int64_t offset);      /* nothing below it is searched; negative: nothing at all */
int64_t cnk_query_window_take(search_target *t); /* offsets in the next window; the one after it may be larger */

static inline cnk_list_offsets_part cnk_query_time_part(const search_target *t, int64_t timestamp) {
    return (cnk_list_offsets_part){.route = cnk_query_route(t), .leader_epoch = -1, .timestamp = timestamp};
}

static inline bool cnk_query_is_all_here(const search_target *t) { return t->end <= t->local_end; }

#endif
