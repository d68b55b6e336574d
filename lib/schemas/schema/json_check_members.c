/* Compatibility of the properties of objects, and of the items of arrays. */
#include "schemas/schema/json_check.h"

typedef cnk_json_value value;
typedef cnk_json_facts facts;

typedef struct members {
    cnk_schema_checker *c;
    cnk_json_checker *check;
    const facts *f;
    const value *schema;       /* the reader's, for the properties that … */
    const value *pattern;      /* … match this one of its patternProperties, or with NULL … */
    const cnk_json_rest *rest; /* … are not covered here */
} members;

static bool is_false(const value *schema) { return schema && schema->type == CNK_JSON_FALSE; }

static const value *first_in(cnk_schema_checker *c, const value *schema, const char *keyword) {
    return cnk_json_first_of(cnk_json_keyword(c, schema, keyword), CNK_JSON_OBJECT);
}

static bool has_pattern(cnk_schema_checker *c, const facts *scope, cnk_text pattern) {
    for (size_t i = 0; i < scope->count; i++)
        if (cnk_json_find(c, cnk_json_keyword(c, scope->at[i], "patternProperties"), pattern)) return true;
    return false;
}

static void check_named(const members *m, cnk_text name) {
    cnk_schema_checker *c = m->c;
    if (m->pattern ? cnk_json_pattern_match(c, m->pattern->name, name) == CNK_JSON_MISSES
                   : cnk_json_rest_covers(c, m->rest, name) == CNK_JSON_MATCHES)
        return;
    const facts written = cnk_json_facts_of_property(c, m->f, name);
    if (!m->pattern && is_false(m->schema) && written.types)
        cnk_schema_reason(c, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                          "the reader lacks \"%s\", and allows no other properties", name.p);
    else
        m->check(c, name.p, m->schema, &written);
}

static void check_unnamed(const members *m, const value *written) {
    const facts f = cnk_json_facts_of(m->c, written, m->f->is_strict);
    if (!m->pattern && is_false(m->schema) && f.types)
        cnk_schema_reason(m->c, "ADDITIONAL_PROPERTIES_REMOVED", "only the writer allows \"%s\"",
                          written ? written->name.p : m->schema->name.p);
    else
        m->check(m->c, m->schema->name.p, m->schema, &f);
}

/* Each property falls under a name of the writer's schema, under one of its patterns, or under its rest. */
static void check_by(const members *m, const value *writer) {
    cnk_schema_checker *c = m->c;
    const value *same = m->pattern ? cnk_json_keyword(c, writer, "patternProperties") : NULL;
    if (same && (same = cnk_json_find(c, same, m->pattern->name)) != NULL) {
        check_unnamed(m, same);
        return;
    }
    const cnk_json_rest rest = cnk_json_rest_of(c, writer);
    check_unnamed(m, rest.is_exact ? rest.schema : NULL);
    for (size_t i = 0; i < rest.scope.count; i++) {
        for (const value *v = first_in(c, rest.scope.at[i], "properties"); v && cnk_schema_goes_on(c); v = v->next)
            check_named(m, v->name);
        for (const value *v = first_in(c, rest.scope.at[i], "patternProperties"); v && cnk_schema_goes_on(c);
             v = v->next)
            if (m->pattern || !has_pattern(c, &m->rest->scope, v->name)) check_unnamed(m, v);
    }
}

/* One fact is enough. If none is, the first one gives the reasons. */
static void check_by_any(const members *m) {
    if (!cnk_json_restrictions(m->c, m->schema)) return;
    for (size_t i = 1; i < m->f->count; i++) {
        const cnk_schema_attempt attempt = cnk_schema_attempt_begin(m->c);
        check_by(m, m->f->at[i]);
        if (cnk_schema_attempt_end(m->c, attempt)) return;
    }
    check_by(m, m->f->count ? m->f->at[0] : NULL);
}

static bool is_named(cnk_schema_checker *c, const facts *f, cnk_text name) {
    for (size_t i = 0; i < f->count; i++)
        if (cnk_json_find(c, cnk_json_keyword(c, f->at[i], "properties"), name)) return true;
    return false;
}

/* The custom of registries lets a reader require a new property that has a default. */
static void check_required(cnk_schema_checker *c, const value *reader, const facts *f) {
    const value *name = cnk_json_first_of(cnk_json_keyword(c, reader, "required"), CNK_JSON_ARRAY);
    for (; name && cnk_schema_goes_on(c); name = name->next) {
        if (name->type != CNK_JSON_STRING || cnk_json_facts_require(c, f, name->text)) continue;
        const value *property = cnk_json_find(c, cnk_json_keyword(c, reader, "properties"), name->text);
        if (f->is_strict || !cnk_json_keyword(c, property, "default"))
            cnk_schema_reason(c, "REQUIRED_ATTRIBUTE_ADDED",
                              "\"%s\" is required only by the reader, and has no default", name->text.p);
    }
}

void cnk_json_check_object(cnk_schema_checker *c, cnk_json_checker *check, const value *reader, const facts *f) {
    const cnk_json_rest rest = cnk_json_rest_of(c, reader);
    check_by_any(&(members){c, check, f, rest.schema, NULL, &rest});
    for (const value *v = first_in(c, reader, "patternProperties"); v && cnk_schema_goes_on(c); v = v->next)
        check_by_any(&(members){c, check, f, v, v, NULL});
    for (const value *v = first_in(c, reader, "properties"); v && cnk_schema_goes_on(c); v = v->next) {
        const facts written = cnk_json_facts_of_property(c, f, v->name);
        if (written.count == 0 && !is_named(c, f, v->name) && cnk_json_restrictions(c, cnk_json_resolved(c, v)))
            cnk_schema_reason(c, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                              "the writer allows any value as \"%s\", since its \"additionalProperties\" is not false",
                              v->name.p);
        else
            check(c, v->name.p, v, &written);
    }
    check_required(c, reader, f);
}

/* Goes through the positions until no list has another. The last round stands for all later items. */
void cnk_json_check_array(cnk_schema_checker *c, cnk_json_checker *check, const value *reader, const facts *f) {
    cnk_json_items read = cnk_json_items_of(c, reader, true), written[CNK_JSON_FACTS_MAX];
    for (size_t i = 0; i < f->count; i++) written[i] = cnk_json_items_of(c, f->at[i], false);
    for (bool has_more = read.next || read.rest; has_more && cnk_schema_goes_on(c);) {
        facts item = cnk_json_facts_of(c, NULL, f->is_strict);
        has_more = read.next != NULL;
        for (size_t i = 0; i < f->count; i++) {
            has_more |= written[i].next != NULL;
            cnk_json_facts_add(c, &item, cnk_json_items_take(&written[i]));
        }
        check(c, "items", cnk_json_items_take(&read), &item);
        if (!item.types) return; /* no array of the writer is this long */
    }
}
