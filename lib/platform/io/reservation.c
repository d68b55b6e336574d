/* See reservation.h. Requests begin in order. A later one overtakes only with memory that the oldest will not need, so small
 * requests pass a large one and do not starve it. A tenant over its share holds up nobody, and the reserve waits for nobody. */
#include "platform/io/reservation.h"

#include "platform/base/assert.h"

void cnk_memory_pool_init(cnk_memory_pool *pool, uint64_t limit, bool is_strict) {
    *pool = (cnk_memory_pool){.limit = limit, .is_strict = is_strict, .mutex = PTHREAD_MUTEX_INITIALIZER};
    cnk_list_init(&pool->queue);
}

void cnk_memory_pool_free(cnk_memory_pool *pool) { cnk_holdings_free(&pool->held); }

uint64_t cnk_reservation_max(const cnk_reservation *r) {
    return cnk_holder_is_tenant(r->holder) ? r->pool->limit / 2 : r->pool->limit;
}

/* ---- under the pool's mutex ----------------------------------------------------------------------------------------- */

static void account(cnk_reservation *r, uint64_t bytes) {
    cnk_memory_pool *pool = r->pool;
    CNK_ASSERT(pool->used >= r->bytes);

    pool->used += bytes - r->bytes;
    cnk_holdings_add(&pool->held, r->holder, (int64_t)bytes - (int64_t)r->bytes);
    if (r->overtakes) pool->overtaking_bytes += bytes - r->bytes;
    r->bytes = bytes;
    if (bytes == 0) r->overtakes = false;
}

/* These two judge the reservation at a size of `bytes`. */
static bool exceeds_share(const cnk_reservation *r, uint64_t bytes) {
    cnk_memory_pool *pool = r->pool;
    if (!cnk_holder_is_tenant(r->holder)) return false;

    const uint64_t own = cnk_holdings_of(&pool->held, r->holder);
    return cnk_holder_exceeds(r->holder, own - r->bytes, pool->used - r->bytes, bytes, pool->limit);
}

static bool has_reserve(const cnk_reservation *r, uint64_t bytes) {
    return cnk_holder_has_reserve(r->holder, r->pool->held.admins, bytes - r->bytes, r->pool->limit);
}

/* Returns the oldest request before `r` that waits only for free memory, or NULL. */
static const cnk_reservation *oldest_before(const cnk_reservation *r) {
    CNK_LIST_EACH (link, &r->pool->queue) {
        const cnk_reservation *other = CNK_CONTAINER(link, cnk_reservation, link);
        if (other == r) break;
        if (!exceeds_share(other, other->wanted_bytes)) return other;
    }
    return NULL;
}

/* Decides whether a request begins now, and reserves its bytes if so. */
static bool admit(cnk_reservation *r) {
    const cnk_memory_pool *pool = r->pool;
    if (has_reserve(r, r->wanted_bytes)) {
        account(r, r->wanted_bytes);
        return true;
    }

    r->is_over_share = exceeds_share(r, r->wanted_bytes);
    if (r->is_over_share || pool->used + r->wanted_bytes > pool->limit) return false;

    const cnk_reservation *oldest = oldest_before(r);
    if (oldest) {
        if (pool->overtaking_bytes + r->wanted_bytes + oldest->wanted_bytes > pool->limit) return false;
        r->overtakes = true;
    }

    account(r, r->wanted_bytes);
    return true;
}

static void dequeue(cnk_reservation *r, int error) {
    cnk_list_remove(&r->link);
    r->pool->waiting--;
    r->is_queued = false;
    r->error = error;
    r->loop->ops->post(r->loop->self, &r->post);
}

static void admit_queued(cnk_memory_pool *pool) {
    CNK_LIST_EACH (link, &pool->queue) {
        cnk_reservation *r = CNK_CONTAINER(link, cnk_reservation, link);
        if (admit(r)) dequeue(r, 0);
    }
}

/* ---- waiting -------------------------------------------------------------------------------------------------------- */

static void on_dequeued(chronik_post *post) {
    cnk_reservation *r = CNK_CONTAINER(post, cnk_reservation, post);
    r->loop->ops->timer_free(r->loop->self, r->timer);
    r->timer = NULL;

    if (r->error == CHRONIK_EBUSY) r->pool->refusals++;
    r->done(r, r->error);
}

static void stop_waiting(cnk_reservation *r, int error) {
    pthread_mutex_lock(&r->pool->mutex);
    if (r->is_queued) {
        dequeue(r, error);
        admit_queued(r->pool);
    }
    pthread_mutex_unlock(&r->pool->mutex);
}

static void on_timeout(void *reservation) { stop_waiting(reservation, CHRONIK_EBUSY); }

void cnk_reservation_cancel(cnk_reservation *r) {
    if (r->timer) stop_waiting(r, CHRONIK_ECANCELED);
}

/* Returns EAGAIN or ENOMEM. Under the mutex. */
static int enqueue(cnk_reservation *r, int64_t wait_ms) {
    const chronik_loop *loop = r->loop;
    if (loop->ops->timer_new(loop->self, on_timeout, r, &r->timer)) return CHRONIK_ENOMEM;
    loop->ops->timer_set(loop->self, r->timer, loop->ops->now_ns(loop->self) + (uint64_t)wait_ms * 1000000);

    r->post = (chronik_post){.run = on_dequeued};
    r->is_queued = true;
    cnk_list_push_back(&r->pool->queue, &r->link);
    r->pool->waiting++;
    r->pool->waits++;
    return CHRONIK_EAGAIN;
}

int cnk_reservation_begin(cnk_reservation *r, uint64_t bytes, const chronik_loop *loop, int64_t wait_ms,
                          cnk_reservation_done *done) {
    cnk_memory_pool *pool = r->pool;
    CNK_ASSERT(r->bytes == 0 && !r->timer);
    if (!pool) return 0;

    const uint64_t most = cnk_reservation_max(r);
    if (bytes > most && pool->is_strict) {
        pool->refusals++;
        return CHRONIK_ETOOLARGE;
    }

    r->wanted_bytes = bytes < most ? bytes : most;
    r->loop = loop;
    r->done = done;

    pthread_mutex_lock(&pool->mutex);
    const int rc = admit(r) ? 0 : enqueue(r, wait_ms);
    pthread_mutex_unlock(&pool->mutex);
    return rc;
}

/* ---- holding -------------------------------------------------------------------------------------------------------- */

int cnk_reservation_grow(cnk_reservation *r, uint64_t bytes, bool may_exceed) {
    cnk_memory_pool *pool = r->pool;
    CNK_ASSERT(!r->timer);
    if (!pool || bytes <= r->bytes) return 0;

    pthread_mutex_lock(&pool->mutex);
    const uint64_t others = pool->used - r->bytes;
    const bool is_too_large = pool->is_strict && !may_exceed && bytes > cnk_reservation_max(r);
    const bool is_free = !pool->is_strict || others + bytes <= pool->limit || (may_exceed && others == 0);
    r->is_over_share = exceeds_share(r, bytes);
    const bool fits = has_reserve(r, bytes) || (is_free && !is_too_large && !r->is_over_share);
    if (fits) account(r, bytes);
    pthread_mutex_unlock(&pool->mutex);
    if (fits) return 0;

    pool->refusals++;
    return is_too_large ? CHRONIK_ETOOLARGE : CHRONIK_EBUSY;
}

void cnk_reservation_set(cnk_reservation *r, uint64_t bytes) {
    CNK_ASSERT(!r->timer);
    if (!r->pool || bytes == r->bytes) return;

    pthread_mutex_lock(&r->pool->mutex);
    account(r, bytes);
    admit_queued(r->pool);
    pthread_mutex_unlock(&r->pool->mutex);
}

void cnk_reservation_move(cnk_reservation *to, cnk_reservation *from) {
    CNK_ASSERT(to->bytes == 0 && !to->timer && !from->timer);
    *to = (cnk_reservation){
        .pool = from->pool, .holder = from->holder, .bytes = from->bytes, .overtakes = from->overtakes};
    *from = (cnk_reservation){.pool = from->pool, .holder = from->holder};
}

void cnk_reservation_end(cnk_reservation *r) { cnk_reservation_set(r, 0); }
