/* Files by POSIX calls.
 *
 * Invariants: a write or read is never short for want of a loop; descriptors are close-on-exec; a sync is never tried
 * twice, not even after EINTR, since the kernel may have dropped the dirty pages (io.h). A path below the directory of a lock is
 * resolved from that directory (held.h). Any thread. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#endif

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/port.h"
#include "platform/io/file_limits.h"
#include "platform/io/lock_holder.h"
#include "platform/io/owner.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"

struct chronik_file {
    int fd;
    int branch;                    /* of a lock on mergerfs: its real directory; else -1 */
    cnk_held_directory *directory; /* of a lock; else NULL */
    atomic_bool direct;            /* goes off, for good, where the file system refuses the first such call */
    char path[];                   /* as opened, for error texts */
};

enum {
    IOV_BATCH = 64,
    DIRECT_ALIGN = 4096,
    ZERO_BYTES = 1 << 20,
    FILE_MODE = 0640,
    PRIVATE_MODE = 0600,
    DIR_MODE = 0750,
    NO_PROGRESS_MAX = 2,
    DESCRIPTOR_WAIT_MS = 10000
};

static int fail(chronik_error *err, const char *path, const char *what) {
    int e = errno;
    return cnk_error(err, cnk_error_from_errno(e), e, "%s: cannot %s%s", path, what,
                     e == EFBIG ? " within the limit on the size of files (ulimit -f)" : "");
}

/* Every descriptor is noted at once, also one that lives for one call: that may wait long for the disk, and a child that is
 * forked meanwhile has a copy. */
static int open_at(const cnk_posix_disk *disk, int directory, const char *name, int how, mode_t mode) {
    int fd;
    cnk_descriptors_fill_standard();
    const bool is_held = directory != AT_FDCWD;
    do
        fd = is_held ? cnk_owner_open(directory, name, how | O_CLOEXEC, mode)
                     : openat(directory, name, how | O_CLOEXEC, mode);
    while (fd < 0 && errno == EINTR);
    return cnk_descriptors_note(disk->opened, cnk_descriptors_raise(fd));
}

static int open_noted(const cnk_posix_disk *disk, const char *path, int how, mode_t mode) {
    const cnk_place at = cnk_held_enter(disk->held, path);
    const int fd = open_at(disk, at.fd, at.name, how, mode);
    cnk_held_leave(disk->held, at);
    return fd;
}

static int file_new(const cnk_posix_disk *disk, const char *path, int fd, chronik_error *err, chronik_file **ret_file) {
    size_t len = strlen(path) + 1;
    chronik_file *file = cnk_malloc(sizeof *file + len);
    if (!file) {
        cnk_descriptors_close(disk->opened, fd);
        return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open it", path);
    }
    file->fd = fd;
    file->branch = -1;
    file->directory = NULL;
    atomic_init(&file->direct, false);
    memcpy(file->path, path, len);
    *ret_file = file;
    return 0;
}

#ifdef CNK_LINUX
static bool refuses_direct(int e) { return e == EINVAL || e == EOPNOTSUPP; }

/* Whether the flag, which is on, can be used. Callers align to DIRECT_ALIGN: a file system that says it needs more is used
 * through the page cache. Many say nothing, and some of them take the flag and refuse all that is done with it (overlayfs
 * over ramfs, SMB mounts): so one read is tried. */
static bool direct_works(int fd) {
#ifdef STATX_DIOALIGN
    struct statx st;
    if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) == 0 && (st.stx_mask & STATX_DIOALIGN))
        return st.stx_dio_offset_align > 0 && st.stx_dio_offset_align <= DIRECT_ALIGN &&
               st.stx_dio_mem_align <= DIRECT_ALIGN;
#endif
    _Alignas(DIRECT_ALIGN) char page[DIRECT_ALIGN];
    return pread(fd, page, sizeof page, 0) >= 0 || !refuses_direct(errno);
}
#endif

/* Direct I/O is switched on after opening: with O_DIRECT in open(), a file system without it may create the file before
 * it says EINVAL, and a second try with O_EXCL would then fail on our own file. */
static bool direct_on(int fd) {
#ifdef CNK_LINUX
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) return false;
    if (direct_works(fd)) return true;
    (void)fcntl(fd, F_SETFL, flags);
    return false;
#elif defined(F_NOCACHE)
    (void)fcntl(fd, F_NOCACHE, 1); /* needs no alignment, so the file counts as buffered */
    return false;
#else
    (void)fd;
    return false;
#endif
}

/* A refusal that no read of an empty file shows: the call is tried again, and the file used from now on, through the page
 * cache. `direct`: what the file was before the call that failed. */
static bool direct_refused(chronik_file *file, bool direct) {
#ifdef CNK_LINUX
    if (!direct || !refuses_direct(errno)) return false;
    int flags = fcntl(file->fd, F_GETFL);
    if (flags < 0 || fcntl(file->fd, F_SETFL, flags & ~O_DIRECT) != 0) return false;
    atomic_store(&file->direct, false);
    return true;
#else
    (void)file;
    (void)direct;
    return false;
#endif
}

static int disk_open(void *self, const char *path, unsigned flags, chronik_error *err, chronik_file **ret_file) {
    const cnk_posix_disk *disk = self;
    int how = O_RDONLY;
    if (flags & CHRONIK_OPEN_WRITE) how = (flags & CHRONIK_OPEN_READ) ? O_RDWR : O_WRONLY;
    if (flags & CHRONIK_OPEN_CREATE) how |= (flags & CHRONIK_OPEN_EXCL) ? O_CREAT | O_EXCL : O_CREAT;
    const int fd = open_noted(disk, path, how, flags & CHRONIK_OPEN_PRIVATE ? PRIVATE_MODE : FILE_MODE);
    if (fd < 0) return fail(err, path, (flags & CHRONIK_OPEN_CREATE) ? "create" : "open");
    chronik_file *file = NULL;
    int rc = file_new(disk, path, fd, err, &file);
    if (rc < 0) return rc;
    if ((flags & CHRONIK_OPEN_DIRECT) && !disk->buffered) atomic_store(&file->direct, direct_on(fd));
    *ret_file = file;
    return 0;
}

/* A lock of the open file, not of the process: it also holds against a second node in this process, and other
 * descriptors of the file can be closed without losing it. */
static int lock_fd(int fd) {
#ifdef CNK_LINUX
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = getpid()}; /* see lock_holder.c */
    if (fcntl(fd, F_OFD_SETLK, &lock) == 0) {
        cnk_lock_holder_sign(fd);
        return 0;
    }
    if (errno != EINVAL) return -1;
#endif
    return flock(fd, LOCK_EX | LOCK_NB);
}

/* Forked children have the same open file: closing it would leave the lock to them. */
static void unlock_fd(int fd) {
#ifdef CNK_LINUX
    struct flock whole = {.l_type = F_UNLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_OFD_SETLK, &whole) == 0) return;
#endif
    (void)flock(fd, LOCK_UN);
}

/* The lock file may be deleted, and another one made. So its directory has a lock too, on a byte that stands for the file's name.
 * A directory takes only shared locks: the caller takes one, and looks for others. Returns false if there is another. */
static bool mark_directory(int fd, const char *name) {
#ifdef __linux__
    const off_t byte = (off_t)(cnk_crc32c(0, name, strlen(name)) >> 1);
    struct flock mark = {.l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
    if (fcntl(fd, F_OFD_SETLK, &mark) != 0) return true;
    mark.l_type = F_WRLCK;
    return fcntl(fd, F_OFD_GETLK, &mark) != 0 || mark.l_type == F_UNLCK;
#else
    (void)fd;
    (void)name;
    return true;
#endif
}

static void unmark_directory(int fd) {
#ifdef __linux__
    (void)fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK, .l_whence = SEEK_SET});
#else
    (void)fd;
#endif
}

static void directory_release(const cnk_posix_disk *disk, cnk_held_directory *directory) {
    unmark_directory(directory->fd);
    cnk_held_remove(disk->held, directory);
}

static void disk_close(void *self, chronik_file *file) {
    const cnk_posix_disk *disk = self;
    if (!file) return;
    if (file->directory) {
        directory_release(disk, file->directory);
        unlock_fd(file->fd);
    }
    if (file->branch >= 0) {
        unmark_directory(file->branch);
        cnk_descriptors_close(disk->opened, file->branch);
    }
    cnk_descriptors_close(disk->opened, file->fd);
    cnk_free(file);
}

/* A window over a caller's iov, which stays untouched: up to IOV_BATCH pieces from piece `i`, byte `skip` on. */
static int iov_window(struct iovec window[IOV_BATCH], const struct iovec *iov, int iov_count, int i, size_t skip) {
    int n = 0;
    for (; i < iov_count && n < IOV_BATCH; i++, skip = 0) {
        if (iov[i].iov_len == skip) continue;
        window[n].iov_base = (char *)iov[i].iov_base + skip;
        window[n++].iov_len = iov[i].iov_len - skip;
    }
    return n;
}

static int disk_write(void *self, chronik_file *file, const struct iovec *iov, int iov_count, uint64_t pos,
                      chronik_error *err) {
    (void)self;
    int i = 0, stuck = 0;
    size_t skip = 0; /* bytes of piece i that are written */
    for (;;) {
        while (i < iov_count && skip >= iov[i].iov_len) {
            skip -= iov[i].iov_len;
            i++;
        }
        if (i == iov_count) return 0;
        struct iovec window[IOV_BATCH];
        int n = iov_window(window, iov, iov_count, i, skip);
        bool direct = atomic_load(&file->direct);
        ssize_t done = pwritev(file->fd, window, n, (off_t)pos);
        if (done < 0 && (errno == EINTR || direct_refused(file, direct))) continue;
        if (done < 0) return fail(err, file->path, "write");
        if (direct) done -= done % DIRECT_ALIGN; /* go on from an aligned place; the rest is written once more */
        stuck = done == 0 ? stuck + 1 : 0;
        if (stuck == NO_PROGRESS_MAX)
            return cnk_error(err, CHRONIK_EIO, 0, "%s: cannot write: the system takes no bytes", file->path);
        pos += (uint64_t)done;
        skip += (size_t)done;
    }
}

static int64_t disk_read(void *self, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    (void)self;
    size_t got = 0;
    while (got < len) {
        bool direct = atomic_load(&file->direct);
        ssize_t n = pread(file->fd, (char *)buf + got, len - got, (off_t)(pos + got));
        if (n < 0 && (errno == EINTR || direct_refused(file, direct))) continue;
        if (n < 0) return fail(err, file->path, "read");
        got += (size_t)n;
        if (n == 0 || (direct && n % DIRECT_ALIGN != 0)) /* a direct read is ragged at the file's end only */
            break;
    }
    return (int64_t)got;
}

static int64_t disk_read_cached(void *self, chronik_file *file, void *buf, size_t len, uint64_t pos) {
    (void)self;
#if defined(CNK_LINUX) && defined(RWF_NOWAIT)
    if (atomic_load(&file->direct)) return CHRONIK_EAGAIN;
    struct iovec iov = {buf, len};
    ssize_t n;
    /* Older versions of musl have no function for it. Where a long has 64 bits the second half of the position is not used. */
    do n = syscall(SYS_preadv2, file->fd, &iov, 1UL, (long)pos, (long)(pos >> 32), RWF_NOWAIT);
    while (n < 0 && errno == EINTR);
    /* Also where the file system cannot say (EOPNOTSUPP), and for errors, which a waiting read will tell. */
    return n < 0 ? CHRONIK_EAGAIN : (int64_t)n;
#else
    (void)file;
    (void)buf;
    (void)len;
    (void)pos;
    return CHRONIK_EAGAIN;
#endif
}

static int disk_sync(void *self, chronik_file *file, chronik_error *err) {
    (void)self;
#ifdef F_FULLFSYNC
    int rc = cnk_fsync(file->fd);
#else
    int rc = fdatasync(file->fd);
#endif
    return rc == 0 ? 0 : fail(err, file->path, "sync");
}

/* Where the file system reserves nothing by itself, zeros are written after the end of the file. */
static int fill(chronik_file *file, uint64_t len, chronik_error *err) {
    struct stat st;
    if (fstat(file->fd, &st) != 0) return fail(err, file->path, "get its size");
    uint64_t pos = (uint64_t)st.st_size;
    if (atomic_load(&file->direct) && (pos % DIRECT_ALIGN != 0 || len % DIRECT_ALIGN != 0))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: cannot reserve space at a place that is not aligned", file->path);
    void *zeros = pos < len ? cnk_pages_alloc(ZERO_BYTES) : NULL;
    if (pos < len && !zeros) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to reserve space", file->path);
    int rc = 0;
    while (pos < len && rc == 0) {
        struct iovec iov = {zeros, len - pos < ZERO_BYTES ? (size_t)(len - pos) : ZERO_BYTES};
        rc = disk_write(NULL, file, &iov, 1, pos, err);
        pos += iov.iov_len;
    }
    if (zeros) cnk_pages_free(zeros, ZERO_BYTES);
    return rc;
}

static int disk_allocate(void *self, chronik_file *file, uint64_t len, chronik_error *err) {
    (void)self;
    if (len == 0) return 0;
#ifdef CNK_LINUX
    int rc;
    do rc = fallocate(file->fd, 0, 0, (off_t)len);
    while (rc != 0 && errno == EINTR);
    if (rc == 0) return 0;
    if (errno != EOPNOTSUPP && errno != ENOSYS) return fail(err, file->path, "reserve space");
#endif
    return fill(file, len, err);
}

static int disk_truncate(void *self, chronik_file *file, uint64_t len, chronik_error *err) {
    (void)self;
    int rc;
    do rc = ftruncate(file->fd, (off_t)len);
    while (rc != 0 && errno == EINTR);
    return rc == 0 ? 0 : fail(err, file->path, "set its size");
}

static int disk_size_get(void *self, chronik_file *file, chronik_error *err, uint64_t *ret_len) {
    (void)self;
    struct stat st;
    if (fstat(file->fd, &st) != 0) return fail(err, file->path, "get its size");
    *ret_len = (uint64_t)st.st_size;
    return 0;
}

static int disk_rename(void *self, const char *from, const char *to, chronik_error *err) {
    const cnk_posix_disk *disk = self;
    const cnk_place old = cnk_held_enter(disk->held, from), new = cnk_held_enter(disk->held, to);
    const bool itself = strcmp(old.name, ".") == 0 || strcmp(new.name, ".") == 0; /* its own name is in its parent */
    const int rc = itself ? rename(from, to) : renameat(old.fd, old.name, new.fd, new.name);
    cnk_held_leave(disk->held, old);
    cnk_held_leave(disk->held, new);
    if (rc == 0) return 0;
    int e = errno;
    return cnk_error(err, cnk_error_from_errno(e), e, "%s: cannot rename it to %s", from, to);
}

/* EPERM, EMLINK: so say file systems without links, and where there are too many. */
static int disk_link(void *self, const char *from, const char *to, chronik_error *err) {
    const cnk_posix_disk *disk = self;
    const cnk_place old = cnk_held_enter(disk->held, from), new = cnk_held_enter(disk->held, to);
    const int rc = linkat(old.fd, old.name, new.fd, new.name, 0);
    cnk_held_leave(disk->held, old);
    cnk_held_leave(disk->held, new);
    if (rc == 0) return 0;
    int e = errno;
    int code = e == EPERM || e == EMLINK || e == EXDEV || e == ENOTSUP || e == ENOSYS ? CHRONIK_EUNSUPPORTED
                                                                                      : cnk_error_from_errno(e);
    return cnk_error(err, code, e, "%s: cannot give it the second name %s", from, to);
}

static int disk_unlink(void *self, const char *path, chronik_error *err) {
    const cnk_posix_disk *disk = self;
    const cnk_place at = cnk_held_enter(disk->held, path);
    const int rc = unlinkat(at.fd, at.name, 0);
    cnk_held_leave(disk->held, at);
    return rc == 0 ? 0 : fail(err, path, "delete");
}

static int disk_mkdir(void *self, const char *path, chronik_error *err) {
    const cnk_posix_disk *disk = self;
    const cnk_place at = cnk_held_enter(disk->held, path);
    const int rc = at.directory ? cnk_owner_mkdir(at.fd, at.name, DIR_MODE) : mkdirat(at.fd, at.name, DIR_MODE);
    cnk_held_leave(disk->held, at);
    return rc == 0 ? 0 : fail(err, path, "make the directory");
}

/* Syncs a directory by the descriptor of its lock. Returns false if it has none. */
static bool sync_held(const cnk_posix_disk *disk, const char *path, chronik_error *err, int *ret_code) {
    const cnk_place at = cnk_held_enter(disk->held, path);
    const bool is_held = at.directory && strcmp(at.name, ".") == 0;
    if (is_held) *ret_code = cnk_fsync(at.fd) == 0 ? 0 : fail(err, path, "sync the directory");
    cnk_held_leave(disk->held, at);
    return is_held;
}

/* A failure in the log's directory fences the node. That directory is locked, so it needs no free descriptor. Others wait for one. */
static int disk_sync_dir(void *self, const char *path, chronik_error *err) {
    const cnk_posix_disk *disk = self;
    int fd, rc, waited_ms = 0;
    while ((fd = open_noted(disk, path, O_RDONLY | O_DIRECTORY, 0)) < 0 && cnk_lacks_descriptors(errno) &&
           waited_ms++ < DESCRIPTOR_WAIT_MS) {
        if (sync_held(disk, path, err, &rc)) return rc;
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
    if (fd < 0) return fail(err, path, "open the directory");
    rc = cnk_fsync(fd) == 0 ? 0 : fail(err, path, "sync the directory");
    cnk_descriptors_close(disk->opened, fd);
    return rc;
}

static int disk_list(void *self, const char *path, int (*each)(void *arg, const char *name), void *arg,
                     chronik_error *err) {
    const cnk_posix_disk *disk = self;
    const int fd = open_noted(disk, path, O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    int rc = dir ? 0 : fail(err, path, "list the directory");
    if (!dir) {
        cnk_descriptors_close(disk->opened, fd);
        return rc;
    }
    while (rc == 0) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (!entry) {
            if (errno != 0) rc = fail(err, path, "list the directory");
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) rc = each(arg, entry->d_name);
    }
    cnk_descriptors_forget(disk->opened, fd);
    closedir(dir);
    return rc;
}

/* Holds the directory in which the file `name` of the lock `path` is. Returns it, or NULL with errno. */
static cnk_held_directory *directory_hold(const cnk_posix_disk *disk, const char *path, const char *name) {
    char given[PATH_MAX];
    size_t len = (size_t)(name - path);
    while (len > 1 && path[len - 1] == '/') len--;
    errno = ENAMETOOLONG;
    if (len >= sizeof given) return NULL;
    snprintf(given, sizeof given, "%.*s", len > 0 ? (int)len : 1, len > 0 ? path : ".");
    const int fd = open_noted(disk, given, O_RDONLY | O_DIRECTORY, 0);
    if (fd < 0) return NULL;
    cnk_held_directory *directory = cnk_held_add(disk->held, given, fd);
    if (directory) return directory;
    cnk_descriptors_close(disk->opened, fd);
    errno = ENOMEM;
    return NULL;
}

static int lock_in(const cnk_posix_disk *disk, int directory, const char *path, const char *name, chronik_error *err,
                   chronik_file **ret_file) {
    const int fd = open_at(disk, directory, name, O_RDWR | O_CREAT, FILE_MODE);
    if (fd < 0) return fail(err, path, "open");
    const int e = lock_fd(fd) != 0 ? errno : mark_directory(directory, name) ? 0 : EAGAIN;
    if (e == 0) return file_new(disk, path, fd, err, ret_file);
    cnk_descriptors_close(disk->opened, fd);
    if (e == EAGAIN || e == EACCES)
        return cnk_error(err, CHRONIK_EBUSY, e, "%s: another process uses this directory", path);
    errno = e;
    return fail(err, path, "lock");
}

/* A pool of mergerfs shares no locks with its branches, but tells where a file really is. Returns that directory, or -1.
 * In a container the path may name another file, or the pool itself. */
static int open_branch(const cnk_posix_disk *disk, int fd, const char *name) {
#ifdef __linux__
    char path[PATH_MAX] = "";
    struct stat pooled, real;
    if (fgetxattr(fd, "user.mergerfs.fullpath", path, sizeof path - 1) <= 0 || path[0] != '/') return -1;

    strrchr(path, '/')[1] = '\0';
    const int branch = open_at(disk, AT_FDCWD, path, O_RDONLY | O_DIRECTORY, 0);
    if (branch < 0) return -1;

    if (fstat(fd, &pooled) == 0 && fstatat(branch, name, &real, 0) == 0 && real.st_dev != pooled.st_dev &&
        real.st_ctim.tv_sec == pooled.st_ctim.tv_sec && real.st_ctim.tv_nsec == pooled.st_ctim.tv_nsec)
        return branch;
    cnk_descriptors_close(disk->opened, branch);
#else
    (void)disk;
    (void)fd;
    (void)name;
#endif
    return -1;
}

static int disk_lock(void *self, const char *path, chronik_error *err, chronik_file **ret_file) {
    const cnk_posix_disk *disk = self;
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    cnk_held_directory *directory = directory_hold(disk, path, name);
    if (!directory) return fail(err, path, "open");

    chronik_file *file = NULL;
    const int rc = lock_in(disk, directory->fd, path, name, err, &file);
    if (!file) {
        directory_release(disk, directory);
        return rc;
    }

    file->directory = directory;
    file->branch = open_branch(disk, file->fd, name);
    if (file->branch >= 0 && !mark_directory(file->branch, name)) {
        disk_close(self, file);
        return cnk_error(err, CHRONIK_EBUSY, EAGAIN, "%s: another process uses this directory", path);
    }

    *ret_file = file;
    return 0;
}

/* There is no statvfsat. A subdirectory may be on another disk, so it is opened; with no descriptor left, the held one answers. */
static int space_at(const cnk_posix_disk *disk, cnk_place at, struct statvfs *ret) {
    if (!at.directory) return statvfs(at.name, ret);
    const int fd = open_at(disk, at.fd, at.name, O_RDONLY, 0);
    if (fd < 0) return cnk_lacks_descriptors(errno) ? fstatvfs(at.fd, ret) : -1;
    const int rc = fstatvfs(fd, ret), e = errno;
    cnk_descriptors_close(disk->opened, fd);
    errno = e;
    return rc;
}

static int disk_space(void *self, const char *path, chronik_error *err, chronik_disk_space *ret_space) {
    const cnk_posix_disk *disk = self;
    const cnk_place at = cnk_held_enter(disk->held, path);
    struct statvfs st;
    int rc;
    do rc = space_at(disk, at, &st);
    while (rc != 0 && errno == EINTR);
    cnk_held_leave(disk->held, at);
    if (rc != 0) return fail(err, path, "ask for its free space");
    ret_space->total_bytes = (uint64_t)st.f_blocks * st.f_frsize;
    ret_space->usable_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    return 0;
}

static int copy_name(const char *name, char *ret_text, size_t text_size) {
    const size_t len = strlen(name);
    if (len >= text_size) return CHRONIK_ETOOLARGE;
    memcpy(ret_text, name, len + 1);
    return 0;
}

static int real_name(const char *path, char *ret_text, size_t text_size) {
    char *name = realpath(path, NULL);
    if (!name) return errno == ENOMEM ? CHRONIK_ENOMEM : CHRONIK_ENOTFOUND;
    const int rc = copy_name(name, ret_text, text_size);
    free(name); /* the C library's */
    return rc;
}

/* A held directory keeps the name that it had when it was locked. */
static int disk_absolute(void *self, const char *path, char *ret_text, size_t text_size) {
    const cnk_posix_disk *disk = self;
    const cnk_place at = cnk_held_enter(disk->held, path);
    const char *held = at.directory && strcmp(at.name, ".") == 0 ? at.directory->absolute : NULL;
    const int rc = !held     ? real_name(path, ret_text, text_size)
                   : held[0] ? copy_name(held, ret_text, text_size)
                             : CHRONIK_ENOTFOUND;
    cnk_held_leave(disk->held, at);
    return rc;
}

static void disk_forget(void *self, chronik_file *file, uint64_t pos, uint64_t len) {
    (void)self;
#ifdef CNK_LINUX
    (void)posix_fadvise(file->fd, (off_t)pos, (off_t)len, POSIX_FADV_DONTNEED);
#else
    (void)file;
    (void)pos;
    (void)len;
#endif
}

/* btrfs copies on write, also into space that a file has: on a full disk each commit would fail. */
static void disk_in_place(void *self, const char *path) {
#if defined(CNK_LINUX) && defined(FS_NOCOW_FL)
    const cnk_posix_disk *disk = self;
    const int fd = open_noted(disk, path, O_RDONLY, 0);
    int flags = 0; /* the kernel takes an int, whatever the request's name says */
    if (fd < 0) return;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL)) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    cnk_descriptors_close(disk->opened, fd);
#else
    (void)self;
    (void)path;
#endif
}

/* The WAL asks after each commit. Linux writes a file's times more often once they have been read, so statx leaves them out. */
static int cached_link_count(const chronik_file *file) {
#if defined(CNK_LINUX) && defined(STATX_NLINK)
    struct statx links;
    if (statx(file->fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &links) == 0 &&
        (links.stx_mask & STATX_NLINK))
        return links.stx_nlink < INT_MAX ? (int)links.stx_nlink : INT_MAX;
#endif
    struct stat st;
    if (fstat(file->fd, &st) != 0) return CHRONIK_EIO;
    const uint64_t names = st.st_nlink;
    return names < INT_MAX ? (int)names : INT_MAX;
}

enum { XFS = 0x58465342, ZFS = 0x2fc12fc1 };

/* On these file systems the kernel owns the count. FUSE and network file systems only cache it: mergerfs reports 0 for a file
 * that has lost one of its two names. */
static bool has_exact_link_count(const chronik_file *file) {
#ifdef __linux__
    static const uint32_t exact[] = {EXT4_SUPER_MAGIC, XFS,         BTRFS_SUPER_MAGIC,    ZFS,
                                     F2FS_SUPER_MAGIC, TMPFS_MAGIC, OVERLAYFS_SUPER_MAGIC};
    struct statfs fs;
    if (fstatfs(file->fd, &fs) != 0) return false;

    for (size_t i = 0; i < sizeof exact / sizeof exact[0]; i++)
        if ((uint32_t)fs.f_type == exact[i]) return true;
#else
    (void)file;
#endif
    return false;
}

static int disk_names(void *self, chronik_file *file) {
    (void)self;
    const int count = cached_link_count(file);
    if (count == 0 && !has_exact_link_count(file)) return CHRONIK_EUNSUPPORTED;
    return count;
}

const chronik_disk_ops cnk_posix_disk_ops = {
    .size = sizeof(chronik_disk_ops),
    .open = disk_open,
    .close = disk_close,
    .write = disk_write,
    .read = disk_read,
    .read_cached = disk_read_cached,
    .sync = disk_sync,
    .allocate = disk_allocate,
    .truncate = disk_truncate,
    .size_get = disk_size_get,
    .rename = disk_rename,
    .unlink = disk_unlink,
    .mkdir = disk_mkdir,
    .sync_dir = disk_sync_dir,
    .list = disk_list,
    .lock = disk_lock,
    .space = disk_space,
    .absolute = disk_absolute,
    .forget = disk_forget,
    .link = disk_link,
    .in_place = disk_in_place,
    .names = disk_names,
};

int cnk_disk_absolute(const chronik_disk_ops *ops, void *disk, const char *path, char *ret_text, size_t text_size) {
    if (ops->size <= offsetof(chronik_disk_ops, absolute) || !ops->absolute) return CHRONIK_ENOTFOUND;
    return ops->absolute(disk, path, ret_text, text_size);
}

int cnk_disk_link(const chronik_disk_ops *ops, void *disk, const char *from, const char *to, chronik_error *err) {
    if (ops->size <= offsetof(chronik_disk_ops, link) || !ops->link)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: files have one name on this disk", from);
    return ops->link(disk, from, to, err);
}

static bool counts_names(const chronik_disk_ops *ops) {
    return ops->size > offsetof(chronik_disk_ops, names) && ops->names;
}

int cnk_disk_names(const chronik_disk_ops *ops, void *disk, chronik_file *file) {
    return counts_names(ops) ? ops->names(disk, file) : CHRONIK_EUNSUPPORTED;
}

bool cnk_disk_is_deleted(const chronik_disk_ops *ops, void *disk, chronik_file *file, const char *path) {
    if (!counts_names(ops) || ops->names(disk, file) > 0) return false;

    chronik_file *named = NULL;
    const int rc = ops->open(disk, path, CHRONIK_OPEN_READ, NULL, &named);
    if (rc == CHRONIK_ENOTFOUND) return true;
    if (rc != 0) return ops->names(disk, file) == 0; /* a failed lookup does not refute the count */

    /* Two counts mean two files. The lookup may have refreshed the first count, so it is read again. */
    const bool is_replaced = ops->names(disk, named) > 0 && ops->names(disk, file) == 0;
    ops->close(disk, named);
    return is_replaced;
}

/* Only the sole opener gets a write lease. An open during the lease raises a signal, so that is one which is ignored by default. */
bool cnk_disk_may_overwrite(const chronik_disk_ops *ops, const chronik_file *file) {
#ifdef CNK_LINUX
    struct statfs fs;
    if (ops != &cnk_posix_disk_ops || fstatfs(file->fd, &fs) != 0) return false;
    if (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS) return false;

    return cached_link_count(file) == 1 && fcntl(file->fd, F_SETSIG, SIGURG) == 0 &&
           fcntl(file->fd, F_SETLEASE, F_WRLCK) == 0 && fcntl(file->fd, F_SETLEASE, F_UNLCK) == 0;
#else
    (void)ops, (void)file;
    return false;
#endif
}

int cnk_disk_direct_fd(const chronik_disk_ops *ops, const chronik_file *file) {
    return ops == &cnk_posix_disk_ops && atomic_load(&file->direct) ? file->fd : -1;
}

void cnk_disk_in_place(const chronik_disk_ops *ops, void *disk, const char *path) {
    if (ops->size > offsetof(chronik_disk_ops, in_place) && ops->in_place) ops->in_place(disk, path);
}

/* A process that has given up its rights may be in a directory whose parents it cannot search. */
bool cnk_working_directory(char *ret_path, size_t size) {
    struct stat st;
    return getcwd(ret_path, size) && ret_path[0] == '/' && stat(ret_path, &st) == 0;
}
