/* See nodes.h. Pure.
 *
 * The nodes' own keys stand in for a listener's TLS. They cannot stand in for its login or its client certificates, since without
 * cluster.secret the first contact trusts the listed addresses. */
#include "platform/conf/nodes.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/scope.h"

static int check_one(const cnk_conf *conf, const char *listener, chronik_error *err) {
    char name[CNK_CONF_SCOPE_BYTES];
    const size_t len = strcspn(listener, ":");
    const cnk_conf_protocol protocol = (cnk_conf_protocol)cnk_conf_protocol_of(listener, listener, len);
    snprintf(name, sizeof name, "%.*s", (int)len, listener);
    if (cnk_conf_listener_authenticates(conf, name, protocol) && !cnk_conf_text(conf, CNK_CONF_CLUSTER_SECRET)[0])
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "the %s of the listener %.40s does not hold between nodes: give all nodes the same "
                         "CHRONIK_CLUSTER_SECRET, such as from openssl rand -hex 16",
                         protocol & CNK_CONF_SASL_PLAINTEXT ? "login" : "client certificate", name);
    const int64_t between_nodes = cnk_conf_int(conf, CNK_CONF_INTER_BROKER);
    const bool is_encrypted = between_nodes == CNK_CONF_NODES_AUTO || (between_nodes & CNK_CONF_SSL);
    const bool chosen = cnk_conf_source_of(conf, CNK_CONF_INTER_BROKER) > CNK_CONF_FROM_FILE;
    if (!(protocol & CNK_CONF_SSL) || is_encrypted || chosen) return 0;
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                     "the TLS of the listener %.40s does not hold between nodes: set "
                     "CHRONIK_SECURITY_INTER_BROKER_PROTOCOL to auto, or to PLAINTEXT on a trusted network",
                     name);
}

int cnk_conf_check_nodes(const cnk_conf *conf, chronik_error *err) {
    const cnk_conf_guard *g;
    int rc = 0;
    for (size_t i = 0; !rc && (g = cnk_conf_guard_at(conf, i)); i++)
        if (strcmp(g->key, CNK_CONF_NODES_LISTENER) == 0) rc = check_one(conf, g->value, err);
    return rc;
}
