/* See piece.h. Any thread. */
#include "node/machine/piece.h"

#include <chronik/machine.h>

#include "platform/codec/codec.h"
#include "storage/record/record.h"

enum { KEY_VERSION = 1, KEY_BYTES = 33 };

#ifdef CNK_TEST_HOOKS
size_t cnk_machine_piece_bytes = MACHINE_PIECE_BYTES;
#endif

int cnk_machine_piece_write(const machine_piece *piece, int64_t time_ms, cnk_writer *out) {
    uint8_t key[KEY_BYTES];
    cnk_writer w;
    cnk_writer_fixed(&w, key, sizeof key);
    cnk_write_u8(&w, KEY_VERSION);
    cnk_write_le64(&w, (uint64_t)piece->newest.next);
    cnk_write_le64(&w, (uint64_t)piece->newest.first);
    cnk_write_le64(&w, (uint64_t)piece->newest.end);
    cnk_write_le32(&w, piece->newest.size);
    cnk_write_le32(&w, piece->newest.crc);

    const cnk_record_spec record = {
        .timestamp = time_ms, .key = key, .key_len = sizeof key, .value = piece->data, .value_len = piece->len};
    cnk_batch_builder builder;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    int rc = cnk_batch_builder_add(&builder, &record);
    if (rc == 0) rc = cnk_batch_builder_finish(&builder, out);
    cnk_batch_builder_free(&builder);
    return rc;
}

static int read_record(const cnk_record *record, machine_piece *ret_piece) {
    if (record->key_len < 1 || record->value_len < 0) return CHRONIK_ECORRUPT;
    cnk_reader key = cnk_reader_of(record->key, (size_t)record->key_len);
    if (cnk_read_u8(&key) != KEY_VERSION) return CHRONIK_EUNSUPPORTED;
    machine_snapshot s;
    s.next = (int64_t)cnk_read_le64(&key);
    s.first = (int64_t)cnk_read_le64(&key);
    s.end = (int64_t)cnk_read_le64(&key);
    s.size = cnk_read_le32(&key);
    s.crc = cnk_read_le32(&key);
    if (key.error != 0 || s.next < 0 || s.size > CHRONIK_MACHINE_SNAPSHOT_MAX) return CHRONIK_ECORRUPT;
    if (s.first < 0 || s.end < s.first || s.end - 1 > record->offset) return CHRONIK_ECORRUPT;
    *ret_piece = (machine_piece){record->offset, s, record->value, (size_t)record->value_len};
    return 0;
}

int cnk_machine_piece_read(cnk_reader *batches, machine_piece *ret_piece) {
    cnk_batch batch;
    cnk_records records;
    cnk_record record;
    if (cnk_batch_parse(batches->p, cnk_reader_left(batches), &batch) != 0 || batch.count != 1 ||
        cnk_batch_codec(&batch) != CNK_CODEC_NONE || cnk_records_open(&batch, 0, &records) != 0)
        return CHRONIK_ECORRUPT;
    (void)cnk_read_bytes(batches, batch.len);
    const int rc = cnk_records_next(&records, &record) == 1 ? read_record(&record, ret_piece) : CHRONIK_ECORRUPT;
    cnk_records_close(&records);
    return rc;
}
