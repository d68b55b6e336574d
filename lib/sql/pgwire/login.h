/* Admits a connection by the rules of /_sql. Shard 0's thread. */
#ifndef CNK_PGWIRE_LOGIN_H
#define CNK_PGWIRE_LOGIN_H

#include "sql/pgwire/state.h"

/* Takes the startup message, or an answer to the question for a password. */
void cnk_pgwire_login_handle(pgwire_connection *c, const pgwire_message *m);
/* Ends the phases CHECKED and DELAYING. Returns false if it is too early for that. */
bool cnk_pgwire_login_go_on(pgwire_connection *c);
/* Checks a session's login again if that is due. Returns false if the connection has left the phase READY for it. */
bool cnk_pgwire_login_holds(pgwire_connection *c);
void cnk_pgwire_login_free(pgwire_connection *c);

#endif
