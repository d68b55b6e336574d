/* See queue_survey.h. The stored state gives the counts. A leader that has the queue in memory replaces them with its own. */
#include "broker/service/queue_survey.h"

#include <stdlib.h>
#include <string.h>

#include "broker/shard/op_shard.h"
#include "platform/problem/kinds.h"
#include "replication/meta/group_settings.h"

#define STORED_STOPS "A job has failed for good, and stops its key. " CNK_KEY_STOPPED_REMEDY
enum { LAG_FIGURES = 4, INDEX_MS = 1000 };

typedef struct cnk_survey_lane lane;

const char *const cnk_service_queue_figure_names[CNK_QUEUE_FIGURES] = {"waiting", "locked",  "delayed", "archiving",
                                                                       "behind",  "stopped", "keyless"};

size_t cnk_service_queue_figure_count(const cnk_queue_survey *s) {
    return s->ordered ? CNK_QUEUE_FIGURES : LAG_FIGURES;
}

int64_t cnk_service_queue_figure(const cnk_share_counts *counts, size_t which) {
    const int64_t figures[CNK_QUEUE_FIGURES] = {counts->waiting, counts->locked,  counts->delayed, counts->archiving,
                                                counts->behind,  counts->stopped, counts->keyless};
    return figures[which];
}

static void renew_deadline(cnk_queue_survey *s, uint64_t wait_ms) {
    const chronik_loop *loop = cnk_shard_loop(s->shard);
    if (s->patience_ms) s->context->deadline_ns = loop->ops->now_ns(loop->self) + (s->patience_ms + wait_ms) * 1000000;
}

static cnk_text keep(cnk_queue_survey *s, cnk_text text) {
    if (!text.p) return text;
    char *p = cnk_arena_alloc(s->arena, text.len + 1);
    if (!p) {
        s->error = CHRONIK_ENOMEM;
        return cnk_text_of("");
    }
    memcpy(p, text.p, text.len);
    p[text.len] = '\0';
    return (cnk_text){p, text.len};
}

/* ---- the leaders ------------------------------------------------------------------------------------------------ */

/* Otherwise the stored counts hold, and the leader is only asked why it has not loaded the queue. */
static bool has_begun(const cnk_queue_row *row) { return row->opened && row->counts.start >= 0; }

static void take_keys(cnk_queue_survey *s, const cnk_share_part *part, cnk_queue_row *row) {
    row->error = part->error;
    row->node = part->route.leader.id;
    row->keys_found = part->keys_found;
    if (part->counts.loaded) {
        row->counts = part->counts;
        row->counts.letter_why = keep(s, part->counts.letter_why);
        row->counts.trouble = keep(s, part->counts.trouble);
    }

    row->keys = cnk_arena_alloc(s->arena, (part->key_count + 1) * sizeof *row->keys);
    if (!row->keys) s->error = CHRONIK_ENOMEM;
    for (; row->keys && !part->error && row->key_count < part->key_count; row->key_count++) {
        cnk_share_key *key = &row->keys[row->key_count];
        *key = part->keys[row->key_count];
        key->key = keep(s, key->key);
        key->reason = keep(s, key->reason);
    }
}

static void take_counts(cnk_queue_survey *s, lane *l, cnk_queue_row *row) {
    const cnk_share_counts *from = &l->part.counts;
    if (has_begun(row)) {
        row->error = l->part.error;
        row->node = l->part.route.leader.id;
    }
    if (!l->part.error && has_begun(row) && from->loaded) {
        row->counts = *from;
        row->counts.trouble = (cnk_text){0};
        row->counts.letter_why = keep(s, from->letter_why);
    }
    if (!l->part.error && (has_begun(row) || !from->loaded)) {
        if (from->trouble.p) row->counts.trouble = keep(s, from->trouble);
        row->counts.unfetched = from->unfetched;
    }
}

static void take_answer(cnk_queue_survey *s, lane *l, cnk_queue_row *row) {
    if (s->keys.action)
        take_keys(s, &l->part, row);
    else if (l->op.describe)
        take_counts(s, l, row);
    cnk_broker_share_end(&l->op);
}

/* An action loads the queue, which would choose the start of a group that has none. */
static bool is_asked(const cnk_queue_survey *s, const cnk_queue_row *row) {
    if (row->error || (row->counts.start >= 0 && row->counts.lag == 0)) return false;
    if (!s->keys.action) return true;

    if (s->keys_topic.p && !cnk_text_is(s->keys_topic, row->topic.p)) return false;
    return row->counts.start >= 0 && (!s->keys_topic.p || s->keys_partition < 0 || s->keys_partition == row->partition);
}

static void on_counts(cnk_share_op *op);

/* Returns as cnk_broker_share. */
static int call(cnk_queue_survey *s, lane *l, cnk_queue_row *row, cnk_share_keys keys, int32_t wait_ms) {
    l->part = (cnk_share_part){.route = {.topic = row->topic, .partition = row->partition}};
    l->op = (cnk_share_op){.context = s->context,
                           .group = s->group,
                           .describe = !keys.action,
                           .keys = keys,
                           .max_wait_ms = wait_ms,
                           .parts = &l->part,
                           .part_count = 1,
                           .done = on_counts,
                           .arg = s};

    const int rc = cnk_broker_share(s->shard, &l->op);
    if (rc == CNK_PENDING) l->row = row;
    if (rc == CNK_DONE) take_answer(s, l, row);
    return rc;
}

static void ask(cnk_queue_survey *s, lane *l, cnk_queue_row *row) {
    const int rc = call(s, l, row, s->keys, s->keys.action ? CNK_SURVEY_KEYS_MS : 0);
    if (rc < 0 && (has_begun(row) || s->keys.action)) row->error = rc;
}

/* True: it is under way. The description that follows tells of any trouble. */
static bool index_first(cnk_queue_survey *s, lane *l, cnk_queue_row *row) {
    if (!s->counts_behind || !s->ordered || row->counts.start < 0) return false;

    renew_deadline(s, INDEX_MS);
    return call(s, l, row, (cnk_share_keys){.action = CNK_KEYS_INDEX}, INDEX_MS) == CNK_PENDING;
}

static void ask_next(cnk_queue_survey *s, lane *l) {
    while (!l->row && !s->error && s->next < s->count) {
        cnk_queue_row *row = &s->rows[s->next++];
        if (is_asked(s, row) && !index_first(s, l, row)) ask(s, l, row);
    }
    s->open += l->row != NULL;
}

static void on_counts(cnk_share_op *op) {
    lane *l = CNK_CONTAINER(op, lane, op);
    cnk_queue_survey *s = op->arg;
    cnk_queue_row *row = l->row;
    const bool has_only_indexed = !op->describe && !s->keys.action;
    l->row = NULL;
    take_answer(s, l, row);

    if (has_only_indexed && !s->error) ask(s, l, row);
    ask_next(s, l);
    if (--s->open == 0) cnk_service_task_end(s->task, s->error, NULL);
}

/* ---- the stored state ------------------------------------------------------------------------------------------- */

static int by_place(const void *a, const void *b) {
    const cnk_queue_row *x = a, *y = b;
    const int names = strcmp(x->topic.p, y->topic.p);
    return names ? names : (x->partition > y->partition) - (x->partition < y->partition);
}

static cnk_share_counts stored_counts(const cnk_queue_survey *s, const cnk_share_offset *part) {
    cnk_share_counts counts = {.start = part->stored.start, .failing_offset = -1};
    if (part->lag <= 0) return counts;
    counts.lag = part->lag;
    counts.delayed = part->stored.delayed;
    counts.archiving = part->stored.archiving;
    counts.waiting = counts.lag - counts.delayed - counts.archiving;
    counts.stopped = s->stops_keys ? counts.archiving : 0;
    if (counts.stopped > 0) counts.trouble = cnk_text_of(STORED_STOPS);
    return counts;
}

static void on_offsets(cnk_share_offsets *op) {
    cnk_queue_survey *s = op->arg;
    s->rows = cnk_arena_alloc(s->arena, (op->part_count + 1) * sizeof *s->rows);
    if (!s->error) s->error = s->rows ? op->error : CHRONIK_ENOMEM;
    for (; !s->error && s->count < op->part_count; s->count++) {
        const cnk_share_offset *part = &op->parts[s->count];
        s->rows[s->count] = (cnk_queue_row){.topic = keep(s, part->topic),
                                            .partition = part->partition,
                                            .node = -1,
                                            .error = part->error,
                                            .end = part->end,
                                            .counts = stored_counts(s, part),
                                            .opened = part->stored.opener != 0};
    }
    cnk_broker_share_offsets_end(op);
    if (!s->error) qsort(s->rows, s->count, sizeof *s->rows, by_place);
    renew_deadline(s, s->keys.action ? CNK_SURVEY_KEYS_MS : 0);
    for (size_t i = 0; i < CNK_SURVEY_LANES && !s->stored_only; i++) ask_next(s, &s->lanes[i]);
    if (s->open == 0) cnk_service_task_end(s->task, s->error, NULL);
}

static void cancel(cnk_service_task *task) {
    cnk_queue_survey *s = task->op;
    s->error = CHRONIK_ECANCELED;
    cnk_broker_share_offsets_cancel(&s->offsets);
    for (size_t i = 0; i < CNK_SURVEY_LANES; i++)
        if (s->lanes[i].row) cnk_broker_share_cancel(&s->lanes[i].op);
}

void cnk_service_queue_survey(cnk_service_task *task, cnk_queue_survey *s, cnk_service_step *next) {
    cnk_service_task_begin(task, cancel, next);
    task->op = s;
    s->task = task;
    s->shard = task->shard;
    s->error = 0;
    s->count = s->next = 0;

    const cnk_group_settings settings = cnk_meta_group_settings(cnk_shard_image(s->shard), s->group);
    s->ordered = settings.ordered;
    s->stops_keys = settings.ordered && !settings.skips_failed;

    renew_deadline(s, 0);
    s->offsets =
        (cnk_share_offsets){.context = s->context, .group = s->group, .all = true, .done = on_offsets, .arg = s};
    const int rc = cnk_broker_share_offsets(s->shard, &s->offsets);
    if (rc < 0) s->error = rc;
    if (rc != CNK_PENDING) on_offsets(&s->offsets);
}
