/* Sends go in rounds. A round joins the waiting sends into one batch for each partition, and tries these batches until
 * all are stored or one has failed for good. So a partition has one batch under way, and a retry cannot change the order.
 * A batch keeps its sequence for all tries, by which the leader knows a duplicate. Owner: the producer's shard. */

#include <string.h>

#include "node/client/call_keyed.h"
#include "node/client/producer_queue.h"
#include "platform/codec/codec.h"

enum { ROUND_BYTES_MAX = 4 << 20 }; /* no send joins a round of this size */

/* A partition of the transaction. */
typedef struct target {
    cnk_list node; /* in sends.batches, during a round */
    cnk_batch_builder builder;
    cnk_writer batch;
    cnk_produce_part last_try; /* its error is 0 once the batch is stored */
    cnk_uuid topic_id;         /* of the topic that had the name at the first send; zero: none had it yet */
    int32_t sequence;          /* of the next batch */
    int32_t partition;         /* with the topic, the key in sends.partitions */
    char topic[];
} target;

static void try_round(chronik_producer *p);

static target *target_find(const chronik_producer *p, const cnk_route *route) {
    char key[sizeof route->partition + CNK_TOPIC_NAME_MAX];
    memcpy(key, &route->partition, sizeof route->partition);
    memcpy(key + sizeof route->partition, route->topic.p, route->topic.len);
    return cnk_map_get_bytes(&p->sends.partitions, key, sizeof route->partition + route->topic.len);
}

static const cnk_meta_topic *topic_named(const chronik_producer *p, const target *t) {
    return cnk_meta_topic_by_name(cnk_shard_image(p->shard->broker), t->topic, strlen(t->topic));
}

static void note_topic(const chronik_producer *p, target *t) {
    const cnk_meta_topic *topic = cnk_uuid_is_zero(&t->topic_id) ? topic_named(p, t) : NULL;
    if (topic) t->topic_id = topic->id;
}

const char *cnk_client_producer_deleted_topic(const chronik_producer *p) {
    const target *t;
    for (size_t it = 0; (t = cnk_map_next(&p->sends.partitions, &it)) != NULL;) {
        if (cnk_uuid_is_zero(&t->topic_id)) continue;
        const cnk_meta_topic *topic = topic_named(p, t);
        if (!topic || !cnk_uuid_equal(&topic->id, &t->topic_id)) return t->topic;
    }
    return NULL;
}

/* Returns the route's target as a member of the round; NULL without memory. */
static target *target_open(chronik_producer *p, const cnk_route *route) {
    target *t = target_find(p, route);
    if (!t) {
        t = cnk_calloc(1, sizeof *t + route->topic.len + 1);
        if (!t) return NULL;
        cnk_list_init(&t->node);
        t->partition = route->partition;
        memcpy(t->topic, route->topic.p, route->topic.len);
        if (cnk_map_put_bytes(&p->sends.partitions, &t->partition, sizeof t->partition + route->topic.len, t)) {
            cnk_free(t);
            return NULL;
        }
    }
    if (cnk_list_linked(&t->node)) return t;
    note_topic(p, t);
    cnk_list_push_back(&p->sends.batches, &t->node);
    cnk_writer_growing(&t->batch, 0);
    cnk_batch_builder_init(&t->builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&t->builder, p->producer_id, p->epoch, t->sequence);
    t->builder.attributes = CNK_BATCH_TRANSACTIONAL;
    t->last_try.error = CHRONIK_EAGAIN;
    return t;
}

void cnk_client_producer_sends_clear(chronik_producer *p) {
    target *t;
    for (size_t it = 0; (t = cnk_map_next(&p->sends.partitions, &it)) != NULL;) cnk_free(t);
    cnk_map_free(&p->sends.partitions);
}

/* ---- the end of a round -------------------------------------------------------------------------------------------- */

static void answer(chronik_producer *p, client_call *call) {
    const cnk_produce *op = &call->u.keyed.op;
    for (cnk_produce_part *part = op->parts; part < op->parts + op->part_count; part++) {
        const cnk_produce_part *tried = &target_find(p, &part->route)->last_try;
        part->error = tried->error == CHRONIK_ECANCELED && !p->queue.stopping ? CHRONIK_ETIMEDOUT : tried->error;
        part->error_text =
            tried->faults ? cnk_call_text(call, tried->error_text, strlen(tried->error_text)) : tried->error_text;
        part->route.leader = tried->route.leader;
        part->base_offset = tried->error ? -1 : tried->base_offset + part->base_offset;
        part->log_append_time_ms = tried->log_append_time_ms;
        if (!part->error) continue;

        part->may_be_stored = true; /* by an earlier try */
        cnk_client_producer_fail(p, "A send", part->error, cnk_client_produce_why(call, part));
    }
    cnk_client_keyed_answer(call);
}

/* `error` is that of the whole round; 0: each batch has its own. */
static void end_round(chronik_producer *p, int error, const char *why) {
    if (error) cnk_client_producer_fail(p, "A send", error, why);
    for (; p->sends.calls > 0; p->sends.calls--) {
        client_call *call = cnk_client_producer_pop(p);
        if (error)
            cnk_call_answer(call, p->queue.stopping ? CHRONIK_ESHUTDOWN : error, why);
        else
            answer(p, call);
    }
    for (cnk_list *l; (l = cnk_list_pop_front(&p->sends.batches)) != NULL;) {
        target *t = CNK_CONTAINER(l, target, node);
        cnk_batch_builder_free(&t->builder);
        cnk_writer_free(&t->batch);
        cnk_free(t->last_try.faults);
        t->last_try.faults = NULL;
        t->last_try.error_text = NULL;
    }
}

/* ---- tries --------------------------------------------------------------------------------------------------------- */

static void tried(chronik_producer *p) {
    const cnk_produce *op = &p->sends.op;
    const int refusal = p->queue.task.error; /* of the whole round */
    int error = refusal;
    for (size_t i = 0; i < op->part_count && !refusal; i++) {
        const cnk_produce_part *part = &op->parts[i];
        target *t = target_find(p, &part->route);
        cnk_free(t->last_try.faults);
        t->last_try = *part;
        note_topic(p, t); /* the send may have made it */
        if (part->error && (!error || cnk_client_producer_retriable(error))) error = part->error;
    }
    cnk_free(op->parts);
    if (!cnk_client_producer_retry(p, error, try_round)) end_round(p, refusal, NULL);
}

static void on_produced(cnk_produce *op) { cnk_service_task_end(op->arg, 0, NULL); }
static void cancel(cnk_service_task *task) {
    cnk_broker_produce_cancel(&CNK_CONTAINER(task, chronik_producer, queue.task)->sends.op);
}

static void try_round(chronik_producer *p) {
    cnk_produce *op = &p->sends.op;
    size_t count = 0;
    CNK_LIST_EACH (l, &p->sends.batches) count++;
    *op = (cnk_produce){.context = &cnk_client_producer_call(p)->context,
                        .refuses_expired = true,
                        .acks = -1,
                        .timeout_ms = CALL_TIMEOUT_MS,
                        .version = CNK_PRODUCE_VERSION_INTERNAL,
                        .transactional_id = p->id,
                        .list_faults = true,
                        .parts = cnk_calloc(count, sizeof *op->parts),
                        .done = on_produced,
                        .arg = &p->queue.task};
    CNK_LIST_EACH (l, &p->sends.batches) {
        const target *t = CNK_CONTAINER(l, target, node);
        if (!op->parts || !t->last_try.error) continue;
        op->parts[op->part_count++] = (cnk_produce_part){.route.topic = cnk_text_of(t->topic),
                                                         .route.partition = t->partition,
                                                         .data = t->batch.data,
                                                         .len = (uint32_t)t->batch.len};
    }

    cnk_service_task_begin(&p->queue.task, cancel, cnk_client_producer_resume);
    const int rc = op->parts ? cnk_broker_produce(p->shard->broker, op) : CHRONIK_ENOMEM;
    if (rc != CNK_PENDING) cnk_service_task_end(&p->queue.task, rc < 0 ? rc : 0, NULL);
    cnk_client_producer_await(p, tried);
}

/* ---- the start of a round ------------------------------------------------------------------------------------------ */

static const cnk_meta_topic *topic_of(const client_call *call) {
    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, cnk_text_of(call->topic), NULL);
    return topic && topic->partition_count > 0 ? topic : NULL;
}

/* Gives a send its parts, unless it has them from an earlier round that it did not fit. */
static int split(client_call *call, const cnk_meta_topic *topic) {
    const cnk_produce *op = &call->u.keyed.op;
    if (op->part_count > 0) return 0;
    int rc = cnk_client_keyed_split(call, topic ? (uint32_t)topic->partition_count : 1);
    for (size_t i = 0; i < op->part_count && !rc; i++)
        rc = cnk_batch_parse(op->parts[i].data, op->parts[i].len, &op->parts[i].batch);
    return rc;
}

static bool fits(const chronik_producer *p, const cnk_produce *send, size_t bytes_max) {
    for (size_t i = 0; i < send->part_count; i++) {
        const target *t = target_find(p, &send->parts[i].route);
        if (t && cnk_list_linked(&t->node) &&
            t->builder.out.len + cnk_batch_joined_bytes_max(&send->parts[i].batch) > bytes_max)
            return false;
    }
    return true;
}

/* Until the answer, a part's base_offset counts from the start of the joined batch. */
static int join(chronik_producer *p, const cnk_produce *send, size_t *round_bytes) {
    for (cnk_produce_part *part = send->parts; part < send->parts + send->part_count; part++) {
        target *t = target_open(p, &part->route);
        if (!t) return CHRONIK_ENOMEM;
        part->base_offset = t->builder.count;
        t->sequence = (int32_t)(((uint32_t)t->sequence + (uint32_t)part->batch.count) & INT32_MAX);
        *round_bytes += part->len;
        const int rc = cnk_batch_builder_join(&t->builder, &part->batch);
        if (rc) return rc;
    }
    return 0;
}

static int gather(chronik_producer *p) {
    size_t bytes = 0;
    int rc = 0;
    CNK_LIST_EACH (l, &p->queue.calls) {
        client_call *call = CNK_CONTAINER(l, client_call, producer.link);
        if (rc || call->event.type != CHRONIK_EVENT_PRODUCED || bytes >= ROUND_BYTES_MAX) break;
        const cnk_meta_topic *topic = topic_of(call);
        if (!topic && p->sends.calls > 0) break;
        rc = split(call, topic);
        if (!rc && topic && !fits(p, &call->u.keyed.op, topic->settings.max_message_bytes)) break;
        p->sends.calls++;
        if (!rc) rc = join(p, &call->u.keyed.op, &bytes);
    }
    CNK_LIST_EACH (l, &p->sends.batches) {
        target *t = CNK_CONTAINER(l, target, node);
        if (!rc) rc = cnk_batch_builder_finish(&t->builder, &t->batch);
    }
    return rc;
}

static void created(chronik_producer *p) {
    const int error = p->create.topic.error ? p->create.topic.error : CHRONIK_ELEADERUNAVAILABLE;
    if (topic_of(cnk_client_producer_call(p))) {
        cnk_client_producer_send(p);
    } else if (!cnk_client_producer_retry(p, error, cnk_client_producer_send)) {
        p->sends.calls = 1;
        end_round(p, error, p->create.topic.error_text);
    }
}

static void validated(chronik_producer *p) {
    client_call *call = cnk_client_producer_call(p);

    if (p->create.topic.error) {
        created(p);
    } else if (cnk_client_keyed_refuse(call, &p->create)) {
        cnk_produce_part *first = call->u.keyed.op.parts;
        cnk_client_producer_fail(p, "A send", first->error, cnk_client_produce_why(call, first));
        cnk_client_keyed_answer(cnk_client_producer_pop(p));
    } else {
        cnk_client_producer_create(p, call->topic, CNK_FOR_USER, created);
    }
}

void cnk_client_producer_send(chronik_producer *p) {
    client_call *call = cnk_client_producer_call(p);
    if (p->state != PRODUCER_READY && p->state != PRODUCER_OPEN) {
        cnk_client_producer_refuse(p);
        return;
    }
    if (call->one.partition == -1 && !topic_of(call)) {
        if (cnk_client_keyed_misfits(call))
            cnk_client_producer_validate(p, call->topic, validated);
        else
            cnk_client_producer_create(p, call->topic, CNK_FOR_USER, created);
        return;
    }
    cnk_client_producer_move(p, PRODUCER_OPEN);
    const int rc = gather(p);
    if (rc)
        end_round(p, rc, NULL);
    else
        try_round(p);
}
