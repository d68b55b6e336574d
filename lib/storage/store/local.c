/* A directory as a store. A key is a path below it.
 *
 * Writing, so that an object is there whole or not at all, whatever ends the process or the machine:
 *     1. a new file in the directory itself, .chronik-new-…, locked; the bytes, checked against their CRC; fsync
 *     2. the folders that the key names
 *     3. link to the key, which fails where it is there; or rename, which replaces it
 *     4. fsync of these folders, innermost first; unlink of the first name
 * A killed process leaves the file of step 1, whose lock is gone with it: the next one that opens the store deletes it.
 *
 * Removing deletes folders that it leaves empty, so another thread may find one gone between steps 2 and 3: it makes it again.
 * A call fails while the store's path leads to another directory than at the open, as after a rename, a mount or an unmount.
 * Other programs may look on; what they put there are objects, too, but for files that begin as above. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/owner.h"
#include "platform/io/posix.h"
#include "platform/io/stalls.h"
#include "platform/io/system.h"
#include "storage/store/internal.h"

#ifdef __APPLE__
#define st_mtim st_mtimespec
#endif

#define NEW_NAME ".chronik-new-"
enum { ROOT_MAX = 3000, PATH_BYTES = ROOT_MAX + CNK_STORE_KEY_MAX + 2, PIECE = 1 << 18, TURNS_MAX = 100 };

typedef struct local {
    char root[ROOT_MAX];
    int fd; /* of the directory, so that no other one can get its inode */
    dev_t device;
    ino_t inode;
    _Atomic uint64_t number; /* of the next new file */
} local;

static int failed(chronik_error *err, const char *path, const char *what) {
    const int no = errno;
    int rc = no == EACCES || no == EPERM || no == EROFS ? CHRONIK_EACCES : cnk_error_from_errno(no);
    if (rc == CHRONIK_ENOTFOUND) rc = CHRONIK_EIO; /* that is for objects */
    return cnk_error(err, rc, no, "%s: cannot %s", path, what);
}

static int check_root(const local *l, chronik_error *err) {
    struct stat st;
    cnk_job_progress();
    if (stat(l->root, &st)) return failed(err, l->root, "open the directory");
    if (st.st_dev == l->device && st.st_ino == l->inode) return 0;
    (void)cnk_error(
        err, CHRONIK_EIO, 0,
        "%s is no longer the directory that the store was opened with; put that back, or open the store again",
        l->root);
    if (err) err->sys_errno = CNK_STORE_REPLACED; /* the system's text for it would mislead */
    return CHRONIK_EIO;
}

/* If the directory itself has gone, no object is missing for that. */
static bool is_there(const local *l) { return check_root(l, NULL) == 0; }

static int check_call(const local *l, const char *key, chronik_error *err) {
    const int rc = cnk_store_key_check(key, err);
    return rc ? rc : check_root(l, err);
}

static int open_at(int directory, const char *path, int how) {
    cnk_descriptors_fill_standard();
    return cnk_descriptors_raise(cnk_owner_open(directory, path, how | O_CLOEXEC, 0640));
}

static void path_of(const local *l, const char *key, char ret_path[PATH_BYTES]) {
    snprintf(ret_path, PATH_BYTES, "%s/%s", l->root, key);
}

/* Cuts the last name off; false: the root is reached. */
static bool up(const local *l, char *path) {
    char *slash = strrchr(path, '/');
    if (!slash || slash <= path + strlen(l->root)) return false;
    *slash = '\0';
    return true;
}

/* 0; 1: another thread has deleted it meanwhile; else an error. */
static int sync_folder(const local *l, const char *path, chronik_error *err) {
    const int fd = open_at(AT_FDCWD, path, O_RDONLY | O_DIRECTORY);
    if (fd < 0 && errno == ENOENT && is_there(l)) return 1;
    if (fd < 0) return failed(err, path, "open the folder");
    const int rc = cnk_fsync(fd) ? failed(err, path, "sync the folder") : 0;
    close(fd);
    return rc;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

/* A new file that is locked, and that nobody has taken for a dead process's meanwhile. */
static int make_file(local *l, chronik_error *err, char ret_path[PATH_BYTES], int *ret_fd) {
    for (int i = 0; i < TURNS_MAX; i++) {
        struct stat st;
        snprintf(ret_path, PATH_BYTES, "%s/" NEW_NAME "%llx-%llx", l->root, (unsigned long long)cnk_posix_now_ns(),
                 (unsigned long long)l->number++);
        const int fd = open_at(AT_FDCWD, ret_path, O_WRONLY | O_CREAT | O_EXCL);
        if (fd < 0 && errno == EEXIST) continue;
        if (fd < 0) return failed(err, l->root, "make a file in it");
        if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &st) == 0 && st.st_nlink == 1) {
            *ret_fd = fd;
            return 0;
        }
        close(fd);
    }
    return cnk_error(err, CHRONIK_EAGAIN, 0, "%s: a file cannot be locked", l->root);
}

static int write_all(int fd, const uint8_t *p, size_t len) {
    while (len > 0) {
        const ssize_t n = write(fd, p, len);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) return -1;
        p += n, len -= (size_t)n;
    }
    return 0;
}

static int fill(int fd, const char *path, const char *key, const chronik_store_body *body, chronik_error *err) {
    const size_t room = body->length < PIECE ? (size_t)body->length : PIECE;
    uint8_t *piece = cnk_malloc(room ? room : 1);
    uint32_t crc = 0;
    int rc = piece ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (uint64_t pos = 0; !rc && pos < body->length;) {
        const size_t n = body->length - pos < room ? (size_t)(body->length - pos) : room;
        rc = body->read(body->arg, pos, piece, n);
        if (rc) (void)cnk_error(err, rc, 0, "%s: what it is made of cannot be read: %s", key, chronik_strerror(rc));
        if (!rc && write_all(fd, piece, n)) rc = failed(err, path, "write");
        crc = cnk_crc32c(crc, piece, n);
        pos += n;
        cnk_job_progress();
    }
    cnk_free(piece);
    if (!rc && crc != body->crc32c)
        rc = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: the bytes do not fit their checksum", key);
    if (!rc && cnk_fsync(fd)) rc = failed(err, path, "sync");
    return rc;
}

/* All folders on the way to the path. 0, or -1 with errno. */
static int make_folders(const local *l, const char *path) {
    char folder[PATH_BYTES];
    snprintf(folder, sizeof folder, "%s", path);
    for (char *slash = folder + strlen(l->root); (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        if (cnk_owner_mkdir(AT_FDCWD, folder, 0750) && errno != EEXIST) return -1;
    }
    return 0;
}

/* All folders around the path: whoever made one may not have come to its sync. */
static int sync_folders(const local *l, const char *path, chronik_error *err) {
    char folder[PATH_BYTES];
    int rc = 0;
    snprintf(folder, sizeof folder, "%s", path);
    while (rc >= 0 && up(l, folder)) rc = sync_folder(l, folder, err);
    return rc < 0 ? rc : sync_folder(l, l->root, err);
}

static int give_name(const local *l, const char *from, const char *to, bool only_new, chronik_error *err) {
    for (int i = 0; i < TURNS_MAX; i++) {
        if (make_folders(l, to) == 0 && (only_new ? link(from, to) : rename(from, to)) == 0)
            return sync_folders(l, to, err);
        if (errno == EEXIST) return cnk_error(err, CHRONIK_EEXIST, 0, "%s: there is such an object already", to);
        if (errno != ENOENT) return failed(err, to, "give the file this name");
    }
    return cnk_error(err, CHRONIK_EAGAIN, 0, "%s: its folder is deleted again and again", to);
}

static int local_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    local *l = self;
    char path[PATH_BYTES], to[PATH_BYTES];
    int fd = -1, rc = check_call(l, key, err);
    if (!rc) rc = make_file(l, err, path, &fd);
    if (rc) return rc;
    path_of(l, key, to);
    rc = fill(fd, path, key, body, err);
    if (!rc) rc = give_name(l, path, to, only_new != 0, err);
    if (!rc) rc = check_root(l, err);
    unlink(path); /* gone already where it was renamed */
    close(fd);
    return rc;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static int64_t local_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                         uint64_t *ret_length) {
    const local *l = self;
    char path[PATH_BYTES];
    struct stat st;
    size_t done = 0;
    const int rc = check_call(l, key, err);
    if (rc) return rc;
    if (pos > INT64_MAX - len) return cnk_error(err, CHRONIK_EINVAL, 0, "%s: no object is so long", key);
    path_of(l, key, path);
    const int fd = open_at(AT_FDCWD, path, O_RDONLY);
    if (fd < 0 && (errno == ENOENT || errno == ENOTDIR) && is_there(l))
        return cnk_error(err, CHRONIK_ENOTFOUND, 0, "%s: there is no such object", path);
    if (fd < 0) return failed(err, path, "open");
    int64_t n = fstat(fd, &st) ? failed(err, path, "look at it") : 0;
    if (!n && !S_ISREG(st.st_mode)) n = cnk_error(err, CHRONIK_ENOTFOUND, 0, "%s: there is no such object", path);
    while (!n && done < len) {
        const ssize_t got = pread(fd, (char *)buf + done, len - done, (off_t)(pos + done));
        if (got == 0) break;
        if (got > 0)
            done += (size_t)got;
        else if (errno != EINTR)
            n = failed(err, path, "read");
    }
    close(fd);
    if (n) return n;
    if (ret_length) *ret_length = (uint64_t)st.st_size;
    return (int64_t)done;
}

/* ---- listing ---------------------------------------------------------------------------------------------------- */

typedef struct walk {
    const local *l;
    const char *prefix, *after;
    int (*each)(void *arg, const chronik_store_object *object);
    void *arg;
    chronik_error *err;
} walk;

static int compare(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static void free_names(char **names, size_t count) {
    while (count > 0) cnk_free(names[--count]);
    cnk_free(names);
}

/* The names in a folder, those of folders with a slash behind them: so they stand in the order of their keys. */
static int read_names(const char *path, chronik_error *err, char ***ret_names, size_t *ret_count) {
    char **names = NULL;
    size_t count = 0, capacity = 0;
    DIR *folder = opendir(path);
    if (!folder && errno == ENOENT) return 0; /* deleted meanwhile */
    if (!folder) return failed(err, path, "open the folder");
    int rc = 0;
    for (struct dirent *entry; !rc && (entry = readdir(folder));) {
        struct stat st;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
            strncmp(entry->d_name, NEW_NAME, strlen(NEW_NAME)) == 0 ||
            fstatat(dirfd(folder), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) ||
            (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
            continue;
        const size_t len = strlen(entry->d_name);
        char *name = cnk_malloc(len + 2);
        if (!name || cnk_array_reserve((void **)&names, &capacity, count + 1, sizeof *names)) {
            cnk_free(name);
            rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
            continue;
        }
        snprintf(name, len + 2, "%s%s", entry->d_name, S_ISDIR(st.st_mode) ? "/" : "");
        names[count++] = name;
    }
    closedir(folder);
    if (rc) {
        free_names(names, count);
        return rc;
    }
    if (count > 0) qsort(names, count, sizeof *names, compare);
    *ret_names = names, *ret_count = count;
    return 0;
}

/* May anything that begins with these `len` bytes be wanted? */
static bool wanted(const walk *w, const char *key, size_t len) {
    const size_t prefix = strlen(w->prefix), both = len < prefix ? len : prefix;
    return strncmp(key, w->prefix, both) == 0 && (!w->after || strncmp(key, w->after, len) >= 0);
}

static int walk_folder(const walk *w, char *path, size_t len);

/* `path` has the whole name; it ends with a slash where it is a folder's. */
static int walk_name(const walk *w, char *path, size_t len) {
    const char *key = path + strlen(w->l->root) + 1;
    const size_t key_len = len - (size_t)(key - path);
    struct stat st;
    cnk_job_progress();
    if (!wanted(w, key, key_len)) return 0;
    if (path[len - 1] == '/') return walk_folder(w, path, len);
    if (key_len < strlen(w->prefix) || (w->after && strcmp(key, w->after) <= 0) || stat(path, &st)) return 0;
    return w->each(
        w->arg, &(chronik_store_object){.size = sizeof(chronik_store_object),
                                        .key = key,
                                        .length = (uint64_t)st.st_size,
                                        .time_ms = (int64_t)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000});
}

static int walk_folder(const walk *w, char *path, size_t len) {
    char **names = NULL;
    size_t count = 0;
    int rc = read_names(path, w->err, &names, &count);
    for (size_t i = 0; !rc && i < count; i++) {
        const size_t n = strlen(names[i]);
        if (len + n >= PATH_BYTES) continue; /* not one of ours: no key is so long */
        memcpy(path + len, names[i], n + 1);
        rc = walk_name(w, path, len + n);
    }
    path[len] = '\0';
    free_names(names, count);
    return rc;
}

static int local_list(void *self, const char *prefix, const char *after,
                      int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    const local *l = self;
    const walk w = {l, prefix, after, each, arg, err};
    char path[PATH_BYTES];
    path_of(l, "", path);
    int rc = check_root(l, err);
    if (!rc) rc = walk_folder(&w, path, strlen(path));
    return rc ? rc : check_root(l, err);
}

/* ---- removing, opening ------------------------------------------------------------------------------------------ */

static int local_remove(void *self, const char *key, chronik_error *err) {
    const local *l = self;
    char path[PATH_BYTES];
    int rc = check_call(l, key, err);
    if (rc) return rc;
    path_of(l, key, path);
    if (unlink(path)) return (errno == ENOENT || errno == ENOTDIR) && is_there(l) ? 0 : failed(err, path, "delete");
    for (rc = 1; rc == 1 && up(l, path);) /* to the first folder that stays */
        if (rmdir(path) && errno != ENOENT) rc = sync_folder(l, path, err);
    return rc == 1 ? sync_folder(l, l->root, err) : rc;
}

static const chronik_store_ops ops = {sizeof ops, local_put, local_get, local_list, local_remove};

/* What killed processes have left. */
static int clean(const local *l, chronik_error *err) {
    DIR *folder = opendir(l->root);
    if (!folder && errno == ENOENT)
        return cnk_error(err, CHRONIK_ENOTFOUND, 0, "%s: there is no such directory; make it, or correct its name",
                         l->root);
    if (!folder) return failed(err, l->root, "open the directory");
    for (struct dirent *entry; (entry = readdir(folder));) {
        if (strncmp(entry->d_name, NEW_NAME, strlen(NEW_NAME)) != 0) continue;
        const int fd = open_at(dirfd(folder), entry->d_name, O_WRONLY);
        if (fd < 0) continue;
        if (flock(fd, LOCK_EX | LOCK_NB) == 0) unlinkat(dirfd(folder), entry->d_name, 0);
        close(fd);
    }
    closedir(folder);
    return 0;
}

static int hold(local *l, chronik_error *err) {
    struct stat st;
    l->fd = open_at(AT_FDCWD, l->root, O_RDONLY | O_DIRECTORY);
    if (l->fd < 0 || fstat(l->fd, &st)) return failed(err, l->root, "open the directory");
    l->device = st.st_dev;
    l->inode = st.st_ino;
    return 0;
}

static void local_free(void *self) {
    local *l = self;
    if (l->fd >= 0) close(l->fd);
    cnk_free(l);
}

int cnk_store_local_open(const char *directory, chronik_error *err, cnk_store *ret_store) {
    size_t len = strlen(directory);
    while (len > 1 && directory[len - 1] == '/') len--;
    if (len >= ROOT_MAX) return cnk_error(err, CHRONIK_EINVAL, 0, "the store's directory has too long a name");
    local *l = cnk_calloc(1, sizeof *l);
    if (!l) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    snprintf(l->root, sizeof l->root, "%.*s", (int)len, directory);
    l->fd = -1;
    int rc = clean(l, err);
    if (!rc) rc = hold(l, err);
    if (rc)
        local_free(l);
    else
        *ret_store = (cnk_store){&ops, l, local_free};
    return rc;
}
