/* Calls to the coordinators of groups from any node, while nodes fail. The clients never look for a coordinator.
 *
 * Each node has a client that commits rising offsets for a group of its own, one at a time, and one that reads the offset
 * of any group. Checked:
 *  - a reader gets no offset below the last one that was acknowledged, and none that was never sent (E2, E7);
 *  - a call ends by its deadline, and never with an error that a retry mends (E6);
 *  - when nothing is in the way, every client is answered. */
#include "sim/cluster_world.h"

enum { DEADLINE_MAX_MS = 1000, LATE_MS = 500, EVERY_STEPS = 40 };

typedef struct client {
    bool commits, busy, served;
    int at, group;
    int64_t acked; /* of the group, when the call began */
    cnk_context context;
    cnk_group_call op;
    cnk_coord_topic topic;
    cnk_coord_offset offset;
} client;

typedef struct cluster_groups {
    maker maker;
    client clients[2 * NODES];
    int64_t sent[NODES], acked[NODES];
} cluster_groups;

void cluster_groups_new(sim *t) {
    cluster_groups *x = t->groups = calloc(1, sizeof *x);
    for (int i = 0; i < 2 * NODES; i++) x->clients[i] = (client){.at = i / 2, .commits = i % 2 == 0};
    for (int i = 0; i < NODES; i++) x->acked[i] = -1;
}

static void on_made(cnk_create_topics *op) { ((maker *)op->arg)->busy = false; }

static void run_make(void *arg) {
    maker *m = arg;
    m->topic = (cnk_create_topic){.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .partitions = -1, .replication = -1};
    m->op = (cnk_create_topics){
        .timeout_ms = 1000, .automatic = true, .topics = &m->topic, .topic_count = 1, .done = on_made, .arg = m};
    m->busy = cnk_broker_create_topics(shard_of(&the_sim->nodes[m->at]), &m->op) == CNK_PENDING;
}

static void on_answer(cnk_group_call *op) {
    sim *t = the_sim;
    client *c = op->arg;
    const int error = op->call.head.error != 0 ? op->call.head.error : c->offset.error;
    c->busy = false;
    cnk_broker_group_end(op);
    if (!alive(&t->nodes[c->at]) || t->unclean) return;
    if (cnk_shard_now_ns(shard_of(&t->nodes[c->at])) > c->context.deadline_ns + LATE_MS * SIM_MILLISECOND)
        violation(t, "node %d: a call for a group has outlived its deadline", c->at + 1);
    if (error == CHRONIK_ETIMEDOUT || error == CHRONIK_ECOORDINATORUNAVAILABLE || error == CHRONIK_ESTORAGE) return;
    c->served = true;
    if (error != 0)
        violation(t, "node %d: a call for a group ends with %s", c->at + 1, chronik_error_name(error));
    else if (c->commits)
        t->groups->acked[c->group] = c->offset.offset;
    else if (c->offset.offset < c->acked || c->offset.offset > t->groups->sent[c->group])
        violation(t, "node %d reads offset %lld of group %d, after %lld was acknowledged", c->at + 1,
                  (long long)c->offset.offset, c->group, (long long)c->acked);
}

static void run_call(void *arg) {
    static const char *const names[NODES] = {"a", "b", "c", "d"};
    sim *t = the_sim;
    client *c = arg;
    cnk_shard *shard = shard_of(&t->nodes[c->at]);
    c->group = c->commits ? c->at : (int)any_node(t);
    c->acked = t->groups->acked[c->group];
    c->context =
        (cnk_context){.anywhere = CNK_ANYWHERE_HOST,
                      .deadline_ns = cnk_shard_now_ns(shard) + (1 + below(t, DEADLINE_MAX_MS)) * SIM_MILLISECOND};
    c->offset = (cnk_coord_offset){
        .offset = c->commits ? ++t->groups->sent[c->group] : -1, .timestamp_ms = -1, .metadata = {"", 0}};
    c->topic = (cnk_coord_topic){.name = cnk_text_of(CUT_TOPIC), .offsets = &c->offset, .offset_count = 1};
    c->op = (cnk_group_call){.context = &c->context, .partition = -1, .done = on_answer, .arg = c};
    c->op.call = cluster_group_request(c->commits ? CNK_GROUP_OFFSET_COMMIT : CNK_GROUP_OFFSET_FETCH, names[c->group],
                                       &c->topic);
    c->busy = cnk_broker_group(shard, &c->op) == CNK_PENDING;
}

cnk_group_request cluster_group_request(int kind, const char *group, cnk_coord_topic *topic) {
    return (cnk_group_request){.head = {.kind = kind, .key = cnk_text_of(group)},
                               .version = 7,
                               .member_id = {"", 0},
                               .generation = -1,
                               .retention_ms = -1,
                               .topics = topic,
                               .topic_count = topic ? 1 : 0};
}

void cluster_groups_step(sim *t) {
    cluster_groups *x = t->groups;
    for (int i = 0; i < 2 * t->count; i++) {
        client *c = &x->clients[i];
        node *n = &t->nodes[c->at];
        if (c->busy || !awake(t, n) || !n->ready || n->broker->nodes == NULL || !chance(t, 1, EVERY_STEPS)) continue;
        if (cnk_broker_group_partitions(shard_of(n)) > 0) {
            sim_world_on(n->world, n->home, run_call, c);
        } else if (!x->maker.busy) {
            x->maker.at = c->at;
            sim_world_on(n->world, n->home, run_make, &x->maker);
        }
    }
}

void cluster_groups_until_served(sim *t) {
    const uint64_t until = t->step + HEALING_STEPS;
    for (int i = 0; i < 2 * t->count; i++) t->groups->clients[i].served = false;
    for (int i = 0; i < 2 * t->count; i++)
        while (!t->failed && !t->groups->clients[i].served) {
            cluster_step(t);
            if (t->step > until) violation(t, "node %d reaches no coordinator", i / 2 + 1);
        }
}
