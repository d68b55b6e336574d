/* A response shows a field under a name that finds it in a query. So the value's field `topic` is value.topic. */
#include "search/query/names.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/put.h"
#include "search/match/search.h"

enum { SPELT_IN_FULL = 1, SPELT_KEYWORD = 2, SPELLINGS = 4 };

bool cnk_query_name_matches(cnk_text pattern, cnk_text name) {
    size_t p = 0, star = 0, again = 0;
    for (size_t n = 0; n < name.len;) {
        if (p < pattern.len && pattern.p[p] == '*') {
            star = ++p;
            again = n;
        } else if (p < pattern.len && pattern.p[p] == name.p[n]) {
            p++;
            n++;
        } else if (star) {
            p = star;
            n = ++again;
        } else {
            return false;
        }
    }
    while (p < pattern.len && pattern.p[p] == '*') p++;
    return p == pattern.len;
}

static void spell(search_names *n, bool in_full) {
    cnk_writer w;
    cnk_writer_fixed(&w, n->room, sizeof n->room);
    if (n->origin == ORIGIN_HEADER) cnk_put(&w, "headers.");
    if (in_full) cnk_put(&w, n->path.len ? "value." : "value");
    cnk_write_bytes(&w, n->path.p, n->path.len);
    if (n->keyword) cnk_put(&w, ".keyword");
    n->name = (cnk_text){n->room, w.len};
}

/* A * alone finds each field once, by its shortest name. Of several patterns, one with a format wins. */
static const search_pattern *pattern_for(const search_names *n, bool longer) {
    const search_pattern *found = NULL;
    for (const search_pattern *p = n->patterns; p; p = p->next) {
        if (!cnk_query_name_matches(p->text, n->name)) continue;
        if (longer && !cnk_query_name_matches(cnk_text_of("value.*"), p->text)) continue;
        if (n->keyword && !n->has_keyword && !cnk_query_name_matches(cnk_text_of("*.keyword"), p->text)) continue;
        if (!found || (found->format == TIME_AS_WRITTEN && p->format != TIME_AS_WRITTEN)) found = p;
    }
    return found;
}

bool cnk_query_names_next(search_names *n) {
    const bool only_in_full =
        n->origin == ORIGIN_VALUE &&
        (n->path.len == 0 || (cnk_query_is_reserved(n->path) && (!n->documents || n->path.p[0] == '_')));
    for (n->pattern = NULL; !n->pattern && n->next < SPELLINGS; n->next++) {
        const bool in_full = n->next & SPELT_IN_FULL;
        if (in_full ? n->origin != ORIGIN_VALUE : only_in_full) continue;
        n->keyword = n->next & SPELT_KEYWORD;
        spell(n, in_full);
        n->pattern = pattern_for(n, in_full && !only_in_full);
    }
    return n->pattern != NULL;
}
