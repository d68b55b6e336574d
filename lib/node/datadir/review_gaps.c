/* Leaves out the offsets that a single node may have given to lost records, so that none stands for two. log/leap.c has the rule.
 *
 * Write order: the repair's number goes to `identity`, and then the log is repaired. A log that is cut again cannot lose that
 * number, and an interrupted repair only wastes one. The metadata gets the number too, for new topics and for the store. */
#include <stdio.h>

#include "node/datadir/identity.h"
#include "node/datadir/review.h"
#include "platform/base/error.h"
#include "replication/meta/machine_topic.h"
#include "storage/log/leap.h"
#include "storage/log/link.h"
#include "storage/tier/missing.h"

/* A topic that follows another cluster fetches the same records again. */
static bool gives_out_offsets(const cnk_review *r, uint64_t stream) {
    int32_t partition;
    const cnk_meta_topic *topic =
        cnk_meta_topic_any_by_stream(cnk_meta_image_now(r->meta), CNK_STREAM_GROUP(stream), &partition);
    return topic && cnk_meta_offsets_are_public(topic, partition) && topic->settings.link != CNK_TOPIC_FOLLOWING;
}

static bool needs_gaps(const cnk_review *r, const cnk_fsck_view *v) {
    const bool has_unknown_end = v->has_unknown_end && !r->is_restore;
    return (has_unknown_end || cnk_review_went_back(r)) && gives_out_offsets(r, v->state.id);
}

static uint64_t greater(uint64_t a, uint64_t b) { return a > b ? a : b; }

/* Newer packs may show gaps that no number accounts for, as those of an earlier release. */
static bool passes_packs(const cnk_review *r, const cnk_fsck_view *v, uint32_t term) {
    const uint32_t gaps = cnk_log_leap_count(v->state.last_term, (cnk_log_recovery){term, r->identity->recoveries});
    const int64_t lost_offsets = cnk_tier_packed_end(r->newer_packs, v->state.id) - v->state.next_offset;

    return lost_offsets <= (int64_t)gaps * CNK_OFFSET_GAP - CNK_OFFSET_GAP / 2;
}

/* Returns a term whose number is above those of all terms and earlier repairs, or 0 if no stream needs a gap. */
static uint64_t choose_term(const cnk_review *r, const cnk_fsck *k) {
    uint64_t term = greater(r->identity->epoch_floor, cnk_meta_image_now(r->meta)->epoch_floor);
    term = greater(term, (uint64_t)r->identity->recoveries << CNK_LOG_RESTORE_BITS);

    cnk_fsck_view v;
    bool is_needed = false;
    for (size_t it = 0; cnk_fsck_view_next(k, &it, &v);) {
        term = greater(term, v.state.term);
        is_needed |= needs_gaps(r, &v);
    }
    if (!is_needed) return 0;

    term += greater(r->copy_gaps, 1) * CNK_LOG_RECOVERY_TERMS;
    for (size_t it = 0; r->newer_packs && cnk_fsck_view_next(k, &it, &v);)
        while (term <= INT32_MAX && needs_gaps(r, &v) && !passes_packs(r, &v, (uint32_t)term))
            term += CNK_LOG_RECOVERY_TERMS;
    return term;
}

/* The gaps keep the old term, so a reader of lost records is not told of a truncation. The entry after them shows the number. */
static int append_gaps(const cnk_review *r, cnk_fsck *k, cnk_fsck_view v, uint32_t term) {
    const uint64_t stream = v.state.id;
    const int64_t from = v.state.next_offset;
    const uint32_t gaps = cnk_log_leap_count(v.state.last_term, (cnk_log_recovery){term, r->identity->recoveries});
    if (from > INT64_MAX - (int64_t)gaps * CNK_OFFSET_GAP) return CHRONIK_ETOOLARGE;

    cnk_wal_entry entry;
    for (uint32_t i = 0; i < gaps; i++) {
        uint8_t bytes[CNK_BATCH_HEADER_BYTES];
        cnk_log_filler_entry(&v.state, CNK_OFFSET_GAP, bytes, &entry);
        const int rc = cnk_fsck_entry_put(k, stream, &entry, bytes);
        if (rc) return rc;
        (void)cnk_fsck_view_get(k, stream, &v);
    }

    char text[200];
    snprintf(text, sizeof text,
             "lost: stream %llu, an unknown number of entries, if any, from offset %lld on; it goes on at %lld",
             (unsigned long long)stream, (long long)from, (long long)v.state.next_offset);
    if (r->newer_packs) r->say(r->arg, text); /* else the log says so */

    entry =
        (cnk_wal_entry){.index = v.state.last_index + 1, .term = term, .kind = CNK_ENTRY_LEADER, .max_timestamp = -1};
    return cnk_fsck_entry_put(k, stream, &entry, "");
}

int cnk_review_gaps(const cnk_review *r, cnk_fsck *k, cnk_meta_command *command, chronik_error *err) {
    const uint64_t term = choose_term(r, k);
    if (term == 0) return 0;
    if (term >= CHRONIK_RAFT_TERM_MAX)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "the leader epochs have run out; mirror the topics to a new node");

    int rc = r->repaired_dir ? cnk_directory_epoch_floor_note(r->io, r->repaired_dir, (uint32_t)term, err) : 0;
    if (rc) return rc;

    cnk_fsck_view v;
    for (size_t it = 0; rc == 0 && cnk_fsck_view_next(k, &it, &v);)
        if (needs_gaps(r, &v)) rc = append_gaps(r, k, v, (uint32_t)term);
    if (rc) return rc;

    cnk_meta_command_epoch_floor(command, cnk_meta_image_now(r->meta), (uint32_t)term);
    if (!r->is_restore) r->say(r->arg, CNK_OFFSET_GAP_ADVICE);
    return 0;
}
