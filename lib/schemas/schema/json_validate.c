/* Validates a value by a JSON Schema, from draft 4 to 2020-12. It walks the schema's tree and the value's together.
 *
 * Every keyword of these drafts holds, whichever draft a schema names. Only the neighbours of a $ref depend on the draft.
 * As in the serializers, `format` is an annotation, unless the schema asks for more.
 * A keyword that cannot be checked ends the walk with EUNSUPPORTED, also below `not` or `anyOf`. */
#include "platform/base/error.h"
#include "schemas/schema/json_equal.h"
#include "schemas/schema/json_pattern.h"
#include "schemas/schema/json_schema.h"
#include "schemas/schema/validator.h"

/* The marks in validator->refs. */
static char stands_alone; /* up to draft 7, the keywords beside a $ref do not count */
static char is_ambiguous; /* the parser may have found another target than the specification */

typedef struct visit { /* of one value by one schema */
    cnk_schema_walk *w;
    const cnk_schema_validator *validator;
    const cnk_json_value *schema, *value;
    bool *seen; /* for each member or element: a keyword has evaluated it. NULL: no keyword asks */
} visit;

static bool apply(const visit *outer, const cnk_json_value *schema, const cnk_json_value *value, bool *seen);

static const cnk_json_value *beside(const visit *v, const char *keyword) {
    return cnk_json_lookup(v->w, v->schema, cnk_text_of(keyword));
}

static void cannot_check(const visit *v, const cnk_json_value *keyword, const char *why) {
    char place[CNK_SCHEMA_PLACE_BYTES];
    if (v->w->rc) return;
    cnk_schema_place(v->w, place);
    v->w->rc = cnk_error(v->w->err, CHRONIK_EUNSUPPORTED, 0, "%s%s\"%.40s\" cannot be checked: %s. Change the schema",
                         place, *place ? ": " : "", keyword->name.p, why);
}

static bool has_type(const visit *v, const cnk_json_value *keyword, cnk_json_type type) {
    if (keyword->type != type) cannot_check(v, keyword, "its value has the wrong type");
    return keyword->type == type;
}

static void violates(const visit *v, const cnk_json_value *keyword) {
    cnk_schema_fail(v->w, "the value breaks \"%s\"%s%.60s", keyword->name.p, keyword->text.len ? ": " : "",
                    keyword->text.len ? keyword->text.p : "");
}

/* Applies a schema whose failure need not be the record's. */
static bool fits(const visit *v, const cnk_json_value *schema, const cnk_json_value *value, bool *seen) {
    if (v->w->rc) return false;
    v->w->quiet++;
    const bool valid = apply(v, schema, value, seen);
    v->w->quiet--;
    if (v->w->rc == CHRONIK_EINVAL) v->w->rc = 0;
    return valid;
}

static void apply_to_child(const visit *v, const cnk_json_value *schema, const cnk_json_value *child, size_t index) {
    char room[CNK_SCHEMA_INDEX_BYTES];
    if (!(child->name.p ? cnk_schema_enter(v->w, child->name.p) : cnk_schema_enter_index(v->w, index, room))) return;
    apply(v, schema, child, NULL);
    if (v->seen) v->seen[index] = true;
    cnk_schema_leave(v->w);
}

static const cnk_json_pattern *pattern_of(const visit *v, const cnk_json_value *member) {
    const cnk_json_pattern *pattern = cnk_map_get(&v->validator->patterns, (uintptr_t)member);
    if (pattern && !pattern->obstacle) return pattern;
    cannot_check(v, member, pattern ? pattern->obstacle : "it is no string, or the schema has over 1,000 patterns");
    return NULL;
}

/* ---- any value ---------------------------------------------------------------------------------------------------- */

static bool is_of_type(const cnk_json_value *value, const cnk_json_value *type) {
    static const char *const names[] = {
        [CNK_JSON_OBJECT] = "object", [CNK_JSON_ARRAY] = "array",  [CNK_JSON_STRING] = "string",
        [CNK_JSON_NUMBER] = "number", [CNK_JSON_TRUE] = "boolean", [CNK_JSON_FALSE] = "boolean",
        [CNK_JSON_NULL] = "null"};
    return cnk_json_is(type, names[value->type]) ||
           (value->type == CNK_JSON_NUMBER && cnk_json_is(type, "integer") && cnk_json_number_is_integer(value->text));
}

static void check_type(const visit *v, const cnk_json_value *k) {
    for (const cnk_json_value *type = k->first; type; type = type->next)
        if (is_of_type(v->value, type)) return;
    if (!is_of_type(v->value, k)) violates(v, k);
}

static void check_const(const visit *v, const cnk_json_value *k) {
    if (!cnk_json_values_equal(v->w, v->value, k)) violates(v, k);
}

static void check_enum(const visit *v, const cnk_json_value *k) {
    if (!has_type(v, k, CNK_JSON_ARRAY)) return;
    for (const cnk_json_value *choice = k->first; choice && cnk_schema_step(v->w, 1); choice = choice->next)
        if (cnk_json_values_equal(v->w, v->value, choice)) return;
    violates(v, k);
}

static void check_ref(const visit *v, const cnk_json_value *k) {
    if (!cnk_json_schema_target(k))
        cannot_check(v, k, "its target is neither in the schema nor in one of its references");
    else if (cnk_map_get(&v->validator->refs, (uintptr_t)k) == &is_ambiguous)
        cannot_check(v, k, "several $id or anchors may be its target");
    else
        apply(v, cnk_json_schema_target(k), v->value, v->seen);
}

static void check_dialect(const visit *v, const cnk_json_value *k) {
    if (k->type != CNK_JSON_STRING || !strstr(k->text.p, "json-schema.org/") || strstr(k->text.p, "draft-03"))
        cannot_check(v, k, "only the drafts from 4 to 2020-12 are known");
}

static void check_all_of(const visit *v, const cnk_json_value *k) {
    if (!has_type(v, k, CNK_JSON_ARRAY)) return;
    for (const cnk_json_value *branch = k->first; branch && apply(v, branch, v->value, v->seen);) branch = branch->next;
}

/* anyOf and oneOf. The sentence is that of the only branch for the value's type, if there is one: it names the field. */
static void check_choice(const visit *v, const cnk_json_value *k) {
    const bool any = k->name.p[0] == 'a';
    const cnk_json_value *likely = NULL;
    size_t valid = 0, candidates = 0;
    if (!has_type(v, k, CNK_JSON_ARRAY)) return;
    for (const cnk_json_value *branch = k->first; branch && !v->w->rc; branch = branch->next) {
        valid += fits(v, branch, v->value, v->seen);
        if (valid && any && !v->seen) return;
        const cnk_json_value *type = v->w->quiet ? NULL : cnk_json_member(branch, "type");
        if (type && type->type == CNK_JSON_STRING && !is_of_type(v->value, type)) continue;
        likely = branch;
        candidates++;
    }
    if (valid == 0 && candidates == 1 && !v->w->quiet) apply(v, likely, v->value, NULL);
    if (valid == 0 || (valid > 1 && !any))
        cnk_schema_fail(v->w, "the value fits %zu branches of \"%s\"", valid, k->name.p);
}

static void check_not(const visit *v, const cnk_json_value *k) {
    if (fits(v, k, v->value, NULL)) violates(v, k);
}

static void check_if(const visit *v, const cnk_json_value *k) {
    const cnk_json_value *next = beside(v, fits(v, k, v->value, v->seen) ? "then" : "else");
    if (next) apply(v, next, v->value, v->seen);
}

/* ---- numbers and strings ------------------------------------------------------------------------------------------ */

/* In draft 4, exclusiveMinimum is a boolean that changes the meaning of minimum. */
static void check_bound(const visit *v, const cnk_json_value *k) {
    const bool upper = strstr(k->name.p, "ax") != NULL;
    bool exclusive = k->name.p[0] == 'e';
    if (exclusive && (k->type == CNK_JSON_TRUE || k->type == CNK_JSON_FALSE)) return;
    if (!has_type(v, k, CNK_JSON_NUMBER)) return;
    const int order = cnk_json_number_compare(v->value->text, k->text);
    if (order == 0 && !exclusive) {
        const cnk_json_value *flag = beside(v, upper ? "exclusiveMaximum" : "exclusiveMinimum");
        exclusive = flag && flag->type == CNK_JSON_TRUE;
    }
    if (order == 0 ? exclusive : (order > 0) == upper) violates(v, k);
}

static void check_multiple(const visit *v, const cnk_json_value *k) {
    if (!has_type(v, k, CNK_JSON_NUMBER)) return;
    const int verdict = cnk_json_number_is_multiple(v->value->text, k->text);
    if (verdict < 0) cannot_check(v, k, "it is 0, or has more than 18 digits");
    if (verdict == 0) violates(v, k);
}

/* `k` is minSomething or maxSomething, or NULL. */
static void check_count(const visit *v, const cnk_json_value *k, size_t count) {
    double limit = 0;
    if (!k || !has_type(v, k, CNK_JSON_NUMBER)) return;
    if (!cnk_schema_read_real(k->text, &limit)) cannot_check(v, k, "its number is too long");
    if (k->name.p[1] == 'a' ? (double)count > limit : (double)count < limit) violates(v, k);
}

static void check_length(const visit *v, const cnk_json_value *k) {
    size_t characters = 0;
    for (size_t i = 0; i < v->value->text.len; i++) characters += (v->value->text.p[i] & 0xc0) != 0x80;
    check_count(v, k, characters);
}

static void check_size(const visit *v, const cnk_json_value *k) { check_count(v, k, v->value->count); }

static void check_pattern(const visit *v, const cnk_json_value *k) {
    const cnk_json_pattern *pattern = pattern_of(v, k);
    if (pattern && !cnk_json_pattern_finds(v->w, pattern, v->value->text)) violates(v, k);
}

static void check_format(const visit *v, const cnk_json_value *k) {
    if (!v->validator->checks_formats || !cnk_json_format_is_defined(k->text)) return;
    const cnk_json_pattern *pattern = pattern_of(v, k);
    if (pattern && !cnk_json_format_holds(v->w, k->text, pattern, v->value->text)) violates(v, k);
}

/* ---- arrays ------------------------------------------------------------------------------------------------------- */

/* Applies an array of schemas to the first elements, or one schema to all from `from` on. */
static void check_elements(const visit *v, const cnk_json_value *k, size_t from) {
    const bool tuple = k->type == CNK_JSON_ARRAY;
    const cnk_json_value *schema = tuple ? k->first : k;
    size_t i = 0;
    for (const cnk_json_value *item = v->value->first; item && schema && !v->w->rc; item = item->next, i++) {
        if (tuple || i >= from) apply_to_child(v, schema, item, i);
        if (tuple) schema = schema->next;
    }
}

static void check_items(const visit *v, const cnk_json_value *k) {
    const cnk_json_value *prefix = beside(v, "prefixItems");
    check_elements(v, k, prefix ? prefix->count : 0);
}

static void check_additional_items(const visit *v, const cnk_json_value *k) {
    const cnk_json_value *items = beside(v, "items");
    if (items && items->type == CNK_JSON_ARRAY) check_elements(v, k, items->count);
}

static void check_contains(const visit *v, const cnk_json_value *k) {
    const cnk_json_value *least = beside(v, "minContains");
    size_t count = 0, i = 0;
    for (const cnk_json_value *item = v->value->first; item && !v->w->rc; item = item->next, i++) {
        if (!fits(v, k, item, NULL)) continue;
        if (v->seen) v->seen[i] = true;
        count++;
    }
    if (!least && count == 0) violates(v, k);
    check_count(v, least, count);
    check_count(v, beside(v, "maxContains"), count);
}

static void check_unique(const visit *v, const cnk_json_value *k) {
    if (k->type != CNK_JSON_FALSE && has_type(v, k, CNK_JSON_TRUE) && cnk_json_has_duplicates(v->w, v->value))
        violates(v, k);
}

/* ---- objects ------------------------------------------------------------------------------------------------------ */

static void check_required(const visit *v, const cnk_json_value *k) {
    if (!has_type(v, k, CNK_JSON_ARRAY)) return;
    for (const cnk_json_value *name = k->first; name && !v->w->rc; name = name->next)
        if (name->type != CNK_JSON_STRING)
            cannot_check(v, k, "it must list strings");
        else if (!cnk_json_lookup(v->w, v->value, name->text))
            cnk_schema_fail(v->w, "the required field \"%.80s\" is missing", name->text.p);
}

static void check_properties(const visit *v, const cnk_json_value *k) {
    size_t i = 0;
    if (!has_type(v, k, CNK_JSON_OBJECT)) return;
    for (const cnk_json_value *member = v->value->first; member && !v->w->rc; member = member->next, i++) {
        const cnk_json_value *schema = cnk_json_lookup(v->w, k, member->name);
        if (schema) apply_to_child(v, schema, member, i);
    }
}

/* Returns the first entry of patternProperties from `entry` on that matches the name, or NULL. */
static const cnk_json_value *next_match(const visit *v, const cnk_json_value *entry, cnk_text name) {
    for (const cnk_json_pattern *pattern; entry && !v->w->rc && (pattern = pattern_of(v, entry)); entry = entry->next)
        if (cnk_json_pattern_finds(v->w, pattern, name)) return entry;
    return NULL;
}

static void check_pattern_properties(const visit *v, const cnk_json_value *k) {
    size_t i = 0;
    if (!has_type(v, k, CNK_JSON_OBJECT)) return;
    for (const cnk_json_value *member = v->value->first; member && cnk_schema_step(v->w, 1); member = member->next, i++)
        for (const cnk_json_value *entry = k->first; (entry = next_match(v, entry, member->name)); entry = entry->next)
            apply_to_child(v, entry, member, i);
}

static void check_additional_properties(const visit *v, const cnk_json_value *k) {
    const cnk_json_value *named = beside(v, "properties"), *patterns = beside(v, "patternProperties");
    size_t i = 0;
    if (patterns && !has_type(v, patterns, CNK_JSON_OBJECT)) return;
    for (const cnk_json_value *member = v->value->first; member && !v->w->rc; member = member->next, i++)
        if (!cnk_json_lookup(v->w, named, member->name) && !(patterns && next_match(v, patterns->first, member->name)))
            apply_to_child(v, k, member, i);
}

static void check_names(const visit *v, const cnk_json_value *k) {
    for (const cnk_json_value *member = v->value->first; member && !v->w->rc; member = member->next)
        if (!fits(v, k, &(cnk_json_value){.type = CNK_JSON_STRING, .text = member->name}, NULL))
            cnk_schema_fail(v->w, "the name \"%.80s\" breaks \"propertyNames\"", member->name.p);
}

static void check_dependencies(const visit *v, const cnk_json_value *k) {
    if (!has_type(v, k, CNK_JSON_OBJECT)) return;
    for (const cnk_json_value *entry = k->first; entry && !v->w->rc; entry = entry->next) {
        if (!cnk_json_lookup(v->w, v->value, entry->name)) continue;
        if (entry->type == CNK_JSON_ARRAY)
            check_required(v, entry);
        else
            apply(v, entry, v->value, v->seen);
    }
}

static void check_unevaluated(const visit *v, const cnk_json_value *k) {
    size_t i = 0;
    for (const cnk_json_value *child = v->value->first; child && !v->w->rc; child = child->next, i++)
        if (!v->seen[i]) apply_to_child(v, k, child, i);
}

/* ---- a schema ----------------------------------------------------------------------------------------------------- */

#define KEYWORD(name, type, check)                                                                                     \
    { {name, sizeof(name) - 1}, CNK_JSON_##type, check }
#define CNK_JSON_ANY CNK_JSON_ERROR

static const struct keyword {
    cnk_text name;
    cnk_json_type type; /* of the values that it restricts */
    void (*check)(const visit *v, const cnk_json_value *keyword);
} keywords[] = {
    KEYWORD("type", ANY, check_type),
    KEYWORD("properties", OBJECT, check_properties),
    KEYWORD("required", OBJECT, check_required),
    KEYWORD("additionalProperties", OBJECT, check_additional_properties),
    KEYWORD("items", ARRAY, check_items),
    KEYWORD("$ref", ANY, check_ref),
    KEYWORD("$dynamicRef", ANY, check_ref),
    KEYWORD("$recursiveRef", ANY, check_ref),
    KEYWORD("$schema", ANY, check_dialect),
    KEYWORD("enum", ANY, check_enum),
    KEYWORD("const", ANY, check_const),
    KEYWORD("allOf", ANY, check_all_of),
    KEYWORD("anyOf", ANY, check_choice),
    KEYWORD("oneOf", ANY, check_choice),
    KEYWORD("not", ANY, check_not),
    KEYWORD("if", ANY, check_if),
    KEYWORD("minimum", NUMBER, check_bound),
    KEYWORD("maximum", NUMBER, check_bound),
    KEYWORD("exclusiveMinimum", NUMBER, check_bound),
    KEYWORD("exclusiveMaximum", NUMBER, check_bound),
    KEYWORD("multipleOf", NUMBER, check_multiple),
    KEYWORD("minLength", STRING, check_length),
    KEYWORD("maxLength", STRING, check_length),
    KEYWORD("pattern", STRING, check_pattern),
    KEYWORD("format", STRING, check_format),
    KEYWORD("prefixItems", ARRAY, check_items),
    KEYWORD("additionalItems", ARRAY, check_additional_items),
    KEYWORD("contains", ARRAY, check_contains),
    KEYWORD("uniqueItems", ARRAY, check_unique),
    KEYWORD("minItems", ARRAY, check_size),
    KEYWORD("maxItems", ARRAY, check_size),
    KEYWORD("minProperties", OBJECT, check_size),
    KEYWORD("maxProperties", OBJECT, check_size),
    KEYWORD("patternProperties", OBJECT, check_pattern_properties),
    KEYWORD("propertyNames", OBJECT, check_names),
    KEYWORD("dependencies", OBJECT, check_dependencies),
    KEYWORD("dependentRequired", OBJECT, check_dependencies),
    KEYWORD("dependentSchemas", OBJECT, check_dependencies),
};

static void check_keywords(const visit *v) {
    const cnk_json_value *ref = v->validator->refs.count ? beside(v, "$ref") : NULL;
    if (ref && cnk_map_get(&v->validator->refs, (uintptr_t)ref) == &stands_alone) {
        check_ref(v, ref);
        return;
    }
    const size_t steps = 1 + v->value->text.len / 64 + v->value->count / 16;
    for (const cnk_json_value *k = v->schema->first; k && cnk_schema_step(v->w, steps); k = k->next) {
        const struct keyword *row = keywords, *end = keywords + sizeof keywords / sizeof *keywords;
        while (row < end && (row->name.len != k->name.len || !cnk_text_equal(row->name, k->name))) row++;
        if (row < end && (row->type == CNK_JSON_ANY || row->type == v->value->type)) row->check(v, k);
    }
}

/* Returns whether the value is valid. Only then does it add to `seen`, which may be NULL. */
static bool apply(const visit *outer, const cnk_json_value *schema, const cnk_json_value *value, bool *seen) {
    visit v = {outer->w, outer->validator, schema, value, NULL};
    if (schema->type == CNK_JSON_FALSE) return cnk_schema_fail(v.w, "the schema allows no value here");
    if (!cnk_schema_enter(v.w, NULL)) return false;
    const char *last_name = value->type == CNK_JSON_ARRAY ? "unevaluatedItems" : "unevaluatedProperties";
    const cnk_json_value *last = value->count ? beside(&v, last_name) : NULL;
    if (seen || last) v.seen = cnk_calloc(value->count + 1, sizeof *v.seen);
    if ((seen || last) && !v.seen)
        cnk_schema_ok(v.w, CHRONIK_ENOMEM);
    else if (schema->type == CNK_JSON_OBJECT)
        check_keywords(&v);
    else if (schema->type != CNK_JSON_TRUE)
        cannot_check(&v, schema->name.p ? schema : &(cnk_json_value){.name = {"a branch", 0}}, "it is no schema");
    if (last && v.seen) check_unevaluated(&v, last);
    for (size_t i = 0; seen && v.seen && !v.w->rc && i < value->count; i++) seen[i] |= v.seen[i];
    cnk_free(v.seen);
    cnk_schema_leave(v.w);
    return !v.w->rc;
}

/* The tree's reader takes them, but a consumer's parser would not. */
static void check_control_characters(cnk_schema_walk *w, cnk_text json) {
    bool in_string = false;
    for (size_t i = 0; i < json.len && !w->rc; i++) {
        if (in_string && (uint8_t)json.p[i] < ' ') cnk_schema_fail(w, "byte %zu is a control character in a string", i);
        in_string ^= json.p[i] == '"';
        i += json.p[i] == '\\';
    }
}

void cnk_json_validate(cnk_schema_walk *w, const cnk_schema_validator *validator, cnk_text data) {
    if (data.len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_exceed(w, CNK_SCHEMA_JSON_BYTES_MAX, "bytes in a record");
    const cnk_json_value *value = cnk_schema_read_json(w, data);
    check_control_characters(w, data);
    if (value && !w->rc) apply(&(visit){.w = w, .validator = validator}, validator->schema->json, value, NULL);
}

/* ---- preparing ---------------------------------------------------------------------------------------------------- */

#define FORMAT_ASSERTION "https://json-schema.org/draft/2020-12/vocab/format-assertion"

enum { PATTERNS_MAX = 1000 };

/* A $ref may lead anywhere, so both passes look at the whole tree. */
typedef struct survey {
    cnk_schema_validator *validator;
    cnk_map names;    /* every $id and anchor of one document → its object */
    cnk_map doubtful; /* the address of an object that shares its name with another → itself */
    size_t dynamic;   /* $dynamicAnchor and $recursiveAnchor, in all documents */
    bool is_old;      /* the document names a draft up to 7 */
    int rc;
} survey;

static void add_pattern(survey *s, const cnk_json_value *member, cnk_text text, bool is_format) {
    if (is_format && !(s->validator->checks_formats && cnk_json_format_is_defined(text))) return;
    if (s->rc || s->validator->patterns.count >= PATTERNS_MAX) return;
    if (cnk_map_get(&s->validator->patterns, (uintptr_t)member)) return; /* a document may be referred to twice */
    cnk_json_pattern *pattern = cnk_json_pattern_new(text, is_format);
    s->rc = pattern ? cnk_map_put(&s->validator->patterns, (uintptr_t)member, pattern) : CHRONIK_ENOMEM;
    if (s->rc) cnk_json_pattern_free(pattern);
}

static void add_name(survey *s, const cnk_json_value *object, cnk_text name) {
    void *other = cnk_map_get_bytes(&s->names, name.p, name.len);
    if (other && other != object && !s->rc) s->rc = cnk_map_put(&s->doubtful, (uintptr_t)object, other);
    if (other && other != object && !s->rc) s->rc = cnk_map_put(&s->doubtful, (uintptr_t)other, other);
    if (!s->rc) s->rc = cnk_map_put_bytes(&s->names, name.p, name.len, (void *)object);
}

static void survey_members(survey *s, const cnk_json_value *parent) {
    for (const cnk_json_value *m = parent->first; m && !s->rc; m = m->next) {
        if (m->count) survey_members(s, m);
        if (m->name.p && cnk_text_is(parent->name, "patternProperties")) add_pattern(s, m, m->name, false);
        s->dynamic += cnk_schema_name_in(m->name, "$dynamicAnchor $recursiveAnchor");
        if (m->type != CNK_JSON_STRING) continue;
        if (cnk_schema_name_in(m->name, "pattern format") && !cnk_text_is(parent->name, "patternProperties"))
            add_pattern(s, m, m->text, m->name.p[0] == 'f');
        if (!cnk_schema_name_in(m->name, "$id id $anchor $dynamicAnchor")) continue;
        const char *name = m->text.p + (m->text.p[0] == '#');
        add_name(s, parent, (cnk_text){name, strcspn(name, "#")});
    }
}

static void mark_refs(survey *s, const cnk_json_value *parent) {
    for (const cnk_json_value *m = parent->first; m && !s->rc; m = m->next) {
        if (m->count) mark_refs(s, m);
        if (m->type != CNK_JSON_STRING || !cnk_schema_name_in(m->name, "$ref $dynamicRef $recursiveRef")) continue;
        const bool is_static = cnk_text_is(m->name, "$ref"),
                   by_pointer = strstr(m->text.p, "#/") || cnk_text_is(m->text, "#");
        const bool doubtful = !by_pointer && cnk_map_get(&s->doubtful, (uintptr_t)cnk_json_schema_target(m));
        char *mark = doubtful || (!is_static && s->dynamic > 1) ? &is_ambiguous : s->is_old ? &stands_alone : NULL;
        if (mark) s->rc = cnk_map_put(&s->validator->refs, (uintptr_t)m, mark);
    }
}

static const cnk_json_value *document_at(const cnk_schema *schema, size_t i) {
    return i < schema->reference_count ? schema->references[i].schema->json : schema->json;
}

int cnk_json_validate_prepare(cnk_schema_validator *validator) {
    const cnk_schema *schema = validator->schema;
    survey s = {.validator = validator};
    validator->checks_formats = cnk_json_member(cnk_json_member(schema->json, "$vocabulary"), FORMAT_ASSERTION) != NULL;
    for (size_t i = 0; i <= schema->reference_count; i++) {
        survey_members(&s, document_at(schema, i));
        cnk_map_free(&s.names);
        s.names = (cnk_map){0};
    }
    for (size_t i = 0; i <= schema->reference_count; i++) {
        const cnk_json_value *dialect = cnk_json_member(document_at(schema, i), "$schema");
        s.is_old = dialect && dialect->type == CNK_JSON_STRING && strstr(dialect->text.p, "/draft-0");
        mark_refs(&s, document_at(schema, i));
    }
    cnk_map_free(&s.doubtful);
    return s.rc;
}
