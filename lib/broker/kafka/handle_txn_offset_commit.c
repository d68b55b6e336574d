/* TxnOffsetCommit: a group's offsets are stored with a transaction, and count once it is committed. The transaction has to include the partition
 * that they live in: from version 5 on this request adds it (KIP-890). From version 6 on topics come by id. */
#include "broker/kafka/internal.h"

typedef cnk_txn_offset_commit_request_txn_offset_commit_request_topic topic_in;
typedef cnk_txn_offset_commit_response_txn_offset_commit_response_topic topic_out;
typedef cnk_txn_offset_commit_response_txn_offset_commit_response_partition part_out;

typedef struct commit_state {
    cnk_kafka_groups groups;
    cnk_txn_offset_commit_request in;
    topic_out *out;
    part_out ***parts; /* [topic of the call][offset]: its answer */
    int refused;       /* all of it: ETXNIDAUTH, EGROUPAUTH */
} commit_state;

/* As Kafka tells of claims: what a producer can do is to ask again, or to abort. */
static int16_t error_of(const cnk_kafka_request *r, int code) {
    if (code == CHRONIK_ECLAIM && r->version >= 4) return CNK_KAFKA_TRANSACTION_ABORTABLE;
    if (code == CHRONIK_ECONCURRENTTXN && r->version < 5) return CNK_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    const int16_t error = cnk_kafka_txn_error(code, false);
    return error == CNK_KAFKA_COORDINATOR_LOAD_IN_PROGRESS && r->version < 2 ? CNK_KAFKA_COORDINATOR_NOT_AVAILABLE
                                                                             : error;
}

static int answer(cnk_kafka_request *r) {
    commit_state *s = r->op;
    cnk_txn_offset_commit_response out;
    const cnk_group_request *call = &s->groups.calls[0].call;
    for (size_t t = 0; t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count; i++)
            s->parts[t][i]->error_code =
                error_of(r, call->head.error ? call->head.error : call->topics[t].offsets[i].error);
    cnk_kafka_defaults(cnk_txn_offset_commit_response_message.root, &out);
    out.topics.items = s->out;
    out.topics.count = s->in.topics.count > 0 ? s->in.topics.count : 0;
    return cnk_kafka_answer(r, &out);
}

static int collect_topic(cnk_kafka_request *r, commit_state *s, const topic_in *in, topic_out *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_text name = r->version >= 6 ? (cnk_text){NULL, 0} : cnk_kafka_text_of(in->name);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, name, &in->topic_id);
    const int16_t missing =
        topic || s->refused ? CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION : cnk_kafka_missing(&view, name, &in->topic_id);
    const size_t count = in->partitions.count > 0 ? (size_t)in->partitions.count : 0;
    cnk_group_request *call = &s->groups.calls[0].call;
    cnk_coord_topic *to = &call->topics[call->topic_count];
    part_out **parts = cnk_kafka_request_alloc(r, count, sizeof *parts);
    *out = (topic_out){.name = in->name, .topic_id = in->topic_id};
    out->partitions.items = cnk_kafka_request_alloc(r, count, sizeof(part_out));
    to->offsets = cnk_kafka_request_alloc(r, count, sizeof *to->offsets);
    if (!out->partitions.items || !to->offsets || !parts) return CHRONIK_ENOMEM;
    s->parts[call->topic_count] = parts;
    out->partitions.count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        const cnk_txn_offset_commit_request_txn_offset_commit_request_partition *p = &in->partitions.items[i];
        part_out *part = &out->partitions.items[i];
        part->partition_index = p->partition_index;
        if (s->refused) {
            part->error_code = cnk_kafka_error(s->refused);
            continue;
        }
        if (!topic || p->partition_index < 0 || p->partition_index >= topic->partition_count) {
            part->error_code = missing;
            continue;
        }
        parts[to->offset_count] = part;
        to->offsets[to->offset_count++] = (cnk_coord_offset){.partition = p->partition_index,
                                                             .offset = p->committed_offset,
                                                             .leader_epoch = p->committed_leader_epoch,
                                                             .timestamp_ms = -1,
                                                             .metadata = cnk_kafka_text_of(p->committed_metadata)};
    }
    if (to->offset_count == 0) return 0;
    if (!cnk_kafka_request_text(r, (cnk_kafka_string){topic->name, topic->name_len}, &to->name)) return CHRONIK_ENOMEM;
    to->id = topic->id;
    call->topic_count++;
    return 0;
}

static int collect(cnk_kafka_request *r, commit_state *s) {
    const size_t count = s->in.topics.count > 0 ? (size_t)s->in.topics.count : 0;
    cnk_group_request *call = &s->groups.calls[0].call;
    size_t offsets = 0;
    int code = 0;
    for (size_t t = 0; t < count; t++) offsets += (size_t)s->in.topics.items[t].partitions.count;
    if (offsets > CNK_KAFKA_OFFSETS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_OFFSETS_MAX);
    s->out = cnk_kafka_request_alloc(r, count, sizeof *s->out);
    s->parts = cnk_kafka_request_alloc(r, count, sizeof *s->parts);
    call->topics = cnk_kafka_request_alloc(r, count, sizeof *call->topics);
    if (!s->out || !s->parts || !call->topics) return CHRONIK_ENOMEM;
    for (size_t t = 0; t < count && code == 0; t++) code = collect_topic(r, s, &s->in.topics.items[t], &s->out[t]);
    return code;
}

int cnk_kafka_handle_txn_offset_commit(cnk_kafka_request *r) {
    commit_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code == 0) code = cnk_kafka_groups_alloc(r, &s->groups, 1, answer);
    if (code) return code;
    s->refused = !cnk_kafka_may_txn(r, cnk_kafka_text_of(s->in.transactional_id)) ? CHRONIK_ETXNIDAUTH
                 : !cnk_kafka_may_group(r, cnk_kafka_text_of(s->in.group_id))     ? CHRONIK_EGROUPAUTH
                                                                                  : 0;
    if ((code = collect(r, s)) != 0) return code;
    cnk_group_call *op = &s->groups.calls[0];
    op->call.head.kind = CNK_GROUP_OFFSET_COMMIT;
    op->call.head.key = cnk_kafka_text_of(s->in.group_id);
    op->call.member_id = cnk_kafka_text_of(s->in.member_id);
    op->call.instance_id = cnk_kafka_text_of(s->in.group_instance_id);
    op->call.generation = s->in.generation_id_or_member_epoch;
    op->call.transactional = true;
    op->call.producer_id = s->in.producer_id;
    op->call.producer_epoch = s->in.producer_epoch;
    op->claim = (cnk_claim){cnk_kafka_text_of(s->in.transactional_id), s->in.producer_id, s->in.producer_epoch,
                            r->version >= 5};
    if (s->in.producer_id < 0 || op->claim.transactional_id.len == 0) op->call.head.error = CHRONIK_EINVALIDREQUEST;
    if (op->call.topic_count == 0 || op->call.head.error) { /* nothing is left for the coordinator */
        code = answer(r);
        return code ? code : CNK_DONE;
    }
    return cnk_kafka_groups_start(r, &s->groups);
}
