/* auth: authenticates users. It has passwords as credentials (RFC 5802), and the exchange of a login: PLAIN (RFC 4616),
 * SCRAM-SHA-256 (RFC 7677) and SCRAM-SHA-512. Messages in, messages out: no I/O, no clock, no memory but the
 * caller's.
 *
 *     cnk_sasl_begin ─► cnk_sasl_receive ─► the caller looks the name up ─► cnk_sasl_answer ─► SENT, and again ─► DONE or FAILED
 *
 * cnk_sasl_receive is quick. cnk_sasl_answer may hash for 20 ms and touches nothing but its arguments, so it fits a job.
 * Names and passwords are compared as bytes, without SASLprep, as Kafka does. */
#ifndef CNK_AUTH_AUTH_H
#define CNK_AUTH_AUTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

#include "platform/base/regex.h"
#include "platform/base/bytes.h"

typedef enum cnk_mechanism { /* SCRAM's numbers are those of Kafka's messages */
                             CNK_PLAIN,
                             CNK_SCRAM_SHA_256,
                             CNK_SCRAM_SHA_512,
                             CNK_OAUTHBEARER, /* has no password; see oauth/bearer.h */
                             CNK_MECHANISM_COUNT
} cnk_mechanism;

enum {
    CNK_HASH_BYTES_MAX = 64,
    CNK_SALT_BYTES_MAX = 128,
    CNK_SCRAM_ITERATIONS_MIN = 4096, /* as Kafka's */
    CNK_SCRAM_ITERATIONS_MAX = 16384,
    CNK_USER_BYTES_MAX = 255,
    CNK_SASL_TOKEN_BYTES_MAX = 1024, /* of one message; a longer one fails */
    CNK_SASL_NONCE_BYTES = 24,       /* the random bytes that cnk_sasl_begin needs */
    CNK_SASL_ERROR_BYTES = 128
};

/* Returns the mechanism's name in SASL, such as "SCRAM-SHA-256". */
const char *cnk_mechanism_name(cnk_mechanism mechanism);
/* Returns the mechanism of exactly this name, or -1. */
int cnk_mechanism_find(cnk_text name);

/* ---- credentials ------------------------------------------------------------------------------------------------- */

/* The stored form of a password. It does not reveal the password, and logs nobody in. */
typedef struct cnk_credential {
    cnk_mechanism mechanism; /* one of SCRAM's */
    uint32_t iterations;
    uint32_t salt_len;
    uint8_t salt[CNK_SALT_BYTES_MAX];
    uint8_t stored_key[CNK_HASH_BYTES_MAX], server_key[CNK_HASH_BYTES_MAX];
} cnk_credential;

/* Returns the length of the mechanism's hash: 64 for SCRAM-SHA-512, otherwise 32. */
size_t cnk_mechanism_bytes(cnk_mechanism mechanism);

/* Derives the keys from a password, which takes milliseconds. The caller has set mechanism, iterations and salt.
 * Returns 0 or ENOMEM. */
int cnk_credential_hash(cnk_credential *credential, cnk_text password);
/* Derives the keys from a salted password, as Kafka's tools send it. The caller has set the mechanism. Returns 0 or
 * ENOMEM. */
int cnk_credential_of_salted(cnk_credential *credential, const uint8_t *salted);

/* Makes a credential without keys for a name that is unknown or has no salt of its own. A name always gets the same
 * salt, so a client cannot tell which names exist. Returns 0 or ENOMEM. */
int cnk_credential_unknown(cnk_credential *ret, cnk_mechanism mechanism, cnk_text secret, cnk_text name);

/* ---- the users that an option names ------------------------------------------------------------------------------ */

typedef struct cnk_users cnk_users; /* never changes: any thread */

/* Parses "name:password,name:password", and hashes each password. A backslash escapes a comma, a colon or a backslash.
 * Returns 0, ENOMEM, or EINVAL with a message that contains no password. */
int cnk_users_new(const char *text, cnk_text secret, chronik_error *err, cnk_users **ret_users);
/* Wipes the credentials and frees the users. NULL-safe. */
void cnk_users_free(cnk_users *users);
/* Returns the user's credential for the mechanism, borrowed, or NULL if there is no such user. PLAIN gets that of
 * SCRAM-SHA-256. */
const cnk_credential *cnk_users_find(const cnk_users *users, cnk_text name, cnk_mechanism mechanism);
/* Returns the number of users, or 0 for NULL. */
size_t cnk_users_count(const cnk_users *users);
/* Returns a user's name, borrowed. `index` must be below the count. */
cnk_text cnk_users_name(const cnk_users *users, size_t index);

/* ---- a login ----------------------------------------------------------------------------------------------------- */

typedef enum cnk_sasl_state { CNK_SASL_FIRST, CNK_SASL_SENT, CNK_SASL_DONE, CNK_SASL_FAILED } cnk_sasl_state;

typedef struct cnk_sasl {
    cnk_mechanism mechanism;
    cnk_sasl_state state;
    char user[CNK_USER_BYTES_MAX + 1]; /* once the first message has been received */
    size_t user_len;
    cnk_credential credential;
    bool is_named;  /* cnk_sasl_name has set `user` */
    bool known;     /* the credential is a user's */
    bool delegated; /* SCRAM with tokenauth=true: `user` is the id of a delegation token */
    char nonce[2 * CNK_SASL_NONCE_BYTES];
    char gs2[CNK_USER_BYTES_MAX + 8]; /* the header of the client's first message */
    size_t gs2_len;
    uint8_t token[CNK_SASL_TOKEN_BYTES_MAX]; /* received, and not answered yet */
    size_t token_len;
    char said[4 * CNK_SASL_TOKEN_BYTES_MAX]; /* AuthMessage (RFC 5802, section 3), as far as it has been said */
    size_t said_len, nonce_at, nonce_len;    /* the whole nonce, in `said` */
    char answer[2 * CNK_SASL_TOKEN_BYTES_MAX];
    size_t answer_len;
} cnk_sasl;

/* Starts a login. The server's nonce is made from `random`. */
void cnk_sasl_begin(cnk_sasl *sasl, cnk_mechanism mechanism, const uint8_t random[CNK_SASL_NONCE_BYTES]);
/* Names the user of a SCRAM login, as PostgreSQL's protocol does. The name in the client's first message then does not count. */
void cnk_sasl_name(cnk_sasl *sasl, cnk_text user);
/* Takes the client's message. True: it is the first, and `user` is known: `credential` and `known` must be set before the answer. */
bool cnk_sasl_receive(cnk_sasl *sasl, const uint8_t *token, size_t len);
/* Works like cnk_sasl_receive for a PLAIN login over HTTP: "name:password", plain or in base64 (RFC 7617). */
bool cnk_sasl_receive_pair(cnk_sasl *sasl, cnk_text pair, bool base64);
/* Moves the login to its next state. If that is SENT or DONE, `answer` has the message for the client. ENOMEM fails the
 * login. */
int cnk_sasl_answer(cnk_sasl *sasl);
/* Overwrites the whole login with zeros, since it holds secrets. */
void cnk_sasl_wipe(cnk_sasl *sasl);

/* ---- for those who keep secrets ---------------------------------------------------------------------------------- */

/* Overwrites memory with zeros, in a way that the compiler cannot remove. */
void cnk_wipe(void *p, size_t len);
/* Returns whether the bytes are equal, in a time that depends on `len` alone. */
bool cnk_same_secret(const void *a, const void *b, size_t len);

enum { CNK_HMAC_BYTES = 32 };
/* Computes HMAC-SHA-256 (RFC 2104). Returns 0 or ENOMEM. */
int cnk_hmac(cnk_text key, cnk_text data, uint8_t ret[CNK_HMAC_BYTES]);

/* ---- certificates ------------------------------------------------------------------------------------------------ */

/* Writes the subject of a certificate (DER) as Java does: "CN=alice,OU=payments,O=Example". Returns 0, ETOOLARGE, or
 * EINVAL if it is no certificate. */
int cnk_certificate_name(const uint8_t *der, size_t len, char *ret_text, size_t size);

/* Kafka's ssl.principal.mapping.rules: the first rule that matches a whole subject maps it to a user's name. */
typedef struct cnk_name_rules cnk_name_rules;
/* Parses up to 32 rules, and copies the text. Returns 0, ENOMEM, or EINVAL with the mistake. */
int cnk_name_rules_new(const char *text, chronik_error *err, cnk_name_rules **ret_rules);
/* Frees the rules. NULL-safe. */
void cnk_name_rules_free(cnk_name_rules *rules);
/* Writes the name as the first matching rule maps it. Returns 0, ENOTFOUND if no rule matches, ETOOLARGE or ENOMEM. Any
 * thread. */
int cnk_name_rules_apply(const cnk_name_rules *rules, const char *name, char *ret_text, size_t size);

#endif
