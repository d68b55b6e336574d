/* The list of a partition's segments. It is a state machine: its commands are entries of the partition's log, so all replicas
 * have the same list, and a new leader continues with it.
 *
 * Command, little-endian: u8 version (1) · u8 kind, then
 *   RECORD   u16 length and bytes of the place · 16B topic id · a segment (segment/pack.h)
 *   DROP     u64 index · i64 time: segments that end before the index are not wanted any more
 *   FORGET   u64 index: the objects of dropped segments that end before the index are deleted
 * Snapshot: u32 "CSEG" · u8 version (1) · place and id as above · u64 index of the last entry that was ever recorded ·
 *   u64 index before which nothing is wanted · u32 count and the segments · u32 count and the dropped ones, each with i64 time
 *
 * - The tier learns of a segment when the RECORD entry is appended, because the object exists by then. A replica may delete its
 *   own copy only after the entry is committed.
 * - A RECORD whose segment does not begin behind all earlier ones is ignored, by every replica.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "broker/manifest.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define MAGIC UINT32_C(0x47455343) /* "CSEG" */
#define VERSION 1
#define UNPROPOSED UINT64_MAX

enum { RECORD = 1, DROP = 2, FORGET = 3 };

/* Without snprintf, since a start makes the key of every segment. */
static void put_hex(const uint8_t *bytes, size_t len, char *ret_text) {
    for (size_t i = 0; i < 2 * len; i++) ret_text[i] = "0123456789abcdef"[bytes[i / 2] >> (i % 2 ? 0 : 4) & 15];
    ret_text[2 * len] = '\0';
}

void cnk_manifest_id(const cnk_uuid *topic_id, char ret_text[2 * sizeof(cnk_uuid) + 3]) {
    ret_text[0] = '.';
    put_hex(topic_id->bytes, sizeof topic_id->bytes, ret_text + 1);
    memcpy(ret_text + 1 + 2 * sizeof topic_id->bytes, "-", 2);
}

/* At least so many digits, and a dash. Returns where that is. */
static char *put_decimal(char *at, int64_t number, int digits) {
    char reversed[20];
    int n = 0;
    if (number < 0) return at + snprintf(at, 22, "%020lld-", (long long)number) - 1;
    for (; number > 0 || n < digits; number /= 10) reversed[n++] = (char)('0' + number % 10);
    while (n > 0) *at++ = reversed[--n];
    *at = '-';
    return at;
}

void cnk_manifest_key(const cnk_manifest_name *name, const cnk_segment *s, char ret_key[CNK_TIER_KEY_BYTES]) {
    char *at = put_decimal(stpcpy(ret_key, name->place), s->section.first_offset, 20);
    at = put_decimal(at + 1, s->section.end_offset - 1, 20);
    cnk_manifest_id(&name->topic_id, at);
    at = put_decimal(at + strlen(at), s->term, 1) + 1;
    put_hex(s->uid, 8, at);
    memcpy(at + 16, ".segment", sizeof ".segment");
}

static int make(cnk_manifest **manifest, cnk_tier *tier, uint64_t group) {
    if (*manifest) return 0;
    *manifest = cnk_calloc(1, sizeof **manifest);
    if (*manifest == NULL) return CHRONIK_ENOMEM;
    (*manifest)->tier = tier;
    (*manifest)->group = group;
    return 0;
}

void cnk_manifest_free(cnk_manifest *m) {
    if (m == NULL) return;
    if (m->tier) cnk_tier_segments_cut(m->tier, m->group, UINT64_MAX, UINT64_MAX);
    cnk_free(m->segments);
    cnk_free(m->dropped);
    cnk_free(m->orders);
    cnk_free(m);
}

/* Up to which entry something has been recorded, committed or not. */
static uint64_t end_of(const cnk_manifest *m) {
    const uint64_t last = m->count > 0 ? m->segments[m->count - 1].segment.section.last_index : 0;
    return last > m->end_index ? last : m->end_index;
}

uint64_t cnk_manifest_next(const cnk_manifest *m) { return m ? end_of(m) + 1 : 1; }
bool cnk_manifest_busy(const cnk_manifest *m) {
    return m && (m->order_count > 0 || (m->count > 0 && m->segments[m->count - 1].entry != 0));
}

/* ---- segments -------------------------------------------------------------------------------------------------------- */

static int add(cnk_manifest *m, const cnk_segment *segment, uint64_t entry) {
    char key[CNK_TIER_KEY_BYTES];
    int rc = cnk_array_reserve((void **)&m->segments, &m->capacity, m->count + 1, sizeof *m->segments);
    cnk_manifest_key(&m->name, segment, key);
    if (rc == 0 && m->tier) rc = cnk_tier_segment_add(m->tier, m->group, segment, key);
    if (rc == 0) m->segments[m->count++] = (cnk_stored_segment){.segment = *segment, .entry = entry};
    return rc;
}

static void read_name(cnk_reader *in, cnk_manifest_name *ret) {
    const uint16_t len = cnk_read_le16(in);
    const uint8_t *place = cnk_read_bytes(in, len);
    const uint8_t *id = cnk_read_bytes(in, sizeof ret->topic_id.bytes);
    if (in->error != 0 || len >= sizeof ret->place) {
        in->error = CHRONIK_ECORRUPT;
        return;
    }
    memcpy(ret->place, place, len);
    ret->place[len] = '\0';
    memcpy(ret->topic_id.bytes, id, sizeof ret->topic_id.bytes);
}

static void write_name(const cnk_manifest_name *name, cnk_writer *out) {
    const size_t len = strlen(name->place);
    cnk_write_le16(out, (uint16_t)len);
    cnk_write_bytes(out, name->place, len);
    cnk_write_bytes(out, name->topic_id.bytes, sizeof name->topic_id.bytes);
}

static int receive_segment(cnk_manifest *m, uint64_t entry, cnk_reader *in) {
    cnk_segment segment;
    read_name(in, &m->name);
    const int rc = in->error ? in->error : cnk_segment_read(in, &segment);
    if (rc != 0) return rc;
    const bool behind = segment.section.first_index > end_of(m) && m->count < CNK_MANIFEST_SEGMENTS_MAX;
    return behind ? add(m, &segment, entry) : 0;
}

static void commit_segment(cnk_manifest *m, cnk_stored_segment *s) {
    s->entry = 0;
    m->end_index = s->segment.section.last_index;
    if (m->tier) cnk_tier_segments_commit(m->tier, m->group, m->end_index);
}

/* ---- what is dropped, and forgotten ------------------------------------------------------------------------------------ */

/* Without memory to remember them they stay, until the next order. */
static void drop(cnk_manifest *m, uint64_t first_index, int64_t at_ms) {
    size_t n = 0;
    while (n < m->count && m->segments[n].entry == 0 && m->segments[n].segment.section.last_index < first_index) n++;
    if (first_index > m->first_index) m->first_index = first_index;
    const int rc =
        cnk_array_reserve((void **)&m->dropped, &m->dropped_capacity, m->dropped_count + n, sizeof *m->dropped);
    CNK_ASSERT(rc == 0); /* reserved when the order was received */
    for (size_t i = 0; i < n; i++) {
        m->dropped[m->dropped_count] = m->segments[i];
        m->dropped[m->dropped_count++].dropped_ms = at_ms;
    }
    memmove(m->segments, m->segments + n, (m->count -= n) * sizeof *m->segments);
    if (m->tier) cnk_tier_segments_cut(m->tier, m->group, first_index, UINT64_MAX);
}

static void forget(cnk_manifest *m, uint64_t first_index) {
    size_t n = 0;
    while (n < m->dropped_count && m->dropped[n].segment.section.last_index < first_index) n++;
    memmove(m->dropped, m->dropped + n, (m->dropped_count -= n) * sizeof *m->dropped);
}

/* ---- the machine ------------------------------------------------------------------------------------------------------- */

static int receive(cnk_manifest *m, uint64_t entry, const uint8_t *command, size_t len) {
    cnk_reader in = cnk_reader_of(command, len);
    const uint8_t version = cnk_read_u8(&in), kind = cnk_read_u8(&in);
    if (in.error != 0 || version != VERSION || kind < RECORD || kind > FORGET) return CHRONIK_EUNSUPPORTED;
    if (kind == RECORD) return receive_segment(m, entry, &in);
    cnk_manifest_order o = {.entry = entry, .kind = kind, .first_index = cnk_read_le64(&in)};
    if (kind == DROP) o.at_ms = (int64_t)cnk_read_le64(&in);
    int rc = in.error;
    if (rc == 0) rc = cnk_array_reserve((void **)&m->orders, &m->order_capacity, m->order_count + 1, sizeof *m->orders);
    if (rc == 0 && kind == DROP)
        rc = cnk_array_reserve((void **)&m->dropped, &m->dropped_capacity, m->dropped_count + m->count,
                               sizeof *m->dropped);
    if (rc == 0) m->orders[m->order_count++] = o;
    return rc;
}

int cnk_manifest_received(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                          const uint8_t *command, size_t len) {
    const int rc = make(manifest, tier, group);
    return rc == 0 ? receive(*manifest, index, command, len) : rc;
}

/* True: the entry was known. */
static bool commit(cnk_manifest *m, uint64_t index) {
    for (size_t i = 0; i < m->count; i++) {
        if (m->segments[i].entry != index) continue;
        commit_segment(m, &m->segments[i]);
        return true;
    }
    if (m->order_count == 0 || m->orders[0].entry != index) return false;
    const cnk_manifest_order o = m->orders[0];
    memmove(m->orders, m->orders + 1, --m->order_count * sizeof *m->orders);
    if (o.kind == DROP)
        drop(m, o.first_index, o.at_ms);
    else
        forget(m, o.first_index);
    return true;
}

/* At a recovery nobody has received it before. */
int cnk_manifest_apply(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index, const uint8_t *command,
                       size_t len) {
    int rc = make(manifest, tier, group);
    if (rc != 0 || commit(*manifest, index) || command == NULL) return rc;
    rc = receive(*manifest, index, command, len);
    if (rc == 0) (void)commit(*manifest, index);
    return rc;
}

void cnk_manifest_taken_back(cnk_manifest *m, uint64_t last_index_kept) {
    if (m == NULL) return;
    const size_t before = m->count;
    while (m->order_count > 0 && m->orders[m->order_count - 1].entry > last_index_kept) m->order_count--;
    while (m->count > 0 && m->segments[m->count - 1].entry > last_index_kept) m->count--;
    if (m->tier && m->count < before) cnk_tier_segments_cut(m->tier, m->group, 0, end_of(m));
}

/* ---- checkpoints ------------------------------------------------------------------------------------------------------- */

int cnk_manifest_snapshot(const cnk_manifest *m, cnk_writer *out) {
    uint32_t count = 0;
    while (m && count < m->count && m->segments[count].entry == 0) count++;
    if (m == NULL || m->end_index == 0) return out->error;
    cnk_write_le32(out, MAGIC);
    cnk_write_u8(out, VERSION);
    write_name(&m->name, out);
    cnk_write_le64(out, m->end_index);
    cnk_write_le64(out, m->first_index);
    cnk_write_le32(out, count);
    for (uint32_t i = 0; i < count; i++) cnk_segment_write(&m->segments[i].segment, out);
    cnk_write_le32(out, (uint32_t)m->dropped_count);
    for (size_t i = 0; i < m->dropped_count; i++) {
        cnk_segment_write(&m->dropped[i].segment, out);
        cnk_write_le64(out, (uint64_t)m->dropped[i].dropped_ms);
    }
    return out->error;
}

bool cnk_manifest_is(const uint8_t *state, size_t len) { return len > 4 && cnk_load_le32(state) == MAGIC; }

int cnk_manifest_last(const uint8_t *state, size_t len, cnk_segment *ret_segment) {
    cnk_manifest_name name;
    cnk_reader in = cnk_reader_of(state, len);
    if (!cnk_manifest_is(state, len)) return CHRONIK_ENOTFOUND;
    (void)cnk_read_bytes(&in, 5);
    read_name(&in, &name);
    (void)cnk_read_bytes(&in, 16);
    const uint32_t count = cnk_read_le32(&in);
    if (in.error == 0 && count == 0) return CHRONIK_ENOTFOUND;
    if (in.error != 0 || count > cnk_reader_left(&in) / CNK_SEGMENT_BYTES) return CHRONIK_ECORRUPT;
    (void)cnk_read_bytes(&in, (size_t)(count - 1) * CNK_SEGMENT_BYTES);
    return cnk_segment_read(&in, ret_segment);
}

static int restore_dropped(cnk_manifest *m, cnk_reader *in) {
    const uint32_t count = cnk_read_le32(in);
    if (count > cnk_reader_left(in) / (CNK_SEGMENT_BYTES + 8)) return CHRONIK_ECORRUPT;
    int rc = cnk_array_reserve((void **)&m->dropped, &m->dropped_capacity, count, sizeof *m->dropped);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        cnk_stored_segment *s = &m->dropped[i];
        *s = (cnk_stored_segment){0};
        rc = cnk_segment_read(in, &s->segment);
        s->dropped_ms = (int64_t)cnk_read_le64(in);
        m->dropped_count++;
    }
    return rc;
}

int cnk_manifest_restore(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, const uint8_t *state, size_t len) {
    cnk_reader in = cnk_reader_of(state, len);
    (void)cnk_read_le32(&in);
    if (cnk_read_u8(&in) != VERSION) return CHRONIK_EUNSUPPORTED;
    cnk_manifest_free(*manifest);
    *manifest = NULL;
    int rc = make(manifest, tier, group);
    if (rc != 0) return rc;
    cnk_manifest *m = *manifest;
    read_name(&in, &m->name);
    const uint64_t end = cnk_read_le64(&in);
    m->first_index = cnk_read_le64(&in);
    const uint32_t count = cnk_read_le32(&in);
    rc = in.error;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        cnk_segment segment;
        rc = cnk_segment_read(&in, &segment);
        if (rc == 0 && segment.section.first_index <= end_of(m)) rc = CHRONIK_ECORRUPT;
        if (rc == 0) rc = add(m, &segment, 0);
    }
    m->end_index = end;
    if (rc == 0) rc = restore_dropped(m, &in);
    if (rc == 0 && (in.error != 0 || cnk_reader_left(&in) != 0)) rc = CHRONIK_ECORRUPT;
    if (rc == 0 && tier) {
        cnk_tier_segments_commit(tier, group, end);
        cnk_tier_segments_cut(tier, group, m->first_index, UINT64_MAX);
    }
    return rc;
}

/* ---- proposing --------------------------------------------------------------------------------------------------------- */

static void head(cnk_writer *w, uint8_t kind) {
    cnk_writer_growing(w, 0);
    cnk_write_u8(w, VERSION);
    cnk_write_u8(w, kind);
}

/* Taken in first, under no number, so that nothing can fail once it is in the log. */
static int propose(cnk_manifest *m, cnk_replica *replica, cnk_writer *w) {
    const size_t orders = m->order_count, segments = m->count;
    uint64_t index = 0;
    int rc = w->error ? w->error : receive(m, UNPROPOSED, w->data, w->len);
    if (rc == 0) rc = cnk_replica_propose_command(replica, w->data, w->len, &index);
    cnk_writer_free(w);
    if (rc != 0) {
        cnk_manifest_taken_back(m, UNPROPOSED - 1);
        return rc;
    }
    if (m->order_count > orders) m->orders[orders].entry = index;
    if (m->count > segments) m->segments[segments].entry = index;
    return 0;
}

int cnk_manifest_record(cnk_manifest **manifest, cnk_tier *tier, cnk_replica *replica, const cnk_manifest_name *name,
                        const cnk_segment *segment) {
    cnk_writer w;
    const int rc = make(manifest, tier, cnk_replica_stream_id(replica));
    if (rc != 0) return rc;
    head(&w, RECORD);
    write_name(name, &w);
    cnk_segment_write(segment, &w);
    return propose(*manifest, replica, &w);
}

int cnk_manifest_drop(cnk_manifest *m, cnk_replica *replica, uint64_t first_index, int64_t now_ms) {
    cnk_writer w;
    head(&w, DROP);
    cnk_write_le64(&w, first_index);
    cnk_write_le64(&w, (uint64_t)now_ms);
    return propose(m, replica, &w);
}

int cnk_manifest_forget(cnk_manifest *m, cnk_replica *replica, uint64_t first_index) {
    cnk_writer w;
    head(&w, FORGET);
    cnk_write_le64(&w, first_index);
    return propose(m, replica, &w);
}
