/* All groups, for the page to say who has read a message and who lags:
 *
 *     {"now":ms,"total":14,"missing":0,"groups":[{"group":"billing","state":"Stable","type":"classic","partitions":6,"lag":1204,"since":ms,"offset":46917}]}
 *
 * With `topic`, "clock" says whose time its messages have, "producer" or "broker", and groups are those that have committed offsets of it, and only these offsets count; likewise with `partition`, whose offset is then told. since: the
 * earliest commit among the partitions that lag; -1: none does, or it is a share group. missing: partitions of the coordinators' topic that nobody could be asked for. The groups
 * that lag most come first. "uncommitted" and "uncommitted_messages" are what the lag lacks, as in group.c; there "offset" is -1.
 * "beyond_end" is true if that offset lies beyond the partition's end.
 * With members=true, "members" is their number, or null if the coordinator did not tell it.
 *
 *     LIST of each partition ─► each group's commits ─► DESCRIBE, for the members ─► the partitions' ends
 *
 * Owner: shard 0's thread. */

#include <stdlib.h>

#include "broker/core/broker.h"
#include "http/console/console.h"
#include "http/console/gaps.h"
#include "http/console/pages.h"
#include "http/console/history.h"
#include "node/runtime/caller.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "platform/io/system.h"

enum { GROUPS_MAX = 10000 };

typedef struct group_row {
    cnk_text name;
    cnk_coord_state state;
    cnk_group_type type;
    size_t partitions;
    page_lag sum;
    int64_t since_ms, offset;
    int64_t members;            /* -1: not known */
    const cnk_group_call *list; /* that named it */
    bool beyond_end;            /* `offset` lies beyond the end of its partition */
    bool missing;               /* its offsets, or the end of one of its partitions */
} group_row;

typedef struct groups_state {
    page_survey survey;
    cnk_group_list list;
    int32_t missing;
    group_row *groups;
    size_t count, capacity, at; /* at: the next to be asked for */
    size_t taken;               /* rows that have their group */
    int error;
} groups_state;

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

static int by_lag(const void *a, const void *b) {
    const group_row *x = a, *y = b;
    const int64_t x_lag = cnk_lag_readable(x->sum.lag) + x->sum.uncommitted_messages;
    const int64_t y_lag = cnk_lag_readable(y->sum.lag) + y->sum.uncommitted_messages;
    if (x_lag != y_lag) return x_lag > y_lag ? -1 : 1;
    const size_t len = x->name.len < y->name.len ? x->name.len : y->name.len;
    const int names = len ? memcmp(x->name.p, y->name.p, len) : 0;
    return names ? names : x->name.len < y->name.len ? -1 : x->name.len > y->name.len;
}

static void count(groups_state *s) {
    const page_offset *rows = s->survey.lag.rows;
    for (size_t i = 0; i < s->survey.lag.count; i++) {
        const page_offset *o = &rows[i];
        group_row *g = &s->groups[o->group];
        const int64_t lag = cnk_console_is_uncommitted(o) ? 0 : cnk_console_unread(o);
        cnk_console_lag_add(&g->sum, o);
        g->missing |= o->missing;
        g->offset = o->base.commit;
        g->beyond_end = cnk_console_is_beyond_end(o);
        if (lag > 0 && (g->since_ms < 0 || o->base.commit_ms < g->since_ms)) g->since_ms = o->base.commit_ms;
    }
}

static void put_answer(page_ask *ask) {
    groups_state *s = ask->state;
    size_t total = 0, shown = 0;
    count(s);
    if (s->count > 1) qsort(s->groups, s->count, sizeof *s->groups, by_lag);
    for (size_t i = 0; i < s->count; i++) total += s->groups[i].partitions > 0 || !ask->topic.p;
    cnk_json_object(&ask->body, NULL);
    cnk_json_int(&ask->body, "now", cnk_wall_ms());
    cnk_json_uint(&ask->body, "total", total);
    cnk_json_int(&ask->body, "missing", s->missing);
    const cnk_view view = cnk_shard_view_of(cnk_console_shard(ask), &ask->caller.context);
    const cnk_meta_topic *topic = ask->topic.p ? cnk_shard_view_topic(&view, ask->topic, NULL) : NULL;
    if (topic) cnk_json_string(&ask->body, "clock", topic->settings.append_time ? "broker" : "producer");
    cnk_json_array(&ask->body, "groups");
    for (size_t i = 0; i < s->count && shown < ask->size; i++) {
        const group_row *g = &s->groups[i];
        if ((g->partitions == 0 && ask->topic.p) || !cnk_http_text_has(g->name, ask->filter)) continue;
        shown++;
        cnk_json_line(&ask->body);
        cnk_json_object(&ask->body, NULL);
        cnk_json_text(&ask->body, "group", g->name);
        cnk_json_string(&ask->body, "state", cnk_coord_state_names[g->state]);
        cnk_json_uint(&ask->body, "partitions", g->partitions);
        cnk_json_string(&ask->body, "type", cnk_group_type_names[g->type]);
        cnk_console_lag_put(&ask->body, !g->missing, &g->sum);
        if (ask->wants_members) cnk_json_int_or_null(&ask->body, "members", g->members >= 0, g->members);
        cnk_json_int_or_null(&ask->body, "since", !g->missing, g->since_ms);
        if (ask->partition >= 0) cnk_json_int(&ask->body, "offset", g->offset);
        if (ask->partition >= 0 && g->beyond_end) cnk_json_bool(&ask->body, "beyond_end", true);
        cnk_json_object_end(&ask->body);
    }
    cnk_json_array_end(&ask->body);
    cnk_console_finish(ask);
}

static void record(page_ask *ask) {
    const groups_state *s = ask->state;
    const page_offset *rows = s->survey.lag.rows;
    for (size_t i = 0; i < s->survey.lag.count; i++) {
        const page_offset *o = &rows[i];
        if (cnk_console_is_uncommitted(o)) continue;
        const cnk_text group = s->groups[o->group].name;
        const int64_t lag = o->missing ? HISTORY_UNKNOWN : o->base.lag.total;
        cnk_console_history_add(ask->history, HISTORY_LAG, group, o->base.topic, lag);
        cnk_console_history_add(ask->history, HISTORY_NEXT, group, o->base.topic,
                                lag < 0 || o->base.end < lag ? HISTORY_UNKNOWN : o->base.end - lag);
    }
    ask->done(ask);
}

/* ---- the questions ---------------------------------------------------------------------------------------------------- */

static int group_add(page_ask *ask, const cnk_group_call *list, const cnk_coord_listed *listed) {
    groups_state *s = ask->state;
    if (s->count == GROUPS_MAX || !cnk_runtime_caller_sees(&ask->caller, CNK_RESOURCE_GROUP, listed->id)) return 0;
    if (s->count == s->capacity) {
        const size_t room = s->capacity ? 2 * s->capacity : 64;
        group_row *more = cnk_arena_alloc(&ask->arena, room * sizeof *more);
        if (!more) return CHRONIK_ENOMEM;
        if (s->count) memcpy(more, s->groups, s->count * sizeof *more);
        s->groups = more;
        s->capacity = room;
    }
    char *name = cnk_arena_alloc(&ask->arena, listed->id.len + 1);
    if (!name) return CHRONIK_ENOMEM;
    if (listed->id.len) memcpy(name, listed->id.p, listed->id.len);
    s->groups[s->count++] = (group_row){.name = {name, listed->id.len},
                                        .state = listed->state,
                                        .type = listed->type,
                                        .since_ms = -1,
                                        .offset = -1,
                                        .members = listed->state == CNK_COORD_EMPTY ? 0 : -1,
                                        .list = list};
    return 0;
}

static void note_missing(page_ask *ask, const cnk_group_call *list, int error, int32_t node) {
    groups_state *s = ask->state;
    s->missing += cnk_console_gap(ask, CNK_COORD_GROUPS_TOPIC, list->partition, error, node);
}

/* A coordinator that has failed is not asked for its other groups: each would wait as long. */
static void skip_coordinator(page_ask *ask, int error, int32_t node) {
    groups_state *s = ask->state;
    const cnk_group_call *list = s->groups[s->at].list;
    note_missing(ask, list, error, node);
    while (s->at < s->count && s->groups[s->at].list == list) s->groups[s->at++].missing = true;
}

static void finish(groups_state *s, int error) {
    page_ask *ask = s->survey.ask;
    cnk_service_task_close(&s->survey.task);
    if (error) {
        ask->status = 503;
        ask->done(ask);
        return;
    }

    cnk_console_note_gaps(&s->survey);
    (ask->history ? record : put_answer)(ask);
}

static void measured(cnk_service_task *task) { finish(cnk_console_survey_of(task), task->error); }

static void count_members(groups_state *s);

/* After a failure no other group is asked, since each might wait as long. */
static void described(cnk_service_task *task) {
    groups_state *s = cnk_console_survey_of(task);
    if (!task->error) s->groups[s->at].members = (int64_t)s->survey.op.call.member_count;
    s->at = task->error && task->error != CHRONIK_EGROUPNOTFOUND ? s->count : s->at + 1;
    cnk_broker_group_end(&s->survey.op);
    count_members(s);
}

static void count_members(groups_state *s) {
    const page_ask *ask = s->survey.ask;
    for (; ask->wants_members && cnk_console_is_wanted(ask) && s->at < s->count; s->at++) {
        const group_row *g = &s->groups[s->at];
        if (g->members == 0 || g->missing || (ask->topic.p && g->partitions == 0)) continue;

        cnk_console_describe(&s->survey, g->name, described);
        return;
    }
    cnk_service_lag_measure(&s->survey.task, &s->survey.lag, measured);
}

static void go_on(groups_state *s);

/* The rows behind those of the earlier groups are this group's. */
static void take_rows(groups_state *s) {
    page_offset *rows = s->survey.lag.rows;
    group_row *g = &s->groups[s->at];

    g->partitions = s->survey.lag.count - s->taken;
    g->missing = s->survey.lag.cut;
    while (s->taken < s->survey.lag.count) rows[s->taken++].group = s->at;
    s->at++;
}

static void surveyed(cnk_service_task *task) {
    groups_state *s = cnk_console_survey_of(task);
    if (task->error == CHRONIK_ENOMEM)
        s->error = task->error;
    else if (task->error && task->error != CHRONIK_EGROUPNOTFOUND)
        skip_coordinator(s->survey.ask, task->error, s->survey.lag.coordinator);
    else
        take_rows(s);
    go_on(s);
}

static void go_on(groups_state *s) {
    page_survey *survey = &s->survey;

    if (s->error) {
        finish(s, s->error);
    } else if (s->at == s->count || !cnk_console_is_wanted(survey->ask)) {
        s->at = 0;
        count_members(s);
    } else {
        const group_row *g = &s->groups[s->at];
        survey->lag.coordinator = g->list->node;
        cnk_service_lag_add_group(&survey->task, &survey->lag, g->name, g->type, surveyed);
    }
}

static void all_listed(cnk_group_list *list) {
    page_ask *ask = list->arg;
    groups_state *s = ask->state;
    for (const cnk_group_call *op = list->calls; op < list->calls + list->count; op++) {
        note_missing(ask, op, op->call.head.error, op->node);
        for (size_t i = 0; i < op->call.ret_group_count && !s->error; i++)
            s->error = group_add(ask, op, &op->call.ret_groups[i]);
    }
    cnk_request_group_list_end(list);
    go_on(s);
}

void cnk_console_groups(page_ask *ask) {
    groups_state *s = cnk_console_survey_open(ask, sizeof *s);
    if (!s) return;

    s->survey.lag.queue.stored_only = true;
    s->list = (cnk_group_list){.done = all_listed, .arg = ask};
    const int rc = cnk_request_group_list(cnk_console_shard(ask), cnk_console_step(ask), &ask->arena, &s->list);
    if (rc) finish(s, rc);
}
