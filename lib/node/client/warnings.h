/* The warnings of a search, a fetch or a write. They are the event's values with the name "warning", so they also reach the programs that
 * share a directory. For the thread that has the call. */
#ifndef CNK_CLIENT_WARNINGS_H
#define CNK_CLIENT_WARNINGS_H

#include "node/client/call.h"

/* Gives a copy of the text to a call that has no other values. Without memory, or beyond 64 warnings, it is dropped. */
void cnk_call_warn(client_call *call, const char *text);
/* Returns the nth warning, or NULL. */
const char *cnk_call_warning(const client_call *call, size_t n);

#endif
