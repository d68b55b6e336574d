/* See acl_text.h. */
#include "replication/meta/acl_text.h"

#include <stdio.h>

cnk_text cnk_meta_acl_text(const cnk_acl *a, char buffer[CNK_ACL_TEXT_BYTES]) {
    const int len = snprintf(buffer, CNK_ACL_TEXT_BYTES, "%s %s to %.*s from %.*s%s",
                             a->permission == CNK_PERMISSION_DENY ? "DENY" : "ALLOW", cnk_right_name(a->right),
                             a->principal.len > 200 ? 200 : (int)a->principal.len, a->principal.p,
                             a->host.len > 64 ? 64 : (int)a->host.len, a->host.p,
                             a->pattern == CNK_PATTERN_PREFIXED ? ", prefixed" : "");
    return (cnk_text){buffer, len < CNK_ACL_TEXT_BYTES ? (size_t)len : CNK_ACL_TEXT_BYTES - 1};
}
