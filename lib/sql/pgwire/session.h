/* The messages of a client that has logged in. Shard 0's thread. */
#ifndef CNK_PGWIRE_SESSION_H
#define CNK_PGWIRE_SESSION_H

#include "sql/pgwire/state.h"

void cnk_pgwire_session_init(pgwire_connection *c);
/* Returns false if the message is still under way. Call it with the same message after the connection's next event. */
bool cnk_pgwire_session_handle(pgwire_connection *c, const pgwire_message *m);
/* Closes the portals and the prepared statements. */
void cnk_pgwire_session_free(pgwire_connection *c);

#endif
