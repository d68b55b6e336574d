/* ListConfigResources (KIP-1142): what has a configuration. Version 0 asks for client metrics alone. */
#include <stdio.h>

#include "broker/kafka/internal.h"
#include "replication/meta/group_config.h"
#include "replication/meta/subscriptions.h"

enum {
    RESOURCE_TOPIC = 2,
    RESOURCE_BROKER = 4,
    RESOURCE_LOGGER = 8,
    RESOURCE_CLIENT_METRICS = 16,
    RESOURCE_GROUP = 32
};

/* The kinds that are asked for, as a set; 0: one of them is unknown. */
static int kinds(const cnk_list_config_resources_request *in) {
    static const int all =
        RESOURCE_TOPIC | RESOURCE_BROKER | RESOURCE_LOGGER | RESOURCE_CLIENT_METRICS | RESOURCE_GROUP;
    int set = 0;
    if (in->resource_types.count == 0) return all;
    for (int32_t i = 0; i < in->resource_types.count; i++) {
        const int kind = in->resource_types.items[i];
        if (kind <= 0 || (kind & (kind - 1)) != 0 || !(kind & all)) return 0;
        set |= kind;
    }
    return set;
}

static void add(cnk_list_config_resources_response *out, cnk_text name, int8_t kind) {
    out->config_resources.items[out->config_resources.count++] =
        (cnk_list_config_resources_response_config_resource){cnk_kafka_string_from(name), kind};
}

static int fill(cnk_kafka_request *r, int set, cnk_list_config_resources_response *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_meta_topic *t;
    cnk_kafka_broker brokers[CNK_META_NODES_MAX];
    const size_t nodes =
                     set & (RESOURCE_BROKER | RESOURCE_LOGGER) ? cnk_kafka_brokers(r, CNK_KAFKA_NO_TOPICS, brokers) : 0,
                 groups = set & RESOURCE_GROUP && view.image->groups ? view.image->groups->count : 0,
                 subscriptions = set & RESOURCE_CLIENT_METRICS ? cnk_meta_subscription_count(view.image) : 0,
                 max = 2 * nodes + subscriptions + groups + (set & RESOURCE_TOPIC ? cnk_shard_view_count(&view) : 0);
    out->config_resources.items = cnk_kafka_request_alloc(r, max, sizeof *out->config_resources.items);
    if (!out->config_resources.items) return CHRONIK_ENOMEM;
    for (size_t it = 0; set & RESOURCE_TOPIC && (t = cnk_shard_view_next(&view, &it));)
        out->config_resources.items[out->config_resources.count++] =
            (cnk_list_config_resources_response_config_resource){{t->name, t->name_len}, RESOURCE_TOPIC};
    for (size_t i = 0; i < groups; i++)
        out->config_resources.items[out->config_resources.count++] =
            (cnk_list_config_resources_response_config_resource){cnk_kafka_string_from(view.image->groups->at[i]->id),
                                                                 RESOURCE_GROUP};
    for (size_t i = 0; i < subscriptions; i++)
        add(out, view.image->subscriptions->at[i]->name, RESOURCE_CLIENT_METRICS);
    for (size_t i = 0; i < nodes; i++) {
        char text[16];
        cnk_text id;
        snprintf(text, sizeof text, "%d", (int)brokers[i].id);
        if (!cnk_kafka_request_text(r, cnk_kafka_string_of(text), &id)) return CHRONIK_ENOMEM;
        if (set & RESOURCE_BROKER) add(out, id, RESOURCE_BROKER);
        if (set & RESOURCE_LOGGER) add(out, id, RESOURCE_LOGGER);
    }
    return 0;
}

int cnk_kafka_handle_list_config_resources(cnk_kafka_request *r) {
    cnk_list_config_resources_request in;
    cnk_list_config_resources_response out;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    const int set = r->version == 0 ? RESOURCE_CLIENT_METRICS : kinds(&in);
    cnk_kafka_defaults(cnk_list_config_resources_response_message.root, &out);
    if (set == 0)
        out.error_code = CNK_KAFKA_UNSUPPORTED_VERSION;
    else
        code = fill(r, set, &out);
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
