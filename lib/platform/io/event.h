/* A shard's loop on libevent (core only). */
#ifndef CNK_IO_EVENT_H
#define CNK_IO_EVENT_H

#include <stdbool.h>

#include <chronik/error.h>
#include <chronik/io.h>

struct event_base;

typedef struct cnk_event_loop cnk_event_loop;

/* base: borrowed, run by its owner; NULL: the loop makes one, and cnk_event_loop_run runs it. Any thread. */
int cnk_event_loop_new(struct event_base *base, chronik_error *err, cnk_event_loop **ret_loop);

/* Borrowed; as long-lived as the loop. */
const chronik_loop *cnk_event_loop_get(cnk_event_loop *loop);

/* Runs until cnk_event_loop_stop; the calling thread becomes the loop's. May be called again after it returned. */
void cnk_event_loop_run(cnk_event_loop *loop);

/* As cnk_event_loop_run, but the loop steps the jobs of cnk_event_loop_submit itself while it has nothing else to do. If a step takes
 * long, a second thread runs the loop meanwhile. So callbacks must keep nothing in thread-local memory between turns. */
void cnk_event_loop_run_with_jobs(cnk_event_loop *loop);

/* From now on all jobs go to their lane. On the loop's thread. */
void cnk_event_loop_refuse_jobs(cnk_event_loop *loop);

/* Submits a job of the WAL lane, from the thread of `loop`, which may be any kind of loop. The job has no `done`. If it asks for a
 * delay, its next step may come early. A loop is always given the same `io`. */
void cnk_event_loop_submit(const chronik_loop *loop, const chronik_io *io, chronik_job *job);

/* Allows or forbids cnk_event_loop_borrow, from the end of the next turn on. Only for a loop that has its own base. Any thread. */
void cnk_event_loop_lend(cnk_event_loop *loop, bool is_allowed);

/* Runs the message on the calling thread and returns true, if the loop lends itself and is idle. Otherwise it returns false, and the caller
 * posts. The caller holds no mutex that the loop's callbacks take. Any thread that may post; any kind of loop. */
bool cnk_event_loop_borrow(const chronik_loop *loop, chronik_post *post);

/* Any thread, also before run (which then returns after one turn), also the loop's own. Messages that the calling
 * thread posted before are run first. */
void cnk_event_loop_stop(cnk_event_loop *loop);

/* NULL-safe. Not while it runs. Waits for posts that are under way in other threads; messages that have not run are
 * dropped; timers and watches must be freed before. */
void cnk_event_loop_free(cnk_event_loop *loop);

#endif
