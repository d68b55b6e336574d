/* Makes queries. Whatever the language, a condition is made here, so that it means the same everywhere. */
#include "search/match/query.h"

#include <stdarg.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "search/match/date_format.h"
#include "search/match/dotted.h"

enum { BOOST_MAX = 1000000000 };

#define TEXT(literal) ((cnk_text){literal, sizeof(literal) - 1})

search_node *cnk_search_refuse(search_builder *b, const char *format, ...) {
    char text[sizeof b->err->text];
    va_list args;
    if (b->error) return NULL; /* the first one counts */
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    b->error = cnk_error(b->err, CHRONIK_EINVAL, 0, "%s", text);
    return NULL;
}

void cnk_search_differs(search_builder *b, search_difference difference) {
    if (b->documents) atomic_fetch_or(&b->query->differences, (unsigned)difference);
}

void *cnk_search_take(search_builder *b, size_t size) {
    void *p = b->error ? NULL : cnk_arena_alloc(&b->query->arena, size);
    if (p) memset(p, 0, size);
    if (!p && !b->error) b->error = cnk_error(b->err, CHRONIK_ENOMEM, 0, "the query is too large, or memory is short");
    return p;
}

bool cnk_search_zone(search_builder *b, cnk_text name, const time_zone **ret_zone) {
    if (!b->error && !(b->zone && cnk_text_equal(name, b->zone_name))) {
        b->error = cnk_zone_load(name, &b->query->arena, b->err, &b->zone);
        b->zone_name = cnk_search_keep(b, name, false);
    }
    *ret_zone = b->zone;
    return !b->error;
}

/* ---- the tree ----------------------------------------------------------------------------------------------------- */

search_node *cnk_search_some(search_builder *b, uint32_t least) {
    search_node *node = cnk_search_take(b, sizeof *node);
    if (!node) return NULL;
    node->type = NODE_SOME;
    node->least = least;
    node->boost = 1;
    return node;
}

search_node *cnk_search_best(search_builder *b) {
    search_node *node = cnk_search_some(b, 1);
    if (node) node->scoring = SCORING_BEST;
    return node;
}

search_node *cnk_search_boost(search_builder *b, search_node *node, cnk_text factor) {
    double number;
    if (!node) return NULL;
    if (!factor.p || !cnk_number_read(factor, &number) || number < 0 || number > (int)BOOST_MAX)
        return cnk_search_refuse(b, "a boost is a number from 0 to %d", (int)BOOST_MAX);
    number *= (double)node->boost;
    node->boost = (float)(number < (int)BOOST_MAX ? number : (int)BOOST_MAX);
    return node;
}

void cnk_search_add(search_node *some, search_node *child) {
    if (!some || !child) return;
    if (some->last)
        some->last->next = child;
    else
        some->first = child;
    some->last = child;
    some->count++;
}

search_node *cnk_search_all(search_builder *b, search_node *some) {
    if (!some || b->error) return NULL;
    some->least = some->count;
    return some;
}

search_node *cnk_search_not(search_builder *b, search_node *child) {
    search_node *node = child ? cnk_search_take(b, sizeof *node) : NULL;
    if (!node) return NULL;
    node->type = NODE_NOT;
    node->first = child;
    b->query->negates = true;
    return node;
}

search_node *cnk_search_leaf(search_builder *b, search_kind kind, const search_field *field, search_leaf **ret) {
    if (b->query->leaf_count == CNK_QUERY_LEAVES_MAX)
        return cnk_search_refuse(b, "a query has up to %d conditions", CNK_QUERY_LEAVES_MAX);
    search_node *node = cnk_search_take(b, sizeof *node);
    search_leaf *leaf = cnk_search_take(b, sizeof *leaf);
    if (!node || !leaf) return NULL;
    leaf->kind = kind;
    if (field) leaf->field = *field;
    if (b->documents && !leaf->field.whole && kind != LEAF_CONTAINS) leaf->differences = &b->query->differences;
    node->boost = field && field->boost > 0 ? field->boost : 1;
    node->leaf = b->query->leaf_count;
    b->query->leaves[b->query->leaf_count++] = leaf;
    const bool has_one_part = leaf->field.reach == REACH_PATH || leaf->field.reach == REACH_ROOT;
    b->query->parts |= 1u << (has_one_part ? leaf->field.part : PART_ANY);
    *ret = leaf;
    return node;
}

cnk_text cnk_search_keep(search_builder *b, cnk_text text, bool fold) {
    char *p = cnk_search_take(b, text.len + 1);
    if (!p) return (cnk_text){"", 0};
    if (fold) return (cnk_text){p, cnk_text_fold(text, (uint8_t *)p)};
    if (text.len) memcpy(p, text.p, text.len);
    return (cnk_text){p, text.len};
}

/* ---- fields ------------------------------------------------------------------------------------------------------- */

static bool begins(cnk_text text, const char *with) {
    return text.len >= strlen(with) && memcmp(text.p, with, strlen(with)) == 0;
}

static cnk_text behind(cnk_text text, size_t len) { return (cnk_text){text.p + len, text.len - len}; }

static const struct {
    const char *name;
    search_part part;
    bool paths;
} rows[] = {{"key", PART_KEY, true},
            {"value", PART_VALUE, true},
            {"headers", PART_HEADER, true},
            {"topic", PART_TOPIC, false},
            {"partition", PART_PARTITION, false},
            {"offset", PART_OFFSET, false},
            {"timestamp", PART_TIMESTAMP, false},
            {"_index", PART_TOPIC, false},
            {"_all", PART_ANY, false},
            {"_value", PART_ANY, false},
            {"*", PART_ANY, false}};
enum { ROWS = sizeof rows / sizeof rows[0] };

/* An @ or a _ may stand before the row's name. *ret_rest is empty, or a point and a path. */
static bool names_row(cnk_text name, size_t i, cnk_text *ret_rest) {
    const size_t mark = name.len > 0 && (name.p[0] == '@' || name.p[0] == '_') && rows[i].name[0] != '_';
    if (!begins(behind(name, mark), rows[i].name)) return false;
    *ret_rest = behind(name, mark + strlen(rows[i].name));
    return ret_rest->len == 0 || (rows[i].paths && ret_rest->p[0] == '.' && ret_rest->len > 1);
}

bool cnk_query_is_reserved(cnk_text path) {
    cnk_text rest;
    for (size_t i = 0; i < ROWS; i++)
        if (names_row(path, i, &rest)) return true;
    return false;
}

const char *cnk_query_shadowed(const cnk_query *query, size_t n) {
    for (size_t i = 0; i <= ROWS; i++)
        if (query->shadowed >> i & 1 && n-- == 0) return i < ROWS ? rows[i].name : "@timestamp";
    return NULL;
}

bool cnk_query_is_meta(cnk_text name) {
    static const char *const names[] = {"_id",          "_type",         "_uid",       "_routing",
                                        "_seq_no",      "_primary_term", "_source",    "_version",
                                        "_field_names", "_ignored",      "_doc_count", "_tier"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (cnk_text_is(name, names[i])) return true;
    return false;
}

/* Below /_documents the name is a field of the document, and the record's part stands in for it. */
static void prefer_own(search_builder *b, cnk_text name, search_field *f) {
    f->instead.differences = &b->query->differences;
    f->instead.part = f->part;
    f->instead.path = f->path;
    f->part = PART_VALUE;
    f->path = cnk_search_keep(b, name, false);
}

bool cnk_search_field_read(search_builder *b, cnk_text name, search_field *ret) {
    search_field f = {.part = PART_VALUE};
    if (name.len > 8 && memcmp(name.p + name.len - 8, ".keyword", 8) == 0) {
        f.whole = true;
        f.as_text = b->documents;
        name.len -= 8;
    }
    if (b->documents && cnk_query_is_meta(name)) {
        cnk_search_refuse(b, "the field '%.*s' is not offered here; %sa JSON field of that name is 'value.%.*s'",
                          (int)name.len, name.p, cnk_text_is(name, "_id") ? "the key is '_key.keyword', and " : "",
                          (int)name.len, name.p);
        return false;
    }
    for (size_t i = 0; i < ROWS; i++) {
        cnk_text rest;
        if (!names_row(name, i, &rest)) continue;
        if (rows[i].part == PART_KEY && rest.len > 0 && name.p[0] == 'k') {
            f.reach = REACH_ALSO_KEY;
            break;
        }
        if (!b->documents && rest.len == 0 && name.p[0] >= 'a') b->query->shadowed |= 1u << i;
        if (!b->documents && cnk_text_is(name, "@timestamp")) b->query->shadowed |= 1u << ROWS;
        f.part = rows[i].part;
        f.path = rest.len ? cnk_search_keep(b, behind(rest, 1), false) : (cnk_text){"", 0};
        if (b->documents && name.p[0] != '_' && f.part != PART_ANY) prefer_own(b, name, &f);
        if (f.part == PART_ANY && name.p[0] != '*') cnk_search_differs(b, DIFFERS_IN_SEVERAL_FIELDS);
        *ret = f;
        return !b->error;
    }
    if (name.len == 0 || memchr(name.p, '*', name.len) || name.len >= sizeof((cnk_matcher *)0)->path) {
        cnk_search_refuse(b, "'%.*s' is no field's name%s", (int)(name.len < 100 ? name.len : 100), name.p,
                          name.len > 0 && memchr(name.p, '*', name.len) ? ": patterns are not offered here" : "");
        return false;
    }
    f.path = cnk_search_keep(b, name, false);
    *ret = f;
    return !b->error;
}

search_node *cnk_search_own_or(search_builder *b, const search_field two[2], search_node *own, search_node *other) {
    search_node *either = cnk_search_best(b), *lacking = cnk_search_some(b, 0);
    if (lacking) lacking->stand_in = &b->query->differences;
    cnk_search_add(lacking, other);
    cnk_search_add(lacking, cnk_search_not(b, cnk_search_exists(b, &two[0])));
    cnk_search_add(either, own);
    cnk_search_add(either, cnk_search_all(b, lacking));
    return b->error ? NULL : either;
}

/* ---- words -------------------------------------------------------------------------------------------------------- */

/* Adds the term of the text, if it is a number. */
static void add_number(search_builder *b, search_leaf *leaf, cnk_text text) {
    char term[CNK_NUMBER_TERM_MAX];
    size_t len = cnk_number_term(text, term);
    if (len == 0) return;
    if (leaf->open) len = 1 + cnk_text_fold(text, (uint8_t *)term + 1); /* the zeros at its end count */
    if (!leaf->numbers) leaf->numbers = cnk_search_take(b, leaf->count * sizeof *leaf->numbers);
    if (!leaf->numbers) return;

    const bool is_whole =
        !memchr(text.p, '.', text.len) && !memchr(text.p, 'e', text.len) && !memchr(text.p, 'E', text.len);
    if (b->tells_strings && !is_whole && !leaf->open && (leaf->kind == LEAF_WORDS || !leaf->field.whole)) {
        if (!leaf->spellings) leaf->spellings = cnk_search_take(b, leaf->count * sizeof *leaf->spellings);
        if (leaf->spellings) leaf->spellings[leaf->number_count] = cnk_search_keep(b, text, true);
    }
    leaf->numbers[leaf->number_count++] = cnk_search_keep(b, (cnk_text){term, len}, false);
}

/* The text without the punctuation around its words, but with a sign or a point before them. */
static cnk_text trimmed(cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    const char *from = NULL, *to = NULL;
    for (cnk_text word; cnk_word_next(&p, end, &word); to = word.p + word.len)
        if (!from) from = word.p - (word.p > text.p && (word.p[-1] == '-' || word.p[-1] == '.'));
    return from ? (cnk_text){from, (size_t)(to - from)} : text;
}

/* Words that stand together in the query have to stand together in the text. No words: NULL, which is no error. */
static search_node *phrase(search_builder *b, search_kind kind, const search_field *field, cnk_text text, bool open,
                           size_t label) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    cnk_text word;
    search_leaf *leaf;
    size_t count = 0, labels = 0;
    for (const uint8_t *at = p; cnk_word_next(&at, end, &word); count++) labels += at <= p + label;
    if (count == 0) return NULL;
    search_node *node = cnk_search_leaf(b, kind, field, &leaf);
    if (!node) return NULL;
    leaf->texts = cnk_search_take(b, count * sizeof *leaf->texts);
    if (!leaf->texts) return NULL;
    while (cnk_word_next(&p, end, &word)) leaf->texts[leaf->count++] = cnk_search_keep(b, word, true);
    leaf->open = open;
    if (leaf->differences) leaf->written = cnk_search_keep(b, text, true);
    leaf->label = labels < count ? labels : 0;
    if (kind == LEAF_WORDS) add_number(b, leaf, trimmed(text));
    return b->error ? NULL : node;
}

typedef enum capitals { CAPITAL_NONE, CAPITAL_FIRST, CAPITAL_EACH_WORD, CAPITAL_ALL, CAPITAL_STYLES } capitals;

/* Writes each i and İ as İ where the style has a capital, and else as i. `to` holds twice the text. */
static cnk_text with_dots(cnk_text lower, capitals style, char *to) {
    size_t len = 0;
    for (size_t i = 0; i < lower.len; i++) {
        const bool dotted = lower.len - i > 1 && memcmp(lower.p + i, "İ", 2) == 0;
        const capitals least = i == 0 ? CAPITAL_FIRST : cnk_is_blank(lower.p[i - 1]) ? CAPITAL_EACH_WORD : CAPITAL_ALL;
        const cnk_text letter = !dotted && lower.p[i] != 'i' ? (cnk_text){lower.p + i, 1}
                                : style >= least             ? TEXT("İ")
                                                             : TEXT("i");
        memcpy(to + len, letter.p, letter.len);
        len += letter.len;
        i += dotted;
    }
    return (cnk_text){to, len};
}

static bool may_be_turkish(cnk_text text) {
    static const char letters[] = "İıçÇğĞöÖşŞüÜ";
    for (size_t i = 0; i + 1 < text.len; i++)
        for (size_t k = 0; (uint8_t)text.p[i] >= 0xc3 && letters[k]; k += 2)
            if (memcmp(text.p + i, letters + k, 2) == 0) return true;
    return false;
}

/* The lower case of İ is i, but terms keep their İ, since no letter may become ASCII (needle.c). So words that may be Turkish are looked for in
 * small letters, capitalized, and in capitals. */
static search_node *spellings(search_builder *b, const search_field *field, cnk_text text, bool open, size_t label) {
    search_node *node = phrase(b, LEAF_WORDS, field, text, open, label);
    if (!node || !may_be_turkish(text) || b->query->leaf_count > CNK_QUERY_LEAVES_MAX / 2) return node;
    search_node *best = cnk_search_best(b);
    cnk_text known[1 + CAPITAL_STYLES] = {cnk_search_keep(b, text, true)};
    cnk_search_add(best, node);
    for (capitals style = CAPITAL_NONE; style < CAPITAL_STYLES; style++) {
        char *room = cnk_search_take(b, 2 * text.len);
        bool is_new = true;
        if (!room) return NULL;
        known[style + 1] = with_dots(known[0], style, room);
        for (unsigned i = 0; i <= style; i++) is_new &= !cnk_text_equal(known[i], known[style + 1]);
        if (is_new) cnk_search_add(best, phrase(b, LEAF_WORDS, field, known[style + 1], open, 0));
    }
    return b->error ? NULL : best->count > 1 ? best : node;
}

search_node *cnk_search_name(search_builder *b, cnk_text text, bool open, size_t label) {
    return phrase(b, LEAF_NAME, NULL, text, open, label);
}

/* Below /_documents, a comma or a semicolon separates as a blank does, unless it stands between digits. */
static bool separates(const search_builder *b, cnk_text text, size_t at) {
    if (!b->documents || (text.p[at] != ',' && text.p[at] != ';')) return cnk_is_blank(text.p[at]);
    return at == 0 || at + 1 == text.len || (unsigned)(text.p[at - 1] - '0') > 9 ||
           (unsigned)(text.p[at + 1] - '0') > 9;
}

search_node *cnk_search_text(search_builder *b, const search_field *field, cnk_text text, const search_words *how) {
    int64_t ms;
    if (field->part == PART_TIMESTAMP && cnk_date_read(text, &(cnk_date_rules){.now_ms = b->now_ms}, &ms))
        return cnk_search_range(b, field, &(search_limits){.from = text, .to = text});
    search_node *some = cnk_search_some(b, 1);
    for (size_t at = 0; some && at < text.len;) {
        if (!how->phrase && separates(b, text, at)) {
            at++;
            continue;
        }
        size_t end = at;
        while (end < text.len && (how->phrase || !separates(b, text, end))) end++;
        const cnk_text part = {text.p + at, end - at};
        if (!how->phrase && cnk_dotted_count(part) > 1) cnk_search_differs(b, DIFFERS_IN_WORDS);
        cnk_search_add(some, spellings(b, field, part, how->open && end == text.len, how->label));
        at = end;
    }
    if (!some || b->error) return NULL;
    if (some->count == 0) return some; /* no words: nothing has them */
    if (how->least.len > 0 && !cnk_search_least(b, how->least, some->count, &some->least)) return NULL;

    const bool is_absolute = how->least.len > 0 && how->least.p[0] != '-' && !memchr(how->least.p, '%', how->least.len);
    if (how->all && is_absolute && some->least > 0 && some->count > 1) cnk_search_differs(b, DIFFERS_IN_OPERATOR);

    if (some->least == 0 || some->count == 1) some->least = 1;
    if (field->part == PART_ANY && (how->all ? some->count : some->least) > 1)
        cnk_search_differs(b, DIFFERS_IN_SEVERAL_FIELDS);
    return how->all ? cnk_search_all(b, some) : some;
}

bool cnk_search_least(search_builder *b, cnk_text text, uint32_t count, uint32_t *ret) {
    char copy[16] = "", unit = 0, more = 0;
    long n = 0;
    if (text.len < sizeof copy) memcpy(copy, text.p, text.len);
    const int got = sscanf(copy, "%9ld%c%c", &n, &unit, &more);
    if (got < 1 || got > 2 || (got == 2 && unit != '%')) {
        cnk_search_refuse(b, "minimum_should_match is a number or a percentage");
        return false;
    }
    n = (unit ? (long)count * n / 100 : n) + (n < 0 ? (long)count : 0);
    *ret = n < 0 ? 0 : (uint32_t)n;
    return true;
}

/* ---- other conditions --------------------------------------------------------------------------------------------- */

static bool looks_at_words(search_kind kind, const search_field *field) {
    return kind != LEAF_CONTAINS && !field->whole && field->part <= PART_HEADER;
}

static search_node *exact_leaf(search_builder *b, search_kind kind, const search_field *field, const cnk_text *texts,
                               size_t count, bool fold) {
    search_leaf *leaf;
    search_node *node = cnk_search_leaf(b, kind, field, &leaf);
    if (!node) return NULL;
    leaf->fold = fold;
    b->query->contains |= kind == LEAF_CONTAINS;
    leaf->texts = cnk_search_take(b, (count + 1) * sizeof *leaf->texts);
    for (size_t i = 0; leaf->texts && i < count; i++) leaf->texts[i] = cnk_search_keep(b, texts[i], fold);
    leaf->count = count;
    for (size_t i = 0; leaf->texts && i < count; i++) {
        leaf->dotted |= looks_at_words(kind, field) && (kind == LEAF_GLOB || cnk_dotted_may_be_in(texts[i]));
        if (kind == LEAF_EXACT) add_number(b, leaf, texts[i]);
        if (kind == LEAF_PREFIX || kind == LEAF_GLOB)
            leaf->any_number |= strspn(leaf->texts[i].p, "0123456789+-.eE*?\\") == leaf->texts[i].len;
    }
    return b->error ? NULL : node;
}

/* As in `spellings`: a word that may be Turkish also counts with the İ of its capitalized forms. */
static search_node *or_capitals(search_builder *b, search_node *node) {
    const search_leaf *leaf = b->query->leaves[node->leaf];
    cnk_text *forms = NULL;
    size_t count = 0;

    for (const cnk_text *text = leaf->texts; text < leaf->texts + leaf->count; text++) {
        if (!may_be_turkish(*text) || !memchr(text->p, 'i', text->len)) continue;

        char *room = cnk_search_take(b, 4 * text->len);
        if (!forms) forms = cnk_search_take(b, 2 * leaf->count * sizeof *forms);
        if (!room || !forms) return NULL;

        forms[count++] = with_dots(*text, CAPITAL_ALL, room);
        if (text->p[0] == 'i') forms[count++] = with_dots(*text, CAPITAL_FIRST, room + 2 * text->len);
    }
    if (count == 0) return node;

    search_node *best = cnk_search_best(b);
    cnk_search_add(best, node);
    cnk_search_add(best, exact_leaf(b, leaf->kind, &leaf->field, forms, count, leaf->fold));
    return b->error ? NULL : best;
}

search_node *cnk_search_exact(search_builder *b, search_kind kind, const search_field *field, const cnk_text *texts,
                              size_t count, bool fold) {
    search_field two[2];
    if (cnk_search_field_split(field, two))
        return cnk_search_own_or(b, two, cnk_search_exact(b, kind, &two[0], texts, count, fold),
                                 cnk_search_exact(b, kind, &two[1], texts, count, fold));

    search_node *node = exact_leaf(b, kind, field, texts, count, fold);
    const bool has_room = b->query->leaf_count <= CNK_QUERY_LEAVES_MAX / 2;
    return node && b->documents && has_room && looks_at_words(kind, field) ? or_capitals(b, node) : node;
}

search_node *cnk_search_contains(search_builder *b, const search_field *field, cnk_text text) {
    if (text.len == 0) return cnk_search_refuse(b, "contains needs a text");
    return cnk_search_exact(b, LEAF_CONTAINS, field, &text, 1, true);
}

search_node *cnk_search_exists(search_builder *b, const search_field *field) {
    search_leaf *leaf;
    search_field two[2];
    if (cnk_search_field_split(field, two))
        return cnk_search_own_or(b, two, cnk_search_exists(b, &two[0]), cnk_search_exists(b, &two[1]));
    return cnk_search_leaf(b, LEAF_EXISTS, field, &leaf);
}

search_node *cnk_search_exists_named(search_builder *b, cnk_text name) {
    search_field field;
    if (b->documents && cnk_text_is(name, "_id")) return cnk_search_some(b, 0);
    return cnk_search_field_read(b, name, &field) ? cnk_search_exists(b, &field) : NULL;
}

bool cnk_query_id_is_place(cnk_text id, int32_t *ret_partition, int64_t *ret_offset) {
    char copy[40] = "", more;
    if (id.len < sizeof copy) memcpy(copy, id.p, id.len);
    return sscanf(copy, "%9" SCNd32 "-%18" SCNd64 "%c", ret_partition, ret_offset, &more) == 2 && *ret_partition >= 0 &&
           *ret_offset >= 0;
}

/* An id is a place, {partition}-{offset}, or else a key. */
search_node *cnk_search_ids(search_builder *b, const cnk_text *ids, size_t count) {
    search_id *places = cnk_search_take(b, (count + 1) * sizeof *places);
    cnk_text *keys = cnk_search_take(b, (count + 1) * sizeof *keys);
    size_t place_count = 0, key_count = 0;
    search_leaf *leaf;
    if (!places || !keys) return NULL;
    for (size_t i = 0; i < count; i++)
        if (cnk_query_id_is_place(ids[i], &places[place_count].partition, &places[place_count].offset))
            place_count++;
        else
            keys[key_count++] = ids[i];
    search_node *by_key = key_count ? cnk_search_exact(b, LEAF_EXACT, &(search_field){.part = PART_KEY, .whole = true},
                                                       keys, key_count, false)
                                    : NULL;
    if (key_count > 0 && place_count == 0) return by_key;
    search_node *by_place = cnk_search_leaf(b, LEAF_IDS, &(search_field){.part = PART_OFFSET}, &leaf);
    if (!by_place) return NULL;
    leaf->ids = places;
    leaf->count = place_count;
    if (key_count == 0) return by_place;
    search_node *either = cnk_search_best(b);
    cnk_search_add(either, by_key);
    cnk_search_add(either, by_place);
    return b->error ? NULL : either;
}

static bool bound_read(search_builder *b, search_leaf *leaf, const search_limits *l, const cnk_text *text,
                       const time_zone *zone, search_bound *ret) {
    char room[DATE_DASHED_BYTES];
    if (!text->p) return true;
    const cnk_date_rules rules = {
        .now_ms = b->now_ms, .zone = zone, .up = text == &l->above || text == &l->to, .math = true};
    ret->set = true;
    ret->inclusive = text == &l->from || text == &l->to;
    ret->text = cnk_search_keep(b, *text, false);
    if (b->error) return false;
    if (leaf->scale == SCALE_ADDRESS) return !leaf->field.whole && cnk_ip_read(ret->text, ret->ip);
    if (leaf->scale == SCALE_TEXT && b->documents && !leaf->field.whole) ret->word = cnk_search_keep(b, *text, l->fold);
    if (leaf->scale == SCALE_TEXT) return leaf->field.whole || !cnk_date_is_meant(ret->text);
    const cnk_text time = b->documents && !l->format.p ? cnk_date_dashed(ret->text, room) : ret->text;
    const bool is_time = cnk_date_format_read(l->format, time, &rules, &ret->ms);
    leaf->or_times &= is_time;
    if (is_time && l->zone.p && cnk_decimal_read(time, &(cnk_decimal){0}))
        cnk_search_differs(b, DIFFERS_IN_MILLISECONDS);
    return leaf->scale == SCALE_NUMBER ? cnk_decimal_read(ret->text, &ret->number) : is_time;
}

search_node *cnk_search_range(search_builder *b, const search_field *field, const search_limits *l) {
    const bool times = field->part == PART_TIMESTAMP || l->format.p;
    const bool is_open = !times && !l->above.p && !l->from.p && !l->below.p && !l->to.p;
    search_leaf *leaf;
    search_field two[2];
    const time_zone *zone = NULL;
    if (cnk_search_field_split(field, two)) {
        search_limits other = *l;
        other.lenient |= field->whole;
        return cnk_search_own_or(b, two, cnk_search_range(b, &two[0], l), cnk_search_range(b, &two[1], &other));
    }
    if (l->zone.p && !cnk_search_zone(b, l->zone, &zone)) return NULL;
    if (is_open) return cnk_search_exists(b, field);
    search_node *node = cnk_search_leaf(b, LEAF_RANGE, field, &leaf);
    if (!node) return NULL;
    if (field->part == PART_VALUE && field->path.len == 0) { /* nobody means to compare all fields */
        leaf->field.path = TEXT("value");
        leaf->field.reach = REACH_ALSO_ROOT;
    }
    /* What the bounds are says how values are compared: as numbers, as times, as addresses, as text. */
    const int first = times ? SCALE_TIME : field->as_text ? SCALE_TEXT : SCALE_NUMBER;
    leaf->slashes = b->documents;
    for (int scale = first; scale <= (times ? SCALE_TIME : SCALE_TEXT); scale++) {
        if (scale == SCALE_TEXT && first == SCALE_NUMBER && l->has_number && !l->lenient)
            return cnk_search_refuse(b, "one bound of a range is a number, and the other is not. Use null for no "
                                        "bound, or two strings to compare text");
        leaf->scale = (search_scale)scale;
        leaf->or_times = scale == SCALE_NUMBER && field->part != PART_ANY && !field->whole;
        leaf->low = leaf->high = (search_bound){0};
        if (bound_read(b, leaf, l, &l->above, zone, &leaf->low) && bound_read(b, leaf, l, &l->from, zone, &leaf->low) &&
            bound_read(b, leaf, l, &l->below, zone, &leaf->high) && bound_read(b, leaf, l, &l->to, zone, &leaf->high))
            return node;
        if (b->error) return NULL;
    }
    if (l->lenient) return cnk_search_some(b, 1);
    if (l->format.p)
        return cnk_search_refuse(b, "the bounds of a range must have its format, '%.*s'", (int)l->format.len,
                                 l->format.p);
    return cnk_search_refuse(b, "a range of %s takes times: 2026-12-24T18:30:00Z, now-2h, or milliseconds%s",
                             field->part == PART_TIMESTAMP ? "timestamps" : "dates",
                             times ? "" : "; to compare text, name FIELD.keyword");
}
