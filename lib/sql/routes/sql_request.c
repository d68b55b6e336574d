/* See sql_request.h. */
#include "sql/routes/sql_request.h"

#include <errno.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/json.h"
#include "platform/base/json_unique.h"
#include "platform/base/warnings.h"
#include "search/match/text.h"
#include "sql/executor/answer.h"

const cnk_http_param cnk_sql_request_parameters[] = {{.name = "query"},
                                                     {.name = "params"},
                                                     {.name = "limit"},
                                                     {.name = "timeout_secs"},
                                                     {.name = "format"},
                                                     {.name = "exact"},
                                                     {.name = "typed"},
                                                     {.name = "dialect"},
                                                     {.name = "strict"},
                                                     {.name = "summary"},
                                                     {0}};

static int wrong(chronik_error *err, const char *why) { return cnk_error(err, CHRONIK_EINVAL, 0, "%s", why); }

static bool keep(cnk_text *text, cnk_arena *arena) {
    char *copy = cnk_arena_alloc(arena, text->len + 1);
    if (!copy) return false;
    if (text->len > 0) memcpy(copy, text->p, text->len);
    copy[text->len] = '\0';
    text->p = copy;
    return true;
}

int cnk_rest_sql_request_keep(rest_sql_request *q, cnk_arena *arena) {
    cnk_sql_param *params = cnk_arena_alloc(arena, (q->param_count + 1) * sizeof *params);
    if (!params || !keep(&q->text, arena)) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < q->param_count; i++) {
        cnk_sql_value *v = &params[i].value;
        params[i] = q->params[i];
        if ((v->type == CNK_SQL_TEXT || v->type == CNK_SQL_BLOB) && !keep(&v->text, arena)) return CHRONIK_ENOMEM;
    }
    q->params = params;
    return 0;
}

/* Like a record's field: true is 1, and a number that no integer or double holds is text. */
static cnk_sql_value value_of(const cnk_json_value *v) {
    cnk_sql_value value = {.type = CNK_SQL_INTEGER, .integer = v->type == CNK_JSON_TRUE};
    if (v->type == CNK_JSON_TRUE || v->type == CNK_JSON_FALSE) return value;
    if (v->type == CNK_JSON_NUMBER && strpbrk(v->text.p, ".eE") && v->text.len <= sizeof "-0.12345678901234567") {
        value.type = CNK_SQL_REAL;
        if (cnk_number_read(v->text, &value.real)) return value;
    } else if (v->type == CNK_JSON_NUMBER) {
        char *end;
        errno = 0;
        value.integer = strtoll(v->text.p, &end, 10);
        if (errno == 0 && !*end) return value;
    } else if (v->type != CNK_JSON_STRING) {
        return (cnk_sql_value){.type = CNK_SQL_NULL};
    }
    return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = v->text};
}

static int read_params(rest_sql_request *q, const cnk_json_value *all, cnk_arena *arena, chronik_error *err) {
    if ((all->type != CNK_JSON_ARRAY && all->type != CNK_JSON_OBJECT) || all->count > REST_SQL_PARAMS_MAX)
        return wrong(err, "'params' must be a list for ?, or an object for :name, with up to 10000 values");
    q->params = cnk_arena_alloc(arena, (all->count + 1) * sizeof *q->params);
    q->param_count = 0;
    if (!q->params) return CHRONIK_ENOMEM;
    for (const cnk_json_value *v = all->first; v; v = v->next) {
        if (v->type == CNK_JSON_ARRAY || v->type == CNK_JSON_OBJECT)
            return wrong(err, "a parameter must be a string, a number, true, false or null");
        q->params[q->param_count++] = (cnk_sql_param){all->type == CNK_JSON_OBJECT ? v->name.p : NULL, value_of(v)};
    }
    return 0;
}

static int read_format(rest_sql_request *q, const cnk_json_value *m, chronik_error *err) {
    static const char *const names[] = {[REST_SQL_JSON] = "json", [REST_SQL_CSV] = "csv", [REST_SQL_NDJSON] = "ndjson"};
    for (size_t i = 0; m->type == CNK_JSON_STRING && i < sizeof names / sizeof names[0]; i++) {
        if (!cnk_text_is(m->text, names[i])) continue;
        q->format = (rest_sql_format)i;
        return 0;
    }
    return wrong(err, "'format' must be json, csv or ndjson");
}

/* Requests may name the rule that now always holds. */
static int read_former_choice(const cnk_json_value *m, chronik_error *err) {
    if (cnk_text_is(m->name, "dialect") ? cnk_json_is(m, "postgres") : m->type == CNK_JSON_TRUE) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "'%s': " CNK_ONE_DIALECT_REFUSAL, m->name.p);
}

static int read_flag(const cnk_json_value *m, chronik_error *err, bool *ret_flag) {
    if (m->type != CNK_JSON_TRUE && m->type != CNK_JSON_FALSE)
        return cnk_error(err, CHRONIK_EINVAL, 0, "'%s' must be true or false", m->name.p);
    *ret_flag = m->type == CNK_JSON_TRUE;
    return 0;
}

static int read_member(rest_sql_request *q, const cnk_json_value *m, cnk_arena *arena, chronik_error *err) {
    const cnk_sql_value v = value_of(m);
    if (m->type == CNK_JSON_NULL) return 0;
    if (cnk_text_is(m->name, "params")) return read_params(q, m, arena, err);
    if (cnk_text_is(m->name, "format")) return read_format(q, m, err);
    if (cnk_http_is_among(m->name, "dialect strict typed")) return read_former_choice(m, err);
    if (cnk_text_is(m->name, "exact")) return read_flag(m, err, &q->exact);
    if (cnk_text_is(m->name, "summary")) return read_flag(m, err, &q->has_summary);
    if (cnk_text_is(m->name, "query")) {
        if (m->type == CNK_JSON_STRING) q->text = m->text;
    } else if (cnk_text_is(m->name, "limit")) {
        if (v.type != CNK_SQL_INTEGER || v.integer < 0) return wrong(err, "'limit' must be a number of rows");
        q->limit = (uint64_t)v.integer;
    } else if (cnk_text_is(m->name, "timeout_secs")) {
        const double ms = 1000 * (v.type == CNK_SQL_INTEGER ? (double)v.integer : v.type == CNK_SQL_REAL ? v.real : 0);
        if (ms < 1 || ms > (int)REST_SQL_TIMEOUT_MS_MAX) return wrong(err, "'timeout_secs' must be from 0.001 to 600");
        q->timeout_ms = (int64_t)ms;
    } else {
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "unknown member '%.64s': use query, params, limit, timeout_secs, format, exact and summary",
                         m->name.p);
    }
    return 0;
}

/* A parameter is read like the member of its name. A text stands there without quotes. */
static int read_url(rest_sql_request *q, const cnk_http_arguments *url, cnk_arena *arena, chronik_error *err) {
    for (size_t i = 0; i < url->count; i++) {
        const cnk_text name = cnk_text_of(url->at[i].name);
        cnk_json_value m = {.type = CNK_JSON_STRING, .text = url->at[i].text};
        const cnk_json_value *tree = &m;
        if (m.text.len == 0) continue;
        if (strlen(m.text.p) != m.text.len) return wrong(err, "the URL has a NUL");
        if (!keep(&m.text, arena)) return CHRONIK_ENOMEM;

        const bool is_text = cnk_http_is_among(name, "query format dialect");
        int rc = is_text ? 0 : cnk_json_tree_unique(m.text.p, m.text.len, arena, NULL, &tree);
        if (rc == CHRONIK_ENOMEM) return rc;
        if (rc == 0 && tree != &m) m = *tree;

        m.name = name;
        if ((rc = read_member(q, &m, arena, err)) != 0) return rc;
    }
    return 0;
}

static int read_body(rest_sql_request *q, cnk_text body, cnk_arena *arena, chronik_error *err) {
    const cnk_json_value *tree;
    if (!keep(&body, arena)) return CHRONIK_ENOMEM;
    if (body.p[strspn(body.p, " \t\r\n")] != '{') {
        q->text = body;
        return 0;
    }
    int rc = cnk_json_tree_unique(body.p, body.len, arena, err, &tree);
    for (const cnk_json_value *m = rc ? NULL : tree->first; m && !rc; m = m->next) rc = read_member(q, m, arena, err);
    return rc;
}

int cnk_rest_sql_request_read(cnk_text body, const cnk_http_arguments *url, cnk_arena *arena, chronik_error *err,
                              rest_sql_request *ret) {
    rest_sql_request q = {.limit = UINT64_MAX, .shows_digits = true};
    int rc = read_url(&q, url, arena, err);
    if (!rc && body.len > 0) rc = read_body(&q, body, arena, err);
    if (rc) return rc;
    if (q.text.len == 0) return wrong(err, "the request has no statement: send {\"query\":\"SELECT ...\"}");
    q.has_default_limit = q.format == REST_SQL_JSON && q.limit == UINT64_MAX;
    if (q.has_default_limit) q.limit = CNK_EXECUTOR_ROWS_DEFAULT;
    if (q.timeout_ms == 0) q.timeout_ms = q.format == REST_SQL_JSON ? REST_SQL_TIMEOUT_MS : REST_SQL_TIMEOUT_MS_MAX;
    *ret = q;
    return 0;
}

cnk_sql_request cnk_rest_sql_request_of(const rest_sql_request *q, bool streams) {
    return (cnk_sql_request){.text = q->text,
                             .params = q->params,
                             .param_count = q->param_count,
                             .shows_digits = q->shows_digits,
                             .marks_absent = q->format == REST_SQL_NDJSON,
                             .may_restart = !streams,
                             .rehearses = streams,
                             .rows_wanted = q->limit == UINT64_MAX ? 0 : q->limit + 1};
}
