#include "search/query/turns.h"

#include "broker/core/broker.h"

static bool may_run(cnk_query_service *all, const query_search *s, cnk_holder holder) {
    /* It has inherited memory, for which the running searches may be waiting. */
    if (s->memory.reservation.bytes > 0 && all->running_count < SEARCHES_RUNNING_MAX) return true;

    size_t own = 0;
    CNK_LIST_EACH (l, &all->running) own += CNK_CONTAINER(l, query_search, link)->memory.reservation.holder == holder;
    return cnk_holder_may_take(holder, own, all->running_count, 1, SEARCHES_RUNNING_MAX);
}

query_search *cnk_query_turn_next(cnk_query_service *all) {
    CNK_LIST_EACH (l, &all->waiting) {
        query_search *s = CNK_CONTAINER(l, query_search, link);
        const cnk_holder holder = cnk_holder_of(&s->caller.context);
        if (!may_run(all, s, holder)) continue;

        s->memory.reservation.holder = holder;
        cnk_list_remove(&s->link);
        cnk_list_push_back(&all->running, &s->link);
        all->waiting_count--;
        all->running_count++;
        return s;
    }
    return NULL;
}
