/* See rollback.h. A feature of its own would also shut out 0.1.3, which keeps both guards. So one of that release stands in. */
#include "node/wiring/rollback.h"

#include "broker/auth/users.h"
#include "broker/core/first_shard.h"
#include "node/runtime/state.h"
#include "replication/meta/validation.h"
#include "storage/backup/read_only.h"

#define FENCE CNK_FEATURE_IDEMPOTENCY_KEYS

enum { TOLD_FENCE = 1, TOLD_VALIDATION = 2, TOLD_PASSWORD = 4, ASKED_FENCE = 8 };

static bool has_validation(cnk_shard *shard) {
    static const cnk_context all_rights = {0};
    const cnk_view view = cnk_shard_view_of(shard, &all_rights);
    const cnk_meta_topic *topic;
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it)) != NULL;)
        if (topic->settings.validates) return true;
    return false;
}

static bool has_replaced_password(const cnk_meta_image *image) {
    for (size_t i = 0; image->users && i < image->users->count; i++)
        if (cnk_credential_overrides(&image->users->at[i].credential)) return true;
    return false;
}

static void tell_once(chronik_node *node, unsigned risk, int level, const char *text) {
    if (!(node->rollback_risks & risk)) cnk_runtime_log(&node->rt, level, "%s", text);
    node->rollback_risks |= risk;
}

static void warn_of_earlier_nodes(chronik_node *node, const cnk_meta_image *image) {
    tell_once(node, TOLD_VALIDATION, CHRONIK_LOG_WARN,
              "no topic has schema validation until 'chronikd cluster upgrade' has run. A node of 0.1.2 or earlier "
              "reports success "
              "for confluent.*.schema.validation and drops it, so set these options after the upgrade");
    if (has_replaced_password(image))
        tell_once(node, TOLD_PASSWORD, CHRONIK_LOG_WARN,
                  "a SCRAM password replaces one of sasl.users, but a node of 0.1.2 or earlier still accepts the old "
                  "one. Change it "
                  "in sasl.users too, or run 'chronikd cluster upgrade'");
}

void cnk_node_rollback_guard(chronik_node *node) {
    if (atomic_load(&node->rt.state) != CNK_RUNTIME_READY || cnk_backup_is_read_only(node->rt.store.ops)) return;
    cnk_shard *shard = node->rt.shards[0].broker;
    const uint16_t *levels = cnk_shard_image(shard)->features;
    if (levels[FENCE] > 0 && (node->rollback_risks & ASKED_FENCE))
        tell_once(node, TOLD_FENCE, CHRONIK_LOG_INFO,
                  "releases before 0.1.3 would ignore this node's schema validation or changed passwords. From now on "
                  "they refuse the data directory, and name the feature 'idempotency-keys'");
    if (levels[CNK_FEATURE_CLUSTER] >= CNK_META_VALIDATION_LEVEL || levels[FENCE] > 0 || levels[CNK_FEATURE_UNDO] > 0)
        return;

    if (levels[CNK_FEATURE_CLUSTER] > 0) {
        warn_of_earlier_nodes(node, cnk_shard_image(shard));
    } else if (has_replaced_password(cnk_shard_image(shard)) || has_validation(shard)) {
        node->rollback_risks |= ASKED_FENCE;
        cnk_broker_first_want_feature(shard, FENCE);
    }
}
