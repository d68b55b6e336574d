/* Delegation tokens in the metadata. */
#ifndef CNK_META_TOKENS_H
#define CNK_META_TOKENS_H

#include "auth/delegation.h"
#include "meta/meta.h"

#define CNK_META_TOKENS_LEVEL 4 /* of the feature `security` */

enum { CNK_TOKEN_OWNER, CNK_TOKEN_REQUESTER, CNK_TOKEN_RENEWERS }; /* places among a token's users */

typedef struct cnk_meta_token {
    cnk_uuid id;
    uint8_t fingerprint[CNK_DELEGATION_FINGERPRINT_BYTES];
    int64_t issued_ms, expiry_ms, max_ms; /* Unix times */
    cnk_text users;                       /* each: u8 length · name. Empty, in a record alone: the token is deleted */
} cnk_meta_token;

typedef struct cnk_meta_tokens { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count, capacity, user_bytes;
    cnk_meta_token *at[]; /* sorted by id */
} cnk_meta_tokens;

/* Both borrow from the image. NULL: there is no such token. */
const cnk_meta_token *cnk_meta_token_find(const cnk_meta_image *image, const cnk_uuid *id);
const cnk_meta_token *cnk_meta_token_by_fingerprint(const cnk_meta_image *image, const uint8_t *fingerprint);

cnk_text cnk_meta_token_user(const cnk_meta_token *token, size_t place); /* without "User:"; p NULL: past the last */
bool cnk_meta_token_renews(const cnk_meta_token *token, cnk_text user);  /* is its owner, or one of its renewers */

void cnk_meta_token_write(const cnk_meta_token *token, cnk_writer *out); /* the body of its record */
int cnk_meta_token_read(cnk_reader *body, cnk_meta_token *ret_token);    /* borrows `users`; ECORRUPT */
void cnk_meta_command_token(cnk_meta_command *command, const cnk_meta_token *token);

/* For this module. */
int cnk_meta_token_apply(cnk_meta_image *image, cnk_reader *body);
void cnk_meta_tokens_unref(cnk_meta_tokens *tokens); /* NULL-safe */

#endif
