/* What listeners for Kafka clients say to those who come: their protocol, the address that clients are told, who may log in, and
 * whether there is TLS. */
#include "node/transport/listener_security.h"

#include <stdio.h>
#include <string.h>

#include "platform/auth/auth.h"
#include "broker/oauth/oauth.h"
#include "node/runtime/audit.h"
#include "node/runtime/state.h"
#include "node/transport/transport.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/bind.h"
#include "platform/conf/jaas.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/references.h"
#include "platform/net/certificates.h"
#include "platform/net/keystore.h"

/* advertised.addr is that of a single listener. Of several it is the host alone, for each has its own port; the inner one does not
 * use it. */
void cnk_transport_listener_set(const cnk_transport *transport, transport_listener *l, const cnk_conf_listener *as) {
    const bool alone = !cnk_conf_lists_listeners(transport->rt->conf);
    snprintf(l->title, sizeof l->title, "%s", as->name);
    l->protocol = as->protocol;
    l->inner = as->inner;
    snprintf(l->told_host, sizeof l->told_host, "%s",
             as->told_host[0] || as->inner ? as->told_host : transport->advertised_host);
    l->door.host = l->told_host[0] ? l->told_host : NULL;
    l->door.port = as->told_port || !alone ? as->told_port : transport->advertised_port;
    l->door.login = (as->protocol & CNK_CONF_SASL_PLAINTEXT) != 0;
}

static int read_file(void *rt, const char *path, chronik_error *err, char **ret_bytes, size_t *ret_len) {
    return cnk_net_file_read(((const cnk_runtime *)rt)->io, path, err, ret_bytes, ret_len);
}

static void log_line(void *rt, int level, const char *text) { cnk_runtime_log(rt, level, "%s", text); }

/* ---- logins ------------------------------------------------------------------------------------------------------ */

static int users_new(cnk_transport *transport, const char *list, chronik_error *err, cnk_users **ret_users) {
    const cnk_uuid *secret = &transport->rt->identity.cluster_id;
    if (!list[0]) return 0;
    transport->has_users = true;
    return cnk_users_new(list, (cnk_text){(const char *)secret, sizeof *secret}, err, ret_users);
}

/* As in Kafka, a line without users admits nobody. Kafka has no sasl.users, so beside that option the line changes nothing. */
static int close_plain(transport_listener *l, const char *at, chronik_error *err) {
    if (cnk_conf_source_of(l->conf, CNK_CONF_SASL_USERS) > CNK_CONF_FROM_AMBIENT) return 0;
    cnk_runtime_log(l->transport->rt, CHRONIK_LOG_WARN,
                    "%s names no user, so PLAIN admits nobody there: add user_NAME=\"PASSWORD\", or leave the line out",
                    at);
    return cnk_users_new("", cnk_text_of(""), err, &l->plain_users);
}

static int read_jaas(transport_listener *l, chronik_error *err) {
    int rc = cnk_conf_resolve(l->conf, CNK_CONF_JAAS, read_file, l->transport->rt, err);
    const char *line = cnk_conf_text(l->conf, CNK_CONF_JAAS), *at = cnk_conf_origin(l->conf, CNK_CONF_JAAS);
    if (rc || !line[0]) return rc;
    const size_t size = 2 * strlen(line) + 1;
    char *list = cnk_malloc(size);
    if (!list) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    rc = cnk_conf_jaas_users(line, at, err, list);
    if (!rc && (rc = users_new(l->transport, list, err, &l->plain_users)) == CHRONIK_EINVAL)
        cnk_error(err, rc, 0, "%s: name each user once, with a name and a password of at most %d bytes", at,
                  CNK_USER_BYTES_MAX);
    if (!rc && !list[0]) rc = close_plain(l, at, err);
    cnk_wipe(list, size);
    cnk_free(list);
    l->door.plain_users = l->plain_users;
    return rc;
}

/* Listeners with equal options share a provider. Does nothing unless OAUTHBEARER is offered. */
static int open_provider(cnk_transport *transport, const cnk_conf *conf, chronik_error *err, cnk_oauth **ret_oauth) {
    size_t i = 0;
    if (!(cnk_conf_mechanisms(conf) & 1u << CNK_OAUTHBEARER)) return 0;
    while (i < transport->provider_count && !cnk_oauth_serves(transport->providers[i], conf)) i++;
    if (i == transport->provider_count) {
        const cnk_oauth_options o = {
            .conf = conf, .io = transport->rt->io, .number = i, .log = log_line, .arg = transport->rt};
        const int rc = cnk_oauth_open(&o, err, &transport->providers[i]);
        if (rc) return rc;
        transport->provider_count++;
    }
    *ret_oauth = transport->providers[i];
    return 0;
}

static int open_logins(transport_listener *l, chronik_error *err) {
    l->door.mechanisms_off = ~cnk_conf_mechanisms(l->conf);
    for (int m = 0; m < CNK_MECHANISM_COUNT; m++) l->door.login_valid_ms[m] = cnk_conf_reauth_ms(l->conf, l->title, m);
    const int rc = open_provider(l->transport, l->conf, err, &l->door.oauth);
    return rc || (l->door.mechanisms_off & 1u << CNK_PLAIN) ? rc : read_jaas(l, err);
}

/* ---- TLS --------------------------------------------------------------------------------------------------------- */

static int resolve_tls(cnk_runtime *rt, cnk_conf *conf, chronik_error *err) {
    static const cnk_conf_id ids[] = {CNK_CONF_SSL_KEYSTORE,     CNK_CONF_SSL_KEYSTORE_PASSWORD,
                                      CNK_CONF_SSL_KEYSTORE_KEY, CNK_CONF_SSL_KEYSTORE_CHAIN,
                                      CNK_CONF_TLS_KEY,          CNK_CONF_SSL_KEY_PASSWORD,
                                      CNK_CONF_SSL_TRUSTSTORE,   CNK_CONF_SSL_TRUSTSTORE_PASSWORD,
                                      CNK_CONF_SSL_AUTHORITIES};
    int rc = 0;
    for (size_t i = 0; !rc && i < sizeof ids / sizeof *ids; i++)
        rc = cnk_conf_resolve(conf, ids[i], read_file, rt, err);
    return rc;
}

static bool needs_certificate(const transport_listener *l) {
    return (l->protocol & CNK_CONF_SSL) && cnk_conf_client_auth(l->conf) == CNK_TLS_CLIENTS_REQUIRED;
}

/* The users of a JAAS line cannot log in at the other ports. */
static bool shares_logins(const transport_listener *l) {
    return l->door.login && (!l->plain_users || cnk_conf_mechanisms(l->conf) != 1u << CNK_PLAIN);
}

const transport_listener *cnk_transport_certified_logins(const cnk_transport *transport) {
    const transport_listener *first = NULL;
    for (size_t i = transport->listener_count; i-- > 0;) {
        if (!shares_logins(&transport->listeners[i])) continue;
        first = &transport->listeners[i];
        if (!needs_certificate(first)) return NULL;
    }
    return first;
}

/* The node's ssl.client.auth is for SSL listeners (KIP-684). Without such a listener it can only mean those with logins. Earlier releases
 * applied it to both kinds, and an upgrade must not drop a guard. */
static void settle_client_auth(transport_listener *l) {
    const cnk_transport *transport = l->transport;
    bool has_ssl = false;
    for (size_t i = 0; i < transport->listener_count; i++) has_ssl |= transport->listeners[i].protocol == CNK_CONF_SSL;
    if (!l->door.login || cnk_conf_client_auth(l->conf) == CNK_TLS_CLIENTS_NONE ||
        cnk_conf_listener_sets(l->conf, l->title, CNK_CONF_SSL_CLIENT_AUTH))
        return;
    if (!has_ssl) {
        if (l->title[0] && needs_certificate(l))
            cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN,
                            "the listener %s refuses logins without a client certificate, though Kafka applies "
                            "ssl.client.auth only to SSL listeners; set listener.name.%s.ssl.client.auth to none if a "
                            "login is enough, or to required",
                            l->title, l->title);
        return;
    }
    if (transport->rt->identity.earlier) {
        cnk_runtime_log(
            transport->rt, CHRONIK_LOG_WARN,
            "ssl.client.auth holds for the listener %s only because an earlier release made this data directory; "
            "set listener.name.%s.ssl.client.auth",
            l->title, l->title);
        return;
    }
    cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN,
                    "the listener %s asks for no client certificate: ssl.client.auth applies only to SSL listeners; "
                    "set listener.name.%s.ssl.client.auth to required, or to none if a login is enough",
                    l->title, l->title);
    cnk_conf_client_auth_clear(l->conf);
}

static int open_tls(transport_listener *l, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    l->tls = (cnk_net_tls_use)(CNK_NET_TLS_LISTENER + (l - l->transport->listeners));
    settle_client_auth(l);
    const int rc = cnk_name_rules_new(cnk_conf_text(l->conf, CNK_CONF_PRINCIPAL_RULES), &why, &l->name_rules);
    if (rc) return cnk_error(err, rc, 0, "ssl.principal.mapping.rules: %s", why.text);
    return resolve_tls(l->transport->rt, l->conf, err);
}

/* Gives the node's own ssl.* options to a use. */
static int want(cnk_transport *transport, cnk_net_certificates_options *o, cnk_net_tls_use use, chronik_error *err) {
    const bool first = !transport->tls_conf;
    if (first && cnk_conf_copy(o->conf, &transport->tls_conf))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    o->of_use[use] = transport->tls_conf;
    return first ? resolve_tls(transport->rt, transport->tls_conf, err) : 0;
}

/* Between nodes both sides show certificates. A node that has them can take them from others, whatever it has chosen itself. */
static int want_nodes_tls(cnk_transport *transport, cnk_net_certificates_options *o, chronik_error *err) {
    const bool dials = cnk_conf_int(o->conf, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL;
    const bool can = cnk_conf_has_keystore(o->conf) && cnk_conf_has_truststore(o->conf);
    if (transport->rt->peer_count == 0 ? !(dials && can) : !dials && !can)
        return 0; /* a single node may begin a cluster */
    if (!can)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: TLS between nodes needs certificates; set ssl.keystore.location to this node's, and "
                         "ssl.truststore.location to those of the authorities",
                         cnk_conf_origin(o->conf, CNK_CONF_INTER_BROKER));
    const int rc = want(transport, o, CNK_NET_TLS_NODES, err);
    return rc || !dials ? rc : want(transport, o, CNK_NET_TLS_DIALS, err);
}

static bool trusts_as_node(const transport_listener *l) {
    return !cnk_conf_listener_sets(l->conf, l->title, CNK_CONF_SSL_TRUSTSTORE) &&
           !cnk_conf_listener_sets(l->conf, l->title, CNK_CONF_SSL_AUTHORITIES);
}

/* HTTP takes the node's options if they are complete, else those of the first listener with TLS. But it must not take a login without
 * the certificate that the listeners require with it. */
static int open_certificates(cnk_transport *transport, chronik_error *err) {
    const cnk_conf *c = transport->rt->conf;
    const bool complete = cnk_conf_has_keystore(c) && (cnk_conf_has_truststore(c) || !cnk_conf_client_auth(c));
    cnk_net_certificates_options o = {
        .conf = c, .io = transport->rt->io, .problems = transport->rt->problems, .log = log_line, .arg = transport->rt};
    for (size_t i = transport->listener_count; i-- > 0;) {
        const transport_listener *l = &transport->listeners[i];
        if (l->protocol & CNK_CONF_SSL) o.of_use[CNK_NET_TLS_CLIENTS] = o.of_use[l->tls] = l->conf;
    }
    int rc = want_nodes_tls(transport, &o, err);
    const transport_listener *certified = cnk_transport_certified_logins(transport);
    if (certified && !(complete && cnk_conf_client_auth(c) == CNK_TLS_CLIENTS_REQUIRED && trusts_as_node(certified)))
        o.of_use[CNK_NET_TLS_CLIENTS] = certified->conf;
    else if (!rc && o.of_use[CNK_NET_TLS_CLIENTS] && complete)
        rc = want(transport, &o, CNK_NET_TLS_CLIENTS, err);
    if (rc || (!o.of_use[CNK_NET_TLS_CLIENTS] && !o.of_use[CNK_NET_TLS_NODES])) return rc;
    return cnk_net_certificates_open(&o, err, &transport->certificates);
}

/* ---- all of it --------------------------------------------------------------------------------------------------- */

static int open_listener(transport_listener *l, chronik_error *err) {
    if (cnk_conf_of_listener(l->transport->rt->conf, l->title, &l->conf))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    const int rc = l->door.login ? open_logins(l, err) : 0;
    return rc || !(l->protocol & CNK_CONF_SSL) ? rc : open_tls(l, err);
}

bool cnk_transport_listener_is_local(const transport_listener *l) {
    return cnk_conf_is_loopback(l->local.host, strlen(l->local.host));
}

bool cnk_transport_listener_admits_strangers(const transport_listener *l) {
    return l->kind == LISTENER_KAFKA && !cnk_conf_listener_authenticates(l->transport->rt->conf, l->title, l->protocol);
}

uint16_t cnk_transport_open_port(const cnk_transport *transport) {
    for (const transport_listener *l = transport->listeners; l < transport->listeners + transport->listener_count; l++)
        if (cnk_transport_listener_admits_strangers(l) && !cnk_transport_listener_is_local(l)) return l->local.port;
    return 0;
}

/* Kafka's images ignore the users of their variables too, unless a listener has SASL. */
static int check_users_are_unset(const cnk_transport *transport, chronik_error *err) {
    const cnk_conf *c = transport->rt->conf;
    if (!cnk_conf_bool(c, CNK_CONF_KAFKA_ENABLE) || !cnk_conf_text(c, CNK_CONF_SASL_USERS)[0] ||
        cnk_conf_source_of(c, CNK_CONF_SASL_USERS) == CNK_CONF_FROM_AMBIENT)
        return 0;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s: no listener asks for the users of sasl.users. Give a listener the protocol SASL_SSL or "
                     "SASL_PLAINTEXT, or remove sasl.users",
                     cnk_conf_origin(c, CNK_CONF_SASL_USERS));
}

bool cnk_transport_protocol_is_implied(const cnk_transport *transport) {
    const cnk_conf *c = transport->rt->conf;
    return cnk_conf_bool(c, CNK_CONF_KAFKA_ENABLE) && !cnk_conf_lists_listeners(c) &&
           cnk_conf_int(c, CNK_CONF_KAFKA_PROTOCOL) == 0;
}

/* Only the certificate turns TLS on, so the other options would be ignored without it. */
static int check_tls_is_whole(const cnk_transport *transport, chronik_error *err) {
    const cnk_conf *c = transport->rt->conf;
    const bool asks_clients = cnk_conf_client_auth(c) != 0;
    const cnk_conf_id id = asks_clients ? CNK_CONF_SSL_CLIENT_AUTH : CNK_CONF_TLS_KEY;
    if (!cnk_transport_protocol_is_implied(transport) || transport->listener_count == 0 ||
        (transport->listeners[0].protocol & CNK_CONF_SSL) || (!asks_clients && !cnk_conf_text(c, id)[0]))
        return 0;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s: %s needs TLS, but the node has no certificate. Set tls.cert, or remove the option",
                     cnk_conf_origin(c, id), cnk_conf_option_at(id)->name);
}

/* An anonymous client has no share, so a tenant could leave its login out. */
static int check_tenants_are_known(const transport_listener *l, chronik_error *err) {
    if (!cnk_conf_bool(l->transport->rt->conf, CNK_CONF_MULTI_TENANT) || !cnk_transport_listener_admits_strangers(l))
        return 0;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "multi.tenant needs authentication on every listener, but %s admits anonymous clients: set "
                     "sasl.users, give it the protocol SASL_SSL or SASL_PLAINTEXT, or require client certificates",
                     l->title);
}

int cnk_transport_security_open(cnk_transport *transport, chronik_error *err) {
    bool logins = false;
    int rc = 0;
    for (size_t i = 0; !rc && i < transport->listener_count; i++) {
        rc = open_listener(&transport->listeners[i], err);
        if (!rc) rc = check_tenants_are_known(&transport->listeners[i], err);
        logins |= transport->listeners[i].door.login;
    }

    if (!rc) rc = check_tls_is_whole(transport, err);
    if (!rc && !logins) rc = check_users_are_unset(transport, err);
    if (!rc && logins)
        rc = users_new(transport, cnk_conf_text(transport->rt->conf, CNK_CONF_SASL_USERS), err, &transport->users);
    if (!rc && transport->provider_count == 0) /* for HTTP alone */
        rc = open_provider(transport, transport->rt->conf, err, &transport->providers[0]);
    if (!rc) rc = cnk_conf_resolve(transport->rt->conf, CNK_CONF_DELEGATION_SECRET, read_file, transport->rt, err);
    if (!rc) rc = open_certificates(transport, err);
    return rc ? rc : cnk_runtime_audit_open(transport->rt, err);
}

void cnk_transport_security_close(cnk_transport *transport) {
    cnk_runtime_audit_close(transport->rt);
    cnk_net_certificates_close(transport->certificates);
    cnk_node_key_close(transport->node_key);
    while (transport->provider_count > 0) cnk_oauth_close(transport->providers[--transport->provider_count]);
    cnk_conf_free(transport->tls_conf);
    cnk_users_free(transport->users);
    transport->certificates = NULL;
    transport->node_key = NULL;
    transport->tls_conf = NULL;
    transport->users = NULL;
    for (transport_listener *l = transport->listeners; l < transport->listeners + CNK_CONF_LISTENERS_MAX; l++) {
        cnk_users_free(l->plain_users);
        cnk_name_rules_free(l->name_rules);
        cnk_conf_free(l->conf);
        l->door.plain_users = l->plain_users = NULL;
        l->door.oauth = NULL;
        l->name_rules = NULL;
        l->conf = NULL;
    }
}
