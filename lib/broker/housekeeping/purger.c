/* The broker's own purges of deleted topics. README.md has the rules.
 *
 *   woken ──► measure the deleted topics on all shards ──► the first rule that chooses topics ──► purge ──► woken
 *                                                     └──► none does: sleep until the next expiry
 *
 * Each node judges its own disk (purge_room.c). The metadata's leader judges all else.
 *
 * A single node without a store has no tick. New metadata, a sealed WAL file and a refused producer wake it, and so do
 * the clock's periodic reading and its jump back, since timers miss a clock that is set and a machine that sleeps.
 *
 * Owner: shard 0's thread. A tour measures on the other shards. */
#include "broker/housekeeping/purger.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/disk_room.h"
#include "broker/admin/own_purge.h"
#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/expiry_log.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/purge_limit.h"
#include "broker/housekeeping/purge_room.h"
#include "broker/request/markers.h"
#include "broker/shard/look.h"
#include "broker/shard/messages.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/deleted.h"
#include "storage/backup/read_only.h"

#define BLOCK_MS INT64_C(55000) /* so that the purge is done within the minute */
#define TICK_MS INT64_C(1000)
#define PAUSE_MS INT64_C(100) /* between two looks */
#define LONG_PAUSE_MS INT64_C(500)
#define SLEEP_MAX_MS INT64_C(86400000)

enum { MANY_PARTITIONS = 100, FEW_BYTES = 16 << 20 };

typedef struct cnk_purger {
    cnk_shard *shard;
    cnk_deadline deadline;
    int64_t looked_ms;  /* monotonic, like the next one */
    int64_t blocked_ms; /* since then deleted topics have held up a removal; 0: they do not */
    bool busy;          /* a tour or a purge is under way */
    bool again;         /* it was woken meanwhile */
    cnk_wait purged;
    cnk_tour tour;
    cnk_meta_image *image; /* a reference, during a look */
    cnk_deleted_use *uses; /* in the order of its by_deletion */
    cnk_purge_room room;
    cnk_purge_limit limit;
} cnk_purger;

static void on_due(cnk_deadline *deadline);
static void on_purged(cnk_wait *wait, int code);

static cnk_undo_state *state_of(const cnk_broker *broker) { return cnk_publisher_undo_state(broker->publisher); }
static int64_t now_ms(const cnk_purger *g) { return (int64_t)(cnk_shard_now_ns(g->shard) / 1000000) + 1; }

int cnk_housekeeping_purger_new(cnk_broker *broker) {
    cnk_purger *g = cnk_calloc(1, sizeof *g);
    if (g == NULL) return CHRONIK_ENOMEM;
    g->shard = &broker->shards[0];
    g->deadline.fire = on_due;
    g->purged.run = on_purged;
    state_of(broker)->purger = g;
    cnk_housekeeping_clock_on_reading(g->shard, cnk_housekeeping_purger_wake);
    return 0;
}

static void end_look(cnk_purger *g) {
    cnk_meta_image_unref(g->image);
    cnk_free(g->uses);
    g->image = NULL;
    g->uses = NULL;
}

void cnk_housekeeping_purger_free(cnk_broker *broker) {
    cnk_purger *g = broker->publisher ? state_of(broker)->purger : NULL;
    if (g == NULL) return;
    end_look(g);
    cnk_free(g);
    state_of(broker)->purger = NULL;
}

static void due_in(cnk_purger *g, int64_t ms) {
    cnk_shard *shard = g->shard;
    const uint64_t at_ns = cnk_shard_now_ns(shard) + (uint64_t)ms * UINT64_C(1000000);
    if (cnk_backup_is_read_only(shard->broker->options.store) || cnk_broker_only_looks(shard->broker)) return;
    if (shard->stopping || shard->fenced || (g->deadline.slot != 0 && g->deadline.at_ns <= at_ns)) return;
    cnk_shard_deadline_clear(shard, &g->deadline);
    if (cnk_shard_deadline_set(shard, &g->deadline, at_ns) != 0) cnk_shard_retry_later(shard);
}

/* A look visits each deleted partition. It is urgent only if a purge could free some disk space. */
static int64_t pause_ms(const cnk_purger *g) {
    const bool is_costly = g->shard->image->deleted_partition_count > MANY_PARTITIONS;
    return is_costly && atomic_load(&state_of(g->shard->broker)->deleted_bytes) < FEW_BYTES ? LONG_PAUSE_MS : PAUSE_MS;
}

static bool leads_metadata(const cnk_purger *g) {
    const cnk_replica *replica = cnk_publisher_replica(g->shard->broker->publisher);
    return replica && cnk_replica_role_of(replica) == CNK_ROLE_LEADER;
}

static void note_new_topics(cnk_purger *g) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(g->shard->broker->publisher));
    cnk_housekeeping_purge_limit_note(&g->limit, head, leads_metadata(g), now_ms(g));
}

void cnk_housekeeping_purger_wake(cnk_shard *shard) {
    cnk_purger *g = shard->index == 0 && shard->image ? state_of(shard->broker)->purger : NULL;
    if (g == NULL) return;
    note_new_topics(g);

    g->again = g->busy;
    if (shard->image->deleted_count == 0) {
        cnk_shard_deadline_clear(shard, &g->deadline);
        atomic_store(&state_of(shard->broker)->deleted_bytes, 0);
        g->blocked_ms = 0;
    } else if (!g->busy) {
        const int64_t left_ms = g->looked_ms + pause_ms(g) - now_ms(g);
        due_in(g, left_ms > 0 ? left_ms : 0);
    }
}

/* ---- the leader's rules ----------------------------------------------------------------------------------------- */

static void choose_expired(cnk_purger *g, cnk_purge_choice *c) {
    const cnk_limit_verdict v = cnk_housekeeping_grace_of_node(g->shard, CNK_LIMIT_DELETED, 0);
    const int64_t wall_ms = cnk_shard_wall_ms(g->shard);
    const int64_t cutoff_ms = cnk_limit_cutoff_ms(v.limit, v.now_ms);
    uint64_t held = 0;

    for (size_t i = 0; i < g->image->deleted_count; i++) {
        const cnk_meta_topic *topic = g->image->by_deletion[i];
        if (topic->deleted->until_ms <= cutoff_ms)
            c->topics[c->count++] = topic;
        else
            held += topic->deleted->until_ms <= wall_ms;
    }
    for (size_t i = 0; i < c->count; i++) CNK_ASSERT(c->topics[i]->deleted->until_ms <= v.now_ms);
    cnk_housekeeping_expiry_log_held(g->shard, CNK_LIMIT_DELETED, NULL, held, &v);

    c->reason = CNK_PURGE_EXPIRED;
    snprintf(c->text, sizeof c->text, "its undo.ms has passed");
}

static void choose_over_limit(cnk_purger *g, cnk_purge_choice *c) {
    const cnk_broker *broker = g->shard->broker;
    const uint64_t disk_bytes = cnk_admin_disk_room_of(broker, broker->options.node_id).total_bytes;
    note_new_topics(g);
    g->limit.has_tenants = cnk_shard_is_multi_tenant(g->shard);
    cnk_housekeeping_purge_limit_choose(&g->limit, g->image, g->uses, disk_bytes, c);
}

static bool has_leaving_node(const cnk_meta_image *image, const cnk_meta_list *nodes) {
    for (unsigned i = 0; i < nodes->count; i++) {
        const cnk_meta_node *node = cnk_meta_node_find(image, nodes->node[i]);
        if (node && (node->flags & CNK_NODE_LEAVES)) return true;
    }
    return false;
}

static bool is_moving(const cnk_meta_topic *topic) {
    for (size_t m = 0; m < topic->move_count; m++)
        if (topic->moves[m].previous.count > 0) return true;
    return false;
}

static bool is_on_leaving_node(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    for (int32_t i = 0; i < topic->partition_total; i++) {
        const cnk_meta_list replicas = cnk_meta_replicas_of(&topic->partitions[i]);
        if (has_leaving_node(image, &replicas)) return true;
    }
    return false;
}

static bool is_removal_pending(const cnk_meta_image *image) {
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++)
        if (image->nodes->at[i].flags & CNK_NODE_LEAVES) return true;
    return false;
}

/* A node leaves when it has no partition and none moves. While live partitions move, it does not wait for deleted ones.
 * Live partitions that are still to move may wait for the turns that deleted ones have taken. */
static void choose_blocking_removal(cnk_purger *g, cnk_purge_choice *c) {
    const cnk_meta_image *image = g->image;
    bool is_idle = is_removal_pending(image), live_waits = false;
    for (size_t t = 0; is_idle && t < image->topic_count; t++) {
        is_idle = !is_moving(image->by_name[t]);
        live_waits = live_waits || is_on_leaving_node(image, image->by_name[t]);
    }
    for (size_t t = 0; is_idle && t < image->deleted_count; t++) {
        const cnk_meta_topic *topic = image->by_deletion[t];
        if (is_moving(topic) || (!live_waits && is_on_leaving_node(image, topic))) c->topics[c->count++] = topic;
    }
    g->blocked_ms = c->count == 0 ? 0 : g->blocked_ms ? g->blocked_ms : now_ms(g);
    if (now_ms(g) - g->blocked_ms < BLOCK_MS) c->count = 0;
    c->reason = CNK_PURGE_NODE;
    snprintf(c->text, sizeof c->text, "the removal of a node has waited for it for a minute");
}

/* ---- a look ----------------------------------------------------------------------------------------------------- */

static void choose(cnk_purger *g, cnk_purge_choice *c) {
    const bool leads = leads_metadata(g);
    if (!leads) g->blocked_ms = 0;
    if (leads) choose_expired(g, c);
    if (c->count == 0) cnk_housekeeping_purge_room_choose(&g->room, g->shard, g->image, g->uses, c);
    if (c->count == 0 && leads) choose_over_limit(g, c);
    if (c->count == 0 && leads) choose_blocking_removal(g, c);

    CNK_ASSERT(c->count <= g->image->deleted_count);
    for (size_t i = 0; i < c->count; i++) CNK_ASSERT(c->topics[i]->deleted != NULL);
}

static int64_t sleep_ms(const cnk_purger *g) {
    const cnk_broker *broker = g->shard->broker;
    const int64_t wall_ms = cnk_shard_wall_ms(g->shard);
    const int64_t doubt_ms = cnk_housekeeping_grace_of_node(g->shard, CNK_LIMIT_DELETED, 0).left_ms;
    int64_t ms = SLEEP_MAX_MS;
    if (broker->nodes || broker->options.store || cnk_housekeeping_purge_room_watches(&g->room)) return TICK_MS;
    for (size_t i = 0; i < g->image->deleted_count; i++) {
        const int64_t left_ms = g->image->by_deletion[i]->deleted->until_ms - wall_ms;
        if (left_ms < ms) ms = left_ms;
    }
    if (ms < doubt_ms) ms = doubt_ms;
    return ms > PAUSE_MS ? ms : PAUSE_MS;
}

static void on_purged(cnk_wait *wait, int code) {
    cnk_purger *g = CNK_CONTAINER(wait, cnk_purger, purged);
    g->busy = false;
    if (code != 0) cnk_housekeeping_purge_room_failed(&g->room);
    if (g->shard->image->deleted_count > 0) due_in(g, code == 0 ? pause_ms(g) - PAUSE_MS : TICK_MS);
}

static void on_measured(cnk_tour *tour) {
    cnk_purger *g = CNK_CONTAINER(tour, cnk_purger, tour);
    cnk_shard *shard = g->shard;
    const bool is_current = g->image == shard->image;
    cnk_purge_choice c = {.topics = cnk_malloc(g->image->deleted_count * sizeof(cnk_meta_topic *))};
    uint64_t bytes = 0;
    for (size_t i = 0; i < g->image->deleted_count; i++) bytes += g->uses[i].in_wal + g->uses[i].in_packs;
    if (shard->image->deleted_count > 0) atomic_store(&state_of(shard->broker)->deleted_bytes, bytes);
    if (c.topics && !shard->stopping && !shard->fenced) choose(g, &c);
    const cnk_own_purge purge = {c.reason, c.text, c.topics, c.count, &g->purged};
    int64_t ms = pause_ms(g);
    if (!g->again && is_current) ms = c.topics ? sleep_ms(g) : TICK_MS;
    const int rc = c.count > 0 ? cnk_admin_own_purge(shard, &purge) : 0;
    cnk_free(c.topics);
    end_look(g);
    if (rc < 0) on_purged(&g->purged, rc);
    if (c.count > 0) return;
    g->busy = false;
    if (shard->image->deleted_count > 0) due_in(g, ms);
}

static void measure(cnk_tour *tour, cnk_shard *shard) {
    cnk_purger *g = CNK_CONTAINER(tour, cnk_purger, tour);
    for (size_t i = 0; i < g->image->deleted_count && !shard->stopping; i++)
        cnk_housekeeping_purge_room_measure(&g->room, shard, g->image->by_deletion[i], &g->uses[i]);
    cnk_housekeeping_purger_unblock_markers(shard);
}

static void on_due(cnk_deadline *deadline) {
    cnk_purger *g = CNK_CONTAINER(deadline, cnk_purger, deadline);
    cnk_shard *shard = g->shard;
    if (g->busy || shard->stopping || shard->fenced || shard->image->deleted_count == 0) return;
    g->uses = cnk_calloc(shard->image->deleted_count, sizeof *g->uses);
    if (g->uses == NULL) {
        due_in(g, TICK_MS);
        return;
    }
    g->image = cnk_meta_image_ref(shard->image);
    g->looked_ms = now_ms(g);
    g->busy = true;
    g->again = false;
    g->tour = (cnk_tour){.visit = measure, .done = on_measured};
    cnk_shard_tour(shard, &g->tour, 0, shard->broker->shard_count);
}

/* ---- transactions ----------------------------------------------------------------------------------------------- */

void cnk_housekeeping_purger_unblock_markers(cnk_shard *shard) {
    if (shard->image == NULL || shard->image->deleted_count == 0 || shard->stopping || shard->fenced) return;
    if (cnk_broker_only_looks(shard->broker)) return;
    const cnk_meta_topic *topic = cnk_request_markers_blocker(shard, (uint64_t)BLOCK_MS * UINT64_C(1000000));
    const cnk_own_purge purge = {.reason = CNK_PURGE_TRANSACTION,
                                 .text = "a transaction has waited for one of its partitions for a minute",
                                 .topics = &topic,
                                 .topic_count = 1};
    CNK_ASSERT(topic == NULL || topic->deleted != NULL);
    if (topic) (void)cnk_admin_own_purge(shard, &purge); /* After a failure the marker's next minute ends likewise. */
}
