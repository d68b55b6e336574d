/* Runs a SELECT on the query thread, and writes its rows as messages. */
#ifndef CNK_PGWIRE_ROWS_H
#define CNK_PGWIRE_ROWS_H

#include "sql/engine/session.h"
#include "sql/executor/rows.h"
#include "sql/executor/stream.h"
#include "sql/pgwire/message.h"

/* A list of columns is a writer that has, for each, its type's oid in two bytes and its name with a NUL. Any thread. */
void cnk_pgwire_columns_add(cnk_writer *columns, uint32_t oid, const char *name);
size_t cnk_pgwire_columns_count(const cnk_writer *columns);
/* Returns the name of the column at *at, which is 0 for the first, and moves on. */
const char *cnk_pgwire_columns_next(const cnk_writer *columns, size_t *at);
/* Writes their RowDescription. Returns false if the formats do not suit their count. */
bool cnk_pgwire_columns_put(const cnk_writer *columns, pgwire_numbers formats, pgwire_error *e, cnk_writer *to);

/* The portal fills in the members up to `explains`, and `columns` if the client knows them. */
typedef struct pgwire_query {
    cnk_executor_stream stream;
    cnk_sql_request request; /* has the text and the parameters */
    sql_session session;
    pgwire_numbers formats;
    bool only_plans, explains;
    cnk_writer columns; /* empty: the statement chooses them. It is constant from the first block on */
    cnk_writer rows, warnings;
    pgwire_error error; /* of its own, in the place of the execution's */
    bool has_syntax_error;
    /* rows.c's */
    cnk_executor_sink sink;
    struct pgwire_column *plan;
    sql_buffer room;
} pgwire_query;

void cnk_pgwire_query_init(pgwire_query *q);
void cnk_pgwire_query_free(pgwire_query *q);

#endif
