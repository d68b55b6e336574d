/* The dotted spelling of a flag, a variable or a key. A variable keeps what follows CHRONIK_. Pure. */
#include <ctype.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/conf/internal.h"

bool cnk_conf_fold(const char *name, char folded[CNK_CONF_NAME_BYTES]) {
    size_t skip = 0;
    if (strncmp(name, "CHRONIK_", 8) == 0)
        skip = 8;
    else if (strncmp(name, "--", 2) == 0)
        skip = 2;
    size_t n = 0;
    for (const char *p = name + skip; *p; p++, n++) {
        if (n + 1 >= CNK_CONF_NAME_BYTES) return false;
        folded[n] = *p == '_' || *p == '-' ? '.' : (char)tolower((unsigned char)*p);
    }
    folded[n] = '\0';
    return true;
}
