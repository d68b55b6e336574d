/* Lets a host in this library slow the timeouts of one group, while its heartbeats keep their pace. */
#ifndef CNK_RAFT_SLOWDOWN_H
#define CNK_RAFT_SLOWDOWN_H

#include <chronik/raft.h>

/* Counts only one in `factor` of the ticks up to `now` towards the group's timeout. A TICK with `now` must follow. */
void cnk_raft_slow_down(chronik_raft *group, uint32_t now, uint32_t factor);
/* Keeps a leader from stepping down for a stalled commit in this timeout. It still needs a majority's heartbeat replies. */
void cnk_raft_excuse_stall(chronik_raft *group);

#endif
