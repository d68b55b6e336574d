/* A search is made and freed, for a client or for another node. Owner: shard 0's thread. */
#include "search/query/query.h"

#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/mem.h"
#include "platform/io/system.h"
#include "search/indexer/lookup.h"
#include "search/query/fetch_hits.h"
#include "search/query/hits.h"
#include "search/query/sample.h"

void cnk_query_kind_set(query_search *s, search_answer kind) {
    s->kind = kind;
    s->size = kind == SEARCH_DOCUMENT || kind == SEARCH_VALUE      ? 1
              : kind == SEARCH_HITS                                ? SEARCH_PAGE_DEFAULT
              : kind == SEARCH_FIELDS || kind == SEARCH_FIELD_CAPS ? SEARCH_FIELDS_OF
                                                                   : 0;
    s->track = kind == SEARCH_COUNT ? INT64_MAX : 0;
    s->text = kind == SEARCH_TOPICS;
    s->page.value_from = kind == SEARCH_VALUE ? 0 : -1;
}

/* The lane has four threads even on fewer processors. */
void cnk_query_service_size(cnk_query_service *service, size_t processors) {
    service->threads = processors < 2 ? 2 : processors < SEARCH_THREADS_MAX ? processors : SEARCH_THREADS_MAX;
    const uint32_t share = (uint32_t)(SEARCH_FETCHES_BYTES / service->threads);
    service->fetch_bytes = share < SEARCH_FETCH_BYTES ? share : SEARCH_FETCH_BYTES;
    service->fetch_bytes = (uint32_t)cnk_budget_scale(&service->rt->budget, CNK_BUDGET_REQUESTS, service->fetch_bytes);
}

void cnk_query_service_init(cnk_query_service *service, cnk_runtime *rt) {
    *service = (cnk_query_service){.rt = rt, .round_bytes = SEARCH_ROUND_BYTES, .step_ns = SEARCH_STEP_NS};
    cnk_query_service_size(service, cnk_processors() / 2);
    service->tallies = (search_cache){.rt = rt, .bytes_max = SEARCH_TALLIES_BYTES, .idle_ms = SEARCH_TALLIES_IDLE_MS};
    service->keys =
        (search_cache){.rt = rt,
                       .bytes_max = cnk_budget_scale(&rt->budget, CNK_BUDGET_INDEX_CACHE, SEARCH_KEPT_KEYS_BYTES),
                       .idle_ms = SEARCH_KEPT_KEYS_IDLE_MS};
    cnk_list_init(&service->tallies.kept);
    cnk_list_init(&service->keys.kept);
    cnk_list_init(&service->jobs);
    cnk_list_init(&service->running);
    cnk_list_init(&service->waiting);
    cnk_list_init(&service->for_others);
}

query_search *cnk_query_search_new(cnk_query_service *service, const char *principal, const chronik_address *peer,
                                   search_answer kind) {
    query_search *s = cnk_calloc(1, sizeof *s);
    if (!s) return NULL;
    s->rt = service->rt;
    s->service = service;
    if (s->rt->budget.requests.limit > 0) s->memory.reservation.pool = &s->rt->budget.requests;
    cnk_query_kind_set(s, kind);
    cnk_runtime_caller_init(&s->caller, s->rt, principal, peer);
    s->timeout_ms = SEARCH_TIMEOUT_MS;
    s->page.kind = (cnk_order_kind){.keys = 1, .by_time = true, .descending = true};
    cnk_arena_init(&s->arena, 4096, 0);
    cnk_writer_growing(&s->answer, 0);
    return s;
}

bool cnk_query_keep_text(query_search *s, cnk_text text, cnk_text *ret) {
    char *p = cnk_arena_alloc(&s->arena, text.len + 1);
    if (!p) return false;
    if (text.len) memcpy(p, text.p, text.len);
    p[text.len] = '\0';
    *ret = (cnk_text){p, text.len};
    return true;
}

void cnk_query_clock_start(query_search *s) {
    const chronik_loop *loop = s->rt->shards[0].loop;
    s->begun_ns = loop->ops->now_ns(loop->self);
    s->begun_ms = loop->ops->wall_ms(loop->self);
    s->deadline_ns = s->begun_ns + (uint64_t)s->timeout_ms * 1000000u;
}

void cnk_query_scatter_free(query_search *s) {
    for (size_t i = 0; i < s->afar.count; i++) {
        cnk_free(s->afar.shares[i].targets);
        cnk_free(s->afar.shares[i].answer);
    }
    cnk_free(s->afar.shares);
    s->afar.shares = NULL;
    s->afar.count = 0;
    s->memory.received_bytes = 0;
}

void cnk_query_search_free(query_search *s) {
    for (size_t i = 0; i < s->target_count; i++) {
        cnk_indexer_look_free(s->targets[i].look);
        cnk_free(s->targets[i].replaced);
        cnk_free(s->targets[i].zones);
    }
    cnk_query_scatter_free(s);
    cnk_decoder_free(&s->decoding.decoder);
    cnk_decode_session_end(&s->decoding.session);
    cnk_query_sample_free(&s->sample);
    cnk_scorer_free(s->scorer);
    cnk_terms_free(s->terms);
    cnk_aggs_free(s->aggs);
    cnk_query_free(s->query);
    cnk_matcher_free(&s->matcher);
    cnk_query_hits_free(&s->page);
    cnk_query_bare_free(&s->bare);
    cnk_writer_free(&s->answer);
    cnk_free(s->targets);
    cnk_free(s->bounds.parts);
    cnk_free(s->parts);
    cnk_free(s->open);
    cnk_arena_free(&s->arena);
    cnk_reservation_end(&s->memory.reservation);
    cnk_free(s);
}
