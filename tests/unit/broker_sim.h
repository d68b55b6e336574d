/* A broker in the simulated world, with its clock, over orderly stops, kills and power cuts, and other numbers of shards:
 * what tests share in which hours and days go by. */
#ifndef BROKER_SIM_H
#define BROKER_SIM_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/core/broker.h"
#include "broker/request/link_events.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "refuse.h"
#include "sim/io_sim.h"
#include "sim/store_sim.h"
#include "storage/backup/read_only.h"
#include "storage/record/record.h"
#include "storage/tier/tier.h"

#define HOUR INT64_C(3600000)
#define HOURS(n) ((uint64_t)(n)*3600 * SIM_SECOND)
enum { SHARDS_MAX = 3, PARTITIONS = 4 };

typedef struct world {
    sim_disk *disk;
    sim_world *sim;
    unsigned shards;
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_broker *broker;
    bool ready, drained, stopped, over;
    void (*run)(void);
    cnk_broker_options options; /* for the next boot; boot fills in what is the world's */
    uint32_t seal_after_ms;
    int64_t leap_ms;  /* of the clock, at the next boot */
    char notice[512]; /* the newest */
    sim_store *store; /* NULL: there is none */
    sim_store_door door;
    cnk_store opened; /* this boot's way to the store */
    bool read_only;   /* for the next boot */
    cnk_objects *objects;
    uint64_t local_bytes;
    char unreadable[64];         /* a pack that starts cannot open; empty: none */
    const cnk_link_hooks *links; /* for the next boot */
    const cnk_context *context;  /* of make_topic */
} world;

static world w;

static inline void on_ready(void *arg) { (void)arg, w.ready = true; }
static inline void on_stopped(void *arg, int code) { (void)arg, (void)code, w.stopped = true; }
static inline void on_drained(void *arg) { (void)arg, w.drained = true; }
static inline void on_sealed(void *arg, uint32_t file_seq) { (void)arg, cnk_tier_sealed(w.tier, file_seq); }
static inline void on_fenced(void *arg, const chronik_error *why) {
    (void)arg;
    ck_assert_msg(sim_world_dead(w.sim), "fenced: %s", why->text);
}
static inline void on_notice(void *arg, int code, const char *text) {
    (void)arg, (void)code;
    snprintf(w.notice, sizeof w.notice, "%s", text);
}
static inline void on_nothing(void *arg) { (void)arg; }
static inline void on_paused(void *arg, const chronik_error *why) { (void)arg, (void)why; }
static inline void on_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    (void)arg, (void)stream;
    ck_assert_msg(w.unreadable[0], "damaged: %s", what->text);
}
static inline bool is(void *flag) { return *(bool *)flag; }
static inline void run_drain(void *arg) { (void)arg, cnk_tier_drain(w.tier, on_drained, NULL); }
static inline void run_stop(void *arg) { (void)arg, cnk_broker_stop(w.broker, on_stopped, NULL); }
static inline void run_tier_start(void *arg) { (void)arg, cnk_tier_start(w.tier); }

static inline void boot_begin(unsigned shards) {
    static const cnk_tier_events events = {on_paused, on_nothing, on_damaged, NULL, NULL};
    chronik_error err = CHRONIK_ERROR_INIT;
    const chronik_loop *loops[SHARDS_MAX];
    sim_world_options so = SIM_WORLD_OPTIONS_INIT;
    so.loops = w.shards = shards;
    w.sim = sim_world_new(w.disk, &so);
    sim_world_wall_jump(w.sim, w.leap_ms);
    w.leap_ms = 0;
    /* A start opens a pack for its length, and then tries twice to read it. */
    for (int n = 0; n < 3 && w.unreadable[0]; n++) sim_world_fail_next(w.sim, SIM_OPEN, w.unreadable, CHRONIK_EIO);
    for (unsigned n = 0; n < shards; n++) loops[n] = sim_world_loop(w.sim, n);
    w.ready = w.drained = w.stopped = false;
    cnk_wal_options wo = CNK_WAL_OPTIONS_INIT;
    wo.dir = "wal";
    wo.file_bytes = 100000; /* so that entries leave the WAL, and the state comes from checkpoints */
    wo.seal_after_ms = w.seal_after_ms;
    cnk_tier_options to = CNK_TIER_OPTIONS_INIT;
    to.dir = "packs";
    cnk_broker_options bo = w.options;
    if (w.store) {
        static const bool faulty = false;
        w.door = (sim_store_door){w.store, w.sim, &faulty};
        w.opened = sim_store_of(&w.door);
        if (w.read_only) ck_assert_int_eq(cnk_backup_read_only_wrap(&w.opened, 1), 0);
        const cnk_store store = w.opened;
        ck_assert_int_eq(cnk_objects_new(sim_world_io(w.sim), &store, false, &w.objects), 0);
        to.objects = cnk_objects_io(w.objects);
        to.local_bytes = bo.store_local_bytes = w.local_bytes;
        bo.store = store.ops;
        bo.store_self = store.self;
    }
    memset(bo.directory_id.bytes, 7, 16);
    bo.loops = loops;
    bo.shard_count = shards;
    bo.ready = on_ready;
    bo.fenced = on_fenced;
    bo.sealed = on_sealed;
    bo.notice = on_notice;
    ck_assert_msg(cnk_wal_open(sim_world_io(w.sim), &wo, NULL, NULL, &err, &w.wal) == 0, "%s", err.text);
    ck_assert_msg(cnk_tier_open(sim_world_io(w.sim), w.wal, &to, &events, NULL, &err, &w.tier) == 0, "%s", err.text);
    bo.tier = w.tier;
    bo.cold = cnk_tier_cold(w.tier);
    ck_assert_msg(cnk_broker_open(sim_world_io(w.sim), w.wal, &bo, &err, &w.broker) == 0, "%s", err.text);
    cnk_link_hooks_set(w.broker, w.links);
    sim_world_on(w.sim, 0, run_tier_start, NULL);
}

static inline void boot(unsigned shards) {
    boot_begin(shards);
    ck_assert(sim_world_run_until(w.sim, is, &w.ready, 100 * SIM_SECOND));
}

static inline void down(bool orderly) {
    if (!orderly) {
        sim_world_kill(w.sim);
        sim_world_limp(w.sim);
    }
    sim_world_on(w.sim, 0, run_drain, NULL);
    ck_assert(sim_world_run_until(w.sim, is, &w.drained, 1000 * SIM_SECOND));
    sim_world_on(w.sim, 0, run_stop, NULL);
    ck_assert(sim_world_run_until(w.sim, is, &w.stopped, 1000 * SIM_SECOND));
    sim_world_run(w.sim, SIM_SECOND);
    cnk_broker_free(w.broker);
    cnk_tier_free(w.tier);
    cnk_wal_free(w.wal);
    cnk_objects_free(w.objects);
    w.objects = NULL;
    cnk_store_close(&w.opened);
    sim_world_free(w.sim);
}

static inline void again(unsigned shards) { /* each way of ending in its turn */
    static unsigned n;
    bool orderly = n++ % 3 == 0;
    down(orderly);
    if (!orderly) sim_disk_crash(w.disk, n % 3 == 0 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
    boot(shards);
}

static inline void world_new(void) {
    w = (world){.options = CNK_BROKER_OPTIONS_INIT, .seal_after_ms = 1000 * 3600};
    w.disk = sim_disk_new(4711, NULL);
}

static inline void teardown(void) {
    down(true);
    sim_disk_free(w.disk);
    sim_store_free(w.store);
}

/* ---- operations: on shard 0, one at a time ----------------------------------------------------------------------- */

static inline void run_it(void *arg) { (void)arg, w.run(); }
static inline void do_it(void (*run)(void)) {
    w.over = false;
    w.run = run;
    sim_world_on(w.sim, 0, run_it, NULL);
    ck_assert(sim_world_run_until(w.sim, is, &w.over, 100 * SIM_SECOND));
}

static int refusal;
static inline void run_refuse(void *arg) { refuse_all(arg, refusal); }
static inline void refuse(int code) { /* all proposals, until 0 */
    refusal = code;
    for (unsigned n = 0; n < w.shards; n++) sim_world_on(w.sim, n, run_refuse, cnk_broker_shard(w.broker, n));
}

static cnk_create_topic topic;
static cnk_create_topics create;
static inline void create_done(cnk_create_topics *op) { (void)op, w.over = true; }
static inline void run_create(void) {
    topic = (cnk_create_topic){.name = {"t", 1}, .partitions = PARTITIONS, .replication = -1};
    create = (cnk_create_topics){.timeout_ms = 60000, .topics = &topic, .topic_count = 1, .done = create_done};
    ck_assert_int_eq(cnk_broker_create_topics(cnk_broker_shard(w.broker, 0), &create), CNK_PENDING);
}

/* Options for the next topic, or change. */
static int32_t partition_count = PARTITIONS;
static cnk_topic_setting settings[4];
static size_t setting_count;
static inline void set(const char *name, const char *value) {
    settings[setting_count++] = (cnk_topic_setting){{name, strlen(name)}, {value, value ? strlen(value) : 0}};
}

static inline void run_create_set(void) {
    topic = (cnk_create_topic){.name = {"t", 1},
                               .partitions = partition_count,
                               .replication = -1,
                               .settings = settings,
                               .setting_count = setting_count};
    create = (cnk_create_topics){
        .context = w.context, .timeout_ms = 60000, .topics = &topic, .topic_count = 1, .done = create_done};
    ck_assert_int_eq(cnk_broker_create_topics(cnk_broker_shard(w.broker, 0), &create), CNK_PENDING);
}

static inline void make_topic(void) {
    do_it(run_create_set);
    ck_assert_msg(topic.error == 0, "%s", topic.error_text);
    setting_count = 0;
}

static cnk_alter_topic altered;
static cnk_alter_configs alter;
static inline void alter_done(cnk_alter_configs *op) { (void)op, w.over = true; }
static inline void run_alter(void) {
    altered = (cnk_alter_topic){.name = {"t", 1}, .settings = settings, .setting_count = setting_count};
    alter = (cnk_alter_configs){.timeout_ms = 60000, .topics = &altered, .topic_count = 1, .done = alter_done};
    ck_assert_int_eq(cnk_broker_alter_configs(cnk_broker_shard(w.broker, 0), &alter), CNK_PENDING);
}

static inline void alter_topic(void) {
    do_it(run_alter);
    ck_assert_msg(altered.error == 0, "%s", altered.error_text);
    setting_count = 0;
}

static cnk_writer bytes;
static cnk_produce_part part;
static cnk_produce produce;
static inline void produce_done(cnk_produce *op) { (void)op, w.over = true; }
static inline void run_produce(void) {
    produce = (cnk_produce){.acks = -1, .timeout_ms = 60000, .version = 11, .parts = &part, .part_count = 1};
    produce.done = produce_done;
    int rc = cnk_broker_produce(cnk_broker_shard(w.broker, 0), &produce);
    ck_assert_int_ge(rc, 0);
    if (rc == CNK_DONE) w.over = true;
}

static cnk_delete_records_part cut_part;
static cnk_delete_records cut;
static inline void cut_done(cnk_delete_records *op) { (void)op, w.over = true; }
static inline void run_cut(void) {
    cut = (cnk_delete_records){.parts = &cut_part, .part_count = 1, .done = cut_done};
    if (cnk_broker_delete_records(cnk_broker_shard(w.broker, 0), &cut) == CNK_DONE) w.over = true;
}

static inline int64_t now_ms(void) { /* the world's Unix time, which loops tell */
    const chronik_loop *loop = sim_world_loop(w.sim, 0);
    return loop->ops->wall_ms(loop->self);
}

#endif
