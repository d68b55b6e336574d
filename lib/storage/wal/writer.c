/* The writer: a job on the WAL lane. It takes the blocks of all ports, writes them together, syncs, and tells the ports.
 *
 *              woken            gathered          written          synced
 *       IDLE ─────────► GATHER ──────────► WRITE ─────────► SYNC ────────► REPORT
 *        ▲ ▲             │ ▲ ▲              │ │               │              │
 *        │ └── no work ──┘ │ └─── failed ───┼─┴───────────────┘              │
 *        │                 └─── reported ───┼────────────────────────────────┘
 *        └────────────── abandoned ─────────┘
 *
 *   GATHER   takes, numbers and stamps blocks. It may linger first, so that many small writers share a sync
 *   WRITE    if there is no space, writes the same bytes to the same place until there is, or the log is closed
 *   SYNC     is never repeated: after a failed sync the kernel may count pages as clean that it has not written
 *   REPORT   is the only state in which a row becomes durable
 *
 * A failure fences the log. The blocks of this commit and all later ones are then returned as failed.
 *
 * A commit takes no disk space: files are prepared in the background (spare.c). It may need memory to note rows for
 * the footer; without that memory the file gets no footer. */
#include "platform/base/backoff.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/event.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"

enum {
    SMALL_BYTES = 64 << 10,
    SMALL_ROW_BYTES = 1 << 10,
    MANY_ROWS = 32 /* in this commit and the last one: fewer lose more by waiting than the syncs are worth (README) */
};

typedef enum writer_state { IDLE = 1, GATHER, WRITE, SYNC, REPORT, STATES } writer_state;
typedef enum writer_event {
    WOKEN,
    NO_WORK,
    GATHERED,
    WRITTEN,
    SYNCED,
    REPORTED,
    FAILED,
    ABANDONED,
    EVENTS
} writer_event;

static const uint8_t transitions[EVENTS][STATES] = {
    [WOKEN] = {[IDLE] = GATHER},
    [NO_WORK] = {[GATHER] = IDLE},
    [GATHERED] = {[GATHER] = WRITE},
    [WRITTEN] = {[WRITE] = SYNC},
    [SYNCED] = {[SYNC] = REPORT},
    [REPORTED] = {[REPORT] = GATHER},
    [FAILED] = {[WRITE] = GATHER, [SYNC] = GATHER},
    [ABANDONED] = {[WRITE] = IDLE},
};

struct cnk_wal_writer {
    cnk_wal *wal;
    chronik_job job;

    /* It enters and leaves IDLE under the log's mutex. The job makes the other moves, some without the mutex. */
    _Atomic writer_state state;

    /* The job changes these under the mutex, so it reads them without. */
    cnk_wal_block *blocks[CNK_WAL_COMMIT_BLOCKS_MAX];
    cnk_wal_commit_size commit; /* a commit without blocks is a witness */
    unsigned write_tries;       /* that have found no space */
    uint64_t wanted_bytes;      /* the size of file that it waits for; 0: it does not wait */
    uint64_t rows_lsn;          /* the newest block that has rows */
    uint64_t witnessed_lsn;     /* the newest LSN that a durable watermark names */
    uint64_t last_commit_ns;

    bool witness_wanted; /* [mutex] */

    /* The job's alone. */
    uint64_t prev_uid, prev_number, prev_last_lsn; /* of the file before the open one */
    uint32_t prev_crc;                             /* of the last block */
    uint32_t header_prev_crc;                      /* of the last block before the open file */
    size_t first_port;                             /* whose blocks go first, in turn */
    bool has_asked_for_spare, has_asked_for_zeros; /* the background job is woken for each once per file */
    bool counts_names;                             /* the disk tells a deleted file from one that has a name */
    uint8_t *witness_block, *header_block;         /* one aligned page each */
};

static writer_state state_of(const cnk_wal_writer *w) { return atomic_load_explicit(&w->state, memory_order_relaxed); }

static void turn(cnk_wal_writer *w, writer_event event) {
    const writer_state to = transitions[event][state_of(w)];
    CNK_ASSERT(to != CNK_WAL_NEVER);
    atomic_store_explicit(&w->state, to, memory_order_relaxed);
}

/* Ends the job. wal->mutex held. */
static int64_t rest(cnk_wal_writer *w, writer_event event) {
    turn(w, event);
    if (atomic_load(&w->wal->shutdown)) cnk_wal_ports_wake(w->wal);
    return CHRONIK_JOB_DONE;
}

/* ---- giving blocks back ----------------------------------------------------------------------------------------- */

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

/* The fence comes first: a port that sees a failed block come back sees the fence too. */
static int64_t fail_commit(cnk_wal_writer *w, const chronik_error *why) {
    cnk_wal *wal = w->wal;
    cnk_wal_fence(wal, why);

    for (size_t n = 0; n < w->commit.blocks; n++) {
        w->blocks[n]->failed = true;
        give_back(w->blocks[n]);
    }

    pthread_mutex_lock(&wal->mutex);
    w->commit.blocks = 0;
    turn(w, FAILED);
    pthread_mutex_unlock(&wal->mutex);
    return 0;
}

/* ---- GATHER; wal->mutex held ------------------------------------------------------------------------------------ */

/* Its footer follows in the background. The next file's header repeats where it ends. */
static void seal_open(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    cnk_wal_file *f = cnk_wal_files_open(wal);
    CNK_ASSERT(w->commit.bytes == 0); /* a footer proves that all blocks are synced */

    f->last_lsn = atomic_load(&wal->durable_lsn);
    f->last_crc = w->prev_crc;
    w->prev_uid = f->uid;
    w->prev_number = f->number;
    w->prev_last_lsn = f->last_lsn;
    cnk_wal_file_turn(f, FILE_ENDED);

    if (wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]);
    cnk_wal_background_wake(wal);
}

static void open_spare(cnk_wal_writer *w, cnk_wal_file *f) {
    cnk_wal *wal = w->wal;

    /* Files are used in the order of their numbers, so spares that are passed over need new ones. */
    CNK_WAL_FILES_EACH (passed, wal)
        if (passed->state == FILE_SPARE && passed->number < f->number) cnk_wal_file_turn(passed, FILE_DISCARDED);
    cnk_wal_file_turn(f, FILE_OPENED);

    /* The uid seeds the CRCs, so no block of the file's earlier use passes for a new one. */
    do wal->io->entropy(wal->io->entropy_self, &f->uid, sizeof f->uid);
    while (f->uid == 0);

    f->first_lsn = atomic_load(&wal->next_lsn);
    f->used = CNK_WAL_ALIGN;
    f->opened_ns = cnk_wal_now_ns(wal);
    w->header_prev_crc = w->prev_crc;
    w->has_asked_for_spare = w->has_asked_for_zeros = false;
    cnk_wal_background_wake(wal);
}

static bool fits(const cnk_wal_writer *w, const cnk_wal_file *f, size_t len, size_t rows) {
    const uint64_t footer = cnk_wal_file_room_needed(f, w->commit.blocks + 1, w->commit.rows + rows);
    const uint64_t end = f->bytes - f->lent_bytes;
    return f->used + w->commit.bytes + len + footer <= end &&
           f->rows_count + w->commit.rows + rows <= CNK_WAL_FILE_ROWS_MAX;
}

/* Returns true if the open file takes such a block; that may be a new one. Otherwise the commit ends here, or the writer waits
 * for a spare. A file that was not filled with zeros is left early if commits are short and a filled one is ready. */
static bool make_room(cnk_wal_writer *w, size_t len, size_t rows) {
    cnk_wal *wal = w->wal;
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    const bool has_room = f && fits(w, f, len, rows);
    if (w->commit.blocks > 0) return has_room; /* a commit goes to one file, since it has one sync */
    if (has_room && !cnk_wal_filled_wanted(wal)) return true;

    const uint64_t bytes = CNK_WAL_ALIGN + len + cnk_wal_file_room_needed(NULL, 1, rows);
    cnk_wal_file *spare = cnk_wal_files_spare(wal, bytes, has_room);
    if (!spare && has_room) return true;
    if (!spare) {
        w->wanted_bytes = bytes;
        cnk_wal_background_wake(wal);
        return false;
    }

    w->wanted_bytes = 0;
    if (f) seal_open(w);
    open_spare(w, spare);
    return true;
}

/* Stamps a block's header and adds it to the commit's size: from here on it has its place in the order of everything. */
static void stamp(cnk_wal_writer *w, uint8_t *data, uint64_t lsn, size_t len, size_t rows, size_t table) {
    cnk_wal_file *f = cnk_wal_files_open(w->wal);
    const uint64_t pos = f->used + w->commit.bytes;

    cnk_wal_block_header h = {.uid = f->uid, .lsn = lsn, .prev_crc = w->prev_crc};
    h.watermark = atomic_load_explicit(&w->wal->durable_lsn, memory_order_relaxed);
    h.block_number = (uint32_t)(pos / CNK_WAL_ALIGN);
    h.len = (uint32_t)len;
    h.rows = (uint32_t)rows;
    h.rows_pos = (uint32_t)table;
    h.rows_crc = cnk_crc32c(cnk_wal_seed(f->uid), data + table, rows * CNK_WAL_ROW_BYTES);
    CNK_ASSERT(lsn == h.watermark + 1 + w->commit.blocks); /* recovery takes a gap for the log's end */

    w->prev_crc = cnk_wal_block_header_put(data, &h);
    cnk_wal_file_note(f, data, table, rows, pos);
    w->commit.bytes += len;
    w->commit.rows += rows;
}

static void commit_add(cnk_wal_writer *w, cnk_wal_block *b) {
    b->file = cnk_wal_files_open(w->wal);
    b->file_pos = b->file->used + w->commit.bytes;
    stamp(w, b->data, b->lsn, b->len, b->rows_count, (b->used + 7) & ~(size_t)7);
    w->blocks[w->commit.blocks++] = b;
}

/* Takes blocks of one port as long as they fit. Returns false if the commit is full. */
static bool gather_port(cnk_wal_writer *w, cnk_wal_port *port) {
    bool has_room = true;

    pthread_mutex_lock(&port->mutex);
    for (size_t len, rows; has_room && cnk_wal_port_peek(port, &len, &rows);) {
        has_room = w->commit.blocks < CNK_WAL_COMMIT_BLOCKS_MAX &&
                   (w->commit.blocks == 0 || w->commit.bytes + len <= CNK_WAL_COMMIT_BYTES_MAX) &&
                   make_room(w, len, rows);
        if (has_room) commit_add(w, cnk_wal_port_take(port));
    }
    pthread_mutex_unlock(&port->mutex);
    return has_room;
}

static void gather_ports(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    const size_t count = wal->locked.ports_count;

    for (size_t n = 0; n < count; n++)
        if (!gather_port(w, wal->locked.ports[(w->first_port + n) % count])) break;
    w->first_port++;
    cnk_wal_room_update(wal);
}

/* A witness that finds no file stays wanted until there is a spare. */
static void gather_witness(cnk_wal_writer *w) {
    const bool is_due = cnk_wal_writer_needs_witness(w->wal);
    w->witness_wanted = is_due && !make_room(w, CNK_WAL_ALIGN, 0);
    if (!is_due || w->witness_wanted) return;

    memset(w->witness_block, 0, CNK_WAL_ALIGN);
    stamp(w, w->witness_block, atomic_fetch_add(&w->wal->next_lsn, 1), CNK_WAL_ALIGN, 0, CNK_WAL_BLOCK_HEADER);
}

/* Returns the nanoseconds to wait before the next commit, or 0. A lone request never waits. Many small ones share a sync, which
 * starts at least linger_us after the last one started. So do the batches of independent producers (sharing.h). */
static int64_t linger(const cnk_wal *wal, size_t rows, uint64_t bytes) {
    const bool many = wal->last_commit.rows >= 2 && wal->last_commit.rows + rows >= MANY_ROWS;
    const bool small = bytes < SMALL_BYTES && bytes < rows * SMALL_ROW_BYTES;
    uint64_t linger_ns = wal->options.linger_us * UINT64_C(1000);
    if (!(many && small) && !wal->options.linger_always) {
        if (bytes >= SMALL_BYTES || !wal->sharing.is_on) return 0;
        linger_ns = CNK_WAL_SHARING_NS;
    }

    if (atomic_load(&wal->shutdown)) return 0;
    const uint64_t at = wal->last_commit.sync_begun_ns + linger_ns, now = cnk_wal_now_ns(wal);
    return at > now ? (int64_t)(at - now) : 0;
}

static int64_t gather_commit(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    if (cnk_wal_space_state_of(wal) == SPACE_ABANDONED)
        return rest(w, NO_WORK); /* no block may follow one that was never written */

    w->commit = (cnk_wal_commit_size){0};
    if (atomic_load(&wal->fenced)) {
        fail_all(wal);
        return rest(w, NO_WORK);
    }

    size_t rows;
    uint64_t bytes;
    cnk_wal_pending(wal, &rows, &bytes);
    if (cnk_wal_files_early_seal(wal) == SEAL_DUE) seal_open(w);

    if (rows > 0) {
        const int64_t wait_ns = linger(wal, rows, bytes);
        if (wait_ns > 0) return wait_ns;
        gather_ports(w);
    } else {
        if (w->witness_wanted) gather_witness(w);
        if (!w->witness_wanted) w->wanted_bytes = 0; /* there is nothing that could use a spare */
    }

    if (w->commit.bytes == 0) return rest(w, NO_WORK);
    turn(w, GATHERED);
    return 0;
}

static int64_t gather(cnk_wal_writer *w) {
    pthread_mutex_lock(&w->wal->mutex);
    const int64_t wait_ns = gather_commit(w);
    CNK_INVARIANTS(cnk_wal_check(w->wal));
    pthread_mutex_unlock(&w->wal->mutex);
    return wait_ns;
}

/* ---- WRITE ------------------------------------------------------------------------------------------------------ */

static void header_put(cnk_wal_writer *w, const cnk_wal_file *f) {
    cnk_wal_file_header h = {.uid = f->uid, .number = f->number, .first_lsn = f->first_lsn};
    h.prev_uid = w->prev_uid;
    h.prev_number = w->prev_number;
    h.prev_last_lsn = w->prev_last_lsn;
    h.prev_crc = w->header_prev_crc;
    cnk_wal_file_header_put(w->header_block, &h);
}

/* The file system copies on write, and is full. The commit keeps its LSNs, so the chain of CRCs stays whole. */
static int64_t hold_commit(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    int64_t wait_ns = (int64_t)cnk_backoff(CNK_WAL_WRITE_RETRY_MS, w->write_tries, CNK_WAL_FULL_RETRY_MS) * 1000000;

    pthread_mutex_lock(&wal->mutex);
    w->write_tries++;
    cnk_wal_space_write_refused(wal);

    if (atomic_load(&wal->shutdown) && w->write_tries >= CNK_WAL_WRITE_TRIES) {
        cnk_wal_space_turn(wal, SPACE_GIVEN_UP);
        wait_ns = rest(w, ABANDONED);
    }
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);
    return wait_ns;
}

static void release_commit(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;

    pthread_mutex_lock(&wal->mutex);
    w->write_tries = 0;
    cnk_wal_space_turn(wal, SPACE_WRITE_ENDED);
    cnk_wal_background_wake(wal); /* it prepares no files meanwhile */
    pthread_mutex_unlock(&wal->mutex);
}

static int64_t write_commit(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    if (w->write_tries > 0 && atomic_load(&wal->fenced)) {
        release_commit(w);
        return fail_commit(w, &wal->locked.why);
    }

    /* A file's first commit writes its header too. */
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    const uint64_t header_bytes = f->used == CNK_WAL_ALIGN ? CNK_WAL_ALIGN : 0;
    struct iovec iov[CNK_WAL_COMMIT_BLOCKS_MAX + 1];
    int count = 0;
    if (header_bytes > 0) {
        header_put(w, f);
        iov[count++] = (struct iovec){w->header_block, CNK_WAL_ALIGN};
    }
    for (size_t n = 0; n < w->commit.blocks; n++) iov[count++] = (struct iovec){w->blocks[n]->data, w->blocks[n]->len};
    if (w->commit.blocks == 0) iov[count++] = (struct iovec){w->witness_block, CNK_WAL_ALIGN};

    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_wal_pace_commit_begin(wal);
    int code = wal->io->disk_ops->write(wal->io->disk, f->handle, iov, count, f->used - header_bytes, &why);
    if (code == CHRONIK_ENOSPC) return hold_commit(w);
    if (w->write_tries > 0) release_commit(w);
    if (code) return fail_commit(w, &why);

    cnk_counter_add(&wal->bytes_written, header_bytes + w->commit.bytes);
    turn(w, WRITTEN);
    return 0;
}

/* ---- SYNC ------------------------------------------------------------------------------------------------------- */

/* A deleted file takes writes and syncs, and no start would find them. */
static int check_named(const cnk_wal_writer *w, const cnk_wal_file *f, chronik_error *err) {
    const chronik_io *io = w->wal->io;
    if (!w->counts_names || !cnk_disk_is_deleted(io->disk_ops, io->disk, f->handle, f->path)) return 0;
    return cnk_error(err, CHRONIK_EIO, 0, "%s was deleted, or moved to another disk, while the log was open", f->path);
}

/* In a node's log, the `aux` of a batch begins with its producer id. */
static void note_producers(const cnk_wal_writer *w, uint64_t at_ns) {
    cnk_wal_sharing *sharing = &w->wal->sharing;
    if (!cnk_wal_sharing_note_commit(sharing, at_ns)) return;

    for (size_t n = 0; n < w->commit.blocks; n++) {
        const cnk_wal_block *b = w->blocks[n];
        for (size_t i = 0; i < b->rows_count; i++) {
            const cnk_wal_row *row = &b->rows[i].row;
            if (row->frame != CNK_FRAME_ENTRY) continue;

            const bool is_batch = row->e.kind == CNK_ENTRY_DATA;
            cnk_wal_sharing_note_producer(sharing, is_batch ? (int64_t)cnk_load_le64(row->e.aux) : -1);
        }
    }
}

static int64_t sync_commit(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    chronik_error why = CHRONIK_ERROR_INIT;

    const uint64_t start_ns = wal->last_commit.sync_begun_ns = cnk_wal_now_ns(wal);
    int code = wal->io->disk_ops->sync(wal->io->disk, f->handle, &why);
    if (code == 0) code = check_named(w, f, &why);
    if (code) return fail_commit(w, &why);

    const uint64_t end_ns = cnk_wal_now_ns(wal);
    cnk_latency_add(&wal->sync_latency, end_ns - start_ns);
    cnk_counter_add(&wal->syncs, 1);
    if (cnk_wal_is_of_node(wal)) {
        cnk_wal_pace_commit_end(wal, w->commit.bytes, end_ns);
        note_producers(w, end_ns);
    }

    turn(w, SYNCED);
    return 0;
}

/* ---- REPORT ----------------------------------------------------------------------------------------------------- */

/* An idle log commits rows too, such as those of checkpoints and trims. They do not mean that more will come. */
static bool commit_has_entries(const cnk_wal_writer *w) {
    for (size_t n = 0; n < w->commit.blocks; n++)
        for (size_t i = 0; i < w->blocks[n]->rows_count; i++)
            if (w->blocks[n]->rows[i].row.frame == CNK_FRAME_ENTRY) return true;
    return false;
}

/* Each seal is followed by a checkpoint. If its row aged the next file, an idle log would rotate for ever. */
static bool commit_has_stream_rows(const cnk_wal_writer *w) {
    for (size_t n = 0; n < w->commit.blocks; n++)
        for (size_t i = 0; i < w->blocks[n]->rows_count; i++)
            if (w->blocks[n]->rows[i].row.frame != CNK_FRAME_CHECKPOINT) return true;
    return false;
}

/* The load decides how large the next files are, and whether they are filled with zeros. wal->mutex held. */
static void note_load(const cnk_wal_writer *w, uint64_t now_ns) {
    cnk_wal *wal = w->wal;

    /* In a node's log, the average rises quickly: the first burst decides whether the next files are filled. */
    const uint64_t average = wal->locked.commit_bytes_average, bytes = w->commit.bytes;
    const bool rises = cnk_wal_is_of_node(wal) && bytes > average;
    wal->locked.commit_bytes_average = rises ? average / 8 * 7 + bytes / 8 : average / 64 * 63 + bytes / 64;

    uint64_t load_bytes = 0;
    for (size_t n = 0; n < w->commit.blocks; n++) load_bytes += cnk_wal_load_of_block(wal, w->blocks[n]->len, now_ns);
    cnk_wal_load_note(wal, load_bytes, now_ns);
}

/* The next file is prepared long before a commit needs it. wal->mutex held. */
static void ask_for_files(cnk_wal_writer *w, const cnk_wal_file *f) {
    const bool wants_zeros = !w->has_asked_for_zeros && cnk_wal_filled_wanted(w->wal);
    const bool wants_spare = !w->has_asked_for_spare && cnk_wal_file_quarter_full(f);
    if (!wants_zeros && !wants_spare) return;

    w->has_asked_for_zeros |= wants_zeros;
    w->has_asked_for_spare |= wants_spare;
    cnk_wal_background_wake(w->wal);
}

/* wal->mutex held. */
static void make_durable(cnk_wal_writer *w, uint64_t payload_bytes) {
    cnk_wal *wal = w->wal;
    cnk_wal_file *f = cnk_wal_files_open(wal);
    const uint64_t last_lsn = atomic_load(&wal->next_lsn) - 1, now_ns = cnk_wal_now_ns(wal);

    w->witnessed_lsn = atomic_load(&wal->durable_lsn); /* the watermark of the blocks just synced */
    CNK_ASSERT(last_lsn - w->witnessed_lsn == (w->commit.blocks > 0 ? w->commit.blocks : 1));
    if (w->commit.blocks > 0) w->rows_lsn = last_lsn;
    w->last_commit_ns = now_ns;

    note_load(w, now_ns);
    f->used += w->commit.bytes;
    f->charged_bytes += payload_bytes;
    w->commit.bytes = 0;
    if (f->aging_since_ns == 0 && commit_has_stream_rows(w)) f->aging_since_ns = now_ns;

    ask_for_files(w, f);
    cnk_wal_marks_file_used(wal, f->first_lsn);
    atomic_store_explicit(&wal->durable_lsn, last_lsn, memory_order_release);
    if (commit_has_entries(w))
        atomic_store_explicit(&wal->busy_until_ns, now_ns + CNK_WAL_BUSY_MS * UINT64_C(1000000), memory_order_relaxed);

    /* The witness is due sooner than what the timer may be set for. */
    cnk_wal_timer_need(wal, now_ns + CNK_WAL_WITNESS_MS * UINT64_C(2000000));
}

static void report(cnk_wal_writer *w) {
    cnk_wal *wal = w->wal;
    uint64_t payload_bytes = 0;
    for (size_t n = 0; n < w->commit.blocks; n++) payload_bytes += w->blocks[n]->payload_bytes;

    pthread_mutex_lock(&wal->mutex);
    make_durable(w, payload_bytes);
    pthread_mutex_unlock(&wal->mutex);

    cnk_counter_add(&wal->payload_bytes, payload_bytes);
    cnk_counter_add(&wal->blocks, w->commit.blocks);
    cnk_counter_add(&wal->rows, w->commit.rows);
    if (w->commit.rows > 0) {
        cnk_sizes_add(&wal->sync_rows, w->commit.rows);
        cnk_sizes_add(&wal->sync_bytes, payload_bytes);
    }
    wal->last_commit.rows = w->commit.rows;

    for (size_t n = 0; n < w->commit.blocks; n++) give_back(w->blocks[n]);

    pthread_mutex_lock(&wal->mutex);
    w->commit.blocks = 0;
    turn(w, REPORTED);
    pthread_mutex_unlock(&wal->mutex);
}

static int64_t step(chronik_job *job) {
    cnk_wal_writer *w = CNK_CONTAINER(job, cnk_wal_writer, job);
    const writer_state state = state_of(w);
    CNK_ASSERT(state != IDLE);

    if (state == WRITE) return write_commit(w);
    if (state == SYNC) return sync_commit(w);
    if (state == REPORT) report(w);
    return gather(w);
}

/* ---- giving it work --------------------------------------------------------------------------------------------- */

/* Returns true if the caller has to submit the job. */
static bool schedule(cnk_wal *wal) {
    if (state_of(wal->writer) != IDLE || cnk_wal_is_drained(wal)) return false;
    turn(wal->writer, WOKEN);
    return true;
}

void cnk_wal_writer_wake(cnk_wal *wal) {
    if (schedule(wal)) wal->io->jobs_ops->submit(wal->io->jobs, CHRONIK_LANE_WAL, &wal->writer->job);
}

/* The job may run on this thread, and its first step takes the mutex. So it is submitted after the unlock. No port drains while
 * it is scheduled. */
void cnk_wal_kick(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;

    pthread_mutex_lock(&wal->mutex);
    const bool submits = schedule(wal);
    cnk_wal_watch_wake(port);
    pthread_mutex_unlock(&wal->mutex);

    if (submits) cnk_event_loop_submit(port->loop, wal->io, &wal->writer->job);
}

void cnk_wal_writer_spare_ready(cnk_wal *wal) {
    if (wal->writer->wanted_bytes > 0 || cnk_wal_files_early_seal(wal) != SEAL_UNWANTED) cnk_wal_writer_wake(wal);
}

void cnk_wal_writer_witness_if_quiet(cnk_wal *wal, uint64_t now_ns) {
    cnk_wal_writer *w = wal->writer;
    const bool is_quiet = now_ns >= w->last_commit_ns + CNK_WAL_WITNESS_MS * UINT64_C(1000000);

    if (is_quiet && cnk_wal_writer_needs_witness(wal)) w->witness_wanted = true;
    if (w->witness_wanted) cnk_wal_writer_wake(wal);
}

void cnk_wal_writer_drain(cnk_wal *wal, bool port_has_rows) {
    if (!cnk_wal_writer_is_idle(wal) || !(port_has_rows || cnk_wal_writer_needs_witness(wal))) return;

    wal->writer->witness_wanted = true;
    cnk_wal_writer_wake(wal);
}

void cnk_wal_writer_forget(cnk_wal_port *port) {
    cnk_wal_writer *w = port->wal->writer;

    for (size_t n = 0; w->write_tries > 0 && n < w->commit.blocks; n++) {
        if (!w->blocks[n] || w->blocks[n]->port != port) continue;
        cnk_wal_block_free(w->blocks[n]); /* it was never written in full, nor reported */
        w->blocks[n] = NULL;
    }
}

/* ---- looking ---------------------------------------------------------------------------------------------------- */

cnk_wal_commit_size cnk_wal_writer_commit_size(const cnk_wal *wal) { return wal->writer->commit; }
bool cnk_wal_writer_is_idle(const cnk_wal *wal) { return state_of(wal->writer) == IDLE; }
uint64_t cnk_wal_writer_wanted_bytes(const cnk_wal *wal) { return wal->writer->wanted_bytes; }
uint64_t cnk_wal_writer_rows_lsn(const cnk_wal *wal) { return wal->writer->rows_lsn; }
bool cnk_wal_writer_needs_witness(const cnk_wal *wal) { return wal->writer->witnessed_lsn < wal->writer->rows_lsn; }
chronik_job *cnk_wal_writer_job(const cnk_wal *wal) { return &wal->writer->job; }

bool cnk_wal_writer_waits(const cnk_wal *wal) {
    return wal->writer->wanted_bytes > 0 && !cnk_wal_files_spare(wal, wal->writer->wanted_bytes, false);
}

bool cnk_wal_busy(const cnk_wal *wal) {
    return cnk_wal_now_ns(wal) < atomic_load_explicit(&wal->busy_until_ns, memory_order_relaxed);
}

/* ---- opening and closing ---------------------------------------------------------------------------------------- */

cnk_wal_writer *cnk_wal_writer_new(cnk_wal *wal) {
    cnk_wal_writer *w = cnk_calloc(1, sizeof *w);
    if (!w) return NULL;

    w->wal = wal;
    w->job.step = step;
    atomic_init(&w->state, IDLE);
    w->witness_block = cnk_pages_alloc(CNK_WAL_ALIGN);
    w->header_block = cnk_pages_alloc(CNK_WAL_ALIGN);
    if (w->witness_block && w->header_block) return w;

    cnk_wal_writer_free(w);
    return NULL;
}

void cnk_wal_writer_free(cnk_wal_writer *w) {
    if (!w) return;

    cnk_pages_free(w->witness_block, CNK_WAL_ALIGN);
    cnk_pages_free(w->header_block, CNK_WAL_ALIGN);
    cnk_free(w);
}

void cnk_wal_writer_resume(cnk_wal *wal, const cnk_wal_log_end *end) {
    cnk_wal_writer *w = wal->writer;

    w->prev_uid = end->file_uid;
    w->prev_number = end->file_number;
    w->prev_last_lsn = end->file_last_lsn;
    w->prev_crc = end->crc;
    w->rows_lsn = end->rows_lsn; /* what nothing proves yet gets a witness, in a new file */
    w->witnessed_lsn = end->witnessed_lsn;

    atomic_store(&wal->next_lsn, end->next_lsn);
    atomic_store(&wal->durable_lsn, end->next_lsn - 1);
}

/* Some file systems report no link count, or 0 for every file. */
void cnk_wal_writer_probe_names(cnk_wal *wal) {
    const cnk_wal_file *last = NULL;
    CNK_WAL_FILES_EACH (f, wal) last = f;

    wal->writer->counts_names =
        !last || !last->handle || cnk_disk_names(wal->io->disk_ops, wal->io->disk, last->handle) > 0;
}

/* ---- invariants ------------------------------------------------------------------------------------------------- */

/* Recovery takes a last file without room for its footer for one that was cut short. */
static void check_open_file(const cnk_wal_writer *w, const cnk_wal_file *f) {
    CNK_ASSERT(f->used % CNK_WAL_ALIGN == 0 && w->commit.bytes % CNK_WAL_ALIGN == 0);
    CNK_ASSERT(f->used + w->commit.bytes + cnk_wal_file_room_needed(f, 0, 0) <= f->bytes - f->lent_bytes);
    CNK_ASSERT(f->rows_count <= CNK_WAL_FILE_ROWS_MAX);
    CNK_ASSERT(f->number > w->prev_number);
}

/* Nothing that the writer could do may be left while it is idle. */
static void check_idle(const cnk_wal *wal) {
    const cnk_wal_writer *w = wal->writer;

    CNK_ASSERT(w->commit.bytes == 0 && w->write_tries == 0);
    CNK_ASSERT(cnk_wal_files_early_seal(wal) != SEAL_DUE);
    CNK_ASSERT(w->wanted_bytes == 0 || cnk_wal_writer_waits(wal));
    CNK_ASSERT(!w->witness_wanted || w->wanted_bytes > 0);
}

void cnk_wal_writer_check(const cnk_wal *wal) {
    const cnk_wal_writer *w = wal->writer;
    const cnk_wal_file *open = cnk_wal_files_open(wal);
    const writer_state state = state_of(w);

    if (open) check_open_file(w, open);
    CNK_ASSERT((w->write_tries > 0) == (cnk_wal_space_state_of(wal) >= SPACE_HELD));
    if (state == WRITE || state == SYNC) CNK_ASSERT(open && w->commit.bytes > 0);
    if (atomic_load(&wal->fenced) || atomic_load(&wal->shutdown)) return;

    /* Between commits, every LSN that was given out is durable. */
    if (state == IDLE || state == GATHER) CNK_ASSERT(atomic_load(&wal->durable_lsn) + 1 == atomic_load(&wal->next_lsn));
    if (state == IDLE) check_idle(wal);
}
