/* chronik_group_describe for a user. */
#ifndef CNK_CLIENT_CALL_GROUPS_H
#define CNK_CLIENT_CALL_GROUPS_H

#include "client/call.h"

/* Leaves out the groups and topics that the user may not describe. The caller checks the right to a named group.
 * See cnk_client_description_send. */
int cnk_client_group_describe_for(chronik_node *node, const cnk_context *user, uint32_t patience_ms, const char *group,
                                  chronik_queue *queue, void *opaque);

#endif
