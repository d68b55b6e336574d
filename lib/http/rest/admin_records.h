/* Appends and deletes a topic's records. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_RECORDS_H
#define CNK_REST_ADMIN_RECORDS_H

#include "platform/http/server.h"

#define CNK_REST_KEY_IGNORED                                                                                           \
    "this route ignores Idempotency-Key, so a retry doubles the records; use /_topics/TOPIC/records"

int cnk_rest_records_post(cnk_http_request *r);
int cnk_rest_trim_post(cnk_http_request *r);

#endif
