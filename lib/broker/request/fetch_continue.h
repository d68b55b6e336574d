/* Lets one response go on where a read has stopped short (K17). fetch_continue.c has the steps. */
#ifndef CNK_REQUEST_FETCH_CONTINUE_H
#define CNK_REQUEST_FETCH_CONTINUE_H

#include "broker/request/fetch.h"

typedef struct cnk_fetch_continuation cnk_fetch_continuation;

/* Extends the data of the wants that have stopped short. Returns false if nothing is left to do; otherwise
 * cnk_fetch_continue_done follows. Without memory, the data stays as it is. */
bool cnk_fetch_continue_begin(cnk_fetch_state *state);
/* Gives the added data back, and frees the continuation. Other fetches may complete from inside. */
void cnk_fetch_continue_end(cnk_fetch_continuation *continuation);

/* Starts the next round, in fetch.c. Its parts have their `sub`, and part i goes on behind wants[i]. It never waits
 * for records or for memory, and fills in no results of `op`. Returns CNK_DONE, CNK_PENDING or ENOMEM. */
int cnk_fetch_begin_round(const cnk_fetch_state *before, cnk_fetch *op, cnk_fetch_want *const *wants);
/* Takes the fetch to its next step, in fetch.c. */
void cnk_fetch_continue_done(cnk_fetch_state *state);

#endif
