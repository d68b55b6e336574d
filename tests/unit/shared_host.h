/* A node with shared=serve and a client with shared=attach, both in the test's process. */
#ifndef TESTS_SHARED_HOST_H
#define TESTS_SHARED_HOST_H

#include <chronik/admin.h>
#include <chronik/jobs.h>
#include <chronik/producer.h>
#include <chronik/sql.h>

#include "assembly/multiprocess/client_state.h"
#include "node_host.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define OK(call)                                                                                                       \
    do {                                                                                                               \
        const int result = (call);                                                                                     \
        ck_assert_msg(result == 0, "%s: %s: %s", #call, chronik_strerror(result), err.text);                           \
    } while (0)

enum { PATIENCE_MS = 60000 };

static chronik_node *server, *client;
static chronik_queue *queue;

/* Valid until the next call. */
static inline const char *path_of(const char *name) {
    static char path[128];
    snprintf(path, sizeof path, "%s/%s", root, name);
    return path;
}

static inline chronik_node *broker_open(const char *name, const char *shared) {
    const char *const *settings =
        LIST("shared", shared, "shards", "2", "undo.ms", "1d", "group.initial.rebalance.delay.ms", "0",
             "offsets.topic.num.partitions", "1", "transaction.state.log.num.partitions", "1",
             "share.coordinator.state.topic.num.partitions", "1");
    chronik_node *node = NULL;

    OK(chronik_node_open(path_of(name), settings, NULL, &err, &node));
    return node;
}

static inline int client_open(chronik_node **ret_node) {
    return chronik_node_open(path_of("data"), LIST("shared", "attach"), NULL, &err, ret_node);
}

static inline void server_stop(void) {
    chronik_node_stop(server, PATIENCE_MS);
    chronik_node_wait_stopped(server, PATIENCE_MS);
    chronik_node_free(server);
    server = NULL;
}

/* Returns when the client has reached the server. */
static inline void server_start(void) {
    server = broker_open("data", "serve");
    if (client) OK(chronik_topic_describe_sync(client, NULL, &err, NULL));
}

static inline void server_restart(void) {
    server_stop();
    server_start();
}

static inline chronik_event *next_event(void) {
    chronik_event *event = NULL;
    ck_assert_int_eq(chronik_queue_poll(queue, PATIENCE_MS, &event), 1);
    return event;
}

static inline void shared_setup(void) {
    root_make();
    client = NULL;
    server_start();
    OK(client_open(&client));
    OK(chronik_queue_new(&err, &queue));
}

static inline void shared_teardown(void) {
    chronik_queue_free(queue);
    chronik_node_free(client);
    server_stop();
    root_remove();
}

static inline int shared_run(const char *name, TCase *t) {
    Suite *s = suite_create(name);
    tcase_add_checked_fixture(t, shared_setup, shared_teardown);
    tcase_set_timeout(t, 300);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

#endif
