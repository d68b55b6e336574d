/* Compatibility of JSON Schemas: the reader must accept each value that the writer accepts. A change that these rules
 * cannot prove safe counts as incompatible. One exception is the custom of registries: a reader may require a new property
 * if that has a default.
 *
 * NULL stands for a schema that accepts everything. The target of a $ref may have any shape. */
#include "schema/json_schema.h"
#include "schema/names.h"
#include "schema/scalar.h"

typedef cnk_json_value value;

enum { MEMBER_STEPS = 4 };

static const value *first_of(const value *v, cnk_json_type type) { return v && v->type == type ? v->first : NULL; }
static bool is_false(const value *schema) { return schema && schema->type == CNK_JSON_FALSE; }
static unsigned types_of(const value *schema) { return cnk_json_schema_types(cnk_json_member(schema, "type")); }

static bool allows(const value *schema, const char *type) {
    return types_of(schema) & cnk_json_schema_types(&(value){.type = CNK_JSON_STRING, .text = cnk_text_of(type)});
}

static size_t count_restrictions(cnk_schema_checker *c, const value *schema) {
    size_t count = is_false(schema);
    for (const value *v = first_of(schema, CNK_JSON_OBJECT); v && cnk_schema_step(&c->walk, MEMBER_STEPS);
         v = v->next) {
        const cnk_json_schema_keyword *keyword = cnk_json_schema_keyword_of(v);
        count += keyword && keyword->rule != CNK_JSON_SCHEMA_FREE;
    }
    return count;
}

/* Replaces a schema that is only a $ref by its target. */
static const value *resolved(cnk_schema_checker *c, const value *schema) {
    for (int i = 0; i < CNK_SCHEMA_DEPTH_MAX && count_restrictions(c, schema) == 1; i++) {
        const value *target = cnk_json_schema_target(cnk_json_member(schema, "$ref"));
        if (!target) break;
        schema = target;
    }
    return schema;
}

static const value *find(const cnk_schema_names *names, cnk_text name) {
    const cnk_schema_name *found = cnk_schema_names_find(names, name);
    return found ? found->item : NULL;
}

/* Returns whether both are numbers, and a <= b. */
static bool at_most(cnk_schema_checker *c, const value *a, const value *b) {
    uint64_t m, n;
    double x, y;
    if (a->type != CNK_JSON_NUMBER || b->type != CNK_JSON_NUMBER ||
        !cnk_schema_step(&c->walk, (a->text.len + b->text.len) / 16))
        return false;
    if (cnk_schema_read_integer(a->text, 10, 64, true, &m) && cnk_schema_read_integer(b->text, 10, 64, true, &n))
        return (int64_t)m <= (int64_t)n;
    return cnk_schema_step(&c->walk, MEMBER_STEPS) && cnk_schema_read_real(a->text, &x) &&
           cnk_schema_read_real(b->text, &y) && x <= y;
}

typedef bool comparison(cnk_schema_checker *c, const value *a, const value *b);

/* Compares the elements of two arrays, or the members of two objects. */
static bool all_pairs(cnk_schema_checker *c, const value *a, const value *b, comparison *same) {
    if (a->type != b->type || a->count != b->count) return false;
    if (a->type == CNK_JSON_OBJECT) {
        const cnk_schema_names x = cnk_schema_names_of(&c->walk, a), y = cnk_schema_names_of(&c->walk, b);
        for (size_t i = 0; i < x.count && i < y.count; i++)
            if (!cnk_text_equal(x.entries[i].name, y.entries[i].name) || !same(c, x.entries[i].item, y.entries[i].item))
                return false;
    }
    for (a = first_of(a, CNK_JSON_ARRAY), b = b->first; a; a = a->next, b = b->next)
        if (!same(c, a, b)) return false;
    return true;
}

static bool equal(cnk_schema_checker *c, const value *a, const value *b) {
    if (!cnk_schema_enter(&c->walk, NULL)) return false;
    cnk_schema_step(&c->walk, MEMBER_STEPS + a->text.len / 256);
    const bool same =
        cnk_text_equal(a->text, b->text) ? all_pairs(c, a, b, equal) : at_most(c, a, b) && at_most(c, b, a);
    cnk_schema_leave(&c->walk);
    return same;
}

static void check_at(cnk_schema_checker *c, const char *place, const value *reader, const value *writer) {
    if (!cnk_schema_enter(&c->walk, place)) return;
    cnk_json_schema_check(c, reader, writer);
    cnk_schema_leave(&c->walk);
}

/* Returns whether two schemas accept the same values. If not, the caller must add a reason. */
static bool equivalent(cnk_schema_checker *c, const value *a, const value *b) {
    cnk_writer *reasons = c->reasons;
    const int count = c->count;
    if (a->type == CNK_JSON_ARRAY || b->type == CNK_JSON_ARRAY) return equal(c, a, b);
    c->reasons = NULL;
    check_at(c, NULL, a, b);
    check_at(c, NULL, b, a);
    const bool same = c->count == count;
    c->reasons = reasons;
    c->count = count;
    return same;
}

static void changed(cnk_schema_checker *c, const char *keyword) {
    cnk_schema_reason(c, "KEYWORD_CHANGED", "\"%s\" differs, so the reader may refuse values of the writer", keyword);
}

/* ---- keywords with their own checks ------------------------------------------------------------------------------- */

static void check_properties(cnk_schema_checker *c, const value *reader, const value *writer) {
    const cnk_schema_names read = cnk_schema_names_of(&c->walk, cnk_json_member(reader, "properties"));
    const cnk_schema_names written = cnk_schema_names_of(&c->walk, cnk_json_member(writer, "properties"));
    const value *other_read = cnk_json_member(reader, "additionalProperties");
    const value *other_written = cnk_json_member(writer, "additionalProperties");
    if (is_false(other_read) && !is_false(other_written))
        cnk_schema_reason(c, "ADDITIONAL_PROPERTIES_REMOVED", "only the writer allows \"additionalProperties\"");
    else
        check_at(c, "additionalProperties", other_read, other_written);
    if (cnk_json_member(writer, "patternProperties")) other_written = NULL;
    if (!other_read) other_read = cnk_json_member(reader, "unevaluatedProperties");
    const bool open = !count_restrictions(c, other_written);
    for (size_t i = 0; i < read.count; i++) {
        const value *property = find(&read, read.entries[i].name), *old = find(&written, read.entries[i].name);
        if (!old && open && property->name.p && count_restrictions(c, resolved(c, property)))
            cnk_schema_reason(c, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                              "the writer allows any value as \"%s\", since its \"additionalProperties\" is not false",
                              property->name.p);
        else
            check_at(c, property->name.p, property, old ? old : other_written);
    }
    for (size_t i = 0; i < written.count; i++) {
        const value *old = written.entries[i].item;
        if (!old->name.p || find(&read, old->name)) continue;
        if (is_false(other_read) && !is_false(old))
            cnk_schema_reason(c, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                              "the reader lacks \"%s\", and allows no other properties", old->name.p);
        else
            check_at(c, old->name.p, other_read, old);
    }
}

static void check_required(cnk_schema_checker *c, const value *reader, const value *writer) {
    const value *name = first_of(cnk_json_member(reader, "required"), CNK_JSON_ARRAY);
    if (!name) return;
    const cnk_schema_names written = cnk_schema_names_of(&c->walk, cnk_json_member(writer, "required"));
    const cnk_schema_names properties = cnk_schema_names_of(&c->walk, cnk_json_member(reader, "properties"));
    for (; name && !c->walk.rc; name = name->next) {
        const value *property = find(&properties, name->text);
        cnk_schema_step(&c->walk, MEMBER_STEPS + (property ? property->count : 0));
        if (name->text.p && !find(&written, name->text) && !cnk_json_member(property, "default"))
            cnk_schema_reason(c, "REQUIRED_ATTRIBUTE_ADDED",
                              "\"%s\" is required only by the reader, and has no default", name->text.p);
    }
}

static bool contains(cnk_schema_checker *c, const cnk_schema_names *values, const value *wanted) {
    const value *likely = find(values, wanted->text);
    if (likely && equal(c, likely, wanted)) return true;
    for (size_t i = 0; i < values->count && !c->walk.rc; i++)
        if (equal(c, values->entries[i].item, wanted)) return true;
    return false;
}

static void check_enum(cnk_schema_checker *c, const value *read, const value *writer) {
    const value *written = cnk_json_member(writer, "enum"), *only = cnk_json_member(writer, "const");
    const cnk_schema_names values = cnk_schema_names_of(&c->walk, read);
    if (!read || (only && contains(c, &values, only))) return;
    if (!written) changed(c, "enum");
    for (const value *v = first_of(written, CNK_JSON_ARRAY); v && c->count < CNK_SCHEMA_REASONS_MAX; v = v->next)
        if (!contains(c, &values, v))
            cnk_schema_reason(c, "ENUM_ARRAY_NARROWED", "the reader's \"enum\" lacks %s",
                              v->text.p ? v->text.p : "a value");
}

/* Compares two lists of schemas by position. */
static void check_list(cnk_schema_checker *c, const value *read, const value *written, bool may_grow) {
    if (!written || written->type != read->type ||
        (may_grow ? read->count < written->count : read->count != written->count)) {
        changed(c, read->name.p);
        return;
    }
    for (const value *r = read->first, *w = first_of(written, CNK_JSON_ARRAY); w; r = r->next, w = w->next)
        check_at(c, read->name.p, r, w);
}

static void check_items(cnk_schema_checker *c, const value *read, const value *written) {
    if (read && (read->type == CNK_JSON_ARRAY || (written && written->type == CNK_JSON_ARRAY)))
        check_list(c, read, written, false);
    else
        check_at(c, "items", read, written);
}

static bool have_distinct_types(cnk_schema_checker *c, const value *branches) {
    unsigned seen = 0;
    for (const value *v = first_of(branches, CNK_JSON_ARRAY); v; v = v->next) {
        const unsigned types = types_of(resolved(c, v));
        if (seen & types) return false;
        seen |= types;
    }
    return true;
}

/* A writer without branches is compared with the first branch that has its types. */
static void check_any(cnk_schema_checker *c, const value *read, const value *writer) {
    const value *written = cnk_json_member(writer, read->name.p),
                *branch = written ? NULL : first_of(read, CNK_JSON_ARRAY);
    const unsigned types = types_of(writer);
    while (branch && types & ~types_of(resolved(c, branch))) branch = branch->next;
    if (branch)
        check_at(c, read->name.p, branch, writer);
    else
        check_list(c, read, written, true);
}

static void check_branches(cnk_schema_checker *c, const value *reader, const value *writer) {
    const value *all = cnk_json_member(reader, "allOf"), *any = cnk_json_member(reader, "anyOf");
    const value *one = cnk_json_member(reader, "oneOf"), *written = cnk_json_member(writer, "oneOf");
    if (all) check_list(c, all, cnk_json_member(writer, "allOf"), false);
    if (any) check_any(c, any, writer);
    if (one && have_distinct_types(c, one))
        check_any(c, one, writer);
    else if (one && (!written || !all_pairs(c, one, written, equivalent))) /* a value may come to match two branches */
        changed(c, "oneOf");
}

static void check_ref(cnk_schema_checker *c, const value *read, const value *writer) {
    const value *written = cnk_json_member(writer, "$ref"), *target = cnk_json_schema_target(written);
    if (cnk_json_schema_target(read))
        check_at(c, NULL, cnk_json_schema_target(read), target ? target : writer);
    else if (read && (!written || !equal(c, read, written)))
        changed(c, "$ref");
}

/* ---- all other keywords ------------------------------------------------------------------------------------------- */

static bool is_kept(cnk_schema_checker *c, const cnk_json_schema_keyword *keyword, const value *read,
                    const value *written) {
    if (keyword->rule == CNK_JSON_SCHEMA_LOWER && at_most(c, read, written)) return true;
    if (keyword->rule == CNK_JSON_SCHEMA_UPPER && at_most(c, written, read)) return true;
    if (keyword->shape == CNK_JSON_SCHEMA_SCHEMAS && read->type != CNK_JSON_ARRAY) return equivalent(c, read, written);
    if (keyword->shape >= CNK_JSON_SCHEMA_SCHEMAS) return all_pairs(c, read, written, equivalent);
    const value *a = cnk_json_schema_target(read), *b = cnk_json_schema_target(written);
    return equal(c, read, written) && (!a || !b || equivalent(c, a, b));
}

static void check_keywords(cnk_schema_checker *c, const value *reader, const value *writer) {
    const size_t steps = (reader->count + (writer ? writer->count : 0)) / 8;
    for (const value *v = first_of(reader, CNK_JSON_OBJECT); v; v = v->next) {
        const cnk_json_schema_keyword *keyword = cnk_json_schema_keyword_of(v);
        if (!keyword || keyword->rule <= CNK_JSON_SCHEMA_SPECIAL || !cnk_schema_step(&c->walk, steps)) continue;
        const value *written = cnk_json_member(writer, keyword->name);
        if (written && is_kept(c, keyword, cnk_json_member(reader, keyword->name), written)) continue;
        if (keyword->rule <= CNK_JSON_SCHEMA_UPPER)
            cnk_schema_reason(c, "BOUND_NARROWED", "the reader's \"%s\" excludes values of the writer", keyword->name);
        else
            changed(c, keyword->name);
    }
    for (const value *v = first_of(writer, CNK_JSON_OBJECT); v; v = v->next) {
        const cnk_json_schema_keyword *keyword = cnk_json_schema_keyword_of(v);
        if (!keyword || keyword->rule != CNK_JSON_SCHEMA_FROZEN || !cnk_schema_step(&c->walk, steps)) continue;
        if (!cnk_json_member(reader, keyword->name)) changed(c, keyword->name);
    }
}

/* These two keywords depend on all others. */
static void check_unevaluated(cnk_schema_checker *c, const value *reader, const value *writer) {
    const value *keyword = cnk_json_member(reader, "unevaluatedProperties");
    if (!keyword) keyword = cnk_json_member(reader, "unevaluatedItems");
    if (keyword && writer && !equivalent(c, reader, writer)) changed(c, keyword->name.p);
}

void cnk_json_schema_check(cnk_schema_checker *c, const value *reader, const value *writer) {
    reader = resolved(c, reader);
    writer = resolved(c, writer);
    if (reader == writer || is_false(writer) || !count_restrictions(c, reader) ||
        !cnk_schema_first_visit(c, reader, writer))
        return;
    if (is_false(reader) || types_of(writer) & ~types_of(reader)) {
        cnk_schema_reason(c, types_of(writer) & types_of(reader) ? "TYPE_NARROWED" : "TYPE_CHANGED",
                          "the reader's \"type\" excludes values of the writer");
        return;
    }
    if (allows(writer, "object")) {
        check_properties(c, reader, writer);
        check_required(c, reader, writer);
    }
    if (allows(writer, "array")) check_items(c, cnk_json_member(reader, "items"), cnk_json_member(writer, "items"));
    check_enum(c, cnk_json_member(reader, "enum"), writer);
    check_branches(c, reader, writer);
    check_ref(c, cnk_json_member(reader, "$ref"), writer);
    check_keywords(c, reader, writer);
    check_unevaluated(c, reader, writer);
}
