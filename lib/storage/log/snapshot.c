/* A log's committed state as bytes, for checkpoints and snapshots; and back, with the entries after it.
 *
 * Little-endian. The checkpoint that carries the bytes has a CRC over them; here lengths and counts are checked.
 *   0   u32 "CLOG"           4  u16 version            6  u16 must-understand flags (1: TRIMMED, 2: ARCHIVED, 4: KEYED, 8: LINKED)
 *   8   u64 commit index     16 i64 high watermark     24 i64 greatest max timestamp   32 i64 its batch's base offset
 *   40  u32 count of epochs, then each: u32 epoch · i64 start offset · u64 index
 *       u32 count of producers, the longest idle first, then each:
 *           i64 id · i16 epoch · u8 batches (up to 5) · u8 flags (0) · i64 first offset of its open transaction (-1: none)
 *           from version 2 on: i32 epoch of the coordinator (-1: no marker) · i64 offset, i64 timestamp of the newest batch or marker
 *           then each batch, the oldest first: i32 first sequence · i32 last sequence · i64 base offset · i64 timestamp
 *           In a chronik_log, the newest batch's timestamp may hold the upper bits of its numbers (sources.c)
 *       u32 count of aborted transactions, then each: i64 producer id · i64 first offset · i64 last offset
 *           · i64 last stable offset at its end
 *       if TRIMMED: i64 the start that committed entries ask for. Only with the feature `trim`
 *       if ARCHIVED: the list of segments (segments.h). Only a chronik_log has one
 *       if KEYED: u32 count of idempotency keys, the oldest first, then each: i64 id · i64 base offset · u32 the leader's clock in
 *           seconds · u32 records · u16 tag. Only with the feature `idempotency-keys`
 *       if LINKED: the LINK state (link.c). Only with the feature `links`
 *
 * Version 1 is shorter, and is written where no transaction has ever been.
 *
 * Crash rule: none of its own; a state that is older than the log is made up for by replay, since its index is in it.
 */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/internal.h"

#define MAGIC UINT32_C(0x474f4c43) /* "CLOG" */
#define VERSION_PLAIN 1            /* no transactions */
#define VERSION 2
#define TRIMMED 1u
#define ARCHIVED 2u
#define KEYED 4u
#define LINKED 8u
#define EPOCH_BYTES 20u
#define PRODUCER_BYTES 20u
#define BATCH_BYTES 24u

static int read_state(cnk_log *log, cnk_reader *r, uint64_t applied_index);
static int read_epochs(cnk_log *log, cnk_reader *r);
static int read_producers(cnk_log *log, cnk_reader *r, uint16_t version);
static int read_producer(cnk_log *log, cnk_reader *r, uint16_t version);
static int read_aborted(cnk_log *log, cnk_reader *r);
static int replay(cnk_log *log, uint64_t commit_index, chronik_error *err);

/* Of the aborted transactions, those before the log's start. */
static size_t aborted_gone(const cnk_log *log) {
    size_t gone = 0;
    while (gone < log->aborted_count && log->aborted[gone].last < cnk_log_start(log)) gone++;
    return gone;
}

static bool has_transactions(const cnk_log *log) {
    if (log->aborted_count > aborted_gone(log)) return true;
    for (const cnk_list *it = log->idle.next; it != &log->idle; it = it->next) {
        const producer_window *w = &CNK_CONTAINER(it, producer, lru)->committed;
        if (w->open >= 0 || w->coordinator_epoch >= 0 || w->count == 0) return true;
    }
    return false;
}

int cnk_log_snapshot(const cnk_log *log, cnk_writer *out) {
    const uint16_t version = has_transactions(log) ? VERSION : VERSION_PLAIN;
    const bool archived = log->segments && log->segments->count > 0, keyed = cnk_log_has_keys(log);
    const cnk_log_link *link = cnk_log_link_committed(log);
    cnk_write_le32(out, MAGIC);
    cnk_write_le16(out, version);
    cnk_write_le16(out, (uint16_t)((log->trim_to > 0 ? TRIMMED : 0) | (archived ? ARCHIVED : 0) | (keyed ? KEYED : 0) |
                                   (link ? LINKED : 0)));
    cnk_write_le64(out, log->commit_index);
    cnk_write_le64(out, (uint64_t)log->high_watermark);
    cnk_write_le64(out, (uint64_t)log->max_timestamp);
    cnk_write_le64(out, (uint64_t)log->max_timestamp_offset);
    uint32_t epochs = 0;
    while (epochs < log->epoch_count && log->epochs[epochs].index <= log->commit_index) epochs++;
    cnk_write_le32(out, epochs);
    for (uint32_t i = 0; i < epochs; i++) {
        cnk_write_le32(out, log->epochs[i].epoch);
        cnk_write_le64(out, (uint64_t)log->epochs[i].start_offset);
        cnk_write_le64(out, log->epochs[i].index);
    }
    cnk_write_le32(out, log->known);
    for (const cnk_list *it = log->idle.next; it != &log->idle; it = it->next) {
        const producer *p = CNK_CONTAINER(it, producer, lru);
        cnk_write_le64(out, (uint64_t)p->id);
        cnk_write_le16(out, (uint16_t)p->committed.epoch);
        cnk_write_u8(out, p->committed.count);
        cnk_write_u8(out, 0);
        cnk_write_le64(out, (uint64_t)p->committed.open);
        if (version != VERSION_PLAIN) {
            cnk_write_le32(out, (uint32_t)p->committed.coordinator_epoch);
            cnk_write_le64(out, (uint64_t)p->committed.offset);
            cnk_write_le64(out, (uint64_t)p->committed.timestamp);
        }
        for (size_t i = 0; i < p->committed.count; i++) {
            const bool is_marked = p->next_number && i + 1 == p->committed.count;
            cnk_write_le32(out, (uint32_t)p->committed.batch[i].first_sequence);
            cnk_write_le32(out, (uint32_t)p->committed.batch[i].last_sequence);
            cnk_write_le64(out, (uint64_t)p->committed.batch[i].base_offset);
            cnk_write_le64(out, (uint64_t)(is_marked ? cnk_log_source_mark(p) : p->committed.batch[i].timestamp));
        }
    }
    const size_t gone = aborted_gone(log);
    cnk_write_le32(out, (uint32_t)(log->aborted_count - gone));
    for (size_t i = gone; i < log->aborted_count; i++) {
        cnk_write_le64(out, (uint64_t)log->aborted[i].producer_id);
        cnk_write_le64(out, (uint64_t)log->aborted[i].first);
        cnk_write_le64(out, (uint64_t)log->aborted[i].last);
        cnk_write_le64(out, (uint64_t)log->aborted[i].stable);
    }
    if (log->trim_to > 0) cnk_write_le64(out, (uint64_t)log->trim_to);
    if (archived) cnk_log_segments_write(log->segments, out);
    if (keyed) cnk_log_keys_write(log, out);
    if (link) cnk_log_link_write(link, out);
    return out->error;
}

int cnk_log_restore(cnk_log *log, const void *blob, size_t len, uint64_t applied_index, uint64_t commit_index,
                    chronik_error *err) {
    const cnk_wal_state *state = cnk_wal_stream_state(log->stream);
    int rc = 0;
    if (len > 0) {
        cnk_reader r = cnk_reader_of(blob, len);
        rc = read_state(log, &r, applied_index);
    }
    if (rc == 0 && (log->commit_index < state->released_index || log->commit_index > state->last_index))
        rc = CHRONIK_ECORRUPT;
    if (rc != 0)
        return cnk_error(err, rc, 0, "stream %llu: the checkpoint's state of the log %s", (unsigned long long)state->id,
                         rc == CHRONIK_ENOMEM ? "does not fit into memory" : "is damaged");
    return replay(log, commit_index, err);
}

static int replay_segment(cnk_log *log, const cnk_wal_place *place, chronik_error *err) {
    uint8_t bytes[CNK_LOG_SEGMENT_ROW_BYTES] = {0};
    const cnk_log_piece piece = {
        .bytes = sizeof bytes, .crc = place->crc, .file_seq = place->file_seq, .file_pos = place->file_pos};
    cnk_reader in = cnk_reader_of(place->data ? place->data : bytes, sizeof bytes);
    int rc = place->entry.len == sizeof bytes ? 0 : CHRONIK_ECORRUPT;
    if (rc == 0 && !place->data) rc = cnk_log_piece_read(log->shard->wal, &piece, bytes, NULL);
    if (rc == 0) rc = cnk_log_segments_read(log->segments, &in, 1);
    if (rc == 0) return 0;
    return cnk_error(err, rc, 0, "stream %llu: the segment in entry %llu cannot be read: %s; see chronik_wal_fsck",
                     (unsigned long long)cnk_log_stream_id(log), (unsigned long long)place->entry.index,
                     chronik_strerror(rc));
}

static int replay_link(cnk_log *log, const cnk_wal_place *place, chronik_error *err) {
    uint8_t bytes[CNK_LOG_LINK_BYTES_MAX];
    int rc = place->entry.len <= sizeof bytes ? 0 : CHRONIK_ECORRUPT;
    if (rc == 0 && place->entry.len > 0) rc = cnk_wal_recovered_read(log->shard->wal, place, bytes, NULL);
    if (rc == 0) rc = cnk_log_link_ready(log, &place->entry, bytes);
    if (rc == 0) return 0;
    return cnk_error(err, rc == CHRONIK_ENOTFOUND ? CHRONIK_ECORRUPT : rc, 0,
                     "stream %llu: the link's state in entry %llu cannot be read: %s; see chronikd fsck",
                     (unsigned long long)cnk_log_stream_id(log), (unsigned long long)place->entry.index,
                     chronik_strerror(rc));
}

/* The entries after the state, from their rows. Only SEGMENT and LINK need their payloads. */
static int replay(cnk_log *log, uint64_t commit_index, chronik_error *err) {
    uint64_t id = cnk_wal_stream_state(log->stream)->id, last = cnk_wal_stream_state(log->stream)->last_index;
    for (uint64_t index = log->commit_index + 1; index <= last; index++) {
        cnk_wal_place place;
        int rc = cnk_wal_find_index(log->stream, index, &place);
        if (rc == 0 && place.entry.kind == CNK_ENTRY_DATA && place.entry.count == 0) rc = CHRONIK_ECORRUPT;
        if (rc == 0 && log->epoch_count > 0 && place.entry.term < log->epochs[log->epoch_count - 1].epoch)
            return cnk_error(err, CHRONIK_ECORRUPT, 0, "stream %llu: entry %llu is older than the checkpoint's state",
                             (unsigned long long)id, (unsigned long long)index);
        const unsigned command = rc == 0 && cnk_log_own_command(&place.entry) ? cnk_load_le16(place.entry.aux) : 0;
        if (command > LOG_COMMAND_TRIM && command != (log->segments ? LOG_COMMAND_SEGMENT : LOG_COMMAND_LINK))
            return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "stream %llu: entry %llu is a command of a later version",
                             (unsigned long long)id, (unsigned long long)index);
        if (rc != 0)
            return cnk_error(err, CHRONIK_ECORRUPT, 0, "stream %llu: entry %llu is missing from the WAL",
                             (unsigned long long)id, (unsigned long long)index);
        if (command == LOG_COMMAND_SEGMENT && (rc = replay_segment(log, &place, err)) != 0) return rc;
        if (command == LOG_COMMAND_LINK && (rc = replay_link(log, &place, err)) != 0) return rc;
        rc = cnk_log_reserve(log);
        int64_t producer_id = (int64_t)cnk_load_le64(place.entry.aux);
        if (rc == 0 && place.entry.kind == CNK_ENTRY_DATA && producer_id >= 0)
            rc = cnk_log_producer_ready(log, producer_id);
        if (rc == 0 && place.entry.kind == CNK_ENTRY_DATA && log_is_key(producer_id)) rc = cnk_log_key_ready(log);
        if (rc == 0) rc = cnk_log_aborted_reserve(log);
        if (rc != 0)
            return cnk_error(err, rc, 0, "stream %llu: no memory to replay entry %llu", (unsigned long long)id,
                             (unsigned long long)index);
        /* Not `appended`: the state may be of a moment when an epoch that is gone had taken the place of this one's. */
        cnk_log_received(log, &place.entry);
        if (log->segments) cnk_log_source_appended(log, &place.entry);
        if (index <= commit_index) cnk_log_committed(log, index);
    }
    return 0;
}

int cnk_log_state_head_read(cnk_log *log, cnk_reader *r, uint64_t applied_index, uint16_t *ret_flags) {
    uint32_t magic = cnk_read_le32(r);
    uint16_t version = cnk_read_le16(r), flags = cnk_read_le16(r);
    const unsigned known = log->segments ? TRIMMED | ARCHIVED : TRIMMED | KEYED | LINKED;
    if (r->error != 0 || magic != MAGIC || version == 0 || version > VERSION || (flags & ~known))
        return CHRONIK_ECORRUPT;
    log->commit_index = cnk_read_le64(r);
    log->high_watermark = (int64_t)cnk_read_le64(r);
    log->max_timestamp = (int64_t)cnk_read_le64(r);
    log->max_timestamp_offset = (int64_t)cnk_read_le64(r);
    if (log->commit_index != applied_index || log->high_watermark < 0) return CHRONIK_ECORRUPT;
    int rc = read_epochs(log, r);
    if (rc == 0) rc = read_producers(log, r, version);
    if (rc == 0) rc = read_aborted(log, r);
    if (rc == 0) *ret_flags = flags;
    return rc;
}

static int read_state(cnk_log *log, cnk_reader *r, uint64_t applied_index) {
    uint16_t flags = 0;
    int rc = cnk_log_state_head_read(log, r, applied_index, &flags);
    if (flags & TRIMMED) log->trim_to = (int64_t)cnk_read_le64(r);
    if (rc == 0 && (flags & ARCHIVED)) rc = cnk_log_segments_read(log->segments, r, cnk_read_le32(r));
    if (rc == 0 && (flags & KEYED)) rc = cnk_log_keys_read(log, r);
    if (rc == 0 && (flags & LINKED)) rc = cnk_log_link_read(log, r);
    if (rc == 0 && (log->trim_to < 0 || log->trim_to > log->high_watermark)) rc = CHRONIK_ECORRUPT;
    if (rc == 0 && (r->error != 0 || cnk_reader_left(r) != 0)) rc = CHRONIK_ECORRUPT;
    return rc;
}

static int read_epochs(cnk_log *log, cnk_reader *r) {
    uint32_t count = cnk_read_le32(r);
    if (count > cnk_reader_left(r) / EPOCH_BYTES || count > CNK_LOG_EPOCHS_MAX) return CHRONIK_ECORRUPT;
    if (count == 0) return 0;
    if (cnk_array_reserve((void **)&log->epochs, &log->epoch_capacity, count, sizeof *log->epochs) != 0)
        return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        epoch_row row = {.epoch = cnk_read_le32(r)};
        row.start_offset = (int64_t)cnk_read_le64(r);
        row.index = cnk_read_le64(r);
        const epoch_row *before = log->epoch_count > 0 ? &log->epochs[log->epoch_count - 1] : NULL;
        if (row.epoch > INT32_MAX || row.start_offset < 0 ||
            (before && (row.epoch < before->epoch || row.start_offset <= before->start_offset)))
            return CHRONIK_ECORRUPT;
        if (before && row.epoch == before->epoch) continue; /* 0.1 wrote a row for each entry that a repair gave up */
        log->epochs[log->epoch_count++] = row;
    }
    return 0;
}

static int read_producers(cnk_log *log, cnk_reader *r, uint16_t version) {
    uint32_t count = cnk_read_le32(r);
    if (count > cnk_reader_left(r) / PRODUCER_BYTES) return CHRONIK_ECORRUPT;
    int rc = 0;
    for (uint32_t i = 0; i < count && rc == 0; i++) rc = read_producer(log, r, version);
    return rc;
}

static int read_producer(cnk_log *log, cnk_reader *r, uint16_t version) {
    int64_t id = (int64_t)cnk_read_le64(r);
    producer_window w = {.epoch = (int16_t)cnk_read_le16(r), .coordinator_epoch = -1};
    w.count = cnk_read_u8(r);
    uint8_t flags = cnk_read_u8(r);
    w.open = (int64_t)cnk_read_le64(r);
    if (version != VERSION_PLAIN) {
        w.coordinator_epoch = (int32_t)cnk_read_le32(r);
        w.offset = (int64_t)cnk_read_le64(r);
        w.timestamp = (int64_t)cnk_read_le64(r);
    }
    if (id < 0 || w.epoch < 0 || (w.count == 0 && version == VERSION_PLAIN) || w.count > CNK_LOG_PRODUCER_BATCHES ||
        flags != 0 || w.open < -1 || w.open >= log->high_watermark)
        return CHRONIK_ECORRUPT;
    for (size_t i = 0; i < w.count; i++) {
        w.batch[i].first_sequence = (int32_t)cnk_read_le32(r);
        w.batch[i].last_sequence = (int32_t)cnk_read_le32(r);
        w.batch[i].base_offset = (int64_t)cnk_read_le64(r);
        w.batch[i].timestamp = (int64_t)cnk_read_le64(r);
        if (w.batch[i].first_sequence < 0 || w.batch[i].last_sequence < 0) return CHRONIK_ECORRUPT;
    }
    if (version == VERSION_PLAIN) {
        w.offset = w.batch[w.count - 1].base_offset;
        w.timestamp = w.batch[w.count - 1].timestamp;
    }
    const int rc = r->error != 0 ? CHRONIK_ECORRUPT : cnk_log_producer_restore(log, id, &w);
    if (rc == 0 && log->segments) cnk_log_source_restore(log, id);
    return rc;
}

static int read_aborted(cnk_log *log, cnk_reader *r) {
    const uint32_t count = cnk_read_le32(r);
    if (count > cnk_reader_left(r) / sizeof(cnk_log_span)) return CHRONIK_ECORRUPT;
    if (count == 0) return 0;
    if (cnk_array_reserve((void **)&log->aborted, &log->aborted_capacity, count, sizeof *log->aborted) != 0)
        return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        cnk_log_span row = {.producer_id = (int64_t)cnk_read_le64(r)};
        row.first = (int64_t)cnk_read_le64(r);
        row.last = (int64_t)cnk_read_le64(r);
        row.stable = (int64_t)cnk_read_le64(r);
        if (row.first < 0 || row.last < row.first || row.last >= log->high_watermark || row.stable > row.last + 1 ||
            (i > 0 && row.last <= log->aborted[i - 1].last))
            return CHRONIK_ECORRUPT;
        log->aborted[log->aborted_count++] = row;
    }
    return 0;
}
