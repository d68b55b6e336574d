#include "node/runtime/caller.h"

#include <stdio.h>

#include "node/runtime/runtime.h"

void cnk_runtime_caller_init(cnk_runtime_caller *c, cnk_runtime *rt, const char *principal,
                             const chronik_address *peer) {
    cnk_runtime_caller_init_on(c, rt, 0, principal, peer);
}

void cnk_runtime_caller_init_on(cnk_runtime_caller *c, cnk_runtime *rt, size_t shard, const char *principal,
                                const chronik_address *peer) {
    c->shard = rt->shards[shard].broker;
    snprintf(c->principal, sizeof c->principal, "%s", principal ? principal : "User:ANONYMOUS");
    c->context = (cnk_context){
        .principal = {c->principal, strlen(c->principal)}, .listener = {"HTTP", 4}, .client_id = {"HTTP", 4}};
    c->context.anywhere = peer ? CNK_ANYWHERE_USER : CNK_ANYWHERE_HOST;
    if (!peer) return;
    c->peer = *peer;
    c->context.peer = &c->peer;
    if (!principal && !cnk_shard_borrows_acls(c->shard) && !cnk_shard_has_closed_topics(c->shard)) return;

    cnk_shard_asker_init(&c->asker, &rt->authorizer, c->shard, c->context.principal,
                         (cnk_text){c->peer.host, strlen(c->peer.host)});
    c->context.asker = &c->asker;
    c->context.tenant = cnk_tenant_of(c->context.principal, &c->asker);
}

bool cnk_runtime_caller_sees(const cnk_runtime_caller *c, cnk_resource resource, cnk_text name) {
    return cnk_shard_may_use(&c->context, CNK_RIGHT_DESCRIBE, resource, name);
}

bool cnk_runtime_caller_may(const cnk_runtime_caller *c, cnk_right right, cnk_resource resource, const char *name,
                            char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    const cnk_text text = {name, strlen(name)};
    if (cnk_shard_may_use(&c->context, right, resource, text)) return true;
    cnk_shard_audit_refusal(&c->context, right, resource, text);
    (void)cnk_runtime_caller_denial(c, right, resource, name, ret_why);
    return false;
}

const char *cnk_runtime_caller_denial(const cnk_runtime_caller *c, cnk_right right, cnk_resource resource,
                                      const char *name, char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    const char *refuser = cnk_shard_refuser(&c->context, right, resource, cnk_text_of(name)).p;
    const char *more = cnk_shard_is_restricted(&c->context) ? ". " CNK_RESTRICTED_REFUSAL : "";
    if (refuser != name) more = ", which is the scheduling topic's target";

    snprintf(ret_why, CNK_RUNTIME_WHY_BYTES, "%s needs the permission %s on the %s '%.255s'%s", c->principal,
             cnk_right_name(right), cnk_resource_name(resource), refuser, more);
    return ret_why;
}

uint64_t cnk_runtime_caller_charge(const cnk_runtime_caller *caller, cnk_quota_kind kind, size_t bytes) {
    const cnk_context *c = &caller->context;
    if (c->anywhere == CNK_ANYWHERE_HOST || !c->peer || !cnk_shard_has_quotas(caller->shard)) return 0;
    return cnk_shard_throttle_ns(caller->shard, kind, cnk_user_of(c->principal), c->client_id, bytes);
}
