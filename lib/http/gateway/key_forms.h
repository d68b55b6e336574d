/* The bytes under which a key may wait in a scheduling topic (N24). The scheduler compares bytes, and each version of the target's
 * key schema encodes the same key differently. */
#ifndef CNK_GATEWAY_KEY_FORMS_H
#define CNK_GATEWAY_KEY_FORMS_H

#include "http/gateway/schemas.h"

/* Returns the number of versions that a subject has, or had before a soft deletion. It was looked up before. */
size_t cnk_gateway_key_versions(const cnk_gateway_schema *schema);
/* Lists the key as it is given, and its encoding by each such version that it fits, if need be without later fields that have their
 * defaults. `ret_forms` has room for one more than the versions, and borrows from the key and the arena. Returns 0 or ENOMEM.
 * It parses, so it belongs in a job. */
int cnk_gateway_key_forms(const cnk_gateway_schema *schema, cnk_text key, cnk_arena *arena, cnk_text *ret_forms,
                          size_t *ret_count);

#endif
