/* Decides which ACLs stay for topics whose source topic is gone (L26). It does no I/O. Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_KEPT_ACLS_H
#define CNK_LINK_KEPT_ACLS_H

#include "links/link/sync_acls.h"

struct cnk_sync;

/* Holds back the deletions in a list of cnk_sync_acls_list that would take such a topic's ACLs. Returns the list, with
 * the ACLs to add for these topics at its end, or NULL if the round's arena is full. */
cnk_sync_acl *cnk_kept_acls_hold_back(struct cnk_sync *s, cnk_sync_acl *acls, size_t *count);

#endif
