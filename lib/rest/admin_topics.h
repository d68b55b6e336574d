/* /admin/topics and /admin/groups. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_TOPICS_H
#define CNK_REST_ADMIN_TOPICS_H

#include "http/server.h"
#include "rest/rest.h"

int cnk_rest_topics_get(cnk_http_request *request);
int cnk_rest_topic_post(cnk_http_request *request);
int cnk_rest_topic_get(cnk_http_request *request);
int cnk_rest_topic_patch(cnk_http_request *request);
int cnk_rest_topic_delete(cnk_http_request *request);
int cnk_rest_groups_get(cnk_http_request *request);
int cnk_rest_group_get(cnk_http_request *request);

#endif
