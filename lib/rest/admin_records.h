/* Appends and deletes a topic's records. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_RECORDS_H
#define CNK_REST_ADMIN_RECORDS_H

#include "http/server.h"

int cnk_rest_records_post(cnk_http_request *r);
int cnk_rest_trim_post(cnk_http_request *r);

#endif
