/* Opens a chronik_store by its URL. It stands apart from handle.c, so that a program which opens none links no dialect of a store,
 * no table of options and no cryptography. Any thread. */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/paths.h"
#include "platform/io/posix.h"
#include "storage/store/handle_state.h"
#include "storage/store/internal.h"

enum { URL_BYTES = 4096 };

/* Copies the URL, and makes it and the options independent of the working directory: a node opens the store again. */
static int anchor(chronik_store *store, const char *url) {
    char base[URL_BYTES];
    const bool has_base = cnk_working_directory(base, sizeof base),
               relative = has_base && cnk_conf_store_is_relative(url);
    const size_t size = (relative ? strlen(base) + 1 : 0) + strlen(url) + 1;
    if (!(store->url = cnk_malloc(size))) return CHRONIK_ENOMEM;
    snprintf(store->url, size, "%s%s%s", relative ? base : "", relative ? "/" : "", url);
    return has_base ? cnk_conf_paths_anchor(store->conf, base, false) : 0;
}

int cnk_store_handle_open(const cnk_conf *conf, const char *url, chronik_error *err, chronik_store **ret_store) {
    char configured[URL_BYTES];
    cnk_store_options options;
    cnk_store opened = {0};
    if (!url && (!conf || !cnk_store_wanted(conf) || cnk_store_url_of(conf, configured, sizeof configured)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "no store is named: give a URL, or set object.store.url");
    chronik_store *store = cnk_store_handle_new();
    if (!store) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a store");
    store->conf_free = cnk_conf_free;
    int rc = conf ? cnk_conf_copy(conf, &store->conf) : cnk_conf_new(&store->conf);
    if (!rc) rc = anchor(store, url ? url : configured);
    if (!rc) rc = cnk_store_open(cnk_store_handle_url(store, &options), &options, err, &opened);
    if (rc) {
        chronik_store_free(store);
        return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "no memory for a store") : rc;
    }
    store->ops = *opened.ops;
    store->self = opened.self;
    store->release = opened.free;
    *ret_store = store;
    return 0;
}

const char *cnk_store_handle_url(const chronik_store *store, cnk_store_options *ret_options) {
    if (store->url) cnk_store_options_of(store->conf, ret_options);
    return store->url;
}
