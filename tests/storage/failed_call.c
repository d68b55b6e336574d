/* Preloaded into chronikd. Fails call number $FAILED_NUMBER of the kind $FAILED_KIND, which is `disk` or `memory`, and describes it in
 * the file $FAILED_NOTE. A call that repeats an earlier one's stack and file is not counted. Nor is one before
 * the first openat, or after exit. Needs glibc. */
#undef _FORTIFY_SOURCE
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { CALLS_MAX = 20000, FRAMES_MAX = 14, MEMORY_FRAMES = 6 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static uint64_t seen[CALLS_MAX];
static long seen_count, failed_number;
static const char *failed_kind = "";

static void end(void) { failed_kind = ""; }

static void begin(void) {
    void *frame;
    backtrace(&frame, 1); /* its first call allocates */

    const char *number = getenv("FAILED_NUMBER"), *kind = getenv("FAILED_KIND");
    if (!number || !kind || atexit(end)) abort();
    failed_number = strtol(number, NULL, 10);
    failed_kind = kind;
    if (failed_number > CALLS_MAX) abort();
}

static bool is_due(const char *call, const char *name) {
    void *frames[FRAMES_MAX];
    const int depth = backtrace(frames, name[0] ? FRAMES_MAX : MEMORY_FRAMES);
    uint64_t hash = 0;
    for (int i = 0; i < depth; i++) hash = hash * 1000003 + (uintptr_t)frames[i];
    for (const char *c = name; *c; c++) hash = hash * 1000003 + (uint8_t)*c;

    for (long i = 0; i < seen_count; i++)
        if (seen[i] == hash) return false;
    seen[seen_count++] = hash;
    if (seen_count < failed_number) return false;

    char text[500];
    const int note = (int)syscall(SYS_openat, AT_FDCWD, getenv("FAILED_NOTE"), O_WRONLY | O_CREAT, 0600);
    snprintf(text, sizeof text, "%s %s\n", call, name);
    if (write(note, text, strlen(text)) < 0) abort();
    backtrace_symbols_fd(frames, depth, note);
    close(note);
    return true;
}

static bool fails(const char *call, const char *name, int error) {
    if (strcmp(failed_kind, error == ENOMEM ? "memory" : "disk") != 0) return false;

    pthread_mutex_lock(&mutex);
    const bool is_failed = seen_count < failed_number && is_due(call, name);
    pthread_mutex_unlock(&mutex);

    if (is_failed) errno = error;
    return is_failed;
}

static bool fails_on(const char *call, int fd) {
    char link[40], name[400] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, name, sizeof name - 1) > 0 && fails(call, name, EIO);
}

/* NOLINTBEGIN: these names are glibc's */

int openat(int fd, const char *name, int flags, ...) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, begin);

    va_list args;
    va_start(args, flags);
    const int mode = flags & O_CREAT ? va_arg(args, int) : 0;
    va_end(args);
    const char *what = flags & O_DIRECTORY ? "a directory" : name;
    return fails("open", what, EACCES) ? -1 : (int)syscall(SYS_openat, fd, name, flags, mode);
}

int __openat_2(int fd, const char *name, int flags) { return openat(fd, name, flags, 0); }

ssize_t pread(int fd, void *buf, size_t len, off_t pos) {
    return fails_on("read", fd) ? -1 : syscall(SYS_pread64, fd, buf, len, pos);
}

ssize_t pwritev(int fd, const struct iovec *iov, int count, off_t pos) {
    return fails_on("write", fd) ? -1 : syscall(SYS_pwritev, fd, iov, count, pos, 0);
}

int fdatasync(int fd) { return fails_on("fdatasync", fd) ? -1 : (int)syscall(SYS_fdatasync, fd); }
int fsync(int fd) { return fails_on("fsync", fd) ? -1 : (int)syscall(SYS_fsync, fd); }

int renameat(int from_fd, const char *from, int to_fd, const char *to) {
    return fails("rename", from, EIO) ? -1 : (int)syscall(SYS_renameat2, from_fd, from, to_fd, to, 0);
}

int linkat(int from_fd, const char *from, int to_fd, const char *to, int flags) {
    return fails("link", from, EIO) ? -1 : (int)syscall(SYS_linkat, from_fd, from, to_fd, to, flags);
}

int unlinkat(int fd, const char *name, int flags) {
    return fails("unlink", name, EIO) ? -1 : (int)syscall(SYS_unlinkat, fd, name, flags);
}

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

void *malloc(size_t size) { return fails("malloc", "", ENOMEM) ? NULL : __libc_malloc(size); }
void *calloc(size_t count, size_t size) { return fails("calloc", "", ENOMEM) ? NULL : __libc_calloc(count, size); }
void *realloc(void *old, size_t size) { return fails("realloc", "", ENOMEM) ? NULL : __libc_realloc(old, size); }

void *mmap(void *at, size_t len, int access, int flags, int fd, off_t pos) {
    return fails("mmap", "", ENOMEM) ? MAP_FAILED : (void *)syscall(SYS_mmap, at, len, access, flags, fd, pos);
}

/* NOLINTEND */
