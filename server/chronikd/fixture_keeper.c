/* See fixture_keeper.h. It writes the first line, and one reply for each line of standard input. */
#include "fixture_keeper.h"

#include <errno.h>
#include <ftw.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <unistd.h>

#include "common/program.h"
#include "fixture_verdict.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"

extern char **environ;

enum { LINE_BYTES_MAX = 2048, OPEN_DIRECTORIES_MAX = 16 };

typedef struct keeper {
    const fixture_keeper_setup *setup;
    fixture_options options;
    fixture_nodes nodes;
    cnk_writer out; /* the next line of standard output */
} keeper;

/* ---- output ----------------------------------------------------------------------------------------------------- */

/* A reader that has gone is noticed at standard input. */
static void send_all(cnk_writer *w, int fd) {
    for (size_t at = 0; at < w->len;) {
        struct pollfd writable = {fd, POLLOUT, 0}; /* the parent may have made it non-blocking */
        const ssize_t len = poll(&writable, 1, -1) > 0 ? write(fd, w->data + at, w->len - at) : 0;
        if (len < 0 && errno != EINTR && errno != EAGAIN) break;
        if (len > 0) at += (size_t)len;
    }
    w->len = 0;
}

static void send_line(keeper *k) {
    cnk_json_finish(&k->out);
    if (k->out.error) abort(); /* half a line would leave the test waiting */
    send_all(&k->out, STDOUT_FILENO);
}

static cnk_text text_of(const cnk_writer *w) { return (cnk_text){w->len ? (const char *)w->data : "", w->len}; }

/* Writes null for an empty text, and empties `text`. */
static void move_text(keeper *k, const char *name, cnk_writer *text) {
    if (text->len > 0)
        cnk_json_text(&k->out, name, text_of(text));
    else
        cnk_json_null(&k->out, name);
    cnk_writer_free(text);
}

static void fail(keeper *k, const char *code, cnk_text why) {
    if (k->setup->report >= 0) {
        fprintf(stderr, "chronikd: %.*s\n", (int)why.len, why.p);
        return;
    }

    cnk_json_object(&k->out, NULL);
    cnk_json_text(&k->out, "error", why);
    cnk_json_string(&k->out, "code", code);
    send_line(k);
}

static void fail_with(keeper *k, const char *code, const char *why) { fail(k, code, (cnk_text){why, strlen(why)}); }

static void put_servers(const keeper *k, const char *listener, cnk_writer *to) {
    for (int i = 0; i < k->options.nodes; i++) {
        const cnk_text address = fixture_node_address(&k->nodes.at[i], listener);
        if (address.len > 0) cnk_putf(to, "%s%.*s", i > 0 ? "," : "", (int)address.len, address.p);
    }
}

static void put_url(const fixture_node *n, const char *listener, cnk_writer *to) {
    const cnk_text address = fixture_node_address(n, listener);
    if (address.len > 0) cnk_putf(to, "http://%.*s", (int)address.len, address.p);
}

static void write_url(keeper *k, const char *name, const fixture_node *n, const char *listener) {
    cnk_writer url;

    cnk_writer_growing(&url, 0);
    if (n) put_url(n, listener, &url);
    move_text(k, name, &url);
}

static void write_servers(keeper *k, const char *name, const char *listener) {
    cnk_writer list;

    cnk_writer_growing(&list, 0);
    put_servers(k, listener, &list);
    move_text(k, name, &list);
}

/* The ready line calls the first listener `kafka`, and the others by their names. */
static void write_listeners(keeper *k) {
    cnk_json_object(&k->out, "listeners");
    for (int i = 0; i < k->options.port_count; i++) {
        const char *name = k->options.ports[i].listener;
        if (!name[0]) continue;

        cnk_json_key_text(&k->out, (cnk_text){name, strlen(name)});
        write_servers(k, NULL, fixture_node_address(k->nodes.at, name).len > 0 ? name : "kafka");
    }
    cnk_json_object_end(&k->out);
}

static void write_node(keeper *k, const fixture_node *n) {
    cnk_text name, address;

    cnk_json_object(&k->out, NULL);
    cnk_json_int(&k->out, "id", n->id);
    cnk_json_string(&k->out, "log", n->log);

    cnk_json_object(&k->out, "addresses");
    for (size_t it = 0; fixture_node_next_address(n, &it, &name, &address);) {
        cnk_json_key_text(&k->out, name);
        cnk_json_text(&k->out, NULL, address);
    }
    cnk_json_object_end(&k->out);
    cnk_json_object_end(&k->out);
}

static void send_first_line(keeper *k) {
    const fixture_options *o = &k->options;

    cnk_json_object(&k->out, NULL);
    write_servers(k, "bootstrap_servers", "kafka");
    write_listeners(k);
    write_url(k, "schema_registry_url", k->nodes.at, "registry");
    write_url(k, "http_url", k->nodes.at, "http");
    write_url(k, "control_url", k->nodes.at, "http");
    cnk_json_string(&k->out, "admin_key", o->admin_key);
    cnk_json_string(&k->out, "directory", o->directory);
    cnk_json_string(&k->out, "version", chronik_version());

    cnk_json_array(&k->out, "nodes");
    for (int i = 0; i < o->nodes; i++) write_node(k, &k->nodes.at[i]);
    cnk_json_array_end(&k->out);
    send_line(k);
}

/* Nobody reads the nodes' logs here, so the warning goes to standard error. */
static void send_variables(keeper *k) {
    const fixture_options *o = &k->options;

    if (o->left_out[0]) program_warn_once(o->left_out);

    cnk_put(&k->out, "KAFKA_BOOTSTRAP_SERVERS=");
    put_servers(k, "kafka", &k->out);
    cnk_put(&k->out, "\nSCHEMA_REGISTRY_URL=");
    put_url(k->nodes.at, "registry", &k->out);
    cnk_put(&k->out, "\nCHRONIK_TEST_HTTP_URL=");
    put_url(k->nodes.at, "http", &k->out);
    cnk_put(&k->out, "\nCHRONIK_TEST_ADMIN_KEY=");
    cnk_put(&k->out, o->admin_key);
    cnk_put(&k->out, "\nCHRONIK_TEST_DIRECTORY=");
    cnk_put(&k->out, o->directory);
    if (k->out.error) abort();

    send_all(&k->out, k->setup->report);
    close(k->setup->report);
    k->nodes.report = -1;
}

/* ---- commands --------------------------------------------------------------------------------------------------- */

/* Marks the nodes that the remaining words name, or all. */
static bool choose(keeper *k, char **rest) {
    const int first = k->options.first_id, count = k->options.nodes;
    const char *word = strtok_r(NULL, " \t\r", rest);

    for (int i = 0; i < count; i++) k->nodes.at[i].chosen = !word;
    for (; word; word = strtok_r(NULL, " \t\r", rest)) {
        char *end, why[128];
        const long id = strtol(word, &end, 10);
        if (!*end && id >= first && id - first < count) {
            k->nodes.at[id - first].chosen = true;
            continue;
        }

        snprintf(why, sizeof why, "there is no node %.32s: the ids are %d to %d", word, first, first + (count - 1));
        fail_with(k, "nodes", why);
        return false;
    }
    return true;
}

static bool start_chosen(keeper *k) {
    cnk_writer why;

    cnk_writer_growing(&why, 0);
    const bool has_started = fixture_nodes_start(&k->nodes, &why);
    if (!has_started && !k->nodes.is_abandoned) fail(k, "start", text_of(&why));
    cnk_writer_free(&why);
    return has_started;
}

static void write_logs(keeper *k) {
    cnk_writer logs;

    cnk_writer_growing(&logs, 0);
    for (int i = 0; i < k->options.nodes; i++) {
        if (!k->nodes.at[i].chosen) continue;

        cnk_putf(&logs, "node %d:\n", k->nodes.at[i].id);
        fixture_node_put_log(&k->nodes.at[i], &logs);
    }
    cnk_json_text(&k->out, "log", text_of(&logs));
    cnk_writer_free(&logs);
}

static void obey(keeper *k, char *line) {
    static const struct command {
        const char *name;
        int signal;
        bool starts, logs;
    } commands[] = {{"kill", SIGKILL, false, false},
                    {"stop", SIGTERM, false, false},
                    {"start", 0, true, false},
                    {"restart", SIGTERM, true, false},
                    {"log", 0, false, true}};
    const struct command *c = NULL;
    char *rest = NULL;

    const char *word = strtok_r(line, " \t\r", &rest);
    for (size_t i = 0; word && i < sizeof commands / sizeof *commands; i++)
        if (strcmp(word, commands[i].name) == 0) c = &commands[i];
    if (!c) {
        fail_with(k, "command", "there is no such command; write kill, stop, start, restart or log, and node ids");
        return;
    }

    if (!choose(k, &rest)) return;
    if (c->signal) fixture_nodes_end(&k->nodes, c->signal);
    if (c->starts && !start_chosen(k)) return;

    cnk_json_object(&k->out, NULL);
    write_url(k, "control_url", fixture_nodes_first_running(&k->nodes), "http");
    if (c->logs) write_logs(k);
    send_line(k);
}

/* Returns false when the fixture ends. On macOS, poll(2) does not work with a terminal. */
static bool read_byte(const keeper *k, char *ret_byte) {
    const int lifeline = k->setup->lifeline;

    for (;;) {
        fd_set readable;
        FD_ZERO(&readable);
        FD_SET(STDIN_FILENO, &readable);
        FD_SET(lifeline, &readable);

        const int count = select(lifeline + 1, &readable, NULL, NULL, NULL);
        if (count > 0 && FD_ISSET(lifeline, &readable)) return false;

        const ssize_t len = count > 0 ? read(STDIN_FILENO, ret_byte, 1) : -1;
        if (len >= 0 || (errno != EINTR && errno != EAGAIN)) return len == 1;
    }
}

static void obey_input(keeper *k) {
    char line[LINE_BYTES_MAX + 1], byte;
    size_t len = 0;

    while (read_byte(k, &byte)) {
        if (byte != '\n') {
            if (len < LINE_BYTES_MAX) line[len++] = byte;
            continue;
        }

        line[len < LINE_BYTES_MAX ? len : 0] = '\0'; /* a part of a line could name the wrong nodes */
        len = 0;
        obey(k, line);
    }
}

/* ---- start and end ---------------------------------------------------------------------------------------------- */

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *place) {
    (void)st;
    (void)type;
    (void)place;
    (void)remove(path);
    return 0;
}

void fixture_remove(const char *directory) {
    (void)nftw(directory, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
}

/* No variable is inherited, so a developer's bucket is never used. The nodes inherit the signals' handling. */
static void detach(void) {
    static char path[] = "PATH=/bin:/usr/bin";
    static char *variables[] = {path, NULL};
    sigset_t none;

    (void)setsid();
    environ = variables;

    sigemptyset(&none);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGINT, SIG_IGN); /* a Ctrl-C from before setsid may be pending */
    signal(SIGTERM, SIG_DFL);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Waits for the command's end. If it has passed, its faults must have fired. They outlast a node that the command has killed. */
static int judge_command(keeper *k) {
    char byte;
    ssize_t len;

    do len = read(k->setup->lifeline, &byte, 1);
    while (len < 0 && errno == EINTR);
    if (len != 1) return 0;

    if (!fixture_nodes_first_running(&k->nodes) && !start_chosen(k)) return FIXTURE_EXIT_START;

    const fixture_node *node = fixture_nodes_first_running(&k->nodes);
    return node && fixture_verify(fixture_node_address(node, "http"), k->options.admin_key) ? 0 : FIXTURE_EXIT_UNPROVED;
}

static int keep(keeper *k) {
    const fixture_keeper_setup *s = k->setup;
    chronik_error err = CHRONIK_ERROR_INIT;

    int rc = fixture_options_take(&k->options, s->count, s->words, &err);
    if (rc) {
        fail_with(k, "nodes", err.text);
        return FIXTURE_EXIT_USAGE;
    }

    rc = fixture_options_settle(&k->options, s->directory, &err);
    if (!rc) rc = fixture_nodes_init(&k->nodes, &k->options, s->serve, s->lifeline, s->report, &err);
    if (rc) {
        fail_with(k, "start", err.text);
        return rc == CHRONIK_EINVAL || rc == CHRONIK_EUNSUPPORTED ? FIXTURE_EXIT_USAGE : FIXTURE_EXIT_START;
    }

    for (int i = 0; i < k->options.nodes; i++) k->nodes.at[i].chosen = true;
    if (!start_chosen(k)) return FIXTURE_EXIT_START;

    if (s->report >= 0) {
        send_variables(k);
        return judge_command(k);
    }

    send_first_line(k);
    obey_input(k);
    return 0;
}

int fixture_keeper_run(const fixture_keeper_setup *setup) {
    keeper k = {.setup = setup};

    detach();
    cnk_writer_growing(&k.out, 0);
    const int code = keep(&k);

    fixture_nodes_free(&k.nodes);
    fixture_options_free(&k.options);
    cnk_writer_free(&k.out);
    fixture_remove(setup->directory);
    return code;
}
