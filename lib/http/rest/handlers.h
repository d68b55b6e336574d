/* The handlers of this module's rows. A function answers at once, and returns the status. */
#ifndef CNK_REST_HANDLERS_H
#define CNK_REST_HANDLERS_H

#include "node/dispatch/call.h"

extern const cnk_api_handler cnk_rest_check_get, cnk_rest_connections_get, cnk_rest_admin_may_stop,
    cnk_rest_node_change;
extern const cnk_api_handler cnk_rest_topics_get, cnk_rest_topic_change, cnk_rest_topic_delete, cnk_rest_partitions_get;
extern const cnk_api_handler cnk_rest_records_post, cnk_rest_trim_post, cnk_rest_schedule;
extern const cnk_api_handler cnk_rest_groups_get, cnk_rest_group_delete, cnk_rest_group_offsets_post, cnk_rest_keys;
extern const cnk_api_handler cnk_rest_acls_patch, cnk_rest_quotas_patch;
extern const cnk_api_handler cnk_rest_options_post, cnk_rest_erase, cnk_rest_compaction;

int cnk_rest_admin_status(cnk_http_request *request);
int cnk_rest_admin_health(cnk_http_request *request);
int cnk_rest_topic_options_get(cnk_http_request *request);
int cnk_rest_clients_get(cnk_http_request *request);
int cnk_rest_acls_get(cnk_http_request *request);
int cnk_rest_acls_check(cnk_http_request *request);
int cnk_rest_quotas_get(cnk_http_request *request);
int cnk_rest_options_get(cnk_http_request *request);
int cnk_rest_backup_get(cnk_http_request *request);
int cnk_rest_backup_post(cnk_http_request *request);

/* Appends bytes as the text `name`. If they are no UTF-8, that is null, and `coded_name` has their base64. */
void cnk_rest_put_bytes(cnk_writer *w, const char *name, const char *coded_name, const uint8_t *bytes, int32_t len);
/* Appends the members "leader", "replicas" and "isr". */
void cnk_rest_put_placement(cnk_writer *body, const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number);
/* Appends this node's problems: the members "problems" and "notes", or paragraphs for people. */
void cnk_rest_problems_put(const cnk_http_request *request);
/* Checks the parameter `id` against the topic that the path names, which may be NULL. Returns 200 if there is no such
 * parameter or the topic has this id. Otherwise it refuses the request, and returns the status. */
int cnk_rest_topic_check_id(const cnk_http_request *request, const cnk_meta_topic *topic);

#endif
