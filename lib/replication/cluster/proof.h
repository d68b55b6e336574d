/* proof: shows that a node knows the secret of the cluster. Pure.
 *
 * A proof is HMAC-SHA-256, under the secret, of a word for the speaker's part and of all that both have said so far, with a random number
 * from each. So it fits one connection, and one direction. While the secret changes there are two, and a proof under each: one that the other
 * node knows is enough. */
#ifndef CNK_CLUSTER_PROOF_H
#define CNK_CLUSTER_PROOF_H

#include "platform/auth/auth.h"
#include "platform/base/bytes.h"
#include "platform/base/uuid.h"

#define CNK_SECRETS_MAX 2

typedef struct cnk_secrets {
    cnk_text at[CNK_SECRETS_MAX]; /* borrowed */
    size_t count;                 /* 0: this node knows none */
    cnk_uuid drawn; /* by the founding, and told to new nodes. Zero: each node is configured with a secret */
} cnk_secrets;

typedef struct cnk_proofs {
    uint8_t count; /* 0: the sender knows no secret */
    uint8_t at[CNK_SECRETS_MAX][CNK_HMAC_BYTES];
} cnk_proofs;

/* Makes a proof under each secret. Without memory it makes none. */
void cnk_proofs_make(const cnk_secrets *secrets, const char *part, cnk_text said, cnk_proofs *ret_proofs);
/* Returns whether one of the proofs is right under one of the secrets. All wrong proofs take the same time. */
bool cnk_proofs_right(const cnk_secrets *secrets, const char *part, cnk_text said, const cnk_proofs *proofs);

/* Appends the proofs: u8 count · each 32 bytes. */
void cnk_proofs_write(cnk_writer *w, const cnk_proofs *proofs);
/* Reads proofs. Invalid bytes fail the reader, and give none. */
void cnk_proofs_read(cnk_reader *r, cnk_proofs *ret_proofs);

/* Derives a data directory's id from its key, or returns zero without memory. Many know the id, but only the
 * directory's owner can show the key. */
cnk_uuid cnk_directory_of_key(const cnk_uuid *key);

#endif
