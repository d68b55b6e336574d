/* Files are real, below the working directory. Nodes run with debug.lossy.disk, so a kill loses their unsynced data.
 *
 * These wrappers give the calls a duration, and hide all that differs between runs: the directory's name, times, free
 * space, the kind of file system, and the order of a listing. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "platform/base/crc32c.h"
#include "world/clocks.h"
#include "world/descriptors.h"
#include "world/scheduler.h"

#define ROOT "/proc/self/cwd" /* the one name of the working directory */

enum {
    READ_NS = 20 * MICROSECOND,
    SYNC_NS = 500 * MICROSECOND,
    BLOCK_BYTES = 4096,
    BLOCKS = 1 << 24,
    BIRTHS_MAX = 1024
};

/* It stands for a DIR, too. */
typedef struct file {
    descriptor descriptor;
    int real;
    struct dirent **entries;
    int entry_count, next_entry;
} file;

static void file_close(descriptor *d) {
    file *f = (file *)d;
    for (int i = 0; i < f->entry_count; i++) free(f->entries[i]);
    free(f->entries);
    close(f->real);
}

static const descriptor_kind file_kind = {sizeof(file), NULL, file_close};

static file *file_of(int fd) { return descriptor_get(running->process, fd, &file_kind); }

static int real(int fd) { return fd == AT_FDCWD ? fd : file_of(fd)->real; }

/* A host has no /proc, no /sys and no /etc. Returns the path, or one that gives ENOENT. */
static const char *visible(const char *path) {
    static const char zones[] = "/usr/share/zoneinfo/";
    if (path[0] != '/' || strncmp(path, ROOT, strlen(ROOT)) == 0 || strncmp(path, zones, strlen(zones)) == 0)
        return path;
    return strncmp(path, ROOT, strlen(path)) == 0 ? "." : ""; /* the root is its own parent */
}

/* An object store tells an object's age by its file's time. */
static void touch(int fd) {
    const struct timespec now = timespec_of(world_wall());
    (void)futimens(real(fd), (struct timespec[]){now, now});
}

/* ---- names ------------------------------------------------------------------------------------------------------ */

int WRAP(openat)(int directory, const char *path, int flags, mode_t mode) {
    fiber_preempt();
    const int opened = openat(real(directory), visible(path), flags, mode);
    if (opened < 0) return -1;

    file *f = descriptor_new(running->process, &file_kind);
    f->real = opened;
    if (flags & O_CREAT) touch(f->descriptor.fd);
    return f->descriptor.fd;
}

int WRAP(open)(const char *path, int flags, mode_t mode) { return WRAP(openat)(AT_FDCWD, path, flags, mode); }

FILE *WRAP(fopen)(const char *path, const char *mode) { return fopen(visible(path), mode); }

int WRAP(mkdirat)(int directory, const char *path, mode_t mode) {
    return mkdirat(real(directory), visible(path), mode);
}

int WRAP(unlinkat)(int directory, const char *path, int flags) { return unlinkat(real(directory), path, flags); }

int WRAP(renameat)(int from_directory, const char *from, int to_directory, const char *to) {
    return renameat(real(from_directory), from, real(to_directory), to);
}

int WRAP(linkat)(int from_directory, const char *from, int to_directory, const char *to, int flags) {
    return linkat(real(from_directory), from, real(to_directory), to, flags);
}

char *WRAP(getcwd)(char *ret_path, size_t size) {
    snprintf(ret_path, size, ROOT);
    return ret_path;
}

char *WRAP(realpath)(const char *path, char *ret_path) {
    char root[PATH_MAX], resolved[PATH_MAX], named[PATH_MAX];
    if (!getcwd(root, sizeof root) || !realpath(visible(path), resolved)) return NULL;
    CNK_ASSERT(strncmp(resolved, root, strlen(root)) == 0);

    snprintf(named, sizeof named, ROOT "%s", resolved + strlen(root));
    return ret_path ? strcpy(ret_path, named) : strdup(named);
}

/* ---- listings --------------------------------------------------------------------------------------------------- */

/* Not by the alphabet, on which the library must not rely. */
static int by_hash(const struct dirent **a, const struct dirent **b) {
    const char *first = (*a)->d_name, *second = (*b)->d_name;
    const uint32_t x = cnk_crc32c(0, first, strlen(first)), y = cnk_crc32c(0, second, strlen(second));
    return x == y ? strcmp(first, second) : (x > y) - (x < y);
}

file *WRAP(fdopendir)(int fd) {
    file *f = file_of(fd);
    f->entry_count = scandirat(f->real, ".", &f->entries, NULL, by_hash);
    return f;
}

file *WRAP(opendir)(const char *path) {
    const int fd = WRAP(open)(path, O_RDONLY | O_DIRECTORY, 0);
    return fd < 0 ? NULL : WRAP(fdopendir)(fd);
}

struct dirent *WRAP(readdir)(file *f) {
    return f->next_entry < f->entry_count ? f->entries[f->next_entry++] : NULL;
}

int WRAP(dirfd)(const file *f) { return f->descriptor.fd; }

int WRAP(closedir)(file *f) {
    descriptor_close(&f->descriptor);
    return 0;
}

/* ---- data ------------------------------------------------------------------------------------------------------- */

ssize_t WRAP(read)(int fd, void *bytes, size_t len) { return read(real(fd), bytes, len); }

ssize_t WRAP(pread)(int fd, void *bytes, size_t len, off_t position) {
    fiber_sleep(draw_delay(READ_NS));
    return pread(real(fd), bytes, len, position);
}

/* A position of -1 means the descriptor's own. */
ssize_t WRAP(pwritev)(int fd, const struct iovec *pieces, int count, off_t position) {
    fiber_preempt();
    for (int i = 0; i < count; i++) traffic_note(TRAFFIC_WRITTEN, pieces[i].iov_base, pieces[i].iov_len);

    const ssize_t written = pwritev2(real(fd), pieces, count, position, 0);
    if (written < 0) halt("a real write fails: %s", strerror(errno));
    touch(fd);
    return written;
}

ssize_t WRAP(write)(int fd, void *bytes, size_t len) {
    if (fd == STDERR_FILENO) return write(fd, bytes, len); /* a failed assertion */
    return WRAP(pwritev)(fd, &(struct iovec){bytes, len}, 1, -1);
}

int WRAP(fsync)(int fd) {
    (void)file_of(fd);
    fiber_sleep(draw_delay(SYNC_NS));
    return 0;
}

int WRAP(fdatasync)(int fd) { return WRAP(fsync)(fd); }

int WRAP(ftruncate)(int fd, off_t len) { return ftruncate(real(fd), len); }

/* A hole reads the same, and takes no memory. */
int WRAP(fallocate)(int fd, int mode, off_t position, off_t len) {
    struct stat status;
    CNK_ASSERT(mode == 0);
    if (fstat(real(fd), &status) != 0) return -1;
    return status.st_size < position + len ? ftruncate(real(fd), position + len) : 0;
}

/* ---- locks and attributes --------------------------------------------------------------------------------------- */

int WRAP(flock)(int fd, int operation) {
    CNK_ASSERT(operation & (LOCK_NB | LOCK_UN));
    return flock(real(fd), operation);
}

int WRAP(fcntl)(int fd, int command, void *arg) {
    switch (command) {
    case F_OFD_GETLK:
    case F_OFD_SETLK: return fcntl(real(fd), command, arg);
    case F_GETFD:
    case F_SETFD:
    case F_GETFL:
    case F_SETFL: return 0;
    default: halt("there is no fcntl %d", command);
    }
}

int WRAP(fstat)(int fd, struct stat *ret) { return fstat(real(fd), ret); }

int WRAP(stat)(const char *path, struct stat *ret) { return stat(visible(path), ret); }

int WRAP(fstatat)(int directory, const char *path, struct stat *ret, int flags) {
    return fstatat(real(directory), visible(path), ret, flags);
}

/* A link knows its directory by this. It is the time at which a process has first asked. */
static struct statx_timestamp birth_of(int directory, const char *path, uint64_t inode) {
    static struct { uint64_t inode, ns; } births[BIRTHS_MAX];

    size_t i = 0;
    while (i < BIRTHS_MAX && births[i].ns && births[i].inode != inode) i++;
    CNK_ASSERT(i < BIRTHS_MAX);

    if (!births[i].ns) {
        (void)openat(directory, path, O_PATH); /* stays open, so that no other file gets the inode */
        births[i].inode = inode;
        births[i].ns = world_wall();
    }
    return (struct statx_timestamp){.tv_sec = (int64_t)(births[i].ns / SECOND),
                                    .tv_nsec = (uint32_t)(births[i].ns % SECOND)};
}

int WRAP(statx)(int directory, const char *path, int flags, unsigned mask, struct statx *ret) {
    struct stat status;
    if (WRAP(fstatat)(directory, path, &status, flags & AT_EMPTY_PATH) != 0) return -1;

    *ret = (struct statx){.stx_mask = mask & (STATX_NLINK | STATX_BTIME), .stx_nlink = (uint32_t)status.st_nlink};
    if (mask & STATX_BTIME) ret->stx_btime = birth_of(real(directory), path, status.st_ino);
    return 0;
}

int WRAP(fstatvfs)(int fd, struct statvfs *ret) {
    (void)fd;
    *ret = (struct statvfs){.f_frsize = BLOCK_BYTES, .f_blocks = BLOCKS, .f_bavail = BLOCKS - BLOCKS / 8};
    return 0;
}

int WRAP(statvfs)(const char *path, struct statvfs *ret) { return access(path, F_OK) ? -1 : WRAP(fstatvfs)(-1, ret); }

int WRAP(fstatfs)(int fd, struct statfs *ret) {
    (void)fd;
    *ret = (struct statfs){.f_type = EXT4_SUPER_MAGIC};
    return 0;
}

int WRAP(statfs)(const char *path, struct statfs *ret) { return access(path, F_OK) ? -1 : WRAP(fstatfs)(-1, ret); }
