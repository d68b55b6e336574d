/* Delegation tokens in the metadata, which keeps a token's fingerprint and never its secret. Any thread may read a
 * published image. */
#ifndef CNK_META_TOKENS_H
#define CNK_META_TOKENS_H

#include "platform/auth/delegation.h"
#include "replication/meta/meta.h"

#define CNK_META_TOKENS_LEVEL 4 /* of the feature `security` */

enum { CNK_TOKEN_OWNER, CNK_TOKEN_REQUESTER, CNK_TOKEN_RENEWERS }; /* places among a token's users */

/* Where a user's password is kept. A user with a JWT, a certificate or a JAAS line has none. These numbers are stored. */
typedef enum cnk_password_source { CNK_PASSWORD_NONE, CNK_PASSWORD_STORED, CNK_PASSWORD_OPTION } cnk_password_source;

typedef struct cnk_meta_token {
    cnk_uuid id;
    uint8_t fingerprint[CNK_DELEGATION_FINGERPRINT_BYTES];
    int64_t issued_ms, expiry_ms, max_ms; /* Unix times */
    cnk_text users;                       /* each: u8 length · name. Empty, in a record alone: the token is deleted */
    uint8_t sources[CNK_TOKEN_RENEWERS];  /* cnk_password_source of owner and requester, at the creation */
} cnk_meta_token;

typedef struct cnk_meta_tokens { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count, capacity, user_bytes;
    cnk_meta_token *at[]; /* sorted by id */
} cnk_meta_tokens;

/* Returns the token with this id, borrowed from the image, or NULL. */
const cnk_meta_token *cnk_meta_token_find(const cnk_meta_image *image, const cnk_uuid *id);
/* Returns the token with this fingerprint, borrowed from the image, or NULL. It walks all tokens. */
const cnk_meta_token *cnk_meta_token_by_fingerprint(const cnk_meta_image *image, const uint8_t *fingerprint);

/* Returns the token's user at this place, without "User:". `p` is NULL past the last. */
cnk_text cnk_meta_token_user(const cnk_meta_token *token, size_t place);
/* Returns whether the user is the token's owner, or one of its renewers. */
bool cnk_meta_token_renews(const cnk_meta_token *token, cnk_text user);

/* Appends the body of the token's record. */
void cnk_meta_token_write(const cnk_meta_token *token, cnk_writer *out);
/* Reads such a body, from which `users` borrows. Returns 0 or ECORRUPT. */
int cnk_meta_token_read(cnk_reader *body, cnk_meta_token *ret_token);
/* Adds a record that stores the token, or deletes it if it has no users. */
void cnk_meta_command_token(cnk_meta_command *command, const cnk_meta_token *token);

/* Applies such a record to an unpublished image. Returns 0, ECORRUPT or ENOMEM. It is for this module, as the next. */
int cnk_meta_token_apply(cnk_meta_image *image, cnk_reader *body);
/* Gives a reference back; the last one frees the list, and releases its tokens. NULL-safe. */
void cnk_meta_tokens_unref(cnk_meta_tokens *tokens);

#endif
