/* Proves streams groups by simulation. Members join, leave, and come back in other processes. They start tasks at once,
 * and stop them late. Answers get lost, and the broker crashes between and within calls. program.h has the options.
 *
 *  - an active task runs in one member, and no process runs a task twice;
 *  - no task runs while a topic is missing;
 *  - when all is calm, each task runs with its standbys, the active ones are balanced, and all members know the endpoints. */
#include <stdio.h>

#include "broker/coord/streams_request.h"
#include "sim/bugs.h"
#include "sim/node_sim.h"

enum { MEMBERS = 6, PROCESSES = 3, PARTITIONS = 4, TASKS = 2 * PARTITIONS, ROUNDS = 4, EVENTS = 80, CALM_BEATS = 3 };
enum { NONE, ACTIVE, STANDBY };

/* Subtopology 0 reads x and has the changelog z. Subtopology 1 reads y. */
static const char topology[] = "\0\0\0\0\3"
                               "\0020\2\2x\1\2\2z\0\0\0\0\0\0\1\0\1\1\1\0"
                               "\0021\2\2y\1\1\1\1\1\0"
                               "\0";

typedef struct member {
    bool alive;
    char id[16];
    int32_t process, epoch, endpoint_epoch;
    int32_t located; /* active partitions in its last list of endpoints */
    uint8_t runs[TASKS], told[TASKS];
} member;

static struct sim {
    cnk_rng rng;
    sim_node node;
    member members[MEMBERS];
    int32_t standbys, births;
    bool ready, up, busy;
    int started;
    cnk_group_call group;
    cnk_streams_heartbeat beat;
    cnk_assigned owned[CNK_TASK_ROLES][TASKS];
    cnk_create_topics make;
} t;

static struct { unsigned long long starts, promotions; } totals;
static const cnk_context context;

#include "sim/caller.h"

OPERATION(group, cnk_broker_group)
OPERATION(make, cnk_broker_create_topics)

static cnk_text digit(ptrdiff_t n) { return (cnk_text){&"0123456789"[n], 1}; }
static bool is_static(const member *m) { return (m - t.members) % 2; }

static void create(const char *name) {
    static cnk_create_topic one;
    t.make = (cnk_create_topics){
        .topics = &one, .topic_count = 1, .automatic = true, .context = &context, .timeout_ms = 30000};
    one = (cnk_create_topic){.name = cnk_text_of(name), .partitions = -1, .replication = -1};
    EXPECT(call(run_make, &one.error, NULL) == 0);
}

static void report(const member *m) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) t.beat.owned[role].at = t.owned[role];
    for (int32_t task = 0; task < TASKS; task++) {
        if (m->runs[task] == NONE) continue;
        cnk_assignment *set = &t.beat.owned[m->runs[task] - ACTIVE];
        set->at[set->count++] = (cnk_assigned){cnk_topology_key(digit(task / PARTITIONS)), task % PARTITIONS, 0};
    }
}

static int ask(const member *m, int32_t epoch, bool reports) {
    const bool joins = epoch == CNK_MEMBER_JOINS;
    cnk_broker_group_end(&t.group);
    t.beat = (cnk_streams_heartbeat){.endpoint_epoch = m->endpoint_epoch};
    if (joins) t.beat.topology = (cnk_text){topology, sizeof topology - 1};
    if (joins) t.beat.process.id = t.beat.process.host = digit(m->process);
    if (joins || reports) report(m);
    t.group = (cnk_group_call){.context = &context,
                               .partition = -1,
                               .call = {.head = {.kind = CNK_GROUP_MEMBER_HEARTBEAT, .key = cnk_text_of("app")},
                                        .type = CNK_GROUP_STREAMS,
                                        .member_id = cnk_text_of(m->id),
                                        .generation = epoch,
                                        .rebalance_timeout_ms = joins ? INT32_MAX : -1,
                                        .more = &t.beat}};
    if (is_static(m)) t.group.call.instance_id = digit(m - t.members);
    const int rc = call(run_group, &t.group.call.head.error, &t.group.call.head.arena);
    sim_node_say(&t.node, "%s in process %d, epoch %d: %d", m->id, (int)m->process, (int)epoch, rc);
    return rc;
}

static void start_task(member *m, int32_t task, uint8_t role) {
    EXPECT(t.ready && m->told[task] == NONE);
    for (const member *other = t.members; other < t.members + MEMBERS; other++) {
        if (other == m || other->runs[task] == NONE) continue;
        EXPECT(other->process != m->process);
        EXPECT(role != ACTIVE || other->runs[task] != ACTIVE);
    }
    totals.starts += m->runs[task] == NONE;
    totals.promotions += m->runs[task] == STANDBY && role == ACTIVE;
    m->runs[task] = m->told[task] = role;
}

static void hear(member *m) {
    const struct cnk_streams_answer *a = &t.beat.ret;
    m->epoch = t.group.call.ret_generation;
    m->endpoint_epoch = a->endpoint_epoch;
    if (a->endpoints) m->located = 0;
    for (size_t i = 0; a->endpoints && i < a->endpoint_count; i++)
        for (size_t n = 0; n < a->endpoints[i].active.count; n++) m->located += a->endpoints[i].active.at[n].count;
    EXPECT(t.ready == (a->incomplete == NULL));
    if (!t.group.call.heartbeat.ret_has_assignment) return;
    memset(m->told, NONE, TASKS);
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        for (size_t n = 0; n < a->tasks[role].count; n++) {
            const cnk_numbered *s = &a->tasks[role].at[n];
            for (int32_t i = 0; i < s->count; i++)
                start_task(m, (s->name.p[0] - '0') * PARTITIONS + s->numbers[i], (uint8_t)(ACTIVE + role));
        }
}

static void stop_tasks(member *m) {
    m->epoch = CNK_MEMBER_JOINS;
    memset(m->runs, NONE, TASKS);
    memset(m->told, NONE, TASKS);
}

static void beat(member *m, bool calm) {
    const bool reports = calm || below(4) > 0;
    if (calm || below(2)) memcpy(m->runs, m->told, TASKS);
    const int rc = ask(m, m->epoch, reports);
    if (rc == CHRONIK_EFENCEDMEMBER) stop_tasks(m);
    EXPECT(rc == 0 || rc == CHRONIK_EFENCEDMEMBER);
    if (rc == 0 && (calm || below(8) > 0)) hear(m);
}

static void start_member(member *m) {
    *m = (member){.alive = true, .process = below(PROCESSES)};
    snprintf(m->id, sizeof m->id, "m%d", (int)t.births++);
    beat(m, false);
}

static void stop_member(member *m) {
    const bool pauses = is_static(m) && below(2);
    stop_tasks(m);
    m->alive = false;
    const int rc = ask(m, pauses ? CNK_MEMBER_PAUSES : CNK_MEMBER_LEAVES, false);
    EXPECT(rc == 0 || rc == CHRONIK_EUNKNOWNMEMBER);
    if (pauses) start_member(m);
}

static bool is_settled(void) {
    cnk_broker_group_end(&t.group);
    t.group = (cnk_group_call){
        .context = &context, .partition = -1, .call.head = {.kind = CNK_GROUP_DESCRIBE, .key = cnk_text_of("app")}};
    EXPECT(call(run_group, &t.group.call.head.error, &t.group.call.head.arena) == 0);
    return t.group.call.ret_state == CNK_COORD_STABLE || t.group.call.ret_state == CNK_COORD_EMPTY;
}

static void check_calm(void) {
    int32_t alive = 0, processes = 0, in_process[PROCESSES] = {0}, copies[TASKS][STANDBY + 1] = {{0}};
    for (const member *m = t.members; m < t.members + MEMBERS; m++) alive += m->alive;
    if (alive == 0) return;
    for (const member *m = t.members; m < t.members + MEMBERS; m++) {
        int32_t active = 0;
        if (!m->alive) continue;
        processes += in_process[m->process]++ == 0;
        for (size_t task = 0; task < TASKS; task++) {
            copies[task][m->runs[task]]++;
            active += m->runs[task] == ACTIVE;
        }
        EXPECT(active == TASKS / alive || active == TASKS / alive + 1);
        EXPECT(m->located == TASKS);
    }
    const int32_t standbys = t.standbys < processes ? t.standbys : processes - 1;
    for (size_t task = 0; task < TASKS; task++)
        EXPECT(copies[task][ACTIVE] == 1 && copies[task][STANDBY] == (task < PARTITIONS ? standbys : 0));
}

static void play_round(void) {
    for (int i = 0; i < EVENTS; i++) {
        member *m = &t.members[below(MEMBERS)];
        if (!m->alive && below(3) == 0) start_member(m);
        if (m->alive && below(10) == 0) stop_member(m);
        if (m->alive) beat(m, false);
    }
    create("z");
    t.ready = true;
    for (int tries = 0, calm = 0; calm < CALM_BEATS && !t.node.failed; tries++) {
        EXPECT(tries < TRIES_MAX);
        for (member *m = t.members; m < t.members + MEMBERS; m++)
            if (m->alive) beat(m, true);
        calm = is_settled() ? calm + 1 : 0;
        if (t.up) sim_world_run(t.node.world, 10 * SIM_MILLISECOND);
    }
    check_calm();
}

static bool run_seed(sim_run *run) {
    memset(&t, 0, sizeof t);
    cnk_rng_seed(&t.rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 1071);
    sim_node_init(&t.node, run, &t.rng);
    t.standbys = 1 + below(2);
    const cnk_broker_config_row configs[] = {
        {.name = "group.streams.initial.rebalance.delay.ms", .value = "10", .set = true},
        {.name = "group.streams.num.standby.replicas", .value = t.standbys == 1 ? "1" : "2", .set = true},
        {.name = "group.streams.session.timeout.ms", .value = "3600000", .set = true}};
    cnk_broker_options *o = &t.node.options;
    o->configs = configs;
    o->config_count = sizeof configs / sizeof *configs;
    o->num_partitions = PARTITIONS;
    o->offsets_partitions = 1;
    o->groups.snapshot_records = 1 + (uint32_t)below(100);
    o->groups.inline_partitions = (uint32_t)below(INT64_C(2) * TASKS * MEMBERS);
    create(CNK_COORD_GROUPS_TOPIC);
    create("x");
    create("y");
    for (int i = 0; i < ROUNDS && !t.node.failed; i++) play_round();
    if (t.up) shut();
    cnk_broker_group_end(&t.group);
    o->configs = NULL;
    return sim_node_over(&t.node);
}

static void print_totals(void) {
    printf("%llu tasks started, %llu standbys promoted", totals.starts, totals.promotions);
}

int main(int argc, char **argv) {
    static const sim_bug bugs[] = {
        {"task-twice", .coord = CNK_COORD_BUG_TASK_TWICE}, {"frees-early", .coord = CNK_COORD_BUG_FREES_EARLY}, {0}};
    sim_program program = {.name = "sim_streams", .seeds = 4, .run = run_seed, .print_totals = print_totals};
    return sim_main_of_broker(&program, bugs, argc, argv);
}
