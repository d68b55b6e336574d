/* A search is made and freed, for a client or for another node. Owner: shard 0's thread. */
#include "query/query.h"

void cnk_search_kind_set(node_search *s, search_answer kind) {
    s->kind = kind;
    s->size = kind == SEARCH_DOCUMENT || kind == SEARCH_VALUE ? 1
              : kind == SEARCH_HITS                           ? SEARCH_PAGE_DEFAULT
              : kind == SEARCH_FIELDS                         ? SEARCH_FIELDS_OF
                                                              : 0;
    s->track = kind == SEARCH_COUNT ? INT64_MAX : 0;
    s->text = kind == SEARCH_TOPICS;
    s->page.value_from = kind == SEARCH_VALUE ? 0 : -1;
}

node_search *cnk_search_new(const node_http_request *r, search_answer kind) {
    struct node_searches *all = r->node->searches;
    if (!all) {
        all = cnk_calloc(1, sizeof *all);
        if (!all) return NULL;
        cnk_list_init(&all->running);
        cnk_list_init(&all->waiting);
        cnk_list_init(&all->for_others);
        r->node->searches = all;
    }
    node_search *s = cnk_calloc(1, sizeof *s);
    if (!s) return NULL;
    s->node = r->node;
    s->waiter = r->waiter;
    cnk_search_kind_set(s, kind);
    cnk_node_caller_init(&s->caller, r);
    s->timeout_ms = SEARCH_TIMEOUT_MS;
    s->source = SOURCE_ALL;
    s->page.kind = (cnk_order_kind){.keys = 1, .by_time = true, .descending = true};
    cnk_arena_init(&s->arena, 4096, 0);
    cnk_writer_growing(&s->answer, 0);
    return s;
}

void cnk_search_clock_start(node_search *s) {
    const chronik_loop *loop = s->node->shards[0].loop;
    s->begun_ns = loop->ops->now_ns(loop->self);
    s->begun_ms = loop->ops->wall_ms(loop->self);
    s->deadline_ns = s->begun_ns + (uint64_t)s->timeout_ms * 1000000u;
}

void cnk_search_afar_free(node_search *s) {
    for (size_t i = 0; i < s->afar.count; i++) {
        cnk_free(s->afar.shares[i].targets);
        cnk_free(s->afar.shares[i].answer);
    }
    cnk_free(s->afar.shares);
    s->afar.shares = NULL;
    s->afar.count = 0;
}

void cnk_search_free(node_search *s) {
    for (size_t i = 0; i < s->target_count; i++) cnk_index_look_free(s->targets[i].look);
    cnk_search_afar_free(s);
    cnk_index_far_free(s->far);
    cnk_scorer_free(s->scorer);
    cnk_terms_free(s->terms);
    cnk_aggs_free(s->aggs);
    cnk_query_free(s->query);
    cnk_matcher_free(&s->matcher);
    cnk_page_free(&s->page);
    cnk_search_bare_free(&s->bare);
    cnk_writer_free(&s->answer);
    cnk_free(s->targets);
    cnk_free(s->parts);
    cnk_free(s->open);
    cnk_arena_free(&s->arena);
    cnk_free(s);
}
