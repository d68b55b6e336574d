/* The decoded key and value of a hit. They are packed, so that they travel with it between pages and nodes. Any thread. */
#ifndef CNK_QUERY_HIT_DECODED_H
#define CNK_QUERY_HIT_DECODED_H

#include "search/query/query.h"

/* Packs the record that the decoder has read. Of a decoded value it takes the bytes [from, to). */
void cnk_query_decoded_pack(cnk_writer *to, const cnk_decoder *decoder, int32_t value_from, int32_t value_to);
cnk_record cnk_query_decoded_record(const search_hit *hit); /* the record, as far as it is decoded */
/* Appends ,"_decoded":{…} if the hit names a schema. `texts`: SOURCE_KEY and SOURCE_VALUE, as far as they are shown. */
void cnk_query_decoded_put(cnk_writer *to, const search_hit *hit, unsigned texts);

#endif
