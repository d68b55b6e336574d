/* Lets other nodes copy splits. */
#ifndef CNK_INDEXER_COPY_SEND_H
#define CNK_INDEXER_COPY_SEND_H

#include "cluster/cluster.h"
#include "indexer/indexer.h"

bool cnk_indexer_is_copy_question(cnk_reader question);
/* `x` may be NULL. 0: it answers, now or later. Else the caller answers with the error: EPROTO, ENOTFOUND, EAGAIN, ESHUTDOWN, ENOMEM. */
int cnk_indexer_copy_serve(cnk_indexer *x, const cnk_asked *asked, cnk_reader question);

#endif
