/* ApiVersions: the table of what is offered. An unknown version of it is answered as version 0 with UNSUPPORTED_VERSION
 * and its own range, so that the client can come down (KIP-511). A client that says which broker it means, and has reached
 * another one, is told to begin anew with the addresses that it was given (KIP-1242). */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "broker/kafka/internal.h"
#include "platform/base/ascii.h"
#include "replication/meta/subscriptions.h"

/* Letters, digits, and inside also '-' and '.' (KIP-511). */
static bool name_is_legal(cnk_kafka_string s) {
    if (s.len <= 0) return false;
    for (int32_t i = 0; i < s.len; i++) {
        const bool inner = i > 0 && i + 1 < s.len && (s.data[i] == '-' || s.data[i] == '.');
        if (!inner && (!isascii((unsigned char)s.data[i]) || !isalnum((unsigned char)s.data[i]))) return false;
    }
    return true;
}

/* A client names cluster and node, or neither (KIP-1242). */
static int16_t check_meant(const cnk_kafka_request *r, const cnk_api_versions_request *in) {
    char cluster[CNK_UUID_TEXT_SIZE];
    const cnk_text meant = cnk_kafka_text_of(in->cluster_id);
    if (!meant.p != (in->node_id == -1)) return CNK_KAFKA_INVALID_REQUEST;
    if (!meant.p) return CNK_KAFKA_NONE;
    cnk_uuid_format(&cnk_kafka_request_view(r).image->cluster_id, cluster);
    const bool here = meant.len == strlen(cluster) && memcmp(meant.p, cluster, meant.len) == 0;
    return here && in->node_id == cnk_kafka_node_id(r) ? CNK_KAFKA_NONE : CNK_KAFKA_REBOOTSTRAP_REQUIRED;
}

static int answer_unsupported(cnk_kafka_request *r) {
    cnk_api_versions_response out;
    cnk_api_versions_response_api_version row = {r->api->key, r->api->version_min, r->api->version_max};
    cnk_kafka_defaults(cnk_api_versions_response_message.root, &out);
    out.error_code = CNK_KAFKA_UNSUPPORTED_VERSION;
    out.api_keys.items = &row;
    out.api_keys.count = 1;
    const int code = cnk_kafka_answer_version(r, 0, &out);
    return code ? code : CNK_DONE;
}

/* Without a subscription, clients need not ask for one. */
static bool is_listed(const cnk_kafka_request *r, int16_t key) {
    return (key != CNK_KAFKA_API_GET_TELEMETRY_SUBSCRIPTIONS && key != CNK_KAFKA_API_PUSH_TELEMETRY) ||
           cnk_meta_subscription_count(cnk_kafka_request_view(r).image) > 0;
}

static void keep_software(cnk_kafka_conn *c, cnk_kafka_string name, cnk_kafka_string version) {
    snprintf(c->software, sizeof c->software, "%.*s", (int)name.len, name.data);
    snprintf(c->software_version, sizeof c->software_version, "%.*s", (int)version.len, version.data);
}

static int fill_apis(cnk_kafka_request *r, cnk_api_versions_response *out) {
    out->api_keys.items = cnk_kafka_request_alloc(r, cnk_kafka_api_count, sizeof *out->api_keys.items);
    if (!out->api_keys.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < cnk_kafka_api_count; i++)
        if (is_listed(r, cnk_kafka_apis[i].key))
            out->api_keys.items[out->api_keys.count++] = (cnk_api_versions_response_api_version){
                cnk_kafka_apis[i].key, cnk_kafka_apis[i].version_min, cnk_kafka_apis[i].version_max};
    return 0;
}

static int fill_features(cnk_kafka_request *r, cnk_api_versions_response *out) {
    const size_t n = cnk_kafka_feature_count;
    out->supported_features.items = cnk_kafka_request_alloc(r, n, sizeof *out->supported_features.items);
    out->finalized_features.items = cnk_kafka_request_alloc(r, n, sizeof *out->finalized_features.items);
    if (!out->supported_features.items || !out->finalized_features.items) return CHRONIK_ENOMEM;
    const cnk_meta_image *image = cnk_kafka_request_view(r).image;
    for (size_t i = 0; i < n; i++) {
        const cnk_kafka_feature *f = &cnk_kafka_features[i];
        const cnk_kafka_string name = cnk_kafka_string_of(f->name);
        if (!cnk_kafka_feature_shown(f, r->version)) continue;
        out->supported_features.items[out->supported_features.count++] =
            (cnk_api_versions_response_supported_feature_key){name, f->min, f->max};
        const int16_t level = (int16_t)(f->min == f->max ? f->max : cnk_meta_kafka_level(image, f->stored, f->max));
        if (level == 0) continue;
        out->finalized_features.items[out->finalized_features.count++] =
            (cnk_api_versions_response_finalized_feature_key){name, level, level};
    }
    out->finalized_features_epoch = (int64_t)image->version;
    return 0;
}

int cnk_kafka_handle_api_versions(cnk_kafka_request *r) {
    cnk_api_versions_request in;
    cnk_api_versions_response out;
    if (r->version < r->api->version_min || r->version > r->api->version_max) return answer_unsupported(r);
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    const cnk_kafka_options *o = &r->conn->kafka->options;
    if (o->greeted && !r->conn->locked && !r->conn->principal.p && !(o->authorizer && o->authorizer->enforced))
        o->greeted(o->greeted_arg, r->context.client_id);
    cnk_kafka_defaults(cnk_api_versions_response_message.root, &out);
    if (r->conn->locked && r->conn->login) { /* between SaslHandshake and the login's end */
        out.error_code = CNK_KAFKA_ILLEGAL_SASL_STATE;
        cnk_kafka_conn_fail(r->conn, CNK_KAFKA_PROTOCOL);
    } else if (r->version >= 3 &&
               (!name_is_legal(in.client_software_name) || !name_is_legal(in.client_software_version))) {
        out.error_code = CNK_KAFKA_INVALID_REQUEST;
    } else if ((out.error_code = check_meant(r, &in)) == CNK_KAFKA_NONE) {
        r->conn->has_asked_versions = true;
        if (r->version >= 3) keep_software(r->conn, in.client_software_name, in.client_software_version);
        code = fill_apis(r, &out);
        if (code == 0) code = fill_features(r, &out);
    }
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
