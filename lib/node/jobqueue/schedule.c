/* A queue's scheduled jobs, which wait in the scheduling topic NAME.scheduled. Other topics may schedule for the queue too, so
 * cancels, lookups, lists and counts go on to those, in the order of their names.
 *
 * Another client's write may create that topic as an ordinary one, where a job would stay for ever. So each call checks the
 * topic first. A write names partition 0, and so creates nothing. */
#include <stdio.h>
#include <stdlib.h>

#include <chronik/admin.h>

#include "broker/schedule/page.h"
#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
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
static int check_topic(const chronik_jobqueue *q, const char *name, chronik_error *err) {
    chronik_event *topic = NULL;
    int rc = chronik_topic_describe_sync(q->node, name, err, &topic);

    if (!rc && strcmp(cnk_jobqueue_value(topic, CNK_SCHEDULE_TARGET), q->name) != 0)
        rc =
            cnk_error(err, CHRONIK_EINVAL, 0,
                      "the existing topic %s lacks " CNK_SCHEDULE_TARGET "=%s, so its jobs would never run. Delete it, "
                      "and schedule the job again",
                      name, q->name);

    chronik_event_free(topic);
    return rc;
}

static int limit_of(const chronik_jobqueue *q, const char *name, chronik_error *err, long long *ret_bytes) {
    chronik_event *topic = NULL;
    const int rc = chronik_topic_describe_sync(q->node, name, err, &topic);
    if (!rc) *ret_bytes = strtoll(cnk_jobqueue_value(topic, "max.message.bytes"), NULL, 10);

    chronik_event_free(topic);
    return rc;
}

/* This limit refuses a job now that the queue would refuse when it is due. */
static int wanted_limit(const chronik_jobqueue *q, chronik_error *err, long long *ret_bytes) {
    const int rc = limit_of(q, q->name, err, ret_bytes);
    if (!rc && *ret_bytes > 2LL * COPY_HEADERS_BYTES) *ret_bytes -= COPY_HEADERS_BYTES;
    return rc;
}

/* Follows a raised limit of the queue. After a failure, the next write reports the old limit. */
static void raise_limit(const chronik_jobqueue *q) {
    long long wanted = 0, present = 0;
    if (wanted_limit(q, NULL, &wanted) || limit_of(q, q->scheduled, NULL, &present) || present >= wanted) return;

    char bytes[24];
    snprintf(bytes, sizeof bytes, "%lld", wanted);
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = (const char *const[]){"max.message.bytes", bytes, NULL};
    (void)chronik_topic_alter_sync(q->node, q->scheduled, &options, NULL);
}

static int create_topic(const chronik_jobqueue *q, chronik_error *err) {
    long long most = 0;
    int rc = wanted_limit(q, err, &most);
    if (rc) return rc;

    char bytes[24];
    snprintf(bytes, sizeof bytes, "%lld", most);

    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.partitions = 1;
    options.settings = (const char *const[]){CNK_SCHEDULE_TARGET, q->name, "max.message.bytes", bytes, NULL};
    return chronik_topic_create_sync(q->node, q->scheduled, &options, err);
}

static int find_topic(const chronik_jobqueue *q, bool creates, chronik_error *err) {
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do {
        rc = check_topic(q, q->scheduled, err);
        if (rc == CHRONIK_EUNKNOWNTOPIC && creates) rc = create_topic(q, err);
    } while (cnk_jobqueue_retries(rc, began_ns));
    return rc;
}

static int check_job(const chronik_record *job, const char *id, chronik_error *err) {
    if (id && !id[0]) return cnk_error(err, CHRONIK_EINVAL, 0, "a job's id must not be empty. Leave it out instead");
    if (!job->value) return cnk_error(err, CHRONIK_EINVAL, 0, "a scheduled job needs a value, which may be empty");
    return 0;
}

static bool has_own_key(const chronik_record *job, const char *id) {
    return job->key && (!id || job->key_len != strlen(id) || memcmp(job->key, id, job->key_len) != 0);
}

static int check_order(const chronik_jobqueue *q, chronik_error *err) {
    chronik_event *topic = NULL;
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do rc = chronik_topic_describe_sync(q->node, q->name, err, &topic);
    while (cnk_jobqueue_retries(rc, began_ns));

    if (!rc && !cnk_jobqueue_is_ordered(topic))
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "a scheduled job's key is its id, and a later job with that id replaces it. Leave the key "
                       "out, or give it as the id. Only a queue with share.order=key keeps them apart");

    chronik_event_free(topic);
    return rc;
}

/* Gives the job a last header with its key (Y23). The caller frees `*ret_headers`. */
static int add_key_header(chronik_record *job, chronik_error *err, chronik_header **ret_headers) {
    if (job->header_count > INT32_MAX || (job->header_count > 0 && !job->headers))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the job's headers do not match their count");

    chronik_header *headers = cnk_calloc(job->header_count + 1, sizeof *headers);
    if (!headers) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    for (size_t i = 0; i < job->header_count; i++) headers[i] = job->headers[i];
    headers[job->header_count++] = (chronik_header){.name = CNK_SCHEDULE_HEADER_KEY,
                                                    .name_len = strlen(CNK_SCHEDULE_HEADER_KEY),
                                                    .value = job->key,
                                                    .value_len = job->key_len};
    job->headers = *ret_headers = headers;
    return 0;
}

static int produce(const chronik_jobqueue *q, const chronik_record *record, chronik_error *err) {
    const int rc = chronik_produce_sync(q->node, q->scheduled, 0, record, 1, err, NULL);
    if (rc != CHRONIK_EMESSAGETOOLARGE) return rc;

    raise_limit(q);
    return chronik_produce_sync(q->node, q->scheduled, 0, record, 1, err, NULL);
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
    chronik_header *headers = NULL;
    int rc = 0;
    if (has_own_key(&record, id)) {
        rc = check_order(q, &why);
        if (!rc) rc = add_key_header(&record, &why, &headers);
    }

    record.timestamp_ms = due_ms;
    record.key = id;
    record.key_len = id ? strlen(id) : 0;
    if (!rc) rc = find_topic(q, true, &why);
    if (!rc) rc = produce(q, &record, &why);

    cnk_free(headers);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

typedef struct topic_name {
    char text[CNK_TOPIC_NAME_MAX + 1];
} topic_name;

static topic_name own_topic(const chronik_jobqueue *q) {
    topic_name own;
    snprintf(own.text, sizeof own.text, "%s", q->scheduled);
    return own;
}

/* Moves on to the queue's next scheduling topic, or returns CNK_DONE. It fails while a deleted one can be restored, since no
 * answer is complete then. A server of 0.1.6 names no topics. */
static int next_topic(const chronik_jobqueue *q, topic_name *topic, chronik_error *err) {
    if (strcmp(topic->text, q->scheduled) == 0) topic->text[0] = '\0';

    do {
        chronik_error why = CHRONIK_ERROR_INIT;
        chronik_event *event = NULL;
        chronik_queue *waiter;
        int rc = cnk_queue_new_waiter(&why, &waiter);
        if (!rc)
            rc = cnk_client_await(waiter, cnk_client_schedule_topic(q->node, q->name, topic->text, waiter, NULL), &why,
                                  &event);
        if (rc) return rc == CHRONIK_EUNSUPPORTED ? CNK_DONE : cnk_error_because(err, rc, &why);

        const bool is_restorable = event->a == CNK_SCHEDULE_RESTORABLE;
        snprintf(topic->text, sizeof topic->text, "%s", event->text ? event->text : "");
        chronik_event_free(event);

        if (is_restorable)
            return cnk_error(err, CHRONIK_EUNKNOWNTOPIC, 0,
                             "jobs may wait in the deleted topic %s, and a restore would bring them back. Restore it "
                             "and try again, or purge it",
                             topic->text);
    } while (strcmp(topic->text, q->scheduled) == 0);
    return topic->text[0] ? 0 : CNK_DONE;
}

static int ask_scheduler(const chronik_jobqueue *q, const char *topic, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *waiter;
    const int rc = cnk_queue_new_waiter(err, &waiter);
    if (rc) return rc;
    return cnk_client_await(waiter, cnk_client_schedule_count(q->node, topic, waiter, NULL), err, ret_event);
}

/* A restore of a deleted topic would bring the job back. Returns 0 if the topic exists after all, and CNK_DONE if no job can wait. */
static int check_missing(const chronik_jobqueue *q, chronik_error *err) {
    chronik_event *event = NULL;
    const int rc = ask_scheduler(q, q->scheduled, err, &event);
    const bool is_restorable = !rc && event->a == CNK_SCHEDULE_RESTORABLE;
    chronik_event_free(event);

    if (rc == CHRONIK_EUNKNOWNTOPIC) return CNK_DONE;
    if (!is_restorable) return rc;
    return cnk_error(err, CHRONIK_EUNKNOWNTOPIC, 0,
                     "the job is not cancelled: topic %s is deleted, and a restore would bring its jobs back. Restore "
                     "it and cancel again, or purge it",
                     q->scheduled);
}

int chronik_jobqueue_cancel_sync(chronik_jobqueue *q, const char *id, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!q || !id || !id[0]) return cnk_error(err, CHRONIK_EINVAL, 0, "a cancel needs a queue, and a job's id");

    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = find_topic(q, false, &why);
    if (rc == CHRONIK_EUNKNOWNTOPIC) rc = check_missing(q, &why);
    if (rc < 0) return cnk_error_because(err, rc, &why);

    chronik_record tombstone = CHRONIK_RECORD_INIT;
    tombstone.key = id;
    tombstone.key_len = strlen(id);

    topic_name topic = own_topic(q);
    if (rc == CNK_DONE) rc = next_topic(q, &topic, err);
    while (!rc) {
        rc = chronik_produce_sync(q->node, topic.text, 0, &tombstone, 1, err, NULL);
        if (!rc) rc = next_topic(q, &topic, err);
    }
    return rc == CNK_DONE ? 0 : rc;
}

/* ---- lookups and lists ---------------------------------------------------------------------------------------------- */

typedef struct question {
    const char *topic, *id, *after;
    size_t limit; /* 0: a cancel */
} question;

static int ask_once(const chronik_jobqueue *q, const question *asked, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *waiter;
    int rc = check_topic(q, asked->topic, err);
    if (!rc || rc == CHRONIK_EUNKNOWNTOPIC) rc = cnk_queue_new_waiter(err, &waiter);
    if (rc) return rc;

    rc = asked->limit > 0
             ? cnk_client_schedule_list(q->node, asked->topic, asked->id, asked->after, asked->limit, waiter, NULL)
             : cnk_client_schedule_cancel(q->node, asked->topic, asked->id, waiter, NULL);
    return cnk_client_await(waiter, rc, err, ret_event);
}

/* A cancel with an open outcome is not repeated, since the next try would deny the job. */
static int ask(const chronik_jobqueue *q, const question *asked, chronik_error *err, chronik_event **ret_event) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do rc = ask_once(q, asked, &why, ret_event);
    while (rc != CHRONIK_EBUSY && (asked->limit > 0 || rc == CHRONIK_ENOTLEADER || rc == CHRONIK_ELEADERUNAVAILABLE) &&
           cnk_jobqueue_retries(rc, began_ns));

    if (rc == CHRONIK_EUNSUPPORTED && cnk_proxy_of_node(q->node)) return cnk_error(err, rc, 0, CNK_JOBQUEUE_OLD_SERVER);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

int chronik_jobqueue_unschedule_sync(chronik_jobqueue *q, const char *id, chronik_error *err, int *ret_cancelled) {
    CNK_DEFER_CANCEL();
    if (!q || !id || !id[0] || !ret_cancelled)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a cancel needs a queue, a job's id, and ret_cancelled");

    topic_name topic = own_topic(q);
    bool has_waited = false;
    int rc;
    do {
        chronik_event *event = NULL;
        rc = ask(q, &(question){.topic = topic.text, .id = id}, err, &event);
        has_waited |= !rc && event->a > 0;
        chronik_event_free(event);

        if (!rc) rc = next_topic(q, &topic, err);
    } while (!rc);

    if (rc != CNK_DONE) return rc;
    *ret_cancelled = has_waited;
    return 0;
}

/* The cursor of another topic than NAME.scheduled is TOPIC/CURSOR, or TOPIC/ at its start. */
static int set_cursor(chronik_event *page, const char *topic, const char *cursor, chronik_error *err) {
    char text[sizeof(topic_name) + CNK_SCHEDULE_CURSOR_SIZE];
    snprintf(text, sizeof text, "%s/%s", topic, cursor);

    const char *kept = cnk_call_text(cnk_call_of(page), text, strlen(text));
    if (!kept) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    page->text = kept;
    return 0;
}

/* Asks the topics from this one on, until one has jobs. */
static int first_page(const chronik_jobqueue *q, topic_name topic, question asked, chronik_error *err,
                      chronik_event **ret_event) {
    for (;; asked.after = NULL) {
        chronik_event *page = NULL;
        asked.topic = topic.text;
        int rc = ask(q, &asked, err, &page);
        if (rc) return rc;

        topic_name next = topic;
        const bool is_empty = cnk_call_of(page)->u.request.hit_count == 0;
        rc = asked.id && !is_empty ? CNK_DONE : next_topic(q, &next, err);
        if (!rc && is_empty) {
            chronik_event_free(page);
            topic = next;
            continue;
        }

        const char *cursor = chronik_jobqueue_next_page(page);
        if (!rc && !cursor)
            rc = set_cursor(page, next.text, "", err);
        else if (rc >= 0 && cursor && strcmp(topic.text, q->scheduled) != 0)
            rc = set_cursor(page, topic.text, cursor, err);

        if (rc < 0) {
            chronik_event_free(page);
            return rc;
        }
        *ret_event = page;
        return 0;
    }
}

int chronik_jobqueue_find_scheduled_sync(chronik_jobqueue *q, const char *id, chronik_error *err,
                                         chronik_event **ret_event) {
    CNK_DEFER_CANCEL();
    if (!q || !id || !id[0] || !ret_event)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a lookup needs a queue, a job's id, and ret_event");
    return first_page(q, own_topic(q), (question){.id = id, .limit = 1}, err, ret_event);
}

int chronik_jobqueue_list_scheduled_sync(chronik_jobqueue *q, const char *after, size_t limit, chronik_error *err,
                                         chronik_event **ret_event) {
    CNK_DEFER_CANCEL();
    if (!q || !ret_event) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and ret_event must not be NULL");
    if (limit < 1 || limit > CNK_SCHEDULE_LIST_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a page's limit must be from 1 to %d", CNK_SCHEDULE_LIST_MAX);

    topic_name topic = own_topic(q);
    const char *slash = after ? strchr(after, '/') : NULL;
    if (slash && slash > after && slash - after <= CNK_TOPIC_NAME_MAX) {
        snprintf(topic.text, sizeof topic.text, "%.*s", (int)(slash - after), after);
        after = slash[1] ? slash + 1 : NULL;
    }
    if (after && !cnk_schedule_cursor_read(after, &(cnk_schedule_cursor){0}))
        return cnk_error(err, CHRONIK_EINVAL, 0, "`after` must be the cursor that an earlier page has given");

    return first_page(q, topic, (question){.after = after, .limit = limit}, err, ret_event);
}

const char *chronik_jobqueue_next_page(const chronik_event *page) {
    return page && page->type == CHRONIK_EVENT_FOUND && !page->error && page->text[0] ? page->text : NULL;
}

int chronik_jobqueue_scheduled_state(const chronik_event *page) {
    const client_call *call = page && page->type == CHRONIK_EVENT_FOUND ? cnk_call_of(page) : NULL;
    return call && call->hit_row && call->hit_row->start > 0 ? (int)call->hit_row->start : 0;
}

/* ---- counts --------------------------------------------------------------------------------------------------------- */

static int add_count(const chronik_jobqueue *q, const char *topic, chronik_error *err, int64_t *count) {
    chronik_event *event = NULL;
    int rc = check_topic(q, topic, err);
    if (!rc) rc = ask_scheduler(q, topic, err, &event);
    if (rc && rc != CHRONIK_EUNKNOWNTOPIC) return rc;

    *count += event && event->a > 0 ? event->a : 0;
    chronik_event_free(event);
    return 0;
}

void cnk_jobqueue_schedule_trouble(const chronik_jobqueue *q, char *trouble, size_t size) {
    chronik_event *event = NULL;
    if (check_topic(q, q->scheduled, NULL) || ask_scheduler(q, q->scheduled, NULL, &event)) return;

    const char *blocked = chronik_event_text(event);
    if (event->b > 0)
        snprintf(trouble, size,
                 "the queue refuses %lld of the due jobs in %s, for their size or content. 'chronik-ctl check' gives "
                 "the reason. Change the queue's options, or cancel the jobs",
                 (long long)event->b, q->scheduled);
    else if (blocked[0])
        snprintf(trouble, size, "due jobs stay in %s: %s", q->scheduled, blocked);

    chronik_event_free(event);
}

int chronik_jobqueue_count_scheduled_sync(chronik_jobqueue *q, chronik_error *err, int64_t *ret_count) {
    CNK_DEFER_CANCEL();
    if (!q || !ret_count) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and ret_count must not be NULL");

    chronik_error why = CHRONIK_ERROR_INIT;
    const uint64_t began_ns = cnk_posix_now_ns();
    topic_name topic = own_topic(q);
    int64_t count = 0;
    int rc;
    do {
        do rc = add_count(q, topic.text, &why, &count);
        while (cnk_jobqueue_retries(rc, began_ns));
        if (!rc) rc = next_topic(q, &topic, &why);
    } while (!rc);

    if (rc != CNK_DONE) return cnk_error_because(err, rc, &why);
    *ret_count = count;
    return 0;
}
