/* chronik/chronik.h beside the best programs with events, on one node, in turns.
 *
 *     bench_front EMPTY-DIRECTORY [RECORDS [ROUNDS]]     of 100 bytes; 1,000,000 and 9
 *
 * Each side reads the same topic, and adds up a number from each value. The third pair also writes each record to another
 * topic, exactly once. A side's time begins at its first record, since joining a group is no part of a rate.
 * It prints the median ratio of the rates, by the clock and by the CPU time of the whole process. The goal is 0.9. */
#include <stdbool.h>

#include <chronik/chronik.h>
#include <chronik/producer.h>

#include "clock.h"

enum { VALUE_BYTES = 100, BATCH = 1000, ROUNDS_MAX = 99, PATIENCE_MS = 30000 };

typedef struct reading {
    long count, sum;
    double wall_s, cpu_s; /* at the first record; in the end, since then */
} reading;

static chronik_error err;
static chronik_node *node;
static long total = 1000000;
static char name[32]; /* of a run's group and output */

static int must(int rc) {
    if (rc >= 0) return rc;
    fprintf(stderr, "%s: %s\n", chronik_error_name(rc), err.text);
    exit(1);
}

static double own_cpu_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static inline void handle(reading *r, const chronik_record *record) {
    if (r->count++ == 0) {
        r->wall_s = now_s();
        r->cpu_s = own_cpu_s();
    }

    long number;
    memcpy(&number, record->value, sizeof number);
    r->sum += number;
}

static void end(reading *r) {
    r->wall_s = now_s() - r->wall_s;
    r->cpu_s = own_cpu_s() - r->cpu_s;

    snprintf(err.text, sizeof err.text, "%s: %ld records were read, or their sum is wrong", name, r->count);
    must(r->count == total && r->sum == total * (total - 1) / 2 ? 0 : CHRONIK_ECORRUPT);
}

/* The result is the value with its last byte changed. */
static inline chronik_record transform(const chronik_record *record, char *value) {
    chronik_record result = CHRONIK_RECORD_INIT;
    result.value = memcpy(value, record->value, VALUE_BYTES);
    result.value_len = VALUE_BYTES;
    value[VALUE_BYTES - 1] = 1;
    return result;
}

/* ---- a range ------------------------------------------------------------------------------------------------------ */

static void with_fetches(reading *r) {
    for (int64_t next = 0; next < total;) {
        chronik_record record = CHRONIK_RECORD_INIT;
        chronik_event *event = NULL;

        must(chronik_fetch_sync(node, "in", 0, next, NULL, &err, &event));
        while (must(chronik_event_record(event, &record)) == 1) handle(r, &record);
        next = chronik_event_next_offset(event);
        chronik_event_free(event);
    }
    end(r);
}

static void read_range(const char *topic, reading *r) {
    const chronik_message *message = NULL;
    chronik_range *range = NULL;

    must(chronik_range_open(node, topic, 0, 0, CHRONIK_OFFSET_END, &err, &range));
    while (must(chronik_range_next_sync(range, &err, &message)) == 1) handle(r, message->record);
    end(r);
    chronik_range_free(range);
}

static void with_range(reading *r) { read_range("in", r); }

/* ---- a group ------------------------------------------------------------------------------------------------------ */

static chronik_consumer *subscribe(void) {
    chronik_consumer *consumer = NULL;
    must(chronik_consumer_new(node, name, NULL, &err, &consumer));
    must(chronik_consumer_subscribe(consumer, "in", -1, CHRONIK_OFFSET_START, &err));
    return consumer;
}

static void with_consumer(reading *r) {
    chronik_consumer *consumer = subscribe();
    chronik_event *event = NULL;

    while (r->count < total && must(chronik_consumer_poll_sync(consumer, PATIENCE_MS, &err, &event)) == 1) {
        chronik_record record = CHRONIK_RECORD_INIT;
        while (must(chronik_event_record(event, &record)) == 1) handle(r, &record);
        chronik_event_free(event);
        must(chronik_consumer_commit_sync(consumer, &err));
    }
    end(r);
    chronik_consumer_free(consumer);
}

static void with_reader(reading *r) {
    const chronik_message *message = NULL;
    chronik_reader *reader = NULL;

    must(chronik_reader_open(node, "in", name, NULL, &err, &reader));
    while (r->count < total && must(chronik_reader_next_sync(reader, PATIENCE_MS, &err, &message)) == 1)
        handle(r, message->record);
    must(chronik_reader_commit_sync(reader, &err));
    end(r);
    chronik_reader_free(reader);
}

/* ---- exactly once ------------------------------------------------------------------------------------------------- */

static void check_output(void) {
    read_range(name, &(reading){0});
    must(chronik_topic_delete_sync(node, name, &err));
}

/* It builds the results in place, sends many at once, and waits for no send. */
static void copy_event(reading *r, chronik_event *event, chronik_producer *producer, chronik_queue *sent) {
    static chronik_record results[BATCH];
    static char values[BATCH][VALUE_BYTES];
    chronik_record record = CHRONIK_RECORD_INIT;
    size_t count = 0;

    while (must(chronik_event_record(event, &record)) == 1) {
        handle(r, &record);
        results[count] = transform(&record, values[count]);
        if (++count < BATCH) continue;

        must(chronik_producer_send(producer, name, -1, results, count, sent, NULL));
        count = 0;
    }
    if (count > 0) must(chronik_producer_send(producer, name, -1, results, count, sent, NULL));
}

static void with_producer(reading *r) {
    chronik_consumer *consumer = subscribe();
    chronik_producer *producer = NULL;
    chronik_queue *sent = NULL;
    chronik_event *event = NULL;
    must(chronik_topic_create_sync(node, name, NULL, &err));
    must(chronik_queue_new(&err, &sent));
    must(chronik_producer_new(node, name, consumer, NULL, &err, &producer));
    must(chronik_producer_start_sync(producer, &err, NULL));

    while (r->count < total && must(chronik_consumer_poll_sync(consumer, PATIENCE_MS, &err, &event)) == 1) {
        copy_event(r, event, producer, sent);
        chronik_event_free(event);
        must(chronik_producer_commit_sync(producer, CHRONIK_POSITION_NONE, &err));
        while (chronik_queue_poll(sent, 0, &event) == 1) chronik_event_free(event);
    }
    end(r);

    chronik_producer_free(producer);
    chronik_consumer_free(consumer);
    chronik_queue_free(sent);
    check_output();
}

static void with_pipe(reading *r) {
    const chronik_message *message = NULL;
    chronik_pipe *pipe = NULL;
    must(chronik_topic_create_sync(node, name, NULL, &err));
    must(chronik_pipe_open(node, "in", name, name, NULL, &err, &pipe));

    while (r->count < total && must(chronik_pipe_next_sync(pipe, PATIENCE_MS, &err, &message)) == 1) {
        char value[VALUE_BYTES];
        handle(r, message->record);
        const chronik_record result = transform(message->record, value);
        must(chronik_pipe_send(pipe, name, &result, 1, &err));
    }
    must(chronik_pipe_commit_sync(pipe, &err));
    end(r);

    chronik_pipe_free(pipe);
    check_output();
}

/* ---- the turns ---------------------------------------------------------------------------------------------------- */

static void fill(void) {
    static chronik_record records[BATCH];
    static char values[BATCH][VALUE_BYTES];

    for (long number = 0; number < total;) {
        size_t count = 0;
        for (; count < BATCH && number < total; count++, number++) {
            records[count] = (chronik_record)CHRONIK_RECORD_INIT;
            records[count].value = memcpy(values[count], &number, sizeof number);
            records[count].value_len = VALUE_BYTES;
        }
        must(chronik_produce_sync(node, "in", -1, records, count, &err, NULL));
    }
}

static reading run(void (*side)(reading *r)) {
    static int runs;
    reading r = {0};

    snprintf(name, sizeof name, "run%d", runs++);
    side(&r);
    return r;
}

static int ascending(const void *a, const void *b) {
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* The first round warms up, and the side that begins a round alternates. */
static void compare(const char *title, void (*front)(reading *r), void (*events)(reading *r), long rounds) {
    double rates[ROUNDS_MAX], by_clock[ROUNDS_MAX], by_cpu[ROUNDS_MAX];

    for (long i = -1; i < rounds; i++) {
        const bool front_begins = i % 2 == 0;
        const reading first = run(front_begins ? front : events), second = run(front_begins ? events : front);
        const reading *own = front_begins ? &first : &second, *other = front_begins ? &second : &first;
        if (i < 0) continue;

        rates[i] = (double)total / own->wall_s;
        by_clock[i] = other->wall_s / own->wall_s;
        by_cpu[i] = other->cpu_s / own->cpu_s;
    }

    qsort(rates, (size_t)rounds, sizeof *rates, ascending);
    qsort(by_clock, (size_t)rounds, sizeof *by_clock, ascending);
    qsort(by_cpu, (size_t)rounds, sizeof *by_cpu, ascending);
    printf("%-22s %5.1f million records/s; ratio by the clock %.2f (%.2f to %.2f), by CPU time %.2f (%.2f to %.2f)\n",
           title, rates[rounds / 2] / 1e6, by_clock[rounds / 2], by_clock[0], by_clock[rounds - 1], by_cpu[rounds / 2],
           by_cpu[0], by_cpu[rounds - 1]);
}

int main(int argc, char **argv) {
    static const char *const settings[] = {"group.initial.rebalance.delay.ms", "0", "undo.ms", "0", NULL};
    const long rounds = argc > 3 ? strtol(argv[3], NULL, 10) : 9;
    if (argc > 2) total = strtol(argv[2], NULL, 10);
    if (argc < 2 || total < 1 || rounds < 1 || rounds > ROUNDS_MAX) {
        fprintf(stderr, "usage: bench_front EMPTY-DIRECTORY [RECORDS [ROUNDS]]\n");
        return 2;
    }

    must(chronik_node_open(argv[1], settings, NULL, &err, &node));
    fill();
    compare("range / fetches:", with_range, with_fetches, rounds);
    compare("reader / consumer:", with_reader, with_consumer, rounds);
    compare("pipe / producer.h:", with_pipe, with_producer, rounds);

    chronik_node_free(node);
    return 0;
}
