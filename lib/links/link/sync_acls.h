/* Lists the ACLs of both sides, for copying, discovery (L17) and the comparison. Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_SYNC_ACLS_H
#define CNK_LINK_SYNC_ACLS_H

#include "links/link/worker.h"

enum { CNK_SYNC_TAG_BYTES = 8, CNK_SYNC_COPIED_MAX = 4000 };

typedef struct cnk_sync_acl {
    char tag[CNK_SYNC_TAG_BYTES]; /* first, for sorting */
    cnk_acl acl;
    bool is_here, is_at_source;
    bool is_copied;  /* it is here, and the link has added it */
    bool is_changed; /* it is missing here, or is copied and the source has deleted it */
    bool is_frozen;  /* the link does not copy that change */
} cnk_sync_acl;

/* Returns whether the source has taken a right away: by a new denial, or by deleting a grant. */
static inline bool cnk_sync_acl_restricts(const cnk_sync_acl *a) {
    return a->is_changed && a->is_at_source == (a->acl.permission == CNK_PERMISSION_DENY);
}

/* Returns whether the ACL covers more than one name. */
static inline bool cnk_sync_acl_is_pattern(const cnk_acl *acl) {
    return acl->pattern == CNK_PATTERN_PREFIXED || cnk_text_is(acl->name, "*");
}

/* Writes the hash by which the option `copied.acls` lists an ACL. Returns false for an ACL that cannot be stored here. */
bool cnk_sync_acl_tag(const cnk_acl *acl, char ret_tag[CNK_SYNC_TAG_BYTES]);
/* Compares two tags, or two cnk_sync_acl by their tags. */
int cnk_sync_acl_by_tag(const void *a, const void *b);
/* Returns the request for all ACLs. It needs version 1 or later. */
cnk_describe_acls_request cnk_sync_acls_request(void);
/* Returns whether the ACL's principal has the type that all logins here have. */
bool cnk_sync_acl_is_for_user(const cnk_acl *acl);
/* Returns whether the ACL is about a topic of this name. */
bool cnk_sync_acl_covers(const cnk_acl *acl, const char *topic);
/* Returns whether two ACLs may apply to the same request. It ignores their hosts. */
bool cnk_sync_acls_overlap(const cnk_acl *a, const cnk_acl *b);
/* Returns the distinct ACLs of both sides in the order of their tags, or NULL if the arena is full. They borrow their
 * texts from the response and from the shard's image. */
cnk_sync_acl *cnk_sync_acls_list(const cnk_link *link, const cnk_describe_acls_response *response, cnk_arena *arena,
                                 size_t *ret_count);

#endif
