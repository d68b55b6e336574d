/* Whether the disk has space for the log, and who waits for room.
 *
 *        ┌───────────────────────┬───────────────────────┬─── write refused ───┐
 *        │    file refused,      │                       │                     ▼     given up
 *        OK ── small spare ───► FULL ◄── small spare ── TIGHT ◄─ write ended ─ HELD ──────────► ABANDONED
 *        ▲ ▲                     │                       │
 *        │ └─ spare made, found, ┘                       │
 *        │    file recycled                              │
 *        └─── spare made, found ─────────────────────────┘
 *
 * Space is taken when a file is prepared, so a log usually gets no further than FULL. Only a file system that copies on write
 * can refuse a write into a file that exists.
 *
 * Every state but the last must end within seconds after space is freed, even if nobody appends. The writer repeats a held commit.
 * Otherwise the timer wakes the background job each second, which tries a file or asks the disk.
 *
 * The log's mutex guards the moves. Appends read the atomic members without it. */
#include <errno.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"
#include "storage/wal/refusal.h"

struct cnk_wal_space {
    _Atomic cnk_wal_space_state state;
    chronik_error failure;   /* why the last spare could not be made; code 0: it was, or lacked only space or memory */
    uint64_t data_bytes_max; /* the budget; or, as long as it is exceeded since the start, what there was then */
    uint64_t ask_at_ns;      /* [background] when a full log may ask the disk again */

    /* What was refused for lack of room; 0: nothing. */
    _Atomic uint64_t waiting_bytes;  /* the smallest amount of data */
    uint64_t file_bytes;             /* the size of file that the largest needs */
    uint64_t move_bytes;             /* an entry that was to be moved */
    _Atomic uint64_t oversize_bytes; /* FULL only means that a file of this size is too large for the file system */

    _Atomic cnk_headroom headroom;
    atomic_bool is_headroom_short; /* it was too small for a leader's entries; until there is room again */
    atomic_bool has_deleted;       /* a drop or a trim became durable since the last checkpoint or loan */
};

static const uint8_t transitions[SPACE_EVENTS][SPACE_STATES] = {
    [SPACE_FILE_REFUSED] = {[SPACE_OK] = SPACE_FULL,
                            [SPACE_FULL] = SPACE_FULL,
                            [SPACE_TIGHT] = SPACE_TIGHT,
                            [SPACE_HELD] = SPACE_HELD,
                            [SPACE_ABANDONED] = SPACE_ABANDONED},
    [SPACE_SPARE_MADE] = {[SPACE_OK] = SPACE_OK, [SPACE_FULL] = SPACE_OK, [SPACE_TIGHT] = SPACE_OK},
    [SPACE_SMALL_SPARE] = {[SPACE_OK] = SPACE_FULL, [SPACE_FULL] = SPACE_FULL, [SPACE_TIGHT] = SPACE_FULL},
    [SPACE_FILE_RECYCLED] = {[SPACE_OK] = SPACE_OK, [SPACE_FULL] = SPACE_OK},
    [SPACE_FOUND] = {[SPACE_FULL] = SPACE_OK, [SPACE_TIGHT] = SPACE_OK},
    [SPACE_WRITE_REFUSED] =
        {[SPACE_OK] = SPACE_HELD, [SPACE_FULL] = SPACE_HELD, [SPACE_TIGHT] = SPACE_HELD, [SPACE_HELD] = SPACE_HELD},
    [SPACE_WRITE_ENDED] = {[SPACE_HELD] = SPACE_TIGHT},
    [SPACE_GIVEN_UP] = {[SPACE_HELD] = SPACE_ABANDONED},
};

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t most(uint64_t a, uint64_t b) { return a > b ? a : b; }

cnk_wal_space *cnk_wal_space_new(void) {
    cnk_wal_space *s = cnk_calloc(1, sizeof *s);
    if (s) atomic_init(&s->state, SPACE_OK);
    return s;
}

/* The file of this start is for use, whatever earlier ones have left. */
void cnk_wal_space_start(cnk_wal *wal) {
    wal->space->data_bytes_max = most(cnk_wal_files_bytes(wal), wal->options.budget_bytes);
    cnk_wal_room_update(wal);
}

cnk_wal_space_state cnk_wal_space_state_of(const cnk_wal *wal) { return atomic_load(&wal->space->state); }
bool cnk_wal_is_full(const cnk_wal *wal) { return cnk_wal_space_state_of(wal) >= SPACE_FULL; }

void cnk_wal_space_turn(cnk_wal *wal, cnk_wal_space_event event) {
    const cnk_wal_space_state to = transitions[event][cnk_wal_space_state_of(wal)];
    CNK_ASSERT(to != CNK_WAL_NEVER);
    atomic_store(&wal->space->state, to);
}

/* ---- the room --------------------------------------------------------------------------------------------------- */

/* Returns the bytes of files beyond the budget. New data may use them only if no other file can be freed. */
static uint64_t excess_bytes(cnk_wal *wal) {
    cnk_wal_space *s = wal->space;
    const uint64_t bytes = cnk_wal_files_bytes(wal);

    if (bytes < s->data_bytes_max) s->data_bytes_max = most(bytes, wal->options.budget_bytes);
    return bytes > s->data_bytes_max && cnk_wal_something_leaves(wal) ? bytes - s->data_bytes_max : 0;
}

void cnk_wal_room_update(cnk_wal *wal) {
    cnk_wal_space *s = wal->space;
    const cnk_wal_room room = cnk_wal_room_compute(wal, (int64_t)excess_bytes(wal));

    if (room.data > 0 && !cnk_wal_is_full(wal)) atomic_store(&s->is_headroom_short, false);
    atomic_store(&wal->priority_room, room.priority);
    atomic_store(&s->headroom, atomic_load(&s->is_headroom_short) ? CNK_HEADROOM_NONE : room.headroom);
    atomic_store(&wal->room, room.data);
    atomic_store(&wal->moves_room, room.moves);

    const uint64_t waiting_bytes = atomic_load(&s->waiting_bytes);
    if (waiting_bytes == 0 || room.data < (int64_t)waiting_bytes) return;
    atomic_store(&s->waiting_bytes, 0);
    cnk_wal_ports_wake(wal);
}

cnk_headroom cnk_wal_headroom(const cnk_wal *wal) { return atomic_load(&wal->space->headroom); }

/* ---- what files and commits have met ---------------------------------------------------------------------------- */

void cnk_wal_space_attempt_ended(cnk_wal *wal, int code, const chronik_error *why) {
    cnk_wal_space *s = wal->space;
    const bool has_cause = code && code != CHRONIK_ENOSPC && code != CHRONIK_ENOMEM;
    const bool is_too_large = has_cause && why->sys_errno == EFBIG;

    s->failure = has_cause ? *why : (chronik_error)CHRONIK_ERROR_INIT;
    atomic_store(&s->oversize_bytes, is_too_large && !cnk_wal_writer_waits(wal) ? s->file_bytes : 0);

    /* Shorter entries must neither wait for a file that is too large, nor be refused because of it. */
    if (is_too_large) {
        s->file_bytes = 0;
        if (atomic_load(&s->waiting_bytes) > 0) atomic_store(&s->waiting_bytes, 1);
    }
}

void cnk_wal_space_forget_oversize(cnk_wal *wal) {
    if (atomic_load(&wal->space->oversize_bytes) == 0) return;

    if (cnk_wal_space_state_of(wal) == SPACE_FULL) cnk_wal_space_turn(wal, SPACE_FOUND);
    atomic_store(&wal->space->oversize_bytes, 0);
    cnk_wal_room_update(wal);
}

void cnk_wal_space_spare_made(cnk_wal *wal, uint64_t bytes, bool is_reduced) {
    cnk_wal_space *s = wal->space;
    const bool is_for_data = !is_reduced || bytes >= cnk_wal_size_floor(wal);

    if (bytes >= s->file_bytes || (is_reduced && is_for_data)) s->file_bytes = 0;
    s->move_bytes = 0;

    cnk_wal_space_turn(wal, is_for_data ? SPACE_SPARE_MADE : SPACE_SMALL_SPARE);
    if (!is_for_data) cnk_wal_ports_wake(wal); /* refused data then hears ENOSPC, instead of waiting on */
}

/* After a write has found no space, a recycled file proves nothing: writing into it may take new blocks too. */
void cnk_wal_space_file_recycled(cnk_wal *wal) {
    wal->space->failure.code = 0;
    atomic_store(&wal->space->oversize_bytes, 0);
    if (cnk_wal_space_state_of(wal) < SPACE_TIGHT) cnk_wal_space_turn(wal, SPACE_FILE_RECYCLED);
}

/* The spares give their space to the commit, and to the votes, trims and deletions that are still accepted. */
void cnk_wal_space_write_refused(cnk_wal *wal) {
    cnk_wal_space_turn(wal, SPACE_WRITE_REFUSED);
    cnk_wal_files_discard_spares(wal);
    cnk_wal_room_update(wal);
    cnk_wal_background_wake(wal);
    cnk_wal_ports_wake(wal);
}

/* ---- refused appends -------------------------------------------------------------------------------------------- */

/* Data that was refused for lack of room wants a file in which it fits, by the account of room.c: the file's
 * end, which a block may leave unused, does not count. A smaller one would satisfy nobody, and nobody would ask again. */
static uint64_t file_needed(const cnk_wal *wal, uint64_t bytes) {
    const uint64_t need = cnk_wal_align_up(bytes + wal->block_bytes_max + 8 * CNK_WAL_ALIGN) + wal->reserve_bytes;
    return cnk_wal_is_of_node(wal) ? need + need / (CNK_WAL_HEADROOM_SHARE - 1) : need;
}

int cnk_wal_space_refusal(const cnk_wal *wal, uint64_t bytes) {
    const bool is_short = file_needed(wal, bytes) < atomic_load(&wal->space->oversize_bytes);
    return !is_short && cnk_wal_is_full(wal) ? CHRONIK_ENOSPC : CHRONIK_EAGAIN;
}

void cnk_wal_space_want_room(cnk_wal *wal, uint64_t bytes) {
    cnk_wal_space *s = wal->space;
    const uint64_t file_bytes = file_needed(wal, bytes), oversize_bytes = atomic_load(&s->oversize_bytes);
    if (oversize_bytes > 0 && file_bytes >= oversize_bytes) return;

    pthread_mutex_lock(&wal->mutex);
    const uint64_t waiting_bytes = atomic_load(&s->waiting_bytes);
    if (waiting_bytes == 0 || bytes < waiting_bytes) atomic_store(&s->waiting_bytes, bytes);
    s->file_bytes = most(s->file_bytes, file_bytes);

    cnk_wal_room_update(wal); /* the refused bytes were counted for a moment */
    cnk_wal_background_wake(wal);
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);
}

/* Nobody is woken for a move. Its owner tries again. */
void cnk_wal_space_want_move(cnk_wal *wal, uint64_t bytes) {
    pthread_mutex_lock(&wal->mutex);
    cnk_wal_room_update(wal);
    const bool fits = atomic_load(&wal->room) + atomic_load(&wal->moves_room) >= (int64_t)bytes;
    wal->space->move_bytes = fits ? 0 : bytes;
    cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_space_want_headroom(cnk_wal *wal) { atomic_store(&wal->space->is_headroom_short, true); }

/* On a full disk a retry pays too: the sender hears ENOSPC, instead of waiting on. */
bool cnk_wal_space_retry_pays(cnk_wal *wal) {
    cnk_wal_space *s = wal->space;

    pthread_mutex_lock(&wal->mutex);
    const bool has_room = atomic_load(&wal->room) > 0, is_full = cnk_wal_is_full(wal);
    if (!has_room && atomic_load(&s->waiting_bytes) == 0) atomic_store(&s->waiting_bytes, 1); /* others took the room */
    pthread_mutex_unlock(&wal->mutex);
    return has_room || is_full;
}

uint64_t cnk_wal_space_waiting_bytes(const cnk_wal *wal) { return atomic_load(&wal->space->waiting_bytes); }
uint64_t cnk_wal_space_file_bytes(const cnk_wal *wal) { return wal->space->file_bytes; }
uint64_t cnk_wal_space_move_bytes(const cnk_wal *wal) { return wal->space->move_bytes; }
void cnk_wal_space_forget_file(cnk_wal *wal) { wal->space->file_bytes = 0; }
void cnk_wal_space_forget_move(cnk_wal *wal) { wal->space->move_bytes = 0; }

int cnk_wal_refusal(cnk_wal *wal, int code, chronik_error *ret_why) {
    pthread_mutex_lock(&wal->mutex);
    const chronik_error fence = wal->locked.why, spare = wal->space->failure;
    pthread_mutex_unlock(&wal->mutex);

    if (code == CHRONIK_EFENCED && fence.code) return cnk_error_because(ret_why, code, &fence);
    if (code == CHRONIK_ENOSPC && spare.code) return cnk_error_because(ret_why, CHRONIK_EIO, &spare);
    return cnk_error(ret_why, code, 0, "%s", chronik_strerror(code));
}

bool cnk_wal_is_stalled(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const bool is_stalled = cnk_wal_space_state_of(wal) >= (cnk_wal_writer_waits(wal) ? SPACE_FULL : SPACE_HELD);
    pthread_mutex_unlock(&wal->mutex);
    return is_stalled;
}

/* ---- asking the disk -------------------------------------------------------------------------------------------- */

/* Returns false if the disk cannot tell. */
static bool ask_disk(const cnk_wal *wal, uint64_t *ret_free_bytes) {
    chronik_disk_space space;
    if (wal->io->disk_ops->space(wal->io->disk, wal->dir, NULL, &space) != 0 || space.total_bytes == 0) return false;

    *ret_free_bytes = space.usable_bytes;
    return true;
}

/* Returns the free space that the next file for data needs. A reduced file takes half of it at most. So does the first file after a
 * write has found no space, which leaves the rest to writes that copy. */
static uint64_t space_for_file(const cnk_wal *wal) {
    const uint64_t bytes = cnk_wal_spare_bytes(wal), floor = cnk_wal_size_floor(wal);
    if (cnk_wal_space_state_of(wal) >= SPACE_TIGHT) return 2 * bytes;
    return floor < bytes / 2 ? 2 * floor : bytes;
}

uint64_t cnk_wal_space_needed(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t bytes = space_for_file(wal);
    pthread_mutex_unlock(&wal->mutex);
    return bytes;
}

/* A log at its budget prepares no file, so it would not notice a full disk. Data would wait, and so would the streams with priority. */
static void notice_full_disk(cnk_wal *wal) {
    uint64_t free_bytes;
    if (!cnk_wal_is_of_node(wal) || cnk_wal_space_waiting_bytes(wal) == 0 || cnk_wal_is_full(wal)) return;
    if (!ask_disk(wal, &free_bytes)) return;

    pthread_mutex_lock(&wal->mutex);
    const bool has_no_spare = cnk_wal_files_count(wal, FILE_SPARE) == 0 && !cnk_wal_spare_under_way(wal, NULL);
    if (has_no_spare && !cnk_wal_spare_is_affordable(wal) && free_bytes < cnk_wal_spare_bytes(wal)) {
        cnk_wal_space_turn(wal, SPACE_FILE_REFUSED);
        cnk_wal_room_update(wal);
        cnk_wal_ports_wake(wal);
    }
    pthread_mutex_unlock(&wal->mutex);
}

/* Without a spare this is at least what notice_full_disk asks for, so that the state cannot flip back and forth. */
static uint64_t space_to_resume(const cnk_wal *wal) {
    if (cnk_wal_files_count(wal, FILE_SPARE) > 0) return space_for_file(wal);
    return most(space_for_file(wal), most(cnk_wal_spare_bytes(wal), cnk_wal_align_up(wal->options.file_bytes)));
}

static bool is_full_and_tries_nothing(const cnk_wal *wal) {
    const cnk_wal_space_state state = cnk_wal_space_state_of(wal);
    if (state == SPACE_OK || state >= SPACE_HELD || atomic_load(&wal->space->oversize_bytes) > 0) return false;
    return !cnk_wal_spare_under_way(wal, NULL) && !cnk_wal_spare_due(wal);
}

/* A full log notices free space when its next file succeeds. But it tries none if it has a spare, or its budget is spent. Then it asks
 * the disk instead. If the answer is wrong or missing, the next file that fails makes the log full again. */
static void notice_free_space(cnk_wal *wal) {
    cnk_wal_space *s = wal->space;
    if (!cnk_wal_is_full(wal) || atomic_load(&wal->fenced) || atomic_load(&wal->shutdown)) return;

    const uint64_t now_ns = cnk_wal_now_ns(wal);
    if (now_ns < cnk_wal_spare_not_before_ns(wal) || now_ns < s->ask_at_ns) return;

    pthread_mutex_lock(&wal->mutex);
    const bool asks = is_full_and_tries_nothing(wal);
    pthread_mutex_unlock(&wal->mutex);
    if (!asks) return;

    uint64_t free_bytes = UINT64_MAX;
    (void)ask_disk(wal, &free_bytes);
    s->ask_at_ns = now_ns + CNK_WAL_FULL_RETRY_MS / 2 * UINT64_C(1000000);

    pthread_mutex_lock(&wal->mutex);
    if (is_full_and_tries_nothing(wal) && free_bytes >= space_to_resume(wal)) {
        s->failure.code = 0;
        cnk_wal_space_turn(wal, SPACE_FOUND);
        cnk_wal_room_update(wal);
        cnk_wal_ports_wake(wal);
    }
    pthread_mutex_unlock(&wal->mutex);
}

/* ---- the loan ----------------------------------------------------------------------------------------------------
 *
 * A file or a pack that has a live entry goes only after a new pack and a checkpoint were written, and these need space. So on a disk
 * without a free block, the log cuts a part of its reserve off the end of the open file. It does so once for a file, and only after a
 * deletion: the program that has filled the disk may take this space too.
 *
 * Crash rule: the cut removes no block, and leaves room for the footer. So recovery accepts the file with either size. */

void cnk_wal_deleted_note(const cnk_wal_stream *s, uint64_t last_index) {
    if (!cnk_wal_is_of_node(s->wal)) return;
    for (size_t n = 0; n < s->extents.count; n++) {
        const cnk_wal_extent *x = cnk_wal_extents_nth(&s->extents, n);
        if (x->row.e.index > last_index) break;
        if (x->file) atomic_fetch_add(&x->file->deleted_bytes, cnk_wal_entry_charge(s->wal, x->row.e.len));
    }
}

void cnk_wal_space_deletion_durable(cnk_wal *wal) { atomic_store(&wal->space->has_deleted, true); }

void cnk_wal_space_checkpoint_durable(cnk_wal *wal) {
    if (!cnk_wal_is_full(wal)) atomic_store(&wal->space->has_deleted, false);
}

/* Data never uses the reserve, so accepted data still fits. In a small file, half of the rest is the headroom. wal->mutex held. */
static uint64_t loan_of(const cnk_wal *wal, const cnk_wal_file *f) {
    size_t rows;
    uint64_t taken;
    cnk_wal_pending(wal, &rows, &taken);
    const cnk_wal_commit_size commit = cnk_wal_writer_commit_size(wal);
    taken += f->used + commit.bytes + cnk_wal_file_room_needed(f, commit.blocks + rows, commit.rows + rows);
    if (f->lent_bytes > 0 || taken >= f->bytes) return 0;
    const uint64_t share = (f->bytes - taken) / (f->bytes < 2 * wal->reserve_bytes ? 4 : 2);
    return least(share, wal->reserve_bytes / 2) / CNK_WAL_ALIGN * CNK_WAL_ALIGN;
}

/* The writer may have sealed the file meanwhile, and taken the loan off its size. */
static void take_back(cnk_wal *wal, cnk_wal_file *f, uint64_t bytes) {
    pthread_mutex_lock(&wal->mutex);
    if (f->lent_bytes == 0) cnk_wal_file_resize(f, f->bytes + bytes);
    f->lent_bytes = 0;
    cnk_wal_room_update(wal);
    pthread_mutex_unlock(&wal->mutex);
}

static void lend(cnk_wal *wal) {
    const chronik_io *io = wal->io;
    uint64_t free_bytes;
    if (!cnk_wal_is_of_node(wal) || !cnk_wal_is_full(wal) || !atomic_load(&wal->space->has_deleted)) return;
    if (!ask_disk(wal, &free_bytes) || free_bytes >= wal->reserve_bytes) return;

    pthread_mutex_lock(&wal->mutex);
    cnk_wal_file *f = cnk_wal_files_open(wal);
    const bool may_lend = f && cnk_wal_space_state_of(wal) < SPACE_TIGHT && !atomic_load(&wal->fenced);
    const uint64_t bytes = may_lend ? loan_of(wal, f) : 0, end = bytes > 0 ? f->bytes - bytes : 0;
    if (bytes > 0) {
        CNK_ASSERT(end > f->used);
        f->lent_bytes = bytes;
        atomic_store(&wal->space->has_deleted, false);
        cnk_wal_room_update(wal);
    }
    pthread_mutex_unlock(&wal->mutex);

    if (bytes > 0 && io->disk_ops->truncate(io->disk, f->handle, end, NULL) != 0) take_back(wal, f, bytes);
}

void cnk_wal_space_step(cnk_wal *wal) {
    notice_full_disk(wal);
    notice_free_space(wal);
    lend(wal);
}

/* ---- invariants ------------------------------------------------------------------------------------------------- */

void cnk_wal_space_check(const cnk_wal *wal) {
    const cnk_wal_space *s = wal->space;
    const cnk_wal_space_state state = cnk_wal_space_state_of(wal);

    CNK_ASSERT(state < SPACE_TIGHT || cnk_wal_files_count(wal, FILE_SPARE) == 0);
    CNK_ASSERT(state < SPACE_TIGHT || atomic_load(&s->headroom) == CNK_HEADROOM_NONE);
    CNK_ASSERT(state != SPACE_ABANDONED || atomic_load(&wal->shutdown));
    CNK_ASSERT(state >= SPACE_FULL || atomic_load(&s->oversize_bytes) == 0);
    CNK_ASSERT(cnk_wal_is_of_node(wal) || atomic_load(&wal->priority_room) == 0);
    CNK_ASSERT(s->data_bytes_max >= wal->options.budget_bytes);
}
