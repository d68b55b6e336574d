/* A node of tests/bench/machine. Its arguments are options of chronikd. It applies the commands of one machine, and
 * answers each line of its standard input with one line:
 *
 *     propose MS CALLS    keeps so many commands of 100 bytes under way. Prints their number, and the seconds.
 *     produce MS CALLS    the same with chronik_produce, to the topic "plain".
 *     lead                makes node 1 the preferred leader. Prints the leader.
 *     count               prints the number of commands that it has applied, and of records that it can read. */
#include <poll.h>
#include <stdbool.h>

#include <chronik/machine.h>

#include "bench/clock.h"

static chronik_node *node;
static chronik_queue *queue;
static chronik_machine *machine;
static chronik_error err;
static const char value[100] = "a command";
static long applied, fetched, leader, under_way;

static void need(bool so, const char *why) {
    if (so) return;
    fprintf(stderr, "bench_machine: %s\n", why);
    _Exit(1);
}

static void count_records(chronik_event *event, long *count) {
    for (chronik_record r = CHRONIK_RECORD_INIT; chronik_event_record(event, &r) == 1; ++*count)
        need(r.offset == *count && r.value_len == sizeof value && !memcmp(r.value, value, sizeof value),
             "a record differs");
}

static void take_event(void) {
    chronik_event *event = NULL;
    need(chronik_queue_poll(queue, 60000, &event) == 1, "no answer");
    need(chronik_event_error(event) == 0, chronik_event_text(event));
    if (chronik_event_type(event) == CHRONIK_EVENT_APPLY)
        count_records(event, &applied);
    else if (chronik_event_type(event) == CHRONIK_EVENT_LEADER)
        leader = (long)chronik_event_a(event);
    else
        under_way--;
    chronik_event_free(event);
}

/* Counts a call, and takes events until fewer than `limit` are under way. */
static void called(int rc, long limit) {
    if (rc != 0) need(false, chronik_strerror(rc));
    for (under_way++; under_way >= limit;) take_event();
}

static void load(bool proposes, long ms, long calls) {
    const chronik_record record = {
        .size = sizeof record, .timestamp_ms = -1, .value = value, .value_len = sizeof value};
    const double began = now_s();
    long sent = 0;
    for (; now_s() < began + (double)ms / 1000; sent++)
        called(proposes ? chronik_machine_propose(machine, value, sizeof value, -1, NULL)
                        : chronik_produce(node, "plain", 0, &record, 1, queue, NULL),
               calls);
    while (under_way > 0) take_event();
    printf("%ld %f\n", sent, now_s() - began);
}

static void count(void) {
    const chronik_fetch_options at_once = {sizeof at_once, 0, 0, 1 << 20};
    called(chronik_machine_read(machine, NULL), 1);
    for (int64_t end = INT64_MAX; fetched < end;) {
        chronik_event *event = NULL;
        need(chronik_fetch_sync(node, "plain", 0, fetched, &at_once, &err, &event) == 0, err.text);
        count_records(event, &fetched);
        end = chronik_event_a(event);
        chronik_event_free(event);
    }
    printf("%ld %ld\n", applied, fetched);
}

static void obey(char *line) {
    char *at = line + strcspn(line, " ");
    const long ms = strtol(at, &at, 10), calls = strtol(at, &at, 10);
    if (calls > 0) {
        load(strncmp(line, "propose", strlen("propose")) == 0, ms, calls);
    } else if (strcmp(line, "lead\n") == 0) {
        called(chronik_machine_members(machine, (const int32_t[]){1, 2, 3}, 3, NULL), 1);
        printf("%ld\n", leader);
    } else {
        count();
    }
    fflush(stdout);
}

int main(int argc, char **argv) {
    chronik_config *config = NULL;
    need(!chronik_config_new(&config) && !chronik_config_load_args(config, argc, argv, &err, &argc) &&
             !chronik_queue_new(&err, &queue) && !chronik_node_new(config, NULL, &err, &node) &&
             !chronik_node_start(node, &err) && !chronik_node_wait_ready(node, -1, &err) &&
             !chronik_machine_new(node, "bench", 0, NULL, queue, NULL, &err, &machine),
         err.text);
    struct pollfd fds[] = {{.fd = 0, .events = POLLIN}, {.fd = chronik_queue_fd(queue), .events = POLLIN}};
    for (char line[100]; !feof(stdin) && poll(fds, 2, -1) > 0;) {
        if (fds[1].revents) take_event();
        if (fds[0].revents && fgets(line, sizeof line, stdin)) obey(line);
    }
    chronik_machine_free(machine);
    chronik_node_free(node);
    chronik_queue_free(queue);
    chronik_config_free(config);
    return 0;
}
