/* A command-line tool's way into a data directory (X7, X8). All functions block. Any thread, and forked children. */
#ifndef CNK_MULTIPROCESS_TOOL_H
#define CNK_MULTIPROCESS_TOOL_H

#include <stdbool.h>

#include <chronik/error.h>

#include "platform/base/uuid.h"

/* The broker's address in a tool's metadata. It needs no resolver, and nobody dials it. */
#define CNK_SHARED_TOOL_ADDRESS "127.0.0.1:1"

typedef struct cnk_shared_tool cnk_shared_tool;

/* Reaches the directory's server. If there is none, `program` starts one that only looks; "" searches for chronikd,
 * and NULL insists on a running program. Once the identity is read, it sets ret_cluster, also if it then fails.
 * EBUSY: the directory's node may answer at its ports. ENOTFOUND: there is no identity. */
int cnk_shared_tool_open(const char *directory, const char *program, chronik_error *err,
                         char ret_cluster[CNK_UUID_TEXT_SIZE], cnk_shared_tool **ret_tool);
/* Returns a non-blocking socket that speaks HTTP or Kafka's protocol, or an error. It follows a change of servers. */
int cnk_shared_tool_connect(cnk_shared_tool *tool, bool is_http, chronik_error *err);
/* Leaves, and waits for the server's stop if that follows. The memory stays, since other threads may still connect. */
void cnk_shared_tool_leave(cnk_shared_tool *tool);

#endif
