/* See bearer.h. */
#include "broker/oauth/bearer.h"

#include <strings.h>

#include "platform/base/ascii.h"

/* Takes the text before the separator, and the separator. p NULL: there is none. */
static cnk_text take(cnk_text *from, char separator) {
    const char *at = from->len > 0 ? memchr(from->p, separator, from->len) : NULL;
    if (!at) return (cnk_text){NULL, 0};
    const cnk_text taken = {from->p, (size_t)(at - from->p)};
    *from = (cnk_text){at + 1, from->len - taken.len - 1};
    return taken;
}

static bool read_header(cnk_text header, cnk_text *ret_name) {
    const cnk_text binding = take(&header, ',');
    *ret_name = take(&header, ',');
    if (!ret_name->p || header.len > 0 || !(cnk_text_is(binding, "n") || cnk_text_is(binding, "y"))) return false;
    return ret_name->len == 0 || cnk_text_is(take(ret_name, '='), "a");
}

bool cnk_bearer_read(cnk_text message, cnk_bearer *ret_bearer) {
    cnk_bearer b = {0};
    cnk_text pair;
    if (!read_header(take(&message, 1), &b.acts_as)) return false;
    while ((pair = take(&message, 1)).len > 0) {
        const cnk_text key = take(&pair, '=');
        if (key.len == 0) return false;
        if (!cnk_text_is(key, "auth")) continue;
        const cnk_text scheme = take(&pair, ' ');
        if (b.token.p || scheme.len != 6 || strncasecmp(scheme.p, "Bearer", 6) != 0) return false;
        while (pair.len > 0 && pair.p[0] == ' ') take(&pair, ' ');
        b.token = pair;
    }
    if (!pair.p || message.len > 0 || b.token.len == 0) return false;
    *ret_bearer = b;
    return true;
}

bool cnk_bearer_is_of(const cnk_bearer *bearer, const char *subject) {
    cnk_text left = bearer->acts_as;
    if (left.len == 0) return true;
    for (const char *p = subject; *p; p++) {
        const cnk_text c = *p == ',' ? cnk_text_of("=2C") : *p == '=' ? cnk_text_of("=3D") : (cnk_text){p, 1};
        if (left.len < c.len || memcmp(left.p, c.p, c.len) != 0) return false;
        left = (cnk_text){left.p + c.len, left.len - c.len};
    }
    return left.len == 0;
}
