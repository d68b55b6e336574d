/* The page for people, on the HTTP port: finds messages, shows what producers send and why consumers lag. lib/http/console/web has its files; a browser
 * asks for the rest here, and of searches (elastic/search.c).
 *
 *     GET /                             the page, for who accepts HTML
 *     GET /_page/NAME.js, /_page/NAME.css
 *     GET /_page/topics?filter=&size=&bytes=true&all=true
 *     GET /_page/history?topic=&group=
 *     GET /_page/groups?topic=&partition=&members=true, /_page/groups/{group}?filter=&size=
 *     GET /_page/node
 *     GET /_page/rights?topic=&group=
 *     POST /_page/login, /_page/logout  console/session_routes.c
 *
 * The page holds no data, so everybody gets it. What the rest may be shown to: api/access.c.
 *
 * Owner: shard 0's thread. */
#include "http/console/console.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "http/console/group.h"
#include "http/console/groups.h"
#include "http/console/lag.h"
#include "http/console/node.h"
#include "http/console/rights.h"
#include "http/console/sampler.h"
#include "http/console/topics.h"
#include "node/api/access.h"
#include "node/api/api.h"
#include "node/api/session.h"
#include "node/runtime/runtime.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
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

static bool accepts(const cnk_http_request *r, const char *header, const char *what) {
    const char *value = NULL;
    const size_t len = cnk_http_header(r->head, header, &value);
    return len != SIZE_MAX && memmem(value, len, what, strlen(what)) != NULL;
}

static int send_file(cnk_console *console, cnk_http_request *r, const char *name, const char *type) {
    struct console_page *page = page_of(console);
    size_t i = 0;
    while (i < cnk_console_file_count && strcmp(cnk_console_files[i].name, name) != 0) i++;
    if (i == cnk_console_file_count) return CNK_HTTP_ELSEWHERE;
    const cnk_console_file *file = &cnk_console_files[i];
    r->type = type;
    r->headers = POLICY;
    if (page && accepts(r, "Accept-Encoding", "gzip")) {
        cnk_writer *packed = &page->packed[i];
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

static void answered(chronik_post *post) {
    page_ask *ask = CNK_CONTAINER(post, page_ask, post);
    if (ask->body.error) ask->status = 503;
    if (ask->body.error) cnk_writer_free(&ask->body);
    if (ask->waiter) cnk_http_answer_with(ask->waiter, ask->status, "application/json", &ask->body);
    cnk_runtime *rt = ask->rt;
    --*ask->admin_count;
    cnk_api_missing_free(&ask->missing);
    cnk_writer_free(&ask->body);
    cnk_arena_free(&ask->arena);
    cnk_free(ask);
    atomic_fetch_sub(&rt->calls_open, 1); /* a stop has waited for it */
}

static void done(page_ask *ask) {
    const chronik_loop *loop = ask->rt->shards[0].loop;
    ask->post.run = answered;
    loop->ops->defer(loop->self, &ask->post);
}

static bool keep(page_ask *ask, const char *text, cnk_text *ret) {
    const size_t len = strlen(text);
    char *copy = cnk_arena_alloc(&ask->arena, len + 1);
    if (!copy) return false;
    memcpy(copy, text, len + 1);
    *ret = (cnk_text){copy, cnk_http_decode(copy)};
    return true;
}

static bool read_parameters(page_ask *ask, const char *query) {
    char copy[2048], *save = NULL;
    bool ok = true;
    strncpy(copy, query, sizeof copy - 1);
    copy[sizeof copy - 1] = '\0';
    for (char *word = strtok_r(copy, "&", &save); word && ok; word = strtok_r(NULL, "&", &save)) {
        if (strncmp(word, "filter=", 7) == 0)
            ok = keep(ask, word + 7, &ask->filter);
        else if (strncmp(word, "topic=", 6) == 0)
            ok = keep(ask, word + 6, &ask->topic);
        else if (strncmp(word, "group=", 6) == 0)
            ok = keep(ask, word + 6, &ask->group);
        else if (strncmp(word, "partition=", 10) == 0)
            ask->partition = (int32_t)strtol(word + 10, NULL, 10);
        else if (strncmp(word, "size=", 5) == 0)
            ask->size = strtoul(word + 5, NULL, 10);
    }
    if (ask->size > PAGE_ROWS_MAX) ask->size = PAGE_ROWS_MAX;
    return ok;
}

static int begin(cnk_console *console, const cnk_http_request *r, void (*answer)(page_ask *ask), const char *group) {
    if (cnk_api_of(r)->admin_count >= CNK_API_WAITING_MAX) return cnk_http_refuse(r, 429, CNK_API_TOO_MANY);
    struct console_page *page = page_of(console);
    page_ask *ask = page ? cnk_calloc(1, sizeof *ask) : NULL;
    if (!ask) return cnk_http_refuse(r, 503, "out of memory");
    *ask = (page_ask){.rt = cnk_api_of(r)->rt,
                      .admin_count = &cnk_api_of(r)->admin_count,
                      .partition = -1,
                      .size = PAGE_ROWS,
                      .status = 200,
                      .looks = &page->looks,
                      .sampler = &page->sampler,
                      .wants_bytes = cnk_http_query_has(r->query, "bytes=true"),
                      .wants_members = cnk_http_query_has(r->query, "members=true"),
                      .wants_all = cnk_http_query_has(r->query, "all=true"),
                      .done = done};
    cnk_api_caller_init(&ask->caller, r);
    cnk_arena_init(&ask->arena, 4096, 0);
    cnk_writer_growing(&ask->body, 0);
    if (!read_parameters(ask, r->query) || (group && !keep(ask, group, &ask->group))) {
        cnk_arena_free(&ask->arena);
        cnk_free(ask);
        return cnk_http_refuse(r, 503, "out of memory");
    }
    cnk_api_missing_init(&ask->missing, cnk_api_takes_partial(r));
    atomic_fetch_add(&ask->rt->calls_open, 1);
    ++*ask->admin_count;
    cnk_http_keep(r->waiter, &ask->waiter);
    cnk_http_poll(r->waiter, PATIENCE_MS);
    answer(ask);
    return CNK_HTTP_LATER;
}

/* ---- paths ------------------------------------------------------------------------------------------------------------ */

int cnk_console_serve_file(cnk_console *console, cnk_http_request *r) {
    if (strcmp(r->path, "/") == 0 && accepts(r, "Accept", "text/html"))
        return send_file(console, r, "index.html", "text/html; charset=utf-8");
    const char *ending = strncmp(r->path, "/_page/", 7) == 0 ? strrchr(r->path, '.') : NULL;
    if (ending && strcmp(ending, ".js") == 0)
        return send_file(console, r, r->path + 7, "text/javascript; charset=utf-8");
    if (ending && strcmp(ending, ".css") == 0) return send_file(console, r, r->path + 7, "text/css; charset=utf-8");
    return CNK_HTTP_ELSEWHERE;
}

int cnk_console_serve(cnk_console *console, cnk_http_request *r) {
    static const struct {
        const char *path;
        void (*answer)(page_ask *ask);
    } answers[] = {{"/_page/topics", cnk_console_topics},
                   {"/_page/groups", cnk_console_groups},
                   {"/_page/rights", cnk_console_rights},
                   {"/_page/history", cnk_console_history}};
    if (strncmp(r->path, "/_page/", 7) != 0) return CNK_HTTP_ELSEWHERE;
    if (strcmp(r->path, "/_page/login") == 0) return cnk_api_session_login(r);
    if (strcmp(r->path, "/_page/logout") == 0) return cnk_api_session_logout(r);
    if (strcmp(r->method, "GET") != 0 && strcmp(r->method, "HEAD") != 0) return 405;
    const char *why;
    const int may = cnk_api_admit(r, API_AREA_MESSAGES, &why);
    if (may != 200) return cnk_http_refuse(r, may, why);
    if (strcmp(r->path, "/_page/node") == 0) return cnk_console_node(r);
    if (strncmp(r->path, "/_page/groups/", 14) == 0 && r->path[14])
        return begin(console, r, cnk_console_group, r->path + 14);
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++)
        if (strcmp(r->path, answers[i].path) == 0) return begin(console, r, answers[i].answer, NULL);
    return cnk_http_refuse(r, 404, "no such path; try /_page/topics, /_page/groups or /_page/node");
}
