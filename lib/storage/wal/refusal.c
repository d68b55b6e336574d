#include "storage/wal/refusal.h"

#include "platform/base/error.h"
#include "storage/wal/internal.h"

int cnk_wal_refusal(cnk_wal *wal, int code, chronik_error *ret_why) {
    pthread_mutex_lock(&wal->mutex);
    const chronik_error fence = wal->locked.why, spare = wal->locked.spare_failure;
    pthread_mutex_unlock(&wal->mutex);
    if (code == CHRONIK_EFENCED && fence.code) return cnk_error_because(ret_why, code, &fence);
    if (code == CHRONIK_ENOSPC && spare.code) return cnk_error_because(ret_why, CHRONIK_EIO, &spare);
    return cnk_error(ret_why, code, 0, "%s", chronik_strerror(code));
}

uint64_t cnk_wal_space_needed(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t bytes = cnk_wal_spare_space(wal);
    pthread_mutex_unlock(&wal->mutex);
    return bytes;
}

bool cnk_wal_is_stalled(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const bool waits = wal->locked.commit_held || cnk_wal_writer_waits(wal);
    pthread_mutex_unlock(&wal->mutex);
    return waits && atomic_load(&wal->full);
}
