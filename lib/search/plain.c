/* What people type, and paste:
 *
 *     declined card        both words, anywhere
 *     "declined card"      one behind the other
 *     status:declined      in a field; or these words, one behind the other: it may be text
 *     -refund              without
 *     decl*                words that begin so
 *     payments/3/1201      a topic, its partition, an offset; or as text
 *
 * What cannot be read in another way is text, so there is no error. Whatever has a colon or a slash may be both, and then either counts. */
#include "search/query.h"

#include <string.h>

static const search_field any = {.part = PART_ANY};

static search_node *phrase(search_builder *b, const search_field *field, cnk_text text, size_t label) {
    const bool open = text.len > 1 && text.p[text.len - 1] == '*';
    return cnk_search_text(b, field, text, &(search_words){.phrase = true, .open = open, .label = label});
}

/* FIELD:VALUE; NULL: it is none. */
static search_node *in_field(search_builder *b, cnk_text text) {
    search_field field;
    const char *colon = text.len ? memchr(text.p, ':', text.len) : NULL;
    const size_t len = colon ? (size_t)(colon - text.p) : 0;
    if (len == 0 || len + 1 == text.len || colon[1] == '/') return NULL;
    for (size_t i = 0; i < len; i++)
        if ((unsigned char)text.p[i] <= ' ' || strchr("*\"'()[]{}<>,;=/\\", text.p[i])) return NULL;
    cnk_text value = {colon + 1, text.len - len - 1};
    if (value.len > 1 && value.p[0] == '"')
        value = (cnk_text){value.p + 1, value.len - 1 - (value.p[value.len - 1] == '"')};
    if (len >= sizeof((cnk_matcher *)0)->path || !cnk_search_field_read(b, (cnk_text){text.p, len}, &field))
        return NULL;
    return phrase(b, &field, value, 0);
}

/* TOPIC/PARTITION/OFFSET; NULL: it is none. */
static search_node *at_place(search_builder *b, cnk_text text) {
    static const search_field topics = {.part = PART_TOPIC, .whole = true};
    const char *p = text.p + text.len, *marks[2];
    for (int i = 1; i >= 0; i--) {
        const char *end = p;
        while (p > text.p && p[-1] >= '0' && p[-1] <= '9') p--;
        if (p == end || end - p > 18 || p == text.p || p[-1] != '/') return NULL;
        marks[i] = --p;
    }
    if (p == text.p || memchr(text.p, '/', (size_t)(p - text.p))) return NULL;
    char id[64];
    const size_t len = text.len - (size_t)(marks[0] + 1 - text.p);
    memcpy(id, marks[0] + 1, len);
    id[marks[1] - marks[0] - 1] = '-';
    search_node *all = cnk_search_some(b, 0);
    cnk_search_add(all, cnk_search_exact(b, LEAF_EXACT, &topics, &(cnk_text){text.p, (size_t)(p - text.p)}, 1, false));
    cnk_search_add(all, cnk_search_ids(b, &(cnk_text){id, len}, 1));
    return cnk_search_all(b, all);
}

/* NULL: there is no word in it. */
static search_node *part(search_builder *b, cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    const char *link = memchr(text.p, '#', text.len); /* the page's: …#/payments/3/1201 */
    const size_t before = link && link + 1 < text.p + text.len && link[1] == '/' ? (size_t)(link + 2 - text.p) : 0;
    cnk_text word;
    if (!cnk_word_next(&p, end, &word)) return NULL;
    search_node *some = cnk_search_best(b);
    search_node *field = in_field(b, text);
    cnk_search_add(some, field);
    cnk_search_add(some, at_place(b, (cnk_text){text.p + before, text.len - before}));
    cnk_search_add(some,
                   phrase(b, &any, text, field ? (size_t)((const char *)memchr(text.p, ':', text.len) - text.p) : 0));
    return b->error ? NULL : some;
}

static bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }

/* Where the part ends that begins at `at`: at a blank outside of quotes. */
static size_t end_of(cnk_text text, size_t at) {
    for (bool quoted = false; at < text.len && (quoted || !is_blank(text.p[at])); at++)
        if (text.p[at] == '"' && (quoted || memchr(text.p + at + 1, '"', text.len - at - 1))) quoted = !quoted;
    return at;
}

search_node *cnk_search_plain(search_builder *b, cnk_text text) {
    search_node *all = cnk_search_some(b, 0);
    bool blank = true;
    for (size_t at = 0; all && at < text.len && !b->error;) {
        if (is_blank(text.p[at])) {
            at++;
            continue;
        }
        size_t end = end_of(text, at);
        const bool without = text.p[at] == '-' && end > at + 1;
        const cnk_text one = {text.p + at + without, end - at - without};
        search_node *node = part(b, one);
        blank = false;
        cnk_search_add(all, without ? cnk_search_not(b, node)
                                    : node); /* dashes and the like between words are passed over */
        at = end;
    }
    if (!all || b->error) return NULL;
    if (all->count == 0 && !blank) return cnk_search_some(b, 1);
    return cnk_search_all(b, all);
}
