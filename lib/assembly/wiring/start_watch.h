/* Reports a start that waits for a hung disk or store. Shard 0's thread. */
#ifndef CNK_NODE_START_WATCH_H
#define CNK_NODE_START_WATCH_H

#include <chronik/node.h>

/* Starts the watch before the node opens, unless the node may have no further thread. */
void cnk_node_start_watch_begin(chronik_node *node);
/* Notes that the start has got further. */
void cnk_node_start_watch_progress(chronik_node *node);
/* Ends the watch, if there is one. Call it before the listeners are served or closed. */
void cnk_node_start_watch_end(chronik_node *node);

#endif
