/* The rows of a ROWS event, behind the getters of chronik/sql.h. For the thread that has the call. */
#ifndef CNK_CLIENT_EVENT_ROWS_H
#define CNK_CLIENT_EVENT_ROWS_H

#include <chronik/sql.h>

#include "node/client/call.h"

/* Values stand as the executor's format VALUES writes them: a type, and then eight bytes or a text with a NUL. */
typedef struct client_table {
    cnk_text cells; /* the columns' names, and then the rows */
    cnk_text warnings;
    size_t column_count, warning_count;
    uint64_t rows_left;
    /* the getters' */
    cnk_reader rest;
    chronik_sql_param *values; /* the names, the current row, the warnings */
    bool has_row;
} client_table;

/* Reads one value. A text is borrowed, and ends with a NUL. */
chronik_sql_param cnk_client_value_read(cnk_reader *from);
/* Gives the call a copy of the table, whose bytes must live as long as the call. Returns 0, ENOMEM or EPROTO. */
int cnk_call_table_set(client_call *call, const client_table *table);

#endif
