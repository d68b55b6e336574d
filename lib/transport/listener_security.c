/* What listeners for Kafka clients say to those who come: their protocol, the address that clients are told, who may log in, and
 * whether there is TLS. */
#include <stdio.h>
#include <string.h>

#include "auth/auth.h"
#include "base/error.h"
#include "node/internal.h"

/* advertised.addr is that of a single listener. Of several it is the host alone, for each has its own port. */
void cnk_node_door_set(const chronik_node *node, node_listener *l, const cnk_conf_listener *as) {
    const bool alone = !cnk_conf_lists_listeners(node->conf);
    snprintf(l->title, sizeof l->title, "%s", as->name);
    l->protocol = as->protocol;
    snprintf(l->told_host, sizeof l->told_host, "%s", as->told_host[0] ? as->told_host : node->advertised_host);
    l->door.host = l->told_host[0] ? l->told_host : NULL;
    l->door.port = as->told_host[0] ? as->told_port : alone ? node->advertised_port : 0;
    l->door.login = (as->protocol & CNK_CONF_SASL_PLAINTEXT) != 0;
}

/* ---- who has TLS ------------------------------------------------------------------------------------------------- */

/* Between nodes both sides show certificates. A node that has them takes TLS from others, whatever it speaks itself. */
static int want_nodes_tls(const chronik_node *node, bool wanted[NODE_TLS_USES], chronik_error *err) {
    const cnk_conf *c = node->conf;
    const bool dials = cnk_conf_int(c, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL;
    const bool can = cnk_conf_text(c, CNK_CONF_SSL_KEYSTORE)[0] && cnk_conf_text(c, CNK_CONF_SSL_TRUSTSTORE)[0];
    if (node->peer_count == 0 ? !(dials && can) : !dials && !can) return 0; /* a single node may begin a cluster */
    if (!can)
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "%s: nodes show each other certificates; give this one's as ssl.keystore.location, and those of "
            "the authorities as ssl.truststore.location",
            cnk_conf_origin(c, CNK_CONF_INTER_BROKER));
    wanted[NODE_TLS_NODES] = true;
    wanted[NODE_TLS_DIALS] = dials;
    return 0;
}

static int read_name_rules(chronik_node *node, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_name_rules_new(cnk_conf_text(node->conf, CNK_CONF_PRINCIPAL_RULES), &why, &node->name_rules);
    return rc ? cnk_error(err, rc, 0, "ssl.principal.mapping.rules: %s", why.text) : 0;
}

/* ---- all of it --------------------------------------------------------------------------------------------------- */

int cnk_node_doors_open(chronik_node *node, chronik_error *err) {
    const char *users = cnk_conf_text(node->conf, CNK_CONF_SASL_USERS);
    const cnk_text secret = {(const char *)&node->identity.cluster_id, sizeof node->identity.cluster_id};
    unsigned protocols = 0;
    for (size_t i = 0; i < node->listener_count; i++) protocols |= node->listeners[i].protocol;
    bool wanted[NODE_TLS_USES] = {[NODE_TLS_CLIENTS] = (protocols & CNK_CONF_SSL) != 0};
    int rc = 0;
    if ((protocols & CNK_CONF_SASL_PLAINTEXT) && users[0]) rc = cnk_users_new(users, secret, err, &node->users);
    if (!rc) rc = want_nodes_tls(node, wanted, err);
    if (!rc && wanted[NODE_TLS_CLIENTS]) rc = read_name_rules(node, err);
    if (!rc && (wanted[NODE_TLS_CLIENTS] || wanted[NODE_TLS_NODES])) rc = cnk_node_certificates_open(node, wanted, err);
    return rc ? rc : cnk_node_audit_open(node, err);
}

void cnk_node_doors_close(chronik_node *node) {
    cnk_node_audit_close(node);
    cnk_node_logins_free(node);
    cnk_users_free(node->users);
    cnk_name_rules_free(node->name_rules);
    node->name_rules = NULL;
    cnk_node_certificates_close(node);
    node->users = NULL;
}
