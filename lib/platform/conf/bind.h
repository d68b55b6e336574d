/* Decides where a node listens. The result holds for every port, except a listener that names its own host.
 *
 *     bind.addr is set                                           that address
 *     kafka.port requires authentication                         all addresses
 *     a listener, advertised address or peer is beyond loopback  all addresses
 *     bind.default=all                                           all addresses
 *     otherwise                                                  loopback
 *
 * A listener of the option `listeners` that has no host counts as beyond loopback. Pure; any thread. */
#ifndef CNK_CONF_BIND_H
#define CNK_CONF_BIND_H

#include "platform/conf/conf.h"

enum { CNK_CONF_BIND_HOSTS_MAX = CNK_CONF_SEEDS_MAX + 2, CNK_CONF_BIND_HOST_BYTES = 64 };

typedef struct cnk_conf_bind {
    bool is_loopback_default; /* then the hosts are 127.0.0.1, ::1, and other loopback addresses that options name */
    size_t count;             /* at least 1 */
    char hosts[CNK_CONF_BIND_HOSTS_MAX][CNK_CONF_BIND_HOST_BYTES]; /* "": all addresses */
} cnk_conf_bind;

/* Fills in the addresses. peers: the nodes of its cluster, from cluster.peers or from the data directory. */
void cnk_conf_bind_decide(const cnk_conf *conf, const cnk_conf_peer *peers, size_t peer_count, cnk_conf_bind *ret);
/* Returns whether the other ports for clients are to have no more addresses than the Kafka listeners, besides loopback. */
bool cnk_conf_bind_follows_listeners(const cnk_conf *conf);
/* Returns whether the host is `localhost` or a loopback address. Other names are not resolved. */
bool cnk_conf_is_loopback(const char *host, size_t len);
/* Returns whether a node with the loopback default listens at this host. */
bool cnk_conf_bind_has(const cnk_conf_bind *bind, const char *host);

#endif
