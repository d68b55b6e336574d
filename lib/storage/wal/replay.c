/* Applies the rows that recovery reads to the streams, in LSN order.
 *
 * A stream from the checkpoint is unsettled until the first row at or after its as-of LSN. Until then rows only tell
 * where entries are, in any order, and the index may have holes. Then the recorded state takes effect: entries past
 * its end are dead, and every entry after the released ones must exist, up to the last. Later rows apply one by one,
 * each checked. */
#include "storage/wal/replay.h"

#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"

int cnk_wal_replay_stream(cnk_wal_replay *r, uint64_t id, cnk_wal_stream **ret_stream) {
    cnk_wal *wal = r->wal;
    cnk_wal_stream *s = cnk_wal_stream_make(wal, id);
    if (!s) return CHRONIK_ENOMEM;
    if (cnk_map_put(&wal->recovered.by_id, id, s) || cnk_map_put(&wal->locked.used_ids, id, wal)) {
        cnk_map_remove(&wal->recovered.by_id, id);
        cnk_wal_stream_destroy(s);
        return CHRONIK_ENOMEM;
    }
    *ret_stream = s;
    return 0;
}

int cnk_wal_replay_corrupt(cnk_wal_replay *r, const cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn,
                           const char *what) {
    return cnk_error(r->err, CHRONIK_ECORRUPT, 0,
                     "%s: block %llu, stream %llu, index %llu: %s; the file is left as it is; see chronikd fsck",
                     f->path, (unsigned long long)lsn, (unsigned long long)row->stream,
                     (unsigned long long)row->e.index, what);
}

static bool is_hole(const cnk_wal_extent *x) { return x->row.frame == 0; }

static void extent_forget(cnk_wal_extent *x) {
    if (x->file) atomic_fetch_sub(&x->file->live, 1);
    memset(x, 0, sizeof *x);
}

static void cut_after(cnk_wal_stream *s, uint64_t index) {
    cnk_wal_extents *x = &s->extents;
    while (x->count > 0) {
        cnk_wal_extent *last = cnk_wal_extents_nth(x, x->count - 1);
        if (s->extents_first + x->count - 1 <= index) break;
        extent_forget(last);
        x->count--;
    }
}

static void cut_until(cnk_wal_stream *s, uint64_t index) {
    cnk_wal_extents *x = &s->extents;
    while (x->count > 0 && s->extents_first <= index) {
        extent_forget(cnk_wal_extents_nth(x, 0));
        x->head = (x->head + 1) & (x->capacity - 1);
        x->count--;
        s->extents_first++;
    }
}

/* Puts an entry where its index belongs; what lies between stays a hole for now. */
static int extent_place(cnk_wal_stream *s, cnk_wal_file *f, const cnk_wal_row *row) {
    cnk_wal_extents *x = &s->extents;
    static const cnk_wal_extent hole;
    if (x->count == 0) s->extents_first = row->e.index;
    while (row->e.index < s->extents_first) {
        if (cnk_wal_extents_reserve(x)) return CHRONIK_ENOMEM;
        x->head = (x->head - 1) & (x->capacity - 1);
        x->items[x->head] = hole;
        x->count++;
        s->extents_first--;
    }
    while (row->e.index >= s->extents_first + x->count) {
        if (cnk_wal_extents_reserve(x)) return CHRONIK_ENOMEM;
        cnk_wal_extents_push(x, &hole);
    }
    cnk_wal_extent *at = cnk_wal_extents_nth(x, (size_t)(row->e.index - s->extents_first));
    if (!is_hole(at)) extent_forget(at);
    at->row = *row;
    at->row.frame = CNK_FRAME_ENTRY;
    at->file = f;
    at->file_pos = row->pos;
    atomic_fetch_add(&f->live, 1);
    return 0;
}

/* From here on the recorded state holds. */
static int settle(cnk_wal_replay *r, cnk_wal_stream *s) {
    if (s->settled) return 0;
    s->settled = true;
    cut_until(s, s->now.released_index);
    cut_after(s, s->now.last_index);
    uint64_t have = s->extents.count, want = s->now.last_index - s->now.released_index;
    bool whole = have == want && (have == 0 || s->extents_first == s->now.released_index + 1);
    for (size_t n = 0; whole && n < s->extents.count; n++) whole = !is_hole(cnk_wal_extents_nth(&s->extents, n));
    if (whole && have > 0)
        whole = cnk_wal_extents_nth(&s->extents, s->extents.count - 1)->row.e.term == s->now.last_term;
    if (whole) return 0;
    return cnk_error(r->err, CHRONIK_ECORRUPT, 0,
                     "%s: stream %llu should hold entries %llu to %llu, and some are missing; nothing was changed; see "
                     "chronikd fsck",
                     r->wal->dir, (unsigned long long)s->now.id, (unsigned long long)s->now.released_index + 1,
                     (unsigned long long)s->now.last_index);
}

static int replay_entry(cnk_wal_replay *r, cnk_wal_stream *s, cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn) {
    if (row->e.index != s->now.last_index + 1 || row->e.base_offset != s->now.next_offset)
        return cnk_wal_replay_corrupt(r, f, row, lsn, "does not follow the entry before it");
    int code = extent_place(s, f, row);
    cnk_wal_row entry = *row;
    entry.frame = CNK_FRAME_ENTRY; /* a rewritten one whose first place is gone is an entry like others */
    if (code == 0) cnk_wal_state_apply(&s->now, &entry);
    return code;
}

static int replay_rewrite(cnk_wal_replay *r, cnk_wal_stream *s, cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn) {
    if (row->e.index == s->now.last_index + 1) return replay_entry(r, s, f, row, lsn);
    if (row->e.index <= s->now.released_index || row->e.index > s->now.last_index) return 0;
    const cnk_wal_extent *x = cnk_wal_extents_nth(&s->extents, (size_t)(row->e.index - s->extents_first));
    return x->row.e.term == row->e.term ? extent_place(s, f, row) : 0;
}

static int replay_settled(cnk_wal_replay *r, cnk_wal_stream *s, cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn) {
    switch (row->frame) {
    case CNK_FRAME_INIT: return 0;
    case CNK_FRAME_ENTRY: return replay_entry(r, s, f, row, lsn);
    case CNK_FRAME_REWRITE: return replay_rewrite(r, s, f, row, lsn);
    case CNK_FRAME_TRUNCATE:
        if (row->e.index < s->now.released_index || row->e.index > s->now.last_index)
            return cnk_wal_replay_corrupt(r, f, row, lsn, "truncates what is not there");
        cut_after(s, row->e.index);
        cnk_wal_state_apply(&s->now, row);
        return 0;
    case CNK_FRAME_RESET: cut_after(s, 0); break;
    case CNK_FRAME_TRIM:
    case CNK_FRAME_VOTE: break;
    default: return cnk_wal_replay_corrupt(r, f, row, lsn, "a frame of an unknown kind; a newer version wrote it");
    }
    cnk_wal_state_apply(&s->now, row);
    if (row->frame == CNK_FRAME_TRIM) { /* what the owner's state does not cover stays for it: README, "Recovery" */
        const cnk_wal_extents *x = &s->extents;
        uint64_t until = s->now.first_index - 1;
        if (until > s->blob_applied) until = s->blob_applied;
        if (x->count > 0 && until >= s->extents_first && until < s->extents_first + x->count) {
            const cnk_wal_entry *e = &cnk_wal_extents_nth(x, (size_t)(until - s->extents_first))->row.e;
            s->now.released_index = e->index;
            s->now.released_term = e->term;
            s->now.released_offset = e->base_offset + e->count;
            cut_until(s, until);
        }
    }
    return 0;
}

static int replay_drop(cnk_wal_replay *r, cnk_wal_stream *s, uint64_t id) {
    if (s) {
        cut_after(s, 0);
        cnk_map_remove(&r->wal->recovered.by_id, id);
        cnk_wal_stream_destroy(s);
    }
    return cnk_map_put(&r->dropped, id, r);
}

static int replay_unknown(cnk_wal_replay *r, const cnk_wal_row *row, uint64_t lsn, cnk_wal_stream **ret_stream) {
    *ret_stream = NULL;
    if (row->frame == CNK_FRAME_INIT) {
        if (lsn < r->checkpoint_lsn) return 0; /* dropped since */
        int code = cnk_wal_replay_stream(r, row->stream, ret_stream);
        if (code == 0) (*ret_stream)->exists = (*ret_stream)->known = (*ret_stream)->settled = true;
        return code;
    }
    if (lsn < r->checkpoint_lsn || cnk_map_get(&r->dropped, row->stream)) return 0; /* a dropped stream's old rows */
    int code =
        cnk_wal_replay_stream(r, row->stream, ret_stream); /* stands here until its DROP comes; else it is corruption */
    if (code == 0) (*ret_stream)->suspect_lsn = lsn;
    *ret_stream = NULL;
    return code;
}

int cnk_wal_replay_row(cnk_wal_replay *r, cnk_wal_file *f, const cnk_wal_row *row, uint64_t lsn, bool damaged) {
    if (row->frame == CNK_FRAME_CHECKPOINT) return 0;
    cnk_wal_stream *s = cnk_map_get(&r->wal->recovered.by_id, row->stream);
    if (!s && cnk_map_put(&r->wal->locked.used_ids, row->stream, r->wal)) return CHRONIK_ENOMEM;
    if (row->frame == CNK_FRAME_DROP) return s && s->known && lsn < s->as_of_lsn ? 0 : replay_drop(r, s, row->stream);
    if (!s) {
        int code = replay_unknown(r, row, lsn, &s);
        if (code || !s) return code;
    }
    if (!s->known) return 0;
    if (damaged) s->now.damaged = true;
    if (!s->settled && lsn < s->as_of_lsn) {
        bool entry = row->frame == CNK_FRAME_ENTRY || row->frame == CNK_FRAME_REWRITE;
        if (row->frame == CNK_FRAME_TRUNCATE) cut_after(s, row->e.index);
        if (row->frame == CNK_FRAME_RESET) cut_after(s, 0);
        bool wanted =
            entry && row->e.index > s->now.released_index && row->e.index <= s->now.last_index; /* not cut off later */
        return wanted ? extent_place(s, f, row) : 0;
    }
    int code = settle(r, s);
    return code ? code : replay_settled(r, s, f, row, lsn);
}

static int by_id(const void *a, const void *b) {
    const cnk_wal_stream *x = *(cnk_wal_stream *const *)a, *y = *(cnk_wal_stream *const *)b;
    return x->now.id < y->now.id ? -1 : x->now.id > y->now.id;
}

int cnk_wal_replay_end(cnk_wal_replay *r) {
    cnk_wal *wal = r->wal;
    size_t it = 0;
    for (cnk_wal_stream *s; (s = cnk_map_next(&wal->recovered.by_id, &it));) {
        if (!s->known)
            return cnk_error(r->err, CHRONIK_ECORRUPT, 0,
                             "%s: block %llu speaks of stream %llu, which nothing created; nothing was changed; see "
                             "chronikd fsck",
                             wal->dir, (unsigned long long)s->suspect_lsn, (unsigned long long)s->now.id);
        int code = settle(r, s);
        if (code) return code;
        s->durable = s->now;
        if (cnk_array_reserve((void **)&wal->recovered.streams, &wal->recovered.capacity, wal->recovered.count + 1,
                              sizeof *wal->recovered.streams))
            return CHRONIK_ENOMEM;
        size_t n = wal->recovered.count++;
        wal->recovered.streams[n] = s;
    }
    if (wal->recovered.count)
        qsort(wal->recovered.streams, wal->recovered.count, sizeof *wal->recovered.streams, by_id);
    for (size_t n = 0; n < wal->recovered.count; n++) wal->recovered.streams[n]->recovered_at = n;
    wal->locked.recovered_left = wal->recovered.count;
    return 0;
}
