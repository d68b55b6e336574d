/* Periodic work on topics that are being created. For shard 0's thread. */
#ifndef CNK_BROKER_TOPICS_H
#define CNK_BROKER_TOPICS_H

#include "broker/internal.h"

void cnk_topics_give_up(cnk_broker *broker); /* each round: deletes topics that do not come online */

#endif
