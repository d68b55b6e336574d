/* Changing access control lists. admin.c shows the steps. All changes of a request are one item, since they happen together; an ACL travels as its
 * record's body does (meta/acls.c), in the value of one of the item's settings. */
#include "broker/admin/admin.h"
#include "broker/admin/op_acls.h"
#include "broker/admin/op_topics.h"
#include "broker/shard/publish.h"
#include "platform/base/mem.h"
#include "platform/base/principal.h"

static void propose(cnk_admin *admin);
static void answer(cnk_admin *admin, int code);

static int add(cnk_admin *admin, const cnk_acl *acl, bool gone, cnk_text *ret) {
    const size_t len = cnk_meta_acl_bytes(acl);
    char *bytes = cnk_arena_alloc(&admin->arena, len);
    cnk_writer w;
    if (bytes == NULL) return CHRONIK_ENOMEM;
    cnk_writer_fixed(&w, bytes, len);
    cnk_meta_acl_write(acl, gone, &w);
    *ret = (cnk_text){bytes, w.len};
    return w.error;
}

const char *cnk_acl_why_void(const cnk_acl *acl) {
    if (acl->permission != CNK_PERMISSION_DENY) return NULL;

    return cnk_acl_void_denial(acl->principal, acl->host,
                               acl->resource == CNK_RESOURCE_TOPIC ? acl->name : cnk_text_of(""));
}

const char *cnk_broker_acls_warning(const cnk_alter_acls *op) {
    const char *warning = NULL;
    for (size_t i = 0; i < op->count && !warning; i++)
        if (!op->gone || !op->gone[i]) warning = cnk_acl_warning(op->acls[i].principal, op->acls[i].host);
    return warning;
}

int cnk_broker_alter_acls(cnk_shard *shard, cnk_alter_acls *op) {
    cnk_admin *admin = NULL;
    if (op->count > CNK_ACLS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, 1, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_ACLS;
    admin->at_first = cnk_admin_alter_acls;
    admin->answer = answer;
    cnk_admin_item *item = &admin->items[0];
    item->settings = cnk_arena_alloc(&admin->arena, (op->count + 1) * sizeof *item->settings);
    if (item->settings == NULL) rc = CHRONIK_ENOMEM;
    for (; item->setting_count < op->count && rc == 0; item->setting_count++) {
        cnk_topic_setting *s = &item->settings[item->setting_count];
        s->name = (cnk_text){NULL, 0};
        rc = add(admin, &op->acls[item->setting_count], op->gone && op->gone[item->setting_count], &s->value);
    }

    const char *warning = cnk_broker_acls_warning(op);
    if (warning) cnk_shard_notice(shard, CHRONIK_EINVAL, "%s", warning);
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_alter_acls_cancel(cnk_alter_acls *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static cnk_publisher *publisher(const cnk_admin *admin) { return admin->home->broker->publisher; }

/* What may come from another node is read with care. */
static int check(const cnk_admin *admin, const cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(publisher(admin)));
    size_t bytes = head->acls ? head->acls->bytes : 0;
    bool grows = false;
    for (size_t i = 0; i < item->setting_count; i++) {
        cnk_acl acl;
        bool gone;
        cnk_reader r = cnk_reader_of(item->settings[i].value.p, item->settings[i].value.len);
        if (cnk_meta_acl_read(&r, &acl, &gone) != 0) return CHRONIK_EINVALIDREQUEST;
        if (gone) continue;
        grows = true;
        bytes += cnk_meta_acl_bytes(&acl);
    }
    return grows && bytes > CNK_ACLS_BYTES_MAX ? CHRONIK_EINVALIDREQUEST : 0;
}

void cnk_admin_alter_acls(cnk_admin *admin) {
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
    if (cnk_meta_image_head(meta)->features[CNK_FEATURE_SECURITY] < 2)
        cnk_meta_command_feature(&command, CNK_FEATURE_SECURITY, 2);
    for (size_t s = 0; s < admin->items[0].setting_count; s++)
        cnk_meta_command_acl(&command, admin->items[0].settings[s].value);
    const int code = cnk_meta_propose(meta, cnk_publisher_replica(publisher(admin)), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, code);
}

static void answer(cnk_admin *admin, int code) {
    cnk_alter_acls *op = admin->op;
    op->error = code != 0 ? code : admin->items[0].error;
    op->admin = NULL;
    op->done(op);
}
