/* The option advertised.addr: the address that clients are told to come to. conf refuses those that no client can reach, but
 * for a program's: that is taken as it stands, since the program's own clients may know what to do with it. */
#include "platform/conf/advertised.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/conf.h"

/* All that stands before the last colon is the host. */
static int take_as_it_stands(const char *text, char *host, size_t size, uint16_t *ret_port, chronik_error *err) {
    const char *colon = strrchr(text, ':');
    if (text[0] == '[' ? !strstr(text, "]:") : colon && strchr(text, ':') != colon) colon = NULL; /* a bare IPv6 */
    size_t len = colon ? (size_t)(colon - text) : strlen(text);
    const char *from = text;
    if (text[0] == '[' && len >= 2) {
        from++;
        len -= text[len - 1] == ']' ? 2 : 1;
    }
    char *end = NULL;
    long port = colon ? strtol(colon + 1, &end, 10) : 0;
    if (!len || len >= size || (colon && (*end || end == colon + 1 || port < 1 || port > 65535)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "advertised.addr is '%s'; give host or host:port", text);
    memcpy(host, from, len);
    host[len] = '\0';
    *ret_port = (uint16_t)port;
    return 0;
}

int cnk_conf_advertised_parse(const char *text, char *host, size_t size, uint16_t *ret_port, chronik_error *err) {
    if (cnk_conf_address(text, "advertised.addr", host, size, ret_port, NULL) == 0) return 0;
    return take_as_it_stands(text, host, size, ret_port, err);
}

int cnk_conf_advertised_http_check(const char *url, const char *at, chronik_error *err) {
    char host[CNK_CONF_HOST_BYTES];
    uint16_t port;
    if (!url[0]) return 0;
    const size_t scheme = strncmp(url, "http://", 7) == 0 ? 7 : strncmp(url, "https://", 8) == 0 ? 8 : 0;
    if (scheme == 0 || strpbrk(url + scheme, "/@?#"))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: give http://host:port or https://host:port, without a login or a path", at);
    return cnk_conf_address(url + scheme, at, host, sizeof host, &port, err);
}
