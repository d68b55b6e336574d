/* A node deletes a backup's manifest before its first write. So data files that a manifest lacks come from another directory.
 *
 * An earlier release opens a backup and leaves the manifest. But it writes no identity.copy, and it changes the listed
 * files or creates its lock after the manifest. Such a directory passes. */
#include "node/datadir/mixed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/directory.h"
#include "platform/io/small_file.h"
#include "platform/io/file_system.h"

enum { PATH_BYTES = 4400, MANIFEST_BYTES_MAX = 256 << 20 };

typedef struct survey {
    const chronik_io *io;
    const char *dir;
    chronik_error error;
    char path[PATH_BYTES];
    const char *folder;               /* that is being listed */
    size_t found_count, listed_count; /* data files in the directory; those of them that the manifest has */
    bool is_changed;                  /* a file of the manifest is missing, or has another size */
} survey;

static const char *path_of(survey *s, const char *name) {
    snprintf(s->path, sizeof s->path, "%s/%s", s->dir, name);
    return s->path;
}

static int size_of(survey *s, const char *name, uint64_t *ret_bytes) {
    const chronik_io *io = s->io;
    chronik_file *file = NULL;

    int rc = io->disk_ops->open(io->disk, path_of(s, name), CHRONIK_OPEN_READ, &s->error, &file);
    if (!rc) rc = io->disk_ops->size_get(io->disk, file, &s->error, ret_bytes);
    io->disk_ops->close(io->disk, file);
    return rc;
}

/* ENOTFOUND also for another program's file of that name. The caller frees *ret_text, also after a failure. */
static int read_manifest(survey *s, char **ret_text) {
    const cnk_small_file file = cnk_small_file_of(s->io, s->dir, CNK_FILE_MANIFEST);
    uint8_t *bytes;
    size_t len;
    const int rc = cnk_small_file_load(file, MANIFEST_BYTES_MAX, &s->error, &bytes, &len);
    if (rc) return rc == CHRONIK_ETOOLARGE ? CHRONIK_ENOTFOUND : rc;

    const char *text = *ret_text = (char *)bytes;
    return strncmp(text, CNK_BACKUP_MANIFEST_HEAD, strlen(CNK_BACKUP_MANIFEST_HEAD)) == 0 ? 0 : CHRONIK_ENOTFOUND;
}

/* Archivers and file managers add hidden files. */
static bool is_data(const char *folder, const char *name) {
    const cnk_file_kind *kind = cnk_file_kind_find(folder, name);
    return kind && (kind->flags & CNK_FILE_HISTORY);
}

static int count_name(void *arg, const char *name) {
    survey *s = arg;
    s->found_count += is_data(s->folder, name);
    return 0;
}

static int count_found(survey *s, const char *folder) {
    s->folder = folder;
    const int rc = s->io->disk_ops->list(s->io->disk, path_of(s, folder), count_name, s, &s->error);
    return rc == CHRONIK_ENOTFOUND ? 0 : rc;
}

static int count_listed(survey *s, char *lines) {
    char *rest = NULL;

    for (char *name = strtok_r(lines, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest)) {
        char *space = strchr(name, ' ');
        uint64_t bytes = 0;
        if (!space) continue;

        *space = 0;
        const int rc = size_of(s, name, &bytes);
        if (rc && rc != CHRONIK_ENOTFOUND) return rc;

        s->listed_count += rc == 0 && is_data("", name);
        s->is_changed |= rc != 0 || bytes != strtoull(space + 1, NULL, 10);
    }
    return 0;
}

static bool was_opened_earlier(survey *s) {
    if (size_of(s, cnk_file_name(CNK_FILE_IDENTITY_COPY), &(uint64_t){0}) != CHRONIK_ENOTFOUND) return false;

    const uint64_t manifest_ns = cnk_file_birth_ns(path_of(s, cnk_file_name(CNK_FILE_MANIFEST)));
    return s->is_changed || (manifest_ns != 0 && cnk_file_birth_ns(path_of(s, "wal/lock")) >= manifest_ns);
}

static int compare(survey *s, char *manifest) {
    int rc = count_listed(s, manifest);
    if (!rc) rc = count_found(s, "wal");
    if (!rc) rc = count_found(s, "packs");
    if (rc || s->found_count <= s->listed_count) return rc;
    if (was_opened_earlier(s)) return 0;

    return cnk_error(&s->error, CHRONIK_ECORRUPT, 0,
                     "%.100s: a backup was copied over other data; nothing was changed. Move the directory away, and "
                     "copy the backup to its name; see chronik-shared(7)",
                     s->dir);
}

int cnk_directory_mixed_check(const chronik_io *io, const char *dir, bool will_write, chronik_error *err) {
    survey s = {.io = io, .dir = dir, .error = CHRONIK_ERROR_INIT};
    char *manifest = NULL;

    int rc = read_manifest(&s, &manifest);
    if (!rc) rc = compare(&s, manifest);
    cnk_free(manifest);
    if (rc == CHRONIK_ENOTFOUND) return 0;
    if (rc == CHRONIK_ENOMEM) return cnk_error(err, rc, 0, "out of memory");
    if (rc) return cnk_error_because(err, rc, &s.error);

    return will_write ? cnk_small_file_remove(cnk_small_file_of(io, dir, CNK_FILE_MANIFEST), err) : 0;
}

bool cnk_directory_is_backup(const chronik_io *io, const char *dir) {
    survey s = {.io = io, .dir = dir, .error = CHRONIK_ERROR_INIT};
    char *manifest = NULL;

    const bool is_whole = read_manifest(&s, &manifest) == 0 && compare(&s, manifest) == 0;
    cnk_free(manifest);
    return is_whole && !was_opened_earlier(&s);
}
