/* query_string and simple_query_string.
 *
 * query_string is Lucene's classic syntax: words, "phrases", field:word, field:(a b), AND OR NOT && || ! + -, parentheses, * and ?, [a TO b},
 * >=5, \ before what shall be text. As there, AND makes both of its sides necessary, and OR does not bind weaker than it: parentheses
 * say what is meant.
 *
 * simple_query_string has +, |, -, quotes, * at a word's end and parentheses, read from left to right; what makes no sense is text. */
#include "search/match/query.h"

#include <string.h>

#include "search/match/dotted.h"

typedef struct parser {
    search_builder *b;
    const char *p, *end;
    search_syntax how; /* `fields` changes within field:(…) */
} parser;

static void skip_blanks(parser *q) {
    while (q->p < q->end && cnk_is_blank(*q->p)) q->p++;
}

static bool take(parser *q, const char *text) {
    const size_t len = strlen(text);
    if ((size_t)(q->end - q->p) < len || memcmp(q->p, text, len) != 0) return false;
    q->p += len;
    return true;
}

/* A word of the language's own: a blank, a parenthesis or the end follows. */
static bool take_word(parser *q, const char *text) {
    const char *from = q->p;
    if (take(q, text) && (q->p == q->end || cnk_is_blank(*q->p) || *q->p == '(')) return true;
    q->p = from;
    return false;
}

/* In one of the fields. open: the text ends in a *. */
static search_node *text_in(parser *q, cnk_text text, bool open) {
    search_words how = {.phrase = true, .open = open};
    search_node *some = cnk_search_best(q->b);
    if (q->how.zone.p && !cnk_search_zone(q->b, q->how.zone, &how.zone)) return NULL;
    text.len -= open;
    for (size_t i = 0; some && i < q->how.field_count; i++)
        cnk_search_add(some, cnk_search_value(q->b, &q->how.fields[i], text, &how));
    return q->b->error ? NULL : some;
}

/* Without quotes, Elasticsearch takes the text's words one by one. Before a * it takes the text as one word, with its punctuation. */
static search_node *unquoted_in(parser *q, cnk_text text, bool open) {
    const uint8_t *p = (const uint8_t *)text.p;
    cnk_text first = {NULL, 0};
    (void)cnk_dotted_next(&p, p + text.len, &first);

    const bool differs = open ? first.len + 1 < text.len : cnk_dotted_count(text) > 1;
    for (size_t i = 0; differs && i < q->how.field_count; i++)
        if (!q->how.fields[i].whole) cnk_search_differs(q->b, DIFFERS_IN_WORDS);
    return text_in(q, text, open);
}

static search_node *glob_in(parser *q, cnk_text text) {
    search_node *some = cnk_search_best(q->b);
    for (const search_field *f = q->how.fields; some && f < q->how.fields + q->how.field_count; f++) {
        cnk_search_add(some, cnk_search_exact(q->b, LEAF_GLOB, f, &text, 1, !f->whole));
    }
    return q->b->error ? NULL : some;
}

/* ---- query_string ------------------------------------------------------------------------------------------------- */

typedef struct word {
    cnk_text text; /* without backslashes */
    bool wild;     /* has * or ? that stand for others */
    bool open;     /* one * at its end, and no other */
} word;

/* As far as the word goes, which may be nowhere. */
static word read_word(parser *q) {
    const char *from = q->p;
    size_t len = 0, stars = 0;
    char *to = cnk_arena_alloc(&q->b->query->arena, (size_t)(q->end - from) + 1);
    word w = {{"", 0}, false, false};
    if (!to) {
        cnk_search_refuse(q->b, "the query is too long");
        return w;
    }
    for (; q->p < q->end && !cnk_is_blank(*q->p) && !strchr("()[]{}\":^~", *q->p); q->p++) {
        if (*q->p == '\\' && q->p + 1 < q->end) {
            to[len++] = *++q->p;
            w.open = false;
            continue;
        }
        stars += *q->p == '*' || *q->p == '?';
        w.open = *q->p == '*';
        to[len++] = *q->p;
    }
    w.text = (cnk_text){to, len};
    w.wild = stars > 0;
    w.open = w.open && stars == 1;
    return w;
}

/* ^2.5 is a boost; ~ is not offered. */
static bool read_tail(parser *q, search_node *node) {
    if (q->p < q->end && *q->p == '~') {
        cnk_search_refuse(q->b, "query_string: fuzzy words and loose phrases (~) are not offered");
        return false;
    }
    if (!take(q, "^")) return true;
    const char *from = q->p;
    while (q->p < q->end && ((*q->p >= '0' && *q->p <= '9') || *q->p == '.')) q->p++;
    return q->p == from || cnk_search_boost(q->b, node, (cnk_text){from, (size_t)(q->p - from)});
}

static cnk_text read_quoted(parser *q) { /* behind the first quote */
    const char *from = q->p;
    while (q->p < q->end && *q->p != '"') q->p += *q->p == '\\' && q->p + 1 < q->end ? 2 : 1;
    const cnk_text text = {from, (size_t)(q->p - from)};
    if (!take(q, "\"")) cnk_search_refuse(q->b, "query_string: a quote is not closed");
    return text;
}

/* A whole value is compared without the backslashes. */
static search_node *quoted_in(parser *q) {
    const cnk_text text = read_quoted(q);
    char *plain = q->how.fields[0].whole ? cnk_search_take(q->b, text.len + 1) : NULL;
    size_t len = 0;
    for (size_t i = 0; plain && i < text.len; i++) plain[len++] = text.p[i += text.p[i] == '\\' && i + 1 < text.len];
    return text_in(q, plain ? (cnk_text){plain, len} : text, false);
}

static search_node *range_in(parser *q, search_limits *limits) {
    search_node *some = cnk_search_best(q->b);
    limits->zone = q->how.zone;
    limits->lenient = q->how.lenient;
    limits->fold = true;
    for (size_t i = 0; some && i < q->how.field_count; i++)
        cnk_search_add(some, cnk_search_range(q->b, &q->how.fields[i], limits));
    return q->b->error ? NULL : some;
}

/* A bound of a range: quoted, or up to a blank or bracket. */
static cnk_text read_bound(parser *q) {
    skip_blanks(q);
    if (take(q, "\"")) return read_quoted(q);
    const char *from = q->p;
    while (q->p < q->end && !cnk_is_blank(*q->p) && *q->p != ']' && *q->p != '}') q->p++;
    const cnk_text text = {from, (size_t)(q->p - from)};
    return text.len == 1 && *from == '*' ? (cnk_text){NULL, 0} : text;
}

static search_node *read_range(parser *q, bool inclusive) { /* behind the bracket */
    search_limits l = {0};
    const cnk_text low = read_bound(q);
    skip_blanks(q);
    if (!take_word(q, "TO")) return cnk_search_refuse(q->b, "query_string: a range is [from TO to]");
    const cnk_text high = read_bound(q);
    skip_blanks(q);
    *(inclusive ? &l.from : &l.above) = low;
    if (take(q, "]"))
        l.to = high;
    else if (take(q, "}"))
        l.below = high;
    else
        return cnk_search_refuse(q->b, "query_string: a range ends with ] or }");
    return range_in(q, &l);
}

static search_node *read_compared(parser *q) { /* >=5 */
    search_limits l = {0};
    cnk_text *to = take(q, ">=") ? &l.from : take(q, "<=") ? &l.to : take(q, ">") ? &l.above : &l.below;
    if (to == &l.below) take(q, "<");
    *to = read_bound(q);
    if (to->len == 0) return cnk_search_refuse(q->b, "query_string: there is nothing behind < or >");
    if (to->p[to->len - 1] == ')') { /* it closes what is around */
        to->len--;
        q->p--;
    }
    return range_in(q, &l);
}

static search_node *read_query(parser *q, bool inner);

static search_node *refuse_expression(const parser *q) {
    return cnk_search_refuse(q->b, "query_string: regular expressions are not offered; put text with a / in quotes");
}

/* /jo.n/ is a regular expression; /api/carts is a path. */
static bool is_expression(const parser *q) {
    if (q->p == q->end || *q->p != '/') return false;
    const char *p = q->p + 1;
    while (p < q->end && *p != '/') p += *p == '\\' && p + 1 < q->end ? 2 : 1;
    return p < q->end && (p + 1 == q->end || cnk_is_blank(p[1]) || p[1] == ')' || p[1] == '^');
}

static search_node *read_in_field(parser *q, cnk_text name) {
    search_field field;
    skip_blanks(q);
    if (cnk_text_is(name, "_exists_")) return cnk_search_exists_named(q->b, read_word(q).text);
    if (name.len == 3 && memcmp(name.p, "_id", 3) == 0) {
        const word id = take(q, "\"") ? (word){.text = read_quoted(q)} : read_word(q);
        if (q->b->documents && id.wild && cnk_text_is(id.text, "*")) return cnk_search_some(q->b, 0);
        if (id.text.len == 0 || (q->b->documents && (id.wild || strchr("<>", id.text.p[0]))))
            return cnk_search_refuse(q->b, "query_string: _id takes one id");
        return cnk_search_ids(q->b, &id.text, 1);
    }
    if (is_expression(q)) return refuse_expression(q);
    if (!cnk_search_field_read(q->b, name, &field)) return NULL;
    parser inside = *q;
    inside.how.fields = &field;
    inside.how.field_count = 1;
    search_node *node = NULL;
    if (take(&inside, "(")) {
        node = read_query(&inside, true);
    } else if (take(&inside, "\"")) {
        node = quoted_in(&inside);
    } else if (take(&inside, "[")) {
        node = read_range(&inside, true);
    } else if (take(&inside, "{")) {
        node = read_range(&inside, false);
    } else if (inside.p < inside.end && (*inside.p == '<' || *inside.p == '>')) {
        node = read_compared(&inside);
    } else {
        const word w = read_word(&inside);
        if (w.text.len == 0) return cnk_search_refuse(q->b, "query_string: there is nothing behind the field");
        node = w.wild && w.text.len == 1 ? cnk_search_exists(q->b, &field)
               : w.wild && !w.open       ? glob_in(&inside, w.text)
                                         : unquoted_in(&inside, w.text, w.open);
    }
    q->p = inside.p;
    return node;
}

static search_node *read_clause(parser *q) {
    if (take(q, "(")) return read_query(q, true);
    if (take(q, "\"")) return quoted_in(q);
    if (*q->p == '/') return refuse_expression(q);
    if ((*q->p == '<' || *q->p == '>') && q->how.fields[0].part != PART_ANY)
        return read_compared(q); /* amount:(>5 AND <9) */
    if (take(q, "[")) return read_range(q, true);
    if (take(q, "{")) return read_range(q, false);
    const word w = read_word(q);
    if (w.text.len == 0) return cnk_search_refuse(q->b, "query_string: '%c' is not expected here", *q->p);
    const char *behind = q->p;
    skip_blanks(q);
    if (take(q, ":")) return read_in_field(q, w.text);
    q->p = behind;
    if (w.wild && w.text.len == 1) return cnk_search_some(q->b, 0);
    if (w.wild && !w.open) return glob_in(q, w.text);
    return unquoted_in(q, w.text, w.open);
}

/* Passes a word that is only text, and that no operator binds. */
static bool take_bare_word(parser *q) {
    parser at = *q;
    skip_blanks(&at);
    const char *from = at.p;
    if (at.p == at.end || strchr("+-!/<>&|", *at.p) || take_word(&at, "NOT")) return false;
    while (at.p < at.end && !cnk_is_blank(*at.p) && !strchr("()[]{}\":^~*?\\", *at.p)) at.p++;
    const char *to = at.p;
    if (to == from || (to < at.end && !cnk_is_blank(*to) && *to != ')')) return false;
    skip_blanks(&at);
    if (take(&at, ":") || take_word(&at, "AND") || take_word(&at, "OR") || take(&at, "&&") || take(&at, "||"))
        return false;
    q->p = to;
    return true;
}

/* Below /_documents, several such words are one text for each field. That matters for a whole value, and where all words are needed
 * in one of several fields. NULL without an error: it does not matter, or there are no such words. */
static search_node *read_run(parser *q) {
    const search_words how = {.all = q->how.all};
    const char *from = q->p;
    bool matters = q->how.all && q->how.field_count > 1;
    size_t words = 0;
    for (size_t i = 0; i < q->how.field_count; i++) matters |= q->how.fields[i].whole;
    while (matters && q->b->documents && take_bare_word(q)) words++;
    if (words < 2) {
        q->p = from;
        return NULL;
    }
    const cnk_text text = {from, (size_t)(q->p - from)};
    search_node *some = cnk_search_best(q->b);
    for (size_t i = 0; i < q->how.field_count; i++)
        cnk_search_add(some, cnk_search_value(q->b, &q->how.fields[i], text, &how));
    return q->b->error ? NULL : some;
}

enum { CLAUSE_MAY, CLAUSE_MUST, CLAUSE_NOT };

/* Up to the end or, inside, to the parenthesis. */
static search_node *read_query(parser *q, bool inner) {
    search_builder *b = q->b;
    search_node *all = cnk_search_some(b, 0), *may = cnk_search_some(b, 0), *last = NULL;
    int last_kind = CLAUSE_MAY;
    if (++b->depth > CNK_QUERY_DEPTH_MAX)
        return cnk_search_refuse(b, "parentheses are nested up to %d deep", CNK_QUERY_DEPTH_MAX);
    for (;;) {
        skip_blanks(q);
        if (b->error || q->p == q->end || (inner && *q->p == ')')) break;
        const char *begin = q->p;
        const bool both = last && (take_word(q, "AND") || take(q, "&&"));
        const bool either = last && !both && (take_word(q, "OR") || take(q, "||"));
        skip_blanks(q);
        if (q->p == q->end || *q->p == ')')
            return cnk_search_refuse(b, "query_string: something is missing at the end");
        if (last && !both && !either && q->how.all && q->how.fields[0].part == PART_ANY &&
            take_bare_word((parser[]){*q}))
            cnk_search_differs(b, DIFFERS_IN_SEVERAL_FIELDS);
        int kind = both || (q->how.all && !either) ? CLAUSE_MUST : CLAUSE_MAY;
        if (take(q, "+")) kind = CLAUSE_MUST;
        if (take(q, "-") || take(q, "!") || take_word(q, "NOT")) kind = CLAUSE_NOT;
        skip_blanks(q);
        if (last && last_kind != CLAUSE_NOT) { /* the conjunction says what the one before it is */
            if (both) last_kind = CLAUSE_MUST;
            if (either && q->how.all) last_kind = CLAUSE_MAY;
        }
        if (last)
            cnk_search_add(last_kind == CLAUSE_MAY ? may : all,
                           last_kind == CLAUSE_NOT ? cnk_search_not(b, last) : last);
        if (q->p == q->end) return cnk_search_refuse(b, "query_string: something is missing at the end");
        last = q->p == begin ? read_run(q) : NULL;
        if (!last && !b->error) last = read_clause(q);
        last_kind = kind;
        if (!last || !read_tail(q, last)) return NULL;
    }
    if (inner && !take(q, ")")) return cnk_search_refuse(b, "query_string: a parenthesis is not closed");
    if (last)
        cnk_search_add(last_kind == CLAUSE_MAY ? may : all, last_kind == CLAUSE_NOT ? cnk_search_not(b, last) : last);
    b->depth--;
    if (b->error || !all || !may) return NULL;
    /* Beside what has to match, the others change scores alone. */
    bool must = false;
    for (const search_node *n = all->first; n; n = n->next) must |= n->type != NODE_NOT;
    may->least = !must;
    if (may->count > 0) cnk_search_add(all, may);
    return all->count > 0 ? cnk_search_all(b, all) : cnk_search_some(b, 1);
}

/* ---- simple_query_string ------------------------------------------------------------------------------------------ */

static search_node *read_simple(parser *q, unsigned depth);

/* NULL: there is no word in it, or an error. */
static search_node *simple_clause(parser *q, unsigned depth) {
    const char *from = q->p;
    if (*q->p == '(' && depth < CNK_QUERY_DEPTH_MAX) {
        q->p++;
        search_node *node = read_simple(q, depth + 1);
        take(q, ")");
        return node;
    }
    const char *quote = *q->p == '"' ? memchr(q->p + 1, '"', (size_t)(q->end - q->p) - 1) : NULL;
    if (quote) {
        q->p = quote + 1;
        return text_in(q, (cnk_text){from + 1, (size_t)(quote - from) - 1}, false);
    }
    while (q->p < q->end && !cnk_is_blank(*q->p) && !strchr("|()", *q->p) && (q->p == from || !strchr("+\"", *q->p)))
        q->p++;
    if (q->p == from) q->p++;
    const cnk_text text = {from, (size_t)(q->p - from)};
    const uint8_t *at = (const uint8_t *)from;
    cnk_text first;
    if (!cnk_word_next(&at, (const uint8_t *)q->p, &first)) return NULL;
    return unquoted_in(q, text, text.p[text.len - 1] == '*');
}

/* One behind the other; where + and | change, what has been read so far becomes one side. */
static search_node *read_simple(parser *q, unsigned depth) {
    search_builder *b = q->b;
    search_node *some = cnk_search_some(b, 1);
    bool all = q->how.all, wanted = all;
    while (some && !b->error) {
        skip_blanks(q);
        if (q->p == q->end || (depth > 0 && *q->p == ')')) break;
        if (*q->p == '+' || *q->p == '|') {
            wanted = *q->p++ == '+';
            continue;
        }
        const bool without = *q->p == '-' && q->p + 1 < q->end && !cnk_is_blank(q->p[1]);
        q->p += without;
        search_node *node = simple_clause(q, depth);
        if (without) node = cnk_search_not(b, node);
        if (!node) continue;
        if (some->count > 1 && wanted != all) {
            search_node *outer = cnk_search_some(b, 1);
            cnk_search_add(outer, all ? cnk_search_all(b, some) : some);
            some = outer;
        }
        all = wanted;
        wanted = q->how.all;
        cnk_search_add(some, node);
    }
    return some && some->count > 0 && all ? cnk_search_all(b, some) : some;
}

static bool is_star(parser q) {
    skip_blanks(&q);
    if (!take(&q, "*")) return false;
    skip_blanks(&q);
    return q.p == q.end;
}

search_node *cnk_search_string(search_builder *b, cnk_text text, const search_syntax *syntax) {
    parser q = {.b = b, .p = text.p, .end = text.p + text.len, .how = *syntax};
    if (syntax->syntax == CNK_QUERY_SIMPLE && b->documents && is_star(q)) return cnk_search_some(b, 0);
    return syntax->syntax == CNK_QUERY_SIMPLE ? read_simple(&q, 0) : read_query(&q, false);
}
