/* The clients of sim_fleet. A leader that lacks an acknowledged batch refuses the producer's next sequence, or gives an offset out again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/codec/codec.h"
#include "sim/fleet.h"
#include "storage/record/record.h"

static void on_produced(cnk_produce *op) {
    fleet_lane *l = op->arg;
    const int error = l->part.error;
    l->busy = false;
    if (!fleet_runs(l->at)) return;
    if (error == CHRONIK_EOUTOFORDER || error == CHRONIK_EUNKNOWNPRODUCER ||
        (error == 0 && l->part.base_offset < l->end))
        FLEET_WRONG(l->at->fleet, "node %d lacks acknowledged batches of partition %d", l->at->id,
                    l->part.route.partition);
    if (error != 0) return;
    l->sequence++;
    l->end = l->part.base_offset + 1;
}

static cnk_record_spec record_of(const fleet_lane *l, int32_t *key) {
    static const char value[12000];
    const fleet *f = l->at->fleet;
    const bool deletes = f->compacts && l->sequence % 2;
    const size_t len = f->sized ? sizeof value / (size_t)(l - f->lanes + 1) : 500;
    *key = l->sequence - (deletes ? FLEET_TOMBSTONE_LAG : 0);
    return (cnk_record_spec){.timestamp = 1700000000000,
                             .key = f->compacts ? key : NULL,
                             .key_len = f->compacts ? sizeof *key : 0,
                             .value = deletes ? NULL : value,
                             .value_len = deletes ? 0 : len};
}

static void run_produce(void *arg) {
    fleet_lane *l = arg;
    int32_t key;
    const cnk_record_spec record = record_of(l, &key);
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, 1000, 0, l->sequence);
    cnk_writer_free(&l->bytes);
    cnk_writer_growing(&l->bytes, 0);
    if (cnk_batch_builder_add(&b, &record) != 0 || cnk_batch_builder_finish(&b, &l->bytes) != 0) abort();
    cnk_batch_builder_free(&b);
    l->part = (cnk_produce_part){
        .route = {.topic = {FLEET_TOPIC, strlen(FLEET_TOPIC)}, .partition = (int32_t)(l - l->at->fleet->lanes)},
        .data = l->bytes.data,
        .len = (uint32_t)l->bytes.len};
    l->op = (cnk_produce){.acks = -1,
                          .timeout_ms = 300,
                          .version = CNK_PRODUCE_VERSION_INTERNAL,
                          .parts = &l->part,
                          .part_count = 1,
                          .done = on_produced,
                          .arg = l};
    const int rc = cnk_broker_produce(fleet_shard(l->at), &l->op);
    l->busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_produced(&l->op);
}

/* Any node names the leader. */
void fleet_produce(fleet *f) {
    for (int i = 0; i < f->lane_count && !f->quiet && !f->failed; i++) {
        fleet_lane *l = &f->lanes[i];
        if (l->busy || (f->batches_max > 0 && l->sequence >= f->batches_max) || fleet_below(f, 40) != 0) continue;
        const fleet_node *asked = f->nodes[fleet_below(f, f->count)];
        const cnk_meta_topic *topic = fleet_serves(asked) ? fleet_topic(asked, 0) : NULL;
        const int32_t leader = topic ? cnk_leader_of(topic->partitions[i].leader).id : -1;
        if (leader < 0 || !fleet_serves(f->nodes[leader - 1])) continue;
        l->at = f->nodes[leader - 1];
        sim_world_on(l->at->sim.world, 0, run_produce, l);
    }
}

static size_t name_of(int number, char name[16]) {
    return (size_t)(number == 0 ? snprintf(name, 16, FLEET_TOPIC) : snprintf(name, 16, "t%d", number));
}

const cnk_meta_topic *fleet_topic(const fleet_node *n, int number) {
    char name[16];
    return cnk_meta_topic_by_name(fleet_image(n), name, name_of(number, name));
}

static void on_made(cnk_create_topics *op) {
    fleet *f = op->arg;
    f->maker.busy = false;
    f->maker.acknowledged[f->maker.count] =
        fleet_runs(f->maker.at) && (f->maker.topic.error == 0 || fleet_topic(f->maker.at, f->maker.count));
    f->maker.count += f->maker.acknowledged[0];
}

static void run_make(void *arg) {
    fleet *f = arg;
    f->maker.op =
        (cnk_create_topics){.timeout_ms = 800, .topics = &f->maker.topic, .topic_count = 1, .done = on_made, .arg = f};
    f->maker.busy = cnk_broker_create_topics(fleet_shard(f->maker.at), &f->maker.op) == CNK_PENDING;
}

void fleet_make_topic(fleet_node *at, const int32_t *only) {
    static const cnk_topic_setting settings[] = {{{"searchable", 10}, {"true", 4}},
                                                 {{"cleanup.policy", 14}, {"compact", 7}}};
    fleet *f = at->fleet;
    if (f->maker.busy || f->maker.count == FLEET_TOPICS_MAX || !fleet_serves(at)) return;
    f->maker.at = at;
    f->maker.assignment = (cnk_topic_assignment){.nodes = only, .node_count = 1};
    f->maker.topic = (cnk_create_topic){.name = {f->maker.name, name_of(f->maker.count, f->maker.name)},
                                        .partitions = f->maker.count == 0 ? f->lane_count : -1,
                                        .replication = -1,
                                        .settings = settings,
                                        .setting_count = f->maker.count == 0 ? (size_t)f->searchable + f->compacts : 0,
                                        .assignments = &f->maker.assignment,
                                        .assignment_count = only != NULL};
    sim_world_on(at->sim.world, 0, run_make, f);
}
