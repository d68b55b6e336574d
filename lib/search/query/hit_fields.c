/* Both members map a field's name to a list: of its values, or of fragments in which tags mark the matches. */
#include "search/query/hit_fields.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "search/match/date_format.h"
#include "search/match/highlight.h"
#include "search/match/query.h"
#include "search/match/text.h"
#include "search/query/document.h"
#include "search/query/meaning.h"

enum { DAY_MS = 86400000, WORD_BYTES_MAX = 40 /* a fragment grows by so much to end at a blank */ };

/* Appends elements for one value to a list that has *count of them. */
typedef void elements_put(cnk_writer *w, query_search *s, const search_value *v, const search_names *name,
                          size_t *count);

/* ---- fields ----------------------------------------------------------------------------------------------------------- */

/* The digits of a time behind its milliseconds. */
static cnk_text finer_digits(cnk_text time) {
    const char *point = memchr(time.p, '.', time.len);
    const size_t whole = strspn(time.p, "0123456789"), fraction = point ? strspn(point + 1, "0123456789") : 0;
    if (whole <= 10 && fraction > 3 && !strpbrk(point, "eE"))
        return (cnk_text){point + 4, fraction < 9 ? fraction - 3 : 6};
    const size_t len = whole != time.len || whole < 15 ? 0 : whole < 18 ? 3 : 6;
    return (cnk_text){time.p + time.len - len, len};
}

static void put_iso(cnk_writer *w, int64_t ms, cnk_text finer) {
    const int of_day = (int)((ms % DAY_MS + DAY_MS) % DAY_MS);
    int64_t year, month, day;
    cnk_date_of_days(ms / DAY_MS - (ms % DAY_MS < 0), &year, &month, &day);
    cnk_json_stringf(w, NULL, "%04d-%02d-%02dT%02d:%02d:%02d.%03d%.*sZ", (int)year, (int)month, (int)day,
                     of_day / 3600000, of_day / 60000 % 60, of_day / 1000 % 60, of_day % 1000, (int)finer.len, finer.p);
}

static void put_value(cnk_writer *w, query_search *s, const search_value *v, const search_names *name, size_t *count) {
    const search_pattern *asked = name->pattern;
    const bool of_record = v->origin == ORIGIN_TIME;
    int64_t ms = of_record ? strtoll(v->text.p, NULL, 10) : 0;
    char room[DATE_TEXT_BYTES];
    const bool is_time = of_record || (s->form.documents && !name->keyword && cnk_date_of_iso(v->text, &ms));
    ++*count;
    if (!is_time && (asked->format == TIME_AS_WRITTEN || !cnk_date_of_value(v->text, &ms)))
        cnk_query_scalar_put(w, v->type, v->text);
    else if (asked->format == TIME_OTHER)
        cnk_json_text(w, NULL, cnk_date_format_write(asked->other_format, NULL, ms, room));
    else if (asked->format == TIME_MILLIS || asked->format == TIME_SECONDS)
        cnk_json_stringf(w, NULL, "%" PRId64, asked->format == TIME_MILLIS ? ms : ms / 1000);
    else
        put_iso(w, ms, asked->format == TIME_ISO_NANOS && !of_record ? finer_digits(v->text) : cnk_text_of(""));
}

static int compare_texts(const void *a, const void *b) {
    return cnk_search_compare_texts(*(const cnk_text *)a, *(const cnk_text *)b);
}

/* The values of a keyword are texts, and its doc values are a sorted set of them. Returns how many it has put. */
static size_t put_keywords(cnk_writer *w, const search_value *values, size_t count, bool as_set) {
    cnk_text *texts = cnk_calloc(count, sizeof *texts);
    size_t n = 0;
    if (!texts) {
        w->error = CHRONIK_ENOMEM;
        return 0;
    }
    for (size_t i = 0; i < count; i++) texts[i] = values[i].text;
    if (as_set) qsort(texts, count, sizeof *texts, compare_texts);
    for (size_t i = 0; i < count; i++) {
        if (as_set && i > 0 && cnk_text_equal(texts[i - 1], texts[i])) continue;
        cnk_json_text(w, NULL, texts[i]);
        n++;
    }
    cnk_free(texts);
    return n;
}

static bool shows_keywords(const query_search *s, const search_names *name) {
    return s->form.documents && name->origin == ORIGIN_VALUE && name->pattern->format == TIME_AS_WRITTEN &&
           cnk_query_means_keyword(s, name->name);
}

/* ---- highlight -------------------------------------------------------------------------------------------------------- */

static void put_fragment(cnk_writer *w, cnk_text text, const uint8_t *marks, const search_fragments *how) {
    static const char special[] = "&<>\"'", *const entities[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&#x27;"};
    cnk_writer tagged;
    cnk_writer_growing(&tagged, SEARCH_ANSWER_BYTES);
    for (size_t i = 0; i < text.len && !tagged.error; i++) {
        const char *escaped = how->html ? memchr(special, text.p[i], sizeof special - 1) : NULL;
        if (marks[i] && (i == 0 || !marks[i - 1])) cnk_write_bytes(&tagged, how->pre_tag.p, how->pre_tag.len);
        if (escaped)
            cnk_put(&tagged, entities[escaped - special]);
        else
            cnk_write_u8(&tagged, (uint8_t)text.p[i]);
        if (marks[i] && (i + 1 == text.len || !marks[i + 1]))
            cnk_write_bytes(&tagged, how->post_tag.p, how->post_tag.len);
    }
    if (tagged.error)
        w->error = tagged.error;
    else
        cnk_json_text(w, NULL, (cnk_text){(const char *)tagged.data, tagged.len});
    if (w->len >= SEARCH_ANSWER_BYTES) w->error = CHRONIK_ETOOLARGE;
    cnk_writer_free(&tagged);
}

/* The next place from `at` on where a fragment may begin or end: at a blank if one is near, and never within a character. */
static size_t border(cnk_text text, size_t at, size_t limit) {
    for (size_t i = at; i < at + WORD_BYTES_MAX && i <= limit; i++)
        if (i == text.len || cnk_is_blank(text.p[i])) return i;
    while (at < limit && (text.p[at] & 0xc0) == 0x80) at++;
    return at;
}

static void put_fragments(cnk_writer *w, cnk_text text, const uint8_t *marks, const search_fragments *how,
                          size_t *count) {
    const size_t bytes = how->count == 0 || how->bytes == 0 ? text.len : how->bytes;
    for (size_t from = 0, to; !w->error && (how->count == 0 || *count < how->count); from = to) {
        const uint8_t *mark = memchr(marks + from, 1, text.len - from);
        if (!mark) return;
        const size_t match = (size_t)(mark - marks);
        if (text.len - from > bytes && match - from > bytes / 3) from = border(text, match - bytes / 3, match);
        while (from > 0 && from < match && cnk_is_blank(text.p[from])) from++;
        to = text.len - from > bytes ? border(text, from + bytes, text.len) : text.len;
        while (to < text.len && marks[to]) to++;
        ++*count;
        put_fragment(w, (cnk_text){text.p + from, to - from}, marks + from, how);
    }
}

static void put_marked(cnk_writer *w, query_search *s, const search_value *v, const search_names *name, size_t *count) {
    const search_pattern *asked = name->pattern;
    static const cnk_highlight_part parts[] = {
        [ORIGIN_KEY] = CNK_HIGHLIGHT_KEY, [ORIGIN_HEADER] = CNK_HIGHLIGHT_HEADER, [ORIGIN_VALUE] = CNK_HIGHLIGHT_VALUE};
    if (v->type != CNK_JSON_STRING || v->origin == ORIGIN_PLACE || v->text.len == 0) return;
    const cnk_highlight_part part = asked->fragments.any_field ? CNK_HIGHLIGHT_ANY : parts[v->origin];
    const cnk_text path = v->origin == ORIGIN_KEY ? cnk_text_of("") : v->path;
    uint8_t *marks = cnk_malloc(v->text.len);
    if (!marks || cnk_highlight_mark(s->query, &s->matcher, part, path, v->text, marks))
        w->error = CHRONIK_ENOMEM;
    else
        put_fragments(w, v->text, marks, &asked->fragments, count);
    cnk_free(marks);
}

/* ---- both ------------------------------------------------------------------------------------------------------------- */

/* Does the document have a field of the name that is at hand for a part of the record? */
static bool is_taken(const search_values *values, const search_names *n) {
    const cnk_text name = {n->name.p, n->name.len - (n->keyword ? strlen(".keyword") : 0)};
    if (!n->documents || (n->origin == ORIGIN_VALUE && cnk_text_equal(name, n->path))) return false;
    return cnk_query_values_have(values, name);
}

static void put_member(cnk_writer *w, query_search *s, const search_values *values, const char *name,
                       const search_pattern *patterns, elements_put *put) {
    const size_t before = w->len;
    cnk_json_object(w, name);
    const size_t begin = w->len;
    for (size_t first = 0, end; patterns && first < values->count && !w->error; first = end) {
        search_names names = {.patterns = patterns,
                              .origin = values->at[first].origin,
                              .path = values->at[first].path,
                              .documents = s->form.documents};
        end = first + cnk_query_values_of_field(values, first);
        while (cnk_query_names_next(&names)) {
            if (is_taken(values, &names)) continue;
            const size_t field = w->len;
            size_t count = 0;
            cnk_json_key_text(w, names.name);
            cnk_json_array(w, NULL);
            if (put == put_value && shows_keywords(s, &names))
                count = put_keywords(w, &values->at[first], end - first, names.pattern->doc_values);
            else
                for (size_t i = first; i < end && !w->error; i++) put(w, s, &values->at[i], &names, &count);
            cnk_json_array_end(w);
            if (count == 0) w->len = field;
        }
    }
    if (w->len > begin)
        cnk_json_object_end(w);
    else
        w->len = before;
}

void cnk_query_hit_fields_put(cnk_writer *w, query_search *s, const search_hit *hit) {
    search_values values;
    if (w->error || (!s->form.fields && !s->form.highlights)) return;
    cnk_query_values_read(&values, hit);
    w->error = values.error;
    put_member(w, s, &values, "fields", s->form.fields, put_value);
    put_member(w, s, &values, "highlight", s->form.highlights, put_marked);
    cnk_query_values_free(&values);
}
