/* The lock of a log, and that of the data directory around it. datadir/identity.c describes that directory. */
#include "storage/wal/lock.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"

enum { DIRECTORY_BYTES = 4096, PATH_BYTES = DIRECTORY_BYTES + 16 };

int cnk_wal_lock(const chronik_io *io, const char *dir, bool makes, chronik_error *err, chronik_file **ret_lock) {
    char path[PATH_BYTES];
    if (strlen(dir) >= DIRECTORY_BYTES) return cnk_error(err, CHRONIK_EINVAL, 0, "the directory's name is too long");
    snprintf(path, sizeof path, "%s/lock", dir);
    if (!makes) {
        chronik_file *file = NULL;
        if (io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, NULL, &file)) return CHRONIK_ENOTFOUND;
        io->disk_ops->close(io->disk, file);
    }
    const int code = io->disk_ops->lock(io->disk, path, err, ret_lock);
    if (code != CHRONIK_EBUSY) return code;
    return cnk_error(err, code, 0, "%s: this or another process has this log open; close it, or use another directory",
                     dir);
}

static bool has_identity(const chronik_io *io, const char *dir) {
    static const char form[] = "chronik-directory=";
    char path[PATH_BYTES], text[sizeof form] = "";
    chronik_file *file = NULL;
    snprintf(path, sizeof path, "%s/identity", dir);
    if (io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, NULL, &file)) return false;
    (void)io->disk_ops->read(io->disk, file, text, sizeof text - 1, 0, NULL);
    io->disk_ops->close(io->disk, file);
    return strcmp(text, form) == 0;
}

/* Cuts `path` down to its parent. Returns true if that is a data directory, and the path named a folder of the node's. */
static bool cut_to_node(const chronik_io *io, char path[DIRECTORY_BYTES]) {
    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--) path[len - 1] = '\0';
    char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    if (strcmp(name, "wal") != 0 && strcmp(name, "packs") != 0 && strcmp(name, "index") != 0) return false;
    memcpy(name, ".", sizeof ".");
    return has_identity(io, path);
}

/* The folder may be a link out of the data directory, and `dir` may be a link into it. So both names are tried. */
int cnk_wal_lock_node(const chronik_io *io, const char *dir, chronik_error *err, chronik_file **ret_lock) {
    char node[DIRECTORY_BYTES];
    snprintf(node, sizeof node, "%s", dir);
    if (!cut_to_node(io, node) && (io->disk_ops->absolute(io->disk, dir, node, sizeof node) || !cut_to_node(io, node)))
        return 0;
    if (cnk_wal_lock(io, node, true, NULL, ret_lock) != CHRONIK_EBUSY) return 1;
    return cnk_error(err, CHRONIK_EBUSY, 0,
                     "%s is part of a node's data directory, which is in use; stop the node, or use another directory",
                     dir);
}
