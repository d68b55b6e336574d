/* The files of the index, in `index/` of the data directory: NUMBER.split, in 16 hexadecimal digits.
 * Of a split that only the store has, such a file may hold the directory alone. The next start deletes it, as it does any file that is cut.
 *
 * Write order: NUMBER.new → its bytes → renamed. Nothing is synced, and no checkpoint knows of it. Crash rule: a file may be missing, short or
 * damaged at any time; then it is deleted, and its records are scanned. */
#include "search/indexer/files.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/mem.h"
#include "search/indexer/coverage.h"
#include "search/indexer/indexer.h"
#include "search/indexer/jobs.h"
#include "platform/io/stalls.h"

/* The caller frees it; NULL: no memory. */
static char *name_of(const cnk_indexer *x, uint64_t number, const char *ending) {
    const size_t size = strlen(x->dir) + INDEX_NAME_BYTES;
    char *name = cnk_malloc(size);
    if (name) snprintf(name, size, "%s/%016llx%s", x->dir, (unsigned long long)number, ending);
    return name;
}

/* ---- at the start ------------------------------------------------------------------------------------------------------- */

static int on_name(void *arg, const char *name) {
    cnk_indexer *x = arg;
    char *end;
    const uint64_t number = strtoull(name, &end, 16);
    void *items = x->numbers;
    size_t capacity = x->number_count; /* as large as it was made: grows by doubling at powers of two */
    if (end != name + 16 || (strcmp(end, ".split") != 0 && strcmp(end, ".new") != 0)) return 0;
    if (number >= x->next_number) x->next_number = number + 1;
    if ((capacity & (capacity - 1)) == 0) {
        items = cnk_realloc(items, (capacity ? capacity * 2 : 1) * sizeof *x->numbers);
        if (!items) return CHRONIK_ENOMEM;
        x->numbers = items;
    }
    x->numbers[x->number_count++] = number;
    return 0;
}

void cnk_indexer_list(cnk_indexer *x) {
    const chronik_io *io = x->rt->io;
    (void)io->disk_ops->list(io->disk, x->dir, on_name, x, NULL);
}

/* Its directory; NULL: it is none that can be used. */
static index_split *read_found(const cnk_indexer *x, uint64_t number) {
    const chronik_io *io = x->rt->io;
    chronik_file *file = NULL;
    index_split *split = NULL;
    uint8_t trailer[CNK_SPLIT_TRAILER_BYTES], *tail = NULL;
    uint64_t size = 0;
    cnk_split found;
    char *name = name_of(x, number, ".split");
    if (!name || io->disk_ops->open(io->disk, name, CHRONIK_OPEN_READ, NULL, &file)) goto out;
    if (io->disk_ops->size_get(io->disk, file, NULL, &size) || size < sizeof trailer) goto out;
    if (io->disk_ops->read(io->disk, file, trailer, sizeof trailer, size - sizeof trailer, NULL) != sizeof trailer)
        goto out;
    const uint32_t len = cnk_split_tail(trailer, size);
    tail = len ? cnk_malloc(len) : NULL;
    if (!tail || io->disk_ops->read(io->disk, file, tail, len, size - len, NULL) != (int64_t)len) goto out;
    if (cnk_split_open(tail, len, size, &found)) goto out;
    split = cnk_calloc(1, sizeof *split);
    if (split)
        *split = (index_split){.local = true,
                               .outdated = found.version < CNK_SPLIT_VERSION,
                               .number = number,
                               .bytes = size,
                               .tail = len,
                               .place = found.place};
out:
    io->disk_ops->close(io->disk, file);
    cnk_free(tail);
    cnk_free(name);
    return split;
}

static void remove_file(const cnk_indexer *x, uint64_t number) {
    static const char *const endings[] = {".split", ".new"};
    for (int i = 0; i < 2; i++) {
        char *name = name_of(x, number, endings[i]);
        if (name) (void)x->rt->io->disk_ops->unlink(x->rt->io->disk, name, NULL);
        cnk_free(name);
    }
}

/* One at a time: the next step of the job has the next. */
static int64_t read_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    if (x->number_count == 0 || atomic_load(&x->stopped)) return CHRONIK_JOB_DONE;
    const uint64_t number = x->numbers[--x->number_count];
    index_split *split = read_found(x, number);
    x->disk.used += split ? split->bytes : 0;
    if (split)
        cnk_list_push_back(&x->handed, &split->link);
    else
        remove_file(x, number);
    return 0;
}

void cnk_indexer_read_found(cnk_indexer *x, void (*then)(cnk_indexer *x)) {
    cnk_indexer_job(x, CHRONIK_LANE_BACKGROUND, read_step, then);
}

/* ---- reading ------------------------------------------------------------------------------------------------------------ */

int cnk_indexer_directory(const index_split *split, const uint8_t *tail, cnk_split *ret) {
    const int rc = cnk_split_open(tail, split->tail, split->bytes, ret);
    return rc ? rc : cnk_indexer_places_equal(&ret->place, &split->place) ? 0 : CHRONIK_ECORRUPT;
}

int cnk_indexer_read(void *reader, uint64_t pos, void *to, size_t len) {
    const index_reader *r = reader;

    const bool was_watched = cnk_job_watch(true);
    const int64_t n = r->io->disk_ops->read(r->io->disk, r->file, to, len, pos, NULL);
    cnk_job_watch(was_watched);

    return n == (int64_t)len ? 0 : n < 0 ? (int)n : CHRONIK_ECORRUPT;
}

int cnk_indexer_file_open(const cnk_indexer *x, const index_split *split, index_reader *r) {
    char *name = name_of(x, split->number, ".split");
    r->io = x->rt->io;
    const int rc = name ? r->io->disk_ops->open(r->io->disk, name, CHRONIK_OPEN_READ, NULL, &r->file) : CHRONIK_ENOMEM;
    cnk_free(name);
    return rc;
}

int cnk_indexer_reader_open(const cnk_indexer *x, const index_split *split, index_reader *r) {
    int rc = r->file ? 0 : cnk_indexer_file_open(x, split, r);
    if (rc || r->tail) return rc;
    uint8_t *tail = cnk_malloc(split->tail);
    rc = tail ? cnk_indexer_read(r, split->bytes - split->tail, tail, split->tail) : CHRONIK_ENOMEM;
    if (!rc) rc = cnk_indexer_directory(split, tail, &r->directory);
    if (rc)
        cnk_free(tail);
    else
        r->tail = tail;
    return rc;
}

int cnk_indexer_directory_load(const cnk_indexer *x, const index_split *split, uint8_t *tail, cnk_split *ret) {
    index_reader r = {0};
    int rc = cnk_indexer_file_open(x, split, &r);
    if (!rc) rc = cnk_indexer_read(&r, 0, tail, split->tail);
    cnk_indexer_reader_close(&r);
    return rc ? rc : cnk_indexer_directory(split, tail, ret);
}

void cnk_indexer_reader_close(index_reader *r) {
    if (r->file) r->io->disk_ops->close(r->io->disk, r->file);
    cnk_free(r->tail);
}

int cnk_indexer_blame(index_split *split, int error) {
    if (error == CHRONIK_ECORRUPT || error == CHRONIK_ENOTFOUND || error == CHRONIK_EIO ||
        error == CHRONIK_EUNSUPPORTED)
        atomic_store(&split->damaged, true);
    return error;
}

/* ---- deleting ----------------------------------------------------------------------------------------------------------- */

static int64_t delete_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    cnk_list *first = cnk_list_pop_front(&x->handed);
    if (!first) return CHRONIK_JOB_DONE;
    index_split *split = CNK_CONTAINER(first, index_split, link);
    if (split->local || split->directory_here) remove_file(x, split->number);
    if (split->local) x->disk.used -= split->bytes;
    cnk_indexer_split_free(split);
    return 0;
}

void cnk_indexer_delete_dead(cnk_indexer *x, void (*then)(cnk_indexer *x)) {
    cnk_list_move(&x->dead, &x->handed);
    cnk_indexer_job(x, CHRONIK_LANE_BACKGROUND, delete_step, then);
}

/* ---- writing ------------------------------------------------------------------------------------------------------------ */

int cnk_indexer_create(cnk_indexer *x, uint64_t number, chronik_file **ret_file) {
    const chronik_io *io = x->rt->io;
    char *name = name_of(x, number, ".new");
    int rc = name ? io->disk_ops->mkdir(io->disk, x->dir, NULL) : CHRONIK_ENOMEM;
    if (!rc || rc == CHRONIK_EEXIST)
        rc = io->disk_ops->open(io->disk, name, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE | CHRONIK_OPEN_PRIVATE, NULL,
                                ret_file);
    cnk_free(name);
    return rc;
}

int cnk_indexer_append(cnk_indexer *x, chronik_file *file, index_split *split, cnk_text bytes, bool last) {
    const chronik_io *io = x->rt->io;
    const struct iovec all = {(void *)(uintptr_t)bytes.p, bytes.len};
    const uint64_t pos = split->bytes;
    if (x->disk.full) return CHRONIK_ENOSPC;
    split->bytes += bytes.len;
    x->disk.used += bytes.len;
    if (last)
        split->tail = cnk_split_tail((const uint8_t *)bytes.p + bytes.len - CNK_SPLIT_TRAILER_BYTES, split->bytes);
    return io->disk_ops->write(io->disk, file, &all, 1, pos, NULL);
}

int cnk_indexer_publish(cnk_indexer *x, index_split *split, chronik_file *file, int error) {
    const chronik_io *io = x->rt->io;
    char *name = name_of(x, split->number, ".split"), *new = name_of(x, split->number, ".new");
    if (file) io->disk_ops->close(io->disk, file);
    if (!error) error = name && new ? io->disk_ops->rename(io->disk, new, name, NULL) : CHRONIK_ENOMEM;
    if (error) {
        remove_file(x, split->number);
        x->disk.used -= split->bytes;
    }
    split->local = !error;
    cnk_free(name);
    cnk_free(new);
    return error;
}

int cnk_indexer_write(cnk_indexer *x, index_split *split, cnk_text bytes) {
    chronik_file *file = NULL;
    int rc = cnk_indexer_create(x, split->number, &file);
    if (!rc) rc = cnk_indexer_append(x, file, split, bytes, true);
    return cnk_indexer_publish(x, split, file, rc);
}

/* Two searches may write the same bytes at once. At worst the file is missing then. */
void cnk_indexer_directory_save(cnk_indexer *x, const index_split *split, const uint8_t *tail) {
    index_split file = {.number = split->number};
    if (cnk_indexer_write(x, &file, (cnk_text){(const char *)tail, split->tail})) return;
    x->disk.used -= file.bytes; /* the cache counts it */
}
