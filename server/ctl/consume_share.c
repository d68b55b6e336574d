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

#include "client.h"
#include "options.h"
#include "output.h"
#include "platform/base/uuid.h"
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

/* ---- the group ---------------------------------------------------------------------------------------------------- */

/* The assignment has ids of topics. The group's offsets give their names. */
static void take_assignment(member *m, const cnk_share_group_heartbeat_response_assignment *assignment) {
    const ctl_spots all = ctl_queue_offsets(m->group, m->node);
    m->assigned.count = 0;
    CTL_EACH (t, assignment->topic_partitions)
        CTL_EACH (partition, t->partitions)
            for (int i = 0; i < all.count; i++)
                if (all.spots[i].partition == *partition && cnk_uuid_equal(all.spots[i].topic_id, &t->topic_id))
                    ctl_spots_add(&m->assigned, all.spots[i]);
    free(all.spots);
}

/* False: it has to be repeated. */
static bool try_heartbeat(member *m, int64_t *began) {
    cnk_share_group_heartbeat_request q = {.group_id = ctl_string(m->group),
                                           .member_id = ctl_string(m->id),
                                           .member_epoch = m->epoch,
                                           .rack_id = CNK_KAFKA_STRING_NULL,
                                           .subscribed_topic_names.count = m->epoch == OPENS ? 0 : -1};
    for (int i = 0; m->epoch == OPENS && i < m->topics.count; i++)
        CTL_PUSH_STRING(q.subscribed_topic_names, m->topics.topics[i].name);
    const cnk_share_group_heartbeat_response *a = CTL_ASK(share_group_heartbeat, m->node, &q);
    int error = a->error_code;
    const bool expelled = error == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID || error == FENCED_MEMBER_EPOCH;
    if (m->epoch == CLOSES && (!error || expelled)) {
        error = 0;
    } else if (!error) {
        m->epoch = a->member_epoch;
        if (a->assignment.count > 0) take_assignment(m, a->assignment.items);
    } else if (expelled && m->epoch != OPENS) {
        m->epoch = OPENS;
    } else if (!ctl_again(error, began)) {
        ctl_die(CTL_FAILED, "group %s: %s", m->group, ctl_error(a->error_code, a->error_message.data));
    }
    ctl_response_free(a);
    return error == 0;
}

static void heartbeat(member *m) {
    for (int64_t began = 0; !try_heartbeat(m, &began);) m->node = ctl_coordinator(m->group);
    m->heartbeat_ms = ctl_now_ms();
}

/* ---- one turn ----------------------------------------------------------------------------------------------------- */

/* `answer` of each range is its highest delivery count. */
static void read_locked(const cnk_share_fetch_response_partition_data *p, ctl_spot range, ctl_spots *to) {
    CTL_EACH (acquired, p->acquired_records) {
        range.at = acquired->first_offset;
        range.end = acquired->last_offset + 1;
        range.answer = acquired->delivery_count;
        if (to->count == 0 || to->spots[to->count - 1].end != range.at) ctl_spots_add(to, range);
        ctl_spot *last = &to->spots[to->count - 1];
        last->end = range.end;
        if (range.answer > last->answer) last->answer = range.answer;
    }
}

static int lock(const member *m, int32_t leader, const ctl_spot *s, ctl_spots *locked) {
    const int32_t most = m->wanted < m->turn_records ? (int32_t)m->wanted : m->turn_records;
    if (leader < 0) return RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    cnk_share_fetch_request q = {.group_id = ctl_string(m->group),
                                 .member_id = ctl_string(m->id),
                                 .share_session_epoch = OPENS,
                                 .max_wait_ms = 1 + ROUND_MS / m->assigned.count,
                                 .min_bytes = 1,
                                 .max_bytes = BYTES_MAX,
                                 .max_records = most,
                                 .batch_size = most,
                                 .share_acquire_mode = RECORD_LIMIT};
    CTL_PUSH(q.topics, .topic_id = *s->topic_id);
    CTL_PUSH(q.topics.items->partitions, .partition_index = s->partition);
    const cnk_share_fetch_response *a = CTL_ASK(share_fetch, leader, &q);
    int error = a->error_code;
    CTL_EACH (t, a->responses)
        CTL_EACH (p, t->partitions) {
            if (!error) error = p->error_code;
            if (!error) read_locked(p, *s, locked);
        }
    ctl_response_free(a);
    return error;
}

static bool accept_all(const member *m, int32_t leader, const ctl_spot *s, const ctl_spots *locked) {
    int8_t accept = ACCEPT;
    cnk_share_acknowledge_request q = {
        .group_id = ctl_string(m->group), .member_id = ctl_string(m->id), .share_session_epoch = CLOSES};
    CTL_PUSH(q.topics, .topic_id = *s->topic_id);
    CTL_PUSH(q.topics.items->partitions, .partition_index = s->partition);
    for (int i = 0; i < locked->count; i++)
        CTL_PUSH(q.topics.items->partitions.items->acknowledgement_batches, .first_offset = locked->spots[i].at,
                 .last_offset = locked->spots[i].end - 1, .acknowledge_types = {&accept, 1});
    const cnk_share_acknowledge_response *a = CTL_ASK(share_acknowledge, leader, &q);
    int error = a->error_code;
    CTL_EACH (t, a->responses)
        CTL_EACH (p, t->partitions)
            if (!error) error = p->error_code;
    ctl_response_free(a);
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
    m.topics = ctl_topics_to_read(c->words, c->count);
    m.node = ctl_coordinator(m.group);
    ctl_range_open(reader, m.topics.topics[0].name);
    read_on(c, &m);
    m.epoch = CLOSES;
    heartbeat(&m);
    ctl_range_close(reader);
    return m.failed ? CTL_FAILED : ctl_interrupted && !ctl_value(c, CTL_FOLLOW) ? 130 : CTL_OK;
}
