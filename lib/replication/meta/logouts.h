/* The console's logins that were ended before their expiry, and marks of users (users.c). Any thread may read a published image. */
#ifndef CNK_META_LOGOUTS_H
#define CNK_META_LOGOUTS_H

#include "replication/meta/meta.h"

#define CNK_META_LOGOUT_FOREVER INT64_MAX /* the expiry of a user's mark */

typedef struct cnk_meta_logout {
    cnk_uuid id;       /* of the login */
    int64_t expiry_ms; /* the Unix time at which the login would have ended */
    uint64_t owner;    /* a hash of the user's name, for the limit of one user */
} cnk_meta_logout;

typedef struct cnk_meta_logouts { /* immutable */
    atomic_uint refs;
    size_t count;
    cnk_meta_logout at[]; /* sorted by id */
} cnk_meta_logouts;

/* Returns whether the login with this id was ended. */
bool cnk_meta_is_logged_out(const cnk_meta_image *image, const cnk_uuid *id);
/* Writes one logout, as it stands in the record. */
void cnk_meta_logout_write(const cnk_meta_logout *logout, cnk_writer *out);
/* Reads one logout. The reader has the error. */
cnk_meta_logout cnk_meta_logout_read(cnk_reader *from);
/* Adds logouts to a command. The command also forgets all logouts that expire before `forget_ms`. */
void cnk_meta_command_logouts(cnk_meta_command *command, const cnk_meta_logout *logouts, size_t count,
                              int64_t forget_ms);
/* Adds a record that removes the logout with this id. Release 0.1.6 skips it. */
void cnk_meta_command_logout_gone(cnk_meta_command *command, const cnk_uuid *id);

/* The rest is for this module. */

/* Writes the body of a record. */
void cnk_meta_logouts_write(const cnk_meta_logout *logouts, size_t count, int64_t forget_ms, cnk_writer *out);
/* Applies the body of a record. Returns 0, ECORRUPT or ENOMEM. */
int cnk_meta_logouts_apply(cnk_meta_image *image, cnk_reader *body);
/* Removes the logout with this id from an unpublished image, if it is there. Returns 0 or ENOMEM. */
int cnk_meta_logouts_drop(cnk_meta_image *image, const cnk_uuid *id);
/* Gives a reference back. `logouts` may be NULL. */
void cnk_meta_logouts_unref(cnk_meta_logouts *logouts);

#endif
