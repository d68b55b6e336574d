/* See forward_line.h. */
#include "links/link/forward_line.h"

#include "links/link/forward_pace.h"

enum { FIRST_SLOTS = 4 };

void cnk_forward_line_join(cnk_forward_line *line, cnk_forward_slot *slot, void (*granted)(cnk_forward_slot *slot)) {
    if (line->slots == 0) {
        cnk_list_init(&line->waiting);
        line->slots = FIRST_SLOTS;
    }
    *slot = (cnk_forward_slot){.timeouts = line->timeouts, .granted = granted};
    cnk_list_init(&slot->node);
}

static void grant(cnk_forward_line *line) {
    while (line->held < line->slots && !cnk_list_empty(&line->waiting)) {
        cnk_forward_slot *slot = CNK_CONTAINER(cnk_list_pop_front(&line->waiting), cnk_forward_slot, node);
        line->held++;
        slot->held = true;
        slot->granted(slot);
    }
}

bool cnk_forward_line_take(cnk_forward_line *line, cnk_forward_slot *slot) {
    if (!slot->held && !cnk_list_linked(&slot->node)) cnk_list_push_back(&line->waiting, &slot->node);
    grant(line);
    return slot->held;
}

void cnk_forward_line_give(cnk_forward_line *line, cnk_forward_slot *slot) {
    cnk_list_remove(&slot->node);
    line->held -= slot->held;
    slot->held = false;
    grant(line);
}

/* The rounds of a partition with a backlog grow by themselves, so it must leave more room for another slot. */
void cnk_forward_line_succeeded(cnk_forward_line *line, uint64_t took_ms, bool has_backlog) {
    if (took_ms > CNK_FORWARD_TIMEOUT_MS / 2)
        line->slots -= line->slots / 2;
    else if (took_ms < CNK_FORWARD_TIMEOUT_MS / (has_backlog ? 8 : 3) && !cnk_list_empty(&line->waiting))
        line->slots++;
}

void cnk_forward_line_timed_out(cnk_forward_line *line) {
    line->slots = 1;
    line->timeouts++;
}

bool cnk_forward_line_limit(const cnk_forward_line *line, cnk_forward_slot *slot, uint64_t *round_bytes) {
    const bool lowers = slot->timeouts != line->timeouts && *round_bytes > CNK_FORWARD_FIRST_BYTES;
    slot->timeouts = line->timeouts;
    if (lowers) *round_bytes = CNK_FORWARD_FIRST_BYTES;
    return lowers;
}
