/* See opened.h. The items point into copies of the batches, so the log's memory is free before the next step. */
#include "broker/schedule/opened.h"

#include "broker/shard/shard.h"

enum { ITEMS_MAX = 65536, BYTES_ENOUGH = 4 << 20, OPENED_MAX = 64 << 20, CHUNK_BYTES = 16 << 10 };

static cnk_schedule_opened *opened_of(cnk_service_task *t) { return CNK_CONTAINER(t, cnk_schedule_opened, inner); }

static int add_item(cnk_schedule_opened *o, cnk_schedule_item item) {
    void *items = o->items;
    if (o->count == o->capacity && cnk_array_reserve(&items, &o->capacity, o->count + 1, sizeof item) != 0)
        return CHRONIK_ENOMEM;

    o->items = items;
    o->items[o->count++] = item;
    if (item.end > o->next) o->next = item.end;
    return 0;
}

static int add_hole(cnk_schedule_opened *o, int64_t first, int64_t end) {
    return add_item(o, (cnk_schedule_item){.kind = CNK_SCHEDULE_HOLE, .end = end, .record.offset = first});
}

static int add_records(cnk_schedule_opened *o, const cnk_batch *b, cnk_records *records) {
    const size_t len = (size_t)(records->end - records->p);
    uint8_t *copy = cnk_arena_alloc(&o->arena, len + 1);
    if (!copy) return CHRONIK_ENOMEM;
    if (len > 0) memcpy(copy, records->p, len);
    records->p = copy;
    records->end = copy + len;

    const int64_t from = o->whole && b->count <= ITEMS_MAX ? b->base_offset : o->scan.offset;
    cnk_schedule_item item = {.kind = cnk_schedule_kind_of(b), .is_transactional = cnk_batch_transactional(b)};
    if (o->count == 0) o->first_producer = b->producer_id;

    while (o->count < ITEMS_MAX) {
        const int rc = cnk_records_next(records, &item.record);
        if (rc != 1) return rc;
        if (item.record.offset < b->base_offset || item.record.offset - b->base_offset > b->last_offset_delta)
            return CHRONIK_ECORRUPTMESSAGE;

        item.end = item.record.offset + 1;
        if (item.record.offset >= from && add_item(o, item) != 0) return CHRONIK_ENOMEM;
    }
    return 0;
}

/* A batch's checksum is right, so one that cannot be opened has come that way, and is a hole on every node. */
static int open_batch(cnk_schedule_opened *o, const cnk_batch *b) {
    const int64_t end = b->base_offset + b->last_offset_delta + 1;
    if (b->count == 0) return add_hole(o, b->base_offset, end);

    cnk_records records;
    int rc = cnk_records_open(b, OPENED_MAX, &records);
    if (rc == 0) {
        rc = add_records(o, b, &records);
        cnk_records_close(&records);
    }
    return rc == 0 || rc == CHRONIK_ENOMEM ? rc : add_hole(o, b->base_offset, end);
}

/* On the shard's thread, it returns EAGAIN at a compressed batch. */
static int open_batches(cnk_schedule_opened *o, bool is_job) {
    cnk_log_batch_reader *reader = &o->scan.batches;
    while (o->count < ITEMS_MAX && o->arena.total < BYTES_ENOUGH) {
        int rc = o->has_batch ? 1 : cnk_log_batch_reader_batch(reader);
        if (rc == 0) o->next = o->scan.next;
        if (rc != 1) return rc;

        o->has_batch = !is_job && cnk_batch_codec(&reader->batch) != 0;
        rc = o->has_batch ? CHRONIK_EAGAIN : open_batch(o, &reader->batch);
        if (rc != 0) return rc;
    }
    return 0;
}

static int open_in_job(cnk_service_task *t) { return open_batches(opened_of(t), true); }

static void finish(cnk_service_task *t) {
    cnk_schedule_opened *o = opened_of(t);
    cnk_service_scan_end(&o->scan);
    cnk_service_task_end(o->outer, t->error, NULL);
}

static void on_read(cnk_service_task *t) {
    cnk_schedule_opened *o = opened_of(t);
    if (o->scan.deleted)
        t->error = add_hole(o, o->scan.offset, o->scan.next);
    else if (t->error == 0)
        t->error = open_batches(o, false);

    if (o->has_batch)
        cnk_service_compute(t, t->shard->broker->io, open_in_job, finish);
    else
        finish(t);
}

static void cancel(cnk_service_task *outer) { cnk_service_task_cancel(&((cnk_schedule_opened *)outer->op)->inner); }

void cnk_schedule_read(cnk_service_task *task, cnk_schedule_opened *o, cnk_service_step *next) {
    cnk_service_task_begin(task, cancel, next);
    task->op = o;

    o->outer = task;
    o->inner = cnk_service_task_inner(task->shard);
    o->next = o->scan.offset;
    cnk_arena_init(&o->arena, CHUNK_BYTES, 0);
    cnk_service_read(&o->inner, &o->scan, on_read);
}

void cnk_schedule_opened_free(cnk_schedule_opened *o) {
    cnk_free(o->items);
    cnk_arena_free(&o->arena);
    *o = (cnk_schedule_opened){0};
}
