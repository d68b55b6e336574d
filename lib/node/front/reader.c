/* See reader.h. */
#include "node/front/reader.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"
#include "platform/io/posix.h"

enum { BATCH_MS = 1000, BATCHES_IN_A_TIMEOUT = 4, JOIN_PATIENCE_MS = 5000 };

/* ---- committing --------------------------------------------------------------------------------------------------- */

/* A missing topic may be created, and a commit leaves a deleted one out. */
static bool may_pass(int code) { return cnk_front_is_transient(code) || code == CHRONIK_EUNKNOWNTOPIC; }

static int commit_offsets(chronik_reader *r, chronik_error *why) {
    chronik_error cause = CHRONIK_ERROR_INIT;
    const int rc = chronik_consumer_commit_sync(r->consumer, &cause);
    if (rc == 0) return 0;

    if (rc == CHRONIK_ECANCELED) return cnk_error(why, CHRONIK_ESHUTDOWN, 0, "the node has stopped during the commit");
    if (rc == CHRONIK_EGENERATION || rc == CHRONIK_EUNKNOWNMEMBER || rc == CHRONIK_EREBALANCE)
        return cnk_error(why, CHRONIK_EGENERATION, 0,
                         "the group has rebalanced, so the records since the last commit come again: %s", cause.text);
    return cnk_error(why, may_pass(rc) ? CHRONIK_ETIMEDOUT : rc, 0, "cannot commit the offsets: %s", cause.text);
}

/* Only an open outcome is tried again. After any error, the batch gives no more records (F2). */
static int commit(chronik_reader *r, chronik_error *why) {
    if (!r->must_commit) return 0;

    const int rc = r->commit(r, why);
    r->must_commit = rc == CHRONIK_ETIMEDOUT;
    if (rc)
        r->batch_end_ns = 0;
    else
        r->status.pause_ms = 0;
    return rc;
}

int chronik_reader_commit_sync(chronik_reader *r, chronik_error *err) {
    if (!r) return cnk_error(err, CHRONIK_EINVAL, 0, "reader must not be NULL");
    int rc = cnk_front_check(&r->status, err);
    if (rc || !r->must_commit) return rc;

    chronik_error why = CHRONIK_ERROR_INIT;
    (void)cnk_front_resume(&r->status, UINT64_MAX);
    rc = commit(r, &why);

    if (rc == 0) return 0;
    if (cnk_front_is_transient(rc)) return cnk_front_retry(&r->status, rc, &why, err);
    return cnk_front_reader_fail(r, &why, err);
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

/* The consumer reads the rest of the event again. */
static void end_batch(chronik_reader *r) {
    chronik_event_free(r->event);
    r->event = NULL;
    r->batch_end_ns = 0;
}

/* The commit moves the group up to the batch that cannot be decoded, where an operator can skip it (F3). */
static int stop_at_damage(chronik_reader *r, int code, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(&why, code, 0, "cannot read offset %lld: %s%s: partition %d of topic %s", (long long)r->record.offset + 1,
              chronik_strerror(code), code == CHRONIK_ENOMEM ? "" : ". 'chronik-ctl group skip' goes past it",
              r->message.partition, r->message.topic);

    end_batch(r);
    (void)commit(r, &(chronik_error)CHRONIK_ERROR_INIT);
    return cnk_front_reader_fail(r, &why, err);
}

static int ms_until(uint64_t deadline_ns) {
    if (deadline_ns == UINT64_MAX) return -1;

    const uint64_t now_ns = cnk_posix_now_ns();
    return now_ns < deadline_ns ? (int)((deadline_ns - now_ns + MS_NS - 1) / MS_NS) : 0;
}

/* The join waits for all members, so one idle member stalls it for minutes (F6). */
static int tell_of_join(chronik_reader *r, chronik_error *why) {
    r->join_due_ns = cnk_posix_now_ns() + JOIN_PATIENCE_MS * MS_NS;
    return cnk_error(
        why, CHRONIK_EAGAIN, 0,
        "still joining the group. Unless there is an outage, it waits for a member that does not read, such "
        "as a fenced pipe. Free that one, or wait for its max.poll.interval.ms. A killed member is "
        "dropped after its session timeout");
}

/* Returns as chronik_consumer_poll_sync does, with the event in the reader. */
static int poll_group(chronik_reader *r, uint64_t deadline_ns, chronik_error *why) {
    if (r->join_due_ns == 0) r->join_due_ns = cnk_posix_now_ns() + JOIN_PATIENCE_MS * MS_NS;
    const bool is_due_first = r->join_due_ns < deadline_ns;
    const uint64_t until_ns = is_due_first ? r->join_due_ns : deadline_ns;

    const int rc = chronik_consumer_poll_sync(r->consumer, ms_until(until_ns), why, &r->event);
    if (rc == 0) return is_due_first && cnk_posix_now_ns() >= until_ns ? tell_of_join(r, why) : 0;

    const bool is_member = rc == 1 && chronik_event_type(r->event) != CHRONIK_EVENT_REVOKED;
    const bool has_left = rc == 1 ? !is_member : rc == CHRONIK_EUNKNOWNMEMBER || rc == CHRONIK_EGENERATION;
    if (is_member) r->join_due_ns = UINT64_MAX;
    if (has_left) r->join_due_ns = 0;
    return rc;
}

/* Returns 1 with a batch, 0 if none comes until the deadline, or an error. A rebalance finds nothing uncommitted. */
static int begin_batch(chronik_reader *r, uint64_t deadline_ns, chronik_error *why) {
    CNK_ASSERT(!r->event && !r->must_commit);

    do {
        end_batch(r);
        const int rc = poll_group(r, deadline_ns, why);
        if (rc != 1) return rc;
    } while (chronik_event_type(r->event) != CHRONIK_EVENT_FETCHED);

    r->message.partition = chronik_event_partition(r->event);
    r->record.offset = chronik_event_offset(r->event) - 1;
    r->batch_end_ns = cnk_posix_now_ns() + r->batch_ms * MS_NS;
    r->batch_second = r->batch_ms == BATCH_MS ? time(NULL) : -1;
    r->must_commit = true; /* also for an event that has only markers or aborted records */
    return 1;
}

/* `taken` is the batch's last result of chronik_event_record, or 0. It stays out of line, so that a record of the
 * current batch needs no error on the stack. */
static __attribute__((noinline)) int read_on(chronik_reader *r, int taken, int timeout_ms, chronik_error *err) {
    const uint64_t deadline_ns = timeout_ms < 0 ? UINT64_MAX : cnk_posix_now_ns() + (uint64_t)timeout_ms * MS_NS;
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_front_check(&r->status, err);
    if (rc) return rc;

    for (bool has_polled = false; taken == 0; has_polled = true) {
        /* Markers may follow the record that the program has committed itself. */
        r->must_commit |= r->batch_end_ns != 0 && chronik_event_next_offset(r->event) > r->record.offset + 1;
        end_batch(r);
        if (!cnk_front_resume(&r->status, deadline_ns)) return 0;

        rc = commit(r, &why);
        if (rc == 0 && has_polled && cnk_posix_now_ns() >= deadline_ns) return 0;
        if (rc && !cnk_front_is_transient(rc)) return cnk_front_reader_fail(r, &why, err);

        if (rc == 0) rc = begin_batch(r, deadline_ns, &why);
        if (rc == 0) return 0;
        if (rc < 0 && may_pass(rc)) return cnk_front_retry(&r->status, CHRONIK_EAGAIN, &why, err);
        if (rc < 0) return cnk_front_reader_fail(r, &why, err);

        taken = chronik_event_record(r->event, &r->record);
    }
    return taken == 1 ? 1 : stop_at_damage(r, taken, err);
}

/* Each record asks this. Reading the clock's second costs far less than reading its nanoseconds. */
static inline bool is_in_batch(const chronik_reader *r) {
    if (r->batch_end_ns == 0 || cnk_forked(r->status.process)) return false;
    return time(NULL) == r->batch_second || cnk_posix_now_ns() < r->batch_end_ns;
}

int chronik_reader_next_sync(chronik_reader *r, int timeout_ms, chronik_error *err,
                             const chronik_message **ret_message) {
    if (!r || !ret_message) return cnk_error(err, CHRONIK_EINVAL, 0, "the handle and ret_message must not be NULL");
    if (timeout_ms < -1) return cnk_error(err, CHRONIK_EINVAL, 0, "timeout_ms must be -1 or more");

    int rc = is_in_batch(r) ? chronik_event_record(r->event, &r->record) : 0;
    if (rc != 1) rc = read_on(r, rc, timeout_ms, err);
    if (rc != 1) return rc;

    r->must_commit = true;
    *ret_message = &r->message;
    return 1;
}

void chronik_reader_interrupt(chronik_reader *r) {
    if (r) chronik_consumer_interrupt(r->consumer);
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

int cnk_front_reader_fail(chronik_reader *r, const chronik_error *why, chronik_error *err) {
    r->batch_end_ns = 0;
    return cnk_front_fail(&r->status, why, err);
}

void cnk_front_reader_limit(chronik_reader *r, const char *timeout_ms) {
    const uint64_t batch_ms = strtoull(timeout_ms, NULL, 10) / BATCHES_IN_A_TIMEOUT;
    if (batch_ms < r->batch_ms) r->batch_ms = batch_ms;
}

int cnk_front_reader_begin(chronik_reader *r, chronik_node *node, const char *topic, const char *group,
                           const char *const *settings, chronik_error *why) {
    r->status.process = cnk_process();
    r->commit = commit_offsets;
    r->batch_ms = BATCH_MS;
    r->record = (chronik_record)CHRONIK_RECORD_INIT;

    for (const char *const *s = settings; s && s[0] && s[1]; s += 2) {
        if (strcmp(s[0], "max.poll.interval.ms") == 0) cnk_front_reader_limit(r, s[1]);
        if (strcmp(s[0], "group.protocol") == 0)
            return cnk_error(
                why, CHRONIK_EINVAL, 0,
                "a reader or pipe has no group.protocol. Leave it out, or use chronik/jobqueue.h for a job queue");

        /* A partition that has given no record has no commit, so each start would skip to its end again. */
        if (strcmp(s[0], "auto.offset.reset") == 0 && strcmp(s[1], "latest") == 0)
            return cnk_error(why, CHRONIK_EINVAL, 0,
                             "auto.offset.reset=latest would skip records at each start. To leave the old records out, "
                             "run 'chronik-ctl group reset GROUP --topic TOPIC --to end' once");
    }

    r->message = (chronik_message){&r->record, cnk_strdup(topic), -1};
    if (!r->message.topic) return cnk_error(why, CHRONIK_ENOMEM, 0, "out of memory");

    const int rc = chronik_consumer_new(node, group, settings, why, &r->consumer);
    return rc ? rc : chronik_consumer_subscribe(r->consumer, topic, -1, CHRONIK_OFFSET_START, why);
}

void cnk_front_reader_end(chronik_reader *r) {
    end_batch(r);
    chronik_consumer_free(r->consumer);
    cnk_free((char *)r->message.topic);
}

int chronik_reader_open(chronik_node *node, const char *topic, const char *group, const char *const *settings,
                        chronik_error *err, chronik_reader **ret_reader) {
    if (!node || !topic || !group || !ret_reader)
        return cnk_error(err, CHRONIK_EINVAL, 0, "node, topic, group and ret_reader must not be NULL");

    chronik_reader *r = cnk_calloc(1, sizeof *r);
    if (!r) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    chronik_error why = CHRONIK_ERROR_INIT;
    if (cnk_front_reader_begin(r, node, topic, group, settings, &why)) {
        chronik_reader_free(r);
        return cnk_front_refuse_open(&why, err);
    }

    *ret_reader = r;
    return 0;
}

void chronik_reader_free(chronik_reader *r) {
    if (!r || cnk_forked(r->status.process)) return;

    cnk_front_reader_end(r);
    cnk_free(r);
}
