/* Leaves out offsets that a lost node may have given to other records.
 *
 * A batch without records spans them, as compaction leaves one. Links and internal readers get that batch, and detect the loss by it.
 * Kafka's consumers do not see it (K16).
 *
 * The lost part of a log may have had gaps too, and a recovery must pass those. So each recovery takes a number from outside the
 * log, and goes on in a term that has this number. A log gets one gap for each number that its last term does not show.
 *
 *     recovery                        its number comes from                          the number stands in the term
 *     a restore from a store          the store (backup/restore.c)                   from bit 20 on
 *     a cluster's                     the metadata's epoch floor (shard/shard.c)     from bit 14 on
 *     a single node's repair          the file `identity` (datadir/review_gaps.c)    from bit 14 on
 *     a copy without a store          likewise, and its operator may add to it       from bit 14 on
 *
 * The store also learns of the other recoveries, and the next restore skips a number for each. So a restore's number covers
 * all gaps before it.
 *
 * Owner: the thread of the stream's shard. */
#include "storage/log/leap.h"

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "storage/log/internal.h"

static void write_batch(int32_t offsets, uint8_t ret_batch[CNK_BATCH_HEADER_BYTES]) {
    memset(ret_batch, 0xff, CNK_BATCH_HEADER_BYTES); /* no times, and no producer */
    cnk_store_be64(ret_batch, 0);
    cnk_store_be32(ret_batch + 8, CNK_BATCH_HEADER_BYTES - 12);
    ret_batch[16] = 2;
    cnk_store_be16(ret_batch + 21, 0);
    cnk_store_be32(ret_batch + 23, (uint32_t)offsets - 1);
    cnk_store_be32(ret_batch + 57, 0);
    cnk_store_be32(ret_batch + 17,
                   cnk_crc32c(0, ret_batch + CNK_BATCH_CRC_FROM, CNK_BATCH_HEADER_BYTES - CNK_BATCH_CRC_FROM));
}

void cnk_log_filler(int64_t base_offset, int32_t offsets, uint8_t bytes[CNK_BATCH_HEADER_BYTES], cnk_batch *ret_batch) {
    write_batch(offsets, bytes);
    cnk_store_be64(bytes, (uint64_t)base_offset);
    const int rc = cnk_batch_parse(bytes, CNK_BATCH_HEADER_BYTES, ret_batch);
    CNK_ASSERT(rc == 0);
}

void cnk_log_filler_entry(const cnk_wal_state *state, int32_t offsets, uint8_t bytes[CNK_BATCH_HEADER_BYTES],
                          cnk_wal_entry *ret_entry) {
    cnk_batch batch;
    cnk_log_filler(state->next_offset, offsets, bytes, &batch);
    cnk_batch_place(bytes, state->next_offset, (int32_t)state->last_term);

    cnk_log_entry_of(&batch, ret_entry);
    ret_entry->index = state->last_index + 1;
    ret_entry->term = state->last_term;
}

uint32_t cnk_log_leap_count(uint32_t last_term, cnk_log_recovery recovery) {
    uint32_t count = 0;
    if (last_term >> CNK_LOG_RESTORE_BITS < recovery.restores) {
        count = recovery.restores - (last_term >> CNK_LOG_RESTORE_BITS);
        last_term = recovery.restores << CNK_LOG_RESTORE_BITS;
    }

    const uint32_t shown = last_term / CNK_LOG_RECOVERY_TERMS, number = recovery.term / CNK_LOG_RECOVERY_TERMS;
    return number > shown ? count + (number - shown) : count;
}

uint32_t cnk_log_leap_restores_used(uint32_t term) {
    const uint32_t since_restore = term & ((UINT32_C(1) << CNK_LOG_RESTORE_BITS) - 1);
    return (term >> CNK_LOG_RESTORE_BITS) + since_restore / CNK_LOG_RECOVERY_TERMS;
}

static int append_gap(cnk_log *log, uint32_t term) {
    uint8_t bytes[CNK_BATCH_HEADER_BYTES];
    cnk_batch batch;
    cnk_log_append append;
    uint64_t index;
    int64_t offset;
    cnk_log_filler(0, CNK_OFFSET_GAP, bytes, &batch);
    int rc = cnk_log_check(log, &batch, term, -1, false, &append, &index, &offset);
    if (rc != 0) return rc;
    append.entry.index = cnk_wal_stream_state(log->stream)->last_index + 1;
    append.entry.term = term;
    rc = cnk_wal_append(log->stream, &append.entry, &append.payload);
    if (rc == 0) cnk_log_appended(log, &append.entry);
    return rc;
}

int cnk_log_leap(cnk_log *log, cnk_log_recovery recovery, uint32_t entry_term) {
    const cnk_wal_state *state = cnk_wal_stream_state(log->stream);
    const uint32_t count = cnk_log_leap_count(state->last_term, recovery);
    CNK_ASSERT(entry_term >= state->last_term);

    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < count; i++) rc = append_gap(log, entry_term);
    return rc;
}

cnk_log *cnk_log_new_at(cnk_log_shard *shard, uint64_t commit_index, int64_t offset) {
    cnk_log *log = cnk_log_new_empty(shard);
    if (log == NULL) return NULL;
    log->commit_index = commit_index;
    log->high_watermark = offset;
    return log;
}

bool cnk_log_is_leap(const uint8_t header[CNK_BATCH_HEADER_BYTES]) {
    return cnk_load_be32(header + 57) == 0 && cnk_load_be32(header + 23) == CNK_OFFSET_GAP - 1;
}

int64_t cnk_log_leap_first(const cnk_log_batch_reader *fetched) {
    uint8_t head[CNK_BATCH_HEADER_BYTES];
    cnk_slices at = fetched->at;
    if (at.left < sizeof head) return -1;

    cnk_slices_copy(&at, head, sizeof head);
    return cnk_log_is_leap(head) ? (int64_t)cnk_load_be64(head) : -1;
}

int64_t cnk_log_leap_before(const cnk_log_batch_reader *fetched) {
    const int64_t first = cnk_log_leap_first(fetched);
    return first < fetched->wanted ? first : -1;
}
