/* chronik/kafka.h: clients whose connection the host has accepted, over a socket of its own or with bytes that it carries. Each test runs
 * with both (_i). */
#include <check.h>
#include <dirent.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <chronik/admin.h>

#include "kafka_wire.h"
#include "node_host.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

enum { VALUE_BYTES = 1 << 20, SLOW_FETCHES = 40 };

static const char *const here[] = {"advertised.addr", "kafka.test:19092", "client.host", "cellar", NULL};
static chronik_node *node;
static wire w;

static chronik_node *node_open(const char *name, const char *const *settings) {
    char dir[128];
    chronik_node *made = NULL;
    snprintf(dir, sizeof dir, "%s/%s", root, name);
    ck_assert_msg(chronik_node_open(dir, settings, NULL, &err, &made) == 0, "%s", err.text);
    return made;
}

static void setup(void) {
    static const char *const settings[] = {"shards", "2", "group.initial.rebalance.delay.ms", "0", NULL};
    root_make();
    node = node_open("data", settings);
    w = (wire){.fd = -1};
}

static void teardown(void) {
    wire_close(&w);
    chronik_node_free(node);
    root_remove();
}

static void dial(wire *to, chronik_node *at, bool carried) {
    ck_assert_msg(wire_open(to, at, carried, here, &err) == 0, "%s", err.text);
}

static bool is_text(cnk_kafka_string s, const char *text) {
    return s.len == (int32_t)strlen(text) && memcmp(s.data, text, strlen(text)) == 0;
}

/* But for the files of the fixture's node, which prepares some in the background. */
static int open_files(void) {
    char data[128];
    int n = 0;
    snprintf(data, sizeof data, "%s/data", strrchr(root, '/'));
    DIR *d = opendir("/proc/self/fd");
    for (struct dirent *e; (e = readdir(d));) {
        char name[256] = "";
        n += readlinkat(dirfd(d), e->d_name, name, sizeof name - 1) > 0 && !strstr(name, data);
    }
    closedir(d);
    return n;
}

/* ---- requests ------------------------------------------------------------------------------------------------------- */

static bool metadata(wire *of, cnk_metadata_response *out) {
    cnk_metadata_request in;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &in);
    in.topics.count = -1;
    return wire_ask(of, CNK_KAFKA_API_METADATA, 9, &in, out);
}

/* A topic "a" with one partition; its records have `len` bytes, all of the value's first one. */
static void topic_make(chronik_node *at) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    const char *settings[] = {"max.message.bytes", "20000000", NULL};
    o.partitions = 1;
    o.settings = settings;
    ck_assert_msg(chronik_topic_create_sync(at, "a", &o, &err) == 0, "%s", err.text);
}

static void batch_of(cnk_writer *out, char letter, size_t len) {
    cnk_batch_builder b;
    char *value = malloc(len);
    memset(value, letter, len);
    const cnk_record_spec r = {.timestamp = 1700000000000, .value = value, .value_len = len};
    cnk_writer_growing(out, 0);
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, out), 0);
    cnk_batch_builder_free(&b);
    free(value);
}

/* The record's offset, or -1: the connection is over. */
static int64_t produce(wire *to, char letter, size_t len) {
    cnk_writer batch;
    produce_one p;
    cnk_produce_response out;
    batch_of(&batch, letter, len);
    const cnk_produce_request *in = produce_of(&p, 9, 0, -1, batch.data, batch.len);
    p.m.timeout_ms = WIRE_PATIENCE_MS;
    const bool answered = wire_ask(to, CNK_KAFKA_API_PRODUCE, 9, in, &out);
    cnk_writer_free(&batch);
    if (!answered) return -1;
    ck_assert_int_eq(out.responses.items[0].partition_responses.items[0].error_code, 0);
    return out.responses.items[0].partition_responses.items[0].base_offset;
}

typedef struct fetch_one {
    cnk_fetch_request m;
    cnk_fetch_request_fetch_topic topic;
    cnk_fetch_request_fetch_partition part;
} fetch_one;

static const cnk_fetch_request *fetch_of(fetch_one *f, int64_t offset, int32_t wait_ms) {
    cnk_kafka_defaults(cnk_fetch_request_message.root, &f->m);
    memset(&f->topic, 0, sizeof f->topic);
    memset(&f->part, 0, sizeof f->part);
    f->m.max_wait_ms = wait_ms;
    f->m.min_bytes = 1;
    f->topic.topic = CNK_KAFKA_STRING("a");
    f->topic.partitions.items = &f->part;
    f->topic.partitions.count = 1;
    f->part.fetch_offset = offset;
    f->part.partition_max_bytes = 1;
    f->part.current_leader_epoch = f->part.last_fetched_epoch = -1;
    f->part.log_start_offset = -1;
    f->m.topics.items = &f->topic;
    f->m.topics.count = 1;
    return &f->m;
}

/* One batch of one record is what the answer has, as batch_of made it. */
static void check_fetched(const cnk_fetch_response *out, char letter, size_t len) {
    cnk_batch batch;
    cnk_records records;
    cnk_record r;
    ck_assert_int_eq(out->responses.count, 1);
    const cnk_kafka_bytes data = out->responses.items[0].partitions.items[0].records;
    ck_assert_int_eq(cnk_batch_parse(data.data, (size_t)data.len, &batch), 0);
    ck_assert_int_eq(cnk_records_open(&batch, 32 << 20, &records), 0);
    ck_assert_int_eq(cnk_records_next(&records, &r), 1);
    ck_assert_uint_eq((size_t)r.value_len, len);
    for (size_t i = 0; i < len; i += 997) ck_assert_int_eq(((const char *)r.value)[i], letter);
    cnk_records_close(&records);
}

/* ---- what a client gets ------------------------------------------------------------------------------------------------ */

static const char *host_of_member(wire *of) {
    static char said[80];
    cnk_join_group_request join;
    cnk_join_group_request_join_group_request_protocol protocol = {CNK_KAFKA_STRING("range"), {(const uint8_t *)"", 0}};
    cnk_join_group_response joined;
    cnk_describe_groups_request describe;
    cnk_describe_groups_response described;
    cnk_kafka_string name = CNK_KAFKA_STRING("g");
    cnk_kafka_defaults(cnk_join_group_request_message.root, &join);
    join.group_id = name;
    join.session_timeout_ms = join.rebalance_timeout_ms = 30000;
    join.protocol_type = CNK_KAFKA_STRING("consumer");
    join.protocols.items = &protocol;
    join.protocols.count = 1;
    do { /* until the coordinator's topic is there */
        cnk_find_coordinator_request find;
        cnk_find_coordinator_response found;
        cnk_kafka_defaults(cnk_find_coordinator_request_message.root, &find);
        find.key = name;
        ck_assert(wire_ask(of, CNK_KAFKA_API_FIND_COORDINATOR, 1, &find, &found));
        ck_assert(wire_ask(of, CNK_KAFKA_API_JOIN_GROUP, 2, &join, &joined));
    } while (joined.error_code);
    cnk_kafka_defaults(cnk_describe_groups_request_message.root, &describe);
    describe.groups.items = &name;
    describe.groups.count = 1;
    ck_assert(wire_ask(of, CNK_KAFKA_API_DESCRIBE_GROUPS, 1, &describe, &described));
    ck_assert_int_eq(described.groups.items[0].members.count, 1);
    const cnk_kafka_string text = described.groups.items[0].members.items[0].client_host;
    snprintf(said, sizeof said, "%.*s", (int)text.len, text.data);
    return said;
}

START_TEST(settings_reach_the_client) {
    cnk_metadata_response out;
    dial(&w, node, _i);
    ck_assert(metadata(&w, &out));
    ck_assert(is_text(out.brokers.items[0].host, "kafka.test"));
    ck_assert_int_eq(out.brokers.items[0].port, 19092);
    ck_assert_str_eq(host_of_member(&w), "/cellar");
}
END_TEST

/* A member without a host would be taken for one of the process, whose session ends with it. */
START_TEST(a_host_has_a_name) {
    const char *const settings[] = {"advertised.addr", "h:1", "principal", "User:alice", NULL};
    ck_assert_int_eq(wire_open(&w, node, _i, settings, &err), 0);
    ck_assert_str_eq(host_of_member(&w), "/local");
}
END_TEST

START_TEST(an_added_user_administers_nothing) {
    static const char *const principals[] = {"User:added", "User:unknown"};
    static const int16_t expected[] = {CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED, CNK_KAFKA_NONE};
    cnk_alter_user_scram_credentials_request_scram_credential_deletion deletion = {CNK_KAFKA_STRING("added"), 1};
    cnk_alter_user_scram_credentials_request in = {.deletions = {&deletion, 1}};
    cnk_alter_user_scram_credentials_response out;
    ck_assert_int_eq(chronik_user_set_sync(node, "added", "secret", &err), 0);

    for (size_t i = 0; i < 2; i++) {
        const char *const settings[] = {"advertised.addr", "h:1", "principal", principals[i], NULL};
        if (i > 0) wire_close(&w);
        ck_assert_int_eq(wire_open(&w, node, _i, settings, &err), 0);
        ck_assert(wire_ask(&w, CNK_KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS, 0, &in, &out));
        ck_assert_int_eq(out.results.items[0].error_code, expected[i]);
    }
}
END_TEST

/* The same answers, wherever the requests' bytes are cut in two, and in how small pieces the answers are taken. */
START_TEST(cut_at_each_place) {
    cnk_writer frame, all;
    cnk_reader body;
    uint8_t *right = NULL;
    size_t right_len = 0;
    fetch_one f;
    cnk_metadata_request m;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    m.topics.count = -1;
    topic_make(node);
    dial(&w, node, _i);
    ck_assert_int_eq(produce(&w, 'x', 500), 0);
    cnk_writer_growing(&all, 0);
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 1, &m);
    cnk_write_bytes(&all, frame.data, frame.len);
    cnk_writer_free(&frame);
    client_frame(&frame, CNK_KAFKA_API_FETCH, 4, 2, fetch_of(&f, 0, 0));
    cnk_write_bytes(&all, frame.data, frame.len);
    cnk_writer_free(&frame);
    for (size_t cut = 0; cut <= all.len; cut++) {
        w.take = cut % 5 == 4 ? 1 : cut; /* 0: all that there is */
        ck_assert(wire_put(&w, all.data, cut));
        ck_assert(wire_put(&w, all.data + cut, all.len - cut));
        ck_assert_int_eq(wire_next(&w, &body), 1);
        const size_t first = cnk_reader_left(&body);
        uint8_t *answer = malloc(first + 4096);
        memcpy(answer, body.p, first);
        ck_assert_int_eq(wire_next(&w, &body), 2);
        const size_t len = first + cnk_reader_left(&body);
        ck_assert_uint_le(len, first + 4096);
        memcpy(answer + first, body.p, len - first);
        if (!right) {
            right = answer;
            right_len = len;
            continue;
        }
        ck_assert_uint_eq(len, right_len);
        ck_assert_mem_eq(answer, right, len);
        free(answer);
    }
    free(right);
    cnk_writer_free(&all);
}
END_TEST

/* ---- much data, and hosts that are slow -------------------------------------------------------------------------------- */

static void *one_client(void *arg) {
    const int number = *(const int *)arg;
    wire mine;
    fetch_one f;
    cnk_fetch_response out;
    dial(&mine, node, number % 2);
    for (int i = 0; i < 6; i++) {
        const size_t len = i % 2 ? VALUE_BYTES * 3 + (size_t)number : 100;
        const int64_t offset = produce(&mine, (char)('a' + number), len);
        ck_assert_int_ge(offset, 0);
        ck_assert(wire_ask(&mine, CNK_KAFKA_API_FETCH, 4, fetch_of(&f, offset, 0), &out));
        check_fetched(&out, (char)('a' + number), len);
        cnk_arena_reset(&mine.arena);
    }
    wire_close(&mine);
    return NULL;
}

START_TEST(several_clients_move_much) {
    enum { CLIENTS = 4 };
    pthread_t threads[CLIENTS];
    int numbers[CLIENTS];
    topic_make(node);
    for (int i = 0; i < CLIENTS; i++) {
        numbers[i] = i;
        ck_assert_int_eq(pthread_create(&threads[i], NULL, one_client, &numbers[i]), 0);
    }
    for (int i = 0; i < CLIENTS; i++) pthread_join(threads[i], NULL);
}
END_TEST

/* Offers the bytes until no event tells of room any more. How many were taken. */
static size_t offer(const uint8_t *data, size_t len) {
    size_t done = 0;
    while (done < len) {
        const int64_t taken = chronik_conn_recv(w.conn, data + done, len - done);
        ck_assert_int_ge(taken, 0);
        done += (size_t)taken;
        chronik_event *event;
        if (done < len && chronik_queue_poll(w.queue, 300, &event) != 1) break;
        if (done < len) chronik_event_free(event);
    }
    return done;
}

/* A client asks for 40 MB, and goes on asking, but takes no answers: what waits inside is bounded, both ways. Once it takes them, it gets
 * them all. */
START_TEST(a_slow_host) {
    enum { ROUNDS = 200000 };
    cnk_writer frame, all;
    cnk_reader body;
    struct iovec iov[64];
    fetch_one f;
    cnk_metadata_request m;
    size_t waiting = 0;
    topic_make(node);
    dial(&w, node, true);
    ck_assert_int_eq(produce(&w, 'x', VALUE_BYTES), 0);
    cnk_writer_growing(&all, 0);
    client_frame(&frame, CNK_KAFKA_API_FETCH, 4, 1, fetch_of(&f, 0, 0));
    for (int i = 0; i < SLOW_FETCHES; i++) cnk_write_bytes(&all, frame.data, frame.len);
    cnk_writer_free(&frame);
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 2, &m);
    for (int i = 0; i < ROUNDS; i++) cnk_write_bytes(&all, frame.data, frame.len);
    cnk_writer_free(&frame);

    size_t done = offer(all.data, all.len);
    ck_assert_uint_lt(done, all.len / 2);
    int count;
    while ((count = chronik_conn_send(w.conn, iov, 64)) == 0) wire_wait(&w);
    for (int i = 0; i < count; i++) waiting += iov[i].iov_len;
    ck_assert_uint_gt(waiting, 0);
    ck_assert_uint_le(waiting, CHRONIK_CONN_BYTES_MAX);

    for (int i = 0; i < SLOW_FETCHES + ROUNDS; i++) {
        cnk_fetch_response out;
        while (done < all.len && w.in_len - w.in_at < 65536) done += wire_step(&w, all.data + done, all.len - done);
        ck_assert_int_eq(wire_next(&w, &body), i < SLOW_FETCHES ? 1 : 2);
        if (i >= SLOW_FETCHES) continue;
        ck_assert(wire_read(&w, CNK_KAFKA_API_FETCH, 4, &body, &out));
        check_fetched(&out, 'x', VALUE_BYTES);
        cnk_arena_reset(&w.arena);
    }
    cnk_writer_free(&all);
}
END_TEST

/* ---- ends -------------------------------------------------------------------------------------------------------------- */

/* What came before the malformed request is answered, then the host learns why there will be no more. */
START_TEST(the_node_ends_it) {
    const uint8_t bad[] = {0, 0, 0, 10, 0, 99, 0, 0, 0, 0, 0, 1, 0xff, 0xff};
    cnk_writer frame;
    cnk_reader body;
    cnk_metadata_request m;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    dial(&w, node, _i);
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 5, &m);
    cnk_write_bytes(&frame, bad, sizeof bad);
    ck_assert(wire_put(&w, frame.data, frame.len));
    cnk_writer_free(&frame);
    ck_assert_int_eq(wire_next(&w, &body), 5);
    ck_assert_int_eq(wire_next(&w, &body), -1);
    if (!_i) return;
    ck_assert_int_eq(w.why, CHRONIK_EPROTO);
    ck_assert_int_eq(chronik_conn_recv(w.conn, bad, sizeof bad), CHRONIK_EPROTO);
}
END_TEST

START_TEST(idle_connections_end) {
    static const char *const settings[] = {"connections.max.idle.ms", "100", NULL};
    cnk_reader body;
    chronik_node *other = node_open("idle", settings);
    dial(&w, other, _i);
    ck_assert_int_eq(wire_next(&w, &body), -1);
    if (_i) ck_assert_int_eq(w.why, CHRONIK_ETIMEDOUT);
    chronik_node_free(other);
}
END_TEST

/* A client that has gone: what it has sent is read, and its place is free for another one. */
START_TEST(max_connections) {
    static const char *const settings[] = {"max.connections", "2", NULL};
    chronik_node *other = node_open("few", settings);
    cnk_metadata_response out;
    wire second, third;
    topic_make(other);
    dial(&w, other, _i);
    dial(&second, other, !_i);
    ck_assert_int_eq(wire_open(&third, other, _i, here, &err), CHRONIK_EAGAIN);
    wire_close(&third);
    ck_assert(metadata(&w, &out));
    cnk_writer batch, frame;
    produce_one p;
    batch_of(&batch, 'x', 300000);
    client_frame(&frame, CNK_KAFKA_API_PRODUCE, 9, 1, produce_of(&p, 9, 0, 0, batch.data, batch.len)); /* acks=0 */
    ck_assert(wire_put(&w, frame.data, frame.len));
    wire_close(&w);
    cnk_writer_free(&frame);
    cnk_writer_free(&batch);
    int rc;
    while ((rc = wire_open(&third, other, _i, here, &err)) == CHRONIK_EAGAIN) {
        wire_close(&third);
        usleep(1000);
    }
    ck_assert_int_eq(rc, 0);
    ck_assert_int_eq(produce(&third, 'y', 10), 1);
    ck_assert(metadata(&second, &out));
    wire_close(&second);
    wire_close(&third);
    chronik_node_free(other);
}
END_TEST

/* Two nodes in one process, and connections to both in one thread. */
START_TEST(a_second_node) {
    chronik_node *other = node_open("other", NULL);
    wire there;
    topic_make(node);
    topic_make(other);
    dial(&w, node, _i);
    dial(&there, other, _i);
    for (int i = 0; i < 20; i++) {
        ck_assert_int_eq(produce(&w, 'x', 1000), i);
        if (i % 2) ck_assert_int_eq(produce(&there, 'y', 1000), i / 2);
    }
    chronik_node_free(other);
    cnk_reader body;
    ck_assert_int_eq(wire_next(&there, &body), -1);
    if (_i) ck_assert_int_eq(there.why, CHRONIK_ESHUTDOWN);
    wire_close(&there);
    ck_assert_int_eq(produce(&w, 'x', 1000), 20);
}
END_TEST

/* A fetch waits in each connection when the node stops. */
START_TEST(stop_with_open_connections) {
    enum { OPEN = 10 };
    static const char *const settings[] = {"shards", "2", NULL};
    wire open[OPEN];
    cnk_writer frame;
    cnk_reader body;
    fetch_one f;
    const int files = open_files();
    chronik_node *other = node_open("stops", settings);
    topic_make(other);
    client_frame(&frame, CNK_KAFKA_API_FETCH, 4, 1, fetch_of(&f, 0, 1000000));
    for (int i = 0; i < OPEN; i++) {
        dial(&open[i], other, i % 2);
        if (i < OPEN / 2) ck_assert(wire_put(&open[i], frame.data, frame.len));
    }
    cnk_writer_free(&frame);
    chronik_node_stop(other, -1);
    ck_assert_int_eq(chronik_node_wait_stopped(other, -1), 0);
    ck_assert_int_eq(wire_open(&w, other, _i, here, &err), CHRONIK_ESHUTDOWN);
    wire_close(&w);
    chronik_node_free(other);
    for (int i = 0; i < OPEN; i++) {
        while (wire_next(&open[i], &body) >= 0) {
        }
        if (i % 2) ck_assert_int_eq(open[i].why, CHRONIK_ESHUTDOWN);
        wire_close(&open[i]);
    }
    ck_assert_int_eq(open_files(), files);
}
END_TEST

static struct {
    chronik_queue *queue;
    chronik_node *node;
    chronik_conn *conn;
    chronik_event *event;
} all;

static void end(int which) {
    switch (which) {
    case 0: chronik_queue_free(all.queue); break;
    case 1: chronik_node_free(all.node); break;
    case 2: chronik_conn_free(all.conn); break;
    default: chronik_event_free(all.event);
    }
}

/* The loop's number says the order. The answer's event is at hand, and another one is due when the node ends. */
START_TEST(frees_in_each_order) {
    cnk_writer frame;
    cnk_metadata_request m;
    struct iovec iov;
    const int files = open_files();
    int left[] = {0, 1, 2, 3};
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 1, &m);
    ck_assert_int_eq(chronik_queue_new(&err, &all.queue), 0);
    all.node = node_open("ends", NULL);
    ck_assert_int_eq(chronik_conn_new(all.node, here, all.queue, &all, &err, &all.conn), 0);
    ck_assert_int_eq(chronik_conn_recv(all.conn, frame.data, frame.len), (int64_t)frame.len);
    ck_assert_int_eq(chronik_queue_poll(all.queue, WIRE_PATIENCE_MS, &all.event), 1);
    ck_assert_ptr_eq(chronik_event_opaque(all.event), &all);
    ck_assert_int_eq(chronik_conn_send(all.conn, &iov, 1), 1);
    ck_assert_int_eq(chronik_conn_recv(all.conn, frame.data, frame.len), (int64_t)frame.len);
    cnk_writer_free(&frame);
    for (int n = 4, order = _i; n > 0; order /= n--) {
        const int at = order % n;
        end(left[at]);
        left[at] = left[n - 1];
    }
    ck_assert_int_eq(open_files(), files);
}
END_TEST

/* An event of a connection that is gone speaks of nobody. */
START_TEST(an_event_after_the_free) {
    cnk_metadata_request m;
    cnk_writer frame;
    chronik_event *event;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 1, &m);
    dial(&w, node, true);
    ck_assert_int_eq(chronik_conn_recv(w.conn, frame.data, frame.len), (int64_t)frame.len);
    struct pollfd p = {chronik_queue_fd(w.queue), POLLIN, 0};
    ck_assert_int_eq(poll(&p, 1, WIRE_PATIENCE_MS), 1);
    chronik_conn_free(w.conn);
    w.conn = NULL;
    ck_assert_int_eq(chronik_queue_poll(w.queue, 0, &event), 1);
    ck_assert_ptr_null(chronik_event_opaque(event));
    chronik_event_free(event);
    cnk_writer_free(&frame);
}
END_TEST

/* ---- a forked child ------------------------------------------------------------------------------------------------------ */

/* But for the standard ones. */
static int sockets_open(void) {
    int n = 0;
    for (int fd = 3; fd < 256; fd++) {
        char link[64], name[64] = "";
        snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
        if (readlink(link, name, sizeof name - 1) > 0) n += strncmp(name, "socket:", 7) == 0;
    }
    return n;
}

/* 0, or which expectation fails. libcheck is the parent's. */
static int in_a_child(wire *carried, int client_fd) {
    struct iovec iov;
    int ends[2];
    chronik_conn *none = NULL;
    chronik_queue *own = NULL;
    alarm(60); /* a lock that another thread of the parent held would never be free */
    if (chronik_conn_new(node, here, carried->queue, NULL, &err, &none) != CHRONIK_EFORKED || none) return 1;
    if (!strstr(err.text, "open one here")) return 2;
    if (chronik_queue_new(&err, &own) || chronik_conn_new(node, here, own, NULL, &err, &none) != CHRONIK_EFORKED)
        return 3;
    if (chronik_conn_recv(carried->conn, "x", 1) != CHRONIK_EFORKED) return 4;
    if (chronik_conn_send(carried->conn, &iov, 1) != CHRONIK_EFORKED) return 5;
    if (chronik_conn_sent(carried->conn, 0) != CHRONIK_EFORKED) return 6;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends)) return 7;
    err = (chronik_error)CHRONIK_ERROR_INIT;
    if (chronik_node_serve(node, ends[1], here, &err) != CHRONIK_EFORKED) return 8;
    if (!strstr(err.text, "open one here") || fcntl(ends[1], F_GETFD) != -1) return 9;
    close(ends[0]);
    chronik_conn_free(carried->conn);
    chronik_node_free(node);
    chronik_queue_free(carried->queue);
    chronik_queue_free(own);
    return sockets_open() == 1 && fcntl(client_fd, F_GETFD) >= 0 ? 0 : 10;
}

static atomic_bool enough;
static void *ask_on(void *arg) {
    wire *asking = arg;
    cnk_metadata_response out;
    while (!atomic_load(&enough) && metadata(asking, &out)) cnk_arena_reset(&asking->arena);
    return NULL;
}

/* Children come while both connections are in use. What they close is their own. */
START_TEST(a_forked_child) {
    wire served;
    pthread_t threads[2];
    cnk_metadata_response out;
    dial(&served, node, false);
    dial(&w, node, true);
    ck_assert_int_eq(pthread_create(&threads[0], NULL, ask_on, &served), 0);
    ck_assert_int_eq(pthread_create(&threads[1], NULL, ask_on, &w), 0);
    for (int i = 0; i < 10; i++) {
        int status;
        const pid_t child = fork();
        if (child == 0) _exit(in_a_child(&w, served.fd));
        ck_assert_int_eq(waitpid(child, &status, 0), child);
        ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == 0, "status %x", (unsigned)status);
    }
    atomic_store(&enough, true);
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    ck_assert(metadata(&w, &out) && metadata(&served, &out));
    wire_close(&served);
}
END_TEST

/* ---- misuse ------------------------------------------------------------------------------------------------------------ */

static void refused(int fd) {
    chronik_error why = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_node_serve(node, fd, here, &why), CHRONIK_EINVAL);
    ck_assert_str_ne(why.text, "");
    ck_assert_int_eq(fcntl(fd, F_GETFD), -1); /* taken */
}

START_TEST(no_socket) {
    int ends[2];
    refused(-1);
    refused(open("/dev/null", O_RDONLY | O_CLOEXEC));
    ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
    refused(ends[0]);
    refused(ends[0]); /* closed already */
    close(ends[1]);
    refused(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    refused(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)); /* not connected */
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
    refused(ends[0]);
    close(ends[1]);
}
END_TEST

START_TEST(wrong_settings) {
    static const char long_host[] = "0123456789012345678901234567890123456789012345678901234567890123";
    const char *const wrong[][5] = {{NULL},                                                /* no address at all */
                                    {"advertised.addr", "h"},                              /* no port */
                                    {"advertised.addr", "h:1", "principal"},               /* no value */
                                    {"advertised.addr", "h:1", "nonsense", "1"},           /* no such setting */
                                    {"advertised.addr", "h:99999"},                        /* no such port */
                                    {"advertised.addr", "h:1", "client.host", long_host}}; /* 64 bytes */
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        memset(&err, 0, sizeof err);
        ck_assert_int_eq(wire_open(&w, node, _i, wrong[i], &err), CHRONIK_EINVAL);
        ck_assert_str_ne(err.text, "");
        wire_close(&w);
    }
}
END_TEST

START_TEST(wrong_calls) {
    chronik_config *config = config_in(root, "shards", "1");
    host early = host_with(config);
    struct iovec iov[2];
    ck_assert_int_eq(wire_open(&w, early.node, _i, here, &err), CHRONIK_EBUSY);
    wire_close(&w);
    chronik_node_free(early.node);
    chronik_queue_free(early.queue);
    chronik_config_free(early.config);
    dial(&w, node, true);
    chronik_conn *none = NULL;
    ck_assert_int_eq(chronik_conn_new(NULL, here, w.queue, NULL, &err, &none), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_conn_new(node, here, NULL, NULL, &err, &none), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_conn_new(node, here, w.queue, NULL, NULL, NULL), CHRONIK_EINVAL);
    ck_assert_ptr_null(none);
    ck_assert_int_eq(chronik_conn_recv(w.conn, NULL, 1), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_conn_recv(w.conn, NULL, 0), 0);
    ck_assert_int_eq(chronik_conn_send(w.conn, iov, 0), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_conn_sent(w.conn, 1), CHRONIK_EINVAL); /* nothing was there */
    cnk_metadata_response out;
    cnk_metadata_request m;
    cnk_writer frame;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 77, &m);
    ck_assert_int_eq(chronik_conn_recv(w.conn, frame.data, frame.len), (int64_t)frame.len);
    wire_wait(&w);
    ck_assert_int_eq(chronik_conn_sent(w.conn, 1), CHRONIK_EINVAL); /* it has not been given yet */
    ck_assert_int_eq(chronik_conn_send(w.conn, iov, 2), 1);
    ck_assert_int_eq(chronik_conn_sent(w.conn, iov[0].iov_len + 1), CHRONIK_EINVAL);
    cnk_reader body;
    ck_assert_int_eq(wire_next(&w, &body), 77); /* nothing is missing */
    ck_assert(metadata(&w, &out));
    cnk_writer_free(&frame);
}
END_TEST

/* ---- sockets of all kinds ------------------------------------------------------------------------------------------------ */

/* A listener of the host's, a client that connects, and the node that serves what was accepted. */
static void serve_accepted(const struct sockaddr *address, socklen_t len, const char *const *settings) {
    struct sockaddr_storage bound;
    socklen_t bound_len = sizeof bound;
    const int listener = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(listener, address, len), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&bound, &bound_len), 0);
    w = (wire){.fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    cnk_arena_init(&w.arena, 4096, 0);
    ck_assert_int_eq(connect(w.fd, (struct sockaddr *)&bound, bound_len), 0);
    const int fd = accept(listener, NULL, NULL);
    ck_assert_msg(chronik_node_serve(node, fd, settings, &err) == 0, "%s", err.text);
    close(listener);
}

START_TEST(accepted_sockets) {
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    struct sockaddr_in tcp = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_in peer;
    socklen_t len = sizeof peer;
    cnk_metadata_response out;
    snprintf(local.sun_path, sizeof local.sun_path, "%s/kafka", root);
    serve_accepted((struct sockaddr *)&local, sizeof local, here);
    ck_assert(metadata(&w, &out));
    ck_assert_int_eq(out.brokers.items[0].port, 19092);
    wire_close(&w);
    serve_accepted((struct sockaddr *)&tcp, sizeof tcp, NULL); /* it has addresses of its own */
    ck_assert_int_eq(getpeername(w.fd, (struct sockaddr *)&peer, &len), 0);
    ck_assert(metadata(&w, &out));
    ck_assert(is_text(out.brokers.items[0].host, "127.0.0.1"));
    ck_assert_int_eq(out.brokers.items[0].port, ntohs(peer.sin_port));
    ck_assert_str_eq(host_of_member(&w), "/127.0.0.1");
}
END_TEST

/* ---- memory ------------------------------------------------------------------------------------------------------------ */

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
/* The client's own part allocates nothing that can fail. */
static bool asks_twice(const cnk_writer *frame, cnk_reader *ret_body) {
    for (int i = 0; i < 2; i++)
        if (!wire_put(&w, frame->data, frame->len) || wire_next(&w, ret_body) != 3) return false;
    return true;
}

/* Each allocation from the connection's making to its second answer fails once: there is an error, an end, or the right answer.
 * _i / 2: requests and answers of several blocks, for each has the names of topics that there cannot be. */
START_TEST(each_allocation_fails) {
    enum { LONG_NAMES = 6, LONG_NAME = 30000 };
    static char name[LONG_NAME];
    cnk_metadata_request_metadata_request_topic topics[LONG_NAMES];
    int failures = 0;
    cnk_writer frame;
    cnk_metadata_request m;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &m);
    memset(name, 'n', sizeof name);
    memset(topics, 0, sizeof topics);
    for (int i = 0; i < LONG_NAMES; i++) topics[i].name = (cnk_kafka_string){name, LONG_NAME - i};
    m.topics.items = topics;
    m.topics.count = _i / 2 ? LONG_NAMES : -1;
    client_frame(&frame, CNK_KAFKA_API_METADATA, 9, 3, &m);
    topic_make(node);
    for (long n = 0, quiet = 0; quiet < 3; n++) {
        cnk_metadata_response out;
        cnk_reader body;
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = wire_open(&w, node, _i % 2, here, &err);
        const bool answered = rc == 0 && asks_twice(&frame, &body);
        cnk_mem_fail_at(-1);
        const bool failed = cnk_mem_count() - before > n;
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
        ck_assert(failed || answered);
        if (answered) {
            ck_assert(wire_read(&w, CNK_KAFKA_API_METADATA, 9, &body, &out));
            ck_assert_int_eq(out.topics.count, _i / 2 ? LONG_NAMES : 1);
            ck_assert_int_eq(out.brokers.items[0].port, 19092);
        }
        wire_close(&w);
        quiet = failed ? 0 : quiet + 1;
        failures += failed;
        dial(&w, node, _i % 2); /* as if nothing had been */
        ck_assert(metadata(&w, &out));
        wire_close(&w);
    }
    ck_assert_int_gt(failures, 4);
    cnk_writer_free(&frame);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("node_kafka");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_loop_test(t, settings_reach_the_client, 0, 2);
    tcase_add_loop_test(t, a_host_has_a_name, 0, 2);
    tcase_add_loop_test(t, an_added_user_administers_nothing, 0, 2);
    tcase_add_loop_test(t, cut_at_each_place, 0, 2);
    tcase_add_test(t, several_clients_move_much);
    tcase_add_test(t, a_slow_host);
    tcase_add_loop_test(t, the_node_ends_it, 0, 2);
    tcase_add_loop_test(t, idle_connections_end, 0, 2);
    tcase_add_loop_test(t, max_connections, 0, 2);
    tcase_add_loop_test(t, a_second_node, 0, 2);
    tcase_add_loop_test(t, stop_with_open_connections, 0, 2);
    tcase_add_loop_test(t, frees_in_each_order, 0, 24);
    tcase_add_test(t, an_event_after_the_free);
    tcase_add_test(t, a_forked_child);
    tcase_add_test(t, no_socket);
    tcase_add_loop_test(t, wrong_settings, 0, 2);
    tcase_add_loop_test(t, wrong_calls, 0, 2);
    tcase_add_test(t, accepted_sockets);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_loop_test(t, each_allocation_fails, 0, 4);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
