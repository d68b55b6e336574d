/* The embedded node of tests/bench/forward. Its arguments are options of chronikd. It prints "ready", and then obeys
 * lines on its standard input. Each produces to partition 0 of a topic, reads all records back, and prints one line.
 *
 *     load TOPIC MS RECORDS BYTES CALLS   keeps so many calls under way, each with so many records of that size.
 *                                         Prints the records a second.
 *     line TOPIC                          produces a record each millisecond, until the next line names a time of
 *                                         CLOCK_MONOTONIC. Prints when the first record sent after it was acknowledged. */
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <chronik/node.h>

enum { RECORDS_MAX = 1000, BYTES_MAX = 1024, LINE_RECORDS_MAX = 60000, LINE_BYTES = 100, PATIENCE_MS = 60000 };

typedef struct run {
    const char *topic;
    size_t records, bytes;      /* of a call; of a record */
    int64_t first, sent, acked; /* numbers of records: their offsets, unless the partition is shared */
    bool shared;                /* another producer writes records with keys */
} run;

static chronik_node *node;
static chronik_queue *queue;
static chronik_error err;
static char values[RECORDS_MAX][BYTES_MAX]; /* each begins with its record's number */

static void need(bool so, const char *what) {
    if (so) return;
    fprintf(stderr, "bench_forward: %s. %s\n", what, err.text);
    _Exit(1);
}

static double now_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* One record first: it opens the link, and shows where the partition ends. */
static run begin(const char *topic, size_t records, size_t bytes) {
    const chronik_record record = CHRONIK_RECORD_INIT;
    int64_t last = 0;
    need(records > 0 && records <= RECORDS_MAX && bytes >= sizeof last && bytes <= BYTES_MAX, "wrong sizes");
    need(chronik_produce_sync(node, topic, 0, &record, 1, &err, &last) == 0, "cannot produce");
    return (run){topic, records, bytes, last + 1, last + 1, last + 1, false};
}

static void produce(run *r) {
    static chronik_record records[RECORDS_MAX];
    for (size_t i = 0; i < r->records; i++, r->sent++) {
        memcpy(values[i], &r->sent, sizeof r->sent);
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = values[i];
        records[i].value_len = r->bytes;
    }
    need(chronik_produce(node, r->topic, 0, records, r->records, queue, NULL) == 0, "a call is refused");
}

static bool take_answer(run *r, int timeout_ms) {
    chronik_event *event;
    if (chronik_queue_poll(queue, timeout_ms, &event) != 1) return false;
    need(chronik_event_error(event) == 0, chronik_event_text(event));
    need(r->shared || chronik_event_a(event) == r->acked, "a batch is acknowledged at the wrong offset");
    r->acked += (int64_t)r->records;
    chronik_event_free(event);
    return true;
}

static void drain(run *r) {
    while (r->acked < r->sent) need(take_answer(r, PATIENCE_MS), "no answer");
}

static void read_back(const run *r) {
    for (int64_t offset = r->first, number = r->first; number < r->sent;) {
        chronik_record record = CHRONIK_RECORD_INIT;
        chronik_event *event;
        need(chronik_fetch_sync(node, r->topic, 0, offset, NULL, &err, &event) == 0, "cannot fetch");
        need(r->shared ? chronik_event_a(event) > offset : chronik_event_a(event) == r->sent,
             "the partition has the wrong end");
        for (; chronik_event_record(event, &record) == 1; offset++) {
            if (record.key) continue;
            memcpy(values[0], &number, sizeof number);
            number++;
            need(record.offset == offset && record.value_len == r->bytes && !memcmp(record.value, values[0], r->bytes),
                 "a record differs");
        }
        chronik_event_free(event);
    }
}

static double load(const char *topic, size_t ms, size_t records, size_t bytes, size_t calls) {
    run r = begin(topic, records, bytes);
    const double began = now_s();
    while (now_s() < began + (double)ms / 1000) {
        while ((size_t)(r.sent - r.acked) < calls * records) produce(&r);
        need(take_answer(&r, PATIENCE_MS), "no answer");
    }
    drain(&r);
    const double took = now_s() - began;
    read_back(&r);
    return (double)(r.sent - r.first) / took;
}

static double line(const char *topic) {
    static double sent_at[LINE_RECORDS_MAX], acked_at[LINE_RECORDS_MAX];
    run r = begin(topic, 1, LINE_BYTES);
    r.shared = true;
    char text[64];
    double since = 0, due = 0;
    while (since == 0 || r.acked == r.first || sent_at[r.acked - r.first - 1] <= since) {
        need(r.sent - r.first < LINE_RECORDS_MAX, "no answer");
        if (now_s() >= due) {
            due = (sent_at[r.sent - r.first] = now_s()) + 0.001;
            produce(&r);
        }
        if (take_answer(&r, 1)) acked_at[r.acked - r.first - 1] = now_s();
        if (since != 0 || poll(&(struct pollfd){.fd = 0, .events = POLLIN}, 1, 0) != 1) continue;
        need(fgets(text, sizeof text, stdin) != NULL, "the input has ended");
        since = strtod(text, NULL);
    }
    drain(&r);
    read_back(&r);
    size_t first = 0;
    while (sent_at[first] <= since) first++;
    return acked_at[first];
}

static double obey(char *text) {
    char *rest = NULL;
    const char *command = strtok_r(text, " \n", &rest), *topic = strtok_r(NULL, " \n", &rest);
    size_t n[4];
    need(command && topic, "a line needs a command and a topic");
    if (strcmp(command, "line") == 0) return line(topic);
    for (size_t i = 0; i < 4; i++) n[i] = strtoul(rest, &rest, 10);
    return load(topic, n[0], n[1], n[2], n[3]);
}

int main(int argc, char **argv) {
    chronik_config *config;
    chronik_queue *events;
    char text[400];
    setvbuf(stdin, NULL, _IONBF, 0);
    setvbuf(stdout, NULL, _IOLBF, 0);
    memset(values, 'v', sizeof values);
    need(!chronik_config_new(&config) && !chronik_config_load_args(config, argc, argv, &err, &argc), "wrong options");
    need(!chronik_queue_new(&err, &queue) && !chronik_queue_new(&err, &events) &&
             !chronik_node_new(config, events, &err, &node) && !chronik_node_start(node, &err) &&
             !chronik_node_wait_ready(node, PATIENCE_MS, &err),
         "the node does not start");
    puts("ready");
    while (fgets(text, sizeof text, stdin)) printf("%.6f\n", obey(text));
    chronik_node_free(node);
    chronik_queue_free(queue);
    chronik_queue_free(events);
    chronik_config_free(config);
    return 0;
}
