/* Tells discovery whether the ACLs of a new copy are here (L17). Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_SYNC_ACLS_H
#define CNK_LINK_SYNC_ACLS_H

#include "links/link/worker.h"

/* Returns the request for all ACLs. It needs version 1 or later. */
cnk_describe_acls_request cnk_sync_acls_request(void);
/* Returns whether the ACL's principal has the type that all logins here have. */
bool cnk_sync_acl_is_for_user(const cnk_acl *acl);
/* Returns whether the ACL is about a topic of this name. */
bool cnk_sync_acl_covers(const cnk_acl *acl, const char *topic);
/* Asks `matters` about each ACL that is still to be added or removed here. Returns 1 if one matters, else 0 or ENOMEM. */
int cnk_sync_acls_differ(const cnk_link *link, const cnk_describe_acls_response *response,
                         bool (*matters)(const void *arg, const cnk_acl *acl), const void *arg);

#endif
