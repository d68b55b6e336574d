/* A store whose uploads keep to a rate, all of them together. It wraps another one.
 *
 * A body is read as it is sent. So each read waits for its turn, and the bytes leave evenly. Only CNK_PACE_UPLOADS bodies are under way
 * at once: each then has a known share of the rate, which the time limits of requests allow for.
 *
 * Any thread. */
#include <pthread.h>
#include <time.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "platform/io/stalls.h"
#include "storage/store/internal.h"

enum { SMALL_BYTES = 4096 /* such objects never wait */, STEP_NS = 20000000 };
#define SAVED_NS UINT64_C(20000000) /* unused time that may be made up for: sleeps take longer than asked */

typedef struct paced {
    cnk_store inner;
    uint64_t bytes_per_s;
    const atomic_bool *given_up;
    pthread_mutex_t mutex;
    uint64_t next_ns; /* when all bytes so far are paid for */
    uint32_t uploads; /* under way */
    cnk_list waiting; /* for their beginning, in order */
} paced;

typedef struct paced_body {
    paced *p;
    const chronik_store_body *inner;
    cnk_list node;
} paced_body;

/* False: nobody waits for the store any more. */
static bool sleep_until(const paced *p, uint64_t until_ns) {
    for (uint64_t now; !(p->given_up && atomic_load(p->given_up));) {
        if ((now = cnk_posix_now_ns()) >= until_ns) return true;
        cnk_job_progress();
        nanosleep(&(struct timespec){0, until_ns - now < STEP_NS ? (long)(until_ns - now) : STEP_NS}, NULL);
    }
    return false;
}

static int read_paced(void *arg, uint64_t pos, void *buf, size_t len) {
    const paced_body *b = arg;
    paced *p = b->p;
    const uint64_t now = cnk_posix_now_ns();
    CNK_ASSERT(pthread_mutex_lock(&p->mutex) == 0);
    if (p->next_ns + SAVED_NS < now) p->next_ns = now - SAVED_NS;
    const uint64_t turn_ns = p->next_ns += (uint64_t)len * 1000000000 / p->bytes_per_s;
    pthread_mutex_unlock(&p->mutex);
    return sleep_until(p, turn_ns) ? b->inner->read(b->inner->arg, pos, buf, len) : CHRONIK_EAGAIN;
}

const chronik_store_body *cnk_pace_unpaced(const chronik_store_body *body) {
    return body->read == read_paced ? ((const paced_body *)body->arg)->inner : body;
}

static bool begin(paced *p, paced_body *b) {
    bool wanted = true;
    CNK_ASSERT(pthread_mutex_lock(&p->mutex) == 0);
    cnk_list_push_back(&p->waiting, &b->node);
    while (wanted && (p->uploads == CNK_PACE_UPLOADS || p->waiting.next != &b->node)) {
        pthread_mutex_unlock(&p->mutex);
        wanted = sleep_until(p, cnk_posix_now_ns() + STEP_NS);
        CNK_ASSERT(pthread_mutex_lock(&p->mutex) == 0);
    }
    cnk_list_remove(&b->node);
    p->uploads += wanted;
    pthread_mutex_unlock(&p->mutex);
    return wanted;
}

static int paced_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    paced *p = self;
    paced_body b = {.p = p, .inner = body};
    const chronik_store_body slow = {sizeof slow, body->length, body->crc32c, read_paced, &b};
    if (body->length < SMALL_BYTES) return p->inner.ops->put(p->inner.self, key, body, only_new, err);
    if (!begin(p, &b)) return cnk_error(err, CHRONIK_EAGAIN, 0, "%s: the upload is given up", key);
    const int rc = p->inner.ops->put(p->inner.self, key, &slow, only_new, err);
    CNK_ASSERT(pthread_mutex_lock(&p->mutex) == 0);
    p->uploads--;
    pthread_mutex_unlock(&p->mutex);
    return rc;
}

static int64_t paced_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                         uint64_t *ret_length) {
    const cnk_store *inner = &((const paced *)self)->inner;
    return inner->ops->get(inner->self, key, pos, buf, len, err, ret_length);
}

static int paced_list(void *self, const char *prefix, const char *after,
                      int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    const cnk_store *inner = &((const paced *)self)->inner;
    return inner->ops->list(inner->self, prefix, after, each, arg, err);
}

static int paced_remove(void *self, const char *key, chronik_error *err) {
    const cnk_store *inner = &((const paced *)self)->inner;
    return inner->ops->remove(inner->self, key, err);
}

static void paced_free(void *self) {
    paced *p = self;
    p->inner.free(p->inner.self);
    pthread_mutex_destroy(&p->mutex);
    cnk_free(p);
}

int cnk_pace(cnk_store *store, const cnk_store_options *options, chronik_error *err) {
    static const chronik_store_ops ops = {sizeof ops, paced_put, paced_get, paced_list, paced_remove};
    paced *p = cnk_calloc(1, sizeof *p);
    if (!p) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    *p = (paced){.inner = *store, .bytes_per_s = options->upload_bytes_per_s, .given_up = options->given_up};
    cnk_list_init(&p->waiting);
    CNK_ASSERT(pthread_mutex_init(&p->mutex, NULL) == 0);
    *store = (cnk_store){.ops = &ops, .self = p, .free = paced_free};
    return 0;
}

const cnk_store *cnk_pace_inner(const cnk_store *store) {
    return store->free == paced_free ? &((const paced *)store->self)->inner : store;
}
