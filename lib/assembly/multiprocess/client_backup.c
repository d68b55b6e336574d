/* A backup's path means what it means to the program (X12). The server may have other mounts, as with PrivateTmp or in a
 * container. These functions block on the target's file system, so they run without the mutex. */
#include "assembly/multiprocess/client_state.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "platform/base/error.h"

enum { ROUTE_BYTES = 2 * PATH_MAX };

static bool is_missing(int e) { return e == ENOENT || e == ENOTDIR; }

/* False also if this process may not look. */
static bool server_sees_another(const char *directory, const char *folder) {
    char route[ROUTE_BYTES];
    struct stat own, theirs;
    const int len = snprintf(route, sizeof route, "/proc/%ld/root/", cnk_lock_holder_here(directory));
    if (stat(route, &theirs) != 0 || stat(folder, &own) != 0) return false;

    snprintf(route + len, sizeof route - (size_t)len, "%s", folder);
    return stat(route, &theirs) != 0 || own.st_dev != theirs.st_dev || own.st_ino != theirs.st_ino;
}

const char *cnk_shared_backup_route(shared_call *sc, const char *path) {
    char parent[PATH_MAX], real[PATH_MAX], route[ROUTE_BYTES];
    size_t len = strlen(path);

    sc->backup.path = cnk_call_text(sc->call, path, len);
    sc->backup.has_existed = lstat(path, &(struct stat){0}) == 0;
    if (!sc->backup.path || len >= PATH_MAX) return sc->backup.path;

    while (len > 0 && path[len - 1] == '/') len--;
    while (len > 0 && path[len - 1] != '/') len--;
    snprintf(parent, sizeof parent, "%.*s", (int)len, path);
    if (!realpath(parent, real) || !server_sees_another(cnk_shared_client_of(sc->call->rt)->path, real)) return path;

    snprintf(route, sizeof route, "/proc/%ld/root%s/%s", (long)getpid(), real, path + len);
    return cnk_call_text(sc->call, route, strlen(route));
}

int cnk_shared_backup_check(const shared_call *sc, chronik_error *err) {
    const int error = sc->call->event.error;
    if (error != 0 && error != CHRONIK_ECORRUPT) return 0;
    if (!sc->backup.has_existed && (lstat(sc->backup.path, &(struct stat){0}) == 0 || !is_missing(errno))) return 0;

    return cnk_error(
        err, sc->backup.has_existed ? CHRONIK_EEXIST : CHRONIK_ENOTFOUND, 0,
        "the directory's server has other mounts, and has written the backup where this program cannot see it. "
        "Choose a folder that both share, instead of %s",
        sc->backup.path);
}
