/* Keeps the outcomes of transactions through a repair of the log.
 *
 *     what is left of a marker            what is done
 *     its row                             it is rebuilt from that
 *     nothing, before the checkpoint      an abort is rebuilt from the list of aborted transactions; consumers need no commit
 *     nothing, behind the checkpoint      the transactions that were open there are named */
#include <stdio.h>

#include "node/datadir/review.h"
#include "platform/base/mem.h"
#include "replication/replica/fsck.h"
#include "storage/log/markers.h"

typedef struct transaction {
    int64_t producer_id, first_offset, last_offset;
    int64_t doubted_offset; /* its last one before entries that are lost with their rows; -1: there are none */
} transaction;

typedef struct stream_review {
    const cnk_review *review;
    cnk_fsck *fsck;
    cnk_fsck_view view;
    const cnk_log_outcomes *outcomes;
    cnk_map open; /* producer id → transaction */
} stream_review;

static cnk_fsck_remains row_at(const stream_review *s, uint64_t index, cnk_wal_entry *ret_entry) {
    return cnk_fsck_entry_row(s->fsck, s->view.state.id, index, ret_entry);
}

/* ---- known outcomes ---- */

static int rebuild(const stream_review *s, cnk_wal_entry entry) {
    uint8_t payload[CNK_MARKER_BYTES];
    char text[160];
    if (!cnk_log_marker_rebuild(&entry, payload)) return 0;

    snprintf(text, sizeof text, "stream %llu: a repair rebuilds the transaction marker at offset %lld",
             (unsigned long long)s->view.state.id, (long long)entry.base_offset);
    s->review->say(s->review->arg, text);
    return cnk_fsck_entry_put(s->fsck, s->view.state.id, &entry, payload);
}

/* It goes backwards, so a marker without a row gets the highest index possible, and no trim takes it too early. */
static int rebuild_all(const stream_review *s) {
    const cnk_log_span *aborted = s->outcomes->aborted;
    size_t left = s->outcomes->aborted_count;
    int64_t end_offset = s->view.state.next_offset;
    int rc = 0;

    for (uint64_t index = s->view.state.last_index; rc == 0 && index > s->view.state.released_index; index--) {
        cnk_wal_entry entry;
        const cnk_fsck_remains remains = row_at(s, index, &entry);
        if (remains == CNK_FSCK_ROW) rc = rebuild(s, entry);
        if (remains != CNK_FSCK_NOTHING) end_offset = entry.base_offset;
        if (remains != CNK_FSCK_NOTHING || index > s->view.applied_index) continue;

        while (left > 0 && aborted[left - 1].last >= end_offset) left--;
        if (left == 0 || aborted[left - 1].last < entry.base_offset) continue;

        cnk_wal_entry marker = cnk_log_abort_row(&aborted[--left]);
        marker.index = index;
        marker.term = entry.term;
        rc = rebuild(s, marker);
    }
    return rc;
}

/* ---- unknown outcomes ---- */

static int note_records(stream_review *s, int64_t producer_id, int64_t first_offset, int64_t last_offset) {
    transaction *t = cnk_map_get(&s->open, (uint64_t)producer_id);
    if (t) {
        t->last_offset = last_offset;
        return 0;
    }

    const transaction begun = {producer_id, first_offset, last_offset, -1};
    t = cnk_memdup(&begun, sizeof begun);
    const int rc = t ? cnk_map_put(&s->open, (uint64_t)producer_id, t) : CHRONIK_ENOMEM;
    if (rc) cnk_free(t);
    return rc;
}

static void doubt_open(const stream_review *s) {
    transaction *t;
    for (size_t it = 0; (t = cnk_map_next(&s->open, &it)) != NULL;) t->doubted_offset = t->last_offset;
}

/* Takes the transaction, which may be NULL. */
static void end_transaction(const stream_review *s, transaction *t, const char *fate) {
    char text[400];
    if (t && t->doubted_offset >= 0) {
        snprintf(text, sizeof text,
                 "lost: stream %llu, perhaps the outcome of the transaction of producer %lld within offsets %lld to "
                 "%lld; after a repair it %s",
                 (unsigned long long)s->view.state.id, (long long)t->producer_id, (long long)t->first_offset,
                 (long long)t->doubted_offset, fate);
        s->review->say(s->review->arg, text);
    }
    cnk_free(t);
}

static int follow_entry(stream_review *s, const cnk_wal_entry *entry) {
    const int64_t id = cnk_log_row_transaction(entry);
    cnk_marker marker;
    if (id < 0) return 0;
    if (!cnk_log_row_marker(entry, &marker))
        return note_records(s, id, entry->base_offset, entry->base_offset + entry->count - 1);

    end_transaction(s, cnk_map_remove(&s->open, (uint64_t)id),
                    marker.commit ? "counts as committed" : "counts as aborted");
    return 0;
}

/* Follows the entries behind the checkpoint, as a start does. */
static int name_doubtful(stream_review *s) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < s->outcomes->producer_count; i++) {
        const cnk_log_producer *p = &s->outcomes->producers[i];
        if (p->open_offset >= 0) rc = note_records(s, p->id, p->open_offset, s->outcomes->end_offset - 1);
    }

    uint64_t index = s->view.state.released_index;
    if (index < s->view.applied_index) index = s->view.applied_index;
    while (rc == 0 && index++ < s->view.state.last_index) {
        cnk_wal_entry entry;
        const cnk_fsck_remains remains = row_at(s, index, &entry);
        if (remains == CNK_FSCK_NOTHING) doubt_open(s);
        if (remains == CNK_FSCK_WHOLE) rc = follow_entry(s, &entry);
    }
    if (s->view.has_unknown_end) doubt_open(s);

    transaction *t;
    for (size_t it = 0; (t = cnk_map_next(&s->open, &it)) != NULL;)
        end_transaction(s, t, "is open, and consumers of committed records wait there; see `chronik-ctl txn list`");
    cnk_map_free(&s->open);
    return rc;
}

int cnk_review_markers(cnk_review *r, cnk_fsck *k) {
    static const cnk_log_outcomes none = {0};
    cnk_fsck_view v;
    int rc = 0;
    cnk_log_outcomes_free(&r->outcomes);

    for (size_t it = 0; rc == 0 && cnk_fsck_view_next(k, &it, &v);) {
        rc = cnk_replica_outcomes_note(&r->outcomes, v.state.id, v.blob, v.blob_len, v.applied_index);
        if (rc || !cnk_fsck_has_damage(k)) continue;

        const cnk_log_outcomes *outcomes = cnk_map_get(&r->outcomes, v.state.id);
        stream_review s = {.review = r, .fsck = k, .view = v, .outcomes = outcomes ? outcomes : &none};
        rc = rebuild_all(&s);
        if (rc == 0) rc = name_doubtful(&s);
    }
    return rc;
}
