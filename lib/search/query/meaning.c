/* See meaning.h. */
#include "search/query/meaning.h"

#include <string.h>

static bool is_keyword(const cnk_json_value *field) {
    const cnk_json_value *type = cnk_json_member(field, "type");
    return type && cnk_json_is(type, "keyword");
}

/* Looks for the name, from its byte `at` on, in an object's mapping. The name of a property may have dots. */
static bool find(const cnk_json_value *object, cnk_text name, size_t at, meaning *ret) {
    const cnk_json_value *properties = cnk_json_member(object, "properties");
    for (const cnk_json_value *f = properties ? properties->first : NULL; f; f = f->next) {
        const size_t end = at + f->name.len;
        if (end > name.len || memcmp(name.p + at, f->name.p, f->name.len) != 0) continue;
        if (end < name.len && name.p[end] != '.') continue;
        const cnk_json_value *named =
            end == name.len ? f : cnk_json_member(cnk_json_member(f, "fields"), name.p + end + 1);
        if (named) *ret = (meaning){end, is_keyword(named)};
        if (named || find(f, name, end + 1, ret)) return true;
    }
    return false;
}

meaning cnk_query_meaning_as_written(cnk_text name) {
    const size_t len = strlen(KEYWORD);
    const bool whole = name.len > len && memcmp(name.p + name.len - len, KEYWORD, len) == 0;
    return (meaning){name.len - (whole ? len : 0), whole};
}

meaning cnk_query_meaning_in(const search_mapping *m, cnk_text name) {
    meaning found;
    return m && m->tree && find(m->tree, name, 0, &found) ? found : cnk_query_meaning_as_written(name);
}

bool cnk_query_means_keyword(const query_search *s, cnk_text name) {
    char room[SEARCH_NAME_MAX];
    if (!s->mappings || name.len >= sizeof room) return cnk_query_meaning_as_written(name).whole;
    memcpy(room, name.p, name.len);
    room[name.len] = '\0';
    for (const search_mapping *m = s->mappings; m; m = m->next)
        if (!cnk_query_meaning_in(m, (cnk_text){room, name.len}).whole) return false;
    return true;
}
