/* See standing.h.
 *
 * A member counts with the options that it has told last, also while it is down. A member that this node has not heard since its start may
 * have an authorizer. If the metadata has ACLs, they apply until that is known, with this node's super.users and
 * allow.everyone.if.no.acl.found. */
#include "broker/shard/standing.h"

#include "broker/shard/op_peers.h"
#include "broker/shard/shard.h"

cnk_name_set cnk_shard_super_users(const cnk_authorizer *authorizer) {
    cnk_name_set set = {0};
    cnk_text principal;
    for (const char *list = authorizer->super_users; cnk_shard_super_user_next(&list, &principal);)
        cnk_name_set_add(&set, principal);
    return set;
}

/* A set that is too long to list everybody may still be known to equal this node's. */
bool cnk_shard_is_super_at(const cnk_guards *its, const cnk_asker *asker) {
    return cnk_name_set_lists(&its->super_users, asker->principal) ||
           (cnk_shard_is_super_user(asker->authorizer, asker->principal) &&
            cnk_shard_super_users(asker->authorizer).sum == its->super_users.sum);
}

/* Gives the other members in turn; `it` begins as 0. */
static const cnk_guards *next_member(const cnk_shard *shard, size_t *it) {
    const struct cnk_cluster *cluster = cnk_shard_cluster(shard);
    const cnk_meta_nodes *all = cluster ? shard->image->nodes : NULL;
    while (all && *it < all->count) {
        const int32_t node = all->at[(*it)++].who.node;
        if (node != shard->broker->options.node_id) return cnk_cluster_guards(cluster, node);
    }
    return NULL;
}

static bool has_authorizer(const cnk_shard *shard) {
    const cnk_authorizer *own = shard->broker->options.authorizer;
    return own && own->enforced;
}

bool cnk_shard_borrows_acls(const cnk_shard *shard) {
    if (!cnk_shard_cluster(shard) || !shard->broker->options.authorizer || has_authorizer(shard)) return false;

    const bool has_acls = shard->image->acls && shard->image->acls->count > 0;
    const cnk_guards *its;
    for (size_t it = 0; (its = next_member(shard, &it)) != NULL;)
        if (its->told ? its->enforced : has_acls) return true;
    return false;
}

bool cnk_shard_checks_acls(const cnk_shard *shard) { return has_authorizer(shard) || cnk_shard_borrows_acls(shard); }

cnk_standing cnk_shard_standing(const cnk_asker *asker) {
    if (!asker->super || asker->authorizer->enforced || !cnk_shard_borrows_acls(asker->shard) ||
        cnk_text_is(asker->principal, CNK_TOOL_PRINCIPAL))
        return (cnk_standing){asker->super, asker->open};

    cnk_standing standing = {.super = true, .open = true};
    bool is_told = false;
    const cnk_guards *its;
    for (size_t it = 0; (its = next_member(asker->shard, &it)) != NULL;) {
        is_told |= its->enforced;
        if (its->enforced && !cnk_shard_is_super_at(its, asker))
            standing = (cnk_standing){.open = standing.open && its->open};
    }
    if (is_told) return standing;

    return (cnk_standing){cnk_shard_is_super_user(asker->authorizer, asker->principal), asker->authorizer->open};
}
