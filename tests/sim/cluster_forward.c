/* Scenes for the rules of forwarding (lib/broker/request/README.md), on four nodes and without other trouble. Each scene sets up
 * one order of events that chance would hardly find. */
#include "broker/request/op_share_state.h"
#include "sim/cluster_world.h"

#define GROUP "scene"
#define USER "User:eve"
#define HOST "192.0.2.7"
#define EXPECT(condition) expect(condition, __func__, #condition)

enum { PATIENCE_STEPS = 20000, WHILE_STEPS = 20 };

static const cnk_authorizer guard = {.enforced = true, .open = true};

/* The scenes make one call at a time. */
static struct {
    node *at;
    bool busy;
    cnk_context context;
    cnk_asker asker;
    cnk_list_offsets offsets;
    cnk_list_offsets_part end;
    cnk_describe describe;
    cnk_describe_part size;
    cnk_delete_records delete_;
    cnk_delete_records_part cut;
    cnk_group_call group;
    cnk_coord_topic topic;
    cnk_coord_offset offset;
    cnk_txn_call txn;
    cnk_share_state_call state;
    cnk_alter_acls acls;
    cnk_acl acl;
    maker maker;
} c;

static bool expect(bool holds, const char *scene, const char *condition) {
    if (!holds) violation(the_sim, "%s, at node %d: not %s", scene, c.at->index + 1, condition);
    return !the_sim->failed;
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

/* Defines run_NAME, which starts the operation. */
#define OPERATION(name, type, op, start)                                                                               \
    static void on_##name(__typeof__(type) *done) { (void)done, c.busy = false; }                                      \
    static void run_##name(void *shard) {                                                                              \
        (op).done = on_##name;                                                                                         \
        c.busy = start(shard, &(op)) == CNK_PENDING;                                                                   \
    }
OPERATION(offsets, cnk_list_offsets, c.offsets, cnk_broker_list_offsets)
OPERATION(describe, cnk_describe, c.describe, cnk_broker_describe)
OPERATION(delete_records, cnk_delete_records, c.delete_, cnk_broker_delete_records)
OPERATION(group, cnk_group_call, c.group, cnk_broker_group)
OPERATION(txn, cnk_txn_call, c.txn, cnk_broker_txn)
OPERATION(state, cnk_share_state_call, c.state, cnk_broker_share_state)
OPERATION(acls, cnk_alter_acls, c.acls, cnk_broker_alter_acls)
OPERATION(make, cnk_create_topics, c.maker.op, cnk_broker_create_topics)

static void start(void (*run)(void *shard)) {
    if (!the_sim->failed) sim_world_on(c.at->world, c.at->home, run, shard_of(c.at));
}

static void await(void) {
    for (int i = 0; i < PATIENCE_STEPS && c.busy; i++) cluster_steps(the_sim, 1);
    EXPECT(!c.busy);
}

static void ask_at(node *n, cnk_anywhere asker) {
    static const chronik_address peer = {.host = HOST};
    c.at = n;
    c.context = (cnk_context){.anywhere = asker, .principal = cnk_text_of(USER), .peer = &peer};
}

static void within_ms(uint64_t ms) { c.context.deadline_ns = cnk_shard_now_ns(shard_of(c.at)) + ms * SIM_MILLISECOND; }

static void start_end(const char *topic) {
    if (c.busy) return; /* the run has failed */
    c.end =
        (cnk_list_offsets_part){.route.topic = cnk_text_of(topic), .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
    c.offsets = (cnk_list_offsets){.context = &c.context, .current = c.at->index % 2, .parts = &c.end, .part_count = 1};
    start(run_offsets);
}

static int end_of(const char *topic) {
    start_end(topic);
    await();
    return c.end.error;
}

static int32_t group_partition(void) { return cnk_coord_partition_of(cnk_text_of(GROUP), PARTITIONS); }

/* The answer lasts until the next such call. */
static void start_group(cnk_group_request request) {
    if (c.busy) return;
    cnk_broker_group_end(&c.group);
    c.group = (cnk_group_call){.context = &c.context, .call = request, .partition = group_partition()};
    start(run_group);
}

static int group(cnk_group_request request) {
    start_group(request);
    await();
    return c.group.call.head.error;
}

static cnk_group_request plain(int kind) { return cluster_group_request(kind, GROUP, NULL); }

static cnk_group_request of_offset(int kind, int64_t offset) {
    c.offset =
        (cnk_coord_offset){.offset = offset, .timestamp_ms = -1, .metadata = cnk_text_of(offset < 0 ? "" : "note")};
    c.topic = (cnk_coord_topic){.name = cnk_text_of(CUT_TOPIC), .offsets = &c.offset, .offset_count = 1};
    return cluster_group_request(kind, GROUP, &c.topic);
}

static int txn(int kind) {
    if (c.busy) return CHRONIK_EBUSY;
    cnk_broker_txn_end(&c.txn);
    c.txn = (cnk_txn_call){.context = &c.context, .partition = -1};
    c.txn.call = (cnk_txn_request){
        .head = {.kind = kind, .key = cnk_text_of(GROUP)}, .producer_id = -1, .producer_epoch = -1, .timeout_ms = 1234};
    start(run_txn);
    await();
    return c.txn.call.head.error;
}

static bool lists_group(void) {
    if (!EXPECT(group(plain(CNK_GROUP_LIST)) == 0)) return false;
    for (size_t i = 0; i < c.group.call.ret_group_count; i++)
        if (cnk_text_is(c.group.call.ret_groups[i].id, GROUP)) return true;
    return false;
}

static bool lists_txn(void) {
    if (!EXPECT(txn(CNK_TXN_LIST) == 0)) return false;
    for (size_t i = 0; i < c.txn.call.ret_listed_count; i++)
        if (cnk_text_is(c.txn.call.ret_listed[i].id, GROUP)) return true;
    return false;
}

static void deny(cnk_resource resource, const char *name) {
    if (c.busy) return;
    c.acl = (cnk_acl){(uint8_t)resource, CNK_PATTERN_LITERAL, CNK_RIGHT_ALL,    CNK_PERMISSION_DENY,
                      cnk_text_of(name), cnk_text_of(USER),   cnk_text_of(HOST)};
    c.acls = (cnk_alter_acls){.timeout_ms = PATIENCE_STEPS, .acls = &c.acl, .count = 1};
    start(run_acls);
    await();
    EXPECT(c.acls.error == 0);
}

/* ---- leaders and links ------------------------------------------------------------------------------------------ */

static cnk_partition *led_by(const node *n, const char *name, int32_t partition) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(shard_of(n)->image, name, strlen(name));
    cnk_partition *p = partition_on(n, topic->partitions[partition].stream);
    return p && p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER ? p : NULL;
}

static node *leader(sim *t, const char *topic, int32_t partition) {
    for (int step = 0; EXPECT(step < PATIENCE_STEPS); step++, cluster_step(t))
        for (int i = 0; i < NODES; i++)
            if (led_by(&t->nodes[i], topic, partition)) return &t->nodes[i];
    return t->nodes;
}

static node *coordinator(sim *t) { return leader(t, CNK_COORD_GROUPS_TOPIC, group_partition()); }
static node *beside(sim *t, const node *n) { return &t->nodes[(n->index + 1) % NODES]; }

static node *controller(sim *t) {
    for (int step = 0; EXPECT(step < PATIENCE_STEPS); step++, cluster_step(t))
        for (int i = 0; i < NODES; i++)
            if (cnk_broker_controller(t->nodes[i].broker) == i + 1) return &t->nodes[i];
    return t->nodes;
}

static void run_step_back(void *arg) {
    const cnk_partition *p = arg;
    (void)cnk_shard_peers_step_back(p->shard->broker->nodes, p->replica, (uint32_t)below(the_sim, REPLICAS));
}

/* Passes the lead on until `n` has it, or until another node has. */
static void pass_lead(sim *t, const char *topic, int32_t partition, const node *n, bool to_it) {
    for (int step = 0;; step += WHILE_STEPS) {
        const node *now = leader(t, topic, partition);
        if (!EXPECT(step < PATIENCE_STEPS) || (now == n) == to_it) return;
        sim_world_on(now->world, 0, run_step_back, led_by(now, topic, partition));
        cluster_steps(t, WHILE_STEPS);
    }
}

/* The calls that are on their way from the caller arrive at that step. */
static void delay_calls(sim *t, const node *to, uint64_t step) {
    for (connection *k = t->connections; k < t->connections + t->connection_count; k++)
        if (k->from == c.at->index && k->to == to->index && k->class_ == CNK_PEER_LINK_CALLS && k->there.first)
            k->there.first->at = step;
}

static void guard_all(sim *t, const cnk_authorizer *authorizer) {
    for (int i = 0; i < NODES; i++) t->nodes[i].broker->options.authorizer = authorizer;
}

/* ---- the scenes ------------------------------------------------------------------------------------------------- */

/* The leader, its followers, and the node without a replica. */
static void every_node_answers_for_a_partition(sim *t) {
    const lane *l = &t->lanes[0];
    const cnk_route route = {.topic = cnk_text_of(CUT_TOPIC)};
    for (int i = 0; i < NODES && !t->failed; i++) {
        ask_at(&t->nodes[i], CNK_ANYWHERE_HOST);
        c.size = (cnk_describe_part){.route = route};
        c.describe = (cnk_describe){.context = &c.context, .producers = true, .parts = &c.size, .part_count = 1};
        start(run_describe);
        await();
        EXPECT(c.size.error == 0 && c.size.bytes > 0 && c.size.producer_count == 1 &&
               c.size.producers->id == lane_producer(l));
        cnk_broker_describe_end(&c.describe);
        c.cut = (cnk_delete_records_part){.route = route, .offset = i};
        c.delete_ = (cnk_delete_records){.context = &c.context, .parts = &c.cut, .part_count = 1};
        start(run_delete_records);
        await();
        EXPECT(c.cut.error == 0 && c.cut.low_watermark == i);
        EXPECT(end_of(CUT_TOPIC) == 0 && c.end.start == i && c.end.offset > l->acked[l->sequence - 1]);
        EXPECT(end_of("nowhere") == CHRONIK_EUNKNOWNTOPIC);
    }
    ask_at(beside(t, leader(t, CUT_TOPIC, 0)), CNK_ANYWHERE_NO);
    EXPECT(end_of(CUT_TOPIC) == CHRONIK_ENOTLEADER);
}

static void a_member_lives_on_another_node(sim *t) {
    static const cnk_coord_protocol protocol = {{"range", 5}, {"wishes", 6}};
    static char id[100];
    static cnk_coord_member member;
    const cnk_group_request *got = &c.group.call;
    cnk_group_request r = plain(CNK_GROUP_JOIN);
    ask_at(beside(t, coordinator(t)), CNK_ANYWHERE_HOST);
    r.client_id = r.client_host = r.protocol_type = cnk_text_of("own");
    r.session_timeout_ms = r.rebalance_timeout_ms = 10000;
    r.protocols = &protocol;
    r.protocol_count = 1;
    if (!EXPECT(group(r) == CHRONIK_EMEMBERIDREQUIRED)) return;
    snprintf(id, sizeof id, "%.*s", (int)got->ret_member_id.len, got->ret_member_id.p);
    r.member_id = cnk_text_of(id);
    EXPECT(group(r) == 0 && cnk_text_is(got->ret_leader, id) && got->member_count == 1 &&
           cnk_text_is(got->members->metadata, "wishes"));
    member = (cnk_coord_member){.id = r.member_id, .assignment = cnk_text_of("share")};
    r.generation = got->ret_generation;
    r.members = &member;
    r.member_count = 1;
    r.head.kind = CNK_GROUP_SYNC;
    EXPECT(group(r) == 0 && cnk_text_is(got->ret_assignment, "share"));
    r.head.kind = CNK_GROUP_HEARTBEAT;
    EXPECT(group(r) == 0);
    EXPECT(group(plain(CNK_GROUP_DESCRIBE)) == 0 && got->ret_state == CNK_COORD_STABLE && got->member_count == 1 &&
           cnk_text_is(got->protocol_name, "range"));
    EXPECT(group(plain(CNK_GROUP_DELETE)) == CHRONIK_ENONEMPTYGROUP && lists_group());
    r.head.kind = CNK_GROUP_LEAVE;
    EXPECT(group(r) == 0 && member.error == 0);
    EXPECT(group(r) == 0 && member.error == CHRONIK_EUNKNOWNMEMBER);
    EXPECT(group(of_offset(CNK_GROUP_OFFSET_COMMIT, 5)) == 0 && group(of_offset(CNK_GROUP_OFFSET_DELETE, -1)) == 0);
    EXPECT(group(of_offset(CNK_GROUP_OFFSET_FETCH, 0)) == 0 && c.offset.offset == -1);
    EXPECT(group(plain(CNK_GROUP_DELETE)) == 0 && !lists_group());
}

/* E2, E7: a commit is held up on its way until its coordinator has lost the lead, and has won it back. */
static void a_late_commit_is_refused(sim *t) {
    const node *first = coordinator(t);
    ask_at(beside(t, first), CNK_ANYWHERE_HOST);
    EXPECT(group(of_offset(CNK_GROUP_OFFSET_COMMIT, 0)) == 0);
    start_group(of_offset(CNK_GROUP_OFFSET_COMMIT, 1));
    cluster_steps(t, 1);
    delay_calls(t, first, UINT64_MAX);
    pass_lead(t, CNK_COORD_GROUPS_TOPIC, group_partition(), first, false);
    await();
    EXPECT(c.group.call.head.error == 0 && group(of_offset(CNK_GROUP_OFFSET_COMMIT, 2)) == 0);
    pass_lead(t, CNK_COORD_GROUPS_TOPIC, group_partition(), first, true);
    delay_calls(t, first, t->step + WHILE_STEPS);
    EXPECT(group(of_offset(CNK_GROUP_OFFSET_FETCH, -1)) == 0 && c.offset.offset == 2 &&
           cnk_text_is(c.offset.metadata, "note"));
}

static void run_cancel(void *shard) { (void)shard, cnk_broker_list_offsets_cancel(&c.offsets); }

/* E6 */
static void a_silent_leader_holds_nobody_up(sim *t) {
    node *silent = leader(t, CUT_TOPIC, 0);
    cnk_shard_stats before, after;
    ask_at(beside(t, silent), CNK_ANYWHERE_HOST);
    EXPECT(end_of(CUT_TOPIC) == 0);
    cnk_shard_stats_get(shard_of(c.at), &before);
    silent->still_until = UINT64_MAX;
    within_ms(5);
    EXPECT(end_of(CUT_TOPIC) == CHRONIK_ETIMEDOUT && c.end.route.leader.id == silent->index + 1 && c.end.offset == -1);
    c.context.deadline_ns = 0;
    start_end(CUT_TOPIC);
    start(run_cancel);
    cluster_steps(t, 2);
    EXPECT(!c.busy && c.end.error == CHRONIK_ECANCELED);
    EXPECT(end_of(CUT_TOPIC) == 0 && c.end.route.leader.id != silent->index + 1);
    cnk_shard_stats_get(shard_of(c.at), &after);
    EXPECT(after.forward_calls >= before.forward_calls + 3 && after.forward_retries > before.forward_retries &&
           after.forward_failures > before.forward_failures);
    silent->still_until = 0;
}

/* E6 */
static void a_new_topic_is_not_unknown(sim *t) {
    ask_at(controller(t), CNK_ANYWHERE_HOST);
    node *behind = beside(t, c.at);
    t->cut[c.at->index][behind->index] = true;
    c.maker.topic = (cnk_create_topic){.name = cnk_text_of("new"), .partitions = 1, .replication = -1};
    c.maker.op = (cnk_create_topics){.timeout_ms = PATIENCE_STEPS, .topics = &c.maker.topic, .topic_count = 1};
    start(run_make);
    await();
    ask_at(behind, CNK_ANYWHERE_HOST);
    start_end("new");
    cluster_steps(t, WHILE_STEPS);
    memset(t->cut, 0, sizeof t->cut);
    await();
    EXPECT(c.maker.topic.error == 0 && c.end.error == 0);
}

static void make_topic(const char *name) {
    if (c.busy) return;
    c.maker.topic = (cnk_create_topic){.name = cnk_text_of(name), .partitions = 1, .replication = REPLICAS};
    c.maker.op = (cnk_create_topics){.timeout_ms = PATIENCE_STEPS, .topics = &c.maker.topic, .topic_count = 1};
    start(run_make);
    await();
    EXPECT(c.maker.topic.error == 0);
}

/* Of the topic that was made last. */
static int share_state(int kind) {
    if (c.busy) return CHRONIK_EBUSY;
    c.state = (cnk_share_state_call){.call = {.head = {.kind = kind, .key = cnk_text_of(GROUP)},
                                              .topic_id = c.maker.topic.topic_id,
                                              .stamp = 1,
                                              .start = 7}};
    start(run_state);
    await();
    if (!c.busy) cnk_broker_share_state_end(&c.state);
    return c.state.call.head.error;
}

/* The next coordinator of a share-partition has not heard of its topic yet. */
static void a_young_topic_keeps_its_share_state(sim *t) {
    ask_at(controller(t), CNK_ANYWHERE_HOST);
    make_topic(CNK_COORD_SHARE_TOPIC);
    cluster_steps(t, 10 * WHILE_STEPS);
    if (t->failed) return;
    pass_lead(t, CNK_COORD_SHARE_TOPIC, 0, c.at, false);
    const node *behind = leader(t, CNK_COORD_SHARE_TOPIC, 0);
    pass_lead(t, CNK_COORD_SHARE_TOPIC, 0, behind, false);
    t->cut[c.at->index][behind->index] = true;
    make_topic("young");
    pass_lead(t, CNK_COORD_SHARE_TOPIC, 0, behind, false);
    EXPECT(share_state(CNK_SHARE_STATE_INIT) == 0);
    pass_lead(t, CNK_COORD_SHARE_TOPIC, 0, behind, true);
    cluster_steps(t, 5 * WHILE_STEPS);
    memset(t->cut, 0, sizeof t->cut);
    EXPECT(share_state(CNK_SHARE_STATE_READ) == 0 && c.state.call.ret.start == 7);
}

/* E2, E8: the caller's node checks nothing, and the leader has not heard of the new ACL. */
static void old_acls_admit_nobody(sim *t) {
    node *source = controller(t);
    pass_lead(t, CUT_TOPIC, 0, source, false);
    const node *behind = leader(t, CUT_TOPIC, 0);
    ask_at(beside(t, behind) == source ? beside(t, source) : beside(t, behind), CNK_ANYWHERE_USER);
    guard_all(t, &guard);
    EXPECT(end_of(CUT_TOPIC) == 0);
    t->cut[source->index][behind->index] = true;
    deny(CNK_RESOURCE_TOPIC, CUT_TOPIC);
    const bool forwards = leader(t, CUT_TOPIC, 0) != c.at;
    start_end(CUT_TOPIC);
    cluster_steps(t, WHILE_STEPS);
    memset(t->cut, 0, sizeof t->cut);
    await();
    EXPECT(c.end.error == CHRONIK_ETOPICAUTH || !forwards);
    c.context.anywhere = CNK_ANYWHERE_HOST;
    EXPECT(end_of(CUT_TOPIC) == 0);
}

static void guard_one_end(sim *t, bool callers) {
    guard_all(t, callers ? NULL : &guard);
    cnk_shard_asker_init(&c.asker, &guard, shard_of(c.at), cnk_text_of(USER), cnk_text_of(HOST));
    c.context.asker = callers ? &c.asker : NULL;
}

/* E8. The scenes before have committed an offset, and have denied its topic. */
static void either_end_guards_coordinators(sim *t) {
    cnk_group_request all = plain(CNK_GROUP_OFFSET_FETCH);
    all.all_topics = true;
    ask_at(beside(t, coordinator(t)), CNK_ANYWHERE_HOST);
    EXPECT(group(all) == 0 && c.group.call.topic_count == 1);
    c.context.anywhere = CNK_ANYWHERE_USER;
    deny(CNK_RESOURCE_CLUSTER, CNK_CLUSTER_NAME);
    for (int end = 0; end < 2; end++) {
        guard_one_end(t, end);
        EXPECT(group(all) == 0 && c.group.call.topic_count == 0 && lists_group());
        EXPECT(group(of_offset(CNK_GROUP_OFFSET_COMMIT, 3)) == CHRONIK_ETOPICAUTH);
        EXPECT(txn(CNK_TXN_INIT) == 0 && txn(CNK_TXN_DESCRIBE) == 0 && c.txn.call.ret_timeout_ms == 1234 &&
               lists_txn());
    }
    deny(CNK_RESOURCE_GROUP, GROUP);
    deny(CNK_RESOURCE_TXN_ID, GROUP);
    for (int end = 0; end < 2; end++) {
        guard_one_end(t, end);
        for (int kind = 0; kind < CNK_GROUP_KINDS; kind++)
            EXPECT(kind == CNK_GROUP_LIST ? !lists_group() : group(plain(kind)) == CHRONIK_EGROUPAUTH);
        for (int kind = 0; kind < CNK_TXN_KINDS; kind++)
            EXPECT(kind == CNK_TXN_LIST ? !lists_txn() : txn(kind) == CHRONIK_ETXNIDAUTH);
    }
}

/* E6: the leader answers ESHUTDOWN for a while, and then it is gone. */
static void a_stopping_leader_ends_no_call(sim *t) {
    node *stops = coordinator(t);
    ask_at(beside(t, stops), CNK_ANYWHERE_HOST);
    shard_of(stops)->stopping = true;
    start_group(of_offset(CNK_GROUP_OFFSET_FETCH, -1));
    cluster_steps(t, WHILE_STEPS);
    cluster_shut(t, stops, SIM_CRASH_PROCESS);
    stops->back_at = UINT64_MAX;
    await();
    EXPECT(c.group.call.head.error == 0 && c.offset.offset == 2 && c.group.node != stops->index + 1);
}

void cluster_forward_scenes(sim *t) {
    static void (*const scenes[])(sim *) = {
        every_node_answers_for_a_partition, a_member_lives_on_another_node,      a_late_commit_is_refused,
        a_silent_leader_holds_nobody_up,    a_new_topic_is_not_unknown,          old_acls_admit_nobody,
        either_end_guards_coordinators,     a_young_topic_keeps_its_share_state, a_stopping_leader_ends_no_call};
    memset(&c, 0, sizeof c);
    c.at = t->nodes;
    t->calm = true;
    cluster_until_well(t, -1, "before the scenes");
    cluster_groups_until_served(t);
    t->quiet_until = UINT64_MAX;
    for (size_t i = 0; i < sizeof scenes / sizeof scenes[0]; i++) {
        cluster_steps(t, 2000); /* links come back, and leaders go home */
        if (!t->failed) scenes[i](t);
    }
    cnk_broker_group_end(&c.group);
    cnk_broker_txn_end(&c.txn);
}
