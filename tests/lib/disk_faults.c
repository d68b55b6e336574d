/* Preloaded into a node. While the file $DISK_FAULTS.hung exists, no sync returns. While $DISK_FAULTS.full exists, no file grows
 * or changes. While $DISK_FAULTS.filled exists, no file grows. */
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static bool is(const char *fault) {
    char path[4096];
    snprintf(path, sizeof path, "%s.%s", getenv("DISK_FAULTS"), fault);
    return access(path, F_OK) == 0;
}

static int no_space(void) {
    errno = ENOSPC;
    return -1;
}

int fdatasync(int fildes) {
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
