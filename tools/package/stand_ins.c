/* Part of the libraries that tools/package/library and sealed link: what the archives in them need, and cannot get from glibc. All of it is hidden. */
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Code that was compiled for a program expects stderr in its own file. The linker's --wrap leads it to this copy. */
extern FILE *__real_stderr;
FILE *__wrap_stderr;
__attribute__((constructor)) static void copy_stderr(void) { __wrap_stderr = __real_stderr; }

/* zstd calls these hooks if the process has them, and those of a host are for its own zstd. Zero means that nothing is traced. */
unsigned long long ZSTD_trace_compress_begin(const void *context) { return (void)context, 0; }
unsigned long long ZSTD_trace_decompress_begin(const void *context) { return (void)context, 0; }
void ZSTD_trace_compress_end(unsigned long long id, const void *trace) { (void)id, (void)trace; }
void ZSTD_trace_decompress_end(unsigned long long id, const void *trace) { (void)id, (void)trace; }

#ifdef CNK_OLD_GLIBC
#if !defined(__x86_64__) && !defined(__aarch64__)
#error "struct stat may differ from the kernel's on this processor"
#endif

/* glibc has these as functions from 2.33 on. */
struct stat;
int fstatat(int folder, const char *path, struct stat *to, int flags) {
    return (int)syscall(SYS_newfstatat, folder, path, to, flags);
}
int fstat(int file, struct stat *to) { return (int)syscall(SYS_fstat, file, to); }
int stat(const char *path, struct stat *to) { return fstatat(AT_FDCWD, path, to, 0); }
int lstat(const char *path, struct stat *to) { return fstatat(AT_FDCWD, path, to, AT_SYMLINK_NOFOLLOW); }
int fstat64(int file, struct stat *to) { return fstat(file, to); }
int stat64(const char *path, struct stat *to) { return stat(path, to); }
int lstat64(const char *path, struct stat *to) { return lstat(path, to); }

/* For libevent, from 2.36 on. They cannot report a failure, so they abort, as glibc's do. */
void arc4random_buf(void *to, size_t len) {
    for (size_t done = 0; done < len;) {
        const ssize_t n = getrandom((char *)to + done, len - done, 0);
        if (n < 0 && errno != EINTR) abort();
        if (n > 0) done += (size_t)n;
    }
}

uint32_t arc4random(void) {
    uint32_t number;
    arc4random_buf(&number, sizeof number);
    return number;
}

/* For snappy's libstdc++, from 2.32 on. Zero makes it use locks. */
char __libc_single_threaded;

/* For the unwinder of C++, from 2.35 on. Snappy's callers are C and catch nothing, so an exception ends the process with or without it. */
int _dl_find_object(void *address, void *ret_object) { return (void)address, (void)ret_object, -1; }
#endif
