/* Tables of routes for a part that is left out. */
#ifndef CNK_STUBS_REFUSE_H
#define CNK_STUBS_REFUSE_H

#include "node/dispatch/dispatch.h"
#include "node/dispatch/host_request.h"
#include "platform/base/parts.h"
#include "platform/http/text.h"

/* Returns 501. The row's variant is the part. A C call that has made the request gets EUNSUPPORTED. */
static inline int cnk_absent_refuse(cnk_http_request *r) {
    cnk_api_host_cause(r->waiter, CHRONIK_EUNSUPPORTED);
    return cnk_http_refuse(r, 501, cnk_part_refusal((cnk_part)cnk_api_match_of(r)->route->variant));
}

#define CNK_ABSENT_ROUTE(path, part) CNK_API_REFUSAL("*", path, OPEN, cnk_absent_refuse), .variant = CNK_PART_##part
#define CNK_ABSENT_TABLE(...)                                                                                          \
    {                                                                                                                  \
        .routes = (const cnk_api_route[]) {                                                                            \
            __VA_ARGS__, { 0 }                                                                                         \
        }                                                                                                              \
    }
#define CNK_ABSENT_NO_ROUTES                                                                                           \
    {                                                                                                                  \
        .routes = (const cnk_api_route[]) {                                                                            \
            { 0 }                                                                                                      \
        }                                                                                                              \
    }

#endif
