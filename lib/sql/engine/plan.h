/* Checks SQLite's plan of a typed tree. An item of FROM that the plan scans again and again, though an equality could find
 * its rows, gets a hash join (hashed.h). All other items keep their plan, and so their cost and the order of their rows. */
#ifndef CNK_SQL_PLAN_H
#define CNK_SQL_PLAN_H

#include "sql/engine/tree.h"

/* One line of EXPLAIN QUERY PLAN. */
typedef struct sql_plan_line {
    const char *text;
    int id;
    unsigned depth;
    unsigned item; /* the number of the item of FROM that this loop reads, or 0 */
    struct sql_plan_line *parent, *before /* below the same parent */, *next /* in the whole plan */;
} sql_plan_line;

/* The loop over one item of FROM. */
typedef struct sql_planned {
    unsigned position;  /* inner loops have higher ones. 0: the item has no loop of its own */
    const char *lookup; /* has "c3=?" or "k0=?" for each column by which it finds its rows */
} sql_planned;

/* Returns whether the tree has a join whose plan needs the check. */
bool cnk_sql_plan_is_in_doubt(sql_tree *t, bool topics_have_lookups);
/* Adds the hash joins that a plan lacks, and returns whether it added any. `loops` has an entry for each number so far. */
bool cnk_sql_plan_improve(sql_tree *t, const sql_planned *loops);
/* Returns whether the item's form shows that it has no more rows. */
bool cnk_sql_has_rows_at_most(const sql_from *f, size_t rows);
/* Returns the collation that SQLite gives to an expression, or NULL for the default. */
const char *cnk_sql_collation_of(sql_tree *t, sql_expr *e);

/* A hint stands beside a comparison that a call of ours makes: at_most(column, value) or at_least(column, value). It is always
 * true, and lets a topic's loop skip the rows whose number lies beyond the value. */
#define SQL_AT_MOST_FUNCTION "at_most"
#define SQL_AT_LEAST_FUNCTION "at_least"

/* Returns whether the statement has such a comparison of two columns. */
bool cnk_sql_plan_may_take_hints(sql_tree *t);
/* Adds the hints that the loops can use in their planned order. Returns whether it has added any. */
bool cnk_sql_plan_add_hints(sql_tree *t, const sql_planned *loops);

#endif
