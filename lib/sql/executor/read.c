/* See read.h. The callbacks run on shard 0's thread. */
#include "sql/executor/read.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/service/stale_copy.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/warnings.h"
#include "sql/executor/snapshot.h"
#include "storage/log/leap.h"

typedef struct bounds_call {
    executor_call call;
    const cnk_meta_topic *topic;
    cnk_decode_session *session;
    cnk_service_bounds op;
    char refusal[CNK_RUNTIME_WHY_BYTES];
} bounds_call;

typedef struct time_call {
    executor_call call;
    cnk_context context;
    cnk_list_offsets op;
    cnk_list_offsets_part part;
} time_call;

int cnk_executor_read_error(const executor_topic *topic, int32_t partition, int64_t offset, int error,
                            chronik_error *err) {
    const char *why = chronik_strerror(error);
    char place[40] = "";
    switch (error) {
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_EAGAIN:
    case CHRONIK_ENOTLEADER:
    case CHRONIK_ELEADERUNAVAILABLE:
        error = CHRONIK_ELEADERUNAVAILABLE;
        why = "its leader or the object store does not answer; try again";
        break;
    case CHRONIK_EOFFSETRANGE:
        why = "its records were compacted or deleted meanwhile; try again, or narrow by _timestamp";
        break;
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EUNKNOWNTOPICID:
        error = CHRONIK_EUNKNOWNTOPIC;
        why = "the topic was deleted";
        break;
    case CHRONIK_ESTORAGE: why = CNK_STORAGE_WHY; break;
    case CHRONIK_ECORRUPT:
    case CHRONIK_ECORRUPTMESSAGE:
        why = "its records are damaged, or gone from the object store; the node's log says which, and what to do";
        break;
    case CHRONIK_EBUSY: why = CNK_BUDGET_BUSY; break;
    case CHRONIK_EBOMB:
    case CHRONIK_ETOOLARGE:
        error = CHRONIK_ETOOLARGE;
        why = "its batches exceed the memory for SQL; raise sql.memory.bytes";
        break;
    default: break;
    }
    if (offset >= 0) snprintf(place, sizeof place, " at offset %" PRId64, offset);
    return cnk_error(err, error, 0, "cannot read partition %" PRId32 " of '%s'%s: %s", partition, topic->meta->name,
                     place, why);
}

/* By id, so that a new topic of the same name is never read. */
static cnk_route route_of(const executor_topic *topic, int32_t partition) {
    return (cnk_route){.topic_id = topic->meta->id, .partition = partition};
}

static void on_ended(cnk_service_task *t) { cnk_executor_call_done(CNK_CONTAINER(t, executor_call, task)); }
static void cancel(executor_call *call) { cnk_service_task_cancel(&call->task); }

/* ---- bounds --------------------------------------------------------------------------------------------------------- */

static void bounds_begin(executor_call *call) {
    bounds_call *c = CNK_CONTAINER(call, bounds_call, call);
    const cnk_runtime_caller *caller = call->run->x->caller;
    c->op.context = &caller->context;
    cnk_decode_session_begin(c->session, call->run->executor->rt->decode, call->run->x->for_view);
    c->session->is_plain |= call->run->x->decodes_plainly;
    c->session->is_for_view = call->run->x->for_view;
    cnk_permit_take(&c->session->permit, &caller->context);
    if (!cnk_runtime_caller_may(caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, c->topic->name, c->refusal)) {
        cnk_executor_call_done(call);
        return;
    }

    cnk_write_bytes(call->run->x->sources, c->topic->name, strlen(c->topic->name) + 1);
    cnk_service_find_bounds(&call->task, &c->op, on_ended);
}

static int note_held(executor_topic *topic, const cnk_service_bound *parts, size_t count, chronik_error *err) {
    char text[CNK_TOPIC_NAME_MAX + 160];
    size_t i = 0;
    while (i < count && (parts[i].error || parts[i].end >= parts[i].high_watermark)) i++;
    if (i == count || topic->meta->settings.view) return 0; /* a view's own round is no cause for a warning */
    snprintf(text, sizeof text, CNK_HELD_WARNING_FORMAT, topic->meta->name);
    topic->held_note = cnk_strdup(text);
    return topic->held_note ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}

static int note_stale(executor_topic *topic, const cnk_service_bound *parts, size_t count, chronik_error *err) {
    char text[CNK_TOPIC_NAME_MAX + 160];
    size_t i = 0;
    while (i < count && (parts[i].error || parts[i].behind_ms < CNK_SERVICE_STALE_MS)) i++;
    if (i == count) return 0;
    snprintf(text, sizeof text, CNK_SERVICE_STALE_FORMAT, topic->meta->name);
    topic->held_note = cnk_strdup(text);
    return topic->held_note ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}

int cnk_executor_topic_open(executor_run *run, executor_topic *topic, chronik_error *err) {
    if (topic->bounds) return 0;
    if (topic->meta->settings.schedules && !run->x->for_view) /* a view of 0.1.6 goes on */
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "topic %.100s is a scheduling topic, whose log also has cancelled and delivered records. "
                         "'chronik-ctl schedule list' gives the waiting ones",
                         topic->meta->name);

    int rc = run->x->snapshot ? cnk_executor_snapshot_take(run, err) : 0;
    if (rc) return rc;

    const size_t count = (size_t)topic->meta->partition_count;
    cnk_service_bound *parts = cnk_calloc(count + 1, sizeof *parts);
    if (!parts) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (size_t i = 0; i < count; i++) parts[i].route = route_of(topic, (int32_t)i);
    bounds_call c = {.topic = topic->meta, .session = &topic->session, .op = {.parts = parts, .part_count = count}};
    cnk_executor_call_send(run, &c.call, bounds_begin, cancel);
    rc = cnk_executor_call_wait(&c.call, err);
    if (!rc && c.refusal[0]) rc = cnk_error(err, CHRONIK_ETOPICAUTH, 0, "%s", c.refusal);
    if (!rc && !run->x->for_view) rc = note_stale(topic, parts, count, err);
    if (!rc && !topic->held_note) rc = note_held(topic, parts, count, err);
    if (rc) {
        cnk_free(parts);
        return rc;
    }
    for (size_t i = 0; i < count; i++)
        if (parts[i].unconfirmed) parts[i].error = CHRONIK_ELEADERUNAVAILABLE; /* a replica may be behind */
    for (size_t i = 0; run->x->snapshot && i < count; i++) cnk_executor_snapshot_apply(run->x->snapshot, &parts[i]);
    topic->bounds = parts;
    run->has_checked_ends = false;
    return 0;
}

static void bounds_begin_again(executor_call *call) {
    bounds_call *c = CNK_CONTAINER(call, bounds_call, call);
    c->op.context = &call->run->x->caller->context;
    cnk_service_find_bounds(&call->task, &c->op, on_ended);
}

int cnk_executor_bounds_find(executor_run *run, cnk_service_bound *parts, size_t count, chronik_error *err) {
    bounds_call c = {.op = {.parts = parts, .part_count = count}};
    cnk_executor_call_send(run, &c.call, bounds_begin_again, cancel);
    return cnk_executor_call_wait(&c.call, err);
}

/* ---- times ---------------------------------------------------------------------------------------------------------- */

static void time_begin(executor_call *call) {
    time_call *c = CNK_CONTAINER(call, time_call, call);
    c->context = call->run->x->caller->context;
    c->context.deadline_ns = cnk_executor_now_ns(call->run->executor) + CNK_SERVICE_SCAN_TIMEOUT_MS * UINT64_C(1000000);
    cnk_service_list_offsets(&call->task, &c->op, on_ended);
}

int cnk_executor_time_find(executor_run *run, const executor_topic *topic, int32_t partition, int64_t timestamp,
                           cnk_offsets *offsets, chronik_error *err) {
    time_call c = {.part = {.route = route_of(topic, partition), .leader_epoch = -1, .timestamp = timestamp}};
    c.op = (cnk_list_offsets){.context = &c.context,
                              .read_committed = true,
                              .any_replica = offsets->to <= topic->bounds[partition].local_end,
                              .parts = &c.part,
                              .part_count = 1};
    cnk_executor_call_send(run, &c.call, time_begin, cancel);
    const int rc = cnk_executor_call_wait(&c.call, err);
    if (rc) return rc;
    if (c.part.error) return cnk_executor_read_error(topic, partition, -1, c.part.error, err);
    if (c.part.offset < 0) offsets->from = offsets->to;
    if (c.part.offset > offsets->from) offsets->from = c.part.offset;
    return 0;
}

/* ---- batches -------------------------------------------------------------------------------------------------------- */

/* V22. A fetch may go far beyond a window, so only the share of the wanted offsets counts. */
static void charge_owner(const executor_read *r) {
    const int64_t fetched = r->fetch.next - r->offsets.from, wanted = r->offsets.to - r->offsets.from;
    const double share = wanted < fetched ? (double)wanted / (double)fetched : 1;
    (void)cnk_runtime_caller_charge(r->call.run->x->caller, CNK_QUOTA_FETCH, (size_t)((double)r->bytes.len * share));
}

static void fetch_done(cnk_service_task *t) {
    executor_read *r = CNK_CONTAINER(t, executor_read, call.task);
    cnk_service_scan *f = &r->fetch;
    const cnk_log_batch_reader *got = &f->batches;
    (void)cnk_writer_reserve(&r->bytes, got->at.left);
    for (size_t i = 0; i < got->slice_count; i++)
        cnk_write_bytes(&r->bytes, got->slices[i].iov_base, got->slices[i].iov_len);
    if (got->aborted.count > 0)
        cnk_write_bytes(&r->aborted, got->aborted.rows, got->aborted.count * sizeof *got->aborted.rows);
    r->overtaken = cnk_broker_fetch_compaction_reach(&f->op) > r->topic->bounds[r->partition].end;
    if (r->call.run->x->for_view) charge_owner(r);
    cnk_service_scan_end(f);
    cnk_executor_call_done(&r->call);
}

static void fetch_begin(executor_call *call) {
    executor_read *r = CNK_CONTAINER(call, executor_read, call);
    r->fetch.context = call->run->x->caller->context;
    cnk_service_read(&call->task, &r->fetch, fetch_done);
}

void cnk_executor_read_send(executor_run *run, executor_read *r, uint32_t bytes, int idle) {
    if (!r->bytes.growing) {
        cnk_writer_growing(&r->bytes, 0);
        cnk_writer_growing(&r->aborted, 0);
    }
    r->bytes.len = r->aborted.len = 0;
    r->fetch = (cnk_service_scan){.route = route_of(r->topic, r->partition),
                                  .offset = r->offsets.from,
                                  .local_end = r->topic->bounds[r->partition].local_end,
                                  .bytes = bytes,
                                  .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                  .idle = idle,
                                  .paced_by = run->executor->rt->wal};
    cnk_executor_call_send(run, &r->call, fetch_begin, cancel);
}

/* Markers and aborted records have their batches here, so only compaction leaves an offset without a record. */
static bool has_holes(const executor_read *r) {
    int64_t next = r->offsets.from;
    cnk_batch b;

    for (size_t at = 0; next < r->offsets.to && at < r->bytes.len; at += b.len) {
        if (cnk_batch_parse(r->bytes.data + at, r->bytes.len - at, &b) != 0) break;

        const int64_t end = b.base_offset + b.last_offset_delta + 1;
        if (end <= next) continue;
        if (b.base_offset > next || (b.count <= b.last_offset_delta && !cnk_log_is_leap(b.data))) return true;
        next = end;
    }
    return false;
}

int cnk_executor_read_wait(executor_read *r, chronik_error *err) {
    int rc = cnk_executor_call_wait(&r->call, err);
    if (rc) return rc;
    rc = r->overtaken ? CHRONIK_EOFFSETRANGE : r->call.task.error;
    if (r->fetch.deleted && r->skips_expired && !r->call.run->x->snapshot) rc = 0;
    if (r->bytes.error || r->aborted.error) rc = CHRONIK_ENOMEM;
    if (rc) return cnk_executor_read_error(r->topic, r->partition, r->offsets.from, rc, err);
    if (r->fetch.next < r->offsets.to) r->offsets.to = r->fetch.next;
    if (r->call.run->x->for_view && has_holes(r)) r->call.run->x->has_met_holes = true;
    r->slice = (struct iovec){r->bytes.data, r->bytes.len};
    cnk_log_batch_reader_set(&r->batches, &r->slice, 1, r->offsets.from, INT64_MAX);
    cnk_log_batch_reader_set_aborted(&r->batches, (const void *)r->aborted.data,
                                     r->aborted.len / sizeof(cnk_log_aborted));
    return 0;
}

int cnk_executor_read_note_expired(executor_topic *topic, chronik_error *err) {
    char text[CNK_TOPIC_NAME_MAX + 128];
    if (topic->expired_note) return 0;
    snprintf(text, sizeof text,
             "the oldest records of '%s' expired or were deleted while the statement ran, and are left out",
             topic->meta->name);
    topic->expired_note = cnk_strdup(text);
    return topic->expired_note ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}

void cnk_executor_read_free(executor_read *r) {
    cnk_log_batch_reader_free(&r->batches);
    cnk_writer_free(&r->bytes);
    cnk_writer_free(&r->aborted);
    memset(r, 0, sizeof *r);
}
