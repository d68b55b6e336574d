/* The calls on an open file or directory. Another thread may close it while a call waits, so each looks it up afterwards. */
#include "world/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "world/descriptors.h"
#include "world/scheduler.h"

typedef struct file {
    descriptor descriptor;
    inode *inode;
    int access;
    off_t position;

    struct flock lock; /* the library takes one at most */
    cnk_list in_locks;

    struct dirent *entries;
    size_t entry_count, next_entry;
} file;

static void file_close(descriptor *d) {
    file *f = (file *)d;
    free(f->entries);
    cnk_list_remove(&f->in_locks);

    f->inode->descriptors--;
    inode_account(f->inode);
}

static const descriptor_kind file_kind = {sizeof(file), NULL, file_close};

static file *file_of(int fd) { return descriptor_get(running->process, fd, &file_kind); }

inode *file_inode(int fd) { return fd == AT_FDCWD ? NULL : file_of(fd)->inode; }

int file_open(inode *n, int flags) {
    file *f = descriptor_new(running->process, &file_kind);
    f->inode = n;
    f->access = flags & O_ACCMODE;
    n->descriptors++;
    return f->descriptor.fd;
}

/* ---- listings --------------------------------------------------------------------------------------------------- */

file *WRAP(fdopendir)(int fd) {
    file *f = file_of(fd);
    for (const entry *e = f->inode->entries; e; e = e->next) f->entry_count++;

    struct dirent *next = f->entries = calloc(f->entry_count + 1, sizeof *next);
    CNK_ASSERT(next);
    for (const entry *e = f->inode->entries; e; e = e->next, next++)
        snprintf(next->d_name, sizeof next->d_name, "%s", e->name);
    return f;
}

struct dirent *WRAP(readdir)(file *f) {
    return f->next_entry < f->entry_count ? &f->entries[f->next_entry++] : NULL;
}

int WRAP(dirfd)(const file *f) { return f->descriptor.fd; }

int WRAP(closedir)(file *f) {
    descriptor_close(&f->descriptor);
    return 0;
}

/* ---- data ------------------------------------------------------------------------------------------------------- */

ssize_t WRAP(pread)(int fd, void *bytes, size_t len, off_t position) {
    const file *f = file_of(fd);
    if (f->access == O_WRONLY) return fail_with(EBADF);
    if (S_ISDIR(f->inode->mode)) return fail_with(EISDIR);

    if (disk_enter(f->inode->disk, CALL_READ) != 0) return -1;
    return (ssize_t)contents_read(file_of(fd)->inode, bytes, len, (uint64_t)position);
}

/* Returns the file if it may be written up to this size, or NULL with errno. */
static inode *writable(int fd, uint64_t size) {
    if (disk_enter(file_of(fd)->inode->disk, CALL_WRITE) != 0) return NULL;

    const file *f = file_of(fd);
    if (f->access != O_RDONLY && disk_admits(f->inode, size)) return f->inode;
    errno = f->access == O_RDONLY ? EBADF : ENOSPC;
    return NULL;
}

/* The disk may fill up between two pieces. The write is short then. */
ssize_t WRAP(pwritev)(int fd, const struct iovec *pieces, int count, off_t position) {
    uint64_t end = (uint64_t)position;
    inode *n = writable(fd, end + pieces[0].iov_len);
    if (!n) return -1;

    for (int i = 0; i < count && disk_admits(n, end + pieces[i].iov_len); i++) {
        traffic_note(TRAFFIC_WRITTEN, pieces[i].iov_base, pieces[i].iov_len);
        contents_write(n, pieces[i].iov_base, pieces[i].iov_len, end);
        end += pieces[i].iov_len;
    }
    return (off_t)end - position;
}

static ssize_t advance(int fd, ssize_t done) {
    if (done > 0) file_of(fd)->position += done;
    return done;
}

ssize_t WRAP(read)(int fd, void *bytes, size_t len) {
    return advance(fd, WRAP(pread)(fd, bytes, len, file_of(fd)->position));
}

ssize_t WRAP(write)(int fd, void *bytes, size_t len) {
    if (fd == STDERR_FILENO) return write(fd, bytes, len); /* a failed assertion */
    return advance(fd, WRAP(pwritev)(fd, &(struct iovec){bytes, len}, 1, file_of(fd)->position));
}

int WRAP(ftruncate)(int fd, off_t len) {
    inode *n = writable(fd, (uint64_t)len);
    if (n) contents_resize(n, (uint64_t)len);
    return n ? 0 : -1;
}

int WRAP(fallocate)(int fd, int mode, off_t position, off_t len) {
    CNK_ASSERT(mode == 0 && position == 0);

    inode *n = writable(fd, (uint64_t)len);
    if (n && n->size < (uint64_t)len) contents_resize(n, (uint64_t)len);
    return n ? 0 : -1;
}

int WRAP(fsync)(int fd) {
    const int rc = disk_enter(file_of(fd)->inode->disk, CALL_SYNC);
    inode *n = file_of(fd)->inode;

    if (rc != 0)
        contents_tear(n);
    else if (S_ISDIR(n->mode))
        names_sync(n);
    else
        contents_settle(n, LOSS_NONE);
    return rc;
}

int WRAP(fdatasync)(int fd) { return WRAP(fsync)(fd); }

/* ---- locks ------------------------------------------------------------------------------------------------------ */

static bool lies_before(const struct flock *a, const struct flock *b) {
    return a->l_len > 0 && a->l_start + a->l_len <= b->l_start;
}

/* Returns another descriptor's lock that is in the way, or one of the type F_UNLCK. */
static struct flock conflict(const file *f, const struct flock *wanted) {
    CNK_LIST_EACH (it, &f->inode->locks) {
        const struct flock *held = &CNK_CONTAINER(it, file, in_locks)->lock;
        const bool excludes = held->l_type == F_WRLCK || wanted->l_type == F_WRLCK;
        if (held != &f->lock && excludes && !lies_before(held, wanted) && !lies_before(wanted, held)) return *held;
    }
    return (struct flock){.l_type = F_UNLCK};
}

static int set_lock(file *f, const struct flock *wanted) {
    cnk_list_remove(&f->in_locks);
    if (wanted->l_type == F_UNLCK) return 0;
    if (conflict(f, wanted).l_type != F_UNLCK) return fail_with(EAGAIN);

    f->lock = *wanted;
    f->lock.l_pid = -1;
    cnk_list_push_back(&f->inode->locks, &f->in_locks);
    return 0;
}

int WRAP(flock)(int fd, int operation) {
    CNK_ASSERT(operation == (LOCK_EX | LOCK_NB) || operation == LOCK_UN);
    return set_lock(file_of(fd), &(struct flock){.l_type = operation == LOCK_UN ? F_UNLCK : F_WRLCK});
}

int WRAP(fcntl)(int fd, int command, struct flock *lock) {
    switch (command) {
    case F_OFD_GETLK: *lock = conflict(file_of(fd), lock); return 0;
    case F_OFD_SETLK: return set_lock(file_of(fd), lock);
    case F_SETLEASE: return (int)(intptr_t)lock == F_UNLCK || file_inode(fd)->descriptors == 1 ? 0 : fail_with(EAGAIN);
    case F_SETSIG:
    case F_GETFD:
    case F_SETFD:
    case F_GETFL:
    case F_SETFL: return 0;
    default: halt("there is no fcntl %d", command);
    }
}
