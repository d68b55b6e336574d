/* See moved_keys.h. */
#include "sql/view/moved_keys.h"

int cnk_view_moved_keys_add(view_moved_keys *k, const cnk_sql_value *key, const cnk_sql_value *partition) {
    if (k->is_found || key->type < CNK_SQL_TEXT || partition->type != CNK_SQL_INTEGER) return 0;

    const uint64_t hash = cnk_hash_bytes(key->text.p, key->text.len);
    const uintptr_t here = (uintptr_t)partition->integer + 1, known = (uintptr_t)cnk_map_get(&k->partitions, hash);
    k->is_found = known != 0 && known != here;
    if (known != 0 || k->partitions.count == VIEW_WATCHED_KEYS_MAX) return 0;

    return cnk_map_put(&k->partitions, hash, (void *)here);
}

void cnk_view_moved_keys_clear(view_moved_keys *k) {
    cnk_map_free(&k->partitions);
    *k = (view_moved_keys){0};
}
