/* Splits in the object store. True: a job has begun, and goes on with the turn. False: nothing is due. */
#ifndef CNK_INDEXER_UPLOAD_H
#define CNK_INDEXER_UPLOAD_H

#include "search/indexer/indexer.h"

bool cnk_indexer_list_objects(cnk_indexer *x);
bool cnk_indexer_remove_object(cnk_indexer *x);
bool cnk_indexer_upload(cnk_indexer *x);

#endif
