/* See bind.h. */
#include "platform/conf/bind.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/conf/advertised.h"
#include "platform/conf/listener_options.h"

enum { BIND_DEFAULT_ALL = 1 }; /* among the choices of bind.default */

bool cnk_conf_is_loopback(const char *host, size_t len) {
    char text[INET6_ADDRSTRLEN];
    struct in_addr v4;
    struct in6_addr v6;
    if (len >= sizeof text) return false;

    memcpy(text, host, len);
    text[len] = '\0';
    if (inet_pton(AF_INET, text, &v4) == 1) return ntohl(v4.s_addr) >> 24 == 127;
    if (inet_pton(AF_INET6, text, &v6) == 1)
        return IN6_IS_ADDR_LOOPBACK(&v6) || (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[12] == 127);
    return strcasecmp(text, "localhost") == 0;
}

bool cnk_conf_bind_has(const cnk_conf_bind *bind, const char *host) {
    for (size_t i = 0; i < bind->count; i++)
        if (strcmp(bind->hosts[i], host) == 0) return true;
    return strcasecmp(host, "localhost") == 0;
}

/* Returns false if the host is beyond loopback. IPv6 has one such address, which is listed from the start. */
static bool add_if_loopback(cnk_conf_bind *bind, const char *host) {
    if (!cnk_conf_is_loopback(host, strlen(host))) return false;

    if (!cnk_conf_bind_has(bind, host) && !strchr(host, ':') && bind->count < CNK_CONF_BIND_HOSTS_MAX)
        snprintf(bind->hosts[bind->count++], CNK_CONF_BIND_HOST_BYTES, "%.15s", host);
    return true;
}

/* An address that cannot be read opens nothing; cnk_conf_check reports it. */
static bool advertises_loopback(const cnk_conf *conf, cnk_conf_bind *bind) {
    const char *text = cnk_conf_text(conf, CNK_CONF_ADVERTISED_ADDR), *scheme_end = strstr(text, "://");
    char host[CNK_CONF_HOST_BYTES];
    uint16_t port;

    if (scheme_end) text = scheme_end + strlen("://");
    return !text[0] || cnk_conf_advertised_parse(text, host, sizeof host, &port, NULL) != 0 ||
           add_if_loopback(bind, host);
}

static bool listeners_stay_on_loopback(const cnk_conf *conf, cnk_conf_bind *bind) {
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    size_t count = 0;
    bool admits_anonymous = false;
    if (!cnk_conf_bool(conf, CNK_CONF_KAFKA_ENABLE) || cnk_conf_listeners(conf, all, &count, NULL) != 0) return true;

    for (const cnk_conf_listener *l = all; l < all + count; l++) {
        if (cnk_conf_lists_listeners(conf) && !add_if_loopback(bind, l->host)) return false;
        if (l->told_host[0] && !add_if_loopback(bind, l->told_host)) return false;
        admits_anonymous |= !cnk_conf_listener_authenticates(conf, l->name, l->protocol);
    }
    return admits_anonymous || cnk_conf_lists_listeners(conf);
}

bool cnk_conf_bind_follows_listeners(const cnk_conf *conf) {
    return cnk_conf_bool(conf, CNK_CONF_KAFKA_ENABLE) && cnk_conf_lists_listeners(conf) &&
           !cnk_conf_text(conf, CNK_CONF_BIND_ADDR)[0] && cnk_conf_int(conf, CNK_CONF_BIND_DEFAULT) != BIND_DEFAULT_ALL;
}

void cnk_conf_bind_decide(const cnk_conf *conf, const cnk_conf_peer *peers, size_t peer_count, cnk_conf_bind *ret) {
    const char *chosen = cnk_conf_text(conf, CNK_CONF_BIND_ADDR);
    *ret = (cnk_conf_bind){.is_loopback_default = true, .count = 2, .hosts = {"127.0.0.1", "::1"}};

    bool stays = !chosen[0] && cnk_conf_int(conf, CNK_CONF_BIND_DEFAULT) != BIND_DEFAULT_ALL &&
                 listeners_stay_on_loopback(conf, ret) && advertises_loopback(conf, ret);

    /* A node may not know yet which peer it is. Where it does, its own address comes first, and so always has room. */
    for (size_t i = 0; stays && i < peer_count; i++)
        if (peers[i].id == cnk_conf_int(conf, CNK_CONF_NODE_ID)) stays = add_if_loopback(ret, peers[i].host);
    for (size_t i = 0; stays && i < peer_count; i++) stays = add_if_loopback(ret, peers[i].host);
    if (stays) return;

    *ret = (cnk_conf_bind){.count = 1};
    snprintf(ret->hosts[0], sizeof ret->hosts[0], "%s", chosen);
}
