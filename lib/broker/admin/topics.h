/* Gives up topics whose creation does not complete. For shard 0's thread. */
#ifndef CNK_ADMIN_TOPICS_H
#define CNK_ADMIN_TOPICS_H

#include "broker/shard/shard.h"

/* Deletes, in each round, topics that do not come online. *whole_version is the last metadata without such topics, or
 * 0. */
void cnk_admin_topics_give_up(cnk_broker *broker, uint64_t *whole_version);

#endif
