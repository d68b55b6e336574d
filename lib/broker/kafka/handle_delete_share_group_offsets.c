/* DeleteShareGroupOffsets: an empty share group forgets topics. Those that the caller cannot read are refused here. */
#include "broker/kafka/internal.h"

typedef cnk_delete_share_group_offsets_response_delete_share_group_offsets_response_topic topic_out;

typedef struct delete_state {
    cnk_kafka_groups groups;
    cnk_delete_share_group_offsets_request in;
    topic_out *out; /* those without an error are the call's, in its order */
} delete_state;

static void fill(const cnk_kafka_request *r, cnk_text group, const cnk_coord_topic *asked, topic_out *out) {
    out->error_code = cnk_kafka_group_error(asked->offsets[0].error);
    if (out->error_code != 0) {
        out->error_message = CNK_KAFKA_STRING("The group has no offsets for this topic.");
        return;
    }
    out->topic_id = asked->id;
    cnk_kafka_changed(r, CNK_RESOURCE_GROUP, group, asked->name);
}

static int answer(cnk_kafka_request *r) {
    const delete_state *s = r->op;
    const cnk_group_request *call = &s->groups.calls[0].call;
    cnk_delete_share_group_offsets_response out = {.error_code = cnk_kafka_group_error(call->head.error),
                                                   .error_message = cnk_kafka_string_from(call->ret_message)};
    out.responses.items = s->out;
    out.responses.count = out.error_code == 0 ? s->in.topics.count : 0;
    for (int32_t t = 0, asked = 0; t < out.responses.count; t++)
        if (s->out[t].error_code == 0) fill(r, call->head.key, &call->topics[asked++], &s->out[t]);
    return cnk_kafka_answer(r, &out);
}

int cnk_kafka_handle_delete_share_group_offsets(cnk_kafka_request *r) {
    const cnk_view view = cnk_kafka_request_view(r);
    delete_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code == 0) code = cnk_kafka_groups_alloc(r, &s->groups, 1, answer);
    if (code) return code;
    const size_t count = (size_t)s->in.topics.count;
    if (count > CNK_GROUP_TOPICS_MAX) return cnk_kafka_too_many(r, CNK_GROUP_TOPICS_MAX);
    cnk_group_request *call = &s->groups.calls[0].call;
    cnk_coord_offset *errors = cnk_kafka_request_alloc(r, count, sizeof *errors);
    call->topics = cnk_kafka_request_alloc(r, count, sizeof *call->topics);
    s->out = cnk_kafka_request_alloc(r, count, sizeof *s->out);
    if (!errors || !call->topics || !s->out) return CHRONIK_ENOMEM;
    call->head.kind = CNK_GROUP_SHARE_FORGET;
    call->head.key = cnk_kafka_text_of(s->in.group_id);
    for (size_t t = 0; t < count; t++) {
        s->out[t] = (topic_out){.topic_name = s->in.topics.items[t].topic_name, .error_message = CNK_KAFKA_STRING_NULL};
        const cnk_text name = cnk_kafka_text_of(s->out[t].topic_name);
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, name, NULL);
        if (topic)
            call->topics[call->topic_count++] = (cnk_coord_topic){name, topic->id, &errors[t], 1};
        else
            s->out[t].error_code = cnk_kafka_missing(&view, name, NULL);
    }
    return cnk_kafka_groups_start(r, &s->groups);
}
