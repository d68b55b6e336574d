/* What an event says of partitions, its names with values, its data and records. On the thread that has the event. */
#include <chronik/admin.h>
#include <chronik/machine.h>

#include "node/client/call.h"
#include "node/client/consumer_events.h"
#include "node/client/proxy.h"
#include "node/client/worker_lease.h"
#include "storage/log/batch_reader.h"

/* The partition at hand; NULL: the event is of none. */
static const client_row *row_of(const chronik_event *event) {
    if (event && event->row) return event->row;
    const client_call *call = event ? cnk_call_of(event) : NULL;
    if (!call) return NULL;
    if (call->hit_row) return call->hit_row;
    if (call->row_count > 0) return &call->rows[call->row_at ? call->row_at - 1 : 0];
    return call->topic[0] ? &call->one : NULL;
}

int chronik_event_next_partition(chronik_event *event) {
    client_call *call = event ? cnk_call_of(event) : NULL;
    if (!call || call->row_at >= call->row_count) return 0;
    const client_row *row = &call->rows[call->row_at++];
    call->hit_row = NULL;
    event->error = row->error;
    event->text = row->text ? row->text : row->error ? chronik_strerror(row->error) : "";
    return 1;
}

size_t chronik_event_missing(const chronik_event *event) {
    const client_call *call = event ? cnk_call_of(event) : NULL;
    return call ? call->missing : 0;
}

int chronik_event_next_value(chronik_event *event, const char **ret_name, const char **ret_value) {
    client_call *call = event ? cnk_call_of(event) : NULL;
    if (!call) return cnk_queue_log_next_value(event, ret_name, ret_value);
    if (call->value_at >= call->value_count) return 0;
    const client_value *v = &call->values[call->value_at++];
    if (ret_name) *ret_name = v->name;
    if (ret_value) *ret_value = v->value;
    return 1;
}

const char *chronik_event_topic(const chronik_event *event) {
    const client_row *row = row_of(event);
    return row ? row->topic : NULL;
}

const char *chronik_event_topic_id(const chronik_event *event) {
    const client_call *call = event ? cnk_call_of(event) : NULL;
    return call && call->topic_id[0] ? call->topic_id : NULL;
}

int32_t chronik_event_partition(const chronik_event *event) {
    const client_row *row = row_of(event);
    return row ? row->partition : -1;
}

int64_t chronik_event_offset(const chronik_event *event) {
    const client_row *row = row_of(event);
    return row ? row->offset : -1;
}

int64_t chronik_event_start_offset(const chronik_event *event) {
    const client_row *row = row_of(event);
    return row ? row->start : -1;
}

int64_t chronik_event_end_offset(const chronik_event *event) {
    const client_row *row = row_of(event);
    return row ? row->end : -1;
}

int64_t chronik_event_time_ms(const chronik_event *event) {
    const client_row *row = row_of(event);
    return row ? row->time_ms : event ? event->time_ms : 0;
}

/* ---- data ---------------------------------------------------------------------------------------------------------- */

/* A consumer remembers how far the program is. NULL: the event has no records of a consumer. */
static client_call *poll_of(const chronik_event *event) {
    client_call *call = cnk_call_of(event);
    return call && call->slot ? call : NULL;
}

static bool has_batches(const chronik_event *event) {
    return event->type == CHRONIK_EVENT_FETCHED || (event->type == CHRONIK_EVENT_APPLY && event->fetched);
}

const void *chronik_event_data(const chronik_event *event, size_t n, size_t *ret_len) {
    if (!event || !ret_len || (event->type != CHRONIK_EVENT_FETCHED && event->type != CHRONIK_EVENT_RESTORE))
        return NULL;
    const cnk_log_batch_reader *f = event->fetched;
    if (n >= f->slice_count || cnk_client_lease_of(event)) return NULL;
    if (has_batches(event) && poll_of(event) && !cnk_client_event_take_all(poll_of(event))) return NULL;
    cnk_event_copy *copy = cnk_event_copy_of(event);
    if (copy && !copy->take_all(copy)) return NULL;
    *ret_len = f->slices[n].iov_len;
    return f->slices[n].iov_base;
}

int64_t chronik_event_next_offset(const chronik_event *event) {
    return event && has_batches(event) ? cnk_log_batch_reader_next_offset(event->fetched) : -1;
}

static int next_hit(client_call *call, chronik_record *ret_record) {
    const client_hit *hit = call->u.request.hits;
    if (ret_record->size < CNK_RECORD_FIRST || ret_record->size > CNK_SIZED_MAX) return CHRONIK_EINVAL;
    if (call->u.request.hit_count == 0) return 0;
    const int rc = cnk_log_batch_reader_give(&call->u.request.reader, &hit->record, ret_record);
    if (rc == CHRONIK_ENOMEM) return rc; /* the next call tries the same hit */
    call->hit_row = &hit->row;
    call->u.request.hits++;
    call->u.request.hit_count--;
    return rc;
}

int chronik_event_record(chronik_event *event, chronik_record *ret_record) {
    if (!event || !ret_record) return CHRONIK_EINVAL;
    if (event->type == CHRONIK_EVENT_FOUND) return next_hit(CNK_CONTAINER(event, client_call, event), ret_record);
    if (event->type == CHRONIK_EVENT_ASSIGNED || event->type == CHRONIK_EVENT_REVOKED) return 0;
    if (!has_batches(event)) return event->type == CHRONIK_EVENT_APPLY ? 0 : CHRONIK_EINVAL;
    if (ret_record->size < CNK_RECORD_FIRST || ret_record->size > CNK_SIZED_MAX) return CHRONIK_EINVAL;
    worker_lease *lease = cnk_client_lease_of(event);
    if (lease) return lease->record(lease, event->fetched, ret_record);
    client_call *poll = poll_of(event);
    if (poll) return cnk_client_event_record(poll, ret_record);
    cnk_event_copy *copy = cnk_event_copy_of(event);
    return copy ? copy->record(copy, ret_record)
                : cnk_log_batch_reader_record(event->fetched, ret_record, &(int64_t){0});
}
