/* Fetches what a search needs of splits that only the object store has. Many splits go through each step together, so the search waits for the
 * store twice, however many words it has:
 *
 *     up to FAR_SPLITS splits ─► their directories ─► the blocks of the query's terms and columns ─► lookup.c finds them in memory
 *
 * Owner: shard 0's thread; a read belongs to its job. Jobs of the search look at the result only while no wave is under way. */
#include "indexer/remote_read.h"

#include "base/mem.h"
#include "indexer/coverage.h"
#include "indexer/files.h"
#include "indexer/indexer.h"

enum {
    FAR_SPLITS = 32,      /* in one wave */
    FAR_KEPT = 128,       /* with those of earlier waves that have not been looked at */
    FAR_READS = 32,       /* at a time */
    FAR_PIECES = 64,      /* of one split; with more it is scanned */
    FAR_BYTES = 32 << 20, /* of one wave; as much again of earlier ones */
};

typedef struct far_split far_split;

typedef struct far_read {
    chronik_job job;
    cnk_list link; /* index_far.waiting */
    far_split *of;
    cnk_split_piece at;
    uint8_t *bytes;
    int error;
} far_read;

struct far_split {
    index_far *far;
    const index_look *look;
    const index_split *split;
    uint64_t bytes;
    int error;
    bool judges; /* its columns come, too */
    far_read tail, *pieces;
    size_t count;
    cnk_split directory;
};

struct index_far {
    cnk_indexer *index;
    const cnk_terms *terms;
    const atomic_bool *stopped;
    far_split *at[FAR_KEPT];
    size_t count, first; /* first: of the wave */
    uint64_t bytes;      /* of the wave */
    cnk_list waiting;
    size_t running;
    void (*then)(index_far *far); /* no read is left */
    void (*done)(void *arg);
    void *arg;
};

/* ---- reads -------------------------------------------------------------------------------------------------------------- */

static int64_t read_step(chronik_job *job) {
    far_read *r = CNK_CONTAINER(job, far_read, job);
    far_split *f = r->of;
    const cnk_store *store = &f->far->index->rt->store_to_read;
    chronik_error err = CHRONIK_ERROR_INIT;
    const size_t len = (size_t)r->at.len;
    r->bytes = cnk_malloc(len);
    const int64_t got = atomic_load(f->far->stopped) ? CHRONIK_ESHUTDOWN
                        : !r->bytes                  ? CHRONIK_ENOMEM
                                    : store->ops->get(store->self, f->split->key, r->at.pos, r->bytes, len, &err, NULL);
    r->error = got == (int64_t)len ? 0 : got == CHRONIK_EIO ? CHRONIK_EAGAIN : got < 0 ? (int)got : CHRONIK_ECORRUPT;
    if (!r->error && r == &f->tail) r->error = cnk_indexer_directory(f->split, r->bytes, &f->directory);
    return CHRONIK_JOB_DONE;
}

static void pump(index_far *far);

static void read_done(chronik_job *job) {
    far_read *r = CNK_CONTAINER(job, far_read, job);
    index_far *far = r->of->far;
    if (!r->of->error) r->of->error = r->error;
    cnk_counter_add(&far->index->store_reads, 1);
    if (!r->error) cnk_counter_add(&far->index->store_read_bytes, r->at.len);
    far->running--;
    pump(far);
}

static void pump(index_far *far) {
    const chronik_io *io = far->index->rt->io;
    for (cnk_list *l; far->running < FAR_READS && (l = cnk_list_pop_front(&far->waiting)); far->running++) {
        far_read *r = CNK_CONTAINER(l, far_read, link);
        r->job = (chronik_job){.loop = cnk_indexer_loop(far->index), .step = read_step, .done = read_done};
        io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &r->job);
    }
    if (far->running == 0) far->then(far);
}

static void want(far_split *f, far_read *r, cnk_split_piece at) {
    *r = (far_read){.of = f, .at = at};
    f->bytes += at.len;
    f->far->bytes += at.len;
    cnk_list_push_back(&f->far->waiting, &r->link);
}

static void split_free(far_split *f) {
    for (size_t i = 0; i < f->count; i++) cnk_free(f->pieces[i].bytes);
    cnk_free(f->pieces);
    cnk_free(f->tail.bytes);
    cnk_free(f);
}

/* ---- a wave --------------------------------------------------------------------------------------------------------------- */

static int pieces_of(const far_split *f, cnk_split_piece *pieces, size_t *ret_count, uint64_t *ret_bytes) {
    const int rc = cnk_split_wants(&f->directory, f->far->terms, f->judges, pieces, FAR_PIECES, ret_count);
    *ret_bytes = 0;
    for (size_t i = 0; !rc && i < *ret_count; i++) *ret_bytes += pieces[i].len;
    return *ret_bytes > FAR_BYTES ? CHRONIK_ETOOLARGE : rc;
}

/* False: the wave has no room for them. */
static bool want_blocks(far_split *f, bool first) {
    cnk_split_piece pieces[FAR_PIECES];
    size_t count = 0;
    uint64_t bytes = 0;
    if (f->error) return true;
    f->judges = f->split->place.offsets.from >= f->look->exact_from && cnk_split_pays(&f->directory, f->far->terms);
    f->error = pieces_of(f, pieces, &count, &bytes);
    if (f->error == CHRONIK_ETOOLARGE && f->judges) {
        f->judges = false;
        f->error = pieces_of(f, pieces, &count, &bytes);
    }
    if (f->error || count == 0) return true;
    if (!first && f->far->bytes + bytes > FAR_BYTES) return false;
    f->pieces = cnk_calloc(count, sizeof *f->pieces);
    if (!f->pieces) f->error = CHRONIK_ENOMEM;
    for (; f->pieces && f->count < count; f->count++) want(f, &f->pieces[f->count], pieces[f->count]);
    return true;
}

static void blocks_read(index_far *far) { far->done(far->arg); }

static void directories_read(index_far *far) {
    size_t kept = far->first;
    while (kept < far->count && want_blocks(far->at[kept], kept == far->first)) kept++;
    while (far->count > kept) split_free(far->at[--far->count]);
    far->then = blocks_read;
    pump(far);
}

static far_split *find(const index_far *far, const index_look *look, const index_split *split) {
    for (size_t i = 0; far && i < far->count; i++)
        if (far->at[i]->split == split && far->at[i]->look == look) return far->at[i];
    return NULL;
}

index_far *cnk_indexer_remote_new(cnk_indexer *x, const cnk_terms *terms, const atomic_bool *stopped) {
    index_far *far = cnk_calloc(1, sizeof *far);
    if (!far) return NULL;
    far->index = x;
    far->terms = terms;
    far->stopped = stopped;
    cnk_list_init(&far->waiting);
    return far;
}

void cnk_indexer_remote_begin(index_far *far) {
    size_t kept = 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < far->count; i++) {
        far_split *f = far->at[i];
        if (f->look->below <= f->split->place.offsets.from || kept == FAR_KEPT - FAR_SPLITS ||
            bytes + f->bytes > FAR_BYTES) {
            split_free(f);
            continue;
        }
        far->at[kept++] = f;
        bytes += f->bytes;
    }
    far->first = far->count = kept;
    far->bytes = 0;
}

bool cnk_indexer_remote_add(index_far *far, const index_look *look, int64_t floor) {
    for (size_t i = cnk_indexer_before(look->view, look->below); i-- > 0;) {
        const index_split *s = look->view->at[i];
        if (s->place.offsets.to <= floor) break;
        if (!cnk_indexer_is_remote(s) || find(far, look, s)) continue;
        if (far->count - far->first == FAR_SPLITS || (far->bytes > 0 && far->bytes + s->tail > FAR_BYTES)) return false;
        far_split *f = cnk_calloc(1, sizeof *f);
        if (!f) return false;
        *f = (far_split){.far = far, .look = look, .split = s};
        far->at[far->count++] = f;
        want(f, &f->tail, (cnk_split_piece){s->bytes - s->tail, s->tail});
    }
    return true;
}

bool cnk_indexer_remote_fetch(index_far *far, void (*done)(void *arg), void *arg) {
    if (far->count == far->first) return false;
    far->done = done;
    far->arg = arg;
    far->then = directories_read;
    pump(far);
    return true;
}

void cnk_indexer_remote_free(index_far *far) {
    for (size_t i = 0; far && i < far->count; i++) split_free(far->at[i]);
    cnk_free(far);
}

/* ---- what has come -------------------------------------------------------------------------------------------------------- */

static int read_piece(void *arg, uint64_t pos, void *to, size_t len) {
    const far_split *f = arg;
    for (const far_read *r = f->pieces; f->count > 0 && r < f->pieces + f->count; r++)
        if (cnk_split_piece_has(r->at, (cnk_split_piece){pos, len})) {
            memcpy(to, r->bytes + (pos - r->at.pos), len);
            return 0;
        }
    return CHRONIK_ECORRUPT;
}

bool cnk_indexer_remote_has(const index_far *far, const index_look *look, const index_split *split) {
    return find(far, look, split) != NULL;
}

int cnk_indexer_remote_find(const index_far *far, const index_look *look, const index_split *split,
                            const cnk_split_question *question, cnk_split_answer *answer) {
    far_split *f = find(far, look, split);
    if (f && f->error && INDEX_BUG(STORE_SILENT)) answer->below = question->within.from;
    if (f && f->error && INDEX_BUG(STORE_SILENT)) return 0;
    if (!f || f->error) return f ? f->error : CHRONIK_ENOMEM;
    cnk_split_question possible = *question;
    if (!f->judges) possible.taker = NULL;
    return cnk_split_find(&f->directory, &possible, read_piece, f, answer);
}
