/* See scheduler.h. Some events come from inside a replica's callback. So they only set a timer, and the task does the rest. */
#include "broker/schedule/scheduler.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/schedule/runner.h"
#include "platform/base/assert.h"
#include "replication/meta/schedule_topic.h"

enum { REFUSED_SOON_MS = 1000, LOOK_BYTES_MAX = 1 << 20 };

static bool should_run(const cnk_partition *p) {
    const cnk_shard *shard = p->shard;
    return cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER && !p->deleted &&
           !shard->stopping && !shard->fenced;
}

static void start(cnk_partition *p) {
    cnk_shard *shard = p->shard;
    cnk_scheduler *s = cnk_calloc(1, sizeof *s);
    if (!s || cnk_service_task_open(&s->task, shard, &s->tasks) != 0) {
        cnk_free(s);
        shard->schedule->lacks_one = true;
        cnk_shard_retry_later(shard);
        return;
    }

    s->p = p;
    s->epoch = (int32_t)cnk_replica_term(p->replica);
    s->topic_id = p->topic_id;
    s->claims.jobs_max = CNK_SCHEDULE_CLAIM_JOBS_MAX;
    s->claims.own_offset = -1;
    shard->broker->io->entropy(shard->broker->io->entropy_self, s->state.secret, sizeof s->state.secret);
    cnk_writer_growing(&s->batch, 0);
    cnk_list_init(&s->questions);

    p->scheduler = s;
    cnk_list_push_back(&shard->schedule->schedulers, &s->node);
    cnk_shard_hold(shard);
    cnk_service_sleep(&s->task, 0, cnk_schedule_turn);
}

static void resign(cnk_scheduler *s) {
    CNK_ASSERT(s->p->scheduler == s);
    s->p->scheduler = NULL;
    s->p = NULL;
    cnk_service_task_limit(&s->task, 0);
}

void cnk_schedule_update(cnk_partition *p) {
    if (!p->schedules) return;
    if (cnk_partition_has_replica(p)) cnk_wal_stream_prioritize(cnk_replica_stream(p->replica));

    const bool runs = should_run(p);
    if (p->scheduler && (!runs || p->scheduler->epoch != (int32_t)cnk_replica_term(p->replica))) resign(p->scheduler);
    if (runs && !p->scheduler) start(p);
}

void cnk_schedule_moved(cnk_partition *p) { cnk_service_task_wake(&p->scheduler->task, 0); }

bool cnk_schedule_has_dead(const cnk_partition *p) {
    if (!p->scheduler) return false;

    const cnk_log *log = cnk_replica_log(p->replica);
    const cnk_schedule_state *state = &p->scheduler->state;
    return state->dead_end > cnk_log_start(log) || state->applied < cnk_log_high_watermark(log);
}

int cnk_schedule_open(cnk_shard *shard) {
    shard->schedule = cnk_calloc(1, sizeof *shard->schedule);
    if (shard->schedule == NULL) return CHRONIK_ENOMEM;

    cnk_list_init(&shard->schedule->schedulers);
    return 0;
}

void cnk_schedule_stats(const cnk_shard *shard, cnk_shard_stats *ret) {
    ret->scheduled = cnk_counter_get(&shard->schedule->stats.scheduled);
    ret->scheduled_copies = cnk_counter_get(&shard->schedule->stats.scheduled_copies);
    cnk_latency_read(&shard->schedule->stats.schedule_lateness, &ret->schedule_lateness);
}

void cnk_schedule_metadata_changed(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->schedule->schedulers) {
        cnk_scheduler *s = CNK_CONTAINER(node, cnk_scheduler, node);
        const int64_t soon_ms = cnk_schedule_loop_ms(s) + REFUSED_SOON_MS;
        const bool may_be_refused = s->refused_retry_ms == 0 && s->state.has_claim;
        if (s->refused_retry_ms > soon_ms || may_be_refused) s->refused_retry_ms = soon_ms;
        cnk_service_task_wake(&s->task, 0);
    }
}

void cnk_schedule_retry(cnk_shard *shard) {
    if (!shard->schedule->lacks_one) return;

    shard->schedule->lacks_one = false;
    cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) cnk_schedule_update(p);
}

void cnk_schedule_stop(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->schedule->schedulers) {
        cnk_scheduler *s = CNK_CONTAINER(node, cnk_scheduler, node);
        if (s->p) resign(s);
    }
}

/* Only a broker whose loops never ran has any left. They are in their first sleep. */
void cnk_schedule_close(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->schedule->schedulers) {
        cnk_scheduler *s = CNK_CONTAINER(node, cnk_scheduler, node);
        if (s->p) s->p->scheduler = NULL;
        s->task.next = NULL;
        cnk_schedule_free(s);
    }
}

/* ---- clients' batches ------------------------------------------------------------------------------------------- */

/* Returns whether each record is a tombstone, or replaces a job of `state`, which may be NULL. */
static bool adds_no_job(const cnk_batch *batch, const cnk_schedule_state *state) {
    cnk_records records;
    if (cnk_records_open(batch, LOOK_BYTES_MAX, &records) != 0) return false;

    cnk_record r;
    int rc = cnk_records_next(&records, &r);
    while (rc == 1 && r.key && (!r.value || (state && cnk_schedule_state_find(state, r.key, (size_t)r.key_len))))
        rc = cnk_records_next(&records, &r);
    cnk_records_close(&records);
    return rc == 0;
}

static bool only_cancels(const cnk_batch *batch) { return adds_no_job(batch, NULL); }

static uint64_t records_max(const cnk_meta_topic *topic) {
    const char *own = topic ? cnk_meta_topic_config(topic, CNK_SCHEDULE_RECORDS_MAX) : NULL;
    const char *name = CNK_SCHEDULE_RECORDS_MAX;
    return strtoull(own ? own : cnk_topic_option_find(name, strlen(name))->default_value, NULL, 10);
}

/* The records that the state has not reached count as jobs (Y9). */
int cnk_schedule_admit(cnk_partition *p, const cnk_batch *batch, const char **ret_why) {
    if (cnk_schedule_kind_of(batch) != CNK_SCHEDULE_CLIENT) {
        *ret_why = "Only the scheduler writes batches with this producer epoch. Leave out its records";
        return CHRONIK_EINVALIDRECORD;
    }

    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    const char *obstacle = topic ? cnk_meta_schedule_obstacle(p->shard->image, topic) : NULL;
    if (obstacle && !only_cancels(batch)) {
        *ret_why = obstacle;
        return CHRONIK_EPOLICY;
    }

    cnk_scheduler *s = p->scheduler;
    if (!s) return 0;

    const int room = cnk_schedule_room(p, batch->len);
    if (room != 0) return cnk_schedule_has_room_to_cancel(p) && only_cancels(batch) ? 0 : room;

    const uint64_t unread = (uint64_t)(cnk_log_end(cnk_replica_log(p->replica)) - s->state.applied);
    if (s->admitted > unread) s->admitted = unread;

    const bool is_full = cnk_schedule_jobs_count(&s->state.jobs) + s->admitted >= records_max(topic);
    if (is_full && only_cancels(batch)) return 0;
    if (!is_full || adds_no_job(batch, &s->state)) {
        s->admitted += (uint64_t)batch->count; /* also a replacement, since its job may end before it */
        return 0;
    }

    *ret_why = CNK_SCHEDULE_FULL_WHY;
    return CHRONIK_EPOLICY;
}
