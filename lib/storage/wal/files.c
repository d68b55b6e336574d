/* The table of the log's files, the room in them, and reading them.
 *
 *   SPARE ─► OPEN ─► SEALED ─► FREE ─► SPARE, or deleted
 *
 *   SPARE to OPEN     the writer needs a file
 *   OPEN to SEALED    the file is full or old
 *   SEALED to FREE    no entry in it is live, and a durable checkpoint covers it
 *   SPARE to FREE     its space is needed, or a spare of another kind
 *
 * Data is accepted only if it fits into the open file and the spares, less a reserve. The reserve is for votes,
 * trims, deletions and checkpoints: without them no space could be freed. Entries that are moved out of sealed files
 * (rewrite.c) may use half of it. Data also leaves the headroom free, unless its stream has priority. */
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"
#include "storage/wal/usage.h"

char *cnk_wal_path(const cnk_wal *wal, uint64_t number, const char *suffix) {
    size_t size = strlen(wal->dir) + strlen(suffix) + 24;
    char *path = cnk_malloc(size);
    if (path) snprintf(path, size, "%s/%020llu%s", wal->dir, (unsigned long long)number, suffix);
    return path;
}

/* A directory whose sync failed cannot be trusted again, and no sync is ever tried twice: the node is fenced. */
int cnk_wal_sync_dir(cnk_wal *wal, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int code = wal->io->disk_ops->sync_dir(wal->io->disk, wal->dir, &why);
    if (code) cnk_wal_fence(wal, &why);
    if (code && err) *err = why;
    return code;
}

int cnk_wal_file_new(cnk_wal *wal, uint64_t number, cnk_wal_file **ret_file) {
    cnk_wal_file *f = cnk_calloc(1, sizeof *f);
    if (!f) return CHRONIK_ENOMEM;
    f->wal = wal;
    f->number = number;
    f->path = cnk_wal_path(wal, number, ".wal");
    if (!f->path) {
        cnk_free(f);
        return CHRONIK_ENOMEM;
    }
    *ret_file = f;
    return 0;
}

void cnk_wal_file_destroy(cnk_wal_file *f) {
    if (!f) return;
    f->wal->io->disk_ops->close(f->wal->io->disk, f->handle);
    cnk_wal_file_forget_rows(f);
    cnk_free(f->path);
    cnk_free(f);
}

int cnk_wal_file_borrow(const cnk_wal_file *f, chronik_error *err, chronik_file **ret_handle) {
    *ret_handle = f->handle;
    if (f->handle) return 0;

    chronik_error why = CHRONIK_ERROR_INIT;
    const unsigned flags = CHRONIK_OPEN_READ | CHRONIK_OPEN_DIRECT | (f->wal->inspect ? 0 : CHRONIK_OPEN_WRITE);
    const int code = f->wal->io->disk_ops->open(f->wal->io->disk, f->path, flags, &why, ret_handle);
    if (code == 0) return 0;

    const bool passes = code == CHRONIK_ENOMEM || cnk_lacks_descriptors(why.sys_errno);
    return cnk_error_because(err, passes ? CHRONIK_ENOMEM : CHRONIK_EIO, &why); /* readers take EIO for damage */
}

void cnk_wal_file_return(const cnk_wal_file *f, chronik_file *handle) {
    if (handle != f->handle) f->wal->io->disk_ops->close(f->wal->io->disk, handle);
}

bool cnk_wal_has_second_name(const cnk_wal *wal, chronik_file *handle) {
    return cnk_disk_names(wal->io->disk_ops, wal->io->disk, handle) > 1;
}

int cnk_wal_files_add(cnk_wal *wal, cnk_wal_file *f) {
    if (cnk_array_reserve((void **)&wal->locked.files, &wal->locked.files_capacity, wal->locked.files_count + 1,
                          sizeof *wal->locked.files))
        return CHRONIK_ENOMEM;
    size_t n = wal->locked.files_count++;
    for (; n > 0 && wal->locked.files[n - 1]->number > f->number; n--) wal->locked.files[n] = wal->locked.files[n - 1];
    wal->locked.files[n] = f;
    wal->locked.disk_bytes += f->bytes;
    return 0;
}

void cnk_wal_files_remove(cnk_wal *wal, cnk_wal_file *f) {
    for (size_t n = 0; n < wal->locked.files_count; n++) {
        if (wal->locked.files[n] != f) continue;
        memmove(&wal->locked.files[n], &wal->locked.files[n + 1],
                (wal->locked.files_count - n - 1) * sizeof(cnk_wal_file *));
        wal->locked.files_count--;
        wal->locked.disk_bytes -= f->bytes;
        return;
    }
}

/* Is there a file that will be given back? Where there is none, to wait for room would be to wait for ever. */
bool cnk_wal_something_leaves(const cnk_wal *wal) {
    for (size_t n = 0; n < wal->locked.files_count; n++)
        if (wal->locked.files[n]->state == FILE_SEALED || wal->locked.files[n]->state == FILE_FREE) return true;
    return false;
}

bool cnk_wal_file_quarter_full(const cnk_wal_file *f) {
    return f->used * 4 >= f->bytes || f->rows_count * 4 >= CNK_WAL_FILE_ROWS_MAX;
}

uint64_t cnk_wal_headroom_of(const cnk_wal *wal, uint64_t file_bytes) {
    return wal->options.keeps_headroom ? file_bytes / CNK_WAL_HEADROOM_SHARE : 0;
}

/* The last file that can still be written, or NULL. */
static const cnk_wal_file *newest(const cnk_wal *wal) {
    for (size_t n = wal->locked.files_count; n-- > 0;)
        if (wal->locked.files[n]->state == FILE_SPARE) return wal->locked.files[n];
    return wal->writer.open;
}

/* A young log's file is too small for the whole reserve. So is one that was made to fit the disk. On a full disk it
 * takes no more data if it is needed for the headroom, or is a last resort. Data may still fill the file before it, which could
 * else never be freed. */
static bool shares_are_scaled(const cnk_wal *wal, const cnk_wal_file *last) {
    if (!wal->options.first_file_bytes || !last || last->bytes >= 2 * wal->reserve_bytes) return false;
    if (!atomic_load(&wal->full) || (wal->writer.open && last != wal->writer.open)) return true;
    return !wal->options.keeps_headroom && last->bytes >= wal->options.first_file_bytes;
}

/* The room in the open file and the spares. A block that does not fit leaves the end of a file unused. Nothing follows the last
 * file, so if that is small, `last_waste` only covers the padding of blocks. The last file's loan is a part of the reserve. */
static int64_t room_in_files(const cnk_wal *wal, const cnk_wal_file *last, int64_t last_waste) {
    int64_t room = 0;
    for (size_t n = 0; n < wal->locked.files_count; n++) {
        const cnk_wal_file *f = wal->locked.files[n];
        if (f != wal->writer.open && f->state != FILE_SPARE) continue;
        if (f == wal->writer.open && f != last && wal->locked.seal_wanted && atomic_load(&wal->full)) continue;
        int64_t left = (int64_t)f->bytes - (f == last ? last_waste : (int64_t)(wal->block_bytes_max + f->lent_bytes));
        if (f == wal->writer.open)
            left -= (int64_t)(f->used + wal->writer.commit_bytes +
                              cnk_wal_file_room_needed(f, wal->writer.commit_count, wal->writer.commit_rows));
        else
            left -= 4 * CNK_WAL_ALIGN;
        room += left > 0 ? left : 0;
    }
    return room;
}

/* `room` is that of other data. On a full disk, a small file is all reserve; the first half of its rest is the headroom. */
static void headroom_update(cnk_wal *wal, const cnk_wal_file *last, int64_t room, int64_t over, int64_t pending) {
    int64_t all = last && !wal->locked.tight ? (int64_t)cnk_wal_headroom_of(wal, last->bytes) : 0, left = room + all;
    if (all > 0 && atomic_load(&wal->full)) left += over; /* waiting for the budget would not help */
    if (all > 0 && last->bytes < 2 * wal->reserve_bytes && !shares_are_scaled(wal, last)) {
        const int64_t before = (int64_t)last->used_before_full;
        all = ((int64_t)last->bytes - before) / 2;
        const int64_t of_half = all + before - (int64_t)(last->used + wal->writer.commit_bytes) - pending;
        if (of_half > left) left = of_half;
    }
    if (room > 0 && !atomic_load(&wal->full)) atomic_store(&wal->headroom_short, false);
    const bool spent = all == 0 || left <= all / 8 || atomic_load(&wal->headroom_short);
    atomic_store(&wal->priority_room, left > room ? left - room : 0);
    atomic_store(&wal->headroom, spent ? CNK_HEADROOM_NONE : left <= all / 2 ? CNK_HEADROOM_LOW : CNK_HEADROOM_AMPLE);
}

/* Data that was accepted before the disk was full takes nothing of the headroom, even if it is written afterwards. */
static void note_used_before_full(cnk_wal *wal, bool scaled, uint64_t pending) {
    cnk_wal_file *open = wal->writer.open;
    const uint64_t accepted = open->used + wal->writer.commit_bytes + pending;
    if (scaled)
        open->used_before_full = 0;
    else if (open->used_before_full == 0 && atomic_load(&wal->full))
        open->used_before_full = accepted < open->bytes ? accepted : open->bytes;
}

cnk_headroom cnk_wal_headroom(const cnk_wal *wal) { return (cnk_headroom)atomic_load(&wal->headroom); }
bool cnk_wal_is_full(const cnk_wal *wal) { return atomic_load(&wal->full); }

void cnk_wal_room_update(cnk_wal *wal) {
    if (wal->locked.disk_bytes < wal->locked.data_bytes_max)
        wal->locked.data_bytes_max =
            wal->locked.disk_bytes > wal->options.budget_bytes ? wal->locked.disk_bytes : wal->options.budget_bytes;
    int64_t over = wal->locked.disk_bytes > wal->locked.data_bytes_max && cnk_wal_something_leaves(wal)
                       ? (int64_t)(wal->locked.disk_bytes - wal->locked.data_bytes_max)
                       : 0;
    const cnk_wal_file *last = newest(wal);
    const int64_t headroom = last ? (int64_t)cnk_wal_headroom_of(wal, last->bytes) : 0;
    const bool scaled = shares_are_scaled(wal, last);
    const int64_t reserve = (int64_t)(scaled ? last->bytes / 4 : wal->reserve_bytes);
    const int64_t last_waste = (int64_t)(scaled ? last->bytes / 8 : wal->block_bytes_max);
    const int64_t moves = (reserve - (last ? (int64_t)last->lent_bytes : 0)) / 2 + over + headroom;
    int64_t room = room_in_files(wal, last, last_waste) - reserve - over - headroom, pending = 0;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        pthread_mutex_lock(&wal->locked.ports[n]->mutex);
        pending += (int64_t)wal->locked.ports[n]->locked.pending_bytes;
        pthread_mutex_unlock(&wal->locked.ports[n]->mutex);
    }
    room -= pending;
    if (last && last == wal->writer.open) note_used_before_full(wal, scaled, (uint64_t)pending);
    if (wal->locked.tight && room > 0) room = 0;
    headroom_update(wal, last, room, over, pending);
    atomic_store(&wal->room, room);
    atomic_store(&wal->moves_room, moves);
    int64_t starved = atomic_load(&wal->starved);
    if (starved == 0 || room < starved) return;
    atomic_store(&wal->starved, 0);
    cnk_wal_ports_wake(wal);
}

/* ---- pins and reads --------------------------------------------------------------------------------------------- */

cnk_wal_file *cnk_wal_file_pin(cnk_wal *wal, uint32_t file_seq) {
    cnk_wal_file *found = NULL;
    pthread_mutex_lock(&wal->mutex);
    for (size_t n = 0; n < wal->locked.files_count && !found; n++) {
        cnk_wal_file *f = wal->locked.files[n];
        if ((uint32_t)f->number == file_seq && (f->state == FILE_OPEN || f->state == FILE_SEALED)) found = f;
    }
    if (found) atomic_fetch_add(&found->pins, 1);
    pthread_mutex_unlock(&wal->mutex);
    return found;
}

int cnk_wal_files_take(cnk_wal *wal, cnk_wal_taken **ret_files, size_t *ret_count) {
    size_t count = 0;
    pthread_mutex_lock(&wal->mutex);
    cnk_wal_taken *files = cnk_calloc(wal->locked.files_count + 1, sizeof *files);
    for (size_t n = 0; n < wal->locked.files_count && files; n++) {
        cnk_wal_file *f = wal->locked.files[n];
        if ((f->state != FILE_OPEN && f->state != FILE_SEALED) || f->used <= CNK_WAL_ALIGN) continue;
        files[count++] = (cnk_wal_taken){f, f->number, f->uid, f->used};
        atomic_fetch_add(&f->pins, 1);
    }
    pthread_mutex_unlock(&wal->mutex);
    *ret_files = files;
    *ret_count = count;
    return files ? 0 : CHRONIK_ENOMEM;
}

cnk_wal_usage cnk_wal_usage_of(cnk_wal *wal) {
    cnk_wal_usage usage = {0};

    pthread_mutex_lock(&wal->mutex);
    for (size_t n = 0; n < wal->locked.files_count; n++) {
        const cnk_wal_file *f = wal->locked.files[n];
        *(f->state == FILE_FREE && atomic_load(&f->pins) > 0 ? &usage.held_bytes : &usage.live_bytes) += f->bytes;
    }
    usage.reusable_bytes = wal->locked.reuse.bytes;
    pthread_mutex_unlock(&wal->mutex);
    return usage;
}

/* With the last entry gone from it the file may be freed at any time: it is not looked at again. */
void cnk_wal_file_leave(cnk_wal_file *file, uint32_t entries) {
    cnk_wal *wal = file->wal;
    if (atomic_fetch_sub_explicit(&file->live, entries, memory_order_release) != entries) return;
    pthread_mutex_lock(&wal->mutex);
    if (wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]); /* cnk_wal_checkpoint_if_due */
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_file_unpin(cnk_wal_file *file) {
    cnk_wal *wal = file->wal;
    pthread_mutex_lock(&wal->mutex);
    if (atomic_fetch_sub(&file->pins, 1) == 1 && file->state == FILE_FREE) cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);
}

int64_t cnk_wal_file_read_raw(cnk_wal_file *file, uint64_t pos, size_t len, void *buf, chronik_error *err) {
    const chronik_io *io = file->wal->io;
    chronik_file *handle = file->handle;
    if (handle) return io->disk_ops->read(io->disk, handle, buf, len, pos, err);

    const int code = cnk_wal_file_borrow(file, err, &handle);
    if (code) return code;

    const int64_t got = io->disk_ops->read(io->disk, handle, buf, len, pos, err);
    cnk_wal_file_return(file, handle);
    return got;
}

int cnk_wal_probe(cnk_wal *wal, chronik_error *err) {
    CNK_ASSERT(wal->locked.ports_count == 0); /* so no file comes or goes */
    if (wal->locked.files_count == 0) return 0;

    uint8_t *page = cnk_pages_alloc(CNK_WAL_ALIGN);
    if (!page) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to read it", wal->dir);

    const int64_t got = cnk_wal_file_read_raw(wal->locked.files[0], 0, CNK_WAL_ALIGN, page, err);
    cnk_pages_free(page, CNK_WAL_ALIGN);
    return got < 0 ? (int)got : 0;
}

int cnk_wal_file_read(cnk_wal_file *file, uint64_t pos, uint32_t len, uint32_t crc, void *buf, chronik_error *err) {
    if (len == 0) return 0;
    uint64_t from = pos & ~(uint64_t)(CNK_WAL_ALIGN - 1);
    size_t size = (size_t)(cnk_wal_align_up(pos + len) - from);
    uint8_t *pages = cnk_pages_alloc(size);
    if (!pages) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to read %u bytes", file->path, len);
    int code = 0;
    int64_t got = cnk_wal_file_read_raw(file, from, size, pages, err);
    if (got < 0) {
        code = (int)got;
    } else if ((uint64_t)got < pos - from + len) {
        code = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: ends before byte %llu", file->path,
                         (unsigned long long)(pos + len));
    } else if (cnk_crc32c_copy(0, buf, pages + (pos - from), len) != crc) {
        code = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: the %u bytes at %llu fail their checksum; see chronikd fsck",
                         file->path, len, (unsigned long long)pos);
    }
    cnk_pages_free(pages, size);
    return code;
}

cnk_wal_file_fill cnk_wal_file_fill_of(cnk_wal_file *f) {
    int64_t live = atomic_load(&f->live);
    pthread_mutex_lock(&f->wal->mutex);
    cnk_wal_file_fill fill = {f->bytes, f->used, live > 0 ? (uint64_t)live : 0};
    pthread_mutex_unlock(&f->wal->mutex);
    return fill;
}

/* It counts as kept before it is: a call that fails may have been heard. */
int cnk_wal_file_keep(cnk_wal_file *f, const char *path, chronik_error *err) {
    cnk_wal *wal = f->wal;
    pthread_mutex_lock(&wal->mutex);
    f->kept = !CNK_WAL_BUG(KEPT_USED_AGAIN);
    wal->locked.files_kept = true;
    pthread_mutex_unlock(&wal->mutex);
    return cnk_disk_link(wal->io->disk_ops, wal->io->disk, f->path, path, err);
}
