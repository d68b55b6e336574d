#include "range.h"

#include <inttypes.h>

#include "client.h"
#include "options.h"
#include "print.h"

enum { POLL_MS = 100 };

void ctl_range_open(ctl_range_reader *r, const char *topic) {
    rd_kafka_conf_t *conf = ctl_records_conf(r->c);
    ctl_records_set(conf, "group.id", "chronik-ctl"); /* librdkafka wants one, and never joins it */
    ctl_records_set(conf, "enable.auto.commit", "false");
    ctl_records_set(conf, "enable.partition.eof", "true");
    ctl_records_set(conf, "auto.offset.reset", "earliest");
    ctl_records_set(conf, "isolation.level", r->committed ? "read_committed" : "read_uncommitted");
    ctl_records_set(conf, "fetch.wait.max.ms", "10");
    r->rk = ctl_records_open(RD_KAFKA_CONSUMER, conf);
    rd_kafka_poll_set_consumer(r->rk);
    ctl_records_know(r->rk, topic, false);
}

static void assign(const ctl_range_reader *r, const ctl_spot *range) {
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, range->topic, range->partition)->offset = range->at;
    const rd_kafka_resp_err_t error = rd_kafka_assign(r->rk, list);
    if (error) ctl_die(CTL_FAILED, "%s", ctl_error(error, NULL));
    rd_kafka_topic_partition_list_destroy(list);
}

static bool is_damage(rd_kafka_resp_err_t error) {
    return error == RD_KAFKA_RESP_ERR_INVALID_MSG || error == RD_KAFKA_RESP_ERR__BAD_MSG ||
           error == RD_KAFKA_RESP_ERR__BAD_COMPRESSION;
}

/* The next record of the range's partition, or its end. A lenient reader also gets damage. */
static rd_kafka_message_t *next_of(const ctl_range_reader *r, const ctl_spot *range) {
    const int64_t until_ms = ctl_now_ms() + ctl_number(r->c, CTL_TIMEOUT, 30, 1, 86400) * 1000;
    while (ctl_now_ms() < until_ms) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(r->rk, POLL_MS);
        if (!m) continue;
        if (!m->err || m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF || (r->lenient && m->rkt && is_damage(m->err))) {
            const ctl_spot from = {.topic = rd_kafka_topic_name(m->rkt), .partition = m->partition};
            if (ctl_spot_compare(&from, range) == 0) return m;
        } else if (m->err != RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED) {
            ctl_die(CTL_FAILED, "%s: %s", range->topic, ctl_error(m->err, rd_kafka_message_errstr(m)));
        }
        rd_kafka_message_destroy(m);
    }
    ctl_die(CTL_FAILED, "%s/%" PRId32 ": no record has arrived: %s", range->topic, range->partition,
            ctl_records_trouble());
}

int64_t ctl_range_read(ctl_range_reader *r, const ctl_spot *range) {
    int64_t count = 0;
    r->damaged = false;
    if (range->at >= range->end) return 0;
    if (!r->rk) ctl_range_open(r, range->topic);
    assign(r, range);
    for (int64_t next = range->at; next < range->end && (!r->most || count < r->most);) {
        rd_kafka_message_t *m = next_of(r, range);
        if (!m->err && m->offset >= next && m->offset < range->end) {
            r->take(r->arg, m);
            count++;
        }
        if (m->offset >= next) next = m->err ? m->offset : m->offset + 1;
        r->damaged = is_damage(m->err);
        if ((m->err && r->committed) || r->damaged) next = range->end;
        rd_kafka_message_destroy(m);
    }
    rd_kafka_assign(r->rk, NULL);
    return count;
}

void ctl_range_close(ctl_range_reader *r) {
    if (!r->rk) return;
    rd_kafka_consumer_close(r->rk);
    rd_kafka_destroy(r->rk);
    r->rk = NULL;
}
