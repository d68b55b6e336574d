/* One copy after the other, an object at a time.
 *
 *     read the newest list ─► take a moment ─► put what the store lacks ─► audit ─► put the list ─► delete what the last two lists do not name
 *                                  ▲───────── parts are lost ───────────────┘
 *
 * Kept copies (kept.c) are spared until they expire, and held ones while there is damage (damage.c).
 *
 * A step's failure ends the copy, and the next one builds on its parts. Its requests may still arrive, at any time.
 * So a key never gets other bytes: see README.md.
 *
 * One thread at a time makes steps. While a step waits for the store, another thread may release the moment's files (release.h). */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/behind.h"
#include "storage/backup/internal.h"
#include "storage/backup/kept.h"
#include "storage/backup/release.h"
#include "storage/store/archived.h"

enum { LISTS_KEPT = 2, PAGES_BYTES = BACKUP_PIECE_BYTES + 2 * 4096, GONE_MAX = 64, SERIAL_BITS = 24 };

enum { SHORT_PARTS = 16 }; /* at a file's end, that are stored anew as one */
enum { RESTARTS_MAX = 3 }; /* of one copy, because the store has lost parts */

typedef struct retired { /* a part whose bytes a longer one has */
    char key[BACKUP_KEY_BYTES];
    uint32_t list; /* the last one that names it */
} retired;

/*     IN_USE ── lend_files ─► LENT ── cnk_backup_release_files ─► RELEASED
 *        ▲──── reclaim_files ──┴─────────────────────────────────────┘ (the copy ends) */
typedef enum files_state { FILES_IN_USE, FILES_LENT, FILES_RELEASED } files_state;

struct cnk_backup {
    cnk_backup_options of;
    char prefix[BACKUP_PREFIX_BYTES];
    backup_stock stock;
    retired *retired;
    size_t retired_count, retired_capacity;
    char lists[LISTS_KEPT][BACKUP_KEY_BYTES]; /* the keys of the last ones, the newest first */
    uint32_t number;                          /* counts the stock's lists: the newest one, or the one under way */
    uint64_t serial;                          /* the greatest that a list's key has had */
    uint64_t tag;                             /* of the copy under way */
    int64_t moment_ms;                        /* of the same, or a little earlier */
    bool known;                               /* the stock is */
    bool swept;                               /* the store has nothing but the stock */
    bool changed;                             /* this copy is not what the last one was */
    bool copies;                              /* one is under way */
    backup_moment moment; /* its files that are not stored yet. The last ones go first: the log needs them back */
    pthread_mutex_t mutex;
    files_state files; /* of the moment; under the mutex */
    uint8_t *pages;
    cnk_backup_plan plan;
    backup_kept kept;
    bool kept_known;   /* `kept` has all that the store had since the last failure */
    bool expired;      /* a kept copy has, and its objects are still there */
    bool keeps;        /* the copy under way is the first of its period */
    backup_log opened; /* the log at the start, until it has been compared with the newest list */
    backup_damage damage;
    backup_kept held;
    backup_kept second; /* the copy before the newest, while a full store is cleaned */
    bool judged;        /* the copy under way has its damage note, if it needs one */
    bool store_full;    /* a put has lacked space since the last copy */
    bool outranks;      /* no list that may still arrive has a greater key than lists[0] */
    unsigned restarts;  /* of the copy under way */
    uint64_t repairs;
    char repaired[BACKUP_KEY_BYTES];
};

static bool spares_list(const cnk_backup *b, const char *key) {
    return cnk_backup_kept_has_list(&b->kept, key) || cnk_backup_kept_has_list(&b->held, key);
}

static bool spares_part(const cnk_backup *b, const char *key) {
    return cnk_backup_kept_has_part(&b->kept, key) || cnk_backup_kept_has_part(&b->held, key) ||
           cnk_backup_kept_has_part(&b->second, key);
}

static int superseded(const cnk_backup *b, chronik_error *err) {
    return cnk_backup_superseded(b->of.store, b->of.store_self, &b->of.directory_id, b->of.recoveries, err);
}

/* ---- waiting for the store with files ----------------------------------------------------------------------------------- */

static bool is_cancelled(const cnk_backup *b) { return b->of.is_cancelled && atomic_load(b->of.is_cancelled); }

/* Comes before calls of the store. Until reclaim_files, the step must not read the moment's files. */
static int lend_files(cnk_backup *b) {
    pthread_mutex_lock(&b->mutex);
    CNK_ASSERT(b->files == FILES_IN_USE);
    b->files = FILES_LENT;
    pthread_mutex_unlock(&b->mutex);

    return is_cancelled(b) ? CHRONIK_ECANCELED : 0;
}

/* Returns the result `rc` of those calls, or ECANCELED if the files are gone. */
static int reclaim_files(cnk_backup *b, int rc) {
    pthread_mutex_lock(&b->mutex);
    CNK_ASSERT(b->files != FILES_IN_USE);
    const bool are_gone = b->files == FILES_RELEASED;
    b->files = FILES_IN_USE;
    pthread_mutex_unlock(&b->mutex);

    return are_gone ? CHRONIK_ECANCELED : rc;
}

void cnk_backup_release_files(cnk_backup *b) {
    pthread_mutex_lock(&b->mutex);
    if (b->files == FILES_LENT && is_cancelled(b)) {
        cnk_backup_moment_release(&b->moment);
        b->files = FILES_RELEASED;
    }
    pthread_mutex_unlock(&b->mutex);
}

/* Then removes the part's mark, unless that is NULL. */
static int upload(cnk_backup *b, const char *key, const char *mark, const uint8_t *bytes, size_t len,
                  chronik_error *err, uint32_t *ret_crc) {
    int rc = lend_files(b);
    if (!rc) rc = cnk_backup_put_part(&b->of, key, bytes, len, err, ret_crc);
    if (!rc && mark) rc = b->of.store->remove(b->of.store_self, mark, err);
    return reclaim_files(b, rc);
}

/* ---- what is stored --------------------------------------------------------------------------------------------------- */

static int64_t moment_of(const char *list_key) {
    const char *moment = list_key[0] ? strstr(strrchr(list_key, '/'), "-t") : NULL;
    return moment ? strtoll(moment + 2, NULL, 10) : 0;
}

/* A list that was put again has the same moment. */
static int note_list(void *arg, const chronik_store_object *object) {
    cnk_backup *b = arg;
    if (strlen(object->key) >= sizeof b->lists[0]) return 0;
    if (moment_of(object->key) != moment_of(b->lists[0])) memcpy(b->lists[1], b->lists[0], sizeof b->lists[1]);
    snprintf(b->lists[0], sizeof b->lists[0], "%s", object->key);
    const uint64_t serial = strtoull(strrchr(object->key, 'n') + 1, NULL, 10);
    if (serial > b->serial) b->serial = serial;
    return 0;
}

typedef struct leftovers {
    const cnk_backup *b;
    char keys[GONE_MAX][BACKUP_KEY_BYTES];
    size_t count;
} leftovers;

/* {name}-{position}-{tag}. Those of a later recovery are not this node's. */
static bool is_part_wanted(const cnk_backup *b, const char *rest) {
    backup_part_name name;
    if (!cnk_backup_part_name_parse(rest, &name)) return true;
    return cnk_backup_stock_part(&b->stock, &name) || name.tag >> BACKUP_TAG_BITS > b->of.recoveries;
}

static int note_leftover(void *arg, const chronik_store_object *object) {
    leftovers *l = arg;
    const char *key = object->key, *rest = key + strlen(l->b->prefix);
    const bool list = strncmp(rest, "lists/", 6) == 0, part = strncmp(rest, "parts/", 6) == 0;
    const bool mark = strncmp(rest, "kept/", 5) == 0 || strncmp(rest, "held/", 5) == 0;
    const cnk_backup *b = l->b;
    if (strlen(key) >= sizeof l->keys[0] || !(list || part || mark)) return 0;
    if (part ? spares_part(b, key) : spares_list(b, key)) return 0;
    if (part && is_part_wanted(b, rest + 6)) return 0;
    if (list && (strcmp(key, b->lists[0]) >= 0 || strcmp(key, b->lists[1]) == 0)) return 0;
    if (mark && strtoul(rest + 5, NULL, 10) > b->of.recoveries) return 0;
    for (size_t i = 0; i < l->b->retired_count; i++)
        if (strcmp(key, l->b->retired[i].key) == 0) return 0;
    memcpy(l->keys[l->count++], key, strlen(key) + 1);
    return l->count == GONE_MAX;
}

/* Deletes expired marks, then older lists, and then the parts that no copy has: keys come in this order. folder "": all. */
static int sweep(const cnk_backup *b, const char *folder, chronik_error *err) {
    char prefix[BACKUP_KEY_BYTES], after[BACKUP_KEY_BYTES] = "";
    snprintf(prefix, sizeof prefix, "%s%s", b->prefix, folder);
    leftovers *l = cnk_calloc(1, sizeof *l);
    int rc = l ? 1 : CHRONIK_ENOMEM;
    while (rc > 0) {
        *l = (leftovers){.b = b};
        rc = b->of.store->list(b->of.store_self, prefix, after[0] ? after : NULL, note_leftover, l, err);
        for (size_t i = 0; rc >= 0 && i < l->count; i++) {
            const int gone = b->of.store->remove(b->of.store_self, l->keys[i], err);
            if (gone) rc = gone;
        }
        memcpy(after, l->keys[GONE_MAX - 1], sizeof after);
    }
    cnk_free(l);
    return rc;
}

static void note_listed(const cnk_backup *b) {
    size_t it = 0;
    for (backup_stored *f; (f = cnk_map_next(&b->stock.files, &it)) != NULL;) f->listed = f->list;
}

/* At the start, and when a list may have been put by a copy that failed. Only a list that this directory has made since its last
 * recovery is built upon: files of the same name may have gone on differently elsewhere. Nor is a damaged one. */
static int look(cnk_backup *b, chronik_error *err) {
    char prefix[BACKUP_PREFIX_BYTES + 24];
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_backup_stock_free(&b->stock);
    memset(b->lists, 0, sizeof b->lists);
    b->number = 1;
    b->retired_count = 0;
    b->swept = b->kept_known = b->outranks = false;
    snprintf(prefix, sizeof prefix, "%slists/%08" PRIu32 "-n", b->prefix, b->of.recoveries);
    int rc = b->of.store->list(b->of.store_self, prefix, NULL, note_list, b, &why);
    if (!rc && b->lists[0][0]) {
        rc = cnk_backup_list_read(b->of.store, b->of.store_self, b->lists[0], b->number, &b->stock, &why);
        if (rc) cnk_backup_stock_free(&b->stock);
        if (rc) b->lists[0][0] = '\0';
        if (rc == CHRONIK_ECORRUPT) rc = 0;
    }
    if (!rc && b->opened.files) rc = cnk_backup_log_compare(&b->of, &b->opened, &b->stock, &why);
    if (!rc) {
        cnk_free(b->opened.files);
        b->opened.files = NULL;
    }
    note_listed(b);
    b->known = rc == 0;
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

/* ---- a copy ----------------------------------------------------------------------------------------------------------- */

/* Only a sweep deletes the objects of an expired copy, since it begins with the mark. */
static int review_kept(cnk_backup *b, chronik_error *err) {
    const bool wanted = b->plan.keep_ms > 0;
    const int64_t from_ms = wanted ? b->moment_ms - b->plan.keep_ms : INT64_MAX;
    if (cnk_backup_kept_expire(&b->kept, from_ms)) b->expired = true;
    const int rc = wanted && !b->kept_known ? cnk_backup_kept_load(&b->kept, &b->of, b->prefix, from_ms, err) : 0;
    b->kept_known = wanted && rc == 0;
    b->keeps = wanted && !cnk_backup_kept_has_period(&b->kept, b->moment_ms, b->plan.period_ms);
    return rc;
}

static int make_room(cnk_backup *b, chronik_error *err);

static int begin(cnk_backup *b, chronik_error *err) {
    uint64_t random;
    int rc = superseded(b, err);
    if (!rc && !b->known) rc = look(b, err);
    if (!rc) rc = review_kept(b, err);
    if (!rc) rc = cnk_backup_damage_survey(&b->damage, &b->of, &b->stock, b->number + 1, err);
    if (!rc) rc = cnk_backup_moment_take(&b->moment, err);
    if (!rc && b->moment.count == 0) rc = CHRONIK_EAGAIN;
    if (rc) return rc;
    b->of.io->entropy(b->of.io->entropy_self, &random, sizeof random);
    b->tag = (uint64_t)b->of.recoveries << BACKUP_TAG_BITS | random >> (64 - BACKUP_TAG_BITS) | 1;
    b->number++;
    b->copies = true;
    b->judged = false;
    b->changed = !b->swept || b->keeps || b->expired; /* only a new list is followed by a sweep */
    if (!b->store_full) return 0;

    rc = lend_files(b);
    return reclaim_files(b, rc ? rc : make_room(b, err));
}

static bool has_pages(cnk_backup *b) {
    if (!b->pages) b->pages = cnk_pages_alloc(PAGES_BYTES);
    return b->pages != NULL;
}

static int read_part(cnk_backup *b, const backup_file *f, const backup_part *part, chronik_error *err,
                     const uint8_t **ret_bytes) {
    if (!has_pages(b)) return CHRONIK_ENOMEM;
    return cnk_backup_file_read(&b->moment, f, part->pos, (size_t)part->len, b->pages, err, ret_bytes);
}

/* Returns the part's bytes if the disk still has them, or NULL. */
static const uint8_t *read_intact(cnk_backup *b, const backup_file *f, const backup_part *part) {
    const uint8_t *bytes;
    if (part->len > BACKUP_PIECE_BYTES || part->pos + part->len > f->len || read_part(b, f, part, NULL, &bytes))
        return NULL;
    return cnk_crc32c(0, bytes, (size_t)part->len) == part->crc ? bytes : NULL;
}

/* Takes the parts from `from` on out of the stock, so that their bytes are stored anew. */
static int retire(cnk_backup *b, backup_stored *s, size_t from) {
    if (cnk_array_reserve((void **)&b->retired, &b->retired_capacity, b->retired_count + s->count - from,
                          sizeof *b->retired))
        return CHRONIK_ENOMEM;
    s->len = s->parts[from].pos;
    while (s->count > from) {
        retired *r = &b->retired[b->retired_count++];
        cnk_backup_part_key(b->prefix, s->name, &s->parts[--s->count], r->key);
        r->list = b->number - 1;
    }
    return 0;
}

static bool is_intact_from(cnk_backup *b, const backup_stored *s, const backup_file *f, size_t from) {
    for (size_t i = from; i < s->count; i++)
        if (!read_intact(b, f, &s->parts[i])) return false;
    return true;
}

/* A file that grows slowly gets a short part with each copy. Thousands of them would make the list long, and a recovery slow. */
static int retire_short_parts(cnk_backup *b, backup_stored *s, const backup_file *f) {
    size_t from = s->count;
    while (from > 0 && f->len - s->parts[from - 1].pos <= BACKUP_PIECE_BYTES) from--;
    return s->count - from >= SHORT_PARTS && is_intact_from(b, s, f, from) ? retire(b, s, from) : 0;
}

static void note_repair(cnk_backup *b, const char *key) {
    b->repairs++;
    snprintf(b->repaired, sizeof b->repaired, "%s", key);
}

/* The part keeps its key, so older copies are repaired too. A pack whose bytes have changed is checked and stored anew.
 * Azure refuses to replace an archived object, so the file gets new parts from there on. */
static int put_again(cnk_backup *b, backup_stored *s, const backup_file *f, backup_part *part, chronik_error *err) {
    char key[BACKUP_KEY_BYTES], mark[BACKUP_KEY_BYTES + sizeof BACKUP_SUSPECT];
    cnk_backup_part_key(b->prefix, f->name, part, key);
    snprintf(mark, sizeof mark, "%s" BACKUP_SUSPECT, key);

    if (!has_pages(b)) return CHRONIK_ENOMEM;
    const uint8_t *bytes = read_intact(b, f, part);
    if (!bytes && f->pack) return retire(b, s, 0);
    if (!bytes)
        return cnk_error(err, CHRONIK_ECORRUPT, 0,
                         "%s is lost in the store, and damaged on the disk. Stop the node, and run 'chronikd fsck'",
                         f->name);

    chronik_error why = CHRONIK_ERROR_INIT;
    const size_t from = (size_t)(part - s->parts);
    const bool is_marked = part->state == BACKUP_PART_SUSPECT;
    int rc = upload(b, key, is_marked ? mark : NULL, bytes, (size_t)part->len, &why, &(uint32_t){0});
    if (!rc) part->state = BACKUP_PART_STORED;
    if (rc == CHRONIK_EACCES && why.sys_errno == CNK_STORE_ARCHIVED && is_intact_from(b, s, f, from))
        rc = retire(b, s, from);
    if (rc) return cnk_error_because(err, rc, &why);

    note_repair(b, key);
    return 0;
}

/* Parts are put from a file's front on. 1: there is more of it. */
static int put_part(cnk_backup *b, const backup_file *f, chronik_error *err) {
    char key[BACKUP_KEY_BYTES];
    backup_stored *s = cnk_backup_stock_find(&b->stock, f->name);
    backup_part *lost = s ? cnk_backup_lost_part(s) : NULL;
    if (lost) {
        const int rc = put_again(b, s, f, lost, err);
        return rc ? rc : 1;
    }

    if (s && s->len < f->len && retire_short_parts(b, s, f)) return CHRONIK_ENOMEM;
    backup_part part = {.pos = s ? s->len : 0, .tag = b->tag};
    const uint8_t *bytes;
    if (s && s->list + 1 < b->number) b->changed = true;
    if (s) s->list = b->number;
    if (part.pos >= f->len) return 0;
    part.len = f->len - part.pos < BACKUP_PIECE_BYTES ? f->len - part.pos : BACKUP_PIECE_BYTES;
    int rc = read_part(b, f, &part, err, &bytes);
    if (rc == CHRONIK_ECORRUPT && f->damaged) return 0; /* the rest of it is gone */
    cnk_backup_part_key(b->prefix, f->name, &part, key);
    if (!rc) rc = upload(b, key, NULL, bytes, (size_t)part.len, err, &part.crc);
    if (!rc) rc = cnk_backup_stock_add(&b->stock, f->name, &part, b->number);
    b->changed = true;
    return rc ? rc : part.pos + part.len < f->len;
}

/* Holds the last copy if this one has other damage. A copy without damage releases all held ones. */
static int judge(cnk_backup *b, chronik_error *err) {
    const int rc = cnk_backup_damage_note(&b->damage, &b->moment);
    if (rc) return rc;
    b->judged = true;

    if (b->moment.count == 0) {
        if (cnk_backup_kept_expire(&b->held, INT64_MAX)) b->expired = true;
        return 0;
    }

    const backup_stored *note = cnk_backup_stock_find(&b->stock, b->moment.files[0].name);
    const bool is_new = !note || note->list + 1 < b->number;
    if (!is_new && b->swept) return 0; /* the copy that swept has read the held lists */
    return cnk_backup_kept_hold(&b->held, &b->of, b->prefix, is_new ? b->lists[0] : "", err);
}

static int remove_part(const cnk_backup *b, const char *key, chronik_error *err) {
    return spares_part(b, key) ? 0 : b->of.store->remove(b->of.store_self, key, err);
}

static int remove_file(cnk_backup *b, backup_stored *f, chronik_error *err) {
    char key[BACKUP_KEY_BYTES];
    int rc = 0;
    while (!rc && f->count > 0) {
        cnk_backup_part_key(b->prefix, f->name, &f->parts[f->count - 1], key);
        rc = remove_part(b, key, err);
        if (!rc) f->len = f->parts[--f->count].pos;
    }
    if (!rc) cnk_backup_stock_remove(&b->stock, f);
    return rc;
}

/* Deletes the parts that only lists before the number `first` have named. These lists are gone, or spared. */
static int remove_before(cnk_backup *b, uint32_t first, chronik_error *err) {
    backup_stored *gone = NULL;
    int rc = 0;
    CNK_ASSERT(first < b->number);
    for (size_t i = b->retired_count; !rc && i-- > 0;) {
        if (b->retired[i].list >= first) continue;
        rc = remove_part(b, b->retired[i].key, err);
        b->retired[i] = b->retired[--b->retired_count];
    }
    do {
        size_t it = 0;
        while (!rc && (gone = cnk_map_next(&b->stock.files, &it)) != NULL && gone->list >= first) {
        }
        if (!rc && gone) rc = remove_file(b, gone, err);
    } while (!rc && gone);

    if (rc) b->known = false; /* the deletion may still arrive, so no copy may build on that part */
    return rc;
}

/* The old list goes first: a list names only what is there. */
static int clean(cnk_backup *b, const char *old_list, chronik_error *err) {
    int rc = 0;
    if (!b->swept || b->expired)
        rc = sweep(b, "", err);
    else if (old_list[0] && !spares_list(b, old_list))
        rc = b->of.store->remove(b->of.store_self, old_list, err);
    return rc ? rc : remove_before(b, b->number + 1 - LISTS_KEPT, err);
}

/* Files of which this copy has less than the last one are another copy, too. */
static bool is_same(const cnk_backup *b) {
    size_t it = 0;
    for (const backup_stored *f; (f = cnk_map_next(&b->stock.files, &it)) != NULL;)
        if (f->list + 1 == b->number) return false;
    return !b->changed;
}

static void let_go(cnk_backup *b) {
    b->copies = false;
    cnk_backup_moment_give(&b->moment);
    if (b->pages) cnk_pages_free(b->pages, PAGES_BYTES);
    b->pages = NULL;
}

/* Ends the copy without a list. Its parts stay in the stock. */
static void withdraw(cnk_backup *b) {
    size_t it = 0;
    for (backup_stored *f; (f = cnk_map_next(&b->stock.files, &it)) != NULL;) f->list = f->listed;
    b->number -= b->copies;
    let_go(b);
}

/* A later moment has a greater serial, also after a restart, whatever the store has seen by then: each start begins a new file of the log. */
static int put_list(cnk_backup *b, const backup_stock *stock, int64_t moment_ms, char ret_key[BACKUP_KEY_BYTES],
                    chronik_error *err) {
    const uint64_t least = b->moment.log_number << SERIAL_BITS;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    b->serial = b->serial < least ? least : b->serial + 1;
    int rc = cnk_backup_list_write(stock, b->number, &w);
    snprintf(ret_key, BACKUP_KEY_BYTES, "%slists/%08" PRIu32 "-n%020" PRIu64 "-%" PRIx64 "-t%" PRId64, b->prefix,
             b->of.recoveries, b->serial, b->tag, moment_ms);
    if (!rc) rc = cnk_backup_put(b->of.store, b->of.store_self, ret_key, w.data, w.len, 0, err, NULL);
    cnk_writer_free(&w);

    if (!rc) rc = superseded(b, err); /* a copy counts only if no recovery had begun when its list was there */
    b->outranks = rc == 0;
    if (rc) b->known = false;
    return rc;
}

/* ---- a full store ----------------------------------------------------------------------------------------------------- */

/* Puts the newest list again under a greater key, since a late list may name the parts that are to go (invariant 2). */
static int outrank(cnk_backup *b, chronik_error *err) {
    backup_stock newest = {0};

    int rc = cnk_backup_list_read(b->of.store, b->of.store_self, b->lists[0], b->number, &newest, err);
    if (!rc) rc = put_list(b, &newest, moment_of(b->lists[0]), b->lists[0], err);
    cnk_backup_stock_free(&newest);
    return rc;
}

/* Deletes all but the newest copy, the spared ones, and the parts that the copy under way can use. Older copies stay
 * unless the newest is whole. A node that keeps copies also spares the one before the newest. */
static int make_room(cnk_backup *b, chronik_error *err) {
    for (size_t i = 0; i < b->moment.count; i++) {
        backup_stored *s = cnk_backup_stock_find(&b->stock, b->moment.files[i].name);
        if (s) s->list = b->number;
    }

    int rc = remove_before(b, 1, err);
    if (rc || !b->lists[0][0]) return rc;
    rc = cnk_backup_is_whole(b->of.store, b->of.store_self, b->prefix, b->lists[0], err);
    if (rc <= 0) return rc;

    if (b->plan.keep_ms == 0) b->lists[1][0] = '\0';
    rc = b->lists[1][0] ? cnk_backup_kept_spare(&b->second, &b->of, b->prefix, b->lists[1], err) : 0;
    if (!rc) rc = cnk_backup_kept_hold(&b->held, &b->of, b->prefix, "", err);
    if (!rc) rc = sweep(b, "kept/", err);
    if (!rc) rc = sweep(b, "lists/", err); /* the next list needs their space */
    if (!rc && !b->outranks) rc = outrank(b, err);
    if (!rc) rc = sweep(b, "", err);
    if (!rc) rc = remove_before(b, b->number - 1, err);

    CNK_ASSERT(!b->swept); /* so the next copy's sweep finds the spared parts */
    cnk_backup_kept_free(&b->second);
    b->second = (backup_kept){0};
    return rc;
}

/* ---- the end of a copy ------------------------------------------------------------------------------------------------ */

/* An unchanged copy counts on the last list, so the store must still have that. */
static int check_last_list(cnk_backup *b, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    backup_stock stored = {0};
    const int rc = cnk_backup_list_read(b->of.store, b->of.store_self, b->lists[0], 1, &stored, &why);
    cnk_backup_stock_free(&stored);
    if (rc != CHRONIK_ENOTFOUND && rc != CHRONIK_ECORRUPT) return rc ? cnk_error_because(err, rc, &why) : 0;

    note_repair(b, b->lists[0]);
    b->changed = true;
    return 0;
}

static int commit(cnk_backup *b, chronik_error *err) {
    char old_list[BACKUP_KEY_BYTES], key[BACKUP_KEY_BYTES];
    let_go(b);
    b->known = false;
    int rc = put_list(b, &b->stock, b->moment_ms, key, err);
    if (!rc && b->keeps)
        rc = cnk_backup_kept_add(&b->kept, &b->of, b->prefix, key, b->moment_ms, &b->stock, b->number, err);
    if (rc) return rc;

    note_listed(b);
    memcpy(old_list, b->lists[LISTS_KEPT - 1], sizeof old_list);
    memmove(b->lists[1], b->lists[0], (LISTS_KEPT - 1) * sizeof b->lists[0]);
    snprintf(b->lists[0], sizeof b->lists[0], "%s", key);

    rc = clean(b, old_list, err);
    b->known = b->swept = rc == 0;
    b->expired &= rc != 0;
    return rc;
}

/* The failed copy may have left objects that the stock lacks. */
static int restart(cnk_backup *b) {
    withdraw(b);
    b->swept = false;
    return 1;
}

/* The moment's files are given back by now, so lost parts need a new moment. Returns 1 then. */
static int end(cnk_backup *b, chronik_error *err) {
    int rc = cnk_backup_audit(b->of.store, b->of.store_self, b->prefix, &b->stock, b->number, err);
    if (rc > 0 && b->restarts++ < RESTARTS_MAX) return restart(b);
    if (rc > 0) return cnk_error(err, CHRONIK_EIO, 0, "the store loses objects as soon as they are uploaded");

    if (!rc && is_same(b)) rc = check_last_list(b, err);
    if (rc) return rc;
    if (!is_same(b)) return commit(b, err);

    withdraw(b);
    return 0;
}

int cnk_backup_step(cnk_backup *b, int64_t now_ms, chronik_error *err) {
    int rc = 0;
    if (!b->copies) {
        b->moment_ms = now_ms;
        rc = begin(b, err);
    } else if (b->moment.count > 0) {
        rc = cnk_backup_damage_check(&b->damage, &b->moment, &b->stock, err);
        if (rc == 0) rc = put_part(b, &b->moment.files[b->moment.count - 1], err);
        if (rc == 0) cnk_backup_moment_drop(&b->moment);
    } else if (!b->judged) {
        rc = judge(b, err);
    } else if ((rc = end(b, err)) == 0) {
        b->store_full = false;
        b->restarts = 0;
        return 0;
    }
    if (rc >= 0) return 1;

    if (rc == CHRONIK_ENOSPC && !b->store_full) {
        if (err) *err = (chronik_error)CHRONIK_ERROR_INIT;
        b->store_full = true;
        return restart(b);
    }
    cnk_backup_abandon(b);
    return rc;
}

cnk_backup_health cnk_backup_health_of(const cnk_backup *b) {
    cnk_backup_health health = b->damage.health;
    if (b->held.count > 0) health.held_ms = b->held.lists[0].moment_ms;
    health.repairs = b->repairs;
    snprintf(health.repaired, sizeof health.repaired, "%s", b->repaired);
    return health;
}

void cnk_backup_plan_set(cnk_backup *b, const cnk_backup_plan *plan) { b->plan = *plan; }

void cnk_backup_abandon(cnk_backup *b) {
    if (b->copies) b->swept = false;
    withdraw(b);
    b->restarts = 0;
}

int cnk_backup_new(const cnk_backup_options *options, cnk_backup **ret_backup) {
    cnk_backup *b = cnk_calloc(1, sizeof *b);
    if (!b) return CHRONIK_ENOMEM;
    if (pthread_mutex_init(&b->mutex, NULL) != 0) {
        cnk_free(b);
        return CHRONIK_ENOMEM;
    }
    b->of = *options;
    b->moment.of = &b->of;
    cnk_backup_prefix(&options->directory_id, b->prefix);
    *ret_backup = b;
    return 0;
}

int cnk_backup_behind_guard(cnk_backup *b) { return cnk_backup_log_note(b->of.wal, &b->opened); }

void cnk_backup_free(cnk_backup *b) {
    if (!b) return;
    let_go(b);
    cnk_backup_stock_free(&b->stock);
    cnk_backup_kept_free(&b->kept);
    cnk_backup_kept_free(&b->held);
    cnk_writer_free(&b->damage.note);
    cnk_free(b->opened.files);
    cnk_free(b->retired);
    pthread_mutex_destroy(&b->mutex);
    cnk_free(b);
}
