/* Finds copies, and makes a directory from one. README.md has the write order. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"
#include "platform/io/posix.h"

enum { PATH_BYTES = 4300 };
#define USED_UP "recovered-locally-"

/* ---- finding ---------------------------------------------------------------------------------------------------------- */

typedef struct finding {
    cnk_backup_copies *copies;
    size_t capacity;
} finding;

/* backup/{directory id}/lists/{recoveries}-…, and backup/{directory id}/recovered-{number}. Keys ascend, so a directory's newest list comes last:
 * the store's times would make a late request the newest. */
static int note_object(void *arg, const chronik_store_object *object) {
    finding *f = arg;
    cnk_backup_copies *all = f->copies;
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid directory;
    int n = 0;
    if (sscanf(object->key, "backup/%22[^/]/%n", id, &n) != 1 || n == 0 || cnk_uuid_parse(id, &directory)) return 0;
    const char *rest = object->key + n;
    const bool list = strncmp(rest, "lists/", 6) == 0 && strlen(object->key) < sizeof all->at->key;
    if (!list && strncmp(rest, "recovered-", 10) != 0) return 0;
    const unsigned long number = strtoul(rest + (list ? 6 : 10), NULL, 10);
    if (number > CNK_BACKUP_RECOVERIES_MAX) return 0;
    if (all->count == 0 || !cnk_uuid_equal(&all->at[all->count - 1].directory_id, &directory)) {
        if (cnk_array_reserve((void **)&all->at, &f->capacity, all->count + 1, sizeof *all->at)) return 1;
        all->at[all->count++] = (cnk_backup_copy){.directory_id = directory};
    }
    cnk_backup_copy *c = &all->at[all->count - 1];
    if (number > c->superseded) c->superseded = (uint32_t)number;

    const unsigned long used_up =
        strncmp(rest, USED_UP, strlen(USED_UP)) ? 0 : strtoul(rest + strlen(USED_UP), NULL, 10);
    if (used_up > c->used_up && used_up < CNK_BACKUP_RECOVERIES_MAX) c->used_up = (uint32_t)used_up;

    if (!list) return 0;
    all->listed += !c->key[0];
    snprintf(c->key, sizeof c->key, "%s", object->key);
    c->recoveries = (uint32_t)number;
    const char *moment = strstr(rest, "-t");
    c->made_ms = object->time_ms;
    c->moment_ms = moment ? strtoll(moment + 2, NULL, 10) : object->time_ms;
    return 0;
}

static int newest_first(const void *first, const void *second) {
    const cnk_backup_copy *a = first, *b = second;
    if (!a->key[0] != !b->key[0]) return a->key[0] ? -1 : 1;
    return a->made_ms != b->made_ms ? (a->made_ms > b->made_ms ? -1 : 1) : strcmp(a->key, b->key);
}

int cnk_backup_find(const chronik_store_ops *store, void *self, cnk_backup_copies *copies, chronik_error *err) {
    finding f = {.copies = copies};
    cnk_free(copies->at);
    *copies = (cnk_backup_copies){0};
    const int rc = store->list(self, "backup/", NULL, note_object, &f, err);
    if (rc) return rc < 0 ? rc : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (copies->listed == 0) return cnk_error(err, CHRONIK_ENOTFOUND, 0, "it has no copy of a data directory");
    qsort(copies->at, copies->count, sizeof *copies->at, newest_first);
    return 0;
}

/* ---- taking over ------------------------------------------------------------------------------------------------------ */

static void mark_key(const cnk_uuid *directory_id, uint32_t number, char ret_key[BACKUP_KEY_BYTES]) {
    char prefix[BACKUP_PREFIX_BYTES];
    cnk_backup_prefix(directory_id, prefix);
    snprintf(ret_key, BACKUP_KEY_BYTES, "%srecovered-%" PRIu32, prefix, number);
}

enum { MARK_BYTES = 64 };

/* Returns 1, 0 or the store's error. */
static int has_mark(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint32_t number,
                    chronik_error *err) {
    char key[BACKUP_KEY_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    uint64_t len;
    mark_key(directory_id, number, key);
    const int64_t got = store->get(self, key, 0, NULL, 0, &why, &len);
    return got == CHRONIK_ENOTFOUND ? 0 : got < 0 ? cnk_error_because(err, (int)got, &why) : 1;
}

/* With a `nonce`, the mark must be new. A put that was repeated after a lost response finds its own mark, which the nonce shows. */
static int mark(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint32_t number,
                const uint64_t *nonce, chronik_error *err) {
    char key[BACKUP_KEY_BYTES], text[MARK_BYTES], found[MARK_BYTES];
    if (number > CNK_BACKUP_RECOVERIES_MAX)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "it has been recovered %u times, which is the limit",
                         CNK_BACKUP_RECOVERIES_MAX);

    mark_key(directory_id, number, key);
    const int len =
        snprintf(text, sizeof text, "its directory has been recovered by %016" PRIx64 "\n", nonce ? *nonce : 0);
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_backup_put(store, self, key, text, (size_t)len, nonce != NULL, &why, NULL);
    if (rc != CHRONIK_EEXIST) return cnk_error_if_failed(err, rc, &why);

    const int64_t got = store->get(self, key, 0, found, sizeof found, err, &(uint64_t){0});
    if (got < 0) return (int)got;
    return got == len && memcmp(found, text, (size_t)len) == 0 ? 0 : CHRONIK_EEXIST;
}

int cnk_backup_announce(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint32_t recoveries,
                        chronik_error *err) {
    return mark(store, self, directory_id, recoveries, NULL, err);
}

int cnk_backup_dismiss(const chronik_store_ops *store, void *self, const cnk_backup_copies *copies,
                       const cnk_uuid *directory_id, chronik_error *err) {
    uint32_t recoveries = 0;
    for (size_t i = 0; i < copies->listed; i++)
        if (cnk_uuid_equal(&copies->at[i].directory_id, directory_id)) recoveries = copies->at[i].recoveries;
    return mark(store, self, directory_id, recoveries + 1, NULL, err);
}

int cnk_backup_use_up(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint32_t number,
                      chronik_error *err) {
    static const char text[] = "its directory has left out offsets\n";
    char prefix[BACKUP_PREFIX_BYTES], key[BACKUP_KEY_BYTES];
    cnk_backup_prefix(directory_id, prefix);
    snprintf(key, sizeof key, "%s" USED_UP "%" PRIu32, prefix, number);

    return cnk_backup_put(store, self, key, text, sizeof text - 1, 0, err, NULL);
}

uint32_t cnk_backup_next_number(const cnk_backup_copy *copies, size_t count) {
    uint32_t last = 0;
    for (const cnk_backup_copy *c = copies; c < copies + count; c++) {
        if (c->superseded > last) last = c->superseded;
        if (c->used_up > last) last = c->used_up;
    }
    return last + 1;
}

/* Marks the first free number from *number on. Somebody who recovers at the same moment takes the next one. */
static int take_number(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint64_t nonce,
                       uint32_t *number, chronik_error *err) {
    int rc;
    while ((rc = mark(store, self, directory_id, *number, &nonce, err)) == CHRONIK_EEXIST) ++*number;
    return rc;
}

/* A node looks for the number behind its own, so that one is marked even if it is used up. */
int cnk_backup_supersede(const chronik_store_ops *store, void *self, const cnk_backup_copy *copies, size_t count,
                         uint64_t nonce, chronik_error *err, uint32_t *ret_recoveries) {
    const cnk_backup_copy *last = copies;
    for (const cnk_backup_copy *c = copies; c < copies + count; c++)
        if (c->superseded > last->superseded) last = c;

    const uint32_t least = cnk_backup_next_number(copies, count);
    uint32_t number = last->superseded + 1;
    int rc = take_number(store, self, &last->directory_id, nonce, &number, err);
    if (!rc && number < least) {
        number = least;
        rc = take_number(store, self, &last->directory_id, nonce, &number, err);
    }

    for (const cnk_backup_copy *c = copies; !rc && c < copies + count; c++)
        if (c != last) rc = mark(store, self, &c->directory_id, c->superseded + 1, NULL, err);
    if (!rc) *ret_recoveries = number;
    return rc;
}

/* Earlier releases went on in such a store, so a directory may already have a copy of its own there. */
static bool has_older_nodes(const cnk_backup_copies *copies, const cnk_uuid *directory_id, uint32_t recoveries) {
    bool found = false;
    for (const cnk_backup_copy *c = copies->at; c < copies->at + copies->count; c++) {
        if (c->recoveries == recoveries && cnk_uuid_equal(&c->directory_id, directory_id)) return false;
        found |= c->recoveries < recoveries && c->superseded == c->recoveries;
    }
    return found;
}

/* A store without the mark of the directory's recovery is not the one that it came from. The nodes there were not told. */
static int check_taken_over(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id,
                            uint32_t recoveries, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_backup_copies copies = {0};
    int rc = recoveries ? has_mark(store, self, directory_id, recoveries, err) : 1;
    if (rc) return rc < 0 ? rc : 0;
    rc = cnk_backup_find(store, self, &copies, &why);
    const bool is_theirs = has_older_nodes(&copies, directory_id, recoveries);
    cnk_free(copies.at);
    if (rc && rc != CHRONIK_ENOTFOUND) return cnk_error_because(err, rc, &why);
    if (!is_theirs) return cnk_backup_announce(store, self, directory_id, recoveries, err);
    return cnk_error(err, CHRONIK_EEXIST, 0,
                     "it still belongs to the old nodes, because this directory was recovered from another store. Set "
                     "object.store.url to that other store. See ERRORS in chronik-recovery(7)");
}

int cnk_backup_superseded(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint32_t recoveries,
                          chronik_error *err) {
    const int rc = has_mark(store, self, directory_id, recoveries + 1, err);
    if (rc < 0) return rc;
    if (rc == 0) return check_taken_over(store, self, directory_id, recoveries, err);
    return cnk_error(
        err, CHRONIK_EFENCED, 0,
        "this data directory has been recovered, and goes on elsewhere. Keep it: it may have newer records than the "
        "restored one, and emptying it loses them. See ERRORS in chronik-recovery(7)");
}

/* ---- parts ------------------------------------------------------------------------------------------------------------ */

typedef struct restoring {
    const chronik_store_ops *store;
    void *self;
    char prefix[BACKUP_PREFIX_BYTES];
    uint8_t *bytes;
    cnk_backup_result *result;
    unsigned losses; /* that the caller accepts */
} restoring;

static int get_part(const restoring *r, const backup_stored *f, const backup_part *p, chronik_error *err) {
    char key[BACKUP_KEY_BYTES];
    cnk_backup_part_key(r->prefix, f->name, p, key);
    const int state = cnk_backup_part_get(r->store, r->self, key, p, r->bytes, err);
    if (state <= BACKUP_PART_STORED) return state;
    return r->losses ? 0 : cnk_backup_part_error(key, (backup_part_state)state, err);
}

static int write_file(const restoring *r, const chronik_io *io, const char *dir, const backup_stored *f,
                      chronik_error *err) {
    char path[PATH_BYTES];
    chronik_file *file = NULL;
    snprintf(path, sizeof path, "%s/%.*s", dir, (int)strcspn(f->name, "@"), f->name);
    int rc =
        io->disk_ops->open(io->disk, path, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_EXCL, err, &file);
    for (size_t i = 0; !rc && i < f->count; i++) {
        rc = get_part(r, f, &f->parts[i], err);
        const struct iovec iov = {r->bytes, (size_t)f->parts[i].len};
        if (!rc) rc = io->disk_ops->write(io->disk, file, &iov, 1, f->parts[i].pos, err);
    }
    if (!rc) rc = io->disk_ops->sync(io->disk, file, err);
    io->disk_ops->close(io->disk, file);
    return rc;
}

static int keep_identity(const restoring *r, const backup_stored *f, chronik_error *err) {
    if (f->len >= sizeof r->result->identity || f->count != 1)
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "the copy's identity is too long");
    const int rc = get_part(r, f, &f->parts[0], err);
    if (!rc) memcpy(r->result->identity, r->bytes, (size_t)f->len);
    return rc;
}

/* io NULL: the files are only counted. */
static int get_files(const restoring *r, const chronik_io *io, const char *dir, const backup_stock *stock,
                     chronik_error *err) {
    size_t it = 0;
    int rc = 0;
    for (const backup_stored *f; !rc && (f = cnk_map_next(&stock->files, &it)) != NULL;) {
        const bool identity = strncmp(f->name, "identity@", 9) == 0;
        if (identity && (r->losses & CNK_BACKUP_LOST_IDENTITY)) continue; /* it is rebuilt like a cluster then */
        r->result->single |= identity;
        if (io && identity)
            rc = keep_identity(r, f, err);
        else if (io && strncmp(f->name, BACKUP_SEGMENTS "@", sizeof BACKUP_SEGMENTS) != 0)
            rc = write_file(r, io, dir, f, err);
        r->result->files++;
        r->result->bytes += f->len;
    }
    return rc;
}

int cnk_backup_file_get(const chronik_store_ops *store, void *self, const cnk_backup_copy *copy, const char *name,
                        chronik_error *err, char **ret_text) {
    restoring r = {.store = store, .self = self};
    backup_stock stock = {0};
    const backup_stored *f = NULL;
    size_t it = 0;
    cnk_backup_prefix(&copy->directory_id, r.prefix);
    int rc = cnk_backup_list_read(store, self, copy->key, 1, &stock, err);
    while (!rc && (f = cnk_map_next(&stock.files, &it)) != NULL)
        if (strncmp(f->name, name, strlen(name)) == 0) break;
    char *text = f && f->len < SIZE_MAX ? cnk_calloc(1, (size_t)f->len + 1) : NULL;
    if (f && !text) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (size_t i = 0; text && !rc && i < f->count; i++) {
        r.bytes = (uint8_t *)text + f->parts[i].pos;
        rc = get_part(&r, f, &f->parts[i], err);
    }
    if (text && !rc)
        *ret_text = text;
    else
        cnk_free(text);
    cnk_backup_stock_free(&stock);
    return rc;
}

static int make_directories(const chronik_io *io, const char *dir, chronik_error *err) {
    static const char *const names[] = {"wal", "packs"};
    char path[PATH_BYTES];
    int rc = 0;
    for (size_t i = 0; !rc && i < sizeof names / sizeof names[0]; i++) {
        snprintf(path, sizeof path, "%s/%s", dir, names[i]);
        rc = io->disk_ops->mkdir(io->disk, path, err);
        if (rc == CHRONIK_EEXIST) rc = 0;
    }
    return rc;
}

static int sync_directories(const chronik_io *io, const char *dir, chronik_error *err) {
    static const char *const names[] = {"/wal", "/packs", ""};
    char path[PATH_BYTES];
    int rc = 0;
    for (size_t i = 0; !rc && i < sizeof names / sizeof names[0]; i++) {
        snprintf(path, sizeof path, "%s%s", dir, names[i]);
        rc = io->disk_ops->sync_dir(io->disk, path, err);
    }
    return rc;
}

static int first_name(void *arg, const char *name) {
    snprintf(arg, PATH_BYTES, "%s", name);
    return 1;
}

static int empty(const chronik_io *io, const char *parent, const char *name, chronik_error *err) {
    char dir[PATH_BYTES], path[2 * PATH_BYTES], found[PATH_BYTES];
    snprintf(dir, sizeof dir, "%s/%s", parent, name);
    int rc;
    while ((rc = io->disk_ops->list(io->disk, dir, first_name, found, NULL)) > 0) {
        snprintf(path, sizeof path, "%s/%s", dir, found);
        rc = io->disk_ops->unlink(io->disk, path, err);
        if (rc) return rc;
    }
    return rc == CHRONIK_ENOTFOUND ? 0 : rc;
}

/* An interrupted salvage may have left wal/damaged. chronik_disk_ops cannot remove a directory. */
int cnk_backup_empty(const chronik_io *io, const char *dir, chronik_error *err) {
    char aside[PATH_BYTES];
    snprintf(aside, sizeof aside, "%s/wal/damaged", dir);

    int rc = empty(io, dir, "wal/damaged", err);
    if (!rc && io->disk_ops == &cnk_posix_disk_ops) (void)rmdir(aside);

    if (!rc) rc = empty(io, dir, "wal", err);
    return rc ? rc : empty(io, dir, "packs", err);
}

/* ---- the whole -------------------------------------------------------------------------------------------------------- */

static int run(const chronik_io *io, const char *dir, const chronik_store_ops *store, void *self,
               const cnk_backup_copy *copy, chronik_error *err, cnk_backup_result *ret) {
    restoring r = {.store = store, .self = self, .bytes = cnk_malloc(BACKUP_PIECE_BYTES), .result = ret};
    backup_stock stock = {0};
    r.losses = copy->losses;
    *ret = (cnk_backup_result){0};
    cnk_backup_prefix(&copy->directory_id, r.prefix);
    int rc = r.bytes ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc) rc = cnk_backup_list_read(store, self, copy->key, 1, &stock, err);
    if (!rc && io) rc = make_directories(io, dir, err);
    if (!rc) rc = get_files(&r, io, dir, &stock, err);
    if (!rc && io) rc = sync_directories(io, dir, err);
    cnk_backup_stock_free(&stock);
    cnk_free(r.bytes);
    return rc;
}

int cnk_backup_restore(const chronik_io *io, const char *dir, const chronik_store_ops *store, void *self,
                       const cnk_backup_copy *copy, chronik_error *err, cnk_backup_result *ret_result) {
    return run(io, dir, store, self, copy, err, ret_result);
}

int cnk_backup_look(const chronik_store_ops *store, void *self, const cnk_backup_copy *copy, chronik_error *err,
                    cnk_backup_result *ret_result) {
    return run(NULL, NULL, store, self, copy, err, ret_result);
}
