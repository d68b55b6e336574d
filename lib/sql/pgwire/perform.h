/* Describes and executes a portal, whatever its command. Shard 0's thread. */
#ifndef CNK_PGWIRE_PERFORM_H
#define CNK_PGWIRE_PERFORM_H

#include "sql/pgwire/portal.h"

/* Returns whether the command has rows. */
bool cnk_pgwire_has_rows(const pgwire_portal *p);
/* Writes the RowDescription of a portal that has rows. With `only_plans`, a SELECT does not begin to run for it. */
pgwire_outcome cnk_pgwire_describe(pgwire_portal *p, bool only_plans);
/* Writes up to so many rows, where 0 means all, and then CommandComplete or PortalSuspended. */
pgwire_outcome cnk_pgwire_execute(pgwire_portal *p, uint32_t rows_max);
/* Closes the portals but one, which may be NULL. Cursors WITH HOLD stay open unless `with_held` is set. */
void cnk_pgwire_portals_close(pgwire_connection *c, const pgwire_portal *but, bool with_held);

#endif
