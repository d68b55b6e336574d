/* The file `wal/unchecked`: the log's files at the first start that could not compare them with the backup.
 *
 * Little-endian: for each file u64 number, u64 uid, u64 bytes · u32 crc of the directory's recoveries (as seed) and all bytes before it
 *
 * Crash rule: a note that fails its CRC shows nothing, and is written anew. So is one from before a recovery. */
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/behind.h"
#include "storage/backup/internal.h"
#include "platform/io/small_file.h"

enum { ROW_BYTES = 24, CRC_BYTES = 4, NOTE_BYTES_MAX = 16 << 20 };

static cnk_small_file file_of(const cnk_backup_options *of) {
    return cnk_small_file_of(of->io, of->wal_dir, CNK_FILE_UNCHECKED);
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
    const cnk_small_file file = file_of(of);
    uint8_t *note;
    size_t len;
    int rc = cnk_small_file_load(file, NOTE_BYTES_MAX, NULL, &note, &len);
    if (rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ETOOLARGE) return 0;

    if (!rc) rc = parse(note, len, of->recoveries, ret_log);
    cnk_free(note);
    return rc ? cnk_error(err, rc, 0, "%s/%s cannot be read: %s", file.dir, file.name, chronik_strerror(rc)) : 0;
}

int cnk_backup_unchecked_remove(const cnk_backup_options *of, chronik_error *err) {
    return cnk_small_file_may_exist(file_of(of)) ? cnk_small_file_remove(file_of(of), err) : 0;
}

static int write_note(const cnk_backup_options *of, const backup_log *log) {
    cnk_writer w;
    cnk_writer_growing(&w, NOTE_BYTES_MAX);
    for (size_t i = 0; i < log->count; i++) {
        cnk_write_le64(&w, log->files[i].number);
        cnk_write_le64(&w, log->files[i].uid);
        cnk_write_le64(&w, log->files[i].bytes);
    }
    if (!w.error) cnk_write_le32(&w, cnk_crc32c(of->recoveries, w.data, w.len));

    int rc = w.error ? w.error : cnk_backup_unchecked_remove(of, NULL);
    if (!rc) rc = cnk_small_file_write(file_of(of), w.data, w.len, NULL);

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
