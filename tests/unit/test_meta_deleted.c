/* Deleted topics in the metadata: what finds them, their records and snapshots, and when a deletion is final. */
#include "meta_world.h"
#include "platform/base/rng.h"
#include "replication/meta/deleted.h"

static const cnk_text alice = {"User:alice", 10};

static cnk_uuid id_of(unsigned n) { return (cnk_uuid){{(uint8_t)(n * 77), (uint8_t)(n >> 8), 1}}; }

static const cnk_meta_topic *held(unsigned n) {
    const cnk_uuid id = id_of(n);
    return cnk_meta_topic_any_by_id(now(), &id);
}

static cnk_meta_command command(void) {
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    return c;
}

static int feature(cnk_feature which, uint16_t level) {
    cnk_meta_command c = command();
    cnk_meta_command_feature(&c, which, level);
    return apply(&c);
}

/* It has two partitions. `option` NULL: it has none. */
static int make_with(const char *name, unsigned n, bool internal, const char *option, const char *value) {
    const cnk_meta_config config = {(char *)(uintptr_t)option, (char *)(uintptr_t)value};
    const cnk_meta_topic_spec spec = {.name = name,
                                      .name_len = strlen(name),
                                      .id = id_of(n),
                                      .internal = internal,
                                      .partition_count = 2,
                                      .replicas = (int32_t[]){1, 1},
                                      .replica_counts = (uint8_t[]){1, 1},
                                      .configs = &config,
                                      .config_count = option != NULL};
    cnk_meta_command c = command();
    uint64_t next = 0;
    cnk_meta_command_topic(&c, now(), &next, &spec);
    cnk_meta_command_online(&c, &spec.id);
    return apply(&c);
}

static int make(const char *name, unsigned n) { return make_with(name, n, false, NULL, NULL); }

static int hide_as(unsigned n, uint32_t epoch_floor, cnk_text user) {
    const cnk_uuid id = id_of(n);
    cnk_meta_command c = command();
    cnk_meta_command_hide(&c, &id, epoch_floor, 1000 + n, 2000 + n, user);
    return apply(&c);
}

static int hide(unsigned n, uint32_t epoch_floor) { return hide_as(n, epoch_floor, alice); }

static int restore(unsigned n) {
    const cnk_uuid id = id_of(n);
    cnk_meta_command c = command();
    cnk_meta_command_restore(&c, &id, 0, 1500);
    return apply(&c);
}

static int purge(unsigned n, uint32_t epoch_floor) {
    const cnk_uuid id = id_of(n);
    cnk_meta_command c = command();
    cnk_meta_command_delete(&c, &id, epoch_floor, 3000);
    return apply(&c);
}

/* Goes on with the image that its snapshot makes. */
static void reopen(void) {
    cnk_writer w;
    check_snapshot();
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &w), 0);
    ck_assert_int_eq(cnk_meta_restore(meta, w.data, w.len, applied), 0);
    cnk_writer_free(&w);
}

static void setup_undo(void) {
    setup();
    ck_assert_int_eq(feature(CNK_FEATURE_UNDO, 1), 0);
}

START_TEST(a_deleted_topic_keeps_its_streams_and_frees_its_name) {
    const cnk_uuid id = id_of(1);
    int32_t number = -1;
    ck_assert_int_eq(make("a.b", 1), 0);
    const cnk_meta_leader *leader = held(1)->partitions[1].leader;
    ck_assert_int_eq(hide(1, 7), 0);
    if (_i) reopen();
    const cnk_meta_topic *t = cnk_meta_deleted_by_id(now(), &id);
    ck_assert(t && t->deleted->deleted_ms == 1001 && t->deleted->until_ms == 2001);
    ck_assert_str_eq(t->deleted->user, "User:alice");
    ck_assert(!cnk_meta_topic_by_id(now(), &id) && !cnk_meta_topic_any(now(), "a.b", 3));
    ck_assert_ptr_null(cnk_meta_topic_collision(now(), "a_b", 3));
    ck_assert_ptr_eq(cnk_meta_topic_any_by_stream(now(), t->partitions[1].stream, &number), t);
    ck_assert(now()->topic_count == 0 && now()->held_count == 1 && now()->deleted_partition_count == 2);
    ck_assert_uint_eq(now()->epoch_floor, 7);
    ck_assert_int_eq(restore(1), 0);
    if (_i) reopen();
    t = cnk_meta_topic_by_name(now(), "a.b", 3);
    ck_assert(t && t == cnk_meta_topic_by_id(now(), &id) && t->restored_ms == 1500);
    ck_assert(now()->deleted_count == 0 && now()->deleted_partition_count == 0 && now()->partition_count == 2);
    ck_assert_ptr_eq(t->partitions[1].leader, leader);
    ck_assert_uint_eq(t->name_floor, 0);
}
END_TEST

START_TEST(records_that_do_not_fit_are_refused) {
    teardown();
    setup();
    ck_assert_int_eq(make("t", 1), 0);
    ck_assert_int_eq(hide(1, 0), CHRONIK_ECORRUPT); /* without the feature */
    ck_assert_int_eq(feature(CNK_FEATURE_UNDO, 1), 0);
    ck_assert_int_eq(hide(2, 0), CHRONIK_ECORRUPT);
    ck_assert_int_eq(hide(1, UINT32_MAX), CHRONIK_ECORRUPT);
    ck_assert_int_eq(hide(1, 0), 0);
    ck_assert_int_eq(hide(1, 0), CHRONIK_ECORRUPT);
    ck_assert_int_eq(make("u", 1), CHRONIK_ECORRUPT); /* its id stays taken */
    ck_assert_int_eq(make("t", 2), 0);
    ck_assert_int_eq(restore(1), CHRONIK_ECORRUPT);
    ck_assert_int_eq(purge(1, 0), 0);
    ck_assert_int_eq(restore(1), CHRONIK_ECORRUPT);
    ck_assert_ptr_eq(cnk_meta_topic_by_name(now(), "t", 1), held(2));
}
END_TEST

START_TEST(a_principal_is_recorded_whole_or_not_at_all) {
    static char name[CNK_DELETER_BYTES_MAX + 1];
    const cnk_text users[] = {{name, sizeof name - 1}, {name, sizeof name}, {"User:a\0b", 8}, {NULL, 0}};
    memset(name, 'x', sizeof name);
    ck_assert_int_eq(make("t", 1), 0);
    ck_assert_int_eq(hide_as(1, 0, users[_i]), 0);
    ck_assert_uint_eq(strlen(held(1)->deleted->user), _i == 0 ? CNK_DELETER_BYTES_MAX : 0);
}
END_TEST

START_TEST(later_owners_of_a_name_raise_its_floor) {
    ck_assert(make("t", 1) == 0 && make("other", 9) == 0 && hide(1, 5) == 0 && hide(9, 50) == 0);
    ck_assert(make("t", 2) == 0 && hide(2, 60) == 0 && make("t", 3) == 0 && purge(3, 70) == 0);
    ck_assert_int_eq(purge(2, 80), 0); /* no client has seen the epochs of a deleted topic */
    if (_i) reopen();
    ck_assert_int_eq(restore(1), 0);
    if (_i) reopen();
    ck_assert_uint_eq(held(1)->name_floor, 70);
    ck_assert_uint_eq(held(1)->epoch_floor, 0); /* a late founder must write the same first entry as the others */
    ck_assert_uint_eq(held(9)->name_floor, 0);
}
END_TEST

START_TEST(a_replaced_topic_remembers_the_restore) {
    ck_assert(make("t", 1) == 0 && hide(1, 5) == 0 && make("t", 2) == 0 && hide(2, 60) == 0);
    ck_assert_uint_eq(held(2)->restore_floor, 0);

    ck_assert(restore(1) == 0 && purge(1, 70) == 0);
    if (_i) reopen();
    ck_assert_uint_eq(held(2)->restore_floor, 60);
    ck_assert(held(2)->growth.known && held(2)->growth.from == 0);
}
END_TEST

START_TEST(remains_begin_at_the_purge) {
    ck_assert(feature(CNK_FEATURE_SEGMENTS, 1) == 0 && make("t", 1) == 0 && hide(1, 0) == 0);
    ck_assert_ptr_null(now()->remains);
    ck_assert_int_eq(purge(1, 0), 0);
    ck_assert(now()->remains->count == 1 && now()->remains->at[0].deleted_ms == 3000);
}
END_TEST

START_TEST(the_records_have_their_bytes) {
    static const uint8_t wanted[] = {
        1,    24,   0,   1,   0,   39,  0,   0,   0,    77,   0,    1,    0, 0,  0, 0,
        0,    0,    0,   0,   0,   0,   0,   0,   0, /* HIDE */
        3,    0,    0,   0,   4,   0,   0,   0,   0,    0,    0,    0,    5, 0,  0, 0,
        0,    0,    0,   0,   1,   0,   'u', /* its fields */
        25,   0,    1,   0,   28,  0,   0,   0,   77,   0,    1,    0,    0, 0,  0, 0,
        0,    0,    0,   0,   0,   0,   0,   0,                                        /* RESTORE */
        6,    0,    0,   0,   7,   0,   0,   0,   0,    0,    0,    0,                 /* its fields */
        0x1a, 0x80, 1,   0,   22,  0,   0,   0,   0xfe, 0xff, 0xff, 0xff, 1, 0,  0, 0, /* DEFAULTS */
        7,    0,    'u', 'n', 'd', 'o', '.', 'm', 's',  1,    0,    0,    0, '8'};
    const cnk_uuid id = id_of(1);
    cnk_meta_command c = command();
    cnk_meta_command_hide(&c, &id, 3, 4, 5, cnk_text_of("u"));
    cnk_meta_command_restore(&c, &id, 6, 7);
    cnk_meta_command_undo_default(&c, 8);
    ck_assert_uint_eq(c.bytes.len, sizeof wanted);
    ck_assert_mem_eq(c.bytes.data, wanted, sizeof wanted);
    cnk_meta_command_free(&c);
}
END_TEST

static void set_for_all(const char *value) {
    const cnk_meta_config config = {(char *)(uintptr_t) "undo.ms", (char *)(uintptr_t)value};
    cnk_meta_command c = command();
    cnk_meta_command_broker_configs(&c, CNK_META_ALL_BROKERS, &config, value != NULL);
    ck_assert_int_eq(apply(&c), 0);
}

START_TEST(the_foundings_default_yields_to_all_else) {
    ck_assert(make("t", 1) == 0 && make_with("own", 2, false, "undo.ms", "0") == 0);
    ck_assert_int_eq(held(1)->settings.undo_ms, 0);
    cnk_meta_command c = command();
    cnk_meta_command_undo_default(&c, 500);
    ck_assert_int_eq(apply(&c), 0);
    reopen();
    ck_assert(held(1)->settings.undo_ms == 500 && held(2)->settings.undo_ms == 0);
    ck_assert_int_eq(hide(1, 0), 0);
    set_for_all("9");
    ck_assert(held(1)->settings.undo_ms == 9 && held(1)->deleted->until_ms == 2001);
    set_for_all(NULL);
    ck_assert_int_eq(held(1)->settings.undo_ms, 500);
}
END_TEST

START_TEST(a_final_deletion_says_why) {
    teardown();
    setup();
    set_for_all("1000");
    ck_assert(make("t", 1) == 0 && make_with("off", 2, false, "undo.ms", "0") == 0);
    ck_assert(make_with("own", 3, true, NULL, NULL) == 0 && make_with("v", 4, false, "view.query", "SELECT 1") == 0);
    ck_assert_int_eq(cnk_meta_deletion_final(held(1)), CNK_FINAL_NO);
    ck_assert_int_eq(cnk_meta_deletion_final(held(2)), CNK_FINAL_OFF);
    ck_assert_int_eq(cnk_meta_deletion_final(held(3)), CNK_FINAL_INTERNAL);
    ck_assert_int_eq(cnk_meta_deletion_final(held(4)), CNK_FINAL_VIEW);
    for (int why = 0; why <= CNK_FINAL_COUNT; why++) {
        const bool is_reason =
            (why > CNK_FINAL_NO && why <= CNK_FINAL_VIEW) || why == CNK_FINAL_NO_ROOM || why == CNK_FINAL_LIMIT;
        ck_assert((cnk_meta_final_text((cnk_final)why) != NULL) == is_reason);
    }
}
END_TEST

enum { NAMES = 3, STEPS = 250 };
typedef struct model {
    unsigned visible[NAMES];        /* 0: the name is free */
    unsigned deleted[STEPS], count; /* the oldest deletion first */
} model;

static const char *const names[NAMES] = {"a", "b", "c"};

static void check_model(const model *m) {
    ck_assert_uint_eq(now()->deleted_count, m->count);
    for (unsigned i = 0; i < m->count; i++) ck_assert_ptr_eq(now()->by_deletion[i], held(m->deleted[i]));
    for (unsigned name = 0; name < NAMES; name++) {
        size_t it = 0;
        ck_assert_ptr_eq(cnk_meta_topic_by_name(now(), names[name], 1),
                         m->visible[name] ? held(m->visible[name]) : NULL);
        for (unsigned i = m->count; i-- > 0;)
            if (m->deleted[i] % NAMES == name)
                ck_assert_ptr_eq(cnk_meta_deleted_next(now(), cnk_text_of(names[name]), &it), held(m->deleted[i]));
        ck_assert_ptr_null(cnk_meta_deleted_next(now(), cnk_text_of(names[name]), &it));
    }
    ck_assert_uint_eq(now()->partition_count, 2 * (now()->topic_count + m->count));
}

/* Topic n has the name n % NAMES. */
START_TEST(a_random_history_keeps_the_order_of_deletions) {
    model m = {0};
    cnk_rng rng;
    cnk_rng_seed(&rng, 5 + (uint64_t)_i);
    for (unsigned step = 1; step < STEPS; step++) {
        const unsigned name = (unsigned)cnk_rng_below(&rng, NAMES);
        if (m.count > 0 && cnk_rng_chance(&rng, 1, 3)) {
            const unsigned at = (unsigned)cnk_rng_below(&rng, m.count), n = m.deleted[at];
            const bool restores = m.visible[n % NAMES] == 0;
            ck_assert_int_eq(restores ? restore(n) : purge(n, step), 0);
            if (restores) m.visible[n % NAMES] = n;
            memmove(m.deleted + at, m.deleted + at + 1, (--m.count - at) * sizeof *m.deleted);
        } else if (m.visible[name]) {
            ck_assert_int_eq(hide(m.visible[name], step), 0);
            m.deleted[m.count++] = m.visible[name];
            m.visible[name] = 0;
        } else {
            ck_assert_int_eq(make(names[name], m.visible[name] = step * NAMES + name), 0);
        }
        if (step % 7 == 0) reopen();
        check_model(&m);
    }
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(a_replacement_without_memory_changes_nothing) {
    const cnk_uuid first = id_of(1), second = id_of(2);
    ck_assert(make("t", 1) == 0 && hide(1, 5) == 0 && make("t", 2) == 0);
    cnk_meta_command c = command();
    cnk_meta_command_hide(&c, &second, 9, 1, 2, alice);
    cnk_meta_command_restore(&c, &first, 0, 3);
    int rc = CHRONIK_ENOMEM;
    for (long n = 0; rc == CHRONIK_ENOMEM; n++) {
        ck_assert(held(1)->deleted && !held(2)->deleted && held(1)->name_floor == 0);
        cnk_mem_fail_at(n);
        rc = cnk_meta_apply(meta, NULL, applied + 1, c.bytes.data, c.bytes.len);
        cnk_mem_fail_at(-1);
    }
    ck_assert(rc == 0 && !held(1)->deleted && held(2)->deleted && held(1)->name_floor == 9);
    cnk_meta_command_free(&c);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("meta_deleted");
    TCase *tc = tcase_create("deleted");
    tcase_add_checked_fixture(tc, setup_undo, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_loop_test(tc, a_deleted_topic_keeps_its_streams_and_frees_its_name, 0, 2);
    tcase_add_test(tc, records_that_do_not_fit_are_refused);
    tcase_add_loop_test(tc, a_principal_is_recorded_whole_or_not_at_all, 0, 4);
    tcase_add_loop_test(tc, later_owners_of_a_name_raise_its_floor, 0, 2);
    tcase_add_loop_test(tc, a_replaced_topic_remembers_the_restore, 0, 2);
    tcase_add_test(tc, remains_begin_at_the_purge);
    tcase_add_test(tc, the_records_have_their_bytes);
    tcase_add_test(tc, the_foundings_default_yields_to_all_else);
    tcase_add_test(tc, a_final_deletion_says_why);
    tcase_add_loop_test(tc, a_random_history_keeps_the_order_of_deletions, 0, 3);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(tc, a_replacement_without_memory_changes_nothing);
#endif
    suite_add_tcase(s, tc);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
