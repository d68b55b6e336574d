/* See follow_status.h. The warnings have no offsets, so chronik-ctl prints one line for many partitions. */
#include "links/link/follow_status.h"

#include <stdio.h>

enum { CURRENT_MS = 5000, UNDELIVERED_MS = 10000 };

static void warn(cnk_link_worker *w, const char *sentence) {
    const size_t len = strlen(w->reason);
    snprintf(w->reason + len, sizeof w->reason - len, "%s%s", len > 0 ? ". " : "", sentence);
}

/* Another partition's records may crowd these out of a response, so only an empty response counts. */
static bool is_undelivered(const follower *f) {
    return f->fetcher && f->empty_since_ns != 0 &&
           f->fetcher->drained_ns > f->empty_since_ns + UNDELIVERED_MS * FOLLOW_MS;
}

static bool is_trimmed_here(const follower *f) {
    const int64_t start = cnk_log_start(cnk_follow_log(f));
    return start > f->source_start && start > f->state.first &&
           !cnk_follow_mark_has_retention(&f->source->link->settings);
}

void cnk_follow_status_describe(const cnk_link_worker *worker, cnk_link_row *row) {
    const follower *f = worker->own;
    cnk_link_worker *w = f->worker;
    row->counts[CNK_LINK_LOST] = (uint64_t)f->state.lost;
    if (w->state != CNK_LINK_FOLLOWING && w->state != CNK_LINK_WAITING) return;

    /* On a silent, slow or throttled connection, the source's end may have moved since the last response. */
    const uint64_t age_ns = cnk_shard_now_ns(w->link->shard) - w->progress.caught_up_ns;
    if (row->end <= row->position && age_ns > CURRENT_MS * FOLLOW_MS) row->end = -1;
    if (w->state == CNK_LINK_WAITING) return;

    w->reason[0] = '\0';
    if (is_undelivered(f)) {
        row->state = CNK_LINK_WAITING;
        warn(w, "The source does not deliver its last offsets. If it has dropped a transaction's marker there, "
                "consumers with read_committed lack records here");
        return;
    }

    if (f->state.lacks_marker) warn(w, "A transaction has no marker, so consumers with read_committed stall at it");
    if (is_trimmed_here(f)) warn(w, "Records that the source still has were deleted here, and are not fetched again");
    if (cnk_follow_is_unverified(f))
        warn(w, "Not checked: whether the source rewrote records during an interruption, since the last batch was "
                "deleted or compacted. 'chronik-ctl link skip' accepts that");
    if (!f->has_ids) warn(w, "Not checked: topic ids, which the source lacks");
    if (!f->has_epochs) warn(w, "Not checked: leader epochs, which the source lacks");
}
