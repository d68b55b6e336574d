/* The kernel names no process for the lock of an open file, so disk.c locks as many bytes as its pid. Unlike a pid in
 * the file, that cannot be stale. A second lock, from NAMESPACE_AT on, has the number of its pid namespace as its length. */
#include "platform/io/lock_holder.h"

#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAMESPACE_AT = 1 << 30 };

/* 0: it is unknown. */
static int64_t own_namespace(void) {
    struct stat st;
    return stat("/proc/self/ns/pid", &st) == 0 ? (int64_t)st.st_ino : 0;
}

static int64_t lock_length(const char *directory, off_t at) {
#ifdef __linux__
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = at, .l_len = 1};
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/lock", directory) >= PATH_MAX) return 0;

    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return 0;

    const int rc = fcntl(fd, F_OFD_GETLK, &lock);
    close(fd);
    return rc == 0 && lock.l_type != F_UNLCK ? lock.l_len : 0;
#else
    (void)directory;
    (void)at;
    return 0;
#endif
}

void cnk_lock_holder_sign(int fd) {
#ifdef __linux__
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = NAMESPACE_AT, .l_len = own_namespace()};
    if (lock.l_len > 0) (void)fcntl(fd, F_OFD_SETLK, &lock);
#else
    (void)fd;
#endif
}

long cnk_lock_holder(const char *directory) { return (long)lock_length(directory, 0); }

long cnk_lock_holder_here(const char *directory) {
    const int64_t theirs = lock_length(directory, NAMESPACE_AT), own = own_namespace();
    return theirs == 0 || own == 0 || theirs == own ? cnk_lock_holder(directory) : 0;
}

cnk_holder_name cnk_lock_holder_name(const char *directory) {
    const long here = cnk_lock_holder_here(directory), pid = here > 0 ? here : cnk_lock_holder(directory);
    cnk_holder_name name = {""};

    if (pid > 0)
        snprintf(name.text, sizeof name.text, " (pid %d%s)", (int)pid, here > 0 ? "" : " of another pid namespace");
    return name;
}
