/* Keys of _schemas that another registry has spelled in its own way (G9). Compaction compares bytes, so a tombstone
 * with the usual key would leave such a record, and it would count again once the tombstone is gone. Any thread. */
#ifndef CNK_REGISTRY_KEYS_H
#define CNK_REGISTRY_KEYS_H

#include "schemas/registry/image.h"

/* The spellings of one key that still have a value in the topic. */
typedef struct cnk_registry_keys {
    bool gone;      /* the newest record of any spelling is a tombstone */
    cnk_text usual; /* the key as Chronik writes it */
    cnk_text odd;   /* the others, each behind its length as be32 */
} cnk_registry_keys;

/* Notes a record with the key `given`. 0 or ENOMEM. */
int cnk_registry_keys_note(cnk_registry_image *draft, cnk_text usual, cnk_text given, bool tombstone);
int cnk_registry_keys_inherit(cnk_registry_image *draft, const cnk_registry_image *base); /* 0 or ENOMEM */
/* Takes the first spelling from a copy of `odd`. Returns false at the end. */
bool cnk_registry_keys_next(cnk_text *odd, cnk_text *ret_key);

#endif
