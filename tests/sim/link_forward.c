/* The scenes of a forwarding link. Besides random faults, they aim at the requests of a transaction. */
#include "sim/link.h"

#define RECEIPTS "_chronik_receipts"

static link_mishap planned; /* for the next EndTxn */
static int inits;           /* InitProducerId requests */

/* Keeps the sender from committing: its disk hangs, or the other nodes elect another leader. */
static void hinder(sim *t, node *n) {
    trace(t, "node %d cannot commit", n->index + 1);
    if (t->count == 1) n->hung_until = t->step + LINK_SECOND / 2;
    memset(t->cut, 0, sizeof t->cut);
    for (int i = 0; i < t->count; i++) t->cut[n->index][i] = t->cut[i][n->index] = true;
}

static link_mishap aim(node *from, int api) {
    sim *t = the_sim;
    const bool ends = api == CNK_KAFKA_API_END_TXN, is_own = from == &t->nodes[from->index];
    if (!ends && api != CNK_KAFKA_API_PRODUCE) return MISHAP_NONE;
    if (is_own && (chance(t, 1, 80) || (ends && from->hung_until > t->step))) {
        trace(t, "node %d loses its power at API %d", from->index + 1, api);
        t->run->crashes++;
        cluster_shut(t, from, SIM_CRASH_POWER);
    } else if (is_own && !ends && chance(t, 1, t->count == 1 ? 25 : 80)) {
        hinder(t, from);
    }
    if (!chance(t, 1, ends ? 4 : 25)) return MISHAP_NONE;
    link_totals.doubts += ends;
    return chance(t, 1, 2) ? MISHAP_LATE : MISHAP_RESPONSE_LOST;
}

static void forward_for(sim *t, uint64_t seconds) {
    link_edge.writes = true;
    link_net.down = false;
    link_net.meddle = aim;
    link_chaos(t, seconds);
}

static void finish(sim *t) {
    forward_for(t, 5);
    link_edge_check(t);
}

/* Ends the workers at some step of a transaction: by a stop of the nodes, or by taking the link's pattern away. */
static void stop_in_transaction(sim *t, bool stops_nodes) {
    link_edge_settle(t);
    link_edge.writes = true;
    cluster_steps(t, LINK_SECOND + below(t, LINK_SECOND));
    UNTIL(t, !link_edge_is_stable(), "a transaction is open");
    cluster_steps(t, below(t, 4));
    for (node *n = t->nodes; stops_nodes && n < t->nodes + t->count; n++)
        if (alive(n)) link_service(n, NODE_STOPS);
    if (!stops_nodes) link_set(t, "forward", NULL);
    cluster_steps(t, UINT64_C(3) * LINK_SECOND);
    if (!link_edge_is_stable()) violation(t, "a stopped worker leaves its transaction open");
    if (stops_nodes) link_power_cut(t);
    link_calm(t);
    link_set(t, "forward", LINK_READINGS);
}

static void play_faults(sim *t) {
    link_edge_begin(t);
    for (int i = 0; i < 4; i++) stop_in_transaction(t, i % 2 == 0);
    forward_for(t, 20);
    link_edge_transaction(t, false);
    link_edge_transaction(t, true);
    forward_for(t, 20);
    link_edge_check(t);
}

/* Only Kafka and the line fail, so many more transactions are made. */
static void play_bad_line(sim *t) {
    (void)kafka_topic_new(cnk_text_of(LINK_READINGS), KAFKA_PARTITIONS_MAX, false);
    link_edge_begin(t);
    kafka.rough = true;
    link_net.meddle = aim;
    cluster_steps(t, UINT64_C(60) * LINK_SECOND);
    finish(t);
}

/* Kafka forgets a producer whose records are old. */
static void play_at_least_once(sim *t) {
    link_option("delivery", "at-least-once");
    link_edge.may_double = true;
    link_edge_begin(t);
    for (int round = 0; round < 5; round++) {
        forward_for(t, 5);
        for (int i = 0; i < KAFKA_PARTITIONS_MAX; i++) kafka.topics[0].logs[i].producers.count = 0;
    }
    finish(t);
    if (kafka.txns.count > 0 || kafka.topic_count > 1) violation(t, "at-least-once uses transactions or receipts");
}

/* ---- ranges in doubt ---- */

static link_mishap spoil_end(node *from, int api) {
    (void)from;
    if (api != CNK_KAFKA_API_END_TXN) return MISHAP_NONE;
    link_net.meddle = NULL;
    return planned;
}

/* Cuts the line at an EndTxn, which Kafka serves if `commits`. Returns the topic of the receipts, or NULL if the run has failed. */
static kafka_topic *leave_in_doubt(sim *t, bool commits) {
    link_net.down = false;
    link_edge.writes = true;
    planned = commits ? MISHAP_RESPONSE_LOST : MISHAP_REQUEST_LOST;
    link_net.meddle = spoil_end;
    UNTIL(t, link_net.meddle == NULL, "an EndTxn comes");
    link_net_cut();
    cluster_steps(t, LINK_SECOND);
    link_totals.doubts++;
    return t->failed ? NULL : kafka_topic_find(kafka_string(RECEIPTS), NULL);
}

static void starve(kafka_topic *topic, bool starved) {
    for (int i = 0; topic && i < topic->partitions; i++) topic->logs[i].starved = starved;
}

static void play_month_offline(sim *t) {
    link_edge_begin(t);
    for (int commits = 0; commits < 2; commits++) {
        kafka_topic *receipts = leave_in_doubt(t, commits);
        kafka_pass_days(30);
        if (chance(t, 1, 2)) link_power_cut(t);
        starve(receipts, true);
        forward_for(t, 6);
        starve(receipts, false);
    }
    finish(t);
}

static bool is_confirmed_beyond(const sim *t, int32_t partition, int64_t offset) {
    const cnk_partition *p = link_leader(t, LINK_READINGS, partition);
    return p && cnk_log_link_held(cnk_link_partition_log(p)) > offset;
}

/* The new cluster has the records and no receipts, as after a move. */
static void change_cluster(sim *t) {
    kafka_pass_days(1);
    kafka.cluster_id[0]++;
    kafka.next_producer = 0;
    link_net.down = false;
    UNTIL(t, link_status_has(t, "gone"), "another cluster stops a partition");
    for (int32_t i = 0; i < PARTITIONS; i++) {
        UNTIL(t, link_leader(t, LINK_READINGS, i), "a partition has a leader");
        const int64_t end = link_end(t, LINK_READINGS, i);
        UNTIL(t, link_skip(t, LINK_READINGS, "gone") && is_confirmed_beyond(t, i, end),
              "a skip accepts the other cluster");
    }
}

static void play_lost_receipts(sim *t) {
    link_edge.loses_receipts = true;
    link_edge_begin(t);
    for (int commits = 0; commits < 2; commits++) {
        kafka_topic *receipts = leave_in_doubt(t, commits);
        if (receipts == NULL) return;
        receipts->deleted = chance(t, 1, 2);
        for (int i = 0; i < receipts->partitions; i++) receipts->logs[i].start = receipts->logs[i].end;
        if (receipts->deleted && chance(t, 1, 2)) change_cluster(t);
        forward_for(t, 3);
    }
    finish(t);
}

static void play_changed_link(sim *t) {
    link_edge.keeps = true;
    link_edge_begin(t);
    (void)leave_in_doubt(t, true);
    link_set(t, "errors", "skip");
    (void)leave_in_doubt(t, chance(t, 1, 2));
    link_set(t, "paused", "true");
    link_set(t, "paused", "false");
    (void)leave_in_doubt(t, chance(t, 2, 3));
    link_remove(t);
    cluster_steps(t, LINK_SECOND);
    link_set(t, "forward", LINK_READINGS);
    forward_for(t, 3);
    link_edge_settle(t);
    (void)leave_in_doubt(t, true);
    link_set(t, "delivery", "at-least-once");
    link_net.down = false;
    link_edge_check(t);
}

/* ---- other logs with the same name or state ---- */

static void play_namesake(sim *t) {
    link_edge_begin(t);
    forward_for(t, 3);
    link_edge_remake_topic(t);
    finish(t);
}

static link_mishap count_inits(node *from, int api) {
    (void)from;
    inits += api == CNK_KAFKA_API_INIT_PRODUCER_ID;
    return MISHAP_NONE;
}

static bool is_left_in_peace(sim *t) {
    inits = 0;
    link_net.meddle = count_inits;
    cluster_steps(t, UINT64_C(10) * LINK_SECOND);
    return inits == 0;
}

static void play_clone(sim *t) {
    link_edge_begin(t);
    cluster_steps(t, LINK_SECOND + below(t, LINK_SECOND));
    if (chance(t, 1, 2)) (void)leave_in_doubt(t, chance(t, 1, 2));
    link_edge_allow_doubles(t);
    link_clone(t);
    forward_for(t, 10);
    UNTIL(t, is_left_in_peace(t), "clones stop fencing each other");
    link_edge_check(t);
}

static void play_restore(sim *t) {
    link_edge_begin(t);
    (void)leave_in_doubt(t, chance(t, 1, 2));
    link_edge_allow_doubles(t);
    sim_disk *backup = sim_disk_clone(t->nodes[0].disk, below(t, UINT64_MAX));
    forward_for(t, 5);
    link_edge_settle(t);
    if (chance(t, 1, 2)) kafka_pass_days(2);
    link_restore(t, backup);
    finish(t);
    int64_t doubles = 0;
    FOR_EACH (r, link_edge.readings) doubles += r->arrivals > 1;
    if (link_count(t, CNK_LINK_RESENT) < doubles) violation(t, "resent lacks some of %lld doubles", (long long)doubles);
}

/* ---- limits ---- */

static void pile_up(sim *t, uint64_t seconds) {
    link_net_cut();
    link_edge.writes = true;
    cluster_steps(t, seconds * LINK_SECOND);
}

static void choose_delivery(sim *t) {
    link_edge.may_double = chance(t, 1, 3);
    if (link_edge.may_double) link_option("delivery", "at-least-once");
}

static void play_small_batches(sim *t) {
    choose_delivery(t);
    kafka_topic *target = kafka_topic_new(cnk_text_of(LINK_READINGS), 1, false);
    link_edge_begin(t);
    forward_for(t, 2);
    pile_up(t, 5);
    target->batch_bytes_max = 1500;
    finish(t);
}

static void play_refused_records(sim *t, bool skips) {
    enum { BYTES_MAX = 4000 };
    kafka_topic_new(cnk_text_of(LINK_READINGS), PARTITIONS, true)->batch_bytes_max = BYTES_MAX;
    link_option("topic.cleanup.policy", "compact");
    if (skips) link_option("errors", "skip");
    link_edge.keyed = true;
    choose_delivery(t);
    link_edge_begin(t);
    const link_record refused[] = {{.timestamp = kafka.now_ms, .bytes = BYTES_MAX},
                                   {.timestamp = kafka.now_ms, .bytes = 4, .key = -1},
                                   {.timestamp = kafka.now_ms + KAFKA_DAY_MS, .bytes = 4}};
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        pile_up(t, 1);
        const int32_t serial = link_edge_write(t, refused[i]);
        if (t->failed) return;
        link_edge.readings.items[serial].may_lack = true;
        forward_for(t, 3);
        UNTIL(t, skips || link_is(t, LINK_READINGS, "refused"), "a refused record stops its partition");
        if (!skips) UNTIL(t, link_skip(t, LINK_READINGS, "refused"), "a skip takes effect");
        link_edge_settle(t);
    }
    finish(t);
}

static void play_errors_stop(sim *t) { play_refused_records(t, false); }
static void play_errors_skip(sim *t) { play_refused_records(t, true); }

/* The backlog takes a minute, and one of its records longer than a transaction's first timeout. */
static void play_slow_line(sim *t) {
    enum { BYTES_PER_SECOND = 4000 };
    link_edge_begin(t);
    forward_for(t, 2);
    link_edge.value_bytes_max = 1500;
    pile_up(t, 10);
    (void)link_edge_write(t, (link_record){.timestamp = kafka.now_ms, .bytes = 25 * BYTES_PER_SECOND});
    link_net.bytes_per_step = BYTES_PER_SECOND / LINK_SECOND;
    link_net.down = false;
    link_edge_check(t);
}

static void play_full_backlog(sim *t) {
    const bool drops = chance(t, 2, 3);
    choose_delivery(t);
    link_option("backlog.bytes", "20000");
    link_option("backlog.full", drops ? "drop" : "refuse");
    link_edge_begin(t);
    if (!link_edge.may_double) (void)leave_in_doubt(t, chance(t, 1, 2));
    link_edge.value_bytes_max = 2000;
    pile_up(t, 10);
    forward_for(t, 5);
    link_edge_settle(t);
    FOR_EACH (r, link_edge.readings) r->may_lack = drops;
    link_edge_check(t);
    if (drops != (link_count(t, CNK_LINK_LOST) > 0)) violation(t, "backlog.full has no effect");
}

const link_scene link_forward_scenes[] = {{"forward", play_faults, false},
                                          {"bad line", play_bad_line, true},
                                          {"at least once", play_at_least_once, false},
                                          {"a month offline", play_month_offline, false},
                                          {"lost receipts", play_lost_receipts, false},
                                          {"changed link", play_changed_link, false},
                                          {"local namesake", play_namesake, false},
                                          {"clone", play_clone, true},
                                          {"restored edge", play_restore, true},
                                          {"small batches", play_small_batches, false},
                                          {"errors=stop", play_errors_stop, false},
                                          {"errors=skip", play_errors_skip, false},
                                          {"slow line", play_slow_line, true},
                                          {"full backlog", play_full_backlog, false},
                                          {0}};
