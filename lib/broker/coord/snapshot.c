/* An instance's state as records, so that loading need not begin at the log's start. Little-endian:
 *   0 u32 "CCOR" · 4 u16 version · 6 u16 must-understand flags (0) · 8 i64 the offset to go on from ·
 *   then for each record: u32 length of the key, u32 length of the value, with version 2 also i64 its offset in the log and
 *   i64 the producer whose transaction is open (-1: none), key, value
 *
 * Version 2 is written while a transaction has records here that are not decided.
 *
 * The checkpoint has a CRC over it. One is made at a time when all that was appended is committed, and kept until the next
 * one; checkpoints take what is there. Crash rule: the log from the offset on is loaded behind it; without a snapshot, or
 * with one that cannot be read, the whole log.
 *
 * Owner: the shard's thread. */
#include "broker/coord/runtime.h"
#include "platform/base/assert.h"

#define SNAPSHOT_MAGIC UINT32_C(0x524f4343)

void cnk_coord_save(cnk_coord_saver *saver, const cnk_writer *key, const uint8_t *value, size_t value_len,
                    int64_t offset, int64_t producer_id) {
    cnk_writer *out = &saver->out;
    if (key->error && out->error == 0) out->error = key->error;
    cnk_write_le32(out, (uint32_t)key->len);
    cnk_write_le32(out, (uint32_t)value_len);
    if (saver->version > 1) {
        cnk_write_le64(out, (uint64_t)offset);
        cnk_write_le64(out, (uint64_t)producer_id);
    }
    cnk_write_bytes(out, key->data, key->len);
    cnk_write_bytes(out, value, value_len);
}

void cnk_coord_snapshot_want(cnk_coord *c) {
    if (c->last_index > cnk_replica_commit_index(c->replica))
        c->saving = true; /* with the commit */
    else
        cnk_coord_snapshot_take(c);
}

/* Without memory, or where there is too much, there is none, and the next attempt comes with as many records again. */
void cnk_coord_snapshot_take(cnk_coord *c) {
    cnk_coord_saver saver = {.version = c->ops->undecided && c->ops->undecided(c->machine) ? 2 : 1};
    cnk_writer *w = &saver.out;
    c->saving = false;
    c->fresh = 0;
    cnk_writer_growing(w, CNK_COORD_SNAPSHOT_BYTES_MAX);
    cnk_write_le32(w, SNAPSHOT_MAGIC);
    cnk_write_le16(w, saver.version);
    cnk_write_le16(w, 0);
    cnk_write_le64(w, (uint64_t)cnk_log_end(cnk_replica_log(c->replica)));
    int rc = c->ops->save(c->machine, &saver);
    if (rc == 0 && w->error == 0) {
        cnk_free(c->snapshot);
        c->snapshot = w->data;
        c->snapshot_len = w->len;
    } else {
        cnk_writer_free(w);
    }
    cnk_coord_unblock(c);
}

static bool snapshot_sound(const cnk_coord *c, uint16_t *ret_version) {
    const cnk_log *log = cnk_replica_log(c->replica);
    cnk_reader r = cnk_reader_of(c->snapshot, c->snapshot_len);
    const bool magic = cnk_read_le32(&r) == SNAPSHOT_MAGIC;
    *ret_version = cnk_read_le16(&r);
    const bool head = magic && *ret_version >= 1 && *ret_version <= 2 && cnk_read_le16(&r) == 0;
    int64_t offset = (int64_t)cnk_read_le64(&r);
    int64_t end = cnk_log_end(log);
    return head && r.error == 0 && offset >= cnk_log_start(log) && offset <= end;
}

/* ENOMEM; what is not sound is thrown away. */
int cnk_coord_snapshot_load(cnk_coord *c) {
    uint16_t version;
    int rc = snapshot_sound(c, &version) ? 0 : CHRONIK_ECORRUPT;
    cnk_reader r = cnk_reader_of(c->snapshot, c->snapshot_len);
    (void)cnk_read_le64(&r);
    int64_t offset = (int64_t)cnk_read_le64(&r);
    while (rc == 0 && cnk_reader_left(&r) > 0) {
        uint32_t key_len = cnk_read_le32(&r), value_len = cnk_read_le32(&r);
        const int64_t at = version > 1 ? (int64_t)cnk_read_le64(&r) : -1;
        const int64_t producer_id = version > 1 ? (int64_t)cnk_read_le64(&r) : -1;
        cnk_record record = {.offset = at, .key = cnk_read_bytes(&r, key_len), .key_len = (int32_t)key_len};
        record.value = cnk_read_bytes(&r, value_len);
        record.value_len = (int32_t)value_len;
        rc = r.error ? CHRONIK_ECORRUPT : c->ops->apply(c->machine, &record, producer_id);
    }
    if (rc == 0) c->load_at = offset;
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    c->host.notice(c->host.arg, CHRONIK_ECORRUPT, "a snapshot cannot be read; the log is loaded from its start");
    cnk_free(c->snapshot);
    c->snapshot = NULL;
    c->snapshot_len = 0;
    c->ops->free(c->machine);
    c->machine = NULL;
    return c->ops->new_(c->shard, c, &c->machine);
}

int cnk_coord_snapshot(const cnk_coord *c, cnk_writer *out) {
    if (c->snapshot) cnk_write_bytes(out, c->snapshot, c->snapshot_len);
    return out->error;
}

int64_t cnk_coord_snapshot_offset(const cnk_coord *c) {
    return c->snapshot ? (int64_t)cnk_load_le64(c->snapshot + 8) : INT64_MAX;
}

void cnk_coord_restore(cnk_coord *c, uint8_t *state, size_t len) {
    CNK_ASSERT(c->snapshot == NULL);
    c->snapshot = state;
    c->snapshot_len = len;
}
