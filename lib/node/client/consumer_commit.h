/* A consumer's commits. */
#ifndef CNK_CLIENT_CONSUMER_COMMIT_H
#define CNK_CLIENT_CONSUMER_COMMIT_H

#include "node/client/consumer.h"

/* Makes the zeroed `to` a commit of the records that the program has taken. Each partition is a topic of the request, and
 * a row of the call. With the consumer's mutex. Returns 0 or ENOMEM. */
int cnk_client_commit_fill(chronik_consumer *c, client_call *call, cnk_group_request *to);
/* Takes the offsets of deleted topics out of a filled request. They would replace those of a new topic with the same
 * name. The shard's thread. */
void cnk_client_commit_drop_deleted(client_call *call, cnk_group_request *request);

#endif
