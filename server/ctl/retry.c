/* One pass counts the letters, and a second one produces them. The group GROUP.retry keeps the position among the letters.
 * The second pass goes in steps: it collects records for one partition, sends them, and then commits the position. So a
 * failure loses no record, and doubles those of one step at most. The position lists the skipped letters, and each run
 * begins with them. A step is sent only if the list has room for its outcome.
 *
 * A letter's headers name its source. Any writer of the topic can forge them, so only the group's own partitions count. */
#include "retry.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "group.h"
#include "group_keys.h"
#include "options.h"
#include "platform/base/uuid.h"
#include "preview.h"
#include "print.h"
#include "queue.h"
#include "range.h"
#include "retry_lock.h"
#include "retry_position.h"

#define PREFIX "__dlq.errors."

enum { POLL_MS = 100, STEP_JOBS = 100, STEP_BYTES = 16 << 20, TOPIC_NAME_MAX = 249 };

typedef struct job {
    int64_t letter;    /* its offset */
    void *key, *value; /* may be NULL */
    size_t key_len, value_len;
    rd_kafka_headers_t *headers; /* NULL: the letter has no record to send */
    rd_kafka_resp_err_t error;
} job;

typedef struct retrying {
    const ctl *c;
    ctl_group *keeper; /* of the positions */
    const ctl_topics *letter_topic;
    const char *group;
    ctl_spots sources;
    ctl_spots strangers;           /* other topics that letters name, with their errors */
    int64_t *counts;               /* of letters, for each source */
    ctl_retry_position *positions; /* one for each partition of letters */
    int position_count;
    ctl_retry_position *position; /* the one at hand */
    const ctl_spot *reading;      /* its range at hand */
    bool skipping;                /* the last letter in that range was skipped */
    int list_bytes_max;
    const rd_kafka_message_t *letter;
    ctl_range_reader originals;
    rd_kafka_t *producer;   /* NULL: the pass that counts */
    rd_kafka_t *compressor; /* NULL: it has not been needed */
    struct {
        const ctl_spot *to;
        job jobs[STEP_JOBS];
        int count, most;
        size_t bytes;
    } step;
    int64_t letters, produced;
    bool denied; /* the count has ended at a missing right */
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

/* The topic of a letter without a source, with the broker's error for it. NULL: the letter has no valid name. */
static const ctl_spot *stranger_of(retrying *r, const rd_kafka_headers_t *headers) {
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const void *name;
    size_t len;
    if (rd_kafka_header_get_last(headers, PREFIX "topic", &name, &len) || !name || len == 0 || len > TOPIC_NAME_MAX ||
        strspn(name, legal) != len)
        return NULL;
    for (int i = 0; i < r->strangers.count; i++)
        if (strcmp(r->strangers.spots[i].topic, name) == 0) return &r->strangers.spots[i];
    char *topic = ctl_text("%s", (const char *)name);
    const ctl_topics found = ctl_topics_of(&topic, 1);
    ctl_spots_add(&r->strangers, (ctl_spot){.topic = topic, .error = found.count ? found.topics[0].error : 0});
    return &r->strangers.spots[r->strangers.count - 1];
}

/* The group's offsets leave out the topics that the user may not describe. */
static bool is_denied(const ctl_spot *stranger) {
    return stranger && stranger->error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
}

static const char *why_no_source(const ctl_spot *stranger) {
    if (!stranger) return "it names no topic";
    if (stranger->error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        return ctl_text("its topic %s does not exist; create it, and let the group read it", stranger->topic);
    return ctl_text("its source in topic %s is no partition of the group", stranger->topic);
}

static const char *name_of(const retrying *r, int64_t letter) {
    return ctl_text("letter %s/%" PRId32 "/%" PRId64, r->reading->topic, r->reading->partition, letter);
}

static void note_skip(const retrying *r, int64_t letter, const char *why) {
    ctl_note("%s is skipped: %s", name_of(r, letter), why);
}

static const char *failure_text(const char *topic, int error) {
    return ctl_text("%s: %s%s", topic, ctl_error(error, NULL),
                    error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED
                        ? "; you need WRITE on this topic, and READ for letters without a copy"
                        : "");
}

static _Noreturn void end_at(const retrying *r, int64_t letter, const char *why) {
    ctl_die(CTL_FAILED, "%s; the next retry goes on with %s", why, name_of(r, letter));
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
    ctl_retry_lock_keep();
    for (job *j = jobs; j < jobs + count; j++) {
        if (!j->headers) continue;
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
    while (rd_kafka_outq_len(producer) > 0) {
        rd_kafka_flush(producer, POLL_MS);
        ctl_retry_lock_keep();
    }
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

static bool is_sent(const job *j) { return j->headers && !j->error; }
static bool has_failed(const job *j) { return j->error && !is_refused(j); }

static void need_room(const retrying *r, int64_t next) {
    if (ctl_retry_position_bytes(r->position, next) <= r->list_bytes_max) return;
    ctl_die(CTL_FAILED,
            "the list of skipped letters in %s/%" PRId32 " is full, so the run ends here; mend their causes, raise the "
            "broker's offset.metadata.max.bytes, or give them up for good with --forget-skipped",
            r->reading->topic, r->reading->partition);
}

/* Adds the unsent letters to the list, up to a failure that no sent letter follows. Returns that job, or NULL. */
static const job *list_unsent(retrying *r) {
    const job *end = r->step.jobs + r->step.count, *behind_sent = end;
    while (behind_sent > r->step.jobs && !is_sent(behind_sent - 1)) behind_sent--;
    for (const job *j = r->step.jobs; j < end; j++) {
        if (has_failed(j) && j >= behind_sent) return j;
        if (is_refused(j))
            note_skip(r, j->letter,
                      ctl_text("topic %s refuses its record: %s", r->step.to->topic, ctl_error(j->error, NULL)));
        if (!is_sent(j)) ctl_retry_position_skip(r->position, j->letter, r->skipping);
        r->skipping = !is_sent(j);
        r->produced += is_sent(j);
    }
    return NULL;
}

/* Sends the step, and moves the position to `next`. A failure that is not a record's own ends the program. */
static void send_step(retrying *r, int64_t next) {
    job *const end = r->step.jobs + r->step.count;
    if (r->step.count == 1 && r->step.jobs->headers) need_room(r, next);
    send_jobs(r->producer, r->step.to, r->step.jobs, r->step.count);
    for (job *j = r->step.jobs; j < end; j++)
        if (is_refused(j)) send_alone(r, j);
    const job *stop = list_unsent(r);
    if (stop) next = stop->letter;
    need_room(r, next);
    ctl_retry_position_commit(r->position, r->keeper, next);
    for (job *j = r->step.jobs; j < end; j++) {
        if (has_failed(j)) end_at(r, j->letter, failure_text(r->step.to->topic, j->error));
        free(j->key);
        free(j->value);
        if (j->headers) rd_kafka_headers_destroy(j->headers);
    }
    r->step.count = 0;
    r->step.bytes = 0;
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

/* Kafka's letters have no topic id, and stored ones of Chronik may lack it. Their record is older than they are. */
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

static void count_letter(retrying *r, const ctl_spot *source, const rd_kafka_headers_t *headers) {
    if (r->denied) return;
    const ctl_spot *stranger = source ? NULL : stranger_of(r, headers);
    r->letters++;
    r->denied = is_denied(stranger);
    if (source)
        r->counts[source - r->sources.spots]++;
    else if (r->denied)
        ctl_note("the run will end at %s: %s", name_of(r, r->letter->offset),
                 failure_text(stranger->topic, stranger->error));
    else
        note_skip(r, r->letter->offset, why_no_source(stranger));
}

/* So many letters fit into the list, even if all are skipped. A single letter is checked when it is sent. */
static int step_jobs_max(const retrying *r) {
    const int room = r->list_bytes_max - ctl_retry_position_bytes(r->position, r->letter->offset);
    const int most = room / CTL_POSITION_LETTER_BYTES;
    return most < 1 ? 1 : most < STEP_JOBS ? most : STEP_JOBS;
}

static void retry_letter(retrying *r, const ctl_spot *source, const rd_kafka_headers_t *headers) {
    const int64_t letter = r->letter->offset;
    const ctl_spot *stranger = source ? NULL : stranger_of(r, headers);
    r->letters++;
    if (is_denied(stranger)) {
        send_step(r, letter);
        end_at(r, letter, failure_text(stranger->topic, stranger->error));
    }
    if (r->step.count > 0 &&
        ((source && source != r->step.to) || r->step.count == r->step.most || r->step.bytes >= STEP_BYTES))
        send_step(r, letter);
    if (r->step.count == 0) r->step.most = step_jobs_max(r);
    if (source) r->step.to = source;
    const char *why = source ? restore(r, headers) : NULL;
    if (why) note_skip(r, letter, why);
    if (why || !source) r->step.jobs[r->step.count++] = (job){.letter = letter};
}

static void on_letter(void *arg, const rd_kafka_message_t *m) {
    retrying *r = arg;
    rd_kafka_headers_t *headers;
    if (ctl_interrupted) ctl_die(130, "interrupted; the next retry goes on with the letters that are left");
    ctl_retry_lock_keep();
    if (rd_kafka_message_headers(m, &headers) || !header_is(headers, PREFIX "group", r->group)) return;
    const ctl_spot *source = source_of(r, headers);
    r->letter = m;
    if (r->producer)
        retry_letter(r, source, headers);
    else
        count_letter(r, source, headers);
}

static void need_ends(const ctl_spots *all) {
    ctl_spots_find(all->spots, all->count, NULL);
    for (int i = 0; i < all->count; i++)
        if (all->spots[i].error)
            ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s", all->spots[i].topic, all->spots[i].partition,
                    ctl_error(all->spots[i].error, NULL));
}

static ctl_topics letter_topic(const char *group) {
    static const char option[] = CTL_LETTER_OPTION;
    int count;
    const ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_GROUP, group, &count);
    for (const ctl_setting *s = settings; s < settings + count; s++) {
        if (strcmp(s->name, option) != 0 || !s->value || !*s->value) continue;

        char *const names[] = {ctl_text("%s", s->value)};
        if (ctl_topics_of(names, 1).topics->error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
            ctl_die(CTL_FAILED, "group %s has no dead letters: there is no topic %s, which its option %s names", group,
                    s->value, option);
        return ctl_topics_need(names, 1);
    }
    ctl_die(CTL_FAILED, "group %s has no dead letters: its option %s is not set", group, option);
}

static void load_positions(retrying *r) {
    ctl_spots all, done = ctl_group_committed(r->keeper->name, r->keeper->node);
    all.spots = ctl_spots_of(r->letter_topic, &all.count);
    need_ends(&all);
    ctl_sort(done.spots, done.count, sizeof *done.spots, ctl_spot_compare);
    r->position_count = 0;
    r->positions = ctl_alloc((size_t)all.count, sizeof *r->positions);
    for (const ctl_spot *s = all.spots; s < all.spots + all.count; s++)
        r->positions[r->position_count++] = ctl_retry_position_load(s, ctl_spots_get(&done, s->topic, s->partition));
    free(done.spots);
}

/* No list of former dead-letter topics is stored. These are a queue's default, and those of earlier retries. */
static void note_other_letters(const retrying *r) {
    ctl_spots done = ctl_group_committed(r->keeper->name, r->keeper->node);
    ctl_sort(done.spots, done.count, sizeof *done.spots, ctl_spot_compare);
    const char *usual = ctl_text("dlq.%s", r->group);
    const ctl_topics all = ctl_topics_all();

    for (ctl_topic *t = all.topics; t < all.topics + all.count; t++) {
        if (strcmp(t->name, r->letter_topic->topics->name) == 0) continue;
        if (strcmp(t->name, usual) != 0 && !ctl_spots_get(&done, t->name, 0)) continue;

        int count;
        ctl_spot *spots = ctl_spots_of(&(ctl_topics){.topics = t, .count = 1}, &count);
        ctl_spots_find(spots, count, NULL);

        int64_t letters = 0;
        for (const ctl_spot *s = spots; s < spots + count; s++) {
            const ctl_spot *retried = ctl_spots_get(&done, s->topic, s->partition);
            const bool is_within = retried && retried->at > s->start && retried->at <= s->end;
            if (!s->error) letters += s->end - (is_within ? retried->at : s->start);
        }
        if (letters > 0)
            ctl_note("this leaves out %s in %s, since the group's " CTL_LETTER_OPTION " names another topic",
                     ctl_counted(letters, "letter"), t->name);
    }
    free(done.spots);
}

static ctl_spot *new_letters(const ctl_retry_position *p) { return &p->due.spots[p->due.count - 1]; }

/* Another retry may have moved the positions since the preview. Letters that the preview lacked stay for the next run. */
static void lock_positions(retrying *r) {
    const ctl_retry_position *previewed = r->positions;
    ctl_retry_lock(r->keeper, new_letters(previewed)->topic);
    load_positions(r);

    for (int i = 0; i < r->position_count; i++) {
        ctl_spot *range = new_letters(&r->positions[i]);
        const int64_t end = new_letters(&previewed[i])->end;
        if (end < range->end) range->end = end > range->at ? end : range->at;
    }
}

/* A missing right on the keeper shows here, before any record is produced. */
static void commit_unchanged(const retrying *r) {
    for (int i = 0; i < r->position_count; i++) ctl_retry_position_commit(&r->positions[i], r->keeper, 0);
}

static void read_letters(const ctl *c, retrying *r) {
    ctl_range_reader reader = {.c = c, .take = on_letter, .arg = r};
    for (r->position = r->positions; r->position < r->positions + r->position_count; r->position++) {
        const ctl_spots *due = &r->position->due;
        for (r->reading = due->spots; r->reading < due->spots + due->count; r->reading++) {
            r->skipping = false;
            ctl_range_read(&reader, r->reading);
            if (r->producer && r->reading->at < r->reading->end) send_step(r, r->reading->end);
        }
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

static int forget_skipped(const ctl *c, retrying *r) {
    ctl_table *t = ctl_table_new("topic|#partition|#first|#last");
    int ranges = 0;
    for (int i = 0; i < r->position_count; i++) {
        ctl_spots *due = &r->positions[i].due;
        for (; due->count > 1; due->spots++, due->count--, ranges++) {
            ctl_cell(t, "%s", due->spots->topic);
            ctl_cell_number(t, true, due->spots->partition);
            ctl_cell_number(t, true, due->spots->at);
            ctl_cell_number(t, true, due->spots->end - 1);
        }
    }
    ctl_table_print(t, NULL);
    if (ctl_value(c, CTL_DRY_RUN)) return CTL_OK;
    if (ranges > 0) ctl_confirm(c, "Give up these skipped letters, so that no retry ever sends them");

    const ctl_retry_position *previewed = r->positions;
    lock_positions(r);
    for (int i = 0; i < r->position_count; i++) {
        ctl_spots *due = &r->positions[i].due;
        for (; due->count > 1 && due->spots->end <= new_letters(&previewed[i])->at; due->count--) due->spots++;
    }
    commit_unchanged(r);
    ctl_retry_unlock();
    return CTL_OK;
}

static int retry_all(const ctl *c, retrying *r) {
    r->counts = ctl_alloc((size_t)r->sources.count, sizeof *r->counts);
    need_ends(&r->sources);
    ctl_preview_watch_spots(c, &r->sources);
    read_letters(c, r);
    preview(r);
    if (r->letters == 0 || ctl_value(c, CTL_DRY_RUN)) return r->denied ? CTL_FAILED : CTL_OK;
    ctl_confirm(c, "Produce these records again, for all readers of their topics");

    const int64_t previewed = r->letters;
    lock_positions(r);
    r->letters = 0;
    r->list_bytes_max = ctl_retry_position_probe(r->positions, r->keeper);
    commit_unchanged(r);
    r->producer = open_producer(c, "none");
    read_letters(c, r);
    ctl_retry_unlock();

    rd_kafka_destroy(r->producer);
    if (r->compressor) rd_kafka_destroy(r->compressor);

    if (r->letters != previewed)
        ctl_note("sent %s in place of the %" PRId64 " above; another retry or a deletion has taken the others",
                 ctl_counted(r->produced, "letter"), previewed);
    if (r->produced == r->letters) return CTL_OK;
    ctl_note("skipped %s; each retry tries skipped letters again, until --forget-skipped gives them up for good",
             ctl_counted(r->letters - r->produced, "letter"));
    return CTL_FAILED;
}

int ctl_group_retry(const ctl *c) {
    const bool means_letters = ctl_value(c, CTL_OUT_OF_ORDER) || ctl_value(c, CTL_FORGET_SKIPPED);
    const bool has_choice = ctl_value(c, CTL_KEY) || ctl_value(c, CTL_TOPIC) || ctl_value(c, CTL_PARTITION) ||
                            ctl_value(c, CTL_RECORD_OFFSET);
    if (means_letters && has_choice)
        ctl_die(CTL_USAGE, "--key, --topic, --partition and --offset choose stopped keys, and not dead letters");
    if (has_choice || (!means_letters && ctl_keys_are_meant(c))) return ctl_keys_retry(c);

    const ctl_group g = ctl_members_ask(c->words[0]);
    if (!g.share) ctl_die(CTL_FAILED, "there is no share group %s; only share groups have dead letters", g.name);
    const ctl_topics topic = letter_topic(g.name);
    ctl_group keeper = ctl_members_ask(ctl_text("%s.retry", g.name));
    retrying r = {.c = c, .keeper = &keeper, .letter_topic = &topic, .group = g.name};
    (void)ctl_preview_watch_topics(c, &topic);
    load_positions(&r);
    if (ctl_value(c, CTL_FORGET_SKIPPED)) return forget_skipped(c, &r);
    note_other_letters(&r);
    r.sources = ctl_queue_offsets(g.name, g.node);
    r.originals = (ctl_range_reader){.c = c, .take = on_original, .arg = &r, .lenient = true};
    return retry_all(c, &r);
}
