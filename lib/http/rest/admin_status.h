/* GET /admin/status. */
#ifndef CNK_REST_ADMIN_STATUS_H
#define CNK_REST_ADMIN_STATUS_H

#include "node/api/api.h"
#include "platform/http/server.h"

int cnk_rest_admin_status(cnk_http_request *request);
/* Appends the members "leader", "replicas" and "isr". */
void cnk_rest_put_placement(cnk_writer *body, const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number);

#endif
