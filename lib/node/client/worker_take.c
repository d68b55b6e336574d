/* The takes of a shared worker.
 *
 *   waits ──a source is AVAILABLE──► fetches ──jobs──► ends
 *     │  ◄─────────no job──────────────┘
 *     └──its wait is over, and each source has been probed since it came──► ends without jobs
 *
 * A source serves one fetch at first, and one more at a time after each success. So a single new job wakes a single take. */
#include "node/client/worker_take.h"

#include "broker/core/broker.h"
#include "node/client/worker_source.h"
#include "platform/base/error.h"
#include "replication/meta/group_settings.h"

enum { FETCHES_MAX = 64 }; /* from one source at a time */

static void end_take(cnk_client_take *take, int error, const char *text) {
    client_worker *w = take->worker;
    cnk_list_remove(&take->node);
    if (error) cnk_error(&take->error, error, 0, "%s", text ? text : chronik_strerror(error));
    w->takes.count--;
    w->poll.ended_ns = cnk_shard_run_ns(w->shard->broker);
    take->worker = NULL;
    cnk_service_task_end(take->task, error, take->error.text);
    cnk_client_worker_unref(w);
}

void cnk_client_take_cancel(cnk_service_task *task) {
    cnk_client_take *take = task->op;
    take->canceled = true;
    if (!take->source) end_take(take, CHRONIK_ECANCELED, NULL);
}

void cnk_client_take_end(cnk_client_take *take) {
    cnk_broker_share_end(&take->op);
    take->part = (cnk_share_part){0};
}

/* ---- fetching --------------------------------------------------------------------------------------------------- */

static void fetched(cnk_share_op *op) {
    cnk_client_take *take = op->arg;
    worker_source *s = take->source;
    const int error = take->part.error;
    const bool found = take->part.acquired_count > 0;
    const bool denied = error == CHRONIK_ETOPICAUTH || error == CHRONIK_EGROUPAUTH; /* perhaps only for this host */
    take->source = NULL;
    s->takes.fetching--;
    s->takes.successes = !found ? 0 : s->takes.successes + (s->takes.successes + 1 < FETCHES_MAX);
    if (!denied) cnk_client_source_note_fetch(s, &take->part);
    cnk_client_worker_wake(s->worker);
    if (!found) cnk_client_take_end(take);
    if (found)
        end_take(take, 0, NULL);
    else if (denied || take->canceled || s->worker->closed)
        end_take(take, denied ? error : take->canceled ? CHRONIK_ECANCELED : CHRONIK_ESHUTDOWN, NULL);
    else
        cnk_list_push_front(&s->worker->takes.waiting, &take->node);
}

/* Only a stored delivery lets the leader excuse jobs whose locks expire together (J8). A single job needs no excuse, so
 * its take saves that sync. */
static void fetch(cnk_client_take *take, worker_source *s) {
    client_worker *w = s->worker;
    cnk_list_remove(&take->node);
    take->source = s;
    s->takes.fetching++;
    take->part = (cnk_share_part){.route = s->route, .fetch = true, .fresh = s->fresh};
    take->op = (cnk_share_op){.context = &take->caller->context,
                              .group = cnk_text_of(take->group),
                              .holder = take->holder,
                              .bytes_max = take->bytes_max,
                              .records_max = take->records_max,
                              .exact = true,
                              .count_first = take->records_max > 1,
                              .remote = true,
                              .parts = &take->part,
                              .part_count = 1,
                              .done = fetched,
                              .arg = take};
    const int rc = cnk_broker_share(w->shard->broker, &take->op);
    if (rc < 0) take->part.error = rc;
    if (rc != CNK_PENDING) fetched(&take->op);
}

/* ---- waiting ---------------------------------------------------------------------------------------------------- */

static void end_unserved(cnk_client_take *take, const worker_source *s) {
    const client_worker *w = take->worker;
    const int noted = s ? s->outage.error : w->member.outage.error;
    const int error = noted ? noted : s ? CHRONIK_ELEADERUNAVAILABLE : CHRONIK_ECOORDINATORUNAVAILABLE;
    chronik_error why;
    if (s)
        cnk_error(&why, error, 0, "partition %d of topic %s does not answer: %s", s->route.partition, take->topic,
                  chronik_strerror(error));
    else
        cnk_error(&why, error, 0, "this node could not join the group %s yet: %s", take->group,
                  chronik_strerror(error));
    end_take(take, error, why.text);
}

/* A new topic of the same name is another topic. */
static void end_takes_of_deleted_topics(client_worker *w) {
    CNK_LIST_EACH (l, &w->takes.waiting) {
        cnk_client_take *take = CNK_CONTAINER(l, cnk_client_take, node);
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_shard_image(w->shard->broker), &take->topic_id);
        if (topic == NULL || topic->deleted)
            end_take(take, CHRONIK_EUNKNOWNTOPIC, "the topic has been deleted during the take");
    }
}

uint64_t cnk_client_takes_advance(client_worker *w, bool complete, uint64_t now_ns) {
    uint64_t next_ns = UINT64_MAX;
    const chronik_error *failure = &w->poll.error;
    worker_source *s;
    end_takes_of_deleted_topics(w);
    while (complete && !w->closed && !cnk_list_empty(&w->takes.waiting) && (s = cnk_client_sources_next_available(w)))
        fetch(CNK_CONTAINER(w->takes.waiting.next, cnk_client_take, node), s);
    s = complete ? cnk_client_sources_least_probed(w) : NULL;
    const bool is_hindered = !s || s->outage.error; /* that is also how a lost right shows */
    const uint64_t patience_ms = CNK_CLIENT_TAKE_PATIENCE_MS + cnk_shard_slowness_ms(w->shard->broker);
    w->poll.sweeps = false;
    CNK_LIST_EACH (l, &w->takes.waiting) {
        cnk_client_take *take = CNK_CONTAINER(l, cnk_client_take, node);
        const bool late = now_ns >= take->until_ns;
        const uint64_t due_ns = take->until_ns + (late ? patience_ms * WORKER_NS_OF_MS : 0);
        if (w->closed) {
            end_take(take, CHRONIK_ESHUTDOWN, NULL);
        } else if (failure->code != 0) {
            end_take(take, failure->code, failure->text);
        } else if ((is_hindered || late) && cnk_client_take_check_rights(take) != 0) {
            const chronik_error denial = take->error;
            end_take(take, denial.code, denial.text);
        } else if (late && s && s->empty_number >= take->number) {
            end_take(take, 0, NULL);
        } else if (now_ns >= due_ns) {
            end_unserved(take, s);
        } else {
            w->poll.sweeps |= late;
            if (due_ns < next_ns) next_ns = due_ns;
        }
    }
    w->poll.error.code = 0;
    return next_ns;
}

bool cnk_client_takes_have_ceased(const client_worker *w) {
    if (w->takes.count > 0) return false;
    const int32_t lock_ms = cnk_meta_group_settings(cnk_shard_image(w->shard->broker), w->group).lock_ms;
    return cnk_shard_run_ns(w->shard->broker) - w->poll.ended_ns >= (uint64_t)lock_ms * WORKER_NS_OF_MS;
}
