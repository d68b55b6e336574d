/* Runs chronik_group_describe with a user's rights. */
#ifndef CNK_CLIENT_CALL_GROUPS_H
#define CNK_CLIENT_CALL_GROUPS_H

#include "broker/service/lag_survey.h"
#include "node/client/call.h"

/* The rest of a GROUP event's answer. */
typedef struct cnk_group_details {
    cnk_group_type *types; /* of each group */
    cnk_lag_survey *lag;   /* of a single group, with a row for each of the event's; else NULL */
    client_value values[]; /* the event's */
} cnk_group_details;

/* Returns the details of a GROUP event, which must have a value. */
static inline cnk_group_details *cnk_client_group_details(const client_call *call) {
    return CNK_CONTAINER(call->values, cnk_group_details, values);
}

/* Describes groups, and leaves out the groups and topics that the user may not describe. The caller checks the right to
 * a named group. See cnk_client_description_send. */
int cnk_client_group_describe_for(chronik_node *node, const cnk_context *user, uint32_t patience_ms, const char *group,
                                  chronik_queue *queue, void *opaque);

#endif
