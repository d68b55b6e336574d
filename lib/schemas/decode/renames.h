/* Gives renamed fields the names by which a view reads them (U15). The decoder's thread. */
#ifndef CNK_DECODE_RENAMES_H
#define CNK_DECODE_RENAMES_H

#include "schemas/decode/schemas.h"

/* Lists the fields that s->followed_path names, and that the entry's schema calls otherwise. Returns 0 or ENOMEM. */
int cnk_decode_renames_find(const cnk_decode_schemas *s, cnk_decode_entry *entry);
/* Changes their names in the JSON that `schema` has made of a value. `message` is its Protobuf type. Returns 0 or ENOMEM. */
int cnk_decode_renames_apply(const cnk_decode_entry *entry, const cnk_schema *schema, const char *message,
                             cnk_writer *json);

#endif
