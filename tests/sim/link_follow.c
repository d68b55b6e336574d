/* The scenes of a following link. Most have one event at the source, between two times of random faults. */
#include "sim/link.h"

static kafka_log *plain_log(void) { return &kafka.topics[0].logs[0]; }

static void follow_for(sim *t, uint64_t seconds) {
    link_source.writes = true;
    link_chaos(t, seconds);
    link_source_settle(t);
}

static kafka_log *begin(sim *t) {
    link_source_begin(t);
    follow_for(t, 5);
    return plain_log();
}

static void finish(sim *t) {
    follow_for(t, 5);
    link_source_check(t);
}

static void write_singles(kafka_log *log, int64_t count) {
    while (count-- > 0) link_source_write(log, -1, 1);
}

/* The partition stops with this state and this end, and faults do not make it go on. */
static void expect_stop(sim *t, const kafka_log *log, int64_t end, const char *state) {
    const char *name = log->topic->name;
    link_net.down = false;
    for (int round = 0; round < 2; round++) {
        if (chance(t, 1, 2)) link_power_cut(t);
        if (round > 0) link_chaos(t, 3);
        UNTIL(t, link_is(t, name, state) || link_end(t, name, 0) > end, state);
        UNTIL(t, link_end(t, name, 0) >= end, "a stopped copy has all its records");
        if (link_end(t, name, 0) != end)
            violation(t, "the copy ends at %lld, but should have stopped as %s at %lld",
                      (long long)link_end(t, name, 0), state, (long long)end);
    }
}

static bool is_trimmed(const sim *t) {
    const cnk_partition *p = link_leader(t, LINK_PLAIN, 0);
    return p && cnk_log_start(cnk_link_partition_log(p)) == plain_log()->start;
}

static void play_faults(sim *t) {
    link_source_begin(t);
    link_source.trims = link_source.intrudes = true;
    link_source.archive = chance(t, 1, 2);
    if (!link_source.archive) link_option("sync", "retention");
    if (link_source.archive && chance(t, 1, 2)) {
        t->store = sim_store_new(t->run->seed);
        t->local_bytes = t->segment_bytes = 20000;
    }
    link_chaos(t, 15);
    kafka.topics[0].partitions++;
    follow_for(t, 20);
    link_source_check(t);
    UNTIL(t, link_source.archive || is_trimmed(t), "the copy starts where the source does");
}

/* Views and the decoder take a copy for complete as of `caught_up_ns`. */
static void play_empty_responses(sim *t) {
    kafka_log *log = begin(t);
    log->starved = true;
    write_singles(log, 5);
    cluster_steps(t, UINT64_C(5) * LINK_SECOND);
    const cnk_partition *p = link_leader(t, LINK_PLAIN, 0);
    const cnk_link_progress *progress = p ? cnk_link_partition_find(p->shard, p->stream) : NULL;
    if (progress && progress->caught_up_ns + 3 * SIM_SECOND > cnk_shard_now_ns(p->shard))
        violation(t, "a copy that is behind counts as caught up");
    log->starved = false;
    finish(t);
}

/* The marker of an open transaction is in the gap. */
static void play_overtaken(sim *t) {
    kafka_log *log = begin(t);
    link_source_write(log, LINK_PRODUCERS, 2);
    link_source_settle(t);
    const int64_t end = log->end;
    link_net_cut();
    kafka_mark(log, LINK_PRODUCERS, 0, false);
    if (chance(t, 1, 2)) kafka_elect(log);
    write_singles(log, (int64_t)below(t, 4));
    log->start = log->end;
    link_source.left_out[0][0] = (link_range){end, log->end};
    write_singles(log, (int64_t)below(t, 4));
    expect_stop(t, log, end, "overtaken");
    UNTIL(t, link_skip(t, LINK_PLAIN, "overtaken"), "a skip takes effect");
    finish(t);
}

static void play_overtaken_archive(sim *t) {
    link_source.archive = true;
    play_overtaken(t);
}

static void play_overtaken_standby(sim *t) {
    link_option("sync", "retention");
    play_overtaken(t);
}

static int64_t lose_tail(sim *t, kafka_log *log, bool cuts) {
    write_singles(log, 3);
    link_source_settle(t);
    const int64_t end = log->end;
    if (cuts) link_net_cut();
    kafka_lose_tail(log, 3);
    return end;
}

/* The new batches fit the copy's end, so only the epochs differ. */
static void play_unclean_election(sim *t) {
    kafka_log *log = begin(t);
    const int64_t end = lose_tail(t, log, chance(t, 1, 2));
    kafka_elect(log);
    write_singles(log, chance(t, 1, 4) ? 1 : 6);
    expect_stop(t, log, end, "diverged");
}

/* A single broker comes back from a power cut in its old epoch. One log gets batches of the old lengths. The other gets
 * one that straddles the copy's end, behind a proxy that keeps the connection. */
static void play_rewritten_tail(sim *t) {
    kafka_log *log = begin(t), *keys = kafka.topics[1].logs;
    int64_t end = lose_tail(t, keys, true);
    write_singles(keys, 3);
    expect_stop(t, keys, end, "diverged");
    end = lose_tail(t, log, false);
    link_source_write(log, -1, 4);
    write_singles(log, 3);
    expect_stop(t, log, end, "diverged");
}

/* The namesake has the same epochs, and more records. */
static void play_namesake(sim *t) {
    kafka_log *log = begin(t);
    const int64_t end = log->end;
    link_net_cut();
    if (chance(t, 1, 2))
        kafka.cluster_id[0]++;
    else
        log->topic->id.bytes[0] ^= 0x40;
    write_singles(log, 3);
    expect_stop(t, log, end, "gone");
}

static void play_missed_tombstone(sim *t) {
    (void)begin(t);
    kafka_log *log = kafka.topics[1].logs;
    const int64_t end = log->end;
    cnk_writer bytes = {0};
    link_net_cut();
    link_batch(&(link_record){.timestamp = kafka.now_ms, .serial = -1}, 1, NULL, &bytes);
    (void)kafka_append(log, bytes.data, bytes.len);
    cnk_writer_free(&bytes);
    kafka_pass_days(2);
    t->wall_ms = kafka.now_ms;
    write_singles(log, 3);
    expect_stop(t, log, end, "diverged");
}

static void play_damage(sim *t) {
    kafka_log *log = begin(t);
    const int64_t end = log->end;
    link_source_write(log, -1, 3);
    log->batches.items[log->batches.count - 1].damaged = true;
    link_source.left_out[0][0] = (link_range){end, log->end};
    write_singles(log, 3);
    expect_stop(t, log, end, "damaged");
    UNTIL(t, link_skip(t, LINK_PLAIN, "damaged"), "a skip takes effect");
    finish(t);
}

static void play_start_latest(sim *t) {
    link_option("start", "latest");
    link_source_begin(t);
    for (int i = 0; i < PARTITIONS; i++) link_source.left_out[0][i].to = kafka.topics[0].logs[i].end;
    link_source_settle(t);
    const link_records old = link_records_read(t, LINK_PLAIN, 0);
    if (old.count > 0) violation(t, "start=latest copies old records");
    free(old.items);
    cluster_steps(t, LINK_SECOND);
    if (chance(t, 1, 2)) link_power_cut(t);
    write_singles(&kafka.topics[0].logs[kafka.topics[0].partitions++], 3);
    write_singles(kafka_topic_new(cnk_text_of(LINK_PLAIN "-later"), 1, false)->logs, 3);
    finish(t);
}

static void play_restore(sim *t) {
    (void)begin(t);
    link_source.writes = true;
    cluster_steps(t, LINK_SECOND);
    if (t->failed) return;
    if (t->count > 1) {
        cluster_lose_majority(t);
    } else {
        sim_disk *backup = sim_disk_clone(t->nodes[0].disk, below(t, UINT64_MAX));
        link_chaos(t, 5);
        link_restore(t, backup);
    }
    finish(t);
}

const link_scene link_follow_scenes[] = {{"follow", play_faults, false},
                                         {"empty responses", play_empty_responses, false},
                                         {"overtaken archive", play_overtaken_archive, false},
                                         {"overtaken standby", play_overtaken_standby, false},
                                         {"unclean election", play_unclean_election, false},
                                         {"rewritten tail", play_rewritten_tail, false},
                                         {"namesake", play_namesake, false},
                                         {"missed tombstone", play_missed_tombstone, false},
                                         {"damage", play_damage, false},
                                         {"start=latest", play_start_latest, false},
                                         {"restored copy", play_restore, false},
                                         {0}};
