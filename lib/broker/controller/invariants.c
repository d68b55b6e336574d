/* The controller has no single step: its parts run from deadlines and responses. So test builds check it with each look at the disk,
 * five times a second. Lists that grow with the partitions are recounted only while they are short.
 *
 * Owner: the shard's thread. */
#include "broker/controller/invariants.h"

#include "broker/controller/controller.h"
#include "platform/base/assert.h"

enum { RECOUNTED_MAX = 1024 };

/* Returns the list's length, but at most RECOUNTED_MAX. */
static size_t length_of(const cnk_list *list) {
    size_t count = 0;
    for (const cnk_list *node = list->next; node != list && count < RECOUNTED_MAX; node = node->next) count++;
    return count;
}

static bool has_length(const cnk_list *list, size_t count) {
    return length_of(list) == (count < RECOUNTED_MAX ? count : RECOUNTED_MAX);
}

/* A count that is too high never comes down, and at its limit no replica would catch up any more. */
static void check_totals(const cnk_nodes *n) {
    const cnk_controller *c = n->controller;
    CNK_ASSERT(has_length(&c->refills, c->refill_count));
    CNK_ASSERT(has_length(&n->behind.all, n->behind.by_stream.count));
    CNK_ASSERT(length_of(&n->damage.all) <=
               n->damage.by_stream.count); /* those that wait for a response are in no list */
    CNK_ASSERT(c->early.count <= CNK_NODES_EARLY_MAX);

    const size_t copies = atomic_load(&cnk_controller_shared(n)->copies);
    CNK_ASSERT(length_of(&c->copies) <= copies && c->copies_by_stream.count <= copies);
    CNK_ASSERT(n->broker->shard_count > 1 || !cnk_list_empty(&c->copies) || copies == 0);
}

static void check_known_nodes(const cnk_nodes *n) {
    CNK_ASSERT(n->known_count <= CNK_CLUSTER_NODES_MAX);
    for (size_t i = 0; i < n->known_count; i++) {
        CNK_ASSERT(n->known[i].id != n->broker->options.node_id);
        for (size_t k = 0; k < i; k++) CNK_ASSERT(n->known[k].id != n->known[i].id);
    }
}

/* Shard 0 alone acts for the node. */
static void check_duties(const cnk_nodes *n) {
    const cnk_controller *c = n->controller;
    if (!cnk_nodes_is_first(n)) {
        CNK_ASSERT(c->unclean.driven == NULL && c->observers.feed == NULL);
        CNK_ASSERT(!c->admission.busy && !c->registering && !c->disk.measuring);
        return;
    }

    const cnk_halt_state halt = atomic_load(&c->shared.halt);
    CNK_ASSERT(atomic_load(&n->lacks_data) == (halt == CNK_HALT_HALTED || halt == CNK_HALT_ACCEPTED));
    CNK_ASSERT(n->current.answered <= atomic_load(&n->current.asked));
}

void cnk_controller_check(const cnk_nodes *n) {
    CNK_ASSERT(n == &n->controller->nodes && n->shard->nodes == n);
    check_totals(n);
    check_known_nodes(n);
    check_duties(n);
}
