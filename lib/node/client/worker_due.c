/* See worker.h. A poll that would end empty asks each scheduler of its topics how late its oldest due job is, until that job
 * is younger than the poll. The sources are probed again after each response, so the poll delivers the jobs as they arrive. */
#include "node/client/worker.h"

#include <stdio.h>

#include "broker/schedule/op_schedule.h"
#include "node/runtime/state.h"
#include "replication/meta/schedule_topic.h"

enum {
    TICK_MS = 2,      /* a job is late only after a whole millisecond of its leader's clock */
    AGAIN_MS = 20,    /* between two questions */
    BLOCKED_MS = 3000 /* a blocked scheduler tries again within this time. After that the poll leaves its jobs out */
};

static bool feeds(const client_worker *w, const cnk_meta_topic *topic) {
    if (!topic->settings.schedules) return false;

    const char *target = cnk_meta_schedule_target_name(topic).p;
    CNK_LIST_EACH (l, &w->sources)
        if (strcmp(CNK_CONTAINER(l, worker_source, node)->topic->name, target) == 0) return true;
    return false;
}

static const cnk_meta_topic *next_topic(const client_worker *w) {
    const cnk_meta_image *image = cnk_shard_image(w->shard->broker);
    if (image->features[CNK_FEATURE_SCHEDULE] == 0) return NULL;

    for (size_t i = 0; i < image->topic_count; i++)
        if (feeds(w, image->by_name[i]) && strcmp(image->by_name[i]->name, w->due.passed) > 0) return image->by_name[i];
    return NULL;
}

/* Returns whether the poll has to go on waiting for this scheduler. */
static bool is_behind(client_worker *w, const cnk_schedule_call *op) {
    const uint64_t now = cnk_client_worker_now(w);
    const int64_t age_ms = (int64_t)((w->due.ask_ns - w->due.began_ns) / WORKER_NS_OF_MS);
    if (op->error == 0 && (op->late_ms == 0 || op->late_ms + TICK_MS < age_ms)) return false;

    const bool lacks_leader = op->error == CHRONIK_ENOTLEADER || op->error == CHRONIK_ELEADERUNAVAILABLE;
    if (lacks_leader || (op->error == 0 && !op->blocked[0])) {
        w->due.blocked_ns = 0;
        return true;
    }

    if (w->due.blocked_ns == 0) w->due.blocked_ns = now;
    if (now - w->due.blocked_ns < BLOCKED_MS * WORKER_NS_OF_MS) return true;

    cnk_runtime_log(w->rt, CHRONIK_LOG_WARN, "a worker reaches the end without the due jobs of topic %s: %s",
                    w->due.asked, op->error ? chronik_strerror(op->error) : op->blocked);
    return false;
}

static void answered(cnk_service_task *task) {
    client_worker *w = CNK_CONTAINER(task, client_worker, due.task);
    cnk_schedule_call *op = w->due.op;
    const bool is_current = w->poll.call && w->due.ask_ns != 0;

    if (is_current && is_behind(w, op)) {
        w->due.ask_ns = cnk_client_worker_now(w) + AGAIN_MS * WORKER_NS_OF_MS;
    } else if (is_current) {
        memcpy(w->due.passed, w->due.asked, sizeof w->due.passed);
        w->due.blocked_ns = 0;
    }

    w->poll.number++;
    w->due.op = NULL;
    cnk_free(op);
    cnk_client_worker_wake(w);
}

static void ask(client_worker *w, const cnk_meta_topic *topic) {
    cnk_schedule_call *op = w->due.op = cnk_calloc(1, sizeof *op);
    if (!op) {
        w->due.ask_ns += AGAIN_MS * WORKER_NS_OF_MS;
        return;
    }

    snprintf(w->due.asked, sizeof w->due.asked, "%s", topic->name);
    op->context = &w->context;
    op->route.topic = cnk_text_of(w->due.asked);
    op->kind = CNK_SCHEDULE_LIST;
    cnk_schedule_ask(&w->due.task, op, answered);
}

void cnk_client_due_begin(client_worker *w) {
    w->due.began_ns = cnk_client_worker_now(w);
    w->due.ask_ns = w->due.blocked_ns = 0;
    w->due.passed[0] = '\0';
}

bool cnk_client_due_have_arrived(client_worker *w) {
    if (w->due.op) return false;

    const cnk_meta_topic *topic = next_topic(w);
    if (!topic) return true;

    const uint64_t now = cnk_client_worker_now(w);
    if (w->due.ask_ns == 0) w->due.ask_ns = w->due.began_ns + TICK_MS * WORKER_NS_OF_MS;
    if (now < w->due.ask_ns || w->canceled) return false;

    w->due.ask_ns = now;
    ask(w, topic);
    return false;
}

void cnk_client_due_cancel(client_worker *w) { cnk_service_task_cancel(&w->due.task); }
