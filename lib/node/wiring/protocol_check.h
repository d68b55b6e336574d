/* Keeps a node from opening its Kafka port because an option was forgotten. Shard 0's thread.
 *
 * With kafka.protocol=auto, a node that lacks sasl.users or its certificate would serve other machines without a login or TLS. The
 * metadata shows that this is no intention: by the listeners that the members have registered, or by a single node's users. */
#ifndef CNK_NODE_PROTOCOL_CHECK_H
#define CNK_NODE_PROTOCOL_CHECK_H

#include <chronik/node.h>

#include "replication/meta/meta.h"

/* Returns whether other machines reach a Kafka port whose protocol nobody has chosen. */
bool cnk_node_protocol_is_implied(const chronik_node *node);
/* Returns EINVAL if such a port lacks a protection that `image` records. Call it before the node registers, and before it serves. */
int cnk_node_protocol_check(const chronik_node *node, const cnk_meta_image *image, chronik_error *err);

#endif
