/* The tables of this module's routes. */
#ifndef CNK_REST_ROUTES_H
#define CNK_REST_ROUTES_H

#include "node/dispatch/route.h"

extern const cnk_api_table cnk_rest_probe_routes, cnk_rest_openapi_routes;
/* It refuses all other paths below /admin, so it comes after the other modules' tables for them. */
extern const cnk_api_table cnk_rest_admin_routes;

#endif
