/* Leaves out offsets that a lost node may have given to other records.
 *
 * A batch without records spans them, as compaction leaves one. Links and internal readers get that batch, and detect the loss by it.
 * Kafka's consumers do not see it (K16).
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

int cnk_log_leap(cnk_log *log, uint32_t term, int32_t offsets) {
    uint8_t bytes[CNK_BATCH_HEADER_BYTES];
    cnk_batch batch;
    cnk_log_append append;
    uint64_t index;
    int64_t offset;
    cnk_log_filler(0, offsets, bytes, &batch);
    int rc = cnk_log_check(log, &batch, term, -1, false, &append, &index, &offset);
    if (rc != 0) return rc;
    append.entry.index = cnk_wal_stream_state(log->stream)->last_index + 1;
    append.entry.term = term;
    rc = cnk_wal_append(log->stream, &append.entry, &append.payload);
    if (rc == 0) cnk_log_appended(log, &append.entry);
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
    return cnk_load_be32(header + 57) == 0 && cnk_load_be32(header + 23) == CNK_LOG_LEAP - 1;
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
