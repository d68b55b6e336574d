/* See fixture_nodes.h. A node is a fork without exec: that is faster, and needs no path of the program. */
#include "fixture_nodes.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/program.h"
#include "platform/base/error.h"
#include "platform/base/put.h"

#define READY "ready "

bool fixture_pipe(int ret_ends[2]) {
    return pipe(ret_ends) == 0 && fcntl(ret_ends[0], F_SETFD, FD_CLOEXEC) == 0 &&
           fcntl(ret_ends[1], F_SETFD, FD_CLOEXEC) == 0;
}

int fixture_nodes_init(fixture_nodes *nodes, fixture_options *options, fixture_serve *serve, int lifeline, int report,
                       chronik_error *err) {
    *nodes = (fixture_nodes){.options = options, .serve = serve, .lifeline = lifeline, .report = report};
    nodes->at = calloc((size_t)options->nodes, sizeof *nodes->at);
    if (!nodes->at) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    for (int i = 0; i < options->nodes; i++) {
        fixture_node *n = &nodes->at[i];
        n->id = options->first_id + i;
        snprintf(n->log, sizeof n->log, "%s/node%d.log", options->directory, n->id);
    }
    return 0;
}

/* Waits until `fd` is readable. Returns false if the lifeline has ended. */
static bool await_readable(fixture_nodes *nodes, int fd) {
    struct pollfd fds[] = {{nodes->lifeline, POLLIN, 0}, {fd, POLLIN, 0}};

    while (poll(fds, 2, -1) < 0)
        if (errno != EINTR) abort();

    if (fds[0].revents) nodes->is_abandoned = true;
    return !nodes->is_abandoned && fds[1].revents;
}

/* ---- ending ----------------------------------------------------------------------------------------------------- */

static void forget(fixture_node *n) {
    close(n->output);
    n->pid = 0;
    n->is_ready = false;
}

static void end(fixture_nodes *nodes, fixture_node *n, int signal) {
    char unread[256];
    if (!n->pid) return;

    kill(n->pid, signal);
    while (await_readable(nodes, n->output) && read(n->output, unread, sizeof unread) > 0) {
    }
    if (nodes->is_abandoned) kill(n->pid, SIGKILL);

    while (waitpid(n->pid, NULL, 0) < 0 && errno == EINTR) {
    }
    forget(n);
}

void fixture_nodes_end(fixture_nodes *nodes, int signal) {
    for (int i = 0; i < nodes->options->nodes; i++)
        if (nodes->at[i].chosen) end(nodes, &nodes->at[i], signal);
}

void fixture_nodes_free(fixture_nodes *nodes) {
    const int count = nodes->at ? nodes->options->nodes : 0;

    for (int i = 0; i < count; i++)
        if (nodes->at[i].pid) kill(nodes->at[i].pid, SIGKILL);
    for (int i = 0; i < count; i++) end(nodes, &nodes->at[i], SIGKILL);

    free(nodes->at);
    nodes->at = NULL;
}

/* A node may also end by itself, or by a signal from the test. */
static bool runs(fixture_node *n) {
    if (n->pid && waitpid(n->pid, NULL, WNOHANG) == n->pid) forget(n);
    return n->pid != 0;
}

const fixture_node *fixture_nodes_first_running(fixture_nodes *nodes) {
    for (int i = 0; i < nodes->options->nodes; i++)
        if (runs(&nodes->at[i])) return &nodes->at[i];
    return NULL;
}

/* ---- starting --------------------------------------------------------------------------------------------------- */

static bool redirect(int to, int fd) { return fd >= 0 && dup2(fd, to) == to && close(fd) == 0; }

static int become_node(fixture_nodes *nodes, int index, int output) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_config *config = NULL;

    close(nodes->lifeline);
    if (nodes->report >= 0) close(nodes->report);
    for (int i = 0; i < nodes->options->nodes; i++)
        if (nodes->at[i].pid) close(nodes->at[i].output);
    fixture_options_release_ports(nodes->options);

    if (!redirect(STDIN_FILENO, open("/dev/null", O_RDONLY)) || !redirect(STDOUT_FILENO, output) ||
        !redirect(STDERR_FILENO, open(nodes->at[index].log, O_WRONLY | O_CREAT | O_APPEND, 0600)))
        return program_fail("cannot open a node's log", strerror(errno));

    if (fixture_options_config(nodes->options, index, &err, &config)) return program_fail(err.text, NULL);
    return nodes->serve(config, nodes->options->left_out);
}

static bool launch(fixture_nodes *nodes, int index) {
    int ends[2];
    if (!fixture_pipe(ends)) return false;

    const pid_t child = fork();
    if (child == 0) {
        close(ends[0]);
        exit(become_node(nodes, index, ends[1]));
    }

    close(ends[1]);
    if (child < 0) {
        close(ends[0]);
        return false;
    }

    nodes->at[index].pid = child;
    nodes->at[index].output = ends[0];
    return true;
}

static int64_t monotonic_ms(void) {
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* The node writes its line at once. Returns false if it has ended instead. */
static bool read_ready(fixture_node *n) {
    char line[sizeof n->ready];
    const ssize_t len = read(n->output, line, sizeof line - 1);

    line[len > 0 ? len : 0] = '\0';
    n->is_ready = strncmp(line, READY, strlen(READY)) == 0;
    if (n->is_ready) memcpy(n->ready, line, (size_t)len + 1);
    return n->is_ready;
}

static bool fail(fixture_nodes *nodes, fixture_node *n, bool is_late, cnk_writer *why) {
    end(nodes, n, SIGKILL);

    if (is_late)
        cnk_putf(why, "node %d is not ready after %g s:\n", n->id, nodes->options->start_timeout_ms / 1000.0);
    else
        cnk_putf(why, "node %d has ended:\n", n->id);
    fixture_node_put_log(n, why);
    return false;
}

/* All nodes are watched at once: if one cannot have its port, the others would wait for it until the timeout. */
static bool await_ready(fixture_nodes *nodes, cnk_writer *why) {
    const int64_t deadline_ms = monotonic_ms() + nodes->options->start_timeout_ms;
    const int count = nodes->options->nodes;
    struct pollfd fds[FIXTURE_NODES_MAX + 1];

    for (;;) {
        fixture_node *awaited = NULL;
        for (int i = count - 1; i >= 0; i--) {
            const bool is_awaited = nodes->at[i].pid && !nodes->at[i].is_ready;
            fds[i] = (struct pollfd){is_awaited ? nodes->at[i].output : -1, POLLIN, 0};
            if (is_awaited) awaited = &nodes->at[i];
        }
        if (!awaited) return true;

        const int64_t left_ms = deadline_ms - monotonic_ms();
        fds[count] = (struct pollfd){nodes->lifeline, POLLIN, 0};
        if (poll(fds, (nfds_t)count + 1, left_ms > 0 ? (int)left_ms : 0) == 0 || fds[count].revents)
            return fail(nodes, awaited, true, why);

        for (int i = 0; i < count; i++)
            if (fds[i].revents && !read_ready(&nodes->at[i])) return fail(nodes, &nodes->at[i], false, why);
    }
}

bool fixture_nodes_start(fixture_nodes *nodes, cnk_writer *why) {
    int running = 0;

    for (int i = 0; i < nodes->options->nodes; i++) {
        fixture_node *n = &nodes->at[i];
        if (!runs(n) && n->chosen && !launch(nodes, i)) {
            cnk_putf(why, "cannot start node %d: %s", n->id, strerror(errno));
            return false;
        }
        running += n->pid != 0;
    }

    return 2 * running <= nodes->options->nodes || await_ready(nodes, why);
}

/* ---- what a node has written ------------------------------------------------------------------------------------ */

bool fixture_node_next_address(const fixture_node *node, size_t *it, cnk_text *ret_name, cnk_text *ret_address) {
    for (;;) {
        const char *word = node->ready + *it + strspn(node->ready + *it, " \n");
        const size_t len = strcspn(word, " \n"), name_len = strcspn(word, "=");
        if (len == 0) return false;

        *it = (size_t)(word - node->ready) + len;
        if (name_len >= len) continue;

        *ret_name = (cnk_text){word, name_len};
        *ret_address = (cnk_text){word + name_len + 1, len - name_len - 1};
        return true;
    }
}

cnk_text fixture_node_address(const fixture_node *node, const char *name) {
    cnk_text found, address;

    for (size_t it = 0; fixture_node_next_address(node, &it, &found, &address);)
        if (cnk_text_is(found, name)) return address;
    return (cnk_text){"", 0};
}

void fixture_node_put_log(const fixture_node *node, cnk_writer *to) {
    char piece[4096];
    const int fd = open(node->log, O_RDONLY);
    if (fd < 0) return;

    for (ssize_t len; (len = read(fd, piece, sizeof piece)) > 0;) cnk_write_bytes(to, piece, (size_t)len);
    close(fd);
}
