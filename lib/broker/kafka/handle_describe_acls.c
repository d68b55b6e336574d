/* DescribeAcls: the ACLs that a filter fits, by what they are about. */
#include "broker/kafka/internal.h"

typedef cnk_describe_acls_response_describe_acls_resource resource_out;
typedef cnk_describe_acls_response_acl_description acl_out;

static bool same_resource(const resource_out *r, const cnk_acl *a) {
    return r->resource_type == (int8_t)a->resource && r->pattern_type == (int8_t)a->pattern &&
           cnk_text_equal(cnk_kafka_text_of(r->resource_name), a->name);
}

/* They come sorted by what they are about, so those of one resource stand together. */
static int fill(cnk_kafka_request *r, const cnk_acl *filter, cnk_describe_acls_response *out) {
    const cnk_meta_acls *acls = cnk_kafka_request_view(r).image->acls;
    const cnk_acl *a;
    size_t count = 0, n = 0;
    for (size_t it = 0; cnk_meta_acls_next(acls, filter, &it);) count++;
    out->resources.items = cnk_kafka_request_alloc(r, count, sizeof(resource_out));
    acl_out *all = cnk_kafka_request_alloc(r, count, sizeof *all);
    if (!out->resources.items || !all) return CHRONIK_ENOMEM;
    for (size_t it = 0; (a = cnk_meta_acls_next(acls, filter, &it)); n++) {
        resource_out *resource = &out->resources.items[out->resources.count - (out->resources.count > 0)];
        if (out->resources.count == 0 || !same_resource(resource, a)) {
            resource = &out->resources.items[out->resources.count++];
            *resource = (resource_out){.resource_type = (int8_t)a->resource,
                                       .resource_name = cnk_kafka_string_from(a->name),
                                       .pattern_type = (int8_t)a->pattern,
                                       .acls = {&all[n], 0}};
        }
        resource->acls.items[resource->acls.count++] =
            (acl_out){cnk_kafka_string_from(a->principal), cnk_kafka_string_from(a->host), (int8_t)a->right,
                      (int8_t)a->permission};
    }
    return 0;
}

int cnk_kafka_handle_describe_acls(cnk_kafka_request *r) {
    cnk_describe_acls_request in;
    cnk_describe_acls_response out;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    cnk_kafka_defaults(cnk_describe_acls_response_message.root, &out);
    if (!cnk_kafka_has_rights(r)) {
        out.error_code = CNK_KAFKA_SECURITY_DISABLED;
        out.error_message = CNK_KAFKA_STRING(CNK_KAFKA_NO_AUTHORIZER " on the broker");
    } else {
        const cnk_acl filter = {(uint8_t)in.resource_type_filter,
                                (uint8_t)in.pattern_type_filter,
                                (uint8_t)in.operation,
                                (uint8_t)in.permission_type,
                                cnk_kafka_text_of(in.resource_name_filter),
                                cnk_kafka_text_of(in.principal_filter),
                                cnk_kafka_text_of(in.host_filter)};
        if (!cnk_kafka_acl_is_known(&filter)) return CHRONIK_EPROTO;
        code = fill(r, &filter, &out);
    }
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
