/* An execution whose rows leave while it runs, in any format and without a limit.
 *
 *     the query thread   `work` writes rows into a buffer, and calls cnk_executor_stream_pass after each
 *                              │ blocks of whole rows, through a scratch file while the door is behind
 *     shard 0's thread   `take` → cnk_executor_stream_more → `take` → … → cnk_executor_stream_more → `done`
 *
 * The last rows fill no block. They stay in the door's buffer, and the door sends them after `done`. So a short answer
 * never reaches `take`. A slow door holds no turn until its file is full. Then, or without room for a file, the statement
 * waits for the door. The timeout begins again whenever a block moves. */
#ifndef CNK_EXECUTOR_STREAM_H
#define CNK_EXECUTOR_STREAM_H

#include "sql/executor/executor.h"

enum { CNK_EXECUTOR_BLOCK_BYTES = 128 << 10 }; /* a block ends with the row that reaches this size */

typedef struct cnk_executor_stream cnk_executor_stream;
struct cnk_executor_stream { /* borrowed until `done` */
    cnk_execution x; /* the door sets `caller`, `timeout_ms` and `work`, and reads `error` and `err` in `done` */
    /* Gets the next block, which lives until it returns. The first comes unasked. */
    void (*take)(cnk_executor_stream *stream, cnk_text block);
    /* Runs once, and may free the stream or begin it again. Without an error, it comes in the place of a further block.
     * An error, a cancel or a stop of the node brings it unasked, and drops the blocks that are left. */
    void (*done)(cnk_executor_stream *stream);
    /* The first block waits for the end of the execution, but not beyond 5 s, 64 MiB, or the room for its file. */
    bool holds_back;
    bool is_executed;             /* answered: `work` has returned, so the door may read what it has left */
    struct executor_spool *spool; /* the executor's */
};

/* Shard 0's thread. None of these calls `take` or `done` from inside. */

/* Queues the stream's execution, and returns as cnk_executor_begin does. */
int cnk_executor_stream_begin(cnk_executor *executor, cnk_executor_stream *stream);
/* Asks for the next block, also from inside `take`. It comes no sooner than after `pause_ns`. */
void cnk_executor_stream_more(cnk_executor_stream *stream, uint64_t pause_ns);
/* Ends the stream: `done` follows soon, with ECANCELED. It is harmless before the begin and after `done`. */
void cnk_executor_stream_cancel(cnk_executor_stream *stream);

/* Takes the bytes of a growing writer if they fill a block, and empties it. It may wait for the door. Returns 0, ENOMEM if the
 * writer has failed, ETIMEDOUT or ECANCELED. The query thread, inside `work`. */
int cnk_executor_stream_pass(cnk_executor_stream *stream, cnk_writer *rows, chronik_error *err);

#endif
