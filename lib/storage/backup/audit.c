/* Compares the parts of a copy with the store's listing, and flags those that are lost.
 *
 * A listing cannot show damage that keeps a part's size. So `backup verify` puts a mark beside each damaged part:
 *
 *     backup/{directory id}/parts/{file}-{position}-{tag}.suspect
 *
 * Sweeps, also those of earlier releases, take the mark for its part. */
#include <stdio.h>

#include "platform/base/error.h"
#include "storage/backup/internal.h"

typedef struct audit {
    const chronik_store_ops *store;
    void *self;
    const char *prefix;
    const backup_stock *stock;
} audit;

/* A part's key comes before its mark's. */
static int note_object(void *arg, const chronik_store_object *object) {
    const audit *a = arg;
    backup_part_name name;
    if (!cnk_backup_part_name_parse(object->key + strlen(a->prefix) + strlen("parts/"), &name)) return 0;

    backup_part *part = cnk_backup_stock_part(a->stock, &name);
    if (part && !name.suffix[0] && object->length == part->len) part->state = BACKUP_PART_STORED;
    if (part && strcmp(name.suffix, BACKUP_SUSPECT) == 0) part->state = BACKUP_PART_SUSPECT;
    return 0;
}

/* A host's store may list late, or without sizes. So only the object itself proves a loss. */
static int confirm(const audit *a, const backup_stored *f, backup_part *part, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char key[BACKUP_KEY_BYTES];
    uint64_t len = 0;
    cnk_backup_part_key(a->prefix, f->name, part, key);

    const int64_t got = a->store->get(a->self, key, 0, NULL, 0, &why, &len);
    if (got < 0 && got != CHRONIK_ENOTFOUND) return cnk_error_because(err, (int)got, &why);

    part->state = got >= 0 && len == part->len ? BACKUP_PART_STORED : BACKUP_PART_MISSING;
    return 0;
}

int cnk_backup_audit(const chronik_store_ops *store, void *self, const char *prefix, backup_stock *stock, uint32_t list,
                     chronik_error *err) {
    audit a = {store, self, prefix, stock};
    const backup_stored *f;
    for (size_t it = 0; (f = cnk_map_next(&stock->files, &it)) != NULL;)
        for (size_t i = 0; i < f->count; i++) f->parts[i].state = BACKUP_PART_UNSEEN;

    char parts[BACKUP_KEY_BYTES];
    snprintf(parts, sizeof parts, "%sparts/", prefix);
    int rc = store->list(self, parts, NULL, note_object, &a, err);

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
        if (f->parts[i].state == BACKUP_PART_MISSING || f->parts[i].state == BACKUP_PART_SUSPECT) return &f->parts[i];
    return NULL;
}

int cnk_backup_is_whole(const chronik_store_ops *store, void *self, const char *prefix, const char *list_key,
                        chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    backup_stock stock = {0};
    int rc = cnk_backup_list_read(store, self, list_key, 1, &stock, &why);
    if (!rc) rc = cnk_backup_audit(store, self, prefix, &stock, 1, &why);
    cnk_backup_stock_free(&stock);

    if (rc > 0 || rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECORRUPT) return 0;
    return rc ? cnk_error_because(err, rc, &why) : 1;
}
