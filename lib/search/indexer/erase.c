/* While an erasure runs, a partition takes no split that begins before its log's start, and a compacted one takes none from before
 * the erasure. That holds for files, objects, copies from other nodes, and the results of work under way. Their offsets become gaps:
 * searches scan them until they are indexed again. */
#include "search/indexer/erase.h"

#include "search/indexer/jobs.h"

uint64_t cnk_indexer_erase_begin(cnk_indexer *x) {
    x->erase.running = true;
    x->erase.round++;
    x->erase.begun_ms = cnk_indexer_wall_ms(x);
    return x->erase.number = x->next_number;
}

void cnk_indexer_erase_end(cnk_indexer *x) { x->erase.running = false; }

/* A file's number tells its age even if the clock has been set back. */
bool cnk_indexer_erase_rejects(const cnk_indexer *x, const index_part *part, const index_split *s) {
    if (!x->erase.running || part->erase.round != x->erase.round || s->bytes == 0) return false;
    const bool is_older = s->place.made_ms <= x->erase.begun_ms || (s->local && s->number < x->erase.number);
    return s->place.offsets.from < part->erase.start || (part->erase.compacted && is_older);
}

static bool was_compacted(const cnk_indexer *x, const index_part *part) {
    const cnk_meta_topic *topic = cnk_indexer_topic(x, &part->key);
    return topic && cnk_tier_compaction_reach(x->rt->tier, topic->partitions[part->key.partition].stream) > 0;
}

void cnk_indexer_erase_mark(const cnk_indexer *x, index_part *part, int64_t start) {
    if (!x->erase.running) return;
    if (part->erase.round != x->erase.round) {
        part->erase.round = x->erase.round;
        part->erase.start = start;
        part->erase.compacted = part->compacted || was_compacted(x, part);
    }
    for (size_t i = 0; part->view && i < part->view->count; i++)
        if (cnk_indexer_erase_rejects(x, part, part->view->at[i])) part->view->at[i]->stale = true;
}

static bool needs_turn(const cnk_indexer *x, const index_part *part) {
    bool needs = part->erase.round != x->erase.round;
    for (size_t i = 0; part->view && i < part->view->count; i++)
        needs |= cnk_indexer_erase_rejects(x, part, part->view->at[i]);
    CNK_LIST_EACH (l, &part->found) needs |= cnk_indexer_erase_rejects(x, part, CNK_CONTAINER(l, index_split, link));
    return needs;
}

static bool has_older_work(const cnk_indexer *x, const index_part *part) {
    CNK_LIST_EACH (l, &part->works)
        if (CNK_CONTAINER(l, index_work, claim)->number < x->erase.number) return true;
    return false;
}

/* A restorable topic keeps its index, and the next look forgets a purged one. */
uint64_t cnk_indexer_erase_advance(cnk_indexer *x) {
    uint64_t left = 0;
    size_t it = 0;
    if (!x->found || atomic_load(&x->stopped)) return 1;
    for (index_part *part; (part = cnk_map_next(&x->parts, &it));) {
        const bool needs = cnk_indexer_topic(x, &part->key) && needs_turn(x, part);
        if (needs && part != x->now && !cnk_list_linked(&part->link)) cnk_list_push_back(&x->due, &part->link);
        left += needs || has_older_work(x, part);
    }
    if (!cnk_list_empty(&x->due) || !cnk_list_empty(&x->dead)) cnk_indexer_wake(x);
    return left;
}

static bool is_clean_file(const cnk_indexer *x, const index_part *part, const index_split *s, const cnk_map *numbers) {
    return (s->local || s->directory_here) && cnk_map_get(numbers, s->number) && !cnk_indexer_erase_rejects(x, part, s);
}

size_t cnk_indexer_erase_strays(const cnk_indexer *x, const cnk_map *numbers) {
    const cnk_meta_image *image = cnk_shard_image(x->rt->shards[0].broker);
    size_t it = 0, clean = 0;
    for (const index_part *part; (part = cnk_map_next(&x->parts, &it));) {
        if (!cnk_meta_topic_any_by_id(image, &part->key.topic)) continue;
        for (size_t i = 0; part->view && i < part->view->count; i++)
            clean += is_clean_file(x, part, part->view->at[i], numbers);
        CNK_LIST_EACH (l, &part->found) clean += is_clean_file(x, part, CNK_CONTAINER(l, index_split, link), numbers);
    }
    return numbers->count > clean ? numbers->count - clean : 0;
}
