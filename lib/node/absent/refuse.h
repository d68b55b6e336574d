/* The answer of a route whose part is left out. The request's shard. */
#ifndef CNK_ABSENT_REFUSE_H
#define CNK_ABSENT_REFUSE_H

#include "node/api/host_request.h"
#include "platform/base/parts.h"
#include "platform/http/text.h"

/* Returns 501. A C call that has made the request gets EUNSUPPORTED. */
static inline int cnk_absent_refuse(cnk_http_request *r, cnk_part part) {
    cnk_api_host_cause(r->waiter, CHRONIK_EUNSUPPORTED);
    return cnk_http_refuse(r, 501, cnk_part_refusal(part));
}

static inline bool cnk_absent_path_begins(const cnk_http_request *r, const char *start) {
    return strncmp(r->path, start, strlen(start)) == 0;
}

#endif
