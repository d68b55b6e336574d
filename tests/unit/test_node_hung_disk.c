/* A node without peers, and a log of chronik/wal.h, may commit on their loop. They must go on serving if that sync hangs.
 * A node also reports the hang. */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <chronik/admin.h>
#include <chronik/wal.h>

#include "broker/shard/shard.h"
#include "assembly/wiring/node.h"
#include "unit/node_host.h"

enum { LONE_COMMITS = 20 };

static atomic_bool loop_syncs_hang, all_syncs_hang, hangs;
static atomic_uint loop_syncs;

static bool is_commit_on_loop(int fd) {
    char thread[16], link[32], path[256] = "";
    (void)prctl(PR_GET_NAME, thread, 0, 0, 0);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, ".wal")) return false;
    return strcmp(thread, "chronik-0") == 0 || strcmp(thread, "chronik-log") == 0;
}

/* Replaces the C library's. */
int fdatasync(int fildes) {
    if (is_commit_on_loop(fildes)) {
        loop_syncs++;
        for (; loop_syncs_hang; usleep(1000)) hangs = true;
    }
    while (all_syncs_hang) usleep(1000);
    return (int)syscall(SYS_fdatasync, fildes);
}

static void begin(void) {
    loop_syncs_hang = all_syncs_hang = hangs = false;
    root_make();
}

static host node_with_topic(const char *shards) {
    host h = host_with(config_in(root, "shards", shards));
    host_up(&h);
    ck_assert_int_eq(chronik_topic_create_sync(h.node, "t", NULL, &err), 0);
    return h;
}

static const chronik_record record = {.size = sizeof record, .timestamp_ms = -1, .value = "x", .value_len = 1};

/* Produces until the sync of a record hangs on the loop. Returns that record's offset. Its answer goes to `answers`. */
static int64_t produce_until_hung(const host *h, chronik_queue *answers) {
    loop_syncs_hang = true;
    for (int64_t offset = 0;; offset++) {
        chronik_event *event;
        ck_assert_int_eq(chronik_produce(h->node, "t", 0, &record, 1, answers, NULL), 0);
        while (chronik_queue_poll(answers, 1, &event) == 0)
            if (hangs) return offset;
        ck_assert_int_eq(chronik_event_error(event), 0);
        chronik_event_free(event);
    }
}

static int http_status(const host *h, const char *path) {
    const char *port = strrchr(chronik_node_address(h->node, "http"), ':') + 1;
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port)), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char line[16] = "";
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    dprintf(fd, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", path);
    ck_assert_int_eq(recv(fd, line, 12, MSG_WAITALL), 12);
    close(fd);
    return atoi(line + strlen("HTTP/1.1 "));
}

START_TEST(a_node_serves_while_its_loop_hangs_in_a_sync) {
    host h = node_with_topic("1");
    chronik_queue *answers;
    chronik_event *event;
    ck_assert_int_eq(chronik_queue_new(&err, &answers), 0);
    const int64_t offset = produce_until_hung(&h, answers);

    chronik_fetch_options patience = CHRONIK_FETCH_OPTIONS_INIT;
    chronik_record fetched = CHRONIK_RECORD_INIT;
    patience.max_wait_ms = 30;
    ck_assert_int_eq(chronik_fetch_sync(h.node, "t", 0, offset, &patience, &err, &event), 0);
    ck_assert_int_eq(chronik_event_record(event, &fetched), 0);
    chronik_event_free(event);
    if (!cnk_part_is_left_out(CNK_PART_HTTP)) {
        ck_assert_int_eq(http_status(&h, "/health"), 200);
        ck_assert_int_eq(http_status(&h, "/metrics"), 200);
    }
    chronik_node_stop(h.node, 600000);
    while (chronik_offset_find_sync(h.node, "t", 0, CHRONIK_OFFSET_START, &err, NULL) != CHRONIK_ESHUTDOWN)
        usleep(1000);
    ck_assert_int_eq(chronik_queue_poll(answers, 0, &event), 0);

    loop_syncs_hang = false;
    ck_assert_int_eq(chronik_queue_poll(answers, -1, &event), 1);
    ck_assert_int_eq(chronik_event_error(event), 0);
    chronik_event_free(event);
    chronik_queue_free(answers);
    host_end(&h);
}
END_TEST

static void await_problem(const host *h, const char *words, const char *state) {
    for (bool found = false; !found;) {
        char values[2000] = "", wanted[100];
        chronik_event *event;
        ck_assert_int_eq(chronik_queue_poll(h->queue, -1, &event), 1);
        for (const char *name, *value; chronik_event_next_value(event, &name, &value) == 1;)
            snprintf(values + strlen(values), sizeof values - strlen(values), "%s=%s;", name, value);

        found = strstr(chronik_event_text(event), words) != NULL;
        snprintf(wanted, sizeof wanted, "code=disk-hung;state=%s;severity=error;subject=;since_ms=", state);
        ck_assert_msg(!found || (strstr(values, wanted) && strstr(values, ";cause=the disk hangs") &&
                                 strstr(values, ";remedy=Check")),
                      "%s", values);
        chronik_event_free(event);
    }
}

/* Frees the event. Returns true if a value whose name contains `name` has this text. */
static bool has_value(chronik_event *event, const char *name, const char *value) {
    bool found = false;
    for (const char *n, *v; chronik_event_next_value(event, &n, &v) == 1;)
        found |= strstr(n, name) && !strcmp(v, value);
    chronik_event_free(event);
    return found;
}

static void expect_reports(const host *h, bool is_hung) {
    chronik_event *event;
    await_problem(h, is_hung ? "the disk hangs" : "the disk works again", is_hung ? "open" : "ended");
    ck_assert_int_eq(chronik_cluster_describe_sync(h->node, &err, &event), 0);
    ck_assert(has_value(event, "", is_hung ? "hung" : "up"));
    if (cnk_part_is_left_out(CNK_PART_HTTP)) return;
    ck_assert_int_eq(chronik_stats_sync(h->node, &err, &event), 0);
    ck_assert(has_value(event, "wal_hung", is_hung ? "1" : "0"));
    ck_assert_int_eq(http_status(h, "/ready"), is_hung ? 503 : 200);
    ck_assert_int_eq(http_status(h, "/health"), 200);
    ck_assert_int_eq(http_status(h, "/ready/caught-up"), 200);
}

/* A write is under way, and hangs. Its answer goes to `answers`, which this frees. */
static void check_that_the_hang_is_reported(host *h, chronik_queue *answers) {
    chronik_topic_options impatient = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_event *event;
    expect_reports(h, true);
    impatient.timeout_ms = 50;
    ck_assert_int_eq(chronik_topic_create_sync(h->node, "late", &impatient, &err), CHRONIK_ETIMEDOUT);
    ck_assert_msg(strstr(err.text, "disk hangs"), "%s", err.text);
    loop_syncs_hang = all_syncs_hang = false;
    expect_reports(h, false);
    ck_assert_int_eq(chronik_queue_poll(answers, -1, &event), 1);
    chronik_event_free(event);
    chronik_queue_free(answers);
    host_end(h);
}

START_TEST(a_node_reports_that_its_loop_hangs_in_a_sync) {
    host h = node_with_topic("1");
    chronik_queue *answers;
    ck_assert_int_eq(chronik_queue_new(&err, &answers), 0);
    (void)produce_until_hung(&h, answers);
    check_that_the_hang_is_reported(&h, answers);
}
END_TEST

typedef struct partition_search {
    chronik_post post;
    const cnk_broker *broker;
    _Atomic int32_t found; /* a partition of the last shard; -1: the search has not ended */
} partition_search;

static void find_partition(chronik_post *post) {
    partition_search *s = CNK_CONTAINER(post, partition_search, post);
    const cnk_meta_topic *t = cnk_shard_image(s->broker->shards)->by_id[0];
    const cnk_shard *last = &s->broker->shards[s->broker->shard_count - 1];
    int32_t p = 0;
    while (p < t->partition_total && cnk_shard_owner(s->broker, t->partitions[p].stream) != last) p++;
    s->found = p;
}

/* After a rest, the log's timer is off. Only the first shard has one. */
START_TEST(a_node_reports_that_the_first_write_after_a_rest_hangs) {
    host h = host_with(config_in(root, "shards", _i ? "2" : "1"));
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_queue *answers;
    host_up(&h);
    options.partitions = 16;
    ck_assert_int_eq(chronik_topic_create_sync(h.node, "t", &options, &err), 0);
    partition_search search = {.post.run = find_partition, .broker = h.node->rt.broker, .found = -1};
    h.node->loops[0]->ops->post(h.node->loops[0]->self, &search.post);
    while (search.found < 0) usleep(1000);
    ck_assert_int_eq(chronik_produce_sync(h.node, "t", search.found, &record, 1, &err, NULL), 0);
    usleep(600000);
    all_syncs_hang = true;
    ck_assert_int_eq(chronik_queue_new(&err, &answers), 0);
    ck_assert_int_eq(chronik_produce(h.node, "t", search.found, &record, 1, answers, NULL), 0);
    check_that_the_hang_is_reported(&h, answers);
}
END_TEST

static void check_that_the_loop_never_syncs(const host *h) {
    loop_syncs = 0;
    for (int i = 0; i < LONE_COMMITS; i++) {
        char topic[16];
        snprintf(topic, sizeof topic, "t%d", i); /* shard 0 has the metadata */
        ck_assert_int_eq(chronik_topic_create_sync(h->node, topic, NULL, &err), 0);
    }
    ck_assert_uint_eq(loop_syncs, 0);
}

START_TEST(one_of_several_shards_never_syncs) {
    host h = node_with_topic("2");
    check_that_the_loop_never_syncs(&h);
    host_end(&h);
}
END_TEST

/* A socket that is bound and does not listen keeps its port from all others, except for a listener that names it. */
static int reserve_port(int *ret_fd) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    *ret_fd = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(setsockopt(*ret_fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    ck_assert_int_eq(bind(*ret_fd, (struct sockaddr *)&address, len), 0);
    ck_assert_int_eq(getsockname(*ret_fd, (struct sockaddr *)&address, &len), 0);
    return ntohs(address.sin_port);
}

static chronik_node *growing;
static atomic_bool has_grown;

static void grow(chronik_post *post) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char self[128];
    int wal, raft;
    (void)post;
    snprintf(self, sizeof self, "%s:%d:%d", chronik_node_address(growing, "kafka"), reserve_port(&wal),
             reserve_port(&raft));
    ck_assert_msg(cnk_node_grow(growing, self, &why) == 0, "%s", why.text);
    close(wal);
    close(raft);
    has_grown = true;
}

START_TEST(the_loop_syncs_no_more_once_a_cluster_has_begun) {
    host h = node_with_topic("1");
    chronik_post post = {.run = grow};
    growing = h.node;
    h.node->loops[0]->ops->post(h.node->loops[0]->self, &post);
    while (!has_grown) usleep(1000);
    check_that_the_loop_never_syncs(&h);
    host_end(&h);
}
END_TEST

static chronik_wal *log_with_stream(uint64_t flags) {
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    chronik_wal *wal;
    options.flags = flags;
    ck_assert_int_eq(chronik_wal_open(root, &options, &err, &wal), 0);
    ck_assert_int_eq(chronik_wal_stream_create(wal, 1, &err), 0);
    return wal;
}

static void commit_one(chronik_wal *wal) {
    uint64_t index;
    ck_assert_int_eq(chronik_wal_append(wal, 1, "x", 1, NULL, &index), 0);
    ck_assert_int_eq(chronik_wal_sync(wal, NULL), 0);
}

static void *commit_until_hung(void *wal) {
    while (!hangs) commit_one(wal);
    ck_assert(!loop_syncs_hang);
    return NULL;
}

START_TEST(a_log_serves_while_its_loop_hangs_in_a_sync) {
    chronik_wal *wal = log_with_stream(0);
    pthread_t committer;
    uint64_t index;
    char byte;
    size_t len;
    loop_syncs_hang = true;
    ck_assert_int_eq(pthread_create(&committer, NULL, commit_until_hung, wal), 0);
    while (!hangs) usleep(1000);
    ck_assert_int_eq(chronik_wal_append(wal, 1, "y", 1, &err, &index), 0);
    ck_assert_int_eq(chronik_wal_read(wal, 1, index, &byte, 1, &err, &len), 0);
    ck_assert_int_eq(byte, 'y');
    loop_syncs_hang = false;
    pthread_join(committer, NULL);
    ck_assert_int_eq(chronik_wal_sync(wal, &err), 0);
    chronik_wal_close(wal);
}
END_TEST

START_TEST(the_loop_of_a_log_that_must_not_wait_never_syncs) {
    chronik_wal *wal = log_with_stream(CHRONIK_WAL_NO_WAIT);
    loop_syncs = 0;
    for (int i = 0; i < LONE_COMMITS; i++) commit_one(wal);
    ck_assert_uint_eq(loop_syncs, 0);
    chronik_wal_close(wal);
}
END_TEST

int main(void) {
    Suite *s = suite_create("node_hung_disk");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, begin, root_remove);
    suite_add_tcase(s, t);
    tcase_add_test(t, a_node_serves_while_its_loop_hangs_in_a_sync);
    tcase_add_test(t, a_node_reports_that_its_loop_hangs_in_a_sync);
    tcase_add_loop_test(t, a_node_reports_that_the_first_write_after_a_rest_hangs, 0, 2);
    tcase_add_test(t, one_of_several_shards_never_syncs);
    tcase_add_test(t, the_loop_syncs_no_more_once_a_cluster_has_begun);
    tcase_add_test(t, a_log_serves_while_its_loop_hangs_in_a_sync);
    tcase_add_test(t, the_loop_of_a_log_that_must_not_wait_never_syncs);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
