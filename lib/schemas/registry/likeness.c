/* Karapace sorts the members of JSON, and spells numbers in its own way. It and Confluent's registry print a Protobuf
 * message's fields, oneofs and nested types in separate runs. A hash ignores these differences. */
#include "schemas/registry/likeness.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/ascii.h"
#include "platform/base/siphash.h"
#include "schemas/schema/schema.h"

static uint64_t mix(uint64_t first, uint64_t second, cnk_text text) {
    const uint64_t key[2] = {first, second};
    return cnk_siphash_of(key, text.p ? text.p : "", text.len).part[0] | 1;
}

static uint64_t hash_tree(const cnk_json_value *value, bool setting) {
    const bool object = value->type == CNK_JSON_OBJECT;
    char digits[32];
    uint64_t members = 0;
    const double real = value->type == CNK_JSON_NUMBER ? strtod(value->text.p, NULL) : 0;
    /* Karapace stores an integer beyond 64 bits as a double. */
    if (value->type == CNK_JSON_NUMBER && (strpbrk(value->text.p, ".eE") || real >= 0x1p64 || real <= -0x1p63)) {
        snprintf(digits, sizeof digits, "%.17g", real);
        return mix(value->type, 0, cnk_text_of(digits));
    }
    if (value->type == CNK_JSON_NUMBER || value->type == CNK_JSON_STRING) return mix(value->type, 0, value->text);
    for (const cnk_json_value *m = value->first; m; m = m->next) {
        if (setting && object && (cnk_registry_is_unset(m) || cnk_text_is(m->name, "confluent:version"))) continue;
        const uint64_t hash = hash_tree(m, setting);
        if (!object)
            members = mix(members, hash, cnk_text_of(""));
        else if (!setting || hash != mix(CNK_JSON_OBJECT, 0, cnk_text_of(""))) /* no member of it counts */
            members += mix(0, hash, m->name);
    }
    return mix(value->type, members, cnk_text_of(""));
}

uint64_t cnk_registry_likeness_of_setting(const cnk_json_value *value) { return hash_tree(value, true); }

static int hash_text(cnk_text text, uint64_t *ret_hash) {
    const cnk_json_value *tree = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    const int rc = cnk_json_tree(text.p, text.len, &arena, NULL, &tree);
    if (rc != CHRONIK_ENOMEM) *ret_hash = rc ? mix(0, 0, text) : hash_tree(tree, false);
    cnk_arena_free(&arena);
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

int cnk_registry_likeness(const cnk_registry_version *v, const cnk_schema *schema, bool stripped, uint64_t *ret_hash) {
    const cnk_schema_form form = stripped ? CNK_SCHEMA_STRIPPED : CNK_SCHEMA_UNORDERED;
    cnk_writer text;
    cnk_writer_growing(&text, 0);
    int rc = schema ? cnk_schema_print(schema, form, &text) : CHRONIK_EINVAL;
    if (rc != CHRONIK_ENOMEM) rc = hash_text(rc ? v->text : (cnk_text){(const char *)text.data, text.len}, ret_hash);
    cnk_writer_free(&text);
    return rc;
}

int cnk_registry_likeness_of(const cnk_registry_image *image, const cnk_registry_version *v, uint64_t *ret_hash) {
    cnk_schema *schema = NULL;
    uint64_t hash = v->likeness;
    int rc = hash ? 0 : cnk_registry_parse(image, v, NULL, &schema);
    const bool lasts = rc != CHRONIK_ENOTFOUND; /* a later image may have the reference */
    if (!hash && rc != CHRONIK_ENOMEM) rc = cnk_registry_likeness(v, schema, false, &hash);
    cnk_schema_unref(schema);
    if (rc) return rc;
    if (lasts) ((cnk_registry_version *)v)->likeness = hash;
    *ret_hash = hash;
    return 0;
}
