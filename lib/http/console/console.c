/* The page for people, on the HTTP port: finds messages, shows what producers send and why consumers lag. lib/http/console/web has its files; a browser
 * asks for the rest here, and of searches. routes.c has the paths.
 *
 * The page holds no data, so everybody gets it. What the rest may be shown to: dispatch/access.c.
 *
 * Owner: shard 0's thread. */
#include "http/console/console.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "http/console/pages.h"
#include "http/console/lag.h"
#include "http/console/rights.h"
#include "http/console/routes.h"
#include "http/console/sampler.h"
#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/runtime/runtime.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "platform/http/accept.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

enum { PATIENCE_MS = 30000 };

/* Texts of messages never become markup; should that ever fail, no script runs but ours, and nothing is sent elsewhere. The hash is that of the one
 * line of script in index.html. */
#define POLICY                                                                                                         \
    "Content-Security-Policy: default-src 'none'; script-src 'self' "                                                  \
    "'sha256-spa7vPv8WNS25qcqop0k1xbf9SiiPDcmrXSh4LYX/aw='; style-src 'self'; connect-src 'self'; "                    \
    "frame-ancestors 'none'; base-uri 'none'; form-action 'none'\r\n"                                                  \
    "Referrer-Policy: no-referrer\r\n"                                                                                 \
    "Vary: Accept, Accept-Encoding\r\n"

struct console_page {
    lag_groups looks;
    console_sampler sampler;
    cnk_writer packed[]; /* the files, as browsers take them */
};

static struct console_page *page_of(cnk_console *console) {
    if (console->page) return console->page;
    console->page = cnk_calloc(1, sizeof *console->page + cnk_console_file_count * sizeof(cnk_writer));
    if (!console->page) return NULL;
    for (size_t i = 0; i < cnk_console_file_count; i++) cnk_writer_growing(&console->page->packed[i], 0);
    return console->page;
}

void cnk_console_close(cnk_console *console) {
    if (console->page) cnk_console_sampler_close(&console->page->sampler);
}

void cnk_console_free(cnk_console *console) {
    for (size_t i = 0; console->page && i < cnk_console_file_count; i++) cnk_writer_free(&console->page->packed[i]);
    if (console->page) cnk_console_lag_free(&console->page->looks);
    cnk_free(console->page);
    console->page = NULL;
}

/* ---- its files -------------------------------------------------------------------------------------------------------- */

const cnk_console_file *cnk_console_file_find(cnk_text name) {
    for (size_t i = 0; i < cnk_console_file_count; i++)
        if (cnk_text_is(name, cnk_console_files[i].name)) return &cnk_console_files[i];
    return NULL;
}

static const char *type_of(const cnk_console_file *file) {
    if (strstr(file->name, ".js")) return "text/javascript; charset=utf-8";
    return strstr(file->name, ".css") ? "text/css; charset=utf-8" : "text/html; charset=utf-8";
}

int cnk_console_send_file(cnk_http_request *r) {
    struct console_page *page = page_of(cnk_api_of(r)->console);
    const cnk_console_file *file = cnk_console_file_find(cnk_text_of(r->name[0] ? r->name : "index.html"));
    CNK_ASSERT(file);

    r->type = type_of(file);
    r->headers = POLICY;
    if (page && cnk_http_accepts(cnk_api_header(r, "Accept-Encoding"), "gzip")) {
        cnk_writer *packed = &page->packed[file - cnk_console_files];
        if (packed->len == 0) (void)cnk_codec_compress(CNK_CODEC_GZIP, 9, file->bytes, file->len, packed);
        if (packed->len > 0) {
            r->headers = POLICY "Content-Encoding: gzip\r\n";
            cnk_write_bytes(r->body, packed->data, packed->len);
            return 200;
        }
    }

    cnk_write_bytes(r->body, file->bytes, file->len);
    return 200;
}

/* ---- what it asks ----------------------------------------------------------------------------------------------------- */

/* The sampler asks the same questions without a request, so a question has its own memory and caller. */
typedef struct page_call {
    cnk_api_call call;
    page_ask ask;
} page_call;

static void done(page_ask *ask) {
    cnk_api_call *call = &CNK_CONTAINER(ask, page_call, ask)->call;
    call->body = ask->body;
    cnk_writer_growing(&ask->body, 0);
    cnk_api_answer(call, ask->status);
}

static void cancel(cnk_api_call *call) { ((page_call *)call)->ask.waiter = NULL; }

static void release(cnk_api_call *call) {
    page_ask *ask = &((page_call *)call)->ask;
    cnk_api_missing_free(&ask->missing);
    cnk_arena_free(&ask->arena);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    static void (*const answers[])(page_ask *) = {[PAGE_TOPICS] = cnk_console_topics,
                                                  [PAGE_GROUPS] = cnk_console_groups,
                                                  [PAGE_GROUP] = cnk_console_group,
                                                  [PAGE_RIGHTS] = cnk_console_rights,
                                                  [PAGE_HISTORY] = cnk_console_history};
    const cnk_http_arguments *a = r->arguments;
    page_ask *ask = &((page_call *)call)->ask;
    struct console_page *page = page_of(call->rest->console);
    if (!page) return cnk_http_refuse(r, 503, "out of memory");

    *ask = (page_ask){.rt = call->rt,
                      .waiter = call->waiter,
                      .group = a->names[0].len > 0 ? a->names[0] : cnk_http_arg_text(a, "group"),
                      .filter = cnk_http_arg_text(a, "filter"),
                      .topic = cnk_http_arg_text(a, "topic"),
                      .partition = (int32_t)cnk_http_arg_number(a, "partition", -1),
                      .size = (size_t)cnk_http_arg_number(a, "size", PAGE_ROWS),
                      .status = 200,
                      .looks = &page->looks,
                      .sampler = &page->sampler,
                      .wants_bytes = cnk_http_arg_number(a, "bytes", 0),
                      .wants_members = cnk_http_arg_number(a, "members", 0),
                      .wants_all = cnk_http_arg_number(a, "all", 0),
                      .done = done};
    if (ask->size > PAGE_ROWS_MAX) ask->size = PAGE_ROWS_MAX;

    cnk_api_caller_init(&ask->caller, r);
    cnk_arena_init(&ask->arena, 4096, 0);
    cnk_writer_growing(&ask->body, 0);
    cnk_api_missing_init(&ask->missing, cnk_api_takes_partial(r));

    cnk_http_poll(r->waiter, PATIENCE_MS);
    answers[r->variant](ask);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_console_handler = {.size = sizeof(page_call), .run = run, .cancel = cancel, .free = release};
