/* DeleteAcls: the ACLs that filters fit go. What they are is found here and now; one that comes meanwhile stays. */
#include "broker/kafka/internal.h"

typedef cnk_delete_acls_response_delete_acls_filter_result result_out;
typedef cnk_delete_acls_response_delete_acls_matching_acl acl_out;

typedef struct delete_state {
    cnk_alter_acls op;
    cnk_delete_acls_response out;
    cnk_acl *acls; /* copies; the metadata may be another when the answer is sent */
    bool *gone;
} delete_state;

static int answer(cnk_kafka_request *r, delete_state *s) {
    for (int32_t i = 0; i < s->out.filter_results.count && s->op.error; i++) {
        s->out.filter_results.items[i].error_code = cnk_kafka_error(s->op.error);
        s->out.filter_results.items[i].matching_acls.count = 0;
    }
    return cnk_kafka_answer(r, &s->out);
}

static void altered(cnk_alter_acls *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void cancel(cnk_kafka_request *r) { cnk_broker_alter_acls_cancel(&((delete_state *)r->op)->op); }

static bool copy(cnk_kafka_request *r, cnk_acl *a) {
    return cnk_kafka_request_text(r, cnk_kafka_string_from(a->name), &a->name) &&
           cnk_kafka_request_text(r, cnk_kafka_string_from(a->principal), &a->principal) &&
           cnk_kafka_request_text(r, cnk_kafka_string_from(a->host), &a->host);
}

static int collect(cnk_kafka_request *r, delete_state *s, const cnk_acl *filter, result_out *out) {
    const cnk_meta_acls *acls = cnk_kafka_request_view(r).image->acls;
    const cnk_acl *a;
    size_t count = 0;
    *out = (result_out){.error_message = CNK_KAFKA_STRING_NULL};
    if (filter->resource >= CNK_RESOURCE_COUNT || filter->pattern > CNK_PATTERN_PREFIXED ||
        filter->right >= CNK_RIGHT_COUNT || filter->permission > CNK_PERMISSION_ALLOW) {
        out->error_code = CNK_KAFKA_INVALID_REQUEST;
        out->error_message = CNK_KAFKA_STRING("The filter is for something that there is not");
        return 0;
    }
    for (size_t it = 0; cnk_meta_acls_next(acls, filter, &it);) count++;
    if (s->op.count + count > CNK_ACLS_MAX) {
        out->error_code = CNK_KAFKA_INVALID_REQUEST;
        out->error_message = CNK_KAFKA_STRING("One request deletes 10000 ACLs at most");
        return 0;
    }
    out->matching_acls.items = cnk_kafka_request_alloc(r, count, sizeof(acl_out));
    if (!out->matching_acls.items) return CHRONIK_ENOMEM;
    for (size_t it = 0; (a = cnk_meta_acls_next(acls, filter, &it));) {
        cnk_acl *to = &s->acls[s->op.count];
        *to = *a;
        if (!copy(r, to)) return CHRONIK_ENOMEM;
        s->gone[s->op.count++] = true;
        out->matching_acls.items[out->matching_acls.count++] =
            (acl_out){.error_message = CNK_KAFKA_STRING_NULL,
                      .resource_type = (int8_t)to->resource,
                      .resource_name = cnk_kafka_string_from(to->name),
                      .pattern_type = (int8_t)to->pattern,
                      .principal = cnk_kafka_string_from(to->principal),
                      .host = cnk_kafka_string_from(to->host),
                      .operation = (int8_t)to->right,
                      .permission_type = (int8_t)to->permission};
    }
    return 0;
}

static int collect_all(cnk_kafka_request *r, delete_state *s, const cnk_delete_acls_request *in) {
    const cnk_meta_acls *acls = cnk_kafka_request_view(r).image->acls;
    const size_t there = acls ? acls->count : 0, most = there * (size_t)in->filters.count;
    const size_t room = most < CNK_ACLS_MAX ? most : CNK_ACLS_MAX;
    int code = 0;
    s->acls = cnk_kafka_request_alloc(r, room, sizeof *s->acls);
    s->gone = cnk_kafka_request_alloc(r, room, sizeof *s->gone);
    if (!s->acls || !s->gone) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < in->filters.count && code == 0; i++) {
        const cnk_delete_acls_request_delete_acls_filter *f = &in->filters.items[i];
        const cnk_acl filter = {(uint8_t)f->resource_type_filter,
                                (uint8_t)f->pattern_type_filter,
                                (uint8_t)f->operation,
                                (uint8_t)f->permission_type,
                                cnk_kafka_text_of(f->resource_name_filter),
                                cnk_kafka_text_of(f->principal_filter),
                                cnk_kafka_text_of(f->host_filter)};
        code = cnk_kafka_acl_is_known(&filter)
                   ? collect(r, s, &filter, &s->out.filter_results.items[s->out.filter_results.count++])
                   : CHRONIK_EPROTO;
    }
    return code;
}

static int refuse_all(cnk_kafka_request *r, delete_state *s, int32_t count) {
    while (s->out.filter_results.count < count)
        s->out.filter_results.items[s->out.filter_results.count++] = (result_out){
            .error_code = CNK_KAFKA_SECURITY_DISABLED, .error_message = CNK_KAFKA_STRING(CNK_KAFKA_NO_AUTHORIZER ".")};
    const int code = cnk_kafka_answer(r, &s->out);
    return code ? code : CNK_DONE;
}

int cnk_kafka_handle_delete_acls(cnk_kafka_request *r) {
    cnk_delete_acls_request in;
    delete_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    cnk_kafka_defaults(cnk_delete_acls_response_message.root, &s->out);
    s->out.filter_results.items = cnk_kafka_request_alloc(r, (size_t)in.filters.count, sizeof(result_out));
    if (!s->out.filter_results.items) return CHRONIK_ENOMEM;
    if (!cnk_kafka_has_rights(r)) return refuse_all(r, s, in.filters.count);
    if (in.filters.count > CNK_ACLS_MAX) return cnk_kafka_too_many(r, CNK_ACLS_MAX);
    if ((code = collect_all(r, s, &in)) != 0) return code;
    s->op.acls = s->acls;
    s->op.gone = s->gone;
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
