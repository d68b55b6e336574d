/* See claims.h. The delivery count fences a job's claim (J9). A return lowers that count, so a job that may go back
 * without the program's knowledge has no claim. */
#include "node/client/claims.h"

#include "node/client/consumer.h"
#include "node/client/worker_lease.h"
#include "node/client/worker_source.h"
#include "node/client/worker.h"
#include "platform/base/error.h"

typedef struct claim_search {
    cnk_client_claim_visit *visit;
    void *arg;
    uint64_t event_id;
    int64_t offset;
    bool is_pending;
} claim_search;

static void each_lease(client_worker *w, void (*step)(worker_lease *lease, claim_search *search),
                       claim_search *search) {
    cnk_list *const lists[] = {&w->sources, &w->claimed};

    for (size_t i = 0; i < sizeof lists / sizeof(cnk_list *); i++) {
        CNK_LIST_EACH (node, lists[i]) {
            worker_source *s = CNK_CONTAINER(node, worker_source, node);
            CNK_LIST_EACH (l, &s->leases) step(CNK_CONTAINER(l, worker_lease, node), search);
        }
    }
}

/* ---- the present server ------------------------------------------------------------------------------------------- */

static bool runs(const worker_job *job) { return job->state == JOB_OPEN || job->state == JOB_PASSING; }

static bool is_answered(const worker_job *job) {
    return job->state == JOB_CLOSED && job->asked && job->ack >= CNK_ACK_ACCEPT && job->ack <= CNK_ACK_REJECT;
}

static void visit_job(const worker_lease *lease, const worker_job *job, const claim_search *search) {
    const worker_source *s = lease->source;
    cnk_client_claim claim = {.kind = CNK_CLAIM_JOB,
                              .text = s->topic->name,
                              .job = {lease->event_id, s->route.topic_id, job->offset, s->route.partition, -1,
                                      job->deliveries, CNK_ACK_UNTAKEN}};

    if (runs(job)) {
        claim.job.ack = CNK_ACK_RENEW;
    } else if (is_answered(job)) {
        claim.job.ack = job->ack;
        claim.job.delay_ms = job->delay_ms;
    }
    search->visit(search->arg, &claim);
}

static void visit_unsettled(worker_lease *lease, claim_search *search) {
    for (const worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++)
        if (!job->superseded && (runs(job) || (is_answered(job) && (job->due || job->sent))))
            visit_job(lease, job, search);
}

static void visit_named(worker_lease *lease, claim_search *search) {
    const worker_job *job = lease->event_id == search->event_id ? cnk_client_lease_find(lease, search->offset) : NULL;
    if (job) visit_job(lease, job, search);
}

/* A transaction ends with its server, so its consumer must go back to the last commit. */
static void visit_member(chronik_consumer *c, cnk_client_claim_visit *visit, void *arg) {
    const client_member *m = &c->member;

    pthread_mutex_lock(&c->mutex);
    if (m->standing != STANDING_NONE && m->id && !c->txn.producer)
        visit(arg, &(cnk_client_claim){.kind = CNK_CLAIM_MEMBER,
                                       .text = m->id,
                                       .member = {m->generation, m->partitions, m->leads,
                                                  m->standing == STANDING_REVOKED, c->resubscribed}});
    pthread_mutex_unlock(&c->mutex);
}

void cnk_client_claims_each(chronik_consumer *c, cnk_client_claim_visit *visit, void *arg) {
    client_worker *w = c->worker;
    if (!w) {
        visit_member(c, visit, arg);
        return;
    }

    pthread_mutex_lock(&w->mutex);
    const chronik_error *failure = &w->failed.error;
    visit(arg, &(cnk_client_claim){.kind = CNK_CLAIM_WORKER,
                                   .text = failure->code ? failure->text : "",
                                   .worker = {failure->code, w->failed.told}});
    each_lease(w, visit_unsettled, &(claim_search){.visit = visit, .arg = arg});
    pthread_mutex_unlock(&w->mutex);
}

void cnk_client_claims_of_job(chronik_consumer *c, uint64_t event_id, int64_t offset, cnk_client_claim_visit *visit,
                              void *arg) {
    client_worker *w = c->worker;
    if (!w) return;

    pthread_mutex_lock(&w->mutex);
    each_lease(w, visit_named, &(claim_search){.visit = visit, .arg = arg, .event_id = event_id, .offset = offset});
    pthread_mutex_unlock(&w->mutex);
}

void cnk_client_claims_name_event(chronik_event *event, uint64_t event_id) {
    worker_lease *lease = cnk_client_lease_of(event);
    if (lease) lease->event_id = event_id;
}

void cnk_client_claims_hand_over(chronik_consumer *c) {
    c->member.is_handed_over = true;
    if (c->worker) c->worker->is_handed_over = true;
}

void cnk_client_claims_orphan(chronik_consumer *c) {
    if (c->worker) c->worker->is_orphaned = true;
}

/* ---- the next server ---------------------------------------------------------------------------------------------- */

static int reclaim_member(chronik_consumer *c, const cnk_client_claim *claim) {
    client_member *m = &c->member;
    char *id = cnk_strdup(claim->text);
    if (!id) return CHRONIK_ENOMEM;

    pthread_mutex_lock(&c->mutex);
    m->id = id;
    m->generation = claim->member.generation;
    m->partitions = claim->member.partitions;
    m->leads = claim->member.leads;
    m->standing = claim->member.is_revoked ? STANDING_REVOKED : STANDING_ASSIGNED;
    c->resubscribed = claim->member.has_resubscribed;
    m->is_reclaiming = true;
    pthread_mutex_unlock(&c->mutex);

    cnk_client_consumer_wake(c);
    return 0;
}

int cnk_client_reclaim(chronik_consumer *c, const cnk_client_claim *claim) {
    client_worker *w = c->worker;
    if (claim->kind == CNK_CLAIM_MEMBER && c->group && c->shares) return reclaim_member(c, claim);
    if (claim->kind != CNK_CLAIM_WORKER || !w) return CHRONIK_EPROTO;

    pthread_mutex_lock(&w->mutex);
    if (claim->worker.error) cnk_error(&w->failed.error, claim->worker.error, 0, "%s", claim->text);
    w->failed.told = claim->worker.is_told;
    pthread_mutex_unlock(&w->mutex);
    return 0;
}

static int no_record(worker_lease *lease, cnk_log_batch_reader *reader, chronik_record *ret_record) {
    (void)lease;
    (void)reader;
    (void)ret_record;
    return 0;
}

/* With the mutex. A running job is claimed by a renewal. */
static int add_lease(client_worker *w, const cnk_client_claim *jobs, size_t count, worker_lease **ret_lease) {
    const cnk_route route = {.topic_id = jobs->job.topic_id, .partition = jobs->job.partition};
    worker_source *s = NULL;
    const int rc = cnk_client_source_for_claims(w, jobs->text, &route, &s);
    if (rc) return rc;

    worker_lease *lease = cnk_malloc(sizeof *lease + count * sizeof *lease->jobs);
    if (!lease) return CHRONIK_ENOMEM;
    *lease = (worker_lease){.source = s, .held = true, .record = no_record, .next = count, .count = count};

    for (size_t i = 0; i < count; i++) {
        const cnk_client_claim *claim = &jobs[i];
        lease->jobs[i] = (worker_job){.offset = claim->job.offset,
                                      .expires_ns = UINT64_MAX,
                                      .deliveries = claim->job.deliveries,
                                      .asked = claim->job.ack != CNK_ACK_RENEW,
                                      .is_claim = true};
        cnk_client_lease_ack(lease, &lease->jobs[i], claim->job.ack, claim->job.delay_ms);
    }

    cnk_list_push_back(&s->leases, &lease->node);
    *ret_lease = lease;
    return 0;
}

int cnk_client_reclaim_jobs(chronik_consumer *c, const cnk_client_claim *jobs, size_t count, chronik_queue *queue,
                            chronik_event **ret_event) {
    client_worker *w = c->worker;
    client_call *call;
    int rc = w ? cnk_client_worker_call_new(w, CHRONIK_EVENT_FETCHED, queue, NULL, &call) : CHRONIK_EPROTO;
    if (rc) return rc;

    pthread_mutex_lock(&w->mutex);
    rc = add_lease(w, jobs, count, &call->jobs.lease);
    pthread_mutex_unlock(&w->mutex);
    cnk_client_worker_wake(w);

    if (rc)
        cnk_call_free(call);
    else
        *ret_event = &call->event;
    return rc;
}

static void find_pending(worker_lease *lease, claim_search *search) {
    for (const worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++)
        search->is_pending |= job->is_claim && (job->due || job->sent);
}

bool cnk_client_is_reclaiming(chronik_consumer *c) {
    client_worker *w = c->worker;
    claim_search search = {0};
    if (!w) return c->member.is_reclaiming;

    pthread_mutex_lock(&w->mutex);
    each_lease(w, find_pending, &search);
    pthread_mutex_unlock(&w->mutex);
    return search.is_pending;
}
