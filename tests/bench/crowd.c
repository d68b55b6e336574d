/* Many clients that send the same records by HTTP, by Kafka's protocol, or to NATS JetStream. Each client has a connection of
 * its own and one request under way. One thread serves them all, and speaks the protocols itself to spare the processors.
 *
 *   crowd PROTOCOL TOPIC CLIENTS RECORDS SECONDS jobs|no-jobs PID[,PID…] ADDRESS[,ADDRESS…] [LEADER[,LEADER…]]
 *
 * PROTOCOL is kafka, http, http-leader or nats. Client i connects to address i, modulo their number. With kafka and http-leader
 * it writes to the partition of that number; with http the node chooses. A request has RECORDS lines of JSON, of 256 bytes each.
 * LEADER is the Kafka port for each partition, where all records are read back. The topic must be there, and empty.
 *
 * With `jobs` the clients then take each record as a job, compare it, and acknowledge it. That is also how NATS is read back;
 * its stream TOPIC needs the consumer `crowd`. Prints one line of NAME=VALUE. Any refusal or wrong record ends it with code 1. */
#include <stdarg.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/uio.h>

#include "bench/wire.h"

enum { SIZE = 256, RECORDS_MAX = 999, PARTITIONS_MAX = 64, ANSWER_MAX = 2048, HEAD_MAX = 512, FETCH_TRIES_MAX = 100 };
typedef enum protocol { KAFKA, HTTP, HTTP_LEADER, NATS } protocol;
typedef enum step { PRODUCE, TAKE, ACKNOWLEDGE } step;

typedef struct client {
    int fd;
    unsigned id, request;
    step step;
    size_t answer_len;
    char answer[ANSWER_MAX];
} client;

/* The request that was acknowledged for a run of offsets. */
typedef struct stored {
    unsigned client, request;
    bool acknowledged, taken;
} stored;

typedef struct partition {
    stored *requests; /* by offset / records */
    size_t count, capacity;
} partition;

static protocol speaks;
static const char *topic, *pids;
static char *addresses[PARTITIONS_MAX], *leaders[PARTITIONS_MAX];
static size_t client_count, records, address_count, leader_count;
static client *clients;
static partition partitions[PARTITIONS_MAX];
static size_t finished, jobs_left; /* requests or jobs that are acknowledged; jobs for which no client has asked yet */

_Noreturn static void fail(const char *what, const char *text) {
    fprintf(stderr, "crowd: %s: %.600s\n", what, text);
    exit(1);
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

/* Writes the start of a value, which all records of a request share, and returns its length. */
static size_t stamp(char *to, unsigned id, unsigned request) {
    return (size_t)snprintf(to, SIZE, "{\"client\":\"%010u\",\"request\":\"%010u\",", id, request);
}

static const char *value_of(unsigned id, unsigned request, size_t record) {
    static char value[SIZE];
    size_t n = stamp(value, id, request);
    n += (size_t)snprintf(value + n, SIZE - n,
                          "\"record\":%zu,\"level\":\"info\",\"service\":\"checkout\",\"status\":200,\"ms\":12.5,"
                          "\"path\":\"/orders/4711\",\"message\":\"",
                          record);
    memset(value + n, (int)('a' + record % 26), SIZE - n);
    value[SIZE - 2] = '"';
    value[SIZE - 1] = '}';
    return value;
}

static void note_stored(const client *c, size_t number, size_t offset) {
    if (number >= PARTITIONS_MAX || offset % records) fail("the request is not stored in one piece", c->answer);
    partition *p = &partitions[number];
    const size_t at = offset / records;
    if (at >= p->capacity) {
        const size_t capacity = 2 * at + 1024;
        stored *grown = realloc(p->requests, capacity * sizeof *grown);
        if (!grown) die("memory");
        memset(grown + p->capacity, 0, (capacity - p->capacity) * sizeof *grown);
        p->requests = grown;
        p->capacity = capacity;
    }
    if (p->requests[at].acknowledged) fail("two requests got one offset", c->answer);
    p->requests[at] = (stored){c->id, c->request, .acknowledged = true};
    p->count++;
}

/* Returns the request that was acknowledged at this offset, if it had this value there. */
static stored *check_record(size_t number, size_t offset, const void *value) {
    const partition *p = &partitions[number % PARTITIONS_MAX];
    stored *s = offset / records < p->capacity ? &p->requests[offset / records] : NULL;
    if (!s || !s->acknowledged || memcmp(value, value_of(s->client, s->request, offset % records), SIZE) != 0)
        fail("a record differs from the one that was acknowledged", topic);
    return s;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* All clients send the same body, in which only the stamps change. It stays in `buf` until the records are read back. */
static size_t value_at[RECORDS_MAX], batch_at;

static void make_lines(void) {
    for (size_t i = 0; i < records; i++) {
        memcpy(buf + (value_at[i] = len), value_of(0, 0, i), SIZE);
        len += SIZE;
        if (records > 1) put('\n', 1);
    }
    if (speaks == NATS) put('\r' << 8 | '\n', 2);
}

/* Adds the further records to a request for one. */
static void make_batch(void) {
    produce_begin(topic, 0, value_of(0, 0, 0), SIZE);
    value_at[0] = len - 1 - SIZE;
    batch_at = value_at[0] - 8 - WIRE_BATCH_HEADER;
    for (size_t i = 1; i < records; i++) {
        put_varint(SIZE + (i < 64 ? 7 : 8));
        put(0, 2); /* attributes, timestamp */
        put_varint((int32_t)i);
        put_varint(-1); /* key */
        put_varint(SIZE);
        memcpy(buf + (value_at[i] = len), value_of(0, 0, i), SIZE);
        len += SIZE;
        put(0, 1); /* headers */
    }
    put_be32(buf, (uint32_t)(len - 4));
    put_be32(buf + batch_at - 4, (uint32_t)(len - batch_at));
    put_be32(buf + batch_at + 8, (uint32_t)(len - batch_at - 12));
    put_be32(buf + batch_at + 23, (uint32_t)(records - 1));
    put_be32(buf + batch_at + 57, (uint32_t)records);
}

/* Sends the text, and behind it that many bytes of `buf`. */
__attribute__((format(printf, 3, 4))) static void say(const client *c, size_t body_len, const char *format, ...) {
    char head[HEAD_MAX];
    va_list arguments;
    va_start(arguments, format);
    const size_t head_len = (size_t)vsnprintf(head, sizeof head, format, arguments);
    va_end(arguments);
    if (head_len >= sizeof head) fail("too long", head);
    const struct iovec both[] = {{head, head_len}, {buf, body_len}};
    if (writev(c->fd, both, 2) != (ssize_t)(head_len + body_len)) die("send");
}

#define HEADERS " HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: crowd\r\nContent-Length: %zu\r\n"

static void send_records(client *c) {
    char text[SIZE], query[32] = "";
    const size_t stamp_len = stamp(text, c->id, ++c->request), number = c->id % address_count;
    for (size_t i = 0; i < records; i++) memcpy(buf + value_at[i], text, stamp_len);
    if (speaks == HTTP_LEADER) snprintf(query, sizeof query, "?partition=%zu", number);
    if (speaks == KAFKA) {
        put_be32(buf + batch_at - 8, (uint32_t)number);
        put_be32(buf + batch_at + 17, cnk_crc32c(0, buf + batch_at + 21, len - batch_at - 21));
        say(c, len, "%s", "");
    } else if (speaks == NATS) {
        say(c, len, "PUB %s in.%s.%u %d\r\n", topic, topic, c->id, SIZE);
    } else {
        say(c, len, "POST /_topics/%s/records%s" HEADERS "Content-Type: application/%s\r\n\r\n", topic, query, len,
            records > 1 ? "x-ndjson" : "json");
    }
}

static void send_take(const client *c) {
    if (speaks == NATS)
        say(c, 0, "PUB $JS.API.CONSUMER.MSG.NEXT.%s.crowd in.%s.%u 1\r\n1\r\n", topic, topic, c->id);
    else
        say(c, 0, "POST /_queues/%s/take?topic=%s&wait=30s" HEADERS "\r\n", topic, topic, (size_t)0);
}

/* Returns false if no job is left. */
static bool begin_step(client *c, step first) {
    c->step = first;
    if (first == PRODUCE) {
        send_records(c);
        return true;
    }
    if (jobs_left == 0) return false;
    jobs_left--;
    send_take(c);
    return true;
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

static const char *behind(const char *text, const char *mark) {
    const char *at = strstr(text, mark);
    if (!at) fail(mark, text);
    return at + strlen(mark);
}

static size_t number_behind(const char *text, const char *mark) { return strtoul(behind(text, mark), NULL, 10); }

static void drop(client *c, size_t bytes) {
    c->answer_len -= bytes;
    memmove(c->answer, c->answer + bytes, c->answer_len + 1);
}

static size_t nats_answer_bytes(client *c) {
    const char *end;
    while ((end = strstr(c->answer, "\r\n")) && strncmp(c->answer, "MSG ", 4) != 0) {
        if (c->answer[0] == '-') fail("refused", c->answer);
        if (strncmp(c->answer, "PING", 4) == 0) say(c, 0, "PONG\r\n");
        drop(c, (size_t)(end + 2 - c->answer));
    }
    if (!end) return SIZE_MAX;
    const size_t line = (size_t)(end - c->answer);
    return line + 2 + strtoul(memrchr(c->answer, ' ', line), NULL, 10) + 2;
}

/* Returns the length of the first answer, or SIZE_MAX if too little has come to tell. */
static size_t answer_bytes(client *c) {
    if (speaks == NATS) return nats_answer_bytes(c);
    if (speaks == KAFKA) {
        uint32_t size;
        memcpy(&size, c->answer, 4);
        return c->answer_len < 4 ? SIZE_MAX : 4 + (size_t)be32toh(size);
    }
    const char *end = strstr(c->answer, "\r\n\r\n");
    if (!end) return SIZE_MAX;
    if (strncmp(c->answer, "HTTP/1.1 200", 12) != 0) fail("refused", c->answer);
    return (size_t)(end + 4 - c->answer) + number_behind(c->answer, "Content-Length: ");
}

static void on_produced(const client *c) {
    if (speaks == NATS) {
        if (strstr(c->answer, "\"error\"")) fail("refused", c->answer);
        note_stored(c, 0, number_behind(c->answer, "\"seq\":") - 1);
    } else if (speaks == KAFKA) {
        const char *at = c->answer + produce_error_at(topic);
        uint64_t offset;
        memcpy(&offset, at + 2, 8);
        if (at[0] || at[1]) fprintf(stderr, "crowd: Produce: error %d\n", at[1]), exit(1);
        note_stored(c, c->id % address_count, be64toh(offset));
    } else {
        note_stored(c, number_behind(c->answer, "\"partition\":"), number_behind(c->answer, "\"offset\":"));
    }
}

/* Compares the job with its record, and acknowledges it. */
static void on_job(const client *c) {
    stored *job;
    if (speaks == NATS) { /* the subject for the reply is $JS.ACK.STREAM.CONSUMER.DELIVERIES.SEQUENCE.… */
        const char *reply = behind(c->answer, " $");
        job = check_record(0, number_behind(behind(reply, ".crowd."), ".") - 1, behind(reply, "\r\n"));
        say(c, 0, "PUB $%.*s in.%s.%u 4\r\n+ACK\r\n", (int)strcspn(reply, " "), reply, topic, c->id);
    } else {
        const char *receipt = behind(c->answer, "\"receipt\":\""), *from = behind(c->answer, "\"value\":\"");
        const size_t receipt_len = strcspn(receipt, "\"");
        char value[SIZE] = "";
        for (size_t n = 0; n < SIZE && *from; from++)
            if (*from != '\\') value[n++] = *from;
        job = check_record(number_behind(c->answer, "\"partition\":"), number_behind(c->answer, "\"offset\":"), value);
        say(c, 0, "POST /_queues/%s/ack" HEADERS "\r\n%.*s", topic, receipt_len, (int)receipt_len, receipt);
    }
    if (job->taken) fail("a job has come twice", c->answer);
    job->taken = true;
}

/* Returns true if the client's request or job is acknowledged. */
static bool receive(client *c) {
    const ssize_t n = recv(c->fd, c->answer + c->answer_len, ANSWER_MAX - 1 - c->answer_len, 0);
    if (n <= 0) die("recv");
    c->answer[c->answer_len += (size_t)n] = '\0';
    const size_t bytes = answer_bytes(c);
    const step answered = c->step;
    if (bytes > c->answer_len) return false;
    if (answered == PRODUCE) on_produced(c);
    if (answered == TAKE) {
        on_job(c);
        c->step = ACKNOWLEDGE;
    }
    drop(c, bytes);
    return answered != TAKE;
}

/* ---- the load ---------------------------------------------------------------------------------------------------- */

/* Each client begins once, and then again after each acknowledgement until the seconds are over. */
static void run(int epoll, step first, double seconds) {
    struct epoll_event events[256];
    const double end = now_s() + seconds;
    size_t under_way = 0;
    for (size_t i = 0; i < client_count; i++) under_way += begin_step(&clients[i], first);
    while (under_way > 0) {
        const int n = epoll_wait(epoll, events, sizeof events / sizeof events[0], 60000);
        if (n <= 0) die("no answer for a minute");
        const bool goes_on = now_s() < end;
        for (int i = 0; i < n; i++) {
            if (!receive(events[i].data.ptr)) continue;
            finished++;
            if (!goes_on || !begin_step(events[i].data.ptr, first)) under_way--;
        }
    }
}

/* Each client's first request or job is not measured. */
static void measure(int epoll, const char *name, step first, double seconds) {
    run(epoll, first, 0);
    const size_t before = finished;
    const double began = now_s(), servers = cpu_all_s(pids), own = cpu_s(getpid());
    run(epoll, first, seconds);
    const double count = (double)(finished - before);
    printf("%s_s=%.0f %s_cpu_us=%.1f %s_client_us=%.1f ", name, count / (now_s() - began), name,
           (cpu_all_s(pids) - servers) * 1e6 / count, name, (cpu_s(getpid()) - own) * 1e6 / count);
}

static void connect_all(int epoll) {
    for (unsigned i = 0; i < client_count; i++) {
        client *c = &clients[i];
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
        c->id = i;
        c->fd = wire_connect(addresses[i % address_count]);
        if (epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &event)) die("epoll");
        if (speaks == NATS) say(c, 0, "CONNECT {\"verbose\":false}\r\nSUB in.%s.%u 1\r\n", topic, i);
    }
}

/* ---- reading back ------------------------------------------------------------------------------------------------ */

/* Checks the batch at this place of `buf`, and returns the offset behind it. A record ends with its value and no headers. */
static size_t check_batch(size_t at, size_t end, size_t number, size_t offset) {
    if (get(at, 8, end) != offset) fail("a batch has the wrong offset", topic);
    for (at += WIRE_BATCH_HEADER; at < end; offset++) {
        const size_t length = ((get(at, 1, end) & 0x7f) | get(at + 1, 1, end) << 7) / 2; /* a varint of two bytes */
        at += 2 + length;
        if (length <= SIZE || at > end) fail("a record has the wrong length", topic);
        check_record(number, offset, buf + at - 1 - SIZE);
    }
    return offset;
}

/* If the partition has got another leader, it asks the nodes in turn. */
static void read_back(size_t number) {
    int fd = wire_connect(leaders[number]);
    const size_t count = partitions[number].count * records;
    for (size_t offset = 0, tries = 0; offset < count;) {
        size_t at, end;
        const size_t from = offset;
        const int error = fetch_batches(fd, topic, (int32_t)number, (int64_t)offset, &at, &end);
        if (error) {
            fprintf(stderr, "crowd: Fetch of partition %zu: error %d\n", number, error);
            if (!error_passes(error) || ++tries > FETCH_TRIES_MAX) exit(1);
            close(fd);
            usleep(100000);
            fd = wire_connect(leaders[(number + tries) % leader_count]);
            continue;
        }
        for (size_t next; at + 12 <= end && (next = at + 12 + get(at + 8, 4, end)) <= end; at = next)
            offset = check_batch(at, next, number, offset);
        if (offset == from) fail("acknowledged records are missing", topic);
    }
    close(fd);
}

static size_t split(char *list, char **parts) {
    size_t count = 0;
    while (list && count < PARTITIONS_MAX) parts[count++] = strsep(&list, ",");
    return count;
}

/* Returns true if jobs are wanted. */
static bool read_arguments(int argc, char **argv) {
    static const char *const names[] = {"kafka", "http", "http-leader", "nats"};
    if (argc < 9) fail("usage", "see the head of crowd.c");
    while (speaks < NATS && strcmp(argv[1], names[speaks]) != 0) speaks++;
    topic = argv[2];
    client_count = strtoul(argv[3], NULL, 10);
    records = strtoul(argv[4], NULL, 10);
    pids = argv[7];
    address_count = split(argv[8], addresses);
    leader_count = split(argv[9], leaders);
    const bool jobs = strcmp(argv[6], "jobs") == 0;
    if (strcmp(argv[1], names[speaks]) != 0) fail("unknown protocol", argv[1]);
    if (client_count == 0 || records == 0 || records > RECORDS_MAX)
        fail("usage", "give a client, and 1 to 999 records");
    if (jobs && (records > 1 || speaks == KAFKA)) fail("usage", "jobs need single records, and HTTP or NATS");
    if (speaks == NATS ? !jobs : leader_count == 0) fail("usage", "NATS is read back by jobs, and others at leaders");
    return jobs;
}

int main(int argc, char **argv) {
    wire_program = "crowd";
    const bool jobs = read_arguments(argc, argv);
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    clients = calloc(client_count, sizeof *clients);
    if (!clients || epoll < 0) die("start");
    (speaks == KAFKA ? make_batch : make_lines)();
    connect_all(epoll);
    measure(epoll, "requests", PRODUCE, strtod(argv[5], NULL));
    const size_t requests = jobs_left = finished;
    if (jobs) measure(epoll, "jobs", TAKE, 3600);
    size_t read = speaks == NATS ? finished - requests : 0;
    for (size_t i = 0; i < leader_count; i++) {
        read_back(i);
        read += partitions[i].count;
    }
    printf("verified=%d acked=%zu\n", read == requests, requests * records);
    return read != requests;
}
