/* A consumer's poll. */
#ifndef CNK_CLIENT_CONSUMER_POLL_H
#define CNK_CLIENT_CONSUMER_POLL_H

#include "node/client/call.h"
#include "node/client/consumer.h"

void cnk_client_poll_go_on(client_call *call);
void cnk_client_poll_cancel(client_call *call);
void cnk_client_poll_hurry(chronik_consumer *c); /* what it waits for may have changed */
/* The poll's event: its partitions are those that the consumer has, with their positions. */
void cnk_client_poll_tell(client_call *call, int type, int error);
void cnk_client_poll_fail(client_call *call, int error, const char *text);
void cnk_client_consumer_timer(void *consumer);
void cnk_client_consumer_schedule(chronik_consumer *c);
void cnk_client_poll_unpark(chronik_consumer *c); /* what it waited for is there */
/* Ends the time of the poll under way, if the consumer is interrupted. */
void cnk_client_poll_heed_interrupt(chronik_consumer *c);

#endif
