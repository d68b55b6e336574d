/* chronik/jobqueue.h: a job queue with safe defaults.
 *
 *     chronik_jobqueue_open(node, "mails", NULL, &err, &mails);
 *     chronik_jobqueue_add_sync(mails, &record, 1, &err, NULL);
 *     chronik_worker_new(mails, &err, &worker);
 *
 *     // Any number of threads run this loop with the same worker.
 *     const chronik_attempt *job = NULL;
 *     int how = CHRONIK_ACK_NONE;
 *     while (!stopping) {
 *         int rc = chronik_worker_next_sync(worker, &job, how, 250, &err);
 *         if (rc == 1) how = send_mail(job->record) ? CHRONIK_ACK_ACCEPT : CHRONIK_ACK_RELEASE;
 *         if (rc < 0) fprintf(stderr, "%s\n", err.text);
 *         if (rc < 0 && rc != CHRONIK_EAGAIN) break;
 *     }
 *     if (chronik_worker_finish_sync(worker, &job, how, &err) < 0) fprintf(stderr, "%s\n", err.text);
 *
 * A job is a record. It runs at least once, and may take any time. It gets ten attempts, with delays from 10 seconds
 * to an hour. Then it stays in the topic dlq.NAME for ever. Retention deletes only finished jobs. A job that is
 * running at a crash runs again. The limit of dlq.NAME follows the queue's max.message.bytes.
 *
 * A queue is a topic and a share group of one name, so Kafka and HTTP clients can use it too. See chronik-queues(7).
 *
 * Any thread may call these functions, except a thread that runs a loop of the node. Nodes, queues and workers may be
 * freed in any order. A forked child can use the queue of a shared node until it frees that node, but it needs its
 * own worker. */
#ifndef CHRONIK_JOBQUEUE_H
#define CHRONIK_JOBQUEUE_H

#include <chronik/jobs.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct chronik_jobqueue chronik_jobqueue;

/* Opens a queue, and creates it if it is missing. It waits while the node starts or leaders change.
 *
 * `settings` is NULL, or names and values that end with NULL. They are copied. As in a node's options, a name may have
 * underscores, and a value may have a unit, such as 5s. These are the usual ones; chronik/jobs.h has more:
 *  - share.delivery.count.limit (10): a job's attempts, from 2 to 10. The node's group.share.max.delivery.count.limit
 *    raises that bound.
 *  - share.redelivery.delay.ms (10s): the delay before the first retry. It doubles with each further one.
 *  - share.redelivery.delay.max.ms (1h): the longest delay.
 *  - errors.deadletterqueue.topic.name (dlq.NAME): the topic for jobs that have failed for good.
 *  - share.order (none): with `key`, the jobs of one key run one after the other. A new ordered queue has one partition.
 *
 * A new queue stores these for all workers. Opening an existing queue stores only share.order=key and its
 * share.order.on.failure, when it turns order on. Its worker stores all settings that the open has named. A stored value
 * stays if you remove its setting, so name the default to return to it. If share.order=key cannot be stored, the open fails.
 *
 * If a consumer group has the queue's name, no worker can join. The open succeeds, logs a warning, and the counts have it as
 * `trouble`.
 *
 * EINVAL: a setting is unknown, or an existing topic could lose jobs. The text names the remedy. */
CHRONIK_API int chronik_jobqueue_open(chronik_node *node, const char *name, const char *const *settings,
                                      chronik_error *err, chronik_jobqueue **ret_jobqueue);

/* Frees the handle. The jobs stay. NULL-safe. */
CHRONIK_API void chronik_jobqueue_free(chronik_jobqueue *jobqueue);

/* Returns the dead-letter topic that the open has found. The name is borrowed from the handle. */
CHRONIK_API const char *chronik_jobqueue_dead_letters(const chronik_jobqueue *jobqueue);

/* Adds jobs as chronik_produce does with partition -1, and returns when they are durable. `ret_offset` gets the first
 * job's offset, and may be NULL. After an error, ask chronik_may_be_stored before you repeat the call. */
CHRONIK_API int chronik_jobqueue_add_sync(chronik_jobqueue *jobqueue, const chronik_record *jobs, size_t job_count,
                                          chronik_error *err, int64_t *ret_offset);

/* Adds a job unless the queue remembers the name `unique`, and returns when the job is durable. The queue remembers a
 * name for 24 hours, or until 100,000 newer ones have come, whether its job is finished or not. So you can repeat the
 * call after any error. All unique jobs go to partition 0.
 *
 * `ret_offset` gets the offset of the first job with that name. `ret_is_new` gets 1 if this call has added it, and else
 * 0; after a change of the leader, a first call may get 0 too. Both may be NULL.
 *
 * EINVAL: the name is empty, or the job has a key and the queue is ordered with several partitions. EUNSUPPORTED: the
 * cluster's level is too low. */
CHRONIK_API int chronik_jobqueue_add_unique_sync(chronik_jobqueue *jobqueue, const chronik_record *job,
                                                 const char *unique, chronik_error *err, int64_t *ret_offset,
                                                 int *ret_is_new);

/* Sets the queue up again if its topic has lost its options, as after a shared directory was replaced.
 * chronik_jobqueue_add_sync does that itself. If you add jobs with chronik_produce, call this when one gets offset 0. */
CHRONIK_API int chronik_jobqueue_repair_sync(chronik_jobqueue *jobqueue, chronik_error *err);

typedef struct chronik_jobqueue_counts {
    size_t size;
    int64_t waiting;    /* for a worker */
    int64_t running;    /* in any process */
    int64_t delayed;    /* until their next attempt, or until their dead letter is written */
    int64_t dead;       /* since the last `chronik-ctl group retry` */
    char trouble[1024]; /* why the queue stalls, or "" */
    int64_t behind;     /* of the waiting jobs, those that wait for an earlier job of their key */
    int64_t stopped;    /* they have failed for good, and stop their keys. No other member counts them */
} chronik_jobqueue_counts;

#define CHRONIK_JOBQUEUE_COUNTS_INIT                                                                                   \
    { sizeof(chronik_jobqueue_counts), 0, 0, 0, 0, {0}, 0, 0 }

/* Counts the jobs. Initialize `*ret_counts` with CHRONIK_JOBQUEUE_COUNTS_INIT. It fails if a partition does not respond. */
CHRONIK_API int chronik_jobqueue_count_sync(chronik_jobqueue *jobqueue, chronik_error *err,
                                            chronik_jobqueue_counts *ret_counts);

/* ---- stopped keys -----------------------------------------------------------------------------------------------
 * With share.order=key, a job that fails for good gets no dead letter. It stops its key until you retry or skip it.
 * Both calls return when their change is durable. `ret_count` gets the number of changed jobs, and may be NULL. After an
 * error the change may still take effect. EINVAL: the queue is not ordered. */

/* Runs the stopped job of this key again, in its place and with all attempts. A NULL key stands for all stopped keys. */
CHRONIK_API int chronik_jobqueue_retry_sync(chronik_jobqueue *jobqueue, const void *key, size_t key_len,
                                            chronik_error *err, int64_t *ret_count);

/* Makes a dead letter of the stopped job of this key, so that the key's later jobs run. The key must not be NULL. */
CHRONIK_API int chronik_jobqueue_skip_sync(chronik_jobqueue *jobqueue, const void *key, size_t key_len,
                                           chronik_error *err, int64_t *ret_count);

/* ---- scheduled jobs ---------------------------------------------------------------------------------------------
 * They wait in the topic NAME.scheduled, which the first call of chronik_jobqueue_schedule_sync creates. The broker moves
 * each into the queue when it is due, so any worker runs it. The calls return EINVAL if that topic exists, and
 * is no scheduling topic of the queue.
 *
 * Any other topic whose schedule.target is NAME also schedules jobs for the queue. Cancels, lookups, lists and counts cover
 * those topics too: NAME.scheduled first, and then the others by name. Such a call fails with EUNKNOWNTOPIC when it gets to a
 * deleted one that can be restored. chronik_jobqueue_schedule_sync writes only to NAME.scheduled, so it replaces no job in
 * another topic. */

/* Schedules a job for `due_ms`, which is Unix time in milliseconds, and returns when that is durable. A time in the past
 * is due at once. The job's own timestamp is ignored.
 *
 * `id` may be NULL. Otherwise it becomes the job's key, and the job replaces a waiting one with that id. So you can repeat
 * the call after any error, until the job is due. A job that is due already may run besides the new one.
 *
 * In an ordered queue, a job with a key keeps it, and only `id` decides about a replacement. While the job waits, that key is
 * in its header chronik.schedule.copy.key.
 *
 * EINVAL: the time is before 2001 or more than ten years ahead, the job's value is NULL, or it has a key other than `id`
 * and the queue is not ordered.
 * EPOLICY: schedule.records.max jobs wait, and none has this id. EUNSUPPORTED: the cluster's level is too low. */
CHRONIK_API int chronik_jobqueue_schedule_sync(chronik_jobqueue *jobqueue, const chronik_record *job, int64_t due_ms,
                                               const char *id, chronik_error *err);

/* Cancels the scheduled job with this id, and returns when that is durable. If it returns before the job is due, the job
 * never runs. After that, the job may or may not run. The call also succeeds if no such job waits.
 * chronik_jobqueue_unschedule_sync tells a late cancel from a timely one.
 *
 * EUNKNOWNTOPIC: a scheduling topic is deleted, and a restore would bring the job back. */
CHRONIK_API int chronik_jobqueue_cancel_sync(chronik_jobqueue *jobqueue, const char *id, chronik_error *err);

/* Cancels the scheduled job with this id, and returns when that is durable. `ret_cancelled` gets 1 if the job has waited, and
 * then it never runs. It gets 0 if no such job waits. After an error the job may still wait, so repeat the call.
 *
 * ECONFLICT: the job is on its way into the queue. EBUSY: a transaction is open in a scheduling topic. EUNSUPPORTED: that topic's
 * leader, or the server of a shared directory, needs an upgrade. chronik_jobqueue_cancel_sync works in these three cases.
 * EUNKNOWNTOPIC: a deleted scheduling topic may have the job, and a restore would bring it back. */
CHRONIK_API int chronik_jobqueue_unschedule_sync(chronik_jobqueue *jobqueue, const char *id, chronik_error *err,
                                                 int *ret_cancelled);

/* Finds the scheduled job with this id, in the first topic that has one. The caller frees `*ret_event`, whose type is
 * CHRONIK_EVENT_FOUND. chronik_event_record reads the job from it, or returns 0 if none waits. The record's key is the id, and
 * its timestamp is the due time. EBUSY and EUNSUPPORTED are those of chronik_jobqueue_unschedule_sync. */
CHRONIK_API int chronik_jobqueue_find_scheduled_sync(chronik_jobqueue *jobqueue, const char *id, chronik_error *err,
                                                     chronik_event **ret_event);

/* Lists a page of scheduled jobs by topic and then by due time, in the same kind of event. It has up to `limit` jobs, from 1
 * to 100, and ends early at 4 MiB, or with its topic. `after` is NULL for the first page, and else the
 * chronik_jobqueue_next_page of the page before.
 *
 * EINVAL: the limit or `after` is wrong. EUNSUPPORTED: as above; such a leader gives only the first page. */
CHRONIK_API int chronik_jobqueue_list_scheduled_sync(chronik_jobqueue *jobqueue, const char *after, size_t limit,
                                                     chronik_error *err, chronik_event **ret_event);

/* Returns the `after` of the next page, or NULL if this page is the last. The text is borrowed from the event. */
CHRONIK_API const char *chronik_jobqueue_next_page(const chronik_event *page);

enum {
    CHRONIK_SCHEDULED_WAITING = 1, /* for its due time */
    CHRONIK_SCHEDULED_COPYING = 2, /* it is on its way into the queue */
    CHRONIK_SCHEDULED_REFUSED = 3  /* by the queue, for its size or content. It is tried again every minute */
};

/* Returns the state of the job that chronik_event_record has read last from such an event, or 0 before the first. */
CHRONIK_API int chronik_jobqueue_scheduled_state(const chronik_event *page);

/* Counts the scheduled jobs that have not reached the queue. chronik_jobqueue_count_sync leaves them out. */
CHRONIK_API int chronik_jobqueue_count_scheduled_sync(chronik_jobqueue *jobqueue, chronik_error *err,
                                                      int64_t *ret_count);

/* ---- workers ----------------------------------------------------------------------------------------------------
 * A worker takes one job for each thread that waits, and no more. Its threads share their fsyncs. During a job's last
 * two attempts it takes no other job, so a job that crashes the process spares its neighbours.
 * With a max.poll.records above 1, it locks so many jobs ahead, and runs none alone. */

typedef struct chronik_worker chronik_worker;

/* One attempt at a job. The worker owns it until you pass it back. Later releases may append members. */
typedef struct chronik_attempt {
    const chronik_record *record;
    int32_t partition;
    int32_t deliveries;         /* 1 at the first attempt */
    chronik_consumer *consumer; /* only for chronik_consumer_ack, _explain and _pass_on */
    chronik_event *event;       /* only for the same functions */
} chronik_attempt;

/* For `how`: there is no job, or you have acknowledged it with one of those functions. A job without any
 * acknowledgement counts as failed: it loses an attempt, and runs again. */
enum { CHRONIK_ACK_NONE = 0 };

/* Creates a worker, and returns at once. Its first poll stores the settings that the open has named. ENOMEM. */
CHRONIK_API int chronik_worker_new(chronik_jobqueue *jobqueue, chronik_error *err, chronik_worker **ret_worker);

/* Stops the worker gracefully, and returns at once. It wakes the threads that wait in chronik_worker_next_sync. From then
 * on, that function still finishes its attempt, but returns ECANCELED instead of waiting for another job. Running jobs
 * are not disturbed. Any thread may call this, but no signal handler. NULL-safe. */
CHRONIK_API void chronik_worker_stop(chronik_worker *worker);

/* Frees the worker and its attempts, once no thread uses them. Unfinished jobs run again. NULL-safe. */
CHRONIK_API void chronik_worker_free(chronik_worker *worker);

/* Says why an attempt has failed, as chronik_consumer_explain does. Call it before you release or reject the attempt. If
 * the job dies of that, its dead letter has the reason. A failure only loses the reason. NULL-safe. */
CHRONIK_API void chronik_worker_explain(chronik_worker *worker, const chronik_attempt *attempt, const char *reason);

/* Finishes `*attempt` as chronik_worker_finish_sync does, and takes the next job. One fsync covers both.
 *
 * Returns 1, and sets `*attempt`. Returns 0 if no job comes within `timeout_ms`; 0 only looks, and -1 waits for ever.
 * A write under way may outlast the timeout.
 *
 * EAGAIN: there is an outage, or a finished job may run again. Log the text, and call again; the worker paces its
 * retries. ECANCELED: chronik_worker_stop was called. No retry helps after any other error, such as ESHUTDOWN or EINVALIDCONFIG. */
CHRONIK_API int chronik_worker_next_sync(chronik_worker *worker, const chronik_attempt **attempt, int how,
                                         int timeout_ms, chronik_error *err);

/* Acknowledges `*attempt`, waits for the fsync, and sets it to NULL. It does nothing if that is NULL already.
 * `how` is CHRONIK_ACK_ACCEPT, _RELEASE, _REJECT, _RETURN or _NONE.
 *
 * EAGAIN: the attempt has ended, but the job may run again. Log the text. EINVAL, EFORKED: nothing has changed. */
CHRONIK_API int chronik_worker_finish_sync(chronik_worker *worker, const chronik_attempt **attempt, int how,
                                           chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
