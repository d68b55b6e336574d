/* See preview.h.
 *
 *     the header ─► current metadata ─► for each preview: its GET ─► the comparison ─► the request goes on, or gets 412
 *
 * The check is no transaction: it ends just before the handler begins. The routes that delete, trim or alter a
 * topic also take its id, which the change itself checks. */
#include "node/dispatch/preview.h"

#include <stdio.h>
#include <stdlib.h>

#include <chronik/admin.h>

#include "broker/service/metadata.h"
#include "node/dispatch/call.h"
#include "node/dispatch/types.h"
#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/http/text.h"

#define HEADER "Chronik-Preview"
#define NOTHING_CHANGED "nothing was changed, because "

enum { PREVIEWS_MAX = 64, CHECK_MS = 15000, WAIT_MS = 2, ARENA_CHUNK_BYTES = 4096 };

typedef struct checking {
    cnk_service_task task;
    cnk_runtime *rt;
    cnk_http_conn *waiter; /* NULL: the client has gone */
    api_preview *state;    /* valid while `waiter` is */
    chronik_address peer;
    cnk_arena arena;
    const cnk_json_value *preview; /* the one that is being compared */
    uint64_t since;
    unsigned waits;
    cnk_http_local get;
    int status; /* of the GET, or an error */
    cnk_writer response;
} checking;

/* ---- comparing ------------------------------------------------------------------------------------------------------ */

/* An object may have more members than were shown, and a missing one equals null. */
static bool is_same(const cnk_json_value *shown, const cnk_json_value *now) {
    if (!now) return shown->type == CNK_JSON_NULL;
    if (shown->type != now->type) return false;
    if (shown->type == CNK_JSON_STRING || shown->type == CNK_JSON_NUMBER) return cnk_text_equal(shown->text, now->text);
    if (shown->type == CNK_JSON_ARRAY && shown->count != now->count) return false;

    const cnk_json_value *element = now->first;
    for (const cnk_json_value *v = shown->first; v; v = v->next) {
        if (!is_same(v, shown->type == CNK_JSON_ARRAY ? element : cnk_json_member(now, v->name.p))) return false;
        if (element) element = element->next;
    }
    return true;
}

/* Returns the first member that has passed its limit, or NULL. A figure that is unknown now may have passed it. */
static const char *find_beyond(const cnk_json_value *limits, bool is_upper, const cnk_json_value *now) {
    for (const cnk_json_value *v = limits ? limits->first : NULL; v; v = v->next) {
        const cnk_json_value *figure = cnk_json_member(now, v->name.p);
        if (!figure || figure->type != CNK_JSON_NUMBER) return v->name.p;

        const long long value = strtoll(figure->text.p, NULL, 10), limit = strtoll(v->text.p, NULL, 10);
        if (is_upper ? value > limit : value < limit) return v->name.p;
    }
    return NULL;
}

/* Returns the name of the first fact that has changed for the worse, or NULL. */
static const char *find_change(const cnk_json_value *preview, int status, const cnk_json_value *now) {
    const int64_t shown_status = cnk_api_number(preview, "status");
    if (status != (shown_status < 0 ? 200 : shown_status)) return "status";

    const cnk_json_value *same = cnk_json_member(preview, "same");
    for (const cnk_json_value *v = same ? same->first : NULL; v; v = v->next)
        if (!is_same(v, cnk_json_member(now, v->name.p))) return v->name.p;

    const char *above = find_beyond(cnk_json_member(preview, "at_most"), true, now);
    return above ? above : find_beyond(cnk_json_member(preview, "at_least"), false, now);
}

/* ---- steps ---------------------------------------------------------------------------------------------------------- */

static void checking_free(checking *c) {
    cnk_service_task_close(&c->task);
    cnk_writer_free(&c->response);
    cnk_arena_free(&c->arena);
    cnk_free(c);
}

static void finish(checking *c, int status, const char *why) {
    if (c->waiter) {
        CNK_ASSERT(c->state->status == 0);
        c->state->status = status;
        snprintf(c->state->why, sizeof c->state->why, "%s", why);
        cnk_http_resume(c->waiter);
    }
    checking_free(c);
}

static void repeat_get(checking *c);

static void compare(cnk_service_task *task) {
    checking *c = CNK_CONTAINER(task, checking, task);
    const cnk_json_value *now = NULL;
    const bool has_failed = c->status < 0 || c->status == 429 || c->status >= 500;
    if (has_failed || cnk_json_tree(c->response.data, c->response.len, &c->arena, NULL, &now) == CHRONIK_ENOMEM) {
        finish(c, 503, NOTHING_CHANGED "the node cannot repeat the preview now; try again");
        return;
    }

    const char *fact = find_change(c->preview, c->status, now);
    if (fact) {
        char why[sizeof c->state->why];
        const char *path = cnk_api_text(c->preview, "path").p;
        const size_t path_len = strcspn(path, "?");
        snprintf(why, sizeof why, NOTHING_CHANGED "the preview is out of date: %.24s differs in %.*s. Look again", fact,
                 (int)(path_len < 88 ? path_len : 88), path);
        finish(c, 412, why);
        return;
    }

    c->preview = c->preview->next;
    repeat_get(c);
}

static void on_response(cnk_http_local *local, int status, cnk_writer *body) {
    checking *c = CNK_CONTAINER(local, checking, get);
    c->status = status;
    if (status > 0) {
        cnk_writer_free(&c->response);
        c->response = *body;
        cnk_writer_growing(body, 0);
    }
    cnk_service_task_end(&c->task, 0, NULL);
}

/* A stop ends the server's requests only once, so none may begin during it. */
static void repeat_get(checking *c) {
    cnk_http_server *server = c->rt->transport->http;
    if (!c->preview || !c->waiter) {
        finish(c, 200, "");
    } else if (atomic_load(&c->rt->state) > CNK_RUNTIME_READY || server->local_count >= CHRONIK_REQUESTS_MAX) {
        finish(c, 503, NOTHING_CHANGED "the node stops, or is too busy to repeat the preview; try again");
    } else {
        c->get.target = cnk_api_text(c->preview, "path").p;
        cnk_service_task_begin(&c->task, NULL, compare);
        cnk_http_run(server, &c->get);
    }
}

/* Another node may have acknowledged a change that this one has not applied yet. */
static void await_metadata(cnk_service_task *task) {
    checking *c = CNK_CONTAINER(task, checking, task);
    if (!c->waiter || cnk_service_metadata_is_current(task->shard, &c->since))
        repeat_get(c);
    else if (c->waits++ < CNK_API_PATIENCE_MS / WAIT_MS)
        cnk_service_sleep(task, WAIT_MS, await_metadata);
    else
        finish(c, 503, NOTHING_CHANGED "the metadata has no leader, so the preview cannot be checked; try again");
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

/* The routes below these prefixes change nothing on a GET, and send no streams. */
static bool is_preview_path(cnk_text path) {
    for (size_t i = 0; i < path.len; i++)
        if (path.p[i] <= ' ' || path.p[i] > '~') return false;

    return path.len < CNK_HTTP_TARGET_MAX &&
           (strncmp(path.p, "/admin/", 7) == 0 || strncmp(path.p, "/registry/", 10) == 0 ||
            strncmp(path.p, "/_page/", 7) == 0);
}

static int read_header(checking *c, const cnk_http_request *r, cnk_text header, chronik_error *err) {
    const cnk_json_value *list = NULL;
    int rc = cnk_json_tree_unique(header.p, header.len, &c->arena, err, &list);
    if (rc) return rc;

    if (list->type != CNK_JSON_ARRAY) return cnk_error(err, CHRONIK_EINVAL, 0, "it must be a JSON list");
    if (cnk_http_header(header.p, HEADER, &(const char *){NULL}) != SIZE_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "it stands twice; put all previews into one list");
    if (list->count > PREVIEWS_MAX) return cnk_error(err, CHRONIK_EINVAL, 0, "it has over %d previews", PREVIEWS_MAX);
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        rc = cnk_api_type_check("Preview", v, err);
        if (rc) return rc;

        if (!is_preview_path(cnk_api_text(v, "path")))
            return cnk_error(err, CHRONIK_EINVAL, 0, "a path must be percent-encoded, and below /admin or /registry");
    }

    c->preview = list->first;
    if (!r->principal) return 0;

    char *principal = cnk_arena_alloc(&c->arena, strlen(r->principal) + 1);
    if (!principal) return CHRONIK_ENOMEM;

    c->get.principal = memcpy(principal, r->principal, strlen(r->principal) + 1);
    return 0;
}

static void on_cancel(void *arg) { ((checking *)arg)->waiter = NULL; }

static int begin(api_preview *state, cnk_http_request *r, cnk_text header) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    checking *c = cnk_calloc(1, sizeof *c);
    if (!c || cnk_service_task_open(&c->task, rt->shards[0].broker, &rt->calls_open) != 0) {
        cnk_free(c);
        return cnk_http_refuse(r, 503, "the node is out of memory; try again");
    }

    c->rt = rt;
    c->waiter = r->waiter;
    c->state = state;
    c->peer = *r->peer;
    c->get = (cnk_http_local){.method = "GET", .content = cnk_text_of(""), .done = on_response};
    cnk_arena_init(&c->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    cnk_writer_growing(&c->response, 0);

    chronik_error err = CHRONIK_ERROR_INIT;
    const int rc = read_header(c, r, header, &err);
    if (rc) {
        checking_free(c);
        snprintf(state->why, sizeof state->why, NOTHING_CHANGED "the header " HEADER " is refused: %.120s",
                 err.code ? err.text : chronik_strerror(rc));
        return cnk_http_refuse(r, rc == CHRONIK_ENOMEM ? 503 : 400, state->why);
    }

    cnk_http_wait(r->waiter, CHECK_MS);
    cnk_http_on_cancel(r->waiter, on_cancel, c);
    cnk_service_sleep(&c->task, 0, await_metadata);
    return CNK_HTTP_LATER;
}

int cnk_api_preview_check(api_preview *state, cnk_http_request *r, bool runs_on_any_shard) {
    if (state->status) return state->status == 200 ? 200 : cnk_http_refuse(r, state->status, state->why);

    const cnk_text header = cnk_api_header(r, HEADER);
    if (!header.p) return 200;

    if (runs_on_any_shard)
        return cnk_http_refuse(r, 400, NOTHING_CHANGED "this route cannot honour the header " HEADER "; leave it out");

    /* A GET without a principal has all rights. */
    if (!r->principal && !cnk_api_shows_key(r))
        return cnk_http_refuse(r, 401, NOTHING_CHANGED "the header " HEADER " needs authentication, or the admin key");
    return begin(state, r, header);
}

void cnk_api_preview_adopt(api_preview *state, cnk_http_request *r, const cnk_http_local *local) {
    if (local->done != on_response) return;

    state->peer = CNK_CONTAINER((uintptr_t)local, checking, get)->peer;
    r->peer = &state->peer;
}
