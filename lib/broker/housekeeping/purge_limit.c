/* Deleted topics have three budgets. Two small ones are for recently created topics, so that a test suite costs little and
 * cannot push out a topic that has lived longer.
 *
 * - A topic is recent only if this node has seen its creation as the metadata's leader, in this period or the one before.
 *   One with an undo.ms of its own never is.
 * - Empty topics go first, and then the oldest deletions. The topics of the newest deletion stay, since its response has just
 *   promised that. They give way only to live topics.
 * - With multi.tenant, the user whose topics cost most pushes out its own. */
#include "broker/housekeeping/purge_limit.h"

#include <stdio.h>

#include "platform/base/holdings.h"
#include "replication/meta/deleted.h"

#define PERIOD_MS INT64_C(600000)
enum { SMALL_BYTES = 1000000, SMALL_PARTITIONS_MAX = 500, SMALL_PARTITIONS_KEPT = 400, LARGE_DISK_PART = 10 };
typedef enum purge_rank { RANK_EMPTY, RANK_OLDER, RANK_NEWEST } purge_rank;

typedef struct budget {
    uint64_t (*cost)(const cnk_meta_topic *topic, const cnk_deleted_use *use);
    uint64_t first_stream; /* older topics do not count */
    uint64_t most, kept;   /* beyond the first, topics go until the second is reached */
    purge_rank last_rank;
} budget;

void cnk_housekeeping_purge_limit_note(cnk_purge_limit *l, const cnk_meta_image *head, bool leads, int64_t now_ms) {
    if (!leads || l->next_stream == 0) { /* a follower may hear of old topics late */
        l->recent_stream = l->period_stream = head->next_stream;
        l->period_ms = now_ms;
    } else if (now_ms - l->period_ms >= PERIOD_MS) {
        l->recent_stream = now_ms - l->period_ms < 2 * PERIOD_MS ? l->period_stream : l->next_stream;
        l->period_stream = l->next_stream;
        l->period_ms = now_ms - (now_ms - l->period_ms) % PERIOD_MS;
    }
    l->next_stream = head->next_stream;
}

/* The replicas on this node stand for the others. */
static bool is_small(const cnk_meta_topic *topic, const cnk_deleted_use *use) {
    return use->replicas > 0 && !use->has_segments &&
           (use->in_wal + use->in_packs) / use->replicas * (uint64_t)topic->partition_total < SMALL_BYTES;
}

static uint64_t all_partitions(const cnk_meta_topic *topic, const cnk_deleted_use *use) {
    (void)use;
    return (uint64_t)topic->partition_total;
}

static uint64_t small_partitions(const cnk_meta_topic *topic, const cnk_deleted_use *use) {
    return is_small(topic, use) ? (uint64_t)topic->partition_total : 0;
}

/* A topic that goes to the object store is evicted instead. */
static uint64_t large_bytes(const cnk_meta_topic *topic, const cnk_deleted_use *use) {
    return is_small(topic, use) || topic->settings.stored ? 0 : use->in_wal + use->in_packs;
}

static uint64_t cost_of(const budget *b, const cnk_meta_topic *topic, const cnk_deleted_use *use) {
    if (b->first_stream > 0 && cnk_meta_topic_config(topic, "undo.ms")) return 0;
    return topic->partitions[0].stream >= b->first_stream ? b->cost(topic, use) : 0;
}

static purge_rank rank_of(const cnk_meta_image *image, const cnk_meta_topic *topic, const cnk_deleted_use *use) {
    if (cnk_meta_deleted_last(image, topic)) return RANK_NEWEST;
    return use->replicas == (uint32_t)topic->partition_total && !use->has_records ? RANK_EMPTY : RANK_OLDER;
}

static cnk_holder maker_of(const cnk_meta_topic *topic) {
    return topic->partitions[0].maker ? topic->partitions[0].maker : CNK_HOLDER_ADMIN;
}

/* Returns the maker whose topics cost most. `ret_lead` gets its lead over the next one. */
static cnk_holder heaviest(const budget *b, const cnk_meta_image *image, const cnk_deleted_use *uses,
                           uint64_t *ret_lead) {
    cnk_holdings held = {0};
    for (size_t i = 0; i < image->deleted_count; i++) {
        const cnk_meta_topic *topic = image->by_deletion[i];
        cnk_holdings_add(&held, maker_of(topic), (int64_t)cost_of(b, topic, &uses[i]));
    }

    cnk_holder found = CNK_HOLDER_ANYBODY;
    uint64_t first = 0, second = 0;
    for (size_t i = 0; i < image->deleted_count; i++) {
        const cnk_holder maker = maker_of(image->by_deletion[i]);
        const uint64_t cost = cnk_holdings_of(&held, maker);
        if (cost > first) {
            second = first;
            first = cost;
            found = maker;
        } else if (maker != found && cost > second) {
            second = cost;
        }
    }

    cnk_holdings_free(&held);
    *ret_lead = first - second;
    return found;
}

/* Chooses topics until they cost `excess`: those of one maker, or with 0 of all. */
static void choose(const budget *b, const cnk_meta_image *image, const cnk_deleted_use *uses, cnk_holder maker,
                   uint64_t excess, cnk_purge_choice *c) {
    const purge_rank last_rank = maker ? RANK_OLDER : b->last_rank;
    uint64_t chosen = 0;

    for (purge_rank rank = RANK_EMPTY; rank <= last_rank; rank++)
        for (size_t i = 0; i < image->deleted_count && chosen < excess; i++) {
            const cnk_meta_topic *topic = image->by_deletion[i];
            const uint64_t cost = cost_of(b, topic, &uses[i]);
            if (cost == 0 || rank_of(image, topic, &uses[i]) != rank) continue;
            if (maker && maker_of(topic) != maker) continue;

            c->topics[c->count++] = topic;
            chosen += cost;
        }
}

/* Returns whether it has chosen any. If they do not suffice, their purge leads to the next choice. */
static bool choose_over(const cnk_purge_limit *l, budget b, const cnk_meta_image *image, const cnk_deleted_use *uses,
                        cnk_purge_choice *c) {
    uint64_t sum = 0, lead = 0;
    for (size_t i = 0; i < image->deleted_count; i++) sum += cost_of(&b, image->by_deletion[i], &uses[i]);
    if (sum <= b.most) return false;

    const uint64_t excess = sum - b.kept;
    const cnk_holder maker = l->has_tenants ? heaviest(&b, image, uses, &lead) : CNK_HOLDER_ANYBODY;
    if (maker) choose(&b, image, uses, maker, lead < excess ? lead + 1 : excess, c);
    if (c->count == 0) choose(&b, image, uses, CNK_HOLDER_ANYBODY, excess, c);
    return c->count > 0;
}

void cnk_housekeeping_purge_limit_choose(const cnk_purge_limit *l, const cnk_meta_image *image,
                                         const cnk_deleted_use *uses, uint64_t disk_bytes, cnk_purge_choice *c) {
    const size_t live = image->partition_count - image->deleted_partition_count;
    const size_t unused = live < CNK_META_PARTITIONS_MAX ? CNK_META_PARTITIONS_MAX - live : 0;
    const size_t partitions = unused < CNK_DELETED_PARTITIONS_MAX ? unused : CNK_DELETED_PARTITIONS_MAX;
    const uint64_t bytes = disk_bytes > 0 ? disk_bytes / LARGE_DISK_PART : UINT64_MAX;
    const budget large = {large_bytes, l->recent_stream, bytes, bytes, RANK_OLDER};
    const budget small = {small_partitions, l->recent_stream, SMALL_PARTITIONS_MAX, SMALL_PARTITIONS_KEPT, RANK_OLDER};
    const budget all = {all_partitions, 0, partitions, partitions, RANK_NEWEST};

    c->reason = CNK_PURGE_LIMIT;
    if (choose_over(l, large, image, uses, c))
        snprintf(c->text, sizeof c->text, "short-lived deleted topics may take a tenth of the disk");
    else if (choose_over(l, small, image, uses, c))
        snprintf(c->text, sizeof c->text, "small, short-lived deleted topics may have %d partitions",
                 SMALL_PARTITIONS_MAX);
    else if (choose_over(l, all, image, uses, c))
        snprintf(c->text, sizeof c->text,
                 "deleted topics may have %zu partitions, and the empty and the oldest go first", partitions);
}
