/* The check that a deletion takes no records that a link has yet to forward (L13). Shard 0 of the metadata's leader. */
#ifndef CNK_BROKER_BACKLOGS_H
#define CNK_BROKER_BACKLOGS_H

#include "broker/admin/admin.h"

/* Refuses each item whose topic has a backlog, or may have one. Then calls `next`, perhaps from inside. */
void cnk_broker_backlogs_check(cnk_admin *admin, void (*next)(cnk_admin *admin));

#endif
