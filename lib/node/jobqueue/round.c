/* See round.h. */
#include "node/jobqueue/round.h"

#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"

typedef struct polled_event {
    chronik_event *event;
    _Atomic uint32_t refs;
} polled_event;

/* ---- attempts ----------------------------------------------------------------------------------------------------- */

static void polled_unref(polled_event *polled) {
    if (!polled || atomic_fetch_sub(&polled->refs, 1) != 1) return;
    chronik_event_free(polled->event);
    cnk_free(polled);
}

void cnk_jobqueue_untaken_free(polled_event *untaken) { polled_unref(untaken); }

static const void *append(char **at, const void *bytes, size_t len) {
    if (!bytes) return NULL;
    const void *copy = memcpy(*at, bytes, len);
    *at += len;
    return copy;
}

/* Copies the record, since an event lends only one at a time. Returns NULL without memory. */
static queue_attempt *attempt_new(const queue_round *round, polled_event *polled, const chronik_record *r,
                                  int deliveries) {
    size_t bytes = r->header_count * sizeof *r->headers + r->key_len + r->value_len;
    for (size_t i = 0; i < r->header_count; i++) bytes += r->headers[i].name_len + r->headers[i].value_len;

    queue_attempt *a = cnk_malloc(sizeof *a + bytes + 1); /* an empty last value points into the block too */
    if (!a) return NULL;

    *a = (queue_attempt){.record = *r, .polled = polled};
    a->is_late = round->poll_jobs == 1 && deliveries > 1 && deliveries + 1 >= round->attempts;
    a->shown = (chronik_attempt){&a->record, chronik_event_partition(polled->event), deliveries, round->consumer,
                                 polled->event};
    atomic_fetch_add(&polled->refs, 1);

    char *at = (char *)(a->headers + r->header_count);
    a->record.key = append(&at, r->key, r->key_len);
    a->record.value = append(&at, r->value, r->value_len);
    a->record.headers = a->headers;
    for (size_t i = 0; i < r->header_count; i++) {
        chronik_header *h = &a->headers[i];
        *h = r->headers[i];
        h->name = append(&at, h->name, h->name_len);
        h->value = append(&at, h->value, h->value_len);
    }
    return a;
}

void cnk_jobqueue_attempt_free(queue_attempt *attempt) {
    if (attempt) polled_unref(attempt->polled);
    cnk_free(attempt);
}

/* ---- calls -------------------------------------------------------------------------------------------------------- */

static bool prepare(round_call *call) {
    call->waiter = NULL;
    call->rc = cnk_queue_new_waiter(NULL, &call->waiter);
    return call->rc == 0;
}

static int await(round_call *call, chronik_error *err, chronik_event **ret_event) {
    const round_call begun = *call;
    *call = (round_call){0};
    return begun.waiter || begun.rc ? cnk_client_await(begun.waiter, begun.rc, err, ret_event) : 0;
}

/* ---- acknowledging ------------------------------------------------------------------------------------------------ */

static void begin_ack(chronik_consumer *consumer, round_request *r) {
    const cnk_proxy *proxy = cnk_proxy_of_handle(consumer);
    chronik_event *event = r->finished->shown.event;
    const int64_t offset = r->finished->record.offset;
    const cnk_argument arguments[] = {{event}, {.n = offset}, {.n = r->how}, {.n = -1}};

    if (!proxy)
        r->call.rc = chronik_consumer_ack(consumer, event, offset, r->how, -1, NULL);
    else if (prepare(&r->call))
        r->call.rc = proxy->call(consumer, CNK_PROXY_CONSUMER_ACK, arguments, r->call.waiter, NULL);
}

/* A commit names only its last failure, so each of its jobs is reported. */
static void end_ack(round_request *r, const chronik_error *commit) {
    chronik_error ack = CHRONIK_ERROR_INIT;
    (void)await(&r->call, &ack, NULL);

    const chronik_error *why = commit->code ? commit : &ack;
    const bool is_returned_anyway = r->how == CHRONIK_ACK_RETURN && why->code == CHRONIK_ESHUTDOWN;
    if (why->code && !is_returned_anyway)
        cnk_error(&r->error, CHRONIK_EAGAIN, 0, "the job at offset %lld may run again: %s",
                  (long long)r->finished->record.offset, why->text);

    cnk_jobqueue_attempt_free(r->finished);
    r->finished = NULL;
}

/* ---- taking ------------------------------------------------------------------------------------------------------- */

/* Returns the number of takes that empty the event. Only a shared directory's server knows whether a lock holds. */
static size_t begin_takes(const queue_round *round, chronik_event *event) {
    const cnk_proxy *proxy = cnk_proxy_of_handle(round->consumer);
    const uint64_t offsets = (uint64_t)(event->fetched->limit - event->fetched->wanted);
    const size_t count = offsets < round->count ? (size_t)offsets : round->count;

    for (size_t i = 0; proxy && i < count; i++) {
        round_call *call = &round->requests[i]->call;
        if (prepare(call))
            call->rc = proxy->call(round->consumer, CNK_PROXY_EVENT_RECORD, &(cnk_argument){event}, call->waiter, NULL);
    }
    return count;
}

/* Returns as chronik_event_record does. A job that is taken sets the record's offset, also if it cannot be read. */
static int end_take(round_call *call, chronik_event *event, chronik_record *record, int *ret_deliveries) {
    if (!cnk_event_copy_of(event)) {
        const int rc = chronik_event_record(event, record);
        *ret_deliveries = chronik_event_deliveries(event);
        if (rc != 1) record->offset = -1;
        return rc;
    }

    chronik_event *taken = NULL;
    const int rc = await(call, NULL, &taken);
    if (!taken) return rc == CHRONIK_ERECORDSTATE ? 0 : rc; /* the event has ended with its server */

    record->offset = taken->a;
    *ret_deliveries = (int)taken->b;
    chronik_event_free(taken);
    if (record->offset < 0) return 0;

    event->fetched->wanted = record->offset;
    return cnk_log_batch_reader_record(event->fetched, record, &(int64_t){0});
}

/* The jobs behind a late one go back durably before it starts, so that its crash costs them no attempt.
 * Returns whether the event may have more jobs. */
static bool hand_out(queue_round *round, polled_event *polled) {
    const size_t takes = begin_takes(round, polled->event);
    size_t served = 0;
    bool has_late = false, has_returned = false, has_more = takes > 0;

    for (size_t i = 0; i < takes; i++) {
        chronik_record record = CHRONIK_RECORD_INIT;
        int deliveries = 0;
        int rc = end_take(&round->requests[i]->call, polled->event, &record, &deliveries);
        has_more &= rc == 1;

        while (served < round->count && round->requests[served]->error.code) served++;
        const bool is_wanted = rc == 1 && !has_late && served < round->count;
        queue_attempt *attempt = is_wanted ? attempt_new(round, polled, &record, deliveries) : NULL;
        if (is_wanted && !attempt) rc = CHRONIK_ENOMEM;
        if (rc < 0) cnk_error(&round->error, rc, 0, "cannot read a job: %s", chronik_strerror(rc));

        if (attempt) {
            round->requests[served++]->next = attempt;
            has_late = attempt->is_late;
        } else if (record.offset >= 0) {
            (void)chronik_consumer_ack(round->consumer, polled->event, record.offset, CHRONIK_ACK_RETURN, -1, NULL);
            has_returned = true;
        }
    }

    if (has_returned) (void)chronik_consumer_commit_sync(round->consumer, &round->error);
    return has_more;
}

static void keep_jobs(queue_round *round, chronik_event *event) {
    round->has_found_jobs = event && cnk_client_event_has_data(event);
    polled_event *polled = round->has_found_jobs ? cnk_malloc(sizeof *polled) : NULL;
    if (!polled) {
        if (round->has_found_jobs) cnk_error(&round->error, CHRONIK_ENOMEM, 0, "out of memory");
        chronik_event_free(event);
        return;
    }

    *polled = (polled_event){event, 1};
    round->untaken = polled;
}

static void take_jobs(queue_round *round) {
    if (!round->untaken) return;

    round->has_found_jobs = true;
    if (hand_out(round, round->untaken) && round->poll_jobs > 1) return;

    polled_unref(round->untaken);
    round->untaken = NULL;
}

/* The commit follows the poll, so it needs no fsync of its own. Only it tells of a server that has lost acknowledgements. */
void cnk_jobqueue_round_run(queue_round *round) {
    chronik_consumer *consumer = round->consumer;
    bool commits = false;

    for (size_t i = 0; i < round->count; i++) {
        round_request *r = round->requests[i];
        commits |= r->finished != NULL;
        if (r->finished && r->how != CHRONIK_ACK_NONE) begin_ack(consumer, r);
    }

    CNK_ASSERT(round->polls ? !round->untaken : !round->waiter);
    const int32_t jobs_max = round->poll_jobs > (long)round->count ? 0 : (int32_t)round->count;
    round_call poll = {round->waiter, 0}, commit = {0};
    if (round->polls && (poll.waiter || prepare(&poll)))
        poll.rc = cnk_client_poll_jobs(consumer, round->timeout_ms, jobs_max, poll.waiter, NULL);
    if (commits && prepare(&commit)) commit.rc = chronik_consumer_commit(consumer, commit.waiter, NULL);

    chronik_event *event = NULL;
    chronik_error committed = CHRONIK_ERROR_INIT;
    (void)await(&poll, &round->error, &event);
    (void)await(&commit, &committed, NULL);

    for (size_t i = 0; i < round->count; i++)
        if (round->requests[i]->finished) end_ack(round->requests[i], &committed);
    keep_jobs(round, event);
    take_jobs(round);
}
