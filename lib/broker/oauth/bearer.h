/* The client's first message of SASL OAUTHBEARER (RFC 7628, section 3.1). Pure.
 *
 *     n,[a=name], 0x01 auth=Bearer TOKEN 0x01 [key=value 0x01]… 0x01 */
#ifndef CNK_OAUTH_BEARER_H
#define CNK_OAUTH_BEARER_H

#include "broker/oauth/jwt.h"

enum { CNK_BEARER_BYTES_MAX = CNK_JWT_BYTES_MAX + 4096 };

typedef struct cnk_bearer { /* points into the message */
    cnk_text token;
    cnk_text acts_as; /* with its escapes; may be empty */
} cnk_bearer;

/* Parses the message, and ignores its extensions. Returns false if it is malformed. */
bool cnk_bearer_read(cnk_text message, cnk_bearer *ret_bearer);
/* Returns false if the client wants to act as somebody else than the subject. */
bool cnk_bearer_is_of(const cnk_bearer *bearer, const char *subject);

#endif
