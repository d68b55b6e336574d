/* Names and puts the objects of a directory's copies. */
#include <stdio.h>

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
