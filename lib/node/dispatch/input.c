/* See input.h. */
#include "node/dispatch/input.h"

#include <stdio.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/http/text.h"

#define NO_MEMORY "the node is out of memory; try again"

/* ---- names ---------------------------------------------------------------------------------------------------------- */

static bool decode(cnk_text sent, cnk_arena *arena, cnk_text *ret_name) {
    *ret_name = (cnk_text){"", 0};
    if (sent.len == 0) return true;

    char *copy = cnk_arena_alloc(arena, sent.len + 1);
    if (!copy) return false;

    memcpy(copy, sent.p, sent.len);
    copy[sent.len] = '\0';
    *ret_name = (cnk_text){copy, cnk_http_decode_name(copy)};
    return true;
}

int cnk_api_input_names(cnk_http_request *r, const cnk_api_match *m, cnk_arena *arena, cnk_http_arguments *arguments) {
    r->arguments = arguments;
    r->variant = m->route->variant;
    if (!decode(m->prefix, arena, &arguments->prefix)) return cnk_http_refuse(r, 503, NO_MEMORY);

    for (size_t i = 0; i < CNK_HTTP_NAMES_MAX; i++) {
        cnk_text *name = &arguments->names[i];
        if (!decode(m->names[i], arena, name)) return cnk_http_refuse(r, 503, NO_MEMORY);

        const bool fits = name->len < sizeof r->name && strlen(name->p) == name->len;
        if (fits && i == 0) memcpy(r->name, name->p, name->len + 1);

        /* A permission is never checked for a part of a name. */
        const bool is_resource = i == 0 && m->route->resource != CNK_RESOURCE_ANY;
        const int status = m->table->bad_name_status;
        if (name->len >= sizeof r->name && status == 404 && m->route->resource == CNK_RESOURCE_GROUP)
            return cnk_http_refuse(r, 414,
                                   "a group's name in a path may have 255 bytes; use chronik-ctl for a longer one");
        if (!fits && (status || is_resource))
            return cnk_http_refuse(r, status ? status : 400, "a name in the path is too long, or has a NUL byte");
    }
    return 200;
}

/* ---- parameters ----------------------------------------------------------------------------------------------------- */

static bool names_dry_run(const char *name) {
    static const char *const names[] = {"dry_run",       "dry-run",       "dryrun",
                                        "validate_only", "validate-only", "validateonly"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcasecmp(name, names[i]) == 0) return true;
    return false;
}

bool cnk_api_input_asks_for_dry_run(const cnk_http_request *r) {
    char copy[CNK_HTTP_TARGET_MAX], *query = copy;
    if (!r->query[0] || cnk_api_is_get(r)) return false;

    snprintf(copy, sizeof copy, "%s", r->query);
    for (cnk_http_argument a; cnk_http_query_next(&query, &a);)
        if (names_dry_run(a.name) && strcasecmp(a.text.p, "false") != 0 && !cnk_text_is(a.text, "0")) return true;
    return false;
}

/* Every read below /admin takes `partial`, even if its response is always complete. */
static bool has_no_effect(const cnk_api_match *m, const cnk_http_argument *a) {
    if (m->route->access == API_AREA_ADMIN_READ && strcmp(a->name, "partial") == 0) return true;
    return m->table->has_no_effect && m->table->has_no_effect(a->name, a->text.p);
}

static int refuse_unknown(const cnk_api_route *route, const char *name, chronik_error *err) {
    char known[200] = "none";
    size_t len = 0;
    for (const cnk_http_param *p = route->parameters; p && p->name && len < sizeof known; p++)
        len += (size_t)snprintf(known + len, sizeof known - len, "%s%s", len ? ", " : "", p->name);

    const bool takes_json = route->body_type || (route->body && !route->parameters);
    return cnk_error(err, CHRONIK_EINVAL, 0, "there is no parameter '%.40s'%s; this route takes %s%s", name,
                     route->effect < CNK_API_APPENDS ? ", so nothing was changed" : "", known,
                     takes_json ? ". Its arguments go as JSON in the body; see /openapi.json" : "");
}

static int check_parameters(cnk_http_request *r, const cnk_api_match *m, cnk_arena *arena, chronik_error *err,
                            cnk_http_arguments *arguments) {
    cnk_http_repeats repeats = m->table->repeats;
    if (repeats != CNK_HTTP_NO_REPEATS && m->route->effect < CNK_API_CHANGES) repeats = CNK_HTTP_EQUAL_REPEATS;

    const int rc = cnk_http_arguments_read(m->route->parameters, repeats, r->query, arena, r->warning, err, arguments);
    if (rc) return rc;

    for (size_t i = 0; i < arguments->unknown_count; i++) {
        const cnk_http_argument *a = &arguments->unknown[i];
        if (has_no_effect(m, a)) continue;

        if (m->table->input != CNK_API_LENIENT) return refuse_unknown(m->route, a->name, err);
        cnk_http_warn(r->warning, "the unknown parameter '%.40s' is ignored", a->name);
    }
    return 0;
}

/* ---- headers and body ----------------------------------------------------------------------------------------------- */

/* A read that ignores a condition only sends more than it had to. No response has an ETag, so If-Match can only hold as `*`. */
static int check_headers(cnk_http_request *r, const cnk_api_match *m) {
    static const char *const names[] = {"Idempotency-Key", "If-Match", "If-None-Match", "If-Unmodified-Since"};
    if (m->route->effect == CNK_API_READS || (!strstr(r->head, "\nI") && !strstr(r->head, "\ni"))) return 200;

    const bool takes_key = m->flags & CNK_API_IDEMPOTENCY_KEY;
    for (size_t i = takes_key ? 1 : 0; i < sizeof names / sizeof *names; i++) {
        cnk_text value = {NULL, 0};
        value.len = cnk_http_header(r->head, names[i], &value.p);
        if (!value.p) continue;

        const bool is_condition = i > 0, is_false = i == 1 && !cnk_text_is(value, "*");
        const bool would_duplicate = !is_condition && (m->flags & (CNK_API_TAKES_RECORDS | CNK_API_PRODUCE_QUOTA));
        if (m->table->input != CNK_API_STRICT && !would_duplicate &&
            !(is_false && m->route->effect == CNK_API_DISCARDS)) {
            cnk_http_warn(r->warning, "the header %s is ignored", names[i]);
            continue;
        }

        char why[128];
        snprintf(why, sizeof why, "this route cannot honour the header %s, so nothing was changed; leave it out",
                 names[i]);
        return cnk_http_refuse(r, is_condition ? 412 : 400, why);
    }
    return 200;
}

/* Some clients send blanks, {} or null in place of no body. */
static bool has_body(const cnk_http_request *r) {
    char text[sizeof "null"];
    size_t len = 0;
    for (size_t i = 0; i < r->content.len && len < sizeof text; i++)
        if ((unsigned char)r->content.p[i] > ' ') text[len++] = r->content.p[i];
    return len > 0 && !cnk_http_is_among((cnk_text){text, len}, "{} null");
}

/* A body may be meant to narrow a deletion. */
static int check_body(cnk_http_request *r, const cnk_api_match *m) {
    if (m->route->body || m->flags & (CNK_API_TAKES_BODY | CNK_API_TAKES_RECORDS) || !has_body(r)) return 200;

    const cnk_api_input input = m->table->input;
    if (input == CNK_API_LENIENT || (input == CNK_API_STRICT_QUERY && m->route->effect != CNK_API_DISCARDS)) {
        cnk_http_warn(r->warning, "the body is ignored");
        return 200;
    }
    if (m->route->effect == CNK_API_READS) return cnk_http_refuse(r, 400, "this request takes no body; leave it out");
    return cnk_http_refuse(
        r, 400,
        "this request takes no body, so nothing was changed. Without one it applies to all that its path names");
}

int cnk_api_input_check(cnk_http_request *r, const cnk_api_match *m, cnk_arena *arena, cnk_http_arguments *arguments) {
    if (r->query[0]) {
        chronik_error err = CHRONIK_ERROR_INIT;
        const int rc = check_parameters(r, m, arena, &err, arguments);
        if (rc == CHRONIK_EINVAL) return cnk_http_refuse(r, 400, err.text);
        if (rc) return cnk_http_refuse(r, 503, NO_MEMORY);
    }

    const int status = check_body(r, m);
    return status == 200 ? check_headers(r, m) : status;
}
