/* The schemas that a split was made with (U3). The thread of the cnk_decode_schemas. */
#ifndef CNK_INDEXER_SPLIT_SCHEMAS_H
#define CNK_INDEXER_SPLIT_SCHEMAS_H

#include "schemas/decode/schemas.h"
#include "search/index/index.h"

/* Lists the first CNK_DECODE_KEPT_MAX schemas. `rows` has room for CNK_RUN_SCHEMAS_MAX. */
cnk_split_schemas cnk_decode_split_list(const cnk_decode_schemas *schemas, uint8_t *rows);

/* Compares a split's schemas with the current ones. 0: a scan would see the records as the split has them. ECONFLICT: a
 * schema differs. ETIMEDOUT: the registry cannot tell, or the split has another style than the view that asks. EAGAIN
 * and ENOMEM: as cnk_decode_schemas_get. *row is 0 at first, and keeps the progress. */
int cnk_decode_split_check(cnk_decode_schemas *schemas, const cnk_split *split, uint32_t *row);

#endif
