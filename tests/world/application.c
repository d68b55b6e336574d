/* Each node runs a producer, a member of one consumer group, and a worker of one queue. The members copy the input in
 * transactions. It also runs a range, a reader and a pipe of chronik/chronik.h over the input.
 * host_clients.py checks their history, whose lines are "EVENT VALUE NUMBER":
 *
 *     stored     the producer got this offset
 *     refused    it got this error, after which the record is not in the log
 *     taken      a worker has done the job, at this delivery count
 *     finished   that delivery's acknowledgement is durable
 *     read       a reader has finished the record at this offset
 *     listed     a range has given it
 *     replaced   a range has ended, since its topic was replaced; the value is the node
 *     again      a range, reader or pipe has returned EAGAIN; the value says which */
#include "world/application.h"

#include <stdio.h>
#include <string.h>

#include <chronik/chronik.h>
#include <chronik/jobs.h>
#include <chronik/producer.h>

#include "world/scheduler.h"

enum { POLL_MS = 500, PAUSE_MS = 300, RELEASE_ONE_IN = 8, TEXT_BYTES = 64, PARTITIONS = 2, RANGE_ONE_IN = 10 };

static const char *input, *output, *piped;
static int history;
static int last_number; /* of the records in the topic that all applications replace */

static void note(const char *event, const chronik_record *r, int64_t number) {
    dprintf(history, "%s %.*s %lld\n", event, (int)r->value_len, (const char *)r->value, (long long)number);
}

/* Pauses. Returns whether the application is still in this phase, or in a busier one. */
static bool goes_on(const process *p, application_phase phase) {
    fiber_sleep(draw_below(PAUSE_MS * MILLISECOND));
    return p->application.phase >= (int)phase;
}

/* Only a node that stops may refuse to create a client. */
static bool succeeds(int rc) {
    if (rc != 0 && rc != CHRONIK_ESHUTDOWN) halt("a client cannot be created: %s", chronik_strerror(rc));
    return rc == 0;
}

static bool subscribe(process *p, const char *group, const char *const *settings, chronik_consumer **ret_consumer) {
    return succeeds(chronik_consumer_new(p->application.node, group, settings, NULL, ret_consumer)) &&
           succeeds(chronik_consumer_subscribe(*ret_consumer, input, -1, CHRONIK_OFFSET_START, NULL));
}

static void *leave(process *p) {
    p->application.threads--;
    fibers_wake(&p->application, 1);
    return NULL;
}

/* ---- the producer ----------------------------------------------------------------------------------------------- */

static void *run_producer(void *arg) {
    process *p = arg;

    for (int n = 0; goes_on(p, APPLICATION_PRODUCES); n++) {
        char value[TEXT_BYTES];
        chronik_record r = CHRONIK_RECORD_INIT;
        r.value = value;
        r.value_len = (size_t)snprintf(value, sizeof value, "%d-%d", p->pid, n);

        int64_t offset;
        const int rc = chronik_produce_sync(p->application.node, input, n % 2, &r, 1, NULL, &offset);
        if (rc == 0)
            note("stored", &r, offset);
        else if (rc != CHRONIK_ETIMEDOUT && rc != CHRONIK_ESTORAGE && rc != CHRONIK_ESHUTDOWN)
            note("refused", &r, rc);
    }
    return leave(p);
}

/* ---- the group's member ----------------------------------------------------------------------------------------- */

/* Copies one event. A failed send makes the commit fail. */
static int copy_next(chronik_consumer *member, chronik_producer *producer) {
    chronik_event *event;
    if (chronik_consumer_poll_sync(member, POLL_MS, NULL, &event) != 1) return 0;

    chronik_record r = CHRONIK_RECORD_INIT;
    int count = 0;
    for (int rc = 0; rc == 0 && chronik_event_record(event, &r) == 1; count++)
        rc = chronik_producer_send_sync(producer, output, chronik_event_partition(event), &r, 1, NULL, NULL);

    chronik_event_free(event);
    return count > 0 ? chronik_producer_commit_sync(producer, CHRONIK_POSITION_NONE, NULL) : 0;
}

static void *run_member(void *arg) {
    static const char *const settings[] = {"transaction.timeout.ms", "10000", NULL};
    process *p = arg;
    chronik_consumer *member = NULL;
    chronik_producer *producer = NULL;

    char id[TEXT_BYTES];
    snprintf(id, sizeof id, "member-%d", p->host->number);
    const bool exists = subscribe(p, output, NULL, &member) &&
                        succeeds(chronik_producer_new(p->application.node, id, member, settings, NULL, &producer));

    for (bool started = false; exists && goes_on(p, APPLICATION_DRAINS);)
        started = (started ? copy_next(member, producer) : chronik_producer_start_sync(producer, NULL, NULL)) == 0;

    chronik_producer_free(producer);
    chronik_consumer_free(member);
    return leave(p);
}

/* ---- the worker ------------------------------------------------------------------------------------------------- */

static void work_next(chronik_consumer *worker) {
    chronik_event *event;
    if (chronik_consumer_poll_sync(worker, POLL_MS, NULL, &event) != 1) return;

    for (chronik_record job = CHRONIK_RECORD_INIT; chronik_event_record(event, &job) == 1;) {
        const int deliveries = chronik_event_deliveries(event);
        const bool fails = deliveries == 1 && draw_below(RELEASE_ONE_IN) == 0;
        if (!fails) note("taken", &job, deliveries);
        fiber_sleep(draw_delay(10 * MILLISECOND));

        const int how = fails ? CHRONIK_ACK_RELEASE : CHRONIK_ACK_ACCEPT;
        const int rc = chronik_consumer_ack(worker, event, job.offset, how, -1, NULL);
        if (chronik_consumer_commit_sync(worker, NULL) == 0 && rc == 0 && !fails) note("finished", &job, deliveries);
    }
    chronik_event_free(event);
}

static void *run_worker(void *arg) {
    static const char *const settings[] = {"group.protocol", "share", "share.record.lock.duration.ms", "15000", NULL};
    process *p = arg;
    chronik_consumer *worker = NULL;

    if (subscribe(p, input, settings, &worker))
        while (goes_on(p, APPLICATION_DRAINS)) work_next(worker);

    chronik_consumer_free(worker);
    return leave(p);
}

/* ---- chronik/chronik.h ------------------------------------------------------------------------------------------ */

/* No fault of a storm may end a handle, unless its own node stops. A start that was sent twice may fence a pipe. */
static bool is_usable(const char *handle, int rc, const chronik_error *err) {
    if (rc == CHRONIK_EAGAIN) dprintf(history, "again %s %d\n", handle, rc);
    if (rc >= 0 || rc == CHRONIK_EAGAIN) return true;

    if (rc != CHRONIK_ESHUTDOWN && rc != CHRONIK_EPRODUCERFENCED)
        halt("a %s ends with %s: %s", handle, chronik_error_name(rc), err->text);
    return false;
}

/* The input has neither markers nor gaps. */
static void list_input(process *p) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_range *range = NULL;
    const chronik_message *m = NULL;
    int64_t next[PARTITIONS] = {0};

    int rc = chronik_range_open(p->application.node, input, CHRONIK_ANY_PARTITION, 0, CHRONIK_OFFSET_END, &err, &range);
    if (rc == CHRONIK_EUNKNOWNTOPIC) return; /* a node that has just started may not know the topic yet */

    while (is_usable("range", rc, &err) && range && (rc = chronik_range_next_sync(range, &err, &m)) != 0) {
        if (rc != 1) continue;
        if (m->record->offset != next[m->partition]++) halt("a range skips or repeats a record");
        note("listed", m->record, m->record->offset);
    }
    chronik_range_free(range);
}

static void produce_number(process *p, const char *topic) {
    const int number = ++last_number;
    chronik_record r = CHRONIK_RECORD_INIT;
    r.value = &number;
    r.value_len = sizeof number;
    (void)chronik_produce_sync(p->application.node, topic, CHRONIK_ANY_PARTITION, &r, 1, NULL, NULL);
}

/* Whichever of these calls fail, a range has no record that was written after its open. */
static void list_replaced(process *p) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_range *range = NULL;
    const chronik_message *m = NULL;

    char topic[TEXT_BYTES];
    snprintf(topic, sizeof topic, "%s-replaced", input);
    produce_number(p, topic);
    int rc = chronik_range_open(p->application.node, topic, CHRONIK_ANY_PARTITION, 0, CHRONIK_OFFSET_END, &err, &range);
    if (rc) return;

    const int last_at_open = last_number;
    (void)chronik_topic_delete_sync(p->application.node, topic, NULL);
    for (int i = 0; i < 2 * PARTITIONS; i++) produce_number(p, topic);

    while ((rc = chronik_range_next_sync(range, &err, &m)) == 1 || rc == CHRONIK_EAGAIN) {
        int number = 0;
        if (rc == 1) memcpy(&number, m->record->value, sizeof number);
        if (number > last_at_open) halt("a range gives a record that was written after its open");
    }
    if (rc == CHRONIK_EOFFSETRANGE) dprintf(history, "replaced %d %d\n", p->host->number, rc);
    chronik_range_free(range);
}

static void *run_ranges(void *arg) {
    process *p = arg;

    while (goes_on(p, APPLICATION_PRODUCES)) {
        if (draw_below(RANGE_ONE_IN) != 0) continue;

        list_input(p);
        if (p->application.phase == APPLICATION_REPLACES) list_replaced(p);
    }
    return leave(p);
}

static void *run_reader(void *arg) {
    process *p = arg;
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_reader *reader = NULL;
    const chronik_message *m = NULL;

    char group[TEXT_BYTES];
    snprintf(group, sizeof group, "%s-readers", piped);
    int rc = chronik_reader_open(p->application.node, input, group, NULL, &err, &reader);

    while (is_usable("reader", rc, &err) && p->application.phase >= APPLICATION_DRAINS) {
        rc = chronik_reader_next_sync(reader, POLL_MS, &err, &m);
        if (rc != 1) continue;

        fiber_sleep(draw_delay(10 * MILLISECOND));
        note("read", m->record, m->record->offset);
    }

    chronik_reader_free(reader);
    return leave(p);
}

/* The key names the record's partition, so the results of a partition keep their order. */
static int pipe_next(chronik_pipe *pipe, chronik_error *err) {
    const chronik_message *m = NULL;
    const int rc = chronik_pipe_next_sync(pipe, POLL_MS, err, &m);
    if (rc != 1) return rc;

    chronik_record result = *m->record;
    result.key = m->partition == 0 ? "k0" : "k1";
    result.key_len = 2;
    fiber_sleep(draw_delay(10 * MILLISECOND));
    return chronik_pipe_send(pipe, piped, &result, 1, err);
}

static void *run_pipe(void *arg) {
    static const char *const settings[] = {"transaction.timeout.ms", "10000", NULL};
    process *p = arg;
    chronik_error err = CHRONIK_ERROR_INIT;

    char id[TEXT_BYTES];
    snprintf(id, sizeof id, "pipe-%d", p->host->number);

    while (goes_on(p, APPLICATION_DRAINS)) {
        chronik_pipe *pipe = NULL;
        int rc = chronik_pipe_open(p->application.node, input, piped, id, settings, &err, &pipe);

        while (is_usable("pipe", rc, &err) && pipe && p->application.phase >= APPLICATION_DRAINS)
            rc = pipe_next(pipe, &err);
        chronik_pipe_free(pipe);
    }
    return leave(p);
}

/* ---- a position ------------------------------------------------------------------------------------------------- */

static int64_t outbox_position;

/* The driver reads the outcome from the broker. */
static void *run_outbox(void *arg) {
    process *p = arg;
    chronik_producer *producer = NULL;

    if (succeeds(chronik_producer_new(p->application.node, "outbox", NULL, NULL, NULL, &producer)) &&
        chronik_producer_start_sync(producer, NULL, NULL) == 0)
        (void)chronik_producer_commit_sync(producer, outbox_position, NULL);

    chronik_producer_free(producer);
    return leave(p);
}

void world_application_commit_position(process *p, int64_t position) {
    if (p->exit_code != STILL_RUNS || !p->application.is_ready || p->application.threads > 0) return;

    outbox_position = position;
    p->application.threads++;
    fiber_new(p, run_outbox, p)->detached = true;
}

/* ---- start and stop --------------------------------------------------------------------------------------------- */

void world_application_use(const char *input_topic, const char *output_topic, const char *piped_topic, int history_fd) {
    input = input_topic;
    output = output_topic;
    piped = piped_topic;
    history = history_fd;
    last_number = 0;
}

bool world_application_steer(process *p, application_phase phase) {
    static void *(*const roles[])(void *) = {run_producer, run_member, run_worker, run_ranges, run_reader, run_pipe};
    if (p->exit_code != STILL_RUNS || !p->application.is_ready) return false;

    if (p->application.phase == APPLICATION_STOPS && phase != APPLICATION_STOPS) {
        CNK_ASSERT(p->application.threads == 0);
        for (size_t i = 0; i < sizeof roles / sizeof *roles; i++, p->application.threads++)
            fiber_new(p, roles[i], p)->detached = true;
    }

    p->application.phase = (int)phase;
    return p->application.threads > 0;
}

void application_end(process *p) {
    p->application.is_ready = false;
    p->application.phase = APPLICATION_STOPS;
    while (p->application.threads > 0) (void)fiber_wait(&p->application, NEVER);
}
