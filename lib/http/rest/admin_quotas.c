/* Lists all quotas, and changes those of users and clients. The name "" stands for all that have no quota of their own.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"

static const char *const parts[] = {
    [CNK_QUOTA_USER] = "user", [CNK_QUOTA_CLIENT] = "client_id", [CNK_QUOTA_ADDRESS] = "ip"};

typedef struct quota_change {
    cnk_api_call call;
    cnk_alter_quota quota;
    cnk_alter_quotas op;
} quota_change;

/* Without printf's %g, whose decimal point depends on the host program's locale. */
static void put_value(cnk_writer *w, const char *name, double value) {
    const unsigned long long whole = (unsigned long long)value;
    cnk_json_uint(w, name, whole);
    if (value > (double)whole) cnk_putf(w, ".%06u", (unsigned)((value - (double)whole) * 1e6 + 1e-3) % 1000000);
}

static void put_quota(cnk_writer *w, const cnk_meta_quota *q) {
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    for (unsigned i = 0; i < 2; i++)
        if (cnk_meta_quota_part(q, i))
            cnk_json_text(w, parts[cnk_meta_quota_part(q, i)], (cnk_text){q->name[i], q->len[i]});
    for (cnk_quota_kind k = 0; k < CNK_QUOTA_KINDS; k++)
        if (q->value[k] > 0) put_value(w, cnk_meta_quota_key(k), q->value[k]);
    cnk_json_object_end(w);
}

int cnk_rest_quotas_get(cnk_http_request *r) {
    const cnk_meta_quotas *all = cnk_shard_image(cnk_api_of(r)->rt->shards[0].broker)->quotas;
    const cnk_text user = cnk_http_arg_text(r->arguments, "user");

    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "quotas");
    for (size_t i = 0; all && i < all->count; i++) {
        const cnk_meta_quota *q = &all->at[i];
        if (!user.p || (q->parts & CNK_QUOTA_USER && cnk_text_equal(user, (cnk_text){q->name[0], q->len[0]})))
            put_quota(r->body, q);
    }
    cnk_json_array_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}

static void altered(cnk_service_task *task) {
    quota_change *c = cnk_api_call_of(task);
    const char *warning = cnk_broker_quotas_warning(&c->op);

    if (c->op.error == CHRONIK_EINVALIDREQUEST) {
        cnk_api_refuse(&c->call, 409, "there is no room for more quotas; remove some");
    } else if (c->op.error || !warning) {
        cnk_api_end(&c->call, c->op.error, -1);
    } else {
        cnk_json_message(&c->call.body, "warning", warning);
        cnk_api_answer(&c->call, 200);
    }
}

/* Returns NULL, or why the request is invalid. */
static const char *read_quota(const cnk_json_value *asked, cnk_alter_quota *ret) {
    bool changes = false;
    for (unsigned part = CNK_QUOTA_USER; part <= CNK_QUOTA_CLIENT; part++) {
        const cnk_text name = cnk_api_text(asked, parts[part]);
        if (name.p && !cnk_meta_quota_name(&ret->quota, part, name)) return "a name may have at most 255 bytes";
    }
    for (cnk_quota_kind k = 0; k < CNK_QUOTA_KINDS; k++) {
        const int64_t value = cnk_api_number(asked, cnk_meta_quota_key(k));
        if (value == 0) return "a quota must be above 0; null removes it";
        ret->changes[k] = cnk_json_member(asked, cnk_meta_quota_key(k)) != NULL;
        ret->quota.value[k] = value > 0 ? (double)value : 0;
        changes |= ret->changes[k];
    }
    return ret->quota.parts && changes ? NULL : "give a user or a client_id, and a quota such as producer_byte_rate";
}

static int change_begin(cnk_api_call *call, cnk_http_request *r) {
    quota_change *c = (quota_change *)call;
    const char *why = read_quota(call->asked, &c->quota);
    if (why) return cnk_http_refuse(r, 400, why);
    c->op = (cnk_alter_quotas){
        .context = &call->caller.context, .timeout_ms = CNK_API_CHANGE_MS, .quotas = &c->quota, .count = 1};
    cnk_service_alter_quotas(&call->task, &c->op, altered);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_quotas_patch = {.size = sizeof(quota_change), .run = change_begin};
