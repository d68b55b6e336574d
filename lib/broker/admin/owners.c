/* See owners.h. */
#include "broker/admin/owners.h"

#include <stdio.h>

bool cnk_admin_is_restricted(const cnk_admin *admin) {
    const cnk_text user = admin->asker.user;
    char principal[sizeof "User:" + CNK_USER_BYTES_MAX];
    if (admin->asker.tenant == 0 || user.len > CNK_USER_BYTES_MAX) return false;

    snprintf(principal, sizeof principal, "User:%.*s", (int)user.len, user.p);
    return cnk_shard_restricts(&admin->home->broker->shards[0], cnk_text_of(principal));
}

int cnk_admin_check_owner(cnk_admin_item *item, const cnk_meta_topic *topic) {
    if (cnk_shard_owns(item->admin->asker.tenant, topic) || !cnk_admin_is_restricted(item->admin)) return 0;

    item->constant_text = CNK_RESTRICTED_REFUSAL;
    return cnk_admin_refuse(item, CHRONIK_ETOPICAUTH, CNK_RESTRICTED_REFUSAL);
}
