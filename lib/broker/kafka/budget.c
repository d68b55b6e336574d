/* Budgets: see budget.h. */
#include "broker/kafka/budget.h"

#include "platform/base/assert.h"

void cnk_kafka_budget_init(cnk_kafka_budget *b, uint64_t limit) {
    *b = (cnk_kafka_budget){.limit = limit};
    cnk_list_init(&b->waiters);
}

static bool fits(const cnk_kafka_budget *b, uint64_t bytes) { return bytes <= b->limit - cnk_counter_get(&b->used); }

static bool has_enough(const cnk_kafka_budget *b, const cnk_kafka_waiter *w) {
    return cnk_share_is_full(&b->shares, w->claim.tenant, 0, b->limit);
}

/* NULL: none waits, but for tenants that hold their share. */
static cnk_kafka_waiter *next_waiter(const cnk_kafka_budget *b) {
    CNK_LIST_EACH (l, &b->waiters) {
        cnk_kafka_waiter *w = CNK_CONTAINER(l, cnk_kafka_waiter, node);
        if (!has_enough(b, w)) return w;
    }
    return NULL;
}

static void reserve(cnk_kafka_budget *b, cnk_kafka_claim *claim) {
    cnk_counter_add(&b->used, claim->bytes);
    claim->counted = cnk_share_add(&b->shares, claim->tenant, claim->bytes);
}

bool cnk_kafka_budget_take(cnk_kafka_budget *b, cnk_kafka_waiter *w) {
    CNK_ASSERT(w->claim.bytes <= b->limit);
    if (fits(b, w->claim.bytes) && !has_enough(b, w) && !next_waiter(b)) {
        reserve(b, &w->claim);
        return true;
    }
    cnk_counter_add(&b->waits, 1);
    cnk_list_push_back(&b->waiters, &w->node);
    return false;
}

static void grant(cnk_kafka_budget *b) {
    for (cnk_kafka_waiter *w; (w = next_waiter(b)) != NULL && fits(b, w->claim.bytes);) {
        cnk_list_remove(&w->node);
        reserve(b, &w->claim);
        w->granted(w);
    }
}

void cnk_kafka_budget_cancel(cnk_kafka_budget *b, cnk_kafka_waiter *w) {
    if (!cnk_list_linked(&w->node)) return;
    cnk_list_remove(&w->node);
    grant(b); /* the first in the queue may have been the largest */
}

void cnk_kafka_budget_give(cnk_kafka_budget *b, cnk_kafka_claim claim) {
    CNK_ASSERT(claim.bytes <= cnk_counter_get(&b->used));
    cnk_counter_sub(&b->used, claim.bytes);
    cnk_share_sub(&b->shares, claim.tenant, claim.counted);
    grant(b);
}
