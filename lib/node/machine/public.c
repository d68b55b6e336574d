/* The functions of chronik/machine.h. They put jobs into the machine's inbox, on the host's threads. Commands that come
 * before the shard's next turn share a batch, and reads share a question to the leader. */
#include <stdio.h>
#include <stdlib.h>

#include "node/machine/job.h"
#include "node/machine/requests.h"
#include "node/machine/snapshot.h"
#include "node/machine/turn.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/io/system.h"

enum { SHARED_BATCH_BYTES = 256 << 10 };

static int take_settings(chronik_machine *m, const char *const *s, chronik_error *err) {
    m->timeout_ms = CALL_TIMEOUT_MS;
    m->replication = -1;
    for (; s && s[0]; s += 2) {
        if (!s[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", s[0]);
        char *end;
        const long long number = strtoll(s[1], &end, 10);
        const bool positive = *end == 0 && number > 0;
        if (strcmp(s[0], "timeout.ms") == 0 && positive && number <= INT32_MAX)
            m->timeout_ms = (int32_t)number;
        else if (strcmp(s[0], "replication.factor") == 0 && positive && number <= CNK_META_REPLICAS_MAX)
            m->replication = (int16_t)number;
        else
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s=%s: a machine takes timeout.ms from 1 to %d, and replication.factor from 1 to %d",
                             s[0], s[1], INT32_MAX, (int)CNK_META_REPLICAS_MAX);
    }
    return 0;
}

static int start(chronik_machine *m, chronik_node *node, const char *name, chronik_error *err) {
    char topic[CNK_TOPIC_NAME_MAX + 1];
    const size_t name_max = sizeof topic - sizeof CNK_MACHINE_PREFIX;
    client_call *call;
    if (!name[0] || strlen(name) > name_max)
        return cnk_error(err, CHRONIK_EINVALIDTOPIC, 0, "a machine's name has 1 to %zu bytes", name_max);
    snprintf(topic, sizeof topic, CNK_MACHINE_PREFIX "%s", name);
    int rc = cnk_topic_name_check(topic, strlen(topic), err);
    if (rc != 0) return rc;
    rc = cnk_call_new(node, CHRONIK_EVENT_APPLY, topic, -1, m->queue, m->opaque, &call);
    if (rc == 0) rc = cnk_machine_start(m, call);
    return rc ? cnk_error(err, rc, 0, "%s", rc == CHRONIK_EBUSY ? "the node is not ready" : chronik_strerror(rc)) : 0;
}

int chronik_machine_new(chronik_node *node, const char *name, int64_t next, const char *const *settings,
                        chronik_queue *queue, void *opaque, chronik_error *err, chronik_machine **ret_machine) {
    if (!node || !name || !queue || !ret_machine)
        return cnk_error(err, CHRONIK_EINVAL, 0, "node, name, queue and ret_machine must not be NULL");
    if (cnk_runtime_of(node)->proxy) return cnk_runtime_not_shared(__func__, err);
    if (next < 0) return cnk_error(err, CHRONIK_EINVAL, 0, "next must not be negative; it is 0 for an empty state");
    if (cnk_forked(cnk_runtime_of(node)->process)) return cnk_runtime_forked(err);
    chronik_machine *m = cnk_calloc(1, sizeof *m);
    if (!m) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    pthread_mutex_init(&m->mutex, NULL);
    atomic_init(&m->refs, 1);
    m->process = cnk_runtime_of(node)->process;
    m->queue = queue;
    m->opaque = opaque;
    m->delivered = m->applied = next;
    int rc = take_settings(m, settings, err);
    if (rc == 0) rc = start(m, node, name, err);
    if (rc == 0)
        *ret_machine = m;
    else
        cnk_machine_unref(m);
    return rc;
}

void chronik_machine_free(chronik_machine *m) {
    if (!m || cnk_forked(m->process)) return;
    pthread_mutex_lock(&m->mutex);
    m->freed = true;
    cnk_machine_wake(m);
    pthread_mutex_unlock(&m->mutex);
    cnk_machine_unref(m);
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

/* Ends the host's part of a call: it joins the job, or is refused with `rc`. A job of NULL means ENOMEM. Unlocks. */
static int leave(chronik_machine *m, chronik_event *done, machine_job *job, int rc) {
    if (rc == 0 && !job) rc = CHRONIK_ENOMEM;
    if (rc == 0) {
        if (!cnk_list_linked(&job->link)) cnk_list_push_back(&m->inbox, &job->link);
        cnk_list_push_back(&job->events, &done->link);
        m->call_count++;
        cnk_machine_wake(m);
    } else {
        if (job && !cnk_list_linked(&job->link)) cnk_machine_job_free(job);
        chronik_event_free(done);
    }
    pthread_mutex_unlock(&m->mutex);
    return rc;
}

/* Begins a call. If it returns 0, the mutex is locked, and `leave` follows. */
static int enter(chronik_machine *m, void *opaque, chronik_event **ret_done) {
    if (!m) return CHRONIK_EINVAL;
    if (cnk_forked(m->process)) return CHRONIK_EFORKED;
    if (!(*ret_done = cnk_machine_event_new(CHRONIK_EVENT_DONE, opaque))) return CHRONIK_ENOMEM;
    pthread_mutex_lock(&m->mutex);
    if (m->ended) return leave(m, *ret_done, NULL, m->ended);
    return m->call_count < CHRONIK_MACHINE_CALLS_MAX ? 0 : leave(m, *ret_done, NULL, CHRONIK_EAGAIN);
}

static machine_job *job_for_command(chronik_machine *m, size_t len, int64_t expected) {
    if (expected < 0 && m->commands && m->commands->builder.out.len + len <= SHARED_BATCH_BYTES) return m->commands;
    machine_job *job = cnk_machine_job_new(m, cnk_machine_propose_start);
    if (!job) return NULL;
    job->expected = expected;
    job->time_ms = cnk_wall_ms();
    return job;
}

int chronik_machine_propose(chronik_machine *m, const void *command, size_t len, int64_t expected, void *opaque) {
    chronik_event *done;
    if ((!command && len > 0) || expected < -1) return CHRONIK_EINVAL;
    int rc = len > CHRONIK_MACHINE_COMMAND_MAX ? CHRONIK_ETOOLARGE : enter(m, opaque, &done);
    if (rc != 0) return rc;
    if (m->command_bytes + len > CHRONIK_MACHINE_PENDING_MAX) return leave(m, done, NULL, CHRONIK_EAGAIN);
    machine_job *job = job_for_command(m, len, expected);
    if (!job) return leave(m, done, NULL, CHRONIK_ENOMEM);
    const cnk_record_spec record = {.timestamp = job->time_ms, .value = command ? command : "", .value_len = len};
    rc = cnk_batch_builder_add(&job->builder, &record);
    if (rc == 0) {
        job->command_bytes += len;
        m->command_bytes += len;
        m->commands = expected < 0 ? job : NULL;
    }
    return leave(m, done, job, rc);
}

int chronik_machine_room(chronik_machine *m, void *opaque) {
    if (!m) return CHRONIK_EINVAL;
    if (cnk_forked(m->process)) return CHRONIK_EFORKED;
    chronik_event *event = cnk_machine_event_new(CHRONIK_EVENT_ROOM, opaque);
    if (!event) return CHRONIK_ENOMEM;
    pthread_mutex_lock(&m->mutex);
    if (m->ended) return leave(m, event, NULL, m->ended);
    if (m->room_count == CHRONIK_MACHINE_CALLS_MAX) return leave(m, event, NULL, CHRONIK_ETOOLARGE);
    cnk_list_push_back(&m->rooms, &event->link);
    m->room_count++;
    cnk_machine_room_announce(m);
    pthread_mutex_unlock(&m->mutex);
    return 0;
}

int chronik_machine_read(chronik_machine *m, void *opaque) {
    chronik_event *done;
    const int rc = enter(m, opaque, &done);
    if (rc != 0) return rc;
    if (!m->reads) m->reads = cnk_machine_job_new(m, cnk_machine_read_start);
    return leave(m, done, m->reads, 0);
}

int chronik_machine_snapshot(chronik_machine *m, int64_t next, const void *state, size_t len, void *opaque) {
    chronik_event *done;
    if ((!state && len > 0) || next <= 0) return CHRONIK_EINVAL;
    const int rc = len > CHRONIK_MACHINE_SNAPSHOT_MAX ? CHRONIK_ETOOLARGE : enter(m, opaque, &done);
    if (rc != 0) return rc;
    if (next > m->delivered) return leave(m, done, NULL, CHRONIK_EINVAL);
    if (m->snapshotting) return leave(m, done, NULL, CHRONIK_EAGAIN);
    machine_job *job = cnk_machine_job_new(m, cnk_machine_snapshot_start);
    if (job) {
        job->state = state ? state : "";
        job->state_len = len;
        job->next = next;
        m->snapshotting = true;
    }
    return leave(m, done, job, 0);
}

int chronik_machine_members(chronik_machine *m, const int32_t *nodes, size_t count, void *opaque) {
    chronik_event *done;
    const int rc = !nodes || count == 0 || count > CNK_META_REPLICAS_MAX ? CHRONIK_EINVAL : enter(m, opaque, &done);
    if (rc != 0) return rc;
    machine_job *job = cnk_machine_job_new(m, cnk_machine_members_start);
    if (job) {
        job->nodes.count = (uint8_t)count;
        memcpy(job->nodes.node, nodes, count * sizeof *nodes);
    }
    return leave(m, done, job, 0);
}
