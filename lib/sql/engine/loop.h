/* One loop of SQLite's plan over a table.
 *
 * Its first pass reads the topic. A second pass shows that it is the inner loop of a join, and which conditions vary.
 * From then on it reads a copy, which finds its rows by these conditions; the others are still pushed down. */
#ifndef CNK_SQL_LOOP_H
#define CNK_SQL_LOOP_H

#include "sql/engine/groups.h"
#include "sql/engine/join.h"

typedef struct sql_loop {
    sql_budget *budget;
    sql_table *table;
    sql_columns columns;
    sql_grouping grouping; /* without keys: none */
    sql_condition *conditions;
    size_t condition_count, hint_count; /* the hints of plan.h stand behind the conditions */
    /* from the first pass on */
    cnk_sql_value *row;
    sql_pool pool;
    uint32_t varying; /* a bit for each condition */
    sql_source *source;
    sql_join *join;
    sql_groups *groups;
} sql_loop;

bool cnk_sql_loop_begin(sql_loop *l, const cnk_sql_value *values); /* one for each condition and hint */
void cnk_sql_loop_end(sql_loop *l);                                /* of a pass */
void cnk_sql_loop_free(sql_loop *l);
void cnk_sql_loop_explain(const sql_loop *l, cnk_writer *to);

/* Fills l->row. False: the end, or an error. */
static inline bool cnk_sql_loop_next(sql_loop *l) {
    if (l->groups) return cnk_sql_groups_next(l->groups, l->row);
    return l->join ? cnk_sql_join_next(l->join, l->row) : cnk_sql_source_next(l->source, l->row);
}

#endif
