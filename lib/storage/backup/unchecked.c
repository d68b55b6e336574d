/* The file `wal/unchecked`: the log's files at the first start that could not compare them with the backup.
 *
 * Little-endian: for each file u64 number, u64 uid, u64 bytes · u32 crc of the directory's recoveries (as seed) and all bytes before it
 *
 * Crash rule: a note that fails its CRC shows nothing, and is written anew. So is one from before a recovery. */
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/behind.h"
#include "storage/backup/internal.h"

enum { PATH_BYTES = 4200, ROW_BYTES = 24, CRC_BYTES = 4, NOTE_BYTES_MAX = 16 << 20 };

static const char *path_of(const cnk_backup_options *of, char path[PATH_BYTES]) {
    snprintf(path, PATH_BYTES, "%s/unchecked", of->wal_dir);
    return path;
}

static int parse(const uint8_t *note, size_t len, uint32_t recoveries, backup_log *ret_log) {
    const size_t count = len / ROW_BYTES;
    if (count == 0 || len % ROW_BYTES != CRC_BYTES) return 0;
    if (cnk_load_le32(note + len - CRC_BYTES) != cnk_crc32c(recoveries, note, len - CRC_BYTES)) return 0;

    cnk_wal_taken *files = cnk_calloc(count, sizeof *files);
    if (!files) return CHRONIK_ENOMEM;

    cnk_reader r = cnk_reader_of(note, len);
    for (size_t i = 0; i < count; i++) {
        files[i].number = cnk_read_le64(&r);
        files[i].uid = cnk_read_le64(&r);
        files[i].bytes = cnk_read_le64(&r);
    }
    *ret_log = (backup_log){files, count};
    return 0;
}

int cnk_backup_unchecked_read(const cnk_backup_options *of, chronik_error *err, backup_log *ret_log) {
    const chronik_io *io = of->io;
    char path[PATH_BYTES];
    chronik_file *file = NULL;
    uint64_t len = 0;
    int rc = io->disk_ops->open(io->disk, path_of(of, path), CHRONIK_OPEN_READ, NULL, &file);
    if (rc == CHRONIK_ENOTFOUND) return 0;
    if (!rc) rc = io->disk_ops->size_get(io->disk, file, NULL, &len);

    if (!rc && len > 0 && len <= NOTE_BYTES_MAX) {
        uint8_t *note = cnk_malloc((size_t)len);
        const int64_t got = note ? io->disk_ops->read(io->disk, file, note, (size_t)len, 0, NULL) : CHRONIK_ENOMEM;
        rc = got < 0 ? (int)got : parse(note, (size_t)got, of->recoveries, ret_log);
        cnk_free(note);
    }

    io->disk_ops->close(io->disk, file);
    return rc ? cnk_error(err, rc, 0, "%s cannot be read: %s", path, chronik_strerror(rc)) : 0;
}

int cnk_backup_unchecked_remove(const cnk_backup_options *of, chronik_error *err) {
    char path[PATH_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = of->io->disk_ops->unlink(of->io->disk, path_of(of, path), &why);
    return rc && rc != CHRONIK_ENOTFOUND ? cnk_error_because(err, rc, &why) : 0;
}

static int write_note(const cnk_backup_options *of, const backup_log *log) {
    const chronik_io *io = of->io;
    char path[PATH_BYTES];
    chronik_file *file = NULL;
    cnk_writer w;
    cnk_writer_growing(&w, NOTE_BYTES_MAX);
    for (size_t i = 0; i < log->count; i++) {
        cnk_write_le64(&w, log->files[i].number);
        cnk_write_le64(&w, log->files[i].uid);
        cnk_write_le64(&w, log->files[i].bytes);
    }
    if (!w.error) cnk_write_le32(&w, cnk_crc32c(of->recoveries, w.data, w.len));

    int rc = w.error ? w.error : cnk_backup_unchecked_remove(of, NULL);
    if (!rc)
        rc = io->disk_ops->open(io->disk, path_of(of, path), CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, NULL, &file);
    if (!rc) rc = io->disk_ops->write(io->disk, file, &(struct iovec){w.data, w.len}, 1, 0, NULL);
    if (!rc) rc = io->disk_ops->sync(io->disk, file, NULL);
    if (!rc) rc = io->disk_ops->sync_dir(io->disk, of->wal_dir, NULL);

    io->disk_ops->close(io->disk, file);
    cnk_writer_free(&w);
    return rc;
}

int cnk_backup_behind_defer(const cnk_backup_options *of) {
    backup_log log = {0};
    int rc = cnk_backup_unchecked_read(of, NULL, &log);
    if (!rc && log.count == 0) {
        rc = cnk_backup_log_note(of->wal, &log);
        if (!rc && log.count > 0) rc = write_note(of, &log);
    }

    cnk_free(log.files);
    return rc;
}
