/* Records are matched without types, so a mapping takes effect through the names in a request:
 *
 *     a keyword                    status      becomes  status.keyword
 *     a sub-field                  title.raw   becomes  title.keyword if it is a keyword, and else title
 *
 * All topics of a search have to agree on a name. So other nodes need the mappings of only one of them. */
#include "search/query/mapped.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/put.h"
#include "search/query/meaning.h"

typedef int visit(query_search *s, cnk_json_value *v, chronik_error *err);

int cnk_query_mapped_add(query_search *s, cnk_text topic, cnk_text mappings, chronik_error *err) {
    if (mappings.len < 2 || !memchr(mappings.p + 1, '{', mappings.len - 1)) mappings = cnk_text_of(""); /* no field */
    for (const search_mapping *m = s->mappings; m; m = m->next)
        if (cnk_text_equal(m->text, mappings)) return 0;
    search_mapping *m = cnk_arena_alloc(&s->arena, sizeof *m);
    if (!m) return CHRONIK_ENOMEM;
    *m = (search_mapping){.topic = topic, .next = s->mappings};
    if (!cnk_query_keep_text(s, mappings, &m->text)) return CHRONIK_ENOMEM;
    s->mappings = m;
    return mappings.len > 0 ? cnk_json_tree(m->text.p, m->text.len, &s->arena, err, &m->tree) : 0;
}

/* ---- names -------------------------------------------------------------------------------------------------------------- */

static bool has_mappings(const query_search *s) { return s->mappings && (s->mappings->tree || s->mappings->next); }

static bool is_same(meaning a, meaning b) { return a.len == b.len && a.whole == b.whole; }

/* Appends the name by which all topics know the field. */
static int put_name(query_search *s, cnk_text given, cnk_writer *to, chronik_error *err) {
    char room[SEARCH_NAME_MAX] = "";
    if (given.len < sizeof room) memcpy(room, given.p, given.len);
    const cnk_text name = cnk_text_of(room);
    const meaning first = cnk_query_meaning_in(s->mappings, name);
    for (const search_mapping *m = s->mappings->next; m; m = m->next)
        if (!is_same(first, cnk_query_meaning_in(m, name)))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "'%.40s' is mapped differently in '%.40s' and '%.40s'; search them apart, or name "
                             "FIELD.keyword for whole values or value.FIELD for words",
                             room, m->topic.p, s->mappings->topic.p);
    const bool changes = !is_same(first, cnk_query_meaning_as_written(name));
    if (changes) s->request.mappings = s->mappings->text;
    cnk_write_bytes(to, given.p, changes ? first.len : given.len);
    if (changes && first.whole) cnk_put(to, KEYWORD);
    return 0;
}

/* Frees the writer. */
static int replace(query_search *s, cnk_writer *w, int rc, cnk_text *text) {
    const cnk_text now = {(const char *)w->data, w->len};
    if (!rc) rc = w->error;
    if (!rc && now.len > 0 && !cnk_text_equal(now, *text) && !cnk_query_keep_text(s, now, text)) rc = CHRONIK_ENOMEM;
    cnk_writer_free(w);
    return rc;
}

/* A boost may follow the name, as in title^2. */
int cnk_query_mapped_name(query_search *s, cnk_text *name, chronik_error *err) {
    cnk_writer w;
    if (!name->p || !has_mappings(s)) return 0;
    const size_t len = strcspn(name->p, "^");
    cnk_writer_growing(&w, 0);
    const int rc = put_name(s, (cnk_text){name->p, len}, &w, err);
    cnk_write_bytes(&w, name->p + len, name->len - len);
    return replace(s, &w, rc, name);
}

/* Returns the end of the phrase, the range, the word or the single character at p. */
static const char *end_of_part(const char *p) {
    const bool encloses = *p == '"' || *p == '[' || *p == '{';
    const char *ends = *p == '"' ? "\"" : encloses ? "]}" : " \t\r\n():\"[{";
    if (!encloses && (strchr(ends, *p) || strchr("+-!", *p))) return p + 1;
    for (p += encloses; *p && !strchr(ends, *p); p++) p += *p == '\\' && p[1];
    return p + (encloses && *p);
}

/* A word names a field if a colon follows it, or if it follows _exists_. Further colons belong to the value. */
int cnk_query_mapped_string(query_search *s, cnk_text *text, chronik_error *err) {
    cnk_writer w;
    int rc = 0;
    if (!text->p || !has_mappings(s) || strlen(text->p) != text->len) return 0;
    cnk_writer_growing(&w, 0);
    for (const char *p = text->p, *end, *name = NULL; *p && !rc; p = end) {
        end = end_of_part(p);
        const bool is_value = p > text->p && p[-1] == ':';
        const bool names = is_value ? name && strncmp(name, "_exists_:", 9) == 0 : end[strspn(end, " ")] == ':';
        if (names) {
            name = p;
            rc = put_name(s, (cnk_text){p, (size_t)(end - p)}, &w, err);
        } else {
            cnk_write_bytes(&w, p, (size_t)(end - p));
        }
    }
    return replace(s, &w, rc, text);
}

/* ---- the body ----------------------------------------------------------------------------------------------------------- */

static bool is_one_of(cnk_text name, const char *const *names) {
    while (*names && !cnk_text_is(name, *names)) names++;
    return *names != NULL;
}

static int each_member(query_search *s, const cnk_json_value *v, visit *take, chronik_error *err) {
    int rc = 0;
    for (cnk_json_value *m = v ? v->first : NULL; m && !rc; m = m->next) rc = take(s, m, err);
    return rc;
}

static int in_name(query_search *s, cnk_json_value *v, chronik_error *err) {
    return cnk_query_mapped_name(s, &v->name, err);
}

/* A name, an object whose members are named by fields, or a list of these. */
static int in_names(query_search *s, cnk_json_value *v, chronik_error *err) {
    if (v->type == CNK_JSON_STRING) return cnk_query_mapped_name(s, &v->text, err);
    return each_member(s, v, v->type == CNK_JSON_ARRAY ? in_names : in_name, err);
}

static int in_query(query_search *s, cnk_json_value *v, chronik_error *err);

static int in_clause(query_search *s, cnk_json_value *clause, chronik_error *err) {
    static const char *const by_field[] = {
        "match", "match_phrase", "match_phrase_prefix", "term", "terms", "prefix", "wildcard", "range", NULL};
    static const char *const naming[] = {"field", "fields", "default_field", NULL};
    const bool is_terms = cnk_text_is(clause->name, "terms");
    int rc = 0;
    if (cnk_text_is(clause->name, "bool") || cnk_text_is(clause->name, "constant_score"))
        return each_member(s, clause, in_query, err);
    for (cnk_json_value *m = clause->first; m && !rc; m = m->next)
        if (is_one_of(clause->name, by_field))
            rc = is_terms && m->type != CNK_JSON_ARRAY ? 0 : in_name(s, m, err);
        else if (is_one_of(m->name, naming))
            rc = in_names(s, m, err);
        else if (cnk_text_is(clause->name, "query_string") && cnk_text_is(m->name, "query"))
            rc = cnk_query_mapped_string(s, &m->text, err);
    return rc;
}

static int in_query(query_search *s, cnk_json_value *v, chronik_error *err) {
    return each_member(s, v, v->type == CNK_JSON_ARRAY ? in_query : in_clause, err);
}

static int in_aggregation(query_search *s, cnk_json_value *v, chronik_error *err);

/* A member of an aggregation: its kind with the options, or the aggregations in it. */
static int in_kind(query_search *s, cnk_json_value *kind, chronik_error *err) {
    if (cnk_text_is(kind->name, "aggs") || cnk_text_is(kind->name, "aggregations"))
        return each_member(s, kind, in_aggregation, err);
    if (cnk_text_is(kind->name, "filter")) return in_query(s, kind, err);
    if (cnk_text_is(kind->name, "filters")) return each_member(s, cnk_json_member(kind, "filters"), in_query, err);
    cnk_json_value *m = kind->first;
    while (m && !cnk_text_is(m->name, "field")) m = m->next;
    return m && !cnk_text_is(kind->name, "meta") ? in_names(s, m, err) : 0;
}

static int in_aggregation(query_search *s, cnk_json_value *v, chronik_error *err) {
    return each_member(s, v, in_kind, err);
}

static int in_member(query_search *s, cnk_json_value *m, chronik_error *err) {
    if (cnk_text_is(m->name, "query")) return in_query(s, m, err);
    if (cnk_text_is(m->name, "sort")) return in_names(s, m, err);
    return cnk_text_is(m->name, "aggs") || cnk_text_is(m->name, "aggregations") ? in_kind(s, m, err) : 0;
}

int cnk_query_mapped_body(query_search *s, const cnk_json_value *body, chronik_error *err) {
    return has_mappings(s) ? each_member(s, body, in_member, err) : 0;
}

/* A hit shows a field under its own name alone. */
int cnk_query_mapped_shown(const query_search *s, const search_pattern *p, chronik_error *err) {
    for (; p; p = p->next)
        for (const search_mapping *m = s->mappings; m; m = m->next) {
            const size_t len = cnk_query_meaning_in(m, p->text).len;
            if (len == cnk_query_meaning_as_written(p->text).len) continue;
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "the sub-field '%.60s' is not offered in fields and highlight; name '%.*s'", p->text.p,
                             (int)(len < 60 ? len : 60), p->text.p);
        }
    return 0;
}
