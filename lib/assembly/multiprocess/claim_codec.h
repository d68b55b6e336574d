/* Claims on the socket. A client only stores and appends them, so later ones for a job replace earlier ones. Any thread.
 *
 * Each is a kind and a text with its fields. A reader skips unknown kinds, and the rest of a text. */
#ifndef CNK_MULTIPROCESS_CLAIM_CODEC_H
#define CNK_MULTIPROCESS_CLAIM_CODEC_H

#include "node/client/claims.h"

/* Appends a claim to a cnk_writer. */
void cnk_shared_claim_write(void *writer, const cnk_client_claim *claim);
/* Reads claims, and returns the last one of each job, sorted by kind, event and offset. They borrow from the reader.
 * The caller frees the array. Returns 0, EPROTO or ENOMEM. */
int cnk_shared_claims_read(cnk_reader from, cnk_client_claim **ret_claims, size_t *ret_count);

#endif
