/* Sets a node's state, for which threads may wait, and sends its own events and log lines. Any thread. */
#ifndef CNK_RUNTIME_STATE_H
#define CNK_RUNTIME_STATE_H

#include "node/runtime/runtime.h"

/* Subtracts from the holders of the node's memory. The last holder frees the node. */
void cnk_runtime_release(cnk_runtime *rt, uint64_t holders);
/* Describes EFORKED in `err`, with the remedy, and returns it. */
int cnk_runtime_forked(chronik_error *err);
/* Describes in `err` that a client of a shared directory cannot use this public function. Returns EUNSUPPORTED. */
int cnk_runtime_not_shared(const char *function, chronik_error *err);
/* Formats a line for the node's log, unless its level is turned off. A long line is cut. */
void cnk_runtime_log(cnk_runtime *rt, int level, const char *format, ...);
/* Returns an empty list of problems that writes to the node's log, or NULL without memory. */
struct cnk_problems *cnk_runtime_problems_new(cnk_runtime *rt);
/* Allocates an event of the node itself. Returns NULL if there is no memory. */
chronik_event *cnk_runtime_event_new(int type);
/* Sends the event that *which keeps, once: it is the queue's afterwards, and *which is NULL. */
void cnk_runtime_notify(cnk_runtime *rt, chronik_event **which, int error, const char *text);
/* Sets the node's state, and wakes the threads that wait for a change. */
void cnk_runtime_state_set(cnk_runtime *rt, int state);
/* Sets the result of chronik_node_wait_ready; the first code stays. `why`: NULL, or its sentence. */
void cnk_runtime_ready_set(cnk_runtime *rt, int code, const chronik_error *why);
/* Returns whether that result is set, as a success or a failure. */
bool cnk_runtime_ready_known(cnk_runtime *rt);
/* Returns whether the node has become ready, also if it is stopping since. */
bool cnk_runtime_was_ready(cnk_runtime *rt);
/* Gives a finished line to the node's queue, as cnk_queue_log_values does. Without a queue, the host's logger gets it. */
void cnk_runtime_log_to_host(cnk_runtime *rt, int level, int64_t time_ms, const char *line, const char *const *values);

#endif
