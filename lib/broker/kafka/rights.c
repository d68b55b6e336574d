/* Asks for the rights of requests. Which right an API needs stands in its row (apis.c); handle_denied.c has the answers where there is none. */
#include <stdio.h>
#include <string.h>

#include "broker/kafka/internal.h"

bool cnk_kafka_may(const cnk_kafka_request *r, cnk_right right, cnk_resource resource, cnk_kafka_string name) {
    if (cnk_kafka_may_see(r, right, resource, name)) return true;
    cnk_shard_audit_refusal(&r->context, right, resource, (cnk_text){name.data, (size_t)name.len});
    return false;
}

bool cnk_kafka_may_all(const cnk_kafka_request *r, cnk_right right) {
    return cnk_kafka_may(r, right, CNK_RESOURCE_CLUSTER, CNK_KAFKA_STRING(CNK_CLUSTER_NAME));
}

/* Markers are also what brokers send to each other. */
bool cnk_kafka_may_ask(const cnk_kafka_request *r) {
    const cnk_kafka_needs *needs = &r->api->needs;
    if (needs->resource != CNK_RESOURCE_CLUSTER) return true;
    if (r->api->key == CNK_KAFKA_API_WRITE_TXN_MARKERS &&
        cnk_kafka_may_see(r, CNK_RIGHT_CLUSTER_ACTION, CNK_RESOURCE_CLUSTER, CNK_KAFKA_STRING(CNK_CLUSTER_NAME)))
        return true;
    return cnk_kafka_may_all(r, (cnk_right)needs->right);
}

/* Only a closed topic restricts anonymous clients, so their requests usually look nothing up. */
int cnk_kafka_add_asker(cnk_kafka_request *r) {
    cnk_kafka_conn *c = r->conn;
    const cnk_authorizer *own = c->kafka->options.cluster_rights.own;
    if (!own || !(own->restricts || cnk_shard_has_closed_topics(c->kafka->shard))) return 0;

    c->asker = cnk_malloc(sizeof *c->asker);
    if (!c->asker) return CHRONIK_ENOMEM;

    cnk_kafka_conn_asks(c);
    r->context.asker = c->asker;
    return 0;
}

/* The metadata's leader carries out a change without knowing who sent it. On a node that borrows the ACLs, every request comes here. */
int cnk_kafka_narrow_rights(cnk_kafka_request *r) {
    cnk_kafka_conn *c = r->conn;
    const cnk_kafka_options *o = &c->kafka->options;
    if (!o->cluster_rights.narrow) return 0;
    cnk_asker asker;
    cnk_shard_asker_init(&asker, o->cluster_rights.own, c->kafka->shard, r->context.principal,
                         cnk_kafka_conn_source(c));
    if (!o->cluster_rights.narrow(&asker)) return 0;
    if (!c->cluster_asker && !(c->cluster_asker = cnk_malloc(sizeof asker))) return CHRONIK_ENOMEM;
    *c->cluster_asker = asker;
    r->context.asker = c->cluster_asker;
    return 0;
}

int32_t cnk_kafka_operations(const cnk_kafka_request *r, cnk_resource resource, cnk_kafka_string name, int32_t all) {
    int32_t may = 0;
    if (!r->context.asker) return all;
    for (int right = CNK_RIGHT_READ; right < CNK_RIGHT_COUNT; right++)
        if ((all >> right & 1) && cnk_kafka_may_see(r, (cnk_right)right, resource, name)) may |= 1 << right;
    return may;
}

int32_t cnk_kafka_cluster_operations(const cnk_kafka_request *r) {
    const cnk_kafka_string name = CNK_KAFKA_STRING(CNK_CLUSTER_NAME);
    if (!cnk_kafka_may_see(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_CLUSTER, name)) return 0;
    return cnk_kafka_operations(r, CNK_RESOURCE_CLUSTER, name, CNK_KAFKA_CLUSTER_OPERATIONS);
}

bool cnk_kafka_may_create(const cnk_kafka_request *r, cnk_kafka_string topic) {
    const cnk_text name = {topic.data, (size_t)topic.len};
    if (cnk_shard_may_create_topic(&r->context, name)) return true;

    cnk_shard_audit_refusal(&r->context, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, name);
    return false;
}

int16_t cnk_kafka_missing(const cnk_view *view, cnk_text name, const cnk_uuid *id) {
    return cnk_kafka_error(cnk_shard_view_missing(view, name, id));
}

void cnk_kafka_changed(const cnk_kafka_request *r, cnk_resource resource, cnk_text name, cnk_text detail) {
    char action[64];
    const char *request = r->api->request->root->name; /* "CreateTopicsRequest" */
    if (!r->context.asker) return;
    snprintf(action, sizeof action, "%.*s", (int)(strlen(request) - strlen("Request")), request);
    cnk_shard_audit_change(&r->context, action, cnk_resource_name(resource), name, detail);
}
