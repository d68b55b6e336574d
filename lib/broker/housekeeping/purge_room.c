/* Deleted topics give way to three things: the disk (admin/disk_room.c has the allowance), object.store.local.bytes, and the
 * WAL's budget.
 *
 * - A topic that goes to the store is evicted first. It counts only once that has stood still for PATIENCE_MS while the disk
 *   is short of room. On a full disk the bytes that the store lacks count at once.
 * - The oldest deletions go first. A topic is spared if the others' room is enough.
 * - All but the newest deletion go earlier, to keep a margin. So producers do not outrun the purges on a small disk, and the
 *   next deletion finds room.
 * - The space of a purge is freed a little later. Until then it counts as free, so that no other topic goes for it.
 *   The writes since the purge use it up. */
#include "broker/housekeeping/purge_room.h"

#include <stdio.h>

#include "broker/admin/disk_room.h"
#include "replication/meta/deleted.h"
#include "replication/meta/tiering.h"
#include "storage/tier/space.h"

#define PATIENCE_MS INT64_C(10000)
/* object.store.local.bytes always allows this part of itself, and this part of a WAL file. */
enum { LOCAL_PART = 10, FILE_PART = 8 };
/* The margin is this part of the disk, or so many WAL files, up to half of it. FREE_PART of the free space may stay. */
enum { MARGIN_PART = 4, MARGIN_FILES = 16, FREE_PART = 10 };

typedef struct need {
    cnk_disk_room disk;
    uint64_t excess_bytes; /* of packs, over their limit */
    uint64_t local_bytes;  /* that limit */
    uint64_t margin_bytes; /* that should be free; 0: only the allowance counts */
} need;

void cnk_housekeeping_purge_room_measure(const cnk_purge_room *room, cnk_shard *shard, const cnk_meta_topic *topic,
                                         cnk_deleted_use *use) {
    for (int32_t i = 0; i < topic->partition_total; i++) {
        const cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        if (!cnk_partition_has_replica(p)) continue;
        const cnk_replica_bytes bytes = cnk_shard_sizes_of(p);
        const cnk_log *log = cnk_replica_log(p->replica);
        use->replicas++;
        use->has_records |= cnk_log_end(log) > cnk_log_start(log);
        use->has_segments |= p->manifest != NULL;
        use->in_wal += bytes.in_wal;
        use->in_packs += bytes.in_packs;
        use->unstored += bytes.unstored;
        use->has_uncommitted |= cnk_log_end(log) > cnk_log_high_watermark(log);
        if (room->evicts && bytes.in_packs > bytes.unstored)
            cnk_tier_let_go(shard->broker->options.tier, p->stream, INT64_MAX, 0);
    }
}

/* Keeps the time since which a condition has held. Returns whether that is PATIENCE_MS or more. */
static bool has_lasted(int64_t *since_ms, bool holds, int64_t now_ms) {
    *since_ms = !holds ? 0 : *since_ms ? *since_ms : now_ms;
    return holds && now_ms - *since_ms >= PATIENCE_MS;
}

static bool fits_disk(const need *n, uint64_t kept, uint64_t freed) {
    const uint64_t free_bytes = n->disk.free_bytes + freed;
    if (free_bytes < n->margin_bytes && kept > free_bytes / FREE_PART && kept > n->disk.file_bytes / FILE_PART)
        return false;
    return kept <= cnk_admin_disk_room_allowance(&n->disk, freed);
}

static bool fits(const need *n, uint64_t kept, uint64_t freed) {
    const bool is_small = kept <= n->local_bytes / LOCAL_PART || kept <= n->disk.file_bytes / FILE_PART;
    return fits_disk(n, kept, freed) && (freed >= n->excess_bytes || is_small);
}

/* Fills `counted`, and returns its sum. */
static uint64_t count(cnk_purge_room *room, const cnk_meta_image *image, cnk_deleted_use *uses,
                      const cnk_disk_room *disk, int64_t now_ms) {
    const bool is_short = cnk_admin_disk_room_allowance(disk, 0) != UINT64_MAX;
    uint64_t stored = 0, sum = 0;
    for (size_t i = 0; i < image->deleted_count; i++)
        stored += image->by_deletion[i]->settings.stored ? uses[i].in_packs : 0;
    const bool stands =
        has_lasted(&room->progress_ms, room->evicts && is_short && stored == room->stored_bytes, now_ms);
    room->stored_bytes = stored;
    for (size_t i = 0; i < image->deleted_count; i++) {
        cnk_deleted_use *u = &uses[i];
        const bool must_stay = disk->full || !image->by_deletion[i]->settings.stored;
        u->counted = (must_stay ? u->in_wal : 0) + (stands ? u->in_packs : must_stay ? u->unstored : 0);
        sum += u->counted;
    }
    return sum;
}

/* Returns the bytes that the chosen topics free. */
static uint64_t choose_oldest(const need *n, const cnk_meta_image *image, const cnk_deleted_use *uses, uint64_t all,
                              cnk_purge_choice *c) {
    uint64_t freed = 0;
    size_t end = 0;
    while (!fits(n, all - freed, freed)) freed += uses[end++].counted;
    while (end-- > 0) {
        const uint64_t without = freed - uses[end].counted;
        if (fits(n, all - without, without))
            freed = without;
        else
            c->topics[c->count++] = image->by_deletion[end];
    }
    return freed;
}

static uint64_t choose_for_margin(need *n, const cnk_meta_image *image, cnk_deleted_use *uses, cnk_purge_choice *c) {
    const uint64_t total = n->disk.total_bytes;
    n->margin_bytes = MARGIN_FILES * n->disk.file_bytes;
    if (n->margin_bytes > total / 2) n->margin_bytes = total / 2;
    if (n->margin_bytes < total / MARGIN_PART) n->margin_bytes = total / MARGIN_PART;

    uint64_t older = 0;
    for (size_t i = 0; i < image->deleted_count; i++) {
        if (cnk_meta_deleted_last(image, image->by_deletion[i])) uses[i].counted = 0;
        older += uses[i].counted;
    }
    return choose_oldest(n, image, uses, older, c);
}

static void explain(const need *n, uint64_t all, int32_t node, cnk_purge_choice *c) {
    const cnk_disk_room *d = &n->disk;
    if (fits_disk(n, all, 0))
        snprintf(c->text, sizeof c->text, "node %d has more on its disk than object.store.local.bytes", (int)node);
    else if (d->full)
        snprintf(c->text, sizeof c->text, "the disk of node %d is full", (int)node);
    else
        snprintf(c->text, sizeof c->text, "the disk of node %d is %d %% full, and deleted topics take %llu MB of it",
                 (int)node, (int)(100 - d->free_bytes * 100 / d->total_bytes), (unsigned long long)(all / 1000000));
}

/* A partition without a majority commits nothing, and each WAL file with one of its entries stays. */
static void choose_pinning(cnk_purge_room *room, const cnk_shard *shard, const cnk_meta_image *image,
                           const cnk_deleted_use *uses, bool is_held, int64_t now_ms, cnk_purge_choice *c) {
    for (size_t i = 0; is_held && i < image->deleted_count; i++)
        if (uses[i].has_uncommitted) c->topics[c->count++] = image->by_deletion[i];
    if (!has_lasted(&room->pinned_ms, c->count > 0, now_ms)) c->count = 0;
    snprintf(c->text, sizeof c->text, "its uncommitted records hold the write-ahead log of node %d at wal.budget.bytes",
             (int)shard->broker->options.node_id);
}

void cnk_housekeeping_purge_room_choose(cnk_purge_room *room, const cnk_shard *shard, const cnk_meta_image *image,
                                        cnk_deleted_use *uses, cnk_purge_choice *c) {
    const cnk_broker_options *o = &shard->broker->options;
    const int64_t now_ms = (int64_t)(cnk_shard_now_ns(shard) / 1000000) + 1;
    need n = {.disk = cnk_admin_disk_room_of(shard->broker, o->node_id), .local_bytes = o->store_local_bytes};
    cnk_tier_stats tier = {0};
    cnk_wal_stats wal;
    if (o->tier) cnk_tier_stats_get(o->tier, &tier);
    cnk_wal_stats_get(shard->broker->wal, &wal);
    const bool tiers = cnk_meta_has_tiering(shard->image, cnk_publisher_meta_options(shard->broker->publisher));
    const uint64_t reclaimable = tiers ? cnk_tier_space_account(o->tier).reclaimable_bytes : 0;
    const uint64_t pack_bytes = tier.pack_bytes > reclaimable ? tier.pack_bytes - reclaimable : 0;
    const bool is_over = tiers && n.local_bytes > 0 && pack_bytes > n.local_bytes;
    if (has_lasted(&room->over_limit_ms, is_over, now_ms)) n.excess_bytes = pack_bytes - n.local_bytes;
    room->evicts = o->store && (is_over || cnk_admin_disk_room_allowance(&n.disk, 0) != UINT64_MAX);
    const uint64_t all = count(room, image, uses, &n.disk, now_ms);
    if (now_ms - room->purged_ms >= PATIENCE_MS) room->purged_ms = 0;
    const uint64_t written = wal.payload_bytes - room->written_bytes;
    if (room->purged_ms != 0 && n.disk.free_bytes + written < room->free_bytes)
        n.disk.free_bytes = room->free_bytes - written;
    uint64_t freed = choose_oldest(&n, image, uses, all, c);
    if (c->count == 0) freed = choose_for_margin(&n, image, uses, c);
    c->reason = CNK_PURGE_ROOM;
    if (c->count == 0) {
        choose_pinning(room, shard, image, uses, tier.files_kept > 0 && wal.room_bytes < wal.file_bytes, now_ms, c);
        return;
    }
    explain(&n, all, o->node_id, c);
    room->purged_ms = now_ms;
    room->free_bytes = n.disk.free_bytes + freed;
    room->written_bytes = wal.payload_bytes;
    room->over_limit_ms = 0;
}

void cnk_housekeeping_purge_room_failed(cnk_purge_room *room) { room->purged_ms = 0; }

bool cnk_housekeeping_purge_room_watches(const cnk_purge_room *room) {
    return room->purged_ms != 0 || room->pinned_ms != 0;
}
