/* See voters.h. A voter is ID@HOST:PORT. Its port serves for elections; its other ports are taken to be this node's. Pure. */
#include "platform/conf/voters.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/port.h"
#include "platform/base/put.h"
#include "platform/conf/internal.h"
#include "platform/conf/role.h"

#define PEERS_FORM "ID@host,… with their own ids"

enum { PEERS_BYTES_MAX = 1 << 20, DRAWN_ID_MIN = 1001 };

typedef struct voter {
    long id, port;
    cnk_text host; /* with its brackets */
} voter;

typedef struct quorum {
    const char *at;
    voter voters[CNK_CONF_PEERS_MAX];
    size_t count;
} quorum;

static bool is_given(const cnk_conf *conf, cnk_conf_id id) {
    return cnk_conf_source_of(conf, id) != CNK_CONF_FROM_DEFAULT;
}

/* A directory's id may follow the port. */
static bool read_voter(const char *text, voter *ret) {
    char *end;
    ret->id = strtol(text, &end, 10);
    if (end == text || *end != '@') return false;
    const char *host = end + 1, *colon = host + (*host == '[' ? strcspn(host, "],") : 0);
    colon += strcspn(colon, ":,");
    if (*colon != ':') return false;
    ret->host = (cnk_text){host, (size_t)(colon - host)};
    ret->port = strtol(colon + 1, &end, 10);
    return ret->port > 0 && ret->port <= UINT16_MAX && (!*end || strchr(":, ", *end));
}

static int read_quorum(const char *text, quorum *q, chronik_error *err) {
    for (const char *p = text; *(p += strspn(p, ", ")); p += strcspn(p, ",")) {
        if (q->count == CNK_CONF_PEERS_MAX)
            return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s: a cluster has at most %d nodes", q->at,
                             CNK_CONF_PEERS_MAX);
        voter *v = &q->voters[q->count++];
        if (!read_voter(p, v))
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: give ID@host:port for each node, with commas between them",
                             q->at);
        for (const voter *other = q->voters; other < v; other++)
            if (other->host.len == v->host.len && strncasecmp(other->host.p, v->host.p, v->host.len) == 0)
                return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                                 "%s: nodes on one host need three ports each; name them in CHRONIK_CLUSTER_PEERS, as "
                                 "ID@host:kafka:wal:raft,…",
                                 q->at);
    }
    return 0;
}

static int check_member(const cnk_conf *conf, const cnk_conf_variables *list, const quorum *q, chronik_error *err) {
    const char *id = cnk_conf_variables_value(list, "node.id");
    if (is_given(conf, CNK_CONF_NODE_ID)) id = cnk_conf_text(conf, CNK_CONF_NODE_ID);
    bool member = !id[0];
    for (size_t i = 0; i < q->count; i++) member |= q->voters[i].id == strtol(id, NULL, 10);
    if (member) return 0;
    return cnk_error(
        err, CHRONIK_EUNSUPPORTED, 0,
        "%s: node %.12s is no voter; name all controllers and brokers in CHRONIK_CLUSTER_PEERS, as " PEERS_FORM, q->at,
        id);
}

/* Each node registers its true address later, so any port of a listener will do. */
static long kafka_port(const cnk_conf *conf, const cnk_conf_variables *list) {
    const char *listeners = cnk_conf_variables_value(list, "listeners");
    cnk_conf_entry e, unused;
    while (!is_given(conf, CNK_CONF_KAFKA_PORT) && cnk_conf_entry_next(&listeners, &e)) {
        const char *colon = cnk_memrchr(e.value, ':', e.value_len);
        if (colon && !cnk_conf_entry_find(cnk_conf_variables_value(list, "controller.listener.names"), e.name,
                                          e.name_len, &unused))
            return strtol(colon + 1, NULL, 10);
    }
    return (long)cnk_conf_int(conf, CNK_CONF_KAFKA_PORT);
}

static int set_peers(cnk_conf *conf, const quorum *q, long kafka, chronik_error *err) {
    cnk_writer w;
    cnk_writer_growing(&w, PEERS_BYTES_MAX);
    for (const voter *v = q->voters; v < q->voters + q->count; v++) {
        const long raft = is_given(conf, CNK_CONF_RAFT_PORT) ? (long)cnk_conf_int(conf, CNK_CONF_RAFT_PORT) : v->port;
        cnk_putf(&w, "%s%ld@", w.len ? "," : "", v->id);
        cnk_write_bytes(&w, v->host.p, v->host.len);
        cnk_putf(&w, ":%ld:%ld:%ld", kafka, (long)cnk_conf_int(conf, CNK_CONF_WAL_PORT), raft);
    }
    cnk_write_bytes(&w, "", 1);
    const int rc = w.error
                       ? CHRONIK_ENOMEM
                       : cnk_conf_set(conf, "cluster.peers", (const char *)w.data, CNK_CONF_FROM_AMBIENT, q->at, err);
    cnk_writer_free(&w);
    return rc;
}

/* Kafka keeps three replicas of the offsets by default, so a single broker has to ask for one. The images of Bitnami and of wurstmeister
 * ask for one themselves. There only the id is left as a sign: a single broker has 0 or 1, or one that ZooKeeper has drawn. */
static bool expects_others(const cnk_conf_variables *list) {
    const char *replicas = cnk_conf_variables_value(list, "offsets.topic.replication.factor");
    const long id = strtol(cnk_conf_variables_value(list, "node.id"), NULL, 10);
    if (replicas[0]) return strtol(replicas, NULL, 10) > 1;
    const bool one_by_default = list->of_bitnami || cnk_conf_variables_find(list, "create.topics") ||
                                cnk_conf_variables_find(list, "advertised.host.name");
    return !one_by_default || (id > 1 && id < DRAWN_ID_MIN);
}

/* ZooKeeper and a dynamic quorum do not name the nodes. Several brokers must not become single nodes unnoticed. */
static int check_alone(cnk_conf *conf, cnk_conf_variables *list, bool only_broker, bool began_alone,
                       chronik_error *err) {
    const cnk_conf_variable *servers = cnk_conf_variables_take(list, "controller.quorum.bootstrap.servers");
    const cnk_conf_variable *v = servers ? servers : cnk_conf_variables_take(list, "zookeeper.connect");
    if (!v) return 0;
    const bool several = only_broker || (servers && strchr(servers->value, ',')) || expects_others(list);
    if (several && began_alone)
        return cnk_conf_note(conf, false,
                             "%s suggests several brokers, but %s began as a single node, and shares no topic with "
                             "others; chronik-cluster(7) shows how to add nodes",
                             v->name, cnk_conf_text(conf, CNK_CONF_DATA_DIR));
    if (several)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s does not name the brokers; name them in CHRONIK_CLUSTER_PEERS, as " PEERS_FORM
                         ", or set CHRONIK_CLUSTER_ENABLED=false for a single node",
                         v->name);
    return cnk_conf_note(conf, false,
                         "%s is not used, and this is a single node; for a cluster, name the brokers in "
                         "CHRONIK_CLUSTER_PEERS, as " PEERS_FORM,
                         v->name);
}

int cnk_conf_voters_take(cnk_conf *conf, cnk_conf_variables *list, const cnk_conf_directory *directory,
                         chronik_error *err) {
    const cnk_conf_variable *roles = cnk_conf_variables_take(list, "process.roles");
    const cnk_conf_variable *voters = cnk_conf_variables_take(list, "controller.quorum.voters");
    const bool has_peers = is_given(conf, CNK_CONF_CLUSTER_PEERS) || is_given(conf, CNK_CONF_CLUSTER_PATTERN);
    if (roles && !has_peers && !cnk_conf_list_has(roles->value, "broker"))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "%s: a node that is only a controller must know the brokers; name all nodes in "
                         "CHRONIK_CLUSTER_PEERS, as " PEERS_FORM ", or remove this container",
                         roles->name);
    const char *role = roles && !cnk_conf_variables_value(list, "node.role")[0] ? cnk_conf_role_of(roles->value) : NULL;
    int rc = role ? cnk_conf_set(conf, "node.role", role, CNK_CONF_FROM_AMBIENT, roles->name, err) : 0;
    if (rc) return rc;
    if (has_peers || (is_given(conf, CNK_CONF_CLUSTER_ENABLED) && !cnk_conf_bool(conf, CNK_CONF_CLUSTER_ENABLED)))
        return voters ? cnk_conf_note(conf, false, "%s is not applied, since cluster.peers or cluster.enabled is set",
                                      voters->name)
                      : 0;
    if (directory->began_alone && voters && strchr(voters->value, ','))
        return cnk_conf_note(
            conf, false,
            "%s is not applied, since %s began as a single node; chronik-cluster(7) shows how to add nodes",
            voters->name, cnk_conf_text(conf, CNK_CONF_DATA_DIR));
    if (!voters)
        return check_alone(conf, list, roles && !cnk_conf_list_has(roles->value, "controller"), directory->began_alone,
                           err);
    if (directory->began_alone) return 0;
    quorum q = {.at = voters->name};
    rc = read_quorum(voters->value, &q, err);
    if (!rc) rc = check_member(conf, list, &q, err);
    return rc || q.count < 2 ? rc : set_peers(conf, &q, kafka_port(conf, list), err);
}
