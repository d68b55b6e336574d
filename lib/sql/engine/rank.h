/* Finds a number by its rank, in linear time on average. */
#ifndef CNK_SQL_RANK_H
#define CNK_SQL_RANK_H

#include "sql/engine/budget.h"

/* Returns the number that a sort would put at this place, from 0 to count - 1. Between two places it interpolates.
 * It reorders the numbers. */
double cnk_sql_rank(sql_budget *b, double *at, int64_t count, double place);

#endif
