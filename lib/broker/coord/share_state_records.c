/* Kafka's ShareSnapshot (type 0) and ShareUpdate (type 1). Big-endian; arrays and tags are those of flexible messages.
 *
 *   key       i16 type · i16 length, group · 16 topic id · i32 partition
 *   snapshot  i16 version (0) · i32 snapshot epoch · i32 state epoch · i32 leader epoch · i64 start · i64 created ·
 *             i64 written · ranges · tags: 0 i32 finished offsets, 1000 u64 number, 1001 u64 opener, 1002 i64 stamp
 *   update    i16 version (0) · i32 snapshot epoch · i32 leader epoch · i64 start · ranges · tags: 1000 u64 number
 *   range     i64 first · i64 last · i8 state · i16 deliveries · tags: 1000 i64 due time, 1001 u8 cause,
 *             1002 i32 the rest of the delay
 *
 * Tags from 1000 on are ours. Crash rule: an update holds all changes since the snapshot of its epoch, so the state is
 * the newest snapshot and the newest update of that epoch. Compaction keeps both. */
#include "broker/coord/share_state_records.h"

enum { TAG_FINISHED = 0, TAG_OURS = 1000 };
enum { OUR_NUMBER, OUR_OPENER, OUR_STAMP, OUR_TAGS, OUR_DUE = 0, OUR_CAUSE = 1, OUR_LEFT = 2 };
enum { NAME_TAIL_BYTES = 20, RANGE_BYTES_MIN = 20 };

/* ---- keys ------------------------------------------------------------------------------------------------------- */

void cnk_share_name_write(cnk_writer *w, cnk_text group, const cnk_uuid *topic_id, int32_t partition) {
    cnk_write_be16(w, (uint16_t)group.len);
    cnk_write_bytes(w, group.p, group.len);
    cnk_write_uuid(w, topic_id);
    cnk_write_be32(w, (uint32_t)partition);
}

cnk_uuid cnk_share_name_topic(cnk_text name) {
    cnk_reader r = cnk_reader_of(name.p + name.len - NAME_TAIL_BYTES, NAME_TAIL_BYTES);
    return cnk_read_uuid(&r);
}

void cnk_share_key_write(cnk_writer *w, cnk_share_record_type type, cnk_text name) {
    cnk_write_be16(w, (uint16_t)type);
    cnk_write_bytes(w, name.p, name.len);
}

int cnk_share_key_read(const void *p, size_t len, cnk_share_record_type *ret_type, cnk_text *ret_name) {
    cnk_reader r = cnk_reader_of(p, len);
    const size_t type = cnk_read_be16(&r), group_len = cnk_read_be16(&r);
    if (r.error || type > CNK_SHARE_UPDATE || cnk_reader_left(&r) != group_len + NAME_TAIL_BYTES)
        return CHRONIK_ECORRUPT;
    *ret_type = (cnk_share_record_type)type;
    *ret_name = (cnk_text){(const char *)p + 2, len - 2};
    return 0;
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

static void write_tag(cnk_writer *w, uint32_t tag, size_t len, uint64_t number) {
    cnk_write_uvarint(w, tag);
    cnk_write_uvarint(w, len);
    while (len-- > 0) cnk_write_u8(w, (uint8_t)(number >> 8 * len));
}

static void write_range(cnk_writer *w, const cnk_share_range *range) {
    cnk_write_be64(w, (uint64_t)range->first);
    cnk_write_be64(w, (uint64_t)range->last);
    cnk_write_u8(w, range->state);
    cnk_write_be16(w, (uint16_t)range->count);
    cnk_write_u8(w, (uint8_t)((range->due_ms != 0) + (range->cause != 0) + (range->left_ms != 0)));
    if (range->due_ms != 0) write_tag(w, TAG_OURS + OUR_DUE, 8, (uint64_t)range->due_ms);
    if (range->cause != 0) write_tag(w, TAG_OURS + OUR_CAUSE, 1, range->cause);
    if (range->left_ms != 0) write_tag(w, TAG_OURS + OUR_LEFT, 4, (uint64_t)range->left_ms);
}

void cnk_share_value_write(cnk_writer *w, cnk_share_record_type type, const cnk_share_value *v) {
    const bool snapshot = type == CNK_SHARE_SNAPSHOT;
    cnk_write_be16(w, 0);
    cnk_write_be32(w, (uint32_t)v->snapshot_epoch);
    if (snapshot) cnk_write_be32(w, (uint32_t)v->state_epoch);
    cnk_write_be32(w, (uint32_t)v->leader_epoch);
    cnk_write_be64(w, (uint64_t)v->start);
    if (snapshot) {
        cnk_write_be64(w, (uint64_t)v->created_ms);
        cnk_write_be64(w, (uint64_t)v->written_ms);
    }
    cnk_write_uvarint(w, v->range_count + 1);
    for (size_t i = 0; i < v->range_count; i++) write_range(w, &v->ranges[i]);
    cnk_write_uvarint(w, snapshot ? 3u + (v->start >= 0) : 1);
    if (snapshot && v->start >= 0) {
        const int64_t finished = cnk_share_ranges_finished(v->ranges, v->range_count);
        write_tag(w, TAG_FINISHED, 4, (uint64_t)(finished < INT32_MAX ? finished : INT32_MAX));
    }
    write_tag(w, TAG_OURS + OUR_NUMBER, 8, v->number);
    if (!snapshot) return;
    write_tag(w, TAG_OURS + OUR_OPENER, 8, v->opener);
    write_tag(w, TAG_OURS + OUR_STAMP, 8, (uint64_t)v->stamp);
}

/* All our tags are numbers; a missing one is 0. */
static void read_tags(cnk_reader *r, uint64_t ours[OUR_TAGS]) {
    memset(ours, 0, OUR_TAGS * sizeof *ours);
    for (uint32_t count = cnk_read_uvarint32(r); count > 0 && r->error == 0; count--) {
        const uint32_t tag = cnk_read_uvarint32(r), len = cnk_read_uvarint32(r);
        const uint8_t *p = cnk_read_bytes(r, len);
        if (p == NULL || tag < TAG_OURS || tag >= TAG_OURS + OUR_TAGS) continue;
        for (uint32_t i = 0; i < len; i++) ours[tag - TAG_OURS] = ours[tag - TAG_OURS] << 8 | p[i];
    }
}

static void read_range(cnk_reader *r, cnk_share_range *range) {
    uint64_t ours[OUR_TAGS];
    range->first = (int64_t)cnk_read_be64(r);
    range->last = (int64_t)cnk_read_be64(r);
    range->state = cnk_read_u8(r);
    range->count = (int16_t)cnk_read_be16(r);
    read_tags(r, ours);
    range->due_ms = (int64_t)ours[OUR_DUE];
    range->cause = (uint8_t)ours[OUR_CAUSE];
    range->left_ms = (int32_t)ours[OUR_LEFT];
}

int cnk_share_value_read(const void *p, size_t len, cnk_share_record_type type, cnk_share_value *ret_value) {
    cnk_reader r = cnk_reader_of(p, len);
    cnk_share_value v = {0};
    cnk_share_range *ranges = NULL;
    uint64_t ours[OUR_TAGS];
    if (cnk_read_be16(&r) != 0) return CHRONIK_ECORRUPT;
    v.snapshot_epoch = (int32_t)cnk_read_be32(&r);
    if (type == CNK_SHARE_SNAPSHOT) v.state_epoch = (int32_t)cnk_read_be32(&r);
    v.leader_epoch = (int32_t)cnk_read_be32(&r);
    v.start = (int64_t)cnk_read_be64(&r);
    if (type == CNK_SHARE_SNAPSHOT) {
        v.created_ms = (int64_t)cnk_read_be64(&r);
        v.written_ms = (int64_t)cnk_read_be64(&r);
    }
    v.range_count = cnk_read_uvarint32(&r) - 1u;
    if (v.start < -1 || v.range_count > cnk_reader_left(&r) / RANGE_BYTES_MIN) return CHRONIK_ECORRUPT;
    if (v.range_count > 0 && (ranges = cnk_calloc(v.range_count, sizeof *ranges)) == NULL) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < v.range_count; i++) read_range(&r, &ranges[i]);
    read_tags(&r, ours);
    if (r.error || !cnk_share_ranges_are_sound(ranges, v.range_count)) {
        cnk_free(ranges);
        return CHRONIK_ECORRUPT;
    }
    v.ranges = ranges;
    v.number = ours[OUR_NUMBER];
    v.opener = ours[OUR_OPENER];
    v.stamp = (int64_t)ours[OUR_STAMP];
    *ret_value = v;
    return 0;
}

void cnk_share_value_free(cnk_share_value *value) { cnk_free((void *)(uintptr_t)value->ranges); }

/* ---- ranges ----------------------------------------------------------------------------------------------------- */

bool cnk_share_ranges_are_sound(const cnk_share_range *ranges, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const cnk_share_range *r = &ranges[i];
        if (r->first <= (i > 0 ? r[-1].last : -1) || r->last < r->first || r->last == INT64_MAX) return false;
        if (r->count < 0 || r->state == CNK_SHARE_ACQUIRED || r->state > CNK_SHARE_ARCHIVED) return false;
    }
    return true;
}

int64_t cnk_share_ranges_finished(const cnk_share_range *ranges, size_t count) {
    int64_t finished = 0;
    for (size_t i = 0; i < count; i++)
        if (ranges[i].state == CNK_SHARE_ACKNOWLEDGED || ranges[i].state == CNK_SHARE_ARCHIVED)
            finished += ranges[i].last - ranges[i].first + 1;
    return finished;
}

/* Appends the range's offsets in [from, end). */
static void append(cnk_share_range *to, size_t *count, cnk_share_range range, int64_t from, int64_t end) {
    cnk_share_range *before = *count > 0 ? &to[*count - 1] : NULL;
    if (range.first < from) range.first = from;
    if (range.last >= end) range.last = end - 1;
    if (range.first > range.last) return;
    if (before && before->last + 1 == range.first && before->state == range.state && before->count == range.count &&
        before->due_ms == range.due_ms && before->cause == range.cause &&
        (range.due_ms != 0 || before->left_ms == range.left_ms))
        before->last = range.last;
    else
        to[(*count)++] = range;
}

size_t cnk_share_ranges_merge(const cnk_share_value *snapshot, const cnk_share_value *update, cnk_share_range *to) {
    int64_t from = update->start;
    size_t count = 0;
    for (size_t u = 0, s = 0;; u++) {
        const int64_t end = u < update->range_count ? update->ranges[u].first : INT64_MAX;
        for (; s < snapshot->range_count; s++) {
            append(to, &count, snapshot->ranges[s], from, end);
            if (snapshot->ranges[s].last >= end) break;
        }
        if (u == update->range_count) return count;
        append(to, &count, update->ranges[u], from, INT64_MAX);
        if (update->ranges[u].last >= from) from = update->ranges[u].last + 1;
    }
}
