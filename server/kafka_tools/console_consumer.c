/* kafka-console-consumer. A commit covers only records that standard output has taken. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "ctl/admin.h"
#include "ctl/client.h"
#include "ctl/output.h"
#include "ctl/print.h"
#include "ctl/properties.h"
#include "console.h"
#include "tools.h"

#define SERIALIZATION "org.apache.kafka.common.serialization."

enum { POLL_MS = 100, COMMIT_MS = 5000, ASK_MS = 5000, LOOK_MS = 1000 };

static const front_flag flags[] = {
    {"topic", "NAME", "The topic to read."},
    {"include", "PATTERN", "A regular expression for the topics to read."},
    {"whitelist", "PATTERN", "The older name of --include."},
    {"from-beginning", NULL, "Starts at the first record, where the group has no offset."},
    {"group", "NAME", "The group to join. Its offsets are committed."},
    {"partition", "NUMBER", "Reads this partition, without a group."},
    {"offset", "OFFSET", "Where to start in --partition: a number, earliest or latest."},
    {"max-messages", "COUNT", "Ends after so many records."},
    {"timeout-ms", "MS", "Ends when no record has come for so long."},
    {"isolation-level", "LEVEL", "read_uncommitted, which is the default, or read_committed."},
    {"formatter-property", "NAME=VALUE", "How a record is printed: print.key, key.separator, print.headers and more."},
    {"property", "NAME=VALUE", "The older name of --formatter-property."},
    {"formatter", "CLASS", "Only DefaultMessageFormatter."},
    {"key-deserializer", "CLASS", "Kafka's deserializer for strings, shorts, integers or longs."},
    {"value-deserializer", "CLASS", "The same for values."},
    {"skip-message-on-error", NULL, "Skips a record that cannot be deserialized."},
    {"command-property", "NAME=VALUE", "A client property."},
    {"consumer-property", "NAME=VALUE", "The older name of --command-property."},
    {"consumer.config", "FILE", "The older name of --command-config."},
    {"new-consumer", NULL, "Has no effect."},
    {"formatter-config", "", NULL},
    {"enable-systest-events", NULL, NULL},
    {0},
};

enum { TIMESTAMP, PARTITION, OFFSET, DELIVERY, EPOCH, HEADERS, KEY, VALUE, FIELDS }; /* in the order of a line */

typedef struct format {
    bool prints[FIELDS];
    size_t number_bytes[FIELDS]; /* the size of the number that the field holds; 0: it is printed as it is */
    const char *key_separator, *line_separator, *headers_separator, *null_literal;
} format;

typedef struct consuming {
    rd_kafka_t *rk;
    format format;
    const char *pattern, *topics; /* of --include; the names that it has matched last */
    bool commits, subscribes, skips, output_failed;
    int64_t reset_to; /* the logical offset of auto.offset.reset */
    int64_t count, commit_every_ms, committed_ms, heard_ms;
    rd_kafka_topic_partition_list_t *next; /* the assigned partitions, with the offsets behind their printed records */
    const char *failure;                   /* ends the run */
    int noted;                             /* the last passing error */
} consuming;

/* ---- the format --------------------------------------------------------------------------------------------------- */

static size_t number_bytes_of(const char *deserializer) {
    static const char *const types[] = {[0] = "String", [2] = "Short", [4] = "Integer", [8] = "Long"};
    if (!deserializer || !*deserializer) return 0;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (types[i] && strcmp(deserializer, ctl_text(SERIALIZATION "%sDeserializer", types[i])) == 0) return i;
    front_usage("Chronik's kafka-console-consumer lacks the deserializer %s; see chronik-kafka-tools(1)", deserializer);
}

static format format_given(const char *flag) {
    static const char *const names[FIELDS] = {"timestamp", "partition", "offset", "delivery",
                                              "epoch",     "headers",   "key",    "value"};
    const char *formatter = front_value("formatter");
    format f = {.key_separator = console_setting(flag, "key.separator", "\t"),
                .line_separator = console_setting(flag, "line.separator", "\n"),
                .headers_separator = console_setting(flag, "headers.separator", ","),
                .null_literal = console_setting(flag, "null.literal", "null")};
    if (formatter && strcmp(formatter, "org.apache.kafka.tools.consumer.DefaultMessageFormatter") != 0 &&
        strcmp(formatter, "kafka.tools.DefaultMessageFormatter") != 0)
        front_usage("Chronik's kafka-console-consumer lacks the formatter %s; see chronik-kafka-tools(1)", formatter);
    for (int i = 0; i < FIELDS; i++) {
        f.prints[i] =
            console_is_true(console_setting(flag, ctl_text("print.%s", names[i]), i == VALUE ? "true" : NULL));
        if (i >= HEADERS)
            f.number_bytes[i] = number_bytes_of(console_setting(flag, ctl_text("%s.deserializer", names[i]),
                                                                front_value(ctl_text("%s-deserializer", names[i]))));
    }
    if (f.prints[EPOCH]) front_usage("Chronik's kafka-console-consumer lacks print.epoch; see chronik-kafka-tools(1)");
    return f;
}

/* Returns false if the bytes are no number of the field's size. */
static bool print_bytes(const format *f, int field, const void *bytes, size_t len) {
    const size_t size = f->number_bytes[field];
    if (!bytes) {
        fputs(f->null_literal, stdout);
    } else if (!size) {
        fwrite(bytes, 1, len, stdout);
    } else if (len == size) {
        const uint8_t *p = bytes;
        uint64_t number = p[0] & 0x80 ? UINT64_MAX : 0;
        for (size_t i = 0; i < len; i++) number = number << 8 | p[i];
        printf("%" PRId64, (int64_t)number);
    }
    return !bytes || !size || len == size;
}

static bool print_headers(const format *f, const rd_kafka_message_t *m) {
    rd_kafka_headers_t *headers = NULL;
    const char *name;
    const void *value;
    size_t i = 0, len;
    rd_kafka_message_headers(m, &headers);
    for (; headers && !rd_kafka_header_get_all(headers, i, &name, &value, &len); i++) {
        printf("%s%s:", i ? f->headers_separator : "", name);
        if (!print_bytes(f, HEADERS, value, len)) return false;
    }
    if (i == 0) fputs("NO_HEADERS", stdout);
    return true;
}

static void print_timestamp(const rd_kafka_message_t *m) {
    rd_kafka_timestamp_type_t type;
    const int64_t ms = rd_kafka_message_timestamp(m, &type);
    if (type == RD_KAFKA_TIMESTAMP_NOT_AVAILABLE)
        fputs("NO_TIMESTAMP", stdout);
    else
        printf("%s:%" PRId64, type == RD_KAFKA_TIMESTAMP_CREATE_TIME ? "CreateTime" : "LogAppendTime", ms);
}

static bool print_record(const format *f, const rd_kafka_message_t *m) {
    bool begun = false, fits = true;
    for (int i = 0; i < FIELDS && fits; i++) {
        if (!f->prints[i]) continue;
        if (begun) fputs(f->key_separator, stdout);
        begun = true;
        switch (i) {
        case TIMESTAMP: print_timestamp(m); break;
        case PARTITION: printf("Partition:%" PRId32, m->partition); break;
        case OFFSET: printf("Offset:%" PRId64, m->offset); break;
        case DELIVERY: fputs("Delivery:NOT_PRESENT", stdout); break;
        case HEADERS: fits = print_headers(f, m); break;
        case KEY: fits = print_bytes(f, KEY, m->key, m->key_len); break;
        default: fits = print_bytes(f, VALUE, m->payload, m->len);
        }
    }
    if (begun && fits) fputs(f->line_separator, stdout);
    return fits;
}

/* ---- the group ---------------------------------------------------------------------------------------------------- */

/* Returns false if the group has refused the offsets. */
static bool commit(consuming *s) {
    s->committed_ms = ctl_now_ms();
    if (!s->commits || !s->next || s->next->cnt == 0) return true;
    s->output_failed |= !ctl_output_deliver();
    const rd_kafka_resp_err_t error = s->output_failed ? 0 : rd_kafka_commit(s->rk, s->next, 0);
    if (!error || error == RD_KAFKA_RESP_ERR__NO_OFFSET) return true;
    ctl_note("the offsets were not committed, so the group may get these records again: %s", ctl_error(error, NULL));
    return false;
}

/* A partition without a committed offset gets its start as a number, which the next commit keeps, as in Java.
 * Otherwise the group's next run would start at a later end, and skip the records between. */
static void find_starts(consuming *s) {
    rd_kafka_topic_partition_list_t *fresh = rd_kafka_topic_partition_list_new(s->next->cnt);
    rd_kafka_resp_err_t error = rd_kafka_committed(s->rk, s->next, ASK_MS);
    for (rd_kafka_topic_partition_t *p = s->next->elems; p < s->next->elems + s->next->cnt; p++) {
        if (!error && !p->err && p->offset < 0)
            rd_kafka_topic_partition_list_add(fresh, p->topic, p->partition)->offset = s->reset_to;
        p->offset = RD_KAFKA_OFFSET_INVALID;
    }
    if (fresh->cnt > 0) error = rd_kafka_offsets_for_times(s->rk, fresh, ASK_MS);
    for (int i = 0; i < fresh->cnt && !error; i++) {
        const rd_kafka_topic_partition_t *p = &fresh->elems[i];
        if (!p->err && p->offset >= 0)
            rd_kafka_topic_partition_list_set_offset(s->next, p->topic, p->partition, p->offset);
    }
    rd_kafka_topic_partition_list_destroy(fresh);
}

static void on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t *list,
                         void *opaque) {
    consuming *s = opaque;
    commit(s);
    if (s->next) rd_kafka_topic_partition_list_destroy(s->next);
    s->next = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS ? rd_kafka_topic_partition_list_copy(list) : NULL;
    if (s->next && s->next->cnt > 0 && s->commits && s->reset_to != RD_KAFKA_OFFSET_INVALID) find_starts(s);
    rd_kafka_assign(rk, s->next);
    s->heard_ms = ctl_now_ms();
}

/* librdkafka has another kind of regular expression, so the topics are matched here. */
static void subscribe_to_matches(consuming *s) {
    static const char *const internal = " __consumer_offsets __transaction_state __share_group_state ";
    const rd_kafka_metadata_t *found;
    char name[256];
    if (rd_kafka_metadata(s->rk, 1, NULL, &found, LOOK_MS)) return;
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    bool has_new = false;
    for (int i = 0; i < found->topic_cnt; i++) {
        const char *topic = found->topics[i].topic;
        snprintf(name, sizeof name, " %s ", topic);
        if (strstr(internal, name) || !front_matches(s->pattern, topic)) continue;
        rd_kafka_topic_partition_list_add(list, topic, RD_KAFKA_PARTITION_UA);
        if (strstr(s->topics, name)) continue;
        s->topics = ctl_text("%s%s", s->topics, name);
        has_new = true;
    }
    if (has_new) front_check(rd_kafka_subscribe(s->rk, list), NULL);
    rd_kafka_topic_partition_list_destroy(list);
    rd_kafka_metadata_destroy(found);
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

static void take_error(consuming *s, int error, const char *text) {
    switch (error) {
    case RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN: return;
    case RD_KAFKA_RESP_ERR__RESOLVE:
    case RD_KAFKA_RESP_ERR__TRANSPORT:
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
    case RD_KAFKA_RESP_ERR__MAX_POLL_EXCEEDED:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
    case RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE:
    case RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE:
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
        if (error != s->noted) ctl_note("%s", text);
        s->noted = error;
        return;
    case RD_KAFKA_RESP_ERR__AUTHENTICATION: error = RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED; break;
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
        if (!s->subscribes) return; /* librdkafka looks for a coordinator in any case */
        break;
    default: break;
    }
    if (!s->failure) s->failure = ctl_text("%s: %s", front_exception(error), text);
}

static void on_error(rd_kafka_t *rk, int error, const char *text, void *opaque) {
    (void)rk;
    take_error(opaque, error, text);
}

static void take(consuming *s, const rd_kafka_message_t *m) {
    if (m->err && m->err != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        take_error(s, m->err, rd_kafka_message_errstr(m));
        return;
    }
    const char *topic = rd_kafka_topic_name(m->rkt);
    if (!m->err) {
        s->count++;
        if (!print_record(&s->format, m)) {
            ctl_note("record %s/%" PRId32 "/%" PRId64 " does not fit its deserializer", topic, m->partition, m->offset);
            if (!s->skips)
                s->failure = "org.apache.kafka.common.errors.SerializationException: A number has the wrong size";
        }
        s->heard_ms = ctl_now_ms();
    }
    if (s->commits && s->next && !s->failure) /* the end of a partition may lie behind a transaction's marker */
        rd_kafka_topic_partition_list_set_offset(s->next, topic, m->partition, m->offset + !m->err);
}

static void read_on(consuming *s, int64_t most, int64_t timeout_ms) {
    int64_t looked_ms = 0;
    s->heard_ms = s->committed_ms = ctl_now_ms();
    while (!ctl_interrupted && !s->failure && !s->output_failed && !ferror(stdout) && (s->count < most || most == -1)) {
        if (s->pattern && ctl_now_ms() - looked_ms > (*s->topics ? ASK_MS : LOOK_MS)) {
            subscribe_to_matches(s);
            looked_ms = ctl_now_ms();
        }
        rd_kafka_message_t *m = rd_kafka_consumer_poll(s->rk, 0);
        if (!m && fflush(stdout) == 0) m = rd_kafka_consumer_poll(s->rk, POLL_MS);
        if (!m && timeout_ms >= 0 && ctl_now_ms() - s->heard_ms > timeout_ms) {
            ctl_note("TimeoutException: no record has come for %" PRId64 " ms", timeout_ms);
            return;
        }
        if (m) {
            take(s, m);
            rd_kafka_message_destroy(m);
        }
        if (ctl_now_ms() - s->committed_ms > s->commit_every_ms) commit(s);
    }
}

/* ---- the flags ---------------------------------------------------------------------------------------------------- */

static int64_t offset_given(void) {
    const char *text = front_value("offset");
    char *end;
    if (!text) return front_has("from-beginning") ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
    if (strcasecmp(text, "earliest") == 0) return RD_KAFKA_OFFSET_BEGINNING;
    if (strcasecmp(text, "latest") == 0) return RD_KAFKA_OFFSET_END;
    const int64_t offset = strtoll(text, &end, 10);
    if (end == text || *end || offset < 0)
        front_usage("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a "
                    "non-negative long.",
                    text);
    return offset;
}

static void check_flags(void) {
    if (front_count("topic include whitelist") != 1)
        front_usage("Exactly one of the following arguments is required: [topic], [include]");
    if (front_has("partition") && !front_has("topic"))
        front_usage("The topic is required when partition is specified.");
    if (front_has("offset") && !front_has("partition"))
        front_usage("The partition is required when offset is specified.");
    if (front_count("from-beginning offset") == 2)
        front_usage("Options from-beginning and offset cannot be specified together.");
    if (front_number("partition", 0) < 0 || front_number("partition", 0) > INT32_MAX)
        front_usage("The partition must be a number from 0.");
    front_require("bootstrap-server");
}

/* NULL: none is given. */
static const char *group_given(void) {
    const char *group = front_value("group");
    for (const ctl_property *p = ctl_properties; p && p < ctl_properties + ctl_property_count; p++) {
        if (strcmp(p->name, "group.id") != 0) continue;
        if (group && strcmp(group, p->value) != 0)
            front_usage(
                "The group ids provided in different places (directly using '--group', via '--consumer-property', "
                "or via '--consumer.config') do not match. Detected group ids: '%s', '%s'",
                group, p->value);
        group = p->value;
    }
    if (group && front_has("partition")) front_usage("Options group and partition cannot be specified together.");
    return group;
}

static const char *reset_given(consuming *s) {
    const char *reset = console_take("auto.offset.reset");
    if (!reset) reset = front_has("from-beginning") ? "earliest" : "latest";
    s->reset_to = strcasecmp(reset, "earliest") == 0 ? RD_KAFKA_OFFSET_BEGINNING
                  : strcasecmp(reset, "latest") == 0 ? RD_KAFKA_OFFSET_END
                                                     : RD_KAFKA_OFFSET_INVALID;
    if (front_has("from-beginning") && s->reset_to != RD_KAFKA_OFFSET_BEGINNING) {
        fprintf(stderr,
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove one option\n",
                reset);
        exit(CTL_FAILED);
    }
    return strcmp(reset, "none") == 0 ? "error" : reset;
}

static rd_kafka_conf_t *conf_of(consuming *s, const ctl *c) {
    const char *group = group_given(), *commits = console_take("enable.auto.commit");
    const char *interval = console_take("auto.commit.interval.ms"), *protocol = console_take("group.protocol");
    const char *reset = reset_given(s);
    s->commits = commits ? console_is_true(commits) : group != NULL;
    s->commit_every_ms = interval ? strtoll(interval, NULL, 10) : COMMIT_MS;
    if (protocol && strcasecmp(protocol, "classic") != 0)
        ctl_note("this consumer joins its group with the classic protocol");
    if (front_has("isolation-level")) console_override("isolation.level", front_value("isolation-level"));
    rd_kafka_conf_t *conf = console_conf(
        c, (const char *const[]){
               "client.id",
               "console-consumer",
               "group.id",
               group ? group : ctl_text("console-consumer-%" PRId64 "%d", ctl_wall_ms() % 100000000, (int)getpid()),
               "auto.offset.reset",
               reset,
               "isolation.level",
               "read_uncommitted",
               "enable.auto.commit",
               "false",
               "enable.partition.eof",
               "true",
               "check.crcs",
               "true",
               "allow.auto.create.topics",
               s->pattern ? "false" : "true",
               "fetch.wait.max.ms",
               "100",
               "topic.metadata.refresh.interval.ms",
               "1000", /* the topic may come later */
               "metadata.max.age.ms",
               "300000",
               "queued.min.messages",
               "1000000", /* librdkafka pauses for a second when its queue is full */
               NULL});
    rd_kafka_conf_set_error_cb(conf, on_error);
    rd_kafka_conf_set_rebalance_cb(conf, on_rebalance);
    rd_kafka_conf_set_opaque(conf, s);
    return conf;
}

static void start_topic(const consuming *s, int64_t offset) {
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, front_value("topic"),
                                      (int32_t)front_number("partition", RD_KAFKA_PARTITION_UA))
        ->offset = offset;
    ctl_records_know(s->rk, front_value("topic"), false);
    front_check(s->subscribes ? rd_kafka_subscribe(s->rk, list) : rd_kafka_assign(s->rk, list), NULL);
    rd_kafka_topic_partition_list_destroy(list);
}

static int finish(consuming *s) {
    const bool committed = commit(s);
    s->commits = false;
    s->output_failed |= fflush(stdout) || ferror(stdout);
    if (s->failure) fprintf(stderr, "%s\n", s->failure);
    const int code = ctl_interrupted ? 128 + ctl_signal : s->failure || !committed ? CTL_FAILED : CTL_OK;
    if (s->output_failed) fputs("Unable to write to standard out, closing consumer.\n", stderr);
    rd_kafka_consumer_close(s->rk);
    if (s->next) rd_kafka_topic_partition_list_destroy(s->next);
    rd_kafka_destroy(s->rk);
    fprintf(stderr, "Processed a total of %" PRId64 " messages\n", s->count);
    if (s->output_failed) _exit(code || ctl_output_probe() == EPIPE ? code : CTL_FAILED); /* `| head` is no failure */
    return code;
}

static int run(void) {
    check_flags();
    const int64_t offset = offset_given(), most = front_number("max-messages", -1),
                  timeout_ms = front_number("timeout-ms", -1);
    consuming s = {.pattern = front_value(front_has("whitelist") ? "whitelist" : "include"),
                   .topics = "",
                   .subscribes = !front_has("partition"),
                   .skips = front_has("skip-message-on-error")};
    rd_kafka_conf_t *conf = conf_of(&s, console_connect("consumer", "Option"));
    s.format = format_given(console_flag("formatter-property", "property", "Option"));
    if (s.pattern) front_matches(s.pattern, ""); /* a wrong pattern fails at once */
    s.rk = ctl_records_open(RD_KAFKA_CONSUMER, conf);
    rd_kafka_poll_set_consumer(s.rk);
    if (!s.pattern) start_topic(&s, offset);
    read_on(&s, most, timeout_ms);
    return finish(&s);
}

const front_tool front_console_consumer = {
    "kafka-console-consumer", "This tool helps to read data from Kafka topics and outputs it to standard output.",
    flags, run, NULL};
