/* Searches over HTTP, as clients of Elasticsearch ask them; lib/search/match says what matches.
 *
 * An index is a topic, or several: a,b,c*. routes.c has the paths.
 *
 * SEARCHES_RUNNING_MAX go on at a time; the others wait for their turn. Each then waits for its memory, and its time counts from then on. A client that closes ends its search.
 *
 * Owner: shard 0's thread. */
#include "search/elastic/routes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <chronik/admin.h>

#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/dispatch/host_request.h"
#include "node/dispatch/quota.h"
#include "node/runtime/caller.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "search/elastic/msearch.h"
#include "search/elastic/shape.h"
#include "search/query/hits.h"
#include "search/query/parse.h"
#include "search/query/query.h"
#include "search/query/records.h"
#include "search/query/reserve.h"
#include "search/query/scatter.h"
#include "search/query/turns.h"

enum { RESERVE_WAIT_MS_MIN = 10000, INHERITED_BYTES_MIN = 256 << 10 };

/* ---- turns ------------------------------------------------------------------------------------------------------------ */

static bool many_go_on(search_many *many);
static void many_answer(query_search *s);
static void on_cancel_running(void *arg);

static void on_reserved(cnk_reservation *reservation, int error) {
    query_search *s = CNK_CONTAINER(reservation, query_search, memory.reservation);
    cnk_query_clock_start(s);
    if (error || !s->waiter) {
        s->error = error;
        s->walked(s);
        return;
    }

    cnk_http_wait(s->waiter, s->timeout_ms);
    cnk_query_scatter(s);
}

/* A search that has inherited memory must not wait for more. */
static void reserve(query_search *s) {
    cnk_reservation *r = &s->memory.reservation;
    const int64_t wait_ms = s->timeout_ms > RESERVE_WAIT_MS_MIN ? s->timeout_ms : RESERVE_WAIT_MS_MIN;
    cnk_http_wait(s->waiter, wait_ms);

    int rc = 0;
    if (r->bytes == 0)
        rc = cnk_reservation_begin(r, cnk_query_reserve_estimate(s), s->rt->shards[0].loop, wait_ms, on_reserved);
    if (rc != CHRONIK_EAGAIN) on_reserved(r, rc);
}

static void begin_next(cnk_query_service *all) {
    for (query_search *s; (s = cnk_query_turn_next(all)) != NULL;) {
        cnk_http_on_cancel(s->waiter, on_cancel_running, s);
        reserve(s);
    }
}

static void count_end(const query_search *s) {
    cnk_query_service *all = s->service;
    const chronik_loop *loop = s->rt->shards[0].loop;
    size_t failed = s->unread > 0;
    for (size_t i = 0; i < s->target_count; i++) failed += s->targets[i].error != 0;
    const int outcome = !s->waiter                   ? SEARCH_ABANDONED
                        : s->error                   ? SEARCH_FAILED
                        : s->timed_out || failed > 0 ? SEARCH_PARTIAL
                                                     : SEARCH_WHOLE;
    cnk_counter_add(&all->outcomes[outcome], 1);
    cnk_counter_add(&all->bytes, s->bytes);
    cnk_latency_add(&all->latency, loop->ops->now_ns(loop->self) - s->begun_ns);
}

/* chronik_search also gets the hits as records. */
static void give_records(query_search *s) {
    api_host_request *host = cnk_api_host_of(s->waiter);
    if (!host || host->call->event.type != CHRONIK_EVENT_FOUND) return;
    if (!s->error) s->error = cnk_query_records_copy(s, host->call);
    host->cause = s->error;
    if (s->error == CHRONIK_EBUSY) host->cause = CHRONIK_EAGAIN;
    if (s->error == SEARCH_ENOFIT) host->cause = CHRONIK_ETOOLARGE;
}

static const char *type_of(const query_search *s) {
    if (s->text) return "text/plain; charset=utf-8";
    return s->kind == SEARCH_VALUE && s->status == 200 ? "application/octet-stream" : "application/json";
}

static void end(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    cnk_query_service *all = s->service;
    cnk_list_remove(&s->link);
    all->running_count--;
    if (s->waiter) {
        cnk_http_answer_with(s->waiter, s->status, type_of(s), &s->answer);
        cnk_http_keep_reserved(s->waiter, &s->memory.reservation);
    }
    cnk_query_search_free(s);
    begin_next(all);
    atomic_fetch_sub(&all->rt->calls_open, 1); /* a stop has waited for it */
}

static int64_t shape(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    cnk_elastic_shape(s->shape.p, s->status, &s->answer);
    return CHRONIK_JOB_DONE;
}

/* An answer may be large, so a job shapes it. The search keeps its turn meanwhile. */
static void shape_and_end(query_search *s) {
    const char *query = s->waiter && strcmp(type_of(s), "application/json") == 0 ? cnk_http_query_of(s->waiter) : "";
    if (cnk_elastic_wants_shape(query) && !cnk_query_keep_text(s, cnk_text_of(query), &s->shape))
        s->answer.error = CHRONIK_ENOMEM;
    s->job = (chronik_job){.loop = s->rt->shards[0].loop, .step = shape, .done = end};
    if (s->shape.p)
        s->rt->io->jobs_ops->submit(s->rt->io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
    else
        end(&s->job);
}

static void answered(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    chronik_error skips;
    if (s->answer.error) s->error = s->answer.error;

    const bool has_skips = !s->error && s->aggs && cnk_aggs_check_skips(s->aggs, &skips) != 0;
    if (has_skips) s->error = CHRONIK_EINVAL;
    give_records(s);
    count_end(s);
    if (s->waiter && !s->error) (void)cnk_runtime_caller_charge(&s->caller, CNK_QUOTA_FETCH, s->answer.len);
    if (s->waiter && s->error) {
        cnk_writer_free(&s->answer);
        cnk_writer_growing(&s->answer, 0);
        if (has_skips)
            cnk_query_error_put(&s->answer, s->status = 400, skips.text);
        else if (s->error == CHRONIK_ETOOLARGE)
            cnk_query_error_put(
                &s->answer, s->status = 400,
                "the aggregations need more than 65536 buckets: use wider buckets, or narrow the search");
        else if (s->error == SEARCH_ENOFIT)
            cnk_query_error_put(&s->answer, s->status = 400,
                                "the search needs more memory than the node has for requests: ask for fewer hits or "
                                "buckets, or " CNK_BUDGET_REMEDY);
        else if (s->error == CHRONIK_EBUSY)
            cnk_query_error_put_as(&s->answer, s->status = 429, "es_rejected_execution_exception",
                                   cnk_budget_why_busy(&s->memory.reservation));
        else
            cnk_query_error_put(&s->answer, s->status = 503, chronik_strerror(s->error));
    }
    if (s->many && s->waiter) {
        cnk_elastic_msearch_take(s->many, s->status, &s->answer);
        s->many->reservation = &s->memory.reservation;
        if (many_go_on(s->many))
            s->waiter = NULL; /* the next search has it */
        else
            many_answer(s);
    } else {
        cnk_elastic_msearch_free(s->many);
    }
    shape_and_end(s);
}

static int64_t answer(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    if (!atomic_load(&s->stopped) && !s->error) cnk_query_answer(s);
    return CHRONIK_JOB_DONE;
}

static void walked(query_search *s) {
    cnk_query_reserve_response(s);
    s->job = (chronik_job){.loop = s->rt->shards[0].loop, .step = answer, .done = answered};
    s->rt->io->jobs_ops->submit(s->rt->io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
}

static void on_cancel_running(void *arg) {
    query_search *s = arg;
    s->waiter = NULL;
    atomic_store(&s->stopped, true);
    cnk_reservation_cancel(&s->memory.reservation);
}

static void on_cancel_waiting(void *arg) {
    query_search *s = arg;
    cnk_runtime *rt = s->rt;
    s->service->waiting_count--;
    cnk_list_remove(&s->link);
    cnk_elastic_msearch_free(s->many);
    cnk_query_search_free(s);
    atomic_fetch_sub(&rt->calls_open, 1);
}

/* ---- one search ------------------------------------------------------------------------------------------------------- */

/* {partition}-{offset}: that record alone. */
static int read_id(query_search *s, cnk_text text) {
    int32_t partition;
    int64_t offset;
    if (!cnk_query_id_is_place(text, &partition, &offset)) return cnk_query_read_key(s, text);
    for (size_t i = 0; i < s->target_count; i++)
        if (s->targets[i].partition == partition) {
            s->targets[0] = s->targets[i];
            s->targets[0].start = offset;
            s->targets[0].end = offset + 1;
            s->target_count = 1;
            return 200;
        }
    s->target_count = 0;
    return 200;
}

/* Under a small budget, a long response of _msearch stays reserved. Its next search then gets the turn of the last one,
 * because the searches that have the other turns may be waiting for this memory. */
static void enqueue(query_search *s) {
    cnk_query_service *all = s->service;
    search_many *m = s->many;
    all->waiting_count++;
    if (!m || !m->reservation || m->answer.len < INHERITED_BYTES_MIN || !s->rt->budget.requests.is_strict) {
        cnk_list_push_back(&all->waiting, &s->link);
        return;
    }

    s->memory.earlier_bytes = m->answer.len;
    cnk_reservation_move(&s->memory.reservation, m->reservation);
    cnk_list_push_front(&all->waiting, &s->link);
}

static int begin(const cnk_http_request *r, search_answer kind, const char *address, char *index, search_many *many,
                 chronik_error *err) {
    cnk_query_service *all = cnk_api_of(r)->searches;
    const chronik_address *user = many ? r->peer : cnk_api_user_address(r); /* `many` has resolved it already */
    query_search *s = cnk_query_search_new(all, r->principal, user, kind);
    if (!s) return 503;
    s->waiter = r->waiter;
    int status = cnk_query_read(s, cnk_text_of(address), r->content, index[0] ? index : NULL, err);
    if (status == 200 && (kind == SEARCH_DOCUMENT || kind == SEARCH_VALUE)) status = read_id(s, r->arguments->names[1]);
    if (status != 200) {
        cnk_query_search_free(s);
        return status;
    }
    s->many = many;
    s->walked = walked;
    atomic_fetch_add(&all->rt->calls_open, 1);
    enqueue(s);
    cnk_http_on_cancel(r->waiter, on_cancel_waiting, s);
    cnk_http_poll(r->waiter, s->timeout_ms); /* a stop cuts a search short, so it must not answer then */
    begin_next(all);
    return 200;
}

/* ---- several at once --------------------------------------------------------------------------------------------------- */

/* Begins the next search that can be begun. False: there is none, and the answer is whole. */
static bool many_go_on(search_many *m) {
    char index[SEARCH_INDEX_TEXT];
    chronik_error err = CHRONIK_ERROR_INIT;
    for (int status; cnk_elastic_msearch_next(m, index, sizeof index, &status, &err);) {
        if (status == 200) status = begin(&m->request, SEARCH_HITS, m->address, index, m, &err);
        if (status == 200) return true;
        cnk_elastic_msearch_refuse(m, status, status == 503 ? "out of memory" : err.text);
    }
    return false;
}

/* The last search sends the whole answer as its own. */
static void many_answer(query_search *s) {
    search_many *m = s->many;
    cnk_writer_free(&s->answer);
    cnk_writer_growing(&s->answer, 0);
    s->status = m->answer.error ? 503 : 200;
    if (m->answer.error) {
        cnk_query_error_put(&s->answer, s->status, "out of memory");
    } else {
        s->answer = m->answer;
        cnk_writer_growing(&m->answer, 0);
    }
    cnk_elastic_msearch_free(m);
    s->many = NULL;
}

static int many_begin(cnk_http_request *r, const char *index) {
    if (r->content.len == 0)
        return cnk_http_refuse(r, 400,
                               "the body must have two lines for each search: {\"index\":\"…\"}, and the search");
    search_many *m = cnk_elastic_msearch_new(r, index);
    if (!m) return cnk_http_refuse(r, 503, "out of memory");
    chronik_error err = CHRONIK_ERROR_INIT;
    if (cnk_elastic_msearch_read_address(m, r, &err)) {
        cnk_elastic_msearch_free(m);
        return cnk_http_refuse(r, 400, err.text);
    }
    if (many_go_on(m)) return CNK_HTTP_LATER;
    cnk_write_bytes(r->body, m->answer.data, m->answer.len);
    cnk_elastic_msearch_free(m);
    return 200;
}

/* ---- requests ---------------------------------------------------------------------------------------------------------- */

/* A search keeps the text of its query, since that travels to other nodes. The prefix /_documents becomes a parameter there. */
int cnk_elastic_search(cnk_http_request *r) {
    char address[CNK_HTTP_TARGET_MAX], index[CNK_HTTP_TARGET_MAX];
    const cnk_text name = r->arguments->names[0];
    const search_answer kind = (search_answer)r->variant;
    chronik_error err = CHRONIK_ERROR_INIT;

    if (strlen(name.p) != name.len) return cnk_http_refuse(r, 400, "the name of an index has no NUL byte");
    if (cnk_api_are_too_many(r, cnk_api_of(r)->searches->waiting_count))
        return cnk_http_refuse(r, 429, CNK_API_TOO_MANY);

    r->only_reads = true;
    if (kind == SEARCH_MANY) return many_begin(r, name.p);

    snprintf(index, sizeof index, "%s", name.p);
    snprintf(address, sizeof address, "%s%s", cnk_elastic_is_of_documents(r) ? SEARCH_DOCUMENTS_PARAMETER "&" : "",
             cnk_http_query_of(r->waiter));
    const int status = begin(r, kind, address, index, NULL, &err);
    return status == 200 ? CNK_HTTP_LATER : cnk_http_refuse(r, status, status == 503 ? "out of memory" : err.text);
}

int cnk_elastic_topic_get(cnk_http_request *r) {
    const cnk_text name = r->arguments->names[0];
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);

    const cnk_view view = cnk_shard_view_of(caller.shard, &caller.context);
    const bool may_read = cnk_shard_view_topic(&view, name, NULL) &&
                          cnk_shard_may_use(&caller.context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, name);
    return may_read ? cnk_elastic_search(r) : cnk_api_refuse_path(r);
}
