/* Which of a user's passwords counts, and which users are restricted. Any thread may read a published image. */
#ifndef CNK_META_USERS_H
#define CNK_META_USERS_H

#include "replication/meta/logouts.h"

/* Returns the credential that counts for a login, borrowed from the image or from `named`, or NULL. `named` are the users of sasl.users,
 * and may be NULL. PLAIN gets the user's newest password, whichever its mechanism. */
const cnk_credential *cnk_meta_user_choose(const cnk_meta_image *image, const cnk_users *named, cnk_text name,
                                           cnk_mechanism mechanism);
/* Returns the logout which records that a password for SCRAM-SHA-512 is newer than this credential for SCRAM-SHA-256. */
cnk_meta_logout cnk_meta_user_supersession(cnk_text name, const cnk_credential *older);

/* Returns the logout which records that the stored user of this name is no administrator. */
cnk_meta_logout cnk_meta_user_restriction(cnk_text name);
/* Returns whether the user has that record. */
bool cnk_meta_user_is_restricted(const cnk_meta_image *image, cnk_text name);

#endif
