/* See state.h. */
#include "node/machine/state.h"

#include "platform/base/error.h"

void cnk_machine_unref(chronik_machine *m) {
    if (atomic_fetch_sub(&m->refs, 1) != 1) return;
    cnk_free(m->reader.data.iov_base);
    cnk_free(m->writer.newest.op.data.iov_base);
    cnk_free(m->restore.newest.op.data.iov_base);
    cnk_free(m->restore.state);
    pthread_mutex_destroy(&m->mutex);
    cnk_free(m);
}

/* The machine does not end while a message is under way, and its node does not stop before it has ended. */
void cnk_machine_wake(chronik_machine *m) {
    if (m->posted || m->ended) return;
    m->posted = true;
    m->loop->ops->post(m->loop->self, &m->post);
}

void cnk_machine_schedule(chronik_machine *m) {
    if (m->scheduled) return;
    m->scheduled = true;
    m->loop->ops->defer(m->loop->self, &m->turn);
}

void cnk_machine_tick_in(chronik_machine *m, int32_t ms) {
    m->loop->ops->timer_set(m->loop->self, m->tick, cnk_machine_time_ns(m, ms));
}

uint64_t cnk_machine_time_ns(const chronik_machine *m, int32_t ms_from_now) {
    return m->loop->ops->now_ns(m->loop->self) + (uint64_t)ms_from_now * 1000000;
}

const cnk_meta_topic *cnk_machine_topic(const chronik_machine *m) {
    return cnk_meta_topic_by_id(cnk_shard_image(m->shard), &m->topic_id);
}

void cnk_machine_fail(chronik_machine *m, int error, const char *why) {
    if (m->failure.code != 0) return;
    cnk_error(&m->failure, error, 0, "machine %.60s has ended: %s", m->call->topic + strlen(CNK_MACHINE_PREFIX), why);
    cnk_machine_schedule(m);
}

void cnk_machine_fail_ahead(chronik_machine *m) {
    cnk_machine_fail(m, CHRONIK_EOFFSETRANGE,
                     "the host's state has commands that the log lacks. Start with an empty state and next = 0");
}
