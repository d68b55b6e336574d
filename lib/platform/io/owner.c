/* The owner of a directory can put links into it. So only a file that this call has created is given away, and it is
 * created through the descriptor whose owner was read. */
#include "platform/io/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct foreign_parent {
    int fd; /* -1: the caller is not root, or root owns the parent */
    const char *name;
    struct stat st;
} foreign_parent;

static foreign_parent parent_open(int directory, const char *path) {
    const char *slash = strrchr(path, '/');
    foreign_parent parent = {.fd = -1, .name = slash ? slash + 1 : path};
    char folder[PATH_MAX];

    if (geteuid() != 0 || snprintf(folder, sizeof folder, "%.*s.", (int)(parent.name - path), path) >= PATH_MAX)
        return parent;
    if (fstatat(directory, folder, &parent.st, 0) != 0 || parent.st.st_uid == 0) return parent;

    parent.fd = openat(directory, folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent.fd >= 0 && fstat(parent.fd, &parent.st) != 0) {
        close(parent.fd);
        parent.fd = -1;
    }
    return parent;
}

/* Gives `created` away unless it is -1, and keeps errno. Some file systems and containers refuse; root keeps it then. */
static void parent_close(const foreign_parent *parent, int created) {
    const int e = errno;
    const int rc = created >= 0 ? fchown(created, parent->st.st_uid, parent->st.st_gid) : 0;

    (void)rc;
    close(parent->fd);
    errno = e;
}

int cnk_owner_open(int directory, const char *path, int flags, mode_t mode) {
    if (!(flags & O_CREAT)) return openat(directory, path, flags);

    const foreign_parent parent = parent_open(directory, path);
    if (parent.fd < 0) return openat(directory, path, flags, mode);

    const int fd = openat(parent.fd, parent.name, flags | O_EXCL, mode);
    parent_close(&parent, fd);
    return fd < 0 && errno == EEXIST ? openat(directory, path, flags, mode) : fd;
}

int cnk_owner_mkdir(int directory, const char *path, mode_t mode) {
    const foreign_parent parent = parent_open(directory, path);
    if (parent.fd < 0) return mkdirat(directory, path, mode);

    const int rc = mkdirat(parent.fd, parent.name, mode);
    const int fd = rc == 0 ? openat(parent.fd, parent.name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
    parent_close(&parent, fd);

    if (fd >= 0) close(fd);
    return rc;
}
