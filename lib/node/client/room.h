/* The bounds of a node's calls (CHRONIK_ROOM_… in chronik/node.h), and the waits for room. Any thread.
 *
 * A call is taken while the use is below the bound, and adds its bytes afterwards. So its size never decides, and no large call
 * starves. Each thread may pass a bound by one call.
 *
 * No wake-up is lost: a waiter counts itself before it reads the use, and a call lowers the use before it reads that count. */
#ifndef CNK_CLIENT_ROOM_H
#define CNK_CLIENT_ROOM_H

#include "node/runtime/runtime.h"

enum { CNK_ROOMS = CHRONIK_ROOM_ANSWERS + 1 };

typedef struct cnk_room {
    _Atomic uint64_t used[CNK_ROOMS]; /* calls; bytes */
    uint64_t max[CNK_ROOMS];
    _Atomic uint32_t waiter_count;
    cnk_list waiters[CNK_ROOMS]; /* under the runtime's mutex */
} cnk_room;

void cnk_room_init(cnk_room *room); /* zeroed before; bytes have no bounds yet */
void cnk_room_configure(cnk_room *room, const cnk_runtime *rt);

static inline bool cnk_room_is_spent(const cnk_room *room, int which) {
    return atomic_load(&room->used[which]) >= room->max[which];
}

/* For a call that has found its bound reached. Waits if its queue allows that. Returns 0 if the call is taken, or EAGAIN, EBUSY or
 * ESHUTDOWN. The caller holds the node's memory. */
int cnk_room_wait(cnk_runtime *rt, int which, const chronik_queue *queue);

/* Ends the waits that have room now; in a node that stops, all of them. */
void cnk_room_announce(cnk_runtime *rt);

#endif
