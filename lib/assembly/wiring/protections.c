/* See protections.h. */
#include "assembly/wiring/protections.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "node/datadir/identity.h"
#include "node/runtime/state.h"
#include "node/transport/listener_security.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/node.h"
#include "platform/base/error.h"
#include "replication/cluster/guards.h"

/* Stored as they are. The first two are the bits of a cnk_conf_protocol. */
enum { TLS = 1, LOGIN = 2, AUTHORIZER = 4, CERTIFICATES = 8 };
_Static_assert(TLS == (int)CNK_CONF_SSL && LOGIN == (int)CNK_CONF_SASL_PLAINTEXT, "a protocol is a set of protections");

/* A founder that has not registered yet tells its users in its beats. */
static unsigned protocol_of(const chronik_node *node, const cnk_meta_node *member) {
    if (member->listener_count > 0) return member->listeners[0].protocol;

    return cnk_cluster_guards(cnk_broker_cluster(node->rt.broker), member->who.node)->users.count > 0 ? LOGIN : 0;
}

/* Client certificates do instead of a login. `evidence` lacks its last words, which name the protection. */
static int check_protocol(const chronik_node *node, const char *evidence, unsigned had, chronik_error *err) {
    static const char *const names[] = {[0] = "PLAINTEXT", [TLS] = "SSL", [LOGIN] = "SASL_PLAINTEXT"};
    const transport_listener *first = node->transport.listeners;
    const unsigned has = first->protocol | (cnk_transport_listener_admits_strangers(first) ? 0 : LOGIN);
    const unsigned lacks = had & (TLS | LOGIN) & ~has;
    if (!lacks) return 0;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s %s, but this node's port %u would serve other machines without it. Give this node its %s. To "
                     "drop that protection, set kafka.protocol=%s",
                     evidence, lacks & LOGIN ? "a login" : "TLS", first->local.port,
                     lacks & LOGIN ? "sasl.users" : "certificate", names[first->protocol]);
}

/* Stored users are the only sign of a login in a directory of 0.1.6. */
static int check_protocols(const chronik_node *node, unsigned recorded, chronik_error *err) {
    const cnk_meta_image *image = cnk_shard_image(node->rt.shards[0].broker);
    int rc = check_protocol(node, "this node has run with", recorded, err);
    if (!rc && image->users && image->users->count > 0) rc = check_protocol(node, "stored users need", LOGIN, err);

    for (size_t i = 0; !rc && image->nodes && i < image->nodes->count; i++) {
        char evidence[48];
        snprintf(evidence, sizeof evidence, "node %d has run with", (int)image->nodes->at[i].who.node);
        rc = check_protocol(node, evidence, protocol_of(node, &image->nodes->at[i]), err);
    }
    return rc;
}

static bool serves_other_machines(const cnk_transport *transport) {
    for (const transport_listener *l = transport->listeners; l < transport->listeners + transport->listener_count; l++)
        if (l->kind == LISTENER_KAFKA && !cnk_transport_listener_is_local(l)) return true;
    return false;
}

/* Returns the protections that no option of this start gives up. The authorizer goes with a login that is given up. */
static unsigned unmentioned(const chronik_node *node) {
    const transport_listener *first = node->transport.listeners;
    const bool is_implied = cnk_transport_protocol_is_implied(&node->transport);
    unsigned set = is_implied ? TLS | LOGIN : 0;

    const bool drops_login =
        !is_implied && (node->rt.identity.protections & LOGIN) && cnk_transport_listener_admits_strangers(first);
    if (!drops_login && cnk_conf_source_of(node->rt.conf, CNK_CONF_AUTHORIZER) == CNK_CONF_FROM_DEFAULT)
        set |= AUTHORIZER;

    if ((is_implied || first->protocol == CNK_CONF_SSL) && cnk_transport_listener_admits_strangers(first) &&
        cnk_conf_source_of(first->conf, CNK_CONF_SSL_CLIENT_AUTH) == CNK_CONF_FROM_DEFAULT)
        set |= CERTIFICATES;
    return set;
}

static int check(const chronik_node *node, unsigned kept, chronik_error *err) {
    if (kept & CERTIFICATES)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "this node has required client certificates, but would serve other machines without them. Set "
                         "ssl.client.auth=required. To drop that protection, set it to none");

    if ((kept & AUTHORIZER) && !cnk_shard_checks_acls(node->rt.shards[0].broker))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "this node has run with an authorizer, but would serve other machines without it. Set "
                         "authorizer.class.name. To drop that protection, set it to the empty text");

    return cnk_transport_protocol_is_implied(&node->transport) ? check_protocols(node, kept, err) : 0;
}

int cnk_node_protections_keep(chronik_node *node, chronik_error *err) {
    const transport_listener *first = node->transport.listeners;
    const char *dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    if (cnk_node_only_looks(node) || node->transport.listener_count == 0 || first->kind != LISTENER_KAFKA) return 0;

    const unsigned recorded = node->rt.identity.protections, kept = recorded & unmentioned(node);
    const int rc = serves_other_machines(&node->transport) ? check(node, kept, err) : 0;
    if (rc) return rc;

    /* What a start on loopback only leaves out stays recorded. */
    unsigned present = kept | first->protocol | (node->rt.authorizer.enforced ? AUTHORIZER : 0);
    if (first->protocol == CNK_CONF_SSL && !cnk_transport_listener_admits_strangers(first)) present |= CERTIFICATES;

    chronik_error why = CHRONIK_ERROR_INIT;
    if (present != recorded && cnk_directory_protections_note(node->rt.io, dir, &node->rt.identity, present, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "cannot record whether the node has TLS, a login and ACLs: %s",
                        why.text);
    return 0;
}
