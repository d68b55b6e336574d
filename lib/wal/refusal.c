#include "wal/refusal.h"

#include "base/error.h"
#include "wal/internal.h"

int cnk_wal_refusal(cnk_wal *wal, int code, chronik_error *ret_why) {
    pthread_mutex_lock(&wal->mutex);
    const chronik_error fence = wal->locked.why, spare = wal->locked.spare_failure;
    pthread_mutex_unlock(&wal->mutex);
    if (code == CHRONIK_EFENCED && fence.code) return cnk_error_because(ret_why, code, &fence);
    if (code == CHRONIK_ENOSPC && spare.code) return cnk_error_because(ret_why, CHRONIK_EIO, &spare);
    return cnk_error(ret_why, code, 0, "%s", chronik_strerror(code));
}
