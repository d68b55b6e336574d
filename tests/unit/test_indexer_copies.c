/* Three nodes without an object store keep their index when the leader goes. They run in this process, so that splits can be small. */
#include <arpa/inet.h>

#include <chronik/admin.h>

#include "node_host.h"
#include "platform/base/rng.h"
#include "search/indexer/copy_wire.h"

enum { NODES = 3, PORTS = 3, RECORDS = 3, VALUE_BYTES = 400000, WAIT_MS = 60000 };

static host hosts[NODES];
static int held[NODES * PORTS];
static char peers[128];

static void pause_or_fail(int round, const char *problem) {
    ck_assert_msg(round < WAIT_MS / 10, "%s", problem);
    usleep(10000);
}

/* A socket that is bound and does not listen keeps a port for its node. */
static void reserve_ports(void) {
    char *to = peers;
    for (int i = 0; i < NODES * PORTS; i++) {
        struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t len = sizeof a;
        held[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        ck_assert_int_eq(setsockopt(held[i], SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
        ck_assert_int_eq(bind(held[i], (struct sockaddr *)&a, len), 0);
        ck_assert_int_eq(getsockname(held[i], (struct sockaddr *)&a, &len), 0);
        to += sprintf(to, "%s:%d", i == 0 ? "127.0.0.1" : i % PORTS ? "" : ",127.0.0.1", ntohs(a.sin_port));
    }
}

static void start(int n, bool may_lead) {
    char dir[128], id[] = {(char)('1' + n), 0};
    const char *settings[][2] = {{"data.dir", dir},
                                 {"bind.addr", "127.0.0.1"},
                                 {"node.id", id},
                                 {"cluster.peers", peers},
                                 {"wal.rotation.size", "4MB"}};
    chronik_config *c = NULL;
    snprintf(dir, sizeof dir, "%s/%s", root, id);
    ck_assert_int_eq(chronik_config_new(&c), 0);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        ck_assert_msg(chronik_config_set(c, settings[i][0], settings[i][1], &err) == 0, "%s", err.text);
    if (!may_lead) ck_assert_int_eq(chronik_config_set(c, "debug.follower", id, &err), 0);
    hosts[n] = host_with(c);
    ck_assert_msg(chronik_node_start(hosts[n].node, &err) == 0, "%s", err.text);
}

static void wait_ready(int n) {
    ck_assert_msg(chronik_node_wait_ready(hosts[n].node, WAIT_MS, &err) == 0, "%s", err.text);
}

/* The number behind `name` in a route's answer; 0: there is none. */
static uint64_t number(int n, const char *path, const char *name) {
    chronik_event *e;
    ck_assert_msg(chronik_request_sync(hosts[n].node, NULL, "GET", path, NULL, &err, &e) == 0, "%s", err.text);
    const char *at = strstr(chronik_event_text(e), name);
    const uint64_t value = at ? strtoull(at + strlen(name), NULL, 10) : 0;
    chronik_event_free(e);
    return value;
}

static uint64_t splits(int n) { return number(n, "/metrics", "\nchronik_search_index_splits "); }
static uint64_t indexed(int n) { return number(n, "/metrics", "\nchronik_search_indexed_bytes_total "); }

/* Each record fills a split. */
static void fill(void) {
    static char value[VALUE_BYTES + 32];
    const char *const settings[] = {"searchable", "true", NULL};
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    o.partitions = 1;
    o.settings = settings;
    for (int i = 0, rc; (rc = chronik_topic_create_sync(hosts[0].node, "t", &o, &err)) && rc != CHRONIK_ETOPICEXISTS;
         i++)
        pause_or_fail(i, err.text);
    for (int i = 0; i < RECORDS; i++) {
        chronik_record r = CHRONIK_RECORD_INIT;
        r.value = value;
        r.value_len = (size_t)sprintf(value, "needle");
        while (r.value_len < VALUE_BYTES)
            r.value_len += (size_t)sprintf(value + r.value_len, " x%llx", (unsigned long long)cnk_rng_next(&rng));
        ck_assert_msg(chronik_produce_sync(hosts[0].node, "t", 0, &r, 1, &err, NULL) == 0, "%s", err.text);
    }
}

/* Waits until a node other than `except` has all splits. */
static int holder(int except) {
    for (int i = 0;; i++) {
        if (i % NODES != except && splits(i % NODES) == RECORDS) return i % NODES;
        pause_or_fail(i, "the splits are missing");
    }
}

START_TEST(a_new_leader_copies_from_the_standby) {
    cnk_index_lane = CHRONIK_LANE_COMPUTE;
    cnk_index_look_ms = 20;
    cnk_index_run_bytes = cnk_index_tail_bytes = 1000;
    root_make();
    reserve_ports();
    for (int n = 0; n < NODES; n++) start(n, true);
    for (int n = 0; n < NODES; n++) wait_ready(n);
    fill();
    const int a = holder(-1), b = holder(a), third = NODES - a - b;
    const int leader = indexed(a) > indexed(b) ? a : b, standby = a + b - leader;
    ck_assert_uint_gt(number(standby, "/metrics", "\nchronik_search_index_bytes "),
                      (uint64_t)RECORDS * COPY_PIECE_BYTES);

    host_end(&hosts[standby]);
    start(standby, false);
    wait_ready(standby);
    for (int i = 0; splits(standby) < RECORDS; i++) pause_or_fail(i, "a start has lost the copies");
    const uint64_t before = indexed(third);
    host_end(&hosts[leader]);
    for (int i = 0; splits(third) < RECORDS; i++) pause_or_fail(i, "the new leader has no index");
    ck_assert_uint_eq(indexed(third), before);
    ck_assert_uint_gt(number(third, "/metrics", "\nchronik_search_index_copied_bytes_total "), 0);
    for (int i = 0;
         number(third, "/t/_search?q=needle&size=0&track_total_hits=true", "\"counted_by_index\":") != RECORDS; i++)
        pause_or_fail(i, "searches do not use the copies");

    chronik_node_stop(hosts[third].node, 100);
    chronik_node_stop(hosts[standby].node, 100);
    host_end(&hosts[third]);
    host_end(&hosts[standby]);
    for (int i = 0; i < NODES * PORTS; i++) close(held[i]);
    root_remove();
}
END_TEST

int main(void) {
    Suite *s = suite_create("copies of splits");
    TCase *t = tcase_create("all");
    tcase_add_test(t, a_new_leader_copies_from_the_standby);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
