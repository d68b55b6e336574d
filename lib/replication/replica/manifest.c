/* The list of a partition's segments. It is a state machine: its commands are entries of the partition's log, so all replicas
 * have the same list, and a new leader continues with it.
 *
 * Command, little-endian: u8 version (1) · u8 kind, then
 *   RECORD   u16 length and bytes of the place · 16B topic id · a segment (segment/pack.h)
 *   DROP     u64 index · i64 time: segments that end before the index are not wanted any more
 *   FORGET   u64 index: the objects of dropped segments that end before the index are deleted
 *   FOLD     a page's row (segment/page.h): it takes the place of its segments
 *   UNFOLD   a page's row · its object: the segments take the place of the page, which is the first row
 * Snapshot: u32 "CSEG" · u8 version (1) · place and id as above · u64 index of the last entry that was ever recorded ·
 *   u64 index before which nothing is wanted · u32 count and the segments · u32 count and the dropped ones, each with i64 time
 * From the first FOLD on it has version 2: rows (segment/page.h) stand for the segments, and each dropped one ends with u8 unfolded.
 *   Then follow u64 folded index · u8 count (0 or 1) and the row of the unfolded page.
 *
 * - The tier learns of a segment when the RECORD entry is appended, because the object exists by then. A replica may delete its
 *   own copy only after the entry is committed.
 * - A RECORD whose segment does not begin behind all earlier ones is ignored, by every replica. So is a FOLD or an UNFOLD that does not
 *   fit the rows.
 * - The first and the last row are not folded, and no segment is folded twice. A page that has become the first row is unfolded, so
 *   that retention drops its segments one by one.
 * - An unfolded page stays in the store until its last segment is dropped: older copies of the data directory lead through it.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "replication/replica/manifest.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"

#define MAGIC UINT32_C(0x47455343) /* "CSEG" */
#define VERSION 1
#define VERSION_PAGES 2 /* of snapshots */
#define UNPROPOSED UINT64_MAX

enum { RECORD = 1, DROP = 2, FORGET = 3, FOLD = 4, UNFOLD = 5 };

static int make(cnk_manifest **manifest, cnk_tier *tier, uint64_t group) {
    if (*manifest) return 0;
    *manifest = cnk_calloc(1, sizeof **manifest);
    if (*manifest == NULL) return CHRONIK_ENOMEM;
    (*manifest)->tier = tier;
    (*manifest)->group = group;
    return 0;
}

void cnk_replica_manifest_free(cnk_manifest *m) {
    if (m == NULL) return;
    if (m->tier) cnk_tier_segments_cut(m->tier, m->group, UINT64_MAX, UINT64_MAX);
    cnk_free(m->segments);
    cnk_free(m->dropped);
    while (m->order_count > 0) cnk_free(m->orders[--m->order_count].segments);
    cnk_free(m->orders);
    cnk_free(m);
}

/* Up to which entry something has been recorded, committed or not. */
static uint64_t end_of(const cnk_manifest *m) {
    const uint64_t last = m->count > 0 ? m->segments[m->count - 1].segment.section.last_index : 0;
    return last > m->end_index ? last : m->end_index;
}

uint64_t cnk_replica_manifest_next(const cnk_manifest *m) { return m ? end_of(m) + 1 : 1; }
bool cnk_replica_manifest_busy(const cnk_manifest *m) {
    return m && (m->order_count > 0 || (m->count > 0 && m->segments[m->count - 1].entry != 0));
}

/* ---- segments -------------------------------------------------------------------------------------------------------- */

/* The list has no more rows than this when all orders are committed. */
static size_t rows_to_come(const cnk_manifest *m) {
    size_t count = m->count;
    for (size_t i = 0; i < m->order_count; i++)
        if (m->orders[i].kind == UNFOLD) count += m->orders[i].page.page.count;
    return count;
}

static int reserve(cnk_manifest *m, size_t more) {
    return cnk_array_reserve((void **)&m->segments, &m->capacity, rows_to_come(m) + more, sizeof *m->segments);
}

static int add(cnk_manifest *m, const cnk_segment *segment, uint64_t entry) {
    int rc = reserve(m, 1);
    if (rc == 0 && m->tier) rc = cnk_tier_segment_add(m->tier, m->group, segment, &m->name);
    if (rc == 0) m->segments[m->count++] = (cnk_stored_segment){.segment = *segment, .entry = entry};
    return rc;
}

static void read_name(cnk_reader *in, cnk_segment_name *ret) {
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

static void write_name(const cnk_segment_name *name, cnk_writer *out) {
    const size_t len = strlen(name->place);
    cnk_write_le16(out, (uint16_t)len);
    cnk_write_bytes(out, name->place, len);
    cnk_write_bytes(out, name->topic_id.bytes, sizeof name->topic_id.bytes);
}

/* Releases without pages ignore a segment then. With pages only the leader minds the limit, since replicas fold at different times. */
static bool is_full(const cnk_manifest *m) {
    for (size_t i = 0; i < m->order_count; i++)
        if (m->orders[i].kind == FOLD) return false;
    return m->folded_index == 0 && m->count >= CNK_MANIFEST_ROWS_MAX;
}

static int receive_segment(cnk_manifest *m, uint64_t entry, cnk_reader *in) {
    cnk_segment segment;
    read_name(in, &m->name);
    const int rc = in->error ? in->error : cnk_segment_read(in, &segment);
    if (rc != 0) return rc;
    const bool behind = segment.section.first_index > end_of(m) && !is_full(m);
    return behind ? add(m, &segment, entry) : 0;
}

static void commit_segment(cnk_manifest *m, cnk_stored_segment *s) {
    s->entry = 0;
    m->end_index = s->segment.section.last_index;
    if (m->tier) cnk_tier_segments_commit(m->tier, m->group, m->end_index);
}

/* ---- pages ----------------------------------------------------------------------------------------------------------- */

/* The number of the first row that begins behind the index. */
static size_t row_behind(const cnk_manifest *m, uint64_t index) {
    size_t low = 0, high = m->count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (m->segments[mid].segment.section.first_index <= index)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* A gap between two segments ends a page early. */
uint32_t cnk_replica_manifest_foldable(const cnk_manifest *m, uint32_t size, size_t *ret_first) {
    if (m == NULL || size == 0) return 0;
    const size_t behind = row_behind(m, m->folded_index), first = behind > 0 ? behind : 1;
    if (first + size >= m->count || m->segments[first + size].entry != 0) return 0;
    const cnk_stored_segment *rows = m->segments + first;
    uint32_t count = 1;
    while (count < size && cnk_page_continues(&rows[count - 1].segment, &rows[count].segment)) count++;
    *ret_first = first;
    return count;
}

static void fold(cnk_manifest *m, const cnk_segment *page) {
    const uint32_t count = page->page.count;
    size_t first = 0;
    if (cnk_replica_manifest_foldable(m, count, &first) != count) return;
    cnk_stored_segment *rows = m->segments + first;
    if (rows->segment.section.first_index != page->section.first_index ||
        rows[count - 1].segment.section.last_index != page->section.last_index)
        return;
    rows->segment = *page;
    memmove(rows + 1, rows + count, (m->count - first - count) * sizeof *rows);
    m->count -= count - 1;
    m->folded_index = page->section.last_index;
    if (m->tier) cnk_tier_segments_swap(m->tier, m->group, page, 1);
}

static void unfold(cnk_manifest *m, const cnk_segment *page, const cnk_segment *segments) {
    const uint32_t count = page->page.count;
    const cnk_segment *first = m->count > 0 ? &m->segments->segment : NULL;
    if (!first || !cnk_is_page(first) || first->page.crc != page->page.crc ||
        first->section.last_index != page->section.last_index)
        return;
    CNK_ASSERT(m->count + count <= m->capacity); /* reserved when the order was received */
    m->unfolded = *first;
    memmove(m->segments + count, m->segments + 1, (m->count - 1) * sizeof *m->segments);
    for (uint32_t i = 0; i < count; i++) m->segments[i] = (cnk_stored_segment){.segment = segments[i]};
    m->count += count - 1;
    if (m->tier) cnk_tier_segments_swap(m->tier, m->group, segments, count);
}

static int read_page(cnk_reader *in, cnk_segment *ret_page) {
    const int rc = cnk_page_row_read(in, ret_page);
    return rc == 0 && !cnk_is_page(ret_page) ? CHRONIK_ECORRUPT : rc;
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
        const cnk_segment *row = &m->segments[i].segment;
        const bool last = cnk_is_page(&m->unfolded) && m->unfolded.section.last_index == row->section.last_index;
        m->dropped[m->dropped_count++] =
            (cnk_stored_segment){.segment = last ? m->unfolded : *row, .dropped_ms = at_ms, .unfolded = last};
        if (last) m->unfolded = (cnk_segment){0};
    }
    if (n > 0) memmove(m->segments, m->segments + n, (m->count -= n) * sizeof *m->segments);
    if (m->tier) cnk_tier_segments_cut(m->tier, m->group, first_index, UINT64_MAX);
}

static void forget(cnk_manifest *m, uint64_t first_index) {
    size_t n = 0;
    while (n < m->dropped_count && m->dropped[n].segment.section.last_index < first_index) n++;
    if (n > 0) memmove(m->dropped, m->dropped + n, (m->dropped_count -= n) * sizeof *m->dropped);
}

/* ---- the machine ------------------------------------------------------------------------------------------------------- */

static int receive(cnk_manifest *m, uint64_t entry, const uint8_t *command, size_t len) {
    cnk_reader in = cnk_reader_of(command, len);
    const uint8_t version = cnk_read_u8(&in), kind = cnk_read_u8(&in);
    if (in.error != 0 || version != VERSION || kind < RECORD || kind > UNFOLD) return CHRONIK_EUNSUPPORTED;
    if (kind == RECORD) return receive_segment(m, entry, &in);
    cnk_manifest_order o = {.entry = entry, .kind = kind};
    if (kind == DROP || kind == FORGET) o.first_index = cnk_read_le64(&in);
    if (kind == DROP) o.at_ms = (int64_t)cnk_read_le64(&in);
    int rc = kind == FOLD || kind == UNFOLD ? read_page(&in, &o.page) : in.error;
    if (rc == 0) rc = cnk_array_reserve((void **)&m->orders, &m->order_capacity, m->order_count + 1, sizeof *m->orders);
    if (rc == 0 && kind == DROP)
        rc = cnk_array_reserve((void **)&m->dropped, &m->dropped_capacity, m->dropped_count + rows_to_come(m),
                               sizeof *m->dropped);
    if (rc == 0 && kind == UNFOLD) rc = reserve(m, o.page.page.count);
    if (rc == 0 && kind == UNFOLD) rc = cnk_page_parse(&o.page, in.p, cnk_reader_left(&in), &o.segments);
    if (rc == 0) m->orders[m->order_count++] = o;
    return rc;
}

int cnk_replica_manifest_received(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                                  const uint8_t *command, size_t len) {
    const int rc = make(manifest, tier, group);
    return rc == 0 ? receive(*manifest, index, command, len) : rc;
}

/* True: the entry was known. */
static bool commit(cnk_manifest *m, uint64_t index) {
    for (size_t i = m->count; i > 0 && m->segments[i - 1].entry != 0; i--) {
        if (m->segments[i - 1].entry != index) continue;
        commit_segment(m, &m->segments[i - 1]);
        return true;
    }
    if (m->order_count == 0 || m->orders[0].entry != index) return false;
    const cnk_manifest_order o = m->orders[0];
    memmove(m->orders, m->orders + 1, --m->order_count * sizeof *m->orders);
    if (o.kind == DROP)
        drop(m, o.first_index, o.at_ms);
    else if (o.kind == FORGET)
        forget(m, o.first_index);
    else if (o.kind == FOLD)
        fold(m, &o.page);
    else
        unfold(m, &o.page, o.segments);
    cnk_free(o.segments);
    return true;
}

/* At a recovery nobody has received it before. */
int cnk_replica_manifest_apply(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                               const uint8_t *command, size_t len) {
    int rc = make(manifest, tier, group);
    if (rc != 0 || commit(*manifest, index) || command == NULL) return rc;
    rc = receive(*manifest, index, command, len);
    if (rc == 0) (void)commit(*manifest, index);
    return rc;
}

void cnk_replica_manifest_taken_back(cnk_manifest *m, uint64_t last_index_kept) {
    if (m == NULL) return;
    const size_t before = m->count;
    while (m->order_count > 0 && m->orders[m->order_count - 1].entry > last_index_kept)
        cnk_free(m->orders[--m->order_count].segments);
    while (m->count > 0 && m->segments[m->count - 1].entry > last_index_kept) m->count--;
    if (m->tier && m->count < before) cnk_tier_segments_cut(m->tier, m->group, 0, end_of(m));
}

/* ---- checkpoints ------------------------------------------------------------------------------------------------------- */

static void write_row(bool pages, const cnk_segment *row, cnk_writer *out) {
    (pages ? cnk_page_row_write : cnk_segment_write)(row, out);
}

static int read_row(bool pages, cnk_reader *in, cnk_segment *ret_row) {
    return pages ? cnk_page_row_read(in, ret_row) : cnk_segment_read(in, ret_row);
}

int cnk_replica_manifest_snapshot(const cnk_manifest *m, cnk_writer *out) {
    uint32_t count = 0;
    while (m && count < m->count && m->segments[count].entry == 0) count++;
    if (m == NULL || m->end_index == 0) return out->error;
    const bool pages = m->folded_index > 0;
    cnk_write_le32(out, MAGIC);
    cnk_write_u8(out, pages ? VERSION_PAGES : VERSION);
    write_name(&m->name, out);
    cnk_write_le64(out, m->end_index);
    cnk_write_le64(out, m->first_index);
    cnk_write_le32(out, count);
    for (uint32_t i = 0; i < count; i++) write_row(pages, &m->segments[i].segment, out);
    cnk_write_le32(out, (uint32_t)m->dropped_count);
    for (size_t i = 0; i < m->dropped_count; i++) {
        write_row(pages, &m->dropped[i].segment, out);
        cnk_write_le64(out, (uint64_t)m->dropped[i].dropped_ms);
        if (pages) cnk_write_u8(out, m->dropped[i].unfolded);
    }
    if (!pages) return out->error;
    cnk_write_le64(out, m->folded_index);
    cnk_write_u8(out, cnk_is_page(&m->unfolded));
    if (cnk_is_page(&m->unfolded)) cnk_page_row_write(&m->unfolded, out);
    return out->error;
}

bool cnk_replica_manifest_is(const uint8_t *state, size_t len) { return len > 4 && cnk_load_le32(state) == MAGIC; }

int cnk_replica_manifest_last(const uint8_t *state, size_t len, cnk_segment *ret_segment) {
    cnk_segment_name name;
    cnk_reader in = cnk_reader_of(state, len);
    if (!cnk_replica_manifest_is(state, len)) return CHRONIK_ENOTFOUND;
    (void)cnk_read_bytes(&in, 5);
    read_name(&in, &name);
    (void)cnk_read_bytes(&in, 16);
    const uint32_t count = cnk_read_le32(&in);
    if (in.error == 0 && count == 0) return CHRONIK_ENOTFOUND;
    int rc = in.error;
    for (uint32_t i = 0; rc == 0 && i < count; i++) rc = read_row(state[4] == VERSION_PAGES, &in, ret_segment);
    return rc;
}

static int restore_dropped(cnk_manifest *m, bool pages, cnk_reader *in) {
    const uint32_t count = cnk_read_le32(in);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        cnk_stored_segment s = {0};
        rc = read_row(pages, in, &s.segment);
        s.dropped_ms = (int64_t)cnk_read_le64(in);
        s.unfolded = pages && cnk_read_u8(in);
        if (rc == 0) rc = cnk_array_reserve((void **)&m->dropped, &m->dropped_capacity, i + 1, sizeof *m->dropped);
        if (rc == 0) m->dropped[m->dropped_count++] = s;
    }
    return rc;
}

int cnk_replica_manifest_restore(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, const uint8_t *state,
                                 size_t len) {
    cnk_reader in = cnk_reader_of(state, len);
    (void)cnk_read_le32(&in);
    const uint8_t version = cnk_read_u8(&in);
    const bool pages = version == VERSION_PAGES;
    if (version != VERSION && !pages) return CHRONIK_EUNSUPPORTED;
    cnk_replica_manifest_free(*manifest);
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
        rc = read_row(pages, &in, &segment);
        if (rc == 0 && segment.section.first_index <= end_of(m)) rc = CHRONIK_ECORRUPT;
        if (rc == 0) rc = add(m, &segment, 0);
    }
    m->end_index = end;
    if (rc == 0) rc = restore_dropped(m, pages, &in);
    if (rc == 0 && pages) m->folded_index = cnk_read_le64(&in);
    if (rc == 0 && pages && cnk_read_u8(&in)) rc = read_page(&in, &m->unfolded);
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
        cnk_replica_manifest_taken_back(m, UNPROPOSED - 1);
        return rc;
    }
    if (m->order_count > orders) m->orders[orders].entry = index;
    if (m->count > segments) m->segments[segments].entry = index;
    return 0;
}

int cnk_replica_manifest_record(cnk_manifest **manifest, cnk_tier *tier, cnk_replica *replica,
                                const cnk_segment_name *name, const cnk_segment *segment) {
    cnk_writer w;
    const int rc = make(manifest, tier, cnk_replica_stream_id(replica));
    if (rc != 0) return rc;
    head(&w, RECORD);
    write_name(name, &w);
    cnk_segment_write(segment, &w);
    return propose(*manifest, replica, &w);
}

int cnk_replica_manifest_drop(cnk_manifest *m, cnk_replica *replica, uint64_t first_index, int64_t now_ms) {
    cnk_writer w;
    head(&w, DROP);
    cnk_write_le64(&w, first_index);
    cnk_write_le64(&w, (uint64_t)now_ms);
    return propose(m, replica, &w);
}

int cnk_replica_manifest_forget(cnk_manifest *m, cnk_replica *replica, uint64_t first_index) {
    cnk_writer w;
    head(&w, FORGET);
    cnk_write_le64(&w, first_index);
    return propose(m, replica, &w);
}

int cnk_replica_manifest_fold(cnk_manifest *m, cnk_replica *replica, const cnk_segment *page) {
    cnk_writer w;
    head(&w, FOLD);
    cnk_page_row_write(page, &w);
    return propose(m, replica, &w);
}

int cnk_replica_manifest_unfold(cnk_manifest *m, cnk_replica *replica, const cnk_segment *page,
                                const cnk_segment *segments) {
    cnk_writer w;
    head(&w, UNFOLD);
    cnk_page_row_write(page, &w);
    cnk_page_write(segments, page->page.count, &w, &(cnk_segment){0});
    return propose(m, replica, &w);
}
