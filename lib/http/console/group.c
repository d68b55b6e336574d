/* One group, and why it lags (lag.c):
 *
 *     {"now":ms,"group":"billing","state":"Stable","type":"classic","members":4,"partitions":6,"lag":1204,
 *      "says":"Stuck at one message.","because":"Partition 3 has …","look":"payments/3/46917",
 *      "rows":[{"topic":"payments","partition":3,"next":46917,"lag":1204,"at":ms,"waits":true,"member":"billing-2","host":"/10.0.3.17"}]}
 *
 * look: the message that is to be read next, where that may explain it. at: of the last commit; -1: there is none. waits: for longer than a moment. The
 * rows that lag most come first; `filter` finds topics and partitions.
 * Every partition of a topic with a commit has a row. Those without a commit and a member are not in the group's lag: "uncommitted" counts the ones with
 * messages, and "uncommitted_messages" their messages. "skipped", if present, is the part of a lag that a recovery has skipped.
 * A share group's rows also have the figures of client/queue_survey.h, and `next` is the oldest unfinished offset.
 * Its "dead_letter_topic" is "" if it has none or has not needed the default one yet, and null if the user may not describe that topic. A row has its commit's "metadata", if any.
 *
 *     DESCRIBE ─► OFFSET_FETCH ─► the partitions' ends ─► where their newest messages begin
 *
 * Owner: shard 0's thread. */
#include "http/console/group.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "http/console/console.h"
#include "http/console/gaps.h"
#include "http/console/lag.h"
#include "http/console/leaps.h"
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
    cnk_group_call op;
    page_offsets offsets;
    group_member *members;
    size_t member_count, member; /* member: whose partitions are being taken */
    size_t committed;            /* of the offsets: the first ones, sorted by their place */
    cnk_coord_state state;
    cnk_group_type type;
    cnk_queue_survey queue;
} group_state;

static bool copy_text(page_ask *ask, cnk_text text, cnk_text *ret) {
    char *p = cnk_arena_alloc(&ask->arena, text.len + 1);
    if (!p) return false;
    if (text.len) memcpy(p, text.p, text.len);
    p[text.len] = '\0';
    *ret = (cnk_text){p, text.len};
    return true;
}

/* ---- offsets ---------------------------------------------------------------------------------------------------------- */

static page_offset *offset_add(page_ask *ask, page_offsets *to) {
    if (to->count == to->capacity) { /* the older ones stay in the arena */
        const size_t room = to->capacity ? 2 * to->capacity : 64;
        page_offset *more = cnk_arena_alloc(&ask->arena, room * sizeof *more);
        if (!more) return NULL;
        if (to->count) memcpy(more, to->at, to->count * sizeof *more);
        to->at = more;
        to->capacity = room;
    }
    return &to->at[to->count++];
}

static bool is_wanted(const page_ask *ask, cnk_text topic, int32_t partition) {
    return (!ask->topic.p || cnk_text_equal(ask->topic, topic)) && (ask->partition < 0 || ask->partition == partition);
}

/* Names come from clients, so only those of topics that are there go on. */
static const cnk_meta_topic *topic_of(const page_ask *ask, cnk_text name) {
    const cnk_view view = cnk_shard_view_of(cnk_console_shard(ask), &ask->caller.context);
    return name.p ? cnk_shard_view_topic(&view, name, NULL) : NULL;
}

static bool has_commit(const cnk_coord_topic *topic) {
    for (size_t i = 0; i < topic->offset_count; i++)
        if (topic->offsets[i].offset >= 0) return true;
    return false;
}

/* Adds a row for each partition from `first` up to `end`, with its commit if it has one. */
static int take_topic(page_ask *ask, page_offsets *to, const cnk_coord_topic *topic, int32_t first, int32_t end,
                      size_t group) {
    const size_t base = to->count;
    cnk_text name;
    if (!copy_text(ask, topic->name, &name)) return CHRONIK_ENOMEM;
    for (int32_t partition = first; partition < end; partition++) {
        page_offset *row = offset_add(ask, to);
        if (!row) return CHRONIK_ENOMEM;
        *row =
            (page_offset){.group = group, .topic = name, .partition = partition, .offset = -1, .at_ms = -1, .end = -1};
    }
    for (size_t i = 0; i < topic->offset_count; i++) {
        const cnk_coord_offset *o = &topic->offsets[i];
        if (o->offset < 0 || o->partition < first || o->partition >= end) continue;
        page_offset *row = &to->at[base + (size_t)(o->partition - first)];
        row->offset = o->offset;
        row->at_ms = o->timestamp_ms;
        if (ask->group.p && o->metadata.len > 0 && !copy_text(ask, o->metadata, &row->metadata)) return CHRONIK_ENOMEM;
    }
    return 0;
}

int cnk_console_offsets_take(page_ask *ask, page_offsets *to, const cnk_group_request *from, size_t group) {
    int rc = 0;
    to->cut = false;
    for (size_t t = 0; t < from->topic_count && !rc; t++) {
        const cnk_coord_topic *topic = &from->topics[t];
        const cnk_meta_topic *known = topic_of(ask, topic->name);
        if (!known || ask->partition >= known->partition_count) continue;
        if (!is_wanted(ask, topic->name, ask->partition) || !has_commit(topic)) continue;
        const int32_t first = ask->partition < 0 ? 0 : ask->partition;
        const int32_t end = ask->partition < 0 ? known->partition_count : first + 1;
        if (to->count + (size_t)(end - first) > PAGE_PARTITIONS_MAX)
            to->cut = true;
        else
            rc = take_topic(ask, to, topic, first, end, group);
    }
    return rc;
}

void cnk_console_lag_put(cnk_writer *to, bool known, const page_lag *sum) {
    cnk_json_int_or_null(to, "lag", known, sum->lag);
    if (known && sum->skipped > 0) cnk_json_int(to, "skipped", sum->skipped);
    cnk_json_int_or_null(to, "uncommitted", known, sum->uncommitted);
    cnk_json_int_or_null(to, "uncommitted_messages", known, sum->uncommitted_messages);
}

int cnk_console_queue_take(page_ask *ask, page_offsets *to, const cnk_queue_survey *from, size_t group) {
    for (size_t i = 0; i < from->count && to->count < PAGE_PARTITIONS_MAX; i++) {
        const cnk_queue_row *q = &from->rows[i];
        if (!is_wanted(ask, q->topic, q->partition)) continue;
        page_offset *row = offset_add(ask, to);
        if (!row) return CHRONIK_ENOMEM;
        *row = (page_offset){.group = group,
                             .topic = q->topic,
                             .partition = q->partition,
                             .offset = q->counts.start,
                             .at_ms = -1,
                             .end = -1,
                             .queue = &q->counts};
        row->missing = cnk_console_gap(ask, q->topic.p, q->partition, q->error, q->node);
    }
    return 0;
}

void cnk_console_queue_ask(page_ask *ask, cnk_queue_survey *queue, cnk_text group) {
    *queue = (cnk_queue_survey){.shard = cnk_console_shard(ask),
                                .loop = ask->rt->shards[0].loop,
                                .context = &ask->caller.context,
                                .patience_ms = CNK_API_PATIENCE_MS,
                                .arena = &ask->arena,
                                .group = group,
                                .arg = ask};
}

typedef struct ends_state {
    page_offsets *offsets;
    void (*then)(page_ask *ask);
} ends_state;

/* Two parts for each: both ends, and how far committed messages may be read. */
static void ends_answered(cnk_list_offsets *op) {
    ends_state *s = op->arg;
    page_ask *ask = CNK_CONTAINER(op, page_ask, offsets);
    for (size_t i = 0; i < s->offsets->count; i++) {
        const cnk_list_offsets_part *bounds = &op->parts[2 * i], *stable = bounds + 1;
        page_offset *o = &s->offsets->at[i];
        if (o->missing) continue;
        o->missing = cnk_console_gap(ask, o->topic.p, o->partition, bounds->error, bounds->route.leader.id);
        if (bounds->error) continue;
        o->start = bounds->start;
        o->end = bounds->offset;
        o->stable = stable->error ? o->end : stable->offset;
    }

    if (ask->history)
        s->then(ask);
    else
        cnk_console_leaps_find(ask, s->offsets, s->then);
}

void cnk_console_offsets_ends(page_ask *ask, page_offsets *offsets, void (*then)(page_ask *ask)) {
    const size_t count = 2 * offsets->count;
    cnk_list_offsets_part *parts = cnk_arena_alloc(&ask->arena, (count + 1) * sizeof *parts);
    ends_state *s = cnk_arena_alloc(&ask->arena, sizeof *s);
    if (!parts || !s) {
        ask->status = 503;
        ask->done(ask);
        return;
    }
    for (size_t i = 0; i < count; i++)
        parts[i] = (cnk_list_offsets_part){.route.topic = offsets->at[i / 2].topic,
                                           .route.partition = offsets->at[i / 2].partition,
                                           .leader_epoch = -1,
                                           .timestamp = i % 2 ? CNK_OFFSET_LATEST : CNK_OFFSET_BOUNDS};
    *s = (ends_state){offsets, then};
    ask->offsets = (cnk_list_offsets){.context = cnk_console_step(ask),
                                      .read_committed = true,
                                      .parts = parts,
                                      .part_count = count,
                                      .done = ends_answered,
                                      .arg = s};
    const int rc = cnk_broker_list_offsets(cnk_console_shard(ask), &ask->offsets);
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < count; i++) parts[i].error = rc;
    ends_answered(&ask->offsets);
}

void cnk_console_group_ask(page_ask *ask, cnk_group_call *op, int kind, cnk_text group) {
    void (*done)(cnk_group_call * op) = op->done;
    *op = (cnk_group_call){.context = cnk_console_step(ask), .partition = -1, .done = done, .arg = ask};
    op->call.head.kind = kind;
    op->call.head.key = group;
    op->call.version = 7;
    op->call.generation = -1;
    op->call.all_topics = kind == CNK_GROUP_OFFSET_FETCH;
}

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

static int by_place(const void *a, const void *b) {
    const page_offset *x = a, *y = b;
    const int names = strcmp(x->topic.p, y->topic.p);
    return names ? names : x->partition < y->partition ? -1 : x->partition > y->partition;
}

static int by_lag(const void *a, const void *b) {
    const int64_t x = cnk_console_unread(a), y = cnk_console_unread(b);
    return x != y ? (x > y ? -1 : 1) : by_place(a, b);
}

static void put_row(page_ask *ask, const page_offset *o) {
    const group_state *s = ask->state;
    const group_member *m = o->member ? &s->members[o->member - 1] : NULL;
    cnk_writer *w = &ask->body;
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", o->topic.p);
    cnk_json_int(w, "partition", o->partition);
    cnk_json_int(w, "next", cnk_console_next(o));
    cnk_json_int_or_null(w, "lag", !o->missing, cnk_console_lag(o));
    if (o->skipped > 0) cnk_json_int(w, "skipped", o->skipped);
    cnk_json_int(w, "committed", o->offset);
    cnk_json_int_or_null(w, "end", !o->missing, o->end);
    cnk_json_int(w, "at", o->at_ms);
    cnk_json_bool(w, "waits", o->waits);
    for (size_t i = 0; o->queue && i < cnk_client_queue_figure_count(&s->queue); i++)
        cnk_json_int_or_null(w, cnk_client_queue_figure_names[i], !o->missing, cnk_client_queue_figure(o->queue, i));
    if (o->metadata.p) cnk_json_text(w, "metadata", o->metadata);
    if (o->revoking) cnk_json_bool(w, "revoking", true);
    if (m) cnk_json_text(w, "member", m->client_id);
    if (m) cnk_json_text(w, "host", m->host);
    cnk_json_object_end(w);
}

static bool is_found(const page_ask *ask, const page_offset *o) {
    char place[300];
    const int len = snprintf(place, sizeof place, "%s/%" PRId32, o->topic.p, o->partition);
    return cnk_http_text_has((cnk_text){place, (size_t)len}, ask->filter);
}

static void put_why(page_ask *ask) {
    group_state *s = ask->state;
    lag_view v = {
        .rows = s->offsets.at, .count = s->offsets.count, .members = s->member_count, .now_ms = cnk_wall_ms()};
    lag_says says;
    v.settles = s->state == CNK_COORD_PREPARING_REBALANCE || s->state == CNK_COORD_COMPLETING_REBALANCE ||
                s->state == CNK_COORD_ASSIGNING || s->state == CNK_COORD_RECONCILING;
    v.lacks_topic = s->state == CNK_COORD_NOT_READY;
    v.several = v.count > 1 && strcmp(v.rows[0].topic.p, v.rows[v.count - 1].topic.p) != 0;
    v.hides_topics = !cnk_console_may_all(&ask->caller, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC);
    if (s->offsets.cut) {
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
        cnk_json_stringf(&ask->body, "look", "%s/%" PRId32 "/%" PRId64, says.at->topic.p, says.at->partition,
                         says.failing ? says.at->queue->failing_offset : cnk_console_next(says.at));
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
    size_t shown = 0;
    page_lag sum = {0};
    for (size_t i = 0; i < s->offsets.count; i++) cnk_console_lag_add(&sum, &s->offsets.at[i]);
    cnk_json_object(&ask->body, NULL);
    cnk_json_int(&ask->body, "now", cnk_wall_ms());
    cnk_json_text(&ask->body, "group", ask->group);
    cnk_json_string(&ask->body, "state", cnk_coord_state_names[s->state]);
    cnk_json_uint(&ask->body, "members", s->member_count);
    cnk_json_uint(&ask->body, "partitions", s->offsets.count);
    cnk_json_string(&ask->body, "type", cnk_group_type_names[s->type]);
    cnk_console_lag_put(&ask->body, ask->missing.count == 0 && !s->offsets.cut, &sum);
    put_why(ask);
    if (s->type == CNK_GROUP_SHARE) put_letter_topic(ask);
    if (s->queue.ordered) cnk_json_bool(&ask->body, "ordered", true);
    if (s->offsets.count > 1) qsort(s->offsets.at, s->offsets.count, sizeof *s->offsets.at, by_lag);
    cnk_json_array(&ask->body, "rows");
    for (size_t i = 0; i < s->offsets.count && shown < ask->size; i++) {
        if (!is_found(ask, &s->offsets.at[i])) continue;
        put_row(ask, &s->offsets.at[i]);
        shown++;
    }
    cnk_json_array_end(&ask->body);
    cnk_console_finish(ask);
}

/* ---- does anything wait? ------------------------------------------------------------------------------------------------ */

/* The first message that has just come is told; what is to be read before it waits. */
static void fresh_answered(cnk_list_offsets *op) {
    page_ask *ask = CNK_CONTAINER(op, page_ask, offsets);
    group_state *s = ask->state;
    for (size_t i = 0, part = 0; i < s->offsets.count && part < op->part_count; i++) {
        page_offset *o = &s->offsets.at[i];
        if (cnk_console_unread(o) == 0) continue;
        const cnk_list_offsets_part *p = &op->parts[part++];
        o->waits = p->error == 0 && (p->offset < 0 || cnk_console_next(o) < p->offset);
    }
    put_answer(ask);
}

static void look_for_waiting(page_ask *ask) {
    group_state *s = ask->state;
    size_t count = 0;
    if (s->offsets.count > 1) qsort(s->offsets.at, s->offsets.count, sizeof *s->offsets.at, by_place);
    cnk_list_offsets_part *parts = cnk_arena_alloc(&ask->arena, (LOOKS_MAX + 1) * sizeof *parts);
    for (size_t i = 0; i < s->offsets.count && parts && count < LOOKS_MAX; i++) {
        const page_offset *o = &s->offsets.at[i];
        if (cnk_console_unread(o) == 0) continue;
        parts[count++] = (cnk_list_offsets_part){.route.topic = o->topic,
                                                 .route.partition = o->partition,
                                                 .leader_epoch = -1,
                                                 .timestamp = cnk_wall_ms() - LAG_FRESH_MS};
    }
    ask->offsets = (cnk_list_offsets){
        .context = cnk_console_step(ask), .parts = parts, .part_count = count, .done = fresh_answered, .arg = ask};
    const int rc = cnk_broker_list_offsets(cnk_console_shard(ask), &ask->offsets);
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < count; i++) parts[i].error = rc;
    fresh_answered(&ask->offsets);
}

/* ---- the group -------------------------------------------------------------------------------------------------------- */

/* Notes who reads a partition; one of which nothing has been committed gets a row. */
static int note_reader(page_ask *ask, cnk_text topic, int32_t partition, bool revoking) {
    group_state *s = ask->state;
    page_offset row = {
        .partition = partition, .offset = -1, .at_ms = -1, .end = -1, .member = s->member, .revoking = revoking};
    if (!topic_of(ask, topic) || s->offsets.count == PAGE_PARTITIONS_MAX) return 0;
    if (!copy_text(ask, topic, &row.topic)) return CHRONIK_ENOMEM;
    page_offset *known =
        s->committed ? bsearch(&row, s->offsets.at, s->committed, sizeof *s->offsets.at, by_place) : NULL;
    if (known) {
        known->member = s->member;
        known->revoking = revoking;
        return 0;
    }
    if (s->type == CNK_GROUP_SHARE) return 0;
    page_offset *more = offset_add(ask, &s->offsets);
    if (!more) return CHRONIK_ENOMEM;
    *more = row;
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

static void fail(page_ask *ask, int error) {
    char text[CNK_FORWARD_WHY_BYTES];
    const group_state *s = ask->state;
    ask->status = error == CHRONIK_EGROUPNOTFOUND ? 404 : error == CHRONIK_EGROUPAUTH ? 403 : 503;
    const bool elsewhere = s && ask->status == 503 && cnk_broker_cluster(ask->rt->broker);
    const char *why = elsewhere ? cnk_broker_forward_why(error, s->op.node, text) : chronik_strerror(error);
    cnk_json_message(&ask->body, "error", why);
    ask->done(ask);
}

static void add_readers(page_ask *ask, int rc) {
    group_state *s = ask->state;
    s->committed = s->offsets.count;
    if (s->committed > 1) qsort(s->offsets.at, s->committed, sizeof *s->offsets.at, by_place);
    for (s->member = 1; s->member <= s->member_count && !rc; s->member++) {
        rc = cnk_client_assignment_read(s->members[s->member - 1].assignment, on_assigned, ask);
        if (rc == CHRONIK_EGROUPPROTOCOL) rc = 0; /* members of another kind, Kafka Connect's for one */
        if (!rc) rc = note_revoking(ask, s->members[s->member - 1].revoking);
    }
    if (rc)
        fail(ask, rc);
    else
        cnk_console_offsets_ends(ask, &s->offsets, look_for_waiting);
}

static void fetched(cnk_group_call *op) {
    page_ask *ask = op->arg;
    group_state *s = ask->state;
    int rc = op->call.head.error;
    if (!rc) rc = cnk_console_offsets_take(ask, &s->offsets, &op->call, 0);
    cnk_broker_group_end(op);
    add_readers(ask, rc);
}

static void surveyed(cnk_queue_survey *queue) {
    page_ask *ask = queue->arg;
    group_state *s = ask->state;
    const int rc = queue->error ? queue->error : cnk_client_stalled_members_add(queue);
    add_readers(ask, rc ? rc : cnk_console_queue_take(ask, &s->offsets, queue, 0));
}

static int survey_init(page_ask *ask, const cnk_group_description *group) {
    group_state *s = ask->state;
    cnk_console_queue_ask(ask, &s->queue, ask->group);
    s->queue.counts_behind = true;
    s->queue.done = surveyed;
    return cnk_client_stalled_members_note(&s->queue, group);
}

static void ask_for(page_ask *ask, int kind, void (*done)(cnk_group_call *op)) {
    group_state *s = ask->state;
    s->op.done = done;
    cnk_console_group_ask(ask, &s->op, kind, ask->group);
    const int rc = cnk_broker_group(cnk_console_shard(ask), &s->op);
    if (rc == CNK_PENDING) return;
    if (rc < 0) s->op.call.head.error = rc;
    done(&s->op);
}

static void described(cnk_group_call *op) {
    page_ask *ask = op->arg;
    group_state *s = ask->state;
    const cnk_group_request *from = &op->call;
    int rc = from->head.error;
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
    if (!rc && s->type == CNK_GROUP_SHARE) rc = survey_init(ask, &from->ret_description);
    cnk_broker_group_end(op);
    if (rc)
        fail(ask, rc);
    else if (s->type == CNK_GROUP_SHARE)
        cnk_client_queue_survey(&s->queue);
    else
        ask_for(ask, CNK_GROUP_OFFSET_FETCH, fetched);
}

void cnk_console_group(page_ask *ask) {
    group_state *s = ask->state = cnk_arena_alloc(&ask->arena, sizeof *s);
    if (!s) {
        fail(ask, CHRONIK_ENOMEM);
        return;
    }
    *s = (group_state){0};
    if (!cnk_runtime_caller_sees(&ask->caller, CNK_RESOURCE_GROUP, ask->group)) {
        cnk_shard_audit_refusal(&ask->caller.context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_GROUP, ask->group);
        fail(ask, CHRONIK_EGROUPAUTH);
        return;
    }
    if (cnk_broker_group_partitions(cnk_console_shard(ask)) == 0) /* there has never been a group */
        fail(ask, CHRONIK_EGROUPNOTFOUND);
    else
        ask_for(ask, CNK_GROUP_DESCRIBE, described);
}
