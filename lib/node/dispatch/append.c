/* See append.h.
 *
 *     find the topic ─► check and place the records ─► a round: the next batch of each partition ─► … ─► the next step
 *        └─ check the records against the defaults, and create it
 *
 * Each round derives its own key from the idempotency key. A partition that knows the key tells how many records it has
 * stored, and the batch takes that border. So a repeated request stores only the missing records, whatever their sizes are
 * now. A request that would be refused now, or placed elsewhere, first recalls what its key has stored (N14).
 * The duplicates of a round or a recall are compared with the stored records before the append goes on. */
#include "node/dispatch/append.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/core/broker.h"
#include "broker/service/metadata.h"
#include "node/dispatch/duplicates.h"
#include "node/dispatch/recall.h"
#include "node/dispatch/record_json.h"
#include "node/client/call_keyed.h"
#include "node/client/client.h"
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/codec/codec.h"
#include "replication/meta/promotion.h"
#include "replication/meta/features.h"
#include "replication/meta/index_topic.h"
#include "replication/meta/schedule_topic.h"
#include "storage/record/key_hash.h"

enum {
    BATCH_BYTES_MAX = 1000000, /* unless it has a single record. It is below the default of max.message.bytes */
    RECORD_SLACK_BYTES = 14,   /* for the deltas of timestamp and offset, which a record has behind a batch's first */
    FEATURE_PAUSE_MS = 10,
    LEADER_PAUSE_MS = 100,
    COMPARE_MS = 5000, /* for the duplicates of one round */
    WHY_BYTES = 600
};
#define NO_RECORD CNK_API_NO_RECORD
#define NO_MEMORY "the node is out of memory; try again"
#define INTERNAL_TOPIC "only the broker writes to this topic"
#define NOT_SENT "these records were not sent, since earlier ones of their partition have failed"
#define OTHER_REQUEST "this idempotency key has stored another number of records. Give each new request a new key"
#define OTHER_BODY                                                                                                     \
    "this idempotency key has stored different records, so these are not stored. Give each new request a new key"
#define OLD_METADATA "the topic has got more partitions, and this node has not heard of them yet; try again"
#define NOT_COMPARED                                                                                                   \
    "this idempotency key has stored records that cannot be compared with these: they are deleted or unreadable, or "  \
    "a schema may have changed. If this request is no retry, send it with a new key"
#define OTHER_OR_MOVED                                                                                                 \
    "this idempotency key has stored other records. A new request needs a new key. If this is a repeat, a new key "    \
    "schema or more partitions have moved its records: see what is missing, since a new key would store all again"

typedef struct batch {
    cnk_api_outcome outcome;
    struct batch *later; /* of the same partition */
    size_t bytes;        /* at most */
} batch;

/* A partition that gets records. */
typedef struct lane {
    batch *due, *last;   /* `due` is sent next; NULL: the partition is done, or has failed */
    const batch *stored; /* in the last round; NULL: none yet */
    uint32_t last_record;
    cnk_writer data;
} lane;

static const char node_is_busy[] = "too many records wait at this node; try again";

typedef struct append_run {
    cnk_service_step *next;
    uint64_t deadline_ns;
    uint64_t key, round;
    uint16_t tag;                /* of the key */
    uint32_t body;               /* the hash of the request's body, which leaders remember with the key */
    int32_t partitions;          /* of the topic, if they have chosen where a record with a key goes; else 0 */
    bool is_spread;              /* some record's key chooses its partition */
    uint32_t key_partitions;     /* keys choose among so many */
    int64_t stamp_ms;            /* the timestamp of records that came without one */
    cnk_api_outcome *duplicates; /* that wait for their comparison */
    cnk_api_recall recall;
    int misfit; /* the error that awaits the request, unless its key has stored it */
    const char *misfit_why;
    uint64_t reserved; /* in cnk_api.append_bytes */
    cnk_holder holder;
    bool asked; /* the leader of the metadata has told whether the topic exists */
    bool stopped;
    lane *lanes; /* by partition; there are fewer with each round */
    size_t lane_count;
    cnk_produce produce;
    cnk_ensure_topic create;
    cnk_topic_setting target; /* of `topic` */
    cnk_list_offsets list;
    cnk_list_offsets_part end;
} append_run;

static void find_topic(cnk_service_task *task);
static void send_round(cnk_service_task *task);

static uint64_t now_ns(const cnk_api_call *call) {
    const chronik_loop *loop = cnk_shard_loop(call->task.shard);
    return loop->ops->now_ns(loop->self);
}

static int64_t wall_ms(const cnk_api_call *call) {
    const chronik_loop *loop = cnk_shard_loop(call->task.shard);
    return loop->ops->wall_ms(loop->self);
}

/* Returns 0 if no further operation may begin. */
static int32_t left_ms(const cnk_api_call *call) {
    const append_run *run = call->append->run;
    const uint64_t now = now_ns(call);
    return run->stopped || now >= run->deadline_ns ? 0 : (int32_t)((run->deadline_ns - now) / 1000000);
}

static const char *sentence(cnk_api_call *call, const char *format, ...) CHRONIK_PRINTF(2, 3);
static const char *sentence(cnk_api_call *call, const char *format, ...) {
    char text[WHY_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    char *copy = cnk_arena_alloc(&call->arena, strlen(text) + 1);
    return copy ? memcpy(copy, text, strlen(text) + 1) : "the node has no memory to say why";
}

static void set_error(cnk_api_outcome *o, int error, const char *why) {
    o->state = CNK_API_NOT_STORED;
    o->error = error;
    /* Any other EBUSY is the user's share or quota. */
    o->status = error == CHRONIK_EBUSY && why != node_is_busy ? 429 : cnk_api_status_of(error);
    o->why = why;
    o->offset = -1;
}

/* ---- the end -------------------------------------------------------------------------------------------------------- */

static void finish(cnk_api_call *call, cnk_service_step *next) {
    cnk_api_append *a = call->append;
    for (const cnk_api_outcome *o = a->outcomes; o; o = o->next) {
        int64_t offset = o->offset;
        for (uint32_t i = o->first; a->records && i != NO_RECORD; i = a->records[i].next) {
            a->records[i].outcome = o;
            a->records[i].offset = o->error ? -1 : offset++;
        }
        if (o->error && (!a->worst || (o->state == CNK_API_UNKNOWN && a->worst->state != o->state))) a->worst = o;
    }
    if (a->run) cnk_holdings_add(&call->rest->append_bytes, a->run->holder, -(int64_t)a->run->reserved);
    call->append = NULL;
    cnk_service_task_begin(&call->task, NULL, next);
    cnk_service_task_end(&call->task, 0, NULL);
}

static void refuse_all(cnk_api_append *a, int error, const char *why) {
    a->refusal = (cnk_api_outcome){.partition = -1, .count = (uint32_t)a->count};
    set_error(&a->refusal, error, why);
    a->outcomes = &a->refusal;
    for (size_t i = 0; a->records && i < a->count; i++)
        a->records[i].next = i + 1 < a->count ? (uint32_t)i + 1 : NO_RECORD;
}

/* Ends the append before any batch was sent. */
static void fail(cnk_api_call *call, int error, const char *why) {
    refuse_all(call->append, error, why);
    finish(call, call->append->run->next);
}

void cnk_api_append_cancel(cnk_api_call *call) {
    if (!call->append || atomic_load(&call->rt->state) == CNK_RUNTIME_READY) return;
    call->append->run->stopped = true;
    call->append->run->recall.deadline_ns = 0;
    cnk_service_task_cancel(&call->task);
}

/* ---- duplicates ----------------------------------------------------------------------------------------------------- */

static void add_duplicate(append_run *run, cnk_api_outcome *o) {
    o->next_duplicate = run->duplicates;
    run->duplicates = o;
}

/* Half of the remaining time stays for the batches that are missing. */
static void compare_duplicates(cnk_api_call *call, cnk_service_step *next) {
    const append_run *run = call->append->run;
    const int32_t ms = left_ms(call) / 2;
    const int64_t stamp_ms = call->append->relative_stamp_ms ? call->append->relative_stamp_ms : run->stamp_ms;
    cnk_api_duplicates_compare(call, run->duplicates, stamp_ms, ms < COMPARE_MS ? ms : COMPARE_MS, next);
}

static void report_differences(cnk_api_call *call) {
    cnk_api_append *a = call->append;
    const bool is_strict = cnk_conf_bool(call->rt->conf, CNK_CONF_HTTP_IDEMPOTENCY_STRICT);
    for (cnk_api_outcome *o = a->run->duplicates; o; o = o->next_duplicate) {
        if (o->match == CNK_API_NOT_COMPARED && o->body)
            o->match = o->body == a->run->body ? CNK_API_SAME : CNK_API_DIFFERENT;

        if (o->match == CNK_API_DIFFERENT && is_strict) {
            o->duplicate = false;
            set_error(o, CHRONIK_EPROTO, OTHER_BODY);
        } else if (o->match == CNK_API_DIFFERENT) {
            a->warning = OTHER_BODY;
        } else if (o->match == CNK_API_NOT_COMPARED && !a->warning) {
            a->warning = NOT_COMPARED;
        }
    }
    a->run->duplicates = NULL;
}

/* ---- rounds --------------------------------------------------------------------------------------------------------- */

static void fail_lane(lane *l, int error, const char *why) {
    set_error(&l->due->outcome, error, why);
    for (batch *b = l->due->later; b; b = b->later) set_error(&b->outcome, error, NOT_SENT);
    l->due = NULL;
}

static void fail_lanes(cnk_api_call *call, int error, const char *why) {
    append_run *run = call->append->run;
    for (lane *l = run->lanes; l < run->lanes + run->lane_count; l++) {
        cnk_writer_free(&l->data);
        fail_lane(l, error, why);
    }
    finish(call, run->next);
}

/* request/op_produce.h names these errors. */
static bool leaves_open(const cnk_produce_part *part) {
    return part->may_be_stored && (part->error == CHRONIK_ESTORAGE || part->error == CHRONIK_ESHUTDOWN ||
                                   part->error == CHRONIK_ECANCELED || part->error == CHRONIK_ETIMEDOUT);
}

static const char *advice_for_repeat(const cnk_api_append *a) {
    if (a->keyless) return "Send them again, unless a second copy is worse than a loss";
    return a->idempotency_key.p
               ? "Repeat the request with the same idempotency key"
               : "A repeated request may store them twice, unless both have the header Idempotency-Key";
}

static const char *why_failed(cnk_api_call *call, const cnk_produce_part *part) {
    char why[CNK_FORWARD_WHY_BYTES];
    const int error = part->error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : part->error;
    const bool of_leader = error == CHRONIK_ELEADERUNAVAILABLE || error == CHRONIK_ENOTLEADER;
    const char *text = of_leader          ? cnk_broker_forward_why(error, part->route.leader.id, why)
                       : part->error_text ? part->error_text
                       : error == CHRONIK_ESTORAGE
                           ? "a disk of the partition is full, too slow or failing; see 'chronik-ctl check'"
                           : chronik_strerror(error);
    if (!leaves_open(part)) return sentence(call, "%s", text);
    return sentence(call, "the records may be stored or not (%s). %s", text, advice_for_repeat(call->append));
}

/* The key's tag differs, or its batch has more records than this request has left. */
static void fail_other_request(const append_run *run, lane *l) {
    batch *first = l->due;
    fail_lane(l, CHRONIK_ECONFLICT, run->is_spread ? OTHER_OR_MOVED : OTHER_REQUEST);
    for (batch *b = first; b && run->is_spread; b = b->later) b->outcome.state = CNK_API_UNKNOWN;
}

/* Leaves `count` records in the batch, and puts the others into a new one behind it. */
static int split(cnk_api_call *call, batch *b, uint32_t count) {
    cnk_api_record *records = call->append->records;
    batch *rest = cnk_api_array(call, 1, sizeof *rest);
    uint32_t last = b->outcome.first;
    if (!rest) return CHRONIK_ENOMEM;
    for (uint32_t i = 1; i < count; i++) last = records[last].next;
    *rest = *b;
    rest->outcome.first = records[last].next;
    rest->outcome.count -= count;
    records[last].next = NO_RECORD;
    b->outcome.count = count;
    b->outcome.next = &rest->outcome;
    b->later = rest;
    return 0;
}

/* Gives the batch the first `count` of its lane's remaining records. ECONFLICT: there are fewer. ENOMEM. */
static int move_border(cnk_api_call *call, batch *b, uint32_t count) {
    cnk_api_record *records = call->append->records;
    batch *end = b;
    uint32_t before = 0;
    for (; end && before + end->outcome.count < count; end = end->later) before += end->outcome.count;
    if (!end) return CHRONIK_ECONFLICT;
    if (before + end->outcome.count > count && split(call, end, count - before)) return CHRONIK_ENOMEM;
    for (const batch *from = b; from != end; from = from->later) {
        uint32_t last = from->outcome.first;
        while (records[last].next != NO_RECORD) last = records[last].next;
        records[last].next = from->later->outcome.first;
    }
    b->outcome.count = count;
    b->outcome.next = end->outcome.next;
    b->later = end->later;
    return 0;
}

/* Gives each faulty record of the due batch an outcome of its own. The batch keeps the others, perhaps none. */
static int take_out_faults(cnk_api_call *call, batch *b, const cnk_produce_part *part) {
    cnk_api_append *a = call->append;
    cnk_api_outcome *refused = cnk_api_array(call, part->fault_count, sizeof *refused);
    uint32_t *link = &b->outcome.first, taken = 0;
    if (!refused) return CHRONIK_ENOMEM;
    for (int32_t at = 0; *link != NO_RECORD && taken < part->fault_count; at++) {
        const uint32_t i = *link;
        if (part->faults[taken].record != at) {
            link = &a->records[i].next;
            continue;
        }
        *link = a->records[i].next;
        a->records[i].next = NO_RECORD;
        refused[taken] = (cnk_api_outcome){.partition = -1, .count = 1, .first = i, .next = a->outcomes};
        set_error(&refused[taken], part->error, sentence(call, "%s", part->faults[taken].text));
        a->outcomes = &refused[taken++];
        b->outcome.count--;
    }
    return taken > 0 ? 0 : CHRONIK_EPROTO;
}

/* The sentence counts the records of the request, not those of the batch. */
static void fail_by_first_fault(cnk_api_call *call, lane *l, const cnk_produce_part *part) {
    const cnk_api_record *records = call->append->records;
    uint32_t i = l->due->outcome.first;
    for (int32_t at = 0; at < part->faults[0].record && records[i].next != NO_RECORD; at++) i = records[i].next;
    fail_lane(l, part->error,
              sentence(call, "record %u, counted from 0, is refused: %s", (unsigned)i, part->faults[0].text));
}

/* The leader has refused some records. An idempotency key stands for whole batches, so it cannot store the others alone. */
static void take_faults(cnk_api_call *call, lane *l, const cnk_produce_part *part) {
    cnk_api_outcome *o = &l->due->outcome;
    if (!call->append->each_alone || take_out_faults(call, l->due, part) != 0) {
        fail_by_first_fault(call, l, part);
    } else if (o->count == 0) {
        set_error(o, part->error, "all records are refused");
        l->due = l->due->later;
    } else if (call->append->run->key) {
        fail_lane(l, CHRONIK_EAGAIN, "other records of the request are refused; send these with a new idempotency key");
    }
}

static void take_part(cnk_api_call *call, lane *l, const cnk_produce_part *part) {
    cnk_api_outcome *o = &l->due->outcome;
    const bool is_known = !part->error && part->duplicate_count > 0;
    const int error = is_known ? move_border(call, l->due, (uint32_t)part->duplicate_count) : part->error;
    if (error == CHRONIK_ECONFLICT) {
        fail_other_request(call->append->run, l);
    } else if (error == CHRONIK_EINVALIDPARTITIONS && call->append->run->partitions) {
        fail_lane(l, CHRONIK_EAGAIN, OLD_METADATA);
    } else if (part->error && part->fault_count > 0) {
        take_faults(call, l, part);
    } else if (error) {
        fail_lane(l, error, is_known ? NO_MEMORY : why_failed(call, part));
        if (!is_known && !leaves_open(part)) return;
        o->state = CNK_API_UNKNOWN;
        o->status = 504;
    } else {
        o->duplicate = is_known;
        o->body = part->duplicate_body;
        o->state = CNK_API_STORED;
        o->status = 200;
        o->offset = part->base_offset;
        if (is_known) add_duplicate(call->append->run, o);
        l->stored = l->due;
        l->due = l->due->later;
    }
}

static void end_round(cnk_api_call *call) {
    append_run *run = call->append->run;
    size_t open = 0;
    for (size_t i = 0; i < run->lane_count; i++)
        if (run->lanes[i].due) run->lanes[open++] = run->lanes[i];
    run->lane_count = open;
    run->round++;

    if (open > 0)
        send_round(&call->task);
    else
        finish(call, run->next);
}

static void on_round_compared(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    const append_run *run = call->append->run;
    report_differences(call);

    for (lane *l = run->lanes; l < run->lanes + run->lane_count; l++)
        if (l->due && l->stored && l->stored->outcome.error) fail_lane(l, l->stored->outcome.error, NOT_SENT);
    end_round(call);
}

static void on_produced(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    append_run *run = call->append->run;
    if (task->refused && task->error == CHRONIK_EAGAIN && left_ms(call) > FEATURE_PAUSE_MS) {
        cnk_service_sleep(task, FEATURE_PAUSE_MS, send_round);
        return;
    }
    if (task->refused) {
        fail_lanes(call, task->error, chronik_strerror(task->error));
        return;
    }
    for (size_t i = 0; i < run->lane_count; i++) {
        cnk_writer_free(&run->lanes[i].data);
        take_part(call, &run->lanes[i], &run->produce.parts[i]);
        cnk_free(run->produce.parts[i].faults);
    }

    if (run->duplicates)
        compare_duplicates(call, on_round_compared);
    else
        end_round(call);
}

static int build(const cnk_api_append *a, lane *l) {
    cnk_batch_builder builder;
    int rc = 0;
    cnk_writer_free(&l->data);
    cnk_writer_growing(&l->data, 0);
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&builder, -1, -1, -1);
    cnk_batch_builder_expect(&builder, 0, l->due->bytes);
    for (uint32_t i = l->due->outcome.first; i != NO_RECORD && !rc; i = a->records[i].next)
        rc = cnk_batch_builder_add(&builder, &a->records[i].spec);
    if (!rc) rc = cnk_batch_builder_finish(&builder, &l->data);
    cnk_batch_builder_free(&builder);
    return rc;
}

static void send_round(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    const cnk_api_append *a = call->append;
    append_run *run = a->run;
    const int32_t ms = left_ms(call);
    if (ms == 0) {
        fail_lanes(call, CHRONIK_EAGAIN, "these records were not sent, since the time was over; try again");
        return;
    }
    run->produce = (cnk_produce){.context = cnk_api_context(call, ms),
                                 .acks = -1,
                                 .timeout_ms = ms,
                                 .version = CNK_PRODUCE_VERSION_INTERNAL,
                                 .key_tag = run->tag,
                                 .key_body = run->body,
                                 .key_partitions = run->partitions,
                                 .list_faults = true,
                                 .joinable = !run->key,
                                 .parts = run->produce.parts,
                                 .part_count = run->lane_count};
    int rc = cnk_api_key_of_round(run->key, run->round, &run->produce.key);
    for (size_t i = 0; i < run->lane_count && !rc; i++) {
        lane *l = &run->lanes[i];
        rc = build(a, l);
        run->produce.parts[i] =
            (cnk_produce_part){.route = {.topic = cnk_text_of(a->topic), .partition = l->due->outcome.partition},
                               .data = l->data.data,
                               .len = (uint32_t)l->data.len};
    }
    if (rc)
        fail_lanes(call, CHRONIK_ENOMEM, NO_MEMORY);
    else
        cnk_service_produce(task, &run->produce, on_produced);
}

/* ---- placing the records -------------------------------------------------------------------------------------------- */

static size_t slice_bytes(const void *p, size_t len) { return p ? cnk_varint_size((int64_t)len) + len : 1; }

size_t cnk_api_record_bytes(const cnk_record_spec *r) {
    size_t bytes = 3 + slice_bytes(r->key, r->key_len) + slice_bytes(r->value, r->value_len) +
                   cnk_varint_size((int64_t)r->header_count);
    for (const cnk_record_header *h = r->headers; r->header_count && h < r->headers + r->header_count; h++)
        bytes += slice_bytes(h->key, (size_t)h->key_len) + slice_bytes(h->value, (size_t)h->value_len);
    return cnk_varint_size((int64_t)bytes) + bytes;
}

/* Finds what the log would refuse, so that the record does not take its batch with it. Returns 0 if there is nothing. */
static int check_record(cnk_api_call *call, const cnk_meta_topic *topic, const cnk_api_record *r, int64_t now_ms,
                        const char **ret_why) {
    const cnk_topic_settings *s = &topic->settings;
    const size_t bytes = CNK_BATCH_HEADER_BYTES + cnk_api_record_bytes(&r->spec);
    const int64_t ahead_ms = r->spec.timestamp < 0 ? 0 : r->spec.timestamp - now_ms;
    if (r->partition >= topic->partition_count) {
        *ret_why = sentence(call, "the topic has no partition %d; its last is %d", (int)r->partition,
                            (int)topic->partition_count - 1);
        return CHRONIK_EINVALIDPARTITIONS;
    }
    if (bytes > s->max_message_bytes) {
        *ret_why = sentence(call, "the record needs %zu bytes, and the topic's max.message.bytes is %u", bytes,
                            (unsigned)s->max_message_bytes);
        return CHRONIK_EMESSAGETOOLARGE;
    }
    *ret_why = "the topic is compacted, so each record needs a key";
    if (s->compact && !r->spec.key) return CHRONIK_EINVALIDRECORD;
    *ret_why = "the timestamp must be in milliseconds, and within the topic's message.timestamp.before.max.ms and "
               "message.timestamp.after.max.ms";
    if (!s->append_time && (ahead_ms > s->timestamp_after_max_ms || -ahead_ms > s->timestamp_before_max_ms)) {
        cnk_shard_problem_timestamp(call->caller.shard, topic);
        return CHRONIK_EINVALIDTIMESTAMP;
    }
    *ret_why = CNK_EXPIRED_REFUSAL;
    return cnk_meta_is_expired(s, r->spec.timestamp, now_ms) ? CHRONIK_EINVALIDTIMESTAMP : 0;
}

static int32_t partition_of(const append_run *run, const cnk_api_record *r, uint64_t turn, size_t partition_count) {
    const uint64_t choice = r->partition >= 0 ? (uint64_t)r->partition
                            : r->spec.key     ? cnk_record_key_hash(r->spec.key, r->spec.key_len) % run->key_partitions
                                              : turn;
    return (int32_t)(choice % partition_count);
}

static int add_to_lane(cnk_api_call *call, lane *l, int32_t partition, uint32_t index, size_t batch_bytes_max) {
    cnk_api_record *records = call->append->records;
    const size_t bytes = cnk_api_record_bytes(&records[index].spec) + RECORD_SLACK_BYTES;
    if (l->last && l->last->bytes + bytes <= batch_bytes_max) {
        records[l->last_record].next = index;
    } else {
        batch *b = cnk_api_array(call, 1, sizeof *b);
        if (!b) return CHRONIK_ENOMEM;
        *b = (batch){.outcome = {.partition = partition, .first = index}, .bytes = CNK_BATCH_HEADER_BYTES};
        *(l->last ? &l->last->later : &l->due) = b;
        l->last = b;
    }
    l->last->bytes += bytes;
    l->last->outcome.count++;
    l->last_record = index;
    return 0;
}

/* Puts each record into a batch of `all[its partition]`, or lists it as refused. `*end` is the end of the outcomes. */
static int sort(cnk_api_call *call, const cnk_meta_topic *topic, int64_t now_ms, lane *all, cnk_api_outcome ***end,
                const char **ret_why) {
    cnk_api_append *a = call->append;
    const uint64_t turn = a->run->key ? a->run->key : atomic_fetch_add(&call->rt->client->keyless, 1);
    const size_t limit = topic->settings.max_message_bytes;
    for (uint32_t i = 0; i < a->count; i++) {
        cnk_api_record *r = &a->records[i];
        r->next = NO_RECORD;
        if (r->spec.timestamp < 0) r->spec.timestamp = now_ms;
        const int error = check_record(call, topic, r, now_ms, ret_why);
        if (error && !a->each_alone) {
            a->at_fault = i;
            return error;
        }
        if (error) {
            cnk_api_outcome *o = **end = cnk_api_array(call, 1, sizeof *o);
            if (!o) return CHRONIK_ENOMEM;
            *o = (cnk_api_outcome){.partition = -1, .count = 1, .first = i};
            set_error(o, error, *ret_why);
            *end = &o->next;
            continue;
        }
        const int32_t p = partition_of(a->run, r, turn, (size_t)topic->partition_count);
        if (add_to_lane(call, &all[p], p, i, limit < BATCH_BYTES_MAX ? limit : BATCH_BYTES_MAX)) return CHRONIK_ENOMEM;
    }
    return 0;
}

static int place(cnk_api_call *call, const cnk_meta_topic *topic, int64_t now_ms, const char **ret_why) {
    append_run *run = call->append->run;
    cnk_api_outcome **end = &call->append->outcomes;
    const size_t partitions = (size_t)topic->partition_count;
    lane *all = cnk_calloc(partitions, sizeof *all);
    size_t used = 0;
    int rc = all ? sort(call, topic, now_ms, all, &end, ret_why) : CHRONIK_ENOMEM;
    for (size_t p = 0; !rc && p < partitions; p++) {
        for (batch *b = all[p].due; b; b = b->later) {
            *end = &b->outcome;
            end = &b->outcome.next;
        }
        if (all[p].due) all[used++] = all[p];
    }
    if (!rc && used > 0) {
        run->lanes = cnk_api_array(call, used, sizeof *run->lanes);
        run->produce.parts = cnk_api_array(call, used, sizeof *run->produce.parts);
        if (run->lanes && run->produce.parts)
            memcpy(run->lanes, all, (run->lane_count = used) * sizeof *all);
        else
            rc = CHRONIK_ENOMEM;
    }
    if (rc == CHRONIK_ENOMEM) *ret_why = NO_MEMORY;
    cnk_free(all);
    return rc;
}

/* ---- repeated requests ---------------------------------------------------------------------------------------------- */

/* The tag has the number of records, and all else that decides which of them meet in a partition. Logs store it. */
static void make_tag(const cnk_api_append *a, const cnk_meta_topic *topic) {
    append_run *run = a->run;
    for (size_t i = 0; a->records && i < a->count; i++)
        run->is_spread |= a->records[i].partition < 0 && a->records[i].spec.key;
    const uint64_t partitions = run->is_spread && a->count > 1 ? (uint64_t)topic->partition_count : 0;
    const uint64_t schema = run->is_spread && topic->partition_count > 1 ? (uint64_t)a->key_schema_id : 0;
    run->tag = (uint16_t)(1 + (a->count + partitions * 40507 + schema * 27073) % UINT16_MAX);
}

static bool names_all_partitions(const cnk_api_append *a) {
    for (size_t i = 0; a->records && i < a->count; i++)
        if (a->records[i].partition < 0) return false;
    return true;
}

/* Where an earlier try can have put its records, beside the partitions that this one chooses. */
typedef enum earlier_place { NOWHERE_ELSE, BEFORE_GROWTH, ANYWHERE } earlier_place;

static earlier_place earlier_place_of(const cnk_api_call *call, const cnk_meta_topic *topic) {
    const cnk_api_append *a = call->append;
    if (!a->run->key || a->run->misfit == CHRONIK_ENOMEM) return NOWHERE_ELSE;
    if (a->run->misfit || a->dry_run) return ANYWHERE;

    const int64_t since_ms = cnk_broker_keys_kept_since_ms(call->task.shard);
    const bool had_schema = a->had_key_schema_ms > 0 && a->had_key_schema_ms >= since_ms;
    const bool keys_choose = a->run->is_spread && topic->partition_count > 1;
    if (keys_choose && (a->key_schema_id || had_schema || a->doubts_key_schema)) return ANYWHERE;

    /* A mirror does not know when its source has grown, or has had a schema for its keys. */
    const bool was_mirror = cnk_meta_topic_config(topic, CNK_LINK_MARK_PROMOTED) != NULL;
    if (was_mirror && a->run->partitions > 1 && cnk_meta_promotion_of(topic).time_ms >= since_ms) return ANYWHERE;

    const cnk_meta_growth *g = &topic->growth;
    if (g->from == 0 || g->at_ms < since_ms || a->run->partitions == 0) return NOWHERE_ELSE;
    return g->earlier_ms > 0 && g->earlier_ms >= since_ms ? ANYWHERE : BEFORE_GROWTH;
}

/* Marks the partitions of the records, now and before the topic's growth. NULL, without memory, stands for all. */
static const bool *partitions_around_growth(cnk_api_call *call, const cnk_meta_topic *topic) {
    const cnk_api_append *a = call->append;
    bool *marks = cnk_api_array(call, (size_t)topic->partition_count, sizeof *marks);
    append_run before = *a->run;
    if (before.key_partitions > (uint32_t)topic->growth.from) before.key_partitions = (uint32_t)topic->growth.from;

    for (const cnk_api_record *r = a->records; marks && r < a->records + a->count; r++) {
        marks[partition_of(a->run, r, a->run->key, (size_t)topic->partition_count)] = true;
        if (r->partition < 0) marks[partition_of(&before, r, before.key, (size_t)topic->growth.from)] = true;
    }
    return marks;
}

/* Returns whether the request still goes to all partitions that have a part of it. The tag misses moved keyless records. */
static bool meets_recalled(const append_run *run) {
    uint64_t count = 0;
    for (size_t i = 0; i < run->lane_count; i++)
        for (const cnk_api_outcome *o = run->recall.batches[run->lanes[i].due->outcome.partition]; o; o = o->next)
            count += o->count;
    return count == run->recall.count;
}

static void start_rounds(cnk_api_call *call) {
    if (call->append->run->lane_count == 0 || call->append->dry_run)
        finish(call, call->append->run->next);
    else
        send_round(&call->task);
}

/* Makes the recalled batches the outcomes. A record that would go elsewhere now gets no offset, unless one partition
 * has all. */
static void adopt_recalled(cnk_api_append *a) {
    const cnk_api_recall *r = &a->run->recall;
    cnk_api_outcome **end = &a->outcomes;
    size_t used = 0;
    for (size_t p = 0; p < r->partition_count; p++) {
        used += r->batches[p] != NULL;
        for (*end = r->batches[p]; *end;) end = &(*end)->next;
    }

    a->at_fault = NO_RECORD;
    for (size_t i = 0; a->records && i < a->count; i++) {
        cnk_api_record *record = &a->records[i];
        const int32_t p =
            used == 1 ? a->outcomes->partition : partition_of(a->run, record, a->run->key, r->partition_count);
        cnk_api_outcome *o = r->batches[p];
        const bool is_here = o && o->partition == p && (used == 1 || !r->has_other_tag);
        record->outcome = is_here ? o : a->outcomes;
        record->offset = is_here ? o->offset + o->adopted++ : -1;
        if (!is_here) continue;

        record->next = NO_RECORD;
        *(o->first == NO_RECORD ? &o->first : &a->records[o->last].next) = (uint32_t)i;
        o->last = (uint32_t)i;
        if (o->adopted == o->count) r->batches[p] = o->next;
    }

    for (cnk_api_outcome *o = a->outcomes; o; o = o->next) add_duplicate(a->run, o);
}

static void on_recall_compared(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    report_differences(call);
    finish(call, call->append->run->next);
}

static void on_recalled(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    cnk_api_append *a = call->append;
    append_run *run = a->run;
    const uint64_t count = run->recall.count;
    const int error = task->error;

    if (error) {
        a->at_fault = NO_RECORD;
        fail(call, cnk_api_status_of(error) == 403 ? error : CHRONIK_EAGAIN,
             error == CHRONIK_EINVALIDPARTITIONS
                 ? OLD_METADATA
                 : sentence(call, "a partition that may know this idempotency key has not answered (%s); try again",
                            chronik_strerror(error)));
    } else if (count == a->count) {
        adopt_recalled(a);
        compare_duplicates(call, on_recall_compared);
    } else if (count > 0 && run->misfit) {
        fail(call, CHRONIK_ECONFLICT,
             sentence(call, "%s. This idempotency key has stored %llu records before, and this request has %zu",
                      run->misfit_why, (unsigned long long)count, a->count));
    } else if (run->misfit) {
        fail(call, run->misfit, run->misfit_why);
    } else if (run->recall.has_other_tag || !meets_recalled(run)) {
        fail(call, CHRONIK_ECONFLICT, OTHER_OR_MOVED);
    } else {
        start_rounds(call);
    }
}

/* Options and schemas may have changed since an earlier try, and must not refuse or move what that has stored. */
static void begin_writing(cnk_api_call *call, const cnk_meta_topic *topic) {
    cnk_api_append *a = call->append;
    append_run *run = a->run;
    run->key_partitions = (uint32_t)cnk_meta_key_partitions(topic);
    run->misfit_why = a->misfit;
    run->stamp_ms = wall_ms(call);
    if (a->misfit)
        run->misfit = a->misfit_error ? a->misfit_error : CHRONIK_EPROTO;
    else
        run->misfit = place(call, topic, run->stamp_ms, &run->misfit_why);

    if (run->key) make_tag(a, topic);
    if (run->key) run->body = cnk_crc32c(a->time_hash, call->content.p, call->content.len) | 1;
    if (run->key && !names_all_partitions(a)) run->partitions = topic->partition_count;

    const earlier_place earlier = earlier_place_of(call, topic);
    if (earlier != NOWHERE_ELSE) {
        run->recall = (cnk_api_recall){.topic = a->topic,
                                       .partition_count = (size_t)topic->partition_count,
                                       .only = earlier == BEFORE_GROWTH ? partitions_around_growth(call, topic) : NULL,
                                       .key = run->key,
                                       .deadline_ns = run->deadline_ns,
                                       .tag = run->tag};
        cnk_api_recall_run(call, &run->recall, on_recalled);
    } else if (run->misfit) {
        fail(call, run->misfit, run->misfit_why);
    } else {
        start_rounds(call);
    }
}

/* ---- the topic ------------------------------------------------------------------------------------------------------ */

cnk_meta_topic cnk_api_planned_topic(const cnk_api_call *call, const char *name) {
    const cnk_shard *shard = call->task.shard;
    cnk_meta_topic topic = {.name = name,
                            .name_len = (uint16_t)strlen(name),
                            .internal = cnk_coord_topic_is_internal(name, strlen(name)),
                            .expires = true,
                            .partition_count = 1};
    cnk_broker_topic_resolve(shard, &topic);
    return topic;
}

/* Returns whether the append would send a batch to this topic. */
static bool takes_records(cnk_api_call *call, const cnk_meta_topic *topic, int64_t now_ms) {
    const cnk_api_append *a = call->append;
    const char *why;
    for (size_t i = 0; i < a->count; i++) {
        const bool fits = check_record(call, topic, &a->records[i], now_ms, &why) == 0;
        if (fits && a->each_alone) return true;
        if (!fits && !a->each_alone) return false;
    }
    return !a->each_alone;
}

static void create(cnk_api_call *call, bool validate_only);

/* The leader of the metadata would create the topic with so many partitions. With 0, the topic exists. */
static void on_validated(cnk_api_call *call, int32_t partitions) {
    const cnk_api_append *a = call->append;
    const int64_t now_ms = wall_ms(call);
    cnk_meta_topic planned = cnk_api_planned_topic(call, a->topic);
    planned.partition_count = partitions;
    if (partitions == 0 || (!a->dry_run && takes_records(call, &planned, now_ms))) {
        create(call, false);
        return;
    }

    const char *why = NULL;
    a->run->key_partitions = (uint32_t)partitions;
    const int rc = place(call, &planned, now_ms, &why);
    CNK_ASSERT(rc != 0 || a->dry_run || a->run->lane_count == 0);
    if (rc)
        fail(call, rc, why);
    else
        finish(call, a->run->next);
}

static void on_created(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    append_run *run = call->append->run;
    if (task->error == CHRONIK_ENOTCONTROLLER) {
        cnk_service_sleep(task, LEADER_PAUSE_MS, find_topic);
    } else if (task->error) {
        fail(call, task->error, task->text && task->text[0] ? task->text : chronik_strerror(task->error));
    } else if (run->create.validate_only) {
        on_validated(call, run->create.topic.partitions_made);
    } else {
        run->asked = true;
        find_topic(task);
    }
}

/* It also succeeds if the topic exists, and this node has not heard of it yet. */
static void create(cnk_api_call *call, bool validate_only) {
    append_run *run = call->append->run;
    const int32_t ms = left_ms(call);
    if (ms == 0) {
        fail(call, CHRONIK_ENOTCONTROLLER, "the topic cannot be made while the metadata has no leader; try again");
        return;
    }
    cnk_api_sign(call);
    run->create = (cnk_ensure_topic){.context = cnk_api_context(call, ms),
                                     .topic.name = cnk_text_of(call->append->topic),
                                     .timeout_ms = ms,
                                     .validate_only = validate_only};
    if (call->append->schedule_target) {
        run->target = (cnk_topic_setting){cnk_text_of(CNK_SCHEDULE_TARGET), cnk_text_of(call->append->schedule_target)};
        run->create.topic.settings = &run->target;
        run->create.topic.setting_count = 1;
    }

    cnk_service_ensure_topic(&call->task, &run->create, on_created);
}

/* A refused write creates no topic. Only the leader of the metadata knows a new topic's partitions, and whether the topic
 * is really missing. So it is asked first, unless any new topic would take the records. */
static void create_for_records(cnk_api_call *call) {
    const cnk_api_append *a = call->append;
    const cnk_meta_topic planned = cnk_api_planned_topic(call, a->topic);
    CNK_ASSERT(a->records != NULL);

    if (planned.internal)
        fail(call, CHRONIK_EINVALIDTOPIC, INTERNAL_TOPIC);
    else
        create(call, a->dry_run || (!a->schedule_target && !takes_records(call, &planned, wall_ms(call))));
}

static bool wants_topic_made(const cnk_api_call *call) {
    return call->append->creates && cnk_conf_bool(call->rt->conf, CNK_CONF_AUTO_CREATE);
}

static bool may_create(const cnk_api_call *call) {
    return cnk_shard_may_create_topic(&call->caller.context, cnk_text_of(call->append->topic));
}

static void refuse_missing(cnk_api_call *call) {
    const char *topic = call->append->topic;
    if (!wants_topic_made(call) || may_create(call)) {
        const char *target = call->append->schedule_target;
        fail(call, CHRONIK_EUNKNOWNTOPIC,
             sentence(call, "there is no topic '%s'; create it first%s%s", topic,
                      target ? ", with " CNK_SCHEDULE_TARGET "=" : "", target ? target : ""));
        return;
    }
    cnk_shard_audit_refusal(&call->caller.context, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, cnk_text_of(topic));
    fail(call, CHRONIK_ETOPICAUTH,
         sentence(call, "there is no topic '%s', and %s needs the permission CREATE to make it", topic, call->author));
}

static void on_confirmed(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    call->append->run->asked = true;
    if (cnk_api_status_of(task->error) == 503 && !cnk_api_topic(call, call->append->topic))
        fail(call, task->error, "this node does not know the topic, and the metadata has no leader; try again");
    else
        find_topic(task);
}

/* This node's metadata may be behind. Any operation on the topic brings it up to date (E6). */
static void confirm_missing(cnk_api_call *call) {
    append_run *run = call->append->run;
    run->end = (cnk_list_offsets_part){
        .route.topic = cnk_text_of(call->append->topic), .leader_epoch = -1, .timestamp = CNK_OFFSET_LATEST};
    run->list =
        (cnk_list_offsets){.context = cnk_api_context(call, left_ms(call)), .parts = &run->end, .part_count = 1};
    cnk_service_list_offsets(&call->task, &run->list, on_confirmed);
}

static void find_topic(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    const cnk_api_append *a = call->append;
    const cnk_meta_topic *topic = cnk_api_topic(call, a->topic);
    const char *why = INTERNAL_TOPIC;
    if (!topic || topic->partition_count == 0) {
        if (a->run->asked)
            refuse_missing(call);
        else if (wants_topic_made(call) && may_create(call))
            create_for_records(call);
        else
            confirm_missing(call);
        return;
    }
    const int rc = cnk_shard_may(&call->caller.context, CNK_RIGHT_WRITE, topic);
    if (rc == CHRONIK_ETOPICAUTH) why = chronik_strerror(rc);
    if (rc)
        fail(call, rc, why);
    else if (a->schedule_target && !cnk_meta_schedules_for(topic, cnk_text_of(a->schedule_target)))
        fail(call, CHRONIK_ECONFLICT,
             sentence(call,
                      "the topic '%s' lacks " CNK_SCHEDULE_TARGET "=%s. If it is unused, delete it, and try again",
                      a->topic, a->schedule_target));
    else
        begin_writing(call, topic);
}

/* The server counts the bodies. Small records need many times their size, so that memory has a limit of its own, unless
 * the call has reserved it. A call above the limit runs alone. Returns why the call must wait, or NULL. */
static const char *reserve(cnk_api_call *call, append_run *run) {
    if (call->reservation.bytes > 0) return NULL;

    cnk_holdings *held = &call->rest->append_bytes;
    const uint64_t others = held->all, bytes = call->arena.total, limit = call->rt->budget.requests.limit;
    run->holder = cnk_holder_of(&call->caller.context);
    if (others > 0 && !cnk_holder_may_take(run->holder, cnk_holdings_of(held, run->holder), others, bytes, limit))
        return others + bytes <= limit ? CNK_SHARE_USED_UP("the waiting records") "; try again" : node_is_busy;

    run->reserved = bytes;
    cnk_holdings_add(held, run->holder, (int64_t)bytes);
    return NULL;
}

void cnk_api_append_run(cnk_api_call *call, cnk_api_append *a, cnk_service_step *next) {
    char denial[CNK_RUNTIME_WHY_BYTES];
    const char *why_busy;
    append_run *run = a->run = cnk_api_array(call, 1, sizeof *run);
    call->append = a;
    a->at_fault = NO_RECORD;
    if (call->waiter) cnk_http_wait(call->waiter, CNK_API_APPEND_MS);
    if (!run) {
        refuse_all(a, CHRONIK_ENOMEM, NO_MEMORY);
        finish(call, next);
        return;
    }
    run->next = next;
    run->deadline_ns = now_ns(call) + CNK_API_APPEND_MS * UINT64_C(1000000);
    if (!cnk_runtime_caller_may(&call->caller, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, a->topic, denial))
        fail(call, CHRONIK_ETOPICAUTH, sentence(call, "%s", denial));
    else if ((why_busy = reserve(call, run)) != NULL)
        fail(call, CHRONIK_EBUSY, why_busy);
    else if (a->idempotency_key.p && cnk_produce_key(cnk_text_of(call->author), a->idempotency_key, &run->key))
        fail(call, CHRONIK_ENOMEM, NO_MEMORY);
    else
        find_topic(&call->task);
}
