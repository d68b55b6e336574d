/* See forward_rights.h. */
#include "broker/request/forward_rights.h"

#include "broker/shard/route.h"

int cnk_request_forward_admit(cnk_shard *shard, const cnk_context *context, const cnk_forward_row *row,
                              const void *args, cnk_route *route, const cnk_meta_topic **ret_topic) {
    const cnk_meta_topic *topic = NULL;
    int rc =
        (row->find ? row->find : cnk_shard_route_find)(shard, row->right ? context : NULL, row->right, route, &topic);
    if (topic == NULL) return rc;
    route->leader = (cnk_leader){-1, -1};
    if (row->may && (rc = row->may(context, topic, args)) != 0) return rc;
    route->leader = cnk_leader_of(topic->partitions[route->partition].leader);
    *ret_topic = topic;
    return 0;
}

int cnk_request_forward_needs(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name) {
    if (right == CNK_RIGHT_NONE || cnk_shard_may_use(context, right, resource, name)) return 0;
    cnk_shard_audit_refusal(context, right, resource, name);
    if (resource == CNK_RESOURCE_GROUP) return CHRONIK_EGROUPAUTH;
    return resource == CNK_RESOURCE_TXN_ID ? CHRONIK_ETXNIDAUTH : CHRONIK_ETOPICAUTH;
}
