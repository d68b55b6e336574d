/* Offsets after a recovery. The lost node may have given out more than its copy has, and no offset may stand for two records.
 *
 * So each recovery leaves out CNK_BACKUP_LEAP of them, by a batch without records that spans them, as compaction leaves one. A consumer at any
 * offset in there gets the batch, and goes on behind it. A mere gap would keep it waiting before the log's end.
 *
 * Crash rule: the batches come before the vote for the term that shows the recovery. Without that vote, the next start leaps again. */
#include "backup/internal.h"
#include "base/crc32c.h"

static void write_batch(uint8_t ret_batch[CNK_BATCH_HEADER_BYTES]) {
    memset(ret_batch, 0xff, CNK_BATCH_HEADER_BYTES); /* no times, and no producer */
    cnk_store_be64(ret_batch, 0);
    cnk_store_be32(ret_batch + 8, CNK_BATCH_HEADER_BYTES - 12);
    ret_batch[16] = 2;
    cnk_store_be16(ret_batch + 21, 0);
    cnk_store_be32(ret_batch + 23, CNK_BACKUP_LEAP - 1);
    cnk_store_be32(ret_batch + 57, 0);
    cnk_store_be32(ret_batch + 17,
                   cnk_crc32c(0, ret_batch + CNK_BATCH_CRC_FROM, CNK_BATCH_HEADER_BYTES - CNK_BATCH_CRC_FROM));
}

int cnk_backup_leap(cnk_wal_stream *stream, cnk_log *log, uint32_t recoveries) {
    uint8_t bytes[CNK_BATCH_HEADER_BYTES];
    cnk_batch batch;
    const uint32_t term = cnk_wal_stream_state(stream)->last_term;
    uint32_t shown = cnk_wal_stream_state(stream)->term >> CNK_BACKUP_EPOCH_BITS;
    if (shown >= recoveries || BACKUP_BUG(OFFSETS_AGAIN)) return 0;
    write_batch(bytes);
    int rc = cnk_batch_parse(bytes, sizeof bytes, &batch);
    for (; !rc && shown < recoveries; shown++) {
        cnk_log_append append;
        uint64_t index;
        int64_t offset;
        rc = cnk_log_check(log, &batch, term, -1, false, &append, &index, &offset);
        if (rc) break;
        append.entry.index = cnk_wal_stream_state(stream)->last_index + 1;
        append.entry.term = term;
        rc = cnk_wal_append(stream, &append.entry, &append.payload);
        if (!rc) cnk_log_appended(log, &append.entry);
    }
    return rc;
}
