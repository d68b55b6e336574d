/* The file's 76 bytes, little-endian:
 *
 *      0  i64  wall_ms
 *      8  i64  doubt_ms
 *     16  u32  CRC-32C of the bytes before it
 *     20  i64  lag_ms · first_lag_ms · first_jump_ms · last_jump_ms · caught_up_ms
 *     60  u32  CRC-32C of bytes 20 to 59, continued from the first one
 *     64  i64  set_back_ms
 *     72  u32  CRC-32C of bytes 64 to 71, continued from the second one
 *
 * Each reading overwrites the last one. The first is synced, and so is one after a jump back. A crash may leave an older one.
 * A stored file may have only the first 20 or 64 bytes, or a rest that does not fit them. */
#include "broker/housekeeping/clock_file.h"

#include "platform/base/bytes.h"
#include "platform/base/crc32c.h"
#include "platform/io/small_file.h"

enum { CHECKED_BYTES = 16, JUMPS_AT = 20, JUMPS = 5, JUMPS_CRC_AT = 60, HOUR_MS = 3600000 };
enum { SET_BACK_AT = 64, SET_BACK_CRC_AT = 72, FILE_BYTES = 76 };

static bool is_time(int64_t ms) { return ms >= 0 && ms <= INT64_MAX / 4; }

static uint32_t jumps_crc(const uint8_t bytes[FILE_BYTES]) {
    return cnk_crc32c(cnk_load_le32(bytes + CHECKED_BYTES), bytes + JUMPS_AT, JUMPS_CRC_AT - JUMPS_AT);
}

static uint32_t set_back_crc(const uint8_t bytes[FILE_BYTES]) {
    return cnk_crc32c(cnk_load_le32(bytes + JUMPS_CRC_AT), bytes + SET_BACK_AT, SET_BACK_CRC_AT - SET_BACK_AT);
}

static bool read_jumps(const uint8_t bytes[FILE_BYTES], cnk_clock_reading *r) {
    int64_t values[JUMPS];
    for (size_t i = 0; i < JUMPS; i++) {
        values[i] = (int64_t)cnk_load_le64(bytes + JUMPS_AT + 8 * i);
        if (!is_time(values[i])) return false;
    }
    if (cnk_load_le32(bytes + JUMPS_CRC_AT) != jumps_crc(bytes) || values[1] > values[0]) return false;

    *r = (cnk_clock_reading){r->wall_ms, r->doubt_ms, values[0], values[1], values[2], values[3], 0, values[4]};
    return true;
}

/* A file without the rest lacks the size of a jump, so all of the time is in doubt. */
static void assume_jumps(cnk_clock_reading *r) {
    r->caught_up_ms = r->wall_ms;
    if (r->doubt_ms == 0) return;

    r->lag_ms = r->first_lag_ms = r->wall_ms;
    r->first_jump_ms = r->last_jump_ms = r->wall_ms + r->doubt_ms - HOUR_MS;
}

bool cnk_housekeeping_clock_read(const chronik_io *io, const char *dir, cnk_clock_reading *ret_reading) {
    uint8_t bytes[FILE_BYTES];
    const int64_t len = cnk_small_file_read(cnk_small_file_of(io, dir, CNK_FILE_CLOCK), bytes, sizeof bytes, NULL);
    if (len < JUMPS_AT || cnk_load_le32(bytes + CHECKED_BYTES) != cnk_crc32c(0, bytes, CHECKED_BYTES)) return false;

    cnk_clock_reading found = {.wall_ms = (int64_t)cnk_load_le64(bytes), .doubt_ms = (int64_t)cnk_load_le64(bytes + 8)};
    if (!is_time(found.wall_ms) || found.doubt_ms < 0 || found.doubt_ms > INT32_MAX) return false;
    if (len < SET_BACK_AT || !read_jumps(bytes, &found)) assume_jumps(&found);

    if (len == FILE_BYTES && cnk_load_le32(bytes + SET_BACK_CRC_AT) == set_back_crc(bytes))
        found.set_back_ms = (int64_t)cnk_load_le64(bytes + SET_BACK_AT);
    if (!is_time(found.set_back_ms)) return false;

    *ret_reading = found;
    return true;
}

void cnk_housekeeping_clock_write(const chronik_io *io, const char *dir, const cnk_clock_reading *reading, bool syncs) {
    uint8_t bytes[FILE_BYTES];
    cnk_store_le64(bytes, (uint64_t)reading->wall_ms);
    cnk_store_le64(bytes + 8, (uint64_t)reading->doubt_ms);
    cnk_store_le32(bytes + CHECKED_BYTES, cnk_crc32c(0, bytes, CHECKED_BYTES));

    const int64_t values[JUMPS] = {reading->lag_ms, reading->first_lag_ms, reading->first_jump_ms,
                                   reading->last_jump_ms, reading->caught_up_ms};
    for (size_t i = 0; i < JUMPS; i++) cnk_store_le64(bytes + JUMPS_AT + 8 * i, (uint64_t)values[i]);
    cnk_store_le32(bytes + JUMPS_CRC_AT, jumps_crc(bytes));

    cnk_store_le64(bytes + SET_BACK_AT, (uint64_t)reading->set_back_ms);
    cnk_store_le32(bytes + SET_BACK_CRC_AT, set_back_crc(bytes));

    cnk_small_file file = cnk_small_file_of(io, dir, CNK_FILE_CLOCK);
    if (syncs) file.flags |= CNK_FILE_SYNC | CNK_FILE_SYNC_DIR;
    (void)cnk_small_file_write(file, bytes, sizeof bytes, NULL);
}
