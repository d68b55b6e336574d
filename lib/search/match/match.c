/* Judges one record. Its values are looked at one by one (values.c), each by all conditions that it could meet; then the tree decides. What has
 * been met stands in bits, so no tree is made of JSON, and a record may have any number of values. */
#include "schemas/decode/hidden.h"
#include "search/match/query.h"

#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/list.h"
#include "search/match/date.h"
#include "search/match/dotted.h"
#include "search/match/values.h"

typedef struct judge {
    search_walk walk;
    const cnk_query *query;
    cnk_matcher *m;
    search_walk *guest;                      /* may be NULL */
    uint64_t met[CNK_QUERY_LEAVES_MAX / 64]; /* before the JSON at hand */
} judge;

/* ---- one value, one condition --------------------------------------------------------------------------------------- */

/* Most values lack even the first two letters of a word, and this is cheaper than cutting them into words. */
static bool may_have(cnk_text value, cnk_text word) {
    if (value.len < word.len) return false;
    if (word.len < 2 || (word.p[0] | word.p[1]) & 0x80) return true;
    const unsigned lower = 0x2020, wanted = cnk_load_le16((const uint8_t *)word.p) | lower;
    for (size_t i = 0; i + word.len <= value.len; i++)
        if ((cnk_load_le16((const uint8_t *)value.p + i) | lower) == wanted) return true;
    return false;
}

/* How often the words stand in the value; counting ends at `max`. */
static uint32_t words_in(const search_leaf *leaf, cnk_text value, uint32_t max) {
    const uint8_t *p = (const uint8_t *)value.p, *end = p + value.len;
    uint32_t times = 0;
    cnk_text word;
    for (size_t i = 0; i < leaf->count; i++)
        if (!may_have(value, leaf->texts[i])) return 0;
    while (times < max && cnk_word_next(&p, end, &word)) {
        if (!cnk_word_is(word, leaf->texts[0], leaf->open && leaf->count == 1)) continue;
        const uint8_t *at = p;
        size_t i = 1;
        while (i < leaf->count && cnk_word_next(&at, end, &word) &&
               cnk_word_is(word, leaf->texts[i], leaf->open && i + 1 == leaf->count))
            i++;
        times += i == leaf->count;
    }
    return times;
}

/* 1: the value is one of the condition's numbers; 0: it is another number; -1: it is none. */
static int number_is(const search_leaf *leaf, cnk_text value) {
    char term[CNK_NUMBER_TERM_MAX];
    const size_t len = cnk_number_term(value, term);
    if (len == 0) return -1;
    for (size_t i = 0; i < leaf->number_count; i++) {
        const cnk_text wanted = leaf->numbers[i];
        if ((leaf->open ? len >= wanted.len : len == wanted.len) && memcmp(term, wanted.p, wanted.len) == 0) return 1;
    }
    return 0;
}

static uint32_t terms_in(const search_leaf *leaf, cnk_text value, uint32_t max) {
    /* All words within a number begin with a digit. */
    const int number = leaf->texts[0].p[0] <= '9' ? number_is(leaf, value) : -1;
    return number < 0 ? words_in(leaf, value, max) : (uint32_t)number;
}

static int contains(const search_leaf *leaf, cnk_matcher *m, cnk_text value) {
    if (value.len == 0 || (leaf->count == 1 && value.len < leaf->texts[0].len)) return false;
    if (leaf->fold && !cnk_search_reserve(&m->folded, value.len)) return CHRONIK_ENOMEM;
    if (leaf->fold) value = (cnk_text){(const char *)m->folded.p, cnk_text_fold(value, m->folded.p)};
    for (size_t i = 0; i < leaf->count; i++)
        if (memmem(value.p, value.len, leaf->texts[i].p, leaf->texts[i].len)) return true;
    return false;
}

/* * is any text, ? one character, \ takes the next one as it is. */
static bool glob(cnk_text pattern, cnk_text text) {
    const uint8_t *p = (const uint8_t *)pattern.p, *pattern_end = p + pattern.len, *star = NULL;
    const uint8_t *t = (const uint8_t *)text.p, *end = t + text.len, *again = NULL;
    for (;;) {
        if (p < pattern_end && *p == '*') {
            star = ++p;
            again = t;
            continue;
        }
        if (t == end) return p == pattern_end;
        const bool plain = p < pattern_end && *p == '\\' && p + 1 < pattern_end;
        if (p < pattern_end && *p == '?') {
            p++;
            (void)cnk_utf8_next(&t, end);
        } else if (p < pattern_end && p[plain] == *t) {
            p += 1 + plain;
            t++;
        } else if (star) {
            p = star;
            t = ++again;
        } else {
            return false;
        }
    }
}

static bool text_is(const search_leaf *leaf, cnk_text text) {
    for (size_t i = 0; i < leaf->count; i++) {
        const cnk_text wanted = leaf->texts[i];
        if (leaf->kind == LEAF_GLOB ? glob(wanted, text)
                                    : (leaf->kind == LEAF_PREFIX ? text.len >= wanted.len : text.len == wanted.len) &&
                                          (wanted.len == 0 || memcmp(text.p, wanted.p, wanted.len) == 0))
            return true;
    }
    return false;
}

typedef bool word_reader(const uint8_t **p, const uint8_t *end, cnk_text *ret_word);
typedef bool word_test(const search_leaf *leaf, cnk_text lower);

/* Tests each word in lower case. m->folded has room for the value. */
static bool any_word(const search_leaf *leaf, cnk_matcher *m, cnk_text value, word_reader *next, word_test *fits) {
    const uint8_t *p = (const uint8_t *)value.p, *end = p + value.len;
    for (cnk_text word; next(&p, end, &word);)
        if (fits(leaf, (cnk_text){(const char *)m->folded.p, cnk_text_fold(word, m->folded.p)})) return true;
    return false;
}

/* The value as it is written; a word, a compound or a dotted word of it in lower case, or the same number. */
static int exact_is(const search_leaf *leaf, cnk_matcher *m, cnk_text value) {
    struct cnk_matcher_text *folded = &m->folded;
    const uint8_t *p = (const uint8_t *)value.p, *end = p + value.len;
    cnk_text word;
    bool touching = false;
    if (!leaf->fold && text_is(leaf, value)) return true;
    if (!leaf->fold && leaf->field.whole) return false;
    if (!cnk_search_reserve(folded, value.len)) return CHRONIK_ENOMEM;
    if (leaf->fold && text_is(leaf, (cnk_text){(char *)folded->p, cnk_text_fold(value, folded->p)})) return true;
    if (leaf->field.whole) return false;
    const int number = number_is(leaf, value);
    if (number >= 0) return number;
    for (const char *behind = NULL; cnk_word_next(&p, end, &word); behind = word.p + word.len) {
        if (text_is(leaf, (cnk_text){(char *)folded->p, cnk_text_fold(word, folded->p)})) return true;
        touching |= word.p == behind;
    }
    if (touching && any_word(leaf, m, value, cnk_compound_next, text_is)) return true;
    return leaf->dotted && cnk_dotted_may_be_in(value) && any_word(leaf, m, value, cnk_dotted_next, text_is);
}

int cnk_search_compare_texts(cnk_text a, cnk_text b) {
    const size_t len = a.len < b.len ? a.len : b.len;
    const int order = len ? memcmp(a.p, b.p, len) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

static bool range_has(const search_leaf *leaf, cnk_text value) {
    const search_bound *bounds[] = {&leaf->low, &leaf->high};
    cnk_decimal number = {0};
    int64_t ms = 0;
    uint8_t ip[IP_BYTES];
    if (leaf->scale == SCALE_NUMBER && !cnk_decimal_read(value, &number))
        return leaf->or_times && (leaf->slashes ? cnk_date_of_document(value, &ms) : cnk_date_of_iso(value, &ms)) &&
               cnk_search_time_is_in(leaf, ms);
    if (leaf->scale == SCALE_ADDRESS && !cnk_ip_read(value, ip)) return false;
    if (leaf->scale == SCALE_TIME && !cnk_date_of_value(value, &ms) &&
        !(leaf->slashes && cnk_date_of_document(value, &ms)))
        return false;
    for (int i = 0; i < 2; i++) {
        const search_bound *b = bounds[i];
        if (!b->set) continue;
        const int order = leaf->scale == SCALE_NUMBER    ? cnk_decimal_compare(&number, &b->number)
                          : leaf->scale == SCALE_TIME    ? (ms > b->ms) - (ms < b->ms)
                          : leaf->scale == SCALE_ADDRESS ? memcmp(ip, b->ip, IP_BYTES)
                                                         : cnk_search_compare_texts(value, b->text);
        if (order == 0 ? !b->inclusive : (order < 0) == (i == 0)) return false;
    }
    return true;
}

/* `side` is 1 for the lower bound, and -1 for the upper one. */
static bool word_is_within(const search_bound *b, int side, cnk_text word) {
    const int order = b->set ? cnk_search_compare_texts(word, b->word) : side;
    return order == 0 ? b->inclusive : (order > 0) == (side > 0);
}

static bool word_is_in_range(const search_leaf *leaf, cnk_text lower) {
    return word_is_within(&leaf->low, 1, lower) && word_is_within(&leaf->high, -1, lower);
}

/* Below /_documents, a range of texts without .keyword also looks at the words of a value, in lower case. */
static int range_has_word(const search_leaf *leaf, cnk_matcher *m, cnk_text value) {
    if (!cnk_search_reserve(&m->folded, value.len)) return CHRONIK_ENOMEM;
    return any_word(leaf, m, value, cnk_word_next, word_is_in_range) ||
           (cnk_dotted_may_be_in(value) && any_word(leaf, m, value, cnk_dotted_next, word_is_in_range));
}

static bool spans_have(const search_leaf *leaf, cnk_text value) {
    uint8_t ip[IP_BYTES];
    int64_t ms = 0;
    const bool address = leaf->scale == SCALE_ADDRESS;
    if (!(address                              ? cnk_ip_read(value, ip)
          : leaf->field.part == PART_TIMESTAMP ? cnk_date_of_epoch(value, false, &ms)
          : leaf->any_time                     ? cnk_date_of_value(value, &ms)
                                               : cnk_date_of_iso(value, &ms)))
        return false;
    for (const search_span *s = leaf->spans; s < leaf->spans + leaf->span_count; s++)
        if (address ? memcmp(s->first, ip, IP_BYTES) <= 0 && memcmp(ip, s->last, IP_BYTES) <= 0
                    : s->from_ms <= ms && ms <= s->to_ms)
            return true;
    return false;
}

static int meets(const search_leaf *leaf, cnk_matcher *m, cnk_text value) {
    switch (leaf->kind) {
    case LEAF_WORDS: return terms_in(leaf, value, 1) > 0;
    case LEAF_CONTAINS: return contains(leaf, m, value);
    case LEAF_EXACT:
    case LEAF_PREFIX:
    case LEAF_GLOB: return exact_is(leaf, m, value);
    case LEAF_NAME:
    case LEAF_EXISTS: return 1;
    case LEAF_RANGE:
        return range_has(leaf, value) ? 1 : leaf->low.word.p || leaf->high.word.p ? range_has_word(leaf, m, value) : 0;
    case LEAF_SPANS: return spans_have(leaf, value);
    case LEAF_EMPTY:
    case LEAF_IDS: break; /* no value decides these */
    }
    return 0;
}

/* ---- values that Elasticsearch would not match: it has only dotted words -------------------------------------------- */

static bool dotted_phrase_begins(const search_leaf *leaf, cnk_text word, const uint8_t *p, const uint8_t *end) {
    const uint8_t *q = (const uint8_t *)leaf->written.p, *q_end = q + leaf->written.len;
    cnk_text wanted, next;
    if (!cnk_dotted_next(&q, q_end, &wanted)) return false;

    for (; cnk_dotted_next(&q, q_end, &next); wanted = next)
        if (!cnk_word_is(word, wanted, false) || !cnk_dotted_next(&p, end, &word)) return false;
    return cnk_word_is(word, wanted, leaf->open);
}

/* Looks only at the first place. Most matches are such, and need not be cut into words again. */
static bool stands_between_blanks(cnk_text text, cnk_text value) {
    const char *at = memmem(value.p, value.len, text.p, text.len), *end = value.p + value.len;
    return at && (at == value.p || at[-1] == ' ') && (at + text.len == end || at[text.len] == ' ');
}

static bool has_dotted_phrase(const search_leaf *leaf, cnk_text value) {
    if (stands_between_blanks(leaf->written, value)) return true;
    if (!cnk_dotted_may_be_in(leaf->written) && !cnk_dotted_may_be_in(value)) return true;

    const uint8_t *p = (const uint8_t *)value.p, *end = p + value.len;
    for (cnk_text word; cnk_dotted_next(&p, end, &word);)
        if (cnk_word_is(word, leaf->texts[0], true) && dotted_phrase_begins(leaf, word, p, end)) return true;
    return false;
}

/* Elasticsearch compares such a value as a whole, too. */
static bool is_time_or_address(cnk_text value) {
    uint8_t ip[IP_BYTES];
    return cnk_date_of_document(value, &(int64_t){0}) || cnk_ip_read(value, ip);
}

/* The value meets the leaf. Returns a search_difference, 0 or ENOMEM. */
static int difference_of(const search_leaf *leaf, cnk_matcher *m, cnk_text value) {
    const bool is_pattern = leaf->kind == LEAF_EXACT || leaf->kind == LEAF_PREFIX || leaf->kind == LEAF_GLOB;
    if (leaf->number_count > 0 && number_is(leaf, value) > 0) return 0;
    if (leaf->kind == LEAF_WORDS) return has_dotted_phrase(leaf, value) ? 0 : DIFFERS_IN_WORDS;
    if (!is_pattern && !leaf->low.word.p && !leaf->high.word.p) return 0;

    word_test *fits = is_pattern ? text_is : word_is_in_range;
    if (!cnk_search_reserve(&m->folded, value.len)) return CHRONIK_ENOMEM;
    if (any_word(leaf, m, value, cnk_dotted_next, fits)) return 0;
    if (any_word(leaf, m, value, cnk_word_next, fits)) return DIFFERS_IN_WORDS;
    return leaf->kind == LEAF_EXACT && is_time_or_address(value) ? 0 : DIFFERS_IN_WHOLE_VALUES;
}

int cnk_search_meets(const search_leaf *leaf, cnk_matcher *m, cnk_text value) {
    const int met = meets(leaf, m, value);
    if (met <= 0 || !leaf->differences) return met;

    const unsigned known = atomic_load_explicit(leaf->differences, memory_order_relaxed);
    if (leaf->kind == LEAF_WORDS && known & DIFFERS_IN_WORDS) return met;

    const int difference = difference_of(leaf, m, value);
    if (difference < 0) return difference;
    cnk_search_note(leaf->differences, (unsigned)difference);
    return met;
}

/* ---- one value, all conditions -------------------------------------------------------------------------------------- */

static void meet(cnk_matcher *m, uint32_t leaf) { m->met[leaf / 64] |= UINT64_C(1) << (leaf % 64); }

/* Is `name` the rest of the path from `at` on? A field also exists where fields within it do. */
static bool path_has(const search_leaf *leaf, cnk_text path, size_t at, cnk_text name) {
    const size_t end = at + name.len;
    return (end == path.len || (end < path.len && leaf->kind == LEAF_EXISTS && path.p[end] == '.')) &&
           (at == 0 || path.p[at - 1] == '.') && memcmp(path.p + at, name.p, name.len) == 0;
}

bool cnk_search_looks_at(const search_leaf *leaf, search_part part, cnk_text path) {
    const search_field *f = &leaf->field;
    const bool stored = part == PART_KEY || part == PART_VALUE || part == PART_HEADER;
    if (leaf->kind == LEAF_NAME) return path.len > 0 && words_in(leaf, path, 1);
    if (f->part == PART_ANY) return stored;
    if (f->reach == REACH_ROOT) return f->part == part && path.len == 0;
    if (f->path.len == 0)
        return f->part == part && (part != PART_KEY || path.len == 0 || cnk_text_is(path, CNK_SEARCH_HIDDEN_PATH));
    if (f->reach == REACH_SUFFIX) {
        if (path.len < f->path.len) return false;
        const size_t last = path.len - f->path.len;
        for (size_t at = leaf->kind == LEAF_EXISTS ? 0 : last; at <= last; at++)
            if (path_has(leaf, path, at, f->path)) return true;
        return false;
    }
    if (f->reach == REACH_ALSO_KEY && part == PART_KEY)
        return path_has(leaf, path, 0, (cnk_text){f->path.p + strlen("key."), f->path.len - strlen("key.")});
    return f->part == part && (path.len == 0 ? f->reach == REACH_ALSO_ROOT : path_has(leaf, path, 0, f->path));
}

uint32_t cnk_search_times(const search_leaf *leaf, search_part part, cnk_text path, cnk_text value) {
    return cnk_search_counts(leaf) && cnk_search_looks_at(leaf, part, path) ? terms_in(leaf, value, UINT32_MAX) : 0;
}

/* Returns whether a string is a number that the leaf has only in other spellings, as the versions 1.1 and 1.10 are. */
static bool is_spelled_otherwise(const search_leaf *leaf, cnk_text value) {
    char term[CNK_NUMBER_TERM_MAX];
    const cnk_text own = {term, cnk_number_term(value, term)};

    for (size_t i = 0; own.len > 0 && i < leaf->number_count; i++) {
        const cnk_text wanted = leaf->spellings[i];
        if (cnk_text_equal(own, leaf->numbers[i]) &&
            (!wanted.p || (wanted.len == value.len && strncasecmp(wanted.p, value.p, value.len) == 0)))
            return false;
    }
    return own.len > 0;
}

static void look_for(judge *j, uint32_t leaf, cnk_text value) {
    if (j->query->leaves[leaf]->spellings && !j->walk.at_number && is_spelled_otherwise(j->query->leaves[leaf], value))
        return;

    const int met = cnk_search_meets(j->query->leaves[leaf], j->m, value);
    if (met < 0) j->walk.error = met;
    if (met > 0) meet(j->m, leaf);
}

static void look(judge *j, search_part part, cnk_text path, cnk_text value) {
    for (uint32_t i = 0; i < j->query->leaf_count; i++) {
        const search_leaf *leaf = j->query->leaves[i];
        if (cnk_search_is_met(j->m, i) || !cnk_search_looks_at(leaf, part, path)) continue;

        look_for(j, i, value);
        if (part != PART_VALUE && leaf->field.part == PART_ANY && cnk_search_is_met(j->m, i))
            cnk_search_note(leaf->differences, DIFFERS_IN_SEVERAL_FIELDS);
    }
}

/* There is a condition that a value here could still meet. */
static bool is_open(search_walk *w, search_part part, cnk_text path, cnk_text value) {
    const judge *j = CNK_CONTAINER(w, judge, walk);
    (void)value;
    for (uint32_t i = 0; i < j->query->leaf_count; i++)
        if (!cnk_search_is_met(j->m, i) && cnk_search_looks_at(j->query->leaves[i], part, path)) return true;
    return false;
}

/* Without a field, "contains" also looks at names, and at JSON as it is written. */
static void look_within(judge *j, cnk_text text) {
    for (uint32_t i = 0; j->query->contains && i < j->query->leaf_count; i++) {
        const search_leaf *leaf = j->query->leaves[i];
        if (leaf->kind == LEAF_CONTAINS && leaf->field.part == PART_ANY && !cnk_search_is_met(j->m, i))
            look_for(j, i, text);
    }
}

static void on_empty(search_walk *w, search_part part, cnk_text path, cnk_text term) {
    judge *j = CNK_CONTAINER(w, judge, walk);
    for (uint32_t i = 0; i < j->query->leaf_count; i++) {
        const search_leaf *leaf = j->query->leaves[i];
        if ((leaf->kind == LEAF_NAME || (leaf->kind == LEAF_EMPTY && cnk_text_equal(leaf->texts[0], term))) &&
            cnk_search_looks_at(leaf, part, path))
            meet(j->m, i);
    }
    look_within(j, path);
}

static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    judge *j = CNK_CONTAINER(w, judge, walk);
    look(j, part, path, value);
    if (!piece) look_within(j, path);
    if (j->guest) j->guest->value(j->guest, part, path, value, piece);
}

/* What has been met in a text that turns out not to be JSON is worth nothing. */
static void on_json(search_walk *w, bool begins) {
    judge *j = CNK_CONTAINER(w, judge, walk);
    const size_t words = (j->query->leaf_count + 63) / 64;
    memcpy(begins ? j->met : j->m->met, begins ? j->m->met : j->met, words * sizeof j->met[0]);
    if (j->guest) j->guest->json(j->guest, begins);
}

/* ---- the record ----------------------------------------------------------------------------------------------------- */

static void look_at_place(judge *j, const cnk_search_place *place, const cnk_record *r) {
    const cnk_text none = {"", 0};
    char room[CNK_DIGITS_MAX];
    if (j->query->parts & 1u << PART_TOPIC) look(j, PART_TOPIC, none, place->topic);
    if (j->query->parts & 1u << PART_PARTITION) look(j, PART_PARTITION, none, cnk_digits(place->partition, room));
    if (j->query->parts & 1u << PART_OFFSET) look(j, PART_OFFSET, none, cnk_digits(r->offset, room));
    for (uint32_t l = 0; l < j->query->leaf_count; l++) {
        const search_leaf *leaf = j->query->leaves[l];
        if (leaf->field.part == PART_TIMESTAMP && leaf->kind != LEAF_RANGE)
            look_for(j, l, cnk_digits(r->timestamp, room));
        else if (leaf->field.part == PART_TIMESTAMP && cnk_search_time_is_in(leaf, r->timestamp))
            meet(j->m, l); /* as text, small ones would look like years */
        for (size_t i = 0; leaf->kind == LEAF_IDS && i < leaf->count; i++)
            if (leaf->ids[i].partition == place->partition && leaf->ids[i].offset == r->offset) meet(j->m, l);
    }
}

bool cnk_search_decide(const cnk_matcher *m, const search_node *node) {
    uint32_t yes = 0;
    if (node->type == NODE_LEAF) return cnk_search_is_met(m, node->leaf);
    if (node->type == NODE_NOT) return !cnk_search_decide(m, node->first);
    for (const search_node *n = node->first; n && yes < node->least; n = n->next) yes += cnk_search_decide(m, n);
    if (yes < node->least) return false;

    cnk_search_note(node->stand_in, DIFFERS_IN_NAMES_OF_FIELDS);
    return true;
}

static bool has_key(const cnk_query *query, const cnk_record *r) {
    return !query->key.p ||
           (r->key && cnk_text_equal(query->key, (cnk_text){(const char *)r->key, (size_t)r->key_len}));
}

static bool reads(const cnk_query *query, search_part part) { return query->parts & (1u << PART_ANY | 1u << part); }

static int match(const cnk_query *query, cnk_matcher *m, const cnk_search_place *place, const cnk_record *r,
                 const cnk_values *known, search_walk *guest) {
    judge j;
    j.walk = (search_walk){.value = on_value, .goes_into = is_open, .json = on_json, .empty = on_empty, .m = m};
    j.query = query;
    j.m = m;
    j.guest = guest;
    memset(m->met, 0, (query->leaf_count + 63) / 64 * sizeof m->met[0]);
    if (!has_key(query, r)) return 0;
    if (r->value) look_within(&j, (cnk_text){(const char *)r->value, (size_t)r->value_len});
    if (query->parts & ~(1u << PART_ANY | 1u << PART_KEY | 1u << PART_VALUE | 1u << PART_HEADER))
        look_at_place(&j, place, r);
    if (r->key && reads(query, PART_KEY)) cnk_search_walk_key(&j.walk, r);
    if (r->header_count > 0 && reads(query, PART_HEADER)) cnk_search_walk_headers(&j.walk, r);
    if (r->value && reads(query, PART_VALUE)) cnk_search_walk_value(&j.walk, r);
    cnk_search_walk_known(&j.walk, known);
    return j.walk.error ? j.walk.error : cnk_search_decide(m, query->root);
}

int cnk_query_match(const cnk_query *query, cnk_matcher *m, const cnk_search_place *place, const cnk_record *r) {
    return match(query, m, place, r, NULL, NULL);
}

int cnk_search_match(const cnk_query *query, cnk_matcher *m, const cnk_search_place *place, const cnk_record *r,
                     const cnk_values *known) {
    return match(query, m, place, r, known, NULL);
}

int cnk_search_match_and_walk(const cnk_query *query, const cnk_search_place *place, const cnk_record *r,
                              search_walk *guest) {
    const int rc = match(query, guest->m, place, r, NULL, guest);
    const bool judged = has_key(query, r);
    if (!judged || !reads(query, PART_KEY)) cnk_search_walk_key(guest, r);
    if (!judged || !reads(query, PART_HEADER)) cnk_search_walk_headers(guest, r);
    if (!judged || !reads(query, PART_VALUE)) cnk_search_walk_value(guest, r);
    return guest->error ? guest->error : rc;
}

void cnk_matcher_free(cnk_matcher *m) {
    cnk_free(m->plain.p);
    cnk_free(m->folded.p);
    memset(m, 0, sizeof *m);
}
