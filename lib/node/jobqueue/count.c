/* Counts a queue's jobs from the descriptions of its two topics, its group, and the group of its retries. */
#include <stdio.h>
#include <stdlib.h>

#include "node/client/call.h"
#include "node/client/proxy.h"
#include "node/jobqueue/describe.h"
#include "node/jobqueue/queue.h"
#include "node/runtime/state.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/io/posix.h"
#include "replication/meta/group_config.h"

typedef int describer(chronik_node *node, const char *name, chronik_error *err, chronik_event **ret_event);

/* A missing group leaves `*event` NULL. The caller frees it, also after an error. */
static int describe_whole(const chronik_jobqueue *q, describer *describe, const char *name, chronik_error *err,
                          chronik_event **event) {
    const int rc = describe(q->node, name, err, event);
    if (rc) return rc == CHRONIK_EGROUPNOTFOUND ? 0 : rc;

    chronik_event *e = *event;
    while (chronik_event_missing(e) && chronik_event_next_partition(e))
        if (e->error)
            return cnk_error(err, e->error, 0, "%s/%d is missing: %s", chronik_event_topic(e),
                             chronik_event_partition(e), e->text);
    return 0;
}

/* Returns the group's offset in the topic's partition at hand, or -1. */
static int64_t offset_of(const chronik_event *group, const chronik_event *topic) {
    const client_call *call = group ? cnk_call_of(group) : NULL;

    for (size_t i = 0; call && i < call->row_count; i++) {
        const client_row *row = &call->rows[i];
        if (row->partition == chronik_event_partition(topic) && strcmp(row->topic, chronik_event_topic(topic)) == 0)
            return row->offset;
    }
    return -1;
}

static int64_t figure(const chronik_event *group, const char *name) {
    return strtoll(cnk_jobqueue_value(group, name), NULL, 10);
}

/* The group's figures lack the partitions in which it has not begun. */
static void count_unfinished(const chronik_event *group, chronik_event *jobs, chronik_jobqueue_counts *counts) {
    counts->waiting = figure(group, "waiting");
    counts->running = figure(group, "locked");
    counts->behind = figure(group, "behind");
    counts->stopped = figure(group, "stopped");
    counts->delayed = figure(group, "delayed") + figure(group, "archiving") - counts->stopped;
    snprintf(counts->trouble, sizeof counts->trouble, "%s", cnk_jobqueue_value(group, "trouble"));

    while (chronik_event_next_partition(jobs))
        if (offset_of(group, jobs) < 0)
            counts->waiting += chronik_event_end_offset(jobs) - chronik_event_start_offset(jobs);
}

static int64_t count_dead(const chronik_event *retries, chronik_event *letters) {
    int64_t dead = 0;

    while (letters && chronik_event_next_partition(letters)) {
        const int64_t start = chronik_event_start_offset(letters), end = chronik_event_end_offset(letters);
        const int64_t retried = offset_of(retries, letters);
        dead += end - (retried > start && retried <= end ? retried : start);
    }
    return dead;
}

static void warn_of_letters_in(chronik_jobqueue *q, const char *name, const char *counted,
                               const chronik_event *retries) {
    if (!name[0] || strcmp(name, counted) == 0 || q->has_warned) return;

    chronik_event *letters = NULL;
    const int rc = describe_whole(q, chronik_topic_describe_sync, name, NULL, &letters);
    const int64_t dead = rc ? 0 : count_dead(retries, letters);
    chronik_event_free(letters);

    if (dead > 0 && !atomic_exchange(&q->has_warned, true))
        cnk_runtime_log(cnk_runtime_of(cnk_proxy_here(q->node)), CHRONIK_LOG_WARN,
                        "queue %s counts the dead letters in %s, and leaves out %lld in %s", q->name, counted,
                        (long long)dead, name);
}

/* No list of former dead-letter topics is stored. These are the stored one, that of the open, and the default. */
static void warn_of_other_letters(chronik_jobqueue *q, const chronik_event *jobs, const chronik_event *retries) {
    const char *counted = cnk_jobqueue_letters(q, jobs);
    char usual[CNK_TOPIC_NAME_MAX + sizeof "dlq."];
    snprintf(usual, sizeof usual, "dlq.%s", q->name);

    warn_of_letters_in(q, cnk_jobqueue_stored(jobs, CNK_GROUP_DEAD_LETTER_TOPIC), counted, retries);
    warn_of_letters_in(q, q->letters, counted, retries);
    warn_of_letters_in(q, usual, counted, retries);
}

static int count(chronik_jobqueue *q, chronik_error *err, chronik_jobqueue_counts *counts) {
    chronik_event *group = NULL, *jobs = NULL, *retries = NULL, *letters = NULL;
    char retry_group[CNK_TOPIC_NAME_MAX + sizeof ".retry"];
    snprintf(retry_group, sizeof retry_group, "%s.retry", q->name);

    int rc = describe_whole(q, chronik_group_describe_sync, q->name, err, &group);
    if (!rc) rc = describe_whole(q, chronik_topic_describe_sync, q->name, err, &jobs);
    if (!rc) rc = describe_whole(q, chronik_group_describe_sync, retry_group, err, &retries);
    if (!rc) {
        rc = describe_whole(q, chronik_topic_describe_sync, cnk_jobqueue_letters(q, jobs), err, &letters);
        if (rc == CHRONIK_EUNKNOWNTOPIC && !letters) rc = 0; /* it was deleted, and a worker creates it again */
    }

    if (!rc) {
        const bool is_taken = cnk_jobqueue_group_is_taken(group); /* its offsets say nothing of jobs */
        count_unfinished(is_taken ? NULL : group, jobs, counts);
        if (is_taken) snprintf(counts->trouble, sizeof counts->trouble, CNK_JOBQUEUE_GROUP_IS_TAKEN, q->name);
        if (!counts->trouble[0]) cnk_jobqueue_schedule_trouble(q, counts->trouble, sizeof counts->trouble);

        counts->dead = count_dead(retries, letters);
        warn_of_other_letters(q, jobs, retries);
    }

    chronik_event_free(group);
    chronik_event_free(jobs);
    chronik_event_free(retries);
    chronik_event_free(letters);
    return rc;
}

int chronik_jobqueue_count_sync(chronik_jobqueue *q, chronik_error *err, chronik_jobqueue_counts *ret_counts) {
    CNK_DEFER_CANCEL();
    if (!q || !ret_counts) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and ret_counts must not be NULL");

    chronik_jobqueue_counts counts = CHRONIK_JOBQUEUE_COUNTS_INIT;
    chronik_error why = CHRONIK_ERROR_INIT;
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do rc = count(q, &why, &counts);
    while (cnk_jobqueue_retries(rc, began_ns));
    if (rc) return cnk_error_because(err, rc, &why);

    if (cnk_sized_write(ret_counts, &counts, sizeof counts, CNK_SIZED_FIRST(chronik_jobqueue_counts, trouble)))
        return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "initialize the counts with CHRONIK_JOBQUEUE_COUNTS_INIT");
}
