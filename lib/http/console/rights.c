/* See rights.h. */
#include "http/console/rights.h"

#include "http/console/gaps.h"
#include "platform/base/json_writer.h"

enum { PREFIX_BYTES_MAX = 1024 };

static bool has_acls(const cnk_runtime_caller *user) {
    return user->context.asker && !cnk_shard_standing(&user->asker).super;
}

/* Tries the ACL's own name, and for a prefix a longer name that no other ACL is likely to have. */
static bool may_all_of(const cnk_runtime_caller *user, cnk_right right, const cnk_acl *acl) {
    char longer[PREFIX_BYTES_MAX + 1] = {0};
    if (!cnk_shard_may_use(&user->context, right, acl->resource, acl->name)) return false;
    if (acl->pattern != CNK_PATTERN_PREFIXED || acl->name.len > PREFIX_BYTES_MAX) return true;
    memcpy(longer, acl->name.p, acl->name.len);
    return cnk_shard_may_use(&user->context, right, acl->resource, (cnk_text){longer, acl->name.len + 1});
}

/* The empty name stands for all names that no ACL mentions. */
bool cnk_console_may_all(const cnk_runtime_caller *user, cnk_right right, cnk_resource resource) {
    if (!has_acls(user)) return true;
    const cnk_meta_acls *acls = cnk_shard_image(user->shard)->acls;
    bool may = cnk_shard_may_use(&user->context, right, resource, cnk_text_of(""));
    for (size_t i = 0; may && acls && i < acls->count; i++)
        may = acls->at[i]->acl.resource != resource || may_all_of(user, right, &acls->at[i]->acl);
    return may;
}

static bool may_cluster(const cnk_runtime_caller *user, cnk_right right) {
    return cnk_shard_may_use(&user->context, right, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME));
}

void cnk_console_limits_put(const cnk_runtime_caller *user, cnk_writer *to) {
    cnk_json_object(to, "limits");
    cnk_json_bool(to, "any", has_acls(user) || cnk_shard_is_restricted(&user->context));
    cnk_json_bool(to, "topics", !cnk_console_may_all(user, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC));
    cnk_json_bool(to, "messages", !cnk_console_may_all(user, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC));
    cnk_json_bool(to, "groups", !cnk_console_may_all(user, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_GROUP));
    cnk_json_bool(to, "cluster", !may_cluster(user, CNK_RIGHT_DESCRIBE));
    cnk_json_bool(to, "create",
                  !may_cluster(user, CNK_RIGHT_CREATE) &&
                      !cnk_shard_may_use_any(&user->context, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC));
    cnk_json_object_end(to);
}

static bool may(const page_ask *ask, cnk_right right) {
    const cnk_resource resource = ask->topic.p ? CNK_RESOURCE_TOPIC : CNK_RESOURCE_GROUP;
    const cnk_text name = ask->topic.p ? ask->topic : ask->group;
    if (!name.p) return may_cluster(&ask->caller, right);
    return name.len > 0 ? cnk_shard_may_use(&ask->caller.context, right, resource, name)
                        : cnk_shard_may_use_any(&ask->caller.context, right, resource);
}

void cnk_console_rights(page_ask *ask) {
    static const cnk_right rights[] = {CNK_RIGHT_READ,          CNK_RIGHT_WRITE,  CNK_RIGHT_DESCRIBE,
                                       CNK_RIGHT_ALTER,         CNK_RIGHT_DELETE, CNK_RIGHT_DESCRIBE_CONFIGS,
                                       CNK_RIGHT_ALTER_CONFIGS, CNK_RIGHT_CREATE};
    cnk_json_object(&ask->body, NULL);
    cnk_json_array(&ask->body, "may");
    for (size_t i = 0; i < sizeof rights / sizeof rights[0]; i++)
        if (may(ask, rights[i])) cnk_json_string(&ask->body, NULL, cnk_right_name(rights[i]));
    cnk_json_array_end(&ask->body);
    cnk_console_finish(ask);
}
