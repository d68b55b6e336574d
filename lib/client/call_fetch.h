/* The fetched data that events have lent. */
#ifndef CNK_CLIENT_CALL_FETCH_H
#define CNK_CLIENT_CALL_FETCH_H

#include "client/call.h"
#include "runtime/runtime.h"

void cnk_call_give_back(chronik_event *event); /* the data goes home */
bool cnk_client_lent_wait(cnk_runtime *rt); /* from now on it is kept for the end; false: calls are still under way */
void cnk_client_lent_stay(cnk_runtime *rt); /* the broker is gone */
/* The text of a read that no leader has served, with the node, or of a halted partition. NULL: the error is of another kind. */
const char *cnk_client_read_why(const client_call *call, int error, const cnk_route *route,
                                char ret_why[CNK_FORWARD_WHY_BYTES]);

#endif
