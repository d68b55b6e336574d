/* Offsets after a recovery. The lost node may have given out more than its copy has, and no offset may stand for two records.
 * So each recovery leaves out CNK_BACKUP_LEAP of them, by a batch (log/leap.c).
 *
 * Crash rule: the batches come before the vote for the term that shows the recovery. Without that vote, the next start leaps again. */
#include "storage/backup/internal.h"
#include "storage/log/leap.h"

_Static_assert(CNK_BACKUP_LEAP == CNK_LOG_LEAP, "readers know a leap by its length");

int cnk_backup_leap(cnk_wal_stream *stream, cnk_log *log, uint32_t recoveries) {
    const uint32_t term = cnk_wal_stream_state(stream)->last_term;
    uint32_t shown = cnk_wal_stream_state(stream)->term >> CNK_BACKUP_EPOCH_BITS;
    int rc = 0;
    if (BACKUP_BUG(OFFSETS_AGAIN)) return 0;
    for (; !rc && shown < recoveries; shown++) rc = cnk_log_leap(log, term, CNK_BACKUP_LEAP);
    return rc;
}
