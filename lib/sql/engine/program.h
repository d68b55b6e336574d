/* One run of a statement: its text, translated with the facts known so far, and prepared in a database that it has to itself. */
#ifndef CNK_SQL_PROGRAM_H
#define CNK_SQL_PROGRAM_H

#include <sqlite3.h>

#include "sql/engine/runtime.h"
#include "sql/engine/session.h"
#include "sql/engine/vtab.h"

typedef struct sql_heading {
    const char *name, *sampled_type;
    sql_type type;
    sql_buffer room; /* for its value in the row */
    bool shows_real;
    const char *exact_type; /* see cnk_sql_result_exact_type */
} sql_heading;

/* How far a program may differ from the plan that SQLite makes alone. Shortcuts are memos (memo.h) and hints (plan.h). */
typedef enum sql_liberty { SQL_TAKES_SHORTCUTS, SQL_REPLANS, SQL_KEEPS_PLAN } sql_liberty;

typedef struct sql_program {
    sql_tree tree;
    sql_written written;
    sql_vtabs vtabs;
    sql_runtime *runtime; /* NULL: the statement has no types */
    bool is_replanned;    /* it differs from the plan that SQLite has made alone */
    sqlite3 *db;
    sqlite3_stmt *statement;
    size_t column_count;
    sql_heading *headings;
    sql_result *results; /* only in a session */
    cnk_sql_value *row;
} sql_program;

/* Borrows the request. The program must be freed in any case. */
bool cnk_sql_program_make(sql_program *p, sql_catalog *c, const cnk_sql_request *r, sql_liberty liberty);
bool cnk_sql_program_step(sql_program *p); /* fills `row`. False: the end, or an error */
void cnk_sql_program_explain(sql_program *p, cnk_writer *to);
void cnk_sql_program_free(sql_program *p); /* also of a zeroed one; it is zeroed again */

#endif
