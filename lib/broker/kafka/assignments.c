/* For the handlers of consumer, share and streams groups: subscriptions and assignments between requests and calls. */
#include "broker/kafka/assignments.h"

#include <stdio.h>

#include "broker/coord/streams_request.h"

int cnk_kafka_heartbeat_begin(cnk_kafka_request *r, cnk_group_type type, cnk_kafka_string group,
                              const cnk_kafka_string *topics, int32_t count, cnk_group_request *call) {
    const size_t host_size = sizeof r->context.peer->host + 1;
    char *host = cnk_kafka_request_alloc(r, host_size, 1);
    cnk_names *names = &call->heartbeat.topics;
    names->at = cnk_kafka_request_alloc(r, count > 0 ? (size_t)count : 0, sizeof *names->at);
    if (!host || !names->at) return CHRONIK_ENOMEM;
    snprintf(host, host_size, "/%s", r->context.peer ? r->context.peer->host : "");
    call->head.kind = CNK_GROUP_MEMBER_HEARTBEAT;
    call->head.key = cnk_kafka_text_of(group);
    call->type = type;
    call->client_id = r->context.client_id;
    call->client_host = cnk_text_of(host);
    call->rebalance_timeout_ms = -1;
    call->heartbeat.has_topics = count >= 0;
    if (count > 0 && !cnk_kafka_may_group(r, call->head.key)) call->head.error = CHRONIK_EGROUPAUTH;
    for (int32_t i = 0; i < count && call->head.error == 0; i++) {
        names->at[names->count++] = cnk_kafka_text_of(topics[i]);
        if (!cnk_kafka_may(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, topics[i])) call->head.error = CHRONIK_ETOPICAUTH;
    }
    return 0;
}

int32_t *cnk_kafka_assignment_next(cnk_kafka_request *r, cnk_assignment set, size_t *at, int32_t *ret_count) {
    const size_t count = cnk_assignment_topic_end(set, *at) - *at;
    int32_t *numbers = cnk_kafka_request_alloc(r, count, sizeof *numbers);
    for (size_t i = 0; numbers && i < count; i++) numbers[i] = set.at[*at + i].partition;
    *at += count;
    *ret_count = (int32_t)count;
    return numbers;
}

cnk_kafka_string *cnk_kafka_names(cnk_kafka_request *r, cnk_names names) {
    cnk_kafka_string *strings = cnk_kafka_request_alloc(r, names.count, sizeof *strings);
    for (size_t i = 0; strings && i < names.count; i++) strings[i] = cnk_kafka_string_from(names.at[i]);
    return strings;
}

void *cnk_kafka_items(cnk_copier *memory, size_t count, size_t size, int32_t *ret_count) {
    void *items = cnk_copier_array(memory, count, size);
    *ret_count = items ? (int32_t)count : 0;
    return items;
}

bool cnk_kafka_may_describe_all(cnk_kafka_request *r, cnk_names topics) {
    for (size_t i = 0; i < topics.count; i++)
        if (!cnk_kafka_may(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, cnk_kafka_string_from(topics.at[i])))
            return false;
    return true;
}

static bool may_see_all(cnk_kafka_request *r, cnk_assignment set) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_text by_id = {NULL, 0};
    for (size_t i = 0; i < set.count; i = cnk_assignment_topic_end(set, i)) {
        const cnk_uuid *id = &set.at[i].topic;
        if (!cnk_shard_view_topic(&view, by_id, id) && cnk_shard_view_missing(&view, by_id, id) == CHRONIK_ETOPICAUTH)
            return false;
    }
    return true;
}

void cnk_kafka_description_check(cnk_kafka_request *r, cnk_group_request *call) {
    for (size_t i = 0; r->context.asker && call->head.error == 0 && i < call->ret_description.member_count; i++) {
        const cnk_member_description *member = &call->ret_description.members[i];
        if (may_see_all(r, member->current.assigned) && may_see_all(r, member->current.revoking) &&
            may_see_all(r, member->target))
            continue;
        call->head.error = CHRONIK_ETOPICAUTH;
        call->ret_message = cnk_text_of("The group reads a topic that this user may not describe.");
    }
}

int cnk_kafka_groups_describe(cnk_kafka_request *r, cnk_kafka_groups *groups, cnk_group_type type,
                              const cnk_kafka_string *ids, size_t count, int (*answer)(cnk_kafka_request *r)) {
    const int code = count > CNK_KAFKA_GROUPS_MAX ? cnk_kafka_too_many(r, CNK_KAFKA_GROUPS_MAX)
                                                  : cnk_kafka_groups_alloc(r, groups, count, answer);
    for (size_t i = 0; i < count && code == 0; i++) {
        cnk_group_request *call = &groups->calls[i].call;
        call->head.kind = CNK_GROUP_MEMBER_DESCRIBE;
        call->head.key = cnk_kafka_text_of(ids[i]);
        call->type = type;
        if (call->head.key.len == 0) call->head.error = CHRONIK_EINVALIDGROUP;
        if (type != CNK_GROUP_STREAMS) continue;
        call->more = cnk_kafka_request_alloc(r, 1, sizeof(cnk_streams_description));
        if (call->more == NULL) return CHRONIK_ENOMEM;
    }
    return code ? code : cnk_kafka_groups_start(r, groups);
}
