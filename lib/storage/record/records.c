/* The iterator over a batch's records. An iterator belongs to one thread at a time. */
#include "storage/record/record.h"

#include "platform/codec/codec.h"
#include "storage/record/walk.h"

int cnk_records_open(const cnk_batch *batch, uint64_t decompressed_bytes_max, cnk_records *ret_records) {
    const uint8_t *p = batch->data + CNK_BATCH_HEADER_BYTES;
    size_t len = batch->len - CNK_BATCH_HEADER_BYTES;
    cnk_writer opened;
    cnk_writer_growing(&opened, 0);
    if (cnk_batch_codec(batch) != CNK_CODEC_NONE) {
        int error = cnk_codec_decompress(cnk_batch_codec(batch), p, len, decompressed_bytes_max, &opened);
        if (error) {
            cnk_writer_free(&opened);
            return error;
        }
        p = opened.data ? opened.data : p;
        len = opened.len;
    }
    *ret_records = (cnk_records){.batch = batch, .p = p, .end = p + len, .opened = opened};
    return 0;
}

void cnk_records_close(cnk_records *records) {
    cnk_writer_free(&records->opened);
    records->p = records->end = NULL;
    records->error = CHRONIK_ECORRUPTMESSAGE;
}

static int records_end(cnk_records *r) { return r->p == r->end ? 0 : (r->error = CHRONIK_ECORRUPTMESSAGE); }

int cnk_records_next(cnk_records *records, cnk_record *ret_record) {
    const cnk_batch *batch = records->batch;
    cnk_raw_record raw;
    if (records->error) return records->error;
    if (records->done >= batch->count) return records_end(records);
    const uint8_t *next = cnk_walk_record(records->p, records->end, &raw);
    if (next == NULL) return records->error = CHRONIK_ECORRUPTMESSAGE;
    records->p = next;
    records->done++;
    /* Sums of hostile deltas wrap, as Java's do; unsigned, so that wrapping is defined. */
    *ret_record = (cnk_record){
        .offset = (int64_t)((uint64_t)batch->base_offset + (uint64_t)(int64_t)raw.offset_delta),
        .timestamp = cnk_batch_append_time(batch)
                         ? batch->max_timestamp
                         : (int64_t)((uint64_t)batch->base_timestamp + (uint64_t)raw.timestamp_delta),
        .key = raw.key,
        .value = raw.value,
        .key_len = raw.key_len,
        .value_len = raw.value_len,
        .header_count = raw.header_count,
        .headers = raw.headers,
        .headers_len = (uint32_t)(raw.end - raw.headers),
    };
    return 1;
}

cnk_reader cnk_record_headers(const cnk_record *record) { return cnk_reader_of(record->headers, record->headers_len); }

int cnk_record_header_next(cnk_reader *headers, cnk_record_header *ret_header) {
    cnk_record_header h;
    const uint8_t *p = headers->p;
    if (p == headers->end) return 0;
    p = cnk_walk_slice(p, headers->end, &h.key_len, &h.key);
    if (p && h.key) p = cnk_walk_slice(p, headers->end, &h.value_len, &h.value);
    if (p == NULL || h.key == NULL) {
        cnk_reader_fail(headers);
        return 0;
    }
    headers->p = p;
    *ret_header = h;
    return 1;
}
