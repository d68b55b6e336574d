/* Finds this partition's last records at the target, after an administrator's command. Another cluster may lack the last
 * records of the earlier one (L16), and a loss is noticed only by a tail (L18).
 *
 * Each partition of the target has its records up to the last one with this partition's origin. So the position goes back to
 * the least of these, and the records that a partition has are left out. Until the position has reached `moved_end` again, each epoch
 * searches anew: a mirror may have caught up meanwhile. Owner: the partition's shard. */
#include "links/link/forward.h"

void cnk_forward_move_begin(cnk_forward *f) {
    cnk_forward_state *state = &f->state;
    if (state->confirmed > state->annex.moved_end) state->annex.moved_end = state->confirmed;
    if (state->doubt.end > state->annex.moved_end) state->annex.moved_end = state->doubt.end;

    state->doubt = (cnk_forward_range){0};
    state->cluster = 0;
    cnk_forward_tail_forget(f);
}

/* Only an administrator can decide then. */
static void give_up(cnk_forward *f, const char *why) {
    f->state.confirmed = f->state.annex.moved_end;
    f->state.annex.moved_end = 0;
    cnk_forward_diverge(f, why);
}

static void go_back(cnk_forward *f) {
    const int64_t kept = cnk_forward_first_kept(f);
    int64_t least = f->state.annex.moved_end, most = 0;
    for (int32_t p = 0; p < f->target_count; p++) {
        if (f->state.annex.written >> p % 64 & 1 && f->acknowledged[p] < least) least = f->acknowledged[p];
        if (f->acknowledged[p] > most) most = f->acknowledged[p];
    }

    /* A quiet partition's last record may be older than all that this node keeps, which is no sign of a loss. */
    f->state.confirmed = least > kept ? least : most < kept && f->state.annex.written ? most : kept;
    f->repaired_end = 0;
    f->store_by_ns = 0;
    cnk_forward_rewind(f);

    if (f->state.confirmed < kept) cnk_forward_lose(f, kept, "the other cluster lacks them, and they are deleted here");
    if (f->search.found.end > 0) cnk_forward_tail_adopt(f, f->search.found);
}

bool cnk_forward_move_step(cnk_forward *f) {
    const uint64_t written = f->state.annex.written;
    if (f->has_found_move && f->state.confirmed >= f->state.annex.moved_end) {
        f->state.annex.moved_end = 0;
        f->store_by_ns = 0;
    }
    if (f->has_found_move || !f->state.annex.moved_end) return true;

    if (!f->search.seeks_move) {
        f->search = (cnk_forward_search){.seeks_move = true};
        memset(f->acknowledged, 0, (size_t)f->target_count * sizeof *f->acknowledged);
    }
    if (!cnk_forward_search_step(f)) return false;

    if (f->search.obstacle)
        give_up(f, f->search.obstacle);
    else if (f->target_count < 64 && written != UINT64_MAX && written >> f->target_count)
        give_up(f, "a partition is missing there");
    else
        go_back(f);

    f->search = (cnk_forward_search){0};
    f->has_found_move = true;
    cnk_forward_wake(f);
    return false;
}

bool cnk_forward_move_find_tail(cnk_forward *f) {
    f->needs_tail &= !f->state.annex.tail.end;
    const bool is_idle = f->state.confirmed >= cnk_log_last_stable(cnk_forward_log(f));
    if (!f->needs_tail || !(is_idle || f->search.seeks_tail)) return true;

    if (!f->search.seeks_tail) f->search = (cnk_forward_search){.seeks_tail = true};
    if (!cnk_forward_search_step(f)) return false;

    if (f->search.found.end > 0) cnk_forward_tail_adopt(f, f->search.found);
    f->search = (cnk_forward_search){0};
    f->needs_tail = false;
    f->store_by_ns = 0;
    cnk_forward_wake(f);
    return false;
}
