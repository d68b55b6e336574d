/* Finds or makes the shared worker of a take, and queues the take there. worker_take.c serves it. */
#include "node/client/take.h"

#include <stdio.h>
#include <string.h>

#include "broker/core/broker.h"
#include "node/client/client.h"
#include "node/client/worker_take.h"
#include "node/client/worker.h"
#include "platform/base/error.h"
#include "replication/meta/group_config.h"

static bool serves(const client_worker *w, const cnk_client_take *take) {
    const cnk_context *context = &take->caller->context;
    const char *letters = w->takes.option_count > 0 ? w->options[0].value.p : NULL;
    if (letters && take->letters ? strcmp(letters, take->letters) != 0 : letters != take->letters) return false;
    return !w->closed && w->from_start == take->from_start && strcmp(w->group.p, take->group) == 0 &&
           strcmp(CNK_CONTAINER(w->topics.next, worker_topic, node)->name, take->topic) == 0 &&
           w->context.anywhere == context->anywhere && !w->context.asker == !context->asker &&
           cnk_text_equal(w->context.principal, context->principal);
}

/* ACLs may name a host, so the worker has the rights of its latest take. */
static void adopt_rights(client_worker *w, const cnk_context *context) {
    cnk_runtime_caller *user = w->takes.user;
    if (context->peer && (!w->context.peer || strcmp(user->peer.host, context->peer->host) != 0)) {
        user->peer = *context->peer;
        w->context.peer = &user->peer;
    }
    if (context->asker) {
        user->asker = *context->asker;
        user->asker.principal = w->context.principal;
        user->asker.host = cnk_text_of(user->peer.host);
        w->context.asker = &user->asker;
    }
    user->context = w->context;
}

static bool node_stops(const cnk_runtime_shard *shard) {
    pthread_mutex_lock(&shard->rt->mutex);
    const bool asked = shard->rt->stop_asked;
    pthread_mutex_unlock(&shard->rt->mutex);
    return asked || shard->draining;
}

/* The caller gets a reference. The worker is not started yet. */
static int worker_new(cnk_runtime_shard *shard, cnk_client_take *take, client_worker **ret_worker) {
    const char *const letter_settings[] = {CNK_GROUP_DEAD_LETTER_TOPIC, take->letters,
                                           "errors.deadletterqueue.copy.record.enable", "true", NULL};
    const char *const no_settings[] = {NULL};
    const cnk_context *asked = &take->caller->context;
    const cnk_context context = {
        .listener = {"HTTP", 4}, .client_id = {"HTTP", 4}, .tenant = asked->tenant, .anywhere = asked->anywhere};
    client_worker *w;
    int rc = cnk_client_worker_new(shard->rt, &context, take->group, take->letters ? letter_settings : no_settings,
                                   NULL, &w);
    if (rc) return rc;
    w->shard = shard;
    w->takes.option_count = w->option_count;
    w->poll.deadline_ns = UINT64_MAX;
    cnk_runtime_caller *user = w->takes.user = cnk_calloc(1, sizeof *user);
    rc = user ? cnk_client_worker_subscribe(w, take->topic, -1,
                                            take->from_start ? CHRONIK_OFFSET_START : CHRONIK_OFFSET_END, NULL)
              : CHRONIK_ENOMEM;
    if (rc == 0) rc = cnk_client_worker_make_timer(w);
    if (rc) {
        cnk_client_worker_unref(w);
        return rc;
    }
    snprintf(user->principal, sizeof user->principal, "%.*s", (int)asked->principal.len, asked->principal.p);
    w->context.principal = cnk_text_of(user->principal);
    *ret_worker = w;
    return 0;
}

/* The caller gets a reference. */
static int find_worker(cnk_runtime_shard *shard, cnk_client_take *take, client_worker **ret_worker, bool *ret_new) {
    const cnk_holder holder = cnk_holder_of(&take->caller->context);
    size_t count = 0, own = 0;
    CNK_LIST_EACH (l, &cnk_client_shard_of(shard)->workers) {
        client_worker *w = CNK_CONTAINER(l, client_worker, link);
        if (!w->takes.user) continue;
        count++;
        own += cnk_holder_of(&w->context) == holder;
        if (!serves(w, take)) continue;
        atomic_fetch_add(&w->refs, 1);
        *ret_worker = w;
        return 0;
    }
    if (node_stops(shard)) return CHRONIK_ESHUTDOWN;
    if (cnk_holder_exceeds(holder, own, count, 1, CNK_CLIENT_SHARED_WORKERS_MAX))
        return cnk_error(&take->error, CHRONIK_EBUSY, 0,
                         CNK_SHARE_USED_UP("the queue members") "; use fewer groups and topics, or try again later");
    if (!cnk_holder_may_take(holder, own, count, 1, CNK_CLIENT_SHARED_WORKERS_MAX))
        return cnk_error(&take->error, CHRONIK_EAGAIN, 0,
                         "this shard serves %d combinations of user, group and topic; use fewer groups, or more nodes",
                         CNK_CLIENT_SHARED_WORKERS_MAX);
    *ret_new = true;
    return worker_new(shard, take, ret_worker);
}

int cnk_client_take_check_rights(cnk_client_take *take) {
    char why[CNK_RUNTIME_WHY_BYTES];
    if (!cnk_runtime_caller_may(take->caller, CNK_RIGHT_READ, CNK_RESOURCE_GROUP, take->group, why))
        return cnk_error(&take->error, CHRONIK_EGROUPAUTH, 0, "%s", why);
    if (!cnk_runtime_caller_may(take->caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, take->topic, why))
        return cnk_error(&take->error, CHRONIK_ETOPICAUTH, 0, "%s", why);
    return 0;
}

static int find_topic(const cnk_runtime_shard *shard, cnk_client_take *take) {
    const cnk_view view = cnk_shard_view_of(shard->broker, &take->caller->context);
    if (!cnk_uuid_is_zero(&take->topic_id)) return 0;
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, cnk_text_of(take->topic), NULL);
    if (!topic)
        return cnk_error(&take->error, CHRONIK_EUNKNOWNTOPIC, 0,
                         "there is no topic '%s'. Check the name, or make the topic first", take->topic);
    take->topic_id = topic->id;
    return 0;
}

void cnk_client_take_jobs(cnk_service_task *task, cnk_runtime_shard *shard, cnk_client_take *take,
                          cnk_service_step *next) {
    client_worker *w = NULL;
    bool is_new = false;
    cnk_service_task_begin(task, cnk_client_take_cancel, next);
    task->op = take;
    take->task = task;
    take->canceled = false;
    take->error.text[0] = 0;
    int rc = cnk_client_take_check_rights(take);
    if (rc == 0) rc = find_topic(shard, take);
    if (rc == 0) rc = find_worker(shard, take, &w, &is_new);
    if (rc) {
        cnk_service_task_end(task, rc, take->error.text[0] ? take->error.text : chronik_strerror(rc));
        return;
    }
    adopt_rights(w, &take->caller->context);
    take->worker = w;
    take->number = ++w->poll.number;
    w->takes.count++;
    cnk_list_push_back(&w->takes.waiting, &take->node);
    if (is_new)
        cnk_client_worker_start(w);
    else
        cnk_client_worker_wake(w);
}
