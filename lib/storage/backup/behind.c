/* Compares the log with the newest list of its directory.
 *
 * A list names only synced bytes of the log, and a file is freed only when a later one has synced bytes. So the directory that made the
 * list has, after any crash, a file with at least the list's greatest number. Each named file that it still has is as long, and has the
 * same uid. A late list is of an earlier moment, so this holds for it too.
 *
 * A log that has freed the list's last file proves nothing. Then the log of the first unchecked start is compared (unchecked.c). */
#include "storage/backup/behind.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"

int cnk_backup_log_note(cnk_wal *wal, backup_log *ret_log) {
    const int rc = cnk_wal_files_take(wal, &ret_log->files, &ret_log->count);
    for (size_t i = 0; !rc && i < ret_log->count; i++) cnk_wal_file_unpin(ret_log->files[i].file);
    return rc;
}

/* The name of a file of the log is wal/{number}.wal@{uid}. */
static bool lacks(const backup_log *log, const backup_stored *f) {
    char *end;
    if (strncmp(f->name, "wal/", 4) != 0) return false;
    const uint64_t number = strtoull(f->name + 4, &end, 10);
    if (strncmp(end, ".wal@", 5) != 0) return false;
    for (const cnk_wal_taken *own = log->files; own < log->files + log->count; own++)
        if (own->number == number) return own->uid != strtoull(end + 5, NULL, 16) || own->bytes < f->len;
    return log->count == 0 || log->files[log->count - 1].number < number;
}

static int compare(const backup_log *log, const backup_stock *newest, chronik_error *err) {
    size_t it = 0;
    for (const backup_stored *f; (f = cnk_map_next(&newest->files, &it)) != NULL;)
        if (lacks(log, f))
            return cnk_error(
                err, CHRONIK_EFENCED, 0,
                "this data directory is older than its backup. Move it away and start with --recover-from; "
                "or, to lose the newer records, make the file " CNK_BACKUP_ACCEPT_LOSS
                " in it. See chronik-recovery(7)");
    return 0;
}

static bool has_last_file(const backup_log *log, const backup_stock *newest) {
    uint64_t last = 0;
    size_t it = 0;
    for (const backup_stored *f; (f = cnk_map_next(&newest->files, &it)) != NULL;) {
        if (strncmp(f->name, "wal/", 4) != 0 || !strstr(f->name, ".wal@")) continue;
        const uint64_t number = strtoull(f->name + 4, NULL, 10);
        if (number > last) last = number;
    }

    for (size_t i = 0; i < log->count; i++)
        if (log->files[i].number == last) return true;
    return false;
}

int cnk_backup_log_compare(const cnk_backup_options *of, const backup_log *log, const backup_stock *newest,
                           chronik_error *err) {
    backup_log unchecked = {0};
    int rc = compare(log, newest, err);
    if (!rc && !has_last_file(log, newest)) rc = cnk_backup_unchecked_read(of, err, &unchecked);
    if (!rc && unchecked.count > 0) rc = compare(&unchecked, newest, err);

    cnk_free(unchecked.files);
    return rc ? rc : cnk_backup_unchecked_remove(of, err);
}

static int note_key(void *arg, const chronik_store_object *object) {
    if (strlen(object->key) < BACKUP_KEY_BYTES) snprintf(arg, BACKUP_KEY_BYTES, "%s", object->key);
    return 0;
}

int cnk_backup_behind_check(const cnk_backup_options *of, chronik_error *err) {
    char directory[BACKUP_PREFIX_BYTES], prefix[BACKUP_PREFIX_BYTES + 24], key[BACKUP_KEY_BYTES] = "";
    backup_stock newest = {0};
    backup_log log = {0};
    cnk_backup_prefix(&of->directory_id, directory);
    snprintf(prefix, sizeof prefix, "%slists/%08" PRIu32 "-n", directory, of->recoveries);
    int rc = of->store->list(of->store_self, prefix, NULL, note_key, key, err);
    if (rc || !key[0]) return rc;
    rc = cnk_backup_list_read(of->store, of->store_self, key, 1, &newest, err);
    if (!rc && cnk_backup_log_note(of->wal, &log)) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc) rc = cnk_backup_log_compare(of, &log, &newest, err);
    cnk_free(log.files);
    cnk_backup_stock_free(&newest);
    return rc == CHRONIK_ECORRUPT ? 0 : rc; /* nothing can be restored from a damaged list */
}
