/* See socket.h. */
#include "assembly/multiprocess/socket.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/vfs.h>
#endif

#include "platform/base/port.h"
#include "platform/io/descriptors.h"

#define PROOF_PREFIX "shared.login."
#define SPARE_FILE "shared.spare"

enum { BACKLOG = 1024, SEND_BUFFER_BYTES = 4 << 20 /* a wish, which the system cuts */ };

typedef struct proof_name {
    char text[sizeof PROOF_PREFIX + CNK_UUID_TEXT_SIZE];
} proof_name;

/* ---- proofs ------------------------------------------------------------------------------------------------------- */

static proof_name name_of(const cnk_uuid *challenge) {
    proof_name name = {PROOF_PREFIX};
    cnk_uuid_format(challenge, name.text + strlen(PROOF_PREFIX));
    return name;
}

int cnk_shared_proof_create(int directory, const cnk_uuid *challenge) {
    const proof_name name = name_of(challenge);
    const int fd = openat(directory, name.text, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444);
    if (fd < 0) return errno;

    close(fd);
    return 0;
}

void cnk_shared_proof_remove(int directory, const cnk_uuid *challenge) {
    const proof_name name = name_of(challenge);
    (void)unlinkat(directory, name.text, 0);
}

bool cnk_shared_socket_is_own_user(int fd) {
#ifdef __linux__
    struct ucred peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 &&
           (peer.uid == 0 || peer.uid == geteuid());
#else
    uid_t uid;
    return getpeereid(fd, &uid, &(gid_t){0}) == 0 && (uid == 0 || uid == geteuid());
#endif
}

bool cnk_shared_proof_check(int directory, const cnk_uuid *challenge, int fd) {
    const proof_name name = name_of(challenge);
    if (fstatat(directory, name.text, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) == 0) return true;
    if (!cnk_shared_socket_is_own_user(fd)) return false;

    const int e = cnk_shared_proof_create(directory, challenge);
    if (e == 0) cnk_shared_proof_remove(directory, challenge);
    return e == ENOSPC || e == EDQUOT;
}

/* A client that is killed during its login leaves its file. */
static void remove_proofs(const char *path, int directory) {
    DIR *entries = opendir(path);
    if (!entries) return;

    for (const struct dirent *entry; (entry = readdir(entries));)
        if (strlen(entry->d_name) == strlen(PROOF_PREFIX) + CNK_UUID_TEXT_SIZE - 1 &&
            strncmp(entry->d_name, PROOF_PREFIX, strlen(PROOF_PREFIX)) == 0)
            (void)unlinkat(directory, entry->d_name, 0);
    closedir(entries);
}

/* ---- sockets ------------------------------------------------------------------------------------------------------ */

static int fail(int fd) {
    const int e = errno;
    if (fd >= 0) close(fd);
    errno = e;
    return -1;
}

static int prepare(int fd) {
    fd = cnk_descriptors_raise(fd);
    if (fd < 0 || fcntl(fd, F_SETFD, FD_CLOEXEC) != 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0) return fail(fd);

    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){SEND_BUFFER_BYTES}, sizeof(int));
    return fd;
}

#ifdef CNK_LINUX
static int socket_new(void) { return prepare(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)); }
int cnk_shared_socket_accept(int listener) { return prepare(accept4(listener, NULL, NULL, SOCK_CLOEXEC)); }
#else
static int socket_new(void) { return prepare(socket(AF_UNIX, SOCK_STREAM, 0)); }
int cnk_shared_socket_accept(int listener) { return prepare(accept(listener, NULL, NULL)); }
#endif

/* An address has about 100 bytes, so a longer path goes through the descriptor. */
static struct sockaddr_un address_of(const char *path, int directory) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const size_t size = sizeof address.sun_path;

    if ((size_t)snprintf(address.sun_path, size, "%s/" SHARED_SOCKET_FILE, path) >= size)
        snprintf(address.sun_path, size, "/proc/self/fd/%d/" SHARED_SOCKET_FILE, directory);
    return address;
}

/* A full XFS creates no inode, not even a socket's. It needs the space only for that moment, so a spare file lends it. */
static int bind_with_spare(int fd, const struct sockaddr_un *address, int directory) {
    int rc = bind(fd, (const struct sockaddr *)address, sizeof *address);

#ifdef CNK_LINUX
    enum { XFS_MAGIC = 0x58465342, SPARE_BYTES = 2 << 20, PIECE_BYTES = 16 << 10 };
    int e = errno;
    struct statfs disk;
    struct stat file;
    const bool is_xfs = fstatfs(directory, &disk) == 0 && disk.f_type == XFS_MAGIC;
    const int spare = is_xfs ? openat(directory, SPARE_FILE, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600) : -1;

    if (spare >= 0 && fstat(spare, &file) == 0 && file.st_nlink == 1) {
        if (rc != 0 && e == ENOSPC && ftruncate(spare, 0) == 0) {
            rc = bind(fd, (const struct sockaddr *)address, sizeof *address);
            e = errno;
            file.st_size = 0;
        }
        for (off_t at = file.st_size; at < SPARE_BYTES && fallocate(spare, 0, at, PIECE_BYTES) == 0;) at += PIECE_BYTES;
    }

    if (spare >= 0) close(spare);
    errno = e;
#else
    (void)directory;
#endif
    return rc;
}

int cnk_shared_socket_listen(const char *path, int directory) {
    const struct sockaddr_un address = address_of(path, directory);
    struct stat old;

    remove_proofs(path, directory);
    if (fstatat(directory, SHARED_SOCKET_FILE, &old, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(old.st_mode))
        (void)unlinkat(directory, SHARED_SOCKET_FILE, 0);

    const int fd = socket_new();
    if (fd < 0 || bind_with_spare(fd, &address, directory) != 0) return fail(fd);

    /* The proof decides, and not the mode. Where a C library lacks this flag, the umask limits the clients. */
    (void)!fchmodat(directory, SHARED_SOCKET_FILE, 0666, AT_SYMLINK_NOFOLLOW);
    return listen(fd, BACKLOG) == 0 ? fd : fail(fd);
}

int cnk_shared_socket_connect(const char *path, int directory) {
    const struct sockaddr_un address = address_of(path, directory);
    const int fd = socket_new();

    return fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 ? fd : fail(fd);
}
