/* Each node has its own defaults for topics, but what one node deletes is gone on all. So no node deletes or compacts what
 * the options of another would keep. Beats tell these options (cluster/guards.h).
 *
 *  - A node that is down counts with the options that it has told last.
 *  - A node has told none if it has been down since this one started. Its defaults may keep
 *    everything, so only options in the metadata delete or compact then, unless a disk is short of room.
 *  - The recorded rules count like another node's options, until a newer record has begun the grace period (shard/rules.c). */
#include "broker/housekeeping/limits.h"

#include <string.h>

#include "broker/housekeeping/state.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/problems.h"
#include "broker/shard/publish.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/guards.h"
#include "replication/meta/rules.h"
#include "replication/meta/tiering.h"
#include "storage/tier/space.h"

/* A disk is short of room if less than this part of it is free, and less than these bytes. Space that the tier can
 * reclaim counts as free. */
#define SHORT_PART 10u
#define SHORT_BYTES (UINT64_C(10) << 30)
#define ROOM_FRESH_NS UINT64_C(100000000) /* a round asks for each partition */

static bool is_short(bool is_full, uint64_t total_bytes, uint64_t free_bytes, uint64_t reclaim_bytes) {
    const uint64_t bytes = (is_full ? 0 : free_bytes) + reclaim_bytes;
    if (total_bytes == 0) return is_full;

    return bytes < total_bytes / SHORT_PART && bytes < SHORT_BYTES;
}

/* Gives the other nodes in turn; `it` begins as 0. */
static bool next_node(const cnk_shard *shard, size_t *it, int32_t *ret_node) {
    const cnk_meta_nodes *all = cnk_shard_cluster(shard) ? shard->image->nodes : NULL;
    while (all && *it < all->count) {
        *ret_node = all->at[(*it)++].who.node;
        if (*ret_node != shard->broker->options.node_id) return true;
    }
    return false;
}

static bool is_any_disk_short(const cnk_shard *shard) {
    const cnk_broker_options *o = &shard->broker->options;
    uint64_t total = 0, usable = 0;
    int32_t node;
    for (size_t it = 0; next_node(shard, &it, &node);) {
        if (!cnk_shard_node_up(shard, node)) continue;
        const cnk_condition c = cnk_cluster_condition(cnk_shard_cluster(shard), node);
        const uint64_t size = c.free_bytes >= 0 ? c.disk_bytes : 0;
        if (is_short(c.disk == CNK_DISK_FULL, size, (uint64_t)c.free_bytes, c.reclaim_bytes)) return true;
    }

    const bool is_full = cnk_wal_is_full(shard->broker->wal);
    const uint64_t reclaim_bytes = cnk_tier_space_account(o->tier).expected_bytes;
    if (!o->space || o->space(o->hook_arg, &total, &usable) != 0) return is_full;
    if (!is_short(is_full, total, usable, reclaim_bytes)) return false;
    if (is_full) return true;

    /* Where other files fill the disk, deleting a few records gains nothing. */
    cnk_tier_stats tier = {.pack_bytes = usable};
    if (o->tier) cnk_tier_stats_get(o->tier, &tier);
    return tier.pack_bytes >= usable / 2;
}

bool cnk_housekeeping_limits_room_is_short(cnk_shard *shard) {
    const uint64_t now_ns = cnk_shard_now_ns(shard);

    if (now_ns >= shard->housekeeping->limits.room_until_ns) {
        shard->housekeeping->limits.room_is_short = is_any_disk_short(shard);
        shard->housekeeping->limits.room_until_ns = now_ns + ROOM_FRESH_NS;
    }
    return shard->housekeeping->limits.room_is_short;
}

/* The metadata may have no leader that records the rules, so the wait is bounded. */
bool cnk_housekeeping_limits_are_unrecorded(cnk_shard *shard) {
    const cnk_broker_options *o = &shard->broker->options;
    const cnk_meta_rules *rules = shard->image->rules;
    if (!o->graces || (rules && !cnk_rules_are_void(rules, o->recoveries))) return false;

    const int64_t uptime_ms = (int64_t)((cnk_shard_now_ns(shard) - shard->broker->opened_ns) / 1000000);
    return uptime_ms < o->grace_ms && !cnk_housekeeping_limits_room_is_short(shard);
}

/* A negative limit is none. Returns whether it has raised the limit. */
static bool raise_to(int64_t *limit, int64_t other) {
    if (*limit < 0 || (other >= 0 && other <= *limit)) return false;
    *limit = other;
    return true;
}

/* Returns whether the settings keep more now. */
static bool keep_as(const cnk_shard *shard, int32_t node, const cnk_keeps *keeps, const cnk_meta_topic *topic,
                    cnk_topic_settings *s) {
    const bool stores = cnk_meta_has_tiering(shard->image, cnk_publisher_meta_options(shard->broker->publisher));
    const cnk_topic_settings its = cnk_keeps_settings(shard->image, node, keeps, stores, topic);
    bool more = (s->delete_ && !its.delete_) || (s->compact && !its.compact);
    s->delete_ &= its.delete_;
    s->compact &= its.compact;
    s->frees_space &= its.frees_space || its.retention_ms >= 0;
    more |= s->delete_ && raise_to(&s->retention_ms, its.retention_ms);
    more |= s->delete_ && raise_to(&s->retention_bytes, its.retention_bytes);
    more |= s->compact && raise_to(&s->delete_retention_ms, its.delete_retention_ms);
    more |= s->compact && raise_to(&s->lag_min_ms, its.lag_min_ms);
    return more;
}

static cnk_keeps own_keeps(const cnk_shard *shard) {
    const cnk_meta_options *options = cnk_publisher_meta_options(shard->broker->publisher);
    return cnk_keeps_in_force(shard->image, options->node_id, cnk_keeps_started_with(options));
}

cnk_topic_settings cnk_housekeeping_limits_agreed(cnk_shard *shard, const cnk_meta_topic *topic) {
    cnk_topic_settings s = topic->settings;
    if (!cnk_shard_cluster(shard)) return s;
    const cnk_keeps own = own_keeps(shard);
    int32_t node;
    for (size_t it = 0; next_node(shard, &it, &node);) {
        const cnk_guards *told = cnk_cluster_guards(cnk_shard_cluster(shard), node);
        if (!told->keeps_told) continue;
        const cnk_keeps its = cnk_keeps_in_force(shard->image, node, told->keeps);
        if (memcmp(&own, &its, sizeof own) != 0) (void)keep_as(shard, node, &its, topic, &s);
    }
    return s;
}

static void spare_unrecorded(cnk_shard *shard, const cnk_meta_topic *topic, cnk_topic_settings *settings) {
    const cnk_broker_options *o = &shard->broker->options;
    const cnk_meta_rules *rules = shard->image->rules;
    if (!o->graces || topic->internal) return;

    cnk_keeps keeps = cnk_keeps_started_with(cnk_publisher_meta_options(shard->broker->publisher));
    if (cnk_housekeeping_limits_are_unrecorded(shard)) {
        const bool is_upgrading = rules == NULL && shard->nodes;
        settings->delete_ &= is_upgrading;
        settings->compact &= is_upgrading;
        keeps = cnk_keeps_unknown(keeps);
    } else if (rules && memcmp(&keeps, &rules->now.keeps, sizeof keeps) != 0) {
        keeps = rules->now.keeps;
    } else {
        return;
    }

    cnk_topic_settings spared = *settings;
    if (keep_as(shard, o->node_id, &keeps, topic, &spared) && !cnk_housekeeping_limits_room_is_short(shard))
        *settings = spared;
}

void cnk_housekeeping_limits_spare_untold(cnk_shard *shard, const cnk_meta_topic *topic, cnk_topic_settings *settings) {
    int32_t node;
    for (size_t it = 0; next_node(shard, &it, &node);) {
        if (cnk_cluster_guards(cnk_shard_cluster(shard), node)->keeps_told) continue;
        const cnk_keeps most = cnk_keeps_unknown(own_keeps(shard));
        cnk_topic_settings spared = *settings;
        if (!keep_as(shard, node, &most, topic, &spared) || cnk_housekeeping_limits_room_is_short(shard)) continue;
        *settings = spared;
    }

    spare_unrecorded(shard, topic, settings);
}

void cnk_housekeeping_limits_survey(cnk_shard *first) {
    int32_t node;

    for (size_t it = 0; next_node(first, &it, &node);) {
        if (cnk_cluster_guards(cnk_shard_cluster(first), node)->keeps_told) continue;

        cnk_shard_problem(first, CNK_PROBLEM_DELETION_DEFERRED, "defaults",
                          "node %d has not told its retention, since it is down. Until it "
                          "does, this node's defaults delete nothing, unless disk space is low",
                          (int)node);
        return;
    }
    cnk_shard_problem_clear(first, CNK_PROBLEM_DELETION_DEFERRED, "defaults");
}
