/* The controls for tests, as the node's wiring sees them. README.md has the design. */
#ifndef CNK_CONTROLS_TESTKIT_H
#define CNK_CONTROLS_TESTKIT_H

#include "node/dispatch/route.h"

typedef struct cnk_testkit cnk_testkit;

extern const cnk_api_table cnk_testkit_routes;

/* Checks the guards, once the node has its data directory and its listeners. With test.controls=false, the kit is NULL.
 * EINVAL: test.controls is true, and a guard refuses. The starting thread. */
int cnk_testkit_open(cnk_runtime *rt, chronik_error *err, cnk_testkit **ret_kit);
/* Gives the open broker its hooks, unless a guard has turned the controls off. No loop runs yet. NULL-safe. */
void cnk_testkit_attach(cnk_testkit *kit);
/* Gets the faults that a test has set while this node was down. The node has begun to serve. NULL-safe. */
void cnk_testkit_start(cnk_testkit *kit);
/* Frees the kit, after the broker. NULL-safe. */
void cnk_testkit_free(cnk_testkit *kit);

#endif
