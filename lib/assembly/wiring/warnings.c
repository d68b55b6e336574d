/* Warnings at the start, each in a line with its remedy: options that do not fit together, and what is open though it should perhaps not be.
 * A node that only its own machine reaches is not open. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "platform/auth/auth.h"
#include "node/runtime/state.h"
#include "node/transport/listener_security.h"
#include "assembly/wiring/node.h"
#include "platform/conf/kafka_rules.h"
#include "platform/conf/listener_options.h"
#include "platform/net/certificates.h"
#include "platform/problem/list.h"
#include "storage/store/store.h"

enum { PLACE_BYTES = 32 };
enum { KEY_BYTES_MIN = 16 }; /* a wrong key is refused at once, and may be tried again */

/* A listener on all addresses has 127.0.0.1 in its text, which would look harmless in a warning. */
static const char *place_of(const transport_listener *l, char buf[PLACE_BYTES]) {
    if (strcmp(l->local.host, "0.0.0.0") != 0 && strcmp(l->local.host, "::") != 0) return l->text;
    snprintf(buf, PLACE_BYTES, "port %u of any address", l->local.port);
    return buf;
}

static void warn_of_listener(chronik_node *node, const transport_listener *l, const char *place) {
    const bool login = l->protocol & CNK_CONF_SASL_PLAINTEXT, tls = l->protocol & CNK_CONF_SSL;
    const bool strangers = !cnk_conf_listener_authenticates(node->rt.conf, l->title, l->protocol);
    if (strangers && l->inner)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "the listener %s of inter.broker.listener.name serves clients at %s without a login: give it a "
                        "protocol with a login, or keep strangers from its port",
                        l->title, place);
    else if (strangers && !node->rt.authorizer.enforced)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "any client that reaches %s may read and write everything: name users in sasl.users, or set "
                        "%s to 127.0.0.1; see chronik-security(7)",
                        place, cnk_conf_lists_listeners(node->rt.conf) ? "the listener's host" : "bind.addr");
    if (login && !tls)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "clients log in at %s without TLS, so their traffic can be read on the network: give a "
                        "certificate as tls.cert",
                        place);
    if (login && !node->rt.authorizer.enforced && (!node->rt.authorizer.restricts || l->door.oauth))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "any user that logs in at %s%s may do everything, even create users: set "
                        "authorizer.class.name, and add ACLs with kafka-acls.sh",
                        place, node->rt.authorizer.restricts ? " with a JWT" : "");
}

/* "": the listener has no key in a file. */
static const char *key_file_of(const transport_listener *l) {
    if (!l->conf || !(l->protocol & CNK_CONF_SSL)) return "";
    return cnk_conf_text(l->conf,
                         cnk_conf_text(l->conf, CNK_CONF_TLS_KEY)[0] ? CNK_CONF_TLS_KEY : CNK_CONF_SSL_KEYSTORE);
}

/* Files of a disk that is no file system have no such rights, and are not found. */
static void warn_of_key(chronik_node *node, const transport_listener *l) {
    const char *path = key_file_of(l);
    struct stat st;
    for (const transport_listener *before = node->transport.listeners; before < l; before++)
        if (strcmp(key_file_of(before), path) == 0) return;
    if (path[0] && stat(path, &st) == 0 && (st.st_mode & S_IROTH))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "every user of this machine can read the private key in %s: chmod o-r %s", path, path);
}

static void warn_of_mechanisms(chronik_node *node, const transport_listener *l) {
    const char *list = l->door.login ? cnk_conf_text(l->conf, CNK_CONF_SASL_MECHANISMS) : "";
    const bool lacks_keys = cnk_conf_list_has(list, "OAUTHBEARER") && !l->door.oauth;
    if (!cnk_conf_list_has(list, "GSSAPI") && !lacks_keys) return;
    const unsigned offered = ~l->door.mechanisms_off;
    cnk_runtime_log(
        &node->rt, CHRONIK_LOG_WARN, "%s leave it out of sasl.enabled.mechanisms. Clients may log in with%s%s%s%s",
        lacks_keys ? "OAUTHBEARER has no keys: set sasl.oauthbearer.jwks.endpoint.url, or" : "GSSAPI is not supported:",
        offered & 1u << CNK_PLAIN ? " PLAIN" : "", offered & 1u << CNK_SCRAM_SHA_256 ? " SCRAM-SHA-256" : "",
        offered & 1u << CNK_SCRAM_SHA_512 ? " SCRAM-SHA-512" : "", l->door.oauth ? " OAUTHBEARER" : "");
}

/* Kafka's files cannot hold sasl.users, and Bitnami's image, whose variables can, offers these mechanisms itself. */
static void warn_of_default_mechanisms(chronik_node *node, const transport_listener *l) {
    if (l->door.login && l->title[0] && cnk_conf_bool(l->conf, CNK_CONF_KAFKA_ENVIRONMENT) &&
        cnk_conf_source_of(l->conf, CNK_CONF_SASL_MECHANISMS) == CNK_CONF_FROM_DEFAULT &&
        !cnk_conf_text(l->conf, CNK_CONF_SASL_USERS)[0])
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "the listener %s offers PLAIN and SCRAM, though Kafka's default is GSSAPI alone: name the "
                        "mechanisms that you want in sasl.enabled.mechanisms",
                        l->title);
}

/* The HTTP port has no options of its own, so turning PLAIN off for each listener does not reach it. */
static void warn_of_http_passwords(chronik_node *node) {
    bool login = false, plain = false;
    for (size_t i = 0; i < node->transport.listener_count; i++) {
        const transport_listener *l = &node->transport.listeners[i];
        login |= l->door.login;
        plain |= l->door.login && !(l->door.mechanisms_off & 1u << CNK_PLAIN);
    }
    if (login && !plain && cnk_conf_bool(node->rt.conf, CNK_CONF_HTTP_ENABLE) &&
        (cnk_conf_mechanisms(node->rt.conf) & 1u << CNK_PLAIN))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "no listener offers PLAIN, but the HTTP port still accepts passwords: to refuse them, set "
                        "sasl.enabled.mechanisms without a listener's prefix, and without PLAIN");
}

static void warn_of_nodes(chronik_node *node) {
    const char *wal = cnk_conf_option_at(CNK_CONF_WAL_PORT)->name, *raft = cnk_conf_option_at(CNK_CONF_RAFT_PORT)->name;
    const bool has_keys = node->transport.claim.choice == CNK_CHANNEL_KEYS && node->transport.keyring.count > 0;
    if (has_keys) return;

    if (node->transport.secrets.count == 0)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "any machine that reaches the ports %s and %s can take part in the cluster: give all nodes the "
                        "same cluster.secret, one after the other; see chronik-cluster(7)",
                        wal, raft);
    else if (!node->rt.identity.founding.proofs)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "nodes without a cluster.secret can take part in the cluster until all nodes have it");

    const bool is_chosen = cnk_conf_int(node->rt.conf, CNK_CONF_INTER_BROKER) != CNK_CONF_NODES_AUTO;
    if (node->transport.has_users && node->transport.claim.choice == CNK_CHANNEL_CLEAR && is_chosen)
        cnk_runtime_log(
            &node->rt, CHRONIK_LOG_WARN,
            "this node speaks to the others without TLS, so their traffic can be read on the network: remove "
            "security.inter.broker.protocol, or close their ports %s and %s to all other machines",
            wal, raft);
}

/* cluster.peers need not name the nodes that were added later. A single node gives 0. */
static size_t cluster_size(const cnk_runtime *rt) {
    const cnk_meta_nodes *all = rt->peer_count > 0 ? cnk_shard_image(rt->shards[0].broker)->nodes : NULL;
    return all && all->count > rt->peer_count ? all->count : rt->peer_count;
}

void cnk_node_warn_of_size(chronik_node *node) {
    const cnk_conf *c = node->rt.conf;
    const size_t size = cluster_size(&node->rt);
    const long long nodes = size > 0 ? (long long)size : 1;
    const long long replicas = cnk_conf_replicas(c, size);
    if (node->rt.peer_count == 1 && size > 1)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "list all nodes in cluster.peers: on an empty disk, this node would start a second cluster");
    if (replicas > nodes)
        cnk_runtime_log(
            &node->rt, CHRONIK_LOG_WARN,
            "default.replication.factor is %lld, so a topic that does not name its own factor cannot be made "
            "until there are %lld nodes: set it to %lld, or add nodes",
            replicas, replicas, nodes);
    if (cnk_conf_lacks_replicas(c, size))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "min.insync.replicas is %s, which is more than a new topic gets. A topic with fewer replicas "
                        "acknowledges a record once all of its own have it",
                        cnk_conf_text(c, CNK_CONF_MIN_INSYNC));
}

/* Kafka starts with these too. */
static void warn_of_options(chronik_node *node) {
    const cnk_conf *c = node->rt.conf;
    if (cnk_conf_int(c, CNK_CONF_MESSAGE_MAX) > cnk_conf_int(c, CNK_CONF_REQUEST_MAX))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "message.max.bytes (%s) is larger than socket.request.max.bytes (%s), and a larger request "
                        "closes its connection: raise that too",
                        cnk_conf_text(c, CNK_CONF_MESSAGE_MAX), cnk_conf_text(c, CNK_CONF_REQUEST_MAX));
    if (cnk_conf_bool(c, CNK_CONF_UNCLEAN_ELECTION))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "unclean.leader.election.enable has no effect: a partition without a majority waits for its "
                        "replicas, or for 'chronikd cluster recover'");
}

static void warn_of_budget(chronik_node *node) {
    const cnk_budget *budget = &node->rt.budget;
    char why[CNK_BUDGET_WARNING_BYTES];
    if (cnk_budget_is_exceeded(budget, node->rt.conf, why))
        cnk_problem_raise(node->rt.problems, CNK_PROBLEM_MEMORY_EXCEEDED, "", "%s", why);
    else if (budget->requests.is_strict)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO,
                        "the memory budget is %llu MiB (memory.bytes), so caches and requests get less memory",
                        (unsigned long long)(budget->bytes >> 20));
}

static void log_warning(void *rt, const char *sentence) { cnk_runtime_log(rt, CHRONIK_LOG_WARN, "%s", sentence); }

void cnk_node_warn(chronik_node *node) {
    const size_t key_len = strlen(cnk_conf_text(node->rt.conf, CNK_CONF_ADMIN_API_KEY));
    bool open = false;
    for (size_t i = 0; i < node->transport.listener_count; i++) {
        const transport_listener *l = &node->transport.listeners[i];
        warn_of_mechanisms(node, l);
        warn_of_default_mechanisms(node, l);
        warn_of_key(node, l);
        if (cnk_transport_listener_is_local(l)) continue;
        char buf[PLACE_BYTES];
        const char *place = place_of(l, buf);
        open = true;
        if (l->kind == LISTENER_KAFKA || l->title[0]) warn_of_listener(node, l, place);
        if ((strcmp(l->name, "http") == 0 || l->kind == LISTENER_SQL) &&
            cnk_conf_bool(node->rt.conf, CNK_CONF_HTTP_OPEN))
            cnk_runtime_log(
                &node->rt, CHRONIK_LOG_WARN,
                "any client that reaches %s may search all topics: leave out http.open, or set bind.addr to 127.0.0.1",
                place);
        if (strcmp(l->name, "http") == 0 && key_len > 0 && key_len < KEY_BYTES_MIN)
            cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                            "any client that reaches %s can guess an admin.api.key of fewer than %d characters: make "
                            "one with openssl rand -hex 24",
                            place, KEY_BYTES_MIN);
    }
    warn_of_options(node);
    warn_of_budget(node);
    cnk_conf_rules_warn(node->rt.conf, cnk_store_wanted(node->rt.conf), log_warning, &node->rt);
    warn_of_http_passwords(node);
    if (open && node->rt.peer_count > 0) warn_of_nodes(node);
    if (node->rt.authorizer.enforced && !node->rt.authorizer.super_users[0] && !node->rt.authorizer.open)
        cnk_runtime_log(
            &node->rt, CHRONIK_LOG_WARN,
            "ACLs are enforced, but no user may create the first one: name a user in super.users, such as User:alice");
}
