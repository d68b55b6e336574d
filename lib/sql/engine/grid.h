/* The times at which tumbling and hopping windows begin. No state; any thread.
 *
 * A point of the grid is a local time that lies a whole number of steps behind the offset. Where a zone skips a point, the
 * moment of the change takes its place. Where a zone repeats a point, it counts twice only if the step fits into the
 * repeated time. So a local day may have 23 or 25 hours, and an hour always has one. */
#ifndef CNK_SQL_GRID_H
#define CNK_SQL_GRID_H

#include "search/match/zone.h"
#include "sql/engine/sql.h"

typedef struct cnk_sql_grid {
    int64_t step_ms, offset_ms;
    const time_zone *zone; /* NULL: UTC */
} cnk_sql_grid;

/* Returns the last point at or before `ms`. */
int64_t cnk_sql_grid_floor(cnk_sql_grid grid, int64_t ms);
/* Returns the nth point behind `ms`, or before it if `n` is negative. If `n` is 0, `ms` must be a point. */
int64_t cnk_sql_grid_move(cnk_sql_grid grid, int64_t ms, int64_t n);
/* Returns true if the two tables have the same size, step, offset and zone. */
bool cnk_sql_windows_are_same(const cnk_sql_table *a, const cnk_sql_table *b);

#endif
