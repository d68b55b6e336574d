/* Creates a coordinator's topic when the broker itself needs it. For the shard's thread. */
#ifndef CNK_ADMIN_INTERNAL_TOPIC_H
#define CNK_ADMIN_INTERNAL_TOPIC_H

#include "broker/shard/shard.h"

/* Creates the topic, and returns 0, and wait->run follows; or an error. A topic that exists is fine. The name is
 * constant. */
int cnk_admin_internal_topic_create(cnk_shard *shard, const char *name, cnk_wait *wait);

#endif
