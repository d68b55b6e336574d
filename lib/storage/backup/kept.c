/* Kept copies. A copy is kept while the store has both its list and its mark:
 *
 *     backup/{directory id}/lists/{name}      backup/{directory id}/kept/{name}
 *
 * A copy that is held because of damage has the mark held/{name}.
 *
 * The mark is put after the list, and deleted before it. So a list that arrives late has no mark, and a mark that arrives late has either
 * a whole copy or no list. */
#include "storage/backup/kept.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"

typedef struct kept_part {
    int64_t moment_ms; /* of the latest kept copy that names it */
    char key[];
} kept_part;

static const char *name_of(const char *key) { return strrchr(key, '/') + 1; }

/* ---- finding ---------------------------------------------------------------------------------------------------------- */

typedef struct finding {
    cnk_backup_copies *copies; /* a row for each mark; made_ms is -1 until its list is seen */
    size_t capacity, next;
    const char *kind; /* of the marks: "kept" or "held" */
} finding;

/* Keys ascend, so a directory's marks come before its lists, and both have the same order. */
static int note_object(void *arg, const chronik_store_object *object) {
    finding *f = arg;
    cnk_backup_copies *all = f->copies;
    cnk_backup_copy c = {.made_ms = -1};
    char id[CNK_UUID_TEXT_SIZE], kind[5];
    int n = 0;
    while (f->next < all->count && strcmp(all->at[f->next].key, object->key) < 0) f->next++;
    if (f->next < all->count && strcmp(all->at[f->next].key, object->key) == 0)
        all->at[f->next].made_ms = object->time_ms;
    if (sscanf(object->key, "backup/%22[^/]/%4[^/]/%n", id, kind, &n) != 2 || n == 0 || strcmp(kind, f->kind) != 0 ||
        cnk_uuid_parse(id, &c.directory_id))
        return 0;
    const char *name = object->key + n, *moment = strstr(name, "-t");
    const unsigned long recoveries = strtoul(name, NULL, 10);
    if (!moment || recoveries > CNK_BACKUP_RECOVERIES_MAX ||
        snprintf(c.key, sizeof c.key, "backup/%s/lists/%s", id, name) >= (int)sizeof c.key)
        return 0;
    c.recoveries = c.superseded = (uint32_t)recoveries;
    c.moment_ms = strtoll(moment + 2, NULL, 10);
    if (cnk_array_reserve((void **)&all->at, &f->capacity, all->count + 1, sizeof *all->at)) return 1;
    all->at[all->count++] = c;
    return 0;
}

static int oldest_first(const void *first, const void *second) {
    const cnk_backup_copy *a = first, *b = second;
    return a->moment_ms != b->moment_ms ? (a->moment_ms < b->moment_ms ? -1 : 1) : strcmp(a->key, b->key);
}

/* Adds the copies with a mark of this kind. */
static int find(const chronik_store_ops *store, void *self, const char *prefix, const char *kind,
                cnk_backup_copies *copies, chronik_error *err) {
    finding f = {.copies = copies, .capacity = copies->count, .next = copies->count, .kind = kind};
    const int rc = store->list(self, prefix, NULL, note_object, &f, err);
    if (rc) return rc < 0 ? rc : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    if (copies->count > 1) qsort(copies->at, copies->count, sizeof *copies->at, oldest_first);
    copies->listed = 0;
    for (size_t i = 0; i < copies->count; i++) {
        const bool repeats = copies->listed > 0 && strcmp(copies->at[copies->listed - 1].key, copies->at[i].key) == 0;
        if (copies->at[i].made_ms >= 0 && !repeats) copies->at[copies->listed++] = copies->at[i];
    }
    copies->count = copies->listed;
    return 0;
}

int cnk_backup_kept_find(const chronik_store_ops *store, void *self, cnk_backup_copies *copies, chronik_error *err) {
    cnk_free(copies->at);
    *copies = (cnk_backup_copies){0};
    const int rc = find(store, self, "backup/", "kept", copies, err);
    return rc ? rc : find(store, self, "backup/", "held", copies, err);
}

/* ---- a node's own ----------------------------------------------------------------------------------------------------- */

static int note_part(backup_kept *k, const char *key, int64_t moment_ms) {
    const size_t len = strlen(key);
    kept_part *p = cnk_map_get_bytes(&k->parts, key, len);
    if (p) {
        if (p->moment_ms < moment_ms) p->moment_ms = moment_ms;
        return 0;
    }
    p = cnk_malloc(sizeof *p + len + 1);
    if (!p) return CHRONIK_ENOMEM;
    p->moment_ms = moment_ms;
    memcpy(p->key, key, len + 1);
    const int rc = cnk_map_put_bytes(&k->parts, p->key, len, p);
    if (rc) cnk_free(p);
    return rc;
}

/* The row comes last, so a list is read again after a lack of memory. */
static int note_list(backup_kept *k, const char *prefix, const backup_kept_list *row, const backup_stock *stock,
                     uint32_t list) {
    char key[BACKUP_KEY_BYTES];
    size_t it = 0;
    int rc = cnk_array_reserve((void **)&k->lists, &k->capacity, k->count + 1, sizeof *k->lists);
    for (const backup_stored *f; !rc && (f = cnk_map_next(&stock->files, &it)) != NULL;)
        for (size_t i = 0; !rc && f->list == list && i < f->count; i++) {
            cnk_backup_part_key(prefix, f->name, &f->parts[i], key);
            rc = note_part(k, key, row->moment_ms);
        }
    if (!rc) k->lists[k->count++] = *row;
    if (!rc) k->damaged += row->damaged;
    return rc;
}

static int load_list(backup_kept *k, const cnk_backup_options *of, const char *prefix, const cnk_backup_copy *copy,
                     chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    backup_kept_list row = {.moment_ms = copy->moment_ms};
    backup_stock stock = {0};
    snprintf(row.name, sizeof row.name, "%s", name_of(copy->key));
    int rc = cnk_backup_list_read(of->store, of->store_self, copy->key, 1, &stock, &why);
    row.damaged = rc == CHRONIK_ECORRUPT;
    if (!rc || row.damaged) rc = note_list(k, prefix, &row, &stock, 1);
    cnk_backup_stock_free(&stock);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

static int load(backup_kept *k, const cnk_backup_options *of, const char *prefix, const char *kind, int64_t from_ms,
                chronik_error *err) {
    cnk_backup_copies found = {0};
    int rc = find(of->store, of->store_self, prefix, kind, &found, err);
    for (size_t i = 0; !rc && i < found.count; i++)
        if (found.at[i].moment_ms >= from_ms && !cnk_backup_kept_has_list(k, found.at[i].key))
            rc = load_list(k, of, prefix, &found.at[i], err);
    cnk_free(found.at);
    return rc;
}

int cnk_backup_kept_load(backup_kept *k, const cnk_backup_options *of, const char *prefix, int64_t from_ms,
                         chronik_error *err) {
    return load(k, of, prefix, "kept", from_ms, err);
}

int cnk_backup_kept_spare(backup_kept *k, const cnk_backup_options *of, const char *prefix, const char *list_key,
                          chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    backup_kept_list row = {0};
    backup_stock stock = {0};
    snprintf(row.name, sizeof row.name, "%s", name_of(list_key));

    int rc = cnk_backup_list_read(of->store, of->store_self, list_key, 1, &stock, &why);
    if (!rc) rc = note_list(k, prefix, &row, &stock, 1);
    cnk_backup_stock_free(&stock);

    if (rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECORRUPT) return 0;
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

static int put_mark(const cnk_backup_options *of, const char *prefix, const char *kind, const char *list_key,
                    chronik_error *err) {
    static const char text[] = "the list of this name is kept\n";
    char key[BACKUP_KEY_BYTES];
    snprintf(key, sizeof key, "%s%s/%s", prefix, kind, name_of(list_key));
    return cnk_backup_put(of->store, of->store_self, key, text, sizeof text - 1, 0, err, NULL);
}

int cnk_backup_kept_hold(backup_kept *held, const cnk_backup_options *of, const char *prefix, const char *list_key,
                         chronik_error *err) {
    const int rc = list_key[0] ? put_mark(of, prefix, "held", list_key, err) : 0;
    return rc ? rc : load(held, of, prefix, "held", INT64_MIN, err);
}

int cnk_backup_kept_add(backup_kept *k, const cnk_backup_options *of, const char *prefix, const char *list_key,
                        int64_t moment_ms, const backup_stock *stock, uint32_t list, chronik_error *err) {
    backup_kept_list row = {.moment_ms = moment_ms};
    snprintf(row.name, sizeof row.name, "%s", name_of(list_key));
    const int rc = put_mark(of, prefix, "kept", list_key, err);
    return rc ? rc : note_list(k, prefix, &row, stock, list);
}

bool cnk_backup_kept_has_list(const backup_kept *k, const char *key) {
    for (size_t i = 0; i < k->count; i++)
        if (strcmp(k->lists[i].name, name_of(key)) == 0) return true;
    return false;
}

bool cnk_backup_kept_has_part(const backup_kept *k, const char *key) {
    return k->damaged > 0 || cnk_map_get_bytes(&k->parts, key, strlen(key)) != NULL;
}

bool cnk_backup_kept_has_period(const backup_kept *k, int64_t moment_ms, int64_t period_ms) {
    for (size_t i = 0; i < k->count; i++)
        if (k->lists[i].moment_ms / period_ms == moment_ms / period_ms) return true;
    return false;
}

/* A removal may move other entries of the map, so the walk is repeated until it finds nothing. */
static void expire_parts(backup_kept *k, int64_t from_ms) {
    for (bool again = true; again;) {
        size_t it = 0;
        again = false;
        for (kept_part *p; (p = cnk_map_next(&k->parts, &it)) != NULL;) {
            if (p->moment_ms >= from_ms) continue;
            cnk_map_remove_bytes(&k->parts, p->key, strlen(p->key));
            cnk_free(p);
            again = true;
        }
    }
}

bool cnk_backup_kept_expire(backup_kept *k, int64_t from_ms) {
    const size_t before = k->count;
    k->count = k->damaged = 0;
    for (size_t i = 0; i < before; i++) {
        if (k->lists[i].moment_ms < from_ms) continue;
        k->damaged += k->lists[i].damaged;
        k->lists[k->count++] = k->lists[i];
    }
    if (k->count < before) expire_parts(k, from_ms);
    return k->count < before;
}

void cnk_backup_kept_free(backup_kept *k) {
    size_t it = 0;
    for (kept_part *p; (p = cnk_map_next(&k->parts, &it)) != NULL;) cnk_free(p);
    cnk_map_free(&k->parts);
    cnk_free(k->lists);
}
