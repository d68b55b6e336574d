/* A pipe is a reader whose commit ends a transaction. It polls only in the state OPEN, with nothing uncommitted.
 *
 *     OPEN ── all results are stored ──► COMMITTING ── committed ──► OPEN
 *       │                                    │ refused
 *       └── a send has failed ──► ABORTING ◄─┘
 *                                    └── the consumer is back at the group's offsets ──► OPEN
 *
 * If the producer has lost its id, COMMITTING and ABORTING lead to STARTING. A start also ends the transaction, and moves
 * the consumer back. In an outage, each state repeats its call. The handle's thread. */
#include <string.h>

#include "node/front/reader.h"
#include "node/front/results.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"

#define TIMEOUT_SETTING "transaction.timeout.ms"
#define LOST_ID "the directory's server has restarted, or the pipe's id has expired"

typedef enum pipe_state { PIPE_OPEN, PIPE_COMMITTING, PIPE_ABORTING, PIPE_STARTING } pipe_state;

struct chronik_pipe {
    chronik_reader reader;
    chronik_producer *producer;
    pipe_results results;
    pipe_state state;
    chronik_error setback; /* why it is ABORTING or STARTING */
    chronik_error refusal; /* of a send; here, so that no send sets one up */
    bool has_record;       /* results may be sent, since its offset is not committed yet (F4) */
};

static void move(chronik_pipe *p, pipe_state to) {
    static const unsigned from[] = {
        [PIPE_OPEN] = 1u << PIPE_COMMITTING | 1u << PIPE_ABORTING | 1u << PIPE_STARTING,
        [PIPE_COMMITTING] = 1u << PIPE_OPEN,
        [PIPE_ABORTING] = 1u << PIPE_OPEN | 1u << PIPE_COMMITTING,
        [PIPE_STARTING] = 1u << PIPE_COMMITTING | 1u << PIPE_ABORTING,
    };
    CNK_ASSERT(from[to] >> p->state & 1);
    p->state = to;
}

/* ---- ending a transaction ----------------------------------------------------------------------------------------- */

static bool has_lost_id(int code) { return code == CHRONIK_EPRODUCERMAPPING || code == CHRONIK_ETXNSTATE; }

/* The producer's texts tell its owner to abort or to start again, which the pipe does itself. */
static void begin_abort(chronik_pipe *p, const chronik_error *cause) {
    static const char advice[] = "Abort the transaction. ";
    const char *text = cause->code == CHRONIK_EPRODUCERMAPPING ? LOST_ID : cause->text;
    if (strncmp(text, advice, strlen(advice)) == 0) text += strlen(advice);

    cnk_error(&p->setback, CHRONIK_ETXNABORTABLE, 0, "the transaction is aborted, and its records come again: %s",
              text);
    move(p, PIPE_ABORTING);
}

/* A shared directory's server does not know of a send that never reached it, so the pipe checks them all (F4).
 * ESHUTDOWN may be another node's, and a fenced producer may only have timed out: the abort tells. */
static void store_results(chronik_pipe *p) {
    chronik_error cause = CHRONIK_ERROR_INIT;
    const int rc = cnk_front_results_store(&p->results, &cause);
    if (rc == 0) {
        move(p, PIPE_COMMITTING);
        return;
    }

    begin_abort(p, &cause);
    if (!cnk_front_is_transient(rc) && rc != CHRONIK_ESHUTDOWN && rc != CHRONIK_EPRODUCERFENCED) p->setback = cause;
}

/* Makes the state's call. Returns 0 if the pipe has moved on, and otherwise the call's error. */
static int step(chronik_pipe *p, chronik_error *cause) {
    int rc = 0;
    if (p->state == PIPE_COMMITTING) rc = chronik_producer_commit_sync(p->producer, CHRONIK_POSITION_NONE, cause);
    if (p->state == PIPE_ABORTING) rc = chronik_producer_abort_sync(p->producer, cause);
    if (p->state == PIPE_STARTING) rc = chronik_producer_start_sync(p->producer, cause, NULL);

    if (rc == 0) {
        move(p, PIPE_OPEN);
    } else if (p->state == PIPE_COMMITTING && rc == CHRONIK_ETXNABORTABLE) {
        begin_abort(p, cause);
    } else if (p->state != PIPE_STARTING && has_lost_id(rc)) {
        if (p->state == PIPE_COMMITTING)
            cnk_error(&p->setback, CHRONIK_EPRODUCERMAPPING, 0,
                      LOST_ID ", so the pipe goes on from its group's last commit");
        move(p, PIPE_STARTING);
    } else {
        return rc;
    }
    return 0;
}

/* See reader_commit. A setback is reported once the pipe is OPEN again, or at once if it ends the pipe. */
static int commit_transaction(chronik_reader *reader, chronik_error *why) {
    chronik_pipe *p = CNK_CONTAINER(reader, chronik_pipe, reader);
    chronik_error cause = CHRONIK_ERROR_INIT;
    int rc = 0;

    if (p->state == PIPE_OPEN) {
        p->setback.code = 0;
        store_results(p);
    }
    while (rc == 0 && p->state != PIPE_OPEN) rc = step(p, &cause);

    const bool is_refused = p->setback.code && !cnk_front_is_transient(p->setback.code);
    if (rc == 0 || is_refused) {
        *why = p->setback;
        return why->code;
    }

    if (rc == CHRONIK_EPRODUCERFENCED)
        return cnk_error(why, rc, 0, "a newer pipe or producer has this pipe's id. Give each instance its own");
    return cnk_error(why, cnk_front_is_transient(rc) ? CHRONIK_ETIMEDOUT : rc, 0, "cannot end the transaction: %s",
                     cause.text);
}

/* ---- the program's calls ------------------------------------------------------------------------------------------ */

int chronik_pipe_next_sync(chronik_pipe *p, int timeout_ms, chronik_error *err, const chronik_message **ret_message) {
    const int rc = chronik_reader_next_sync(p ? &p->reader : NULL, timeout_ms, err, ret_message);
    CNK_ASSERT(rc != 1 || p->state == PIPE_OPEN);

    if (p) p->has_record = rc == 1;
    return rc;
}

void chronik_pipe_interrupt(chronik_pipe *p) { chronik_reader_interrupt(p ? &p->reader : NULL); }

/* The record has lost a result, so its offset must never be committed (F4). */
static __attribute__((noinline)) int refuse_send(chronik_pipe *p, int code, const char *text, chronik_error *err) {
    const int rc = cnk_front_check(&p->reader.status, err);
    if (rc) return rc;

    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(&why, code, 0, "%s", text);
    p->has_record = false;
    return cnk_front_reader_fail(&p->reader, &why, err);
}

int chronik_pipe_send(chronik_pipe *p, const char *topic, const chronik_record *records, size_t record_count,
                      chronik_error *err) {
    if (!p) return cnk_error(err, CHRONIK_EINVAL, 0, "pipe must not be NULL");
    if (!p->has_record || cnk_forked(p->reader.status.process))
        return refuse_send(p, CHRONIK_EINVAL,
                           "there is no current record. Send its results before the next read or commit", err);
    if (!topic || (!records && record_count > 0))
        return refuse_send(p, CHRONIK_EINVAL, "topic and records must not be NULL", err);

    const int rc = cnk_front_results_add(&p->results, topic, records, record_count, &p->refusal);
    return rc ? refuse_send(p, rc, p->refusal.text, err) : 0;
}

int chronik_pipe_commit_sync(chronik_pipe *p, chronik_error *err) {
    if (!p) return cnk_error(err, CHRONIK_EINVAL, 0, "pipe must not be NULL");

    p->has_record = false;
    return chronik_reader_commit_sync(&p->reader, err);
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

/* The producer gets its one setting, and the consumer all others. */
static int set_up(chronik_pipe *p, chronik_node *node, const char *topic, const char *group, const char *id,
                  const char *const *settings, chronik_error *why) {
    size_t count = 0;
    for (; settings && settings[count]; count += 2)
        if (!settings[count + 1])
            return cnk_error(why, CHRONIK_EINVAL, 0, "the setting %s has no value", settings[count]);

    const char **of_consumer = cnk_calloc(count + 1, sizeof *of_consumer), *of_producer[3] = {NULL};
    if (!of_consumer) return cnk_error(why, CHRONIK_ENOMEM, 0, "out of memory");

    for (size_t i = 0, kept = 0; i < count; i += 2) {
        const bool is_producers = strcmp(settings[i], TIMEOUT_SETTING) == 0;
        const char **to = is_producers ? of_producer : &of_consumer[kept];
        to[0] = settings[i];
        to[1] = settings[i + 1];
        kept += is_producers ? 0 : 2;
    }

    int rc = cnk_front_reader_begin(&p->reader, node, topic, group, of_consumer, why);
    cnk_free(of_consumer);
    p->reader.commit = commit_transaction;
    if (of_producer[0]) cnk_front_reader_limit(&p->reader, of_producer[1]);

    if (!rc) rc = chronik_producer_new(node, id, p->reader.consumer, of_producer, why, &p->producer);
    if (!rc) rc = cnk_front_results_begin(&p->results, p->producer, why);
    return rc ? rc : chronik_producer_start_sync(p->producer, why, NULL);
}

int chronik_pipe_open(chronik_node *node, const char *topic, const char *group, const char *id,
                      const char *const *settings, chronik_error *err, chronik_pipe **ret_pipe) {
    if (!node || !topic || !group || !id || !ret_pipe)
        return cnk_error(err, CHRONIK_EINVAL, 0, "node, topic, group, id and ret_pipe must not be NULL");

    chronik_pipe *p = cnk_calloc(1, sizeof *p);
    if (!p) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    p->reader.status.process = cnk_process();

    chronik_error why = CHRONIK_ERROR_INIT;
    if (set_up(p, node, topic, group, id, settings, &why)) {
        chronik_pipe_free(p);
        return cnk_front_refuse_open(&why, err);
    }

    *ret_pipe = p;
    return 0;
}

/* The program may free the node next, and an open transaction would hold back all readers until its timeout. So this
 * waits for the abort. If that fails, the timeout or the id's next open ends the transaction. */
void chronik_pipe_free(chronik_pipe *p) {
    if (!p || cnk_forked(p->reader.status.process)) return;

    if (p->results.has_sent) (void)chronik_producer_abort_sync(p->producer, NULL);
    chronik_producer_free(p->producer);
    cnk_front_results_end(&p->results);
    cnk_front_reader_end(&p->reader);
    cnk_free(p);
}
