/* A part may have several meanings, and then any of them counts: topic:billing names the record's topic, a field of JSON, or two words of a text. */
#include "search/match/typed.h"

#include <string.h>

#include "platform/base/put.h"
#include "search/match/date.h"

enum { SAID_MAX = 80 }; /* bytes of a name or a value in the reading */

static const search_field any = {.part = PART_ANY};

typedef struct part {
    search_builder *b;
    const lexeme *x;
    cnk_writer *reading;
    search_node *meanings;
    cnk_text name;
    search_field fields[2]; /* that the name may mean */
    size_t field_count;
} part;

/* ---- texts ---------------------------------------------------------------------------------------------------------- */

static cnk_text inner(cnk_text text, size_t before, size_t behind) {
    return (cnk_text){text.p + before, text.len - before - behind};
}

static bool is_enclosed(cnk_text text, char first, char last) {
    return text.len > 2 && text.p[0] == first && text.p[text.len - 1] == last;
}

/* A \u without its digits grows by a byte. */
static cnk_text unescaped(search_builder *b, cnk_text text) {
    uint8_t *copy = memchr(text.p, '\\', text.len) ? cnk_search_take(b, 2 * text.len) : NULL;
    return copy ? (cnk_text){(const char *)copy, cnk_json_unescape(text, copy)} : text;
}

static void say(const part *p, const char *before, cnk_text text, const char *behind) {
    size_t len = text.len < SAID_MAX ? text.len : SAID_MAX;
    while (len > 0 && len < text.len && (text.p[len] & 0xc0) == 0x80) len--;
    cnk_put(p->reading, before);
    cnk_write_bytes(p->reading, text.p, len);
    cnk_put(p->reading, len < text.len ? "…" : "");
    cnk_put(p->reading, behind);
}

/* A backslash may be one, or begin an escape of JSON. */
static search_node *words(search_builder *b, const search_field *field, cnk_text text, bool open, size_t label) {
    const search_words how = {.phrase = true, .open = open, .label = label};
    const cnk_text other = unescaped(b, text);
    if (other.p == text.p) return cnk_search_text(b, field, text, &how);
    search_node *some = cnk_search_best(b);
    cnk_search_add(some, cnk_search_text(b, field, text, &how));
    cnk_search_add(some, cnk_search_text(b, field, other, &how));
    return some;
}

static search_node *both(search_builder *b, search_node *first, search_node *second) {
    search_node *all = cnk_search_some(b, 0);
    cnk_search_add(all, first);
    cnk_search_add(all, second);
    return cnk_search_all(b, all);
}

/* The words let the index name the few records that the text is compared with. */
search_node *cnk_typed_literal(search_builder *b, cnk_text text) {
    const cnk_text texts[] = {text, unescaped(b, text)};
    if (cnk_words_count(text) == 0) return NULL;
    search_node *phrase = cnk_search_best(b);
    cnk_search_add(phrase, words(b, &any, text, false, 0));
    if (cnk_words_count(text) > 1) cnk_search_add(phrase, cnk_search_name(b, text, false, 0));
    return both(b, phrase, cnk_search_exact(b, LEAF_CONTAINS, &any, texts, texts[1].p == text.p ? 1 : 2, false));
}

/* ---- fields --------------------------------------------------------------------------------------------------------- */

static void find_fields(part *p, cnk_text name) {
    search_builder *b = p->b;
    const unsigned shadowed = b->query->shadowed;
    search_field *own = &p->fields[1];
    p->name = name;
    p->fields[0] = (search_field){.part = PART_VALUE, .path = cnk_search_keep(b, name, false), .reach = REACH_SUFFIX};
    p->field_count = 1;
    if (name.len == 0 || name.len >= sizeof((cnk_matcher *)0)->path) {
        p->fields[0] = any;
    } else if (!memchr(name.p, '*', name.len) && cnk_search_field_read(b, name, own)) {
        const bool same = own->part == PART_VALUE && own->reach == REACH_PATH && own->path.len == name.len;
        p->field_count += !same && !(p->x->quoted_name && cnk_text_is(name, "value"));
    }
    b->query->shadowed = shadowed; /* both meanings count here */
}

static void add_exact(const part *p, search_kind kind, cnk_text text, bool fold) {
    for (size_t i = 0; i < p->field_count; i++)
        cnk_search_add(p->meanings, cnk_search_exact(p->b, kind, &p->fields[i], &text, 1, fold));
}

static void add_exists(const part *p) {
    for (size_t i = 0; i < p->field_count; i++) cnk_search_add(p->meanings, cnk_search_exists(p->b, &p->fields[i]));
    say(p, "has the field ", p->name, "");
}

/* ---- ranges --------------------------------------------------------------------------------------------------------- */

static bool is_time(const part *p, cnk_text text) {
    int64_t ms;
    return !text.p || cnk_date_read(text, &(cnk_date_rules){.now_ms = p->b->now_ms, .math = true}, &ms);
}

static bool is_address(cnk_text text) { return !text.p || cnk_ip_read(text, (uint8_t[IP_BYTES]){0}); }

static bool is_number(cnk_text text) {
    cnk_decimal number;
    return !text.p || cnk_decimal_read(text, &number);
}

static cnk_text bound(cnk_text text) { return text.len == 0 || cnk_text_is(text, "*") ? (cnk_text){NULL, 0} : text; }

/* >5, 5..9, 5.., [5 TO 9]; none is set if the part is no range. */
static search_limits limits_of(const lexeme *x) {
    search_limits l = {0};
    if (cnk_text_is(x->sign, ">")) l.above = x->value;
    if (cnk_text_is(x->sign, ">=")) l.from = x->value;
    if (cnk_text_is(x->sign, "<")) l.below = x->value;
    if (cnk_text_is(x->sign, "<=")) l.to = x->value;
    if (x->sign.len > 0 || x->quoted) return l;
    const bool brackets = is_enclosed(x->value, '[', ']');
    const cnk_text text = inner(x->value, brackets, brackets), mark = cnk_text_of(brackets ? " TO " : "..");
    const char *at = memmem(text.p, text.len, mark.p, mark.len);
    if (at) l.from = bound((cnk_text){text.p, (size_t)(at - text.p)});
    if (at) l.to = bound(inner(text, (size_t)(at - text.p) + mark.len, 0));
    return l;
}

/* Texts are compared only behind a colon, as in name:>m, since <b>bold is no comparison. */
static bool add_range(const part *p) {
    const search_limits l = limits_of(p->x);
    const cnk_text low = l.above.p ? l.above : l.from, high = l.below.p ? l.below : l.to;
    const bool times = is_time(p, low) && is_time(p, high), numbers = is_number(low) && is_number(high);
    const bool texts = p->x->sign.len > 0 && p->x->sign.p[-1] == ':' && !cnk_date_is_meant(p->x->value);
    if ((!low.p && !high.p) || !(times || numbers || texts || (is_address(low) && is_address(high)))) return false;
    for (size_t i = 0; i < p->field_count; i++)
        if (times || p->fields[i].part != PART_TIMESTAMP)
            cnk_search_add(p->meanings, cnk_search_range(p->b, &p->fields[i], &l));
    say(p, "", p->name, "");
    if (low.p) say(p, l.from.p ? " from " : numbers ? " above " : " after ", low, "");
    if (high.p) say(p, l.to.p ? " up to " : numbers ? " below " : " before ", high, "");
    return true;
}

static bool is_keyword(const lexeme *x, const char *word) {
    return x->name.p && !x->apart && x->sign.len == 0 && x->all.len > strlen(word) &&
           memcmp(x->all.p, word, strlen(word)) == 0;
}

/* since:2h, until:2026-12-24. These have one meaning, so that a search can skip other times. NULL: it is neither. */
static search_node *time_limit(const part *p) {
    const lexeme *x = p->x;
    const bool since = is_keyword(x, "since:");
    char ago[32] = "now-";
    if (!since && !is_keyword(x, "until:")) return NULL;
    if (x->value.len < sizeof ago - 4) memcpy(ago + 4, x->value.p, x->value.len);
    const cnk_text time = is_time(p, x->value) ? x->value : cnk_text_of(ago);
    if (!is_time(p, time)) return NULL;
    const search_limits limits = since ? (search_limits){.from = time} : (search_limits){.to = time};
    say(p, since ? "since " : "until ", x->value, time.p == ago ? " ago" : "");
    return cnk_search_range(p->b, &(search_field){.part = PART_TIMESTAMP}, &limits);
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

/* TOPIC/PARTITION/OFFSET, also at the end of the page's link; NULL: it is none. */
static search_node *at_place(search_builder *b, cnk_text text) {
    static const search_field topics = {.part = PART_TOPIC, .whole = true};
    const char *link = memmem(text.p, text.len, "#/", 2);
    if (link) text = inner(text, (size_t)(link + 2 - text.p), 0);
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

static bool is_open(const lexeme *x) {
    return x->value.len > 1 && x->value.p[x->value.len - 1] == '*' && !(x->quoted && (x->quoted_name || !x->name.p));
}

static bool add_contains(const part *p) {
    if (p->x->quoted || !is_enclosed(p->x->value, '*', '*')) return false;
    cnk_text text = inner(p->x->value, 1, 1);
    if (is_enclosed(text, '"', '"')) text = inner(text, 1, 1);
    for (size_t i = 0; i < p->field_count; i++)
        cnk_search_add(p->meanings, cnk_search_contains(p->b, &p->fields[i], text));
    say(p, "", p->name, p->name.len > 0 ? " " : "");
    say(p, "contains “", text, "”");
    return true;
}

/* 2026-12-24 also finds 2026-12-24T18:30:00Z, although "24T18" is one word. */
static void add_times_of_day(const part *p) {
    const cnk_text day = p->x->value;
    if (p->x->quoted || day.len != strlen("2026-12-24") || !cnk_date_is_meant(day)) return;
    char *start = cnk_search_take(p->b, day.len + 1);
    if (!start) return;
    memcpy(start, day.p, day.len);
    start[day.len] = 'T';
    for (size_t i = 0; i < p->field_count; i++)
        cnk_search_add(p->meanings, words(p->b, &p->fields[i], (cnk_text){start, day.len + 1}, true, 0));
}

/* A network finds its addresses. Behind a name, a time of day and an address also find their other spellings. */
static search_node *or_equal(const part *p, const search_field *field, search_node *node) {
    const cnk_text value = p->x->value;
    const bool network = value.len > 0 && memchr(value.p, '/', value.len);
    const bool spelled = p->name.len > 0 && value.len > 0 && memchr(value.p, ':', value.len);
    return network || spelled ? cnk_search_or_equal(p->b, field, &value, 1, node) : node;
}

/* Returns whether the value is a pattern, such as dec*ed. */
static bool add_words(const part *p) {
    const lexeme *x = p->x;
    const bool pattern = !x->quoted && memchr(x->value.p, '*', x->value.len - 1);
    for (size_t i = 0; i < p->field_count; i++)
        cnk_search_add(p->meanings, or_equal(p, &p->fields[i], words(p->b, &p->fields[i], x->value, is_open(x), 0)));
    add_times_of_day(p);
    if (pattern) add_exact(p, LEAF_GLOB, x->value, true);
    if (!x->quoted && x->value.len >= 4 && memcmp(x->value.p, "null", 4) == 0 &&
        cnk_words_count(inner(x->value, 4, 0)) == 0)
        add_exact(p, LEAF_EMPTY, cnk_text_of("#null"), false);
    return pattern;
}

static void add_unnamed(const part *p) {
    const cnk_text text = p->x->value, plain = unescaped(p->b, text);
    if (add_contains(p) || cnk_words_count(plain) == 0) return;
    const bool pattern = add_words(p), open = is_open(p->x) && !pattern;
    search_node *place = at_place(p->b, text);
    cnk_search_add(p->meanings, place);
    cnk_search_add(p->meanings, cnk_search_name(p->b, plain, open, 0));
    say(p,
        place     ? "the message “"
        : pattern ? "a word like “"
        : open    ? "a word that begins with “"
                  : "“",
        inner(text, 0, open), "”");
}

/* The value has no word, so all of it is compared. */
static void add_wordless(const part *p, cnk_text value) {
    add_exact(p, LEAF_EXACT, value, false);
    if (value.p != p->x->value.p) add_exact(p, LEAF_EXACT, p->x->value, false);
    if (cnk_text_is(value, "[]")) add_exact(p, LEAF_EMPTY, cnk_text_of("#[]"), false);
    if (cnk_text_is(value, "{}")) add_exact(p, LEAF_EMPTY, cnk_text_of("#{}"), false);
    say(p, "", p->name, "");
    say(p, " is “", p->x->value, "”");
}

/* name:value. Returns the part's meaning as text. */
static search_node *add_pair(const part *p, cnk_text value) {
    const lexeme *x = p->x;
    const bool pattern = add_words(p), open = is_open(x) && !pattern;
    say(p, "", p->name, "");
    const char *verb = pattern ? " is like " : open ? " begins with " : " matches ";
    say(p, verb, inner(x->quoted ? value : x->value, 0, open), "");
    if (!x->apart && !x->quoted_name && !x->quoted) /* a name may have a colon, as aws:region */
        cnk_search_add(p->meanings, cnk_search_name(p->b, x->all, open, x->name.len));
    if (!x->apart) return words(p->b, &any, x->all, open, x->name.len + x->quoted_name);
    search_node *name = cnk_words_count(x->name) > 0 ? words(p->b, &any, x->name, false, 0) : NULL;
    return both(p->b, name, words(p->b, &any, x->value, open, 0));
}

static void add_named(part *p) {
    const lexeme *x = p->x;
    const cnk_text value = unescaped(p->b, x->value);
    const bool has = is_keyword(x, "has:"), hidden = cnk_text_is(value, "••••••"); /* as the page shows a secret */
    search_node *as_text = NULL;
    find_fields(p, has ? value : unescaped(p->b, x->name));
    if (has || hidden || (!x->quoted && cnk_text_is(value, "*"))) {
        add_exists(p);
    } else if (!add_range(p) && !add_contains(p)) {
        if (x->sign.len > 0) {
            say(p, "the text “", x->all, "”");
            as_text = words(p->b, &any, x->all, is_open(x), 0);
        } else if (cnk_words_count(value) == 0) {
            add_wordless(p, value);
        } else {
            as_text = add_pair(p, value);
        }
    }
    cnk_search_add(p->meanings, as_text ? as_text : cnk_typed_literal(p->b, x->all));
}

search_node *cnk_typed_part(search_builder *b, const lexeme *x, cnk_writer *reading) {
    part p = {b, x, reading, cnk_search_best(b), {"", 0}, {any}, 1};
    search_node *limit = time_limit(&p);
    if (limit || !p.meanings) return limit;
    if (x->name.p && cnk_words_count(x->all) > 0)
        add_named(&p);
    else
        add_unnamed(&p);
    return b->error || p.meanings->count == 0 ? NULL : p.meanings;
}
