/* State machines on a node that crashes. Three hosts propose, read, snapshot, fall behind, and lose their states.
 *
 * The model is the list of commands by offset. Each APPLY, RESTORE and DONE must agree with it, across all crashes.
 * Elections and lost messages are left to sim_cluster, and to tests/library/test_machine_cluster.py. */
#include <stdio.h>
#include <stdlib.h>

#include "mutations/switches.h"
#include "node/machine/state.h"
#include "sim/node_sim.h"

enum { HOSTS = 3, LIVES = 4, STEPS_MAX = 120, CALLS_MAX = LIVES * STEPS_MAX + HOSTS + 1, STATE_WORDS_MAX = 12 };

typedef struct call {
    enum { PROPOSE, READ, SNAPSHOT } kind;
    int64_t expected;
    int64_t known; /* commands that were known when it began */
    bool applied, refused, answered;
    uint64_t state[STATE_WORDS_MAX];
} call;

typedef struct host {
    chronik_queue *queue;
    chronik_machine *machine;
    bool runs;    /* its last event has not come */
    bool asleep;  /* it takes no events */
    int64_t next; /* survives a crash */
    int open_calls;
} host;

typedef struct sim {
    cnk_rng rng;
    sim_node node;
    cnk_runtime rt; /* as much of one as calls need */
    cnk_runtime_shard shard;
    cnk_client client;
    host hosts[HOSTS];
    call calls[CALLS_MAX];
    uint32_t call_count, log[CALLS_MAX]; /* a command is its call's number */
    int64_t end, snapshot_next;
} sim;

static struct { unsigned long long commands, conflicts, snapshots, restores; } totals;

#define EXPECT(t, condition)                                                                                           \
    ((condition) ? (void)0 : sim_node_wrong(&(t)->node, "line %d: not %s", __LINE__, #condition))

static int below(sim *t, int limit) { return (int)cnk_rng_below(&t->rng, (uint64_t)limit); }
static bool lives(const sim *t) { return !t->node.failed && !sim_node_dead(&t->node); }

/* The state after the commands before `next`. Returns its size, which may be 0. */
static size_t state_at(const sim *t, int64_t next, uint64_t *ret_state) {
    uint64_t hash = 1;
    for (int64_t i = 0; i < next; i++) hash = hash * 1000003 + t->log[i];
    for (uint64_t i = 0; i < STATE_WORDS_MAX; i++) ret_state[i] = hash + i;
    return hash % (STATE_WORDS_MAX * sizeof hash + 1);
}

static void on_apply(sim *t, host *h, chronik_event *event) {
    for (chronik_record r = CHRONIK_RECORD_INIT; lives(t) && chronik_event_record(event, &r) == 1; h->next++) {
        uint32_t number;
        memcpy(&number, r.value, sizeof number);
        call *c = &t->calls[number];
        EXPECT(t, r.offset == h->next && (c->expected < 0 || c->expected == r.offset));
        if (h->next == t->end) {
            EXPECT(t, !c->applied && !c->refused);
            c->applied = true;
            t->log[t->end++] = number;
            totals.commands++;
        }
        EXPECT(t, t->log[h->next] == number);
    }
    EXPECT(t, chronik_event_a(event) == h->next);
}

static void on_restore(sim *t, host *h, const chronik_event *event) {
    uint64_t state[STATE_WORDS_MAX];
    size_t len;
    const void *data = chronik_event_data(event, 0, &len);
    EXPECT(t, chronik_event_a(event) > h->next && chronik_event_a(event) <= t->end);
    h->next = chronik_event_a(event);
    EXPECT(t, state_at(t, h->next, state) == len && memcmp(data, state, len) == 0);
    totals.restores++;
}

static void on_done(sim *t, const host *h, call *c, int error, int64_t a) {
    EXPECT(t, !c->answered);
    c->answered = true;
    if (error == CHRONIK_ECANCELED) {
        EXPECT(t, h->machine == NULL);
    } else if (c->kind == READ) {
        EXPECT(t, error == 0 && c->known <= a && a <= h->next);
    } else if (c->kind == SNAPSHOT) {
        EXPECT(t, error == 0 ? a == c->expected && a > c->known : error == CHRONIK_EEXIST && a >= c->expected);
        if (a > t->snapshot_next) t->snapshot_next = a;
        totals.snapshots += error == 0;
    } else if (error == CHRONIK_ECONFLICT) {
        EXPECT(t, !c->applied && a != c->expected && a <= h->next);
        c->refused = true;
        totals.conflicts++;
    } else {
        EXPECT(t, error == 0 && c->known <= a && a < h->next && &t->calls[t->log[a]] == c);
    }
}

/* Nobody hears a dead node. */
static void take_events(sim *t, host *h) {
    for (chronik_event *event; chronik_queue_poll(h->queue, 0, &event) == 1; chronik_event_free(event)) {
        const int type = chronik_event_type(event), error = chronik_event_error(event);
        sim_node_say(&t->node, "host %d: %s %lld %s", (int)(h - t->hosts), chronik_event_name(event),
                     (long long)chronik_event_a(event), chronik_event_text(event));
        h->open_calls -= type == CHRONIK_EVENT_DONE;
        h->runs = type != CHRONIK_EVENT_APPLY || error == 0;
        EXPECT(t, h->runs || h->open_calls == 0);
        if (!lives(t)) continue;
        if (!h->runs && h->machine) sim_node_wrong(&t->node, "%s", chronik_event_text(event));
        if (h->runs && type == CHRONIK_EVENT_APPLY) on_apply(t, h, event);
        if (type == CHRONIK_EVENT_RESTORE) on_restore(t, h, event);
        if (type == CHRONIK_EVENT_DONE) on_done(t, h, chronik_event_opaque(event), error, chronik_event_a(event));
    }
}

static void host_open(sim *t, host *h) {
    static const char *const settings[] = {"timeout.ms", "3600000", NULL};
    if (below(t, 2)) h->next = 0;
    if (chronik_machine_new(cnk_runtime_node(&t->rt), "m", h->next, settings, h->queue, NULL, NULL, &h->machine))
        abort();
    h->runs = true;
}

static void host_close(host *h) {
    chronik_machine_free(h->machine);
    h->machine = NULL;
}

static void host_call(sim *t, host *h, unsigned kind) {
    const uint32_t number = t->call_count++;
    call *c = &t->calls[number];
    *c = (call){.kind = kind,
                .expected = kind == SNAPSHOT || below(t, 4) == 0 ? h->next : -1,
                .known = kind == SNAPSHOT ? t->snapshot_next : t->end};
    if (kind == PROPOSE) h->open_calls += !chronik_machine_propose(h->machine, &number, sizeof number, c->expected, c);
    if (kind == READ) h->open_calls += !chronik_machine_read(h->machine, c);
    if (kind == SNAPSHOT)
        h->open_calls += !chronik_machine_snapshot(h->machine, h->next, c->state, state_at(t, h->next, c->state), c);
}

static void step(sim *t) {
    host *h = &t->hosts[below(t, HOSTS)];
    const int choice = below(t, 100);
    if (!h->runs)
        host_open(t, h);
    else if (!h->machine || choice < 5)
        host_close(h);
    else if (choice < 15)
        h->asleep = below(t, 3) == 0;
    else
        host_call(t, h, choice < 65 ? PROPOSE : choice < 80 ? READ : SNAPSHOT);
    if (below(t, 2)) sim_world_run(t->node.world, (uint64_t)below(t, below(t, 10) ? 10 : 500) * SIM_MILLISECOND);
    for (h = t->hosts; h < t->hosts + HOSTS; h++)
        if (!h->asleep) take_events(t, h);
}

/* Until every call is answered, and every freed machine has ended. */
static bool settle(sim *t) {
    for (int round = 0; round < 10000; round++) {
        bool busy = false;
        sim_world_run(t->node.world, 10 * SIM_MILLISECOND);
        for (host *h = t->hosts; h < t->hosts + HOSTS; h++) {
            take_events(t, h);
            busy |= h->open_calls > 0 || (h->runs && !h->machine);
        }
        if (!busy) return true;
    }
    return false;
}

static void live(sim *t, bool last) {
    t->shard =
        (cnk_runtime_shard){.rt = &t->rt, .loop = t->node.loops[0], .broker = cnk_broker_shard(t->node.broker, 0)};
    if (!last) sim_world_crash_in(t->node.world, 1 + (uint64_t)below(t, 200));
    for (int n = below(t, STEPS_MAX); n > 0 && lives(t); n--) step(t);
    if (!last) return;
    EXPECT(t, settle(t));
    for (host *h = t->hosts; h < t->hosts + HOSTS && lives(t); h++) {
        if (!h->runs) host_open(t, h);
        host_call(t, h, READ);
    }
    EXPECT(t, settle(t));
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    cnk_rng_seed(&t->rng, run->seed);
    sim_node_init(&t->node, run, &t->rng);
    cnk_machine_piece_bytes = 10 + (size_t)below(t, 30);
    cnk_client_init(&t->client);
    t->rt = (cnk_runtime){.process = cnk_process(),
                          .shards = &t->shard,
                          .shard_count = 1,
                          .client = &t->client,
                          .holders = CNK_RUNTIME_HOLDER,
                          .state = CNK_RUNTIME_READY};
    for (int i = 0; i < HOSTS; i++)
        if (chronik_queue_new(NULL, &t->hosts[i].queue)) abort();
    for (int life = 1; life <= LIVES && !t->node.failed; life++) {
        sim_node_boot(&t->node);
        if (sim_node_open(&t->node)) live(t, life == LIVES);
        sim_node_kill(&t->node);
        for (int i = 0; i < HOSTS; i++) host_close(&t->hosts[i]);
        EXPECT(t, settle(t));
        sim_node_end(&t->node);
        sim_node_free(&t->node);
    }
    for (int i = 0; i < HOSTS; i++) chronik_queue_free(t->hosts[i].queue);
    const bool good = sim_node_over(&t->node);
    free(t);
    return good;
}

static void bug_set(size_t bug) {
    static const enum cnk_broker_bug bugs[] = {CNK_BROKER_BUG_NONE, CNK_BROKER_BUG_MIXED_SNAPSHOTS,
                                               CNK_BROKER_BUG_TRIMS_EARLY};
    cnk_broker_bug = bugs[bug];
}

static void print_totals(void) {
    printf("%llu commands, %llu conflicts, %llu snapshots, %llu restores", totals.commands, totals.conflicts,
           totals.snapshots, totals.restores);
}

int main(int argc, char **argv) {
    static const char *const names[] = {"none", "mixed-snapshots", "trims-early", NULL};
    static const sim_program program = {"sim_machine", 20, names, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
