/* Finds the copies of a time. Besides the newest copy and the kept ones, a node leaves the one before its newest.
 *
 * That one has no mark, so it looks like a list that has arrived late and names deleted parts. It counts only if all its parts are there. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"
#include "storage/backup/kept.h"
#include "storage/backup/verify.h"

bool cnk_backup_is_deleted(const chronik_store_ops *store, void *self, const cnk_backup_copy *copy) {
    chronik_error why = CHRONIK_ERROR_INIT;
    uint64_t len;
    return store->get(self, copy->key, 0, NULL, 0, &why, &len) == CHRONIK_ENOTFOUND;
}

/* ---- copies without a mark -------------------------------------------------------------------------------------------- */

typedef struct finding {
    const cnk_backup_copy *newest;
    cnk_backup_copies *copies;
    size_t capacity;
} finding;

static int note_list(void *arg, const chronik_store_object *object) {
    finding *f = arg;
    cnk_backup_copies *all = f->copies;
    cnk_backup_copy c = *f->newest;
    const char *moment = strstr(strrchr(object->key, '/'), "-t");
    if (!moment || strcmp(object->key, f->newest->key) >= 0 || strlen(object->key) >= sizeof c.key) return 0;
    for (size_t i = 0; i < all->listed; i++)
        if (strcmp(all->at[i].key, object->key) == 0) return 0;
    snprintf(c.key, sizeof c.key, "%s", object->key);
    c.made_ms = object->time_ms;
    c.moment_ms = strtoll(moment + 2, NULL, 10);
    if (cnk_array_reserve((void **)&all->at, &f->capacity, all->count + 1, sizeof *all->at)) return 1;
    all->at[all->count++] = c;
    return 0;
}

/* Lists from before a directory's last recovery are left out: a superseded node may have put them. */
static int add_lists(const chronik_store_ops *store, void *self, const cnk_backup_copies *newest,
                     cnk_backup_copies *copies, chronik_error *err) {
    finding f = {.copies = copies, .capacity = copies->count};
    char prefix[BACKUP_PREFIX_BYTES], lists[BACKUP_KEY_BYTES];
    for (size_t i = 0; i < newest->listed; i++) {
        f.newest = &newest->at[i];
        cnk_backup_prefix(&f.newest->directory_id, prefix);
        snprintf(lists, sizeof lists, "%slists/%08" PRIu32 "-n", prefix, f.newest->recoveries);
        const int rc = store->list(self, lists, NULL, note_list, &f, err);
        if (rc) return rc < 0 ? rc : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    return 0;
}

int cnk_backup_earlier_add(const chronik_store_ops *store, void *self, const cnk_backup_copies *newest,
                           cnk_backup_copies *copies, chronik_error *err) {
    char prefix[BACKUP_PREFIX_BYTES];
    const int rc = add_lists(store, self, newest, copies, err);
    if (rc) return rc;

    const size_t found = copies->count;
    copies->count = copies->listed;
    for (size_t i = copies->listed; i < found; i++) {
        cnk_backup_prefix(&copies->at[i].directory_id, prefix);
        const int whole = cnk_backup_is_whole(store, self, prefix, copies->at[i].key, err);
        if (whole < 0) return whole;
        if (whole) copies->at[copies->count++] = copies->at[i];
    }
    return 0;
}

/* ---- the copies of a time --------------------------------------------------------------------------------------------- */

/* Returns the directory's last copy up to at_ms. If it has none, returns its earliest. */
static const cnk_backup_copy *nearest(const cnk_backup_copy *newest, const cnk_backup_copies *older, int64_t at_ms) {
    const cnk_backup_copy *best = newest;
    for (size_t i = 0; newest->moment_ms > at_ms && i < older->count; i++) {
        const cnk_backup_copy *c = &older->at[i];
        if (!cnk_uuid_equal(&c->directory_id, &newest->directory_id)) continue;
        if (best->moment_ms > at_ms ? c->moment_ms < best->moment_ms
                                    : c->moment_ms > best->moment_ms && c->moment_ms <= at_ms)
            best = c;
    }
    return best;
}

static int latest_first(const void *first, const void *second) {
    const cnk_backup_copy *a = first, *b = second;
    return a->moment_ms != b->moment_ms ? (a->moment_ms > b->moment_ms ? -1 : 1) : strcmp(b->key, a->key);
}

int cnk_backup_find_at(const chronik_store_ops *store, void *self, int64_t at_ms, cnk_backup_left_out *left_out,
                       void *arg, cnk_backup_copies *copies, chronik_error *err) {
    cnk_backup_copies older = {0};
    size_t count = 0;
    int rc = cnk_backup_kept_find(store, self, &older, err);
    if (!rc) rc = cnk_backup_find(store, self, copies, err);
    if (!rc) rc = cnk_backup_earlier_add(store, self, copies, &older, err);
    for (size_t i = 0; !rc && i < copies->listed; i++) {
        const cnk_backup_copy newest = copies->at[i], *c = nearest(&newest, &older, at_ms);
        if (c->moment_ms > at_ms) {
            if (left_out) left_out(arg, c);
            continue;
        }
        copies->at[count] = *c;
        copies->at[count++].superseded = newest.superseded;
    }
    cnk_free(older.at);
    if (rc) return rc;
    copies->count = copies->listed = count;
    if (count == 0)
        return cnk_error(err, CHRONIK_ENOTFOUND, 0,
                         "it has no backup of that time or before. 'chronik-backup list' shows the backups, and "
                         "object.store.backup.keep.ms keeps older ones");
    qsort(copies->at, count, sizeof *copies->at, latest_first);
    return 0;
}

/* ---- the newest intact copies ----------------------------------------------------------------------------------------- */

/* Returns the directory's copy before this one, or NULL. */
static const cnk_backup_copy *before(const cnk_backup_copy *copy, const cnk_backup_copies *older) {
    const cnk_backup_copy *best = NULL;
    for (size_t i = 0; i < older->count; i++) {
        const cnk_backup_copy *c = &older->at[i];
        if (!cnk_uuid_equal(&c->directory_id, &copy->directory_id) || strcmp(c->key, copy->key) >= 0) continue;
        if (best == NULL || strcmp(c->key, best->key) > 0) best = c;
    }
    return best;
}

/* The checkpoint has the metadata, so a repair can save little without it. */
static int badness(const cnk_backup_copy *copy) {
    if (copy->losses & CNK_BACKUP_LOST_LIST) return 3;
    if (copy->losses & CNK_BACKUP_LOST_CHECKPOINT) return 2;
    return copy->losses != 0;
}

/* Replaces the copy by the newest of its directory's least damaged ones. */
static int choose(cnk_backup_verifier *v, cnk_backup_copy *copy, const cnk_backup_copies *older, chronik_error *err) {
    cnk_backup_copy best = {.losses = CNK_BACKUP_LOST_LIST};

    for (const cnk_backup_copy *next = copy; next && best.losses; next = before(next, older)) {
        cnk_backup_copy tried = *next;
        const int rc = cnk_backup_verify(v, &tried, err);
        if (rc && rc != CHRONIK_ECORRUPT && rc != CHRONIK_ENOTFOUND) return rc;

        if (tried.losses & CNK_BACKUP_LOST_LIST) v->line(v->arg, err->text);
        if (badness(&tried) < badness(&best)) best = tried;
    }
    if (!best.key[0]) return CHRONIK_ECORRUPT;

    *copy = best;
    return 0;
}

int cnk_backup_fall_back(const chronik_store_ops *store, void *self, cnk_backup_copies *copies,
                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_backup_verifier v = {.store = store, .store_self = self, .line = line, .arg = arg};
    cnk_backup_copies older = {0};

    int rc = add_lists(store, self, copies, &older, &why);
    for (size_t i = 0; !rc && i < copies->listed; i++) rc = choose(&v, &copies->at[i], &older, &why);

    cnk_backup_verifier_free(&v);
    cnk_free(older.at);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}
