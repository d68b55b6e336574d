/* The HTTP server, from a socket's bytes to its responses. Byte 0 is the size of the pieces in which the socket moves bytes. Byte 1 chooses how
 * the hooks behave. The rest is the client's.
 *
 * The hooks see the same requests however the bytes are cut. Each request is in the client's bytes, behind the one before it. Each response
 * is whole, and only the last one closes the connection. The server gives all memory back. */
#include <stdio.h>
#include <stdlib.h>

#include "../unit/http_world.h"
#include "platform/http/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PAUSES = 1, LATER = 2, NEVER = 4, MOVES = 8, LACKS_MEMORY = 16 };
#define BODY "{}\n"

static struct run {
    cnk_text in;
    size_t at; /* no request begins before it */
    unsigned mode;
    cnk_http_conn *paused, *waiting;
    size_t shard; /* of these */
    size_t begun, ended;
    cnk_writer *seen;
} run;

/* ---- hooks --------------------------------------------------------------------------------------------------------- */

/* It also gets the heads that are refused. */
static void style(void *arg, cnk_http_request *r) {
    (void)arg;
    CNK_ASSERT(!strchr(r->method, ' ') && !strpbrk(r->path, " ?\n") && strlen(r->method) <= strlen(r->head));
}

static unsigned classify(void *arg, const cnk_http_request *r) {
    (void)arg, (void)r;
    return run.begun++ % 2 == 0 && (run.mode & MOVES) ? CNK_HTTP_ANY_SHARD : 0;
}

static int on_head(void *arg, cnk_http_request *r) {
    bool *has_paused = cnk_http_state(r->waiter);
    (void)arg;
    CNK_ASSERT(r->shard == world.running && !run.paused && !run.waiting);
    run.shard = r->shard;
    if (*has_paused || !(run.mode & PAUSES)) return CNK_HTTP_GO_ON;
    *has_paused = true;
    cnk_http_keep(r->waiter, &run.paused);
    return CNK_HTTP_LATER;
}

static void check_request(const cnk_http_request *r) {
    char decoded[CNK_HTTP_TARGET_MAX];
    const char *length = "0", *other;
    const size_t head_len = strlen(r->head);
    const char *head = memmem(run.in.p + run.at, run.in.len - run.at, r->head, head_len);
    CNK_ASSERT(head && head_len <= CNK_HTTP_HEAD_MAX && r->content.len <= CNK_HTTP_CONTENT_MAX);
    CNK_ASSERT(r->method[0] && !strpbrk(r->path, " ?\r\n") && strlen(r->path) + strlen(r->query) < sizeof decoded);
    snprintf(decoded, sizeof decoded, "%s", r->query);
    CNK_ASSERT(cnk_http_decode(decoded) <= strlen(r->query));
    run.at = (size_t)(head - run.in.p) + head_len;
    const bool has_length = cnk_http_header(r->head, "Content-Length", &length) != SIZE_MAX;
    const bool chunked = cnk_http_header(r->head, "Transfer-Encoding", &other) != SIZE_MAX;
    CNK_ASSERT(!has_length || !chunked);
    if (chunked || cnk_http_header(r->head, "Content-Encoding", &other) != SIZE_MAX) return;
    CNK_ASSERT(r->content.len == strtoull(length, NULL, 10) && run.at + r->content.len <= run.in.len);
    CNK_ASSERT(r->content.len == 0 || memcmp(r->content.p, run.in.p + run.at, r->content.len) == 0);
    run.at += r->content.len;
}

static int on_request(void *arg, cnk_http_request *r) {
    (void)arg;
    check_request(r);
    cnk_putf(run.seen, "%zu ", r->content.len);
    cnk_put(run.seen, r->head);
    cnk_write_bytes(run.seen, r->content.p, r->content.len);
    r->text = cnk_http_wants_text(r->head);
    if (!(run.mode & LATER)) {
        cnk_put(r->body, BODY);
        return 200;
    }
    cnk_http_keep(r->waiter, &run.waiting);
    return CNK_HTTP_LATER;
}

static void on_ended(void *arg, const cnk_http_request *r, int status, uint64_t begun_ns) {
    (void)arg, (void)r, (void)status, (void)begun_ns;
    CNK_ASSERT(++run.ended == run.begun && !run.paused && !run.waiting);
}

/* ---- one connection ------------------------------------------------------------------------------------------------ */

static void step(void) {
    cnk_http_conn *paused = run.paused, *waiting = run.waiting;
    world.running = run.shard;
    if (paused) {
        run.paused = NULL;
        cnk_http_resume(paused);
    } else if (waiting && !(run.mode & NEVER)) {
        run.waiting = NULL;
        cnk_http_answer(waiting, 200, BODY);
    } else {
        world.now_ns += UINT64_C(11000000000);
    }
    world_settle();
}

/* The answer to a HEAD has no body, so the next answer or the end follows its head. */
static void check_responses(cnk_writer *heard) {
    cnk_write_u8(heard, 0);
    for (const char *p = (const char *)heard->data; *p;) {
        const char *end = strstr(p, "\r\n\r\n"), *length = strstr(p, "\r\nContent-Length: ");
        const char *closes = strstr(p, "\r\nConnection: close\r\n");
        CNK_ASSERT(end && strncmp(p, "HTTP/1.1 ", 9) == 0);
        const long status = strtol(p + 9, NULL, 10);
        p = end + 4;
        if (status == 100) continue;
        CNK_ASSERT(length && length < end && (status == 200 || status >= 400));
        if (*p == '{') {
            const size_t len = strtoul(length + 18, NULL, 10);
            CNK_ASSERT(len <= strlen(p) && p[len - 1] == '\n' && (status == 200 || strncmp(p, "{\"error\":", 9) == 0));
            p += len;
        }
        CNK_ASSERT(!closes || closes > end || *p == '\0');
    }
}

static void serve(cnk_text in, size_t piece, unsigned mode, cnk_writer *ret_seen) {
    static const cnk_http_hooks hooks = {.state_bytes = sizeof(bool),
                                         .net = world_net,
                                         .deal = world_deal,
                                         .style = style,
                                         .classify = classify,
                                         .head = on_head,
                                         .request = on_request,
                                         .ended = on_ended};
    const cnk_http_options options = {.shard_count = WORLD_SHARDS,
                                      .connections_max = 1,
                                      .memory_bytes = mode & LACKS_MEMORY ? 64 << 10 : 1 << 30,
                                      .keep_alive = true};
    run = (struct run){.in = in, .mode = mode, .seen = ret_seen};
    cnk_writer_growing(ret_seen, 0);
    world_begin(&options, &hooks);
    world_client *c = world_connect();
    cnk_write_bytes(&c->said, in.p, in.len);
    c->piece = piece;
    c->ended = true;
    for (world_settle(); !c->closed;) step();
    CNK_ASSERT(run.begun == run.ended);
    check_responses(&c->heard);
    world_end();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_writer cut, whole;
    if (size < 2) return 0;
    const cnk_text in = {(const char *)data + 2, size - 2};
    serve(in, data[0] ? data[0] : SIZE_MAX, data[1], &cut);
    serve(in, SIZE_MAX, 0, &whole);
    CNK_ASSERT(cut.len == whole.len && (cut.len == 0 || memcmp(cut.data, whole.data, cut.len) == 0));
    cnk_writer_free(&cut);
    cnk_writer_free(&whole);
    return 0;
}
