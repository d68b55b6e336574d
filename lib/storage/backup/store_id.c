/* A store's id tells it from other stores that the same cluster has claimed. It is the name of an object, whose bytes mean nothing:
 *
 *     id/{22 characters of base64}
 *
 * Nodes that come at once may each add one, so a store may have several. None is ever replaced or deleted, so no conditional write is
 * needed. The metadata records one of them (housekeeping/store_watch.c). A copy of the store has the same ids. */
#include <stdio.h>

#include "platform/base/error.h"
#include "storage/backup/internal.h"
#include "storage/store/store.h"

#define FOLDER "id/"

enum { KEY_BYTES = sizeof FOLDER + CNK_UUID_TEXT_SIZE };

static void key_of(const cnk_uuid *id, char ret_key[KEY_BYTES]) {
    char text[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(id, text);
    snprintf(ret_key, KEY_BYTES, FOLDER "%s", text);
}

static int put(const chronik_store_ops *store, void *self, const cnk_uuid *id, chronik_error *err) {
    static const char text[] =
        "Nodes know their store by the name of this object. Keep it, and copy it with the others.\n";
    char key[KEY_BYTES];
    key_of(id, key);
    return cnk_backup_put(store, self, key, text, sizeof text - 1, 0, err, NULL);
}

static int note_first(void *arg, const chronik_store_object *object) {
    return cnk_uuid_parse(object->key + strlen(FOLDER), arg) == 0;
}

int cnk_backup_store_id_find(const chronik_store_ops *store, void *self, const cnk_uuid *spare, chronik_error *err,
                             cnk_uuid *ret_id) {
    cnk_uuid id = *spare;
    int rc = store->list(self, FOLDER, NULL, note_first, &id, err);
    if (rc == 0) rc = put(store, self, &id, err);
    if (rc < 0) return rc;
    *ret_id = id;
    return 0;
}

/* A store that has segments and no id at all has lost it, or was copied without it. EEXIST: that is not so. */
static int restore(const chronik_store_ops *store, void *self, const cnk_uuid *id, cnk_tier *tier, chronik_error *err) {
    cnk_uuid first = *id;
    const int listed = store->list(self, FOLDER, NULL, note_first, &first, err);
    if (listed != 0) return listed < 0 ? listed : cnk_uuid_equal(&first, id) ? 0 : CHRONIK_EEXIST;
    const int has = cnk_backup_has_segments(store, self, tier, err);
    return has < 0 ? has : has ? put(store, self, id, err) : CHRONIK_EEXIST;
}

int cnk_backup_store_id_check(const chronik_store_ops *store, void *self, const cnk_uuid *id, cnk_tier *tier,
                              chronik_error *err) {
    char key[KEY_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    uint64_t len;
    if (cnk_uuid_is_zero(id)) return 0;
    key_of(id, key);
    const int64_t got = store->get(self, key, 0, NULL, 0, &why, &len);
    if (got == CHRONIK_EIO && why.sys_errno == CNK_STORE_REPLACED) return cnk_error_because(err, CHRONIK_EEXIST, &why);
    if (got != CHRONIK_ENOTFOUND) return got < 0 ? cnk_error_because(err, (int)got, &why) : 0;
    const int rc = restore(store, self, id, tier, err);
    if (rc != CHRONIK_EEXIST) return rc;
    return cnk_error(
        err, CHRONIK_EEXIST, 0,
        "it is not the store with this cluster's records, since it lacks %s. Correct the URL, or mount the "
        "directory. If the store is lost, see chronik-recovery(7)",
        key);
}
