/* chronik/jobs.h: a durable job queue, with retries, delays and dead letters.
 *
 *     const char *settings[] = {"group.protocol", "share", "share.redelivery.delay.ms", "10000",
 *                               "errors.deadletterqueue.topic.name", "dlq.jobs",
 *                               "errors.deadletterqueue.copy.record.enable", "true", NULL};
 *     chronik_consumer_new(node, "workers", settings, &err, &consumer);
 *     chronik_consumer_subscribe(consumer, "jobs", -1, CHRONIK_OFFSET_START, &err);
 *     for (;;) {
 *         int rc = chronik_consumer_poll_sync(consumer, -1, &err, &event);
 *         if (rc < 0) fprintf(stderr, "%s\n", err.text);
 *         if (rc == CHRONIK_ERECORDSTATE) continue;
 *         if (rc != 1) break;
 *         while ((rc = chronik_event_record(event, &job)) == 1) {
 *             int how = work(&job) ? CHRONIK_ACK_ACCEPT : CHRONIK_ACK_RELEASE;
 *             chronik_consumer_ack(consumer, event, job.offset, how, -1, &err);
 *         }
 *         if (rc < 0) fprintf(stderr, "a job cannot be read: %s\n", chronik_strerror(rc));
 *         chronik_event_free(event);
 *     }
 *
 * A job is a record of any topic. A worker is a consumer in a share group, on any node of a cluster. Each job is
 * locked for one worker at a time, and is delivered at least once. chronik-queues(7) describes the group's options.
 * The topic's retention also deletes unfinished jobs, unless its option retention.group names the group. A deleted topic
 * takes its jobs with it, and their acknowledgements have no effect. chronik/jobqueue.h has safe defaults.
 *
 * Set a delay, as above: without one, a short outage uses up a job's five attempts. The job then becomes a dead letter,
 * by default in the topic dlq.GROUP. A missing topic for dead letters is created, and keeps them for ever.
 *
 * A job's time (share.record.lock.duration.ms, 30 s) begins when chronik_event_record returns it. Until then the worker
 * renews its lock. If the program takes no job from an event for that time, the waiting jobs go back to the queue, and
 * lose no attempt. With the setting lock.renew.ms (0), the worker goes on renewing a returned job's lock for so long,
 * while its event exists and the group allows renewals; -1 means until the job is acknowledged.
 *
 * The functions of chronik/node.h differ for a worker:
 *  - chronik_consumer_new takes max.poll.records (100), fetch.max.bytes, max.poll.interval.ms, client.id, lock.renew.ms,
 *    and the group's options share.* and errors.*. The first poll stores these options, or answers EINVALIDCONFIG.
 *    isolation.level stands for share.isolation.level. If the group lacks that option, the first poll stores
 *    read_committed, so the jobs of aborted transactions do not run.
 *  - chronik_consumer_subscribe takes partition -1, and CHRONIK_OFFSET_START or _END, the same for all topics. The
 *    offset is the start of a new group, unless the group has the option share.auto.offset.reset.
 *  - chronik_consumer_poll gives only FETCHED events. It first syncs the earlier acknowledgements and the jobs' delivery
 *    counts, even beyond its timeout. With CHRONIK_UNTIL_END, it is empty if all unfinished jobs are locked or delayed.
 *    A timeout of 0 does the same, but looks for 100 ms at most. Only CHRONIK_UNTIL_END also waits for scheduled jobs
 *    that are due.
 *  - chronik_consumer_commit syncs the earlier acknowledgements. It fails if one has failed since the last commit. A
 *    poll before it reports the failure too, unless chronik_consumer_ack has. ERECORDSTATE: the lock had expired, or the
 *    leader had changed. After any such error, the job may come again, and the worker can go on.
 *  - chronik_event_free gives back the jobs that chronik_event_record has not returned. They lose no attempt. A returned
 *    job without an acknowledgement is released by the next poll, or after a quarter of its lock's time. A worker may
 *    hold several events, and give them to other threads.
 *  - chronik_consumer_free gives back the jobs of all its events, which then give no more. The attempt of a returned job
 *    that is not released yet is excused, 15 times for each job. So release a job that has failed. The call waits for
 *    no sync, so commit first.
 *  - After chronik_node_stop or chronik_node_free, the jobs of the remaining events and workers lose no attempt, however
 *    often that happens. A stop gives them at least 2 s to reach their leaders, whatever its deadline.
 *  - chronik_consumer_seek and chronik_producer_new answer EINVAL. chronik_event_data gives NULL. */
#ifndef CHRONIK_JOBS_H
#define CHRONIK_JOBS_H

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    CHRONIK_ACK_ACCEPT = 1,  /* the job is done */
    CHRONIK_ACK_RELEASE = 2, /* this attempt has failed; after the last one, the job is given up */
    CHRONIK_ACK_REJECT = 3,  /* the job is given up: it goes to the dead letters */
    CHRONIK_ACK_RENEW = 4,   /* the work goes on, and the lock's time begins anew */
    CHRONIK_ACK_RETURN = 5   /* the job has not failed, but the worker ends: it comes again, and loses no attempt */
};

/* Returns the delivery count of the job that chronik_event_record returned last; 1 at its first attempt. 0: there is no such
 * job. The count includes attempts that are excused after a crash, a close or a change of the leader, so it may pass the
 * group's limit. For the thread that reads the event. */
CHRONIK_API int chronik_event_deliveries(const chronik_event *event);

/* Acknowledges a job that chronik_event_record has returned. Returns at once, on any thread. A RENEW is sent at once;
 * the others go with the next poll or commit, or after a second at most.
 * how: CHRONIK_ACK_…. delay_ms: -1, or for a RELEASE a wait of up to a day, which replaces the group's delay.
 *
 * EINVAL: a wrong argument, or the event has not given this offset to this consumer. ERECORDSTATE: the job is
 * acknowledged already, or its lock has expired; the worker can go on. ESHUTDOWN: the node stops. */
CHRONIK_API int chronik_consumer_ack(chronik_consumer *consumer, chronik_event *event, int64_t offset, int how,
                                     int64_t delay_ms, chronik_error *err);

/* Says why a job has failed. Call it before the job's RELEASE or REJECT. If that gives the job up, its dead letter has
 * the reason in the header __dlq.errors.reason; chronik-queues(7) says when it is left out. The text is copied, and
 * replaces an earlier one. Above 4 KiB, its middle is cut out. Any thread.
 *
 * Returns the errors of chronik_consumer_ack, or ENOMEM. After any of these, acknowledge the job as usual. */
CHRONIK_API int chronik_consumer_explain(chronik_consumer *consumer, chronik_event *event, int64_t offset,
                                         const char *reason, chronik_error *err);

/* Produces a job's output as chronik_produce does with partition -1, and then accepts the job. A crash may double the
 * output, and never loses it. The next poll or commit waits for both. The job's event may be freed at once.
 *
 * The PRODUCED event has the output's result. If the output is refused, the job is open again: acknowledge it, or free
 * its event. Also returns the errors of chronik_consumer_ack. */
CHRONIK_API int chronik_consumer_pass_on(chronik_consumer *consumer, chronik_event *event, int64_t offset,
                                         const char *topic, const chronik_record *records, size_t record_count,
                                         chronik_queue *queue, void *opaque);
/* Calls chronik_consumer_pass_on, and waits for the output's result. */
CHRONIK_API int chronik_consumer_pass_on_sync(chronik_consumer *consumer, chronik_event *event, int64_t offset,
                                              const char *topic, const chronik_record *records, size_t record_count,
                                              chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
