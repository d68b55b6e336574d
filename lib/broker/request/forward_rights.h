/* The check that both ends make at each try of a forwarded call (E8). For the shard's thread. */
#ifndef CNK_REQUEST_FORWARD_RIGHTS_H
#define CNK_REQUEST_FORWARD_RIGHTS_H

#include "broker/request/forward.h"

/* Looks the route up, also its leader, and checks the row's rights. Returns 0, EUNKNOWNTOPIC, EUNKNOWNTOPICID, or the
 * refusal. */
int cnk_request_forward_admit(cnk_shard *shard, const cnk_context *context, const cnk_forward_row *row,
                              const void *args, cnk_route *route, const cnk_meta_topic **ret_topic);

#endif
