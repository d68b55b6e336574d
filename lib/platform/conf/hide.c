/* Secrets in the values of options that are not secret themselves: a login or a query in a URL, and a key that was pasted where the name of
 * its file belongs. Pure. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/conf/internal.h"

#define HIDDEN "(hidden)"

static bool is_url(const cnk_conf_option *o) { return strcasecmp(o->unit, "url") == 0; }

/* PEM, JSON, either in base64, a JWT, or Azure's connection string. */
bool cnk_conf_is_key(const cnk_conf_option *o, const char *text) {
    static const char *const marks[] = {"-----BEGIN", "PRIVATE KEY", "LS0tLS1CRUdJT",
                                        "AccountKey=", "SharedAccessSignature="};
    if (o->type != CNK_CONF_TEXT) return false;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        if (strstr(text, marks[i])) return true;
    if (strcmp(o->unit, "path") != 0) return false;
    text += strspn(text, " \t\r\n");
    return (text[0] == '{' && strchr(text, ':')) ||
           (strlen(text) >= 64 && (strncmp(text, "eyJ", 3) == 0 || strncmp(text, "ewo", 3) == 0));
}

static const char *behind_scheme(const char *url) {
    const size_t len = strcspn(url, ":/@?");
    return strncmp(url + len, "://", 3) == 0 ? url + len + 3 : url;
}

/* The '@' behind the login; NULL: there is none. People do not escape a '/' or an '@' in a password. */
static const char *login_end(const char *host) {
    const char *at = strrchr(host, '@');
    if (!at || host[0] == '/') return NULL;
    return memchr(host, ':', (size_t)(at - host)) || strcspn(host, "@") < strcspn(host, "/") ? at : NULL;
}

int cnk_conf_hide(const cnk_conf_option *o, const char *text, char *buf, size_t size) {
    if (cnk_conf_is_key(o, text)) return snprintf(buf, size, HIDDEN);
    if (!is_url(o)) return snprintf(buf, size, "%s", text);
    const char *host = behind_scheme(text), *at = login_end(host), *query = strchr(host, '?');
    const char *from = at ? at : host, *to = query ? query : host + strlen(host);
    const int scheme = (int)(host - text);
    if (to < from) return snprintf(buf, size, "%.*s" HIDDEN, scheme, text);
    const int len = snprintf(buf, size, "%.*s%s%.*s%s", scheme, text, at ? HIDDEN : "", (int)(to - from), from,
                             query ? "?" HIDDEN : "");
    return len > o->max ? snprintf(buf, size, HIDDEN) : len; /* what is shown is a value that the option takes */
}

bool cnk_conf_url_has_login(const char *url) { return login_end(behind_scheme(url)) != NULL; }
