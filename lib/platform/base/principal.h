/* Finds the spellings of a user that make an ACL or a quota match nobody. Kafka accepts them, so they get a warning. */
#ifndef CNK_BASE_PRINCIPAL_H
#define CNK_BASE_PRINCIPAL_H

#include "platform/base/bytes.h"

/* Returns a constant sentence about an ACL's principal or host, or NULL if both look right. */
const char *cnk_acl_warning(cnk_text principal, cnk_text host);
/* Returns why an ACL that denies can never apply, or NULL. Chronik's own interfaces refuse such an ACL. `topic`: its name or
 * prefix; empty for other resources. */
const char *cnk_acl_void_denial(cnk_text principal, cnk_text host, cnk_text topic);
/* Returns a constant sentence about a quota's user, or NULL if it looks right. */
const char *cnk_quota_user_warning(cnk_text user);

#endif
