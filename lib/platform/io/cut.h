/* Frees the space of deleted files a piece at a time: a file system may hold up everybody's syncs while it frees a large file at
 * once. Blocks; for jobs. One thread at a time. */
#ifndef CNK_IO_CUT_H
#define CNK_IO_CUT_H

#include <stdint.h>

#include <chronik/io.h>

/* The bytes that one step frees, unless steps come late. Smaller files need no steps. */
#ifdef CNK_TEST_HOOKS
#define CNK_CUT_BYTES (UINT64_C(64) << 10)
#else
#define CNK_CUT_BYTES (UINT64_C(4) << 20)
#endif
#define CNK_CUT_FILES_MAX 8u

typedef struct cnk_cut { /* zeroed: there is nothing to free */
    chronik_file *files[CNK_CUT_FILES_MAX];
    uint32_t count;
    uint64_t due_ns; /* when the next piece is freed */
} cnk_cut;

/* Takes a file that is open for writing, has no readers, and whose unlink is durable. The caller must have created the file since
 * its start, and never linked it. The link count is only a veto, for links that a user has made: unless it is 0, the file is just
 * closed. So is one file too many. NULL-safe. */
void cnk_cut_add(cnk_cut *cut, const chronik_io *io, chronik_file *file);
/* Frees the next piece, if it is time to. Returns the nanoseconds after which it wants the next step, or CHRONIK_JOB_DONE: all files are
 * closed. */
int64_t cnk_cut_step(cnk_cut *cut, const chronik_io *io);
/* Closes all files, whatever they still have. */
void cnk_cut_end(cnk_cut *cut, const chronik_io *io);

#endif
