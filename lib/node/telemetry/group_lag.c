/* A lag needs answers of other shards and nodes, and a scrape must not wait. So a survey runs in the background:
 *
 *     for each partition of __consumer_offsets: list its groups ─► for each: service/lag_survey.h
 *
 *     then, for each topic with a retention.group: that group's state ─► the bounds of its partitions
 *
 * It reads stored state, so a group needs no members. A pair of group and topic with an unknown partition is left out, since a
 * sum without that partition would look like progress.
 *
 * Rounds repeat while the metrics are scraped. Otherwise the list of problems starts single rounds, which skip the queues.
 *
 * Only a queue in its leader's memory raises queue-key-stopped, and after a restart or a change of the leader no worker may come
 * to load it. So every round loads the queues that have stopped keys, and short rounds in between visit only groups that stop keys.
 *
 * Owner: shard 0's thread. */
#include "node/telemetry/group_lag.h"

#include <stdio.h>
#include <string.h>

#include "broker/core/broker.h"
#include "broker/service/lag_survey.h"
#include "node/runtime/state.h"
#include "node/telemetry/lag_table.h"
#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "platform/problem/list.h"
#include "replication/meta/group_config.h"
#include "replication/meta/retention_group.h"

#define MS_NS UINT64_C(1000000)
enum { PAUSE_MS = 15000, FRESH_MS = 1000, UNUSED_MS = 600000, CALL_MS = 2000 };
enum { UNASKED_MS = 300000, LISTED_MS = 60000, ASKED_MS = 5000, KEYS_MS = 1000 }; /* between single rounds */
enum { COMMIT_MS = 10000 }; /* a queue's state is read only once its last write is committed */
enum { ARENA_CHUNK_BYTES = 4096 };
enum { GROUPS, QUEUES, TABLES };

typedef struct telemetry_survey {
    cnk_service_task task;
    cnk_telemetry *telemetry;
    uint64_t scraped_ns, ended_ns; /* ended_ns 0: `shown` is not filled yet */
    bool stopping;
    bool for_metrics, only_keys; /* this round */
    cnk_unread_groups unread;
    lag_table shown[TABLES], next[TABLES];
    struct queue_sums {
        uint64_t waiting, delayed, archiving, stopped;
    } shown_sums, next_sums;

    cnk_context context;
    cnk_group_call list;
    size_t group; /* in `list` */
    cnk_lag_survey lag;
    cnk_arena arena; /* of `lag` */
    struct {         /* the topic with a retention.group at hand */
        char name[CNK_TOPIC_NAME_MAX + 1];
        cnk_text group;
        int32_t partitions;
        uint64_t lag;
    } kept;
} survey;

static void list_groups(survey *s, int32_t partition);
static void ask_group(survey *s, size_t group);
static void ask_kept_topic(cnk_service_task *task);
static void end_round(survey *s);

static survey *survey_of(cnk_service_task *task) { return CNK_CONTAINER(task, survey, task); }

static uint64_t now_ns(const survey *s) {
    const chronik_loop *loop = cnk_shard_loop(s->task.shard);
    return loop->ops->now_ns(loop->self);
}

static uint32_t patience_ms(const survey *s) { return (uint32_t)(CALL_MS + cnk_shard_slowness_ms(s->task.shard)); }

/* Only its coordinator counts a group. A queue's state and the leaders may be at any node. */
static void begin_lag(survey *s, cnk_group_type type) {
    const bool is_queue = type == CNK_GROUP_SHARE;
    cnk_arena_init(&s->arena, ARENA_CHUNK_BYTES, 0);
    s->context = (cnk_context){.anywhere = is_queue ? CNK_ANYWHERE_BROKER : CNK_ANYWHERE_NO};
    s->lag = (cnk_lag_survey){
        .context = &s->context, .patience_ms = patience_ms(s) + (is_queue ? COMMIT_MS : 0), .arena = &s->arena};
}

static void measure(survey *s, cnk_service_step *then) {
    s->context.anywhere = CNK_ANYWHERE_BROKER;
    s->lag.patience_ms = patience_ms(s);
    cnk_service_lag_measure(&s->task, &s->lag, then);
}

/* ---- one group ------------------------------------------------------------------------------------------------------ */

static void add(survey *s, int table, cnk_text group, cnk_text topic, uint64_t lag) {
    const size_t rows_max = (size_t)cnk_conf_int(s->telemetry->rt->conf, CNK_CONF_METRICS_TOPICS);
    cnk_telemetry_lag_table_add(&s->next[table], rows_max, group, topic, lag);
}

static void end_group(cnk_service_task *task) {
    survey *s = survey_of(task);
    cnk_arena_free(&s->arena);
    ask_group(s, s->group + 1);
}

/* A consumer that has read everything may commit just before a transaction's marker. Longer gaps without records exist too, so a
 * running group counts only while the partition has records. */
static uint64_t unread_offsets(const cnk_coord_listed *group, const cnk_group_lag *row) {
    if (row->lag.deleted <= 1) return 0;

    return group->state == CNK_COORD_EMPTY || row->end > row->start ? (uint64_t)row->lag.deleted : 0;
}

static void add_unread(cnk_unread_groups *all, cnk_text id, uint64_t offsets) {
    if (offsets == 0 || all->count == CNK_UNREAD_GROUPS_MAX) return;

    struct cnk_unread_group *group = &all->at[all->count++];
    snprintf(group->id, sizeof group->id, "%.*s", (int)id.len, id.p);
    group->offsets = offsets;
}

static void add_counts(struct queue_sums *sums, const cnk_share_counts *counts) {
    if (counts->waiting > 0) sums->waiting += (uint64_t)counts->waiting;
    sums->delayed += (uint64_t)counts->delayed;
    sums->archiving += (uint64_t)counts->archiving;
    sums->stopped += (uint64_t)counts->stopped;
}

static bool is_kept_for(const survey *s, cnk_text topic, cnk_text group) {
    const cnk_meta_topic *found = cnk_meta_topic_by_name(cnk_shard_image(s->task.shard), topic.p, topic.len);
    const char *keeper = found ? cnk_meta_retention_group(found) : NULL;
    return keeper && cnk_text_is(group, keeper);
}

static void on_measured(cnk_service_task *task) {
    survey *s = survey_of(task);
    const cnk_group_lag *rows = s->lag.rows;
    const cnk_coord_listed *group = &s->list.call.ret_groups[s->group];
    const bool is_queue = group->type == CNK_GROUP_SHARE;
    uint64_t unread = 0;
    bool hides_stops = false;

    for (size_t first = 0, i = 0; task->error == 0 && first < s->lag.count; first = i) {
        uint64_t lag = 0;
        bool known = true;

        for (; i < s->lag.count && cnk_text_equal(rows[i].topic, rows[first].topic); i++) {
            known &= rows[i].error == 0;
            lag += (uint64_t)rows[i].lag.total;
            unread += unread_offsets(group, &rows[i]);
            if (!is_queue) continue;

            add_counts(&s->next_sums, rows[i].queue);
            hides_stops |= rows[i].error == 0 && rows[i].queue->stopped > 0 && !rows[i].queue->loaded;
        }
        if (known && !(is_queue && is_kept_for(s, rows[first].topic, group->id)))
            add(s, is_queue ? QUEUES : GROUPS, group->id, rows[first].topic, lag);
    }
    add_unread(&s->unread, group->id, unread);

    if (hides_stops && !s->stopping) {
        s->lag.queue.keys.action = CNK_KEYS_INDEX;
        cnk_service_queue_survey(task, &s->lag.queue, end_group);
    } else {
        end_group(task);
    }
}

static void on_commits(cnk_service_task *task) {
    survey *s = survey_of(task);
    if (task->error || s->stopping)
        end_group(task);
    else
        measure(s, on_measured);
}

static bool stops_keys(const cnk_meta_image *image, cnk_text group) {
    const cnk_group_settings settings = cnk_meta_group_settings(image, group);
    return settings.ordered && !settings.skips_failed;
}

static bool is_visited(const survey *s, const cnk_coord_listed *group) {
    if (s->for_metrics) return true;
    return group->type == CNK_GROUP_SHARE ? stops_keys(cnk_shard_image(s->task.shard), group->id) : !s->only_keys;
}

static void ask_group(survey *s, size_t group) {
    const cnk_group_request *list = &s->list.call;
    while (group < list->ret_group_count && !is_visited(s, &list->ret_groups[group])) group++;

    if (group == s->list.call.ret_group_count || s->stopping) {
        cnk_broker_group_end(&s->list);
        list_groups(s, s->list.partition + 1);
        return;
    }

    const cnk_coord_listed *listed = &s->list.call.ret_groups[group];
    s->group = group;
    begin_lag(s, listed->type);
    cnk_service_lag_add_group(&s->task, &s->lag, listed->id, listed->type,
                              listed->type == CNK_GROUP_SHARE ? on_measured : on_commits);
}

/* ---- topics with a retention.group ---------------------------------------------------------------------------------- */

/* The group's coordinator counts the topic. Before there is one, the topic's first leader does. */
static bool is_counted_here(cnk_shard *shard, const cnk_meta_topic *topic) {
    const char *group = cnk_meta_retention_group(topic);
    if (!group || !cnk_broker_cluster(cnk_shard_broker(shard))) return group != NULL;

    const int32_t partitions = cnk_broker_group_partitions(shard);
    cnk_route route = {.topic = cnk_text_of(partitions > 0 ? CNK_COORD_GROUPS_TOPIC : topic->name)};
    if (partitions > 0) route.partition = cnk_coord_partition_of(cnk_text_of(group), partitions);
    return cnk_broker_is_led_here(shard, &route);
}

/* It goes by names, since the metadata may change during a round. Returns NULL at the end. */
static const cnk_meta_topic *kept_topic_after(cnk_shard *shard, const char *name) {
    const cnk_meta_image *image = cnk_shard_image(shard);

    for (size_t i = 0; i < image->topic_count; i++)
        if (strcmp(image->by_name[i]->name, name) > 0 && is_counted_here(shard, image->by_name[i]))
            return image->by_name[i];
    return NULL;
}

static void end_kept_topic(survey *s, bool is_known) {
    if (is_known) add(s, QUEUES, s->kept.group, cnk_text_of(s->kept.name), s->kept.lag);
    cnk_arena_free(&s->arena);
    cnk_service_sleep(&s->task, 0, ask_kept_topic);
}

static void on_kept_bounds(cnk_service_task *task) {
    survey *s = survey_of(task);
    const cnk_group_lag *rows = s->lag.rows;
    bool is_known = task->error == 0;

    for (size_t i = 0; is_known && i < s->lag.count; i++) {
        const bool has_begun = rows[i].commit >= 0;
        const cnk_lag lag = has_begun ? rows[i].lag : cnk_lag_of(-1, rows[i].start, rows[i].end);

        is_known = rows[i].error == 0;
        s->kept.lag += (uint64_t)lag.total;
        if (is_known && !has_begun) s->next_sums.waiting += (uint64_t)lag.total;
    }
    end_kept_topic(s, is_known);
}

static void on_kept_queue(cnk_service_task *task) {
    survey *s = survey_of(task);
    bool is_known = !s->stopping && (task->error == 0 || task->error == CHRONIK_EGROUPNOTFOUND);
    const size_t stored = s->lag.count;
    size_t at = 0;

    for (int32_t partition = 0; is_known && partition < s->kept.partitions; partition++) {
        const cnk_group_lag *rows = s->lag.rows;
        if (at < stored && rows[at].partition == partition)
            is_known = rows[at++].error == 0;
        else
            is_known = cnk_service_lag_add(&s->lag, s->lag.only_topic, partition) != NULL;
    }

    if (is_known)
        measure(s, on_kept_bounds);
    else
        end_kept_topic(s, false);
}

static void ask_kept_topic(cnk_service_task *task) {
    survey *s = survey_of(task);
    const cnk_meta_topic *topic = s->for_metrics && !s->stopping ? kept_topic_after(task->shard, s->kept.name) : NULL;
    if (!topic) {
        end_round(s);
        return;
    }

    snprintf(s->kept.name, sizeof s->kept.name, "%s", topic->name);
    s->kept.partitions = topic->partition_count;
    s->kept.lag = 0;

    begin_lag(s, CNK_GROUP_SHARE);
    s->lag.only_topic = cnk_text_of(s->kept.name);
    cnk_copier memory = {&s->arena, 0};
    s->kept.group = cnk_copier_text(&memory, cnk_text_of(cnk_meta_retention_group(topic)));
    if (memory.error)
        end_kept_topic(s, false);
    else if (cnk_broker_group_partitions(task->shard) == 0)
        cnk_service_sleep(task, 0, on_kept_queue);
    else
        cnk_service_lag_add_group(task, &s->lag, s->kept.group, CNK_GROUP_SHARE, on_kept_queue);
}

/* ---- all groups ----------------------------------------------------------------------------------------------------- */

static bool is_scraped(const survey *s) { return s->scraped_ns != 0 && now_ns(s) - s->scraped_ns < UNUSED_MS * MS_NS; }

static void begin_round(cnk_service_task *task) {
    survey *s = survey_of(task);

    s->for_metrics = is_scraped(s);
    if (s->for_metrics) s->only_keys = false;
    s->unread.count = 0;
    list_groups(s, 0);
}

static void begin_or_close(cnk_service_task *task) {
    survey *s = survey_of(task);
    if (!s->stopping && is_scraped(s)) {
        begin_round(task);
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
        s->context = (cnk_context){.deadline_ns = now_ns(s) + patience_ms(s) * MS_NS};
        s->list = (cnk_group_call){.context = &s->context, .call.head.kind = CNK_GROUP_LIST, .partition = partition};
        cnk_service_group(&s->task, &s->list, on_listed);
        return;
    }

    s->kept.name[0] = 0;
    ask_kept_topic(&s->task);
}

static void end_round(survey *s) {
    for (int i = 0; i < TABLES; i++) {
        cnk_telemetry_lag_table_free(&s->shown[i]);
        s->shown[i] = s->next[i];
        s->next[i] = (lag_table){0};
    }
    s->shown_sums = s->next_sums;
    s->next_sums = (struct queue_sums){0};
    if (s->for_metrics) s->ended_ns = now_ns(s);

    s->telemetry->keys_surveyed_ns = now_ns(s);
    if (!s->only_keys) {
        s->telemetry->unread = s->unread;
        s->telemetry->surveyed_ns = now_ns(s);
    }
    cnk_service_sleep(&s->task, s->stopping || !s->for_metrics ? 0 : PAUSE_MS, begin_or_close);
}

/* Without memory, the next scrape tries again. */
static void start(cnk_telemetry *telemetry, bool only_keys) {
    cnk_runtime *rt = telemetry->rt;
    if (!cnk_runtime_was_ready(rt) || rt->stop_asked || rt->shards[0].draining) return;
    if (cnk_broker_group_partitions(rt->shards[0].broker) == 0 && !kept_topic_after(rt->shards[0].broker, "")) return;

    survey *s = cnk_calloc(1, sizeof *s);
    if (s == NULL || cnk_service_task_open(&s->task, rt->shards[0].broker, &rt->calls_open) != 0) {
        cnk_free(s);
        return;
    }

    s->telemetry = telemetry;
    s->only_keys = only_keys;
    telemetry->survey = s;
    cnk_service_sleep(&s->task, 0, begin_round);
}

/* A view's group has no consumers, and clients cannot delete it. */
static void raise_unread(cnk_problems *problems, const struct cnk_unread_group *group) {
    const bool is_view = strncmp(group->id, CNK_COORD_VIEW_GROUP, strlen(CNK_COORD_VIEW_GROUP)) == 0;
    const char *advice = is_view ? ". It belongs to a view, and clients cannot delete it. Resume or drop the view" : "";

    cnk_problem_raise(problems, CNK_PROBLEM_UNREAD_EXPIRED, group->id,
                      "%llu offsets were deleted before group %s had read them%s", (unsigned long long)group->offsets,
                      group->id, advice);
}

/* A tool that only looks at an idle directory loads no queue by itself. */
static bool looks_for_stopped_keys(const cnk_runtime *rt) {
    const cnk_meta_image *image = cnk_shard_image(rt->shards[0].broker);
    if (cnk_conf_bool(rt->conf, CNK_CONF_LOOK)) return false;

    for (size_t i = 0; image->groups && i < image->groups->count; i++) {
        const cnk_meta_group *group = image->groups->at[i];
        for (size_t k = 0; k < group->config_count; k++)
            if (strcmp(group->configs[k].name, CNK_GROUP_ORDER) == 0 && stops_keys(image, group->id)) return true;
    }
    return false;
}

void cnk_telemetry_group_lag_survey(cnk_telemetry *telemetry, bool is_asking) {
    const cnk_unread_groups *unread = &telemetry->unread;
    for (const struct cnk_unread_group *group = unread->at; group < unread->at + unread->count; group++)
        raise_unread(telemetry->rt->problems, group);

    const chronik_loop *loop = telemetry->rt->shards[0].loop;
    const uint64_t now = loop->ops->now_ns(loop->self);
    if (telemetry->surveyed_ns == 0) telemetry->surveyed_ns = now; /* a start has other work */

    uint64_t pause_ms = unread->count > 0 ? LISTED_MS : UNASKED_MS;
    if (is_asking) pause_ms = ASKED_MS;
    if (telemetry->survey == NULL && now - telemetry->surveyed_ns >= pause_ms * MS_NS) start(telemetry, false);

    const bool keys_are_due = telemetry->survey == NULL && now - telemetry->keys_surveyed_ns >= KEYS_MS * MS_NS;
    if (keys_are_due && looks_for_stopped_keys(telemetry->rt)) start(telemetry, true);
}

void cnk_telemetry_group_lag_put(cnk_telemetry *telemetry, cnk_writer *to) {
    static const struct {
        const char *name, *help;
    } metrics[TABLES] = {
        [GROUPS] = {"chronik_group_lag_records", "Offsets behind a group's commits, also if it has no members."},
        [QUEUES] = {"chronik_queue_backlog_records", "Unfinished jobs of a queue, also if it has no workers."},
    };

    if (telemetry->survey == NULL) start(telemetry, false);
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
    queues[CNK_QUEUE_STOPPED] = s->shown_sums.stopped;
}

bool cnk_telemetry_group_lag_stop(cnk_telemetry *telemetry) {
    survey *s = telemetry->survey;
    if (s == NULL) return true;

    s->stopping = true;
    cnk_service_task_cancel(&s->task);
    return false;
}
