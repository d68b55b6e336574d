/* Produce: one batch for each partition (K5), appended by the broker; answers when it is as durable as `acks` asks. Below
 * version 3 it may be a message set of old, which the broker converts.
 * Record data is handed on where it was received; the frame is pinned only if the broker says that it still needs it.
 */
#include "broker/kafka/spans.h"
#include "platform/base/mem.h"

#define RECORD_ERRORS_VERSION 8 /* KIP-467 */
#define EXCEEDS_BUDGET 1 /* as an error of a part. After MESSAGE_TOO_LARGE, the Java client would split and retry */

typedef struct produce_state {
    cnk_produce op;
    cnk_kafka_produce_request in;
    const cnk_trace_parents *parents;
} produce_state;

typedef cnk_produce_response_topic_produce_response topic_out;
typedef cnk_produce_response_partition_produce_response part_out;

/* What only this protocol knows: an old message set is an invalid record from version 3 on, where it is not converted;
 * below version 4 clients do not know the storage's error, and would not retry (KIP-112). */
static int16_t part_error(const cnk_kafka_request *r, const cnk_produce_part *p) {
    if (p->error == EXCEEDS_BUDGET) return CNK_KAFKA_RECORD_LIST_TOO_LARGE;
    if (p->error == CHRONIK_EUNSUPPORTEDFORMAT) return CNK_KAFKA_INVALID_RECORD;
    const int16_t error = cnk_kafka_error(p->error);
    return error == CNK_KAFKA_KAFKA_STORAGE_ERROR && r->version < 4 ? CNK_KAFKA_NOT_LEADER_OR_FOLLOWER : error;
}

static bool tells_leader(const cnk_kafka_request *r, const cnk_produce_part *p) { /* KIP-951 */
    return r->version >= 10 && p->error == CHRONIK_ENOTLEADER && p->route.leader.id >= 0 &&
           !cnk_kafka_lacks_listener(r, p->route.leader.id);
}

/* Each record at fault: clients fail those with the error, and the batch's others as innocent (KIP-467). */
static int fill_record_errors(cnk_kafka_request *r, const cnk_produce_part *p, part_out *out) {
    const cnk_record_fault first = {p->fault_record, p->error_text}, *faults = p->faults ? p->faults : &first;
    const uint32_t count = p->faults ? p->fault_count : 1;
    out->record_errors.items = cnk_kafka_request_alloc(r, count, sizeof *out->record_errors.items);
    if (!out->record_errors.items) return CHRONIK_ENOMEM;
    out->record_errors.count = (int32_t)count;
    for (uint32_t i = 0; i < count; i++) {
        out->record_errors.items[i].batch_index = faults[i].record;
        out->record_errors.items[i].batch_index_error_message = cnk_kafka_string_of(faults[i].text);
    }
    return 0;
}

static int fill_part(cnk_kafka_request *r, const cnk_produce_part *p, part_out *out) {
    out->index = p->route.partition;
    out->error_code = p->error ? part_error(r, p) : 0;
    out->base_offset = p->error ? -1 : p->base_offset;
    out->log_append_time_ms = p->error ? -1 : p->log_append_time_ms;
    out->log_start_offset = p->error ? -1 : p->log_start_offset;
    out->error_message = p->error ? cnk_kafka_string_of(p->error_text) : CNK_KAFKA_STRING_NULL;
    if (tells_leader(r, p)) {
        out->current_leader.leader_id = p->route.leader.id;
        out->current_leader.leader_epoch = p->route.leader.epoch;
    }
    return p->error == 0 || p->fault_record < 0 ? 0 : fill_record_errors(r, p, out);
}

static int fill_topic(cnk_kafka_request *r, const cnk_kafka_produce_request *in, const cnk_kafka_produce_topic *t,
                      topic_out *out) {
    out->name = t->name;
    out->topic_id = t->id;
    out->partition_responses.items = cnk_kafka_request_alloc(r, t->count, sizeof(part_out));
    if (!out->partition_responses.items) return CHRONIK_ENOMEM;
    out->partition_responses.count = (int32_t)t->count;
    for (uint32_t i = 0; i < t->count; i++) {
        part_out *part = &out->partition_responses.items[i];
        part->current_leader.leader_id = part->current_leader.leader_epoch = -1;
        const int code = fill_part(r, &in->parts[t->first + i], part);
        if (code) return code;
    }
    return 0;
}

/* acks=0 has no answer: a failure closes the connection, so that the client notices. */
static int encode(cnk_kafka_request *r, const produce_state *s) {
    const cnk_kafka_produce_request *in = &s->in;
    cnk_produce_response out;
    r->ended_ns = s->op.ended_ns;
    if (in->acks == 0) {
        for (uint32_t i = 0; i < in->part_count; i++)
            if (in->parts[i].error) return in->parts[i].error;
        return 0;
    }
    cnk_kafka_defaults(cnk_produce_response_message.root, &out);
    out.responses.items = cnk_kafka_request_alloc(r, in->topic_count, sizeof(topic_out));
    if (!out.responses.items) return CHRONIK_ENOMEM;
    out.responses.count = (int32_t)in->topic_count;
    for (uint32_t i = 0; i < in->topic_count; i++) {
        const int code = fill_topic(r, in, &in->topics[i], &out.responses.items[i]);
        if (code) return code;
    }
    cnk_produce_response_node_endpoint leaders[CNK_META_NODES_MAX];
    out.node_endpoints.items = leaders;
    for (uint32_t i = 0; i < in->part_count; i++) {
        cnk_kafka_broker b;
        int32_t at = 0;
        if (!tells_leader(r, &in->parts[i]) || !cnk_kafka_broker_find(r, in->parts[i].route.leader.id, &b)) continue;
        while (at < out.node_endpoints.count && leaders[at].node_id != b.id) at++;
        leaders[at] =
            (cnk_produce_response_node_endpoint){.node_id = b.id, .host = b.host, .port = b.port, .rack = b.rack};
        if (at == out.node_endpoints.count) out.node_endpoints.count++;
    }
    if (r->quotas) out.throttle_time_ms = cnk_kafka_throttle(r);
    return cnk_kafka_answer(r, &out);
}

static int answer(cnk_kafka_request *r, const produce_state *s) {
    if (r->fault) cnk_kafka_fault_produced(r, &s->in);
    const int code = encode(r, s);
    if (cnk_kafka_tracer(r)) cnk_kafka_produce_spans(r, &s->in, s->parents);
    for (uint32_t i = 0; i < s->in.part_count; i++) cnk_free(s->in.parts[i].faults);
    return code;
}

static void produced(cnk_produce *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void taken(cnk_produce *op) { cnk_kafka_request_unpin(op->arg); }

static void cancel(cnk_kafka_request *r) {
    produce_state *s = r->op;
    cnk_broker_produce_cancel(&s->op);
}

/* The whole request is refused: every partition gets the error. */
static int refuse(cnk_kafka_request *r, produce_state *s, int error, const char *text) {
    for (uint32_t i = 0; i < s->in.part_count; i++) {
        cnk_produce_part *p = &s->in.parts[i];
        p->error = error;
        p->error_text = text;
        p->fault_record = -1;
        p->route.leader.id = p->route.leader.epoch = -1;
    }
    const int code = answer(r, s);
    return code ? code : CNK_DONE;
}

/* Invalid acks are told only of partitions that exist (ReplicaManager.appendRecords comes after the look-up). */
static int refuse_acks(cnk_kafka_request *r, produce_state *s) {
    if (r->home->skimmed)
        return refuse(r, s, EXCEEDS_BUDGET,
                      "The request exceeds the broker's memory budget. Lower the client's max.request.size, or raise "
                      "memory.bytes.");

    const cnk_view view = cnk_kafka_request_view(r);
    for (uint32_t i = 0; i < s->in.part_count; i++) {
        cnk_produce_part *p = &s->in.parts[i];
        const cnk_meta_topic *t = cnk_shard_view_topic(&view, p->route.topic, &p->route.topic_id);
        p->fault_record = -1;
        p->route.leader.id = p->route.leader.epoch = -1;
        p->error = CHRONIK_EINVALIDACKS;
        if (!t)
            p->error = cnk_shard_view_missing(&view, p->route.topic, &p->route.topic_id);
        else if (p->route.partition < 0 || p->route.partition >= t->partition_count)
            p->error = CHRONIK_EUNKNOWNTOPIC;
    }
    const int code = answer(r, s);
    return code ? code : CNK_DONE;
}

/* Any record set whose first batch is of format 2 and transactional (RequestUtils.hasTransactionalRecords). */
static bool has_transactional_records(const cnk_kafka_produce_request *in) {
    for (uint32_t i = 0; i < in->part_count; i++) {
        const cnk_produce_part *p = &in->parts[i];
        if (p->len >= CNK_BATCH_HEADER_BYTES && p->data[16] == 2 && (p->data[22] & 0x10)) return true;
    }
    return false;
}

int cnk_kafka_handle_produce(cnk_kafka_request *r) {
    produce_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_produce_decode(&r->body, r->version, &r->arena, &s->in);
    if (code == CHRONIK_EPROTO &&
        (s->in.part_count > CNK_PRODUCE_PARTS_MAX || s->in.topic_count > CNK_PRODUCE_PARTS_MAX))
        return cnk_kafka_too_many(r, CNK_PRODUCE_PARTS_MAX);
    if (code) return code;
    if (cnk_kafka_tracer(r)) s->parents = cnk_kafka_produce_parents(r, &s->in);
    if (s->in.transactional_id.len < 0 && has_transactional_records(&s->in))
        return refuse(r, s, CHRONIK_ETXNIDAUTH, "Transactional records need a transactional id.");
    if (r->context.asker && has_transactional_records(&s->in) &&
        !cnk_kafka_may_txn(r, cnk_kafka_text_of(s->in.transactional_id)))
        return refuse(r, s, CHRONIK_ETXNIDAUTH, NULL);
    if (s->in.acks < -1 || s->in.acks > 1) return refuse_acks(r, s);
    if (s->in.part_count == 0) return refuse(r, s, 0, NULL);
    s->op = (cnk_produce){.context = &r->context,
                          .acks = s->in.acks,
                          .timeout_ms = s->in.timeout_ms,
                          .version = r->version,
                          .transactional_id = cnk_kafka_text_of(s->in.transactional_id),
                          .list_faults = r->version >= RECORD_ERRORS_VERSION,
                          .parts = s->in.parts,
                          .part_count = s->in.part_count,
                          .done = produced,
                          .taken = r->frame_len > CNK_KAFKA_SMALL_FRAME_BYTES ? taken : NULL,
                          .arg = r};
    r->op = s;
    r->cancel = cancel;
    if (r->fault) cnk_kafka_fault_produce(r, &s->in);
    code = cnk_broker_produce(cnk_kafka_request_shard(r), &s->op);
    if (code == CNK_PENDING) {
        if (s->op.data_needed) cnk_kafka_request_pin(r);
        return CNK_PENDING;
    }
    if (code < 0) return refuse(r, s, code, NULL);
    code = answer(r, s);
    return code ? code : CNK_DONE;
}
