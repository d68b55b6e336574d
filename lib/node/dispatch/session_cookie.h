/* The cookie of the console's login, as text. No I/O and no clock; any thread. */
#ifndef CNK_DISPATCH_SESSION_COOKIE_H
#define CNK_DISPATCH_SESSION_COOKIE_H

#include "platform/auth/auth.h"
#include "platform/base/uuid.h"

/* These are the numbers in the cookie. */
typedef enum api_session_kind {
    API_SESSION_NONE,
    API_SESSION_PASSWORD,
    API_SESSION_TOKEN,
    API_SESSION_KEY
} api_session_kind;

typedef struct api_session {
    api_session_kind kind;
    cnk_uuid id;                       /* random; a logout names it */
    int64_t expiry_ms;                 /* Unix time */
    uint64_t signing_key;              /* the fingerprint of the key that has signed the token; 0 for other kinds */
    char user[CNK_USER_BYTES_MAX + 1]; /* "" for the admin key */
    uint8_t mac[CNK_HMAC_BYTES];
} api_session;

/* Sizes with the NUL. */
enum { CNK_API_COOKIE_NAME_BYTES = 8 + CNK_UUID_TEXT_SIZE, CNK_API_COOKIE_VALUE_BYTES = 432 };

/* Writes the name of a cluster's cookie. A browser sends all cookies of a host to each of its ports, so two clusters need two names. */
void cnk_api_cookie_name(const cnk_uuid *cluster_id, char ret_name[CNK_API_COOKIE_NAME_BYTES]);
/* Finds the next cookie with this name in the value of a header Cookie, and moves `header` behind it. Returns false if there is none. */
bool cnk_api_cookie_next(cnk_text *header, const char *name, cnk_text *ret_value);
/* Parses a cookie's value, without checking its MAC. Returns false if it is malformed. */
bool cnk_api_cookie_read(cnk_text value, api_session *ret_session);
/* Writes the cookie's value for a session that has its MAC. */
void cnk_api_cookie_write(const api_session *session, char ret_value[CNK_API_COOKIE_VALUE_BYTES]);
/* Computes the MAC over all other members of the session. Returns 0 or ENOMEM. */
int cnk_api_cookie_mac(const api_session *session, cnk_text secret, const cnk_uuid *cluster_id, cnk_text credential,
                       uint8_t ret_mac[CNK_HMAC_BYTES]);

#endif
