/* Claims: a consumer's membership, or a worker's taken jobs, as a shared directory's next server needs them (X11).
 * Any thread. A consumer reclaims after its import, and before its first call. */
#ifndef CNK_CLIENT_CLAIMS_H
#define CNK_CLIENT_CLAIMS_H

#include "node/client/call.h"

enum { CNK_CLAIM_WORKER, CNK_CLAIM_MEMBER, CNK_CLAIM_JOB };

typedef struct cnk_client_claim {
    unsigned kind;
    const char *text; /* the worker's failure, the member's id, or the job's topic */
    struct {
        int error; /* of an acknowledgement; the next commit reports it */
        bool is_told;
    } worker;
    struct {
        int32_t generation;
        int64_t partitions;
        bool leads, is_revoked, has_resubscribed;
    } member;
    struct {
        uint64_t event_id;
        cnk_uuid topic_id;
        int64_t offset;
        int32_t partition, delay_ms;
        int16_t deliveries;
        uint8_t ack; /* CHRONIK_ACK_RENEW: it runs. CHRONIK_ACK_RETURN: the claim has ended */
    } job;
} cnk_client_claim;

/* It runs under the consumer's mutex, and borrows the claim. */
typedef void cnk_client_claim_visit(void *arg, const cnk_client_claim *claim);

/* Sets the id by which claims name a poll's event. */
void cnk_client_claims_name_event(chronik_event *event, uint64_t event_id);
/* Visits all claims of a consumer. A worker has one at least. */
void cnk_client_claims_each(chronik_consumer *c, cnk_client_claim_visit *visit, void *arg);
/* Visits the claim of one taken job, if the worker knows it. */
void cnk_client_claims_of_job(chronik_consumer *c, uint64_t event_id, int64_t offset, cnk_client_claim_visit *visit,
                              void *arg);
/* Makes the consumer's end return no running job, and leave no group. */
void cnk_client_claims_hand_over(chronik_consumer *c);
/* Notes that the consumer's program has died. The jobs that are released from now on keep their keys for a lock time (J16). */
void cnk_client_claims_orphan(chronik_consumer *c);

/* Takes the claim of a worker or a member. Returns 0, EPROTO or ENOMEM. */
int cnk_client_reclaim(chronik_consumer *c, const cnk_client_claim *claim);
/* Makes an event without records, through which the program acknowledges these jobs of one poll. They are sorted by
 * offset. Returns 0, EPROTO, or the errors of a call's start. */
int cnk_client_reclaim_jobs(chronik_consumer *c, const cnk_client_claim *jobs, size_t count, chronik_queue *queue,
                            chronik_event **ret_event);
/* Returns true until the broker has granted or refused all claims of the consumer. */
bool cnk_client_is_reclaiming(chronik_consumer *c);

#endif
