/* Finds out whether a copy may lack records, and writes the reasons into its damage note, a line each. See README.md, "Damage". */
#include "storage/backup/damage.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"
#include "storage/tier/losses.h"

#define DAMAGED ".damaged"
#define NOTE "backup" DAMAGED /* in packs/ */

enum { LINE_BYTES = 400, PATH_BYTES = 4200 };

typedef struct survey {
    backup_damage *damage;
    backup_stock *stock;
    uint32_t list;
} survey;

CHRONIK_PRINTF(2, 3) static void add_reason(backup_damage *d, const char *format, ...) {
    char line[sizeof d->health.damage];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);

    if (!d->health.damage[0]) memcpy(d->health.damage, line, strlen(line) + 1);
    d->uid += cnk_hash_bytes(line, strlen(line));
    cnk_write_bytes(&d->note, line, strlen(line));
    cnk_write_u8(&d->note, '\n');
}

static backup_stored *find_whole(const backup_stock *stock, const cnk_pack *pack, const char *suffix, uint64_t len) {
    char name[BACKUP_NAME_BYTES];
    snprintf(name, sizeof name, "packs/%016" PRIx64 "%s@%016" PRIx64, pack->seq, suffix, cnk_load_le64(pack->uid));
    backup_stored *f = cnk_backup_stock_find(stock, name);
    return f && f->len == len ? f : NULL;
}

static bool carry_over(void *arg, const cnk_pack *pack) {
    const survey *s = arg;
    backup_stored *file = find_whole(s->stock, pack, ".pack", pack->file_bytes);
    backup_stored *source = find_whole(s->stock, pack, ".wal", pack->source_bytes);
    if (!file || (pack->source_bytes > 0 && !source)) return false;
    if (cnk_backup_lost_part(file) || (source && cnk_backup_lost_part(source))) return false;

    file->list = s->list;
    if (source) source->list = s->list;
    s->damage->health.has_missed_packs = true;
    return true;
}

static void note_hole(void *arg, uint64_t stream, uint64_t last_index) {
    const survey *s = arg;
    add_reason(s->damage, "a pack is missing (stream %016" PRIx64 ", entry %" PRIu64 ")", stream, last_index);
}

static int note_pack_repair(void *arg, const char *name) {
    const char *suffix = strrchr(name, '.');
    if (strcmp(name, NOTE) == 0)
        add_reason(arg, "the restore of a damaged backup has left packs/%s", name);
    else if (suffix && strcmp(suffix, DAMAGED) == 0 && strcmp(name, "catalog" DAMAGED) != 0)
        add_reason(arg, "a repair has left packs/%s", name);
    return 0;
}

static int note_log_repair(void *arg, const char *name) {
    add_reason(arg, "a repair has left wal/damaged/%s", name);
    return 0;
}

int cnk_backup_damage_survey(backup_damage *d, const cnk_backup_options *of, backup_stock *stock, uint32_t list,
                             chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    survey s = {d, stock, list};
    char path[PATH_BYTES];
    cnk_writer_free(&d->note);
    *d = (backup_damage){0};
    cnk_writer_growing(&d->note, 0);

    cnk_tier_losses_visit(of->tier, &(cnk_tier_loss_visitor){carry_over, note_hole, &s});
    int rc = of->io->disk_ops->list(of->io->disk, cnk_tier_dir(of->tier), note_pack_repair, d, err);
    if (rc) return rc;

    snprintf(path, sizeof path, "%s/damaged", of->wal_dir);
    rc = of->io->disk_ops->list(of->io->disk, path, note_log_repair, d, &why);
    return rc && rc != CHRONIK_ENOTFOUND ? cnk_error_because(err, rc, &why) : 0;
}

/* A damaged pack is stored under another uid. So each copy checks it again, and stores it anew once it is sound. */
int cnk_backup_damage_check(backup_damage *d, backup_moment *m, const backup_stock *stock, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    backup_file *last = &m->files[m->count - 1];
    cnk_pack *pack = last->pack;
    if (!pack || last->checked) return 0;

    const bool has_source = pack->source_bytes == 0 || find_whole(stock, pack, ".wal", pack->source_bytes);
    if (has_source && find_whole(stock, pack, ".pack", pack->file_bytes)) return 0;

    const int rc = cnk_tier_pack_verify(m->of->tier, pack, &why);
    if (rc && rc != CHRONIK_ECORRUPT) return cnk_error_because(err, rc, &why);
    if (rc) add_reason(d, "packs/%016" PRIx64 ".pack is damaged, and the store has no intact copy", pack->seq);

    for (backup_file *f = last->borrowed ? last - 1 : last; f <= last; f++) {
        const size_t len = strlen(f->name);
        f->checked = true;
        f->damaged = rc != 0;
        if (f->damaged) snprintf(f->name + len, sizeof f->name - len, DAMAGED);
    }
    return 0;
}

int cnk_backup_damage_note(const backup_damage *d, backup_moment *m) {
    return cnk_backup_moment_add(m, "packs/" NOTE, d->uid, &d->note);
}

int cnk_backup_damage_tell(const chronik_store_ops *store, void *self, const cnk_backup_copy *copy,
                           void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    char *note = NULL, text[LINE_BYTES];
    const int rc = cnk_backup_file_get(store, self, copy, "packs/" NOTE "@", err, &note);
    if (rc || !note) return rc;

    for (const char *at = note, *end; (end = strchr(at, '\n')) != NULL; at = end + 1) {
        snprintf(text, sizeof text, "this backup may lack records: %.*s", (int)(end - at), at);
        line(arg, text);
    }
    cnk_free(note);
    return 1;
}
