/* See role.h. */
#include "platform/conf/role.h"

#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"

#define SEPARATORS ", \t\r\n\"'"

static bool has(const char *list, const char *word) {
    for (const char *p = list; *(p += strspn(p, SEPARATORS)); p += strcspn(p, SEPARATORS))
        if (strcspn(p, SEPARATORS) == strlen(word) && strncasecmp(p, word, strlen(word)) == 0) return true;
    return false;
}

const char *cnk_conf_role_of(const char *list) {
    const bool stores = has(list, "broker") || has(list, "ingest");
    if (has(list, "all")) return "all";
    if (has(list, "controller")) return stores ? "all" : "controller";
    if (stores) return "ingest";
    return has(list, "query") ? "query" : NULL;
}
