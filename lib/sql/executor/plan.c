/* See plan.h. */
#include "sql/executor/plan.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "sql/executor/read.h"

enum { SAMPLE_PARTITIONS_MIN = 4 };

typedef struct notes_call {
    executor_call call;
    cnk_executor_view_notes question;
} notes_call;

/* These two run on shard 0's thread. */
static void on_notes(cnk_executor_view_notes *question) {
    cnk_executor_call_done(&CNK_CONTAINER(question, notes_call, question)->call);
}

static void find_notes(executor_call *call) {
    const cnk_executor *e = call->run->executor;
    e->find_view_notes(e->view_service, &CNK_CONTAINER(call, notes_call, call)->question);
}

static int note_view(executor_run *run, executor_topic *topic, chronik_error *err) {
    notes_call c = {.question = {.view = topic->meta, .done = on_notes}};
    if (!topic->meta->settings.view || topic->has_view_notes) return 0;

    topic->has_view_notes = true;
    cnk_executor_call_send(run, &c.call, find_notes, NULL);
    const int rc = cnk_executor_call_wait(&c.call, err);
    if (rc == 0 && c.question.refusal)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the view %.120s %s", topic->meta->name, c.question.refusal);

    for (size_t i = 0; rc == 0 && i < c.question.count; i++) {
        char text[CNK_TOPIC_NAME_MAX + 160];
        snprintf(text, sizeof text, "The view %s %s.", topic->meta->name, c.question.texts[i]);
        topic->view_notes[i] = cnk_strdup(text);
        if (!topic->view_notes[i]) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
        topic->view_note_count++;
    }
    return rc;
}

int cnk_executor_plan_begin(executor_plan *p, executor_run *run, const cnk_sql_scan *scan, chronik_error *err) {
    executor_topic *topic = run->topics, *end = topic + run->topic_count;
    while (topic < end && strcmp(topic->meta->name, scan->table->topic) != 0) topic++;
    if (topic == end) return cnk_error(err, CHRONIK_EUNKNOWNTOPIC, 0, "there is no topic '%s'", scan->table->topic);
    *p = (executor_plan){.run = run, .scan = scan, .topic = topic, .partition = -1};
    if (scan->query) (void)cnk_terms_of(scan->query, &(cnk_terms_use){0}, &p->terms); /* without them all is read */

    const int rc = cnk_executor_topic_open(run, topic, err);
    return rc || scan->sample ? rc : note_view(run, topic, err); /* the catalog samples every topic */
}

void cnk_executor_plan_free(executor_plan *p) {
    cnk_decoder_free(&p->decoder);
    cnk_terms_free(p->terms);
    cnk_free(p->ranges.at);
}

static bool is_newer(const cnk_service_bound *bounds, int32_t a, int32_t b) {
    return bounds[a].newest_ms != bounds[b].newest_ms ? bounds[a].newest_ms > bounds[b].newest_ms : a < b;
}

/* The ends of the partitions with the newest records. It passes over failed ones, since the statement may not need them. */
static int sample_next(executor_plan *p, chronik_error *err) {
    const cnk_service_bound *bounds = p->topic->bounds;
    int32_t next = -1, failed = -1;
    if (p->scan->partition_max < 0) return 0;
    if (p->sampled_partitions >= SAMPLE_PARTITIONS_MIN && p->sampled_offsets >= CNK_SQL_SAMPLE_RECORDS) return 0;
    for (int32_t i = 0; i < p->topic->meta->partition_count; i++) {
        if (bounds[i].error) failed = i;
        if (bounds[i].error || bounds[i].start >= bounds[i].end) continue;
        if ((p->partition < 0 || is_newer(bounds, p->partition, i)) && (next < 0 || is_newer(bounds, i, next)))
            next = i;
    }
    if (next < 0 && p->partition < 0 && failed >= 0)
        return cnk_executor_read_error(p->topic, failed, -1, bounds[failed].error, err);
    if (next < 0) return 0;
    p->partition = next;
    p->left = (cnk_offsets){bounds[next].end - CNK_SQL_SAMPLE_RECORDS, bounds[next].end};
    if (p->left.from < bounds[next].start) p->left.from = bounds[next].start;
    p->sampled_partitions++;
    p->sampled_offsets += p->left.to - p->left.from;
    return 1;
}

static int partition_next(executor_plan *p, chronik_error *err) {
    const cnk_sql_scan *scan = p->scan;
    cnk_execution *x = p->run->x;
    const int64_t next = scan->partition_min > p->partition ? scan->partition_min : p->partition + 1;
    if (next > scan->partition_max || next >= p->topic->meta->partition_count) return 0;
    const cnk_service_bound *b = &p->topic->bounds[next];
    cnk_offsets *left = &p->left;
    p->partition = (int32_t)next;
    p->ranges.count = 0;
    p->ranges_to = 0;
    if (b->error) return cnk_executor_read_error(p->topic, p->partition, -1, b->error, err);
    *left = (cnk_offsets){b->start, b->end};
    if (x->range) x->range(x, scan->table, p->partition, &left->from, &left->to);
    if (left->from < left->to && (left->from < b->start || left->to > b->end))
        return cnk_executor_read_error(p->topic, p->partition, left->from, CHRONIK_EOFFSETRANGE, err);
    if (scan->offset_min > left->from) left->from = scan->offset_min;
    if (scan->offset_max < left->to) left->to = scan->offset_max + 1;
    /* Given offsets are all read, so that their loss is noticed. */
    if (x->range || scan->timestamp_min <= 0 || left->from >= left->to) return 1;
    const int rc = cnk_executor_time_find(p->run, p->topic, p->partition, scan->timestamp_min, left, err);
    return rc ? rc : 1;
}

/* 1: left.from lies in the list's last range; 0: the partition has no more. */
static int range_next(executor_plan *p, chronik_error *err) {
    executor_ranges *r = &p->ranges;
    for (;;) {
        while (r->count > 0 && r->at[r->count - 1].to <= p->left.from) r->count--;
        const int64_t from = r->count > 0 ? r->at[r->count - 1].from : p->ranges_to;
        if (from > p->left.from) p->left.from = from;
        if (p->left.from >= p->left.to) return 0;
        if (r->count > 0) return 1;
        p->ranges_to =
            p->left.to - p->left.from > EXECUTOR_RANGES_SPAN ? p->left.from + EXECUTOR_RANGES_SPAN : p->left.to;
        const int rc = cnk_executor_ranges_find(p->run, (index_key){p->topic->meta->id, p->partition}, p->terms,
                                                &p->decoder.schemas, (cnk_offsets){p->left.from, p->ranges_to}, r, err);
        if (rc) return rc;
    }
}

int cnk_executor_plan_next(executor_plan *p, chronik_error *err, int64_t *ret_count) {
    const bool indexed = p->terms && !p->scan->sample;
    for (;;) {
        int rc = indexed ? range_next(p, err) : p->left.from < p->left.to;
        if (rc == 1) *ret_count = (indexed ? p->ranges.at[p->ranges.count - 1].to : p->left.to) - p->left.from;
        if (rc) return rc;
        rc = p->scan->sample ? sample_next(p, err) : partition_next(p, err);
        if (rc != 1) return rc;
    }
}
