/* CreateAcls: ACLs come; those that are there already are fine. Each that makes no sense is refused by itself. */
#include "broker/kafka/internal.h"

typedef cnk_create_acls_response_acl_creation_result result_out;

typedef struct create_state {
    cnk_alter_acls op;
    cnk_create_acls_response out;
    cnk_acl *acls;        /* that are not refused */
    result_out **results; /* theirs */
} create_state;

static int answer(cnk_kafka_request *r, create_state *s) {
    for (size_t i = 0; i < s->op.count; i++) {
        s->results[i]->error_code = cnk_kafka_error(s->op.error);
        if (s->op.error == CHRONIK_EINVALIDREQUEST)
            s->results[i]->error_message = CNK_KAFKA_STRING("There is no room for more ACLs");
    }
    return cnk_kafka_answer(r, &s->out);
}

static void altered(cnk_alter_acls *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void cancel(cnk_kafka_request *r) { cnk_broker_alter_acls_cancel(&((create_state *)r->op)->op); }

/* What is wrong with an ACL; NULL: nothing. */
static const char *wrong(const cnk_acl *a) {
    const bool cluster = a->resource == CNK_RESOURCE_CLUSTER;
    if (cluster && !cnk_text_equal(a->name, (cnk_text){CNK_CLUSTER_NAME, sizeof CNK_CLUSTER_NAME - 1}))
        return "The cluster is called " CNK_CLUSTER_NAME;
    if (a->name.len == 0) return "The name of the resource is empty";
    if (a->resource <= CNK_RESOURCE_ANY || a->resource >= CNK_RESOURCE_COUNT) return "This is no type of resource";
    if (a->pattern != CNK_PATTERN_LITERAL && a->pattern != CNK_PATTERN_PREFIXED) return "This is no type of pattern";
    if (a->right <= CNK_RIGHT_ANY || a->right >= CNK_RIGHT_COUNT) return "This is no operation";
    if (a->permission != CNK_PERMISSION_ALLOW && a->permission != CNK_PERMISSION_DENY) return "This is no permission";
    if (!memchr(a->principal.p, ':', a->principal.len)) return "A principal is a type, a colon, and a name: User:alice";
    if (!cnk_acl_host_is_good(a->host)) return "The host is neither *, nor an address, nor a range of them";
    return NULL;
}

static int collect(create_state *s, const cnk_create_acls_request *in) {
    for (int32_t i = 0; i < in->creations.count; i++) {
        const cnk_create_acls_request_acl_creation *from = &in->creations.items[i];
        result_out *result = &s->out.results.items[s->out.results.count++];
        cnk_acl *a = &s->acls[s->op.count];
        *a = (cnk_acl){
            (uint8_t)from->resource_type,   (uint8_t)from->resource_pattern_type,   (uint8_t)from->operation,
            (uint8_t)from->permission_type, cnk_kafka_text_of(from->resource_name), cnk_kafka_text_of(from->principal),
            cnk_kafka_text_of(from->host)};
        if (!cnk_kafka_acl_is_known(a)) return CHRONIK_EPROTO;
        const char *why = wrong(a);
        *result = (result_out){why ? CNK_KAFKA_INVALID_REQUEST : 0, cnk_kafka_string_of(why)};
        if (!why) s->results[s->op.count++] = result;
    }
    return 0;
}

static int refuse_all(cnk_kafka_request *r, create_state *s, int32_t count) {
    while (s->out.results.count < count)
        s->out.results.items[s->out.results.count++] =
            (result_out){CNK_KAFKA_SECURITY_DISABLED, CNK_KAFKA_STRING(CNK_KAFKA_NO_AUTHORIZER ".")};
    const int code = cnk_kafka_answer(r, &s->out);
    return code ? code : CNK_DONE;
}

int cnk_kafka_handle_create_acls(cnk_kafka_request *r) {
    cnk_create_acls_request in;
    create_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    const size_t count = (size_t)in.creations.count;
    if (count > CNK_ACLS_MAX) return cnk_kafka_too_many(r, CNK_ACLS_MAX);
    cnk_kafka_defaults(cnk_create_acls_response_message.root, &s->out);
    s->out.results.items = cnk_kafka_request_alloc(r, count, sizeof(result_out));
    s->acls = cnk_kafka_request_alloc(r, count, sizeof *s->acls);
    s->results = cnk_kafka_request_alloc(r, count, sizeof *s->results);
    if (!s->out.results.items || !s->acls || !s->results) return CHRONIK_ENOMEM;
    if (!cnk_kafka_has_rights(r)) return refuse_all(r, s, in.creations.count);
    if ((code = collect(s, &in)) != 0) return code;
    s->op.acls = s->acls;
    s->op.context = &r->context;
    s->op.timeout_ms = CNK_KAFKA_ALTER_MS;
    s->op.done = altered;
    s->op.arg = r;
    r->op = s;
    r->cancel = cancel;
    code = s->op.count ? cnk_broker_alter_acls(cnk_kafka_request_shard(r), &s->op) : CNK_DONE;
    if (code == CNK_PENDING) return CNK_PENDING;
    if (code < 0) s->op.error = code;
    code = answer(r, s);
    return code ? code : CNK_DONE;
}
