/* See waits.h. */
#include "storage/wal/waits.h"

#include <chronik/wal.h>

#include "platform/base/error.h"

static cnk_wal_wait *wait_at(cnk_list *link) { return CNK_CONTAINER(link, cnk_wal_wait, link); }

void cnk_wal_wait_finish(cnk_wal_wait *wait, int code, const char *text) {
    cnk_wal_waits *waits = wait->in;
    cnk_list_remove(&wait->link);
    waits->count--;
    waits->loop->ops->timer_free(waits->loop->self, wait->timer);
    wait->done(wait, code, text, waits->reached);
}

static void finish_until(cnk_wal_waits *waits, uint64_t until, int code, const char *text) {
    while (waits->count > 0 && wait_at(waits->waiting.next)->until <= until)
        cnk_wal_wait_finish(wait_at(waits->waiting.next), code, text);
}

static void on_timeout(void *wait) {
    cnk_wal_wait_finish(wait, CHRONIK_ETIMEDOUT, "the record was not durable in time");
}

void cnk_wal_waits_init(cnk_wal_waits *waits, const chronik_loop *loop, uint64_t reached) {
    *waits = (cnk_wal_waits){.loop = loop, .reached = reached};
    cnk_list_init(&waits->waiting);
}

int cnk_wal_waits_add(cnk_wal_waits *waits, cnk_wal_wait *wait, uint64_t until, int timeout_ms) {
    const chronik_loop *loop = waits->loop;
    const bool reached = until <= waits->reached;
    if (reached || waits->failure.code) {
        wait->done(wait, reached ? 0 : waits->failure.code, reached ? "" : waits->failure.text, waits->reached);
        return 0;
    }
    if (waits->count == CHRONIK_WAL_WAITS_MAX) return CHRONIK_EAGAIN;
    *wait = (cnk_wal_wait){.done = wait->done, .in = waits, .until = until};
    if (timeout_ms >= 0) {
        if (loop->ops->timer_new(loop->self, on_timeout, wait, &wait->timer)) return CHRONIK_ENOMEM;
        loop->ops->timer_set(loop->self, wait->timer, loop->ops->now_ns(loop->self) + (uint64_t)timeout_ms * 1000000);
    }
    cnk_list *before = waits->waiting.prev;
    while (before != &waits->waiting && wait_at(before)->until > until) before = before->prev;
    cnk_list_push_front(before, &wait->link);
    waits->count++;
    return 0;
}

void cnk_wal_waits_advance(cnk_wal_waits *waits, uint64_t reached) {
    waits->reached = reached;
    finish_until(waits, reached, 0, "");
}

cnk_wal_wait *cnk_wal_waits_first(const cnk_wal_waits *waits) {
    return waits->count > 0 ? wait_at(waits->waiting.next) : NULL;
}

void cnk_wal_waits_fence(cnk_wal_waits *waits, const chronik_error *why) {
    (void)cnk_error_because(&waits->failure, CHRONIK_EFENCED, why);
    finish_until(waits, UINT64_MAX, CHRONIK_EFENCED, why->text);
}

void cnk_wal_waits_cancel(cnk_wal_waits *waits) {
    finish_until(waits, UINT64_MAX, CHRONIK_ECANCELED, "the log was closed");
}
