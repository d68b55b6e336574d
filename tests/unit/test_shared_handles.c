/* A client's handles and events: across servers and broken connections, freed in any order, and without memory. */
#include "shared_host.h"

static const chronik_record empty = CHRONIK_RECORD_INIT;

static void fill(const char *topic, int count) {
    for (int i = 0; i < count; i++) OK(chronik_produce_sync(server, topic, -1, &empty, 1, &err, NULL));
}

static chronik_consumer *reader_new(const char *group) {
    chronik_consumer *c = NULL;
    OK(chronik_consumer_new(client, group, LIST("max.poll.records", "2"), &err, &c));
    OK(chronik_consumer_subscribe(c, "t", 0, CHRONIK_OFFSET_START, &err));
    return c;
}

static chronik_consumer *worker_new(const char *group) {
    chronik_consumer *c = NULL;
    OK(chronik_consumer_new(client, group, LIST("group.protocol", "share"), &err, &c));
    OK(chronik_consumer_subscribe(c, "t", -1, CHRONIK_OFFSET_START, &err));
    return c;
}

static chronik_producer *producer_new(chronik_consumer *c) {
    chronik_producer *p = NULL;
    OK(chronik_producer_new(client, "p", c, NULL, &err, &p));
    OK(chronik_producer_start_sync(p, &err, NULL));
    return p;
}

static chronik_event *polled(chronik_consumer *c) {
    chronik_event *e = NULL;
    ck_assert_msg(chronik_consumer_poll_sync(c, PATIENCE_MS, &err, &e) == 1, "%s", err.text);
    return e;
}

/* Returns the next record's offset, or -1. */
static int64_t take(chronik_event *e) {
    chronik_record r = CHRONIK_RECORD_INIT;
    return chronik_event_record(e, &r) == 1 ? r.offset : -1;
}

static int64_t take_one(chronik_consumer *c) {
    chronik_event *e = NULL;
    ck_assert_msg(chronik_consumer_poll_sync(c, CHRONIK_UNTIL_END, &err, &e) >= 0, "%s", err.text);

    const int64_t offset = take(e);
    chronik_event_free(e);
    return offset;
}

static void cut_connection(chronik_node *node) {
    shared_client *c = cnk_shared_client_of(cnk_runtime_of(node));

    pthread_mutex_lock(&c->mutex);
    if (c->is_connected) shutdown(c->stream.fd, SHUT_RDWR);
    pthread_mutex_unlock(&c->mutex);
}

/* ---- the next server ---------------------------------------------------------------------------------------------- */

START_TEST(a_consumer_cannot_commit_the_records_of_a_lost_transaction) {
    fill("t", 2);
    chronik_consumer *c = reader_new("g");
    chronik_producer *p = producer_new(c);
    ck_assert_int_eq(take_one(c), 0);
    OK(chronik_producer_send_sync(p, "out", -1, &empty, 1, &err, NULL));

    server_restart();
    ck_assert_int_eq(chronik_consumer_commit_sync(c, &err), CHRONIK_ETXNSTATE);
    OK(chronik_producer_start_sync(p, &err, NULL));
    ck_assert_int_eq(take_one(c), 0);
    OK(chronik_producer_send_sync(p, "out", -1, &empty, 1, &err, NULL));
    OK(chronik_producer_commit_sync(p, 1, &err));

    server_restart();
    OK(chronik_consumer_commit_sync(c, &err));
    chronik_producer_free(p);
    chronik_consumer_free(c);
}
END_TEST

START_TEST(a_producer_outlives_its_consumer_and_its_server) {
    chronik_consumer *c = reader_new("g");
    chronik_producer *p = producer_new(c);
    fill("t", 2);
    chronik_event *e = polled(c);
    ck_assert_int_eq(take(e), 0);
    chronik_consumer_free(c);
    ck_assert_int_eq(take(e), -1); /* no commit could cover it */
    chronik_event_free(e);

    server_restart();
    OK(chronik_producer_start_sync(p, &err, NULL));
    chronik_producer_free(p);
}
END_TEST

START_TEST(a_worker_stays_paused) {
    fill("t", 1);
    chronik_consumer *c = worker_new("w");
    chronik_event_free(polled(c));
    OK(chronik_consumer_pause(c, "t", 0, &err));

    server_restart();
    ck_assert_int_eq(take_one(c), -1);
    server_restart();
    OK(chronik_consumer_resume(c, "t", 0, &err));
    ck_assert_int_eq(take_one(c), 0);
    chronik_consumer_free(c);
}
END_TEST

START_TEST(a_consumer_skips_nothing_after_the_log_has_gone_back) {
    char command[160];
    fill("t", 1);
    OK(chronik_node_backup_sync(server, path_of("copy"), &err));
    fill("t", 1);
    chronik_consumer *c = reader_new(NULL);
    ck_assert_int_eq(take_one(c), 0);
    ck_assert_int_eq(take_one(c), 1);

    /* Without its manifest, the copy is like a snapshot of the disk, and gets no gap. */
    server_stop();
    snprintf(command, sizeof command, "cd '%s' && rm -r data copy/backup.files && mv copy data", root);
    OK(system(command));
    server_start();
    OK(chronik_consumer_poll_sync(c, 0, &err, &(chronik_event *){NULL}));

    fill("t", 2);
    server_restart();
    ck_assert_int_eq(take_one(c), 1);
    chronik_consumer_free(c);
}
END_TEST

START_TEST(records_that_are_taken_out_of_order_come_once) {
    fill("t", 5);
    chronik_consumer *c = reader_new(NULL);
    chronik_event *first = polled(c), *second = polled(c);
    for (int i = 0; i < 4; i++) ck_assert_int_eq(take(i < 2 ? second : first), (i + 2) % 4);
    chronik_event_free(second);
    chronik_event_free(first);

    server_restart();
    ck_assert_int_eq(take_one(c), 4);
    chronik_consumer_free(c);
}
END_TEST

/* ---- threads ------------------------------------------------------------------------------------------------------ */

enum { WRITERS = 3, WRITES = 60 };

static int outcomes[WRITERS * WRITES];

static void *write_numbers(void *first) {
    for (int *outcome = first; outcome < (int *)first + WRITES; outcome++) {
        const uint8_t number = (uint8_t)(outcome - outcomes);
        const chronik_record r = {sizeof r, -1, -1, .value = &number, .value_len = 1};
        *outcome = chronik_produce_sync(client, "t", 0, &r, 1, NULL, NULL);
        if (number % 13 == 0) cut_connection(client);
    }

    while (chronik_produce_sync(server, "t", 0, &empty, 1, NULL, NULL)) {
    }
    return NULL;
}

START_TEST(threads_lose_and_repeat_nothing_while_connections_break) {
    pthread_t threads[WRITERS];
    int times[WRITERS * WRITES] = {0};
    chronik_record r = CHRONIK_RECORD_INIT;
    OK(chronik_topic_create_sync(client, "t", NULL, &err));
    chronik_consumer *c = reader_new(NULL);
    for (size_t i = 0; i < WRITERS; i++) OK(pthread_create(&threads[i], NULL, write_numbers, &outcomes[i * WRITES]));

    for (int next = 0, ended = 0; ended < WRITERS;) {
        chronik_event *e = NULL;
        const int rc = chronik_consumer_poll_sync(c, PATIENCE_MS, &err, &e);
        if (rc == CHRONIK_ESTORAGE && strstr(err.text, "times during this call")) continue;
        ck_assert_msg(rc == 1, "%s", err.text);

        while (chronik_event_record(e, &r) == 1) {
            ck_assert_int_eq(r.offset, next++);
            if (r.value) times[*(const uint8_t *)r.value]++;
            ended += !r.value;
            if (next % 7 == 0) cut_connection(client);
            if (next % 5 == 0) break;
        }
        chronik_event_free(e);
    }

    for (int i = 0; i < WRITERS; i++) pthread_join(threads[i], NULL);
    for (int i = 0; i < WRITERS * WRITES; i++)
        ck_assert_msg(outcomes[i] == CHRONIK_ESTORAGE ? times[i] <= 1 : outcomes[i] == 0 && times[i] == 1,
                      "record %d has the outcome %d, and is there %d times", i, outcomes[i], times[i]);
    chronik_consumer_free(c);
}
END_TEST

/* ---- frees -------------------------------------------------------------------------------------------------------- */

enum { NODE, SERVER, QUEUE, CONSUMER, RECORDS, WORKER, JOBS, PRODUCER, CURSOR, KINDS };

/* Each handle has a call under way. */
static void make_all(void *things[KINDS], const char *group) {
    chronik_sql_cursor *cursor = NULL;
    OK(chronik_sql_cursor_new(client, "SELECT _offset FROM t", NULL, 0, 0, &err, &cursor));
    things[CURSOR] = cursor;
    things[CONSUMER] = reader_new("g");
    things[PRODUCER] = producer_new(things[CONSUMER]);
    things[RECORDS] = polled(things[CONSUMER]);
    things[WORKER] = worker_new(group);
    things[JOBS] = polled(things[WORKER]);
    ck_assert_int_eq(take(things[JOBS]), 0);

    OK(chronik_consumer_poll(things[CONSUMER], -1, queue, NULL));
    OK(chronik_consumer_poll(things[WORKER], -1, queue, NULL));
    OK(chronik_producer_send(things[PRODUCER], "out", -1, &empty, 1, queue, NULL));
    OK(chronik_sql_cursor_next(cursor, queue, NULL));
}

static void free_one(int kind, void *thing) {
    switch (kind) {
    case NODE: chronik_node_free(client); break;
    case SERVER:
        chronik_node_stop(server, 100); /* nobody acknowledges the taken job */
        server_stop();
        break;
    case QUEUE: chronik_queue_free(queue); break;
    case PRODUCER: chronik_producer_free(thing); break;
    case CURSOR: chronik_sql_cursor_free(thing); break;
    case CONSUMER:
    case WORKER: chronik_consumer_free(thing); break;
    default:
        ck_assert_str_eq(chronik_event_topic(thing), "t");
        ck_assert_int_ge(chronik_event_record(thing, &(chronik_record)CHRONIK_RECORD_INIT), 0);
        chronik_event_free(thing);
    }
}

/* Each kind comes first once, and each pair comes in both orders. */
START_TEST(all_may_be_freed_in_any_order) {
    static const int strides[] = {1, 8, 2, 7, 4, 5};
    fill("t", 4);

    for (int first = 0; first < KINDS; first++) {
        void *things[KINDS] = {NULL};
        make_all(things, (char[]){(char)('m' + first), 0});
        for (int i = 0, kind = first; i < KINDS; i++, kind = (kind + strides[first % 6]) % KINDS)
            free_one(kind, things[kind]);

        client = NULL;
        server_start();
        OK(client_open(&client));
        OK(chronik_queue_new(&err, &queue));
    }
}
END_TEST

/* ---- without memory ----------------------------------------------------------------------------------------------- */

#ifdef CNK_TEST_HOOKS

/* One allocation fails, so the second try must work. */
#define TWICE(call) ck_assert_msg((call) >= 0 || (call) >= 0, "%s: %s", #call, err.text)

static void open_and_close(void) {
    chronik_node *node = NULL;
    TWICE(client_open(&node));
    chronik_node_free(node);
}

static void read_across_connections(void) {
    chronik_consumer *c = NULL;
    TWICE(chronik_consumer_new(client, NULL, LIST("max.poll.records", "2"), &err, &c));
    TWICE(chronik_consumer_subscribe(c, "t", 0, 0, &err));

    for (int64_t next = 0; next < 3;) {
        chronik_event *e = NULL;
        TWICE(chronik_consumer_poll_sync(c, PATIENCE_MS, &err, &e));
        ck_assert_ptr_nonnull(e);

        const int64_t offset = take(e);
        if (offset >= 0) ck_assert_int_eq(offset, next++);
        if (offset == 1) cut_connection(client);
        chronik_event_free(e);
    }
    chronik_consumer_free(c);
}

static void describe(void) {
    chronik_event *e = NULL;
    TWICE(chronik_topic_describe_sync(client, "t", &err, &e));
    ck_assert_str_eq(chronik_event_topic(e), "t");
    chronik_event_free(e);
}

static void remake_a_worker(void) {
    chronik_consumer *c = NULL;
    TWICE(chronik_consumer_new(client, "w", LIST("group.protocol", "share", "max.poll.records", "1"), &err, &c));
    TWICE(chronik_consumer_subscribe(c, "t", -1, CHRONIK_OFFSET_START, &err));
    cut_connection(client);
    TWICE(chronik_consumer_subscribe(c, "t", -1, CHRONIK_OFFSET_START, &err));
    chronik_consumer_free(c);
}

/* A failure in the log's own threads fences the node, and a restart settles an unknown outcome. */
static void produce(void) {
    static int64_t end;
    const int64_t before = end;
    const int rc = chronik_produce_sync(client, "out", 0, &empty, 1, &err, NULL);
    cnk_mem_fail_at(-1);
    if (rc == CHRONIK_ESTORAGE) server_restart();

    OK(chronik_offset_find_sync(server, "out", 0, CHRONIK_OFFSET_END, &err, &end));
    ck_assert_msg(end == before + (rc == 0) || (rc == CHRONIK_ESTORAGE && end == before + 1), "%s", err.text);
}

static void fail_each_allocation(void (*work)(void)) {
    for (long n = 0, made = 1; n <= made; n++) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        work();
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
    }
}

START_TEST(each_allocation_may_fail) {
    fill("t", 3);
    OK(chronik_topic_create_sync(client, "out", NULL, &err));

    fail_each_allocation(open_and_close);
    fail_each_allocation(read_across_connections);
    fail_each_allocation(describe);
    fail_each_allocation(remake_a_worker);
    fail_each_allocation(produce);
}
END_TEST

#endif

int main(void) {
    TCase *t = tcase_create("handles");
    tcase_add_test(t, a_consumer_cannot_commit_the_records_of_a_lost_transaction);
    tcase_add_test(t, a_producer_outlives_its_consumer_and_its_server);
    tcase_add_test(t, a_worker_stays_paused);
    tcase_add_test(t, a_consumer_skips_nothing_after_the_log_has_gone_back);
    tcase_add_test(t, records_that_are_taken_out_of_order_come_once);
    tcase_add_test(t, threads_lose_and_repeat_nothing_while_connections_break);
    if (!cnk_part_is_left_out(CNK_PART_SQL)) tcase_add_test(t, all_may_be_freed_in_any_order);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    return shared_run("shared_handles", t);
}
