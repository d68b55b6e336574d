/* GET /admin/status: the nodes, and who leads which partition. As JSON:
 *
 *     {"node_id":1,"leader_id":2,"is_leader":false,
 *      "nodes":[{"node_id":1,"address":"node1:9092","is_leader":false,"up":true,"state":"up",
 *                "role":"all","voter":true,"leaving":false,"version":"0.1.6","free_bytes":1000000}, …],
 *      "waiting":[{"node_id":4,"address":"node4:9092"}, …],
 *      "partitions":[{"topic":"orders","partition":0,"leader":1,"replicas":[1,2,3],"isr":[1,2]}, …],
 *      "damaged_replicas":0,"upgrade_due":false,"security_warnings":["node 3 differs from this node in super.users. …"],
 *      "retention_warnings":[…],"problems":[…],"notes":[…],
 *      "cluster_id":"…","partition_count":1,"unwell_count":1,"leaderless_count":0}
 *
 * read_only_ms: only on a read-only node, the Unix time of its backup.
 * waiting: nodes that have not been let into the cluster. voter and leader_id: of the metadata; -1: unknown. isr: the replicas that are in sync.
 * A waiting node has a "reason" if a rule keeps it out. A node that is leaving has "removal": how far that is, or why it waits.
 * "key" is the fingerprint of a node's key, once the cluster records keys.
 * A node has "halted" while the partitions whose only replica is there are halted.
 * version and free_bytes are null for a node that is down or does not tell them.
 * A partition with a query replica also has "query_node":4,"query_in_sync":true.
 * For people, and with ?partitions=unwell, only partitions that want attention are listed.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/runtime/guards.h"
#include "node/runtime/placement.h"
#include "node/runtime/state.h"
#include "node/runtime/store.h"
#include "node/transport/announce.h"
#include "node/transport/transport.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/level.h"
#include "replication/meta/features.h"
#include "replication/meta/roles.h"
#include "storage/backup/read_only.h"
#include "storage/tier/missing.h"

typedef struct status {
    const cnk_http_request *r;
    const cnk_broker *broker;
    const cnk_meta_image *image;
    int32_t self, leader;
} status;

static int32_t leader_of(const status *s, const cnk_meta_partition *p) { return cnk_placement_leader(s->broker, p); }

/* In a cluster, such a replica is replaced, and counted meanwhile. */
static bool lacks_packs(const status *s, const cnk_meta_partition *p) {
    return !cnk_broker_cluster(s->broker) &&
           cnk_tier_missing_check(cnk_broker_settings(s->broker)->tier, p->stream, NULL) != 0;
}

/* "[1,2]", or "1,2" for people; gives how many there are. */
static void put_replicas(const status *s, const cnk_meta_topic *topic, int32_t number, bool only_in_sync) {
    const cnk_meta_partition *p = &topic->partitions[number];
    int count = 0;
    for (unsigned i = 0; i < p->replica_count; i++) {
        if (only_in_sync && !cnk_placement_in_sync(s->broker, topic, number, p->replicas[i])) continue;
        if (s->r->text)
            cnk_putf(s->r->body, "%s%" PRId32, count++ ? "," : "", p->replicas[i]);
        else
            cnk_json_int(s->r->body, NULL, p->replicas[i]);
    }
}

void cnk_rest_put_placement(cnk_writer *body, const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number) {
    const status s = {.r = &(cnk_http_request){.body = body}, .broker = broker};
    cnk_json_int(body, "leader", leader_of(&s, &topic->partitions[number]));
    cnk_json_array(body, "replicas");
    put_replicas(&s, topic, number, false);
    cnk_json_array_end(body);
    cnk_json_array(body, "isr");
    put_replicas(&s, topic, number, true);
    cnk_json_array_end(body);
}

static void put_query_node(const status *s, const cnk_meta_topic *topic, int32_t number) {
    const cnk_voter *query = cnk_meta_query_node(s->image, topic, number);
    if (query == NULL) return;
    const bool searches =
        cnk_shard_query_searcher(cnk_broker_shard(cnk_api_of(s->r)->rt->broker, 0), topic, number) >= 0;
    cnk_json_int(s->r->body, "query_node", query->node);
    cnk_json_bool(s->r->body, "query_in_sync", searches);
}

static void put_partition(const status *s, const cnk_meta_topic *topic, int32_t number) {
    cnk_json_line(s->r->body);
    cnk_json_object(s->r->body, NULL);
    cnk_json_string(s->r->body, "topic", topic->name);
    cnk_json_int(s->r->body, "partition", number);
    cnk_rest_put_placement(s->r->body, s->broker, topic, number);
    put_query_node(s, topic, number);
    cnk_json_object_end(s->r->body);
}

static bool is_well(const status *s, const cnk_meta_topic *topic, int32_t number) {
    const cnk_meta_partition *p = &topic->partitions[number];
    return cnk_placement_is_whole(s->broker, topic, number) && leader_of(s, p) >= 0 && !lacks_packs(s, p);
}

static size_t count_lacking_packs(const status *s) {
    size_t count = 0;
    for (size_t t = 0; t < s->image->topic_count; t++)
        for (int32_t i = 0; i < s->image->by_name[t]->partition_count; i++)
            count += lacks_packs(s, &s->image->by_name[t]->partitions[i]);
    return count;
}

static void put_partitions(const status *s) {
    const bool only_unwell = cnk_http_arg_number(s->r->arguments, "partitions", 0);
    size_t all = 0, unwell = 0, leaderless = 0;
    cnk_json_array(s->r->body, "partitions");
    for (size_t t = 0; t < s->image->topic_count; t++)
        for (int32_t i = 0; i < s->image->by_name[t]->partition_count; i++, all++) {
            const cnk_meta_topic *topic = s->image->by_name[t];
            const bool well = is_well(s, topic, i);
            unwell += !well;
            leaderless += leader_of(s, &topic->partitions[i]) < 0;
            if (!well || !only_unwell) put_partition(s, topic, i);
        }
    cnk_json_array_end(s->r->body);
    cnk_json_uint(s->r->body, "partition_count", all);
    cnk_json_uint(s->r->body, "unwell_count", unwell);
    cnk_json_uint(s->r->body, "leaderless_count", leaderless);
}

static void put_ailing(const status *s) {
    size_t all = 0, ailing = 0;
    cnk_writer *w = s->r->body;
    for (size_t t = 0; t < s->image->topic_count; t++)
        for (int32_t i = 0; i < s->image->by_name[t]->partition_count; i++, all++) {
            const cnk_meta_topic *topic = s->image->by_name[t];
            const cnk_meta_partition *p = &topic->partitions[i];
            char leader[16] = "none";
            if (is_well(s, topic, i)) continue;
            if (ailing++ == 0)
                cnk_putf(w, "\n%-40s %9s %6s  %s\n", "TOPIC", "PARTITION", "LEADER", "IN SYNC / REPLICAS");
            if (leader_of(s, p) >= 0) snprintf(leader, sizeof leader, "%" PRId32, leader_of(s, p));
            cnk_putf(w, "%-40s %9" PRId32 " %6s  ", topic->name, i, leader);
            put_replicas(s, topic, i, true);
            cnk_put(w, " / ");
            put_replicas(s, topic, i, false);
            cnk_put(w, "\n");
        }
    cnk_putf(w, "\n%zu partition%s, %zu of them with a replica missing or without a leader\n", all, all == 1 ? "" : "s",
             ailing);
}

static size_t led_by(const status *s, int32_t node) {
    size_t count = 0;
    for (size_t t = 0; t < s->image->topic_count; t++)
        for (int32_t i = 0; i < s->image->by_name[t]->partition_count; i++)
            count += leader_of(s, &s->image->by_name[t]->partitions[i]) == node;
    return count;
}

static cnk_condition condition_of(const status *s, int32_t id) {
    const cnk_broker_options *o = cnk_broker_settings(s->broker);
    uint64_t total, usable;
    if (!cnk_broker_node_up(s->broker, id)) return (cnk_condition){0};
    if (cnk_broker_cluster(s->broker)) return cnk_cluster_condition(cnk_broker_cluster(s->broker), id);
    return (cnk_condition){.release = o->release,
                           .free_bytes = o->space(o->hook_arg, &total, &usable) == 0 ? (int64_t)usable : -1};
}

static bool is_halted(const status *s, int32_t id) {
    return cnk_broker_node_up(s->broker, id) && (condition_of(s, id).doubts & CNK_DOUBT_OLDER);
}

static bool is_outdated(const status *s, int32_t id) {
    return cnk_broker_cluster(s->broker) && cnk_cluster_is_outdated(cnk_broker_cluster(s->broker), id);
}

static void put_key(const status *s, const cnk_uuid *key) {
    char fingerprint[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(key, fingerprint);
    if (!cnk_uuid_is_zero(key)) cnk_json_string(s->r->body, "key", fingerprint);
}

static void put_node_end(const status *s, int32_t id) {
    const cnk_meta_node *node = cnk_meta_node_find(s->image, id);
    const cnk_condition c = condition_of(s, id);
    cnk_writer *w = s->r->body;
    char removal[CNK_NODE_REASON_BYTES];
    cnk_json_uint(w, "leads", led_by(s, id));
    if (cnk_broker_removal_state(s->broker, id, removal)) cnk_json_string(w, "removal", removal);
    cnk_json_string(w, "role", cnk_meta_role_name(node ? node->role : CNK_NODE_ALL));
    cnk_json_bool(w, "voter", cnk_broker_node_votes(s->broker, id));
    cnk_json_bool(w, "leaving", node && (node->flags & CNK_NODE_LEAVES));
    if (is_halted(s, id)) cnk_json_bool(w, "halted", true);
    if (node) put_key(s, &node->key);
    if (c.release)
        cnk_json_stringf(w, "version", "%u.%u.%u", c.release / 10000, c.release / 100 % 100, c.release % 100);
    else
        cnk_json_null(w, "version");
    cnk_json_int_or_null(w, "free_bytes", c.release && c.free_bytes >= 0, c.free_bytes);
    cnk_json_object_end(w);
}

static void put_node(const status *s, int32_t id, const char *address) {
    const bool up = cnk_broker_node_up(s->broker, id), leads = id == s->leader;
    if (s->r->text)
        cnk_putf(s->r->body, "%4" PRId32 " %-28s %-6s %6zu%s%s\n", id, address, cnk_broker_node_state(s->broker, id),
                 led_by(s, id), leads ? "  leads the metadata" : "",
                 id != s->self ? ""
                 : leads       ? ", answers here"
                               : "  answers here");
    if (s->r->text) return;
    cnk_json_object(s->r->body, NULL);
    cnk_json_int(s->r->body, "node_id", id);
    cnk_json_string(s->r->body, "address", address);
    cnk_json_bool(s->r->body, "is_leader", leads);
    cnk_json_bool(s->r->body, "up", up);
    cnk_json_string(s->r->body, "state", cnk_broker_node_state(s->broker, id));
    put_node_end(s, id);
}

/* A single node knows no ids of others, so its command names the address. */
static void put_announced(const status *s) {
    cnk_conf_peer peers[CNK_CONF_PEERS_MAX];
    const size_t count = cnk_transport_waiting_list(cnk_api_of(s->r)->transport, peers);
    for (const cnk_conf_peer *p = peers; p < peers + count; p++) {
        const bool v6 = strchr(p->host, ':') != NULL;
        if (s->r->text) {
            cnk_putf(s->r->body, "%4" PRId32 " %s:%u waits to be let in: ", p->id, p->host, p->kafka);
            cnk_putf(s->r->body, "chronikd cluster add-node %s%s%s:%u:%u:%u\n", v6 ? "[" : "", p->host, v6 ? "]" : "",
                     p->kafka, p->wal, p->raft);
        } else {
            cnk_json_object(s->r->body, NULL);
            cnk_json_int(s->r->body, "node_id", p->id);
            cnk_json_stringf(s->r->body, "address", "%s:%u", p->host, p->kafka);
            cnk_json_object_end(s->r->body);
        }
    }
}

/* The node logs its fingerprint only if it speaks TLS with its key. */
static void put_waiting_key(const status *s, const cnk_stranger *waiting, bool is_member) {
    char fingerprint[CNK_UUID_TEXT_SIZE];
    if (cnk_uuid_is_zero(&waiting->key) || cnk_api_of(s->r)->transport->claim.choice != CNK_CHANNEL_KEYS) return;

    cnk_uuid_format(&waiting->key, fingerprint);
    cnk_putf(s->r->body, "     %s has the fingerprint %s. Compare that with the node's log\n",
             is_member ? "It keeps its data, but its new key" : "Its key", fingerprint);
}

static void put_waiting(const status *s) {
    cnk_stranger waiting;
    if (cnk_api_of(s->r)->rt->peer_count == 0) put_announced(s);
    for (size_t it = 0; cnk_broker_waits(s->broker, &it, &waiting);) {
        const int32_t id = waiting.who.node;
        const cnk_meta_node *known = cnk_meta_node_find(s->image, id);
        char reason[CNK_NODE_REASON_BYTES];
        const bool refused = cnk_broker_admission_refused(s->broker, id, reason);
        if (!s->r->text) {
            cnk_json_object(s->r->body, NULL);
            cnk_json_int(s->r->body, "node_id", id);
            cnk_json_stringf(s->r->body, "address", "%s:%u", waiting.host, waiting.kafka);
            put_key(s, &waiting.key);
            if (refused) cnk_json_string(s->r->body, "reason", reason);
            cnk_json_object_end(s->r->body);
            continue;
        }
        cnk_putf(s->r->body, "%4" PRId32 " %s:%u waits to be let in: ", id, waiting.host, waiting.kafka);
        if (refused)
            cnk_putf(s->r->body, "%s\n", reason);
        else
            cnk_putf(s->r->body, "chronikd cluster %s-node %" PRId32 "\n", known ? "replace" : "add", id);
        put_waiting_key(s, &waiting, known && cnk_uuid_equal(&known->who.directory, &waiting.who.directory));
    }
}

static void put_read_only(cnk_http_request *r) {
    const cnk_store *store = &cnk_api_of(r)->rt->store;
    const int64_t ms = cnk_backup_read_only_ms(store->ops, store->self);
    char when[CNK_TIME_TEXT];
    if (ms > 0 && r->text)
        cnk_putf(r->body, "\nThis node is read-only, as of %s\n", cnk_runtime_time_text(ms, when));
    else if (ms > 0)
        cnk_json_int(r->body, "read_only_ms", ms);
}

static void put_upgrade(const status *s) {
    if (!cnk_broker_upgrade_due(s->broker)) return;
    cnk_writer *w = s->r->body;
    cnk_put(w, "\n");
    if (cnk_broker_upgrade_lacks(s->broker, s->image) < 0)
        cnk_put(w, "All nodes run this release. To refuse clear text between them, and end the rollback to 0.1.6: "
                   "chronikd cluster upgrade\n");
    for (size_t i = 0; s->image->nodes && i < s->image->nodes->count; i++) {
        const int32_t id = s->image->nodes->at[i].who.node;
        const cnk_condition c = condition_of(s, id);
        if (c.level >= CNK_META_CLUSTER_LEVEL) continue;
        cnk_putf(w, "New features wait for node %" PRId32 ", which ", id);
        if (c.release)
            cnk_putf(w, "runs %u.%u.%u\n", c.release / 10000, c.release / 100 % 100, c.release % 100);
        else
            cnk_put(w, "is down\n");
    }
}

/* A line for each role that some node has, and one for the voters unless all nodes vote. */
static void put_roles(const status *s, const cnk_members_stats *members) {
    const cnk_meta_nodes *all = s->image->nodes;
    cnk_writer *w = s->r->body;
    size_t undrained = 0;
    if (all == NULL) return;
    if (members->voters < all->count) {
        cnk_put(w, "Voters of the metadata:");
        for (const cnk_meta_node *node = all->at; node < all->at + all->count; node++)
            if (cnk_broker_node_votes(s->broker, node->who.node)) cnk_putf(w, " %" PRId32, node->who.node);
        cnk_put(w, "; the other nodes observe it\n");
    }
    for (unsigned role = CNK_NODE_CONTROLLER; role <= CNK_NODE_QUERY; role++) {
        size_t count = 0;
        for (const cnk_meta_node *node = all->at; node < all->at + all->count; node++) {
            if (node->role != role) continue;
            const bool has_partitions = !cnk_meta_role_stores(node->role) && !node->drained;
            if (count++ == 0) cnk_putf(w, "Role %s:", cnk_meta_role_name(node->role));
            cnk_putf(w, " %" PRId32 "%s", node->who.node, has_partitions ? "*" : "");
            undrained += has_partitions;
        }
        if (count > 0) cnk_put(w, "\n");
    }
    if (undrained > 0)
        cnk_put(w, cnk_meta_lacks_storing_nodes(s->image)
                       ? "* takes partitions until three nodes have the role all or ingest\n"
                       : "* has partitions until other nodes can take them\n");
}

/* The metadata shows a partition whose only disk was replaced just like one that has moved to other nodes. Only the latter gets a leader. */
static bool may_lack_replicas(const status *s, const cnk_meta_topic *topic, const cnk_meta_move *move) {
    const cnk_meta_partition *p = &topic->partitions[move->partition];
    for (unsigned i = 0; i < p->replica_count; i++)
        if (!cnk_broker_node_up(s->broker, p->replicas[i]) ||
            (condition_of(s, p->replicas[i]).doubts & CNK_DOUBT_OLDER))
            return false;
    return move->previous.count == 0 && move->stayed.count == 0 && leader_of(s, p) < 0;
}

static void put_lost_partitions(const status *s) {
    size_t count = 0;
    for (size_t t = 0; t < s->image->held_count; t++)
        for (size_t m = 0; m < s->image->by_id[t]->move_count; m++)
            count += may_lack_replicas(s, s->image->by_id[t], &s->image->by_id[t]->moves[m]);
    if (count > 0 && s->leader >= 0)
        cnk_putf(s->r->body,
                 "\nPartitions that have no leader though their nodes are up: %zu. If their only replica was on a disk "
                 "that was replaced, their records are lost, and this lets them begin empty: chronikd cluster recover "
                 "--empty --yes\n",
                 count);
}

static void put_advice(const status *s) {
    for (size_t i = 0; s->image->nodes && i < s->image->nodes->count; i++) {
        const cnk_meta_node *node = &s->image->nodes->at[i];
        const int id = node->who.node;
        char removal[CNK_NODE_REASON_BYTES];
        if (is_outdated(s, id)) cnk_putf(s->r->body, "\nNode %d " CNK_CLUSTER_OUTDATED_TEXT "\n", id);
        if (cnk_broker_removal_state(s->broker, id, removal)) {
            cnk_putf(s->r->body, "\nN%s\n", removal + 1);
            if (node->flags & CNK_NODE_MAY_STAY) cnk_putf(s->r->body, "To keep it: chronikd cluster cancel %d\n", id);
        } else if (cnk_meta_is_dismissed(s->image, &node->who)) {
            cnk_putf(
                s->r->body,
                "\nNode %d is lost. Start it with an empty data directory, then: chronikd cluster replace-node %d\n",
                id, id);
        }
    }
}

static void put_warning(void *body, const char *subject, const char *sentence) {
    (void)subject;
    cnk_json_string(body, NULL, sentence);
}

/* Monitoring programs rely on all rows, so none is left out. */
static void warn_of_names(const status *s) {
    cnk_api *rest = cnk_api_of(s->r);
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, s->r);
    if (rest->has_told_of_names || !cnk_shard_is_confined(&caller.context)) return;

    for (size_t t = 0; t < s->image->topic_count; t++)
        rest->has_told_of_names |=
            !cnk_runtime_caller_sees(&caller, CNK_RESOURCE_TOPIC, cnk_text_of(s->image->by_name[t]->name));
    if (rest->has_told_of_names)
        cnk_runtime_log(rest->rt, CHRONIK_LOG_WARN,
                        "/admin/status has shown %s the names of other users' topics. With multi.tenant, give tenants "
                        "no ACL on the cluster",
                        caller.principal);
}

int cnk_rest_admin_status(cnk_http_request *r) {
    const cnk_api *rest = cnk_api_of(r);
    const status s = {r, rest->rt->broker, cnk_shard_image(cnk_broker_shard(rest->rt->broker, 0)),
                      rest->rt->identity.node_id, cnk_broker_controller(rest->rt->broker)};
    const cnk_meta_nodes *nodes = s.image->nodes;
    rest->rt->survey(rest->rt);
    warn_of_names(&s);
    if (r->text) {
        cnk_putf(r->body, "%4s %-28s %-6s %6s\n", "NODE", "ADDRESS", "STATE", "LEADS");
    } else {
        cnk_json_object(r->body, NULL);
        cnk_json_int(r->body, "node_id", s.self);
        cnk_json_int(r->body, "leader_id", s.leader);
        cnk_json_bool(r->body, "is_leader", s.leader == s.self);
        cnk_json_array(r->body, "nodes");
    }
    for (size_t i = 0; nodes && i < nodes->count; i++) {
        char address[300];
        snprintf(address, sizeof address, "%s:%u", nodes->at[i].host, (unsigned)nodes->at[i].port);
        put_node(&s, nodes->at[i].who.node, address);
    }
    size_t own = 0;
    while (own + 1 < rest->transport->listener_count && rest->transport->listeners[own].kind != LISTENER_KAFKA) own++;
    if (nodes == NULL)
        put_node(&s, s.self, rest->transport->listener_count > 0 ? rest->transport->listeners[own].text : "");
    if (!r->text) cnk_json_array_end(r->body);
    if (!r->text) cnk_json_array(r->body, "waiting");
    put_waiting(&s);
    if (!r->text) cnk_json_array_end(r->body);
    char cluster[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&rest->rt->identity.cluster_id, cluster);
    cnk_members_stats members;
    cnk_broker_members_get(s.broker, &members);
    if (r->text) {
        cnk_putf(r->body, "\nCluster id: %s\n", cluster);
        put_roles(&s, &members);
        cnk_rest_problems_put(r);
        put_advice(&s);
        put_lost_partitions(&s);
        put_upgrade(&s);
        put_read_only(r);
        put_ailing(&s);
        return 200;
    }
    put_partitions(&s);
    cnk_rest_problems_put(r);
    cnk_json_array(r->body, "security_warnings");
    (void)cnk_runtime_guards_gaps(rest->rt, rest->transport->users, put_warning, r->body);
    cnk_json_array_end(r->body);
    cnk_json_array(r->body, "retention_warnings");
    cnk_runtime_guards_keep_differences(rest->rt, put_warning, r->body);
    cnk_json_array_end(r->body);
    cnk_json_string(r->body, "cluster_id", cluster);
    cnk_json_uint(r->body, "damaged_replicas", members.damaged + count_lacking_packs(&s));
    put_read_only(r);
    cnk_json_bool(r->body, "upgrade_due", cnk_broker_upgrade_due(s.broker));
    cnk_json_finish(r->body);
    return 200;
}
