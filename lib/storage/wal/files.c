/* The table of the log's files, and the life cycle of each.
 *
 *                 prepared           opened          ended            checkpointed
 *       UNLISTED ──────────► SPARE ────────► OPEN ─────────► SEALED ──────────────► FREE
 *        ▲ │ │                 │                               ▲                    ▲ │
 *        │ │ └─ recovered ─────┼───────────────────────────────┘                    │ │
 *        │ └─── discarded ─────┴────────────────────────────────────────────────────┘ │
 *        └───── removed ──────────────────────────────────────────────────────────────┘
 *
 * A removed file is deleted, or prepared again under a new number (spare.c). No file goes from SEALED back to OPEN: a synced block
 * is never rewritten, and recovery appends to no file that it has read.
 *
 * The log's mutex guards everything here. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"
#include "storage/wal/retire.h"
#include "storage/wal/usage.h"

struct cnk_wal_files {
    cnk_wal_file **all; /* ascending by number, and NULL behind them */
    size_t count, capacity;
    size_t in_state[FILE_STATES];
    uint64_t bytes; /* of all files */

    cnk_wal_file *open;
    bool seal_wanted; /* before it is full */

    uint64_t next_number;
    uint64_t last_used_number; /* of the newest file that has blocks */
    uint64_t retired_below;    /* files with lower numbers are not recycled */
    bool are_kept;             /* the last file to leave was kept under another name */

    bool is_announcing;             /* the first port's owner is being told of a file */
    atomic_bool announcement_waits; /* for a port to learn of a sealed file's blocks; read without the mutex */
};

static const uint8_t transitions[FILE_EVENTS][FILE_STATES] = {
    [FILE_PREPARED] = {[FILE_UNLISTED] = FILE_SPARE},
    [FILE_RECOVERED] = {[FILE_UNLISTED] = FILE_SEALED},
    [FILE_OPENED] = {[FILE_SPARE] = FILE_OPEN},
    [FILE_ENDED] = {[FILE_OPEN] = FILE_SEALED},
    [FILE_CHECKPOINTED] = {[FILE_SEALED] = FILE_FREE},
    [FILE_DISCARDED] = {[FILE_UNLISTED] = FILE_FREE, [FILE_SPARE] = FILE_FREE},
    [FILE_REMOVED] = {[FILE_FREE] = FILE_UNLISTED},
};

cnk_wal_files *cnk_wal_files_new(void) {
    cnk_wal_files *files = cnk_calloc(1, sizeof *files);
    if (files) files->next_number = 1;
    return files;
}

void cnk_wal_files_free(cnk_wal_files *files) {
    if (!files) return;

    for (size_t n = 0; n < files->count; n++) cnk_wal_file_destroy(files->all[n]);
    cnk_free(files->all);
    cnk_free(files);
}

/* ---- the life cycle --------------------------------------------------------------------------------------------- */

/* The table has room for it. */
static void insert(cnk_wal_files *files, cnk_wal_file *f) {
    size_t n = files->count++;
    CNK_ASSERT(files->count < files->capacity);

    for (; n > 0 && files->all[n - 1]->number > f->number; n--) files->all[n] = files->all[n - 1];
    files->all[n] = f;
    files->all[files->count] = NULL;
    files->bytes += f->bytes;
}

static void take_out(cnk_wal_files *files, const cnk_wal_file *f) {
    size_t n = 0;
    while (n < files->count && files->all[n] != f) n++;
    CNK_ASSERT(n < files->count);

    memmove(&files->all[n], &files->all[n + 1], (files->count - n) * sizeof *files->all);
    files->count--;
    files->bytes -= f->bytes;
}

void cnk_wal_file_turn(cnk_wal_file *f, cnk_wal_file_event event) {
    cnk_wal_files *files = f->wal->files;
    const cnk_wal_file_state from = f->state, to = transitions[event][from];
    CNK_ASSERT(to != CNK_WAL_NEVER);

    if (from == FILE_UNLISTED)
        insert(files, f);
    else
        files->in_state[from]--;

    if (to == FILE_UNLISTED)
        take_out(files, f);
    else
        files->in_state[to]++;

    f->state = to;

    switch (event) {
    case FILE_RECOVERED: files->last_used_number = f->number; break;

    case FILE_OPENED:
        /* Recovery reads the files in the order of their numbers, so that must be the order of their LSNs. */
        CNK_ASSERT(!files->open && f->number > files->last_used_number);
        files->open = f;
        files->last_used_number = f->number;
        break;

    case FILE_ENDED:
        CNK_ASSERT(files->open == f);
        cnk_wal_file_resize(f, f->bytes - f->lent_bytes); /* a loan is not paid back */
        f->lent_bytes = 0;
        f->footer_wanted = true;
        files->open = NULL;
        files->seal_wanted = false;
        break;

    case FILE_REMOVED:
        CNK_ASSERT(atomic_load(&f->pins) == 0); /* a reader would get the bytes of its next use */
        f->footer_wanted = false;
        if (!f->found && f->first_lsn > 0) files->are_kept = f->kept;
        break;

    default: break;
    }
}

int cnk_wal_files_add(cnk_wal_file *f, cnk_wal_file_event event) {
    cnk_wal_files *files = f->wal->files;
    CNK_ASSERT(f->state == FILE_UNLISTED);
    if (cnk_array_reserve((void **)&files->all, &files->capacity, files->count + 2, sizeof *files->all))
        return CHRONIK_ENOMEM;

    cnk_wal_file_turn(f, event);
    return 0;
}

void cnk_wal_files_discard_spares(cnk_wal *wal) {
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_SPARE) cnk_wal_file_turn(f, FILE_DISCARDED);
}

void cnk_wal_file_resize(cnk_wal_file *f, uint64_t bytes) {
    cnk_wal_files *files = f->wal->files;
    CNK_ASSERT(f->state != FILE_UNLISTED);

    files->bytes = files->bytes - f->bytes + bytes;
    f->bytes = bytes;
}

/* ---- looking ---------------------------------------------------------------------------------------------------- */

cnk_wal_file *const *cnk_wal_files_all(const cnk_wal *wal) {
    static cnk_wal_file *const none[] = {NULL};
    return wal->files->count > 0 ? wal->files->all : none;
}

size_t cnk_wal_files_count(const cnk_wal *wal, cnk_wal_file_state state) { return wal->files->in_state[state]; }
uint64_t cnk_wal_files_bytes(const cnk_wal *wal) { return wal->files->bytes; }
cnk_wal_file *cnk_wal_files_open(const cnk_wal *wal) { return wal->files->open; }

cnk_wal_file *cnk_wal_files_newest(const cnk_wal *wal) {
    const cnk_wal_files *files = wal->files;
    if (files->in_state[FILE_SPARE] == 0) return files->open;

    size_t n = files->count - 1;
    while (files->all[n]->state != FILE_SPARE) n--;
    return files->all[n];
}

cnk_wal_file *cnk_wal_files_spare(const cnk_wal *wal, uint64_t bytes, bool must_be_filled) {
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_SPARE && f->bytes >= bytes && !(must_be_filled && f->unwritten)) return f;
    return NULL;
}

cnk_wal_file *cnk_wal_files_next_free(const cnk_wal *wal) {
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_FREE && atomic_load(&f->pins) == 0) return f;
    return NULL;
}

bool cnk_wal_something_leaves(const cnk_wal *wal) {
    return wal->files->in_state[FILE_SEALED] + wal->files->in_state[FILE_FREE] > 0;
}

cnk_wal_usage cnk_wal_usage_of(cnk_wal *wal) {
    cnk_wal_usage usage = {0};

    pthread_mutex_lock(&wal->mutex);
    CNK_WAL_FILES_EACH (f, wal) {
        *(f->state == FILE_FREE && atomic_load(&f->pins) > 0 ? &usage.held_bytes : &usage.live_bytes) += f->bytes;
    }
    usage.reusable_bytes = cnk_wal_reuse_bytes(wal);
    pthread_mutex_unlock(&wal->mutex);
    return usage;
}

int cnk_wal_probe(cnk_wal *wal, chronik_error *err) {
    CNK_ASSERT(wal->locked.ports_count == 0); /* so no file comes or goes */
    if (wal->files->count == 0) return 0;

    uint8_t *page = cnk_pages_alloc(CNK_WAL_ALIGN);
    if (!page) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to read it", wal->dir);

    const int64_t got = cnk_wal_file_read_raw(wal->files->all[0], 0, CNK_WAL_ALIGN, page, err);
    cnk_pages_free(page, CNK_WAL_ALIGN);
    return got < 0 ? (int)got : 0;
}

/* ---- numbers ---------------------------------------------------------------------------------------------------- */

uint64_t cnk_wal_files_next_number(const cnk_wal *wal) { return wal->files->next_number; }
uint64_t cnk_wal_files_take_number(cnk_wal *wal) { return wal->files->next_number++; }

void cnk_wal_files_skip_number(cnk_wal *wal, uint64_t number) {
    if (number >= wal->files->next_number) wal->files->next_number = number + 1;
}

bool cnk_wal_files_is_overtaken(const cnk_wal_file *f) { return f->number < f->wal->files->last_used_number; }

/* ---- pins and second names -------------------------------------------------------------------------------------- */

static bool has_blocks(const cnk_wal_file *f) { return f->state == FILE_OPEN || f->state == FILE_SEALED; }

cnk_wal_file *cnk_wal_file_pin(cnk_wal *wal, uint32_t file_seq) {
    cnk_wal_files *files = wal->files;
    cnk_wal_file *found = NULL;

    pthread_mutex_lock(&wal->mutex);
    for (size_t n = 0; n < files->count && !found; n++)
        if ((uint32_t)files->all[n]->number == file_seq && has_blocks(files->all[n])) found = files->all[n];
    if (found) atomic_fetch_add(&found->pins, 1);
    pthread_mutex_unlock(&wal->mutex);
    return found;
}

int cnk_wal_files_take(cnk_wal *wal, cnk_wal_taken **ret_files, size_t *ret_count) {
    size_t count = 0;

    pthread_mutex_lock(&wal->mutex);
    cnk_wal_taken *taken = cnk_calloc(wal->files->count + 1, sizeof *taken);
    CNK_WAL_FILES_EACH (f, wal) {
        if (!taken || !has_blocks(f) || f->used <= CNK_WAL_ALIGN) continue;
        taken[count++] = (cnk_wal_taken){f, f->number, f->uid, f->used};
        atomic_fetch_add(&f->pins, 1);
    }
    pthread_mutex_unlock(&wal->mutex);

    *ret_files = taken;
    *ret_count = count;
    return taken ? 0 : CHRONIK_ENOMEM;
}

void cnk_wal_file_unpin(cnk_wal_file *f) {
    cnk_wal *wal = f->wal;

    pthread_mutex_lock(&wal->mutex);
    const int64_t pins = atomic_fetch_sub(&f->pins, 1);
    CNK_ASSERT(pins > 0);
    if (pins == 1 && f->state == FILE_FREE) cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);
}

/* The file counts as kept before the link is made, since a call that fails may have made it all the same. */
int cnk_wal_file_keep(cnk_wal_file *f, const char *path, chronik_error *err) {
    cnk_wal *wal = f->wal;

    pthread_mutex_lock(&wal->mutex);
    f->kept = true;
    wal->files->are_kept = true;
    pthread_mutex_unlock(&wal->mutex);

    return cnk_disk_link(wal->io->disk_ops, wal->io->disk, f->path, path, err);
}

bool cnk_wal_files_are_kept(const cnk_wal *wal) { return wal->files->are_kept; }

/* ---- sealing early ---------------------------------------------------------------------------------------------- */

cnk_wal_early_seal cnk_wal_files_early_seal(const cnk_wal *wal) {
    if (!wal->files->seal_wanted) return SEAL_UNWANTED;
    return wal->files->in_state[FILE_SPARE] > 0 ? SEAL_DUE : SEAL_NEEDS_SPARE;
}

void cnk_wal_files_seal_early(cnk_wal *wal) {
    CNK_ASSERT(wal->files->open);
    if (!cnk_wal_spare_may_follow(wal)) return;

    wal->files->seal_wanted = true;
    if (cnk_wal_files_early_seal(wal) == SEAL_DUE)
        cnk_wal_writer_wake(wal);
    else
        cnk_wal_background_wake(wal);
}

void cnk_wal_files_review_seal(cnk_wal *wal) {
    if (wal->files->seal_wanted && !cnk_wal_spare_may_follow(wal)) wal->files->seal_wanted = false;
}

uint64_t cnk_wal_files_old_ns(const cnk_wal *wal) {
    const cnk_wal_file *f = wal->files->open;
    if (!f || f->aging_since_ns == 0 || wal->options.seal_after_ms == 0) return UINT64_MAX;
    return f->aging_since_ns + wal->options.seal_after_ms * UINT64_C(1000000);
}

bool cnk_wal_open_file_is_used_up(const cnk_wal *wal) {
    const cnk_wal_file *f = wal->files->open;
    return f && (f->used + cnk_wal_headroom_of(wal, f->bytes)) * 4 >= f->bytes * 3;
}

void cnk_wal_seal(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;

    pthread_mutex_lock(&wal->mutex);
    if (wal->files->open) cnk_wal_files_seal_early(wal);
    pthread_mutex_unlock(&wal->mutex);
}

bool cnk_wal_seal_file(cnk_wal *wal, uint32_t file_seq, uint32_t age_min_ms) {
    pthread_mutex_lock(&wal->mutex);
    const cnk_wal_file *f = wal->files->open;
    const bool is_open = f && (uint32_t)f->number == file_seq;
    const bool is_young = is_open && cnk_wal_now_ns(wal) < f->opened_ns + age_min_ms * UINT64_C(1000000);
    if (is_open && !is_young) cnk_wal_files_seal_early(wal);
    pthread_mutex_unlock(&wal->mutex);
    return !is_young;
}

/* ---- announcing sealed files ------------------------------------------------------------------------------------ */

static cnk_wal_file *first_unannounced(const cnk_wal *wal) {
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_SEALED && !f->is_announced) return f;
    return NULL;
}

/* Returns the number of the next file to announce, or 0. The owner walks the file once, so every port must know all its blocks:
 * an entry that a port learned of later would stay in it for ever. */
static uint32_t take_announcement(cnk_wal *wal) {
    cnk_wal_file *f = first_unannounced(wal);
    bool cuts;

    /* The flag is set before the ports are asked. A port that learns of the blocks in between then sees it. */
    atomic_store(&wal->files->announcement_waits, f != NULL);
    if (!f || f->last_lsn >= cnk_wal_first_untold(wal, &cuts)) return 0;

    f->is_announced = true;
    return (uint32_t)f->number;
}

void cnk_wal_files_announce(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;

    for (;;) {
        pthread_mutex_lock(&wal->mutex);
        const uint32_t number = take_announcement(wal);
        wal->files->is_announcing = number != 0;
        pthread_mutex_unlock(&wal->mutex);

        if (number == 0) return;
        port->events.sealed(port->arg, number);
    }
}

void cnk_wal_files_blocks_known(cnk_wal *wal) {
    if (!atomic_load(&wal->files->announcement_waits)) return;

    pthread_mutex_lock(&wal->mutex);
    cnk_wal_port_post_wake(wal->locked.ports[0]);
    pthread_mutex_unlock(&wal->mutex);
}

bool cnk_wal_sealing(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const bool is_sealing = wal->files->seal_wanted || wal->files->is_announcing || first_unannounced(wal) != NULL;
    pthread_mutex_unlock(&wal->mutex);
    return is_sealing;
}

/* ---- retiring, for an erasure ----------------------------------------------------------------------------------- */

/* A recycled file keeps old bytes behind its last block, so retired files are never recycled. */
uint64_t cnk_wal_retire_begin(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t below = wal->files->retired_below = wal->files->next_number;
    pthread_mutex_unlock(&wal->mutex);
    return below;
}

bool cnk_wal_files_is_retired(const cnk_wal *wal, uint64_t number) { return number < wal->files->retired_below; }

/* Retired spares are not deleted at once: accepted data counts on their room, and a full disk might not give it back. Each is
 * opened, sealed and freed in its turn, like any other file. */
uint64_t cnk_wal_retire_advance(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    const cnk_wal_files *files = wal->files;
    uint64_t left = 0;

    pthread_mutex_lock(&wal->mutex);
    while (left < files->count && files->all[left]->number < files->retired_below) left++;
    const uint64_t number = files->open ? files->open->number : 0;
    const bool seals = files->open && number < files->retired_below;
    const bool opens = !files->open && left > 0 && cnk_wal_checkpoint_state_of(wal) == CHECKPOINT_IDLE;

    left += cnk_wal_reuse_retired(wal);
    if (cnk_wal_reuse_drop_is_due(wal)) cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);

    if (seals) (void)cnk_wal_seal_file(wal, (uint32_t)number, 0);
    if (opens) cnk_wal_checkpoint(port); /* its row opens the next spare of an idle log */
    return left;
}

/* ---- invariants ------------------------------------------------------------------------------------------------- */

static void check_file(const cnk_wal_files *files, const cnk_wal_file *f) {
    CNK_ASSERT(f->state != FILE_UNLISTED);
    CNK_ASSERT((f->state == FILE_OPEN) == (f == files->open));
    CNK_ASSERT(f->lent_bytes == 0 || f == files->open);
    CNK_ASSERT(!f->footer_wanted || f->state == FILE_SEALED || f->state == FILE_FREE);
    if (f->state != FILE_SPARE) return;

    CNK_ASSERT(f->number > files->last_used_number);
    CNK_ASSERT(f->used == 0 && atomic_load(&f->pins) == 0 && !f->kept && !f->is_announced);
}

void cnk_wal_files_check(const cnk_wal *wal) {
    const cnk_wal_files *files = wal->files;
    size_t in_state[FILE_STATES] = {0};
    uint64_t bytes = 0, number = 0;

    CNK_WAL_FILES_EACH (f, wal) {
        CNK_ASSERT(f->number > number);
        check_file(files, f);
        in_state[f->state]++;
        number = f->number;
        bytes += f->bytes;
    }

    CNK_ASSERT(bytes == files->bytes);
    CNK_ASSERT(memcmp(in_state, files->in_state, sizeof in_state) == 0);
    CNK_ASSERT(files->open || !files->seal_wanted);
}
