/* Several searches in one request (_msearch), one after the other. They come as pairs of lines: an object that says where to search, and the search.
 *
 * Each is answered as it would be alone, with its status, in the same order. One that is wrong does not keep the others from their answers.
 * search.c carries them out; here are the lines and the answer.
 *
 * Owner: shard 0's thread. */
#include "search/elastic/msearch.h"

#include <stdio.h>
#include <string.h>

#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "search/elastic/routes.h"
#include "search/query/hits.h"
#include "search/query/no_effect.h"
#include "search/query/query.h"

enum { SEARCHES_MAX = 1000, ANSWER_BYTES_MAX = 4 * SEARCH_ANSWER_BYTES, HEAD_MEMORY_MAX = 1 << 20 };

static uint64_t now_ns(const search_many *m) {
    const chronik_loop *loop = cnk_api_of(&m->request)->rt->shards[0].loop;
    return loop->ops->now_ns(loop->self);
}

void cnk_elastic_msearch_free(search_many *m) {
    if (!m) return;
    cnk_writer_free(&m->answer);
    cnk_free(m);
}

/* ---- what is asked ---------------------------------------------------------------------------------------------------- */

static cnk_text next_line(search_many *m) {
    const size_t left = m->content.len - m->at;
    const char *from = m->content.p + m->at, *end = memchr(from, '\n', left);
    const size_t len = end ? (size_t)(end - from) : left;
    m->at += len + (end != NULL);
    return (cnk_text){from, len};
}

/* A name, or a list of names, becomes "a,b,c". */
static bool take_index(const cnk_json_value *v, char *to, size_t size) {
    const cnk_json_value *only = v->type == CNK_JSON_ARRAY ? v->first : v;
    size_t at = 0;
    to[0] = '\0';
    for (; only; only = v->type == CNK_JSON_ARRAY ? only->next : NULL) {
        if (only->type != CNK_JSON_STRING || at + only->text.len + 2 > size) return false;
        at += (size_t)snprintf(to + at, size - at, "%s%s", at ? "," : "", only->text.p);
    }
    return true;
}

static bool is_about_topics(const char *name) {
    return strcmp(name, "ignore_unavailable") == 0 || strcmp(name, "allow_no_indices") == 0;
}

/* Appends a parameter to the address that each search gets. */
static int pass_on(search_many *m, const char *name, const char *value, chronik_error *err) {
    const size_t len = strlen(m->address), room = sizeof m->address - len;
    if ((size_t)snprintf(m->address + len, room, "%s=%s&", name, value) < room) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "_msearch: '%.60s' is too long, or given too often", name);
}

/* The routes outside /_documents are released with any parameter. */
int cnk_elastic_msearch_read_address(search_many *m, cnk_http_request *r, chronik_error *err) {
    int rc = m->documents ? pass_on(m, SEARCH_DOCUMENTS_PARAMETER, "", err) : 0;

    for (size_t i = 0; i < r->arguments->count && !rc; i++) {
        const char *name = r->arguments->at[i].name, *value = r->arguments->at[i].text.p;
        const bool is_flag =
            is_about_topics(name) || strcmp(name, "typed_keys") == 0 || strcmp(name, "rest_total_hits_as_int") == 0;

        if (is_flag && !strpbrk(value, "&%"))
            rc = pass_on(m, name, value, err);
        else if (cnk_query_parameter_has_no_effect(name, value))
            continue;
        else if (m->documents || is_flag)
            rc = cnk_error(err, CHRONIK_EINVAL, 0, "_msearch: the parameter '%.60s' is not offered", name);
        else
            cnk_http_warn(r->warning, "the unknown parameter '%.40s' is ignored", name);
    }

    m->shared_len = strlen(m->address);
    return rc;
}

static int read_head_member(search_many *m, const cnk_json_value *v, chronik_error *err) {
    const bool is_flag = v->type == CNK_JSON_TRUE || v->type == CNK_JSON_FALSE;
    if (is_about_topics(v->name.p) && is_flag)
        return pass_on(m, v->name.p, v->type == CNK_JSON_TRUE ? "true" : "false", err);
    if (is_about_topics(v->name.p) && (cnk_json_is(v, "true") || cnk_json_is(v, "false")))
        return pass_on(m, v->name.p, v->text.p, err);
    const bool is_released = cnk_text_is(v->name, "expand_wildcards") || cnk_text_is(v->name, "search_type") ||
                             cnk_text_is(v->name, "preference") || is_about_topics(v->name.p);
    if (cnk_query_member_has_no_effect(v) || cnk_text_is(v->name, "type") || (is_released && !m->documents)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "_msearch: '%.60s' is not offered", v->name.p);
}

/* {"index":…}, with the members that clients add. */
static int read_head(search_many *m, cnk_text line, char *index, size_t size, chronik_error *err) {
    const cnk_json_value *head = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 1024, HEAD_MEMORY_MAX);
    int rc = line.len > 0 ? cnk_json_tree_unique(line.p, line.len, &arena, err, &head) : 0;
    if (!rc && head && head->type != CNK_JSON_OBJECT)
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "each search must be two lines: {\"index\":\"…\"}, and the search");
    m->address[m->shared_len] = '\0';
    for (const cnk_json_value *v = !rc && head ? head->first : NULL; v && !rc; v = v->next)
        if (!cnk_text_is(v->name, "index"))
            rc = read_head_member(m, v, err);
        else if (!take_index(v, index, size))
            rc = cnk_error(err, CHRONIK_EINVAL, 0, "index must be a topic, or a list of topics");
    cnk_arena_free(&arena);
    return rc == 0 ? 200 : rc == CHRONIK_ENOMEM ? 503 : 400;
}

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

/* A refusal ends its own line, so cnk_json_line would put no comma behind it. */
static void separate(search_many *m) {
    if (m->count > 1) cnk_write_bytes(&m->answer, ",\n", 2);
}

void cnk_elastic_msearch_refuse(search_many *m, int status, const char *why) {
    separate(m);
    cnk_query_error_put(&m->answer, status, why);
}

void cnk_elastic_msearch_take(search_many *m, int status, const cnk_writer *answer) {
    const size_t len = answer->len > 2 ? answer->len - 2 : 0; /* without "}\n" */
    separate(m);
    cnk_json_splice(&m->answer, answer->data, len);
    if (status == 200) cnk_json_int(&m->answer, "status", status);
    cnk_json_object_end(&m->answer);
}

bool cnk_elastic_msearch_next(search_many *m, char *index, size_t size, int *ret_status, chronik_error *err) {
    const cnk_text head = next_line(m);
    if (head.len == 0 && m->at >= m->content.len) { /* the end, or an empty line there */
        cnk_json_array_end(&m->answer);
        cnk_json_uint(&m->answer, "took", (now_ns(m) - m->begun_ns) / 1000000);
        cnk_json_finish(&m->answer);
        return false;
    }
    m->request.content = next_line(m);
    m->count++;
    snprintf(index, size, "%s", m->index);
    *ret_status = read_head(m, head, index, size, err);
    if (*ret_status != 200 || (m->count <= SEARCHES_MAX && m->answer.len <= ANSWER_BYTES_MAX)) return true;
    cnk_error(err, CHRONIK_EINVAL, 0, "a request may have up to %d searches, and their responses up to %d MB in all",
              SEARCHES_MAX, ANSWER_BYTES_MAX >> 20);
    *ret_status = 400;
    return true;
}

search_many *cnk_elastic_msearch_new(const cnk_http_request *r, const char *index) {
    search_many *m = cnk_calloc(1, sizeof *m);
    if (!m) return NULL;
    m->content = r->content;
    m->request = (cnk_http_request){.service = r->service,
                                    .waiter = r->waiter,
                                    .head = "",
                                    .peer = cnk_api_user_address(r),
                                    .principal = r->principal};
    m->documents = cnk_elastic_is_of_documents(r);
    m->begun_ns = now_ns(m);
    snprintf(m->index, sizeof m->index, "%s", index);
    cnk_writer_growing(&m->answer, 0);
    cnk_json_object(&m->answer, NULL);
    cnk_json_array(&m->answer, "responses");
    return m;
}
