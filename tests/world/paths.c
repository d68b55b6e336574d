/* The calls that take a path, and those for attributes. The working directory is the root. There are no symbolic links. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "world/clocks.h"
#include "world/failures.h"
#include "world/files.h"
#include "world/scheduler.h"

static int find(int directory, const char *path, place *ret_place) {
    return names_find(file_inode(directory), path, ret_place);
}

static int find_existing(int directory, const char *path, place *ret_place) {
    if (call_fails(FALLIBLE_READ, EIO) || find(directory, path, ret_place) != 0) return -1;
    return ret_place->inode ? 0 : fail_with(ENOENT);
}

/* The names may change while the call waits, so the path is resolved again. */
static int find_to_change(int directory, const char *path, place *ret_place) {
    if (find(directory, path, ret_place) != 0 || disk_enter(ret_place->directory->disk, CALL_NAME) != 0) return -1;
    return find(directory, path, ret_place);
}

/* ---- opening ---------------------------------------------------------------------------------------------------- */

int WRAP(openat)(int directory, const char *path, int flags, mode_t mode) {
    place at;
    CNK_ASSERT(!(flags & (O_APPEND | O_TRUNC)));

    fiber_preempt();
    if ((flags & O_CREAT ? find_to_change : find_existing)(directory, path, &at) != 0) return -1;
    if (at.inode && (flags & O_EXCL)) return fail_with(EEXIST);

    inode *n = at.inode;
    if (!n) {
        n = inode_new(at.directory->disk, S_IFREG | mode);
        names_set(&at, n);
    }

    if (S_ISDIR(n->mode) && (flags & O_ACCMODE) != O_RDONLY) return fail_with(EISDIR);
    if (!S_ISDIR(n->mode) && (flags & O_DIRECTORY)) return fail_with(ENOTDIR);
    return file_open(n, flags);
}

int WRAP(open)(const char *path, int flags, mode_t mode) { return WRAP(openat)(AT_FDCWD, path, flags, mode); }

struct file *WRAP(opendir)(const char *path) {
    const int fd = WRAP(open)(path, O_RDONLY | O_DIRECTORY, 0);
    return fd < 0 ? NULL : WRAP(fdopendir)(fd);
}

/* The library reads only /proc and /sys this way, which a host lacks. */
FILE *WRAP(fopen)(const char *path, const char *mode) {
    place at;
    if (find_existing(AT_FDCWD, path, &at) == 0) halt("there is no fopen(%s, %s)", path, mode);
    return NULL;
}

/* ---- names ------------------------------------------------------------------------------------------------------ */

int WRAP(mkdirat)(int directory, const char *path, mode_t mode) {
    place at;
    if (find_to_change(directory, path, &at) != 0) return -1;
    if (at.inode) return fail_with(EEXIST);

    names_set(&at, inode_new(at.directory->disk, S_IFDIR | mode));
    return 0;
}

static int check_removal(const place *at, bool as_directory) {
    if (!at->inode) return fail_with(ENOENT);
    if (S_ISDIR(at->inode->mode) != as_directory) return fail_with(as_directory ? ENOTDIR : EISDIR);
    if (at->inode->disk != at->directory->disk) return fail_with(EBUSY);
    return at->inode->entries ? fail_with(ENOTEMPTY) : 0;
}

int WRAP(unlinkat)(int directory, const char *path, int flags) {
    place at;
    if (find_to_change(directory, path, &at) != 0 || check_removal(&at, flags & AT_REMOVEDIR) != 0) return -1;

    names_set(&at, NULL);
    return 0;
}

int WRAP(renameat)(int from_directory, const char *from_path, int to_directory, const char *to_path) {
    place from, to;
    if (find_to_change(to_directory, to_path, &to) || find_existing(from_directory, from_path, &from)) return -1;
    if (from.inode->disk != to.directory->disk) return fail_with(EXDEV);
    if (from.inode == to.inode) return 0;
    if (to.inode && check_removal(&to, S_ISDIR(from.inode->mode)) != 0) return -1;

    names_move(&from, &to);
    return 0;
}

int WRAP(linkat)(int from_directory, const char *from_path, int to_directory, const char *to_path, int flags) {
    place from, to;
    CNK_ASSERT(flags == 0);

    if (find_to_change(to_directory, to_path, &to) || find_existing(from_directory, from_path, &from)) return -1;
    if (to.inode) return fail_with(EEXIST);
    if (from.inode->disk != to.directory->disk) return fail_with(EXDEV);
    if (S_ISDIR(from.inode->mode)) return fail_with(EPERM);

    names_set(&to, from.inode);
    return 0;
}

int WRAP(mkdir)(const char *path, mode_t mode) { return WRAP(mkdirat)(AT_FDCWD, path, mode); }

int WRAP(unlink)(const char *path) { return WRAP(unlinkat)(AT_FDCWD, path, 0); }

int WRAP(rmdir)(const char *path) { return WRAP(unlinkat)(AT_FDCWD, path, AT_REMOVEDIR); }

int WRAP(rename)(const char *from, const char *to) { return WRAP(renameat)(AT_FDCWD, from, AT_FDCWD, to); }

int WRAP(link)(const char *from, const char *to) { return WRAP(linkat)(AT_FDCWD, from, AT_FDCWD, to, 0); }

char *WRAP(getcwd)(char *ret_path, size_t size) {
    snprintf(ret_path, size, "/");
    return ret_path;
}

/* The driver gives only canonical paths. */
char *WRAP(realpath)(const char *path, const char *buffer) {
    place at;
    CNK_ASSERT(!buffer && path[0] == '/' && !strstr(path, "/.."));
    return find_existing(AT_FDCWD, path, &at) == 0 ? strdup(path) : NULL;
}

/* ---- attributes ------------------------------------------------------------------------------------------------- */

/* Returns NULL with errno if there is none. */
static const inode *inode_at(int directory, const char *path, int flags) {
    place at;
    if (!path[0] && (flags & AT_EMPTY_PATH)) return file_inode(directory);
    return find_existing(directory, path, &at) == 0 ? at.inode : NULL;
}

int WRAP(access)(const char *path, int mode) {
    (void)mode;
    return inode_at(AT_FDCWD, path, 0) ? 0 : -1;
}

int WRAP(fstatat)(int directory, const char *path, struct stat *ret, int flags) {
    const inode *n = inode_at(directory, path, flags);
    if (!n) return -1;

    *ret = (struct stat){.st_dev = n->disk->number,
                         .st_ino = n->number,
                         .st_mode = n->mode,
                         .st_nlink = (nlink_t)n->names,
                         .st_size = (off_t)n->size,
                         .st_mtim = timespec_of(n->modified_ns)};
    return 0;
}

int WRAP(fstat)(int fd, struct stat *ret) { return WRAP(fstatat)(fd, "", ret, AT_EMPTY_PATH); }

int WRAP(stat)(const char *path, struct stat *ret) { return WRAP(fstatat)(AT_FDCWD, path, ret, 0); }

int WRAP(statx)(int directory, const char *path, int flags, unsigned mask, struct statx *ret) {
    const inode *n = inode_at(directory, path, flags);
    if (!n) return -1;

    *ret = (struct statx){.stx_mask = mask & (STATX_NLINK | STATX_BTIME), .stx_nlink = (uint32_t)n->names};
    ret->stx_btime.tv_sec = (int64_t)(n->born_ns / SECOND);
    ret->stx_btime.tv_nsec = (uint32_t)(n->born_ns % SECOND);
    return 0;
}

static int space_of(const inode *n, struct statvfs *ret) {
    if (!n) return -1;

    const disk *d = n->disk;
    *ret = (struct statvfs){.f_frsize = BLOCK_BYTES, .f_blocks = d->blocks};
    ret->f_bavail = ret->f_bfree = d->blocks > d->used_blocks ? d->blocks - d->used_blocks : 0;
    return 0;
}

int WRAP(fstatvfs)(int fd, struct statvfs *ret) { return space_of(file_inode(fd), ret); }

int WRAP(statvfs)(const char *path, struct statvfs *ret) { return space_of(inode_at(AT_FDCWD, path, 0), ret); }

static int kind_of(const inode *n, struct statfs *ret) {
    *ret = (struct statfs){.f_type = EXT4_SUPER_MAGIC};
    return n ? 0 : -1;
}

int WRAP(fstatfs)(int fd, struct statfs *ret) { return kind_of(file_inode(fd), ret); }

int WRAP(statfs)(const char *path, struct statfs *ret) { return kind_of(inode_at(AT_FDCWD, path, 0), ret); }
