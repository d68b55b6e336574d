/* A node whose directory `chronik-backup restore --at` has made. lib/storage/backup/README.md has the rules. */
#ifndef CNK_NODE_READ_ONLY_H
#define CNK_NODE_READ_ONLY_H

#include "assembly/wiring/node.h"

/* Before the node listens or dials: refuses the options with which a read-only directory cannot start. EINVAL. */
int cnk_node_read_only_check(const chronik_node *node, chronik_error *err);
/* Once the store is open: if the directory is read-only, the store refuses writes from now on. */
int cnk_node_read_only_open(chronik_node *node, chronik_error *err);
/* Appends read-only=TIME to the text of the ready event, if the node is read-only. */
void cnk_node_read_only_tell(const chronik_node *node, char *text, size_t size);

#endif
