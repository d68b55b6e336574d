/* See permit.h. The ACLs of a published image never change. */
#include "broker/shard/permit.h"

#include "broker/shard/op_shard.h"
#include "broker/shard/standing.h"

void cnk_permit_take(cnk_permit *permit, const cnk_context *context) {
    const cnk_asker *asker = context->asker;
    cnk_permit_release(permit);
    if (!asker) return;

    const cnk_standing standing = cnk_shard_standing(asker);
    if (standing.super) return;

    *permit = (cnk_permit){.limited = true,
                           .open = standing.open,
                           .confined = cnk_shard_is_confined(context),
                           .principal = asker->principal,
                           .host = asker->host,
                           .acls = cnk_meta_acls_ref(cnk_shard_image(asker->shard)->acls)};
}

void cnk_permit_release(cnk_permit *permit) {
    cnk_meta_acls_unref(permit->acls);
    *permit = (cnk_permit){0};
}

bool cnk_permit_allows(const cnk_permit *permit, cnk_right right, cnk_text topic) {
    if (!permit->limited) return true;

    const cnk_acl who = {.resource = CNK_RESOURCE_TOPIC,
                         .right = (uint8_t)right,
                         .name = topic,
                         .principal = permit->principal,
                         .host = permit->host};
    const cnk_verdict verdict = cnk_meta_acls_ask(permit->acls, &who);
    return verdict == CNK_VERDICT_ALLOWED || (verdict == CNK_VERDICT_NONE && permit->open);
}
