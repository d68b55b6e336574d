/* A chronik_store: a store that the host has opened or supplied, with a reference count. Any thread. */
#ifndef CNK_STORE_HANDLE_H
#define CNK_STORE_HANDLE_H

#include "storage/store/store.h"

#define CNK_STORE_HOST_URL "host:" /* names cnk_store_options.host */

/* Opens a store like chronik_store_open. Copies the options; NULL: the defaults. */
int cnk_store_handle_open(const cnk_conf *conf, const char *url, chronik_error *err, chronik_store **ret_store);
/* Takes a reference, which chronik_store_free gives back. EINVAL: the store is NULL. EFORKED. */
int cnk_store_handle_ref(chronik_store *store, chronik_error *err);

/* Returns the URL of an opened store, and its own options; NULL for a supplied one. Both are borrowed from the
 * store. */
const char *cnk_store_handle_url(const chronik_store *store, cnk_store_options *ret_options);
/* Makes a cnk_store that borrows the handle, and refuses new calls once *given_up (may be NULL) is true. ENOMEM. */
int cnk_store_handle_view(chronik_store *store, const atomic_bool *given_up, chronik_error *err, cnk_store *ret_view);

#endif
