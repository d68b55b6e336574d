/* A partition's turn. It does the first of these that is due, and has another turn if that may have led to more:
 *
 *     its ends ─► drop what is below the start, or damaged ─► compare files and objects that were found with the log ─► delete unwanted objects ─►
 *     list objects ─► drop what has words of deleted records ─► copy ─► merge ─► upload ─► index the newest gap (build.c) ─► drop an outdated split
 *
 * It only begins a copy, a merge or a build (work.c). Only a leader merges, uploads and indexes. Other replicas use the objects, their copies, and the files of their own time as leader. */
#include "search/indexer/schedule.h"

#include "platform/base/mem.h"
#include "search/indexer/build.h"
#include "search/indexer/copy_receive.h"
#include "search/indexer/coverage.h"
#include "search/indexer/erase.h"
#include "search/indexer/gaps.h"
#include "search/indexer/indexer.h"
#include "search/indexer/jobs.h"
#include "search/indexer/merge.h"
#include "search/indexer/upload.h"

#define WEEK_MS INT64_C(604800000)

enum { BATCH_CRC_AT = 17, BATCH_CRC_END = 21 };

/* ---- splits that were found --------------------------------------------------------------------------------------------------- */

static void reject(cnk_indexer *x, index_split *split) {
    if (split->copied) cnk_indexer_copy_put_off(x, x->now);
    cnk_list_push_back(split->local ? &x->dead : &x->now->unwanted, &split->link);
}

/* The log may have been repaired, restored or compacted since: then another batch stands there. */
static void compared(cnk_service_scan *fetch) {
    cnk_indexer *x = CNK_CONTAINER(fetch, cnk_indexer, fetch);
    index_split *split = x->split;
    uint8_t head[BATCH_CRC_END];
    const int error = x->fetch.part.put_off ? CHRONIK_EAGAIN : x->fetch.part.error;
    const bool object = !split->local;
    bool same = !error && x->fetch.part.bytes >= sizeof head;
    const bool told = same || error == CHRONIK_EOFFSETRANGE || error == CHRONIK_ECORRUPT || (!error && split->local);
    if (same) {
        cnk_slices first = {x->fetch.part.slices, 0, x->fetch.part.bytes};
        cnk_slices_copy(&first, head, sizeof head);
        same = (int64_t)cnk_load_be64(head) == split->place.last_offset &&
               cnk_load_be32(head + BATCH_CRC_AT) == split->place.last_crc;
    }
    cnk_service_scan_end(&x->fetch);
    x->split = NULL;
    if (!told || (same && !cnk_indexer_cover(x, x->now, split))) {
        cnk_list_push_front(&x->now->found, &split->link);
        cnk_indexer_part_failed(x);
        return;
    }
    if (!same) reject(x, split);
    x->now->list_due |= same && object; /* it may have replaced splits that have objects */
    cnk_indexer_go_on(x);
}

typedef enum verdict { COMPARE, REJECT, FORGET, LATER } verdict;

/* An object wins over files, for it serves all nodes; but not over a file that was merged of it, and waits for its upload. */
static verdict judge(const cnk_indexer *x, const index_split *split) {
    const index_view *v = x->now->view;
    const cnk_offsets o = split->place.offsets;
    if (o.to <= x->start || atomic_load(&split->damaged) || cnk_indexer_erase_rejects(x, x->now, split)) return REJECT;
    if (o.to > x->end) return !split->local ? FORGET : x->now->leads ? REJECT : LATER;
    if (split->copied) return COMPARE; /* it was chosen over the splits that it overlaps */
    for (size_t i = cnk_indexer_before(v, o.to); i-- > 0 && v->at[i]->place.offsets.to > o.from;) {
        const cnk_offsets other = v->at[i]->place.offsets;
        if (v->at[i]->outdated && !split->outdated) continue;
        if (split->outdated) return REJECT;
        if (split->local || (v->at[i]->key && other.to - other.from >= o.to - o.from)) return REJECT;
        if (v->at[i]->local && other.from <= o.from && other.to >= o.to) {
            v->at[i]->hides_objects = true;
            return FORGET;
        }
    }
    return COMPARE;
}

/* True: one is being compared. */
static bool recognize(cnk_indexer *x) {
    CNK_LIST_EACH (l, &x->now->found) {
        index_split *split = CNK_CONTAINER(l, index_split, link);
        const verdict what = judge(x, split);
        if (what == LATER) continue;
        cnk_list_remove(l);
        if (what == REJECT) reject(x, split);
        if (what == FORGET) cnk_indexer_split_free(split);
        if (what != COMPARE) continue;
        x->split = split;
        cnk_indexer_fetch(x, &x->fetch, &x->now->key, split->place.last_offset, 1, compared);
        return true;
    }
    return false;
}

/* ---- the turn ----------------------------------------------------------------------------------------------------------------- */

/* Records may have been deleted for what they say. So once a week, and after a start, splits of earlier weeks go that may have their words. */
static void renew(cnk_indexer *x, index_part *part) {
    const chronik_loop *loop = cnk_indexer_loop(x);
    const int64_t week = loop->ops->wall_ms(loop->self) / WEEK_MS;
    if (part->week == week) return;
    part->week = week;
    for (size_t i = 0; part->view && i < part->view->count; i++) {
        index_split *s = part->view->at[i];
        s->stale = s->bytes > 0 && s->place.made_ms < week * WEEK_MS && (s->local || part->leads) &&
                   (part->compacted || s->place.offsets.from < x->start);
    }
    cnk_indexer_uncover(x, part, false);
}

/* The newest outdated split becomes a gap. False: there is none, or the last one is still being indexed again. */
static bool drop_outdated(cnk_indexer *x, index_part *part) {
    for (size_t i = part->view && cnk_list_empty(&part->works) ? part->view->count : 0; i-- > 0;) {
        if (!part->view->at[i]->outdated && !atomic_load(&part->view->at[i]->hides_tombstones)) continue;
        part->view->at[i]->stale = true;
        cnk_indexer_uncover(x, part, false);
        return true;
    }
    return false;
}

static void turn(cnk_indexer *x) {
    index_part *part = x->now;
    bool again = false;
    if (atomic_load(&x->stopped)) {
        cnk_indexer_part_end(x, false);
        return;
    }
    if (recognize(x) || cnk_indexer_remove_object(x) || cnk_indexer_list_objects(x)) return;
    if (!part->list_due || x->stored_end < 0) renew(x, part);
    if (cnk_indexer_remove_object(x) || cnk_indexer_copy(x)) return;
    if (part->leads && !part->retired && part->round == x->round) {
        cnk_offsets gap;
        if ((!x->crowded && cnk_indexer_merge(x)) || cnk_indexer_upload(x)) return;
        if (!x->crowded && cnk_indexer_gap(x, part, &gap)) {
            cnk_indexer_build(x, gap);
            return;
        }
        again = !x->crowded && drop_outdated(x, part);
    }
    cnk_indexer_part_end(x, again);
}

static void ends_known(cnk_indexer *x) {
    const cnk_list_offsets_part *bounds = &x->asked[0], *stable = &x->asked[1], *stored = &x->asked[2];
    const bool has_store = x->list.part_count > 2;
    if (bounds->error || stable->error || (has_store && stored->error)) {
        cnk_indexer_part_failed(x);
        return;
    }
    x->start = x->now->retired ? INT64_MAX : bounds->start;
    x->end = stable->offset;
    x->now->records = (cnk_offsets){x->start, x->end};
    x->stored_end = has_store && stored->offset >= 0 ? stored->offset : -1;
    if (x->end < bounds->offset && x->now->leads) x->now->looked = false; /* a transaction is open */
    cnk_indexer_erase_mark(x, x->now, bounds->start);
    cnk_indexer_uncover(x, x->now, false);
    turn(x);
}

static void listed(cnk_list_offsets *op) { cnk_indexer_then(op->arg, ends_known); }

void cnk_indexer_turn_begin(cnk_indexer *x) {
    static const int64_t questions[] = {CNK_OFFSET_BOUNDS, CNK_OFFSET_LATEST, CNK_OFFSET_EARLIEST_PENDING_UPLOAD};
    x->turn = turn;
    for (int i = 0; i < 3; i++)
        x->asked[i] = (cnk_list_offsets_part){.route.topic_id = x->now->key.topic,
                                              .route.partition = x->now->key.partition,
                                              .leader_epoch = -1,
                                              .timestamp = questions[i]};
    x->list = (cnk_list_offsets){.context = &cnk_indexer_context,
                                 .read_committed = true,
                                 .any_replica = true,
                                 .parts = x->asked,
                                 .part_count = x->rt->store_to_read.ops ? 3 : 2,
                                 .done = listed,
                                 .arg = x};
    const int rc = cnk_broker_list_offsets(x->rt->shards[0].broker, &x->list);
    if (rc == CNK_DONE) cnk_indexer_then(x, ends_known);
    if (rc < 0) cnk_indexer_part_failed(x);
}
