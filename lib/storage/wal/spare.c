/* Prepares files for later commits, recycles free files, and deletes those that cannot be used again.
 *
 * A file that was given a second name (cnk_wal_file_keep) is never recycled or cut here; see reuse.c. Neither is a file with data from before
 * the log was opened, since it may have been kept then. While files are being kept and commits are long, new files
 * are not filled with zeros: the zeros would be half of all bytes written.
 *
 * In a node's log, sealed files come back soon. Then no second spare is made while one is on its way, and long commits alone
 * are a reason not to fill a file.
 *
 * The budget limits data. Beyond it, up to CNK_WAL_OVER_FILES files are prepared for data that was already accepted
 * and for entries that are moved. New data may use them only when no other file can be freed: else it would wait
 * forever. */
#include <errno.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/cut.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"

enum { FILL_BYTES = 1 << 20, FILL_CALM_NS = 4000000, KEPT_WEIGHT = 16, BRIEF_BYTES = 128 * CNK_WAL_ALIGN };

/* The background job's; before that, the opening thread's. */
struct cnk_wal_spares {
    cnk_wal_file *file;      /* being prepared, as `tmp_path` */
    cnk_wal_spare_kind kind; /* SPARE_NONE until it has its space */
    char *tmp_path;
    uint64_t filled;
    uint8_t *zeros; /* CNK_WAL_ZEROS_BYTES, while a file is being filled */

    uint64_t retry_at_ns;
    bool awaits_timer; /* [mutex] memory was short for the last attempt, or it is too early for the next */

    cnk_cut cut; /* files that were deleted, whose space is being freed */
};

cnk_wal_spares *cnk_wal_spares_new(void) { return cnk_calloc(1, sizeof(cnk_wal_spares)); }

void cnk_wal_spares_free(cnk_wal *wal) {
    cnk_wal_spares *s = wal->spares;
    if (!s) return;

    cnk_wal_file_destroy(s->file);
    cnk_cut_end(&s->cut, wal->io);
    cnk_pages_free(s->zeros, CNK_WAL_ZEROS_BYTES);
    cnk_free(s->tmp_path);
    cnk_free(s);
}

/* ---- which there are, and which are wanted ---------------------------------------------------------------------- */

static uint64_t most(uint64_t a, uint64_t b) { return a > b ? a : b; }

static bool spare_there(const cnk_wal *wal, uint64_t bytes) { return cnk_wal_files_spare(wal, bytes, false) != NULL; }

/* Space that was never written makes each sync dearer: the file system writes down what has been, too. That is nothing beside a
 * long commit, and half of a short one; so short ones ask for a file that was filled. A recycled file is filled only once. While files are
 * kept, each would need its zeros, and only the shortest commits are worth that. */
static bool zeros_pay(const cnk_wal *wal) {
    if (cnk_wal_is_of_cluster(wal) && wal->options.file_ms > 0) return false;
    const uint64_t weight = cnk_wal_is_of_node(wal) && cnk_wal_files_are_kept(wal) ? KEPT_WEIGHT : 1;
    return wal->locked.commit_bytes_average * weight < CNK_WAL_LONG_COMMIT_BYTES;
}

/* A brief program has ended before the zeros of another file could pay. */
bool cnk_wal_filled_wanted(const cnk_wal *wal) {
    const cnk_wal_file *open = cnk_wal_files_open(wal);
    if (!open || !open->unwritten || !zeros_pay(wal)) return false;

    return open->used >= BRIEF_BYTES || open->used >= open->bytes / 2;
}

static bool filled_missing(const cnk_wal *wal) {
    return cnk_wal_filled_wanted(wal) && !cnk_wal_files_spare(wal, 0, true);
}

/* It holds the block that the writer waits for. Beyond the budget, refused data does not count. */
uint64_t cnk_wal_spare_bytes(const cnk_wal *wal) {
    const uint64_t usual = cnk_wal_size_next(wal), for_data = most(usual, cnk_wal_space_file_bytes(wal));
    if (!cnk_wal_writer_waits(wal)) return cnk_wal_align_up(for_data);

    const uint64_t for_writer = cnk_wal_writer_wanted_bytes(wal);
    const bool serves_both = for_data >= for_writer && cnk_wal_files_bytes(wal) + for_data <= wal->options.budget_bytes;
    return cnk_wal_align_up(serves_both ? for_data : most(usual, for_writer));
}

/* For entries that are moved, or before an early seal. It may be one beyond the budget. */
static bool extra_wanted(const cnk_wal *wal) {
    return cnk_wal_space_move_bytes(wal) > 0 || cnk_wal_files_early_seal(wal) == SEAL_NEEDS_SPARE;
}

/* The next file is prepared long before it is needed. A second one follows only if the first would not last. */
static bool ahead_wanted(const cnk_wal *wal) {
    const cnk_wal_file *open = cnk_wal_files_open(wal);
    uint64_t bytes = 0, newest = open ? open->bytes : 0;
    CNK_WAL_FILES_EACH (f, wal) {
        if (f->state != FILE_SPARE) continue;
        newest = f->bytes;
        bytes += newest;
    }
    if (!open) return false;
    if (cnk_wal_load_outgrows(wal, newest)) return true;
    if (bytes > 0 && cnk_wal_is_of_node(wal) && cnk_wal_something_leaves(wal)) return false;
    return cnk_wal_file_quarter_full(open) && (bytes == 0 || cnk_wal_load_needs_more(wal, bytes));
}

static bool spare_wanted(const cnk_wal *wal) {
    if (atomic_load(&wal->fenced) || cnk_wal_space_state_of(wal) >= SPACE_HELD) return false;
    if (atomic_load(&wal->shutdown) && cnk_wal_writer_wanted_bytes(wal) == 0) return false;
    if (cnk_wal_writer_waits(wal)) return true;
    if (cnk_wal_is_full(wal) && cnk_wal_files_count(wal, FILE_SPARE) == 0) return true; /* whether it is over */
    if (cnk_wal_space_file_bytes(wal) && !spare_there(wal, cnk_wal_space_file_bytes(wal))) return true;
    if (extra_wanted(wal) && cnk_wal_files_count(wal, FILE_SPARE) == 0) return true;
    if (cnk_wal_files_count(wal, FILE_SPARE) >= CNK_WAL_SPARES) return false;
    return filled_missing(wal) || ahead_wanted(wal);
}

/* What has been accepted must get through, or the checkpoints that free space could not: then the budget yields. */
bool cnk_wal_spare_is_affordable(const cnk_wal *wal) {
    if (cnk_wal_writer_waits(wal) || cnk_wal_files_bytes(wal) + cnk_wal_spare_bytes(wal) <= wal->options.budget_bytes)
        return true;
    if (extra_wanted(wal) &&
        cnk_wal_files_bytes(wal) + cnk_wal_spare_bytes(wal) <= wal->options.budget_bytes + wal->options.file_bytes)
        return true;
    /* Data was refused, and nothing will make room for it. */
    return cnk_wal_space_file_bytes(wal) > 0 && !cnk_wal_something_leaves(wal) &&
           cnk_wal_files_count(wal, FILE_SPARE) == 0;
}

bool cnk_wal_spare_due(const cnk_wal *wal) { return spare_wanted(wal) && cnk_wal_spare_is_affordable(wal); }

/* Data was refused that no spare can hold: where nothing else would make room for it, the spares go. */
static void refused_yields(cnk_wal *wal) {
    if (cnk_wal_space_file_bytes(wal) == 0 || spare_there(wal, cnk_wal_space_file_bytes(wal)) ||
        cnk_wal_spare_is_affordable(wal) || cnk_wal_something_leaves(wal))
        return;
    cnk_wal_files_discard_spares(wal);
}

/* Where a filled one is wanted, and there are as many as there may be, the last goes. */
static void unwritten_yields(cnk_wal *wal) {
    if (cnk_wal_writer_wanted_bytes(wal) > 0 || cnk_wal_files_count(wal, FILE_SPARE) < CNK_WAL_SPARES ||
        !filled_missing(wal))
        return;
    cnk_wal_file_turn(cnk_wal_files_newest(wal), FILE_DISCARDED);
}

void cnk_wal_spares_yield(cnk_wal *wal) {
    cnk_wal_files_review_seal(wal);
    refused_yields(wal);
    unwritten_yields(wal);
}

bool cnk_wal_spent(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    bool spent = cnk_wal_space_waiting_bytes(wal) > 0 &&
                 cnk_wal_files_bytes(wal) + cnk_wal_spare_bytes(wal) > wal->options.budget_bytes;
    pthread_mutex_unlock(&wal->mutex);
    return spent;
}

/* The reserve is in the open file, and lost with it unless another one can follow. */
bool cnk_wal_spare_may_follow(const cnk_wal *wal) {
    if (cnk_wal_files_count(wal, FILE_SPARE) > 0) return true;
    return !cnk_wal_is_full(wal) &&
           cnk_wal_files_bytes(wal) + cnk_wal_spare_bytes(wal) <= wal->options.budget_bytes + wal->options.file_bytes;
}

bool cnk_wal_spare_awaits_timer(const cnk_wal *wal) { return cnk_wal_is_full(wal) || wal->spares->awaits_timer; }
uint64_t cnk_wal_spare_not_before_ns(const cnk_wal *wal) { return wal->spares->retry_at_ns; }

void cnk_wal_spare_retry_later(cnk_wal *wal) {
    if (cnk_wal_spare_awaits_timer(wal) || wal->locked.ports_count == 0) return;

    wal->spares->awaits_timer = true;
    cnk_wal_port_post_wake(wal->locked.ports[0]); /* it sets the timer */
}

const cnk_wal_file *cnk_wal_spare_under_way(const cnk_wal *wal, cnk_wal_spare_kind *ret_kind) {
    if (ret_kind) *ret_kind = wal->spares->kind;
    return wal->spares->kind == SPARE_NONE ? NULL : wal->spares->file;
}

bool cnk_wal_spare_writes_zeros(const cnk_wal *wal) { return wal->spares->zeros != NULL; }

/* ---- preparing -------------------------------------------------------------------------------------------------- */

static int prep_path(cnk_wal *wal) {
    if (wal->spares->tmp_path) return 0;
    size_t size = strlen(wal->dir) + 16;
    wal->spares->tmp_path = cnk_malloc(size);
    if (!wal->spares->tmp_path) return CHRONIK_ENOMEM;
    snprintf(wal->spares->tmp_path, size, "%s/prepare.tmp", wal->dir);
    return 0;
}

/* After a write has found no space, the next spare leaves as much as it takes to writes that copy. */
static int prep_check_space(cnk_wal *wal, uint64_t bytes) {
    chronik_disk_space space;
    int code = wal->io->disk_ops->space(wal->io->disk, wal->dir, NULL, &space);
    return code == 0 && space.usable_bytes / 2 < bytes ? CHRONIK_ENOSPC : 0;
}

/* Readers name a file by 32 bits. So the log takes no more writes when it needs a higher number. */
static int fence_after_last_number(cnk_wal *wal, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(&why, CHRONIK_ETOOLARGE, 0, "%s: the file numbers are used up; move the topics to a new node", wal->dir);
    cnk_wal_fence(wal, &why);
    return cnk_error_because(err, why.code, &why);
}

/* A file that has survived the unlink may be one that reuse.c has refused, so it is never opened. */
static int prep_create(cnk_wal *wal, chronik_error *err, chronik_file **ret_handle) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    const char *path = wal->spares->tmp_path;
    const unsigned flags =
        CHRONIK_OPEN_READ | CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_EXCL | CHRONIK_OPEN_DIRECT;

    (void)ops->unlink(wal->io->disk, path, NULL);
    const int code = ops->open(wal->io->disk, path, flags, err, ret_handle);
    if (code == 0) cnk_disk_in_place(ops, wal->io->disk, path);
    return code;
}

/* Gets the temporary file and takes its space. */
static int prep_start(cnk_wal *wal, uint64_t number, uint64_t bytes, chronik_error *err) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    cnk_wal_file *f = NULL;
    int code = number > UINT32_MAX ? fence_after_last_number(wal, err) : prep_path(wal);
    if (code == 0) code = cnk_wal_file_new(wal, number, &f);
    if (code) return code;
    f->bytes = bytes;
    wal->spares->file = f;
    wal->spares->filled = 0;

    f->handle = cnk_wal_reuse_take(wal, wal->spares->tmp_path, bytes, &wal->spares->filled);
    if (!f->handle) code = prep_create(wal, err, &f->handle);
    if (code == 0) code = ops->allocate(wal->io->disk, f->handle, bytes, err);
    return code;
}

static void prep_abandon(cnk_wal *wal) {
    cnk_wal_file_destroy(wal->spares->file);
    wal->spares->file = NULL;
    if (wal->spares->tmp_path) (void)wal->io->disk_ops->unlink(wal->io->disk, wal->spares->tmp_path, NULL);
}

static int prep_finish(cnk_wal *wal, chronik_error *err) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    cnk_wal_file *f = wal->spares->file;
    int code = ops->sync(wal->io->disk, f->handle, err);
    if (code == 0) code = ops->rename(wal->io->disk, wal->spares->tmp_path, f->path, err);
    if (code == 0) code = cnk_wal_sync_dir(wal, err);
    return code;
}

static int prep_fill(cnk_wal *wal, chronik_error *err) {
    uint64_t left = wal->spares->file->bytes - wal->spares->filled;
    size_t n = left < FILL_BYTES ? (size_t)left : FILL_BYTES;
    struct iovec iov = {wal->spares->zeros, n};
    int code = wal->io->disk_ops->write(wal->io->disk, wal->spares->file->handle, &iov, 1, wal->spares->filled, err);
    wal->spares->filled += n;
    return code;
}

static void fence_without_directory(cnk_wal *wal) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(&why, CHRONIK_EIO, 0, "%s was deleted or moved while the log was open", wal->dir);
    cnk_wal_fence(wal, &why);
}

/* Returns 0 or ENOMEM. wal->mutex held. */
static int prep_deliver(cnk_wal *wal, cnk_wal_file *f, cnk_wal_spare_kind kind) {
    /* Meanwhile a write may have found no space, or a recycled file may have overtaken this one. */
    const bool is_late = cnk_wal_space_state_of(wal) >= SPACE_HELD || cnk_wal_files_is_overtaken(f);
    const int code = cnk_wal_files_add(f, is_late ? FILE_DISCARDED : FILE_PREPARED);
    if (code) cnk_wal_file_destroy(f);
    if (code || is_late) return code;

    wal->spares->awaits_timer = false;
    cnk_wal_space_spare_made(wal, f->bytes, kind != SPARE_WHOLE);
    if (kind == SPARE_RELIEF && cnk_wal_files_open(wal)) cnk_wal_files_seal_early(wal);
    cnk_wal_writer_spare_ready(wal);
    return 0;
}

/* The spare is there, or it cannot be made. `why` is the disk's error, if it gave one. */
static void prep_end(cnk_wal *wal, int code, const chronik_error *why) {
    cnk_wal_spares *s = wal->spares;
    cnk_wal_file *f = s->file;
    const cnk_wal_spare_kind kind = s->kind;
    if (code == CHRONIK_ENOTFOUND && f && !f->handle) fence_without_directory(wal);

    cnk_pages_free(s->zeros, CNK_WAL_ZEROS_BYTES);
    s->zeros = NULL;
    s->kind = SPARE_NONE;
    if (code) {
        prep_abandon(wal);
        s->retry_at_ns = cnk_wal_now_ns(wal) + CNK_WAL_FULL_RETRY_MS * UINT64_C(1000000);
    }
    s->file = NULL;

    pthread_mutex_lock(&wal->mutex);
    cnk_wal_reuse_settled(wal);
    cnk_wal_space_attempt_ended(wal, code, why);
    if (code == 0) code = prep_deliver(wal, f, kind);
    if (code) {
        /* A lack of memory says nothing about the disk, so refused data waits on. */
        s->awaits_timer = code == CHRONIK_ENOMEM;
        if (code != CHRONIK_ENOMEM) cnk_wal_space_turn(wal, SPACE_FILE_REFUSED);
        cnk_wal_ports_wake(wal);
    }
    cnk_wal_room_update(wal);
    pthread_mutex_unlock(&wal->mutex);
}

/* Commits share the disk: while nothing presses, the zeros of a spare leave them most of it. */
int64_t cnk_wal_spare_pause(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    const bool fills = wal->spares->kind != SPARE_NONE;
    const bool has_time = fills && cnk_wal_writer_wanted_bytes(wal) == 0 && cnk_wal_space_file_bytes(wal) == 0 &&
                          !extra_wanted(wal) && !atomic_load(&wal->shutdown) && f && f->used < f->bytes / 4 * 3 &&
                          f->rows_count < CNK_WAL_FILE_ROWS_MAX / 4 * 3;
    const bool calm = has_time && f->used * 2 < f->bytes && f->rows_count * 2 < CNK_WAL_FILE_ROWS_MAX;
    pthread_mutex_unlock(&wal->mutex);

    const uint64_t paced_ns = fills && wal->spares->filled > 0 ? cnk_wal_pace_pay_zeros(wal, FILL_BYTES) : 0;
    if (has_time && paced_ns > FILL_CALM_NS) return (int64_t)paced_ns;
    return calm ? FILL_CALM_NS : 0;
}

/* Returns the size of a small file that lets a mostly deleted open file be sealed and freed, or 0. The other half of the free space is
 * for the pack of the live entries, and for the checkpoint. wal->mutex held. */
static uint64_t relief_bytes(const cnk_wal *wal, uint64_t free_bytes) {
    const cnk_wal_file *f = cnk_wal_files_open(wal);
    if (!cnk_wal_is_of_node(wal) || !f || cnk_wal_space_waiting_bytes(wal) == 0) return 0;
    if (cnk_wal_something_leaves(wal) || cnk_wal_files_count(wal, FILE_SPARE) > 0) return 0;
    const uint64_t deleted = atomic_load(&f->deleted_bytes);
    const uint64_t live = f->charged_bytes > deleted ? f->charged_bytes - deleted : 0;
    uint64_t bytes = free_bytes / 2 / CNK_WAL_ALIGN * CNK_WAL_ALIGN;
    if (bytes > CNK_WAL_LAST_RESORT_BYTES) bytes = CNK_WAL_LAST_RESORT_BYTES;
    const bool pays = deleted > live && live <= free_bytes / 4 && bytes < f->bytes / 2;
    return pays && bytes >= 4 * CNK_WAL_LEAST_FILE_BYTES ? bytes : 0;
}

/* The wanted size has found no space. What the writer waits for may go into a file that is too small for data. */
static int prep_start_reduced(cnk_wal *wal, uint64_t number, uint64_t wanted_bytes, chronik_error *err,
                              cnk_wal_spare_kind *ret_kind) {
    chronik_disk_space space;
    prep_abandon(wal);
    if (wal->io->disk_ops->space(wal->io->disk, wal->dir, NULL, &space) != 0) return CHRONIK_ENOSPC;
    pthread_mutex_lock(&wal->mutex);
    uint64_t floor = cnk_wal_writer_waits(wal) ? cnk_wal_writer_wanted_bytes(wal) : cnk_wal_size_floor(wal);
    if (floor < CNK_WAL_LEAST_FILE_BYTES) floor = CNK_WAL_LEAST_FILE_BYTES;
    uint64_t bytes = cnk_wal_size_reduced(wal, wanted_bytes, space.usable_bytes, floor);
    *ret_kind = bytes > 0 ? SPARE_REDUCED : SPARE_RELIEF;
    if (bytes == 0) bytes = relief_bytes(wal, space.usable_bytes);
    pthread_mutex_unlock(&wal->mutex);
    return bytes ? prep_start(wal, number, bytes, err) : CHRONIK_ENOSPC;
}

/* The limit on the size of files may have been lowered since the start, or be the file system's. */
static int prep_start_smaller(cnk_wal *wal, uint64_t number, uint64_t bytes, chronik_error *err) {
    pthread_mutex_lock(&wal->mutex);
    uint64_t floor = cnk_wal_writer_waits(wal) ? cnk_wal_writer_wanted_bytes(wal) : cnk_wal_space_file_bytes(wal);
    pthread_mutex_unlock(&wal->mutex);
    floor = cnk_wal_align_up(floor > CNK_WAL_LAST_RESORT_BYTES ? floor : CNK_WAL_LAST_RESORT_BYTES);

    int code = err->code;
    while (code && err->sys_errno == EFBIG && bytes > floor) {
        bytes = bytes / 2 > floor ? cnk_wal_align_up(bytes / 2) : floor;
        prep_abandon(wal);
        code = prep_start(wal, number, bytes, err);
    }
    return code;
}

static int prep_begin(cnk_wal *wal, chronik_error *err) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t number = cnk_wal_files_take_number(wal), bytes = cnk_wal_spare_bytes(wal);
    const bool fill = zeros_pay(wal) || (!cnk_wal_is_of_node(wal) && !cnk_wal_files_are_kept(wal));
    const bool tight = cnk_wal_space_state_of(wal) >= SPACE_TIGHT && !cnk_wal_writer_waits(wal);
    pthread_mutex_unlock(&wal->mutex);
    int code = tight ? prep_check_space(wal, bytes) : 0;
    if (code) return code;
    if (fill) {
        wal->spares->zeros = cnk_pages_alloc(CNK_WAL_ZEROS_BYTES);
        if (!wal->spares->zeros) return CHRONIK_ENOMEM;
        /* Memory that was never written is no huge page, and dear to pin. */
        *(volatile uint8_t *)wal->spares->zeros = 0;
    }
    code = prep_start(wal, number, bytes, err);
    if (code == CHRONIK_ENOSPC && wal->spares->cut.count > 0) { /* what is still being freed may be enough */
        cnk_cut_end(&wal->spares->cut, wal->io);
        prep_abandon(wal);
        code = prep_start(wal, number, bytes, err);
    }
    if (code && err->sys_errno == EFBIG) code = prep_start_smaller(wal, number, bytes, err);

    cnk_wal_spare_kind kind = SPARE_WHOLE;
    if (code == CHRONIK_ENOSPC && wal->options.first_file_bytes)
        code = prep_start_reduced(wal, number, bytes, err, &kind);
    if (!fill && code == 0 && wal->spares->filled < wal->spares->file->bytes) {
        wal->spares->filled = wal->spares->file->bytes;
        wal->spares->file->unwritten = true;
    }
    wal->spares->kind = kind;
    return code;
}

/* A log with small files has little room in hand, so its commits must not wait for zeros, nor long ones share the disk with them. */
static bool zeros_yield(const cnk_wal *wal) {
    return wal->options.first_file_bytes &&
           (cnk_wal_writer_waits(wal) || cnk_wal_space_waiting_bytes(wal) > 0 || !zeros_pay(wal));
}

void cnk_wal_spare_step(cnk_wal *wal) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_wal_file *f = wal->spares->file;
    int code = 0;
    pthread_mutex_lock(&wal->mutex);
    const bool held = cnk_wal_space_state_of(wal) >= SPACE_HELD, yield = zeros_yield(wal);
    const bool needs_no_zeros = cnk_wal_is_of_node(wal) && !zeros_pay(wal);
    pthread_mutex_unlock(&wal->mutex);
    if (held) {
        code = CHRONIK_ENOSPC; /* the commit needs it more */
    } else if (wal->spares->kind == SPARE_NONE) {
        code = prep_begin(wal, &why);
    } else if (wal->spares->filled < f->bytes && !needs_no_zeros && !yield) {
        code = prep_fill(wal, &why);
    } else {
        /* A file whose zeros only yielded counts as filled. Else it would be sealed nearly empty, and waste the budget. */
        if (wal->spares->filled < f->bytes && needs_no_zeros) f->unwritten = true;
        prep_end(wal, prep_finish(wal, &why), &why);
        return;
    }
    if (code) prep_end(wal, code, &why);
}

/* A start waits for no zeros. A node leaves this file early if its commits are short. A library's log stays in it, since nothing
 * would free a file that was sealed nearly empty. */
static int first_file(cnk_wal *wal, uint64_t bytes, chronik_error *err) {
    int code = prep_start(wal, cnk_wal_files_take_number(wal), cnk_wal_align_up(bytes), err);
    if (code == 0) wal->spares->file->unwritten = cnk_wal_is_of_node(wal);
    if (code == 0) code = prep_finish(wal, err);
    if (code == 0) code = cnk_wal_files_add(wal->spares->file, FILE_PREPARED);
    if (code)
        prep_abandon(wal);
    else
        wal->spares->file = NULL;
    return code;
}

/* On a full disk a small one: no data goes into it, but votes, trims and deletions, without which no space would come
 * back. Not the largest that fits: checkpoints need some room, too. */
int cnk_wal_first_file(cnk_wal *wal, chronik_error *err) {
    const uint64_t least = CNK_WAL_LEAST_FILE_BYTES;
    const uint64_t sizes[] = {
        cnk_wal_size_least(wal), CNK_WAL_LAST_RESORT_BYTES, 4 * least, 3 * least, 2 * least, least};
    int code = CHRONIK_ENOSPC;
    for (size_t n = 0; n < sizeof sizes / sizeof sizes[0] && code == CHRONIK_ENOSPC; n++) {
        if (n > 0) cnk_wal_space_turn(wal, SPACE_FILE_REFUSED);
        code = first_file(wal, sizes[0] < sizes[n] ? sizes[0] : sizes[n], err);
    }
    return code;
}

/* ---- freeing ---------------------------------------------------------------------------------------------------- */

/* Gives a free file its next number, so that its blocks can be overwritten. Rename, sync the directory, only then use. */
static int recycle(cnk_wal *wal, cnk_wal_file *f, uint64_t number) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    char *path = cnk_wal_path(wal, number, ".wal");
    if (!path) return CHRONIK_ENOMEM;
    int code = ops->rename(wal->io->disk, f->path, path, NULL);
    if (code == 0) code = cnk_wal_sync_dir(wal, NULL);
    cnk_free(f->path);
    f->path = path;
    return code;
}

/* A file that was sealed nearly empty is large enough. Without this rule, each early seal would fill a new file with zeros. With
 * `file_ms` the next size does not grow by itself, so the rule is not needed, and it would keep large files for ever.
 * On a full disk a small file is better than none. A log that is emptied leaves that space to its packs. */
static bool size_suits(const cnk_wal *wal, const cnk_wal_file *f) {
    if (cnk_wal_is_full(wal) && !cnk_wal_is_of_node(wal) && f->bytes >= cnk_wal_size_floor(wal)) return true;
    if (f->bytes >= cnk_wal_spare_bytes(wal) && f->bytes <= 2 * cnk_wal_spare_bytes(wal)) return true;
    return !wal->options.file_ms && f->used > 0 && f->used * 4 < f->bytes && f->bytes >= CNK_WAL_USUAL_FILE_BYTES &&
           f->bytes >= cnk_wal_space_file_bytes(wal) && f->bytes <= cnk_wal_align_up(wal->options.file_bytes);
}

/* A file that something else may share is never written again: a pack, a snapshot, or a pack of an earlier process. */
static bool may_be_shared(const cnk_wal_file *f, bool has_second_name) {
    if (f->kept || f->found) return true;
    return has_second_name;
}

/* The file has left the table. wal->mutex held. */
static bool recycling_pays(const cnk_wal *wal, const cnk_wal_file *f) {
    const size_t spares_max = cnk_wal_is_of_node(wal) ? CNK_WAL_SPARES_RECYCLED : CNK_WAL_SPARES;
    if (atomic_load(&wal->fenced) || cnk_wal_space_state_of(wal) >= SPACE_TIGHT) return false;
    if (cnk_wal_files_is_retired(wal, f->number) || cnk_wal_files_next_number(wal) > UINT32_MAX) return false;
    if (cnk_wal_files_bytes(wal) + f->bytes > wal->options.budget_bytes && !cnk_wal_writer_waits(wal)) return false;
    return cnk_wal_files_count(wal, FILE_SPARE) < spares_max && size_suits(wal, f) && !(f->unwritten && zeros_pay(wal));
}

static void forget_last_use(cnk_wal_file *f) {
    cnk_wal_file_forget_rows(f);
    f->no_footer = f->footer_there = f->is_announced = false;
    atomic_store(&f->unreadable, false);
    atomic_store(&f->deleted_bytes, 0);
    f->used = f->used_before_full = f->charged_bytes = f->uid = f->first_lsn = f->last_lsn = f->aging_since_ns = 0;
}

void cnk_wal_free_step(cnk_wal *wal, cnk_wal_file *f) {
    const chronik_disk_ops *ops = wal->io->disk_ops;
    const bool has_second_name = f->handle && cnk_wal_has_second_name(wal, f->handle);

    pthread_mutex_lock(&wal->mutex);
    cnk_wal_file_turn(f, FILE_REMOVED);
    if (cnk_wal_is_of_node(wal) && f->used >= f->bytes / 8 * 7) f->unwritten = false; /* commits have filled it */
    const bool again = !may_be_shared(f, has_second_name) && recycling_pays(wal, f);
    const bool may_be_linked = f->kept || f->found;
    const uint64_t number = again ? cnk_wal_files_take_number(wal) : 0;
    pthread_mutex_unlock(&wal->mutex);

    forget_last_use(f);
    if (again && recycle(wal, f, number) == 0) {
        f->number = number;
        pthread_mutex_lock(&wal->mutex);
        /* A write may have found no space meanwhile. */
        bool added =
            cnk_wal_files_add(f, cnk_wal_space_state_of(wal) >= SPACE_TIGHT ? FILE_DISCARDED : FILE_PREPARED) == 0;
        wal->spares->awaits_timer = false;
        cnk_wal_space_file_recycled(wal);
        if (added) cnk_wal_writer_spare_ready(wal);
        cnk_wal_room_update(wal);
        pthread_mutex_unlock(&wal->mutex);
        if (added) return;
    }

    const bool is_unlinked = ops->unlink(wal->io->disk, f->path, NULL) == 0;
    if (cnk_wal_sync_dir(wal, NULL) == 0 && is_unlinked && !may_be_linked) {
        cnk_cut_add(&wal->spares->cut, wal->io, f->handle);
        f->handle = NULL;
    }
    cnk_wal_file_destroy(f);
    pthread_mutex_lock(&wal->mutex);
    cnk_wal_room_update(wal); /* what was over the budget may not be any more */
    pthread_mutex_unlock(&wal->mutex);
}

bool cnk_wal_cut_is_pending(const cnk_wal *wal) { return wal->spares->cut.count > 0; }

int64_t cnk_wal_cut_step(cnk_wal *wal) {
    if (wal->spares->cut.count == 0) return CHRONIK_JOB_DONE;
    pthread_mutex_lock(&wal->mutex);
    const bool at_once = atomic_load(&wal->shutdown) || atomic_load(&wal->fenced) || cnk_wal_is_full(wal) ||
                         (spare_wanted(wal) && !cnk_wal_spare_is_affordable(wal));
    pthread_mutex_unlock(&wal->mutex);
    if (!at_once) return cnk_cut_step(&wal->spares->cut, wal->io);
    cnk_cut_end(&wal->spares->cut, wal->io);
    return CHRONIK_JOB_DONE;
}
