/* chronik_acl_set. The host's thread turns the fields into ACLs, and a shard commits them as one change. */
#include <stdio.h>

#include <chronik/admin.h>

#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "platform/base/error.h"

/* The fields. Those that name a resource come first, in the order of cnk_resource. */
enum { TOPIC, GROUP, CLUSTER, TXN_ID, RESOURCES, USER = RESOURCES, OPERATION, HOST, DENY, FIELDS };
static const char *const field_names[FIELDS] = {"topic", "group",     "cluster", "transactional-id",
                                                "user",  "operation", "host",    "deny"};

enum { RIGHTS_MAX = 3, ACLS_MAX = RESOURCES * RIGHTS_MAX, VALUE_BYTES_MAX = 32000 };

/* The rights on each resource that clients need. */
static const struct role {
    const char *name;
    uint8_t rights[RESOURCES][RIGHTS_MAX];
} roles[] = {{"PRODUCE",
              {[TOPIC] = {CNK_RIGHT_WRITE, CNK_RIGHT_DESCRIBE, CNK_RIGHT_CREATE},
               [CLUSTER] = {CNK_RIGHT_IDEMPOTENT_WRITE},
               [TXN_ID] = {CNK_RIGHT_WRITE, CNK_RIGHT_DESCRIBE}}},
             {"CONSUME", {[TOPIC] = {CNK_RIGHT_READ, CNK_RIGHT_DESCRIBE}, [GROUP] = {CNK_RIGHT_READ}}}};

/* ---- the host's thread ---------------------------------------------------------------------------------------------- */

/* Copies the value; a user's name becomes a principal. NULL: no memory. */
static const char *copy_value(client_call *call, size_t field, const char *value) {
    const char *type = field == USER && !strchr(value, ':') ? "User:" : "";
    const size_t size = strlen(type) + strlen(value) + 1;
    char *copy = cnk_arena_alloc(&call->arena, size);
    if (copy) snprintf(copy, size, "%s%s", type, value);
    return copy;
}

static int read_fields(client_call *call, const char *const *acl, chronik_error *err, const char *values[FIELDS]) {
    for (; acl && acl[0]; acl += 2) {
        const char *name = acl[0], *value = acl[1];
        size_t f = 0;
        while (f < FIELDS && strcmp(name, field_names[f]) != 0) f++;
        if (f == FIELDS)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "an ACL has no field %.60s; use user, operation, topic, group, transactional-id, cluster, "
                             "host or deny",
                             name);
        if (values[f] || !value || !value[0] || strlen(value) > VALUE_BYTES_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0, "give the field %s once, with 1 to %d bytes", name,
                             VALUE_BYTES_MAX);
        if ((f == CLUSTER || f == DENY) && strcmp(value, "true") != 0 && strcmp(value, "false") != 0)
            return cnk_error(err, CHRONIK_EINVAL, 0, "the field %s must be true or false", name);
        values[f] = copy_value(call, f, value);
        if (!values[f]) return CHRONIK_ENOMEM;
    }
    return 0;
}

static bool is_true(const char *value) { return value && strcmp(value, "true") == 0; }

/* "describe-configs" spells DESCRIBE_CONFIGS. */
static bool spells(const char *word, const char *name) {
    for (; *name; word++, name++)
        if (*word != *name && *word != (*name == '_' ? '-' : *name - 'A' + 'a')) return false;
    return !*word;
}

/* A single operation is a role with the same right on each resource. */
static bool find_role(const char *word, struct role *ret) {
    for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
        *ret = roles[i];
        if (spells(word, ret->name)) return true;
    }
    for (int i = CNK_RIGHT_ALL; i < CNK_RIGHT_COUNT; i++) {
        const uint8_t right = (uint8_t)i;
        *ret = (struct role){cnk_right_name(right), {{right}, {right}, {right}, {right}}};
        if (spells(word, ret->name)) return true;
    }
    return false;
}

/* Completes `acl` for each named resource and each right on it. Returns the number of ACLs. */
static size_t expand(cnk_acl acl, const char *const names[RESOURCES], const struct role *role, cnk_acl *ret_acls) {
    size_t count = 0;
    for (size_t r = 0; r < RESOURCES; r++) {
        if (!names[r]) continue;
        const size_t len = strlen(names[r]);
        const bool prefix = len > 1 && names[r][len - 1] == '*';
        acl.resource = (uint8_t)(CNK_RESOURCE_TOPIC + r);
        acl.pattern = prefix ? CNK_PATTERN_PREFIXED : CNK_PATTERN_LITERAL;
        acl.name = (cnk_text){names[r], len - prefix};
        for (size_t i = 0; i < RIGHTS_MAX && role->rights[r][i]; i++) {
            acl.right = role->rights[r][i];
            ret_acls[count++] = acl;
        }
    }
    return count;
}

static int prepare(client_call *call, const char *const *fields, bool present, chronik_error *err) {
    const char *values[FIELDS] = {NULL};
    struct role role;
    const int rc = read_fields(call, fields, err, values);
    if (rc) return rc;
    if (!values[USER] || !values[OPERATION])
        return cnk_error(err, CHRONIK_EINVAL, 0, "an ACL needs the fields user and operation");
    if (!find_role(values[OPERATION], &role))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "there is no operation %.60s; use produce, consume, or one such as read", values[OPERATION]);
    const cnk_acl common = {.permission = is_true(values[DENY]) ? CNK_PERMISSION_DENY : CNK_PERMISSION_ALLOW,
                            .principal = cnk_text_of(values[USER]),
                            .host = cnk_text_of(values[HOST] ? values[HOST] : "*")};
    if (!cnk_acl_host_is_good(common.host))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the host must be *, an address, or a range such as 10.0.0.0/8");
    cnk_acl *acls = cnk_arena_alloc(&call->arena, ACLS_MAX * sizeof *acls);
    bool *gone = cnk_arena_alloc(&call->arena, ACLS_MAX * sizeof *gone);
    if (!acls || !gone) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < ACLS_MAX; i++) gone[i] = !present;
    values[CLUSTER] = is_true(values[CLUSTER]) ? CNK_CLUSTER_NAME : NULL;
    call->u.acls = (cnk_alter_acls){.acls = acls, .gone = gone, .count = expand(common, values, &role, acls)};

    for (const cnk_acl *a = acls; present && a < acls + call->u.acls.count; a++) {
        const char *why = cnk_acl_why_void(a);
        if (why) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", why);
    }

    if (call->u.acls.count > 0) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "name a resource to which %s applies, such as a topic", values[OPERATION]);
}

/* ---- the shard's thread --------------------------------------------------------------------------------------------- */

static void altered(cnk_service_task *task) {
    cnk_call_answer(cnk_call_of_task(task), task->error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : task->error,
                    task->error == CHRONIK_EINVALIDREQUEST ? "there is no room for more ACLs; remove some" : NULL);
}

static void alter(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_alter_acls *op = &call->u.acls;
    if (!call->rt->authorizer.enforced) {
        cnk_call_answer(call, CHRONIK_EUNSUPPORTED, "the node does not check ACLs; set authorizer.class.name");
        return;
    }
    op->context = &call->context;
    op->timeout_ms = CALL_TIMEOUT_MS;
    cnk_service_alter_acls(task, op, altered);
}

int chronik_acl_set(chronik_node *node, const char *const *acl, int present, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, ACL_SET, {acl}, {.n = present});
    chronik_error why = CHRONIK_ERROR_INIT;
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    call->shard = &call->rt->shards[0];
    rc = prepare(call, acl, present != 0, &why);
    return rc ? cnk_call_refuse(call, rc, why.text) : cnk_call_start(call, alter);
}

int chronik_acl_set_sync(chronik_node *node, const char *const *acl, int present, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_acl_set(node, acl, present, queue, NULL), err, NULL);
}
