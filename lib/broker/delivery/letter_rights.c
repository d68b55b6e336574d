/* See letter_rights.h. */
#include "broker/delivery/letter_rights.h"

#include <stdio.h>

#include "broker/shard/rights.h"
#include "broker/shard/shard.h"
#include "broker/shard/standing.h"
#include "broker/shard/throttle.h"
#include "replication/meta/letter_owner.h"

/* Returns CNK_RIGHT_NONE if the user has all. READ concerns the source. */
static cnk_right missing_right(const cnk_shard *shard, cnk_text source, const cnk_group_settings *s,
                               const cnk_context *user) {
    const cnk_text target = cnk_text_of(s->dead_letter_topic);
    const bool creates = s->dead_letter_create && !cnk_meta_topic_by_name(shard->image, target.p, target.len);

    if (!cnk_shard_may_use(user, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, target)) return CNK_RIGHT_WRITE;
    if (creates && !cnk_shard_may_create_topic(user, target)) return CNK_RIGHT_CREATE;
    if (s->dead_letter_copy && !cnk_shard_may_use(user, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, source))
        return CNK_RIGHT_READ;
    return CNK_RIGHT_NONE;
}

bool cnk_delivery_letters_lack_right(const cnk_shard *shard, cnk_text group, cnk_text source,
                                     char ret_clause[CNK_LETTER_LACK_BYTES]) {
    const cnk_authorizer *authorizer = shard->broker->options.authorizer;
    if (!cnk_shard_checks_acls(shard)) return false;

    const cnk_group_settings s = cnk_meta_group_settings(shard->image, group);
    cnk_letter_owner owner;
    if (!cnk_meta_letter_owner(shard->image, group, s.dead_letter_topic, &owner)) return false;

    cnk_asker asker;
    cnk_shard_asker_init(&asker, authorizer, shard, owner.principal, owner.host);
    const cnk_right right = missing_right(shard, source, &s, &(cnk_context){.asker = &asker});
    if (right == CNK_RIGHT_NONE) return false;

    snprintf(ret_clause, CNK_LETTER_LACK_BYTES, "their owner %.100s lacks the permission %.16s on %s",
             owner.principal.p, cnk_right_name(right), right == CNK_RIGHT_READ ? "the queue's topic" : "their topic");
    return true;
}

void cnk_delivery_letters_charge(cnk_shard *shard, cnk_text group, const char *topic, size_t bytes) {
    cnk_letter_owner owner;
    if (cnk_shard_is_multi_tenant(shard) && cnk_meta_letter_owner(shard->image, group, topic, &owner))
        (void)cnk_shard_throttle_ns(shard, CNK_QUOTA_PRODUCE, cnk_user_of(owner.principal), cnk_text_of(""), bytes);
}
