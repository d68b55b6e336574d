/* /admin/topics and /admin/groups. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_TOPICS_H
#define CNK_REST_ADMIN_TOPICS_H

#include "node/api/api.h"
#include "platform/http/server.h"
#include "replication/meta/meta.h"

int cnk_rest_topics_get(cnk_http_request *request);
int cnk_rest_topic_post(cnk_http_request *request);
int cnk_rest_topic_get(cnk_http_request *request);
int cnk_rest_topic_patch(cnk_http_request *request);
int cnk_rest_topic_delete(cnk_http_request *request);
int cnk_rest_groups_get(cnk_http_request *request);
int cnk_rest_group_get(cnk_http_request *request);

/* Checks the parameter `id` against the topic that the path names, which may be NULL. Returns 200 if there is no such
 * parameter or the topic has this id. Otherwise it refuses the request, and returns the status. */
int cnk_rest_topic_check_id(const cnk_http_request *request, const cnk_meta_topic *topic);

#endif
