/* Chooses the sizes of files, so that a small load takes little disk and a large one gets large files at once.
 *
 * A young log has written so little that it gets files below the usual size. Any other log has at least that size, and with it
 * the whole reserve. With `file_ms`, the load decides how much larger files are. Without it they grow until they have `file_bytes`.
 *
 * The log's mutex is held, except by the callers of usual.h. */
#include "storage/wal/internal.h"
#include "storage/wal/usual.h"

enum {
    GROWTH = 4, /* from one file to the next */
    WINDOWS_PER_FILE = 12,
    WINDOWS_PER_HALVING = 30,
    WINDOW_MS = 500, /* without `file_ms` */
    WINDOWS_IN_SPARES = 6,
    OVERDUE = 10 /* times `file_ms`: a file that is open so long was made for another load */
};

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t most(uint64_t a, uint64_t b) { return a > b ? a : b; }

uint64_t cnk_wal_usual_get(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t bytes = wal->usual_bytes;
    pthread_mutex_unlock(&wal->mutex);
    return bytes;
}

void cnk_wal_usual_set(cnk_wal *wal, uint64_t bytes) {
    pthread_mutex_lock(&wal->mutex);
    wal->usual_bytes = bytes < wal->options.file_bytes ? bytes : wal->options.file_bytes;
    pthread_mutex_unlock(&wal->mutex);
}

/* The peak falls slowly, so that a burst after a pause finds the large files of the last one. */
void cnk_wal_load_note(cnk_wal *wal, uint64_t bytes, uint64_t now_ns) {
    const uint64_t file_ns = wal->options.file_ms * UINT64_C(1000000);
    const uint64_t window_ns = file_ns ? file_ns / WINDOWS_PER_FILE : WINDOW_MS * UINT64_C(1000000);
    cnk_wal_load *load = &wal->locked.load;
    if (now_ns - load->window_begun_ns >= window_ns) {
        const uint64_t halvings = (now_ns - load->peak_at_ns) / (window_ns * WINDOWS_PER_HALVING);
        load->peak_bytes >>= least(halvings, 63);
        if (halvings > 0) load->peak_at_ns = now_ns;
        load->window_begun_ns = now_ns;
        load->window_bytes = 0;
    }
    load->window_bytes += bytes;
    if (load->window_bytes < load->peak_bytes) return;
    load->peak_bytes = load->window_bytes;
    load->peak_at_ns = now_ns;
}

/* A block's last page is mostly padding, and no load. Otherwise single small records would ask for the largest files, whose zeros
 * halve the rate of commits. One large entry is no load either: it gets a file of its own size anyway. */
uint64_t cnk_wal_load_of_block(cnk_wal *wal, uint64_t block_bytes, uint64_t now_ns) {
    CNK_ASSERT(block_bytes >= CNK_WAL_ALIGN);
    if (block_bytes <= CNK_WAL_SLAB_BYTES || !wal->options.file_ms) return block_bytes - CNK_WAL_ALIGN;

    const bool is_alone = now_ns >= wal->locked.load.large_until_ns;
    wal->locked.load.large_until_ns = now_ns + wal->options.file_ms * UINT64_C(1000000);
    return is_alone ? 0 : block_bytes;
}

/* The LSN counts the blocks of earlier processes too, and each of them took a page or more. */
uint64_t cnk_wal_size_least(const cnk_wal *wal) {
    uint64_t bytes = wal->options.first_file_bytes, used = 0;
    if (bytes == 0) return wal->usual_bytes;
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_OPEN || f->state == FILE_SEALED) used += f->used;
    const uint64_t written = most(used, atomic_load(&wal->next_lsn) * CNK_WAL_ALIGN);
    while (bytes < wal->usual_bytes && bytes / GROWTH <= written) bytes *= GROWTH;
    return least(bytes, wal->usual_bytes);
}

/* Returns 0 if the usual size is enough. Sizes double, so that a steady load can recycle its files. Sealed files that wait count
 * as load: else a long backlog would take many descriptors. */
static uint64_t size_for_load(const cnk_wal *wal) {
    uint64_t bytes = wal->usual_bytes, sealed = 0;
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_SEALED) sealed += f->used;
    const uint64_t wanted = most(wal->locked.load.peak_bytes * WINDOWS_PER_FILE, sealed / 2);
    if (wanted <= bytes) return 0;
    while (bytes < wanted) bytes *= 2;
    return least(bytes, wal->options.file_bytes);
}

/* The small files of a log that nobody empties would leave a part of the budget unused. A last, shorter file takes it. */
static uint64_t within_budget(const cnk_wal *wal, uint64_t bytes) {
    const uint64_t budget = wal->options.budget_bytes;
    const uint64_t left = (budget - least(cnk_wal_files_bytes(wal), budget)) / CNK_WAL_ALIGN * CNK_WAL_ALIGN;
    if (cnk_wal_is_of_node(wal) || left < most(2 * wal->reserve_bytes, cnk_wal_space_file_bytes(wal))) return bytes;
    return least(bytes, left);
}

uint64_t cnk_wal_size_next(const cnk_wal *wal) {
    uint64_t last = 0;
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state != FILE_FREE) last = f->bytes;
    uint64_t bytes = last ? least(last * GROWTH, wal->options.file_bytes) : wal->options.file_bytes;
    if (wal->options.file_ms) {
        const uint64_t for_load = size_for_load(wal);
        if (for_load == 0)
            bytes = least(bytes, cnk_wal_size_least(wal));
        else
            bytes = cnk_wal_is_full(wal) ? least(bytes, for_load) : for_load;
    }
    if (cnk_wal_files_early_seal(wal) != SEAL_UNWANTED && !cnk_wal_file_quarter_full(cnk_wal_files_open(wal)))
        bytes = least(bytes, cnk_wal_size_least(wal)); /* an idle log keeps it for long */
    if (wal->options.first_file_bytes == 0) return bytes;
    if (cnk_wal_space_file_bytes(wal) && !cnk_wal_is_full(wal)) bytes = most(bytes, wal->usual_bytes);
    return within_budget(wal, bytes);
}

/* The headroom is a share of the newest file, so a log that has its whole reserve does not trade it for a smaller file. Data gets
 * at least half of a small file, less its header and footer. */
uint64_t cnk_wal_size_floor(const cnk_wal *wal) {
    const cnk_wal_file *open = cnk_wal_files_open(wal);
    uint64_t bytes = wal->options.first_file_bytes;
    if (bytes == 0) return UINT64_MAX;
    if (!cnk_wal_is_of_node(wal))
        bytes = least(bytes, CNK_WAL_LAST_RESORT_BYTES / 4);
    else if (open && open->bytes >= 2 * wal->reserve_bytes)
        bytes = open->bytes;
    return cnk_wal_align_up(most(bytes, 2 * cnk_wal_space_waiting_bytes(wal) + CNK_WAL_LEAST_FILE_BYTES));
}

/* Half of the free space stays for checkpoints and packs, without which no file is freed. A file that is just large enough for the
 * whole reserve may hold less data than a smaller one. */
uint64_t cnk_wal_size_reduced(const cnk_wal *wal, uint64_t wanted_bytes, uint64_t free_bytes, uint64_t floor_bytes) {
    uint64_t bytes = least(most(wanted_bytes / 2, floor_bytes), free_bytes / 2);
    if (bytes >= wanted_bytes) return 0;
    if (bytes < cnk_wal_space_file_bytes(wal)) bytes = least(bytes, 2 * wal->reserve_bytes - 1);
    bytes = bytes / CNK_WAL_ALIGN * CNK_WAL_ALIGN;
    return bytes >= floor_bytes ? bytes : 0;
}

bool cnk_wal_load_outgrows(const cnk_wal *wal, uint64_t file_bytes) {
    return wal->options.file_ms && size_for_load(wal) > 2 * file_bytes;
}

bool cnk_wal_load_needs_more(const cnk_wal *wal, uint64_t spare_bytes) {
    return wal->options.first_file_bytes == 0 || wal->locked.load.peak_bytes * WINDOWS_IN_SPARES > spare_bytes;
}

static uint64_t largest_writable(const cnk_wal *wal) {
    uint64_t bytes = 0;
    CNK_WAL_FILES_EACH (f, wal)
        if (f->state == FILE_OPEN || f->state == FILE_SPARE) bytes = most(bytes, f->bytes);
    return bytes;
}

/* On a full disk, the room in these files is all that data has. */
uint64_t cnk_wal_shrink_due_ns(const cnk_wal *wal) {
    if (!wal->options.file_ms || !cnk_wal_files_open(wal) || cnk_wal_is_full(wal)) return UINT64_MAX;
    if (largest_writable(wal) <= 2 * most(CNK_WAL_USUAL_FILE_BYTES, wal->usual_bytes)) return UINT64_MAX;
    return cnk_wal_files_open(wal)->opened_ns + wal->options.file_ms * UINT64_C(1000000) * OVERDUE;
}

bool cnk_wal_shrinks(cnk_wal *wal, uint64_t now_ns) {
    if (now_ns < cnk_wal_shrink_due_ns(wal)) return false;
    cnk_wal_load_note(wal, 0, now_ns); /* the peak of an idle log falls too */
    return largest_writable(wal) > 2 * most(size_for_load(wal), wal->usual_bytes);
}
