/* See path.h. A path is matched before it is decoded, so an escaped slash never ends a name. */
#include "platform/http/path.h"

#include <string.h>

#include "platform/base/assert.h"

bool cnk_http_path_match(const char *pattern, cnk_text path, cnk_text ret_names[CNK_HTTP_NAMES_MAX]) {
    const char *at = path.p, *end = path.p + path.len;
    size_t count = 0;

    while (*pattern) {
        if (*pattern != '{' && *pattern != '*') {
            if (at == end || *pattern++ != *at++) return false;
            continue;
        }

        const bool may_be_empty = *pattern == '*';
        pattern += may_be_empty ? 1 : strcspn(pattern, "}") + 1;
        const bool is_rest = may_be_empty || pattern[-2] == '*';
        const char *slash = is_rest ? NULL : memchr(at, '/', (size_t)(end - at));
        const cnk_text name = {at, (size_t)((slash ? slash : end) - at)};
        if (name.len == 0 && !may_be_empty) return false;

        CNK_ASSERT(count < CNK_HTTP_NAMES_MAX);
        ret_names[count++] = name;
        at += name.len;
    }

    while (count < CNK_HTTP_NAMES_MAX) ret_names[count++] = (cnk_text){"", 0};
    return at == end;
}

bool cnk_http_path_strip(cnk_text *path, const char *prefix) {
    const size_t len = strlen(prefix);
    if (path->len < len || memcmp(path->p, prefix, len) != 0) return false;
    if (path->len > len && path->p[len] != '/') return false;

    *path = (cnk_text){path->p + len, path->len - len};
    return true;
}

cnk_text cnk_http_path_trim(cnk_text path) {
    if (path.len > 0 && path.p[path.len - 1] == '/') path.len--;
    return path;
}
