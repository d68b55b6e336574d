/* Preloaded into a node, before disk_faults.c. The files $DISK_FAULTS.blocked and $DISK_FAULTS.failing hold a part of a path.
 * Reads and syncs of such paths block meanwhile, as on a network mount without its server; or their writes fail with EIO.
 * With $DISK_FAULTS.nospace, their fsyncs fail with ENOSPC. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static bool has(int fd, const char *fault) {
    char name[4096], part[256] = "", path[4096] = "";
    snprintf(name, sizeof name, "%s.%s", getenv("DISK_FAULTS"), fault);
    const int file = open(name, O_RDONLY | O_CLOEXEC);
    if (file < 0) return false;

    const ssize_t len = read(file, part, sizeof part - 1);
    close(file);

    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    return len > 0 && readlink(name, path, sizeof path - 1) > 0 && strstr(path, part);
}

int fsync(int fd) {
    while (has(fd, "blocked")) usleep(100000);
    if (!has(fd, "nospace")) return (int)syscall(SYS_fsync, fd);

    errno = ENOSPC;
    return -1;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    while (has(fd, "blocked")) usleep(100000);
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset) {
    ssize_t (*next)(int, const struct iovec *, int, off_t);
    *(void **)&next = dlsym(RTLD_NEXT, "pwritev");
    if (!has(fd, "failing")) return next(fd, iovec, count, offset);

    errno = EIO;
    return -1;
}
