/* The clients of `sustained`, on librdkafka: idempotent producers at a fixed rate, and a group at the tail.
 *
 *   keyed TOPIC RECORDS BATCHES_S [NAME=VALUE…]
 *
 * The producers take turns. Each sends RECORDS records of 1 KiB with one random key, which become one batch. The program
 * prints a line when the load begins, and one of NAME=VALUE for each command on stdin:
 *
 *   window                     bytes and latencies since the last window, from the plan to the acknowledgement
 *   rate BATCHES_S             changes the load
 *   drain GROUPS SECONDS MB_S PERCENT
 *                              each group reads the records of the last SECONDS, at MB_S at most (0: no limit), from PERCENT of
 *                              the partitions
 *   end                        stops the load, and compares the acknowledged records with those that were read
 *
 * A record's bytes follow from its number, and readers check them all. Digests tie each number to its offset. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include <librdkafka/rdkafka.h>

#include "bench/clock.h"

enum {
    PRODUCERS = 20,
    MEMBERS = 3,
    PARTITIONS = 100,
    RECORD_BYTES = 1024,
    NOISE_BYTES = 1 << 20,
    GROUPS_MAX = 16,
    HISTORY_S = 1024,
    LATENCIES_MAX = 1 << 22,
    PATIENCE_S = 90
};

typedef struct progress {
    int64_t count[PARTITIONS];
    uint64_t digest[PARTITIONS];
} progress;

typedef struct drainer {
    pthread_t thread;
    progress at, end;
    int group, mb_s, partitions;
    int64_t since_ms; /* about the time of its first records */
    double began, ended;
    bool expired; /* retention was faster */
} drainer;

static const char *topic;
static char **properties;
static int batch_records;
static atomic_int batches_s;
static atomic_bool stopping;
static uint64_t noise[(NOISE_BYTES + RECORD_BYTES) / 8];
static rd_kafka_t *producers[PRODUCERS], *members[MEMBERS];
static int64_t sent;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static progress acked, tailed, history[HISTORY_S];       /* history: `tailed` at each second */
static int seconds;
static float latencies_ms[LATENCIES_MAX];
static size_t latency_count;
static int64_t window_records;

static void die(const char *what, const char *why) {
    fprintf(stderr, "keyed: %s: %s\n", what, why);
    _exit(1);
}

static pthread_t spawn(void *(*run)(void *), void *arg) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, arg)) die("thread", "cannot start");
    return thread;
}

static void sleep_until(double at) {
    const double left = at - now_s();
    if (left > 0) usleep((useconds_t)(left * 1e6));
}

/* ---- records ---------------------------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t n) {
    for (int i = 0; i < 3; i++) n = (n ^ n >> 31) * UINT64_C(0x9e3779b97f4a7c15) + 1;
    return n ^ n >> 32;
}

static const char *body_of(uint64_t number) { return (const char *)noise + mix(number) % NOISE_BYTES; }

static uint64_t number_of(const rd_kafka_message_t *m) {
    uint64_t number;
    if (m->err) die("record", rd_kafka_message_errstr(m));
    if (m->len != RECORD_BYTES) die("record", "wrong length");
    memcpy(&number, m->payload, 8);
    return number;
}

static void add(progress *p, const rd_kafka_message_t *m, uint64_t number) {
    p->count[m->partition]++;
    p->digest[m->partition] += mix(mix(number) + (uint64_t)m->offset);
}

static void add_read(progress *p, const rd_kafka_message_t *m) {
    const uint64_t number = number_of(m);
    if (memcmp((char *)m->payload + 8, body_of(number), RECORD_BYTES - 8) != 0) die("record", "wrong bytes");
    if (m->offset > p->count[m->partition]) die("record", "an offset is missing");
    if (m->offset == p->count[m->partition]) add(p, m, number); /* a rebalance repeats records */
}

static int64_t total(const progress *p) {
    int64_t sum = 0;
    for (int i = 0; i < PARTITIONS; i++) sum += p->count[i];
    return sum;
}

/* ---- clients ---------------------------------------------------------------------------------------------------- */

static void set(rd_kafka_conf_t *conf, const char *name, const char *value) {
    char why[512];
    if (rd_kafka_conf_set(conf, name, value, why, sizeof why) != RD_KAFKA_CONF_OK) die(name, why);
}

static rd_kafka_t *client(rd_kafka_type_t type, rd_kafka_conf_t *conf) {
    char text[512];
    set(conf, "log_level", "3");
    for (char **p = properties; *p; p++) {
        const char *equals = strchr(*p, '=');
        if (!equals) die(*p, "is not NAME=VALUE");
        snprintf(text, sizeof text, "%.*s", (int)(equals - *p), *p);
        set(conf, text, equals + 1);
    }

    rd_kafka_t *rk = rd_kafka_new(type, conf, text, sizeof text);
    if (!rk) die("client", text);
    return rk;
}

static rd_kafka_t *consumer(int group, const char *reset) {
    char name[300];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    snprintf(name, sizeof name, "%s-%d", topic, group);
    set(conf, "group.id", name);
    set(conf, "auto.offset.reset", reset);
    set(conf, "fetch.queue.backoff.ms", "10");

    rd_kafka_t *rk = client(RD_KAFKA_CONSUMER, conf);
    rd_kafka_poll_set_consumer(rk);
    return rk;
}

/* ---- producers -------------------------------------------------------------------------------------------------- */

/* The last record of a batch carries the microsecond at which the batch was due. */
static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg) {
    (void)rk;
    (void)arg;
    const double ms = m->_private ? now_s() * 1e3 - (double)(intptr_t)m->_private / 1e3 : 0;

    pthread_mutex_lock(&lock);
    add(&acked, m, number_of(m));
    window_records++;
    if (m->_private && latency_count < LATENCIES_MAX) latencies_ms[latency_count++] = (float)ms;
    pthread_mutex_unlock(&lock);
}

static void *poll_deliveries(void *rk) {
    for (;;) rd_kafka_poll(rk, 1000);
    return NULL;
}

static void start_producers(void) {
    for (int i = 0; i < PRODUCERS; i++) {
        rd_kafka_conf_t *conf = rd_kafka_conf_new();
        set(conf, "enable.idempotence", "true");
        set(conf, "linger.ms", "5");
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
        producers[i] = client(RD_KAFKA_PRODUCER, conf);
        spawn(poll_deliveries, producers[i]);
    }
}

static void send_batch(rd_kafka_topic_t *to, uint64_t key, double due) {
    char record[RECORD_BYTES];
    for (int i = 1; i <= batch_records; i++, sent++) {
        void *due_us = i == batch_records ? (void *)(intptr_t)(due * 1e6) : NULL;
        memcpy(record, &sent, 8);
        memcpy(record + 8, body_of((uint64_t)sent), RECORD_BYTES - 8);
        while (
            rd_kafka_produce(to, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, record, sizeof record, &key, 8, due_us)) {
            const rd_kafka_resp_err_t rc = rd_kafka_last_error();
            if (rc != RD_KAFKA_RESP_ERR__QUEUE_FULL) die("produce", rd_kafka_err2str(rc));
            usleep(1000);
        }
    }
}

static void *produce(void *arg) {
    rd_kafka_topic_t *topics[PRODUCERS];
    for (int i = 0; i < PRODUCERS; i++) topics[i] = rd_kafka_topic_new(producers[i], topic, NULL);

    const double began = now_s();
    double due = began;
    for (uint64_t batch = 0; !stopping; batch++) {
        sleep_until(due);
        send_batch(topics[batch % PRODUCERS], mix(batch), due);
        due += 1.0 / batches_s;
        if (due < began + seconds + 1) continue;

        pthread_mutex_lock(&lock);
        history[++seconds % HISTORY_S] = tailed;
        pthread_mutex_unlock(&lock);
    }
    return arg;
}

/* ---- consumers -------------------------------------------------------------------------------------------------- */

static void *tail(void *rk) {
    for (;;) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(rk, 1000);
        if (!m) continue;

        pthread_mutex_lock(&lock);
        add_read(&tailed, m);
        pthread_mutex_unlock(&lock);
        rd_kafka_message_destroy(m);
    }
    return NULL;
}

static bool has_its_share(rd_kafka_t *member) {
    rd_kafka_topic_partition_list_t *list;
    if (rd_kafka_assignment(member, &list)) return false;

    const int beyond = list->cnt - PARTITIONS / MEMBERS;
    rd_kafka_topic_partition_list_destroy(list);
    return beyond == 0 || beyond == 1;
}

static void start_group(void) {
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, topic, RD_KAFKA_PARTITION_UA);
    for (int i = 0; i < MEMBERS; i++) {
        members[i] = consumer(0, "earliest");
        if (rd_kafka_subscribe(members[i], list)) die("group", "cannot subscribe");
        spawn(tail, members[i]);
    }
    rd_kafka_topic_partition_list_destroy(list);

    const double limit = now_s() + PATIENCE_S;
    for (int i = 0; i < MEMBERS; i++)
        for (; !has_its_share(members[i]); usleep(20000))
            if (now_s() > limit) die("group", "does not form");
}

static void *drain(void *arg) {
    drainer *d = arg;
    rd_kafka_t *rk = consumer(d->group, "error");
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(PARTITIONS);
    for (int p = 0; p < d->partitions; p++) rd_kafka_topic_partition_list_add(list, topic, p)->offset = d->since_ms;

    /* The first group seeks by time. It then moves to the nearby offsets whose digests are known. */
    if (d->group == 1 && rd_kafka_offsets_for_times(rk, list, PATIENCE_S * 1000)) die("drain", "cannot seek");
    for (int i = 0; i < d->partitions; i++) list->elems[i].offset = d->at.count[list->elems[i].partition];
    if (rd_kafka_assign(rk, list)) die("drain", "cannot assign");
    rd_kafka_topic_partition_list_destroy(list);

    const int64_t wanted = total(&d->end) - total(&d->at);
    for (int64_t got = 0; got < wanted && !d->expired;) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(rk, PATIENCE_S * 1000);
        if (!m) die("drain", "stalls");
        if (d->began == 0) d->began = now_s();

        d->expired = m->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET;
        if (!d->expired && (m->err || m->offset < d->end.count[m->partition])) {
            add_read(&d->at, m);
            if (++got % 256 == 0 && d->mb_s) sleep_until(d->began + (double)got * RECORD_BYTES / 1e6 / d->mb_s);
        }
        rd_kafka_message_destroy(m);
    }
    d->ended = now_s();

    if (!d->expired && memcmp(&d->at, &d->end, sizeof d->at) != 0) die("drain", "other records than at the tail");
    rd_kafka_destroy_flags(rk, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
    return NULL;
}

/* ---- commands --------------------------------------------------------------------------------------------------- */

static int ascending(const void *a, const void *b) {
    const float x = *(const float *)a, y = *(const float *)b;
    return (x > y) - (x < y);
}

static void command_window(void) {
    static float sorted[LATENCIES_MAX];
    pthread_mutex_lock(&lock);
    const size_t n = latency_count;
    const int64_t records = window_records, lag = total(&acked) - total(&tailed);
    memcpy(sorted, latencies_ms, n * sizeof *sorted);
    latency_count = 0;
    window_records = 0;
    pthread_mutex_unlock(&lock);

    if (n == 0) sorted[0] = 0;
    qsort(sorted, n, sizeof *sorted, ascending);
    printf("bytes=%" PRId64 " lag_bytes=%" PRId64 " p50_ms=%.2f p99_ms=%.2f\n", records * RECORD_BYTES,
           lag * RECORD_BYTES, sorted[n / 2], sorted[n * 99 / 100]);
}

static void command_drain(int groups, int back_s, int mb_s, int percent) {
    static drainer all[GROUPS_MAX];
    if (groups < 1 || groups > GROUPS_MAX || back_s < 1 || back_s >= HISTORY_S || percent < 1 || percent > 100)
        die("drain", "out of range");

    pthread_mutex_lock(&lock);
    const int from_s = seconds > back_s ? seconds - back_s : 0;
    drainer plan = {.at = history[from_s % HISTORY_S], .end = tailed, .mb_s = mb_s};
    pthread_mutex_unlock(&lock);

    plan.partitions = PARTITIONS * percent / 100;
    for (int p = plan.partitions; p < PARTITIONS; p++) {
        plan.at.count[p] = plan.end.count[p];
        plan.at.digest[p] = plan.end.digest[p];
    }

    for (int i = 0; i < groups; i++) {
        all[i] = plan;
        all[i].group = 1 + i;
        all[i].since_ms = ((int64_t)time(NULL) - back_s) * 1000;
        all[i].thread = spawn(drain, &all[i]);
    }

    double began = 0, ended = 0;
    int expired = 0;
    for (int i = 0; i < groups; i++) {
        pthread_join(all[i].thread, NULL);
        if (i == 0 || all[i].began < began) began = all[i].began;
        if (all[i].ended > ended) ended = all[i].ended;
        expired += all[i].expired;
    }

    const double bytes = (double)(total(&plan.end) - total(&plan.at)) * RECORD_BYTES;
    printf("backlog_bytes=%.0f drain_mb_s=%.1f expired=%d\n", bytes, groups * bytes / 1e6 / (ended - began), expired);
}

static bool all_read_back(void) {
    bool same = false;
    for (const double limit = now_s() + PATIENCE_S; !same && now_s() < limit; usleep(20000)) {
        pthread_mutex_lock(&lock);
        same = total(&acked) == sent && memcmp(&acked, &tailed, sizeof acked) == 0;
        pthread_mutex_unlock(&lock);
    }
    return same;
}

static void command_rate(int n) {
    batches_s = n;
    printf("batches_s=%d\n", n);
}

int main(int argc, char **argv) {
    if (argc < 4) die("usage", "keyed TOPIC RECORDS BATCHES_S [NAME=VALUE…]");
    topic = argv[1];
    batch_records = atoi(argv[2]);
    batches_s = atoi(argv[3]);
    properties = argv + 4;
    for (size_t i = 0; i < sizeof noise / sizeof *noise; i++) noise[i] = mix(i);
    setlinebuf(stdout);

    start_producers();
    start_group();
    const pthread_t load = spawn(produce, NULL);
    printf("librdkafka %s\n", rd_kafka_version_str());

    for (char line[100]; fgets(line, sizeof line, stdin) && strcmp(line, "end\n") != 0;) {
        int n, back_s, mb_s, percent;
        if (strcmp(line, "window\n") == 0)
            command_window();
        else if (sscanf(line, "rate %d", &n) == 1)
            command_rate(n);
        else if (sscanf(line, "drain %d %d %d %d", &n, &back_s, &mb_s, &percent) == 4)
            command_drain(n, back_s, mb_s, percent);
        else
            die("unknown command", line);
    }

    stopping = true;
    pthread_join(load, NULL);
    const bool verified = all_read_back();
    printf("verified=%d records=%" PRId64 "\n", verified, sent);
    _exit(!verified); /* the clients' threads still run */
}
