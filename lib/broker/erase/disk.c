/* The steps for the WAL, the packs and the index. Each asks its module, and waits for it as long as that makes progress. */
#include <inttypes.h>

#include "broker/erase/state.h"
#include "broker/shard/peers.h"
#include "replication/meta/meta.h"
#include "replication/replica/erase.h"
#include "storage/wal/retire.h"

/* A sealed file may take long to be converted, so patience runs out only while the tier cannot work, or has nothing to do. */
bool cnk_erase_wal_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_tier_stats tier;
    if (r->wal_below == 0) r->wal_below = cnk_wal_retire_begin(e->broker->wal);
    const uint64_t left = cnk_wal_retire_advance(cnk_shard_port(cnk_erase_shard(e)));
    if (left == 0) return true;
    cnk_tier_stats_get(e->broker->options.tier, &tier);
    const bool lacks_room = tier.paused || cnk_wal_is_full(e->broker->wal);
    if (tier.files_waiting > 0 && !tier.paused) r->progress_ns = 0;
    if (cnk_erase_wait(e, left, lacks_room ? "room on the disk" : "files to become packs") < ERASE_PATIENCE_MS)
        return false;
    cnk_erase_remain(e, cnk_erase_node(e), "wal", "Older files of the write-ahead log stay (%" PRIu64 "): %s", left,
                     lacks_room
                         ? "the disk is full, or packs cannot be written. Make room, and erase again."
                         : "they have damaged or uncommitted records, or a backup reads them. Erase again later.");
    r->wal_below = 0;
    return true;
}

/* ---- packs ---- */

enum { NOTE, NOTED, MARKED };

/* No conversion is under way now that has listed entries before their trim. */
static void note_trims(cnk_tour *tour, cnk_shard *shard) {
    erase_run *r = &CNK_CONTAINER(tour, cnk_eraser, tour)->run;
    size_t it = 0;
    for (const cnk_partition *p; !shard->stopping && (p = cnk_map_next(&shard->partitions, &it));) {
        const erase_log *log = cnk_map_get(&r->log_of, p->stream);
        if (log && log->start > 0 && p->replica && !cnk_replica_is_vacant(p->replica))
            r->replicas.unsettled += !cnk_replica_erase_packed(p->replica);
    }
}

static bool is_wanted(const void *arg, uint64_t group) {
    const cnk_meta_image *image = arg;
    int32_t number;
    return group == CNK_META_STREAM || group >= image->next_stream || cnk_shard_peers_topic(image, group, &number);
}

static void tell_packs(cnk_eraser *e, const cnk_tier_erasure *packs) {
    const int32_t node = cnk_erase_node(e);
    if (packs->left > 0 || packs->below == 0)
        cnk_erase_remain(e, node, "pack",
                         "Packs cannot be written, so older ones stay. Make room on the disk, and erase again.");
    else if (cnk_tier_erase_unwanted(e->broker->options.tier, is_wanted, e->run.image) > 0)
        cnk_erase_remain(e, node, "pack",
                         "Packs keep records of a partition that was lost or damaged, and belongs to no topic now. "
                         "Restart the node, and erase again.");
    if (packs->failed > 0)
        cnk_erase_remain(
            e, node, "pack",
            "Packs could not be written anew (%" PRIu64 "), such as packs/%016" PRIx64
            ".pack. Make room on the disk, or run 'chronikd fsck' if the log tells of damage, and erase again. "
            "Restart the node first after an I/O error.",
            packs->failed, packs->failed_pack);
}

bool cnk_erase_packs_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_tier_stats tier;
    if (r->stage == NOTE) return cnk_erase_tour(e, note_trims, NOTED);
    if (r->stage == NOTED) {
        if (r->replicas.unsettled > 0)
            cnk_erase_remain(e, cnk_erase_node(e), "pack",
                             "Memory was short, so packs may keep deleted records. Erase again.");
        cnk_tier_erase_begin(e->broker->options.tier);
        r->stage = MARKED;
    }
    const cnk_tier_erasure packs = cnk_tier_erase_progress(e->broker->options.tier);
    cnk_tier_stats_get(e->broker->options.tier, &tier);
    if (!tier.paused) r->progress_ns = 0;
    if ((packs.below == 0 || packs.left > 0) &&
        cnk_erase_wait(e, packs.left, tier.paused ? "room on the disk" : "packs to be written anew") <
            ERASE_PATIENCE_MS)
        return false;
    r->packs_below = packs.below;
    tell_packs(e, &packs);
    return true;
}

/* ---- the index ---- */

/* A build under way has to end first, and it runs only on idle processors. */
enum { INDEX_PATIENCE_MS = 300000 };

bool cnk_erase_index_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    if (r->stage++ == 0) r->index_below = e->of.index.begin(e->of.indexer);
    const uint64_t left = e->of.index.advance(e->of.indexer);
    if (left == 0) return true;
    if (cnk_erase_wait(e, left, "partitions to have their turn at the index") < INDEX_PATIENCE_MS) return false;
    cnk_erase_remain(e, cnk_erase_node(e), "index",
                     "The index of some partitions (%" PRIu64
                     ") may keep words of deleted records: it is busy, or they are offline. "
                     "Erase again later.",
                     left);
    return true;
}
