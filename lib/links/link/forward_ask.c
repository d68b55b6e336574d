/* Reads one partition of the target: its batches, or its end. Owner: the partition's shard. */
#include "broker/protocol/stored_form.h"
#include "links/link/forward.h"

enum { FETCH_VERSION_MAX = 12, LIST_VERSION_MAX = 7, LATEST = -1 }; /* these versions name their topics */

void cnk_forward_fetch(cnk_forward *f, const char *topic, int32_t partition, int64_t offset, int32_t bytes,
                       bool committed, void (*done)(cnk_kclient_call *call)) {
    const int32_t leader = cnk_forward_need_leader(f, topic, partition);
    if (leader < 0) return;

    cnk_fetch_request_fetch_partition part = {.partition = partition,
                                              .current_leader_epoch = -1,
                                              .fetch_offset = offset,
                                              .last_fetched_epoch = -1,
                                              .log_start_offset = -1,
                                              .partition_max_bytes = bytes,
                                              .high_watermark = INT64_MAX};
    cnk_fetch_request_fetch_topic asked = {.topic = cnk_kafka_string_of(topic), .partitions = {&part, 1}};
    cnk_fetch_request request;
    cnk_kafka_stored_fetch_init(&request);
    request.isolation_level = (int8_t)committed;
    request.topics.items = &asked;
    request.topics.count = 1;

    cnk_kclient_call *call = cnk_forward_call(f, leader, done);
    call->version_max = FETCH_VERSION_MAX;
    cnk_kclient_send(f->link->client, call, &cnk_fetch_request_message, &request);
}

const cnk_fetch_response_partition_data *cnk_forward_take_fetched(cnk_kclient_call *call, const char *topic,
                                                                  int32_t partition) {
    cnk_forward *f = call->arg;
    const cnk_fetch_response *r = cnk_forward_take_response(call);
    if (!r) return NULL;

    const bool whole = r->responses.count == 1 && r->responses.items->partitions.count == 1;
    if (r->error_code)
        cnk_forward_fail_code(f, "Fetch", topic, r->error_code);
    else if (whole && r->responses.items->partitions.items->partition_index == partition)
        return r->responses.items->partitions.items;
    else if (!cnk_forward_repeat(f)) /* as under a quota */
        cnk_forward_fail(f, CNK_LINK_WAITING, "the target's responses to Fetch are empty");
    return NULL;
}

void cnk_forward_ask_end(cnk_forward *f, int32_t partition, void (*done)(cnk_kclient_call *call)) {
    const int32_t leader = cnk_forward_need_leader(f, f->to, partition);
    if (leader < 0) return;

    cnk_list_offsets_request_list_offsets_partition part = {
        .partition_index = partition, .current_leader_epoch = -1, .timestamp = LATEST, .max_num_offsets = 1};
    cnk_list_offsets_request_list_offsets_topic topic = {cnk_kafka_string_of(f->to), {&part, 1}};
    const cnk_list_offsets_request request = {.replica_id = -1, .topics = {&topic, 1}};

    cnk_kclient_call *call = cnk_forward_call(f, leader, done);
    call->version_min = 1;
    call->version_max = LIST_VERSION_MAX;
    cnk_kclient_send(f->link->client, call, &cnk_list_offsets_request_message, &request);
}

int64_t cnk_forward_take_end(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_list_offsets_response *r = cnk_forward_take_response(call);
    if (!r) return -1;

    cnk_list_offsets_response_list_offsets_partition_response a = {.offset = -1};
    if (r->topics.count == 1 && r->topics.items->partitions.count == 1) a = r->topics.items->partitions.items[0];
    if (!a.error_code && a.offset >= 0) return a.offset;

    if (!a.error_code) a.error_code = CNK_KAFKA_OFFSET_NOT_AVAILABLE;
    if (a.error_code != CNK_KAFKA_OFFSET_NOT_AVAILABLE || !cnk_forward_repeat(f))
        cnk_forward_fail_code(f, "ListOffsets", f->to, a.error_code);
    return -1;
}
