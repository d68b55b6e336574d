/* One pass counts the letters, and a second one produces them. The group GROUP.retry keeps the position among the letters.
 * It is committed after the records are acknowledged, so a failure may double a record and loses none.
 *
 * A letter's headers name its source. Any writer of the topic can forge them, so only the group's own partitions count. */
#include "retry.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "group.h"
#include "options.h"
#include "print.h"
#include "queue.h"
#include "range.h"

#define PREFIX "__dlq.errors."

enum { POLL_MS = 100, UNSENT_MAX = 100 };

typedef struct retrying {
    const char *group;
    ctl_spots sources;
    int64_t *counts;        /* of letters, for each source */
    const ctl_spot *source; /* of the letter at hand */
    ctl_range_reader originals;
    rd_kafka_t *producer; /* NULL: the pass that counts */
    int64_t letters, produced;
} retrying;

static bool header_is(const rd_kafka_headers_t *headers, const char *name, const char *text) {
    const void *value;
    size_t len;
    return !rd_kafka_header_get_last(headers, name, &value, &len) && value && len == strlen(text) &&
           memcmp(value, text, len) == 0;
}

/* -1: it has none. librdkafka ends each value with a NUL. */
static int64_t header_number(const rd_kafka_headers_t *headers, const char *name) {
    const void *value;
    size_t len;
    char *end;
    if (rd_kafka_header_get_last(headers, name, &value, &len) || !value || len == 0) return -1;
    const int64_t number = strtoll(value, &end, 10);
    return *end ? -1 : number;
}

static const ctl_spot *source_of(const retrying *r, const rd_kafka_headers_t *headers) {
    const int64_t partition = header_number(headers, PREFIX "partition");
    for (int i = 0; i < r->sources.count; i++) {
        const ctl_spot *s = &r->sources.spots[i];
        if (s->partition == partition && header_is(headers, PREFIX "topic", s->topic)) return s;
    }
    return NULL;
}

static rd_kafka_headers_t *own_headers(const rd_kafka_message_t *m) {
    rd_kafka_headers_t *from, *to = rd_kafka_headers_new(0);
    const char *name;
    const void *value;
    size_t len;
    if (rd_kafka_message_headers(m, &from)) return to;
    for (size_t i = 0; !rd_kafka_header_get_all(from, i, &name, &value, &len); i++)
        if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) rd_kafka_header_add(to, name, -1, value, (ssize_t)len);
    return to;
}

static void produce(void *arg, const rd_kafka_message_t *m) {
    retrying *r = arg;
    const rd_kafka_vu_t fields[] = {{RD_KAFKA_VTYPE_TOPIC, {.cstr = r->source->topic}},
                                    {RD_KAFKA_VTYPE_PARTITION, {.i32 = r->source->partition}},
                                    {RD_KAFKA_VTYPE_MSGFLAGS, {.i = RD_KAFKA_MSG_F_COPY}},
                                    {RD_KAFKA_VTYPE_KEY, {.mem = {m->key, m->key_len}}},
                                    {RD_KAFKA_VTYPE_VALUE, {.mem = {m->payload, m->len}}},
                                    {RD_KAFKA_VTYPE_HEADERS, {.headers = own_headers(m)}}};
    const rd_kafka_error_t *error = rd_kafka_produceva(r->producer, fields, sizeof fields / sizeof *fields);
    if (error) ctl_die(CTL_FAILED, "%s: %s", r->source->topic, rd_kafka_error_string(error));
    while (rd_kafka_outq_len(r->producer) >= UNSENT_MAX) rd_kafka_poll(r->producer, POLL_MS);
    r->produced++;
}

/* Produces the letter's copy, or else the original. False: there is neither. */
static bool restore(retrying *r, const rd_kafka_message_t *m, int64_t offset) {
    if (m->key || m->payload) {
        produce(r, m);
        return true;
    }
    if (offset < r->source->start || offset >= r->source->end) return false;
    const ctl_spot one = {
        .topic = r->source->topic, .partition = r->source->partition, .at = offset, .end = offset + 1};
    return ctl_range_read(&r->originals, &one) == 1;
}

static void on_letter(void *arg, const rd_kafka_message_t *m) {
    retrying *r = arg;
    rd_kafka_headers_t *headers;
    if (ctl_interrupted) ctl_die(130, "interrupted; the next retry begins with the same letters");
    if (rd_kafka_message_headers(m, &headers) || !header_is(headers, PREFIX "group", r->group)) return;
    r->source = source_of(r, headers);
    if (r->producer && r->source && restore(r, m, header_number(headers, PREFIX "offset"))) return;
    if (!r->producer) r->letters++;
    if (!r->producer && r->source)
        r->counts[r->source - r->sources.spots]++;
    else if (!r->producer || r->source)
        ctl_note("letter %s/%" PRId32 "/%" PRId64 " is skipped: %s", rd_kafka_topic_name(m->rkt), m->partition,
                 m->offset,
                 r->source ? "it has no copy, and its record is deleted" : "its source is no partition of the group");
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    (void)rk, (void)opaque;
    if (m->err)
        ctl_die(CTL_FAILED, "%s: %s; the next retry begins with the same letters", rd_kafka_topic_name(m->rkt),
                ctl_error(m->err, NULL));
}

static rd_kafka_t *open_producer(const ctl *c) {
    rd_kafka_conf_t *conf = ctl_records_conf(c);
    ctl_records_set(conf, "acks", "all");
    ctl_records_set(conf, "message.max.bytes", "1000000000"); /* the topic's limit decides */
    ctl_records_set(conf, "message.timeout.ms", ctl_text("%" PRId64, ctl_number(c, CTL_TIMEOUT, 30, 1, 86400) * 1000));
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    return ctl_records_open(RD_KAFKA_PRODUCER, conf);
}

static void need_ends(const ctl_spots *all) {
    ctl_spots_find(all->spots, all->count, NULL);
    for (int i = 0; i < all->count; i++)
        if (all->spots[i].error)
            ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s", all->spots[i].topic, all->spots[i].partition,
                    ctl_error(all->spots[i].error, NULL));
}

static ctl_topics letter_topic(const char *group) {
    static const char option[] = "errors.deadletterqueue.topic.name";
    int count;
    const ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_GROUP, group, &count);
    for (const ctl_setting *s = settings; s < settings + count; s++)
        if (strcmp(s->name, option) == 0 && s->value && *s->value)
            return ctl_topics_need((char *[]){ctl_text("%s", s->value)}, 1);
    ctl_die(CTL_FAILED, "group %s has no dead letters: its option %s is not set", group, option);
}

static ctl_spots new_letters(const ctl_topics *topic, const ctl_group *position) {
    ctl_spots all, done = ctl_group_committed(position->name, position->node);
    all.spots = ctl_spots_of(topic, &all.count);
    need_ends(&all);
    ctl_sort(done.spots, done.count, sizeof *done.spots, ctl_spot_compare);
    for (ctl_spot *s = all.spots; s < all.spots + all.count; s++) {
        const ctl_spot *old = ctl_find(s, done.spots, done.count, sizeof *s, ctl_spot_compare);
        s->at = old && old->at > s->start && old->at <= s->end ? old->at : s->start;
    }
    return all;
}

static void read_letters(const ctl *c, retrying *r, const ctl_spots *letters) {
    ctl_range_reader reader = {.c = c, .take = on_letter, .arg = r};
    for (int i = 0; i < letters->count; i++) ctl_range_read(&reader, &letters->spots[i]);
    ctl_range_close(&reader);
    ctl_range_close(&r->originals);
}

static void preview(const retrying *r) {
    ctl_table *t = ctl_table_new("topic|#partition|#letters");
    for (int i = 0; i < r->sources.count; i++) {
        if (r->counts[i] == 0) continue;
        ctl_cell(t, "%s", r->sources.spots[i].topic);
        ctl_cell_number(t, true, r->sources.spots[i].partition);
        ctl_cell_number(t, true, r->counts[i]);
    }
    ctl_table_print(t, NULL);
}

int ctl_group_retry(const ctl *c) {
    const ctl_group g = ctl_members_ask(c->words[0]);
    if (!g.share) ctl_die(CTL_FAILED, "there is no share group %s; only share groups have dead letters", g.name);
    const ctl_topics topic = letter_topic(g.name);
    const ctl_group position = ctl_members_ask(ctl_text("%s.retry", g.name));
    const ctl_spots letters = new_letters(&topic, &position);
    retrying r = {.group = g.name, .sources = ctl_queue_offsets(g.name, g.node)};
    r.originals = (ctl_range_reader){.c = c, .take = produce, .arg = &r};
    r.counts = ctl_alloc((size_t)r.sources.count, sizeof *r.counts);
    need_ends(&r.sources);
    read_letters(c, &r, &letters);
    preview(&r);
    if (r.letters == 0 || ctl_value(c, CTL_DRY_RUN)) return CTL_OK;
    ctl_confirm(c, "Produce these records again, for all readers of their topics");
    ctl_group_commit(&position, &letters); /* a missing right shows before any record is produced */
    r.producer = open_producer(c);
    read_letters(c, &r, &letters);
    while (rd_kafka_outq_len(r.producer) > 0) rd_kafka_flush(r.producer, POLL_MS);
    rd_kafka_destroy(r.producer);
    for (int i = 0; i < letters.count; i++) letters.spots[i].at = letters.spots[i].end;
    ctl_group_commit(&position, &letters);
    return r.produced == r.letters ? CTL_OK : CTL_FAILED;
}
