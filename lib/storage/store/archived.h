/* Objects that a bucket has archived: it lists them with their sizes, but refuses to read them. */
#ifndef CNK_STORE_ARCHIVED_H
#define CNK_STORE_ARCHIVED_H

#include <errno.h>
#include <stdbool.h>

/* The sys_errno of an EACCES for such an object. */
#define CNK_STORE_ARCHIVED ENODEV

/* Returns, within the callback of a list, whether the bucket gives the object an archive's storage class. Only a read proves that it is
 * archived. This is no member of chronik_store_object, because the stores of released hosts copy that struct. */
bool cnk_store_may_be_archived(void);

#endif
