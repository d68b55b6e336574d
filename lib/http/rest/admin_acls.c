/* Lists and changes ACLs, and says whether they allow something. A listed ACL can be sent back as it is.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <strings.h>

#include "node/dispatch/access.h"
#include "node/dispatch/types.h"
#include "node/admin_routes/tally.h"
#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

enum { NAME_BYTES_MAX = 32000 };

typedef struct acl_change {
    manage_tally_call base; /* it waits for current metadata */
    size_t unmatched;       /* removals that name no ACL */
    cnk_alter_acls op;
} acl_change;

int cnk_rest_acls_get(cnk_http_request *r) {
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    const cnk_meta_acls *all = cnk_shard_image(rt->shards[0].broker)->acls;
    cnk_json_object(r->body, NULL);
    cnk_json_bool(r->body, "enforced", rt->authorizer.enforced);
    cnk_json_array(r->body, "acls");
    for (size_t i = 0; all && i < all->count; i++) {
        const cnk_acl *acl = &all->at[i]->acl;
        cnk_json_line(r->body);
        cnk_json_object(r->body, NULL);
        cnk_json_string(r->body, "operation", cnk_right_name(acl->right));
        cnk_json_string(r->body, "resource", cnk_resource_name(acl->resource));
        cnk_json_text(r->body, "name", acl->name);
        cnk_json_text(r->body, "principal", acl->principal);
        cnk_json_text(r->body, "host", acl->host);
        cnk_json_bool(r->body, "prefixed", acl->pattern == CNK_PATTERN_PREFIXED);
        cnk_json_bool(r->body, "deny", acl->permission == CNK_PERMISSION_DENY);
        cnk_json_object_end(r->body);
    }
    cnk_json_array_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}

/* Fills in the right and the resource. Returns NULL, or why the ACL is invalid. */
static const char *complete(cnk_acl *acl, const char *operation, const char *resource) {
    for (int i = CNK_RIGHT_ALL; i < CNK_RIGHT_COUNT; i++)
        if (strcasecmp(operation, cnk_right_name((cnk_right)i)) == 0) acl->right = (uint8_t)i;
    for (int i = CNK_RESOURCE_TOPIC; i < CNK_RESOURCE_COUNT; i++)
        if (strcasecmp(resource, cnk_resource_name((cnk_resource)i)) == 0) acl->resource = (uint8_t)i;
    if (!acl->right) return "the operation must be one of Kafka's, such as READ, WRITE, DESCRIBE_CONFIGS or ALL";
    if (!acl->resource) return "the resource must be topic, group, cluster, transactional id, delegation token or user";
    if (acl->resource == CNK_RESOURCE_CLUSTER && !cnk_text_is(acl->name, CNK_CLUSTER_NAME))
        return "the cluster's name is " CNK_CLUSTER_NAME;
    if (!strchr(acl->principal.p, ':')) return "a principal looks like User:alice";
    if (acl->name.len == 0 || acl->name.len > NAME_BYTES_MAX || acl->principal.len > NAME_BYTES_MAX ||
        acl->host.len > NAME_BYTES_MAX)
        return "the name, the principal and the host must have 1 to 32,000 bytes";
    return cnk_acl_host_is_good(acl->host) ? NULL : "the host must be *, an address, or a range such as 10.0.0.0/8";
}

static const char *reason_for(const cnk_asker *asker, const cnk_acl *question) {
    const cnk_standing standing = cnk_shard_standing(asker);
    if (cnk_shard_restricts(asker->shard, asker->principal))
        return "the node checks no ACLs, and this user was added at run time: it may do what applications need, until "
               "super.users names it";
    if (!cnk_shard_checks_acls(asker->shard)) return "the node checks no ACLs, since authorizer.class.name is not set";
    if (standing.super) return "super.users names this user";
    const cnk_verdict verdict = cnk_meta_acls_ask(cnk_shard_image(asker->shard)->acls, question);
    if (verdict == CNK_VERDICT_DENIED) return "no ACL allows it, or one denies it";

    const bool is_topic = question->resource == CNK_RESOURCE_TOPIC;
    const char *why = is_topic ? cnk_shard_why_target_refuses(asker, question->right, question->name) : NULL;
    if (why) return why;
    if (verdict == CNK_VERDICT_ALLOWED) return "an ACL allows it";
    return standing.open ? "the resource has no ACL, and allow.everyone.if.no.acl.found is set"
                         : "the resource has no ACL";
}

int cnk_rest_acls_check(cnk_http_request *r) {
    enum { PRINCIPAL, OPERATION, RESOURCE, NAME, HOST, PARAMETERS };
    static const char *const names[PARAMETERS] = {"principal", "operation", "resource", "name", "host"};
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    const char *given[PARAMETERS];
    cnk_asker asker;
    for (size_t i = 0; i < PARAMETERS; i++) given[i] = cnk_http_arg_string(r->arguments, names[i]);
    cnk_acl question = {.name = cnk_text_of(given[NAME]),
                        .principal = cnk_text_of(given[PRINCIPAL]),
                        .host = cnk_text_of(given[HOST][0] ? given[HOST] : "*")};
    const char *why = complete(&question, given[OPERATION], given[RESOURCE]);
    if (why) return cnk_http_refuse(r, 400, why);
    cnk_shard_asker_init(&asker, &rt->authorizer, rt->shards[0].broker, question.principal, question.host);
    const bool allowed =
        cnk_shard_may_use(&(cnk_context){.asker = &asker}, question.right, question.resource, question.name);
    cnk_json_object(r->body, NULL);
    cnk_json_bool(r->body, "allowed", allowed);
    cnk_json_string(r->body, "reason", reason_for(&asker, &question));
    cnk_json_finish(r->body);
    return 200;
}

/* ---- changes -------------------------------------------------------------------------------------------------------- */

static bool adds_false_pattern(const cnk_alter_acls *op) {
    for (size_t i = 0; i < op->count; i++) {
        const cnk_acl *acl = &op->acls[i];
        if (!op->gone[i] && strchr(acl->name.p, '*') && (acl->name.len > 1 || acl->pattern == CNK_PATTERN_PREFIXED))
            return true;
    }
    return false;
}

/* A removal without a match is no error, since a program may repeat its request. */
static void answer(acl_change *c) {
    cnk_writer *w = &c->base.call.body;
    cnk_json_object(w, NULL);
    if (c->unmatched > 0) {
        cnk_json_uint(w, "not_found", c->unmatched);
        cnk_json_string(w, "warning",
                        "some ACLs to remove were not found, so their users may still have the rights. Send each ACL "
                        "exactly as GET /admin/acls lists it");
    } else if (cnk_broker_acls_warning(&c->op)) {
        cnk_json_string(w, "warning", cnk_broker_acls_warning(&c->op));
    } else if (adds_false_pattern(&c->op)) {
        cnk_json_string(
            w, "warning",
            "a * within a name or a prefix matches only itself. For a prefix, leave the * out and set prefixed");
    }
    cnk_json_finish(w);
    cnk_api_answer(&c->base.call, 200);
}

static void altered(cnk_service_task *task) {
    acl_change *c = cnk_api_call_of(task);
    const cnk_alter_acls *op = &c->op;
    if (op->error == CHRONIK_EINVALIDREQUEST)
        cnk_api_refuse(&c->base.call, 409, "there is no room for more ACLs; remove some");
    else if (op->error)
        cnk_api_end(&c->base.call, op->error, -1);
    else
        answer(c);
}

static void alter(cnk_service_task *task) {
    acl_change *c = cnk_api_call_of(task);
    for (size_t i = 0; i < c->op.count; i++) {
        size_t it = 0;
        c->unmatched += c->op.gone[i] && !cnk_meta_acls_next(c->base.image->acls, &c->op.acls[i], &it);
    }
    cnk_service_alter_acls(task, &c->op, altered);
}

static bool is_true(const cnk_json_value *object, const char *name) {
    const cnk_json_value *v = cnk_json_member(object, name);
    return v && v->type == CNK_JSON_TRUE;
}

static const char *read_acl(const cnk_json_value *v, cnk_acl *ret) {
    const cnk_text host = cnk_api_text(v, "host");
    *ret = (cnk_acl){.pattern = is_true(v, "prefixed") ? CNK_PATTERN_PREFIXED : CNK_PATTERN_LITERAL,
                     .permission = is_true(v, "deny") ? CNK_PERMISSION_DENY : CNK_PERMISSION_ALLOW,
                     .name = cnk_api_text(v, "name"),
                     .principal = cnk_api_text(v, "principal"),
                     .host = host.p ? host : cnk_text_of("*")};
    return complete(ret, cnk_api_text(v, "operation").p, cnk_api_text(v, "resource").p);
}

static int change_begin(cnk_api_call *call, cnk_http_request *r) {
    acl_change *c = (acl_change *)call;
    size_t count = 0;
    if (!call->rt->authorizer.enforced)
        return cnk_http_refuse(r, 409, "the node does not check ACLs; set authorizer.class.name");
    for (const cnk_json_value *list = call->asked->first; list; list = list->next) count += list->count;
    if (count == 0 || count > CNK_ACLS_MAX) return cnk_http_refuse(r, 400, "add or remove 1 to 10,000 ACLs");
    cnk_acl *acls = cnk_api_array(call, count, sizeof *acls);
    bool *gone = cnk_api_array(call, count, sizeof *gone);
    if (!acls || !gone) return cnk_http_refuse(r, 503, "out of memory");
    c->op =
        (cnk_alter_acls){.context = &call->caller.context, .timeout_ms = CNK_API_CHANGE_MS, .acls = acls, .gone = gone};
    for (const cnk_json_value *list = call->asked->first; list; list = list->next)
        for (const cnk_json_value *v = list->first; v; v = v->next) {
            const bool goes = cnk_text_is(list->name, "remove");
            const char *why = read_acl(v, &acls[c->op.count]);
            if (!why && !goes) why = cnk_acl_why_void(&acls[c->op.count]);
            if (why) return cnk_http_refuse(r, 400, why);
            gone[c->op.count++] = goes;
        }
    return cnk_manage_tally_begin(call, alter);
}

const cnk_api_handler cnk_rest_acls_patch = {
    .size = sizeof(acl_change), .run = change_begin, .free = cnk_manage_tally_free};
