/* See protocol_check.h. */
#include "node/wiring/protocol_check.h"

#include <stdio.h>

#include "node/transport/listener_security.h"
#include "node/wiring/node.h"
#include "platform/base/error.h"
#include "replication/cluster/guards.h"

bool cnk_node_protocol_is_implied(const chronik_node *node) {
    const cnk_conf *conf = node->rt.conf;
    const transport_listener *first = node->transport.listeners;

    return node->transport.listener_count > 0 && first->kind == LISTENER_KAFKA &&
           !cnk_transport_listener_is_local(first) && !cnk_conf_lists_listeners(conf) &&
           cnk_conf_int(conf, CNK_CONF_KAFKA_PROTOCOL) == 0;
}

/* A founder that has not registered yet tells its users in its beats. */
static unsigned protocol_of(const chronik_node *node, const cnk_meta_node *member) {
    if (member->listener_count > 0) return member->listeners[0].protocol;

    const cnk_guards *told = cnk_cluster_guards(cnk_broker_cluster(node->rt.broker), member->who.node);
    return told->users.count > 0 ? CNK_CONF_SASL_PLAINTEXT : CNK_CONF_PLAINTEXT;
}

static int refuse(const chronik_node *node, const char *evidence, unsigned lacks, chronik_error *err) {
    static const char *const names[] = {
        [CNK_CONF_PLAINTEXT] = "PLAINTEXT", [CNK_CONF_SSL] = "SSL", [CNK_CONF_SASL_PLAINTEXT] = "SASL_PLAINTEXT"};
    const transport_listener *first = node->transport.listeners;
    const bool is_login = lacks & CNK_CONF_SASL_PLAINTEXT;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s, but port %u would serve other machines without %s. Give this node %s. To serve them all the "
                     "same, set kafka.protocol=%s",
                     evidence, first->local.port, is_login ? "a login" : "TLS",
                     is_login ? "its sasl.users" : "its certificate", names[first->protocol]);
}

int cnk_node_protocol_check(const chronik_node *node, const cnk_meta_image *image, chronik_error *err) {
    if (!cnk_node_protocol_is_implied(node)) return 0;

    const unsigned own = node->transport.listeners[0].protocol;
    if (!image->nodes && image->users && image->users->count > 0 &&
        cnk_transport_listener_admits_strangers(node->transport.listeners))
        return refuse(node, "the data directory has users", CNK_CONF_SASL_PLAINTEXT, err);

    for (size_t i = 0; image->nodes && i < image->nodes->count; i++) {
        const cnk_meta_node *member = &image->nodes->at[i];
        const unsigned lacks = protocol_of(node, member) & ~own;
        char evidence[64];
        if (!lacks) continue;

        snprintf(evidence, sizeof evidence, "node %d has run with %s", (int)member->who.node,
                 lacks & CNK_CONF_SASL_PLAINTEXT ? "SASL" : "TLS");
        return refuse(node, evidence, lacks, err);
    }
    return 0;
}
