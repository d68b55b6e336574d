/* Writes a statement's rows for a client. One thread at a time. */
#ifndef CNK_EXECUTOR_ANSWER_H
#define CNK_EXECUTOR_ANSWER_H

#include "sql/executor/rows.h"
#include "sql/executor/stream.h"

enum { CNK_EXECUTOR_ANSWER_BYTES = CNK_BUDGET_RESPONSE_BYTES, CNK_EXECUTOR_ROWS_DEFAULT = 1000 };

typedef enum cnk_executor_format {
    CNK_EXECUTOR_JSON,
    CNK_EXECUTOR_CSV,       /* each text that begins like a formula gets a ' in front */
    CNK_EXECUTOR_CSV_SAFE,  /* texts that can only be numbers, such as "-12.50" and "+49 30", get none */
    CNK_EXECUTOR_CSV_EXACT, /* no value is changed */
    CNK_EXECUTOR_NDJSON,
    CNK_EXECUTOR_VALUES /* for the C API: the names, the rows and the warnings, for cnk_client_value_read */
} cnk_executor_format;

typedef struct cnk_executor_answer {
    cnk_executor_sink sink; /* for cnk_executor_rows, in place of _column, _row and _warning */
    cnk_executor_stream
        *stream; /* the door may set it: the sink then passes full blocks on, and no size is too large */
    cnk_executor_format format;
    uint64_t limit, row_count;
    size_t column_count, warning_count;
    bool truncated;
    cnk_writer body;
    cnk_writer names;    /* as JSON, each with a NUL */
    cnk_writer warnings; /* in the format; for CSV and NDJSON, as HTTP headers */
} cnk_executor_answer;

/* Begins an answer of at most `limit` rows. Call the functions below in their order; they copy their arguments. */
void cnk_executor_answer_init(cnk_executor_answer *answer, cnk_executor_format format, uint64_t limit);
/* Adds the name of the next column. */
void cnk_executor_answer_column(cnk_executor_answer *answer, const char *name);
/* Adds a row. Returns false, without the row, at the limit of rows or bytes, or after an error. */
bool cnk_executor_answer_row(cnk_executor_answer *answer, const cnk_sql_value *row);
/* Adds a warning, after the last row. */
void cnk_executor_answer_warning(cnk_executor_answer *answer, const char *text);
/* Completes the body. Returns 0, or ENOMEM if any step has failed. */
int cnk_executor_answer_end(cnk_executor_answer *answer, uint64_t took_ms);
/* Appends a line of JSON with the count and the warnings to the completed body of CSV or NDJSON. Returns 0 or ENOMEM. */
int cnk_executor_answer_summarize(cnk_executor_answer *answer);
/* Frees the answer's buffers, whether it has ended or not. */
void cnk_executor_answer_free(cnk_executor_answer *answer);

/* Returns whether the format's body has only rows, so that its warnings are HTTP headers. */
static inline bool cnk_executor_format_is_lines(cnk_executor_format format) {
    return format != CNK_EXECUTOR_JSON && format != CNK_EXECUTOR_VALUES;
}

/* A statement about views, on shard 0's thread. All is borrowed until `done`, which may be called at once. */
typedef struct cnk_executor_command {
    cnk_sql_command command;
    const cnk_runtime_caller *caller;
    cnk_executor_answer *answer; /* takes columns, rows and warnings */
    chronik_error *err;
    void (*done)(struct cnk_executor_command *command, int error);
} cnk_executor_command;

#endif
