/* Shows fsck's streams to their owner, and takes its changes; see review.h. */
#include "storage/wal/review.h"

#include "platform/base/crc32c.h"
#include "storage/wal/fsck.h"

bool cnk_fsck_has_damage(const cnk_fsck *k) { return k->findings > 0; }

bool cnk_fsck_has_lost_blocks(const cnk_fsck *k) { return k->unknown_lsn > 0 && k->unknown_lsn >= k->checkpoint_lsn; }

int cnk_fsck_mark_torn(cnk_fsck *k) { return cnk_wal_torn_mark(k->wal, k->err); }

static bool view(const cnk_fsck *k, const cnk_fsck_stream *s, cnk_fsck_view *ret_view) {
    if (s)
        *ret_view =
            (cnk_fsck_view){s->now, s->blob, (size_t)s->blob_len, s->blob_applied, cnk_fsck_end_is_unknown(k, s)};
    return s != NULL;
}

bool cnk_fsck_view_next(const cnk_fsck *k, size_t *it, cnk_fsck_view *ret_view) {
    return view(k, cnk_map_next(&k->streams, it), ret_view);
}

bool cnk_fsck_view_get(const cnk_fsck *k, uint64_t stream, cnk_fsck_view *ret_view) {
    return view(k, cnk_map_get(&k->streams, stream), ret_view);
}

int cnk_fsck_entry_read(cnk_fsck *k, uint64_t stream, uint64_t index, cnk_wal_entry *ret_entry,
                        const uint8_t **ret_payload) {
    const cnk_fsck_stream *s = cnk_map_get(&k->streams, stream);
    const cnk_fsck_entry *e = s ? cnk_mend_entry_at(s, index) : NULL;
    if (!e) return CHRONIK_ENOTFOUND;
    if (e->state != FSCK_GOOD) return CHRONIK_ECORRUPT;

    *ret_entry = e->row.e;
    *ret_payload = e->payload;
    if (e->payload || e->row.e.len == 0) return 0;

    const int code = cnk_fsck_window(k, e->file, e->pos, e->row.e.len, ret_payload);
    return code == 0 && !*ret_payload ? CHRONIK_EIO : code;
}

cnk_fsck_remains cnk_fsck_entry_row(const cnk_fsck *k, uint64_t stream, uint64_t index, cnk_wal_entry *ret_entry) {
    const cnk_fsck_entry *e = cnk_mend_entry_at(cnk_map_get(&k->streams, stream), index);
    CNK_ASSERT(e != NULL);

    *ret_entry = e->state == FSCK_LOST && e->original ? *e->original : e->row.e;
    if (e->state == FSCK_GOOD) return CNK_FSCK_WHOLE;
    return e->original ? CNK_FSCK_ROW : CNK_FSCK_NOTHING;
}

/* Offsets must not fall from one entry to the next. */
static void move_lost_behind(const cnk_fsck_stream *s, const cnk_wal_entry *entry) {
    const int64_t end_offset = entry->base_offset + entry->count;
    cnk_fsck_entry *e;
    for (uint64_t index = entry->index + 1; (e = cnk_mend_entry_at(s, index)) && e->state == FSCK_LOST; index++)
        if (e->row.e.base_offset < end_offset) e->row.e.base_offset = end_offset;
}

int cnk_fsck_entry_give_up(cnk_fsck *k, uint64_t stream, uint64_t index) {
    const cnk_fsck_stream *s = cnk_map_get(&k->streams, stream);
    cnk_fsck_entry *e = cnk_mend_entry_at(s, index);
    k->findings++;
    return cnk_mend_entry_lose(k, s, e, index, e->row.e.term, e->row.e.base_offset);
}

int cnk_fsck_entry_put(cnk_fsck *k, uint64_t stream, const cnk_wal_entry *entry, const void *payload) {
    cnk_fsck_stream *s = cnk_map_get(&k->streams, stream);
    cnk_fsck_entry *e = NULL;
    uint8_t *copy = cnk_arena_alloc(&k->payloads, entry->len);
    int code = copy ? 0 : CHRONIK_ENOMEM;
    if (code == 0 && !s) code = cnk_mend_stream(k, stream, &s);
    if (code == 0) code = cnk_mend_entry_make(k, s, entry->index, &e);
    if (code) return code;

    const bool replaces = e->state == FSCK_LOST;
    CNK_ASSERT(replaces || entry->index == s->now.last_index + 1);
    cnk_wal_row row = {.stream = stream, .frame = CNK_FRAME_ENTRY, .flags = 0x80, .e = *entry};
    if (replaces)
        row.e.term = e->row.e.term;
    else if (entry->term < s->now.last_term)
        row.e.term = s->now.last_term;

    if (!replaces)
        row.e.base_offset = s->now.next_offset;
    else if (entry->count == 0)
        row.e.base_offset = e->row.e.base_offset;
    else
        move_lost_behind(s, entry);
    row.crc = cnk_crc32c_copy(0, copy, payload, entry->len);
    *e = (cnk_fsck_entry){.row = row, .state = FSCK_GOOD, .payload = copy, .again = true};

    if (replaces)
        k->lost--;
    else
        cnk_wal_state_apply(&s->now, &row);
    k->findings++;
    return 0;
}
