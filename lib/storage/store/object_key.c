/* Which keys an object can have; chronik/store.h has the rule. */
#include <string.h>

#include "platform/base/error.h"
#include "storage/store/internal.h"

/* The length of the character that begins here (RFC 3629); 0: there is none. */
static size_t character(const unsigned char *p) {
    static const unsigned char least[] = {0, 0, 0x80, 0xa0,
                                          0x90}; /* of the second byte behind E0 and F0: shorter forms are none */
    if (p[0] < 0x80) return p[0] >= 0x20 && p[0] != 0x7f;
    const size_t len = p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : 4;
    if (p[0] < 0xc2 || p[0] > 0xf4) return 0;
    for (size_t i = 1; i < len; i++)
        if ((p[i] & 0xc0) != 0x80) return 0;
    if ((p[0] == 0xe0 || p[0] == 0xf0) && p[1] < least[len]) return 0;
    return (p[0] == 0xed && p[1] > 0x9f) || (p[0] == 0xf4 && p[1] > 0x8f) ? 0 : len; /* surrogates; above U+10FFFF */
}

int cnk_store_key_check(const char *key, chronik_error *err) {
    const size_t len = strlen(key);
    bool good = len > 0 && len <= CNK_STORE_KEY_MAX;
    for (size_t i = 0, n; good && i < len; i += n) good = (n = character((const unsigned char *)key + i)) > 0;
    for (const char *part = key; good && part; part = strchr(part, '/') ? strchr(part, '/') + 1 : NULL) {
        const size_t n = strcspn(part, "/");
        good = n > 0 && !(n == 1 && part[0] == '.') && !(n == 2 && part[0] == '.' && part[1] == '.');
    }
    return good ? 0 : cnk_error(err, CHRONIK_EINVAL, 0, "no object can have the key '%.64s'", key);
}
