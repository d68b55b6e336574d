/* Gives back the fetched data that events have borrowed. An event may be freed on any thread, also after the broker is
 * gone. */
#ifndef CNK_CLIENT_CALL_FETCH_H
#define CNK_CLIENT_CALL_FETCH_H

#include "node/client/call.h"
#include "node/runtime/runtime.h"

/* Frees a fetch's event, and returns its data to the shard that lent it. */
void cnk_call_give_back(chronik_event *event);
/* Makes returned data wait for cnk_client_lent_stay, instead of going to its shard. Returns false, and changes nothing,
 * while calls are under way. */
bool cnk_client_lent_wait(cnk_runtime *rt);
/* Frees the data that has waited, once the broker is gone. Later events free their data themselves. */
void cnk_client_lent_stay(cnk_runtime *rt);
/* Returns the text of a read that no leader has served, with the node, or of a halted partition. NULL: the error is of
 * another kind. */
const char *cnk_client_read_why(const client_call *call, int error, const cnk_route *route,
                                char ret_why[CNK_FORWARD_WHY_BYTES]);

#endif
