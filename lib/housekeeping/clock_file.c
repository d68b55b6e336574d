/* The file's 20 bytes, little-endian:
 *
 *      0  i64  wall_ms
 *      8  i64  doubt_ms
 *     16  u32  CRC-32C of the bytes before it
 *
 * It is overwritten in place and never synced. A crash leaves an older reading, or none. Earlier releases ignore the file. */
#include "housekeeping/clock_file.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/crc32c.h"

enum { CHECKED_BYTES = 16, FILE_BYTES = 20, PATH_BYTES = 4200 };

/* NULL: it cannot be opened. */
static chronik_file *open_file(const chronik_io *io, const char *dir, unsigned flags) {
    char path[PATH_BYTES];
    chronik_file *file = NULL;
    if (snprintf(path, sizeof path, "%s/clock", dir) >= PATH_BYTES) return NULL;
    return io->disk_ops->open(io->disk, path, flags, NULL, &file) ? NULL : file;
}

bool cnk_housekeeping_clock_read(const chronik_io *io, const char *dir, cnk_clock_reading *ret_reading) {
    uint8_t bytes[FILE_BYTES];
    chronik_file *file = open_file(io, dir, CHRONIK_OPEN_READ);
    if (!file) return false;
    const int64_t len = io->disk_ops->read(io->disk, file, bytes, sizeof bytes, 0, NULL);
    io->disk_ops->close(io->disk, file);
    if (len != FILE_BYTES || cnk_load_le32(bytes + CHECKED_BYTES) != cnk_crc32c(0, bytes, CHECKED_BYTES)) return false;
    const cnk_clock_reading found = {(int64_t)cnk_load_le64(bytes), (int64_t)cnk_load_le64(bytes + 8)};
    if (found.wall_ms < 0 || found.doubt_ms < 0 || found.doubt_ms > INT32_MAX) return false;
    *ret_reading = found;
    return true;
}

void cnk_housekeeping_clock_write(const chronik_io *io, const char *dir, const cnk_clock_reading *reading) {
    uint8_t bytes[FILE_BYTES];
    chronik_file *file = open_file(io, dir, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE);
    if (!file) return;
    cnk_store_le64(bytes, (uint64_t)reading->wall_ms);
    cnk_store_le64(bytes + 8, (uint64_t)reading->doubt_ms);
    cnk_store_le32(bytes + CHECKED_BYTES, cnk_crc32c(0, bytes, CHECKED_BYTES));
    (void)io->disk_ops->write(io->disk, file, &(struct iovec){bytes, sizeof bytes}, 1, 0, NULL);
    io->disk_ops->close(io->disk, file);
}
