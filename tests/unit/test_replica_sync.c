/* A leader that needs its own sync for a majority, over a real WAL on the simulated disk.
 *
 * A busy writer syncs entries before the end of the turn that has appended them. A simulated turn takes no time, so this test holds its end back. */
#include <check.h>
#include <string.h>

#include "replication/replica/internal.h"
#include "sim/io_sim.h"

enum { STREAM = 7, REPLIES_MAX = 16, SOON_MS = 300 };

static const cnk_voters voters = {2, {{.node = 1, .directory = {{1}}}, {.node = 2, .directory = {{2}}}}};

static struct {
    sim_world *world;
    chronik_loop loop;
    cnk_wal *wal;
    cnk_replica_shard *shard;
    cnk_replica *replica;
    chronik_raft_message replies[REPLIES_MAX];
    unsigned reply_count;
    chronik_post *held;
    uint64_t index;
    bool holds, drained;
} w;

static void defer(void *self, chronik_post *post) {
    if (w.holds && post == &w.shard->stages.post)
        w.held = post;
    else
        sim_world_loop(w.world, 0)->ops->defer(self, post);
}

/* The follower agrees to everything. Each request's type is followed by that of its reply. */
static void on_send(void *arg, cnk_replica *replica, const chronik_raft_message *m) {
    (void)arg, (void)replica;
    ck_assert_uint_lt(w.reply_count, REPLIES_MAX);
    w.replies[w.reply_count++] = (chronik_raft_message){
        .type = (uint8_t)(m->type + 1), .term = m->term, .from = m->to, .to = m->from, .index = m->index + m->count};
}

static void reply(void *arg) {
    (void)arg;
    for (unsigned i = 0; i < w.reply_count; i++) ck_assert_int_eq(cnk_replica_receive(w.replica, &w.replies[i]), 0);
    w.reply_count = 0;
}

/* Runs the action on the loop. Less time passes than a leader needs to step down. */
static void run(void (*action)(void *arg)) {
    sim_world_on(w.world, 0, action, NULL);
    for (int ms = 0; ms < SOON_MS; ms++) {
        sim_world_run(w.world, SIM_MILLISECOND);
        if (!w.holds && !w.drained) sim_world_on(w.world, 0, reply, NULL);
    }
}

static void found(void *arg) {
    static const cnk_replica_events none;
    ck_assert_int_eq(cnk_replica_create(w.shard, STREAM, &none, arg, NULL, &w.replica), 0);
    ck_assert_int_eq(cnk_replica_found(w.replica, &voters, 1), 0);
}

static void start(void *arg) {
    (void)arg;
    ck_assert_int_eq(cnk_replica_start(w.replica, 0, NULL), 0);
    cnk_replica_stand(w.replica);
}

static void propose(void *arg) {
    (void)arg;
    ck_assert_int_eq(cnk_replica_propose_command(w.replica, "x", 1, &w.index), 0);
    cnk_wal_kick(w.shard->port);
}

static bool is_synced(void *arg) {
    return (void)arg, cnk_wal_stream_state(w.replica->stream)->durable_index == w.index;
}

static void end_turn(void *arg) {
    (void)arg;
    w.holds = false;
    defer(w.loop.self, w.held);
}

static void on_drained(void *arg, int code) { (void)arg, w.drained = code == 0; }
static void drain(void *arg) { cnk_replica_shard_drain(w.shard, on_drained, arg); }

START_TEST(an_entry_that_is_synced_before_its_turn_ends_is_committed) {
    sim_disk *disk = sim_disk_new((uint64_t)_i, NULL);
    cnk_wal_options wal = CNK_WAL_OPTIONS_INIT;
    wal.dir = "wal";
    wal.file_bytes = 1 << 20;
    memset(&w, 0, sizeof w);
    w.world = sim_world_new(disk, NULL);
    w.loop = *sim_world_loop(w.world, 0);
    chronik_loop_ops ops = *w.loop.ops;
    ops.defer = defer;
    w.loop.ops = &ops;
    ck_assert_int_eq(cnk_wal_open(sim_world_io(w.world), &wal, NULL, NULL, NULL, &w.wal), 0);
    const cnk_replica_shard_options options = {
        .io = sim_world_io(w.world), .loop = &w.loop, .wal = w.wal, .self = voters.voter[0], .send = on_send};
    ck_assert_int_eq(cnk_replica_shard_open(&options, &w.shard), 0);
    run(found);
    run(start);

    w.holds = true;
    sim_world_on(w.world, 0, propose, NULL);
    ck_assert(sim_world_run_until(w.world, is_synced, NULL, SIM_SECOND));
    ck_assert_ptr_nonnull(w.held);
    run(end_turn);
    ck_assert_uint_eq(cnk_replica_commit_index(w.replica), w.index);

    run(drain);
    ck_assert(w.drained);
    cnk_replica_shard_close(w.shard);
    cnk_wal_free(w.wal);
    sim_world_free(w.world);
    sim_disk_free(disk);
}
END_TEST

int main(void) {
    Suite *s = suite_create("replica_sync");
    TCase *t = tcase_create("replica_sync");
    tcase_add_loop_test(t, an_entry_that_is_synced_before_its_turn_ends_is_committed, 1, 9);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
