/* Work on a batch before it is appended, done by a job:
 *  - A batch whose codec is not the topic's (compression.type) is recompressed. Its records stay as they are. The
 *    header gets the new codec, length and CRC.
 *  - A batch in a form of its codec that some consumers cannot read is rewritten, and then validated. The producer
 *    cannot know the new size, so max.message.bytes applies to the batch as it was sent.
 *  - A message set of format 0 or 1 is validated and becomes a batch (record/message_set.h).
 *  - A batch with too much data to decompress on the shard's thread is validated, and its newest timestamp is found.
 *  - The records of a topic with validation are checked by their schema (produce_guard.h). That may wait for the registry,
 *    without holding a turn.
 *  - The records of a scheduling topic are checked by the rules and the schemas of its target, too (produce_schedule.h).
 *
 * A shard runs CNK_CONVERSIONS_MAX of these jobs at a time. This and the size limit of batches bound their memory. The
 * batch keeps its place in the partition's fifo meanwhile.
 *
 * Owner: the partition's shard; between begin and done, the job. */
#include "broker/request/op_produce.h"
#include "broker/request/produce.h"
#include "broker/request/produce_guard.h"
#include "broker/request/produce_schedule.h"
#include "broker/request/state.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/base/parts.h"
#include "platform/codec/codec.h"
#include "replication/meta/schedule_topic.h"
#include "storage/record/message_set.h"
#include "storage/record/record.h"
#include "storage/record/rewrite.h"
#include "storage/record/scan.h"

typedef struct cnk_conversion {
    cnk_turn turn;
    cnk_shard *owner;
    cnk_produce_part *part;
    cnk_batch from;
    cnk_batch_rules rules; /* of a message set, or of a batch that is judged here */
    cnk_batch_fault fault; /* likewise */
    cnk_scan_options scan;
    cnk_writer rewritten; /* the bytes of `from`, unless it is empty */
    cnk_writer out;
    cnk_guard_check *checks[2]; /* of the topic and of its target, if they have validation */
    size_t check_count, checks_passed;
    bool schedules;
    cnk_schedule_rules schedule;
    bool running;
    bool converted; /* only the checks are left */
    bool unwanted;  /* the part is given up */
    int error;
} cnk_conversion;

static int64_t step(chronik_job *job);
static void done(chronik_job *job);
static int convert(cnk_conversion *c);
static int convert_old(cnk_conversion *c);
static int judge(cnk_conversion *c);
static int check_records(cnk_records *records);
static void write_header(const cnk_batch *from, unsigned codec, cnk_writer *out);

/* In a cluster the producer may try again, since a full build may lead the partition soon. */
static int refuse_unguarded(const cnk_shard *owner, cnk_produce_part *part) {
    if (!cnk_part_is_left_out(CNK_PART_REGISTRY)) return CNK_PRODUCE_UNCHECKED;
    part->error_text = "the topic validates its records, but " CNK_NO_REGISTRY;
    return owner->image->features[CNK_FEATURE_CLUSTER] > 0 ? CNK_PRODUCE_UNCHECKED : CHRONIK_EUNSUPPORTED;
}

static int add_check(cnk_conversion *c, const cnk_meta_topic *topic) {
    cnk_produce_guard *guard = c->owner->broker->guard;
    if (!topic || !topic->settings.validates || c->part->op->only_looks) return 0;
    if (!guard) return refuse_unguarded(c->owner, c->part);

    c->checks[c->check_count] = guard->begin(guard, c->owner, topic, c->rules.faults_max);
    if (!c->checks[c->check_count]) return CHRONIK_ENOMEM;
    c->check_count++;
    return 0;
}

static void conversion_free(cnk_conversion *c) {
    for (size_t i = 0; i < c->check_count; i++) c->owner->broker->guard->end(c->checks[i]);
    cnk_writer_free(&c->rewritten);
    cnk_writer_free(&c->out);
    cnk_free(c);
}

int cnk_convert_begin(cnk_shard *owner, cnk_produce_part *part) {
    const cnk_meta_topic *topic = NULL;
    cnk_route route = part->route;
    /* The caller's shard has asked for his rights. */
    int rc = cnk_shard_route_find(owner, NULL, CNK_RIGHT_NONE, &route, &topic);
    if (rc != 0) return rc;
    cnk_conversion *c = cnk_calloc(1, sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;
    c->turn.job = (chronik_job){.loop = owner->loop, .step = step, .done = done};
    c->owner = owner;
    c->part = part;
    c->from = part->batch;
    c->rules = cnk_produce_rules(owner, &topic->settings, part->op->version);
    c->rules.faults_max = cnk_produce_faults_max(part->op);
    if (part->old_set && c->rules.decompressed_bytes_max > CNK_OLD_DECOMPRESSED_MAX)
        c->rules.decompressed_bytes_max = CNK_OLD_DECOMPRESSED_MAX;
    c->scan =
        (cnk_scan_options){topic->settings.max_decompressed_bytes, owner->broker->options.trusts_compressed, NULL};
    c->fault.record = -1;
    c->schedules = topic->settings.schedules && !part->op->only_looks;
    if (c->schedules) c->schedule = cnk_produce_schedule_rules(owner, topic);

    rc = add_check(c, topic);
    if (rc == 0) rc = add_check(c, cnk_meta_schedule_target(owner->image, topic));
    if (rc != 0) {
        conversion_free(c);
        return rc;
    }

    c->running = true;
    part->conversion = c;
    cnk_turn_take(owner, &c->turn);
    return 0;
}

bool cnk_convert_cancel(cnk_produce_part *part) {
    cnk_conversion *c = part->conversion;
    c->unwanted = true;
    if (!cnk_list_linked(&c->turn.node)) return false;
    cnk_list_remove(&c->turn.node);
    c->running = false;
    return true;
}

void cnk_convert_free(cnk_produce_part *part) {
    cnk_conversion *c = part->conversion;
    if (c == NULL) return;
    CNK_ASSERT(!c->running && !cnk_list_linked(&c->turn.node));
    conversion_free(c);
    part->conversion = NULL;
}

void cnk_produce_guard_set(cnk_broker *broker, cnk_produce_guard *guard) { broker->guard = guard; }

static int judge_and_convert(cnk_conversion *c) {
    const cnk_produce_part *part = c->part;
    if (part->old_set) return convert_old(c);
    const int rc = part->unopened ? judge(c) : cnk_batch_check_crc(&c->from, &c->fault);
    return rc == 0 && part->codec != CNK_TOPIC_CODEC_PRODUCER ? convert(c) : rc;
}

static int run_checks(cnk_conversion *c) {
    const uint64_t opened_max = c->rules.decompressed_bytes_max;
    cnk_batch batch = c->from;
    int rc = c->part->old_set ? cnk_batch_parse(c->out.data, c->out.len, &batch) : 0;
    if (rc == 0 && c->schedules) rc = cnk_produce_schedule_check(&batch, &c->schedule, opened_max, &c->fault);
    if (rc == CHRONIK_EBOMB) return CHRONIK_EMESSAGETOOLARGE;

    while (rc == 0 && c->checks_passed < c->check_count) {
        rc = c->owner->broker->guard->run(c->checks[c->checks_passed], &batch, opened_max, &c->fault);
        c->checks_passed += rc == 0;
    }
    return rc;
}

static int64_t step(chronik_job *job) {
    cnk_conversion *c = CNK_CONTAINER(job, cnk_conversion, turn.job);
    c->error = c->converted ? 0 : judge_and_convert(c);
    c->converted = c->error == 0;
    if (c->converted && (c->schedules || c->check_count > 0)) c->error = run_checks(c);
    return CHRONIK_JOB_DONE;
}

static void on_registry_read(void *arg) {
    cnk_conversion *c = arg;
    cnk_shard *owner = c->owner;
    c->running = !c->unwanted;
    if (c->unwanted)
        cnk_produce_converted(owner, c->part, CHRONIK_ECANCELED); /* frees c */
    else
        cnk_turn_take(owner, &c->turn);
    cnk_shard_release(owner);
}

static void done(chronik_job *job) {
    cnk_conversion *c = CNK_CONTAINER(job, cnk_conversion, turn.job);
    cnk_shard *owner = c->owner;
    cnk_produce_part *part = c->part;
    int error = c->error;
    cnk_turn_end(owner);
    if (error == CHRONIK_EAGAIN && c->converted && !c->unwanted) {
        cnk_shard_hold(owner);
        owner->broker->guard->wait(c->checks[c->checks_passed], on_registry_read, c);
        return;
    }
    c->running = false;
    if (c->unwanted)
        cnk_free(c->fault.records); /* the part has another error */
    else if (error != 0)
        cnk_produce_faulty(part, &c->fault);
    if (error == CHRONIK_EINVALIDTIMESTAMP)
        cnk_shard_problem_timestamp(owner,
                                    cnk_meta_topic_any_by_stream(owner->image, part->route.stream, &(int32_t){0}));
    if (error == 0 && c->out.len == 0)
        part->batch = c->from; /* it keeps its codec */
    else if (error == 0)
        error = cnk_batch_parse(c->out.data, c->out.len, &part->batch);
    if (error == 0 && !part->old_set) { /* known of the records, whatever the header says */
        part->batch.max_timestamp = c->from.max_timestamp;
        part->batch.latest = c->from.latest;
    }
    if (error == 0 && c->out.len > part->bytes_max) error = CHRONIK_EMESSAGETOOLARGE;
    cnk_produce_converted(owner, part, error); /* may free c */
}

static int validate(cnk_conversion *c, const void *data, size_t len) {
    int rc = cnk_batch_validate(data, len, &c->rules, &c->from, &c->fault);
    if (rc == CHRONIK_EAGAIN) rc = cnk_batch_scan(&c->from, &c->rules, &c->scan, &c->fault);
    return rc == CHRONIK_EAGAIN ? 0 : rc; /* too much even here: the rest of it is believed */
}

static int rewrite(cnk_conversion *c) {
    const int rc = cnk_batch_rewrite(&c->from, &c->rewritten);
    if (rc == CHRONIK_ECORRUPTMESSAGE) {
        c->fault.text = "The batch's records cannot be decompressed";
        return CHRONIK_EINVALIDRECORD;
    }
    if (rc == CHRONIK_EBOMB || rc == CHRONIK_ETOOLARGE) {
        c->fault.text = "The batch is too large in a form of its codec that all consumers can read";
        return CHRONIK_EMESSAGETOOLARGE;
    }

    c->fault.text = NULL;
    return rc;
}

static int judge(cnk_conversion *c) {
    int rc = validate(c, c->part->data, c->part->len);
    if (rc != CHRONIK_EUNSUPPORTEDFORMAT) return rc;

    /* The size and the CRC have passed. */
    CNK_ASSERT(!c->rules.crc_later);
    c->rules.bytes_max = INT32_MAX;
    rc = rewrite(c);
    return rc ? rc : validate(c, c->rewritten.data, c->rewritten.len);
}

static int convert_old(cnk_conversion *c) {
    const cnk_produce_part *part = c->part;
    const unsigned codec = part->codec == CNK_TOPIC_CODEC_PRODUCER ? CNK_MESSAGE_SET_KEEP : part->codec;
    cnk_writer_growing(&c->out, INT32_MAX);
    return cnk_message_set_to_batch(part->data, part->len, &c->rules, codec, part->codec_level, &c->out, &c->fault);
}

static int convert(cnk_conversion *c) {
    cnk_records records;
    int rc = cnk_records_open(&c->from, c->rules.decompressed_bytes_max, &records);
    if (rc != 0) return rc == CHRONIK_EBOMB ? CHRONIK_EMESSAGETOOLARGE : rc;
    const uint8_t *start = records.p;
    size_t len = (size_t)(records.end - records.p);
    cnk_writer_growing(&c->out, 0);
    rc = check_records(&records);
    if (rc == 0) {
        write_header(&c->from, c->part->codec, &c->out);
        rc = c->out.error;
    }
    if (rc == 0) rc = cnk_codec_compress(c->part->codec, c->part->codec_level, start, len, &c->out);
    if (rc == 0 && c->out.len > INT32_MAX) rc = CHRONIK_EMESSAGETOOLARGE;
    if (rc == 0) cnk_batch_seal(&c->out);
    cnk_records_close(&records);
    return rc;
}

/* What goes into the log opened is known to be whole. */
static int check_records(cnk_records *records) {
    cnk_record record;
    int rc;
    while ((rc = cnk_records_next(records, &record)) == 1)
        ;
    return rc == CHRONIK_ECORRUPTMESSAGE ? CHRONIK_EINVALIDRECORD : rc;
}

static void write_header(const cnk_batch *from, unsigned codec, cnk_writer *out) {
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    memcpy(header, from->data, sizeof header);
    cnk_store_be16(header + 21, (uint16_t)((from->attributes & ~7u) | codec));
    cnk_write_bytes(out, header, sizeof header);
}
