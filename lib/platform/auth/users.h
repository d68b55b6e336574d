/* The users of an option: whether two nodes have the same password for one, and which stored credentials take its place. Any thread. */
#ifndef CNK_AUTH_USERS_H
#define CNK_AUTH_USERS_H

#include "platform/auth/auth.h"

/* Returns CNK_HMAC_BYTES that depend only on the user's name and password, or NULL if there is no such user. A credential does not serve for this,
 * since a node that has just joined its cluster has other salts. The mark is quick to guess from, so it must not leave the process. Any thread. */
const uint8_t *cnk_users_password_mark(const cnk_users *users, cnk_text name);

/* Checks whether the credential was made from the password that the option gives the user. That takes milliseconds. Returns 0, ENOMEM, or
 * EACCES: the password is another, or the option does not name the user. */
int cnk_users_check_credential(const cnk_users *users, cnk_text name, const cnk_credential *credential);

/* The option hides a stored credential of its user, unless a release up to 0.1.6 stored it while the option named the user. Such a credential has
 * a mark behind its salt. */
enum { CNK_OVERRIDE_MARK_BYTES = 16 };

/* Returns whether the credential has the mark. NULL: false. */
bool cnk_credential_overrides(const cnk_credential *credential);
/* Returns whether the option would hide this stored credential. NULL: false. */
static inline bool cnk_credential_is_hidden(const cnk_credential *c) { return c && !cnk_credential_overrides(c); }
/* Returns the length of the salt without a mark. */
size_t cnk_credential_salt_len(const cnk_credential *credential);

#endif
