/* A node's state, its own events and its log. Any thread. */
#ifndef CNK_RUNTIME_STATE_H
#define CNK_RUNTIME_STATE_H

#include "runtime/runtime.h"

void cnk_runtime_release(cnk_runtime *rt, uint64_t holders); /* the last holder frees the node */
int cnk_runtime_forked(chronik_error *err);                  /* tells it: EFORKED */
void cnk_runtime_log(cnk_runtime *rt, int level, const char *format, ...);
chronik_event *cnk_runtime_event_new(int type); /* one of the node itself; NULL: no memory */
/* Sends the event that *which keeps, once: it is the queue's afterwards, and *which is NULL. */
void cnk_runtime_notify(cnk_runtime *rt, chronik_event **which, int error, const char *text);
void cnk_runtime_state_set(cnk_runtime *rt, int state);
/* What chronik_node_wait_ready returns; the first code stays. `why`: NULL, or its sentence. */
void cnk_runtime_ready_set(cnk_runtime *rt, int code, const chronik_error *why);
bool cnk_runtime_ready_known(cnk_runtime *rt);
bool cnk_runtime_was_ready(cnk_runtime *rt); /* also while it stops */

#endif
