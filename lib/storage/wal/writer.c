/* The writer: a job on the WAL lane. It takes the blocks of all ports, writes them together, syncs, and tells the
 * ports.
 *
 *   GATHER ─► WRITE ─► SYNC ─► DONE ─► GATHER
 *
 *   GATHER        takes, numbers and stamps blocks; without any the job ends, and a kick submits it again
 *   WRITE         if there is no space, writes the same bytes to the same place until there is (README, "No space for a
 *                 write")
 *   SYNC          also checks that the file has not been deleted
 *   WRITE, SYNC   any other error fences the log: the blocks of this commit and all later ones are returned as failed
 *
 * A commit takes no disk space: files are prepared in the background (spare.c). It may need memory to note rows for
 * the footer; without that memory the file gets no footer.
 *
 * A lone request never waits. Many small ones share a sync, which starts at least linger_us after the last one
 * started. So do the batches of independent producers (sharing.h). */
#include <limits.h>

#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"

enum {
    SMALL_BYTES = 64 << 10,
    SMALL_ROW_BYTES = 1 << 10,
    MANY_ROWS = 32 /* in this commit and the last one: fewer lose more by waiting than the syncs are worth (README) */
};

static uint64_t now_ns(const cnk_wal *wal) { return cnk_wal_now_ns(wal); }

bool cnk_wal_busy(const cnk_wal *wal) {
    return now_ns(wal) < atomic_load_explicit(&wal->busy_until_ns, memory_order_relaxed);
}

/* ---- failing ---------------------------------------------------------------------------------------------------- */

static void give_back(cnk_wal_block *b) {
    cnk_wal_port *port = b->port;
    pthread_mutex_lock(&port->mutex);
    b->next = NULL;
    if (port->locked.done.last)
        port->locked.done.last->next = b;
    else
        port->locked.done.first = b;
    port->locked.done.last = b;
    bool post = !port->locked.done_posted;
    port->locked.done_posted = true;
    pthread_mutex_unlock(&port->mutex);
    if (post) port->loop->ops->post(port->loop->self, &port->done_post);
}

/* Everything that has not been reported yet is given back as failed; wal->mutex held. */
static void fail_all(cnk_wal *wal) {
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        cnk_wal_port *port = wal->locked.ports[n];
        size_t len, rows;
        for (;;) {
            pthread_mutex_lock(&port->mutex);
            cnk_wal_block *b = cnk_wal_port_peek(port, &len, &rows) ? cnk_wal_port_take(port) : NULL;
            pthread_mutex_unlock(&port->mutex);
            if (!b) break;
            b->failed = true;
            give_back(b);
        }
    }
}

/* The flag comes first: whoever sees a failed block come back, sees the fence too. */
static int64_t fence_commit(cnk_wal *wal, const chronik_error *why) {
    cnk_wal_fence(wal, why);
    for (size_t n = 0; n < wal->writer.commit_count; n++) {
        wal->writer.commit[n]->failed = true;
        give_back(wal->writer.commit[n]);
    }
    pthread_mutex_lock(&wal->mutex);
    wal->writer.commit_count = 0;
    pthread_mutex_unlock(&wal->mutex);
    wal->writer.state = WRITER_GATHER;
    return 0;
}

/* ---- gathering -------------------------------------------------------------------------------------------------- */

/* The open file is full, or old: its footer follows in the background. wal->mutex held. */
static void seal_open(cnk_wal *wal) {
    cnk_wal_file *f = cnk_wal_files_open(wal);
    f->last_lsn = atomic_load(&wal->next_lsn) - 1;
    f->last_crc = wal->writer.prev_crc;
    wal->writer.prev_uid = f->uid;
    wal->writer.prev_number = f->number;
    wal->writer.prev_last_lsn = f->last_lsn;
    cnk_wal_file_turn(f, FILE_ENDED);
    if (wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]);
    cnk_wal_background_wake(wal);
}

static bool fits(const cnk_wal *wal, const cnk_wal_file *f, size_t len, size_t rows) {
    uint64_t footer = cnk_wal_file_room_needed(f, wal->writer.commit_count + 1, wal->writer.commit_rows + rows);
    const uint64_t end = CNK_WAL_BUG(LOAN_IGNORED) ? f->bytes : f->bytes - f->lent_bytes;
    return f->used + wal->writer.commit_bytes + len + footer <= end &&
           f->rows_count + wal->writer.commit_rows + rows <= CNK_WAL_FILE_ROWS_MAX;
}

/* A file with room for this much more; NULL: wait for a spare. wal->mutex held. */
static cnk_wal_file *room_for(cnk_wal *wal, size_t len, size_t rows) {
    cnk_wal_file *f = cnk_wal_files_open(wal);
    const bool room = f && fits(wal, f, len, rows);
    if (room && (wal->writer.commit_count > 0 || !cnk_wal_filled_wanted(wal))) return f;
    if (wal->writer.commit_count > 0) return NULL; /* this commit ends here; the next one goes to the next file */
    uint64_t need = CNK_WAL_ALIGN + len + cnk_wal_file_room_needed(NULL, 1, rows);
    cnk_wal_file *spare = cnk_wal_files_spare(wal, need, room);
    if (!spare && room) return f;
    if (!spare) {
        wal->locked.waiting_for_spare = true;
        wal->locked.waiting_bytes = need;
        cnk_wal_background_wake(wal);
        return NULL;
    }
    wal->locked.waiting_for_spare = false;
    if (f) seal_open(wal);
    CNK_WAL_FILES_EACH (passed, wal)
        if (passed->state == FILE_SPARE && passed->number < spare->number) cnk_wal_file_turn(passed, FILE_DISCARDED);
    cnk_wal_file_turn(spare, FILE_OPENED);
    do wal->io->entropy(wal->io->entropy_self, &spare->uid, sizeof spare->uid);
    while (spare->uid == 0);
    if (CNK_WAL_BUG(RECYCLED_BLOCKS_LIVE)) spare->uid = 42;
    spare->first_lsn = atomic_load(&wal->next_lsn);
    spare->used = CNK_WAL_ALIGN;
    wal->writer.header_prev_crc = wal->writer.prev_crc;
    wal->writer.commit_header = true;
    wal->locked.ahead = wal->locked.filled_asked = false;
    spare->opened_ns = now_ns(wal);
    cnk_wal_background_wake(wal);
    return spare;
}

/* Stamps a block's header: from here on it has its place in the order of everything. */
static void stamp(cnk_wal *wal, uint8_t *data, uint64_t lsn, size_t len, size_t rows, size_t table, uint64_t pos) {
    cnk_wal_file *f = cnk_wal_files_open(wal);
    cnk_wal_block_header h = {.uid = f->uid, .lsn = lsn, .prev_crc = wal->writer.prev_crc};
    h.watermark = atomic_load_explicit(&wal->durable_lsn, memory_order_relaxed);
    h.block_number = (uint32_t)(pos / CNK_WAL_ALIGN);
    h.len = (uint32_t)len;
    h.rows = (uint32_t)rows;
    h.rows_pos = (uint32_t)table;
    h.rows_crc = cnk_crc32c(cnk_wal_seed(f->uid), data + table, rows * CNK_WAL_ROW_BYTES);
    wal->writer.prev_crc = cnk_wal_block_header_put(data, &h);
    cnk_wal_file_note(f, data, table, rows, pos);
}

static void commit_add(cnk_wal *wal, cnk_wal_block *b) {
    uint64_t pos = cnk_wal_files_open(wal)->used + wal->writer.commit_bytes;
    b->file = cnk_wal_files_open(wal);
    b->file_pos = pos;
    stamp(wal, b->data, b->lsn, b->len, b->rows_count, (b->used + 7) & ~(size_t)7, pos);
    wal->writer.commit[wal->writer.commit_count++] = b;
    wal->writer.commit_bytes += b->len;
    wal->writer.commit_rows += b->rows_count;
}

/* Takes blocks of one port as long as they fit; false: the commit is full. wal->mutex held. */
static bool gather_port(cnk_wal *wal, cnk_wal_port *port) {
    bool room = true;
    pthread_mutex_lock(&port->mutex);
    for (size_t len, rows; room && cnk_wal_port_peek(port, &len, &rows);) {
        room = wal->writer.commit_count < CNK_WAL_COMMIT_BLOCKS_MAX &&
               (wal->writer.commit_count == 0 || wal->writer.commit_bytes + len <= CNK_WAL_COMMIT_BYTES_MAX) &&
               room_for(wal, len, rows) != NULL;
        if (room) commit_add(wal, cnk_wal_port_take(port));
    }
    pthread_mutex_unlock(&port->mutex);
    return room;
}

void cnk_wal_pending(const cnk_wal *wal, size_t *ret_rows, uint64_t *ret_bytes) {
    *ret_rows = 0;
    *ret_bytes = 0;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        cnk_wal_port *port = wal->locked.ports[n];
        pthread_mutex_lock(&port->mutex);
        for (const cnk_wal_block *b = port->locked.sealed.first; b; b = b->next) *ret_rows += b->rows_count;
        if (port->locked.open) *ret_rows += port->locked.open->rows_count;
        *ret_bytes += port->locked.pending_bytes;
        pthread_mutex_unlock(&port->mutex);
    }
}

/* Nanoseconds to wait before the next commit, so that many writers share it; 0: none. */
static int64_t linger(cnk_wal *wal, size_t rows, uint64_t bytes) {
    bool many = wal->writer.commit_rows_before >= 2 && wal->writer.commit_rows_before + rows >= MANY_ROWS;
    bool small = bytes < SMALL_BYTES && bytes < rows * SMALL_ROW_BYTES;
    uint64_t linger_ns = wal->options.linger_us * UINT64_C(1000);
    if (!(many && small) && !wal->options.linger_always) {
        if (bytes >= SMALL_BYTES || !wal->sharing.is_on) return 0;
        linger_ns = CNK_WAL_SHARING_NS;
    }

    if (atomic_load(&wal->shutdown)) return 0;
    uint64_t at = wal->writer.last_sync_ns + linger_ns, now = now_ns(wal);
    return at > now ? (int64_t)(at - now) : 0;
}

static void gather_witness(cnk_wal *wal) {
    bool due = wal->writer.witnessed_lsn < wal->writer.rows_lsn;
    wal->locked.witness_wanted = due && !room_for(wal, CNK_WAL_ALIGN, 0); /* then again, once there is a spare */
    if (!due || wal->locked.witness_wanted) return;
    memset(wal->writer.witness_block, 0, CNK_WAL_ALIGN);
    wal->writer.commit_witness = true;
    uint64_t lsn = atomic_fetch_add(&wal->next_lsn, 1);
    stamp(wal, wal->writer.witness_block, lsn, CNK_WAL_ALIGN, 0, CNK_WAL_BLOCK_HEADER, cnk_wal_files_open(wal)->used);
    wal->writer.commit_bytes = CNK_WAL_ALIGN;
}

static int64_t rest(cnk_wal *wal) {
    wal->locked.writer_scheduled = false;
    if (atomic_load(&wal->shutdown)) cnk_wal_ports_wake(wal);
    return CHRONIK_JOB_DONE;
}

static int64_t gather(cnk_wal *wal) {
    int64_t wait = 0;
    pthread_mutex_lock(&wal->mutex);
    wal->writer.commit_count = wal->writer.commit_rows = 0;
    wal->writer.commit_bytes = 0;
    wal->writer.commit_witness = wal->writer.commit_header = false;
    if (atomic_load(&wal->fenced)) {
        fail_all(wal);
        wait = rest(wal);
        goto out;
    }
    size_t rows;
    uint64_t bytes;
    cnk_wal_pending(wal, &rows, &bytes);
    if (cnk_wal_files_early_seal(wal) == SEAL_DUE) seal_open(wal);
    if (rows > 0) {
        wait = linger(wal, rows, bytes);
        if (wait > 0) goto out;
        for (size_t n = 0; n < wal->locked.ports_count; n++)
            if (!gather_port(wal, wal->locked.ports[(wal->writer.first_port + n) % wal->locked.ports_count])) break;
        wal->writer.first_port++;
        cnk_wal_room_update(wal);
    } else if (wal->locked.witness_wanted) {
        gather_witness(wal);
    }
    if (rows == 0 && !wal->locked.witness_wanted)
        wal->locked.waiting_for_spare = false; /* there is nothing that could use one */
    if (wal->writer.commit_bytes == 0)
        wait = rest(wal);
    else
        wal->writer.state = WRITER_WRITE;
out:
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);
    return wait;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void header_put(cnk_wal *wal) {
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    cnk_wal_file_header h = {.uid = f->uid, .number = f->number, .first_lsn = f->first_lsn};
    h.prev_uid = wal->writer.prev_uid;
    h.prev_number = wal->writer.prev_number;
    h.prev_last_lsn = wal->writer.prev_last_lsn;
    /* The first block of a file repeats the CRC of the last block of the file before it: so does the header. */
    h.prev_crc = wal->writer.header_prev_crc;
    cnk_wal_file_header_put(wal->writer.header_block, &h);
}

/* The file system copies on write, and is full. The spares give their space, and no data is accepted. */
static int64_t hold_commit(cnk_wal *wal) {
    const uint64_t ms = cnk_backoff(CNK_WAL_WRITE_RETRY_MS, wal->writer.write_tries, CNK_WAL_FULL_RETRY_MS);
    pthread_mutex_lock(&wal->mutex);
    wal->writer.write_tries++;
    wal->locked.commit_held = wal->locked.tight = true;
    atomic_store(&wal->full, true);
    cnk_wal_files_discard_spares(wal);
    cnk_wal_room_update(wal);
    cnk_wal_background_wake(wal);
    cnk_wal_ports_wake(wal);
    int64_t wait = (int64_t)ms * 1000000;
    wal->locked.commit_given_up = atomic_load(&wal->shutdown) && wal->writer.write_tries >= CNK_WAL_WRITE_TRIES;
    if (wal->locked.commit_given_up) wait = rest(wal);
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);
    return wait;
}

static void release_commit(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    wal->locked.commit_held = false;
    wal->writer.write_tries = 0;
    cnk_wal_background_wake(wal); /* it prepares no files meanwhile */
    pthread_mutex_unlock(&wal->mutex);
}

static int64_t write_commit(cnk_wal *wal) {
    if (wal->locked.commit_held && atomic_load(&wal->fenced)) {
        release_commit(wal);
        return fence_commit(wal, &wal->locked.why);
    }
    struct iovec iov[CNK_WAL_COMMIT_BLOCKS_MAX + 2];
    int count = 0;
    cnk_wal_file *f = cnk_wal_files_open(wal);
    uint64_t pos = f->used;
    if (wal->writer.commit_header) {
        header_put(wal);
        iov[count++] = (struct iovec){wal->writer.header_block, CNK_WAL_ALIGN};
        pos = 0;
    }
    for (size_t n = 0; n < wal->writer.commit_count; n++)
        iov[count++] = (struct iovec){wal->writer.commit[n]->data, wal->writer.commit[n]->len};
    if (wal->writer.commit_witness) iov[count++] = (struct iovec){wal->writer.witness_block, CNK_WAL_ALIGN};
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_wal_pace_commit_begin(wal);
    int code = wal->io->disk_ops->write(wal->io->disk, f->handle, iov, count, pos, &why);
    if (code == CHRONIK_ENOSPC && CNK_WAL_BUG(UNWRITTEN_SYNCED)) code = 0;
    if (code == CHRONIK_ENOSPC) return hold_commit(wal);
    if (wal->locked.commit_held) release_commit(wal);
    if (code) return fence_commit(wal, &why);
    cnk_counter_add(&wal->bytes_written, wal->writer.commit_bytes + (wal->writer.commit_header ? CNK_WAL_ALIGN : 0));
    wal->writer.state = CNK_WAL_BUG(ACK_BEFORE_SYNC) ? WRITER_DONE : WRITER_SYNC;
    return 0;
}

/* A deleted file takes writes and syncs, and no start would find them. */
static int check_named(const cnk_wal *wal, chronik_error *err) {
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    if (!wal->writer.counts_names || !cnk_disk_is_deleted(wal->io->disk_ops, wal->io->disk, f->handle, f->path))
        return 0;
    return cnk_error(err, CHRONIK_EIO, 0, "%s was deleted, or moved to another disk, while the log was open", f->path);
}

/* In a node's log, the `aux` of a batch begins with its producer id. */
static void note_producers(cnk_wal *wal, uint64_t at_ns) {
    cnk_wal_sharing *sharing = &wal->sharing;
    if (!cnk_wal_sharing_note_commit(sharing, at_ns)) return;

    for (size_t n = 0; n < wal->writer.commit_count; n++) {
        const cnk_wal_block *b = wal->writer.commit[n];
        for (size_t i = 0; i < b->rows_count; i++) {
            const cnk_wal_row *row = &b->rows[i].row;
            if (row->frame != CNK_FRAME_ENTRY) continue;

            const bool is_batch = row->e.kind == CNK_ENTRY_DATA;
            cnk_wal_sharing_note_producer(sharing, is_batch ? (int64_t)cnk_load_le64(row->e.aux) : -1);
        }
    }
}

static int64_t sync_commit(cnk_wal *wal) {
    chronik_error why = CHRONIK_ERROR_INIT;
    uint64_t start = now_ns(wal);
    wal->writer.last_sync_ns = start;
    int code = wal->io->disk_ops->sync(wal->io->disk, cnk_wal_files_open(wal)->handle, &why);
    if (code == 0) code = check_named(wal, &why);
    if (code) return fence_commit(wal, &why);
    const uint64_t end = now_ns(wal);
    cnk_latency_add(&wal->sync_latency, end - start);
    if (wal->options.is_emptied) {
        cnk_wal_pace_commit_end(wal, wal->writer.commit_bytes, end);
        note_producers(wal, end);
    }
    cnk_counter_add(&wal->syncs, 1);
    wal->writer.state = WRITER_DONE;
    return 0;
}

/* With `is_emptied`, the average rises quickly: the first burst decides whether the next files are filled. */
static uint64_t average_with(const cnk_wal *wal, uint64_t bytes) {
    const uint64_t average = wal->locked.commit_bytes_average;
    if (wal->options.is_emptied && bytes > average) return average / 8 * 7 + bytes / 8;
    return average / 64 * 63 + bytes / 64;
}

static void note_load(cnk_wal *wal, uint64_t at_ns) {
    uint64_t bytes = wal->writer.commit_witness ? CNK_WAL_ALIGN : 0;
    for (size_t n = 0; n < wal->writer.commit_count; n++)
        bytes += cnk_wal_load_of_block(wal, wal->writer.commit[n]->len, at_ns);
    cnk_wal_load_note(wal, bytes, at_ns);
}

/* An idle log commits rows too, such as those of checkpoints and trims. They do not mean that more will come. */
static bool commit_has_entries(const cnk_wal *wal) {
    for (size_t n = 0; n < wal->writer.commit_count; n++) {
        const cnk_wal_block *b = wal->writer.commit[n];
        for (size_t i = 0; i < b->rows_count; i++)
            if (b->rows[i].row.frame == CNK_FRAME_ENTRY) return true;
    }
    return false;
}

/* Each seal is followed by a checkpoint. If its row aged the next file, an idle log would rotate for ever. */
static bool commit_has_stream_rows(const cnk_wal *wal) {
    for (size_t n = 0; n < wal->writer.commit_count; n++) {
        const cnk_wal_block *b = wal->writer.commit[n];
        for (size_t i = 0; i < b->rows_count; i++)
            if (b->rows[i].row.frame != CNK_FRAME_CHECKPOINT) return true;
    }
    return false;
}

static void finish_commit(cnk_wal *wal) {
    uint64_t last = atomic_load(&wal->next_lsn) - 1, payload = 0;
    for (size_t n = 0; n < wal->writer.commit_count; n++) payload += wal->writer.commit[n]->payload_bytes;
    pthread_mutex_lock(&wal->mutex);
    wal->writer.witnessed_lsn = atomic_load(&wal->durable_lsn); /* the watermark of the blocks just synced */
    if (wal->writer.commit_count > 0) wal->writer.rows_lsn = last;
    cnk_wal_files_open(wal)->used += wal->writer.commit_bytes;
    cnk_wal_files_open(wal)->charged_bytes += payload;
    wal->locked.commit_bytes_average = average_with(wal, wal->writer.commit_bytes);
    wal->locked.last_activity_ns = now_ns(wal);
    if (cnk_wal_files_open(wal)->aging_since_ns == 0 && commit_has_stream_rows(wal))
        cnk_wal_files_open(wal)->aging_since_ns = wal->locked.last_activity_ns;
    note_load(wal, wal->locked.last_activity_ns);
    wal->writer.commit_bytes = 0;
    if (!wal->locked.filled_asked && cnk_wal_filled_wanted(wal)) {
        wal->locked.filled_asked = true;
        cnk_wal_background_wake(wal);
    }
    if (!wal->locked.ahead && cnk_wal_file_quarter_full(cnk_wal_files_open(wal))) {
        wal->locked.ahead = true;
        cnk_wal_background_wake(wal);
    }
    if (wal->locked.used_lsn < cnk_wal_files_open(wal)->first_lsn)
        cnk_wal_used_note(wal, cnk_wal_files_open(wal)->first_lsn);
    atomic_store_explicit(&wal->durable_lsn, last, memory_order_release);
    if (commit_has_entries(wal))
        atomic_store_explicit(&wal->busy_until_ns, wal->locked.last_activity_ns + CNK_WAL_BUSY_MS * UINT64_C(1000000),
                              memory_order_relaxed);
    /* The witness is due sooner than what the timer may be set for. */
    bool late = !wal->locked.timer_armed ||
                wal->locked.timer_at_ns > wal->locked.last_activity_ns + CNK_WAL_WITNESS_MS * UINT64_C(2000000);
    if (late && wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]);
    pthread_mutex_unlock(&wal->mutex);
    cnk_counter_add(&wal->payload_bytes, payload);
    cnk_counter_add(&wal->blocks, wal->writer.commit_count);
    cnk_counter_add(&wal->rows, wal->writer.commit_rows);
    if (wal->writer.commit_rows > 0) {
        cnk_sizes_add(&wal->sync_rows, wal->writer.commit_rows);
        cnk_sizes_add(&wal->sync_bytes, payload);
    }
    for (size_t n = 0; n < wal->writer.commit_count; n++) give_back(wal->writer.commit[n]);
    wal->writer.commit_rows_before = wal->writer.commit_rows;
    pthread_mutex_lock(&wal->mutex); /* cnk_wal_room_update reads it, on other threads */
    wal->writer.commit_count = 0;
    pthread_mutex_unlock(&wal->mutex);
    wal->writer.state = WRITER_GATHER;
}

int64_t cnk_wal_writer_step(chronik_job *job) {
    cnk_wal *wal = CNK_CONTAINER(job, cnk_wal, writer.job);
    if (wal->locked.commit_given_up) {
        pthread_mutex_lock(&wal->mutex);
        int64_t done = rest(wal);
        pthread_mutex_unlock(&wal->mutex);
        return done;
    }
    switch (wal->writer.state) {
    case WRITER_WRITE: return write_commit(wal);
    case WRITER_SYNC: return sync_commit(wal);
    case WRITER_DONE: finish_commit(wal); return gather(wal);
    default: return gather(wal);
    }
}
