/* The address that clients are told to come to. What is refused here would make them fail one by one, each with an error
 * that does not name the cause. Pure; any thread. */
#include <arpa/inet.h>
#include <ctype.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/conf.h"
#include "platform/conf/text.h"

enum { HOST_BYTES = 256, PORT_DIGITS_MAX = 5 };

/* NULL: a client can come there; else why not. */
static const char *why_not_v4(const struct in_addr *a) {
    uint32_t ip = ntohl(a->s_addr);
    if (ip == INADDR_ANY) return "means every address of this machine; name the one that clients reach";
    return ip == INADDR_BROADCAST || IN_MULTICAST(ip) ? "is no address of one machine; name the one that clients reach"
                                                      : NULL;
}

static const char *why_not_v6(const struct in6_addr *a) {
    if (IN6_IS_ADDR_UNSPECIFIED(a)) return "means every address of this machine; name the one that clients reach";
    return IN6_IS_ADDR_MULTICAST(a) ? "is no address of one machine; name the one that clients reach" : NULL;
}

static const char *why_not_name(const char *host) {
    bool number = true;
    for (const char *p = host; *p; p++) {
        if (!isalnum((unsigned char)*p) && !strchr("-_.", *p)) return "is no host's name; give host or host:port";
        if (*p == '.' && (p == host || p[-1] == '.')) return "is no host's name; give host or host:port";
        number = number && (isdigit((unsigned char)*p) || *p == '.');
    }
    /* Docker's host names may be digits alone, but then more than an address has. */
    number = number && (strchr(host, '.') || inet_aton(host, &(struct in_addr){0}));
    return number ? "is no host's name, nor a whole IPv4 address; give host or host:port" : NULL;
}

static const char *why_not(const char *host, bool brackets) {
    struct in_addr v4;
    struct in6_addr v6;
    char plain[HOST_BYTES];
    size_t len = strcspn(host, "%"); /* fe80::1%eth0 */
    memcpy(plain, host, len);
    plain[len] = '\0';
    if (strchr(host, ':') || brackets)
        return inet_pton(AF_INET6, plain, &v6) == 1
                   ? why_not_v6(&v6)
                   : "is no address; give host:port, an IPv6 address as [address]:port";
    if (inet_pton(AF_INET, host, &v4) == 1) return why_not_v4(&v4);
    if (strcmp(host, "*") == 0) return "means every address of this machine; name the one that clients reach";
    return why_not_name(host);
}

/* 2001:db8::1:9092 is an address as it stands, and one with a port for whoever typed it. */
static bool ends_like_port(const char *host) {
    struct in6_addr v6;
    char before[HOST_BYTES];
    const char *colon = strrchr(host, ':');
    if (!colon || strspn(colon + 1, "0123456789") != strlen(colon + 1) || strlen(colon + 1) < 4) return false;
    memcpy(before, host, (size_t)(colon - host));
    before[colon - host] = '\0';
    return inet_pton(AF_INET6, before, &v6) == 1;
}

static bool parse_port(const char *text, uint16_t *ret_port) {
    size_t len = strlen(text);
    if (len == 0 || len > PORT_DIGITS_MAX || strspn(text, "0123456789") != len) return false;
    long port = strtol(text, NULL, 10);
    *ret_port = (uint16_t)port;
    return port >= 1 && port <= UINT16_MAX;
}

int cnk_conf_address(const char *text, const char *at, char *host, size_t size, uint16_t *ret_port,
                     chronik_error *err) {
    char own[HOST_BYTES], shown[CNK_TEXT_SHOWN_MAX];
    uint16_t port = 0;
    const char *why = NULL, *from = text, *scheme = strstr(text, "://"), *colon = NULL;
    cnk_text_show(text, strlen(text), shown);
    if (strchr(text, ','))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: '%s' is more than one address; there is one listener: give one",
                         at, shown);
    if (scheme && (islower((unsigned char)text[0]) && strncmp(text, "plaintext", 9) != 0))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: '%s' is no address of a broker; give host or host:port", at,
                         shown);
    if (scheme) from = scheme + 3;
    bool brackets = from[0] == '[';
    const char *end = brackets ? strchr(from, ']') : NULL;
    if (brackets)
        colon = end && end[1] == ':' ? end + 1 : NULL, from++;
    else if (strchr(from, ':') == strrchr(from, ':'))
        colon = strchr(from, ':');
    if (!end) end = colon ? colon : from + strlen(from);
    size_t len = (size_t)(end - from);
    if (len == 0 || len >= sizeof own || len >= size || (brackets && (!*end || (end[1] && end[1] != ':'))))
        why = "is no address; give host or host:port";
    else if (colon && !parse_port(colon + 1, &port))
        why = "has no port between 1 and 65535 behind its colon; give host or host:port";
    if (!why) {
        memcpy(own, from, len);
        own[len] = '\0';
        why = why_not(own, brackets);
        if (!why && !brackets && ends_like_port(own))
            why = "may be an address or one with a port; give [address]:port, or [address]";
    }
    if (why) return cnk_error(err, CHRONIK_EINVAL, 0, "%s: '%s' %s", at, shown, why);
    memcpy(host, own, len + 1);
    *ret_port = port;
    return 0;
}
