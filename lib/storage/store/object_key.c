/* Which keys an object can have; chronik/store.h has the rule. */
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/utf8.h"
#include "storage/store/internal.h"

int cnk_store_key_check(const char *key, chronik_error *err) {
    const size_t len = strlen(key);
    bool good = len > 0 && len <= CNK_STORE_KEY_MAX;
    for (const uint8_t *p = (const uint8_t *)key, *end = p + len; good && p < end;) {
        const int32_t c = cnk_utf8_next(&p, end);
        good = c >= 0x20 && c != 0x7f;
    }
    for (const char *part = key; good && part; part = strchr(part, '/') ? strchr(part, '/') + 1 : NULL) {
        const size_t n = strcspn(part, "/");
        good = n > 0 && !(n == 1 && part[0] == '.') && !(n == 2 && part[0] == '.' && part[1] == '.');
    }
    return good ? 0 : cnk_error(err, CHRONIK_EINVAL, 0, "no object can have the key '%.64s'", key);
}
