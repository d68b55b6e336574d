/* The kernel names no process for the lock of an open file, so disk.c locks as many bytes as its pid. Unlike a pid in
 * the file, that cannot be stale. */
#include "platform/io/lock_holder.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

long cnk_lock_holder(const char *directory) {
#ifdef __linux__
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = 1};
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/lock", directory) >= PATH_MAX) return 0;

    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return 0;

    const int rc = fcntl(fd, F_OFD_GETLK, &lock);
    close(fd);
    return rc == 0 && lock.l_type != F_UNLCK ? (long)lock.l_len : 0;
#else
    (void)directory;
    return 0;
#endif
}
