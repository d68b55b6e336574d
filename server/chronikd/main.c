/* chronikd: the broker as a program. A thin user of chronik/node.h: options, log lines, signals, exit codes.
 *
 *     chronikd [start] [OPTIONS]     serve until SIGTERM or SIGINT
 *     chronikd start --nodes 3       a cluster in one process (local_cluster.c)
 *     chronikd test [-- COMMAND]     a throwaway broker for a test suite (fixture.c)
 *     chronikd fsck [cut|quarantine]  check the data directory, or repair it
 *     chronikd config                the options in force, and where each comes from
 *     chronikd compact [now|status|config|schedule]   compaction of the node that runs (common/compact.c)
 *     chronikd cluster …             the nodes of a cluster (common/cluster.c)
 *     chronikd store check [URL]     whether a bucket or a directory will do as an object store (common/store.c)
 *     chronikd backup now|list [URL] the copy of a data directory in an object store (common/store.c)
 *     chronikd search TEXT           finds messages (common/search.c, which also has its exit codes)
 *     chronikd sql STATEMENT         runs SQL (common/sql.c)
 *     chronikd image-properties FILE  for the image's start scripts (properties.c)
 *     chronikd shared-server DIR     for the library's shared=true (shared_server.c)
 *     chronikd version               the version
 *     chronikd help [COMMAND]        commands and options (help.c)
 *
 * On standard output: one line, `ready kafka=127.0.0.1:9092 …`, when it serves. On standard error: the log.
 * Exit codes: 0 stopped as asked; 1 could not start, or fsck found damage; 2 wrong words or options; 3 the storage failed while it served.
 *
 * One thread, the program's first, waits for signals and for the node's events. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <chronik/node.h>

#include "allocator.h"
#include "common/cluster.h"
#include "common/compact.h"
#include "common/directory.h"
#include "common/search.h"
#include "common/sql.h"
#include "common/store.h"
#include "fixture.h"
#include "help.h"
#include "local_cluster.h"
#include "assembly/wiring/in_force.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"
#include "platform/conf/arguments.h"
#include "properties.h"
#include "shared_server.h"
#include "signals.h"
#include "start_watch.h"

enum { EXIT_OK = 0, EXIT_START = 1, EXIT_USAGE = 2, EXIT_STORAGE = 3 };
enum { STOP_TICK_MS = 500, STOP_GRACE_MS = 2000 /* for requests to a bucket, which a stop interrupts */ };

typedef struct daemon {
    chronik_config *config; /* the first node's */
    struct one {
        chronik_config *config;
        chronik_queue *queue;
        chronik_node *node; /* NULL: not made */
        bool stopped, has_stalled_store;
    } nodes[LOCAL_CLUSTER_NODES_MAX];
    int count;   /* of nodes */
    int signals; /* from signals_open */
    bool stopping;
    bool on_demand;       /* a shared open has started it */
    const char *warning;  /* for the log's beginning, or NULL */
    int64_t stop_left_ms; /* until a stalled store is abandoned */
    int exit_code;
} daemon_state;

/* ---- the log ---------------------------------------------------------------------------------------------------- */

static bool json; /* log.format; set before there are other threads */
static const char *const level_names[] = {"error", "warn", "info", "debug", "trace"};

/* Valid UTF-8 on one line, whatever the text is: it may hold names from the network or the disk. JSON: RFC 8259, section 7. */
static void put_text(FILE *to, const char *text, bool in_json) {
    const uint8_t *p = (const uint8_t *)text, *end = p + strlen(text);
    for (const uint8_t *from = p; p < end; from = p) {
        int32_t c = cnk_utf8_next(&p, end);
        if (c < 0)
            fputs("\xef\xbf\xbd", to); /* U+FFFD */
        else if (in_json && (c == '"' || c == '\\'))
            fprintf(to, "\\%c", (char)c);
        else if (c < 0x20 || c == 0x7f)
            fprintf(to, in_json ? "\\u%04x" : "\\x%02x", (unsigned)c);
        else
            fwrite(from, 1, (size_t)(p - from), to);
    }
}

/* Any thread. The line is written in one go, since standard error has no buffer, and others may write there too. */
static void log_line(int level, int64_t time_ms, const char *text) {
    char when[32], *line = NULL;
    size_t len = 0;
    FILE *memory = open_memstream(&line, &len), *to = memory ? memory : stderr;
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm;
    gmtime_r(&seconds, &tm);
    strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", &tm);
    int ms = (int)(time_ms % 1000);
    fprintf(to, json ? "{\"time\":\"%s.%03dZ\",\"level\":\"%s\",\"message\":\"" : "%s.%03dZ %-5s ", when, ms,
            level_names[level]);
    put_text(to, text, json);
    fputs(json ? "\"}\n" : "\n", to);
    if (!memory) return;
    fclose(memory);
    if (line) fwrite(line, 1, len, stderr);
    free(line);
}

static int64_t now_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* libevent writes to standard error by itself. The setter is the process's, so the library leaves it to the program. */
void event_set_log_callback(void (*callback)(int severity, const char *text));

static void log_of_libevent(int severity, const char *text) {
    static const int levels[] = {CHRONIK_LOG_DEBUG, CHRONIK_LOG_INFO, CHRONIK_LOG_WARN, CHRONIK_LOG_ERROR};
    log_line(severity >= 0 && severity < 4 ? levels[severity] : CHRONIK_LOG_WARN, now_ms(), text);
}

static int usage(const char *text) {
    shared_server_report(CHRONIK_EINVAL, text);
    fputs("chronikd: ", stderr);
    put_text(stderr, text, false);
    fputc('\n', stderr);
    return EXIT_USAGE;
}

/* ---- serving ---------------------------------------------------------------------------------------------------- */

/* All sources of options, the weaker ones too late to matter: their order is of no consequence. */
static int load(chronik_config *config, int argc, char **argv, int *ret_argc) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (chronik_config_load_args(config, argc, argv, &err, ret_argc) || chronik_config_load_env(config, NULL, &err))
        return usage(err.text);
    const char *file = chronik_config_get(config, "config");
    if (file[0] && chronik_config_load_file(config, file, &err)) return usage(err.text);
    return EXIT_OK;
}

/* The library's defaults suit a guest in another program. A server has the machine to itself. */
static int set_default(chronik_config *config, const char *name, const char *value, chronik_error *err) {
    return strcmp(chronik_config_origin(config, name), "default") == 0 ? chronik_config_set(config, name, value, err)
                                                                       : 0;
}

/* Each node has all that was said, and local_cluster_set makes the difference. The words end up in front of argv: the last one looks
 * at a copy. */
static int load_all(daemon_state *d, int argc, char **argv, int *ret_argc) {
    for (int i = d->count - 1; i >= 0; i--) {
        char **words = malloc(((size_t)argc + 1) * sizeof *words);
        if (!words || chronik_config_new(&d->nodes[i].config)) {
            free(words);
            return EXIT_START;
        }
        memcpy(words, argv, ((size_t)argc + 1) * sizeof *words);
        const int code = load(d->nodes[i].config, argc, i ? words : argv, ret_argc);
        free(words);
        if (code) return code;
        chronik_error err = CHRONIK_ERROR_INIT;
        if ((d->count > 1 && local_cluster_set(d->nodes[i].config, i, d->count, &err)) ||
            chronik_config_load_kafka_env(d->nodes[i].config, NULL, &err) ||
            (d->count == 1 && set_default(d->nodes[i].config, "shards", "auto", &err)))
            return usage(err.text);
    }
    d->config = d->nodes[0].config;
    return EXIT_OK;
}

static void stop(daemon_state *d) {
    for (int i = 0; i < d->count; i++)
        if (d->nodes[i].node) chronik_node_stop(d->nodes[i].node, d->stopping ? 0 : -1); /* a second signal means now */
    d->stop_left_ms = d->stopping ? 0 : strtoll(chronik_config_get(d->config, "shutdown.timeout.ms"), NULL, 10);
    d->stopping = true;
}

static void on_log(const daemon_state *d, int node, const chronik_event *event) {
    char text[2048];
    if (d->count > 1) snprintf(text, sizeof text, "node %d: %s", node + 1, chronik_event_text(event));
    log_line(chronik_event_level(event), chronik_event_time_ms(event), d->count > 1 ? text : chronik_event_text(event));
}

static void warn(const char *text) { log_line(CHRONIK_LOG_WARN, now_ms(), text); }

static void note_problem(struct one *n, chronik_event *event) {
    bool is_stall = false, is_open = false;
    for (const char *name, *value; chronik_event_next_value(event, &name, &value) == 1;) {
        is_stall |= strcmp(name, "code") == 0 && strcmp(value, "store-stalled") == 0;
        is_open |= strcmp(name, "state") == 0 && strcmp(value, "open") == 0;
    }

    if (is_stall) n->has_stalled_store = is_open;
}

/* Nothing interrupts a write to a hung mount, so the node would never stop. Acknowledged records are durable. */
static void exit_if_store_stalls(const daemon_state *d) {
    for (int i = 0; i < d->count; i++) {
        if (!d->nodes[i].has_stalled_store) continue;

        log_line(CHRONIK_LOG_ERROR, now_ms(), "stopped without waiting for the stalled object store");
        _exit(EXIT_STORAGE);
    }
}

/* Takes the event. */
static void on_event(daemon_state *d, int node, chronik_event *event) {
    struct one *n = &d->nodes[node];
    start_watch_progress();
    switch (chronik_event_type(event)) {
    case CHRONIK_EVENT_LOG:
        shared_server_rotate_log();
        on_log(d, node, event);
        note_problem(n, event);
        break;
    case CHRONIK_EVENT_READY:
        start_watch_end();
        printf("ready %s\n", chronik_event_text(event));
        fflush(stdout);
        shared_server_report(0, "");
        break;
    case CHRONIK_EVENT_FAILED:
        shared_server_report(chronik_event_error(event), chronik_event_text(event));
        d->exit_code = EXIT_START;
        if (d->count > 1) stop(d);
        break;
    case CHRONIK_EVENT_FENCED:
        /* Going on would serve reads of a node that cannot write; a new start recovers what is on the disk. */
        d->exit_code = EXIT_STORAGE;
        stop(d);
        break;
    case CHRONIK_EVENT_STOPPED:
        if (chronik_event_error(event) && !d->exit_code) d->exit_code = EXIT_STORAGE;
        n->stopped = true;
        break;
    default: break;
    }
    chronik_event_free(event);
}

static bool all_stopped(const daemon_state *d) {
    for (int i = 0; i < d->count; i++)
        if (!d->nodes[i].stopped) return false;
    return true;
}

static void serve(daemon_state *d) {
    while (!all_stopped(d)) {
        struct pollfd fds[LOCAL_CLUSTER_NODES_MAX + 1] = {{d->signals, POLLIN, 0}};
        for (int i = 0; i < d->count; i++) fds[i + 1] = (struct pollfd){chronik_queue_fd(d->nodes[i].queue), POLLIN, 0};
        const int ready = poll(fds, (nfds_t)d->count + 1, d->stopping ? STOP_TICK_MS : -1);
        if (ready < 0 && errno != EINTR) abort();
        if (ready == 0 && (d->stop_left_ms -= STOP_TICK_MS) < -STOP_GRACE_MS) exit_if_store_stalls(d);
        if ((fds[0].revents & POLLIN) && signals_take(d->signals)) stop(d);
        for (int i = 0; i < d->count; i++) {
            chronik_event *event;
            while (!d->nodes[i].stopped && chronik_queue_poll(d->nodes[i].queue, 0, &event) == 1) on_event(d, i, event);
        }
    }
}

/* Connections, files of the write-ahead log and packs take descriptors, and nothing here uses select(2), for whose sake the
 * soft limit is low. */
static void raise_descriptors(void) {
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) || files.rlim_cur == files.rlim_max) return;
#ifdef __APPLE__ /* its hard limit is often "none", which it does not grant */
    if (files.rlim_cur >= OPEN_MAX) return;
    files.rlim_cur = files.rlim_max < OPEN_MAX ? files.rlim_max : OPEN_MAX;
#else
    files.rlim_cur = files.rlim_max;
#endif
    setrlimit(RLIMIT_NOFILE, &files);
}

/* What was set in vain: one line for all options without effect, and one for each thing that a source says and nobody reads. */
static void tell_idle(const daemon_state *d) {
    const char *level = chronik_config_get(d->config, "log.level"), *name, *text;
    char line[4096] = "set, and without effect: ";
    size_t it = 0, begun = strlen(line), n = begun;
    int weight, wanted = CHRONIK_LOG_ERROR;
    while (wanted < CHRONIK_LOG_TRACE && strcasecmp(level, level_names[wanted]) != 0) wanted++;
    while ((name = chronik_config_next_idle(d->config, &it)) && n < sizeof line)
        n += (size_t)snprintf(line + n, sizeof line - n, "%s%s", n > begun ? ", " : "", name);
    if (n > begun && wanted >= CHRONIK_LOG_WARN) log_line(CHRONIK_LOG_WARN, now_ms(), line);
    if (d->warning && wanted >= CHRONIK_LOG_WARN) warn(d->warning);
    text = local_cluster_other_kind(d->config, d->count);
    if (text && wanted >= CHRONIK_LOG_WARN) log_line(CHRONIK_LOG_WARN, now_ms(), text);
    for (it = 0; (text = chronik_config_next_note(d->config, &it, &weight));)
        if (wanted >= weight) log_line(weight, now_ms(), text);
}

static int set_server_defaults(chronik_config *config, chronik_error *err) {
    int rc = set_default(config, "sizing", "machine", err);
    if (!rc && strcasecmp(chronik_config_get(config, "shared"), "false") != 0)
        rc = chronik_config_set(config, "shared", "serve", err); /* it may have the variables of its clients */
    if (!rc) rc = set_default(config, "node.embedded", "false", err);
    return rc ? rc : set_default(config, "undo.founding.ms", "1d", err);
}

static int make_nodes(daemon_state *d) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const uint64_t budget_bytes = cnk_node_in_force_budget(d->config, (unsigned)d->count);
    char budget[24];
    snprintf(budget, sizeof budget, "%llu", (unsigned long long)budget_bytes);
    allocator_fit(budget_bytes);

    for (int i = 0; i < d->count; i++) {
        struct one *n = &d->nodes[i];
        if (chronik_config_check(n->config, &err)) return usage(err.text);
        json = strcasecmp(chronik_config_get(d->config, "log.format"), "json") == 0;
        if (!d->on_demand && set_server_defaults(n->config, &err)) return usage(err.text);
        if (d->count > 1 && budget_bytes > 0 && set_default(n->config, "memory.bytes", budget, &err))
            return usage(err.text);
        if (chronik_queue_new(&err, &n->queue) || chronik_node_new(n->config, n->queue, &err, &n->node))
            return usage(err.text);
    }
    return EXIT_OK;
}

static int start(daemon_state *d) {
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = make_nodes(d);
    if (rc) return rc;
    event_set_log_callback(log_of_libevent);
    tell_idle(d);
    raise_descriptors();
    d->signals = signals_open();
    if (d->signals < 0) return EXIT_START;
    start_watch_begin(chronik_config_get(d->config, "data.dir"), warn);
    for (int i = 0; i < d->count; i++) {
        rc = chronik_node_start(d->nodes[i].node, &err);
        if (rc) {
            start_watch_end();
            log_line(CHRONIK_LOG_ERROR, now_ms(), err.text);
            shared_server_report(rc, err.text);
            return rc == CHRONIK_EINVAL || rc == CHRONIK_EUNSUPPORTED ? EXIT_USAGE : EXIT_START;
        }
    }
    serve(d);
    start_watch_end();
    return d->exit_code;
}

static int start_on_demand(daemon_state *d, const char *directory, bool looks) {
    d->count = 1;
    d->on_demand = true;
    if (chronik_config_new(&d->nodes[0].config)) return EXIT_START;

    d->config = d->nodes[0].config;
    return shared_server_detach(directory, looks, d->config) ? EXIT_START : start(d);
}

static void daemon_free(daemon_state *d) {
    for (int i = 0; i < d->count; i++) {
        chronik_node_free(d->nodes[i].node);
        chronik_queue_free(d->nodes[i].queue);
        chronik_config_free(d->nodes[i].config);
    }
    if (d->signals >= 0) close(d->signals);
}

static int start_for_test(chronik_config *config, const char *warning) {
    daemon_state d = {.config = config, .count = 1, .signals = -1, .warning = warning[0] ? warning : NULL};

    d.nodes[0].config = config;
    const int code = start(&d);
    daemon_free(&d);
    return code;
}

/* A line for each option: name, value and origin, with tabs between them for cut(1), and in columns at a terminal. */
static void print_option(const char *name, const char *value, const char *origin) {
    const bool columns = isatty(STDOUT_FILENO);
    printf(columns ? "%-42s " : "%s\t", name);
    put_text(stdout, value, false);
    printf(columns ? "%*s" : "\t", columns && strlen(value) < 20 ? 21 - (int)strlen(value) : 1, "");
    put_text(stdout, origin, false);
    putchar('\n');
}

static void print_warning(void *arg, const char *text) {
    (void)arg;
    warn(text);
}

static int print_config(const daemon_state *d) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (set_server_defaults(d->config, &err) || cnk_node_in_force_each(d->config, print_option)) return EXIT_START;
    fflush(stdout);
    if (chronik_config_check(d->config, &err)) return usage(err.text);

    tell_idle(d);
    cnk_node_in_force_warn(d->config, print_warning, NULL);
    return EXIT_OK;
}

/* chronikd asks the node of its own configuration, which may not be the broker that chronik-ctl's variable names. */
static void tell_unread_brokers(const chronik_config *config, const char *command) {
    const char *brokers = getenv("CHRONIK_BOOTSTRAP_SERVERS");
    if (!brokers || !brokers[0] || strcmp(chronik_config_origin(config, "http.port"), "default") != 0) return;
    fprintf(stderr, "chronikd: CHRONIK_BOOTSTRAP_SERVERS is not read; to ask that broker, use chronik-ctl %s\n",
            command);
}

static void print_line(void *arg, const char *text) {
    (void)arg;
    puts(text);
}

static int fsck(const daemon_state *d, const char *how, bool anyway) {
    chronik_error err = CHRONIK_ERROR_INIT;
    unsigned flags = 0;
    if (how && strcmp(how, "cut") == 0)
        flags = CHRONIK_FSCK_CUT;
    else if (how && strcmp(how, "quarantine") == 0)
        flags = CHRONIK_FSCK_QUARANTINE;
    else if (how)
        return usage("fsck knows 'cut' and 'quarantine'");
    if (anyway) flags |= CHRONIK_FSCK_ANYWAY;
    int rc = chronik_fsck(chronik_config_get(d->config, "data.dir"), flags, print_line, NULL, &err);
    if (rc) fprintf(stderr, "chronikd: %s\n", err.text[0] ? err.text : chronik_strerror(rc));
    return rc ? EXIT_START : EXIT_OK;
}

static int unknown(const char *command) {
    char text[256];
    snprintf(
        text, sizeof text,
        "there is no command '%.64s'; the commands are start, test, fsck, compact, cluster, store, backup, search, "
        "sql, config, version and help",
        command);
    return usage(text);
}

/* A compose file's command for Kafka's image. Its -c would be read as --config. */
static bool is_shell(const char *word) {
    const char *slash = strrchr(word, '/'), *name = slash ? slash + 1 : word;
    return strcmp(name, "sh") == 0 || strcmp(name, "bash") == 0;
}

static int run_command(int argc, char **argv) {
    daemon_state d = {.signals = -1};
    search_options options;
    sql_options for_sql;
    int words = argc, code;
    if (argc > 1 && is_shell(argv[1]) && !is_chronik_backup(argv[0]))
        return usage("the first word is a shell, and chronikd runs no scripts; remove the container's command, or "
                     "make the shell its entrypoint");
    if (argc == 3 && strcmp(argv[1], "image-properties") == 0) return properties_print(argv[2]);
    if ((argc == 3 || (argc == 4 && strcmp(argv[3], "look") == 0)) && strcmp(argv[1], "shared-server") == 0) {
        code = start_on_demand(&d, argv[2], argc == 4);
        goto out;
    }
    if (argc > 1 && strcmp(argv[1], "test") == 0 && !is_chronik_backup(argv[0]))
        return help_answer(fixture_own_words(argc, argv), argv) ? EXIT_OK : fixture_run(argc, argv, start_for_test);
    /* Help and version work whatever the environment says. */
    if (help_answer(argc, argv)) return EXIT_OK;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--version") == 0 || strcmp(argv[i], "-V") == 0 ||
            (i == 1 && strcmp(argv[i], "version") == 0)) {
            printf("chronikd %s\n", chronik_version());
            code = EXIT_OK;
            goto out;
        }
    }
    if (!search_take(&argc, argv, &options)) return EXIT_USAGE;
    sql_take(&argc, argv, &for_sql);
    d.count = local_cluster_take(&argc, argv);
    cluster_take(&argc, argv);
    backup_take(&argc, argv);
    if (d.count == 0) return usage("--nodes takes a number from 3 to 7");
    code = load_all(&d, argc, argv, &words);
    if (code) goto out;
    const char *command = words > 1 ? argv[1] : "start";
    if (strcmp(command, "test") == 0 && !is_chronik_backup(argv[0])) {
        code = usage("test must be the first word, before its options");
        goto out;
    }
    if (d.count > 1 && strcmp(command, "start") != 0) {
        code = usage("--nodes works only with start");
        goto out;
    }
    if (strcmp(command, "search") == 0 || strcmp(command, "sql") == 0) {
        if (directory_is_meant(d.config)) code = directory_open(d.config, DIRECTORY_MAY_BE_KEY);
        if (code && strcmp(command, "search") == 0) code = EXIT_USAGE; /* its 1 means no match */
        if (code) goto out;
        if (!directory_is_open()) tell_unread_brokers(d.config, command);
    }
    if (is_chronik_backup(argv[0]))
        code = backup(d.config, words - 1, argv + 1);
    else if (strcmp(command, "fsck") == 0 && (words <= 3 || (words == 4 && strcmp(argv[3], "anyway") == 0)))
        code = fsck(&d, words > 2 ? argv[2] : NULL, words == 4);
    else if (strcmp(command, "config") == 0 && words == 2)
        code = print_config(&d);
    else if (strcmp(command, "compact") == 0)
        code = compact(d.config, words - 2, argv + 2);
    else if (strcmp(command, "search") == 0)
        code = search(d.config, &options, words - 2, argv + 2);
    else if (strcmp(command, "sql") == 0)
        code = sql(d.config, &for_sql, words - 2, argv + 2);
    else if (strcmp(command, "cluster") == 0)
        code = cluster(d.config, words - 2, argv + 2);
    else if (strcmp(command, "store") == 0)
        code = store(d.config, words - 2, argv + 2);
    else if (strcmp(command, "backup") == 0)
        code = backup(d.config, words - 2, argv + 2);
    else if (strcmp(command, "start") != 0 && strcmp(command, "fsck") != 0 && strcmp(command, "config") != 0)
        code = unknown(command);
    else if (words > 2)
        code = usage("too many words; options begin with --");
    else
        code = start(&d);
out:
    daemon_free(&d);
    return code;
}

int main(int argc, char **argv) {
    char *secrets = cnk_conf_arguments_hide(argc, argv);
    const int code = secrets ? run_command(argc, argv) : usage("out of memory");

    cnk_free(secrets);
    return code;
}
