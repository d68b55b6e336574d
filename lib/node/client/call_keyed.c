/* Appending to a topic without naming a partition: each record goes to the partition of its key, and those without a key together to
 * one, another with each call. A missing topic is made, where the broker makes topics automatically.
 *
 *   caller: copies the records, hashes their keys ──► shard: how many partitions has the topic? ── a batch for each ──► produce
 *                                                        └── none: makes it, and looks again
 *
 * Who appends so is always told what has become of each partition's records: once they are in the log their commit is waited for
 * (cnk_produce.certain), however long that takes. If another node leads and gives no answer in time, the error is ESTORAGE. */
#include "node/client/call_keyed.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "broker/core/broker.h"
#include "node/client/call.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "replication/meta/retention_group.h"
#include "node/runtime/runtime.h"
#include "platform/base/bytes.h"
#include "platform/codec/codec.h"
#include "platform/conf/link_backlog.h"
#include "platform/io/system.h"
#include "storage/record/key_hash.h"

typedef struct keyed_record {
    cnk_record_spec spec;
    uint32_t hash; /* of the key; NO_KEY: it has none */
    uint32_t next; /* in its partition; NO_NEXT: the last one */
} keyed_record;

#define NO_KEY UINT32_MAX
#define NO_NEXT UINT32_MAX

static void run(chronik_post *post);
static void keyed_done(cnk_produce *op);
static void drop_batches(client_call *call);
static cnk_meta_topic planned_topic(const client_call *call);
static void create(client_call *call, bool validate_only);
static void go_on(client_call *call);

/* ---- the caller's thread ------------------------------------------------------------------------------------------- */

static const void *copy(uint8_t **at, const void *from, size_t len) {
    if (!from) return NULL;
    uint8_t *to = *at;
    if (len) memcpy(to, from, len);
    *at += len;
    return to;
}

/* One copy of all that the records point to. */
static int take_records(client_call *call, const chronik_record *records, size_t count, int64_t now) {
    size_t bytes = 0, headers = 0;
    for (size_t i = 0; i < count; i++) {
        chronik_record r;
        if (!cnk_record_take(records, i, &r) || (r.header_count && !r.headers)) return CHRONIK_EINVAL;
        if (r.key_len > INT32_MAX || r.value_len > INT32_MAX || r.header_count > INT32_MAX)
            return CHRONIK_EMESSAGETOOLARGE;
        bytes += (r.key ? r.key_len : 0) + (r.value ? r.value_len : 0);
        headers += r.header_count;
        for (size_t h = 0; h < r.header_count; h++) {
            const chronik_header *from = &r.headers[h];
            if (from->name_len > INT32_MAX || from->value_len > INT32_MAX) return CHRONIK_EINVAL;
            bytes += from->name_len + (from->value ? from->value_len : 0);
        }
    }
    if (count >= NO_NEXT || bytes > INT32_MAX) return CHRONIK_EMESSAGETOOLARGE;
    const uint64_t size =
        (uint64_t)count * sizeof(keyed_record) + (uint64_t)headers * sizeof(cnk_record_header) + bytes;
    keyed_record *to = size == (size_t)size ? cnk_malloc((size_t)size) : NULL;
    if (!to) return CHRONIK_ENOMEM;
    cnk_record_header *h = (void *)(to + count);
    uint8_t *at = (uint8_t *)(h + headers);
    cnk_call_charge(call, (size_t)size + bytes); /* the shard's batches are a second copy */
    for (size_t i = 0; i < count; i++) {
        chronik_record r;
        (void)cnk_record_take(records, i, &r);
        to[i] = (keyed_record){.spec = {.timestamp = r.timestamp_ms < 0 ? now : r.timestamp_ms,
                                        .key = copy(&at, r.key, r.key_len),
                                        .value = copy(&at, r.value, r.value_len),
                                        .key_len = r.key_len,
                                        .value_len = r.value_len,
                                        .headers = h,
                                        .header_count = r.header_count},
                               .hash = r.key ? cnk_record_key_hash(r.key, r.key_len) : NO_KEY};
        for (size_t n = 0; n < r.header_count; n++, h++) {
            const chronik_header *from = &r.headers[n];
            *h = (cnk_record_header){copy(&at, from->name ? from->name : "", from->name_len),
                                     copy(&at, from->value, from->value_len), (int32_t)from->name_len,
                                     from->value ? (int32_t)from->value_len : -1};
        }
    }
    call->u.keyed.records = to;
    call->u.keyed.record_count = count;
    return 0;
}

static void keyed_free(client_call *call) {
    drop_batches(call);
    cnk_free(call->u.keyed.records);
}

/* Frees the call on failure. */
static int fill(client_call *call, const chronik_record *records, size_t record_count, client_call **ret_call) {
    call->free = keyed_free;
    call->u.keyed.turn = atomic_fetch_add(&call->rt->client->keyless, 1);
    const int rc = take_records(call, records, record_count, cnk_wall_ms());
    if (rc)
        cnk_call_free(call);
    else
        *ret_call = call;
    return rc;
}

int cnk_client_keyed_admit(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                           size_t record_count, chronik_queue *queue, void *opaque, client_call **ret_call) {
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_PRODUCED, topic, partition, queue, opaque, &call);
    if (!rc) rc = cnk_call_admit(call, CHRONIK_ROOM_RECORDS);
    return rc ? rc : fill(call, records, record_count, ret_call);
}

int cnk_client_keyed_send(client_call *call) { return cnk_call_send(call, run); }

int cnk_client_produce_keyed(chronik_node *node, const cnk_context *user, const char *topic,
                             const chronik_record *records, size_t record_count, chronik_queue *queue, void *opaque) {
    client_call *call;
    int rc = cnk_client_keyed_admit(node, topic, -1, records, record_count, queue, opaque, &call);
    if (rc) return rc;
    rc = cnk_call_for_user(call, user);
    if (rc) {
        cnk_call_free(call);
        return rc;
    }
    return cnk_call_send(call, run);
}

int cnk_client_produce_unique(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                              size_t record_count, const char *unique, chronik_queue *queue, void *opaque) {
    if (!topic || partition < 0 || !records || !record_count || !unique) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, PRODUCE_UNIQUE, {topic}, {.n = partition}, {records}, {.n = (int64_t)record_count}, {unique});

    uint64_t key = 0;
    client_call *call;
    int rc = cnk_produce_key(cnk_text_of(CNK_HOST_PRINCIPAL), cnk_text_of(unique), &key);
    if (!rc) rc = cnk_client_keyed_admit(node, topic, partition, records, record_count, queue, opaque, &call);
    if (rc) return rc;

    call->u.keyed.unique = key;
    return cnk_call_send(call, run);
}

/* ---- the shard's thread -------------------------------------------------------------------------------------------- */

static int encode(client_call *call, uint32_t first, cnk_writer *to) {
    cnk_batch_builder builder;
    int rc = 0;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&builder, -1, -1, -1);
    for (uint32_t i = first; i != NO_NEXT && !rc; i = call->u.keyed.records[i].next)
        rc = cnk_batch_builder_add(&builder, &call->u.keyed.records[i].spec);
    if (!rc) rc = cnk_batch_builder_finish(&builder, to);
    cnk_batch_builder_free(&builder);
    return rc == CHRONIK_ETOOLARGE ? CHRONIK_EMESSAGETOOLARGE : rc;
}

/* The records in lists by partition, in their order; gives the number of partitions that have any. */
static size_t sort(client_call *call, uint32_t partitions, uint32_t *heads) {
    size_t used = 0;
    for (uint32_t p = 0; p < partitions; p++) heads[p] = NO_NEXT;
    for (size_t i = call->u.keyed.record_count; i-- > 0;) {
        keyed_record *r = &call->u.keyed.records[i];
        const uint32_t p = (r->hash == NO_KEY ? call->u.keyed.turn : r->hash) % partitions;
        call->u.keyed.first_partition = (int32_t)p; /* in the end that of the first record */
        used += heads[p] == NO_NEXT;
        r->next = heads[p];
        heads[p] = (uint32_t)i;
    }
    return used;
}

static int make_batches(client_call *call, uint32_t partitions) {
    uint32_t *heads = cnk_arena_alloc(&call->arena, partitions * sizeof *heads);
    const size_t used = heads ? sort(call, partitions, heads) : 0;
    cnk_produce_part *parts = cnk_arena_alloc(&call->arena, used * sizeof *parts + 1);
    cnk_writer *batches = cnk_arena_alloc(&call->arena, used * sizeof *batches + 1);
    call->rows = cnk_arena_alloc(&call->arena, used * sizeof *call->rows + 1);
    if (!heads || !parts || !batches || !call->rows) return CHRONIK_ENOMEM;
    call->u.keyed.op = (cnk_produce){.context = &call->context,
                                     .refuses_expired = true,
                                     .acks = -1,
                                     .timeout_ms = CALL_TIMEOUT_MS,
                                     .list_faults = true,
                                     .certain = true,
                                     .key = call->u.keyed.unique,
                                     .joinable = !call->u.keyed.unique,
                                     .version = CNK_PRODUCE_VERSION_INTERNAL,
                                     .parts = parts,
                                     .done = keyed_done,
                                     .arg = call};
    call->u.keyed.batches = batches;
    for (uint32_t p = 0; p < partitions; p++) {
        if (heads[p] == NO_NEXT) continue;
        const size_t i = call->u.keyed.op.part_count++;
        cnk_writer_growing(&batches[i], 0);
        const int rc = encode(call, heads[p], &batches[i]);
        if (rc) return rc;
        parts[i] = (cnk_produce_part){.route.topic = {call->topic, strlen(call->topic)},
                                      .route.partition = (int32_t)p,
                                      .data = batches[i].data,
                                      .len = (uint32_t)batches[i].len};
    }
    return 0;
}

int cnk_client_keyed_split(client_call *call, uint32_t partitions) {
    const int32_t named = call->one.partition;
    const int rc = make_batches(call, named < 0 ? partitions : 1);
    if (!rc && named >= 0) call->u.keyed.first_partition = call->u.keyed.op.parts[0].route.partition = named;
    return rc;
}

/* Each part is appended or refused. Only with one shard may their errors be read so early. */
static void taken(cnk_produce *op) {
    client_call *call = op->arg;
    for (size_t i = 0; i < op->part_count; i++)
        if (op->parts[i].error) return;
    call->u.keyed.appended(call);
}

static void keyed_cancel(client_call *call) { cnk_broker_produce_cancel(&call->u.keyed.op); }

static void produce(client_call *call, uint32_t partitions) {
    cnk_produce *op = &call->u.keyed.op;
    int rc = cnk_client_keyed_split(call, partitions);
    call->cancel = keyed_cancel;
    if (call->u.keyed.appended) op->taken = taken;
    if (!rc) rc = cnk_broker_produce(call->shard->broker, op);
    if (rc == CNK_PENDING && call->u.keyed.appended && !op->data_needed) taken(op);

    if (rc == CNK_DONE) keyed_done(op);
    if (rc < 0) cnk_call_answer(call, rc, NULL);
}

/* Another node sends no text, so a refusal by its disk counts too. */
static __attribute__((cold, noinline)) bool is_backlog_full(const cnk_produce_part *part) {
    if (part->error != CHRONIK_ESTORAGE || part->may_be_stored) return false;
    if (part->error_text) return strcmp(part->error_text, CNK_LINK_BACKLOG_WHY) == 0;
    if (part->route.owner || !part->op) return false;

    const cnk_meta_topic *topic =
        cnk_meta_topic_any_by_stream(cnk_shard_image(part->op->shard), part->route.stream, &(int32_t){0});
    return topic && topic->settings.link == CNK_TOPIC_FORWARDED;
}

/* Only a stop cancels a call. ESTORAGE would leave the outcome open. */
int cnk_client_produce_error(const cnk_produce_part *part) {
    if (!part->error) return 0;
    if (is_backlog_full(part)) return CHRONIK_ENOSPC;
    return part->error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : part->error;
}

static const char *why_too_large(client_call *call, const cnk_produce_part *part) {
    char text[200];
    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, cnk_text_of(call->topic), NULL);
    const uint32_t bytes_max =
        topic ? topic->settings.max_message_bytes : planned_topic(call).settings.max_message_bytes;
    if (part->len <= bytes_max) return part->error_text;
    snprintf(text, sizeof text,
             "The batch is larger than max.message.bytes: it has %u bytes, and %u are allowed. Send fewer or smaller "
             "records in one call, or raise that option of the topic",
             (unsigned)part->len, (unsigned)bytes_max);
    return cnk_call_text(call, text, strlen(text));
}

const char *cnk_client_produce_why(client_call *call, cnk_produce_part *part) {
    char why[CNK_FORWARD_WHY_BYTES];
    if (part->faults) { /* they hold the text */
        part->error_text = cnk_call_text(call, part->error_text, strlen(part->error_text));
        cnk_free(part->faults);
        part->faults = NULL;
    }
    if (!part->error) return part->error_text;

    if (!part->error_text && is_backlog_full(part))
        return "The link's backlog is full, or the leader's disk takes no records. See 'chronik-ctl link status'";
    if (part->error == CHRONIK_EMESSAGETOOLARGE) return why_too_large(call, part);
    if (part->error != CHRONIK_ELEADERUNAVAILABLE) return part->error_text;
    cnk_broker_forward_why(part->error, part->route.leader.id, why);
    return cnk_call_text(call, why, strlen(why));
}

/* The event speaks of the first record first; the error is the first one of a partition. */
void cnk_client_keyed_answer(client_call *call) {
    const cnk_produce *op = &call->u.keyed.op;
    const char *text = NULL;
    int error = 0;
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_produce_part *p = &op->parts[i];
        call->rows[i] = CLIENT_ROW(call->topic, p->route.partition);
        call->rows[i].error = cnk_client_produce_error(p);
        call->rows[i].text = cnk_client_produce_why(call, p);
        call->rows[i].offset = p->base_offset;
        call->rows[i].time_ms = p->log_append_time_ms;
        if (p->error && !error) {
            error = call->rows[i].error;
            text = call->rows[i].text;
        }
        if (p->route.partition == call->u.keyed.first_partition) {
            call->event.a = p->base_offset;
            call->event.b = op->key ? p->duplicate_count : p->log_append_time_ms;
        }
    }
    call->row_count = op->part_count;
    cnk_call_answer(call, error, text);
}

static void keyed_done(cnk_produce *op) { cnk_client_keyed_answer(op->arg); }

/* ---- a missing topic: a refused write creates none ----------------------------------------------------------------- */

static void drop_batches(client_call *call) {
    while (call->u.keyed.op.part_count > 0) cnk_writer_free(&call->u.keyed.batches[--call->u.keyed.op.part_count]);
}

static cnk_meta_topic planned_topic(const client_call *call) {
    cnk_meta_topic topic = {.name = call->topic, .name_len = (uint16_t)strlen(call->topic), .expires = true};
    cnk_broker_topic_resolve(call->shard->broker, &topic);
    return topic;
}

/* Splits the records, and gives each part its error. */
static bool refuses_all(client_call *call, const cnk_topic_settings *s, uint32_t partitions) {
    const chronik_loop *loop = call->shard->loop;
    const cnk_produce *op = &call->u.keyed.op;
    const cnk_batch_rules rules = {.produce_version = CNK_PRODUCE_VERSION_INTERNAL,
                                   .bytes_max = s->max_message_bytes,
                                   .now_ms = loop->ops->wall_ms(loop->self),
                                   .timestamp_before_max_ms = s->timestamp_before_max_ms,
                                   .timestamp_after_max_ms = s->timestamp_after_max_ms,
                                   .append_time = s->append_time,
                                   .compacted = s->compact};
    if (cnk_client_keyed_split(call, partitions) != 0) return false;

    for (cnk_produce_part *part = op->parts; part < op->parts + op->part_count; part++) {
        cnk_batch batch;
        cnk_batch_fault fault = {0};
        part->error = cnk_batch_validate(part->data, part->len, &rules, &batch, &fault);
        if (!part->error) return false;

        part->error_text = fault.text;
        part->base_offset = part->log_append_time_ms = -1;
    }
    return op->part_count > 0;
}

bool cnk_client_keyed_misfits(client_call *call) {
    const cnk_meta_topic topic = planned_topic(call);
    const uint32_t partitions = (uint32_t)cnk_conf_int(call->rt->conf, CNK_CONF_NUM_PARTITIONS);
    const bool misfits = refuses_all(call, &topic.settings, partitions);

    drop_batches(call);
    return misfits;
}

bool cnk_client_keyed_refuse(client_call *call, const cnk_ensure_topic *op) {
    if (!op->validate_only || op->topic.error || op->topic.partitions_made <= 0) return false;

    const cnk_meta_topic topic = planned_topic(call);
    if (!refuses_all(call, &topic.settings, (uint32_t)op->topic.partitions_made)) {
        drop_batches(call);
        return false;
    }

    if (call->u.keyed.op.parts[0].error == CHRONIK_EINVALIDTIMESTAMP)
        cnk_shard_problem_timestamp(call->shard->broker, &topic);
    return true;
}

static void created(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const cnk_ensure_topic *op = &call->u.keyed.create;
    /* A retry here could fall behind a later call, so the program repeats it. */
    if (op->topic.error == CHRONIK_ENOTCONTROLLER)
        cnk_call_answer(call, CHRONIK_ELEADERUNAVAILABLE,
                        "The topic cannot be made while the metadata has no leader. Repeat the call later");
    else if (op->topic.error)
        cnk_call_answer(call, op->topic.error, op->topic.error_text);
    else if (cnk_client_keyed_refuse(call, op))
        cnk_client_keyed_answer(call);
    else if (op->validate_only && !call->canceled)
        create(call, false);
    else
        go_on(call);
}

static void create(client_call *call, bool validate_only) {
    cnk_ensure_topic *op = &call->u.keyed.create;
    call->u.keyed.created = true;
    *op = (cnk_ensure_topic){
        .context = &call->context, .topic.name = cnk_text_of(call->topic), .validate_only = validate_only};
    cnk_service_ensure_topic(cnk_call_task_init(call), op, created);
}

/* A unique job goes to partition 0, wherever the other jobs of its key are (J25). */
static bool would_break_order(const client_call *call, const cnk_meta_topic *topic) {
    return call->u.keyed.unique && call->u.keyed.records[0].spec.key && topic->partition_count > 1 &&
           cnk_meta_topic_is_ordered_queue(cnk_shard_image(call->shard->broker), topic);
}

static void go_on(client_call *call) {
    const cnk_view view = cnk_shard_view_of(call->shard->broker, &call->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, (cnk_text){call->topic, strlen(call->topic)}, NULL);
    if (call->canceled)
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
    else if (topic && would_break_order(call, topic))
        cnk_call_answer(call, CHRONIK_EINVAL,
                        "a unique job goes to partition 0, so it could pass the other jobs of its key in this ordered "
                        "queue. Leave out its key or its unique name, or use a queue with one partition");
    else if (topic && topic->partition_count > 0)
        produce(call, (uint32_t)topic->partition_count);
    else if (call->u.keyed.created)
        cnk_call_answer(call, CHRONIK_EUNKNOWNTOPIC, NULL); /* deleted at once */
    else
        create(call, cnk_client_keyed_misfits(call));
}

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (cnk_call_begin(call)) go_on(call);
}
