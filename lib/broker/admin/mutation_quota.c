/* Limits on making and deleting partitions: how many a tenant may have made (max.partitions.per.principal), and how fast anybody may make and
 * delete them (controller_mutation_rate, KIP-599). The leader of the metadata checks both, topic by topic, after all else about the topic.
 *
 * The quota lets a topic of any size through while its account is not in debt. In debt it refuses, unless the request is too old to be told so.
 *
 * Owner: as admin.c says. */
#include "broker/admin/admin.h"
#include "broker/admin/mutation_quota.h"
#include "broker/admin/owners.h"
#include "broker/admin/schedule_topics.h"
#include "broker/shard/holder.h"
#include "broker/shard/publish.h"
#include "broker/shard/throttle.h"

/* Stream ids have 48 bits. The margin is more than one request can take. */
#define NEXT_STREAM_MAX (CNK_STREAM_GROUP(UINT64_MAX) - (UINT64_C(1) << 28))

int cnk_admin_asked_by(cnk_admin *admin, const cnk_context *context, bool lenient) {
    cnk_admin_asker *a = &admin->asker;
    if (!context || (context->connection == 0 && context->tenant == 0)) return 0; /* the host, or the key */
    a->tenant = context->tenant;
    a->lenient = lenient;
    const int rc = cnk_admin_text(admin, cnk_user_of(context->principal), &a->user);
    return rc ? rc : cnk_admin_text(admin, context->client_id.p ? context->client_id : (cnk_text){"", 0}, &a->client);
}

int cnk_admin_mutate(cnk_admin *admin, cnk_admin_item *item, int32_t partitions) {
    cnk_shard *first = &admin->home->broker->shards[0];
    cnk_admin_asker *a = &admin->asker;
    if (!a->user.p || !cnk_shard_has_quotas(first)) return 0;
    const uint64_t debt_ns = a->lenient ? 0 : cnk_shard_throttle_ns(first, CNK_QUOTA_MUTATIONS, a->user, a->client, 0);
    if (debt_ns > 0) {
        a->throttle_ns = debt_ns;
        item->constant_text = "The throttling quota has been exceeded.";
        return cnk_admin_refuse(item, CHRONIK_EBUSY, "%s", item->constant_text);
    }
    if (admin->validate_only && admin->automatic) return 0; /* the creation that follows is charged */

    const uint64_t ns = cnk_shard_throttle_ns(first, CNK_QUOTA_MUTATIONS, a->user, a->client, (uint64_t)partitions);
    if (a->lenient) a->throttle_ns = ns;
    return 0;
}

uint64_t cnk_admin_maker(const cnk_admin *admin) {
    const cnk_broker *broker = admin->home->broker;
    if (broker->options.partitions_per_tenant > 0 || cnk_admin_is_restricted(admin)) return admin->asker.tenant;

    return cnk_holder_of_tenant(broker->options.authorizer, admin->asker.tenant);
}

uint64_t cnk_admin_first_maker(const cnk_admin *admin, const cnk_admin_item *item) {
    const cnk_broker *broker = admin->home->broker;
    if (broker->options.partitions_per_tenant > 0 || !cnk_admin_is_restricted(admin)) return cnk_admin_maker(admin);

    const cnk_text name = cnk_admin_schedule_target(item);
    if (name.len == 0) return admin->automatic ? 0 : cnk_admin_maker(admin);

    const cnk_meta_topic *target =
        cnk_meta_topic_any(cnk_meta_image_head(cnk_publisher_meta(broker->publisher)), name.p, name.len);
    return target ? target->partitions[0].maker : 0;
}

static int64_t made_by(const cnk_meta_image *image, uint64_t maker) {
    int64_t count = 0;
    for (size_t i = 0; i < image->topic_count; i++)
        for (int32_t p = 0; p < image->by_name[i]->partition_total; p++)
            count += image->by_name[i]->partitions[p].maker == maker;
    return count;
}

int cnk_admin_check_stream_ids(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    if (head->next_stream <= NEXT_STREAM_MAX) return 0;
    return cnk_admin_refuse(item, CHRONIK_EPOLICY,
                            "Recoveries have used up the ids for new partitions. Mirror the topics to a new cluster.");
}

int cnk_admin_make(cnk_admin *admin, cnk_admin_item *item, int32_t partitions) {
    const cnk_broker *broker = admin->home->broker;
    const int64_t limit = broker->options.partitions_per_tenant;
    cnk_admin_asker *a = &admin->asker;
    if (limit <= 0 || a->tenant == 0) return cnk_admin_mutate(admin, item, partitions);
    if (!a->counted) a->made = made_by(cnk_meta_image_head(cnk_publisher_meta(broker->publisher)), a->tenant);
    a->counted = true;
    if (a->made + partitions > limit)
        return cnk_admin_refuse(item, CHRONIK_EPOLICY,
                                "This user has made %lld partitions, and max.partitions.per.principal allows %lld.",
                                (long long)a->made, (long long)limit);
    const int rc = cnk_admin_mutate(admin, item, partitions);
    if (rc == 0) a->made += partitions;
    return rc;
}
