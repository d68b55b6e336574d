/* One copy after the other, an object at a time.
 *
 *     look what is stored ─► take a moment ─► put what the store lacks ─► put the list ─► delete what the last two lists do not name
 *
 * A step's failure ends the copy. The next one finds most of it stored. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/internal.h"
#include "base/error.h"
#include "base/mem.h"
#include "store/store.h"

enum { LISTS_KEPT = 2, PAGES_BYTES = BACKUP_PIECE_BYTES + 2 * 4096, GONE_MAX = 64 };

struct cnk_backup {
    cnk_backup_options of;
    char prefix[BACKUP_PREFIX_BYTES];
    backup_stock stock;
    char lists[LISTS_KEPT][BACKUP_KEY_BYTES]; /* the keys of the last ones, the newest first */
    uint32_t number;                          /* of the newest one, or the one under way */
    bool known;                               /* the stock is */
    bool changed;                             /* this copy is not what the last one was */
    backup_moment moment;
    size_t next; /* of its files; where it is empty no copy is under way */
    uint8_t *pages;
};

/* ---- objects ---------------------------------------------------------------------------------------------------------- */

void cnk_backup_prefix(const cnk_uuid *directory_id, char ret_prefix[BACKUP_PREFIX_BYTES]) {
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(directory_id, id);
    snprintf(ret_prefix, BACKUP_PREFIX_BYTES, "backup/%s/", id);
}

int cnk_backup_put(const chronik_store_ops *store, void *self, const char *key, const void *bytes, size_t len,
                   int only_new, chronik_error *err, uint32_t *ret_crc) {
    const chronik_store_body body = cnk_store_body(bytes, len);
    if (ret_crc) *ret_crc = body.crc32c;
    return store->put(self, key, &body, only_new, err);
}

/* After a failed copy, the next one uses the same keys for more bytes. A request of the failed copy may still arrive, and must not replace
 * them. So an object is replaced only if it is known to be in the way. */
static int put(const cnk_backup *b, const char *key, const void *bytes, size_t len, chronik_error *err,
               uint32_t *ret_crc) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_backup_put(b->of.store, b->of.store_self, key, bytes, len, 1, &why, ret_crc);
    if (rc == CHRONIK_EEXIST) return cnk_backup_put(b->of.store, b->of.store_self, key, bytes, len, 0, err, ret_crc);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

int cnk_backup_superseded(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, uint32_t recoveries,
                          chronik_error *err) {
    char key[BACKUP_KEY_BYTES], prefix[BACKUP_PREFIX_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    uint64_t len;
    cnk_backup_prefix(directory_id, prefix);
    snprintf(key, sizeof key, "%srecovered-%" PRIu32, prefix, recoveries + 1);
    const int64_t got = store->get(self, key, 0, NULL, 0, &why, &len);
    if (got == CHRONIK_ENOTFOUND) return 0;
    if (got < 0) return cnk_error_because(err, (int)got, &why);
    return cnk_error(
        err, CHRONIK_EACCES, 0,
        "this data directory has been recovered from there, and goes on elsewhere: this node stores nothing "
        "any more. Stop it, and give a new one an empty data.dir");
}

/* ---- what is stored --------------------------------------------------------------------------------------------------- */

static int note_list(void *arg, const chronik_store_object *object) {
    cnk_backup *b = arg;
    const char *number = strrchr(object->key, '-');
    if (!number || strlen(object->key) >= sizeof b->lists[0]) return 0;
    memmove(b->lists[1], b->lists[0], (LISTS_KEPT - 1) * sizeof b->lists[0]);
    snprintf(b->lists[0], sizeof b->lists[0], "%s", object->key);
    b->number = (uint32_t)strtoul(number + 1, NULL, 10);
    return 0;
}

typedef struct leftovers {
    const cnk_backup *b;
    char keys[GONE_MAX][BACKUP_KEY_BYTES];
    size_t count;
} leftovers;

/* …/parts/{name}-{position} */
static int note_leftover(void *arg, const chronik_store_object *object) {
    leftovers *l = arg;
    char name[BACKUP_KEY_BYTES];
    snprintf(name, sizeof name, "%s", object->key + strlen(l->b->prefix) + strlen("parts/"));
    char *dash = strrchr(name, '-');
    if (!dash || strlen(object->key) >= sizeof l->keys[0]) return 0;
    *dash = '\0';
    const backup_stored *f = cnk_backup_stock_find(&l->b->stock, name);
    if (f && strtoull(dash + 1, NULL, 10) < f->len) return 0;
    memcpy(l->keys[l->count++], object->key, strlen(object->key) + 1);
    return l->count == GONE_MAX;
}

/* Parts of copies that came to nothing. */
static int sweep(const cnk_backup *b, chronik_error *err) {
    char prefix[BACKUP_PREFIX_BYTES + 8];
    leftovers *l = cnk_calloc(1, sizeof *l);
    int rc = l ? 1 : CHRONIK_ENOMEM;
    snprintf(prefix, sizeof prefix, "%sparts/", b->prefix);
    while (rc > 0) {
        *l = (leftovers){.b = b};
        rc = b->of.store->list(b->of.store_self, prefix, NULL, note_leftover, l, err);
        for (size_t i = 0; rc >= 0 && i < l->count; i++) {
            const int gone = b->of.store->remove(b->of.store_self, l->keys[i], err);
            if (gone) rc = gone;
        }
    }
    cnk_free(l);
    return rc;
}

/* At the start, and after a failure. */
static int look(cnk_backup *b, chronik_error *err) {
    char prefix[BACKUP_PREFIX_BYTES + 8];
    cnk_backup_stock_free(&b->stock);
    memset(b->lists, 0, sizeof b->lists);
    b->number = 0;
    snprintf(prefix, sizeof prefix, "%slists/", b->prefix);
    int rc = b->of.store->list(b->of.store_self, prefix, NULL, note_list, b, err);
    for (uint32_t i = 0; !rc && i < LISTS_KEPT && b->lists[i][0]; i++)
        rc = cnk_backup_list_read(b->of.store, b->of.store_self, b->lists[i], b->number > i ? b->number - i : 0,
                                  &b->stock, err);
    if (!rc) rc = sweep(b, err);
    b->known = rc == 0;
    return rc;
}

/* ---- a copy ----------------------------------------------------------------------------------------------------------- */

static int begin(cnk_backup *b, chronik_error *err) {
    int rc = cnk_backup_superseded(b->of.store, b->of.store_self, &b->of.directory_id, b->of.recoveries, err);
    if (!rc && !b->known) rc = look(b, err);
    if (!rc) rc = cnk_backup_moment_take(&b->moment, err);
    if (!rc && b->moment.count == 0) rc = CHRONIK_EAGAIN;
    if (rc) return rc;
    b->number++;
    b->next = 0;
    b->changed = !b->lists[0][0];
    return 0;
}

/* Parts are put from a file's front on. 1: there is more of it. */
static int put_part(cnk_backup *b, const backup_file *f, chronik_error *err) {
    char key[BACKUP_KEY_BYTES];
    backup_stored *s = cnk_backup_stock_find(&b->stock, f->name);
    const uint64_t pos = s ? s->len : 0;
    const size_t len = f->len - pos < BACKUP_PIECE_BYTES ? (size_t)(f->len - pos) : BACKUP_PIECE_BYTES;
    const uint8_t *bytes;
    uint32_t crc;
    if (s && s->list + 1 < b->number) b->changed = true;
    if (s) s->list = b->number;
    if (pos >= f->len) return 0;
    if (!b->pages) b->pages = cnk_pages_alloc(PAGES_BYTES);
    if (!b->pages) return CHRONIK_ENOMEM;
    int rc = cnk_backup_file_read(&b->moment, f, pos, len, b->pages, err, &bytes);
    snprintf(key, sizeof key, "%sparts/%s-%" PRIu64, b->prefix, f->name, pos);
    if (!rc) rc = put(b, key, bytes, len, err, &crc);
    if (!rc) rc = cnk_backup_stock_add(&b->stock, f->name, pos, len, crc, b->number);
    b->changed = true;
    return rc ? rc : pos + len < f->len;
}

static int remove_file(cnk_backup *b, backup_stored *f, chronik_error *err) {
    char key[BACKUP_KEY_BYTES];
    int rc = 0;
    while (!rc && f->count > 0) {
        snprintf(key, sizeof key, "%sparts/%s-%" PRIu64, b->prefix, f->name, f->parts[f->count - 1].pos);
        rc = b->of.store->remove(b->of.store_self, key, err);
        if (!rc) f->len = f->parts[--f->count].pos;
    }
    if (!rc) cnk_backup_stock_remove(&b->stock, f);
    return rc;
}

/* The old list goes first: a list names only what is there. */
static int clean(cnk_backup *b, const char *old_list, chronik_error *err) {
    int rc = old_list[0] ? b->of.store->remove(b->of.store_self, old_list, err) : 0;
    backup_stored *gone = NULL;
    do {
        size_t it = 0;
        while (!rc && (gone = cnk_map_next(&b->stock.files, &it)) != NULL && gone->list + LISTS_KEPT > b->number) {
        }
        if (!rc && gone) rc = remove_file(b, gone, err);
    } while (!rc && gone);
    return rc;
}

/* Files of which this copy has less than the last one are another copy, too. */
static bool is_same(const cnk_backup *b) {
    size_t it = 0;
    for (const backup_stored *f; (f = cnk_map_next(&b->stock.files, &it)) != NULL;)
        if (f->list + 1 == b->number) return false;
    return !b->changed;
}

static void let_go(cnk_backup *b) {
    cnk_backup_moment_give(&b->moment);
    if (b->pages) cnk_pages_free(b->pages, PAGES_BYTES);
    b->pages = NULL;
}

static int end(cnk_backup *b, chronik_error *err) {
    char old_list[BACKUP_KEY_BYTES], key[BACKUP_KEY_BYTES];
    cnk_writer w;
    let_go(b);
    if (is_same(b)) {
        size_t it = 0;
        for (backup_stored *f; (f = cnk_map_next(&b->stock.files, &it)) != NULL;) f->list -= f->list == b->number;
        b->number--;
        return 0;
    }
    cnk_writer_growing(&w, 0);
    int rc = cnk_backup_list_write(&b->stock, b->number, &w);
    snprintf(key, sizeof key, "%slists/%08" PRIu32 "-%010" PRIu32, b->prefix, b->of.recoveries, b->number);
    if (!rc) rc = put(b, key, w.data, w.len, err, NULL);
    cnk_writer_free(&w);
    if (rc) return rc;
    memcpy(old_list, b->lists[LISTS_KEPT - 1], sizeof old_list);
    memmove(b->lists[1], b->lists[0], (LISTS_KEPT - 1) * sizeof b->lists[0]);
    snprintf(b->lists[0], sizeof b->lists[0], "%s", key);
    return clean(b, old_list, err);
}

int cnk_backup_step(cnk_backup *b, chronik_error *err) {
    int rc = 0;
    if (b->moment.count == 0) {
        rc = begin(b, err);
    } else if (b->next < b->moment.count) {
        rc = put_part(b, &b->moment.files[b->next], err);
        if (rc == 0) b->next++;
    } else {
        rc = end(b, err);
        if (rc == 0) return 0;
    }
    if (rc >= 0) return 1;
    if (rc != CHRONIK_EAGAIN || b->moment.count > 0) b->known = false;
    let_go(b);
    return rc;
}

void cnk_backup_abandon(cnk_backup *b) {
    let_go(b);
    b->known = false;
}

int cnk_backup_new(const cnk_backup_options *options, cnk_backup **ret_backup) {
    cnk_backup *b = cnk_calloc(1, sizeof *b);
    if (!b) return CHRONIK_ENOMEM;
    b->of = *options;
    b->moment.of = &b->of;
    cnk_backup_prefix(&options->directory_id, b->prefix);
    *ret_backup = b;
    return 0;
}

void cnk_backup_free(cnk_backup *b) {
    if (!b) return;
    let_go(b);
    cnk_backup_stock_free(&b->stock);
    cnk_free(b);
}
