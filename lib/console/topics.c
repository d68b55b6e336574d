/* The topics, for the page's left column: {"total":5012,"found":12,"topics":[{"topic":"orders","partitions":6,"start":0,"end":48121,"newest":ms}]}
 *
 * start and end: the sums of the partitions' first and next offsets, so that two answers give a rate. newest: the time of the newest message; -1: there
 * is none. "missing" counts the partitions whose leader did not answer; with any, the figures are null.
 * A paused view has its reason as "paused".
 * Topics with messages of the last hour come first, the fullest ones before the others.
 *
 * Owner: shard 0's thread. */
#include "console/topics.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/put.h"
#include "console/console.h"
#include "console/gaps.h"
#include "http/text.h"
#include "io/system.h"
#include "meta/view_topic.h"

enum { ACTIVE_MS = 3600000 };

typedef struct topic_row {
    const char *name; /* in the arena, as long as the metadata may change */
    size_t len, first;
    int32_t partitions, missing;
    int64_t start, end, newest;
    bool active;
} topic_row;

typedef struct topics_state {
    topic_row *rows;
    size_t count, total;
} topics_state;

static int order(const void *a, const void *b) {
    const topic_row *x = a, *y = b;
    if (x->active != y->active) return x->active ? -1 : 1;
    return x->end != y->end ? (x->end > y->end ? -1 : 1) : strcmp(x->name, y->name);
}

static void put_pause(page_ask *ask, const topic_row *row) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(cnk_console_shard(ask)), row->name, row->len);
    const char *reason = topic ? cnk_meta_topic_config(topic, CNK_VIEW_PAUSED) : NULL;
    if (!reason) return;
    if (cnk_shard_may(&ask->caller.context, CNK_RIGHT_DESCRIBE_CONFIGS, topic) != 0)
        reason = "you need the permission DESCRIBE_CONFIGS to see why";
    cnk_put(&ask->body, ",\"paused\":");
    cnk_json_write(&ask->body, reason, strlen(reason));
}

static void answered(cnk_list_offsets *op) {
    page_ask *ask = op->arg;
    topics_state *s = ask->state;
    const int64_t now_ms = cnk_wall_ms();
    for (size_t t = 0; t < s->count; t++) {
        topic_row *row = &s->rows[t];
        for (int32_t i = 0; i < row->partitions; i++) {
            const cnk_list_offsets_part *p = &op->parts[row->first + (size_t)i];
            row->missing += cnk_console_gap(ask, row->name, i, p->error, p->route.leader.id);
            if (p->error) continue;
            row->start += p->start;
            row->end += p->offset;
            if (p->record_timestamp > row->newest) row->newest = p->record_timestamp;
        }
        row->active = row->newest > now_ms - ACTIVE_MS;
    }
    if (s->count > 1) qsort(s->rows, s->count, sizeof *s->rows, order);
    cnk_putf(&ask->body, "{\"now\":%" PRId64 ",\"total\":%zu,\"found\":%zu,\"topics\":[", now_ms, s->total, s->count);
    for (size_t t = 0; t < s->count && t < ask->size; t++) {
        const topic_row *row = &s->rows[t];
        cnk_putf(&ask->body, "%s\n{\"topic\":\"%s\",\"partitions\":%" PRId32 ",\"missing\":%" PRId32, t ? "," : "",
                 row->name, row->partitions, row->missing);
        cnk_rest_put_figure(&ask->body, "start", row->missing == 0, row->start);
        cnk_rest_put_figure(&ask->body, "end", row->missing == 0, row->end);
        cnk_rest_put_figure(&ask->body, "newest", row->missing == 0, row->newest);
        put_pause(ask, row);
        cnk_put(&ask->body, "}");
    }
    cnk_put(&ask->body, "]");
    cnk_console_finish(ask);
}

/* Internal topics are found when their name is asked for. */
static bool is_wanted(const page_ask *ask, const cnk_meta_topic *topic) {
    const cnk_text name = {topic->name, topic->name_len};
    return ask->filter.len > 0 ? cnk_http_text_has(name, ask->filter) : !topic->internal;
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
    *s = (topics_state){.rows = rows};
    ask->offsets = (cnk_list_offsets){.context = cnk_console_step(ask), .parts = parts, .done = answered, .arg = ask};
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it));) {
        s->total += !topic->internal;
        const size_t wanted = ask->offsets.part_count + (size_t)topic->partition_count;
        if (is_wanted(ask, topic) && wanted <= partitions && !take(ask, s, topic, parts)) break;
    }
    const int rc = ask->size == 0 ? CNK_DONE : cnk_broker_list_offsets(cnk_console_shard(ask), &ask->offsets);
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < ask->offsets.part_count; i++) parts[i].error = rc;
    answered(&ask->offsets);
}
