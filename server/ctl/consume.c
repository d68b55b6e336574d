/* Prints records. Without a group, partitions are read from --from to their ends, as they are at the beginning; with one, until its members
 * have come to the ends. Offsets are committed after what they stand for has been written: a record may come twice after a crash, and
 * none is left out. */
#include "consume.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin.h"
#include "client.h"
#include "consume_share.h"
#include "format.h"
#include "options.h"
#include "print.h"
#include "records.h"

enum { POLL_MS = 100, COMMIT_MS = 1000 };

typedef struct part { /* a partition that is read */
    ctl_spot spot;    /* at: behind what has been printed; end: where to stop, if nothing else says so */
    bool done;
} part;

typedef struct consuming {
    const ctl *c;
    rd_kafka_t *rk;
    ctl_format format;
    const char *group;            /* NULL: none */
    bool terminal, follow, waits; /* waits: for the group to share the partitions out */
    bool held;                    /* an open transaction hides records */
    part *parts;
    int part_count;
    int64_t printed, total, committed_ms;
} consuming;

/* With --follow, the hidden records come when the transaction ends. */
static bool ends_at_transactions(const consuming *s) {
    char level[32] = "";
    (void)rd_kafka_conf_get(rd_kafka_conf(s->rk), "isolation.level", level, &(size_t){sizeof level});
    return !s->follow && strcmp(level, "read_committed") == 0;
}

/* ---- without a group ---------------------------------------------------------------------------------------------- */

static void end_at(const ctl *c, const ctl_topics *topics, ctl_spot *spots, const char *until) {
    const ctl_position position = ctl_position_read("--until", until);
    if (*until == '+') ctl_die(CTL_USAGE, "--until takes no %s; --count stops after a number of records", until);
    const ctl_spots ends = ctl_spots_chosen(c, topics, &position);
    ctl_position_check("--until", &position, ends.spots, ends.count);
    for (int i = 0; i < ends.count; i++) spots[i].end = ends.spots[i].at > spots[i].at ? ends.spots[i].at : spots[i].at;
}

static void assign_parts(consuming *s) {
    const char *from = ctl_value(s->c, CTL_FROM);
    const ctl_position position = ctl_position_read("--from", from ? from : s->follow ? "end" : "start");
    const ctl_topics topics = ctl_topics_to_read(s->c->words, s->c->count);
    const ctl_spots chosen = ctl_spots_chosen(s->c, &topics, &position);
    const int count = chosen.count;
    ctl_spot *spots = chosen.spots;
    ctl_position_check("--from", &position, spots, count);
    if (ctl_value(s->c, CTL_UNTIL)) end_at(s->c, &topics, spots, ctl_value(s->c, CTL_UNTIL));
    s->held = ends_at_transactions(s) && ctl_spots_warn_of_held(&chosen);
    s->parts = ctl_alloc((size_t)count, sizeof *s->parts);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(count);
    for (int i = 0; i < count; i++) {
        s->parts[s->part_count++] = (part){spots[i], !s->follow && spots[i].at >= spots[i].end};
        s->total += spots[i].end - spots[i].at;
        if (s->parts[s->part_count - 1].done) continue;
        rd_kafka_topic_partition_list_add(list, spots[i].topic, spots[i].partition)->offset = spots[i].at;
    }
    for (int i = 0; i < topics.count; i++) ctl_records_know(s->rk, topics.topics[i].name, false);
    const rd_kafka_resp_err_t error = rd_kafka_assign(s->rk, list);
    if (error) ctl_die(CTL_FAILED, "%s", ctl_error(error, NULL));
    rd_kafka_topic_partition_list_destroy(list);
}

/* ---- with a group ------------------------------------------------------------------------------------------------- */

/* Commits what has been written. */
static void commit(consuming *s) {
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(s->part_count);
    for (int i = 0; i < s->part_count; i++)
        if (s->parts[i].spot.at >= 0)
            rd_kafka_topic_partition_list_add(list, s->parts[i].spot.topic, s->parts[i].spot.partition)->offset =
                s->parts[i].spot.at;
    if (list->cnt > 0 && fflush(stdout) == 0 && !ferror(stdout)) {
        const rd_kafka_resp_err_t error = rd_kafka_commit(s->rk, list, 0);
        if (error)
            ctl_note("group %s: the offsets of the consumed records were not committed: %s", s->group,
                     ctl_error(error, NULL));
        for (int i = 0; i < s->part_count && !error; i++) s->parts[i].spot.at = -1;
    }
    rd_kafka_topic_partition_list_destroy(list);
    s->committed_ms = ctl_now_ms();
}

static int by_part(const void *a, const void *b) {
    return ctl_spot_compare(&((const part *)a)->spot, &((const part *)b)->spot);
}

static void on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t *list,
                         void *opaque) {
    consuming *s = opaque;
    const bool given = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    if (!given) commit(s);
    s->waits = !given;
    s->part_count = given ? list->cnt : 0;
    s->parts = ctl_alloc((size_t)s->part_count, sizeof *s->parts);
    for (int i = 0; i < s->part_count; i++)
        s->parts[i] = (part){.spot = {.topic = ctl_text("%s", list->elems[i].topic),
                                      .partition = list->elems[i].partition,
                                      .at = -1,
                                      .end = INT64_MAX}};
    ctl_sort(s->parts, s->part_count, sizeof *s->parts, by_part);
    rd_kafka_assign(rk, given ? list : NULL);
    if (given && list->cnt == 0) ctl_note("the other members of group %s have all partitions", s->group);
}

static void subscribe(consuming *s) {
    const ctl_topics topics = ctl_topics_to_read(s->c->words, s->c->count);
    if (ends_at_transactions(s)) {
        ctl_spots all;
        all.spots = ctl_spots_of(&topics, &all.count);
        ctl_spots_find(all.spots, all.count, NULL);
        s->held = ctl_spots_warn_of_held(&all);
    }

    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(topics.count);
    for (int i = 0; i < topics.count; i++)
        rd_kafka_topic_partition_list_add(list, topics.topics[i].name, RD_KAFKA_PARTITION_UA);
    const rd_kafka_resp_err_t error = rd_kafka_subscribe(s->rk, list);
    if (error) ctl_die(CTL_FAILED, "%s", ctl_error(error, NULL));
    rd_kafka_topic_partition_list_destroy(list);
    s->waits = true;
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

static bool is_done(const consuming *s) {
    bool done = !s->follow && !s->waits;
    for (int i = 0; i < s->part_count && done; i++) done = s->parts[i].done;
    return done;
}

static void take(consuming *s, const rd_kafka_message_t *m) {
    const bool at_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    /* librdkafka looks for a coordinator even if no group is used. */
    if (m->err == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED && !s->group) return;
    if (m->err && !at_end) ctl_die(CTL_FAILED, "%s", ctl_error(m->err, rd_kafka_message_errstr(m)));
    const ctl_spot wanted = {.topic = rd_kafka_topic_name(m->rkt), .partition = m->partition};
    part *p = ctl_find(&wanted, s->parts, s->part_count, sizeof *s->parts, by_part);
    if (at_end) {
        if (p) p->done = true;
        return;
    }
    if (!p || (!s->follow && m->offset >= p->spot.end)) { /* it came after the beginning */
        if (p) p->done = true;
        return;
    }
    ctl_format_print(&s->format, m);
    s->printed++;
    p->spot.at = m->offset + 1;
    p->done = m->offset + 1 >= p->spot.end;
    if (!s->terminal) ctl_progress("records", s->printed, s->follow || s->group ? 0 : s->total);
}

static void read_on(consuming *s) {
    const int64_t most = ctl_number(s->c, CTL_COUNT, INT64_MAX, 1, INT64_MAX);
    const int64_t patience_ms = ctl_number(s->c, CTL_TIMEOUT, 30, 1, 86400) * 1000;
    int64_t heard_ms = ctl_now_ms();
    while (!ctl_interrupted && s->printed < most && !is_done(s) && !ferror(stdout)) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(s->rk, 0);
        if (!m) { /* who reads on gets all that there is */
            fflush(stdout);
            m = rd_kafka_consumer_poll(s->rk, POLL_MS);
        }
        if (m) {
            take(s, m);
            rd_kafka_message_destroy(m);
        }
        if (m || s->waits || s->follow) heard_ms = ctl_now_ms();
        if (ctl_now_ms() - heard_ms > patience_ms)
            ctl_die(CTL_FAILED, "no record has arrived for %" PRId64 " s: %s", patience_ms / 1000,
                    ctl_records_trouble());
        if (s->group && ctl_now_ms() - s->committed_ms > COMMIT_MS) commit(s);
    }
}

static rd_kafka_t *open_consumer(consuming *s) {
    const char *from = ctl_value(s->c, CTL_FROM);
    rd_kafka_conf_t *conf = ctl_records_conf(s->c);
    ctl_records_set(conf, "enable.auto.commit", "false");
    ctl_records_set(conf, "enable.partition.eof", "true");
    ctl_records_set(conf, "auto.offset.reset", "earliest");
    if (!s->follow) ctl_records_set(conf, "fetch.wait.max.ms", "50"); /* so soon it is known that there is no more */
    if (!s->terminal && !ctl_value(s->c, CTL_COUNT)) { /* librdkafka pauses for a second when its queue is full */
        ctl_records_set(conf, "queued.min.messages", "1000000");
        ctl_records_set(conf, "queued.max.messages.kbytes", "262144");
    }
    ctl_records_set(conf, "group.id", s->group ? s->group : "chronik-ctl"); /* which librdkafka wants in any case */
    if (s->group && from) {
        const ctl_position position = ctl_position_read("--from", from);
        if (position.kind != CTL_START && position.kind != CTL_END)
            ctl_die(CTL_USAGE,
                    "a new group begins at --from start or --from end; 'chronik-ctl group reset %s --topic %s --to %s' "
                    "sets another place",
                    s->group, s->c->words[0], from);
        if (position.kind == CTL_END) ctl_records_set(conf, "auto.offset.reset", "latest");
    }
    if (s->group) rd_kafka_conf_set_rebalance_cb(conf, on_rebalance);
    rd_kafka_conf_set_opaque(conf, s);
    rd_kafka_t *rk = ctl_records_open(RD_KAFKA_CONSUMER, conf);
    rd_kafka_poll_set_consumer(rk);
    return rk;
}

int ctl_consume(const ctl *c) {
    consuming s = {.c = c,
                   .format = ctl_format_of(c),
                   .group = ctl_value(c, CTL_GROUP),
                   .terminal = isatty(STDOUT_FILENO),
                   .follow = ctl_value(c, CTL_FOLLOW) != NULL,
                   .committed_ms = ctl_now_ms()};
    for (int i = 0; i < c->count; i++)
        if (s.follow && strchr(c->words[i], '%'))
            ctl_die(CTL_USAGE, "-f means --follow here; did you mean --format '%s'?", c->words[i]);
    if (s.group && ctl_value(c, CTL_PARTITION))
        ctl_die(CTL_USAGE, "a group assigns the partitions itself; leave --partition out");
    if (ctl_value(c, CTL_UNTIL) && (s.group || s.follow))
        ctl_die(CTL_USAGE, "--until goes neither with --group nor with --follow");
    if (ctl_value(c, CTL_SHARE))
        return ctl_consume_share(c, &(ctl_range_reader){.c = c, .take = ctl_format_print, .arg = &s.format});
    s.rk = open_consumer(&s);
    if (s.group)
        subscribe(&s);
    else
        assign_parts(&s);
    read_on(&s);
    ctl_progress_end();
    if (s.printed == 0 && s.total > 0 && is_done(&s) && !s.held)
        ctl_note("these offsets have no records: transactions, compaction and recoveries leave gaps. --from also takes "
                 "a time, such as 2h");
    if (s.group) commit(&s);
    rd_kafka_consumer_close(s.rk);
    rd_kafka_destroy(s.rk);
    return ctl_interrupted && !s.follow ? 130 : CTL_OK;
}
