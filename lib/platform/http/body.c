/* A body's buffer doubles as its bytes arrive, up to its declared length. A job inflates gzip and deflate, and the limit holds for both forms. */
#include "platform/http/body.h"

#include <string.h>

#include "platform/auth/auth.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "platform/http/exchange.h"
#include "platform/http/memory.h"
#include "platform/http/share.h"

enum { FIRST_BYTES = 64 << 10 };

static const cnk_http_refusal large_body = {413, CNK_HTTP_TOO_LARGE,
                                            "the body has more than 1 MiB, which is the limit of this path"};
static const cnk_http_refusal large_records = {413, CNK_HTTP_TOO_LARGE,
                                               "the body has more than 16 MiB; send fewer records in a request"};
static const cnk_http_refusal bad_gzip = {400, CNK_HTTP_MALFORMED,
                                          "Content-Encoding says gzip, but the body is no whole gzip file"};
static const cnk_http_refusal bad_deflate = {400, CNK_HTTP_MALFORMED,
                                             "Content-Encoding says deflate, but the body is no whole zlib stream"};
static const cnk_http_refusal no_memory = {503, CNK_HTTP_MEMORY, "out of memory"};

const cnk_http_refusal *cnk_http_body_too_large(const http_exchange *x) {
    return x->request.content_max > CNK_HTTP_CONTENT_MAX ? &large_records : &large_body;
}

/* Returns whether the body may take more memory now. Otherwise it is refused, or waits. */
static bool ask_for_memory(http_connection *c) {
    const http_exchange *x = c->exchange;
    const uint64_t least_bytes = x->head.chunked ? x->content.len + !x->is_read : x->head.content_length;
    const cnk_http_refusal *refusal = cnk_http_share_check_body(x, least_bytes);
    if (!refusal) return cnk_http_memory_ask(c);

    cnk_http_exchange_refuse(c, refusal);
    return false;
}

size_t cnk_http_body_room(http_connection *c) {
    http_exchange *x = c->exchange;
    cnk_writer *to = &x->content;
    if (to->len < to->capacity) return to->capacity - to->len;
    const size_t most = x->head.chunked ? x->request.content_max : (size_t)x->head.content_length;
    const size_t wanted = to->len > 0 ? 2 * to->len : x->head.chunked ? HTTP_SMALL_BYTES : FIRST_BYTES;
    const size_t size = wanted < most ? wanted : most;
    if (size > HTTP_SMALL_BYTES && !ask_for_memory(c)) return 0;
    if (!to->growing) cnk_writer_growing(to, most);
    if (cnk_writer_reserve(to, size - to->len) == 0) return to->capacity - to->len;
    cnk_http_exchange_refuse(c, &no_memory);
    return 0;
}

/* Copies as much of `data` as there is room for, and returns how much that is. */
static size_t append(http_connection *c, cnk_text data) {
    cnk_writer *to = &c->exchange->content;
    const size_t room = cnk_http_body_room(c), len = data.len < room ? data.len : room;
    cnk_write_bytes(to, data.p, len);
    return len;
}

static cnk_text unparsed(const http_connection *c) {
    return (cnk_text){(const char *)c->in.data + c->used, c->in.len - c->used};
}

/* The decoder is given no more bytes than the buffer has room for, so its data always fits. A body at its limit may still end. */
static bool take_chunk(http_connection *c) {
    http_exchange *x = c->exchange;
    cnk_text bytes = unparsed(c), data;
    const size_t allowed = x->request.content_max - x->content.len;
    const size_t room = allowed > 0 ? cnk_http_body_room(c) : 1;
    if (room == 0) return false;
    if (bytes.len > room) bytes.len = room;
    c->used += cnk_http_chunks_read(&x->chunks, bytes, &data);
    if (x->chunks.refusal || data.len > allowed || x->chunks.left > allowed - data.len) {
        cnk_http_exchange_refuse(c, x->chunks.refusal ? x->chunks.refusal : cnk_http_body_too_large(x));
        return false;
    }
    cnk_write_bytes(&x->content, data.p, data.len);
    x->is_read = x->chunks.done;
    return true;
}

void cnk_http_body_take(http_connection *c) {
    http_exchange *x = c->exchange;
    for (bool goes_on = true; goes_on && !x->is_read && c->used < c->in.len;) {
        if (x->head.chunked) {
            goes_on = take_chunk(c);
            continue;
        }
        const size_t len = append(c, unparsed(c));
        c->used += len;
        goes_on = len > 0;
        x->is_read |= x->content.len == x->head.content_length;
    }
}

/* ---- gzip ------------------------------------------------------------------------------------------------------------- */

typedef struct inflation {
    chronik_job job;
    http_exchange *exchange;
    cnk_writer content;
    int code;
} inflation;

static int64_t inflate_body(chronik_job *job) {
    inflation *i = CNK_CONTAINER(job, inflation, job);
    const http_exchange *x = i->exchange;
    const size_t most = x->request.content_max;
    i->code = x->head.gzip ? cnk_codec_gzip_decompress(x->content.data, x->content.len, most, &i->content)
                           : cnk_codec_zlib_decompress(x->content.data, x->content.len, most, &i->content);
    return CHRONIK_JOB_DONE;
}

static void on_inflated(chronik_job *job) {
    inflation *i = CNK_CONTAINER(job, inflation, job);
    http_exchange *x = i->exchange;
    http_connection *c = x->is_cancelled ? NULL : x->connection;
    x->shard->inflating--;
    cnk_http_wake_shard(x->shard);
    cnk_wipe(x->content.data, x->content.len);
    cnk_writer_free(&x->content);
    x->content = i->content;
    const cnk_http_refusal *bad_body = x->head.gzip ? &bad_gzip : &bad_deflate;
    x->head.gzip = x->head.deflate = false;
    if (c && i->code)
        cnk_http_exchange_refuse(c, i->code == CHRONIK_EBOMB    ? cnk_http_body_too_large(x)
                                    : i->code == CHRONIK_ENOMEM ? &no_memory
                                                                : bad_body);
    else if (c)
        cnk_http_enter(c, HTTP_BODY);
    if (c) cnk_http_memory_count(c);
    if (c) cnk_http_wake(c);
    cnk_free(i);
    cnk_http_release(x);
}

void cnk_http_body_finish(http_connection *c) {
    http_exchange *x = c->exchange;
    const cnk_net_tls_group *net = c->shard->net;
    if ((!x->head.gzip && !x->head.deflate) || x->content.len == 0) {
        cnk_http_exchange_handle(c);
        return;
    }
    if (!ask_for_memory(c)) return;
    inflation *i = cnk_malloc(sizeof *i);
    if (!i) {
        cnk_http_exchange_refuse(c, &no_memory);
        return;
    }
    *i = (inflation){.job = {.loop = net->loop, .step = inflate_body, .done = on_inflated}, .exchange = x};
    cnk_writer_growing(&i->content, 0);
    cnk_http_hold(x);
    c->shard->inflating++;
    cnk_http_enter(c, HTTP_INFLATING);
    net->io->jobs_ops->submit(net->io->jobs, CHRONIK_LANE_COMPUTE, &i->job);
}
