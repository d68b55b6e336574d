/* Setting quotas. admin.c shows the steps. All changes of a request are one item, since they happen together; each travels as its record's body
 * does (meta/quotas.c), in the value of one of the item's settings. */
#include "broker/admin/admin.h"
#include "broker/admin/op_quotas.h"
#include "broker/admin/op_topics.h"
#include "broker/shard/publish.h"
#include "platform/base/mem.h"
#include "platform/base/principal.h"

static void propose(cnk_admin *admin);
static void answer(cnk_admin *admin, int code);

static int add(cnk_admin *admin, const cnk_alter_quota *q, cnk_text *ret) {
    uint8_t bytes[sizeof *q + 64];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_quota_write(&q->quota, q->changes, &w);
    return w.error ? w.error : cnk_admin_text(admin, (cnk_text){(const char *)bytes, w.len}, ret);
}

const char *cnk_broker_quotas_warning(const cnk_alter_quotas *op) {
    const char *warning = NULL;
    for (size_t i = 0; i < op->count && !warning; i++) {
        const cnk_meta_quota *q = &op->quotas[i].quota;
        bool sets = false;
        for (size_t kind = 0; kind < CNK_QUOTA_KINDS; kind++) sets |= q->value[kind] > 0;
        if (sets && (q->parts & CNK_QUOTA_USER)) warning = cnk_quota_user_warning((cnk_text){q->name[0], q->len[0]});
    }
    return warning;
}

int cnk_broker_alter_quotas(cnk_shard *shard, cnk_alter_quotas *op) {
    cnk_admin *admin = NULL;
    if (op->count > CNK_QUOTAS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, 1, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_QUOTAS;
    admin->at_first = cnk_admin_alter_quotas;
    admin->answer = answer;
    cnk_admin_item *item = &admin->items[0];
    item->settings = cnk_arena_alloc(&admin->arena, (op->count + 1) * sizeof *item->settings);
    if (item->settings == NULL) rc = CHRONIK_ENOMEM;
    for (; item->setting_count < op->count && rc == 0; item->setting_count++) {
        cnk_topic_setting *s = &item->settings[item->setting_count];
        s->name = (cnk_text){NULL, 0};
        rc = add(admin, &op->quotas[item->setting_count], &s->value);
    }

    const char *warning = cnk_broker_quotas_warning(op);
    if (warning) cnk_shard_notice(shard, CHRONIK_EINVAL, "%s", warning);
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_alter_quotas_cancel(cnk_alter_quotas *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static cnk_publisher *publisher(const cnk_admin *admin) { return admin->home->broker->publisher; }

/* What may come from another node is read with care. */
static int check(const cnk_admin *admin, const cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(publisher(admin)));
    size_t count = head->quotas ? head->quotas->count : 0;
    for (size_t i = 0; i < item->setting_count; i++) {
        cnk_meta_quota q;
        bool changes[CNK_QUOTA_KINDS];
        cnk_reader r = cnk_reader_of(item->settings[i].value.p, item->settings[i].value.len);
        if (cnk_meta_quota_read(&r, &q, changes) != 0) return CHRONIK_EINVALIDREQUEST;
        count += cnk_meta_quota_find(head->quotas, &q) == NULL;
    }
    return count > CNK_QUOTAS_MAX ? CHRONIK_EINVALIDREQUEST : 0;
}

void cnk_admin_alter_quotas(cnk_admin *admin) {
    for (size_t i = 0; i < admin->item_count; i++)
        if (admin->items[i].error == 0) admin->items[i].error = check(admin, &admin->items[i]);
    if (admin->item_count == 0 || admin->items[0].error != 0) {
        cnk_admin_home_committed(admin);
        return;
    }
    propose(admin);
}

/* The feature comes before the first record that needs it. */
static void propose(cnk_admin *admin) {
    cnk_meta *meta = cnk_publisher_meta(publisher(admin));
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    if (cnk_meta_image_head(meta)->features[CNK_FEATURE_SECURITY] < 3)
        cnk_meta_command_feature(&command, CNK_FEATURE_SECURITY, 3);
    for (size_t s = 0; s < admin->items[0].setting_count; s++)
        cnk_meta_command_quota(&command, admin->items[0].settings[s].value);
    const int code = cnk_meta_propose(meta, cnk_publisher_replica(publisher(admin)), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, code);
}

static void answer(cnk_admin *admin, int code) {
    cnk_alter_quotas *op = admin->op;
    op->error = code != 0 ? code : admin->items[0].error;
    op->admin = NULL;
    op->done(op);
}
