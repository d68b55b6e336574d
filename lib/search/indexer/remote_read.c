/* Fetches the pieces of a split that one lookup needs from the object store. Each round reads all pieces at once that the earlier rounds
 * have named, so the number of words does not add to the waiting:
 *
 *     the directory, unless the cache or the disk has it ─► blocks of the dictionary ─► lists and columns ─► the search in memory
 *
 * The columns of a large split may exceed a round. Then the split is searched in windows of offsets, from the newest back.
 *
 * Owner: shard 0's thread, or the lookup's job during a find. A read belongs to its own job; that of the directory has the reader, too. */
#include "search/indexer/remote_read.h"

#include "platform/base/mem.h"
#include "search/indexer/cache.h"
#include "search/indexer/files.h"

enum { ROUND_PIECES_MAX = 64 };

typedef struct remote_read {
    chronik_job job;
    struct remote_read *next; /* of the same split */
    cnk_list link;            /* index_remote.lacking, then cnk_indexer.reads.waiting */
    index_remote *of;
    cnk_split_piece at;
    uint8_t *bytes; /* NULL: not here */
    bool asked;     /* the store */
    bool needed;    /* for the window at hand */
    int error;
} remote_read;

typedef struct remote_round {
    cnk_split_piece pieces[ROUND_PIECES_MAX]; /* that are lacking */
    size_t count;
    uint64_t bytes;
} remote_round;

struct index_remote {
    cnk_indexer *index;
    index_use *use;
    const atomic_bool *canceled;
    bool on_disk;       /* the directory may have a file */
    int64_t from;       /* of the window at hand */
    bool ready;         /* all its pieces are here */
    bool without_taker; /* its columns are too large */
    remote_read *reads;
    cnk_list lacking;
    size_t running;
    index_remote_bytes bytes;
    int error;
    void (*done)(void *arg);
    void *arg;
};

/* ---- reads -------------------------------------------------------------------------------------------------------------- */

static int get(remote_read *r) {
    const cnk_store *store = &r->of->index->rt->store_to_read;
    chronik_error err = CHRONIK_ERROR_INIT;
    const size_t len = (size_t)r->at.len;
    r->asked = true;
    const int64_t got = store->ops->get(store->self, r->of->use->split->key, r->at.pos, r->bytes, len, &err, NULL);
    return got == (int64_t)len ? 0 : got == CHRONIK_EIO ? CHRONIK_EAGAIN : got < 0 ? (int)got : CHRONIK_ECORRUPT;
}

static int get_directory(remote_read *r) {
    const index_remote *remote = r->of;
    const index_split *split = remote->use->split;
    index_reader *reader = &remote->use->reader;
    if (!remote->on_disk || cnk_indexer_directory_load(remote->index, split, r->bytes, &reader->directory)) {
        int rc = get(r);
        if (!rc) rc = cnk_indexer_directory(split, r->bytes, &reader->directory);
        if (rc) return rc;
        if (remote->on_disk) cnk_indexer_directory_save(remote->index, split, r->bytes);
    }
    reader->tail = r->bytes;
    r->bytes = NULL;
    return 0;
}

static int64_t read_step(chronik_job *job) {
    remote_read *r = CNK_CONTAINER(job, remote_read, job);
    r->bytes = atomic_load(r->of->canceled) ? NULL : cnk_malloc((size_t)r->at.len);
    r->error = !r->bytes ? CHRONIK_ECANCELED : r->of->use->reader.tail ? get(r) : get_directory(r);
    return CHRONIK_JOB_DONE;
}

static void pump(cnk_indexer *x) {
    const chronik_io *io = x->rt->io;
    for (cnk_list *l; x->reads.running < x->reads.running_max && (l = cnk_list_pop_front(&x->reads.waiting));) {
        x->reads.running++;
        io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &CNK_CONTAINER(l, remote_read, link)->job);
    }
}

static void read_done(chronik_job *job) {
    const remote_read *r = CNK_CONTAINER(job, remote_read, job);
    index_remote *remote = r->of;
    cnk_indexer *x = remote->index;
    if (!remote->error) remote->error = r->error;
    cnk_counter_add(&x->store_reads, r->asked);
    if (r->asked && !r->error) cnk_counter_add(&x->store_read_bytes, r->at.len);
    x->reads.running--;
    pump(x);
    if (--remote->running == 0) remote->done(remote->arg);
}

void cnk_indexer_remote_fetch(index_remote *remote, void (*done)(void *arg), void *arg) {
    cnk_indexer *x = remote->index;
    remote->done = done;
    remote->arg = arg;
    remote->on_disk = remote->bytes.for_directory && cnk_indexer_cache_on_disk(x, remote->use->split);
    remote->bytes = (index_remote_bytes){.held = remote->bytes.held + remote->bytes.lacking};
    for (cnk_list *l; (l = cnk_list_pop_front(&remote->lacking)); remote->running++) {
        CNK_CONTAINER(l, remote_read, link)->job =
            (chronik_job){.loop = cnk_indexer_loop(x), .step = read_step, .done = read_done};
        cnk_list_push_back(&x->reads.waiting, l);
    }
    pump(x);
}

/* ---- in the lookup's job ---------------------------------------------------------------------------------------------------- */

static const remote_read *read_with(const index_remote *remote, cnk_split_piece piece) {
    remote_read *r = remote->reads;
    while (r && !(r->bytes && cnk_split_piece_has(r->at, piece))) r = r->next;
    if (r) r->needed = true;
    return r;
}

static int read_piece(void *arg, uint64_t pos, void *to, size_t len) {
    const remote_read *r = read_with(arg, (cnk_split_piece){pos, len});
    if (r) memcpy(to, r->bytes + (pos - r->at.pos), len);
    return r ? 0 : CHRONIK_EAGAIN;
}

static int want(index_remote *remote, cnk_split_piece at) {
    remote_read *r = cnk_malloc(sizeof *r);
    if (!r) return CHRONIK_ENOMEM;
    *r = (remote_read){.next = remote->reads, .of = remote, .at = at, .needed = !remote->bytes.for_directory};
    remote->reads = r;
    remote->bytes.lacking += at.len;
    cnk_list_push_back(&remote->lacking, &r->link);
    return 0;
}

static void drop_unneeded(index_remote *remote) {
    for (remote_read **at = &remote->reads, *r; (r = *at);) {
        if (r->needed) {
            at = &r->next;
            continue;
        }
        *at = r->next;
        remote->bytes.held -= r->at.len;
        cnk_free(r->bytes);
        cnk_free(r);
    }
}

static int round_of(index_remote *remote, const cnk_split_question *question, remote_round *ret) {
    size_t count = 0;
    const int rc = cnk_split_wants(&remote->use->reader.directory, question, read_piece, remote, ret->pieces,
                                   ROUND_PIECES_MAX, &count);
    ret->bytes = ret->count = 0;
    for (size_t i = 0; !rc && i < count; i++) {
        if (read_with(remote, ret->pieces[i])) continue;
        ret->bytes += ret->pieces[i].len;
        ret->pieces[ret->count++] = ret->pieces[i];
    }
    return rc;
}

/* Halves the question's offsets while that saves a quarter of the bytes. It saves none of a word's list. */
static int round_fit(index_remote *remote, cnk_split_question *question, uint64_t bytes, remote_round *ret) {
    int rc = round_of(remote, question, ret);
    while (!rc && ret->bytes > bytes) {
        cnk_split_question half = *question;
        remote_round round;
        half.within.from += (half.within.to - half.within.from) / 2;
        rc = round_of(remote, &half, &round);
        if (round.bytes > ret->bytes / 4 * 3) break;
        *question = half;
        *ret = round;
    }
    return rc;
}

/* Notes the next round's pieces, and narrows the question to them. */
static int plan(index_remote *remote, cnk_split_question *question, uint64_t round_bytes) {
    remote_round round;
    int rc = round_fit(remote, question, round_bytes, &round);
    if (!rc && round.bytes > INDEX_REMOTE_BYTES && question->taker) {
        remote->without_taker = true;
        question->taker = NULL;
        rc = round_fit(remote, question, round_bytes, &round);
    }
    drop_unneeded(remote);
    if (!rc && remote->bytes.held + round.bytes > INDEX_REMOTE_BYTES) rc = CHRONIK_ETOOLARGE;
    for (size_t i = 0; !rc && i < round.count; i++) rc = want(remote, round.pieces[i]);
    remote->from = question->within.from;
    remote->ready = !rc && round.count == 0;
    return rc;
}

static void window_end(index_remote *remote) {
    for (remote_read *r = remote->reads; r; r = r->next) r->needed = false;
    remote->from = 0;
    remote->ready = false;
}

int cnk_indexer_remote_find(index_remote *remote, cnk_split_question question, uint64_t round_bytes,
                            cnk_split_answer *answer) {
    const index_split *split = remote->use->split;
    if (remote->error) return remote->error;
    answer->below = question.within.to;
    remote->bytes.for_directory = !remote->use->reader.tail;
    if (remote->bytes.for_directory) return want(remote, (cnk_split_piece){split->bytes - split->tail, split->tail});
    if (question.within.to <= remote->from) window_end(remote);
    if (question.within.from < remote->from) question.within.from = remote->from;
    if (remote->without_taker) question.taker = NULL;
    const int rc = remote->ready ? 0 : plan(remote, &question, round_bytes);
    if (rc || !remote->ready) return rc;
    return cnk_split_find(&remote->use->reader.directory, &question, read_piece, remote, answer);
}

/* ---- its life ------------------------------------------------------------------------------------------------------------- */

index_remote *cnk_indexer_remote_new(cnk_indexer *x, index_use *use, const atomic_bool *canceled) {
    index_remote *remote = cnk_malloc(sizeof *remote);
    if (!remote) return NULL;
    *remote = (index_remote){.index = x, .use = use, .canceled = canceled};
    cnk_list_init(&remote->lacking);
    return remote;
}

index_remote_bytes cnk_indexer_remote_bytes(const index_remote *remote) {
    return remote ? remote->bytes : (index_remote_bytes){0};
}

void cnk_indexer_remote_free(index_remote *remote) {
    if (!remote) return;
    window_end(remote);
    drop_unneeded(remote);
    cnk_free(remote);
}
