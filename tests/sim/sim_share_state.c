/* Proves the stored state of a share group by simulation. Members join, starts are reset, the group and its topic are
 * deleted, the topic grows, and leaders open and write. Old calls arrive again. The broker crashes between and within
 * all of these, and a call is repeated until it has an answer. program.h has the options.
 *
 *  - OPEN gives exactly the state that the answered calls have made;
 *  - an assigned partition has a state, and a member gets all partitions;
 *  - an answered deletion leaves no state, and that of a deleted topic goes by itself. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/request/op_share_state.h"
#include "sim/bugs.h"
#include "sim/node_sim.h"

enum { PARTITIONS = 4, OFFSETS = 24, EVENTS = 120 };
#define GROUP "queue"
#define TOPIC "jobs"

typedef struct model { /* of a share-partition; each offset has a range of its own */
    int64_t start;
    cnk_share_range at[OFFSETS];
    bool changed[OFFSETS]; /* since the snapshot */
    uint64_t opener, number;
} model;

typedef struct sent {
    cnk_share_state_request request;
    cnk_share_range ranges[OFFSETS];
} sent;

static struct sim {
    cnk_rng rng;
    sim_node node;
    bool up, busy;
    bool remade; /* the group has had a state in an earlier topic of the name */
    cnk_uuid topic;
    int32_t partitions, initialized, leader_epoch;
    model models[PARTITIONS];
    sent history[EVENTS + PARTITIONS];
    size_t sent_count;
    /* the call under way */
    cnk_share_state_call state;
    cnk_group_call group;
    cnk_create_topics make;
    cnk_create_partitions grow;
    cnk_delete_topics drop;
    int started;
} t;

static struct { unsigned long long writes, compared, late; } totals;
static const cnk_context context;

/* ---- calls ------------------------------------------------------------------------------------------------------ */

#include "sim/caller.h"

OPERATION(state, cnk_broker_share_state)
OPERATION(group, cnk_broker_group)
OPERATION(make, cnk_broker_create_topics)
OPERATION(grow, cnk_broker_create_partitions)
OPERATION(drop, cnk_broker_delete_topics)

static int state_call(cnk_share_state_request request) {
    cnk_broker_share_state_end(&t.state);
    t.state = (cnk_share_state_call){.call = request};
    const int rc = call(run_state, &t.state.call.head.error, &t.state.call.head.arena);
    sim_node_say(&t.node, "state call %d, partition %d: %d", request.head.kind, (int)request.partition, rc);
    return rc;
}

static cnk_share_state_request request_of(int kind, int32_t partition) {
    return (cnk_share_state_request){
        .head = {.kind = kind, .key = cnk_text_of(GROUP)}, .topic_id = t.topic, .partition = partition};
}

static int read_state(int32_t partition) { return state_call(request_of(CNK_SHARE_STATE_READ, partition)); }

static int group_call(int kind, cnk_group_request request) {
    request.head = (cnk_coord_call){.kind = kind, .key = cnk_text_of(GROUP)};
    request.type = CNK_GROUP_SHARE;
    cnk_broker_group_end(&t.group);
    t.group = (cnk_group_call){.context = &context, .call = request, .partition = -1};
    const int rc = call(run_group, &t.group.call.head.error, &t.group.call.head.arena);
    sim_node_say(&t.node, "group call %d: %d", kind, rc);
    return rc;
}

static int topic_call(int kind, int32_t partition, int64_t start) {
    static cnk_coord_offset offset;
    static cnk_coord_topic topic;
    offset = (cnk_coord_offset){.partition = partition, .offset = start};
    topic = (cnk_coord_topic){cnk_text_of(TOPIC), t.topic, &offset, 1};
    return group_call(kind, (cnk_group_request){.topics = &topic, .topic_count = 1});
}

static int heartbeat(int32_t epoch) {
    static cnk_text name = {TOPIC, sizeof TOPIC - 1};
    return group_call(CNK_GROUP_MEMBER_HEARTBEAT,
                      (cnk_group_request){.version = 1,
                                          .member_id = cnk_text_of("m"),
                                          .generation = epoch,
                                          .client_id = cnk_text_of(""),
                                          .client_host = cnk_text_of(""),
                                          .rebalance_timeout_ms = -1,
                                          .heartbeat = {.has_topics = true, .topics = {&name, 1}}});
}

/* For loops that wait. False: the run has failed. */
static bool pause_before(int tries) {
    EXPECT(tries < TRIES_MAX);
    if (tries > 0 && t.up) sim_world_run(t.node.world, (uint64_t)tries * SIM_MILLISECOND);
    return !t.node.failed;
}

/* ---- the topic -------------------------------------------------------------------------------------------------- */

/* Returns when every shard knows all its partitions. */
static void make_topic(const char *name) {
    static cnk_create_topic topic;
    topic = (cnk_create_topic){.name = cnk_text_of(name), .partitions = -1, .replication = -1};
    t.make = (cnk_create_topics){
        .context = &context, .timeout_ms = 30000, .automatic = true, .topics = &topic, .topic_count = 1};
    EXPECT(call(run_make, &topic.error, NULL) == 0);
    t.topic = topic.topic_id;
}

static void grow_topic(void) {
    static cnk_grow_topic topic;
    if (t.partitions == PARTITIONS) return;
    topic = (cnk_grow_topic){.name = cnk_text_of(TOPIC), .count = ++t.partitions};
    t.grow = (cnk_create_partitions){.context = &context, .timeout_ms = 30000, .topics = &topic, .topic_count = 1};
    const int rc = call(run_grow, &topic.error, NULL);
    EXPECT(rc == 0 || rc == CHRONIK_EINVALIDPARTITIONS);
    make_topic(TOPIC);
}

static void remake_topic(void) {
    static cnk_delete_topic topic;
    topic = (cnk_delete_topic){.name = cnk_text_of(TOPIC)};
    t.drop = (cnk_delete_topics){.context = &context, .timeout_ms = 30000, .topics = &topic, .topic_count = 1};
    const int rc = call(run_drop, &topic.error, NULL);
    EXPECT(rc == 0 || rc == CHRONIK_EUNKNOWNTOPIC);
    t.remade |= t.initialized > 0;
    for (int tries = 0; t.initialized > 0 && pause_before(tries); tries++)
        t.initialized -= read_state(t.initialized - 1) == CHRONIK_ENOTFOUND;
    make_topic(TOPIC);
    t.partitions = 1;
}

/* ---- the group -------------------------------------------------------------------------------------------------- */

/* A topic that is made again begins at its start. */
static void model_initialize(void) {
    const int64_t start = t.initialized > 0 || t.remade ? 0 : -1;
    while (t.initialized < t.partitions) t.models[t.initialized++] = (model){.start = start};
}

static void join_and_leave(void) {
    size_t assigned = 0;
    for (int tries = 0; assigned != (size_t)t.partitions && pause_before(tries); tries++) {
        EXPECT(heartbeat(CNK_MEMBER_JOINS) == 0);
        const cnk_assignment got = t.group.call.heartbeat.ret_assignment;
        assigned = 0;
        for (size_t i = 0; !t.node.failed && i < got.count; i++, assigned++)
            EXPECT(cnk_uuid_equal(&got.at[i].topic, &t.topic) && read_state(got.at[i].partition) == 0);
    }
    model_initialize();
    EXPECT(topic_call(CNK_GROUP_SHARE_RESET, 0, 1) == CHRONIK_ENONEMPTYGROUP);
    const int rc = heartbeat(CNK_MEMBER_LEAVES);
    EXPECT(rc == 0 || rc == CHRONIK_EUNKNOWNMEMBER);
}

static void reset_start(void) {
    const int32_t partition = below(t.partitions), start = below(OFFSETS / 2);
    EXPECT(topic_call(CNK_GROUP_SHARE_RESET, partition, start) == 0);
    model_initialize();
    t.models[partition] = (model){.start = start};
    EXPECT(read_state(partition) == 0 && t.state.call.ret.start == start && t.state.call.ret.opener == 0);
}

static void delete_state(void) {
    const int kind = below(2) ? CNK_GROUP_SHARE_FORGET : CNK_GROUP_DELETE, rc = topic_call(kind, 0, 0);
    t.remade &= kind != CNK_GROUP_DELETE && t.initialized == 0;
    EXPECT(rc == 0 || rc == CHRONIK_EGROUPNOTFOUND);
    while (t.initialized > 0) EXPECT(read_state(--t.initialized) == CHRONIK_ENOTFOUND);
}

/* ---- leaders ---------------------------------------------------------------------------------------------------- */

static bool is_alike(const cnk_share_range *a, const cnk_share_range *b) {
    return a->state == b->state && a->count == b->count && a->due_ms == b->due_ms && a->cause == b->cause;
}

static void compare(const model *m, const cnk_share_stored *got) {
    static const cnk_share_range untouched;
    int64_t finished = 0;
    EXPECT(got->start == m->start && cnk_share_ranges_are_sound(got->ranges, got->range_count));
    for (int64_t o = 0; o < OFFSETS; o++) {
        const cnk_share_range *has = &untouched, *wanted = o < m->start ? &untouched : &m->at[o];
        for (size_t i = 0; i < got->range_count; i++)
            if (got->ranges[i].first <= o && o <= got->ranges[i].last) has = &got->ranges[i];
        EXPECT(is_alike(has, wanted));
        finished += wanted->state == CNK_SHARE_ACKNOWLEDGED || wanted->state == CNK_SHARE_ARCHIVED;
    }
    EXPECT(got->finished == finished);
    totals.compared++;
}

static void open_state(int32_t partition) {
    model *m = &t.models[partition];
    cnk_share_state_request r = request_of(CNK_SHARE_STATE_OPEN, partition);
    r.leader_epoch = t.leader_epoch += below(4) == 0;
    r.opener = m->opener = t.sent_count + 1;
    t.history[t.sent_count++].request = r;
    EXPECT(state_call(r) == 0);
    if (!t.node.failed) compare(m, &t.state.call.ret);
    m->number = t.state.call.ret.number;
    memset(m->changed, 0, sizeof m->changed);
    r.leader_epoch--;
    EXPECT(state_call(r) == CHRONIK_EFENCED);
}

static void change(model *m) {
    static const uint8_t states[] = {CNK_SHARE_AVAILABLE, CNK_SHARE_ACKNOWLEDGED, CNK_SHARE_ARCHIVING,
                                     CNK_SHARE_ARCHIVED};
    cnk_share_range to = {.state = states[below(4)]};
    to.count = (int16_t)below(3);
    to.due_ms = below(2) * INT64_C(1700000000000);
    to.cause = (uint8_t)below(2);
    for (int32_t o = below(OFFSETS), left = 1 + below(8); o < OFFSETS && left > 0; o++, left--) {
        to.first = to.last = o;
        m->at[o] = to;
        m->changed[o] = true;
    }
    m->start += below(2);
}

static void write_state(int32_t partition) {
    model *m = &t.models[partition];
    sent *s = &t.history[t.sent_count++];
    cnk_share_state_request *r = &s->request;
    change(m);
    *r = request_of(CNK_SHARE_STATE_WRITE, partition);
    r->opener = m->opener;
    r->number = ++m->number;
    r->snapshot = below(4) == 0;
    r->start = m->start;
    r->ranges = s->ranges;
    for (int64_t o = 0; o < OFFSETS; o++) {
        cnk_share_range *next = &s->ranges[r->range_count];
        if (!r->snapshot && !m->changed[o]) continue;
        m->changed[o] = !r->snapshot;
        m->at[o].first = m->at[o].last = o;
        if (r->range_count > 0 && next[-1].last == o - 1 && is_alike(&next[-1], &m->at[o]))
            next[-1].last = o;
        else
            s->ranges[r->range_count++] = m->at[o];
    }
    EXPECT(state_call(*r) == 0);
    totals.writes++;
}

/* None changes the records' states. A late OPEN may fence the leader, which then opens again. */
static void late_call(int32_t partition) {
    cnk_share_state_request r = request_of(below(2) ? CNK_SHARE_STATE_INIT : CNK_SHARE_STATE_DELETE, partition);
    r.stamp = 1;
    if (t.sent_count > 0 && below(4) > 0) r = t.history[t.sent_count - 1 - (size_t)below(8) % t.sent_count].request;
    const int rc = state_call(r);
    EXPECT(rc == 0 || rc == CHRONIK_EFENCED || rc == CHRONIK_ENOTFOUND);
    if (rc == 0 && r.head.kind == CNK_SHARE_STATE_OPEN && r.opener != t.models[r.partition].opener)
        t.models[r.partition].opener = 0;
    totals.late++;
}

/* ---- the program ------------------------------------------------------------------------------------------------ */

static void event(void) {
    static void (*const rare[])(void) = {join_and_leave, reset_start, grow_topic,   join_and_leave,
                                         reset_start,    grow_topic,  delete_state, remake_topic};
    if (t.initialized == 0 || below(6) == 0) {
        rare[below(sizeof rare / sizeof rare[0])]();
        return;
    }
    const int32_t partition = below(t.initialized);
    if (below(3) == 0)
        late_call(partition);
    else if (t.models[partition].opener == 0 || below(4) == 0)
        open_state(partition);
    else
        write_state(partition);
}

static bool run_seed(sim_run *run) {
    memset(&t, 0, sizeof t);
    cnk_rng_seed(&t.rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 932);
    sim_node_init(&t.node, run, &t.rng);
    t.node.wal_options.unsynced_bytes_max = below(3) == 0 ? 200 + (uint64_t)below(3000) : 64 << 20;
    t.node.options.num_partitions = t.node.options.offsets_partitions = t.partitions = 1;
    t.node.options.share_partitions = 1 + below(3);
    t.node.options.groups.snapshot_records = 1 + (uint32_t)below(100);
    make_topic(CNK_COORD_GROUPS_TOPIC);
    make_topic(TOPIC);
    for (int i = 0; i < EVENTS && !t.node.failed; i++) event();
    if (t.up) shut();
    for (int32_t p = 0; p < t.initialized; p++) open_state(p);
    if (t.up) shut();
    cnk_broker_share_state_end(&t.state);
    cnk_broker_group_end(&t.group);
    return sim_node_over(&t.node);
}

static void print_totals(void) {
    printf("%llu writes, %llu states compared, %llu late calls", totals.writes, totals.compared, totals.late);
}

int main(int argc, char **argv) {
    static const sim_bug bugs[] = {{"answer-before-commit", .coord = CNK_COORD_BUG_ANSWER_BEFORE_COMMIT},
                                   {"late-init", .coord = CNK_COORD_BUG_LATE_INIT},
                                   {"late-delete", .coord = CNK_COORD_BUG_LATE_DELETE},
                                   {"late-write", .coord = CNK_COORD_BUG_LATE_WRITE},
                                   {"open-unfenced", .coord = CNK_COORD_BUG_OPEN_UNFENCED},
                                   {0}};
    sim_program program = {.name = "sim_share_state", .seeds = 8, .run = run_seed, .print_totals = print_totals};
    return sim_main_of_broker(&program, bugs, argc, argv);
}
