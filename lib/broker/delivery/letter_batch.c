/* See letter_batch.h. A copy has the record's own headers, then Kafka's six, then the id of the source topic. Two more
 * may follow: why the copy has failed, and the worker's reason. That may quote the record, so it needs the copy option. */
#include "broker/delivery/letter_batch.h"

#include <stdio.h>

#include "broker/delivery/window.h"
#include "broker/request/request.h"
#include "platform/base/mem.h"
#include "storage/record/record.h"

#define PREFIX "__dlq.errors."
enum { OWN_HEADERS = 9 };

static const char deleted[] = "The record has been deleted.", unreadable[] = "The record cannot be read.",
                  too_large[] = "The record exceeds max.message.bytes of the dead-letter topic.";

/* Walks a block's records in the order of their offsets. */
typedef struct source {
    const cnk_block *block;
    const cnk_block_batch *open; /* NULL: none */
    uint8_t *data;
    cnk_batch batch;
    cnk_records records;
    cnk_record record;
    int status; /* of cnk_records_next, or the error of opening the batch */
} source;

static void source_close(source *s) {
    cnk_records_close(&s->records);
    cnk_free(s->data);
    *s = (source){.block = s->block};
}

static int source_open(source *s, const cnk_block_batch *batch) {
    cnk_slices at = batch->at;
    source_close(s);
    s->open = batch;
    s->data = cnk_malloc(batch->bytes);
    if (s->data == NULL) return CHRONIK_ENOMEM;
    cnk_slices_copy(&at, s->data, batch->bytes);
    int rc = cnk_batch_parse(s->data, batch->bytes, &s->batch);
    if (rc == 0) rc = cnk_records_open(&s->batch, CNK_PRODUCE_DECOMPRESSED_MAX, &s->records);
    return rc == 0 ? cnk_records_next(&s->records, &s->record) : rc;
}

/* NULL: s->record is the offset's. Otherwise the reason why it is not. */
static const char *source_seek(source *s, int64_t offset) {
    if (s->block->error != 0) return s->block->error == CHRONIK_EOFFSETRANGE ? deleted : unreadable;
    const cnk_block_batch *batch = cnk_delivery_block_find(s->block, offset);
    if (batch == NULL || batch->first > offset) return deleted;
    if (batch != s->open) s->status = source_open(s, batch);
    while (s->status == 1 && s->record.offset < offset) s->status = cnk_records_next(&s->records, &s->record);
    if (s->status < 0) return unreadable;
    return s->status == 1 && s->record.offset == offset ? NULL : deleted;
}

/* The block tells about the offsets below this one. */
static int64_t block_reach(const cnk_block *b) {
    if (b->error == 0) return b->end;
    if (b->part.damage_end > 0) return b->part.damage_end;
    return b->error == CHRONIK_EOFFSETRANGE && b->part.log_start_offset > b->from ? b->part.log_start_offset
                                                                                  : b->from + 1;
}

static cnk_record_header header_of(const char *key, cnk_text value) {
    return (cnk_record_header){(const uint8_t *)key, (const uint8_t *)value.p, (int32_t)strlen(key),
                               (int32_t)value.len};
}

/* The headers of an earlier letter are left out, so that each name stands once. */
static size_t copy_headers(const cnk_record *record, cnk_record_header *to) {
    cnk_reader from = cnk_record_headers(record);
    size_t count = 0;
    for (cnk_record_header h; cnk_record_header_next(&from, &h) == 1;)
        if ((size_t)h.key_len < strlen(PREFIX) || memcmp(h.key, PREFIX, strlen(PREFIX)) != 0) to[count++] = h;
    return count;
}

/* `record` and `failure` may be NULL, and `reason` empty. */
static int add(cnk_batch_builder *builder, const cnk_letter_batch *b, const cnk_letter *letter,
               const cnk_record *record, const char *failure, cnk_text reason) {
    char partition[12], offset[21], deliveries[8];
    if (record && record->headers_len > b->bytes_max) return CHRONIK_ETOOLARGE;
    cnk_record_header *headers = cnk_calloc((size_t)(record ? record->header_count : 0) + OWN_HEADERS, sizeof *headers);
    if (headers == NULL) return CHRONIK_ENOMEM;
    size_t n = record ? copy_headers(record, headers) : 0;
    snprintf(partition, sizeof partition, "%d", (int)b->partition);
    snprintf(offset, sizeof offset, "%lld", (long long)letter->offset);
    snprintf(deliveries, sizeof deliveries, "%d", letter->deliveries);
    const bool rejected = letter->cause == CNK_CAUSE_REJECTED; /* clients compare the two messages with Kafka's */
    headers[n++] = header_of(PREFIX "topic", cnk_text_of(b->topic));
    headers[n++] = header_of(PREFIX "partition", cnk_text_of(partition));
    headers[n++] = header_of(PREFIX "offset", cnk_text_of(offset));
    headers[n++] = header_of(PREFIX "group", b->group);
    headers[n++] = header_of(PREFIX "delivery.count", cnk_text_of(deliveries));
    headers[n++] = header_of(PREFIX "message", cnk_text_of(rejected ? "Offset rejected by client."
                                                                    : "Offset delivery count exceeded the threshold."));
    headers[n++] = header_of(PREFIX "topic.id", cnk_text_of(b->topic_id));
    if (failure) headers[n++] = header_of(PREFIX "copy.failure", cnk_text_of(failure));
    if (reason.len > 0) headers[n++] = header_of(PREFIX "reason", reason);
    cnk_record_spec spec = {.timestamp = b->now_ms, .headers = headers, .header_count = n};
    if (record) {
        spec.key = record->key;
        spec.key_len = record->key ? (size_t)record->key_len : 0;
        spec.value = record->value;
        spec.value_len = record->value ? (size_t)record->value_len : 0;
    }
    const int rc = cnk_batch_builder_add(builder, &spec);
    cnk_free(headers);
    return rc;
}

/* A letter that does not fit into an empty batch loses its reason. */
static int add_explained(cnk_batch_builder *builder, const cnk_letter_batch *b, const cnk_letter *letter,
                         const cnk_record *record, const char *failure) {
    const int rc = add(builder, b, letter, record, failure, letter->reason);
    if (rc != CHRONIK_ETOOLARGE || builder->count > 0 || letter->reason.len == 0) return rc;

    return add(builder, b, letter, record, failure, (cnk_text){0});
}

static int add_copy(cnk_batch_builder *builder, cnk_letter_batch *b, const cnk_letter *letter, source *s) {
    const char *failure = source_seek(s, letter->offset);
    if (s->status == CHRONIK_ENOMEM) return s->status;
    const int rc = add_explained(builder, b, letter, failure ? NULL : &s->record, failure);
    if (rc != CHRONIK_ETOOLARGE || builder->count > 0) return rc;

    if (!failure) b->uncopied_bytes = s->open->bytes;
    return add_explained(builder, b, letter, NULL, too_large);
}

int cnk_delivery_letter_batch_build(cnk_letter_batch *batch, cnk_writer *out) {
    const int64_t reach = batch->block ? block_reach(batch->block) : INT64_MAX;
    source s = {.block = batch->block};
    cnk_batch_builder builder;
    int rc = 0;
    cnk_batch_builder_init(&builder, 0, 0, batch->bytes_max);
    for (size_t i = 0; rc == 0 && i < batch->count && batch->letters[i].offset < reach; i++) {
        const cnk_letter *letter = &batch->letters[i];
        rc = batch->block ? add_copy(&builder, batch, letter, &s)
                          : add(&builder, batch, letter, NULL, NULL, (cnk_text){0});
    }
    batch->count = (size_t)builder.count;
    if (rc != CHRONIK_ENOMEM && batch->count > 0) rc = cnk_batch_builder_finish(&builder, out);
    source_close(&s);
    cnk_batch_builder_free(&builder);
    return rc;
}
