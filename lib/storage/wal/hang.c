/* See hang.h. */
#include "storage/wal/hang.h"

#include "storage/wal/internal.h"

enum { HUNG_LOOKS = 20 }; /* Nobody takes over from a single node, so a slow sync is no reason for an alarm. */
enum { SLOW_RATIO = 3, UNREPORTED_LOOKS_MAX = 120, RECENT_LOOKS = 240 };

void cnk_wal_hang_watch(cnk_wal *wal, void (*changed)(void *arg, bool is_hung), void *arg) {
    wal->hang.changed = changed;
    wal->hang.arg = arg;
    cnk_wal_watch_enable(wal);
}

bool cnk_wal_is_hung(const cnk_wal *wal) {
    return atomic_load(&wal->hang.state) != HANG_NONE && !atomic_load(&wal->fenced);
}

/* A disk that refuses a write or a file has answered. */
static bool waits_for_disk(const cnk_wal *wal) {
    if (!cnk_wal_writer_is_idle(wal)) return cnk_wal_space_state_of(wal) < SPACE_HELD;
    return cnk_wal_writer_wanted_bytes(wal) > 0 && !cnk_wal_spare_awaits_timer(wal);
}

bool cnk_wal_waits_for_disk(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const bool waits = waits_for_disk(wal);
    pthread_mutex_unlock(&wal->mutex);
    return waits;
}

uint64_t cnk_wal_hang_due_ns(const cnk_wal *wal, uint64_t now_ns) {
    const bool watches = wal->hang.changed && (waits_for_disk(wal) || wal->hang.stalled_looks > 0);
    return watches ? now_ns + CNK_WAL_HANG_LOOK_NS : UINT64_MAX;
}

/* A disk on which each fsync takes as long as the last one is slow, which is another problem. */
static bool is_usual(const cnk_wal *wal, uint64_t now_ns) {
    const uint64_t looks = wal->hang.stalled_looks;
    return now_ns - wal->hang.slow_ended_ns < RECENT_LOOKS * CNK_WAL_HANG_LOOK_NS &&
           looks < SLOW_RATIO * wal->hang.slow_looks && looks < UNREPORTED_LOOKS_MAX;
}

void cnk_wal_hang_look(cnk_wal *wal, uint64_t now_ns) {
    if (!wal->hang.changed || atomic_load(&wal->fenced)) return;
    pthread_mutex_lock(&wal->mutex);
    const uint64_t lsn = atomic_load(&wal->durable_lsn);
    const bool is_stalled = waits_for_disk(wal) && lsn == wal->hang.lsn;
    pthread_mutex_unlock(&wal->mutex);
    if (is_stalled && now_ns < wal->hang.looked_ns + CNK_WAL_HANG_LOOK_NS) return;
    wal->hang.lsn = lsn;
    wal->hang.looked_ns = now_ns;
    if (!is_stalled && wal->hang.stalled_looks >= HUNG_LOOKS) {
        wal->hang.slow_looks = wal->hang.stalled_looks;
        wal->hang.slow_ended_ns = now_ns;
    }

    wal->hang.stalled_looks = is_stalled ? wal->hang.stalled_looks + 1 : 0;
    cnk_wal_hang_state state = HANG_NONE;
    if (wal->hang.stalled_looks >= HUNG_LOOKS) state = is_usual(wal, now_ns) ? HANG_USUAL : HANG_REPORTED;

    const bool was_reported = atomic_exchange(&wal->hang.state, state) == HANG_REPORTED;
    if (was_reported != (state == HANG_REPORTED)) wal->hang.changed(wal->hang.arg, !was_reported);
}
