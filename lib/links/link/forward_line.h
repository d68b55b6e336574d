/* Shares a link's line among the forwarded partitions of one shard. Each round needs a slot. Slots are given in the order
 * of the requests, and their number follows the line as TCP's window does. Without them, many partitions on a slow line
 * would all time out together. It has no clock and does no I/O. Owner: the shard. */
#ifndef CNK_LINK_FORWARD_LINE_H
#define CNK_LINK_FORWARD_LINE_H

#include <stdbool.h>
#include <stdint.h>

#include "platform/base/list.h"

typedef struct cnk_forward_slot {
    cnk_list node; /* linked while it waits */
    bool held;
    uint64_t timeouts; /* of the line, that its owner has adapted to */
    void (*granted)(struct cnk_forward_slot *slot);
} cnk_forward_slot;

/* It begins zeroed. */
typedef struct cnk_forward_line {
    cnk_list waiting;
    uint32_t held, slots;
    uint64_t timeouts;
} cnk_forward_line;

/* Prepares a slot. `granted` must not call these functions. */
void cnk_forward_line_join(cnk_forward_line *line, cnk_forward_slot *slot, void (*granted)(cnk_forward_slot *slot));
/* Asks for the slot, and returns whether it is held. `granted` tells when it is given, perhaps from inside. */
bool cnk_forward_line_take(cnk_forward_line *line, cnk_forward_slot *slot);
/* Gives the slot back, or ends the wait for it. */
void cnk_forward_line_give(cnk_forward_line *line, cnk_forward_slot *slot);
/* Adapts to a confirmed round, before its slot is given back. */
void cnk_forward_line_succeeded(cnk_forward_line *line, uint64_t took_ms, bool has_backlog);
/* Adapts to a round that has timed out. */
void cnk_forward_line_timed_out(cnk_forward_line *line);
/* Lowers a partition's size of rounds to the first one, once after each timeout on the line. Returns true on a change. */
bool cnk_forward_line_limit(const cnk_forward_line *line, cnk_forward_slot *slot, uint64_t *round_bytes);

#endif
