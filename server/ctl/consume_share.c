/* The assigned partitions take turns. A turn is one share session: it locks offsets, prints their records, and accepts
 * them once they are written. librdkafka 2.0 has no share consumer and no call that decodes a batch, so it reads the
 * locked offsets with a fetch of its own.
 *
 * Kafka's protocol cannot give a record back without using an attempt. So the output is probed before each turn, the first
 * turn takes one record, and a failure names the records that it has cost an attempt. */
#include "consume_share.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/rand.h>

#include "base/uuid.h"
#include "client.h"
#include "options.h"
#include "output.h"
#include "print.h"
#include "queue.h"

enum { RECORDS_MAX = 500, GROWTH = 4, BYTES_MAX = 1 << 20, ROUND_MS = 200, HEARTBEAT_MS = 1000, IDLE_MS = 2000 };
enum { OPENS = 0, CLOSES = -1, ACCEPT = 1, RECORD_LIMIT = 1, FENCED_MEMBER_EPOCH = 110 };

typedef struct member {
    const char *group;
    char id[CNK_UUID_TEXT_SIZE];
    int32_t node, epoch;
    ctl_topics topics;
    ctl_spots assigned;
    ctl_range_reader *reader;
    int64_t wanted, heartbeat_ms; /* records still to print; the last heartbeat */
    int32_t turn_records;         /* the most that the next turn takes */
    bool failed, output_broken;
} member;

static wire_request begin(const member *m, wire_api api, int32_t epoch) {
    wire_request q = ctl_request(api);
    wire_text(&q, m->group);
    wire_text(&q, m->id);
    wire_i32(&q, epoch);
    return q;
}

static int read_error(wire_answer *a) {
    const int error = wire_get_i16(a);
    wire_get_text(a);
    return error;
}

/* ---- the group ---------------------------------------------------------------------------------------------------- */

/* The assignment has ids of topics. The group's offsets give their names. */
static void take_assignment(member *m, wire_answer *a) {
    const ctl_spots all = ctl_queue_offsets(m->group, m->node);
    m->assigned.count = 0;
    for (int topics = wire_get_count(a); topics > 0; topics--) {
        const unsigned char *id = wire_get_uuid(a);
        for (int n = wire_get_count(a); n > 0; n--) {
            const int32_t partition = wire_get_i32(a);
            for (int i = 0; i < all.count; i++)
                if (all.spots[i].partition == partition && memcmp(all.spots[i].topic_id, id, WIRE_UUID_BYTES) == 0)
                    ctl_spots_add(&m->assigned, all.spots[i]);
        }
        wire_get_end(a);
    }
    free(all.spots);
}

/* False: it has to be repeated. */
static bool try_heartbeat(member *m, int64_t *began) {
    wire_request q = begin(m, WIRE_SHARE_HEARTBEAT, m->epoch);
    wire_text(&q, NULL); /* its rack */
    wire_count(&q, m->epoch == OPENS ? m->topics.count : -1);
    for (int i = 0; m->epoch == OPENS && i < m->topics.count; i++) wire_text(&q, m->topics.topics[i].name);
    wire_end(&q);
    wire_answer a = ctl_ask(m->node, &q);
    wire_get_i32(&a); /* throttled for so long */
    int error = wire_get_i16(&a);
    const char *message = wire_get_text(&a);
    const bool expelled = error == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID || error == FENCED_MEMBER_EPOCH;
    if (m->epoch == CLOSES && (!error || expelled)) {
        error = 0;
    } else if (!error) {
        wire_get_text(&a); /* its id */
        m->epoch = wire_get_i32(&a);
        wire_get_i32(&a); /* the interval */
        if (wire_get_i8(&a) >= 0) take_assignment(m, &a);
    } else if (expelled && m->epoch != OPENS) {
        m->epoch = OPENS;
    } else if (!ctl_again(error, began)) {
        ctl_die(CTL_FAILED, "group %s: %s", m->group, ctl_error(error, message));
    }
    free(a.data);
    return error == 0;
}

static void heartbeat(member *m) {
    for (int64_t began = 0; !try_heartbeat(m, &began);) m->node = ctl_coordinator(m->group);
    m->heartbeat_ms = ctl_now_ms();
}

/* ---- one turn ----------------------------------------------------------------------------------------------------- */

static void put_partition(wire_request *q, const ctl_spot *s, const ctl_spots *accepted) {
    wire_i8(q, 0); /* it renews no lock */
    wire_count(q, 1);
    wire_uuid(q, s->topic_id);
    wire_count(q, 1);
    wire_i32(q, s->partition);
    wire_count(q, accepted->count);
    for (int i = 0; i < accepted->count; i++) {
        wire_i64(q, accepted->spots[i].at);
        wire_i64(q, accepted->spots[i].end - 1);
        wire_count(q, 1);
        wire_i8(q, ACCEPT);
        wire_end(q);
    }
    wire_end(q);
    wire_end(q);
}

/* Reads an answer up to its partition's error. True: there is none, and the partition's other fields follow. */
static bool read_partition(wire_answer *a, int *ret_error) {
    wire_get_i32(a); /* throttled for so long */
    *ret_error = read_error(a);
    wire_get_i32(a); /* the time of a lock */
    if (*ret_error || wire_get_count(a) == 0) return false;
    wire_get_uuid(a);
    if (wire_get_count(a) == 0) return false;
    wire_get_i32(a);
    *ret_error = read_error(a);
    return *ret_error == 0;
}

/* `answer` of each range is its highest delivery count. */
static void read_locked(wire_answer *a, ctl_spot range, ctl_spots *to) {
    size_t len;
    read_error(a);   /* of acknowledgements */
    wire_skip(a, 8); /* the leader */
    wire_get_end(a);
    wire_get_bytes(a, &len); /* the batches */
    for (int n = wire_get_count(a); n > 0; n--) {
        range.at = wire_get_i64(a);
        range.end = wire_get_i64(a) + 1;
        range.answer = wire_get_i16(a);
        wire_get_end(a);
        if (to->count == 0 || to->spots[to->count - 1].end != range.at) ctl_spots_add(to, range);
        ctl_spot *last = &to->spots[to->count - 1];
        last->end = range.end;
        if (range.answer > last->answer) last->answer = range.answer;
    }
}

static int lock(const member *m, int32_t leader, const ctl_spot *s, ctl_spots *locked) {
    const int32_t most = m->wanted < m->turn_records ? (int32_t)m->wanted : m->turn_records;
    int error;
    if (leader < 0) return RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    wire_request q = begin(m, WIRE_SHARE_FETCH, OPENS);
    wire_i32(&q, 1 + ROUND_MS / m->assigned.count);
    wire_i32(&q, 1); /* bytes at least */
    wire_i32(&q, BYTES_MAX);
    wire_i32(&q, most);
    wire_i32(&q, most); /* in one range */
    wire_i8(&q, RECORD_LIMIT);
    put_partition(&q, s, locked);
    wire_count(&q, 0); /* forgotten topics */
    wire_end(&q);
    wire_answer a = ctl_ask(leader, &q);
    if (read_partition(&a, &error)) read_locked(&a, *s, locked);
    free(a.data);
    return error;
}

static bool accept_all(const member *m, int32_t leader, const ctl_spot *s, const ctl_spots *locked) {
    int error;
    wire_request q = begin(m, WIRE_SHARE_ACKNOWLEDGE, CLOSES);
    put_partition(&q, s, locked);
    wire_end(&q);
    wire_answer a = ctl_ask(leader, &q);
    read_partition(&a, &error);
    free(a.data);
    if (error)
        ctl_note("%s/%" PRId32 ": printed records were not accepted, and may come again: %s", s->topic, s->partition,
                 ctl_error(error, NULL));
    return error == 0;
}

/* -1: none */
static int32_t leader_of(member *m, const ctl_spot *s, bool anew) {
    for (ctl_topic *t = m->topics.topics; t < m->topics.topics + m->topics.count; t++) {
        if (strcmp(t->name, s->topic) != 0) continue;
        if (anew) *t = ctl_topics_need((char *[]){ctl_text("%s", t->name)}, 1).topics[0];
        if (s->partition >= 0 && s->partition < t->count) return t->partitions[s->partition].leader;
    }
    return -1;
}

/* The note for the case that these records are not accepted. The caller frees it. */
static char *describe_cost(const ctl_spots *locked) {
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    if (!f) ctl_die(CTL_FAILED, "out of memory");
    fputs("these records have used an attempt:", f);
    for (const ctl_spot *s = locked->spots; s < locked->spots + locked->count; s++) {
        const bool several = s->end - 1 > s->at;
        fprintf(f, "%s %s/%" PRId32 "/%" PRId64, s > locked->spots ? "," : "", s->topic, s->partition, s->at);
        if (several) fprintf(f, " to %" PRId64, s->end - 1);
        fprintf(f, " (delivery %" PRId64 "%s)", s->answer, several ? " at most" : "");
    }
    fputs("; the group gives a record up after share.delivery.count.limit attempts", f);
    if (fclose(f)) ctl_die(CTL_FAILED, "out of memory");
    return text;
}

static void print_and_accept(member *m, int32_t leader, const ctl_spot *s, const ctl_spots *locked) {
    ctl_last_note = describe_cost(locked);
    for (int i = 0; i < locked->count; i++) m->wanted -= ctl_range_read(m->reader, &locked->spots[i]);
    m->output_broken = !ctl_output_deliver();
    if (m->output_broken || !accept_all(m, leader, s, locked)) {
        ctl_note("%s%s", m->output_broken ? "the output has failed, so " : "", ctl_last_note);
        m->failed = true;
    }
    free(ctl_last_note);
    ctl_last_note = NULL;
    m->turn_records = m->turn_records < RECORDS_MAX / GROWTH ? m->turn_records * GROWTH : RECORDS_MAX;
}

/* True: it has got offsets. */
static bool take_turn(member *m, const ctl_spot *s) {
    ctl_spots locked = {0};
    int32_t leader = leader_of(m, s, false);
    int error;
    for (int64_t began = 0; (error = lock(m, leader, s, &locked)) != 0; leader = leader_of(m, s, true))
        if (!ctl_again(error, &began))
            ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s", s->topic, s->partition, ctl_error(error, NULL));
    if (locked.count > 0) print_and_accept(m, leader, s, &locked);
    free(locked.spots);
    return locked.count > 0;
}

/* ---- the command -------------------------------------------------------------------------------------------------- */

static void await_partitions(const ctl *c, member *m) {
    const int64_t until_ms = ctl_now_ms() + ctl_number(c, CTL_TIMEOUT, 30, 1, 86400) * 1000;
    for (heartbeat(m); m->assigned.count == 0 && !ctl_interrupted; heartbeat(m)) {
        if (ctl_now_ms() > until_ms) ctl_die(CTL_FAILED, "group %s has assigned no partition to this member", m->group);
        nanosleep(&(struct timespec){.tv_nsec = ROUND_MS * 1000000}, NULL);
    }
}

/* A reader that has left needs no note. */
static bool check_output(member *m) {
    const int error = ctl_output_probe();
    if (error && error != EPIPE) ctl_note("the output cannot be written: %s", strerror(error));
    m->failed |= error != 0;
    return error == 0;
}

static void read_on(const ctl *c, member *m) {
    int64_t idle_ms = 0, idle_turns = 0;
    for (int turn = 0; !ctl_interrupted && m->wanted > 0 && !m->output_broken; turn++) {
        if (m->assigned.count == 0 || ctl_now_ms() - m->heartbeat_ms > HEARTBEAT_MS) await_partitions(c, m);
        if (m->assigned.count == 0 || !check_output(m)) return;
        turn %= m->assigned.count;
        const int64_t began_ms = ctl_now_ms();
        const bool busy = take_turn(m, &m->assigned.spots[turn]);
        idle_ms = busy ? 0 : idle_ms + ctl_now_ms() - began_ms;
        idle_turns = busy ? 0 : idle_turns + 1;
        if (!ctl_value(c, CTL_FOLLOW) && idle_ms > IDLE_MS && idle_turns / 2 >= m->assigned.count) return;
    }
}

int ctl_consume_share(const ctl *c, ctl_range_reader *reader) {
    member m = {.group = ctl_value(c, CTL_GROUP), .reader = reader, .turn_records = 1};
    cnk_uuid id;
    if (!m.group) ctl_die(CTL_USAGE, "--share needs the group's name: --group NAME");
    if (ctl_value(c, CTL_FROM))
        ctl_die(CTL_USAGE,
                "a share group has its own position; 'chronik-ctl group reset %s --share --topic %s --to %s' sets it",
                m.group, c->words[0], ctl_value(c, CTL_FROM));
    if (RAND_bytes((unsigned char *)&id, sizeof id) != 1) ctl_die(CTL_FAILED, "OpenSSL gives no random numbers");
    cnk_uuid_format(&id, m.id);
    m.wanted = ctl_number(c, CTL_COUNT, INT64_MAX, 1, INT64_MAX);
    if (!check_output(&m)) return CTL_FAILED; /* before a connection can get the descriptor of a closed output */
    m.topics = ctl_topics_need(c->words, c->count);
    m.node = ctl_coordinator(m.group);
    ctl_range_open(reader, m.topics.topics[0].name);
    read_on(c, &m);
    m.epoch = CLOSES;
    heartbeat(&m);
    ctl_range_close(reader);
    return m.failed ? CTL_FAILED : ctl_interrupted && !ctl_value(c, CTL_FOLLOW) ? 130 : CTL_OK;
}
