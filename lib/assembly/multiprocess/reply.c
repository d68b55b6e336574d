/* See reply.h. A body has the event's type, or 0 in a plain reply; its error, text and numbers; and then its details. */
#include "assembly/multiprocess/reply.h"

#include <chronik/admin.h>

#include "node/client/event_rows.h"
#include "assembly/multiprocess/calls.h"
#include "assembly/multiprocess/stream.h"

/* ---- writing ------------------------------------------------------------------------------------------------------ */

static void write_head(cnk_writer *to, int type, int error, cnk_text text, int64_t a, int64_t b) {
    cnk_write_u8(to, (uint8_t)type);
    cnk_write_varint(to, error);
    cnk_write_text(to, (cnk_text){text.p, text.len + 1});
    cnk_write_varint(to, a);
    cnk_write_varint(to, b);
}

static void write_row(cnk_writer *to, const client_row *row) {
    const int64_t numbers[] = {row->partition, row->error, row->offset, row->start, row->end, row->time_ms};

    cnk_shared_string_write(to, row->topic);
    cnk_shared_string_write(to, row->text);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) cnk_write_varint(to, numbers[i]);
}

static void write_details(cnk_writer *to, const client_call *call) {
    const bool has_one = call->row_count == 0 && call->topic[0];
    cnk_write_u8(to, has_one);
    if (has_one) write_row(to, &call->one);

    cnk_write_uvarint(to, call->missing);
    cnk_write_uvarint(to, call->row_count);
    for (size_t i = 0; i < call->row_count; i++) write_row(to, &call->rows[i]);

    cnk_write_uvarint(to, call->value_count);
    for (size_t i = 0; i < call->value_count; i++) {
        cnk_shared_string_write(to, call->values[i].name);
        cnk_shared_string_write(to, call->values[i].value);
    }
}

static void write_batches(cnk_writer *to, const cnk_log_batch_reader *f, const cnk_event_tie *tie) {
    cnk_write_u8(to, (uint8_t)tie->hold);
    cnk_write_le32(to, tie->place);
    cnk_write_le32(to, tie->epoch);
    cnk_write_varint(to, tie->next);
    cnk_write_varint(to, f->wanted);
    cnk_write_varint(to, f->limit);

    cnk_write_uvarint(to, f->aborted.count);
    for (size_t i = 0; i < f->aborted.count; i++) {
        cnk_write_varint(to, f->aborted.rows[i].producer_id);
        cnk_write_varint(to, f->aborted.rows[i].first_offset);
    }

    /* max.poll.records may leave most of a fetch behind the limit. */
    cnk_slices all = {f->slices, 0, cnk_log_batch_reader_wanted_bytes(f)};
    cnk_write_le32(to, (uint32_t)all.left);
    uint8_t *data = all.left > 0 ? cnk_write_space(to, all.left) : NULL;
    if (data) cnk_slices_copy(&all, data, all.left);
}

static void write_field(cnk_writer *to, const uint8_t *data, int64_t len) {
    cnk_write_text(to, data && len >= 0 ? (cnk_text){(const char *)data, (size_t)len} : (cnk_text){0});
}

static void write_hits(cnk_writer *to, const client_hit *hits, size_t count) {
    cnk_write_uvarint(to, count);

    for (size_t i = 0; i < count; i++) {
        const cnk_record *r = &hits[i].record;
        write_row(to, &hits[i].row);
        cnk_write_varint(to, r->offset);
        cnk_write_varint(to, r->timestamp);
        write_field(to, r->key, r->key_len);
        write_field(to, r->value, r->value_len);
        cnk_write_varint(to, r->header_count);
        write_field(to, r->headers, r->headers_len);
    }
}

static void write_table(cnk_writer *to, const client_table *t) {
    cnk_write_text(to, t->cells);
    cnk_write_text(to, t->warnings);
    cnk_write_uvarint(to, t->column_count);
    cnk_write_uvarint(to, t->warning_count);
    cnk_write_uvarint(to, t->rows_left);
}

void cnk_shared_reply_write_plain(cnk_writer *to, uint64_t id, int error, const char *text, int64_t a, int64_t b) {
    const size_t at = cnk_shared_frame_begin(to, FRAME_REPLY, id);
    write_head(to, 0, error, cnk_text_of(error && !text[0] ? chronik_strerror(error) : text), a, b);
    cnk_shared_frame_end(to, at);
}

void cnk_shared_reply_write(cnk_writer *to, uint64_t id, cnk_proxy_op op, const chronik_event *event,
                            const cnk_event_tie *tie) {
    const client_call *call = CNK_CONTAINER(event, client_call, event);
    cnk_text text = cnk_text_of(chronik_event_text(event));
    if (op == CNK_PROXY_REQUEST && !event->error && event->b > 0) text.len = (size_t)event->b;

    const size_t at = cnk_shared_frame_begin(to, FRAME_REPLY, id);
    write_head(to, event->type, event->error, text, event->a, event->b);
    write_details(to, call);
    if (event->type == CHRONIK_EVENT_FETCHED) write_batches(to, event->fetched, tie);
    if (event->type == CHRONIK_EVENT_FETCHED) cnk_shared_string_write(to, chronik_event_topic_id(event));
    if (event->type == CHRONIK_EVENT_FOUND) write_hits(to, call->u.request.hits, call->u.request.hit_count);
    if (event->type == CHRONIK_EVENT_ROWS && !event->error) write_table(to, call->u.request.table);
    cnk_shared_frame_end(to, at);
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

static const char *read_required(cnk_reader *from) {
    const char *text = cnk_shared_string_read(from);
    return text ? text : "";
}

static void read_row(cnk_reader *from, client_row *row) {
    row->topic = cnk_shared_string_read(from);
    row->text = cnk_shared_string_read(from);
    row->partition = (int32_t)cnk_read_varint(from);
    row->error = (int)cnk_read_varint(from);
    row->offset = cnk_read_varint(from);
    row->start = cnk_read_varint(from);
    row->end = cnk_read_varint(from);
    row->time_ms = cnk_read_varint(from);
}

static void read_details(cnk_reader *from, client_call *call) {
    if (cnk_read_u8(from)) {
        read_row(from, &call->one);
        call->hit_row = &call->one;
    }

    call->missing = (size_t)cnk_read_uvarint(from);
    call->rows = cnk_shared_array_read(from, &call->arena, sizeof *call->rows, &call->row_count);
    for (size_t i = 0; i < call->row_count; i++) read_row(from, &call->rows[i]);

    call->values = cnk_shared_array_read(from, &call->arena, sizeof *call->values, &call->value_count);
    for (size_t i = 0; i < call->value_count; i++) {
        call->values[i].name = read_required(from);
        call->values[i].value = cnk_shared_string_read(from);
    }
}

/* The batch reader adds deltas to them. */
static bool has_valid_offsets(cnk_reader batches) {
    while (cnk_reader_left(&batches) >= CNK_BATCH_HEADER_BYTES) {
        if (cnk_read_be64(&batches) > (uint64_t)INT64_MAX - UINT32_MAX) return false;
        (void)cnk_read_bytes(&batches, cnk_read_be32(&batches));
    }
    return true;
}

static void read_batches(cnk_reader *from, client_call *call, cnk_event_tie *tie) {
    tie->hold = cnk_read_u8(from);
    tie->place = cnk_read_le32(from);
    tie->epoch = cnk_read_le32(from);
    tie->next = cnk_read_varint(from);
    const int64_t wanted = cnk_read_varint(from);
    const int64_t limit = cnk_read_varint(from);

    size_t count;
    cnk_log_aborted *aborted = cnk_shared_array_read(from, &call->arena, sizeof *aborted, &count);
    for (size_t i = 0; i < count; i++) {
        aborted[i].producer_id = cnk_read_varint(from);
        aborted[i].first_offset = cnk_read_varint(from);
    }

    const cnk_text data = cnk_read_text(from);
    if (data.p && !has_valid_offsets(cnk_reader_of(data.p, data.len))) cnk_reader_fail(from);
    call->u.fetch.rest = (struct iovec){(void *)data.p, data.p ? data.len : 0};
    cnk_log_batch_reader_set(&call->u.fetch.got, &call->u.fetch.rest, call->u.fetch.rest.iov_len > 0, wanted, limit);
    cnk_log_batch_reader_set_aborted(&call->u.fetch.got, aborted, count);
}

/* The reply of a server before 0.1.6 ends without it. */
static void read_topic_id(cnk_reader *from, client_call *call) {
    const char *id = cnk_reader_left(from) > 0 ? cnk_shared_string_read(from) : NULL;
    if (id && strlen(id) + 1 == sizeof call->topic_id) memcpy(call->topic_id, id, sizeof call->topic_id);
}

static int32_t read_field(cnk_reader *from, const uint8_t **ret_data) {
    const cnk_text text = cnk_read_text(from);
    *ret_data = (const uint8_t *)text.p;
    return text.p ? (int32_t)text.len : -1;
}

static void read_hits(cnk_reader *from, client_call *call) {
    client_hit *hits = cnk_shared_array_read(from, &call->arena, sizeof *hits, &call->u.request.hit_count);
    call->u.request.hits = hits;

    for (size_t i = 0; i < call->u.request.hit_count; i++) {
        cnk_record *r = &hits[i].record;
        read_row(from, &hits[i].row);
        r->offset = cnk_read_varint(from);
        r->timestamp = cnk_read_varint(from);
        r->key_len = read_field(from, &r->key);
        r->value_len = read_field(from, &r->value);
        r->header_count = (int32_t)(cnk_read_varint(from) & INT32_MAX);

        const int32_t len = read_field(from, &r->headers);
        r->headers_len = len < 0 ? 0 : (uint32_t)len;
    }
}

static int read_table(cnk_reader *from, client_call *call) {
    client_table t = {0};

    t.cells = cnk_read_text(from);
    t.warnings = cnk_read_text(from);
    t.column_count = (size_t)cnk_read_uvarint(from);
    t.warning_count = (size_t)cnk_read_uvarint(from);
    t.rows_left = cnk_read_uvarint(from);
    return from->error ? from->error : cnk_call_table_set(call, &t);
}

static int read_rest(cnk_reader *from, const chronik_event *event, client_call *call, cnk_event_tie *tie) {
    const bool is_change = event->type == CHRONIK_EVENT_ASSIGNED || event->type == CHRONIK_EVENT_REVOKED;
    if (call->event.type != (is_change ? CHRONIK_EVENT_FETCHED : event->type)) return CHRONIK_EPROTO;

    read_details(from, call);
    if (event->type == CHRONIK_EVENT_FETCHED) read_batches(from, call, tie);
    if (event->type == CHRONIK_EVENT_FETCHED) read_topic_id(from, call);
    if (event->type == CHRONIK_EVENT_FOUND) read_hits(from, call);
    return event->type == CHRONIK_EVENT_ROWS && !event->error ? read_table(from, call) : from->error;
}

int cnk_shared_reply_read(const cnk_reader *body, client_call *call, cnk_event_tie *ret_tie) {
    const size_t len = cnk_reader_left(body);
    const char *copy = cnk_call_text(call, (const char *)body->p, len);
    if (!copy) return CHRONIK_ENOMEM;

    cnk_reader from = cnk_reader_of(copy, len);
    chronik_event event = call->event;
    const int type = cnk_read_u8(&from);
    if (type != 0) event.type = type;
    event.error = (int)cnk_read_varint(&from);
    event.text = read_required(&from);
    event.a = cnk_read_varint(&from);
    event.b = cnk_read_varint(&from);

    *ret_tie = (cnk_event_tie){0};
    const int rc = type != 0 ? read_rest(&from, &event, call, ret_tie) : from.error;
    if (rc == 0) {
        call->event = event;
        return 0;
    }

    call->hit_row = NULL;
    call->missing = call->row_count = call->value_count = 0;
    memset(&call->u, 0, sizeof call->u);
    return rc;
}

void cnk_shared_reply_free(client_call *call) {
    if (call->event.type == CHRONIK_EVENT_FETCHED) cnk_log_batch_reader_free(&call->u.fetch.got);
    if (call->event.type == CHRONIK_EVENT_FOUND) cnk_log_batch_reader_free(&call->u.request.reader);
}
