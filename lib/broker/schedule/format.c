/* See format.h. */
#include "broker/schedule/format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/mem.h"

enum { PAIR_BYTES = 12, HEADERS_USUAL = 16, NUMBER_SIZE = 24, ORIGIN_SIZE = 256 + NUMBER_SIZE };

cnk_schedule_kind cnk_schedule_kind_of(const cnk_batch *batch) {
    if (batch->producer_id != -1 || batch->producer_epoch != CNK_SCHEDULE_MARK) return CNK_SCHEDULE_CLIENT;

    const bool is_known = batch->base_sequence >= CNK_SCHEDULE_CLAIM && batch->base_sequence <= CNK_SCHEDULE_LOST;
    return is_known ? (cnk_schedule_kind)batch->base_sequence : CNK_SCHEDULE_HOLE;
}

void cnk_schedule_builder_init(cnk_batch_builder *builder, cnk_schedule_kind kind) {
    cnk_batch_builder_init(builder, 0, 0, 0);
    cnk_batch_builder_producer(builder, -1, CNK_SCHEDULE_MARK, (int32_t)kind);
}

/* ---- commands --------------------------------------------------------------------------------------------------- */

static void write_pairs(cnk_writer *w, const cnk_schedule_pair *pairs, size_t count) {
    cnk_write_be32(w, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        cnk_write_be32(w, (uint32_t)pairs[i].partition);
        cnk_write_be64(w, (uint64_t)pairs[i].offset);
    }
}

int cnk_schedule_command_write(cnk_schedule_kind kind, const cnk_schedule_command *c, int64_t now_ms, cnk_writer *out) {
    cnk_writer value;
    cnk_writer_growing(&value, 0);
    cnk_write_bytes(&value, c->target.bytes, sizeof c->target.bytes);
    cnk_write_be64(&value, (uint64_t)c->value);
    write_pairs(&value, c->places, c->place_count);
    write_pairs(&value, c->jobs, c->job_count);

    cnk_batch_builder builder;
    cnk_schedule_builder_init(&builder, kind);
    const cnk_record_spec record = {.timestamp = now_ms, .value = value.data, .value_len = value.len};
    int rc = value.error != 0 ? value.error : cnk_batch_builder_add(&builder, &record);
    if (rc == 0) rc = cnk_batch_builder_finish(&builder, out);

    cnk_batch_builder_free(&builder);
    cnk_writer_free(&value);
    return rc;
}

static int read_pairs(cnk_reader *r, cnk_schedule_pair **ret_pairs, size_t *ret_count) {
    const size_t count = cnk_read_be32(r);
    if (r->error != 0 || count > cnk_reader_left(r) / PAIR_BYTES) return CHRONIK_ECORRUPT;

    cnk_schedule_pair *pairs = cnk_calloc(count + 1, sizeof *pairs);
    if (!pairs) return CHRONIK_ENOMEM;
    *ret_pairs = pairs;
    *ret_count = count;

    for (size_t i = 0; i < count; i++) {
        const uint32_t partition = cnk_read_be32(r);
        pairs[i] = (cnk_schedule_pair){(int32_t)partition, (int64_t)cnk_read_be64(r)};
        if (partition >= CNK_SCHEDULE_PARTITIONS_MAX || pairs[i].offset < 0) return CHRONIK_ECORRUPT;
    }
    return 0;
}

int cnk_schedule_command_read(const cnk_record *record, cnk_schedule_command *ret_command) {
    cnk_schedule_command c = {0};
    if (record->value_len < (int32_t)sizeof c.target.bytes) return CHRONIK_ECORRUPT;

    cnk_reader r = cnk_reader_of(record->value, (size_t)record->value_len);
    memcpy(c.target.bytes, record->value, sizeof c.target.bytes);
    (void)cnk_read_bytes(&r, sizeof c.target.bytes);
    c.value = (int64_t)cnk_read_be64(&r);

    int rc = read_pairs(&r, &c.places, &c.place_count);
    if (rc == 0) rc = read_pairs(&r, &c.jobs, &c.job_count);
    for (size_t i = 1; rc == 0 && i < c.place_count; i++)
        if (c.places[i - 1].partition >= c.places[i].partition) rc = CHRONIK_ECORRUPT;

    if (rc == 0)
        *ret_command = c;
    else
        cnk_schedule_command_free(&c);
    return rc;
}

void cnk_schedule_command_free(cnk_schedule_command *c) {
    cnk_free(c->places);
    cnk_free(c->jobs);
    *c = (cnk_schedule_command){0};
}

static int by_partition(const void *key, const void *pair) {
    return *(const int32_t *)key - ((const cnk_schedule_pair *)pair)->partition;
}

ptrdiff_t cnk_schedule_place_of(const cnk_schedule_command *c, int32_t partition) {
    if (c->place_count == 0) return -1;

    const cnk_schedule_pair *found = bsearch(&partition, c->places, c->place_count, sizeof *c->places, by_partition);
    return found ? found - c->places : -1;
}

/* ---- jobs and their copies -------------------------------------------------------------------------------------- */

static cnk_text name_of(const cnk_record_header *h) { return (cnk_text){(const char *)h->key, (size_t)h->key_len}; }

static cnk_record_header header_of(const char *name, const void *value, int len) {
    return (cnk_record_header){(const uint8_t *)name, value, (int32_t)strlen(name), len};
}

int64_t cnk_schedule_number_of(const cnk_schedule_item *item) {
    if (item->kind == CNK_SCHEDULE_CLIENT) return item->record.offset;
    if (item->kind != CNK_SCHEDULE_MOVED) return -1;

    cnk_reader headers = cnk_record_headers(&item->record);
    cnk_record_header h;
    if (cnk_record_header_next(&headers, &h) != 1 || !cnk_text_is(name_of(&h), CNK_SCHEDULE_HEADER_NUMBER)) return -1;

    const int64_t number = h.value_len == sizeof number ? (int64_t)cnk_load_be64(h.value) : -1;
    return number >= 0 && number < item->record.offset ? number : -1;
}

cnk_text cnk_schedule_copy_key(const cnk_record *r) {
    cnk_text key = {(const char *)r->key, r->key ? (size_t)r->key_len : 0};
    cnk_reader headers = cnk_record_headers(r);

    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;)
        if (cnk_text_is(name_of(&h), CNK_SCHEDULE_HEADER_KEY))
            key = (cnk_text){(const char *)h.value, h.value ? (size_t)h.value_len : 0};
    return key;
}

/* Of the headers with our prefix, only a moved job keeps one: the key of its copy. */
static bool is_kept(const cnk_record_header *h, bool is_copy) {
    const size_t prefix = strlen(CNK_SCHEDULE_HEADER_PREFIX);
    if ((size_t)h->key_len < prefix || memcmp(h->key, CNK_SCHEDULE_HEADER_PREFIX, prefix) != 0) return true;
    return !is_copy && cnk_text_is(name_of(h), CNK_SCHEDULE_HEADER_KEY);
}

/* Adds a moved job with a header before its own, or a copy with two behind them. */
static int add(cnk_batch_builder *builder, const cnk_record *r, int64_t timestamp, const cnk_record_header *first,
               const cnk_record_header last[2]) {
    const size_t room = (size_t)r->header_count + 2;
    cnk_record_header usual[HEADERS_USUAL], *all = room <= HEADERS_USUAL ? usual : cnk_calloc(room, sizeof *all);
    if (!all) return CHRONIK_ENOMEM;

    size_t count = 0;
    if (first) all[count++] = *first;
    cnk_reader headers = cnk_record_headers(r);
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;)
        if (is_kept(&h, last != NULL)) all[count++] = h;
    for (int i = 0; last && i < 2; i++) all[count++] = last[i];

    const cnk_record_spec spec = {.timestamp = timestamp,
                                  .key = r->key,
                                  .key_len = r->key ? (size_t)r->key_len : 0,
                                  .value = r->value,
                                  .value_len = r->value ? (size_t)r->value_len : 0,
                                  .headers = all,
                                  .header_count = count};
    const int rc = cnk_batch_builder_add(builder, &spec);
    if (all != usual) cnk_free(all);
    return rc;
}

int cnk_schedule_add_moved(cnk_batch_builder *builder, const cnk_record *record, int64_t number, int64_t due_ms) {
    uint8_t bytes[sizeof number];
    cnk_store_be64(bytes, (uint64_t)number);

    const cnk_record_header first = header_of(CNK_SCHEDULE_HEADER_NUMBER, bytes, sizeof bytes);
    return add(builder, record, due_ms, &first, NULL);
}

int cnk_schedule_add_copy(cnk_batch_builder *builder, const cnk_record *record, const char *topic, int64_t number,
                          int64_t due_ms, int64_t now_ms) {
    char due[NUMBER_SIZE], origin[ORIGIN_SIZE];
    const cnk_record_header last[2] = {
        header_of(CNK_SCHEDULE_HEADER_DUE, due, snprintf(due, sizeof due, "%" PRId64, due_ms)),
        header_of(CNK_SCHEDULE_HEADER_ORIGIN, origin,
                  snprintf(origin, sizeof origin, "%.249s:%" PRId64, topic, number))};

    const cnk_text key = cnk_schedule_copy_key(record);
    cnk_record copy = *record;
    copy.key = (const uint8_t *)key.p;
    copy.key_len = key.p ? (int32_t)key.len : -1;
    return add(builder, &copy, now_ms, NULL, last);
}

int64_t cnk_schedule_origin_of(const cnk_record *record, const char *topic) {
    cnk_reader headers = cnk_record_headers(record);
    cnk_record_header last = {0};
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;) last = h;

    const int32_t before = (int32_t)strlen(topic) + 1, digits = last.value_len - before;
    if (digits < 1 || digits >= NUMBER_SIZE || !cnk_text_is(name_of(&last), CNK_SCHEDULE_HEADER_ORIGIN)) return -1;
    if (memcmp(last.value, topic, (size_t)before - 1) != 0 || last.value[before - 1] != ':') return -1;

    char text[NUMBER_SIZE] = {0};
    memcpy(text, last.value + before, (size_t)digits);
    return strtoll(text, NULL, 10);
}
