/* max.connections.per.ip.overrides: "10.0.0.7:500,[2001:db8::7]:20". Brackets are optional, since the last colon ends the address. Pure; any thread. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/text.h"

enum { ENTRY_BYTES = 96, ADDRESS_BYTES = 16 };

/* An IPv4 address becomes its IPv6 form. A scope is ignored. */
static bool read_address(const char *text, uint8_t ret[ADDRESS_BYTES]) {
    char plain[ENTRY_BYTES];
    text += strspn(text, " [");
    snprintf(plain, sizeof plain, "%s%.*s", strchr(text, ':') ? "" : "::ffff:", (int)strcspn(text, "] %"), text);
    return inet_pton(AF_INET6, plain, ret) == 1 && strpbrk(text, ":.");
}

static bool read_entry(cnk_text entry, uint8_t ret_address[ADDRESS_BYTES], int64_t *ret_limit) {
    char text[ENTRY_BYTES], *end;
    if (entry.len >= sizeof text || memchr(entry.p, '\0', entry.len)) return false;
    snprintf(text, sizeof text, "%.*s", (int)entry.len, entry.p);
    char *colon = strrchr(text, ':');
    if (!colon) return false;
    *colon = '\0';
    *ret_limit = strtoll(colon + 1, &end, 10);
    return end > colon + 1 && !end[strspn(end, " ")] && *ret_limit >= 0 && *ret_limit <= INT32_MAX &&
           read_address(text, ret_address);
}

int cnk_conf_address_limit(cnk_text list, const char *address, int64_t *limit, chronik_error *err) {
    uint8_t wanted[ADDRESS_BYTES], listed[ADDRESS_BYTES];
    char shown[CNK_TEXT_SHOWN_MAX];
    const bool known = list.len > 0 && read_address(address, wanted);
    int rc = 0;
    for (size_t at = 0; at < list.len;) {
        const char *from = list.p + at, *comma = memchr(from, ',', list.len - at);
        const cnk_text entry = {from, comma ? (size_t)(comma - from) : list.len - at};
        int64_t count;
        if (!read_entry(entry, listed, &count))
            rc =
                cnk_error(err, CHRONIK_EINVAL, 0,
                          "max.connections.per.ip.overrides: '%s' is not an IP address with a count, like 10.0.0.7:500",
                          cnk_text_show(entry.p, entry.len, shown));
        else if (known && memcmp(wanted, listed, sizeof wanted) == 0)
            *limit = count;
        at += entry.len + 1;
    }
    return rc;
}

/* A host name is ignored. That is harmless only if its count is not below the general limit. */
int cnk_conf_check_overrides(const cnk_conf *conf, chronik_error *err) {
    uint8_t address[ADDRESS_BYTES];
    for (const char *p = cnk_conf_text(conf, CNK_CONF_PER_IP_OVERRIDES); *(p += strspn(p, ", "));) {
        const cnk_text entry = {p, strcspn(p, ",")};
        int64_t count = 0;
        if (!read_entry(entry, address, &count) && count < cnk_conf_int(conf, CNK_CONF_PER_IP))
            return cnk_conf_address_limit(entry, "", &count, err);
        p += entry.len;
    }
    return 0;
}
