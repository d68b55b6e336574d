/* A snapshot of a user's permissions, for work that goes on in a job or on another shard. */
#ifndef CNK_SHARD_PERMIT_H
#define CNK_SHARD_PERMIT_H

#include "broker/shard/rights.h"

typedef struct cnk_permit {   /* zeroed, it allows everything */
    bool limited;             /* ACLs count */
    bool open;                /* as in cnk_asker */
    bool confined;            /* as cnk_shard_is_confined */
    cnk_text principal, host; /* borrowed from the asker */
    cnk_meta_acls *acls;      /* a reference, or NULL */
} cnk_permit;

/* Replaces the permit with the caller's present permissions. On the shard of the context's asker. */
void cnk_permit_take(cnk_permit *permit, const cnk_context *context);
/* Releases the ACLs, and zeroes the permit. Any thread. */
void cnk_permit_release(cnk_permit *permit);
/* Returns whether the user has the right to a topic of this name. Any thread. */
bool cnk_permit_allows(const cnk_permit *permit, cnk_right right, cnk_text topic);

#endif
