/* Ready-made batches as load (batch.c). librdkafka takes more CPU for a small record than a broker does, so these go without it.
 *
 * Each client is a thread with a blocking socket to each leader. It sends to the partitions in turn until --in-flight messages are
 * underway, and then waits for the oldest response. Nothing is retried: the first error ends the load. */
#include "bench.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
    WINDOW_MAX = 256, /* requests of a client. Their responses fit a socket's buffer, so sending cannot deadlock */
    RESPONSE_BYTES_MAX = 1024,
    METADATA_TIMEOUT_MS = 30000
};

typedef struct request {
    uint64_t number;
    int32_t partition;
    int64_t sent_ns;
} request;

typedef struct bench_client {
    bench_batch batch;
    int *sockets, socket_count; /* for each broker; -1: it leads nothing */
    int *socket_of;             /* for each partition */
    int32_t partition;          /* of the next request */
    request underway[WINDOW_MAX];
    uint64_t sent, answered; /* requests */
} client;

/* ---- requests --------------------------------------------------------------------------------------------------- */

/* These two return NULL, or why they have failed. */
static const char *send_all(int fd, const uint8_t *bytes, size_t len) {
    while (len > 0) {
        const ssize_t n = send(fd, bytes, len, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno == EAGAIN ? "the broker takes no more bytes" : "the connection has broken";

        bytes += n;
        len -= (size_t)n;
    }
    return NULL;
}

static const char *receive_all(int fd, uint8_t *bytes, size_t len) {
    while (len > 0) {
        const ssize_t n = recv(fd, bytes, len, 0);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0 && errno == EAGAIN) return "no response came within --request-timeout-ms";
        if (n <= 0) return "the connection has broken";

        bytes += n;
        len -= (size_t)n;
    }
    return NULL;
}

/* Sends the next batch, or ends the sending. Returns NULL, or why it has failed. */
static const char *send_next(bench_driver *d) {
    bench_run *run = d->run;
    client *c = d->clients;
    const uint64_t records = (uint64_t)run->options->ready_made, limit = (uint64_t)run->options->message_count;
    const request r = {run->next_sequence++, c->partition, bench_now_ns()};

    d->sending = !run->stop && r.sent_ns < run->stop_ns && (limit == 0 || r.number < limit / records);
    if (!d->sending) return NULL;

    c->underway[c->sent++ % WINDOW_MAX] = r;
    c->partition = (c->partition + 1) % run->partitions;
    bench_counter_add(&d->sent, records);
    bench_batch_stamp(&c->batch, run, r.number, r.partition);
    return send_all(c->socket_of[r.partition], c->batch.request.data, c->batch.request.len);
}

static void count_acknowledged(bench_driver *d, const request *r, int64_t offset) {
    const bench_run *run = d->run;
    const uint64_t records = (uint64_t)run->options->ready_made;
    const int64_t now = bench_now_ns();

    bench_counter_add(&d->acked, records);
    bench_counter_add(&d->events, records);
    d->acked_of[r->partition] += (int64_t)records;
    d->acked_digest += bench_batch_digest(run, r->number, r->partition, offset);

    if (r->sent_ns >= run->warm_ns) bench_histogram_add(&d->latency, now - r->sent_ns);
    if (now < run->warm_ns || now > run->stop_ns) return;
    bench_counter_add(&d->counted, records);
    bench_counter_add(&d->counted_bytes, records * (uint64_t)run->options->size_bytes);
    d->last_ns = now;
}

/* Waits for the oldest response. Returns NULL, or why it has failed. */
static const char *receive_next(bench_driver *d) {
    client *c = d->clients;
    const request *r = &c->underway[c->answered % WINDOW_MAX];
    uint8_t size[4], body[RESPONSE_BYTES_MAX];
    int64_t offset = 0;

    const char *failure = receive_all(c->socket_of[r->partition], size, sizeof size);
    if (failure) return failure;
    const uint32_t len = cnk_load_be32(size);
    if (len > sizeof body) return rd_kafka_err2str(RD_KAFKA_RESP_ERR__BAD_MSG);
    failure = receive_all(c->socket_of[r->partition], body, len);
    if (failure) return failure;

    const rd_kafka_resp_err_t rc = bench_batch_response(body, len, r->partition, &offset);
    if (rc) return rd_kafka_err2str(rc);

    count_acknowledged(d, r, offset);
    c->answered++;
    return NULL;
}

static void *drive(void *arg) {
    bench_driver *d = arg;
    bench_run *run = d->run;
    const client *c = d->clients;
    const uint64_t records = (uint64_t)run->options->ready_made;
    uint64_t window = ((uint64_t)run->options->in_flight + records - 1) / records;
    const char *failure = NULL;
    if (window > WINDOW_MAX) window = WINDOW_MAX;

    while (!run->stop && (!run->start_ns || bench_now_ns() < run->start_ns))
        nanosleep(&(struct timespec){0, 1000000}, NULL);

    d->sending = true;
    while (!failure && (d->sending || c->answered < c->sent))
        failure = d->sending && c->sent - c->answered < window ? send_next(d) : receive_next(d);

    if (failure) {
        bench_counter_add(&d->failed, (c->sent - c->answered) * records);
        bench_failure_note(run, "%s", failure);
        run->stop = true;
    }
    d->drained = true;
    return NULL;
}

/* ---- reading back ----------------------------------------------------------------------------------------------- */

/* `buffer` takes the request, and then the response. */
static bench_verdict read_next(const bench_run *run, cnk_writer *buffer, bench_reading *at) {
    const client *c = run->drivers[0].clients;
    const int fd = c->socket_of[at->partition];
    uint8_t size[4];

    buffer->len = 0;
    bench_batch_fetch(buffer, run->options, at);
    if (send_all(fd, buffer->data, buffer->len) || receive_all(fd, size, sizeof size)) return BENCH_UNCLEAR;

    const uint32_t len = cnk_load_be32(size);
    uint8_t *body = cnk_write_space(buffer, len);
    if (body == NULL || receive_all(fd, body, len)) return BENCH_UNCLEAR;
    return bench_batch_compare(&c->batch, run, cnk_reader_of(body, len), at);
}

static bool is_as_acknowledged(const bench_run *run, const bench_range *grown, const bench_reading *readings) {
    uint64_t acked_digest = 0, read_digest = 0;
    for (int i = 0; i < run->driver_count; i++) acked_digest += run->drivers[i].acked_digest;

    for (int p = 0; p < run->partitions; p++) {
        int64_t acked = 0;
        for (int i = 0; i < run->driver_count; i++) acked += run->drivers[i].acked_of[p];
        if (readings[p].next != grown[p].end || grown[p].end - grown[p].start != acked) return false;
        read_digest += readings[p].digest;
    }
    return acked_digest == read_digest;
}

/* The partitions take turns, as they did in the load. */
bench_verdict bench_ready_made_read_back(const bench_run *run, const bench_range *grown) {
    bench_reading *readings = bench_zeroed((size_t)run->partitions, sizeof *readings);
    bench_verdict verdict = BENCH_AS_SENT;
    cnk_writer buffer;
    cnk_writer_growing(&buffer, 0);
    for (int p = 0; p < run->partitions; p++) readings[p] = (bench_reading){.partition = p, .next = grown[p].start};

    for (bool has_more = true; has_more;) {
        has_more = false;
        for (int p = 0; p < run->partitions && verdict == BENCH_AS_SENT; p++) {
            if (readings[p].next >= grown[p].end) continue;
            verdict = read_next(run, &buffer, &readings[p]);
            has_more = true;
        }
    }

    if (verdict == BENCH_AS_SENT && !is_as_acknowledged(run, grown, readings)) verdict = BENCH_UNCLEAR;
    cnk_writer_free(&buffer);
    free(readings);
    return verdict;
}

/* ---- start and end ---------------------------------------------------------------------------------------------- */

static int connect_to(const bench_options *o, const rd_kafka_metadata_broker_t *broker) {
    const struct timeval timeout = {o->request_timeout_ms / 1000, o->request_timeout_ms % 1000 * 1000};
    struct addrinfo *all = NULL;
    char port[16];
    int fd = -1, error = 0;

    snprintf(port, sizeof port, "%d", broker->port);
    const int rc = getaddrinfo(broker->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);
    if (rc) bench_die(BENCH_EXIT_WRONG, "cannot resolve %s: %s", broker->host, gai_strerror(rc));

    for (const struct addrinfo *a = all; a && fd < 0; a = a->ai_next) {
        fd = socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, a->ai_protocol);
        if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) &&
            !setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) &&
            !setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) &&
            !connect(fd, a->ai_addr, a->ai_addrlen))
            break;

        error = errno;
        if (fd >= 0) close(fd);
        fd = -1;
    }
    freeaddrinfo(all);

    if (fd < 0) bench_die(BENCH_EXIT_WRONG, "cannot connect to %s:%s: %s", broker->host, port, strerror(error));
    return fd;
}

static void connect_to_leaders(client *c, const bench_run *run, const rd_kafka_metadata_t *md) {
    c->socket_count = md->broker_cnt;
    c->sockets = bench_zeroed((size_t)md->broker_cnt, sizeof *c->sockets);
    c->socket_of = bench_zeroed((size_t)run->partitions, sizeof *c->socket_of);
    for (int b = 0; b < md->broker_cnt; b++) c->sockets[b] = -1;

    for (int i = 0; i < run->partitions; i++) {
        const rd_kafka_metadata_partition_t *p = &md->topics[0].partitions[i];
        int b = 0;
        while (b < md->broker_cnt && md->brokers[b].id != p->leader) b++;
        if (b == md->broker_cnt || p->id < 0 || p->id >= run->partitions)
            bench_die(BENCH_EXIT_WRONG, "partition %d has no leader; try again", p->id);

        if (c->sockets[b] < 0) c->sockets[b] = connect_to(run->options, &md->brokers[b]);
        c->socket_of[p->id] = c->sockets[b];
    }
}

void bench_ready_made_start(bench_run *run, rd_kafka_t *rk) {
    const rd_kafka_metadata_t *md = NULL;
    rd_kafka_topic_t *rkt = rd_kafka_topic_new(rk, run->options->topic, NULL);
    const rd_kafka_resp_err_t rc =
        rkt ? rd_kafka_metadata(rk, 0, rkt, &md, METADATA_TIMEOUT_MS) : rd_kafka_last_error();
    if (rc || !md) bench_die(BENCH_EXIT_WRONG, "topic %s: %s", run->options->topic, rd_kafka_err2str(rc));
    if (md->topic_cnt != 1 || md->topics[0].partition_cnt != run->partitions)
        bench_die(BENCH_EXIT_WRONG, "topic %s has changed meanwhile; try again", run->options->topic);

    run->driver_count = run->producers;
    run->drivers = bench_zeroed((size_t)run->driver_count, sizeof *run->drivers);
    pthread_mutex_init(&run->mutex, NULL);

    for (int i = 0; i < run->driver_count; i++) {
        bench_driver *d = &run->drivers[i];
        d->run = run;
        d->acked_of = bench_zeroed((size_t)run->partitions, sizeof *d->acked_of);
        d->clients = bench_zeroed(1, sizeof *d->clients);
        d->clients->partition = i % run->partitions;
        bench_batch_make(&d->clients->batch, run);
        connect_to_leaders(d->clients, run, md);

        if (pthread_create(&d->thread, NULL, drive, d))
            bench_die(BENCH_EXIT_WRONG, "cannot start another thread; use fewer clients (-c)");
    }

    rd_kafka_metadata_destroy(md);
    rd_kafka_topic_destroy(rkt);
}

void bench_ready_made_free(bench_run *run) {
    for (int i = 0; i < run->driver_count; i++) {
        client *c = run->drivers[i].clients;
        for (int b = 0; b < c->socket_count; b++)
            if (c->sockets[b] >= 0) close(c->sockets[b]);

        cnk_writer_free(&c->batch.request);
        free(c->sockets);
        free(c->socket_of);
        free(c);
        free(run->drivers[i].acked_of);
    }
    free(run->drivers);
    pthread_mutex_destroy(&run->mutex);
}
