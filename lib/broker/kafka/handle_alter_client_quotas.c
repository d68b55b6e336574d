/* AlterClientQuotas (KIP-546). Each entry is right or wrong as a whole; those that are right change together. */
#include <arpa/inet.h>
#include <math.h>
#include <stddef.h>
#include <stdio.h>

#include "broker/kafka/internal.h"
#include "platform/base/map.h"

#define ROUNDING_ERROR 1e-6 /* a computed rate may be so far above a whole number, as in Kafka */

typedef cnk_alter_client_quotas_request_entry_data entry_in;
typedef cnk_alter_client_quotas_response_entry_data entry_out;

typedef struct quotas_state {
    cnk_alter_quotas op;
    cnk_alter_client_quotas_response out;
    cnk_alter_quota *quotas;
} quotas_state;

static void refuse(entry_out *out, cnk_kafka_string why) {
    if (out->error_code) return;
    out->error_code = CNK_KAFKA_INVALID_REQUEST;
    out->error_message = why;
}

/* ---- whom it is about -------------------------------------------------------------------------------------------- */

/* As the node writes the addresses of its peers, so that they can be compared as texts. Host names are not looked up. */
static bool name_address(cnk_meta_quota *q, cnk_kafka_string name) {
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr a;
    if (name.len >= (int32_t)sizeof text || (name.len > 0 && memchr(name.data, 0, (size_t)name.len))) return false;
    if (name.len > 0) {
        memcpy(text, name.data, (size_t)name.len);
        const int family = strchr(text, ':') ? AF_INET6 : AF_INET;
        if (inet_pton(family, text, &a) != 1) return false;
        const bool mapped = family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&a);
        inet_ntop(mapped ? AF_INET : family, a.s6_addr + (mapped ? 12 : 0), text, sizeof text);
    }
    return cnk_meta_quota_name(q, CNK_QUOTA_ADDRESS, (cnk_text){text, strlen(text)});
}

static void read_entity(cnk_kafka_request *r, const entry_in *in, cnk_meta_quota *q, entry_out *out) {
    unsigned seen = 0;
    if (in->entity.count <= 0) refuse(out, CNK_KAFKA_STRING("Invalid empty client quota entity"));
    for (int32_t i = 0; i < in->entity.count; i++) {
        const cnk_alter_client_quotas_request_entity_data *e = &in->entity.items[i];
        const unsigned part = cnk_kafka_quota_entity(e->entity_type);
        const int len = (int)e->entity_type.len;
        if (!part)
            refuse(out,
                   cnk_kafka_request_print(r, "Unhandled client quota entity type: %.*s", len, e->entity_type.data));
        else if (e->entity_name.len == 0)
            refuse(out, cnk_kafka_request_print(r, "Empty %.*s not supported", len, e->entity_type.data));
        else if (part == CNK_QUOTA_ADDRESS && !name_address(q, e->entity_name))
            refuse(out, cnk_kafka_request_print(r, "%.*s is not a valid IP or resolvable host.",
                                                (int)e->entity_name.len, e->entity_name.data));
        else if (part != CNK_QUOTA_ADDRESS &&
                 !cnk_meta_quota_name(q, part,
                                      e->entity_name.len < 0 ? (cnk_text){"", 0} : cnk_kafka_text_of(e->entity_name)))
            refuse(out, CNK_KAFKA_STRING("Names of users and clients with quotas have at most 255 bytes"));
        seen |= part;
    }
    if (seen > CNK_QUOTA_ADDRESS)
        refuse(out, CNK_KAFKA_STRING("Invalid quota entity combination, IP entity should"
                                     "not be combined with User or ClientId"));
}

/* ---- what changes ------------------------------------------------------------------------------------------------ */

/* Kafka's words, whether the entity or one of its keys comes twice. */
static void refuse_twice(cnk_kafka_request *r, const entry_out *entity, entry_out *out) {
    char text[640] = "";
    for (int32_t i = 0; i < entity->entity.count && i < 2; i++) {
        const cnk_kafka_string type = entity->entity.items[i].entity_type, name = entity->entity.items[i].entity_name;
        const size_t len = strlen(text);
        snprintf(text + len, sizeof text - len, "%s%.*s=%.*s", i ? ", " : "", (int)type.len, type.data,
                 name.len < 0 ? 4 : (int)name.len, name.len < 0 ? "null" : name.data);
    }
    refuse(out, cnk_kafka_request_print(r, "Ignoring duplicate entity ClientQuotaEntity(entries={%s})", text));
}

static void read_ops(cnk_kafka_request *r, const entry_in *in, cnk_alter_quota *q, entry_out *out) {
    for (int32_t i = 0; i < in->ops.count; i++) {
        const cnk_alter_client_quotas_request_op_data *op = &in->ops.items[i];
        const int found = cnk_kafka_quota_find(op->key), len = (int)op->key.len;
        const bool of_address = found == CNK_QUOTA_CONNECTIONS,
                   whole = found != CNK_QUOTA_TIME && found != CNK_QUOTA_MUTATIONS;
        const int kind = of_address == (q->quota.parts == CNK_QUOTA_ADDRESS) ? found : -1;
        if (kind < 0 && op->remove) continue; /* nobody has one */
        if (kind < 0) {
            refuse(out, cnk_kafka_request_print(r, "Invalid configuration key %.*s", len, op->key.data));
            return;
        }
        if (q->changes[kind])
            refuse_twice(r, out, out);
        else if (!op->remove && !(op->value > 0))
            refuse(out, cnk_kafka_request_print(r, "Quota %.*s must be greater than 0", len, op->key.data));
        else if (!op->remove && !isfinite(op->value))
            refuse(out, cnk_kafka_request_print(r, "%.*s is infinite. To lift the limit, remove the quota.", len,
                                                op->key.data));
        else if (!op->remove && whole && op->value > (of_address ? INT32_MAX : CNK_QUOTA_MAX))
            refuse(out, cnk_kafka_request_print(r, "Proposed value for %.*s is too large for %s.", len, op->key.data,
                                                of_address ? "an INT" : "a LONG"));
        else if (!op->remove && whole && op->value < CNK_QUOTA_MAX &&
                 op->value - (double)(int64_t)op->value > ROUNDING_ERROR)
            refuse(out, cnk_kafka_request_print(r, "%.*s cannot be a fractional value.", len, op->key.data));
        q->changes[kind] = true;
        q->quota.value[kind] = op->remove ? 0 : op->value;
    }
}

/* The last of an entity's type counts. */
static int tell_entity(cnk_kafka_request *r, const entry_in *in, entry_out *out) {
    out->entity.items = cnk_kafka_request_alloc(r, (size_t)(in->entity.count > 0 ? in->entity.count : 0) + 1,
                                                sizeof *out->entity.items);
    if (!out->entity.items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < in->entity.count; i++) {
        const cnk_alter_client_quotas_request_entity_data *e = &in->entity.items[i];
        int32_t at = 0;
        while (at < out->entity.count &&
               !cnk_text_equal(cnk_kafka_text_of(out->entity.items[at].entity_type), cnk_kafka_text_of(e->entity_type)))
            at++;
        out->entity.items[at].entity_type = e->entity_type;
        out->entity.items[at].entity_name = e->entity_name;
        if (at == out->entity.count) out->entity.count++;
    }
    return 0;
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static int answer(cnk_kafka_request *r, quotas_state *s) {
    for (int32_t i = 0; i < s->out.entries.count; i++) {
        entry_out *e = &s->out.entries.items[i];
        if (e->error_code) continue;
        if (s->op.error) e->error_code = cnk_kafka_error(s->op.error);
    }
    return cnk_kafka_answer(r, &s->out);
}

static void altered(cnk_alter_quotas *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void cancel(cnk_kafka_request *r) {
    quotas_state *s = r->op;
    cnk_broker_alter_quotas_cancel(&s->op);
}

/* A second one for the same entity makes the first one wrong, and is not answered. */
static int read_entry(cnk_kafka_request *r, quotas_state *s, cnk_map *seen, const entry_in *in) {
    entry_out *out = &s->out.entries.items[s->out.entries.count];
    cnk_alter_quota *q = &s->quotas[s->out.entries.count];
    out->error_message = CNK_KAFKA_STRING_NULL;
    const int code = tell_entity(r, in, out);
    if (code) return code;
    read_entity(r, in, &q->quota, out);
    entry_out *first = out->error_code ? NULL : cnk_map_get_bytes(seen, &q->quota, offsetof(cnk_meta_quota, value));
    if (first) {
        refuse_twice(r, out, first);
        memset(q, 0, sizeof *q);
        memset(out, 0, sizeof *out);
        return 0;
    }
    const bool known = !out->error_code;
    const cnk_meta_quota *key = &q->quota;
    if (known && cnk_map_put_bytes(seen, key, offsetof(cnk_meta_quota, value), out)) return CHRONIK_ENOMEM;
    read_ops(r, in, q, out);
    s->out.entries.count++;
    return out->error_code && out->error_message.len < 0 ? CHRONIK_ENOMEM : 0;
}

static int read_all(cnk_kafka_request *r, quotas_state *s, const cnk_alter_client_quotas_request *in) {
    const size_t count = (size_t)(in->entries.count > 0 ? in->entries.count : 0);
    cnk_map seen = {0};
    int code = 0;
    cnk_kafka_defaults(cnk_alter_client_quotas_response_message.root, &s->out);
    s->out.entries.items = cnk_kafka_request_alloc(r, count + 1, sizeof *s->out.entries.items);
    s->quotas = cnk_kafka_request_alloc(r, count + 1, sizeof *s->quotas);
    if (!s->out.entries.items || !s->quotas) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count && code == 0; i++) code = read_entry(r, s, &seen, &in->entries.items[i]);
    cnk_map_free(&seen);
    for (int32_t i = 0; i < s->out.entries.count; i++) {
        const cnk_alter_quota *q = &s->quotas[i];
        bool any = false;
        for (int k = 0; k < CNK_QUOTA_KINDS; k++) any |= q->changes[k];
        if (any && !s->out.entries.items[i].error_code) s->quotas[s->op.count++] = *q;
    }
    return code;
}

int cnk_kafka_handle_alter_client_quotas(cnk_kafka_request *r) {
    cnk_alter_client_quotas_request in;
    quotas_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    int code = s ? cnk_kafka_request_decode(r, &in) : CHRONIK_ENOMEM;
    if (!code) code = read_all(r, s, &in);
    if (code) return code;
    r->op = s;
    if (s->op.count > 0 && !in.validate_only) {
        s->op.quotas = s->quotas;
        s->op.context = &r->context;
        s->op.timeout_ms = CNK_KAFKA_ALTER_MS;
        s->op.done = altered;
        s->op.arg = r;
        r->cancel = cancel;
        code = cnk_broker_alter_quotas(cnk_kafka_request_shard(r), &s->op);
        if (code == CNK_PENDING) return code;
        if (code < 0) s->op.error = code;
    }
    code = answer(r, s);
    return code ? code : CNK_DONE;
}
