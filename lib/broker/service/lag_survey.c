/* See lag_survey.h. The steps run on the caller's task, and find the survey through the operation that has just ended. */
#include "broker/service/lag_survey.h"

#include <stdlib.h>
#include <string.h>

#include "broker/shard/op_shard.h"
#include "broker/shard/rights.h"
#include "broker/shard/view.h"
#include "platform/base/assert.h"
#include "platform/base/json_writer.h"
#include "storage/log/leap.h"

enum { FIRST_ROWS = 8 };

static void find_skipped(cnk_service_task *task, cnk_lag_survey *s);

static cnk_lag_survey *survey_of(const cnk_service_task *task) { return CNK_CONTAINER(task->op, cnk_lag_survey, op); }

static size_t row_bytes(const cnk_lag_survey *s) { return s->row_bytes ? s->row_bytes : sizeof(cnk_group_lag); }

static cnk_group_lag *row_at(const cnk_lag_survey *s, size_t i) { return (void *)((char *)s->rows + i * row_bytes(s)); }

static uint64_t now_ns(const cnk_service_task *task) {
    const chronik_loop *loop = cnk_shard_loop(task->shard);
    return loop->ops->now_ns(loop->self);
}

static const cnk_context *renew_deadline(const cnk_service_task *task, cnk_lag_survey *s) {
    if (s->patience_ms) s->context->deadline_ns = now_ns(task) + s->patience_ms * UINT64_C(1000000);
    return s->context;
}

/* ---- the rows ------------------------------------------------------------------------------------------------------- */

int cnk_service_lag_compare(const void *a, const void *b) {
    const cnk_group_lag *x = a, *y = b;
    const int names = strcmp(x->topic.p, y->topic.p);
    return names ? names : (x->partition > y->partition) - (x->partition < y->partition);
}

void cnk_service_lag_put(cnk_writer *to, bool known, cnk_lag lag) {
    cnk_json_int_or_null(to, "lag", known, lag.total);
    if (known && lag.deleted > 0) cnk_json_int(to, "deleted", lag.deleted);
    if (known && lag.skipped > 0) cnk_json_int(to, "skipped", lag.skipped);
}

cnk_group_lag *cnk_service_lag_add(cnk_lag_survey *s, cnk_text topic, int32_t partition) {
    if (s->count == s->capacity) { /* the older rows stay in the arena */
        const size_t capacity = s->capacity ? 2 * s->capacity : FIRST_ROWS;
        void *rows = cnk_arena_alloc(s->arena, capacity * row_bytes(s));
        if (!rows) return NULL;

        if (s->count) memcpy(rows, s->rows, s->count * row_bytes(s));
        s->rows = rows;
        s->capacity = capacity;
    }

    cnk_group_lag *row = memset(row_at(s, s->count++), 0, row_bytes(s));
    *row =
        (cnk_group_lag){.topic = topic, .partition = partition, .commit = -1, .commit_ms = -1, .node = -1, .end = -1};
    return row;
}

static bool is_wanted(const cnk_lag_survey *s, cnk_text topic, int32_t partition) {
    return (!s->only_topic.p || cnk_text_equal(s->only_topic, topic)) && (!s->partition || *s->partition == partition);
}

static bool has_room(cnk_lag_survey *s, size_t rows) {
    const bool fits = s->rows_max == 0 || s->count + rows <= s->rows_max;
    s->cut |= !fits;
    return fits;
}

/* ---- a group's rows ------------------------------------------------------------------------------------------------- */

static void on_queue(cnk_service_task *task) {
    cnk_lag_survey *s = CNK_CONTAINER(task->op, cnk_lag_survey, queue);

    for (size_t i = 0; !task->error && i < s->queue.count; i++) {
        const cnk_queue_row *from = &s->queue.rows[i];
        if (!is_wanted(s, from->topic, from->partition) || !has_room(s, 1)) continue;

        cnk_group_lag *row = cnk_service_lag_add(s, from->topic, from->partition);
        if (!row) {
            task->error = CHRONIK_ENOMEM;
            break;
        }
        row->commit = from->counts.start;
        row->queue = &from->counts;
        row->error = from->error;
        row->node = from->node;
        row->end = from->end;
        row->lag.total = from->counts.lag;
    }
    s->next(task);
}

/* With whole_topics, the rows of all wanted partitions come first, and then get their commits. */
static int add_rows(cnk_lag_survey *s, cnk_text name, const cnk_coord_topic *topic, int32_t partitions) {
    const int32_t first = s->partition ? *s->partition : 0, count = s->partition ? 1 : partitions;
    const size_t base = s->count;
    cnk_copier memory = {s->arena, 0};
    if (s->whole_topics && (first >= partitions || !is_wanted(s, name, first) || !has_room(s, (size_t)count))) return 0;

    for (int32_t i = 0; s->whole_topics && i < count; i++)
        if (!cnk_service_lag_add(s, name, first + i)) return CHRONIK_ENOMEM;

    for (const cnk_coord_offset *o = topic->offsets; o < topic->offsets + topic->offset_count; o++) {
        if (o->offset < 0 || !is_wanted(s, name, o->partition)) continue;
        if (s->whole_topics ? o->partition < 0 || o->partition >= partitions : !has_room(s, 1)) continue;

        cnk_group_lag *row = s->whole_topics ? row_at(s, base + (size_t)(o->partition - first))
                                             : cnk_service_lag_add(s, name, o->partition);
        if (!row) return CHRONIK_ENOMEM;
        row->commit = o->offset;
        row->commit_ms = o->timestamp_ms;
        if (s->with_metadata && o->metadata.len > 0) row->metadata = cnk_copier_text(&memory, o->metadata);
    }
    return memory.error;
}

static int add_topic(cnk_lag_survey *s, const cnk_view *view, const cnk_coord_topic *topic) {
    const cnk_meta_topic *known = cnk_shard_view_topic(view, topic->name, NULL);
    const bool is_shown = s->whole_topics
                              ? known != NULL
                              : cnk_shard_may_use(s->context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, topic->name);
    bool has_commit = false;
    for (size_t i = 0; i < topic->offset_count; i++) has_commit |= topic->offsets[i].offset >= 0;
    if (!is_shown || !has_commit) return 0;

    char *copy = cnk_arena_alloc(s->arena, topic->name.len + 1);
    if (!copy) return CHRONIK_ENOMEM;
    memcpy(copy, topic->name.p, topic->name.len);
    copy[topic->name.len] = '\0';

    return add_rows(s, (cnk_text){copy, topic->name.len}, topic, known ? known->partition_count : 0);
}

static void on_commits(cnk_service_task *task) {
    cnk_lag_survey *s = survey_of(task);
    const cnk_group_request *call = &s->op.commits.call;
    const cnk_view view = cnk_shard_view_of(task->shard, s->context);
    const size_t first = s->count;

    for (size_t t = 0; !task->error && t < call->topic_count; t++) task->error = add_topic(s, &view, &call->topics[t]);
    if (s->count > first) qsort(row_at(s, first), s->count - first, row_bytes(s), cnk_service_lag_compare);

    s->coordinator = s->op.commits.node;
    cnk_broker_group_end(&s->op.commits);
    s->next(task);
}

void cnk_service_lag_add_group(cnk_service_task *task, cnk_lag_survey *s, cnk_text group, cnk_group_type type,
                               cnk_service_step *next) {
    s->next = next;
    s->cut = false;
    if (type == CNK_GROUP_SHARE) {
        s->queue.context = s->context;
        s->queue.patience_ms = s->patience_ms;
        s->queue.arena = s->arena;
        s->queue.group = group;
        cnk_service_queue_survey(task, &s->queue, on_queue);
        return;
    }

    s->op.commits = (cnk_group_call){
        .context = renew_deadline(task, s),
        .call = {.head = {.kind = CNK_GROUP_OFFSET_FETCH, .key = group}, .generation = -1, .all_topics = true},
        .partition = -1,
        .node = -1};
    cnk_service_group(task, &s->op.commits, on_commits);
}

/* ---- the offsets that a recovery has skipped ------------------------------------------------------------------------ */

/* A commit from before the recovery may lie a little way into its leap. */
static bool may_have_leap(const cnk_group_lag *row, int64_t distance) {
    return !row->error && cnk_lag_readable(row->lag) > CNK_OFFSET_GAP / 2 &&
           distance < row->end - cnk_service_lag_next(row);
}

static void on_read(cnk_service_task *task) {
    cnk_lag_survey *s = survey_of(task);
    cnk_group_lag *row = row_at(s, s->at);
    const int64_t position = cnk_service_lag_next(row), readable = cnk_lag_readable(row->lag);

    const int64_t first = task->error ? -1 : cnk_log_leap_first(&s->op.scan.batches);
    if (first >= 0 && first <= s->op.scan.offset) {
        const int64_t skipped = first + CNK_OFFSET_GAP - (first > position ? first : position);
        row->lag.skipped += skipped < readable ? skipped : readable;
    }

    cnk_service_scan_end(&s->op.scan);
    s->distance += CNK_OFFSET_GAP;
    find_skipped(task, s);
}

/* A leap is one batch of CNK_OFFSET_GAP offsets, so reads at that distance meet each leap once. Smaller lags cost no read.
 * The broker reads in its own name, since the user learns only offsets. All reads share one deadline. */
static void find_skipped(cnk_service_task *task, cnk_lag_survey *s) {
    for (; s->at < s->count && !may_have_leap(row_at(s, s->at), s->distance); s->at++) s->distance = 0;

    if (s->at == s->count || now_ns(task) >= s->context->deadline_ns) {
        task->error = 0;
        s->next(task);
        return;
    }

    const cnk_group_lag *row = row_at(s, s->at);
    s->op.scan = (cnk_service_scan){.context.anywhere = CNK_ANYWHERE_BROKER,
                                    .route = {.topic = row->topic, .partition = row->partition},
                                    .offset = cnk_service_lag_next(row) + s->distance,
                                    .bytes = CNK_BATCH_HEADER_BYTES,
                                    .deadline_ns = s->context->deadline_ns,
                                    .uncommitted = true,
                                    .uncounted = true,
                                    .one_try = true};
    cnk_service_read(task, &s->op.scan, on_read);
}

/* ---- the bounds ----------------------------------------------------------------------------------------------------- */

static void on_bounds(cnk_service_task *task) {
    cnk_lag_survey *s = survey_of(task);

    for (size_t i = 0; i < s->count; i++) {
        const cnk_list_offsets_part *bounds = &s->op.bounds.parts[i * (1u + s->with_stable)];
        const cnk_list_offsets_part *stable = bounds + s->with_stable;
        cnk_group_lag *row = row_at(s, i);
        if (row->error) continue;

        row->error = bounds->error;
        row->node = bounds->route.leader.id;
        if (row->error) continue;

        row->start = bounds->start;
        row->end = bounds->offset;
        row->stable = stable->error ? row->end : stable->offset;
        if (!row->queue) row->lag = cnk_lag_of(row->commit, row->start, row->end);
    }

    s->at = s->with_skipped ? 0 : s->count;
    s->distance = 0;
    renew_deadline(task, s);
    find_skipped(task, s);
}

void cnk_service_lag_measure(cnk_service_task *task, cnk_lag_survey *s, cnk_service_step *next) {
    CNK_ASSERT(!s->with_skipped || (task->timer && s->patience_ms)); /* an inner task would nest the reads */
    const size_t each = 1u + s->with_stable, count = each * s->count;
    cnk_list_offsets_part *parts = count > 0 ? cnk_arena_alloc(s->arena, count * sizeof *parts) : NULL;
    if (!parts) {
        cnk_service_task_begin(task, NULL, next);
        cnk_service_task_end(task, count > 0 ? CHRONIK_ENOMEM : 0, NULL);
        return;
    }

    for (size_t i = 0; i < count; i++) {
        const cnk_group_lag *row = row_at(s, i / each);
        parts[i] = (cnk_list_offsets_part){.route = {.topic = row->topic, .partition = row->partition},
                                           .leader_epoch = -1,
                                           .timestamp = i % each ? CNK_OFFSET_LATEST : CNK_OFFSET_BOUNDS};
    }

    s->next = next;
    s->op.bounds = (cnk_list_offsets){
        .context = renew_deadline(task, s), .read_committed = s->with_stable, .parts = parts, .part_count = count};
    cnk_service_list_offsets(task, &s->op.bounds, on_bounds);
}
