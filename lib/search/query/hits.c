/* The hits of a search, and its answer.
 *
 * Only as many hits are kept as the page has, in copies, since what they were found in is given back. They stand in a heap whose first is the
 * one that would be the last of the page, so that a better one takes its place. */
#include "search/query/hits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "search/match/text.h"
#include "search/query/histogram.h"
#include "search/query/hit_decoded.h"
#include "search/query/hit_json.h"
#include "search/query/mapping.h"
#include "search/query/query.h"
#include "search/query/notes.h"
#include "search/query/warnings.h"

/* ---- order ------------------------------------------------------------------------------------------------------------ */

static int compare_places(cnk_text a_topic, int32_t a, cnk_text b_topic, int32_t b) {
    const size_t len = a_topic.len < b_topic.len ? a_topic.len : b_topic.len;
    const int order = a_topic.p == b_topic.p ? 0 : memcmp(a_topic.p, b_topic.p, len);
    if (order) return order;
    if (a_topic.len != b_topic.len) return a_topic.len < b_topic.len ? -1 : 1;
    return (a > b) - (a < b);
}

/* Negative: a comes first. By the order's keys, topic, partition; then the newer offset, unless the oldest time comes first.
 * `mirrored` turns the ties of a descending order around. */
static int compare(const search_page *page, const search_after *a, const search_after *b) {
    if (page->last_one) return (a->offset < b->offset) - (a->offset > b->offset);
    const int way = page->mirrored || (page->kind.by_time && !page->kind.descending) ? 1 : -1;
    int order = page->order ? cnk_order_compare(page->order, a->rank, b->rank)
                            : way * ((a->timestamp > b->timestamp) - (a->timestamp < b->timestamp));
    if (!order && !b->topic.p) return 0;
    if (!order) order = (page->mirrored ? -1 : 1) * compare_places(a->topic, a->partition, b->topic, b->partition);
    return order ? order : way * ((a->offset > b->offset) - (a->offset < b->offset));
}

static search_after place_of(const search_target *t, const cnk_record *r, const char *rank) {
    return (search_after){
        .timestamp = r->timestamp, .offset = r->offset, .topic = t->topic, .partition = t->partition, .rank = rank};
}

static int compare_hits(const search_page *page, const search_hit *a, const search_hit *b) {
    const search_after x = place_of(a->target, &a->record, a->rank.p), y = place_of(b->target, &b->record, b->rank.p);
    return compare(page, &x, &y);
}

const search_hit *cnk_query_hits_last(const search_page *page) {
    const search_hit *own = page->count > 0 && page->count >= page->wanted ? page->hits[0] : NULL;
    return own && (!page->bar || compare_hits(page, own, page->bar) < 0) ? own : page->bar;
}

cnk_bar cnk_query_hits_bar(const search_page *page, const search_target *t, int64_t below) {
    const search_hit *last = cnk_query_hits_last(page);
    const int order = compare_places(t->topic, t->partition, last->target->topic, last->target->partition);
    const bool loses_ties = order > 0 || (order == 0 && below <= last->record.offset);
    return (cnk_bar){.score = last->score, .above = page->kind.keys == 1 && !page->mirrored && loses_ties};
}

/* ---- the heap --------------------------------------------------------------------------------------------------------- */

static void sink(search_page *page) {
    for (size_t i = 0;;) {
        size_t last = i;
        for (size_t child = 2 * i + 1; child <= 2 * i + 2 && child < page->count; child++)
            if (compare_hits(page, page->hits[child], page->hits[last]) > 0) last = child;
        if (last == i) return;
        search_hit *hit = page->hits[i];
        page->hits[i] = page->hits[last];
        page->hits[last] = hit;
        i = last;
    }
}

static void rise(search_page *page) {
    for (size_t i = page->count - 1; i > 0;) {
        const size_t parent = (i - 1) / 2;
        if (compare_hits(page, page->hits[i], page->hits[parent]) <= 0) return;
        search_hit *hit = page->hits[i];
        page->hits[i] = page->hits[parent];
        page->hits[parent] = hit;
        i = parent;
    }
}

static void drop_last(search_page *page) {
    search_hit *last = page->hits[0];
    page->bytes -= last->bytes;
    page->hits[0] = page->hits[--page->count];
    sink(page);
    cnk_free(last);
}

/* Not in the middle of a character. */
static int32_t whole_character(const uint8_t *value, int32_t at, int32_t len) {
    for (int i = 0; i < 3 && at > 0 && at < len && (value[at] & 0xc0) == 0x80; i++) at--;
    return at;
}

/* The piece of the value that is shown: *ret_from up to the end that it gives. */
static int32_t cut_value(const search_page *page, const cnk_record *r, int32_t *ret_from) {
    int32_t from = page->value_from;
    *ret_from = 0;
    if (!r->value || page->value_bytes == 0 || (from <= 0 && r->value_len <= page->value_bytes)) return r->value_len;
    if (from >= 0) { /* bytes, not text */
        if (from > r->value_len) from = r->value_len;
        *ret_from = from;
        return r->value_len - from > page->value_bytes ? from + page->value_bytes : r->value_len;
    }
    from = (int32_t)cnk_query_first(page->query, r->value, (size_t)r->value_len) - page->value_bytes / 4;
    if (from > r->value_len - page->value_bytes) from = r->value_len - page->value_bytes;
    if (from < 0) from = 0;
    *ret_from = whole_character(r->value, from, r->value_len);
    return whole_character(r->value, from + page->value_bytes, r->value_len);
}

static search_hit *copy(const search_hit *of) {
    const cnk_record *r = &of->record;
    const size_t key = r->key ? (size_t)r->key_len : 0, value = r->value ? (size_t)r->value_len : 0;
    const size_t bytes = sizeof(search_hit) + key + value + r->headers_len + of->rank.len + of->decoded.len;
    search_hit *hit = cnk_malloc(bytes);
    if (!hit) return NULL;
    *hit = *of;
    hit->bytes = bytes;
    uint8_t *to = hit->data;
    if (r->key) hit->record.key = memcpy(to, r->key, key);
    if (r->value) hit->record.value = memcpy(to + key, r->value, value);
    if (r->headers_len) memcpy(to + key + value, r->headers, r->headers_len);
    hit->record.headers = to + key + value;
    if (of->rank.p) hit->rank.p = memcpy(to + key + value + r->headers_len, of->rank.p, of->rank.len);
    if (of->decoded.len)
        hit->decoded.p = memcpy(to + key + value + r->headers_len + of->rank.len, of->decoded.p, of->decoded.len);
    return hit;
}

static bool has_place(const search_page *page, const search_target *target, const cnk_record *record, cnk_text rank) {
    const search_after here = place_of(target, record, rank.p);
    if (page->wanted == 0 || (page->after.set && compare(page, &here, &page->after) <= 0)) return false;
    const search_hit *hit = cnk_query_hits_last(page);
    if (!hit) return true;
    const search_after last = place_of(hit->target, &hit->record, hit->rank.p);
    return compare(page, &here, &last) <= 0;
}

void cnk_query_hits_cut(search_page *page, size_t count) {
    while (page->count > count) drop_last(page);
    if (page->wanted > count) page->wanted = count;
    page->cut = true;
}

/* Takes the hit, which is NULL if there was no memory. */
static int insert(search_page *page, search_hit *hit) {
    void *items = page->hits;
    if (!hit || cnk_array_reserve(&items, &page->capacity, page->count + 1, sizeof(search_hit *))) {
        cnk_free(hit);
        return CHRONIK_ENOMEM;
    }
    page->hits = items;
    page->hits[page->count++] = hit;
    page->bytes += hit->bytes;
    rise(page);
    if (page->count > page->wanted) drop_last(page);
    while (page->bytes > SEARCH_HITS_BYTES && page->count > 1) cnk_query_hits_cut(page, page->count - 1);
    return 0;
}

int cnk_query_hits_offer_hit(search_page *page, const search_hit *offered) {
    return has_place(page, offered->target, &offered->record, offered->rank) ? insert(page, copy(offered)) : 0;
}

void cnk_query_hits_admit_tie(query_search *s, const search_hit *hit) {
    if (s->by_key && s->page.count == 1 && s->page.hits[0]->record.timestamp == hit->record.timestamp)
        s->page.wanted = 2;
}

static int pack_decoded(const search_page *page, const cnk_record *r, cnk_decoder *decoder, cnk_writer *to) {
    const cnk_record *decoded = cnk_decoder_read_all(decoder, r);
    int32_t from = 0;
    if (!decoded) return CHRONIK_ENOMEM;
    const int32_t end = decoded->value != r->value ? cut_value(page, decoded, &from) : 0;
    cnk_query_decoded_pack(to, decoder, from, end);
    return to->error;
}

int cnk_query_hits_offer(search_page *page, const search_target *target, const cnk_record *r, cnk_decoder *decoder,
                         cnk_text rank, float score) {
    if (!has_place(page, target, r, rank)) return 0;
    search_hit hit = {.target = target, .value_size = r->value_len, .score = score, .rank = rank, .record = *r};
    const int32_t end = cut_value(page, r, &hit.value_from);
    if (r->value) hit.record.value += hit.value_from;
    if (r->value) hit.record.value_len = end - hit.value_from;
    cnk_writer packed;
    cnk_writer_growing(&packed, 0);
    int rc = pack_decoded(page, r, decoder, &packed);
    hit.decoded = (cnk_text){(const char *)packed.data, packed.len};
    if (!rc) rc = cnk_query_hits_offer_hit(page, &hit);
    cnk_writer_free(&packed);
    return rc;
}

int cnk_query_hits_take_bare(search_page *page, search_hit ***ret_hits, size_t *ret_count) {
    const size_t count = page->count;
    search_hit **bare = *ret_hits = cnk_calloc(count + 1, sizeof(search_hit *));
    if (!bare) return CHRONIK_ENOMEM;
    *ret_count = page->count = 0;
    for (size_t i = 0; i < count; i++) {
        search_hit *hit = page->hits[i];
        if (hit->bare) {
            bare[(*ret_count)++] = hit;
            page->bytes -= hit->bytes;
        } else {
            page->hits[page->count++] = hit;
            rise(page);
        }
    }
    return 0;
}

int cnk_query_hits_follow(search_page *part, const search_page *page) {
    const search_hit *last = cnk_query_hits_last(page);
    part->query = page->query;
    part->value_from = page->value_from;
    part->value_bytes = page->value_bytes;
    part->after = page->after;
    part->kind = page->kind;
    part->mirrored = page->mirrored;
    if (part->count == 0) part->wanted = part->last_one ? 1 : page->wanted;
    if (page->order && !part->order && cnk_order_fork(page->order, &part->order)) return CHRONIK_ENOMEM;
    if (!last || part->last_one) return 0;
    const cnk_record place = {.offset = last->record.offset, .timestamp = last->record.timestamp};
    cnk_free(part->bar);
    part->bar = copy(&(search_hit){.target = last->target, .score = last->score, .rank = last->rank, .record = place});
    return part->bar ? 0 : CHRONIK_ENOMEM;
}

int cnk_query_hits_join(search_page *page, search_page *part) {
    int rc = 0;
    if (part->cut) cnk_query_hits_cut(page, part->count);
    while (!rc && part->count > 0) rc = insert(page, part->hits[--part->count]);
    cnk_query_hits_clear(part);
    return rc;
}

void cnk_query_hits_clear(search_page *page) {
    for (size_t i = 0; i < page->count; i++) cnk_free(page->hits[i]);
    page->count = page->bytes = 0;
    page->cut = false;
}

void cnk_query_hits_free(search_page *page) {
    cnk_query_hits_clear(page);
    cnk_free(page->bar);
    cnk_free(page->hits);
    cnk_order_free(page->order);
    page->order = NULL;
    page->hits = NULL;
    page->bar = NULL;
}

/* The hits in their order: the heap gives away its last one again and again. */
static void sort(search_page *page) {
    const size_t count = page->count;
    while (page->count > 1) {
        search_hit *last = page->hits[0];
        page->hits[0] = page->hits[--page->count];
        sink(page);
        page->hits[page->count] = last;
    }
    page->count = count;
}

/* ---- what was looked at ----------------------------------------------------------------------------------------------- */

const char *cnk_query_failure_text(int error) {
    if (error == CHRONIK_ENOTLEADER) return "this node has no replica, and the partition's leader does not answer";
    if (error == CHRONIK_ELEADERUNAVAILABLE) return "the partition's leader does not answer, so records may be missing";
    if (error == CHRONIK_ESTORAGE) return CNK_STORAGE_WHY;
    if (error == SEARCH_ENOSCHEMAS) return "the schema registry is unavailable, so records were searched as bytes";
    if (error == SEARCH_ENOFIELDS)
        return "the aggregations lack records whose values cannot be decoded: broken JSON, or an unknown schema. "
               "All other records are counted. To see them, search for records that lack the field";
    if (error == CHRONIK_ETOOLARGE)
        return "the documents' keys need more than 128 MiB: use more partitions, or search without /_documents";
    return chronik_strerror(error);
}

static void put_shards(cnk_writer *w, const query_search *s) {
    size_t failed = 0, told = 0;
    for (size_t i = 0; i < s->target_count; i++) failed += s->targets[i].error != 0;
    cnk_json_object(w, "_shards");
    cnk_json_uint(w, "total", s->target_count);
    cnk_json_uint(w, "successful", s->target_count - failed);
    cnk_json_uint(w, "skipped", 0);
    cnk_json_uint(w, "failed", failed);
    if (failed > 0) cnk_json_array(w, "failures");
    for (size_t i = 0; i < s->target_count && told < 10; i++) { /* the first few */
        const search_target *t = &s->targets[i];
        if (!t->error) continue;
        told++;
        cnk_json_object(w, NULL);
        cnk_json_text(w, "index", t->topic);
        cnk_json_int(w, "shard", t->partition);
        cnk_json_object(w, "reason");
        cnk_json_string(w, "type", t->error == CHRONIK_ENOTLEADER ? "led_by_another_node" : "partition_exception");
        cnk_json_string(w, "reason", cnk_query_failure_text(t->error));
        cnk_json_object_end(w);
        cnk_json_object_end(w);
    }
    if (failed > 0) cnk_json_array_end(w);
    cnk_json_object_end(w);
}

static void put_range(cnk_writer *w, const search_target *t, int64_t from, int64_t to) {
    if (from >= to) return;
    cnk_json_object(w, NULL);
    cnk_json_text(w, "topic", t->topic);
    cnk_json_int(w, "partition", t->partition);
    cnk_json_int(w, "from", from);
    if (to < INT64_MAX) cnk_json_int(w, "to", to);
    cnk_json_object_end(w);
}

/* The ends of a topic mean nothing to a later topic of the same name. */
static void put_topic_ids(cnk_writer *w, const query_search *s) {
    char id[CNK_UUID_TEXT_SIZE];
    cnk_json_array(w, "topics");
    for (size_t i = 0; i < s->target_count; i++) {
        const search_target *t = &s->targets[i];
        if (cnk_uuid_is_zero(&t->topic_id) || (i > 0 && cnk_uuid_equal(&t->topic_id, &t[-1].topic_id))) continue;
        cnk_uuid_format(&t->topic_id, id);
        cnk_json_object(w, NULL);
        cnk_json_text(w, "topic", t->topic);
        cnk_json_string(w, "id", id);
        cnk_json_object_end(w);
    }
    cnk_json_array_end(w);
}

/* How the query was understood, and why it may have found nothing. */
static void put_reading(cnk_writer *w, const query_search *s) {
    const cnk_text reading = cnk_query_reading(s->query);
    if (reading.len > 0) cnk_json_text(w, "read_as", reading);
    cnk_query_notes_put(w, s);
    if ((s->found == 0 || s->decoding.note[0]) && s->unreadable > 0)
        cnk_json_uint(w, "unreadable_records", s->unreadable);
}

static void put_own(cnk_writer *w, const query_search *s) {
    size_t held = 0;
    for (size_t i = 0; i < s->target_count; i++) held += s->targets[i].held;
    cnk_json_object(w, "_chronik");
    cnk_json_uint(w, "bytes", s->bytes + s->afar.bytes);
    if (held) cnk_json_uint(w, "partitions_behind_open_transactions", held);
    if (s->judged) cnk_json_uint(w, "counted_by_index", s->judged);
    if (s->unindexed) cnk_json_uint(w, "unindexed_records", s->unindexed);
    if (s->unread) cnk_json_uint(w, "batches_not_opened", s->unread);
    if (s->page.cut) cnk_json_bool(w, "page_cut", true);
    if (s->form.fields_left_out) cnk_json_bool(w, "source_fields_left_out", true);
    put_reading(w, s);
    cnk_query_warnings_put(w, s);
    if (s->bars.wanted) cnk_query_histogram_put(w, &s->bars);
    if (s->timed_out) {
        cnk_json_array(w, "left");
        for (size_t i = 0; i < s->target_count; i++) {
            const search_target *t = &s->targets[i];
            if (t->error) continue;
            put_range(w, t, t->floor, t->low);
            put_range(w, t, t->at, t->high);
        }
        cnk_json_array_end(w);
    }
    if (s->tells_ends) {
        cnk_json_array(w, "ends");
        for (size_t i = 0; i < s->target_count; i++)
            if (!s->targets[i].error) put_range(w, &s->targets[i], s->targets[i].end, INT64_MAX);
        cnk_json_array_end(w);
        put_topic_ids(w, s);
    }
    cnk_json_object_end(w);
}

int cnk_query_target_error(const query_search *s, const search_target *t) {
    if (t->error) return t->error;
    return s->timed_out && (t->floor < t->low || t->at < t->high) ? CHRONIK_ETIMEDOUT : 0;
}

/* All that could match has been looked at. */
bool cnk_query_is_whole(const query_search *s) {
    bool whole = !s->timed_out && !s->skipped && s->unread == 0;
    for (size_t i = 0; i < s->target_count && whole; i++) {
        const search_target *t = &s->targets[i];
        whole = !t->error && t->low <= t->start && t->at >= t->high;
    }
    return whole;
}

/* ---- answers ---------------------------------------------------------------------------------------------------------- */

/* Documents are counted one further than was asked, which tells whether there are more. */
static void put_total(cnk_writer *w, const query_search *s) {
    const bool capped = s->form.documents && s->track > 0 && s->found >= (uint64_t)s->track;
    if (s->total_as_int) cnk_json_int(w, "total", s->track < 0 ? -1 : (int64_t)s->found);
    if (s->total_as_int || s->track < 0) return;
    cnk_json_object(w, "total");
    cnk_json_uint(w, "value", capped ? (uint64_t)s->track - 1 : s->found);
    cnk_json_string(w, "relation", !capped && cnk_query_is_whole(s) ? "eq" : "gte");
    cnk_json_object_end(w);
}

static void answer_hits(query_search *s, cnk_writer *w) {
    const chronik_io *io = s->rt->io;
    cnk_json_object(w, NULL);
    cnk_json_uint(w, "took", (io->jobs_ops->now_ns(io->jobs) - s->begun_ns) / 1000000);
    cnk_json_bool(w, "timed_out", s->timed_out);
    put_shards(w, s);
    cnk_json_object(w, "hits");
    put_total(w, s);
    cnk_json_key(w, "max_score");
    cnk_query_score_put(w, s,
                        s->page.count > 0 && s->page.kind.by_score && s->page.kind.descending ? s->page.hits[0] : NULL);
    cnk_json_array(w, "hits");
    cnk_query_hits_put(w, s);
    cnk_json_array_end(w);
    cnk_json_object_end(w);
    if (s->aggs) {
        cnk_json_key(w, "aggregations");
        cnk_aggs_put(s->aggs, w);
    }
    put_own(w, s);
    cnk_json_finish(w);
}

static void answer_count(query_search *s, cnk_writer *w) {
    cnk_json_object(w, NULL);
    cnk_json_uint(w, "count", s->found);
    cnk_json_bool(w, "timed_out", s->timed_out);
    put_shards(w, s);
    put_own(w, s);
    cnk_json_finish(w);
}

static void answer_document(query_search *s, cnk_writer *w) {
    const bool deleted = s->page.count > 0 && s->by_key && !s->page.hits[0]->record.value;
    const search_target *t = s->by_key && s->page.count > 0 ? s->page.hits[0]->target : NULL;
    const bool outdated = t && (t->error == CHRONIK_ELEADERUNAVAILABLE || t->at < t->high);
    if (s->page.count > 0 && !deleted && !outdated) {
        cnk_query_hits_put(w, s);
        cnk_put(w, "\n");
    } else if ((deleted && !outdated) || cnk_query_is_whole(s)) {
        s->status = 404;
        cnk_json_object(w, NULL);
        if (s->form.documents && s->target_count > 0) {
            cnk_json_text(w, "_index", s->targets[0].topic);
            cnk_json_string(w, "_type", SEARCH_DOCUMENT_TYPE);
            if (s->by_key) cnk_json_text(w, "_id", s->request.key);
        }
        cnk_json_bool(w, "found", false);
        cnk_query_key_warning_put(w, s);
        cnk_json_finish(w);
    } else {
        s->status = 504;
        cnk_query_error_put(w, s->status, "not all records could be searched");
    }
}

/* Its bytes alone; with the parameter `decode`, its JSON. */
static void answer_value(query_search *s, cnk_writer *w) {
    const cnk_record r = s->page.count > 0 ? cnk_query_decoded_record(s->page.hits[0]) : (cnk_record){0};
    if (r.value)
        cnk_write_bytes(w, r.value, (size_t)r.value_len);
    else
        answer_document(s, w);
}

static void answer_field_caps(query_search *s, cnk_writer *w) {
    cnk_json_object(w, NULL);
    cnk_json_bool(w, "timed_out", s->timed_out);
    put_shards(w, s);
    cnk_query_field_caps_put(s, w);
    cnk_json_finish(w);
}

/* A row for each topic. */
static void answer_topics(query_search *s, cnk_writer *w) {
    if (s->text && s->head_line) cnk_put(w, "health status index pri docs.count\n");
    if (!s->text) cnk_json_array(w, NULL);
    for (size_t i = 0, next; i < s->target_count; i = next) {
        const cnk_text topic = s->targets[i].topic;
        int64_t records = 0;
        bool whole = true;
        for (next = i; next < s->target_count && s->targets[next].topic.p == topic.p; next++) {
            const search_target *t = &s->targets[next];
            whole &= t->error == 0;
            if (!t->error) records += t->end - t->start;
        }
        const char *health = whole ? "green" : "red"; /* Elasticsearch's yellow says that all records are there */
        if (s->text) {
            cnk_putf(w, "%s open %s %zu %" PRId64 "\n", health, topic.p, next - i, records);
            continue;
        }
        cnk_json_line(w);
        cnk_json_object(w, NULL);
        cnk_json_string(w, "health", health);
        cnk_json_string(w, "status", "open");
        cnk_json_text(w, "index", topic);
        cnk_json_stringf(w, "pri", "%zu", next - i);
        cnk_json_stringf(w, "docs.count", "%" PRId64, records);
        cnk_json_object_end(w);
    }
    if (s->text) return;
    cnk_json_array_end(w);
    cnk_put(w, "\n");
}

void cnk_query_answer(query_search *s) {
    static void (*const answers[])(query_search * s, cnk_writer * w) = {[SEARCH_HITS] = answer_hits,
                                                                        [SEARCH_COUNT] = answer_count,
                                                                        [SEARCH_DOCUMENT] = answer_document,
                                                                        [SEARCH_VALUE] = answer_value,
                                                                        [SEARCH_TOPICS] = answer_topics,
                                                                        [SEARCH_FIELDS] = cnk_query_fields_put,
                                                                        [SEARCH_FIELD_CAPS] = answer_field_caps};
    sort(&s->page);
    s->status = 200;
    answers[s->kind](s, &s->answer);
}
