/* Scratch files: data.dir/sql/NUMBER.scratch. They are never synced, and mean nothing after a restart. */
#ifndef CNK_EXECUTOR_SCRATCH_H
#define CNK_EXECUTOR_SCRATCH_H

#include "sql/executor/executor.h"

/* Deletes the scratch files of an earlier run, and reads the limit. It blocks. Call it at the start, before any
 * statement. */
void cnk_executor_scratch_clear(cnk_executor *executor);

/* Creates a scratch file. This and the next three are members of cnk_sql_host; `run` is an executor_run. The query
 * thread. ENOSPC: a limit, or the disk is full. */
int cnk_executor_scratch_open(void *run, chronik_error *err, void **ret_file);
/* Writes at a position, and counts the file's growth against the limit. It fails if the execution has to end. */
int cnk_executor_scratch_write(void *run, void *file, uint64_t at, const void *p, size_t len, chronik_error *err);
/* Reads `len` bytes from a position. */
int cnk_executor_scratch_read(void *run, void *file, uint64_t at, void *p, size_t len, chronik_error *err);
/* Closes and deletes the file. */
void cnk_executor_scratch_close(void *run, void *file);

/* Writes to a file that outlives the execution, and opens it if `*file` is NULL. It leaves half of the scratch space to
 * statements. The query thread, inside `work`. */
int cnk_executor_kept_write(cnk_execution *x, void **file, uint64_t at, const void *p, size_t len, chronik_error *err);
/* Reads such a file, also while it is written elsewhere. It blocks, so it is for a job. */
int cnk_executor_kept_read(const cnk_executor *executor, void *file, uint64_t at, void *p, size_t len,
                           chronik_error *err);
/* Deletes such a file. It blocks, so it is for a job. */
void cnk_executor_kept_close(cnk_executor *executor, void *file);

#endif
