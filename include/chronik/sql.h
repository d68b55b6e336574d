/* chronik/sql.h: SQL over topics inside the process.
 *
 * Every topic is a table. chronik-sql(7) describes the language. The calls need no port, and work on any node of a cluster.
 * The getters give true as 1. Objects, lists, and exact numbers that no integer or double holds come as text.
 *
 *     chronik_sql_sync(node, "SELECT level, count(*) FROM logs GROUP BY level", NULL, 0, 0, &err, &event);
 *     while (chronik_event_next_row(event))
 *         show(chronik_event_column_text(event, 0, NULL), chronik_event_column_integer(event, 1));
 *     chronik_event_free(event);
 *
 * chronik_sql is a call as in admin.h: any thread; exactly one event follows, unless it returns an error. The host has
 * all rights. One thread at a time reads an event. Its texts live until it is freed, also after the node is. The getters
 * accept any event, NULL and any column: where there is no value, they return 0 or NULL.
 *
 * Errors, order of frees and fork: as in node.h. */
#ifndef CHRONIK_SQL_H
#define CHRONIK_SQL_H

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* chronik_sql or chronik_sql_cursor_next is done. */
enum { CHRONIK_EVENT_ROWS = 27 };

/* The type of a value. Values of one column may differ in type, as the records' fields do. */
enum {
    CHRONIK_SQL_NULL = 0,
    CHRONIK_SQL_INTEGER = 1,
    CHRONIK_SQL_REAL = 2,
    CHRONIK_SQL_TEXT = 3,
    CHRONIK_SQL_BLOB = 4
};

/* The value of a ? in a statement. This struct never grows. */
typedef struct chronik_sql_param {
    int type; /* CHRONIK_SQL_*; it says which members count */
    int64_t integer;
    double real;
    const void *data; /* TEXT, in UTF-8, or BLOB */
    size_t len;
} chronik_sql_param;

/* Runs one statement over the committed records. The statement and its parameters are copied. `timeout_ms` is 600000 at
 * most; 0 means 30 s.
 *
 * CHRONIK_EVENT_ROWS follows. `a` counts its rows, and `b` is 0.
 * If any record cannot be read, the event has an error and no rows. Its text names the cause.
 *
 * EINVAL: the statement or an argument is wrong. EUNKNOWNTOPIC. ETIMEDOUT. EAGAIN: too many statements wait for their turn.
 * ETOOLARGE: the rows exceed 15 MiB, and need a cursor; or the statement needs more than sql.memory.bytes.
 * ENOSPC: there is no room for scratch files. ELEADERUNAVAILABLE: a partition
 * has no leader. EOFFSETRANGE: compaction has overtaken the scan. ESHUTDOWN. EUNSUPPORTED: SQL is not built in, sql.enable is
 * false, jobs is inline, or the host's jobs lack CHRONIK_LANE_QUERY. */
CHRONIK_API int chronik_sql(chronik_node *node, const char *statement, const chronik_sql_param *params,
                            size_t param_count, int timeout_ms, chronik_queue *queue, void *opaque);
/* Calls chronik_sql, and waits; never on a thread of the node's loops. The caller frees *ret_event. */
CHRONIK_API int chronik_sql_sync(chronik_node *node, const char *statement, const chronik_sql_param *params,
                                 size_t param_count, int timeout_ms, chronik_error *err, chronik_event **ret_event);

/* A statement whose rows come in parts, without a limit. Rows that the host has not taken wait in a scratch file. When that is
 * full, the statement waits for the host.
 *
 *     chronik_sql_cursor_new(node, "SELECT * FROM orders", NULL, 0, 0, &err, &cursor);
 *     for (int more = 1; more && chronik_sql_cursor_next_sync(cursor, &err, &event) == 0; chronik_event_free(event)) {
 *         more = chronik_event_b(event) == 1;
 *         while (chronik_event_next_row(event)) show(event);
 *     }
 *     chronik_sql_cursor_free(cursor); */
typedef struct chronik_sql_cursor chronik_sql_cursor;

/* Copies a SELECT and its parameters. The first chronik_sql_cursor_next begins it. The statement fails if no rows move for
 * `timeout_ms` while it runs. That is 600000 at most; 0 means the same. EINVAL, ENOMEM. */
CHRONIK_API int chronik_sql_cursor_new(chronik_node *node, const char *statement, const chronik_sql_param *params,
                                       size_t param_count, int timeout_ms, chronik_error *err,
                                       chronik_sql_cursor **ret_cursor);
/* Asks for the next rows, about 128 KiB of them. CHRONIK_EVENT_ROWS follows, with the columns' names. `a` counts its rows, and
 * `b` is 1 if another event follows. The last event has the warnings, and may have no rows. Later calls get neither.
 *
 * The errors are those of chronik_sql. The rows before an error are not the whole answer. After EAGAIN the call may be repeated.
 * EBUSY: the last call has no event yet. ECANCELED: the cursor was freed. */
CHRONIK_API int chronik_sql_cursor_next(chronik_sql_cursor *cursor, chronik_queue *queue, void *opaque);
/* Calls chronik_sql_cursor_next, and waits; never on a thread of the node's loops. The caller frees *ret_event. */
CHRONIK_API int chronik_sql_cursor_next_sync(chronik_sql_cursor *cursor, chronik_error *err, chronik_event **ret_event);
/* Ends the statement. The cursor's events stay readable. It accepts NULL, and may come after the node's free. */
CHRONIK_API void chronik_sql_cursor_free(chronik_sql_cursor *cursor);

/* Returns the number of columns. They count from 0. */
CHRONIK_API size_t chronik_event_column_count(const chronik_event *event);
/* Returns a column's name, which is unique in the answer. */
CHRONIK_API const char *chronik_event_column_name(const chronik_event *event, size_t column);
/* Returns the nth warning of a statement, search, chronik_fetch or write. NULL: there are no more. */
CHRONIK_API const char *chronik_event_warning(const chronik_event *event, size_t n);

/* Moves to the next row, or to the first. Returns 1, or 0 at the end. */
CHRONIK_API int chronik_event_next_row(chronik_event *event);
/* Returns the type of the current row's value: CHRONIK_SQL_*. */
CHRONIK_API int chronik_event_column_type(const chronik_event *event, size_t column);
/* Returns an INTEGER, or a REAL without its fraction. */
CHRONIK_API int64_t chronik_event_column_integer(const chronik_event *event, size_t column);
/* Returns a REAL, or an INTEGER as a double. */
CHRONIK_API double chronik_event_column_real(const chronik_event *event, size_t column);
/* Returns the bytes of a TEXT or a BLOB, with a NUL behind them. `ret_len` may be NULL. */
CHRONIK_API const char *chronik_event_column_text(const chronik_event *event, size_t column, size_t *ret_len);

#ifdef __cplusplus
}
#endif
#endif
