/* cluster.admit=auto in sim_cluster. New nodes and lost disks get a command only if the status asks for it.
 * In the scenes, disks are only unmounted, and come back. Checked, also afterwards: a node is not replaced
 *  - if it has a partition's only replica, also by a command without the further word;
 *  - if a second disk goes a moment later, while the leader still believes in its majority;
 *  - by a directory that has stopped asking. */
#include "broker/controller/admission.h"
#include "replication/cluster/internal.h"
#include "sim/cluster_world.h"

enum { ASK_STEPS = 20, AWAY_STEPS = 3000 /* longer than silence and admission together */ };

typedef struct question {
    const node *to;
    cnk_voter who;
} question;

static void run_question(void *arg) {
    const question *q = arg;
    if (cnk_broker_cluster(q->to->broker) == NULL) return;
    const cnk_meta_node *at = &cnk_broker_settings(q->to->broker)->addresses[q->who.node - 1];
    cnk_stranger s = {.who = q->who, .kafka = at->port, .proven = true};
    memcpy(s.host, at->host, sizeof s.host);
    cnk_cluster_stranger_heard(cnk_broker_cluster(q->to->broker), &s);
}

/* Asks all nodes that it reaches. True: one of them has this directory in its metadata. */
static bool ask(sim *t, cnk_voter who) {
    for (const node *n = t->nodes; n < t->nodes + t->count; n++) {
        if (!awake(t, n) || n->broker == NULL || t->cut[who.node - 1][n->index]) continue;
        const cnk_meta_node *known = cnk_meta_node_find(shard_of(n)->image, who.node);
        if (known && cnk_uuid_equal(&known->who.directory, &who.directory)) return true;
        sim_world_on(n->world, 0, run_question, &(question){n, who});
    }
    return false;
}

void cluster_admission_ask(sim *t) {
    node *n = &t->nodes[t->replaced.node];
    if (!t->replaced.waits || !ask(t, voter(n->index, n->disks))) return;
    t->replaced.waits = false;
    n->back_at = t->step;
}

bool cluster_admission_needs_command(const sim *t) {
    char reason[CNK_NODE_REASON_BYTES];
    for (const node *n = t->nodes; t->replaced.waits && n < t->nodes + t->count; n++)
        if (awake(t, n) && n->ready && cnk_broker_admission_refused(n->broker, t->replaced.node + 1, reason) &&
            strstr(reason, "is moving from two replicas"))
            return true;
    return false;
}

static void unmount(sim *t, node *n) {
    trace(t, "node %d restarts without its disk", n->index + 1);
    cluster_shut(t, n, SIM_CRASH_POWER);
    n->back_at = UINT64_MAX;
}

static void ask_in_vain(sim *t, uint64_t steps) {
    for (const uint64_t until = t->step + steps; t->step < until && !t->failed; cluster_steps(t, ASK_STEPS))
        for (const node *n = t->nodes; n < t->nodes + t->count; n++)
            if (n->back_at == UINT64_MAX && ask(t, voter(n->index, n->disks + 1)))
                violation(t, "node %d is replaced, though its disk is needed", n->index + 1);
}

/* A node that was replaced is refused, so the cluster would not come together. */
static void mount_all(sim *t) {
    for (int i = 0; i < t->count; i++) t->nodes[i].back_at = 0;
}

static void on_commanded(void *arg, int code, const char *text) {
    (void)arg, (void)code, (void)text; /* the metadata tells */
}

static void run_command(void *arg) {
    const question *q = arg;
    (void)cnk_broker_change_node(q->to->broker, CNK_NODE_REPLACE, q->who.node, 0, on_commanded, NULL);
}

static void only_replica(sim *t, node *n) {
    const lane *l = &t->lanes[below(t, LANES)];
    while (t->move.busy && !t->failed) cluster_step(t);
    for (int i = 0; i < REPLICAS; i++) t->move.nodes[i] = (n->index + i) % t->count + 1;
    cluster_until_moved(t, l, 1);
    unmount(t, n);
    for (const node *at = t->nodes; at < t->nodes + t->count; at++) {
        ask_in_vain(t, AWAY_STEPS / (unsigned)t->count);
        if (awake(t, at) && at->ready) sim_world_on(at->world, 0, run_command, &(question){at, {.node = n->index + 1}});
    }
    ask_in_vain(t, AWAY_STEPS / 10);
    mount_all(t);
    cluster_until_moved(t, l, REPLICAS);
}

static void two_disks(sim *t, node *n) {
    node *second = &t->nodes[(n->index + 1) % t->count];
    unmount(t, n);
    ask_in_vain(t, below(t, 280));                  /* less than an admission takes */
    second->still_until = t->step + AWAY_STEPS / 2; /* its connections stay open */
    ask_in_vain(t, AWAY_STEPS / 2 - ASK_STEPS);
    unmount(t, second);
    ask_in_vain(t, AWAY_STEPS / 2);
    mount_all(t);
}

static void stops_asking(sim *t, node *n) {
    unmount(t, n);
    ask_in_vain(t, 1 + below(t, 150));
    cluster_steps(t, AWAY_STEPS);
    const node *other = &t->nodes[(n->index + 1) % t->count];
    const cnk_voter own = voter(n->index, n->disks);
    if (alive(other) &&
        !cnk_uuid_equal(&cnk_meta_node_find(shard_of(other)->image, own.node)->who.directory, &own.directory))
        violation(t, "node %d is replaced by a directory that has stopped asking", own.node);
    mount_all(t);
}

void cluster_admission_scenes(sim *t) {
    static void (*const scenes[])(sim *, node *) = {only_replica, two_disks, stops_asking};
    node *n = &t->nodes[any_node(t)];
    scenes[below(t, sizeof scenes / sizeof scenes[0])](t, n);
    cluster_until_well(t, -1, "after disks were mounted again");
    for (int l = 0; l < LANES && !t->failed; l++) cluster_read_all(t, &t->lanes[l]);
}
