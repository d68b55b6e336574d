/* The header Chronik-Preview makes a change depend on what its preview showed (N25). Shard 0's thread.
 *
 *     Chronik-Preview: [{"path":"/admin/topics/orders/deletion","same":{"id":"…"},"at_most":{"end_offset_sum":0}}]
 *
 * The node repeats each GET with the caller's rights, and compares the response. So any route of shard 0 takes the
 * header, and no handler knows of it. */
#ifndef CNK_DISPATCH_PREVIEW_H
#define CNK_DISPATCH_PREVIEW_H

#include "platform/http/server.h"

typedef struct api_preview { /* in a request's state, and zeroed at first */
    int status;              /* of the finished check: 200, or that of the refusal; 0: there is none */
    char why[200];
    chronik_address peer; /* of a repeated GET: the address of the change's client */
} api_preview;

/* Checks an admitted request. Returns 200 if it names no preview, or all still hold. Otherwise it returns the status of
 * its refusal, or CNK_HTTP_LATER. The hook `request` then runs again, and must call this again. */
int cnk_api_preview_check(api_preview *state, cnk_http_request *request, bool runs_on_any_shard);
/* Gives a repeated GET the address of the change's client, since ACLs can name hosts. It leaves other requests alone. */
void cnk_api_preview_adopt(api_preview *state, cnk_http_request *request, const cnk_http_local *local);

#endif
