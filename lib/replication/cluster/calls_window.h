/* Limits the unanswered payloads for one node. A payload passes three queues, each in order, and keeps its room in
 * each until it leaves:
 *
 *     its stream's share ─► its tenant's share ─► the whole window ─► admitted
 *
 * So a stream or a tenant that gets no answers holds up only itself. */
#ifndef CNK_CLUSTER_CALLS_WINDOW_H
#define CNK_CLUSTER_CALLS_WINDOW_H

#include "platform/base/list.h"
#include "platform/base/map.h"

enum { CNK_CALLS_BY_STREAM, CNK_CALLS_BY_TENANT, CNK_CALLS_WHOLE, CNK_CALLS_STAGES };

typedef struct cnk_calls_share {
    uint64_t key;
    size_t bytes, bytes_max;
    size_t tickets; /* that point to it */
    cnk_list waiting;
} cnk_calls_share;

typedef struct cnk_calls_ticket { /* zeroed: outside the window */
    cnk_list node;
    size_t bytes;
    cnk_calls_share *shares[CNK_CALLS_STAGES]; /* NULL: it skips the stage */
    unsigned passed;                           /* stages */
} cnk_calls_ticket;

typedef struct cnk_calls_window {
    cnk_map shares[CNK_CALLS_WHOLE]; /* of each stage, by key */
    cnk_calls_share whole;
    cnk_list admitted; /* tickets; the owner pops them after each of the calls below */
} cnk_calls_window;

void cnk_calls_window_init(cnk_calls_window *window);
void cnk_calls_window_free(cnk_calls_window *window); /* all tickets have left; it may be used again */
/* Queues a zeroed ticket. A stream or tenant of 0 has no share. Returns 0 or ENOMEM. */
int cnk_calls_window_enter(cnk_calls_window *window, cnk_calls_ticket *ticket, uint64_t stream, uint64_t tenant,
                           size_t bytes);
/* Gives the ticket's room, or its place in a queue, to the next ones. */
void cnk_calls_window_leave(cnk_calls_window *window, cnk_calls_ticket *ticket);

#endif
