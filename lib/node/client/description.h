/* Shared by the descriptions of topics and groups: their patience, and their missing partitions. */
#ifndef CNK_CLIENT_DESCRIPTION_H
#define CNK_CLIENT_DESCRIPTION_H

#include "node/client/call.h"

/* Returns whether this error leaves a gap in an answer. A partition that was deleted meanwhile leaves none. */
static inline bool cnk_client_is_missing(int error) {
    return error != 0 && error != CHRONIK_EUNKNOWNTOPIC && error != CHRONIK_EUNKNOWNTOPICID;
}

/* Sends the call like cnk_call_start, for `user` (see cnk_call_for_user). Each step waits patience_ms for other nodes;
 * 0: 30 s. */
int cnk_client_description_send(client_call *call, const cnk_context *user, uint32_t patience_ms,
                                cnk_service_step *first);
/* Sets the deadline of the next step, so call it before each operation. The shard's thread, as for the next
 * function. */
void cnk_client_description_step(client_call *call);
/* Gives the row its error and text, and counts it if it is missing. */
void cnk_client_description_lacks(client_call *call, client_row *row, int error, int32_t node);

#endif
