/* Serves other nodes' requests to list and read this node's splits, so that they can copy them. Shard 0's thread. */
#ifndef CNK_INDEXER_COPY_SEND_H
#define CNK_INDEXER_COPY_SEND_H

#include "replication/cluster/cluster.h"
#include "search/indexer/indexer.h"

/* Returns whether another node's question is for cnk_indexer_copy_serve. */
bool cnk_indexer_is_copy_question(cnk_reader question);
/* Serves such a question. `x` may be NULL. 0: it answers, now or later. Else the caller answers with the error: EPROTO,
 * ENOTFOUND, EAGAIN, ESHUTDOWN, ENOMEM. */
int cnk_indexer_copy_serve(cnk_indexer *x, const cnk_asked *asked, cnk_reader question);

#endif
