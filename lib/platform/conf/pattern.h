/* Addresses with a node's number in them: {n}, or a sum such as {30092+n}. The node's id is n + 1. Pure. */
#ifndef CNK_CONF_PATTERN_H
#define CNK_CONF_PATTERN_H

#include "platform/conf/conf.h"

enum { CNK_CONF_PATTERN_FOUNDERS = 3 };

/* Returns whether cluster.peers.pattern is set. */
static inline bool cnk_conf_has_pattern(const cnk_conf *conf) {
    return cnk_conf_text(conf, CNK_CONF_CLUSTER_PATTERN)[0] != 0;
}

/* Appends the list that cluster.peers.pattern stands for, with a NUL: CNK_CONF_SEEDS_MAX nodes, and this one if it is a later one.
 * The metadata has the addresses of all others. EINVAL, ENOMEM. */
int cnk_conf_pattern_list(const cnk_conf *conf, cnk_writer *list, chronik_error *err);
/* Sets node.id from the host name, unless it is given, and puts the number into the advertised addresses.
 * Without a pattern it does nothing. EINVAL, ENOMEM. */
int cnk_conf_pattern_apply(cnk_conf *conf, const char *host_name, chronik_error *err);

#endif
