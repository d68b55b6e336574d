/* What the coordinators of groups and of transactions make of the records in their logs, whatever they are: pieces of u8 key length, u16 value
 * length (65535: none), key, value. Some belong to transactions, which end. Then they begin to serve, a topic is deleted, which makes
 * groups look into members' subscriptions, and what they would save can be loaded. Each group is described, and gets the first step
 * of a heartbeat and of its conversion. The whole input is also read as a classic subscription and assignment. */
#include <stdlib.h>
#include <string.h>

#include "broker/coord/classic_protocol.h"
#include "broker/coord/consumer.h"
#include "broker/coord/runtime.h"
#include "broker/coord/target.h"
#include "broker/coord/txn.h"
#include "platform/base/assert.h"
#include "platform/codec/codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { RECORDS_MAX = 256, OPEN_EVERY = 5, PRODUCERS = 3 };

static uint64_t now_ns(void *loop) {
    (void)loop;
    return 1000000000;
}
static int64_t wall_ms(void *loop) {
    (void)loop;
    return 1700000000000;
}
static void timer_set(void *loop, chronik_timer *timer, uint64_t at_ns) { (void)loop, (void)timer, (void)at_ns; }
static const chronik_loop_ops loop_ops = {
    .size = sizeof loop_ops, .now_ns = now_ns, .wall_ms = wall_ms, .timer_set = timer_set};
static const chronik_loop loop = {&loop_ops, NULL};

static cnk_meta_topic topic = {.id = {{1}}, .name = "topic", .name_len = 5, .online = true, .partition_count = 7},
                      *topics = &topic;
static cnk_meta_image image = {.version = 1,
                               .topic_count = 1,
                               .held_count = 1,
                               .by_name = &topics,
                               .by_id = &topics,
                               .group_defaults = {.consumer.members_max = RECORDS_MAX,
                                                  .consumer_assignors = "uniform,range",
                                                  .dead_letter_prefix = "",
                                                  .migration = CNK_MIGRATE_UP | CNK_MIGRATE_DOWN}};

static cnk_meta_image *image_of(void *arg) { return arg; }
static bool never(void *arg, uint64_t *since) {
    (void)arg;
    *since = 1;
    return false;
}
static cnk_coord instance = {.host = {.image = image_of, .image_current = never, .arg = &image}, .image_current = true};

static cnk_coord_shard shard_new(void) {
    return (cnk_coord_shard){.loop = &loop, .settings = CNK_COORD_SETTINGS_INIT, .timer_at = UINT64_MAX};
}

static void out_begin(cnk_coord_out *out) {
    *out = (cnk_coord_out){.now_ns = 1000000000, .now_ms = 1700000000000};
    cnk_batch_builder_init(&out->records, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, CNK_COORD_BATCH_BYTES_MAX);
    cnk_list_init(&out->answered);
    cnk_list_init(&out->orders);
}

/* Each record in memory of its exact size, for the sanitizer. */
static void apply(const cnk_coord_machine *ops, void *machine, const uint8_t *key, size_t key_len, const uint8_t *value,
                  size_t value_len, int64_t offset) {
    uint8_t *k = malloc(key_len ? key_len : 1), *v = malloc(value_len ? value_len : 1);
    CNK_ASSERT(k && v);
    memcpy(k, key, key_len);
    if (value) memcpy(v, value, value_len);
    cnk_record r = {.offset = offset,
                    .timestamp = 1600000000000,
                    .key = k,
                    .key_len = (int32_t)key_len,
                    .value = value ? v : NULL,
                    .value_len = value ? (int32_t)value_len : -1};
    int rc = ops->apply(machine, &r, offset % OPEN_EVERY == 0 ? offset % PRODUCERS : -1);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_ECORRUPT || rc == CHRONIK_ENOMEM);
    free(k);
    free(v);
}

/* A coordinator whose image lacks the assigned topics changes nothing, until that image is known to be current. */
static void advance_with_an_old_image(cnk_part *part) {
    size_t assigned = 0;
    CNK_LIST_EACH (it, &part->members) assigned += CNK_CONTAINER(it, cnk_part_member, node)->target.count;
    image.topic_count = image.held_count = 0;
    part->checked_version = 0;
    part->topics_hash |= 1;
    for (int current = 0; current < 2; current++) {
        cnk_coord_out out;
        out_begin(&out);
        instance.image_current = current;
        CNK_ASSERT(cnk_target_advance(part, &out) == 0 && (out.records.count > 0) == (current || assigned == 0));
        cnk_batch_builder_free(&out.records);
    }
    image.topic_count = image.held_count = 1;
}

static void step(cnk_group *g, cnk_group_kind kind) {
    cnk_coord_out out;
    cnk_group_request call = {.head = {.kind = (int)kind, .key = cnk_group_id(g), .steps = 1},
                              .type = CNK_GROUP_CONSUMER,
                              .member_id = {"a", 1},
                              .heartbeat = {.has_topics = true, .has_owned = true, .regex = {"", 0}}};
    cnk_arena_init(&call.head.arena, 1, 0);
    out_begin(&out);
    CNK_ASSERT(cnk_groups_machine.step(g->groups, &call.head, &out) == 0 && call.head.answered);
    if (g->parts[CNK_GROUP_CONSUMER]) {
        cnk_part *part = g->parts[CNK_GROUP_CONSUMER];
        cnk_member_current next;
        advance_with_an_old_image(part);
        part->checked_version = image.version; /* so that the assignor runs */
        CNK_ASSERT(cnk_target_advance(part, &out) == 0 && cnk_migrate_down(part, &out) == 0);
        CNK_LIST_EACH (it, &part->members)
            CNK_ASSERT(cnk_heartbeat_reconcile(CNK_CONTAINER(it, cnk_part_member, node), &call, NULL, &out, &next) ==
                       0);
    }
    cnk_batch_builder_free(&out.records);
    cnk_arena_free(&call.head.arena);
}

static void read_classic(cnk_text bytes) {
    cnk_arena arena;
    cnk_classic_codec codec = {.image = &image, .memory.arena = &arena};
    cnk_arena_init(&arena, 1, 0);
    (void)cnk_classic_subscription_read(&codec, bytes);
    const cnk_assignment set = cnk_classic_assignment_read(&codec, bytes);
    CNK_ASSERT(cnk_assignment_equal(
        set, cnk_classic_assignment_read(&codec, cnk_classic_assignment_write(&codec, set, bytes))));
    cnk_arena_free(&arena);
}

static void run(const cnk_coord_machine *ops, const uint8_t *data, size_t size) {
    cnk_coord_shard shard = shard_new();
    cnk_coord_out out;
    cnk_coord_saver saved = {.version = 2};
    void *machine;
    const cnk_uuid none = {{0}};
    CNK_ASSERT(ops->new_(&shard, &instance, &machine) == 0);
    for (int64_t n = 0; size >= 3 && n < RECORDS_MAX; n++) {
        size_t key_len = data[0], value_len = cnk_load_be16(data + 1);
        bool tombstone = value_len == 65535;
        data += 3, size -= 3;
        if (tombstone) value_len = 0;
        if (key_len > size) key_len = size;
        if (value_len > size - key_len) value_len = size - key_len;
        apply(ops, machine, data, key_len, tombstone ? NULL : data + key_len, value_len, n);
        if (ops->ended && key_len % OPEN_EVERY == 0) (void)ops->ended(machine, (int64_t)(value_len % PRODUCERS), n % 2);
        data += key_len + value_len, size -= key_len + value_len;
    }
    out_begin(&out);
    CNK_ASSERT(ops->loaded(machine, &out) == 0 && cnk_list_empty(&out.answered));
    cnk_batch_builder_free(&out.records);
    cnk_writer_growing(&saved.out, 0);
    CNK_ASSERT(ops->save(machine, &saved) == 0);
    cnk_writer_free(&saved.out);
    out_begin(&out);
    CNK_ASSERT(ops->topic_deleted(machine, (cnk_text){"topic", 5}, &none, &out) == 0);
    if (ops == &cnk_groups_machine) {
        const cnk_groups *groups = machine;
        CNK_LIST_EACH (it, &groups->order) {
            cnk_group *g = CNK_CONTAINER(it, cnk_group, node);
            (void)cnk_group_subscribed(g, (cnk_text){"topic", 5});
            step(g, CNK_GROUP_DESCRIBE);
            step(g, CNK_GROUP_MEMBER_HEARTBEAT);
        }
    }
    cnk_batch_builder_free(&out.records);
    ops->free(machine);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    run(&cnk_groups_machine, data, size);
    read_classic((cnk_text){(const char *)data, size});
    run(&cnk_txns_machine, data, size);
    return 0;
}
