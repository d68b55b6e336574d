/* See reader.h. One read is a pass over the due partitions, a few at a time:
 *
 *     check the topic ─► find the offsets, at first ─► fetch a group ─► print it in a job ─► settle ─┬─► done
 *                                                           ▲                                        │
 *                                                           └──── partitions and room are left ◄─────┘
 *
 * Each fetch goes to the partition's leader, and names the topic by its id. So a cursor never passes an offset that
 * another node could still deny, and never applies to another topic of the same name. */
#include "http/gateway/reader.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/core/broker.h"
#include "broker/service/metadata.h"
#include "http/gateway/printer.h"
#include "platform/base/backoff.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "replication/meta/position.h"
#include "storage/log/leap.h"

#define MS_NS UINT64_C(1000000)
enum { COUNT_MAX = CNK_GATEWAY_CURSOR_PARTITIONS_MAX };
enum { GROUP_MAX = 16 };                                           /* partitions that are fetched side by side */
enum { FETCH_BYTES_MIN = 16 << 10, RECORD_BYTES_GUESS = 4 << 10 }; /* a larger batch comes whole */
enum { SHORT_OUTPUT_BYTES = 4 << 10 };                             /* of a read while the server lacks memory */
enum { QUOTA_PARTS = 10 }; /* a read takes so small a part of a quota's window that a slowed stream flows evenly */
enum { PAUSE_FIRST_MS = 20, PAUSE_MAX_MS = 1000, RETRY_WAIT_MS = 500, OFFSETS_WAIT_MS = 5000 };

typedef struct partition_read {
    cnk_service_scan scan;
    uint32_t index; /* in the cursor */
    bool fetching;
    cnk_gateway_stall failure; /* its error is 0 if there is none */
} partition_read;

typedef struct reader_pass {
    uint32_t first, visited; /* the cursor's turn at the beginning, and the partitions since */
    size_t output;           /* as `emit` has said last */
    cnk_writer json;
    /* while it finds the offsets */
    cnk_context context;
    cnk_list_offsets list;
    /* the group */
    partition_read group[GROUP_MAX];
    size_t count, fetching, printed;
    cnk_gateway_printer printer;
    cnk_records records;
    cnk_record record;
    bool in_batch, has_record;
} reader_pass;

static void fetch_group(cnk_gateway_reader *r);

static cnk_gateway_reader *reader_of(cnk_service_task *task) { return cnk_api_call_of(task); }

static const cnk_meta_topic *topic_of(const cnk_gateway_reader *r) {
    return cnk_meta_topic_by_name(cnk_shard_image(r->call.task.shard), r->call.name, strlen(r->call.name));
}

static cnk_route route_of(const cnk_gateway_reader *r, uint32_t index) {
    return (cnk_route){.topic_id = r->cursor.topic_id, .partition = r->cursor.partitions[index]};
}

static const cnk_broker_options *options_of(const cnk_gateway_reader *r) {
    return cnk_broker_settings(cnk_shard_broker(r->call.task.shard));
}

/* Returns NULL unless the error may mean that the store lacks an object. A leader answers that like damage. */
static const char *store_fault(const cnk_gateway_reader *r, int error) {
    if (error != CHRONIK_ECORRUPTMESSAGE || !options_of(r)->store) return NULL;
    return "an object is missing from the object store, or records are damaged. The log of the partition's leader "
           "names the place. Restore a missing object; see A LOST SEGMENT in chronik-recovery(7)";
}

static CHRONIK_PRINTF(3, 4) int refuse(cnk_gateway_reader *r, int status, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(r->why, sizeof r->why, format, args);
    va_end(args);
    return r->status = status;
}

static void finish(cnk_gateway_reader *r) {
    if (r->pass) {
        cnk_writer_free(&r->pass->json);
        cnk_free(r->pass->list.parts);
    }
    cnk_free(r->pass);
    r->pass = NULL;
    r->next(&r->call.task);
}

static void finish_without_memory(cnk_gateway_reader *r) {
    refuse(r, 503, "out of memory");
    finish(r);
}

/* ---- printing, in a job --------------------------------------------------------------------------------------------- */

static bool is_full(const cnk_gateway_reader *r) {
    return r->records >= r->records_max || r->pass->output >= r->bytes_max ||
           r->pass->printer.decoder.work >= CNK_DECODE_JOB_WORK ||
           (r->pass->output >= SHORT_OUTPUT_BYTES && cnk_http_lacks_memory(r->server));
}

static cnk_writer *item_begin(reader_pass *p) {
    p->json.len = 0;
    p->json.error = 0;
    cnk_json_object(&p->json, NULL);
    return &p->json;
}

/* Moves the partition's offset, and emits the item. */
static int item_end(cnk_gateway_reader *r, cnk_gateway_item item, uint32_t index, int64_t offset) {
    cnk_writer *w = &r->pass->json;
    cnk_json_object_end(w);
    if (w->error) return w->error;
    r->cursor.offsets[index] = offset;
    r->pass->output = r->emit(r, item, (cnk_text){(const char *)w->data, w->len});
    return 0;
}

static void close_batch(reader_pass *p) {
    if (p->in_batch) cnk_records_close(&p->records);
    p->in_batch = p->has_record = false;
}

/* Returns 1 with the next record in the pass, 0 at the end of the fetch, or an error. */
static int next_record(reader_pass *p, partition_read *read) {
    cnk_log_batch_reader *batches = &read->scan.batches;
    for (;;) {
        int rc = p->in_batch ? 1 : cnk_log_batch_reader_batch(batches);
        if (rc != 1) return rc;
        rc = p->in_batch ? 0 : cnk_records_open(&batches->batch, CNK_BATCH_OPENED_MAX, &p->records);
        p->in_batch = rc == 0;
        if (rc == 0) rc = cnk_records_next(&p->records, &p->record);
        if (rc < 0) read->failure.damage_end = batches->batch.base_offset + batches->batch.last_offset_delta + 1;
        if (rc < 0 || (rc == 1 && p->record.offset >= read->scan.offset)) return rc;
        if (rc == 0) close_batch(p);
    }
}

static int print_partition(cnk_gateway_reader *r, partition_read *read) {
    reader_pass *p = r->pass;
    for (;;) {
        int rc = p->has_record ? 1 : next_record(p, read);
        if (rc == 0) r->cursor.offsets[read->index] = read->scan.next;
        if (rc != 1 || is_full(r)) return rc < 0 ? rc : 0;
        rc = cnk_gateway_printer_put(&p->printer, item_begin(p), read->scan.route.partition, &p->record);
        p->has_record = rc == CHRONIK_EAGAIN;
        if (rc == 0) rc = item_end(r, CNK_GATEWAY_RECORD, read->index, p->record.offset + 1);
        if (rc && rc != CHRONIK_EAGAIN) r->cursor.offsets[read->index] = p->record.offset;
        if (rc == CHRONIK_ETOOLARGE) read->failure.damage_end = p->record.offset + 1;
        read->failure.of_registry = rc == CHRONIK_ELEADERUNAVAILABLE;
        if (rc) return rc;
        r->cursor.turn = (read->index + 1) % r->cursor.count;
        r->records++;
    }
}

static bool has_batches(const partition_read *read) { return !read->failure.error && read->scan.part.bytes > 0; }

/* EAGAIN: a schema is missing, and the next job goes on with the same record. */
static int print_group(cnk_service_task *task) {
    cnk_gateway_reader *r = reader_of(task);
    reader_pass *p = r->pass;
    for (; p->printed < p->count && !is_full(r); p->printed++) {
        partition_read *read = &p->group[p->printed];
        if (!has_batches(read)) continue;
        const int rc = print_partition(r, read);
        if (p->has_record) return CHRONIK_EAGAIN;
        read->failure.error = rc;
        close_batch(p);
    }
    return 0;
}

/* ---- a group of partitions ------------------------------------------------------------------------------------------ */

static bool may_have_copy(const cnk_gateway_reader *r, const cnk_service_scan *scan) {
    const cnk_log_cold *cold = options_of(r)->cold;
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(r->call.task.shard), &r->cursor.topic_id);
    const int32_t p = scan->route.partition;
    if (topic && p < topic->partition_count && topic->partitions[p].replica_count > 1) return true;
    return cold && cold->is_far && cold->is_far(cold->self, scan->part.route.stream, scan->offset);
}

static void stall(cnk_gateway_reader *r, const partition_read *read) {
    cnk_gateway_stall *s = &r->stalls[read->index];
    const cnk_gateway_stall before = *s;
    *s = read->failure;
    s->node = read->scan.error ? read->scan.part.route.leader.id : -1;
    s->since_ns = before.error ? before.since_ns : cnk_gateway_now_ns(r->call.task.shard);
    s->reported = before.reported;
    s->has_copy = read->scan.error && may_have_copy(r, &read->scan);
    s->pause_ms = cnk_backoff_next(before.pause_ms, PAUSE_FIRST_MS, PAUSE_MAX_MS);
    if (s->of_registry)
        snprintf(r->registry_why, sizeof r->registry_why, "%s", cnk_gateway_printer_why(&r->pass->printer));
    cnk_gateway_watches_pause(&r->watches, read->index, s->pause_ms);
}

/* Decides when each partition is fetched again, and gives its batches back. */
static void settle(cnk_gateway_reader *r) {
    reader_pass *p = r->pass;
    close_batch(p);
    for (partition_read *read = p->group; read < p->group + p->count; read++) {
        const cnk_fetch_part *told = &read->scan.part;
        if (read->failure.error) {
            stall(r, read);
        } else if (read->scan.deleted ||
                   (told->bytes > 0 && r->cursor.offsets[read->index] < told->last_stable_offset)) {
            cnk_gateway_watches_pause(&r->watches, read->index, 0);
        } else {
            cnk_gateway_watches_at_end(&r->watches, read->index, told);
        }
        const bool waits_its_turn = has_batches(read) && read >= p->group + p->printed;
        if (!read->failure.error && !waits_its_turn) r->stalls[read->index] = (cnk_gateway_stall){0};
        cnk_service_scan_end(&read->scan);
    }
    cnk_gateway_printer_end(&p->printer);
    fetch_group(r);
}

static void on_printed(cnk_service_task *task);

static void print(cnk_service_task *task) {
    cnk_service_compute(task, reader_of(task)->call.rt->io, print_group, on_printed);
}

static void on_printed(cnk_service_task *task) {
    cnk_gateway_reader *r = reader_of(task);
    if (task->error == CHRONIK_EAGAIN && r->call.waiter)
        cnk_gateway_printer_wait(task, &r->pass->printer, print);
    else
        settle(r);
}

static void put_range(cnk_gateway_reader *r, uint32_t index, int64_t from, int64_t to) {
    cnk_writer *w = item_begin(r->pass);
    cnk_json_int(w, "partition", r->cursor.partitions[index]);
    cnk_json_int(w, "from", from);
    cnk_json_int(w, "to", to);
}

static int skip(cnk_gateway_reader *r, const partition_read *read) {
    put_range(r, read->index, read->scan.offset, read->scan.next);
    atomic_fetch_add(&r->call.rt->readers.offsets_skipped, (uint64_t)(read->scan.next - read->scan.offset));
    return item_end(r, CNK_GATEWAY_SKIPPED, read->index, read->scan.next);
}

static int roll_back(cnk_gateway_reader *r, uint32_t index, int64_t offset) {
    put_range(r, index, offset, r->cursor.offsets[index]);
    return item_end(r, CNK_GATEWAY_LOST, index, offset);
}

/* Returns the error that stalls the partition, or 0. An offset behind the high watermark is no end to wait at: either
 * a new leader is catching up, or the next try learns that the offset is out of range. */
static int judge(cnk_gateway_reader *r, const partition_read *read) {
    const cnk_service_scan *s = &read->scan;
    if (s->deleted) return skip(r, read);
    if (s->error == CHRONIK_ETOPICAUTH)
        refuse(r, 403, "%s",
               cnk_runtime_caller_denial(&r->call.caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, r->call.name,
                                         (char[CNK_RUNTIME_WHY_BYTES]){0}));
    if (s->error == CHRONIK_EOFFSETRANGE)
        refuse(r, 416,
               "partition %d ends at offset %" PRId64 ", before offset %" PRId64 ". The offset is wrong, or a recovery "
               "has lost records; choose another with 'from'",
               (int)s->route.partition, s->part.high_watermark, s->offset);
    if (s->error) return s->error;

    /* A trim may have put the log's start into a leap. */
    const int64_t leap = cnk_log_leap_before(&s->batches), start = s->part.log_start_offset;
    if (leap >= 0 && s->offset > start) return roll_back(r, read->index, leap > start ? leap : start);

    if (s->part.bytes > 0) return s->next > s->offset ? 0 : CHRONIK_ECORRUPTMESSAGE;
    return s->offset > s->part.high_watermark ? CHRONIK_EOFFSETUNAVAILABLE : s->part.put_off ? CHRONIK_EAGAIN : 0;
}

static void on_group_fetched(cnk_service_task *task) {
    cnk_gateway_reader *r = reader_of(task);
    reader_pass *p = r->pass;
    bool any = false;
    for (partition_read *read = p->group; read < p->group + p->count; read++) {
        read->failure = (cnk_gateway_stall){.error = judge(r, read), .damage_end = read->scan.part.damage_end};
        read->failure.is_halted = cnk_shard_route_is_halted(task->shard, &read->scan.route, read->failure.error);
        any |= has_batches(read);
    }
    /* A topic that has gone meanwhile ends the next read. */
    const cnk_meta_topic *topic = any ? cnk_meta_topic_by_id(cnk_shard_image(task->shard), &r->cursor.topic_id) : NULL;
    if (topic && cnk_gateway_printer_begin(&p->printer, r->call.rt, &r->call.caller, topic, r->raw))
        refuse(r, 503, "out of memory");
    if (topic && !r->status && r->call.waiter)
        print(task);
    else
        settle(r);
}

static void count_fetched(cnk_gateway_reader *r) {
    if (--r->pass->fetching == 0) cnk_service_task_end(&r->call.task, 0, NULL);
}

static void on_fetched(cnk_service_scan *scan) {
    CNK_CONTAINER(scan, partition_read, scan)->fetching = false;
    count_fetched(scan->arg);
}

static void cancel_group(cnk_service_task *task) {
    reader_pass *p = reader_of(task)->pass;
    for (partition_read *read = p->group; read < p->group + p->count; read++)
        if (read->fetching) cnk_service_scan_cancel(&read->scan);
}

static uint32_t bytes_to_fetch(const cnk_gateway_reader *r) {
    const uint64_t room = r->bytes_max - r->pass->output;
    const uint64_t guess = (uint64_t)(r->records_max - r->records) * RECORD_BYTES_GUESS;
    const uint64_t bytes = (room < guess ? room : guess) / r->pass->count;
    return bytes > FETCH_BYTES_MIN ? (uint32_t)bytes : FETCH_BYTES_MIN;
}

/* Only a fetch that waits gets memory in its turn, and hears whether an offset is out of range. */
static void fetch(cnk_gateway_reader *r, partition_read *read) {
    const int before = r->stalls[read->index].error;
    read->fetching = true;
    read->scan = (cnk_service_scan){
        .context = r->call.caller.context,
        .route = route_of(r, read->index),
        .offset = r->cursor.offsets[read->index],
        .bytes = bytes_to_fetch(r),
        .wait_ms = before == CHRONIK_EAGAIN || before == CHRONIK_EOFFSETUNAVAILABLE ? RETRY_WAIT_MS : 0,
        .deadline_ns = cnk_gateway_now_ns(r->call.task.shard) + CNK_SERVICE_SCAN_TIMEOUT_MS * MS_NS,
        .one_try = true,
        .done = on_fetched,
        .arg = r};
    cnk_service_scan_begin(r->call.task.shard, &read->scan);
}

static void fetch_group(cnk_gateway_reader *r) {
    reader_pass *p = r->pass;
    p->count = p->printed = 0;
    for (; p->visited < r->cursor.count && p->count < GROUP_MAX; p->visited++) {
        const uint32_t index = (p->first + p->visited) % r->cursor.count;
        if (cnk_gateway_watches_is_due(&r->watches, index)) p->group[p->count++].index = index;
    }
    if (p->count == 0 || is_full(r) || r->status || !r->call.waiter) {
        finish(r);
        return;
    }
    cnk_service_task_begin(&r->call.task, cancel_group, on_group_fetched);
    p->fetching = p->count + 1;
    for (size_t i = 0; i < p->count; i++) fetch(r, &p->group[i]);
    count_fetched(r);
}

/* ---- the first offsets ---------------------------------------------------------------------------------------------- */

static void on_offsets(cnk_service_task *task);

static void find_offsets(cnk_gateway_reader *r, int64_t timestamp) {
    reader_pass *p = r->pass;
    cnk_list_offsets_part *parts = p->list.parts ? p->list.parts : cnk_calloc(r->cursor.count, sizeof *parts);
    if (!parts) {
        finish_without_memory(r);
        return;
    }
    for (uint32_t i = 0; i < r->cursor.count; i++)
        parts[i] = (cnk_list_offsets_part){.route = route_of(r, i), .leader_epoch = -1, .timestamp = timestamp};
    p->context = r->call.caller.context;
    p->context.deadline_ns = cnk_gateway_now_ns(r->call.task.shard) + OFFSETS_WAIT_MS * MS_NS;
    p->list = (cnk_list_offsets){.context = &p->context,
                                 .read_committed = true,
                                 .current = timestamp == CNK_OFFSET_LATEST,
                                 .parts = parts,
                                 .part_count = r->cursor.count};
    cnk_service_list_offsets(&r->call.task, &p->list, on_offsets);
}

/* For a time, the ends are found first. They stand for partitions without such a record, so none is missed between. */
static void on_offsets(cnk_service_task *task) {
    cnk_gateway_reader *r = reader_of(task);
    const cnk_list_offsets_part *parts = r->pass->list.parts;
    char why[CNK_FORWARD_WHY_BYTES];
    for (uint32_t i = 0; i < r->cursor.count && !r->status; i++) {
        const bool is_halted = cnk_shard_route_is_halted(task->shard, &parts[i].route, parts[i].error);
        const char *cause = is_halted ? CNK_HALTED_WHY : store_fault(r, parts[i].error);
        if (parts[i].error)
            refuse(r, parts[i].error == CHRONIK_ETOPICAUTH ? 403 : 503,
                   "cannot find the first offset of partition %d: %s", (int)r->cursor.partitions[i],
                   cause ? cause : cnk_broker_forward_why(parts[i].error, parts[i].route.leader.id, why));
        else if (parts[i].offset >= 0)
            r->cursor.offsets[i] = parts[i].offset;
    }
    if (r->status || !r->call.waiter) {
        finish(r);
    } else if (parts[0].timestamp != r->cursor.timestamp) {
        find_offsets(r, r->cursor.timestamp);
    } else {
        r->cursor.has_offsets = true;
        fetch_group(r);
    }
}

/* ---- the topic ------------------------------------------------------------------------------------------------------ */

static cnk_position_verdict judge_position(const cnk_gateway_reader *r, uint32_t index) {
    const cnk_gateway_cursor *c = &r->cursor;
    const cnk_position position = {cnk_text_of(r->call.name), c->topic_id, c->partitions[index], c->offsets[index]};
    return cnk_meta_position_judge(cnk_shard_image(r->call.task.shard), &position);
}

static bool has_other_id(const cnk_gateway_cursor *c, const cnk_meta_topic *topic) {
    return !cnk_uuid_is_zero(&c->topic_id) && !(topic && cnk_uuid_equal(&c->topic_id, &topic->id));
}

static int check_position(cnk_gateway_reader *r, uint32_t index) {
    const cnk_position_verdict v = judge_position(r, index);
    const char *name = r->call.name, *undo = v.restorable ? ". It holds again after 'chronik-ctl topic restore'" : "";

    r->is_replaced = false;
    if (v.state == CNK_POSITION_DELETED)
        return refuse(r, 410, "there is no topic '%s'. The cursor is of a deleted topic, or of another%s", name, undo);
    if (v.state != CNK_POSITION_REPLACED) return 0;

    if (v.topic->settings.link == CNK_TOPIC_FOLLOWING)
        return refuse(r, 410, "the cursor is of another topic. '%s' takes its source's cursors once it is promoted",
                      name);

    r->is_replaced = true;
    return refuse(r, 410,
                  "the cursor is of another topic: '%s' may have been deleted and made again. Read it with from=start",
                  name);
}

/* Returns 0 if the cursor fits the topic as this node knows it. Otherwise it refuses. */
static int compare(cnk_gateway_reader *r, const cnk_meta_topic *topic) {
    const cnk_gateway_cursor *c = &r->cursor;
    for (uint32_t i = 0; i < c->count && has_other_id(c, topic); i++)
        if (check_position(r, i) != 0) return r->status;

    if (!topic) return refuse(r, 404, "there is no topic '%s'", r->call.name);
    if (c->count > 0 && c->partitions[c->count - 1] >= topic->partition_count)
        return refuse(r, 404, "there is no partition %d; the topic has partitions 0 to %d",
                      (int)c->partitions[c->count - 1], (int)topic->partition_count - 1);
    if (c->whole && topic->partition_count > COUNT_MAX)
        return refuse(
            r, 400,
            "the topic has %d partitions, and a request reads %d at most. Make several requests with the same "
            "'from': add partition=0-%d to the first, and so on",
            (int)topic->partition_count, COUNT_MAX, COUNT_MAX - 1);
    return 0;
}

/* Added partitions are read from offset 0. Returns 0 or ENOMEM. */
static int take_partitions(cnk_gateway_reader *r, const cnk_meta_topic *topic) {
    cnk_gateway_cursor *c = &r->cursor;
    c->topic_id = topic->id;
    for (; c->whole && c->count < (uint32_t)topic->partition_count; c->count++) {
        c->partitions[c->count] = (int32_t)c->count;
        c->offsets[c->count] = 0;
    }
    if (cnk_array_reserve((void **)&r->stalls, &r->stall_capacity, c->count, sizeof *r->stalls)) return CHRONIK_ENOMEM;
    while (r->watches.count < c->count) {
        r->stalls[r->watches.count] = (cnk_gateway_stall){0};
        if (cnk_gateway_watches_add(&r->watches)) return CHRONIK_ENOMEM;
    }
    return 0;
}

static bool has_due(const cnk_gateway_reader *r) {
    for (uint32_t i = 0; i < r->cursor.count; i++)
        if (cnk_gateway_watches_is_due(&r->watches, i)) return true;
    return false;
}

static int open_pass(cnk_gateway_reader *r) {
    if (r->pass) return 0;
    if ((r->pass = cnk_calloc(1, sizeof *r->pass)) == NULL) return CHRONIK_ENOMEM;

    r->pass->first = r->cursor.turn;
    cnk_writer_growing(&r->pass->json, CNK_GATEWAY_RECORD_BYTES_MAX);
    return 0;
}

/* For the cursor of a promoted topic's source. It keeps the source's id meanwhile, since a client may resume at any event. */
static int carry_over(cnk_gateway_reader *r) {
    int rc = open_pass(r);
    for (uint32_t i = 0; rc == 0 && i < r->cursor.count; i++) {
        const cnk_position_verdict v = judge_position(r, i);
        if (v.state == CNK_POSITION_ROLLED_BACK) rc = roll_back(r, i, v.offset);
    }
    return rc;
}

static void begin_pass(cnk_gateway_reader *r, const cnk_meta_topic *topic) {
    int rc = has_other_id(&r->cursor, topic) ? carry_over(r) : 0;
    if (rc == 0) rc = take_partitions(r, topic);
    if (rc == 0 && !has_due(r)) {
        finish(r);
        return;
    }
    if (rc != 0 || open_pass(r) != 0) {
        finish_without_memory(r);
        return;
    }

    if (r->cursor.has_offsets)
        fetch_group(r);
    else
        find_offsets(r, r->cursor.timestamp < 0 ? r->cursor.timestamp : CNK_OFFSET_LATEST);
}

/* This node's metadata may be older than the cursor. So it refuses the cursor only once its metadata is current. */
static void check_topic(cnk_service_task *task) {
    cnk_gateway_reader *r = reader_of(task);
    const cnk_meta_topic *topic = topic_of(r);
    r->status = 0;
    if (!cnk_runtime_caller_may(&r->call.caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, r->call.name, r->why)) {
        r->status = 403;
    } else if (compare(r, topic) == 0) {
        begin_pass(r, topic);
        return;
    } else if (!cnk_service_metadata_is_current(task->shard, &r->metadata_asked)) {
        if (r->call.waiter && cnk_gateway_now_ns(task->shard) < r->begun_ns + CNK_SERVICE_LEADER_WAIT_MS * MS_NS) {
            cnk_service_sleep(task, PAUSE_FIRST_MS, check_topic);
            return;
        }
        refuse(r, 503, "this node does not know the topic or partition, and cannot reach the leader of the metadata");
    }
    finish(r);
}

void cnk_gateway_reader_read(cnk_gateway_reader *r, cnk_service_step *next) {
    const cnk_context *c = &r->call.caller.context;
    const uint32_t quota = cnk_shard_fetch_quota_bytes(r->call.task.shard, cnk_user_of(c->principal), c->client_id);
    const uint32_t share = quota / QUOTA_PARTS;
    r->bytes_max = c->peer && share < CNK_GATEWAY_READ_BYTES ? share + 1 : CNK_GATEWAY_READ_BYTES;
    r->next = next;
    r->records = 0;
    r->metadata_asked = 0;
    r->begun_ns = cnk_gateway_now_ns(r->call.task.shard);
    check_topic(&r->call.task);
}

void cnk_gateway_reader_free(cnk_gateway_reader *r) {
    cnk_gateway_watches_free(&r->watches);
    cnk_free(r->stalls);
}

/* ---- stalls --------------------------------------------------------------------------------------------------------- */

int cnk_gateway_reader_stalled(const cnk_gateway_reader *r, uint32_t from) {
    for (uint32_t i = from; i < r->watches.count; i++)
        if (r->stalls[i].error) return (int)i;
    return -1;
}

/* Records may be left out only if they are lost: a copy can be restored, and other failures pass. */
static bool is_lost(const cnk_gateway_stall *s) {
    return s->damage_end > 0 && !s->has_copy && !s->of_registry && s->error != CHRONIK_ESTORAGE &&
           s->error != CHRONIK_ENOMEM;
}

void cnk_gateway_reader_stall_why(const cnk_gateway_reader *r, uint32_t index, char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    const cnk_gateway_stall *s = &r->stalls[index];
    const int partition = (int)r->cursor.partitions[index];
    char why[CNK_FORWARD_WHY_BYTES], remedy[160] = "";
    const char *of_store = is_lost(s) ? NULL : store_fault(r, s->error);
    const char *cause = s->is_halted                    ? CNK_HALTED_WHY
                        : of_store                      ? of_store
                        : s->of_registry                ? r->registry_why
                        : s->error == CHRONIK_ETOOLARGE ? "the record exceeds 128 MiB as JSON; read it on Kafka's port"
                        : s->error == CHRONIK_EAGAIN    ? "the node has no memory for the read now"
                                                        : cnk_broker_forward_why(s->error, s->node, why);
    if (s->of_registry) snprintf(remedy, sizeof remedy, ". With raw=true, records need no schemas");
    if (is_lost(s))
        snprintf(remedy, sizeof remedy,
                 ". To leave out the records before offset %" PRId64 ", add ,%d:%" PRId64 " to the cursor",
                 s->damage_end, partition, s->damage_end);
    snprintf(ret_why, CNK_RUNTIME_WHY_BYTES, "cannot read partition %d at offset %" PRId64 ": %s%s", partition,
             r->cursor.offsets[index], cause, remedy);
}

void cnk_gateway_reader_stall_put(const cnk_gateway_reader *r, uint32_t index, cnk_writer *w) {
    char why[CNK_RUNTIME_WHY_BYTES];
    cnk_gateway_reader_stall_why(r, index, why);
    cnk_json_object(w, NULL);
    cnk_json_int(w, "partition", r->cursor.partitions[index]);
    cnk_json_int(w, "offset", r->cursor.offsets[index]);
    cnk_json_string(w, "error", why);
    cnk_json_object_end(w);
}
