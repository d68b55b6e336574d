/* What options must fit to each other. Pure. */
#include <inttypes.h>
#include <string.h>

#include <chronik/raft.h>

#include "platform/base/error.h"
#include "platform/base/warnings.h"
#include "platform/base/uuid.h"
#include "platform/conf/advertised.h"
#include "platform/conf/internal.h"
#include "platform/conf/listener_check.h"
#include "platform/conf/parts.h"
#include "platform/conf/text.h"

static int check_ports(const cnk_conf *c, chronik_error *err) {
    static const cnk_conf_id ports[] = {CNK_CONF_KAFKA_PORT,    CNK_CONF_HTTP_PORT,       CNK_CONF_METRICS_PORT,
                                        CNK_CONF_REGISTRY_PORT, CNK_CONF_REST_PROXY_PORT, CNK_CONF_SQL_PORT};
    const size_t count = sizeof ports / sizeof ports[0];
    for (size_t i = 0; i < count; i++)
        for (size_t j = i + 1; j < count; j++) {
            const bool http = ports[i] == CNK_CONF_HTTP_PORT || ports[j] == CNK_CONF_HTTP_PORT;
            if (http && !cnk_conf_bool(c, CNK_CONF_HTTP_ENABLE)) continue;
            if (ports[i] == CNK_CONF_KAFKA_PORT &&
                (!cnk_conf_bool(c, CNK_CONF_KAFKA_ENABLE) || cnk_conf_lists_listeners(c)))
                continue;
            if (ports[i] == CNK_CONF_KAFKA_PORT && cnk_conf_text(c, CNK_CONF_LISTENER_NAME)[0] &&
                cnk_conf_source_of(c, ports[j]) == CNK_CONF_FROM_DEFAULT)
                continue; /* Kafka's listener has the default HTTP port, and the node serves without HTTP */
            int64_t a = cnk_conf_int(c, ports[i]), b = cnk_conf_int(c, ports[j]);
            if (a == b && a > 0)
                return cnk_error(err, CHRONIK_EINVAL, 0, "%s and %s are both %" PRId64 "; give each a port of its own",
                                 cnk_conf_option_at(ports[i])->name, cnk_conf_option_at(ports[j])->name, a);
        }
    return 0;
}

/* What a program sets is taken as it stands: its clients may be in the same process. */
static bool from_people(const cnk_conf *c, cnk_conf_id id) {
    cnk_conf_source source = cnk_conf_source_of(c, id);
    return source != CNK_CONF_FROM_DEFAULT && source != CNK_CONF_FROM_PROGRAM && cnk_conf_text(c, id)[0];
}

static int check_addresses(const cnk_conf *c, chronik_error *err) {
    char host[256], buf[CNK_TEXT_SHOWN_MAX];
    uint16_t port;
    if (from_people(c, CNK_CONF_ADVERTISED_ADDR)) {
        int rc = cnk_conf_address(cnk_conf_text(c, CNK_CONF_ADVERTISED_ADDR),
                                  cnk_conf_origin(c, CNK_CONF_ADVERTISED_ADDR), host, sizeof host, &port, err);
        if (rc) return rc;
    }
    const char *bind = cnk_conf_text(c, CNK_CONF_BIND_ADDR), *colon = strchr(bind, ':');
    if (from_people(c, CNK_CONF_BIND_ADDR) && colon && (bind[0] == '[' || colon == strrchr(bind, ':')))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: '%s' has more than an address; give its port as kafka.port",
                         cnk_conf_origin(c, CNK_CONF_BIND_ADDR), cnk_text_show(bind, strlen(bind), buf));
    return cnk_conf_advertised_http_check(cnk_conf_text(c, CNK_CONF_ADVERTISED_HTTP),
                                          cnk_conf_origin(c, CNK_CONF_ADVERTISED_HTTP), err);
}

/* Whoever gives this node an id means one of the list's. */
static int check_node(const cnk_conf *c, const cnk_conf_peer *peers, size_t count, chronik_error *err) {
    const int64_t id = cnk_conf_int(c, CNK_CONF_NODE_ID);
    bool listed = count == 0 || cnk_conf_source_of(c, CNK_CONF_NODE_ID) == CNK_CONF_FROM_DEFAULT;
    for (size_t i = 0; i < count; i++) listed = listed || peers[i].id == id;
    if (listed) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s: no node in cluster.peers has the id %" PRId64
                     "; they are numbered from 1 on, unless the list gives ids, as in 7@node1:9092:9291:5001",
                     cnk_conf_origin(c, CNK_CONF_NODE_ID), id);
}

static int check_admission(const cnk_conf *c, chronik_error *err) {
    const char *expected = cnk_conf_text(c, CNK_CONF_CLUSTER_EXPECT);
    cnk_uuid id;
    if (cnk_conf_int(c, CNK_CONF_CLUSTER_ADMIT) != 0 && !cnk_conf_text(c, CNK_CONF_CLUSTER_SECRET)[0])
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: auto would let any machine in; set cluster.secret on all nodes",
                         cnk_conf_origin(c, CNK_CONF_CLUSTER_ADMIT));
    if (expected[0] && (cnk_uuid_parse(expected, &id) != 0 || cnk_uuid_is_zero(&id)))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: give the 22 characters that 'chronikd cluster status' prints as the cluster's id",
                         cnk_conf_origin(c, CNK_CONF_CLUSTER_EXPECT));
    return 0;
}

static int check_multi_tenant(const cnk_conf *c, chronik_error *err) {
    if (!cnk_conf_bool(c, CNK_CONF_MULTI_TENANT)) return 0;

    if (!cnk_conf_text(c, CNK_CONF_AUTHORIZER)[0])
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "multi.tenant needs an authorizer, or every user may do everything: set "
                         "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    if (cnk_conf_bool(c, CNK_CONF_ALLOW_IF_NO_ACL))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "multi.tenant cannot hold with allow.everyone.if.no.acl.found, which opens each resource "
                         "without an ACL to all users, also the cluster: leave one of them out");
    return 0;
}

/* The authorizer is Kafka's own, by any of its names. Another one would be a class of Java, whose rights would silently not count. */
static int check_rights(const cnk_conf *c, chronik_error *err) {
    static const char *const known[] = {"", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                        "kafka.security.authorizer.AclAuthorizer",
                                        "kafka.security.auth.SimpleAclAuthorizer"};
    const char *name = cnk_conf_text(c, CNK_CONF_AUTHORIZER), *users = cnk_conf_text(c, CNK_CONF_SUPER_USERS);
    char buf[CNK_TEXT_SHOWN_MAX];
    bool found = false;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) found |= strcmp(name, known[i]) == 0;
    if (!found)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s: there is no authorizer '%s'; the one that there is is called %s",
                         cnk_conf_origin(c, CNK_CONF_AUTHORIZER), cnk_text_show(name, strlen(name), buf), known[1]);
    /* Kafka reads them only with an authorizer, so its files and variables may have anything there. */
    const cnk_conf_source lenient = cnk_conf_is_of_kafka(c) ? CNK_CONF_FROM_FILE : CNK_CONF_FROM_AMBIENT;
    if (!name[0] && cnk_conf_source_of(c, CNK_CONF_SUPER_USERS) <= lenient) return 0;
    while (*users) {
        const size_t len = strcspn(users, ";"), blank = strspn(users, " ;");
        if (blank < len && !memchr(users, ':', len))
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: '%s' has no type; write User:%s",
                             cnk_conf_origin(c, CNK_CONF_SUPER_USERS), cnk_text_show(users, len, buf), buf);
        users += len + (users[len] == ';');
    }
    return 0;
}

static int check_heartbeat(const cnk_conf *c, cnk_conf_id heartbeat, cnk_conf_id session, chronik_error *err) {
    if (cnk_conf_source_of(c, heartbeat) == CNK_CONF_FROM_DEFAULT ||
        cnk_conf_int(c, heartbeat) < cnk_conf_int(c, session))
        return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s must be shorter than %s, or members are removed between their heartbeats",
                     cnk_conf_option_at(heartbeat)->name, cnk_conf_option_at(session)->name);
}

int cnk_conf_check(const cnk_conf *c, chronik_error *err) {
    if (cnk_conf_foreign_dir(c) && cnk_conf_source_of(c, CNK_CONF_DATA_DIR) == CNK_CONF_FROM_DEFAULT)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: that is where Kafka keeps its data, which is not touched; give a directory of its own as "
                         "--data-dir",
                         cnk_conf_foreign_dir(c));
    for (cnk_conf_id id = CNK_CONF_SQL_DIALECT; id <= CNK_CONF_SQL_STRICT; id++)
        if (cnk_conf_int(c, id) == 0)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: %s: " CNK_ONE_DIALECT_REFUSAL, cnk_conf_origin(c, id),
                             cnk_conf_option_at(id)->name);
    if (cnk_conf_int(c, CNK_CONF_OFFSETS_RETENTION) == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: offsets.retention.minutes must be at least 1, or -1 for no limit",
                         cnk_conf_origin(c, CNK_CONF_OFFSETS_RETENTION));
    int rc = cnk_conf_check_parts(c, err);
    if (!rc) rc = check_ports(c, err);
    if (!rc) rc = check_addresses(c, err);
    if (!rc) rc = check_heartbeat(c, CNK_CONF_CONSUMER_HEARTBEAT, CNK_CONF_CONSUMER_SESSION, err);
    if (!rc) rc = check_heartbeat(c, CNK_CONF_SHARE_HEARTBEAT, CNK_CONF_SHARE_SESSION, err);
    if (!rc) rc = check_heartbeat(c, CNK_CONF_STREAMS_HEARTBEAT, CNK_CONF_STREAMS_SESSION, err);
    if (!rc) rc = check_rights(c, err);
    if (!rc) rc = check_multi_tenant(c, err);
    if (!rc) rc = check_admission(c, err);
    if (!rc) rc = cnk_conf_check_secrets(c, err);
    if (!rc) rc = cnk_conf_check_links(c, err);
    if (rc) return rc;
    cnk_conf_peer peers[CNK_CONF_PEERS_MAX];
    size_t nodes, secret_count;
    rc = cnk_conf_peers(c, peers, CNK_CONF_PEERS_MAX, &nodes, err);
    if (!rc) rc = check_node(c, peers, nodes, err);
    if (!rc) rc = cnk_conf_check_listeners(c, err);
    cnk_text secrets[CNK_CONF_SECRETS_MAX];
    if (!rc) rc = cnk_conf_secrets(c, secrets, &secret_count, err);
    if (rc) return rc;
    const int64_t replicas = cnk_conf_replicas(c, nodes);
    if (replicas > CHRONIK_RAFT_VOTERS_MAX)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "default.replication.factor is %" PRId64 "; give %d at most",
                         replicas, CHRONIK_RAFT_VOTERS_MAX);
    if (cnk_conf_source_of(c, CNK_CONF_WAL_BUDGET) != CNK_CONF_FROM_DEFAULT && /* else it follows the files */
        cnk_conf_int(c, CNK_CONF_WAL_BUDGET) < 4 * cnk_conf_int(c, CNK_CONF_WAL_ROTATION_SIZE))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "wal.budget.bytes (%s) must hold four files of wal.rotation.size (%s); make it larger, or "
                         "the files smaller",
                         cnk_conf_text(c, CNK_CONF_WAL_BUDGET), cnk_conf_text(c, CNK_CONF_WAL_ROTATION_SIZE));
    return 0;
}
