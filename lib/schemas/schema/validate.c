/* See validate.h. A record is walked without texts first. Only one that fails is walked again, for its sentence. */
#include "schemas/schema/validator.h"

enum { SCRATCH_CHUNK_BYTES = 4 << 10 };

int cnk_schema_validator_new(const cnk_schema *schema, cnk_schema_validator **ret) {
    cnk_schema_validator *v = cnk_calloc(1, sizeof *v);
    if (!v) return CHRONIK_ENOMEM;
    atomic_init(&v->holders, 1);
    v->schema = cnk_schema_ref((cnk_schema *)schema);
    const int rc = schema->type == CNK_SCHEMA_JSON ? cnk_json_validate_prepare(v) : 0;
    if (rc)
        cnk_schema_validator_unref(v);
    else
        *ret = v;
    return rc;
}

cnk_schema_validator *cnk_schema_validator_ref(cnk_schema_validator *v) {
    if (v) atomic_fetch_add(&v->holders, 1);
    return v;
}

void cnk_schema_validator_unref(cnk_schema_validator *v) {
    size_t it = 0;
    if (!v || atomic_fetch_sub(&v->holders, 1) > 1) return;
    for (cnk_json_pattern *pattern; (pattern = cnk_map_next(&v->patterns, &it));) cnk_json_pattern_free(pattern);
    cnk_map_free(&v->patterns);
    cnk_map_free(&v->refs);
    cnk_schema_unref(v->schema);
    cnk_free(v);
}

const cnk_schema *cnk_schema_validator_schema(const cnk_schema_validator *v) { return v->schema; }

static void validate_protobuf(cnk_schema_walk *w, const cnk_schema *schema, const char *name, cnk_text data) {
    cnk_reader r = cnk_reader_of(data.p, data.len);
    const cnk_proto_node *message =
        name ? cnk_proto_message_named(schema, name) : cnk_proto_read_indexes(schema->proto, &r);
    if (message)
        cnk_proto_validate(w, message, (cnk_text){(const char *)r.p, cnk_reader_left(&r)});
    else
        cnk_schema_fail(w, "the schema has no such message type");
}

int cnk_schema_validate(const cnk_schema_validator *v, const char *message, cnk_text data, uint64_t *steps,
                        chronik_error *err) {
    cnk_arena scratch;
    cnk_schema_walk w;
    /* The path needs no zeros, which would cost more than a small record. */
    memset(&w, 0, offsetof(cnk_schema_walk, path));
    w.err = err;
    w.arena = &scratch;
    w.depth_max = CNK_SCHEMA_WALK_DEPTH_MAX;
    for (unsigned quiet = 1;; quiet = 0) {
        w.rc = 0;
        w.quiet = quiet;
        w.steps = w.depth = 0;
        cnk_arena_init(&scratch, SCRATCH_CHUNK_BYTES, 0);
        switch (v->schema->type) {
        case CNK_SCHEMA_AVRO: cnk_avro_validate(&w, v->schema->avro, !message, data); break;
        case CNK_SCHEMA_PROTOBUF: validate_protobuf(&w, v->schema, message, data); break;
        case CNK_SCHEMA_JSON: cnk_json_validate(&w, v, data); break;
        }
        cnk_arena_free(&scratch);
        *steps += w.steps;
        if (w.rc != CHRONIK_EINVAL || !quiet) return w.rc;
    }
}

bool cnk_schema_has_name(const cnk_schema *schema, const char *name) {
    if (schema->type == CNK_SCHEMA_AVRO) return strcmp(schema->avro->full_name, name) == 0;
    if (schema->type == CNK_SCHEMA_JSON) return cnk_json_is(cnk_json_member(schema->json, "title"), name);
    const cnk_proto_node *message = cnk_proto_message_named(schema, name);
    return message && strcmp(message->full_name, name) == 0;
}
