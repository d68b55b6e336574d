/* See principal.h. */
#include "platform/base/principal.h"

#include <arpa/inet.h>
#include <string.h>

#include "platform/base/ascii.h"

#define TYPE "User:"
enum { TYPE_BYTES = sizeof TYPE - 1 };

static bool has_type(cnk_text name) { return name.len >= TYPE_BYTES && strncasecmp(name.p, TYPE, TYPE_BYTES) == 0; }
static bool ends_with_star(cnk_text name) { return name.len > 0 && name.p[name.len - 1] == '*'; }

/* A range is checked when its ACL is created. An IPv4 client never has an address of the form ::ffff:10.0.0.1. */
static bool is_host(cnk_text host) {
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr address;
    if (host.len == 0) return false;
    if (cnk_text_is(host, "*") || memchr(host.p, '/', host.len)) return true;

    if (host.len < sizeof text) memcpy(text, host.p, host.len);
    return inet_pton(AF_INET, text, &address) == 1 ||
           (inet_pton(AF_INET6, text, &address) == 1 && !IN6_IS_ADDR_V4MAPPED(&address));
}

static const char *matches_nobody(cnk_text principal, cnk_text host) {
    if (!is_host(host))
        return "an ACL matches nobody unless its host is *, an IP address, or a range such as 10.0.0.0/8";

    if (principal.len <= TYPE_BYTES || memcmp(principal.p, TYPE, TYPE_BYTES) != 0)
        return "an ACL matches nobody unless its principal is User:NAME, with this spelling of User";
    return NULL;
}

const char *cnk_acl_void_denial(cnk_text principal, cnk_text host, cnk_text topic) {
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

    for (size_t i = 0; i < topic.len && !cnk_text_is(topic, "*"); i++)
        if (!memchr(legal, topic.p[i], sizeof legal - 1))
            return "no topic can have that name, so this would deny nothing; give one name, a prefix, or *";
    return matches_nobody(principal, host);
}

const char *cnk_acl_warning(cnk_text principal, cnk_text host) {
    const char *certain = matches_nobody(principal, host);
    if (certain) return certain;

    const cnk_text name = {principal.p + TYPE_BYTES, principal.len - TYPE_BYTES};
    if (has_type(name) || name.p[0] == ' ' || (name.len > 1 && ends_with_star(name)))
        return "an ACL probably matches nobody: all that follows User: is one user's exact name, unless it is * alone";
    return NULL;
}

const char *cnk_quota_user_warning(cnk_text user) {
    if (has_type(user)) return "a quota probably matches nobody: its user is a bare name, without User:";
    if (ends_with_star(user))
        return "a quota probably matches nobody: a * in its user is no pattern. Set the default quota";
    return NULL;
}
