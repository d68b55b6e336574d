/* The target of a $ref may have any shape, so no function here trusts a keyword's type. Of two members with one
 * name, only one counts. */
#include "schemas/schema/json_compare.h"

#include "schemas/schema/json_equal.h"
#include "schemas/schema/json_pattern.h"
#include "schemas/schema/names.h"

typedef cnk_json_value value;

enum { SHORT_COUNT = 16, PATTERN_STEPS = 40, NUMBERS_BYTES_MAX = 80 };

/* ---- members ------------------------------------------------------------------------------------------------------ */

typedef struct sorted {
    const value *container;
    cnk_schema_names names;
} sorted;

static const cnk_schema_names *names_of(cnk_schema_checker *c, const value *container) {
    sorted *s = cnk_map_get_bytes(&c->indexes, &container, sizeof(const value *));
    if (s) return &s->names;
    if ((s = cnk_schema_alloc(&c->walk, 1, sizeof *s)) == NULL) return NULL;
    *s = (sorted){container, cnk_schema_names_of(&c->walk, container)};
    cnk_schema_ok(&c->walk, cnk_map_put_bytes(&c->indexes, &s->container, sizeof(const value *), s));
    return &s->names;
}

const value *cnk_json_find(cnk_schema_checker *c, const value *container, cnk_text name) {
    if (!container || !container->count || !cnk_schema_step(&c->walk, 1 + name.len / 64)) return NULL;
    if (container->count > SHORT_COUNT) {
        const cnk_schema_names *names = names_of(c, container);
        const cnk_schema_name *found = names ? cnk_schema_names_find(names, name) : NULL;
        return found ? found->item : NULL;
    }
    const value *v = container->first;
    while (v && !cnk_text_equal(container->type == CNK_JSON_OBJECT ? v->name : v->text, name)) v = v->next;
    return v;
}

/* ---- values ------------------------------------------------------------------------------------------------------- */

static bool are_numbers(const value *a, const value *b) {
    return a && b && a->type == CNK_JSON_NUMBER && b->type == CNK_JSON_NUMBER;
}

bool cnk_json_at_most(cnk_schema_checker *c, const value *a, const value *b) {
    return are_numbers(a, b) && cnk_schema_step(&c->walk, 1 + (a->text.len + b->text.len) / 16) &&
           cnk_json_number_compare(a->text, b->text) <= 0;
}

bool cnk_json_divides(const value *divisor, const value *multiple) {
    return are_numbers(divisor, multiple) && divisor->text.len + multiple->text.len <= NUMBERS_BYTES_MAX &&
           cnk_json_number_is_multiple(multiple->text, divisor->text) == 1;
}

typedef bool comparison(cnk_schema_checker *c, const value *a, const value *b);

/* Compares the elements of two arrays, or the members of two objects. */
static bool all_pairs(cnk_schema_checker *c, const value *a, const value *b, comparison *same) {
    if (a->type != b->type || a->count != b->count) return false;
    for (const value *v = cnk_json_first_of(a, CNK_JSON_OBJECT), *u = b->first; v; v = v->next, u = u->next) {
        const value *other = cnk_json_find(c, b, v->name);
        const value *own = cnk_json_find(c, a, v->name);
        if (!other || !own || !same(c, own, other) || !cnk_json_find(c, a, u->name)) return false;
    }
    for (a = cnk_json_first_of(a, CNK_JSON_ARRAY), b = b->first; a; a = a->next, b = b->next)
        if (!same(c, a, b)) return false;
    return true;
}

bool cnk_json_equal(cnk_schema_checker *c, const value *a, const value *b) {
    if (!cnk_schema_enter(&c->walk, NULL)) return false;
    cnk_schema_step(&c->walk, CNK_JSON_MEMBER_STEPS + a->text.len / 256);
    const bool same = cnk_text_equal(a->text, b->text) ? all_pairs(c, a, b, cnk_json_equal)
                                                       : cnk_json_at_most(c, a, b) && cnk_json_at_most(c, b, a);
    cnk_schema_leave(&c->walk);
    return same;
}

bool cnk_json_contains(cnk_schema_checker *c, const value *array, const value *wanted) {
    const value *v = cnk_json_first_of(array, CNK_JSON_ARRAY);
    const value *likely = v ? cnk_json_find(c, array, wanted->text) : NULL;
    if (likely && cnk_json_equal(c, likely, wanted)) return true;
    if (!likely && wanted->type == CNK_JSON_STRING) return false;
    while (v && !c->walk.rc && !cnk_json_equal(c, v, wanted)) v = v->next;
    return v && !c->walk.rc;
}

/* ---- schemas ------------------------------------------------------------------------------------------------------ */

static bool restricts(const value *member) {
    const cnk_json_schema_keyword *keyword = cnk_json_schema_keyword_of(member);
    return keyword && keyword->rule != CNK_JSON_SCHEMA_FREE;
}

size_t cnk_json_restrictions(cnk_schema_checker *c, const value *schema) {
    size_t count = schema && schema->type == CNK_JSON_FALSE;
    for (const value *v = cnk_json_first_of(schema, CNK_JSON_OBJECT);
         v && cnk_schema_step(&c->walk, CNK_JSON_MEMBER_STEPS); v = v->next)
        count += restricts(v);
    return count;
}

const value *cnk_json_resolved(cnk_schema_checker *c, const value *schema) {
    for (int i = 0; i < CNK_SCHEMA_DEPTH_MAX; i++) {
        const value *target = cnk_json_schema_target(cnk_json_keyword(c, schema, "$ref"));
        if (!target || cnk_json_restrictions(c, schema) > 1) break;
        schema = target;
    }
    return schema;
}

bool cnk_json_same_keyword(cnk_schema_checker *c, const value *a, const value *b) {
    if (!a || !b) return a == b;
    const cnk_json_schema_shape shape = cnk_json_schema_keyword_of(a)->shape;
    const value *x = cnk_json_schema_target(a), *y = cnk_json_schema_target(b);
    if (x || y) return x && y && cnk_json_same_schema(c, x, y);
    if (shape < CNK_JSON_SCHEMA_SCHEMAS) return cnk_json_equal(c, a, b);
    if (shape == CNK_JSON_SCHEMA_SCHEMAS && a->type != CNK_JSON_ARRAY) return cnk_json_same_schema(c, a, b);
    return all_pairs(c, a, b, cnk_json_same_schema);
}

static bool has_keywords_of(cnk_schema_checker *c, const value *a, const value *b) {
    for (const value *v = cnk_json_first_of(a, CNK_JSON_OBJECT); v; v = v->next)
        if (restricts(v) && !cnk_json_same_keyword(c, cnk_json_find(c, a, v->name), cnk_json_keyword(c, b, v->name.p)))
            return false;
    return true;
}

bool cnk_json_same_schema(cnk_schema_checker *c, const value *a, const value *b) {
    if (a->type == CNK_JSON_ARRAY || b->type == CNK_JSON_ARRAY) return cnk_json_equal(c, a, b);
    const value *key[] = {a = cnk_json_resolved(c, a), b = cnk_json_resolved(c, b)};
    if ((a->type == CNK_JSON_FALSE) != (b->type == CNK_JSON_FALSE)) return false;
    const cnk_schema_attempt attempt = cnk_schema_attempt_begin(c);
    cnk_schema_claim *claim = cnk_schema_claim_begin(c, key, sizeof key);
    if (claim && cnk_schema_enter(&c->walk, NULL)) {
        if (cnk_json_restrictions(c, a) != cnk_json_restrictions(c, b) || !has_keywords_of(c, a, b)) c->count++;
        cnk_schema_leave(&c->walk);
        cnk_schema_claim_end(c, claim);
    }
    return cnk_schema_attempt_end(c, attempt);
}

cnk_json_match cnk_json_pattern_match(cnk_schema_checker *c, cnk_text pattern, cnk_text name) {
    cnk_json_pattern *regex = cnk_json_pattern_new(pattern, false);
    const bool is_known = regex && !regex->obstacle;
    if (!regex) cnk_schema_ok(&c->walk, CHRONIK_ENOMEM);
    cnk_schema_step(&c->walk, PATTERN_STEPS + pattern.len);
    const bool found = is_known && cnk_json_pattern_finds(&c->walk, regex, name);
    cnk_json_pattern_free(regex);
    return !is_known ? CNK_JSON_MAY_MATCH : found ? CNK_JSON_MATCHES : CNK_JSON_MISSES;
}
