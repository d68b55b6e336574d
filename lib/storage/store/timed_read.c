/* Gives the reads of a directory store a timeout, as those of a bucket have.
 *
 * Nothing interrupts a read of a network mount whose server is away. So a thread of its own reads, into its own buffer, and the
 * caller may abandon it. Writes have no timeout: one that ended late could replace a newer object.
 *
 * The objects must not change, since a long read opens its object once for each piece. Any thread. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "platform/io/stalls.h"
#include "platform/io/threads.h"
#include "storage/store/internal.h"

enum { PIECE_BYTES = 1 << 20, ABANDONED_MAX = 16, WAIT_MS = 500, STACK_BYTES = 256 << 10 };

typedef struct timed {
    cnk_store inner;
    uint32_t timeout_ms;
    const atomic_bool *given_up;
    atomic_uint refs; /* the owner, and each abandoned read */
} timed;

typedef struct timed_read {
    timed *store;
    char key[CNK_STORE_KEY_MAX + 1];
    uint64_t pos, length;
    size_t len;
    chronik_error why;

    pthread_mutex_t mutex; /* for the rest */
    cnk_bell ended;
    uint8_t *to;
    int64_t result; /* the bytes so far, or an error */
    bool has_ended, is_abandoned;
    uint8_t piece[];
} timed_read;

static void unref(void *self) {
    timed *t = self;
    if (atomic_fetch_sub(&t->refs, 1) != 1) return;

    cnk_store_close(&t->inner);
    cnk_free(t);
}

static void read_free(timed_read *r) {
    cnk_bell_free(&r->ended);
    pthread_mutex_destroy(&r->mutex);
    cnk_free(r);
}

static void *read_pieces(void *arg) {
    timed_read *r = arg;
    const cnk_store *inner = &r->store->inner;
    bool is_abandoned = false;

    while (!r->has_ended && !is_abandoned) {
        const size_t done = (size_t)r->result, wanted = r->len - done < PIECE_BYTES ? r->len - done : PIECE_BYTES;
        const int64_t got = inner->ops->get(inner->self, r->key, r->pos + done, r->piece, wanted, &r->why, &r->length);

        pthread_mutex_lock(&r->mutex);
        is_abandoned = r->is_abandoned;
        if (got > 0 && !is_abandoned) memcpy(r->to + done, r->piece, (size_t)got);
        r->result = got < 0 ? got : r->result + got;
        r->has_ended = got < (int64_t)wanted || done + wanted == r->len;
        if (r->has_ended) cnk_bell_ring(&r->ended);
        pthread_mutex_unlock(&r->mutex);
    }

    if (is_abandoned) {
        unref(r->store);
        read_free(r);
    }
    return NULL;
}

/* Returns false if it has abandoned the read to its thread. Waits are counted, so a pause of the process causes no timeout. */
static bool await(timed *t, timed_read *r) {
    pthread_mutex_lock(&r->mutex);
    for (uint32_t idle_ms = 0; !r->has_ended && idle_ms < t->timeout_ms;) {
        const int64_t before = r->result;
        cnk_bell_wait(&r->ended, &r->mutex, cnk_posix_now_ns() + WAIT_MS * UINT64_C(1000000));

        idle_ms = r->result == before ? idle_ms + WAIT_MS : 0;
        if (idle_ms == 0) cnk_job_progress();
        if (idle_ms > WAIT_MS && t->given_up && atomic_load(t->given_up)) break;
    }

    const bool has_ended = r->has_ended;
    r->is_abandoned = !has_ended;
    if (!has_ended) atomic_fetch_add(&t->refs, 1);
    pthread_mutex_unlock(&r->mutex);
    return has_ended;
}

static int no_response(const char *key, chronik_error *err) {
    return cnk_error(err, CHRONIK_EAGAIN, 0, "%s: the object store's directory does not respond", key);
}

static int64_t timed_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                         uint64_t *ret_length) {
    timed *t = self;
    pthread_t thread;
    const int rc = cnk_store_key_check(key, err);
    if (rc) return rc;
    if (atomic_load(&t->refs) > ABANDONED_MAX) return no_response(key, err);

    timed_read *r = cnk_malloc(sizeof *r + (len < PIECE_BYTES ? len : PIECE_BYTES));
    if (r) *r = (timed_read){.store = t, .pos = pos, .len = len, .why = CHRONIK_ERROR_INIT, .to = buf};
    if (!r || cnk_bell_init(&r->ended)) {
        cnk_free(r);
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    pthread_mutex_init(&r->mutex, NULL);
    snprintf(r->key, sizeof r->key, "%s", key);

    if (!cnk_thread_start(&thread, STACK_BYTES, read_pieces, r)) {
        (void)read_pieces(r);
    } else if (await(t, r)) {
        pthread_join(thread, NULL);
    } else {
        pthread_detach(thread);
        return no_response(key, err);
    }

    const int64_t result = r->result;
    if (result < 0) (void)cnk_error_because(err, (int)result, &r->why);
    if (result >= 0 && ret_length) *ret_length = r->length;
    read_free(r);
    return result;
}

static int timed_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    const cnk_store *inner = &((timed *)self)->inner;
    return inner->ops->put(inner->self, key, body, only_new, err);
}

static int timed_list(void *self, const char *prefix, const char *after,
                      int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    const cnk_store *inner = &((timed *)self)->inner;
    return inner->ops->list(inner->self, prefix, after, each, arg, err);
}

static int timed_remove(void *self, const char *key, chronik_error *err) {
    const cnk_store *inner = &((timed *)self)->inner;
    return inner->ops->remove(inner->self, key, err);
}

int cnk_store_time_reads(cnk_store *store, const cnk_store_options *options, chronik_error *err) {
    static const chronik_store_ops ops = {sizeof ops, timed_put, timed_get, timed_list, timed_remove};
    timed *t = cnk_malloc(sizeof *t);
    if (!t) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    *t = (timed){*store, options->timeout_ms, options->given_up, 1};
    *store = (cnk_store){&ops, t, unref};
    return 0;
}
