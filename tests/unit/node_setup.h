/* The set-ups `cluster` and `bystander` for a node in the test's process (tests/lib/README.md). The script other_nodes
 * runs the rest of the cluster. So the test's descriptors, threads and failing allocations are those of its own node. */
#ifndef TESTS_NODE_SETUP_H
#define TESTS_NODE_SETUP_H

#include <check.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SETUP_WORDS_MAX = 64 };

static struct {
    pid_t pid; /* 0: the script does not run */
    int fd;    /* its input and output */
    char answer[512];
} other_nodes;

static inline bool setup_is_cluster(void) {
    const char *name = getenv("CNK_TEST_SETUP");
    return name && (strcmp(name, "cluster") == 0 || strcmp(name, "bystander") == 0);
}

/* tests/run takes CNK_TEST_LEFT_OUT from exceptions.txt. Each name in it stands between spaces. */
static inline bool setup_runs(const char *spaced_name) {
    const char *only = getenv("CNK_TEST_ONLY"), *left_out = getenv("CNK_TEST_LEFT_OUT");
    return only ? strstr(spaced_name, only) != NULL : left_out == NULL || strstr(left_out, spaced_name) == NULL;
}
#undef tcase_add_test
#define tcase_add_test(t, test) (setup_runs(" " #test " ") ? tcase_add_loop_test(t, test, 0, 1) : (void)0)

static inline void setup_spawn(void) {
    const char *top = getenv("CNK_ROOT");
    char path[4096], *argv[] = {path, NULL};
    posix_spawn_file_actions_t actions;
    int fds[2];
    snprintf(path, sizeof path, "%s/tests/unit/other_nodes", top ? top : ".");
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO);
    ck_assert_msg(posix_spawn(&other_nodes.pid, path, &actions, NULL, argv, environ) == 0, "cannot run %s", path);
    posix_spawn_file_actions_destroy(&actions);
    close(fds[1]);
    other_nodes.fd = fds[0];
}

static inline const char *setup_ask(const char *command, const char *dir, const char *const *words) {
    size_t len = 0;
    dprintf(other_nodes.fd, "%s\t%s", command, dir);
    while (words && *words) dprintf(other_nodes.fd, "\t%s", *words++);
    dprintf(other_nodes.fd, "\n");
    while (len == 0 || other_nodes.answer[len - 1] != '\n') {
        const ssize_t got = read(other_nodes.fd, other_nodes.answer + len, sizeof other_nodes.answer - len);
        ck_assert_msg(got > 0, "other_nodes has failed to %s", command);
        len += (size_t)got;
    }
    other_nodes.answer[len - 1] = 0;
    return other_nodes.answer;
}

/* Starts the other nodes with the settings: names and values, then NULL. Returns those for the node in `dir`, which
 * are valid until the next call of this header. */
static inline const char *const *setup_start(const char *dir, const char *const *settings) {
    static const char *all[SETUP_WORDS_MAX];
    if (!setup_is_cluster()) return settings;
    const char *own[] = {"node.id",   "1",         "debug.follower", "1",
                         "bind.addr", "127.0.0.1", "cluster.peers",  setup_ask("start", dir, settings)};
    size_t count = sizeof own / sizeof own[0];
    memcpy(all, own, sizeof own);

    /* In a cluster that daemons have founded, an embedded node has their retention. That would refuse old timestamps. */
    all[count++] = "log.retention.ms";
    all[count++] = "-1";

    static char shards[4];
    const char *counts = getenv("CNK_TEST_SHARDS");
    if (counts && sscanf(counts, "%3[0-9]", shards) == 1) {
        all[count++] = "shards";
        all[count++] = shards;
    }
    while (settings && *settings) {
        ck_assert_uint_lt(count, SETUP_WORDS_MAX - 1);
        all[count++] = *settings++;
    }
    all[count] = NULL;
    return all;
}

static inline void setup_wait(const char *dir) {
    if (setup_is_cluster()) (void)setup_ask("wait", dir, NULL);
}

static inline void setup_end(void) {
    int status = -1;
    if (other_nodes.pid == 0) return;
    close(other_nodes.fd);
    waitpid(other_nodes.pid, &status, 0);
    other_nodes.pid = 0;
    ck_assert_msg(status == 0, "another node of the cluster has failed");
}

static inline void setup_begin(void) {
    setup_end(); /* a failed test has had no teardown */
    if (setup_is_cluster()) setup_spawn();
}

#endif
