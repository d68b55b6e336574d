/* Produce: takes a batch from the caller to the replica, and the answer back after the commit.
 *
 *   caller's shard: find, validate ──message──► owner: propose ─┬─ 0 ────► waiting (by index) ──committed──┐
 *        ▲                                                      ├─ EAGAIN ► fifo ──writable──► propose      │
 *        │                                                      └─ error ──┐                               │
 *        └──────────────────────────message────────────────────────────────┴───────────────────────────────┘
 *
 * With `anywhere`, a part passes through its partition's queue on the caller's shard, both ways (produce_queue.c).
 *
 * A batch that would begin a transaction waits until the coordinator has confirmed it (txn_verify.c).
 *
 * Batches that need a job first (produce_convert.c) go through the fifo, too, and keep their place there (T4). So do those
 * that wait for a schema.
 *
 * If the owner is the caller's own shard there is no message. Then the bytes are in the WAL when the starting call
 * returns, unless the part is in the fifo.
 *
 * Invariants
 *  - A part is in exactly one place: on its way, in a partition's fifo, in a partition's waiting list, or answered. One
 *    that is given up during its conversion stays with the job, and is answered when that ends.
 *  - The record data is not touched any more once the part is appended or answered.
 *  - Once a batch has been appended, the answer is its commit or a code after which clients retry (K4).
 *  - A caller in this process takes ENOTLEADER for "not appended". An entry that is cut off here may still be committed by another
 *    leader (Raft, figure 8). So its part waits in the partition's `cut` list until a commit shows whether it is in the log.
 *
 * Owner of a part: its current shard, by message. Owner of the operation: the caller's shard. */
#include "broker/request/forward.h"
#include "broker/request/link_events.h"
#include "broker/request/op_produce.h"
#include "broker/request/produce.h"
#include "broker/request/produce_guard.h"
#include "broker/request/produce_queue.h"
#include "broker/request/produce_schedule.h"
#include "broker/request/state.h"
#include "broker/request/txn_verify.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/features.h"
#include "broker/shard/isr.h"
#include "broker/shard/problems.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/base/offset_gap.h"
#include "replication/meta/deleted.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/producer_floor.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/validation.h"
#include "replication/replica/link.h"
#include "replication/replica/restored.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"
#include "storage/log/link.h"
#include "storage/record/message_set.h"
#include "storage/record/scan.h"

#define NOTHING_TO_DO 1
#define ZSTD_TAKEN_VERSION 7
#define ADDS_VERSION 12           /* from it on a batch adds its partition to the transaction (KIP-890) */
#define TIMES_BEHIND_MAX_MS 60000 /* an older maxTimestamp of a compressed batch is not believed unseen */
/* A compressed batch with so much data is checked on the shard's thread, a larger one by a job: gzip takes a millisecond for it. */
#define LOOKED_HERE_MAX (128u << 10)
/* The batches of one request share this much. Each may have the minimum, which costs less than a job. */
#define REQUEST_LOOKED_HERE_MAX (1u << 20)
#define LOOKED_HERE_MIN (2u << 10)
/* Gives Kafka's clients and `anywhere` a copy each, so that the former pay nothing for the latter. */
#define INLINED inline __attribute__((always_inline))

enum {
    STEP_NEW = 0,
    STEP_CONVERTING, /* in the fifo, its batch with a job */
    STEP_FIFO,       /* in the fifo */
    STEP_RETURNED,   /* in the fifo after a claim, before all that came later */
    STEP_CLAIMING,   /* behind a claim */
    STEP_WAITING,    /* appended, in the waiting list or the cut list */
    STEP_ORPHAN,     /* given up while its batch is with a job: answered when that ends */
    STEP_ANSWERED
};

static int check_part(cnk_shard *shard, const cnk_produce *op, cnk_produce_part *part);
static INLINED int validate(cnk_shard *shard, const cnk_produce *op, const cnk_meta_topic *topic,
                            cnk_produce_part *part);
static bool needs_conversion(const cnk_produce_part *part);
static void run_at_owner(chronik_post *post);
static void enqueue(cnk_partition *p, cnk_produce_part *part);
static int propose(cnk_partition *p, cnk_produce_part *part);
static bool whole(cnk_produce_part *part);
static void remember_refused(cnk_partition *p, const cnk_produce_part *part, int code);
static void refuse(cnk_partition *p, cnk_produce_part *part, int rc);
static void give_up_part(cnk_shard *owner, cnk_produce_part *part, int code);
static void wait_for_commit(cnk_partition *p, cnk_produce_part *part);
static int replicated(const cnk_partition *p, const cnk_produce_part *part);
static void answer(cnk_shard *owner, cnk_produce_part *part, int error);
static void run_at_home(chronik_post *post);
static void run_taken(chronik_post *post);
static void part_taken(cnk_produce_part *part);
static void part_closed(cnk_produce *op);
static void give_up(cnk_produce *op, int code);
static void run_cancel(chronik_post *post);
static void run_cancel_home(chronik_post *post);
static void on_deadline(cnk_deadline *deadline);
static bool retriable(int error);

static inline void part_reset(cnk_produce_part *part) {
    part->may_be_stored = false;
    part->fault_record = -1;
    part->error_text = NULL;
    part->faults = NULL;
    part->fault_count = 0;
    part->base_offset = part->log_append_time_ms = part->log_start_offset = -1;
    part->step = STEP_NEW;
    part->old_set = part->unopened = false;
    part->conversion = NULL;
    part->held = part->claimed = false;
    part->doubt = 0;
    cnk_list_init(&part->node);
}

static inline void send_to_owner(cnk_shard *shard, cnk_produce_part *part) {
    cnk_request_shard *r = shard->request;
    cnk_counter_add(&r->stats.produce_parts, 1);
    cnk_counter_add(&r->stats.produce_bytes, part->len);
    cnk_counter_add(&r->stats.produce_records, (uint64_t)part->batch.count);
    part->post.run = run_at_owner;
    cnk_shard_post(shard, part->route.owner, &part->post);
}

static INLINED int start(cnk_shard *shard, cnk_produce *op, bool anywhere) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (op->part_count > CNK_PRODUCE_PARTS_MAX) return CHRONIK_ETOOLARGE;
    if (anywhere && (op->version != CNK_PRODUCE_VERSION_INTERNAL || op->acks != -1)) return CHRONIK_EINVAL;
    int32_t timeout_ms = op->timeout_ms > CNK_PRODUCE_TIMEOUT_MIN_MS ? op->timeout_ms : CNK_PRODUCE_TIMEOUT_MIN_MS;
    op->shard = shard;
    op->open_parts = op->part_count;
    op->cancels = 0;
    op->stop_code = op->next_stop_code = 0;
    op->starting = true;
    op->data_needed = false;
    op->held_parts = 0;
    op->deadline = (cnk_deadline){.fire = on_deadline};
    cnk_list_init(&op->node);
    cnk_list_init(&op->done_node);
    cnk_list_init(&op->taken_node);
    bool known = op->context && op->context->begun_ns;
    op->begun_ns = known ? op->context->begun_ns : cnk_shard_now_ns(shard);
    uint64_t end_ns = op->begun_ns + (uint64_t)timeout_ms * 1000000u;
    if (anywhere && op->context->deadline_ns && op->context->deadline_ns < end_ns) end_ns = op->context->deadline_ns;
    int rc = cnk_shard_deadline_set(shard, &op->deadline, end_ns);
    if (rc != 0) return rc;
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_produce_part *part = &op->parts[i];
        part->op = op;
        part->queue = NULL;
        if (anywhere) {
            cnk_produce_queue_add(part);
            continue;
        }
        part_reset(part);
        rc = check_part(shard, op, part);
        if (rc != 0)
            answer(shard, part, rc == NOTHING_TO_DO ? 0 : rc);
        else
            send_to_owner(shard, part);
    }
    op->starting = false;
    if (op->open_parts == 0) {
        cnk_shard_deadline_clear(shard, &op->deadline);
        op->ended_ns = cnk_shard_now_ns(shard);
        cnk_latency_add(&shard->request->stats.produce_latency, op->ended_ns - op->begun_ns);
        return CNK_DONE;
    }
    for (size_t i = 0; !anywhere && i < op->part_count; i++) {
        cnk_produce_part *part = &op->parts[i];
        bool here = part->route.owner == NULL || part->route.owner == shard;
        part->held = !here || (part->step >= STEP_CONVERTING && part->step <= STEP_CLAIMING);
        op->held_parts += part->held;
    }
    op->data_needed = anywhere || op->held_parts > 0;
    cnk_list_push_back(&shard->request->produce.open, &op->node);
    return CNK_PENDING;
}

static int check_key(cnk_shard *shard, const cnk_produce *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    for (size_t i = 0; i < op->part_count; i++)
        if (op->parts[i].compares) return CHRONIK_EINVAL;
    return cnk_shard_feature_ready(shard, CNK_FEATURE_IDEMPOTENCY_KEYS) ? 0 : CHRONIK_EAGAIN;
}

int cnk_broker_produce(cnk_shard *shard, cnk_produce *op) {
    const int rc = op->key != 0 ? check_key(shard, op) : 0;
    if (rc != 0) return rc;
    return cnk_request_forwards(shard, op->context) ? start(shard, op, true) : start(shard, op, false);
}

void cnk_broker_produce_cancel(cnk_produce *op) {
    if (op->acks != 0) give_up(op, CHRONIK_ECANCELED);
}

void cnk_produce_stop(cnk_shard *shard) {
    cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;)
        for (cnk_list *node; (node = cnk_list_pop_front(&p->produce.fifo)) != NULL;)
            give_up_part(shard, CNK_CONTAINER(node, cnk_produce_part, node), CHRONIK_ESHUTDOWN);
    cnk_produce_queues_stop(shard);
}

void cnk_produce_flush(cnk_shard *shard) {
    cnk_request_shard *r = shard->request;
    if (r->produce.queues) cnk_produce_queues_flush(shard);
    for (cnk_list *node; (node = cnk_list_pop_front(&r->produce.taken)) != NULL;) {
        cnk_produce *op = CNK_CONTAINER(node, cnk_produce, taken_node);
        op->data_needed = false;
        op->taken(op);
    }
    if (cnk_list_empty(&r->produce.done)) return;
    uint64_t now = cnk_shard_now_ns(shard); /* once for all that a sync has made durable */
    for (cnk_list *node; (node = cnk_list_pop_front(&r->produce.done)) != NULL;) {
        cnk_produce *op = CNK_CONTAINER(node, cnk_produce, done_node);
        cnk_list_remove(&op->node);
        cnk_shard_deadline_clear(shard, &op->deadline);
        op->data_needed = false;
        op->ended_ns = now > op->begun_ns ? now : op->begun_ns;
        cnk_latency_add(&r->stats.produce_latency, op->ended_ns - op->begun_ns);
        op->done(op);
    }
}

/* ---- the caller's shard ----------------------------------------------------------------------------------------- */

static inline void take_settings(cnk_produce_part *part, const cnk_meta_topic *topic) {
    part->append_time = topic->settings.append_time;
    part->min_insync = topic->settings.min_insync_replicas;
    part->codec = !part->old_set && topic->settings.codec == cnk_batch_codec(&part->batch) ? CNK_TOPIC_CODEC_PRODUCER
                                                                                           : topic->settings.codec;
    part->codec_level = topic->settings.codec_level;
    part->bytes_max = topic->settings.max_message_bytes;
}

static inline bool is_schedulers(const cnk_produce *op) { return op->context && op->context->scheduler; }

static int check_part(cnk_shard *shard, const cnk_produce *op, cnk_produce_part *part) {
    const cnk_meta_topic *topic = NULL;
    part->route.owner = NULL;
    if (op->acks < -1 || op->acks > 1) return CHRONIK_EINVALIDACKS;
    int rc = cnk_shard_route_find(shard, op->context, CNK_RIGHT_WRITE, &part->route, &topic);
    const bool is_own = rc == 0 && is_schedulers(op); /* the topic's options do not limit the scheduler's records */
    if (rc == 0) rc = is_own ? cnk_batch_parse(part->data, part->len, &part->batch) : validate(shard, op, topic, part);
    if (rc != 0) {
        part->route.owner = NULL; /* it goes nowhere */
        return rc;
    }
    take_settings(part, topic);
    if (is_own) part->codec = CNK_TOPIC_CODEC_PRODUCER;
    return 0;
}

int cnk_produce_check(cnk_produce_part *part) {
    const cnk_produce *op = part->op;
    const cnk_meta_topic *topic = NULL;
    part_reset(part);
    int rc = cnk_shard_route_find(op->shard, op->context, CNK_RIGHT_WRITE, &part->route, &topic);
    if (rc == 0 || rc == CHRONIK_ENOTLEADER) rc = validate(op->shard, op, topic, part);
    if (rc != 0) return rc;
    part->route.leader = cnk_leader_of(topic->partitions[part->route.partition].leader);
    take_settings(part, topic);
    return 0;
}

void cnk_produce_append(cnk_produce_part *part) { send_to_owner(part->op->shard, part); }

void cnk_produce_close(cnk_produce_part *part, int error) { answer(part->op->shard, part, error); }

cnk_batch_rules cnk_produce_rules(const cnk_shard *shard, const cnk_topic_settings *s, int16_t version) {
    /* Kafka asks from version 3 on whether the client knows zstd. */
    return (cnk_batch_rules){.produce_version = version < 3 ? ZSTD_TAKEN_VERSION : version,
                             .bytes_max = s->max_message_bytes,
                             .now_ms = cnk_shard_wall_ms(shard),
                             .timestamp_before_max_ms = s->timestamp_before_max_ms,
                             .timestamp_after_max_ms = s->timestamp_after_max_ms,
                             .append_time = s->append_time,
                             .compacted = s->compact,
                             .decompressed_bytes_max = s->max_decompressed_bytes < CNK_PRODUCE_DECOMPRESSED_MAX
                                                           ? s->max_decompressed_bytes
                                                           : CNK_PRODUCE_DECOMPRESSED_MAX,
                             .behind_max_ms = TIMES_BEHIND_MAX_MS,
                             .look_bytes_max = CNK_BATCH_OPENED_MAX,
                             .scan_later = true};
}

uint32_t cnk_produce_faults_max(const cnk_produce *op) {
    const size_t share = CNK_PRODUCE_FAULTS_MAX / op->part_count;
    return op->list_faults ? (uint32_t)(share ? share : 1) : 0;
}

void cnk_produce_faulty(cnk_produce_part *part, const cnk_batch_fault *fault) {
    part->fault_record = fault->record;
    part->error_text = fault->text;
    part->faults = fault->records;
    part->fault_count = fault->record_count;
}

/* Like cnk_batch_validate. EAGAIN: only a job can tell whether the records have their schema. */
static __attribute__((noinline)) int validate_guarded(const cnk_meta_topic *topic, cnk_produce_part *part,
                                                      cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    cnk_shard *shard = part->op->shard;
    cnk_produce_guard *guard = shard->broker->guard;
    const uint8_t *validation = topic->settings.validation;
    cnk_batch_ids ids = {.wanted = {validation[0] != 0, validation[1] != 0},
                         .incomplete = !guard || ((validation[0] | validation[1]) & CNK_VALIDATION_PAYLOAD)};
    rules->ids = ids.incomplete ? NULL : &ids;
    const int rc = cnk_batch_validate(part->data, part->len, rules, &part->batch, ret_fault);
    rules->ids = NULL;
    if (rc != 0 || part->op->only_looks) return rc;
    return guard && !ids.incomplete && guard->knows(guard, shard, topic, &ids) ? 0 : CHRONIK_EAGAIN;
}

/* Returns whether a validation has ended without a verdict. */
static inline bool is_undecided(int rc) {
    return rc != 0 && (rc == CHRONIK_EBOMB || rc == CHRONIK_EAGAIN || rc == CHRONIK_EUNSUPPORTEDFORMAT);
}

/* Goes on after such a validation. The part stays `unopened` if it needs a job. */
static __attribute__((noinline)) int scan_or_defer(int rc, const cnk_meta_topic *topic, cnk_produce_part *part,
                                                   cnk_batch_rules *rules, cnk_batch_fault *ret_fault) {
    cnk_shard *shard = part->op->shard;
    if (rc == CHRONIK_EAGAIN && !topic->settings.validates) {
        const size_t share = LOOKED_HERE_MIN + REQUEST_LOOKED_HERE_MAX / part->op->part_count;
        rules->look_bytes_max = share < LOOKED_HERE_MAX ? share : LOOKED_HERE_MAX;
        if (!shard->request->produce.codecs) shard->request->produce.codecs = cnk_codec_contexts_new();

        const cnk_scan_options options = {topic->settings.max_decompressed_bytes,
                                          shard->broker->options.trusts_compressed, shard->request->produce.codecs};
        rc = cnk_batch_scan(&part->batch, rules, &options, ret_fault);
        part->unopened = is_undecided(rc);
    }
    return part->unopened ? cnk_batch_parse(part->data, part->len, &part->batch) : rc;
}

/* Leaves the part `unopened` if the batch is large, or the target's schemas must be asked. */
static __attribute__((noinline)) int validate_scheduled(const cnk_meta_topic *topic, cnk_produce_part *part,
                                                        cnk_batch_fault *ret_fault) {
    const cnk_shard *shard = part->op->shard;
    const cnk_meta_topic *target = cnk_meta_schedule_target(shard->image, topic);
    if (part->op->only_looks) return 0;

    part->unopened |= target && target->settings.validates;
    if (part->unopened) return 0;

    const cnk_schedule_rules rules = cnk_produce_schedule_rules(shard, topic);
    const int rc = cnk_produce_schedule_check(&part->batch, &rules, REQUEST_LOOKED_HERE_MAX, ret_fault);
    part->unopened = rc == CHRONIK_EBOMB;
    if (rc == 0 || part->unopened) return 0;
    return cnk_batch_check_crc(&part->batch, ret_fault) != 0 ? CHRONIK_ECORRUPTMESSAGE : rc;
}

static INLINED int validate(cnk_shard *shard, const cnk_produce *op, const cnk_meta_topic *topic,
                            cnk_produce_part *part) {
    cnk_batch_rules rules = cnk_produce_rules(shard, &topic->settings, op->version);
    cnk_batch_fault fault = {.record = -1};
    if (cnk_backup_is_read_only(shard->broker->options.store)) {
        part->error_text = CNK_READ_ONLY_REFUSAL;
        return CHRONIK_EPOLICY;
    }
    if (part->data == NULL) {
        part->error_text = "The record set is null";
        return CHRONIK_EINVALIDRECORD;
    }
    if (op->version < 3) {
        int format = cnk_message_set_format(part->data, part->len);
        if (format == CHRONIK_ENOTFOUND) return NOTHING_TO_DO;
        if (format < 0) return format;
        part->old_set = format < 2;
        if (part->old_set) { /* the job judges it */
            part->batch = (cnk_batch){.data = part->data, .len = part->len, .producer_id = -1};
            return 0;
        }
    }
    if (rules.decompressed_bytes_max > CNK_PRODUCE_OPENED_HERE_MAX)
        rules.decompressed_bytes_max = CNK_PRODUCE_OPENED_HERE_MAX;
    rules.faults_max = cnk_produce_faults_max(op);
    rules.crc_later = true; /* the log checks it while it copies the batch, and whole() where it does not get there */
    int rc = topic->settings.validates ? validate_guarded(topic, part, &rules, &fault)
                                       : cnk_batch_validate(part->data, part->len, &rules, &part->batch, &fault);
    part->unopened = is_undecided(rc);
    if (part->unopened) rc = scan_or_defer(rc, topic, part, &rules, &fault);
    if (rc == 0 && topic->settings.schedules) rc = validate_scheduled(topic, part, &fault);
    if (rc != 0) {
        cnk_produce_faulty(part, &fault);
        if (rc == CHRONIK_EINVALIDTIMESTAMP) cnk_shard_problem_timestamp(part->op->shard, topic);
        return rc;
    }
    if (!op->forwarded && (rc = cnk_produce_check_age(shard, topic, part, rules.now_ms)) != 0) return rc;
    return cnk_batch_transactional(&part->batch) && !op->transactional_id.p ? CHRONIK_ETXNIDAUTH : 0;
}

static void run_at_home(chronik_post *post) {
    cnk_produce_part *part = CNK_CONTAINER(post, cnk_produce_part, post);
    if (part->queue && cnk_produce_queue_take_back(part)) return;
    part_taken(part);
    part_closed(part->op);
}

static void run_taken(chronik_post *post) { part_taken(CNK_CONTAINER(post, cnk_produce_part, taken_post)); }

static void part_taken(cnk_produce_part *part) {
    cnk_produce *op = part->op;
    if (!part->held) return;
    part->held = false;
    if (--op->held_parts > 0 || op->taken == NULL) return;
    cnk_list_push_back(&op->shard->request->produce.taken, &op->taken_node);
    cnk_shard_flush(op->shard);
}

static void part_closed(cnk_produce *op) {
    CNK_ASSERT(op->open_parts > 0);
    if (--op->open_parts > 0 || op->cancels > 0 || op->starting) return;
    cnk_list_push_back(&op->shard->request->produce.done, &op->done_node);
    cnk_shard_flush(op->shard);
}

static void on_deadline(cnk_deadline *deadline) {
    give_up(CNK_CONTAINER(deadline, cnk_produce, deadline), CHRONIK_ETIMEDOUT);
}

/* A message to each part that may still be open: its owner answers it, or finds it answered already. */
static void give_up(cnk_produce *op, int code) {
    if (cnk_list_linked(&op->done_node) || !cnk_list_linked(&op->node)) return; /* over already */
    if (op->stop_code != 0 && !(op->certain && op->stop_code == CHRONIK_ETIMEDOUT && code != CHRONIK_ETIMEDOUT))
        return;            /* under way */
    if (op->cancels > 0) { /* the messages of a timeout that has left appended parts alone are still out */
        op->next_stop_code = code;
        return;
    }
    op->stop_code = code;
    op->cancels = 1; /* held until all messages are out */
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_produce_part *part = &op->parts[i];
        if (part->queue) cnk_produce_queue_give_up(part);
        if (part->route.owner == NULL) continue;
        op->cancels++;
        part->cancel_post.run = run_cancel;
        cnk_shard_post(op->shard, part->route.owner, &part->cancel_post);
    }
    if (--op->cancels == 0 && op->open_parts == 0) {
        cnk_list_push_back(&op->shard->request->produce.done, &op->done_node);
        cnk_shard_flush(op->shard);
    }
}

static void run_cancel_home(chronik_post *post) {
    cnk_produce *op = CNK_CONTAINER(post, cnk_produce_part, cancel_post)->op;
    if (--op->cancels > 0) return;
    if (op->open_parts > 0) {
        const int code = op->next_stop_code;
        op->next_stop_code = 0;
        if (code != 0) give_up(op, code);
        return;
    }
    cnk_list_push_back(&op->shard->request->produce.done, &op->done_node);
    cnk_shard_flush(op->shard);
}

/* ---- the owner's shard ------------------------------------------------------------------------------------------ */

/* Kafka's clients would hide a storage error behind their retries, and report a timeout at last. The broker's own callers report it. */
static void refuse_halted(cnk_shard *shard, cnk_produce_part *part) {
    const bool ends_soon = atomic_load(&shard->broker->nodes->accepts_loss);
    if (!ends_soon) part->error_text = CNK_HALTED_WHY;
    answer(shard, part,
           ends_soon || part->op->version == CNK_PRODUCE_VERSION_INTERNAL ? CHRONIK_ESTORAGE : CHRONIK_EPOLICY);
}

static void run_at_owner(chronik_post *post) {
    cnk_produce_part *part = CNK_CONTAINER(post, cnk_produce_part, post);
    cnk_shard *shard = part->route.owner;
    cnk_partition *p;
    const int rc = cnk_shard_route_partition(shard, part->route.stream, &p);
    if (rc == CHRONIK_ESTORAGE && cnk_shard_peers_halted(p)) {
        refuse_halted(shard, part);
    } else if (rc != 0) {
        answer(shard, part, rc);
    } else if (shard->stopping) {
        answer(shard, part, CHRONIK_ESHUTDOWN);
    } else if (part->refusal != 0) {
        remember_refused(p, part, part->refusal); /* whatever the error, no later batch overtakes this one */
        answer(shard, part, part->refusal);
    } else if (part->op->acks == -1 && !cnk_shard_isr_enough(p, part->min_insync)) {
        refuse(p, part, CHRONIK_ENOTENOUGHREPLICAS);
    } else if (needs_conversion(part) || !cnk_list_empty(&p->produce.fifo)) {
        enqueue(p, part); /* T4: behind those who wait already */
    } else if (propose(p, part) == CHRONIK_EAGAIN) {
        enqueue(p, part);
    }
}

static bool needs_conversion(const cnk_produce_part *part) {
    return part->old_set || part->unopened || part->codec != CNK_TOPIC_CODEC_PRODUCER;
}

static void enqueue(cnk_partition *p, cnk_produce_part *part) {
    cnk_shard *shard = p->shard;
    if (cnk_counter_get(&shard->request->stats.waiting_parts) >= shard->broker->options.waiting_parts_max) {
        cnk_counter_add(&shard->request->stats.parts_refused, 1);
        refuse(p, part, CHRONIK_EAGAIN);
        return;
    }
    part->step = STEP_FIFO;
    if (needs_conversion(part)) {
        int rc = cnk_convert_begin(shard, part);
        if (rc != 0) {
            refuse(p, part, rc);
            return;
        }
        part->step = STEP_CONVERTING;
    }
    cnk_counter_add(&shard->request->stats.waiting_parts, 1);
    cnk_list_push_back(&p->produce.fifo, &part->node);
    if (!cnk_list_linked(&p->produce.blocked_node))
        cnk_list_push_back(&shard->request->produce.blocked, &p->produce.blocked_node);
}

/* ---- transactions ----------------------------------------------------------------------------------------------- */

/* As Kafka's ReplicaManager maps them: clients of Produce know these. */
static int claim_error(const cnk_produce *op, int code) {
    switch (code) {
    case CHRONIK_ECLAIM: return op->version < 11 ? CHRONIK_ETXNSTATE : CHRONIK_ETXNABORTABLE;
    case CHRONIK_EPRODUCERFENCED: return CHRONIK_EPRODUCEREPOCH;
    case CHRONIK_ECONCURRENTTXN: return op->version < ADDS_VERSION ? CHRONIK_ENOTENOUGHREPLICAS : code;
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORLOADING:
    case CHRONIK_ECOORDINATORUNAVAILABLE: return CHRONIK_ENOTENOUGHREPLICAS;
    default: return code;
    }
}

/* The parts in the fifo came later than a claim's, except for those that have returned from a claim themselves. */
static void return_to_fifo(cnk_partition *p, cnk_produce_part *part) {
    cnk_list *fifo = &p->produce.fifo, *before = fifo;
    while (before->next != fifo && CNK_CONTAINER(before->next, cnk_produce_part, node)->step == STEP_RETURNED)
        before = before->next;
    if (before == fifo && propose(p, part) != CHRONIK_EAGAIN) return;
    part->step = STEP_RETURNED;
    cnk_counter_add(&p->shard->request->stats.waiting_parts, 1);
    cnk_list_push_front(before, &part->node);
    if (!cnk_list_linked(&p->produce.blocked_node))
        cnk_list_push_back(&p->shard->request->produce.blocked, &p->produce.blocked_node);
}

static void on_claimed(cnk_claimant *claimant, int code) {
    cnk_produce_part *part = CNK_CONTAINER(claimant, cnk_produce_part, claimant);
    cnk_shard *shard = part->route.owner;
    cnk_partition *p = cnk_shard_partition(shard, part->route.stream);
    cnk_counter_sub(&shard->request->stats.waiting_parts, 1);
    part->claimed = code == 0;
    part->step = STEP_NEW;
    if (code < 0)
        refuse(p, part, claim_error(part->op, code));
    else
        return_to_fifo(p, part);
}

/* It is behind a claim from here on, or answered. */
static void claim(cnk_partition *p, cnk_produce_part *part) {
    const cnk_batch *b = &part->batch;
    const cnk_claim what = {part->op->transactional_id, b->producer_id, b->producer_epoch,
                            part->op->version >= ADDS_VERSION};
    part->claimant.run = on_claimed;
    part->step = STEP_CLAIMING;
    cnk_counter_add(&p->shard->request->stats.waiting_parts, 1);
    const int rc = cnk_request_verify_begin(p, &what, &part->claimant);
    if (rc != 0) on_claimed(&part->claimant, rc);
}

/* A marker of the producer has come: what its batches have claimed counts no more. */
void cnk_produce_unclaim(cnk_partition *p, int64_t producer_id) {
    CNK_LIST_EACH (node, &p->produce.fifo) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, node);
        if (part->batch.producer_id == producer_id) part->claimed = false;
    }
}

/* The conditions that only the broker's own callers set. Returns 0 if the replica is to decide. */
static int check_conditions(cnk_partition *p, cnk_produce_part *part) {
    if (!part->pinned && !part->compares && !part->op->sequenced) return 0;
    if (!cnk_replica_leads(p->replica)) return CHRONIK_ENOTLEADER;
    const uint32_t term = cnk_replica_term(p->replica);
    cnk_log *log = cnk_replica_log(p->replica);
    if (part->pinned && (int32_t)term != part->leader_epoch) return CHRONIK_ENOTLEADER;
    if (part->op->sequenced && part->batch.base_sequence != 0 &&
        cnk_log_sequence_next(log, part->batch.producer_id) < 0)
        return CHRONIK_EUNKNOWNPRODUCER; /* E10 */
    if (!part->compares || cnk_log_end(log) == part->expected_end) return 0;

    /* E13: the batch's own earlier try is no conflict, nor is an end that may still be cut off. */
    cnk_log_append append;
    uint64_t index;
    int64_t offset;
    const int rc = cnk_log_check(log, &part->batch, term, -1, true, &append, &index, &offset);
    if (rc != 0) return rc == CHRONIK_EDUPLICATE ? 0 : rc;
    part->end_offset = cnk_log_end(log);
    const bool doubtful = cnk_shard_route_raise_doubt(p, &part->doubt);
    return doubtful || cnk_log_high_watermark(log) < part->end_offset ? CHRONIK_EAGAIN : CHRONIK_ECONFLICT;
}

/* From ADDS_VERSION on, each transaction has its own epoch and starts at sequence 0. A log never forgets the producer of an open
 * transaction. So a later sequence of an unknown producer means that the first records are gone, as after the topic was made again. */
static bool lacks_first_records(const cnk_partition *p, const cnk_produce_part *part) {
    return part->claimed && part->op->version >= ADDS_VERSION && part->batch.base_sequence > 0 &&
           cnk_replica_leads(p->replica) &&
           cnk_log_sequence_next(cnk_replica_log(p->replica), part->batch.producer_id) < 0;
}

/* A key without a tag expires by this time alone (K15), so a leader's clock that is ahead must not count. */
static cnk_log_key key_of(cnk_shard *shard, const cnk_produce *op, bool only_looks) {
    const bool is_name = op->key != 0 && op->key_tag == 0;
    const int64_t now_ms = is_name ? shard->broker->hooks->majority_ms(shard) : cnk_shard_wall_ms(shard);
    return (cnk_log_key){op->key, now_ms, op->key_tag, only_looks};
}

/* An earlier try that knew of more partitions has asked this one first, and may then have stored the batch elsewhere (N14). */
static bool is_placed_by_old_metadata(cnk_partition *p, const cnk_produce *op) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    if (topic && topic->partition_count > p->request->key_partitions)
        p->request->key_partitions = topic->partition_count;
    if (op->key_partitions > p->request->key_partitions) p->request->key_partitions = op->key_partitions;

    return op->key_partitions > 0 && op->key_partitions < p->request->key_partitions;
}

static int propose_keyed(cnk_partition *p, cnk_produce_part *part, int64_t stamp, cnk_replica_place *ret_place) {
    const bool is_stale = is_placed_by_old_metadata(p, part->op);
    const cnk_log_key key = key_of(p->shard, part->op, part->op->only_looks || is_stale);
    part->duplicate_count = 0;
    const int rc = cnk_replica_propose_keyed(p->replica, &part->batch, key, stamp, ret_place, &part->duplicate_count);
    if (rc == CHRONIK_ENOTFOUND && is_stale) return CHRONIK_EINVALIDPARTITIONS;

    if (rc == 0) cnk_log_key_body_set(cnk_replica_log(p->replica), key.hash, part->op->key_body);
    if (rc == CHRONIK_EDUPLICATE) part->duplicate_body = cnk_log_key_body(cnk_replica_log(p->replica), key.hash);
    if (rc == CHRONIK_EDUPLICATE) cnk_counter_add(&p->shard->request->stats.key_duplicates, 1);
    const bool may_be_stale = rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECONFLICT; /* another leader may know better */
    return may_be_stale && cnk_shard_route_raise_doubt(p, &part->doubt) ? CHRONIK_EAGAIN : rc;
}

/* For a batch that looks like a duplicate or a gap: see log/restored.h. A node's own sequences outlive a deletion (E10), and a
 * transaction with an epoch of its own must begin at 0. */
static __attribute__((noinline)) int propose_resumed(cnk_partition *p, cnk_produce_part *part, int verdict,
                                                     int64_t stamp, cnk_replica_place *ret_place) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    const bool from_zero = cnk_batch_transactional(&part->batch) && part->op->version >= ADDS_VERSION;
    if (topic == NULL || topic->restored_ms == 0 || part->op->key != 0 || part->op->sequenced || from_zero)
        return verdict;
    cnk_log_restore_point restore = {.time_ms = topic->restored_ms, .append_time = part->append_time};
    const int32_t floor = (int32_t)topic->name_floor; /* the epochs after the restore are above it */
    if (floor > 0) cnk_log_epoch_end(cnk_replica_log(p->replica), floor, &(int32_t){0}, &restore.end_offset);
    const int rc = cnk_log_producer_resume(cnk_replica_log(p->replica), &part->batch, verdict, restore);
    return rc != 0 ? rc : cnk_replica_propose_resumed(p->replica, &part->batch, stamp, part->claimed, ret_place);
}

/* A limit refuses only new batches, so that the retry of a stored one hears that it is stored. */
static bool adds_nothing(cnk_partition *p, const cnk_produce_part *part) {
    const cnk_log_key key = key_of(p->shard, part->op, true);
    cnk_log *log = cnk_replica_log(p->replica);
    cnk_log_append append;
    cnk_log_original first;
    const int seen = key.hash != 0
                         ? cnk_log_check_keyed(log, &part->batch, key, 0, -1, &append, &first)
                         : cnk_log_check(log, &part->batch, 0, -1, true, &append, &first.index, &first.base_offset);
    return seen == CHRONIK_EDUPLICATE || part->op->only_looks;
}

static __attribute__((noinline)) int check_link(cnk_partition *p, cnk_produce_part *part) {
    const char *why = NULL;
    const int rc = cnk_request_link_admit(p, part->batch.len, &why);
    if (rc == CHRONIK_ESTORAGE && adds_nothing(p, part)) return 0;
    if (why) part->error_text = why;
    return rc;
}

/* Every client's batch passes here in the form in which it is stored, whatever its protocol and its conversions (Y2). */
static __attribute__((noinline)) int check_schedule(cnk_partition *p, cnk_produce_part *part) {
    if (is_schedulers(part->op)) return 0;

    const char *why = NULL;
    const int rc = p->shard->broker->hooks->schedule_admit(p, &part->batch, &why);
    if (rc == CHRONIK_EPOLICY && adds_nothing(p, part)) return 0;
    if (why) part->error_text = why;
    return rc;
}

/* Nothing that a retry may need is forgotten to make room, so only a new producer or key can be refused. */
static __attribute__((noinline)) int check_idempotence_limit(cnk_partition *p, cnk_produce_part *part) {
    cnk_log *log = cnk_replica_log(p->replica);
    const bool has_key = part->op->key != 0;
    if (has_key ? cnk_log_takes_key(log, cnk_shard_wall_ms(p->shard))
                : cnk_log_takes_producer(log, part->batch.producer_id))
        return 0;
    if (has_key && adds_nothing(p, part)) return 0;

    part->error_text = has_key ? "The node has reached its limit of recent idempotency keys. Try again later"
                               : "The node has reached its limit of recent idempotent producers. Try again later, and "
                                 "reuse producers";
    cnk_shard_problem(p->shard, CNK_PROBLEM_IDEMPOTENCE_LIMIT, has_key ? "keys" : "producers",
                      "new %s are refused, since those that may still retry have reached the limit",
                      has_key ? "idempotency keys" : "idempotent producers");
    return has_key ? CHRONIK_EBUSY : CHRONIK_EPOLICY;
}

/* A recovery may have lost machines of this name, or their deletions. Each recovery lets the producer ids leap. */
static int64_t gaps_of_recoveries(const cnk_shard *shard) {
    enum { GAPS_EACH = 32, REPAIRS_PER_RESTORE = 8 };
    const int64_t next =
        cnk_meta_producer_next(shard->image->next_producer_id, cnk_shard_producer_floor(shard->broker));
    const int64_t restores = next >> CNK_BACKUP_PRODUCER_BITS;
    const int64_t repairs = next % CNK_META_PRODUCER_MARK / CNK_META_PRODUCER_LEAP;
    return (restores * REPAIRS_PER_RESTORE + repairs) * GAPS_EACH;
}

/* A member whose state is from an earlier machine of this name then stands within a gap, and is refused. */
static __attribute__((noinline)) int skip_retired_offsets(cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    const int64_t gaps = topic ? cnk_meta_machine_gaps(p->shard->image, topic) + gaps_of_recoveries(p->shard) : 0;
    const int64_t first = gaps * CNK_OFFSET_GAP;

    int rc = 0;
    for (int64_t end; rc == 0 && (end = cnk_log_end(cnk_replica_log(p->replica))) < first;) {
        uint8_t bytes[CNK_BATCH_HEADER_BYTES];
        cnk_batch filler;
        cnk_log_filler(end, CNK_OFFSET_GAP, bytes, &filler);
        rc = cnk_replica_propose_copy(p->replica, &filler, 0);
    }
    return rc;
}

/* EAGAIN: it is still the caller's; else it waits for its commit or for a claim, or is answered. */
static int propose(cnk_partition *p, cnk_produce_part *part) {
    cnk_replica_place place = {0, -1, -1};
    if (cnk_shard_peers_withholds(p)) return CHRONIK_EAGAIN;
    if (cnk_batch_transactional(&part->batch)) {
        part->claimant.run = on_claimed;
        if (!part->claimed &&
            cnk_request_verify_join(p, part->batch.producer_id, part->batch.producer_epoch, &part->claimant)) {
            cnk_list_remove(&part->node);
            part->step = STEP_CLAIMING;
            cnk_counter_add(&p->shard->request->stats.waiting_parts, 1);
            return 0;
        }
    }
    int64_t stamp = part->append_time ? cnk_shard_wall_ms(p->shard) : -1;
    if (part->batch.latest < 0) part->batch.latest = cnk_shard_wall_ms(p->shard); /* it expires like others */
    int rc = 0;
    if (part->op->version == CNK_PRODUCE_VERSION_INTERNAL)
        rc = check_conditions(p, part);
    else if (lacks_first_records(p, part))
        rc = CHRONIK_EOUTOFORDER;
    if (rc == 0 && p->link) rc = check_link(p, part);
    if (rc == 0 && p->schedules) rc = check_schedule(p, part);
    if (rc == 0 && p->has_commands) rc = skip_retired_offsets(p);
    if (rc == 0 && cnk_log_is_at_idempotence_limit(cnk_replica_log(p->replica))) rc = check_idempotence_limit(p, part);
    if (rc == 0)
        rc = part->op->key != 0 ? propose_keyed(p, part, stamp, &place)
                                : cnk_replica_propose_batch(p->replica, &part->batch, stamp, part->claimed, &place);
    if (rc == CHRONIK_EDUPLICATE || rc == CHRONIK_EOUTOFORDER || rc == CHRONIK_EUNKNOWNPRODUCER)
        rc = propose_resumed(p, part, rc, stamp, &place);
    if (rc == CHRONIK_EAGAIN) return rc;
    if (rc != 0 && !whole(part)) rc = CHRONIK_ECORRUPTMESSAGE;
    if (rc == CHRONIK_EOUTOFORDER) rc = cnk_log_refusal(cnk_replica_log(p->replica), &part->batch);
    if ((rc == CHRONIK_EOUTOFORDER || rc == CHRONIK_EUNKNOWNPRODUCER) && cnk_shard_route_raise_doubt(p, &part->doubt))
        return CHRONIK_EAGAIN; /* another leader may have what is missing here */
    cnk_list_remove(&part->node);
    if (rc == CHRONIK_ECLAIM) {
        claim(p, part);
        return 0;
    }
    if (rc != 0 && rc != CHRONIK_EDUPLICATE) {
        refuse(p, part, rc);
        return 0;
    }
    cnk_convert_free(part); /* it may wait long for its commit */
    if (rc == 0) {
        cnk_counter_add(&p->leader->messages_in, (uint64_t)part->batch.count);
        cnk_counter_add(&p->leader->bytes_in, part->batch.len);
    }
    part->index = place.index ? place.index : cnk_replica_commit_index(p->replica); /* 0: an old duplicate */
    part->base_offset = place.base_offset;
    part->log_append_time_ms = place.append_time_ms;
    if (part->op->acks == 0 || (part->index <= cnk_replica_commit_index(p->replica) && replicated(p, part) == 0)) {
        part->log_start_offset = cnk_log_start(cnk_replica_log(p->replica));
        answer(p->shard, part, 0);
    } else {
        wait_for_commit(p, part);
    }
    return 0;
}

/* Nothing may be concluded from a damaged batch but that it is one: neither that it is a duplicate, nor what its producer has
 * sent. */
static bool whole(cnk_produce_part *part) {
    cnk_batch_fault fault;
    if (cnk_batch_check_crc(&part->batch, &fault) == 0) return true;
    part->error_text = fault.text;
    return false;
}

static void remember_refused(cnk_partition *p, const cnk_produce_part *part, int code) {
    if (part->batch.producer_id >= 0 && cnk_batch_crc_valid(&part->batch))
        cnk_log_refused(cnk_replica_log(p->replica), &part->batch, retriable(code) ? code : 0);
}

static bool is_local(const cnk_produce_part *part) {
    return part->op->version == CNK_PRODUCE_VERSION_INTERNAL && !part->op->forwarded;
}

static void refuse(cnk_partition *p, cnk_produce_part *part, int rc) {
    if (rc == CHRONIK_ENOSPC && is_local(part)) part->error_text = "The disk is full. Free some space, and try again";
    rc = cnk_shard_route_error(rc);
    if (rc == CHRONIK_ENOTLEADER) part->route.leader = cnk_shard_route_leader(p);
    if (retriable(rc)) remember_refused(p, part, rc);
    answer(p->shard, part, rc);
}

int cnk_produce_open_outcome(const cnk_produce_part *part) {
    return part->op->certain ? CHRONIK_ESTORAGE : CHRONIK_ETIMEDOUT;
}

/* 0: the entry is not in the WAL. */
static uint32_t term_at(const cnk_partition *p, uint64_t index) {
    cnk_wal_place place;
    return cnk_wal_find_index(cnk_replica_stream(p->replica), index, &place) == 0 ? place.entry.term : 0;
}

/* Index and term identify an entry. Terms never fall, so an entry cannot follow a committed one of a later term. */
static void decide_cut(cnk_partition *p, uint64_t commit_index, int64_t log_start) {
    CNK_LIST_EACH (node, &p->produce.cut) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, node);
        const bool reached = part->index <= commit_index;
        const uint32_t term = term_at(p, reached ? part->index : commit_index);
        if (!reached && term <= part->term) continue;
        const int rc = term == part->term ? replicated(p, part)
                       : term == 0        ? cnk_produce_open_outcome(part)
                                          : CHRONIK_ENOTLEADER;
        if (rc == CHRONIK_EAGAIN) continue;
        cnk_list_remove(node);
        if (term == part->term) part->log_start_offset = log_start;
        answer(p->shard, part, rc);
    }
}

/* By index; nearly always the last. A duplicate of a batch in flight may belong further ahead. */
static void wait_for_commit(cnk_partition *p, cnk_produce_part *part) {
    cnk_list *before = p->produce.waiting.prev;
    while (before != &p->produce.waiting && CNK_CONTAINER(before, cnk_produce_part, node)->index > part->index)
        before = before->prev;
    part->step = STEP_WAITING;
    part->may_be_stored = true;
    if (is_local(part)) part->term = term_at(p, part->index);
    cnk_list_push_front(before, &part->node);
    if (part->op->taken == NULL) return;
    part->taken_post.run = run_taken;
    cnk_shard_post(p->shard, part->op->shard, &part->taken_post);
}

/* For a committed part: its answer, or EAGAIN while it waits for min.insync.replicas. A `certain` caller takes an error for "not stored". */
static int replicated(const cnk_partition *p, const cnk_produce_part *part) {
    const int rc = part->op->acks == -1 ? cnk_shard_isr_reached(p, part->min_insync, part->index) : 0;
    if (part->op->certain && rc != CHRONIK_EAGAIN) return 0;
    return rc == CHRONIK_ENOTLEADER && is_local(part) ? CHRONIK_ETIMEDOUT : rc;
}

void cnk_produce_committed(cnk_partition *p, uint64_t commit_index) {
    if (cnk_list_empty(&p->produce.waiting) && cnk_list_empty(&p->produce.cut)) return;
    int64_t log_start = cnk_log_start(cnk_replica_log(p->replica));
    decide_cut(p, commit_index, log_start);
    CNK_LIST_EACH (node, &p->produce.waiting) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, node);
        const bool early = part->index > commit_index;
        if (early && !cnk_shard_early_ack_allowed(p, part->index)) break;
        const int rc = replicated(p, part);
        if (rc == CHRONIK_EAGAIN) continue;
        if (early) cnk_shard_early_ack_given(p, part->index);
        cnk_list_remove(&part->node);
        part->log_start_offset = log_start;
        answer(p->shard, part, rc);
    }
}

/* The entries are gone with their leader: a Kafka client asks again, elsewhere. */
void cnk_produce_truncated(cnk_partition *p, uint64_t last_index_kept) {
    while (!cnk_list_empty(&p->produce.waiting)) {
        cnk_produce_part *part = CNK_CONTAINER(p->produce.waiting.prev, cnk_produce_part, node);
        if (part->index <= last_index_kept) break;
        cnk_list_remove(&part->node);
        cnk_log_refused(cnk_replica_log(p->replica), &part->batch, CHRONIK_ENOTLEADER);
        if (is_local(part))
            cnk_list_push_front(&p->produce.cut, &part->node);
        else
            answer(p->shard, part, CHRONIK_ENOTLEADER);
    }
}

void cnk_produce_retry(cnk_partition *p) {
    while (!cnk_list_empty(&p->produce.fifo)) {
        cnk_produce_part *part = CNK_CONTAINER(p->produce.fifo.next, cnk_produce_part, node);
        if (part->step == STEP_CONVERTING || propose(p, part) == CHRONIK_EAGAIN) return;
        cnk_counter_sub(&p->shard->request->stats.waiting_parts, 1);
    }
    cnk_list_remove(&p->produce.blocked_node);
}

void cnk_produce_writable(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->request->produce.blocked)
        cnk_produce_retry(CNK_CONTAINER(node, cnk_partition, produce.blocked_node));
}

void cnk_produce_converted(cnk_shard *owner, cnk_produce_part *part, int error) {
    cnk_partition *p = cnk_shard_partition(owner, part->route.stream);
    if (part->step == STEP_ORPHAN) {
        answer(owner, part, part->error);
        return;
    }
    CNK_ASSERT(part->step == STEP_CONVERTING && p != NULL);
    part->step = STEP_FIFO;
    if (part->old_set && error == 0)
        cnk_counter_add(&owner->request->stats.produce_records, (uint64_t)part->batch.count);
    if (error != 0) {
        cnk_list_remove(&part->node);
        cnk_counter_sub(&owner->request->stats.waiting_parts, 1);
        refuse(p, part, error);
    }
    cnk_produce_retry(p);
}

/* A replica that leaves this node does not take the batch with it: the others may commit it. */
static void end_appended(cnk_partition *p, cnk_list *parts, int code) {
    for (cnk_list *node; (node = cnk_list_pop_front(parts)) != NULL;) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, node);
        answer(p->shard, part, code == CHRONIK_ENOTLEADER && is_local(part) ? cnk_produce_open_outcome(part) : code);
    }
}

void cnk_produce_refuse_waiting(cnk_partition *p, int code) {
    for (cnk_list *node; (node = cnk_list_pop_front(&p->produce.fifo)) != NULL;)
        give_up_part(p->shard, CNK_CONTAINER(node, cnk_produce_part, node), code);
    cnk_list_remove(&p->produce.blocked_node);
}

void cnk_produce_gone(cnk_partition *p, int code) {
    cnk_produce_refuse_waiting(p, code);
    end_appended(p, &p->produce.cut, code);
    end_appended(p, &p->produce.waiting, code);
}

void cnk_produce_abandon(cnk_partition *p) {
    CNK_LIST_EACH (node, &p->produce.waiting) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, node);
        if (part->op->certain) continue; /* its caller waits for the truth */
        cnk_list_remove(node);
        answer(p->shard, part, CHRONIK_ESTORAGE);
    }
}

/* A part that has just left the fifo. */
static void give_up_part(cnk_shard *owner, cnk_produce_part *part, int code) {
    cnk_counter_sub(&owner->request->stats.waiting_parts, 1);
    if (part->step == STEP_CONVERTING && !cnk_convert_cancel(part)) {
        part->step = STEP_ORPHAN;
        part->error = code;
        return;
    }
    answer(owner, part, code);
}

static void run_cancel(chronik_post *post) {
    cnk_produce_part *part = CNK_CONTAINER(post, cnk_produce_part, cancel_post);
    cnk_shard *shard = part->route.owner;
    if (part->step == STEP_CLAIMING) {
        cnk_list_remove(&part->claimant.node);
        cnk_counter_sub(&shard->request->stats.waiting_parts, 1);
        remember_refused(cnk_shard_partition(shard, part->route.stream), part, part->op->stop_code);
        answer(shard, part, part->op->stop_code);
    } else if (part->step == STEP_FIFO || part->step == STEP_CONVERTING || part->step == STEP_RETURNED) {
        cnk_partition *p = cnk_shard_partition(shard, part->route.stream);
        cnk_list_remove(&part->node);
        remember_refused(p, part, part->op->stop_code);
        give_up_part(shard, part, part->op->stop_code);
        cnk_produce_retry(p); /* those behind it */
    } else if (part->step == STEP_WAITING && !(part->op->certain && part->op->stop_code == CHRONIK_ETIMEDOUT)) {
        cnk_list_remove(&part->node);
        answer(shard, part, part->op->stop_code);
    }
    part->cancel_post.run = run_cancel_home;
    cnk_shard_post(shard, part->op->shard, &part->cancel_post);
}

static void answer(cnk_shard *owner, cnk_produce_part *part, int error) {
    CNK_ASSERT(part->step != STEP_ANSWERED);
    cnk_convert_free(part);
    part->step = STEP_ANSWERED;
    part->error = error;
    if (error != 0) part->base_offset = part->log_append_time_ms = -1;
    part->post.run = run_at_home;
    cnk_shard_post(owner, part->op->shard, &part->post);
}

/* Codes after which an idempotent client sends the same sequence again. */
static bool retriable(int error) {
    return error == CHRONIK_EAGAIN || error == CHRONIK_ETIMEDOUT || error == CHRONIK_ESTORAGE ||
           error == CHRONIK_ENOTENOUGHREPLICAS || error == CHRONIK_ENOTLEADER || error == CHRONIK_ENOMEM ||
           error == CHRONIK_ESHUTDOWN || error == CHRONIK_ECONCURRENTTXN;
}
