/* The file's 508 bytes, little-endian:
 *
 *       0  i64  ended_ms
 *       8       31 damaged places: u64 stream · i64 offset
 *     504  u32  CRC-32C of the bytes before it
 *
 * It fits a sector, and is overwritten in place. It only says when and where to read, so a lost or outdated file delays
 * a finding, and never causes one. */
#include "broker/shard/scrub_file.h"

#include "platform/base/bytes.h"
#include "platform/base/crc32c.h"
#include "platform/io/small_file.h"

enum { PLACES_AT = 8, PLACE_BYTES = 16, CRC_AT = PLACES_AT + PLACE_BYTES * CNK_SCRUB_PLACES_MAX };
enum { FILE_BYTES = CRC_AT + 4 };

void cnk_shard_scrub_file_read(const chronik_io *io, const char *dir, cnk_scrub_record *ret_record) {
    uint8_t bytes[FILE_BYTES];
    const int64_t len = cnk_small_file_read(cnk_small_file_of(io, dir, CNK_FILE_SCRUB), bytes, sizeof bytes, NULL);
    if (len != FILE_BYTES || cnk_load_le32(bytes + CRC_AT) != cnk_crc32c(0, bytes, CRC_AT)) return;

    ret_record->ended_ms = (int64_t)cnk_load_le64(bytes);
    for (size_t i = 0; i < CNK_SCRUB_PLACES_MAX; i++) {
        const uint8_t *at = bytes + PLACES_AT + PLACE_BYTES * i;
        ret_record->damaged[i] = (cnk_scrub_place){cnk_load_le64(at), (int64_t)cnk_load_le64(at + 8)};
    }
}

int cnk_shard_scrub_file_write(const chronik_io *io, const char *dir, const cnk_scrub_record *record,
                               chronik_error *err) {
    uint8_t bytes[FILE_BYTES];
    cnk_store_le64(bytes, (uint64_t)record->ended_ms);
    for (size_t i = 0; i < CNK_SCRUB_PLACES_MAX; i++) {
        uint8_t *at = bytes + PLACES_AT + PLACE_BYTES * i;
        cnk_store_le64(at, record->damaged[i].stream);
        cnk_store_le64(at + 8, (uint64_t)record->damaged[i].offset);
    }
    cnk_store_le32(bytes + CRC_AT, cnk_crc32c(0, bytes, CRC_AT));

    return cnk_small_file_write(cnk_small_file_of(io, dir, CNK_FILE_SCRUB), bytes, sizeof bytes, err);
}
