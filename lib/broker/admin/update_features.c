/* Setting the levels of Kafka's features (KIP-584), which are stored with our own (meta/features.c). admin.c shows the steps. */
#include "broker/admin/admin.h"
#include "broker/admin/op_configs.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"

static void propose(cnk_admin *admin);
static void answer(cnk_admin *admin, int code);

int cnk_broker_set_levels(cnk_shard *shard, cnk_set_levels *op) {
    cnk_admin *admin = NULL;
    CNK_ASSERT(op->count <= CNK_FEATURE_COUNT);
    int rc = cnk_admin_new(shard, op->count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_LEVELS;
    admin->at_first = cnk_admin_set_levels;
    admin->answer = answer;
    admin->validate_only = op->validate_only;
    for (size_t i = 0; i < op->count; i++) admin->items[i].level = op->levels[i];
    return cnk_admin_start(admin, 0, &op->admin);
}

void cnk_broker_set_levels_cancel(cnk_set_levels *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static int level_now(const cnk_admin *admin, const cnk_level *l) {
    return cnk_meta_kafka_level(cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher)), l->feature,
                                l->newest);
}

void cnk_admin_set_levels(cnk_admin *admin) {
    bool refused = false, changes = false;
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_level *l = &admin->items[i].level;
        const int now = level_now(admin, l);
        if (l->level < 0 || l->level > l->newest || (l->level > now && l->change != CNK_LEVEL_UP) ||
            (l->level < now && l->change != CNK_LEVEL_DOWN && l->change != CNK_LEVEL_DOWN_ANYWAY)) {
            admin->items[i].error = CHRONIK_EINVALIDREQUEST;
            refused = true;
        }
        changes = changes || l->level != now;
    }
    if (refused || !changes || admin->validate_only) {
        cnk_admin_home_committed(admin);
        return;
    }
    propose(admin);
}

static void propose(cnk_admin *admin) {
    cnk_publisher *pub = admin->home->broker->publisher;
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_level *l = &admin->items[i].level;
        cnk_meta_command_feature(&command, l->feature, (uint16_t)(l->level + 1));
    }
    const int code = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, code);
}

static void answer(cnk_admin *admin, int code) {
    cnk_set_levels *op = admin->op;
    op->error = code;
    for (size_t i = admin->item_count; i-- > 0;) {
        if (code != 0 || admin->items[i].error == 0) continue;
        op->error = admin->items[i].error;
        op->refused = i;
    }
    op->admin = NULL;
    op->done(op);
}
