/* See bulletin.h. Owner: shard 0's thread; the further shard's during the visit. */
#include "broker/controller/bulletin.h"

#include "broker/controller/controller.h"
#include "broker/controller/disk_health.h"
#include "broker/controller/halt.h"
#include "broker/controller/preferred_leader.h"
#include "broker/request/forward_events.h"
#include "broker/request/op_partitions.h"
#include "broker/shard/isr.h"
#include "broker/shard/messages.h"
#include "broker/shard/read_index.h"
#include "platform/base/mem.h"
#include "replication/cluster/pairs.h"

typedef struct cnk_bulletin {
    cnk_tour tour;
    cnk_nodes *to;
    bool busy, due; /* always shard 0's */
    cnk_roster roster;
    cnk_meta_progress progress;
    cnk_quorum quorum;
    cnk_shard_report report;
    cnk_quorum kept; /* always the further shard's */
} bulletin;

static void fill(bulletin *b) {
    cnk_nodes *first = b->to->broker->nodes;
    cnk_roster_get(first->cluster, &b->roster);
    cnk_shard_read_index_progress(first);
    b->progress = first->progress;
    cnk_broker_quorum(first->shard, &b->quorum);
}

static void deliver(cnk_tour *tour, cnk_shard *shard) {
    bulletin *b = CNK_CONTAINER(tour, bulletin, tour);
    cnk_nodes *n = shard->nodes;
    if (shard->stopping) return;
    n->progress = b->progress;
    n->metadata_leader = b->quorum.leader;
    b->kept = b->quorum;
    cnk_controller_doubt(n);
    cnk_controller_halt_look(n);
    cnk_controller_roster(n, &b->roster);
    cnk_controller_delays_note(n);
    b->report = (cnk_shard_report){.stalled = n->controller->disk.stalled,
                                   .ready = n->confirmed && cnk_pairs_settled(n->cluster),
                                   .caught_up = n->controller->caught_up.reached,
                                   .needed = cnk_shard_isr_needs_self(n)};
    cnk_shard_peers_count(n, &b->report.stats);
}

static void send_newest(bulletin *b) {
    cnk_shard *first = b->to->broker->shards;
    b->due = b->busy;
    if (b->busy || first->stopping) return;
    b->busy = true;
    fill(b);
    cnk_shard_tour(first, &b->tour, b->to->shard->index, b->to->shard->index + 1);
}

static void on_back(cnk_tour *tour) {
    bulletin *b = CNK_CONTAINER(tour, bulletin, tour);
    const bool was_ready = b->to->report.ready;
    b->busy = false;
    b->to->report = b->report;
    if (!was_ready) cnk_publisher_look(b->to->broker->publisher);
    if (b->due) send_newest(b);
}

int cnk_controller_bulletin_new(cnk_nodes *n) {
    bulletin *b = n->controller->bulletin = cnk_calloc(1, sizeof *b);
    if (b == NULL) return CHRONIK_ENOMEM;
    b->tour = (cnk_tour){.visit = deliver, .done = on_back};
    b->to = n;
    n->quorum = &b->kept;
    return 0;
}

void cnk_controller_bulletins_begin(cnk_broker *broker) {
    for (size_t i = 1; i < broker->shard_count; i++) {
        bulletin *b = broker->shards[i].nodes->controller->bulletin;
        fill(b);
        deliver(&b->tour, &broker->shards[i]);
        b->to->report = b->report;
    }
}

void cnk_controller_signalled(cnk_nodes *n, unsigned signals) {
    const cnk_meta_image *image = n->shard->image;
    cnk_controller_doubt(n);
    for (size_t i = 1; (signals & CNK_SIGNAL_BULLETIN) && i < n->broker->shard_count; i++)
        send_newest(n->broker->shards[i].nodes->controller->bulletin);
    for (size_t t = 0; (signals & CNK_SIGNAL_LED) && t < image->held_count; t++)
        cnk_publisher_led(n->broker->publisher, image->by_id[t]);
    if (signals & CNK_SIGNAL_READ_INDEX) cnk_shard_read_index_ask(n);
    if (signals & CNK_SIGNAL_LEADERS) cnk_request_forward_wake(n->shard);
    if (signals & CNK_SIGNAL_HAND_OVER) cnk_controller_hand_over(n);
}
