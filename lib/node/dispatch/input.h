/* Checks a request's names, parameters, headers and body against its row. Nothing is ignored in silence: input that the row does not
 * declare is refused, or gets a warning if its table is not strict (N22). Any thread. */
#ifndef CNK_DISPATCH_INPUT_H
#define CNK_DISPATCH_INPUT_H

#include "node/dispatch/route.h"

/* Decodes the path's names into the arena, and gives the request `arguments`, `name` and `variant`. Returns 200, or the status of a refusal. */
int cnk_api_input_names(cnk_http_request *request, const cnk_api_match *match, cnk_arena *arena,
                        cnk_http_arguments *arguments);
/* Adds the parameters to these arguments, and checks the headers and that the row takes a body. Returns 200, or the status of a refusal. */
int cnk_api_input_check(cnk_http_request *request, const cnk_api_match *match, cnk_arena *arena,
                        cnk_http_arguments *arguments);
/* Returns whether a parameter asks for a dry run, in any usual spelling. No route has one, and a change must not ignore it. */
bool cnk_api_input_asks_for_dry_run(const cnk_http_request *request);

#endif
