/* A lag needs answers of other shards and nodes, and a scrape must not wait. So a survey runs in the background:
 *
 *     for each partition of __consumer_offsets: list its groups ─► for each: its stored offsets ─► the partitions' bounds
 *
 * It reads stored state, so a group needs no members. It runs only while the metrics are scraped. A pair of group and topic
 * with an unknown partition is left out, since a sum without that partition would look like progress.
 *
 * Owner: shard 0's thread. */
#include "node/telemetry/group_lag.h"

#include "broker/core/broker.h"
#include "broker/service/task.h"
#include "node/runtime/state.h"
#include "node/telemetry/lag_table.h"
#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "node/client/queue_survey.h"

#define MS_NS UINT64_C(1000000)
enum { PAUSE_MS = 15000, FRESH_MS = 1000, UNUSED_MS = 600000, CALL_MS = 2000 };
enum { COMMIT_MS = 10000 }; /* a queue's state is read only once its last write is committed */
enum { ARENA_CHUNK_BYTES = 4096 };
enum { GROUPS, QUEUES, TABLES };

typedef struct telemetry_survey {
    cnk_service_task task;
    cnk_telemetry *telemetry;
    uint64_t scraped_ns, ended_ns; /* ended_ns 0: `shown` is not filled yet */
    bool stopping;
    lag_table shown[TABLES], next[TABLES];
    struct queue_sums {
        uint64_t waiting, delayed, archiving;
    } shown_sums, next_sums;

    cnk_context context;
    cnk_group_call list, offsets;
    size_t group; /* in `list` */
    cnk_list_offsets bounds;
    cnk_queue_survey queue;
    cnk_arena arena; /* of `queue` */
} survey;

static void list_groups(survey *s, int32_t partition);
static void ask_group(survey *s, size_t group);

static survey *survey_of(cnk_service_task *task) { return CNK_CONTAINER(task, survey, task); }

static uint64_t now_ns(const survey *s) {
    const chronik_loop *loop = cnk_shard_loop(s->task.shard);
    return loop->ops->now_ns(loop->self);
}

static const cnk_context *new_context(survey *s) {
    s->context = (cnk_context){.deadline_ns = now_ns(s) + (CALL_MS + cnk_shard_slowness_ms(s->task.shard)) * MS_NS};
    return &s->context;
}

/* ---- one group ------------------------------------------------------------------------------------------------------ */

static void add(survey *s, int table, cnk_text topic, uint64_t lag) {
    const size_t rows_max = (size_t)cnk_conf_int(s->telemetry->rt->conf, CNK_CONF_METRICS_TOPICS);
    cnk_telemetry_lag_table_add(&s->next[table], rows_max, s->list.call.ret_groups[s->group].id, topic, lag);
}

static void end_group(survey *s) {
    cnk_broker_group_end(&s->offsets);
    ask_group(s, s->group + 1);
}

static void on_bounds(cnk_service_task *task) {
    survey *s = survey_of(task);
    const cnk_list_offsets_part *part = s->bounds.parts;

    for (size_t t = 0; t < s->offsets.call.topic_count; t++) {
        const cnk_coord_topic *topic = &s->offsets.call.topics[t];
        uint64_t lag = 0;
        bool known = true;

        for (size_t i = 0; i < topic->offset_count; i++, part++) {
            const int64_t next = topic->offsets[i].offset > part->start ? topic->offsets[i].offset : part->start;
            known &= part->error == 0;
            if (known && part->offset > next) lag += (uint64_t)(part->offset - next);
        }
        if (known) add(s, GROUPS, topic->name, lag);
    }
    end_group(s);
}

static void on_offsets(cnk_service_task *task) {
    survey *s = survey_of(task);
    cnk_group_request *call = &s->offsets.call;

    size_t count = 0;
    for (size_t t = 0; task->error == 0 && t < call->topic_count; t++) count += call->topics[t].offset_count;
    cnk_list_offsets_part *part = count > 0 ? cnk_arena_alloc(&call->head.arena, count * sizeof *part) : NULL;
    if (part == NULL || s->stopping) {
        end_group(s);
        return;
    }

    s->bounds = (cnk_list_offsets){.context = new_context(s), .parts = part, .part_count = count};
    s->context.anywhere = CNK_ANYWHERE_BROKER;
    for (const cnk_coord_topic *topic = call->topics; topic < call->topics + call->topic_count; topic++)
        for (size_t i = 0; i < topic->offset_count; i++)
            *part++ =
                (cnk_list_offsets_part){.route = {.topic_id = topic->id, .partition = topic->offsets[i].partition},
                                        .leader_epoch = -1,
                                        .timestamp = CNK_OFFSET_BOUNDS};
    cnk_service_list_offsets(task, &s->bounds, on_bounds);
}

static void add_counts(struct queue_sums *sums, const cnk_share_counts *counts) {
    if (counts->waiting > 0) sums->waiting += (uint64_t)counts->waiting;
    sums->delayed += (uint64_t)counts->delayed;
    sums->archiving += (uint64_t)counts->archiving;
}

static void on_queue(cnk_service_task *task) {
    survey *s = survey_of(task);
    const cnk_queue_row *rows = s->queue.rows;

    for (size_t first = 0, i = 0; task->error == 0 && first < s->queue.count; first = i) {
        uint64_t lag = 0;
        bool known = true;

        for (; i < s->queue.count && strcmp(rows[i].topic.p, rows[first].topic.p) == 0; i++) {
            known &= rows[i].error == 0;
            lag += (uint64_t)rows[i].counts.lag;
            add_counts(&s->next_sums, &rows[i].counts);
        }
        if (known) add(s, QUEUES, rows[first].topic, lag);
    }

    cnk_arena_free(&s->arena);
    ask_group(s, s->group + 1);
}

static void queue_done(cnk_queue_survey *queue) { cnk_service_task_end(queue->arg, queue->error, NULL); }

static void cancel_queue(cnk_service_task *task) { cnk_client_queue_survey_cancel(&survey_of(task)->queue); }

static void ask_queue(survey *s, cnk_text id) {
    cnk_shard *shard = s->task.shard;
    cnk_arena_init(&s->arena, ARENA_CHUNK_BYTES, 0);
    s->context = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER};
    s->queue = (cnk_queue_survey){.shard = shard,
                                  .loop = cnk_shard_loop(shard),
                                  .context = &s->context,
                                  .patience_ms = (uint32_t)(CALL_MS + COMMIT_MS + cnk_shard_slowness_ms(shard)),
                                  .arena = &s->arena,
                                  .group = id,
                                  .done = queue_done,
                                  .arg = &s->task};

    cnk_service_task_begin(&s->task, cancel_queue, on_queue);
    cnk_client_queue_survey(&s->queue);
}

static void ask_group(survey *s, size_t group) {
    if (group == s->list.call.ret_group_count || s->stopping) {
        cnk_broker_group_end(&s->list);
        list_groups(s, s->list.partition + 1);
        return;
    }

    const cnk_coord_listed *listed = &s->list.call.ret_groups[group];
    s->group = group;
    if (listed->type == CNK_GROUP_SHARE) {
        ask_queue(s, listed->id);
        return;
    }

    s->offsets = (cnk_group_call){
        .context = new_context(s),
        .call = {.head = {.kind = CNK_GROUP_OFFSET_FETCH, .key = listed->id}, .generation = -1, .all_topics = true},
        .partition = -1};
    cnk_service_group(&s->task, &s->offsets, on_offsets);
}

/* ---- all groups ----------------------------------------------------------------------------------------------------- */

static void begin_or_close(cnk_service_task *task) {
    survey *s = survey_of(task);
    if (!s->stopping && now_ns(s) - s->scraped_ns < UNUSED_MS * MS_NS) {
        list_groups(s, 0);
        return;
    }

    for (int i = 0; i < TABLES; i++) cnk_telemetry_lag_table_free(&s->shown[i]);
    cnk_service_task_close(task);
    s->telemetry->survey = NULL;
    cnk_free(s);
}

/* A partition that another node leads gives an error. */
static void on_listed(cnk_service_task *task) {
    survey *s = survey_of(task);
    if (task->error != 0) s->list.call.ret_group_count = 0;
    ask_group(s, 0);
}

static void list_groups(survey *s, int32_t partition) {
    if (partition < cnk_broker_group_partitions(s->task.shard) && !s->stopping) {
        s->list = (cnk_group_call){.context = new_context(s), .call.head.kind = CNK_GROUP_LIST, .partition = partition};
        cnk_service_group(&s->task, &s->list, on_listed);
        return;
    }

    for (int i = 0; i < TABLES; i++) {
        cnk_telemetry_lag_table_free(&s->shown[i]);
        s->shown[i] = s->next[i];
        s->next[i] = (lag_table){0};
    }
    s->shown_sums = s->next_sums;
    s->next_sums = (struct queue_sums){0};
    s->ended_ns = now_ns(s);
    cnk_service_sleep(&s->task, s->stopping ? 0 : PAUSE_MS, begin_or_close);
}

/* Without memory, the next scrape tries again. */
static void start(cnk_telemetry *telemetry) {
    cnk_runtime *rt = telemetry->rt;
    if (!cnk_runtime_was_ready(rt) || rt->stop_asked || rt->shards[0].draining) return;
    if (cnk_broker_group_partitions(rt->shards[0].broker) == 0) return;

    survey *s = cnk_calloc(1, sizeof *s);
    if (s == NULL || cnk_service_task_open(&s->task, rt->shards[0].broker, &rt->calls_open) != 0) {
        cnk_free(s);
        return;
    }

    s->telemetry = telemetry;
    telemetry->survey = s;
    cnk_service_sleep(&s->task, 0, begin_or_close);
}

void cnk_telemetry_group_lag_put(cnk_telemetry *telemetry, cnk_writer *to) {
    static const struct {
        const char *name, *help;
    } metrics[TABLES] = {
        [GROUPS] = {"chronik_group_lag_records", "Offsets behind a group's commits, also if it has no members."},
        [QUEUES] = {"chronik_queue_backlog_records", "Unfinished jobs of a queue, also if it has no workers."},
    };

    if (telemetry->survey == NULL) start(telemetry);
    survey *s = telemetry->survey;
    if (s) {
        s->scraped_ns = now_ns(s);
        if (s->scraped_ns - s->ended_ns >= FRESH_MS * MS_NS) cnk_service_task_wake(&s->task, 0);
    }

    for (int i = 0; i < TABLES; i++) {
        cnk_prometheus_head(to, metrics[i].name, "gauge", metrics[i].help);
        if (s && s->ended_ns != 0) cnk_telemetry_lag_table_put(&s->shown[i], metrics[i].name, to);
    }
}

void cnk_telemetry_group_lag_count_queues(const cnk_telemetry *telemetry, uint64_t *queues) {
    const survey *s = telemetry->survey;
    if (s == NULL || s->ended_ns == 0) return;

    queues[CNK_QUEUE_WAITING] = s->shown_sums.waiting;
    queues[CNK_QUEUE_DELAYED] = s->shown_sums.delayed;
    queues[CNK_QUEUE_ARCHIVING] = s->shown_sums.archiving;
}

bool cnk_telemetry_group_lag_stop(cnk_telemetry *telemetry) {
    survey *s = telemetry->survey;
    if (s == NULL) return true;

    s->stopping = true;
    cnk_service_task_cancel(&s->task);
    return false;
}
