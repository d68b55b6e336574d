/* Cuts deleted files shorter and shorter; cut.h has the rules. */
#include "platform/io/cut.h"

#include "platform/io/posix.h"

#define PAUSE_NS (CNK_CUT_BYTES / 2) /* so that syncs of others get in between: 2 GB/s at most */
#define PIECES_MAX 8u                /* at once, where steps come late: or more would be deleted than is freed */

void cnk_cut_add(cnk_cut *cut, const chronik_io *io, chronik_file *file) {
    if (cut->count == 0) cut->due_ns = io->jobs_ops->now_ns(io->jobs);
    if (file && cut->count < CNK_CUT_FILES_MAX && cnk_disk_names(io->disk_ops, io->disk, file) == 0)
        cut->files[cut->count++] = file;
    else
        io->disk_ops->close(io->disk, file);
}

static void close_last(cnk_cut *cut, const chronik_io *io) { io->disk_ops->close(io->disk, cut->files[--cut->count]); }

int64_t cnk_cut_step(cnk_cut *cut, const chronik_io *io) {
    const uint64_t now = io->jobs_ops->now_ns(io->jobs);
    if (cut->count == 0) return CHRONIK_JOB_DONE;
    if (now < cut->due_ns) return (int64_t)(cut->due_ns - now);
    const uint64_t late = (now - cut->due_ns) / PAUSE_NS / 2;
    const uint64_t piece = CNK_CUT_BYTES * (late < PIECES_MAX ? late + 1 : PIECES_MAX);
    chronik_file *file = cut->files[cut->count - 1];
    uint64_t bytes = 0;
    int rc = io->disk_ops->size_get(io->disk, file, NULL, &bytes);
    bytes = rc == 0 && bytes > piece ? bytes - piece : 0;
    if (bytes == 0 || io->disk_ops->truncate(io->disk, file, bytes, NULL)) close_last(cut, io);
    cut->due_ns = io->jobs_ops->now_ns(io->jobs) + PAUSE_NS;
    return cut->count > 0 ? (int64_t)PAUSE_NS : CHRONIK_JOB_DONE;
}

void cnk_cut_end(cnk_cut *cut, const chronik_io *io) {
    while (cut->count > 0) close_last(cut, io);
}
