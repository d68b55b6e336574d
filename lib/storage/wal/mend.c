/* Applies rows to streams for fsck. It works like replay.c, but continues where rows are missing or damaged.
 *
 * An entry that is missing, or whose payload is damaged, is replaced by an empty one of the same index and term. It
 * takes no offsets, and leaves a gap like those of compaction. All later entries keep their indexes and offsets. */
#include <stdarg.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/fsck.h"

typedef unsigned long long ull;

void cnk_fsck_say(cnk_fsck *k, const char *format, ...) {
    char text[600];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (k->line) k->line(k->arg, text);
}

void cnk_fsck_finding(cnk_fsck *k, cnk_fsck_file *f, const char *format, ...) {
    char text[500];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    k->findings++;
    if (f) f->damaged = true;
    cnk_fsck_say(k, "damage: %s%s%s", f ? f->name : "", f ? ": " : "", text);
}

int cnk_mend_stream(cnk_fsck *k, uint64_t id, cnk_fsck_stream **ret_stream) {
    cnk_fsck_stream *s = cnk_calloc(1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    s->now.id = id;
    s->now.first_index = 1;
    if (cnk_map_put(&k->streams, id, s)) {
        cnk_free(s);
        return CHRONIK_ENOMEM;
    }
    *ret_stream = s;
    return 0;
}

void cnk_mend_stream_free(cnk_fsck_stream *s) {
    cnk_free(s->entries);
    cnk_free(s->held);
    cnk_free(s);
}

cnk_fsck_entry *cnk_mend_entry_at(const cnk_fsck_stream *s, uint64_t index) {
    uint64_t base = s->now.released_index + 1;
    return index >= base && index - base < s->count ? &s->entries[index - base] : NULL;
}

static void mend_cut_after(cnk_fsck_stream *s, uint64_t index) {
    uint64_t keep = index > s->now.released_index ? index - s->now.released_index : 0;
    if (keep < s->count) s->count = (size_t)keep;
}

int cnk_mend_entry_make(cnk_fsck *k, cnk_fsck_stream *s, uint64_t index, cnk_fsck_entry **ret_entry) {
    uint64_t want = index - s->now.released_index;
    uint64_t rows = 0; /* that the files could hold */
    for (size_t n = 0; want > s->capacity && n < k->files_count; n++) rows += k->files[n].bytes / CNK_WAL_ROW_BYTES;
    if (want > s->capacity && want > rows + CNK_FSCK_LOST_MAX)
        return cnk_error(k->err, CHRONIK_ECORRUPT, 0, "stream %llu: %llu entries are more than can be true or repaired",
                         (ull)s->now.id, (ull)want);
    if (cnk_array_reserve((void **)&s->entries, &s->capacity, (size_t)want, sizeof *s->entries)) return CHRONIK_ENOMEM;
    if (want > s->count) {
        memset(&s->entries[s->count], 0, ((size_t)want - s->count) * sizeof *s->entries);
        s->count = (size_t)want;
    }
    *ret_entry = &s->entries[want - 1];
    return 0;
}

int cnk_mend_entry_lose(cnk_fsck *k, const cnk_fsck_stream *s, cnk_fsck_entry *e, uint64_t index, uint32_t term,
                        int64_t offset) {
    memset(e, 0, sizeof *e);
    e->row = (cnk_wal_row){.stream = s->now.id, .frame = CNK_FRAME_ENTRY, .flags = 0x80};
    e->row.e = (cnk_wal_entry){
        .index = index, .term = term, .kind = CNK_ENTRY_LEADER, .base_offset = offset, .max_timestamp = -1};
    e->state = FSCK_LOST;
    if (++k->lost <= CNK_FSCK_LOST_MAX) return 0;
    return cnk_error(k->err, CHRONIK_ECORRUPT, 0, "stream %llu: more entries are missing than can be repaired",
                     (ull)s->now.id);
}

static int lose_payload(cnk_fsck *k, const cnk_fsck_stream *s, cnk_fsck_entry *e, const cnk_wal_entry *entry) {
    cnk_wal_entry *original = cnk_arena_alloc(&k->payloads, sizeof *original);
    if (!original) return CHRONIK_ENOMEM;

    const int code = cnk_mend_entry_lose(k, s, e, entry->index, entry->term, entry->base_offset);
    *original = *entry;
    e->original = original;
    return code;
}

static int entry_place(cnk_fsck *k, cnk_fsck_stream *s, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t pos,
                       bool lost) {
    cnk_fsck_entry *e;
    int code = cnk_mend_entry_make(k, s, row->e.index, &e);
    if (code) return code;
    if (lost && row->frame == CNK_FRAME_REWRITE && e->state == FSCK_GOOD && e->row.e.term == row->e.term) return 0;
    if (lost) return lose_payload(k, s, e, &row->e);
    *e = (cnk_fsck_entry){.row = *row, .file = f, .pos = pos, .state = FSCK_GOOD};
    e->row.frame = CNK_FRAME_ENTRY;
    return 0;
}

/* The entries after the last one, up to this one, are lost. */
static int fill_to(cnk_fsck *k, cnk_fsck_stream *s, uint64_t index, uint32_t term) {
    cnk_fsck_entry *e;
    for (uint64_t i = s->now.last_index + 1; i <= index; i++) {
        int code = cnk_mend_entry_make(k, s, index, &e); /* all of them at once, so that a wild index fails early */
        if (code == 0) code = cnk_mend_entry_lose(k, s, cnk_mend_entry_at(s, i), i, term, s->now.next_offset);
        if (code) return code;
        s->now.last_index = i;
        s->now.last_term = term;
    }
    return 0;
}

/* From here on the checkpoint's state holds; what it has and nobody else is lost. */
static int mend_settle(cnk_fsck *k, cnk_fsck_stream *s) {
    if (s->settled) return 0;
    s->settled = true;
    mend_cut_after(s, s->now.last_index);
    cnk_fsck_entry *e;
    int code = 0;
    if (s->now.last_index > s->now.released_index) code = cnk_mend_entry_make(k, s, s->now.last_index, &e);
    int64_t offset = s->now.released_offset;
    uint32_t term = s->now.released_term;
    for (size_t n = 0; code == 0 && n < s->count; n++) {
        e = &s->entries[n];
        bool last = n + 1 == s->count;
        if (last && e->state == FSCK_GOOD && e->row.e.term != s->now.last_term) e->state = FSCK_HOLE;
        if (e->state == FSCK_HOLE)
            code = cnk_mend_entry_lose(k, s, e, s->now.released_index + 1 + n, last ? s->now.last_term : term, offset);
        offset = e->row.e.base_offset + (e->original ? e->original->count : e->row.e.count);
        term = e->row.e.term;
    }
    return code;
}

static void row_dropped(cnk_fsck *k, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t lsn, const char *why) {
    cnk_fsck_finding(k, f, "block %llu, stream %llu, index %llu: %s; left out", (ull)lsn, (ull)row->stream,
                     (ull)row->e.index, why);
}

static void back_to(cnk_fsck_stream *s, uint64_t index) {
    mend_cut_after(s, index);
    const cnk_fsck_entry *e = cnk_mend_entry_at(s, index);
    s->now.last_index = index;
    s->now.last_term = e ? e->row.e.term : s->now.released_term;
    s->now.next_offset = e ? e->row.e.base_offset + e->row.e.count : s->now.released_offset;
}

static int mend_entry(cnk_fsck *k, cnk_fsck_stream *s, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t pos,
                      uint64_t lsn, bool lost) {
    uint64_t index = row->e.index;
    if (row->frame == CNK_FRAME_REWRITE && index <= s->now.last_index) {
        const cnk_fsck_entry *e = cnk_mend_entry_at(s, index);
        return e && e->row.e.term == row->e.term ? entry_place(k, s, f, row, pos, lost) : 0;
    }
    if (index <= s->now.released_index) {
        row_dropped(k, f, row, lsn, "is before what the stream holds");
        return 0;
    }
    if (index <= s->now.last_index) { /* a truncation has been lost */
        cnk_fsck_finding(k, NULL, "stream %llu: a truncation to entry %llu, before block %llu, is missing",
                         (ull)s->now.id, (ull)index - 1, (ull)lsn);
        back_to(s, index - 1);
    }
    if (row->e.base_offset < s->now.next_offset || row->e.count > INT32_MAX ||
        row->e.base_offset > INT64_MAX - row->e.count) {
        row_dropped(k, f, row, lsn, "its offsets were given to others before");
        return 0;
    }
    int code = fill_to(k, s, index - 1, s->now.last_term);
    if (code == 0) code = entry_place(k, s, f, row, pos, lost);
    if (row->frame == CNK_FRAME_ENTRY) s->entry_lsn = lsn;
    cnk_wal_row applied = *row;
    applied.frame = CNK_FRAME_ENTRY;
    if (code == 0) cnk_wal_state_apply(&s->now, &applied);
    return code;
}

static int mend_truncate(cnk_fsck *k, cnk_fsck_stream *s, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t lsn) {
    if (row->e.index < s->now.released_index) {
        row_dropped(k, f, row, lsn, "truncates what is not there");
        return 0;
    }
    int code = fill_to(k, s, row->e.index, row->e.term);
    mend_cut_after(s, row->e.index);
    cnk_wal_state_apply(&s->now, row);
    return code;
}

static int mend_trim(cnk_fsck *k, cnk_fsck_stream *s, const cnk_wal_row *row) {
    uint64_t until = row->e.index ? row->e.index - 1 : 0;
    int code = until > s->now.last_index ? fill_to(k, s, until, s->now.last_term) : 0;
    if (code) return code;
    cnk_wal_state_apply(&s->now, row);
    if (s->now.next_offset < s->now.start_offset) s->now.next_offset = s->now.start_offset;
    if (until > s->blob_applied)
        until = s->blob_applied; /* as recovery: the owner's state has to be brought there first */
    const cnk_fsck_entry *e = cnk_mend_entry_at(s, until);
    if (!e) return 0;
    size_t gone = (size_t)(until - s->now.released_index);
    s->now.released_term = e->row.e.term;
    s->now.released_offset = e->row.e.base_offset + e->row.e.count;
    s->now.released_index = until;
    s->count -= gone;
    memmove(s->entries, s->entries + gone, s->count * sizeof *s->entries);
    return 0;
}

static int mend_settled(cnk_fsck *k, cnk_fsck_stream *s, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t pos,
                        uint64_t lsn, bool lost) {
    switch (row->frame) {
    case CNK_FRAME_INIT: return 0;
    case CNK_FRAME_ENTRY:
    case CNK_FRAME_REWRITE: return mend_entry(k, s, f, row, pos, lsn, lost);
    case CNK_FRAME_TRUNCATE: return mend_truncate(k, s, f, row, lsn);
    case CNK_FRAME_TRIM: return mend_trim(k, s, row);
    case CNK_FRAME_RESET:
        s->count = 0;
        cnk_wal_state_apply(&s->now, row);
        return 0;
    case CNK_FRAME_VOTE: cnk_wal_state_apply(&s->now, row); return 0;
    default:
        return cnk_error(k->err, CHRONIK_EUNSUPPORTED, 0,
                         "%s: block %llu holds a frame of kind %u; a newer version wrote it", f->path, (ull)lsn,
                         row->frame);
    }
}

/* Then a stream that the checkpoint in use does not know may have entries in packs. */
static bool lacks_newest_checkpoint(const cnk_fsck *k) {
    return k->checkpoints_count > 0 && k->checkpoints[0].number != k->checkpoint_number;
}

/* A stream that the checkpoint does not know: new; or it is dropped further on; or its beginning is lost. */
static int mend_unknown(cnk_fsck *k, const cnk_wal_row *row, uint64_t lsn, cnk_fsck_stream **ret_stream) {
    *ret_stream = NULL;
    if (lsn < k->checkpoint_lsn || cnk_map_get(&k->dropped, row->stream)) return 0;
    int code = cnk_mend_stream(k, row->stream, ret_stream);
    if (code) return code;
    cnk_fsck_stream *s = *ret_stream;
    s->settled = true;
    s->orphan = row->frame != CNK_FRAME_INIT;
    if (!cnk_wal_row_has_payload(row) || row->e.index < 2) return 0;
    s->now.last_term = row->e.term;
    if (!lacks_newest_checkpoint(k)) return 0; /* all of it was here, and is lost */
    s->now.released_index = s->now.last_index = row->e.index - 1;
    s->now.released_offset = s->now.next_offset = row->e.base_offset;
    s->now.released_term = s->now.last_term = row->e.term;
    return 0;
}

static void drop(cnk_fsck *k, cnk_fsck_stream *s) {
    for (size_t n = 0; n < s->count; n++) k->lost -= s->entries[n].state == FSCK_LOST; /* nobody wants them */
    cnk_map_remove(&k->streams, s->now.id);
    cnk_mend_stream_free(s);
}

static int hold(cnk_fsck_stream *s, const cnk_fsck_row *row) {
    if (cnk_array_reserve((void **)&s->held, &s->held_capacity, s->held_count + 1, sizeof *s->held))
        return CHRONIK_ENOMEM;
    s->held[s->held_count++] = *row;
    return 0;
}

int cnk_mend_row(cnk_fsck *k, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t pos, uint64_t lsn, bool lost) {
    f->rows++;
    if (row->frame == CNK_FRAME_CHECKPOINT) {
        cnk_fsck_saw(k, (uint64_t)row->e.base_offset);
        return 0;
    }
    if (lost)
        cnk_fsck_finding(k, f, "block %llu, byte %llu: stream %llu, entry %llu: its %u bytes fail their checksum",
                         (ull)lsn, (ull)pos, (ull)row->stream, (ull)row->e.index, row->e.len);
    cnk_fsck_stream *s = cnk_map_get(&k->streams, row->stream);
    if (row->frame == CNK_FRAME_DROP) {
        if (s && lsn < s->as_of) return 0;
        if (s) drop(k, s);
        return cnk_map_put(&k->dropped, row->stream, k);
    }
    if (!s) {
        int code = mend_unknown(k, row, lsn, &s);
        if (code || !s) return code;
    }
    if (s->orphan) return hold(s, &(cnk_fsck_row){*row, f, pos, lsn, lost});
    if (!s->settled && lsn < s->as_of) {
        if (row->frame == CNK_FRAME_TRUNCATE) mend_cut_after(s, row->e.index);
        if (row->frame == CNK_FRAME_RESET) s->count = 0;
        bool wanted =
            cnk_wal_row_has_payload(row) && row->e.index > s->now.released_index && row->e.index <= s->now.last_index;
        return wanted ? entry_place(k, s, f, row, pos, lost) : 0;
    }
    int code = mend_settle(k, s);
    return code ? code : mend_settled(k, s, f, row, pos, lsn, lost);
}

int cnk_mend_end(cnk_fsck *k) {
    size_t it = 0;
    for (cnk_fsck_stream *s; (s = cnk_map_next(&k->streams, &it));) {
        int code = 0;
        for (size_t n = 0; n < s->held_count && code == 0; n++) {
            const cnk_fsck_row *r = &s->held[n];
            code = mend_settled(k, s, r->file, &r->row, r->pos, r->lsn, r->lost);
        }
        if (code == 0) code = mend_settle(k, s);
        if (code) return code;
        s->found_end = s->now.next_offset;
        if (!s->orphan || !lacks_newest_checkpoint(k)) continue;
        cnk_fsck_finding(k, NULL, "stream %llu: its creation and all before entry %llu are missing here",
                         (ull)s->now.id, (ull)s->now.released_index + 1);
        if (s->now.released_index >= s->now.first_index) k->missing += s->now.released_index + 1 - s->now.first_index;
    }
    return 0;
}

/* A replica without its configuration, the first entry, can do nothing. Where all streams that have theirs have the same, a
 * lost one was that, too. */
void cnk_mend_configs(cnk_fsck *k) {
    const cnk_fsck_entry *like = NULL;
    size_t it = 0;
    for (const cnk_fsck_stream *s; (s = cnk_map_next(&k->streams, &it));)
        for (size_t n = 0; n < s->count; n++) {
            const cnk_fsck_entry *e = &s->entries[n];
            if (e->state != FSCK_GOOD || e->row.e.kind != CNK_ENTRY_CONFIG) continue;
            if (like && (like->row.crc != e->row.crc || like->row.e.len != e->row.e.len)) return;
            like = e;
        }
    it = 0;
    for (cnk_fsck_stream *s; like && (s = cnk_map_next(&k->streams, &it));) {
        cnk_fsck_entry *e = cnk_mend_entry_at(s, 1);
        if (!e || e->state != FSCK_LOST) continue;
        e->row.e.kind = CNK_ENTRY_CONFIG;
        e->row.e.len = like->row.e.len;
        e->row.crc = like->row.crc;
        e->file = like->file;
        e->pos = like->pos;
        e->state = FSCK_GOOD;
        e->again = true;
        k->lost--;
        cnk_fsck_say(k,
                     "stream %llu: its first entry, the configuration, is lost, and the same as in all other streams",
                     (ull)s->now.id);
    }
}
