/* See read.h. This file reads the parameters, and chooses between a poll and a stream. */
#include "http/gateway/read.h"

#include "http/gateway/gateway.h"
#include "http/gateway/handlers.h"
#include "platform/base/error.h"

enum { LIMIT_DEFAULT = 1000, LIMIT_MAX = 100000, WAIT_MAX_MS = 300000 };

const cnk_http_param cnk_gateway_read_parameters[] = {
    {"from", CNK_HTTP_TEXT,
     .description = "start (the default), end, a time, offsets like 0:17,1:4, or the next of the last answer"},
    {"partition", CNK_HTTP_TEXT, .description = "the partitions to read, like 0,4-7; by default all"},
    {"limit", CNK_HTTP_NUMBER, 1, LIMIT_MAX, .description = "the most records in the answer; by default 1000"},
    {"wait", CNK_HTTP_DURATION, 0, WAIT_MAX_MS, .description = "how long to wait for a first record; by default 0"},
    {"min", CNK_HTTP_NUMBER, 1, LIMIT_MAX,
     .description = "the wait lasts until there are so many records, and the topic exists"},
    {"raw", CNK_HTTP_FLAG, .words = CNK_HTTP_EMPTY_WORD,
     .description = "gives the stored bytes, and decodes nothing by a schema"},
    {0}};

/* An EventSource repeats its first address when it reconnects, so the header wins. */
static cnk_text start_of(const cnk_api_call *call, const cnk_http_request *r) {
    const cnk_text from = cnk_http_arg_text(&call->arguments, "from");
    const cnk_text last = cnk_api_header(r, "Last-Event-ID");
    return last.len > 0 ? last : from.p ? from : cnk_text_of("start");
}

static void begin_poll(cnk_gateway_read *read, const cnk_http_arguments *a) {
    const int64_t min = cnk_http_arg_number(a, "min", 0);
    const int64_t limit = cnk_http_arg_number(a, "limit", min > LIMIT_DEFAULT ? min : LIMIT_DEFAULT);

    read->poll.min = (uint32_t)min;
    if (min > limit)
        cnk_api_refuse(&read->reader.call, 400, "'min' is above 'limit'; raise the limit, or leave it out");
    else
        cnk_gateway_poll_begin(read, (uint32_t)limit, cnk_http_arg_number(a, "wait", 0));
}

static void begin(cnk_api_call *call, const cnk_http_request *r) {
    cnk_gateway_read *read = cnk_api_call_of(&call->task);
    const cnk_http_arguments *a = &call->arguments;
    const chronik_loop *loop = cnk_shard_loop(call->task.shard);
    chronik_error err = CHRONIK_ERROR_INIT;
    read->reader.server = cnk_http_server_of(call->waiter);
    read->reader.raw = cnk_http_arg_number(a, "raw", 0);
    read->reader.watches = (cnk_gateway_watches){.task = &call->task, .shard = &call->rt->shards[r->shard]};
    read->readmission = (cnk_gateway_readmission){.call = call, .request = r};
    cnk_writer_growing(&read->out, 0);
    if (cnk_gateway_cursor_parse(start_of(call, r), cnk_http_arg_text(a, "partition"), loop->ops->wall_ms(loop->self),
                                 &err, &read->reader.cursor))
        cnk_api_refuse(call, 400, "%s", err.text);
    else if (!cnk_gateway_events_are_wanted(r))
        begin_poll(read, a);
    else if (cnk_http_arg_text(a, "min").p)
        cnk_api_refuse(call, 400, "a stream of events has no end, so it takes no 'min'");
    else if (cnk_http_arg_text(a, "limit").p || cnk_http_arg_text(a, "wait").p)
        cnk_api_refuse(call, 400, "a stream of events has no end, so it takes neither 'limit' nor 'wait'");
    else
        cnk_gateway_events_begin(read);
}

static void cancel(cnk_api_call *call) { cnk_service_task_cancel(&call->task); }

static void release(cnk_api_call *call) {
    cnk_gateway_read *read = cnk_api_call_of(&call->task);
    cnk_gateway_reader_free(&read->reader);
    cnk_writer_free(&read->out);
    cnk_writer_free(&read->poll.skipped);
    cnk_writer_free(&read->poll.lost);
}

const cnk_api_handler cnk_gateway_read_handler = {
    .size = sizeof(cnk_gateway_read), .begin = begin, .cancel = cancel, .free = release};
