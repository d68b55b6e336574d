/* A queue's scheduled jobs, which wait in the scheduling topic NAME.scheduled.
 *
 * Another client's write may create that topic as an ordinary one, where a job would stay for ever. So each call checks the
 * topic first. A write names partition 0, and so creates nothing. */
#include <stdio.h>
#include <stdlib.h>

#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/queue_calls.h"
#include "node/jobqueue/describe.h"
#include "node/jobqueue/queue.h"
#include "platform/base/cancel.h"
#include "platform/base/due.h"
#include "platform/base/error.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "replication/meta/schedule_topic.h"

enum { COPY_HEADERS_BYTES = 512 }; /* that the scheduler adds to a job, at most */

/* Returns EUNKNOWNTOPIC if the topic is missing. */
static int check_topic(const chronik_jobqueue *q, chronik_error *err) {
    chronik_event *topic = NULL;
    int rc = chronik_topic_describe_sync(q->node, q->scheduled, err, &topic);

    if (!rc && strcmp(cnk_jobqueue_value(topic, CNK_SCHEDULE_TARGET), q->name) != 0)
        rc =
            cnk_error(err, CHRONIK_EINVAL, 0,
                      "the existing topic %s lacks " CNK_SCHEDULE_TARGET "=%s, so its jobs would never run. Delete it, "
                      "and schedule the job again",
                      q->scheduled, q->name);

    chronik_event_free(topic);
    return rc;
}

/* The limit refuses a job now that the queue would refuse when it is due. */
static int create_topic(const chronik_jobqueue *q, chronik_error *err) {
    chronik_event *jobs = NULL;
    int rc = chronik_topic_describe_sync(q->node, q->name, err, &jobs);
    if (rc) return rc;

    const long long most = strtoll(cnk_jobqueue_value(jobs, "max.message.bytes"), NULL, 10);
    char bytes[24];
    snprintf(bytes, sizeof bytes, "%lld", most > 2LL * COPY_HEADERS_BYTES ? most - COPY_HEADERS_BYTES : most);
    chronik_event_free(jobs);

    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.partitions = 1;
    options.settings = (const char *const[]){CNK_SCHEDULE_TARGET, q->name, "max.message.bytes", bytes, NULL};
    rc = chronik_topic_create_sync(q->node, q->scheduled, &options, &why);

    if (rc == CHRONIK_EINVALIDCONFIG) /* an earlier release does not know the option */
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "cannot schedule jobs. Upgrade all nodes, or the shared directory's server: %s", why.text);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

static int find_topic(const chronik_jobqueue *q, bool creates, chronik_error *err) {
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do {
        rc = check_topic(q, err);
        if (rc == CHRONIK_EUNKNOWNTOPIC && creates) rc = create_topic(q, err);
    } while (cnk_jobqueue_retries(rc, began_ns));
    return rc;
}

static int check_job(const chronik_record *job, const char *id, chronik_error *err) {
    if (id && !id[0]) return cnk_error(err, CHRONIK_EINVAL, 0, "a job's id must not be empty. Leave it out instead");
    if (!job->value) return cnk_error(err, CHRONIK_EINVAL, 0, "a scheduled job needs a value, which may be empty");

    if (job->key && (!id || job->key_len != strlen(id) || memcmp(job->key, id, job->key_len) != 0))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a scheduled job's key is its id, and a later job with that id replaces it. Leave the key "
                         "out, or give it as the id");
    return 0;
}

int chronik_jobqueue_schedule_sync(chronik_jobqueue *q, const chronik_record *job, int64_t due_ms, const char *id,
                                   chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!q || !job) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and job must not be NULL");

    chronik_record record;
    if (!cnk_record_take(job, 0, &record))
        return cnk_error(err, CHRONIK_EINVAL, 0, "initialize the job with CHRONIK_RECORD_INIT");
    if (check_job(&record, id, err) || cnk_due_check(due_ms, cnk_wall_ms(), err)) return CHRONIK_EINVAL;

    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = find_topic(q, true, &why);
    if (rc) return cnk_error_because(err, rc, &why);

    record.timestamp_ms = due_ms;
    record.key = id;
    record.key_len = id ? strlen(id) : 0;
    return chronik_produce_sync(q->node, q->scheduled, 0, &record, 1, err, NULL);
}

int chronik_jobqueue_cancel_sync(chronik_jobqueue *q, const char *id, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!q || !id || !id[0]) return cnk_error(err, CHRONIK_EINVAL, 0, "a cancel needs a queue, and a job's id");

    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = find_topic(q, false, &why);
    if (rc) return rc == CHRONIK_EUNKNOWNTOPIC ? 0 : cnk_error_because(err, rc, &why);

    chronik_record tombstone = CHRONIK_RECORD_INIT;
    tombstone.key = id;
    tombstone.key_len = strlen(id);
    return chronik_produce_sync(q->node, q->scheduled, 0, &tombstone, 1, err, NULL);
}

static int count(const chronik_jobqueue *q, chronik_error *err, int64_t *ret_count) {
    chronik_queue *waiter;
    chronik_event *event = NULL;
    int rc = check_topic(q, err);
    if (!rc) rc = cnk_queue_new_waiter(err, &waiter);
    if (!rc) rc = cnk_client_await(waiter, cnk_client_schedule_count(q->node, q->scheduled, waiter, NULL), err, &event);
    if (rc && rc != CHRONIK_EUNKNOWNTOPIC) return rc;

    *ret_count = event ? event->a : 0;
    chronik_event_free(event);
    return 0;
}

int chronik_jobqueue_count_scheduled_sync(chronik_jobqueue *q, chronik_error *err, int64_t *ret_count) {
    CNK_DEFER_CANCEL();
    if (!q || !ret_count) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and ret_count must not be NULL");

    chronik_error why = CHRONIK_ERROR_INIT;
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do rc = count(q, &why, ret_count);
    while (cnk_jobqueue_retries(rc, began_ns));
    return rc ? cnk_error_because(err, rc, &why) : 0;
}
