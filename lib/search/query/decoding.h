/* Decides whether a search decodes records, and gathers the warnings of its decoders. */
#ifndef CNK_QUERY_DECODING_H
#define CNK_QUERY_DECODING_H

#include "search/query/query.h"

/* Shard 0's thread. */
int cnk_query_decoding_begin(query_search *s);                                               /* ENOMEM */
void cnk_query_decoding_note(query_search *s, search_target *t, const cnk_decoder *decoder); /* after its job */
/* Any thread. */
bool cnk_query_aggregates_fields(const query_search *s); /* of the records' values */
void cnk_query_decoder_begin(query_search *s, const search_target *t, cnk_decoder *decoder);

#endif
