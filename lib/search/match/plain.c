/* The language that people type and paste; chronik-search(7) describes it. lexer.c cuts the text into parts, typed.c gives each its conditions.
 *
 *     all     = either …                   each has to match
 *     either  = one [OR one] …
 *     one     = [NOT | -] … (part | "(" all ")" | name:"(" all ")")
 *
 * Anything else is text, so no syntax is wrong. The reading is a sentence that tells how the text was understood. */
#include "search/match/query.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/put.h"
#include "search/match/typed.h"

enum { READING_MAX = 600 }; /* bytes */

typedef struct parser {
    search_builder *b;
    cnk_lexer lexer;
    lexeme at;
    cnk_text name; /* within name:(…) */
    cnk_writer reading;
    bool excludes, limits_time, cut;
} parser;

static void advance(parser *p) { p->at = cnk_lexer_next(&p->lexer); }

static search_node *read_all(parser *p, bool outermost);

static search_node *read_group(parser *p) {
    const cnk_text outer = p->name;
    if (p->at.name.p) p->name = p->at.name;
    advance(p);
    cnk_put(&p->reading, "(");
    search_node *node = read_all(p, false);
    cnk_put(&p->reading, ")");
    p->name = outer;
    advance(p);
    return node;
}

/* Gives a part the name of its group, as in amount:(5 OR >9). */
static void inherit(lexeme *x, cnk_text name) {
    const cnk_text v = x->value;
    x->name = name;
    x->apart = true;
    if (x->quoted || v.len < 2 || (v.p[0] != '<' && v.p[0] != '>')) return;
    x->sign = (cnk_text){v.p, v.p[1] == '=' ? 2 : 1};
    x->value = (cnk_text){v.p + x->sign.len, v.len - x->sign.len};
}

static search_node *read_part(parser *p) {
    if (p->name.p && !p->at.name.p) inherit(&p->at, p->name);
    search_node *node = cnk_typed_part(p->b, &p->at, &p->reading);
    p->limits_time |= node && node->type == NODE_LEAF; /* all other parts have several meanings */
    advance(p);
    return node;
}

/* `joint` comes before it in the reading. NULL: it has nothing to look for, as a dash between words. */
static search_node *read_one(parser *p, const char *joint) {
    const size_t before = p->reading.len;
    bool without = false;
    for (; p->at.kind == LEXEME_NOT; advance(p)) without = !without;
    if (cnk_text_is(p->at.sign, "!=")) {
        without = !without;
        p->at.sign.len = 0;
    }
    const bool pair = without && p->at.kind == LEXEME_VALUE && p->at.name.p;
    cnk_put(&p->reading, joint);
    cnk_put(&p->reading, pair ? "not (" : without ? "not " : "");
    search_node *node = p->at.kind == LEXEME_OPEN ? read_group(p) : p->at.kind == LEXEME_VALUE ? read_part(p) : NULL;
    cnk_put(&p->reading, pair ? ")" : "");
    if (!node) p->reading.len = before;
    p->excludes |= without;
    return without ? cnk_search_not(p->b, node) : node;
}

static search_node *read_either(parser *p, const char *joint) {
    search_node *first = read_one(p, joint);
    if (p->at.kind != LEXEME_OR) return first;
    search_node *some = cnk_search_some(p->b, 1);
    cnk_search_add(some, first);
    while (some && p->at.kind == LEXEME_OR && !p->b->error) {
        advance(p);
        cnk_search_add(some, read_one(p, some->count > 0 ? " or " : joint));
    }
    return some && some->count > 0 ? some : NULL;
}

/* A pasted record may need more conditions than a query can have. Its beginning finds it as well. */
static search_node *read_all(parser *p, bool outermost) {
    search_node *all = cnk_search_some(p->b, 0);
    while (all && p->at.kind != LEXEME_END && p->at.kind != LEXEME_CLOSE && !p->b->error) {
        p->cut =
            outermost && all->count > 0 && p->b->query->leaf_count > CNK_QUERY_LEAVES_MAX - 4 * CNK_TYPED_LEAVES_MAX;
        if (p->cut) break;
        cnk_search_add(all, read_either(p, all->count > 0 ? ", " : ""));
    }
    return all && all->count > 0 ? cnk_search_all(p->b, all) : NULL;
}

/* The page shows a binary key in hexadecimal, as "0a ff 10", up to 20 bytes. NULL: the text is no such key. */
static search_node *binary_key(parser *p, cnk_text text) {
    uint8_t bytes[20];
    const cnk_text key = {(const char *)bytes, (text.len + 1) / 3};
    if (text.len % 3 != 2 || key.len < 2 || key.len > sizeof bytes) return NULL;
    for (size_t i = 0; i < key.len; i++) {
        const char digits[] = {text.p[3 * i], text.p[3 * i + 1], '\0'};
        if (strspn(digits, "0123456789abcdef") != 2 || (i > 0 && text.p[3 * i - 1] != ' ')) return NULL;
        bytes[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    if (key.len < sizeof bytes && cnk_text_is_plain(key)) return NULL;
    cnk_put(&p->reading, "; or the bytes of a key");
    return cnk_search_exact(p->b, key.len < sizeof bytes ? LEAF_EXACT : LEAF_PREFIX,
                            &(search_field){.part = PART_KEY, .whole = true}, &key, 1, false);
}

/* Adds the meanings of the whole text. "404 NOT FOUND" and "ls -la" may have been copied from a record, and must not exclude it. */
static search_node *or_whole(parser *p, search_node *node, cnk_text text) {
    while (cnk_is_blank(text.p[text.len - 1])) text.len--;
    const bool coloured = memchr(text.p, '\033', text.len); /* a part may end within a terminal's sequence */
    const bool literal = !node || (!p->limits_time && (coloured || (p->excludes && cnk_words_count(text) > 1)));
    search_node *other = literal ? cnk_typed_literal(p->b, text) : binary_key(p, text);
    if (!node) cnk_put(&p->reading, other ? "the text as it is" : "no word");
    if (!other) return node;
    search_node *some = cnk_search_best(p->b);
    cnk_search_add(some, node);
    cnk_search_add(some, other);
    return some;
}

static void keep_reading(parser *p) {
    cnk_writer *w = &p->reading;
    if (w->len > READING_MAX) {
        for (w->len = READING_MAX; w->len > 0 && (w->data[w->len] & 0xc0) == 0x80;) w->len--;
        cnk_put(w, "…");
    }
    if (p->cut)
        cnk_putf(w, "; the text is too long, and only its first %td bytes count",
                 p->lexer.p - p->lexer.begin - (ptrdiff_t)p->at.all.len);
    if (w->error && !p->b->error) p->b->error = CHRONIK_ENOMEM;
    p->b->query->reading = cnk_search_keep(p->b, (cnk_text){(const char *)w->data, w->len}, false);
    cnk_writer_free(w);
}

search_node *cnk_search_plain(search_builder *b, cnk_text text) {
    parser p = {.b = b, .lexer = cnk_lexer_of(text)};
    text = (cnk_text){p.lexer.begin, (size_t)(p.lexer.end - p.lexer.begin)};
    if (text.len == 0) return cnk_search_some(b, 0);
    cnk_writer_growing(&p.reading, 0);
    if (b->query->reading.len > 0) { /* of another clause */
        cnk_write_bytes(&p.reading, b->query->reading.p, b->query->reading.len);
        cnk_put(&p.reading, "; ");
    }
    advance(&p);
    search_node *node = or_whole(&p, read_all(&p, true), text);
    keep_reading(&p);
    return b->error ? NULL : node ? node : cnk_search_some(b, 1);
}
