/* Retention deletes in steps, so the files of expired packs wait here until the log needs them.
 *
 *     packs/NAME.wal ─ offer ─► packs/NAME.tmp ─ take ─► wal/prepare.tmp ─► as a new file (spare.c)
 *
 * They wait among the packs, since they are no part of the log's budget. A file is overwritten only if all of this holds:
 *   - No crash can bring its pack back.
 *   - After its last rename, the kernel confirms that it has no other name, and that nobody else has it open.
 *   - No erasure has begun since its last use in the log.
 *
 * Crash rule: every start deletes both .tmp files. The old header and first block are zeros before the file has its number, so recovery
 * takes it for a new file, whatever history it comes from. */
#include "storage/wal/reuse.h"

#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "storage/wal/internal.h"

#define WAIT_NS_MAX UINT64_C(3600000000000) /* retention's longest step */

enum { FRONT_BYTES = 2 * CNK_WAL_ALIGN, OPEN_FLAGS = CHRONIK_OPEN_READ | CHRONIK_OPEN_WRITE | CHRONIK_OPEN_DIRECT };

typedef struct cnk_wal_old_file {
    char *path;
    uint64_t number; /* of its last use */
    uint64_t bytes, until_ns;
} cnk_wal_old_file;

struct cnk_wal_reuse {                             /* [mutex] */
    cnk_wal_old_file files[CNK_WAL_OLD_FILES_MAX]; /* the oldest first */
    size_t count;
    uint64_t bytes, bytes_max;
    bool is_arriving, is_leaving; /* a file is between its pack and this list; between this list and the log's table */
};

cnk_wal_reuse *cnk_wal_reuse_new(void) { return cnk_calloc(1, sizeof(cnk_wal_reuse)); }

void cnk_wal_reuse_free(cnk_wal_reuse *r) {
    for (size_t n = 0; r && n < r->count; n++) cnk_free(r->files[n].path);
    cnk_free(r);
}

/* Returns NULL unless the file is the log's alone. */
static chronik_file *open_alone(const cnk_wal *wal, const char *path) {
    const chronik_io *io = wal->io;
    chronik_file *file = NULL;
    if (io->disk_ops->open(io->disk, path, OPEN_FLAGS, NULL, &file) != 0) return NULL;
    if (cnk_disk_may_overwrite(io->disk_ops, file)) return file;

    io->disk_ops->close(io->disk, file);
    return NULL;
}

/* ---- the list; wal->mutex held ---- */

static bool is_retired(const cnk_wal *wal, const cnk_wal_old_file *old) {
    return cnk_wal_files_is_retired(wal, old->number);
}

static uint64_t bytes_max(const cnk_wal *wal) {
    const bool takes_none = cnk_wal_is_full(wal) || atomic_load(&wal->shutdown) || atomic_load(&wal->fenced);
    return takes_none ? 0 : wal->reuse->bytes_max;
}

static cnk_wal_old_file pop(cnk_wal_reuse *r) {
    CNK_ASSERT(r->count > 0 && r->bytes >= r->files[0].bytes);
    const cnk_wal_old_file old = r->files[0];

    memmove(r->files, r->files + 1, --r->count * sizeof old);
    r->bytes -= old.bytes;
    return old;
}

uint64_t cnk_wal_reuse_bytes(const cnk_wal *wal) { return wal->reuse->bytes; }
void cnk_wal_reuse_settled(cnk_wal *wal) { wal->reuse->is_leaving = false; }

uint64_t cnk_wal_reuse_retired(const cnk_wal *wal) {
    const cnk_wal_reuse *r = wal->reuse;
    uint64_t count = (uint64_t)r->is_arriving + r->is_leaving;

    for (size_t i = 0; i < r->count; i++) count += is_retired(wal, &r->files[i]);
    return count;
}

/* An erasure retires all files that wait, so the retired ones come first. */
bool cnk_wal_reuse_drop_is_due(const cnk_wal *wal) {
    const cnk_wal_reuse *r = wal->reuse;
    if (r->count == 0) return false;

    return r->bytes > bytes_max(wal) || is_retired(wal, r->files) || cnk_wal_now_ns(wal) >= r->files[0].until_ns;
}

/* ---- arriving ---- */

void cnk_wal_reuse_limit(cnk_wal *wal, uint64_t bytes) {
    pthread_mutex_lock(&wal->mutex);
    wal->reuse->bytes_max = bytes;
    if (cnk_wal_reuse_drop_is_due(wal)) cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);
}

static bool describe(const cnk_wal *wal, const char *path, cnk_wal_old_file *ret_old) {
    const chronik_io *io = wal->io;
    chronik_file *file = open_alone(wal, path);
    uint8_t *page = file ? cnk_pages_alloc(CNK_WAL_ALIGN) : NULL;
    cnk_wal_file_header header = {0};

    const bool is_sound = page && io->disk_ops->size_get(io->disk, file, NULL, &ret_old->bytes) == 0 &&
                          io->disk_ops->read(io->disk, file, page, CNK_WAL_ALIGN, 0, NULL) == CNK_WAL_ALIGN &&
                          cnk_wal_file_header_get(page, &header) == 0;
    ret_old->number = header.number;
    ret_old->until_ns = cnk_wal_now_ns(wal) + WAIT_NS_MAX;

    cnk_pages_free(page, CNK_WAL_ALIGN);
    io->disk_ops->close(io->disk, file);
    return is_sound;
}

bool cnk_wal_reuse_offer(cnk_wal *wal, const char *path, char *to) {
    cnk_wal_reuse *r = wal->reuse;
    cnk_wal_old_file old = {.path = to};
    if (wal->io->disk_ops != &cnk_posix_disk_ops || !describe(wal, path, &old)) return false;

    pthread_mutex_lock(&wal->mutex);
    CNK_ASSERT(!r->is_arriving);
    const bool fits = r->count < CNK_WAL_OLD_FILES_MAX && r->bytes + old.bytes <= bytes_max(wal);
    const bool is_wanted = r->is_arriving =
        fits && old.number < cnk_wal_files_next_number(wal) && !is_retired(wal, &old);
    pthread_mutex_unlock(&wal->mutex);
    if (!is_wanted) return false;

    const bool is_moved = wal->io->disk_ops->rename(wal->io->disk, path, to, NULL) == 0;
    if (!is_moved) (void)wal->io->disk_ops->unlink(wal->io->disk, to, NULL); /* it may have happened all the same */

    pthread_mutex_lock(&wal->mutex);
    r->is_arriving = false;
    if (is_moved) {
        r->files[r->count++] = old;
        r->bytes += old.bytes;
    }
    pthread_mutex_unlock(&wal->mutex);
    return is_moved;
}

/* ---- leaving; the background job ---- */

void cnk_wal_reuse_drop_step(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const char *path = wal->reuse->files[0].path;
    pthread_mutex_unlock(&wal->mutex);

    (void)wal->io->disk_ops->unlink(wal->io->disk, path, NULL); /* an erasure fsyncs the directory itself */

    pthread_mutex_lock(&wal->mutex);
    cnk_free(pop(wal->reuse).path);
    pthread_mutex_unlock(&wal->mutex);
}

static bool clear(const cnk_wal *wal, chronik_file *file, uint64_t bytes) {
    const chronik_io *io = wal->io;
    const struct iovec zeros = {cnk_pages_alloc(FRONT_BYTES), FRONT_BYTES};

    const bool is_cleared = zeros.iov_base && io->disk_ops->truncate(io->disk, file, bytes, NULL) == 0 &&
                            io->disk_ops->write(io->disk, file, &zeros, 1, 0, NULL) == 0;
    cnk_pages_free(zeros.iov_base, FRONT_BYTES);
    return is_cleared;
}

chronik_file *cnk_wal_reuse_take(cnk_wal *wal, const char *to, uint64_t wanted_bytes, uint64_t *ret_bytes) {
    const chronik_io *io = wal->io;
    cnk_wal_reuse *r = wal->reuse;

    pthread_mutex_lock(&wal->mutex);
    const bool takes = r->is_leaving = r->count > 0 && !is_retired(wal, r->files);
    const cnk_wal_old_file old = takes ? pop(r) : (cnk_wal_old_file){0};
    pthread_mutex_unlock(&wal->mutex);
    if (!takes) return NULL;

    const uint64_t bytes = old.bytes < wanted_bytes ? old.bytes / CNK_WAL_ALIGN * CNK_WAL_ALIGN : wanted_bytes;
    const bool is_moved = io->disk_ops->rename(io->disk, old.path, to, NULL) == 0;
    if (!is_moved) (void)io->disk_ops->unlink(io->disk, old.path, NULL);
    cnk_free(old.path);

    chronik_file *file = is_moved ? open_alone(wal, to) : NULL;
    if (file && clear(wal, file, bytes)) {
        *ret_bytes = bytes;
        return file;
    }

    io->disk_ops->close(io->disk, file);
    return NULL;
}
