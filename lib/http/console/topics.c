/* The topics, for the page's left column: {"total":5012,"found":12,"topics":[{"topic":"orders","partitions":6,"start":0,"end":48121,"newest":ms}]}
 *
 * start and end: the sums of the partitions' first and next offsets, so that two answers give a rate. newest: the time of the newest message; -1: there
 * is none. "missing" counts the partitions whose leader did not answer; with any, the figures are null.
 * A paused view has its reason as "paused". With bytes=true, "bytes" is the size on the leaders' disks.
 * "total" leaves out the internal topics, and those whose names begin with an underscore.
 * With all=true, the answer has every topic, also the internal ones.
 * Topics with messages of the last hour come first, the fullest ones before the others.
 *
 * Owner: shard 0's thread. */
#include "http/console/pages.h"

#include <stdlib.h>

#include "http/console/console.h"
#include "http/console/gaps.h"
#include "http/console/history.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "platform/io/system.h"
#include "replication/meta/view_topic.h"

enum { ACTIVE_MS = 3600000 };

typedef struct topic_row {
    const char *name; /* in the arena, as long as the metadata may change */
    size_t len, first;
    int32_t partitions, missing;
    int64_t start, end, newest;
    bool active;
} topic_row;

typedef struct topics_state {
    cnk_service_task task;
    page_ask *ask;
    topic_row *rows;
    size_t count, total;
    int64_t now_ms;
    cnk_describe sizes; /* of the shown topics whose leaders have all answered */
} topics_state;

static int order(const void *a, const void *b) {
    const topic_row *x = a, *y = b;
    if (x->active != y->active) return x->active ? -1 : 1;
    return x->end != y->end ? (x->end > y->end ? -1 : 1) : strcmp(x->name, y->name);
}

const char *cnk_console_pause_of(const cnk_context *user, const cnk_meta_topic *topic) {
    const char *reason = cnk_meta_topic_config(topic, CNK_VIEW_PAUSED);
    if (!reason || cnk_shard_may(user, CNK_RIGHT_DESCRIBE_CONFIGS, topic) == 0) return reason;
    return "you need the permission DESCRIBE_CONFIGS to see why";
}

static void put_pause(page_ask *ask, const topic_row *row) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(cnk_console_shard(ask)), row->name, row->len);
    const char *reason = topic ? cnk_console_pause_of(&ask->caller.context, topic) : NULL;
    if (reason) cnk_json_string(&ask->body, "paused", reason);
}

static void put_bytes(page_ask *ask, const topic_row *row) {
    const topics_state *s = ask->state;
    bool known = row->missing == 0 && s->sizes.parts;
    uint64_t bytes = 0;
    for (int32_t i = 0; known && i < row->partitions; i++) {
        const cnk_describe_part *p = &s->sizes.parts[row->first + (size_t)i];
        known = !cnk_console_gap(ask, row->name, i, p->error, p->route.leader.id);
        bytes += p->bytes;
    }
    cnk_json_int_or_null(&ask->body, "bytes", known, (int64_t)bytes);
}

static void put_answer(page_ask *ask) {
    const topics_state *s = ask->state;
    cnk_json_object(&ask->body, NULL);
    cnk_json_int(&ask->body, "now", s->now_ms);
    cnk_json_uint(&ask->body, "total", s->total);
    cnk_json_uint(&ask->body, "found", s->count);
    cnk_json_array(&ask->body, "topics");
    for (size_t t = 0; t < s->count && t < ask->size; t++) {
        const topic_row *row = &s->rows[t];
        cnk_json_line(&ask->body);
        cnk_json_object(&ask->body, NULL);
        cnk_json_string(&ask->body, "topic", row->name);
        cnk_json_int(&ask->body, "partitions", row->partitions);
        cnk_json_int(&ask->body, "missing", row->missing);
        cnk_json_int_or_null(&ask->body, "start", row->missing == 0, row->start);
        cnk_json_int_or_null(&ask->body, "end", row->missing == 0, row->end);
        cnk_json_int_or_null(&ask->body, "newest", row->missing == 0, row->newest);
        if (ask->wants_bytes) put_bytes(ask, row);
        put_pause(ask, row);
        cnk_json_object_end(&ask->body);
    }
    cnk_json_array_end(&ask->body);
    cnk_console_finish(ask);
}

static void sized(cnk_service_task *task) {
    topics_state *s = CNK_CONTAINER(task, topics_state, task);
    cnk_broker_describe_end(&s->sizes);
    if (task->refused) s->sizes.parts = NULL;
    put_answer(s->ask);
}

static void ask_sizes(page_ask *ask) {
    topics_state *s = ask->state;
    cnk_describe *op = &s->sizes;
    size_t count = 1;
    for (size_t t = 0; t < s->count && t < ask->size; t++) count += (size_t)s->rows[t].partitions;
    *op = (cnk_describe){.context = cnk_console_step(ask)};
    op->parts = cnk_arena_alloc(&ask->arena, count * sizeof *op->parts);
    for (size_t t = 0; op->parts && t < s->count && t < ask->size; t++) {
        topic_row *row = &s->rows[t];
        row->first = op->part_count;
        for (int32_t i = 0; i < row->partitions && row->missing == 0; i++)
            op->parts[op->part_count++] =
                (cnk_describe_part){.route = {.topic = {row->name, row->len}, .partition = i}};
    }
    cnk_service_describe(&s->task, op, sized);
}

static void record(page_ask *ask) {
    const topics_state *s = ask->state;
    for (const topic_row *row = s->rows; row < s->rows + s->count; row++)
        cnk_console_history_add(ask->history, HISTORY_END, cnk_text_of(""), (cnk_text){row->name, row->len},
                                row->missing ? HISTORY_UNKNOWN : row->end);
    ask->done(ask);
}

static void answered(cnk_service_task *task) {
    topics_state *s = CNK_CONTAINER(task, topics_state, task);
    page_ask *ask = s->ask;
    s->now_ms = cnk_wall_ms();
    for (size_t t = 0; t < s->count; t++) {
        topic_row *row = &s->rows[t];
        for (int32_t i = 0; i < row->partitions; i++) {
            const cnk_list_offsets_part *p = &ask->offsets.parts[row->first + (size_t)i];
            row->missing += cnk_console_gap(ask, row->name, i, p->error, p->route.leader.id);
            if (p->error) continue;
            row->start += p->start;
            row->end += p->offset;
            if (p->record_timestamp > row->newest) row->newest = p->record_timestamp;
        }
        row->active = row->newest > s->now_ms - ACTIVE_MS;
    }
    if (s->count > 1) qsort(s->rows, s->count, sizeof *s->rows, order);
    (ask->history ? record : ask->wants_bytes ? ask_sizes : put_answer)(ask);
}

/* Internal topics are found when their name is asked for. */
static bool is_wanted(const page_ask *ask, const cnk_meta_topic *topic) {
    const cnk_text name = {topic->name, topic->name_len};
    return ask->filter.len > 0 ? cnk_http_text_has(name, ask->filter) : ask->wants_all || !topic->internal;
}

static bool take(page_ask *ask, topics_state *s, const cnk_meta_topic *topic, cnk_list_offsets_part *parts) {
    char *name = cnk_arena_alloc(&ask->arena, (size_t)topic->name_len + 1);
    if (!name) return false;
    memcpy(name, topic->name, (size_t)topic->name_len + 1);
    topic_row *row = &s->rows[s->count++];
    *row = (topic_row){.name = name,
                       .len = topic->name_len,
                       .first = ask->offsets.part_count,
                       .partitions = topic->partition_count,
                       .newest = -1};
    for (int32_t i = 0; i < topic->partition_count; i++)
        parts[ask->offsets.part_count++] = (cnk_list_offsets_part){
            .route.topic = {name, row->len}, .route.partition = i, .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
    return true;
}

void cnk_console_topics(page_ask *ask) {
    const cnk_view view = cnk_shard_view_of(cnk_console_shard(ask), &ask->caller.context);
    const cnk_meta_topic *topic;
    size_t partitions = 0;
    if (ask->wants_all) ask->size = SIZE_MAX;
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it));)
        if (is_wanted(ask, topic)) partitions += (size_t)topic->partition_count;
    if (partitions > PAGE_PARTITIONS_MAX) partitions = PAGE_PARTITIONS_MAX;
    topics_state *s = ask->state = cnk_arena_alloc(&ask->arena, sizeof *s);
    cnk_list_offsets_part *parts = cnk_arena_alloc(&ask->arena, (partitions + 1) * sizeof *parts);
    topic_row *rows = cnk_arena_alloc(&ask->arena, (cnk_shard_view_count(&view) + 1) * sizeof *rows);
    if (!s || !parts || !rows) {
        ask->status = 503;
        ask->done(ask);
        return;
    }
    *s = (topics_state){.task = cnk_service_task_inner(cnk_console_shard(ask)), .ask = ask, .rows = rows};
    ask->offsets = (cnk_list_offsets){.context = cnk_console_step(ask), .parts = parts};
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it));) {
        s->total += !topic->internal && topic->name[0] != '_';
        const size_t wanted = ask->offsets.part_count + (size_t)topic->partition_count;
        if (is_wanted(ask, topic) && wanted <= partitions && !take(ask, s, topic, parts)) break;
    }
    if (ask->size == 0)
        answered(&s->task);
    else
        cnk_service_list_offsets(&s->task, &ask->offsets, answered);
}
