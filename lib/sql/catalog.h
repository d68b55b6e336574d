/* The tables of one statement, and their columns. */
#ifndef CNK_SQL_CATALOG_H
#define CNK_SQL_CATALOG_H

#include "sql/table.h"

enum { SQL_STAR_FIELDS_MAX = 500, SQL_NAME_BYTES_MAX = 255 };

typedef struct sql_catalog {
    sql_budget *budget;
    sql_pool pool;
    cnk_text text; /* of the statement */
    sql_table *tables[CNK_SQL_TABLES_MAX];
    size_t count;
    bool is_declaring; /* SQLite compiles our own CREATE TABLE, which the authorizer lets pass */
    int64_t window_end_min, window_end_max;
} sql_catalog;

/* The topic that a name means. Unless it is `exact`, case does not matter, and _ also stands for - and . */
const char *cnk_sql_catalog_topic(sql_catalog *c, cnk_text name, bool exact);
sql_table *cnk_sql_catalog_add(sql_catalog *c, const char *name, const char *topic,
                               cnk_sql_kind kind); /* borrows the topic */
sql_table *cnk_sql_catalog_find(const sql_catalog *c, cnk_text name);
int cnk_sql_catalog_column(const sql_table *t, cnk_text name); /* -1: none */
/* The column of a record's part or field. It adds a field that the table lacks. -1: an error. */
int cnk_sql_catalog_need(sql_catalog *c, sql_table *t, cnk_text name);
const char *cnk_sql_catalog_type(const sql_table *t, size_t column); /* as cnk_sql_column_type */
void cnk_sql_catalog_free(sql_catalog *c);

#endif
