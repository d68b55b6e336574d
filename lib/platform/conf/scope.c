/* See scope.h. Pure. */
#include "platform/conf/scope.h"

#include <ctype.h>
#include <string.h>

#include "platform/base/ascii.h"

static int folded(char c) { return c == '_' || c == '-' ? '.' : tolower((unsigned char)c); }

bool cnk_conf_scope_equal(const char *a, const char *b, size_t len) {
    for (size_t i = 0; i < len && (a[i] || b[i]); i++)
        if (folded(a[i]) != folded(b[i])) return false;
    return true;
}

int cnk_conf_scope_mechanism(const char *scope, const char *listener) {
    static const char *const names[] = {".plain", ".scram-sha-256", ".scram-sha-512", ".oauthbearer", ".gssapi", NULL};
    const size_t len = strlen(listener);
    if (!cnk_conf_scope_equal(scope, listener, len)) return -1;
    for (int i = 0; names[i]; i++)
        if (cnk_conf_scope_equal(scope + len, names[i], SIZE_MAX)) return i;
    return -1;
}

bool cnk_conf_scope_is_of_tokens(const char *scope, cnk_conf_id id, const char *listener) {
    const size_t len = strlen(listener);
    return id >= CNK_CONF_OAUTH_KEYS && id <= CNK_CONF_OAUTH_AUTHORITIES &&
           cnk_conf_scope_equal(scope, listener, len) && cnk_conf_scope_equal(scope + len, ".oauthbearer", SIZE_MAX);
}

bool cnk_conf_scope_applies(const char *scope, cnk_conf_id id, const char *listener) {
    return cnk_conf_scope_equal(scope, listener, SIZE_MAX) || cnk_conf_scope_is_of_tokens(scope, id, listener) ||
           (id == CNK_CONF_REAUTH_MS && cnk_conf_scope_mechanism(scope, listener) >= 0);
}
