/* Opens and closes the log; statistics. */
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"

static int check_options(const cnk_wal_options *o, chronik_error *err) {
    if (o->file_bytes < CNK_WAL_FILE_BYTES_MIN || o->file_bytes > UINT64_C(1) << 30)
        return cnk_error(err, CHRONIK_EINVAL, 0, "wal file size %llu: must be between 100 KB and 1 GiB",
                         (unsigned long long)o->file_bytes);
    if (o->budget_bytes < 4 * o->file_bytes)
        return cnk_error(err, CHRONIK_EINVAL, 0, "wal budget %llu: must be at least four files of %llu bytes",
                         (unsigned long long)o->budget_bytes, (unsigned long long)o->file_bytes);
    return 0;
}

/* Makes the directory, and its name durable in the one above; also where it is there already: whoever made it may have
 * been killed before that. */
static int make_dir(cnk_wal *wal, chronik_error *err) {
    int code = wal->io->disk_ops->mkdir(wal->io->disk, wal->dir, err);
    if (code && code != CHRONIK_EEXIST) return code;
    cnk_disk_in_place(wal->io->disk_ops, wal->io->disk, wal->dir);
    char *parent = cnk_strdup(wal->dir);
    if (!parent) return CHRONIK_ENOMEM;
    char *slash = strrchr(parent, '/');
    if (slash) *slash = '\0';
    code = wal->io->disk_ops->sync_dir(wal->io->disk, slash ? (slash == parent ? "/" : parent) : ".", err);
    cnk_free(parent);
    return code;
}

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }

cnk_wal *cnk_wal_new(const chronik_io *io, const cnk_wal_options *options) {
    cnk_wal *wal = cnk_calloc(1, sizeof *wal);
    if (!wal) return NULL;

    pthread_mutex_init(&wal->mutex, NULL);
    cnk_wal_pace_init(wal);
    wal->io = io;
    wal->options = *options;
    wal->reserve_bytes = least(options->file_bytes / 4, CNK_WAL_RESERVE_BYTES);
    wal->usual_bytes = least(options->file_bytes, CNK_WAL_USUAL_FILE_BYTES);
    wal->block_bytes_max = least(cnk_wal_align_up(options->file_bytes / 8), CNK_WAL_SLAB_BYTES);
    atomic_store(&wal->next_lsn, 1);

    wal->dir = cnk_strdup(options->dir);
    wal->files = cnk_wal_files_new();
    wal->space = cnk_wal_space_new();
    wal->spares = cnk_wal_spares_new();
    wal->reuse = cnk_wal_reuse_new();
    wal->checkpoints = cnk_wal_checkpoints_new();
    wal->checkpoint_file = cnk_wal_checkpoint_file_new();
    wal->marks = cnk_wal_marks_new();
    wal->schedule = cnk_wal_schedule_new(wal);
    wal->writer = cnk_wal_writer_new(wal);

    const bool has_machines = wal->files && wal->space && wal->checkpoints && wal->writer && wal->marks;
    if (has_machines && wal->dir && wal->spares && wal->reuse && wal->checkpoint_file && wal->schedule) return wal;

    cnk_wal_free(wal);
    return NULL;
}

int cnk_wal_open(const chronik_io *io, const cnk_wal_options *options,
                 void (*progress)(void *arg, uint64_t bytes_done, uint64_t bytes_all), void *progress_arg,
                 chronik_error *err, cnk_wal **ret_wal) {
    int code = check_options(options, err);
    if (code) return code;

    cnk_wal *wal = cnk_wal_new(io, options);
    if (!wal) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory to open the write-ahead log");

    code = make_dir(wal, err);
    if (code == 0) code = cnk_wal_recover(wal, progress, progress_arg, err);
    if (code == 0 && cnk_wal_files_count(wal, FILE_SPARE) == 0) {
        code = cnk_wal_first_file(wal, err);
        if (code == CHRONIK_ENOSPC) { /* reads go on; a spare is prepared when there is room */
            cnk_wal_space_turn(wal, SPACE_FILE_REFUSED);
            code = 0;
        }
    }
    if (code) {
        if (err && !err->code) (void)cnk_error(err, code, 0, "%s: %s", options->dir, chronik_strerror(code));
        cnk_wal_free(wal);
        return code;
    }

    cnk_wal_twin_renew(wal);
    cnk_wal_writer_probe_names(wal);
    cnk_wal_space_start(wal);
    *ret_wal = wal;
    return 0;
}

void cnk_wal_free(cnk_wal *wal) {
    if (!wal) return;
    for (size_t n = 0; n < wal->recovered.count; n++)
        cnk_wal_stream_destroy(wal->recovered.streams[n]); /* those that no port took */
    cnk_free(wal->recovered.streams);
    cnk_wal_recovered_done(wal);
    cnk_wal_files_free(wal->files);
    cnk_wal_spares_free(wal);
    cnk_wal_checkpoint_file_free(wal);
    cnk_wal_reuse_free(wal->reuse);
    cnk_free(wal->space);
    cnk_free(wal->schedule);
    cnk_wal_marks_free(wal->marks);
    cnk_free(wal->checkpoints);
    cnk_map_free(&wal->locked.used_ids);
    cnk_wal_writer_free(wal->writer);
    cnk_free(wal->dir);
    pthread_mutex_destroy(&wal->pace.mutex);
    pthread_mutex_destroy(&wal->mutex);
    cnk_free(wal);
}

void cnk_wal_fenced_by(cnk_wal *wal, chronik_error *ret_why) {
    pthread_mutex_lock(&wal->mutex);
    *ret_why = wal->locked.why;
    pthread_mutex_unlock(&wal->mutex);
}

bool cnk_wal_is_fenced(const cnk_wal *wal) { return atomic_load(&wal->fenced); }

uint64_t cnk_wal_durable_lsn(const cnk_wal *wal) { return atomic_load(&wal->durable_lsn); }

void cnk_wal_stats_get(cnk_wal *wal, cnk_wal_stats *ret_stats) {
    cnk_wal_stats s = {0};
    s.blocks = cnk_counter_get(&wal->blocks);
    s.syncs = cnk_counter_get(&wal->syncs);
    s.bytes_written = cnk_counter_get(&wal->bytes_written);
    s.payload_bytes = cnk_counter_get(&wal->payload_bytes);
    s.rows = cnk_counter_get(&wal->rows);
    s.checkpoints = cnk_counter_get(&wal->checkpoints_written);
    cnk_latency_read(&wal->sync_latency, &s.sync_latency);
    cnk_sizes_read(&wal->sync_rows, &s.sync_rows);
    cnk_sizes_read(&wal->sync_bytes, &s.sync_bytes);
    s.budget_bytes = wal->options.budget_bytes;
    int64_t room = atomic_load(&wal->room);
    s.room_bytes = room > 0 ? (uint64_t)room : 0;
    room += atomic_load(&wal->priority_room);
    s.headroom_bytes = room > 0 ? (uint64_t)room : 0;
    s.file_bytes = wal->options.file_bytes;
    s.full = cnk_wal_is_full(wal);
    s.fenced = atomic_load(&wal->fenced);
    pthread_mutex_lock(&wal->mutex);
    s.bytes_on_disk = cnk_wal_files_bytes(wal);
    s.files_spare = cnk_wal_files_count(wal, FILE_SPARE);
    s.files_live = cnk_wal_files_count(wal, FILE_OPEN) + cnk_wal_files_count(wal, FILE_SEALED) +
                   cnk_wal_files_count(wal, FILE_FREE);
    size_t queued_rows;
    cnk_wal_pending(wal, &queued_rows, &s.queued_bytes);
    s.queued_rows = queued_rows;
    s.unsynced_bytes_max = wal->options.unsynced_bytes_max * wal->locked.ports_count;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        pthread_mutex_lock(&wal->locked.ports[n]->mutex);
        s.unsynced_bytes += wal->locked.ports[n]->locked.unsynced_bytes;
        s.unsynced_refused += wal->locked.ports[n]->locked.refused_memory;
        s.room_refused += wal->locked.ports[n]->locked.refused_room;
        pthread_mutex_unlock(&wal->locked.ports[n]->mutex);
    }
    pthread_mutex_unlock(&wal->mutex);
    *ret_stats = s;
}
