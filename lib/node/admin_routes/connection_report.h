/* One node's report on its clients' connections. Shard 0's thread.
 *
 *     le16 the open port · le32 the number of matching connections · the first rows of these, in the query's order
 *
 * The open port is that of cnk_transport_open_port. connection_rows.h has the form of a row. */
#ifndef CNK_ADMIN_ROUTES_CONNECTION_REPORT_H
#define CNK_ADMIN_ROUTES_CONNECTION_REPORT_H

#include "node/dispatch/api.h"

typedef struct cnk_connection_report cnk_connection_report;

/* Gets the report, which is borrowed for the call, or an error. */
typedef void cnk_connection_report_done(void *arg, int code, cnk_reader report);

/* Begins the report for a written query, which it copies. `done` follows in a later turn. `ret_report` may be NULL.
 * Returns 0, EPROTO or ENOMEM. */
int cnk_connection_report_begin(cnk_api *api, cnk_reader query, cnk_connection_report_done *done, void *arg,
                                cnk_connection_report **ret_report);
/* Lets a report that is under way end without its `done`. */
void cnk_connection_report_abandon(cnk_connection_report *report);
/* Sends this node's report to another node that has asked for it, or returns an error. */
int cnk_connection_report_serve(cnk_api *api, const struct cnk_asked *asked, cnk_reader query);

#endif
