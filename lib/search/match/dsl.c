/* Elasticsearch's query language. Each clause has a function and the options that it takes: what is not among them is refused by its name, so
 * that nothing is ignored. `boost` is taken by all.
 *
 * Query builders write out options with their defaults. An option that is listed as NAME=VALUE is taken with this value alone. One that is listed by
 * its name and is never read changes nothing here. */
#include "search/match/query.h"

#include <float.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "search/match/date_format.h"

enum { FIELDS_MAX = 64 };

#define PHRASE_OPTIONS "slop=0", "zero_terms_query=none"
#define MATCH_OPTIONS                                                                                                  \
    "operator", "minimum_should_match", "prefix_length", "max_expansions", "zero_terms_query=none", WORD_OPTIONS
#define STRING_OPTIONS                                                                                                 \
    "query", "fields", "default_field", "default_operator", "analyze_wildcard", "fuzzy_prefix_length",                 \
        "fuzzy_max_expansions", WORD_OPTIONS
#define WORD_OPTIONS "lenient", "fuzzy_transpositions", "auto_generate_synonyms_phrase_query"

/* Text of the error that names a member: it comes from outside, and may be long. */
#define NAME(v) (int)((v)->name.len < 60 ? (v)->name.len : 60), (v)->name.p

/* A scalar as text; .p NULL: it is none. */
static cnk_text scalar(const cnk_json_value *v) {
    if (!v) return (cnk_text){NULL, 0};
    if (v->type == CNK_JSON_TRUE) return (cnk_text){"true", 4};
    if (v->type == CNK_JSON_FALSE) return (cnk_text){"false", 5};
    return v->text; /* of null, objects and arrays: none */
}

static bool is_default(const cnk_json_value *v, const char *usual) {
    const cnk_text text = scalar(v);
    double a, b;
    if (!text.p) return v->type == CNK_JSON_NULL;
    if (cnk_number_read(text, &a) && cnk_number_read(cnk_text_of(usual), &b)) return a == b;
    return text.len == strlen(usual) && strncasecmp(text.p, usual, text.len) == 0;
}

/* Only members of these names, which end with NULL, may be there. */
static bool check_members(search_builder *b, const cnk_json_value *object, const char *clause,
                          const char *const *names) {
    if (object->type != CNK_JSON_OBJECT) {
        cnk_search_refuse(b, "%s takes an object", clause);
        return false;
    }
    for (const cnk_json_value *v = object->first; v; v = v->next) {
        const char *usual = NULL;
        bool taken = cnk_text_is(v->name, "boost");
        for (size_t i = 0; names[i] && !taken; i++) {
            const size_t len = strcspn(names[i], "=");
            if (!cnk_text_equal(v->name, (cnk_text){names[i], len})) continue;
            usual = names[i] + len;
            taken = !*usual || is_default(v, usual + 1);
        }
        if (taken) continue;
        cnk_search_refuse(b, "%s: '%.*s' is not offered%s%s", clause, NAME(v), usual ? " with any value but " : "",
                          usual ? usual + 1 : "");
        return false;
    }
    return true;
}

/* For a clause that goes on to or_ids. */
static bool field_or_id_read(search_builder *b, cnk_text name, search_field *ret) {
    *ret = (search_field){.part = PART_VALUE, .path = cnk_text_of("_id")};
    return cnk_text_is(name, "_id") || cnk_search_field_read(b, name, ret);
}

/* {FIELD: VALUE} or {FIELD: {MEMBER: VALUE, …}}. *ret_options: NULL where there are none. */
static bool one_field(search_builder *b, const cnk_json_value *v, const char *clause, const char *const *names,
                      search_field *ret_field, cnk_text *ret_value, const cnk_json_value **ret_options) {
    if (v->type != CNK_JSON_OBJECT || v->count != 1) {
        cnk_search_refuse(b, "%s takes an object with one field", clause);
        return false;
    }
    const cnk_json_value *given = v->first;
    *ret_options = given->type == CNK_JSON_OBJECT ? given : NULL;
    if (*ret_options && !check_members(b, given, clause, names)) return false;

    const cnk_json_value *value = *ret_options ? cnk_json_member(given, names[0]) : given;
    b->tells_strings = !value || value->type != CNK_JSON_NUMBER;
    *ret_value = scalar(value);
    if (!ret_value->p) *ret_value = scalar(cnk_json_member(*ret_options, "value")); /* wildcard has two names */
    if (!ret_value->p) {
        cnk_search_refuse(b, "%s: '%.*s' has no text to look for", clause, NAME(given));
        return false;
    }
    const bool takes_ids = !strcmp(clause, "term") || !strcmp(clause, "match") || !strcmp(clause, "match_phrase");
    return (takes_ids ? field_or_id_read : cnk_search_field_read)(b, given->name, ret_field);
}

static bool flag(search_builder *b, const cnk_json_value *options, const char *name, bool *ret) {
    const cnk_json_value *v = cnk_json_member(options, name);
    *ret = v && v->type == CNK_JSON_TRUE;
    if (!v || v->type == CNK_JSON_TRUE || v->type == CNK_JSON_FALSE) return true;
    cnk_search_refuse(b, "%s is true or false", name);
    return false;
}

/* operator and minimum_should_match. */
static bool read_how(search_builder *b, const cnk_json_value *options, const char *operator_name, search_words *how) {
    const cnk_json_value *v = cnk_json_member(options, operator_name);
    const cnk_text text = scalar(v);
    how->all = text.len == 3 && (text.p[0] | 32) == 'a' && (text.p[1] | 32) == 'n' && (text.p[2] | 32) == 'd';
    if (v && !how->all && !(text.len == 2 && (text.p[0] | 32) == 'o' && (text.p[1] | 32) == 'r')) {
        cnk_search_refuse(b, "%s is 'and' or 'or'", operator_name);
        return false;
    }
    how->least = scalar(cnk_json_member(options, "minimum_should_match"));
    return true;
}

/* _id is a hit's id, and may be a field of the value as well, as MongoDB writes it. */
static search_node *or_ids(search_builder *b, cnk_text name, const cnk_text *texts, size_t count, search_node *node) {
    if (!cnk_text_is(name, "_id")) return node;
    search_node *some = cnk_search_best(b);
    cnk_search_add(some, node);
    cnk_search_add(some, cnk_search_ids(b, texts, count));
    return some;
}

/* ---- words -------------------------------------------------------------------------------------------------------- */

static search_node *match(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"query", MATCH_OPTIONS, NULL};
    const cnk_json_value *options;
    search_field field;
    cnk_text text;
    search_words how = {0};
    if (!one_field(b, v, "match", names, &field, &text, &options) || !read_how(b, options, "operator", &how))
        return NULL;
    return or_ids(b, v->first->name, &text, 1, cnk_search_value(b, &field, text, &how));
}

static search_node *match_phrase(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"query", PHRASE_OPTIONS, NULL};
    const cnk_json_value *options;
    search_field field;
    cnk_text text;
    if (!one_field(b, v, "match_phrase", names, &field, &text, &options)) return NULL;
    return or_ids(b, v->first->name, &text, 1, cnk_search_value(b, &field, text, &(search_words){.phrase = true}));
}

static search_node *match_phrase_prefix(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"query", PHRASE_OPTIONS, "max_expansions=50", NULL};
    const cnk_json_value *options;
    search_field field;
    cnk_text text;
    if (!one_field(b, v, "match_phrase_prefix", names, &field, &text, &options)) return NULL;
    cnk_search_differs(b, DIFFERS_IN_PREFIXES);
    return cnk_search_value(b, &field, text, &(search_words){.phrase = true, .open = true});
}

static float boost_of(search_builder *b, cnk_text factor) {
    search_node node = {.boost = 1};
    return cnk_search_boost(b, &node, factor) && node.boost > 0 ? node.boost : FLT_MIN;
}

/* fields: ["message^2", "user.name"]; without them any. */
static size_t read_fields(search_builder *b, const cnk_json_value *list, search_field *fields) {
    size_t n = 0;
    if (!list || (list->type == CNK_JSON_ARRAY && list->count == 0)) {
        fields[0] = (search_field){.part = PART_ANY};
        return 1;
    }
    for (const cnk_json_value *v = list->first; v && !b->error; v = v->next) {
        const char *weight = v->type == CNK_JSON_STRING ? memchr(v->text.p, '^', v->text.len) : NULL;
        const cnk_text name = {v->text.p, weight ? (size_t)(weight - v->text.p) : v->text.len};
        if (v->type != CNK_JSON_STRING || n == FIELDS_MAX)
            cnk_search_refuse(b, "fields are up to %d names", FIELDS_MAX);
        else if (cnk_search_field_read(b, name, &fields[n]))
            fields[n++].boost = weight ? boost_of(b, (cnk_text){weight + 1, v->text.len - name.len - 1}) : 0;
    }
    if (n == 0) cnk_search_refuse(b, "fields is a list of names");
    return b->error ? 0 : n;
}

static search_node *multi_match(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"query", "fields", "type", MATCH_OPTIONS, "slop=0", "tie_breaker=0", NULL};
    static const char *const types[] = {"best_fields", "most_fields", "phrase", "phrase_prefix"};
    search_field fields[FIELDS_MAX];
    search_words how = {0};
    if (!check_members(b, v, "multi_match", names) || !read_how(b, v, "operator", &how)) return NULL;
    const cnk_json_value *type = cnk_json_member(v, "type");
    const cnk_text text = scalar(cnk_json_member(v, "query"));
    size_t kind = 0;
    while (type && kind < 4 && !cnk_json_is(type, types[kind])) kind++;
    if (kind == 4)
        return cnk_search_refuse(b, "multi_match: type is best_fields, most_fields, phrase or phrase_prefix");
    if (!text.p) return cnk_search_refuse(b, "multi_match needs a query");
    how.phrase = kind >= 2;
    how.open = kind == 3;
    if (how.open) cnk_search_differs(b, DIFFERS_IN_PREFIXES);
    const size_t count = read_fields(b, cnk_json_member(v, "fields"), fields);
    search_node *some = kind == 1 ? cnk_search_some(b, 1) : cnk_search_best(b);
    for (size_t i = 0; i < count; i++) cnk_search_add(some, cnk_search_value(b, &fields[i], text, &how));
    return some;
}

static search_node *string_of(search_builder *b, const cnk_json_value *v, const char *clause, cnk_query_syntax syntax) {
    static const char *const simple[] = {STRING_OPTIONS, "flags=-1", "flags=ALL", NULL};
    static const char *const classic[] = {STRING_OPTIONS,
                                          "time_zone",
                                          "type=best_fields",
                                          "fuzziness",
                                          "phrase_slop=0",
                                          "tie_breaker=0",
                                          "escape=false",
                                          "max_determinized_states",
                                          "enable_position_increments",
                                          "allow_leading_wildcard=true",
                                          NULL};
    const char *const *names = syntax == CNK_QUERY_SIMPLE ? simple : classic;
    search_field fields[FIELDS_MAX];
    search_words how = {0};
    if (!check_members(b, v, clause, names) || !read_how(b, v, "default_operator", &how)) return NULL;
    const cnk_text text = scalar(cnk_json_member(v, "query")), name = scalar(cnk_json_member(v, "default_field"));
    if (!text.p) return cnk_search_refuse(b, "%s needs a query", clause);
    search_syntax s = {
        .syntax = syntax, .fields = fields, .all = how.all, .zone = scalar(cnk_json_member(v, "time_zone"))};
    if (!flag(b, v, "lenient", &s.lenient)) return NULL;
    s.field_count =
        name.p ? cnk_search_field_read(b, name, fields) : read_fields(b, cnk_json_member(v, "fields"), fields);
    return b->error ? NULL : cnk_search_string(b, text, &s);
}

static search_node *query_string(search_builder *b, const cnk_json_value *v) {
    return string_of(b, v, "query_string", CNK_QUERY_LUCENE);
}

static search_node *simple_query_string(search_builder *b, const cnk_json_value *v) {
    return string_of(b, v, "simple_query_string", CNK_QUERY_SIMPLE);
}

static search_node *plain(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"query", NULL};
    const bool documents = b->documents;
    if (v->type != CNK_JSON_STRING && !check_members(b, v, "plain", names)) return NULL;
    const cnk_text text = v->type == CNK_JSON_STRING ? v->text : scalar(cnk_json_member(v, "query"));
    if (!text.p) return cnk_search_refuse(b, "plain needs a query");
    b->documents = false; /* a typed query means the same on all routes */
    search_node *node = cnk_search_plain(b, text);
    b->documents = documents;
    return node;
}

static search_node *contains(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"value", NULL};
    const cnk_json_value *options;
    search_field field = {.part = PART_ANY};
    cnk_text text = v->text;
    if (v->type != CNK_JSON_STRING && !one_field(b, v, "contains", names, &field, &text, &options)) return NULL;
    return cnk_search_contains(b, &field, text);
}

/* ---- exact values ------------------------------------------------------------------------------------------------- */

static search_node *exact(search_builder *b, const cnk_json_value *v, const char *clause, search_kind kind) {
    static const char *const names[] = {"wildcard", "value", "case_insensitive", "rewrite=constant_score", NULL};
    const cnk_json_value *options;
    search_field field;
    cnk_text text;
    bool fold;
    if (!one_field(b, v, clause, names + (kind != LEAF_GLOB), &field, &text, &options) ||
        !flag(b, options, "case_insensitive", &fold))
        return NULL;

    for (size_t i = 0; fold && i < text.len; i++)
        if (text.p[i] & 0x80) cnk_search_differs(b, DIFFERS_IN_CASE);

    search_node *node = cnk_search_exact(b, kind, &field, &text, 1, fold);
    return kind == LEAF_EXACT ? or_ids(b, v->first->name, &text, 1, cnk_search_or_equal(b, &field, &text, 1, node))
                              : node;
}

static search_node *term(search_builder *b, const cnk_json_value *v) { return exact(b, v, "term", LEAF_EXACT); }
static search_node *prefix(search_builder *b, const cnk_json_value *v) { return exact(b, v, "prefix", LEAF_PREFIX); }
static search_node *wildcard(search_builder *b, const cnk_json_value *v) { return exact(b, v, "wildcard", LEAF_GLOB); }

/* The scalars of a list; NULL where it is none. */
static cnk_text *texts_of(search_builder *b, const cnk_json_value *list, const char *clause) {
    cnk_text *texts = NULL;
    size_t n = 0;
    if (list && list->type == CNK_JSON_ARRAY)
        texts = cnk_arena_alloc(&b->query->arena, (list->count + 1) * sizeof *texts);
    for (const cnk_json_value *v = texts ? list->first : NULL; v; v = v->next) {
        b->tells_strings = v->type != CNK_JSON_NUMBER || (n > 0 && b->tells_strings);
        texts[n++] = scalar(v);
        if (!texts[n - 1].p) texts = NULL;
        if (!texts) break;
    }
    if (!texts) cnk_search_refuse(b, "%s takes a list of values", clause);
    return texts;
}

static search_node *constant(search_node *node) {
    if (node) node->scoring = SCORING_CONSTANT;
    if (node) node->boost = 1;
    return node;
}

static search_node *terms(search_builder *b, const cnk_json_value *v) {
    search_field field;
    const cnk_json_value *list = NULL;
    for (const cnk_json_value *m = v->first; m; m = m->next) {
        if (cnk_text_is(m->name, "boost")) continue;
        if (list) return cnk_search_refuse(b, "terms takes one field");
        list = m;
    }
    const cnk_text *texts = texts_of(b, list, "terms");
    if (!texts || !field_or_id_read(b, list->name, &field)) return NULL;
    search_node *node = cnk_search_exact(b, LEAF_EXACT, &field, texts, list->count, false);
    return constant(
        or_ids(b, list->name, texts, list->count, cnk_search_or_equal(b, &field, texts, list->count, node)));
}

static search_node *ids(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"values", NULL};
    if (!check_members(b, v, "ids", names)) return NULL;
    const cnk_json_value *list = cnk_json_member(v, "values");
    const cnk_text *texts = texts_of(b, list, "ids");
    return texts ? cnk_search_ids(b, texts, list->count) : NULL;
}

static search_node *exists(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"field", NULL};
    if (!check_members(b, v, "exists", names)) return NULL;
    const cnk_text name = scalar(cnk_json_member(v, "field"));
    return name.p ? cnk_search_exists_named(b, name) : cnk_search_refuse(b, "exists needs a field");
}

static search_node *is_null(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"field", NULL};
    const cnk_text null = cnk_text_of("#null");
    search_field field;
    if (!check_members(b, v, "is_null", names)) return NULL;
    const cnk_text name = scalar(cnk_json_member(v, "field"));
    if (!name.p) return cnk_search_refuse(b, "is_null needs a field");
    return cnk_search_field_read(b, name, &field) ? cnk_search_exact(b, LEAF_EMPTY, &field, &null, 1, false) : NULL;
}

/* The older spelling of a bound: from with include_lower, or to with include_upper. */
static bool read_side(search_builder *b, const cnk_json_value *o, const char *name, const char *include,
                      cnk_text *inclusive, cnk_text *exclusive) {
    const cnk_text bound = scalar(cnk_json_member(o, name));
    const bool twice = (bound.p != NULL) + (inclusive->p != NULL) + (exclusive->p != NULL) > 1;
    bool included = true;
    if (twice) cnk_search_refuse(b, "range takes one of gt and gte, and one of lt and lte");
    if (twice || (cnk_json_member(o, include) && !flag(b, o, include, &included))) return false;
    if (bound.p) *inclusive = bound;
    if (included || !inclusive->p) return true;
    *exclusive = *inclusive;
    *inclusive = (cnk_text){NULL, 0};
    return true;
}

static search_node *range(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"gt",
                                        "gte",
                                        "lt",
                                        "lte",
                                        "from",
                                        "to",
                                        "include_lower",
                                        "include_upper",
                                        "time_zone",
                                        "format",
                                        "relation=intersects",
                                        NULL};
    search_field field;
    if (v->type != CNK_JSON_OBJECT || v->count != 1 || v->first->type != CNK_JSON_OBJECT)
        return cnk_search_refuse(b, "range takes one field with its bounds");
    const cnk_json_value *o = v->first;
    if (!check_members(b, o, "range", names) || !cnk_search_field_read(b, o->name, &field)) return NULL;
    search_limits l = {
        .above = scalar(cnk_json_member(o, "gt")),
        .from = scalar(cnk_json_member(o, "gte")),
        .below = scalar(cnk_json_member(o, "lt")),
        .to = scalar(cnk_json_member(o, "lte")),
        .zone = scalar(cnk_json_member(o, "time_zone")),
        .format = scalar(cnk_json_member(o, "format")),
    };
    for (const cnk_json_value *m = o->first; m; m = m->next) {
        if (m->count > 0) return cnk_search_refuse(b, "range: '%.*s' takes a single value", NAME(m));
        l.has_number |=
            m->type == CNK_JSON_NUMBER && !cnk_text_is(m->name, "boost") && !cnk_text_is(m->name, "time_zone");
    }
    if (l.format.p && !cnk_date_format_is_known(l.format))
        return cnk_search_refuse(
            b, "range: the format '%.60s' is not offered; use epoch_millis or a pattern such as yyyy-MM-dd",
            l.format.p);
    if (!read_side(b, o, "from", "include_lower", &l.from, &l.above) ||
        !read_side(b, o, "to", "include_upper", &l.to, &l.below))
        return NULL;
    return cnk_search_range(b, &field, &l);
}

/* ---- clauses of clauses ------------------------------------------------------------------------------------------- */

enum { ADD_SCORING, ADD_FILTER, ADD_NOT };

/* One clause or a list of them, added to `some`. */
static void add_each(search_builder *b, search_node *some, const cnk_json_value *v, int how) {
    if (!v) return;
    const bool list = v->type == CNK_JSON_ARRAY;
    for (const cnk_json_value *c = list ? v->first : v; c && !b->error; c = list ? c->next : NULL) {
        search_node *node = cnk_search_dsl(b, c);
        if (node && how == ADD_FILTER) node->boost = 0;
        cnk_search_add(some, how == ADD_NOT ? cnk_search_not(b, node) : node);
    }
}

static search_node *bool_(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {
        "must", "filter", "should", "must_not", "minimum_should_match", "adjust_pure_negative=true", NULL};
    if (!check_members(b, v, "bool", names)) return NULL;
    search_node *all = cnk_search_some(b, 0), *should = cnk_search_some(b, 0);
    add_each(b, all, cnk_json_member(v, "must"), ADD_SCORING);
    add_each(b, all, cnk_json_member(v, "filter"), ADD_FILTER);
    if (!all || !should || b->error) return NULL;
    const bool optional = all->count > 0; /* else one of `should` has to match, whatever minimum_should_match says */
    add_each(b, should, cnk_json_member(v, "should"), ADD_SCORING);
    add_each(b, all, cnk_json_member(v, "must_not"), ADD_NOT);
    const cnk_text least = scalar(cnk_json_member(v, "minimum_should_match"));
    if (least.p && !cnk_search_least(b, least, should->count, &should->least)) return NULL;
    if (should->least == 0 && should->count > 0) should->least = !optional;
    if (should->count > 0 || (should->least > 0 && all->count > 0)) cnk_search_add(all, should);
    return cnk_search_all(b, all);
}

static search_node *constant_score(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {"filter", NULL};
    if (!check_members(b, v, "constant_score", names)) return NULL;
    const cnk_json_value *filter = cnk_json_member(v, "filter");
    return filter ? constant(cnk_search_dsl(b, filter)) : cnk_search_refuse(b, "constant_score needs a filter");
}

static search_node *match_all(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {NULL};
    return check_members(b, v, "match_all", names) ? cnk_search_some(b, 0) : NULL;
}

static search_node *match_none(search_builder *b, const cnk_json_value *v) {
    static const char *const names[] = {NULL};
    return check_members(b, v, "match_none", names) ? cnk_search_some(b, 1) : NULL;
}

static const struct {
    const char *name;
    search_node *(*read)(search_builder *b, const cnk_json_value *v);
    bool in_field; /* its options stand below the name of a field */
} clauses[] = {
    {"match", match, true},
    {"match_phrase", match_phrase, true},
    {"match_phrase_prefix", match_phrase_prefix, true},
    {"multi_match", multi_match, false},
    {"match_all", match_all, false},
    {"match_none", match_none, false},
    {"term", term, true},
    {"terms", terms, false},
    {"prefix", prefix, true},
    {"wildcard", wildcard, true},
    {"exists", exists, false},
    {"range", range, true},
    {"ids", ids, false},
    {"bool", bool_, false},
    {"constant_score", constant_score, false},
    {"query_string", query_string, false},
    {"simple_query_string", simple_query_string, false},
    {"plain", plain, false},
    {"contains", contains, true},
    {"is_null", is_null, false},
};

search_node *cnk_search_dsl(search_builder *b, const cnk_json_value *v) {
    search_node *node = NULL;
    size_t i = 0;
    if (v->type != CNK_JSON_OBJECT || v->count != 1)
        return cnk_search_refuse(
            b, "a query is an object with one clause, such as {\"match\":{\"message\":\"declined\"}}");
    while (i < sizeof clauses / sizeof clauses[0] && !cnk_text_is(v->first->name, clauses[i].name)) i++;
    if (i == sizeof clauses / sizeof clauses[0])
        return cnk_search_refuse(b, "the query '%.*s' is not offered", NAME(v->first));
    if (b->depth == CNK_QUERY_DEPTH_MAX)
        return cnk_search_refuse(b, "clauses are nested up to %d deep", CNK_QUERY_DEPTH_MAX);
    b->depth++;
    b->tells_strings = clauses[i].read != plain;
    node = clauses[i].read(b, v->first);
    b->depth--;
    const cnk_json_value *boost = cnk_json_member(clauses[i].in_field ? v->first->first : v->first, "boost");
    return boost ? cnk_search_boost(b, node, scalar(boost)) : node;
}
