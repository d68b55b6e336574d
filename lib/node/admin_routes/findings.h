/* A node's findings for a check: its problems, and what makes it unfit for production. Shard 0's thread.
 *
 * Each is:  u8 severity · u8 scope · le64 since_ms · code, subject, cause and remedy, each with a NUL
 *
 * They carry their texts, so a node passes on the kinds of a later release. */
#ifndef CNK_ADMIN_ROUTES_FINDINGS_H
#define CNK_ADMIN_ROUTES_FINDINGS_H

#include "node/dispatch/api.h"
#include "platform/problem/list.h"
#include "replication/cluster/cluster.h"

/* Surveys this node, and appends its findings. */
void cnk_manage_findings_write(const cnk_api *rest, cnk_writer *to);
/* Reads the next finding, which borrows its texts. Returns false at the end, and for invalid bytes, which it leaves unread. */
bool cnk_manage_findings_next(cnk_reader *from, cnk_problem *ret_problem);
/* Sends this node's findings to the node that has asked. Returns 0 or ENOMEM. */
int cnk_manage_findings_serve(const cnk_api *rest, const cnk_asked *asked);

#endif
