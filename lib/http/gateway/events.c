/* Server-sent events (N17), as the HTML standard defines them in section 9.2. See read.h.
 *
 *     read ─► check the login ─► send ─► wait for the client, the quota, or a partition ─► read ─► …
 *
 * An event's id is the cursor behind it, so a client resumes after the last whole event that it has got.
 *
 * An EventSource reconnects when a stream ends, but gives up for good at any status other than 200. So a lasting refusal
 * is a status if the head is not sent yet, and a passing one is always a stream that ends. */
#include <stdio.h>

#include "http/gateway/gateway.h"
#include "http/gateway/read.h"
#include "platform/base/json_writer.h"
#include "platform/http/accept.h"
#include "platform/http/text.h"

#define MS_NS UINT64_C(1000000)
#define MEDIA_TYPE "text/event-stream"
#define CONTENT_TYPE MEDIA_TYPE "; charset=utf-8" /* without it, general HTTP clients assume Latin-1 */
#define RETRY "retry: 1000\n"
#define NOT_BUFFERED "X-Accel-Buffering: no\r\n" /* for nginx */

enum { COMMENT_MS = 15000, RECORDS_MAX = 100000 };

static void read_again(cnk_service_task *task);

/* ---- the format ----------------------------------------------------------------------------------------------------- */

static void put_string(cnk_writer *w, const char *string) { cnk_write_bytes(w, string, strlen(string)); }

/* `type` is NULL for a record, which an EventSource gives to `onmessage`. Without a cursor, the last id stays. */
static void put_event(cnk_writer *w, const char *type, cnk_text json, const cnk_gateway_cursor *cursor) {
    char id[CNK_GATEWAY_CURSOR_TEXT_MAX];
    if (type) {
        put_string(w, "event: ");
        put_string(w, type);
        put_string(w, "\n");
    }
    put_string(w, "data: ");
    cnk_write_bytes(w, json.p, json.len);
    if (cursor) {
        put_string(w, "\nid: ");
        cnk_write_bytes(w, id, cnk_gateway_cursor_format(cursor, id));
    }
    put_string(w, "\n\n");
}

/* Takes the writer `json`. */
static void put_written_event(cnk_writer *w, const char *type, cnk_writer *json, const cnk_gateway_cursor *cursor) {
    put_event(w, type, (cnk_text){(const char *)json->data, json->len}, cursor);
    if (json->error) w->error = json->error;
    cnk_writer_free(json);
}

static void put_error(cnk_writer *w, int status, const char *why) {
    cnk_writer json;
    cnk_writer_growing(&json, 0);
    cnk_json_object(&json, NULL);
    cnk_json_string(&json, "error", why);
    cnk_json_int(&json, "status", status);
    cnk_json_object_end(&json);
    put_string(w, RETRY);
    put_written_event(w, "error", &json, NULL);
}

/* It fixes the meaning of from=end before any record comes. Some clients take an id only from an event with data. */
static void put_position(cnk_gateway_read *read) {
    const cnk_gateway_cursor *cursor = &read->reader.cursor;
    char next[CNK_GATEWAY_CURSOR_TEXT_MAX];
    cnk_writer json;
    cnk_writer_growing(&json, 0);
    cnk_json_object(&json, NULL);
    cnk_json_text(&json, "next", (cnk_text){next, cnk_gateway_cursor_format(cursor, next)});
    cnk_json_object_end(&json);
    put_string(&read->out, RETRY);
    put_written_event(&read->out, "position", &json, cursor);
}

static void put_stalls(cnk_gateway_read *read, uint64_t now) {
    cnk_gateway_reader *r = &read->reader;
    for (int i = cnk_gateway_reader_stalled(r, 0); i >= 0; i = cnk_gateway_reader_stalled(r, (uint32_t)i + 1)) {
        cnk_writer json;
        if (r->stalls[i].reported || now < r->stalls[i].since_ns + CNK_GATEWAY_READ_STALL_MS * MS_NS) continue;
        r->stalls[i].reported = true;
        cnk_writer_growing(&json, 0);
        cnk_gateway_reader_stall_put(r, (uint32_t)i, &json);
        put_written_event(&read->out, "stalled", &json, NULL);
    }
}

static size_t emit(cnk_gateway_reader *reader, cnk_gateway_item item, cnk_text json) {
    static const char *const types[] = {[CNK_GATEWAY_SKIPPED] = "skipped", [CNK_GATEWAY_LOST] = "lost"};
    cnk_writer *out = &CNK_CONTAINER(reader, cnk_gateway_read, reader)->out;
    put_event(out, types[item], json, &reader->cursor);
    return out->len;
}

/* ---- sending -------------------------------------------------------------------------------------------------------- */

static void on_drained(void *arg) {
    cnk_gateway_read *read = arg;
    read->stream.full = false;
    cnk_service_task_wake(&read->reader.call.task, 0);
}

static void send_events(cnk_gateway_read *read) {
    cnk_api_call *call = &read->reader.call;
    if (!read->stream.begun) cnk_http_stream_begin(call->waiter, 200, CONTENT_TYPE, NOT_BUFFERED, on_drained, read);
    read->stream.begun = true;
    read->stream.full = !cnk_http_stream_write(call->waiter, read->out.data, read->out.len);
    read->stream.sent_ns = cnk_gateway_now_ns(call->task.shard);
    cnk_writer_free(&read->out);
    cnk_writer_growing(&read->out, 0);
}

static void end(cnk_gateway_read *read) {
    cnk_gateway_reader *r = &read->reader;
    atomic_fetch_sub(&r->call.rt->readers.streams, 1);
    if (r->call.waiter && !read->stream.begun && r->status != 503) {
        cnk_api_refuse(&r->call, r->status, "%s", r->why);
        return;
    }
    if (r->call.waiter) {
        read->out.len = 0;
        read->out.error = 0;
        put_error(&read->out, r->status, r->why);
        const bool says_why = !read->out.error;
        if (!says_why) read->out.len = 0;
        send_events(read);
        cnk_http_stream_end(r->call.waiter, says_why);
    }
    cnk_api_close(&r->call);
}

/* Returns true if it has ended the call: the client has gone, or the reader has a status. */
static bool end_if_over(cnk_gateway_read *read) {
    if (read->reader.call.waiter && !read->reader.status) return false;
    end(read);
    return true;
}

/* ---- the steps ------------------------------------------------------------------------------------------------------ */

static void wait_for_work(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    if (end_if_over(read)) return;
    const uint64_t debt_ms = (cnk_api_charge(&read->reader.call, CNK_QUOTA_FETCH, 0) + MS_NS - 1) / MS_NS;
    if (read->stream.full)
        cnk_service_sleep(task, -1, wait_for_work);
    else if (debt_ms > 0)
        cnk_service_sleep(task, debt_ms < CNK_GATEWAY_READ_TICK_MS ? (int64_t)debt_ms : CNK_GATEWAY_READ_TICK_MS,
                          read_again);
    else
        cnk_gateway_watches_wait(&read->reader.watches, CNK_GATEWAY_READ_TICK_MS, read_again);
}

static void deliver(cnk_gateway_read *read) {
    cnk_gateway_reader *r = &read->reader;
    if (read->out.error && !r->status) {
        r->status = 503;
        snprintf(r->why, sizeof r->why, "out of memory");
    }
    if (end_if_over(read)) return;
    (void)cnk_api_charge(&r->call, CNK_QUOTA_FETCH, r->records > 0 ? read->out.len : 0);
    atomic_fetch_add(&r->call.rt->readers.records, r->records);
    send_events(read);
    wait_for_work(&r->call.task);
}

static void on_readmitted(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    if (read->reader.call.waiter)
        read->reader.status = cnk_gateway_readmit_status(&read->readmission, read->reader.why);
    deliver(read);
}

static void on_read(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    const uint64_t now = cnk_gateway_now_ns(task->shard);
    if (end_if_over(read)) return;
    put_stalls(read, now);
    if (!read->stream.begun) {
        put_position(read);
        deliver(read);
        return;
    }
    if (read->out.len == 0 && now >= read->stream.sent_ns + COMMENT_MS * MS_NS) put_string(&read->out, ":\n\n");
    if (read->out.len > 0 || read->out.error)
        cnk_gateway_readmit(&read->readmission, on_readmitted);
    else
        wait_for_work(task);
}

/* A user over the quota gets no records, but the read still checks the topic and the rights. */
static void read_again(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    if (end_if_over(read)) return;
    read->reader.records_max = cnk_api_charge(&read->reader.call, CNK_QUOTA_FETCH, 0) > 0 ? 0 : RECORDS_MAX;
    cnk_gateway_reader_read(&read->reader, on_read);
}

void cnk_gateway_events_begin(cnk_gateway_read *read) {
    cnk_api_call *call = &read->reader.call;
    read->reader.emit = emit;
    atomic_fetch_add(&call->rt->readers.streams, 1);
    cnk_http_wait(call->waiter, CNK_GATEWAY_READ_MS);
    read_again(&call->task);
}

/* ---- requests that have no call ------------------------------------------------------------------------------------- */

bool cnk_gateway_events_are_wanted(const cnk_http_request *r) {
    const cnk_text accept = cnk_api_header(r, "Accept");
    return accept.p && r->only_reads && cnk_http_accepts(accept, MEDIA_TYPE);
}

int cnk_gateway_events_put_off(cnk_http_request *r, int status) {
    if (status != 503 || !cnk_gateway_events_are_wanted(r)) return status;
    r->type = CONTENT_TYPE;
    r->body->len = 0;
    put_error(r->body, status, "the node is not ready, it stops, or it is busy; try again, or ask another node");
    return 200;
}
