/* The steps of steps.h through the C API. */
#include <chronik/admin.h>
#include <chronik/chronik.h>
#include <chronik/jobqueue.h>
#include <chronik/log.h>
#include <chronik/machine.h>
#include <chronik/producer.h>
#include <chronik/sql.h>

#include "steps.h"

static chronik_error err = CHRONIK_ERROR_INIT;
static chronik_node *node;

static int must(int rc) {
    require(rc >= 0, err.text);
    return rc;
}

/* Returns so many records from this line on. They live until the next call. */
static const chronik_record *records(long first, long n, int64_t ms) {
    static chronik_record batch[BATCH];
    for (const line *l = lines + first; l < lines + first + n; l++)
        batch[l - lines - first] = (chronik_record){.size = sizeof *batch,
                                                    .timestamp_ms = ms,
                                                    .key = l->key,
                                                    .key_len = l->key_len,
                                                    .value = l->value,
                                                    .value_len = l->len};
    return batch;
}

static long batch_at(long first) { return count - first < BATCH ? count - first : BATCH; }

static void produce_all(const char *topic, int64_t ms) {
    for (long i = 0; i < count; i += BATCH)
        must(chronik_produce_sync(node, topic, 0, records(i, batch_at(i), ms), (size_t)batch_at(i), &err, NULL));
}

/* Checks the event's records from this line on, and frees it. Returns the line behind them. */
static long check_event(chronik_event *event, long i) {
    for (chronik_record r = CHRONIK_RECORD_INIT; must(chronik_event_record(event, &r)); i++)
        check(i, r.value, r.value_len);
    chronik_event_free(event);
    return i;
}

static void node_open(void) {
    if (!node) must(chronik_node_open("node", NULL, NULL, &err, &node));
}

static chronik_wal *wal_open(const char *name) {
    chronik_wal *wal = NULL;
    must(chronik_wal_open(name, NULL, &err, &wal));
    return wal;
}

static void wal_steps(const char *name) {
    static char entry[1 << 16];
    chronik_wal *wal = wal_open(name);
    size_t len = 0;
    must(chronik_wal_stream_create(wal, 1, &err));

    begin();
    for (long i = 0; i < count; i++) must(chronik_wal_append(wal, 1, lines[i].value, lines[i].len, &err, NULL));
    must(chronik_wal_sync(wal, &err));
    done("append", count);

    for (long i = 0; i < count + PICKS; i++) {
        const long at = i < count ? i : pick(i - count);
        must(chronik_wal_read(wal, 1, (uint64_t)at + 1, entry, sizeof entry, &err, &len));
        check(at, entry, len);
        if (i + 1 == count) done("read", count);
    }
    done("pick", PICKS);

    for (long i = 1; i <= FEW; i++) must(chronik_wal_truncate(wal, 1, (uint64_t)(count - i), &err));
    done("truncate", FEW);
    must(chronik_wal_close_sync(wal, &err));
}

static void log_steps(const char *name) {
    chronik_wal *wal = wal_open(name);
    chronik_log *log = NULL;
    chronik_event *event = NULL;
    must(chronik_log_open(wal, 1, &err, &log));

    begin();
    for (long i = 0; i < count; i++) must(chronik_log_append(log, records(i, 1, -1), 1, NULL, &err, NULL));
    must(chronik_wal_sync(wal, &err));
    done("append", count);

    for (long i = 0; i < count; i = check_event(event, i)) must(chronik_log_read(log, i, 1 << 20, &err, &event));
    done("read", count);
    chronik_log_close(log);
    must(chronik_wal_close_sync(wal, &err));
}

static void read_range(const char *topic, long from, long to) {
    chronik_range *range = NULL;
    must(chronik_range_open(node, topic, 0, from, to, &err, &range));
    for (const chronik_message *m; must(chronik_range_next_sync(range, &err, &m)); from++)
        check(from, m->record->value, m->record->value_len);
    require(from == to, "a range ends early");
    chronik_range_free(range);
}

/* The caller frees the event, which stands at the first row. */
static chronik_event *first_row(const char *statement, const chronik_sql_param *param) {
    chronik_event *event = NULL;
    must(chronik_sql_sync(node, statement, param, param != NULL, 30000, &err, &event));
    require(chronik_event_next_row(event) == 1, "there is no row");
    return event;
}

static void query_steps(const char *topic) {
    chronik_event *event = NULL;
    char text[80];
    for (long i = 0; i < FEW; i++) {
        event = first_row("SELECT 1", NULL);
        require(chronik_event_column_integer(event, 0) == 1, "the constant differs");
        chronik_event_free(event);
    }
    done("constant", FEW);

    snprintf(text, sizeof text, "SELECT _value FROM %s WHERE _offset = $1", topic);
    for (long i = 0; i < FEW; i++) {
        size_t len = 0;
        event = first_row(text, &(chronik_sql_param){.type = CHRONIK_SQL_INTEGER, .integer = pick(i)});
        const char *value = chronik_event_column_text(event, 0, &len);
        check(pick(i), value, len);
        chronik_event_free(event);
    }
    done("record", FEW);

    snprintf(text, sizeof text, "%ld", FIRST_N + pick(0));
    must(chronik_search_sync(node, topic, text, &err, &event));
    require(check_event(event, pick(0)) == pick(0) + 1, "the search has no hit");
    done("search", count);
}

static void topic_steps(const char *name) {
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_consumer *consumer = NULL;
    chronik_producer *producer = NULL;
    chronik_event *event = NULL;
    options.partitions = 1;
    node_open();
    must(chronik_topic_create_sync(node, name, &options, &err));
    must(chronik_producer_new(node, name, NULL, NULL, &err, &producer));
    must(chronik_producer_start_sync(producer, &err, NULL));

    begin();
    produce_all(name, -1);
    done("produce", count);

    must(chronik_consumer_new(node, NULL, NULL, &err, &consumer));
    must(chronik_consumer_subscribe(consumer, name, 0, CHRONIK_OFFSET_START, &err));
    for (long i = 0; i < count; i = check_event(event, i))
        require(chronik_consumer_poll_sync(consumer, 30000, &err, &event) == 1, "records are missing");
    chronik_consumer_free(consumer);
    done("consume", count);

    read_range(name, 0, count);
    done("range", count);
    for (long i = 0; i < FEW; i++) read_range(name, pick(i), pick(i) + 1);
    done("range-one", FEW);
    query_steps(name);

    int64_t offset = 0;
    for (long i = 0; i < FEW; i++) must(chronik_produce_sync(node, name, 0, records(i, 1, -1), 1, &err, &offset));
    require(offset == count + FEW - 1, "a commit has the wrong offset");
    done("commit", FEW);

    for (long i = 0; i < FEW; i++) {
        must(chronik_producer_send_sync(producer, name, 0, records(i, 1, -1), 1, &err, NULL));
        must(chronik_producer_commit_sync(producer, CHRONIK_POSITION_NONE, &err));
    }
    done("transaction", FEW);
    chronik_producer_free(producer);
}

static chronik_jobqueue *queue_open(const char *name, const char *const *settings) {
    chronik_jobqueue *queue = NULL;
    node_open();
    must(chronik_jobqueue_open(node, name, settings, &err, &queue));
    return queue;
}

static void job_steps(chronik_jobqueue *queue) {
    chronik_worker *worker = NULL;
    const chronik_attempt *job = NULL;

    begin();
    for (long i = 0; i < count; i += BATCH)
        must(chronik_jobqueue_add_sync(queue, records(i, batch_at(i), -1), (size_t)batch_at(i), &err, NULL));
    done("enqueue", count);
    for (long i = 0; i < FEW; i++) must(chronik_jobqueue_add_sync(queue, records(i, 1, -1), 1, &err, NULL));
    done("add", FEW);

    must(chronik_worker_new(queue, &err, &worker));
    for (long i = 0; i < FEW; i++) {
        require(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_ACCEPT, 30000, &err) == 1, "no job comes");
        check_any(job->record->value, job->record->value_len);
    }
    must(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_ACCEPT, &err));
    chronik_worker_free(worker);
    done("work", FEW);
    chronik_jobqueue_free(queue);
}

static void queue_steps(const char *name) { job_steps(queue_open(name, NULL)); }

static void ordered_steps(const char *name) {
    job_steps(queue_open(name, (const char *[]){"share.order", "key", NULL}));
}

static long list_all(chronik_jobqueue *queue) {
    chronik_event *page = NULL;
    long listed = 0;
    do {
        chronik_event *before = page;
        must(chronik_jobqueue_list_scheduled_sync(queue, page ? chronik_jobqueue_next_page(page) : NULL, PAGE, &err,
                                                  &page));
        chronik_event_free(before);
        for (chronik_record r = CHRONIK_RECORD_INIT; must(chronik_event_record(page, &r)); listed++)
            check_any(r.value, r.value_len);
    } while (chronik_jobqueue_next_page(page));

    chronik_event_free(page);
    return listed;
}

static void schedule_one(chronik_jobqueue *queue, long i, int64_t due_ms) {
    const chronik_record job = {
        .size = sizeof job, .timestamp_ms = -1, .value = lines[i].value, .value_len = lines[i].len};
    must(chronik_jobqueue_schedule_sync(queue, &job, due_ms, lines[i].key, &err));
}

static void schedule_steps(const char *name) {
    chronik_jobqueue *queue = queue_open(name, NULL);
    const int64_t due_ms = (int64_t)time(NULL) * 1000 + DAY_MS;
    chronik_event *event = NULL;
    char topic[40];
    snprintf(topic, sizeof topic, "%s.scheduled", name);
    schedule_one(queue, 0, due_ms);
    produce_all(topic, due_ms);
    require(list_all(queue) == count, "jobs are missing");

    begin();
    for (long i = 0; i < FEW; i++) schedule_one(queue, pick(i), due_ms);
    done("schedule", FEW);

    for (long i = 0; i < FEW; i++) {
        must(chronik_jobqueue_find_scheduled_sync(queue, lines[pick(i)].key, &err, &event));
        require(check_event(event, pick(i)) == pick(i) + 1, "a job is not found");
    }
    done("find", FEW);
    require(list_all(queue) == count, "jobs are missing");
    done("list", count);

    for (int i = 0, has_waited = 0; i < FEW; i++) {
        must(chronik_jobqueue_unschedule_sync(queue, lines[pick(i)].key, &err, &has_waited));
        require(has_waited, "a job is not cancelled");
    }
    done("cancel", FEW);
    chronik_jobqueue_free(queue);
}

static void machine_steps(const char *name) {
    chronik_queue *events = NULL;
    chronik_machine *machine = NULL;
    node_open();
    must(chronik_queue_new(&err, &events));
    must(chronik_machine_new(node, name, 0, NULL, events, NULL, &err, &machine));
    must(chronik_machine_read(machine, NULL));

    for (long sent = 0, answered = -1, applied = 0; answered < count;) {
        chronik_event *event = NULL;
        for (; answered >= 0 && sent < count && sent < answered + BATCH; sent++)
            must(chronik_machine_propose(machine, lines[sent].value, lines[sent].len, -1, NULL));
        require(chronik_queue_poll(events, 30000, &event) == 1 && !chronik_event_error(event), "a command fails");

        if (chronik_event_type(event) == CHRONIK_EVENT_DONE && ++answered == 0) begin();
        if (chronik_event_type(event) == CHRONIK_EVENT_APPLY)
            applied = check_event(event, applied);
        else
            chronik_event_free(event);
        require(applied >= answered, "a command is not applied");
    }
    done("propose", count);
    chronik_machine_free(machine);
    chronik_queue_free(events);
}

int main(int argc, char **argv) {
    run_rounds(argc, argv,
               (const feature[]){{"wal", wal_steps},
                                 {"log", log_steps},
                                 {"topic", topic_steps},
                                 {"queue", queue_steps},
                                 {"ordered", ordered_steps},
                                 {"schedule", schedule_steps},
                                 {"machine", machine_steps},
                                 {0}});
    chronik_node_free(node);
    return 0;
}
