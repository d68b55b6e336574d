/* The task by which services call the broker, and its scans, on a shard other than the first. Test 0 of each loop uses an
 * open task, and test 1 an inner one. */
#include "broker/admin/admin.h"
#include "broker/service/task.h"
#include "broker_sim.h"

enum { SHARD = 1, RECORDS = 3, LONG_MS = 50000 };

static const cnk_context nobody;
static const cnk_route route = {.topic = {"t", 1}};
static cnk_service_task task;
static _Atomic uint64_t calls_open;
static cnk_service_scan scan;
static unsigned steps, steps_inside;
static bool inside;

static void on_step(cnk_service_task *t) {
    ck_assert_ptr_eq(t, &task);
    steps++;
    steps_inside += inside;
    w.over = true;
}

static void run_inside(void *arg) {
    (void)arg;
    inside = true;
    w.run();
    inside = false;
}

static void on_shard(void (*run)(void)) {
    w.run = run;
    sim_world_on(w.sim, SHARD, run_inside, NULL);
}

/* Calls `run`, and expects exactly one step within a second. */
static void expect_step(void (*run)(void)) {
    steps = steps_inside = 0;
    on_shard(run);
    sim_world_run(w.sim, SIM_SECOND);
    ck_assert_uint_eq(steps, 1);
    if (calls_open) ck_assert_uint_eq(steps_inside, 0);
}

static void expect_no_step(void (*run)(void)) {
    steps = 0;
    on_shard(run);
    sim_world_run(w.sim, 3 * SIM_SECOND);
    ck_assert_uint_eq(steps, 0);
}

static void open_task(void) {
    ck_assert_int_eq(cnk_service_task_open(&task, cnk_broker_shard(w.broker, SHARD), &calls_open), 0);
}

static void close_task(void) { cnk_service_task_close(&task); }
static void cancel(void) { cnk_service_task_cancel(&task); }
static void end_scan(void) { cnk_service_scan_end(&scan); }
static void read_once(void) { cnk_service_read(&task, &scan, on_step); }

static void append(void) {
    part = (cnk_produce_part){.route = route, .data = bytes.data, .len = (uint32_t)bytes.len};
    produce = (cnk_produce){.context = &nobody,
                            .acks = -1,
                            .timeout_ms = LONG_MS,
                            .version = CNK_PRODUCE_VERSION_INTERNAL,
                            .parts = &part,
                            .part_count = 1};
    cnk_service_produce(&task, &produce, on_step);
}

static void begin(bool inner) {
    cnk_batch_builder builder;
    world_new();
    boot(2);
    make_topic();
    if (inner)
        task = cnk_service_task_inner(cnk_broker_shard(w.broker, SHARD));
    else
        on_shard(open_task);
    ck_assert_uint_eq(calls_open, !inner);
    cnk_writer_growing(&bytes, 0);
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    const cnk_record_spec record = {.timestamp = now_ms(), .value = "v", .value_len = 1};
    for (int i = 0; i < RECORDS; i++) ck_assert_int_eq(cnk_batch_builder_add(&builder, &record), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&builder, &bytes), 0);
    cnk_batch_builder_free(&builder);
    expect_step(append);
    ck_assert_int_eq(task.error, 0);
}

static void end(void) {
    if (calls_open) on_shard(close_task);
    ck_assert_uint_eq(calls_open, 0);
    cnk_writer_free(&bytes);
    teardown();
}

static void scan_at(int64_t offset, int32_t wait_ms) {
    scan = (cnk_service_scan){.route = route, .offset = offset, .bytes = 1 << 20, .wait_ms = wait_ms};
}

static cnk_list_offsets list;
static void list_offsets(void) { cnk_service_list_offsets(&task, &list, on_step); }

START_TEST(test_the_first_failed_part_gives_the_error) {
    cnk_list_offsets_part parts[] = {{.route = route, .leader_epoch = -1, .timestamp = CNK_OFFSET_LATEST},
                                     {.route.topic = {"none", 4}, .leader_epoch = -1, .timestamp = CNK_OFFSET_LATEST}};
    begin(_i);
    list = (cnk_list_offsets){.context = &nobody, .parts = parts, .part_count = 2};
    expect_step(list_offsets);
    ck_assert_int_eq(task.error, CHRONIK_EUNKNOWNTOPIC);
    ck_assert(!task.refused);
    ck_assert_int_eq(parts[0].offset, RECORDS);
    end();
}
END_TEST

static void create_topics(void) { cnk_service_create_topics(&task, &create, on_step); }

START_TEST(test_a_refusal_reaches_each_part) {
    const size_t count = CNK_CREATE_TOPICS_MAX + 1;
    begin(_i);
    create = (cnk_create_topics){.topics = cnk_calloc(count, sizeof *create.topics), .topic_count = count};
    expect_step(create_topics);
    ck_assert_uint_eq(steps_inside, (unsigned)_i);
    ck_assert(task.refused);
    ck_assert_int_eq(task.error, CHRONIK_ETOOLARGE);
    ck_assert_int_eq(create.topics[count - 1].error, CHRONIK_ETOOLARGE);
    cnk_free(create.topics);
    expect_step(append);
    ck_assert(!task.refused && task.error == 0);
    end();
}
END_TEST

static cnk_txn_call txn_call;
static void ask_txn(void) { cnk_service_txn(&task, &txn_call, on_step); }

START_TEST(test_a_transaction_without_a_coordinator_has_its_error) {
    begin(_i);
    txn_call = (cnk_txn_call){.context = &nobody, .call.head.kind = CNK_TXN_LIST};
    expect_step(ask_txn);
    ck_assert_int_eq(task.error, CHRONIK_ENOTCOORDINATOR);
    ck_assert(!task.refused);
    cnk_broker_txn_end(&txn_call);
    end();
}
END_TEST

static cnk_group_list group_list;
static cnk_arena list_arena;
static void list_groups(void) { cnk_service_list_groups(&task, &nobody, &list_arena, &group_list, on_step); }

START_TEST(test_a_list_of_groups_takes_one_step_with_and_without_memory) {
    begin(_i);
    cnk_arena_init(&list_arena, 64, 64);
    expect_step(list_groups);
    ck_assert_int_eq(task.error, CHRONIK_ENOMEM);
    cnk_arena_free(&list_arena);

    cnk_arena_init(&list_arena, 64, 0);
    expect_step(list_groups);
    ck_assert_int_eq(task.error, 0);
    ck_assert_uint_eq(group_list.count, 0);
    cnk_request_group_list_end(&group_list);
    cnk_arena_free(&list_arena);
    end();
}
END_TEST

static cnk_ensure_topic ensure;
static void ensure_topic(void) { cnk_service_ensure_topic(&task, &ensure, on_step); }

static int ensure_for(cnk_topic_purpose purpose, const char *name, bool validate_only) {
    ensure = (cnk_ensure_topic){
        .context = &nobody, .purpose = purpose, .topic.name = cnk_text_of(name), .validate_only = validate_only};
    expect_step(ensure_topic);
    ck_assert_int_eq(task.error, ensure.topic.error);
    return task.error;
}

static bool exists(const char *name) {
    return cnk_meta_topic_any(cnk_shard_image(cnk_broker_shard(w.broker, SHARD)), name, strlen(name)) != NULL;
}

START_TEST(test_a_topic_is_created_once_and_not_by_a_validation) {
    begin(_i);
    ck_assert_int_eq(ensure_for(CNK_FOR_USER, "new", true), 0);
    ck_assert_int_eq(ensure.topic.partitions_made, w.options.num_partitions);
    ck_assert(!exists("new"));

    ck_assert_int_eq(ensure_for(CNK_FOR_USER, "new", false), 0);
    ck_assert_int_eq(ensure.topic.partitions_made, w.options.num_partitions);
    ck_assert(exists("new"));

    const cnk_uuid id = ensure.topic.topic_id;
    ck_assert_int_eq(ensure_for(CNK_FOR_USER, "new", false), 0);
    ck_assert_int_eq(ensure.topic.partitions_made, 0);
    ck_assert(cnk_uuid_equal(&ensure.topic.topic_id, &id));
    end();
}
END_TEST

START_TEST(test_the_purpose_selects_the_rules) {
    static const struct {
        cnk_topic_purpose purpose;
        int missing, existing;
    } cases[] = {{CNK_FOR_USER, CHRONIK_EUNKNOWNTOPIC, 0},
                 {CNK_FOR_INTERNAL, 0, 0},
                 {CNK_FOR_LETTERS, 0, CHRONIK_ETOPICEXISTS},
                 {CNK_FOR_INDEX, 0, CHRONIK_ETOPICEXISTS}};
    world_new();
    w.options.auto_create_topics = false;
    boot(2);
    make_topic();
    task = cnk_service_task_inner(cnk_broker_shard(w.broker, SHARD));

    ck_assert_int_eq(ensure_for(cases[_i].purpose, "new", false), cases[_i].missing);
    ck_assert_int_eq(exists("new"), cases[_i].missing == 0);
    ck_assert_int_eq(ensure_for(cases[_i].purpose, "t", false), cases[_i].existing);
    teardown();
}
END_TEST

static void count_step(cnk_ensure_topic *op) { steps += op->topic.error == CHRONIK_ECANCELED; }

/* The last one is over the limit of operations. */
static void ensure_too_many(void) {
    static cnk_ensure_topic ops[CNK_ADMIN_MAX + 1];
    cnk_shard *shard = cnk_broker_shard(w.broker, SHARD);
    for (size_t i = 0; i <= CNK_ADMIN_MAX; i++) {
        ops[i] = (cnk_ensure_topic){.topic.name = route.topic, .done = count_step};
        ck_assert_int_eq(cnk_broker_ensure_topic(shard, &ops[i]), i < CNK_ADMIN_MAX ? CNK_PENDING : CHRONIK_EAGAIN);
    }

    ck_assert_int_eq(ops[CNK_ADMIN_MAX].topic.error, CHRONIK_EAGAIN);
    for (size_t i = 0; i <= CNK_ADMIN_MAX; i++) cnk_broker_ensure_topic_cancel(&ops[i]);
}

START_TEST(test_a_refused_or_cancelled_creation_has_its_error) {
    begin(true);
    steps = 0;
    on_shard(ensure_too_many);
    sim_world_run(w.sim, SIM_SECOND);
    ck_assert_uint_eq(steps, CNK_ADMIN_MAX);
    end();
}
END_TEST

static cnk_service_bounds bounds;
static void find_bounds(void) { cnk_service_find_bounds(&task, &bounds, on_step); }
static void trim(void) { cnk_service_delete_records(&task, &cut, on_step); }

START_TEST(test_a_scan_reads_its_range_and_notices_deleted_records) {
    cnk_service_bound bound = {.route = route};
    begin(_i);
    bounds = (cnk_service_bounds){.context = &nobody, .parts = &bound, .part_count = 1};
    expect_step(find_bounds);
    ck_assert(bound.error == 0 && bound.start == 0 && bound.end == RECORDS);
    scan_at(0, CNK_SERVICE_SCAN_WAIT_MS);
    expect_step(read_once);
    ck_assert(task.error == 0 && scan.next == RECORDS);
    ck_assert_int_eq(cnk_log_batch_reader_batch(&scan.batches), 1);
    on_shard(end_scan);

    cut_part = (cnk_delete_records_part){.route = route, .offset = 2};
    cut = (cnk_delete_records){.context = &nobody, .parts = &cut_part, .part_count = 1};
    expect_step(trim);
    scan_at(0, CNK_SERVICE_SCAN_WAIT_MS);
    expect_step(read_once);
    ck_assert(task.error == CHRONIK_EOFFSETRANGE && scan.deleted && scan.next == 2);
    on_shard(end_scan);
    end();
}
END_TEST

START_TEST(test_a_cancel_ends_a_wait_once) {
    begin(_i);
    scan_at(RECORDS, LONG_MS);
    expect_no_step(read_once);
    expect_step(cancel);
    on_shard(end_scan);
    expect_no_step(cancel);
    end();
}
END_TEST

static void read_with_limit(void) {
    cnk_service_task_limit(&task, 500);
    read_once();
}

static void sleep_long(void) { cnk_service_sleep(&task, -1, on_step); }
static void wake(void) { cnk_service_task_wake(&task, 0); }

START_TEST(test_a_limit_holds_for_one_operation) {
    begin(false);
    scan_at(RECORDS, LONG_MS);
    expect_step(read_with_limit);
    on_shard(end_scan);

    scan_at(0, LONG_MS);
    w.over = false;
    on_shard(read_with_limit);
    ck_assert(sim_world_run_until(w.sim, is, &w.over, SIM_SECOND));
    on_shard(end_scan);
    scan_at(RECORDS, LONG_MS);
    expect_no_step(read_once);
    expect_no_step(wake);
    expect_step(cancel);
    on_shard(end_scan);

    expect_no_step(sleep_long);
    expect_step(wake);
    end();
}
END_TEST

int main(void) {
    Suite *s = suite_create("service_task");
    TCase *tc = tcase_create("task");
    tcase_set_timeout(tc, 60);
    tcase_add_loop_test(tc, test_the_first_failed_part_gives_the_error, 0, 2);
    tcase_add_loop_test(tc, test_a_refusal_reaches_each_part, 0, 2);
    tcase_add_loop_test(tc, test_a_transaction_without_a_coordinator_has_its_error, 0, 2);
    tcase_add_loop_test(tc, test_a_list_of_groups_takes_one_step_with_and_without_memory, 0, 2);
    tcase_add_loop_test(tc, test_a_topic_is_created_once_and_not_by_a_validation, 0, 2);
    tcase_add_loop_test(tc, test_the_purpose_selects_the_rules, 0, 4);
    tcase_add_test(tc, test_a_refused_or_cancelled_creation_has_its_error);
    tcase_add_loop_test(tc, test_a_scan_reads_its_range_and_notices_deleted_records, 0, 2);
    tcase_add_loop_test(tc, test_a_cancel_ends_a_wait_once, 0, 2);
    tcase_add_test(tc, test_a_limit_holds_for_one_operation);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
