/* A broker that a tool has opened may lack the options of the directory's program. So it serves requests, and does no
 * housekeeping: it deletes, uploads and records nothing unasked. Any thread. */
#ifndef CNK_SHARD_LOOK_H
#define CNK_SHARD_LOOK_H

#include "broker/shard/shard.h"

/* Returns whether a tool has opened the broker. */
static inline bool cnk_broker_only_looks(const cnk_broker *broker) { return broker->options.only_looks; }

#endif
