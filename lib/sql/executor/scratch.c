/* See scratch.h. */
#include "sql/executor/scratch.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "sql/executor/run.h"
#include "platform/io/stalls.h"

#define ENDING ".scratch"

enum {
    PATH_BYTES = 4400,
    DISK_NS_PER_BYTE = 10, /* counts as work, so that rests spare the disk too */
    FILES_MAX = 32,        /* of one execution, since the log needs descriptors too */
    GRAIN_BYTES = 1 << 20  /* space is taken in these steps */
};

typedef struct scratch_file {
    chronik_file *file;
    cnk_holder holder;
    uint64_t bytes;
    char path[PATH_BYTES];
} scratch_file;

static const char *path_of(const cnk_executor *e, const char *name, char path[PATH_BYTES]) {
    snprintf(path, PATH_BYTES, "%s/sql%s%s", e->data_dir, name[0] ? "/" : "", name);
    return path;
}

static int find_one(void *found, const char *name) {
    if (strcmp(name + strspn(name, "0123456789"), ENDING) != 0) return 0;
    snprintf(found, 256, "%s", name);
    return 1;
}

void cnk_executor_scratch_clear(cnk_executor *e) {
    const chronik_io *io = e->rt->io;
    char path[PATH_BYTES], name[256];
    e->data_dir = cnk_conf_text(e->rt->conf, CNK_CONF_DATA_DIR);
    e->scratch_max = (uint64_t)cnk_conf_int(e->rt->conf, CNK_CONF_SQL_SCRATCH);
    while (io->disk_ops->list(io->disk, path_of(e, "", path), find_one, name, NULL) == 1)
        if (io->disk_ops->unlink(io->disk, path_of(e, name, path), NULL)) return;
}

int cnk_executor_scratch_open(void *run, chronik_error *err, void **ret_file) {
    executor_run *r = run;
    cnk_executor *e = r->executor;
    const chronik_io *io = e->rt->io;
    const unsigned flags =
        CHRONIK_OPEN_READ | CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_EXCL | CHRONIK_OPEN_PRIVATE;
    char name[32];
    if (r->scratch_files == FILES_MAX)
        return cnk_error(err, CHRONIK_ENOSPC, 0, "the statement needs more than %d scratch files: simplify it",
                         FILES_MAX);
    scratch_file *f = cnk_calloc(1, sizeof *f);
    if (!f) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    snprintf(name, sizeof name, "%" PRIu64 ENDING, atomic_fetch_add(&e->scratch_number, 1));

    const bool was_watched = cnk_job_watch(true);
    int rc = io->disk_ops->mkdir(io->disk, path_of(e, "", f->path), NULL);
    if (rc && rc != CHRONIK_EEXIST)
        cnk_error(err, rc, 0, "cannot make the folder for scratch files: %s", chronik_strerror(rc));
    else
        rc = io->disk_ops->open(io->disk, path_of(e, name, f->path), flags, err, &f->file);
    cnk_job_watch(was_watched);

    if (rc) {
        cnk_free(f);
        return rc;
    }
    f->holder = r->reservation.holder;
    r->scratch_files++;
    *ret_file = f;
    return 0;
}

static int grow(cnk_executor *e, scratch_file *f, uint64_t end, chronik_error *err) {
    const chronik_io *io = e->rt->io;
    const uint64_t more = (end - f->bytes + GRAIN_BYTES - 1) / GRAIN_BYTES * GRAIN_BYTES;
    chronik_disk_space space;
    const int rc = io->disk_ops->space(io->disk, e->data_dir, err, &space);
    if (rc) return rc;
    if (space.usable_bytes < space.total_bytes / 10 + more)
        return cnk_error(err, CHRONIK_ENOSPC, 0,
                         "the statement needs scratch files, but less than a tenth of the disk is free: "
                         "narrow it, or free some space");
    if (cnk_holdings_exceed(&e->scratch_bytes, f->holder, more, e->scratch_max))
        return cnk_error(err, CHRONIK_ENOSPC, 0, CNK_SHARE_USED_UP("sql.scratch.bytes") "; narrow the statement");

    cnk_holdings_add(&e->scratch_bytes, f->holder, (int64_t)more);
    if (e->scratch_bytes.all > e->scratch_max) {
        cnk_holdings_add(&e->scratch_bytes, f->holder, -(int64_t)more);
        return cnk_error(err, CHRONIK_ENOSPC, 0,
                         "scratch files would exceed %" PRIu64 " MiB: narrow the statement, or raise sql.scratch.bytes",
                         e->scratch_max >> 20);
    }
    f->bytes += more;
    return 0;
}

int cnk_executor_scratch_write(void *run, void *file, uint64_t at, const void *p, size_t len, chronik_error *err) {
    cnk_executor *e = ((executor_run *)run)->executor;
    const chronik_io *io = e->rt->io;
    scratch_file *f = file;
    int rc = cnk_executor_run_check(run, err);

    const bool was_watched = cnk_job_watch(true);
    if (!rc && at + len > f->bytes) rc = grow(e, f, at + len, err);
    if (!rc) rc = io->disk_ops->write(io->disk, f->file, &(struct iovec){(void *)p, len}, 1, at, err);
    cnk_job_watch(was_watched);

    if (!rc) atomic_fetch_add(&e->scratch_written, len);
    ((executor_run *)run)->working_since_ns -= len * DISK_NS_PER_BYTE;
    return rc;
}

int cnk_executor_scratch_read(void *run, void *file, uint64_t at, void *p, size_t len, chronik_error *err) {
    return cnk_executor_kept_read(((executor_run *)run)->executor, file, at, p, len, err);
}

int cnk_executor_kept_read(const cnk_executor *e, void *file, uint64_t at, void *p, size_t len, chronik_error *err) {
    const chronik_io *io = e->rt->io;
    const scratch_file *f = file;

    const bool was_watched = cnk_job_watch(true);
    const int64_t got = io->disk_ops->read(io->disk, f->file, p, len, at, err);
    cnk_job_watch(was_watched);

    if (got < 0) return (int)got;
    return (size_t)got == len ? 0 : cnk_error(err, CHRONIK_EIO, 0, "a scratch file has lost its end");
}

void cnk_executor_scratch_close(void *run, void *file) {
    executor_run *r = run;
    cnk_executor_kept_close(r->executor, file);
    r->scratch_files--;
}

int cnk_executor_kept_write(cnk_execution *x, void **file, uint64_t at, const void *p, size_t len, chronik_error *err) {
    cnk_executor *e = x->run->executor;
    if (e->scratch_bytes.all + len > e->scratch_max / 2 ||
        cnk_holdings_exceed(&e->scratch_bytes, x->run->reservation.holder, len, e->scratch_max / 2))
        return cnk_error(err, CHRONIK_ENOSPC, 0, "half of sql.scratch.bytes is in use");
    if (!*file) {
        const int rc = cnk_executor_scratch_open(x->run, err, file);
        if (rc) return rc;
        x->run->scratch_files--;
    }
    return cnk_executor_scratch_write(x->run, *file, at, p, len, err);
}

void cnk_executor_kept_close(cnk_executor *e, void *file) {
    const chronik_io *io = e->rt->io;
    scratch_file *f = file;

    const bool was_watched = cnk_job_watch(true);
    io->disk_ops->close(io->disk, f->file);
    (void)io->disk_ops->unlink(io->disk, f->path, NULL); /* else the next start does */
    cnk_job_watch(was_watched);

    cnk_holdings_add(&e->scratch_bytes, f->holder, -(int64_t)f->bytes);
    cnk_free(f);
}
