/* AlterPartitionReassignments (KIP-455): partitions get other replicas, or a move ends and they go back. The answer comes when the metadata has what is
 * wanted; the partitions move afterwards.
 *
 * On a single node a partition can go to the one node that there is, and it is there already. Everything else is refused as Kafka refuses it; no move is
 * ever under way that could be ended. */
#include <inttypes.h>

#include "broker/kafka/internal.h"

typedef cnk_alter_partition_reassignments_request_reassignable_topic topic_in;
typedef cnk_alter_partition_reassignments_request_reassignable_partition part_in;
typedef cnk_alter_partition_reassignments_response_reassignable_topic_response topic_out;
typedef cnk_alter_partition_reassignments_response_reassignable_partition_response part_out;

typedef struct reassign_state {
    cnk_reassign op;
    cnk_alter_partition_reassignments_request in;
    cnk_alter_partition_reassignments_response out;
    part_out **answers; /* of op.parts */
} reassign_state;

/* ---- a single node ---------------------------------------------------------------------------------------------- */

/* Kafka looks at the nodes in order, and names the first that is unknown or there twice. */
static void check_nodes(cnk_kafka_request *r, const part_in *in, part_out *out) {
    const int32_t self = cnk_kafka_node_id(r), count = in->replicas.count;
    int32_t selves = 0, unknown = 0;
    bool found = false;
    for (int32_t i = 0; i < count; i++) {
        const int32_t node = in->replicas.items[i];
        selves += node == self;
        if (node != self && (!found || node < unknown)) {
            unknown = node;
            found = true;
        }
    }
    out->error_code = CNK_KAFKA_INVALID_REPLICA_ASSIGNMENT;
    if (count == 0) {
        out->error_message = CNK_KAFKA_STRING("The manual partition assignment includes an empty replica list.");
    } else if (selves > 1 && (!found || unknown > self)) {
        out->error_message = cnk_kafka_request_print(
            r, "The manual partition assignment includes the broker %" PRId32 " more than once.", self);
    } else if (found) {
        out->error_message = cnk_kafka_request_print(
            r, "The manual partition assignment includes broker %" PRId32 ", but no such broker is registered.",
            unknown);
    } else {
        out->error_code = CNK_KAFKA_NONE;
    }
}

static int check(cnk_kafka_request *r, const cnk_meta_topic *t, cnk_kafka_string name, const part_in *in,
                 part_out *out) {
    if (!t) {
        out->error_code = CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        out->error_message = cnk_kafka_request_print(r, "Unable to find a topic named %.*s.", (int)name.len, name.data);
    } else if (in->partition_index < 0 || in->partition_index >= t->partition_count) {
        out->error_code = CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        out->error_message = cnk_kafka_request_print(r, "Unable to find partition %.*s:%" PRId32 ".", (int)name.len,
                                                     name.data, in->partition_index);
    } else if (in->replicas.count < 0) {
        out->error_code = CNK_KAFKA_NO_REASSIGNMENT_IN_PROGRESS;
        return 0;
    } else {
        check_nodes(r, in, out);
    }
    return out->error_code != 0 && out->error_message.len < 0 ? CHRONIK_ENOMEM : 0;
}

/* ---- a cluster -------------------------------------------------------------------------------------------------- */

/* The broker checks the rest. */
static int ask(cnk_kafka_request *r, reassign_state *s, const cnk_meta_topic *t, cnk_text name, const part_in *in,
               part_out *out) {
    const bool known = t && in->partition_index >= 0 && in->partition_index < t->partition_count;
    const int now = known ? t->partitions[in->partition_index].replica_count : 0;
    if (known && !s->in.allow_replication_factor_change && in->replicas.count > 0 && in->replicas.count != now) {
        out->error_code = CNK_KAFKA_INVALID_REPLICATION_FACTOR;
        out->error_message = cnk_kafka_request_print(r, "The replication factor is changed from %d to %" PRId32, now,
                                                     in->replicas.count);
        return out->error_message.len < 0 ? CHRONIK_ENOMEM : 0;
    }
    s->answers[s->op.part_count] = out;
    s->op.parts[s->op.part_count++] =
        (cnk_reassign_part){.topic = name,
                            .partition = in->partition_index,
                            .nodes = in->replicas.items,
                            .node_count = in->replicas.count > 0 ? (size_t)in->replicas.count : 0,
                            .cancel = in->replicas.count < 0};
    return 0;
}

static int answer(cnk_kafka_request *r, reassign_state *s) {
    for (size_t i = 0; i < s->op.part_count; i++) {
        const cnk_reassign_part *part = &s->op.parts[i];
        const int16_t error =
            part->error == CHRONIK_ENOTFOUND ? CNK_KAFKA_NO_REASSIGNMENT_IN_PROGRESS : cnk_kafka_error(part->error);
        s->answers[i]->error_code = error;
        s->answers[i]->error_message = cnk_kafka_string_of(part->error_text[0] ? part->error_text : NULL);
        /* These hit the operation as a whole: clients look for them at the top, and ask again. */
        if (error == CNK_KAFKA_NOT_CONTROLLER || error == CNK_KAFKA_REQUEST_TIMED_OUT) s->out.error_code = error;
    }
    return cnk_kafka_answer(r, &s->out);
}

static void reassigned(cnk_reassign *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void cancel(cnk_kafka_request *r) {
    reassign_state *s = r->op;
    cnk_broker_reassign_cancel(&s->op);
}

static int start(cnk_kafka_request *r, reassign_state *s) {
    if (s->op.part_count == 0) return CNK_DONE;
    s->op.context = &r->context;
    s->op.timeout_ms = s->in.timeout_ms;
    s->op.done = reassigned;
    s->op.arg = r;
    r->cancel = cancel;
    const int code = cnk_broker_reassign(cnk_kafka_request_shard(r), &s->op);
    for (size_t i = 0; i < s->op.part_count && code < 0; i++) s->op.parts[i].error = code;
    return code == CNK_PENDING ? CNK_PENDING : CNK_DONE;
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

static int fill_topic(cnk_kafka_request *r, reassign_state *s, const topic_in *in, topic_out *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_text name = cnk_kafka_text_of(in->name);
    const cnk_meta_topic *t = cnk_shard_view_topic(&view, name, NULL);
    int code = 0;
    out->name = in->name;
    out->partitions.items = cnk_kafka_request_alloc(r, (size_t)in->partitions.count, sizeof(part_out));
    if (!out->partitions.items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < in->partitions.count && code == 0; i++) {
        const part_in *from = &in->partitions.items[i];
        part_out *part = &out->partitions.items[out->partitions.count++];
        *part = (part_out){.partition_index = from->partition_index, .error_message = CNK_KAFKA_STRING_NULL};
        if (s->in.timeout_ms <= 0)
            part->error_code = CNK_KAFKA_REQUEST_TIMED_OUT;
        else if (view.image->nodes)
            code = ask(r, s, t, name, from, part);
        else
            code = check(r, t, (cnk_kafka_string){name.p, (int32_t)name.len}, from, part);
    }
    return code;
}

static int fill(cnk_kafka_request *r, reassign_state *s) {
    size_t parts = 0;
    int code = 0;
    for (int32_t i = 0; i < s->in.topics.count; i++) parts += (size_t)s->in.topics.items[i].partitions.count;
    s->out.responses.items = cnk_kafka_request_alloc(r, (size_t)s->in.topics.count, sizeof(topic_out));
    s->op.parts = cnk_kafka_request_alloc(r, parts, sizeof *s->op.parts);
    s->answers = cnk_kafka_request_alloc(r, parts, sizeof *s->answers);
    if (!s->out.responses.items || !s->op.parts || !s->answers) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < s->in.topics.count && code == 0; i++)
        code = fill_topic(r, s, &s->in.topics.items[i], &s->out.responses.items[s->out.responses.count++]);
    return code;
}

int cnk_kafka_handle_alter_partition_reassignments(cnk_kafka_request *r) {
    reassign_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    r->op = s;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code) return code;
    cnk_kafka_defaults(cnk_alter_partition_reassignments_response_message.root, &s->out);
    if (s->in.topics.count > 0) s->out.error_message = CNK_KAFKA_STRING_NULL; /* else "", as Kafka */
    if (s->in.topics.count > 0 && s->in.timeout_ms <= 0) s->out.error_code = CNK_KAFKA_REQUEST_TIMED_OUT;
    s->out.allow_replication_factor_change = s->in.allow_replication_factor_change;
    code = fill(r, s);
    if (code) return code;
    if (start(r, s) == CNK_PENDING) return CNK_PENDING;
    code = answer(r, s);
    return code ? code : CNK_DONE;
}
