/* Tells whether two nodes, or two starts, have the same password for a user of an option. */
#ifndef CNK_AUTH_USERS_H
#define CNK_AUTH_USERS_H

#include "auth/auth.h"

/* Returns CNK_HMAC_BYTES that depend only on the user's name and password, or NULL if there is no such user. A credential does not serve for this,
 * since a node that has just joined its cluster has other salts. The mark is quick to guess from, so it must not leave the process. Any thread. */
const uint8_t *cnk_users_password_mark(const cnk_users *users, cnk_text name);

#endif
