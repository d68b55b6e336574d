/* Compares the parts of a copy with the store's listing, and flags those that are lost.
 *
 * A listing cannot show damage that keeps a part's size. So `backup verify` puts a mark beside each damaged part:
 *
 *     backup/{directory id}/parts/{file}-{position}-{tag}.suspect
 *
 * Sweeps take the mark for its part.
 *
 * The listing only saves requests. If the store does not give it in time, each part and its mark are asked for. */
#include <stdio.h>

#include "platform/base/error.h"
#include "storage/backup/internal.h"
#include "storage/store/archived.h"

typedef struct audit {
    const chronik_store_ops *store;
    void *self;
    const char *prefix;
    const backup_stock *stock;
    bool is_listed; /* so all marks have been seen */
} audit;

/* A part's key comes before its mark's. */
static int note_object(void *arg, const chronik_store_object *object) {
    const audit *a = arg;
    backup_part_name name;
    if (!cnk_backup_part_name_parse(object->key + strlen(a->prefix) + strlen("parts/"), &name)) return 0;

    backup_part *part = cnk_backup_stock_part(a->stock, &name);
    if (part && !name.suffix[0] && object->length == part->len && !cnk_store_may_be_archived())
        part->state = BACKUP_PART_STORED;
    if (part && strcmp(name.suffix, BACKUP_SUSPECT) == 0) part->state = BACKUP_PART_SUSPECT;
    return 0;
}

static int find_mark(const audit *a, const char *key, backup_part *part, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char mark[BACKUP_KEY_BYTES + sizeof BACKUP_SUSPECT];
    uint64_t len = 0;
    snprintf(mark, sizeof mark, "%s" BACKUP_SUSPECT, key);

    const int64_t got = a->store->get(a->self, mark, 0, NULL, 0, &why, &len);
    if (got >= 0) part->state = BACKUP_PART_SUSPECT;
    return got >= 0 || got == CHRONIK_ENOTFOUND ? 0 : cnk_error_because(err, (int)got, &why);
}

/* A host's store may list late, or without sizes, and some stores read their archives. So only the object itself proves a loss. */
static int confirm(const audit *a, const backup_stored *f, backup_part *part, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char key[BACKUP_KEY_BYTES];
    uint64_t len = 0;
    cnk_backup_part_key(a->prefix, f->name, part, key);

    const int64_t got = a->store->get(a->self, key, 0, NULL, 0, &why, &len);
    if (got == CHRONIK_EACCES && why.sys_errno == CNK_STORE_ARCHIVED)
        part->state = BACKUP_PART_ARCHIVED;
    else if (got >= 0 || got == CHRONIK_ENOTFOUND)
        part->state = got >= 0 && len == part->len ? BACKUP_PART_STORED : BACKUP_PART_MISSING;
    else
        return cnk_error_because(err, (int)got, &why);

    return a->is_listed ? 0 : find_mark(a, key, part, err);
}

static void forget_states(const backup_stock *stock) {
    const backup_stored *f;
    for (size_t it = 0; (f = cnk_map_next(&stock->files, &it)) != NULL;)
        for (size_t i = 0; i < f->count; i++) f->parts[i].state = BACKUP_PART_UNSEEN;
}

/* A listing that breaks off may end between a part and its mark, so none of it counts. */
static int list_parts(audit *a, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char parts[BACKUP_KEY_BYTES];
    snprintf(parts, sizeof parts, "%sparts/", a->prefix);

    forget_states(a->stock);
    const int rc = a->store->list(a->self, parts, NULL, note_object, a, &why);
    a->is_listed = rc == 0;
    if (rc) forget_states(a->stock);
    return rc && rc != CHRONIK_EAGAIN ? cnk_error_because(err, rc, &why) : 0;
}

int cnk_backup_audit(const chronik_store_ops *store, void *self, const char *prefix, backup_stock *stock, uint32_t list,
                     chronik_error *err) {
    audit a = {.store = store, .self = self, .prefix = prefix, .stock = stock};
    const backup_stored *f;
    int rc = list_parts(&a, err);

    bool has_losses = false;
    for (size_t it = 0; !rc && (f = cnk_map_next(&stock->files, &it)) != NULL;) {
        if (f->list != list) continue;
        for (size_t i = 0; !rc && i < f->count; i++)
            if (f->parts[i].state == BACKUP_PART_UNSEEN) rc = confirm(&a, f, &f->parts[i], err);
        has_losses |= cnk_backup_lost_part(f) != NULL;
    }
    return rc ? rc : has_losses;
}

backup_part *cnk_backup_lost_part(const backup_stored *f) {
    for (size_t i = 0; i < f->count; i++)
        if (f->parts[i].state != BACKUP_PART_STORED && f->parts[i].state != BACKUP_PART_UNSEEN) return &f->parts[i];
    return NULL;
}

static bool has_all_parts(const backup_stock *stock) {
    const backup_stored *f;
    for (size_t it = 0; (f = cnk_map_next(&stock->files, &it)) != NULL;)
        for (size_t i = 0; i < f->count; i++)
            if (f->parts[i].state != BACKUP_PART_STORED && f->parts[i].state != BACKUP_PART_ARCHIVED) return false;
    return true;
}

int cnk_backup_is_whole(const chronik_store_ops *store, void *self, const char *prefix, const char *list_key,
                        chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    backup_stock stock = {0};
    int rc = cnk_backup_list_read(store, self, list_key, 1, &stock, &why);
    if (!rc) rc = cnk_backup_audit(store, self, prefix, &stock, 1, &why);
    if (rc > 0 && has_all_parts(&stock)) rc = 0;
    cnk_backup_stock_free(&stock);

    if (rc > 0 || rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECORRUPT) return 0;
    return rc ? cnk_error_because(err, rc, &why) : 1;
}
