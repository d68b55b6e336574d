/* Markers as batches, and back. No state; any thread. */
#include "storage/record/marker.h"

#include "platform/base/bytes.h"
#include "platform/base/crc32c.h"

enum { RECORD_BYTES = 16, KEY_BYTES = 4, VALUE_BYTES = 6 }; /* each behind its length */

#define ZIGZAG(n) ((uint8_t)((n) << 1))

void cnk_marker_write(const cnk_marker *m, int64_t now_ms, uint8_t ret_batch[CNK_MARKER_BYTES]) {
    cnk_writer w;
    cnk_writer_fixed(&w, ret_batch, CNK_MARKER_BYTES);
    cnk_write_be64(&w, 0);
    cnk_write_be32(&w, CNK_MARKER_BYTES - 12);
    cnk_write_be32(&w, UINT32_MAX); /* the leader epoch */
    cnk_write_u8(&w, 2);
    cnk_write_be32(&w, 0); /* the CRC */
    cnk_write_be16(&w, CNK_BATCH_TRANSACTIONAL | CNK_BATCH_CONTROL);
    cnk_write_be32(&w, 0);
    cnk_write_be64(&w, (uint64_t)now_ms);
    cnk_write_be64(&w, (uint64_t)now_ms);
    cnk_write_be64(&w, (uint64_t)m->producer_id);
    cnk_write_be16(&w, (uint16_t)m->producer_epoch);
    cnk_write_be32(&w, UINT32_MAX); /* no sequence */
    cnk_write_be32(&w, 1);
    cnk_write_u8(&w, ZIGZAG(RECORD_BYTES));
    cnk_write_u8(&w, 0); /* attributes */
    cnk_write_u8(&w, 0); /* its time and offset are the batch's */
    cnk_write_u8(&w, 0);
    cnk_write_u8(&w, ZIGZAG(KEY_BYTES));
    cnk_write_be16(&w, 0);
    cnk_write_be16(&w, m->commit);
    cnk_write_u8(&w, ZIGZAG(VALUE_BYTES));
    cnk_write_be16(&w, 0);
    cnk_write_be32(&w, (uint32_t)m->coordinator_epoch);
    cnk_write_u8(&w, 0); /* headers */
    cnk_store_be32(ret_batch + 17,
                   cnk_crc32c(0, ret_batch + CNK_BATCH_CRC_FROM, CNK_MARKER_BYTES - CNK_BATCH_CRC_FROM));
}

/* Returns NULL unless the key or value has at least `least` bytes. */
static const uint8_t *read_field(cnk_reader *r, int64_t least) {
    const int64_t len = cnk_read_varint(r);
    return len >= least && len <= INT32_MAX ? cnk_read_bytes(r, (size_t)len) : NULL;
}

/* A copied marker has no fixed size. Kafka's cleaner puts its delete horizon into baseTimestamp (KIP-534), which makes
 * the record's timestamp delta longer. Later versions of the key and the value may append fields. */
bool cnk_marker_read(const cnk_batch *batch, cnk_marker *ret_marker) {
    if (!cnk_batch_control(batch) || cnk_batch_codec(batch) != 0 || batch->count != 1) return false;
    cnk_reader r = cnk_reader_of(batch->data + CNK_BATCH_HEADER_BYTES, batch->len - CNK_BATCH_HEADER_BYTES);
    const int64_t len = cnk_read_varint(&r);
    if (len != (int64_t)cnk_reader_left(&r)) return false;
    (void)cnk_read_u8(&r);     /* attributes */
    (void)cnk_read_varint(&r); /* the timestamp delta */
    (void)cnk_read_varint(&r); /* the offset delta */
    const uint8_t *key = read_field(&r, KEY_BYTES);
    const uint8_t *value = read_field(&r, VALUE_BYTES);
    if (!key || !value || cnk_load_be16(key) > INT16_MAX || cnk_load_be16(key + 2) > 1) return false;
    *ret_marker = (cnk_marker){.producer_id = batch->producer_id,
                               .producer_epoch = batch->producer_epoch,
                               .coordinator_epoch = (int32_t)cnk_load_be32(value + 2),
                               .commit = cnk_load_be16(key + 2) == 1};
    return true;
}
