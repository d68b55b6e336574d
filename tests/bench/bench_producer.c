/* Transactions of one record: chronik/producer.h against librdkafka over loopback. Both write to one node, in turns.
 *
 *     bench_producer EMPTY-DIRECTORY [SECONDS]     the time of one turn; 1
 *
 * Neither side waits for its send. The first turn warms up. At the end, each committed record is read back. */
#include <chronik/producer.h>

#include "clock.h"

#if __has_include(<librdkafka/rdkafka.h>)
#include <librdkafka/rdkafka.h>

enum { TURNS = 5, VALUE_BYTES = 100, PATIENCE_MS = 30000 };

typedef struct side {
    const char *topic;
    void (*transaction)(const char *topic, char *value);
    long committed;
    double rates[TURNS];
} side;

static chronik_error err;
static chronik_node *node;
static chronik_queue *sent;
static chronik_producer *producer;
static rd_kafka_t *client;

static void must(int rc) {
    if (rc >= 0) return;
    fprintf(stderr, "%s: %s\n", chronik_error_name(rc), err.text);
    exit(1);
}

static void client_must(const rd_kafka_error_t *error) {
    if (!error) return;
    fprintf(stderr, "librdkafka: %s\n", rd_kafka_error_string(error));
    exit(1);
}

static void in_the_process(const char *topic, char *value) {
    chronik_record r = CHRONIK_RECORD_INIT;
    r.value = value;
    r.value_len = VALUE_BYTES;
    must(chronik_producer_send(producer, topic, 0, &r, 1, sent, NULL));
    must(chronik_producer_commit_sync(producer, CHRONIK_POSITION_NONE, &err));
    for (chronik_event *e; chronik_queue_poll(sent, 0, &e) == 1;) chronik_event_free(e);
}

static void over_loopback(const char *topic, char *value) {
    const rd_kafka_vu_t record[] = {{.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = topic},
                                    {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {value, VALUE_BYTES}}};
    client_must(rd_kafka_begin_transaction(client));
    client_must(rd_kafka_produceva(client, record, sizeof record / sizeof *record));
    client_must(rd_kafka_commit_transaction(client, PATIENCE_MS));
}

static void client_open(void) {
    const char *const settings[][2] = {{"bootstrap.servers", chronik_node_address(node, "kafka")},
                                       {"transactional.id", "librdkafka"},
                                       {"socket.nagle.disable", "true"},
                                       {"linger.ms", "0"}};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        must(rd_kafka_conf_set(conf, settings[i][0], settings[i][1], err.text, sizeof err.text) ? CHRONIK_EINVAL : 0);
    client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, err.text, sizeof err.text);
    must(client ? 0 : CHRONIK_EINVAL);
    client_must(rd_kafka_init_transactions(client, PATIENCE_MS));
}

static double turn(side *s, double seconds) {
    char value[VALUE_BYTES] = "";
    const long before = s->committed;
    const double begun = now_s();
    for (; now_s() - begun < seconds; s->committed++) {
        memcpy(value, &s->committed, sizeof s->committed);
        s->transaction(s->topic, value);
    }
    return (double)(s->committed - before) / (now_s() - begun);
}

static void read_back(const side *s) {
    chronik_consumer *consumer = NULL;
    long count = 0, wrong = 0;
    must(chronik_consumer_new(node, NULL, NULL, &err, &consumer));
    must(chronik_consumer_subscribe(consumer, s->topic, 0, CHRONIK_OFFSET_START, &err));
    for (chronik_event *e; chronik_consumer_poll_sync(consumer, 1000, &err, &e) == 1; chronik_event_free(e))
        for (chronik_record r = CHRONIK_RECORD_INIT; chronik_event_record(e, &r) == 1; count++)
            wrong += r.value_len != VALUE_BYTES || memcmp(r.value, &count, sizeof count) != 0;
    chronik_consumer_free(consumer);
    snprintf(err.text, sizeof err.text, "%s: %ld committed, %ld read, %ld wrong", s->topic, s->committed, count, wrong);
    must(count == s->committed && !wrong ? 0 : CHRONIK_ECORRUPT);
}

static int ascending(const void *a, const void *b) {
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

int main(int argc, char **argv) {
    static const char *const settings[] = {"kafka.enable", "true", "kafka.port", "0", "bind.addr", "127.0.0.1", NULL};
    side sides[] = {{.topic = "libchronik", .transaction = in_the_process},
                    {.topic = "librdkafka", .transaction = over_loopback}};
    const double seconds = argc > 2 ? strtod(argv[2], NULL) : 1;
    if (argc < 2 || seconds <= 0) {
        fprintf(stderr, "usage: bench_producer EMPTY-DIRECTORY [SECONDS]\n");
        return 2;
    }
    must(chronik_node_open(argv[1], settings, NULL, &err, &node));
    must(chronik_queue_new(&err, &sent));
    must(chronik_producer_new(node, "libchronik", NULL, NULL, &err, &producer));
    must(chronik_producer_start_sync(producer, &err, NULL));
    client_open();
    for (side *s = sides; s < sides + 2; s++) {
        must(chronik_topic_create_sync(node, s->topic, NULL, &err));
        (void)turn(s, seconds);
    }
    for (int i = 0; i < TURNS; i++)
        for (side *s = sides; s < sides + 2; s++) s->rates[i] = turn(s, seconds);
    for (side *s = sides; s < sides + 2; s++) {
        read_back(s);
        qsort(s->rates, TURNS, sizeof *s->rates, ascending);
        printf("%s: %.0f transactions/s (%.0f to %.0f)\n", s->topic, s->rates[TURNS / 2], s->rates[0],
               s->rates[TURNS - 1]);
    }
    printf("ratio of the medians: %.2f\n", sides[0].rates[TURNS / 2] / sides[1].rates[TURNS / 2]);
    rd_kafka_destroy(client);
    chronik_producer_free(producer);
    chronik_node_free(node);
    chronik_queue_free(sent);
    return 0;
}
#else
int main(void) {
    fprintf(stderr, "librdkafka is missing (Debian: librdkafka-dev)\n");
    return 77;
}
#endif
