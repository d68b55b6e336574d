/* Stops a partition whose target has lost records, and finds the offset from which to send them again (L18).
 *
 * A log loses only its end. So each partition of the target has all its records up to the last one with this partition's
 * origin, and the least of these offsets is safe. That does not hold for a topic that was created again: it may have got
 * records before its id was compared. Owner: the partition's shard. */
#include <inttypes.h>

#include "links/link/forward.h"
#include "links/link/frame.h"
#include "platform/base/assert.h"

#define LOST "the target has lost confirmed records before offset %" PRId64
#define REMEDY "'chronik-ctl link reset %s %s -p %d --to %" PRId64 "' sends %s again; 'link skip' goes on without them"

void cnk_forward_diverge(cnk_forward *f, const char *evidence) {
    f->failed = true;
    cnk_forward_wake(f);
    if (f->state.annex.diverged_end) return;

    /* The acknowledgements beyond the confirmed position are void, too. */
    cnk_forward_tail_forget(f);
    for (int32_t p = 0; p < f->target_count; p++) {
        f->targets[p].failed = true;
        f->acknowledged[p] = 0;
    }

    /* The receipt of a range in doubt lies in another log, which may have outlived the range's records. */
    f->state.doubt.receipt.nonce = 0;

    f->state.annex.diverged_end = f->state.confirmed;
    f->store_by_ns = 0;
    if (cnk_link_line_take(cnk_link_local_of(f->link)))
        cnk_link_log(f->link, true, "partition %d of topic %s: the target has gone back: %s", (int)f->worker->number,
                     f->worker->topic, evidence);
}

void cnk_forward_converge(cnk_forward *f) {
    cnk_forward_tail_forget(f);
    f->state.annex.diverged_end = 0;
    f->state.annex.located = false;
    f->search = (cnk_forward_search){0};
    f->store_by_ns = 0;
    cnk_link_worker_set(f->worker, CNK_LINK_STARTING);
}

/* The new epoch checks the target as after any failure. A located loss has only moved the position back, so that is undone. */
void cnk_forward_revoke_loss(cnk_forward *f) {
    cnk_forward_annex *annex = &f->state.annex;
    CNK_ASSERT(annex->diverged_end && annex->tail.lost_end && !f->round.open);
    if (annex->located && annex->diverged_end > f->state.confirmed) f->state.confirmed = annex->diverged_end;

    annex->tail.end = annex->tail.lost_end;
    annex->tail.lost_end = annex->diverged_end = 0;
    annex->located = false;
    f->store_by_ns = 0;
    f->failed = true;

    cnk_link_worker_set(f->worker, CNK_LINK_STARTING);
    if (cnk_link_line_take(cnk_link_local_of(f->link)))
        cnk_link_log(f->link, false, "partition %d of topic %s: the target has the last acknowledged record again",
                     (int)f->worker->number, f->worker->topic);
}

void cnk_forward_say_diverged(cnk_forward *f) {
    cnk_link_worker *w = f->worker;
    const int64_t end = f->state.annex.diverged_end;
    const int partition = (int)w->number;
    if (f->state.annex.located)
        cnk_link_worker_say(w, CNK_LINK_DIVERGED, LOST ". " REMEDY, end, f->link->name, w->topic, partition,
                            f->state.confirmed, "them");
    else
        cnk_link_worker_say(w, CNK_LINK_DIVERGED, LOST ". The first one is unknown: %s. " REMEDY, end,
                            f->search.obstacle ? f->search.obstacle : "the link still looks for it", f->link->name,
                            w->topic, partition, cnk_forward_first_kept(f), "all records");
}

/* ---- the loss ------------------------------------------------------------------------------------------------------- */

/* The lost records become a backlog again, which retention spares. */
static void conclude(cnk_forward *f, int64_t missing_from) {
    const int64_t kept = cnk_forward_first_kept(f), end = f->state.confirmed;
    CNK_ASSERT(missing_from > 0 && missing_from <= end && !f->round.open);
    if (missing_from == end) {
        const cnk_forward_tail found = f->search.found;
        cnk_forward_converge(f);
        cnk_forward_tail_adopt(f, found);
        return;
    }

    cnk_forward_count_resent(f, f->state.doubt.records);
    f->state.doubt = (cnk_forward_range){0};
    f->state.confirmed = missing_from;
    f->state.annex.located = true;
    f->store_by_ns = 0;
    cnk_forward_rewind(f);
    if (kept > missing_from) cnk_forward_lose(f, kept, "the target has lost them, and they are deleted here");
}

/* The node may have used the last confirmed offset twice. If it has no record there any more, only the tail can tell. */
static bool has_found_namesake(const cnk_forward *f) {
    if (f->search.likeness == CNK_FORWARD_SAME) return false;

    const cnk_forward_tail *lost = &f->state.annex.tail;
    const bool was_confirmed = lost->lost_end && !f->tail_is_ahead && !f->state.doubt.end;
    return was_confirmed && f->search.all_have_below == f->state.confirmed && f->search.found.origin != lost->origin;
}

/* The node may have used that record's offset twice. That does no harm if all records that are left here are sent again. */
static bool may_be_too_late(const cnk_forward *f) {
    const cnk_forward_search *s = &f->search;
    return s->has_uncompared && s->all_have_below > cnk_forward_first_kept(f) && s->all_have_below < f->state.confirmed;
}

static void locate(cnk_forward *f) {
    const cnk_forward_search *s = &f->search;
    const uint64_t written = f->state.annex.written;
    if (f->state.annex.located || !cnk_forward_search_step(f) || s->obstacle) return;

    if (!s->all_have_below || (f->target_count < 64 && written != UINT64_MAX && written >> f->target_count)) {
        f->search.obstacle = "a partition is missing there";
    } else if (cnk_forward_tail_has_lost_topic(f)) {
        f->search.obstacle = "the topic there was created again, and may have only the last records";
    } else if (has_found_namesake(f)) {
        f->search.obstacle = CNK_FORWARD_NAMESAKE;
    } else if (may_be_too_late(f)) {
        f->search.obstacle = "its last record is compacted here, so the two cannot be compared";
    } else {
        conclude(f, s->all_have_below);
        cnk_forward_wake(f);
    }
}

void cnk_forward_examine_loss(cnk_forward *f) {
    if (cnk_forward_tail_may_be_back(f))
        cnk_forward_tail_seek_lost(f);
    else
        locate(f);
}
