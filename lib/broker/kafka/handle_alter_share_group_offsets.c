/* AlterShareGroupOffsets: new start offsets for an empty share group. Topics that the caller cannot read are refused here. */
#include "broker/kafka/internal.h"

typedef cnk_alter_share_group_offsets_request_alter_share_group_offsets_request_topic topic_in;
typedef cnk_alter_share_group_offsets_response_alter_share_group_offsets_response_topic topic_out;
typedef cnk_alter_share_group_offsets_response_alter_share_group_offsets_response_partition part_out;

typedef struct alter_state {
    cnk_kafka_groups groups;
    cnk_alter_share_group_offsets_request in;
    topic_out *out; /* those with an id are the call's, in its order */
} alter_state;

static int answer(cnk_kafka_request *r) {
    const alter_state *s = r->op;
    const cnk_group_request *call = &s->groups.calls[0].call;
    const cnk_coord_topic *asked = call->topics;
    cnk_alter_share_group_offsets_response out = {.error_code = cnk_kafka_group_error(call->head.error),
                                                  .error_message = cnk_kafka_string_from(call->ret_message)};
    if (out.error_code) return cnk_kafka_answer(r, &out);
    out.responses.items = s->out;
    out.responses.count = s->in.topics.count;
    for (topic_out *t = s->out; t < s->out + s->in.topics.count; t++) {
        if (cnk_uuid_is_zero(&t->topic_id)) continue;
        bool has_changed = false;
        for (size_t i = 0; i < asked->offset_count; i++) {
            t->partitions.items[i].error_code = cnk_kafka_group_error(asked->offsets[i].error);
            has_changed |= asked->offsets[i].error == 0;
        }
        if (has_changed) cnk_kafka_changed(r, CNK_RESOURCE_GROUP, call->head.key, asked->name);
        asked++;
    }
    return cnk_kafka_answer(r, &out);
}

static int collect_topic(cnk_kafka_request *r, const topic_in *in, topic_out *out, cnk_group_request *call) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_text name = cnk_kafka_text_of(in->topic_name);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, name, NULL);
    const int16_t error = topic ? CNK_KAFKA_NONE : cnk_kafka_missing(&view, name, NULL);
    const size_t count = (size_t)in->partitions.count;
    cnk_coord_offset *offsets = cnk_kafka_request_alloc(r, count, sizeof *offsets);
    out->topic_name = in->topic_name;
    out->partitions.items = cnk_kafka_request_alloc(r, count, sizeof(part_out));
    out->partitions.count = in->partitions.count;
    if (!offsets || !out->partitions.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        offsets[i].partition = in->partitions.items[i].partition_index;
        offsets[i].offset = in->partitions.items[i].start_offset;
        out->partitions.items[i] = (part_out){offsets[i].partition, error, CNK_KAFKA_STRING_NULL};
    }
    if (topic == NULL) return 0;
    out->topic_id = topic->id;
    call->topics[call->topic_count++] = (cnk_coord_topic){name, topic->id, offsets, count};
    return 0;
}

int cnk_kafka_handle_alter_share_group_offsets(cnk_kafka_request *r) {
    alter_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code == 0) code = cnk_kafka_groups_alloc(r, &s->groups, 1, answer);
    if (code) return code;
    cnk_group_request *call = &s->groups.calls[0].call;
    const size_t count = (size_t)s->in.topics.count;
    size_t items = count;
    for (size_t t = 0; t < count; t++) items += (size_t)s->in.topics.items[t].partitions.count;
    if (items > CNK_KAFKA_OFFSETS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_OFFSETS_MAX);
    call->head.kind = CNK_GROUP_SHARE_RESET;
    call->head.key = cnk_kafka_text_of(s->in.group_id);
    call->topics = cnk_kafka_request_alloc(r, count, sizeof *call->topics);
    s->out = cnk_kafka_request_alloc(r, count, sizeof *s->out);
    if (!call->topics || !s->out) return CHRONIK_ENOMEM;
    for (size_t t = 0; t < count && code == 0; t++) code = collect_topic(r, &s->in.topics.items[t], &s->out[t], call);
    return code ? code : cnk_kafka_groups_start(r, &s->groups);
}
