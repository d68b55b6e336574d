/* DescribeClientQuotas (KIP-546). Kafka's tools ask for them whenever they show users. */
#include "broker/kafka/internal.h"

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

typedef cnk_describe_client_quotas_request_component_data component;

static void refuse(cnk_describe_client_quotas_response *out, int16_t error, cnk_kafka_string why) {
    out->error_code = error;
    out->error_message = why;
}

/* The first thing that is wrong is told. */
static void check(cnk_kafka_request *r, const component *c, unsigned *seen, cnk_describe_client_quotas_response *out) {
    const int len = (int)c->entity_type.len;
    const unsigned type = len > 0 ? cnk_kafka_quota_entity(c->entity_type) : 0, all = *seen | type;
    const bool named = c->match.len >= 0;
    if (len <= 0)
        refuse(out, CNK_KAFKA_INVALID_REQUEST, CNK_KAFKA_STRING("Invalid empty entity type."));
    else if (*seen & type)
        refuse(out, CNK_KAFKA_INVALID_REQUEST,
               cnk_kafka_request_print(r, "Entity type %.*s cannot appear more than once in the filter.", len,
                                       c->entity_type.data));
    else if (!type)
        refuse(out, CNK_KAFKA_UNSUPPORTED_VERSION,
               cnk_kafka_request_print(r, "Unsupported entity type %.*s", len, c->entity_type.data));
    else if (c->match_type < MATCH_EXACT || c->match_type > MATCH_ANY)
        refuse(out, CNK_KAFKA_INVALID_REQUEST, cnk_kafka_request_print(r, "Unknown match type %d", c->match_type));
    else if (c->match_type == MATCH_EXACT && !named)
        refuse(out, CNK_KAFKA_INVALID_REQUEST,
               CNK_KAFKA_STRING("Request specified MATCH_TYPE_EXACT, but set match string to null."));
    else if (c->match_type != MATCH_EXACT && named)
        refuse(out, CNK_KAFKA_INVALID_REQUEST,
               cnk_kafka_request_print(r, "Request specified MATCH_TYPE_%s, but also specified a match string.",
                                       c->match_type == MATCH_ANY ? "SPECIFIED" : "DEFAULT"));
    else if (all > CNK_QUOTA_ADDRESS)
        refuse(out, CNK_KAFKA_INVALID_REQUEST,
               CNK_KAFKA_STRING("Invalid entity filter component combination. IP filter component should not be used "
                                "with user or clientId filter component."));
    *seen = all;
}

typedef cnk_describe_client_quotas_response_entry_data entry;

static bool matches(const cnk_meta_quota *q, const component *c) {
    const unsigned part = cnk_kafka_quota_entity(c->entity_type), i = part == CNK_QUOTA_CLIENT;
    const cnk_text name = cnk_kafka_text_of(c->match);
    if (!(q->parts & part)) return false;
    return c->match_type == MATCH_ANY || (c->match_type == MATCH_DEFAULT && q->len[i] == 0) ||
           (c->match_type == MATCH_EXACT && name.len > 0 && q->len[i] == name.len &&
            memcmp(q->name[i], name.p, name.len) == 0);
}

static bool is_asked_for(const cnk_meta_quota *q, const cnk_describe_client_quotas_request *in, unsigned seen) {
    bool all = !in->strict || seen == q->parts;
    for (int32_t i = 0; i < in->components.count; i++) all = all && matches(q, &in->components.items[i]);
    return all;
}

/* Copies the names, since the image may go before the answer is encoded. */
static int fill(cnk_kafka_request *r, const cnk_meta_quota *q, entry *out) {
    out->entity.items = cnk_kafka_request_alloc(r, 2, sizeof *out->entity.items);
    out->values.items = cnk_kafka_request_alloc(r, CNK_QUOTA_KINDS, sizeof *out->values.items);
    if (!out->entity.items || !out->values.items) return CHRONIK_ENOMEM;
    for (unsigned i = 0; i < 2; i++) {
        cnk_text name = {NULL, 0};
        const unsigned part = cnk_meta_quota_part(q, i);
        if (!part) continue;
        if (q->len[i] > 0 && !cnk_kafka_request_text(r, (cnk_kafka_string){q->name[i], q->len[i]}, &name))
            return CHRONIK_ENOMEM;
        out->entity.items[out->entity.count].entity_type = cnk_kafka_string_of(cnk_kafka_quota_entity_name(part));
        out->entity.items[out->entity.count++].entity_name = cnk_kafka_string_from(name);
    }
    for (int k = 0; k < CNK_QUOTA_KINDS; k++) {
        if (q->value[k] <= 0) continue;
        out->values.items[out->values.count].key = cnk_kafka_string_of(cnk_meta_quota_key((cnk_quota_kind)k));
        out->values.items[out->values.count++].value = q->value[k] < CNK_QUOTA_STORED_MAX ? q->value[k] : CNK_QUOTA_MAX;
    }
    return 0;
}

static int find(cnk_kafka_request *r, const cnk_describe_client_quotas_request *in, unsigned seen,
                cnk_describe_client_quotas_response *out) {
    const cnk_meta_quotas *quotas = cnk_kafka_request_view(r).image->quotas;
    out->entries.items = cnk_kafka_request_alloc(r, (quotas ? quotas->count : 0) + 1, sizeof *out->entries.items);
    if (!out->entries.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; quotas && i < quotas->count; i++) {
        if (!is_asked_for(&quotas->at[i], in, seen)) continue;
        const int code = fill(r, &quotas->at[i], &out->entries.items[out->entries.count++]);
        if (code) return code;
    }
    return 0;
}

int cnk_kafka_handle_describe_client_quotas(cnk_kafka_request *r) {
    cnk_describe_client_quotas_request in;
    cnk_describe_client_quotas_response out;
    unsigned seen = 0;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    cnk_kafka_defaults(cnk_describe_client_quotas_response_message.root, &out);
    for (int32_t i = 0; i < in.components.count && !out.error_code; i++) check(r, &in.components.items[i], &seen, &out);
    if (out.error_code && out.error_message.len < 0) return CHRONIK_ENOMEM;
    out.entries.count = out.error_code ? -1 : 0;
    if (!out.error_code) code = find(r, &in, seen, &out);
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
