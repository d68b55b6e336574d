/* One file of the log: its name, its handle, and reading it. files.c has its life cycle. */
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"

char *cnk_wal_path(const cnk_wal *wal, uint64_t number, const char *suffix) {
    size_t size = strlen(wal->dir) + strlen(suffix) + 24;
    char *path = cnk_malloc(size);
    if (path) snprintf(path, size, "%s/%020llu%s", wal->dir, (unsigned long long)number, suffix);
    return path;
}

/* A directory whose sync failed cannot be trusted again, and no sync is ever tried twice: the node is fenced. */
int cnk_wal_sync_dir(cnk_wal *wal, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int code = wal->io->disk_ops->sync_dir(wal->io->disk, wal->dir, &why);
    if (code) cnk_wal_fence(wal, &why);
    if (code && err) *err = why;
    return code;
}

int cnk_wal_file_new(cnk_wal *wal, uint64_t number, cnk_wal_file **ret_file) {
    cnk_wal_file *f = cnk_calloc(1, sizeof *f);
    if (!f) return CHRONIK_ENOMEM;
    f->wal = wal;
    f->state = FILE_UNLISTED;
    f->number = number;
    f->path = cnk_wal_path(wal, number, ".wal");
    if (!f->path) {
        cnk_free(f);
        return CHRONIK_ENOMEM;
    }
    *ret_file = f;
    return 0;
}

void cnk_wal_file_destroy(cnk_wal_file *f) {
    if (!f) return;
    f->wal->io->disk_ops->close(f->wal->io->disk, f->handle);
    cnk_wal_file_forget_rows(f);
    cnk_free(f->path);
    cnk_free(f);
}

int cnk_wal_file_borrow(const cnk_wal_file *f, chronik_error *err, chronik_file **ret_handle) {
    *ret_handle = f->handle;
    if (f->handle) return 0;

    chronik_error why = CHRONIK_ERROR_INIT;
    const unsigned flags = CHRONIK_OPEN_READ | CHRONIK_OPEN_DIRECT | (f->wal->inspect ? 0 : CHRONIK_OPEN_WRITE);
    const int code = f->wal->io->disk_ops->open(f->wal->io->disk, f->path, flags, &why, ret_handle);
    if (code == 0) return 0;

    const bool passes = code == CHRONIK_ENOMEM || cnk_lacks_descriptors(why.sys_errno);
    return cnk_error_because(err, passes ? CHRONIK_ENOMEM : CHRONIK_EIO, &why); /* readers take EIO for damage */
}

void cnk_wal_file_return(const cnk_wal_file *f, chronik_file *handle) {
    if (handle != f->handle) f->wal->io->disk_ops->close(f->wal->io->disk, handle);
}

bool cnk_wal_has_second_name(const cnk_wal *wal, chronik_file *handle) {
    return cnk_disk_names(wal->io->disk_ops, wal->io->disk, handle) > 1;
}

bool cnk_wal_file_quarter_full(const cnk_wal_file *f) {
    return f->used * 4 >= f->bytes || f->rows_count * 4 >= CNK_WAL_FILE_ROWS_MAX;
}

int64_t cnk_wal_file_read_raw(cnk_wal_file *file, uint64_t pos, size_t len, void *buf, chronik_error *err) {
    const chronik_io *io = file->wal->io;
    chronik_file *handle = file->handle;
    if (handle) return io->disk_ops->read(io->disk, handle, buf, len, pos, err);

    const int code = cnk_wal_file_borrow(file, err, &handle);
    if (code) return code;

    const int64_t got = io->disk_ops->read(io->disk, handle, buf, len, pos, err);
    cnk_wal_file_return(file, handle);
    return got;
}

int cnk_wal_file_read(cnk_wal_file *file, uint64_t pos, uint32_t len, uint32_t crc, void *buf, chronik_error *err) {
    if (len == 0) return 0;
    uint64_t from = pos & ~(uint64_t)(CNK_WAL_ALIGN - 1);
    size_t size = (size_t)(cnk_wal_align_up(pos + len) - from);
    uint8_t *pages = cnk_pages_alloc(size);
    if (!pages) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to read %u bytes", file->path, len);
    int code = 0;
    int64_t got = cnk_wal_file_read_raw(file, from, size, pages, err);
    if (got < 0) {
        code = (int)got;
    } else if ((uint64_t)got < pos - from + len) {
        code = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: ends before byte %llu", file->path,
                         (unsigned long long)(pos + len));
    } else if (cnk_crc32c_copy(0, buf, pages + (pos - from), len) != crc) {
        code = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: the %u bytes at %llu fail their checksum; see chronikd fsck",
                         file->path, len, (unsigned long long)pos);
    }
    cnk_pages_free(pages, size);
    return code;
}

cnk_wal_file_fill cnk_wal_file_fill_of(cnk_wal_file *f) {
    int64_t live = atomic_load(&f->live);
    pthread_mutex_lock(&f->wal->mutex);
    cnk_wal_file_fill fill = {f->bytes, f->used, live > 0 ? (uint64_t)live : 0};
    pthread_mutex_unlock(&f->wal->mutex);
    return fill;
}

/* With the last entry gone from it the file may be freed at any time: it is not looked at again. */
void cnk_wal_file_leave(cnk_wal_file *file, uint32_t entries) {
    cnk_wal *wal = file->wal;
    if (atomic_fetch_sub_explicit(&file->live, entries, memory_order_release) != entries) return;
    pthread_mutex_lock(&wal->mutex);
    if (wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]); /* cnk_wal_checkpoint_if_due */
    pthread_mutex_unlock(&wal->mutex);
}
