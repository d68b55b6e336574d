#include "schemas/schema/json_facts.h"

#include "schemas/schema/names.h"

typedef cnk_json_value value;
typedef cnk_json_facts facts;

enum { EXCLUDE_DEPTH_MAX = 3 }; /* how deep a property may lie that tells two branches apart */

static unsigned types_of_value(const value *v) {
    switch (v->type) {
    case CNK_JSON_NUMBER: return strpbrk(v->text.p, ".eE") ? CNK_JSON_NUMBERS : CNK_JSON_INTEGERS;
    case CNK_JSON_STRING: return CNK_JSON_STRINGS;
    case CNK_JSON_NULL: return CNK_JSON_NULLS;
    case CNK_JSON_ARRAY: return CNK_JSON_ARRAYS;
    case CNK_JSON_OBJECT: return CNK_JSON_OBJECTS;
    default: return CNK_JSON_BOOLEANS;
    }
}

static bool lists_others(cnk_schema_checker *c, const value *schema, const value *only) {
    const value *list = cnk_json_keyword(c, schema, "enum");
    return list && !cnk_json_contains(c, list, only);
}

static bool refuses(cnk_schema_checker *c, const facts *f, const value *v) {
    if (f->only) return !cnk_json_equal(c, f->only, v);
    for (size_t i = 0; i < f->count; i++)
        if (lists_others(c, f->at[i], v)) return true;
    return false;
}

void cnk_json_facts_fix(cnk_schema_checker *c, facts *f, const value *only) {
    f->types &= (uint16_t)(refuses(c, f, only) ? 0 : types_of_value(only));
    f->only = only;
}

static unsigned types_of(cnk_schema_checker *c, const value *schema) {
    const value *list = cnk_json_keyword(c, schema, "enum");
    unsigned listed = list ? 0 : CNK_JSON_ALL_TYPES;
    if (list && !cnk_schema_step(&c->walk, list->count / 8)) return 0;
    for (const value *v = cnk_json_first_of(list, CNK_JSON_ARRAY); v; v = v->next) listed |= types_of_value(v);
    return schema->type == CNK_JSON_FALSE ? 0 : listed & cnk_json_schema_types(cnk_json_keyword(c, schema, "type"));
}

void cnk_json_facts_add(cnk_schema_checker *c, facts *f, const value *schema) {
    schema = cnk_json_resolved(c, schema);
    if (!cnk_json_restrictions(c, schema)) return;
    for (size_t i = 0; i < f->count; i++)
        if (f->at[i] == schema) return;
    const value *only = cnk_json_keyword(c, schema, "const");
    f->types &= (uint16_t)types_of(c, schema);
    if (only) cnk_json_facts_fix(c, f, only);
    if (f->only && lists_others(c, schema, f->only)) f->types = 0;
    f->is_partial = f->count == CNK_JSON_FACTS_MAX;
    if (f->is_partial) return;
    f->at[f->count++] = schema;
    cnk_json_facts_add(c, f, cnk_json_schema_target(cnk_json_keyword(c, schema, "$ref")));
    for (const value *v = cnk_json_first_of(cnk_json_keyword(c, schema, "allOf"), CNK_JSON_ARRAY); v; v = v->next)
        cnk_json_facts_add(c, f, v);
}

facts cnk_json_facts_of(cnk_schema_checker *c, const value *schema, bool is_strict) {
    facts f = {.types = CNK_JSON_ALL_TYPES, .is_strict = is_strict};
    cnk_json_facts_add(c, &f, schema);
    return f;
}

const value *cnk_json_facts_keyword(cnk_schema_checker *c, const facts *f, const char *name) {
    const value *found = NULL;
    for (size_t i = 0; !found && i < f->count; i++) found = cnk_json_keyword(c, f->at[i], name);
    return found;
}

bool cnk_json_facts_require(cnk_schema_checker *c, const facts *f, cnk_text name) {
    for (size_t i = 0; i < f->count; i++)
        if (cnk_json_find(c, cnk_json_keyword(c, f->at[i], "required"), name)) return true;
    return false;
}

/* ---- properties and items ----------------------------------------------------------------------------------------- */

static bool has_any(cnk_schema_checker *c, const value *schema, const char *keywords) {
    const value *v = cnk_json_first_of(schema, CNK_JSON_OBJECT);
    while (v && cnk_schema_step(&c->walk, CNK_JSON_MEMBER_STEPS) && !cnk_schema_name_in(v->name, keywords)) v = v->next;
    return v != NULL;
}

/* With one of these, the value decides which properties and items count as evaluated. */
#define CONDITIONS "anyOf oneOf if dependencies dependentSchemas $dynamicRef $recursiveRef"

cnk_json_rest cnk_json_rest_of(cnk_schema_checker *c, const value *schema) {
    cnk_json_rest rest = {cnk_json_keyword(c, schema, "additionalProperties"), {.count = 1, .at = {schema}}, true};
    if (rest.schema || (rest.schema = cnk_json_keyword(c, schema, "unevaluatedProperties")) == NULL) return rest;
    rest.scope = cnk_json_facts_of(c, schema, true);
    rest.is_exact = !rest.scope.is_partial;
    for (size_t i = 0; i < rest.scope.count; i++) {
        const value *part = rest.scope.at[i], *ref = cnk_json_keyword(c, part, "$ref");
        if (has_any(c, part, CONDITIONS) || (ref && !cnk_json_schema_target(ref)) ||
            (i > 0 && has_any(c, part, "additionalProperties unevaluatedProperties")))
            rest.is_exact = false;
    }
    return rest;
}

static const value *first_pattern(cnk_schema_checker *c, const value *schema) {
    return cnk_json_first_of(cnk_json_keyword(c, schema, "patternProperties"), CNK_JSON_OBJECT);
}

cnk_json_match cnk_json_rest_covers(cnk_schema_checker *c, const cnk_json_rest *rest, cnk_text name) {
    cnk_json_match best = CNK_JSON_MISSES;
    for (size_t i = 0; i < rest->scope.count; i++) {
        if (cnk_json_find(c, cnk_json_keyword(c, rest->scope.at[i], "properties"), name)) return CNK_JSON_MATCHES;
        for (const value *p = first_pattern(c, rest->scope.at[i]); p && !c->walk.rc; p = p->next) {
            const cnk_json_match match = cnk_json_pattern_match(c, p->name, name);
            if (match > best) best = match;
        }
    }
    return best;
}

facts cnk_json_facts_of_property(cnk_schema_checker *c, const facts *f, cnk_text name) {
    facts inner = cnk_json_facts_of(c, NULL, f->is_strict);
    for (size_t i = 0; i < f->count; i++) {
        const value *named = cnk_json_find(c, cnk_json_keyword(c, f->at[i], "properties"), name);
        cnk_json_facts_add(c, &inner, named);
        for (const value *p = first_pattern(c, f->at[i]); p && !c->walk.rc; p = p->next)
            if (cnk_json_pattern_match(c, p->name, name) == CNK_JSON_MATCHES) cnk_json_facts_add(c, &inner, p);
        if (named) continue;
        const cnk_json_rest rest = cnk_json_rest_of(c, f->at[i]);
        if (rest.schema && rest.is_exact && cnk_json_rest_covers(c, &rest, name) == CNK_JSON_MISSES)
            cnk_json_facts_add(c, &inner, rest.schema);
    }
    return inner;
}

cnk_json_items cnk_json_items_of(cnk_schema_checker *c, const value *schema, bool is_reader) {
    const value *list = cnk_json_keyword(c, schema, "prefixItems"), *rest = cnk_json_keyword(c, schema, "items");
    if (rest && rest->type == CNK_JSON_ARRAY) {
        list = rest;
        rest = cnk_json_keyword(c, schema, "additionalItems");
    }
    if (!rest && (is_reader || !has_any(c, schema, "allOf $ref contains " CONDITIONS)))
        rest = cnk_json_keyword(c, schema, "unevaluatedItems");
    return (cnk_json_items){cnk_json_first_of(list, CNK_JSON_ARRAY), rest};
}

const value *cnk_json_items_take(cnk_json_items *items) {
    const value *taken = items->next;
    if (taken) items->next = taken->next;
    return taken ? taken : items->rest;
}

/* ---- sets without a common value ---------------------------------------------------------------------------------- */

static bool refuses_values_of(cnk_schema_checker *c, const facts *a, const facts *b) {
    if (b->only) return refuses(c, a, b->only);
    const value *list = cnk_json_facts_keyword(c, b, "enum"), *v = cnk_json_first_of(list, CNK_JSON_ARRAY);
    while (v && refuses(c, a, v)) v = v->next;
    return list && !v;
}

static bool lies_below(cnk_schema_checker *c, const facts *a, const char *upper, const facts *b, const char *lower) {
    const value *high = cnk_json_facts_keyword(c, a, upper), *low = high ? cnk_json_facts_keyword(c, b, lower) : NULL;
    return cnk_json_at_most(c, high, low) && (upper[0] == 'e' || lower[0] == 'e' || !cnk_json_at_most(c, low, high));
}

/* Returns the types of which all values of `a` are smaller or shorter than those of `b`. */
static unsigned types_below(cnk_schema_checker *c, const facts *a, const facts *b, unsigned types) {
    static const struct {
        unsigned types;
        const char *upper, *lower;
    } bounds[] = {{CNK_JSON_NUMBERS, "maximum", "minimum"},
                  {CNK_JSON_NUMBERS, "exclusiveMaximum", "minimum"},
                  {CNK_JSON_NUMBERS, "maximum", "exclusiveMinimum"},
                  {CNK_JSON_STRINGS, "maxLength", "minLength"},
                  {CNK_JSON_ARRAYS, "maxItems", "minItems"}};
    unsigned below = 0;
    for (size_t i = 0; i < sizeof bounds / sizeof *bounds; i++)
        if (types & bounds[i].types && lies_below(c, a, bounds[i].upper, b, bounds[i].lower)) below |= bounds[i].types;
    return below;
}

static bool exclude(cnk_schema_checker *c, const facts *a, const facts *b, int depth);

/* Looks for a property that `a` requires, and for which the two sets have no common value. */
static bool differ_in_a_property(cnk_schema_checker *c, const facts *a, const facts *b, int depth) {
    for (size_t i = 0; i < a->count; i++) {
        const value *name = cnk_json_first_of(cnk_json_keyword(c, a->at[i], "required"), CNK_JSON_ARRAY);
        for (; name && !c->walk.rc; name = name->next) {
            const facts x = cnk_json_facts_of_property(c, a, name->text);
            const facts y = cnk_json_facts_of_property(c, b, name->text);
            if (name->type == CNK_JSON_STRING && exclude(c, &x, &y, depth + 1)) return true;
        }
    }
    return false;
}

static bool exclude(cnk_schema_checker *c, const facts *a, const facts *b, int depth) {
    unsigned common = a->types & b->types;
    if (!common || refuses_values_of(c, a, b)) return true;
    common &= ~(types_below(c, a, b, common) | types_below(c, b, a, common));
    return !common || (common == CNK_JSON_OBJECTS && depth < EXCLUDE_DEPTH_MAX &&
                       (differ_in_a_property(c, a, b, depth) || differ_in_a_property(c, b, a, depth)));
}

bool cnk_json_facts_exclude(cnk_schema_checker *c, const facts *a, const facts *b) { return exclude(c, a, b, 0); }
