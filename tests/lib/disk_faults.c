/* Preloaded into a node. While the file $DISK_FAULTS.hung exists, no sync returns. While $DISK_FAULTS.full exists, no file grows
 * or changes. While $DISK_FAULTS.filled exists, no file grows. While $DISK_FAULTS.used exists, the disk has 100 GiB, and each
 * byte of that file stands for one that is used. While $DISK_FAULTS.slow exists, each sync takes 2 s longer,
 * or as many seconds as that file has bytes. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* -1: there is no such file. */
static off_t length_of(const char *fault) {
    struct stat file;
    char path[4096];
    snprintf(path, sizeof path, "%s.%s", getenv("DISK_FAULTS"), fault);
    return stat(path, &file) == 0 ? file.st_size : -1;
}

static bool is(const char *fault) { return length_of(fault) >= 0; }

static int no_space(void) {
    errno = ENOSPC;
    return -1;
}

int fsync(int fd) {
    const off_t seconds = length_of("slow");
    if (seconds >= 0) sleep(seconds > 0 ? (unsigned)seconds : 2);
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes) {
    const off_t seconds = length_of("slow");
    if (seconds >= 0) sleep(seconds > 0 ? (unsigned)seconds : 2);
    while (is("hung")) usleep(10000);
    return (int)syscall(SYS_fdatasync, fildes);
}

int fallocate(int fd, int mode, off_t offset, off_t len) {
    return is("full") || is("filled") ? no_space() : (int)syscall(SYS_fallocate, fd, mode, offset, len);
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset) {
    struct stat file;
    const bool grows = is("filled") && fstat(fd, &file) == 0 && offset >= file.st_size;
    return is("full") || grows ? no_space() : syscall(SYS_pwritev, fd, iovec, count, offset, 0);
}

static int with_used(int rc, struct statvfs *buf) {
    const off_t used = rc == 0 ? length_of("used") : -1;
    if (used < 0) return rc;
    const fsblkcnt_t gib = (1u << 30) / buf->f_frsize;
    buf->f_blocks = 100 * gib;
    buf->f_bfree = buf->f_bavail = (fsblkcnt_t)(100 - used) * gib;
    return 0;
}

int statvfs(const char *file, struct statvfs *buf) {
    int (*real)(const char *, struct statvfs *);
    *(void **)&real = dlsym(RTLD_NEXT, "statvfs");
    return with_used(real(file, buf), buf);
}

int fstatvfs(int fildes, struct statvfs *buf) {
    int (*real)(int, struct statvfs *);
    *(void **)&real = dlsym(RTLD_NEXT, "fstatvfs");
    return with_used(real(fildes, buf), buf);
}
