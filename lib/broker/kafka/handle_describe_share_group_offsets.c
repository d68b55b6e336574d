/* DescribeShareGroupOffsets: start offsets and lags, of one group after the other. As in Kafka, a group or a topic that
 * does not exist is no error, and has no offsets. */
#include "broker/kafka/internal.h"

typedef cnk_describe_share_group_offsets_request_describe_share_group_offsets_request_group group_in;
typedef cnk_describe_share_group_offsets_response_describe_share_group_offsets_response_group group_out;
typedef cnk_describe_share_group_offsets_response_describe_share_group_offsets_response_topic topic_out;
typedef cnk_describe_share_group_offsets_response_describe_share_group_offsets_response_partition part_out;

typedef struct describe_state {
    cnk_describe_share_group_offsets_request in;
    cnk_describe_share_group_offsets_response out; /* has the groups that are done */
    cnk_share_offsets op;
    bool canceled;
} describe_state;

static size_t count_partitions(const group_in *in) {
    size_t count = 0;
    for (int32_t t = 0; t < in->topics.count; t++) count += (size_t)in->topics.items[t].partitions.count;
    return count;
}

static int collect(cnk_kafka_request *r, const group_in *in, cnk_share_offsets *op) {
    const cnk_view view = cnk_kafka_request_view(r);
    op->parts = cnk_kafka_request_alloc(r, count_partitions(in), sizeof *op->parts);
    if (!op->parts) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < in->topics.count; t++) {
        cnk_share_offset part = {.topic = cnk_kafka_text_of(in->topics.items[t].topic_name)};
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, part.topic, NULL);
        if (topic)
            part.topic_id = topic->id;
        else if (cnk_shard_view_missing(&view, part.topic, NULL) == CHRONIK_ETOPICAUTH)
            part.error = CHRONIK_ETOPICAUTH;
        for (int32_t i = 0; i < in->topics.items[t].partitions.count; i++) {
            part.partition = in->topics.items[t].partitions.items[i];
            if (topic)
                part.error = part.partition >= 0 && part.partition < topic->partition_count ? 0 : CHRONIK_EUNKNOWNTOPIC;
            op->parts[op->part_count++] = part;
        }
    }
    return 0;
}

static int fill(cnk_kafka_request *r, const cnk_share_offsets *op, group_out *out) {
    part_out *parts = cnk_kafka_request_alloc(r, op->part_count, sizeof *parts);
    out->topics.items = cnk_kafka_request_alloc(r, op->part_count, sizeof(topic_out));
    if (!parts || !out->topics.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < op->part_count; i++) {
        const cnk_share_offset *p = &op->parts[i];
        if (i == 0 || !cnk_text_equal(p->topic, p[-1].topic)) {
            cnk_text name;
            if (!cnk_kafka_request_text(r, cnk_kafka_string_from(p->topic), &name)) return CHRONIK_ENOMEM;
            out->topics.items[out->topics.count++] =
                (topic_out){cnk_kafka_string_from(name), p->topic_id, {&parts[i], 0}};
        }
        parts[i] = (part_out){
            p->partition,         p->stored.start, p->stored.leader_epoch, p->lag, cnk_kafka_group_error(p->error),
            CNK_KAFKA_STRING_NULL};
        out->topics.items[out->topics.count - 1].partitions.count++;
    }
    return 0;
}

static int take_group(cnk_kafka_request *r, describe_state *s) {
    group_out *out = &s->out.groups.items[s->out.groups.count++];
    out->group_id = cnk_kafka_string_from(s->op.group);
    out->error_code = cnk_kafka_group_error(s->op.error == CHRONIK_EGROUPNOTFOUND ? 0 : s->op.error);
    out->error_message = CNK_KAFKA_STRING_NULL;
    const int code = out->error_code == 0 ? fill(r, &s->op, out) : 0;
    cnk_broker_share_offsets_end(&s->op);
    return code;
}

static void on_group(cnk_share_offsets *op);

/* Returns as a handler does. */
static int ask_next(cnk_kafka_request *r, describe_state *s) {
    int code = 0;
    while (code == 0 && s->out.groups.count < s->in.groups.count) {
        const group_in *in = &s->in.groups.items[s->out.groups.count];
        s->op = (cnk_share_offsets){.context = &r->context,
                                    .group = cnk_kafka_text_of(in->group_id),
                                    .all = in->topics.count < 0,
                                    .done = on_group,
                                    .arg = r};
        code = cnk_kafka_may_group(r, s->op.group) ? collect(r, in, &s->op) : CHRONIK_EGROUPAUTH;
        if (code == 0)
            code = s->canceled ? CHRONIK_ESHUTDOWN : cnk_broker_share_offsets(cnk_kafka_request_shard(r), &s->op);
        if (code == CNK_PENDING) return code;
        if (code < 0) s->op.error = code;
        code = take_group(r, s);
    }
    if (code == 0) code = cnk_kafka_answer(r, &s->out);
    return code ? code : CNK_DONE;
}

static void on_group(cnk_share_offsets *op) {
    cnk_kafka_request *r = op->arg;
    int code = take_group(r, r->op);
    if (code == 0) code = ask_next(r, r->op);
    if (code != CNK_PENDING) cnk_kafka_request_finish(r, code < 0 ? code : 0);
}

static void cancel(cnk_kafka_request *r) {
    describe_state *s = r->op;
    s->canceled = true;
    cnk_broker_share_offsets_cancel(&s->op);
}

int cnk_kafka_handle_describe_share_group_offsets(cnk_kafka_request *r) {
    describe_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    size_t partitions = 0;
    const int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code) return code;
    if ((size_t)s->in.groups.count > CNK_KAFKA_GROUPS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_GROUPS_MAX);
    for (int32_t i = 0; i < s->in.groups.count; i++) partitions += count_partitions(&s->in.groups.items[i]);
    if (partitions > CNK_KAFKA_OFFSETS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_OFFSETS_MAX);
    s->out.groups.items = cnk_kafka_request_alloc(r, (size_t)s->in.groups.count, sizeof(group_out));
    if (!s->out.groups.items) return CHRONIK_ENOMEM;
    r->op = s;
    r->cancel = cancel;
    return ask_next(r, s);
}
