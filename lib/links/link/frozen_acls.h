/* Decides which ACLs no longer follow the source (L24). It does no I/O. Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_FROZEN_ACLS_H
#define CNK_LINK_FROZEN_ACLS_H

#include "links/link/sync_acls.h"

struct cnk_sync;

/* Returns the value of the option `promoting` with the topics of the round's promotion. After NULL, the round is given up. */
const char *cnk_frozen_acls_promoting(struct cnk_sync *s);
/* Returns whether the topic is a promoted copy of the link's source. */
bool cnk_frozen_acls_is_promoted(const cnk_link *link, const cnk_meta_topic *topic);
/* Sets `is_frozen` of each changed ACL. */
void cnk_frozen_acls_mark(const cnk_link *link, cnk_sync_acl *acls, size_t count);

#endif
