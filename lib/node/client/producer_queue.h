/* A producer's calls in their order, each as a chain of steps. A step ends in one of three ways: it answers the first
 * call, awaits an operation, or retries. For the shard's thread, except cnk_client_producer_post. */
#ifndef CNK_CLIENT_PRODUCER_QUEUE_H
#define CNK_CLIENT_PRODUCER_QUEUE_H

#include "node/client/producer.h"

/* Sends a call to the producer's shard, where `begin` is its first step. Frees it on failure. */
int cnk_client_producer_post(chronik_producer *p, client_call *call, producer_step *begin);

/* Changes the state as producer.h draws it. A call that the state forbids is refused before it gets here. */
void cnk_client_producer_move(chronik_producer *p, int to);

/* The call whose turn it is. Its context has its deadline. */
static inline client_call *cnk_client_producer_call(const chronik_producer *p) {
    return CNK_CONTAINER(p->queue.calls.next, client_call, producer.link);
}

/* Takes that call out of the queue. The caller answers it. */
client_call *cnk_client_producer_pop(chronik_producer *p);

/* Defers the producer's next step. Each operation of p->queue.task names this as its step. */
void cnk_client_producer_resume(cnk_service_task *task);
/* Limits the operation that the task has just started to the call's deadline. `next` follows it, also if it has ended. */
void cnk_client_producer_await(chronik_producer *p, producer_step *next);
/* Makes a topic and awaits that. `next` finds the result in p->create. */
void cnk_client_producer_create(chronik_producer *p, const char *topic, cnk_topic_purpose purpose, producer_step *next);
/* Does the same, but only validates the creation. */
void cnk_client_producer_validate(chronik_producer *p, const char *topic, producer_step *next);

bool cnk_client_producer_retriable(int error);
/* Runs `step` after a pause. Returns false if the error is final, the deadline has passed, or the node stops. */
bool cnk_client_producer_retry(chronik_producer *p, int error, producer_step *step);

/* Answers the first call with the reason why the producer's state forbids it. */
void cnk_client_producer_refuse(chronik_producer *p);
/* The transaction can only be aborted. `part` has failed with `error`; `why` may be NULL. */
void cnk_client_producer_fail(chronik_producer *p, const char *part, int error, const char *why);

/* producer_send.c: a producer's sends. Its shard's thread. */
/* The first step of a call from cnk_client_keyed_admit. */
void cnk_client_producer_send(chronik_producer *p);
/* Returns the name of a topic that was deleted with records of the transaction, or NULL. It is valid until the transaction ends. */
const char *cnk_client_producer_deleted_topic(const chronik_producer *p);
/* Forgets the transaction's partitions. In the next epoch, their sequences begin at 0. No send is under way. */
void cnk_client_producer_sends_clear(chronik_producer *p);

/* producer_txn.c: the first steps of a producer's start, commit and abort. Its shard's thread. */
void cnk_client_producer_start(chronik_producer *p);
void cnk_client_producer_commit(chronik_producer *p);
void cnk_client_producer_abort(chronik_producer *p);

#endif
