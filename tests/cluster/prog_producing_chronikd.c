/* chronikd with a thread that produces through the C API, and never retries. embedded.py starts it and judges it.
 *
 * The thread works while the file $CNK_TEST_PRODUCE_WHILE exists. Record N has the value "$CNK_TEST_PRODUCER:N", and
 * goes through chronik_produce, chronik_produce_batch or keyed produce, by N modulo 3. The file $CNK_TEST_PRODUCE_LOG
 * gets the line "N" before the call, and "N ERROR PARTITION OFFSET" after its event.
 *
 * A second thread is the worker of copying_worker.h. */
#include <pthread.h>
#include <stdatomic.h>

#include <chronik/node.h>

static int start_producing(chronik_node *node, chronik_error *err);
static void free_producing(chronik_node *node);

#define chronik_node_start start_producing
#define chronik_node_free free_producing
#include "chronikd/main.c" /* NOLINT(bugprone-suspicious-include): the same program */
#undef chronik_node_start
#undef chronik_node_free

#include "copying_worker.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

enum { PLAIN, BATCH, KEYED, WAYS };
enum { PARTITIONS = 3, BURST = 18, OPEN_MAX = 54, REST_US = 50000 };
#define TOPIC "embedded"

typedef struct sending {
    long number;
    cnk_writer batch;
} sending;

static struct {
    pthread_t thread, worker;
    _Atomic bool going;
    const char *name, *gate;
    chronik_queue *queue;
    FILE *log;
    int open;
} producer;

static void answered(sending *s, int error, int32_t partition, int64_t offset) {
    fprintf(producer.log, "%ld %s %d %lld\n", s->number, error ? chronik_error_name(error) : "OK", (int)partition,
            (long long)offset);
    cnk_writer_free(&s->batch);
    free(s);
    producer.open--;
}

static int produce_batch(chronik_node *node, int32_t partition, const chronik_record *r, sending *s) {
    const cnk_record_spec spec = {
        .timestamp = time(NULL) * INT64_C(1000), .value = r->value, .value_len = r->value_len};
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_LZ4, CNK_CODEC_LEVEL_DEFAULT, 0);
    if (cnk_batch_builder_add(&b, &spec) != 0 || cnk_batch_builder_finish(&b, &s->batch) != 0) abort();
    cnk_batch_builder_free(&b);
    return chronik_produce_batch(node, TOPIC, partition, s->batch.data, s->batch.len, producer.queue, s);
}

static void produce(chronik_node *node, long number) {
    const int32_t partition = number % WAYS == KEYED ? -1 : (int32_t)(number / WAYS % PARTITIONS);
    char value[64];
    chronik_record r = CHRONIK_RECORD_INIT;
    r.key = r.value = value;
    r.key_len = r.value_len = (size_t)snprintf(value, sizeof value, "%.20s:%ld", producer.name, number);
    sending *s = malloc(sizeof *s);
    if (s == NULL) abort();
    s->number = number;
    cnk_writer_growing(&s->batch, 0);
    fprintf(producer.log, "%ld\n", number);
    producer.open++;
    const int rc = number % WAYS == BATCH ? produce_batch(node, partition, &r, s)
                                          : chronik_produce(node, TOPIC, partition, &r, 1, producer.queue, s);
    if (rc != 0) answered(s, rc, partition, -1);
}

static void *run_producer(void *node) {
    for (long number = 0; producer.going || producer.open > 0; usleep(REST_US)) {
        const bool wanted = producer.going && access(producer.gate, F_OK) == 0;
        for (int i = 0; wanted && i < BURST && producer.open < OPEN_MAX; i++) produce(node, number++);
        for (chronik_event *e; chronik_queue_poll(producer.queue, 0, &e) == 1; chronik_event_free(e)) {
            const int error = chronik_event_error(e);
            (void)chronik_event_next_partition(e);
            answered(chronik_event_opaque(e), error, chronik_event_partition(e), chronik_event_offset(e));
        }
    }
    return NULL;
}

static int start_producing(chronik_node *node, chronik_error *err) {
    const char *path = getenv("CNK_TEST_PRODUCE_LOG");
    producer.name = getenv("CNK_TEST_PRODUCER");
    producer.gate = getenv("CNK_TEST_PRODUCE_WHILE");
    const int rc = chronik_node_start(node, err);
    if (rc != 0 || !path || !producer.name || !producer.gate) return rc;
    producer.log = fopen(path, "w");
    producer.going = true;
    if (!producer.log || setvbuf(producer.log, NULL, _IOLBF, 0) || chronik_queue_new(NULL, &producer.queue) ||
        pthread_create(&producer.thread, NULL, run_producer, node) ||
        pthread_create(&producer.worker, NULL, worker_run, node))
        abort();
    return 0;
}

static void free_producing(chronik_node *node) {
    if (atomic_exchange(&producer.going, false)) {
        pthread_join(producer.thread, NULL);
        pthread_join(producer.worker, NULL);
        chronik_queue_free(producer.queue);
        fclose(producer.log);
    }
    chronik_node_free(node);
}
