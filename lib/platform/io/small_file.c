/* See small_file.h. */
#include "platform/io/small_file.h"

#include <stdio.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"

enum { PATH_BYTES = 4200 };

cnk_small_file cnk_small_file_of(const chronik_io *io, const char *dir, cnk_file_id id) {
    return (cnk_small_file){.io = io, .dir = dir, .name = cnk_file_name(id), .flags = cnk_file_kind_at(id)->flags};
}

static int join(const char *dir, const char *name, const char *suffix, chronik_error *err, char ret_path[PATH_BYTES]) {
    if (snprintf(ret_path, PATH_BYTES, "%s/%s%s", dir, name, suffix) < PATH_BYTES) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "the path of %s is too long: %s", name, dir);
}

static int open_file(const cnk_small_file *f, unsigned flags, chronik_error *err, chronik_file **ret_file) {
    char path[PATH_BYTES];
    const int rc = join(f->dir, f->name, "", err, path);
    return rc ? rc : f->io->disk_ops->open(f->io->disk, path, flags, err, ret_file);
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

int64_t cnk_small_file_read(cnk_small_file f, void *ret_bytes, size_t size, chronik_error *err) {
    chronik_file *file = NULL;
    const int rc = open_file(&f, CHRONIK_OPEN_READ, err, &file);
    if (rc) return rc;

    const int64_t len = size > 0 ? f.io->disk_ops->read(f.io->disk, file, ret_bytes, size, 0, err) : 0;
    f.io->disk_ops->close(f.io->disk, file);
    return len;
}

bool cnk_small_file_may_exist(cnk_small_file f) { return cnk_small_file_read(f, NULL, 0, NULL) != CHRONIK_ENOTFOUND; }

static int read_whole(const cnk_small_file *f, chronik_file *file, size_t len, chronik_error *err,
                      uint8_t **ret_bytes) {
    uint8_t *bytes = cnk_malloc(len + 1);
    if (!bytes) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    const int64_t got = f->io->disk_ops->read(f->io->disk, file, bytes, len, 0, err);
    if (got != (int64_t)len) {
        cnk_free(bytes);
        return got < 0 ? (int)got : cnk_error(err, CHRONIK_EIO, 0, "%s/%s ends too early", f->dir, f->name);
    }

    bytes[len] = 0;
    *ret_bytes = bytes;
    return 0;
}

int cnk_small_file_load(cnk_small_file f, size_t limit, chronik_error *err, uint8_t **ret_bytes, size_t *ret_len) {
    chronik_file *file = NULL;
    uint64_t len = 0;
    *ret_bytes = NULL;

    int rc = open_file(&f, CHRONIK_OPEN_READ, err, &file);
    if (!rc) rc = f.io->disk_ops->size_get(f.io->disk, file, err, &len);
    if (!rc && len > limit) rc = cnk_error(err, CHRONIK_ETOOLARGE, 0, "%s/%s is too large", f.dir, f.name);
    if (!rc) rc = read_whole(&f, file, (size_t)len, err, ret_bytes);

    f.io->disk_ops->close(f.io->disk, file);
    *ret_len = rc ? 0 : (size_t)len;
    return rc;
}

/* ---- writing ------------------------------------------------------------------------------------------------------ */

static unsigned create_flags(const cnk_small_file *f) {
    const unsigned flags = CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE;
    return f->flags & CNK_FILE_PRIVATE ? flags | CHRONIK_OPEN_PRIVATE : flags;
}

static int fill(const cnk_small_file *f, chronik_file *file, const struct iovec *all, chronik_error *err) {
    const int rc = all->iov_len > 0 ? f->io->disk_ops->write(f->io->disk, file, all, 1, 0, err) : 0;
    return !rc && (f->flags & CNK_FILE_SYNC) ? f->io->disk_ops->sync(f->io->disk, file, err) : rc;
}

static int sync_name(const cnk_small_file *f, chronik_error *err) {
    return f->flags & CNK_FILE_SYNC_DIR ? f->io->disk_ops->sync_dir(f->io->disk, f->dir, err) : 0;
}

/* A file that a crash has left is not reused, since others may be able to read it. */
static int create_anew(const cnk_small_file *f, const char *path, chronik_error *err, chronik_file **ret_file) {
    const unsigned flags = create_flags(f) | CHRONIK_OPEN_EXCL;
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = f->io->disk_ops->open(f->io->disk, path, flags, &why, ret_file);
    if (rc != CHRONIK_EEXIST) return rc ? cnk_error_because(err, rc, &why) : 0;

    rc = f->io->disk_ops->unlink(f->io->disk, path, err);
    return rc ? rc : f->io->disk_ops->open(f->io->disk, path, flags, err, ret_file);
}

static int replace(const cnk_small_file *f, const struct iovec *all, chronik_error *err) {
    char path[PATH_BYTES], temporary[PATH_BYTES];
    chronik_file *file = NULL;
    CNK_ASSERT(!f->held);

    int rc = join(f->dir, f->name, "", err, path);
    if (!rc) rc = join(f->dir, f->temporary ? f->temporary : f->name, f->temporary ? "" : ".new", err, temporary);
    if (!rc) rc = create_anew(f, temporary, err, &file);
    if (rc) return rc;

    rc = fill(f, file, all, err);
    f->io->disk_ops->close(f->io->disk, file);

    if (!rc) rc = f->io->disk_ops->rename(f->io->disk, temporary, path, err);
    if (rc) (void)f->io->disk_ops->unlink(f->io->disk, temporary, NULL);
    return rc;
}

/* A file with a second name is shared with a snapshot, such as that of `cp -al`, so it is replaced instead. That is made durable
 * for every kind: a power cut could otherwise leave an empty file, or bring the old one back. */
static int overwrite(const cnk_small_file *f, const struct iovec *all, chronik_error *err) {
    const chronik_io *io = f->io;
    chronik_file *own = NULL, **file = f->held ? f->held : &own;

    int rc = *file ? 0 : open_file(f, create_flags(f), err, file);
    const bool is_shared = !rc && all->iov_len > 0 && cnk_disk_names(io->disk_ops, io->disk, *file) > 1;
    if (!is_shared) {
        if (!rc) rc = fill(f, *file, all, err);
        io->disk_ops->close(io->disk, own);
        return rc;
    }

    io->disk_ops->close(io->disk, *file);
    *file = NULL;

    cnk_small_file durable = *f;
    durable.held = NULL;
    durable.flags |= CNK_FILE_SYNC | CNK_FILE_SYNC_DIR;
    rc = replace(&durable, all, err);
    return rc ? rc : sync_name(&durable, err);
}

int cnk_small_file_write(cnk_small_file f, const void *bytes, size_t len, chronik_error *err) {
    const struct iovec all = {(void *)bytes, len};
    const int rc = f.flags & CNK_FILE_ATOMIC ? replace(&f, &all, err) : overwrite(&f, &all, err);
    return rc ? rc : sync_name(&f, err);
}

/* A missing name is synced too, because the sync of an earlier attempt may have failed. */
int cnk_small_file_remove(cnk_small_file f, chronik_error *err) {
    char path[PATH_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;

    int rc = join(f.dir, f.name, "", &why, path);
    if (!rc) rc = f.io->disk_ops->unlink(f.io->disk, path, &why);
    return rc && rc != CHRONIK_ENOTFOUND ? cnk_error_because(err, rc, &why) : sync_name(&f, err);
}

int cnk_small_file_mark(cnk_small_file f, bool is_set, chronik_error *err) {
    return is_set ? cnk_small_file_write(f, NULL, 0, err) : cnk_small_file_remove(f, err);
}
