/* A poll (N16): read, and while that brings nothing, wait and read again. See read.h.
 *
 * `next` moves only over the records and skipped offsets of its own answer. So a client that loses an answer repeats
 * the request, and misses nothing. */
#include "http/gateway/read.h"
#include "platform/base/json_writer.h"
#include "platform/base/warnings.h"

#define MS_NS UINT64_C(1000000)
enum { TOPIC_TICK_MS = 10 }; /* a poll with `min` looks so often for a missing topic */

static size_t emit(cnk_gateway_reader *reader, cnk_gateway_item item, cnk_text json) {
    cnk_gateway_read *read = CNK_CONTAINER(reader, cnk_gateway_read, reader);
    cnk_writer *to = &read->out;
    if (item == CNK_GATEWAY_SKIPPED) to = &read->poll.skipped;
    if (item == CNK_GATEWAY_LOST) to = &read->poll.lost;

    cnk_json_line(to);
    cnk_json_splice(to, json.p, json.len);
    return reader->records > 0 || item == CNK_GATEWAY_RECORD ? read->out.len : 0;
}

/* ---- the answer ----------------------------------------------------------------------------------------------------- */

static bool has_gaps(const cnk_gateway_read *read) { return read->poll.skipped.len > 0 || read->poll.lost.len > 0; }

static void put_gaps(cnk_writer *w, const char *name, const cnk_writer *gaps) {
    if (gaps->error) w->error = gaps->error;
    if (gaps->len == 0) return;

    cnk_json_array(w, name);
    cnk_json_splice(w, gaps->data, gaps->len);
    cnk_json_array_end(w);
}

/* Ends the answer behind its records, and returns its status. */
static int put_rest(cnk_gateway_read *read) {
    const cnk_gateway_reader *r = &read->reader;
    const int stalled = cnk_gateway_reader_stalled(r, 0);
    const bool fails = stalled >= 0 && read->poll.records == 0 && !has_gaps(read);
    char text[CNK_GATEWAY_CURSOR_TEXT_MAX];
    cnk_writer *w = &read->out;
    cnk_json_array_end(w);
    put_gaps(w, "skipped", &read->poll.skipped);
    put_gaps(w, "lost", &read->poll.lost);
    if (stalled >= 0) {
        cnk_json_array(w, "stalled");
        for (int i = stalled; i >= 0; i = cnk_gateway_reader_stalled(r, (uint32_t)i + 1))
            cnk_gateway_reader_stall_put(r, (uint32_t)i, w);
        cnk_json_array_end(w);
    }
    if (fails) {
        cnk_gateway_reader_stall_why(r, (uint32_t)stalled, text);
        cnk_json_string(w, "error", text);
    }
    if (cnk_gateway_watches_are_held(&r->watches))
        cnk_json_stringf(w, "warning", CNK_HELD_WARNING_FORMAT, r->call.name);
    cnk_json_bool(w, "more", stalled >= 0 || !cnk_gateway_watches_are_at_end(&r->watches));
    cnk_json_text(w, "next", (cnk_text){text, cnk_gateway_cursor_format(&r->cursor, text)});
    cnk_json_finish(w);
    return fails ? 503 : 200;
}

static void finish(cnk_gateway_read *read) {
    cnk_api_call *call = &read->reader.call;
    if (!call->waiter) {
        cnk_api_close(call);
        return;
    }
    if (read->reader.status == 410) {
        cnk_json_object(&call->body, NULL);
        cnk_json_string(&call->body, "error", read->reader.why);
        cnk_json_bool(&call->body, "replaced", read->reader.is_replaced);
        cnk_json_finish(&call->body);
        cnk_api_answer(call, 410);
        return;
    }
    if (read->reader.status) {
        cnk_api_refuse(call, read->reader.status, "%s", read->reader.why);
        return;
    }
    const int status = put_rest(read);
    (void)cnk_api_charge(call, CNK_QUOTA_FETCH, read->poll.records > 0 ? read->out.len : 0);
    atomic_fetch_add(&call->rt->readers.records, read->poll.records);
    cnk_writer_free(&call->body);
    call->body = read->out;
    read->out = (cnk_writer){0};
    cnk_api_answer(call, status);
}

static void on_readmitted(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    if (read->reader.call.waiter)
        read->reader.status = cnk_gateway_readmit_status(&read->readmission, read->reader.why);
    finish(read);
}

/* ---- reading and waiting -------------------------------------------------------------------------------------------- */

static void read_again(cnk_service_task *task);

/* Even a poll that is not to wait goes on briefly over aborted records, and while a leader is elected. */
static uint64_t answer_ns(const cnk_gateway_read *read) {
    const cnk_gateway_reader *r = &read->reader;
    const uint64_t until_ns = has_gaps(read) ? 0 : read->poll.until_ns;
    const uint64_t least_ns = read->poll.begun_ns + CNK_GATEWAY_READ_STALL_MS * MS_NS;
    const bool unsettled = cnk_gateway_reader_stalled(r, 0) >= 0 || !cnk_gateway_watches_are_at_end(&r->watches);
    const bool has_enough = read->poll.records >= read->poll.min || read->out.len >= r->bytes_max;
    if (read->poll.records > 0 && has_enough) return 0;
    return unsettled && least_ns > until_ns ? least_ns : until_ns;
}

static void on_read(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    read->poll.records += read->reader.records;
    read->reader.records_max -= read->reader.records;

    const uint64_t now = cnk_gateway_now_ns(task->shard), until_ns = answer_ns(read);
    const bool lasts = read->reader.call.waiter && !read->reader.status;
    if (read->poll.min > 0 && read->reader.status == 404 && now < read->poll.until_ns) {
        read->poll.has_waited = true;
        cnk_service_sleep(task, TOPIC_TICK_MS, read_again);
    } else if (lasts && now < until_ns) {
        const int64_t left_ms = (int64_t)((until_ns - now) / MS_NS) + 1;
        read->poll.has_waited = true;
        cnk_gateway_watches_wait(&read->reader.watches,
                                 left_ms < CNK_GATEWAY_READ_TICK_MS ? left_ms : CNK_GATEWAY_READ_TICK_MS, read_again);
    } else if (lasts && read->poll.has_waited) {
        cnk_gateway_readmit(&read->readmission, on_readmitted);
    } else {
        finish(read);
    }
}

static void read_again(cnk_service_task *task) {
    cnk_gateway_read *read = cnk_api_call_of(task);
    if (read->reader.call.waiter)
        cnk_gateway_reader_read(&read->reader, on_read);
    else
        finish(read);
}

void cnk_gateway_poll_begin(cnk_gateway_read *read, uint32_t limit, int64_t wait_ms) {
    cnk_api_call *call = &read->reader.call;
    if (!cnk_api_require_quota(call, CNK_QUOTA_FETCH)) return;
    read->reader.records_max = limit;
    read->reader.emit = emit;
    read->poll.begun_ns = cnk_gateway_now_ns(call->task.shard);
    read->poll.until_ns = read->poll.begun_ns + (uint64_t)wait_ms * MS_NS;
    cnk_writer_growing(&read->poll.skipped, 0);
    cnk_writer_growing(&read->poll.lost, 0);
    cnk_json_object(&read->out, NULL);
    cnk_json_array(&read->out, "records");
    (wait_ms > 0 ? cnk_http_poll : cnk_http_wait)(call->waiter, wait_ms + CNK_GATEWAY_READ_MS);
    read_again(&call->task);
}
