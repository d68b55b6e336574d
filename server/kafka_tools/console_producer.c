/* kafka-console-producer. It exits with 0 only if the brokers have acknowledged every line. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "platform/base/bytes.h"
#include "ctl/admin.h"
#include "ctl/client.h"
#include "ctl/print.h"
#include "console.h"
#include "tools.h"

#define KAFKA_EXCEPTION "org.apache.kafka.common.KafkaException"

enum { POLL_MS = 100, NAMED_MAX = 20 };

static const front_flag flags[] = {
    {"topic", "NAME", "The topic that gets a record for each line of standard input."},
    {"broker-list", "HOST:PORT", "The older name of --bootstrap-server."},
    {"reader-property", "NAME=VALUE",
     "How a line is read: parse.key, key.separator, parse.headers, null.marker and more."},
    {"property", "NAME=VALUE", "The older name of --reader-property."},
    {"command-property", "NAME=VALUE", "A client property."},
    {"producer-property", "NAME=VALUE", "The older name of --command-property."},
    {"producer.config", "FILE", "The older name of --command-config."},
    {"sync", NULL, "Waits for each record, and stops at the first that fails."},
    {"compression-codec", "[CODEC]", "none, gzip, snappy, lz4 or zstd. Without a value it is gzip."},
    {"request-required-acks", "ACKS", "Sets acks."},
    {"batch-size", "BYTES", "Sets batch.size."},
    {"max-partition-memory-bytes", "BYTES", "The older name of --batch-size."},
    {"timeout", "MS", "Sets linger.ms."},
    {"message-send-max-retries", "COUNT", "Sets retries."},
    {"retry-backoff-ms", "MS", "Sets retry.backoff.ms."},
    {"request-timeout-ms", "MS", "Sets request.timeout.ms."},
    {"metadata-expiry-ms", "MS", "Sets metadata.max.age.ms."},
    {"max-block-ms", "MS", "How long to wait for a broker, and for the topic."},
    {"max-memory-bytes", "BYTES", "Has no effect."},
    {"socket-buffer-size", "BYTES", "Has no effect."},
    {"line-reader", "", NULL},
    {"reader-config", "", NULL},
    {0},
};

static const char *const flag_properties[][2] = {
    {"request-required-acks", "acks"},
    {"batch-size", "batch.size"},
    {"max-partition-memory-bytes", "batch.size"},
    {"timeout", "linger.ms"},
    {"message-send-max-retries", "retries"},
    {"retry-backoff-ms", "retry.backoff.ms"},
    {"request-timeout-ms", "request.timeout.ms"},
    {"metadata-expiry-ms", "metadata.max.age.ms"},
    {"max-block-ms", "max.block.ms"},
};

typedef struct producing {
    rd_kafka_conf_t *conf;
    rd_kafka_t *rk; /* opened at the first record */
    char *topic;
    const char *key_separator, *headers_delimiter; /* NULL: lines have no such part */
    const char *headers_separator, *header_key_separator, *null_marker;
    bool ignores_errors, is_sync;
    int64_t line, sent, failed;
    const char *refusal; /* why `line` ends the run */
} producing;

/* ---- lines -------------------------------------------------------------------------------------------------------- */

/* Java takes headers.separator for a regular expression. One that stands for a fixed text is taken here. */
static const char *fixed_text(const char *expression) {
    static const char special[] = "\\^$.|?*+()[]{}";
    char *text = ctl_text("%s", expression), *to = text;
    const char *p = expression;
    for (; *p && (!strchr(special, *p) || (*p == '\\' && p[1] && strchr(special, p[1]))); *to++ = *p++) p += *p == '\\';
    if (*p || to == text)
        front_throw(KAFKA_EXCEPTION, "headers.separator must be a fixed text; put a backslash before each of %s",
                    special);
    *to = '\0';
    return text;
}

static void read_settings(producing *p, const char *flag) {
    static const char *const names[] = {"null.marker", "headers.delimiter", "headers.separator",
                                        "headers.key.separator", "key.separator"};
    const char *values[] = {NULL, "\t", ",", ":", "\t"};
    for (int i = 0; i < 5; i++) {
        values[i] = console_setting(flag, names[i], values[i]);
        for (int k = 0; k < (i < 4 ? i : 1); k++) /* key.separator may equal those of headers */
            if (values[k] && strcmp(values[k], values[i]) == 0)
                front_throw(KAFKA_EXCEPTION, "%s and %s may not be equal", names[k], names[i]);
    }
    p->null_marker = values[0];
    p->headers_delimiter = console_is_true(console_setting(flag, "parse.headers", NULL)) ? values[1] : NULL;
    p->headers_separator = fixed_text(values[2]);
    p->header_key_separator = values[3];
    p->key_separator = console_is_true(console_setting(flag, "parse.key", NULL)) ? values[4] : NULL;
    p->ignores_errors = console_is_true(console_setting(flag, "ignore.error", NULL));
}

/* Returns the text before the separator, and leaves the text behind it in *rest. Without the separator it returns a null text. */
static cnk_text cut(cnk_text *rest, const char *separator) {
    const char *found = separator ? memmem(rest->p, rest->len, separator, strlen(separator)) : NULL;
    if (!found) return (cnk_text){0};
    const cnk_text first = {rest->p, (size_t)(found - rest->p)};
    *rest = (cnk_text){found + strlen(separator), rest->len - first.len - strlen(separator)};
    return first;
}

static cnk_text unless_marker(const producing *p, cnk_text text) {
    const bool is_marker =
        text.p && p->null_marker && strlen(p->null_marker) == text.len && memcmp(text.p, p->null_marker, text.len) == 0;
    return is_marker ? (cnk_text){0} : text;
}

static void add_header(producing *p, rd_kafka_headers_t *headers, cnk_text pair) {
    cnk_text value = pair;
    const cnk_text name = cut(&value, p->header_key_separator);
    value = unless_marker(p, value);
    if (!name.p && p->ignores_errors)
        rd_kafka_header_add(headers, pair.p, (ssize_t)pair.len, NULL, 0);
    else if (!name.p)
        p->refusal = ctl_text("No header key separator found in pair '%.*s' on line number %" PRId64, (int)pair.len,
                              pair.p, p->line);
    else if (!unless_marker(p, name).p)
        p->refusal =
            ctl_text("Header keys should not be equal to the null marker '%s' as they can't be null", p->null_marker);
    else
        rd_kafka_header_add(headers, name.p, (ssize_t)name.len, value.p, (ssize_t)value.len);
}

static rd_kafka_headers_t *headers_in(producing *p, cnk_text text) {
    rd_kafka_headers_t *headers = rd_kafka_headers_new(4);
    const size_t len = strlen(p->headers_separator);
    while (text.len > len && memcmp(text.p + text.len - len, p->headers_separator, len) == 0) text.len -= len;
    for (cnk_text pair; !p->refusal && (pair = cut(&text, p->headers_separator)).p;) add_header(p, headers, pair);
    if (!p->refusal) add_header(p, headers, text);
    return headers;
}

/* ---- records ------------------------------------------------------------------------------------------------------ */

static void note_failure(producing *p, int64_t line, int error) {
    if (++p->failed > NAMED_MAX) return;
    const char *trouble = error < 0 ? ctl_records_trouble() : "";
    ctl_note("line %" PRId64 " was not acknowledged by topic %s: %s%s%s", line, p->topic, ctl_error(error, NULL),
             *trouble ? "; " : "", trouble);
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    (void)rk;
    if (m->err) note_failure(opaque, (intptr_t)m->_private, m->err);
}

static struct sigaction counting; /* the handler of records.c */
static int empty_input;

/* A read that begins just after the signal must not wait, so the input ends here. */
static void on_signal(int number) {
    counting.sa_handler(number);
    dup2(empty_input, STDIN_FILENO);
}

/* ctl's client names a failed login or a missing right at once; librdkafka would try until the time is up. */
static void open_producer(producing *p) {
    const ctl_topics found = ctl_topics_of(&p->topic, 1);
    const int error = found.count ? found.topics->error : 0;
    if (error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART && error != RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE)
        front_check(error, NULL);
    p->rk = ctl_records_open(RD_KAFKA_PRODUCER, p->conf);
    empty_input = open("/dev/null", O_RDONLY | O_CLOEXEC);
    sigaction(SIGINT, NULL, &counting);
    sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal}, NULL);
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_signal}, NULL);
    if (ctl_records_know(p->rk, p->topic, true) == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        ctl_note("waiting for topic %s, which does not exist", p->topic);
}

static void wait_for_brokers(const producing *p) {
    while (p->rk && rd_kafka_outq_len(p->rk) > 0) rd_kafka_flush(p->rk, POLL_MS);
}

/* Takes the headers. */
static void send_record(producing *p, cnk_text key, cnk_text value, rd_kafka_headers_t *headers) {
    const rd_kafka_vu_t parts[] = {
        {.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = p->topic},
        {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {(void *)(uintptr_t)key.p, key.len}},
        {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)(uintptr_t)value.p, value.len}},
        {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = (void *)(intptr_t)p->line},
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
        {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers},
    };
    rd_kafka_resp_err_t error;
    if (!p->rk) open_producer(p);
    do {
        rd_kafka_error_t *failure = rd_kafka_produceva(p->rk, parts, sizeof parts / sizeof *parts - !headers);
        error = rd_kafka_error_code(failure);
        rd_kafka_error_destroy(failure);
        rd_kafka_poll(p->rk, error == RD_KAFKA_RESP_ERR__QUEUE_FULL ? POLL_MS : 0);
    } while (error == RD_KAFKA_RESP_ERR__QUEUE_FULL);
    if (error && headers) rd_kafka_headers_destroy(headers);
    if (error) note_failure(p, p->line, error);
    p->sent++;
    if (p->is_sync) wait_for_brokers(p);
}

static void send_line(producing *p, cnk_text line) {
    cnk_text value = line;
    const cnk_text head = cut(&value, p->headers_delimiter), key = cut(&value, p->key_separator);
    const char *missing = p->headers_delimiter && !head.p ? "headers delimiter"
                          : p->key_separator && !key.p    ? "key separator"
                                                          : NULL;
    p->line++;
    if (missing && !p->ignores_errors) {
        p->refusal =
            ctl_text("No %s found on line number %" PRId64 ": '%.*s'", missing, p->line, (int)line.len, line.p);
        return;
    }
    rd_kafka_headers_t *headers = unless_marker(p, head).p ? headers_in(p, head) : NULL;
    if (!p->refusal)
        send_record(p, unless_marker(p, key), unless_marker(p, value), headers);
    else if (headers)
        rd_kafka_headers_destroy(headers);
}

static bool goes_on(const producing *p) { return !ctl_interrupted && !p->refusal && !(p->is_sync && p->failed); }

/* As in Java, a line ends with LF, CR or both. A line that a signal has cut short is not sent. */
static void send_input(producing *p) {
    const bool prompts = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    char *bytes = NULL;
    size_t room = 0;
    while (goes_on(p)) {
        if (prompts) putchar('>'), fflush(stdout);
        const ssize_t len = getline(&bytes, &room, stdin);
        if (!ctl_interrupted && (ferror(stdin) || (len < 0 && !feof(stdin))))
            p->refusal = ctl_text("Line number %" PRId64 " cannot be read: %s", p->line + 1, strerror(errno));
        if (len <= 0 || !goes_on(p)) break;
        cnk_text rest = {bytes, (size_t)len - (bytes[len - 1] == '\n')};
        rest.len -= rest.len > 0 && bytes[rest.len - 1] == '\r';
        for (cnk_text line; goes_on(p) && (line = cut(&rest, "\r")).p;) send_line(p, line);
        if (goes_on(p)) send_line(p, rest);
        if (prompts && p->rk) rd_kafka_flush(p->rk, POLL_MS);
    }
    free(bytes);
}

/* ---- the flags ---------------------------------------------------------------------------------------------------- */

static void give_properties(void) {
    const char *codec = front_value("compression-codec");
    for (size_t i = 0; i < sizeof flag_properties / sizeof *flag_properties; i++)
        if (front_has(flag_properties[i][0]))
            console_override(flag_properties[i][1], front_value(flag_properties[i][0]));
    if (codec) console_override("compression.type", *codec ? codec : "gzip");
}

/* Java's client is idempotent unless acks or retries forbid it. Otherwise one request at a time keeps the order. */
static rd_kafka_conf_t *conf_of(const ctl *c) {
    const char *acks = console_take("acks"), *retries = console_take("retries"),
               *asked = console_take("enable.idempotence");
    const char *block_ms = console_take("max.block.ms");
    const bool idempotent = asked ? console_is_true(asked)
                                  : (!acks || strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0) &&
                                        (!retries || strcmp(retries, "0") != 0);
    rd_kafka_conf_t *conf = console_conf(
        c, (const char *const[]){"client.id",
                                 "console-producer",
                                 "partitioner",
                                 "murmur2_random", /* Java's */
                                 "sticky.partitioning.linger.ms",
                                 "1000", /* a short input without keys stays in one partition, as in Java */
                                 "enable.idempotence",
                                 idempotent ? "true" : "false",
                                 "max.in.flight",
                                 idempotent ? "5" : "1",
                                 "acks",
                                 acks ? acks : "all",
                                 "retries",
                                 retries ? retries : "2147483647",
                                 "batch.size",
                                 "16384",
                                 "message.timeout.ms",
                                 "120000",
                                 "message.max.bytes",
                                 "1000000000", /* the broker decides */
                                 "topic.metadata.propagation.max.ms",
                                 block_ms ? block_ms : "60000",
                                 NULL});
    if (block_ms) ctl_client_wait((int)strtol(block_ms, NULL, 10));
    return conf;
}

static int run(void) {
    front_require("topic");
    if (!front_count("bootstrap-server broker-list")) front_usage("Error while validating the bootstrap address");
    if (front_has("broker-list")) front_property(ctl_text("bootstrap.servers=%s", front_value("broker-list")));
    producing p = {.topic = ctl_text("%s", front_value("topic")), .is_sync = front_has("sync")};
    const ctl *c = console_connect("producer", "Warning:");
    read_settings(&p, console_flag("reader-property", "property", "Warning:"));
    give_properties();
    p.conf = conf_of(c);
    rd_kafka_conf_set_dr_msg_cb(p.conf, on_delivery);
    rd_kafka_conf_set_opaque(p.conf, &p);
    send_input(&p);
    wait_for_brokers(&p);
    if (p.rk) rd_kafka_destroy(p.rk);
    if (p.failed)
        fprintf(stderr, KAFKA_EXCEPTION ": %" PRId64 " of %" PRId64 " lines were not acknowledged\n", p.failed, p.sent);
    if (p.refusal) front_throw(KAFKA_EXCEPTION, "%s", p.refusal);
    return p.failed ? CTL_FAILED : ctl_interrupted ? 128 + ctl_signal : CTL_OK;
}

const front_tool front_console_producer = {"kafka-console-producer",
                                           "This tool helps to read data from standard input and publish it to Kafka.",
                                           flags, run, NULL};
