/* Verifies that a transaction includes a partition (KIP-890).  The answer counts only if no marker of the producer has
 * come meanwhile. For the shard's thread. */
#ifndef CNK_REQUEST_TXN_VERIFY_H
#define CNK_REQUEST_TXN_VERIFY_H

#include "broker/request/op_coordinators.h"
#include "broker/shard/shard.h"

/* Waits behind the claim that the producer has here already; false: it has none. */
bool cnk_request_verify_join(cnk_partition *p, int64_t producer_id, int16_t epoch, cnk_claimant *claimant);

/* Asks the coordinator about a claim. After 0, claimant->run follows; after EUNKNOWNTOPIC or ENOMEM it does not. */
int cnk_request_verify_begin(cnk_partition *p, const cnk_claim *what, cnk_claimant *claimant);
/* Marks the producer's open claim as stale, since a marker has come. */
void cnk_request_verify_void(cnk_partition *p, int64_t producer_id);
/* Ends the waits of all the partition's claimants with `code`. */
void cnk_request_verify_gone(cnk_partition *p, int code);

#endif
