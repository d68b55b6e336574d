/* One group, and why it lags (lag.c):
 *
 *     {"now":ms,"group":"billing","state":"Stable","type":"classic","members":4,"partitions":6,"lag":1204,
 *      "says":"Stuck at one message.","because":"Partition 3 has …","look":"payments/3/46917",
 *      "rows":[{"topic":"payments","partition":3,"next":46917,"lag":1204,"at":ms,"waits":true,"member":"billing-2","host":"/10.0.3.17"}]}
 *
 * look: the message that is to be read next, where that may explain it. at: of the last commit; -1: there is none. waits: for longer than a moment. The
 * rows that lag most come first; `filter` finds topics and partitions.
 * Every partition of a topic with a commit has a row. Those without a commit and a member are not in the group's lag: "uncommitted" counts the ones with
 * messages, and "uncommitted_messages" their messages. "deleted" and "skipped", if present, are parts of a lag: see base/lag.h.
 * A share group's rows also have the figures of service/queue_survey.h, and `next` is the oldest unfinished offset.
 * Its "dead_letter_topic" is "" if it has none or has not needed the default one yet, and null if the user may not describe that topic. A row has its commit's "metadata", if any.
 *
 *     DESCRIBE ─► service/lag_survey.h ─► where their newest messages begin
 *
 * Owner: shard 0's thread. */
#include "http/console/pages.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "http/console/console.h"
#include "http/console/gaps.h"
#include "http/console/lag.h"
#include "http/console/rights.h"
#include "node/client/consumer_protocol.h"
#include "node/client/stalled_members.h"
#include "node/runtime/caller.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "platform/io/system.h"
#include "replication/meta/group_settings.h"

enum { LOOKS_MAX = 1000 }; /* partitions that lag, of which is asked whether anything has waited */

typedef struct group_member {
    cnk_text client_id, host, assignment;
    cnk_assignment revoking;
} group_member;

typedef struct group_state {
    page_survey survey;
    group_member *members;
    size_t member_count, member; /* member: whose partitions are being taken */
    size_t committed;            /* of the offsets: the first ones, sorted by their place */
    cnk_coord_state state;
    cnk_group_type type;
} group_state;

static bool copy_text(page_ask *ask, cnk_text text, cnk_text *ret) {
    char *p = cnk_arena_alloc(&ask->arena, text.len + 1);
    if (!p) return false;
    if (text.len) memcpy(p, text.p, text.len);
    p[text.len] = '\0';
    *ret = (cnk_text){p, text.len};
    return true;
}

/* ---- the survey ------------------------------------------------------------------------------------------------------- */

void *cnk_console_survey_open(page_ask *ask, size_t size) {
    page_survey *s = ask->state = cnk_copier_array(&(cnk_copier){&ask->arena, 0}, 1, size);
    if (!s || cnk_service_task_open(&s->task, cnk_console_shard(ask), &ask->rt->calls_open) != 0) {
        ask->status = 503;
        ask->done(ask);
        return NULL;
    }

    s->ask = ask;
    s->lag = (cnk_lag_survey){.context = &ask->caller.context,
                              .patience_ms = CNK_API_PATIENCE_MS,
                              .arena = &ask->arena,
                              .row_bytes = sizeof(page_offset),
                              .rows_max = PAGE_PARTITIONS_MAX,
                              .only_topic = ask->topic,
                              .partition = ask->partition < 0 ? NULL : &ask->partition,
                              .whole_topics = true,
                              .with_skipped = !ask->history};
    return s;
}

void cnk_console_describe(page_survey *s, cnk_text group, cnk_service_step *next) {
    s->op =
        (cnk_group_call){.context = cnk_console_step(s->ask),
                         .partition = -1,
                         .call = {.head = {.kind = CNK_GROUP_DESCRIBE, .key = group}, .version = 7, .generation = -1}};
    cnk_service_group(&s->task, &s->op, next);
}

void cnk_console_note_gaps(page_survey *s) {
    page_offset *rows = s->lag.rows;
    for (size_t i = 0; i < s->lag.count; i++) {
        const cnk_group_lag *row = &rows[i].base;
        rows[i].missing = cnk_console_gap(s->ask, row->topic.p, row->partition, row->error, row->node);
    }
}

void cnk_console_lag_put(cnk_writer *to, bool known, const page_lag *sum) {
    cnk_service_lag_put(to, known, sum->lag);
    cnk_json_int_or_null(to, "uncommitted", known, sum->uncommitted);
    cnk_json_int_or_null(to, "uncommitted_messages", known, sum->uncommitted_messages);
}

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

static int by_lag(const void *a, const void *b) {
    const int64_t x = cnk_console_unread(a), y = cnk_console_unread(b);
    return x != y ? (x > y ? -1 : 1) : cnk_service_lag_compare(a, b);
}

static void put_row(page_ask *ask, const page_offset *o) {
    const group_state *s = ask->state;
    const group_member *m = o->member ? &s->members[o->member - 1] : NULL;
    cnk_writer *w = &ask->body;
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", o->base.topic.p);
    cnk_json_int(w, "partition", o->base.partition);
    cnk_json_int(w, "next", cnk_service_lag_next(&o->base));
    cnk_service_lag_put(w, !o->missing, o->base.lag);
    cnk_json_int(w, "committed", o->base.commit);
    cnk_json_int_or_null(w, "end", !o->missing, o->base.end);
    cnk_json_int(w, "at", o->base.commit_ms);
    cnk_json_bool(w, "waits", o->waits);
    for (size_t i = 0; o->base.queue && i < cnk_service_queue_figure_count(&s->survey.lag.queue); i++)
        cnk_json_int_or_null(w, cnk_service_queue_figure_names[i], !o->missing,
                             cnk_service_queue_figure(o->base.queue, i));
    if (o->base.metadata.p) cnk_json_text(w, "metadata", o->base.metadata);
    if (o->revoking) cnk_json_bool(w, "revoking", true);
    if (m) cnk_json_text(w, "member", m->client_id);
    if (m) cnk_json_text(w, "host", m->host);
    cnk_json_object_end(w);
}

static bool is_found(const page_ask *ask, const page_offset *o) {
    char place[300];
    const int len = snprintf(place, sizeof place, "%s/%" PRId32, o->base.topic.p, o->base.partition);
    return cnk_http_text_has((cnk_text){place, (size_t)len}, ask->filter);
}

static void put_why(page_ask *ask) {
    group_state *s = ask->state;
    lag_view v = {
        .rows = s->survey.lag.rows, .count = s->survey.lag.count, .members = s->member_count, .now_ms = cnk_wall_ms()};
    lag_says says;
    v.settles = s->state == CNK_COORD_PREPARING_REBALANCE || s->state == CNK_COORD_COMPLETING_REBALANCE ||
                s->state == CNK_COORD_ASSIGNING || s->state == CNK_COORD_RECONCILING;
    v.lacks_topic = s->state == CNK_COORD_NOT_READY;
    v.several = v.count > 1 && strcmp(v.rows[0].base.topic.p, v.rows[v.count - 1].base.topic.p) != 0;
    v.hides_topics = !cnk_console_may_all(&ask->caller, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC);
    if (s->survey.lag.cut) {
        says = (lag_says){.title = "Its lag is not known.", .because = "It has too many partitions for the page."};
    } else if (ask->missing.count == 0) {
        cnk_console_lag_rates(ask->looks, ask->group.p, &v);
        cnk_console_lag_say(&v, &says);
    } else {
        says = (lag_says){.title = "Its lag is not known."};
        snprintf(says.because, sizeof says.because, "%zu of %zu partitions did not answer.", ask->missing.count,
                 v.count);
    }
    cnk_json_string(&ask->body, "says", says.title);
    cnk_json_string(&ask->body, "because", says.because);
    if (says.at)
        cnk_json_stringf(&ask->body, "look", "%s/%" PRId32 "/%" PRId64, says.at->base.topic.p, says.at->base.partition,
                         says.failing ? says.at->base.queue->failing_offset : cnk_service_lag_next(&says.at->base));
}

static void put_letter_topic(page_ask *ask) {
    const cnk_meta_image *image = cnk_shard_image(cnk_console_shard(ask));
    const cnk_group_settings s = cnk_meta_group_settings(image, ask->group);
    const bool is_unused =
        !s.dead_letter_topic_set && !cnk_meta_topic_by_name(image, s.dead_letter_topic, strlen(s.dead_letter_topic));
    const char *name = is_unused ? "" : s.dead_letter_topic;
    const bool is_shown = !name[0] || cnk_runtime_caller_sees(&ask->caller, CNK_RESOURCE_TOPIC, cnk_text_of(name));
    cnk_json_string(&ask->body, "dead_letter_topic", is_shown ? name : NULL);
    if (is_unused) cnk_json_bool(&ask->body, "creates_dead_letter_topic", true);
}

static void put_answer(page_ask *ask) {
    group_state *s = ask->state;
    page_offset *rows = s->survey.lag.rows;
    size_t shown = 0;
    page_lag sum = {0};
    for (size_t i = 0; i < s->survey.lag.count; i++) cnk_console_lag_add(&sum, &rows[i]);
    cnk_json_object(&ask->body, NULL);
    cnk_json_int(&ask->body, "now", cnk_wall_ms());
    cnk_json_text(&ask->body, "group", ask->group);
    cnk_json_string(&ask->body, "state", cnk_coord_state_names[s->state]);
    cnk_json_uint(&ask->body, "members", s->member_count);
    cnk_json_uint(&ask->body, "partitions", s->survey.lag.count);
    cnk_json_string(&ask->body, "type", cnk_group_type_names[s->type]);
    cnk_console_lag_put(&ask->body, ask->missing.count == 0 && !s->survey.lag.cut, &sum);
    put_why(ask);
    if (s->type == CNK_GROUP_SHARE) put_letter_topic(ask);
    if (s->survey.lag.queue.ordered) cnk_json_bool(&ask->body, "ordered", true);
    if (s->survey.lag.count > 1) qsort(rows, s->survey.lag.count, sizeof *rows, by_lag);
    cnk_json_array(&ask->body, "rows");
    for (size_t i = 0; i < s->survey.lag.count && shown < ask->size; i++) {
        if (!is_found(ask, &rows[i])) continue;
        put_row(ask, &rows[i]);
        shown++;
    }
    cnk_json_array_end(&ask->body);
    cnk_service_task_close(&s->survey.task);
    cnk_console_finish(ask);
}

static void fail(group_state *s, int error) {
    char text[CNK_FORWARD_WHY_BYTES];
    page_ask *ask = s->survey.ask;
    ask->status = error == CHRONIK_EGROUPNOTFOUND ? 404 : error == CHRONIK_EGROUPAUTH ? 403 : 503;
    const bool elsewhere = ask->status == 503 && cnk_broker_cluster(ask->rt->broker);
    const char *why =
        elsewhere ? cnk_broker_forward_why(error, s->survey.lag.coordinator, text) : chronik_strerror(error);
    cnk_json_message(&ask->body, "error", why);
    cnk_service_task_close(&s->survey.task);
    ask->done(ask);
}

/* ---- does anything wait? ------------------------------------------------------------------------------------------------ */

/* The first message that has just come is told; what is to be read before it waits. */
static void fresh_answered(cnk_service_task *task) {
    group_state *s = cnk_console_survey_of(task);
    page_offset *rows = s->survey.lag.rows;
    const cnk_list_offsets *op = &s->survey.ask->offsets;
    for (size_t i = 0, part = 0; i < s->survey.lag.count && part < op->part_count; i++) {
        page_offset *o = &rows[i];
        if (cnk_console_unread(o) == 0) continue;
        const cnk_list_offsets_part *p = &op->parts[part++];
        o->waits = p->error == 0 && (p->offset < 0 || cnk_service_lag_next(&o->base) < p->offset);
    }
    put_answer(s->survey.ask);
}

static void look_for_waiting(cnk_service_task *task) {
    group_state *s = cnk_console_survey_of(task);
    page_ask *ask = s->survey.ask;
    page_offset *rows = s->survey.lag.rows;
    size_t count = 0;
    if (task->error) {
        fail(s, task->error);
        return;
    }

    cnk_console_note_gaps(&s->survey);
    if (s->survey.lag.count > 1) qsort(rows, s->survey.lag.count, sizeof *rows, cnk_service_lag_compare);
    cnk_list_offsets_part *parts = cnk_arena_alloc(&ask->arena, (LOOKS_MAX + 1) * sizeof *parts);
    for (size_t i = 0; i < s->survey.lag.count && parts && count < LOOKS_MAX; i++) {
        const page_offset *o = &rows[i];
        if (cnk_console_unread(o) == 0) continue;
        parts[count++] = (cnk_list_offsets_part){.route.topic = o->base.topic,
                                                 .route.partition = o->base.partition,
                                                 .leader_epoch = -1,
                                                 .timestamp = cnk_wall_ms() - LAG_FRESH_MS};
    }
    ask->offsets = (cnk_list_offsets){.context = cnk_console_step(ask), .parts = parts, .part_count = count};
    cnk_service_list_offsets(task, &ask->offsets, fresh_answered);
}

/* ---- the group -------------------------------------------------------------------------------------------------------- */

/* Notes who reads a partition; one of which nothing has been committed gets a row. */
static int note_reader(page_ask *ask, cnk_text topic, int32_t partition, bool revoking) {
    group_state *s = ask->state;
    cnk_lag_survey *lag = &s->survey.lag;
    cnk_group_lag place = {.partition = partition};
    const cnk_view view = cnk_shard_view_of(cnk_console_shard(ask), &ask->caller.context);
    /* Names come from clients, so only those of topics that are there go on. */
    if (!topic.p || !cnk_shard_view_topic(&view, topic, NULL) || lag->count == PAGE_PARTITIONS_MAX) return 0;
    if (!copy_text(ask, topic, &place.topic)) return CHRONIK_ENOMEM;

    page_offset *row =
        s->committed ? bsearch(&place, lag->rows, s->committed, sizeof *row, cnk_service_lag_compare) : NULL;
    if (!row && s->type == CNK_GROUP_SHARE) return 0;
    if (!row) row = (page_offset *)cnk_service_lag_add(lag, place.topic, partition);
    if (!row) return CHRONIK_ENOMEM;

    row->member = s->member;
    row->revoking = revoking;
    return 0;
}

static int on_assigned(void *arg, cnk_text topic, int32_t partition) {
    return note_reader(arg, topic, partition, false);
}

static int note_revoking(page_ask *ask, cnk_assignment set) {
    const cnk_view view = cnk_shard_view_of(cnk_console_shard(ask), &ask->caller.context);
    int rc = 0;
    for (size_t i = 0; i < set.count && !rc; i++) {
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, (cnk_text){NULL, 0}, &set.at[i].topic);
        if (topic) rc = note_reader(ask, (cnk_text){topic->name, topic->name_len}, set.at[i].partition, true);
    }
    return rc;
}

static void add_readers(cnk_service_task *task) {
    group_state *s = cnk_console_survey_of(task);
    page_ask *ask = s->survey.ask;
    int rc = task->error;
    if (!rc && s->type == CNK_GROUP_SHARE) rc = cnk_client_stalled_members_add(&s->survey.lag.queue);

    s->committed = s->survey.lag.count;
    for (s->member = 1; s->member <= s->member_count && !rc; s->member++) {
        rc = cnk_client_assignment_read(s->members[s->member - 1].assignment, on_assigned, ask);
        if (rc == CHRONIK_EGROUPPROTOCOL) rc = 0; /* members of another kind, Kafka Connect's for one */
        if (!rc) rc = note_revoking(ask, s->members[s->member - 1].revoking);
    }
    if (rc)
        fail(s, rc);
    else
        cnk_service_lag_measure(task, &s->survey.lag, look_for_waiting);
}

static void described(cnk_service_task *task) {
    group_state *s = cnk_console_survey_of(task);
    page_ask *ask = s->survey.ask;
    const cnk_group_request *from = &s->survey.op.call;
    int rc = task->error;
    s->state = rc ? CNK_COORD_DEAD : from->ret_state;
    s->member_count = rc ? 0 : from->member_count;
    s->type = from->type;
    cnk_copier memory = {&ask->arena, 0};
    s->members = cnk_copier_array(&memory, s->member_count, sizeof *s->members);
    if (!s->members) rc = CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->member_count && !rc; i++)
        if (!copy_text(ask, from->members[i].client_id, &s->members[i].client_id) ||
            !copy_text(ask, from->members[i].client_host, &s->members[i].host) ||
            !copy_text(ask, from->members[i].assignment, &s->members[i].assignment))
            rc = CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->member_count && i < from->ret_description.member_count && !rc; i++) {
        s->members[i].revoking = cnk_copier_assignment(&memory, from->ret_description.members[i].current.revoking);
        rc = memory.error;
    }
    if (!rc && s->type == CNK_GROUP_SHARE)
        rc = cnk_client_stalled_members_note(&s->survey.lag.queue, &from->ret_description);
    s->survey.lag.coordinator = s->survey.op.node;
    cnk_broker_group_end(&s->survey.op);
    if (rc)
        fail(s, rc);
    else
        cnk_service_lag_add_group(task, &s->survey.lag, ask->group, s->type, add_readers);
}

void cnk_console_group(page_ask *ask) {
    group_state *s = cnk_console_survey_open(ask, sizeof *s);
    if (!s) return;

    s->survey.lag.with_metadata = s->survey.lag.with_stable = true;
    s->survey.lag.queue = (cnk_queue_survey){.arena = &ask->arena, .counts_behind = true};
    if (!cnk_runtime_caller_sees(&ask->caller, CNK_RESOURCE_GROUP, ask->group)) {
        cnk_shard_audit_refusal(&ask->caller.context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_GROUP, ask->group);
        fail(s, CHRONIK_EGROUPAUTH);
    } else if (cnk_broker_group_partitions(cnk_console_shard(ask)) == 0) { /* there has never been a group */
        fail(s, CHRONIK_EGROUPNOTFOUND);
    } else {
        cnk_console_describe(&s->survey, ask->group, described);
    }
}
