/* See protections.h. */
#include "node/wiring/protections.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "node/datadir/identity.h"
#include "node/runtime/state.h"
#include "node/transport/listener_security.h"
#include "node/wiring/look.h"
#include "node/wiring/node.h"
#include "platform/base/error.h"
#include "replication/cluster/guards.h"

/* Stored as they are. The first two are the bits of a cnk_conf_protocol. */
enum { TLS = 1, LOGIN = 2, AUTHORIZER = 4 };
_Static_assert(TLS == (int)CNK_CONF_SSL && LOGIN == (int)CNK_CONF_SASL_PLAINTEXT, "a protocol is a set of protections");

/* A founder that has not registered yet tells its users in its beats. */
static unsigned protocol_of(const chronik_node *node, const cnk_meta_node *member) {
    if (member->listener_count > 0) return member->listeners[0].protocol;

    return cnk_cluster_guards(cnk_broker_cluster(node->rt.broker), member->who.node)->users.count > 0 ? LOGIN : 0;
}

static int check_protocol(const chronik_node *node, const char *who, unsigned had, chronik_error *err) {
    static const char *const names[] = {[0] = "PLAINTEXT", [TLS] = "SSL", [LOGIN] = "SASL_PLAINTEXT"};
    const transport_listener *first = node->transport.listeners;
    const unsigned lacks = had & (TLS | LOGIN) & ~(unsigned)first->protocol;
    if (!lacks) return 0;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s has run with %s, but port %u would serve other machines without it. Give this node its %s. "
                     "To drop that protection, set kafka.protocol=%s",
                     who, lacks & LOGIN ? "a login" : "TLS", first->local.port,
                     lacks & LOGIN ? "sasl.users" : "certificate", names[first->protocol]);
}

static int check_protocols(const chronik_node *node, unsigned recorded, chronik_error *err) {
    const cnk_meta_nodes *members = cnk_shard_image(node->rt.shards[0].broker)->nodes;
    int rc = check_protocol(node, "this node", recorded, err);

    for (size_t i = 0; !rc && members && i < members->count; i++) {
        char who[32];
        snprintf(who, sizeof who, "node %d", (int)members->at[i].who.node);
        rc = check_protocol(node, who, protocol_of(node, &members->at[i]), err);
    }
    return rc;
}

static bool serves_other_machines(const cnk_transport *transport) {
    for (const transport_listener *l = transport->listeners; l < transport->listeners + transport->listener_count; l++)
        if (l->kind == LISTENER_KAFKA && !cnk_transport_listener_is_local(l)) return true;
    return false;
}

/* Returns whether the node has ACLs, and no option says anything about them. */
static bool neglects_acls(const chronik_node *node) {
    const cnk_meta_acls *acls = cnk_shard_image(node->rt.shards[0].broker)->acls;
    return acls && acls->count > 0 && cnk_conf_source_of(node->rt.conf, CNK_CONF_AUTHORIZER) == CNK_CONF_FROM_DEFAULT;
}

int cnk_node_protections_keep(chronik_node *node, chronik_error *err) {
    const transport_listener *first = node->transport.listeners;
    const char *dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    if (cnk_node_only_looks(node) || node->transport.listener_count == 0 || first->kind != LISTENER_KAFKA) return 0;

    const unsigned recorded = node->rt.identity.protections;
    const bool is_exposed = serves_other_machines(&node->transport);
    const bool is_implied = cnk_transport_protocol_is_implied(&node->transport);
    const int rc = is_exposed && is_implied ? check_protocols(node, recorded, err) : 0;
    if (rc) return rc;

    const bool lacks_authorizer = (recorded & AUTHORIZER) && !node->rt.authorizer.enforced && neglects_acls(node);
    if (is_exposed && lacks_authorizer && !cnk_shard_checks_acls(node->rt.shards[0].broker))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "this node has run with an authorizer, but would serve other machines without its ACLs. Set "
                         "authorizer.class.name. To drop that protection, set it to the empty text");

    /* What a start on loopback only leaves out stays recorded. */
    unsigned present = first->protocol | (is_implied ? recorded & (TLS | LOGIN) : 0);
    if (node->rt.authorizer.enforced || lacks_authorizer) present |= AUTHORIZER;

    chronik_error why = CHRONIK_ERROR_INIT;
    if (present != recorded && cnk_directory_protections_note(node->rt.io, dir, &node->rt.identity, present, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "cannot record whether the node has TLS, a login and ACLs: %s",
                        why.text);
    return 0;
}
