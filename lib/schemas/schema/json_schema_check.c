/* Compatibility of JSON Schemas: the reader must accept each value that the writer accepts. A change that these rules
 * cannot prove safe counts as incompatible.
 *
 * The writer's schema becomes a list of facts. Where those do not suffice, its values are split by a list of branches, by
 * an enum or by type, and each part is checked alone. So branches match by content, wherever they stand. */
#include <stddef.h>

#include "schemas/schema/json_check.h"
#include "schemas/schema/names.h"

typedef cnk_json_value value;
typedef cnk_json_facts facts;

static cnk_json_checker check;

static bool passes(cnk_schema_checker *c, const value *reader, const facts *f) {
    const cnk_schema_attempt attempt = cnk_schema_attempt_begin(c);
    check(c, NULL, reader, f);
    return cnk_schema_attempt_end(c, attempt);
}

static bool includes(cnk_schema_checker *c, const value *wide, const value *narrow, bool is_strict) {
    const facts f = cnk_json_facts_of(c, narrow, is_strict);
    return passes(c, wide, &f);
}

static bool equivalent(cnk_schema_checker *c, const value *a, const value *b) {
    return a && b && (cnk_json_same_schema(c, a, b) || (includes(c, a, b, true) && includes(c, b, a, true)));
}

static bool excludes(cnk_schema_checker *c, const value *schema, const facts *f) {
    const facts other = cnk_json_facts_of(c, schema, true);
    return cnk_json_facts_exclude(c, f, &other);
}

static void changed(cnk_schema_checker *c, const char *keyword) {
    cnk_schema_reason(c, "KEYWORD_CHANGED", "\"%s\" differs, so the reader may refuse values of the writer", keyword);
}

/* ---- keywords that one fact must imply ---------------------------------------------------------------------------- */

typedef struct pair {
    cnk_schema_checker *c;
    const value *reader, *writer; /* two schemas */
    bool is_strict;
} pair;

static const value *read_as(const pair *p, const char *name) { return cnk_json_keyword(p->c, p->reader, name); }
static const value *written_as(const pair *p, const char *name) { return cnk_json_keyword(p->c, p->writer, name); }
static bool widens(const pair *p, const char *name) {
    return includes(p->c, read_as(p, name), written_as(p, name), p->is_strict);
}

static const value one = {.type = CNK_JSON_NUMBER, .text = {"1", 1}};

static bool keeps_contains(const pair *p, const value *read) {
    const value *written = written_as(p, "contains"), *most = read_as(p, "maxContains");
    const value *least_read = read_as(p, "minContains"), *least_written = written_as(p, "minContains");
    return written && cnk_json_at_most(p->c, least_read ? least_read : &one, least_written ? least_written : &one) &&
           (most ? cnk_json_at_most(p->c, written_as(p, "maxContains"), most) && equivalent(p->c, read, written)
                 : widens(p, "contains"));
}

static bool keeps_dependency(const pair *p, const value *read, const value *written) {
    if (!written || (read->type == CNK_JSON_ARRAY) != (written->type == CNK_JSON_ARRAY)) return false;
    if (read->type != CNK_JSON_ARRAY) return includes(p->c, read, written, p->is_strict);
    const value *name = read->first;
    while (name && cnk_json_contains(p->c, written, name)) name = name->next;
    return !name;
}

static bool keeps_dependencies(const pair *p, const value *read, const value *written) {
    const value *v = cnk_json_first_of(read, CNK_JSON_OBJECT);
    while (v && keeps_dependency(p, v, cnk_json_find(p->c, written, v->name))) v = v->next;
    return !v;
}

/* In draft 4, exclusiveMinimum is a flag of minimum. */
static bool keeps_bound(const pair *p, const value *read, bool is_lower) {
    const char *plain = is_lower ? "minimum" : "maximum",
               *exclusive = is_lower ? "exclusiveMinimum" : "exclusiveMaximum";
    const value *written = written_as(p, read->name.p);
    if (read->type == CNK_JSON_TRUE && written && written->type == CNK_JSON_TRUE) {
        read = read_as(p, plain);
        written = written_as(p, plain);
        if (!read) return true;
    }
    if (!written && cnk_text_is(read->name, plain)) written = written_as(p, exclusive);
    return is_lower ? cnk_json_at_most(p->c, read, written) : cnk_json_at_most(p->c, written, read);
}

static bool keeps(const pair *p, const value *read, cnk_json_schema_rule rule) {
    const value *written = written_as(p, read->name.p);
    switch (rule) {
    case CNK_JSON_SCHEMA_LOWER:
    case CNK_JSON_SCHEMA_UPPER: return keeps_bound(p, read, rule == CNK_JSON_SCHEMA_LOWER);
    case CNK_JSON_SCHEMA_DIVISOR: return cnk_json_divides(read, written) || cnk_json_same_keyword(p->c, read, written);
    case CNK_JSON_SCHEMA_WIDER: return widens(p, read->name.p);
    case CNK_JSON_SCHEMA_NARROWER: return written && includes(p->c, written, read, true);
    case CNK_JSON_SCHEMA_CONTAINS: return keeps_contains(p, read);
    case CNK_JSON_SCHEMA_DEPENDENCIES: return keeps_dependencies(p, read, written);
    case CNK_JSON_SCHEMA_CONDITION:
        return equivalent(p->c, read, written_as(p, "if")) && widens(p, "then") && widens(p, "else");
    default: return cnk_json_same_keyword(p->c, read, written);
    }
}

/* Some keywords hold without a like one of the writer. */
static bool holds_anyway(const pair *p, const value *read, cnk_json_schema_rule rule, const facts *f) {
    if (rule == CNK_JSON_SCHEMA_NARROWER) return excludes(p->c, read, f);
    if (rule == CNK_JSON_SCHEMA_CONDITION)
        return passes(p->c, read_as(p, "then"), f) && passes(p->c, read_as(p, "else"), f);
    if (rule == CNK_JSON_SCHEMA_DIVISOR)
        return (f->types & CNK_JSON_NUMBERS) == CNK_JSON_INTEGERS && cnk_json_divides(read, &one);
    if (cnk_schema_name_in(read->name, "minLength minItems minProperties")) return cnk_text_is(read->text, "0");
    return read->type == CNK_JSON_FALSE &&
           cnk_schema_name_in(read->name, "uniqueItems exclusiveMinimum exclusiveMaximum");
}

static void check_keywords(cnk_schema_checker *c, const value *reader, const facts *f) {
    for (const value *v = cnk_json_first_of(reader, CNK_JSON_OBJECT); v && cnk_schema_goes_on(c); v = v->next) {
        const cnk_json_schema_keyword *keyword = cnk_json_schema_keyword_of(v);
        if (!keyword || keyword->rule <= CNK_JSON_SCHEMA_SPECIAL || !(keyword->types & f->types)) continue;
        pair p = {c, reader, NULL, f->is_strict};
        bool is_kept = keeps(&p, v, keyword->rule);
        for (size_t i = 0; !is_kept && i < f->count; i++) {
            p.writer = f->at[i];
            is_kept = keeps(&p, v, keyword->rule);
        }
        if (is_kept || holds_anyway(&p, v, keyword->rule, f)) continue;
        if (keyword->rule <= CNK_JSON_SCHEMA_UPPER)
            cnk_schema_reason(c, "BOUND_NARROWED", "the reader's \"%s\" excludes values of the writer", keyword->name);
        else
            changed(c, keyword->name);
    }
}

/* ---- the reader's values and branches ----------------------------------------------------------------------------- */

static void check_value(cnk_schema_checker *c, const value *reader, const facts *f) {
    const value *only = cnk_json_keyword(c, reader, "const"), *list = cnk_json_keyword(c, reader, "enum");
    static const value null = {.type = CNK_JSON_NULL};
    const value *written = f->types == CNK_JSON_NULLS ? &null : f->only;
    if (only && !(written && cnk_json_equal(c, only, written))) changed(c, "const");
    if (list && !written) changed(c, "enum");
    if (list && written && !cnk_json_contains(c, list, written))
        cnk_schema_reason(c, "ENUM_ARRAY_NARROWED", "the reader's \"enum\" lacks %s",
                          written->text.p ? written->text.p : "a value");
}

/* Returns whether the writer has the same keyword. That is the usual case, and spares a search among the branches. */
static bool is_unchanged(cnk_schema_checker *c, const value *read, const facts *f) {
    for (size_t i = 0; i < f->count; i++)
        if (cnk_json_same_keyword(c, read, cnk_json_keyword(c, f->at[i], read->name.p))) return true;
    return false;
}

/* A long list does not fit into the facts, so its branches are also tried by position. */
static void check_all_of(cnk_schema_checker *c, const value *list, const facts *f) {
    const value *written = f->is_partial ? cnk_json_facts_keyword(c, f, "allOf") : NULL;
    written = cnk_json_first_of(written, CNK_JSON_ARRAY);
    for (const value *v = cnk_json_first_of(list, CNK_JSON_ARRAY); v && cnk_schema_goes_on(c); v = v->next) {
        if (!written || !includes(c, v, written, f->is_strict)) check(c, "allOf", v, f);
        if (written) written = written->next;
    }
}

/* The values match no other branch of the writer's oneOf, and so no schema that lies within such a branch. */
static bool was_ruled_out(cnk_schema_checker *c, const value *branch, const facts *f) {
    for (const cnk_json_choice *it = f->choices; it < f->choices + CNK_JSON_CHOICES_MAX && it->list; it++)
        for (const value *v = it->list->first; v && !c->walk.rc; v = v->next)
            if (v != it->branch && (cnk_json_same_schema(c, v, branch) || includes(c, v, branch, true))) return true;
    return false;
}

static void check_no_other_branch(cnk_schema_checker *c, const value *list, const value *taken, const facts *f) {
    size_t n = 1;
    for (const value *v = list->first; v && !c->walk.rc; v = v->next, n++) {
        if (v == taken || excludes(c, v, f) || was_ruled_out(c, v, f)) continue;
        cnk_schema_reason(c, "BRANCHES_OVERLAP",
                          "a value of the writer may match branch %zu of the reader's \"oneOf\" and another one. Write "
                          "\"anyOf\", or give the branches a required property with different constants",
                          n);
        return;
    }
}

/* If no branch takes the values, the only one that is not ruled out gives the reasons. */
static void check_branches(cnk_schema_checker *c, const value *list, const facts *f) {
    const value *branch = cnk_json_first_of(list, CNK_JSON_ARRAY), *nearest = NULL;
    size_t near_count = 0;
    if (!list || is_unchanged(c, list, f)) return;
    for (; branch && !c->walk.rc; branch = branch->next) {
        if (passes(c, branch, f)) break;
        if (c->attempts || excludes(c, branch, f)) continue;
        nearest = branch;
        near_count++;
    }
    if (branch && cnk_text_is(list->name, "oneOf")) check_no_other_branch(c, list, branch, f);
    if (branch) return;
    const int count = c->count;
    if (near_count == 1) check(c, list->name.p, nearest, f);
    if (c->count == count)
        cnk_schema_reason(c, "SUM_TYPE_NARROWED",
                          "no branch of the reader's \"%s\" takes all values of one of the writer's", list->name.p);
}

static void check_ref(cnk_schema_checker *c, const value *ref, const facts *f) {
    if (cnk_json_schema_target(ref))
        check(c, NULL, cnk_json_schema_target(ref), f);
    else if (ref && !is_unchanged(c, ref, f))
        changed(c, "$ref");
}

static void check_whole(cnk_schema_checker *c, const value *reader, const facts *f) {
    const unsigned types = cnk_json_schema_types(cnk_json_keyword(c, reader, "type"));
    if (reader->type == CNK_JSON_FALSE || f->types & ~types) {
        cnk_schema_reason(c, f->types & types || f->split_any_of || f->split_one_of ? "TYPE_NARROWED" : "TYPE_CHANGED",
                          "the reader's \"type\" excludes values of the writer");
        return;
    }
    check_value(c, reader, f);
    if (f->types & CNK_JSON_OBJECTS) cnk_json_check_object(c, check, reader, f);
    if (f->types & CNK_JSON_ARRAYS) cnk_json_check_array(c, check, reader, f);
    check_keywords(c, reader, f);
    check_ref(c, cnk_json_keyword(c, reader, "$ref"), f);
    check_all_of(c, cnk_json_keyword(c, reader, "allOf"), f);
    if (cnk_schema_goes_on(c)) check_branches(c, cnk_json_keyword(c, reader, "anyOf"), f);
    if (cnk_schema_goes_on(c)) check_branches(c, cnk_json_keyword(c, reader, "oneOf"), f);
}

/* ---- splitting the writer's values -------------------------------------------------------------------------------- */

/* Returns a list of branches or of values that has not been used yet, and marks it in `f`. */
static const value *take_list(cnk_schema_checker *c, facts *f) {
    for (size_t i = 0; i < 2 * (size_t)f->count; i++) {
        uint32_t *used = i % 2 ? &f->split_one_of : &f->split_any_of;
        const value *list = cnk_json_keyword(c, f->at[i / 2], i % 2 ? "oneOf" : "anyOf");
        if (!list || list->type != CNK_JSON_ARRAY || *used >> i / 2 & 1) continue;
        *used |= UINT32_C(1) << i / 2;
        return list;
    }
    const value *list = f->only ? NULL : cnk_json_facts_keyword(c, f, "enum");
    return list && list->type == CNK_JSON_ARRAY ? list : NULL;
}

static void check_each_of(cnk_schema_checker *c, const value *reader, const facts *f, const value *list) {
    size_t n = 0;
    while (n < CNK_JSON_CHOICES_MAX && f->choices[n].list) n++;
    for (const value *v = list->first; v && cnk_schema_goes_on(c); v = v->next) {
        facts part = *f;
        if (cnk_text_is(list->name, "enum"))
            cnk_json_facts_fix(c, &part, v);
        else
            cnk_json_facts_add(c, &part, v);
        if (n < CNK_JSON_CHOICES_MAX && cnk_text_is(list->name, "oneOf")) part.choices[n] = (cnk_json_choice){list, v};
        check(c, NULL, reader, &part);
    }
}

/* The types often fail for the same reason, so only the first gives it. */
static void check_each_type(cnk_schema_checker *c, const value *reader, const facts *f) {
    const int count = c->count;
    for (unsigned type = 1; type <= f->types && c->count == count; type *= 2) {
        facts part = *f;
        part.types &= (uint16_t)type;
        check(c, NULL, reader, &part);
    }
}

static void check_in_parts(cnk_schema_checker *c, const value *reader, const facts *f) {
    facts marked = *f;
    const value *list = take_list(c, &marked);
    const bool has_types = (f->types & (f->types - 1)) != 0;
    if (!list && !(has_types && (cnk_json_keyword(c, reader, "anyOf") || cnk_json_keyword(c, reader, "oneOf")))) {
        check_whole(c, reader, f);
        return;
    }
    const cnk_schema_attempt attempt = cnk_schema_attempt_begin(c);
    check_whole(c, reader, f);
    if (cnk_schema_attempt_end(c, attempt)) return;
    if (list)
        check_each_of(c, reader, &marked, list);
    else
        check_each_type(c, reader, f);
}

/* An anchor of the writer changes where the references in other schemas lead. */
static void check_anchors(cnk_schema_checker *c, const value *reader, const value *writer) {
    static const char *const anchors[] = {"$dynamicAnchor", "$recursiveAnchor"};
    for (size_t i = 0; i < sizeof anchors / sizeof *anchors; i++)
        if (cnk_json_keyword(c, writer, anchors[i]) && !cnk_json_keyword(c, reader, anchors[i])) changed(c, anchors[i]);
}

static bool is_a_fact(cnk_schema_checker *c, const value *reader, const facts *f) {
    for (size_t i = 0; i < f->count; i++)
        if (cnk_json_same_schema(c, reader, f->at[i])) return true;
    return false;
}

static void check(cnk_schema_checker *c, const char *place, const value *reader, const facts *f) {
    if (!f->types || !cnk_schema_goes_on(c)) return;
    facts key = *f;
    key.reader = reader = cnk_json_resolved(c, reader);
    if (!cnk_json_restrictions(c, reader) || is_a_fact(c, reader, f)) return;
    cnk_schema_claim *claim = cnk_schema_claim_begin(c, &key, offsetof(facts, at) + f->count * sizeof(const value *));
    if (!claim || !cnk_schema_enter(&c->walk, place)) return;
    check_in_parts(c, reader, f);
    cnk_schema_leave(&c->walk);
    cnk_schema_claim_end(c, claim);
}

void cnk_json_schema_check(cnk_schema_checker *c, const value *reader, const value *writer) {
    const facts f = cnk_json_facts_of(c, writer, false);
    check(c, NULL, reader, &f);
    if (cnk_json_restrictions(c, reader)) check_anchors(c, cnk_json_resolved(c, reader), cnk_json_resolved(c, writer));
}
