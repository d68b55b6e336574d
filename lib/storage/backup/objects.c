/* Names, puts and gets the objects of a directory's copies. */
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "storage/backup/internal.h"
#include "storage/store/store.h"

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

int cnk_backup_part_get(const chronik_store_ops *store, void *self, const char *key, const backup_part *part,
                        uint8_t *bytes, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (part->len > BACKUP_PIECE_BYTES)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: made by a later version", key);

    const int64_t got = store->get(self, key, 0, bytes, (size_t)part->len, &why, NULL);
    if (got < 0 && got != CHRONIK_ENOTFOUND) return cnk_error_because(err, (int)got, &why);

    const size_t len = got < 0 ? 0 : (size_t)got;
    memset(bytes + len, 0, (size_t)part->len - len);
    if (got < 0) return BACKUP_PART_MISSING;
    return len == part->len && cnk_crc32c(0, bytes, len) == part->crc ? BACKUP_PART_STORED : BACKUP_PART_SUSPECT;
}

int cnk_backup_part_error(const char *key, backup_part_state state, chronik_error *err) {
    return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s, which the copy needs, is %s", key,
                     state == BACKUP_PART_MISSING ? "missing" : "damaged");
}

typedef struct part_body {
    chronik_store_body bytes;
    const atomic_bool *is_cancelled;
} part_body;

static int read_part(void *arg, uint64_t pos, void *buf, size_t len) {
    const part_body *part = arg;
    if (part->is_cancelled && atomic_load(part->is_cancelled)) return CHRONIK_ECANCELED;

    return part->bytes.read(part->bytes.arg, pos, buf, len);
}

int cnk_backup_put_part(const cnk_backup_options *of, const char *key, const void *bytes, size_t len,
                        chronik_error *err, uint32_t *ret_crc) {
    part_body part = {cnk_store_body(bytes, len), of->is_cancelled};
    const chronik_store_body body = {sizeof body, len, part.bytes.crc32c, read_part, &part};

    *ret_crc = body.crc32c;
    return of->store->put(of->store_self, key, &body, 0, err);
}
