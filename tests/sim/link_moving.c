/* The scenes of a migration and of a standby. A job at the source reads partition 0, and writes to partition 1. Checked:
 *  - a copied commit is one of the source's, has no leader epoch, and is never ahead of the job's output;
 *  - a group that may move has its last commit, and keeps its own ones;
 *  - a planned promotion waits or refuses until it loses nothing, and a forced one gives out no offset twice;
 *  - a forced one rewinds a commit that was copied ahead of output without transactions;
 *  - after either, a producer's first batch is stored, whatever its id. */
#include "sim/link.h"

enum { COMMITS_MAX = 4000, COMMIT_EVERY = 40, CALL_MS = 3000, EXPIRY_S = 20, NO_ANSWER = -2 };
#define JOB "job"
#define READY "\"state\":\"ready\""

static struct job {
    struct {
        int64_t offset, output_end;
    } commits[COMMITS_MAX];
    int count;
    int64_t copied_output; /* the highest end that a leader here has had */
} job;

UNDO_OPERATION(group, cnk_group_call, cnk_broker_group)
UNDO_OPERATION(init, cnk_init_producer, cnk_broker_init_producer)

static kafka_log *input(void) { return &kafka.topics[0].logs[0]; }
static kafka_log *output(void) { return &kafka.topics[0].logs[1]; }
static kafka_group *group(void) { return kafka.groups.items; }

/* ---- the job ---- */

static void commit_at_source(void) {
    if (job.count == COMMITS_MAX) return;
    job.commits[job.count].offset = ++group()->offset;
    job.commits[job.count++].output_end = output()->end;
}

static void step(sim *t) {
    link_source_step(t);
    if (link_end(t, LINK_PLAIN, 1) > job.copied_output) job.copied_output = link_end(t, LINK_PLAIN, 1);
    group()->unstable = group()->has_members && chance(t, 1, 8);
    if (!link_source.writes || !group()->has_members || group()->offset + 3 >= input()->end ||
        !chance(t, 1, COMMIT_EVERY))
        return;
    link_source_write(output(), -1, 1);
    commit_at_source();
}

static void stop_job(void) {
    commit_at_source();
    group()->has_members = false;
}

static void begin(sim *t) {
    link_option("sync", "groups,acls,retention");
    link_option("accept", "acls:unenforced"); /* the simulated nodes have no authorizer */
    link_source_begin(t);
    *PUSH(kafka.groups) = (kafka_group){.name = JOB, .has_members = true};
    job.copied_output = job.count = 0;
    commit_at_source();
    link_world.clients = step;
}

/* Commits the offset here or, for -1, fetches the commit. Returns the offset, or NO_ANSWER. */
static int64_t call_group(sim *t, int64_t offset) {
    static cnk_context context = {.anywhere = CNK_ANYWHERE_HOST};
    static cnk_group_call op;
    static cnk_coord_topic topic;
    static cnk_coord_offset commit;
    node *n = undo_any_node(t);
    if (n == NULL || t->failed) return NO_ANSWER;
    context.deadline_ns = cnk_shard_now_ns(shard_of(n)) + CALL_MS * SIM_MILLISECOND;
    commit = (cnk_coord_offset){.offset = offset, .leader_epoch = -1, .timestamp_ms = -1, .metadata = {"", 0}};
    topic = (cnk_coord_topic){.name = cnk_text_of(LINK_PLAIN), .offsets = &commit, .offset_count = 1};
    op = (cnk_group_call){
        .context = &context,
        .partition = -1,
        .call = cluster_group_request(offset < 0 ? CNK_GROUP_OFFSET_FETCH : CNK_GROUP_OFFSET_COMMIT, JOB, &topic)};
    const bool heard = link_call(t, n, start_group, &op);
    if (!t->failed) cnk_broker_group_end(&op);
    if (!heard || op.call.head.error != 0 || commit.error != 0) return NO_ANSWER;
    if (commit.leader_epoch != -1) violation(t, "a copied commit has the source's leader epoch");
    return commit.offset;
}

static void expect_commit(sim *t, int64_t expected, const char *when) {
    int64_t found = NO_ANSWER;
    UNTIL(t, (found = call_group(t, -1)) != NO_ANSWER, "the group's coordinator answers");
    if (found != expected)
        violation(t, "%s, the group is at offset %lld, not at %lld", when, (long long)found, (long long)expected);
}

static void watch_commits(sim *t, uint64_t seconds) {
    for (const uint64_t until = t->step + seconds * LINK_SECOND; t->step < until && !t->failed;
         cluster_steps(t, LINK_SECOND / 4)) {
        const int64_t offset = call_group(t, -1);
        if (offset > group()->offset) violation(t, "the source has no commit of offset %lld", (long long)offset);
        for (int i = 0; i < job.count; i++)
            if (job.commits[i].offset == offset && job.commits[i].output_end > job.copied_output)
                violation(t, "a commit is ahead of the job's output");
    }
}

/* The copy ends where its source does, and has another last record. */
static void diverge(sim *t, kafka_log *log) {
    link_source_write(log, -1, 1);
    link_source_settle(t);
    kafka_lose_tail(log, 1);
    kafka_elect(log);
    link_source_write(log, -1, 1);
    UNTIL(t, link_is(t, log->topic->name, "diverged"), "the copy stops");
}

static void check_stopped_output(sim *t) {
    diverge(t, kafka.topics[1].logs);
    commit_at_source();
    UNTIL(t, link_status_has(t, "partition 0 of " LINK_KEYS ": it is diverged"), "the status names the partition");
    expect_commit(t, group()->offset - 1, "while its output may be missing");
    link_set(t, "follow", LINK_PLAIN);
    UNTIL(t, link_status_has(t, READY), "a topic outside the patterns holds no commit back");
    expect_commit(t, group()->offset, "without that topic");
}

static void play_groups(sim *t) {
    link_world.offsets_retention_ms = EXPIRY_S * INT64_C(1000);
    begin(t);
    link_rough(t);
    watch_commits(t, 12);
    link_calm(t);
    link_source_settle(t);
    output()->starved = true;
    link_source_write(output(), -1, 1);
    stop_job();
    watch_commits(t, 5);
    if (link_status_has(t, READY)) violation(t, "a group may move before its last commit has come");
    output()->starved = false;
    UNTIL(t, link_status_has(t, READY), "the stopped group may move");
    expect_commit(t, group()->offset, "when it may move");
    check_stopped_output(t);
    link_net_cut();
    cluster_steps(t, (EXPIRY_S + UINT64_C(2)) * LINK_SECOND);
    expect_commit(t, group()->offset, "after an outage");
    link_net.down = false;
    UNTIL(t, call_group(t, input()->end) >= 0, "the group commits here");
    UNTIL(t, link_status_has(t, "\"state\":\"moved\""), "the group has moved");
    expect_commit(t, input()->end, "after its own commit");
}

/* ---- promotions ---- */

static void add_acl(uint8_t permission) {
    *PUSH(kafka.acls) = (cnk_acl){CNK_RESOURCE_TOPIC,      CNK_PATTERN_LITERAL,     CNK_RIGHT_WRITE, permission,
                                  cnk_text_of(LINK_PLAIN), cnk_text_of("User:app"), cnk_text_of("*")};
}

static size_t acls_here(const sim *t) {
    const cnk_meta_acls *acls = alive(t->nodes) && t->nodes->ready ? shard_of(t->nodes)->image->acls : NULL;
    return acls ? acls->count : 0;
}

static void expect_no_promotion(sim *t, uint64_t seconds, const char *although) {
    for (const uint64_t until = t->step + seconds * LINK_SECOND; t->step < until && !t->failed;)
        if (link_promote(t, false)) violation(t, "the topics are promoted although %s", although);
}

static void promote(sim *t, bool force) {
    link_rough(t);
    for (int i = 0; i < 15 && !link_promote(t, force); i++)
        if (chance(t, 1, 10)) link_power_cut(t);
    link_calm(t);
    UNTIL(t, link_promote(t, force), "the promotion");
    if (chance(t, 1, 2)) link_power_cut(t);
    link_calm(t);
    link_totals.promotions++;
}

/* Returns the offset of a batch whose producer has a copied id, as one from before the promotion may. */
static int64_t check_producers(sim *t) {
    static cnk_init_producer op;
    op = (cnk_init_producer){.producer_id = -1, .producer_epoch = -1};
    UNTIL(t, link_call(t, NULL, start_init, &op) && op.error == 0, "a producer gets an id");
    if (kafka_producer_find(input(), op.ret_producer_id)) violation(t, "a new producer has a copied id");
    link_batch(&(link_record){.timestamp = kafka.now_ms, .bytes = 4}, 1, &(cnk_batch){.producer_id = 0},
               &link_source.local.bytes);
    return link_produce_surely(t, &link_source.local, LINK_PLAIN, 0, NULL);
}

static void play_planned(sim *t) {
    begin(t);
    add_acl(CNK_PERMISSION_ALLOW);
    link_chaos(t, 5);
    UNTIL(t, acls_here(t) == 1, "the ACL is copied");
    expect_no_promotion(t, 5, "producers write");
    add_acl(CNK_PERMISSION_DENY);
    link_source_stop(t);
    cluster_steps(t, UINT64_C(8) * LINK_SECOND);
    if (chance(t, 1, 2)) {
        expect_no_promotion(t, 15, "a group has members");
        stop_job();
    } else {
        link_source_write(output(), LINK_PRODUCERS, 1);
        stop_job();
        expect_no_promotion(t, 15, "a transaction is open");
        kafka_mark(output(), LINK_PRODUCERS, 0, true);
    }
    link_source_write(&kafka.topics[0].logs[kafka.topics[0].partitions++], -1, 1);
    promote(t, false);
    link_source_check(t);
    expect_commit(t, group()->offset, "after the promotion");
    if (acls_here(t) > 1) violation(t, "the ACL that stops the old producers is copied");
    if (check_producers(t) != input()->end) violation(t, "the first new record does not follow the source's last");
    link_source_write(input(), -1, 3);
    UNTIL(t, link_status_has(t, " 3 offsets"), "the status tells of a producer at the source");
    if (link_end(t, LINK_PLAIN, 0) > input()->end - 2) violation(t, "a promoted topic still follows");
}

static void play_group_behind(sim *t) {
    link_option("start", "latest");
    begin(t);
    stop_job();
    link_source_settle(t);
    UNTIL(t, link_status_has(t, "the copy starts at"), "the group may not move");
    expect_no_promotion(t, 20, "a group is behind the copy's start");
    group()->offset = input()->end;
    promote(t, false);
    expect_commit(t, group()->offset, "after the promotion");
}

/* The copy has a prefix of the source, in which open transactions are aborted. */
static void check_prefix(sim *t, int64_t copied) {
    const link_records copy = link_records_read(t, LINK_PLAIN, 0), written = link_records_written(input());
    FOR_EACH (r, written) {
        const link_record *c = r - written.items < copy.count ? &copy.items[r - written.items] : NULL;
        if (c ? c->offset != r->offset || c->serial != r->serial : r->offset < copied)
            violation(t, "offset %lld is LOST", (long long)r->offset);
        if (c && c->fate == KAFKA_COMMITTED && r->fate != KAFKA_COMMITTED)
            violation(t, "offset %lld is committed only in the copy", (long long)r->offset);
    }
    free(copy.items);
    free(written.items);
}

/* The job also writes to a topic without transactions, whose copy stalls. Returns the last commit before that. */
static int64_t run_ahead(sim *t) {
    kafka_log *results = kafka_topic_new(cnk_text_of(LINK_PLAIN "-results"), 1, false)->logs;
    link_source_write(results, -1, 1);
    link_source_settle(t);
    const int64_t covered = group()->offset;
    UNTIL(t, call_group(t, -1) == covered && !link_status_has(t, "are ahead"), "the commit is copied");

    results->starved = true;
    link_source_write(results, -1, 1);
    commit_at_source();
    UNTIL(t, call_group(t, -1) > covered, "a commit passes a copy that lags");
    if (chance(t, 1, 2)) link_power_cut(t);
    return covered;
}

static void play_forced(sim *t) {
    begin(t);
    link_source_write(input(), LINK_PRODUCERS, 1);
    link_chaos(t, 5);
    link_source_settle(t);
    const int64_t covered = run_ahead(t), copied = input()->end;
    link_source.writes = true;
    cluster_steps(t, below(t, LINK_SECOND));
    if (chance(t, 2, 3)) link_net_cut();
    promote(t, true);
    link_net.down = false;
    cluster_steps(t, UINT64_C(3) * LINK_SECOND);
    check_prefix(t, copied);
    expect_commit(t, covered, "after a promotion that has lost its output");
    if (check_producers(t) < input()->end) violation(t, "an offset of the source is given out again");
}

const link_scene link_moving_scenes[] = {{"groups", play_groups, false},
                                         {"planned promotion", play_planned, false},
                                         {"a group behind the start", play_group_behind, false},
                                         {"forced promotion", play_forced, false},
                                         {0}};
