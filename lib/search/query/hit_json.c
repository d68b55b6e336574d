/* A hit has one of two forms:
 *
 *                  _id                                  _source
 *     a record     partition-offset                     topic, partition, offset, timestamp, key, value, headers; then the value's other fields
 *     a document   the key, if the topic is compacted   the value, if it is a JSON object; else {"value":…}
 *
 * Clients rely on a record's members. So the value's fields never take their names, and never push a hit off the page. */
#include "search/query/hit_json.h"

#include <inttypes.h>
#include <string.h>

#include "platform/base/json_writer.h"
#include "search/match/date_format.h"
#include "search/match/text.h"
#include "search/query/document.h"
#include "search/query/hit_decoded.h"
#include "search/query/hit_fields.h"
#include "search/query/hits.h"
#include "search/query/warnings.h"

enum { HEADERS_SHOWN_MAX = 256 };

static bool same_name(const cnk_record_header *a, const cnk_record_header *b) {
    return a->key_len == b->key_len && memcmp(a->key, b->key, (size_t)a->key_len) == 0;
}

static void put_header_list(cnk_writer *w, const cnk_record *r) {
    cnk_record_header h;
    cnk_reader reader = cnk_record_headers(r);
    cnk_json_array(w, "headers");
    while (cnk_record_header_next(&reader, &h) == 1) {
        cnk_json_array(w, NULL);
        cnk_json_text(w, NULL, (cnk_text){(const char *)h.key, (size_t)h.key_len});
        cnk_query_header_bytes_put(w, h.value, h.value_len);
        cnk_json_array_end(w);
    }
    cnk_json_array_end(w);
}

/* Each name once: repeated ones have a list of values. */
static void put_headers(cnk_writer *w, const cnk_record *r) {
    cnk_record_header headers[HEADERS_SHOWN_MAX];
    cnk_reader reader = cnk_record_headers(r);
    size_t count = 0;
    while (count < HEADERS_SHOWN_MAX && cnk_record_header_next(&reader, &headers[count]) == 1) count++;
    cnk_json_object(w, "headers");
    for (size_t i = 0; i < count; i++) {
        size_t before = 0, same = 0;
        while (before < i && !same_name(&headers[before], &headers[i])) before++;
        if (before < i) continue;
        cnk_json_key_text(w, (cnk_text){(const char *)headers[i].key, (size_t)headers[i].key_len});
        for (size_t n = i + 1; n < count; n++) same += same_name(&headers[n], &headers[i]);
        if (same) cnk_json_array(w, NULL);
        cnk_query_header_bytes_put(w, headers[i].value, headers[i].value_len);
        for (size_t n = i + 1; same && n < count; n++)
            if (same_name(&headers[n], &headers[i]))
                cnk_query_header_bytes_put(w, headers[n].value, headers[n].value_len);
        if (same) cnk_json_array_end(w);
    }
    cnk_json_object_end(w);
    if ((size_t)r->header_count > count) cnk_json_uint(w, "headers_left_out", (size_t)r->header_count - count);
}

static void put_members(cnk_writer *w, const query_search *s, const search_hit *hit, unsigned wanted, bool with_value) {
    const cnk_record *r = &hit->record;
    if (wanted & SOURCE_TOPIC) cnk_json_text(w, "topic", hit->target->topic);
    if (wanted & SOURCE_PARTITION) cnk_json_int(w, "partition", hit->target->partition);
    if (wanted & SOURCE_OFFSET) cnk_json_int(w, "offset", r->offset);
    if (wanted & SOURCE_TIMESTAMP) cnk_json_int(w, "timestamp", r->timestamp);
    if (wanted & SOURCE_KEY) cnk_query_bytes_put(w, "key", "key_base64", r->key, r->key ? (size_t)r->key_len : 0);
    if (wanted & SOURCE_VALUE && with_value)
        cnk_query_bytes_put(w, "value", "value_base64", r->value, r->value ? (size_t)r->value_len : 0);
    else if (wanted & SOURCE_VALUE)
        cnk_json_int(w, "value_left_out", r->value_len);
    if (wanted & SOURCE_VALUE && r->value && r->value_len < hit->value_size) {
        cnk_json_int(w, "value_from", hit->value_from);
        cnk_json_int(w, "value_size", hit->value_size);
    }
    if (wanted & SOURCE_HEADERS) (s->header_list ? put_header_list : put_headers)(w, r);
}

static void put_source(cnk_writer *w, const query_search *s, const search_hit *hit, bool with_value) {
    static const char *const taken[] = {SOURCE_NAMES, "key_base64", "value_base64",     "value_left_out",
                                        "value_from", "value_size", "headers_left_out", NULL};
    const search_form *form = &s->form;
    const cnk_record decoded = cnk_query_decoded_record(hit);
    unsigned texts = with_value && !form->fields_left_out ? form->members : 0;
    cnk_json_object(w, "_source");
    if (!form->documents) {
        put_members(w, s, hit, form->members, with_value);
        if (with_value && form->adds_fields) (void)cnk_query_document_put(w, &decoded, form, taken);
    } else if (!with_value || !cnk_query_document_put(w, &decoded, form, NULL)) {
        put_members(w, s, hit, form->members & SOURCE_VALUE, with_value);
    } else {
        texts &= SOURCE_KEY;
    }
    cnk_json_object_end(w);
    cnk_query_decoded_put(w, hit, texts);
}

void cnk_query_score_put(cnk_writer *w, const query_search *s, const search_hit *hit) {
    if (s->scorer && hit)
        cnk_score_put(w, hit->score);
    else
        cnk_json_null(w, NULL);
}

static void put_keys(cnk_writer *w, const query_search *s, const search_hit *hit) {
    if (s->page.order)
        cnk_order_put(s->page.order, hit->rank.p, w);
    else
        cnk_json_int(w, NULL, hit->record.timestamp);
}

/* The number of a key with a format is milliseconds. Other values stay as they are. */
static void put_formatted_keys(cnk_writer *w, const query_search *s, const search_hit *hit) {
    char room[DATE_TEXT_BYTES];
    cnk_writer keys;
    cnk_json json;
    cnk_writer_growing(&keys, 0);
    cnk_json_array(&keys, NULL);
    put_keys(&keys, s, hit);
    cnk_json_array_end(&keys);
    if (keys.error) w->error = keys.error;
    cnk_json_open(&json, keys.data, keys.len);
    (void)cnk_json_next(&json);
    for (size_t i = 0; i < s->page.kind.keys && !w->error; i++) {
        const uint8_t *begin = json.p + (i > 0); /* behind the comma */
        const cnk_text format = s->form.sort_formats[i];
        int64_t ms;
        if (cnk_json_next(&json) == CNK_JSON_NUMBER && format.p && cnk_date_of_epoch(json.text, false, &ms))
            cnk_json_text(w, NULL, cnk_date_format_write(format, NULL, ms, room));
        else
            cnk_json_splice(w, begin, (size_t)(json.p - begin));
    }
    cnk_writer_free(&keys);
}

static void put_sort(cnk_writer *w, const query_search *s, const search_hit *hit) {
    cnk_json_key(w, "_score");
    cnk_query_score_put(w, s, hit);
    cnk_json_array(w, "sort");
    (s->form.has_sort_formats ? put_formatted_keys : put_keys)(w, s, hit);
    cnk_json_stringf(w, NULL, "%s/%" PRId32 "/%" PRId64, hit->target->topic.p, hit->target->partition,
                     hit->record.offset);
    cnk_json_array_end(w);
}

/* GET /{index}/_doc/{id} finds the hit again by it. */
static void put_id(cnk_writer *w, const query_search *s, const search_hit *hit) {
    const cnk_record *r = &hit->record;
    const cnk_text key = {(const char *)r->key, r->key ? (size_t)r->key_len : 0};
    int32_t partition;
    int64_t offset;
    const bool number = (key.len == 4 || key.len == 8) && !cnk_text_is_plain(key); /* `ids` would miss its bytes */
    if (s->form.documents && (hit->target->has_documents || s->by_key) && key.len > 0 && !number &&
        cnk_query_is_utf8(key.p, key.len) && !cnk_query_id_is_place(key, &partition, &offset))
        cnk_json_text(w, "_id", key);
    else
        cnk_json_stringf(w, "_id", "%" PRId32 "-%" PRId64, hit->target->partition, r->offset);
}

static void put_hit(cnk_writer *w, query_search *s, const search_hit *hit, bool with_value) {
    cnk_json_object(w, NULL);
    cnk_json_text(w, "_index", hit->target->topic);
    if (s->form.documents) cnk_json_string(w, "_type", SEARCH_DOCUMENT_TYPE);
    put_id(w, s, hit);
    if (s->kind == SEARCH_DOCUMENT) cnk_json_bool(w, "found", true);
    if (s->kind != SEARCH_DOCUMENT) put_sort(w, s, hit);
    if (!s->form.no_source) put_source(w, s, hit, with_value);
    if (with_value) cnk_query_hit_fields_put(w, s, hit);
    cnk_query_key_warning_put(w, s);
    cnk_json_object_end(w);
}

/* False: the page ends early, before the response's limit. */
static bool put_page(cnk_writer *w, query_search *s) {
    s->page.shown = 0;
    for (size_t i = s->from; i < s->page.count; i++, s->page.shown++) {
        const size_t before = w->len;
        if (i > 0 && s->by_key) break; /* it only shows a tie */
        if (i > s->from) cnk_json_line(w);
        put_hit(w, s, s->page.hits[i], true);
        if (w->len < SEARCH_ANSWER_BYTES && !w->error) continue;
        w->len = before;
        if (w->error == CHRONIK_ETOOLARGE) w->error = 0;
        return false;
    }
    return true;
}

/* A hit that is too large by itself lacks its value. */
void cnk_query_hits_put(cnk_writer *w, query_search *s) {
    const size_t before = w->len;
    if (put_page(w, s)) return;
    if (s->form.adds_fields && !s->form.documents && !s->form.includes && !s->form.excludes && !s->form.no_source) {
        s->form.adds_fields = false;
        s->form.fields_left_out = true;
        w->len = before;
        if (put_page(w, s)) return;
    }
    s->page.cut = true;
    if (s->page.shown > 0) return;
    put_hit(w, s, s->page.hits[s->from], false);
    s->page.shown = 1;
}
