/* The check that new partitions move no key of an ordered queue (J25). Shard 0 of the metadata's leader. */
#ifndef CNK_BROKER_ORDERED_TOPICS_H
#define CNK_BROKER_ORDERED_TOPICS_H

#include "broker/admin/admin.h"

/* Refuses each item whose topic has a group with share.order=key, or may have one. Then calls `next`, perhaps from inside. */
void cnk_broker_ordered_topics_check(cnk_admin *admin, void (*next)(cnk_admin *admin));

#endif
