/* The registry at schema.registry.url, and a cache of its answers. Shard 0's thread. */
#ifndef CNK_DECODE_OUTSIDE_H
#define CNK_DECODE_OUTSIDE_H

#include "schemas/decode/decode.h"

/* EINVAL or EUNSUPPORTED with a sentence, ENOMEM. Free d->outside after an error, too. */
int cnk_decode_outside_open(cnk_decode *d, const cnk_conf *conf, chronik_error *err);
void cnk_decode_outside_stop(struct decode_outside *outside); /* NULL-safe, like the next one */
void cnk_decode_outside_free(struct decode_outside *outside);
void cnk_decode_outside_ask(struct decode_outside *outside, cnk_decode_lookup *lookup); /* as cnk_decode_lookup_begin */

#endif
