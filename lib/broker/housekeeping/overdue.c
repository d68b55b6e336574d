/* A program may always stop before the first round of retention. So its stop runs one, if none has for PAUSE_MS. An open deletes
 * nothing, so the program can still correct its options. chronikd and the nodes of a cluster do nothing at their stops.
 *
 * The stop waits for retention and for one partition's compaction, and for further partitions during MORE_NS.
 *
 * Owner: shard 0's thread. A tour starts and checks the other shards. */
#include <stdlib.h>

#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/compaction.h"
#include "broker/housekeeping/op_overdue.h"
#include "broker/housekeeping/producer_expiry.h"
#include "broker/housekeeping/retention.h"
#include "broker/shard/look.h"
#include "broker/shard/messages.h"
#include "platform/base/mem.h"

#define SHORT_RUN_NS UINT64_C(600000000000)
#define MORE_NS UINT64_C(200000000)
#define PAUSE_MS 30000

typedef struct cnk_overdue {
    cnk_tour tour;
    uint64_t begun_ns;
    bool touring, over;
    bool started, busy, wants_more; /* the tour's, while it is under way */
} cnk_overdue;

static bool is_due(const cnk_broker *broker) {
    const cnk_broker_options *o = &broker->options;
    const cnk_shard *shard = &broker->shards[0];
    if (!o->embedded || !o->graces || broker->nodes || shard->fenced || cnk_broker_only_looks(broker)) return false;
    if (cnk_shard_now_ns(shard) - broker->opened_ns > SHORT_RUN_NS) return false;

    const int64_t idle_ms = llabs(cnk_shard_wall_ms(shard) - cnk_housekeeping_clock_caught_up_ms(shard));
    return idle_ms >= PAUSE_MS || idle_ms >= o->retention_check_ms;
}

static void visit(cnk_tour *tour, cnk_shard *shard) {
    cnk_overdue *o = CNK_CONTAINER(tour, cnk_overdue, tour);
    if (shard->fenced) return;

    if (!o->started) {
        cnk_housekeeping_retention_catch_up(shard);
        cnk_housekeeping_compaction_catch_up(shard);
        cnk_expiry_catch_up(shard);
    }

    o->busy |= cnk_housekeeping_retention_is_behind(shard, o->wants_more);
    o->busy |= cnk_housekeeping_compaction_is_behind(shard, o->wants_more);
}

static void on_visited(cnk_tour *tour) {
    cnk_overdue *o = CNK_CONTAINER(tour, cnk_overdue, tour);

    o->touring = false;
    o->started = true;
    o->over = !o->busy;
    if (o->over) cnk_housekeeping_clock_caught_up(tour->home);
}

bool cnk_housekeeping_overdue_run(cnk_broker *broker, bool has_time) {
    cnk_shard *shard = &broker->shards[0];
    if (broker->overdue == NULL && has_time && is_due(broker)) {
        broker->overdue = cnk_calloc(1, sizeof *broker->overdue);
        if (broker->overdue) broker->overdue->begun_ns = cnk_shard_now_ns(shard);
    }

    cnk_overdue *o = broker->overdue;
    if (o == NULL) return false;
    if (o->touring) return true;
    if (o->over || !has_time) return false;

    o->touring = true;
    o->busy = false;
    o->wants_more = cnk_shard_now_ns(shard) - o->begun_ns < MORE_NS;
    o->tour = (cnk_tour){.visit = visit, .done = on_visited};
    cnk_shard_tour(shard, &o->tour, 0, broker->shard_count);
    return true;
}
