/* See plain.h. A record counts from its batch's first offset and time, so it keeps its bytes under a copy of that header. */
#include "broker/delivery/plain.h"

#include "broker/request/request.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

bool cnk_delivery_plain_is_slow(const cnk_block *block) {
    for (size_t i = 0; i < block->count; i++)
        if (block->batches[i].is_compressed) return true;
    return false;
}

static int add_records(cnk_plain *plain, const cnk_batch *batch, cnk_records *records) {
    const uint32_t header_at = (uint32_t)plain->data.len, body_at = header_at + CNK_BATCH_HEADER_BYTES;
    const uint8_t *body = records->p;
    cnk_write_bytes(&plain->data, batch->data, CNK_BATCH_HEADER_BYTES);
    cnk_write_bytes(&plain->data, body, (size_t)(records->end - body));
    if (plain->data.error != 0) return CHRONIK_ENOMEM;

    int rc;
    cnk_record r;
    int64_t lowest = batch->base_offset;
    for (const uint8_t *at = body; (rc = cnk_records_next(records, &r)) == 1; at = records->p) {
        if (r.offset < lowest || r.offset > batch->base_offset + batch->last_offset_delta)
            return CHRONIK_ECORRUPTMESSAGE;
        if (cnk_array_reserve((void **)&plain->records, &plain->capacity, plain->count + 1, sizeof *plain->records))
            return CHRONIK_ENOMEM;

        lowest = r.offset + 1;
        plain->records[plain->count++] = (cnk_plain_record){.offset = r.offset,
                                                            .timestamp = r.timestamp,
                                                            .header_at = header_at,
                                                            .at = body_at + (uint32_t)(at - body),
                                                            .len = (uint32_t)(records->p - at),
                                                            .key_at = r.key ? body_at + (uint32_t)(r.key - body) : 0,
                                                            .key_len = r.key_len};
    }
    return rc;
}

/* After an error, the table is as before. */
static int add_batch(cnk_plain *plain, const cnk_block_batch *from) {
    cnk_slices at = from->at;
    const uint8_t *data = cnk_slices_take(&at, from->bytes);
    uint8_t *joined = data ? NULL : cnk_malloc(from->bytes);
    if (data == NULL && joined == NULL) return CHRONIK_ENOMEM;
    if (joined) cnk_slices_copy(&at, joined, from->bytes);

    const size_t count = plain->count;
    cnk_batch batch;
    cnk_records records = {0};
    int rc = cnk_batch_parse(data ? data : joined, from->bytes, &batch);
    if (rc == 0) rc = cnk_records_open(&batch, CNK_PRODUCE_DECOMPRESSED_MAX, &records);
    if (rc == 0) rc = add_records(plain, &batch, &records);
    if (rc != 0) plain->count = count;

    cnk_records_close(&records);
    cnk_free(joined);
    return rc == 0 || rc == CHRONIK_ENOMEM ? rc : CHRONIK_ECORRUPTMESSAGE;
}

int cnk_delivery_plain_new(const cnk_block *block, cnk_plain **ret_plain) {
    cnk_plain *plain = cnk_calloc(1, sizeof *plain);
    if (plain == NULL) return CHRONIK_ENOMEM;
    cnk_writer_growing(&plain->data, 0);

    int rc = 0;
    size_t done = 0;
    while (done < block->count && cnk_delivery_plain_bytes(plain) < CNK_PLAIN_BYTES_MAX &&
           (rc = add_batch(plain, &block->batches[done])) == 0)
        done++;

    plain->from = done > 0 && block->batches[0].first < block->from ? block->batches[0].first : block->from;
    plain->end = done < block->count ? block->batches[done].first : block->end;
    if (plain->end <= block->from) {
        CNK_ASSERT(rc != 0);
        cnk_delivery_plain_free(plain);
        return rc;
    }

    *ret_plain = plain;
    return 0;
}

void cnk_delivery_plain_free(cnk_plain *plain) {
    if (plain == NULL) return;

    cnk_writer_free(&plain->data);
    cnk_free(plain->records);
    cnk_free(plain);
}

size_t cnk_delivery_plain_bytes(const cnk_plain *plain) {
    return sizeof *plain + plain->data.len + plain->count * sizeof *plain->records;
}

size_t cnk_delivery_plain_find(const cnk_plain *plain, int64_t offset) {
    size_t low = 0, high = plain->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (plain->records[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const cnk_plain_record *cnk_delivery_plain_record(const cnk_plain *plain, int64_t offset) {
    const size_t i = cnk_delivery_plain_find(plain, offset);
    return i < plain->count && plain->records[i].offset == offset ? &plain->records[i] : NULL;
}

cnk_text cnk_delivery_plain_key(const cnk_plain *plain, const cnk_plain_record *record) {
    if (record->key_len < 0) return (cnk_text){0};
    return (cnk_text){(const char *)plain->data.data + record->key_at, (size_t)record->key_len};
}

/* ---- cutting ---------------------------------------------------------------------------------------------------- */

int cnk_delivery_cut_reserve(cnk_cut *cut, const cnk_plain_record *record) {
    return cnk_writer_reserve(&cut->out, CNK_BATCH_HEADER_BYTES + record->len) == 0 ? 0 : CHRONIK_ENOMEM;
}

void cnk_delivery_cut_add(cnk_cut *cut, const cnk_plain *plain, const cnk_plain_record *record) {
    const uint8_t *header = plain->data.data + record->header_at;
    if (cut->count > 0 && cnk_load_be64(header) != cnk_load_be64(cut->out.data + cut->batch_at)) /* base offsets */
        cnk_delivery_cut_finish(cut);

    if (cut->count++ == 0) {
        cut->batch_at = cut->out.len;
        cnk_write_bytes(&cut->out, header, CNK_BATCH_HEADER_BYTES);
    }
    cnk_write_bytes(&cut->out, plain->data.data + record->at, record->len);
    CNK_ASSERT(cut->out.error == 0);
}

void cnk_delivery_cut_finish(cnk_cut *cut) {
    if (cut->count > 0)
        cnk_batch_complete(cut->out.data + cut->batch_at, cut->out.len - cut->batch_at, CNK_CODEC_NONE, cut->count);
    cut->count = 0;
}
