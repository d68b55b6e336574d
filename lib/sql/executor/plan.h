/* Chooses the offsets that a scan reads: partition by partition, each from its oldest record on. The query thread. */
#ifndef CNK_EXECUTOR_PLAN_H
#define CNK_EXECUTOR_PLAN_H

#include "sql/executor/ranges.h"

typedef struct executor_plan {
    executor_run *run;
    const cnk_sql_scan *scan;
    executor_topic *topic;
    int32_t partition;
    cnk_offsets left;    /* of this partition; the caller raises `from` as it reads */
    cnk_decoder decoder; /* the caller begins it */
    /* plan.c's */
    cnk_terms *terms; /* NULL: no index can help */
    executor_ranges ranges;
    int64_t ranges_to; /* the index has been asked up to here */
    int64_t sampled_partitions, sampled_offsets;
} executor_plan;

/* `plan` is zeroed; free it after an error, too. */
int cnk_executor_plan_begin(executor_plan *plan, executor_run *run, const cnk_sql_scan *scan, chronik_error *err);
/* 1: so many offsets from left.from on are worth reading; 0: the end. */
int cnk_executor_plan_next(executor_plan *plan, chronik_error *err, int64_t *ret_count);
void cnk_executor_plan_free(executor_plan *plan);

#endif
