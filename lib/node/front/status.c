/* See status.h. */
#include "node/front/status.h"

#include <time.h>

#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/process.h"
#include "platform/io/posix.h"

enum { PAUSE_FIRST_MS = 20, PAUSE_MAX_MS = 1000, OPEN_PAUSE_MS = 100 };

bool cnk_front_is_transient(int code) {
    switch (code) {
    /* a limit, a disk, or the network */
    case CHRONIK_EAGAIN:
    case CHRONIK_ECLOSED:
    case CHRONIK_ENOMEM:
    case CHRONIK_ENOSPC:
    case CHRONIK_ESTORAGE:
    case CHRONIK_ETIMEDOUT:
    /* leaders change, or nodes are down */
    case CHRONIK_EFENCEDEPOCH:
    case CHRONIK_EINVALIDREPLICATION:
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ENOTCONTROLLER:
    case CHRONIK_ENOTENOUGHREPLICAS:
    case CHRONIK_ENOTLEADER:
    case CHRONIK_EOFFSETUNAVAILABLE:
    case CHRONIK_EUNKNOWNEPOCH:
    case CHRONIK_EUNKNOWNTOPICID:
    /* the group */
    case CHRONIK_ECOORDINATORLOADING:
    case CHRONIK_ECOORDINATORUNAVAILABLE:
    case CHRONIK_EGENERATION:
    case CHRONIK_EGROUPFULL:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_EREBALANCE:
    case CHRONIK_EUNKNOWNMEMBER:
    case CHRONIK_EUNSTABLEOFFSET:
    /* this transaction; the next one has a new epoch */
    case CHRONIK_ECLAIM:
    case CHRONIK_ECONCURRENTTXN:
    case CHRONIK_EOUTOFORDER:
    case CHRONIK_EPRODUCEREPOCH:
    case CHRONIK_EPRODUCERMAPPING:
    case CHRONIK_ETXNABORTABLE:
    case CHRONIK_ETXNCOORDINATOR:
    case CHRONIK_ETXNSTATE:
    case CHRONIK_EUNKNOWNPRODUCER: return true;
    default: return false;
    }
}

int cnk_front_check(const front_status *s, chronik_error *err) {
    if (cnk_forked(s->process)) return cnk_runtime_forked(err);
    return s->failure.code ? cnk_error_because(err, s->failure.code, &s->failure) : 0;
}

int cnk_front_fail(front_status *s, const chronik_error *why, chronik_error *err) {
    CNK_ASSERT(why->code < 0 && why->code != CHRONIK_EAGAIN);
    s->failure = *why;
    return cnk_error_because(err, why->code, why);
}

int cnk_front_retry(front_status *s, int code, const chronik_error *why, chronik_error *err) {
    s->pause_ms = (uint32_t)cnk_backoff_next(s->pause_ms, PAUSE_FIRST_MS, PAUSE_MAX_MS);
    s->resume_ns = cnk_posix_now_ns() + s->pause_ms * MS_NS;
    return cnk_error_because(err, code, why);
}

static void sleep_until(uint64_t until_ns) {
    CNK_DEFER_CANCEL();
    const uint64_t second_ns = 1000 * MS_NS;

    for (uint64_t now_ns = cnk_posix_now_ns(); now_ns < until_ns; now_ns = cnk_posix_now_ns()) {
        const uint64_t left_ns = until_ns - now_ns;
        nanosleep(&(struct timespec){(time_t)(left_ns / second_ns), (long)(left_ns % second_ns)}, NULL);
    }
}

bool cnk_front_resume(const front_status *s, uint64_t deadline_ns) {
    const bool resumes = s->resume_ns <= deadline_ns;
    sleep_until(resumes ? s->resume_ns : deadline_ns);
    return resumes;
}

int cnk_front_refuse_open(const chronik_error *why, chronik_error *err) {
    if (!cnk_front_is_transient(why->code)) return cnk_error_because(err, why->code, why);

    sleep_until(cnk_posix_now_ns() + OPEN_PAUSE_MS * MS_NS);
    return cnk_error_because(err, CHRONIK_EAGAIN, why);
}
