/* What listeners for Kafka clients say to those who come: their protocol, the address that clients are told, who may log in, and
 * whether there is TLS. */
#include "transport/listener_security.h"

#include <stdio.h>
#include <string.h>

#include "auth/auth.h"
#include "base/error.h"
#include "net/certificates.h"
#include "runtime/audit.h"
#include "runtime/state.h"
#include "transport/transport.h"

/* advertised.addr is that of a single listener. Of several it is the host alone, for each has its own port. */
void cnk_transport_listener_set(const cnk_transport *transport, transport_listener *l, const cnk_conf_listener *as) {
    const bool alone = !cnk_conf_lists_listeners(transport->rt->conf);
    snprintf(l->title, sizeof l->title, "%s", as->name);
    l->protocol = as->protocol;
    snprintf(l->told_host, sizeof l->told_host, "%s", as->told_host[0] ? as->told_host : transport->advertised_host);
    l->door.host = l->told_host[0] ? l->told_host : NULL;
    l->door.port = as->told_host[0] ? as->told_port : alone ? transport->advertised_port : 0;
    l->door.login = (as->protocol & CNK_CONF_SASL_PLAINTEXT) != 0;
}

/* ---- who has TLS ------------------------------------------------------------------------------------------------- */

/* Between nodes both sides show certificates. A node that has them takes TLS from others, whatever it speaks itself. */
static int want_nodes_tls(const cnk_transport *transport, bool wanted[CNK_NET_TLS_USES], chronik_error *err) {
    const cnk_conf *c = transport->rt->conf;
    const bool dials = cnk_conf_int(c, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL;
    const bool can = cnk_conf_text(c, CNK_CONF_SSL_KEYSTORE)[0] && cnk_conf_text(c, CNK_CONF_SSL_TRUSTSTORE)[0];
    if (transport->rt->peer_count == 0 ? !(dials && can) : !dials && !can)
        return 0; /* a single node may begin a cluster */
    if (!can)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: TLS between nodes needs certificates; set ssl.keystore.location to this node's, and "
                         "ssl.truststore.location to those of the authorities",
                         cnk_conf_origin(c, CNK_CONF_INTER_BROKER));
    wanted[CNK_NET_TLS_NODES] = true;
    wanted[CNK_NET_TLS_DIALS] = dials;
    return 0;
}

static void log_line(void *rt, int level, const char *text) { cnk_runtime_log(rt, level, "%s", text); }

static int open_certificates(cnk_transport *transport, const bool wanted[CNK_NET_TLS_USES], chronik_error *err) {
    const cnk_net_certificates_options o = {
        .conf = transport->rt->conf, .io = transport->rt->io, .log = log_line, .arg = transport->rt};
    return cnk_net_certificates_open(&o, wanted, err, &transport->certificates);
}

static int read_name_rules(cnk_transport *transport, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc =
        cnk_name_rules_new(cnk_conf_text(transport->rt->conf, CNK_CONF_PRINCIPAL_RULES), &why, &transport->name_rules);
    return rc ? cnk_error(err, rc, 0, "ssl.principal.mapping.rules: %s", why.text) : 0;
}

/* ---- all of it --------------------------------------------------------------------------------------------------- */

int cnk_transport_security_open(cnk_transport *transport, chronik_error *err) {
    const char *users = cnk_conf_text(transport->rt->conf, CNK_CONF_SASL_USERS);
    const cnk_text secret = {(const char *)&transport->rt->identity.cluster_id,
                             sizeof transport->rt->identity.cluster_id};
    unsigned protocols = 0;
    for (size_t i = 0; i < transport->listener_count; i++) protocols |= transport->listeners[i].protocol;
    bool wanted[CNK_NET_TLS_USES] = {[CNK_NET_TLS_CLIENTS] = (protocols & CNK_CONF_SSL) != 0};
    int rc = 0;
    if ((protocols & CNK_CONF_SASL_PLAINTEXT) && users[0]) rc = cnk_users_new(users, secret, err, &transport->users);
    if (!rc) rc = want_nodes_tls(transport, wanted, err);
    if (!rc && wanted[CNK_NET_TLS_CLIENTS]) rc = read_name_rules(transport, err);
    if (!rc && (wanted[CNK_NET_TLS_CLIENTS] || wanted[CNK_NET_TLS_NODES]))
        rc = open_certificates(transport, wanted, err);
    return rc ? rc : cnk_runtime_audit_open(transport->rt, err);
}

void cnk_transport_security_close(cnk_transport *transport) {
    cnk_runtime_audit_close(transport->rt);
    cnk_users_free(transport->users);
    cnk_name_rules_free(transport->name_rules);
    transport->name_rules = NULL;
    cnk_net_certificates_close(transport->certificates);
    transport->certificates = NULL;
    transport->users = NULL;
}
