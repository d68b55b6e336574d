/* See look.h. */
#include "assembly/wiring/look.h"

#include "platform/base/error.h"
#include "storage/tier/tier.h"

static int refuse(const char *why, chronik_error *err) {
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "the directory %s", why);
}

int cnk_node_look_check(const chronik_node *node, chronik_error *err) {
    const cnk_identity *id = &node->rt.identity;
    if (!cnk_node_only_looks(node)) return 0;

    if (node->rt.peer_count > 0 || id->founding.stage != CNK_FOUND_FRESH)
        return refuse("belongs to a cluster. Start its node, and name that node's address", err);

    /* The first start fixes the directory's defaults, and begins the grace period of an upgrade. */
    if (!id->log_made || id->expiring_since_ms < 0)
        return refuse("is unfinished, or of the first release. Start its program with this release once", err);
    return 0;
}

int cnk_node_look_open(chronik_node *node, chronik_error *err) {
    cnk_runtime *rt = &node->rt;
    if (!cnk_node_only_looks(node)) return 0;

    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(rt->broker, 0));
    if (!rt->store.ops && (!cnk_uuid_is_zero(&image->store_id) || cnk_tier_has_segments(rt->tier)))
        return refuse("has an object store. Put object.store.url and the store's other options into its file "
                      "shared.toml, or ask its running program",
                      err);

    rt->authorizer.enforced |= image->acls && image->acls->count > 0;
    return 0;
}
