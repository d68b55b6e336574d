/* Conditions on a value that has several spellings: a time in any zone, or an IP address. A day and a network hold many values.
 *
 * A field has no type, so the text is also looked for as it is: a message may quote a time. */
#include "search/match/query.h"

#include <stdio.h>
#include <string.h>

#include "search/match/date_format.h"

#define DAY_MS INT64_C(86400000)
enum { YEARS = 10000 };

typedef enum spelling { AS_MILLIS, AS_DATE, AS_ADDRESS, SPELLINGS } spelling; /* of a query's text */

typedef struct spans {
    search_span *at;
    size_t count;
} spans;

/* ---- reading ---------------------------------------------------------------------------------------------------------- */

/* Milliseconds from 1973 to 2286. Shorter numbers are far more often ids and amounts. */
static bool is_millis(cnk_text text) {
    size_t digits = 0;
    while (digits < text.len && text.p[digits] >= '0' && text.p[digits] <= '9') digits++;
    return digits == text.len && (digits == 12 || digits == 13);
}

static bool time_span(const search_builder *b, cnk_text text, const time_zone *zone, search_span *ret) {
    cnk_date_rules rules = {.now_ms = b->now_ms, .zone = zone, .math = true};
    const cnk_text usual = {"", 0};
    if (!cnk_date_format_read(usual, text, &rules, &ret->from_ms)) return false;
    rules.up = true;
    return cnk_date_format_read(usual, text, &rules, &ret->to_ms);
}

/* An address of IPv4 has one spelling, which the index finds faster. */
static bool address_span(cnk_text text, bool networks_only, search_span *ret) {
    if (cnk_ip_network_read(text, ret->first, ret->last)) return true;
    return !networks_only && text.len > 0 && memchr(text.p, ':', text.len) && cnk_ip_read(text, ret->first) &&
           cnk_ip_read(text, ret->last);
}

static spans spans_of(search_builder *b, spelling how, const search_field *field, const cnk_text *texts, size_t count,
                      const time_zone *zone) {
    spans s = {0};
    for (size_t i = 0; i < count && !b->error; i++) {
        search_span one;
        if (!(how == AS_ADDRESS ? address_span(texts[i], field->part == PART_ANY, &one)
                                : (how == AS_MILLIS ? is_millis(texts[i]) : cnk_date_is_meant(texts[i])) &&
                                      time_span(b, texts[i], zone, &one)))
            continue;
        if (!s.at) s.at = cnk_search_take(b, (count - i) * sizeof *s.at);
        if (s.at) s.at[s.count++] = one;
    }
    return s;
}

/* ---- conditions --------------------------------------------------------------------------------------------------------- */

static int64_t year_of(int64_t ms) {
    int64_t year, month, day;
    cnk_date_of_days(cnk_date_start(ms, 'd') / DAY_MS, &year, &month, &day);
    return year < 0 ? 0 : year < YEARS ? year : YEARS - 1;
}

/* A time in ISO 8601 has its year as a word. So the search for an id of 13 digits keeps its speed. No zone's offset reaches two days. */
static void add_years(search_builder *b, search_leaf *leaf) {
    uint8_t wanted[YEARS / 8] = {0};
    char text[CNK_DIGITS_MAX];
    size_t count = 0;
    for (const search_span *s = leaf->spans; s < leaf->spans + leaf->span_count; s++)
        for (int64_t year = year_of(s->from_ms - 2 * DAY_MS), last = year_of(s->to_ms + 2 * DAY_MS); year <= last;
             year++) {
            count += !(wanted[year / 8] >> year % 8 & 1);
            wanted[year / 8] |= (uint8_t)(1u << year % 8);
        }
    leaf->texts = cnk_search_take(b, (count + 1) * sizeof *leaf->texts);
    for (int year = 0; leaf->texts && leaf->count < count; year++) {
        if (!(wanted[year / 8] >> year % 8 & 1)) continue;
        snprintf(text, sizeof text, "%04d", year);
        leaf->texts[leaf->count++] = cnk_search_keep(b, cnk_text_of(text), false);
    }
}

/* A field's numbers count as times only if the query names the field, and has a date. */
static search_node *within(search_builder *b, const search_field *field, spelling how, spans s) {
    const search_scale scale = how == AS_ADDRESS ? SCALE_ADDRESS : SCALE_TIME;
    search_leaf *leaf;
    search_node *node = cnk_search_leaf(b, LEAF_SPANS, field, &leaf);
    if (!node) return NULL;
    leaf->scale = scale;
    leaf->spans = s.at;
    leaf->span_count = s.count;
    leaf->any_time = field->part == PART_TIMESTAMP || (how == AS_DATE && field->path.len > 0);
    if (scale == SCALE_TIME && !leaf->any_time) add_years(b, leaf);
    return node;
}

/* The words of 13:00:00Z also stand in 13:00:00+02:00, which is another time. So words do not count where the field has such a value. */
static search_node *unless_alike(search_builder *b, const search_field *field, spelling how, search_node *words) {
    search_span *any = cnk_search_take(b, sizeof *any);
    search_node *all = cnk_search_some(b, 0);
    search_leaf *leaf;
    search_node *alike = cnk_search_leaf(b, LEAF_SPANS, field, &leaf);
    if (!any || !alike) return NULL;
    if (how == AS_DATE)
        *any = (search_span){.from_ms = INT64_MIN, .to_ms = INT64_MAX};
    else
        memset(any->last, 0xff, IP_BYTES);
    leaf->scale = how == AS_DATE ? SCALE_TIME : SCALE_ADDRESS;
    leaf->spans = any;
    leaf->span_count = 1;
    cnk_search_add(all, words);
    cnk_search_add(all, cnk_search_not(b, alike));
    return cnk_search_all(b, all);
}

static search_node *or_equal(search_builder *b, const search_field *field, const cnk_text *texts, size_t count,
                             const time_zone *zone, bool strict, search_node *node) {
    if (field->whole || (field->part > PART_HEADER && field->part != PART_TIMESTAMP)) return node;
    search_node *either = NULL;
    for (spelling how = AS_MILLIS; how < SPELLINGS && node; how++) {
        const spans s = spans_of(b, how, field, texts, count, zone);
        if (s.count == 0) continue;
        if (!either) {
            const bool exclusive = strict && how != AS_MILLIS && field->path.len > 0;
            either = cnk_search_best(b);
            cnk_search_add(either, exclusive ? unless_alike(b, field, how, node) : node);
        }
        cnk_search_add(either, within(b, field, how, s));
    }
    return b->error ? NULL : either ? either : node;
}

search_node *cnk_search_or_equal(search_builder *b, const search_field *field, const cnk_text *texts, size_t count,
                                 search_node *node) {
    search_field two[2];
    if (!cnk_search_field_split(field, two)) return or_equal(b, field, texts, count, NULL, false, node);
    search_node *none = cnk_search_some(b, 1), *other = or_equal(b, &two[1], texts, count, NULL, false, none);
    node = or_equal(b, &two[0], texts, count, NULL, false, node);
    return other == none ? node : cnk_search_own_or(b, two, node, other);
}

search_node *cnk_search_value(search_builder *b, const search_field *field, cnk_text text, const search_words *how) {
    search_field two[2];
    if (cnk_search_field_split(field, two))
        return cnk_search_own_or(b, two, cnk_search_value(b, &two[0], text, how),
                                 cnk_search_value(b, &two[1], text, how));
    if (field->whole && field->part != PART_TIMESTAMP)
        return cnk_search_exact(b, how->open ? LEAF_PREFIX : LEAF_EXACT, field, &text, 1, false);
    search_node *words = cnk_search_text(b, field, text, how);
    return how->open || field->part == PART_TIMESTAMP ? words : or_equal(b, field, &text, 1, how->zone, true, words);
}
