/* Lets a scan judge decoded records.  A record whose bytes lack the query's needles is skipped only if its schemas
 * cannot add one (U2). The decoder's thread. */
#ifndef CNK_SEARCH_DECODED_H
#define CNK_SEARCH_DECODED_H

#include "schemas/decode/decoder.h"
#include "search/match/query.h"

/* Makes an open scan judge decoded records. cnk_scan_next then gives stored records after cnk_decoder_find, and that
 * function's errors. All scans of a decoder have the same query. The caller resets `work` before each step. */
void cnk_decode_scan_attach(cnk_scan *scan, cnk_decoder *decoder);

/* Returns whether a field and its condition may look at a top-level field of the value, or below it. `leaf` may be
 * NULL. See cnk_schema_wants. */
bool cnk_decode_field_wants(const search_field *field, const search_leaf *leaf, cnk_text name, bool nested);
/* Returns whether cnk_decode_field_wants holds for any condition of the query. */
bool cnk_decode_query_wants(const cnk_query *query, cnk_text name, bool nested);

#endif
