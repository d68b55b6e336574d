/* Write order: PATH.partial-N with wal/ and packs/ → the files of a moment, each synced → both directories, synced → the manifest,
 * and the top files of io/file_kinds.h → the directory, synced → rename to PATH → its parent, synced.
 *
 * So PATH is whole or missing. No node opens the files that a crash leaves, unless they are whole, since `identity` comes last. */
#include "storage/backup/directory.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/io/posix.h"
#include "storage/backup/internal.h"
#include "storage/tier/losses.h"
#include "platform/io/file_kinds.h"

enum {
    TARGET_BYTES = 3900,
    PATH_BYTES = 4200,
    PIECE_BYTES = 1 << 20,
    PAGES_BYTES = PIECE_BYTES + 2 * 4096,
    UNSYNCED_BYTES_MAX = 16 << 20 /* one large fsync would delay those of the WAL */
};

typedef enum copy_stage { STAGE_NEW, STAGE_TAKE, STAGE_DATA, STAGE_NOTE, STAGE_TOP, STAGE_RENAMED } copy_stage;

struct cnk_backup_directory {
    cnk_backup_options of;
    const char *data_dir;
    char target[TARGET_BYTES], parent[TARGET_BYTES], partial[TARGET_BYTES + 32];
    const char *name; /* the last part of `target` */
    copy_stage stage;
    backup_moment data, top; /* the files that are left: in wal/ and packs/, and beside them. The last one goes first */
    backup_stock stock;      /* empty: no earlier copy is built upon */
    backup_damage damage;
    cnk_writer manifest;
    chronik_file *file; /* that is being written */
    uint64_t pos;
    uint8_t *pages;
};

static const char *const folders[] = {"wal", "packs"};
enum { FOLDER_COUNT = sizeof folders / sizeof *folders };

int cnk_backup_directory_new(const cnk_backup_options *options, const char *data_dir, const char *path,
                             chronik_error *err, cnk_backup_directory **ret_copy) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') len--;
    if (len >= TARGET_BYTES) return cnk_error(err, CHRONIK_EINVAL, 0, "the backup's path is too long");

    cnk_backup_directory *c = cnk_calloc(1, sizeof *c);
    if (c) c->pages = cnk_pages_alloc(PAGES_BYTES);
    if (!c || !c->pages) {
        cnk_free(c);
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }

    c->of = *options;
    c->data_dir = data_dir;
    c->data.of = c->top.of = &c->of;
    memcpy(c->target, path, len);
    cnk_writer_growing(&c->manifest, 0);
    cnk_put(&c->manifest, CNK_BACKUP_MANIFEST_HEAD);

    const char *slash = strrchr(c->target, '/');
    c->name = slash ? slash + 1 : c->target;
    c->parent[0] = slash ? '/' : '.';
    if (slash) memcpy(c->parent, path, (size_t)(slash - c->target));

    uint32_t random;
    options->io->entropy(options->io->entropy_self, &random, sizeof random);
    snprintf(c->partial, sizeof c->partial, "%.*s.partial-%08" PRIx32, (int)len, path, random);
    *ret_copy = c;
    return 0;
}

/* Takes a name with or without its uid. */
static const char *path_of(const cnk_backup_directory *c, const char *name, char ret_path[PATH_BYTES]) {
    snprintf(ret_path, PATH_BYTES, "%s/%.*s", c->partial, (int)strcspn(name, "@"), name);
    return ret_path;
}

/* ---- before the first byte -------------------------------------------------------------------------------------------- */

static int is_target(void *arg, const char *name) {
    const cnk_backup_directory *c = arg;
    return strcmp(name, c->name) == 0;
}

static int refuse_existing(cnk_backup_directory *c, chronik_error *err) {
    const chronik_io *io = c->of.io;
    const bool is_unlisted = !c->name[0] || is_target(c, ".") || is_target(c, "..");
    const int rc = is_unlisted ? 1 : io->disk_ops->list(io->disk, c->parent, is_target, c, err);
    if (rc <= 0) return rc;

    return cnk_error(err, CHRONIK_EEXIST, 0, "a backup needs a new path, and this one exists: %s", c->target);
}

static bool is_parent(const cnk_backup_directory *c, const char *dir) {
    const chronik_io *io = c->of.io;
    char parent[PATH_BYTES], other[PATH_BYTES];
    return cnk_disk_absolute(io->disk_ops, io->disk, c->parent, parent, sizeof parent) == 0 &&
           cnk_disk_absolute(io->disk_ops, io->disk, dir, other, sizeof other) == 0 && strcmp(parent, other) == 0;
}

static int create_directories(cnk_backup_directory *c, chronik_error *err) {
    const chronik_io *io = c->of.io;
    char path[PATH_BYTES];
    int rc = refuse_existing(c, err);
    if (rc) return rc;
    if (is_parent(c, c->of.wal_dir) || is_parent(c, cnk_tier_dir(c->of.tier)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "a backup cannot go into the node's own wal or packs: %s", c->target);

    rc = io->disk_ops->mkdir(io->disk, c->partial, err);
    if (rc) return rc;

    c->stage = STAGE_TAKE;
    for (size_t i = 0; !rc && i < FOLDER_COUNT; i++)
        rc = io->disk_ops->mkdir(io->disk, path_of(c, folders[i], path), err);
    return rc;
}

/* The target may share the node's disk, which a hopeless copy must not fill. */
static int check_space(const cnk_backup_directory *c, chronik_error *err) {
    const chronik_io *io = c->of.io;
    chronik_disk_space space;
    uint64_t bytes = 0;
    for (size_t i = 0; i < c->data.count; i++) bytes += c->data.files[i].len;

    const bool is_known = io->disk_ops->space(io->disk, c->partial, NULL, &space) == 0 && space.total_bytes > 0;
    if (!is_known || bytes < space.usable_bytes) return 0;
    return cnk_error(err, CHRONIK_ENOSPC, 0, "the backup needs %" PRIu64 " MB, but only %" PRIu64 " MB are free in %s",
                     bytes / 1000000 + 1, space.usable_bytes / 1000000, c->parent);
}

static bool is_top_file(const cnk_file_kind *kind) {
    return (kind->flags & CNK_FILE_IN_COPY) && !strchr(kind->path, '/');
}

static int take_if_there(cnk_backup_directory *c, const cnk_file_kind *kind, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", c->data_dir, kind->path);

    const int rc = cnk_backup_moment_add_file(&c->top, path, kind->path, &why);
    if (!rc || rc == CHRONIK_ENOTFOUND || (kind->flags & CNK_FILE_OPTIONAL)) return 0;
    return cnk_error_because(err, rc, &why);
}

/* A new feature or a cluster is noted in the identity before the log has it. So the identity is taken after the log. */
static int take(cnk_backup_directory *c, chronik_error *err) {
    const char *identity = c->of.identity;
    c->of.identity = NULL;
    int rc = cnk_backup_moment_take(&c->data, err);
    c->of.identity = identity;
    if (rc) return rc == CHRONIK_EAGAIN ? 0 : rc; /* a checkpoint came in between; the next step tries again */

    rc = cnk_backup_moment_add_file(&c->top, identity, "identity", err);
    if (rc) return rc;
    if (c->top.count == 0) return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, CNK_BACKUP_OF_CLUSTER);

    for (const cnk_file_kind *kind = cnk_file_kinds; !rc && kind->path; kind++)
        if (is_top_file(kind) && kind->id != CNK_FILE_IDENTITY) rc = take_if_there(c, kind, err);
    if (rc) return rc;

    c->stage = STAGE_DATA;
    rc = cnk_backup_damage_survey(&c->damage, &c->of, &c->stock, 0, err);
    return rc ? rc : check_space(c, err);
}

/* ---- copying ---------------------------------------------------------------------------------------------------------- */

static int write_piece(cnk_backup_directory *c, const backup_moment *m, backup_file *f, chronik_error *err) {
    const chronik_io *io = c->of.io;
    const size_t len = f->len - c->pos < PIECE_BYTES ? (size_t)(f->len - c->pos) : PIECE_BYTES;
    chronik_error why = CHRONIK_ERROR_INIT;
    const uint8_t *bytes;

    int rc = cnk_backup_file_read(m, f, c->pos, len, c->pages, &why, &bytes);
    if (rc == CHRONIK_ECORRUPT && f->damaged) {
        f->len = c->pos; /* the rest of it is gone */
        return 0;
    }
    if (rc) return cnk_error_because(err, rc == CHRONIK_ECORRUPT ? CHRONIK_EIO : rc, &why);

    rc = io->disk_ops->write(io->disk, c->file, &(struct iovec){(void *)bytes, len}, 1, c->pos, err);
    c->pos += len;
    return rc;
}

static int copy_piece(cnk_backup_directory *c, backup_moment *m, chronik_error *err) {
    unsigned flags = CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_EXCL;
    const chronik_io *io = c->of.io;
    backup_file *f = &m->files[m->count - 1];
    char path[PATH_BYTES];

    const cnk_file_kind *kind = cnk_file_kind_find("", path_of(c, f->name, path) + strlen(c->partial) + 1);
    if (kind && (kind->flags & CNK_FILE_PRIVATE)) flags |= CHRONIK_OPEN_PRIVATE;

    int rc = cnk_backup_damage_check(&c->damage, m, &c->stock, err);
    if (!rc && !c->file) rc = io->disk_ops->open(io->disk, path, flags, err, &c->file);
    if (!rc && f->len > 0) rc = write_piece(c, m, f, err);
    if (rc || (c->pos < f->len && c->pos % UNSYNCED_BYTES_MAX != 0)) return rc;

    rc = io->disk_ops->sync(io->disk, c->file, err);
    io->disk_ops->forget(io->disk, c->file, 0, c->pos);
    if (rc || c->pos < f->len) return rc;

    if (m == &c->data) cnk_putf(&c->manifest, "%.*s %" PRIu64 "\n", (int)strcspn(f->name, "@"), f->name, c->pos);
    io->disk_ops->close(io->disk, c->file);
    c->file = NULL;
    c->pos = 0;
    cnk_backup_moment_drop(m);
    return 0;
}

static int add_note(cnk_backup_directory *c) {
    c->stage = STAGE_NOTE;
    return cnk_backup_damage_note(&c->damage, &c->data);
}

static int sync_folders(cnk_backup_directory *c, chronik_error *err) {
    const chronik_io *io = c->of.io;
    char path[PATH_BYTES];
    int rc = cnk_backup_moment_add(&c->top, cnk_file_name(CNK_FILE_MANIFEST), 0, &c->manifest);

    c->stage = STAGE_TOP;
    for (size_t i = 0; !rc && i < FOLDER_COUNT; i++)
        rc = io->disk_ops->sync_dir(io->disk, path_of(c, folders[i], path), err);
    return rc;
}

/* A directory's rename can replace only an empty directory, so a path that appears after the check loses nothing. */
static int publish(cnk_backup_directory *c, chronik_error *err) {
    const chronik_io *io = c->of.io;
    CNK_ASSERT(c->stage == STAGE_TOP && !c->file);
    int rc = io->disk_ops->sync_dir(io->disk, c->partial, err);
    if (!rc) rc = refuse_existing(c, err);
    if (!rc) rc = io->disk_ops->rename(io->disk, c->partial, c->target, err);
    if (rc) return rc;

    c->stage = STAGE_RENAMED;
    rc = io->disk_ops->sync_dir(io->disk, c->parent, err);
    if (rc || !c->damage.health.damage[0]) return rc;
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "the backup is written, but may lack records: %s. " CNK_BACKUP_SEE_DAMAGE,
                     c->damage.health.damage);
}

int cnk_backup_directory_step(cnk_backup_directory *c, chronik_error *err) {
    int rc;
    if (c->stage == STAGE_NEW)
        rc = create_directories(c, err);
    else if (c->stage == STAGE_TAKE)
        rc = take(c, err);
    else if (c->data.count > 0)
        rc = copy_piece(c, &c->data, err);
    else if (c->stage == STAGE_DATA)
        rc = add_note(c);
    else if (c->stage == STAGE_NOTE)
        rc = sync_folders(c, err);
    else if (c->top.count > 0)
        rc = copy_piece(c, &c->top, err);
    else
        return publish(c, err);
    return rc ? rc : 1;
}

/* ---- the end ---------------------------------------------------------------------------------------------------------- */

static void delete_partial(const cnk_backup_directory *c) {
    const chronik_io *io = c->of.io;
    char path[PATH_BYTES];
    for (const cnk_file_kind *kind = cnk_file_kinds; kind->path; kind++)
        if (is_top_file(kind) || kind->id == CNK_FILE_MANIFEST)
            (void)io->disk_ops->unlink(io->disk, path_of(c, kind->path, path), NULL);
    (void)cnk_backup_empty(io, c->partial, NULL);

    /* chronik_disk_ops cannot remove a directory, so a host's disk keeps the empty ones. */
    if (io->disk_ops != &cnk_posix_disk_ops) return;
    for (size_t i = 0; i < FOLDER_COUNT; i++) (void)rmdir(path_of(c, folders[i], path));
    (void)rmdir(c->partial);
}

void cnk_backup_directory_free(cnk_backup_directory *c) {
    cnk_backup_moment_give(&c->data);
    cnk_backup_moment_give(&c->top);
    c->of.io->disk_ops->close(c->of.io->disk, c->file);
    if (c->stage != STAGE_NEW && c->stage != STAGE_RENAMED) delete_partial(c);

    cnk_writer_free(&c->manifest);
    cnk_writer_free(&c->damage.note);
    cnk_pages_free(c->pages, PAGES_BYTES);
    cnk_free(c);
}
