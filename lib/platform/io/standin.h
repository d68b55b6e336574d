/* A thread that takes over a duty while its owner is held up in a blocking call: see standin.c. All functions are for the owner's thread. */
#ifndef CNK_IO_STANDIN_H
#define CNK_IO_STANDIN_H

#include <stdbool.h>

/* The stand-in takes over once the owner has been away for one to two of these periods. */
#define CNK_STANDIN_PERIOD_MS 10

typedef struct cnk_standin cnk_standin;

/* `duty` runs on the new thread, and never beside the owner's own work. `recall` runs on the owner's thread, and must make `duty`
 * return, even if that is only about to begin. The thread has the caller's signal mask. Returns NULL without memory or a thread. */
cnk_standin *cnk_standin_new(void (*duty)(void *arg), void (*recall)(void *arg), void *arg);
void cnk_standin_free(cnk_standin *standin); /* NULL-safe; not while the owner is away */

/* The owner goes away. Until cnk_standin_return it touches nothing that `duty` uses. */
void cnk_standin_leave(cnk_standin *standin);
/* Returns true if the stand-in has taken over since cnk_standin_leave. */
bool cnk_standin_took_over(const cnk_standin *standin);
/* Takes the duty back. If the stand-in has taken over, this recalls it, waits for it, and returns true. */
bool cnk_standin_return(cnk_standin *standin);

#endif
