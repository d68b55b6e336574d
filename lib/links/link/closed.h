/* Keeps a mirror as closed as its source where the source's ACLs or logins do not hold here (L29). Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_CLOSED_H
#define CNK_LINK_CLOSED_H

#include "links/link/sync_acls.h"
#include "links/link/sync_round.h"

/* Returns whether the link logs in at the source, while this node serves anonymous clients. */
bool cnk_closed_needs_login(const cnk_link *link);
/* Returns whether the responding source has lost all topics that its mirrors came from, and nobody has agreed to take
 * its ACLs all the same. Call it at a response with all topics, while the client's cache has them. */
bool cnk_closed_source_is_emptied(const cnk_link *link);
/* Brings the mirrors' marks up to date, and calls `next`. `acls` has the changes that the round is about to copy, or is NULL. */
void cnk_closed_update(cnk_sync *s, const cnk_sync_acl *acls, size_t count, cnk_sync_step *next);

#endif
