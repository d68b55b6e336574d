/* Describes an ACL in words, for the audit log. Any thread. */
#ifndef CNK_META_ACL_TEXT_H
#define CNK_META_ACL_TEXT_H

#include "replication/meta/meta.h"

enum { CNK_ACL_TEXT_BYTES = 320 };

/* Writes "ALLOW READ to User:alice from *" into `buffer`, and returns that text. Long names are cut. */
cnk_text cnk_meta_acl_text(const cnk_acl *acl, char buffer[CNK_ACL_TEXT_BYTES]);

#endif
