/* chronik_link_flush: surveys the link until each partition's position has reached the end that its leader named first.
 *
 * The partitions are those of the newest metadata at the call. A topic that matches the link and has no mark yet is
 * waited for. Owner: the call's shard. */
#include <inttypes.h>

#include <chronik/link.h>

#include "broker/service/metadata.h"
#include "links/link/status.h"
#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/conf/link_settings.h"
#include "replication/meta/link_topic.h"

enum { POLL_MS = 2, POLL_MS_MAX = 100 };
enum { SURVEY_MS_MIN = 1000, METADATA_POLLS_MIN = 20 }; /* other nodes get this time, also beyond the timeout */

typedef struct goal {
    const char *topic;
    cnk_uuid topic_id;
    int32_t partition;
    int64_t end;   /* INT64_MAX until its leader has answered */
    uint64_t lost; /* at that answer, without the unreported ones */
    bool reached;
} goal;

typedef struct flush { /* in its call's arena */
    cnk_service_task task;
    client_call *call;
    int timeout_ms;
    uint64_t deadline_ns, polls, metadata_since;
    cnk_link_survey survey;
    goal *goals; /* in the order of a survey's rows */
    size_t goal_count;
    chronik_error waiting, loss;
} flush;

static uint64_t now_ns(const cnk_shard *shard) {
    const chronik_loop *loop = cnk_shard_loop(shard);
    return loop->ops->now_ns(loop->self);
}

static void poll_link(cnk_service_task *task);

static flush *flush_of(const client_call *call) { return call->u.request.owner; }

static void finish(flush *f, int error, const char *text) {
    cnk_link_survey_end(&f->survey);
    cnk_service_task_close(&f->task);
    cnk_call_answer(f->call, error, text);
}

static int64_t left_ms(const flush *f) {
    const uint64_t now = now_ns(f->task.shard);
    if (f->timeout_ms < 0) return INT32_MAX;
    return now < f->deadline_ns ? (int64_t)((f->deadline_ns - now + 999999) / 1000000) : 0;
}

static int64_t next_pause_ms(flush *f) { return (int64_t)cnk_backoff(POLL_MS, f->polls++ / 4, POLL_MS_MAX); }

static void limit_next(flush *f) {
    const int64_t ms = left_ms(f);
    cnk_service_task_limit(&f->task, ms > SURVEY_MS_MIN ? ms : SURVEY_MS_MIN);
}

static void survey(flush *f, cnk_link_verb verb, cnk_service_step *next) {
    cnk_link_survey_end(&f->survey);
    f->survey = (cnk_link_survey){.command = {.verb = verb, .link = f->call->topic, .omits_groups = true}};
    limit_next(f);
    cnk_link_survey_run(&f->task, f->call->rt->links, &f->survey, next);
}

/* A starting partition is about to ask its target. Confirmed records count as sent if the target gives no answer in time. */
static bool position_holds(const flush *f, const cnk_link_row *row) {
    if (row->state == CNK_LINK_STARTING) return row->position == 0 || (left_ms(f) == 0 && !row->reason[0]);
    return row->state != CNK_LINK_GONE && row->state != CNK_LINK_DIVERGED;
}

/* A later end is lower only if a new leader has dropped records that nobody had acknowledged. */
static void take_row(flush *f, goal *g, const cnk_link_row *row) {
    const uint64_t lost = row->counts[CNK_LINK_LOST];
    if (row->state == CNK_LINK_UNKNOWN || row->state == CNK_LINK_UNCONFIGURED || row->end < 0 || row->position < 0)
        return;
    if (g->end == INT64_MAX) g->lost = lost - (uint64_t)row->unreported;
    if (row->end < g->end) g->end = row->end;
    g->reached = row->position >= g->end && position_holds(f, row);
    if (lost > g->lost)
        cnk_error(&f->loss, CHRONIK_EOFFSETRANGE, 0,
                  "records were dropped or skipped, and the node's log has their offsets: %" PRIu64
                  " of partition %d of topic %s",
                  lost - g->lost, (int)g->partition, g->topic);
}

static int compare(const cnk_link_row *row, const goal *g) {
    const int by_name = strcmp(row->topic, g->topic);
    return by_name ? by_name : row->partition - g->partition;
}

/* `waiting` names the unfinished partition that is in the worst state. */
static void take_rows(flush *f) {
    const cnk_link_row *rows = f->survey.rows;
    size_t at = 0;
    int worst = -1;
    f->waiting.code = 0;
    for (goal *g = f->goals; g < f->goals + f->goal_count; g++) {
        if (g->reached) continue;
        while (at < f->survey.row_count && compare(&rows[at], g) < 0) at++;
        const cnk_link_row *row = at < f->survey.row_count && compare(&rows[at], g) == 0 ? &rows[at] : NULL;
        if (!row || !cnk_uuid_equal(&row->topic_id, &g->topic_id)) {
            cnk_error(&f->loss, CHRONIK_ECANCELED, 0, "a topic has left the link during the flush: %s", g->topic);
            continue;
        }
        take_row(f, g, row);
        if (g->reached || (int)row->state <= worst) continue;
        worst = (int)row->state;
        cnk_error(&f->waiting, CHRONIK_ETIMEDOUT, 0, "%s/%d has unconfirmed records (%s)%s%s", g->topic,
                  (int)g->partition, cnk_link_state_name(row->state), row->reason[0] ? ": " : "", row->reason);
    }
}

static int list_goals(flush *f) {
    f->goals = cnk_arena_alloc(&f->call->arena, (f->survey.row_count + 1) * sizeof *f->goals);
    for (size_t i = 0; f->goals && i < f->survey.row_count; i++) {
        const cnk_link_row *row = &f->survey.rows[i];
        if (!row->forwards) continue;
        const char *topic = cnk_call_text(f->call, row->topic, strlen(row->topic));
        if (!topic) return CHRONIK_ENOMEM;
        f->goals[f->goal_count++] = (goal){topic, row->topic_id, row->partition, .end = INT64_MAX};
    }
    return f->goals ? 0 : CHRONIK_ENOMEM;
}

static void on_reported(cnk_service_task *task) {
    flush *f = CNK_CONTAINER(task, flush, task);
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(&why, f->loss.code, 0, "%s%s%s", f->loss.text, f->waiting.code ? ". Also, " : "",
              f->waiting.code ? f->waiting.text : "");
    finish(f, why.code, why.text);
}

static void on_surveyed(cnk_service_task *task) {
    flush *f = CNK_CONTAINER(task, flush, task);
    const int64_t left = left_ms(f), pause = next_pause_ms(f);
    if (!task->error && !f->goals) task->error = list_goals(f);
    if (!task->error) take_rows(f);
    if (f->call->canceled || task->error == CHRONIK_ESHUTDOWN)
        finish(f, CHRONIK_ESHUTDOWN, NULL);
    else if (task->error == CHRONIK_ENOMEM)
        finish(f, CHRONIK_ENOMEM, "out of memory");
    else if (f->waiting.code && left > 0)
        cnk_service_sleep(task, pause < left ? pause : left, poll_link);
    else if (f->loss.code == CHRONIK_EOFFSETRANGE)
        survey(f, CNK_LINK_FLUSHED, on_reported);
    else if (f->loss.code)
        on_reported(task);
    else
        finish(f, f->waiting.code, f->waiting.text);
}

static void poll_link(cnk_service_task *task) {
    flush *f = CNK_CONTAINER(task, flush, task);
    if (f->call->canceled)
        finish(f, CHRONIK_ESHUTDOWN, NULL);
    else
        survey(f, CNK_LINK_STATUS, on_surveyed);
}

/* Without these errors, a mistyped pattern or a renamed link would pass for a delivery. */
static void check_topics(const cnk_meta_image *image, const char *link, const char *patterns, chronik_error *why) {
    const char *unmatched = NULL;
    bool has_topic = false;
    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *topic = image->by_name[i];
        if (topic->internal || topic->settings.link == CNK_TOPIC_FOLLOWING) continue;
        const char *owner = topic->settings.link == CNK_TOPIC_FORWARDED ? cnk_meta_link_of(topic) : NULL;
        const bool matches = cnk_link_matches(patterns, topic->name), is_ours = owner && strcmp(owner, link) == 0;
        if (matches && owner && !is_ours) {
            cnk_error(
                why, CHRONIK_EINVAL, 0,
                "topic %s belongs to link %s. Use that name for the link, or exclude the topic from link.%s.forward",
                topic->name, owner, link);
            return;
        }
        has_topic |= matches || is_ours;
        if (!matches && !owner && topic->name[0] != '_') unmatched = topic->name;
    }
    if (!has_topic && unmatched)
        cnk_error(why, CHRONIK_EINVAL, 0,
                  "no topic matches link.%s.forward. Correct it, or create the topic. It is '%s', and the node has "
                  "topics such as %s",
                  link, patterns, unmatched);
}

static void begin(flush *f) {
    cnk_service_task *task = &f->task;
    const char *name = f->call->topic;
    const cnk_link_settings *settings = cnk_links_settings(f->call->rt->links, task->shard, name);
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!settings)
        cnk_error(&why, CHRONIK_ENOTFOUND, 0, "this node has no such link. Set link.%s.bootstrap.servers", name);
    else if (!settings->forward[0])
        cnk_error(&why, CHRONIK_EINVAL, 0,
                  "the link forwards nothing. Set link.%s.forward. After a removal of the link, also remove that "
                  "option's stored value",
                  name);
    else
        check_topics(cnk_shard_image(task->shard), name, settings->forward, &why);
    if (why.code)
        finish(f, why.code, why.text);
    else
        poll_link(task);
}

static void await_metadata(cnk_service_task *task) {
    flush *f = CNK_CONTAINER(task, flush, task);
    if (f->call->canceled)
        finish(f, CHRONIK_ESHUTDOWN, NULL);
    else if (cnk_service_metadata_is_current(task->shard, &f->metadata_since))
        begin(f);
    else if (left_ms(f) > 0 || f->polls < METADATA_POLLS_MIN)
        cnk_service_sleep(task, next_pause_ms(f), await_metadata);
    else
        finish(f, CHRONIK_ETIMEDOUT, "this node does not reach a majority of its cluster");
}

static void cancel(client_call *call) { cnk_service_task_cancel(&flush_of(call)->task); }

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    flush *f = flush_of(call);
    if (!cnk_call_begin(call)) return;
    if (cnk_service_task_open(&f->task, call->shard->broker, &call->rt->calls_open) != 0) {
        cnk_call_answer(call, CHRONIK_ENOMEM, NULL);
        return;
    }
    call->cancel = cancel;
    if (f->timeout_ms >= 0) f->deadline_ns = now_ns(f->task.shard) + (uint64_t)f->timeout_ms * 1000000;
    cnk_error(&f->waiting, CHRONIK_ETIMEDOUT, 0, "a node of this cluster does not answer");
    await_metadata(&f->task);
}

int chronik_link_flush(chronik_node *node, const char *link, int timeout_ms, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, LINK_FLUSH, {link}, {.n = timeout_ms});
    client_call *call;
    if (!link || strlen(link) > CNK_LINK_NAME_MAX || timeout_ms < -1) return CHRONIK_EINVAL;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, link, -1, queue, opaque, &call);
    if (rc) return rc;
    flush *f = cnk_arena_alloc(&call->arena, sizeof *f);
    if (!f) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }
    *f = (flush){.call = call, .timeout_ms = timeout_ms};
    call->u.request.owner = f;
    call->waits = true;
    return cnk_call_send(call, run);
}

int chronik_link_flush_sync(chronik_node *node, const char *link, int timeout_ms, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_link_flush(node, link, timeout_ms, queue, NULL), err, NULL);
}
