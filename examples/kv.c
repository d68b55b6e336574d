/* A replicated key-value store. Start it with ID = 1, 2 and 3, or once without the last two options:
 *
 *     cc kv.c -o kv $(pkg-config --cflags --libs chronik)
 *     ./kv --data-dir kv$ID --node-id $ID --cluster-peers localhost:7001:7011:7021,localhost:7002:7012:7022,localhost:7003:7013:7023
 *
 * Any node takes these lines:    put KEY VALUE    get KEY    members ID…
 * They run concurrently, so each answer begins with the number of its line. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/machine.h>

enum { ENTRIES_MAX = 10000, SNAPSHOT_EVERY = 100 };

typedef struct entry { /* also the form of a command */
    char key[32], value[96];
} entry;

typedef struct request {
    long number;
    char verb[8];
    entry entry;
} request;

static chronik_machine *machine;
static entry state[ENTRIES_MAX], snapshot[ENTRIES_MAX];
static size_t count;
static int64_t snapshot_next;
static int snapshotting, unanswered;

static _Noreturn void die(const char *why) {
    fprintf(stderr, "kv: %s\n", why);
    exit(1);
}

static size_t find(const char *key) {
    size_t i = 0;
    while (i < count && strcmp(state[i].key, key) != 0) i++;
    return i;
}

static void apply(chronik_event *event) {
    if (chronik_event_error(event)) die(chronik_event_text(event));
    int more;
    for (chronik_record record = CHRONIK_RECORD_INIT; (more = chronik_event_record(event, &record)) == 1;) {
        const entry *put = record.value;
        const size_t i = find(put->key);
        if (i == ENTRIES_MAX) continue; /* full: every node ignores the same commands */
        state[i] = *put;
        count += i == count;
    }
    if (more < 0) die(chronik_strerror(more)); /* a skipped command would make this node's state differ */
    if (snapshotting || chronik_event_a(event) < snapshot_next + SNAPSHOT_EVERY) return;
    memcpy(snapshot, state, count * sizeof(entry));
    snapshot_next = chronik_event_a(event);
    snapshotting = chronik_machine_snapshot(machine, snapshot_next, snapshot, count * sizeof(entry), NULL) == 0;
}

static void restore(const chronik_event *event) {
    size_t len;
    const void *data = chronik_event_data(event, 0, &len);
    memcpy(state, data, len);
    count = len / sizeof(entry);
    fprintf(stderr, "kv: restored %zu keys\n", count);
}

static void answer(request *r, int error) {
    const size_t i = find(r->entry.key);
    if (!error && strcmp(r->verb, "put") == 0 && i == ENTRIES_MAX) error = CHRONIK_ENOSPC;
    const int found = !error && strcmp(r->verb, "get") == 0 && i < count;
    printf("%ld %s %s\n", r->number, chronik_error_name(error), found ? state[i].value : "");
    unanswered--;
    free(r);
}

static void ask(char *line, long number) {
    request *r = calloc(1, sizeof *r);
    if (!r) die("out of memory");
    r->number = number;
    unanswered++;
    char more;
    const int words = sscanf(line, "%7s %31s%*[ ]%95s %c", r->verb, r->entry.key, r->entry.value, &more);
    int rc = CHRONIK_EINVAL;
    if (words == 3 && strcmp(r->verb, "put") == 0)
        rc = chronik_machine_propose(machine, &r->entry, sizeof(entry), -1, r);
    if (words == 2 && strcmp(r->verb, "get") == 0) rc = chronik_machine_read(machine, r);
    if (strcmp(r->verb, "members") == 0) {
        int32_t nodes[32];
        size_t n = 0;
        for (char *at = line + strlen("members"); n < 32 && (nodes[n] = (int32_t)strtol(at, &at, 10)) > 0;) n++;
        rc = chronik_machine_members(machine, nodes, n, r);
    }
    if (rc) answer(r, rc);
}

static void handle(chronik_event *event) {
    const int type = chronik_event_type(event);
    request *r = chronik_event_opaque(event);
    if (type == CHRONIK_EVENT_APPLY) apply(event);
    if (type == CHRONIK_EVENT_RESTORE) restore(event);
    if (type == CHRONIK_EVENT_DONE && r) answer(r, chronik_event_error(event));
    if (type == CHRONIK_EVENT_DONE && !r) snapshotting = 0; /* another node's snapshot serves as well as ours */
    if (type == CHRONIK_EVENT_LEADER) fprintf(stderr, "kv: leader %d\n", (int)chronik_event_a(event));
    if (type == CHRONIK_EVENT_LOG) fprintf(stderr, "%s\n", chronik_event_text(event));
    chronik_event_free(event);
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_config *config;
    chronik_queue *queue;
    chronik_node *node;
    if (chronik_config_new(&config)) die("out of memory");
    if (chronik_config_load_args(config, argc, argv, &err, &argc) ||
        chronik_config_set(config, "kafka.enable", "false", &err) ||
        chronik_config_set(config, "http.enable", "false", &err) || chronik_queue_new(&err, &queue) ||
        chronik_node_new(config, queue, &err, &node) || chronik_node_start(node, &err) ||
        chronik_node_wait_ready(node, -1, &err) ||
        chronik_machine_new(node, "kv", 0, (const char *[]){"timeout.ms", "3000", NULL}, queue, NULL, &err, &machine))
        die(err.text);
    setvbuf(stdin, NULL, _IONBF, 0); /* poll must see each line */
    setvbuf(stdout, NULL, _IOLBF, 0);
    struct pollfd fds[] = {{.fd = 0, .events = POLLIN}, {.fd = chronik_queue_fd(queue), .events = POLLIN}};
    for (long lines = 0; !feof(stdin) || unanswered > 0;) {
        char line[256];
        if (poll(fds, 2, -1) > 0 && fds[0].revents && fgets(line, sizeof line, stdin)) ask(line, ++lines);
        if (feof(stdin)) fds[0].fd = -1;
        for (chronik_event *event; chronik_queue_poll(queue, 0, &event) == 1;) handle(event);
    }
    chronik_machine_free(machine);
    chronik_node_free(node);
    chronik_queue_free(queue);
    chronik_config_free(config);
    return 0;
}
