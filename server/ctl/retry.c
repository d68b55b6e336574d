/* One pass counts the letters, and a second one produces them. The group GROUP.retry keeps the position among the letters.
 * The second pass goes in steps: it collects records for one partition, sends them, and then commits the position. So a
 * failure loses no record, and doubles those of one step at most.
 *
 * A letter's headers name its source. Any writer of the topic can forge them, so only the group's own partitions count. */
#include "retry.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/uuid.h"
#include "client.h"
#include "group.h"
#include "options.h"
#include "print.h"
#include "queue.h"
#include "range.h"

#define PREFIX "__dlq.errors."

enum { POLL_MS = 100, STEP_JOBS = 100, STEP_BYTES = 16 << 20 };

typedef struct job {
    int64_t letter;    /* its offset */
    void *key, *value; /* may be NULL */
    size_t key_len, value_len;
    rd_kafka_headers_t *headers;
    rd_kafka_resp_err_t error;
} job;

typedef struct retrying {
    const ctl *c;
    const ctl_group *position;
    const char *group;
    ctl_spots sources;
    int64_t *counts;         /* of letters, for each source */
    const ctl_spot *reading; /* the partition of the letters at hand */
    const rd_kafka_message_t *letter;
    ctl_range_reader originals;
    rd_kafka_t *producer;   /* NULL: the pass that counts */
    rd_kafka_t *compressor; /* NULL: it has not been needed */
    struct {
        const ctl_spot *to;
        job jobs[STEP_JOBS];
        int count;
        size_t bytes;
    } step;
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

static void skip(const char *topic, int32_t partition, int64_t offset, const char *why) {
    ctl_note("letter %s/%" PRId32 "/%" PRId64 " is skipped: %s", topic, partition, offset, why);
}

/* ---- sending a step --------------------------------------------------------------------------------------------- */

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    (void)rk, (void)opaque;
    ((job *)m->_private)->error = m->err;
}

static rd_kafka_t *open_producer(const ctl *c, const char *codec) {
    rd_kafka_conf_t *conf = ctl_records_conf(c);
    ctl_records_set(conf, "acks", "all");
    ctl_records_set(conf, "compression.type", codec);
    ctl_records_set(conf, "message.max.bytes", "1000000000"); /* the topic's limit decides */
    ctl_records_set(conf, "message.timeout.ms", ctl_text("%" PRId64, ctl_number(c, CTL_TIMEOUT, 30, 1, 86400) * 1000));
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    return ctl_records_open(RD_KAFKA_PRODUCER, conf);
}

static void send_jobs(rd_kafka_t *producer, const ctl_spot *to, job *jobs, int count) {
    for (job *j = jobs; j < jobs + count; j++) {
        rd_kafka_headers_t *headers = rd_kafka_headers_copy(j->headers);
        const rd_kafka_vu_t fields[] = {{RD_KAFKA_VTYPE_TOPIC, {.cstr = to->topic}},
                                        {RD_KAFKA_VTYPE_PARTITION, {.i32 = to->partition}},
                                        {RD_KAFKA_VTYPE_KEY, {.mem = {j->key, j->key_len}}},
                                        {RD_KAFKA_VTYPE_VALUE, {.mem = {j->value, j->value_len}}},
                                        {RD_KAFKA_VTYPE_HEADERS, {.headers = headers}},
                                        {RD_KAFKA_VTYPE_OPAQUE, {.ptr = j}}};
        rd_kafka_error_t *error = rd_kafka_produceva(producer, fields, sizeof fields / sizeof *fields);
        if (!error) continue;
        j->error = rd_kafka_error_code(error);
        rd_kafka_error_destroy(error);
        rd_kafka_headers_destroy(headers);
    }
    while (rd_kafka_outq_len(producer) > 0) rd_kafka_flush(producer, POLL_MS);
}

/* The topic has refused the record itself, or another one in its batch. */
static bool is_refused(const job *j) {
    return j->error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || j->error == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE ||
           j->error == RD_KAFKA_RESP_ERR_INVALID_RECORD || j->error == RD_KAFKA_RESP_ERR_INVALID_MSG;
}

/* A record may have fitted only because its producer had compressed it. Every consumer reads gzip. */
static void send_alone(retrying *r, job *j) {
    if (!r->compressor) r->compressor = open_producer(r->c, "gzip");
    send_jobs(r->compressor, r->step.to, j, 1);
}

static void commit(const retrying *r, int64_t next) {
    ctl_spot position = *r->reading;
    position.at = next;
    ctl_group_commit(r->position, &(ctl_spots){&position, 1});
}

/* Sends the step, and moves the position to `next`. A failure that is not a record's own ends the program. */
static void send_step(retrying *r, int64_t next) {
    const ctl_spot *to = r->step.to;
    send_jobs(r->producer, to, r->step.jobs, r->step.count);
    for (job *j = r->step.jobs; j < r->step.jobs + r->step.count; j++) {
        if (is_refused(j)) send_alone(r, j);
        if (is_refused(j)) {
            skip(r->reading->topic, r->reading->partition, j->letter,
                 ctl_text("topic %s refuses its record: %s", to->topic, ctl_error(j->error, NULL)));
        } else if (j->error) {
            commit(r, j->letter);
            ctl_die(CTL_FAILED, "%s: %s; the next retry goes on with letter %s/%" PRId32 "/%" PRId64, to->topic,
                    ctl_error(j->error, NULL), r->reading->topic, r->reading->partition, j->letter);
        }
        r->produced += !j->error;
        free(j->key);
        free(j->value);
        rd_kafka_headers_destroy(j->headers);
    }
    r->step.count = 0;
    r->step.bytes = 0;
    commit(r, next);
}

/* ---- the record of a letter ------------------------------------------------------------------------------------- */

static void *copy_of(const void *bytes, size_t len) { return bytes ? memcpy(ctl_alloc(len + 1, 1), bytes, len) : NULL; }

static void add_job(retrying *r, const rd_kafka_message_t *m) {
    r->step.jobs[r->step.count++] = (job){.letter = r->letter->offset,
                                          .key = copy_of(m->key, m->key_len),
                                          .value = copy_of(m->payload, m->len),
                                          .key_len = m->key_len,
                                          .value_len = m->len,
                                          .headers = own_headers(m)};
    r->step.bytes += m->key_len + m->len;
}

static bool has_topic_id(const rd_kafka_message_t *letter) {
    rd_kafka_headers_t *headers;
    const void *value;
    size_t len;
    return !rd_kafka_message_headers(letter, &headers) &&
           !rd_kafka_header_get_last(headers, PREFIX "topic.id", &value, &len);
}

static bool is_of_topic(const rd_kafka_headers_t *headers, const ctl_spot *source) {
    char text[CNK_UUID_TEXT_SIZE];
    cnk_uuid id;
    memcpy(id.bytes, source->topic_id, sizeof id.bytes);
    cnk_uuid_format(&id, text);
    return header_is(headers, PREFIX "topic.id", text);
}

/* Letters of Kafka and of earlier releases have no topic id. Their record is older than they are. */
static void on_original(void *arg, const rd_kafka_message_t *m) {
    retrying *r = arg;
    if (has_topic_id(r->letter) || rd_kafka_message_timestamp(m, NULL) <= rd_kafka_message_timestamp(r->letter, NULL))
        add_job(r, m);
}

/* Adds the letter's copy to the step, or else the original. Returns NULL, or the reason why there is neither. */
static const char *restore(retrying *r, const rd_kafka_headers_t *headers) {
    static const char deleted[] = "it has no copy, and its record is deleted";
    const ctl_spot *source = r->step.to;
    const int64_t offset = header_number(headers, PREFIX "offset");
    const int before = r->step.count;
    if (r->letter->key || r->letter->payload) {
        add_job(r, r->letter);
        return NULL;
    }
    if (has_topic_id(r->letter) && !is_of_topic(headers, source))
        return "it has no copy, and its topic has been deleted and made again";
    if (offset < source->start || offset >= source->end) return deleted;
    const ctl_spot one = {.topic = source->topic, .partition = source->partition, .at = offset, .end = offset + 1};
    if (ctl_range_read(&r->originals, &one) == 0)
        return r->originals.damaged ? "it has no copy, and its record is damaged" : deleted;
    return r->step.count > before ? NULL : "it has no copy, and the record at its offset is newer than the letter";
}

/* ---- the two passes --------------------------------------------------------------------------------------------- */

static void count_letter(retrying *r, const ctl_spot *source) {
    r->letters++;
    if (source)
        r->counts[source - r->sources.spots]++;
    else
        skip(r->reading->topic, r->reading->partition, r->letter->offset, "its source is no partition of the group");
}

static void retry_letter(retrying *r, const ctl_spot *source, const rd_kafka_headers_t *headers) {
    if (r->step.count > 0 && (source != r->step.to || r->step.count == STEP_JOBS || r->step.bytes >= STEP_BYTES))
        send_step(r, r->letter->offset);
    r->step.to = source;
    const char *why = restore(r, headers);
    if (why) skip(r->reading->topic, r->reading->partition, r->letter->offset, why);
}

static void on_letter(void *arg, const rd_kafka_message_t *m) {
    retrying *r = arg;
    rd_kafka_headers_t *headers;
    if (ctl_interrupted) ctl_die(130, "interrupted; the next retry goes on with the letters that are left");
    if (rd_kafka_message_headers(m, &headers) || !header_is(headers, PREFIX "group", r->group)) return;
    const ctl_spot *source = source_of(r, headers);
    r->letter = m;
    if (!r->producer)
        count_letter(r, source);
    else if (source)
        retry_letter(r, source, headers);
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
    for (r->reading = letters->spots; r->reading < letters->spots + letters->count; r->reading++) {
        ctl_range_read(&reader, r->reading);
        if (r->producer && r->reading->at < r->reading->end) send_step(r, r->reading->end);
    }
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
    retrying r = {.c = c, .position = &position, .group = g.name, .sources = ctl_queue_offsets(g.name, g.node)};
    r.originals = (ctl_range_reader){.c = c, .take = on_original, .arg = &r, .lenient = true};
    r.counts = ctl_alloc((size_t)r.sources.count, sizeof *r.counts);
    need_ends(&r.sources);
    read_letters(c, &r, &letters);
    preview(&r);
    if (r.letters == 0 || ctl_value(c, CTL_DRY_RUN)) return CTL_OK;
    ctl_confirm(c, "Produce these records again, for all readers of their topics");
    ctl_group_commit(&position, &letters); /* a missing right shows before any record is produced */
    r.producer = open_producer(c, "none");
    read_letters(c, &r, &letters);
    rd_kafka_destroy(r.producer);
    if (r.compressor) rd_kafka_destroy(r.compressor);
    return r.produced == r.letters ? CTL_OK : CTL_FAILED;
}
