/* See worker_lease.h. */
#include "node/client/worker_lease.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "replication/meta/group_settings.h"

enum { ROUNDS = 4 }; /* of renewals, in a lock's time */

static worker_lease *lease_of(cnk_list *node) { return CNK_CONTAINER(node, worker_lease, node); }

static bool is_unsettled(const worker_job *job) { return job->due || job->sent || job->state == JOB_PASSING; }

/* Jobs and acknowledgements both begin with their offset. */
static int by_offset(const void *a, const void *b) {
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

worker_job *cnk_client_lease_find(worker_lease *lease, int64_t offset) {
    return bsearch(&offset, lease->jobs, lease->count, sizeof *lease->jobs, by_offset);
}

void cnk_client_lease_ack(const worker_lease *lease, worker_job *job, cnk_share_ack_type ack, int32_t delay_ms) {
    if (!is_unsettled(job)) job->ticket = lease->source->worker->ticket;
    job->state = ack == CNK_ACK_RENEW ? JOB_OPEN : JOB_CLOSED;
    job->ack = (uint8_t)ack;
    job->delay_ms = delay_ms;
    job->due = true;
}

void cnk_client_lease_pass(const worker_lease *lease, worker_job *job) {
    if (!is_unsettled(job)) job->ticket = lease->source->worker->ticket;
    job->state = JOB_PASSING;
    job->asked = true;
}

void cnk_client_lease_excuse(const worker_lease *lease, worker_job *job) {
    cnk_client_lease_ack(lease, job, CNK_ACK_UNTAKEN, -1);
    job->begun = true;
}

static void hand_over(const worker_lease *lease, worker_job *job) {
    if (job->begun) return;

    cnk_client_lease_ack(lease, job, CNK_ACK_RENEW, -1);
    job->begun = job->is_claim = true;
}

/* `stops`: the node's stop is the cause, so the taken jobs go back too. Returns false if all jobs had an answer. */
static bool abandon(worker_lease *lease, bool stops) {
    bool any = false;
    lease->abandoned = true;
    for (worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++) {
        if (job->state != JOB_UNTAKEN && job->state != JOB_OPEN) continue;
        any = true;
        if (job->state == JOB_OPEN && lease->source->worker->is_handed_over) {
            hand_over(lease, job);
        } else if (job->state == JOB_UNTAKEN || stops) {
            cnk_client_lease_ack(lease, job, CNK_ACK_UNTAKEN, -1);
        } else {
            job->state = JOB_LEFT;
            lease->left.any = true;
            lease->left.ticket = lease->source->worker->ticket;
        }
    }
    return any;
}

void cnk_client_lease_close(worker_lease *lease) {
    (void)abandon(lease, !lease->source->worker->deserted);
    for (worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++)
        if (job->state == JOB_LEFT) cnk_client_lease_excuse(lease, job);
    lease->left.any = false;
}

/* ---- the holder ------------------------------------------------------------------------------------------------- */

/* Passes the jobs before the offset, which have no record. An unreadable job uses up its attempts. */
static void skip_to(worker_lease *lease, int64_t offset) {
    for (; lease->next < lease->count && lease->jobs[lease->next].offset < offset; lease->next++) {
        worker_job *job = &lease->jobs[lease->next];
        if (job->state == JOB_UNTAKEN)
            cnk_client_lease_ack(lease, job, lease->unreadable ? CNK_ACK_RELEASE : CNK_ACK_GAP, -1);
    }
}

/* Notes the result of a read. True: the record is a job for the program. A forked child has no clock of the node's. */
static bool take(worker_lease *lease, int rc, int64_t offset, bool has_clock) {
    lease->unreadable |= rc < 0;
    if (rc == CHRONIK_ENOMEM) return false;
    skip_to(lease, rc == 1 ? offset : rc == 0 ? INT64_MAX : lease->jobs[lease->next].offset + 1);
    if (rc != 1 || lease->next == lease->count || lease->jobs[lease->next].offset != offset) return false;
    worker_job *job = &lease->jobs[lease->next++];
    lease->unreadable = false;
    if (job->state != JOB_UNTAKEN) return false;
    if (has_clock)
        job->taken_ns = cnk_run_clock_at(lease->clock, cnk_client_worker_now_anywhere(lease->source->worker));
    if (has_clock && job->taken_ns >= job->expires_ns) {
        cnk_client_lease_ack(lease, job, CNK_ACK_UNTAKEN, -1);
        return false;
    }
    job->state = JOB_OPEN;
    job->newly_taken = true;
    lease->idle_rounds = 0;
    lease->deliveries = job->deliveries;
    return true;
}

static int next_record(worker_lease *lease, cnk_log_batch_reader *reader, chronik_record *ret_record) {
    client_worker *w = lease->source->worker;
    const bool locks = !cnk_forked(w->rt->process);
    while (lease->next < lease->count) {
        int64_t end = 0;
        reader->wanted = lease->jobs[lease->next].offset;
        const int rc = cnk_log_batch_reader_record(reader, ret_record, &end);
        if (locks) pthread_mutex_lock(&w->mutex);
        const bool taken = take(lease, rc, end - 1, locks);
        if (locks) pthread_mutex_unlock(&w->mutex);
        if (taken || rc != 1) return rc;
    }
    return 0;
}

static void lease_free(worker_lease *lease) {
    for (size_t i = 0; i < lease->count; i++)
        if (lease->jobs[i].reason) cnk_free(lease->jobs[i].reason);
    cnk_list_remove(&lease->node);
    cnk_free(lease);
}

void cnk_client_lease_drop(worker_lease *lease) {
    client_worker *w = lease->source->worker;
    const bool stops = cnk_client_worker_is_excused(w);
    cnk_free(lease->data.iov_base);
    pthread_mutex_lock(&w->mutex);
    const bool any = abandon(lease, stops);
    lease->held = false;
    if (w->ended) lease_free(lease);
    pthread_mutex_unlock(&w->mutex);
    if (any) cnk_client_worker_wake(w);
}

/* ---- the shard -------------------------------------------------------------------------------------------------- */

#define LOCK_EXPIRED "The lock is lost; renew it, or raise share.record.lock.duration.ms"
#define LOCK_REFUSED "The lock is lost: the leader has changed, or the lock has expired"

/* `lost` is the text for ERECORDSTATE. With the mutex, on any thread. */
static void note_failure(const worker_source *s, const worker_job *job, int error, const char *lost) {
    client_worker *w = s->worker;
    if (!job->asked) return;
    cnk_error(&w->failed.error, error, 0, "%s. The job may come again: offset %lld in partition %d of topic %s",
              error == CHRONIK_ERECORDSTATE ? lost : chronik_strerror(error), (long long)job->offset,
              s->route.partition, s->topic->name);
    if (job->ticket > w->failed.ticket) w->failed.ticket = job->ticket;
    w->failed.told = false;
}

/* While a renewal is unsettled, only the leader knows the lock's end. */
bool cnk_client_lease_close_late(const worker_lease *lease, worker_job *job, uint64_t now_ns) {
    client_worker *w = lease->source->worker;
    if (now_ns < job->expires_ns || is_unsettled(job)) return false;
    const bool told = w->failed.error.code == 0 || w->failed.told;
    job->state = JOB_CLOSED;
    job->asked = true;
    job->ticket = w->ticket;
    note_failure(lease->source, job, CHRONIK_ERECORDSTATE, LOCK_EXPIRED);
    w->failed.told = told; /* the caller tells the program, so no poll has to */
    return true;
}

/* Of the locks that the source's call has made or renewed. */
static uint64_t lock_ns(const worker_source *s) { return (uint64_t)s->call.op.lock_ms * WORKER_NS_OF_MS; }

/* A single node's pause extends its locks. In a cluster another node may have ended them meanwhile, so all time counts. */
static const cnk_run_clock *lock_clock(const worker_source *s) {
    const cnk_shard *shard = s->worker->shard->broker;
    if (cnk_client_worker_in_cluster(s->worker)) return NULL;

    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_shard_image(shard), &s->route.topic_id);
    if (topic == NULL || s->route.partition >= topic->partition_total) return NULL;
    return cnk_broker_run_clock_of(cnk_shard_broker(shard), topic->partitions[s->route.partition].stream);
}

/* Returns the earliest end of those locks, by the lease's clock. A pause during the call counts. */
static uint64_t lock_end_ns(const worker_lease *lease) {
    const worker_source *s = lease->source;
    const uint64_t now_ns = cnk_client_worker_now(s->worker), end_ns = s->asked_ns + lock_ns(s);
    return end_ns > now_ns ? cnk_run_clock_at(lease->clock, now_ns) + (end_ns - now_ns) : 0;
}

/* A job has come again. An acknowledgement from its old lease would hit the new lock. */
static void supersede(worker_lease *old, worker_lease *lease) {
    for (worker_job *job = old->jobs; job < old->jobs + old->count; job++) {
        if ((job->state == JOB_CLOSED && !job->due) || !cnk_client_lease_find(lease, job->offset)) continue;
        if (is_unsettled(job)) note_failure(old->source, job, CHRONIK_ERECORDSTATE, LOCK_REFUSED);
        job->due = false;
        job->superseded = true;
        if (job->state != JOB_PASSING) job->state = JOB_CLOSED;
    }
}

int cnk_client_lease_fill(worker_lease *lease, worker_source *s) {
    client_worker *w = s->worker;
    const cnk_share_part *part = &s->call.part;
    *lease = (worker_lease){.source = s, .held = true, .data = {cnk_malloc((size_t)part->bytes + 1), part->bytes}};
    lease->record = next_record;
    lease->round_ns = s->asked_ns + lock_ns(s) / ROUNDS;
    lease->clock = lock_clock(s);

    const uint64_t expires_ns = lock_end_ns(lease);
    for (const cnk_share_acquired *a = part->acquired; a < part->acquired + part->acquired_count; a++)
        for (int64_t offset = a->first; offset <= a->last && lease->count < (size_t)w->records_max; offset++)
            lease->jobs[lease->count++] =
                (worker_job){.offset = offset, .expires_ns = expires_ns, .deliveries = a->deliveries};
    pthread_mutex_lock(&w->mutex);
    CNK_LIST_EACH (l, &s->leases) supersede(lease_of(l), lease);
    cnk_list_push_back(&s->leases, &lease->node);
    pthread_mutex_unlock(&w->mutex);
    if (!lease->data.iov_base) return CHRONIK_ENOMEM;
    cnk_slices_copy(&(cnk_slices){part->slices, 0, part->bytes}, lease->data.iov_base, part->bytes);
    return 0;
}

void cnk_client_leases_adopt(worker_source *s) {
    CNK_LIST_EACH (l, &s->leases) {
        worker_lease *lease = lease_of(l);
        lease->clock = lock_clock(s);

        const uint64_t now_ns = cnk_run_clock_at(lease->clock, cnk_client_worker_now(s->worker));
        for (size_t i = 0; i < lease->count; i++) lease->jobs[i].taken_ns = now_ns;
    }
}

/* The job keeps its state. */
static void renew(const worker_lease *lease, worker_job *job) {
    const uint8_t state = job->state;
    cnk_client_lease_ack(lease, job, CNK_ACK_RENEW, -1);
    job->state = state;
}

static bool needs_renewal(const worker_lease *lease, const worker_job *job, uint64_t now_ns) {
    const int32_t renew_ms = lease->source->worker->renew_ms;
    if (job->state == JOB_CLOSED) return false;
    if (job->state == JOB_UNTAKEN || job->newly_taken || renew_ms < 0) return true;

    return renew_ms > 0 &&
           cnk_run_clock_at(lease->clock, now_ns) < job->taken_ns + (uint64_t)renew_ms * WORKER_NS_OF_MS;
}

/* A group may forbid renewals. Then the waiting jobs go back while most of their time is left. */
static void run_round(worker_lease *lease, uint64_t now_ns) {
    const client_worker *w = lease->source->worker;
    const cnk_group_settings group = cnk_meta_group_settings(cnk_shard_image(w->shard->broker), w->group);
    if (lease->idle_rounds <= ROUNDS) lease->idle_rounds++;
    for (worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++) {
        if (job->state == JOB_UNTAKEN && (!group.renew || lease->idle_rounds > ROUNDS))
            cnk_client_lease_ack(lease, job, CNK_ACK_UNTAKEN, -1);
        else if (group.renew && needs_renewal(lease, job, now_ns))
            renew(lease, job);
        job->newly_taken = false;
    }
    lease->round_ns = now_ns + (uint64_t)group.lock_ms * WORKER_NS_OF_MS / ROUNDS;
}

/* Returns the time at which the LEFT jobs are released at the latest, or UINT64_MAX once they are. */
static uint64_t release_left(worker_lease *lease, uint64_t now_ns) {
    const client_worker *w = lease->source->worker;
    if (lease->left.until_ns == 0) {
        const int32_t lock_ms = cnk_meta_group_settings(cnk_shard_image(w->shard->broker), w->group).lock_ms;
        lease->left.until_ns = now_ns + (uint64_t)lock_ms * WORKER_NS_OF_MS / ROUNDS;
    }
    const bool has_polled = w->poll.call && w->poll.call->jobs.ticket >= lease->left.ticket;
    if (!has_polled && now_ns < lease->left.until_ns) return lease->left.until_ns;
    for (worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++) {
        if (job->state != JOB_LEFT) continue;
        cnk_client_lease_ack(lease, job, CNK_ACK_RELEASE, -1);
        if (job->ticket > lease->left.ticket) job->ticket = lease->left.ticket; /* so that the poll waits for it */
    }
    lease->left.any = false;
    return UINT64_MAX;
}

uint64_t cnk_client_leases_renew(worker_source *s, uint64_t now_ns) {
    uint64_t next_ns = UINT64_MAX;
    pthread_mutex_lock(&s->worker->mutex);
    CNK_LIST_EACH (l, &s->leases) {
        worker_lease *lease = lease_of(l);
        const uint64_t release_ns = lease->left.any ? release_left(lease, now_ns) : UINT64_MAX;
        if (release_ns < next_ns) next_ns = release_ns;
        if (lease->abandoned) continue;
        if (now_ns >= lease->round_ns) run_round(lease, now_ns);
        if (lease->round_ns < next_ns) next_ns = lease->round_ns;
    }
    pthread_mutex_unlock(&s->worker->mutex);
    return next_ns;
}

static void each_job(worker_source *s, void (*step)(worker_source *s, worker_job *job)) {
    pthread_mutex_lock(&s->worker->mutex);
    CNK_LIST_EACH (l, &s->leases)
        for (size_t i = 0; i < lease_of(l)->count; i++) step(s, &lease_of(l)->jobs[i]);
    pthread_mutex_unlock(&s->worker->mutex);
}

/* A renewal must not borrow the reason, since the program may still replace it. */
static cnk_text reason_of(const worker_job *job) {
    const bool has_failed = job->ack == CNK_ACK_RELEASE || job->ack == CNK_ACK_REJECT;
    return has_failed && job->reason ? cnk_text_of(job->reason) : (cnk_text){0};
}

static void send_job(worker_source *s, worker_job *job) {
    cnk_share_part *part = &s->call.part;
    if (!job->due || s->sent == s->sent_max) return;
    job->due = false;
    job->sent = true;
    s->sent++;

    const bool begun = job->begun || (job->ack == CNK_ACK_RELEASE && s->worker->is_orphaned);
    cnk_share_ack *last = part->ack_count > 0 ? &s->acks[part->ack_count - 1] : NULL;
    if (last && last->last + 1 == job->offset && last->type == job->ack && last->delay_ms == job->delay_ms &&
        last->begun == begun && last->claim == 0 && !job->is_claim && !last->reason.p && !job->reason)
        last->last++;
    else if (cnk_array_reserve((void **)&s->acks, &s->ack_capacity, part->ack_count + 1, sizeof *s->acks) == 0)
        s->acks[part->ack_count++] = (cnk_share_ack){.first = job->offset,
                                                     .last = job->offset,
                                                     .type = job->ack,
                                                     .own_delay = job->delay_ms >= 0,
                                                     .delay_ms = job->delay_ms,
                                                     .begun = begun,
                                                     .strict = true,
                                                     .claim = (int16_t)(job->is_claim ? job->deliveries : 0),
                                                     .reason = reason_of(job)};
    else
        part->ack_error = CHRONIK_ENOMEM;
}

int cnk_client_leases_send(worker_source *s) {
    cnk_share_part *part = &s->call.part;
    s->sent = 0;
    each_job(s, send_job);
    if (part->ack_count > 1) qsort(s->acks, part->ack_count, sizeof *s->acks, by_offset);
    part->acks = s->acks;
    return part->ack_error;
}

static void resend_job(worker_source *s, worker_job *job) {
    (void)s;
    job->due |= job->sent;
    job->sent = false;
}

void cnk_client_leases_resend(worker_source *s) { each_job(s, resend_job); }

static void reclaim_job(worker_source *s, worker_job *job) {
    resend_job(s, job);
    job->is_claim = true;
}

void cnk_client_leases_reclaim(worker_source *s) { each_job(s, reclaim_job); }

/* The leader may know of a topic's deletion before this node does. */
static int told_error(int error) {
    if (error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID) return CHRONIK_ERECORDSTATE;
    return error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : error;
}

/* The job of a deleted topic is gone, whatever its answer. */
static void settle_job(worker_source *s, worker_job *job, uint64_t expires_ns) {
    const int error = s->call.part.ack_error;
    if (!job->sent) return;
    job->sent = false;
    if (job->due && (job->ack != CNK_ACK_RENEW || job->begun)) return; /* a renewal, and the job's answer follows */
    job->due = false;
    if (error == 0) {
        job->expires_ns = expires_ns;
        job->is_claim = false;
    } else if (job->state == JOB_UNTAKEN) { /* its lock is in doubt, so the program does not get it */
        job->state = JOB_CLOSED;
        job->ack = CNK_ACK_UNTAKEN;
        job->due = true;
    } else if (cnk_meta_topic_by_id(cnk_shard_image(s->worker->shard->broker), &s->route.topic_id)) {
        note_failure(s, job, told_error(error), LOCK_REFUSED);
    }
}

void cnk_client_leases_settle(worker_source *s) {
    pthread_mutex_lock(&s->worker->mutex);
    CNK_LIST_EACH (l, &s->leases) {
        worker_lease *lease = lease_of(l);
        const uint64_t expires_ns = lock_end_ns(lease);
        for (size_t i = 0; i < lease->count; i++) settle_job(s, &lease->jobs[i], expires_ns);
    }
    pthread_mutex_unlock(&s->worker->mutex);
}

static uint64_t sweep(worker_lease *lease, uint64_t lowest) {
    bool needed = lease->held || lease->left.any;
    for (const worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++) {
        if (!is_unsettled(job)) continue;
        needed = true;
        if (job->ticket < lowest) lowest = job->ticket;
    }
    if (!needed) lease_free(lease);
    return lowest;
}

uint64_t cnk_client_leases_sweep(client_worker *w) {
    uint64_t lowest = UINT64_MAX;
    CNK_LIST_EACH (node, &w->sources) {
        worker_source *s = CNK_CONTAINER(node, worker_source, node);
        CNK_LIST_EACH (l, &s->leases) lowest = sweep(lease_of(l), lowest);
    }
    return lowest;
}
