/* The broker's way to the node's list of problems. Any shard's thread. */
#ifndef CNK_SHARD_PROBLEMS_H
#define CNK_SHARD_PROBLEMS_H

#include "broker/shard/context.h"
#include "platform/problem/list.h"

/* Raises a problem. A broker without a list gives the cause to its hook `notice`. */
void cnk_shard_problem(cnk_shard *shard, cnk_problem_kind kind, const char *subject, const char *cause_format, ...)
    CHRONIK_PRINTF(4, 5);
/* Ends a problem, if it is listed. */
void cnk_shard_problem_clear(const cnk_shard *shard, cnk_problem_kind kind, const char *subject);

#endif
