/* The console's tables of routes, and their handlers. Shard 0's thread. */
#ifndef CNK_CONSOLE_ROUTES_H
#define CNK_CONSOLE_ROUTES_H

#include "http/console/console.h"
#include "node/dispatch/call.h"

enum { PAGE_TOPICS, PAGE_GROUPS, PAGE_GROUP, PAGE_RIGHTS, PAGE_HISTORY }; /* the variants of cnk_console_handler */

extern const cnk_api_table cnk_console_file_routes, cnk_console_routes, cnk_console_login_routes;
extern const cnk_api_handler cnk_console_handler;
extern const cnk_api_handler cnk_console_retry_lock;

/* Returns the page's file of this name, or NULL. Any thread. */
const cnk_console_file *cnk_console_file_find(cnk_text name);
/* Sends the file that the path names, or the page itself. */
int cnk_console_send_file(cnk_http_request *request);

#endif
