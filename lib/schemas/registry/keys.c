/* An image has an entry for each key with an odd spelling, and for each key whose newest record is an odd tombstone:
 * then the usual spelling may still have a value. A registry that only Chronik has written has no entries. */
#include "schemas/registry/keys.h"

#include "platform/base/mem.h"

static int put(cnk_registry_image *draft, cnk_registry_keys from) {
    cnk_registry_keys *keys = cnk_malloc(sizeof *keys + from.usual.len + from.odd.len);
    if (!keys) return CHRONIK_ENOMEM;
    char *bytes = (char *)(keys + 1);
    *keys = (cnk_registry_keys){from.gone, {bytes, from.usual.len}, {bytes + from.usual.len, from.odd.len}};
    memcpy(bytes, from.usual.p, from.usual.len);
    if (from.odd.len > 0) memcpy(bytes + from.usual.len, from.odd.p, from.odd.len);
    const int rc = cnk_map_put_bytes(&draft->odd_keys, bytes, from.usual.len, keys);
    if (rc) cnk_free(keys);
    return rc;
}

static void add(cnk_writer *odd, cnk_text key) {
    cnk_write_be32(odd, (uint32_t)key.len);
    cnk_write_bytes(odd, key.p, key.len);
}

int cnk_registry_keys_note(cnk_registry_image *draft, cnk_text usual, cnk_text given, bool tombstone) {
    cnk_registry_keys *old = cnk_map_remove_bytes(&draft->odd_keys, usual.p, usual.len);
    const bool is_odd = !cnk_text_equal(usual, given);
    cnk_text rest = old ? old->odd : (cnk_text){NULL, 0};
    cnk_writer odd;
    cnk_writer_growing(&odd, 0);
    for (cnk_text key; cnk_registry_keys_next(&rest, &key);)
        if (!cnk_text_equal(key, given)) add(&odd, key);
    if (is_odd && !tombstone) add(&odd, given);
    int rc = odd.error;
    if (rc == 0 && (is_odd || odd.len > 0))
        rc = put(draft, (cnk_registry_keys){tombstone, usual, {(const char *)odd.data, odd.len}});
    cnk_writer_free(&odd);
    cnk_free(old);
    return rc;
}

int cnk_registry_keys_inherit(cnk_registry_image *draft, const cnk_registry_image *base) {
    size_t it = 0;
    for (const cnk_registry_keys *keys; (keys = cnk_map_next(&base->odd_keys, &it));)
        if (put(draft, *keys)) return CHRONIK_ENOMEM;
    return 0;
}

bool cnk_registry_keys_next(cnk_text *odd, cnk_text *ret_key) {
    if (odd->len == 0) return false;
    *ret_key = (cnk_text){odd->p + sizeof(uint32_t), cnk_load_be32((const uint8_t *)odd->p)};
    *odd = (cnk_text){ret_key->p + ret_key->len, odd->len - sizeof(uint32_t) - ret_key->len};
    return true;
}
