/* The tables of one statement, and their columns. */
#ifndef CNK_SQL_CATALOG_H
#define CNK_SQL_CATALOG_H

#include "sql/engine/table.h"

typedef struct sql_catalog {
    sql_budget *budget;
    const cnk_sql_request *request; /* NULL with `only_lists` */
    sql_pool pool;
    sql_buffer equalities; /* of one run; see equalities.h */
    sql_table *tables[CNK_SQL_TABLES_MAX];
    size_t count;
    bool is_typed;
    bool has_session;      /* see session.h */
    bool only_lists;       /* no statement reads its tables, so they need no more than their columns */
    bool skips_samples;    /* see cnk_sql_sample_is_needless */
    bool is_declaring;     /* SQLite compiles our own CREATE TABLE, which the authorizer lets pass */
    bool is_per_partition; /* as in its tables */
    bool has_odd_join;     /* an alias before JOIN is a word that DuckDB reads as a kind of join */
    int64_t window_end_min, window_end_max;
} sql_catalog;

/* The topic that a name means. Unless it is `exact`, case does not matter, and _ also stands for - and . */
const char *cnk_sql_catalog_topic(sql_catalog *c, cnk_text name, bool exact);
sql_table *cnk_sql_catalog_add(sql_catalog *c, const char *topic, cnk_sql_kind kind); /* borrows the topic */
sql_table *cnk_sql_catalog_find(const sql_catalog *c, const char *module);
void cnk_sql_catalog_restart(sql_catalog *c); /* the tables keep only their facts */
void cnk_sql_catalog_free(sql_catalog *c);

/* Returns the column of a record's part, such as _key, in any case. -1: there is none. */
int cnk_sql_table_part(const sql_table *t, cnk_text name);
/* Returns the column of a field, and adds it if need be. -1: an error. */
int cnk_sql_table_field(sql_budget *b, sql_table *t, const char *path);
const char *cnk_sql_table_type(const sql_table *t, size_t column); /* as cnk_sql_column_type */

#endif
