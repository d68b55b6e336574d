/* Sorts rows by their keys, and stores each key once.
 *
 *     cnk_sql_groups_new → cnk_sql_groups_add … → cnk_sql_groups_sort → cnk_sql_groups_next … */
#ifndef CNK_SQL_GROUPS_H
#define CNK_SQL_GROUPS_H

#include "sql/engine/value.h"

enum { SQL_GROUP_KEYS_MAX = 32 };

typedef struct sql_grouping {
    sql_columns keys, others; /* borrowed; at least one key */
    uint32_t descending;      /* a bit for each key */
    bool wants_greatest;      /* a row may be dropped if another of its group has a greater first of `others` */
    bool is_cache;            /* it drops all rows when memory runs short, and is never sorted */
} sql_grouping;

typedef struct sql_groups sql_groups;

sql_groups *cnk_sql_groups_new(sql_budget *b, const sql_grouping *how);
bool cnk_sql_groups_add(sql_groups *g, const cnk_sql_value *row);
/* In a cache: fills in the other columns of the first row that has these keys. They live until the next row is added.
 * False: there is none, or an error. */
bool cnk_sql_groups_find(sql_groups *g, cnk_sql_value *row);
/* Takes the place of sorting and reading, and returns the number of groups. 1 and 1.0 may count as two. */
int64_t cnk_sql_groups_count(sql_groups *g);
bool cnk_sql_groups_sort(sql_groups *g);
/* Always takes the same row, whose keys it writes only when they change. False: the end, or an error. */
bool cnk_sql_groups_next(sql_groups *g, cnk_sql_value *row);
void cnk_sql_groups_free(sql_groups *g); /* NULL-safe */

#endif
