/* The metadata's image and state machine: commands, snapshots, sharing between versions, damaged bytes, failing memory,
 * the table of topic options. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "replication/meta/internal.h"

static const char *broker_retention;

static const char *broker_value(void *arg, const char *name) {
    (void)arg;
    return strcmp(name, "log.retention.ms") == 0 ? broker_retention : NULL;
}
static void published(void *arg, cnk_meta_image *image) { (void)arg, (void)image; }
/* Each on the one node. */
static void add_partitions(cnk_meta_command *c, const cnk_meta_image *head, uint64_t *next, const cnk_uuid *id,
                           int32_t count, int32_t node) {
    static int32_t nodes[CNK_TOPIC_PARTITIONS_MAX];
    static uint8_t counts[CNK_TOPIC_PARTITIONS_MAX];
    for (int32_t i = 0; i < count; i++) nodes[i] = node, counts[i] = 1;
    cnk_meta_command_partitions(c, head, next, id, count, nodes, counts);
}

static const cnk_meta_options options = {.broker_value = broker_value, .published = published, .node_id = 5};

static cnk_meta *new_meta(void) {
    cnk_meta *m = NULL;
    ck_assert_int_eq(cnk_meta_new(&options, &m), 0);
    return m;
}

static cnk_uuid id_of(unsigned n) {
    cnk_uuid id = {{0}};
    for (size_t i = 0; i < 16; i++) id.bytes[i] = (uint8_t)(n * 2654435761u >> (i % 4 * 8)) ^ (uint8_t)(i * 17);
    return id;
}

static void add_topic(cnk_meta_command *c, const cnk_meta_image *head, uint64_t *next, const char *name, unsigned id,
                      int32_t partitions, const cnk_meta_config *configs, size_t config_count) {
    int32_t nodes[64];
    uint8_t counts[64];
    for (int i = 0; i < 64; i++) {
        nodes[i] = 5;
        counts[i] = 1;
    }
    cnk_meta_topic_spec spec = {.name = name,
                                .name_len = strlen(name),
                                .id = id_of(id),
                                .partition_count = partitions,
                                .replicas = nodes,
                                .replica_counts = counts,
                                .configs = configs,
                                .config_count = config_count};
    cnk_meta_command_topic(c, head, next, &spec);
}

static int apply(cnk_meta *m, uint64_t index, cnk_meta_command *c) {
    ck_assert_int_eq(c->bytes.error, 0);
    int rc = cnk_meta_apply(m, NULL, index, c->bytes.data, c->bytes.len);
    cnk_meta_command_free(c);
    return rc;
}

static cnk_writer snapshot_of(const cnk_meta_image *image) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_meta_image_write(image, &w);
    ck_assert_int_eq(w.error, 0);
    return w;
}

/* A damaged command may repeat a stream, so this is not part of check_image. */
static void check_streams(const cnk_meta_image *image) {
    size_t count = 0;
    for (uint64_t stream = 0; stream <= image->next_stream; stream++) {
        int32_t p = -1;
        const cnk_meta_topic *t = cnk_meta_topic_any_by_stream(image, stream, &p);
        count += t && t == cnk_meta_topic_any_by_id(image, &t->id) && t->partitions[p].stream == stream;
    }
    ck_assert_uint_eq(count, image->partition_count);
}

static void check_image(const cnk_meta_image *image) {
    size_t partitions = 0;
    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *t = image->by_name[i];
        ck_assert(i == 0 || strcmp(image->by_name[i - 1]->name, t->name) < 0);
        ck_assert(i == 0 || memcmp(image->by_id[i - 1]->id.bytes, image->by_id[i]->id.bytes, 16) < 0);
        ck_assert_ptr_eq(cnk_meta_topic_any(image, t->name, t->name_len), t);
        ck_assert_ptr_eq(cnk_meta_topic_any_by_id(image, &t->id), t);
        ck_assert_ptr_eq(cnk_meta_topic_by_id(image, &t->id), t->online ? t : NULL);
        ck_assert_ptr_eq(cnk_meta_topic_collision(image, t->name, t->name_len), t);
        ck_assert_int_le(t->partition_count, t->partition_total);
        ck_assert(t->online || t->partition_count == t->partition_total);
        for (int32_t p = 0; p < t->partition_total; p++) {
            ck_assert_uint_lt(t->partitions[p].stream, image->next_stream);
            ck_assert_int_eq(t->partitions[p].state == CNK_PARTITION_ONLINE, t->online && p < t->partition_count);
            for (int32_t q = 0; q < p; q++) ck_assert_ptr_ne(t->partitions[p].leader, t->partitions[q].leader);
        }
        partitions += (size_t)t->partition_total;
    }
    ck_assert_uint_eq(partitions, image->partition_count);
}

START_TEST(test_random_history) {
    enum { TOPICS = 40, KEPT = 8 };
    cnk_rng rng;
    cnk_meta *m = new_meta(), *copy = new_meta();
    unsigned made[TOPICS] = {0}, next_id = 1; /* the id of each topic that is there */
    bool online[TOPICS] = {false};
    int32_t visible[TOPICS] = {0}, total[TOPICS] = {0};
    int64_t retention[TOPICS] = {0};
    cnk_meta_image *kept[KEPT] = {NULL};
    cnk_writer kept_bytes[KEPT] = {{0}};
    uint64_t streams_seen = CNK_META_STREAM;
    cnk_rng_seed(&rng, 77 + (uint64_t)_i);
    for (uint64_t index = 1; index < 600; index++) {
        cnk_meta_command c;
        uint64_t next = 0;
        char name[16];
        unsigned t = (unsigned)cnk_rng_below(&rng, TOPICS);
        cnk_uuid id = id_of(made[t]);
        if (index % 10 == 0) check_streams(cnk_meta_image_now(m));
        snprintf(name, sizeof name, "t%u", t);
        cnk_meta_command_init(&c);
        if (!made[t]) {
            char value[16] = "1000";
            cnk_meta_config config = {(char *)(uintptr_t) "retention.ms", value};
            made[t] = next_id++;
            online[t] = false;
            visible[t] = total[t] = 1 + (int32_t)(t % 5);
            retention[t] = t % 2 ? 1000 : 604800000;
            add_topic(&c, cnk_meta_image_head(m), &next, name, made[t], 1 + (int32_t)(t % 5), &config, t % 2);
        } else if (!online[t]) {
            cnk_meta_command_online(&c, &id);
            online[t] = true;
        } else if (cnk_rng_chance(&rng, 1, 3)) {
            char value[16];
            cnk_meta_config config = {(char *)(uintptr_t) "retention.ms", value};
            snprintf(value, sizeof value, "%u", (unsigned)index);
            if (cnk_rng_chance(&rng, 1, 2)) {
                const bool set = cnk_rng_chance(&rng, 1, 2);
                cnk_meta_command_configs(&c, &id, &config, set, false);
                retention[t] = set ? (int64_t)index : 604800000;
            } else {
                add_partitions(&c, cnk_meta_image_head(m), &next, &id, 1 + (int32_t)(index % 3), 5);
                total[t] += 1 + (int32_t)(index % 3);
            }
            if (cnk_rng_chance(&rng, 1, 3)) {
                cnk_meta_command_online(&c, &id);
                visible[t] = total[t];
            }
        } else if (cnk_rng_chance(&rng, 1, 2)) {
            cnk_meta_command_delete(&c, &id, (uint32_t)index, 0);
            made[t] = 0;
        } else {
            cnk_meta_command_producer_block(&c, cnk_meta_image_now(m)->next_producer_id + CNK_META_PRODUCER_BLOCK);
        }
        ck_assert_int_eq(apply(m, index, &c), 0);
        const cnk_meta_image *now = cnk_meta_image_now(m);
        ck_assert_uint_eq(now->version, index);
        check_image(now);
        ck_assert_uint_ge(now->next_stream, streams_seen + 1);
        for (unsigned k = 0; k < TOPICS; k++) {
            snprintf(name, sizeof name, "t%u", k);
            const cnk_meta_topic *found = cnk_meta_topic_any(now, name, strlen(name));
            ck_assert(!found == !made[k]);
            if (!found) continue;
            ck_assert(found->online == online[k]);
            ck_assert_int_eq(found->partition_count, visible[k]);
            ck_assert_int_eq(found->partition_total, total[k]);
            ck_assert_int_eq(found->settings.retention_ms, retention[k]);
            if (made[k] == next_id - 1 && !online[k] && k == t) { /* just made: its streams are new (R15) */
                ck_assert_uint_gt(found->partitions[0].stream, streams_seen);
            }
        }
        streams_seen = now->next_stream - 1;
        size_t slot = (size_t)cnk_rng_below(&rng, KEPT); /* an image that somebody holds never changes */
        if (kept[slot]) {
            cnk_writer again = snapshot_of(kept[slot]);
            ck_assert_uint_eq(again.len, kept_bytes[slot].len);
            ck_assert_int_eq(memcmp(again.data, kept_bytes[slot].data, again.len), 0);
            cnk_writer_free(&again);
            cnk_writer_free(&kept_bytes[slot]);
            cnk_meta_image_unref(kept[slot]);
        }
        kept[slot] = cnk_meta_image_ref(cnk_meta_image_now(m));
        kept_bytes[slot] = snapshot_of(now);
        if (index % 20 == 0) { /* snapshot and restore: the same state */
            cnk_writer a = snapshot_of(now), b;
            ck_assert_int_eq(cnk_meta_restore(copy, a.data, a.len, index), 0);
            check_image(cnk_meta_image_now(copy));
            ck_assert_uint_eq(cnk_meta_image_now(copy)->version, index);
            b = snapshot_of(cnk_meta_image_now(copy));
            ck_assert_uint_eq(a.len, b.len);
            ck_assert_int_eq(memcmp(a.data, b.data, a.len), 0);
            ck_assert_int_eq(cnk_meta_image_now(copy)->next_producer_id, now->next_producer_id);
            ck_assert_uint_eq(cnk_meta_image_now(copy)->epoch_floor, now->epoch_floor);
            ck_assert_uint_eq(cnk_meta_image_now(copy)->next_stream, now->next_stream);
            cnk_writer_free(&a);
            cnk_writer_free(&b);
        }
    }
    for (size_t i = 0; i < KEPT; i++) {
        cnk_meta_image_unref(kept[i]);
        cnk_writer_free(&kept_bytes[i]);
    }
    cnk_meta_free(m);
    cnk_meta_free(copy);
}
END_TEST

START_TEST(test_leaders_outlive_versions) {
    cnk_meta *m = new_meta();
    cnk_meta_command c;
    uint64_t next = 0;
    cnk_uuid id = id_of(1);
    cnk_meta_command_init(&c);
    add_topic(&c, cnk_meta_image_head(m), &next, "t", 1, 2, NULL, 0);
    ck_assert_int_eq(apply(m, 1, &c), 0);
    const cnk_meta_topic *t = cnk_meta_topic_any(cnk_meta_image_now(m), "t", 1);
    ck_assert_int_eq(cnk_leader_of(t->partitions[1].leader).id, -1);
    ck_assert_int_eq(cnk_leader_of(t->partitions[1].leader).epoch, -1);
    cnk_leader_set(t->partitions[1].leader, (cnk_leader){5, -1});
    cnk_meta_command_init(&c);
    cnk_meta_command_online(&c, &id);
    ck_assert_int_eq(apply(m, 2, &c), 0);
    t = cnk_meta_topic_by_name(cnk_meta_image_now(m), "t", 1);
    ck_assert_int_eq(cnk_leader_of(t->partitions[1].leader).id, 5);
    /* More partitions, twice: what is known of the earlier ones stays, also once nobody holds the older versions. */
    for (int32_t n = 2; n < 4; n++) {
        next = 0;
        cnk_meta_command_init(&c);
        add_partitions(&c, cnk_meta_image_head(m), &next, &id, 1, 5);
        ck_assert_int_eq(apply(m, (uint64_t)n * 2, &c), 0);
        t = cnk_meta_topic_by_name(cnk_meta_image_now(m), "t", 1);
        ck_assert_int_eq(t->partition_count, n);
        ck_assert_int_eq(t->partition_total, n + 1);
        ck_assert_int_eq(t->leaders->led, n);
        ck_assert_int_eq(cnk_leader_of(t->partitions[n].leader).id, -1);
        cnk_leader_set(t->partitions[n].leader, (cnk_leader){10 + n, -1});
        cnk_meta_command_init(&c);
        cnk_meta_command_online(&c, &id);
        ck_assert_int_eq(apply(m, (uint64_t)n * 2 + 1, &c), 0);
        t = cnk_meta_topic_by_name(cnk_meta_image_now(m), "t", 1);
        ck_assert_int_eq(t->partition_count, n + 1);
        ck_assert_int_eq(cnk_leader_of(t->partitions[1].leader).id, 5);
        ck_assert_int_eq(cnk_leader_of(t->partitions[n].leader).id, 10 + n);
    }
    /* What does not fit is refused: no such topic, one that is not online, none, too many. */
    const cnk_uuid nobody = id_of(99);
    next = 0;
    cnk_meta_command_init(&c);
    add_partitions(&c, cnk_meta_image_head(m), &next, &nobody, 1, 5);
    ck_assert_int_eq(apply(m, 20, &c), CHRONIK_ECORRUPT);
    cnk_meta_command_init(&c);
    add_partitions(&c, cnk_meta_image_head(m), &next, &id, CNK_TOPIC_PARTITIONS_MAX, 5);
    ck_assert_int_eq(apply(m, 20, &c), CHRONIK_ECORRUPT);
    cnk_meta_command_init(&c);
    add_partitions(&c, cnk_meta_image_head(m), &next, &id, 0, 5);
    ck_assert_int_eq(apply(m, 20, &c), CHRONIK_ECORRUPT);
    cnk_meta_command_init(&c);
    cnk_meta_command_configs(&c, &nobody, NULL, 0, false);
    ck_assert_int_eq(apply(m, 20, &c), CHRONIK_ECORRUPT);
    cnk_meta_free(m);
}
END_TEST

START_TEST(test_names) {
    char longest[CNK_TOPIC_NAME_MAX + 2];
    memset(longest, 'a', sizeof longest);
    const char *good[] = {"a", "A-Z_0.9", "...", "__consumer_offsets"},
               *bad[] = {"", ".", "..", "a b", "a/b", "\xc3\xa4", "a\n"};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        ck_assert_int_eq(cnk_topic_name_check(good[i], strlen(good[i]), NULL), 0);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_int_eq(cnk_topic_name_check(bad[i], strlen(bad[i]), NULL), CHRONIK_EINVALIDTOPIC);
    ck_assert_int_eq(cnk_topic_name_check(longest, CNK_TOPIC_NAME_MAX, NULL), 0);
    ck_assert_int_eq(cnk_topic_name_check(longest, CNK_TOPIC_NAME_MAX + 1, NULL), CHRONIK_EINVALIDTOPIC);
    ck_assert_int_eq(cnk_topic_name_check("a\0b", 3, NULL), CHRONIK_EINVALIDTOPIC);
    cnk_meta *m = new_meta();
    cnk_meta_command c;
    uint64_t next = 0;
    cnk_meta_command_init(&c);
    add_topic(&c, cnk_meta_image_head(m), &next, "a.b_c", 1, 1, NULL, 0);
    ck_assert_int_eq(apply(m, 1, &c), 0);
    const cnk_meta_image *now = cnk_meta_image_now(m);
    ck_assert_ptr_nonnull(cnk_meta_topic_collision(now, "a_b.c", 5));
    ck_assert_ptr_nonnull(cnk_meta_topic_collision(now, "a.b_c", 5));
    ck_assert_ptr_null(cnk_meta_topic_collision(now, "a-b_c", 5));
    ck_assert_ptr_null(cnk_meta_topic_collision(now, "a.b_", 4));
    cnk_meta_free(m);
}
END_TEST

static void set_for_broker(cnk_meta *m, uint64_t index, int32_t node, const char *name, const char *value) {
    cnk_meta_command c;
    cnk_meta_config config = {(char *)(uintptr_t)name, (char *)(uintptr_t)value};
    cnk_meta_command_init(&c);
    cnk_meta_command_broker_configs(&c, node, &config, value != NULL);
    ck_assert_int_eq(apply(m, index, &c), 0);
}

static int64_t retention_of(const cnk_meta *m, const char *topic) {
    return cnk_meta_topic_any(cnk_meta_image_now(m), topic, strlen(topic))->settings.retention_ms;
}

/* Brokers' options: this node's, then those of all, then what it was started with. Topics that there are follow, and those
 * made later; a snapshot has them; an image that somebody holds does not change. */
START_TEST(test_options_of_brokers) {
    cnk_meta *m = new_meta(), *copy = new_meta();
    cnk_meta_command c;
    uint64_t next = 0;
    char value[] = "5";
    cnk_meta_config own = {(char *)(uintptr_t) "retention.ms", value};
    cnk_meta_command_init(&c);
    add_topic(&c, cnk_meta_image_head(m), &next, "own", 1, 1, &own, 1);
    add_topic(&c, cnk_meta_image_head(m), &next, "none", 2, 1, NULL, 0);
    ck_assert_int_eq(apply(m, 1, &c), 0);
    const cnk_meta_leader *leader = cnk_meta_topic_any(cnk_meta_image_now(m), "none", 4)->partitions[0].leader;
    cnk_meta_image *before = cnk_meta_image_ref(cnk_meta_image_now(m));
    set_for_broker(m, 2, CNK_META_ALL_BROKERS, "log.retention.ms", "100");
    ck_assert_int_eq(retention_of(m, "none"), 100);
    ck_assert_int_eq(retention_of(m, "own"), 5);
    ck_assert_ptr_eq(cnk_meta_topic_any(cnk_meta_image_now(m), "none", 4)->partitions[0].leader, leader);
    set_for_broker(m, 3, 6, "log.retention.ms", "600"); /* another node's */
    ck_assert_int_eq(retention_of(m, "none"), 100);
    set_for_broker(m, 4, 5, "log.retention.ms", "500");
    ck_assert_int_eq(retention_of(m, "none"), 500);
    ck_assert_int_eq(cnk_meta_topic_any(before, "none", 4)->settings.retention_ms, 604800000);
    ck_assert_uint_eq(before->broker_count, 0);
    cnk_meta_image_unref(before);
    next = 0;
    cnk_meta_command_init(&c);
    add_topic(&c, cnk_meta_image_head(m), &next, "later", 3, 1, NULL, 0);
    ck_assert_int_eq(apply(m, 5, &c), 0);
    ck_assert_int_eq(retention_of(m, "later"), 500);
    ck_assert_str_eq(cnk_meta_broker_config(cnk_meta_image_now(m), 6, "log.retention.ms"), "600");
    ck_assert_uint_eq(cnk_meta_image_now(m)->broker_count, 3);
    cnk_writer a = snapshot_of(cnk_meta_image_now(m));
    ck_assert_int_eq(cnk_meta_restore(copy, a.data, a.len, 5), 0);
    cnk_writer b = snapshot_of(cnk_meta_image_now(copy));
    ck_assert(a.len == b.len && memcmp(a.data, b.data, a.len) == 0);
    ck_assert_int_eq(retention_of(copy, "none"), 500);
    ck_assert_int_eq(retention_of(copy, "own"), 5);
    cnk_writer_free(&a);
    cnk_writer_free(&b);
    set_for_broker(m, 6, 5, NULL, NULL);
    ck_assert_int_eq(retention_of(m, "later"), 100);
    set_for_broker(m, 7, CNK_META_ALL_BROKERS, NULL, NULL);
    ck_assert_int_eq(retention_of(m, "later"), 604800000);
    ck_assert_uint_eq(cnk_meta_image_now(m)->broker_count, 1);
    static const uint8_t nobody[] = {1, 10, 0x80, 1, 0, 8, 0, 0, 0, 0xfe, 0xff, 0xff, 0xff, 0, 0, 0, 0};
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 8, nobody, sizeof nobody), CHRONIK_ECORRUPT);
    cnk_meta_free(m);
    cnk_meta_free(copy);
}
END_TEST

/* A command with one credential; iterations 0: it goes. */
static int set_user(cnk_meta *m, uint64_t index, const char *name, cnk_mechanism mechanism, uint32_t iterations) {
    cnk_meta_user u = {.name_len = (uint8_t)strlen(name),
                       .credential = {.mechanism = mechanism, .iterations = iterations, .salt_len = 3}};
    uint8_t bytes[sizeof u];
    cnk_writer w;
    cnk_meta_command c;
    memcpy(u.name, name, u.name_len);
    cnk_store_le32(u.credential.stored_key, iterations);
    memset(u.credential.server_key, name[0], sizeof u.credential.server_key);
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_user_write(&u, &w);
    cnk_meta_command_init(&c);
    cnk_meta_command_user(&c, (cnk_text){(char *)bytes, w.len});
    return apply(m, index, &c);
}

static uint32_t iterations_of(const cnk_meta *m, const char *name, cnk_mechanism mechanism) {
    const cnk_credential *c = cnk_meta_user_find(cnk_meta_image_now(m), (cnk_text){name, strlen(name)}, mechanism);
    if (c) ck_assert_int_eq(c->server_key[31], name[0]);
    return c ? c->iterations : 0;
}

START_TEST(test_users) {
    static const uint8_t cut[] = {1, 14, 0, 1, 0, 4, 0, 0, 0, 1, 1, 'x', 0}, odd[] = {1, 14, 0, 1, 0, 1, 0, 0, 0, 3};
    cnk_meta *m = new_meta(), *copy = new_meta();
    char name[8];
    for (unsigned i = 0; i < 20; i++) { /* in no order */
        snprintf(name, sizeof name, "%c%u", 'a' + i * 7 % 20, i);
        ck_assert_int_eq(set_user(m, i + 1, name, i % 3 ? CNK_SCRAM_SHA_512 : CNK_SCRAM_SHA_256, 5000 + i), 0);
    }
    cnk_meta_image *before = cnk_meta_image_ref(cnk_meta_image_now(m));
    ck_assert_int_eq(set_user(m, 21, "a0", CNK_SCRAM_SHA_512, 9000), 0);
    ck_assert_int_eq(set_user(m, 22, "h1", CNK_SCRAM_SHA_512, 0), 0);
    ck_assert_int_eq(set_user(m, 23, "h1", CNK_SCRAM_SHA_512, 0), 0);
    ck_assert_uint_eq(before->users->count, 20); /* an image that is out does not change */
    cnk_meta_image_unref(before);
    cnk_writer s = snapshot_of(cnk_meta_image_now(m));
    ck_assert_int_eq(cnk_meta_restore(copy, s.data, s.len, 23), 0);
    cnk_meta *const both[] = {m, copy};
    for (int i = 0; i < 2; i++) {
        ck_assert_uint_eq(cnk_meta_image_now(both[i])->users->count, 20);
        ck_assert_uint_eq(iterations_of(both[i], "a0", CNK_SCRAM_SHA_256), 5000);
        ck_assert_uint_eq(iterations_of(both[i], "a0", CNK_SCRAM_SHA_512), 9000);
        ck_assert_uint_eq(iterations_of(both[i], "a0", CNK_PLAIN), 5000);
        ck_assert_uint_eq(iterations_of(both[i], "o2", CNK_PLAIN), 5002);
        ck_assert_uint_eq(iterations_of(both[i], "o2", CNK_SCRAM_SHA_256), 0);
        ck_assert_uint_eq(iterations_of(both[i], "h1", CNK_PLAIN), 0);
        ck_assert_uint_eq(iterations_of(both[i], "a", CNK_PLAIN), 0);
    }
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 24, cut, sizeof cut), CHRONIK_ECORRUPT);
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 24, odd, sizeof odd), CHRONIK_ECORRUPT);
    cnk_writer_free(&s);
    cnk_meta_free(m);
    cnk_meta_free(copy);
}
END_TEST

static uint64_t created_of(const cnk_meta *m, const char *name) {
    return cnk_meta_user_created(cnk_meta_image_now(m), cnk_text_of(name));
}

START_TEST(test_a_user_differs_from_a_deleted_one) {
    cnk_meta *m = new_meta(), *behind = new_meta();
    cnk_meta *const both[] = {m, behind};
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(set_user(both[i], 1, "goes", CNK_SCRAM_SHA_512, 5000), 0);
        ck_assert_int_eq(set_user(both[i], 2, "stays", CNK_SCRAM_SHA_512, 5000), 0);
    }
    const uint64_t goes = created_of(m, "goes"), stays = created_of(m, "stays");

    ck_assert_int_eq(set_user(m, 3, "stays", CNK_SCRAM_SHA_256, 6000), 0);
    ck_assert_int_eq(set_user(m, 4, "goes", CNK_SCRAM_SHA_512, 0), 0);
    ck_assert_uint_eq(created_of(m, "goes"), 0);
    ck_assert_int_eq(set_user(m, 5, "goes", CNK_SCRAM_SHA_512, 6000), 0);
    cnk_writer s = snapshot_of(cnk_meta_image_now(m));
    ck_assert_int_eq(cnk_meta_restore(behind, s.data, s.len, 5), 0);
    cnk_writer_free(&s);

    for (int i = 0; i < 2; i++) {
        ck_assert_uint_gt(created_of(both[i], "goes"), goes);
        ck_assert_uint_eq(created_of(both[i], "stays"), stays);
        cnk_meta_free(both[i]);
    }
}
END_TEST

/* Tiering (0) or the store's id (1) comes first. Neither a snapshot nor the other record takes it back. */
START_TEST(test_store) {
    const cnk_uuid ids[2] = {{{0}}, {{7}}};
    cnk_meta *m = new_meta(), *copy = new_meta();
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_store(&c, &ids[_i], _i == 0);
    ck_assert_int_eq(apply(m, 1, &c), 0);

    cnk_writer s = snapshot_of(cnk_meta_image_now(m));
    ck_assert_int_eq(cnk_meta_restore(copy, s.data, s.len, 1), 0);
    ck_assert(cnk_meta_image_now(copy)->store_tiers == (_i == 0));

    cnk_meta_command_init(&c);
    cnk_meta_command_store(&c, &ids[1 - _i], _i == 1);
    ck_assert_int_eq(apply(copy, 2, &c), 0);
    ck_assert(cnk_meta_image_now(copy)->store_tiers);
    ck_assert(cnk_uuid_equal(&cnk_meta_image_now(copy)->store_id, &ids[1]));

    cnk_writer_free(&s);
    cnk_meta_free(m);
    cnk_meta_free(copy);
}
END_TEST

/* Features: once in force they are in snapshots, and a release that does not know one says which. */
START_TEST(test_features) {
    static const uint8_t unknown[] = {1, 9, 0, 1, 0, 8, 0, 0, 0, 1, 0, 3, 'n', 'e', 'w', 2, 0};
    static const uint8_t too_new[] = {1, 9, 0, 1, 0, 9, 0, 0, 0, 1, 0, 4, 't', 'r', 'i', 'm', 9, 0};
    static const uint8_t taken_back[] = {1, 9, 0, 1, 0, 8, 0, 0, 0, 1, 0, 3, 'n', 'e', 'w', 0, 0};
    static const uint8_t cut[] = {1, 9, 0, 1, 0, 6, 0, 0, 0, 1, 0, 4, 't', 'r', 'i'};
    cnk_meta *m = new_meta(), *copy = new_meta();
    cnk_meta_command c;
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 1, unknown, sizeof unknown), CHRONIK_EUNSUPPORTED);
    ck_assert_str_eq(cnk_meta_newer(m), "feature 'new' at level 2");
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 1, too_new, sizeof too_new), CHRONIK_EUNSUPPORTED);
    ck_assert_str_eq(cnk_meta_newer(m), "feature 'trim' at level 9");
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 1, cut, sizeof cut), CHRONIK_ECORRUPT);
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 1, taken_back, sizeof taken_back), 0);
    ck_assert_uint_eq(cnk_meta_image_now(m)->features[CNK_FEATURE_TRIM], 0);
    cnk_meta_command_init(&c);
    cnk_meta_command_feature(&c, CNK_FEATURE_TRIM, 1);
    ck_assert_int_eq(apply(m, 2, &c), 0);
    cnk_writer s = snapshot_of(cnk_meta_image_now(m));
    ck_assert_int_eq(cnk_meta_restore(copy, s.data, s.len, 2), 0);
    ck_assert_uint_eq(cnk_meta_image_now(copy)->features[CNK_FEATURE_TRIM], 1);
    /* frame's version; CLUSTER with its head: 24; COUNTERS: 8 and 20 before the level */
    ck_assert_uint_eq(s.data[1 + 24 + 8 + 20], 1);
    s.data[1 + 24 + 8 + 20] = 2;
    ck_assert_int_eq(cnk_meta_restore(copy, s.data, s.len, 2), CHRONIK_EUNSUPPORTED);
    ck_assert_str_eq(cnk_meta_newer(copy), "feature level 2");
    cnk_writer_free(&s);
    cnk_meta_free(m);
    cnk_meta_free(copy);
}
END_TEST

/* Topics of a release in which nothing expired keep their records until somebody sets a retention. */
START_TEST(test_topics_from_before_records_expired) {
    enum { FLAGS = 1 + 8 + 16 }; /* frame's version, the record's head, the topic's id */
    cnk_meta *m = new_meta(), *copy = new_meta();
    cnk_meta_command c;
    uint64_t next = 0;
    char week[] = "604800000";
    cnk_meta_config own = {(char *)(uintptr_t) "retention.ms", week};
    for (int n = 0; n < 2; n++) {
        cnk_meta_command_init(&c);
        add_topic(&c, cnk_meta_image_head(m), &next, n ? "set" : "unset", (unsigned)n + 1, 1, n ? &own : NULL,
                  (size_t)n);
        ck_assert_uint_eq(c.bytes.data[FLAGS], 8);
        c.bytes.data[FLAGS] = 0;
        next = 0;
        ck_assert_int_eq(apply(m, (uint64_t)n + 1, &c), 0);
    }
    const cnk_meta_topic *unset = cnk_meta_topic_any(cnk_meta_image_now(m), "unset", 5);
    const cnk_uuid id = unset->id;
    ck_assert_int_eq(unset->settings.retention_ms, -1);
    ck_assert(!unset->settings.retention_asked && !unset->settings.retention_old);
    const cnk_meta_topic *set = cnk_meta_topic_any(cnk_meta_image_now(m), "set", 3);
    ck_assert_int_eq(set->settings.retention_ms, 604800000);
    ck_assert(set->settings.retention_asked && set->settings.retention_old);
    set_for_broker(m, 3, CNK_META_ALL_BROKERS, "log.retention.ms", "100");
    ck_assert_int_eq(retention_of(m, "unset"), 100);
    set_for_broker(m, 4, CNK_META_ALL_BROKERS, NULL, NULL);
    ck_assert_int_eq(retention_of(m, "unset"), -1);
    cnk_meta_command_init(&c);
    cnk_meta_command_configs(&c, &id, &own, 1, true); /* set now: it counts at once, and stays so */
    ck_assert_int_eq(apply(m, 5, &c), 0);
    cnk_writer s = snapshot_of(cnk_meta_image_now(m));
    ck_assert_int_eq(cnk_meta_restore(copy, s.data, s.len, 5), 0);
    unset = cnk_meta_topic_any(cnk_meta_image_now(copy), "unset", 5);
    ck_assert(unset->expires && !unset->settings.retention_old);
    ck_assert(!cnk_meta_topic_any(cnk_meta_image_now(copy), "set", 3)->expires);
    cnk_writer_free(&s);
    cnk_meta_free(m);
    cnk_meta_free(copy);
}
END_TEST

/* Each can be found by its name, and has its default. */
START_TEST(test_table_of_brokers_options) {
    cnk_broker_option o, found;
    size_t count = 0;
    for (; cnk_broker_option_at(count, &o); count++) {
        const char *value = o.row.default_value;
        ck_assert(cnk_broker_option_find(o.row.name, strlen(o.row.name), &found));
        ck_assert_int_eq(found.row.type, o.row.type);
        for (size_t i = 0; i < count && cnk_broker_option_at(i, &found); i++) /* no name twice */
            ck_assert_str_ne(found.row.name, o.row.name);
        ck_assert_int_gt((int)strlen(o.row.doc), 10);
        const int wanted =
            strcmp(o.row.name, "ssl.truststore.type") == 0 ? CHRONIK_EINVALIDREQUEST : 0; /* no listener */
        if (value) ck_assert_int_eq(cnk_broker_option_check(o.row.name, value, strlen(value), 5, NULL), wanted);
    }
    ck_assert_uint_gt(count, 40);
    ck_assert(!cnk_broker_option_find("log.dirs", 8, &found));
}
END_TEST

/* An option, good values, bad values: those since Kafka 4.4, and formats of their own. */
START_TEST(test_formats) {
    static const struct {
        const char *name, *value;
        bool good;
    } cases[] = {{"errors.deadletterqueue.group.enable", "false", true},
                 {"errors.deadletterqueue.group.enable", "true", true},
                 {"max.decompressed.message.bytes", "1", true},
                 {"max.decompressed.message.bytes", "0", false},
                 {"remote.copy.lag.ms", "-1", true},
                 {"remote.copy.lag.bytes", "-2", false},
                 {"leader.replication.throttled.replicas", "", true},
                 {"leader.replication.throttled.replicas", "*", true},
                 {"leader.replication.throttled.replicas", "0:1", true},
                 {"leader.replication.throttled.replicas", "0:1,12:34", true},
                 {"leader.replication.throttled.replicas", "0:1,", false},
                 {"leader.replication.throttled.replicas", "0:", false},
                 {"leader.replication.throttled.replicas", ":1", false},
                 {"leader.replication.throttled.replicas", "0", false},
                 {"leader.replication.throttled.replicas", "0:1;1:1", false},
                 {"follower.replication.throttled.replicas", "all", false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_topic_option *o = cnk_topic_option_find(cases[i].name, strlen(cases[i].name));
        ck_assert_ptr_nonnull(o);
        char *exact = strndup(cases[i].value, strlen(cases[i].value)); /* for the sanitizer */
        int rc = cnk_topic_option_check(o, exact, strlen(exact), NULL);
        free(exact);
        ck_assert_msg(rc == (cases[i].good ? 0 : CHRONIK_EINVALIDCONFIG), "%s=%s", cases[i].name, cases[i].value);
    }
}
END_TEST

static cnk_meta_command sample(const cnk_meta *m) {
    cnk_meta_command c;
    uint64_t next = 0;
    cnk_uuid id = id_of(1);
    char value[] = "compact";
    cnk_meta_config config = {(char *)(uintptr_t) "cleanup.policy", value};
    cnk_meta_command_init(&c);
    cnk_meta_command_cluster(&c, &id);
    add_topic(&c, cnk_meta_image_head(m), &next, "one", 1, 3, &config, 1);
    add_topic(&c, cnk_meta_image_head(m), &next, "two", 2, 1, NULL, 0);
    cnk_meta_command_online(&c, &id);
    cnk_meta_command_producer_block(&c, 1000);
    cnk_meta_command_broker_configs(&c, CNK_META_ALL_BROKERS, &config, 1);
    id = id_of(2);
    cnk_meta_command_delete(&c, &id, 9, 0);
    ck_assert_int_eq(c.bytes.error, 0);
    return c;
}

START_TEST(test_damaged_commands) {
    cnk_meta *empty = new_meta();
    cnk_meta_command c = sample(empty);
    for (size_t cut = 0; cut < c.bytes.len; cut++) {
        cnk_meta *m = new_meta();
        uint8_t *copy = malloc(cut + 1);
        memcpy(copy, c.bytes.data, cut);
        int rc = cnk_meta_apply(m, NULL, 1, copy, cut);
        if (rc != 0) /* all or nothing */
            ck_assert_uint_eq(cnk_meta_image_now(m)->topic_count, 0);
        else
            check_image(cnk_meta_image_now(m));
        free(copy);
        cnk_meta_free(m);
    }
    for (size_t bit = 0; bit < c.bytes.len * 8; bit++) {
        cnk_meta *m = new_meta();
        uint8_t *copy = malloc(c.bytes.len);
        memcpy(copy, c.bytes.data, c.bytes.len);
        copy[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (cnk_meta_apply(m, NULL, 1, copy, c.bytes.len) == 0)
            check_image(cnk_meta_image_now(m));
        else
            ck_assert_uint_eq(cnk_meta_image_now(m)->version, 0);
        free(copy);
        cnk_meta_free(m);
    }
    cnk_meta_command_free(&c);
    cnk_meta_free(empty);
}
END_TEST

/* R16: what a later version writes is skipped where it may be, and refused where it must be understood. */
START_TEST(test_unknown_records) {
    cnk_meta *m = new_meta();
    static const uint8_t may_skip[] = {1, 0x77, 0x80, 1, 0, 2, 0, 0, 0, 9, 9};
    static const uint8_t must_know[] = {1, 0x77, 0x00, 1, 0, 2, 0, 0, 0, 9, 9};
    static const uint8_t newer[] = {1, 6, 0, 2, 0, 8, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0};
    static const uint8_t longer[] = {1, 6, 0, 1, 0, 9, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 5};
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 1, may_skip, sizeof may_skip), 0);
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 2, must_know, sizeof must_know), CHRONIK_EUNSUPPORTED);
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 3, newer, sizeof newer), CHRONIK_EUNSUPPORTED);
    ck_assert_int_eq(cnk_meta_apply(m, NULL, 4, longer, sizeof longer), 0);
    ck_assert_int_eq(cnk_meta_image_now(m)->next_producer_id, 1);
    cnk_meta_free(m);
}
END_TEST

/* An option, good values, bad values. */
START_TEST(test_options) {
    static const struct {
        const char *name, *value;
        bool good;
    } cases[] = {{"cleanup.policy", "compact", true},
                 {"cleanup.policy", "compact,delete", true},
                 {"cleanup.policy", "compact, delete", true},
                 {"cleanup.policy", "shred", false},
                 {"compression.type", "zstd", true},
                 {"compression.type", "none", false},
                 {"retention.ms", "-1", true},
                 {"retention.ms", "-2", false},
                 {"retention.ms", "9223372036854775807", true},
                 {"retention.ms", "9223372036854775808", false},
                 {"retention.ms", "", false},
                 {"retention.ms", "1x", false},
                 {"retention.ms", " 1", false},
                 {"max.message.bytes", "2147483647", true},
                 {"max.message.bytes", "2147483648", false},
                 {"max.message.bytes", "-1", false},
                 {"min.insync.replicas", "0", false},
                 {"min.cleanable.dirty.ratio", "0.25", true},
                 {"min.cleanable.dirty.ratio", "1.5", false},
                 {"min.cleanable.dirty.ratio", "nan", false},
                 {"preallocate", "TRUE", true},
                 {"preallocate", "yes", false},
                 {"segment.bytes", "14", true},
                 {"segment.bytes", "13", false},
                 {"message.timestamp.type", "LogAppendTime", true},
                 {"message.timestamp.type", "logappendtime", false},
                 {"searchable", "true", true},
                 {"compression.gzip.level", "0", false},
                 {"compression.gzip.level", "9", true}};
    for (size_t i = 1; i < cnk_topic_option_count(); i++)
        ck_assert_int_lt(strcmp(cnk_topic_option_at(i - 1)->name, cnk_topic_option_at(i)->name), 0);
    for (size_t i = 0; i < cnk_topic_option_count(); i++) { /* each default is a value that would be taken */
        const cnk_topic_option *o = cnk_topic_option_at(i);
        ck_assert_ptr_eq(cnk_topic_option_find(o->name, strlen(o->name)), o);
        ck_assert_msg(cnk_topic_option_check(o, o->default_value, strlen(o->default_value), NULL) == 0, "%s", o->name);
    }
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        chronik_error err = CHRONIK_ERROR_INIT;
        const cnk_topic_option *o = cnk_topic_option_find(cases[i].name, strlen(cases[i].name));
        ck_assert_ptr_nonnull(o);
        int rc = cnk_topic_option_check(o, cases[i].value, strlen(cases[i].value), &err);
        ck_assert_msg(rc == (cases[i].good ? 0 : CHRONIK_EINVALIDCONFIG), "%s=%s", cases[i].name, cases[i].value);
        if (rc != 0) ck_assert_ptr_nonnull(strstr(err.text, cases[i].name));
    }
    ck_assert_ptr_null(cnk_topic_option_find("retention.m", 11));
}
END_TEST

START_TEST(test_settings_come_from_topic_broker_default) {
    cnk_meta *m = new_meta();
    cnk_meta_command c;
    uint64_t next = 0;
    char value[] = "5";
    cnk_meta_config own = {(char *)(uintptr_t) "retention.ms", value};
    broker_retention = "777";
    cnk_meta_command_init(&c);
    add_topic(&c, cnk_meta_image_head(m), &next, "own", 1, 1, &own, 1);
    add_topic(&c, cnk_meta_image_head(m), &next, "none", 2, 1, NULL, 0);
    ck_assert_int_eq(apply(m, 1, &c), 0);
    ck_assert_int_eq(cnk_meta_topic_any(cnk_meta_image_now(m), "own", 3)->settings.retention_ms, 5);
    ck_assert_int_eq(cnk_meta_topic_any(cnk_meta_image_now(m), "none", 4)->settings.retention_ms, 777);
    broker_retention = NULL;
    const cnk_topic_settings *s = &cnk_meta_topic_any(cnk_meta_image_now(m), "none", 4)->settings;
    ck_assert_uint_eq(s->max_message_bytes, 1048588);
    ck_assert_int_eq(s->timestamp_after_max_ms, 3600000);
    ck_assert_int_eq(s->timestamp_before_max_ms, INT64_MAX);
    ck_assert(s->delete_ && !s->compact && !s->append_time);
    ck_assert_uint_eq(s->codec, 0xff);
    cnk_meta_free(m);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(test_each_allocation_fails) {
    cnk_meta *m = new_meta();
    cnk_meta_command c = sample(m);
    int failures = 0;
    for (long n = 0;; n++) { /* applying: all or nothing */
        cnk_mem_fail_at(n);
        int rc = cnk_meta_apply(m, NULL, 1, c.bytes.data, c.bytes.len);
        cnk_mem_fail_at(-1);
        if (rc == 0) break;
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
        ck_assert_uint_eq(cnk_meta_image_now(m)->topic_count, 0);
        ck_assert_uint_eq(cnk_meta_image_now(m)->version, 0);
        failures++;
    }
    ck_assert_int_gt(failures, 10);
    cnk_writer s = snapshot_of(cnk_meta_image_now(m));
    failures = 0;
    for (long n = 0;; n++) {
        cnk_meta *other = NULL;
        cnk_mem_fail_at(n);
        int rc = cnk_meta_new(&options, &other);
        if (rc == 0) rc = cnk_meta_restore(other, s.data, s.len, 7);
        cnk_mem_fail_at(-1);
        cnk_meta_free(other);
        if (rc == 0) break;
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
        failures++;
    }
    ck_assert_int_gt(failures, 8);
    for (long n = 0;; n++) { /* writing a command */
        cnk_meta_command d;
        uint64_t next = 0;
        cnk_mem_fail_at(n);
        cnk_meta_command_init(&d);
        add_topic(&d, cnk_meta_image_head(m), &next, "x", 4, 60, NULL, 0);
        cnk_mem_fail_at(-1);
        int rc = d.bytes.error;
        cnk_meta_command_free(&d);
        if (rc == 0) break;
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
    }
    cnk_writer_free(&s);
    cnk_meta_command_free(&c);
    cnk_meta_free(m);
}
END_TEST
#endif

static Suite *suite(void) {
    Suite *s = suite_create("meta");
    TCase *tc = tcase_create("meta");
    tcase_set_timeout(tc, 0);
    tcase_add_loop_test(tc, test_random_history, 0, 5);
    tcase_add_test(tc, test_leaders_outlive_versions);
    tcase_add_test(tc, test_names);
    tcase_add_test(tc, test_damaged_commands);
    tcase_add_test(tc, test_unknown_records);
    tcase_add_test(tc, test_options_of_brokers);
    tcase_add_loop_test(tc, test_store, 0, 2);
    tcase_add_test(tc, test_features);
    tcase_add_test(tc, test_users);
    tcase_add_test(tc, test_a_user_differs_from_a_deleted_one);
    tcase_add_test(tc, test_topics_from_before_records_expired);
    tcase_add_test(tc, test_table_of_brokers_options);
    tcase_add_test(tc, test_formats);
    tcase_add_test(tc, test_options);
    tcase_add_test(tc, test_settings_come_from_topic_broker_default);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(tc, test_each_allocation_fails);
#endif
    suite_add_tcase(s, tc);
    return s;
}

int main(void) {
    SRunner *runner = srunner_create(suite());
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
