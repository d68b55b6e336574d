/* The routes below /admin/links. Shard 0's thread. */
#ifndef CNK_LINKS_ROUTES_LINKS_H
#define CNK_LINKS_ROUTES_LINKS_H

#include "node/dispatch/call.h"

enum { LINKS_STATUS, LINKS_SET, LINKS_REMOVE, LINKS_SKIP, LINKS_RESET, LINKS_PROMOTE }; /* the rows' variants */

extern const cnk_api_handler cnk_links_handler;
extern const cnk_api_table cnk_links_routes;

#endif
