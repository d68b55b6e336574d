/* Names of fields become lists of patterns in the search's arena. A later pattern stands before an earlier one. */
#include "search/query/form.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "search/match/date_format.h"

enum { PATTERNS_MAX = 1000, TAG_BYTES_MAX = 256, FRAGMENT_BYTES = 100, FRAGMENTS = 5 };

static int not_offered(chronik_error *err, const char *where, cnk_text name) {
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s '%.60s' is not offered", where, name.p ? name.p : "");
}

static int must_be(chronik_error *err, const cnk_json_value *member, const char *form) {
    return cnk_error(err, CHRONIK_EINVAL, 0, "%.60s must be %s", member->name.p, form);
}

/* A single value stands for a list of one. */
static const cnk_json_value *first_of(const cnk_json_value *list) {
    return list->type == CNK_JSON_ARRAY ? list->first : list;
}

static const cnk_json_value *next_of(const cnk_json_value *list, const cnk_json_value *v) {
    return v == list ? NULL : v->next;
}

static int add(query_search *s, search_pattern **list, search_pattern pattern, chronik_error *err) {
    if (s->form.patterns++ == PATTERNS_MAX || pattern.text.len >= SEARCH_NAME_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a search may name up to %d fields of up to %d bytes; a name may have a *", PATTERNS_MAX,
                         SEARCH_PATH_MAX);
    search_pattern *kept = cnk_arena_alloc(&s->arena, sizeof *kept);
    if (!kept || !cnk_query_keep_text(s, pattern.text, &pattern.text)) return CHRONIK_ENOMEM;
    pattern.next = *list;
    *kept = pattern;
    *list = kept;
    return 0;
}

/* ---- _source ---------------------------------------------------------------------------------------------------------- */

static int add_names(query_search *s, search_pattern **list, const cnk_json_value *names, chronik_error *err) {
    int rc = 0;
    for (const cnk_json_value *v = first_of(names); v && !rc; v = next_of(names, v))
        rc = v->type == CNK_JSON_STRING ? add(s, list, (search_pattern){.text = v->text}, err)
                                        : must_be(err, names, "a name or a list of names");
    return rc;
}

static int read_source(query_search *s, const cnk_json_value *v, chronik_error *err) {
    int rc = 0;
    s->form.includes = NULL;
    s->form.no_source = v->type == CNK_JSON_FALSE || (!first_of(v) && !s->form.documents);
    if (v->type == CNK_JSON_TRUE || v->type == CNK_JSON_FALSE) return 0;
    if (v->type != CNK_JSON_OBJECT) return add_names(s, &s->form.includes, v, err);
    for (const cnk_json_value *m = v->first; m && !rc; m = m->next)
        rc = cnk_text_is(m->name, "includes")   ? add_names(s, &s->form.includes, m, err)
             : cnk_text_is(m->name, "excludes") ? add_names(s, &s->form.excludes, m, err)
                                                : not_offered(err, "_source:", m->name);
    return rc;
}

/* The members of a record that the patterns name. *ret_others: one of them may name a field of the value. */
static unsigned members_named(const search_pattern *p, bool *ret_others) {
    static const char *const names[] = {SOURCE_NAMES};
    unsigned bits = 0;
    for (*ret_others = false; p; p = p->next) {
        bool exact = false;
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            if (cnk_query_name_matches(p->text, cnk_text_of(names[i]))) bits |= 1u << i;
            exact |= cnk_text_is(p->text, names[i]);
        }
        *ret_others |= !exact;
    }
    return bits;
}

/* ---- fields ----------------------------------------------------------------------------------------------------------- */

int cnk_query_form_time_format(query_search *s, const cnk_json_value *v, cnk_text *ret, chronik_error *err) {
    if (v->type != CNK_JSON_STRING || !cnk_date_format_is_known(v->text))
        return not_offered(err, "the format", v->text);
    return cnk_query_keep_text(s, v->text, ret) ? 0 : CHRONIK_ENOMEM;
}

static int read_format(query_search *s, const cnk_json_value *v, search_pattern *pattern, chronik_error *err) {
    static const struct {
        const char *name;
        search_time_format format;
    } formats[] = {{"strict_date_optional_time", TIME_ISO},
                   {"date_optional_time", TIME_ISO},
                   {"strict_date_time", TIME_ISO},
                   {"date_time", TIME_ISO},
                   {"strict_date_optional_time_nanos", TIME_ISO_NANOS},
                   {"epoch_millis", TIME_MILLIS},
                   {"epoch_second", TIME_SECONDS}};
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++)
        if (cnk_json_is(v, formats[i].name)) {
            pattern->format = formats[i].format;
            return 0;
        }
    pattern->format = TIME_OTHER;
    return cnk_query_form_time_format(s, v, &pattern->other_format, err);
}

static int read_fields(query_search *s, const cnk_json_value *list, chronik_error *err) {
    int rc = 0;
    for (const cnk_json_value *v = first_of(list); v && !rc; v = next_of(list, v)) {
        const cnk_json_value *name = v->type == CNK_JSON_OBJECT ? cnk_json_member(v, "field") : v;
        if (!name || name->type != CNK_JSON_STRING)
            return must_be(err, list, "a list of names, or of objects with field and format");
        search_pattern pattern = {.text = name->text, .doc_values = cnk_text_is(list->name, "docvalue_fields")};
        for (const cnk_json_value *m = v->first; m && !rc; m = m->next)
            if (cnk_text_is(m->name, "format"))
                rc = read_format(s, m, &pattern, err);
            else if (m != name && !cnk_text_is(m->name, "include_unmapped"))
                rc = not_offered(err, "fields:", m->name);
        if (!rc) rc = add(s, &s->form.fields, pattern, err);
    }
    return rc;
}

/* ---- highlight -------------------------------------------------------------------------------------------------------- */

static int read_tag(query_search *s, const cnk_json_value *list, cnk_text *ret, chronik_error *err) {
    const cnk_json_value *v = first_of(list);
    if (!v || next_of(list, v) || v->type != CNK_JSON_STRING || v->text.len > TAG_BYTES_MAX)
        return must_be(err, list, "one text of up to 256 bytes");
    return cnk_query_keep_text(s, v->text, ret) ? 0 : CHRONIK_ENOMEM;
}

static int read_count(const cnk_json_value *v, size_t *ret, chronik_error *err) {
    if (v->type != CNK_JSON_NUMBER || strspn(v->text.p, "0123456789") != v->text.len)
        return must_be(err, v, "a whole number, 0 or more");
    *ret = strtoul(v->text.p, NULL, 10);
    return 0;
}

static int read_option(query_search *s, const cnk_json_value *m, search_fragments *f, chronik_error *err) {
    if (cnk_text_is(m->name, "pre_tags")) return read_tag(s, m, &f->pre_tag, err);
    if (cnk_text_is(m->name, "post_tags")) return read_tag(s, m, &f->post_tag, err);
    if (cnk_text_is(m->name, "fragment_size")) return read_count(m, &f->bytes, err);
    if (cnk_text_is(m->name, "number_of_fragments")) return read_count(m, &f->count, err);
    if (cnk_text_is(m->name, "require_field_match")) {
        f->any_field = m->type == CNK_JSON_FALSE;
        return f->any_field || m->type == CNK_JSON_TRUE ? 0 : must_be(err, m, "true or false");
    }
    if (!cnk_text_is(m->name, "encoder")) return not_offered(err, "highlight:", m->name);
    f->html = cnk_json_is(m, "html");
    return f->html || cnk_json_is(m, "default") ? 0 : must_be(err, m, "default or html");
}

static int read_highlight(query_search *s, const cnk_json_value *v, chronik_error *err) {
    static const char form[] = "an object like {\"fields\":{\"message\":{}}}";
    search_fragments common = {
        .pre_tag = cnk_text_of("<em>"), .post_tag = cnk_text_of("</em>"), .bytes = FRAGMENT_BYTES, .count = FRAGMENTS};
    const cnk_json_value *fields = cnk_json_member(v, "fields");
    int rc = 0;
    if (!fields || fields->type != CNK_JSON_OBJECT) return must_be(err, v, form);
    for (const cnk_json_value *m = v->first; m && !rc; m = m->next)
        if (m != fields) rc = read_option(s, m, &common, err);
    for (const cnk_json_value *field = fields->first; field && !rc; field = field->next) {
        search_pattern pattern = {.text = field->name, .fragments = common};
        if (field->type != CNK_JSON_OBJECT) return must_be(err, v, form);
        for (const cnk_json_value *m = field->first; m && !rc; m = m->next)
            rc = read_option(s, m, &pattern.fragments, err);
        if (!rc) rc = add(s, &s->form.highlights, pattern, err);
    }
    return rc;
}

/* ---- the request ------------------------------------------------------------------------------------------------------ */

static search_pattern **list_named(query_search *s, const char *name) {
    if (strcmp(name, "_source") == 0 || strcmp(name, "_source_includes") == 0) return &s->form.includes;
    if (strcmp(name, "_source_excludes") == 0) return &s->form.excludes;
    return strcmp(name, s->kind == SEARCH_FIELD_CAPS ? "fields" : "docvalue_fields") == 0 ? &s->form.fields : NULL;
}

int cnk_query_form_parameter(query_search *s, const char *name, char *value, chronik_error *err) {
    search_pattern **list = list_named(s, name);
    const bool doc_values = strcmp(name, "docvalue_fields") == 0;
    int rc = list ? 0 : CHRONIK_ENOTFOUND;
    if (strcmp(name, SEARCH_DOCUMENTS_PARAMETER) == 0 && !value[0]) {
        s->form.documents = true;
        return 0;
    }
    if (strcmp(name, "_source") == 0) {
        s->form.no_source = !value[0] || strcmp(value, "false") == 0;
        if (s->form.no_source || strcmp(value, "true") == 0) return 0;
    }
    for (char *save = NULL, *word; !rc && (word = strtok_r(value, ",", &save)); value = NULL)
        rc = add(s, list, (search_pattern){.text = cnk_text_of(word), .doc_values = doc_values}, err);
    return rc;
}

int cnk_query_form_member(query_search *s, const cnk_json_value *m, chronik_error *err) {
    if (cnk_text_is(m->name, "_source")) return read_source(s, m, err);
    if (cnk_text_is(m->name, "fields") || cnk_text_is(m->name, "docvalue_fields")) return read_fields(s, m, err);
    return cnk_text_is(m->name, "highlight") ? read_highlight(s, m, err) : CHRONIK_ENOTFOUND;
}

int cnk_query_form_settle(query_search *s, chronik_error *err) {
    search_form *f = &s->form;
    bool others;
    f->members = SOURCE_ALL & ~members_named(f->excludes, &others);
    if (f->includes) f->members &= members_named(f->includes, &others);
    f->adds_fields = f->includes ? others : !s->header_list && s->page.value_bytes == 0;
    if (s->kind != SEARCH_VALUE && s->page.value_bytes > 0 &&
        (f->documents || f->adds_fields || f->fields || f->highlights))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "documents, fields and highlight need whole values: leave out _chronik.value_bytes");
    for (const search_pattern *p = f->fields; p && f->documents && s->kind == SEARCH_HITS; p = p->next)
        if (cnk_query_is_meta(p->text) || cnk_text_is(p->text, "_index")) return not_offered(err, "fields:", p->text);
    if (s->kind == SEARCH_FIELD_CAPS && !f->fields)
        return cnk_error(err, CHRONIK_EINVAL, 0, "_field_caps needs names of fields, such as fields=*");
    return 0;
}
