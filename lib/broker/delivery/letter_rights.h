/* Applies the permissions and the quota of the user who has set a group's dead-letter topic. Any shard. */
#ifndef CNK_DELIVERY_LETTER_RIGHTS_H
#define CNK_DELIVERY_LETTER_RIGHTS_H

#include "broker/shard/context.h"

enum { CNK_LETTER_LACK_BYTES = 200 };
#define CNK_LETTER_LACK_REMEDY "Grant it, or set or remove the group's dead-letter topic"

/* Returns whether that user lacks a permission for the letters of `source`. If so, `ret_clause` names it. */
bool cnk_delivery_letters_lack_right(const cnk_shard *shard, cnk_text group, cnk_text source,
                                     char ret_clause[CNK_LETTER_LACK_BYTES]);
/* Counts letters against that user's producer_byte_rate, with multi.tenant. They never wait for it. */
void cnk_delivery_letters_charge(cnk_shard *shard, cnk_text group, const char *topic, size_t bytes);

#endif
