/* Writes administrative operations to the audit log, whichever port has asked for them. The caller's shard.
 *
 * The lines are written when the result has come home. So they also tell of a change whose caller has timed out or
 * gone. `detail` has the documented forms, and `change` has the rest. */
#include <stdio.h>

#include "broker/admin/admin.h"
#include "broker/shard/rights.h"
#include "platform/base/put.h"
#include "replication/meta/acl_text.h"

enum { VALUE_BYTES_MAX = 80 }; /* so that one long value cannot hide the other options */

typedef struct audit_line {
    const cnk_admin *admin;
    const cnk_admin_item *item;
    cnk_audit entry;
    cnk_writer change;
} audit_line;

int cnk_admin_audit_begin(cnk_admin *admin, const cnk_context *context) {
    cnk_audit *a = &admin->author;
    admin->has_author = admin->home->broker->options.authorizer && cnk_shard_audit_author(context, a);
    if (!admin->has_author) return 0;

    int rc = cnk_admin_text(admin, a->principal, &a->principal);
    if (rc == 0) rc = cnk_admin_text(admin, a->host, &a->host);
    return rc ? rc : cnk_admin_text(admin, a->client_id, &a->client_id);
}

static void write_line(audit_line *l, const char *action, cnk_resource resource, cnk_text name) {
    l->entry.action = action;
    l->entry.resource = cnk_resource_name(resource);
    l->entry.name = name;
    l->entry.change = (cnk_text){(const char *)l->change.data, l->change.len};
    cnk_shard_audit(l->admin->home, NULL, l->entry);
    l->change.len = 0;
}

static cnk_writer *next_change(audit_line *l) {
    if (l->change.len > 0) cnk_put(&l->change, ", ");
    return &l->change;
}

/* A broker's option may be a password, and so may any value that was refused. */
static void put_options(audit_line *l) {
    static const char *const verbs[] = {"set", "unset", "append", "subtract", "set if absent"};
    const cnk_admin_item *item = l->item;

    for (size_t i = 0; i < item->setting_count && l->change.len < CNK_AUDIT_CHANGE_MAX; i++) {
        const cnk_topic_setting *s = &item->settings[i];
        const unsigned verb = item->changes && item->changes[i] <= CNK_CHANGE_DEFAULT ? item->changes[i] : 0;

        cnk_putf(next_change(l), "%s %.*s", verbs[verb], VALUE_BYTES_MAX, s->name.p ? s->name.p : "");
        if (item->broker || item->error || verb == CNK_CHANGE_DELETE || !s->value.p) continue;
        cnk_putf(&l->change, "=%.*s%s", VALUE_BYTES_MAX, s->value.p, s->value.len > VALUE_BYTES_MAX ? "…" : "");
    }
}

static void audit_creation(audit_line *l) {
    if (l->admin->coordinator || (l->admin->automatic && l->item->partitions_made == 0)) return;

    if (!l->item->error) cnk_putf(&l->change, "partitions=%d", (int)l->item->partitions_made);
    put_options(l);
    write_line(l, "CreateTopics", CNK_RESOURCE_TOPIC, l->item->name);
}

static cnk_text found_name(const cnk_admin_item *item) {
    return item->name_found[0] ? cnk_text_of(item->name_found) : item->name;
}

static void audit_deletion(audit_line *l) {
    if (!l->item->error && l->item->until_ms) l->entry.detail = cnk_text_of("restorable");
    if (!l->item->error && !l->item->until_ms) cnk_put(&l->change, "purge");
    write_line(l, "DeleteTopics", CNK_RESOURCE_TOPIC, found_name(l->item));
}

static void audit_growth(audit_line *l) {
    cnk_putf(&l->change, "partitions=%d", (int)l->item->partitions);
    write_line(l, "CreatePartitions", CNK_RESOURCE_TOPIC, l->item->name);
}

static void audit_options(audit_line *l) {
    const cnk_admin_item *item = l->item;
    cnk_resource resource = item->group ? CNK_RESOURCE_GROUP : CNK_RESOURCE_TOPIC;
    if (item->broker || item->subscription) resource = CNK_RESOURCE_CLUSTER;

    if (item->setting_count > 0) l->entry.detail = item->settings[0].name;
    put_options(l);
    write_line(l, item->changes ? "IncrementalAlterConfigs" : "AlterConfigs", resource, item->name);
}

static void audit_reassignment(audit_line *l) {
    const cnk_topic_assignment *to = l->item->assignments;

    cnk_putf(&l->change, "partition %d %s", (int)to->partition, l->item->assigned ? "to nodes" : "back");
    for (size_t i = 0; l->item->assigned && i < to->node_count; i++) cnk_putf(&l->change, " %d", (int)to->nodes[i]);
    write_line(l, "AlterPartitionReassignments", CNK_RESOURCE_TOPIC, l->item->name);
}

static cnk_reader record_of(const audit_line *l, size_t index) {
    return cnk_reader_of(l->item->settings[index].value.p, l->item->settings[index].value.len);
}

static void audit_user(audit_line *l) {
    cnk_meta_user user = {0};
    for (size_t i = 0; i < l->item->setting_count; i++) {
        cnk_reader record = record_of(l, i);
        if (cnk_meta_user_read(&record, &user) != 0) return;

        cnk_putf(next_change(l), "%s SCRAM-SHA-%d", user.credential.iterations ? "set" : "unset",
                 user.credential.mechanism == CNK_SCRAM_SHA_256 ? 256 : 512);
    }
    write_line(l, "AlterUserScramCredentials", CNK_RESOURCE_USER, (cnk_text){user.name, user.name_len});
}

static void audit_acls(audit_line *l) {
    for (size_t i = 0; i < l->item->setting_count; i++) {
        cnk_reader record = record_of(l, i);
        char detail[CNK_ACL_TEXT_BYTES];
        cnk_acl acl;
        bool gone;
        if (cnk_meta_acl_read(&record, &acl, &gone) != 0) continue;

        l->entry.detail = cnk_meta_acl_text(&acl, detail);
        write_line(l, gone ? "DeleteAcls" : "CreateAcls", acl.resource, acl.name);
    }
}

/* A pair of a user and a client gets a line for each. */
static void audit_quotas(audit_line *l) {
    l->entry.detail = cnk_text_of("quota");

    for (size_t i = 0; i < 2 * l->item->setting_count; i++) {
        cnk_reader record = record_of(l, i / 2);
        const unsigned side = i % 2;
        bool changes[CNK_QUOTA_KINDS];
        cnk_meta_quota q;
        if (cnk_meta_quota_read(&record, &q, changes) != 0 || !cnk_meta_quota_part(&q, side)) continue;

        if (q.parts & CNK_QUOTA_ADDRESS) cnk_put(&l->change, "for an address");
        if (q.parts & CNK_QUOTA_CLIENT) cnk_putf(&l->change, "for the client '%.*s'", (int)q.len[1], q.name[1]);
        for (cnk_quota_kind k = 0; k < CNK_QUOTA_KINDS; k++) {
            if (!changes[k]) continue;
            cnk_putf(next_change(l), "%s %s", q.value[k] > 0 ? "set" : "unset", cnk_meta_quota_key(k));
            if (q.value[k] > 0) cnk_putf(&l->change, "=%.15g", q.value[k]);
        }
        write_line(l, "AlterClientQuotas", CNK_RESOURCE_USER, (cnk_text){q.name[side], q.len[side]});
    }
}

static void write_with_id(audit_line *l, const char *action, const cnk_uuid *id, const char *more) {
    char id_text[CNK_UUID_TEXT_SIZE], detail[CNK_NOTICE_TEXT];
    cnk_uuid_format(id, id_text);
    snprintf(detail, sizeof detail, "id %s%s%s", id_text, more[0] ? ": " : "", more);

    l->entry.detail = cnk_text_of(detail);
    write_line(l, action, CNK_RESOURCE_TOPIC, found_name(l->item));
    l->entry.detail = (cnk_text){NULL, 0};
}

static void audit_restore(audit_line *l) {
    const cnk_admin_item *item = l->item;
    char options[CNK_NOTICE_TEXT / 2] = "";
    size_t len = 0;
    for (size_t i = 0; i < item->setting_count && len < sizeof options; i++)
        len += (size_t)snprintf(options + len, sizeof options - len, "%s%s", i ? ", " : "changes ",
                                item->settings[i].name.p ? item->settings[i].name.p : "");

    if (!item->error && !cnk_uuid_is_zero(&item->other_id))
        write_with_id(l, "DeleteTopics", &item->other_id, "replaced");
    put_options(l);
    write_with_id(l, "RestoreTopic", &item->id, options);
}

static void audit_purge(audit_line *l) {
    write_with_id(l, "PurgeTopic", &l->item->id, cnk_admin_purge_reason(l->admin));
}

/* A missing permission has its line "refused" already. A view's statement asks again until its feature is in force, and
 * logs its own outcome. */
static bool is_logged(const cnk_admin *admin, const cnk_admin_item *item) {
    return item->error != CHRONIK_ETOPICAUTH && !(admin->view && item->error == CHRONIK_EAGAIN);
}

/* Of the broker's own changes, only purges are logged. */
void cnk_admin_audit(const cnk_admin *admin) {
    static void (*const writers[])(audit_line *) = {[CNK_ADMIN_CREATE] = audit_creation,
                                                    [CNK_ADMIN_DELETE] = audit_deletion,
                                                    [CNK_ADMIN_GROW] = audit_growth,
                                                    [CNK_ADMIN_ALTER] = audit_options,
                                                    [CNK_ADMIN_REASSIGN] = audit_reassignment,
                                                    [CNK_ADMIN_USERS] = audit_user,
                                                    [CNK_ADMIN_ACLS] = audit_acls,
                                                    [CNK_ADMIN_QUOTAS] = audit_quotas,
                                                    [CNK_ADMIN_RESTORE] = audit_restore,
                                                    [CNK_ADMIN_PURGE] = audit_purge};
    if (admin->validate_only || admin->from_afar || (!admin->has_author && admin->kind != CNK_ADMIN_PURGE)) return;

    audit_line l = {.admin = admin};
    cnk_writer_growing(&l.change, 0);
    for (l.item = admin->items; l.item < admin->items + admin->item_count; l.item++) {
        l.entry = admin->has_author ? admin->author : (cnk_audit){.principal = admin->undo.principal};
        cnk_shard_audit_outcome(l.item->error, &l.entry);
        if (is_logged(admin, l.item)) writers[admin->kind](&l);
    }
    cnk_writer_free(&l.change);
}
