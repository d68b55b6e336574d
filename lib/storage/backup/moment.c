/* What belongs to a copy: files as they were at one moment. README.md says why they fit together. */
#include <inttypes.h>
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"

enum { HEAD_BYTES = 4096 };
#define OF_CLUSTER "\ncluster.stage=" /* such an identity has secrets; a single node may get one at any time */

static backup_file *add(backup_moment *m, const char *kind, const char *name, uint64_t uid, uint64_t len) {
    if (cnk_array_reserve((void **)&m->files, &m->capacity, m->count + 1, sizeof *m->files)) return NULL;
    backup_file *f = &m->files[m->count++];
    *f = (backup_file){.len = len};
    snprintf(f->name, sizeof f->name, "%s%s@%016" PRIx64, kind, name, uid);
    return f;
}

int cnk_backup_moment_add(backup_moment *m, const char *name, uint64_t uid, const cnk_writer *text) {
    if (text->error || text->len == 0) return text->error;

    uint8_t *bytes = cnk_malloc(text->len);
    backup_file *f = bytes ? add(m, "", name, uid, text->len) : NULL;
    if (f)
        f->bytes = memcpy(bytes, text->data, text->len);
    else
        cnk_free(bytes);
    return f ? 0 : CHRONIK_ENOMEM;
}

static void release(const backup_moment *m, backup_file *f) {
    if (f->log) cnk_wal_file_unpin(f->log);
    if (f->pack && !f->borrowed) cnk_tier_pack_give(m->of->tier, f->pack);
    m->of->io->disk_ops->close(m->of->io->disk, f->handle);

    f->log = NULL;
    f->pack = NULL;
    f->handle = NULL;
}

void cnk_backup_moment_release(backup_moment *m) {
    for (size_t i = 0; i < m->count; i++) release(m, &m->files[i]);
}

void cnk_backup_moment_drop(backup_moment *m) {
    backup_file *f = &m->files[--m->count];
    release(m, f);
    cnk_free(f->bytes);
}

void cnk_backup_moment_give(backup_moment *m) {
    while (m->count > 0) cnk_backup_moment_drop(m);
    cnk_free(m->files);
    m->files = NULL;
    m->capacity = 0;
}

/* ---- files that are replaced, and never changed ---------------------------------------------------------------------- */

typedef struct newest {
    char name[64];
} newest;

static int note_newest(void *arg, const char *name) {
    newest *n = arg;
    const char *dot = strchr(name, '.');
    if (dot && strcmp(dot, ".checkpoint") == 0 && strcmp(name, n->name) > 0)
        snprintf(n->name, sizeof n->name, "%s", name);
    return 0;
}

static int newest_checkpoint(const backup_moment *m, newest *ret, chronik_error *err) {
    const chronik_io *io = m->of->io;
    ret->name[0] = '\0';
    return io->disk_ops->list(io->disk, m->of->wal_dir, note_newest, ret, err);
}

/* Its beginning names it: a checkpoint has its checksum there, and an identity is all there. */
static int add_opened(backup_moment *m, const char *path, const char *kind, const char *name, chronik_error *err) {
    const chronik_io *io = m->of->io;
    uint8_t head[HEAD_BYTES];
    chronik_file *file = NULL;
    uint64_t len = 0;
    int rc = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, err, &file);
    if (!rc) rc = io->disk_ops->size_get(io->disk, file, err, &len);
    const int64_t got = rc ? rc : io->disk_ops->read(io->disk, file, head, sizeof head, 0, err);
    if (path == m->of->identity && got > 0 && memmem(head, (size_t)got, OF_CLUSTER, strlen(OF_CLUSTER))) {
        io->disk_ops->close(io->disk, file);
        return 0;
    }
    backup_file *f = got < 0 ? NULL : add(m, kind, name, len << 32 | cnk_crc32c(0, head, (size_t)got), len);
    if (f)
        f->handle = file;
    else
        io->disk_ops->close(io->disk, file);
    return got < 0 ? (int)got : f ? 0 : CHRONIK_ENOMEM;
}

int cnk_backup_moment_add_file(backup_moment *m, const char *path, const char *name, chronik_error *err) {
    return add_opened(m, path, "", name, err);
}

/* There may be one for each partition, so they are kept in memory, not open. */
static int add_roster(void *arg, uint64_t stream, uint8_t *bytes, size_t len) {
    char name[32];
    snprintf(name, sizeof name, "%016" PRIx64 ".roster", stream);
    backup_file *f = add(arg, "packs/", name, (uint64_t)len << 32 | cnk_crc32c(0, bytes, len), len);
    if (f)
        f->bytes = bytes;
    else
        cnk_free(bytes);
    return f ? 0 : CHRONIK_ENOMEM;
}

/* segments.c has the format. */
static void write_range(void *arg, const cnk_tier_range *r) {
    char line[CNK_TIER_KEY_BYTES + 80];
    const int n = snprintf(line, sizeof line, "%" PRId64 " %" PRId64 " %zu %s\n", r->first_offset, r->end_offset,
                           r->count, r->key);
    cnk_write_bytes(arg, line, (size_t)n);
}

static int add_segments(backup_moment *m) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_tier_segments_each(m->of->tier, write_range, &w);
    const uint64_t uid = w.len > 0 ? (uint64_t)w.len << 32 | cnk_crc32c(0, w.data, w.len) : 0;
    const int rc = cnk_backup_moment_add(m, BACKUP_SEGMENTS, uid, &w);
    cnk_writer_free(&w);
    return rc;
}

/* ---- the log and packs ------------------------------------------------------------------------------------------------ */

static int add_log(backup_moment *m) {
    cnk_wal_taken *files = NULL;
    size_t count = 0;
    int rc = cnk_wal_files_take(m->of->wal, &files, &count);
    for (size_t i = 0; i < count; i++) {
        char name[32];
        snprintf(name, sizeof name, "%020" PRIu64 ".wal", files[i].number);
        backup_file *f = rc ? NULL : add(m, "wal/", name, files[i].uid, files[i].bytes);
        if (f)
            f->log = files[i].file;
        else
            cnk_wal_file_unpin(files[i].file);
        if (!f) rc = CHRONIK_ENOMEM;
        if (files[i].number > m->log_number) m->log_number = files[i].number;
    }
    cnk_free(files);
    return rc;
}

static int add_pack(backup_moment *m, cnk_pack *pack) {
    char name[32];
    const uint64_t uid = cnk_load_le64(pack->uid);
    snprintf(name, sizeof name, "%016" PRIx64 ".pack", pack->seq);
    backup_file *f = add(m, "packs/", name, uid, pack->file_bytes);
    if (!f) {
        cnk_tier_pack_give(m->of->tier, pack);
        return CHRONIK_ENOMEM;
    }
    f->pack = pack;
    if (pack->source_bytes == 0) return 0;
    snprintf(name, sizeof name, "%016" PRIx64 ".wal", pack->seq);
    f = add(m, "packs/", name, uid, pack->source_bytes);
    if (!f) return CHRONIK_ENOMEM;
    f->pack = pack;
    f->from = pack->file_bytes;
    f->borrowed = true;
    return 0;
}

static int add_packs(backup_moment *m) {
    cnk_pack **packs = NULL;
    size_t count = 0;
    int rc = cnk_tier_packs_take(m->of->tier, &packs, &count);
    for (size_t i = 0; i < count; i++) {
        if (!rc)
            rc = add_pack(m, packs[i]);
        else
            cnk_tier_pack_give(m->of->tier, packs[i]);
    }
    cnk_free(packs);
    return rc;
}

static int add_checkpoint(backup_moment *m, const newest *which) {
    char path[4200];
    if (!which->name[0]) return 0;
    snprintf(path, sizeof path, "%s/%s", m->of->wal_dir, which->name);
    const int rc = add_opened(m, path, "wal/", which->name, NULL);
    return rc == CHRONIK_ENOTFOUND ? CHRONIK_EAGAIN : rc; /* there are newer ones */
}

int cnk_backup_moment_take(backup_moment *m, chronik_error *err) {
    newest before, after;
    int rc = newest_checkpoint(m, &before, err);
    if (!rc && m->of->identity) rc = add_opened(m, m->of->identity, "", "identity", err);
    if (!rc) rc = add_segments(m);
    if (!rc) rc = cnk_tier_rosters_take(m->of->tier, add_roster, m, err);
    if (!rc) rc = add_packs(m);
    if (!rc) rc = add_checkpoint(m, &before);
    if (!rc) rc = add_log(m);
    if (!rc) rc = newest_checkpoint(m, &after, err);
    if (!rc && strcmp(before.name, after.name) != 0) rc = CHRONIK_EAGAIN;
    if (rc) cnk_backup_moment_give(m);
    return rc;
}

/* ---- reading ---------------------------------------------------------------------------------------------------------- */

int cnk_backup_file_read(const backup_moment *m, const backup_file *f, uint64_t pos, size_t len, uint8_t *pages,
                         chronik_error *err, const uint8_t **ret_bytes) {
    const chronik_io *io = m->of->io;
    size_t skew = 0;
    *ret_bytes = f->bytes ? f->bytes + pos : pages;
    if (f->bytes) return 0;
    if (f->pack) {
        const int rc = cnk_tier_pack_read(m->of->tier, f->pack, f->from + pos, len, pages, err, &skew);
        *ret_bytes = pages + skew;
        return rc;
    }
    const int64_t got = f->log ? cnk_wal_file_read_raw(f->log, pos, len, pages, err)
                               : io->disk_ops->read(io->disk, f->handle, pages, len, pos, err);
    if (got < 0) return (int)got;
    return (size_t)got == len ? 0 : cnk_error(err, CHRONIK_EIO, 0, "%s ends too early", f->name);
}
