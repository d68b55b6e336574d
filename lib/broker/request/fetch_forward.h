/* A fetch of one partition, wherever its leader is (E14). fetch.c hands such fetches over. The shard's thread. */
#ifndef CNK_REQUEST_FETCH_FORWARD_H
#define CNK_REQUEST_FETCH_FORWARD_H

#include "broker/request/op_fetch.h"

typedef struct cnk_forwarded_fetch cnk_forwarded_fetch;

/* As cnk_broker_fetch and its companions. */
int cnk_request_forward_fetch(cnk_shard *shard, cnk_fetch *op);
void cnk_request_forward_fetch_cancel(cnk_forwarded_fetch *f);
void cnk_request_forward_fetch_hurry(cnk_forwarded_fetch *f);
void cnk_request_forward_fetch_end(cnk_fetch *op);

void cnk_request_forward_fetches_stop(cnk_shard *shard); /* ends the fetches that wait for memory */
void cnk_request_forward_fetches_keep(cnk_shard *shard); /* lets answers outlive the broker; while no loop runs */

#endif
