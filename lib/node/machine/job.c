/* See job.h. A DONE is allocated with its call, so answering cannot fail. It does not refer to the machine, so it may be
 * pushed under the mutex, and may outlive the machine. */
#include "node/machine/job.h"

#include "platform/codec/codec.h"

typedef struct plain_event {
    chronik_event event;
    client_row row;
    char *text;
} plain_event;

static void release(chronik_event *event) {
    plain_event *e = CNK_CONTAINER(event, plain_event, event);
    cnk_free(e->text);
    cnk_free(e);
}

chronik_event *cnk_machine_event_new(int type, void *opaque) {
    plain_event *e = cnk_malloc(sizeof *e);
    if (!e) return NULL;
    e->event = (chronik_event){.type = type, .a = -1, .b = -1, .opaque = opaque, .release = release, .row = &e->row};
    e->row = CLIENT_ROW(NULL, -1);
    e->text = NULL;
    return &e->event;
}

machine_job *cnk_machine_job_new(chronik_machine *m, machine_then *start) {
    machine_job *job = cnk_calloc(1, sizeof *job);
    if (!job) return NULL;
    job->op.machine = m;
    job->start = start;
    job->offset = -1;
    cnk_list_init(&job->events);
    cnk_batch_builder_init(&job->builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_writer_growing(&job->batch, 0);
    return job;
}

void cnk_machine_job_free(machine_job *job) {
    if (!job) return;
    cnk_batch_builder_free(&job->builder);
    cnk_writer_free(&job->batch);
    cnk_free(job);
}

void cnk_machine_job_answer(machine_job *job, int error, const char *text) {
    chronik_machine *m = job->op.machine;
    for (cnk_list *link; (link = cnk_list_pop_front(&job->events)); job->offset += job->stride) {
        plain_event *e = CNK_CONTAINER(link, plain_event, event.link);
        e->event.error = error;
        e->event.a = e->row.offset = job->offset;
        if (error && text && text[0]) e->text = cnk_strdup(text);
        if (error) e->event.text = e->text ? e->text : chronik_strerror(error);
        m->call_count--;
        cnk_queue_push(m->queue, &e->event);
    }
    m->command_bytes -= job->command_bytes;
    if (job->state) m->snapshotting = false;
    cnk_list_remove(&job->link);
    cnk_machine_job_free(job);
    cnk_machine_room_announce(m);
}

void cnk_machine_room_announce(chronik_machine *m) {
    if (m->call_count >= CHRONIK_MACHINE_CALLS_MAX) return;
    if (m->command_bytes + CHRONIK_MACHINE_COMMAND_MAX > CHRONIK_MACHINE_PENDING_MAX) return;
    for (cnk_list *link; (link = cnk_list_pop_front(&m->rooms)); m->room_count--) {
        chronik_event *event = CNK_CONTAINER(link, chronik_event, link);
        event->error = m->ended;
        if (m->ended) event->text = chronik_strerror(m->ended);
        cnk_queue_push(m->queue, event);
    }
}

void cnk_machine_jobs_settle(chronik_machine *m) {
    CNK_LIST_EACH (link, &m->waiting) {
        machine_job *job = CNK_CONTAINER(link, machine_job, link);
        if (job->end <= m->applied) cnk_machine_job_answer(job, job->error, NULL);
    }
}

void cnk_machine_job_finish(machine_job *job, int error, const char *text) {
    chronik_machine *m = job->op.machine;
    pthread_mutex_lock(&m->mutex);
    cnk_machine_job_answer(job, error, text);
    pthread_mutex_unlock(&m->mutex);
}

void cnk_machine_job_await(machine_job *job, int64_t end) {
    chronik_machine *m = job->op.machine;
    job->end = end;
    cnk_list_remove(&job->link);
    pthread_mutex_lock(&m->mutex);
    if (end <= m->applied)
        cnk_machine_job_answer(job, job->error, NULL);
    else
        cnk_list_push_back(&m->waiting, &job->link);
    pthread_mutex_unlock(&m->mutex);
}

static void expire(cnk_list *jobs, uint64_t now_ns, int error, const char *text) {
    CNK_LIST_EACH (link, jobs) {
        machine_job *job = CNK_CONTAINER(link, machine_job, link);
        if (job->op.deadline_ns <= now_ns) cnk_machine_job_answer(job, error, text);
    }
}

/* The broker ends the running jobs. */
void cnk_machine_jobs_expire(chronik_machine *m) {
    const uint64_t now_ns = cnk_machine_time_ns(m, 0);
    pthread_mutex_lock(&m->mutex);
    expire(&m->early, now_ns, CHRONIK_ELEADERUNAVAILABLE,
           "the machine is not open yet. It needs a majority of the nodes, and room on their disks");
    expire(&m->waiting, now_ns, CHRONIK_ETIMEDOUT,
           m->applied < m->delivered ? "the host has not freed its APPLY or RESTORE within timeout.ms"
                                     : "this node has not caught up within timeout.ms");
    pthread_mutex_unlock(&m->mutex);
}
