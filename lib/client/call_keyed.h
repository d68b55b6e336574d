/* Produces records whose keys choose the partitions. */
#ifndef CNK_CLIENT_CALL_KEYED_H
#define CNK_CLIENT_CALL_KEYED_H

#include "client/call.h"

int cnk_client_produce_keyed(chronik_node *node, const char *topic, const chronik_record *records, size_t record_count,
                             chronik_queue *queue, void *opaque);

#endif
